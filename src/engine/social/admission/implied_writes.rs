//! The writes that an admitted request implies: the evidence of a report, the end of a blocked follow, the uploads that a delete keeps, the
//! withdrawal of a scheduled post, a post's limit on replies, the exclusions that a restricted post names, the mark of a post that is sent again, the
//! notices of a late act, the activities for other servers, and the holds on remote accounts.
//!
//! Each is an entry of its own, in the request's transaction. They precede the request's entry, so its acknowledgement covers
//! them, and no host sees a file released before it sees the new reference.

use std::collections::BTreeSet;

use crate::replica::{request_age, rows};
use crate::social::auth::browsers;
use crate::social::context::Context;
use crate::social::federation::accounts;
use crate::social::federation::outgoing::{outbox, reach, rejections};
use crate::social::moderation::evidence;
use crate::social::notifications::{late, site};
use crate::social::posts::uploads::redraft;
use crate::social::posts::withdrawal;
use crate::social::posts::{exclusion_tree, reply_limits};
use crate::social::tables::schema::{self, Entry};
use crate::social::tables::topic::Topic;
use crate::social::tables::{given_id, names, records, remote};
use crate::social::viewer::Viewer;
use crate::social::{graph, standing};
use gaggle_base::id::{EntryId, RequestId, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Change, PostId, Revision};
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::requests::act::Attempt;
use gaggle_protocol::model::requests::dated::Dated;
use gaggle_protocol::model::requests::operation::Operation;

/// What the primary writes along with a request.
pub(crate) struct Implied {
    pub(crate) owner: UserId,
    /// A UUIDv7, if retention is to remove the record.
    pub(crate) request: RequestId,
    pub(crate) payload: Payload,
}

/// The records that an operation implies, if it was admitted as `payload` when the log's next entry was `next`.
/// `dated` is what an import says of it.
pub(crate) fn records(
    cx: Context<'_>,
    next: EntryId,
    op: &Operation,
    payload: &Payload,
    dated: Option<&Dated>,
) -> Vec<Implied> {
    let of_records = |records: Vec<_>| records.into_iter().map(Payload::Record).collect();
    let (owner, payloads) = match (op, payload) {
        (Operation::Revision(Revision { post, change: Change { text: None, redraft: Some(seed), .. }, .. }), _) => {
            (cx.user, of_records(redraft::keep(cx, post, *seed)))
        }
        (_, Payload::Revision(Revision { post, change, .. }))
            if change.is_delete() && names::is_remote(cx.rows, post.author) =>
        {
            let part = |key| Record { collection: Collection::RemotePart, key: RecordKey::Id(key), value: Value::Off };
            (post.author, of_records(remote::parts_of(cx.rows, post).into_iter().map(part).collect()))
        }
        (Operation::Post(request), Payload::Post(post)) => {
            let id = PostId { author: cx.user, request: withdrawal::post_id(cx) };
            (cx.user, of_records(Vec::from_iter(reply_limits::of_new(cx, request, id, post.visibility()))))
        }
        (_, Payload::Record(report)) if report.collection == Collection::Report => {
            (operator_id(), of_records(evidence::capture(cx, report)))
        }
        (_, Payload::Record(record)) if let Some(follower) = graph::blocked_follower(cx, record) => {
            // A retry at another host must not end a later follow.
            let request = graph::removal_id(cx.user, cx.id);
            return vec![Implied { owner: follower, request, payload: Payload::Record(graph::removal(cx.user)) }];
        }
        (_, Payload::Record(record)) if record.collection == Collection::Follow && record.value == Value::On => {
            (cx.user, of_records(Vec::from_iter(graph::screening(cx, record, dated))))
        }
        (_, Payload::Record(Record { collection: Collection::Password, value, .. })) => {
            (cx.user, of_records(browsers::logouts(cx, value)))
        }
        (_, Payload::Record(record)) if record.collection == Collection::ScheduledMedia => {
            (cx.user, of_records(redraft::keep_scheduled(cx, next, record)))
        }
        (_, Payload::Record(record)) => (cx.user, withdrawal::implied(cx, record)),
        (_, _) => return Vec::new(),
    };
    let implied = |(index, payload): (usize, Payload)| {
        let request = request_age::timed(cx.wall, key_of(rows::encode(&(next, index))));
        let fixed = withdrawal::REQUEST.parse().ok().filter(|_| matches!(payload, Payload::Revision(_)));
        Implied { owner, request: fixed.unwrap_or(request), payload }
    };
    payloads.into_iter().enumerate().map(implied).collect()
}

/// The records that an entry, and what it implies already, cause for other accounts: notices for the staff, the notifications of an edit, and the
/// notes of former followers.
pub(crate) fn for_others(cx: Context<'_>, entry: &Entry, earlier: &[Implied]) -> Vec<Implied> {
    if cx.is_import() {
        return Vec::new();
    }
    let mut all = Vec::from_iter(site::caused_by(cx, entry).map(|notice| (operator_id(), notice)));
    for (owner, payload) in earlier.iter().map(|one| (one.owner, &one.payload)).chain([(entry.user, &entry.payload)]) {
        if let Payload::Record(record) = payload {
            all.extend(reach::former_follower(cx.rows, owner, record, cx.wall));
        } else if let Payload::Revision(Revision { post, change, .. }) = payload
            && !change.is_delete()
        {
            all.extend(edit_notifications(cx, post));
        }
    }
    let implied = |(index, (owner, record)): (usize, (UserId, Record))| {
        let request = request_age::timed(cx.wall, key_of(rows::encode(&(entry.id, record.collection, index))));
        Implied { owner, request, payload: Payload::Record(record) }
    };
    all.into_iter().enumerate().map(implied).collect()
}

