//! The `MediaAttachment` entity, and the URLs of files.

use serde_json::{Value, json};

use gaggle_base::id::UserId;
use gaggle_client::v2::{Attachment, FileRef, MediaFiles, PostView};
use gaggle_media::Format;

/// The file names in URLs, without their extensions.
pub const ORIGINAL: &str = "original";
pub(crate) const PREVIEW: &str = "preview";

/// The last part of a file's URL. Some players choose their decoder by the extension.
pub fn file_name(stem: &str, file: &FileRef) -> String {
    format!("{stem}.{}", Format::of(&file.content_type).map_or("bin", Format::extension))
}

fn url(files: &MediaFiles, stem: &str, file: Option<&FileRef>, owner: UserId, base: &str) -> Option<String> {
    Some(format!("{base}/media/{owner}/{}/{}", files.id, file_name(stem, file?)))
}

/// The URL of the picture, video or audio; `None` while it is being processed.
pub fn original_url(files: &MediaFiles, owner: UserId, base: &str) -> Option<String> {
    url(files, ORIGINAL, files.original.as_ref(), owner, base)
}

/// The URL of the preview, if there is one.
pub fn preview_url(files: &MediaFiles, owner: UserId, base: &str) -> Option<String> {
    url(files, PREVIEW, files.preview.as_ref(), owner, base)
}

/// The attachments of a post.
pub fn of_post(post: &PostView, base: &str) -> Vec<Value> {
    post.attachments().iter().map(|one| attachment(one, post.details.user, base)).collect()
}

/// The `MediaAttachment` entity.
pub fn attachment(attachment: &Attachment, owner: UserId, base: &str) -> Value {
    let Attachment { files, size, preview_size, duration_ms, blurhash, description, focus, .. } = attachment;
    let original = original_url(files, owner, base);
    let preview = preview_url(files, owner, base).or_else(|| match attachment.kind() {
        "image" => original.clone(),
        "audio" => None,
        // Apps expect a preview of every video.
        _ => Some(format!("{base}/header.png")),
    });
    let mut meta = json!({"original": size.map_or_else(|| json!({}), dimensions)});
    if let Some(size) = preview_size.or(size.filter(|_| attachment.kind() == "image")) {
        meta["small"] = dimensions(size);
    }
    if let Some(ms) = duration_ms {
        meta["original"]["duration"] = json!(f64::from(*ms) / 1_000.0);
    }
    if let Some((x, y)) = focus {
        meta["focus"] = json!({"x": f64::from(*x) / 100.0, "y": f64::from(*y) / 100.0});
    }
    json!({
        "id": files.id.to_string(),
        "type": if attachment.is_loop == Some(true) { "gifv" } else { attachment.kind() },
        "url": original,
        "preview_url": preview,
        "remote_url": null,
        "preview_remote_url": null,
        "text_url": null,
        "meta": meta,
        "description": description,
        "blurhash": blurhash,
    })
}

pub(super) fn dimensions((width, height): (u32, u32)) -> Value {
    let aspect = f64::from(width) / f64::from(height.max(1));
    json!({"width": width, "height": height, "size": format!("{width}x{height}"), "aspect": aspect})
}
