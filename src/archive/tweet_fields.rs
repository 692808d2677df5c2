//! How a Twitter archive writes times, texts and links.

use serde_json::Value;

use super::items::{parse_micros, text};
use gaggle_base::limits;

/// A time in any of the formats that archives have had, in microseconds since 1970.
pub(super) fn micros(time: &Value) -> Option<u64> {
    parse_micros(text(time), &["%a %b %d %H:%M:%S %z %Y", "%Y-%m-%d %H:%M:%S %z"])
}

/// A text without the three HTML entities that Twitter writes.
pub(super) fn unescaped(text: &str) -> String {
    text.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")
}

/// Replaces each short link with its target, and removes those to the tweet's own media.
pub(super) fn with_full_links(words: &str, links: &[Value], media: &[Value]) -> String {
    let links = links.iter().filter_map(|link| {
        let field = |key: &str, in_long_tweet: &str| link[key].as_str().or(link[in_long_tweet].as_str());
        field("url", "shortUrl").zip(field("expanded_url", "expandedUrl"))
    });
    let links: Vec<(&str, &str)> = links.chain(media.iter().map(|entity| (text(&entity["url"]), ""))).collect();
    let mut full = String::new();
    let mut rest = words;
    // A text over the limit is skipped anyway, and must not grow without end.
    while let Some(start) = rest.find("://t.co/").filter(|_| full.len() <= limits::ARCHIVE_TEXT_BYTES_MAX) {
        let start = rest[..start].rfind("http").unwrap_or(start);
        let link = links.iter().find(|(short, _)| !short.is_empty() && rest[start..].starts_with(short));
        let (short, target) = link.copied().unwrap_or((&rest[start..=start], &rest[start..=start]));
        full.extend([&rest[..start], target]);
        rest = &rest[start + short.len()..];
    }
    full + rest
}
