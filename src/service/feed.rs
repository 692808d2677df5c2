//! Feeds: what each list tells live of the entries between two cursors, each post once, in the order of arrival.
//!
//! A post may arrive as several entries with one request id, taken at two hosts during a partition. A feed tells it at the
//! first of them. Its cursor then holds that entry, so that the others are known as repeats here and, if the client
//! continues there, on any other host.
//!
//! An edit is told where the post stands. **A delete is told to every feed**: whoever was shown the post must learn of it,
//! also if he has left its author since, or a boost of it was undone, and nothing that is still stored says who that is. It
//! is small, and a reader that does not know the post ignores it.
//!
//! One entry may give a feed several items. Whoever continues from any but the last is told all of them again: never one
//! too few.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::slice;

use crate::error::Refusal;
use crate::id::{FeedId, Origin, Seq, UserId, VersionVector};
use crate::limits;
use crate::service::device;
use crate::service::entry::{Entry, Timestamp};
use crate::service::feed_source::FeedSource;
pub use crate::service::feed_subscribers::Subscription;
use crate::service::feed_subscribers::{Deed, Listener, Subscribers, hidden_from};
use crate::service::found::Found;
use crate::service::kind::{KindId, Payload};
use crate::service::notifications;
use crate::service::operators;
use crate::service::post::PostId;
use crate::service::query::{FeedItem, LiveList, Notification, ShownPost};
use crate::service::reader::{Audience, Lines, Marks};
use crate::service::records::{self, Cause, RequestRow};
use crate::service::revision::Revision;
use crate::service::rows::{Limited, Rows, Walk};
use crate::service::set::{self, Set, Setting, Subject, Value};
use crate::service::timeline;
use crate::service::topic::Topic;
use crate::service::view::View;
use crate::time::Hlc;
use crate::topology::Readers;

/// What is new in one feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FeedStep {
    /// Which feed.
    pub feed: FeedId,
    /// In the order of arrival; or why the feed ends.
    pub items: Result<Vec<FeedItem>, Refusal>,
}

/// Walks from one cursor towards the high watermark, for every feed that stands at that cursor. Returns the steps of those
/// feeds that have something new, and the cursor reached. It holds for all of them and may fall short of the high
/// watermark: at most `FEED_ENTRIES_MAX` entries and `FEED_BYTES_MAX` bytes are walked at once.
pub fn advance(
    rows: &dyn Rows,
    from: &VersionVector,
    high_watermark: &VersionVector,
    feeds: &[Subscription],
) -> (Vec<FeedStep>, VersionVector) {
    let (mut going, mut ended) = (Vec::new(), Vec::new());
    for of in feeds {
        // Only who has a name has a timeline. A device that was revoked has none any more.
        let readers = match of.list {
            LiveList::Home | LiveList::Notifications => Readers::People,
            LiveList::Everybody | LiveList::By(_) | LiveList::Hashtag(_) | LiveList::Marked(_) => of.readers,
        };
        match device::reader(rows, of.user, readers) {
            Ok(user) if of.person.is_some_and(|person| person != user) => {
                ended.push(FeedStep { feed: of.feed, items: Err(device::revoked()) });
            }
            Ok(user) => going.push(Subscription { user, ..of.clone() }),
            Err(refusal) => ended.push(FeedStep { feed: of.feed, items: Err(refusal) }),
        }
    }
    if going.is_empty() && !ended.is_empty() {
        // Anybody can make keys, and must not have the log read for nothing.
        return (ended, from.clone());
    }
    let (steps, reached) =
        advance_by((limits::FEED_ENTRIES_MAX, limits::FEED_LOOKS_MAX), rows, from, high_watermark, &going);
    (ended.into_iter().chain(steps).collect(), reached)
}

/// [`advance`], by this many entries at most, and by no further one after this many looks at rows.
pub(super) fn advance_by(
    (entries_max, looks_max): (usize, usize),
    rows: &dyn Rows,
    from: &VersionVector,
    high_watermark: &VersionVector,
    feeds: &[Subscription],
) -> (Vec<FeedStep>, VersionVector) {
    // It only counts: an entry is passed whole.
    let counted = Limited::new(rows, usize::MAX);
    let mut walk = FeedWalk::new(View::new(&counted, high_watermark), from, feeds);
    let before = counted.left();
    let mut source = FeedSource::new(rows, from, high_watermark, entries_max, &walk.subscribers);
    let mut bytes = 0;
    for _ in 0..entries_max {
        let Some(entry) = source.next() else {
            walk.reached.merge(&source.end());
            break;
        };
        bytes += walk.pass(&entry);
        if bytes >= limits::FEED_BYTES_MAX
            || walk.told >= limits::FEEDS_ITEMS_MAX
            || before - counted.left() >= looks_max
        {
            break;
        }
    }
    walk.finish()
}

