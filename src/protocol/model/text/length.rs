//! The length of a text, as Mastodon's apps count it. `web/static/lib/length.js` counts the same way.

use unicode_segmentation::UnicodeSegmentation;

use super::link;
use super::syntax::without_domains;
use gaggle_base::limits;

/// The length of a post or bio: its grapheme clusters, without the whitespace around it. Every link counts 23, and the domain
/// in `@name@domain` counts nothing.
pub fn length(text: &str) -> usize {
    let placeholder = "x".repeat(limits::LINK_CHARS);
    graphemes(&rewrite(text.trim(), Some(&placeholder), |_, _| true))
}

/// The length of a text in which links do not work, such as a content warning or a display name.
pub fn graphemes(text: &str) -> usize {
    text.trim().graphemes(true).count()
}

/// Rewrites mentions of local accounts from `@ann@social.example` to `@ann`.
pub fn shorten_local_mentions(text: &str, is_local: impl Fn(&str) -> bool) -> String {
    // What follows must not become part of the name.
    rewrite(text, None, |domain, after| is_local(domain) && !after.starts_with(['-', '_', '~']))
}

/// A text with each link replaced, if there is a replacement, and without the domains that `omits` accepts.
fn rewrite(text: &str, replacement: Option<&str>, omits: impl Fn(&str, &str) -> bool) -> String {
    let mut rewritten = String::with_capacity(text.len());
    let mut from = 0;
    for link in link::find(text) {
        rewritten.push_str(&without_domains(&text[from..link.start], &omits));
        from = link.end;
        rewritten.push_str(replacement.unwrap_or(&text[link]));
    }
    rewritten + &without_domains(&text[from..], &omits)
}
