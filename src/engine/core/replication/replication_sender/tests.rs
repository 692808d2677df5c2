//! A relay's streams, driven by hand.

use super::*;
use crate::core::testing::{origin, store_state, upto};
use crate::service::commit::{EntryBatch, StoreState};
use gaggle_base::id::{Digest, EntryId};

/// A relay of `a` with a stream to `b`, whose primary holds nothing; the log of `a` begins after 5 of 9 entries.
struct Rig {
    sender: ReplicationSender,
    stream: u64,
    now: Instant,
}

const BEGUN: Instant = Instant::from_micros(1);

/// Entries of a block where no test reaches its end.
const LONG: u64 = 1_000;

fn primary() -> ProcessId {
    "W1".parse().unwrap()
}

fn key(number: usize) -> Vec<u8> {
    vec![u8::try_from(number).unwrap()]
}

/// The number of the only stream that is opened.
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
        let (b, mut out) = ("b".parse().unwrap(), Outputs::new());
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

    /// The newest number.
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

    fn hears(&mut self, message: ReceiverMessage) -> Outputs {
        let mut out = Outputs::new();
        self.sender.handle_message(self.now, primary(), self.stream, message, &mut out);
        out
    }

    fn held(&mut self, seq: u64) -> Outputs {
        self.hears(ReceiverMessage::Held(if seq == 0 { VersionVector::new() } else { upto(seq) }))
    }

    /// The log was read, and does not have what was asked for.
    fn log_read(&mut self) -> Outputs {
        let store_state = StoreState { vector: upto(9), cut: upto(5), ..store_state(1, Some(origin())) };
        let chunk = LogRead { batches: Vec::new(), cut: vec![origin()], store_state };
        let mut out = Outputs::new();
        self.sender.on_log_read(self.now, self.last(), chunk, Hlc::ZERO, &mut out);
        out
    }

    fn wanted(&mut self, at: Vec<u8>) -> Outputs {
        self.hears(ReceiverMessage::SnapshotRequest(at))
    }

    fn tables_read(&mut self, next: Option<Vec<u8>>) -> Outputs {
        let (mut out, chunk) = (Outputs::new(), Chunk { bytes: vec![0], rows: 0, next });
        let store_state = StoreState { vector: upto(9), ..store_state(1, Some(origin())) };
        self.sender.on_snapshot_read(self.now, self.last(), chunk, store_state, &mut out);
        out
    }

    fn part_held(&mut self) -> Outputs {
        self.hears(ReceiverMessage::SnapshotPartHeld)
    }

    fn rows(&self, at: Vec<u8>, next: Option<Vec<u8>>) -> Output {
        self.send(SenderMessage::SnapshotPart(Part { at, bytes: vec![0], next, vector: upto(9) }))
    }

    fn read_tables(&self, at: Vec<u8>) -> Output {
        Output::ReadSnapshot { read: self.last(), at, bytes_max: self.bytes() }
    }
}

#[test]
fn parts_are_sent_ahead_from_the_key_asked_for_and_then_the_log_goes_on() {
    let mut rig = Rig::offering(LONG);
    assert_eq!(rig.wanted(key(1)), [rig.read_tables(key(1))]);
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
    assert_eq!(rig.wanted(key(1)), [rig.read_tables(key(1))]);
    rig.sender.on_read_failed(rig.now, rig.last(), &mut Outputs::new());
    let due = rig.sender.poll_timeout().unwrap();
    assert!(due > rig.now + limits::REPLICATION_STALL, "{due:?}");
    let mut out = Outputs::new();
    rig.sender.handle_timeout(due, &mut out);
    opened(&out);
}

/// A snapshot goes on where it broke only if its first part covers the cut, and so that must not grow with new entries.
#[test]
fn a_damaged_log_is_like_one_that_is_cut_at_the_next_entry() {
    let (mut rig, mut out) = (Rig::offering(LONG), Outputs::new());
    assert_eq!(rig.held(5), [rig.read_log(5)]);
    rig.sender.on_read_failed(rig.now, rig.last(), &mut out);
    assert_eq!(out, [rig.send(SenderMessage::SnapshotOffer { cut: upto(6) })]);
}

