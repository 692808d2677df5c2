//! Conversations: the direct messages among one set of accounts.
//!
//! A conversation has no row. It is derived from the lists of its messages, from two markers of each participant, and from
//! the notice that moves it to the top after a message has [arrived late](crate::social::notifications::late).

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::replica::keys::{self, Timestamp};
use crate::social::declaration::prelude::*;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::lists::{Merged, Source, Stretch};
use crate::social::tables::topic::Topic;
use crate::social::viewer::{Filter, Reader, Viewer};
use gaggle_base::convert::to_usize;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::{ConversationId, Post, Restriction};
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::notification_filter::is_hidden;
use gaggle_protocol::model::requests::response::{Conversation, PostView, QueryResponse};
use gaggle_protocol::model::users::personal::Marker;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::ConversationRead, Id, typed::<Marker>(), Owner(ANY), Local, WithOwner)
        .verb("read", "read")
        .flags(&[NoText]),
    declare(Collection::ConversationRemoved, Id, typed::<Marker>(), Owner(ANY), Local, WithOwner)
        .verb("remove", "removed")
        .flags(&[NoText]),
    declare(Collection::LateConversation, Id, Toggle, Owner(ANY), Local, WithOwner)
        .admission(only_primary)
        .topics(move_to_top),
];

/// About how many rows it takes to load a conversation.
const ROWS_PER_CONVERSATION: usize = 16;
/// An unread message is searched for behind so many that a filter hides.
const HIDDEN_MESSAGES_MAX: usize = 100;

/// The viewer's conversations whose position is before a timestamp, the most recent first. With `after`, they are
/// the ones that directly follow that position.
pub(crate) fn list(viewer: &Viewer<'_>, before: Option<Hlc>, after: Option<Hlc>, limit: u32) -> QueryResponse {
    let mut reader = Reader::new(viewer, Filter::Messages);
    let limit = to_usize(limit.min(limits::ANSWER_NOTIFICATIONS_MAX));
    let mut seen = BTreeSet::new();
    let mut found = Vec::<Conversation>::new();
    let is_on_page =
        |one: &Conversation| before.is_none_or(|before| one.position() < before) && Some(one.position()) > after;
    let derived = Derived::open(viewer.view.rows);
    let mut all = derived.map(|derived| derived.ids(Index::Conversations(viewer.user)));
    let mut ids = Vec::new();
    let stretch = after.map_or(Stretch::newest(None), |after| Stretch::rising(Hlc(after.0.saturating_add(1))));
    let stretch = Stretch { before: before.and_then(Timestamp::first_of), ..stretch };
    let messages = Merged::of(viewer.view, &[Source::all(Topic::Direct(viewer.user))], stretch);
    for (scanned, item) in (1..).zip(messages) {
        // Upwards, a conversation is found at its first message, and has its place only once the scan has passed its last.
        if found.iter().filter(|one| after.is_none() || one.position() < item.timestamp.hlc).count() >= limit {
            break;
        }
        // The order is that of the last messages that the viewer sees.
        let is_notice = item.kind == Kind::Record;
        let id = match is_notice {
            true => item.subject.get(1..).and_then(keys::parse_user).map(ConversationId),
            false => Post::restriction_in(&item.subject).and_then(|restriction| restriction.conversation(item.user)),
        };
        let id = id.filter(|id| !seen.contains(id) && (is_notice || reader.has(&item)) && seen.insert(*id));
        found.extend(id.and_then(|id| load(&mut reader, id)).filter(is_on_page));
        if scanned == limits::ANSWER_EFFECTS_MAX && after.is_none() {
            return QueryResponse::Conversations { found, next: Some(item.timestamp.hlc) };
        }
        // With few but long conversations, loading all of them is cheaper than scanning on.
        match all.as_mut().filter(|_| scanned % ROWS_PER_CONVERSATION == 0).map(Iterator::next) {
            Some(Some(id)) => ids.push(ConversationId(id)),
            Some(None) => {
                let others = ids.into_iter().filter(|id| !seen.contains(id));
                found.extend(others.filter_map(|id| load(&mut reader, id)).filter(is_on_page));
                break;
            }
            None => {}
        }
    }
    found.sort_by_key(|one| Reverse(one.position()));
    if after.is_some() {
        found.drain(..found.len().saturating_sub(limit));
    }
    found.truncate(limit);
    QueryResponse::Conversations { found, next: None }
}

/// One conversation of the viewer, or none.
pub(crate) fn one(viewer: &Viewer<'_>, id: ConversationId) -> QueryResponse {
    let found = load(&mut Reader::new(viewer, Filter::Messages), id).into_iter().collect();
    QueryResponse::Conversations { found, next: None }
}

/// A conversation, unless the viewer sees none of its messages or has removed it since the last one.
fn load(reader: &mut Reader<'_>, id: ConversationId) -> Option<Conversation> {
    let view = reader.viewer.view;
    let user = reader.viewer.user;
    let viewer = reader.viewer;
    // All messages have the same participants, so the scan stops at the first message if the viewer is not among them.
    // Exclusions differ between messages, and are ignored for this check.
    let participants = |restriction: Restriction| Restriction { exclusions: None, ..restriction };
    let mut messages = Merged::new(view, &[Source::all(Topic::Conversation(id))], None)
        .take_while(|item| viewer.may_know(item.user, Post::restriction_in(&item.subject).map(participants).as_ref()));
    let last = messages.find_map(|item| reader.read(&item))?;
    let record = |collection| view.record(user, collection, &RecordKey::Id(id.0));
    let marker =
        |collection| record(collection).and_then(|(at, row)| Some((at.hlc, row.record.value.get::<Marker>()?.upto)));
    let read = marker(Collection::ConversationRead);
    let removed = marker(Collection::ConversationRemoved);
    let moved = record(Collection::LateConversation).map(|(at, _)| at.hlc);
    let sent = last.timestamp.hlc;
    let lacks_last = |marker: Option<(Hlc, Hlc)>| marker.is_none_or(|(_, upto)| sent > upto);
    let lacks_late = |marker: Option<(Hlc, Hlc)>| moved > marker.map(|(at, _)| at);
    // A marker at zero marks the conversation as unread, even if its last message is the viewer's own.
    let is_marked = read.is_some_and(|(at, upto)| at > sent && upto == Hlc::ZERO);
    let is_unread = |one: &PostView| one.details.user != user && read.is_none_or(|(_, upto)| one.timestamp.hlc > upto);
    let earlier = messages.take(HIDDEN_MESSAGES_MAX).filter_map(|item| reader.read(&item));
    let has_news = is_unread(&last) && (!is_hidden(&last) || earlier.take_while(is_unread).any(|one| !is_hidden(&one)));
    let unread = is_marked || lacks_late(read) || has_news;
    (lacks_last(removed) || lacks_late(removed)).then_some(Conversation {
        unread,
        moved,
        ..Conversation::from_parts(id, last)
    })
}

fn move_to_top(owner: UserId, record: &Record) -> Vec<Topic> {
    Vec::from_iter((record.value == Value::On).then_some(Topic::Direct(owner)))
}
