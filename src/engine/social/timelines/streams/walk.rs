//! Turns each entry into the events of the streams that it concerns.
//!
//! Which streams an entry concerns is decided as of their cursor. What each may read is decided by its viewer, as of
//! now: an old cursor gives no access that has ended since.
//!
//! A delete goes to every stream whose viewer may know of the post. Nothing that is stored says who was shown it, and a
//! client ignores the delete of a post that it does not have.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::slice;

use super::subscribers::{Listener, Slot, Subscribers, Viewers};
use crate::replica::keys::Timestamp;
use crate::replica::payload::{KnownRevision, Payload as _};
use crate::replica::requests::RequestRow;
use crate::replica::{entry, rows};
use crate::social::moderation::{self, Hidden};
use crate::social::notifications;
use crate::social::notifications::late;
use crate::social::tables::item::Item;
use crate::social::tables::remote::web_visibility;
use crate::social::tables::schema;
use crate::social::tables::schema::Entry;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{given_id, lists, posts, records};
use crate::social::timelines::{self, repair_notices};
use crate::social::viewer::{Filter, Follows, Interests, Rendered, Renderer, reach};
use gaggle_base::id::{Origin, Seq, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::post::{Change, PostId, Restriction, Revision, Visibility};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::response::{Notification, PostView, StreamEvent};

/// The streams that are at one cursor, while they advance.
pub(super) struct Walk<'a> {
    view: View<'a>,
    pub(super) viewers: Viewers<'a>,
    subscribers: &'a Subscribers,
    /// The listeners of each author, looked up once.
    listeners: BTreeMap<UserId, Rc<[Listener]>>,
    renderer: Renderer<'a>,
    /// The events of each stream that has any.
    pub(super) events: BTreeMap<Slot, Vec<StreamEvent>>,
    /// The number of events of all streams together.
    pub(super) delivered: usize,
    pub(super) reached: VersionVector,
    /// What `reached` held of an origin before the current entry.
    before: Option<(Origin, Seq)>,
}

impl<'a> Walk<'a> {
    pub(super) fn new(view: View<'a>, from: &VersionVector, subscribers: &'a Subscribers) -> Self {
        Self {
            view,
            subscribers,
            viewers: Viewers::new(view, subscribers),
            listeners: BTreeMap::new(),
            renderer: Renderer::new(view),
            events: BTreeMap::new(),
            delivered: 0,
            reached: from.clone(),
            before: None,
        }
    }

    /// A limit on events, lowered if their cursors are long: each event has a copy.
    pub(super) fn scaled(&self, events: usize) -> usize {
        events.div_ceil(1 + self.reached.len() / limits::EVENT_ORIGINS)
    }

    /// Passes one entry. Returns the most bytes that its events take in one stream's frame.
    pub(super) fn pass(&mut self, entry: &Entry) -> usize {
        let origin = entry.id.origin;
        self.before = Some((origin, self.reached.get(origin)));
        self.reached.raise(origin, entry.id.seq);
        let repaired = repair_notices::resolve(self.view.rows, &entry.payload);
        let entry = &*entry::as_news(repaired.as_ref().unwrap_or(entry));
        match &entry.payload {
            Payload::Post(_) => self.pass_item(entry),
            Payload::Record(record) => self.pass_record(entry, record),
            Payload::Revision(Revision { post, change, .. }) => match posts::request(self.view.rows, post) {
                Some(row) if change.is_delete() => self.pass_delete(entry, post, &row),
                Some(row) if row.revisions.iter().all(|known| posts::restates_first(&row, &known.change)) => 0,
                Some(row) => self.pass_edit(entry, post, &row) + self.pass_added_mentions(entry, post, change),
                None => 0,
            },
            Payload::Register(_) | Payload::Trim(_) => 0,
        }
    }

