//! The write path of a replica: creates local entries, and applies entries and snapshots from other hosts.
//!
//! A [`Commit`] lives inside one transaction of the store. [`Commit::begin`] loads the metadata, any number of writes
//! follow, and [`Commit::finish`] saves it. The log, the tables, the version vector and the digest therefore change
//! atomically.
//!
//! # Invariants
//!
//! - Only the newest epoch commits (guarantee P6). This *fence* is checked inside the transaction, because a primary
//!   could be deposed between an earlier check and its write.
//! - Each origin's log has no gap, and the version vector never decreases.
//! - An entry is applied only after the entries that it depends on (P4).

use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;

use uuid::Uuid;

use crate::replica::cutoff::Scope;
use crate::replica::digest::Digested;
use crate::replica::entry::{self, Entry, EntryError};
use crate::replica::fork::{Conflict, Gained, Prerequisite};
use crate::replica::log::EntryBatch;
use crate::replica::log_digest::RunningSums;
use crate::replica::meta::{Cursor, Meta, StoreState};
use crate::replica::payload::Payload;
use crate::replica::rows::{self, RowsMut, Table};
use crate::replica::snapshot::{ChunkError, Part};
use crate::replica::sweep::LostDelete;
use crate::replica::trim::{self, RetentionLimits};
use crate::replica::{erasure, fork, keys, merge, request_age, sweep};
use gaggle_base::convert::to_usize;
use gaggle_base::id::{EntryId, Epoch, Origin, RequestId, Seq, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};

/// Why another host's batch is rejected, with the position of the entry at fault.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BatchError {
    #[error("a batch of {0} begins at no entry")]
    NoStart(Origin),
    #[error("{} {:?}: {}", .0.origin, .0.seq, .1)]
    Entry(EntryId, EntryError),
    #[error("{} {:?}: holds the entry {:?}", .0.origin, .0.seq, .1)]
    Misplaced(EntryId, EntryId),
    #[error("{} {:?}: its timestamp does not rise", .0.origin, .0.seq)]
    Backwards(EntryId),
}

/// A newer epoch was taken, so the caller is no longer the primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("fenced: the store's epoch is {newest:?}")]
pub struct Fenced {
    /// The store's epoch.
    pub newest: Epoch,
}

/// A commit in progress.
pub(crate) struct Commit<'a, P> {
    pub(crate) rows: Digested<'a>,
    /// The time at which the batch of writes was made.
    pub(crate) wall: Wall,
    /// A lower bound for new timestamps. It takes the place of `wall` while timestamps are ahead of the clock.
    pub(crate) floor: Hlc,
    /// The time from which new timestamps are made. It is earlier than `wall` for a write that has waited for this commit.
    pub(crate) stamp: Wall,
    before: Meta,
    meta: Meta,
    proved: BTreeMap<Origin, VersionVector>,
    made: Option<EntryBatch>,
    sums: RunningSums,
    payload: PhantomData<P>,
}

/// A point in a commit, after which the entries that this host creates can be withdrawn.
pub(crate) struct Savepoint {
    meta: Meta,
    sums: RunningSums,
}

/// The result of a commit.
pub(crate) struct Finished {
    pub(crate) state: StoreState,
    /// What the hosts of these origins hold, as their entries prove: nothing leaves a host before it is durable there.
    pub(crate) proved: BTreeMap<Origin, VersionVector>,
    /// This host's new entries.
    pub(crate) made: Option<EntryBatch>,
}

impl<'a, P: Payload> Commit<'a, P> {
    /// Starts a commit if `epoch` is still the newest. The log gets a digest for each `block` entries.
    pub(crate) fn begin(rows: &'a mut dyn RowsMut, epoch: Epoch, wall: Wall, block: u64) -> Result<Self, Fenced> {
        // The fence. This transaction has the store's write lock, which a successor needs to take the next epoch. So
        // either it has done that and this commit fails, or it waits and then finds this commit in the store.
        let before = Meta::load(rows);
        if before.epoch != epoch {
            return Err(Fenced { newest: before.epoch });
        }

        let rows = Digested::new(rows, P::EXPIRING_TABLE);
        let sums = RunningSums::new(block);
        let meta = before.clone();
        Ok(Self {
            rows,
            wall,
            floor: Hlc::ZERO,
            stamp: wall,
            before,
            meta,
            proved: BTreeMap::new(),
            made: None,
            sums,
            payload: PhantomData,
        })
    }

