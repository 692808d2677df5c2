//! Writes: what a store commits. A store opens the transaction, calls [`commit`], and decides nothing.

mod bulk;
mod command;
mod dates;
mod inbox;
mod key_expiry;
mod rejections;
mod remote_expiry;
mod restoration;
mod takeover;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use crate::dispatch::act_order;
use crate::dispatch::admission::{self, Accepted, AdmissionContext, Admitted, OperationRequest};
use crate::dispatch::commands::stored::{CommandRequest, Performed};
use crate::replica::commit::{Commit, Fenced, Finished};
use crate::replica::fork::Gained;
use crate::replica::log::EntryBatch;
use crate::replica::meta::{self, StoreState, WriterMark};
use crate::replica::rows::{Limited, RowsMut};
use crate::replica::snapshot::{ChunkError, Part};
use crate::replica::trim::RetentionLimits;
use crate::social::admin::sanctions;
use crate::social::admission::implied_writes::Implied;
use crate::social::auth::devices;
use crate::social::compaction::CompactionStep;
use crate::social::compaction::revealed_posts;
use crate::social::context::Source;
use crate::social::federation::{accounts, merges, orphans};
use crate::social::former;
use crate::social::moderation::waves;
use crate::social::tables::search_state::SearchState;
use crate::social::tables::{calendar, derived};
use crate::social::timelines::repair_notices;
use gaggle_base::convert::to_usize;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{EntryId, Epoch, Origin, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_protocol::model::cluster::calendar::Calendar;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::requests::act::ActTerms;

/// A write on its way to the store, numbered by the process that made it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteId(pub u64);

/// One item of a store transaction: a client's request, data from another host, or a maintenance step.
///
/// A write never leaves its process. The primary queues writes, and [`commit`] applies them together and returns a
/// [`WriteOutcome`] for each.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "the large variant is the frequent one")]
pub enum Write {
    /// Changes nothing. When its outcome arrives, those of all earlier writes are known.
    Barrier,
    /// Entries of another host. Held ones are skipped. After a gap or a missing dependency, the rest wait.
    Batch(EntryBatch),
    /// A part of another host's snapshot. After the last part, the log continues after what all parts held.
    Snapshot(Part),
    /// Gives this host's further entries a new origin.
    SetOrigin(Origin),
    /// Removes the entries up to this vector from the log.
    Truncate(VersionVector),
    /// Removes posts that need not be kept, at every host. It becomes an entry if there are enough of them.
    Trim(RetentionLimits),
    /// Records that every process of the cluster understands this version. Its entries may be created from now on, and
    /// no older process can open this store. The version never falls.
    RaiseVersion(u16),
    /// Removes some of the rows whose entries no host holds any more.
    Sweep,
    /// Builds some counts and indexes, or indexes some posts for search.
    Index,
    /// A request of a client.
    Operation(OperationRequest),
    /// A compound request of a client.
    Command(CommandRequest),
    /// A chunk of another host's requests, from a range in which the two replicas differ.
    Repair(Vec<u8>),
    /// Removes the entries up to this vector from logs that differ from another host's, and drops their digests.
    TruncateFork(VersionVector),
    /// Removes some overwritten writes of records, at every host.
    Compact(CompactionStep),
    /// Corrects dates, if they are ahead of this time, on which most hosts agree.
    CorrectClock(Wall),
}

impl Write {
    /// Whether it comes again if it is not done: what other hosts send, and maintenance. A store that meets a damaged row
    /// commits the other writes without these, which would otherwise make every commit fail.
    pub fn is_retried(&self) -> bool {
        match self {
            Self::Repair(_) | Self::TruncateFork(_) => true,
            Self::Batch(_) | Self::Snapshot(_) | Self::Trim(_) | Self::Sweep | Self::Index | Self::Compact(_) => true,
            Self::CorrectClock(_) => true,
            Self::Barrier | Self::Operation(_) | Self::Command(_) => false,
            Self::SetOrigin(_) | Self::Truncate(_) | Self::RaiseVersion(_) => false,
        }
    }
}

/// The result of a client's request.
pub type AdmissionResult = Result<Accepted, Refusal>;

/// The outcome of one [`Write`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteOutcome {
    /// The result of a request.
    Request(AdmissionResult),
    /// It is done, now or before.
    Done,
    /// An entry of the batch depends on one that is not held. The entries before it were applied.
    Waits {
        /// The missing entry.
        on: EntryId,
    },
    /// Nothing was applied: the bytes are invalid, or a row that they need is damaged.
    Refused(String),
    /// The result of a compound request.
    Command(Result<Performed, Refusal>),
    /// The chunk of a repair is merged. This replica lacked so many of its requests, wholly or in part.
    Repaired(u64),
    /// A step of compaction is done, and its pass continues with this one.
    Compacting(CompactionStep),
    /// Dates were so far ahead, and are corrected.
    ClockCorrected(Duration),
}

