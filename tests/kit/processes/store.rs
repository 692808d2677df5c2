//! A host's store, filled through its own interface before the host starts.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use gaggle_base::id::{EntryId, Origin, PublicKey, Seq, UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_engine::replica::log::EntryBatch;
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::service::{Write, WriteId};
use gaggle_engine::social::tables::schema::Entry;
use gaggle_node::store::{LmdbStore, Store, StoreIdentity};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::users::account::Register;

use super::Cluster;

/// The log that is filled: that of lenss3.
pub fn origin() -> Origin {
    Origin { host: "lenss3".parse().unwrap(), incarnation: 7 }
}

/// The first entry is ann's name, all others are posts of hers.
fn entry(origin: Origin, seq: u64, text: &str) -> Entry {
    let key = PublicKey([1; 32]);
    let payload = match seq {
        1 => Payload::Register(Register { key, name: "ann".parse().unwrap() }),
        _ => Payload::Post(Post::from_parts(text.parse().unwrap(), Default::default())),
    };
    Entry {
        id: EntryId { origin, seq: Seq(seq) },
        hlc: Hlc::at(Wall(1_780_000_000_000_000 + seq)),
        user: UserId::of(&key),
        // Another text at the same place is another request.
        request: format!("r{seq:08}-{}", text.bytes().map(u64::from).sum::<u64>()).parse().unwrap(),
        after: VersionVector::new(),
        payload,
        backdated: None,
        is_late_act: false,
    }
}

pub fn open(cluster: &Cluster, host: &str) -> LmdbStore {
    let identity = StoreIdentity { cluster: "lenss".to_owned(), host: host.parse().unwrap() };
    LmdbStore::open(&cluster.path(&format!("data/{host}")), &identity).unwrap()
}

/// Commits so many entries with these texts, and perhaps something else.
pub fn fill(cluster: &Cluster, host: &str, entries: u64, text: impl Fn(u64) -> String, last: Option<Write>) {
    fill_log(cluster, (host, origin()), entries, text, last);
}

/// A text with so many letters of four bytes, which packing hardly shrinks.
pub fn incompressible(seed: u64, letters: usize) -> String {
    let letter = |at| BuildHasherDefault::<DefaultHasher>::new().hash_one((seed, at)) % 0xa000;
    (0..letters).filter_map(|at| char::from_u32(0x2_0000 + u32::try_from(letter(at)).unwrap())).collect()
}

/// [`fill`] for the log of any origin.
pub fn fill_log(
    cluster: &Cluster,
    (host, origin): (&str, Origin),
    entries: u64,
    text: impl Fn(u64) -> String,
    last: Option<Write>,
) {
    let store = open(cluster, host);
    let mark = WriterMark { process: "W0".parse().unwrap(), pid: std::process::id(), version: 1 };
    let epoch = store.take_epoch(&mark).unwrap().epoch;
    let entries = (1..=entries).map(|seq| gaggle_base::convert::encode(&entry(origin, seq, &text(seq)))).collect();
    let mut writes = vec![Write::Batch(EntryBatch { origin, from: Seq(1), entries })];
    writes.extend(last);
    writes.extend((host == origin.host.to_string()).then_some(Write::SetOrigin(origin)));
    store.commit(epoch, Wall(0), (1..).map(WriteId).zip(writes).collect()).unwrap();
}

/// Commits one entry from each of so many former hosts with long names. The first is ann's name, and the rest her posts.
pub fn fill_origins(cluster: &Cluster, host: &str, count: usize) {
    let store = open(cluster, host);
    let mark = WriterMark { process: "W0".parse().unwrap(), pid: std::process::id(), version: 1 };
    let epoch = store.take_epoch(&mark).unwrap().epoch;
    let batch = |number: u64| {
        let origin = Origin { host: format!("former-host-{number:04}").parse().unwrap(), incarnation: u32::MAX };
        let entry = Entry { id: EntryId { origin, seq: Seq(1) }, ..entry(origin, number, "old") };
        (
            WriteId(number),
            Write::Batch(EntryBatch { origin, from: Seq(1), entries: vec![gaggle_base::convert::encode(&entry)] }),
        )
    };
    store.commit(epoch, Wall(0), (1..).take(count).map(batch).collect()).unwrap();
}
