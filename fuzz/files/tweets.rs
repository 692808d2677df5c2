//! The files of a Twitter archive, separated by zero bytes: tweets, long tweets, Circle tweets and the profile.

#![no_main]
#![expect(dead_code, reason = "the included files have items that only their crate uses")]

extern crate self as gaggle_client;

#[path = "../../src/archive/allowance.rs"]
mod allowance;
mod client;
#[path = "../../src/archive/items.rs"]
mod items;
#[path = "../../src/archive/long_tweets.rs"]
mod long_tweets;
#[path = "../../src/archive/old_post.rs"]
mod old_post;
#[path = "../../src/archive/old_profile.rs"]
mod old_profile;
#[path = "../../src/archive/report.rs"]
mod report;
#[path = "../../src/archive/tweet_fields.rs"]
mod tweet_fields;
#[path = "../../src/archive/twitter.rs"]
mod twitter;

#[path = "../../src/engine/social/model/text"]
mod text {
    mod first;
    mod link;
    mod part;
    mod syntax;
    pub use {part::Part, syntax::Syntax};
}

use client::{ClientError, v2};

/// An imported text must not mention a local account.
fn check(text: &str) {
    assert_eq!(text::Syntax::SecondWithHyphens.mentions(text).next(), None, "{text:?}");
    assert!(!text.contains(|char: char| char.is_control() && char != '\n'));
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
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
});
