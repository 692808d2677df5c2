//! The sending end of replication: a relay streams its host's log to the primary of each other host.
//!
//! As in Bayou's anti-entropy (Petersen et al. 1997), the receiver reports its version vector, and the sender sends the
//! missing entries, or a snapshot if its log is truncated. Here the stream then stays open. Local entries are sent at
//! once. Other hosts' entries are forwarded once the receiver has lacked them for a while, so that any live path is
//! enough, or at once if their host has no primary, since this host may have the only other copy.
//!
//! ```text
//! Closed --send Open--> Opening --Held--> Streaming <--Held covers the cut------+
//!                          ^                  +--log truncated or damaged--> Offering
//!                          +--all parts held-- Snapshot <--SnapshotRequest------+
//! ```
//!
//! A stream reopens under a new id after a stall, a reconnection, a change of primary or a `Closed` message.
//!
//! Invariants: only committed entries are sent, the data in flight is bounded, and messages with an old stream id are
//! ignored. Merges are idempotent, so two relays on one host only cause duplicates, and a snapshot's parts may be read
//! at different times. Each part carries its vector, and the log resumes after what all parts covered.

mod pace;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use self::pace::Pace;
use crate::mesh::io::{Output, Outputs, ReadId};
use crate::replica::log::{EntryBatch, LogRead};
use crate::replica::log_digest::LogDigest;
use crate::replica::meta::StoreState;
use crate::replica::snapshot::{Chunk, Part};
use crate::wire::peer::{PeerMessage, ReceiverMessage, SenderMessage};
use gaggle_base::id::{HostId, Origin, ProcessId, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Instant};

/// The stream to one other host.
#[derive(Debug)]
struct Stream {
    /// That host's primary, if it has one.
    to: Option<ProcessId>,
    id: u64,
    state: State,
    reading: Option<ReadId>,
    /// What the receiver holds durably.
    held: VersionVector,
    /// What the receiver holds or has been sent.
    sent: VersionVector,
    /// The unacknowledged messages with entries, oldest first.
    in_flight: VecDeque<InFlight>,
    /// The send time of each unacknowledged snapshot part.
    parts_in_flight: VecDeque<Instant>,
    pace: Pace,
    /// Set while the receiver lacks other hosts' entries.
    forward_timer: Option<ForwardTimer>,
    /// How far the digests of the log have been sent.
    digests_sent: VersionVector,
    /// The pending read of digests, and how far it goes.
    digests_reading: Option<(ReadId, VersionVector)>,
    /// Timeouts count from here: the last response or attempt, or the end of the pause after a failed read.
    timer_from: Instant,
    /// When entries, `Open` or a ping were last sent. Responses use another link, so they do not keep this one alive.
    sent_at: Instant,
    /// When something in flight was last acknowledged, or nothing was in flight.
    progress_at: Instant,
    /// How long entries may stay in flight without progress before the stream reopens.
    stall_timeout: Duration,
    /// Twice the last response time, within limits. A fixed timeout would be too short for a distant host.
    ack_timeout: Duration,
    /// When `Open` was sent, while its response is outstanding.
    opened_at: Option<Instant>,
}

/// A message with entries that the receiver has not acknowledged.
#[derive(Debug)]
struct InFlight {
    sent_at: Instant,
    /// Its last entry of each origin.
    last: VersionVector,
}

/// The time that other hosts get to deliver their own entries, before this one forwards them.
#[derive(Debug)]
struct ForwardTimer {
    started: Instant,
    /// The other hosts' entries that this one held then.
    entries: VersionVector,
}

#[derive(Debug, PartialEq, Eq)]
enum State {
    /// The host has no primary, or the stream is waiting to reopen.
    Closed,
    /// The sender waits for the receiver's vector, after `Open` or after a snapshot.
    Opening,
    /// The sender is sending entries from the log.
    Streaming,
    /// The receiver lacks entries up to `cut`, which the log cannot supply, and has been offered a snapshot.
    Offering { cut: VersionVector },
    /// The sender is sending a snapshot. `at` is the first key of the next part, or `None` after the last part.
    Snapshot { at: Option<Vec<u8>> },
}