    fn pass_record(&mut self, entry: &Entry, Record { collection, key, value, .. }: &Record) -> usize {
        match (collection, key) {
            (Collection::Boost, _) if *value == Value::Off => self.pass_undone_boost(entry, key),
            (Collection::Remove, RecordKey::Post(post)) => self.pass_removal(entry, post),
            (_, RecordKey::Post(_)) => self.pass_item(entry),
            (Collection::Suspend, RecordKey::Account(user)) => self.pass_suspension(entry, *user),
            (_, RecordKey::Account(other)) => {
                self.listeners.remove(other);
                self.listeners.remove(&entry.user);
                let bytes = self.pass_item(entry);
                match (collection, value) {
                    (Collection::Follow, Value::On) => bytes + self.pass_follow(entry, entry.user, *other),
                    (Collection::FollowApproval, _) => bytes + self.pass_follow(entry, *other, entry.user),
                    (_, _) => bytes,
                }
            }
            (Collection::Warning, _) => self.pass_item(entry) + limits::RECORD_BYTES_MAX,
            (Collection::SiteNotice, _) => self.pass_item(entry) + limits::LARGE_RECORD_BYTES_MAX,
            (Collection::Locked, _) => {
                self.listeners.remove(&entry.user);
                let followers =
                    self.subscribers.homes_on(self.view, Collection::Follow, &RecordKey::Account(entry.user));
                followers
                    .into_iter()
                    .map(|(follower, _)| self.pass_follow(entry, follower, entry.user))
                    .max()
                    .unwrap_or(0)
            }
            (_, _) => 0,
        }
    }

    /// Adds an event of the current entry to a stream.
    fn emit(&mut self, slot: Slot, mut event: StreamEvent) {
        event.cursor_mut().clone_from(&self.reached);
        // Only the last event of an entry has a cursor that holds the entry.
        let events = self.events.entry(slot).or_default();
        let last = events.last_mut().map(StreamEvent::cursor_mut);
        if let Some((cursor, (origin, seq))) = last.filter(|cursor| **cursor == self.reached).zip(self.before) {
            cursor.set(origin, seq);
        }
        events.push(event);
        self.delivered += 1;
    }

    /// Delivers a notification of the current entry, under the id that it has in its list.
    fn notify(&mut self, slot: Slot, entry: &Entry, one: Notification) {
        let listed = if entry.is_late_act { late::at_notice(&self.viewers.get(slot), one) } else { Some(one) };
        if let Some(one) = listed {
            self.emit(slot, StreamEvent::Notification { notification: one, cursor: VersionVector::new() });
        }
    }

    /// Delivers a post to those of these streams whose viewer may read it. Returns its size in a frame.
    fn emit_post(
        &mut self,
        streams: impl IntoIterator<Item = Slot>,
        post: &Rendered,
        event: fn(PostView) -> StreamEvent,
    ) -> usize {
        // Nobody has marked a post that is new.
        let may_be_marked = post.details().edited.is_some() || post.details().boosted_by.is_some();
        for slot in streams {
            let viewer = self.viewers.get(slot);
            if let Some(post) = viewer.reveal(post.clone()) {
                self.emit(slot, event(if may_be_marked { viewer.with_marks(post) } else { viewer.annotated(post) }));
            }
        }
        self.event_bytes(post.content_bytes())
    }

    fn event_bytes(&self, content: usize) -> usize {
        timelines::item_bytes(content, self.reached.len())
    }

    /// The home streams that follow an author, as of their cursor.
    fn listeners(&mut self, author: UserId) -> Rc<[Listener]> {
        let view = View::new(self.view.rows, &self.reached);
        let subscribers = self.subscribers;
        self.listeners.entry(author).or_insert_with(|| subscribers.listeners(view, author).into()).clone()
    }

    /// The home streams that have a post because `by` wrote or boosted it at this timestamp, or because of its hashtags.
    fn homes(&mut self, by: UserId, at: Timestamp, post: &Rendered, topics: &[Topic]) -> BTreeSet<Slot> {
        let listeners = self.listeners(by);
        let view = View::new(self.view.rows, &self.reached);
        let is_plain = Interests::all_followers_want(post);
        // An account may have many streams, and follow many of the hashtags.
        let mut decided = BTreeMap::new();
        let mut wants = |slot: &Slot| {
            let user = self.subscribers.user(*slot);
            *decided.entry(user).or_insert_with(|| Interests::new(view, user).wants(by, post))
        };
        let mut homes: BTreeSet<Slot> = listening(&listeners, at).filter(|slot| is_plain || wants(slot)).collect();
        homes.extend(listening(&self.subscribers.tag_listeners(view, topics), at).filter(wants));
        homes.retain(|slot| self.viewers.get(*slot).preferences.home_admits(by, post.details()));
        homes
    }

