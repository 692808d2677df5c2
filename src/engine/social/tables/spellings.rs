//! The stored spellings of a hashtag, such as `crème`, `creme` and `ｃｒｅｍｅ`.
//!
//! Posts and follows are indexed under the hashtag as it was written, in lowercase. Reads find the equal spellings by walking the
//! sorted keys like a trie, with two or three seeks for each character. So folding applies to rows of any age, and no digest
//! depends on it.

use std::collections::BTreeSet;

use unicode_normalization::UnicodeNormalization;

use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::tables::records;
use crate::social::tables::topic::Topic;
use gaggle_base::id::{Hashtag, UserId, spelling};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::text::{self, VARIANTS};

/// The most prefixes that one walk visits. Users can invent any number of spellings.
const PREFIXES_MAX: usize = 4 * limits::HASHTAG_CHARS_MAX;

/// Keys that consist of a root, a hashtag, a zero byte and anything else.
pub(crate) struct TagIndex<'a> {
    rows: &'a dyn Rows,
    table: Table,
    root: Vec<u8>,
}

impl<'a> TagIndex<'a> {
    /// The hashtags of posts.
    pub(crate) fn posted(rows: &'a dyn Rows) -> Self {
        let mut root = Topic::Hashtag(String::new()).key();
        root.pop();
        Self { rows, table: Table::Topics, root }
    }

    /// The hashtags that at least one account follows.
    pub(crate) fn followed(rows: &'a dyn Rows) -> Self {
        Self { rows, table: Table::SettingsBySubject, root: vec![Collection::FollowTag as u8] }
    }

    /// The hashtags that an account has ever followed.
    pub(crate) fn followed_by(rows: &'a dyn Rows, user: UserId) -> Self {
        Self { rows, table: Table::Settings, root: records::collection_prefix(user, Collection::FollowTag) }
    }

    /// The words in local rows with this prefix, such as the terms of accounts.
    pub(crate) fn of_terms(rows: &'a dyn Rows, root: Vec<u8>) -> Self {
        Self { rows, table: Table::Meta, root }
    }

    /// A hashtag in its stored form, and then its other spellings in this index.
    pub(crate) fn spellings(&self, tag: &str) -> Vec<String> {
        // An old follow may be stored in a form that is not composed.
        let given = if spelling::is_valid(tag) { tag.to_owned() } else { Hashtag::fold(tag) };
        let key = text::tag_key(tag);
        let is_other = |prefix: &String| {
            *prefix != given && text::tag_key(prefix) == key && self.next_char(prefix, '\0') == Some('\0')
        };
        let others: Vec<String> = self.prefixes(&key).into_iter().filter(is_other).collect();
        std::iter::once(given).chain(others).take(limits::TAG_SPELLINGS_MAX).collect()
    }

    /// The prefixes of stored hashtags that fold to `key`, or to `key` and the rest of a ligature.
    pub(crate) fn prefixes(&self, key: &str) -> Vec<String> {
        // The half-width `ｶﾞ` is two characters and `ガ` is one, so prefixes are compared decomposed.
        let decomposed: String = key.nfd().collect();
        let mut found = Vec::new();
        let mut stack = vec![String::new()];
        for _ in 0..PREFIXES_MAX {
            let Some(prefix) = stack.pop() else { break };
            let folded = text::tag_key(&prefix);
            let plain = key.strip_prefix(&folded).and_then(|rest| rest.chars().next());
            let mut next = self.variants_after(&prefix);
            next.extend(plain.filter(|plain| self.next_char(&prefix, *plain) == Some(*plain)));
            // The spelling without accents is visited first.
            for longer in next.into_iter().rev().map(|char| format!("{prefix}{char}")) {
                let start: String = text::tag_key(&longer).nfd().collect();
                if decomposed.starts_with(&start) || (folded.len() < key.len() && start.starts_with(&decomposed)) {
                    stack.push(longer);
                }
            }
            if folded.starts_with(key) {
                found.push(prefix);
            }
        }
        found
    }

    /// The stored hashtags that start with a prefix, in order. Each costs one seek, however many rows it has.
    pub(crate) fn starting_with(&self, prefix: &str) -> impl Iterator<Item = String> + use<'_, 'a> {
        let mut from = [&self.root[..], prefix.as_bytes()].concat();
        let to = keys::end(&from);
        std::iter::from_fn(move || {
            let mut found = None;
            self.rows.ascend(self.table, &from, &to, &mut |key, _| {
                let tag = key[self.root.len()..].split(|byte| *byte == 0).next();
                found = tag.and_then(|tag| String::from_utf8(tag.to_vec()).ok());
                Walk::Stop
            });
            from = [&self.root[..], found.as_ref()?.as_bytes(), &[1]].concat();
            found
        })
    }

    /// The characters that follow a prefix in any key, and that folding may change.
    fn variants_after(&self, prefix: &str) -> BTreeSet<char> {
        let first_variant_from =
            |char: char| VARIANTS.iter().find(|range| char <= *range.end()).map(|range| char.max(*range.start()));
        let mut found = BTreeSet::new();
        let mut from = first_variant_from('\0');
        while let Some(char) = from.and_then(|from| self.next_char(prefix, from)) {
            found.extend(text::is_variant(char).then_some(char));
            from = (char..=char::MAX).nth(1).and_then(first_variant_from);
        }
        found
    }

    /// The smallest character from `from` on that follows a prefix in any key.
    fn next_char(&self, prefix: &str, from: char) -> Option<char> {
        let prefix = [&self.root[..], prefix.as_bytes()].concat();
        let start = [&prefix[..], from.encode_utf8(&mut [0; 4]).as_bytes()].concat();
        let mut found = None;
        self.rows.ascend(self.table, &start, &keys::end(&prefix), &mut |key, _| {
            found = key[prefix.len()..].utf8_chunks().next().and_then(|chunk| chunk.valid().chars().next());
            Walk::Stop
        });
        found
    }
}

/// The lists of the posts with a hashtag, in any spelling.
pub(crate) fn topics(rows: &dyn Rows, tag: &str) -> impl Iterator<Item = Topic> + use<> {
    TagIndex::posted(rows).spellings(tag).into_iter().map(Topic::Hashtag)
}
