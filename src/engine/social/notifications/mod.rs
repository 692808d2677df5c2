//! Notifications: what other accounts did that concerns the viewer. The read marker is shared by all devices.

pub(crate) mod collections;
mod groups;
pub(crate) mod late;
mod policy;
pub(crate) mod site;
mod sources;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use crate::replica::keys::Timestamp;
use crate::social::moderation;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{RowTest, Stretch};
use crate::social::tables::scan::Direction;
use crate::social::tables::{names, posts};
use crate::social::viewer::event::{Event, Toggle};
use crate::social::viewer::{Follows, Interests, Rendered, Renderer, Viewer, reach};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::query::ReadOnes;
use gaggle_protocol::model::requests::response::{Notification, NotificationKind, PostView, QueryResponse};
use gaggle_protocol::model::users::inbox_selection::InboxSelection;
use gaggle_protocol::model::users::personal::Verdict;

/// The viewer's notifications, the newest first. Hidden accounts and repeated toggles take no space among them.
pub(crate) fn read(viewer: &Viewer<'_>, read: ReadOnes, before: Option<Timestamp>, limit: u32) -> QueryResponse {
    let position = |collection| late::marker(viewer, collection);
    let after = (read == ReadOnes::LeftOut)
        .then(|| position(Collection::NotificationsRead).max(position(Collection::NotificationsCleared)));
    select(viewer, Verdict::Accept, &InboxSelection { after, ..Default::default() }, before, limit, &BTreeSet::new())
}

/// [`read`] for an app that polls. A [late] item is left out until it has moved, or the app would get it at both positions.
pub(crate) fn read_for_app(
    viewer: &Viewer<'_>,
    before: Option<Hlc>,
    limit: u32,
    selection: InboxSelection,
    stable: Hlc,
) -> QueryResponse {
    let inbox = late::Inbox::new(viewer);
    let end = before.and_then(Timestamp::first_of);
    let after = selection.after.max(Some(late::marker(viewer, Collection::NotificationsCleared)));
    let selection = &InboxSelection { after, ..selection };
    let mut page = select(viewer, Verdict::Accept, selection, end, limit, &inbox.late_positions());
    if let QueryResponse::Notifications { inbox: state, .. } = &mut page {
        *state = before.is_none().then(|| inbox.state(stable));
    }
    page
}

/// The newest notifications that the viewer's policy has filtered.
pub(crate) fn read_filtered(viewer: &Viewer<'_>) -> QueryResponse {
    let limit = if reach::may_hold(viewer.view, viewer.user) { u32::MAX } else { 0 };
    select(viewer, Verdict::Filter, &InboxSelection::default(), None, limit, &BTreeSet::new())
}

