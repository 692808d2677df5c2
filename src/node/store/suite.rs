//! The tests that every store must pass. `on_disk.rs` has those that need a disk, `formats.rs` those of the disk
//! format, `early.rs` those of the migration, `cache.rs` those of the cache, `packed.rs` those of blocks.

mod cache;
mod cloning;
mod damage;
mod early;
pub(super) mod formats;
mod long_reads;
mod on_disk;
mod packed;
mod paging;

use std::collections::BTreeMap;
use std::path::Path;

use proptest::prelude::*;

use super::lmdb::Options;
use super::*;
use gaggle_base::id::{Epoch, HostId, Origin, ProcessId, PublicKey, UserId};
use gaggle_base::time::Wall;
use gaggle_engine::dispatch::admission::OperationRequest;
use gaggle_engine::replica::commit::Fenced;
use gaggle_engine::replica::meta::{StoreDisk, StoreState, WriterMark};
use gaggle_engine::replica::rows::{Rows, RowsMut, Table, Walk};
use gaggle_engine::service;
use gaggle_engine::service::{Write, WriteId, WriteOutcome};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;

/// Direct access to the rows of a store.
trait RowStore: Store {
    fn change(&self, batch: &mut dyn FnMut(&mut dyn RowsMut) -> Result<(), Fenced>) -> Result<(), StoreError>;

    fn put(&self, table: Table, rows: &[(&[u8], &[u8])]) -> Result<(), StoreError> {
        self.change(&mut |view| {
            rows.iter().for_each(|(key, value)| view.put(table, key, value));
            Ok(())
        })
    }

    fn all(&self, table: Table) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut found = Vec::new();
        self.read(&mut |rows| found = ascending(rows, table, b"", b"")).unwrap();
        found
    }
}

impl RowStore for MemoryStore {
    fn change(&self, batch: &mut dyn FnMut(&mut dyn RowsMut) -> Result<(), Fenced>) -> Result<(), StoreError> {
        self.write(batch).map(|_| ())
    }
}

impl RowStore for LmdbStore {
    fn change(&self, batch: &mut dyn FnMut(&mut dyn RowsMut) -> Result<(), Fenced>) -> Result<(), StoreError> {
        self.write(batch).map(|_| ())
    }
}

type Found = Vec<(Vec<u8>, Vec<u8>)>;

fn ascending(rows: &dyn Rows, table: Table, from: &[u8], to: &[u8]) -> Found {
    let mut found = Vec::new();
    rows.ascend(table, from, to, &mut |key, value| {
        found.push((key.to_vec(), value.to_vec()));
        Walk::On
    });
    found
}

fn descending(rows: &dyn Rows, table: Table, from: &[u8], to: &[u8]) -> Found {
    let mut found = Vec::new();
    rows.descend(table, from, to, &mut |key, value| {
        found.push((key.to_vec(), value.to_vec()));
        Walk::On
    });
    found
}

fn identity() -> StoreIdentity {
    StoreIdentity { cluster: "test".to_owned(), host: "one".parse().unwrap() }
}

/// A few MiB: enough for these tests, and quick to fill.
const MAP_BYTES: usize = 4 << 20;

/// Of these journals, one never has room, one is full after a few commits, and one takes all.
const JOURNALS: [usize; 3] = [0, 100, 256 << 10];

fn lmdb(folder: &Path) -> LmdbStore {
    let options = Options { map: MAP_BYTES, journal: JOURNALS[2], journal_since: 0, ..Options::default() };
    LmdbStore::open_with(folder, &identity(), options).unwrap()
}

/// A store that packs nearly all rows that leave the journal.
fn with_journal(folder: &Path, journal: usize) -> LmdbStore {
    let options =
        Options { map: MAP_BYTES, journal, journal_since: 0, packed_since: 0, plain_rows: 1, cached_bytes: 0 };
    LmdbStore::open_with(folder, &identity(), options).unwrap()
}

/// Runs a test over every store.
fn each(test: fn(&dyn RowStore)) {
    test(&MemoryStore::new());
    for journal in JOURNALS {
        let folder = tempfile::tempdir().unwrap();
        test(&with_journal(folder.path(), journal));
    }
}

