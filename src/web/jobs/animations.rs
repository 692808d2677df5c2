//! Finds out which videos of a remote post are animations. Other servers send those like any other video.

use std::sync::Arc;

use url::Url;

use crate::federation::site::Site;
use crate::media::remote::is_allowed;
use crate::server::federation::Work;
use crate::server::state::Gateway;
use gaggle_base::id::RequestId;
use gaggle_base::limits;
use gaggle_client::v2::{Collection, Operation, PostId, Value, key_of};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_federation::authority;

/// How much of a video is read. Servers put the description of its tracks first, so that it plays while it loads.
const HEAD_BYTES: usize = 128 << 10;

/// A video that cannot be fetched stays a video, and is not asked again.
pub(super) async fn run(gateway: &Arc<Gateway>, post: &PostId, id: RequestId) -> Result<(), ClientError> {
    let Some(site) = &Site::when_ready(gateway).await else { return Ok(()) };
    let Some(stored) = site.client.federated_post(post.author, post.clone()).await? else { return Ok(()) };
    let media = stored.details.remote().map_or(&[][..], |content| &content.media);

    let mut loops = Vec::new();
    let videos = media.iter().filter(|one| matches!(one.kind.as_str(), "video" | "gifv"));
    for video in videos.take(limits::POST_ATTACHMENTS_MAX) {
        if video.kind == "gifv" || is_loop(site, &video.url).await {
            loops.push(key_of(&video.url));
        }
    }
    if loops.is_empty() {
        return Ok(());
    }

    match site.client.write(Operation::set_post(Collection::Loops, post.clone(), Value::of(&loops))).id(id).await {
        Err(ClientError::Refused(error))
            if matches!(error.code, ErrorCode::IdReused | ErrorCode::UnknownPost | ErrorCode::AlreadyJoined) =>
        {
            Ok(())
        }
        result => result.map(drop),
    }
}

async fn is_loop(site: &Site, url: &str) -> bool {
    let Ok(url) = Url::parse(url) else { return false };
    if !is_allowed(site, &url) || site.federation.take(Work::BackgroundFetch, authority(&url)).is_err() {
        return false;
    }
    let fetched = site.gateway.outbound.get(&url, "video/*", HEAD_BYTES).await;
    fetched.is_ok_and(|head| head.status.is_success() && gaggle_media::starts_loop(&head.body))
}