    /// Delivers a post or a toggle: to timelines, and as a notification. Imported ones are not news.
    fn pass_item(&mut self, entry: &Entry) -> usize {
        if entry::backdated(entry).is_some() {
            return 0;
        }
        let rows = self.view.rows;
        let by = entry.user;
        let topics = schema::topics(&entry.payload, by);
        let view = View::new(rows, &self.reached);
        let is_for_homes = topics.contains(&Topic::By(by))
            && (!self.subscribers.tag_listeners(view, &topics).is_empty() || !self.listeners(by).is_empty());
        let others = self.subscribers.others(self.view, by, entry.payload.kind(), &topics);
        let notified = self.subscribers.notified(self.view, by, &topics);
        if !is_for_homes && others.is_empty() && notified.is_empty() {
            return 0;
        }
        let Some(row) = RequestRow::<Payload>::get(rows, by, &entry.request) else { return 0 };
        let Some((item, timestamp, seq)) = self.effect(entry, &row) else { return 0 };
        let is_first = self.is_first_arrival(entry, &row);
        let post = self.renderer.render(&item).map(|post| post.at(timestamp, seq));
        let mut bytes = 0;
        if let Some(post) = &post {
            let homes = if is_for_homes { self.homes(by, timestamp, post, &topics) } else { BTreeSet::new() };
            let mut streams = Vec::from_iter(homes.into_iter().chain(listed(&self.viewers, others, by, post)));
            if item.kind == Kind::Post && row.entries.len() > 1 {
                let apps = streams.extract_if(.., |slot| self.subscribers.all[slot].is_for_app).collect();
                bytes += self.emit_by_id(apps, entry, &row, post);
            }
            if is_first {
                bytes += self.emit_post(streams, post, StreamEvent::Post);
            }
        }
        if !is_first {
            return bytes;
        }
        let before = self.delivered;
        for slot in notified {
            let name = self.renderer.name(by);
            if let Some(mut notification) = notifications::of_item(&self.viewers.get(slot), &item, post.clone(), name) {
                notification.timestamp = timestamp;
                self.notify(slot, entry, notification);
            }
        }
        bytes
            + if self.delivered > before {
                self.event_bytes(post.as_ref().map_or(0, Rendered::content_bytes))
            } else {
                0
            }
    }

    /// The effect of an entry and its position, unless another entry of the same request has been passed.
    fn first_arrival(&self, entry: &Entry) -> Option<(Item, Timestamp, Seq)> {
        let row = RequestRow::<Payload>::get(self.view.rows, entry.user, &entry.request)?;
        self.effect(entry, &row).filter(|_| self.is_first_arrival(entry, &row))
    }

    fn is_first_arrival(&self, entry: &Entry, row: &RequestRow<Payload>) -> bool {
        !row.entries.iter().any(|known| known.id() != entry.id && self.reached.holds(known.id()))
    }

    /// The effect of an entry's request, and its position.
    fn effect(&self, entry: &Entry, row: &RequestRow<Payload>) -> Option<(Item, Timestamp, Seq)> {
        // The first entry gives the effect its position, once readers see that entry.
        let first = row.entries.first().filter(|first| self.view.upto.holds(first.id()));
        let (timestamp, seq) = first.map_or((entry.timestamp(), entry.id.seq), |first| (first.timestamp(), first.seq));
        Some((Item::of_request(entry.user, &entry.request, row)?, timestamp, seq))
    }

    /// Delivers an entry of a post that several hosts have accepted to apps, under the id that the post has as of the cursor.
    /// A further entry makes one id lose, which is deleted. If the app had the post under that one, it gets it again.
    fn emit_by_id(&mut self, apps: Vec<Slot>, entry: &Entry, row: &RequestRow<Payload>, post: &Rendered) -> usize {
        let mut passed = Vec::from_iter(row.entries.iter().filter(|known| self.reached.holds(known.id())).cloned());
        let now = given_id::among(self.view.rows, &post.post_id(), &passed).unwrap_or(post.details().created);
        passed.retain(|known| known.id() != entry.id);
        let before = given_id::among(self.view.rows, &post.post_id(), &passed);
        let lost = before.map(|before| if before == now { entry.hlc } else { before }).filter(|lost| *lost != now);
        for (slot, created) in apps.iter().filter_map(|slot| Some((*slot, lost?))) {
            let viewer = self.viewers.get(slot);
            if viewer.may_know(entry.user, post.details().restriction.as_ref()) && viewer.admits_post(&post.post_id()) {
                self.emit(slot, StreamEvent::Gone { created, cursor: VersionVector::new() });
            }
        }
        let apps = apps.into_iter().filter(|_| before != Some(now));
        self.event_bytes(0) + self.emit_post(apps, &post.clone().with_id(now), StreamEvent::Post)
    }

