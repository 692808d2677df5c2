//! Compaction: finds the overwritten writes of records, and removes them with [cutoffs](crate::replica::cutoff).
//!
//! A pass scans the table of records in bounded steps, and then the posts for [lost nodes](lost_nodes) of exclusions. The
//! primary decides when. The purge is a separate pass, because it needs no other host. It removes the records that have
//! [ended], and then [truncates the log](purge) after all text that has left the tables.
//!
//! A step scans 4,096 rows. A cutoff reads its record's history and removes up to 2,048 writes, or all of them at a
//! host that gets it in a snapshot. Retention uses a cutoff too, to forget the ids of one millisecond in several steps.

pub(crate) mod collections;
mod ended;
pub mod expiry;
mod lost_nodes;
mod plan;
mod purge;
pub(crate) mod removed;
pub(crate) mod revealed_posts;
mod streamed;

#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

use crate::replica::commit::Commit;
use crate::replica::cutoff::Scope;
use crate::replica::keys;
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};
use crate::social::tables::policy::{Declared, Flag};
use crate::social::tables::records::RecordRow;
use ended::Clocks;
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::Value;
use plan::History;

/// One step of a pass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompactionStep {
    /// When the pass began.
    now: Wall,
    /// The time by which transient records expire.
    measured: Wall,
    /// Whether all hosts were up then, and agreed on the time.
    is_agreed: bool,
    /// What any host held then. Every host holds it by now. For a purge, what this host held.
    pub(crate) stable: VersionVector,
    position: Position,
    schedule: Schedule,
}

/// The key at which a step starts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Position {
    Records(Vec<u8>),
    /// A pass of release 0.1.17 may have stopped here.
    Log(Vec<u8>),
    Posts(Vec<u8>),
    Purge(Vec<u8>),
    Ended(Vec<u8>),
}

/// Where a step is in the daily schedule. The store keeps that, so an election neither repeats a pass nor starts it over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Schedule {
    /// The pass runs regardless.
    None,
    /// The store decides whether a pass begins or continues.
    Unread,
    /// The pass that began at this time continues.
    Running(Wall),
    /// The pass that began at this time has ended.
    Ended(Wall),
}

impl CompactionStep {
    /// Makes a first step follow the daily schedule.
    pub(crate) fn daily(self) -> Self {
        Self { schedule: Schedule::Unread, ..self }
    }

    /// When today's pass began, if it has ended.
    pub(crate) fn ended_pass(&self) -> Option<Wall> {
        if let Schedule::Ended(began) = self.schedule { Some(began) } else { None }
    }

    /// The first step of a pass.
    pub(crate) fn first(now: Wall, stable: VersionVector) -> Self {
        Self {
            now,
            measured: now,
            is_agreed: true,
            stable,
            position: Position::Records(Vec::new()),
            schedule: Schedule::None,
        }
    }

    /// Lets transient records expire by the steady clock.
    pub(crate) fn expiring_by(self, measured: Wall) -> Self {
        Self { measured, ..self }
    }

    /// Says that a host is down, or that the hosts disagree on the time.
    pub(crate) fn without_agreement(self) -> Self {
        Self { is_agreed: false, ..self }
    }

    /// The first step of a purge of these entries.
    pub(crate) fn first_of_purge(now: Wall, held: VersionVector) -> Self {
        Self { position: Position::Ended(Vec::new()), ..Self::first(now, held) }
    }

    /// Performs this step, and returns the next one.
    pub(crate) fn perform(&self, commit: &mut Commit<'_, Payload>) -> Option<Self> {
        let meta = commit.meta();
        // During a snapshot, a record's history may have gaps.
        let can_compact = commit.is_whole() && meta.vector.covers(&self.stable);
        let is_purge = matches!(self.position, Position::Ended(_) | Position::Purge(_));
        if !is_purge && !can_compact {
            return None;
        }
        let key: &[u8] = if is_purge { b"schedule of the purge" } else { b"schedule of compaction" };
        let own = Some(self.position.clone());
        let (began, position): (Wall, Option<Position>) = match self.schedule {
            Schedule::None => return Some(Self { position: self.advance(commit, &self.position)?, ..self.clone() }),
            Schedule::Running(began) | Schedule::Ended(began) => (began, own),
            Schedule::Unread => {
                let is_due = |began: &Wall| self.now.0.abs_diff(began.0) >= micros(limits::COMPACTION_INTERVAL);
                let stored = commit.rows.get(Table::Meta, key).and_then(|row| rows::decode::<(_, Option<_>)>(&row));
                stored.filter(|(began, position)| position.is_some() || !is_due(began)).unwrap_or((self.now, own))
            }
        };
        let next = position.and_then(|position| self.advance(commit, &position));
        commit.rows.put(Table::Meta, key, &rows::encode(&(began, &next)));
        Some(match next {
            Some(position) => Self { position, schedule: Schedule::Running(began), ..self.clone() },
            None => Self { schedule: Schedule::Ended(began), ..self.clone() },
        })
    }

