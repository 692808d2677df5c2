//! Parses the `tag` property: mentions, hashtags, custom emoji and quotes.

use serde_json::Value;
use url::Url;

use super::property::{Properties, distinct, image};
use crate::html;
use crate::limits::{NAME_CHARS_MAX, TAGS_MAX, WORD_BYTES_MAX};
use crate::model::{Emoji, Mention};

pub(super) fn mentions(value: &Value) -> Vec<Mention> {
    let mentions = value.all("tag").filter(|tag| tag.is("Mention")).filter_map(|tag| {
        Some(Mention {
            href: tag.link("href")?,
            name: html::line(tag.text("name").unwrap_or_default(), NAME_CHARS_MAX),
        })
    });
    distinct(mentions, TAGS_MAX, |mention| &mention.href)
}

pub(super) fn hashtags(value: &Value) -> Vec<String> {
    let names = value.all("tag").filter(|tag| tag.is("Hashtag")).filter_map(|tag| {
        // PeerTube's tags may contain spaces.
        let name = tag.text("name")?.replace(|c: char| c.is_whitespace() || c.is_control() || "#＃".contains(c), "");
        (1..=WORD_BYTES_MAX).contains(&name.len()).then_some(name)
    });
    distinct(names, TAGS_MAX, |name| name)
}

pub(super) fn emojis(value: &Value) -> Vec<Emoji> {
    let emojis = value.all("tag").filter(|tag| tag.is("Emoji")).filter_map(|tag| {
        let shortcode = tag.text("name")?.trim_matches(':');
        let is_valid = (1..=WORD_BYTES_MAX).contains(&shortcode.len())
            && shortcode.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
        is_valid.then_some(Emoji { shortcode: shortcode.into(), url: image(tag, "icon")? })
    });
    distinct(emojis, TAGS_MAX, |emoji| &emoji.shortcode)
}

/// The quoted post, from FEP-044f, its predecessors or an object link (FEP-e232).
pub(super) fn quote(value: &Value) -> Option<Url> {
    let is_quote = |tag: &&Value| {
        let media_type = tag.text("mediaType").unwrap_or_default();
        // A link with another relation only refers to the object.
        let mut relations = tag.all("rel").filter_map(Value::as_str);
        tag.is("Link")
            && (media_type == crate::vocabulary::MEDIA_TYPE
                || media_type.contains("https://www.w3.org/ns/activitystreams"))
            && (!tag.has("rel") || relations.any(|relation| relation.ends_with("quote")))
    };
    let named = ["quote", "quoteUrl", "quoteUri", "_misskey_quote"].into_iter().find_map(|name| value.link(name));
    named.or_else(|| value.all("tag").filter(is_quote).find_map(|tag| tag.link("href")))
}
