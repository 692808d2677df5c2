//! Creates, edits, deletes and pins remote posts, and counts remote votes.

use std::collections::BTreeSet;

use super::steps::{Sender, name, remove_parts, update};
use crate::replica::payload::KnownRevision;
use crate::social::counts::Counter;
use crate::social::federation::expiry;
use crate::social::polls;
use crate::social::tables::{names, posts, remote};
use gaggle_base::build;
use gaggle_base::error::{Reason, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::activity_id::Purpose;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Arrival, RemoteDraft};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::poll::{Poll, Vote};
use gaggle_protocol::model::posts::post::{Change, NewPost, PostId, Revision};
use gaggle_protocol::model::record::{RecordKey, Value, key_of};
use gaggle_protocol::model::remote::{ENDLESS_POLL_SECONDS, Federated, RemotePost, RemoteState};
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
    let (id, mut draft) = (post_id(sender, draft.post.key), draft.clone());
    let stored = remote::federated(sender.view.rows, &id).and_then(|federated| federated.remote);
    if let Some((state, arrival)) = draft.state.take() {
        // Some servers date their edits in whole seconds, and some not at all. Each further edit with the same date is
        // stored a microsecond later.
        let latest = stored.as_ref().and_then(|stored| stored.updated);
        let [last, own] = [latest, draft.post.updated].map(|date| date.map_or(0, |date| date.0));
        let is_same_date = last.checked_sub(own).is_some_and(|lead| lead <= limits::POST_EDITS_MAX as u64);
        if arrival == Arrival::Update && is_same_date && stored.is_some() && !is_known_version(sender, &id, &draft) {
            draft.post.updated = Some(Wall(last + 1));
        }
        if arrival != Arrival::Create || stored.is_none() {
            update(sender, plan, Collection::Remove, RecordKey::Post(id.clone()), Value::Off);
        }
        // A `Create` of a stored post is a retry, with the counts and the policy of its first attempt.
        if stored.is_none() || (arrival != Arrival::Create && (is_same_date || draft.post.updated >= latest)) {
            store_state(sender, plan, &id, state);
        }
    }
    store_version(sender, plan, id, &draft);
}

fn is_known_version(sender: Sender<'_>, id: &PostId, draft: &RemoteDraft) -> bool {
    let rows = sender.view.rows;
    let Some(row) = posts::request(rows, id).map(|row| row.with_payload(rows, id.author)) else { return false };
    let Some(Payload::Post(first)) = &row.payload else { return false };
    let edits = row.revisions.iter().map(|known| (&known.change.federated, &known.change.presentation));
    // Servers also send an update without a date if only counts have changed, and may then render the post differently.
    let looks = |post: &RemotePost| {
        let federated = Federated { remote: Some(post.clone()), ..Federated::default() };
        let content = remote::view(rows, id, &federated).remote.unwrap_or_default();
        (Vec::from_iter(content.texts()), content.media.len())
    };
    let undated = draft.post.updated.is_none().then(|| looks(&draft.post));
    let is_same =
        |one: &RemotePost| one.body == draft.post.body || undated.as_ref().is_some_and(|own| *own == looks(one));
    edits.chain([(&first.extension.federated, &first.presentation)]).any(|(federated, presentation)| {
        let remote = federated.as_ref().and_then(|federated| federated.remote.as_ref());
        remote.is_some_and(|one| is_same(one) && one.updated >= draft.post.updated)
            && presentation.as_deref() == Some(&draft.presentation)
    })
}

/// A count that the document omits keeps its last value.
fn store_state(sender: Sender<'_>, plan: &mut Plan, id: &PostId, state: RemoteState) {
    let (before, known) = (remote::state(sender.view.rows, id), Counter::new(sender.view.rows).post(id));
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

fn store_version(sender: Sender<'_>, plan: &mut Plan, id: PostId, draft: &RemoteDraft) {
    let rows = sender.view.rows;
    let (mentions, presentation) = (mentions(sender, draft), Some(Box::new(draft.presentation.clone())));
    let federated =
        |fetched| Some(Box::new(Federated { mentions: mentions.clone(), remote: Some(draft.post.clone()), fetched }));
    let edit = |plan: &mut Plan, poll, fetched| {
        let (text, presentation, federated) = (Some(draft.text.clone()), presentation.clone(), federated(fetched));
        let change = build!(Change { text, presentation, poll, federated, ..Change::default() });
        let version = key_of([&draft.post.key.0[..], &draft.post.updated.unwrap_or(Wall(0)).0.to_be_bytes()].concat());
        let op = Operation::Revision(Revision::from_parts(id.clone(), change));
        plan.push_as(derived_id("edit", version), op, Condition::Always);
    };
    // The acknowledgement of a repeat waits for the replicas of the first attempt.
    plan.omitted.push(id.request.clone());
    // An edit may be all that is left of a post that has expired.
    if posts::request(rows, &id).is_none_or(|row| row.entries.is_empty() && !row.is_deleted()) {
        let (poll, fetched) = (poll(draft, draft.backdated.unwrap_or(sender.now)), draft.backdated.map(|_| sender.now));
        let post = build!(NewPost {
            created: draft.backdated.map(Hlc::at),
            reply_to: draft.parent.clone(),
            presentation: presentation.clone(),
            visibility: Some(draft.visibility),
            to: mentions.iter().filter(|_| draft.visibility.is_restricted()).copied().map(name).collect(),
            poll: poll.clone(),
            quote: draft.quote.clone(),
            federated: federated(fetched),
            ..NewPost::new(draft.text.clone())
        });
        plan.push_as(id.request.clone(), Operation::Post(post), Condition::Always);
        // An unreachable host may have stored an earlier version, whose entry would replace this one.
        if sender.is_cut_off && draft.post.updated.is_some() {
            edit(plan, poll, fetched);
        }
    } else if let Some(((at, _), stored)) = posts::find(rows, &id).zip(remote::federated(rows, &id)) {
        if draft.post.updated <= stored.remote.and_then(|stored| stored.updated) {
            let used = remote::parts_of(rows, &id);
            remove_parts(plan, draft.post.body.parts.iter().copied().filter(|key| !used.contains(key)));
        } else {
            edit(
                plan,
                poll(draft, at.hlc.wall()).or_else(|| polls::find(rows, &id).map(|_| Box::default())),
                stored.fetched,
            );
        }
    } else {
        return remove_parts(plan, draft.post.body.parts.iter().copied());
    }
    if let Some((.., tally)) = &draft.poll
        && sender.view.value(sender.user, Collection::RemoteTally, &RecordKey::Post(id.clone())) != Value::of(tally)
    {
        plan.push_derived(Operation::set_post(Collection::RemoteTally, id, Value::of(tally)), Condition::Always);
    }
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
    Some(Box::new(build!(Poll { seconds: seconds.unwrap_or(ENDLESS_POLL_SECONDS), ..poll.clone() })))
}

pub(super) fn delete(sender: Sender<'_>, plan: &mut Plan, key: UserId) {
    plan.push_as(derived_id("delete", key), Operation::delete(post_id(sender, key)), Condition::Always);
}

/// Hides a post that its server does not find. For a restricted post, that is the normal response.
pub(super) fn hide(sender: Sender<'_>, plan: &mut Plan, key: UserId) {
    let id = post_id(sender, key);
    if posts::audience(sender.view.rows, &id).is_none() {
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
