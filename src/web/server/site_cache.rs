//! A short-lived copy of the site's icon and custom emoji, which every status and account may refer to.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use crate::client::v2::{Client, SitePictures};

/// How long the copy is used before it is read again.
const TTL: Duration = Duration::from_secs(2);
/// How long a request waits for that.
const WAIT: Duration = Duration::from_secs(1);

/// The pictures, and when they were last asked for.
#[derive(Debug, Default)]
pub(super) struct SiteCache(Mutex<(Option<Instant>, Arc<SitePictures>)>);

impl SiteCache {
    /// The pictures, in the same allocation for as long as they do not change. If the cluster is unavailable or too old
    /// to have any, it returns the last known ones: no request should fail over them.
    pub(super) async fn get(&self, client: &Client) -> Arc<SitePictures> {
        let (asked, known) = &mut *self.0.lock().await;
        if asked.is_none_or(|at| at.elapsed() >= TTL) {
            if let Ok(Ok(current)) = timeout(WAIT, client.site_pictures()).await
                && current != **known
            {
                *known = Arc::new(current);
            }
            *asked = Some(Instant::now());
        }
        Arc::clone(known)
    }
}