    /// Delivers an edit to the streams of all lists that have the post, or had it with an earlier text.
    fn pass_edit(&mut self, entry: &Entry, id: &PostId, row: &RequestRow<Payload>) -> usize {
        let is_retry = |known: &KnownRevision<Change>| {
            known.request == entry.request && known.entry.id() != entry.id && self.reached.holds(known.entry.id())
        };
        let rows = self.view.rows;
        let author = id.author;
        let key = RecordKey::Post(id.clone());
        let Some(at) = row.first_in(&self.reached).filter(|_| !row.revisions.iter().any(is_retry)) else { return 0 };
        let Some(post) = self.view.post(id).and_then(|item| self.renderer.render(&item)) else { return 0 };
        let edited = row.revisions.iter().filter_map(|known| Some(row.payload.clone()?.revised(&known.change)));
        let topics: BTreeSet<Topic> = row
            .payload
            .clone()
            .into_iter()
            .chain(edited)
            .flat_map(|version| schema::topics(&version, author))
            .collect();
        let topics: Vec<Topic> = topics.into_iter().collect();
        let mut streams = self.homes(author, at, &post, &topics);
        let view = View::new(rows, &self.reached);
        streams.extend(self.subscribers.marked(view, &key));
        // A stream that delivered a boost has the post, even if it would have omitted the post as a reply.
        let hiding = self.subscribers.hiding(self.view, author);
        for (user, at) in boosts(view, &key) {
            let listeners = self.listeners(user);
            streams.extend(listening(&listeners, at).filter(|slot| !hiding.contains(&self.subscribers.user(*slot))));
        }
        let others = self.subscribers.others(self.view, author, Kind::Post, &topics);
        streams.extend(listed(&self.viewers, others, author, &post));
        let notified = self.subscribers.notified(self.view, author, &topics).into_iter();
        streams.extend(notified.filter(|slot| reach::delivers(&self.viewers.get(*slot), at, post.details())));
        self.emit_post(streams, &post, StreamEvent::Edited)
    }

    /// Notifies the accounts that an edit mentions for the first time.
    fn pass_added_mentions(&mut self, entry: &Entry, id: &PostId, change: &Change) -> usize {
        let inboxes: Vec<Topic> = change.notifies.iter().flatten().copied().map(Topic::Inbox).collect();
        let notified = self.subscribers.notified(self.view, id.author, &inboxes);
        let item = if notified.is_empty() { None } else { self.view.post(id) };
        let Some(post) = item.and_then(|item| self.renderer.render(&item)) else { return 0 };
        for slot in notified {
            if let Some(notification) = notifications::of_edit(&self.viewers.get(slot), entry.timestamp(), post.clone())
            {
                self.notify(slot, entry, notification);
            }
        }
        self.event_bytes(post.content_bytes())
    }

    fn pass_undone_boost(&mut self, entry: &Entry, key: &RecordKey) -> usize {
        if self.listeners(entry.user).is_empty() && self.lists_with(entry.user).is_empty() {
            return 0;
        }
        let Some((item, ..)) = self.first_arrival(entry) else { return 0 };
        let boost = self.view.turned_on_before(entry.user, Collection::Boost, key, Some(item.timestamp));
        boost.map_or(0, |(at, _)| self.emit_gone_boost(entry.user, at, key))
    }

    /// The streams of the lists that get an account's boosts.
    fn lists_with(&self, member: UserId) -> Vec<Slot> {
        let streams = self.subscribers.others(self.view, member, Kind::Record, &[Topic::By(member)]);
        streams.into_iter().map(|(slot, _)| slot).collect()
    }

    /// Reports that a boost is gone to the streams that had it.
    fn emit_gone_boost(&mut self, by: UserId, at: Timestamp, key: &RecordKey) -> usize {
        let RecordKey::Post(post) = key else { return 0 };
        let listeners = self.listeners(by);
        let before = self.delivered;
        let restriction = posts::restriction(self.view.rows, post);
        for slot in listening(&listeners, at).chain(self.lists_with(by)) {
            let viewer = self.viewers.get(slot);
            if viewer.may_know(post.author, restriction.as_ref()) && viewer.admits_post(post) {
                self.emit(slot, StreamEvent::Gone { created: at.hlc, cursor: VersionVector::new() });
            }
        }
        if self.delivered > before { self.event_bytes(0) } else { 0 }
    }