/// A relay's streams to all other hosts.
#[derive(Debug)]
pub(crate) struct ReplicationSender {
    host: HostId,
    streams: BTreeMap<HostId, Stream>,
    reads: BTreeMap<ReadId, HostId>,
    /// What the host's store is known to hold.
    committed: VersionVector,
    ids: Ids,
    /// The number of log entries that one digest covers.
    block: u64,
}

/// Generates the ids of streams and reads. It outlives a sender, so that a late response never matches a newer id.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ids(u64);

impl Ids {
    /// Derives the first id from the random boot id, so that a restarted process uses different ids.
    pub(crate) fn new(boot_id: u64) -> Self {
        Self((boot_id & 0xffff_ffff) << 16)
    }

    fn next(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
}

/// The pause before a closed stream reopens, which avoids a busy loop with a receiver that rejects it.
const REOPEN: Duration = Duration::from_millis(50);

impl ReplicationSender {
    /// Creates a closed stream for each other host.
    pub(crate) fn new(host: HostId, others: impl Iterator<Item = HostId>, ids: Ids, block: u64, now: Instant) -> Self {
        let streams = others.map(|other| (other, Stream::new(now))).collect();
        Self { host, streams, reads: BTreeMap::new(), committed: VersionVector::new(), ids, block }
    }

    /// The id generator, to be passed to this process's next sender.
    pub(crate) fn ids(&self) -> Ids {
        self.ids
    }

    /// What each other host is known to hold. Hosts that have not responded are left out: they would seem to hold
    /// nothing, and the primary would conclude that the entries which it expects from them are lost.
    pub(crate) fn held(&self) -> impl Iterator<Item = (HostId, &VersionVector)> {
        self.streams.iter().filter(|(_, stream)| !stream.held.is_empty()).map(|(host, stream)| (*host, &stream.held))
    }

    /// Records which process is the primary of `host`, and reopens the stream if that has changed.
    pub(crate) fn on_serving(&mut self, now: Instant, host: HostId, to: Option<ProcessId>, out: &mut Outputs) {
        let Some(stream) = self.streams.get_mut(&host) else { return };
        if stream.to != to {
            stream.to = to;
            stream.stall_timeout = limits::REPLICATION_STALL;
            stream.open(now, &mut self.ids, out);
        }
    }

    /// Reopens the stream to a peer that has reconnected, since earlier messages may have been lost.
    pub(crate) fn on_link_up(&mut self, now: Instant, peer: ProcessId, out: &mut Outputs) {
        if let Some(stream) = self.streams.values_mut().find(|stream| stream.to == Some(peer)) {
            stream.open(now, &mut self.ids, out);
        }
    }

    /// Records that this host's store holds `vector`, and sends what the receivers lack.
    pub(crate) fn on_committed(&mut self, now: Instant, vector: &VersionVector, out: &mut Outputs) {
        self.committed.merge(vector);
        self.pump_all(now, out);
    }

    /// Sends new local entries directly on the streams that are up to date. The others will read them from the log.
    pub(crate) fn on_made(&mut self, now: Instant, hlc: Hlc, made: &EntryBatch, out: &mut Outputs) {
        for stream in self.streams.values_mut().filter(|stream| stream.can_send_next(made)) {
            stream.send_batches(now, hlc, vec![made.clone()], out);
        }
    }

    /// Starts the next read for every stream that has something to send.
    pub(crate) fn pump_all(&mut self, now: Instant, out: &mut Outputs) {
        for host in self.streams.keys().copied().collect::<Vec<_>>() {
            self.pump(now, host, out);
        }
    }

