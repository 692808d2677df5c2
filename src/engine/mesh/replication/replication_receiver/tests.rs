//! Tests of how a receiver orders batches, acknowledges them and chooses the source of a snapshot.

use super::*;
use crate::mesh::testing::{origin, store_state, upto};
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

fn response(stream: u64, message: ReceiverMessage) -> Output {
    Output::Send { to: relay(stream), message: PeerMessage::FromReceiver { stream, message } }
}

fn part(at: &[u8], next: Option<&[u8]>) -> Part {
    Part { at: at.to_vec(), bytes: vec![0], next: next.map(<[u8]>::to_vec), vector: upto(9) }
}

fn snapshot_request(stream: u64, at: &[u8]) -> Output {
    response(stream, ReceiverMessage::SnapshotRequest(at.to_vec()))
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

    fn receive(&mut self, stream: u64, message: SenderMessage) -> Outputs {
        let mut out = Outputs::new();
        let from = (relay(stream), "c".parse().unwrap());
        self.receiver.handle_message(self.now, from, stream, message, &mut self.writer, &mut out);
        out
    }

    fn open(&mut self, stream: u64) -> Outputs {
        self.receive(stream, SenderMessage::Open)
    }

    fn offer(&mut self, stream: u64, cut: u64) -> Outputs {
        self.receive(stream, SenderMessage::SnapshotOffer { cut: upto(cut) })
    }

    fn rows(&mut self, stream: u64, part: Part) -> Outputs {
        self.receive(stream, SenderMessage::SnapshotPart(part))
    }

    /// Completes the write of a snapshot part. The snapshot continues at `next`.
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

    /// Receives entries of `a` on stream 1, in batches of one.
    fn batches(&mut self, seqs: std::ops::RangeInclusive<u64>) -> Outputs {
        self.receive(1, SenderMessage::Batch { hlc: gaggle_base::time::Hlc::ZERO, batches: seqs.map(batch).collect() })
    }

    /// Completes a write, after which the store has `held` entries of `a`. Returns the writes that follow.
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
fn a_batch_that_the_store_returns_late_keeps_its_position() {
    let mut rig = Rig::new(None);
    let missing = EntryId { origin: Origin { host: "b".parse().unwrap(), incarnation: 1 }, seq: Seq(1) };
    let before = |seq| EntryId { origin: origin(), seq: Seq(seq) };
    assert_eq!(rig.batches(1..=2), [write(1, batch(1)), write(2, batch(2))]);
    // The first batch lacks a dependency. The second, in a later transaction, then lacks the first.
    assert_eq!(rig.wrote(1, WriteOutcome::Waits { on: missing }, 0), []);
    assert_eq!(rig.batches(3..=3), [], "behind the first");
    assert_eq!(rig.wrote(2, WriteOutcome::Waits { on: before(1) }, 0), []);
    rig.store_state.vector.raise(missing.origin, missing.seq);
    let mut out = Outputs::new();
    rig.receiver.on_persisted(rig.now, &[], &rig.store_state, &mut rig.writer, &mut out);
    let again = [write(3, batch(1)), write(4, batch(2)), write(5, batch(3))];
    assert_eq!(out[..3], again, "what the first waited for is here, and one commit is enough for all");
}

/// An empty host must not need a commit, and a scan of the whole queue, for each waiting batch.
#[test]
fn a_long_queue_of_waiting_batches_needs_few_commits() {
    let mut rig = Rig::new(None);
    let missing = EntryId { origin: Origin { host: "b".parse().unwrap(), incarnation: 1 }, seq: Seq(1) };
    let count = 1_000;
    assert_eq!(rig.batches(1..=count).len(), 1_000);
    let before = |seq| if seq == 1 { missing } else { EntryId { origin: origin(), seq: Seq(seq - 1) } };
    let outcomes: Vec<_> = (1..=count).map(|seq| (number(seq), WriteOutcome::Waits { on: before(seq) })).collect();
    let mut out = Outputs::new();
    rig.receiver.on_persisted(rig.now, &outcomes, &rig.store_state, &mut rig.writer, &mut out);
    assert_eq!(out, [response(1, ReceiverMessage::Held(VersionVector::new()))][1..], "nothing is tried again in vain");
    rig.store_state.vector.raise(missing.origin, missing.seq);
    let mut commits = 0;
    let mut written = count;
    while rig.store_state.vector.get(origin()) < Seq(count) {
        let mut out = Outputs::new();
        rig.receiver.on_persisted(rig.now, &[], &rig.store_state, &mut rig.writer, &mut out);
        out.retain(|output| matches!(output, Output::Persist { .. }));
        assert!((1..=RETRIED_MAX).contains(&out.len()));
        written += out.len() as u64;
        rig.store_state.vector.raise(origin(), Seq(written - count));
        commits += 1;
    }
    assert_eq!((commits, written), (16, 2 * count));
}

/// This deadlock would keep a host with an empty disk from ever catching up.
#[test]
fn a_waiting_batch_does_not_block_other_origins() {
    let mut rig = Rig::new(None);
    let b = Origin { host: "b".parse().unwrap(), incarnation: 1 };
    assert_eq!(rig.batches(1..=1), [write(1, batch(1))]);
    assert_eq!(rig.wrote(1, WriteOutcome::Waits { on: EntryId { origin: b, seq: Seq(1) } }, 0), []);
    let awaited = EntryBatch { origin: b, ..batch(1) };
    let message = SenderMessage::Batch { hlc: gaggle_base::time::Hlc::ZERO, batches: vec![awaited.clone()] };
    assert_eq!(rig.receive(1, message), [write(2, awaited)]);
}

#[test]
fn repeats_the_acknowledgement_when_the_link_comes_up() {
    let mut rig = Rig::new(None);
    let ack = response(1, ReceiverMessage::Held(VersionVector::new()));
    assert_eq!(rig.open(1), std::slice::from_ref(&ack), "and lost, if there was no link yet");
    let mut out = Outputs::new();
    rig.receiver.on_link_up(relay(1), &mut out);
    assert_eq!(out, [ack]);
    rig.receiver.on_link_up(relay(3), &mut out);
    assert_eq!(out.len(), 1, "a relay without a stream gets nothing");
}

#[test]
fn requests_snapshot_from_only_one_peer() {
    let mut rig = Rig::new(None);
    assert_eq!(rig.offer(1, 5), [snapshot_request(1, &[])]);
    assert_eq!(rig.offer(2, 5), []);
    assert_eq!(rig.rows(1, part(&[], None)), [persist(1, part(&[], None))]);
    let expected = [response(1, ReceiverMessage::SnapshotPartHeld), response(1, ReceiverMessage::Held(upto(9)))];
    assert_eq!(rig.persisted(1, None), expected, "the second offer is no longer needed");
}

/// A client may be waiting for the first acknowledgement, but not for the second.
#[test]
fn acknowledges_to_the_sender_at_once_and_to_other_relays_later() {
    let mut rig = Rig::new(None);
    let written = |rig: &mut Rig, id, held| {
        rig.store_state.vector = upto(held);
        let mut out = Outputs::new();
        let outcomes = [(number(id), WriteOutcome::Done)];
        rig.receiver.on_persisted(rig.now, &outcomes, &rig.store_state, &mut rig.writer, &mut out);
        out
    };
    let held = |stream, seq| response(stream, ReceiverMessage::Held(upto(seq)));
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
fn responds_to_a_needless_offer_with_its_vector() {
    let mut rig = Rig::new(None);
    rig.store_state.vector = upto(9);
    let mut out = Outputs::new();
    rig.receiver.on_persisted(rig.now, &[], &rig.store_state, &mut rig.writer, &mut out);
    rig.receiver.handle_timeout(rig.now + limits::HELD_DELAY, &mut out);
    let held = response(1, ReceiverMessage::Held(upto(9)));
    assert!(out.contains(&held));
    // The offer crossed that acknowledgement.
    assert_eq!(rig.offer(1, 5), [held]);
}

#[test]
fn resumes_a_snapshot_from_another_peer_after_pending_parts_commit() {
    let mut rig = Rig::new(None);
    rig.offer(1, 5);
    rig.rows(1, part(&[], Some(&[7])));
    assert_eq!(rig.offer(2, 5), []);
    assert_eq!(rig.down(1), [], "the cursor is not known yet");
    assert_eq!(rig.persisted(1, Some(&[7])), [snapshot_request(2, &[7])]);
}

#[test]
fn a_new_primary_resumes_a_snapshot_only_if_the_log_reaches_back_to_it() {
    assert_eq!(Rig::new(Some((&[7], 5))).offer(2, 5), [snapshot_request(2, &[7])]);
    assert_eq!(Rig::new(Some((&[7], 4))).offer(2, 5), [snapshot_request(2, &[])], "the snapshot starts again");
}

#[test]
fn a_silent_sender_is_given_up_when_another_offers() {
    let mut rig = Rig::new(None);
    rig.offer(1, 5);
    rig.now = rig.now + limits::SNAPSHOT_SILENCE;
    assert_eq!(rig.offer(2, 5), [snapshot_request(2, &[])]);
    let closed = response(1, ReceiverMessage::Closed);
    assert_eq!(rig.rows(1, part(&[], None)), [closed], "what it sends after all is not taken");
}

#[test]
fn a_snapshot_ends_once_another_log_makes_it_unnecessary() {
    let mut rig = Rig::new(None);
    rig.offer(1, 5);
    rig.wrote(77, WriteOutcome::Done, 4);
    assert!(!rig.receiver.has_no_snapshot());
    rig.wrote(78, WriteOutcome::Done, 5);
    assert!(rig.receiver.has_no_snapshot(), "its sender may never continue, and indexing waits for it");
}

#[test]
fn unrelated_commits_do_not_extend_the_snapshot_timeout() {
    let mut rig = Rig::new(None);
    rig.offer(1, 5);
    rig.now = rig.now + limits::SNAPSHOT_SILENCE / 2;
    rig.wrote(77, WriteOutcome::Done, 0);
    rig.now = rig.now + limits::SNAPSHOT_SILENCE / 2;
    assert_eq!(rig.offer(2, 5), [snapshot_request(2, &[])]);
}

#[test]
fn too_many_snapshot_parts_close_the_stream() {
    let mut rig = Rig::new(None);
    rig.offer(1, 5);
    for _ in 0..limits::SNAPSHOT_PARTS_IN_FLIGHT_MAX {
        assert!(matches!(rig.rows(1, part(&[], Some(&[7])))[..], [Output::Persist { .. }]));
    }
    let closed = response(1, ReceiverMessage::Closed);
    assert_eq!(rig.rows(1, part(&[], Some(&[7]))), [closed]);
}

#[test]
fn too_many_waiting_batches_close_the_stream() {
    let mut rig = Rig::new(None);
    let max = u64::try_from(limits::BATCH_PARTS_WAITING_MAX).unwrap();
    assert_eq!(rig.batches(1..=1), [write(1, batch(1))]);
    let missing = EntryId { origin: Origin { host: "b".parse().unwrap(), incarnation: 1 }, seq: Seq(1) };
    assert_eq!(rig.wrote(1, WriteOutcome::Waits { on: missing }, 0), []);
    assert_eq!(rig.batches(2..=max), [], "they wait behind the first");
    assert_eq!(rig.batches(max + 1..=max + 1), [response(1, ReceiverMessage::Closed)]);
    // The closed stream's batches are dropped, and the other relay is not affected.
    rig.open(1);
    assert_eq!(rig.batches(1..=1), [write(2, batch(1))]);
    assert_eq!(rig.down(2), []);
}