#[test]
fn an_offer_is_repeated_until_it_is_taken_or_not_needed() {
    let mut rig = Rig::offering(LONG);
    let (due, mut out) = (BEGUN + limits::SNAPSHOT_TIMEOUT, Outputs::new());
    assert_eq!(rig.sender.poll_timeout(), Some(due));
    rig.sender.handle_timeout(due, &mut out);
    assert_eq!(out, [rig.send(SenderMessage::SnapshotOffer { cut: upto(5) })]);
    assert_eq!(rig.held(4), [], "another brings it a part of what it lacks");
    assert!(matches!(rig.held(5)[..], [Output::ReadLog { .. }]), "the log has the rest");
    assert_eq!(rig.wanted(Vec::new()), [], "too late");
}

impl Rig {
    /// A stream whose receiver has acknowledged 5 of 9 entries, and 6 of `b`; the other 4 of `a` are in flight.
    fn in_flight() -> Self {
        let mut rig = Self::offering(LONG);
        assert!(matches!(rig.held(5)[..], [Output::ReadLog { .. }]));
        rig.sent(6);
        rig
    }

    /// The log holds what was asked for: 4 entries.
    fn sent(&mut self, from: u64) {
        self.sent_batch(EntryBatch { origin: origin(), from: Seq(from), entries: vec![vec![0]; 4] });
    }

    /// The log holds this.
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

