//! Where links start and end. `web/static/lib/length.js` follows the same rules, and a browser test compares the two.

use std::collections::BTreeMap;
use std::ops::Range;

use unicode_normalization::char::is_combining_mark;

use super::first::AFTER_LINK;
use super::part::run;

/// Punctuation that belongs to the sentence if it comes last.
const TRAILING: [char; 14] = ['.', ',', ';', ':', '!', '?', '\'', '‘', '’', '：', '*', '~', '|', '›'];
/// Marks that people put around a link, and that a URL may also contain.
const ENCLOSING: [char; 5] = ['*', '_', '~', '\'', '|'];
const BRACKETS: [(char, char); 3] = [('(', ')'), ('[', ']'), ('{', '}')];

/// The byte ranges of the links in a text.
pub(super) fn find(text: &str) -> Vec<Range<usize>> {
    let mut links = Vec::new();
    let mut from = 0;
    let mut stretch = Stretch::default();
    for (colon, _) in text.match_indices("://") {
        // Phones capitalize the first word of a sentence.
        let start_of = |scheme: &str| {
            let start = colon.checked_sub(scheme.len()).filter(|start| *start >= from)?;
            text.get(start..colon)?.eq_ignore_ascii_case(scheme).then_some(start)
        };
        let Some(start) = start_of("https").or_else(|| start_of("http")) else { continue };
        if text[..start].ends_with(|char: char| char.is_ascii_alphanumeric()) {
            continue;
        }
        let rest = &text[colon + 3..];
        let host = authority(rest);
        if !host.is_empty() && !is_user_name(&rest[host.len()..]) {
            let path = colon + 3 + host.len();
            let has_path = text[path..].starts_with(['/', '?', '#']);
            if has_path && path >= stretch.end {
                stretch = Stretch::new(text, path);
            }
            from = if has_path { stretch.end_of_path(text, path, &text[from..start]) } else { path };
            links.push(start..from);
        }
    }
    links
}

/// Whether the text after a supposed host shows it to be a user name, as in `https://bank.example@evil.example`.
fn is_user_name(after: &str) -> bool {
    let password =
        if after.starts_with(':') { run(after, |char| char.is_ascii_graphic() && !"/@".contains(char)) } else { "" };
    after[password.len()..].starts_with('@')
}

/// The host and port with which a text starts; empty if there is none.
pub(super) fn authority(text: &str) -> &str {
    let host = match text.strip_prefix('[') {
        Some(rest) => {
            let address = run(rest, |char| char.is_ascii_hexdigit() || char == ':' || char == '.');
            if address.contains(':') && rest[address.len()..].starts_with(']') { address.len() + 2 } else { 0 }
        }
        None => domain(text).len(),
    };
    let port = text[host..].strip_prefix(':').map_or(0, |rest| run(rest, |char| char.is_ascii_digit()).len());
    &text[..if host > 0 && port > 0 { host + 1 + port } else { host }]
}

fn domain(text: &str) -> &str {
    if !text.starts_with(char::is_alphanumeric) {
        return "";
    }
    let name = run(text, |char| char.is_alphanumeric() || is_combining_mark(char) || "._-".contains(char));
    let name = name.split("..").next().unwrap_or_default();
    // In `example.orgを見て`, the sentence continues where the script changes. The first label may mix scripts.
    let is_other_script = |char: char| char > '\u{36f}' && !matches!(char, '\u{1e00}'..='\u{1eff}');
    let first_dot = name.find('.').unwrap_or(0);
    let last_dot = name.rfind('.').unwrap_or(0);
    let change = name.char_indices().find(|(at, char)| {
        let ends_label = |before: char| before.is_ascii_alphabetic() || (before.is_ascii_digit() && *at > last_dot);
        *at > first_dot && is_other_script(*char) && name[..*at].ends_with(ends_label)
    });
    let name = name[..change.map_or(name.len(), |(at, _)| at)].trim_end_matches(['.', '-', '_']);
    // No top-level domain has a hyphen, except in Punycode: `example.org-based` is a word.
    match name.rsplit_once('.') {
        Some((labels, last)) if !last.starts_with("xn--") && !text[name.len()..].starts_with(['/', ':']) => {
            name[..labels.len() + 1 + run(last, |char| char != '-' && char != '_').len()].trim_end_matches('.')
        }
        Some(_) | None => name,
    }
}

