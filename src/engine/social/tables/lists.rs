//! Reads several lists as one, by timestamp.
//!
//! Nothing is copied when a post is written. A read takes the first item of each list and continues only where it took
//! one, so 20 items from 40 authors cost about 60 seeks.

use std::collections::{BTreeSet, VecDeque};

use crate::replica::keys::{self, Timestamp};
use crate::replica::rows::{Table, Walk};
use crate::social::tables::item::Item;
use crate::social::tables::scan::Direction;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use gaggle_base::time::Hlc;

/// A test on the key and the bytes of a row, which is cheaper than decoding it.
pub(crate) type RowTest<'a> = &'a dyn Fn(&[u8], &[u8]) -> bool;

/// Rows that the first step into a list reads: a second row costs less than a second seek.
const READ_AHEAD: usize = 2;
/// Items of each author that the cache keeps: few have more of them on a first page.
const CACHED: usize = 6;
/// Rows that one refill reads ahead at most.
const READ_AHEAD_MAX: usize = 64;

/// A list that belongs to a timeline.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Source {
    /// None: all posts of everybody.
    pub topic: Option<Topic>,
    /// Only what is later than this.
    pub after: Option<Timestamp>,
}

impl Source {
    /// A whole list.
    pub(crate) fn all(topic: Topic) -> Self {
        Self { topic: Some(topic), after: None }
    }

    /// All posts of all accounts.
    pub(crate) const POSTS: Self = Self { topic: None, after: None };

    /// The table, and how the keys of the list begin.
    pub fn place(&self) -> (Table, Vec<u8>) {
        match &self.topic {
            Some(topic) => (Table::Topics, topic.key()),
            None => (Table::Posts, Vec::new()),
        }
    }

    /// The rows of the list from one timestamp on and before another.
    fn range(&self, from: Hlc, before: Option<Timestamp>) -> Range {
        let (table, prefix) = self.place();
        let to = match before {
            Some(before) => keys::join([&prefix, &keys::timestamp(before)]),
            None => keys::end(&prefix),
        };
        let from = match self.after {
            // The key of an effect continues with its author.
            Some(after) if after.hlc >= from => keys::end(&keys::join([&prefix, &keys::timestamp(after)])),
            _ if from == Hlc::ZERO => prefix,
            _ => keys::join([&prefix, &keys::timestamp_of(from)]),
        };
        Range { table, from, to }
    }
}

/// The part of a timeline that a page reads, and from which end.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Stretch {
    pub(crate) direction: Direction,
    /// The inclusive lower bound.
    pub(crate) from: Hlc,
    /// The exclusive upper bound.
    pub(crate) before: Option<Timestamp>,
}

impl Stretch {
    /// The items before a timestamp, the newest first.
    pub(crate) fn newest(before: Option<Timestamp>) -> Self {
        Self { direction: Direction::Descending, from: Hlc::ZERO, before }
    }

    /// The items from a timestamp on, the oldest first.
    pub(crate) fn rising(from: Hlc) -> Self {
        Self { direction: Direction::Ascending, from, before: None }
    }

    pub(crate) fn contains(&self, at: Timestamp) -> bool {
        at.hlc >= self.from && self.before.is_none_or(|before| at < before)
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

/// One list, read ahead in growing steps.
struct Run {
    ready: VecDeque<Item>,
    /// What comes after these; none if they are the last.
    rest: Option<Range>,
    step: usize,
}

impl Run {
    fn new(range: Range) -> Self {
        Self { ready: VecDeque::new(), rest: Some(range).filter(|range| !range.is_empty()), step: READ_AHEAD }
    }

    /// A stretch of a list. The top of an author's list comes from the cache.
    fn open(view: View<'_>, source: &Source, Stretch { direction, from, before }: Stretch) -> Self {
        let is_top = direction == Direction::Descending && before.is_none();
        let (Some(memo), Some(Topic::By(author))) = (view.memo.filter(|_| is_top), &source.topic) else {
            return Self::new(source.range(from, before));
        };
        let mut newest: Vec<Item> = memo.get(view.rows, *author, |rows| {
            let list = Topic::By(*author).key();
            let mut newest = Vec::new();
            rows.descend(Table::Topics, &list, &keys::end(&list), &mut |key, value| {
                newest.extend(Item::parse(Table::Topics, key, value));
                if newest.len() < CACHED { Walk::On } else { Walk::Stop }
            });
            newest
        });
        newest.retain(|item| source.after < Some(item.timestamp) && item.timestamp.hlc >= from);
        let rest = newest
            .get(CACHED - 1)
            .map(|last| source.range(from, Some(last.timestamp)))
            .filter(|range| !range.is_empty());
        newest.retain(|item| view.sees(item.timestamp, &item.entries));
        Self { ready: newest.into(), rest, step: READ_AHEAD }
    }

    fn pop(&mut self, view: View<'_>, order: Direction, test: Option<RowTest<'_>>) -> Option<Item> {
        if let Some(range) = self.rest.take_if(|_| self.ready.is_empty()) {
            let Range { table, from, to } = &range;
            let mut last = Vec::new();
            let visit = &mut |key: &[u8], value: &[u8]| {
                if test.is_none_or(|test| test(key, value))
                    && let Some(item) = view.item(*table, key, value)
                {
                    self.ready.push_back(item);
                    if self.ready.len() >= self.step {
                        last = key.to_vec();
                        return Walk::Stop;
                    }
                }
                Walk::On
            };
            match order {
                Direction::Descending => view.rows.descend(*table, from, to, visit),
                Direction::Ascending => view.rows.ascend(*table, from, to, visit),
            }
            self.step = (self.step * 2).min(READ_AHEAD_MAX);
            self.rest = match order {
                // Without a full step there is nothing after it.
                _ if last.is_empty() => None,
                Direction::Descending => Some(Range { to: last, ..range }),
                Direction::Ascending => Some(Range { from: keys::after(&last), ..range }),
            };
        }
        self.ready.pop_front()
    }
}

/// Where a merge gets the items of one list.
enum Supply<'a> {
    Rows(Run),
    Items(Box<dyn Iterator<Item = Item> + 'a>),
}

/// Several lists as one.
pub(crate) struct Merged<'a> {
    view: View<'a>,
    order: Direction,
    runs: Vec<Supply<'a>>,
    /// The next item of each list.
    next: BTreeSet<(Item, usize)>,
    /// Only rows that pass this.
    test: Option<RowTest<'a>>,
}

impl<'a> Merged<'a> {
    /// A merge that has no lists yet.
    pub(crate) fn empty(view: View<'a>, order: Direction, test: Option<RowTest<'a>>) -> Self {
        Self { view, order, runs: Vec::new(), next: BTreeSet::new(), test }
    }