    /// For so many seconds the receiver tells of entries of its own and acknowledges nothing; returns what is opened
    /// anew, and after how many seconds.
    fn talk(&mut self, seconds: u64) -> Vec<u64> {
        let mut opened = Vec::new();
        for second in 1..=seconds {
            let mut out = Outputs::new();
            self.now = self.now + Duration::from_millis(900);
            let mut vector = upto(5);
            vector.raise(Origin { host: "b".parse().unwrap(), incarnation: 1 }, Seq(second));
            out.extend(self.hears(ReceiverMessage::Held(vector)));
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
fn a_stream_that_stands_still_is_opened_anew_though_its_receiver_talks_but_ever_more_rarely() {
    let mut rig = Rig::in_flight();
    assert_eq!(rig.talk(80), [10, 30, 70]);
    // It was not stuck after all: what it is sent next has the first patience again.
    rig.held(9);
    rig.sender.on_committed(rig.now, &upto(13), &mut Outputs::new());
    rig.sent(10);
    assert_eq!(rig.talk(15), [10]);
}

#[test]
fn a_stream_that_moves_is_not_opened_anew() {
    let mut rig = Rig::in_flight();
    assert_eq!(rig.talk(9), [0; 0]);
    rig.sender.on_committed(rig.now, &upto(13), &mut Outputs::new());
    rig.sent(10);
    rig.held(9);
    assert_eq!(rig.talk(9), [0; 0]);
}

/// The sender's timeout stood in the past until the receiver acknowledged, and the relay did nothing else meanwhile.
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
fn the_last_entries_of_a_host_are_passed_on_as_soon_as_nobody_serves_there() {
    let (b, c, mut out) = ("b".parse().unwrap(), "c".parse().unwrap(), Outputs::new());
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
    let (read, after) = (ReadId(sender.ids.0), vec![(last, Seq::ZERO)]);
    assert_eq!(out, [Output::ReadLog { read, after, bytes_max: limits::BATCH_BYTES_MIN }]);
}

#[test]
fn new_entries_are_passed_on_as_they_come_and_what_lacks_before_them_is_read() {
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
    assert_eq!(commit(&mut rig, 12), [rig.read_log(10)], "nobody has told of the one between");
}

fn digest(seq: u64) -> LogDigest {
    LogDigest { upto: EntryId { origin: origin(), seq: Seq(seq) }, digest: Digest(u128::from(seq)) }
}

/// Which digests a stream asks for.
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

/// Answers of a receiver so far away; returns how often it was asked before an answer was taken.
fn asked_from(round_trip: Duration) -> usize {
    let (b, mut out) = ("b".parse().unwrap(), Outputs::new());
    let mut sender = ReplicationSender::new("a".parse().unwrap(), [b].into_iter(), Ids::new(0), LONG, BEGUN);
    sender.on_serving(BEGUN, b, Some(primary()), &mut out);
    let (mut now, mut asked) = (BEGUN, vec![(BEGUN, opened(&out))]);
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
fn a_receiver_on_the_other_side_of_the_world_is_waited_for() {
    let asked = [100, 240, 700, 1_900].map(|ms| asked_from(Duration::from_millis(ms)));
    assert_eq!(asked, [1, 2, 3, 5]);
}

#[test]
fn a_way_that_has_become_short_is_noticed() {
    let mut rig = Rig::in_flight();
    rig.sender.streams.values_mut().for_each(|stream| stream.adapt_answer_wait(Duration::from_millis(900)));
    rig.now = rig.now + Duration::from_millis(10);
    rig.held(9);
    let c = Origin { host: "c".parse().unwrap(), incarnation: 1 };
    rig.sender.on_committed(rig.now, &[(c, Seq(1))].into_iter().collect(), &mut Outputs::new());
    assert_eq!(rig.sender.poll_timeout(), Some(rig.now + limits::FORWARD_AFTER));
}

#[test]
fn what_is_made_after_a_quiet_time_has_time_to_arrive() {
    let mut rig = Rig::in_flight();
    rig.held(9);
    rig.now = rig.now + Duration::from_secs(60);
    let (made, mut out) = (EntryBatch { origin: origin(), from: Seq(10), entries: vec![vec![0]] }, Outputs::new());
    rig.sender.on_made(rig.now, Hlc::ZERO, &made, &mut out);
    out.clear();
    rig.sender.handle_timeout(rig.now + Duration::from_millis(1), &mut out);
    assert_eq!(out, []);
}

#[test]
fn a_silent_receiver_is_asked_for_a_sign_of_life_and_nothing_is_sent_again() {
    let mut rig = Rig::in_flight();
    let wait = |rig: &mut Rig, time: Duration| {
        let mut out = Outputs::new();
        rig.now = rig.now + time;
        rig.sender.handle_timeout(rig.now, &mut out);
        out
    };
    let question = rig.send(SenderMessage::SnapshotOffer { cut: VersionVector::new() });
    for _ in 0..5 {
        assert_eq!(
            wait(&mut rig, limits::REPLICATION_TIMEOUT),
            std::slice::from_ref(&question),
            "the link may be thin"
        );
    }
    rig.held(9);
    assert_eq!(wait(&mut rig, limits::LINK_USE), []);
    let mut out = Outputs::new();
    (0..2).for_each(|_| rig.sender.keep_links(rig.now, &mut out));
    assert_eq!(out, std::slice::from_ref(&question), "a link that carries nothing ends");
    assert_eq!(wait(&mut rig, limits::LINK_USE), []);
    rig.held(9);
    out.clear();
    rig.sender.keep_links(rig.now, &mut out);
    assert_eq!(out, [question], "what the receiver says comes over a link of its own");
}

/// After a restore, the others stood still for minutes: what was forwarded beyond the bound depended on the host's own entries, which were
/// held back.
#[test]
fn what_is_forwarded_beyond_the_bound_brings_along_what_it_may_depend_on() {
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
    assert_eq!(out, [], "so much is on its way");
    rig.now = rig.now + limits::FORWARD_AFTER;
    rig.sender.handle_timeout(rig.now, &mut out);
    let after = vec![(origin(), Seq(last - 1)), (other, Seq::ZERO)];
    assert_eq!(out, [Output::ReadLog { read: rig.last(), after, bytes_max: limits::BATCH_BYTES_MIN }]);
}

#[test]
fn parts_grow_while_they_are_acknowledged_quickly() {
    let mut rig = Rig::offering(LONG);
    rig.wanted(key(0));
    for (number, (waited, steps)) in [(0, 2), (0, 3), (0, 4), (2, 2), (2, 1), (2, 1)].into_iter().enumerate() {
        rig.tables_read(Some(key(number + 1)));
        rig.now = rig.now + Duration::from_secs(waited);
        rig.part_held();
        assert_eq!(rig.bytes(), steps * limits::BATCH_BYTES_MIN, "{number}");
    }
}

/// After a partition, a link stayed down until the next `Open`, and writes missed a copy meanwhile.
#[test]
fn a_stream_that_is_not_answered_keeps_using_its_link() {
    let (mut rig, mut out) = (Rig::offering(LONG), Outputs::new());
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