    /// Handles a receiver's message. Returns its host and vector if the local primary should learn of them.
    ///
    /// A receiver reports only what it has synced. The relay passes that on, and the primary counts it as a copy.
    pub(crate) fn handle_message(
        &mut self,
        now: Instant,
        from: ProcessId,
        id: u64,
        message: ReceiverMessage,
        out: &mut Outputs,
    ) -> Option<(HostId, &VersionVector)> {
        let current = |stream: &Stream| stream.to == Some(from) && stream.id == id;
        let host = *self.streams.iter().find(|(_, stream)| current(stream))?.0;
        let stream = self.streams.get_mut(&host)?;

        // A response must not shorten the pause after a failed read.
        stream.timer_from = stream.timer_from.max(now);
        if let Some(opened_at) = stream.opened_at.take() {
            stream.adapt_ack_timeout(now.since(opened_at));
        }

        let mut is_news = false;
        match message {
            ReceiverMessage::Held(vector) => {
                // The response to a ping may only repeat the known vector.
                is_news = stream.state != State::Streaming || stream.held != vector;
                stream.on_held(now, vector, &foreign(&self.committed, self.host));
            }
            // `handle_timeout` reopens the stream after a pause.
            ReceiverMessage::Closed => stream.state = State::Closed,
            ReceiverMessage::SnapshotRequest(at) => {
                if matches!(stream.state, State::Offering { .. }) {
                    stream.state = State::Snapshot { at: Some(at) };
                }
            }
            ReceiverMessage::SnapshotPartHeld => stream.on_part_held(now),
        }

        self.pump(now, host, out);
        if !is_news {
            return None;
        }
        Some((host, &self.streams.get(&host)?.held))
    }

    /// Starts reading what the receiver lacks. Each read is sent when its result arrives, and that pumps again.
    fn pump(&mut self, now: Instant, host: HostId, out: &mut Outputs) {
        self.read_digests(host, out);
        self.read_snapshot_part(host, out);
        self.read_entries(now, host, out);
    }

    /// Reads the next part of a snapshot, unless a read is pending or too many parts are in flight.
    fn read_snapshot_part(&mut self, host: HostId, out: &mut Outputs) {
        let Some(stream) = self.streams.get_mut(&host) else { return };
        let State::Snapshot { at: Some(at) } = &stream.state else { return };
        if stream.reading.is_some() || stream.parts_in_flight.len() >= limits::SNAPSHOT_PARTS_IN_FLIGHT_MAX {
            return;
        }

        let read = ReadId(self.ids.next());
        stream.reading = Some(read);
        self.reads.insert(read, host);

        let at = at.clone();
        let bytes_max = stream.pace.bytes().min(limits::SNAPSHOT_BYTES_MAX);
        if stream.held.is_empty() {
            out.push(Output::ReadSnapshot { read, at, bytes_max });
        } else {
            out.push(Output::ReadMissed { read, at, bytes_max, held: stream.held.clone() });
        }
    }

    /// Reads the entries that are due, unless a read is pending or too much is in flight.
    fn read_entries(&mut self, now: Instant, host: HostId, out: &mut Outputs) {
        let without_primary: Vec<HostId> =
            self.streams.iter().filter(|(_, stream)| stream.to.is_none()).map(|(host, _)| *host).collect();
        let Some(stream) = self.streams.get_mut(&host) else { return };
        if stream.state != State::Streaming || stream.reading.is_some() || stream.is_saturated() {
            return;
        }

        // Other hosts normally deliver their own entries.
        let overdue = stream.overdue_entries(now, &foreign(&self.committed, self.host));
        let is_forwarded = |origin: Origin| {
            overdue.get(origin) > Seq::ZERO || (origin.host != host && without_primary.contains(&origin.host))
        };
        let mut after = stream.unsent(&self.committed);

        // A full window stops this host's own entries, but not forwarded ones: the receiver may need those before it
        // can acknowledge anything. The two kinds may depend on each other, so they then travel together.
        let is_window_full = stream.in_flight.len() >= limits::BATCHES_IN_FLIGHT_MAX;
        let sends_own = !is_window_full || after.iter().any(|(origin, _)| is_forwarded(*origin));
        after.retain(|(origin, _)| is_forwarded(*origin) || (origin.host == self.host && sends_own));
        if after.is_empty() {
            return;
        }

        let read = ReadId(self.ids.next());
        stream.reading = Some(read);
        self.reads.insert(read, host);
        out.push(Output::ReadLog { read, after, bytes_max: stream.pace.bytes() });
    }