    /// Reports a delete. The tables no longer have the post's entry, so the stream may not have passed it.
    fn pass_delete(&mut self, entry: &Entry, post: &PostId, row: &RequestRow<Payload>) -> usize {
        let is_retry = |known: &KnownRevision<Change>| {
            known.change.is_delete() && known.entry.id() != entry.id && self.reached.holds(known.entry.id())
        };
        if row.first_in(self.view.upto).is_none() || row.revisions.iter().any(is_retry) {
            return 0;
        }
        self.emit_deleted(slice::from_ref(post))
    }

    /// Reports a removal as a delete, unless operators have undone it.
    fn pass_removal(&mut self, entry: &Entry, post: &PostId) -> usize {
        let was_visible =
            posts::request(self.view.rows, post).is_some_and(|row| row.first_in(self.view.upto).is_some());
        let is_new = was_visible && Hidden::new(self.view.rows).has_post(post) && self.first_arrival(entry).is_some();
        if is_new { self.emit_deleted(slice::from_ref(post)) } else { 0 }
    }

    /// Reports the newest posts and boosts of a suspended account as deleted. A stream that reads the tables misses this,
    /// but its client was away for so long that it reloads its lists.
    fn pass_suspension(&mut self, entry: &Entry, user: UserId) -> usize {
        let view = self.view;
        if !moderation::is_suspended(view.rows, user) || self.first_arrival(entry).is_none() {
            return 0;
        }
        let count = self.scaled(limits::FEEDS_ITEMS_MAX) / self.subscribers.all.len().max(1);
        let count = count.clamp(self.scaled(limits::FEED_SUSPENDED_POSTS_MIN), limits::FEED_SUSPENDED_POSTS_MAX);
        let count = count.min(limits::ANSWER_BYTES_MAX / self.event_bytes(0));
        let (posts, boosts): (Vec<Item>, Vec<Item>) = lists::newest_after(view, Topic::By(user), None, count)
            .into_iter()
            .partition(|item| item.kind == Kind::Post);
        let posts = posts
            .iter()
            .filter_map(|item| item.cause(view.rows))
            .map(|cause| PostId { author: user, request: cause.request });
        let bytes = self.emit_deleted(&posts.collect::<Vec<_>>());
        let boosts = boosts
            .iter()
            .filter_map(|item| Some((item.timestamp, rows::decode::<records::RecordRow>(&item.row(view.rows)?)?)));
        bytes + boosts.map(|(at, row)| self.emit_gone_boost(user, at, &row.record.key)).sum::<usize>()
    }

    /// The streams whose viewer may know of a post with this restriction.
    fn knowing(&self, post: &PostId, restriction: Option<&Restriction>) -> Vec<Slot> {
        let rows = self.view.rows;
        let Some(restricted) = restriction else {
            let is_open =
                web_visibility(self.view.rows, post.author) == Default::default() && !posts::is_for_members(rows, post);
            let all = self.subscribers.all.keys().copied();
            return all.filter(|slot| is_open || self.viewers.get(*slot).admits_post(post)).collect();
        };
        let mut slots = self.subscribers.restriction(rows, post.author, restricted);
        slots.retain(|slot| self.viewers.get(*slot).may_know(post.author, restriction));
        slots
    }

    /// Reports that these posts are gone, and then their boosts: apps show each boost as a post of its own.
    fn emit_deleted(&mut self, deleted: &[PostId]) -> usize {
        let view = self.view;
        for post in deleted {
            let Some(row) = posts::request(view.rows, post) else { continue };
            let Some((first, retries)) = row.entries.split_first() else { continue };
            for slot in self.knowing(post, posts::restriction_of(&row).as_ref()) {
                self.emit(
                    slot,
                    StreamEvent::Deleted { post: post.clone(), created: first.hlc, cursor: VersionVector::new() },
                );
                // A post that two hosts accepted may have been delivered with either timestamp.
                for retry in retries {
                    self.emit(slot, StreamEvent::Gone { created: retry.hlc, cursor: VersionVector::new() });
                }
            }
        }
        let mut bytes = deleted.len() * self.event_bytes(0);
        let events_max = self.delivered + self.scaled(limits::FEEDS_ITEMS_MAX);
        for key in deleted.iter().rev().cloned().map(RecordKey::Post) {
            for (by, at) in boosts(view, &key) {
                // The frame of one stream has a limit too.
                if self.delivered >= events_max || bytes >= limits::ANSWER_BYTES_MAX {
                    return bytes;
                }
                bytes += self.emit_gone_boost(by, at, &key);
            }
        }
        bytes
    }

