//! The receiving end of replication: a primary takes entries and snapshots from the relays of other hosts.
//!
//! Each relay has one stream. The answer to its `Open` says what is held durably, so that resuming, catching up and first
//! joining are one mechanism. The store checks inside its transaction that a batch depends on nothing that is not held (P4);
//! a batch that does waits here (bounded). Nothing is acknowledged before the store has reported it as persisted.
//!
//! A relay hears at once that what it sent is held: a client may wait for it. Of all else that this host holds it hears a
//! little later, with everything that came meanwhile: that only keeps it from forwarding what is here.
//!
//! Several relays may offer a snapshot; it is taken from one at a time. The store keeps with the rows how far they go
//! ([`Cursor`]). So after a break the next primary goes on from there, with the first relay whose log reaches back to what
//! the finished snapshot will claim.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;

use crate::core::io::{Output, Outputs, WriteSequencer};
use crate::service::commit::{EntryBatch, StoreState, Write, WriteId, WriteOutcome};
use crate::service::snapshot::{Cursor, Part};
use crate::wire::peer::{PeerMessage, ReceiverMessage, SenderMessage};
use gaggle_base::id::{EntryId, HostId, Origin, ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// Batches of one relay that are tried again at once. If the first has to wait for something else, the store hands all of them back.
const RETRIED_MAX: usize = 64;

/// One relay's stream.
#[derive(Debug)]
struct Stream {
    id: u64,
    /// The relay's host.
    host: HostId,
    /// At the store, in order.
    persisting: VecDeque<(WriteId, Item)>,
    /// Batches that wait for this entry, or, without one, for earlier ones of the same origin; by origin and place in line.
    waiting: BTreeMap<(Origin, u64), (Option<EntryId>, EntryBatch)>,
    /// The place in line of the next batch. A batch keeps its place however often the store hands it back. If one that
    /// comes back late were put behind those after it, they would wait for it and it for them.
    next_place: u64,
    /// What was last acknowledged.
    acknowledged: Option<VersionVector>,
    /// When the relay is told of what came from others.
    tell_at: Option<Instant>,
    /// A snapshot can be had; this is where the sender's log begins.
    offer: Option<VersionVector>,
}

#[derive(Debug)]
enum Item {
    /// With its place in line.
    Batch(u64, EntryBatch),
    Part(Place),
}

/// Where in a snapshot a part is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    Within,
    Last,
}

/// The relay that a snapshot is taken from.
#[derive(Debug)]
struct SnapshotSource {
    relay: ProcessId,
    heard_at: Instant,
    /// Its log starts after this. A host that holds so much needs no snapshot.
    cut: VersionVector,
}

/// All streams into this host.
#[derive(Debug)]
pub(crate) struct ReplicationReceiver {
    streams: BTreeMap<ProcessId, Stream>,
    snapshot_from: Option<SnapshotSource>,
    /// Parts of a snapshot at the store, whoever sent them: the cursor moves when they are done.
    parts_at_store: BTreeSet<WriteId>,
    /// How far a snapshot is merged in.
    cursor: Option<Cursor>,
    held: VersionVector,
}

impl ReplicationReceiver {
    /// No streams, and a store in this state.
    pub(crate) fn new(store_state: &StoreState) -> Self {
        Self {
            streams: BTreeMap::new(),
            snapshot_from: None,
            parts_at_store: BTreeSet::new(),
            cursor: store_state.snapshot.clone(),
            held: store_state.vector.clone(),
        }
    }

    /// The relay of another host says something on its stream.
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
            SenderMessage::Open => {}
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

    /// A relay asks where this host stands.
    fn open(&mut self, now: Instant, from: ProcessId, host: HostId, id: u64, out: &mut Outputs) {
        let mut stream = Stream {
            id,
            host,
            persisting: VecDeque::new(),
            waiting: BTreeMap::new(),
            next_place: 0,
            acknowledged: None,
            tell_at: None,
            offer: None,
        };
        stream.acknowledge(from, &self.held, out);
        self.streams.insert(from, stream);
        self.leave_snapshot(now, from, out);
    }