/// The notices that list what a late act notifies of at the top of each inbox. Apps may have polled past its timestamp.
pub(crate) fn for_late_act(cx: Context<'_>, entry: &Entry) -> Vec<Implied> {
    let (Some(at), true) = (entry.backdated, entry.is_late_act) else { return Vec::new() };
    let mut users = BTreeSet::new();
    if let Payload::Revision(revision) = &entry.payload {
        users.extend(revision.change.notifies.iter().flatten());
    } else if !matches!(&entry.payload, Payload::Record(Record { value: Value::Off, .. })) {
        let inbox = |topic| if let Topic::Inbox(user) = topic { Some(user) } else { None };
        users.extend(schema::topics(&entry.payload, entry.user).into_iter().filter_map(inbox));
    }
    users.retain(|user| *user != operator_id() && !names::is_remote(cx.rows, *user));

    let (request, record) = late::notice_of(at);
    let notice = |owner| Implied { owner, request: request.clone(), payload: Payload::Record(record.clone()) };
    users.into_iter().map(notice).collect()
}

/// The records that inform users of moderation, and those that keep a deleted account's reports.
pub(crate) fn for_standing(cx: Context<'_>, entry: &Entry) -> Vec<Implied> {
    let Payload::Record(record) = &entry.payload else { return Vec::new() };
    let implied = |(owner, record): (UserId, Record)| {
        let request = request_age::timed(cx.wall, key_of(rows::encode(&(entry.id, record.collection, "standing"))));
        Implied { owner, request, payload: Payload::Record(record) }
    };
    standing::implied(cx, entry.user, record).into_iter().map(implied).collect()
}

/// A toggle notifies when it is turned on, so that of an earlier edit is turned off first.
fn edit_notifications(cx: Context<'_>, post: &PostId) -> Vec<(UserId, Record)> {
    let key = RecordKey::Post(post.clone());
    let mut all = Vec::new();
    let boosters = records::owners(cx.rows, &[Collection::Boost], &key).into_iter();
    for user in boosters
        .filter(|user| *user != post.author && !names::is_remote(cx.rows, *user))
        .filter(|user| Viewer::new(cx.view(), *user).check_readable(post).is_ok())
        .take(limits::EDIT_NOTIFICATIONS_MAX)
    {
        let values = records::is_on(cx.rows, user, Collection::EditNotification, &key)
            .then_some(Value::Off)
            .into_iter()
            .chain([Value::On]);
        all.extend(
            values.map(|value| (user, Record { collection: Collection::EditNotification, key: key.clone(), value })),
        );
    }
    all
}

/// The records of the outbox for an entry, the follows that must end first, and the holds on the remote accounts that it names.
pub(crate) fn for_federation(cx: Context<'_>, entry: &Entry) -> Vec<Implied> {
    let own = outbox::activities(cx, entry.user, &entry.request, &entry.payload);
    let rejected = rejections::before(cx, entry, &own);
    let all = Vec::from_iter(rejected.iter().map(|follow| follow.activity(cx.wall)).chain(own));
    let ended = rejected.iter().flat_map(|follow| follow.records(cx.rows, cx.wall)).map(|(owner, record)| {
        let request = request_age::timed(cx.wall, key_of(rows::encode(&(entry.id, &record))));
        (owner, request, Payload::Record(record))
    });
    let addressed = all.iter().flat_map(|outgoing| outgoing.to.iter().copied());
    let holds = if cx.is_remote() { Vec::new() } else { accounts::holds(cx.rows, &entry.payload, addressed) };
    let records = (0..).zip(&all).map(|(index, outgoing)| outbox::record(entry.id, entry.hlc, index, outgoing));
    let records = records.map(|(request, payload)| (operator_id(), request, payload));
    ended.chain(holds).chain(records).map(|(owner, request, payload)| Implied { owner, request, payload }).collect()
}

/// Ties a restricted post or edit to its author's exclusions. Returns the records that this needs.
pub(crate) fn exclusions(cx: Context<'_>, payload: &mut Payload) -> Vec<Implied> {
    let implied = |(request, node)| Implied { owner: operator_id(), request, payload: Payload::Record(node) };
    exclusion_tree::attach(cx, payload).into_iter().map(implied).collect()
}

/// The record that marks a post's entry as a further attempt, or as the first that its author sends with a key. It decides
/// which [id](given_id) a post keeps.
pub(crate) fn attempt(cx: Context<'_>, next: EntryId, payload: &Payload, attempt: Attempt) -> Option<Implied> {
    if !matches!(payload, Payload::Post(_)) {
        return None;
    }
    let key = given_id::mark_key(cx.rows, PostId { author: cx.user, request: cx.id.clone() }, attempt)?;
    let record = Record { collection: Collection::PostAttempt, key, value: Value::of(&attempt) };
    let request = request_age::timed(cx.wall, key_of(rows::encode(&(next, Collection::PostAttempt))));
    Some(Implied { owner: cx.user, request, payload: Payload::Record(record) })
}
