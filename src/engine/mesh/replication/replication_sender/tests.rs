//! Tests of a sender, in which the test plays both the store and the receiver.

use super::*;
use crate::mesh::testing::{origin, store_state, upto};
use crate::replica::log::EntryBatch;
use crate::replica::meta::StoreState;
use gaggle_base::id::{Digest, EntryId};

/// A relay of `a` with a stream to `b`, whose primary holds nothing; the log of `a` begins after 5 of 9 entries.
struct Rig {
    sender: ReplicationSender,
    stream: u64,
    now: Instant,
}

const BEGUN: Instant = Instant::from_micros(1);

/// A block length so large that no digests are sent.
const LONG: u64 = 1_000;

fn primary() -> ProcessId {
    "W1".parse().unwrap()
}

fn key(number: usize) -> Vec<u8> {
    vec![u8::try_from(number).unwrap()]
}

/// The id of the stream that `out` opens. Panics if there is any other output.
fn opened(out: &Outputs) -> u64 {
    let [Output::Send { message: PeerMessage::FromSender { stream, message: SenderMessage::Open }, .. }] = out[..]
    else {
        panic!("{out:?}")
    };
    stream
}

impl Rig {
    /// A stream that has just offered a snapshot.
    fn offering(block: u64) -> Self {
        let b = "b".parse().unwrap();
        let mut out = Outputs::new();
        let mut sender = ReplicationSender::new("a".parse().unwrap(), [b].into_iter(), Ids::new(0), block, BEGUN);
        sender.on_serving(BEGUN, b, Some(primary()), &mut out);
        assert_eq!(sender.held().count(), 0, "it has not answered yet");
        let mut rig = Self { sender, stream: opened(&out), now: BEGUN };
        rig.sender.on_committed(BEGUN, &upto(9), &mut out);
        assert_eq!(rig.held(0), [rig.read_log(0)]);
        assert_eq!(rig.log_read(), [rig.send(SenderMessage::SnapshotOffer { cut: upto(5) })]);
        rig
    }

    fn send(&self, message: SenderMessage) -> Output {
        Output::Send { to: primary(), message: PeerMessage::FromSender { stream: self.stream, message } }
    }

    /// The id of the latest read.
    fn last(&self) -> ReadId {
        ReadId(self.sender.ids.0)
    }

    fn read_log(&self, after: u64) -> Output {
        let after = vec![(origin(), Seq(after))];
        Output::ReadLog { read: self.last(), after, bytes_max: self.bytes() }
    }

    /// The size of the next message.
    fn bytes(&self) -> usize {
        self.sender.streams.values().next().unwrap().pace.bytes()
    }

    fn receive(&mut self, message: ReceiverMessage) -> Outputs {
        let mut out = Outputs::new();
        self.sender.handle_message(self.now, primary(), self.stream, message, &mut out);
        out
    }

    fn held(&mut self, seq: u64) -> Outputs {
        self.receive(ReceiverMessage::Held(if seq == 0 { VersionVector::new() } else { upto(seq) }))
    }

    /// Completes a read of the log, which has been truncated beyond the requested entries.
    fn log_read(&mut self) -> Outputs {
        let store_state = StoreState { vector: upto(9), cut: upto(5), ..store_state(1, Some(origin())) };
        let chunk = LogRead { batches: Vec::new(), cut: vec![origin()], store_state };
        let mut out = Outputs::new();
        self.sender.on_log_read(self.now, self.last(), chunk, Hlc::ZERO, &mut out);
        out
    }

    fn request_snapshot(&mut self, at: Vec<u8>) -> Outputs {
        self.receive(ReceiverMessage::SnapshotRequest(at))
    }

    fn tables_read(&mut self, next: Option<Vec<u8>>) -> Outputs {
        let mut out = Outputs::new();
        let chunk = Chunk { bytes: vec![0], rows: 0, next };
        let store_state = StoreState { vector: upto(9), ..store_state(1, Some(origin())) };
        self.sender.on_snapshot_read(self.now, self.last(), chunk, store_state, &mut out);
        out
    }

    fn part_held(&mut self) -> Outputs {
        self.receive(ReceiverMessage::SnapshotPartHeld)
    }

    fn rows(&self, at: Vec<u8>, next: Option<Vec<u8>>) -> Output {
        self.send(SenderMessage::SnapshotPart(Part { at, bytes: vec![0], next, vector: upto(9) }))
    }

    fn read_tables(&self, at: Vec<u8>) -> Output {
        Output::ReadSnapshot { read: self.last(), at, bytes_max: self.bytes() }
    }
}

