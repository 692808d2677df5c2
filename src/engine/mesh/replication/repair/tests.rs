//! Repairs between two replicas in memory.

use super::*;
use crate::mesh::testing::{at, id};
use crate::replica::digest::digest_of;
use crate::replica::log::EntryBatch;
use crate::replica::log::missing_entries;
use crate::replica::memory_tables::Tables;
use crate::replica::meta::{StoreState, WriterMark};
use crate::replica::rows::{Rows, RowsMut, Table, Walk};
use crate::replica::snapshot::Part;
use crate::replica::trim::Trim;
use crate::service;
use crate::service::faults;
use crate::service::read_chunk;
use crate::service::read_log;
use crate::social::tables::schema::Entry;
use gaggle_base::convert;
use gaggle_base::id::{Origin, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Change;
use gaggle_protocol::model::posts::post::Revision;
use gaggle_protocol::model::posts::post::{Post, PostId};

const AUTHOR: UserId = UserId([1; 16]);

fn host(name: &str) -> HostId {
    name.parse().unwrap()
}

fn origin(name: &str) -> Origin {
    Origin { host: host(name), incarnation: 1 }
}

fn pairing(common: VersionVector) -> Pairing {
    Pairing { me: id("W1"), relay: id("W2"), common, mismatches: vec![EntryId { origin: origin("a"), seq: Seq::ZERO }] }
}

fn repairs() -> (Repairs, WriteSequencer) {
    (Repairs::new(at(0).mono, Epoch(1), host("a"), &[host("a"), host("b")]), WriteSequencer::new(Epoch(1)))
}

#[derive(Clone)]
struct Replica(Tables);

impl Replica {
    fn new() -> Self {
        let mut replica = Self(Tables::default());
        service::take_epoch(&mut replica.0, &WriterMark { process: id("W1"), pid: 1, version: 1 });
        replica
    }

    fn state(&self) -> StoreState {
        service::store_state(&self.0)
    }

    fn write(&mut self, write: Write) -> WriteOutcome {
        service::commit(&mut self.0, Epoch(1), Wall(0), &[(WriteId(1), write)]).unwrap().outcomes.remove(0).1
    }

    /// Applies the next entries of a host: their timestamps, request ids and payloads.
    fn apply(&mut self, maker: &str, entries: impl IntoIterator<Item = (u64, String, Payload)>) {
        let from = self.state().vector.get(origin(maker)).next();
        let origin = origin(maker);
        let entries = entries.into_iter().zip(from.0..).map(|((hlc, request, payload), seq)| {
            let user = if matches!(payload, Payload::Trim(_)) { UserId::NOBODY } else { AUTHOR };
            let id = EntryId { origin, seq: Seq(seq) };
            let request = request.parse().unwrap();
            Entry {
                id,
                hlc: Hlc(hlc),
                user,
                request,
                after: VersionVector::new(),
                payload,
                backdated: None,
                is_late_act: false,
            }
            .encode()
        });
        assert_eq!(
            self.write(Write::Batch(EntryBatch { origin, from, entries: entries.collect() })),
            WriteOutcome::Done
        );
    }

    fn keys(&self, table: Table) -> Vec<Vec<u8>> {
        let mut keys = Vec::new();
        self.0.ascend(table, &[], &[], &mut |key, _| {
            keys.push(key.to_vec());
            Walk::On
        });
        keys
    }

    fn texts(&self) -> Vec<String> {
        let mut texts = faults::post_texts(&self.0);
        texts.sort();
        texts
    }

    /// Runs one repair. Returns the requests gained, and the bytes that crossed the network.
    fn pull(&mut self, other: &Self) -> (u64, usize) {
        let (mut repairs, mut writer) = repairs();
        let now = at(0).mono;
        let mut out = Outputs::new();
        let mut bytes = 0;
        repairs.tick(now, host("b"), pairing(self.state().vector.common(&other.state().vector)), &mut out);
        while let Some(output) = out.pop() {
            if let Output::Send { to, message: message @ PeerMessage::Repair(RepairMessage::Request(request)) } =
                &output
            {
                let finding = request.evaluate(if *to == id("W1") { &self.0 } else { &other.0 });
                let response = PeerMessage::Repair(RepairMessage::Response(request.id, finding.clone()));
                for message in [message, &response].into_iter().filter(|_| *to == id("W2")) {
                    let sent = convert::encode(message);
                    assert_eq!(convert::decode::<PeerMessage>(&sent).as_ref(), Ok(message));
                    bytes += sent.len();
                }
                repairs.on_response(now, request.id, finding, &mut writer, &mut out);
            } else if let Output::Persist { id, write, .. } = output {
                repairs.on_outcome(now, id, Some(&self.write(write)), &mut out);
            }
        }
        (repairs.take_finished(&mut writer, &mut out)[0].gained, bytes)
    }
}

fn post_payload(text: &str) -> Payload {
    Payload::Post(Post::from_parts(text.parse().unwrap(), Default::default()))
}

/// A post whose text is its request id.
fn post(hlc: u64, text: &str) -> (u64, String, Payload) {
    (hlc, text.to_owned(), post_payload(text))
}

fn delete(hlc: u64, text: &str) -> (u64, String, Payload) {
    let post = PostId { author: AUTHOR, request: text.parse().unwrap() };
    (
        hlc,
        format!("delete-{text}"),
        Payload::Revision(Revision { post, change: Change { text: None, presentation: None, ..Change::default() } }),
    )
}

/// Checks that two replicas converge on these posts, whichever pulls first.
fn assert_heals(one: &Replica, other: &Replica, texts: &[&str]) {
    assert_eq!(one.state().vector, other.state().vector);
    assert_ne!(digest_of(&one.0), digest_of(&other.0));
    for (mut one, mut other) in [(one.clone(), other.clone()), (other.clone(), one.clone())] {
        assert!((0..5).any(|_| one.pull(&other).0 + other.pull(&one).0 == 0));
        assert_eq!(one.texts(), texts);
        assert_eq!(digest_of(&one.0), digest_of(&other.0));
    }
}

#[test]
fn both_branches_of_a_fork_survive_and_deletes_and_trims_stay_in_force() {
    let mut one = Replica::new();
    one.apply("a", [post(10, "old"), post(30, "deleted"), post(40, "shared")]);
    let mut other = one.clone();
    let trim = (70, "trim".to_owned(), Payload::Trim(Trim { before: Hlc(20) }));
    one.apply("a", [delete(50, "deleted"), post(60, "before"), trim]);
    other.apply("a", [post(80, "x"), post(90, "y"), post(100, "z")]);
    assert_heals(&one, &other, &["before", "shared", "x", "y", "z"]);
    assert_eq!(one.pull(&other).0, 3);
    assert_eq!(one.state().cut, one.state().vector, "a reader of the log would miss one branch");
}

#[test]
fn branches_that_drew_the_same_timestamps_both_survive() {
    let mut one = Replica::new();
    let mut other = Replica::new();
    one.apply("a", [post(160, "a"), post(320, "b"), delete(480, "b")]);
    other.apply("a", [post(160, "x"), post(320, "y"), post(480, "z")]);
    assert_heals(&one, &other, &["a", "x", "y", "z"]);
    assert_eq!([one.pull(&other).0, other.pull(&one).0], [3, 2], "a moved timestamp is not a copied write");
}

#[test]
fn a_log_that_changes_branches_can_be_forwarded() {
    let mut forked = Replica::new();
    let mut empty = Replica::new();
    forked.apply("a", [post(90, "new")]);
    forked.apply("a", [post(20, "old")]);
    for batch in read_log(&forked.0, &[(origin("a"), Seq::ZERO)], usize::MAX).batches {
        empty.write(Write::Batch(batch));
    }
    assert_eq!(empty.texts(), ["new", "old"]);
}

/// The snapshot's sender is lost, and the sweep cannot restore the text that the orphan has replaced.
#[test]
fn one_id_with_two_texts_converges_after_a_broken_snapshot() {
    let mut one = Replica::new();
    let mut lost = Replica::new();
    lost.apply("c", [(10, "id".to_owned(), post_payload("first"))]);
    one.apply("a", [(20, "id".to_owned(), post_payload("second"))]);
    one.write(Write::Truncate(one.state().vector));
    let other = one.clone();
    let bytes = read_chunk(&lost.0, &[], usize::MAX).bytes;
    one.write(Write::Snapshot(Part { at: Vec::new(), bytes, next: Some(b"z".to_vec()), vector: lost.state().vector }));
    one.write(Write::Sweep);
    assert_heals(&one, &other, &["first"]);
}

#[test]
fn a_repair_skips_entries_that_replication_will_deliver() {
    let mut ahead = Replica::new();
    ahead.apply("a", [post(10, "a")]);
    let mut behind = ahead.clone();
    ahead.apply("a", [post(20, "b"), delete(30, "a")]);
    assert_eq!([behind.pull(&ahead).0, ahead.pull(&behind).0], [0, 0]);
    assert_eq!([behind.texts(), ahead.texts()], [["a"], ["b"]]);
}

#[test]
fn an_entry_that_the_disk_dropped_is_counted_and_replaced_by_a_snapshot() {
    let mut replica = Replica::new();
    replica.apply("a", [post(10, "a"), post(20, "b"), post(30, "c")]);
    replica.write(Write::Truncate([(origin("a"), Seq(1))].into_iter().collect()));
    assert_eq!(missing_entries(&replica.0), 0);
    let second = replica.keys(Table::Log).remove(0);
    replica.0.delete(Table::Log, &second);
    assert_eq!(missing_entries(&replica.0), 1);
    let read = read_log(&replica.0, &[(origin("a"), Seq(1))], usize::MAX);
    assert_eq!((read.cut, read.store_state.cut.get(origin("a"))), (vec![origin("a")], Seq(2)));
}

/// `GAGGLE_REPAIR_ROWS` sets the size. One row in 10,000 is lost, half of them at each replica.
#[test]
fn a_repair_transfers_a_small_part_of_the_store() {
    let size: u64 = std::env::var("GAGGLE_REPAIR_ROWS").map_or(20_000, |rows| rows.parse().unwrap());
    let request = |number: u64| format!("{number:036}");
    let mut one = Replica::new();
    one.apply("a", (1..=size).map(|number| post(number, &request(number))));
    one.write(Write::Truncate(one.state().vector));
    let whole = one.state().digest;
    let mut other = one.clone();
    let chunk = |at: &[u8]| read_chunk(&one.0, at, limits::SNAPSHOT_BYTES_MAX);
    let chunks = std::iter::successors(Some(chunk(&[])), |last| last.next.as_deref().map(chunk));
    let snapshot: usize = chunks.map(|chunk| chunk.bytes.len()).sum();
    for (lost, key) in one.keys(Table::Requests).into_iter().skip(5_000).step_by(10_000).enumerate() {
        faults::lose_request(if lost % 2 == 0 { &mut one.0 } else { &mut other.0 }, &key);
    }
    let there = one.pull(&other);
    let back = other.pull(&one);
    let gained = there.0 + back.0;
    let bytes = there.1 + back.1;
    println!("repaired {gained} of {size} rows with {bytes} bytes; a snapshot has {snapshot}");
    assert_eq!((gained, one.state().digest, other.state().digest), (size / 10_000, whole, whole));
    assert!(bytes * 20 < snapshot);
}

/// The seconds up to `end` in which a request is sent, if each gets this response.
fn requests_at(end: u64, pairing: &Pairing, response: Option<&Finding>) -> Vec<u64> {
    let (mut repairs, mut writer) = repairs();
    let sends = |second: &u64| {
        let now = at(second * 1_000).mono;
        let mut out = Outputs::new();
        repairs.tick(now, host("b"), pairing.clone(), &mut out);
        if let Some(finding) = response {
            repairs.on_response(now, repairs.last_id, finding.clone(), &mut writer, &mut Outputs::new());
        }
        !out.is_empty()
    };
    (0..end).filter(sends).collect()
}

#[test]
fn lost_requests_and_fruitless_repairs_are_repeated_with_backoff() {
    for response in [None, Some(&Finding::Unavailable), Some(&Finding::Differing(Vec::new()))] {
        assert_eq!(requests_at(20, &pairing(VersionVector::new()), response), [0, 1, 3, 7, 15]);
    }
}

#[test]
fn replicas_without_a_mismatch_are_compared_daily() {
    let quiet = Pairing { mismatches: Vec::new(), ..pairing(VersionVector::new()) };
    assert_eq!(requests_at(100_000, &quiet, Some(&Finding::Differing(Vec::new()))), [3_600, 90_000]);
}

#[test]
fn a_routine_repair_keeps_its_time_of_day_and_a_hinted_one_does_not_wait() {
    let now = at(0).mono;
    let (mut repairs, _) = repairs();
    for (age, left) in [(0, 60), (59, 1), (61, 24 * 60 - 1), (23 * 60, 120), (99 * 60, 0)] {
        repairs.follow_purge(now, Duration::from_mins(age));
        assert_eq!(repairs.schedules[&host("b")].due, now + Duration::from_mins(left));
    }
    repairs.on_hint(now, host("b"));
    repairs.follow_purge(now, Duration::ZERO);
    assert_eq!(repairs.schedules[&host("b")].due, now);
}
