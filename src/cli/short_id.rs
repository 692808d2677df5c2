//! The short form of a post's id: how people see it, and name the post.

use uuid::Uuid;

use crate::id::RequestId;

/// Characters of a short id: among 1,000 posts, two end alike in one case of 500.
const SHORT_ID_CHARS: usize = 6;

/// The short form of a post's id: the last characters of one that was made up for a post, and all of one that a person chose. If
/// that would mean something else to a command or to a shell, a hash stands for it.
pub(crate) fn short_id(id: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.,:/+=".contains(&byte);
    if id == "last" || id.starts_with('-') || !id.bytes().all(is_plain) {
        return blake3::hash(id.as_bytes()).to_hex()[..SHORT_ID_CHARS].to_owned();
    }
    ending(id).to_owned()
}

/// The last characters of an id that was made up, here or by the web; all of any other word.
fn ending(id: &str) -> &str {
    let is_new = || id.parse::<RequestId>().is_ok_and(|id| id.uuid().is_some());
    let is_imported_or_of_app = || Uuid::try_parse(id.strip_prefix("app-").unwrap_or(id)).is_ok();
    if is_new() || is_imported_or_of_app() { &id[id.len() - SHORT_ID_CHARS..] } else { id }
}

/// A message that names posts as people were shown them.
pub(crate) fn with_short_ids(text: &str) -> String {
    let is_other = |character: char| !character.is_ascii_alphanumeric() && character != '-';
    let shorten = |word: &str| {
        let id = word.trim_end_matches(is_other);
        format!("{}{}", ending(id), &word[id.len()..])
    };
    text.split_inclusive(is_other).map(shorten).collect()
}