#[test]
fn a_snapshot_is_pipelined_from_the_requested_key_and_then_the_log_resumes() {
    let mut rig = Rig::offering(LONG);
    assert_eq!(rig.request_snapshot(key(1)), [rig.read_tables(key(1))]);
    let ahead = limits::SNAPSHOT_PARTS_IN_FLIGHT_MAX;
    for number in 1..ahead {
        let out = rig.tables_read(Some(key(number + 1)));
        assert_eq!(out, [rig.rows(key(number), Some(key(number + 1))), rig.read_tables(key(number + 1))]);
    }
    assert_eq!(rig.tables_read(Some(key(ahead + 1))), [rig.rows(key(ahead), Some(key(ahead + 1)))], "far enough ahead");
    assert_eq!(rig.part_held(), [rig.read_tables(key(ahead + 1))]);
    assert_eq!(rig.tables_read(None), [rig.rows(key(ahead + 1), None)]);
    for _ in 0..ahead {
        assert_eq!(rig.part_held(), []);
    }
    assert_eq!(rig.held(8), [rig.read_log(8)]);
}

#[test]
fn a_part_that_is_damaged_here_is_not_read_again_at_once() {
    let mut rig = Rig::offering(LONG);
    assert_eq!(rig.request_snapshot(key(1)), [rig.read_tables(key(1))]);
    rig.sender.on_read_failed(rig.now, rig.last(), &mut Outputs::new());
    let due = rig.sender.poll_timeout().unwrap();
    assert!(due > rig.now + limits::REPLICATION_STALL, "{due:?}");
    let mut out = Outputs::new();
    rig.sender.handle_timeout(due, &mut out);
    opened(&out);
}

/// A snapshot can resume only if its first part covers the cut, so the cut must not grow with new entries.
#[test]
fn a_damaged_log_is_like_one_that_is_cut_at_the_next_entry() {
    let mut rig = Rig::offering(LONG);
    let mut out = Outputs::new();
    assert_eq!(rig.held(5), [rig.read_log(5)]);
    rig.sender.on_read_failed(rig.now, rig.last(), &mut out);
    assert_eq!(out, [rig.send(SenderMessage::SnapshotOffer { cut: upto(6) })]);
}

#[test]
fn an_offer_is_repeated_until_it_is_taken_or_not_needed() {
    let mut rig = Rig::offering(LONG);
    let due = BEGUN + limits::SNAPSHOT_TIMEOUT;
    let mut out = Outputs::new();
    assert_eq!(rig.sender.poll_timeout(), Some(due));
    rig.sender.handle_timeout(due, &mut out);
    assert_eq!(out, [rig.send(SenderMessage::SnapshotOffer { cut: upto(5) })]);
    assert_eq!(rig.held(4), [], "another brings it a part of what it lacks");
    assert!(matches!(rig.held(5)[..], [Output::ReadLog { .. }]), "the log has the rest");
    assert_eq!(rig.request_snapshot(Vec::new()), [], "too late");
}

impl Rig {
    /// A stream whose receiver has acknowledged 5 of 9 entries. The other 4 are in flight.
    fn in_flight() -> Self {
        let mut rig = Self::offering(LONG);
        assert!(matches!(rig.held(5)[..], [Output::ReadLog { .. }]));
        rig.sent(6);
        rig
    }

    /// Completes a read of the log with 4 entries, starting at `from`.
    fn sent(&mut self, from: u64) {
        self.sent_batch(EntryBatch { origin: origin(), from: Seq(from), entries: vec![vec![0]; 4] });
    }

    /// Completes a read of the log with this batch, and checks that it is sent.
    fn sent_batch(&mut self, batch: EntryBatch) {
        let store_state = StoreState { vector: upto(9), ..store_state(1, Some(origin())) };
        let chunk = LogRead { batches: vec![batch], cut: Vec::new(), store_state };
        let mut out = Outputs::new();
        self.sender.on_log_read(self.now, self.last(), chunk, Hlc::ZERO, &mut out);
        let is_batch = |message: &PeerMessage| {
            matches!(message, PeerMessage::FromSender { message: SenderMessage::Batch { .. }, .. })
        };
        assert!(matches!(&out[..], [Output::Send { message, .. }, ..] if is_batch(message)), "{out:?}");
    }

