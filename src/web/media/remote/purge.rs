//! Deletes the cached files of posts that are removed or gone, because merely holding such a file may be illegal.
//!
//! Every gateway compares its host's cache with the current state instead of reacting to events, so a host that was down
//! catches up when it starts.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::cache::Cache;
use crate::error::ApiResult;
use crate::media::response::blocking;
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::{Client, PostId, TimeRange, reads};
use gaggle_federation::http_url;
use gaggle_media::Purpose;

/// The pause between two reads of the newest removals.
const POLL_PAUSE: Duration = Duration::from_secs(5);
/// The removals in one read.
const PAGE_POSTS: u32 = 100;
/// The pause between two passes over all removals and the whole cache.
const SWEEP_PAUSE: Duration = Duration::from_hours(1);
/// The pause after the first pass, which may have asked a host that was still catching up.
const FIRST_SWEEP_PAUSE: Duration = Duration::from_secs(120);

/// The worker. It sends no query while the host has no cache.
pub(crate) fn worker(host_folder: &Path) -> impl Worker {
    Purge { cache: Arc::new(Cache::new(host_folder)), next_sweep: None }
}

struct Purge {
    cache: Arc<Cache>,
    next_sweep: Option<Instant>,
}

impl Worker for Purge {
    const TASK: &str = "purge the cache of remote media";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        purge(&gateway.client(), &self.cache, &mut self.next_sweep).await?;
        Ok(POLL_PAUSE)
    }

    fn retry_pause(&self) -> Duration {
        POLL_PAUSE
    }
}

async fn purge(operator: &Client, cache: &Arc<Cache>, next_sweep: &mut Option<Instant>) -> ApiResult<()> {
    if !with(cache, |cache| Ok(cache.exists())).await? {
        return Ok(());
    }
    let is_due = next_sweep.is_none_or(|at| at <= Instant::now());
    let mut range = TimeRange { limit: PAGE_POSTS, ..TimeRange::ALL };
    loop {
        let page = operator.read(reads::standing::removed_media(range)).await?;
        let urls = Vec::from_iter(page.found.iter().flat_map(|(_, urls)| urls).filter_map(|url| http_url(url)));
        with(cache, move |cache| urls.iter().try_for_each(|url| cache.remove(Cache::key(Purpose::Attachment, url))))
            .await?;
        range.before = page.found.last().map(|(at, _)| *at);
        if !is_due || !page.is_full {
            break;
        }
    }
    if is_due {
        sweep(operator, cache).await?;
        *next_sweep = Some(Instant::now() + next_sweep.map_or(FIRST_SWEEP_PAUSE, |_| SWEEP_PAUSE));
    }
    Ok(())
}

/// Deletes the entries whose post or profile no longer serves them. Another one that has the same file fetches it again.
async fn sweep(operator: &Client, cache: &Arc<Cache>) -> ApiResult<()> {
    let sources = with(cache, Cache::sources).await?;
    for batch in sources.chunks(limits::ANSWER_PEOPLE_MAX) {
        let (keys, files): (Vec<UserId>, Vec<_>) =
            batch.iter().filter_map(|(key, name)| Some((*key, parse(name)?))).unzip();
        let served = operator.read(reads::standing::served_media(files)).await?;
        let gone =
            Vec::from_iter(keys.into_iter().zip(served).filter_map(|(key, is_served)| (!is_served).then_some(key)));
        with(cache, move |cache| gone.into_iter().try_for_each(|key| cache.remove(key))).await?;
    }
    Ok(())
}

/// The name under which an entry notes the owner and the key in its URL.
pub(super) fn source_name(owner: &Object, key: UserId) -> String {
    match owner {
        Object::Account(user) => format!("{key}.{user}"),
        Object::Post(post) => format!("{key}.{}", post.slug()),
    }
}

fn parse(source_name: &str) -> Option<(Object, UserId)> {
    let (key, owner) = source_name.split_once('.')?;
    PostId::from_slug(owner).map(Object::Post).or_else(|| owner.parse().ok().map(Object::Account)).zip(key.parse().ok())
}

async fn with<T: Send + 'static>(
    cache: &Arc<Cache>,
    work: impl FnOnce(&Cache) -> std::io::Result<T> + Send + 'static,
) -> ApiResult<T> {
    let cache = Arc::clone(cache);
    blocking(move || work(&cache)).await
}
