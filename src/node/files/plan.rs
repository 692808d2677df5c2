//! Decides what a host fetches, deletes and scrubs. Pure: rows, a listing and the time go in.
//!
//! A copy that the tables do not need may belong to writes that a rollback has lost. So it stays unless this store's
//! history **knows** it: a host has stored it, or has had a reference to the file since it was stored.
//!
//! A host deletes a known copy only if **every host consents** ([`consent`]), which it does if
//! - it holds every entry that the proposer held, so it has passed the delete;
//! - it has no live reference itself, so it has admitted no post that the proposer has yet to see;
//! - it knows the same released references, so no upload can reach it later and be attached there.
//!
//! A deleted post leaves no reference, so a host may consent while it alone holds a post and its delete. All hosts are
//! therefore asked a second time, about the entries that any of them held at first ([`agreed`]).
//!
//! Released references stay released, so after that only a new upload can refer to the file. That stores the file again
//! before it writes its record, and a copy that is younger than the grace period is never deleted.
//! A bucket's objects need the same consent. A new upload creates a new object, so only the listed ones are deleted.
//! The tests simulate this under faults, and show that each condition is necessary.
//!
//! A delete for a redraft, and a report, add references to a post's files under new ids. The primary writes those
//! records in the request's transaction, while the post still holds the files.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_engine::replica::meta::Meta;
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::social::former;
use gaggle_engine::social::posts::uploads::{self, Needed};
use gaggle_engine::wire::files::{Consent, Proposal};
use gaggle_protocol::model::media::files::FileHash;

/// The number of shards. A file's shard is the first byte of its hash.
const SHARDS: u64 = 256;
/// The age at which the ledger's record of an existing file is written again.
pub(super) const LEDGER_RENEWAL: Duration = Duration::from_hours(30 * 24);

/// Until when a history knows each file, by the start of its hash.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct KnownFiles(pub(super) BTreeMap<u64, Wall>);

impl KnownFiles {
    pub(super) fn key(hash: FileHash) -> u64 {
        u64::from_be_bytes(std::array::from_fn(|index| hash.0[index]))
    }

    pub(super) fn of(hash: FileHash, until: Wall) -> Self {
        Self([(Self::key(hash), until)].into())
    }

    pub(super) fn raise(&mut self, key: u64, until: Wall) {
        self.0.entry(key).and_modify(|known| *known = until.max(*known)).or_insert(until);
    }

    fn get(&self, hash: FileHash) -> Option<Wall> {
        self.0.get(&Self::key(hash)).copied()
    }

    /// Until when these records or the tables know each of some files.
    pub(super) fn with_tables(&self, rows: &dyn Rows, hashes: &[FileHash]) -> Vec<Option<Wall>> {
        hashes.iter().map(|hash| self.get(*hash).max(uploads::last_referenced(rows, *hash))).collect()
    }
}

/// A file on this host's disk, or its newest object in a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Listed {
    pub bytes: u64,
    /// When it was last stored.
    pub stored: Wall,
    /// Whether its content was found not to match its hash.
    pub is_damaged: bool,
}

impl Listed {
    /// Whether the record that refers to it has had time to be written.
    pub fn is_past(&self, grace: Duration, now: Wall) -> bool {
        self.stored.0.saturating_add(micros(grace)) < now.0
    }
}

/// One copy of a file in a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Object {
    pub(crate) hash: FileHash,
    /// When its upload began. It is part of its key.
    pub(crate) stored: Wall,
    pub(crate) bytes: u64,
}

impl Object {
    /// Whether it makes a copy on a disk redundant. An older object may be about to be collected, while the copy belongs to
    /// a later upload.
    pub(crate) fn replaces(&self, copy: &Listed) -> bool {
        self.stored >= copy.stored
    }
}

