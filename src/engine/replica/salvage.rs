//! Rebuilds requests from rows that were *carved* out of a damaged store, by scanning its file for intact ones.
//!
//! A *request* is one write of a user. Its own row lists the log entries that carry it, and its content is in the row
//! of its *effect*, such as a post. The *trim* is the timestamp before which posts have expired. Rebuilt requests are
//! returned as snapshot chunks, which a replica merges like those of any other host.
//!
//! The rows come in any order, and free pages add outdated versions of them. Those are harmless, because versions of a
//! request merge like those of two replicas. A request survives if its log entry is intact, or if both its own row and
//! the row of its effect are. To bound memory, one [`Carved`] covers only a range of keys.

use std::collections::BTreeMap;
use std::marker::PhantomData;

use crate::replica::memory_tables::Tables;
use crate::replica::payload::{Carrier, KnownRevision, Lifetime, MergeAction, Payload};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table};
use crate::replica::snapshot::{self, Chunk, Part};
use crate::replica::{cutoff, entry, erasure, keys, meta, request_age};
use gaggle_base::id::VersionVector;

/// A callback that receives the table, the key and the value of a row.
pub type VisitRow<'a> = dyn FnMut(Table, &[u8], &[u8]) + 'a;

/// Which requests to rebuild.
#[derive(Clone, Copy)]
pub enum Wanted<'a> {
    /// All, with only the entries in this vector.
    HeldIn(&'a VersionVector),
    /// Those that would change this replica.
    LackedBy(&'a dyn Rows),
}

/// The rebuilt requests in a range of keys.
#[derive(Debug)]
pub struct Carved<P> {
    /// The requests, each with its payload, and the trim.
    rows: Tables,
    from: Vec<u8>,
    /// The first key that did not fit.
    next: Option<Vec<u8>>,
    vector: VersionVector,
    bytes_max: usize,
    payload: PhantomData<P>,
}

impl<P: Payload> Carved<P> {
    /// Rebuilds up to `bytes_max` of the requests from a key on. `scan` visits all intact rows, and runs up to twice.
    pub fn read(scan: &dyn Fn(&mut VisitRow<'_>), from: &[u8], wanted: Wanted<'_>, bytes_max: usize) -> Self {
        let mut carved = Self {
            rows: Tables::default(),
            from: from.to_vec(),
            next: None,
            vector: VersionVector::new(),
            bytes_max,
            payload: PhantomData,
        };

        scan(&mut |table, key, value| {
            if table == Table::Meta && key == meta::TRIM && rows::decode(value) > Some(meta::trim(&carved.rows)) {
                carved.rows.replace(table, key, Some(value.to_vec()));
            } else if let Some((key, row)) = request_in(table, key, value) {
                carved.add_request(&key, row, wanted);
            }
        });

        // A request whose log entry is gone has its content only in the row of its effect.
        let effects = carved.missing_effects();
        if !effects.is_empty() {
            scan(&mut |table, key, value| {
                if let Some(request) = effects.get(&(table, key.to_vec())) {
                    carved.add_effect(request, value);
                }
            });
        }
        carved
    }

    /// The last entry of each origin in the whole store.
    pub fn vector(&self) -> &VersionVector {
        &self.vector
    }

    /// Whether a key is in its range.
    pub fn covers(&self, key: &[u8]) -> bool {
        *self.from <= *key && self.next.as_deref().is_none_or(|next| key < next)
    }

    /// The snapshot chunk that begins at `at`, without the requests that `replica` has. `at` must be in this range, but
    /// the next chunk may begin outside it.
    pub fn chunk(&self, at: &[u8], bytes_max: usize, replica: Option<&dyn Rows>) -> Chunk {
        let trim = meta::trim(&self.rows);
        let chunk = snapshot::read_range::<P>(&self.rows, at, &[], bytes_max, |key, value| {
            let known = snapshot::read_request::<P>(&self.rows, None, key, value)?;
            let row = &known.row;
            let is_gone = row.is_deleted() || row.entries.first().is_none_or(|first| first.hlc < trim);
            let is_whole = (is_gone || row.payload.is_some()) && snapshot::check(&known).is_ok();
            (is_whole && replica.is_none_or(|replica| is_lacked(replica, key, row))).then_some(known)
        });
        Chunk { next: chunk.next.or_else(|| self.next.clone()), ..chunk }
    }

    /// A snapshot without requests, after which all entries of the store count as held.
    pub fn last_part(&self) -> Part {
        let bytes = snapshot::read_range::<P>(&self.rows, &[], &[], 0, |_, _| None).bytes;
        Part { at: Vec::new(), bytes, next: None, vector: self.vector.clone() }
    }

    fn get(&self, key: &[u8]) -> Option<RequestRow<P>> {
        rows::decode(&self.rows.get(Table::Requests, key)?)
    }

    /// Stores a request, and shortens the range until it fits.
    fn put(&mut self, key: &[u8], row: &RequestRow<P>) {
        self.rows.replace(Table::Requests, key, Some(rows::encode(row)));
        while self.rows.bytes() > self.bytes_max as u64 && self.rows.count(Table::Requests) > 1 {
            let last = self.rows.range(Table::Requests, &[], &[]).next_back().map(|(key, _)| key.to_vec());
            self.rows.replace(Table::Requests, last.as_deref().unwrap_or_default(), None);
            self.next = last;
        }
    }

    fn add_request(&mut self, key: &[u8], row: RequestRow<P>, wanted: Wanted<'_>) {
        for carrier in row.carriers() {
            self.vector.raise(carrier.origin, carrier.seq);
        }
        if !self.covers(key) {
            return;
        }

        let row = match wanted {
            Wanted::HeldIn(vector) => row.held_in(&self.rows, vector).ok().flatten(),
            Wanted::LackedBy(replica) => is_lacked(replica, key, &row).then_some(row),
        };
        let Some(row) = row else { return };

        // As in the merge, the longer lifetime wins if one id was used for two requests.
        match self.get(key) {
            Some(known) if known.lifetime() == row.lifetime() => self.put(key, &known.union(row)),
            Some(known) if known.lifetime() > row.lifetime() => {}
            Some(_) | None => self.put(key, &row),
        }
    }

    /// The keys of the requests without a payload, by the table and key of their effect.
    fn missing_effects(&self) -> BTreeMap<(Table, Vec<u8>), Vec<u8>> {
        let locate = |(key, value): (&[u8], &[u8])| {
            let row = rows::decode::<RequestRow<P>>(value).filter(|row| row.payload.is_none() && !row.is_deleted())?;
            Some((P::locate(&row.first_effect(keys::parse_request(key)?.0)?), key.to_vec()))
        };
        self.rows.range(Table::Requests, &[], &[]).filter_map(locate).collect()
    }

    fn add_effect(&mut self, key: &[u8], effect: &[u8]) {
        let Some(mut row) = self.get(key) else { return };
        // The file may also have edited versions of the effect. Only the original matches the entry's hash.
        let is_original = |payload: &P| row.entries.first().map(|first| first.content) == Some(entry::content(payload));
        if let Some(payload) = P::from_row(row.kind, effect).filter(is_original) {
            row.payload = Some(payload);
            self.put(key, &row);
        }
    }
}

/// What a row of the log or of the requests says about a request, and the key of that request.
fn request_in<P: Payload>(table: Table, key: &[u8], value: &[u8]) -> Option<(Vec<u8>, RequestRow<P>)> {
    if table == Table::Requests {
        return Some((key.to_vec(), rows::decode(value)?));
    }
    if table != Table::Log {
        return None;
    }

    let entry = entry::parse::<P>(value).ok()?;
    match entry.payload.action() {
        MergeAction::Effect => Some((keys::request(entry.user, &entry.request), RequestRow::of(&entry))),
        MergeAction::Revise(user, request, change) => {
            let carrier = entry::carrier(&entry);
            let change = change.clone();
            let revision = KnownRevision { entry: carrier, request: entry.request.clone(), change };
            Some((keys::request(user, request), RequestRow::of_revisions(vec![revision])))
        }
        MergeAction::Trim(_) => None,
    }
}

/// Whether a [merge](super::merge::merge) would add an entry of this request to a replica.
fn is_lacked<P: Payload>(replica: &dyn Rows, key: &[u8], row: &RequestRow<P>) -> bool {
    let Some((user, id)) = keys::parse_request(key) else { return false };
    let Some(row) = &erasure::remainder(replica, &id, row.clone()) else { return false };

    let trim = meta::trim(replica);
    let lifetime = row.lifetime();
    let is_new = RequestRow::<P>::get(replica, user, &id).is_none_or(|old| {
        if old.lifetime() != lifetime {
            return old.lifetime() < lifetime;
        }
        // Compare ids and content, because resolving a collision changes timestamps.
        let is_known = |new: &Carrier| old.carriers().any(|old| (old.id(), old.content) == (new.id(), new.content));
        !old.clone().union(row.clone()).without_gone(trim).carriers().all(is_known)
    });

    is_new
        && (lifetime == Lifetime::Permanent || !request_age::forgotten(&id, trim))
        && !cutoff::is_void(replica, trim, user, &id, row)
}
