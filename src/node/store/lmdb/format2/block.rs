//! The encoding of a block: consecutive rows of a table in one LMDB value.
//!
//! Numbers are little-endian:
//!
//! | part | bytes |
//! |---|---|
//! | block | number of rows (2), offset of each row from the first (2), rows |
//! | row | length of the key's prefix (1), suffix (1) and middle (2), the middle, the value with its checksum |
//!
//! The first of every [`GROUP`] rows has its whole key as the middle. The others take their prefix and suffix from that
//! key, so any row can be read without those before it. A damaged block gives [`damaged`] or a row whose checksum fails.

use std::borrow::Cow;
use std::cmp::Ordering;

use crate::store::lmdb::packed::damaged;

/// Rows that share parts of one key.
const GROUP: usize = 16;
/// Bytes of the number of rows, and of an offset.
const NUMBER_BYTES: usize = 2;
/// A key, and a value with its checksum.
pub(crate) type Row<'t> = (Cow<'t, [u8]>, &'t [u8]);

/// An encoded block. It has at least one row.
#[derive(Clone, Copy)]
pub(crate) struct Block<'t> {
    offsets: &'t [[u8; NUMBER_BYTES]],
    rows: &'t [u8],
}

impl<'t> Block<'t> {
    pub(crate) fn parse(bytes: &'t [u8]) -> heed::Result<Self> {
        let (count, rest) = bytes.split_first_chunk().filter(|(count, _)| **count != [0; 2]).ok_or_else(damaged)?;
        let offsets_bytes = usize::from(u16::from_le_bytes(*count)) * NUMBER_BYTES;
        let (offsets, rows) = rest.split_at_checked(offsets_bytes).ok_or_else(damaged)?;
        Ok(Self { offsets: offsets.as_chunks().0, rows })
    }

    pub(crate) fn len(&self) -> usize {
        self.offsets.len()
    }

    pub(crate) fn row(&self, index: usize) -> heed::Result<Row<'t>> {
        Ok(match self.parts(index).ok_or_else(damaged)? {
            ([[], whole, []], stored) => (whole.into(), stored),
            (parts, stored) => (parts.concat().into(), stored),
        })
    }

    /// The stored value at a key.
    pub(super) fn get(&self, key: &[u8]) -> heed::Result<Option<&'t [u8]>> {
        Ok(self.parts(self.rows_before(key)?).filter(|(parts, _)| compare(*parts, key).is_eq()).map(|row| row.1))
    }

    /// The number of rows whose keys are less than `key`.
    pub(super) fn rows_before(&self, key: &[u8]) -> heed::Result<usize> {
        let mut range = 0..self.len();
        while !range.is_empty() {
            let middle = range.start.midpoint(range.end);
            match compare(self.parts(middle).ok_or_else(damaged)?.0, key) {
                Ordering::Less => range.start = middle + 1,
                Ordering::Equal | Ordering::Greater => range.end = middle,
            }
        }
        Ok(range.start)
    }

    /// The prefix, middle and suffix of a row's key, and its stored value.
    fn parts(&self, index: usize) -> Option<([&'t [u8]; 3], &'t [u8])> {
        let (_, base, _) = self.fields(index - index % GROUP)?;
        let ([prefix, suffix], middle, stored) = self.fields(index)?;
        Some(([base.get(..prefix)?, middle, base.get(base.len().checked_sub(suffix)?..)?], stored))
    }

    /// The lengths of a row's prefix and suffix, its middle, and its stored value.
    fn fields(&self, index: usize) -> Option<([usize; 2], &'t [u8], &'t [u8])> {
        let offset = |index: usize| self.offsets.get(index).map(|offset| usize::from(u16::from_le_bytes(*offset)));
        let row = self.rows.get(offset(index)?..offset(index + 1).unwrap_or(self.rows.len()))?;
        let (&[prefix, suffix, low, high], rest) = row.split_first_chunk()?;
        let (middle, stored) = rest.split_at_checked(u16::from_le_bytes([low, high]).into())?;
        Some(([prefix.into(), suffix.into()], middle, stored))
    }
}

/// Compares a key in parts with a whole one.
fn compare(parts: [&[u8]; 3], mut other: &[u8]) -> Ordering {
    for part in parts {
        let (head, rest) = other.split_at(part.len().min(other.len()));
        match part.cmp(head) {
            Ordering::Equal => other = rest,
            order @ (Ordering::Less | Ordering::Greater) => return order,
        }
    }
    if other.is_empty() { Ordering::Equal } else { Ordering::Less }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A change needs a new disk format.
    const GOLDEN: &[u8] = b"\x03\0\0\0\x0c\0\x13\0\0\0\x07\0ann-1-x1\x04\x02\x01\x00222\0\0\x03\0bob";

    #[test]
    fn the_encoding_does_not_change() {
        let rows: [(&[u8], &[u8]); 3] = [(b"ann-1-x", b"1"), (b"ann-2-x", b"22"), (b"bob", b"")];
        let rows = rows.map(|(key, stored)| (Cow::from(key), stored));
        let block = Block::parse(GOLDEN).unwrap();
        assert_eq!([0, 1, 2].map(|index| block.row(index).unwrap()), rows);
        assert_eq!(
            ["ann-2-x", "ann-2", "z"].map(|key| block.get(key.as_bytes()).unwrap()),
            [Some(&b"22"[..]), None, None]
        );
    }

    #[test]
    fn no_damage_goes_unnoticed_or_panics() {
        let read = |bytes: &[u8]| -> heed::Result<Vec<(Vec<u8>, Vec<u8>)>> {
            let block = Block::parse(bytes)?;
            block.get(b"ann-2-x")?;
            (0..block.len()).map(|index| block.row(index).map(|(key, stored)| (key.into(), stored.into()))).collect()
        };
        let whole = read(GOLDEN).ok();
        for at in 0..GOLDEN.len() {
            assert_ne!(read(&GOLDEN[..at]).ok(), whole);
            for bit in 0..8 {
                let mut bytes = GOLDEN.to_vec();
                bytes[at] ^= 1 << bit;
                assert_ne!(read(&bytes).ok(), whole, "bit {bit} of byte {at}");
            }
        }
    }
}
