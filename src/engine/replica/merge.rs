//! The merge: how an entry changes the tables, and why replicas converge.
//!
//! The state depends only on the *set* of entries, not on their order. For each request it holds the ids of all entries
//! that carry it, and the effect of the one with the smallest timestamp, so a retry has no second effect (guarantee
//! P2). Revisions are a set too, and everything else derives from the effects.
//!
//! Set union and minimum are commutative, associative and idempotent, which makes a request's row a state-based CRDT
//! (Shapiro et al. 2011). Hosts can therefore merge in any order, and any number of times, without coordination (P5).
//! An entry is first turned into such a row, so replication, snapshots and repairs all use the same function.
//!
//! For example, two hosts may each have logged one post. After the [union](RequestRow::union), both show it once, with
//! the earlier timestamp. Until then, readers of the two hosts may see different ones.

use crate::replica::cutoff::{self, Scope};
use crate::replica::digest::Digested;
use crate::replica::entry::{self, Entry};
use crate::replica::expired_ids::each_forgotten;
use crate::replica::payload::{Cause, Effect, EntrySet, KnownRevision, MergeAction, Payload};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};
use crate::replica::{collision, erasure, keys, request_age};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Hlc;

/// Applies an entry. This is idempotent, and any order of entries gives the same rows.
pub(crate) fn apply<P: Payload>(rows: &mut Digested<'_>, trim: &mut Hlc, entry: &Entry<P>) {
    match entry.payload.action() {
        MergeAction::Trim(before) => raise_trim::<P>(rows, trim, before),
        MergeAction::Revise(user, request, change) => {
            let carrier = entry::carrier(entry);
            let change = change.clone();
            let revision = KnownRevision { entry: carrier, request: entry.request.clone(), change };
            merge::<P>(rows, *trim, user, request, RequestRow::of_revisions(vec![revision]));
        }
        MergeAction::Effect => {
            if entry.payload.cutoff_scope() == Some(Scope::Forgettable) {
                raise_trim::<P>(rows, trim, cutoff::last_trim_keeping(&entry.request).unwrap_or_default());
            }
            merge(rows, *trim, entry.user, &entry.request, RequestRow::of(entry));
        }
    }
}

/// Merges what another source knows about a request.
///
/// If one id was misused for requests of different lifetimes, at two hosts during a partition, the shorter-lived one
/// is ignored: a trim that removed it could not bring the other back.
pub(crate) fn merge<P: Payload>(
    rows: &mut Digested<'_>,
    trim: Hlc,
    user: UserId,
    id: &RequestId,
    other: RequestRow<P>,
) {
    // What an erasure, a trim or a cutoff has removed must not come back.
    let Some(other) = erasure::remainder(rows, id, other) else { return };
    if (other.is_forgettable() && request_age::forgotten(id, trim)) || cutoff::is_void(rows, trim, user, id, &other) {
        return;
    }

    // If the request is itself a cutoff, it removes others.
    let scope = other.payload.as_ref().and_then(P::cutoff_scope);
    if let Some(scope) = &scope {
        for (user, id) in cutoff::voided_by::<P>(rows, scope, id) {
            if let Some(row) = RequestRow::<P>::get(rows, user, &id) {
                remove(rows, user, &id, &row);
            }
        }
    }

    let lifetime = other.lifetime();
    let mut old = RequestRow::<P>::get(rows, user, id);
    match old.take_if(|row| row.lifetime() != lifetime) {
        Some(longer) if longer.lifetime() > lifetime => return,
        Some(shorter) => remove(rows, user, id, &shorter),
        None => {}
    }

    // The merge proper is the union of both rows.
    let old = old.map(|row| row.with_payload(rows, user));
    let new = match old.clone() {
        Some(old) => old.union(other),
        None => other,
    };
    let mut new = new.without_gone(trim);
    collision::avoid(rows, user, id, &mut new);
    if old.as_ref() != Some(&new) {
        replace(rows, user, id, old.as_ref(), new);
    }

    if let Some(Scope::Entries(set)) = scope {
        erase::<P>(rows, trim, &set);
    }
}