/// The result of a commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committed {
    /// The outcome of each write, in order.
    pub outcomes: Vec<(WriteId, WriteOutcome)>,
    /// The state after them.
    pub store_state: StoreState,
    /// What the hosts of these origins hold, as their entries prove: nothing leaves a host before it is durable there.
    pub proved: BTreeMap<Origin, VersionVector>,
    /// This host's new entries.
    pub made: Option<EntryBatch>,
}

/// Takes the next epoch, which fences every earlier writer, and records the writer.
pub fn take_epoch(rows: &mut dyn RowsMut, writer: &WriterMark) -> StoreState {
    crate::replica::erasure::complete_index::<Payload>(rows);
    meta::take_epoch::<Payload>(rows, writer)
}

/// Prepares a store that was restored from a backup: it must begin a new origin, and has no search index.
pub fn forget_origin(rows: &mut dyn RowsMut) {
    meta::forget_origin(rows);
    SearchState::reset(rows);
}

/// Commits writes in order, if `epoch` is still the newest.
pub fn commit(
    rows: &mut dyn RowsMut,
    epoch: Epoch,
    wall: Wall,
    writes: &[(WriteId, Write)],
) -> Result<Committed, Fenced> {
    commit_in_blocks(rows, epoch, wall, writes, limits::LOG_BLOCK_ENTRIES)
}

/// [`commit`] with a log digest for each `block` entries. Tests use small blocks, because their logs are short.
pub fn commit_in_blocks(
    rows: &mut dyn RowsMut,
    epoch: Epoch,
    wall: Wall,
    writes: &[(WriteId, Write)],
    block: u64,
) -> Result<Committed, Fenced> {
    let commit = Commit::begin(rows, epoch, wall, block)?;
    let calendar = calendar::load(&commit.rows);
    let mut writer = Writer { commit, calendar, block, wasted: BTreeMap::new(), lookups: 0 };
    let stamps = act_order::stamps(wall, writes.iter().map(|(_, write)| gateway_terms(write)));
    waves::rules::begin(&mut writer.commit.rows, stamps.iter().copied().fold(wall, Wall::min));
    let outcomes = writes.iter().zip(stamps).map(|((id, write), stamp)| (*id, writer.write(write, stamp))).collect();
    let changed = writer.commit.rows.take_touched();
    if !changed.is_empty() {
        SearchState::update(&mut writer.commit.rows, |index, rows| index.on_changed(rows, &changed));
    }
    let Finished { state, proved, made } = writer.commit.finish();
    Ok(Committed { outcomes, store_state: state, proved, made })
}

/// The terms of a write that a gateway has sent. No other client may choose its timestamps.
fn gateway_terms(write: &Write) -> Option<ActTerms> {
    let (Write::Operation(OperationRequest { terms, rules, .. }) | Write::Command(CommandRequest { terms, rules, .. })) =
        write
    else {
        return None;
    };
    terms.filter(|_| rules.source == Source::Gateway)
}

/// Performs the writes of one commit.
struct Writer<'a> {
    commit: Commit<'a, Payload>,
    calendar: Calendar,
    block: u64,
    /// The lookups of rejected requests, by account. Keys without an account count as one.
    wasted: BTreeMap<Option<UserId>, usize>,
    /// The lookups of all requests so far.
    lookups: usize,
}

fn refused(error: impl Display) -> WriteOutcome {
    WriteOutcome::Refused(error.to_string())
}