    /// Saves the digest and the metadata.
    pub(crate) fn finish(self) -> Finished {
        let Self { mut rows, before, mut meta, proved, made, sums, .. } = self;
        debug_assert_eq!(meta.epoch, before.epoch, "a commit ends under another epoch than it was fenced with");

        meta.digest = rows.after(before.digest);
        sums.save(&mut rows);

        // A snapshot is no longer needed once the log has brought all that it would.
        meta.snapshot.take_if(|cursor| meta.vector.covers(&cursor.vector));
        meta.unheld.forget_held(&meta.vector);

        for (origin, seq) in before.vector.iter() {
            assert!(meta.vector.get(origin) >= seq, "what is held never falls");
        }
        meta.save(&before, &mut rows);
        Finished { state: meta.store_state::<P>(&rows), proved, made }
    }

    /// Sets a savepoint. It ends with [`Self::roll_back`] or [`Digested::keep_changes`].
    pub(crate) fn savepoint(&mut self) -> Savepoint {
        self.rows.record_changes();
        Savepoint { meta: self.meta.clone(), sums: self.sums.clone() }
    }

    /// Withdraws the entries that were created after a savepoint. Returns the number of rows that it restored.
    pub(crate) fn roll_back(&mut self, Savepoint { meta, sums }: Savepoint) -> usize {
        self.meta = meta;
        self.sums = sums;
        if let Some(made) = &mut self.made {
            made.entries.truncate(to_usize(self.meta.vector.get(made.origin).next().0 - made.from.0));
        }
        self.made.take_if(|made| made.entries.is_empty());
        self.rows.undo_changes()
    }

    /// The metadata as of the writes so far.
    pub(crate) fn meta(&self) -> &Meta {
        &self.meta
    }

    /// Whether the tables reflect exactly the held entries, with no unfinished snapshot, and this host has an origin.
    pub(crate) fn is_whole(&self) -> bool {
        self.meta.snapshot.is_none() && self.meta.vector.covers(&self.meta.unheld.vector) && self.meta.origin.is_some()
    }

    /// The id of this host's next entry; `None` before its log has begun, or if vectors have no space for its origin.
    pub(crate) fn next_id(&self) -> Option<EntryId> {
        let next = self.meta.origin.map(|origin| EntryId { origin, seq: self.meta.vector.get(origin).next() });
        next.filter(|next| next.seq > Seq(1) || self.meta.vector.len() < limits::CLOSED_ORIGINS)
    }

    /// Moves dependencies into entries without an effect, until the next entry has space for the rest. Call this before
    /// choosing that entry's id.
    pub(crate) fn shorten_dependencies(&mut self) -> Result<(), EntryError> {
        while self.meta.news.len() > limits::TOKEN_ORIGINS_MAX && self.next_id().is_some() {
            let rest = self.meta.news.iter().skip(limits::TOKEN_ORIGINS_MAX).collect();
            self.meta.news = self.meta.news.iter().take(limits::TOKEN_ORIGINS_MAX).collect();
            let created = self.create_next(UserId::NOBODY, RequestId::of_trim(), P::trim(Hlc::ZERO), None);
            self.meta.news.merge(&rest);
            created?;
        }
        Ok(())
    }

    /// Logs and applies a new entry of this host, which depends on all entries that have arrived since the previous
    /// one. An entry that other hosts would reject is not created, because they could accept nothing after it.
    pub(crate) fn create(&mut self, mut entry: Entry<P>) -> Result<Entry<P>, EntryError> {
        entry.after = self.meta.news.clone();
        let bytes = entry::encode(&entry)?;
        self.meta.news = VersionVector::new();
        self.append(&entry, &bytes);

        let EntryId { origin, seq } = entry.id;
        match &mut self.made {
            Some(made) if made.origin == origin => made.entries.push(bytes),
            made => *made = Some(EntryBatch { origin, from: seq, entries: vec![bytes] }),
        }
        Ok(entry)
    }

    /// Creates an entry that no client requested, if the log has begun and every process understands it.
    pub(crate) fn create_own(&mut self, user: UserId, request: RequestId, payload: P) -> Result<(), EntryError> {
        self.create_dated(user, request, payload, None)
    }

    /// [`Self::create_own`] for an effect that may have an earlier timestamp.
    pub(crate) fn create_dated(
        &mut self,
        user: UserId,
        request: RequestId,
        payload: P,
        backdated: Option<Hlc>,
    ) -> Result<(), EntryError> {
        if payload.since() > self.meta.version {
            return Ok(());
        }
        self.shorten_dependencies()?;
        self.create_next(user, request, payload, backdated)
    }

    fn create_next(
        &mut self,
        user: UserId,
        request: RequestId,
        payload: P,
        backdated: Option<Hlc>,
    ) -> Result<(), EntryError> {
        if let Some(id) = self.next_id() {
            let hlc = self.meta.hlc.max(self.floor).tick_at(self.stamp, id.origin);
            let entry =
                Entry { id, hlc, user, request, after: VersionVector::new(), payload, backdated, is_late_act: false };
            self.create(entry)?;
        }
        Ok(())
    }