#[test]
fn rows_are_written_read_and_deleted() {
    each(|store| {
        store.put(Table::Users, &[(b"a", b"1"), (b"b", b""), (b"a", b"2")]).unwrap();
        store.put(Table::Posts, &[(b"a", b"other table")]).unwrap();
        store
            .read(&mut |rows| {
                assert_eq!(rows.get(Table::Users, b"a"), Some(b"2".to_vec()));
                assert_eq!(rows.get(Table::Users, b"b"), Some(Vec::new()));
                assert_eq!(rows.get(Table::Users, b"c"), None);
                assert_eq!(rows.get(Table::Users, b""), None);
            })
            .unwrap();
        store
            .change(&mut |rows| {
                rows.delete(Table::Users, b"a");
                rows.delete(Table::Users, b"never there");
                rows.delete(Table::Users, b"");
                Ok(())
            })
            .unwrap();
        assert_eq!(store.all(Table::Users), [(b"b".to_vec(), Vec::new())]);
        assert_eq!(store.all(Table::Posts), [(b"a".to_vec(), b"other table".to_vec())]);
    });
}

#[test]
fn walks_stay_within_their_bounds() {
    each(|store| {
        let keys: [&[u8]; 5] = [b"a", b"b", b"b\0", b"c", b"\xff\xff"];
        store.put(Table::Log, &keys.map(|key| (key, key))).unwrap();
        // A walk must not continue into the next table.
        store.put(Table::Meta, &[(b"x", b"meta")]).unwrap();
        store.put(Table::Users, &[(b"x", b"users")]).unwrap();
        let cases: [(&[u8], &[u8], &[usize]); 9] = [
            (b"", b"", &[0, 1, 2, 3, 4]),
            (b"b", b"", &[1, 2, 3, 4]),
            (b"", b"b", &[0]),
            (b"b", b"c", &[1, 2]),
            (b"a\0", b"bz", &[1, 2]),
            (b"b", b"b", &[]),
            (b"c", b"a", &[]),
            (b"\xff\xff\xff", b"", &[]),
            (b"d", b"e", &[]),
        ];
        for (from, to, places) in cases {
            let mut wanted: Found = places.iter().map(|at| (keys[*at].to_vec(), keys[*at].to_vec())).collect();
            store.read(&mut |rows| assert_eq!(ascending(rows, Table::Log, from, to), wanted)).unwrap();
            wanted.reverse();
            store.read(&mut |rows| assert_eq!(descending(rows, Table::Log, from, to), wanted)).unwrap();
        }
    });
}

#[test]
fn walks_cover_a_table_of_many_pages() {
    each(|store| {
        let key = |number: u32| (2 * number).to_be_bytes();
        store
            .change(&mut |rows| {
                (0..3_000).for_each(|number| rows.put(Table::Posts, &key(number), &[7; 40]));
                Ok(())
            })
            .unwrap();
        for (from, to) in
            [(0, 6_000), (0, 9_000), (1, 2), (2_999, 3_333), (5_998, 5_999), (5_999, 9_000), (7_000, 8_000)]
        {
            let low = u32::to_be_bytes(from);
            let high = u32::to_be_bytes(to);
            let mut wanted: Vec<_> = (0..3_000).map(key).filter(|key| (low..high).contains(key)).collect();
            let keys = |found: Found| -> Vec<Vec<u8>> { found.into_iter().map(|(key, _)| key).collect() };
            store.read(&mut |rows| assert_eq!(keys(ascending(rows, Table::Posts, &low, &high)), wanted)).unwrap();
            wanted.reverse();
            store.read(&mut |rows| assert_eq!(keys(descending(rows, Table::Posts, &low, &high)), wanted)).unwrap();
        }
    });
}

