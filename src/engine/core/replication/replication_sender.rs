//! The sending end of replication: a relay sends its host's log to the primary of each other host.
//!
//! The primary hands over what its host has just made; all else the relay reads in its host's store. It keeps one stream to each
//! other host and asks the receiver where it stands (`Open`, `Held`). Then it sends
//! - entries of its own host at once,
//! - entries of other origins once the receiver has lacked them for a while, so that one live path between hosts is enough,
//! - entries of a host that has no primary at once: we may hold the only copy of its last entries, and others wait for them.
//!
//! When the log no longer has what is lacked, the relay offers the tables instead. The receiver may get several offers and
//! says from which key on it wants the tables. They are sent a part at a time, a few parts ahead of its acknowledgements,
//! each with the vector at which it was read. Then the log goes on after what all parts held. The merge rules are
//! idempotent, so parts that were read at different moments are enough.
//!
//! Two relays of one host do no harm: they only send twice. Everything in flight is bounded.

mod pace;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use self::pace::Pace;
use crate::core::io::{Output, Outputs, ReadId};
use crate::service::commit::{EntryBatch, LogRead, StoreState};
use crate::service::log_digest::LogDigest;
use crate::service::snapshot::{Chunk, Part};
use crate::wire::peer::{PeerMessage, ReceiverMessage, SenderMessage};
use gaggle_base::id::{HostId, Origin, ProcessId, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Instant};

/// The stream to one other host.
#[derive(Debug)]
struct Stream {
    /// The process that serves there.
    to: Option<ProcessId>,
    id: u64,
    state: State,
    reading: Option<ReadId>,
    /// What the receiver holds durably.
    held: VersionVector,
    /// What was sent, or is held.
    sent: VersionVector,
    /// When each batch was sent that is not acknowledged, and its last entries.
    in_flight: VecDeque<(Instant, VersionVector)>,
    /// When each part of a snapshot was sent that is not acknowledged.
    parts_in_flight: VecDeque<Instant>,
    pace: Pace,
    /// Other origins' entries that the receiver lacked when last looked.
    foreign_mark: Option<(Instant, VersionVector)>,
    /// Digests were sent up to here.
    digests_sent: VersionVector,
    /// Digests that are being read for it, up to these places.
    digests_reading: Option<(ReadId, VersionVector)>,
    /// Timeouts count from here: the last answer or attempt, or the end of the pause after a failed read.
    timer_from: Instant,
    /// When entries or a question were last sent. Answers come over another link.
    sent_at: Instant,
    /// When something in flight was last acknowledged, or nothing was in flight.
    progress_at: Instant,
    /// How long a receiver that talks may acknowledge nothing of what is in flight.
    patience: Duration,
    /// How long the receiver may take to answer: twice as long as it last took. It may be on the other side of the world.
    answer_wait: Duration,
    /// When `Open` was sent, until it is answered.
    asked_at: Option<Instant>,
}

#[derive(Debug, PartialEq, Eq)]
enum State {
    /// Nobody to talk to, or not asked yet.
    Closed,
    /// `Open` was sent.
    Opening,
    /// Entries flow.
    Streaming,
    /// The log no longer has what is lacked, before these places; the receiver may want a snapshot.
    Offering { cut: VersionVector },
    /// Parts flow: the next begins at this key. Without a key, all are sent.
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
    /// Entries of a block of the log.
    block: u64,
}

/// Numbers of streams and reads. They go on when a process relays again, so that a late answer is not taken for another.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ids(u64);

impl Ids {
    /// Numbers that no other start of a process uses.
    pub(crate) fn new(boot_id: u64) -> Self {
        Self((boot_id & 0xffff_ffff) << 16)
    }

    fn next(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
}

/// A closed stream is opened again after this, so that a receiver that refuses is not asked in a loop.
const REOPEN: Duration = Duration::from_millis(50);

impl ReplicationSender {
    /// Streams to nobody yet.
    pub(crate) fn new(host: HostId, others: impl Iterator<Item = HostId>, ids: Ids, block: u64, now: Instant) -> Self {
        let streams = others.map(|other| (other, Stream::new(now))).collect();
        Self { host, streams, reads: BTreeMap::new(), committed: VersionVector::new(), ids, block }
    }

