//! Search by words: a scan of all posts that may hold them ([`super::index`]).
//!
//! Most rows are ruled out without decoding. Each word is located by its rarest letter, starting with the word that was
//! most recently missing. A row is decoded only if it may contain all words, or has letters that fold to others.

use std::cell::Cell;

use crate::replica::keys;
use crate::replica::rows::Rows;
use crate::social::tables::posts::PostRow;
use crate::social::tables::remote;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::PostText;
use gaggle_base::limits;
use gaggle_protocol::model::remote::RemoteContent;
use gaggle_protocol::model::text::{NON_JOINER, fold, has_word, is_variant, stored_fold, terms};

/// Letters and digits from the most frequent to the rarest, roughly as texts have them.
const FREQUENT: &[u8] = b"etaoinsrhldcumfpgwybvkxjqz0123456789";

/// A row with more bytes than this besides its texts may have alt texts, a poll or remote content.
const PLAIN_ROW_BYTES: usize = 96;
/// A remote post with a longer row than this may continue in other rows.
const WHOLE_ROW_BYTES: usize = 2_500;

/// The starts of words that a post must hold, in any spelling.
#[derive(Debug)]
pub(crate) struct Words {
    all: Vec<Word>,
    /// The sequences of words that must be adjacent, ignoring punctuation.
    phrases: Vec<String>,
    /// What to look up in the index.
    pub(super) terms: Vec<String>,
    /// Those of them for blocks from before cluster version 15, whose folding distinguishes the spellings of some scripts.
    pub(super) earlier_terms: Vec<String>,
    /// The index of the word that was most recently missing from a row. It is probably the rarest.
    missing: Cell<usize>,
}

#[derive(Debug)]
struct Word {
    /// The word, with its case, width and accents folded.
    text: String,
    /// The index of the word's rarest byte, if the word is plain ASCII.
    rarest: Option<usize>,
}

impl Words {
    pub(crate) fn new(typed: &str) -> Result<Self, Refusal> {
        let text = fold(typed).replace(NON_JOINER, "");
        let word = |word: &str| {
            let text = word.to_owned();
            let rank = |at: &usize| FREQUENT.iter().position(|byte| *byte == text.as_bytes()[*at]);
            let rarest = (0..text.len()).max_by_key(|at| rank(at).map_or(FREQUENT.len(), |rank| rank));
            let rarest = rarest.filter(|_| text.is_ascii() && !text.contains('\''));
            Word { text, rarest }
        };
        let is_phrase = |part: &&str| part.contains(char::is_whitespace) && runs(part).nth(1).is_some();
        let (phrases, single): (Vec<&str>, Vec<&str>) =
            parts(&text).into_iter().filter(|part| !part.is_empty()).partition(is_phrase);
        let all: Vec<Word> = phrases.iter().flat_map(|phrase| runs(phrase)).chain(single).map(word).collect();
        if all.len() > limits::SEARCH_WORDS_MAX {
            return Err(too_many());
        }
        let phrases = phrases.into_iter().map(without_punctuation).collect();
        // Terms only rule out blocks of posts, so dropping the excess cannot lose a match.
        let terms: Vec<String> =
            all.iter().flat_map(|word| terms(&word.text)).take(limits::SEARCH_WORDS_MAX).map(str::to_owned).collect();
        let earlier_terms = terms.iter().filter(|term| has_one_spelling(term, typed)).cloned().collect();
        Ok(Self { all, phrases, terms, earlier_terms, missing: Cell::new(0) })
    }

    /// Whether the search has no words, because its text had only spaces or empty quotes.
    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Whether the [searched] text of a row of Posts contains all words and phrases.
    pub(crate) fn are_in(&self, rows: &dyn Rows, key: &[u8], row: &[u8]) -> bool {
        let folds = |text: &[u8]| !text.is_ascii() && String::from_utf8_lossy(text).contains(is_variant);
        let needs_decoding =
            |[text, warning]: [&[u8]; 2]| match row.len() - text.len() - warning.len() > PLAIN_ROW_BYTES {
                true => row.len() > WHOLE_ROW_BYTES || folds(row),
                false => folds(text) || folds(warning),
            };
        if !self.may_be_in(row) && !PostRow::texts(row).is_some_and(needs_decoding) {
            return false;
        }
        let Some(post) = PostRow::decode(row) else { return false };
        let text = searched(rows, key, &post);
        let has_phrases = || {
            let text = without_punctuation(&text);
            self.phrases.iter().all(|phrase| has_word(&text, phrase))
        };
        self.all.iter().all(|word| has_word(&text, &word.text)) && (self.phrases.is_empty() || has_phrases())
    }

    /// Whether the raw bytes of a row may contain all words, ignoring case.
    fn may_be_in(&self, row: &[u8]) -> bool {
        if self.all.get(self.missing.get()).is_some_and(|first| !first.may_be_in(row)) {
            return false;
        }
        let missing = self.all.iter().position(|word| !word.may_be_in(row));
        missing.inspect(|missing| self.missing.set(*missing)).is_none()
    }
}

