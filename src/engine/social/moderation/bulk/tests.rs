//! Bulk actions beside other decisions, after the death of a host, and across a partition.

use crate::service::Write;
use crate::service::testing::club::{ANN, BOB, CAT, merge};
use crate::service::testing::federation::{EVE, FAY, Remote, connected, current};
use crate::service::testing::host::{Host, user};
use crate::social::moderation;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::record::{RecordKey, Value, operator_key};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::bulk::{BulkUndo, Measure};
use gaggle_protocol::model::users::sanction::{Source, Step};

fn step(host: &mut Host, id: UserId) {
    assert!(host.perform(operator_key(), Action::AdvanceBulk(id)).unwrap().outcome.has_more);
}

/// Runs the jobs that a gateway would find.
fn finish(host: &mut Host) {
    while let Some(Task::Bulk(id)) = super::jobs(View::of_all(&host.rows)).pop().map(|job| job.task) {
        step(host, id);
    }
}

fn undo(host: &mut Host, id: UserId) {
    host.run_as_operator(Operation::set(Collection::BulkUndo, RecordKey::Id(id), Value::of(&BulkUndo { by: None })));
    finish(host);
}

fn suspend(host: &mut Host, account: UserId, value: Value) {
    host.run_as_operator(Operation::set_account(Collection::Suspend, format!("~{account}"), value));
}

fn suspended(host: &Host, accounts: &[UserId]) -> Vec<UserId> {
    accounts.iter().copied().filter(|user| moderation::is_suspended(&host.rows, *user)).collect()
}

/// Two hosts that hold the order to suspend three parts of accounts, of which the first is done.
fn midway() -> ([Host; 2], UserId, Vec<UserId>) {
    let mut first = connected();
    let mut second = current("b", None);
    let accounts = Vec::from_iter((0..210).map(|number| {
        let name = format!("spam{number}");
        first.meet(Remote(&name));
        Remote(&name).id()
    }));
    let id = first.order_bulk(None, Measure::Suspend, &accounts);
    step(&mut first, id);
    second.pull(&first);
    assert_eq!(suspended(&second, &accounts).len(), 100);
    ([first, second], id, accounts)
}

#[test]
fn an_undo_leaves_earlier_and_later_sanctions() {
    let mut host = connected();
    let all = [user(ANN), user(BOB), EVE.id(), user(CAT), FAY.id()];
    suspend(&mut host, user(ANN), Value::On);
    let first = host.order_bulk(None, Measure::Suspend, &all);
    finish(&mut host);
    assert_eq!(suspended(&host, &all), all);
    suspend(&mut host, user(BOB), Value::On);
    host.take_step(EVE.id(), Step::Impose(Source::Block));
    let second = host.order_bulk(None, Measure::Suspend, &[user(CAT)]);
    finish(&mut host);
    undo(&mut host, first);
    assert_eq!(suspended(&host, &all), all[..4]);
    let pardon = host.order_bulk(None, Measure::Unsuspend, &[user(CAT)]);
    finish(&mut host);
    undo(&mut host, pardon);
    undo(&mut host, second);
    assert_eq!(suspended(&host, &all), all[..3]);

    let pardon = host.order_bulk(None, Measure::Unsuspend, &all);
    finish(&mut host);
    assert_eq!(suspended(&host, &all), [EVE.id()], "her domain is blocked");
    undo(&mut host, pardon);
    assert_eq!(suspended(&host, &all), all[..3]);
}

#[test]
fn both_sides_finish_an_action_and_keep_a_later_exception() {
    let ([mut first, mut second], _, accounts) = midway();
    finish(&mut first);
    suspend(&mut first, accounts[209], Value::Off);
    second.wall.0 = first.wall.0 + 60_000_000;
    finish(&mut second);
    assert_eq!(suspended(&second, &accounts), accounts);
    merge(&mut first, &mut second);
    assert_eq!(suspended(&second, &accounts), accounts[..209]);
}

#[test]
fn an_undo_covers_what_the_other_side_applied_meanwhile() {
    let ([mut first, mut second], id, accounts) = midway();
    undo(&mut first, id);
    assert_eq!(suspended(&first, &accounts), []);
    finish(&mut second);
    merge(&mut first, &mut second);
    finish(&mut first);
    finish(&mut second);
    merge(&mut first, &mut second);
    assert_eq!(suspended(&second, &accounts), []);
}

#[test]
fn an_undo_covers_half_a_part_from_a_dead_host() {
    let ([mut first, mut second], id, accounts) = midway();
    step(&mut first, id);
    let Some(Write::Batch(mut batch)) = second.missing_batches(&first).pop() else { panic!("no batch") };
    batch.entries.truncate(50);
    second.write(Write::Batch(batch));
    assert!((101..200).contains(&suspended(&second, &accounts).len()));
    undo(&mut second, id);
    assert_eq!(suspended(&second, &accounts), []);
}
