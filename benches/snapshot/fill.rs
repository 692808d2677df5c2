//! A store as a host has it that took a million posts: the very entries, through the store's own interface.

use std::path::Path;

use gaggle::id::{EntryId, Epoch, Origin, PublicKey, Seq, UserId, VersionVector};
use gaggle::service::commit::{EntryBatch, Write, WriteId, WriterMark};
use gaggle::service::entry::Entry;
use gaggle::service::kind::Payload;
use gaggle::service::post::Post;
use gaggle::service::register::Register;
use gaggle::store::{LmdbStore, Store, StoreIdentity};
use gaggle::time::{Hlc, Wall};

use crate::{Arguments, text};

/// Entries in one commit.
const BATCH: u64 = 20_000;
/// When the first was made, in microseconds since 1970, and how much later each next one: a day of posts.
const FIRST: u64 = 1_780_000_000_000_000;
const STEP: u64 = 86_400;

/// Whose entries they all are.
pub(crate) fn origin() -> Origin {
    Origin { host: "lenss3".parse().unwrap(), incarnation: 7 }
}

/// Opens a host's folder, takes an epoch and raises the cluster version to that of the processes.
pub(crate) fn open(folder: &Path, host: &str) -> (LmdbStore, Epoch) {
    let identity = StoreIdentity { cluster: "lenss".to_owned(), host: host.parse().unwrap() };
    let store = LmdbStore::open(folder, &identity).unwrap();
    let epoch = store.take_epoch(&WriterMark { process: "W0".parse().unwrap(), pid: 1, version: 1 }).unwrap().epoch;
    let version = std::env::var("GAGGLE_WIRE").map_or(gaggle::wire::VERSION, |version| version.parse().unwrap());
    store.commit(epoch, Wall(0), vec![(WriteId(0), Write::RaiseVersion(version))]).unwrap();
    (store, epoch)
}

/// Fills a host's store. Its log is cut below the last batch, if it is to be short.
pub(crate) fn fill(arguments: &Arguments, folder: &Path, name: &str) -> (LmdbStore, Epoch) {
    let (store, epoch) = open(&folder.join("data").join(name), name);
    let mut writes = Vec::new();
    if name == "lenss3" {
        writes.push((WriteId(0), Write::SetOrigin(origin())));
    }
    let last = arguments.people + arguments.posts;
    let mut from = 1;
    while from <= last {
        let upto = (from + BATCH - 1).min(last);
        let entries = (from..=upto).map(|seq| entry(arguments, seq).encode()).collect();
        writes.push((WriteId(from), Write::Batch(EntryBatch { origin: origin(), from: Seq(from), entries })));
        if !arguments.log {
            let cut: VersionVector = [(origin(), Seq(from - 1))].into_iter().collect();
            writes.push((WriteId(upto), Write::Truncate(cut)));
        }
        store.commit(epoch, Wall(0), std::mem::take(&mut writes)).unwrap();
        from = upto + 1;
    }
    (store, epoch)
}

pub(crate) fn entry(arguments: &Arguments, seq: u64) -> Entry {
    let person = seq % arguments.people;
    let key = PublicKey(*blake3::hash(&person.to_be_bytes()).as_bytes());
    let at = FIRST + seq * STEP;
    let op = if seq <= arguments.people {
        Payload::Register(Register { key, name: format!("p{person}").parse().unwrap() })
    } else {
        Payload::Post(Post::new(text(arguments, seq).parse().unwrap()))
    };
    // As clients make them: time first, then chance.
    let chance = u128::from_be_bytes(blake3::hash(&at.to_be_bytes()).as_bytes()[..16].try_into().unwrap());
    let request = uuid::Builder::from_unix_timestamp_millis(at / 1_000, &chance.to_be_bytes()[6..].try_into().unwrap());
    Entry {
        id: EntryId { origin: origin(), seq: Seq(seq) },
        hlc: Hlc::at(Wall(at)),
        user: UserId::of(&key),
        request: request.into_uuid().into(),
        after: VersionVector::new(),
        payload: op,
    }
}
