//! Sends the readable rows of a damaged store to other hosts, if none of them can replace it. Afterwards, they can.
//!
//! An ordinary snapshot fails at the first damaged row, or crashes in a damaged page. This snapshot is *carved*
//! instead: its rows are found by scanning the store's files.
//!
//! A host that is empty, or whose store does not open, fills from it and salvages its own files. Such a snapshot reads
//! the data file twice for every 64 MiB of requests.

use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::store::{DataFolder, carve_requests};
use gaggle_base::id::{Origin, Seq, VersionVector};
use gaggle_engine::mesh::io::{Input, ReadId};
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::service;
use gaggle_engine::service::salvage::{Carved, Wanted};

/// One process's view of whether its store is the last replica, and the snapshot that it is sending.
#[derive(Debug)]
pub(in crate::runtime) struct LastReplica {
    folder: DataFolder,
    /// What the store held when it became the last replica; `None` while it is not.
    since: Mutex<Option<VersionVector>>,
    /// Locked for as long as the files are scanned, so the driver never takes it.
    range: Mutex<Option<Range>>,
}

#[derive(Debug)]
struct Range {
    requests: Carved,
    held: VersionVector,
    /// Whether the last chunk was read. The next snapshot must then have newer rows.
    is_finished: bool,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl LastReplica {
    pub(super) fn new(folder: DataFolder) -> Self {
        Self { folder, since: Mutex::default(), range: Mutex::default() }
    }

    /// Records what the store holds if it is the last replica, or that it is not.
    pub(super) fn set(&self, held: Option<VersionVector>) {
        let mut since = lock(&self.since);
        *since = held.map(|held| since.take().unwrap_or(held));
    }

    pub(in crate::runtime) fn is_active(&self) -> bool {
        lock(&self.since).is_some()
    }

    /// Whether a read of the log could crash the process again, so that the peer should get a snapshot instead.
    pub(in crate::runtime) fn avoids_log(&self, after: &[(Origin, Seq)]) -> bool {
        let is_old = |since: &VersionVector| after.iter().any(|(origin, seq)| *seq < since.get(*origin));
        lock(&self.since).as_ref().is_some_and(is_old) && self.folder.has_crashed()
    }

    /// Reads a chunk of the snapshot. The transaction of `rows` keeps commits from reusing pages meanwhile. Blocks.
    pub(in crate::runtime) fn read(&self, rows: &dyn Rows, read: ReadId, at: &[u8], bytes_max: usize) -> Input {
        let mut store_state = service::store_state(rows);
        let mut range = lock(&self.range);
        range.take_if(|range| !range.requests.covers(at) || (range.is_finished && at.is_empty()));
        let range = range.get_or_insert_with(|| {
            let held = store_state.vector.clone();
            let requests = carve_requests(&self.folder.store(), at, Wanted::HeldIn(&held));
            Range { requests, held, is_finished: false }
        });
        let chunk = range.requests.chunk(at, bytes_max, None);
        range.is_finished |= chunk.next.is_none();
        store_state.vector = range.held.clone();
        Input::SnapshotRead { read, chunk, store_state }
    }
}