/// A part of a text without a character that ends a link. Many links may begin in it, so it is read only once.
#[derive(Default)]
struct Stretch {
    end: usize,
    /// For each enclosing mark, its runs up to each place where it could close.
    closing: [Vec<Range<usize>>; ENCLOSING.len()],
    /// The closing bracket of each opening one that has a partner.
    partners: BTreeMap<usize, usize>,
}

impl Stretch {
    fn new(text: &str, start: usize) -> Self {
        let ends_link = |char: char| {
            char.is_whitespace() || char.is_control() || AFTER_LINK.contains(char) || "`—\u{200b}".contains(char)
        };
        let all = run(&text[start..], |char| !ends_link(char));
        let mut stretch = Self { end: start + all.len(), ..Self::default() };
        let mut open: Vec<(usize, char)> = Vec::new();
        let mut equal = (start, ' ');
        for (at, char) in all.char_indices().map(|(at, char)| (start + at, char)) {
            equal = if equal.1 == char { equal } else { (at, char) };
            if let Some(mark) = ENCLOSING.iter().position(|mark| *mark == char) {
                let closes = !text[at + 1..].starts_with(|next: char| next.is_ascii_alphanumeric());
                stretch.closing[mark].extend(closes.then_some(equal.0..at));
            } else if let Some((_, close)) = BRACKETS.into_iter().find(|(opening, _)| *opening == char) {
                open.push((at, close));
            } else if BRACKETS.iter().any(|(_, close)| *close == char) {
                match open.pop_if(|(_, close)| *close == char) {
                    Some((opening, _)) => drop(stretch.partners.insert(opening, at)),
                    None => open.clear(),
                }
            }
        }
        stretch
    }

    /// The end of the path, query and fragment that begin at `start`. `before` is the text in front of the link.
    fn end_of_path(&self, text: &str, start: usize, before: &str) -> usize {
        let mut end = self.end;
        for (_, runs) in ENCLOSING.into_iter().zip(&self.closing).filter(|(mark, _)| is_open(before, *mark)) {
            let last = runs[..runs.partition_point(|run| run.end < end)].last();
            end = last.filter(|run| run.end >= start).map_or(end, |run| run.start);
        }

        // It also ends at the first bracket that has no partner in it.
        let mut at = start;
        while let Some(length) = text[at..end].find(['(', ')', '[', ']', '{', '}']) {
            match self.partners.get(&(at + length)).filter(|partner| **partner < end) {
                Some(partner) => at = partner + 1,
                None => end = at + length,
            }
        }
        start + text[start..end].trim_end_matches(TRAILING).len()
    }
}

/// Whether the last of these marks in a text starts a word, and so waits for the one that closes it.
fn is_open(text: &str, mark: char) -> bool {
    text.rsplit_once(mark).is_some_and(|(before, after)| {
        !before.trim_end_matches(mark).ends_with(|char: char| char.is_ascii_alphanumeric())
            && !after.starts_with(char::is_whitespace)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The rule in its plain form, which reads the whole rest for each link. Stored indexes depend on it.
    fn path<'a>(text: &'a str, before: &str) -> &'a str {
        let mut path = run(text, |char| char != ' ');
        for mark in ENCLOSING.into_iter().filter(|mark| is_open(before, *mark)) {
            let closes = |at: &usize| !path[at + 1..].starts_with(|char: char| char.is_ascii_alphanumeric());
            if let Some(at) = path.rmatch_indices(mark).map(|(at, _)| at).find(closes) {
                path = path[..at].trim_end_matches(mark);
            }
        }
        balanced(path).trim_end_matches(TRAILING)
    }

    /// A path up to the first bracket that has no partner in it.
    fn balanced(path: &str) -> &str {
        let mut open: Vec<(usize, char)> = Vec::new();
        for (at, char) in path.char_indices() {
            if let Some((_, close)) = BRACKETS.into_iter().find(|(opening, _)| *opening == char) {
                open.push((at, close));
            } else if BRACKETS.iter().any(|(_, close)| *close == char)
                && open.pop_if(|(_, close)| *close == char).is_none()
            {
                open.push((at, char));
                break;
            }
        }
        &path[..open.first().map_or(path.len(), |(at, _)| *at)]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(5_000))]

        #[test]
        fn a_stretch_gives_each_link_the_path_of_the_plain_rule(text in "([*_~'|()\\[\\]{}. aé]|-http://x\\.y/){1,30}") {
            let mut from = 0;
            for link in find(&text) {
                let start = link.start + "http://x.y".len();
                prop_assert_eq!(&text[start..link.end], path(&text[start..], &text[from..link.start]));
                from = link.end;
            }
        }
    }
}
