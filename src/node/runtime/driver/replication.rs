//! The driver's reads for other hosts.

use super::{Driver, Length};
use gaggle_base::id::{Origin, Seq};
use gaggle_engine::core::io::{Input, ReadId};
use gaggle_engine::service::{commit, log, snapshot};

impl Driver {
    pub(super) fn read_log(&mut self, read: ReadId, after: &[(Origin, Seq)], bytes_max: usize) {
        if self.last_replica.as_ref().is_some_and(|last| last.avoids_log(after)) {
            return self.next.push_back(Input::ReadFailed { read });
        }
        self.read(|rows| Input::LogRead { read, chunk: log::read_log(rows, after, bytes_max) });
    }

    pub(super) fn read_snapshot(&mut self, read: ReadId, at: Vec<u8>, bytes_max: usize) {
        let Some(last) = self.last_replica.clone().filter(|last| last.is_active()) else {
            return self.read(|rows| Input::SnapshotRead {
                read,
                chunk: snapshot::read_chunk(rows, &at, bytes_max),
                store_state: commit::store_state(rows),
            });
        };
        if !self.channels.readers.of(Length::Long).try_push(move |rows, _| last.read(rows, read, &at, bytes_max)) {
            self.next.push_back(Input::ReadFailed { read });
        }
    }
}
