//! Tests of the store on disk: reopening, a full map or disk, damage, another host's folder, and killed processes.
//!
//! To have a process to kill, the test binary starts itself.

use std::io::{BufRead, BufReader, Write as _};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use super::Options;
use super::{
    Epoch, Fenced, HostId, LmdbStore, MAP_BYTES, MemoryStore, OpenError, RowsMut, Store, StoreError, StoreIdentity,
};
use super::{RowStore, Table, ascending, begin, identity, lmdb, requests, writer};
use gaggle_base::time::{Hlc, Wall};
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::replica::trim::RetentionLimits;
use gaggle_engine::service::{Write, WriteId, WriteOutcome};

#[test]
fn the_epoch_survives_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    for epoch in 1..4 {
        let store = lmdb(folder.path());
        assert_eq!(store.take_epoch(&writer("W5", 5)).unwrap().epoch, Epoch(epoch));
    }
}

#[test]
fn a_reader_does_not_see_a_concurrent_commit() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    store.put(Table::Log, &[(b"a", b"1")]).unwrap();
    let (inside_sender, inside) = mpsc::channel();
    let (go_sender, go) = mpsc::channel::<()>();
    let store = &store;
    std::thread::scope(|scope| {
        let writer = scope.spawn(move || {
            store.change(&mut |rows| {
                rows.put(Table::Log, b"a", b"2");
                inside_sender.send(()).unwrap();
                go.recv().unwrap();
                Ok(())
            })
        });
        inside.recv().unwrap();
        // The uncommitted batch is not visible, and does not block readers.
        assert_eq!(store.all(Table::Log), [(b"a".to_vec(), b"1".to_vec())]);
        let mut writer = Some(writer);
        store
            .read(&mut |rows| {
                assert_eq!(rows.get(Table::Log, b"a"), Some(b"1".to_vec()));
                go_sender.send(()).unwrap();
                if let Some(writer) = writer.take() {
                    writer.join().unwrap().unwrap();
                }
                assert_eq!(rows.get(Table::Log, b"a"), Some(b"1".to_vec()));
            })
            .unwrap();
    });
    assert_eq!(store.all(Table::Log), [(b"a".to_vec(), b"2".to_vec())]);
}

#[test]
fn rows_survive_a_restart_in_a_private_folder() {
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("data");
    let store = lmdb(&folder);
    store.put(Table::Users, &[(b"a", b"1")]).unwrap();
    drop(store);
    assert_eq!(std::fs::metadata(&folder).unwrap().permissions().mode() & 0o777, 0o700);
    let store = LmdbStore::open(&folder, &identity()).unwrap();
    assert_eq!(store.all(Table::Users), [(b"a".to_vec(), b"1".to_vec())]);
    store.clear_dead_readers();
}

#[test]
fn a_full_map_refuses_batches_until_there_is_space() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    let value = vec![7; 64 << 10];
    store.put(Table::Log, &[(b"kept", b"1")]).unwrap();
    let mut count = 0u32;
    let full = loop {
        match store.put(Table::Posts, &[(&count.to_be_bytes(), &value)]) {
            Ok(()) => count += 1,
            Err(error) => break error,
        }
        assert!(count < 100);
    };
    assert!(matches!(full, StoreError::Full(_)), "{full:?}");
    let room = |store: &LmdbStore| store.write(|_| Ok(())).unwrap().1.free;
    assert!(room(&store) < 2 * value.len() as u64);
    assert_eq!(store.all(Table::Posts).len(), usize::try_from(count).unwrap());
    assert_eq!(store.all(Table::Log), [(b"kept".to_vec(), b"1".to_vec())]);
    // A batch that runs out of pages halfway is refused as a whole.
    let big = vec![1; MAP_BYTES];
    let outcome = store.put(Table::Log, &[(b"small", b"1"), (b"big", &big), (b"after", b"1")]);
    assert!(matches!(outcome, Err(StoreError::Full(_))), "{outcome:?}");
    assert_eq!(store.all(Table::Log).len(), 1);
    drop(store);
    // Reopening with a larger map provides space.
    let store =
        LmdbStore::open_with(folder.path(), &identity(), Options { map: 2 * MAP_BYTES, ..Options::default() }).unwrap();
    store.put(Table::Posts, &[(&count.to_be_bytes(), &value)]).unwrap();
    // Deleting rows provides space without reopening.
    store
        .change(&mut |rows| {
            (0..count).for_each(|at| rows.delete(Table::Posts, &at.to_be_bytes()));
            Ok(())
        })
        .unwrap();
    store.flush();
    assert!(room(&store) > (MAP_BYTES + value.len()) as u64, "the file keeps its size, and the rows can use it again");
    store.put(Table::Posts, &[(b"again", &value)]).unwrap();
}

