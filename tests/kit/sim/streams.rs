//! Reads for live streams that have caught up. Each primary serves them through its own stream index.

use std::collections::BTreeMap;

use super::journal::Journaled;
use super::members::ReadFor;
use super::world::World;
use gaggle_base::id::Epoch;
use gaggle_engine::mesh::io::{Input, ReadId};
use gaggle_engine::replica::meta;
use gaggle_engine::social::timelines::streams::{LiveRead, StreamIndex};

/// The indexes by process, life and epoch. The epoch is part of the key because a simulated read, unlike a real one,
/// can overtake a read of an earlier epoch.
pub(crate) type Indexes = BTreeMap<(usize, u32, Epoch), StreamIndex>;

impl World {
    pub(crate) fn read_live_streams(&mut self, (proc, life): (usize, u32), read: ReadId, step: &LiveRead) -> Input {
        let host = self.procs[proc].host;
        let key = (proc, life, step.epoch);
        let mut index = self.stream_indexes.remove(&key).unwrap_or_default();
        let rows = Journaled(self.seen_rows(host), &self.disks[host].journal);
        let epoch = meta::epoch(&rows);
        let mut result = index.advance(&rows, step);
        if self.leak().is_some() {
            let streams: Vec<_> = index.streams().cloned().collect();
            result = self.advance_streams(&rows, &step.from, &step.high_watermark, &streams);
        }
        let reads = index.streams().map(|stream| ReadFor::Stream(stream.feed)).collect();
        self.note_reads(host, &step.high_watermark, reads);
        self.stream_indexes.insert(key, index);
        Input::StreamsRead { read, epoch, result: Ok(result) }
    }
}
