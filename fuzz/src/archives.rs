//! The parsers of imported lists and archives.

#[path = "../../src/archive/allowance.rs"]
mod allowance;
#[path = "../../src/archive/items.rs"]
mod items;
#[path = "../../src/archive/list_file.rs"]
mod list_file;
#[path = "../../src/archive/long_tweets.rs"]
mod long_tweets;
#[path = "../../src/archive/old_post.rs"]
mod old_post;
#[path = "../../src/archive/old_profile.rs"]
mod old_profile;
#[path = "../../src/archive/options.rs"]
mod options;
#[path = "../../src/archive/report.rs"]
mod report;
#[path = "../../src/archive/tweet_fields.rs"]
mod tweet_fields;
#[path = "../../src/archive/twitter.rs"]
mod twitter;

use clap::ValueEnum;
use gaggle_base::id::UserName;
use gaggle_base::limits;

use crate::{text, v2};
use options::{ListKind, Options};

/// Mastodon's CSV lists, in any encoding. The first byte chooses the kind of list.
pub(crate) fn csv(bytes: &[u8]) {
    let Some((kind, bytes)) = bytes.split_first() else { return };
    let list = ListKind::value_variants().get(usize::from(*kind)).copied();
    let options = Options { name: "a.csv".into(), list, visibility: None, scratch: "".into() };
    let Ok(file) = list_file::read(std::io::Cursor::new(bytes), &options) else { return };
    assert!(list.is_none_or(|chosen| chosen == file.kind));
    for row in file.rows.into_iter().filter_map(|(_, row)| row.ok()) {
        let is_remote = row.target.split_once('@').is_some_and(|(name, domain)| !name.is_empty() && !domain.is_empty());
        assert!(file.kind == ListKind::Bookmarks || is_remote || UserName::of_shown(&row.target).is_ok());
        assert!(row.title.chars().count() <= limits::TITLE_CHARS_MAX);
    }
}

/// The files of a Twitter archive, separated by zero bytes: tweets, long tweets, Circle tweets and the profile.
pub(crate) fn tweets(bytes: &[u8]) {
    let mut files = bytes.split(|byte| *byte == 0);
    let [posts, long, circle, profile] = [(); 4].map(|()| files.next().unwrap_or_default());
    let mut tweets = twitter::Tweets::default();
    let _ = tweets.add_file("note-tweet.js", long);
    let _ = tweets.add_file("twitter-circle-tweet.js", circle);
    let _ = items::each("tweets.js", posts, &mut |item| {
        if let Ok(post) = tweets.post(&item) {
            check(&post.text);
            assert!(!tweets.is_repeat("tweets.js", &item) || post.visibility == v2::Visibility::Direct);
        }
        Ok(())
    });
    if let Ok(value) = items::only("profile.js", profile) {
        check(&twitter::profile(&["1-a.jpg"], &[value.clone(), value.clone(), value]).bio);
    }
}

/// An imported text must not mention a local account.
fn check(text: &str) {
    assert_eq!(text::Syntax::SecondWithHyphens.mentions(text).next(), None, "{text:?}");
    assert!(!text.contains(|char: char| char.is_control() && char != '\n'));
}
