//! Commits: the one procedure by which anything is written to a store.
//!
//! Everything here runs inside one transaction that a store opened. `take_epoch` raises the epoch, and `commit` checks it
//! inside its transaction (P6): a check before it is not enough. A store runs them and decides nothing.

use std::collections::BTreeMap;

use crate::convert::to_usize;
use crate::error::{ErrorCode, Refusal};
use crate::id::{EntryId, Epoch, Origin, RequestId, Seq, UserId, VersionVector};
use crate::limits;
use crate::service::admission::{self, Admission, AdmissionContext, AdmissionResult, Source, WriteRequest};
use crate::service::digest::Digested;
use crate::service::entry::{Entry, EntryError};
use crate::service::kind::Payload;
use crate::service::log_digest::RunningSums;
use crate::service::meta::Meta;
pub use crate::service::meta::{StoreDisk, StoreState, WriterMark, epoch, forget_origin, take_epoch, version, writer};
use crate::service::rows::{Limited, Rows, RowsMut, Table};
use crate::service::snapshot::{Cursor, Part};
use crate::service::trim::{RetentionLimits, Trim};
use crate::service::{device, keys, merge, snapshot, trim};
use crate::time::{Hlc, Wall};
use serde::{Deserialize, Serialize};

/// A write on its way to the store, numbered by the process that made it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteId(pub u64);

/// Consecutive entries of one origin, as their canonical bytes.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryBatch {
    /// Whose entries.
    pub origin: Origin,
    /// The seq of the first; the rest follow without a gap.
    pub from: Seq,
    /// Their bytes, as in the log.
    #[serde(with = "crate::convert::byte_strings")]
    pub entries: Vec<Vec<u8>>,
}

impl EntryBatch {
    /// The seq of the last entry (of the one before the first, if there is none).
    pub fn last(&self) -> Seq {
        Seq((self.from.0 + self.entries.len() as u64).saturating_sub(1))
    }

    /// Bytes of the entries.
    pub fn bytes(&self) -> usize {
        self.entries.iter().map(Vec::len).sum()
    }
}

impl std::fmt::Debug for EntryBatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}#{}..={}", self.origin, self.from.0, self.last().0)
    }
}

/// One thing to be committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Write {
    /// A person's request.
    Request(WriteRequest),
    /// Entries of another host. Those already held are skipped. A gap, or a dependency that is not held, makes them wait.
    Batch(EntryBatch),
    /// A part of another host's snapshot. After the last part, the log continues after what all parts held.
    Snapshot(Part),
    /// From now on this host's entries have this origin.
    SetOrigin(Origin),
    /// Removes entries up to this vector from the log.
    Truncate(VersionVector),
    /// Removes posts that need not be kept, at every host. Becomes an entry if there are enough of them.
    Trim(RetentionLimits),
    /// Every process of the cluster understands this version: entries of its kinds may be made from now on, and no process
    /// that understands less can open this store. Never lowers the version.
    RaiseVersion(u16),
    /// Removes some of the rows whose entries nobody holds any more (see [`super::sweep`]).
    Sweep,
    /// Indexes some posts for searches.
    Index,
}

impl Write {
    /// Whether it comes again if it is not done: what other hosts send, and what tidies up. A store that meets a damaged row does the
    /// others without these, or each of them would fail again and again with what people write.
    pub fn is_retried(&self) -> bool {
        match self {
            Self::Batch(_) | Self::Snapshot(_) | Self::Trim(_) | Self::Sweep | Self::Index => true,
            Self::Request(_) | Self::SetOrigin(_) | Self::Truncate(_) | Self::RaiseVersion(_) => false,
        }
    }
}

/// What became of one [`Write`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteOutcome {
    /// The request's answer.
    Request(AdmissionResult),
    /// Done, now or before.
    Done,
    /// An entry of the batch depends on one that is not held: its predecessor, or one that its host held before it. The
    /// entries before it were taken.
    Waits {
        /// The entry that is missing.
        on: crate::id::EntryId,
    },
    /// Nothing was taken: the bytes are wrong, or a row here that it needs is damaged.
    Refused(String),
}

/// What a commit did.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committed {
    /// The outcome of each write, in order.
    pub outcomes: Vec<(WriteId, WriteOutcome)>,
    /// The state after them.
    pub store_state: StoreState,
    /// What the hosts of these origins hold, as their entries prove: nothing leaves a host before it is durable there.
    pub proved: BTreeMap<Origin, VersionVector>,
    /// This host's own new entries.
    pub made: Option<EntryBatch>,
}

