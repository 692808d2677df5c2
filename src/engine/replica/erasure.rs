//! Erasure: removes requests without leaving a row for each.
//!
//! A delete keeps its request's id for ever, so that a late copy stays deleted. That is too much for data that only
//! passes through, such as other servers' posts. Their entries are instead named in an [`EntrySet`], one bit each,
//! which is stored as a [cutoff](super::cutoff). An entry in a stored set has no effect, whenever and however it
//! arrives.
//!
//! A set replaces those that it covers, and coexists with all others, so merges still commute (P5). The payload says
//! which requests [may be erased](Payload::is_erasable). A local index finds them by their entries. The
//! [replaceable](Payload::is_replaceable) ones have a second index, so that a scan of the first does not visit them.
//!
//! A set covers a block of 4,096 entries of one origin, and only up to its newest timestamp, because a fork can reuse a
//! sequence number. A new entry with an erased request's id has effect. A set cannot name an entry that the merge had
//! dropped before, so an old replica can bring back the edit of a deleted post. No read shows that, and the next pass
//! erases it.

use std::collections::{BTreeMap, BTreeSet};

use crate::replica::payload::{Carrier, EntrySet, Payload, Scope};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};
use crate::replica::{keys, meta};
use gaggle_base::convert::to_usize;
use gaggle_base::id::{EntryId, Origin, RequestId, Seq, UserId};
use gaggle_base::time::Hlc;

/// The consecutive entries of one origin that a set can name.
const BLOCK: u64 = 4_096;
/// The prefix in Meta of the index; an entry's id and its request's key follow. The row under the bare prefix says that
/// the index is complete.
const INDEX: &[u8] = b"m";
/// The prefix of the index of replaceable requests. No other key of Meta starts with it.
const REPLACEABLE: &[u8] = b"M";

/// A request's user and id.
pub(crate) type Request = (UserId, RequestId);

impl EntrySet {
    /// The empty set for the block of this entry.
    pub(crate) fn around(entry: EntryId) -> Self {
        Self { origin: entry.origin, block: entry.seq.0 / BLOCK, newest: Hlc::ZERO, bits: Vec::new() }
    }

    pub(crate) fn insert(&mut self, entry: &Carrier) {
        let bit = to_usize(entry.seq.0 % BLOCK);
        self.bits.resize(self.bits.len().max(bit / 8 + 1), 0);
        self.bits[bit / 8] |= 1 << (bit % 8);
        self.newest = self.newest.max(entry.hlc);
    }

    /// Whether it names an entry of its block.
    fn names(&self, seq: Seq) -> bool {
        let bit = to_usize(seq.0 % BLOCK);
        self.bits.get(bit / 8).is_some_and(|byte| byte & 1 << (bit % 8) != 0)
    }

    /// Whether it erases all that another set of its block does.
    pub(super) fn covers(&self, other: &Self) -> bool {
        let own = self.bits.iter().chain(std::iter::repeat(&0));
        self.newest >= other.newest && other.bits.iter().zip(own).all(|(other, own)| other & !own == 0)
    }

    fn absorb(&mut self, other: &Self) {
        self.bits.resize(self.bits.len().max(other.bits.len()), 0);
        self.bits.iter_mut().zip(&other.bits).for_each(|(own, other)| *own |= other);
        self.newest = self.newest.max(other.newest);
    }

    /// The stored sets of its block, with the ids of their cutoffs.
    pub(super) fn stored<P: Payload>(&self, rows: &dyn Rows) -> Vec<(RequestId, Self)> {
        let owner = Scope::Entries(self.clone()).owner();
        let mut found = Vec::new();
        rows.ascend(P::OVERWRITING_TABLE, &owner.0, &keys::end(&owner.0), &mut |_, row| {
            let cause = rows::decode_first::<super::payload::Cause>(row);
            if let Some((cause, Scope::Entries(set))) =
                cause.zip(P::from_row(P::OVERWRITING, row).and_then(|payload| payload.cutoff_scope()))
            {
                found.push((cause.request, set));
            }
            Walk::On
        });
        found
    }

    /// The stored requests with an entry that it names.
    pub(super) fn requests(&self, rows: &dyn Rows) -> BTreeSet<Request> {
        let start = |block: u64| EntryId { origin: self.origin, seq: Seq(block.saturating_mul(BLOCK)) };
        let mut found = BTreeSet::new();
        each_indexed(rows, start(self.block), start(self.block.saturating_add(1)), |entry, request| {
            found.extend(self.names(entry.seq).then_some(request));
        });
        found
    }
}

/// The prefix of the index that has a request; `None` if it cannot be erased.
fn index_of<P: Payload>(id: &RequestId, row: &RequestRow<P>) -> Option<&'static [u8]> {
    if P::is_erasable(id, row.kind, &row.subject) { Some(INDEX) } else { P::is_replaceable(id).then_some(REPLACEABLE) }
}

/// Visits the requests in both indexes, from one entry of a log to just before another.
fn each_indexed(rows: &dyn Rows, from: EntryId, to: EntryId, mut visit: impl FnMut(EntryId, Request)) {
    for index in [INDEX, REPLACEABLE] {
        rows.ascend(Table::Meta, &key_of(index, from), &key_of(index, to), &mut |key, _| {
            if let Some((entry, request)) = parse(index, key) {
                visit(entry, request);
            }
            Walk::On
        });
    }
}