    /// Where the numbers of this process's next sender begin.
    pub(crate) fn ids(&self) -> Ids {
        self.ids
    }

    /// What each other host is known to hold. Those that have not answered yet are left out: they would seem to hold nothing, and this host
    /// would take for lost what it was fetching from them.
    pub(crate) fn held(&self) -> impl Iterator<Item = (HostId, &VersionVector)> {
        self.streams.iter().filter(|(_, stream)| !stream.held.is_empty()).map(|(host, stream)| (*host, &stream.held))
    }

    /// Who serves another host, or that nobody does.
    pub(crate) fn on_serving(&mut self, now: Instant, host: HostId, to: Option<ProcessId>, out: &mut Outputs) {
        let Some(stream) = self.streams.get_mut(&host) else { return };
        if stream.to != to {
            stream.to = to;
            stream.patience = limits::REPLICATION_STALL;
            stream.open(now, &mut self.ids, out);
        }
    }

    /// The link to this process is new: what was sent before may be lost.
    pub(crate) fn on_link_up(&mut self, now: Instant, peer: ProcessId, out: &mut Outputs) {
        if let Some(stream) = self.streams.values_mut().find(|stream| stream.to == Some(peer)) {
            stream.open(now, &mut self.ids, out);
        }
    }

    /// The store of this host holds more.
    pub(crate) fn on_committed(&mut self, now: Instant, vector: &VersionVector, out: &mut Outputs) {
        self.committed.merge(vector);
        self.pump_all(now, out);
    }

    /// Sends entries that this host has just made to those who lack nothing before them. The others get them from the log.
    pub(crate) fn on_made(&mut self, now: Instant, hlc: Hlc, made: &EntryBatch, out: &mut Outputs) {
        for stream in self.streams.values_mut().filter(|stream| stream.can_send_next(made)) {
            stream.send_batches(now, hlc, vec![made.clone()], out);
        }
    }

    /// Sends each host what it lacks and may be sent by now.
    pub(crate) fn pump_all(&mut self, now: Instant, out: &mut Outputs) {
        for host in self.streams.keys().copied().collect::<Vec<_>>() {
            self.pump(now, host, out);
        }
    }

    /// The receiver of a stream says something. Returns what its host holds, if that is new.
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
        // An answer must not shorten the pause after a failed read.
        stream.timer_from = stream.timer_from.max(now);
        if let Some(asked_at) = stream.asked_at.take() {
            stream.adapt_answer_wait(now.since(asked_at));
        }
        let mut held = false;
        match message {
            ReceiverMessage::Held(vector) => {
                // A sign of life may bring nothing new.
                held = stream.state != State::Streaming || stream.held != vector;
                stream.on_held(now, vector, &foreign(&self.committed, self.host));
            }
            // Opened again a little later, by `handle_timeout`.
            ReceiverMessage::Closed => stream.state = State::Closed,
            ReceiverMessage::SnapshotRequest(at) => {
                if matches!(stream.state, State::Offering { .. }) {
                    stream.state = State::Snapshot { at: Some(at) };
                }
            }
            ReceiverMessage::SnapshotPartHeld => stream.on_part_held(now),
        }
        self.pump(now, host, out);
        self.streams.get(&host).filter(|_| held).map(|stream| (host, &stream.held))
    }