/// The feeds that stand at one cursor, on their way.
struct FeedWalk<'a> {
    view: View<'a>,
    feeds: &'a [Subscription],
    subscribers: Subscribers,
    /// Who listens to an author, looked up once.
    listeners: BTreeMap<UserId, Rc<[Listener]>>,
    lines: Lines<'a>,
    items: Vec<Vec<FeedItem>>,
    /// How many items there are for all feeds together.
    told: usize,
    reached: VersionVector,
    /// What `reached` held of an origin before the present entry.
    before: Option<(Origin, Seq)>,
}

impl<'a> FeedWalk<'a> {
    fn new(view: View<'a>, from: &VersionVector, feeds: &'a [Subscription]) -> Self {
        Self {
            view,
            feeds,
            subscribers: Subscribers::new(view, feeds),
            listeners: BTreeMap::new(),
            lines: Lines::new(view),
            items: vec![Vec::new(); feeds.len()],
            told: 0,
            reached: from.clone(),
            before: None,
        }
    }

    /// Passes one entry. Returns how many bytes it takes in the answer at most.
    fn pass(&mut self, entry: &Entry) -> usize {
        let origin = entry.id.origin;
        self.before = Some((origin, self.reached.get(origin)));
        self.reached.raise(origin, entry.id.seq);
        match &entry.payload {
            Payload::Set(Set { setting: Setting::Boost, subject, value: Value::Off }) => {
                self.pass_undone_boost(entry, subject)
            }
            Payload::Set(Set { setting: Setting::Remove, subject: Subject::Post(post), .. }) => {
                self.pass_removal(entry, post)
            }
            Payload::Post(_) | Payload::Set(Set { subject: Subject::Post(_), .. }) => self.pass_effect(entry),
            Payload::Set(Set { setting: Setting::Suspend, subject: Subject::Person(whom), .. }) => {
                self.pass_suspension(entry, *whom)
            }
            Payload::Set(Set { setting, subject: Subject::Person(whom), value }) => {
                self.listeners.remove(whom);
                self.listeners.remove(&entry.user);
                let is_join = *setting == Setting::Join && *value == Value::On;
                self.pass_effect(entry) + if is_join { self.pass_join(entry, *whom) } else { 0 }
            }
            Payload::Revision(Revision { post, text, .. }) => {
                let row = records::request(self.view.rows, post.author, &post.request);
                match (row, text) {
                    (None, _) => 0,
                    (Some(row), Some(_)) => self.pass_edit(entry, post, &row),
                    (Some(row), None) => self.pass_delete(entry, post, &row),
                }
            }
            Payload::Set(_) | Payload::Register(_) | Payload::Trim(_) => 0,
        }
    }

    /// Tells a feed something that came of the present entry.
    fn tell(&mut self, index: usize, mut item: FeedItem) {
        item.cursor_mut().clone_from(&self.reached);
        // Nobody has done anything yet with a post that is new.
        if let FeedItem::Post(post) | FeedItem::Edited(post) = &mut item
            && (post.details.edited.is_some() || post.details.boosted_by.is_some())
        {
            post.details.mine = Marks::new(self.view, self.feeds[index].user).of(post);
        }
        let last = self.items[index].last_mut().map(FeedItem::cursor_mut);
        if let Some((cursor, (origin, seq))) = last.filter(|cursor| **cursor == self.reached).zip(self.before) {
            cursor.set(origin, seq);
        }
        self.items[index].push(item);
        self.told += 1;
    }

    /// The most that a line takes with this text.
    fn line_bytes(&self, text: &str) -> usize {
        timeline::line_bytes(text.len(), self.reached.len())
    }

    /// The feeds that follow an author, as of their cursor and not of the high watermark.
    fn listeners(&mut self, author: UserId) -> Rc<[Listener]> {
        let (view, subscribers) = (View::new(self.view.rows, &self.reached), &self.subscribers);
        self.listeners.entry(author).or_insert_with(|| subscribers.listeners(view, author).into()).clone()
    }

