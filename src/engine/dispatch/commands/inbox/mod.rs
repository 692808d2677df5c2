//! Turns an activity of a remote account into ordinary operations of that account (P14).
//!
//! The id of a step derives from the URI of its activity or object, not from the command's id. So an activity that
//! arrives twice, at two gateways or on both sides of a partition has one effect. A delete that overtakes its post takes
//! that post's id first. An undo is only stored, and [`settle`](crate::social::federation::settle) gives it its effect.
//! The tests in `social/federation` cover all orders.

mod accounts;
mod consent;
mod posts;
mod steps;

use std::convert::Infallible;

pub(crate) use steps::Sender;
use steps::{marker, name, update};

use crate::replica::rows;
use crate::social::context::bad_request;
use crate::social::federation::arrivals::{Arrivals, Form};
use crate::social::moderation;
use crate::social::tables::{names, records};
use crate::social::viewer::consent::quote_with_stamp;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::activity_id::Purpose;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Received, Toggle, is_of_gaggle};
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value, key_of};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::planner::plan::{Condition, Plan};

/// Plans the command with this id.
pub(crate) fn plan(sender: Sender<'_>, id: &RequestId, received: &Received) -> Result<Plan, Refusal> {
    // The gateway has found the account a moment ago. Its server must retry, so that it is fetched again.
    if !matches!(received, Received::Actor(_)) && names::registration(sender.view.rows, sender.user).is_none() {
        return Err(Refusal::new(ErrorCode::Busy, "this account has just expired: try again"));
    }
    let mut plan = Plan::new(id.clone());
    match received {
        Received::Actor(draft) => accounts::store(sender, &mut plan, draft)?,
        Received::Post(draft) => posts::store(sender, &mut plan, draft),
        Received::Delete(uri) => match quote_with_stamp(sender.view, sender.user, uri) {
            Some(quote) => consent::revoke(sender, &mut plan, &quote),
            None => posts::delete(sender, &mut plan, key_of(uri)),
        },
        Received::Missing(uri) => match quote_with_stamp(sender.view, sender.user, uri) {
            Some(quote) => consent::remove_stamp(sender, &mut plan, &quote),
            None => posts::hide(sender, &mut plan, key_of(uri)),
        },
        Received::Toggle(uri, toggle) => {
            prepare(sender, &mut plan, toggle);
            turn_on(sender, &mut plan, uri, toggle)?;
        }
        Received::PrivateBoost(uri, post) => boost(sender, &mut plan, uri, post, Visibility::Private)?,
        Received::UnlistedBoost(uri, post) => boost(sender, &mut plan, uri, post, Visibility::Unlisted)?,
        Received::Approve(post, interaction, stamp) => consent::approve(sender, &mut plan, post, *interaction, stamp),
        Received::RejectQuote(quote) => consent::revoke(sender, &mut plan, quote),
        Received::Return(_) => return Err(bad_request("an account can only restore itself")),
        Received::Undo(uri, toggle) => undo(sender, &mut plan, uri, toggle.as_ref()),
        Received::Accept(follower) if is_excess_approval(sender, *follower) => return Err(too_many_decisions()),
        Received::Reject(follower) if is_excess_rejection(sender, *follower) => return Err(too_many_decisions()),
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

/// Whether an approval changes nothing here, and is one too many to be stored for a request that only an unreachable
/// host may have.
fn is_excess_approval(Sender { view, user, is_cut_off, .. }: Sender<'_>, follower: UserId) -> bool {
    let subject = RecordKey::Account(follower).subject(Collection::FollowApproval);
    let are_all_later = |requested| {
        let writes = records::newest_writes(view.rows, user, &subject, limits::ACT_REPEATS_MAX);
        writes.iter().filter(|(at, _)| *at > requested).count() == limits::ACT_REPEATS_MAX
    };
    is_cut_off && view.on_since(follower, Collection::Follow, &RecordKey::Account(user)).is_some_and(are_all_later)
}

/// [`is_excess_approval`] for the end of a follow.
fn is_excess_rejection(Sender { view, user, is_cut_off, .. }: Sender<'_>, follower: UserId) -> bool {
    let subject = RecordKey::Account(user).subject(Collection::Follow);
    let writes = || records::newest_writes(view.rows, follower, &subject, limits::ACT_REPEATS_MAX);
    is_cut_off && writes().iter().filter(|(_, write)| !write.is_on()).count() == limits::ACT_REPEATS_MAX
}

/// The gateway makes the other server retry, so the decision is not lost.
fn too_many_decisions() -> Refusal {
    Refusal::new(ErrorCode::NotJoined, "no request waits for this decision, unless an unreachable host has one")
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

/// Writes the records that qualify a new follow or boost. They come first, so that no host has the toggle without them.
fn prepare(sender: Sender<'_>, plan: &mut Plan, toggle: &Toggle) {
    let Sender { view, user, .. } = sender;
    let (collection, key) = record(toggle);
    match toggle {
        Toggle::Follow(_) if !view.is_on(user, collection, &key) => {
            let value = if moderation::is_silenced(view.rows, user) { Value::On } else { Value::Off };
            update(sender, plan, Collection::ScreenedFollow, key, value);
        }
        Toggle::Boost(post) => restrict_boost(sender, plan, post, Value::Off),
        Toggle::Follow(_) | Toggle::Block(_) | Toggle::Like(_) => {}
    }
}

/// Stores a boost that is not public.
fn boost(sender: Sender<'_>, plan: &mut Plan, uri: &str, post: &PostId, visibility: Visibility) -> Result<(), Refusal> {
    restrict_boost(sender, plan, post, visibility.boost_value());
    turn_on(sender, plan, uri, &Toggle::Boost(post.clone()))
}

/// Sets the visibility of a new boost. One that is in effect is never widened, because the activity may be a late retry.
fn restrict_boost(sender: Sender<'_>, plan: &mut Plan, post: &PostId, value: Value) {
    let key = RecordKey::Post(post.clone());
    if Visibility::of_boost(&value).is_some_and(Visibility::is_restricted)
        || !sender.view.is_on(sender.user, Collection::Boost, &key)
    {
        update(sender, plan, Collection::BoostVisibility, key, value);
    }
}

fn turn_on(sender: Sender<'_>, plan: &mut Plan, uri: &str, toggle: &Toggle) -> Result<(), Refusal> {
    let Sender { view, user, now, .. } = sender;
    let (collection, target) = record(toggle);
    let arrivals = Arrivals::load(view.rows, user, key_of(uri));
    let known = arrivals.of(Purpose::Activity).len();
    let on_at = view.record(user, collection, &target).filter(|(_, last)| last.is_on()).map(|(at, _)| at.hlc);
    let is_renewal = on_at.is_none() && arrivals.may_renew(uri, collection, now);
    // Repeats of what is on leave space for those that follow an undo.
    let is_retry =
        (arrivals.is_retry(now) && !is_renewal) || (on_at.is_some() && known >= limits::ACTIVITY_REPEATS_MAX / 2);
    if arrivals.has_other_toggle(Purpose::Activity, &target.subject(collection)) {
        return Err(bad_request("the id of this activity was used for another object"));
    }
    if known >= limits::ACTIVITY_REPEATS_MAX && !is_retry {
        return Err(bad_request("the id of this activity was used too often"));
    }
    let mut store = |value: Option<Value>| {
        let last = arrivals.last_id(Purpose::Activity).filter(|_| is_retry);
        let (form, op) = value.map_or_else(|| (Form::Marker, marker(user)), |value| (Form::Write, set(toggle, value)));
        plan.push_as(last.unwrap_or_else(|| arrivals.next_id(Purpose::Activity, form)), op, Condition::UnlessDone);
    };
    if arrivals.is_undone_for_good() || ((known == 0 || is_retry) && arrivals.is_undone(now)) {
        // This may have repeated the follow that held when its undo arrived.
        let ends_follow = collection == Collection::Follow && on_at.is_some() && on_at < arrivals.last_undo();
        store(ends_follow.then_some(Value::Off));
        return Ok(());
    }
    let writes = || records::newest_writes(view.rows, user, &target.subject(collection), limits::TOGGLE_REPEATS_MAX);
    let is_excess = known == 0
        && on_at.is_some()
        && writes().iter().filter(|(_, write)| write.is_on()).count() == limits::TOGGLE_REPEATS_MAX;
    if !is_excess {
        // One write per id is enough. But the other side of a partition may have an undo, so the arrival is stored.
        store((known == 0 || on_at.is_none()).then_some(Value::On));
    }
    match toggle {
        // Each write of this is accepted again: a server repeats a follow if it has lost the response.
        Toggle::Follow(followee) => {
            let op = Operation::set_account(Collection::FollowActivity, name(*followee), Value::of(&uri));
            match is_excess {
                // It doubles as the marker, which leads from an undo to the follow.
                true => plan.push_as(arrivals.next_id(Purpose::Activity, Form::Marker), op, Condition::Always),
                false => plan.push_erasable(op, Condition::Always),
            }
        }
        // The other server has ended the follows in both directions.
        Toggle::Block(blocked) if !is_retry => {
            if !is_excess_rejection(sender, *blocked) {
                plan.push_derived(Operation::RemoveFollower(name(*blocked)), Condition::UnlessDone);
            }
            if view.is_on(user, Collection::Follow, &target) {
                plan.push_derived(Operation::unfollow(name(*blocked)), Condition::UnlessDone);
            }
        }
        Toggle::Block(_) | Toggle::Like(_) | Toggle::Boost(_) => {}
    }
    Ok(())
}

/// Stores the undo of the activity with this URI. If that activity is unknown, the toggle that the undo names goes off.
fn undo(Sender { view, user, .. }: Sender<'_>, plan: &mut Plan, uri: &str, toggle: Option<&Toggle>) {
    let key = key_of(uri);
    let arrivals = Arrivals::load(view.rows, user, key);
    // Its repeat must not end a newer toggle. An undone follow is the exception, because a `Reject` reports that.
    let is_repeat = is_of_gaggle(uri) && arrivals.last_undo().is_some();
    let toggle = toggle.filter(|toggle| !is_repeat || matches!(toggle, Toggle::Follow(_)));
    let id = |form| {
        let last = arrivals.last_id(Purpose::Undo).filter(|_| !arrivals.takes_undo());
        last.unwrap_or_else(|| arrivals.next_id(Purpose::Undo, form))
    };
    let Some(toggle) = toggle.filter(|_| arrivals.of(Purpose::Activity).is_empty()) else {
        return plan.push_as(id(Form::Marker), marker(user), Condition::UnlessDone);
    };
    let (collection, target) = record(toggle);
    let subject = target.subject(collection);
    // A server that does not remember its activity's id may name the same one in every undo.
    let id = if arrivals.has_other_toggle(Purpose::Undo, &subject) || !arrivals.takes_undo() {
        let last_on = view.record(user, collection, &target).filter(|(_, last)| last.is_on());
        Purpose::Undo.id(key_of(rows::encode(&(key, subject, last_on.map(|(at, _)| at)))))
    } else {
        id(Form::Write)
    };
    plan.push_as(id, set(toggle, Value::Off), Condition::UnlessDone);
}
