//! Notifications and direct messages that arrive late.
//!
//! An app polls for the items after the newest id that it has, and ids are timestamps. An item from the other side of a
//! partition can arrive below that id, where the app would never look. It must get a new position, but only then: a user
//! who stayed on the item's own side has seen it, and must not get it again.
//!
//! 1. Before a gateway shows an inbox beyond the *stable* timestamp, below which nothing can arrive any more, it stores a
//!    [checkpoint](InboxCheckpoint): the newest position, and the entries that its host holds.
//! 2. An item that is below a checkpoint's position and not among its entries is *late*.
//! 3. The next poll at any host finds it, and stores a *notice*. From then on the item is listed at the notice's timestamp,
//!    which is above every id and read marker so far. Until then, pages for apps leave it out.
//!
//! Checkpoints and notices are ordinary records, so all hosts agree on them. Hosts that notice one item at the same time use
//! the same request id, and their notices merge. A notice can itself be late, and is then followed by another.
//!
//! A timestamp is stable once every host holds it, and this host holds what they had then. That usually takes
//! milliseconds. Only a [late act](crate::dispatch::act_order) arrives below it, and that brings its notice along.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use super::sources;
use crate::replica::keys::Timestamp;
use crate::replica::{log, rows};
use crate::social::dates;
use crate::social::tables::by_time;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::posts;
use crate::social::tables::records::RecordRow;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::viewer::Viewer;
use gaggle_base::id::{EntryId, RequestId};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::numbered::{ids_in, key};
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::post::{Post, PostId};
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of};
use gaggle_protocol::model::requests::credentials::derived_id;
use gaggle_protocol::model::requests::response::Notification;
use gaggle_protocol::model::users::inbox::{InboxCheckpoint, InboxState};

/// The notices in a viewer's inbox.
pub(super) struct Notices<'a> {
    viewer: &'a Viewer<'a>,
    sources: &'a [Source],
    /// Most accounts have none, and need no lookup per item.
    has_any: bool,
}

impl<'a> Notices<'a> {
    pub(super) fn new(viewer: &'a Viewer<'a>, sources: &'a [Source]) -> Self {
        Self { viewer, sources, has_any: viewer.view.has_written(viewer.user, Collection::LateNotification) }
    }

    /// The item that is shown at the position of a listed one: itself, the item that it is the notice of, or none if it has
    /// moved on.
    pub(super) fn shown_at(&self, listed: Item) -> Option<Item> {
        if !self.has_any {
            return Some(listed);
        }
        let view = self.viewer.view;
        let user = self.viewer.user;
        let own = (listed.user == user).then(|| record_of(view, &listed)).flatten();
        let Some(at) =
            own.filter(|own| own.collection == Collection::LateNotification).and_then(|own| ids_in(&own.key))
        else {
            return self.last_notice(&listed).is_none().then_some(listed);
        };
        let at = Hlc(at.0);
        let item = Merged::new(view, self.sources, after(at)).next().filter(|item| item.timestamp.hlc == at);
        let item = item.or_else(|| by_time::items_at(view, at).into_iter().find(|item| item.kind == Kind::Post));
        item.filter(|item| self.last_notice(item) == Some(listed.timestamp))
    }

    /// The timestamp of an item's last notice. A post that two hosts have stored may have had its notice before its earlier
    /// entry arrived, under the timestamp of the later one.
    fn last_notice(&self, item: &Item) -> Option<Timestamp> {
        let view = self.viewer.view;
        let user = self.viewer.user;
        let is_retried = item.kind == Kind::Post && !item.entries.also.is_empty();
        let request = is_retried
            .then(|| posts::request(view.rows, &PostId { author: item.user, request: item.cause(view.rows)?.request }))
            .flatten();
        let retries = request.iter().flat_map(|request| &request.entries).map(|entry| entry.hlc);
        let notice = |at: Hlc| view.record(user, Collection::LateNotification, &key(at.0, 0)).map(|(at, _)| at);
        retries.chain([item.timestamp.hlc]).filter_map(notice).max()
    }