/// The selected notifications with this verdict, except those at the omitted positions.
fn select(
    viewer: &Viewer<'_>,
    wanted: Verdict,
    selection: &InboxSelection,
    before: Option<Timestamp>,
    limit: u32,
    omitted: &BTreeSet<Hlc>,
) -> QueryResponse {
    let view = viewer.view;
    let user = viewer.user;
    let sources = sources::of(viewer);
    let notices = late::Notices::new(viewer, &sources);
    let interests = Interests::new(view, user);
    let mut renderer = Renderer::new(view);
    let mut events = BTreeMap::new();
    let mut notification = |item: &Item| {
        let found = if let Some(post) = item.revised_post() {
            for_edit(viewer, item.timestamp, render(viewer, &mut renderer, &view.post(&post)?)?)
        } else {
            // One lookup settles all writes of a record.
            let load = || view.memoized(item.key(), |view| Event::of(view, item));
            let event = events.entry((item.user, item.kind, item.subject.clone())).or_insert_with(load);
            for_event(viewer, &mut renderer, item, event)
        };
        found.filter(|one| {
            let notice_type = one.notice.as_ref().map(|notice| notice.subject.type_name());
            selection.has_kind(one.kind)
                && !selection.omitted_notices.iter().any(|name| Some(name.as_str()) == notice_type)
                && selection.by.as_ref().is_none_or(|(_, name)| *name == one.by)
                && policy::verdict(viewer, item.user, one) == wanted
        })
    };

    let direction = if selection.from_oldest { Direction::Ascending } else { Direction::Descending };
    let from = selection.after.map_or(Hlc::ZERO, |after| Hlc(after.0.saturating_add(1)));
    let test = sources::row_test(user, selection);
    let test = (selection.kinds.is_some() || selection.by.is_some()).then_some::<RowTest<'_>>(&test);
    let mut items = sources::merge(viewer, &sources, selection, Stretch { direction, from, before }, test);
    let mut page = groups::Page::new(viewer, selection, limit);
    let mut scanned = 0;
    let mut next = None;
    while next.is_none()
        && !page.is_complete()
        && let Some(listed) = items.next()
    {
        let position = listed.timestamp;
        // Of the viewer's own records, only those for the end of a poll and for an edit notify.
        let is_heard = |item: &Item| (item.user != user || item.kind == Kind::Record) && !interests.silences(item.user);
        let item = Some(listed).filter(|_| !omitted.contains(&position.hlc));
        let item = item.and_then(|listed| notices.shown_at(listed));
        // The limit of a scan does not cut a group, whose count would then be too low.
        if item.as_ref().is_some_and(|item| item.timestamp == position && page.absorb(item, is_heard)) {
            continue;
        }
        if let Some(item) = item.filter(is_heard)
            && let Some(one) = notification(&item).and_then(|one| notices.moved(one, position))
            && !page.add(&item, one)
        {
            break;
        }
        scanned += 1;
        next = (scanned == limits::ANSWER_EFFECTS_MAX).then_some(position.hlc);
    }
    QueryResponse::new_notifications(page.finish(), view.upto.clone(), next)
}

fn render(viewer: &Viewer<'_>, renderer: &mut Renderer<'_>, item: &Item) -> Option<Rendered> {
    viewer.cached(item).unwrap_or_else(|| renderer.render(item))
}

/// [`for_item`], with the post that the item created or refers to.
fn for_event(viewer: &Viewer<'_>, renderer: &mut Renderer<'_>, item: &Item, event: &Event) -> Option<Notification> {
    let by = event.by.as_ref()?;
    let record = if item.kind == Kind::Record { Some(event.toggle.as_ref()?.notifying(item)?) } else { None };
    let post = match &event.liked {
        Some(liked) => render(viewer, renderer, liked).map(|post| post.at(item.timestamp, item.entries.seq)),
        None if record.is_none_or(|record| matches!(record.key, RecordKey::Post(_))) => render(viewer, renderer, item),
        None => None,
    };
    for_item(viewer, item, record, post, by.clone())
}

/// [`for_edit`], if the viewer accepts it.
pub(crate) fn of_edit(viewer: &Viewer<'_>, timestamp: Timestamp, post: Rendered) -> Option<Notification> {
    let by = post.details().user;
    for_edit(viewer, timestamp, post).filter(|one| policy::verdict(viewer, by, one) == Verdict::Accept)
}

/// [`for_item`], if the viewer accepts it.
pub(crate) fn of_item(viewer: &Viewer<'_>, item: &Item, post: Option<Rendered>, by: String) -> Option<Notification> {
    if moderation::is_suspended(viewer.view.rows, item.user) {
        return None;
    }
    let toggle = Toggle::of(viewer.view, item);
    let record = toggle.as_ref().and_then(|toggle| toggle.notifying(item));
    for_item(viewer, item, record, post, by).filter(|one| policy::verdict(viewer, item.user, one) == Verdict::Accept)
}

/// Whether a post is here only because the viewer has asked to be notified of all posts of its author.
fn is_only_subscribed(viewer: &Viewer<'_>, post: &PostView) -> bool {
    viewer.preferences.is_used()
        && viewer.view.is_on(viewer.user, Collection::NotifyOfPosts, &RecordKey::Account(post.details.user))
        && !post.details.recipients().contains(&viewer.user)
        && !viewer.is_mentioned_in(post)
}