    /// The link to a relay is new. The relay may have opened its stream over its own link just before, and our answer was
    /// lost: repeat it.
    pub(crate) fn on_link_up(&mut self, from: ProcessId, out: &mut Outputs) {
        if let Some(stream) = self.streams.get_mut(&from) {
            stream.acknowledged = None;
            stream.acknowledge(from, &self.held, out);
        }
    }

    /// The link to a relay broke: it opens a new stream.
    pub(crate) fn on_link_down(&mut self, now: Instant, from: ProcessId, out: &mut Outputs) {
        self.streams.remove(&from);
        self.leave_snapshot(now, from, out);
    }

    /// No more of a snapshot comes from this relay: another one's offer may be taken.
    fn leave_snapshot(&mut self, now: Instant, from: ProcessId, out: &mut Outputs) {
        if self.snapshot_from.take_if(|source| source.relay == from).is_some() {
            self.request_snapshot(now, out);
        }
    }

    /// A relay offers a snapshot; its log begins after `cut`. If it is not needed, say again what is held: our last
    /// acknowledgement may have crossed the offer, and nothing else would end the offers. An offer with an empty `cut` is
    /// a ping, and gets the same answer.
    fn on_offer(&mut self, now: Instant, from: ProcessId, cut: VersionVector, out: &mut Outputs) {
        let Some(stream) = self.streams.get_mut(&from) else { return };
        if self.held.covers(&cut) {
            stream.acknowledged = None;
            stream.acknowledge(from, &self.held, out);
            return self.leave_snapshot(now, from, out);
        }
        stream.offer = Some(cut);
        // A relay that offers again sends no more parts. A silent one may have died: the one that offers now is alive.
        let idle = self.parts_at_store.is_empty();
        self.snapshot_from
            .take_if(|source| source.relay == from || (idle && now >= source.heard_at + limits::SNAPSHOT_SILENCE));
        self.request_snapshot(now, out);
    }

    /// Whether no snapshot is under way.
    pub(crate) fn has_no_snapshot(&self) -> bool {
        self.snapshot_from.is_none() && self.parts_at_store.is_empty()
    }

    /// Asks a relay that offers a snapshot for it, if none is under way and one is needed.
    fn request_snapshot(&mut self, now: Instant, out: &mut Outputs) {
        if !self.has_no_snapshot() {
            return;
        }
        let (held, cursor) = (&self.held, self.cursor.as_ref());
        for (from, stream) in &mut self.streams {
            let Some(cut) = stream.offer.take().filter(|cut| !held.covers(cut)) else { continue };
            // At the end the log must go on after what the rows hold: else the rows that are here are of no use.
            let mut claimed = held.clone();
            claimed.merge(cursor.map_or(&VersionVector::new(), |cursor| &cursor.vector));
            let at = cursor.filter(|_| claimed.covers(&cut)).map(|cursor| cursor.at.clone()).unwrap_or_default();
            stream.send(*from, ReceiverMessage::SnapshotRequest(at), out);
            self.snapshot_from = Some(SnapshotSource { relay: *from, heard_at: now, cut });
            return;
        }
    }

    /// A part of a snapshot came.
    fn on_part(&mut self, now: Instant, from: ProcessId, part: Part, writer: &mut WriteSequencer, out: &mut Outputs) {
        let Some(source) = self.snapshot_from.as_mut().filter(|source| source.relay == from) else {
            // It was given up, and another relay was asked.
            return self.close(now, from, out);
        };
        source.heard_at = now;
        if self.parts_at_store.len() >= limits::SNAPSHOT_PARTS_IN_FLIGHT_MAX {
            return self.close(now, from, out);
        }
        let Some(stream) = self.streams.get_mut(&from) else { return };
        let place = if part.next.is_some() { Place::Within } else { Place::Last };
        let id = writer.persist(Write::Snapshot(part), out);
        stream.persisting.push_back((id, Item::Part(place)));
        self.parts_at_store.insert(id);
    }

