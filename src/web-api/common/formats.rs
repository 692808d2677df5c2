//! The parameters that name the format of a post.

use gaggle_base::capability::MARKDOWN;
use gaggle_client::text::Format;
use gaggle_web::error::ApiResult;
use gaggle_web::server::caller::Caller;

/// Whether a media type asks for Markdown, as a request to the cluster says it.
///
/// Apps for other servers send types such as `text/html`, which have always been read as plain text. A cluster without
/// Markdown must not get the flag at all.
pub(crate) async fn flag(caller: &Caller, media_type: Option<&str>) -> ApiResult<Option<bool>> {
    let Some(media_type) = media_type.filter(|name| !name.trim().is_empty()) else { return Ok(None) };
    if Format::named(media_type) == Some(Format::Markdown) {
        caller.client.require(MARKDOWN).await?;
        return Ok(Some(true));
    }
    Ok(caller.client.supports(MARKDOWN).await?.then_some(false))
}