/// Whether a post by a subscribed author notifies. It must belong in the home timeline, and must not be a reply to
/// another account.
fn is_announced(viewer: &Viewer<'_>, post: &PostView) -> bool {
    let author = post.details.user;
    post.visibility() != Visibility::Direct
        && viewer.view.post(&post.post_id()).is_some_and(|item| !item.is_imported(viewer.view.rows))
        && !post.details.has_unknown_parent()
        && post.details.reply_to.as_ref().is_none_or(|parent| parent.author == author)
        && Follows::new(viewer.view).is_following(viewer.user, author)
        && viewer.preferences.follow_admits(author, &post.details)
}

/// The notification for an edit at this timestamp, if it was the first to mention the viewer and the post still does.
fn for_edit(viewer: &Viewer<'_>, timestamp: Timestamp, post: Rendered) -> Option<Notification> {
    let post = viewer.with_marks(viewer.reveal(post)?);
    let is_first = posts::notifying_edit(viewer.view.rows, &post.post_id(), viewer.user) == Some(timestamp);
    (is_first && viewer.is_mentioned_in(&post)).then(|| {
        let by = post.author.clone();
        Notification { post: Some(post), ..Notification::from_parts(NotificationKind::Mention, by, timestamp) }
    })
}

/// The notification for an item in the viewer's inbox, with its record if that notifies. `post` is the post that the item
/// created or refers to, and `by` the name of the item's account, which is not suspended.
fn for_item(
    viewer: &Viewer<'_>,
    item: &Item,
    record: Option<&Record>,
    post: Option<Rendered>,
    by: String,
) -> Option<Notification> {
    let view = viewer.view;
    let post = post.and_then(|post| viewer.reveal(post)).map(|post| viewer.with_marks(post));
    let kind = if item.kind == Kind::Post {
        let post = post.as_ref()?;
        // A mention that an edit added notifies at the time of that edit.
        if post.details.edited.is_some() && posts::notifying_edit(view.rows, &post.post_id(), viewer.user).is_some() {
            return None;
        }
        let is_reply = post.details.reply_to.as_ref().is_some_and(|parent| parent.author == viewer.user);
        if is_reply {
            NotificationKind::Reply
        } else if post.quoted().is_some_and(|quoted| quoted.details.user == viewer.user) {
            NotificationKind::Quote
        } else if is_only_subscribed(viewer, post) {
            is_announced(viewer, post).then_some(NotificationKind::Status)?
        } else {
            is_addressed(viewer, post).then_some(NotificationKind::Mention)?
        }
    } else {
        let record = record?;
        match (record.collection, &post) {
            (Collection::Follow, _) if !Follows::new(view).is_pending(item.user, viewer.user) => {
                NotificationKind::Follow
            }
            (Collection::Follow, _) => NotificationKind::FollowRequest,
            (Collection::Like, Some(_)) => NotificationKind::Like,
            (Collection::Boost, Some(post)) if post.details.user == viewer.user => NotificationKind::Boost,
            (Collection::PollEnd, Some(_)) => NotificationKind::Poll,
            (Collection::EditNotification, Some(post))
                if !Interests::new(view, viewer.user).silences(post.details.user) =>
            {
                NotificationKind::Update
            }
            (Collection::Warning, _) => return for_warning(viewer, item, &record.value),
            (Collection::SiteNotice, _) => {
                return site::notification(viewer, record, item.timestamp);
            }
            (_, _) => return None,
        }
    };
    let by = post
        .as_ref()
        .filter(|_| matches!(kind, NotificationKind::Poll | NotificationKind::Update))
        .map_or(by, |post| post.author.clone());
    Some(Notification { post, ..Notification::from_parts(kind, by, item.timestamp) })
}

/// The notification for a warning. As in Mastodon it comes from the warned account, because apps need one.
fn for_warning(viewer: &Viewer<'_>, item: &Item, value: &Value) -> Option<Notification> {
    let warning = Some(Box::new(value.get()?));
    let by = names::shown_or_id(viewer.view.rows, viewer.user);
    Some(Notification { warning, ..Notification::from_parts(NotificationKind::Warning, by, item.timestamp) })
}

/// Whether a post in the viewer's inbox is there as a mention. A quote stays there after it is revoked.
fn is_addressed(viewer: &Viewer<'_>, post: &PostView) -> bool {
    post.details.quote.is_none() || post.details.recipients().contains(&viewer.user) || viewer.is_mentioned_in(post)
}