    /// A notification at its position, unless it was dismissed there. It keeps its date.
    pub(super) fn moved(&self, one: Notification, position: Timestamp) -> Option<Notification> {
        if position == one.timestamp {
            return Some(one);
        }
        let date = Some(dates::of(self.viewer.view.rows, one.timestamp.hlc));
        (!self.is_dismissed(position)).then_some(Notification { timestamp: position, date, ..one })
    }

    fn is_dismissed(&self, position: Timestamp) -> bool {
        self.viewer.view.is_on(self.viewer.user, Collection::DismissedNotification, &key(position.hlc.0, 0))
    }
}

/// The record that an item wrote.
fn record_of(view: View<'_>, item: &Item) -> Option<Record> {
    let row = (item.kind == Kind::Record).then(|| item.row(view.rows))??;
    Some(rows::decode::<RecordRow>(&row)?.record)
}

/// The bound of a scan that starts at a timestamp.
fn after(at: Hlc) -> Option<Timestamp> {
    Timestamp::first_of(Hlc(at.0.saturating_add(1)))
}

/// The position of a late item, and the record whose write replaces it.
type Move = (Hlc, Collection, RecordKey);

/// A viewer's notifications and messages, with the checkpoints of all hosts.
pub(crate) struct Inbox<'a> {
    viewer: &'a Viewer<'a>,
    sources: Vec<Source>,
    /// The last checkpoint of each host, with its timestamp and its entry.
    checkpoints: Vec<(Timestamp, EntryId, InboxCheckpoint)>,
}

impl<'a> Inbox<'a> {
    pub(crate) fn new(viewer: &'a Viewer<'a>) -> Self {
        let view = viewer.view;
        let user = viewer.user;
        let mut sources = sources::of(viewer);
        sources.push(Source::all(Topic::Direct(user)));
        let next = |after: Option<&RecordKey>| view.next_key(user, Collection::InboxCheckpoint, after);
        let checkpoints = std::iter::successors(next(None), |key| next(Some(key))).filter_map(|key| {
            let (at, row) = view.record(user, Collection::InboxCheckpoint, &key)?;
            Some((at, EntryId { origin: at.origin, seq: row.cause.entries.seq }, row.record.value.get()?))
        });
        Self { viewer, sources, checkpoints: checkpoints.collect() }
    }

    /// The position of the newest item.
    pub(crate) fn newest(&self) -> Hlc {
        Merged::new(self.viewer.view, &self.sources, None).next().map_or(Hlc::ZERO, |item| item.timestamp.hlc)
    }

    /// The timestamp and the entry of the newest checkpoint.
    pub(crate) fn last_checkpoint(&self) -> Option<(Hlc, EntryId)> {
        self.checkpoints.iter().map(|(at, entry, _)| (at.hlc, *entry)).max()
    }

    /// What a gateway must know before it shows the inbox.
    pub(crate) fn state(&self, stable: Hlc) -> InboxState {
        InboxState {
            newest: self.newest(),
            needs_checkpoint: self.needs_checkpoint(stable),
            stable,
            cleared: marker(self.viewer, Collection::NotificationsCleared),
        }
    }

    /// Whether showing the inbox needs a checkpoint: it has late items, or items may still arrive below its newest. A
    /// checkpoint that has become stable is replaced too, so that later polls need not search below it.
    pub(crate) fn needs_checkpoint(&self, stable: Hlc) -> bool {
        let newest = self.newest();
        let is_covered = newest <= stable || self.checkpoints.iter().any(|(.., one)| one.upto >= newest);
        !is_covered || self.overtaken().any(|(one, from)| one.upto <= stable || !self.late_for(one, from).is_empty())
    }

    /// The checkpoints that may have late items, each with the earliest timestamp that those can have.
    fn overtaken(&self) -> impl Iterator<Item = (&InboxCheckpoint, Hlc)> {
        let is_finished = |entry: EntryId, one: &InboxCheckpoint| {
            let finishes =
                |other: &InboxCheckpoint| one.upto <= other.stable && (other == one || other.held.holds(entry));
            self.checkpoints.iter().any(|(.., other)| finishes(other))
        };
        let open = self.checkpoints.iter().filter(move |(_, entry, one)| !is_finished(*entry, one));
        let view = self.viewer.view;
        open.map(move |(.., one)| (one, log::first_clock_with::<Payload>(view.rows, &one.held, view.upto)))
            .filter(|(one, from)| *from <= one.upto)
    }