/// How a disk or a bucket differs from the tables.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Survey {
    /// The number of files in it.
    pub(crate) files: u64,
    /// Their total size.
    pub(crate) bytes: u64,
    /// The files to fetch.
    pub(crate) missing: Vec<(FileHash, Needed)>,
    /// The files that the tables do not need, and that are past their grace period.
    pub(crate) unused: Vec<FileHash>,
    /// The files for which no evidence has been found so far, with the times at which they were stored.
    pub(crate) unknown: BTreeMap<FileHash, Wall>,
    /// The host's ledger, as it was before the survey.
    pub(crate) ledger: KnownFiles,
    /// When the copies on a disk were stored, as far as that is recorded. An object has that time in its key.
    pub(crate) arrivals: KnownFiles,
    /// When all files on a disk may have got new dates.
    pub(crate) dated_since: Wall,
    /// The records to add to the ledger.
    pub(crate) renewed: KnownFiles,
    /// A number that changes when a file is uploaded, attached or released.
    pub(crate) usage: u64,
    /// In a bucket, the objects of the unused files.
    pub(crate) unused_objects: BTreeMap<FileHash, Object>,
    /// In a bucket, the objects that have a newer one. They may be deleted without consent.
    pub(crate) superseded: Vec<Object>,
}

impl Survey {
    /// Whether a copy with this date belongs to a history that knows its file until some time. One that has arrived later may
    /// be a lost upload of the same picture.
    fn is_known(&self, hash: FileHash, date: Wall, until: Wall) -> bool {
        // Earlier releases have recorded no arrivals. There the date keeps a file, unless the whole folder is as new.
        let arrived = self.arrivals.get(hash).or((self.dated_since <= until).then_some(date));
        arrived.is_none_or(|arrived| arrived.0 <= until.0.saturating_add(micros(limits::TRIM_SKEW_MAX)))
    }

    /// Adds the comparison of one shard.
    pub(crate) fn add(
        &mut self,
        needed: &BTreeMap<FileHash, Needed>,
        listed: &BTreeMap<FileHash, Listed>,
        grace: Duration,
        now: Wall,
    ) {
        self.files += listed.len() as u64;
        self.bytes += listed.values().map(|file| file.bytes).sum::<u64>();
        let is_intact = |hash, bytes| listed.get(hash).is_some_and(|file| !file.is_damaged && file.bytes == bytes);
        let missing = needed.iter().filter(|(hash, file)| !is_intact(*hash, file.bytes));
        self.missing.extend(missing.map(|(hash, file)| (*hash, *file)));
        let unused = listed.iter().filter(|(hash, file)| !needed.contains_key(hash) && file.is_past(grace, now));
        self.unused.extend(unused.map(|(hash, _)| *hash));
        self.usage = needed.values().fold(self.usage, |sum, file| sum.wrapping_add(file.since.0));
        for (hash, file) in listed {
            let noted = self.ledger.get(*hash).filter(|until| self.is_known(*hash, file.stored, *until));
            if noted.is_none() && !needed.contains_key(hash) {
                self.unknown.insert(*hash, file.stored);
            } else if noted.is_none_or(|noted| now.0.saturating_sub(noted.0) >= micros(LEDGER_RENEWAL)) {
                self.renewed.raise(KnownFiles::key(*hash), now.max(file.stored));
            }
        }
    }

    /// Applies what a host knows of some files.
    pub(crate) fn explain(&mut self, hashes: &[FileHash], known: &[Option<Wall>]) {
        for (hash, until) in hashes.iter().zip(known) {
            if self.unknown.get(hash).zip(*until).is_some_and(|(stored, until)| self.is_known(*hash, *stored, until)) {
                self.unknown.remove(hash);
            }
        }
    }

    /// The files to propose for deletion.
    pub(crate) fn released(&self) -> Vec<FileHash> {
        self.unused.iter().copied().filter(|hash| !self.unknown.contains_key(hash)).collect()
    }