    /// Lets the receiver report its own entries every second, without acknowledging any in flight. Returns the seconds
    /// at which the stream reopens.
    fn stall(&mut self, seconds: u64) -> Vec<u64> {
        let mut opened = Vec::new();
        for second in 1..=seconds {
            let mut out = Outputs::new();
            self.now = self.now + Duration::from_millis(900);
            let mut vector = upto(5);
            vector.raise(Origin { host: "b".parse().unwrap(), incarnation: 1 }, Seq(second));
            out.extend(self.receive(ReceiverMessage::Held(vector)));
            self.now = self.now + Duration::from_millis(100);
            self.sender.handle_timeout(self.now, &mut out);
            for output in out {
                if let Output::Send {
                    message: PeerMessage::FromSender { stream, message: SenderMessage::Open }, ..
                } = output
                {
                    opened.push(second);
                    self.stream = stream;
                    assert!(matches!(self.held(5)[..], [Output::ReadLog { .. }]));
                    self.sent(6);
                }
            }
        }
        opened
    }
}

#[test]
fn a_stalled_stream_reopens_with_backoff_even_if_its_receiver_responds() {
    let mut rig = Rig::in_flight();
    assert_eq!(rig.stall(80), [10, 30, 70]);
    // Once everything is acknowledged, the timeout returns to its initial value.
    rig.held(9);
    rig.sender.on_committed(rig.now, &upto(13), &mut Outputs::new());
    rig.sent(10);
    assert_eq!(rig.stall(15), [10]);
}

#[test]
fn a_stream_that_makes_progress_is_not_reopened() {
    let mut rig = Rig::in_flight();
    assert_eq!(rig.stall(9), [0; 0]);
    rig.sender.on_committed(rig.now, &upto(13), &mut Outputs::new());
    rig.sent(10);
    rig.held(9);
    assert_eq!(rig.stall(9), [0; 0]);
}

/// A timeout in the past would make the relay spin until the receiver acknowledges.
#[test]
fn no_timeout_is_due_for_entries_that_may_not_be_forwarded_yet() {
    let mut rig = Rig::in_flight();
    let commit = |rig: &mut Rig, origin| {
        let mut out = Outputs::new();
        rig.sender.on_committed(rig.now, &[(origin, Seq(1))].into_iter().collect(), &mut out);
        assert_eq!(out, [], "its own host may send it");
    };
    let [c, d] = ["c", "d"].map(|host| Origin { host: host.parse().unwrap(), incarnation: 1 });
    commit(&mut rig, c);
    rig.now = rig.now + limits::FORWARD_AFTER;
    let mut out = Outputs::new();
    rig.sender.handle_timeout(rig.now, &mut out);
    let after = vec![(c, Seq::ZERO)];
    assert_eq!(out, [Output::ReadLog { read: rig.last(), after, bytes_max: limits::BATCH_BYTES_MIN }]);
    rig.sent_batch(EntryBatch { origin: c, from: Seq(1), entries: vec![vec![0]] });
    commit(&mut rig, d);
    assert!(rig.sender.poll_timeout() > Some(rig.now));
}

#[test]
fn entries_of_a_host_without_a_primary_are_forwarded_at_once() {
    let b = "b".parse().unwrap();
    let c = "c".parse().unwrap();
    let mut out = Outputs::new();
    let mut sender = ReplicationSender::new("a".parse().unwrap(), [b, c].into_iter(), Ids::new(0), LONG, BEGUN);
    sender.on_serving(BEGUN, b, Some(primary()), &mut out);
    let stream = opened(&out);
    sender.on_serving(BEGUN, c, Some("W2".parse().unwrap()), &mut out);
    sender.handle_message(BEGUN, primary(), stream, ReceiverMessage::Held(VersionVector::new()), &mut out);
    out.clear();
    let last = Origin { host: c, incarnation: 1 };
    sender.on_committed(BEGUN, &[(last, Seq(3))].into_iter().collect(), &mut out);
    assert_eq!(out, [], "c sends it itself");
    sender.on_serving(BEGUN, c, None, &mut out);
    sender.pump_all(BEGUN, &mut out);
    let read = ReadId(sender.ids.0);
    let after = vec![(last, Seq::ZERO)];
    assert_eq!(out, [Output::ReadLog { read, after, bytes_max: limits::BATCH_BYTES_MIN }]);
}

