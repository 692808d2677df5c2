//! Tests of packed rows: against a model, in a migration, after a kill, and with damage.

use gaggle_protocol::model::requests::operation::Operation;
use std::collections::BTreeMap;
use std::path::Path;

use proptest::prelude::*;

use super::formats::{self, from_text, shown};
use super::on_disk::{CHILD_FOLDER, CHILD_MARK, reported, start_child};
use super::{Found, Options, RowStore, ascending, descending, identity, with_journal};
use crate::store::{BackupReader, LmdbStore, Packing, Store, StoreError, carve, restore_rows, write_backup};
use gaggle_base::id::Epoch;
use gaggle_base::time::Wall;
use gaggle_engine::replica::rows::{RowsMut, Table};
use gaggle_engine::service::Write;

/// A store that takes every commit into its tables, and packs even small ones.
fn packing(folder: &Path, plain_rows: u64) -> LmdbStore {
    let options =
        Options { map: 1 << 26, journal: 0, packed_since: 0, plain_rows, cached_bytes: 0, ..Options::default() };
    LmdbStore::open_with(folder, &identity(), options).unwrap()
}

/// An item of one of a few lists. Some keys are the longest that can be packed, and some are one byte longer.
fn key((list, item): (u8, u8)) -> Vec<u8> {
    let padding = [0, 20, 300, 508, 509][usize::from(list % 5)];
    // In Meta, only the keys that start with x are packed.
    [vec![b'v' + list; padding / 2 + 1], vec![item], vec![7; padding.div_ceil(2)]].concat()
}

/// Bytes that cannot be compressed.
fn noise(seed: &[u8], size: usize) -> Vec<u8> {
    let mut bytes = vec![0; size];
    blake3::Hasher::new().update(seed).finalize_xof().fill(&mut bytes);
    bytes
}

/// Consecutive items of a list, and the size of their new values or `None` to delete them.
type Step = ((u8, u8), u8, Option<usize>);

fn step() -> impl Strategy<Value = Step> {
    let size = prop_oneof![12 => 0..40_usize, 3 => 0..400_usize, 1 => 3_000..6_000_usize];
    ((0..7_u8, any::<u8>()), 1..60_u8, prop::option::weighted(0.75, size))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn packed_tables_behave_like_sorted_maps(
        batches in prop::collection::vec((prop::collection::vec(step(), 1..4), 0..2_usize), 1..16),
        bounds in prop::collection::vec(((0..8_u8, any::<u8>()), 0..520_usize), 4),
        plain_rows in 0..40_u64,
    ) {
        let folder = tempfile::tempdir().unwrap();
        let store = packing(folder.path(), plain_rows);
        let mut models = [Table::Meta, Table::Topics].map(|table| (table, BTreeMap::new()));
        let bound = |(place, length): &(_, usize)| key(*place).into_iter().chain([0; 9]).take(*length).collect();
        let bounds: Vec<Vec<u8>> = bounds.iter().map(bound).chain([Vec::new()]).collect();
        for (number, (steps, which)) in (0..).zip(batches) {
            let (table, model) = &mut models[which];
            let mut keys = Vec::new();
            store.change(&mut |rows| {
                for &((list, first), count, size) in &steps {
                    for key in (first..=first.saturating_add(count)).map(|item| key((list, item))) {
                        if let Some(size) = size {
                            let value = noise(&[&key[..], &[number]].concat(), size);
                            rows.put(*table, &key, &value);
                            model.insert(key.clone(), value);
                        } else {
                            rows.delete(*table, &key);
                            model.remove(&key);
                        }
                        keys.push(key);
                    }
                }
                Ok(())
            }).unwrap();
            store.read(&mut |rows| {
                assert_eq!(rows.count(*table), model.len() as u64);
                keys.iter().chain(&bounds).for_each(|key| assert_eq!(rows.get(*table, key).as_ref(), model.get(key)));
                for (from, to) in bounds.iter().flat_map(|from| bounds.iter().map(move |to| (from, to))) {
                    let within = model.iter().filter(|(key, _)| from <= *key && (to.is_empty() || *key < to));
                    let mut wanted: Found = within.map(|(key, value)| (key.clone(), value.clone())).collect();
                    assert!(ascending(rows, *table, from, to) == wanted, "ascending from {from:?} to {to:?}");
                    wanted.reverse();
                    assert!(descending(rows, *table, from, to) == wanted, "descending from {from:?} to {to:?}");
                }
            }).unwrap();
        }
        for (table, model) in models {
            assert!(store.all(table) == model.into_iter().collect::<Found>());
        }
    }
}

