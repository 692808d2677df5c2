//! The versions of the parsing rules, and the current rules for mentions and hashtags.

use std::ops::Range;

use unicode_normalization::char::is_combining_mark;

use super::part::{Part, is_unspaced, run};
use super::{first, link};
use gaggle_base::id::spelling::{self, SIGNS, is_joiner, is_word_char};
use gaggle_base::limits;

/// The rules by which a text is parsed. They decide a post's index rows, so a change needs a new variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Syntax {
    /// The rules of a post that records none.
    #[default]
    First,
    /// The current rules, since cluster version 6. A dash after a name is punctuation.
    Second,
    /// The current rules, but every hyphen belongs to the name, for accounts such as `ann-`.
    SecondWithHyphens,
    /// Like the last, but a name may have more than 32 characters.
    LongNames,
}

impl Syntax {
    /// All versions. An entry holds an index into this.
    pub const ALL: [Self; 4] = [Self::First, Self::Second, Self::SecondWithHyphens, Self::LongNames];

    /// Divides a text into its parts.
    pub fn parts(self, text: &str) -> Vec<Part<'_>> {
        // Most texts lack the signs that mentions, hashtags and links need.
        if !text.is_empty() && memchr::memchr3(b'@', b'#', b'/', text.as_bytes()).is_none() && !text.contains('＃') {
            return vec![Part::Plain(text)];
        }
        if self == Self::First {
            return first::parts(text);
        }
        let mut parts = Vec::new();
        let mut from = 0;
        for link in link::find(text) {
            self.push_words(&text[from..link.start], &mut parts);
            from = link.end;
            parts.push(Part::Link(&text[link]));
        }
        self.push_words(&text[from..], &mut parts);
        parts
    }

    /// The names that a text mentions, as written and without `@`.
    pub fn mentions(self, text: &str) -> impl Iterator<Item = &str> {
        self.parts(text)
            .into_iter()
            .filter_map(|part| if let Part::Mention(name) = part { name.get(1..) } else { None })
    }

    /// Appends the parts of a text that has no links.
    fn push_words<'a>(self, text: &'a str, parts: &mut Vec<Part<'a>>) {
        let mut plain = 0;
        let mut at = 0;
        let mut before = ' ';
        while let Some(char) = text[at..].chars().next() {
            let is_inside = || (is_word_char(before) && !is_unspaced(before)) || before == '=';
            // After a slash, a name is part of an address that is no link, except in `@ann/@ben`.
            let is_in_path = || {
                text[..at].ends_with('/')
                    && !(plain > 0 && plain + 1 == at && matches!(parts.last(), Some(Part::Mention(_))))
            };
            let found = match char {
                '@' if !is_inside() && !is_in_path() => {
                    self.mention(&text[at..]).map(|name| (Part::Mention(name), name.len()))
                }
                // `&#x27;` is an HTML entity.
                '#' | '＃' if !is_inside() && before != '&' => {
                    hashtag(&text[at..]).map(|tag| (Part::Hashtag(tag), tag.len()))
                }
                _ => None,
            };
            let Some((part, length)) = found else {
                at += char.len_utf8();
                // A mark belongs to the letter or emoji before it, and `example.org/@ann` is one word.
                if char != '/' && (char.is_ascii() || !is_combining_mark(char)) {
                    before = char;
                }
                continue;
            };
            parts.extend((plain < at).then(|| Part::Plain(&text[plain..at])));
            parts.push(part);
            at += length;
            plain = at;
            before = ' ';
        }
        parts.extend((plain < text.len()).then(|| Part::Plain(&text[plain..])));
    }

    /// The mention with which a text starts. A name that is only the start of a longer one mentions nobody.
    fn mention(self, text: &str) -> Option<&str> {
        let mut name = run(&text[1..], |char| char.is_ascii_alphanumeric() || char == '_' || char == '-');
        if self == Self::Second {
            name = name.split("--").next().unwrap_or_default().trim_end_matches('-');
        }
        let mut end = 1 + name.len();
        // An account id has 32 digits.
        let digits = text[end..].strip_prefix('~').map_or(0, |rest| run(rest, |char| char.is_ascii_hexdigit()).len());
        if (4..=32).contains(&digits) {
            end += 1 + digits;
        }
        // Korean particles and honorifics follow a name without a space.
        let continues_name = |char: char| {
            (char.is_alphanumeric() || matches!(char, '_' | '\u{300}'..='\u{36f}'))
                && !is_unspaced(char)
                && !matches!(char, '\u{ac00}'..='\u{d7a3}')
        };
        let is_longer = text[end..].strip_prefix('.').unwrap_or(&text[end..]).starts_with(continues_name);
        // `@ann-@bob` is two mentions.
        let is_remote = remote_domain(text)
            .is_some_and(|domain| !text[..domain.start].ends_with('-') || text[domain].contains('.'));
        let name_max = if self == Self::LongNames { limits::NAME_CHARS_MAX } else { limits::SHORT_NAME_CHARS_MAX };
        ((1..=name_max).contains(&name.len()) && !is_longer && !is_remote).then(|| &text[..end])
    }
}

