//! Recognises the site that an archive comes from, and reads its files accordingly.

use std::collections::BTreeSet;
use std::io::Read;

use serde_json::Value;

use super::container::Container;
use super::old_post::{OldPost, Skipped};
use super::old_profile::OldProfile;
use super::report::{Error, Report};
use super::twitter::Tweets;
use super::{items, mastodon, twitter};
use gaggle_base::id::UserId;
use gaggle_client::v2::{Collection, Visibility, key_of};

/// The layout of an archive.
pub(super) enum Source {
    Mastodon,
    Twitter(Tweets),
}

impl Source {
    /// The layout, and the files that have posts.
    pub(super) fn of(archive: &mut Container, widest: Option<Visibility>) -> Result<(Self, Vec<String>), Error> {
        if archive.has(mastodon::OUTBOX) {
            return Ok((Self::Mastodon, vec![mastodon::OUTBOX.to_owned()]));
        }
        let names: Vec<String> = archive.names().filter(|name| twitter::has_tweets(name)).map(str::to_owned).collect();
        if names.is_empty() {
            let message = "this is not a Mastodon or Twitter archive: it has neither outbox.json nor tweets.js";
            return Err(Error::Invalid(message.to_owned()));
        }
        if widest.is_none() && archive.has(twitter::PROTECTED_HISTORY) {
            let message = "this account's tweets were protected at some time: choose the visibility that they get here";
            let history = archive.read(twitter::PROTECTED_HISTORY)?.0;
            items::each(twitter::PROTECTED_HISTORY, history, &mut |_| Err(Error::Invalid(message.to_owned())))?;
        }
        let mut tweets = Tweets::default();
        for name in Vec::from_iter(archive.names().filter(|name| twitter::describes_tweets(name)).map(str::to_owned)) {
            tweets.add_file(&name, archive.read(&name)?.0)?;
        }
        for name in &names {
            tweets.add_versions(name, archive.read(name)?.0)?;
        }
        Ok((Self::Twitter(tweets), names))
    }

    /// The time and the number by which a post is sorted.
    pub(super) fn position(&self, post: &OldPost) -> (u64, u64) {
        let number = post.uri.rsplit('/').next().and_then(|id| id.parse().ok()).unwrap_or(0);
        let first = if let Self::Twitter(tweets) = self { tweets.first_version(number) } else { None };
        first.unwrap_or((post.micros, number))
    }

    /// The post of an item in this file; `None` if it is imported from another file.
    pub(super) fn post(&mut self, file: &str, item: &Value) -> Option<Result<OldPost, Skipped>> {
        match self {
            Self::Mastodon => Some(mastodon::post(item)),
            Self::Twitter(tweets) => (!tweets.is_repeat(file, item)).then(|| tweets.post(item)),
        }
    }

    /// The profile. A damaged one does not stop the import of the posts.
    pub(super) fn profile(&self, archive: &mut Container, report: &mut Report) -> OldProfile {
        let mut read = |name: &str| {
            let value = archive.read(name).and_then(|(input, _)| items::only(name, input));
            if value.is_err() && archive.has(name) {
                report.note("a part of the profile was left out: its file is damaged", name);
            }
            value.unwrap_or_default()
        };
        match self {
            Self::Mastodon => mastodon::profile(&read("actor.json"), &read("preferences.json")),
            Self::Twitter(_) => {
                let files = ["account.js", "profile.js", "user_details.js"].map(read);
                twitter::profile(&Vec::from_iter(archive.names()), &files)
            }
        }
    }

    /// The user's likes and bookmarks of these posts, by the hashes of their URLs. They keep a post from automatic deletion.
    pub(super) fn own_marks(archive: &mut Container, posts: &BTreeSet<UserId>) -> BTreeSet<(UserId, Collection)> {
        let mut found = BTreeSet::new();
        let names = Vec::from_iter(archive.names().map(str::to_owned));
        for name in names {
            let collection = match omitted(&name) {
                Some("likes") => Collection::Like,
                Some("bookmarks") => Collection::Bookmark,
                Some(_) | None => continue,
            };
            let mut add = |item: Value| {
                let uri =
                    item.as_str().map(str::to_owned).or_else(|| item["like"]["tweetId"].as_str().map(twitter::uri_of));
                found.extend(uri.map(key_of).filter(|post| posts.contains(post)).map(|post| (post, collection)));
                Ok(())
            };
            // The report names the file, whether it is damaged or not.
            let _ = archive.read(&name).and_then(|(input, _)| items::each(&name, input, &mut add));
        }
        found
    }

    /// Names what the archive has besides the posts and the profile. Call it after all posts were converted.
    pub(super) fn report_rest(&self, archive: &mut Container, report: &mut Report) {
        if let Self::Twitter(tweets) = self {
            // Nothing says who could read them.
            tweets.long.unused().for_each(|text| report.note("a long text without a tweet was left out", text));
        }
        let files: Vec<_> = archive.names().filter_map(|name| Some((name.to_owned(), omitted(name)?))).collect();
        for (name, what) in files {
            let check_empty = |(input, _): (Box<dyn Read + '_>, u64)| {
                items::each(&name, input, &mut |_| Err(Error::Invalid(String::new())))
            };
            if archive.read(&name).and_then(check_empty).is_err() {
                let but = if matches!(what, "likes" | "bookmarks") { ", except those of your own posts" } else { "" };
                report.note(&format!("{what} are not imported from an archive{but}"), &name);
            }
        }
    }
}

/// What a file holds, if users may miss it.
fn omitted(name: &str) -> Option<&'static str> {
    Some(match name.strip_suffix(".json").unwrap_or(twitter::stem(name)) {
        "likes" | "like" => "likes",
        "bookmarks" => "bookmarks",
        "direct-messages" | "direct-messages-group" | "direct-message" | "direct-message-group" => "direct messages",
        "following" | "follower" => "follows",
        "block" => "blocks",
        "mute" => "mutes",
        "lists-created" => "lists",
        "article" => "articles",
        _ => return None,
    })
}
