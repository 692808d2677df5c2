//! Reads the items of a list that are in some of its [classes](super::derived::classes).
//!
//! The classes of one list are merged, and several lists are intersected by seeking each to the other's next position. So
//! a page costs about as much as it has items, and an intersection no more than its shortest list.

use std::collections::VecDeque;
use std::rc::Rc;

use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::tables::derived::Index;
use crate::social::tables::derived::classes::{Class, POSITION, ShortId, position};
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source, Stretch};
use crate::social::tables::scan::Direction;
use crate::social::tables::view::View;
use gaggle_base::time::Hlc;

/// Rows that one seek reads ahead, at first and at most.
const READ_AHEAD: [usize; 2] = [4, 128];
/// The bits of a position after its clock value.
const TAIL_BITS: usize = 8 * (POSITION - size_of::<Hlc>());
const LAST: u128 = (1 << (8 * POSITION)) - 1;

/// A test on the start of an item's account, and on what follows its position in the key.
pub(crate) type KeyTest = Rc<dyn Fn(ShortId, &[u8]) -> bool>;

/// Some classes of one list, as the prefixes of their keys.
#[derive(Debug, Clone, Default)]
pub(crate) struct Classes(pub(crate) Vec<Vec<u8>>);

impl Classes {
    /// The wanted classes in which a list has any item. Each class that it has costs one seek.
    pub(crate) fn of(rows: &dyn Rows, list: Index<'_>, is_wanted: impl Fn(Class) -> bool) -> Self {
        let end = keys::end(&list.key(&[]));
        let first_wanted = |from: u8| (from..=u8::MAX).find(|class| is_wanted(Class(*class)));
        let mut found = Vec::new();
        let mut next = first_wanted(0);
        while let Some(from) = next.take() {
            let start = list.key(&[from]);
            rows.ascend(Table::Meta, &start, &end, &mut |key, _| {
                let class = key[start.len() - 1];
                found.extend(is_wanted(Class(class)).then(|| key[..start.len()].to_vec()));
                next = class.checked_add(1).and_then(first_wanted);
                Walk::Stop
            });
        }
        Self(found)
    }
}

/// A part of a list.
#[derive(Clone)]
pub(crate) struct Part {
    /// The whole list, which has the items themselves.
    pub(crate) source: Source,
    /// An item must be in each of these.
    pub(crate) all: Vec<Classes>,
    /// It must be in none of these.
    pub(crate) none: Classes,
    pub(crate) test: Option<KeyTest>,
}

impl Part {
    /// The items of a list that are in these classes.
    pub(crate) fn of(source: Source, classes: Classes) -> Self {
        Self { source, all: vec![classes], none: Classes::default(), test: None }
    }

    /// Adds a stretch of its items to a merge.
    pub(crate) fn add_to<'a>(self, merged: &mut Merged<'a>, view: View<'a>, stretch: Stretch) {
        let Self { source, all, none, test } = self;
        if all.iter().any(|classes| classes.0.is_empty()) {
            return;
        }
        let from = stretch.from.max(source.after.map_or(Hlc::ZERO, |after| after.hlc));
        let low = u128::from(from.0) << TAIL_BITS;
        let high = stretch.before.map_or(LAST, |before| ((u128::from(before.hlc.0) + 1) << TAIL_BITS) - 1);
        let walk = Walker { rows: view.rows, direction: stretch.direction, bounds: [low, high], test };
        let cursors = |classes: Classes| Vec::from_iter(classes.0.into_iter().map(Cursor::new));
        let mut positions = walk.positions(all.into_iter().map(cursors).collect(), cursors(none)).peekable();

        let (table, list) = source.place();
        let next_items = move || {
            let mut tied = vec![positions.next()?];
            let (hlc, _) = parts_of(tied[0]);
            tied.extend(std::iter::from_fn(|| positions.next_if(|next| parts_of(*next).0 == hlc)));
            let mut items = listed_at(view, table, &keys::join([&list, &keys::timestamp_of(hlc)]), stretch.direction);
            items.retain(|item| {
                tied.contains(&number_of(&position(item.timestamp, item.user)))
                    && stretch.contains(item.timestamp)
                    && source.after < Some(item.timestamp)
            });
            Some(items)
        };
        merged.add_items(std::iter::from_fn(next_items).flatten());
    }
}

