//! The parameters that name the format of a post.

use gaggle_client::text::Format;

/// Whether a media type asks for Markdown, as a request to the cluster says it.
///
/// Apps for other servers send types such as `text/html`, which are read as plain text.
pub(crate) fn flag(media_type: Option<&str>) -> Option<bool> {
    let media_type = media_type.filter(|name| !name.trim().is_empty())?;
    Some(Format::named(media_type) == Some(Format::Markdown))
}
