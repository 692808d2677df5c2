//! Fills the outbox (P14).
//!
//! An activity is a record in the transaction of the write that causes it, so it is exactly as durable as that write.
//! It stays until a gateway removes it. A cursor in the log would lose it when the log is truncated, and a cursor in time
//! would skip what a merge or a repair brings late.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use super::corrections::{self, Written};
use super::present::{self, History};
use super::reach;
use crate::replica::commit::Commit;
use crate::replica::entry::EntryError;
use crate::replica::request_age;
use crate::replica::rows::{self, Rows};
use crate::social::context::{Context, Intent};
use crate::social::posts::federated;
use crate::social::posts::withdrawal;
use crate::social::tables::follows::Follows;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::{names, records, remote};
use crate::social::viewer::consent;
use gaggle_base::id::{EntryId, RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, Outgoing, Toggle};
use gaggle_protocol::model::job::ScheduledPost;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Extent, Post, PostId, Revision, Visibility};
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::remote::Migration;
use gaggle_protocol::model::users::admin::Report;

/// An entry that takes longer to arrive suggests that replication was interrupted.
const REPLICATION_DELAY: Duration = Duration::from_secs(1);

/// The collections that an actor document shows.
const PROFILE: [Collection; 9] = [
    Collection::DisplayName,
    Collection::About,
    Collection::Avatar,
    Collection::Header,
    Collection::Preferences,
    Collection::ProfileExtras,
    Collection::SearchOptOut,
    Collection::WebVisibility,
    Collection::Locked,
];

/// The activities of an admitted write, which `owner` makes under the id `id`. The last one may need to read its effect.
pub(crate) fn activities(cx: Context<'_>, owner: UserId, id: &RequestId, payload: &Payload) -> Vec<Outgoing> {
    match payload {
        _ if cx.is_import() => Vec::new(),
        Payload::Post(post) => publication(cx, &PostId { author: owner, request: id.clone() }, post),
        Payload::Revision(Revision { post: id, change, .. }) => match stored(cx.rows, id) {
            None => Vec::new(),
            Some(before) if change.is_delete() => {
                Vec::from_iter(about(cx, owner, &before, Activity::Delete(id.clone())))
            }
            Some(before) if before.extension.federated.is_none() => publication(cx, id, &before.revised(change)),
            Some(before) => Vec::from_iter(about(cx, owner, &before.revised(change), Activity::Update(id.clone()))),
        },
        Payload::Record(record) if record.collection == Collection::ScheduledPost => {
            Vec::from_iter(withdrawn(cx, record))
        }
        // Federation may be off for a while. What other servers already have must still be corrected afterwards.
        Payload::Record(record)
            if is_sent(record.collection) && records::is_in_use(cx.rows, Collection::RemoteHandle) =>
        {
            of_record(cx, owner, record)
        }
        Payload::Record(_) | Payload::Register(_) | Payload::Trim(_) => Vec::new(),
    }
}

/// The operators' request that stores one of an entry's activities. Its key starts with the entry's timestamp, so that
/// they are sent in order.
pub(crate) fn record(entry: EntryId, at: Hlc, index: u32, outgoing: &Outgoing) -> (RequestId, Payload) {
    let mut key = key_of(rows::encode(&entry));
    key.0[..8].copy_from_slice(&at.0.to_be_bytes());
    key.0[8..12].copy_from_slice(&index.to_be_bytes());
    let key = outgoing.own_key().unwrap_or(key);
    let record = Record { collection: Collection::Outbox, key: RecordKey::Id(key), value: Value::of(outgoing) };
    (request_age::timed(outgoing.written, key_of(key.0)), Payload::Record(record))
}