/// LMDB's own pages would be half empty, and would repeat what the keys share.
#[test]
fn lists_that_grow_at_their_ends_fill_their_blocks() {
    let folder = tempfile::tempdir().unwrap();
    let store = packing(folder.path(), 256);
    let lists = 8_u8;
    let items = 4_000_u32;
    for batch in 0..items / 100 {
        let keys = (0..lists).flat_map(|list| {
            (batch * 100..(batch + 1) * 100).map(move |item| [&[list; 17][..], &item.to_be_bytes(), &[7; 40]].concat())
        });
        let keys: Vec<Vec<u8>> = keys.collect();
        store.put(Table::Topics, &keys.iter().map(|key| (&key[..], &b"item"[..])).collect::<Vec<_>>()).unwrap();
    }
    let per_row = store.taken().unwrap() / (u64::from(lists) * u64::from(items));
    assert!(per_row <= 13, "{per_row} bytes for a row of 65");
}

#[test]
fn a_released_store_is_packed_in_steps_once_its_cluster_version_allows_that() {
    let (_, dump) = from_text(include_str!("../../../../tests/formats/disk-1.txt"));
    let folder = tempfile::tempdir().unwrap();
    let options = Options { journal: 0, plain_rows: 1, packed_since: 18, ..Options::default() };
    let open = || LmdbStore::open_with(folder.path(), &formats::identity(), options).unwrap();
    let store = open();
    dump.iter().for_each(|(table, key, stored)| store.put_raw(*table, key, stored));
    let epoch = store.take_epoch(&formats::mark()).unwrap().epoch;
    let text = "x".repeat(900);
    let post = |number| formats::ask(1, &format!("n{number}"), Operation::post(text.parse().unwrap()));
    let posts = (0..500).map(|number| (super::WriteId(number), post(number))).collect();
    store.commit(epoch, Wall(90 << 40), posts).unwrap();
    let state = |store: &LmdbStore| {
        let mut merged = store.all_raw();
        merged.retain(|(table, ..)| table.merged());
        (shown(store), merged, store.verify().unwrap())
    };
    let before = state(&store);
    let posts = store.all(Table::Posts).len() as u64;
    assert!(posts > 500);
    assert_eq!((store.format(), store.plain_rows(Table::Posts)), (1, posts), "an older process may share the store");

    formats::commit(&store, epoch, 0, Write::RaiseVersion(18));
    assert_eq!(store.format(), 3);
    drop(store);
    let mut steps = 0;
    while open().plain_rows(Table::Posts) > 0 {
        // Reading the raw rows commits a transaction.
        assert!(state(&open()) == before);
        steps += 1;
    }
    let store = open();
    assert!(steps > 1 && state(&store) == before);

    let backup = write_backup(&store, &formats::identity(), Wall(1), Vec::new(), &|| false).unwrap();
    let reader = BackupReader::open(&backup[..]).unwrap();
    assert_eq!(reader.head().disk_format, 1, "a backup has the same rows");
    let restored = tempfile::tempdir().unwrap();
    restore_rows(restored.path(), reader, &|| false).unwrap();
    assert!(state(&formats::open(restored.path())).1 == before.1);
}

/// Adds rows of 500 bytes. Two of them form a group.
pub(super) fn put_numbers(store: &LmdbStore, numbers: std::ops::Range<u16>) {
    let rows = Vec::from_iter(numbers.map(u16::to_be_bytes).map(|key| (key, noise(&key, 500))));
    store.put(Table::Posts, &Vec::from_iter(rows.iter().map(|(key, value)| (&key[..], &value[..])))).unwrap();
}