#[test]
fn new_entries_are_sent_directly_unless_there_is_a_gap() {
    let mut rig = Rig::in_flight();
    let made = |seq| EntryBatch { origin: origin(), from: Seq(seq), entries: vec![vec![0]] };
    let commit = |rig: &mut Rig, seq| {
        let mut out = Outputs::new();
        rig.sender.on_made(rig.now, Hlc::ZERO, &made(seq), &mut out);
        rig.sender.on_committed(rig.now, &upto(seq), &mut out);
        out
    };
    let passed_on = rig.send(SenderMessage::Batch { hlc: Hlc::ZERO, batches: vec![made(10)] });
    assert_eq!(commit(&mut rig, 10), [passed_on]);
    assert_eq!(commit(&mut rig, 12), [rig.read_log(10)], "entry 11 was not handed over");
}

fn digest(seq: u64) -> LogDigest {
    LogDigest { upto: EntryId { origin: origin(), seq: Seq(seq) }, digest: Digest(u128::from(seq)) }
}

/// The reads of digests among these outputs.
fn asked(out: &Outputs) -> Vec<(ReadId, Vec<(Origin, Seq)>)> {
    let asked = out.iter().filter_map(|output| {
        if let Output::ReadDigests { read, after } = output { Some((*read, after.clone())) } else { None }
    });
    asked.collect()
}

#[test]
fn digests_of_what_is_acknowledged_are_sent_once_and_again_over_a_new_stream() {
    let mut rig = Rig::offering(4);
    let out = rig.held(7);
    let [(read, after)] = &asked(&out)[..] else { panic!("{out:?}") };
    assert_eq!(after, &[(origin(), Seq::ZERO)]);
    let sent = |rig: &mut Rig, read, digests: &[LogDigest]| {
        let mut out = Outputs::new();
        rig.sender.on_digests_read(read, digests, &mut out);
        out
    };
    // The store holds more blocks than the receiver has acknowledged.
    let expected = rig.send(SenderMessage::Digests(vec![digest(4)]));
    assert_eq!(sent(&mut rig, *read, &[digest(4), digest(8)]), [expected]);
    assert_eq!(asked(&rig.held(7)), [], "they were sent");
    let out = rig.held(9);
    let [(read, after)] = &asked(&out)[..] else { panic!("{out:?}") };
    assert_eq!(after, &[(origin(), Seq(4))]);
    assert_eq!(sent(&mut rig, *read, &[]), [], "a block that has no digest is passed over");
    assert_eq!(asked(&rig.held(9)), []);
    let mut out = Outputs::new();
    rig.sender.on_link_up(rig.now, primary(), &mut out);
    rig.stream = opened(&out);
    assert_eq!(asked(&rig.held(9)).len(), 1);
}

/// Opens a stream over a link with this round-trip time. Returns the number of attempts that it takes.
fn attempts_to_open(round_trip: Duration) -> usize {
    let b = "b".parse().unwrap();
    let mut out = Outputs::new();
    let mut sender = ReplicationSender::new("a".parse().unwrap(), [b].into_iter(), Ids::new(0), LONG, BEGUN);
    sender.on_serving(BEGUN, b, Some(primary()), &mut out);
    let mut now = BEGUN;
    let mut asked = vec![(BEGUN, opened(&out))];
    while now < BEGUN + Duration::from_secs(60) {
        now = now + Duration::from_millis(10);
        let answered = asked.iter().find(|(at, _)| *at + round_trip == now);
        let answer = ReceiverMessage::Held(VersionVector::new());
        if let Some((_, stream)) = answered
            && sender.handle_message(now, primary(), *stream, answer, &mut Outputs::new()).is_some()
        {
            return asked.len();
        }
        out.clear();
        sender.handle_timeout(now, &mut out);
        if !out.is_empty() {
            asked.push((now, opened(&out)));
        }
    }
    panic!("no answer was taken: {asked:?}");
}

#[test]
fn the_timeout_grows_for_a_distant_receiver() {
    let asked = [100, 240, 700, 1_900].map(|ms| attempts_to_open(Duration::from_millis(ms)));
    assert_eq!(asked, [1, 2, 3, 5]);
}

#[test]
fn the_timeout_shrinks_when_latency_drops() {
    let mut rig = Rig::in_flight();
    rig.sender.streams.values_mut().for_each(|stream| stream.adapt_ack_timeout(Duration::from_millis(900)));
    rig.now = rig.now + Duration::from_millis(10);
    rig.held(9);
    let c = Origin { host: "c".parse().unwrap(), incarnation: 1 };
    rig.sender.on_committed(rig.now, &[(c, Seq(1))].into_iter().collect(), &mut Outputs::new());
    assert_eq!(rig.sender.poll_timeout(), Some(rig.now + limits::FORWARD_AFTER));
}

