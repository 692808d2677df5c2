//! Tests of the pages that a store reads from the disk.

use std::time::Duration;

use rustix::fs::{Advice, fadvise};
use tempfile::TempDir;

use super::packed::put_numbers;
use super::{Options, ascending, descending, identity};
use crate::store::{LmdbStore, Store};
use gaggle_engine::replica::rows::{Table, Walk};

/// Six or seven rows fill a page.
const ROWS: u16 = 6_000;
/// Values of [`Options::plain_rows`].
const PACKED: u64 = 0;
const PLAIN: u64 = u64::MAX;

/// A store that is not in the page cache, or `None` if the file system cannot evict single pages.
fn cold(plain_rows: u64, cached_bytes: u64) -> Option<(LmdbStore, TempDir)> {
    // The usual temporary folder is often on tmpfs.
    let folder = tempfile::tempdir_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap();
    let options = Options { map: 1 << 26, journal: 0, packed_since: 0, plain_rows, cached_bytes, ..Options::default() };
    let open = || LmdbStore::open_with(folder.path(), &identity(), options).unwrap();
    put_numbers(&open(), 0..ROWS);
    fadvise(std::fs::File::open(folder.path().join("store/data.mdb")).unwrap(), 0, None, Advice::DontNeed).unwrap();
    let store = open();
    let is_cold = store.cached_pages().len() < 100 && rustix::param::page_size() == 4_096;
    if !is_cold {
        eprintln!("skipped: {} does not evict pages of 4 KiB", folder.path().display());
    }
    is_cold.then_some((store, folder))
}

fn wait_until(what: &str, is_done: impl Fn() -> bool) {
    let mut pauses = (0..6_000).map(|_| std::thread::sleep(Duration::from_millis(5)));
    assert!(pauses.any(|()| is_done()), "{what}");
}

fn get(store: &LmdbStore, number: u16) {
    store.read(&mut |rows| assert!(rows.get(Table::Posts, &number.to_be_bytes()).is_some())).unwrap();
}

#[test]
fn the_kernel_does_not_read_ahead_in_the_map() {
    let folder = tempfile::tempdir().unwrap();
    let _store = LmdbStore::open(folder.path(), &identity()).unwrap();
    let file = folder.path().join("store/data.mdb").canonicalize().unwrap();
    let maps = std::fs::read_to_string("/proc/self/smaps").unwrap();
    let (_, map) = maps.split_once(file.to_str().unwrap()).unwrap();
    let flags = map.lines().find(|line| line.starts_with("VmFlags:")).unwrap();
    assert!(flags.split(' ').any(|flag| flag == "rr"), "{flags}");
}

/// The walk visits 1,800 rows, which take at most 300 pages.
#[test]
fn a_long_walk_requests_the_pages_ahead_of_it() {
    for (plain_rows, is_ascending) in [(PACKED, true), (PACKED, false), (PLAIN, true)] {
        let Some((store, _folder)) = cold(plain_rows, 0) else { return };
        let before = store.cached_pages().len();
        let mut left = 1_800;
        let end = ROWS.to_be_bytes();
        let visit = &mut |_: &[u8], _: &[u8]| {
            left -= 1;
            if left == 0 { Walk::Stop } else { Walk::On }
        };
        let read = store.read(&mut |rows| match is_ascending {
            true => rows.ascend(Table::Posts, &[], &end, visit),
            false => rows.descend(Table::Posts, &[], &end, visit),
        });
        read.unwrap();
        wait_until("nothing was read ahead", || store.cached_pages().len() > before + 330);
        assert!(store.cached_pages().len() < before + 450);
    }
}

#[test]
fn a_scan_of_a_large_store_leaves_the_page_cache_as_it_was() {
    // The kernel cannot release a page that is still in another core's batch of new ones.
    let mut core = rustix::thread::CpuSet::new();
    core.set(rustix::thread::sched_getcpu());
    rustix::thread::sched_setaffinity(None, &core).unwrap();
    // With some memory, the strides are wide.
    for (plain_rows, cached_bytes) in [(PACKED, 0), (PACKED, 2 << 20), (PLAIN, 0)] {
        let Some((store, _folder)) = cold(plain_rows, cached_bytes) else { return };
        // Opening the file has made the kernel read a few pages that nobody uses.
        let unused = store.cached_pages();
        (3_000..3_300).for_each(|number| get(&store, number));
        let before = store.cached_pages();
        store.read(&mut |rows| assert_eq!(ascending(rows, Table::Posts, &[], &[]).len(), usize::from(ROWS))).unwrap();
        assert!(store.is_on_disk());
        let after = store.cached_pages();
        assert!(before.len() > unused.len() + 40);
        assert!(before.iter().all(|page| after.contains(page) || unused.contains(page)));
        assert!(after.len() < before.len() + 200, "from {} to {} pages", before.len(), after.len());
    }
}

#[test]
fn the_first_scan_loads_a_store_that_fits_in_memory() {
    let Some((store, _folder)) = cold(PACKED, 1 << 30) else { return };
    store.read(&mut |rows| assert_eq!(descending(rows, Table::Posts, &[], &[2]).len(), 512)).unwrap();
    wait_until("the file was not loaded", || store.cached_pages().len() as u64 >= store.taken().unwrap() / 4_096);
    wait_until("it still counts as on disk", || !store.is_on_disk());
}

#[test]
fn a_commit_can_request_its_blocks_before_it_reads_them() {
    let Some((store, _folder)) = cold(PACKED, 0) else { return };
    let before = store.cached_pages().len();
    let keys = Vec::from_iter((1_000..5_000).step_by(40).map(u16::to_be_bytes));
    store.fetch_blocks(keys.iter().map(|key| (Table::Posts, &key[..])));
    wait_until("the blocks were not requested", || store.cached_pages().len() >= before + keys.len());
    assert!(store.cached_pages().len() < before + keys.len() + 20);
}

#[test]
fn a_lookup_reads_only_the_block_of_its_row() {
    let Some((store, _folder)) = cold(PACKED, 0) else { return };
    let before = store.cached_pages().len();
    (0..120).for_each(|number| get(&store, 1_000 + number * 37));
    // A few are LMDB's own pages.
    let read = store.cached_pages().len() - before;
    assert!((120..135).contains(&read), "{read} pages");
}