    /// Sends the entries that were read, or offers a snapshot if the log no longer has them.
    pub(crate) fn on_log_read(&mut self, now: Instant, read: ReadId, chunk: LogRead, hlc: Hlc, out: &mut Outputs) {
        let Some(host) = self.reads.remove(&read) else { return };
        self.committed.merge(&chunk.store_state.vector);
        let Some(stream) = self.streams.get_mut(&host).filter(|stream| stream.reading == Some(read)) else { return };
        stream.reading = None;

        if !chunk.cut.is_empty() {
            stream.timer_from = now;
            stream.state = State::Offering { cut: chunk.store_state.cut };
            return stream.offer(out);
        }

        if chunk.batches.is_empty() {
            return;
        }
        stream.send_batches(now, hlc, chunk.batches, out);
        self.pump(now, host, out);
    }

    /// Handles a damaged row. If it is in the log, the tables may be intact, so a snapshot is offered. If it is in the
    /// tables, the stream pauses, and the receiver may get the row from another host.
    pub(crate) fn on_read_failed(&mut self, now: Instant, read: ReadId, out: &mut Outputs) {
        let Some(host) = self.reads.remove(&read) else { return };
        let Some(stream) = self.streams.get_mut(&host).filter(|stream| stream.reading == Some(read)) else { return };
        stream.reading = None;

        if stream.state == State::Streaming {
            let cut = stream.unsent(&self.committed).into_iter().map(|(origin, sent)| (origin, sent.next())).collect();
            stream.state = State::Offering { cut };
            stream.timer_from = now;
            stream.offer(out);
        } else {
            stream.state = State::Closed;
            stream.timer_from = now + limits::REPLICATION_STALL;
        }
    }

    /// Sends a chunk of the tables as a snapshot part, with the vector at which it was read.
    pub(crate) fn on_snapshot_read(
        &mut self,
        now: Instant,
        read: ReadId,
        chunk: Chunk,
        store_state: StoreState,
        out: &mut Outputs,
    ) {
        let Some(host) = self.reads.remove(&read) else { return };
        let vector = store_state.vector;
        self.committed.merge(&vector);
        let Some(stream) = self.streams.get_mut(&host).filter(|stream| stream.reading == Some(read)) else { return };
        stream.reading = None;

        let State::Snapshot { at } = &mut stream.state else { return };
        if stream.parts_in_flight.is_empty() {
            stream.timer_from = now;
        }
        stream.parts_in_flight.push_back(now);

        let begins = std::mem::replace(at, chunk.next.clone()).unwrap_or_default();
        let part = Part { at: begins, bytes: chunk.bytes, next: chunk.next, vector };
        stream.send(SenderMessage::SnapshotPart(part), out);
        self.pump(now, host, out);
    }

    /// Reads the unsent digests of the log blocks that both hosts hold. The receiver compares them to detect forks.
    fn read_digests(&mut self, host: HostId, out: &mut Outputs) {
        let Some(stream) = self.streams.get_mut(&host) else { return };
        if stream.state != State::Streaming || stream.digests_reading.is_some() {
            return;
        }

        let both = self.committed.iter().map(|(origin, seq)| (origin, seq.min(stream.held.get(origin))));
        let whole = both.map(|(origin, seq)| (origin, Seq(seq.0 - seq.0 % self.block)));
        let upto = whole.filter(|(origin, seq)| *seq > stream.digests_sent.get(*origin));
        let upto: VersionVector = upto.take(limits::LOG_DIGESTS_ORIGINS_MAX).collect();

        if !upto.is_empty() {
            let read = ReadId(self.ids.next());
            let after = upto.iter().map(|(origin, _)| (origin, stream.digests_sent.get(origin))).collect();
            stream.digests_reading = Some((read, upto));
            out.push(Output::ReadDigests { read, after });
        }
    }

    /// Sends the digests that were read, as far as the receiver holds their blocks.
    pub(crate) fn on_digests_read(&mut self, read: ReadId, digests: &[LogDigest], out: &mut Outputs) {
        let is_asked = |stream: &Stream| stream.digests_reading.as_ref().is_some_and(|(asked, _)| *asked == read);
        let Some((host, stream)) = self.streams.iter_mut().find(|(_, stream)| is_asked(stream)) else { return };
        let Some((_, upto)) = stream.digests_reading.take() else { return };
        stream.digests_sent.merge(&upto);
        let digests: Vec<LogDigest> = digests.iter().filter(|digest| upto.holds(digest.upto)).copied().collect();
        if !digests.is_empty() {
            stream.send(SenderMessage::Digests(digests), out);
        }
        let host = *host;
        self.read_digests(host, out);
    }

