//! Which link of a post gets a preview, and the admission of that preview.

use crate::replica::rows::Rows;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::remote;
use crate::social::viewer::unknown_post;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::posts::preview::{LinkPreview, link_of};
use gaggle_protocol::model::record::Value;

/// The first link of a post's current text. A direct message has none, because fetching a one-time link would use it up.
pub(crate) fn previewed(rows: &dyn Rows, post: &PostId) -> Option<String> {
    let (_, row) = posts::find(rows, post)?;
    of_row(rows, post.author, &PostRow::decode(&row)?)
}

/// [`previewed`] for a decoded post.
pub(crate) fn of_row(rows: &dyn Rows, author: UserId, post: &PostRow<'_>) -> Option<String> {
    let PostRow { text, extension, .. } = post;
    if Visibility::of(extension.restriction.as_ref(), None) == Visibility::Direct {
        return None;
    }
    if extension.is_remote() {
        return remote::content(rows, author, post)?.link;
    }
    link_of(extension.written(text)).map(str::to_owned)
}

/// Rejects the preview of a link that the post no longer has. It could replace the preview of the current one.
pub(crate) fn check_preview(rows: &dyn Rows, post: &PostId, value: &Value) -> Result<(), Refusal> {
    let is_current = value.get::<LinkPreview>().is_some_and(|preview| previewed(rows, post) == Some(preview.url));
    if is_current { Ok(()) } else { Err(unknown_post(post)) }
}
