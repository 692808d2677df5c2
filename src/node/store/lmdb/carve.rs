//! Finds the intact rows in the files of a damaged store, without LMDB.
//!
//! Every page is tried as a leaf, so this needs neither the tree nor the header of the file, and cannot crash. A row's
//! checksum covers its table, and so shows which one it belongs to. Free pages count too, so a row may be outdated.
//!
//! | part of LMDB's layout | fields, with their bytes |
//! |---|---|
//! | page | number (8), padding (2), flags (2), end of the offsets (2), start of the nodes (2), offset of each node (2) |
//! | node | size of the value (4), flags (2), size of the key (2), key, the value or the number of its first page |

use std::borrow::Cow;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::env::Files;
use super::format2::Block;
use super::rows::Newer;
use super::seal::{open_value, state_key};
use super::{journal, packed};
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_engine::replica::rows::Table;
use gaggle_engine::service::salvage::{Carved, VisitRow, Wanted};

const PAGE_HEADER_BYTES: usize = 16;
/// LMDB uses the system's page size, up to this.
const PAGE_BYTES_MAX: usize = 32 << 10;
/// The flag of a node whose value has pages of its own.
const BIG_VALUE: u16 = 1;
/// The flag of the first of those pages.
const OVERFLOW_PAGE: u16 = 4;

/// The requests from a key on in a store's folder.
pub(crate) fn carve_requests(folder: &Path, from: &[u8], wanted: Wanted<'_>) -> Carved {
    Carved::read(&|visit| carve(folder, &Table::ALL, visit), from, wanted, limits::SALVAGE_BYTES_MAX)
}

/// Visits every intact row of these tables in a store's folder, in any order and possibly several times.
pub(crate) fn carve(folder: &Path, tables: &[Table], visit: &mut VisitRow<'_>) {
    journal::each_intact_record(folder, |record| {
        // A record can add an entry and withdraw it again.
        let mut rows = Newer::default();
        if rows.add(record).is_ok() {
            tables.iter().for_each(|table| rows.of(*table).for_each(|(key, value)| visit(*table, key, value)));
        }
    });
    let Ok(file) = File::open(folder.join(Files::DATA)) else { return };
    let mut page = vec![0; rustix::param::page_size().min(PAGE_BYTES_MAX)];
    for start in (0..file.metadata().map_or(0, |found| found.len())).step_by(page.len()) {
        if file.read_exact_at(&mut page, start).is_err() {
            continue;
        }
        if u16::from_ne_bytes([page[10], page[11]]) == OVERFLOW_PAGE {
            // The leaf that leads here may be lost, but a block does not need it.
            visit_block(tables, &page[PAGE_HEADER_BYTES..], visit);
            continue;
        }
        let end = usize::from(u16::from_ne_bytes([page[12], page[13]]));
        for offset in page.get(PAGE_HEADER_BYTES..end).unwrap_or_default().as_chunks().0 {
            if let Some((key, stored)) = node(&file, &page, u16::from_ne_bytes(*offset).into())
                && !visit_row(tables, key, &stored, visit)
                && tables.iter().any(|table| key[0] % 128 == *table as u8)
            {
                visit_block(tables, &stored, visit);
            }
        }
    }
}

/// Returns whether this is an intact row of one of the tables.
fn visit_row(tables: &[Table], key: &[u8], stored: &[u8], visit: &mut VisitRow<'_>) -> bool {
    let found = tables.iter().find_map(|table| Some((*table, open_value(*table, key, stored)?)));
    let found = found.filter(|(table, _)| key != state_key(*table));
    found.inspect(|(table, value)| visit(*table, key, value)).is_some()
}

fn visit_block(tables: &[Table], bytes: &[u8], visit: &mut VisitRow<'_>) {
    tables.iter().for_each(|table| packed::carve(*table, bytes, |key, value| visit(*table, key, value)));
    let Ok(block) = Block::parse(bytes) else { return };
    for (key, stored) in (0..block.len()).flat_map(|index| block.row(index)) {
        visit_row(tables, &key, stored, visit);
    }
}

/// The key and the stored value of a node, if their sizes are plausible.
fn node<'p>(file: &File, page: &'p [u8], offset: usize) -> Option<(&'p [u8], Cow<'p, [u8]>)> {
    let (size, rest) = page.get(offset..)?.split_first_chunk()?;
    let (flags, rest) = rest.split_first_chunk()?;
    let (key_size, rest) = rest.split_first_chunk()?;
    let (key, rest) = rest.split_at_checked(u16::from_ne_bytes(*key_size).into())?;
    let size = to_usize(u32::from_ne_bytes(*size));
    if key.is_empty() || size > limits::FRAME_BYTES_MAX {
        return None;
    }
    if u16::from_ne_bytes(*flags) != BIG_VALUE {
        return Some((key, rest.get(..size)?.into()));
    }
    let start = u64::from_ne_bytes(*rest.first_chunk()?).checked_mul(page.len() as u64)?;
    let mut stored = vec![0; size];
    file.read_exact_at(&mut stored, start + PAGE_HEADER_BYTES as u64).ok()?;
    Some((key, stored.into()))
}
