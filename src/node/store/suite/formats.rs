//! This version reads the data of every released disk format.
//!
//! For each format, `tests/formats/disk-N.txt` has one host's store as text: what people see, and each row in hex with
//! its checksum. The tests make a data folder from it, open, read and write it. From format 2, a line is a row of an LMDB
//! database, so it can be a block of packed rows.
//!
//! Formats 1 and 3 must also equal, byte for byte, what this version writes. If it does not, the disk format has
//! changed: add a new number and a new file, and keep reading the old ones. Recorded files never change.

use gaggle_protocol::model::requests::query::PostsQuery;
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;

use super::{Options, RowStore};
use crate::store::lmdb::FORMAT;
use crate::store::{LmdbStore, Packing, Store, StoreIdentity};
use gaggle_base::id::{EntryId, Epoch, Origin, PublicKey, Seq, UserId, VersionVector};
use gaggle_base::time::{DAY, Hlc, Wall, micros};
use gaggle_base::topology::Readers;
use gaggle_engine::dispatch::admission::OperationRequest;
use gaggle_engine::dispatch::query::QueryRequest;
use gaggle_engine::replica::digest::digest_of;
use gaggle_engine::replica::log::EntryBatch;
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::replica::rows::{Rows, RowsMut, Table};
use gaggle_engine::replica::trim::RetentionLimits;
use gaggle_engine::service;
use gaggle_engine::service::{Write, WriteId, WriteOutcome};
use gaggle_engine::social::tables::schema::Entry;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{ListPart, Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::account::Register;

pub(super) fn open(folder: &Path) -> LmdbStore {
    LmdbStore::open(folder, &identity()).unwrap()
}

pub(super) fn identity() -> StoreIdentity {
    StoreIdentity { cluster: "lenss".into(), host: "lenss3".parse().unwrap() }
}

fn key(number: u8) -> PublicKey {
    PublicKey([number; 32])
}

fn origin(host: &str) -> Origin {
    Origin { host: host.parse().unwrap(), incarnation: 7 }
}

pub(super) fn mark() -> WriterMark {
    WriterMark { process: "W5".parse().unwrap(), pid: 5, version: 1 }
}

pub(super) fn commit(store: &LmdbStore, epoch: Epoch, wall: u64, write: Write) {
    let committed = store.commit(epoch, Wall(wall), vec![(WriteId(1), write)]).unwrap();
    let (_, wrote) = &committed.outcomes[0];
    assert!(matches!(wrote, WriteOutcome::Done | WriteOutcome::Request(Ok(_))), "{wrote:?}");
}

pub(super) fn ask(number: u8, id: &str, op: Operation) -> Write {
    Write::Operation(OperationRequest::from_parts(key(number), id.parse().unwrap(), op, Default::default()))
}

/// Entries of another host. One claims a name that is taken here.
fn foreign() -> EntryBatch {
    let origin = origin("lenss4");
    let ops = [
        Payload::Register(Register { key: key(3), name: "ANN".parse().unwrap() }),
        Payload::Post(Post::from_parts("from the other side".parse().unwrap(), Default::default())),
        Payload::Record(Record {
            collection: Collection::Follow,
            key: RecordKey::Account(UserId::of(&key(1))),
            value: Value::On,
        }),
    ];
    let entries = ops.into_iter().zip(1..).map(|(op, seq)| {
        let id = EntryId { origin, seq: Seq(seq) };
        let hlc = Hlc::at(Wall(5_000_000 + seq));
        let request = format!("there-{seq}").parse().unwrap();
        let after = VersionVector::new();
        gaggle_base::convert::encode(&Entry {
            id,
            hlc,
            user: UserId::of(&key(3)),
            request,
            after,
            payload: op,
            backdated: None,
            is_late_act: false,
        })
    });
    EntryBatch { origin, from: Seq(1), entries: entries.collect() }
}

/// Writes every kind of row.
fn fill(store: &LmdbStore) {
    let epoch = store.take_epoch(&mark()).unwrap().epoch;
    let here = origin("lenss3");
    let name = |name: &str| Operation::register(name.parse().unwrap());
    let post = |text: &str| Operation::post(text.parse().unwrap());
    let writes = [
        Write::SetOrigin(here),
        ask(1, "a-1", name("ann")),
        ask(2, "b-1", name("Bob")),
        ask(1, "a-2", Operation::follow("bob")),
        ask(2, "b-2", post("hello, ann: é")),
        ask(2, "b-3", Operation::follow("ann")),
        ask(2, "b-4", Operation::unfollow("ann")),
        Write::Batch(foreign()),
        ask(1, "a-3", post("hello, bob")),
        Write::Truncate([(here, Seq(2))].into_iter().collect()),
    ];
    for (write, number) in writes.into_iter().zip(1..) {
        commit(store, epoch, 1_000_000 * number, write);
    }
    // Rows that remain of removed posts.
    let id = "00000000-0010-7000-8000-000000000000";
    commit(store, epoch, 20_000_000, ask(2, id, Operation::post("an id that is forgotten".parse().unwrap())));
    let day = micros(DAY);
    commit(store, epoch, 8 * day + 10_000_000, ask(1, "a-4", Operation::post("kept".parse().unwrap())));
    let keep = RetentionLimits { since: Hlc::at(Wall(8 * day + 5_000_000)), posts: None, rows_min: 1 };
    commit(store, epoch, 9 * day, Write::Trim(keep));
    store.change(&mut reset_version).unwrap();
}

/// Gives a store the cluster version of the recorded ones, without the local marks that later versions add.
#[expect(clippy::unnecessary_wraps, reason = "it is a batch")]
pub(in crate::store) fn reset_version(rows: &mut dyn RowsMut) -> Result<(), super::Fenced> {
    rows.put(Table::Meta, b"kinds", &[1]);
    rows.delete(Table::Meta, b"m");
    rows.delete(Table::Meta, b"wave rules 3");
    Ok(())
}

/// What people see, as lines of text.
pub(super) fn shown(store: &LmdbStore) -> Vec<String> {
    let mut lines = Vec::new();
    let reader = &mut |rows: &dyn Rows| {
        let store_state = service::store_state(rows);
        assert_eq!(store_state.digest, digest_of(rows), "the digest is that of the rows");
        lines.push(format!("store_state {:?} {:?} {:?}", store_state.epoch, store_state.vector, store_state.cut));
        for number in 1..=3 {
            let user = UserId::of(&key(number));
            let parts = [ListPart::Users, ListPart::Joined, ListPart::JoinedBy];
            let lists = parts.map(|part| Query::Names { part, after: String::new() });
            let timeline = Query::Posts(PostsQuery {
                of: Timeline::Home,
                limit: 20,
                since: None,
                before: None,
                after: None,
                floor: None,
                selection: None,
            });
            for question in lists.into_iter().chain([timeline]) {
                let request = QueryRequest::new(user, question, Readers::Everybody, store_state.vector.clone());
                #[expect(clippy::wildcard_enum_match_arm, reason = "nothing else was asked")]
                let line = match request.evaluate(rows).unwrap() {
                    QueryResponse::Names { names, .. } => format!("person {number} names {names:?}"),
                    QueryResponse::Posts { posts, .. } => {
                        let posts: Vec<_> = posts.iter().map(|post| (&post.author, &post.text)).collect();
                        format!("person {number} posts {posts:?}")
                    }
                    other => panic!("{other:?}"),
                };
                lines.push(line);
            }
        }
    };
    store.read(reader).unwrap();
    lines
}

/// All rows, with their checksums.
pub(super) type Dump = Vec<(Table, Vec<u8>, Vec<u8>)>;

fn to_text(shown: &[String], dump: &Dump) -> String {
    let mut text = String::new();
    for line in shown {
        text += &format!("# {line}\n");
    }
    for (table, key, value) in dump {
        text += &format!("{table:?} {} {}\n", HEXLOWER.encode(key), HEXLOWER.encode(value));
    }
    text
}

pub(super) fn from_text(text: &str) -> (Vec<String>, Dump) {
    let mut shown = Vec::new();
    let mut dump = Dump::new();
    for line in text.lines() {
        if let Some(line) = line.strip_prefix("# ") {
            shown.push(line.to_owned());
            continue;
        }
        let words: Vec<&str> = line.split(' ').collect();
        let table = Table::ALL.into_iter().find(|table| format!("{table:?}") == words[0]).unwrap();
        let bytes = |word: &str| HEXLOWER.decode(word.as_bytes()).unwrap();
        dump.push((table, bytes(words[1]), bytes(words[2])));
    }
    (shown, dump)
}

fn path(format: u32) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../tests/formats/disk-{format}.txt"))
}