    /// Reads what the receiver lacks, if nothing is being read and there is room in flight.
    fn pump(&mut self, now: Instant, host: HostId, out: &mut Outputs) {
        self.read_digests(host, out);
        let without_primary: Vec<HostId> =
            self.streams.iter().filter(|(_, stream)| stream.to.is_none()).map(|(host, _)| *host).collect();
        let Some(stream) = self.streams.get_mut(&host).filter(|stream| stream.reading.is_none()) else { return };
        if let State::Snapshot { at: Some(at) } = &stream.state
            && stream.parts_in_flight.len() < limits::SNAPSHOT_PARTS_IN_FLIGHT_MAX
        {
            let read = ReadId(self.ids.next());
            stream.reading = Some(read);
            self.reads.insert(read, host);
            let bytes_max = stream.pace.bytes().min(limits::SNAPSHOT_BYTES_MAX);
            out.push(Output::ReadSnapshot { read, at: at.clone(), bytes_max });
        }
        if stream.state != State::Streaming || stream.is_crowded() {
            return;
        }
        // A full window stops this host's own entries, but not forwarded ones: the receiver may need those before it can acknowledge
        // anything. Twice the window stops both.
        let full = stream.in_flight.len() >= limits::BATCHES_IN_FLIGHT_MAX;
        let lacked = stream.lacked_for_long(now, &foreign(&self.committed, self.host));
        let is_forwarded = |origin: Origin| {
            lacked.get(origin) > Seq::ZERO || (origin.host != host && without_primary.contains(&origin.host))
        };
        let unsent = self.committed.iter().filter(|(origin, seq)| *seq > stream.sent.get(*origin));
        let unsent: Vec<Origin> = unsent.map(|(origin, _)| origin).collect();
        // Forwarded entries may depend on own ones, and the reverse. So the own ones go with them, even if the window is full.
        let with_own = !full || unsent.iter().any(|origin| is_forwarded(*origin));
        let wanted =
            unsent.into_iter().filter(|origin| is_forwarded(*origin) || (origin.host == self.host && with_own));
        let after: Vec<(Origin, Seq)> = wanted.map(|origin| (origin, stream.sent.get(origin))).collect();
        if after.is_empty() {
            return;
        }
        let read = ReadId(self.ids.next());
        stream.reading = Some(read);
        self.reads.insert(read, host);
        out.push(Output::ReadLog { read, after, bytes_max: stream.pace.bytes() });
    }

    /// The log was read: send it.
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

    /// A row that the receiver lacks is damaged here. If it is of the log, the tables may be whole. If it is of the tables, the stream
    /// rests, and the receiver may get the row elsewhere.
    pub(crate) fn on_read_failed(&mut self, now: Instant, read: ReadId, out: &mut Outputs) {
        let Some(host) = self.reads.remove(&read) else { return };
        let Some(stream) = self.streams.get_mut(&host).filter(|stream| stream.reading == Some(read)) else { return };
        stream.reading = None;
        if stream.state == State::Streaming {
            let unsent = self.committed.iter().filter(|(origin, seq)| *seq > stream.sent.get(*origin));
            let cut = unsent.map(|(origin, _)| (origin, stream.sent.get(origin).next())).collect();
            (stream.state, stream.timer_from) = (State::Offering { cut }, now);
            stream.offer(out);
        } else {
            (stream.state, stream.timer_from) = (State::Closed, now + limits::REPLICATION_STALL);
        }
    }

    /// A part of the tables was read in this state of the store: send it.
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

    /// Reads the digests of blocks that the receiver has acknowledged and was not told of.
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

    /// Digests were read: send them.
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

    /// Opens again what is closed or silent, and looks for what was lacked for long.
    pub(crate) fn handle_timeout(&mut self, now: Instant, out: &mut Outputs) {
        for host in self.streams.keys().copied().collect::<Vec<_>>() {
            let Some(stream) = self.streams.get_mut(&host) else { continue };
            if stream.due().is_none_or(|at| now < at) {
                continue;
            }
            if stream.is_stuck(now) {
                stream.warn_of_standstill(now, host);
                if stream.asked_at.is_some() {
                    // Double the wait: the answer may be on its way, and the new stream will ignore it.
                    stream.adapt_answer_wait(stream.answer_wait);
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

    /// Says something to each receiver that was sent nothing for a while: a link that carries nothing ends, and the next post would wait for
    /// a new one.
    pub(crate) fn keep_links(&mut self, now: Instant, out: &mut Outputs) {
        let is_idle = |stream: &Stream| stream.state == State::Streaming && now >= stream.sent_at + limits::LINK_USE;
        self.streams.values_mut().filter(|stream| is_idle(stream)).for_each(|stream| stream.probe(now, out));
        // Only sending restores a broken link, and the next `Open` may be seconds away.
        let is_unanswered =
            |stream: &Stream| stream.asked_at.is_some() && now >= stream.sent_at + limits::FORWARD_AFTER;
        self.streams.values_mut().filter(|stream| is_unanswered(stream)).for_each(|stream| stream.ping(now, out));
    }

    /// When `handle_timeout` is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.streams.values().filter_map(Stream::due).min()
    }
}

/// What of a vector other hosts made.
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
            foreign_mark: None,
            digests_sent: VersionVector::new(),
            digests_reading: None,
            timer_from: now,
            sent_at: now,
            progress_at: now,
            patience: limits::REPLICATION_STALL,
            answer_wait: limits::FORWARD_AFTER,
            asked_at: None,
        }
    }

