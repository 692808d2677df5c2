//! Timelines: lists of effects merged by timestamp, each line with the cursor after it.
//!
//! Nothing is copied at a post. A read takes the newest effect of each list and continues only where it took one, so 20
//! lines over 40 authors cost about 60 seeks.
//!
//! **Cursors.** A line's cursor is a vector that holds the lines up to it and none of the later ones. From the end of the
//! timeline backwards, each line lowers it below every entry that carries its request. That is exact, because within an
//! origin seqs and timestamps rise together: an earlier line's entry cannot come after a later line's in the same origin.
//! In one case a cursor gives a line once more, but never one too few: if two hosts took a post (one id, two entries) and
//! only the later entry is shown, the cursor cannot hold it, because the entry that gives it its place is not shown yet.

use std::collections::{BTreeSet, VecDeque};

use crate::convert::to_usize;
use crate::id::{Origin, UserId, VersionVector};
use crate::limits;
use crate::service::entry::Timestamp;
use crate::service::found::Found;
use crate::service::keys;
use crate::service::log;
use crate::service::query::{Answer, ShownPost};
use crate::service::reader::{Filter, Reader};
use crate::service::records;
use crate::service::rows::{Table, Walk};
use crate::service::search::Words;
use crate::service::search_index::Candidates;
use crate::service::topic::Topic;
use crate::service::view::View;
use crate::time::Hlc;

/// Rows that the first step into a list reads: a second row costs less than a second seek.
const READ_AHEAD: usize = 2;
/// Effects of each author that the cache keeps: few have more of them on a first page.
const CACHED: usize = 6;
/// Rows that one refill reads ahead at most.
const READ_AHEAD_MAX: usize = 64;
/// Effects after a page among which one of each host is looked for.
const LATER_EFFECTS: usize = 256;

/// A list that belongs to a timeline.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Source {
    /// None: all posts of everybody.
    pub(super) topic: Option<Topic>,
    /// Only what is later than this.
    pub(super) after: Option<Timestamp>,
}

impl Source {
    /// A whole list.
    pub(super) fn all(topic: Topic) -> Self {
        Self { topic: Some(topic), after: None }
    }

    /// The table, and how the keys of the list begin.
    pub(super) fn place(&self) -> (Table, Vec<u8>) {
        match &self.topic {
            Some(topic) => (Table::Topics, topic.key()),
            None => (Table::Posts, Vec::new()),
        }
    }

    /// The rows of the list before a timestamp.
    fn range(&self, before: Option<Timestamp>) -> Range {
        let (table, prefix) = self.place();
        let from = match self.after {
            // The key of an effect continues with its author.
            Some(after) => keys::end(&[&prefix[..], &keys::timestamp(after)].concat()),
            None => prefix.clone(),
        };
        let to = match before {
            Some(before) => [&prefix[..], &keys::timestamp(before)].concat(),
            None => keys::end(&prefix),
        };
        Range { table, from, to }
    }
}

/// Consecutive rows of a list.
struct Range {
    table: Table,
    from: Vec<u8>,
    to: Vec<u8>,
}

impl Range {
    fn is_empty(&self) -> bool {
        !self.to.is_empty() && self.from >= self.to
    }
}

/// Which effects come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Order {
    Newest,
    Oldest,
}

/// One list, read ahead in growing steps.
struct Run {
    ready: VecDeque<Found>,
    /// What comes after these; none if they are the last.
    rest: Option<Range>,
    step: usize,
}

impl Run {
    fn new(range: Range) -> Self {
        Self { ready: VecDeque::new(), rest: Some(range).filter(|range| !range.is_empty()), step: READ_AHEAD }
    }

    /// A list before a timestamp. That of an author begins with what the cache has.
    fn newest(view: View<'_>, source: &Source, before: Option<Timestamp>) -> Self {
        let (Some(cache), Some(Topic::By(author)), None) = (view.cache, &source.topic, before) else {
            return Self::new(source.range(before));
        };
        let mut newest = cache.newest.get(view.rows, *author, |rows| {
            let (list, mut newest) = (Topic::By(*author).key(), Vec::new());
            rows.descend(Table::Topics, &list, &keys::end(&list), &mut |key, value| {
                newest.extend(Found::parse(Table::Topics, key, value));
                if newest.len() < CACHED { Walk::On } else { Walk::Stop }
            });
            newest
        });
        newest.retain(|found| source.after < Some(found.timestamp));
        let rest = newest.get(CACHED - 1).map(|last| source.range(Some(last.timestamp)));
        newest.retain(|found| found.is_in(view));
        Self { ready: newest.into(), rest, step: READ_AHEAD }
    }

