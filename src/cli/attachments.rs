//! How commands print the attachments of a post.

use serde_json::{Value, json};

use crate::escape::escape;
use gaggle_client::v2::{Attachment, PostView};

/// A post's escaped text, followed by the type and the alt text of each attachment.
pub(crate) fn after_text(text: String, post: &PostView) -> String {
    let label = |attachment: &Attachment| match &attachment.description {
        Some(alt) => format!("[{}: {}]", attachment.kind(), escape(&alt.replace('\n', " "))),
        None => format!("[{}]", attachment.kind()),
    };
    let parts = Some(text).filter(|text| !text.is_empty()).into_iter().chain(post.attachments().iter().map(label));
    parts.collect::<Vec<_>>().join(" ")
}

/// The attachments in `--json`. A `path` is relative to the URL of any gateway.
pub(crate) fn json(post: &PostView) -> Value {
    let one = |attachment: &Attachment| {
        let path = gaggle_web::original_url(&attachment.files, post.details.user, "");
        json!({"id": attachment.files.id.to_string(), "type": attachment.kind(), "alt": attachment.description, "path": path})
    };
    post.attachments().iter().map(one).collect()
}