/// A newer epoch was taken: whoever asked is no longer the primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("fenced: the store's epoch is {newest:?}")]
pub struct Fenced {
    /// The store's epoch.
    pub newest: Epoch,
}

/// What a read of the log found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogRead {
    /// Entries in causal order, at most the bytes asked for (but at least one entry, if there is one).
    pub batches: Vec<EntryBatch>,
    /// Origins whose log no longer has the entries asked for: only a snapshot helps.
    pub cut: Vec<Origin>,
    /// The state in the same transaction.
    pub store_state: StoreState,
}

/// Reads the state.
pub fn store_state(rows: &dyn Rows) -> StoreState {
    Meta::load(rows).store_state()
}

/// Commits writes in order, if the epoch is still the newest.
pub fn commit(
    rows: &mut dyn RowsMut,
    epoch: Epoch,
    wall: Wall,
    writes: &[(WriteId, Write)],
) -> Result<Committed, Fenced> {
    commit_in_blocks(rows, epoch, wall, writes, limits::LOG_BLOCK_ENTRIES)
}

/// The same, with a log digest for each `block` entries: fewer in tests, whose logs are short.
pub fn commit_in_blocks(
    rows: &mut dyn RowsMut,
    epoch: Epoch,
    wall: Wall,
    writes: &[(WriteId, Write)],
    block: u64,
) -> Result<Committed, Fenced> {
    let before = Meta::load(rows);
    if before.epoch != epoch {
        return Err(Fenced { newest: before.epoch });
    }
    let (rows, sums) = (Digested::new(rows), RunningSums::new(block));
    let mut commit = Commit {
        rows,
        meta: before.clone(),
        wall,
        proved: BTreeMap::new(),
        made: None,
        sums,
        block,
        wasted: BTreeMap::new(),
    };
    let outcomes = writes.iter().map(|(id, write)| (*id, commit.write(write))).collect();
    let Commit { rows: mut digested, meta: mut after, proved, made, sums, .. } = commit;
    let changed = digested.changed_posts();
    after.search.on_changed(&mut digested, &changed);
    after.digest = digested.after(before.digest);
    sums.save(&mut digested);
    // A snapshot is no longer needed once all that it would bring has come by the log.
    after.snapshot.take_if(|cursor| after.vector.covers(&cursor.vector));
    after.unheld.forget_held(&after.vector);
    for (origin, seq) in before.vector.iter() {
        assert!(after.vector.get(origin) >= seq, "what is held never falls");
    }
    after.save(&before, &mut digested);
    Ok(Committed { outcomes, store_state: after.store_state(), proved, made })
}

/// Refuses a vector after which a log could not continue.
fn check_vector(vector: &VersionVector) -> Result<(), String> {
    match vector.iter().find(|(_, seq)| seq.0 == u64::MAX) {
        Some((origin, seq)) => Err(format!("{origin} {seq:?}: no log is that long")),
        None => Ok(()),
    }
}

/// A commit under way.
struct Commit<'a> {
    rows: Digested<'a>,
    meta: Meta,
    wall: Wall,
    proved: BTreeMap<Origin, VersionVector>,
    made: Option<EntryBatch>,
    sums: RunningSums,
    block: u64,
    /// Rows that were looked at for requests that were refused, by person. Keys without a name count as one.
    wasted: BTreeMap<Option<UserId>, usize>,
}