/// A request without its erased entries; `None` if none is left.
pub(super) fn remainder<P: Payload>(rows: &dyn Rows, id: &RequestId, row: RequestRow<P>) -> Option<RequestRow<P>> {
    if index_of(id, &row).is_none() {
        return Some(row);
    }

    let is_kept = |entry: &Carrier| {
        let sets = EntrySet::around(entry.id()).stored::<P>(rows);
        !sets.iter().any(|(_, set)| set.names(entry.seq) && entry.hlc <= set.newest)
    };
    if row.carriers().all(is_kept) {
        return Some(row);
    }

    // If the payload of the remaining entry is unknown here, keep only the revisions. The log or a repair brings that
    // entry again.
    let revisions = RequestRow::of_revisions(row.revisions.clone());
    row.retained(rows, is_kept).or_else(|_| revisions.retained(rows, is_kept)).ok()?
}

/// The sets that erase these requests. Each replaces the stored ones of its block, if that erases nothing else.
pub(super) fn sets_for<P: Payload>(rows: &dyn Rows, requests: &BTreeSet<Request>) -> Vec<EntrySet> {
    let mut sets = BTreeMap::<(Origin, u64), EntrySet>::new();
    for (user, id) in requests {
        let Some(row) = RequestRow::<P>::get(rows, *user, id) else { continue };
        if index_of(id, &row).is_none() || row.carriers().any(|entry| is_shared(rows, entry, requests)) {
            continue;
        }
        for entry in row.carriers() {
            let empty = EntrySet::around(entry.id());
            sets.entry((empty.origin, empty.block)).or_insert(empty).insert(entry);
        }
    }

    for set in sets.values_mut() {
        for (_, old) in set.stored::<P>(rows) {
            if old.requests(rows).is_empty() {
                set.absorb(&old);
            }
        }
    }
    sets.into_values().collect()
}

/// Whether a request other than these has an entry with the same id, as it may after a fork.
fn is_shared(rows: &dyn Rows, entry: &Carrier, requests: &BTreeSet<Request>) -> bool {
    let next = EntryId { origin: entry.origin, seq: entry.seq.next() };
    let mut found = false;
    each_indexed(rows, entry.id(), next, |_, other| found |= !requests.contains(&other));
    found
}

fn key_of(index: &[u8], entry: EntryId) -> Vec<u8> {
    [index, &keys::log(entry)].concat()
}

fn parse(index: &[u8], key: &[u8]) -> Option<(EntryId, Request)> {
    let (origin, rest) = key.strip_prefix(index)?.split_at_checked(keys::ORIGIN)?;
    let (seq, request) = rest.split_first_chunk()?;
    let entry = EntryId { origin: keys::parse_origin(origin)?, seq: Seq(u64::from_be_bytes(*seq)) };
    Some((entry, keys::parse_request(request)?))
}

fn index_keys<P: Payload>((user, id): (UserId, &RequestId), row: Option<&RequestRow<P>>) -> Vec<Vec<u8>> {
    let Some((row, index)) = row.and_then(|row| Some((row, index_of(id, row)?))) else { return Vec::new() };
    row.carriers().map(|entry| [key_of(index, entry.id()), keys::request(user, id)].concat()).collect()
}

/// Updates the index after the row of a request has changed.
pub(super) fn index<P: Payload>(
    rows: &mut dyn RowsMut,
    request: (UserId, &RequestId),
    old: Option<&RequestRow<P>>,
    new: Option<&RequestRow<P>>,
) {
    let old = index_keys(request, old);
    let new = index_keys(request, new);
    old.iter().filter(|key| !new.contains(key)).for_each(|key| rows.delete(Table::Meta, key));
    new.iter().filter(|key| !old.contains(key)).for_each(|key| rows.put(Table::Meta, key, &[]));
}

/// Indexes what processes before version 12 have stored, once. Call this only when none of them can write any more.
pub(crate) fn complete_index<P: Payload>(rows: &mut dyn RowsMut) {
    if rows.get(Table::Meta, INDEX).is_some() {
        return;
    }

    let mut missing = Vec::new();
    // During a snapshot, `may_have_erasable` could be wrong, because the rows that it checks may not have arrived.
    if P::may_have_erasable(rows) || meta::has_unheld(rows) {
        rows.ascend(Table::Requests, &[], &[], &mut |key, value| {
            if let Some((user, id)) = keys::parse_request(key) {
                missing.extend(index_keys((user, &id), rows::decode::<RequestRow<P>>(value).as_ref()));
            }
            Walk::On
        });
    }

    missing.iter().for_each(|key| rows.put(Table::Meta, key, &[]));
    rows.put(Table::Meta, INDEX, &[]);
}

/// The first entry of an erasable request from this one on, by origin and sequence number, with its requests.
pub(crate) fn next(rows: &dyn Rows, from: Option<EntryId>) -> Option<(EntryId, Vec<Request>)> {
    let mut found: Option<(EntryId, Vec<Request>)> = None;
    let start = from.map_or(INDEX.to_vec(), |entry| key_of(INDEX, entry));
    rows.ascend(Table::Meta, &start, &keys::end(INDEX), &mut |key, _| {
        let Some((entry, request)) = parse(INDEX, key) else { return Walk::On };
        let (first, requests) = found.get_or_insert((entry, Vec::new()));
        if *first != entry {
            return Walk::Stop;
        }
        requests.push(request);
        Walk::On
    });
    found
}
