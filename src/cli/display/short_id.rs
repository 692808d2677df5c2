//! The short form of a post's id: how people see it, and name the post.

use uuid::Uuid;

use gaggle_base::id::RequestId;

/// Characters of a short id: among 1,000 posts, two end alike in one case of 500.
const SHORT_ID_CHARS: usize = 6;

/// The short form of a post's id: the last characters of one that was made up for a post, and all of one that a person chose.
pub(crate) fn short_id(id: &str) -> String {
    ending(&harmless(id)).to_owned()
}

/// The id, or a hash of it if it would mean something else to a command or to a shell. Lines of `post -` have ids such as `batch/7`.
pub(crate) fn harmless(id: &str) -> String {
    let is_line = |(_, line): &(&str, &str)| line.bytes().all(|byte| byte.is_ascii_digit());
    let word = id.rsplit_once('/').filter(is_line).map_or(id, |(base, _)| base);
    let is_plain = word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.,:+=".contains(&byte));
    if is_plain && id != "last" && !id.starts_with('-') {
        return id.to_owned();
    }
    blake3::hash(id.as_bytes()).to_hex()[..SHORT_ID_CHARS].to_owned()
}

/// Whether a program has made this id up.
pub(crate) fn is_made_up(id: &str) -> bool {
    ending(id) != id
}

/// The last characters of an id that was made up, here, for an app or for a remote post; all of any other word.
fn ending(id: &str) -> &str {
    let is_new = || id.parse::<RequestId>().is_ok_and(|id| id.uuid().is_some());
    let is_derived =
        || Uuid::try_parse(id.strip_prefix("app-").or_else(|| id.strip_prefix("ap-")).unwrap_or(id)).is_ok();
    if is_new() || is_derived() { &id[id.len() - SHORT_ID_CHARS..] } else { id }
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