fn is_sent(collection: Collection) -> bool {
    use Collection::{
        Block, Boost, Follow, FollowActivity, FollowApproval, Like, Migration, Pin, PollEnd, Remove, Suspend, Vote,
    };
    matches!(collection, Follow | Block | Like | Boost | Pin | Vote | PollEnd | Remove | Suspend)
        || matches!(collection, FollowActivity | FollowApproval | Migration | Collection::ForwardedReport)
        || matches!(collection, Collection::QuotePolicy | Collection::QuoteRevocation | Collection::Stamps)
        || collection == Collection::ReplyPolicy
        || PROFILE.contains(&collection)
}

fn stored(rows: &dyn Rows, post: &PostId) -> Option<Post> {
    PostRow::decode(&posts::find(rows, post)?.1)?.into_post()
}

fn new(cx: Context<'_>, actor: UserId, activity: Activity, to: impl IntoIterator<Item = UserId>) -> Outgoing {
    let to = to.into_iter().collect::<BTreeSet<_>>().into_iter().filter(|user| names::is_remote(cx.rows, *user));
    Outgoing::new(actor, activity, to.collect(), cx.wall)
}

/// The activity if it addresses a remote account.
fn addressed(outgoing: Outgoing) -> Option<Outgoing> {
    (!outgoing.to.is_empty()).then_some(outgoing)
}

/// The activity with its whole [reach], unless nobody could get it.
fn broadcast(cx: Context<'_>, outgoing: Outgoing) -> Option<Outgoing> {
    has_readers(cx.rows, &outgoing).then_some(Outgoing { to_followers: true, ..outgoing })
}

fn has_readers(rows: &dyn Rows, Outgoing { actor, activity, to, .. }: &Outgoing) -> bool {
    let has_accounts = match matches!(activity, Activity::Create(_) | Activity::Toggle(..) | Activity::Pin(_)) {
        true => records::has_owner(rows, Collection::Follow, &RecordKey::Account(*actor)),
        false => records::is_in_use(rows, Collection::RemoteHandle),
    };
    !to.is_empty() || has_accounts || reach::publishing_relays(rows).next().is_some()
}

/// An activity for all who may read a local post, if that is federated.
fn about(cx: Context<'_>, actor: UserId, post: &Post, activity: Activity) -> Option<Outgoing> {
    let federated = post.extension.federated.as_ref().filter(|federated| federated.remote.is_none())?;
    let to: Vec<UserId> = match &post.extension.restriction {
        Some(restriction) => restriction.recipients.clone(),
        None => {
            let authors = post.reply_to.iter().chain(&post.extension.quote).map(|other| other.author);
            let earlier = if let Activity::Update(id) | Activity::Delete(id) = &activity {
                ever_mentioned(cx.rows, id)
            } else {
                Vec::new()
            };
            authors.chain(federated.mentions.iter().copied()).chain(earlier).collect()
        }
    };
    let visibility = matches!(activity, Activity::Delete(_)).then(|| post.visibility());
    let outgoing = Outgoing { visibility, ..new(cx, actor, activity, to) };
    if post.visibility() == Visibility::Direct { addressed(outgoing) } else { broadcast(cx, outgoing) }
}

/// The activities with which a post first leaves the site.
fn publication(cx: Context<'_>, id: &PostId, post: &Post) -> Vec<Outgoing> {
    let may_ask = post.extension.federated.is_some() && !post.extension.is_remote();
    let quoted =
        post.extension.quote.as_ref().filter(|quoted| may_ask && consent::takes_quote_requests(cx.rows, quoted));
    let request =
        quoted.and_then(|quoted| addressed(new(cx, id.author, Activity::QuoteRequest(id.clone()), [quoted.author])));
    let create = about(cx, id.author, post, Activity::Create(id.clone()));
    // Another Gaggle lets the quoted author read a followers-only quote only if that arrives in the request.
    let all = if post.visibility() == Visibility::Private { [request, create] } else { [create, request] };
    all.into_iter().flatten().collect()
}

