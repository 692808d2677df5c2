//! Fetches the posts again that are hidden because their server did not find them. No user can open those.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::fetch::{Bounds, Fetcher};
use super::posts;
use super::site::Site;
use crate::error::{ApiError, ApiResult};
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::{PostId, reads};

/// The pause between two reads of what is due.
const PAUSE: Duration = Duration::from_secs(5);
/// The posts that are fetched at a time.
const AT_ONCE: usize = 8;

/// The time up to which it has fetched what was due.
#[derive(Default)]
pub(super) struct Refetch(Option<Wall>);

impl Worker for Refetch {
    const TASK: &str = "fetch missing posts";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        let site = Site::required(gateway).await?;
        let now = site.now();
        let from = *self.0.get_or_insert(Wall(now.0.saturating_sub(micros(limits::MISSING_POST_PAUSE))));
        for batch in site.client.read(reads::federation::missing_posts(from..now)).await?.chunks(AT_ONCE) {
            // A post that fails now is due again later.
            join_all(Vec::from_iter(batch.iter().map(|post| fetch(&site, post)))).await;
        }
        self.0 = Some(now);
        Ok(PAUSE)
    }
}

async fn fetch(site: &Site, post: &PostId) -> ApiResult<()> {
    let Some(uri) = site.client.uri_of(Object::Post(post.clone())).await? else { return Ok(()) };
    let uri = uri.parse().map_err(ApiError::internal)?;
    posts::refresh(&mut Fetcher::within(site, Bounds::SINGLE), &uri, post).await.map(drop)
}
