//! Selects the posts that an account's [`Policy`] deletes. A job then sends ordinary deletes, which federate as usual.

mod exceptions;
#[cfg(test)]
mod tests;

use crate::replica::keys;
use crate::replica::rows::{self, Table, Walk};
use crate::social::auth::invites;
use crate::social::declaration::prelude::*;
use crate::social::tables::calendar;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::records::RecordRow;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use crate::social::viewer::Viewer;
use crate::social::{dates, moderation};
use exceptions::WholePost;
use gaggle_base::error::ErrorCode;
use gaggle_base::time::{DAY, Hlc, Wall, micros};
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::auto_delete::{AutoDeleteQuery, Expired, Policy};

/// The most posts, or accounts, that one query covers.
const SCAN_MAX: usize = 1_000;
/// Ten years.
const DAYS_MAX: u32 = 3_650;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::AutoDelete, Own, typed::<Policy>(), Owner(ANY), Local, WithOwner)
        .flags(&[Listed, NoText])
        .admission(admit),
    declare(Collection::AutoDeleteClock, Id, typed::<Wall>(), Operators, Cluster, WithSite).flags(&[NoText]),
];

fn admit(_: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let Some(Policy { days, min_likes, min_boosts, .. }) = record.value.get() else { return Ok(()) };
    if !(1..=DAYS_MAX).contains(&days) {
        return Err(bad_request(format!("The age must be between 1 and {DAYS_MAX} days")));
    }
    if [min_likes, min_boosts].contains(&Some(0)) {
        return Err(bad_request("The number of likes or boosts that keeps a post must be at least 1"));
    }
    Ok(())
}

/// The job that an entry causes: when a policy is saved, when its delay ends, and whenever its clock enters another day.
pub(crate) fn job(view: View<'_>, entry: &Entry) -> Option<Job> {
    let Payload::Record(Record { collection, key, value, .. }) = &entry.payload else { return None };
    let user = match (collection, key) {
        (Collection::AutoDelete, _) if *value != Value::Off => entry.user,
        (Collection::AutoDeleteClock, &RecordKey::Id(user)) => {
            let (policy, _) = policy(view, user)?;
            let day = |value: &Value| value.get::<Wall>().map(|time| (time.0 / micros(DAY), policy.waits_until(time)));
            let before = view.record_before(entry.user, *collection, key, Some(entry.timestamp()));
            (before.and_then(|(_, row)| day(&row.record.value)) != day(value)).then_some(user)?
        }
        (_, _) => return None,
    };
    Some(Job::new(Task::AutoDelete(user, entry.hlc, Hlc::ZERO), dates::of(view.rows, entry.hlc)))
}

/// Evaluates a query. It includes the writes that readers do not see yet, because a new pin must already count.
pub(crate) fn read(view: View<'_>, caller: UserId, query: &AutoDeleteQuery) -> Result<QueryResponse, Refusal> {
    if caller != operator_id() {
        return Err(Refusal::new(ErrorCode::NotOperator, "only processes of the cluster may run jobs"));
    }
    Ok(QueryResponse::Value(match *query {
        AutoDeleteQuery::Clocks(after) => Value::of(&clocks(view.unbounded(), after)),
        AutoDeleteQuery::Expired(user, from, now) => Value::of(&expired(view.unbounded(), user, from, now)),
        AutoDeleteQuery::Preview(user, from, ref policy) => {
            Value::of(&select(view.unbounded(), user, from, policy, policy.saved))
        }
    }))
}

/// An account's policy, and the time of its clock. Saving a policy restarts the clock, and a lockout ends it.
fn policy(view: View<'_>, user: UserId) -> Option<(Policy, Wall)> {
    moderation::check_not_deleted(view.rows, user).ok()?;
    let (saved, _) = view.record(user, Collection::AutoDelete, &RecordKey::Own)?;
    let policy: Policy = invites::credential(view.rows, user, Collection::AutoDelete).get()?;
    let tick = view.record(operator_id(), Collection::AutoDeleteClock, &RecordKey::Id(user));
    let time = tick.filter(|(at, _)| *at > saved).and_then(|(_, row)| row.record.value.get()).unwrap_or(Wall(0));
    let start = policy.delay.map_or(policy.saved, |delay| delay.saved);
    Some((policy, time.max(start)))
}

fn clocks(view: View<'_>, after: Option<UserId>) -> Vec<(UserId, Wall)> {
    let prefix = RecordKey::Own.subject(Collection::AutoDelete);
    let mut found = Vec::new();
    let from = after.map_or_else(|| prefix.clone(), |user| keys::end(&[&prefix[..], &user.0].concat()));
    view.rows.ascend(Table::SettingsBySubject, &from, &keys::end(&prefix), &mut |key, _| {
        let user = key.get(prefix.len()..).and_then(keys::parse_user);
        found.extend(user.and_then(|user| Some((user, policy(view, user)?.1))));
        if found.len() < SCAN_MAX { Walk::On } else { Walk::Stop }
    });
    found
}

fn expired(view: View<'_>, user: UserId, from: Hlc, now: Wall) -> Expired {
    let Some((policy, time)) = policy(view, user) else { return Expired::default() };
    if policy.waits_until(time.min(now)).is_some() || moderation::is_suspended(view.rows, user) {
        return Expired::default();
    }
    select(view, user, from, &policy, time.min(now))
}

/// What a policy removes at the time `now`, among the next posts and boosts.
fn select(view: View<'_>, user: UserId, from: Hlc, policy: &Policy, now: Wall) -> Expired {
    let cutoff = Wall(now.0.saturating_sub(micros(DAY).saturating_mul(policy.days.into())));
    let viewer = Viewer::new(view, user);
    let mut calendar = calendar::load(view.rows);
    // A clock that was behind has made posts look old.
    calendar.0.retain(|correction| correction.is_retroactive);
    let mut items = Merged::rising(view, &[Source::all(Topic::By(user))], from).peekable();
    let mut found = Expired::default();
    let mut scanned = 0;
    while let Some(item) = items.next_if(|item| calendar.date(item.timestamp.hlc) < cutoff) {
        if scanned >= SCAN_MAX || found.posts.len() + found.boosts.len() >= limits::COMMAND_ITEMS_MAX {
            found.next = Some(item.timestamp.hlc);
            break;
        }
        scanned += 1;
        if item.kind != Kind::Post {
            found.boosts.extend(current_boost(view, &item));
        } else if let Some(mut post) = WholePost::starting_at(&viewer, &item) {
            while items.next_if(|next| post.try_add(&viewer, next)).is_some() {
                scanned += 1;
            }
            found.posts.extend(post.unless_kept(view, policy));
        }
    }
    found
}

/// The post that an item boosts, unless the boost was undone or repeated since.
fn current_boost(view: View<'_>, item: &Item) -> Option<PostId> {
    let key = rows::decode::<RecordRow>(&item.row(view.rows)?)?.record.key;
    let (at, last) = view.record(item.user, Collection::Boost, &key)?;
    let RecordKey::Post(post) = key else { return None };
    (at == item.timestamp && last.is_on()).then_some(post)
}