/// A request may ask for a key that is longer than LMDB accepts.
#[test]
fn a_key_that_is_too_long_is_not_found() {
    each(|store| {
        let longest = [b'n'; 511];
        let long = [b'n'; 512];
        let longer = [b'n'; 5_000];
        store.put(Table::Names, &[(b"a", b"1"), (&longest, b"2"), (b"z", b"3")]).unwrap();
        let cases: [(&[u8], &[u8], usize); 8] = [
            (&long, b"", 1),
            (b"", &long, 2),
            (&longest, &long, 1),
            (&long, &longer, 0),
            (b"b", &longer, 1),
            (&longest, b"", 2),
            (b"", &longest, 1),
            (&long, b"nz", 0),
        ];
        store
            .read(&mut |rows| {
                assert_eq!(rows.get(Table::Names, &longest), Some(b"2".to_vec()));
                assert_eq!(rows.get(Table::Names, &long), None);
                for (from, to, count) in cases {
                    assert_eq!(ascending(rows, Table::Names, from, to).len(), count);
                    assert_eq!(descending(rows, Table::Names, from, to).len(), count);
                }
            })
            .unwrap();
        store
            .change(&mut |rows| {
                rows.delete(Table::Names, &longer);
                Ok(())
            })
            .unwrap();
    });
}

#[test]
fn a_visitor_can_stop_a_walk_and_read_other_rows() {
    each(|store| {
        store.put(Table::Log, &[(b"a", b"1"), (b"b", b"2"), (b"c", b"3")]).unwrap();
        store
            .read(&mut |rows| {
                let mut seen = Vec::new();
                let mut visit = |key: &[u8], _: &[u8]| {
                    seen.push(rows.get(Table::Log, key).unwrap());
                    if seen.len() == 2 { Walk::Stop } else { Walk::On }
                };
                rows.ascend(Table::Log, b"", b"", &mut visit);
                assert_eq!(seen, [b"1", b"2"]);
                let mut last = None;
                rows.descend(Table::Log, b"", b"", &mut |key, _| {
                    last = Some(key.to_vec());
                    Walk::Stop
                });
                assert_eq!(last, Some(b"c".to_vec()));
            })
            .unwrap();
    });
}

#[test]
fn a_batch_sees_its_own_changes() {
    each(|store| {
        store.put(Table::Log, &[(b"a", b"1"), (b"b", b"2")]).unwrap();
        store
            .change(&mut |rows| {
                rows.put(Table::Log, b"c", b"3");
                rows.delete(Table::Log, b"a");
                assert_eq!(rows.get(Table::Log, b"c"), Some(b"3".to_vec()));
                assert_eq!(rows.get(Table::Log, b"a"), None);
                assert_eq!(ascending(rows, Table::Log, b"", b"").len(), 2);
                assert_eq!((rows.count(Table::Log), rows.count(Table::Posts)), (2, 0));
                rows.put(Table::Log, b"c", b"4");
                rows.delete(Table::Log, b"never there");
                assert_eq!(rows.count(Table::Log), 2, "the count is unchanged");
                rows.delete(Table::Log, b"b");
                assert_eq!(rows.count(Table::Log), 1);
                rows.put(Table::Log, b"b", b"2");
                assert_eq!(descending(rows, Table::Log, b"", b"")[0].0, b"c");
                Ok(())
            })
            .unwrap();
    });
}

#[test]
fn a_fenced_batch_changes_nothing() {
    each(|store| {
        store.put(Table::Users, &[(b"a", b"1"), (b"b", b"2")]).unwrap();
        let before = store.all(Table::Users);
        let outcome = store.change(&mut |rows| {
            rows.put(Table::Users, b"a", b"changed");
            rows.put(Table::Users, b"a", b"changed twice");
            rows.put(Table::Users, b"c", b"new");
            rows.delete(Table::Users, b"c");
            rows.delete(Table::Users, b"b");
            Err(Fenced { newest: Epoch(7) })
        });
        assert!(matches!(outcome, Err(StoreError::Fenced(Fenced { newest: Epoch(7) }))), "{outcome:?}");
        assert_eq!(store.all(Table::Users), before);
        store.put(Table::Users, &[(b"d", b"after")]).unwrap();
        assert_eq!(store.all(Table::Users).len(), 3);
    });
}

fn writer(process: &str, pid: u32) -> WriterMark {
    let process: ProcessId = process.parse().unwrap();
    WriterMark { process, pid, version: 1 }
}

