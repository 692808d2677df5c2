//! The sorted terms of a block of posts, in rows of Meta. One lookup finds the slices of the block that have a term with a
//! given prefix.
//!
//! The terms are divided into pages. A page's key is the name of the dictionary followed by the page's last term. In a
//! page, each term is the number of leading bytes that it shares with the one before it, the number of its other bytes,
//! and those bytes. Since version 15, the number of its slices and a byte for each follow.

use std::collections::BTreeSet;

use crate::replica::keys;
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};

/// The size of a page. With the store's own header and checksum, it fills 4 KiB.
const PAGE_BYTES: usize = 4_076;
/// Longer terms and prefixes are truncated, which can only cause false matches.
const TERM_BYTES_MAX: u8 = 128;

/// A dictionary.
pub(super) struct Dictionary {
    /// The prefix of its keys.
    pub(super) name: Vec<u8>,
    /// Without slices, the whole block counts as slice 0.
    pub(super) has_slices: bool,
}

impl Dictionary {
    /// Stores the terms of a new dictionary, each with a slice below 255.
    pub(super) fn write<'a>(&self, rows: &mut dyn RowsMut, terms: impl Iterator<Item = (&'a str, u8)>) {
        // Most terms differ in their first bytes, and numbers are compared faster than slices.
        let first = |term: &[u8]| term.iter().chain(&[0; 8]).take(8).fold(0, |sum, byte| sum << 8 | u64::from(*byte));
        let mut terms = Vec::from_iter(terms.map(|(term, slice)| (first(term.as_bytes()), truncated(term), slice)));
        terms.sort_unstable();
        terms.dedup();
        let mut terms = terms.chunk_by(|one, next| one.1 == next.1).peekable();
        let mut page = Vec::new();
        let mut last = &[][..];
        let byte = |count: usize| u8::try_from(count).unwrap_or(u8::MAX);
        while let Some(uses @ [(_, term, _), ..]) = terms.next() {
            if !self.has_slices && terms.peek().is_some_and(|next| next[0].1.starts_with(term)) {
                continue;
            }
            let mut shared = shared_bytes(last, term);
            if page.len() + 3 + term.len() - shared + uses.len() > PAGE_BYTES {
                rows.put(Table::Meta, &self.key(last), &std::mem::take(&mut page));
                shared = 0;
            }
            page.extend([shared, term.len() - shared].map(byte));
            page.extend(&term[shared..]);
            if self.has_slices {
                page.push(byte(uses.len()));
                page.extend(uses.iter().map(|(.., slice)| slice));
            }
            last = term;
        }
        if !page.is_empty() {
            rows.put(Table::Meta, &self.key(last), &page);
        }
    }

    pub(super) fn delete(&self, rows: &mut dyn RowsMut) {
        rows::delete_range(rows, Table::Meta, &self.name, &keys::end(&self.name));
    }

    /// The slices that have a term with this start.
    ///
    /// It scans a page without rebuilding its terms. Only a term that differs from the one before it exactly where that one
    /// differs from the prefix can match more of the prefix. One that differs earlier sorts after all matches.
    pub(super) fn slices_with(&self, rows: &dyn Rows, prefix: &str) -> BTreeSet<u8> {
        let prefix = truncated(prefix);
        let mut found = BTreeSet::new();
        let start = self.key(prefix);
        rows.ascend(Table::Meta, &start, &keys::end(&self.name), &mut |key, page| {
            let mut matched = 0;
            for (shared, own, slices) in self.entries(page) {
                if shared == matched {
                    matched += shared_bytes(own, &prefix[matched..]);
                } else if shared < matched {
                    break;
                }
                if matched == prefix.len() {
                    found.extend(slices);
                }
            }
            if key.starts_with(&start) { Walk::On } else { Walk::Stop }
        });
        found
    }

    /// For each term of a page, how many bytes it shares with the one before it, its other bytes, and its slices.
    pub(super) fn entries<'a>(&self, mut page: &'a [u8]) -> impl Iterator<Item = (usize, &'a [u8], &'a [u8])> {
        std::iter::from_fn(move || {
            let shared = *page.split_off_first()?;
            let mut counted = || {
                let count = usize::from(*page.split_off_first()?);
                page.split_off(..count)
            };
            Some((shared.into(), counted()?, if self.has_slices { counted()? } else { &[0] }))
        })
    }

    fn key(&self, term: &[u8]) -> Vec<u8> {
        [&self.name, term].concat()
    }
}

fn truncated(term: &str) -> &[u8] {
    &term.as_bytes()[..term.len().min(TERM_BYTES_MAX.into())]
}

fn shared_bytes(one: &[u8], other: &[u8]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::replica::memory_tables::Tables;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        #[test]
        fn a_prefix_finds_exactly_the_slices_of_its_terms(
            terms in prop::collection::vec(("[abé]{1,9}z{0,40}", 0..u8::MAX), 0..1_500),
            others in prop::collection::vec("[abcé]{1,9}z?", 200),
            has_slices: bool,
        ) {
            let mut rows = Tables::default();
            let dictionary = Dictionary { name: b"j1".into(), has_slices };
            dictionary.write(&mut rows, terms.iter().map(|(term, slice)| (term.as_str(), *slice)));
            Dictionary { name: b"j2".into(), has_slices }.write(&mut rows, others.iter().map(String::as_str).zip(0..));
            for prefix in others.iter().chain(terms.iter().map(|(term, _)| term).take(200)) {
                let expected = terms.iter().filter(|(term, _)| term.starts_with(prefix));
                let expected = BTreeSet::from_iter(expected.map(|(_, slice)| slice * u8::from(has_slices)));
                assert_eq!(dictionary.slices_with(&rows, prefix), expected, "{prefix}");
            }
            dictionary.delete(&mut rows);
            assert!(!rows.has_any(Table::Meta, b"j1", b"j2") && rows.has_any(Table::Meta, b"j2", b"j3"));
        }
    }

    #[test]
    fn a_page_has_its_released_bytes() {
        let page = |has_slices| {
            let mut rows = Tables::default();
            let terms = ["goose", "go", "geese", "goose"];
            Dictionary { name: b"j".into(), has_slices }.write(&mut rows, terms.into_iter().zip(0..));
            rows.get(Table::Meta, b"jgoose").unwrap()
        };
        assert_eq!(page(false), b"\0\x05geese\x01\x04oose");
        assert_eq!(page(true), b"\0\x05geese\x01\x02\x01\x01o\x01\x01\x02\x03ose\x02\0\x03");
    }

    #[test]
    fn a_term_that_is_longer_than_a_key_is_found() {
        let mut rows = Tables::default();
        let term = "雁".repeat(500);
        let dictionary = Dictionary { name: b"j".into(), has_slices: true };
        dictionary.write(&mut rows, (0..u8::MAX).map(|slice| (term.as_str(), slice)));
        assert_eq!([&term, "雁x"].map(|prefix| dictionary.slices_with(&rows, prefix).len()), [255, 0]);
    }
}
