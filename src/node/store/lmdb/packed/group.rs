//! A group: a few consecutive rows that are compressed and verified together.
//!
//! It is the CRC-32 of the rest with the table's number as the initial value (4 bytes), the length of the text (4), and the
//! [compressed](super::codec) text. Each row of the text has the lengths of its value (4) and its key (2), the key and the
//! value. Numbers are little-endian.

use super::codec::{self, RUN};
use gaggle_base::convert::to_usize;
use gaggle_engine::replica::rows::Table;

/// The bytes of a row's lengths.
pub(super) const ROW_HEAD_BYTES: usize = 6;

/// A key and a value.
pub(super) type Row<'a> = (&'a [u8], &'a [u8]);

pub(super) fn checksum(table: Table, bytes: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new_with_initial(table as u32);
    hasher.update(bytes);
    hasher.finalize().to_le_bytes()
}

/// Encodes rows that are sorted by key.
pub(super) fn encode(table: Table, rows: &[Row<'_>]) -> Vec<u8> {
    let mut text = Vec::with_capacity(rows.iter().map(|(key, value)| ROW_HEAD_BYTES + key.len() + value.len()).sum());
    for (key, value) in rows {
        text.extend_from_slice(&value.len().to_le_bytes()[..4]);
        text.extend_from_slice(&key.len().to_le_bytes()[..2]);
        text.extend_from_slice(key);
        text.extend_from_slice(value);
    }
    let mut bytes = Vec::with_capacity(text.len());
    bytes.extend([0; 4].iter().chain(&text.len().to_le_bytes()[..4]));
    codec::compress(&text, &mut bytes);
    let sum = checksum(table, &bytes[4..]);
    bytes[..4].copy_from_slice(&sum);
    bytes
}

/// A decoded group.
#[derive(Default)]
pub(super) struct Group {
    text: Vec<u8>,
    /// Where each row's key starts, where its value starts, and where that ends.
    rows: Vec<[usize; 3]>,
}

impl Group {
    /// `None` if the bytes are damaged.
    pub(super) fn decode(table: Table, bytes: &[u8]) -> Option<Self> {
        let (_, rest) = bytes.split_first_chunk().filter(|(sum, rest)| **sum == checksum(table, rest))?;
        let (length, compressed) = rest.split_first_chunk()?;
        let text = codec::decompress(&[compressed, &[0; RUN]].concat(), to_usize(u32::from_le_bytes(*length)))?;
        let mut rows = Vec::with_capacity(24);
        let mut at = RUN;
        while at != text.len() {
            let [value_bytes @ .., low, high] = *text.get(at..)?.first_chunk::<ROW_HEAD_BYTES>()?;
            let key = at + ROW_HEAD_BYTES;
            let value = key + usize::from(u16::from_le_bytes([low, high]));
            at = value + to_usize(u32::from_le_bytes(value_bytes));
            rows.push([key, value, at]);
        }
        Some(Self { text, rows })
    }

    /// The rows with `from <= key < to` (`to` empty: to the end).
    pub(super) fn range<'g>(&'g self, from: &[u8], to: &[u8]) -> impl DoubleEndedIterator<Item = Row<'g>> + use<'g> {
        let is_below = |&[key, value, _]: &[usize; 3], bound: &[u8]| self.text[key..value] < *bound;
        let rows = &self.rows[self.rows.partition_point(|row| is_below(row, from))..];
        let count = match rows.first() {
            _ if to.is_empty() => rows.len(),
            // Most ranges are empty.
            Some(first) if !is_below(first, to) => 0,
            Some(_) | None => rows.partition_point(|row| is_below(row, to)),
        };
        rows[..count].iter().map(|&[key, value, end]| (&self.text[key..value], &self.text[value..end]))
    }
}