impl Writer<'_> {
    fn write(&mut self, write: &Write, stamp: Wall) -> WriteOutcome {
        self.stamp_with(stamp);
        let commit = &mut self.commit;
        let result = match write {
            Write::Barrier => Ok(()),
            Write::Operation(request) => return WriteOutcome::Request(self.operation(request)),
            Write::Command(request) => return WriteOutcome::Command(self.command(request)),
            Write::Batch(batch) => {
                return self.receive(|commit, gained| {
                    let missing = commit.apply_batch(batch, gained);
                    missing.map(|missing| missing.map_or(WriteOutcome::Done, |on| WriteOutcome::Waits { on }))
                });
            }
            Write::Snapshot(part) => {
                return self.receive(|commit, gained| {
                    *gained = commit.apply_part(part)?;
                    Ok::<_, ChunkError>(WriteOutcome::Done)
                });
            }
            Write::Repair(chunk) => {
                return self.receive(|commit, gained| {
                    *gained = commit.repair(chunk)?;
                    Ok::<_, ChunkError>(WriteOutcome::Repaired(gained.requests))
                });
            }
            Write::TruncateFork(upto) => {
                commit.truncate_fork(upto);
                Ok(())
            }
            Write::Compact(step) => return step.perform(commit).map_or(WriteOutcome::Done, WriteOutcome::Compacting),
            Write::Trim(keep) => return self.expire(keep),
            Write::CorrectClock(now) => return self.correct_clock(*now),
            Write::Sweep => commit.sweep(),
            Write::SetOrigin(origin) => {
                commit.set_origin(*origin);
                Ok(())
            }
            Write::Truncate(vector) => {
                commit.truncate(vector);
                Ok(())
            }
            Write::RaiseVersion(version) => {
                commit.raise_version(*version);
                Ok(())
            }
            Write::Index if derived::is_due(&commit.rows) => {
                derived::step(&mut commit.rows, to_usize(self.block));
                Ok(())
            }
            Write::Index => {
                let entries = commit.meta().entries();
                SearchState::update(&mut commit.rows, |index, rows| index.extend(rows, entries, self.block));
                Ok(())
            }
        };
        result.map_or_else(refused, |()| WriteOutcome::Done)
    }

    /// Merges what another host has sent, and logs notices of the writes that cursors have missed without it.
    fn receive<E: Display>(
        &mut self,
        merge: impl FnOnce(&mut Commit<'_, Payload>, &mut Gained) -> Result<WriteOutcome, E>,
    ) -> WriteOutcome {
        let held = self.commit.meta().vector.clone();
        let mut gained = Gained::default();
        let outcome = merge(&mut self.commit, &mut gained).unwrap_or_else(refused);
        let mut revealed = revealed_posts::by_prerequisites(&self.commit.rows, &held, &gained.prerequisites);
        revealed.retain(|write| !gained.missed.contains(write));
        repair_notices::create(&mut self.commit, &[gained.missed, revealed].concat());
        accounts::restore(&mut self.commit);
        former::spare(&self.commit.rows, &mut gained.conflicts);
        orphans::after_merge(&mut self.commit, &mut gained.conflicts);
        merges::after(&mut self.commit, &held, &gained.conflicts);
        sanctions::settle::after_merge(&mut self.commit, &held, &gained.conflicts);
        outcome
    }

    fn request(&mut self, request: &OperationRequest) -> AdmissionResult {
        self.commit.shorten_dependencies()?;
        let commit = &self.commit;
        let Some(next) = commit.next_id() else {
            let message = match commit.meta().origin {
                Some(_) => "former hosts have left too many origins for this one to write: try another host",
                None => "this host has not begun its log yet: try another host, or again in a moment",
            };
            return Err(Refusal::new(ErrorCode::NotServing, message));
        };
        let meta = commit.meta();
        let host = AdmissionContext {
            next,
            hlc: meta.hlc.max(commit.floor),
            wall: commit.wall,
            trim: meta.trim,
            held: &meta.vector,
            version: meta.version,
        };
        // A rejected request costs no quota, but may read thousands of rows. Once an account's rejected requests have read too
        // many in this commit, each further one may read only a few.
        let account = || devices::named_speaker(&commit.rows, &request.key);
        let is_limited = !self.wasted.is_empty() && self.wasted.get(&account()) > Some(&limits::REFUSED_ROWS_MAX);
        let lookups = if is_limited { limits::QUICK_ADMISSION_ROWS } else { usize::MAX };
        let rows = Limited::new(&commit.rows, lookups);
        let admitted = admission::admit(&rows, &host, commit.stamp, request);
        if rows.is_spent() {
            return Err(Refusal::new(ErrorCode::Busy, "this host is overloaded: try again in a moment"));
        }
        let used = lookups - rows.left();
        self.lookups += used;
        if admitted.is_err() && used > limits::QUICK_ADMISSION_ROWS && request.rules.source != Source::Import {
            *self.wasted.entry(account()).or_default() += used;
        }
        match admitted? {
            Admitted::Known(accepted) => Ok(accepted),
            Admitted::New(mut entry, caller, implied) => {
                for Implied { owner, request, payload } in implied {
                    self.commit.create_own(owner, request, payload)?;
                    entry.id.seq.0 += 1;
                    entry.hlc = self.commit.meta().hlc.tick_at(self.commit.stamp, entry.id.origin);
                }
                let entry = self.commit.create(*entry)?;
                sanctions::settle::after_request(&mut self.commit, &entry.payload)?;
                Ok(admission::accepted(&self.commit.rows, &entry, caller))
            }
        }
    }
}
