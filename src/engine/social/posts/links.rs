//! Which link of a post gets a preview, and the admission of that preview.

use crate::replica::rows::Rows;
use crate::social::model::post::{PostId, Visibility};
use crate::social::model::preview::{LinkPreview, first_link};
use crate::social::model::record::Value;
use crate::social::tables::posts::{self, PostRow};
use crate::social::viewer::unknown_post;
use gaggle_base::error::Refusal;

/// The first link of a post's current text. A direct message has none, because fetching a one-time link would use it up.
/// A remote post has none either: every server that gets it would fetch the page.
pub(crate) fn previewed(rows: &dyn Rows, post: &PostId) -> Option<String> {
    let (_, row) = posts::find(rows, post)?;
    let PostRow { text, extension, .. } = PostRow::decode(&row)?;
    let is_direct = Visibility::of(extension.audience.as_ref(), None) == Visibility::Direct;
    first_link(&extension.syntax.unwrap_or_default().parts(text))
        .filter(|_| !is_direct && !extension.is_remote())
        .map(str::to_owned)
}

/// Rejects the preview of a link that the post no longer has. It could replace the preview of the current one.
pub(crate) fn check_preview(rows: &dyn Rows, post: &PostId, value: &Value) -> Result<(), Refusal> {
    let is_current = value.get::<LinkPreview>().is_some_and(|preview| previewed(rows, post) == Some(preview.url));
    if is_current { Ok(()) } else { Err(unknown_post(post)) }
}