    fn pop(&mut self, view: View<'_>, order: Order, words: Option<&Words>) -> Option<Found> {
        if let Some(range) = self.rest.take_if(|_| self.ready.is_empty()) {
            let Range { table, from, to } = &range;
            let mut last = Vec::new();
            let visit = &mut |key: &[u8], value: &[u8]| {
                if words.is_none_or(|words| words.are_in(value))
                    && let Some(found) = Found::read(view, *table, key, value)
                {
                    self.ready.push_back(found);
                    if self.ready.len() >= self.step {
                        last = key.to_vec();
                        return Walk::Stop;
                    }
                }
                Walk::On
            };
            match order {
                Order::Newest => view.rows.descend(*table, from, to, visit),
                Order::Oldest => view.rows.ascend(*table, from, to, visit),
            }
            self.step = (self.step * 2).min(READ_AHEAD_MAX);
            self.rest = match order {
                // Without a full step there is nothing behind it.
                _ if last.is_empty() => None,
                Order::Newest => Some(Range { to: last, ..range }),
                Order::Oldest => Some(Range { from: keys::after(&last), ..range }),
            };
        }
        self.ready.pop_front()
    }
}

/// Several lists as one.
pub(super) struct Merged<'a> {
    view: View<'a>,
    order: Order,
    runs: Vec<Run>,
    /// The next effect of each.
    next: BTreeSet<(Found, usize)>,
    /// Only posts with these.
    words: Option<&'a Words>,
}

impl<'a> Merged<'a> {
    /// What is before a timestamp, newest first.
    pub(super) fn new(view: View<'a>, sources: &[Source], before: Option<Timestamp>) -> Self {
        Self::of(view, Order::Newest, sources.iter().map(|source| Run::newest(view, source, before)), None)
    }

    /// What there is from a clock on, oldest first.
    pub(super) fn rising(view: View<'a>, sources: &[Source], from: Hlc) -> Self {
        let range = |source: &Source| {
            let range = source.range(None);
            Range { from: range.from.max([&source.place().1[..], &keys::timestamp_of(from)].concat()), ..range }
        };
        Self::of(view, Order::Oldest, sources.iter().map(range).map(Run::new), None)
    }

    fn of(view: View<'a>, order: Order, runs: impl Iterator<Item = Run>, words: Option<&'a Words>) -> Self {
        let mut merged = Self { view, order, runs: runs.collect(), next: BTreeSet::new(), words };
        (0..merged.runs.len()).for_each(|index| merged.refill(index));
        merged
    }

    fn refill(&mut self, index: usize) {
        self.next.extend(self.runs[index].pop(self.view, self.order, self.words).map(|found| (found, index)));
    }

    fn pop(&mut self) -> Option<Found> {
        let next = match self.order {
            Order::Newest => self.next.pop_last(),
            Order::Oldest => self.next.pop_first(),
        };
        next.map(|(found, index)| {
            self.refill(index);
            found
        })
    }

    fn peek(&self) -> Option<&Found> {
        let next = match self.order {
            Order::Newest => self.next.last(),
            Order::Oldest => self.next.first(),
        };
        next.map(|(found, _)| found)
    }
}

impl Iterator for Merged<'_> {
    type Item = Found;

    fn next(&mut self) -> Option<Found> {
        let found = self.pop()?;
        // An effect may stand in several of the lists.
        while self.peek().is_some_and(|next| next.timestamp == found.timestamp) {
            self.pop();
        }
        Some(found)
    }
}

/// The first `limit` posts after a clock.
pub(super) fn first_after(
    view: View<'_>,
    reader: &mut Reader<'_>,
    sources: &[Source],
    after: Hlc,
    limit: u32,
) -> Answer {
    let (mut looked, mut last) = (0, after);
    let found = Merged::rising(view, sources, Hlc(after.0.saturating_add(1))).take(limits::ANSWER_EFFECTS_MAX);
    let lines = found.filter_map(|found| {
        (looked, last) = (looked + 1, found.timestamp.hlc);
        reader.line(&found)
    });
    let posts: Vec<ShownPost> = lines.take(to_usize(limit.min(limits::ANSWER_POSTS_MAX))).collect();
    if looked == limits::ANSWER_EFFECTS_MAX && posts.is_empty() {
        return Answer::OnlyHidden { upto: last };
    }
    Answer::Posts { posts, more: false, cursor: view.upto.clone() }
}