    /// Does the work at a position, and returns the next one.
    fn advance(&self, commit: &mut Commit<'_, Payload>, position: &Position) -> Option<Position> {
        Some(match position {
            Position::Purge(from) => Position::Purge(purge::step(commit, from, &self.stable)?),
            Position::Ended(from) => {
                let clocks = Clocks { now: commit.wall, measured: self.measured, is_agreed: self.is_agreed };
                ended::step(commit, from, clocks).map_or(Position::Purge(Vec::new()), Position::Ended)
            }
            Position::Records(from) => {
                self.compact(commit, from).map_or(Position::Posts(Vec::new()), Position::Records)
            }
            Position::Log(_) => Position::Posts(Vec::new()),
            Position::Posts(from) => Position::Posts(lost_nodes::rebuild(commit, from)?),
        })
    }

    /// Creates cutoffs for the records from a key on. Returns where to continue.
    fn compact(&self, commit: &mut Commit<'_, Payload>, from: &[u8]) -> Option<Vec<u8>> {
        let (candidates, next) = candidates(&commit.rows, from);
        let mut work = 0;
        for (prefix, owner, collection) in candidates {
            if work >= limits::COMPACTION_WRITES_MAX {
                return Some(prefix);
            }
            let history = History::load(&commit.rows, &prefix, self.now, self.measured, &self.stable);
            work += history.len();
            let Some(plan) = history.plan(&commit.rows, owner, collection) else { continue };
            let scope = Scope::Writes(owner, prefix[keys::USER..].to_vec());
            // A row below its cutoff is damage, and the same cutoff again would not remove it.
            if scope.cutoff::<Payload>(&commit.rows) >= Some(plan.cutoff) {
                continue;
            }
            match commit.create_cutoff(&scope, plan.cutoff) {
                Ok(()) if plan.removed == limits::COMPACTION_WRITES_MAX => return Some(prefix),
                Ok(()) => {}
                Err(error) => tracing::warn!(%error, "cannot compact a record"),
            }
        }
        next
    }
}

/// A record that may have writes to remove: the prefix of their keys, its owner and its collection.
type Candidate = (Vec<u8>, UserId, Collection);

/// The candidates among the next rows, and where to continue.
fn candidates(rows: &dyn Rows, from: &[u8]) -> (Vec<Candidate>, Option<Vec<u8>>) {
    let mut found = Vec::<Candidate>::new();
    let mut previous = Vec::new();
    let mut scanned = 0;
    let mut next = None;
    rows.ascend(Table::Settings, from, &[], &mut |key, row| {
        let prefix = &key[..key.len().saturating_sub(keys::TIMESTAMP)];
        let Some((owner, subject)) = prefix.split_first_chunk() else { return Walk::On };
        let Some(collection) = Collection::of_key(subject) else { return Walk::On };
        scanned += 1;
        next = (scanned == limits::COMPACTION_SCAN_ROWS).then(|| keys::end(prefix));
        let is_tombstone = || rows::decode::<RecordRow>(row).is_some_and(|row| row.record.value == Value::Off);
        // The next step skips the other writes of the last record.
        let may_shrink = previous == prefix
            || next.is_some()
            || collection.has(Flag::Transient)
            || (plan::drops_tombstones(collection) && is_tombstone());
        if may_shrink && !collection.has(Flag::KeepsHistory) && found.last().is_none_or(|last| last.0 != prefix) {
            found.push((prefix.to_vec(), UserId(*owner), collection));
        }
        prefix.clone_into(&mut previous);
        if next.is_some() { Walk::Stop } else { Walk::On }
    });
    (found, next)
}