    /// Delivers the posts that belong in a home timeline because this entry puts a follow into effect, or moves its start
    /// back, but that arrived before the entry.
    fn pass_follow(&mut self, entry: &Entry, follower: UserId, followee: UserId) -> usize {
        let Some(streams) = self.subscribers.homes.get(&follower).filter(|_| follower != followee).cloned() else {
            return 0;
        };
        let rows = self.view.rows;
        let Some(request) = RequestRow::<Payload>::get(rows, entry.user, &entry.request) else { return 0 };
        let mut before = self.reached.clone();
        self.before.into_iter().for_each(|(origin, seq)| before.set(origin, seq));
        let now = View::new(rows, &self.reached);
        let then = View::new(rows, &before);
        let [since, until] = [now, then].map(|view| Follows::new(view).since(follower, followee));
        let Some(since) = since.filter(|_| since != until) else { return 0 };
        // If this entry is an earlier attempt of a known request, the row now has the earlier timestamp, and no longer
        // shows what applied before.
        let is_new = request.first_in(&before).is_none();
        let was_delivered = |at: Timestamp| {
            let follow = || then.record_before(follower, Collection::Follow, &RecordKey::Account(followee), Some(at));
            let is_approved = |requested| {
                Follows::new(then).approved_at(follower, followee, requested).is_some_and(|since| since < at)
            };
            until.is_some_and(|until| at > until)
                || (is_new && follow().is_some_and(|(requested, row)| row.is_on() && is_approved(requested)))
        };
        let interests = Interests::new(now, follower);
        let late = lists::newest_after(then, Topic::By(followee), Some(since), limits::FEED_LATE_POSTS_MAX).into_iter();
        let late =
            late.filter(|item| !was_delivered(then.timestamp_of(item))).filter_map(|item| self.renderer.render(&item));
        let late: Vec<Rendered> = late.filter(|post| interests.wants(followee, post)).collect();
        let mut bytes = 0;
        let mut cursors = 0;
        let is_over = |post: &Rendered| {
            bytes += post.content_bytes();
            cursors += self.event_bytes(0);
            bytes > limits::FEED_BYTES_MAX || cursors > limits::ANSWER_BYTES_MAX
        };
        let newest = &late[late.iter().rposition(is_over).map_or(0, |last| last + 1)..];
        newest.iter().map(|post| self.emit_post(streams.iter().copied(), post, StreamEvent::Post)).sum()
    }
}

/// Those streams of single lists whose filter keeps a post.
fn listed(viewers: &Viewers<'_>, streams: Vec<(Slot, Filter)>, by: UserId, post: &Rendered) -> Vec<Slot> {
    let is_public = post.details().visibility() == Visibility::Public;
    let mut is_silenced = None;
    let mut is_limited = |slot: Slot| {
        let viewer = viewers.get(slot);
        *is_silenced.get_or_insert_with(|| moderation::is_silenced(viewer.view.rows, by))
            && Interests::new(viewer.view, viewer.user).is_limited(by)
    };
    let keeps = |(slot, filter): &(Slot, Filter)| {
        if let Filter::List(id) = filter {
            return viewers.get(*slot).preferences.list_admits(*id, by, post.details());
        }
        if *filter == Filter::Messages {
            return reach::delivers(&viewers.get(*slot), post.timestamp(), post.details());
        }
        if *filter == Filter::Languages && !viewers.get(*slot).preferences.public_admits(post.details()) {
            return false;
        }
        !matches!(filter, Filter::Public | Filter::Languages) || (is_public && !is_limited(*slot))
    };
    streams.into_iter().filter(keeps).map(|(slot, _)| slot).collect()
}

/// The streams that were listening at a timestamp.
fn listening(listeners: &[Listener], at: Timestamp) -> impl Iterator<Item = Slot> {
    listeners.iter().filter(move |(_, after)| after.is_none_or(|after| at > after)).map(|(slot, _)| *slot)
}

/// The accounts that boosted a post, and when. The list ends after `FEED_LATE_POSTS_MAX` of them.
fn boosts(view: View<'_>, post: &RecordKey) -> Vec<(UserId, Timestamp)> {
    let mut found = Vec::new();
    records::each_owner(view.rows, Collection::Boost, post, &mut |user| {
        found.extend(view.turned_on(user, Collection::Boost, post).map(|(at, _)| (user, at)));
        if found.len() < limits::FEED_LATE_POSTS_MAX { rows::Walk::On } else { rows::Walk::Stop }
    });
    found
}
