//! What a primary takes from relays, in which order.

use super::*;
use crate::core::testing::{origin, store_state, upto};
use gaggle_base::id::{Epoch, Seq};

/// The number of a write under epoch 1.
fn number(id: u64) -> WriteId {
    WriteId((1 << 32) + id)
}

/// A receiver with two relays that have opened streams 1 and 2.
struct Rig {
    receiver: ReplicationReceiver,
    writer: WriteSequencer,
    now: Instant,
    store_state: StoreState,
}

fn batch(seq: u64) -> EntryBatch {
    EntryBatch { origin: origin(), from: Seq(seq), entries: vec![vec![0]] }
}

fn write(id: u64, batch: EntryBatch) -> Output {
    Output::Persist { id: number(id), epoch: Epoch(1), write: Write::Batch(batch) }
}

fn relay(stream: u64) -> ProcessId {
    format!("C{stream}").parse().unwrap()
}

fn says(stream: u64, message: ReceiverMessage) -> Output {
    Output::Send { to: relay(stream), message: PeerMessage::FromReceiver { stream, message } }
}

fn part(at: &[u8], next: Option<&[u8]>) -> Part {
    Part { at: at.to_vec(), bytes: vec![0], next: next.map(<[u8]>::to_vec), vector: upto(9) }
}

fn wanted(stream: u64, at: &[u8]) -> Output {
    says(stream, ReceiverMessage::SnapshotRequest(at.to_vec()))
}

fn persist(id: u64, part: Part) -> Output {
    Output::Persist { id: number(id), epoch: Epoch(1), write: Write::Snapshot(part) }
}

impl Rig {
    fn new(cursor: Option<(&[u8], u64)>) -> Self {
        let snapshot = cursor.map(|(at, seq)| Cursor { at: at.to_vec(), vector: upto(seq) });
        let store_state = StoreState { snapshot, ..store_state(1, None) };
        let receiver = ReplicationReceiver::new(&store_state);
        let mut rig =
            Self { receiver, writer: WriteSequencer::new(Epoch(1)), now: Instant::from_micros(0), store_state };
        for stream in [1, 2] {
            rig.open(stream);
        }
        rig
    }

    fn hears(&mut self, stream: u64, message: SenderMessage) -> Outputs {
        let (mut out, from) = (Outputs::new(), (relay(stream), "c".parse().unwrap()));
        self.receiver.handle_message(self.now, from, stream, message, &mut self.writer, &mut out);
        out
    }

    fn open(&mut self, stream: u64) -> Outputs {
        self.hears(stream, SenderMessage::Open)
    }

    fn offer(&mut self, stream: u64, cut: u64) -> Outputs {
        self.hears(stream, SenderMessage::SnapshotOffer { cut: upto(cut) })
    }

    fn rows(&mut self, stream: u64, part: Part) -> Outputs {
        self.hears(stream, SenderMessage::SnapshotPart(part))
    }

    /// The store has done this write, and the snapshot goes on at `next`.
    fn persisted(&mut self, id: u64, next: Option<&[u8]>) -> Outputs {
        self.store_state.snapshot = next.map(|at| Cursor { at: at.to_vec(), vector: upto(9) });
        if next.is_none() {
            self.store_state.vector = upto(9);
        }
        let mut out = Outputs::new();
        let outcomes = [(number(id), WriteOutcome::Done)];
        self.receiver.on_persisted(self.now, &outcomes, &self.store_state, &mut self.writer, &mut out);
        out
    }

    /// Entries of `a`, in batches of one.
    fn batches(&mut self, seqs: std::ops::RangeInclusive<u64>) -> Outputs {
        self.hears(1, SenderMessage::Batch { hlc: gaggle_base::time::Hlc::ZERO, batches: seqs.map(batch).collect() })
    }

    /// The store has done this write so, and holds so many entries of `a`; returns what is written next.
    fn wrote(&mut self, id: u64, outcome: WriteOutcome, held: u64) -> Outputs {
        self.store_state.vector = if held == 0 { VersionVector::new() } else { upto(held) };
        let mut out = Outputs::new();
        self.receiver.on_persisted(self.now, &[(number(id), outcome)], &self.store_state, &mut self.writer, &mut out);
        out.retain(|output| matches!(output, Output::Persist { .. }));
        out
    }

    fn down(&mut self, stream: u64) -> Outputs {
        let mut out = Outputs::new();
        self.receiver.on_link_down(self.now, relay(stream), &mut out);
        out
    }
}

