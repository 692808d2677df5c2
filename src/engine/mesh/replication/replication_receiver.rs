//! The receiving end of replication: a primary stores the entries and snapshots that other hosts' relays send.
//!
//! # Streams
//!
//! Each relay has one stream. The receiver responds to `Open` with `Held`, its durable version vector, so resuming,
//! catching up and joining for the first time are one mechanism. If a batch is rejected or a limit is exceeded, the
//! receiver drops the stream and sends `Closed`, and the relay opens a new one.
//!
//! A batch is either *persisting* or *waiting*. The store checks in its transaction that it holds the batch's
//! dependencies. If it does not, the batch waits here and is retried when they arrive, as in the delay queue of a
//! causal broadcast.
//!
//! A relay's own batches are acknowledged right after their commit, because a client may be waiting. Entries from
//! elsewhere are reported to it together after `HELD_DELAY`, since that only saves it from forwarding them. It also
//! tells that host when no earlier entry can arrive, so that a read of notifications need not store a checkpoint.
//!
//! # Snapshots
//!
//! Several relays may offer a snapshot, and the receiver requests it from one at a time. The store saves a [`Cursor`]
//! with each part. After an interruption, any primary can resume from that cursor with any relay whose log reaches back
//! to the vector that the finished snapshot will have.
//!
//! # Invariants
//!
//! - Nothing is acknowledged before it is durable (guarantee P1), and no batch is applied before its dependencies (P4).
//! - Waiting batches of one origin keep their order of arrival, and never block another origin's.
//! - The waiting batches and the uncommitted snapshot parts are limited in number.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;

use crate::mesh::io::{Output, Outputs, WriteSequencer};
use crate::replica::log::EntryBatch;
use crate::replica::meta::Cursor;
use crate::replica::meta::StoreState;
use crate::replica::snapshot::Part;
use crate::service::{Write, WriteId, WriteOutcome};
use crate::wire::peer::{PeerMessage, ReceiverMessage, SenderMessage};
use gaggle_base::id::{EntryId, HostId, Origin, ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// The most batches of one relay that are retried together. If the first must wait again, the store returns them all,
/// so retrying more would waste work.
const RETRIED_MAX: usize = 64;

/// One relay's stream.
#[derive(Debug)]
struct Stream {
    id: u64,
    /// The relay's host.
    host: HostId,
    /// The writes that the store has not finished, in order.
    persisting: VecDeque<(WriteId, Item)>,
    /// The waiting batches by origin and arrival number.
    waiting: BTreeMap<(Origin, u64), WaitingBatch>,
    /// The arrival number of the next batch. A batch keeps its number when the store returns it. If it were queued
    /// after its successors instead, they would wait for each other forever.
    next_arrival: u64,
    /// The vector in the last `Held`.
    acknowledged: Option<VersionVector>,
    /// When the next `Held` is due.
    ack_at: Option<Instant>,
    /// The relay's pending snapshot offer: the vector after which its log begins.
    offer: Option<VersionVector>,
}

/// A batch that cannot be applied yet.
#[derive(Debug)]
struct WaitingBatch {
    /// The entry that it needs, or `None` if it waits only for earlier batches of its origin.
    needs: Option<EntryId>,
    batch: EntryBatch,
}

/// The content of a write that the store has not finished.
#[derive(Debug)]
enum Item {
    /// A batch with its arrival number.
    Batch(u64, EntryBatch),
    Part(PartPosition),
}

/// Whether a part is the last of its snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PartPosition {
    Within,
    Last,
}

/// The relay that a snapshot is taken from.
#[derive(Debug)]
struct SnapshotSource {
    relay: ProcessId,
    heard_at: Instant,
    /// The relay's log begins after this vector. Once this host holds that much, it needs no snapshot.
    cut: VersionVector,
}

/// All streams into this host.
#[derive(Debug)]
pub(crate) struct ReplicationReceiver {
    streams: BTreeMap<ProcessId, Stream>,
    snapshot_from: Option<SnapshotSource>,
    /// The uncommitted snapshot parts from any relay. The cursor is not final until they are committed.
    persisting_parts: BTreeSet<WriteId>,
    /// The progress of an unfinished snapshot.
    cursor: Option<Cursor>,
    held: VersionVector,
}

impl ReplicationReceiver {
    /// Creates a receiver without streams.
    pub(crate) fn new(store_state: &StoreState) -> Self {
        Self {
            streams: BTreeMap::new(),
            snapshot_from: None,
            persisting_parts: BTreeSet::new(),
            cursor: store_state.snapshot.clone(),
            held: store_state.vector.clone(),
        }
    }