/// Whether [`stored_fold`] gives a term of a search too, and its script has no spellings that only [`fold`] equates.
fn has_one_spelling(term: &str, search: &str) -> bool {
    let has_others = |letter| matches!(letter, '\u{370}'..='\u{3ff}' | 'е' | '\u{530}'..='\u{97f}');
    !term.contains(has_others) && terms(&stored_fold(search)).any(|stored| stored == term)
}

pub(super) fn too_many() -> Refusal {
    let message = format!(
        "a search may have up to {} words, and be no longer than a post: remove some",
        limits::SEARCH_WORDS_MAX
    );
    Refusal::new(ErrorCode::BadRequest, message)
}

/// The folded [`texts`] of a post. A word with a non-joiner is found by its parts, and as a whole.
pub(crate) fn searched(rows: &dyn Rows, key: &[u8], post: &PostRow<'_>) -> String {
    let text = fold(&texts(rows, key, post));
    if text.contains(NON_JOINER) { format!("{text}\n{}", text.replace(NON_JOINER, "")) } else { text }
}

/// The warning, text, alt texts, options of the poll and addresses of the links of the post with this key.
pub(super) fn texts(rows: &dyn Rows, key: &[u8], post: &PostRow<'_>) -> String {
    let warning = post.presentation.as_ref().and_then(|how| how.warning.as_ref()).map_or("", PostText::as_str);
    let content = keys::parse_listed(key).and_then(|(_, author)| remote::content(rows, author, post));
    let remote = Vec::from_iter(content.iter().flat_map(RemoteContent::texts));
    let descriptions = post.extension.attachments.iter().flatten().flat_map(|one| &one.description);
    let further = descriptions.chain(post.extension.poll.iter().flat_map(|poll| &poll.options)).chain(&remote);
    let links = post.extension.markup.iter().flat_map(|markup| &markup.links).map(|(_, url)| url);
    let further = further.chain(links).chain(content.iter().flat_map(|content| &content.link));
    Vec::from_iter([warning, post.text].into_iter().chain(further.map(String::as_str))).join("\n")
}

/// The runs of consecutive letters and digits in a text.
fn runs(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric()).filter(|run| !run.is_empty())
}

fn without_punctuation(text: &str) -> String {
    runs(text).collect::<Vec<_>>().join(" ")
}

/// The quoted phrase with which a text starts, and the rest.
pub(super) fn split_phrase(text: &str) -> Option<(&str, &str)> {
    const MARKS: [&[char]; 6] = [&['"'], &['“', '”', '„'], &['«', '»'], &['‹', '›'], &['「', '」'], &['『', '』']];
    MARKS.into_iter().find_map(|marks| text.strip_prefix(marks)?.split_once(marks))
}

/// Splits a search into words without trailing punctuation. A quoted phrase counts as one word.
fn parts(text: &str) -> Vec<&str> {
    const SIGNS: [char; 17] =
        ['.', ',', ';', ':', '!', '?', '،', '؛', '؟', '。', '、', '！', '？', '，', '।', '॥', '…'];
    let mut parts = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let phrase = split_phrase(rest).map(|(phrase, after)| (phrase, after.trim_start_matches(SIGNS)));
        let (part, after) = phrase.or_else(|| rest.split_once(char::is_whitespace)).unwrap_or((rest, ""));
        let word = part.trim().trim_end_matches(SIGNS);
        parts.push(if word.is_empty() { part.trim() } else { word });
        rest = after.trim_start();
    }
    parts
}

impl Word {
    fn may_be_in(&self, bytes: &[u8]) -> bool {
        let Some(rarest) = self.rarest else { return true };
        let word = self.text.as_bytes();
        let letter = word[rarest];
        memchr::memchr2_iter(letter, letter.to_ascii_uppercase(), bytes).any(|at| {
            let start = at.checked_sub(rarest);
            start
                .and_then(|start| bytes.get(start..start + word.len()))
                .is_some_and(|found| found.eq_ignore_ascii_case(word))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quote_opens_a_phrase_only_at_the_start_of_a_word() {
        assert_eq!(parts(" wild  \"two geese\" \"\"x"), ["wild", "two geese", "", "x"]);
        assert_eq!(parts("5\" bolt 3\" nut"), ["5\"", "bolt", "3\"", "nut"]);
        assert_eq!(parts("“two geese”, where? ..."), ["two geese", "where", "..."]);
        assert_eq!(parts("« two geese » »a b« 「c d」"), ["two geese", "a b", "c d"]);
        assert_eq!(parts("食べました！ رائع،"), ["食べました", "رائع"]);
        assert_eq!(fold("한국"), fold("\u{1112}\u{1161}\u{11ab}\u{1100}\u{116e}\u{11a8}"));
        assert_eq!(parts("\"she said “hello” again\""), ["she said “hello” again"]);
    }
}