/// The update of a poll's counts at the end of the current period, unless an earlier vote has caused it.
fn poll_counts(cx: Context<'_>, id: &PostId) -> Option<Outgoing> {
    let shows_counts = |post: &Post| post.extension.poll.as_ref().is_some_and(|poll| !poll.hide_totals);
    let post = stored(cx.rows, id).filter(shows_counts)?;
    let written = Wall((cx.wall.0 + 1).next_multiple_of(micros(limits::POLL_UPDATE_PERIOD)));
    let outgoing = Outgoing { written, ..about(cx, id.author, &post, Activity::PollCounts(id.clone()))? };
    records::last(cx.rows, operator_id(), Collection::Outbox, &RecordKey::Id(outgoing.own_key()?))
        .is_none()
        .then_some(outgoing)
}

/// The deletion of a quote's stamp.
fn revocation(cx: Context<'_>, id: &PostId) -> Option<Outgoing> {
    let post = stored(cx.rows, id)?;
    let activity = Activity::RevokeQuote(id.clone());
    if post.extension.is_remote() {
        broadcast(cx, new(cx, cx.user, activity, [id.author]))
    } else {
        about(cx, cx.user, &post, activity)
    }
}

/// The accounts that any stored version of a post mentions, up to the limit for one version.
fn ever_mentioned(rows: &dyn Rows, post: &PostId) -> Vec<UserId> {
    let Some(row) = posts::request(rows, post).map(|row| row.with_payload(rows, post.author)) else {
        return Vec::new();
    };
    let edits = row.revisions.iter().filter_map(|known| known.change.federated.as_deref());
    let versions = row.payload.iter().filter_map(Payload::federated).chain(edits);
    let all: BTreeSet<UserId> = versions.flat_map(|version| version.mentions.iter().copied()).collect();
    all.into_iter().take(limits::POST_TOPICS_MAX).collect()
}

/// The delete of a scheduled post that is cancelled or moved, in case an unreachable host publishes it all the same.
fn withdrawn(cx: Context<'_>, record: &Record) -> Option<Outgoing> {
    let id =
        withdrawal::withdrawn_post(cx, record).filter(|_| cx.rules.is_cut_off && remote::is_federating(cx.rows))?;
    let post = cx.view().value(cx.user, record.collection, &record.key).get::<ScheduledPost>()?.post;
    let others = post.reply_to.iter().chain(&post.quote).map(|other| other.author);
    let outgoing = new(cx, cx.user, Activity::Delete(id), others.chain(federated::mentioned_by(cx.rows, &post)));
    let visibility = Some(post.visibility.unwrap_or(Visibility::Direct));
    let outgoing = Outgoing { visibility, ..outgoing };
    match post.visibility {
        _ if post.extent() == Extent::Members => None,
        // Without a visibility, it replies to a restricted post.
        Some(Visibility::Direct) | None => addressed(outgoing),
        Some(Visibility::Public | Visibility::Unlisted | Visibility::Private) => broadcast(cx, outgoing),
    }
}

