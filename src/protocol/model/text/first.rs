//! The parsing rules of the first release. They are frozen: the index rows of stored posts depend on them.

use unicode_normalization::char::is_combining_mark;

use super::part::{Part, is_unspaced, run};
use gaggle_base::id::spelling::{self, is_word_char};

/// Divides a text into its parts.
pub(super) fn parts(text: &str) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    let mut plain = 0;
    let mut at = 0;
    let mut before = ' ';
    while let Some(char) = text[at..].chars().next() {
        let found = match char {
            'h' | 'H' | '@' | '#' if is_word_char(before) && !is_unspaced(before) => None,
            'h' | 'H' => link(&text[at..]),
            '@' => mention(&text[at..]),
            '#' => hashtag(&text[at..]),
            _ => None,
        };
        let Some((part, length)) = found else {
            at += char.len_utf8();
            // A combining mark belongs to the preceding letter or emoji, and `example.org/@ann` is one word.
            if (char.is_ascii() || !is_combining_mark(char)) && char != '/' {
                before = char;
            }
            continue;
        };
        if plain < at {
            parts.push(Part::Plain(&text[plain..at]));
        }
        parts.push(part);
        at += length;
        plain = at;
        before = ' ';
    }
    if plain < text.len() {
        parts.push(Part::Plain(&text[plain..]));
    }
    parts
}

/// The length in bytes of the run of matching characters that starts at `from`.
fn span(text: &str, from: usize, belongs: impl Fn(char) -> bool) -> usize {
    run(text.get(from..).unwrap_or_default(), belongs).len()
}

fn mention(text: &str) -> Option<(Part<'_>, usize)> {
    let name = span(text, 1, |char| char.is_ascii_alphanumeric() || char == '_' || char == '-');
    if !(1..=32).contains(&name) {
        return None;
    }
    let digits = span(text, name + 2, |char| char.is_ascii_hexdigit());
    // An account id has 32 digits, so a longer run is not a suffix.
    let suffixed = text[1 + name..].starts_with('~') && (4..=32).contains(&digits);
    let length = if suffixed { name + 2 + digits } else { name + 1 };
    // `@ann@elsewhere.example` does not mention the local `ann`.
    let host = span(text, length + 1, |char| char.is_alphanumeric() || char == '-');
    let domain = text.get(length + 1 + host..).and_then(|rest| rest.strip_prefix('.')).unwrap_or_default();
    if text[length..].starts_with('@') && host > 0 && domain.starts_with(char::is_alphanumeric) {
        return None;
    }
    Some((Part::Mention(&text[..length]), length))
}

fn hashtag(text: &str) -> Option<(Part<'_>, usize)> {
    let length = 1 + span(text, 1, is_word_char);
    spelling::is_valid(&spelling::normalize(&text[1..length])).then(|| (Part::Hashtag(&text[..length]), length))
}

/// The characters that end a link. They include Chinese and Japanese punctuation, and bidirectional controls, which
/// could make a link look like another one.
pub(super) const AFTER_LINK: &str = "<>\"“”„«»…،؛؟।。、，；！？（）「」『』【】《》\u{61c}\u{200e}\u{200f}\u{202a}\u{202b}\u{202c}\u{202d}\u{202e}\u{2066}\u{2067}\u{2068}\u{2069}";