/// Removes the entries that a newly stored set names.
fn erase<P: Payload>(rows: &mut Digested<'_>, trim: Hlc, set: &EntrySet) {
    erasure::complete_index::<P>(rows);
    for (user, id) in set.requests(rows) {
        if let Some(row) = RequestRow::<P>::get(rows, user, &id).map(|row| row.with_payload(rows, user)) {
            if !row.is_forgettable() {
                rows.erased.push((user, id.clone(), rows::encode(&row)));
            }
            // Merging the row again brings back those of its entries that no set names.
            remove(rows, user, &id, &row);
            merge(rows, trim, user, &id, row);
        }
    }
}

/// Replaces the row of a request, and updates its effect and the indexes.
fn replace<P: Payload>(
    rows: &mut Digested<'_>,
    user: UserId,
    id: &RequestId,
    old: Option<&RequestRow<P>>,
    mut new: RequestRow<P>,
) {
    // The key of an effect has the timestamp of its first entry, so it moves when an earlier entry arrives.
    if let Some(old) = old
        && old.entries.first() != new.entries.first()
        && let Some(effect) = old.first_effect(user)
    {
        set_effect::<P>(rows, &effect, None);
    }
    if let Some((effect, cause)) = new.first_effect(user).zip(new.cause(id)) {
        set_effect(rows, &effect, new.effect().as_ref().map(|payload| (&cause, payload)));
    }

    debug_assert!(new.revisions.is_sorted(), "the effect would depend on the order of arrival");

    // Without revisions, the row of the effect has the original payload, so a second copy is needless.
    if new.revisions.is_empty() {
        new.payload = None;
    }
    erasure::index(rows, (user, id), old, Some(&new));

    let key = keys::request(user, id);
    let value = rows::encode(&new);
    match old {
        Some(old) if *old == new => {}
        Some(_) => rows.put(Table::Requests, &key, &value),
        None => rows.put_new(Table::Requests, &key, &value),
    }
    P::index_request(rows, (user, id), old.map(RequestRow::known).unwrap_or_default(), new.known());
}

/// Removes a request and its effect.
pub(crate) fn remove<P: Payload>(rows: &mut Digested<'_>, user: UserId, id: &RequestId, row: &RequestRow<P>) {
    if let Some(effect) = row.first_effect(user) {
        set_effect::<P>(rows, &effect, None);
    }
    P::index_request(rows, (user, id), row.known(), Default::default());
    erasure::index(rows, (user, id), Some(row), None);
    rows.delete(Table::Requests, &keys::request(user, id));
}

/// Writes or removes the row of an effect, and updates the indexes.
fn set_effect<P: Payload>(rows: &mut Digested<'_>, effect: &Effect<'_, P::Kind>, content: Option<(&Cause, &P)>) {
    let (table, key) = P::locate(effect);
    let old = rows.get(table, &key);
    let new = content.map(|(cause, payload)| payload.to_row(cause));
    if old == new {
        return;
    }

    P::unindex(rows, effect, old.as_ref().and_then(|row| P::from_row(effect.kind, row)).as_ref());
    match &new {
        Some(value) if old.is_none() => rows.put_new(table, &key, value),
        Some(value) => rows.put(table, &key, value),
        None => rows.delete(table, &key),
    }
    P::index(rows, effect, content);
}

/// Raises the trim, and removes what falls below it (see [`super::trim`]).
pub(crate) fn raise_trim<P: Payload>(rows: &mut Digested<'_>, trim: &mut Hlc, to: Hlc) {
    if to <= *trim {
        return;
    }
    let from = std::mem::replace(trim, to);

    // Expired effects go, but their requests stay, so that a retry is still recognised.
    let mut expired = Vec::new();
    rows.ascend(P::EXPIRING_TABLE, &[], &keys::timestamp_of(to), &mut |key, value| {
        let cause = rows::decode_first::<Cause>(value);
        expired.extend(cause.and_then(|cause| Some((keys::parse_listed(key)?.1, cause.request))));
        Walk::On
    });
    for (user, id) in expired {
        if let Some(row) = RequestRow::<P>::get(rows, user, &id) {
            replace(rows, user, &id, Some(&row), row.clone().without_gone(to));
        }
    }

    // Requests go once no host would accept a retry.
    let mut forgotten = Vec::new();
    for form in RequestId::FORMS {
        each_forgotten::<P>(rows, form, from..to, &mut |user, id, row, _| {
            forgotten.push((user, id, row));
            Walk::On
        });
    }
    for (user, id, row) in forgotten {
        remove(rows, user, &id, &row);
    }
}
