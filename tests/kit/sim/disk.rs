//! The simulated store of each host. It runs the engine's real commit and query code on tables in memory.
//!
//! As with LMDB, the processes of a host share one write lock. A write passes through these states:
//!
//! 1. **Queued.** It is a [`Job`] of its process, which waits for the lock.
//! 2. **Syncing.** The lock's holder runs its queued writes as one transaction (group commit). The changes are recorded
//!    in [`Running`] and undone, so that readers see nothing that is not yet durable.
//! 3. **Durable.** After a random delay, the changes are applied, the checker and the node are notified, and the lock
//!    passes on.
//!
//! # Fault model
//!
//! - If a process dies during a transaction, either all or none of the transaction survives.
//! - A stopped process keeps the lock.
//! - A full disk rejects the whole batch.
//! - After a failed sync, the batch may or may not be on disk.
//!
//! A sync never reports success falsely, because durability (P1) cannot hold on such a disk.

use std::collections::{BTreeMap, VecDeque};

use gaggle_base::id::{EntryId, Epoch, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_engine::mesh::io::{CommitError, Input, Output};
use gaggle_engine::replica::keys;
use gaggle_engine::replica::log_digest;
use gaggle_engine::replica::memory_tables::{Changes, Tables, Transaction};
use gaggle_engine::replica::meta;
use gaggle_engine::replica::meta::{StoreDisk, StoreState};
use gaggle_engine::replica::rows::{Rows, Table};
use gaggle_engine::service;
use gaggle_engine::service::{Committed, Write, WriteId};
use gaggle_engine::social::tables::schema::Entry;
use gaggle_protocol::model::payload::Payload;

use super::history::privacy::{AnyEntry, HostState};
use super::history::{Guarantee, SnapshotRows, Verdict, Violation};
use super::journal::Journal;
use super::mutants::{Mutant, MutatedRows};
use super::world::{Event, State, World};
use gaggle_engine::replica::entry;
use gaggle_engine::replica::payload::Payload as _;

/// The error of an injected sync failure. A process that exits with it does not fail the run.
pub(crate) const SYNC_FAILED: &str = "a sync failed, as it was told to";

/// No commit takes longer, in microseconds, however slow the disk is.
const COMMIT_MAX: u64 = 3_000_000;

/// The size of a snapshot chunk. It is tiny, so that even a small store has many chunks and faults fall between them.
const SNAPSHOT_BYTES: usize = 100;

/// The number of log entries per digest. It is small, so that short runs complete blocks and compare them.
pub(crate) const LOG_BLOCK: u64 = 8;

/// A request that waits for the write lock.
#[expect(clippy::large_enum_variant, reason = "nearly every job is a write")]
#[derive(Debug)]
pub(crate) enum Job {
    TakeEpoch,
    /// `seen` is the store's epoch when the write was handed over.
    Persist {
        id: WriteId,
        epoch: Epoch,
        seen: Epoch,
        write: Write,
    },
}

/// The transaction that holds the write lock.
#[expect(clippy::struct_excessive_bools, reason = "independent facts of one transaction, each read by its name")]
#[derive(Debug)]
struct Running {
    token: u64,
    proc: usize,
    life: u32,
    changes: Changes,
    input: Option<Input>,
    store_state: Option<StoreState>,
    /// The sync is done, but the process is stopped and has not seen it.
    synced: bool,
    /// The tables before the transaction. [`Mutant::ServeBeforeSync`] applies changes early, and needs these at a
    /// crash.
    before: Option<Tables>,
    /// Set if the transaction writes snapshot rows, which the version vector may not yet account for.
    snapshot: Option<SnapshotRows>,
    /// Whether the transaction takes a new epoch.
    takes: bool,
}

/// One host's disk.
#[expect(clippy::struct_excessive_bools, reason = "independent facts of one disk, each read by its name")]
#[derive(Debug, Default)]
pub(crate) struct Disk {
    pub(crate) tables: Tables,
    pub(crate) journal: Journal,
    /// Every entry that was ever appended to its log.
    pub(crate) logged: Vec<Vec<u8>>,
    running: Option<Running>,
    waiting: VecDeque<(usize, u32)>,
    pub(crate) store_state: Option<StoreState>,
    pub(crate) full: bool,
    /// The free bytes, if the disk is nearly full.
    pub(crate) free: Option<u64>,
    /// The next sync fails.
    pub(crate) sync_fails: bool,
    /// The factor by which commits are slowed down; 0 counts as 1.
    pub(crate) slowness: u64,
    /// The factor by which reads are slowed down; 0 counts as 1.
    pub(crate) read_slowness: u64,
}

impl Disk {
    pub(crate) fn vector(&self) -> VersionVector {
        self.store_state.as_ref().map(|store_state| store_state.vector.clone()).unwrap_or_default()
    }

    /// The newest epoch taken.
    pub(crate) fn epoch(&self) -> Epoch {
        meta::epoch(&self.tables)
    }

    /// Shows the changes of a transaction to readers.
    fn apply(&mut self, changes: Changes) {
        self.journal.record(self.tables.redo_with_keys(changes));
    }

    fn room(&self) -> StoreDisk {
        let room = StoreDisk::default();
        StoreDisk { free: self.free.unwrap_or(room.free), ..room }
    }

    /// Copies the durable contents, without the lock or any injected fault.
    pub(crate) fn backup(&self) -> Self {
        Self {
            tables: self.tables.clone(),
            logged: self.logged.clone(),
            store_state: self.store_state.clone(),
            ..Self::default()
        }
    }
}

impl World {
    /// Queues a process for the write lock, if it has jobs and neither holds nor awaits the lock.
    pub(crate) fn start_writer(&mut self, proc: usize) {
        let process = &mut self.procs[proc];
        if process.writing || process.jobs.is_empty() {
            return;
        }
        process.writing = true;
        let host = process.host;
        let life = process.life;
        self.disks[host].waiting.push_back((proc, life));
        self.grant(host);
    }

    /// If the lock is free, gives it to the first waiting process that is not stopped.
    pub(crate) fn grant(&mut self, host: usize) {
        if self.disks[host].running.is_some() {
            return;
        }
        let procs = &self.procs;
        self.disks[host].waiting.retain(|(proc, life)| procs[*proc].life == *life && procs[*proc].state != State::Dead);
        let ready = self.disks[host].waiting.iter().position(|(proc, _)| procs[*proc].state == State::Running);
        let Some((proc, life)) = ready.and_then(|index| self.disks[host].waiting.remove(index)) else { return };
        self.begin(host, proc, life);
    }

    /// Starts a transaction with the process's next jobs, and schedules the end of its sync.
    fn begin(&mut self, host: usize, proc: usize, life: u32) {
        let token = self.fresh_id();
        let mut running = Running {
            token,
            proc,
            life,
            changes: Changes::new(),
            input: None,
            store_state: None,
            synced: false,
            before: None,
            snapshot: None,
            takes: false,
        };
        match self.procs[proc].jobs.pop_front() {
            Some(Job::TakeEpoch) => self.take_epoch(host, proc, &mut running),
            Some(Job::Persist { id, epoch, seen, write }) => {
                let mut writes = vec![(id, write)];
                while let Some(Job::Persist { epoch: next, .. }) = self.procs[proc].jobs.front() {
                    if *next != epoch || writes.len() >= limits::COMMIT_WRITES_MAX {
                        break;
                    }
                    if let Some(Job::Persist { id, write, .. }) = self.procs[proc].jobs.pop_front() {
                        writes.push((id, write));
                    }
                }
                let fence = match self.options.mutant {
                    Some(Mutant::NoFence) => self.disks[host].epoch(),
                    Some(Mutant::FenceOutside) if seen == epoch => self.disks[host].epoch(),
                    Some(_) | None => epoch,
                };
                self.commit(host, proc, (epoch, fence), writes, &mut running);
            }
            None => {}
        }
        if self.is(Mutant::AckBeforeSync)
            && let Some(input) = running.input.take()
        {
            let life = running.life;
            self.after(20, Event::Input { proc, life, input: Box::new(input) });
        }
        let slow = self.disks[host].slowness.max(1);
        let after = (self.dice.between(self.load.commit.0, self.load.commit.1) * slow).min(COMMIT_MAX);
        if std::mem::take(&mut self.disks[host].sync_fails) {
            self.fail_sync(&mut running);
        }
        if self.is(Mutant::ServeBeforeSync) {
            let disk = &mut self.disks[host];
            running.before = Some(disk.tables.clone());
            disk.apply(running.changes.clone());
        }
        self.disks[host].running = Some(running);
        self.after(after, Event::Synced { host, token });
    }

    /// Turns the transaction's result into a fatal error. Half of the time, its batch still reaches the disk.
    fn fail_sync(&mut self, running: &mut Running) {
        let trouble = || CommitError::Failed(SYNC_FAILED.to_owned());
        running.input = match running.input.take() {
            Some(Input::Persisted { writes, .. }) => Some(Input::Persisted { writes, result: Err(trouble()) }),
            Some(_) => Some(Input::EpochTaken(Err(trouble()))),
            None => None,
        };
        if self.dice.chance(500) {
            running.store_state = None;
        }
    }

    fn take_epoch(&mut self, host: usize, proc: usize, running: &mut Running) {
        let mark = self.procs[proc].mark();
        let disk = self.disks[host].room();
        let mut rows = Transaction::new(&mut self.disks[host].tables);
        let store_state = StoreState { disk, ..service::take_epoch(&mut rows, &mark) };
        running.changes = rows.undo();
        running.store_state = Some(store_state.clone());
        running.takes = true;
        running.input = Some(Input::EpochTaken(Ok(store_state)));
    }

    /// Computes a batch's changes. The store checks `fence`, which differs from the writer's `epoch` only for mutants.
    fn commit(
        &mut self,
        host: usize,
        proc: usize,
        (epoch, fence): (Epoch, Epoch),
        writes: Vec<(WriteId, Write)>,
        running: &mut Running,
    ) {
        let ids: Vec<WriteId> = writes.iter().map(|(id, _)| *id).collect();
        if self.disks[host].full {
            running.input = Some(Input::Persisted { writes: ids, result: Err(CommitError::Full) });
            return;
        }
        let writes = self.with_clock_mutant(writes);
        let snapshot = self.snapshot_rows_in(host, &writes);
        let verdict = self.check_versions(proc, &writes);
        self.judge(verdict);
        let wall = self.procs[proc].clock_bounds.wall(self.now(proc));
        let writes = self.with_app_mutant(writes, wall);
        let mut rows = Transaction::new(&mut self.disks[host].tables);
        let mut seen = MutatedRows::new(&mut rows, self.options.mutant, self.topology.hosts[host].id);
        let mut result = service::commit_in_blocks(&mut seen, fence, wall, &writes, LOG_BLOCK);
        let changes = rows.undo();
        if let Ok(committed) = &mut result {
            committed.store_state.disk = self.disks[host].room();
        }
        match &result {
            Ok(committed) => {
                running.changes = changes;
                running.store_state = Some(committed.store_state.clone());
                running.snapshot = snapshot;
                self.check_commit(host, proc, epoch, &ids, committed);
            }
            Err(fenced) => {
                if fenced.newest == epoch {
                    self.fail(format!("host {host}: fenced at its own epoch {epoch:?}"));
                }
            }
        }
        let result = result.map_err(CommitError::Fenced);
        running.input = Some(Input::Persisted { writes: ids, result });
    }

    /// Checks that the process can decode every entry, and that the cluster version rises only to one that all support.
    fn check_versions(&self, proc: usize, writes: &[(WriteId, Write)]) -> Verdict {
        let known = self.procs[proc].versions.newest;
        let oldest = self.procs.iter().map(|proc| proc.versions.newest).min();
        let is_new = |bytes: &Vec<u8>| entry::decode::<Payload>(bytes).is_ok_and(|entry| entry.payload.since() > known);
        let is_unsupported = |write: &Write| {
            let is_raised = |version: u16| oldest.is_some_and(|oldest| version > oldest);
            matches!(write, Write::Batch(batch) if batch.entries.iter().any(is_new))
                || matches!(write, Write::RaiseVersion(version) if is_raised(*version))
        };
        match writes.iter().find(|(_, write)| is_unsupported(write)) {
            Some((_, write)) => {
                let what = format!("{} of version {known} is handed {write:?}", self.procs[proc].id);
                Err(Violation { promise: Guarantee::Rules, what })
            }
            None => Ok(()),
        }
    }

    /// Classifies the last snapshot chunk in a batch, if there is one.
    fn snapshot_rows_in(&mut self, host: usize, writes: &[(WriteId, Write)]) -> Option<SnapshotRows> {
        let mut rows = writes.iter().filter_map(|(_, write)| match write {
            Write::Snapshot(part) if part.next.is_some() => Some(SnapshotRows::Some),
            Write::Snapshot(_) => Some(SnapshotRows::Last),
            Write::Barrier
            | Write::Operation(_)
            | Write::Command(_)
            | Write::Batch(_)
            | Write::SetOrigin(_)
            | Write::Truncate(_)
            | Write::Trim(_)
            | Write::RaiseVersion(_)
            | Write::Compact(_)
            | Write::Sweep
            | Write::Repair(_)
            | Write::TruncateFork(_)
            | Write::CorrectClock(_)
            | Write::Index => None,
        });
        let rows = rows.next_back()?;
        self.note(|| format!("host {host} takes a snapshot: {rows:?}"));
        Some(rows)
    }

    fn check_commit(&mut self, host: usize, proc: usize, epoch: Epoch, ids: &[WriteId], committed: &Committed) {
        let verdict = self.history.on_commit(host, (proc, self.procs[proc].life), epoch);
        self.judge(verdict);
        self.check_repairs(host, committed);
        if committed.store_state.epoch != epoch {
            self.fail(format!("a commit under {epoch:?} while the store is at {:?}", committed.store_state.epoch));
        }
        if !committed.outcomes.iter().map(|(id, _)| id).eq(ids) {
            self.fail(format!("host {host}: a commit of {ids:?} reports {:?}", committed.outcomes));
        }
    }

    pub(crate) fn on_synced(&mut self, host: usize, token: u64) {
        let Some(running) = self.disks[host].running.as_mut().filter(|running| running.token == token) else { return };
        let proc = running.proc;
        if self.procs[proc].state == State::Stopped {
            running.synced = true;
            return;
        }
        self.finish(host);
    }

    /// Completes a transaction whose sync ended while its process was stopped.
    pub(crate) fn finish_if_synced(&mut self, host: usize, proc: usize) {
        if self.disks[host].running.as_ref().is_some_and(|running| running.proc == proc && running.synced) {
            self.finish(host);
        }
        self.grant(host);
    }

    fn finish(&mut self, host: usize) {
        let Some(mut running) = self.disks[host].running.take() else { return };
        let proc = running.proc;
        let life = running.life;
        let input = running.input.take();
        self.make_durable(host, running);
        self.procs[proc].writing = false;
        if let Some(input) = input {
            let after = self.dice.between(5, 50);
            self.after(after, Event::Input { proc, life, input: Box::new(input) });
        }
        self.grant(host);
        self.start_writer(proc);
    }

    /// Releases the lock of a process that died. An unsynced transaction survives half of the time.
    pub(crate) fn abandon(&mut self, host: usize, proc: usize) {
        if self.disks[host].running.as_ref().is_some_and(|running| running.proc == proc)
            && let Some(running) = self.disks[host].running.take()
        {
            let survives = running.synced || self.dice.chance(500);
            if survives && !self.is(Mutant::AckBeforeSync) {
                self.make_durable(host, running);
            } else if let Some(before) = running.before {
                self.disks[host].tables = before;
                self.disks[host].journal.reset();
            }
        }
        self.grant(host);
    }

    fn make_durable(&mut self, host: usize, running: Running) {
        let Some(store_state) = running.store_state else { return };
        self.counts.commits += 1;
        self.counts.snapshots += u64::from(running.snapshot == Some(SnapshotRows::Last));
        let disk = &mut self.disks[host];
        let appended = running.changes.iter().filter(|(table, ..)| *table == Table::Log);
        // Only the last change of a key counts: a rejected command withdraws its entries.
        let appended: BTreeMap<_, _> = appended.map(|(_, key, entry)| (key, entry)).collect();
        disk.logged.extend(appended.into_values().flatten().cloned());
        disk.apply(running.changes);
        let holding = HostState::at_commit(disk.store_state.as_ref(), &store_state);
        let (before, trim) = disk
            .store_state
            .replace(store_state.clone())
            .map(|before| (before.vector, before.trim))
            .unwrap_or_default();
        self.counts.trims += u64::from(store_state.trim > trim);
        if running.takes {
            let verdict = self.history.on_taken(host, (running.proc, running.life), store_state.epoch);
            self.judge(verdict);
            self.history.on_promoted(host, self.clock);
        }
        let verdict = self.history.on_durable(host, &store_state, running.snapshot, self.clock);
        self.judge(verdict);
        self.read_entries(host, &before, &store_state, &holding);
    }

    /// Passes the entries that a commit appended to the checkers.
    fn read_entries(&mut self, host: usize, before: &VersionVector, after: &StoreState, holding: &HostState) {
        let rows = &self.disks[host].tables;
        // What a snapshot brought is not in the log.
        let origins = after.vector.iter().filter(|(origin, _)| before.get(*origin) >= after.cut.get(*origin));
        let logged = origins.flat_map(|(origin, last)| {
            let ids = (before.get(origin).0 + 1..=last.0).map(move |seq| EntryId { origin, seq: Seq(seq) });
            ids.map_while(|id| rows.get(Table::Log, &keys::log(id)))
        });
        let mut entries = Vec::new();
        let mut all = Vec::new();
        for bytes in &Vec::from_iter(logged) {
            if let Ok::<AnyEntry, _>(entry) = gaggle_engine::replica::entry::parse(bytes) {
                if super::failures::clock_leaps::is_correction(&entry)
                    || super::failures::rollbacks::is_bookkeeping(&entry)
                {
                    continue;
                }
                self.note_expiry(&entry);
                if self.apps.has_account(entry.user) {
                    self.history.on_any_entry(&entry, self.clock);
                    continue;
                }
                if self.has_members() {
                    let is_modelled = self.history.on_any_entry(&entry, self.clock);
                    all.push(entry);
                    if !is_modelled {
                        continue;
                    }
                }
            }
            if super::compaction::is_cutoff(bytes) {
                self.counts.cutoffs += 1;
                continue;
            }
            match entry::decode(bytes) {
                Ok(entry) => entries.push(entry),
                Err(error) => self.fail(format!("host {host}: the log holds bytes that are {error}")),
            }
        }
        let is_delete =
            |entry: &&Entry| matches!(&entry.payload, Payload::Revision(revision) if revision.change.is_delete());
        self.counts.deletes += entries.iter().filter(is_delete).count() as u64;
        let verdict = self.history.on_entries(host, &entries, self.clock);
        self.judge(verdict);
        let verdict = self.history.privacy.on_entries(&all, holding);
        self.judge(verdict);
    }

    /// A host's tables as its processes see them, with the run's mutant applied.
    pub(crate) fn seen_rows(&self, host: usize) -> MutatedRows<&Tables> {
        MutatedRows::new(&self.disks[host].tables, self.options.mutant, self.topology.hosts[host].id)
    }

    /// Performs a read on the durable tables.
    pub(crate) fn on_read(&mut self, proc: usize, life: u32, read: &Output) {
        if !self.lives(proc, life) {
            return;
        }
        let host = self.procs[proc].host;
        self.note_holding(host, read);
        self.read_as_visitor(host, read);
        self.counts.partial_reads += u64::from(matches!(read, Output::ReadMissed { .. }));
        let rows: &dyn Rows = &self.seen_rows(host);
        let part = |read, chunk| Input::SnapshotRead { read, chunk, store_state: service::store_state(rows) };
        let input = match read {
            Output::ReadLog { read, after, bytes_max } => {
                Input::LogRead { read: *read, chunk: service::read_log(rows, after, *bytes_max) }
            }
            Output::ReadStoreState { asker } => {
                Input::StoreStateRead { asker: *asker, store_state: service::store_state(rows) }
            }
            Output::ReadSnapshot { read, at, .. } => part(*read, service::read_chunk(rows, at, SNAPSHOT_BYTES)),
            Output::ReadMissed { read, at, held, .. } => {
                part(*read, service::read_missed(rows, at, SNAPSHOT_BYTES, held))
            }
            Output::ReadDigests { read, after } => {
                Input::DigestsRead { read: *read, digests: log_digest::digests(rows, after) }
            }
            Output::CompareDigests { with, told } => {
                let compared = log_digest::compare(rows, told);
                Input::DigestsCompared { with: *with, compared }
            }
            Output::ReadRepair { asker, request } => {
                Input::RepairRead { asker: *asker, id: request.id, finding: request.evaluate(rows) }
            }
            Output::Evaluate { client, number, request, .. } => {
                let result = self.mutate_result(&request.high_watermark, self.evaluate(rows, request));
                Input::Evaluated { client: *client, number: *number, epoch: meta::epoch(rows), result }
            }
            Output::ReadStreams { read, from, high_watermark, streams } => {
                let result = Ok(self.advance_streams(rows, from, high_watermark, streams));
                Input::StreamsRead { read: *read, epoch: meta::epoch(rows), result }
            }
            Output::ReadLiveStreams { read, step } => self.read_live_streams((proc, life), *read, step),
            Output::Send { .. }
            | Output::Heartbeat { .. }
            | Output::Pulse { .. }
            | Output::Record(_)
            | Output::Reply { .. }
            | Output::Feed { .. }
            | Output::TakeEpoch
            | Output::Persist { .. }
            | Output::BoundClock(_)
            | Output::Kill { .. }
            | Output::Exit { .. } => return,
        };
        self.finish_read(proc, life, input);
    }

    /// Hands the result of a read to its process.
    fn finish_read(&mut self, proc: usize, life: u32, input: Input) {
        let host = self.procs[proc].host;
        if let Input::DigestsCompared { with, compared } = &input {
            let verdict = self.check_no_differences(host, *with, &compared.differing);
            self.judge(verdict);
        }
        let after = self.dice.between(10, 100) * self.disks[host].read_slowness.max(1);
        self.after(after, Event::Input { proc, life, input: Box::new(input) });
    }
}
