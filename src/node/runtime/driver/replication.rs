//! The driver's reads of log entries and snapshot chunks for other hosts. Each result becomes an input of the node.
//!
//! A damaged store that no other host can replace is the *last replica*. Its snapshots are made by scanning its files
//! for intact rows, which is a long read. If the damage has crashed a process, reads of the older log are reported as
//! failed, so that the peer gets such a snapshot instead.

use super::{Driver, Length};
use gaggle_base::id::{Origin, Seq, VersionVector};
use gaggle_engine::mesh::io::{Input, ReadId};
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::service;

impl Driver {
    /// Reads on another thread if the store is on disk. Otherwise the handover would only delay each acknowledgement.
    pub(super) fn read_for_peer(&mut self, read: impl Fn(&dyn Rows) -> Input + Send + 'static) {
        if !self.channels.store.is_on_disk() {
            self.read(read);
        } else if !self.channels.readers.replication.try_push(move |rows, ()| read(rows)) {
            // Each host has only a few such reads at a time.
            self.fail("the threads for replication do not respond");
        }
    }

    pub(super) fn read_log(&mut self, read: ReadId, after: Vec<(Origin, Seq)>, bytes_max: usize) {
        if self.last_replica.as_ref().is_some_and(|last| last.avoids_log(&after)) {
            return self.next.push_back(Input::ReadFailed { read });
        }
        self.read_for_peer(move |rows| Input::LogRead { read, chunk: service::read_log(rows, &after, bytes_max) });
    }

    /// `held` is what the receiver holds, if it has data.
    pub(super) fn read_snapshot(&mut self, read: ReadId, at: Vec<u8>, bytes_max: usize, held: Option<VersionVector>) {
        let done =
            move |rows: &dyn Rows, chunk| Input::SnapshotRead { read, chunk, store_state: service::store_state(rows) };
        let readers = &mut self.channels.readers;
        let is_queued = match (self.last_replica.clone().filter(|last| last.is_active()), held) {
            (Some(last), _) => readers.of(Length::Long).try_push(move |rows, _| last.read(rows, read, &at, bytes_max)),
            // Skipping thousands of rows takes too long for this thread.
            (None, Some(held)) => readers
                .replication
                .try_push(move |rows, ()| done(rows, service::read_missed(rows, &at, bytes_max, &held))),
            (None, None) => {
                return self.read_for_peer(move |rows| done(rows, service::read_chunk(rows, &at, bytes_max)));
            }
        };
        if !is_queued {
            self.next.push_back(Input::ReadFailed { read });
        }
    }
}
