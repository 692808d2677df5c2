//! Fills the outbox (P14).
//!
//! An activity is a record in the transaction of the write that causes it, so it is exactly as durable as that write.
//! It stays until a gateway removes it. A cursor in the log would lose it when the log is truncated, and a cursor in time
//! would skip what a merge or a repair brings late.

use std::collections::BTreeSet;

use crate::replica::request_age;
use crate::replica::rows::{self, Rows};
use crate::social::context::{Context, Intent};
use crate::social::model::admin::Report;
use crate::social::model::collection::Collection;
use crate::social::model::federation::{Activity, Outgoing, Toggle};
use crate::social::model::job::ScheduledPost;
use crate::social::model::payload::Payload;
use crate::social::model::post::{Post, PostId, Revision, Visibility};
use crate::social::model::record::{Record, RecordKey, Value, key_of};
use crate::social::model::remote::Migration;
use crate::social::posts::federated;
use crate::social::tables::follows::Follows;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::{names, records, remote};
use crate::social::withdrawal;
use gaggle_base::id::{EntryId, RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::unknown_variant;

/// The collections that an actor document shows.
const PROFILE: [Collection; 8] = [
    Collection::DisplayName,
    Collection::About,
    Collection::Avatar,
    Collection::Header,
    Collection::Preferences,
    Collection::ProfileExtras,
    Collection::SearchOptOut,
    Collection::Locked,
];

/// The activities of an admitted write, which `owner` makes under the id `id`. The last one may need to read its effect.
pub(crate) fn activities(cx: Context<'_>, (owner, id): (UserId, &RequestId), payload: &Payload) -> Vec<Outgoing> {
    match payload {
        _ if cx.is_import() => Vec::new(),
        Payload::Post(post) => {
            Vec::from_iter(about(cx, owner, post, Activity::Create(PostId { author: owner, request: id.clone() })))
        }
        Payload::Revision(Revision { post: id, change, .. }) => {
            Vec::from_iter(stored(cx.rows, id).and_then(|before| {
                let activity = match (change.is_delete(), &before.extension.federated) {
                    (true, _) => Activity::Delete,
                    (false, Some(_)) => Activity::Update,
                    (false, None) => Activity::Create,
                };
                about(cx, owner, &before.revised(change), activity(id.clone()))
            }))
        }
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
        _ => unknown_variant(),
    }
}

/// The operators' request that stores one of an entry's activities. Its key starts with the entry's timestamp, so that
/// they are sent in order.
pub(crate) fn record((entry, at): (EntryId, Hlc), index: u32, outgoing: &Outgoing) -> (RequestId, Payload) {
    let mut key = key_of(rows::encode(&entry));
    key.0[..8].copy_from_slice(&at.0.to_be_bytes());
    key.0[8..12].copy_from_slice(&index.to_be_bytes());
    let record = Record::from_parts(Collection::Outbox, RecordKey::Id(key), Value::of(outgoing));
    (request_age::timed(outgoing.written, key_of(key.0)), Payload::Record(record))
}

fn is_sent(collection: Collection) -> bool {
    use Collection::{
        Block, Boost, Follow, FollowActivity, FollowApproval, Like, Migration, Pin, PollEnd, Remove, Suspend, Vote,
    };
    matches!(collection, Follow | Block | Like | Boost | Pin | Vote | PollEnd | Remove | Suspend)
        || matches!(collection, FollowActivity | FollowApproval | Migration | Collection::ForwardedReport)
        || PROFILE.contains(&collection)
}

fn stored(rows: &dyn Rows, post: &PostId) -> Option<Post> {
    PostRow::decode(&posts::find(rows, post)?.1)?.into_post()
}

fn new(cx: Context<'_>, actor: UserId, activity: Activity, to: impl IntoIterator<Item = UserId>) -> Outgoing {
    let to = to.into_iter().collect::<BTreeSet<_>>().into_iter().filter(|user| names::is_remote(cx.rows, *user));
    Outgoing { actor, activity, to: to.collect(), to_followers: false, written: cx.wall, servers: None }
}

/// The activity if it addresses a remote account.
fn addressed(outgoing: Outgoing) -> Option<Outgoing> {
    (!outgoing.to.is_empty()).then_some(outgoing)
}

/// The activity for the actor's followers too, unless nobody could get it.
fn broadcast(cx: Context<'_>, outgoing: Outgoing) -> Option<Outgoing> {
    let has_followers = || records::has_owner(cx.rows, Collection::Follow, &RecordKey::Account(outgoing.actor));
    (!outgoing.to.is_empty() || has_followers()).then_some(Outgoing { to_followers: true, ..outgoing })
}

/// An activity for all who may read a local post, if that is federated.
fn about(cx: Context<'_>, author: UserId, post: &Post, activity: Activity) -> Option<Outgoing> {
    let federated = post.extension.federated.as_ref().filter(|federated| federated.remote.is_none())?;
    let to: Vec<UserId> = match &post.extension.audience {
        Some(audience) => audience.recipients.clone(),
        None => {
            let authors = post.reply_to.iter().chain(&post.extension.quote).map(|other| other.author);
            let to = authors.chain(federated.mentions.iter().copied());
            if let Activity::Update(id) | Activity::Delete(id) = &activity {
                // Those who have marked it get this too, so it is needed even without followers.
                let to = to.chain(ever_mentioned(cx.rows, id));
                let has_readers = records::is_in_use(cx.rows, Collection::RemoteHandle);
                return has_readers.then(|| Outgoing { to_followers: true, ..new(cx, author, activity.clone(), to) });
            }
            to.collect()
        }
    };
    let outgoing = new(cx, author, activity, to);
    if post.visibility() == Visibility::Direct { addressed(outgoing) } else { broadcast(cx, outgoing) }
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
    let outgoing = new(cx, cx.user, Activity::Delete(id), others.chain(federated::mentioned(cx.rows, &post.text)));
    match post.visibility {
        _ if post.local_only == Some(true) => None,
        // Without a visibility, it replies to a restricted post.
        Some(Visibility::Direct) | None => addressed(outgoing),
        Some(Visibility::Public | Visibility::Unlisted | Visibility::Private) => broadcast(cx, outgoing),
        _ => unknown_variant(),
    }
}

fn of_record(cx: Context<'_>, owner: UserId, record: &Record) -> Vec<Outgoing> {
    let (Record { collection, key, value, .. }, rows) = (record, cx.rows);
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
        (Collection::Follow, RecordKey::Account(followee), Value::Off) if owner != cx.user => {
            addressed(new(cx, *followee, Activity::Reject, [owner]))
        }
        (Collection::FollowActivity, RecordKey::Account(followee), _) => {
            let is_accepted = Follows::new(cx.view()).is_following(owner, *followee);
            is_accepted.then(|| new(cx, *followee, Activity::Accept, [owner]))
        }
        _ if names::is_remote(rows, owner) => None,
        (Collection::Follow, RecordKey::Account(user), _) => to(toggle(cx, record, Toggle::Follow(*user)), *user),
        (Collection::Block, RecordKey::Account(user), _) => to(toggle(cx, record, Toggle::Block(*user)), *user),
        (Collection::Like, RecordKey::Post(post), _) => to(toggle(cx, record, Toggle::Like(post.clone())), post.author),
        (Collection::Boost, RecordKey::Post(post), _) => remote::federated(rows, post).and_then(|_| {
            broadcast(cx, new(cx, owner, toggle(cx, record, Toggle::Boost(post.clone())), [post.author]))
        }),
        (Collection::FollowApproval, RecordKey::Account(follower), _) => to(Activity::Accept, *follower),
        (Collection::ForwardedReport, RecordKey::Id(id), Value::On) => {
            let report = remote::value(rows, owner, Collection::Report, key).get::<Report>();
            report.and_then(|report| to(Activity::Report(*id), report.account))
        }
        (Collection::Vote, RecordKey::Post(post), _) => to(Activity::Vote(post.clone()), post.author),
        // Other servers read pins from a public collection.
        (Collection::Pin, RecordKey::Post(post), _) if posts::audience(rows, post).is_none() => {
            of_post(post, if *value == Value::On { Activity::Pin } else { Activity::Unpin })
        }
        (Collection::PollEnd, RecordKey::Post(post), _) if post.author == owner => of_post(post, Activity::Update),
        (Collection::Remove, RecordKey::Post(post), Value::On) => of_post(post, Activity::Delete),
        (Collection::Suspend, ..) if record.deletes_account_of(owner) => to_followers(Activity::DeleteAccount),
        (Collection::Migration, ..) => {
            let has_moved = value.get::<Migration>().is_some_and(|migration| migration.moved_to.is_some());
            let moved = to_followers(Activity::Move).filter(|_| has_moved);
            return to_followers(Activity::UpdateProfile).into_iter().chain(moved).collect();
        }
        (Collection::Locked, _, Value::Off) => {
            let (follows, all) = (Follows::new(cx.view()), RecordKey::Account(owner));
            let requesters = records::owners(rows, &[Collection::Follow], &all).into_iter();
            let pending = requesters.filter(|follower| follows.is_pending(*follower, owner));
            let accepted = pending.filter_map(|follower| to(Activity::Accept, follower));
            return accepted.chain(to_followers(Activity::UpdateProfile)).collect();
        }
        (_, _, _) => PROFILE.contains(collection).then(|| to_followers(Activity::UpdateProfile)).flatten(),
    })
}

/// A toggle or its undoing. Both have the id of the write that turned it on, so that other servers can match them.
fn toggle(cx: Context<'_>, record: &Record, toggle: Toggle) -> Activity {
    let first = cx.view().turned_on(cx.user, record.collection, &record.key).map(|(_, row)| row.cause.request);
    if record.value == Value::On {
        // A follow that is repeated under its old id would not outlast an undo from the other side of a partition.
        let first = first.filter(|_| record.collection != Collection::Follow);
        return Activity::Toggle(key_of(first.as_ref().unwrap_or(cx.id).as_str()), toggle);
    }
    let last = || records::last(cx.rows, cx.user, record.collection, &record.key).map(|(_, row)| row.cause.request);
    Activity::Undo(key_of(first.or_else(last).as_ref().unwrap_or(cx.id).as_str()), toggle)
}