    /// The feeds in whose home timeline a post is because somebody made or boosted it at this time, or because of these lists.
    fn homes(&mut self, by: UserId, at: Timestamp, post: &ShownPost, topics: &[Topic]) -> BTreeSet<usize> {
        let listeners = self.listeners(by);
        let view = View::new(self.view.rows, &self.reached);
        let is_plain = Audience::all_want(post);
        // A person may have many feeds, and follow many of the hashtags.
        let mut decided = BTreeMap::new();
        let mut wants = |index: &usize| {
            let user = self.feeds[*index].user;
            *decided.entry(user).or_insert_with(|| Audience::new(view, user).wants(by, post))
        };
        let mut homes: BTreeSet<usize> = listening(&listeners, at).filter(|index| is_plain || wants(index)).collect();
        homes.extend(listening(&self.subscribers.tag_listeners(view, topics), at).filter(wants));
        homes
    }

    /// Tells a post, and what is done about posts and people.
    fn pass_effect(&mut self, entry: &Entry) -> usize {
        let (rows, author) = (self.view.rows, entry.user);
        let topics = entry.payload.topics(author);
        let view = View::new(rows, &self.reached);
        let has_homes = !self.subscribers.tag_listeners(view, &topics).is_empty() || !self.listeners(author).is_empty();
        let is_by = topics.contains(&Topic::By(author)) && has_homes;
        let deed = if entry.payload.kind() == KindId::Post { Deed::Post } else { Deed::Mark };
        let others = self.subscribers.others(rows, self.feeds, (author, deed), &topics);
        let notified = self.subscribers.notified(rows, author, &topics).into_iter();
        let notified: Vec<(UserId, Vec<usize>)> = notified.map(|(user, feeds)| (user, feeds.to_vec())).collect();
        if !is_by && others.is_empty() && notified.is_empty() {
            return 0;
        }
        let Some((found, timestamp, seq)) = self.effect(entry) else { return 0 };
        let post = self.lines.line(&found).map(|post| ShownPost { timestamp, seq, ..post });
        let mut bytes = 0;
        if let Some(post) = &post {
            let homes = if is_by { self.homes(author, timestamp, post, &topics) } else { BTreeSet::new() };
            homes.into_iter().chain(others).for_each(|index| self.tell(index, FeedItem::Post(post.clone())));
            bytes += self.line_bytes(&post.text);
        }
        for (user, feeds) in notified {
            let by = self.lines.name(author);
            let Some(told) = notifications::notification(self.view, user, &found, post.clone(), by) else { continue };
            bytes += self.line_bytes(post.as_ref().map_or("", |post| &post.text));
            let notification = Notification { timestamp, ..told };
            for index in feeds {
                let (notification, cursor) = (notification.clone(), VersionVector::new());
                self.tell(index, FeedItem::Notification { notification, cursor });
            }
        }
        bytes
    }

    /// What this entry did, unless the same request has arrived before; and its place.
    fn effect(&self, entry: &Entry) -> Option<(Found, Timestamp, Seq)> {
        let row = records::request(self.view.rows, entry.user, &entry.request)?;
        if row.entries.iter().any(|known| known.id() != entry.id && self.reached.holds(known.id())) {
            return None;
        }
        let first = row.entries.first()?;
        let entries = row.cause(&entry.request)?.entries;
        // The first entry gives the effect its place, once it may be seen.
        let (timestamp, seq) = match self.view.upto.holds(first.id()) {
            true => (first.timestamp(), first.seq),
            false => (entry.timestamp(), entry.id.seq),
        };
        let (author, kind, subject) = (entry.user, row.kind, row.subject.clone());
        Some((Found { timestamp: first.timestamp(), author, entries, kind, subject }, timestamp, seq))
    }

