//! The items of `tweets.js` in a Twitter or X archive.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use serde_json::Value;

use super::items::{self, list, text};
use super::long_tweets::{LongTweets, is_cut};
use super::old_post::{OldMedia, OldPost, Skipped, printable, with_domain};
use super::old_profile::OldProfile;
use super::report::Error;
use super::tweet_fields::{micros, unescaped, with_full_links};
use gaggle_client::v2::Visibility;

/// The file that has items if the account was ever protected. Tweets do not say who could read them.
pub(super) const PROTECTED_HISTORY: &str = "protected-history.js";
const DOMAIN: &str = "twitter.com";

/// What a file lists: `tweets` for both `tweets.js` and `tweets-part1.js`.
pub(super) fn stem(name: &str) -> &str {
    let stem = name.strip_suffix(".js").unwrap_or_default();
    stem.split_once("-part").map_or(stem, |(start, _)| start)
}

/// Whether a file has tweets. The earliest archives have one file per month, such as `2016_05.js`.
pub(super) fn has_tweets(name: &str) -> bool {
    let is_month = stem(name).replace(|char: char| char.is_ascii_digit(), "0") == "0000_00";
    is_month || matches!(stem(name), "tweets" | "tweet") || is_restricted(name)
}

/// Whether a file has tweets for a limited audience. `tweets.js` may repeat them without saying so.
fn is_restricted(name: &str) -> bool {
    matches!(stem(name).trim_end_matches('s'), "twitter-circle-tweet" | "community-tweet")
}

/// Whether a file has the audience or the whole text of tweets in other files.
pub(super) fn describes_tweets(name: &str) -> bool {
    is_restricted(name) || stem(name) == "note-tweet"
}

pub(super) fn uri_of(id: &str) -> String {
    format!("https://{DOMAIN}/i/status/{id}")
}

fn tweet_of(item: &Value) -> &Value {
    item.get("tweet").unwrap_or(item)
}

/// The ids of all versions of an edited tweet, the latest last. Each version is an item of its own.
fn versions(tweet: &Value) -> &[Value] {
    let info = &tweet["edit_info"];
    list(&info.get("initial").unwrap_or(&info["edit"]["editControlInitial"])["editTweetIds"])
}

/// Converts tweets, with what the archive's other files say about them.
#[derive(Default)]
pub(super) struct Tweets {
    /// The ids of the tweets for a Circle or a Community.
    restricted: BTreeSet<u64>,
    /// The id of the latest version of an edited tweet, by that of each earlier one.
    latest: BTreeMap<u64, u64>,
    /// The time and the id of the first version, by the id of the latest. With those, a tweet precedes its replies.
    first: BTreeMap<u64, (u64, u64)>,
    pub(super) long: LongTweets,
}

impl Tweets {
    /// Reads a file for which [`describes_tweets`] holds.
    pub(super) fn add_file(&mut self, name: &str, input: impl Read) -> Result<(), Error> {
        if !is_restricted(name) {
            return items::each(name, input, &mut |item| self.long.add(&item["noteTweet"]));
        }
        items::each(name, input, &mut |item| {
            let id = text(&tweet_of(&item)["id_str"]).parse();
            self.restricted.insert(id.map_err(|_| Error::damaged(format!("{name}: a tweet has no id")))?);
            Error::check_posts(self.restricted.len() as u64)
        })
    }

    /// Notes the edited tweets of a file. Only their latest versions are imported, and a reply may name any.
    pub(super) fn add_versions(&mut self, name: &str, input: impl Read) -> Result<(), Error> {
        items::each(name, input, &mut |item| {
            let tweet = tweet_of(&item);
            let number = |id: &Value| text(id).parse::<u64>().ok();
            let [earlier @ .., latest] = &Vec::from_iter(versions(tweet).iter().filter_map(number))[..] else {
                return Ok(());
            };
            self.latest.extend(earlier.iter().map(|id| (*id, *latest)));
            let first = number(&tweet["id_str"]).filter(|id| earlier.first() == Some(id));
            self.first.extend(micros(&tweet["created_at"]).zip(first).map(|first| (*latest, first)));
            Error::check_posts(self.latest.len() as u64)
        })
    }

    /// The time and the id of the first version of an edited tweet.
    pub(super) fn first_version(&self, id: u64) -> Option<(u64, u64)> {
        self.first.get(&id).copied()
    }

    fn latest_uri(&self, id: &str) -> String {
        let latest = id.parse().ok().and_then(|id: u64| self.latest.get(&id));
        latest.map_or_else(|| uri_of(id), |latest| uri_of(&latest.to_string()))
    }

    fn restricts(&self, id: &Value) -> bool {
        text(id).parse().is_ok_and(|id: u64| self.restricted.contains(&id))
    }

    /// Whether an item of this file is imported from another one.
    pub(super) fn is_repeat(&self, file: &str, item: &Value) -> bool {
        !is_restricted(file) && self.restricts(&tweet_of(item)["id_str"])
    }

