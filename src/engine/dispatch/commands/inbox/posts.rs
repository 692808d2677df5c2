//! Creates, edits, deletes and pins remote posts, and counts remote votes.

use std::collections::BTreeSet;

use super::steps::{Sender, marker, name, remove_parts, update};
use crate::replica::meta;
use crate::replica::payload::KnownRevision;
use crate::replica::rows::Rows;
use crate::social::counts::Counter;
use crate::social::dates;
use crate::social::federation::expiry;
use crate::social::federation::versions::Incoming;
use crate::social::posts::polls;
use crate::social::tables::{names, posts, remote};
use crate::social::viewer::embeds;
use gaggle_base::capability;
use gaggle_base::error::{Reason, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::activity_id::Purpose;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Arrival, RemoteDraft};
use gaggle_protocol::model::posts::poll::{Poll, Vote};
use gaggle_protocol::model::posts::post::{Change, NewPost, PostId, Revision};
use gaggle_protocol::model::record::{RecordKey, Value, key_of};
use gaggle_protocol::model::remote::{ENDLESS_POLL_SECONDS, Federated, RemotePost, RemoteState, RemoteTally};
use gaggle_protocol::model::requests::credentials::derived_id;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::planner::plan::{Condition, Plan};

/// The id of the post whose URI has this key. A delete is permanent, so a post that version 11 has expired gets a new one.
fn post_id(sender: Sender<'_>, key: UserId) -> PostId {
    let id = |key: &UserId| PostId { author: sender.user, request: Purpose::Activity.id(*key) };
    let has_expired = |post: &PostId| {
        let is_expiry = |known: &KnownRevision<Change>| known.request.as_str() == expiry::OLD_EXPIRY;
        posts::request(sender.view.rows, post)
            .is_some_and(|row| row.revisions.iter().all(is_expiry) && row.is_deleted())
    };
    let generations = std::iter::successors(Some(key), |key| Some(key_of(key.0)));
    generations.map(|key| id(&key)).find(|post| !has_expired(post)).unwrap_or_else(|| id(&key))
}

pub(super) fn store(sender: Sender<'_>, plan: &mut Plan, draft: &RemoteDraft) {
    let rows = sender.view.rows;
    let id = post_id(sender, draft.post.key);
    let incoming = Incoming { rows, post: &id, draft };
    if let Some((state, arrival)) = &draft.state {
        let stored = remote::federated(rows, &id).and_then(|federated| federated.remote);
        if *arrival == Arrival::Update && stored.is_none() && would_seem_new(rows, draft) {
            return remove_parts(plan, draft.post.body.parts.iter().copied());
        }
        // A `Create` of a stored post is a retry, with the counts and the policy of its first attempt.
        if *arrival != Arrival::Create || stored.is_none() {
            update(sender, plan, Collection::Remove, RecordKey::Post(id.clone()), Value::Off);
            let is_stale = state.rules != remote::state(rows, &id).rules
                && incoming.may_predate(Collection::RemoteState, sender.now);
            if !is_stale && stored.is_none_or(|stored| !incoming.is_older_than(&stored)) {
                store_state(sender, plan, &id, state.clone());
            }
        }
    }
    store_version(sender, plan, incoming);
}

/// Whether a post is old, but cannot be listed at its date: retention has passed that, or its parent is listed later.
fn would_seem_new(rows: &dyn Rows, draft: &RemoteDraft) -> bool {
    let parent = draft.parent.as_ref().and_then(|parent| posts::find(rows, parent));
    let earliest = parent.map_or(Hlc::ZERO, |(at, _)| at.hlc).max(meta::trim(rows));
    draft.backdated.is_some_and(|date| date < dates::of(rows, earliest))
}

/// A count that the document omits keeps its last value.
fn store_state(sender: Sender<'_>, plan: &mut Plan, id: &PostId, state: RemoteState) {
    let before = remote::state(sender.view.rows, id);
    let known = Counter::new(sender.view.rows).post(id);
    let count = |total: Option<u32>, known, before| {
        total.map(|total| total.saturating_sub(known)).or(before).filter(|count| *count > 0)
    };
    let state = RemoteState {
        likes: count(state.likes, known.likes, before.likes),
        boosts: count(state.boosts, known.boosts, before.boosts),
        replies: count(state.replies, 0, before.replies),
        rules: state.rules,
    };
    if state != before {
        update(sender, plan, Collection::RemoteState, RecordKey::Post(id.clone()), Value::of(&state));
    }
}

