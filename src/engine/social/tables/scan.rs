//! Lazy walks over keys, for reads that stop when their page is full.

use std::collections::VecDeque;
use std::iter::{from_fn, successors};

use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::tables::records;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;

/// Rows that one seek reads ahead at most.
const READ_AHEAD_MAX: usize = 32;

/// The direction of a walk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    Ascending,
    Descending,
}

/// The keys with `from <= key < to`, read ahead in growing steps.
pub(crate) fn keys_in(
    rows: &dyn Rows,
    table: Table,
    range: (Vec<u8>, Vec<u8>),
    direction: Direction,
) -> impl Iterator<Item = Vec<u8>> {
    let mut ready = VecDeque::<Vec<u8>>::new();
    let mut rest = Some(range);
    let mut step = 1;
    from_fn(move || {
        if let Some((from, to)) = rest.take_if(|_| ready.is_empty()) {
            let visit = &mut |key: &[u8], _: &[u8]| {
                ready.push_back(key.to_vec());
                if ready.len() < step { Walk::On } else { Walk::Stop }
            };
            match direction {
                Direction::Ascending => rows.ascend(table, &from, &to, visit),
                Direction::Descending => rows.descend(table, &from, &to, visit),
            }
            rest = ready.get(step - 1).map(|last| match direction {
                Direction::Ascending => (keys::after(last), to),
                Direction::Descending => (from, last.clone()),
            });
            step = (step * 2).min(READ_AHEAD_MAX);
        }
        ready.pop_front()
    })
}

/// The distinct ids that follow a prefix in a table's keys. Each costs one seek, however many rows it has.
pub(crate) struct Ids<'a> {
    pub(super) rows: &'a dyn Rows,
    pub(super) table: Table,
    pub(super) prefix: Vec<u8>,
}

impl<'a> Ids<'a> {
    /// The accounts or ids for which an owner has a record, including deleted records.
    pub(crate) fn keys_of(rows: &'a dyn Rows, owner: UserId, collection: Collection) -> Self {
        Self { rows, table: Table::Settings, prefix: records::collection_prefix(owner, collection) }
    }

    /// The owners whose toggle is on for a key.
    pub(crate) fn owners_of(rows: &'a dyn Rows, collection: Collection, key: &RecordKey) -> Self {
        Self { rows, table: Table::SettingsBySubject, prefix: key.subject(collection) }
    }

    /// Everything that has written a record: accounts, apps and the operators.
    pub(crate) fn record_owners(rows: &'a dyn Rows) -> Self {
        Self { rows, table: Table::Settings, prefix: Vec::new() }
    }

    /// All registered accounts.
    pub(crate) fn accounts(rows: &'a dyn Rows) -> Self {
        Self { rows, table: Table::Users, prefix: Vec::new() }
    }

    /// The ids below `before`, in descending order.
    pub(crate) fn descending(self, before: Option<UserId>) -> impl Iterator<Item = UserId> {
        successors(self.below(before), move |last| self.below(Some(*last)))
    }

    /// [`Self::descending`], but it skips runs of ids that `other` lacks. It yields every common id and some others,
    /// and no more ids than the smaller set has.
    pub(crate) fn joined(self, other: Self, before: Option<UserId>) -> impl Iterator<Item = UserId> {
        let next = move |before| self.last_before(&keys::end(&self.key(other.below(before)?)));
        successors(next(before), move |last| next(Some(*last)))
    }

    fn key(&self, id: UserId) -> Vec<u8> {
        [&self.prefix[..], &id.0].concat()
    }

    fn below(&self, id: Option<UserId>) -> Option<UserId> {
        self.last_before(&id.map_or_else(|| keys::end(&self.prefix), |id| self.key(id)))
    }

    fn last_before(&self, end: &[u8]) -> Option<UserId> {
        let mut found = None;
        self.rows.descend(self.table, &self.prefix, end, &mut |key, _| {
            found = key[self.prefix.len()..].first_chunk().copied().map(UserId);
            Walk::Stop
        });
        found
    }
}
