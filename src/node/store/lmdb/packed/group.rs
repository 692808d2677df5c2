//! A group: a few consecutive rows that are compressed and verified together.
//!
//! It is the CRC-32 of the rest with the table's number as the initial value (4 bytes), the length of the text (4), and the
//! [compressed](super::codec) text. Each row of the text has the lengths of its value (4) and its key (2), the key and the
//! value. Numbers are little-endian.

use std::cell::RefCell;
use std::rc::Rc;

use super::codec::{self, RUN};
use gaggle_base::convert::to_usize;
use gaggle_engine::service::rows::Table;

/// The bytes of a row's lengths.
pub(super) const ROW_HEAD_BYTES: usize = 6;
/// The decoded groups that each thread keeps, and the largest of them.
const RECENT: usize = 256;
const RECENT_BYTES_MAX: usize = 8 << 10;

/// A key and a value.
pub(super) type Row<'a> = (&'a [u8], &'a [u8]);

thread_local! {
    /// Many requests read the same groups. They are found by their content, so they are never outdated.
    static DECODED: RefCell<[Option<Rc<Group>>; RECENT]> = const { RefCell::new([const { None }; RECENT]) };
}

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
pub(super) struct Group {
    table: Table,
    /// What it was decoded from, and the codec's padding.
    encoded: Vec<u8>,
    text: Vec<u8>,
    /// Where each row's key starts, where its value starts, and where that ends.
    rows: Vec<[usize; 3]>,
}

impl Group {
    /// `None` if the bytes are damaged.
    pub(super) fn decode(table: Table, bytes: &[u8]) -> Option<Rc<Self>> {
        let slot = usize::from(u16::from_le_bytes(*bytes.first_chunk()?)) % RECENT;
        DECODED.with_borrow_mut(|recent| {
            let is_same =
                |known: &&Rc<Self>| known.table == table && known.encoded[..known.encoded.len() - RUN] == *bytes;
            if let Some(known) = recent[slot].as_ref().filter(is_same) {
                return Some(Rc::clone(known));
            }
            let group = Rc::new(Self::parse(table, bytes)?);
            recent[slot] = (group.text.len() <= RECENT_BYTES_MAX).then(|| Rc::clone(&group));
            Some(group)
        })
    }

    fn parse(table: Table, bytes: &[u8]) -> Option<Self> {
        let (_, rest) = bytes.split_first_chunk().filter(|(sum, rest)| **sum == checksum(table, rest))?;
        let (length, encoded) = (to_usize(u32::from_le_bytes(*rest.first_chunk()?)), [bytes, &[0; RUN]].concat());
        let text = codec::decompress(&encoded[8..], length)?;
        let (mut rows, mut at) = (Vec::with_capacity(24), RUN);
        while at != text.len() {
            let [value_bytes @ .., low, high] = *text.get(at..)?.first_chunk::<ROW_HEAD_BYTES>()?;
            let key = at + ROW_HEAD_BYTES;
            let value = key + usize::from(u16::from_le_bytes([low, high]));
            at = value + to_usize(u32::from_le_bytes(value_bytes));
            rows.push([key, value, at]);
        }
        Some(Self { table, encoded, text, rows })
    }

    /// Whether it has all of a table's rows from one key to another.
    pub(super) fn spans(&self, table: Table, from: &[u8], to: &[u8]) -> bool {
        let starts_before = |&[key, value, _]: &[usize; 3]| self.text[key..value] <= *from;
        self.table == table && self.rows.first().is_some_and(starts_before) && !to.is_empty() && to <= self.last_key()
    }

    pub(super) fn last_key(&self) -> &[u8] {
        self.rows.last().map_or(&[], |&[key, value, _]| &self.text[key..value])
    }

    /// The rows with `from <= key < to` (`to` empty: to the end).
    pub(super) fn range<'g>(&'g self, from: &[u8], to: &[u8]) -> impl DoubleEndedIterator<Item = Row<'g>> + use<'g> {
        let before = |bound: &[u8]| self.rows.partition_point(|[key, value, _]| self.text[*key..*value] < *bound);
        let rows = self.rows.get(before(from)..if to.is_empty() { self.rows.len() } else { before(to) });
        rows.unwrap_or_default().iter().map(|&[key, value, end]| (&self.text[key..value], &self.text[value..end]))
    }
}