fn store_version(sender: Sender<'_>, plan: &mut Plan, incoming: Incoming<'_>) {
    let Incoming { rows, draft, .. } = incoming;
    let id = incoming.post.clone();
    let mentions = mentions(sender, draft);
    let presentation = Some(Box::new(draft.presentation.clone()));
    let federated =
        |remote, fetched| Some(Box::new(Federated { mentions: mentions.clone(), remote: Some(remote), fetched }));
    let edit = |plan: &mut Plan, poll: Option<Box<Poll>>, federated| {
        // An empty poll removes that of an earlier version, which only another host may know.
        let text = Some(draft.text.clone());
        let presentation = presentation.clone();
        let poll = Some(poll.unwrap_or_default());
        let change = Change { text, presentation, poll, federated, ..Change::default() };
        plan.push_as(incoming.edit_id(), Operation::Revision(Revision { post: id.clone(), change }), Condition::Always);
    };
    // The acknowledgement of a repeat waits for the replicas of the first attempt.
    plan.omitted.push(id.request.clone());
    let mut is_repeat = false;
    // An edit may be all that is left of a post that has expired.
    if posts::request(rows, &id).is_none_or(|row| row.entries.is_empty() && !row.is_deleted()) {
        let poll = poll(draft, draft.backdated.unwrap_or(sender.now));
        let fetched = draft.backdated.map(|_| sender.now);
        let approver = draft.approver.as_ref().filter(|_| mentions.len() < limits::POST_RECIPIENTS_MAX);
        let post = NewPost {
            created: draft.backdated.map(Hlc::at),
            reply_to: draft.parent.clone(),
            presentation: presentation.clone(),
            visibility: Some(draft.visibility),
            to: mentions
                .iter()
                .chain(approver)
                .filter(|_| draft.visibility.is_restricted())
                .copied()
                .map(name)
                .collect(),
            poll: poll.clone(),
            quote: draft.quote.clone(),
            federated: federated(RemotePost { update: None, ..draft.post.clone() }, fetched),
            ..NewPost::new(draft.text.clone())
        };
        plan.push_as(id.request.clone(), Operation::Post(post), Condition::Always);
        // Another host may have just stored an earlier version. A merge keeps only the first post, but all edits.
        if draft.post.updated.is_some() || draft.post.update.is_some() {
            edit(plan, poll, federated(draft.post.clone(), fetched));
        }
    } else if let Some(((at, _), stored)) = posts::find(rows, &id).zip(remote::federated(rows, &id)) {
        if let Some(version) = stored.remote.and_then(|stored| incoming.successor_of(&stored)) {
            edit(plan, poll(draft, at.hlc.wall()), federated(version, stored.fetched));
        } else {
            is_repeat = true;
            if let Some(id) = incoming.marker_id() {
                plan.push_as(id, marker(sender.user), Condition::UnlessDone);
            }
            let used = remote::parts_of(rows, &id);
            remove_parts(plan, draft.post.body.parts.iter().copied().filter(|key| !used.contains(key)));
        }
    } else {
        return remove_parts(plan, draft.post.body.parts.iter().copied());
    }
    store_tally(sender, plan, incoming, is_repeat.then(|| early_end(incoming)).flatten());
}

/// The early end of a stored poll, once a message has arrived that is no edit. Only an edit can open it again.
fn early_end(Incoming { rows, post, draft }: Incoming<'_>) -> Option<Wall> {
    let (_, stored) = polls::find(rows, post).filter(|_| meta::version(rows) >= capability::LATE_UPDATES)?;
    // A post stores its duration in whole seconds.
    let stated = draft.poll.as_ref()?.1.filter(|end| end.0.saturating_add(1_000_000) < stored.0);
    stated.or_else(|| embeds::early_end(rows, post))
}