    /// Reopens closed and stalled streams, repeats offers, pings silent receivers and forwards overdue entries.
    pub(crate) fn handle_timeout(&mut self, now: Instant, out: &mut Outputs) {
        for host in self.streams.keys().copied().collect::<Vec<_>>() {
            let Some(stream) = self.streams.get_mut(&host) else { continue };
            if stream.due().is_none_or(|at| now < at) {
                continue;
            }

            if stream.must_reopen(now) {
                stream.back_off_if_stalled(now, host);
                if stream.opened_at.is_some() {
                    // Double the timeout: the response may only be slow, and the new stream will ignore it.
                    stream.adapt_ack_timeout(stream.ack_timeout);
                }
                stream.open(now, &mut self.ids, out);
            } else if matches!(stream.state, State::Offering { .. }) {
                stream.timer_from = now;
                stream.offer(out);
            } else {
                if !stream.in_flight.is_empty() && now >= stream.silent_at() {
                    stream.probe(now, out);
                }
                self.pump(now, host, out);
            }
        }
    }

    /// Pings on idle streams. An unused connection closes, and the next write would have to wait for a handshake.
    pub(crate) fn keep_links(&mut self, now: Instant, out: &mut Outputs) {
        let is_idle = |stream: &Stream| stream.state == State::Streaming && now >= stream.sent_at + limits::LINK_USE;
        self.streams.values_mut().filter(|stream| is_idle(stream)).for_each(|stream| stream.probe(now, out));

        // Only sending restores a broken link, and the next `Open` may be seconds away.
        let is_unanswered =
            |stream: &Stream| stream.opened_at.is_some() && now >= stream.sent_at + limits::FORWARD_AFTER;
        self.streams.values_mut().filter(|stream| is_unanswered(stream)).for_each(|stream| stream.ping(now, out));
    }

    /// When `handle_timeout` is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.streams.values().filter_map(Stream::due).min()
    }
}

/// The part of a vector that other hosts created.
fn foreign(vector: &VersionVector, me: HostId) -> VersionVector {
    vector.iter().filter(|(origin, _)| origin.host != me).collect()
}

impl Stream {
    fn new(now: Instant) -> Self {
        Self {
            to: None,
            id: 0,
            state: State::Closed,
            reading: None,
            held: VersionVector::new(),
            sent: VersionVector::new(),
            in_flight: VecDeque::new(),
            parts_in_flight: VecDeque::new(),
            pace: Pace::new(),
            forward_timer: None,
            digests_sent: VersionVector::new(),
            digests_reading: None,
            timer_from: now,
            sent_at: now,
            progress_at: now,
            stall_timeout: limits::REPLICATION_STALL,
            ack_timeout: limits::FORWARD_AFTER,
            opened_at: None,
        }
    }

    /// Sets the timeout to twice this response time. It at most doubles, because a far longer time may only mean that
    /// this process was paused.
    fn adapt_ack_timeout(&mut self, took: Duration) {
        self.ack_timeout = (took.min(self.ack_timeout) * 2).clamp(limits::FORWARD_AFTER, limits::CONNECT_TIMEOUT);
    }

    fn send(&self, message: SenderMessage, out: &mut Outputs) {
        if let Some(to) = self.to {
            out.push(Output::Send { to, message: PeerMessage::FromSender { stream: self.id, message } });
        }
    }

    /// The origins of which the store has unsent entries, each with the last sequence number that was sent.
    fn unsent(&self, committed: &VersionVector) -> Vec<(Origin, Seq)> {
        let unsent = committed.iter().filter(|(origin, seq)| *seq > self.sent.get(*origin));
        unsent.map(|(origin, _)| (origin, self.sent.get(origin))).collect()
    }

