//! Keeps the derived rows up to date in the merge.
//!
//! What a source has contributed is always known: its usual keys, unless an *exception* row lists others. So updating a
//! source is idempotent, and can wait. A suspension or an unlock, which may concern a million sources, updates the first
//! few in its own transaction and leaves the others to background steps.
//!
//! That transaction updates 128 likes, 128 follows and so on.

use super::index::{Index, has_one_contributor};
use super::rules::{self, Keys};
use super::source::{Source, Span};
use super::state::State;
use super::trending;
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::Effect;
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};
use gaggle_base::id::UserId;
use gaggle_protocol::model::payload::Kind;

/// The sources of each span that an effect updates in its own transaction.
const IMMEDIATE_SOURCES: usize = 128;

/// Withdraws the keys of an effect's source, before the effect is written or removed.
pub(crate) fn withdraw(rows: &mut dyn RowsMut, effect: &Effect<'_, Kind>) {
    let Some(state) = State::load(rows) else { return };
    if let Some(source) = Source::of_effect(effect).filter(|source| state.covers(source)) {
        let found = Keys::of(rows, &source);
        // A source without usual keys has no exception.
        if !found.usual.is_empty() {
            subtract(rows, &source, &found);
        }
    }
}

/// Adds the keys of an effect's source and updates its dependents, after the effect was written or removed.
pub(crate) fn add(rows: &mut dyn RowsMut, effect: &Effect<'_, Kind>) {
    let Some(state) = State::load(rows) else { return };
    if state == State::Clearing {
        // The rows are another build's, and miss this change. That build must not use them if it returns.
        return state.save(rows);
    }
    if let Some(source) = Source::of_effect(effect).filter(|source| state.covers(source)) {
        let found = Keys::of(rows, &source);
        contribute(rows, &source, &found);
    }
    for span in rules::dependents(rows, effect) {
        refresh(rows, &state, span, IMMEDIATE_SOURCES);
    }
}

/// Updates the keys of a post whose revisions have changed.
pub(crate) fn refresh_post(rows: &mut dyn RowsMut, author: UserId, at: Timestamp) {
    if let Some(state) = State::load(rows) {
        refresh(rows, &state, Span::new(Table::Posts, Source::post(author, at).key), IMMEDIATE_SOURCES);
    }
}

/// Adds the keys of a source that has contributed none.
pub(super) fn contribute(rows: &mut dyn RowsMut, source: &Source, Keys { usual, actual, ranked }: &Keys) {
    ranked.iter().for_each(|post| post.add(rows));
    actual.iter().for_each(|key| adjust(rows, key, 1));
    if actual != usual {
        rows.put(Table::Meta, &Index::Exceptions.key(&source.id()), &rows::encode(actual));
    }
}

fn exception(rows: &dyn Rows, source: &Source) -> Option<Vec<Vec<u8>>> {
    rows::decode(&rows.get(Table::Meta, &Index::Exceptions.key(&source.id()))?)
}

fn subtract(rows: &mut dyn RowsMut, source: &Source, Keys { usual, ranked, .. }: &Keys) {
    ranked.iter().for_each(|post| post.remove(rows));
    let exception = exception(rows, source);
    exception.as_deref().unwrap_or(usual).iter().for_each(|key| adjust(rows, key, -1));
    if exception.is_some() {
        rows.delete(Table::Meta, &Index::Exceptions.key(&source.id()));
    }
}

fn adjust(rows: &mut dyn RowsMut, key: &[u8], change: i32) {
    let stored = || rows.get(Table::Meta, key).and_then(|row| rows::decode(&row)).unwrap_or(0);
    let old = if has_one_contributor(key) { u32::from(change < 0) } else { stored() };
    let new = old.saturating_add_signed(change);
    if new == 0 {
        rows.delete(Table::Meta, key);
    } else {
        rows.put(Table::Meta, key, &rows::encode(&new));
    }
    trending::on_count(rows, key, [old, new]);
    let [before, after] = [old, new].map(|number| rules::key_of_count(key, number));
    if before != after {
        before.iter().for_each(|key| adjust(rows, key, -1));
        after.iter().for_each(|key| adjust(rows, key, 1));
    }
}

fn pending_key(span: &Span) -> Vec<u8> {
    Index::Pending.key(&[&[span.table as u8], &span.prefix[..]].concat())
}

/// Updates up to `max` sources of a span, and leaves the rest pending.
fn refresh(rows: &mut dyn RowsMut, state: &State, mut span: Span, max: usize) {
    for _ in 0..max {
        let Some(source) = span.take(rows) else { return };
        let found = Keys::of(rows, &source);
        if state.covers(&source) && *exception(rows, &source).as_ref().unwrap_or(&found.usual) != found.actual {
            subtract(rows, &source, &found);
            contribute(rows, &source, &found);
        }
    }
    rows.put(Table::Meta, &pending_key(&span), &span.from);
}

/// The first span that waits for an update.
pub(super) fn pending(rows: &dyn Rows) -> Option<Span> {
    let start = Index::Pending.key(&[]);
    let mut found = None;
    rows.ascend(Table::Meta, &start, &keys::end(&start), &mut |key, from| {
        found = key[start.len()..].split_first().and_then(|(table, prefix)| {
            Some(Span { table: *Table::ALL.get(usize::from(*table))?, prefix: prefix.to_vec(), from: from.to_vec() })
        });
        Walk::Stop
    });
    found
}

/// Updates up to `max` pending sources.
pub(super) fn catch_up(rows: &mut dyn RowsMut, max: usize) {
    if let Some(span) = pending(rows) {
        rows.delete(Table::Meta, &pending_key(&span));
        refresh(rows, &State::Ready, span, max);
    }
}
