//! Lookups in the derived rows. They reflect every stored entry, so a caller checks what it lists against its view.

use super::index::{Count, Index};
use super::state::State;
use crate::replica::keys::{self, Timestamp};
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::social::tables::scan::{Direction, Ids, keys_in};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::requests::trend::TrendKind;

/// Derived rows that are completely built.
#[derive(Clone, Copy)]
pub(crate) struct Derived<'a>(pub(super) &'a dyn Rows);

impl<'a> Derived<'a> {
    /// The derived rows of a store; `None` until they are built.
    pub(crate) fn open(rows: &'a dyn Rows) -> Option<Self> {
        (State::load(rows)? == State::Ready).then_some(Self(rows))
    }

    /// The number at the key of an index that ends with `rest`.
    pub(crate) fn number(self, index: Index<'_>, rest: &[u8]) -> u32 {
        self.0.get(Table::Meta, &index.key(rest)).and_then(|row| rows::decode(&row)).unwrap_or(0)
    }

    /// Visits the keys of an index that continue with `start`, each without the index's prefix and with its number.
    pub(crate) fn each(self, index: Index<'_>, start: &[u8], visit: &mut dyn FnMut(&[u8], u32)) {
        let prefix = index.key(start);
        self.0.ascend(Table::Meta, &prefix, &keys::end(&prefix), &mut |key, value| {
            visit(&key[prefix.len() - start.len()..], rows::decode(value).unwrap_or(0));
            Walk::On
        });
    }

    /// Several counts of a post or an account, with one seek.
    pub(crate) fn counts<const N: usize>(self, index: Index<'_>, wanted: [Count; N]) -> [u32; N] {
        let mut found = [0; N];
        self.each(index, &[], &mut |key, number| {
            if let Some(at) = wanted.iter().position(|count| key == [*count as u8]) {
                found[at] = number;
            }
        });
        found
    }

    /// The items of a dated index within a range, in its order. The caller applies the range's limit.
    pub(crate) fn dated(self, index: Index<'_>, range: TimeRange) -> impl Iterator<Item = (Hlc, UserId)> + use<'a> {
        let prefix = index.key(&[]);
        let key = |at| index.key(&keys::timestamp_of(at));
        let bound = |at, account: Option<UserId>| account.map_or_else(|| key(at), |account| index.dated(at, account));
        let from = range.after.map_or_else(|| prefix.clone(), |after| keys::end(&bound(after, range.after_account)));
        let to = range.before.map_or_else(|| keys::end(&prefix), |before| bound(before, range.before_account));
        let direction = if range.from_oldest { Direction::Ascending } else { Direction::Descending };
        let parse = move |key: Vec<u8>| Some((keys::clock(&key[prefix.len()..])?, UserId(*key.last_chunk()?)));
        keys_in(self.0, Table::Meta, (from, to), direction).filter_map(parse)
    }

    /// The items of a dated index before a timestamp, the newest first.
    pub(crate) fn newest(self, index: Index<'_>, before: Option<Hlc>) -> impl Iterator<Item = (Hlc, UserId)> + use<'a> {
        self.dated(index, TimeRange { before, ..TimeRange::ALL })
    }

    /// The ids with which the keys of an index end, by descending key.
    pub(crate) fn ids(self, index: Index<'_>) -> impl Iterator<Item = UserId> + use<'a> {
        let prefix = index.key(&[]);
        let all = keys_in(self.0, Table::Meta, (prefix.clone(), keys::end(&prefix)), Direction::Descending);
        all.filter_map(|key| key.last_chunk().copied().map(UserId))
    }

    /// The days that have a ranking, the newest first.
    pub(crate) fn ranked_days(self, kind: TrendKind) -> impl Iterator<Item = u16> + use<'a> {
        let index = Index::Ranking(kind);
        let before = move |end: Vec<u8>| {
            let prefix = index.key(&[]);
            let key = keys_in(self.0, Table::Meta, (prefix.clone(), end), Direction::Descending).next()?;
            key[prefix.len()..].first_chunk().copied().map(u16::from_be_bytes)
        };
        std::iter::successors(before(keys::end(&index.key(&[]))), move |day| before(index.key(&day.to_be_bytes())))
    }

    /// The items of a day's ranking with their numbers, the highest first.
    pub(crate) fn ranking(self, kind: TrendKind, day: u16) -> impl Iterator<Item = (u32, Vec<u8>)> + use<'a> {
        let prefix = Index::Ranking(kind).key(&day.to_be_bytes());
        keys_in(self.0, Table::Meta, (prefix.clone(), keys::end(&prefix)), Direction::Descending).filter_map(
            move |key| {
                let (number, item) = key[prefix.len()..].split_first_chunk()?;
                Some((u32::from_be_bytes(*number), item.to_vec()))
            },
        )
    }

    /// The timestamps that follow an author's id in an index, the oldest first.
    pub(crate) fn posts_by(self, index: Index<'_>, author: UserId) -> impl Iterator<Item = Timestamp> + use<'a> {
        let prefix = index.key(&author.0);
        let all = keys_in(self.0, Table::Meta, (prefix.clone(), keys::end(&prefix)), Direction::Ascending);
        all.filter_map(move |key| keys::parse_timestamp(&key[prefix.len()..]))
    }

    /// The accounts that have replied to a post.
    pub(crate) fn repliers(self, post: &PostId) -> impl Iterator<Item = UserId> + use<'a> {
        Ids { rows: self.0, table: Table::Meta, prefix: Index::Replies(post).key(&[]) }.descending(None)
    }

    /// The timestamps of an author's replies to a post that lie strictly between two others, the newest first.
    pub(crate) fn replies_by(
        self,
        post: &PostId,
        author: UserId,
        between: [Timestamp; 2],
    ) -> impl Iterator<Item = Timestamp> + use<'a> {
        let [from, to] = between.map(|at| Index::Replies(post).key(&[&author.0[..], &keys::timestamp(at)].concat()));
        let all = keys_in(self.0, Table::Meta, (keys::after(&from), to), Direction::Descending);
        all.filter_map(|key| keys::parse_timestamp(key.last_chunk::<{ keys::TIMESTAMP }>()?))
    }
}