#[test]
fn the_first_entry_after_an_idle_period_gets_a_full_timeout() {
    let mut rig = Rig::in_flight();
    rig.held(9);
    rig.now = rig.now + Duration::from_secs(60);
    let made = EntryBatch { origin: origin(), from: Seq(10), entries: vec![vec![0]] };
    let mut out = Outputs::new();
    rig.sender.on_made(rig.now, Hlc::ZERO, &made, &mut out);
    out.clear();
    rig.sender.handle_timeout(rig.now + Duration::from_millis(1), &mut out);
    assert_eq!(out, []);
}

#[test]
fn a_silent_receiver_is_pinged_and_nothing_is_resent() {
    let mut rig = Rig::in_flight();
    let wait = |rig: &mut Rig, time: Duration| {
        let mut out = Outputs::new();
        rig.now = rig.now + time;
        rig.sender.handle_timeout(rig.now, &mut out);
        out
    };
    let ping = rig.send(SenderMessage::SnapshotOffer { cut: VersionVector::new() });
    for _ in 0..5 {
        assert_eq!(wait(&mut rig, limits::REPLICATION_TIMEOUT), std::slice::from_ref(&ping), "the link may be slow");
    }
    rig.held(9);
    assert_eq!(wait(&mut rig, limits::LINK_USE), []);
    let mut out = Outputs::new();
    (0..2).for_each(|_| rig.sender.keep_links(rig.now, &mut out));
    assert_eq!(out, std::slice::from_ref(&ping), "an idle link would close");
    assert_eq!(wait(&mut rig, limits::LINK_USE), []);
    rig.held(9);
    out.clear();
    rig.sender.keep_links(rig.now, &mut out);
    assert_eq!(out, [ping], "responses use another link");
}

/// Forwarded entries may depend on local ones. Holding those back would stall the receiver, for example after a
/// restore.
#[test]
fn local_entries_accompany_forwarded_ones_beyond_the_window() {
    let mut rig = Rig::in_flight();
    let made = |seq| EntryBatch { origin: origin(), from: Seq(seq), entries: vec![vec![0]] };
    let last = 9 + limits::BATCHES_IN_FLIGHT_MAX as u64;
    for seq in 10..last {
        rig.sender.on_made(rig.now, Hlc::ZERO, &made(seq), &mut Outputs::new());
    }
    let other = Origin { host: "c".parse().unwrap(), incarnation: 1 };
    let committed = [(origin(), Seq(30)), (other, Seq(1))].into_iter().collect();
    let mut out = Outputs::new();
    rig.sender.on_committed(rig.now, &committed, &mut out);
    assert_eq!(out, [], "the window is full");
    rig.now = rig.now + limits::FORWARD_AFTER;
    rig.sender.handle_timeout(rig.now, &mut out);
    let after = vec![(origin(), Seq(last - 1)), (other, Seq::ZERO)];
    assert_eq!(out, [Output::ReadLog { read: rig.last(), after, bytes_max: limits::BATCH_BYTES_MIN }]);
}

#[test]
fn parts_grow_while_they_are_acknowledged_quickly() {
    let mut rig = Rig::offering(LONG);
    rig.request_snapshot(key(0));
    for (number, (waited, steps)) in [(0, 2), (0, 3), (0, 4), (2, 2), (2, 1), (2, 1)].into_iter().enumerate() {
        rig.tables_read(Some(key(number + 1)));
        rig.now = rig.now + Duration::from_secs(waited);
        rig.part_held();
        assert_eq!(rig.bytes(), steps * limits::BATCH_BYTES_MIN, "{number}");
    }
}

/// Otherwise a link would stay down after a partition until the next `Open`, and writes would miss a copy meanwhile.
#[test]
fn an_opening_stream_pings_to_restore_its_link() {
    let mut rig = Rig::offering(LONG);
    let mut out = Outputs::new();
    rig.sender.on_link_up(rig.now, primary(), &mut out);
    for _ in 0..4 {
        out.clear();
        rig.now = rig.sender.poll_timeout().unwrap();
        rig.sender.handle_timeout(rig.now, &mut out);
    }
    rig.stream = opened(&out);
    out.clear();
    (0..2).for_each(|_| rig.sender.keep_links(rig.now + limits::FORWARD_AFTER, &mut out));
    assert_eq!(out, [rig.send(SenderMessage::SnapshotOffer { cut: VersionVector::new() })]);
    assert_eq!(rig.sender.poll_timeout(), Some(rig.now + limits::CONNECT_TIMEOUT));
}
