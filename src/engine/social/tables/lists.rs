//! Reads several lists as one, by timestamp.
//!
//! Nothing is copied when a post is written. A read takes the first item of each list and continues only where it took
//! one, so 20 items from 40 authors cost about 60 seeks.

use std::collections::{BTreeSet, VecDeque};

use crate::replica::keys::{self, Timestamp};
use crate::replica::rows::{Table, Walk};
use crate::social::tables::item::Item;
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
            Some(topic @ Topic::Local) => (Table::Meta, topic.key()),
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

/// Which items come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Order {
    Newest,
    Oldest,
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

    /// A list before a timestamp. That of an author begins with what the cache has.
    fn newest(view: View<'_>, source: &Source, before: Option<Timestamp>) -> Self {
        let (Some(memo), Some(Topic::By(author)), None) = (view.memo, &source.topic, before) else {
            return Self::new(source.range(before));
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
        newest.retain(|item| source.after < Some(item.timestamp));
        let rest = newest.get(CACHED - 1).map(|last| source.range(Some(last.timestamp)));
        newest.retain(|item| view.sees(item.timestamp, &item.entries));
        Self { ready: newest.into(), rest, step: READ_AHEAD }
    }

    fn pop(&mut self, view: View<'_>, order: Order, test: Option<RowTest<'_>>) -> Option<Item> {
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
                Order::Newest => view.rows.descend(*table, from, to, visit),
                Order::Oldest => view.rows.ascend(*table, from, to, visit),
            }
            self.step = (self.step * 2).min(READ_AHEAD_MAX);
            self.rest = match order {
                // Without a full step there is nothing after it.
                _ if last.is_empty() => None,
                Order::Newest => Some(Range { to: last, ..range }),
                Order::Oldest => Some(Range { from: keys::after(&last), ..range }),
            };
        }
        self.ready.pop_front()
    }
}

/// Several lists as one.
pub(crate) struct Merged<'a> {
    view: View<'a>,
    order: Order,
    runs: Vec<Run>,
    /// The next item of each list.
    next: BTreeSet<(Item, usize)>,
    /// Only rows that pass this.
    test: Option<RowTest<'a>>,
}

impl<'a> Merged<'a> {
    /// The items before a timestamp, the newest first.
    pub(crate) fn new(view: View<'a>, sources: &[Source], before: Option<Timestamp>) -> Self {
        Self::of(view, Order::Newest, sources.iter().map(|source| Run::newest(view, source, before)), None)
    }

    /// The posts in a range of keys whose rows pass a test, the newest first.
    pub(crate) fn matching(view: View<'a>, from: Vec<u8>, to: Vec<u8>, test: RowTest<'a>) -> Self {
        Self::of(view, Order::Newest, std::iter::once(Run::new(Range { table: Table::Posts, from, to })), Some(test))
    }

    /// The items from a timestamp on, the oldest first.
    pub(crate) fn rising(view: View<'a>, sources: &[Source], from: Hlc) -> Self {
        let range = |source: &Source| {
            let range = source.range(None);
            Range { from: range.from.max([&source.place().1[..], &keys::timestamp_of(from)].concat()), ..range }
        };
        Self::of(view, Order::Oldest, sources.iter().map(range).map(Run::new), None)
    }

    fn of(view: View<'a>, order: Order, runs: impl Iterator<Item = Run>, test: Option<RowTest<'a>>) -> Self {
        let mut merged = Self { view, order, runs: runs.collect(), next: BTreeSet::new(), test };
        (0..merged.runs.len()).for_each(|index| merged.refill(index));
        merged
    }

    /// Adds a list to those given to [`Self::new`].
    pub(crate) fn add(&mut self, source: &Source, before: Option<Timestamp>) {
        self.runs.push(Run::newest(self.view, source, before));
        self.refill(self.runs.len() - 1);
    }

    fn refill(&mut self, index: usize) {
        self.next.extend(self.runs[index].pop(self.view, self.order, self.test).map(|item| (item, index)));
    }

    fn pop(&mut self) -> Option<Item> {
        let next = match self.order {
            Order::Newest => self.next.pop_last(),
            Order::Oldest => self.next.pop_first(),
        };
        next.map(|(item, index)| {
            self.refill(index);
            item
        })
    }

    /// The next item.
    pub(crate) fn peek(&self) -> Option<&Item> {
        let next = match self.order {
            Order::Newest => self.next.last(),
            Order::Oldest => self.next.first(),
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