    /// Whether the host that made an entry has sent it, in a batch that is still at the store. A forwarded entry does not
    /// prove that its maker holds it: that host may have lost its disk since.
    pub(crate) fn is_from_maker(&self, EntryId { origin, seq }: EntryId) -> bool {
        let direct = self.streams.values().filter(|stream| stream.host == origin.host);
        let has_it =
            |item: &Item| matches!(item, Item::Batch(_, batch) if batch.origin == origin && batch.last() >= seq);
        direct.flat_map(|stream| &stream.persisting).any(|(_, item)| has_it(item))
    }

    /// The store committed: `outcomes` may hold some of ours. Acknowledges, and tries again what waited.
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
        let parts_before = self.parts_at_store.len();
        if parts_before > 0 {
            for (id, _) in outcomes {
                self.parts_at_store.remove(id);
            }
        }
        for from in self.streams.keys().copied().collect::<Vec<_>>() {
            let Some(stream) = self.streams.get_mut(&from) else { continue };
            match stream.on_outcomes(now, from, outcomes, out) {
                Health::Sound => {}
                Health::Finished => drop(self.snapshot_from.take_if(|source| source.relay == from)),
                Health::Broken => self.close(now, from, out),
            }
        }
        // Another relay's log may have brought what was missing. The source may have lost its duty, and never say so.
        self.snapshot_from.take_if(|source| self.held.covers(&source.cut));
        // The sender's next part could not come before there was room for it.
        if let Some(source) = self.snapshot_from.as_mut().filter(|_| self.parts_at_store.len() < parts_before) {
            source.heard_at = now;
        }
        self.request_snapshot(now, out);
        for (from, stream) in &mut self.streams {
            stream.retry(&self.held, writer, out);
            stream.acknowledge_in_time(now, *from, &self.held, out);
        }
    }

    /// Tells relays what came from others meanwhile.
    pub(crate) fn handle_timeout(&mut self, now: Instant, out: &mut Outputs) {
        for (from, stream) in self.streams.iter_mut().filter(|(_, stream)| stream.tell_at.is_some()) {
            stream.acknowledge_in_time(now, *from, &self.held, out);
        }
    }

    /// When `handle_timeout` is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.streams.values().filter_map(|stream| stream.tell_at).min()
    }

    fn close(&mut self, now: Instant, from: ProcessId, out: &mut Outputs) {
        if let Some(stream) = self.streams.remove(&from) {
            refuse(from, stream.id, out);
        }
        self.leave_snapshot(now, from, out);
    }

    /// This process serves no more, or its disk is full: every relay is to open a new stream.
    pub(crate) fn close_all(&mut self, out: &mut Outputs) {
        for (from, stream) in std::mem::take(&mut self.streams) {
            refuse(from, stream.id, out);
        }
        self.snapshot_from = None;
        self.parts_at_store.clear();
    }
}

/// Tells a relay that its stream is not known here.
pub(crate) fn refuse(relay: ProcessId, stream: u64, out: &mut Outputs) {
    let message = PeerMessage::FromReceiver { stream, message: ReceiverMessage::Closed };
    out.push(Output::Send { to: relay, message });
}

#[derive(Debug, PartialEq, Eq)]
enum Health {
    Sound,
    /// The last part of a snapshot is merged in.
    Finished,
    Broken,
}

impl Stream {
    fn send(&self, relay: ProcessId, message: ReceiverMessage, out: &mut Outputs) {
        out.push(Output::Send { to: relay, message: PeerMessage::FromReceiver { stream: self.id, message } });
    }

