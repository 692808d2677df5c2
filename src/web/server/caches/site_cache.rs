//! Short-lived copies of what admins set for the whole site, which many responses refer to.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use gaggle_client::ClientError;

/// How long a copy is used before it is read again.
const TTL: Duration = Duration::from_secs(2);
/// How long a request waits for that.
const WAIT: Duration = Duration::from_secs(1);

/// A value, and when it was last asked for.
#[derive(Debug, Default)]
pub(crate) struct SiteCache<T>(Mutex<(Option<Instant>, Arc<T>)>);

impl<T: PartialEq> SiteCache<T> {
    /// The value, in the same allocation for as long as it does not change. If the cluster is unavailable,
    /// it returns the last known value: no request should fail over it.
    pub(crate) async fn get(&self, read: impl Future<Output = Result<T, ClientError>>) -> Arc<T> {
        let (asked, known) = &mut *self.0.lock().await;
        if asked.is_none_or(|at| at.elapsed() >= TTL) {
            if let Ok(Ok(current)) = timeout(WAIT, read).await
                && current != **known
            {
                *known = Arc::new(current);
            }
            *asked = Some(Instant::now());
        }
        Arc::clone(known)
    }

    /// Makes the next request read the value again.
    pub(crate) async fn expire(&self) {
        self.0.lock().await.0 = None;
    }
}
