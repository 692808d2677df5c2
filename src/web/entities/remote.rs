//! The files of remote posts and profiles. Apps load them from this site, so other servers learn nothing about readers.

use serde_json::{Value, json};

use crate::entities::attachment::{ORIGINAL, PREVIEW, dimensions};
use gaggle_client::v2::key_of;
use gaggle_client::v2::remote::{RemoteEmoji, RemoteMedia};

/// The URL of the cached copy of a remote file. `owner` is the id of its account, or the slug of its post.
pub(super) fn url(base: &str, owner: &str, remote: &str, variant: &str) -> String {
    format!("{base}/remote-media/{owner}/{}/{variant}", key_of(remote))
}

/// The `CustomEmoji` entities.
pub(super) fn emojis(all: &[RemoteEmoji], owner: &str, base: &str) -> Vec<Value> {
    let emoji = |RemoteEmoji { shortcode, url: remote }: &RemoteEmoji| {
        let [url, still] = [ORIGINAL, PREVIEW].map(|variant| url(base, owner, remote, variant));
        json!({"shortcode": shortcode, "url": url, "static_url": still, "visible_in_picker": false, "category": null})
    };
    all.iter().map(emoji).collect()
}

/// The `MediaAttachment` entity. Apps show one of an unknown type as a link to its `remote_url`.
pub(super) fn attachment(media: &RemoteMedia, owner: &str, base: &str) -> Value {
    let [original, preview] = [ORIGINAL, PREVIEW].map(|variant| url(base, owner, &media.url, variant));
    let size = media.size.map_or_else(|| json!({}), dimensions);
    let mut meta = json!({"original": size, "small": size});
    if let Some((x, y)) = media.focus {
        meta["focus"] = json!({"x": f64::from(x) / 100.0, "y": f64::from(y) / 100.0});
    }
    json!({
        "id": key_of(&media.url).to_string(),
        "type": media.kind,
        "url": if media.kind == "unknown" { &media.url } else { &original },
        "preview_url": matches!(media.kind.as_str(), "image" | "video" | "gifv").then_some(preview),
        "remote_url": media.url,
        "preview_remote_url": null,
        "text_url": null,
        "meta": meta,
        "description": media.description,
        "blurhash": media.blurhash,
    })
}
