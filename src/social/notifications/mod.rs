//! Notifications: what other accounts did that concerns the viewer. The read marker is shared by all devices.

use std::collections::BTreeSet;

use crate::convert::to_usize;
use crate::limits;
use crate::replica::keys::Timestamp;
use crate::replica::rows;
use crate::social::model::collection::Collection;
use crate::social::model::payload::Kind;
use crate::social::model::query::{ReadOnes, Scope};
use crate::social::model::response::{Notification, NotificationKind, QueryResponse};
use crate::social::moderation;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::records::RecordRow;
use crate::social::tables::topic::Topic;
use crate::social::tables::{names, posts};
use crate::social::viewer::{Follows, Interests, Rendered, Renderer, Viewer};
use crate::time::Hlc;

/// The viewer's notifications, the newest first. Hidden accounts and repeated toggles take no space among them.
pub(crate) fn read(viewer: &Viewer<'_>, read: ReadOnes, before: Option<Timestamp>, limit: u32) -> QueryResponse {
    let (view, user) = (viewer.view, viewer.user);
    let position = |collection| view.text(user, collection).parse().map_or(Hlc::ZERO, Hlc);
    let marker = match read {
        ReadOnes::LeftOut => position(Collection::NotificationsRead).max(position(Collection::NotificationsCleared)),
        ReadOnes::Included => Hlc::ZERO,
    };
    let name = names::shown_or_id(view.rows, user).to_ascii_lowercase();
    let sources = [Source::all(Topic::Inbox(user)), Source::all(Topic::Mention(name))];
    let (mut renderer, interests) = (Renderer::new(view), Interests::new(view, user));
    let (mut scanned, mut upto, mut toggled) = (0, Hlc::ZERO, BTreeSet::new());
    let found: Vec<Notification> = Merged::new(view, &sources, before)
        .take(limits::ANSWER_EFFECTS_MAX)
        .inspect(|item| (scanned, upto) = (scanned + 1, item.timestamp.hlc))
        .take_while(|item| item.timestamp.hlc > marker)
        .filter(|item| item.user != user && !interests.hides(item.user))
        // Only the last write of a toggle counts.
        .filter(|item| item.kind != Kind::Record || toggled.insert((item.user, item.subject.clone())))
        .filter_map(|item| match item.revised_post() {
            Some(post) => of_edit(viewer, item.timestamp, renderer.render(&view.post(&post)?)?),
            None => of_item(viewer, &item, renderer.render(&item), renderer.name(item.user)),
        })
        .take(to_usize(limit.min(limits::ANSWER_NOTIFICATIONS_MAX)))
        .collect();
    let next = (scanned == limits::ANSWER_EFFECTS_MAX && upto > marker).then_some(upto);
    QueryResponse::Notifications { found, cursor: view.upto.clone(), next }
}

/// The notification for an edit at this timestamp, if it was the first to mention the viewer and the post still does.
pub(crate) fn of_edit(viewer: &Viewer<'_>, timestamp: Timestamp, post: Rendered) -> Option<Notification> {
    let post = viewer.with_marks(viewer.reveal(post)?);
    let is_first = posts::notifying_edit(viewer.view.rows, &post.post_id(), viewer.user) == Some(timestamp);
    (is_first && viewer.is_mentioned_in(&post)).then(|| Notification {
        kind: NotificationKind::Mention,
        by: post.author.clone(),
        timestamp,
        post: Some(post),
    })
}

/// The notification for an item in the viewer's inbox. `post` is the post that the item created or refers to, and `by` the
/// name of the item's account.
pub(crate) fn of_item(viewer: &Viewer<'_>, item: &Item, post: Option<Rendered>, by: String) -> Option<Notification> {
    let view = viewer.view;
    if moderation::is_suspended(view.rows, item.user) {
        return None;
    }
    let post = post.and_then(|post| viewer.reveal(post)).map(|post| viewer.with_marks(post));
    let kind = if item.kind == Kind::Post {
        let post = post.as_ref()?;
        // A mention that an edit added notifies at the time of that edit.
        if post.details.edited.is_some() && posts::notifying_edit(view.rows, &post.post_id(), viewer.user).is_some() {
            return None;
        }
        let is_reply = post.details.reply_to.as_ref().is_some_and(|parent| parent.author == viewer.user);
        if is_reply { NotificationKind::Reply } else { NotificationKind::Mention }
    } else {
        let record = rows::decode::<RecordRow>(&item.row(view.rows)?)?.record;
        // A later write may have undone it.
        view.record(item.user, record.collection, &record.key).filter(|(last, _)| *last == item.timestamp)?;
        match (record.collection, &post) {
            (Collection::Follow, _) if !Follows::new(view).is_pending(item.user, viewer.user) => {
                NotificationKind::Follow
            }
            // Version 1 has no such kind.
            (Collection::Follow, _) if viewer.scope == Scope::All => NotificationKind::FollowRequest,
            (Collection::Like, Some(_)) => NotificationKind::Like,
            (Collection::Boost, Some(_)) => NotificationKind::Boost,
            (_, _) => return None,
        }
    };
    Some(Notification { kind, by, timestamp: item.timestamp, post })
}