/// A process must take an epoch before it can serve even reads.
#[test]
fn a_full_store_still_grants_new_epochs() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    let mut keys = 0u32..;
    for value in [64 << 10, 1 << 10, 1].map(|bytes| vec![7; bytes]) {
        let full = keys.find_map(|key| store.put(Table::Posts, &[(&key.to_be_bytes(), &value)]).err());
        assert!(matches!(full, Some(StoreError::Full(_))), "{full:?}");
    }
    for pid in 1..=10 {
        store.take_epoch(&writer("W5", pid)).unwrap();
    }
}

#[test]
fn a_damaged_row_fails_the_transaction_and_is_noted_for_all_processes() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    store.put(Table::Users, &[(b"a", b"1"), (b"c", b"3")]).unwrap();
    store.put_raw(Table::Users, b"b", b"no checksum");
    store.put_raw(Table::Posts, b"s", b"ab");
    let mut seen = None;
    let outcome = store.read(&mut |rows| {
        seen = Some(ascending(rows, Table::Users, b"", b"").len());
        assert_eq!(rows.get(Table::Users, b"a"), None, "all tables look empty after an error");
    });
    assert_eq!(seen, Some(1));
    let Err(StoreError::Damaged(reason)) = outcome else { panic!("{outcome:?}") };
    assert!(reason.starts_with("damaged row in Users at 62: "), "{reason}");
    assert!(LmdbStore::is_damaged(folder.path()));
    store.put(Table::Log, &[(b"a", b"1")]).unwrap();
    // This row is too short for a checksum. Damage takes precedence over a fence error, which it may have caused.
    let outcome = store.change(&mut |rows| {
        assert_eq!(rows.get(Table::Posts, b"s"), None);
        Err(Fenced { newest: Epoch::ZERO })
    });
    assert!(matches!(outcome, Err(StoreError::Damaged(_))), "{outcome:?}");
}

/// Reading a zeroed page must return an error instead of crashing the process.
#[test]
fn an_emptied_page_is_damage_too() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    store.put(Table::Posts, &[(b"needle", b"1")]).unwrap();
    store.flush();
    let page = rustix::param::page_size();
    drop(store);
    let path = folder.path().join("store/data.mdb");
    let mut bytes = std::fs::read(&path).unwrap();
    bytes.chunks_mut(page).find(|page| page.windows(6).any(|part| part == b"needle")).unwrap().fill(0);
    std::fs::write(path, bytes).unwrap();
    let outcome = lmdb(folder.path()).read(&mut |rows| drop(rows.get(Table::Posts, b"needle")));
    assert!(matches!(outcome, Err(StoreError::Damaged(_))) && LmdbStore::is_damaged(folder.path()), "{outcome:?}");
}

/// Simulates a write that the disk dropped, after which every remaining row still has a valid checksum.
#[test]
fn rows_that_do_not_match_the_digest_are_damage() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    let epoch = store.take_epoch(&writer("W1", 1)).unwrap().epoch;
    store.commit(epoch, Wall(1), [begin(1), requests()].concat()).unwrap();
    assert!(store.verify().unwrap() > 0);
    let (key, _) = store.all(Table::Posts).swap_remove(0);
    let lose = &mut |rows: &mut dyn RowsMut| {
        rows.delete(Table::Posts, &key);
        Ok(())
    };
    store.change(lose).unwrap();
    assert!(matches!(store.verify(), Err(StoreError::Damaged(_))) && LmdbStore::is_damaged(folder.path()));
}

