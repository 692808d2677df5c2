//! A sorted set of terms in rows of Meta. One lookup shows whether any term starts with a given prefix.
//!
//! The terms are divided into pages. A page's key is the name of the dictionary followed by the page's last term. In a
//! page, each term is the number of leading bytes that it shares with the one before it, the number of its other bytes,
//! and those bytes.

use crate::replica::keys;
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};

/// The size of a page. With the store's own header and checksum, it fills 4 KiB.
const PAGE_BYTES: usize = 4_076;
/// Longer terms and prefixes are truncated, which can only cause false matches.
const TERM_BYTES_MAX: u8 = 128;

/// A dictionary, identified by the prefix of its keys.
pub(super) struct Dictionary(pub(super) Vec<u8>);

impl Dictionary {
    /// Stores the terms of a new dictionary.
    pub(super) fn write<'a>(&self, rows: &mut dyn RowsMut, terms: impl Iterator<Item = &'a str>) {
        // Most terms differ in their first bytes, and numbers are compared faster than slices.
        let first = |term: &[u8]| term.iter().chain(&[0; 8]).take(8).fold(0, |sum, byte| sum << 8 | u64::from(*byte));
        let mut terms: Vec<(u64, &[u8])> = terms.map(truncated).map(|term| (first(term), term)).collect();
        terms.sort_unstable();
        let mut terms = terms.into_iter().map(|(_, term)| term).peekable();
        let (mut page, mut last) = (Vec::new(), &[][..]);
        while let Some(term) = terms.next() {
            if terms.peek().is_some_and(|next| next.starts_with(term)) {
                continue;
            }
            let mut shared = shared_bytes(last, term);
            if page.len() + 2 + term.len() - shared > PAGE_BYTES {
                rows.put(Table::Meta, &self.key(last), &std::mem::take(&mut page));
                shared = 0;
            }
            page.extend([shared, term.len() - shared].map(|bytes| u8::try_from(bytes).unwrap_or(TERM_BYTES_MAX)));
            page.extend(&term[shared..]);
            last = term;
        }
        if !page.is_empty() {
            rows.put(Table::Meta, &self.key(last), &page);
        }
    }

    pub(super) fn delete(&self, rows: &mut dyn RowsMut) {
        rows::delete_range(rows, Table::Meta, &self.0, &keys::end(&self.0));
    }

    /// Whether a term starts with `prefix`. If one does, so does the smallest term that is not less than `prefix`.
    pub(super) fn has_prefix(&self, rows: &dyn Rows, prefix: &str) -> bool {
        let (prefix, mut found) = (truncated(prefix), false);
        rows.ascend(Table::Meta, &self.key(prefix), &keys::end(&self.0), &mut |_, page| {
            found = page_has_prefix(page, prefix);
            Walk::Stop
        });
        found
    }

    fn key(&self, term: &[u8]) -> Vec<u8> {
        [&self.0, term].concat()
    }
}

fn truncated(term: &str) -> &[u8] {
    &term.as_bytes()[..term.len().min(TERM_BYTES_MAX.into())]
}

fn shared_bytes(one: &[u8], other: &[u8]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

/// For each term of a page, how many bytes it shares with the one before it, and its other bytes.
pub(crate) fn entries(mut page: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
    std::iter::from_fn(move || {
        let (&[shared, length], rest) = page.split_first_chunk()?;
        let (own, rest) = rest.split_at_checked(length.into())?;
        page = rest;
        Some((shared.into(), own))
    })
}

/// Scans a page without rebuilding its terms. Only a term that differs from the one before it exactly where that one
/// differs from the prefix can match more of the prefix. One that differs earlier sorts after all matches.
fn page_has_prefix(page: &[u8], prefix: &[u8]) -> bool {
    let mut matched = 0;
    for (shared, own) in entries(page) {
        if shared == matched {
            matched += shared_bytes(own, &prefix[matched..]);
        } else if shared < matched {
            break;
        }
    }
    matched == prefix.len()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::replica::memory_tables::Tables;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        #[test]
        fn a_prefix_is_found_exactly_if_a_term_has_it(
            terms in prop::collection::vec("[abé]{1,9}z{0,40}", 0..1_500),
            others in prop::collection::vec("[abcé]{1,9}z?", 200),
        ) {
            let (mut rows, dictionary) = (Tables::default(), Dictionary(b"j1".into()));
            dictionary.write(&mut rows, terms.iter().map(String::as_str));
            Dictionary(b"j2".into()).write(&mut rows, others.iter().map(String::as_str));
            for prefix in others.iter().chain(terms.iter().take(200)) {
                let expected = terms.iter().any(|term| term.starts_with(prefix));
                assert_eq!(dictionary.has_prefix(&rows, prefix), expected, "{prefix}");
            }
            dictionary.delete(&mut rows);
            assert!(!rows.has_any(Table::Meta, b"j1", b"j2") && rows.has_any(Table::Meta, b"j2", b"j3"));
        }
    }

    #[test]
    fn a_page_has_its_released_bytes() {
        let mut rows = Tables::default();
        Dictionary(b"j".into()).write(&mut rows, ["goose", "go", "geese", "goose"].into_iter());
        assert_eq!(rows.get(Table::Meta, b"jgoose").as_deref(), Some(&b"\0\x05geese\x01\x04oose"[..]));
    }

    #[test]
    fn a_term_that_is_longer_than_a_key_is_found() {
        let (mut rows, dictionary, term) = (Tables::default(), Dictionary(b"j".into()), "雁".repeat(500));
        dictionary.write(&mut rows, [term.as_str()].into_iter());
        assert!(dictionary.has_prefix(&rows, &term) && !dictionary.has_prefix(&rows, "雁x"));
    }
}