/// The hashtag with which a text starts.
fn hashtag(text: &str) -> Option<&str> {
    let rest = text.strip_prefix(SIGNS)?;
    let name = run(rest, |char| is_word_char(char) || is_joiner(char)).trim_end_matches(is_joiner);
    // A mark after the sign makes it the keycap emoji.
    let is_tag = !name.starts_with(is_combining_mark) && spelling::is_valid(&spelling::normalize(name));
    is_tag.then(|| &text[..text.len() - rest.len() + name.len()])
}

/// The range of `@domain`, if a text starts with `@name@domain`.
fn remote_domain(text: &str) -> Option<Range<usize>> {
    let name = run(&text[1..], |char| char.is_ascii_alphanumeric() || "_-.+~".contains(char));
    let start = 1 + name.len();
    let domain = link::authority(text[start..].strip_prefix('@')?);
    (!name.is_empty() && !name.ends_with(['.', '+', '~']) && !domain.is_empty())
        .then_some(start..start + 1 + domain.len())
}

/// [`remote_domain`] for a name with other letters. Without spaces, such a text may be a local mention and further words.
fn international_domain(text: &str) -> Option<Range<usize>> {
    let name = run(&text[1..], |char| is_word_char(char) || "-.".contains(char));
    let start = 1 + name.len();
    let end = start + 1 + link::authority(text[start..].strip_prefix('@')?).len();
    let is_domain = text[start..end].contains(['.', ':']) && !text[end..].starts_with('@');
    (!name.is_ascii() && is_domain && Syntax::Second.mention(text).is_none()).then_some(start..end)
}

/// The range of each `@name@domain` in a text without links, and where its `@domain` starts.
fn handles(text: &str) -> Vec<(Range<usize>, usize)> {
    let mut found = Vec::new();
    let mut from = 0;
    for (at, _) in text.match_indices('@') {
        if at < from || text[..at].ends_with(|char: char| char.is_ascii_alphanumeric() || char == '_' || char == '/') {
            continue;
        }
        if let Some(domain) = remote_domain(&text[at..]).or_else(|| international_domain(&text[at..])) {
            from = at + domain.end;
            found.push((at..from, at + domain.start));
        }
    }
    found
}

/// The range of each `@name@domain` in a text, outside its links.
pub fn remote_mentions(text: &str) -> Vec<Range<usize>> {
    let mut found: Vec<Range<usize>> = handles(text).into_iter().map(|(handle, _)| handle).collect();
    if !found.is_empty() {
        link::find(text).into_iter().for_each(|link| found.retain(|handle| !link.contains(&handle.start)));
    }
    found
}

/// A text without links, with `@name@domain` shortened to `@name` where `omits` accepts the domain and the text after it.
pub(super) fn without_domains(text: &str, omits: impl Fn(&str, &str) -> bool) -> String {
    let mut short = String::with_capacity(text.len());
    let mut from = 0;
    for (Range { end, .. }, start) in handles(text) {
        if omits(&text[start + 1..end], &text[end..]) {
            short.push_str(&text[from..start]);
            from = end;
        }
    }
    short + &text[from..]
}