fn of_record(cx: Context<'_>, owner: UserId, record: &Record) -> Vec<Outgoing> {
    let Record { collection, key, value, .. } = record;
    let rows = cx.rows;
    let of_post =
        |id: &PostId, activity: fn(PostId) -> Activity| about(cx, id.author, &stored(rows, id)?, activity(id.clone()));
    let to = |activity, user| addressed(new(cx, owner, activity, [user]));
    let to_followers = |activity| broadcast(cx, new(cx, owner, activity, []));
    // Other servers have this value already, unless another host has sent them the opposite. That host may not count as
    // unreachable yet, so what decides who reads a post is always sent.
    let is_repeat = matches!(value, Value::On | Value::Off) && *value == cx.view().value(owner, *collection, key);
    let decides_audience = matches!(collection, Collection::Follow | Collection::Block | Collection::FollowApproval);
    if is_repeat && cx.intent == Intent::Act && !cx.rules.is_cut_off && !decides_audience {
        return Vec::new();
    }
    Vec::from_iter(match (collection, key, value) {
        // A removal is written in the follower's name.
        (Collection::Follow, RecordKey::Account(followee), Value::Off)
            if owner != cx.user && names::is_remote(rows, owner) =>
        {
            addressed(new(cx, *followee, Activity::Reject, [owner]))
        }
        (Collection::FollowActivity, RecordKey::Account(followee), _) => {
            let is_accepted = Follows::new(cx.view()).is_following(owner, *followee);
            is_accepted.then(|| new(cx, *followee, Activity::Accept, [owner]))
        }
        (Collection::Vote, RecordKey::Post(post), _) if !names::is_remote(rows, post.author) => poll_counts(cx, post),
        (Collection::Stamps | Collection::QuotePolicy | Collection::ReplyPolicy, RecordKey::Post(post), _) => {
            of_post(post, Activity::Update)
        }
        _ if names::is_remote(rows, owner) => None,
        (Collection::QuoteRevocation, RecordKey::Post(quote), Value::On) => revocation(cx, quote),
        (Collection::Follow | Collection::Block | Collection::Like | Collection::Boost, ..) => {
            return toggle(cx, owner, record);
        }
        (Collection::FollowApproval, RecordKey::Account(follower), _) => to(Activity::Accept, *follower),
        (Collection::ForwardedReport, RecordKey::Id(id), Value::On) => {
            let report = remote::value(rows, owner, Collection::Report, key).get::<Report>();
            report.and_then(|report| to(Activity::Report(*id), report.account))
        }
        (Collection::Vote, RecordKey::Post(post), _) => to(Activity::Vote(post.clone()), post.author),
        // Other servers read pins from a public collection.
        (Collection::Pin, RecordKey::Post(post), _) if posts::restriction(rows, post).is_none() => {
            of_post(post, if *value == Value::On { Activity::Pin } else { Activity::Unpin })
        }
        (Collection::PollEnd, RecordKey::Post(post), _) if post.author == owner => of_post(post, Activity::Update),
        (Collection::Remove, RecordKey::Post(post), Value::On) => of_post(post, Activity::Delete),
        (Collection::Suspend, ..) if record.deletes_account_of(owner) => to_followers(Activity::DeleteAccount),
        (Collection::Suspend, RecordKey::Account(user), _) => profile_update(rows, *user, cx.wall),
        (Collection::Migration, ..) => {
            let has_moved = value.get::<Migration>().is_some_and(|migration| migration.moved_to.is_some());
            let moved = to_followers(Activity::Move).filter(|_| has_moved);
            return to_followers(Activity::UpdateProfile).into_iter().chain(moved).collect();
        }
        (Collection::Locked, _, Value::Off) => {
            let follows = Follows::new(cx.view());
            let all = RecordKey::Account(owner);
            let requesters = records::owners(rows, &[Collection::Follow], &all).into_iter();
            let pending = requesters.filter(|follower| follows.is_pending(*follower, owner));
            let accepted = pending.filter_map(|follower| to(Activity::Accept, follower));
            return accepted.chain(to_followers(Activity::UpdateProfile)).collect();
        }
        (_, _, _) => PROFILE.contains(collection).then(|| to_followers(Activity::UpdateProfile)).flatten(),
    })
}

/// A toggle or its undoing. Both have the id of the write that turned it on, so that other servers can match them.
fn toggle(cx: Context<'_>, owner: UserId, record: &Record) -> Vec<Outgoing> {
    let id = key_of(cx.id.as_str());
    of_toggle(cx.rows, owner, record, cx.wall, |history| match record.value == Value::On {
        true => vec![history.turn_on(id)],
        // The other server has ended a follow, but a `Follow` that is still under way would begin it again there.
        false if owner != cx.user => history.undo_all(),
        false => history.turn_off(id),
    })
}