    /// The items before a timestamp, the newest first.
    pub(crate) fn new(view: View<'a>, sources: &[Source], before: Option<Timestamp>) -> Self {
        Self::of(view, sources, Stretch::newest(before))
    }

    /// The posts in a range of keys whose rows pass a test, the newest first.
    pub(crate) fn matching(view: View<'a>, from: Vec<u8>, to: Vec<u8>, test: RowTest<'a>) -> Self {
        let mut merged = Self::empty(view, Direction::Descending, Some(test));
        merged.push(Supply::Rows(Run::new(Range { table: Table::Posts, from, to })));
        merged
    }

    /// The items from a timestamp on, the oldest first.
    pub(crate) fn rising(view: View<'a>, sources: &[Source], from: Hlc) -> Self {
        Self::of(view, sources, Stretch::rising(from))
    }

    /// The items in a stretch.
    pub(crate) fn of(view: View<'a>, sources: &[Source], stretch: Stretch) -> Self {
        let mut merged = Self::empty(view, stretch.direction, None);
        for source in sources {
            merged.add(source, stretch);
        }
        merged
    }

    /// Adds a stretch of a list. Returns its number, for [`Self::close`].
    pub(crate) fn add(&mut self, source: &Source, stretch: Stretch) -> usize {
        self.push(Supply::Rows(Run::open(self.view, source, stretch)));
        self.runs.len() - 1
    }

    /// Adds items that come in the order of the merge.
    pub(crate) fn add_items(&mut self, items: impl Iterator<Item = Item> + 'a) {
        self.push(Supply::Items(Box::new(items)));
    }

    /// Drops the remaining items of a list.
    pub(crate) fn close(&mut self, list: usize) {
        self.next.retain(|(_, index)| *index != list);
    }

    fn push(&mut self, supply: Supply<'a>) {
        self.runs.push(supply);
        self.refill(self.runs.len() - 1);
    }

    fn refill(&mut self, index: usize) {
        let item = match &mut self.runs[index] {
            Supply::Rows(run) => run.pop(self.view, self.order, self.test),
            Supply::Items(items) => items.next(),
        };
        self.next.extend(item.map(|item| (item, index)));
    }

    fn pop(&mut self) -> Option<Item> {
        let next = match self.order {
            Direction::Descending => self.next.pop_last(),
            Direction::Ascending => self.next.pop_first(),
        };
        next.map(|(item, index)| {
            self.refill(index);
            item
        })
    }

    /// The next item.
    pub(crate) fn peek(&self) -> Option<&Item> {
        let next = match self.order {
            Direction::Descending => self.next.last(),
            Direction::Ascending => self.next.first(),
        };
        next.map(|(item, _)| item)
    }
}

impl Iterator for Merged<'_> {
    type Item = Item;

    fn next(&mut self) -> Option<Item> {
        let item = self.pop()?;
        // An item may appear in several of the lists.
        while self.peek().is_some_and(|next| next.timestamp == item.timestamp) {
            self.pop();
        }
        Some(item)
    }
}

/// The newest `limit` items of a list after a timestamp, the oldest first.
pub(crate) fn newest_after(view: View<'_>, topic: Topic, after: Option<Timestamp>, limit: usize) -> Vec<Item> {
    let mut items: Vec<Item> = Merged::new(view, &[Source { topic: Some(topic), after }], None).take(limit).collect();
    items.reverse();
    items
}