fn store_state(store: &dyn RowStore) -> StoreState {
    let mut found = None;
    store.read(&mut |rows| found = Some(service::store_state(rows))).unwrap();
    found.unwrap()
}

fn begin(incarnation: u32) -> Vec<(WriteId, Write)> {
    vec![(WriteId(incarnation.into()), Write::SetOrigin(Origin { host: identity().host, incarnation }))]
}

#[test]
fn a_deposed_writer_commits_nothing() {
    each(|store| {
        let first = store.take_epoch(&writer("W5", 5)).unwrap();
        let committed = store.commit(first.epoch, Wall(1), begin(1)).unwrap();
        assert_eq!(committed.outcomes, [(WriteId(1), WriteOutcome::Done)]);
        assert_eq!(committed.store_state.origin.unwrap().incarnation, 1);
        let second = store.take_epoch(&writer("W6", 6)).unwrap();
        assert_eq!((first.epoch, second.epoch), (Epoch(1), Epoch(2)));
        assert!(second.disk.used > 0);
        let before = (store_state(store), store.all(Table::Meta));
        let outcome = store.commit(first.epoch, Wall(2), begin(2));
        assert!(matches!(outcome, Err(StoreError::Fenced(Fenced { newest })) if newest == second.epoch), "{outcome:?}");
        // Nor does a writer with an epoch that nobody took.
        let outcome = store.commit(second.epoch.next(), Wall(2), begin(2));
        assert!(matches!(outcome, Err(StoreError::Fenced(_))), "{outcome:?}");
        assert_eq!((store_state(store), store.all(Table::Meta)), before);
        let committed = store.commit(second.epoch, Wall(3), begin(3)).unwrap();
        assert_eq!(committed.store_state.origin.unwrap().incarnation, 3);
        assert_eq!(store_state(store), StoreState { disk: StoreDisk::default(), ..committed.store_state });
    });
}

/// A registration and 25 posts, each requested twice.
fn requests() -> Vec<(WriteId, Write)> {
    let ops = std::iter::once(Operation::register("ann".parse().unwrap()))
        .chain((0..50).map(|count| Operation::post(format!("post {}", count / 2 * 2).parse().unwrap())));
    let request = |(count, op): (u64, Operation)| {
        let id = format!("request-{}", if count > 0 { (count - 1) / 2 + 1 } else { 0 }).parse().unwrap();
        (WriteId(count), Write::Operation(OperationRequest::from_parts(PublicKey([7; 32]), id, op, Default::default())))
    };
    (0..).zip(ops).map(request).collect()
}

/// A key that is too long would end the process, and that of the next primary, to which the client repeats the request.
#[test]
fn the_longest_that_people_can_write_fits_into_keys() {
    each(|store| {
        let epoch = store.take_epoch(&writer("W5", 5)).unwrap().epoch;
        store.commit(epoch, Wall(1), begin(1)).unwrap();
        let id = |letter: &str| letter.repeat(64).parse().unwrap();
        let post = PostId { author: UserId::of(&PublicKey([7; 32])), request: id("a") };
        // A small letter that takes four bytes.
        let letters = |count| "𐐨".repeat(count);
        let text = format!("#{} #{} @{}~{}", letters(100), letters(300), "a".repeat(32), "0".repeat(500));
        let tag = RecordKey::Tag(letters(100).parse().unwrap());
        let ops = [
            ("r", Operation::register("a".repeat(32).parse().unwrap())),
            ("a", Operation::post(text.parse().unwrap())),
            ("b", Operation::reply(post.clone(), text.parse().unwrap())),
            ("c", Operation::set_post(Collection::Like, post, Value::On)),
            ("d", Operation::Record(Record { collection: Collection::FollowTag, key: tag, value: Value::On })),
        ];
        for (letter, op) in ops {
            let write = OperationRequest::from_parts(PublicKey([7; 32]), id(letter), op, Default::default());
            let committed = store.commit(epoch, Wall(2_000_000), vec![(WriteId(1), Write::Operation(write))]).unwrap();
            assert!(matches!(committed.outcomes[0].1, WriteOutcome::Request(Ok(_))), "{committed:?}");
        }
    });
}