    /// [`Self::add`] for one shard of a bucket.
    pub(crate) fn add_objects(
        &mut self,
        needed: &BTreeMap<FileHash, Needed>,
        mut objects: Vec<Object>,
        grace: Duration,
        now: Wall,
    ) {
        objects.sort_unstable();
        let mut listed = BTreeMap::new();
        let known = self.unused.len();
        for copies in objects.chunk_by(|one, other| one.hash == other.hash) {
            let [older @ .., newest] = copies else { continue };
            listed.insert(newest.hash, Listed { bytes: newest.bytes, stored: newest.stored, is_damaged: false });
            if needed.get(&newest.hash).is_none_or(|file| file.bytes == newest.bytes) {
                self.superseded.extend(older);
            }
        }
        self.add(needed, &listed, grace, now);
        for hash in &self.unused[known..] {
            let object = listed.get(hash).map(|file| Object { hash: *hash, stored: file.stored, bytes: file.bytes });
            self.unused_objects.extend(object.map(|object| (*hash, object)));
        }
    }
}

/// The files to evict so that a cache has at most `limit` bytes: the least recently used.
pub(crate) fn evictions(mut cached: Vec<(FileHash, Listed)>, limit: u64) -> Vec<(FileHash, Listed)> {
    cached.sort_unstable_by_key(|(hash, file)| (std::cmp::Reverse(file.stored), *hash));
    let mut kept = 0;
    // A file that does not fit must not push out all older ones.
    cached.retain(|(_, file)| {
        let fits = kept + file.bytes <= limit;
        kept += if fits { file.bytes } else { 0 };
        !fits
    });
    cached
}

fn names(hosts: &BTreeSet<HostId>) -> Vec<String> {
    hosts.iter().map(ToString::to_string).collect()
}

/// The proposal to delete those of `unused` that the tables do not need.
pub(crate) fn propose(rows: &dyn Rows, hosts: &BTreeSet<HostId>, unused: &[FileHash], now: Wall) -> Proposal {
    let files = unused.iter().filter_map(|hash| Some((*hash, uploads::released(rows, *hash, now)?)));
    let files = files.take(limits::FILES_PROPOSED_MAX).collect();
    Proposal { hosts: names(hosts), held: Meta::load(rows).vector, files }
}

/// The proposed files that this host will never need. The proposer asks itself too. `now` is the steady clock.
pub(crate) fn consent(rows: &dyn Rows, hosts: &BTreeSet<HostId>, proposal: &Proposal, now: Wall) -> Consent {
    let meta = Meta::load(rows);
    // During a snapshot the rows are not those of the held entries: a delete among them may yet be swept.
    let is_settled = meta.snapshot.is_none() && meta.unheld.vector.is_empty();
    // A takeover copies files long before the posts that refer to them, and never copies one again.
    let is_settled = is_settled && !former::is_unfinished(rows);
    // The proposer has not asked a host that it does not know.
    if !is_settled || proposal.hosts != names(hosts) || !meta.vector.covers(&proposal.held) {
        return Consent { files: Vec::new(), held: meta.vector };
    }
    let agreed = proposal.files.iter().filter(|(hash, known)| uploads::released(rows, *hash, now) == Some(*known));
    Consent { files: agreed.map(|(hash, _)| *hash).collect(), held: meta.vector }
}

/// The files to which every host has consented, with all entries that the hosts held. After the first round this is the
/// proposal of the second. After the second, its files may be deleted.
pub(crate) fn agreed(
    hosts: &BTreeSet<HostId>,
    mut proposal: Proposal,
    consents: &BTreeMap<HostId, Consent>,
) -> Proposal {
    for host in hosts {
        let files: BTreeSet<_> = consents.get(host).into_iter().flat_map(|consent| &consent.files).collect();
        proposal.files.retain(|(hash, _)| files.contains(hash));
    }
    consents.values().for_each(|consent| proposal.held.merge(&consent.held));
    proposal
}

/// The shards whose turn to be scrubbed began after `from` and by `to`, if all get one in each `period`. The clock decides,
/// so a host that restarts often still scrubs every shard.
pub(crate) fn shards_to_scrub(period: Duration, from: Wall, to: Wall) -> impl Iterator<Item = u8> {
    let turn = (micros(period) / SHARDS).max(1);
    let first = from.0 / turn + 1;
    let last = to.0 / turn;
    (first.max(last.saturating_sub(SHARDS - 1))..=last).map(|turn| turn.to_le_bytes()[0])
}
