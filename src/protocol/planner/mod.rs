//! Turns a command into the operations that it stands for.
//!
//! Planning reads only through [`Facts`], so the same rules run in a primary's transaction and in a client whose primary
//! cannot plan a command. Each step then passes the ordinary admission.
//!
//! The main step has the request's id. Every other step's id derives from that and from the key that it writes. A retry
//! at any host therefore finds the stored steps, and adds the rest. It does not complete a block or a scheduled post
//! that the user has undone since.

pub mod audience;
mod boosts;
mod deletion;
pub mod plan;
mod posts;
mod settings;
mod staff;

use plan::{Condition, Facts, Plan};

use crate::model::collection::Collection;
use crate::model::record::Value;
use crate::model::requests::command::{Action, PostRef};
use crate::model::requests::operation::Operation;
use crate::model::requests::query::{PostsQuery, Query, Timeline};
use crate::rejection::bad_request;
use gaggle_base::error::Refusal;
use gaggle_base::id::RequestId;
use gaggle_base::limits;

/// Plans the command with this id.
pub fn plan(facts: &mut dyn Facts, id: &RequestId, action: &Action) -> Result<Plan, Refusal> {
    let mut plan = Plan::new(id.clone());
    match action {
        Action::Operations(ops) if action.is_sign_up() => ops.iter().for_each(|op| plan.push_login(op.clone())),
        Action::Operations(ops) => write(facts, &mut plan, ops)?,
        Action::UpdateProfile(update) => {
            check_count(update.preferences.len())?;
            write(facts, &mut plan, &update.ops)?;
            settings::update_profile(facts, &mut plan, update)?;
        }
        Action::UpdateFilter(update, rules) => {
            settings::update_filter(facts, &mut plan, update)?;
            write(facts, &mut plan, rules)?;
        }
        Action::Publish(draft) => posts::publish(facts, &mut plan, draft)?,
        Action::Schedule(draft, at) => posts::schedule(facts, &mut plan, draft, *at)?,
        Action::Edit(revision, media, quotes, replies) => {
            posts::edit(facts, &mut plan, revision, media, *quotes, *replies)?;
        }
        Action::Vote(post, scope, choices) => {
            let target = posts::returned(facts, &mut plan, post, *scope)?;
            plan.push(posts::vote(target, choices)?, Condition::UnlessDone);
        }
        Action::Mark(post, scope, collection, value) => {
            let target = posts::returned(facts, &mut plan, post, *scope)?;
            write(facts, &mut plan, &[Operation::set_post(*collection, target.id, value.clone())])?;
        }
        Action::Boost(post, scope, visibility) => {
            let target = posts::returned(facts, &mut plan, post, *scope)?;
            boosts::prepare(facts, &mut plan, &target, *visibility)?;
            plan.outcome.query = Some(Query::Posts(PostsQuery::newest(Timeline::OwnBoost(target.id.clone()), 1)));
            plan.push(Operation::set_post(Collection::Boost, target.id, Value::On), Condition::UnlessDone);
        }
        Action::Share(post, scope) => posts::share(facts, &mut plan, post, *scope)?,
        Action::Block(name) => {
            let [block, unfollow] = Operation::block(name);
            plan.push(block, Condition::UnlessDone);
            plan.push(unfollow, Condition::WhileFirstHolds);
        }
        Action::MarkRead { home, notifications } => settings::mark_read(facts, &mut plan, *home, *notifications)?,
        Action::Moderate(events, ops) => {
            check_count(events.len())?;
            check_operations(ops)?;
            staff::moderate(&mut plan, events, ops);
        }
        Action::DeleteAccount => deletion::next_batch(facts, &mut plan)?,
        // Only a primary plans these, on its rows.
        Action::Receive(_)
        | Action::AdvanceBulk(_)
        | Action::EndFollows(..)
        | Action::ExpireRemote(..)
        | Action::TakeOver(..)
        | Action::CheckpointInbox(_) => {
            return Err(bad_request("only a primary can plan this command"));
        }
    }
    Ok(plan)
}

fn write(facts: &mut dyn Facts, plan: &mut Plan, ops: &[Operation]) -> Result<(), Refusal> {
    check_operations(ops)?;
    let sets_visibility =
        |op: &Operation| matches!(op, Operation::Record(one) if one.collection == Collection::BoostVisibility);
    for op in ops {
        // Admission rejects the boost of an unknown post.
        if let Some(post) = op.boosted()
            && !ops.iter().any(sets_visibility)
            && let Some(target) = facts.post(&PostRef::Permanent(post.clone()))?
        {
            boosts::prepare_record(facts, plan, &target)?;
        }
        plan.push(op.clone(), Condition::UnlessDone);
    }
    posts::end_used_uploads(facts, plan)
}

fn check_count(count: usize) -> Result<(), Refusal> {
    let max = limits::COMMAND_ITEMS_MAX;
    if count <= max { Ok(()) } else { Err(bad_request(format!("a request may have up to {max} operations"))) }
}

/// Logins have rate limits and request ids of their own, which a command would bypass.
fn check_operations(ops: &[Operation]) -> Result<(), Refusal> {
    if ops.iter().any(|op| matches!(op, Operation::Register(_)) || op.presents_code()) {
        return Err(bad_request("a login cannot be combined with other operations: send it alone"));
    }
    check_count(ops.len())
}