#[test]
fn damage_stays_with_its_group_or_block_and_stops_no_write() {
    // The last byte of the first block, and one of its directory.
    for (at, lost) in [(usize::MAX, 4..6), (6, 0..6)] {
        let folder = tempfile::tempdir().unwrap();
        let store = packing(folder.path(), 0);
        put_numbers(&store, 0..20);
        let mut block = store.dump_databases().into_iter().find(|(_, key, _)| key[0] >= 128).unwrap();
        let at = at.min(block.2.len() - 1);
        block.2[at] ^= 1;
        store.load_databases(&[block]);
        let is_damaged = |number: &u16| {
            let key = number.to_be_bytes();
            let mut value = None;
            let outcome = store.read(&mut |rows| value = rows.get(Table::Posts, &key));
            assert_eq!(value, outcome.is_ok().then(|| noise(&key, 500)));
            matches!(outcome, Err(StoreError::Damaged(_)))
        };
        assert!((0..20).filter(is_damaged).eq(lost.clone()));
        put_numbers(&store, 5..30);
        assert!((0..30).filter(is_damaged).eq(lost.start..5));
    }
}

/// The keys of blocks are in LMDB's own pages, which have no checksum.
#[test]
fn a_damaged_key_of_a_block_hides_no_other_block() {
    // The key moves to a later block, or to another table.
    for (at, change) in [(1, 8), (0, 2)] {
        let folder = tempfile::tempdir().unwrap();
        let store = packing(folder.path(), 0);
        put_numbers(&store, 0..3_000);
        let blocks = Vec::from_iter(store.dump_databases().into_iter().map(|row| row.1).filter(|key| key[0] >= 128));
        drop(store);
        let path = folder.path().join("store/data.mdb");
        let node = [&3_u16.to_ne_bytes()[..], &blocks[2]].concat();
        let mut file = std::fs::read(&path).unwrap();
        let start = file.windows(node.len()).position(|bytes| bytes == node).unwrap();
        file[start + 2 + at] += change;
        std::fs::write(path, file).unwrap();
        let store = packing(folder.path(), 0);
        assert!(store.read(&mut |rows| drop(ascending(rows, Table::Posts, b"", b""))).is_err());
        store.read(&mut |rows| assert!(rows.get(Table::Posts, &1_900_u16.to_be_bytes()).is_some())).unwrap();
    }
}

#[test]
fn a_damaged_count_does_not_hide_the_state_of_the_store() {
    let folder = tempfile::tempdir().unwrap();
    let store = packing(folder.path(), 0);
    store.put(Table::Meta, &[(b"x count", b"1")]).unwrap();
    store.load_databases(&[(Table::ALL.len(), vec![128], b"no block".to_vec())]);
    assert!(store.read(&mut |rows| drop(rows.get(Table::Meta, b"x count"))).is_err());
    assert_eq!(store.take_epoch(&formats::mark()).unwrap().epoch, Epoch(1));
}

#[test]
fn a_store_that_has_lost_its_layout_is_damaged_and_not_empty() {
    let folder = tempfile::tempdir().unwrap();
    let store = packing(folder.path(), 0);
    store.set_format(3);
    assert!(matches!(store.read(&mut |_| ()), Err(StoreError::Damaged(_))));
}

#[test]
fn a_damaged_row_is_not_packed() {
    let folder = tempfile::tempdir().unwrap();
    let store = packing(folder.path(), 3);
    store.put_raw(Table::Posts, b"e", b"no checksum");
    put_numbers(&store, 0..9);
    assert_eq!((store.plain_rows(Table::Posts), store.pack().unwrap()), (1, Packing::Stalled));
    assert!(matches!(store.read(&mut |rows| drop(rows.get(Table::Posts, b"e"))), Err(StoreError::Damaged(_))));
}

