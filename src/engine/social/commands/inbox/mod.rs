//! Turns an activity of a remote account into ordinary operations of that account (P14).
//!
//! The id of a step derives from the URI of its activity or object, not from the command's id. So an activity that
//! arrives twice, at two gateways or on both sides of a partition has one effect. A delete or an undo that overtakes its
//! object takes that object's id first. `service/tests/privacy/federation` tests all orders.

mod accounts;
mod posts;
mod steps;

pub(crate) use steps::Sender;
use steps::{id_of, name};

use super::plan::{Condition, Plan};
use crate::replica::requests::RequestRow;
use crate::replica::{keys, rows};
use crate::social::model::collection::Collection;
use crate::social::model::federation::{Received, Toggle};
use crate::social::model::operation::Operation;
use crate::social::model::payload::Payload;
use crate::social::model::post::PostId;
use crate::social::model::record::{RecordKey, Value, key_of};
use gaggle_base::error::Refusal;
use gaggle_base::id::RequestId;

/// Plans the command with this id.
pub(crate) fn plan(sender: Sender<'_>, id: &RequestId, received: &Received) -> Result<Plan, Refusal> {
    let mut plan = Plan::new(id.clone());
    match received {
        Received::Actor(draft) => accounts::store(sender, &mut plan, draft)?,
        Received::Post(draft) => posts::store(sender, &mut plan, draft),
        Received::Delete(uri) => posts::delete(sender, &mut plan, key_of(uri)),
        Received::Toggle(uri, toggle) => turn_on(sender, &mut plan, uri, toggle),
        Received::Undo(uri, toggle) => {
            if let Some(toggle) = toggle.clone().or_else(|| stored_toggle(sender, uri)) {
                // The first step keeps a late original out. The second wins if another host has taken that already.
                plan.push_as(id_of("ap", uri), set(&toggle, Value::Off), Condition::UnlessDone);
                plan.push_as(id_of("undo", uri), set(&toggle, Value::Off), Condition::UnlessDone);
            } else {
                // The original has not arrived. A write without an effect takes its id.
                let op = Operation::set_account(Collection::FollowActivity, name(sender.user), Value::Off);
                plan.push_as(id_of("ap", uri), op, Condition::UnlessDone);
            }
        }
        Received::Accept(follower) => {
            // A request that this host does not know is an error, because another host may.
            plan.push_derived(Operation::approve_follower(name(*follower)), Condition::Always);
        }
        Received::Reject(follower) => {
            plan.push_derived(Operation::RemoveFollower(name(*follower)), Condition::UnlessDone)
        }
        Received::Vote(uri, post, option) => {
            plan.push_as(id_of("ap", uri), posts::vote(sender, post, option)?, Condition::UnlessDone);
        }
        Received::Report(uri, report) => {
            let op = Operation::set(Collection::Report, RecordKey::Id(key_of(uri)), Value::of(report));
            plan.push_as(id_of("ap", uri), op, Condition::Always);
        }
        Received::Pins(pinned) => posts::pin(sender, &mut plan, pinned),
    }
    Ok(plan)
}

fn set(toggle: &Toggle, value: Value) -> Operation {
    match toggle {
        Toggle::Follow(user) => Operation::set_account(Collection::Follow, name(*user), value),
        Toggle::Block(user) => Operation::set_account(Collection::Block, name(*user), value),
        Toggle::Like(post) => Operation::set_post(Collection::Like, post.clone(), value),
        Toggle::Boost(post) => Operation::set_post(Collection::Boost, post.clone(), value),
    }
}

fn turn_on(sender: Sender<'_>, plan: &mut Plan, uri: &str, toggle: &Toggle) {
    let is_stored = |purpose| RequestRow::<Payload>::get(sender.view.rows, sender.user, &id_of(purpose, uri)).is_some();
    plan.push_as(id_of("ap", uri), set(toggle, Value::On), Condition::UnlessDone);
    match toggle {
        // Each write of this is accepted again: a server repeats a follow if it has lost the response. A late repeat of one
        // that is undone must not replace the URI of the next.
        Toggle::Follow(user) if !is_stored("undo") => {
            let op = Operation::set_account(Collection::FollowActivity, name(*user), Value::of(&uri));
            plan.push_derived(op, Condition::Always);
        }
        // The other server has ended the follows in both directions.
        Toggle::Block(user) if !is_stored("ap") => {
            plan.push_derived(Operation::RemoveFollower(name(*user)), Condition::UnlessDone);
            if sender.view.is_on(sender.user, Collection::Follow, &RecordKey::Account(*user)) {
                plan.push_derived(Operation::unfollow(name(*user)), Condition::UnlessDone);
            }
        }
        Toggle::Follow(_) | Toggle::Block(_) | Toggle::Like(_) | Toggle::Boost(_) => {}
    }
}

/// The toggle that the activity with this URI has turned on.
fn stored_toggle(sender: Sender<'_>, uri: &str) -> Option<Toggle> {
    let row = RequestRow::<Payload>::get(sender.view.rows, sender.user, &id_of("ap", uri))?;
    let key = row.subject.get(1..)?;
    let user = keys::parse_user(key.get(..keys::USER)?)?;
    let post = || {
        let request = std::str::from_utf8(key[keys::USER..].strip_suffix(&[0])?).ok()?.parse().ok()?;
        Some(PostId { author: user, request })
    };
    let toggles = [
        (Collection::Follow, Some(Toggle::Follow(user))),
        (Collection::Block, Some(Toggle::Block(user))),
        (Collection::Like, post().map(Toggle::Like)),
        (Collection::Boost, post().map(Toggle::Boost)),
    ];
    let collection: Collection = rows::decode_first(&row.subject)?;
    toggles.into_iter().find(|(of, _)| *of == collection)?.1
}
