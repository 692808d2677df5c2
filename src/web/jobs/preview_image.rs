//! Copies the picture of a linked page to this site, so that readers' devices never contact the page's server.
//!
//! The picture is as untrusted as an upload: the guarded client fetches it, and a child process encodes it again.

use std::time::Duration;

use url::Url;

use crate::media::uploads::new_id;
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
use gaggle_client::v2::{Attachment, MediaFiles};
use gaggle_media::{Finished, Job, Limits, Purpose};

/// The largest picture that is fetched.
const BYTES_MAX: usize = 8 << 20;
/// How long a preview waits for its picture. A job may run for a minute.
const TIME_MAX: Duration = Duration::from_secs(30);

/// Stores a small copy of a picture for a post of `author`. After any failure, the preview goes without it.
pub(super) async fn copy(gateway: &Gateway, author: UserId, url: &Url, description: String) -> Option<Attachment> {
    let finished = tokio::time::timeout(TIME_MAX, fetch(gateway, url)).await.ok()??;
    let path = finished.output();
    let output = finished.processed.output;
    if !gateway.upload_slots.may_store_link_image(author, path.metadata().ok()?.len()) {
        return None;
    }
    let (file, _) = gateway.files.store(&path, output.format.content_type()).await.ok()?;
    Some(Attachment {
        size: Some(output.size),
        blurhash: finished.processed.blurhash.clone(),
        description: Some(description).filter(|text| !text.is_empty()),
        ..Attachment::new(MediaFiles { id: new_id().ok()?, original: Some(file), preview: None })
    })
}

/// Downloads a picture and scales it down.
async fn fetch(gateway: &Gateway, url: &Url) -> Option<Finished> {
    let _slot = gateway.upload_slots.link_image().await.ok()?;
    let response = gateway.outbound.get(url, "image/jpeg, image/png, image/webp, image/gif", BYTES_MAX).await.ok()?;
    if !response.status.is_success() || response.is_truncated {
        return None;
    }
    let config = gateway.files.config();
    let limits = Limits { picture_bytes: config.picture_bytes, picture_pixels: config.picture_pixels, video_bytes: 0 };
    let mut job = Job::new(gateway.files.scratch(2 * BYTES_MAX as u64).ok()?, Purpose::Thumbnail, limits).await.ok()?;
    job.write(&response.body).await.ok()?;
    let _decoder = gateway.upload_slots.decoder(&job).await.ok()?;
    job.run().await.ok()
}