    /// Tells an edit to the feeds of all lists in which the post is, or was with an earlier text.
    fn pass_edit(&mut self, entry: &Entry, post: &PostId, row: &RequestRow) -> usize {
        let is_repeat = |known: &records::KnownRevision| {
            known.request == entry.request && known.entry.id() != entry.id && self.reached.holds(known.entry.id())
        };
        let (rows, author, about) = (self.view.rows, post.author, Subject::Post(post.clone()));
        let Some(at) = row.first_in(&self.reached).filter(|_| !row.revisions.iter().any(is_repeat)) else { return 0 };
        let Some(line) = Found::post(self.view, post).and_then(|found| self.lines.line(&found)) else { return 0 };
        let first = row.payload.iter().cloned();
        let texts =
            row.revisions.iter().filter_map(|known| Some(row.payload.clone()?.revised(known.text.clone()?, None)));
        let topics: BTreeSet<Topic> = first.chain(texts).flat_map(|payload| payload.topics(author)).collect();
        let topics: Vec<Topic> = topics.into_iter().collect();
        let mut told = self.homes(author, at, &line, &topics);
        let view = View::new(rows, &self.reached);
        told.extend(self.subscribers.marked(view, &about));
        // Whoever was shown a boost has the post, whatever it answers.
        let hidden_from = hidden_from(rows, author);
        for (user, at) in boosts(view, &about) {
            let listeners = self.listeners(user);
            told.extend(listening(&listeners, at).filter(|index| !hidden_from.contains(&self.feeds[*index].user)));
        }
        told.extend(self.subscribers.others(rows, self.feeds, (author, Deed::Post), &topics));
        told.extend(self.subscribers.notified(rows, author, &topics).into_iter().flat_map(|(_, feeds)| feeds));
        told.into_iter().for_each(|index| self.tell(index, FeedItem::Edited(line.clone())));
        self.line_bytes(&line.text)
    }

    /// Tells that a boost was undone to those in whose timeline it was.
    fn pass_undone_boost(&mut self, entry: &Entry, about: &Subject) -> usize {
        if self.listeners(entry.user).is_empty() {
            return 0;
        }
        let Some((found, ..)) = self.effect(entry) else { return 0 };
        let before = self.view.setting_before(entry.user, Setting::Boost, about, Some(found.timestamp));
        let Some((at, _)) = before.filter(|(_, row)| row.set.value == Value::On) else { return 0 };
        self.tell_gone_boost(entry.user, at)
    }

    /// Tells that a boost is gone to those in whose timeline it was.
    fn tell_gone_boost(&mut self, by: UserId, at: Timestamp) -> usize {
        let (listeners, before) = (self.listeners(by), self.told);
        for index in listening(&listeners, at) {
            self.tell(index, FeedItem::Gone { made: at.hlc, cursor: VersionVector::new() });
        }
        if self.told > before { self.line_bytes("") } else { 0 }
    }

    /// Tells a delete to every feed, if the post was there: whoever deletes it has seen it. Tables do not have its entry any
    /// more, so the feed may not have passed it.
    fn pass_delete(&mut self, entry: &Entry, post: &PostId, row: &RequestRow) -> usize {
        let is_repeat = |known: &records::KnownRevision| {
            known.text.is_none() && known.entry.id() != entry.id && self.reached.holds(known.entry.id())
        };
        if row.first_in(self.view.upto).is_none() || row.revisions.iter().any(is_repeat) {
            return 0;
        }
        self.tell_gone(slice::from_ref(post))
    }

    /// Tells that operators have removed a post, as if it were deleted, unless they have taken that back.
    fn pass_removal(&mut self, entry: &Entry, post: &PostId) -> usize {
        let row = records::request(self.view.rows, post.author, &post.request);
        let row = row.filter(|row| row.first_in(self.view.upto).is_some() && operators::hide(self.view.rows, post));
        if row.is_some() && self.effect(entry).is_some() { self.tell_gone(slice::from_ref(post)) } else { 0 }
    }

    /// Tells that the newest posts and boosts of a suspended person are gone, as if they were deleted. A feed that reads the tables does
    /// not learn of it: its reader was away for so long that lists are read anew.
    fn pass_suspension(&mut self, entry: &Entry, whom: UserId) -> usize {
        let (rows, view) = (self.view.rows, self.view);
        if !operators::have_suspended(rows, whom) || self.effect(entry).is_none() {
            return 0;
        }
        let ever = Timestamp { hlc: Hlc::ZERO, origin: entry.id.origin };
        let count = limits::FEEDS_ITEMS_MAX / self.feeds.len().max(1);
        let count = count.clamp(limits::FEED_SUSPENDED_POSTS_MIN, limits::FEED_SUSPENDED_POSTS_MAX);
        let newest = timeline::newest_after(view, Topic::By(whom), ever, count);
        let (posts, boosts): (Vec<Found>, Vec<Found>) =
            newest.into_iter().partition(|found| found.kind == KindId::Post);
        let cause = |found: Found| records::decode_first::<Cause>(&found.row(view)?);
        let posts = posts.into_iter().filter_map(cause).map(|cause| PostId { author: whom, request: cause.request });
        let bytes = self.tell_gone(&posts.collect::<Vec<_>>());
        bytes + boosts.iter().map(|found| self.tell_gone_boost(whom, found.timestamp)).sum::<usize>()
    }

