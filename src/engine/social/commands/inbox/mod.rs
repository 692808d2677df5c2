//! Turns an activity of a remote account into ordinary operations of that account (P14).
//!
//! The id of a step derives from the URI of its activity or object, not from the command's id. So an activity that
//! arrives twice, at two gateways or on both sides of a partition has one effect. A delete that overtakes its post takes
//! that post's id first. An undo is only stored, and [`settle`](crate::social::federation::settle) gives it its effect.
//! `service/tests/privacy/federation` tests all orders.

mod accounts;
mod posts;
mod steps;

use std::convert::Infallible;

pub(crate) use steps::Sender;
use steps::name;

use super::plan::{Condition, Plan};
use crate::replica::requests::RequestRow;
use crate::social::model::activity_id::Purpose;
use crate::social::model::collection::Collection;
use crate::social::model::federation::{Received, Toggle};
use crate::social::model::operation::Operation;
use crate::social::model::payload::Payload;
use crate::social::model::record::{RecordKey, Value, key_of};
use gaggle_base::error::Refusal;
use gaggle_base::id::{RequestId, UserId};

/// Plans the command with this id.
pub(crate) fn plan(sender: Sender<'_>, id: &RequestId, received: &Received) -> Result<Plan, Refusal> {
    let mut plan = Plan::new(id.clone());
    match received {
        Received::Actor(draft) => accounts::store(sender, &mut plan, draft)?,
        Received::Post(draft) => posts::store(sender, &mut plan, draft),
        Received::Delete(uri) => posts::delete(sender, &mut plan, key_of(uri)),
        Received::Toggle(uri, toggle) => turn_on(sender, &mut plan, uri, toggle),
        Received::Undo(uri, toggle) => undo(sender, &mut plan, key_of(uri), toggle.as_ref()),
        Received::Accept(follower) => {
            // A request that this host does not know is an error, because another host may.
            plan.push_derived(Operation::approve_follower(name(*follower)), Condition::Always);
        }
        Received::Reject(follower) => {
            plan.push_derived(Operation::RemoveFollower(name(*follower)), Condition::UnlessDone)
        }
        Received::Vote(uri, post, option) => {
            plan.push_as(Purpose::Activity.id(key_of(uri)), posts::vote(sender, post, option)?, Condition::UnlessDone);
        }
        Received::Report(uri, report) => {
            let op = Operation::set(Collection::Report, RecordKey::Id(key_of(uri)), Value::of(report));
            plan.push_as(Purpose::Activity.id(key_of(uri)), op, Condition::Always);
        }
        Received::Pins(pinned) => posts::pin(sender, &mut plan, pinned),
    }
    Ok(plan)
}

/// The record that a toggle sets.
fn record(toggle: &Toggle) -> (Collection, RecordKey) {
    match toggle {
        Toggle::Follow(user) => (Collection::Follow, RecordKey::Account(*user)),
        Toggle::Block(user) => (Collection::Block, RecordKey::Account(*user)),
        Toggle::Like(post) => (Collection::Like, RecordKey::Post(post.clone())),
        Toggle::Boost(post) => (Collection::Boost, RecordKey::Post(post.clone())),
    }
}

fn set(toggle: &Toggle, value: Value) -> Operation {
    let (collection, key) = record(toggle);
    let Ok(key) = key.try_map(|user| Ok::<_, Infallible>(name(user)));
    Operation::set(collection, key, value)
}

/// A write without an effect. Its id says that an activity or an undo has arrived.
fn marker(sender: Sender<'_>) -> Operation {
    Operation::set_account(Collection::FollowActivity, name(sender.user), Value::Off)
}

fn has_arrived(sender: Sender<'_>, purpose: Purpose, key: UserId) -> bool {
    RequestRow::<Payload>::get(sender.view.rows, sender.user, &purpose.id(key)).is_some()
}

fn turn_on(sender: Sender<'_>, plan: &mut Plan, uri: &str, toggle: &Toggle) {
    let key = key_of(uri);
    if let Some(undo) = RequestRow::<Payload>::get(sender.view.rows, sender.user, &Purpose::Undo.id(key)) {
        let (collection, target) = record(toggle);
        let last = sender.view.record(sender.user, collection, &target).filter(|(_, last)| last.is_on());
        // This may have repeated the follow that held when its undo arrived.
        let is_repeat = collection == Collection::Follow
            && last.is_some_and(|(at, _)| undo.entries.first().is_some_and(|undo| at < undo.timestamp()));
        let op = if is_repeat { set(toggle, Value::Off) } else { marker(sender) };
        return plan.push_as(Purpose::Activity.id(key), op, Condition::UnlessDone);
    }
    plan.push_as(Purpose::Activity.id(key), set(toggle, Value::On), Condition::UnlessDone);
    match toggle {
        // Each write of this is accepted again: a server repeats a follow if it has lost the response.
        Toggle::Follow(user) => {
            let op = Operation::set_account(Collection::FollowActivity, name(*user), Value::of(&uri));
            plan.push_derived(op, Condition::Always);
        }
        // The other server has ended the follows in both directions.
        Toggle::Block(user) if !has_arrived(sender, Purpose::Activity, key) => {
            plan.push_derived(Operation::RemoveFollower(name(*user)), Condition::UnlessDone);
            if sender.view.is_on(sender.user, Collection::Follow, &RecordKey::Account(*user)) {
                plan.push_derived(Operation::unfollow(name(*user)), Condition::UnlessDone);
            }
        }
        Toggle::Block(_) | Toggle::Like(_) | Toggle::Boost(_) => {}
    }
}

/// Stores the undo of the activity with this key. If that activity is unknown, the toggle that the undo names goes off.
fn undo(sender: Sender<'_>, plan: &mut Plan, key: UserId, toggle: Option<&Toggle>) {
    let Some(toggle) = toggle.filter(|_| !has_arrived(sender, Purpose::Activity, key)) else {
        return plan.push_as(Purpose::Undo.id(key), marker(sender), Condition::UnlessDone);
    };
    let (collection, target) = record(toggle);
    let id = match sender.view.record(sender.user, collection, &target) {
        // A server that does not remember its activity's id may name the same one in every undo.
        Some((_, last)) if last.is_on() && has_arrived(sender, Purpose::Undo, key) => {
            Purpose::Undo.repeated(key, key_of(last.cause.request.as_str()))
        }
        Some(_) | None => Purpose::Undo.id(key),
    };
    plan.push_as(id, set(toggle, Value::Off), Condition::UnlessDone);
}
