//! Fetches the preview of a link. A page that cannot be fetched gets none, and is not asked again.

use std::sync::Arc;

use axum::http::header::CONTENT_TYPE;
use url::Url;

use super::page_summary::{self, Summary};
use super::preview_image;
use crate::error::ApiResult;
use crate::outbound::{PAGE_BYTES_MAX, is_reserved};
use crate::server::federation::Work;
use crate::server::state::Gateway;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Hlc;
use gaggle_client::v2::{Collection, LinkPreview, Operation, PostId, PostView, Value};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_engine::jobs::Task;
use gaggle_net::tasks::spawn_blocking;

/// Fetches the preview that a remote post lacks, because nobody here had a reason to read it.
pub fn of_opened(gateway: Arc<Gateway>, post: &PostView) -> impl Future<Output = ApiResult<()>> + use<> {
    let link =
        post.details.remote().filter(|_| post.details.preview.is_none()).and_then(|content| content.link.clone());
    let post = post.post_id();
    async move {
        let Some(link) = link else { return Ok(()) };
        let id = Task::Preview(post.clone(), link.clone(), Hlc::at(gateway.client().cluster_time())).request_id();
        Ok(run(&gateway, &post, &link, id).await?)
    }
}

pub(super) async fn run(gateway: &Gateway, post: &PostId, link: &str, id: RequestId) -> Result<(), ClientError> {
    let Some(preview) = fetch(gateway, post.author, link).await else { return Ok(()) };
    let op = Operation::set_post(Collection::LinkPreview, post.clone(), Value::of(&preview));
    match gateway.client().write(op).id(id).await {
        Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::IdReused | ErrorCode::UnknownPost) => {
            Ok(())
        }
        result => result.map(drop),
    }
}

async fn fetch(gateway: &Gateway, author: UserId, link: &str) -> Option<LinkPreview> {
    let url = Url::parse(link).ok().filter(|url| gateway.has_link_previews && !is_reserved(url))?;
    // Other servers choose links too.
    if let Some(federation) = &gateway.federation {
        federation.take(Work::BackgroundFetch, gaggle_federation::authority(&url)).ok()?;
    }
    let page = gateway.outbound.get(&url, "text/html", PAGE_BYTES_MAX).await.ok()?;
    let kind = page.headers.get(CONTENT_TYPE).map_or(Ok("text/html"), |kind| kind.to_str()).ok()?.to_ascii_lowercase();
    if !page.status.is_success() || !["text/html", "application/xhtml+xml"].iter().any(|html| kind.starts_with(html)) {
        return None;
    }
    // Who may read the preview of one of this site's posts follows from its link, which a redirect would disguise.
    let is_own = |url: &Url| gateway.base_of_host(gaggle_federation::authority(url).as_ref()).is_some();
    if is_own(&page.url) && !is_own(&url) && page.url.path().starts_with("/@") {
        return None;
    }

    let parse = move || page_summary::read(&page.body, &kind);
    let Summary { preview, image, image_description } = spawn_blocking(parse).await.ok()??;
    let image = match image.and_then(|image| page.url.join(&image).ok()).filter(|url| !is_reserved(url)) {
        Some(url) => Box::pin(preview_image::copy(gateway, author, &url, image_description)).await,
        None => None,
    };
    Some(LinkPreview { url: link.to_owned(), image, ..preview })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_labels_are_reserved() {
        let hosts = ["example.org", "a.Example.com.", "b.test", "myexample.org", "contest", "127.0.0.1"];
        let reserved = hosts.map(|host| is_reserved(&format!("https://{host}/").parse().unwrap()));
        assert_eq!(reserved, [true, true, true, false, false, false]);
    }
}
