//! Turns off HTML, and definitions that define no link. The parser has no option for either.
//!
//! It would pass both on unread, so that code in them could mention somebody. Their first sign is therefore replaced with a
//! control character, which no post has. Every position stays the same.

const LESS_THAN: char = '\u{1}';
const COLON: char = '\u{2}';

/// The text for the parser.
pub(super) fn protect(source: &str) -> String {
    let mut result = String::with_capacity(source.len());
    let mut is_escaped = false;
    let mut is_in_address = false;
    for (at, char) in source.char_indices() {
        let rest = &source[at + char.len_utf8()..];
        // An address can have `]:` too, as in `http://[::1]:81/`.
        is_in_address = !char.is_whitespace() && (is_in_address || source[..at].ends_with("://"));
        result.push(match char {
            '<' if !is_escaped && begins_tag(rest) => LESS_THAN,
            ':' if source[..at].ends_with(']') && !is_in_address && !begins_address(rest) => COLON,
            other => other,
        });
        is_escaped = char == '\\' && !is_escaped;
    }
    result
}

/// A piece of the parser's output as it was written.
pub(super) fn restore(text: &str) -> String {
    text.replace(LESS_THAN, "<").replace(COLON, ":")
}

/// Whether a text continues a `<` as HTML. An address has another sign after its first word.
fn begins_tag(text: &str) -> bool {
    let name = text.strip_prefix('/').unwrap_or(text);
    let rest = name.trim_start_matches(|char: char| char.is_ascii_alphanumeric() || char == '-');
    let is_ended = rest.chars().next().is_none_or(|next| next.is_whitespace() || next == '>' || next == '/');
    text.starts_with(['!', '?']) || (rest.len() < name.len() && is_ended)
}

fn begins_address(text: &str) -> bool {
    let target = text.trim_start();
    let target = target.strip_prefix('<').unwrap_or(target);
    let has_scheme = |scheme: &&str| target.get(..scheme.len()).is_some_and(|start| start.eq_ignore_ascii_case(scheme));
    ["http://", "https://", "mailto:"].iter().any(has_scheme)
}