/// No digest covers the log.
#[test]
fn a_gap_in_the_log_is_damage_and_fails_a_backup() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    let epoch = store.take_epoch(&writer("W1", 1)).unwrap().epoch;
    store.commit(epoch, Wall(1), [begin(1), requests()].concat()).unwrap();
    let (key, _) = store.all(Table::Log).swap_remove(0);
    let lose = &mut |rows: &mut dyn RowsMut| {
        rows.delete(Table::Log, &key);
        Ok(())
    };
    store.change(lose).unwrap();
    let backup =
        crate::store::backup::write_backup(&store, &super::formats::identity(), Wall(2), Vec::new(), &|| false);
    assert!(backup.unwrap_err().to_string().contains("missing from the log"));
    assert!(matches!(store.verify(), Err(StoreError::Damaged(_))));
}

/// Building the search index reads every post, and a damaged one must not crash the process.
#[test]
fn a_damaged_post_rejects_indexing_without_failing_the_commit() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    let mark = WriterMark { process: "W1".parse().unwrap(), pid: 1, version: 7 };
    let epoch = store.take_epoch(&mark).unwrap().epoch;
    let commit = |write| store.commit(epoch, Wall(1), vec![(WriteId(1), write)]).unwrap();
    assert!(commit(Write::RaiseVersion(8)).store_state.is_index_due);
    store.put_raw(Table::Posts, &[1; 44], b"no checksum");
    assert!(matches!(commit(Write::Index).outcomes[..], [(WriteId(1), WriteOutcome::Refused(_))]));
}

/// Otherwise every truncation would fail, along with the users' writes in the same transaction.
#[test]
fn truncating_the_log_removes_a_damaged_entry() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    let epoch = store.take_epoch(&writer("W1", 1)).unwrap().epoch;
    store.commit(epoch, Wall(1), begin(1)).unwrap();
    let held = store.commit(epoch, Wall(1), requests()).unwrap().store_state.vector;
    let (key, _) = store.all(Table::Log).swap_remove(5);
    store.put_raw(Table::Log, &key, b"no checksum");
    let cut = store.commit(epoch, Wall(1), vec![(WriteId(1), Write::Truncate(held.clone()))]).unwrap();
    assert_eq!((cut.store_state.cut, store.all(Table::Log)), (held, vec![]));
}

/// A replicated write that needs a damaged row is resent indefinitely. It must not fail the posts in its transaction.
#[test]
fn only_writes_that_need_a_damaged_row_are_rejected() {
    let trim = || Write::Trim(RetentionLimits { since: Hlc::at(Wall(3_000_000)), posts: None, rows_min: 1 });
    let other = MemoryStore::new();
    let epoch = other.take_epoch(&writer("W2", 2)).unwrap().epoch;
    let made = [begin(2), requests(), vec![(WriteId(99), trim())]].concat();
    let made = other.commit(epoch, Wall(2_000_000), made).unwrap().made.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    let epoch = store.take_epoch(&writer("W1", 1)).unwrap().epoch;
    store.commit(epoch, Wall(1), begin(1)).unwrap();
    let mut people = requests();
    let post = people.pop().unwrap();
    store.commit(epoch, Wall(2_000_000), people).unwrap();
    let (key, _) = store.all(Table::Posts).swap_remove(5);
    store.put_raw(Table::Posts, &key, b"no checksum");
    let writes = vec![(WriteId(1), trim()), post, (WriteId(99), Write::Batch(made))];
    let committed = store.commit(epoch, Wall(2_000_000), writes).unwrap();
    let outcomes = committed.outcomes.into_iter().map(|(_, outcome)| outcome).collect::<Vec<_>>();
    use WriteOutcome::{Refused, Request};
    assert!(matches!(outcomes[..], [Refused(_), Request(Ok(_)), Refused(_)]), "{outcomes:?}");
}

