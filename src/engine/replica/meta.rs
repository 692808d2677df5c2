//! A replica's metadata, such as its epoch and version vector, in the table `Meta`.
//!
//! These rows are local to the host, and outside the digest. A transaction loads them once, and saves the changed ones
//! at its end.

use serde::{Deserialize, Serialize};

use std::time::Duration;

use crate::replica::payload::Payload;
use crate::replica::rows::{Rows, RowsMut, Table, Walk, decode, encode};
use crate::replica::{digest, keys};
use gaggle_base::capability::VERSION_OLDEST;
use gaggle_base::id::{Digest, Epoch, Origin, ProcessId, Seq, VersionVector};
use gaggle_base::time::Hlc;

const EPOCH: &[u8] = b"epoch";
const WRITER: &[u8] = b"writer";
const ORIGIN: &[u8] = b"origin";
const HLC: &[u8] = b"hlc";
const DIGEST: &[u8] = b"digest";
const NEWS: &[u8] = b"news";
const SNAPSHOT: &[u8] = b"snapshot";
pub(super) const TRIM: &[u8] = b"trim";
const UNHELD: &[u8] = b"unheld";
const VERSION: &[u8] = b"kinds";
/// The key prefix of the version vector, which has a row for each origin. No other key begins with it.
const VECTOR: &[u8] = b"v";
/// The key prefix of the log's truncation points, with a row for each origin. No other key begins with it.
const CUT: &[u8] = b"c";

/// The state after a commit, read in its own transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreState {
    /// The newest epoch.
    pub epoch: Epoch,
    /// The origin of this host's entries; none before the first `SetOrigin`.
    pub origin: Option<Origin>,
    /// The version vector: how far each origin's entries are held without a gap.
    pub vector: VersionVector,
    /// The highest timestamp held.
    pub hlc: Hlc,
    /// The digest of the merged tables.
    pub digest: Digest,
    /// Entries ever applied (those that came in a snapshot count too).
    pub entries: u64,
    /// How far each origin's log is truncated. It has only the later entries.
    pub cut: VersionVector,
    /// The progress of an unfinished snapshot.
    pub snapshot: Option<Cursor>,
    /// Expiring effects before this timestamp are not kept.
    pub trim: Hlc,
    /// The entries whose rows may have arrived in a snapshot. This is empty once `vector` covers them all.
    pub unheld: VersionVector,
    /// The version that every process of the cluster understands.
    pub version: u16,
    /// Whether background indexing has work.
    pub is_index_due: bool,
    /// The disk usage, which the store fills in.
    pub disk: StoreDisk,
}

/// How far an unfinished snapshot is merged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    /// The rows below this key are merged.
    pub at: Vec<u8>,
    /// The entries that the senders of all parts so far held.
    pub vector: VersionVector,
}

/// The entries whose rows arrived in a snapshot, while some of them are not held (see [`super::sweep`]).
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Unheld {
    /// What the senders held.
    pub vector: VersionVector,
    /// The requests below this key were swept, and hold no orphans.
    pub swept: Vec<u8>,
}

impl Unheld {
    /// Adds the entries of a part of a snapshot.
    pub fn add(&mut self, vector: &VersionVector) {
        self.vector.merge(vector);
        self.swept.clear();
    }

    /// Resets this once all of the entries are held.
    pub(crate) fn forget_held(&mut self, held: &VersionVector) {
        if !self.vector.is_empty() && held.covers(&self.vector) {
            *self = Self::default();
        }
    }
}

/// The disk usage of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreDisk {
    /// The size of the store in bytes.
    pub used: u64,
    /// Bytes by which its rows can still grow.
    pub free: u64,
    /// How long the disk took for the last commit; zero if that changed nothing.
    pub sync: Duration,
}

impl Default for StoreDisk {
    fn default() -> Self {
        Self { used: 0, free: u64::MAX, sync: Duration::ZERO }
    }
}

/// The process that took an epoch, and so may be holding the store's write lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriterMark {
    /// Its process.
    pub process: ProcessId,
    /// Its process id in the operating system.
    pub pid: u32,
    /// The version that it understands.
    pub version: u16,
}

/// The rows of Meta.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Meta {
    pub epoch: Epoch,
    pub origin: Option<Origin>,
    pub vector: VersionVector,
    pub hlc: Hlc,
    pub digest: Digest,
    pub cut: VersionVector,
    /// The entries of other origins that have arrived since this host's last entry. Its next entry depends on them.
    pub news: VersionVector,
    /// The progress of an unfinished snapshot.
    pub snapshot: Option<Cursor>,
    /// Expiring effects before this timestamp are not kept.
    pub trim: Hlc,
    /// Snapshots brought rows of these entries, which are not all held.
    pub unheld: Unheld,
    /// The version that every process of the cluster understands.
    pub version: u16,
}

fn single<T: serde::de::DeserializeOwned>(rows: &dyn Rows, key: &[u8]) -> Option<T> {
    decode(&rows.get(Table::Meta, key)?)
}

fn vector(rows: &dyn Rows, prefix: &[u8]) -> VersionVector {
    let mut found = VersionVector::new();
    rows.ascend(Table::Meta, prefix, &keys::end(prefix), &mut |key, value| {
        if let Some((origin, seq)) = keys::parse_origin(&key[prefix.len()..]).zip(decode::<Seq>(value)) {
            found.set(origin, seq);
        }
        Walk::On
    });
    found
}

/// The newest epoch.
pub fn epoch(rows: &dyn Rows) -> Epoch {
    single(rows, EPOCH).unwrap_or_default()
}

/// How far each origin's log is truncated.
pub(crate) fn cut(rows: &dyn Rows) -> VersionVector {
    vector(rows, CUT)
}