/// The post or boost of this clock. If two hosts took it, either's clock will do.
pub(super) fn at(view: View<'_>, user: UserId, hlc: Hlc) -> Answer {
    let entry = log::find(view.rows, view.upto, hlc);
    let row = entry.and_then(|entry| records::request(view.rows, entry.user, &entry.request));
    let hlc = row.and_then(|row| Some(row.entries.first()?.timestamp().hlc)).unwrap_or(hlc);
    let lists = [Source { topic: None, after: None }, Source::all(Topic::Boosts)];
    let mut found = Vec::new();
    for (table, list) in lists.iter().map(Source::place) {
        let place = [&list[..], &keys::timestamp_of(hlc)].concat();
        view.rows.ascend(table, &place, &keys::end(&place), &mut |key, value| {
            found.extend(Found::read(view, table, key, value));
            Walk::On
        });
    }
    newest_of(view, &mut Reader::new(view, user, Filter::Nothing), found.into_iter(), view.upto.clone(), 1)
}

/// What a line takes in an answer at most, in bytes, with a text and a cursor of these sizes.
pub(super) fn line_bytes(text: usize, origins: usize) -> usize {
    text + 512 + origins * 40
}

/// The limits of one answer.
pub(super) struct Room {
    posts: usize,
    bytes: usize,
}

impl Room {
    pub(super) fn new(limit: u32) -> Self {
        let posts = to_usize(limit.min(limits::ANSWER_POSTS_MAX));
        Self { posts, bytes: limits::ANSWER_BYTES_MAX }
    }

    pub(super) fn takes(&mut self, bytes: usize) -> bool {
        let fits = self.posts > 0 && self.bytes >= bytes;
        if fits {
            self.posts -= 1;
            self.bytes -= bytes;
        }
        fits
    }
}

/// The newest `limit` posts before a timestamp.
pub(super) fn newest(
    view: View<'_>,
    reader: &mut Reader<'_>,
    sources: &[Source],
    before: Option<Timestamp>,
    limit: u32,
) -> Answer {
    let mut cursor = view.upto.clone();
    if let Some(before) = before {
        // Earlier pages have delivered what comes from there on.
        let later = Merged::rising(view, sources, before.hlc).filter(|found| found.timestamp >= before);
        lower_below(view, later, &VersionVector::new(), &mut cursor);
    }
    newest_of(view, reader, Merged::new(view, sources, before), cursor, limit)
}

/// The newest `limit` posts before a timestamp that hold these words.
pub(super) fn search(
    view: View<'_>,
    reader: &mut Reader<'_>,
    words: &Words,
    before: Option<Timestamp>,
    limit: u32,
) -> Answer {
    if words.is_empty() {
        return Answer::Posts { posts: Vec::new(), more: false, cursor: view.upto.clone() };
    }
    let before = before.map_or(vec![u8::MAX], |before| keys::timestamp(before).to_vec());
    let ranges = Candidates::new(view.rows, words, before).map(|(from, to)| Range { table: Table::Posts, from, to });
    let found = ranges.flat_map(|range| Merged::of(view, Order::Newest, std::iter::once(Run::new(range)), Some(words)));
    newest_of(view, reader, found, view.upto.clone(), limit)
}

/// The first `limit` posts of those that come newest first, with their cursors; `cursor` is that of the answer.
pub(super) fn newest_of(
    view: View<'_>,
    reader: &mut Reader<'_>,
    found: impl Iterator<Item = Found>,
    cursor: VersionVector,
    limit: u32,
) -> Answer {
    let mut room = Room::new(limit);
    let mut posts = Vec::new();
    let mut more = false;
    let mut below = cursor.clone();
    let (mut looked, mut last) = (0, Hlc::ZERO);
    let lines = found.take(limits::ANSWER_EFFECTS_MAX).filter_map(|found| {
        (looked, last) = (looked + 1, found.timestamp.hlc);
        reader.line(&found).map(|post| (found, post))
    });
    for (found, post) in lines.take(to_usize(limit)) {
        more = !room.takes(line_bytes(post.text.len(), view.upto.len()));
        if more {
            break;
        }
        posts.push(ShownPost { cursor: below.clone(), ..post });
        found.lower(&mut below);
    }
    if looked == limits::ANSWER_EFFECTS_MAX && posts.is_empty() {
        return Answer::OnlyHidden { upto: last };
    }
    more |= looked == limits::ANSWER_EFFECTS_MAX;
    posts.reverse();
    Answer::Posts { posts, more, cursor }
}