    /// Logs and applies the next entry of its origin.
    fn append(&mut self, entry: &Entry<P>, bytes: &[u8]) {
        let EntryId { origin, seq } = entry.id;
        assert_eq!(self.meta.vector.get(origin).0 + 1, seq.0, "a log has no gap");
        // A batch whose dependencies are missing has been put off before this.
        debug_assert!(
            entry.after.iter().all(|(other, needed)| other == origin || needed <= self.meta.vector.get(other)),
            "an entry is applied before its dependencies"
        );

        self.rows.put(Table::Log, &keys::log(entry.id), bytes);
        self.sums.add(&mut self.rows, entry.id, bytes);
        merge::apply(&mut self.rows, &mut self.meta.trim, entry);

        self.raise_version(entry::since(entry));
        self.meta.vector.raise(origin, seq);
        self.meta.hlc = self.meta.hlc.max(entry.hlc);
    }

    /// Applies another host's entries, and skips those that are held. Stops at the first entry with a missing
    /// dependency, and returns that dependency.
    pub(crate) fn apply_batch(
        &mut self,
        batch: &EntryBatch,
        gained: &mut Gained,
    ) -> Result<Option<EntryId>, BatchError> {
        let held = self.meta.vector.get(batch.origin);
        if batch.from == Seq::ZERO {
            return Err(BatchError::NoStart(batch.origin));
        }
        if batch.from.0 > held.0.saturating_add(1) {
            return Ok(Some(EntryId { origin: batch.origin, seq: Seq(batch.from.0 - 1) }));
        }

        // All entries are validated before the first is applied, so a rejected batch changes nothing.
        for Decoded { entry, bytes } in decode_after::<P>(batch, held)? {
            let missing = entry.after.iter().find(|(origin, seq)| *seq > self.meta.vector.get(*origin));
            if let Some((origin, seq)) = missing
                && origin != batch.origin
            {
                return Ok(Some(EntryId { origin, seq }));
            }

            if entry.payload.is_prerequisite() {
                gained.prerequisites.push(Prerequisite::new::<P>(&self.rows, entry.user, &entry.request));
            }
            gained.conflicts.extend(Conflict::of(entry.user, &entry.request, &entry.payload));
            self.append(&entry, bytes);

            // The entry proves that its creator holds it and its dependencies. This host's next entry depends on it.
            let proved = self.proved.entry(batch.origin).or_default();
            proved.merge(&entry.after);
            proved.raise(batch.origin, entry.id.seq);
            self.meta.news.raise(batch.origin, entry.id.seq);
        }
        Ok(None)
    }

    /// Merges a part of a snapshot, and records in the same transaction where the next part begins, so that any later
    /// primary can continue there. After the last part, each log continues after what all parts held.
    pub(crate) fn apply_part(&mut self, part: &Part) -> Result<Gained, ChunkError> {
        let vector = part.vector_after(self.meta.snapshot.as_ref())?;
        if let Some((origin, _)) = vector.iter().find(|(_, seq)| seq.0 == u64::MAX) {
            return Err(ChunkError::EndlessLog(origin));
        }

        // After a fork, the sender may have different entries under ids that are held here.
        let held = self.meta.vector.clone();
        let gained = fork::merge::<P>(&mut self.rows, &mut self.meta, &part.bytes, |one| held.holds(one.id()))?;
        self.meta.unheld.add(&part.vector);

        if let Some(at) = &part.next {
            self.meta.snapshot = Some(Cursor { at: at.clone(), vector });
            return Ok(gained);
        }

        // This was the last part, so its entries now count as held, although the log does not have them.
        self.meta.snapshot = None;
        for (origin, seq) in vector.iter() {
            if seq > self.meta.vector.get(origin) {
                self.truncate_origin(origin, seq);
                self.meta.vector.raise(origin, seq);
                self.meta.news.raise(origin, seq);
            }
        }
        Ok(gained)
    }

    /// Merges a chunk that a repair has fetched.
    pub(crate) fn repair(&mut self, chunk: &[u8]) -> Result<Gained, ChunkError> {
        let gained = fork::merge::<P>(&mut self.rows, &mut self.meta, chunk, |_| true)?;
        self.truncate_fork(&gained.unlogged);
        Ok(gained)
    }

    /// Truncates logs that have only one branch of a fork, so that their readers use the tables. Their digests would
    /// differ from other hosts' for ever, and are dropped.
    pub(crate) fn truncate_fork(&mut self, upto: &VersionVector) {
        self.truncate(upto);
        upto.iter().for_each(|(origin, _)| self.sums.forget(&mut self.rows, origin));
    }