fn link(text: &str) -> Option<(Part<'_>, usize)> {
    // Phones begin a sentence with a capital.
    let begins_with = |scheme: &&str| text.get(..scheme.len()).is_some_and(|start| start.eq_ignore_ascii_case(scheme));
    let scheme = ["https://", "http://"].into_iter().find(begins_with)?;
    let address = &text[..span(text, 0, |char| !char.is_whitespace() && !AFTER_LINK.contains(char))];
    // Trailing punctuation belongs to the sentence, and so does a bracket that was opened before the link.
    let mut end = address.trim_end_matches(['.', ',', ';', ':', '!', '?', ')', ']', '\'', '’', '：']).len();
    let (trimmed, marks) = address.split_at(end);
    for (open, close) in [('(', ')'), ('[', ']')] {
        let unclosed = trimmed.matches(open).count().saturating_sub(trimmed.matches(close).count());
        end = marks.match_indices(close).take(unclosed).map(|(at, _)| trimmed.len() + at + 1).fold(end, usize::max);
    }
    let address = &address[..end];
    (address.len() > scheme.len()).then_some((Part::Link(address), address.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mentions_hashtags_and_links_are_found() {
        let text = "@Ann~3f2a, see (https://example.org/a?b=c). #Rust_2 is not #2, nor @ann@example.org; @bob!";
        assert_eq!(
            parts(text),
            [
                Part::Mention("@Ann~3f2a"),
                Part::Plain(", see ("),
                Part::Link("https://example.org/a?b=c"),
                Part::Plain("). "),
                Part::Hashtag("#Rust_2"),
                Part::Plain(" is not #2, nor @ann@example.org; "),
                Part::Mention("@bob"),
                Part::Plain("!"),
            ]
        );
    }

    #[test]
    fn a_bracket_belongs_to_the_address_that_opens_it() {
        let text = "(see https://en.wikipedia.org/wiki/Foo_(bar)).";
        let link = "https://en.wikipedia.org/wiki/Foo_(bar)";
        assert_eq!(parts(text), [Part::Plain("(see "), Part::Link(link), Part::Plain(").")]);
    }

    #[test]
    fn hashtags_and_links_are_whole_in_every_language() {
        let tags = ["#ข่าว", "#हिन्दी", "#தமிழ்", "#cafe\u{301}", "#آب\u{200c}وهوا"];
        for tag in tags {
            assert_eq!(parts(&format!("{tag}!")), [Part::Hashtag(tag), Part::Plain("!")]);
        }
        assert_eq!(spelling::normalize("#Cafe\u{301}"), spelling::normalize("café"));
        for (text, link) in [
            ("‘http://x/a’", "http://x/a"),
            ("[http://x/a].", "http://x/a"),
            ("http://x/?a=[[1],['b']].", "http://x/?a=[[1],['b']]"),
            ("(http://x/a_(b[c]))", "http://x/a_(b[c])"),
        ] {
            assert!(parts(text).contains(&Part::Link(link)), "{text}");
        }
        let link = Part::Link("https://example.com/a");
        let text = "詳しくはhttps://example.com/a。";
        assert_eq!(parts(text), [Part::Plain("詳しくは"), link, Part::Plain("。")]);
        assert_eq!(parts("https://example.com/a\u{202e}cod.txt")[0], link);
        assert_eq!(parts("Https://example.com/a"), [Part::Link("Https://example.com/a")]);
        assert_eq!(parts("@ann@bob. @c@d.example")[..2], [Part::Mention("@ann"), Part::Mention("@bob")]);
        for text in ["xhttps://example.com/a", "é@ann", "ק#x"] {
            assert_eq!(parts(text), [Part::Plain(text)]);
        }
        assert_eq!(parts("สวัสดี@noamครับ"), [Part::Plain("สวัสดี"), Part::Mention("@noam"), Part::Plain("ครับ")]);
        assert_eq!(parts("今日の#東京 へ"), [Part::Plain("今日の"), Part::Hashtag("#東京"), Part::Plain(" へ")]);
    }

    #[test]
    fn an_emoji_ends_a_word_and_a_slash_does_not() {
        assert_eq!(parts("❤\u{fe0f}@ann"), [Part::Plain("❤\u{fe0f}"), Part::Mention("@ann")]);
        for text in ["e\u{301}@ann", "videos.example/@ann", "example.org/#install"] {
            assert_eq!(parts(text), [Part::Plain(text)]);
        }
        assert_eq!(parts("@ann/@bob"), [Part::Mention("@ann"), Part::Plain("/"), Part::Mention("@bob")]);
    }

    /// Hashtags and mentions become parts of keys, and a key in the store has at most 511 bytes.
    #[test]
    fn a_hashtag_or_suffix_too_long_to_index_is_plain_text() {
        let whole = |text: &str| parts(text) == [Part::Plain(text)];
        assert!(whole(&format!("#{}", "é".repeat(101))) && !whole(&format!("#{}", "é".repeat(100))));
        let id = format!("@ann~{}", "0".repeat(33));
        assert_eq!(parts(&id), [Part::Mention("@ann"), Part::Plain(&id[4..])]);
    }
}