#[test]
fn plain_rows_are_written_byte_for_byte() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    fill(&store);
    let shown = shown(&store);
    let dump = store.all_raw();
    let written = to_text(&shown, &dump);
    let recorded = std::fs::read_to_string(path(FORMAT)).unwrap_or_default();
    assert!(
        written == recorded,
        "the disk format has changed (see the top of this file). This build writes:\n{written}"
    );
}

/// Checks what a recorded store shows, and that it takes a post.
fn check_recorded(folder: &Path, expected: &[String]) {
    let store = open(folder);
    assert_eq!(shown(&store), expected);
    let epoch = store.take_epoch(&mark()).unwrap().epoch;
    commit(&store, epoch, 90 << 32, ask(1, "new", Operation::post("and on".parse().unwrap())));
    let last = shown(&store);
    assert!(last.iter().any(|line| line.starts_with("person 1 posts") && line.contains("and on")), "{last:#?}");
}

#[test]
fn format_1_can_be_read_and_written() {
    let (expected, dump) = from_text(&std::fs::read_to_string(path(1)).unwrap());
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    dump.iter().for_each(|(table, key, value)| store.put_raw(*table, key, value));
    drop(store);
    check_recorded(folder.path(), &expected);
}

#[test]
fn packed_rows_are_written_byte_for_byte() {
    let folder = tempfile::tempdir().unwrap();
    let options = Options { journal: 0, packed_since: 0, plain_rows: 0, ..Options::default() };
    let store = LmdbStore::open_with(folder.path(), &identity(), options).unwrap();
    fill(&store);
    let line =
        |(db, key, row): (_, Vec<u8>, Vec<u8>)| format!("{db} {} {}\n", HEXLOWER.encode(&key), HEXLOWER.encode(&row));
    let written: String = store.dump_databases().into_iter().map(line).collect();
    let recorded = std::fs::read_to_string(path(3)).unwrap_or_default();
    assert!(written == recorded, "the disk format has changed. This build writes:\n{written}");
}