    /// Gives this host's further entries a new origin.
    pub(crate) fn set_origin(&mut self, origin: Origin) {
        self.meta.origin = Some(origin);
        self.meta.news = self.meta.vector.clone();
        self.meta.news.set(origin, Seq::ZERO);
    }

    /// Raises the cluster version. It never falls.
    pub(crate) fn raise_version(&mut self, version: u16) {
        self.meta.version = self.meta.version.max(version);
    }

    /// Completes the index of erasable requests.
    pub(crate) fn index_erasable(&mut self) {
        erasure::complete_index::<P>(&mut self.rows);
    }

    /// [Erases](erasure) requests at every host.
    pub(crate) fn erase(&mut self, requests: &BTreeSet<erasure::Request>) -> Result<(), EntryError> {
        for scope in erasure::sets_for::<P>(&self.rows, requests).into_iter().map(Scope::Entries) {
            let hash = blake3::hash(&rows::encode(&scope));
            let id = request_age::timed(self.wall, UserId(std::array::from_fn(|index| hash.as_bytes()[index])));
            self.create_own(scope.owner(), id, P::cutoff(&scope))?;
        }
        Ok(())
    }

    /// Creates a trim entry if one is due.
    pub(crate) fn trim(&mut self, keep: &RetentionLimits) -> Result<(), EntryError> {
        let Some(before) = trim::due::<P>(&self.rows, self.meta.trim, keep, self.wall) else { return Ok(()) };
        let has_cutoffs = P::cutoff(&Scope::Forgettable).since() <= self.meta.version;
        if let Some(id) = trim::partial::<P>(&self.rows, before)
            && has_cutoffs
        {
            return self.create_cutoff(&Scope::Forgettable, id);
        }
        self.create_own(UserId::NOBODY, RequestId::of_trim(), P::trim(before))
    }

    /// Creates a [cutoff](super::cutoff).
    pub(crate) fn create_cutoff(&mut self, scope: &Scope, id: Uuid) -> Result<(), EntryError> {
        self.create_own(scope.owner(), id.into(), P::cutoff(scope))
    }

    /// Performs one step of a sweep (see [`sweep`]), and abandons an unfinished snapshot.
    pub(crate) fn sweep(&mut self) -> Result<(), EntryError> {
        if self.meta.unheld.vector.is_empty() {
            return Ok(());
        }
        self.meta.snapshot = None;

        // Data that a lost entry deleted or trimmed cannot be restored here, so new entries remove it everywhere.
        for LostDelete { user, request, payload } in sweep::step(&mut self.rows, &mut self.meta) {
            self.create_own(user, request, payload)?;
        }
        if self.meta.unheld.vector.is_empty() && self.meta.trim > Hlc::ZERO {
            self.create_own(UserId::NOBODY, RequestId::of_trim(), P::trim(self.meta.trim))?;
        }
        Ok(())
    }

    /// Removes the held entries up to this vector from the log.
    pub(crate) fn truncate(&mut self, vector: &VersionVector) {
        for (origin, seq) in vector.iter() {
            self.truncate_origin(origin, seq.min(self.meta.vector.get(origin)));
        }
    }

    /// Truncates one log. It has no gap, so its entries are deleted unread: reading a damaged one would fail the
    /// commit.
    fn truncate_origin(&mut self, origin: Origin, upto: Seq) {
        let cut = self.meta.cut.get(origin);
        let held = self.meta.vector.get(origin);
        for seq in cut.0 + 1..=upto.min(held).0 {
            self.rows.delete(Table::Log, &keys::log(EntryId { origin, seq: Seq(seq) }));
        }
        self.meta.cut.raise(origin, upto);
    }
}

/// An entry of a batch, with the bytes that the log stores.
struct Decoded<'a, P> {
    entry: Entry<P>,
    bytes: &'a [u8],
}

/// Decodes and validates the entries of a batch that follow `held`.
fn decode_after<P: Payload>(batch: &EntryBatch, held: Seq) -> Result<Vec<Decoded<'_, P>>, BatchError> {
    let skipped = to_usize(held.0 + 1 - batch.from.0);
    let mut entries = Vec::new();
    let mut newest = Hlc::ZERO;
    let mut seq = held;
    for bytes in batch.entries.iter().skip(skipped) {
        seq = seq.next();
        let at = EntryId { origin: batch.origin, seq };

        let entry = entry::decode::<P>(bytes).map_err(|error| BatchError::Entry(at, error))?;
        if entry.id != at {
            return Err(BatchError::Misplaced(at, entry.id));
        }
        if entry.hlc <= newest {
            return Err(BatchError::Backwards(at));
        }

        newest = entry.hlc;
        entries.push(Decoded { entry, bytes });
    }
    Ok(entries)
}
