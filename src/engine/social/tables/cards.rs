//! An account's *card*: one small local row with its name and the collections in which it has records.
//!
//! An account's records are spread over pages of their own, and most lookups there find nothing. About a hundred cards
//! share a page, so they stay in memory. [`Carded`] uses them to skip those lookups, for every collection.
//!
//! A card that exists is current: the merge [updates it](super::derived). Without one, reads use the tables.

use std::cell::RefCell;

use serde::{Deserialize, Serialize};

use crate::replica::keys;
use crate::replica::rows::{self, Rows, RowsVersion, Table, Walk};
use gaggle_base::id::UserId;

/// The prefix in Meta of the cards, among the derived rows. Another layout needs another prefix.
pub(super) const PREFIX: &[u8] = b"xc";
/// The cards that a query keeps at hand: its reader's, and those of the accounts in one post.
const RECENT_MAX: usize = 8;

/// The row of a card.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Card {
    /// The numbers of the collections in which the account has any write.
    pub(super) collections: Vec<u8>,
    pub(super) name: CardName,
}

/// What a card knows of its account's name.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum CardName {
    /// No other account claims this name or handle.
    Sole(String),
    /// A remote account that claims no handle.
    Missing,
    /// Several accounts have claimed it, so the tables must decide.
    Contested,
}

pub(super) fn key(user: UserId) -> Vec<u8> {
    keys::join([PREFIX, &user.0])
}

impl Card {
    pub(super) fn load(rows: &dyn Rows, user: UserId) -> Option<Self> {
        rows::decode(&rows.get(Table::Meta, &key(user))?)
    }
}

/// An account, and the row of its card.
type Loaded = (UserId, Option<Vec<u8>>);

/// The same rows, without the lookups of records that a card shows to be absent.
pub(crate) struct Carded<'a> {
    rows: &'a dyn Rows,
    /// The most recently used first.
    recent: RefCell<Vec<Loaded>>,
}

impl<'a> Carded<'a> {
    pub(crate) fn new(rows: &'a dyn Rows) -> Self {
        Self { rows, recent: RefCell::default() }
    }

    fn with_card<T>(&self, user: UserId, read: impl FnOnce(&[u8]) -> Option<T>) -> Option<T> {
        let mut recent = self.recent.borrow_mut();
        let at = recent.iter().position(|(known, _)| *known == user).unwrap_or_else(|| {
            recent.truncate(RECENT_MAX - 1);
            recent.push((user, self.rows.get(Table::Meta, &key(user))));
            recent.len() - 1
        });
        recent[..=at].rotate_right(1);
        read(recent[0].1.as_deref()?)
    }

    /// Whether a range lies within one owner's records, and meets none of that owner's collections.
    fn is_empty(&self, table: Table, from: &[u8], to: &[u8]) -> bool {
        let (Table::Settings, Some((owner, [first, ..]))) = (table, from.split_first_chunk::<{ keys::USER }>()) else {
            return false;
        };
        let Some(end) = to.strip_prefix(&owner[..]) else { return false };
        let is_within = |collection: &u8| collection >= first && std::slice::from_ref(collection) < end;
        let has_any =
            self.with_card(UserId(*owner), |row| Some(rows::decode_first::<&[u8]>(row)?.iter().any(is_within)));
        debug_assert!(
            has_any != Some(false) || self.rows.unlimited().is_none_or(|rows| !rows.has_any(table, from, to)),
            "a card lacks a collection"
        );
        has_any == Some(false)
    }
}

impl Rows for Carded<'_> {
    fn count(&self, table: Table) -> u64 {
        self.rows.count(table)
    }

    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        match key.strip_prefix(PREFIX).filter(|_| table == Table::Meta).and_then(keys::parse_user) {
            Some(user) => self.with_card(user, |row| Some(row.to_vec())),
            None => self.rows.get(table, key),
        }
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        if !self.is_empty(table, from, to) {
            self.rows.ascend(table, from, to, visit);
        }
    }

    fn has_any(&self, table: Table, from: &[u8], to: &[u8]) -> bool {
        !self.is_empty(table, from, to) && self.rows.has_any(table, from, to)
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        if !self.is_empty(table, from, to) {
            self.rows.descend(table, from, to, visit);
        }
    }

    fn version(&self) -> Option<RowsVersion> {
        self.rows.version()
    }

    fn unlimited(&self) -> Option<&dyn Rows> {
        self.rows.unlimited()
    }
}