/// Stores the results and the early end of a poll, unless they are older than the stored ones.
fn store_tally(sender: Sender<'_>, plan: &mut Plan, incoming: Incoming<'_>, ends: Option<Wall>) {
    let Incoming { rows, post, draft } = incoming;
    let Some((.., tally)) = &draft.poll else { return };
    let tally = &RemoteTally { ends, ..tally.clone() };
    let stored = sender.view.value(sender.user, Collection::RemoteTally, &RecordKey::Post(post.clone()));
    if let Some(before) = stored.get::<RemoteTally>() {
        let votes = |tally: &RemoteTally| tally.counts.iter().copied().map(u64::from).sum::<u64>();
        let is_retry = matches!(draft.state, Some((_, Arrival::Create)));
        let is_doubtful = is_retry || incoming.may_predate(Collection::RemoteTally, sender.now);
        let has_news = votes(tally) > votes(&before) || ends != before.ends;
        let version = remote::federated(rows, post).and_then(|federated| federated.remote);
        let is_older = |version| incoming.is_older_than(&version) || (is_doubtful && !has_news);
        // The results of a poll that has closed early are final, whatever a late message from before says.
        let is_late = before.ends.is_some() && !has_news;
        if before == *tally || is_late || version.is_some_and(is_older) {
            return;
        }
    }
    plan.push_derived(Operation::set_post(Collection::RemoteTally, post.clone(), Value::of(tally)), Condition::Always);
}

/// As many of the mentioned accounts as a post may have, sorted. Local ones are preferred, because they would miss the post.
fn mentions(sender: Sender<'_>, draft: &RemoteDraft) -> Vec<UserId> {
    let others = draft.mentions.iter().copied().filter(|user| *user != sender.user);
    let ranked = BTreeSet::from_iter(others.map(|user| (names::is_remote(sender.view.rows, user), user)));
    let mut kept = Vec::from_iter(ranked.into_iter().take(limits::POST_RECIPIENTS_MAX).map(|(_, user)| user));
    kept.sort_unstable();
    kept
}

/// The poll of a post with this date.
fn poll(draft: &RemoteDraft, created: Wall) -> Option<Box<Poll>> {
    let (poll, end, _) = draft.poll.as_ref()?;
    let seconds = end.map(|end| u32::try_from(end.0.saturating_sub(created.0) / 1_000_000).unwrap_or(u32::MAX));
    Some(Box::new(Poll { seconds: seconds.unwrap_or(ENDLESS_POLL_SECONDS), ..poll.clone() }))
}

pub(super) fn delete(sender: Sender<'_>, plan: &mut Plan, key: UserId) {
    plan.push_as(derived_id("delete", key), Operation::delete(post_id(sender, key)), Condition::Always);
}

/// Hides a post that its server does not find. For a restricted post, that is the normal response.
pub(super) fn hide(sender: Sender<'_>, plan: &mut Plan, key: UserId) {
    let id = post_id(sender, key);
    if posts::restriction(sender.view.rows, &id).is_none() {
        update(sender, plan, Collection::Remove, RecordKey::Post(id), Value::On);
    }
}

/// Other servers send each choice as an activity of its own.
pub(super) fn vote(sender: Sender<'_>, post: &PostId, option: &str) -> Result<Operation, Refusal> {
    let (poll, _) = polls::find(sender.view.rows, post).ok_or(Reason::UnknownOption)?;
    let (choice, _) = (0..).zip(&poll.options).find(|(_, text)| *text == option).ok_or(Reason::UnknownOption)?;
    let earlier = sender.view.value(sender.user, Collection::Vote, &RecordKey::Post(post.clone())).get::<Vote>();
    let earlier = earlier.filter(|vote| poll.multiple && vote.poll == poll.fingerprint());
    Ok(Operation::vote(post.clone(), &poll, earlier.into_iter().flat_map(|vote| vote.choices).chain([choice])))
}

pub(super) fn pin(sender: Sender<'_>, plan: &mut Plan, pinned: &[PostId]) {
    let set = |post: &PostId, value| Operation::set_post(Collection::Pin, post.clone(), value);
    for (key, _) in sender.view.keys_on(sender.user, Collection::Pin) {
        if let RecordKey::Post(post) = key
            && !pinned.contains(&post)
        {
            plan.push_erasable(set(&post, Value::Off), Condition::UnlessGone);
        }
    }
    for post in pinned.iter().filter(|post| post.author == sender.user).take(limits::PINNED_MAX) {
        plan.push_erasable(set(post, Value::On), Condition::UnlessGone);
    }
}