#[test]
fn another_cluster_host_or_format_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    drop(lmdb(folder.path()));
    let host: HostId = "two".parse().unwrap();
    for other in [
        StoreIdentity { host, ..identity() },
        StoreIdentity { cluster: "live".to_owned(), ..identity() },
        StoreIdentity { cluster: "test/one".to_owned(), host },
    ] {
        let outcome = LmdbStore::open(folder.path(), &other);
        let Err(OpenError::Foreign { found, wanted, .. }) = outcome else { panic!("{outcome:?}") };
        assert_eq!((found, wanted), ("test/one".to_owned(), other.to_string()));
    }
    lmdb(folder.path()).set_format(4);
    let outcome = LmdbStore::open(folder.path(), &identity());
    assert!(matches!(outcome, Err(OpenError::Newer { found: 4, newest: 3, .. })), "{outcome:?}");
}

#[test]
fn a_folder_that_cannot_be_used_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    std::fs::write(&file, "not a folder").unwrap();
    let outcome = LmdbStore::open(&file, &identity());
    assert!(matches!(outcome, Err(OpenError::Unusable { .. })), "{outcome:?}");
    let place = folder.path().join("garbage/store");
    std::fs::create_dir_all(&place).unwrap();
    std::fs::write(place.join("data.mdb"), vec![b'x'; 16 << 10]).unwrap();
    let outcome = LmdbStore::open(&folder.path().join("garbage"), &identity());
    assert!(matches!(outcome, Err(OpenError::Unusable { .. })), "{outcome:?}");
}

#[test]
fn a_store_that_is_cut_short_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    store.put(Table::Posts, &[(b"a", &[7; 1_000_000])]).unwrap();
    store.flush();
    drop(store);
    let file = std::fs::File::options().write(true).open(folder.path().join("store/data.mdb")).unwrap();
    file.set_len(file.metadata().unwrap().len() / 2).unwrap();
    for outcome in [LmdbStore::open(folder.path(), &identity()), LmdbStore::open_existing(folder.path(), &identity())] {
        let Err(OpenError::Unusable { reason, .. }) = outcome else { panic!("{outcome:?}") };
        assert!(reason.contains("is truncated"), "{reason}");
    }
}

#[test]
fn a_store_without_its_tables_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    lmdb(folder.path()).put(Table::Posts, &[(b"a", b"1")]).unwrap();
    std::fs::write(folder.path().join("store/data.mdb"), "").unwrap();
    let outcome = LmdbStore::open(folder.path(), &identity());
    assert!(
        matches!(&outcome, Err(OpenError::Unusable { reason, .. }) if reason.contains("data.mdb is missing")),
        "{outcome:?}"
    );
    std::fs::remove_file(folder.path().join("store/data.mdb")).unwrap();
    assert!(LmdbStore::exists(folder.path()), "or `doctor` would say that there is no data yet");
}

/// The reader may be root, and the host's processes could not use a lock file that root owns.
#[test]
fn a_reader_creates_no_lock_file() {
    let folder = tempfile::tempdir().unwrap();
    lmdb(folder.path()).put(Table::Posts, &[(b"a", b"1")]).unwrap();
    let lock = folder.path().join("store/lock.mdb");
    std::fs::remove_file(&lock).unwrap();
    assert!(LmdbStore::open_existing(folder.path(), &identity()).is_err() && !lock.exists());
}

#[test]
fn a_store_without_its_journal_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    drop(lmdb(folder.path()));
    std::fs::remove_file(folder.path().join("store/journal")).unwrap();
    let outcome = LmdbStore::open(folder.path(), &identity());
    assert!(matches!(outcome, Err(OpenError::Unusable { .. })), "{outcome:?}");
}

#[test]
fn a_replaced_folder_is_not_written() {
    let parent = tempfile::tempdir().unwrap();
    for left in [None, Some("data.mdb"), Some("lock.mdb"), Some("journal")] {
        let folder = parent.path().join(left.unwrap_or("moved"));
        let store = lmdb(&folder);
        store.put(Table::Users, &[(b"a", b"1")]).unwrap();
        match left {
            None => std::fs::rename(&folder, parent.path().join("elsewhere")).unwrap(),
            Some(file) => {
                // A copy has the same bytes, but is another file.
                let path = folder.join("store").join(file);
                std::fs::copy(&path, path.with_extension("copy")).unwrap();
                std::fs::rename(path.with_extension("copy"), &path).unwrap();
            }
        }
        let outcome = store.put(Table::Users, &[(b"b", b"2")]);
        let Err(StoreError::Failed(reason)) = outcome else { panic!("{outcome:?}") };
        assert!(reason.contains("replaced"), "{reason}");
        assert_eq!(store.all(Table::Users).len(), 1);
    }
}

