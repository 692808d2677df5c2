//! How commands print the attachments of a post.

use serde_json::{Value, json};

use crate::display::escape::escape;
use gaggle_client::v2::remote::RemoteMedia;
use gaggle_client::v2::{Attachment, PostView};

/// A post's escaped text, followed by the type and the alt text of each attachment.
pub(crate) fn after_text(text: String, post: &PostView) -> String {
    let label = |kind: &str, alt: Option<&String>| match alt {
        Some(alt) => escape(&format!("[{kind}: {}]", alt.replace('\n', " "))),
        None => escape(&format!("[{kind}]")),
    };
    let local = post.attachments().iter().map(|file| label(file.kind(), file.description.as_ref()));
    let remote = remote_media(post).map(|file| label(&file.kind, file.description.as_ref()));
    let parts = Some(text).filter(|text| !text.is_empty()).into_iter().chain(local).chain(remote);
    parts.collect::<Vec<_>>().join(" ")
}

/// Adds the key `attachments` to the JSON of a post that has any. A `path` is relative to the URL of any gateway. A file on
/// another server has a `url` instead.
pub(crate) fn add_json(value: &mut Value, post: &PostView) {
    let one = |attachment: &Attachment| {
        let path = gaggle_web::original_url(&attachment.files, post.details.user, "");
        json!({"id": attachment.files.id.to_string(), "type": attachment.kind(), "alt": attachment.description, "path": path})
    };
    let remote = |file: &RemoteMedia| json!({"id": null, "type": file.kind, "alt": file.description, "path": null, "url": file.url});
    let all: Vec<Value> = post.attachments().iter().map(one).chain(remote_media(post).map(remote)).collect();
    if !all.is_empty() {
        value["attachments"] = all.into();
    }
}

fn remote_media(post: &PostView) -> impl Iterator<Item = &RemoteMedia> {
    post.details.remote().into_iter().flat_map(|remote| &remote.media)
}
