//! The `Tag` entity.

use serde_json::{Value, json};

use crate::client::text::{Part, parts};
use crate::id::Hashtag;

/// The hashtags in a text, in lowercase.
pub(crate) fn of_text(text: &str) -> Vec<String> {
    let tag = |part| if let Part::Hashtag(tag) = part { Some(Hashtag::fold(tag)) } else { None };
    parts(text).into_iter().filter_map(tag).collect()
}

/// A hashtag, as seen by a user who follows the hashtags in `followed`.
pub(crate) fn tag(name: &str, base: &str, followed: &[String]) -> Value {
    let is_followed = followed.iter().any(|tag| tag == name);
    json!({
        "id": name,
        "name": name,
        "url": format!("{base}/tags/{name}"),
        "history": [],
        "following": is_followed,
        "featuring": false,
    })
}