/// The highest timestamp of any entry.
pub(crate) fn newest_timestamp(rows: &dyn Rows) -> Hlc {
    single(rows, HLC).unwrap_or_default()
}

/// The replica's version vector.
pub(crate) fn held(rows: &dyn Rows) -> VersionVector {
    vector(rows, VECTOR)
}

/// Whether there may be rows of entries that are not held.
pub(crate) fn has_unheld(rows: &dyn Rows) -> bool {
    rows.get(Table::Meta, UNHELD).is_some()
}

/// The first timestamp from which expiring effects are kept.
pub fn trim(rows: &dyn Rows) -> Hlc {
    single(rows, TRIM).unwrap_or_default()
}

/// The writer that took the newest epoch.
pub fn writer(rows: &dyn Rows) -> Option<WriterMark> {
    single(rows, WRITER)
}

/// The version that every process of the cluster understands.
pub fn version(rows: &dyn Rows) -> u16 {
    single(rows, VERSION).unwrap_or_default()
}

/// Increments the epoch, which fences off all earlier writers, and records the new writer.
///
/// It also raises a new or older store to the oldest version that this build speaks. That needs no agreement, because
/// the handshake rejects every peer below it. Only the fence makes it safe: until now, an older sibling could write.
pub fn take_epoch<P: Payload>(rows: &mut dyn RowsMut, writer: &WriterMark) -> StoreState {
    let before = Meta::load(rows);
    let mut after = before.clone();
    after.epoch = before.epoch.next();
    after.version = before.version.max(VERSION_OLDEST);

    after.save(&before, rows);
    rows.put(Table::Meta, WRITER, &encode(writer));
    after.store_state::<P>(rows)
}

/// Forgets the origin after a restore. Its next sequence numbers may be in use elsewhere, so the host must begin a new
/// one.
pub fn forget_origin(rows: &mut dyn RowsMut) {
    rows.delete(Table::Meta, ORIGIN);
}

/// Makes a clone of another host's store fit for this one, which has neither that host's origin nor its writer.
pub fn adopt(rows: &mut dyn RowsMut) {
    forget_origin(rows);
    rows.delete(Table::Meta, WRITER);
}

impl Meta {
    pub fn load(rows: &dyn Rows) -> Self {
        Self {
            epoch: epoch(rows),
            origin: single(rows, ORIGIN),
            vector: held(rows),
            hlc: single(rows, HLC).unwrap_or_default(),
            digest: single(rows, DIGEST).unwrap_or_default(),
            cut: cut(rows),
            news: single(rows, NEWS).unwrap_or_default(),
            snapshot: single(rows, SNAPSHOT),
            trim: trim(rows),
            unheld: single(rows, UNHELD).unwrap_or_default(),
            version: version(rows),
        }
    }

    /// Writes what differs from `before`.
    pub fn save(&self, before: &Self, rows: &mut dyn RowsMut) {
        if self.epoch != before.epoch {
            rows.put(Table::Meta, EPOCH, &encode(&self.epoch));
        }
        if self.origin != before.origin
            && let Some(origin) = self.origin
        {
            rows.put(Table::Meta, ORIGIN, &encode(&origin));
        }
        if self.hlc != before.hlc {
            rows.put(Table::Meta, HLC, &encode(&self.hlc));
        }
        if self.digest != before.digest {
            rows.put(Table::Meta, DIGEST, &encode(&self.digest));
        }
        if self.version != before.version {
            rows.put(Table::Meta, VERSION, &encode(&self.version));
        }
        if self.trim != before.trim {
            rows.put(Table::Meta, TRIM, &encode(&self.trim));
        }
        if self.news != before.news {
            rows.put(Table::Meta, NEWS, &encode(&self.news));
        }

        // These two rows exist only while a snapshot is unfinished.
        if self.snapshot != before.snapshot {
            match &self.snapshot {
                Some(cursor) => rows.put(Table::Meta, SNAPSHOT, &encode(cursor)),
                None => rows.delete(Table::Meta, SNAPSHOT),
            }
        }
        if self.unheld != before.unheld {
            match self.unheld.vector.is_empty() {
                true => rows.delete(Table::Meta, UNHELD),
                false => rows.put(Table::Meta, UNHELD, &encode(&self.unheld)),
            }
        }

        // Neither vector ever decreases, so no row needs to be deleted.
        for (prefix, now, then) in [(VECTOR, &self.vector, &before.vector), (CUT, &self.cut, &before.cut)] {
            for (origin, seq) in now.iter().filter(|(origin, seq)| then.get(*origin) != *seq) {
                rows.put(Table::Meta, &[prefix, &keys::origin(origin)].concat(), &encode(&seq));
            }
        }
    }

    /// The number of entries ever applied. Sequence numbers have no gaps, so this is the sum of the vector.
    pub fn entries(&self) -> u64 {
        self.vector.iter().fold(0, |sum: u64, (_, seq)| sum.saturating_add(seq.0))
    }

    /// The state as the store's callers see it.
    pub(crate) fn store_state<P: Payload>(&self, rows: &dyn Rows) -> StoreState {
        let entries = self.entries();
        StoreState {
            epoch: self.epoch,
            origin: self.origin,
            vector: self.vector.clone(),
            hlc: self.hlc,
            digest: digest::shared(rows, self.digest),
            entries,
            cut: self.cut.clone(),
            snapshot: self.snapshot.clone(),
            trim: self.trim,
            unheld: self.unheld.vector.clone(),
            version: self.version,
            is_index_due: P::is_index_due(rows, entries),
            disk: StoreDisk::default(),
        }
    }
}