#[test]
fn all_stores_give_the_same_results() {
    let mut answers = Vec::new();
    let folder = tempfile::tempdir().unwrap();
    let stores: [&dyn RowStore; 2] = [&MemoryStore::new(), &lmdb(folder.path())];
    for store in stores {
        let epoch = store.take_epoch(&writer("W5", 5)).unwrap().epoch;
        store.commit(epoch, Wall(1), begin(1)).unwrap();
        let mut committed = store.commit(epoch, Wall(2_000_000), requests()).unwrap();
        assert!(
            committed.outcomes.iter().all(|(_, wrote)| matches!(wrote, WriteOutcome::Request(Ok(_)))),
            "{committed:?}"
        );
        assert_eq!(committed.store_state.entries, 26);
        assert!(committed.store_state.disk.used > 0);
        committed.store_state.disk = StoreDisk::default();
        assert_eq!(store_state(store), committed.store_state);
        let tables: Vec<_> = Table::ALL.into_iter().map(|table| store.all(table)).collect();
        answers.push((committed, tables));
    }
    assert_eq!(answers[0], answers[1]);
}

#[derive(Debug, Clone)]
enum Step {
    Put(u8, u8),
    Delete(u8),
}

/// Batches of steps, and whether each is fenced at its end.
fn batches() -> impl Strategy<Value = Vec<(Vec<Step>, bool)>> {
    let step = prop_oneof![
        3 => (0..12u8, any::<u8>()).prop_map(|(key, value)| Step::Put(key, value)),
        1 => (0..12u8).prop_map(Step::Delete),
    ];
    proptest::collection::vec((proptest::collection::vec(step, 0..8), proptest::bool::weighted(0.2)), 0..10)
}

fn apply(steps: &[Step], mut put: impl FnMut(u8, Option<u8>)) {
    for step in steps {
        match step {
            Step::Put(key, value) => put(*key, Some(*value)),
            Step::Delete(key) => put(*key, None),
        }
    }
}

fn run(rows: &mut dyn RowsMut, steps: &[Step]) {
    apply(steps, |key, value| {
        match value {
            Some(value) => rows.put(Table::Settings, &[key], &[value]),
            None => rows.delete(Table::Settings, &[key]),
        }
        assert_eq!(rows.count(Table::Settings), ascending(rows, Table::Settings, b"", b"").len() as u64);
    });
}

fn model_rows(model: &BTreeMap<u8, u8>, from: u8, to: u8) -> Found {
    model.iter().filter(|(key, _)| (from..to).contains(*key)).map(|(key, value)| (vec![*key], vec![*value])).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn every_store_behaves_like_a_sorted_map(batches in batches(), from in 0..12u8, to in 0..12u8) {
        let folder = tempfile::tempdir().unwrap();
        let on_disk = JOURNALS.map(|bytes| with_journal(&folder.path().join(bytes.to_string()), bytes));
        let mut stores: Vec<Box<dyn RowStore>> = vec![Box::new(MemoryStore::new())];
        stores.extend(on_disk.into_iter().map(|store| Box::new(store) as Box<dyn RowStore>));
        let mut model = BTreeMap::new();
        for (steps, fenced) in &batches {
            for store in &stores {
                let outcome = store.change(&mut |rows| {
                    run(rows, steps);
                    if *fenced { Err(Fenced { newest: Epoch(1) }) } else { Ok(()) }
                });
                assert_eq!(outcome.is_err(), *fenced);
            }
            if !fenced {
                apply(steps, |key, value| match value {
                    Some(value) => drop(model.insert(key, value)),
                    None => drop(model.remove(&key)),
                });
            }
        }
        let mut wanted = model_rows(&model, from, to);
        for store in &stores {
            store.read(&mut |rows| assert_eq!(rows.count(Table::Settings), model.len() as u64)).unwrap();
            store.read(&mut |rows| assert_eq!(ascending(rows, Table::Settings, &[from], &[to]), wanted)).unwrap();
        }
        wanted.reverse();
        for store in &stores {
            store.read(&mut |rows| assert_eq!(descending(rows, Table::Settings, &[from], &[to]), wanted)).unwrap();
        }
    }
}