    /// Waits twice as long for the next answer as this one took. The wait at most doubles: a far longer time may mean that this process
    /// was paused.
    fn adapt_answer_wait(&mut self, took: Duration) {
        self.answer_wait = (took.min(self.answer_wait) * 2).clamp(limits::FORWARD_AFTER, limits::CONNECT_TIMEOUT);
    }

    fn send(&self, message: SenderMessage, out: &mut Outputs) {
        if let Some(to) = self.to {
            out.push(Output::Send { to, message: PeerMessage::FromSender { stream: self.id, message } });
        }
    }

    /// Whether these entries of this host come next, and there is room for them.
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
            // It had nothing to answer until now.
            (self.progress_at, self.timer_from) = (now, now);
        }
        self.in_flight.push_back((now, last));
        self.sent_at = now;
        self.send(SenderMessage::Batch { hlc, batches }, out);
    }

    fn open(&mut self, now: Instant, ids: &mut Ids, out: &mut Outputs) {
        let (to, patience, held) = (self.to, self.patience, std::mem::take(&mut self.held));
        *self = Self { to, patience, held, answer_wait: self.answer_wait, id: self.id, ..Self::new(now) };
        if to.is_some() {
            self.id = ids.next();
            self.state = State::Opening;
            self.asked_at = Some(now);
            self.send(SenderMessage::Open, out);
        }
    }

    /// The receiver holds this; `foreign` is what this host holds of other hosts' entries.
    fn on_held(&mut self, now: Instant, vector: VersionVector, foreign: &VersionVector) {
        let needs_snapshot = matches!(&self.state, State::Offering { cut } if !vector.covers(cut));
        if needs_snapshot {
            self.held = vector;
            return;
        }
        if matches!(self.state, State::Opening | State::Offering { .. }) {
            self.state = State::Streaming;
            self.sent = vector.clone();
            // Send what it lacks of all origins now: this stream brings everything in one causal order.
            self.foreign_mark = Some((now - self.answer_wait, foreign.clone()));
        }
        self.sent.merge(&vector);
        self.held = vector;
        let acknowledged = self.in_flight.iter().rfind(|(_, last)| self.held.covers(last)).map(|(sent_at, _)| *sent_at);
        let was_full = self.in_flight.len() >= limits::BATCHES_IN_FLIGHT_MAX;
        self.in_flight.retain(|(_, last)| !self.held.covers(last));
        if let Some(sent_at) = acknowledged {
            if was_full {
                self.pace.on_acknowledged(now.since(sent_at));
            }
            self.adapt_answer_wait(now.since(sent_at));
            self.progress_at = now;
            if self.in_flight.is_empty() {
                self.patience = limits::REPLICATION_STALL;
            }
        }
    }

    /// The receiver has stored a part of the snapshot.
    fn on_part_held(&mut self, now: Instant) {
        let State::Snapshot { at } = &self.state else { return };
        if let Some(sent_at) = self.parts_in_flight.pop_front() {
            self.pace.on_acknowledged(now.since(sent_at));
        }
        if at.is_none() && self.parts_in_flight.is_empty() {
            // Next it says what it holds now.
            self.state = State::Opening;
        }
    }

    /// Entries of other origins that the receiver has lacked for longer than it may take to say that others have sent them.
    fn lacked_for_long(&mut self, now: Instant, foreign: &VersionVector) -> VersionVector {
        if self.foreign_mark.as_ref().is_none_or(|(_, mark)| self.held.covers(mark)) {
            self.foreign_mark = (!self.held.covers(foreign)).then(|| (now, foreign.clone()));
        }
        match &self.foreign_mark {
            Some((at, mark)) if now >= *at + self.answer_wait => {
                mark.iter().filter(|(origin, seq)| *seq > self.held.get(*origin)).collect()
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
    fn is_crowded(&self) -> bool {
        self.in_flight.len() >= 2 * limits::BATCHES_IN_FLIGHT_MAX
    }

    /// Whether the receiver talks, and has acknowledged nothing of what is in flight for too long.
    fn stands_still(&self, now: Instant) -> bool {
        self.state == State::Streaming && !self.in_flight.is_empty() && now >= self.progress_at + self.patience
    }

    /// A stream stands still and is about to be opened again: operators should know.
    ///
    /// The receiver may be right: it waits for entries of a host that it cannot reach, or its link is slow. Sending all of
    /// it again does not help then, so the patience doubles each time until everything that was sent is acknowledged.
    fn warn_of_standstill(&mut self, now: Instant, host: HostId) {
        if self.stands_still(now) {
            let (batches, held, first) =
                (self.in_flight.len(), &self.held, self.in_flight.front().map(|(_, last)| last));
            let seconds = self.patience.as_secs();
            tracing::warn!(
                %host, to = ?self.to, batches, ?first, ?held,
                "no acknowledgement for {seconds} s: sending the entries again"
            );
            self.patience = (self.patience * 2).min(limits::REPLICATION_STALL_MAX);
        }
    }

    /// Asks a silent receiver for a sign of life. It says what it holds, or that it does not know this stream. What is in flight may take
    /// long over a thin link, and to send it again would take longer.
    fn probe(&mut self, now: Instant, out: &mut Outputs) {
        self.timer_from = now;
        self.ping(now, out);
    }

    fn ping(&mut self, now: Instant, out: &mut Outputs) {
        self.sent_at = now;
        self.send(SenderMessage::SnapshotOffer { cut: VersionVector::new() }, out);
    }

    /// When a receiver that has something to acknowledge has been silent for too long.
    fn silent_at(&self) -> Instant {
        self.timer_from + limits::REPLICATION_TIMEOUT.max(self.answer_wait)
    }

    /// Whether the receiver should have answered long ago.
    fn is_stuck(&self, now: Instant) -> bool {
        match &self.state {
            State::Closed => self.to.is_some() && now >= self.timer_from + REOPEN,
            State::Opening => now >= self.timer_from + self.answer_wait,
            State::Streaming => self.stands_still(now),
            State::Offering { .. } => false,
            State::Snapshot { .. } => self.due().is_some_and(|at| now >= at),
        }
    }

    /// When something is due.
    fn due(&self) -> Option<Instant> {
        self.to?;
        match &self.state {
            State::Closed => Some(self.timer_from + REOPEN),
            State::Opening => Some(self.timer_from + self.answer_wait),
            State::Streaming => {
                let silence = self.silent_at().min(self.progress_at + self.patience);
                let silence = (!self.in_flight.is_empty()).then_some(silence);
                // What was sent waits for an acknowledgement, and what came after the mark for the next mark.
                let idle = self.reading.is_none() && !self.is_crowded();
                let unsent = self.foreign_mark.as_ref().filter(|(_, mark)| idle && !self.sent.covers(mark));
                silence.into_iter().chain(unsent.map(|(at, _)| *at + self.answer_wait)).min()
            }
            State::Offering { .. } => Some(self.timer_from + limits::SNAPSHOT_TIMEOUT),
            State::Snapshot { .. } => {
                (!self.parts_in_flight.is_empty()).then(|| self.timer_from + limits::SNAPSHOT_ACK_SILENCE)
            }
        }
    }
}
