//! The items of `tweets.js` in a Twitter or X archive.

use serde_json::Value;

use super::items::{list, text};
use super::old_post::{OldMedia, OldPost, Skipped, with_domain};
use crate::client::v2::Visibility;

/// The file that has items if the account was ever protected. Tweets do not say who could read them.
pub(super) const PROTECTED_HISTORY: &str = "protected-history.js";
const DOMAIN: &str = "twitter.com";

/// Whether a file has tweets: `tweets.js`, `tweets-part1.js`, or the same with `tweet` in older archives.
pub(super) fn has_tweets(name: &str) -> bool {
    let stem = name.strip_suffix(".js").unwrap_or_default();
    matches!(stem.split_once("-part").map_or(stem, |(start, _)| start), "tweets" | "tweet")
}

fn uri_of(id: &str) -> String {
    format!("https://{DOMAIN}/i/status/{id}")
}

/// The post of an item.
pub(super) fn post(item: &Value) -> Result<OldPost, Skipped> {
    let tweet = item.get("tweet").unwrap_or(item);
    let id = text(&tweet["id_str"]);
    let skipped = |reason| Skipped { reason, uri: uri_of(id) };
    let written = tweet["full_text"].as_str().unwrap_or(text(&tweet["text"]));
    if id.is_empty() {
        return Err(skipped("not a post"));
    }
    if written.starts_with("RT @") {
        return Err(skipped("a retweet"));
    }
    if is_superseded(tweet) {
        return Err(skipped("an earlier version of an edited tweet"));
    }
    let created = jiff::Timestamp::strptime("%a %b %d %H:%M:%S %z %Y", text(&tweet["created_at"]));
    let created = created.or_else(|_| text(&tweet["created_at"]).parse());
    let micros = created.ok().and_then(|time| u64::try_from(time.as_microsecond()).ok());
    let media = list(tweet["extended_entities"].get("media").unwrap_or(&tweet["entities"]["media"]));
    let words = written.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&");
    Ok(OldPost {
        uri: uri_of(id),
        micros: micros.ok_or_else(|| skipped("it has no valid date"))?,
        parent: tweet["in_reply_to_status_id_str"].as_str().map(uri_of),
        text: with_domain(&with_full_links(&words, list(&tweet["entities"]["urls"]), media), DOMAIN),
        warning: String::new(),
        sensitive: tweet["possibly_sensitive"] == true,
        // Longer codes, such as `und` and `zxx`, mostly mean that there is no language.
        language: tweet["lang"].as_str().filter(|code| code.len() == 2).map(str::to_owned),
        visibility: Visibility::Public,
        media: media.iter().map(|entity| attachment(id, entity)).collect(),
        changes: Vec::new(),
    })
}

/// Whether a later version exists. Each version of an edited tweet is an item of its own.
fn is_superseded(tweet: &Value) -> bool {
    let versions = list(&tweet["edit_info"]["initial"]["editTweetIds"]);
    versions.last().is_some_and(|last| *last != tweet["id_str"])
}

/// Replaces each short link with its target, and removes those to the tweet's own media.
fn with_full_links(words: &str, links: &[Value], media: &[Value]) -> String {
    let links = links.iter().filter_map(|link| Some((link["url"].as_str()?, link["expanded_url"].as_str()?)));
    let links: Vec<(&str, &str)> = links.chain(media.iter().map(|entity| (text(&entity["url"]), ""))).collect();
    let (mut full, mut rest) = (String::new(), words);
    // A text over the limit is skipped anyway, and must not grow without end.
    while let Some(start) = rest.find("://t.co/").filter(|_| full.len() <= crate::limits::TEXT_BYTES_MAX) {
        let start = rest[..start].rfind("http").unwrap_or(start);
        let link = links.iter().find(|(short, _)| !short.is_empty() && rest[start..].starts_with(short));
        let (short, target) = link.copied().unwrap_or((&rest[start..=start], &rest[start..=start]));
        full.extend([&rest[..start], target]);
        rest = &rest[start + short.len()..];
    }
    full + rest
}

/// A file is named after its tweet and its URL. Of a video, the archive has one of the variants.
fn attachment(id: &str, entity: &Value) -> OldMedia {
    let variants = list(&entity["video_info"]["variants"]).iter().map(|variant| &variant["url"]);
    let path = |url: &Value| {
        let url = text(url).split('?').next().unwrap_or_default();
        format!("{id}-{}", url.rsplit('/').next().unwrap_or_default())
    };
    let paths = variants.chain([&entity["media_url_https"]]).map(path).collect();
    OldMedia { paths, description: text(&entity["ext_alt_text"]).to_owned() }
}
