//! Finds the media files of a post.

use serde_json::Value;
use url::Url;

use super::property::{Properties, distinct, link};
use crate::html;
use crate::limits::{ATTACHMENTS_MAX, DESCRIPTION_CHARS_MAX, WORD_BYTES_MAX};
use crate::model::{Attachment, AttachmentKind};

/// The largest video that is preferred, in lines. Every server that shows the post may download the file.
const VIDEO_HEIGHT: u32 = 720;

/// The post's own file if it is a video, a recording or a picture, and then its attachments.
pub(super) fn all(post: &Value) -> Vec<Attachment> {
    let attached = post.all("attachment").filter(|item| page_link(item).is_none()).filter_map(attachment);
    distinct(own_file(post).into_iter().chain(attached), ATTACHMENTS_MAX, |attachment| &attachment.url)
}

/// The target of an attachment that links to a web page, as in Lemmy's link posts.
pub(super) fn page_link(item: &Value) -> Option<Url> {
    // The address of a page may end like that of a file, as in a wiki.
    let is_plain_link = item.is("Link") && item.media_type().is_none();
    item.link("href").filter(|url| is_plain_link || kind(item, item, url) == AttachmentKind::Other)
}

fn attachment(item: &Value) -> Option<Attachment> {
    let file = item.all("url").find(|file| link(file).is_some());
    let mut attachment = from_file(item, file.or_else(|| (item.is_string() || item.has("href")).then_some(item))?)?;
    let description = item.translated("summary").or_else(|| item.translated("name"));
    attachment.description = description.map(|text| html::plain(text, DESCRIPTION_CHARS_MAX));
    Some(attachment)
}

fn own_file(post: &Value) -> Option<Attachment> {
    let wanted = kind_of_type(post)?;
    // PeerTube lists its files as tags of a playlist.
    let links = post.all("url").flat_map(|url| std::iter::once(url).chain(url.all("tag")));
    // A link without a media type usually leads to the post's page.
    let files = links.filter_map(|file| from_file(&Value::Null, file).map(|attachment| (file, attachment)));
    let distance = |file: &Value| file.number::<u32>("height").unwrap_or(0).abs_diff(VIDEO_HEIGHT);
    let best = files.filter(|(_, attachment)| attachment.kind == wanted).min_by_key(|(file, _)| distance(file));
    best.map(|(_, attachment)| attachment)
}

/// Combines what an attachment and the link to its file say.
fn from_file(item: &Value, file: &Value) -> Option<Attachment> {
    let url = link(file)?;
    let size = |value: &Value| value.number("width").zip(value.number("height"));
    let is_blurhash = |text: &&str| text.len() <= WORD_BYTES_MAX && text.bytes().all(|byte| byte.is_ascii_graphic());
    Some(Attachment {
        kind: kind(item, file, &url),
        url,
        description: None,
        focus: hundredths(&item["focalPoint"][0]).zip(hundredths(&item["focalPoint"][1])),
        blurhash: item.text("blurhash").filter(is_blurhash).map(String::from),
        size: size(item).or_else(|| size(file)).filter(|(width, height)| *width > 0 && *height > 0),
    })
}

fn kind(item: &Value, file: &Value, url: &Url) -> AttachmentKind {
    let media_type = file.media_type().or_else(|| item.media_type());
    match media_type.and_then(|name| name.split_once('/')) {
        Some(("image", _)) => AttachmentKind::Image,
        Some(("video", _)) => AttachmentKind::Video,
        Some(("audio", _)) => AttachmentKind::Audio,
        None | Some(("application", "octet-stream")) => kind_of_type(item).unwrap_or_else(|| kind_of_extension(url)),
        Some(_) => AttachmentKind::Other,
    }
}

fn kind_of_type(value: &Value) -> Option<AttachmentKind> {
    value.types().find_map(|name| match name {
        "Image" => Some(AttachmentKind::Image),
        "Video" => Some(AttachmentKind::Video),
        "Audio" => Some(AttachmentKind::Audio),
        _ => None,
    })
}

fn kind_of_extension(url: &Url) -> AttachmentKind {
    match url.path().rsplit('.').next().unwrap_or_default().to_ascii_lowercase().as_str() {
        "avif" | "gif" | "jpeg" | "jpg" | "png" | "webp" => AttachmentKind::Image,
        "mov" | "mp4" | "webm" => AttachmentKind::Video,
        "flac" | "m4a" | "mp3" | "ogg" | "opus" | "wav" => AttachmentKind::Audio,
        _ => AttachmentKind::Other,
    }
}

#[expect(clippy::cast_possible_truncation, reason = "the number is clamped and rounded")]
fn hundredths(coordinate: &Value) -> Option<i8> {
    Some((coordinate.as_f64()?.clamp(-1.0, 1.0) * 100.0).round() as i8)
}
