//! Converts attachments and emoji.

use serde_json::Value as Json;

use crate::documents;
use crate::items::{File, Media};
use crate::source::row::{Fault, Row};

/// The type of a silent video that is played in a loop.
const LOOP: &str = "4";

/// A file, given the columns with its path, its URL and its type.
pub(super) fn file(row: &Row, [path, url, content_type]: [&str; 3]) -> Option<File> {
    let url = row.string(url);
    let served_at = url.find("/fileserver/").map(|start| url[start..].to_owned());
    let content_type = row.string(content_type);
    Some(File { path: row.text(path)?, served_at: Vec::from_iter(served_at), content_type, size: None })
}

pub(super) fn attachment(row: &Row) -> Result<Media, Fault> {
    let kind = row.choice(
        "type",
        &[("0", ""), ("1", "image/png"), ("2", "audio/mpeg"), ("3", "video/mp4"), (LOOP, "video/mp4")],
    )?;
    let size = |width, height| row.number(width).zip(row.number(height)).filter(|size| *size != (0, 0));
    // A remote file that is not cached has no path, and perhaps no type.
    let original = file(row, ["file_path", "url", "file_content_type"]).unwrap_or_default();
    let content_type = row.text("file_content_type").unwrap_or_else(|| kind.to_owned());
    let preview = file(row, ["thumbnail_path", "thumbnail_url", "thumbnail_content_type"]);

    Ok(Media {
        id: row.text("id"),
        original: File { size: size("original_width", "original_height"), content_type, ..original },
        preview: preview.map(|file| File { size: size("small_width", "small_height"), ..file }),
        remote_url: row.text("remote_url"),
        description: row.text("description"),
        blurhash: row.text("blurhash"),
        focus: row.number("focus_x").zip(row.number("focus_y")).filter(|focus| *focus != (0.0, 0.0)),
        seconds: row.number("original_duration"),
        is_loop: row.string("type") == LOOP,
    })
}

/// The tags for the part `emoji` of a remote account or post.
pub(super) fn emoji_tags(row: &Row) -> Vec<Json> {
    let tag = |emoji: &Row| documents::emoji(&emoji.string("shortcode"), &emoji.string("image_remote_url"));
    row.rows("emoji").iter().map(tag).collect()
}