/// As many of these posts as one answer has room for, by timestamp.
pub(super) fn first_that_fit(
    view: View<'_>,
    reader: &mut Reader<'_>,
    found: impl Iterator<Item = Found>,
    limit: u32,
) -> Answer {
    let (mut room, mut more) = (Room::new(limit), false);
    let mut lines: Vec<(Found, ShownPost)> = Vec::new();
    for (found, post) in found.filter_map(|found| reader.line(&found).map(|post| (found, post))) {
        more = !room.takes(line_bytes(post.text.len(), view.upto.len()));
        if more {
            break;
        }
        lines.push((found, post));
    }
    lines.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    let mut below = view.upto.clone();
    for (found, post) in lines.iter_mut().rev() {
        post.cursor = below.clone();
        found.lower(&mut below);
    }
    Answer::Posts { posts: lines.into_iter().map(|(_, post)| post).collect(), more, cursor: view.upto.clone() }
}

/// The newest effects of a list after a timestamp, oldest first.
pub(super) fn newest_after(view: View<'_>, topic: Topic, after: Timestamp, limit: usize) -> Vec<Found> {
    let source = Source { topic: Some(topic), after: Some(after) };
    let mut found: Vec<Found> = Merged::new(view, &[source], None).take(limit).collect();
    found.reverse();
    found
}

/// Lowers a cursor below these effects, which come oldest first: they were delivered before, or will be. `held` holds none of them.
fn lower_below(view: View<'_>, later: impl Iterator<Item = Found>, held: &VersionVector, cursor: &mut VersionVector) {
    let mut later = later.peekable();
    let Some(first) = later.peek().map(|first| first.timestamp.hlc) else { return };
    // Only the first effect of an origin can lower the cursor.
    let has_later = |origin: &Origin| log::last_hlc(view.rows, *origin).is_none_or(|last| last >= first);
    let new = view.upto.iter().filter(|(origin, seq)| held.get(*origin) < *seq).map(|(origin, _)| origin);
    let mut left: BTreeSet<Origin> = new.filter(has_later).collect();
    for looked in 0..limits::ANSWER_EFFECTS_MAX {
        if looked == LATER_EFFECTS {
            // Hosts that have written little since, or nothing that is listed here. Their logs tell it as well, unless they are cut.
            left.retain(|origin| {
                let before = log::held_before(view.rows, *origin, view.upto.get(*origin), first);
                before.is_none_or(|before| {
                    cursor.set(*origin, cursor.get(*origin).min(before.max(held.get(*origin))));
                    false
                })
            });
        }
        let Some(found) = later.next().filter(|_| !left.is_empty()) else { return };
        found.lower(cursor);
        left.remove(&found.timestamp.origin);
    }
}

/// The first `limit` posts that came after a cursor, by timestamp.
pub(super) fn after_cursor(
    view: View<'_>,
    reader: &mut Reader<'_>,
    sources: &[Source],
    since: &VersionVector,
    before: Option<Timestamp>,
    limit: u32,
) -> Answer {
    let new = Merged::rising(view, sources, log::first_clock_after(view.rows, since));
    let mut new = new.filter(|found| !found.entries.any_in(since, found.timestamp.origin)).peekable();
    let (mut room, mut more) = (Room::new(limit), false);
    let (mut passed, mut count) = (Vec::new(), 0);
    while count < limit
        && let Some(found) = new.peek().filter(|found| before.is_none_or(|before| found.timestamp < before))
    {
        let post = reader.line(found);
        if let Some(post) = &post {
            more = !room.takes(line_bytes(post.text.len(), view.upto.len() + since.len()));
            if more {
                break;
            }
            count += 1;
        }
        passed.extend(new.next().map(|found| (found, post)));
    }
    let mut cursor = view.upto.clone();
    cursor.merge(since);
    lower_below(view, new, since, &mut cursor);
    let (answered, mut posts) = (cursor.clone(), Vec::new());
    for (found, post) in passed.into_iter().rev() {
        posts.extend(post.map(|post| ShownPost { cursor: cursor.clone(), ..post }));
        found.lower(&mut cursor);
    }
    posts.reverse();
    Answer::Posts { posts, more, cursor: answered }
}
