//! A cache of the groups that were read last. Most lookups fall into one of them, and then need no seek and no decoding:
//! the records of one account are neighbours, and every request checks the same few ranges, such as that of suspensions.
//!
//! Commits go to the journal, so the blocks, and with them the cache, stay the same until LMDB's next transaction.

use std::cell::RefCell;
use std::sync::{Arc, Mutex, PoisonError};

use super::group::Group;
use gaggle_engine::replica::rows::Table;

/// The groups that are kept of each table.
const GROUPS_MAX: usize = 12;

/// A position in a table.
#[derive(Clone, Copy)]
pub(super) enum Point<'a> {
    At(&'a [u8]),
    /// Just below a key, which is not empty.
    Below(&'a [u8]),
    End,
}

impl Point<'_> {
    /// Whether it is at or above a bound.
    pub(super) fn reaches(self, bound: &[u8]) -> bool {
        match self {
            Self::At(key) => bound <= key,
            Self::Below(key) => bound < key,
            Self::End => true,
        }
    }

    /// A number that never falls as the position rises, and compares faster than a key.
    fn rank(self) -> u64 {
        let (Self::At(key) | Self::Below(key)) = self else { return u64::MAX };
        let padded = || std::array::from_fn(|at| key.get(at).copied().unwrap_or(0));
        u64::from_be_bytes(key.first_chunk().copied().unwrap_or_else(padded))
    }
}

/// A range of keys, and the group that has all of its rows.
pub(super) struct Span {
    pub(super) start: Vec<u8>,
    /// The start of the next span, unless this is the last.
    pub(super) end: Option<Vec<u8>>,
    /// False if the end is the key of a damaged block.
    pub(super) is_end_verified: bool,
    pub(super) group: Group,
}

impl Span {
    pub(super) fn contains(&self, point: Point<'_>) -> bool {
        point.reaches(&self.start) && !self.end.as_ref().is_some_and(|end| point.reaches(end))
    }
}

/// A span, and the ranks of its bounds.
type Ranked = (u64, u64, Arc<Span>);

/// The spans of each table, the most recently used first.
#[derive(Default)]
pub(crate) struct Recent(RefCell<[Vec<Ranked>; Table::ALL.len()]>);

impl Recent {
    pub(super) fn find(&self, table: Table, point: Point<'_>) -> Option<Arc<Span>> {
        let spans = &mut self.0.borrow_mut()[table as usize];
        let rank = point.rank();
        let at = spans.iter().position(|(start, end, span)| (*start..=*end).contains(&rank) && span.contains(point))?;
        spans[..=at].rotate_right(1);
        Some(Arc::clone(&spans[0].2))
    }

    pub(super) fn keep(&self, table: Table, span: Span) -> Arc<Span> {
        let spans = &mut self.0.borrow_mut()[table as usize];
        let span = Arc::new(span);
        let end = span.end.as_deref().map_or(Point::End, Point::At);
        spans.truncate(GROUPS_MAX - 1);
        spans.insert(0, (Point::At(&span.start).rank(), end.rank(), Arc::clone(&span)));
        span
    }
}

/// The caches that no thread is using, each with the id of the LMDB transaction whose blocks it has.
#[derive(Default)]
pub(crate) struct RecentPool(Mutex<Vec<(usize, Recent)>>);

impl RecentPool {
    /// A cache that is valid for the blocks of a committed transaction.
    pub(crate) fn take(&self, txn: usize) -> Recent {
        let last = self.0.lock().unwrap_or_else(PoisonError::into_inner).pop();
        last.filter(|(id, _)| *id == txn).map(|(_, recent)| recent).unwrap_or_default()
    }

    pub(crate) fn give_back(&self, txn: usize, recent: Recent) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push((txn, recent));
    }
}
