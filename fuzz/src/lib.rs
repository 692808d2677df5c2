//! Shared by the fuzz targets, each of which tests one decoder: see docs/design/testing.md.

use std::fmt::Debug;

use gaggle::convert;
use gaggle::id::Epoch;
use gaggle::service::commit::{Write, WriteId, WriterMark};
use gaggle::store::{MemoryStore, Store, StoreError};
use gaggle::time::Wall;
use gaggle::wire::frame;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Decodes a frame's body, and checks that the message survives encoding and decoding again.
pub fn round_trip<T: Serialize + DeserializeOwned + PartialEq + Debug>(bytes: &[u8]) {
    let Ok(message) = frame::decode_body::<T>(bytes) else { return };
    assert_eq!(frame::decode_body::<T>(&convert::encode(&message)).as_ref(), Ok(&message));
}

/// Commits these writes to an empty store, one after another.
pub fn commit(writes: impl IntoIterator<Item = Write>) -> Result<(), StoreError> {
    let store = MemoryStore::new();
    store.take_epoch(&WriterMark { process: "W5".parse().expect("a name"), pid: 1, version: 1 })?;
    for write in writes {
        store.commit(Epoch(1), Wall(1), vec![(WriteId(1), write)])?;
    }
    Ok(())
}
