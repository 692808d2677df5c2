//! Builds the derived rows in bounded steps, between which other writes go on.
//!
//! Each step handles 1,024 sources.

use super::index::{Count, Index, PREFIX};
use super::read::Derived;
use super::rules::Keys;
use super::shortcuts::{self, Position};
use super::source::{Source, Span};
use super::state::State;
use super::{cards, text_lists, update};
use crate::replica::digest::Digested;
use crate::replica::keys;
use crate::replica::memory_tables::Tables;
use crate::replica::rows::{self, Rows, RowsMut, Table};
use crate::social::tables::posts::PostRow;
use crate::social::tables::scan::{Direction, keys_in};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::posts::post::PostId;

/// Whether [`step`] has work.
pub(crate) fn is_due(rows: &dyn Rows) -> bool {
    State::load(rows) != Some(State::Ready)
        || update::pending(rows).is_some()
        || cards::position(rows).is_some()
        || lacks_shortcuts(rows)
}

fn lacks_shortcuts(rows: &dyn Rows) -> bool {
    shortcuts::position(rows) != Some(Position::End)
}

/// Says how far the build of counts and indexes is, while one is due.
pub fn build_progress(rows: &dyn Rows) -> Option<String> {
    // Ids are hashes, so the first byte of a position shows how many accounts precede it.
    let percent = |key: &[u8]| key.first().map_or(0, |byte| u32::from(*byte) * 100 / 256);
    Some(match State::load(rows).unwrap_or(State::Clearing) {
        State::Clearing => "removing the old ones".to_owned(),
        State::Pruning(_) => "checking hashtags and mentions".to_owned(),
        State::Adding(next) => match next.split_first()? {
            (table, key) if *table == Table::Users as u8 => format!("{} % of the accounts", percent(key)),
            (table, key) if *table == Table::Posts as u8 => {
                let reached = jiff::Timestamp::from_microsecond(keys::clock(key)?.wall().0.try_into().ok()?).ok()?;
                format!("the posts up to {}", reached.strftime("%F"))
            }
            (_, key) => format!("{} % of the records", percent(key)),
        },
        State::Ready if lacks_shortcuts(rows) => match shortcuts::position(rows) {
            Some(Position::Accounts(key)) => format!("{} % of the lists of accounts", percent(&key)),
            Some(Position::End) | None => "the lists of accounts".to_owned(),
        },
        State::Ready => format!("{} % of the account cards", percent(&cards::position(rows)?)),
    })
}

/// Handles up to `max` rows or sources of the current phase, and of each further phase that it reaches.
pub(crate) fn step(rows: &mut Digested<'_>, max: usize) {
    step_keys(rows, max);
    if State::load(rows) == Some(State::Ready) {
        cards::step(rows, max);
        if lacks_shortcuts(rows) {
            shortcuts::step(rows, max);
        }
    }
}

fn step_keys(rows: &mut Digested<'_>, max: usize) {
    let mut state = State::load(rows).unwrap_or(State::Clearing);
    if state == State::Ready {
        return update::catch_up(rows, max);
    }
    // The lists must be outside the digest before they are repaired.
    if state == State::Clearing && rows.exclude_local_lists(max) && clear(rows, max) {
        state = State::Pruning(Vec::new());
    }
    if let State::Pruning(from) = state {
        state = text_lists::prune(rows, from, max).map_or(State::Adding(Vec::new()), State::Pruning);
    }
    if let State::Adding(from) = state {
        let found: Vec<Source> = sources(rows, &from).take(max + 1).collect();
        for source in found.iter().take(max) {
            let keys = Keys::of(rows, source);
            update::contribute(rows, source, &keys);
            if source.table == Table::Posts {
                text_lists::complete(rows, source);
            }
        }
        state = found.get(max).map_or(State::Ready, |next| State::Adding(next.id()));
    }
    state.save(rows);
}

/// Deletes up to `max` derived rows. Returns whether none is left.
fn clear(rows: &mut dyn RowsMut, max: usize) -> bool {
    let all = keys_in(rows, Table::Meta, (PREFIX.to_vec(), keys::end(PREFIX)), Direction::Ascending);
    let found: Vec<Vec<u8>> = all.take(max).collect();
    found.iter().for_each(|key| rows.delete(Table::Meta, key));
    found.len() < max
}

/// The sources from an id on.
fn sources(rows: &dyn Rows, from: &[u8]) -> impl Iterator<Item = Source> {
    let (first, key) = from.split_first().unwrap_or((&0, &[]));
    Source::TABLES.into_iter().filter(move |table| *table as u8 >= *first).flat_map(move |table| {
        let from = if table as u8 == *first { key.to_vec() } else { Vec::new() };
        let mut span = Span { table, prefix: Vec::new(), from };
        std::iter::from_fn(move || span.take(rows))
    })
}

/// The derived rows that a build from scratch gives.
pub(crate) fn rebuilt(rows: &dyn Rows) -> Tables {
    let mut built = Tables::default();
    // Posts come last: `built` lacks their rows, so a like could not update their ranks.
    let (posts, others): (Vec<_>, Vec<_>) = sources(rows, &[]).partition(|source| source.table == Table::Posts);
    others
        .into_iter()
        .chain(posts)
        .for_each(|source| update::contribute(&mut built, &source, &Keys::of(rows, &source)));
    cards::add_rebuilt(rows, &mut built);
    shortcuts::add_rebuilt(rows, &mut built);
    State::Ready.save(&mut built);
    built
}

/// Builds the rows of the newest `max` unrestricted posts since a timestamp in memory, for a store that has no derived rows
/// yet. `marks` counts a post's likes and boosts.
pub(crate) fn of_newest_posts<'a>(
    rows: &dyn Rows,
    built: &'a mut Tables,
    since: Hlc,
    max: usize,
    marks: impl Fn(&PostId) -> [u32; 2],
) -> Derived<'a> {
    let is_unrestricted = |row: Vec<u8>| PostRow::decode(&row).is_some_and(|row| row.extension.restriction.is_none());
    let newest = keys_in(rows, Table::Posts, (keys::timestamp_of(since).to_vec(), Vec::new()), Direction::Descending);
    for key in newest.filter(|key| rows.get(Table::Posts, key).is_some_and(is_unrestricted)).take(max) {
        let source = Source { table: Table::Posts, key };
        let found = Keys::of(rows, &source);
        if let Some(post) = &found.ranked {
            for (count, number) in [Count::Likes, Count::Boosts].into_iter().zip(marks(&post.id)) {
                built.put(Table::Meta, &Index::Post(&post.id).count(count), &rows::encode(&number));
            }
        }
        update::contribute(built, &source, &found);
    }
    Derived(built)
}
