//! The `Tag` entity.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use gaggle_base::id::Hashtag;
use gaggle_client::text::{Part, tag_key};
use gaggle_client::v2::PostView;

/// The hashtags of a post in lowercase, each in its first spelling.
pub fn of_post(post: &PostView) -> Vec<String> {
    let tag = |part| if let Part::Hashtag(tag) = part { Some(Hashtag::fold(tag)) } else { None };
    let mut seen = BTreeSet::new();
    post.parts().into_iter().filter_map(tag).filter(|tag| seen.insert(tag_key(tag))).collect()
}

/// Whether a post has a hashtag, in any spelling.
pub fn has(post: &PostView, name: &str) -> bool {
    of_post(post).iter().any(|tag| is_same(tag, name))
}

/// Whether two hashtags differ at most in case, width and Latin accents.
pub fn is_same(one: &str, other: &str) -> bool {
    tag_key(one) == tag_key(other)
}

/// A hashtag, as seen by a user who follows the hashtags in `followed`.
pub fn tag(name: &str, base: &str, followed: &[String]) -> Value {
    let is_followed = followed.iter().any(|tag| is_same(tag, name));
    json!({
        "id": name,
        "name": name,
        "url": format!("{base}/tags/{name}"),
        "history": [],
        "following": is_followed,
        "featuring": false,
    })
}
