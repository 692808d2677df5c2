//! Receiving a snapshot: resuming it, restarting it, rejecting invalid parts, and continuing with the log.

use crate::replica::memory_tables::Tables;
use crate::replica::meta::Cursor;
use crate::replica::snapshot::Part;
use crate::service;
use crate::service::testing::host::{Host, origin, say, user};
use crate::service::{Write, WriteOutcome};
use gaggle_base::id::{Seq, VersionVector};
use gaggle_base::limits;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::requests::operation::Operation;

/// The smallest part of a host's snapshot that begins here.
fn part(source: &Host, at: &[u8]) -> Part {
    let chunk = service::read_chunk(&source.rows, at, 1);
    Part { at: at.to_vec(), bytes: chunk.bytes, next: chunk.next, vector: source.store_state().vector }
}

#[test]
fn a_snapshot_resumed_from_another_host_covers_only_what_both_senders_held() {
    let mut first = Host::new("a", 1_000_000);
    let mut second = Host::new("c", 1_000_000);
    first.register(1, "ann");
    first.post(1, "one");
    first.post(1, "two");
    second.register(3, "cid");
    second.pull(&first);
    first.post(1, "three");
    first.pull(&second);
    first.post(1, "four");
    let mut target = Host::new("b", 1);
    let first_part = part(&first, &[]);
    let at = first_part.next.clone().unwrap();
    assert_eq!(target.write(Write::Snapshot(first_part.clone())), WriteOutcome::Done);
    assert_eq!(target.store_state().snapshot, Some(Cursor { at: at.clone(), vector: first_part.vector }));
    assert!(target.store_state().vector.is_empty());
    let mut next = Some(at);
    while let Some(at) = next {
        let part = part(&second, &at);
        next = part.next.clone();
        assert_eq!(target.write(Write::Snapshot(part)), WriteOutcome::Done);
    }
    // The target does not claim entries that the second sender lacked, although the first part may have had their rows.
    let both = [(origin("a"), Seq(3)), (origin("c"), Seq(1))].into_iter().collect();
    assert_eq!((target.store_state().vector, target.store_state().snapshot), (both, None));
    target.pull(&first);
    assert_eq!(target.store_state().digest, first.store_state().digest);
    assert_eq!(target.rows.merged(), first.rows.merged());
}

#[test]
fn a_host_with_data_gets_only_what_it_has_missed_and_keeps_its_own_writes() {
    let mut source = Host::new("a", 1_000_000);
    let mut target = Host::new("b", 1_000_000);
    source.register(1, "ann");
    source.post(1, "kept");
    source.try_ask(1, "old", say("regretted")).unwrap();
    target.pull(&source);
    target.post(1, "written while away");
    source.ask(1, Operation::delete(PostId { author: user(1), request: "old".parse().unwrap() }));
    source.post(1, "new");
    let chunk = service::read_missed(&source.rows, &[], usize::MAX, &target.store_state().vector);
    assert_eq!(chunk.rows, 2);
    let part = Part { at: Vec::new(), bytes: chunk.bytes, next: chunk.next, vector: source.store_state().vector };
    assert_eq!(target.write(Write::Snapshot(part)), WriteOutcome::Done);
    source.pull(&target);
    assert_eq!((target.rows.merged(), target.store_state().entries), (source.rows.merged(), 6));
}

#[test]
fn a_snapshot_can_restart_and_ends_once_the_log_caught_up() {
    let mut source = Host::new("a", 1_000_000);
    source.register(1, "ann");
    source.post(1, "one");
    let mut target = Host::new("b", 1);
    let first_part = part(&source, &[]);
    assert_eq!(target.write(Write::Snapshot(first_part.clone())), WriteOutcome::Done);
    source.post(1, "two");
    let restarted = part(&source, &[]);
    assert_ne!(restarted.vector, first_part.vector);
    assert_eq!(target.write(Write::Snapshot(restarted.clone())), WriteOutcome::Done);
    assert_eq!(target.store_state().snapshot.map(|cursor| cursor.vector), Some(restarted.vector));
    target.pull(&source);
    assert_eq!(target.store_state().snapshot, None);
    assert_eq!(target.rows.merged(), source.rows.merged());
}

#[test]
fn a_snapshot_part_without_progress_is_rejected() {
    let mut source = Host::new("a", 1_000_000);
    source.register(1, "ann");
    source.post(1, "one");
    let mut target = Host::new("b", 1);
    let first_part = part(&source, &[]);
    let long = vec![9; limits::SNAPSHOT_KEY_BYTES_MAX + 1];
    let endless: VersionVector = [(origin("a"), Seq(u64::MAX))].into_iter().collect();
    let wrong = [
        Part { next: Some(Vec::new()), ..first_part.clone() },
        Part { next: Some(long), ..first_part.clone() },
        Part { next: None, vector: endless, ..first_part },
    ];
    for part in wrong {
        assert!(matches!(target.write(Write::Snapshot(part)), WriteOutcome::Refused(_)));
    }
    assert_eq!(target.rows.merged(), Tables::default());
}

#[test]
fn the_log_continues_after_a_snapshot() {
    let mut source = Host::new("a", 1_000_000);
    source.register(1, "ann");
    for text in ["one", "two", "three"] {
        source.post(1, text);
    }
    let mut target = Host::new("b", 1);
    target.register(2, "bob");
    let mut at = Some(Vec::new());
    while let Some(from) = at {
        let part = part(&source, &from);
        at = part.next.clone();
        let damaged = Part { bytes: vec![1, 2, 3], ..part.clone() };
        assert!(matches!(target.write(Write::Snapshot(damaged)), WriteOutcome::Refused(_)));
        assert_eq!(target.write(Write::Snapshot(part.clone())), WriteOutcome::Done);
        let elsewhere = Part { at: [&from[..], &[1]].concat(), ..part };
        assert!(matches!(target.write(Write::Snapshot(elsewhere)), WriteOutcome::Refused(_)));
        assert_eq!(target.store_state().snapshot.map(|cursor| cursor.at), at);
    }
    assert_eq!(target.store_state().cut.get(origin("a")), Seq(4));
    assert_eq!(target.store_state().hlc, source.store_state().hlc);
    source.post(1, "four");
    target.pull(&source);
    source.pull(&target);
    assert_eq!(target.store_state().digest, source.store_state().digest);
    assert_eq!(target.store_state().entries, source.store_state().entries);
    assert_eq!(target.rows.merged(), source.rows.merged());
}