    /// The moves of the items that are late for a checkpoint.
    fn late_for(&self, checkpoint: &InboxCheckpoint, from: Hlc) -> Vec<Move> {
        let view = self.viewer.view;
        let then = View::new(self.viewer.view.rows, &checkpoint.held);
        let listed = Merged::new(view, &self.sources, after(checkpoint.upto)).take(limits::ANSWER_EFFECTS_MAX);
        let unseen = listed
            .take_while(|item| item.timestamp.hlc >= from)
            .filter(|item| !then.sees(item.timestamp, &item.entries) && !item.is_imported(view.rows));
        unseen.flat_map(|listed| self.moves(listed, then)).collect()
    }

    /// The moves of a listed item that a view lacks.
    fn moves(&self, listed: Item, then: View<'_>) -> Vec<Move> {
        let view = self.viewer.view;
        let user = self.viewer.user;
        let position = listed.timestamp;
        let record = record_of(view, &listed);
        if let Some(Record { collection: collection @ Collection::LateConversation, key, .. }) = record {
            let is_last = view.record(user, collection, &key).is_some_and(|(at, _)| at == position);
            return Vec::from_iter(is_last.then_some((position.hlc, collection, key)));
        }
        // Both sides may have stored the same like or follow.
        let is_repeat =
            record.is_some_and(|one| listed.user != user && then.is_on(listed.user, one.collection, &one.key));
        let notices = Notices::new(self.viewer, &self.sources);
        let Some(item) = notices.shown_at(listed).filter(|_| !is_repeat && !notices.is_dismissed(position)) else {
            return Vec::new();
        };
        let is_message = item.kind == Kind::Post && item.user != user && item.timestamp == position;
        let restriction = is_message.then(|| Post::restriction_in(&item.subject)).flatten();
        let conversation = restriction.and_then(|restriction| restriction.conversation(item.user));
        let conversation = conversation.map(|id| (position.hlc, Collection::LateConversation, RecordKey::Id(id.0)));
        let notification = (position.hlc, Collection::LateNotification, key(item.timestamp.hlc.0, 0));
        conversation.into_iter().chain([notification]).collect()
    }

    /// The moves of all late items.
    fn late(&self) -> BTreeSet<Move> {
        self.overtaken().flat_map(|(one, from)| self.late_for(one, from)).collect()
    }

    /// The positions that late items are about to leave.
    pub(super) fn late_positions(&self) -> BTreeSet<Hlc> {
        self.late().into_iter().map(|(position, ..)| position).collect()
    }

    /// The notices of all late items with their request ids, the oldest item first.
    pub(crate) fn notices(&self) -> Vec<(RequestId, Record)> {
        self.late().into_iter().map(notice).collect()
    }
}

/// The record that makes a move, with its request id.
fn notice((position, collection, key): Move) -> (RequestId, Record) {
    let id = derived_id("late", key_of(rows::encode(&(position, key.subject(collection)))));
    (id, Record { collection, key, value: Value::On })
}

/// The first notice of the notification with this timestamp.
pub(crate) fn notice_of(at: Hlc) -> (RequestId, Record) {
    notice((at, Collection::LateNotification, key(at.0, 0)))
}

/// A notification at the position of its notice, if it has one.
pub(crate) fn at_notice(viewer: &Viewer<'_>, one: Notification) -> Option<Notification> {
    let notice = viewer.view.record(viewer.user, Collection::LateNotification, &key(one.timestamp.hlc.0, 0));
    let position = notice.map_or(one.timestamp, |(at, _)| at);
    Notices::new(viewer, &[]).moved(one, position)
}

/// The position up to which the viewer has read or cleared the notifications.
pub(super) fn marker(viewer: &Viewer<'_>, collection: Collection) -> Hlc {
    viewer.view.text(viewer.user, collection).parse().map_or(Hlc::ZERO, Hlc)
}
