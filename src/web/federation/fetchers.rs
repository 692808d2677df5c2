//! Remembers which remote accounts have fetched a post with a signature, so that their servers get its changes.
//!
//! The response does not wait for this. The fetcher's key may be unknown, and its server may need our response before it
//! serves that key. So the post can change before the record exists, and is read again afterwards.

use std::time::Duration;

use axum::http::request::Parts;

use super::accounts::Remote;
use super::fetch::{Bounds, Fetcher};
use super::signer;
use super::site::{Site, unless_permanent};
use crate::error::{ApiError, ApiResult};
use crate::server::federation::Work;
use gaggle_client::v2::federation_model::{Activity, Outgoing};
use gaggle_client::v2::{Collection, Operation, PostView, Value};
use gaggle_federation::authority;
use gaggle_federation::signature::Signature;

/// The seconds between the attempts to find a signer, whose server may fail for a while.
const KEY_PAUSES: [u64; 4] = [3, 10, 30, 120];
/// Waiting for a further attempt must leave so many slots to others, because anybody can send a bad signature.
const SLOTS_KEPT: usize = 384;

/// Starts to record that a request has got these local posts. Restricted ones reach their audience anyway.
pub(super) fn note(site: &Site, parts: &Parts, mut posts: Vec<PostView>) {
    let Ok(signature) = signer::parse(site, parts, &[]) else { return };
    posts.retain(|post| !post.visibility().is_restricted() && post.details.remote().is_none());
    site.follow_up("cannot record a signed fetch", record(site.clone(), parts.clone(), signature, posts));
}

/// The account that has signed a request. Its key is fetched if necessary.
pub(super) async fn identify(site: &Site, parts: &Parts, signature: &Signature) -> ApiResult<Remote> {
    match signer::among_stored(site, signature, None).await? {
        Some(account) => Ok(account),
        None => Box::pin(signer::fetch(&mut Fetcher::within(site, Bounds::SINGLE), parts, signature)).await,
    }
}

async fn record(site: Site, parts: Parts, signature: Signature, posts: Vec<PostView>) -> ApiResult<()> {
    if posts.is_empty() {
        return Ok(());
    }
    let mut found = identify(&site, &parts, &signature).await;
    for pause in KEY_PAUSES {
        if found.is_err() && site.federation.follow_ups.available_permits() > SLOTS_KEPT {
            tokio::time::sleep(Duration::from_secs(pause)).await;
            found = identify(&site, &parts, &signature).await;
        }
    }
    let fetcher = found?;
    for served in posts {
        // A crawler must not use up the limit of its server's deliveries.
        let limited = site.federation.take(Work::Activity, &format!("fetches of {}", authority(signature.key_id())));
        limited.map_err(|wait| ApiError::rate_limited(wait.as_secs() + 1))?;
        let post = served.post_id();
        let written =
            fetcher.client.write_all(vec![Operation::set_post(Collection::Fetched, post.clone(), Value::On)]).await;
        unless_permanent(written.map_err(ApiError::from))?;
        let (activity, visibility) = match site.client.federated_post(post.author, post.clone()).await? {
            Some(now) if now.edited_at() != served.edited_at() => (Activity::Update(post), None),
            // This is not sent if the post is only hidden, or unknown after a failover.
            None => (Activity::Delete(post), Some(served.visibility())),
            Some(_) => continue,
        };
        let outgoing = Outgoing::new(served.details.user, activity, vec![fetcher.user], site.now());
        site.client.queue_repair(&Outgoing { visibility, ..outgoing }).await?;
    }
    Ok(())
}