    /// Handles a message on stream `id` from the relay of another host.
    pub(crate) fn handle_message(
        &mut self,
        now: Instant,
        (from, host): (ProcessId, HostId),
        id: u64,
        message: SenderMessage,
        writer: &mut WriteSequencer,
        out: &mut Outputs,
    ) {
        if message == SenderMessage::Open {
            return self.open(now, from, host, id, out);
        }
        let Some(stream) = self.streams.get_mut(&from).filter(|stream| stream.id == id) else {
            return refuse(from, id, out);
        };

        match message {
            SenderMessage::Open | SenderMessage::Retired(_) => {}
            SenderMessage::Batch { batches, .. } => {
                if !stream.on_batches(batches, writer, out) {
                    self.close(now, from, out);
                }
            }
            SenderMessage::SnapshotOffer { cut } => self.on_offer(now, from, cut, out),
            SenderMessage::SnapshotPart(part) => self.on_part(now, from, part, writer, out),
            SenderMessage::Digests(mut told) => {
                told.truncate(limits::LOG_DIGESTS_MAX);
                out.push(Output::CompareDigests { with: stream.host, told });
            }
        }
    }

    /// Replaces the relay's stream with a new one, and responds with this host's vector.
    fn open(&mut self, now: Instant, from: ProcessId, host: HostId, id: u64, out: &mut Outputs) {
        let mut stream = Stream {
            id,
            host,
            persisting: VecDeque::new(),
            waiting: BTreeMap::new(),
            next_arrival: 0,
            acknowledged: None,
            ack_at: None,
            offer: None,
        };
        stream.acknowledge(from, &self.held, out);

        self.streams.insert(from, stream);
        self.drop_snapshot_source(now, from, out);
    }

    /// Repeats `Held` to a relay to which we have just connected. Each direction has its own connection, so its `Open`
    /// may have arrived before we could respond.
    pub(crate) fn on_link_up(&mut self, from: ProcessId, out: &mut Outputs) {
        if let Some(stream) = self.streams.get_mut(&from) {
            stream.acknowledged = None;
            stream.acknowledge(from, &self.held, out);
        }
    }

    /// Drops the stream of a relay whose link broke. The relay will open a new one.
    pub(crate) fn on_link_down(&mut self, now: Instant, from: ProcessId, out: &mut Outputs) {
        self.streams.remove(&from);
        self.drop_snapshot_source(now, from, out);
    }

    /// Stops expecting snapshot parts from this relay, and accepts another relay's offer if there is one.
    fn drop_snapshot_source(&mut self, now: Instant, from: ProcessId, out: &mut Outputs) {
        if self.snapshot_from.take_if(|source| source.relay == from).is_some() {
            self.request_snapshot(now, out);
        }
    }

    /// Handles a snapshot offer from a relay whose log begins after `cut`.
    ///
    /// If no snapshot is needed, this repeats `Held`: the last one may have crossed the offer, and nothing else would
    /// end the offers. An offer with an empty `cut` is a ping, and gets the same response.
    fn on_offer(&mut self, now: Instant, from: ProcessId, cut: VersionVector, out: &mut Outputs) {
        let Some(stream) = self.streams.get_mut(&from) else { return };
        if self.held.covers(&cut) {
            stream.acknowledged = None;
            stream.acknowledge(from, &self.held, out);
            return self.drop_snapshot_source(now, from, out);
        }

        stream.offer = Some(cut);
        // Give up the current source if it is offering again, which means that it has stopped sending parts, or if it
        // is silent and may have died.
        let idle = self.persisting_parts.is_empty();
        self.snapshot_from
            .take_if(|source| source.relay == from || (idle && now >= source.heard_at + limits::SNAPSHOT_SILENCE));
        self.request_snapshot(now, out);
    }

    /// Whether no snapshot is under way.
    pub(crate) fn has_no_snapshot(&self) -> bool {
        self.snapshot_from.is_none() && self.persisting_parts.is_empty()
    }

    /// Asks a relay that offers a snapshot for it, if none is under way and one is needed.
    fn request_snapshot(&mut self, now: Instant, out: &mut Outputs) {
        if !self.has_no_snapshot() {
            return;
        }

        let held = &self.held;
        let cursor = self.cursor.as_ref();
        for (from, stream) in &mut self.streams {
            let Some(cut) = stream.offer.take().filter(|cut| !held.covers(cut)) else { continue };

            // Resume only if this relay's log continues where the snapshot will end. Otherwise start from the first
            // key.
            let mut at = Vec::new();
            if let Some(cursor) = cursor {
                let mut held_afterwards = held.clone();
                held_afterwards.merge(&cursor.vector);
                if held_afterwards.covers(&cut) {
                    at.clone_from(&cursor.at);
                }
            }

            stream.send(*from, ReceiverMessage::SnapshotRequest(at), out);
            self.snapshot_from = Some(SnapshotSource { relay: *from, heard_at: now, cut });
            return;
        }
    }

