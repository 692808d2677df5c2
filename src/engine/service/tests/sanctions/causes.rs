//! Ending one cause of a suspension leaves the others.

use crate::service::Write;
use crate::service::testing::club::BOB;
use crate::service::testing::federation::EVE;
use crate::service::testing::host::user;
use crate::service::testing::staff::{hosts, suspension};
use crate::social::context::Source as Sender;
use gaggle_base::id::UserId;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::bulk::Measure;
use gaggle_protocol::model::users::sanction::{Source, Step};

#[test]
fn an_undo_after_the_end_of_a_block_restores_at_once() {
    let [mut host, _] = hosts();
    host.take_step(EVE.id(), Step::Impose(Source::Block));
    let action = host.bulk(None, Measure::Suspend, &[EVE.id()]);
    host.take_step(EVE.id(), Step::Unblock);
    assert!(host.suspends(EVE.id()));
    host.undo_bulk(None, action);
    assert!(!host.suspends(EVE.id()));
}

#[test]
fn staff_cannot_lift_a_block_even_if_only_half_of_that_replicates() {
    let [mut first, mut second] = hosts();
    first.take_step(EVE.id(), Step::Impose(Source::Block));
    first.take_step(EVE.id(), Step::Lift(Source::Decision));
    let Some(Write::Batch(mut batch)) = second.missing_batches(&first).pop() else { panic!("no batch") };
    batch.entries.pop();
    second.write(Write::Batch(batch));
    assert!(first.suspends(EVE.id()) && second.suspends(EVE.id()));
}

#[test]
fn lifted_suspensions_return_with_an_undo_after_compaction() {
    let [mut host, _] = hosts();
    for value in [Value::On, Value::Off, Value::On] {
        assert!(host.moderate(None, vec![suspension(user(BOB), value)]));
    }
    let action = host.bulk(None, Measure::Unsuspend, &[user(BOB)]);
    host.compact_after(10);
    assert!(!host.suspends(user(BOB)) && host.undo_bulk(None, action) && host.suspends(user(BOB)));
}

/// Each row has the ids of writes by release 822c9c7a, and `+` turns the toggle on. None may cause a correction.
#[test]
fn the_writes_of_earlier_releases_keep_their_meaning() {
    for row in [
        "+bulk-A-1 -undo-A-1",
        "+one -bulk-A-1 +undo-A-1",
        "-bulk-A-1 +undo-A-1",
        "+bulk-A-1 +domain-A -domain-0190-1",
        "+bulk-A-1 +bulk-B-1 -undo-B-1",
        "+domain-origin-0190-1 -domain-0190-2",
    ] {
        let [mut host, _] = hosts();
        for write in row.split(' ') {
            let id = write[1..].replace('A', &UserId([1; 16]).to_string()).replace('B', &UserId([2; 16]).to_string());
            let is_on = write.starts_with('+');
            assert!(host.moderate_as(
                None,
                id.parse().unwrap(),
                vec![suspension(EVE.id(), if is_on { Value::On } else { Value::Off })]
            ));
            assert_eq!(host.suspends(EVE.id()), is_on, "{row}: {write}");
        }
    }
}

#[test]
fn a_rejection_of_sign_ups_can_be_undone_until_their_passwords_are_erased() {
    const APPLICANT: u8 = 9;
    for (days, is_undone) in [(1, true), (6, true), (7, false), (10, false)] {
        let [mut host, _] = hosts();
        host.write(Write::RaiseVersion(gaggle_protocol::wire::VERSION));
        host.rules.source = Sender::Gateway;
        let id = host.timed_id();
        host.request(APPLICANT, id.as_str(), Operation::set_password("password").unwrap()).unwrap();
        let action = host.bulk(None, Measure::Reject, &[user(APPLICANT)]);
        host.compact_after(days);
        assert_eq!(host.undo_bulk(None, action), is_undone);
    }
}
