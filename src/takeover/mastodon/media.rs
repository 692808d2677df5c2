//! Converts attachments, and finds files. Their paths follow from the ids of their rows.

use serde_json::Value as Json;

use crate::documents;
use crate::items::{File, Media};
use crate::source::row::{Fault, Row};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Image,
    Loop,
    Video,
    Audio,
    Unknown,
}

/// The groups of three digits under which the files of a row are.
fn partition(id: &str) -> String {
    let digits = format!("{id:0>9}");
    Vec::from_iter(digits.as_bytes().chunks_exact(3).map(String::from_utf8_lossy)).join("/")
}

/// One size of a file. `prefix` starts the names of its columns.
pub(super) fn file(row: &Row, folder: &str, prefix: &str, style: &str) -> Option<File> {
    let name = row.text(&format!("{prefix}_file_name"))?;
    let path = format!("{folder}/{}/{style}/{name}", partition(&row.text("id")?));
    let content_type = row.string(&format!("{prefix}_content_type"));
    Some(File { served_at: vec![format!("/system/{path}")], path, content_type, size: None })
}

/// The same for a size that is always a PNG file.
pub(super) fn still(row: &Row, folder: &str, prefix: &str, style: &str) -> Option<File> {
    let path = std::path::Path::new(&file(row, folder, prefix, style)?.path).with_extension("png").to_str()?.to_owned();
    Some(File { served_at: vec![format!("/system/{path}")], path, content_type: "image/png".to_owned(), size: None })
}

/// The avatar or the header of an account.
pub(super) fn picture(account: &Row, prefix: &str) -> Option<Media> {
    let folder = format!("accounts/{prefix}s");
    let original = file(account, &folder, prefix, "original")?;
    let preview = still(account, &folder, prefix, "static").filter(|_| original.content_type == "image/gif");
    Some(Media { original, preview, ..Media::default() })
}

pub(super) fn attachment(row: &Row) -> Result<Media, Fault> {
    const FILES: &str = "media_attachments/files";
    let kinds = [("0", Kind::Image), ("1", Kind::Loop), ("2", Kind::Video), ("3", Kind::Unknown), ("4", Kind::Audio)];
    let kind = row.choice("type", &kinds)?;
    let meta = row.object("file_meta");
    let size = |style| meta.object(style).number("width").zip(meta.object(style).number("height"));

    // A remote file that is not cached has no name and no type.
    let mut original = File { size: size("original"), ..file(row, FILES, "file", "original").unwrap_or_default() };
    let (usual_type, small) = match kind {
        // The preview of a still GIF is a copy of it, under the name of a PNG file.
        Kind::Image if original.content_type == "image/gif" => {
            let small = still(row, FILES, "file", "small");
            ("image/gif", small.map(|small| File { content_type: "image/gif".to_owned(), ..small }))
        }
        Kind::Image => ("image/jpeg", file(row, FILES, "file", "small")),
        Kind::Loop | Kind::Video => ("video/mp4", still(row, FILES, "file", "small")),
        Kind::Audio => ("audio/mpeg", None),
        Kind::Unknown => ("application/octet-stream", None),
    };
    original.content_type = row.text("file_content_type").unwrap_or_else(|| usual_type.to_owned());
    let preview = file(row, "media_attachments/thumbnails", "thumbnail", "original").or(small);

    let focus = meta.object("focus");
    Ok(Media {
        id: row.text("id"),
        original,
        preview: preview.map(|file| File { size: size("small"), ..file }),
        remote_url: row.text("remote_url"),
        description: row.text("description"),
        blurhash: row.text("blurhash"),
        focus: focus.number("x").zip(focus.number("y")),
        seconds: meta.object("original").number("duration"),
        is_loop: kind == Kind::Loop,
    })
}

/// The query for the part `emoji` of remote accounts or posts `t`: the emoji of the server of an account `a` in a text.
pub(super) fn emoji_query(tables: &str, text: &str) -> String {
    format!(
        "SELECT DISTINCT t.id AS link, e.shortcode, e.image_remote_url
         FROM {tables}, regexp_matches({text}, ':([A-Za-z0-9_]+):', 'g') name, custom_emojis e
         WHERE t.id IN ({{ids}}) AND e.shortcode = name[1] AND e.domain = a.domain ORDER BY 1, 2"
    )
}

/// The tags for that part.
pub(super) fn emoji_tags(row: &Row) -> Vec<Json> {
    let tag = |emoji: &Row| documents::emoji(&emoji.string("shortcode"), &emoji.string("image_remote_url"));
    row.rows("emoji").iter().map(tag).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_padded_to_nine_digits_and_loses_an_incomplete_group() {
        assert_eq!(
            ["1", "117893272254816302", "1234567890"].map(partition),
            ["000/000/001", "117/893/272/254/816/302", "123/456/789"]
        );
    }
}
