//! Conversations: the direct messages among one set of accounts.
//!
//! A conversation has no row. It is derived from the lists of its messages, and from two markers of each participant.

use std::collections::BTreeSet;

use crate::replica::keys::Timestamp;
use crate::social::model::collection::{Collection, Marker};
use crate::social::model::post::{ConversationId, Post};
use crate::social::model::record::RecordKey;
use crate::social::model::response::{Conversation, QueryResponse};
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::topic::Topic;
use crate::social::viewer::{Filter, Reader, Viewer};
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// The viewer's conversations whose last message is before a timestamp, the most recent first.
pub(crate) fn list(viewer: &Viewer<'_>, before: Option<Hlc>, limit: u32) -> QueryResponse {
    let mut reader = Reader::new(viewer, Filter::Muted);
    let (mut scanned, mut upto, mut seen) = (0, Hlc::ZERO, BTreeSet::new());
    let messages =
        Merged::new(viewer.view, &[Source::all(Topic::Direct(viewer.user))], before.and_then(Timestamp::first_of));
    let found = messages
        .take(limits::ANSWER_EFFECTS_MAX)
        .inspect(|item| (scanned, upto) = (scanned + 1, item.timestamp.hlc))
        .filter_map(|item| {
            let id = Post::audience_in(&item.subject)?.conversation(item.user)?;
            // The order is that of the last messages that the viewer sees.
            (!seen.contains(&id) && reader.has(&item) && seen.insert(id)).then(|| load(&mut reader, id))?
        })
        .filter(|conversation| before.is_none_or(|before| conversation.last.details.created < before))
        .take(to_usize(limit.min(limits::ANSWER_NOTIFICATIONS_MAX)))
        .collect();
    QueryResponse::Conversations { found, next: (scanned == limits::ANSWER_EFFECTS_MAX).then_some(upto) }
}

/// One conversation of the viewer, or none.
pub(crate) fn one(viewer: &Viewer<'_>, id: ConversationId) -> QueryResponse {
    let found = load(&mut Reader::new(viewer, Filter::Muted), id).into_iter().collect();
    QueryResponse::Conversations { found, next: None }
}

/// A conversation, unless the viewer sees none of its messages or has removed it since the last one.
fn load(reader: &mut Reader<'_>, id: ConversationId) -> Option<Conversation> {
    let (view, user) = (reader.viewer.view, reader.viewer.user);
    let mut messages =
        Merged::new(view, &[Source::all(Topic::Conversation(id))], None).take(limits::ANSWER_EFFECTS_MAX);
    let last = messages.find_map(|item| reader.read(&item))?;
    let is_after = |collection| {
        let marker = view.value(user, collection, &RecordKey::Id(id.0)).get::<Marker>();
        marker.is_none_or(|marker| last.details.created > marker.upto)
    };
    // A marker at zero marks the conversation as unread, even if its last message is the viewer's own.
    let is_marked = view.record(user, Collection::ConversationRead, &RecordKey::Id(id.0)).is_some_and(|(at, row)| {
        at.hlc > last.details.created && row.record.value.get::<Marker>() == Some(Marker::default())
    });
    let unread = is_marked || (last.details.user != user && is_after(Collection::ConversationRead));
    is_after(Collection::ConversationRemoved).then(|| Conversation { id, last: last.clone(), unread })
}
