//! Tests of the pages that a store reads from the disk.

use std::time::Duration;

use rustix::fs::{Advice, fadvise};
use tempfile::TempDir;

use super::packed::put_numbers;
use super::{Options, RowStore, ascending, descending, identity, writer};
use crate::store::{LmdbStore, MemoryStore, Store};
use gaggle_base::id::{EntryId, Epoch, Origin, PublicKey, Seq, UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_engine::service::commit::{EntryBatch, Write, WriteId};
use gaggle_engine::service::entry::Entry;
use gaggle_engine::service::kind::Payload;
use gaggle_engine::service::rows::{Rows, Table, Walk};
use gaggle_engine::service::set::{Set, Setting, Subject, Value};

/// Six or seven rows fill a page.
const ROWS: u16 = 6_000;
/// Values of [`Options::plain_rows`].
const PACKED: u64 = 0;
const PLAIN: u64 = u64::MAX;

/// A store that is not in the page cache, or `None` if the file system cannot evict single pages.
fn cold(plain_rows: u64, cached_bytes: u64) -> Option<(LmdbStore, TempDir)> {
    cold_with(plain_rows, cached_bytes, |store| put_numbers(store, 0..ROWS))
}

fn cold_with(plain_rows: u64, cached_bytes: u64, fill: impl Fn(&LmdbStore)) -> Option<(LmdbStore, TempDir)> {
    // The usual temporary folder is often on tmpfs.
    let folder = tempfile::tempdir_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap();
    let options = Options { map: 1 << 26, journal: 0, packed_since: 0, plain_rows, cached_bytes, ..Options::default() };
    let open = || LmdbStore::open_with(folder.path(), &identity(), options).unwrap();
    fill(&open());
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
        let (before, mut left, end) = (store.cached_pages().len(), 1_800, ROWS.to_be_bytes());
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
    let (before, keys) = (store.cached_pages().len(), Vec::from_iter((1_000..5_000).step_by(40).map(u16::to_be_bytes)));
    store.fetch_blocks(keys.iter().map(|key| (Table::Posts, &key[..])));
    wait_until("the blocks were not requested", || store.cached_pages().len() >= before + keys.len());
    assert!(store.cached_pages().len() < before + keys.len() + 20);
}

/// The pages that this thread reads one at a time during some work.
fn waits_during(work: impl FnOnce()) -> u64 {
    let major_faults = || {
        let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
        stat.rsplit(") ").next().unwrap().split(' ').nth(9).unwrap().parse::<u64>().unwrap()
    };
    let before = major_faults();
    work();
    major_faults() - before
}

#[test]
fn scattered_lookups_overlap_and_the_last_pass_sees_every_row() {
    let Some((store, _folder)) = cold(PACKED, 0) else { return };
    let mut passes = Vec::new();
    let mut read = |count: u16| {
        let reader = &mut |rows: &dyn Rows| {
            let keys = (0..count).map(|number| (number * 13).to_be_bytes());
            let found = keys.filter(|key| rows.get(Table::Posts, key).is_some()).count();
            passes.push((found == usize::from(count), rows.version().is_some()));
        };
        waits_during(|| store.read_scattered(reader).unwrap())
    };
    let waits = [10, 400, 400].map(&mut read);
    assert!(waits[1] < 50 && waits[2] == 0, "{waits:?}");
    // Only the first long read runs twice, and its incomplete rows have no version under which a cache could keep them.
    assert_eq!(passes, [(true, true), (false, false), (true, true), (true, true)]);
}

#[test]
fn a_new_process_reads_cached_rows_in_one_pass() {
    let Some((store, folder)) = cold(PACKED, 0) else { return };
    std::fs::read(folder.path().join("store/data.mdb")).unwrap();
    let mut passes = 0;
    let reader = &mut |rows: &dyn Rows| {
        passes += 1;
        (0..ROWS).step_by(100).for_each(|number| _ = rows.get(Table::Posts, &number.to_be_bytes()));
    };
    store.read_scattered(reader).unwrap();
    assert_eq!(passes, 1);
}

/// Commits follows between scattered accounts. Later ones undo or repeat some of the earlier ones.
fn commit_follows(store: &dyn Store, numbers: std::ops::Range<u64>) {
    let origin = Origin { host: "other".parse().unwrap(), incarnation: 1 };
    let user = |number: u64| UserId::of(&PublicKey(*blake3::hash(&number.to_be_bytes()).as_bytes()));
    let entry = |number: u64| {
        let value = if number.is_multiple_of(7) { Value::Off } else { Value::On };
        let payload =
            Payload::Set(Set { setting: Setting::Join, subject: Subject::Person(user(number % 1_000)), value });
        let (id, request) = (EntryId { origin, seq: Seq(number) }, number.to_string().parse().unwrap());
        Entry {
            id,
            hlc: Hlc(number),
            user: user(1_000 + number % 3_000),
            request,
            after: VersionVector::new(),
            payload,
        }
    };
    let entries = numbers.clone().map(|number| entry(number).encode()).collect();
    let held = VersionVector::from_iter([(origin, Seq(numbers.end - 1))]);
    let writes =
        [Write::Batch(EntryBatch { origin, from: Seq(numbers.start), entries }), Write::Truncate(held.clone())];
    let committed = store.commit(Epoch(1), Wall(0), (0..).map(WriteId).zip(writes).collect()).unwrap();
    assert_eq!(committed.store_state.vector, held);
}

#[test]
fn a_large_commit_overlaps_its_reads_and_stores_the_same_rows() {
    let fill = |store: &dyn Store| {
        store.take_epoch(&writer("W1", 1)).unwrap();
        commit_follows(store, 1..6_000);
    };
    let Some((store, _folder)) = cold_with(PACKED, 0, |store| fill(store)) else { return };
    let before = store.cached_pages().len();
    let waits = waits_during(|| commit_follows(&store, 6_000..6_500));
    assert!(waits < 80 && store.cached_pages().len() > before + 200, "{waits} waits");
    let expected = MemoryStore::new();
    fill(&expected);
    commit_follows(&expected, 6_000..6_500);
    Table::ALL.into_iter().for_each(|table| assert!(store.all(table) == expected.all(table), "{table:?}"));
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