#[test]
fn a_file_shrinks_only_while_no_process_has_it_open() {
    let folder = tempfile::tempdir().unwrap();
    let store = with_journal(folder.path(), 4 << 10);
    put_numbers(&store, 0..2_000);
    let delete = &mut |rows: &mut dyn RowsMut| {
        (100..2_000_u16).for_each(|number| rows.delete(Table::Posts, &number.to_be_bytes()));
        Ok(())
    };
    store.change(delete).unwrap();
    let shrunk = || {
        LmdbStore::shrink(folder.path(), &identity(), 1);
        folder.path().join("store/data.mdb").metadata().unwrap().len() < 500_000
    };
    assert!(!shrunk(), "this process has it open");
    drop(store);
    let (mut child, _out) = start_child("packed::child_that_packs", folder.path(), 1);
    assert!(!shrunk(), "another process has it open");
    child.kill().unwrap();
    child.wait().unwrap();
    let store = with_journal(folder.path(), 4 << 10);
    store.flush();
    store.put(Table::Users, &[(b"only in the journal", b"1")]).unwrap();
    let before = Table::ALL.map(|table| store.all(table));
    drop(store);
    std::fs::create_dir(folder.path().join("shrinking")).unwrap();
    // A child of another test may hold the folder's lock, until it has started its program.
    let attempts = (0..100).position(|_| {
        std::thread::sleep(std::time::Duration::from_millis(20));
        shrunk()
    });
    assert!(attempts > Some(0), "after an interrupted attempt, only the next start shrinks it: {attempts:?}");
    let store = with_journal(folder.path(), 4 << 10);
    assert!(Table::ALL.map(|table| store.all(table)) == before && !folder.path().join("shrinking").exists());
    put_numbers(&store, 0..200);
}

fn item(number: u64) -> Vec<u8> {
    [(number % 7).to_be_bytes(), number.to_be_bytes()].concat()
}

/// Not a test: adds items until it is killed.
#[test]
#[ignore = "run by other tests, as their child"]
fn child_that_packs() {
    let Some(folder) = std::env::var_os(CHILD_FOLDER) else { return };
    let store = packing(Path::new(&folder), 5);
    for number in store.all(Table::Topics).len() as u64..u64::MAX {
        store.put(Table::Topics, &[(&item(number), &[7; 500])]).unwrap();
        println!("\n{CHILD_MARK}{number}");
    }
}

#[test]
fn a_reader_sees_every_row_while_another_process_packs_and_is_killed() {
    let folder = tempfile::tempdir().unwrap();
    // Opened while it has format 1.
    let store = packing(folder.path(), 5);
    let check = |at_least: u64| {
        let reader = store.read(&mut |rows| {
            let count = rows.count(Table::Topics);
            let mut wanted: Found = (0..count).map(|number| (item(number), vec![7; 500])).collect();
            wanted.sort_unstable();
            assert!(count >= at_least && ascending(rows, Table::Topics, b"", b"") == wanted);
        });
        reader.unwrap();
    };
    for reached in [10, 25, 40] {
        let (mut child, mut out) = start_child("packed::child_that_packs", folder.path(), reached);
        check(reached + 1);
        child.kill().unwrap();
        child.wait().unwrap();
        check(std::iter::from_fn(|| reported(&mut out)).last().unwrap_or(reached) + 1);
    }
    assert_eq!((store.format(), store.plain_rows(Table::Topics)), (3, 0));
    assert_eq!(store.take_epoch(&formats::mark()).unwrap().epoch, Epoch(1));
}

#[test]
fn packed_rows_are_carved_out_of_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let rows = BTreeMap::from_iter((0..=u8::MAX).map(|item| (key((1, item)), noise(&[item], 20 * usize::from(item)))));
    let store = packing(folder.path(), 0);
    store.put(Table::Posts, &Vec::from_iter(rows.iter().map(|(key, value)| (&key[..], &value[..])))).unwrap();
    assert_eq!(store.plain_rows(Table::Posts), 0);
    let mut found = BTreeMap::new();
    carve(&folder.path().join("store"), &[Table::Posts], &mut |_, key, value| {
        found.extend([(key.to_vec(), value.to_vec())])
    });
    assert!(found == rows);
}

#[test]
fn records_stay_plain_for_longer_than_posts() {
    let folder = tempfile::tempdir().unwrap();
    let store = packing(folder.path(), 1);
    let tables = [Table::Posts, Table::Settings];
    for (count, plain) in [(64, [0, 64]), (65_u8, [0, 0])] {
        let written = store.write(|rows| {
            (0..count).for_each(|key| tables.iter().for_each(|table| rows.put(*table, &[key], b"row")));
            Ok(())
        });
        written.unwrap();
        assert_eq!(tables.map(|table| store.plain_rows(table)), plain);
    }
}
