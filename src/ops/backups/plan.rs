//! Decides when to back up, what to prune and what to restore. Times are seconds since 1970.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::format::{Backup, BackupId, Manifest};
use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_engine::replica::position::Relation;

/// The pause after the first failure. It doubles with each further one.
const RETRY: Duration = Duration::from_secs(10);
/// The longest pause between two checks of the destination.
const CHECK_MAX: Duration = Duration::from_secs(3_600);

/// Whether a time is near `now`. One far in the future comes from a wrong clock, and must not suspend backups.
fn is_within(time: u64, now: u64, span: Duration) -> bool {
    time.abs_diff(now) < span.as_secs()
}

/// The backup that makes another one unnecessary for now. `label` is that of the present recipient.
///
/// One that was made without a host does not count once that host is among the `reached` ones, whose writes a new backup
/// would have.
pub(super) fn current(
    backups: &[Backup],
    label: Option<&str>,
    reached: &BTreeSet<HostId>,
    now: u64,
) -> Option<BackupId> {
    let is_complete = |one: &Manifest| !reached.iter().any(|host| one.unreached_hosts.contains(&host.to_string()));
    let is_usable = |backup: &&Backup| {
        backup.manifest.as_ref().is_some_and(|one| one.encrypted_to.as_deref() == label && is_complete(one))
    };
    let ids = backups.iter().filter(is_usable).map(|backup| backup.id);
    ids.filter(|id| is_within(id.seconds, now, limits::BACKUP_INTERVAL)).max()
}

/// The earlier backup that shows that `new` is of a host that has not caught up. If every host was reached, the cluster
/// has really gone back to an earlier state.
pub(super) fn much_better(backups: &[Backup], new: &Manifest) -> Option<BackupId> {
    let is_better = |backup: &&Backup| backup.manifest.as_ref().is_some_and(|old| new.lacks_most_of(old));
    let newest = backups.iter().rfind(|backup| backup.manifest.is_some());
    newest.filter(is_better).filter(|_| !new.unreached_hosts.is_empty()).map(|backup| backup.id)
}

/// The pause before a host checks the destination again.
pub(super) fn pause(last: u64, failures: u32, now: u64) -> Duration {
    let until_due = Duration::from_secs(last.saturating_add(limits::BACKUP_INTERVAL.as_secs()).saturating_sub(now));
    let backoff = |doublings| RETRY.saturating_mul(2_u32.saturating_pow(doublings));
    failures.checked_sub(1).map_or(until_due, backoff).clamp(RETRY, CHECK_MAX)
}

/// Whether backups are late, given the newest that each host knows, and how long this one has been trying.
pub(super) fn is_late(known: &[u64], trying: Duration, now: u64) -> bool {
    if known.is_empty() {
        return trying >= limits::BACKUP_GRACE;
    }
    !known.iter().any(|last| is_within(*last, now, limits::BACKUP_INTERVAL + limits::BACKUP_GRACE))
}

/// Whether one backup has every write of another.
fn covers(one: &Backup, other: &Backup) -> bool {
    let (Some(own), Some(others)) = (&one.manifest, &other.manifest) else { return false };
    own.position.covers(&others.position) && !own.unknown.contains(&other.id.to_string())
}

/// The backups of a series that are not of a store's own history.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Comparison {
    /// The ids of those with writes that the cluster lacks.
    pub(super) unknown: BTreeSet<String>,
    /// When the last of them was made, at the latest.
    pub(super) newest: u64,
    /// Those with writes that this host lacks, and that another may have.
    pub(super) undecided: BTreeSet<BackupId>,
}

/// Compares a series with a store. `backups` has the oldest first, each with what the store knows of it. `earlier` is
/// this host's last result, and `unreached` are the hosts whose writes the store may lack.
pub(super) fn compare(
    backups: &[(&Backup, Relation)],
    earlier: &BTreeSet<String>,
    unreached: &BTreeSet<String>,
) -> Comparison {
    let mut found = Comparison::default();
    let mut newest_own = None::<&Manifest>;
    let mut made = u64::MAX;
    for (Backup { id, manifest, .. }, relation) in backups.iter().rev() {
        let (Some(manifest), name) = (manifest, id.to_string()) else { continue };
        // A backup is not newer than its successor, whatever its clock said.
        made = made.min(id.seconds);
        let was_unknown = earlier.contains(&name) || newest_own.is_some_and(|own| own.unknown.contains(&name));
        if *relation == Relation::Ahead && !was_unknown {
            // The site has moved on from this backup under an earlier release, as after a restore.
            if newest_own.is_some() && manifest.position.timestamps.is_empty() {
                continue;
            } else if !unreached.is_empty() {
                found.undecided.insert(*id);
                continue;
            }
        }
        if relation.is_unknown(|| was_unknown) {
            found.unknown.insert(name);
            found.newest = found.newest.max(made);
        } else {
            newest_own.get_or_insert(manifest);
        }
    }
    found
}

/// The backups of a series to delete after `new` has finished. `backups` has the oldest first, and `now` is the steady
/// clock.
///
/// An isolated or emptied host must not displace a better backup, so one stays for a while unless a kept one covers it.
/// Only those that `new` covers count towards `keep`.
pub(super) fn expired(backups: &[Backup], new: &Backup, keep: usize, now: u64) -> Vec<BackupId> {
    let mut kept = Vec::<&Backup>::new();
    let mut expired = Vec::new();
    for backup in backups.iter().rev() {
        let is_wanted = backup.id >= new.id || kept.iter().filter(|one| covers(new, one)).count() < keep;
        let is_unique = now.saturating_sub(backup.id.seconds) < limits::BACKUP_UNCOVERED_MAX.as_secs()
            && !kept.iter().any(|newer| covers(newer, backup));
        if is_wanted || is_unique { kept.push(backup) } else { expired.push(backup.id) }
    }
    expired
}

/// Whether nobody works on an unfinished backup any more, now that `new` has begun. A host runs one at a time.
pub(super) fn is_abandoned(unfinished: BackupId, new: BackupId) -> bool {
    unfinished < new
        && (unfinished.host == new.host || !is_within(unfinished.seconds, new.seconds, limits::BACKUP_UNFINISHED_MAX))
}

/// The newest backup, followed by those with writes that it lacks. If there are several, the operator must choose.
/// `backups` has the oldest of each series first.
pub(super) fn candidates(backups: &[Backup]) -> Vec<&Backup> {
    let last: BTreeMap<&str, u64> = backups.iter().map(|one| (one.series.as_str(), one.id.seconds)).collect();
    let mut all: Vec<&Backup> = backups.iter().collect();
    all.sort_by_key(|one| (last.get(one.series.as_str()).copied(), one.series.as_str(), one.id));
    let mut found: Vec<&Backup> = all.pop().into_iter().collect();
    for backup in all.into_iter().rev().filter(|one| one.manifest.is_some()) {
        if !found.iter().any(|newer| covers(newer, backup)) {
            found.push(backup);
        }
    }
    found
}

/// Whether the backup with this number reads a stored media file again. `bytes` is the size of all that it needs.
pub(super) fn is_scrubbed(hash: &[u8; 32], number: u64, bytes: u64) -> bool {
    bytes <= limits::BACKUP_SCRUB_ALL_BYTES
        || u64::from(hash[0]) % limits::BACKUP_SCRUB_ROUNDS == number % limits::BACKUP_SCRUB_ROUNDS
}
