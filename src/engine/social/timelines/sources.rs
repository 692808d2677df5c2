//! The lists of a timeline, of which some are opened only when a page reaches their newest item.

use std::collections::BinaryHeap;

use crate::replica::keys::Timestamp;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::view::View;
use gaggle_base::time::Hlc;

/// An author whose lists are not open yet.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Author {
    /// No item in the lists is later than this.
    pub(super) newest: Hlc,
    /// The argument for [`Sources::open`].
    pub(super) index: usize,
}

/// The lists of a timeline.
pub(super) struct Sources<'a> {
    /// The lists that every page opens.
    pub(super) lists: Vec<Source>,
    pub(super) authors: Vec<Author>,
    /// Returns the lists of an author.
    pub(super) open: Box<dyn Fn(usize) -> Vec<Source> + 'a>,
}

impl Sources<'_> {
    pub(super) fn of(lists: Vec<Source>) -> Self {
        Self { lists, authors: Vec::new(), open: Box::new(|_| Vec::new()) }
    }

    /// The lists that may have items from a timestamp on.
    pub(super) fn reaching(&self, from: Hlc) -> Vec<Source> {
        let recent = self.authors.iter().filter(|author| author.newest >= from);
        self.lists.iter().cloned().chain(recent.flat_map(|author| (self.open)(author.index))).collect()
    }

    /// The items from a timestamp on, the oldest first.
    pub(super) fn rising<'v>(&self, view: View<'v>, from: Hlc) -> Merged<'v> {
        Merged::rising(view, &self.reaching(from), from)
    }

    /// The items from one timestamp on and before another, the newest first.
    pub(super) fn newest(&self, view: View<'_>, from: Hlc, before: Option<Timestamp>) -> impl Iterator<Item = Item> {
        let mut merged = Merged::new(view, &self.lists, before);
        let mut closed = BinaryHeap::from(self.authors.clone());
        std::iter::from_fn(move || {
            while let Some(author) = closed.peek().filter(|author| author.newest >= from)
                && merged.peek().is_none_or(|next| next.timestamp.hlc <= author.newest)
            {
                (self.open)(author.index).iter().for_each(|source| merged.add(source, before));
                closed.pop();
            }
            merged.next().filter(|item| item.timestamp.hlc >= from)
        })
    }
}