#[test]
fn a_batch_that_comes_back_late_does_not_stand_before_those_that_it_waits_for() {
    let mut rig = Rig::new(None);
    let lacked = EntryId { origin: Origin { host: "b".parse().unwrap(), incarnation: 1 }, seq: Seq(1) };
    let before = |seq| EntryId { origin: origin(), seq: Seq(seq) };
    assert_eq!(rig.batches(1..=2), [write(1, batch(1)), write(2, batch(2))]);
    // The first has to wait, and the second, which was at the store in another transaction, for the first.
    assert_eq!(rig.wrote(1, WriteOutcome::Waits { on: lacked }, 0), []);
    assert_eq!(rig.batches(3..=3), [], "behind the first");
    assert_eq!(rig.wrote(2, WriteOutcome::Waits { on: before(1) }, 0), []);
    rig.store_state.vector.raise(lacked.origin, lacked.seq);
    let mut out = Outputs::new();
    rig.receiver.on_persisted(rig.now, &[], &rig.store_state, &mut rig.writer, &mut out);
    let again = [write(3, batch(1)), write(4, batch(2)), write(5, batch(3))];
    assert_eq!(out[..3], again, "what the first waited for is here, and one commit is enough for all");
}

/// An empty host took a batch a commit from another's log, and looked at all that waited each time.
#[test]
fn a_line_that_came_back_goes_on_in_few_commits() {
    let mut rig = Rig::new(None);
    let (lacked, line) =
        (EntryId { origin: Origin { host: "b".parse().unwrap(), incarnation: 1 }, seq: Seq(1) }, 1_000);
    assert_eq!(rig.batches(1..=line).len(), 1_000);
    let before = |seq| if seq == 1 { lacked } else { EntryId { origin: origin(), seq: Seq(seq - 1) } };
    let outcomes: Vec<_> = (1..=line).map(|seq| (number(seq), WriteOutcome::Waits { on: before(seq) })).collect();
    let mut out = Outputs::new();
    rig.receiver.on_persisted(rig.now, &outcomes, &rig.store_state, &mut rig.writer, &mut out);
    assert_eq!(out, [says(1, ReceiverMessage::Held(VersionVector::new()))][1..], "nothing is tried again in vain");
    rig.store_state.vector.raise(lacked.origin, lacked.seq);
    let (mut commits, mut written) = (0, line);
    while rig.store_state.vector.get(origin()) < Seq(line) {
        let mut out = Outputs::new();
        rig.receiver.on_persisted(rig.now, &[], &rig.store_state, &mut rig.writer, &mut out);
        out.retain(|output| matches!(output, Output::Persist { .. }));
        assert!((1..=RETRIED_MAX).contains(&out.len()));
        written += out.len() as u64;
        rig.store_state.vector.raise(origin(), Seq(written - line));
        commits += 1;
    }
    assert_eq!((commits, written), (16, 2 * line));
}

/// A host whose disk was emptied never came back: what it was sent waited behind entries that waited for it.
#[test]
fn a_batch_does_not_wait_behind_one_of_another_origin_that_waits_for_it() {
    let mut rig = Rig::new(None);
    let b = Origin { host: "b".parse().unwrap(), incarnation: 1 };
    assert_eq!(rig.batches(1..=1), [write(1, batch(1))]);
    assert_eq!(rig.wrote(1, WriteOutcome::Waits { on: EntryId { origin: b, seq: Seq(1) } }, 0), []);
    let awaited = EntryBatch { origin: b, ..batch(1) };
    let message = SenderMessage::Batch { hlc: gaggle_base::time::Hlc::ZERO, batches: vec![awaited.clone()] };
    assert_eq!(rig.hears(1, message), [write(2, awaited)]);
}

#[test]
fn a_relay_whose_link_was_not_up_is_told_again() {
    let mut rig = Rig::new(None);
    let told = says(1, ReceiverMessage::Held(VersionVector::new()));
    assert_eq!(rig.open(1), std::slice::from_ref(&told), "and lost, if there was no link yet");
    let mut out = Outputs::new();
    rig.receiver.on_link_up(relay(1), &mut out);
    assert_eq!(out, [told]);
    rig.receiver.on_link_up(relay(3), &mut out);
    assert_eq!(out.len(), 1, "who has no stream is told nothing");
}

#[test]
fn of_two_that_offer_one_is_asked_and_its_end_is_told() {
    let mut rig = Rig::new(None);
    assert_eq!(rig.offer(1, 5), [wanted(1, &[])]);
    assert_eq!(rig.offer(2, 5), []);
    assert_eq!(rig.rows(1, part(&[], None)), [persist(1, part(&[], None))]);
    let expected = [says(1, ReceiverMessage::SnapshotPartHeld), says(1, ReceiverMessage::Held(upto(9)))];
    assert_eq!(rig.persisted(1, None), expected, "nobody is asked for what is held");
}

/// A client may wait for the one, and nobody for the other.
#[test]
fn a_relay_hears_at_once_of_what_it_sent_and_a_little_later_of_the_rest() {
    let mut rig = Rig::new(None);
    let written = |rig: &mut Rig, id, held| {
        rig.store_state.vector = upto(held);
        let (mut out, outcomes) = (Outputs::new(), [(number(id), WriteOutcome::Done)]);
        rig.receiver.on_persisted(rig.now, &outcomes, &rig.store_state, &mut rig.writer, &mut out);
        out
    };
    let held = |stream, seq| says(stream, ReceiverMessage::Held(upto(seq)));
    rig.batches(1..=1);
    assert_eq!(written(&mut rig, 1, 1), [held(1, 1)]);
    let due = rig.now + limits::HELD_DELAY;
    rig.now = rig.now + limits::HELD_DELAY / 2;
    rig.batches(2..=2);
    assert_eq!(written(&mut rig, 2, 2), [held(1, 2)]);
    assert_eq!(rig.receiver.poll_timeout(), Some(due), "however much comes meanwhile");
    let mut out = Outputs::new();
    rig.receiver.handle_timeout(due, &mut out);
    assert_eq!((out, rig.receiver.poll_timeout()), (vec![held(2, 2)], None));
}