/// The chosen activities of a local account's toggle, if that concerns other servers.
fn of_toggle(
    rows: &dyn Rows,
    owner: UserId,
    record: &Record,
    now: Wall,
    choose: impl FnOnce(History<'_>) -> Vec<Activity>,
) -> Vec<Outgoing> {
    let Some((toggle, other)) = present::toggle_of(record) else { return Vec::new() };
    let to = Vec::from_iter(names::is_remote(rows, other).then_some(other));
    let to_followers = matches!(toggle, Toggle::Boost(_));
    let leaves =
        if let Toggle::Boost(post) = &toggle { remote::federated(rows, post).is_some() } else { !to.is_empty() };
    let all = if leaves { choose(History::load(rows, owner, &toggle)) } else { Vec::new() };
    let all = all.into_iter().map(|one| Outgoing { to_followers, ..Outgoing::new(owner, one, to.clone(), now) });
    all.filter(|outgoing| has_readers(rows, outgoing)).collect()
}

/// The change that an account may have missed, because another host served it a post at this timestamp.
fn missed_change(commit: &Commit<'_, Payload>, fetcher: UserId, record: &Record, at: Hlc) -> Option<Outgoing> {
    let RecordKey::Post(post) = &record.key else { return None };
    let new = |activity| Outgoing::new(post.author, activity, vec![fetcher], commit.wall);
    if present::is_gone(&commit.rows, post) {
        // A deleted post no longer says whether it was public.
        return Some(Outgoing { visibility: Some(Visibility::Unlisted), ..new(Activity::Delete(post.clone())) });
    }
    // An old edit had reached the other host, unless replication was interrupted. Then the fetch arrives late too.
    let is_recent = |at: Hlc| commit.wall.0.saturating_sub(at.wall().0) < micros(REPLICATION_DELAY);
    let row = posts::request(&commit.rows, post)?;
    let edit = &row.revisions.iter().max_by_key(|known| known.entry.hlc)?.entry;
    let is_own = Some(edit.origin) == commit.meta().origin;
    (is_own && (is_recent(edit.hlc) || !is_recent(at))).then(|| new(Activity::Update(post.clone())))
}

/// Queues the outcome of the contested toggles among these records. `held` is the vector before the merge.
pub(crate) fn after_merge(commit: &mut Commit<'_, Payload>, held: &VersionVector, written: &BTreeSet<Written>) {
    let is_fetch = |subject: &[u8]| Collection::of_key(subject) == Some(Collection::Fetched);
    for &(user, ref subject) in written {
        if !is_fetch(subject) && names::is_remote(&commit.rows, user) {
            continue;
        }
        let corrections = match &records::newest_writes(&commit.rows, user, subject, 2)[..] {
            [(at, last), ..] if is_fetch(subject) => Vec::from_iter(missed_change(commit, user, &last.record, at.hlc)),
            [(_, last), _] => {
                of_toggle(&commit.rows, user, &last.record, commit.wall, |history| history.corrections(held))
            }
            _ => Vec::new(),
        };
        if let Err(error) = corrections.iter().try_for_each(|outgoing| queue(commit, outgoing)) {
            tracing::warn!(%error, "cannot queue the outcome of a merge for other servers");
        }
    }
}

/// What tells other servers that the suspension of a local account has begun or ended.
fn profile_update(rows: &dyn Rows, user: UserId, now: Wall) -> Option<Outgoing> {
    let update = Outgoing { to_followers: true, ..Outgoing::new(user, Activity::UpdateProfile, Vec::new(), now) };
    (!names::is_remote(rows, user) && has_readers(rows, &update)).then_some(update)
}

/// Queues the profile of an account whose suspension a merge has changed.
pub(crate) fn queue_profile(commit: &mut Commit<'_, Payload>, user: UserId) -> Result<(), EntryError> {
    profile_update(&commit.rows, user, commit.wall).map_or(Ok(()), |update| queue(commit, &update))
}

/// Queues a correction that no request has caused.
pub(crate) fn queue(commit: &mut Commit<'_, Payload>, outgoing: &Outgoing) -> Result<(), EntryError> {
    let record = Record {
        collection: Collection::Outbox,
        key: RecordKey::Id(outgoing.repair_key()),
        value: Value::of(outgoing),
    };
    corrections::write(commit, operator_id(), record).map(drop)
}