/// Needs a file system of a few MiB, for example `unshare -rm sh -c 'mount -t tmpfs -o size=3m none /mnt &&
/// GAGGLE_SUITE_FOLDER=/mnt cargo test -- --ignored full_disk'`.
#[test]
#[ignore = "needs a small file system"]
fn a_full_disk_refuses_writes_until_there_is_space() {
    let folder = std::env::var_os(CHILD_FOLDER).expect("GAGGLE_SUITE_FOLDER");
    let folder = Path::new(&folder);
    let filler = folder.join("filler");
    let store = LmdbStore::open(&folder.join("data"), &identity()).unwrap();
    store.put(Table::Log, &[(b"kept", b"1")]).unwrap();
    for value_bytes in [100, 5_000, 300_000] {
        let mut file = std::fs::File::create(&filler).unwrap();
        while file.write_all(&[0; 512]).is_ok() {
            // Do not fill a large disk by mistake.
            assert!(file.metadata().unwrap().len() < 64 << 20);
        }
        let value = vec![7; value_bytes];
        let full = (0..20_000u32).find_map(|at| store.put(Table::Posts, &[(&at.to_be_bytes(), &value)]).err());
        assert!(matches!(full, Some(StoreError::Full(_))), "{full:?}");
        println!("{value_bytes}: {full:?}");
        assert_eq!(store.all(Table::Log), [(b"kept".to_vec(), b"1".to_vec())]);
        // With a sparse lock file, SIGBUS would kill this process here.
        read_nested(&store, 300);
        drop(file);
        std::fs::remove_file(&filler).unwrap();
        store.put(Table::Posts, &[(b"after", &value)]).unwrap();
        let written = store.all(Table::Posts);
        store
            .change(&mut |rows| {
                written.iter().for_each(|(key, _)| rows.delete(Table::Posts, key));
                Ok(())
            })
            .unwrap();
    }
}

/// Holds this many read transactions at once.
fn read_nested(store: &LmdbStore, count: usize) {
    if count > 0 {
        store.read(&mut |_| read_nested(store, count - 1)).unwrap();
    }
}

/// The environment variable that names a child process's folder.
pub(super) const CHILD_FOLDER: &str = "GAGGLE_SUITE_FOLDER";
/// What a child prints before each number that it reports.
pub(super) const CHILD_MARK: &str = "suite-child ";

/// Not a test: commits until it is killed.
#[test]
#[ignore = "run by other tests, as their child"]
fn child_that_commits() {
    let Some(folder) = std::env::var_os(CHILD_FOLDER) else { return };
    let store = lmdb(Path::new(&folder));
    for count in 0..u64::MAX {
        let bytes = count.to_be_bytes();
        let put = |rows: &mut dyn RowsMut| {
            rows.put(Table::Meta, b"count", &bytes);
            rows.put(Table::Users, &(count % 64).to_be_bytes(), &bytes);
            Ok(())
        };
        store.change(&mut { put }).unwrap();
        println!("\n{CHILD_MARK}{count}");
    }
}

/// Not a test: holds the write lock until it is killed.
#[test]
#[ignore = "run by other tests, as their child"]
fn child_that_holds_the_lock() {
    let Some(folder) = std::env::var_os(CHILD_FOLDER) else { return };
    let store = lmdb(Path::new(&folder));
    let hold = store.change(&mut |rows| {
        rows.put(Table::Users, b"half", b"done");
        println!("\n{CHILD_MARK}0");
        std::thread::sleep(Duration::from_secs(60));
        Err(Fenced { newest: Epoch::ZERO })
    });
    drop(hold);
}

/// Not a test: holds a read transaction until it is killed.
#[test]
#[ignore = "run by other tests, as their child"]
fn child_that_reads() {
    let Some(folder) = std::env::var_os(CHILD_FOLDER) else { return };
    let store = LmdbStore::open_existing(Path::new(&folder), &identity()).unwrap();
    let reading = store.read(&mut |_| {
        println!("\n{CHILD_MARK}0");
        std::thread::sleep(Duration::from_secs(60));
    });
    drop(reading);
}