#[test]
fn an_offer_that_is_not_needed_is_answered_with_what_is_held() {
    let mut rig = Rig::new(None);
    rig.store_state.vector = upto(9);
    let mut out = Outputs::new();
    rig.receiver.on_persisted(rig.now, &[], &rig.store_state, &mut rig.writer, &mut out);
    rig.receiver.handle_timeout(rig.now + limits::HELD_DELAY, &mut out);
    let held = says(1, ReceiverMessage::Held(upto(9)));
    assert!(out.contains(&held));
    // Its offer was on the way.
    assert_eq!(rig.offer(1, 5), [held]);
}

#[test]
fn a_broken_snapshot_goes_on_with_another_once_the_store_has_done_what_it_was_given() {
    let mut rig = Rig::new(None);
    rig.offer(1, 5);
    rig.rows(1, part(&[], Some(&[7])));
    assert_eq!(rig.offer(2, 5), []);
    assert_eq!(rig.down(1), [], "where it goes on is not known yet");
    assert_eq!(rig.persisted(1, Some(&[7])), [wanted(2, &[7])]);
}

#[test]
fn a_successor_goes_on_where_the_store_stands_if_the_log_reaches_back_to_it() {
    assert_eq!(Rig::new(Some((&[7], 5))).offer(2, 5), [wanted(2, &[7])]);
    assert_eq!(Rig::new(Some((&[7], 4))).offer(2, 5), [wanted(2, &[])], "rows of no use: it begins anew");
}

#[test]
fn a_silent_sender_is_given_up_when_another_offers() {
    let mut rig = Rig::new(None);
    rig.offer(1, 5);
    rig.now = rig.now + limits::SNAPSHOT_SILENCE;
    assert_eq!(rig.offer(2, 5), [wanted(2, &[])]);
    let closed = says(1, ReceiverMessage::Closed);
    assert_eq!(rig.rows(1, part(&[], None)), [closed], "what it sends after all is not taken");
}

#[test]
fn a_snapshot_ends_once_another_log_has_brought_what_it_was_for() {
    let mut rig = Rig::new(None);
    rig.offer(1, 5);
    rig.wrote(77, WriteOutcome::Done, 4);
    assert!(!rig.receiver.has_no_snapshot());
    rig.wrote(78, WriteOutcome::Done, 5);
    assert!(rig.receiver.has_no_snapshot(), "its sender may never continue, and indexing waits for it");
}

#[test]
fn writes_of_others_are_no_sign_of_life_of_a_sender() {
    let mut rig = Rig::new(None);
    rig.offer(1, 5);
    rig.now = rig.now + limits::SNAPSHOT_SILENCE / 2;
    rig.wrote(77, WriteOutcome::Done, 0);
    rig.now = rig.now + limits::SNAPSHOT_SILENCE / 2;
    assert_eq!(rig.offer(2, 5), [wanted(2, &[])]);
}

#[test]
fn more_than_may_be_in_flight_closes_the_stream() {
    let mut rig = Rig::new(None);
    rig.offer(1, 5);
    for _ in 0..limits::SNAPSHOT_PARTS_IN_FLIGHT_MAX {
        assert!(matches!(rig.rows(1, part(&[], Some(&[7])))[..], [Output::Persist { .. }]));
    }
    let closed = says(1, ReceiverMessage::Closed);
    assert_eq!(rig.rows(1, part(&[], Some(&[7]))), [closed]);
}

#[test]
fn a_relay_that_sends_more_batches_than_may_wait_is_asked_to_open_anew() {
    let mut rig = Rig::new(None);
    let max = u64::try_from(limits::BATCH_PARTS_WAITING_MAX).unwrap();
    assert_eq!(rig.batches(1..=1), [write(1, batch(1))]);
    let lacked = EntryId { origin: Origin { host: "b".parse().unwrap(), incarnation: 1 }, seq: Seq(1) };
    assert_eq!(rig.wrote(1, WriteOutcome::Waits { on: lacked }, 0), []);
    assert_eq!(rig.batches(2..=max), [], "they wait behind the first");
    assert_eq!(rig.batches(max + 1..=max + 1), [says(1, ReceiverMessage::Closed)]);
    // Nothing of it is kept, and the other relay is not disturbed.
    rig.open(1);
    assert_eq!(rig.batches(1..=1), [write(2, batch(1))]);
    assert_eq!(rig.down(2), []);
}