    /// Passes a snapshot part to the store.
    fn on_part(&mut self, now: Instant, from: ProcessId, part: Part, writer: &mut WriteSequencer, out: &mut Outputs) {
        let Some(source) = self.snapshot_from.as_mut().filter(|source| source.relay == from) else {
            // This relay is no longer the snapshot's source.
            return self.close(now, from, out);
        };
        source.heard_at = now;
        if self.persisting_parts.len() >= limits::SNAPSHOT_PARTS_IN_FLIGHT_MAX {
            return self.close(now, from, out);
        }

        let Some(stream) = self.streams.get_mut(&from) else { return };
        let position = if part.next.is_some() { PartPosition::Within } else { PartPosition::Last };
        let id = writer.persist(Write::Snapshot(part), out);
        stream.persisting.push_back((id, Item::Part(position)));
        self.persisting_parts.insert(id);
    }

    /// Whether an uncommitted batch brought this entry directly from the host that created it. A forwarded entry does
    /// not prove that its creator holds it, because that host may have lost its disk since.
    pub(crate) fn is_from_creator(&self, EntryId { origin, seq }: EntryId) -> bool {
        let direct = self.streams.values().filter(|stream| stream.host == origin.host);
        let has_it =
            |item: &Item| matches!(item, Item::Batch(_, batch) if batch.origin == origin && batch.last() >= seq);
        direct.flat_map(|stream| &stream.persisting).any(|(_, item)| has_it(item))
    }

    /// Acknowledges a commit and retries the batches that it unblocks. `outcomes` also includes other writes of the
    /// primary.
    pub(crate) fn on_persisted(
        &mut self,
        now: Instant,
        outcomes: &[(WriteId, WriteOutcome)],
        store_state: &StoreState,
        writer: &mut WriteSequencer,
        out: &mut Outputs,
    ) {
        self.held.clone_from(&store_state.vector);
        self.cursor.clone_from(&store_state.snapshot);
        let parts_before = self.persisting_parts.len();
        if parts_before > 0 {
            for (id, _) in outcomes {
                self.persisting_parts.remove(id);
            }
        }

        for from in self.streams.keys().copied().collect::<Vec<_>>() {
            let Some(stream) = self.streams.get_mut(&from) else { continue };
            match stream.on_outcomes(now, from, outcomes, out) {
                StreamStatus::Healthy => {}
                StreamStatus::SnapshotFinished => drop(self.snapshot_from.take_if(|source| source.relay == from)),
                StreamStatus::Broken => self.close(now, from, out),
            }
        }

        // Another relay's log may have made the snapshot unnecessary. Do not wait for the source, which may have lost
        // its duty without notice.
        self.snapshot_from.take_if(|source| self.held.covers(&source.cut));
        // The sender had to wait for this commit, so its silence until now does not count.
        if self.persisting_parts.len() < parts_before
            && let Some(source) = &mut self.snapshot_from
        {
            source.heard_at = now;
        }
        self.request_snapshot(now, out);

        for (from, stream) in &mut self.streams {
            stream.retry(&self.held, writer, out);
            stream.acknowledge_if_due(now, *from, &self.held, out);
        }
    }

    /// Sends the delayed acknowledgements that are due.
    pub(crate) fn handle_timeout(&mut self, now: Instant, out: &mut Outputs) {
        for (from, stream) in self.streams.iter_mut().filter(|(_, stream)| stream.ack_at.is_some()) {
            stream.acknowledge_if_due(now, *from, &self.held, out);
        }
    }

    /// When `handle_timeout` is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.streams.values().filter_map(|stream| stream.ack_at).min()
    }

    fn close(&mut self, now: Instant, from: ProcessId, out: &mut Outputs) {
        if let Some(stream) = self.streams.remove(&from) {
            refuse(from, stream.id, out);
        }
        self.drop_snapshot_source(now, from, out);
    }

    /// Closes every stream, because this process has stepped down or its disk is full.
    pub(crate) fn close_all(&mut self, out: &mut Outputs) {
        for (from, stream) in std::mem::take(&mut self.streams) {
            refuse(from, stream.id, out);
        }
        self.snapshot_from = None;
        self.persisting_parts.clear();
    }
}

/// Sends `Closed`, which makes the relay open a new stream.
pub(crate) fn refuse(relay: ProcessId, stream: u64, out: &mut Outputs) {
    let message = PeerMessage::FromReceiver { stream, message: ReceiverMessage::Closed };
    out.push(Output::Send { to: relay, message });
}

/// The condition of a stream after a commit.
#[derive(Debug, PartialEq, Eq)]
enum StreamStatus {
    Healthy,
    /// The last part of a snapshot has been merged.
    SnapshotFinished,
    Broken,
}