    /// The post of an item.
    pub(super) fn post(&mut self, item: &Value) -> Result<OldPost, Skipped> {
        let tweet = tweet_of(item);
        let id = text(&tweet["id_str"]);
        let parent = &tweet["in_reply_to_status_id_str"];
        let skipped = |reason| Skipped { reason, uri: uri_of(id) };
        let written = tweet["full_text"].as_str().unwrap_or(text(&tweet["text"]));
        if id.is_empty() {
            return Err(skipped("not a post"));
        }
        if written.starts_with("RT @") || tweet["retweeted_status"].is_object() {
            return Err(skipped("a retweet"));
        }
        let micros = micros(&tweet["created_at"]).ok_or_else(|| skipped("it has no valid date"))?;
        let written = unescaped(written);
        let whole = self.long.complete(micros, &written);
        let mut changes = Vec::new();
        if versions(tweet).last().is_some_and(|last| *last != tweet["id_str"]) {
            return Err(skipped("an earlier version of an edited tweet"));
        }
        if whole.is_none() && (tweet["truncated"] == true || is_cut(&written)) {
            changes.push("a tweet seems to be cut short, and the archive does not have the rest".to_owned());
        }
        let visibility = if versions(tweet).iter().chain([&tweet["id_str"], parent]).any(|id| self.restricts(id)) {
            changes.push("a tweet for a Circle or a Community is visible only to you".to_owned());
            Visibility::Direct
        } else if tweet["user"]["protected"] == true {
            Visibility::Private
        } else {
            Visibility::Public
        };
        let media = list(tweet["extended_entities"].get("media").unwrap_or(&tweet["entities"]["media"]));
        let words = with_full_links(&whole.unwrap_or(written), list(&tweet["entities"]["urls"]), media);
        Ok(OldPost {
            plain: None,
            quote_policy: None,
            reply_policy: None,
            uri: uri_of(id),
            micros,
            parent: parent.as_str().map(|id| self.latest_uri(id)),
            text: with_domain(&words, DOMAIN),
            warning: String::new(),
            sensitive: tweet["possibly_sensitive"] == true,
            // Longer codes, such as `und` and `zxx`, mostly mean that there is no language.
            language: tweet["lang"].as_str().filter(|code| code.len() == 2).map(str::to_owned),
            visibility,
            media: media.iter().map(|entity| attachment(id, entity)).collect(),
            changes,
        })
    }
}

/// The profile in `account.js` and `profile.js`, or in `user_details.js` of the monthly layout.
pub(super) fn profile(files: &[&str], [account, profile, details]: &[Value; 3]) -> OldProfile {
    let account = &account["account"];
    let profile = &profile["profile"];
    let about = profile.get("description").unwrap_or(details);
    let fields = [("Location", "location"), ("Website", "website")];
    let fields = fields.map(|(label, key)| (label.to_owned(), with_domain(text(&about[key]), DOMAIN)));
    // A file is named after the account and its URL, which lacks the extension of a header.
    let path = |key: &str| {
        let start = format!("{}-{}", text(&account["accountId"]), profile[key].as_str()?.rsplit('/').next()?);
        Some(files.iter().copied().find(|name| name.starts_with(&start)).unwrap_or(&start).to_owned())
    };
    OldProfile {
        display_name: printable(text(account.get("accountDisplayName").unwrap_or(&details["full_name"]))),
        bio: with_domain(&unescaped(text(&about["bio"])), DOMAIN),
        fields: fields.into_iter().filter(|(_, value)| !value.is_empty()).collect(),
        pictures: ["avatarMediaUrl", "headerMediaUrl"].map(path),
        ..OldProfile::default()
    }
}

/// A file is named after its tweet and its URL. Of a video, the archive has one of the variants.
fn attachment(id: &str, entity: &Value) -> OldMedia {
    let variants = list(&entity["video_info"]["variants"]).iter().map(|variant| &variant["url"]);
    let path = |url: &Value| {
        let url = text(url).split('?').next().unwrap_or_default();
        format!("{id}-{}", url.rsplit('/').next().unwrap_or_default())
    };
    let paths = variants.chain([&entity["media_url_https"]]).map(path).collect();
    OldMedia { paths, description: text(&entity["ext_alt_text"]).to_owned(), focus: None }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_reply_to_an_earlier_version_follows_the_edited_tweet() {
        let tweet = |id: &str, minute: u8| json!({"id_str": id, "full_text": "honk", "created_at": format!("Mon Jan 02 10:0{minute}:00 +0000 2023")});
        let [mut first, mut reply, mut latest] = [tweet("1", 1), tweet("2", 2), tweet("3", 3)];
        first["edit_info"] = json!({"initial": {"editTweetIds": ["1", "3"]}});
        latest["edit_info"] = first["edit_info"].clone();
        reply["in_reply_to_status_id_str"] = "1".into();
        let mut tweets = Tweets::default();
        let file = format!("window.YTD.tweets.part0 = {}", json!([latest, reply, first]));
        tweets.add_versions("tweets.js", file.as_bytes()).unwrap();
        let [reply, latest] = [reply, latest].map(|item| tweets.post(&item).ok().unwrap());
        assert_eq!(reply.parent, Some(latest.uri));
        assert_eq!(tweets.first_version(3), Some((reply.micros - 60_000_000, 1)));
    }
}
