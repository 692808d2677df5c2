//! What one host sends another. Whatever decodes is committed twice, and must be merged or rejected without a panic.

use gaggle_base::id::{Epoch, VersionVector};
use gaggle_base::time::Wall;
use gaggle_engine::replica::entry::{decode, encode};
use gaggle_engine::replica::log::EntryBatch;
use gaggle_engine::replica::memory_tables::{Tables, Transaction};
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::replica::snapshot::Part;
use gaggle_engine::service;
use gaggle_engine::service::{Write, WriteId};
use gaggle_protocol::model::payload::Payload;

pub(crate) fn entry(bytes: &[u8]) {
    let Ok(entry) = decode::<Payload>(bytes) else { return };
    assert_eq!(encode(&entry).as_deref(), Ok(bytes));
    commit_twice(Write::Batch(EntryBatch {
        origin: entry.id.origin,
        from: entry.id.seq,
        entries: vec![bytes.to_vec()],
    }));
}

pub(crate) fn snapshot(bytes: &[u8]) {
    commit_twice(Write::Snapshot(Part {
        at: Vec::new(),
        bytes: bytes.to_vec(),
        next: None,
        vector: VersionVector::new(),
    }));
}

fn commit_twice(write: Write) {
    let (mut tables, writes) = (Tables::default(), [(WriteId(1), write)]);
    let writer = WriterMark { process: "W5".parse().expect("a name"), pid: 1, version: 1 };
    service::take_epoch(&mut Transaction::new(&mut tables), &writer);
    for _ in 0..2 {
        service::commit(&mut Transaction::new(&mut tables), Epoch(1), Wall(1), &writes).expect("the current epoch");
    }
}