    /// Tells every feed that these posts are gone, and then their boosts: apps show each as a post of its own, with the text in it.
    fn tell_gone(&mut self, posts: &[PostId]) -> usize {
        let view = self.view;
        for post in posts {
            let Some(row) = records::request(view.rows, post.author, &post.request) else { continue };
            let made = row.entries.first().map_or(Hlc::ZERO, |first| first.hlc);
            for index in 0..self.feeds.len() {
                self.tell(index, FeedItem::Deleted { post: post.clone(), made, cursor: VersionVector::new() });
                // A post that two hosts took may have been told under the clock of either.
                for other in row.entries.iter().skip(1) {
                    self.tell(index, FeedItem::Gone { made: other.hlc, cursor: VersionVector::new() });
                }
            }
        }
        let mut bytes = posts.len() * self.line_bytes("");
        let items_max = self.told + limits::FEEDS_ITEMS_MAX;
        for (by, at) in posts.iter().rev().flat_map(|post| boosts(view, &Subject::Post(post.clone()))) {
            // The frame of one feed has a limit, too.
            if self.told >= items_max || bytes >= limits::ANSWER_BYTES_MAX {
                break;
            }
            bytes += self.tell_gone_boost(by, at);
        }
        bytes
    }

    /// Tells the posts that were made after a join and arrived before it, late and with their own time: they are in the
    /// timeline from now on. They had their copies earlier, or the join was made at another host, or was made again at
    /// another host before the first became known.
    fn pass_join(&mut self, entry: &Entry, followee: UserId) -> usize {
        let rows = self.view.rows;
        let mut before = self.reached.clone();
        self.before.into_iter().for_each(|(origin, seq)| before.set(origin, seq));
        let indexes = self.subscribers.homes.get(&entry.user).filter(|_| entry.user != followee);
        let Some(indexes) = indexes.cloned() else { return 0 };
        let Some(row) = records::request(rows, entry.user, &entry.request) else { return 0 };
        let (now, then) = (View::new(rows, &self.reached), View::new(rows, &before));
        let [since, until] =
            [now, then].map(|view| view.on_since(entry.user, Setting::Join, &Subject::Person(followee)));
        let Some(since) = since.filter(|_| since != until) else { return 0 };
        // If this request was known before, with a later timestamp, its row has the earlier one by now.
        let is_new = row.first_in(&before).is_none();
        let was_told = |post: Timestamp| {
            until.is_some_and(|until| post > until) || (is_new && then.had_joined(entry.user, followee, post))
        };
        let audience = Audience::new(now, entry.user);
        let mut lines = Vec::new();
        for found in timeline::newest_after(then, Topic::By(followee), since, limits::FEED_LATE_POSTS_MAX) {
            if !was_told(found.timestamp_in(then)) {
                lines.extend(self.lines.line(&found).filter(|post| audience.wants(followee, post)));
            }
        }
        let mut bytes = 0;
        let is_over = |line: &ShownPost| {
            bytes += line.text.len();
            bytes > limits::FEED_BYTES_MAX
        };
        let lines = &lines[lines.iter().rposition(is_over).map_or(0, |last| last + 1)..];
        for index in indexes {
            lines.iter().for_each(|line| self.tell(index, FeedItem::Post(line.clone())));
        }
        lines.iter().map(|line| self.line_bytes(&line.text)).sum()
    }

    fn finish(self) -> (Vec<FeedStep>, VersionVector) {
        let steps = self.feeds.iter().zip(self.items).filter(|(_, items)| !items.is_empty());
        (steps.map(|(of, items)| FeedStep { feed: of.feed, items: Ok(items) }).collect(), self.reached)
    }
}

/// The feeds of those who listened at this time.
fn listening(listeners: &[Listener], at: Timestamp) -> impl Iterator<Item = usize> {
    listeners.iter().filter(move |(_, after)| after.is_none_or(|after| at > after)).map(|(index, _)| *index)
}

/// The boosts of a post, or the first of very many: by whom and when.
fn boosts(view: View<'_>, post: &Subject) -> Vec<(UserId, Timestamp)> {
    let mut found = Vec::new();
    set::each_of(view.rows, Setting::Boost, post, &mut |user| {
        found.extend(view.setting(user, Setting::Boost, post).map(|(at, _)| (user, at)));
        if found.len() < limits::FEED_LATE_POSTS_MAX { Walk::On } else { Walk::Stop }
    });
    found
}