    /// Entries came. Returns whether there was room for them.
    fn on_batches(&mut self, batches: Vec<EntryBatch>, writer: &mut WriteSequencer, out: &mut Outputs) -> bool {
        if self.waiting.len() + batches.len() > limits::BATCH_PARTS_WAITING_MAX {
            return false;
        }
        for batch in batches {
            let place = self.next_place;
            self.next_place += 1;
            if self.waiting.range((batch.origin, 0)..(batch.origin, place)).next().is_some() {
                self.waiting.insert((batch.origin, place), (None, batch));
            } else {
                // Never behind another origin's: this one may hold the very entries that those wait for.
                self.persist(place, batch, writer, out);
            }
        }
        true
    }

    fn persist(&mut self, place: u64, batch: EntryBatch, writer: &mut WriteSequencer, out: &mut Outputs) {
        let id = writer.persist(Write::Batch(batch.clone()), out);
        self.persisting.push_back((id, Item::Batch(place, batch)));
    }

    fn on_outcomes(
        &mut self,
        now: Instant,
        from: ProcessId,
        outcomes: &[(WriteId, WriteOutcome)],
        out: &mut Outputs,
    ) -> Health {
        let mut health = Health::Sound;
        for (id, outcome) in outcomes {
            let Some((_, item)) = self.persisting.pop_front_if(|(first, _)| first == id) else { continue };
            self.tell_at = Some(now);
            match (item, outcome) {
                (_, WriteOutcome::Refused(reason)) => {
                    tracing::warn!(%from, reason, "rejected replicated entries");
                    return Health::Broken;
                }
                (Item::Batch(place, batch), WriteOutcome::Waits { on }) => {
                    self.waiting.insert((batch.origin, place), (Some(*on), batch));
                }
                (Item::Part(place), _) => {
                    self.send(from, ReceiverMessage::SnapshotPartHeld, out);
                    if place == Place::Last {
                        // The sender goes on from what is held now, even if that has not changed.
                        self.acknowledged = None;
                        health = Health::Finished;
                    }
                }
                (Item::Batch(..), _) => {}
            }
        }
        health
    }

    /// The first waiting batch of each origin: its place in line, and what it waits for.
    fn first_waiting(&self) -> impl Iterator<Item = ((Origin, u64), Option<EntryId>)> {
        let after = |(origin, _)| self.waiting.range((Bound::Excluded((origin, u64::MAX)), Bound::Unbounded)).next();
        let first = self.waiting.first_key_value();
        std::iter::successors(first, move |(key, _)| after(**key)).map(|(key, (on, _))| (*key, *on))
    }

    /// Hands batches to the store again that no earlier batch holds up, and whose dependency is held or goes there just before them.
    fn retry(&mut self, held: &VersionVector, writer: &mut WriteSequencer, out: &mut Outputs) {
        let mut retried = VersionVector::new();
        for _ in 0..RETRIED_MAX {
            let is_free = |on: Option<EntryId>| on.is_none_or(|on| held.holds(on) || retried.holds(on));
            let free = self.first_waiting().filter(|(_, on)| is_free(*on)).map(|(key, _)| key);
            let Some(key) = free.min_by_key(|(_, place)| *place) else { return };
            let Some((_, batch)) = self.waiting.remove(&key) else { return };
            retried.raise(batch.origin, batch.last());
            self.persist(key.1, batch, writer, out);
        }
    }

    /// Says what is held when that is due.
    fn acknowledge_in_time(&mut self, now: Instant, relay: ProcessId, held: &VersionVector, out: &mut Outputs) {
        if self.acknowledged.as_ref() == Some(held) {
            self.tell_at = None;
        } else if now >= *self.tell_at.get_or_insert(now + limits::HELD_DELAY) {
            self.acknowledge(relay, held, out);
        }
    }

    /// Says what is held, unless that was said.
    fn acknowledge(&mut self, relay: ProcessId, held: &VersionVector, out: &mut Outputs) {
        self.tell_at = None;
        if self.acknowledged.as_ref() != Some(held) {
            self.acknowledged = Some(held.clone());
            self.send(relay, ReceiverMessage::Held(held.clone()), out);
        }
    }
}
