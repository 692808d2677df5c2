//! Tests of the versions and differences in host reports, and of when they expire.

use super::*;
use crate::mesh::testing::{at, id, pair};
use crate::wire::VERSION;
use gaggle_base::id::{Origin, Seq};

fn host(name: &str) -> HostId {
    name.parse().unwrap()
}

/// The state of W1, whose sibling is W2.
fn reports() -> (Reports, Membership) {
    let members = Membership::new(&pair(), id("W1"), host("a"), at(0).mono);
    (Reports::new(host("a"), Versions::OURS, at(0).mono), members)
}

fn report(of: &str, at: u64, differing: Vec<Difference>) -> HostReport {
    HostReport {
        host: host(of),
        at: Hlc(at),
        wire: VERSION,
        trimmed_before: Hlc(7),
        differing,
        health: HostHealth::default(),
    }
}

fn upto(seq: u64) -> EntryId {
    EntryId { origin: Origin { host: host("b"), incarnation: 7 }, seq: Seq(seq) }
}

#[test]
fn a_host_reports_the_version_that_all_its_processes_support() {
    let (mut reports, members) = reports();
    let mut at_ms = 0;
    let mut own = |reports: &mut Reports| {
        at_ms += 1;
        reports.report_own(at(at_ms).mono, Hlc(at_ms), Hlc::ZERO, HostHealth::default(), &members);
        reports.last(at(at_ms).mono, host("a")).unwrap().wire
    };
    assert_eq!(own(&mut reports), UNKNOWN, "W2 has said nothing yet, whether it is up or not");
    reports.on_hello(id("W2"), Versions::OURS);
    assert_eq!(own(&mut reports), VERSION);
    reports.on_hello(id("W2"), Versions::upto(0));
    assert_eq!(own(&mut reports), 0, "it was replaced by an older one");
}

#[test]
fn an_expired_report_counts_as_the_oldest_version() {
    let (mut reports, _) = reports();
    reports.on_report(at(100).mono, report("b", 2, vec![]));
    reports.on_report(at(4_000).mono, report("b", 1, vec![]));
    let wire = |ms| reports.last(at(ms).mono, host("b")).map(|report| (report.wire, report.trimmed_before));
    assert_eq!(wire(5_000), Some((VERSION, Hlc(7))));
    assert_eq!(wire(5_200), Some((UNKNOWN, Hlc(7))), "an older report is no news");
}

#[test]
fn a_difference_counts_until_the_block_is_found_to_be_the_same() {
    let (mut reports, _) = reports();
    let mut found = |same: &[EntryId], differing: &[EntryId]| {
        reports.on_compared(host("b"), Compared { same: same.to_vec(), differing: differing.to_vec() });
        reports.differences().into_iter().collect::<Vec<_>>()
    };
    let difference = (host("a"), host("b"), upto(8));
    assert_eq!(found(&[upto(8)], &[]), []);
    assert_eq!(found(&[], &[upto(8)]), [difference]);
    assert_eq!(found(&[], &[]), [difference], "not compared again");
    assert_eq!(found(&[upto(8)], &[]), []);
}

#[test]
fn a_host_with_damaged_data_differs_from_itself() {
    let (mut reports, _) = reports();
    (0..3).for_each(|_| reports.on_damaged());
    let found: Vec<_> = reports.differences().into_iter().map(|(one, other, _)| (one, other)).collect();
    assert_eq!(found, [(host("a"), host("a"))]);
}

#[test]
fn a_difference_is_listed_once_and_survives_a_failover() {
    let (mut reports, _) = reports();
    reports.on_report(at(1).mono, report("a", 1, vec![Difference { upto: upto(8), with: host("b") }]));
    reports.on_report(at(1).mono, report("b", 1, vec![Difference { upto: upto(8), with: host("a") }]));
    assert_eq!(reports.differences().into_iter().collect::<Vec<_>>(), [(host("a"), host("b"), upto(8))]);
}

/// This happens when an operator empties that host's data folder.
#[test]
fn a_difference_is_over_when_the_other_host_has_lost_its_log() {
    let (mut reports, _) = reports();
    reports.on_compared(host("b"), Compared { same: vec![], differing: vec![upto(8)] });
    let mut compare = |held: u64| {
        let record = |name: &str| crate::mesh::testing::record(host(name), Some("W2".parse().unwrap()));
        let other = HostRecord { vector: [(upto(1).origin, Seq(held))].into_iter().collect(), ..record("b") };
        reports.compare_states(at(1).mono, &record("a"), [&other].into_iter());
        reports.differences().len()
    };
    assert_eq!([compare(7), compare(9), compare(0), compare(9)], [1, 1, 0, 0], "at first, what is known of it is old");
}

#[test]
fn a_state_difference_lasts_until_the_digests_match_or_the_store_is_replaced() {
    let (mut reports, _) = reports();
    let record = |name: &str, epoch: u64, seq: u64, digest: u128| HostRecord {
        epoch: Epoch(epoch),
        vector: [(upto(1).origin, Seq(seq))].into_iter().collect(),
        digest: Digest(digest),
        ..crate::mesh::testing::record(host(name), None)
    };
    let mut compare = |second: u64, own: (u64, u128), other: (u64, u64, u128)| {
        let own = record("a", 1, own.0, own.1);
        let other = record("b", other.0, other.1, other.2);
        reports.compare_states(at(second * 1_000).mono, &own, [&other].into_iter());
        reports.differences().len()
    };
    assert_eq!(compare(0, (1, 7), (2, 2, 8)), 0, "one has more");
    assert_eq!(compare(1, (2, 7), (2, 2, 0)), 0, "one has rows of entries that it does not hold");
    assert_eq!(compare(2, (2, 7), (2, 2, 8)), 1);
    assert_eq!(compare(60, (4, 9), (2, 3, 8)), 1, "the vectors differ again");
    assert_eq!(compare(61, (4, 9), (2, 4, 9)), 0);
    assert_eq!(compare(62, (4, 9), (2, 4, 8)), 1);
    assert_eq!(compare(63, (5, 9), (2, 3, 8)), 0, "it has lost what it held");
    assert_eq!(compare(64, (4, 9), (2, 4, 8)), 1);
    assert_eq!(compare(65, (6, 9), (1, 5, 8)), 0, "it has another store");
    assert_eq!(compare(66, (4, 9), (2, 4, 8)), 1);
    assert_eq!(compare(700, (6, 9), (2, 5, 8)), 0, "it has expired");
}