/// The recorded store of a format with blocks.
fn recorded(folder: &Path, format: u32) -> LmdbStore {
    let row = |line: &str| {
        let words = Vec::from_iter(line.split(' '));
        let bytes = |word: &str| HEXLOWER.decode(word.as_bytes()).unwrap();
        (words[0].parse().unwrap(), bytes(words[1]), bytes(words[2]))
    };
    let store = open(folder);
    store.load_databases(&Vec::from_iter(std::fs::read_to_string(path(format)).unwrap().lines().map(row)));
    store
}

/// All files were recorded from the same writes.
#[test]
fn formats_2_and_3_can_be_read_and_written() {
    let (expected, rows_of_format_1) = from_text(&std::fs::read_to_string(path(1)).unwrap());
    for (format, plain_rows) in [(2, 1), (3, 0)] {
        let folder = tempfile::tempdir().unwrap();
        let store = recorded(folder.path(), format);
        assert_eq!((store.format(), store.plain_rows(Table::Requests)), (format, plain_rows));
        assert_eq!(store.all_raw(), rows_of_format_1);
        drop(store);
        check_recorded(folder.path(), &expected);
    }
}

#[test]
fn format_2_keeps_its_number_while_its_rows_change_and_is_then_migrated() {
    for deletes in [0, 1] {
        let folder = tempfile::tempdir().unwrap();
        let store = recorded(folder.path(), 2);
        let mut rows = store.all(Table::Requests);
        for (key, _) in rows.drain(1..1 + deletes) {
            let delete = |rows: &mut dyn RowsMut| {
                rows.delete(Table::Requests, &key);
                Ok(())
            };
            store.write(delete).unwrap();
        }
        let state = |store: &LmdbStore| {
            store.read(&mut |all| assert_eq!(all.count(Table::Requests), rows.len() as u64)).unwrap();
            assert_eq!(store.all(Table::Requests), rows);
            store.all_raw()
        };
        store.flush();
        let before = state(&store);
        assert_eq!(store.format(), 2, "an older process may share the store");
        drop(store);
        let options = Options { packed_since: 0, plain_rows: 0, ..Options::default() };
        let store = LmdbStore::open_with(folder.path(), &identity(), options).unwrap();
        while store.pack().unwrap() == Packing::Advanced {}
        assert_eq!((store.format(), store.plain_rows(Table::Requests), state(&store)), (3, 0, before));
    }
}