/// The visible items whose keys have a prefix.
fn listed_at(view: View<'_>, table: Table, prefix: &[u8], direction: Direction) -> Vec<Item> {
    let mut items = Vec::new();
    view.rows.ascend(table, prefix, &keys::end(prefix), &mut |key, value| {
        items.extend(view.item(table, key, value));
        Walk::On
    });
    if direction == Direction::Descending {
        items.reverse();
    }
    items
}

/// A position as a number, which has the same order.
fn number_of(position: &[u8]) -> u128 {
    position.iter().fold(0, |number, byte| number << 8 | u128::from(*byte))
}

/// The clock value and the account in a position.
fn parts_of(position: u128) -> (Hlc, ShortId) {
    let bytes = position.to_be_bytes();
    let at = |offset: usize| bytes[size_of::<u128>() - POSITION + offset];
    (Hlc(u64::from_be_bytes(std::array::from_fn(at))), std::array::from_fn(|offset| at(size_of::<Hlc>() + offset)))
}

/// The keys of one class, read ahead in growing steps.
struct Cursor {
    prefix: Vec<u8>,
    /// Their [ranks](Walker::rank).
    ready: VecDeque<u128>,
    /// How many to read next; `None` after the last.
    step: Option<usize>,
}

impl Cursor {
    fn new(prefix: Vec<u8>) -> Self {
        Self { prefix, ready: VecDeque::new(), step: Some(READ_AHEAD[0]) }
    }

    fn key(&self, position: u128) -> Vec<u8> {
        keys::join([&self.prefix, &position.to_be_bytes()[size_of::<u128>() - POSITION..]])
    }
}

/// Moves cursors in one direction.
struct Walker<'a> {
    rows: &'a dyn Rows,
    direction: Direction,
    /// The lowest and the highest position.
    bounds: [u128; 2],
    test: Option<KeyTest>,
}

impl<'a> Walker<'a> {
    /// A number that rises along the walk. It is its own inverse.
    fn rank(&self, position: u128) -> u128 {
        if self.direction == Direction::Ascending { position } else { LAST - position }
    }

    /// The positions that are in one cursor of each group, and in no excluded one.
    fn positions(self, mut all: Vec<Vec<Cursor>>, mut none: Vec<Cursor>) -> impl Iterator<Item = u128> + 'a {
        let mut least = self.rank(self.bounds[usize::from(self.direction == Direction::Descending)]);
        std::iter::from_fn(move || {
            loop {
                let candidate = least;
                for group in &mut all {
                    least = self.seek_any(group, least)?;
                }
                if least == candidate {
                    least += 1;
                    if self.seek_any(&mut none, candidate) != Some(candidate) {
                        return Some(self.rank(candidate));
                    }
                }
            }
        })
    }

    /// The first rank from `least` on in any of these cursors.
    fn seek_any(&self, cursors: &mut [Cursor], least: u128) -> Option<u128> {
        let seek = |cursor: &mut Cursor| {
            while cursor.ready.front().is_some_and(|rank| *rank < least) {
                cursor.ready.pop_front();
            }
            if cursor.ready.is_empty() && least <= LAST {
                self.refill(cursor, self.rank(least));
            }
            cursor.ready.front().copied()
        };
        cursors.iter_mut().filter_map(seek).min()
    }

    fn refill(&self, cursor: &mut Cursor, start: u128) {
        let Some(step) = cursor.step.take() else { return };
        let [low, high] = match self.direction {
            Direction::Ascending => [start, self.bounds[1]],
            Direction::Descending => [self.bounds[0], start],
        };
        let from = cursor.key(low);
        let to = keys::end(&cursor.key(high));
        let visit = &mut |key: &[u8], _: &[u8]| {
            let Some((bytes, rest)) = key[cursor.prefix.len()..].split_first_chunk::<POSITION>() else {
                return Walk::On;
            };
            let position = number_of(bytes);
            if self.test.as_ref().is_none_or(|test| test(parts_of(position).1, rest)) {
                cursor.ready.push_back(self.rank(position));
            }
            if cursor.ready.len() < step {
                return Walk::On;
            }
            cursor.step = Some((2 * step).min(READ_AHEAD[1]));
            Walk::Stop
        };
        match self.direction {
            Direction::Ascending => self.rows.ascend(Table::Meta, &from, &to, visit),
            Direction::Descending => self.rows.descend(Table::Meta, &from, &to, visit),
        }
    }
}