impl Commit<'_> {
    fn write(&mut self, write: &Write) -> WriteOutcome {
        let done = match write {
            Write::Request(request) => return WriteOutcome::Request(self.request(request)),
            Write::Batch(batch) => return self.batch(batch).unwrap_or_else(WriteOutcome::Refused),
            Write::Snapshot(part) => self.part(part),
            Write::SetOrigin(origin) => self.begin(*origin),
            Write::Truncate(vector) => self.cut(vector),
            Write::Trim(keep) => self.trim(keep),
            Write::RaiseVersion(version) => {
                self.meta.version = self.meta.version.max(*version);
                Ok(())
            }
            Write::Sweep => self.sweep(),
            Write::Index => {
                self.meta.search.extend(&mut self.rows, self.meta.entries(), self.block);
                Ok(())
            }
        };
        done.map_or_else(WriteOutcome::Refused, |()| WriteOutcome::Done)
    }

    fn request(&mut self, request: &WriteRequest) -> AdmissionResult {
        let Some(origin) = self.meta.origin else {
            let message = "this host has not begun its log yet: ask another host, or again in a moment";
            return Err(Refusal::new(ErrorCode::NotServing, message));
        };
        let next = EntryId { origin, seq: self.meta.vector.get(origin).next() };
        let Meta { hlc, trim, version, vector: held, .. } = &self.meta;
        let context = AdmissionContext { next, hlc: *hlc, wall: self.wall, trim: *trim, held, version: *version };
        // A refused request costs its sender no budget, but may read thousands of rows. Once a person's refusals have read too many in
        // this commit, each further request may read only a few.
        let person = || device::named_speaker(&self.rows, &request.key);
        let is_wary = !self.wasted.is_empty() && self.wasted.get(&person()) > Some(&limits::REFUSED_ROWS_MAX);
        let looks = if is_wary { limits::QUICK_ADMISSION_ROWS } else { usize::MAX };
        let rows = Limited::new(&self.rows, looks);
        let admission = admission::admit(&rows, &context, request);
        if rows.is_spent() {
            return Err(Refusal::new(ErrorCode::Busy, "this host has too much to do: try again in a moment"));
        }
        let looked = looks - rows.left();
        if admission.is_err() && looked > limits::QUICK_ADMISSION_ROWS && request.rules.source != Source::Import {
            *self.wasted.entry(person()).or_default() += looked;
        }
        match admission? {
            Admission::Known(accepted) => Ok(accepted),
            Admission::New(entry) => {
                let entry = self.make(entry).map_err(|error| Refusal::new(ErrorCode::BadRequest, error.to_string()))?;
                Ok(admission::accepted(&self.rows, &entry))
            }
        }
    }

    /// Logs and applies an entry of this host, after all that has come since the one before. One that other hosts would
    /// refuse is not made: they would take nothing that follows it.
    fn make(&mut self, mut entry: Entry) -> Result<Entry, EntryError> {
        entry.after = self.meta.news.clone();
        let bytes = entry.checked_bytes()?;
        self.meta.news = VersionVector::new();
        self.append(&entry, &bytes);
        let EntryId { origin, seq } = entry.id;
        match &mut self.made {
            Some(made) if made.origin == origin => made.entries.push(bytes),
            made => *made = Some(EntryBatch { origin, from: seq, entries: vec![bytes] }),
        }
        Ok(entry)
    }

    /// Logs and applies the entry that comes next in its origin's log.
    fn append(&mut self, entry: &Entry, bytes: &[u8]) {
        let EntryId { origin, seq } = entry.id;
        assert_eq!(self.meta.vector.get(origin).0 + 1, seq.0, "a log has no gap");
        self.rows.put(Table::Log, &keys::log(entry.id), bytes);
        self.sums.add(&mut self.rows, entry.id, bytes);
        merge::apply(&mut self.rows, &mut self.meta, entry);
        self.meta.version = self.meta.version.max(entry.payload.since());
        self.meta.vector.raise(origin, seq);
        self.meta.hlc = self.meta.hlc.max(entry.hlc);
    }

    /// Takes the entries up to the first one whose dependencies are not held; skips those that are held already.
    fn batch(&mut self, batch: &EntryBatch) -> Result<WriteOutcome, String> {
        let held = self.meta.vector.get(batch.origin);
        if batch.from == Seq::ZERO {
            return Err(format!("the batch {batch:?} begins at no entry"));
        }
        if batch.from.0 > held.0.saturating_add(1) {
            return Ok(WriteOutcome::Waits { on: EntryId { origin: batch.origin, seq: Seq(batch.from.0 - 1) } });
        }
        let skipped = to_usize(held.0 + 1 - batch.from.0);
        let mut entries = Vec::new();
        let mut newest = Hlc::ZERO;
        let mut seq = held;
        for bytes in batch.entries.iter().skip(skipped) {
            seq = seq.next();
            let entry = Entry::decode(bytes).map_err(|error| format!("{} {seq:?}: {error}", batch.origin))?;
            if entry.id != (EntryId { origin: batch.origin, seq }) {
                return Err(format!("{} {seq:?}: holds the entry {:?}", batch.origin, entry.id));
            }
            if entry.hlc <= newest {
                return Err(format!("{} {seq:?}: its clock does not rise", batch.origin));
            }
            newest = entry.hlc;
            entries.push((entry, bytes));
        }
        for (entry, bytes) in entries {
            let missing = entry.after.iter().find(|(origin, seq)| *seq > self.meta.vector.get(*origin));
            if let Some((origin, seq)) = missing.filter(|(origin, _)| *origin != batch.origin) {
                return Ok(WriteOutcome::Waits { on: EntryId { origin, seq } });
            }
            self.append(&entry, bytes);
            let proved = self.proved.entry(batch.origin).or_default();
            proved.merge(&entry.after);
            proved.raise(batch.origin, entry.id.seq);
            self.meta.news.raise(batch.origin, entry.id.seq);
        }
        Ok(WriteOutcome::Done)
    }

    /// Merges a part of a snapshot, and records in the same transaction where the next one begins: any later primary can
    /// continue there.
    fn part(&mut self, part: &Part) -> Result<(), String> {
        let vector = Cursor::advance(self.meta.snapshot.as_ref(), part)?;
        check_vector(&vector)?;
        let hlc = snapshot::merge_chunk(&mut self.rows, &mut self.meta, &part.bytes)?;
        self.meta.hlc = self.meta.hlc.max(hlc);
        self.meta.unheld.add(&part.vector);
        if let Some(at) = &part.next {
            self.meta.snapshot = Some(Cursor { at: at.clone(), vector });
        } else {
            self.meta.snapshot = None;
            self.adopt(&vector);
        }
        Ok(())
    }

    /// Continues the logs after what a snapshot held. What a log has below that place is of no use any more.
    fn adopt(&mut self, vector: &VersionVector) {
        for (origin, seq) in vector.iter() {
            if seq > self.meta.vector.get(origin) {
                self.truncate(origin, seq);
                self.meta.vector.raise(origin, seq);
                self.meta.news.raise(origin, seq);
            }
        }
    }

    fn begin(&mut self, origin: Origin) -> Result<(), String> {
        self.meta.origin = Some(origin);
        self.meta.news = self.meta.vector.clone();
        self.meta.news.set(origin, Seq::ZERO);
        Ok(())
    }

    fn trim(&mut self, keep: &RetentionLimits) -> Result<(), String> {
        if let Some(before) = trim::due(&self.rows, self.meta.trim, keep, self.wall) {
            self.append_own(UserId::NOBODY, RequestId::of_trim(), Payload::Trim(Trim { before }))?;
        }
        Ok(())
    }

    /// Logs and applies an entry that no client asked this host for.
    fn append_own(&mut self, user: UserId, request: RequestId, payload: Payload) -> Result<(), String> {
        if let Some(origin) = self.meta.origin
            && payload.check_version(self.meta.version).is_ok()
        {
            let id = EntryId { origin, seq: self.meta.vector.get(origin).next() };
            let hlc = self.meta.hlc.tick_at(self.wall, origin);
            let entry = Entry { id, hlc, user, request, after: VersionVector::new(), payload };
            self.make(entry).map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    /// One step of a walk after which all rows are of entries that are held. Ends an unfinished snapshot.
    fn sweep(&mut self) -> Result<(), String> {
        if self.meta.unheld.vector.is_empty() {
            return Ok(());
        }
        self.meta.snapshot = None;
        let deletes = self.meta.unheld.sweep(&mut self.rows, self.meta.trim, &self.meta.vector);
        // What an orphan deleted is gone here, so make the others follow.
        for (user, request, payload) in deletes {
            self.append_own(user, request, payload)?;
        }
        if self.meta.unheld.vector.is_empty() && self.meta.trim > Hlc::ZERO {
            // The trim may be an orphan, too. What it removed is gone here, so make the others follow.
            let trim = Trim { before: self.meta.trim };
            self.append_own(UserId::NOBODY, RequestId::of_trim(), Payload::Trim(trim))?;
        }
        Ok(())
    }

    fn cut(&mut self, vector: &VersionVector) -> Result<(), String> {
        for (origin, seq) in vector.iter() {
            self.truncate(origin, seq.min(self.meta.vector.get(origin)));
        }
        Ok(())
    }

    /// Removes an origin's entries up to this place from the log. It has no gap, so none of them is looked for: one that is damaged
    /// would fail the commit.
    fn truncate(&mut self, origin: Origin, upto: Seq) {
        let (cut, held) = (self.meta.cut.get(origin), self.meta.vector.get(origin));
        for seq in cut.0 + 1..=upto.min(held).0 {
            self.rows.delete(Table::Log, &keys::log(EntryId { origin, seq: Seq(seq) }));
        }
        self.meta.cut.raise(origin, upto);
    }
}