/// Starts a child and waits until it has reported a number at least this high.
pub(super) fn start_child(name: &str, folder: &Path, reached: u64) -> (Child, BufReader<std::process::ChildStdout>) {
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", &format!("store::suite::{name}"), "--ignored", "--nocapture"])
        .env(CHILD_FOLDER, folder)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut out = BufReader::new(child.stdout.take().unwrap());
    while reported(&mut out).expect("the child ended early") < reached {}
    (child, out)
}

/// The next number that a child reports.
pub(super) fn reported(out: &mut impl BufRead) -> Option<u64> {
    loop {
        let mut line = String::new();
        if out.read_line(&mut line).unwrap() == 0 {
            return None;
        }
        if let Some(number) = line.strip_prefix(CHILD_MARK) {
            // The kill may have truncated the last line.
            return number.strip_suffix('\n')?.parse().ok();
        }
    }
}

#[test]
fn a_killed_writer_leaves_whole_batches_and_releases_the_lock() {
    let folder = tempfile::tempdir().unwrap();
    let store = lmdb(folder.path());
    for round in 0..3 {
        let (mut child, mut out) = start_child("on_disk::child_that_commits", folder.path(), 20 + round);
        child.kill().unwrap();
        child.wait().unwrap();
        let mut acknowledged = 20 + round;
        while let Some(number) = reported(&mut out) {
            acknowledged = number;
        }
        store.clear_dead_readers();
        let mut count = None;
        store
            .read(&mut |rows| {
                let bytes = rows.get(Table::Meta, b"count").unwrap();
                count = Some(u64::from_be_bytes(bytes.try_into().unwrap()));
            })
            .unwrap();
        let count = count.unwrap();
        assert!(count >= acknowledged, "acknowledged {acknowledged}, stored {count}");
        store
            .read(&mut |rows| {
                let row = rows.get(Table::Users, &(count % 64).to_be_bytes());
                assert_eq!(row, Some(count.to_be_bytes().to_vec()), "both rows of a batch, or neither");
            })
            .unwrap();
        store.put(Table::Log, &[(b"after", b"the lock is free")]).unwrap();
    }
}

#[test]
fn a_store_can_be_opened_and_read_while_the_write_lock_is_held() {
    let folder = tempfile::tempdir().unwrap();
    drop(lmdb(folder.path()));
    let (mut child, _out) = start_child("on_disk::child_that_holds_the_lock", folder.path(), 0);
    let store = lmdb(folder.path());
    assert!(store.all(Table::Users).is_empty());
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| store.put(Table::Users, &[(b"next", b"1")]));
        std::thread::sleep(Duration::from_millis(50));
        assert!(!writer.is_finished(), "the lock is held");
        child.kill().unwrap();
        child.wait().unwrap();
        writer.join().unwrap().unwrap();
    });
    assert_eq!(store.all(Table::Users), [(b"next".to_vec(), b"1".to_vec())]);
}

#[test]
fn freed_pages_are_used_again_after_a_reader_was_killed() {
    let folder = tempfile::tempdir().unwrap();
    let store = LmdbStore::open(folder.path(), &identity()).unwrap();
    let value = vec![7; 1 << 20];
    store.put(Table::Posts, &[(b"a", &value)]).unwrap();
    let (mut child, _out) = start_child("on_disk::child_that_reads", folder.path(), 0);
    child.kill().unwrap();
    child.wait().unwrap();
    let size = || std::fs::metadata(folder.path().join("store/data.mdb")).unwrap().len();
    for _ in 0..64 {
        store.put(Table::Posts, &[(b"a", &value)]).unwrap();
    }
    assert!(size() < gaggle_base::limits::STALE_READER_GROWTH_MAX + (8 << 20), "{}", size());
}

#[test]
fn a_reader_creates_no_store() {
    let folder = tempfile::tempdir().unwrap();
    let host = folder.path().join("host");
    let outcome = LmdbStore::open_existing(&host, &identity());
    assert!(matches!(outcome, Err(OpenError::Unusable { .. })), "{outcome:?}");
    assert!(!host.exists());
}
