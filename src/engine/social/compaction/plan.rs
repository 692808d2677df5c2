//! Which writes of one record no reader needs any more.
//!
//! Three kinds of writes stay: those whose ids have no time (imported ones, those of jobs, and those with a chosen id);
//! until the next write, one whose id is later than its successor's, because a client's clock was fast; and a single
//! overwritten write, because a range tombstone would take as much space. The [purge](super::ended) removes those with text.
//!
//! Beyond those, what stays depends on the kind of record:
//!
//! - For toggles: the writes since it was turned on.
//! - For follows, blocks, mutes and the other limited collections: nothing once undone, except for streams.
//! - For an undone boost: the boost and its tombstone, for streams.
//! - For locks, devices, uploads, notification policies, reports, the audit log: all writes, because readers use their
//!   history.
//! - For the parts of remote posts, and the results of remote polls: all writes, until they are erased.
//! - For the IP address of a sign-up, and other transient records: nothing after 30 days.
//! - For a scheduled post that is cancelled or published: nothing after six days, whatever its ids are.
//! - For all others: the last write.

use uuid::Uuid;

use super::streamed;
use crate::replica::rows::{Rows, Table, Walk};
use crate::replica::{cutoff, keys, request_age};
use crate::social::tables::policy::{Declared, Flag, Writers};
use crate::social::tables::records::RecordRow;
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;

/// Whether a collection's last tombstones are removed too. Readers load the limited collections whole.
pub(super) fn drops_tombstones(collection: Collection) -> bool {
    collection.is_outbox()
        || collection == Collection::Deferred
        || matches!(collection.policy().writers, Writers::Owner(max) if max < usize::MAX)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    On,
    Off,
    Value,
}

/// What the plan needs to know of a write.
struct RecordVersion {
    at: Hlc,
    /// Only a write with a UUIDv7 can be removed.
    id: Option<Uuid>,
    state: State,
    is_retryable: bool,
}

/// A cutoff for one record.
pub(super) struct Plan {
    pub(super) cutoff: Uuid,
    /// The number of writes that it removes.
    pub(super) removed: usize,
}

/// The writes of a record, the oldest first.
pub(super) struct History {
    writes: Vec<RecordVersion>,
    /// So many of the first writes are old and held by every host. No reader's view ends before the last of them.
    settled: usize,
    /// So many of those are older than a transient record may become.
    expired: usize,
    /// When it was turned off, if that is as long ago as deleted text is kept, and every host knows it.
    ended: Option<Wall>,
}

impl History {
    /// Reads the writes whose keys have this prefix. Every host holds `stable`, and records expire by `measured`.
    pub(super) fn load(rows: &dyn Rows, prefix: &[u8], now: Wall, measured: Wall, stable: &VersionVector) -> Self {
        let mut writes = Vec::new();
        let mut settled = 0;
        let mut expired = 0;
        let mut ended = None;
        let expiry = Wall(measured.0.saturating_sub(micros(limits::TRANSIENT_LIFETIME)));
        let horizon = Hlc::at(request_age::horizon(now));
        rows.ascend(Table::Settings, prefix, &keys::end(prefix), &mut |key, row| {
            let Some((at, RecordRow { cause, record })) = RecordRow::parse(key, row) else { return Walk::On };
            let is_retryable = !request_age::forgotten(&cause.request, Hlc::at(now));
            let is_settled = (at.hlc < horizon || !is_retryable) && cause.entries.any_in(stable, at.origin);
            settled += usize::from(is_settled && settled == writes.len());
            let is_expired = request_age::made_at(&cause.request).is_some_and(|made| made <= expiry);
            expired += usize::from(is_settled && is_expired && expired == writes.len());
            let state = match record.value {
                Value::On => State::On,
                Value::Off => State::Off,
                Value::Text(_) | Value::Typed(_) => State::Value,
            };
            // A job's write is backdated, so only its id says when it was made.
            let made = request_age::made_at(&cause.request).filter(|made| *made <= now).unwrap_or_default();
            ended = Some(made.max(at.hlc.wall()))
                .filter(|made| made.0.saturating_add(micros(limits::DELETED_TEXT_KEPT)) <= now.0)
                .filter(|_| state == State::Off && cause.entries.any_in(stable, at.origin));
            writes.push(RecordVersion { at: at.hlc, id: cause.request.uuid(), state, is_retryable });
            Walk::On
        });
        Self { writes, settled, expired, ended }
    }

    pub(super) fn len(&self) -> usize {
        self.writes.len()
    }

    /// The next cutoff, if one is worth its own rows.
    pub(super) fn plan(&self, rows: &dyn Rows, owner: UserId, collection: Collection) -> Option<Plan> {
        if let Some(ended) = self.ended.filter(|_| collection == Collection::ScheduledPost) {
            return Some(Plan { cutoff: cutoff::final_id(ended), removed: self.len() });
        }
        let read = streamed::first_read(rows, owner, collection, self.writes.first()?.at);
        let unread = self.writes.partition_point(|write| read.is_none_or(|read| write.at <= read));
        let current = self.settled.min(unread.max(self.len().saturating_sub(streamed::WRITES_MAX))).checked_sub(1)?;
        let RecordVersion { state, .. } = self.writes[current];
        let plan = match state {
            _ if collection.has(Flag::Transient) => self.before(self.expired.max(current)),
            // A toggle is on since the first of several such writes.
            State::On => self.through(self.writes[..current].iter().rposition(|write| write.state != State::On)?),
            State::Off if drops_tombstones(collection) => self.through(current),
            // A stream that resumes must name the boost that is gone, by the write that turned it on.
            State::Off if collection == Collection::Boost => {
                let run = self.writes[..current].iter().rev().take_while(|write| write.state == State::On).count();
                self.before(current.checked_sub(run.max(1))?)
            }
            State::Off | State::Value => self.before(current),
        };
        plan.filter(|plan| plan.removed > 1 || plan.removed == self.len())
    }

    /// Removes the writes up to a tombstone. The tombstone goes last, or an earlier write would count again.
    fn through(&self, tombstone: usize) -> Option<Plan> {
        let is_whole = |plan: &Plan| plan.removed == tombstone + 1 && Some(plan.cutoff) == self.writes[tombstone].id;
        self.before(tombstone + 1).filter(is_whole).or_else(|| self.before(tombstone))
    }

    /// Removes writes before an index. Clients' clocks differ, so a write that stays may have a lower id than some of them.
    fn before(&self, index: usize) -> Option<Plan> {
        let (overwritten, needed) = self.writes.split_at(index);
        let lowest_needed = needed.iter().filter_map(|write| write.id).min().unwrap_or(Uuid::max());
        let ids = overwritten.iter().filter(|write| !write.is_retryable).filter_map(|write| write.id);
        let mut ids: Vec<Uuid> = ids.filter(|id| *id < lowest_needed).collect();
        ids.sort_unstable();
        ids.truncate(limits::COMPACTION_WRITES_MAX);
        Some(Plan { cutoff: *ids.last()?, removed: ids.len() })
    }
}