    /// Whether these local entries directly follow those already sent, and fit into the window.
    fn can_send_next(&self, made: &EntryBatch) -> bool {
        let is_idle = self.state == State::Streaming && self.reading.is_none();
        is_idle
            && self.in_flight.len() < limits::BATCHES_IN_FLIGHT_MAX
            && self.sent.get(made.origin).next() == made.from
    }

    fn send_batches(&mut self, now: Instant, hlc: Hlc, batches: Vec<EntryBatch>, out: &mut Outputs) {
        let last: VersionVector = batches.iter().map(|batch| (batch.origin, batch.last())).collect();
        self.sent.merge(&last);
        if self.in_flight.is_empty() {
            // The receiver had nothing to acknowledge until now, so its timeouts start here.
            self.progress_at = now;
            self.timer_from = now;
        }
        self.in_flight.push_back(InFlight { sent_at: now, last });
        self.sent_at = now;
        self.send(SenderMessage::Batch { hlc, batches }, out);
    }

    fn open(&mut self, now: Instant, ids: &mut Ids, out: &mut Outputs) {
        let to = self.to;
        let stall_timeout = self.stall_timeout;
        let held = std::mem::take(&mut self.held);
        *self = Self { to, stall_timeout, held, ack_timeout: self.ack_timeout, id: self.id, ..Self::new(now) };
        if to.is_some() {
            self.id = ids.next();
            self.state = State::Opening;
            self.opened_at = Some(now);
            self.send(SenderMessage::Open, out);
        }
    }

    /// Handles the receiver's vector. `foreign` is what this host holds of other hosts' entries.
    fn on_held(&mut self, now: Instant, vector: VersionVector, foreign: &VersionVector) {
        let needs_snapshot = matches!(&self.state, State::Offering { cut } if !vector.covers(cut));
        if needs_snapshot {
            self.held = vector;
            return;
        }

        // Streaming begins after what the receiver holds, whatever an earlier stream has sent.
        if matches!(self.state, State::Opening | State::Offering { .. }) {
            self.state = State::Streaming;
            self.sent = vector.clone();
            // Backdate the timer to forward at once, so that this stream delivers all origins in one causal order.
            self.forward_timer = Some(ForwardTimer { started: now - self.ack_timeout, entries: foreign.clone() });
        }

        self.sent.merge(&vector);
        self.held = vector;
        self.remove_acknowledged(now);
    }

    /// Removes the messages in flight that the receiver holds, and adapts to the round trip of the newest of them.
    fn remove_acknowledged(&mut self, now: Instant) {
        let Some(newest) = self.in_flight.iter().rfind(|message| self.held.covers(&message.last)) else { return };
        let round_trip = now.since(newest.sent_at);

        // Only a full window shows what the link can carry.
        if self.in_flight.len() >= limits::BATCHES_IN_FLIGHT_MAX {
            self.pace.on_acknowledged(round_trip);
        }
        self.adapt_ack_timeout(round_trip);

        self.in_flight.retain(|message| !self.held.covers(&message.last));
        self.progress_at = now;
        if self.in_flight.is_empty() {
            self.stall_timeout = limits::REPLICATION_STALL;
        }
    }

    /// Handles the acknowledgement of the oldest snapshot part in flight.
    fn on_part_held(&mut self, now: Instant) {
        let State::Snapshot { at } = &self.state else { return };
        if let Some(sent_at) = self.parts_in_flight.pop_front() {
            self.pace.on_acknowledged(now.since(sent_at));
        }
        if at.is_none() && self.parts_in_flight.is_empty() {
            // The receiver sends its new vector next, as it does after `Open`.
            self.state = State::Opening;
        }
    }

    /// Restarts the timer once the receiver has its entries. Returns those that it should have reported by now.
    fn overdue_entries(&mut self, now: Instant, foreign: &VersionVector) -> VersionVector {
        self.forward_timer.take_if(|timer| self.held.covers(&timer.entries));
        if self.forward_timer.is_none() && !self.held.covers(foreign) {
            self.forward_timer = Some(ForwardTimer { started: now, entries: foreign.clone() });
        }

        match &self.forward_timer {
            Some(timer) if now >= timer.started + self.ack_timeout => {
                timer.entries.iter().filter(|(origin, seq)| *seq > self.held.get(*origin)).collect()
            }
            Some(_) | None => VersionVector::new(),
        }
    }

