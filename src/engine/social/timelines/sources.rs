//! The lists of a timeline, and the merge that reads no more of them than a page needs.
//!
//! An author's list is opened only when the page reaches its first item. If the page then passes many of its items, the
//! merge goes on with those parts of the list that the timeline can show.

use std::collections::{BTreeMap, BinaryHeap};

use crate::replica::keys;
use crate::replica::rows::Table;
use crate::social::tables::class_lists::Part;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source, Stretch};
use crate::social::tables::scan::{Direction, keys_in};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;

/// An author's list is narrowed after this many of its items beyond the size of the page, or two pages if that is more.
/// Narrowing reads all follows and seeks in each class, which would cost an ordinary page more than it saves.
const PASSED_MIN: usize = 8;

/// An author whose lists are not open yet.
pub(super) struct Author {
    /// No item in the lists is later than this.
    pub(super) newest: Hlc,
    /// The argument for [`Sources::open`].
    pub(super) index: usize,
    pub(super) user: UserId,
}

impl Author {
    /// A bound for the author's first item in a stretch, as a [`rank`]; `None` if there is no such item. Unless the
    /// newest item is that bound, this costs one seek, which is far less than opening the lists.
    fn first_in(&self, view: View<'_>, stretch: Stretch) -> Option<u64> {
        let is_below = stretch.before.is_none_or(|before| self.newest < before.hlc);
        if self.newest < stretch.from {
            return None;
        }
        if is_below && stretch.direction == Direction::Descending {
            return Some(rank(stretch, self.newest));
        }
        let list = Topic::By(self.user).key();
        let from = keys::join([&list, &keys::timestamp_of(stretch.from)]);
        let to = stretch.before.map_or_else(|| keys::end(&list), |at| keys::join([&list, &keys::timestamp(at)]));
        let first = keys_in(view.rows, Table::Topics, (from, to), stretch.direction).next()?;
        Some(rank(stretch, keys::clock(&first[list.len()..])?))
    }
}

/// A number that is higher for the items that a page reaches earlier.
fn rank(stretch: Stretch, at: Hlc) -> u64 {
    if stretch.direction == Direction::Descending { at.0 } else { u64::MAX - at.0 }
}

/// Returns the parts of an author's list that a timeline can show; `None` until the class lists are built.
type Narrow<'a> = Box<dyn Fn(UserId, &Source) -> Option<Vec<Part>> + 'a>;

/// The lists of a timeline.
pub(super) struct Sources<'a> {
    /// The lists that every page opens.
    pub(super) lists: Vec<Source>,
    /// The parts of those lists that have all of the timeline's posts.
    pub(super) parts: Option<Vec<Part>>,
    pub(super) authors: Vec<Author>,
    /// Returns the lists of an author.
    pub(super) open: Box<dyn Fn(usize) -> Vec<Source> + 'a>,
    pub(super) narrow: Narrow<'a>,
}

impl Sources<'_> {
    pub(super) fn of(lists: Vec<Source>) -> Self {
        Self { lists, parts: None, authors: Vec::new(), open: Box::new(|_| Vec::new()), narrow: Box::new(|_, _| None) }
    }

    /// The lists that may have items from a timestamp on.
    pub(super) fn reaching(&self, from: Hlc) -> Vec<Source> {
        let recent = self.authors.iter().filter(|author| author.newest >= from);
        self.lists.iter().cloned().chain(recent.flat_map(|author| (self.open)(author.index))).collect()
    }

    /// All items of the whole lists from a timestamp on, the oldest first. Cursors are computed from these.
    pub(super) fn rising<'v>(&self, view: View<'v>, from: Hlc) -> Merged<'v> {
        Merged::rising(view, &self.reaching(from), from)
    }

    /// The items in a stretch from which a page of this size takes its posts.
    pub(super) fn items<'s>(&'s self, view: View<'s>, stretch: Stretch, size: usize) -> Items<'s> {
        let mut merged = Merged::of(view, if self.parts.is_some() { &[] } else { &self.lists }, stretch);
        self.parts.iter().flatten().for_each(|part| part.clone().add_to(&mut merged, view, stretch));
        let closed =
            self.authors.iter().filter_map(|author| Some((author.first_in(view, stretch)?, author.index))).collect();
        let passed_max = size.saturating_mul(2).max(PASSED_MIN);
        Items {
            sources: self,
            view,
            stretch,
            merged,
            closed,
            opened: Vec::new(),
            left: size,
            passed: BTreeMap::new(),
            passed_max,
        }
    }
}

/// The items of a timeline.
pub(super) struct Items<'a> {
    sources: &'a Sources<'a>,
    view: View<'a>,
    stretch: Stretch,
    merged: Merged<'a>,
    /// The authors whose lists are not open, each with the rank of the first item.
    closed: BinaryHeap<(u64, usize)>,
    /// The authors' lists, each with its number in the merge.
    opened: Vec<(Source, usize)>,
    /// The items that the page still needs if it omits none.
    left: usize,
    /// The number of each account's items after those.
    passed: BTreeMap<UserId, usize>,
    /// The number at which the account's list is narrowed.
    passed_max: usize,
}

impl Items<'_> {
    /// Opens the lists of the authors who may have the next item.
    fn open_authors(&mut self) {
        while let Some(&(first, index)) = self.closed.peek()
            && self.merged.peek().is_none_or(|next| rank(self.stretch, next.timestamp.hlc) <= first)
        {
            for source in (self.sources.open)(index) {
                let number = self.merged.add(&source, self.stretch);
                self.opened.push((source, number));
            }
            self.closed.pop();
        }
    }

    /// Replaces the rest of the list of an item's account with its parts.
    fn narrow(&mut self, last: &Item) -> Option<()> {
        let (source, number) = self.opened.iter().find(|(source, _)| source.topic == Some(Topic::By(last.user)))?;
        let mut source = source.clone();
        let mut stretch = self.stretch;
        match stretch.direction {
            Direction::Ascending => source.after = source.after.max(Some(last.timestamp)),
            Direction::Descending => stretch.before = Some(last.timestamp),
        }
        let parts = (self.sources.narrow)(last.user, &source)?;
        self.merged.close(*number);
        parts.into_iter().for_each(|part| part.add_to(&mut self.merged, self.view, stretch));
        Some(())
    }
}

impl Iterator for Items<'_> {
    type Item = Item;

    fn next(&mut self) -> Option<Item> {
        self.open_authors();
        let item = self.merged.next()?;
        if let Some(left) = self.left.checked_sub(1) {
            self.left = left;
        } else if !self.opened.is_empty() {
            let passed = self.passed.entry(item.user).or_default();
            *passed += 1;
            if *passed == self.passed_max {
                self.narrow(&item);
            }
        }
        Some(item)
    }
}
