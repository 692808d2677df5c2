//! The checksum of a plain row: its value is followed by the CRC-32 of the table's number, the key and the value (four bytes,
//! little-endian).

use heed::types::Bytes;
use heed::{Database, RoTxn, RwTxn};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::packed::damaged;
use gaggle_base::convert;
use gaggle_engine::replica::rows::Table;

/// Bytes of the checksum after each value.
const CHECKSUM_BYTES: usize = 4;

fn checksum(table: Table, key: &[u8], value: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&[table as u8]);
    hasher.update(key);
    hasher.update(value);
    hasher.finalize().to_le_bytes()
}

/// A value as it is stored.
pub(super) fn seal_value(table: Table, key: &[u8], value: &[u8]) -> Vec<u8> {
    [value, &checksum(table, key, value)].concat()
}

/// The value of a stored row, if its checksum matches.
pub(super) fn open_value<'a>(table: Table, key: &[u8], stored: &'a [u8]) -> Option<&'a [u8]> {
    let (value, sum) = stored.split_last_chunk::<CHECKSUM_BYTES>()?;
    (*sum == checksum(table, key, value)).then_some(value)
}

/// The key in `identity` of a state of packing. That has the checksum of a table, but is no row of it.
pub(super) fn state_key(table: Table) -> Vec<u8> {
    [&b"packed"[..], &[table as u8]].concat()
}

pub(super) fn load_state<T: DeserializeOwned>(
    db: Database<'_, Bytes, Bytes>,
    txn: &RoTxn<'_>,
    table: Table,
) -> heed::Result<Option<T>> {
    let key = state_key(table);
    let decode =
        |stored| open_value(table, &key, stored).and_then(|value| convert::decode(value).ok()).ok_or_else(damaged);
    db.get(txn, &key)?.map(decode).transpose()
}

pub(super) fn save_state(
    db: Database<'_, Bytes, Bytes>,
    txn: &mut RwTxn<'_>,
    table: Table,
    state: &impl Serialize,
) -> heed::Result<()> {
    let key = state_key(table);
    db.put(txn, &key, &seal_value(table, &key, &convert::encode(state)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_covers_table_key_and_value() {
        let mut stored = b"value".to_vec();
        stored.extend_from_slice(&checksum(Table::Posts, b"key", b"value"));
        assert_eq!(open_value(Table::Posts, b"key", &stored), Some(b"value".as_slice()));
        assert_eq!(open_value(Table::Settings, b"key", &stored), None);
        assert_eq!(open_value(Table::Posts, b"kez", &stored), None);
        stored[0] ^= 1;
        assert_eq!(open_value(Table::Posts, b"key", &stored), None);
        assert_eq!(open_value(Table::Posts, b"key", b"val"), None);
    }

    #[test]
    fn the_checksum_does_not_change() {
        // CRC-32 (IEEE) of 01 6b 76, little-endian: a change needs a new disk format.
        assert_eq!(checksum(Table::Log, b"k", b"v"), crc32fast::hash(&[1, b'k', b'v']).to_le_bytes());
    }
}