    /// Offers a snapshot, because the log no longer has what the receiver lacks.
    fn offer(&self, out: &mut Outputs) {
        if let State::Offering { cut } = &self.state {
            self.send(SenderMessage::SnapshotOffer { cut: cut.clone() }, out);
        }
    }

    /// Whether nothing more may be sent before something is acknowledged.
    fn is_saturated(&self) -> bool {
        self.in_flight.len() >= 2 * limits::BATCHES_IN_FLIGHT_MAX
    }

    /// Whether nothing in flight has been acknowledged for too long, even if the receiver responds to pings.
    fn is_stalled(&self, now: Instant) -> bool {
        self.state == State::Streaming && !self.in_flight.is_empty() && now >= self.progress_at + self.stall_timeout
    }

    /// Logs a warning if the stream has stalled, and doubles its timeout until all entries are acknowledged. Resending
    /// does not help a receiver that has a slow link, or that is waiting for entries from an unreachable host.
    fn back_off_if_stalled(&mut self, now: Instant, host: HostId) {
        if self.is_stalled(now) {
            let batches = self.in_flight.len();
            let held = &self.held;
            let first = self.in_flight.front().map(|message| &message.last);
            let seconds = self.stall_timeout.as_secs();
            tracing::warn!(
                %host, to = ?self.to, batches, ?first, ?held,
                "no acknowledgement for {seconds} s: sending the entries again"
            );
            self.stall_timeout = (self.stall_timeout * 2).min(limits::REPLICATION_STALL_MAX);
        }
    }

    /// Pings the receiver, which responds with `Held` or `Closed`. Nothing is resent: on a slow link the entries may
    /// still be on their way, and duplicates would only add to the delay.
    fn probe(&mut self, now: Instant, out: &mut Outputs) {
        self.timer_from = now;
        self.ping(now, out);
    }

    /// Sends an empty snapshot offer, which serves as the protocol's ping.
    fn ping(&mut self, now: Instant, out: &mut Outputs) {
        self.sent_at = now;
        self.send(SenderMessage::SnapshotOffer { cut: VersionVector::new() }, out);
    }

    /// When a receiver that has something to acknowledge has been silent for too long.
    fn silent_at(&self) -> Instant {
        self.timer_from + limits::REPLICATION_TIMEOUT.max(self.ack_timeout)
    }

    /// Whether the stream has timed out and must be reopened.
    fn must_reopen(&self, now: Instant) -> bool {
        match &self.state {
            State::Closed => self.to.is_some() && now >= self.timer_from + REOPEN,
            State::Opening => now >= self.timer_from + self.ack_timeout,
            State::Streaming => self.is_stalled(now),
            State::Offering { .. } => false,
            State::Snapshot { .. } => self.due().is_some_and(|at| now >= at),
        }
    }

    /// When the timer's entries are forwarded, if some are unsent and nothing holds them up. Later entries wait for the
    /// next timer.
    fn forward_at(&self) -> Option<Instant> {
        let timer = self.forward_timer.as_ref()?;
        if self.reading.is_some() || self.is_saturated() || self.sent.covers(&timer.entries) {
            return None;
        }
        Some(timer.started + self.ack_timeout)
    }

    /// The stream's next timeout.
    fn due(&self) -> Option<Instant> {
        self.to?;
        match &self.state {
            State::Closed => Some(self.timer_from + REOPEN),
            State::Opening => Some(self.timer_from + self.ack_timeout),
            State::Streaming => {
                let silence = self.silent_at().min(self.progress_at + self.stall_timeout);
                let silence = (!self.in_flight.is_empty()).then_some(silence);
                silence.into_iter().chain(self.forward_at()).min()
            }
            State::Offering { .. } => Some(self.timer_from + limits::SNAPSHOT_TIMEOUT),
            State::Snapshot { .. } => {
                (!self.parts_in_flight.is_empty()).then(|| self.timer_from + limits::SNAPSHOT_ACK_SILENCE)
            }
        }
    }
}
