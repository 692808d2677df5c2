//! Fetches the preview of a link. A page that cannot be fetched gets none, and is not asked again.

use axum::http::header::CONTENT_TYPE;
use url::Url;

use super::page_summary::{self, Summary};
use super::preview_image;
use crate::server::state::Gateway;
use gaggle_base::build;
use gaggle_base::id::{RequestId, UserId};
use gaggle_client::v2::{Collection, LinkPreview, Operation, PostId, Value};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_net::tasks::spawn_blocking;

/// How much of a page is read.
const PAGE_BYTES_MAX: usize = 1 << 20;
/// The names that are reserved for examples and tests (RFC 2606), with all their subdomains.
const RESERVED: [&str; 6] = ["example", "invalid", "test", "example.com", "example.net", "example.org"];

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
    let page = gateway.outbound.get(&url, "text/html", PAGE_BYTES_MAX).await.ok()?;
    let kind = page.headers.get(CONTENT_TYPE).map_or(Ok("text/html"), |kind| kind.to_str()).ok()?.to_ascii_lowercase();
    if !page.status.is_success() || !["text/html", "application/xhtml+xml"].iter().any(|html| kind.starts_with(html)) {
        return None;
    }
    let parse = move || page_summary::read(&page.body, &kind);
    let Summary { preview, image, image_description } = spawn_blocking(parse).await.ok()??;
    let image = match image.and_then(|image| page.url.join(&image).ok()).filter(|url| !is_reserved(url)) {
        Some(url) => Box::pin(preview_image::copy(gateway, author, &url, image_description)).await,
        None => None,
    };
    Some(build!(LinkPreview { url: link.to_owned(), image, ..preview }))
}

fn is_reserved(url: &Url) -> bool {
    let host = url.domain().unwrap_or_default().trim_end_matches('.');
    RESERVED.iter().any(|name| host.strip_suffix(name).is_some_and(|rest| rest.is_empty() || rest.ends_with('.')))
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