impl Stream {
    fn send(&self, relay: ProcessId, message: ReceiverMessage, out: &mut Outputs) {
        out.push(Output::Send { to: relay, message: PeerMessage::FromReceiver { stream: self.id, message } });
    }

    /// Persists or queues new batches. Returns `false` if they would exceed the limit of waiting batches.
    fn on_batches(&mut self, batches: Vec<EntryBatch>, writer: &mut WriteSequencer, out: &mut Outputs) -> bool {
        if self.waiting.len() + batches.len() > limits::BATCH_PARTS_WAITING_MAX {
            return false;
        }
        for batch in batches {
            let arrival = self.next_arrival;
            self.next_arrival += 1;
            if self.waiting.range((batch.origin, 0)..(batch.origin, arrival)).next().is_some() {
                self.waiting.insert((batch.origin, arrival), WaitingBatch { needs: None, batch });
            } else {
                // Do not queue after another origin's batches: they may be waiting for this one.
                self.persist(arrival, batch, writer, out);
            }
        }
        true
    }

    fn persist(&mut self, arrival: u64, batch: EntryBatch, writer: &mut WriteSequencer, out: &mut Outputs) {
        let id = writer.persist(Write::Batch(batch.clone()), out);
        self.persisting.push_back((id, Item::Batch(arrival, batch)));
    }

    /// Handles the outcomes of this stream's writes, and skips all others.
    fn on_outcomes(
        &mut self,
        now: Instant,
        from: ProcessId,
        outcomes: &[(WriteId, WriteOutcome)],
        out: &mut Outputs,
    ) -> StreamStatus {
        let mut status = StreamStatus::Healthy;
        for (id, outcome) in outcomes {
            let Some((_, item)) = self.persisting.pop_front_if(|(first, _)| first == id) else { continue };
            self.ack_at = Some(now);

            match (item, outcome) {
                (_, WriteOutcome::Refused(reason)) => {
                    tracing::warn!(%from, reason, "rejected replicated entries");
                    return StreamStatus::Broken;
                }
                (Item::Batch(arrival, batch), WriteOutcome::Waits { on }) => {
                    self.waiting.insert((batch.origin, arrival), WaitingBatch { needs: Some(*on), batch });
                }
                (Item::Part(position), _) => {
                    self.send(from, ReceiverMessage::SnapshotPartHeld, out);
                    if position == PartPosition::Last {
                        // The sender needs a `Held` to resume the log, even if the vector has not changed.
                        self.acknowledged = None;
                        status = StreamStatus::SnapshotFinished;
                    }
                }
                (Item::Batch(..), _) => {}
            }
        }
        status
    }

    /// The key of each origin's first waiting batch, and the entry that it needs.
    fn first_waiting(&self) -> impl Iterator<Item = ((Origin, u64), Option<EntryId>)> {
        let after = |(origin, _)| self.waiting.range((Bound::Excluded((origin, u64::MAX)), Bound::Unbounded)).next();
        let first = self.waiting.first_key_value();
        std::iter::successors(first, move |(key, _)| after(**key)).map(|(key, waiting)| (*key, waiting.needs))
    }

    /// Retries each batch that is first in its origin's queue, if the entry that it needs is held or is retried before
    /// it.
    fn retry(&mut self, held: &VersionVector, writer: &mut WriteSequencer, out: &mut Outputs) {
        let mut retried = VersionVector::new();
        for _ in 0..RETRIED_MAX {
            let is_free = |on: Option<EntryId>| on.is_none_or(|on| held.holds(on) || retried.holds(on));
            let free = self.first_waiting().filter(|(_, on)| is_free(*on)).map(|(key, _)| key);
            let Some(key) = free.min_by_key(|(_, arrival)| *arrival) else { return };
            let Some(WaitingBatch { batch, .. }) = self.waiting.remove(&key) else { return };
            retried.raise(batch.origin, batch.last());
            self.persist(key.1, batch, writer, out);
        }
    }

    /// Sends `Held` if it is due, or schedules it if the vector has changed.
    fn acknowledge_if_due(&mut self, now: Instant, relay: ProcessId, held: &VersionVector, out: &mut Outputs) {
        if self.acknowledged.as_ref() == Some(held) {
            self.ack_at = None;
        } else if now >= *self.ack_at.get_or_insert(now + limits::HELD_DELAY) {
            self.acknowledge(relay, held, out);
        }
    }

    /// Sends `Held`, unless the relay already has this vector.
    fn acknowledge(&mut self, relay: ProcessId, held: &VersionVector, out: &mut Outputs) {
        self.ack_at = None;
        if self.acknowledged.as_ref() != Some(held) {
            self.acknowledged = Some(held.clone());
            self.send(relay, ReceiverMessage::Held(held.clone()), out);
        }
    }
}
