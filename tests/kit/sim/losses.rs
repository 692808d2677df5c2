//! Disks that do not survive: emptied, put back to an older backup, or failing to sync.
//!
//! Within the budget of the promises: of one cluster only one host ever loses what it had, so whatever two hosts held
//! is still somewhere. What only the lost disk held is noted as gone: people may miss it, if it was shown because no
//! second copy could be had. What a failed sync should have covered is on the disk or not; the process ends either way.

use gaggle_base::id::VersionVector;
use gaggle_engine::service::commit;

use super::Mutant;
use super::disk::Disk;
use super::faults::Undo;
use super::history::Facts;
use super::history::privacy::Falsified;
use super::world::{Proc, State, World};

/// No other fault comes before the host is back and the others have answered it, in microseconds.
const QUIET_AFTER_PUT_BACK: u64 = 4_000_000;

/// A backup, and what is known of the disk that it makes.
#[derive(Debug)]
pub(crate) struct Backup(pub(crate) Disk, pub(crate) Facts);

impl World {
    /// The host's folder is emptied while none of its processes lives.
    pub(crate) fn lose_disk(&mut self) {
        let host = self.history.losses.host;
        self.kill_host(host);
        self.replace_disk(host, Disk::default(), Facts::default());
    }

    /// An operator copies a host's folder by hand, and another time puts it back. Nothing tells the host that, but the others
    /// hold more of its log than itself. So this happens only while they can answer, and hold all of it.
    pub(crate) fn copy_or_put_back(&mut self) {
        let host = self.history.losses.host;
        let Some(Backup(disk, facts)) = self.take_backup() else { return };
        let is_known = self.can_answer_for(host);
        if is_known {
            self.kill_host(host);
        }
        // A commit may have ended with the host.
        if !is_known || !self.can_answer_for(host) {
            self.backup = Some(Backup(disk, facts));
            return;
        }
        self.replace_disk(host, disk, facts);
        self.faults.quiet_until = self.clock + QUIET_AFTER_PUT_BACK;
    }

    /// The same while every other host is down, and comes back 2 s later.
    pub(crate) fn copy_or_put_back_alone(&mut self) {
        let host = self.history.losses.host;
        let Some(Backup(disk, facts)) = self.take_backup() else { return };
        for other in (0..self.disks.len()).filter(|other| *other != host) {
            self.faults.dark.insert(other);
            self.kill_host(other);
            self.undo_after(2_000_000, Undo::Light { host: other });
        }
        // A single host has no peer from which it could learn of the rollback.
        if self.disks.len() == 1 {
            self.falsify_vectors(Falsified::All);
        }
        self.kill_host(host);
        self.replace_disk(host, disk, facts);
    }

    /// Whether every other host can be reached, none of its processes is about to end, and all that this one ever made is elsewhere, too.
    fn can_answer_for(&self, host: usize) -> bool {
        let is_calm = self.faults.cut.is_empty() && self.faults.dark.is_empty();
        let runs = |proc: &Proc| proc.host == host || (proc.state == State::Running && !proc.drained);
        let (me, held) = (self.topology.hosts[host].id, self.disks[host].vector());
        let own: VersionVector = held.iter().filter(|(origin, _)| origin.host == me).collect();
        let others = self.disks.iter().enumerate().filter(|(other, _)| *other != host);
        let is_elsewhere = others.map(|(_, disk)| disk.vector()).any(|vector| vector.covers(&own));
        is_calm && self.procs.iter().all(runs) && is_elsewhere && !self.history.has_gone_of(me)
    }

    /// An operator makes a backup, and another time puts it back.
    pub(crate) fn back_up_or_restore(&mut self) {
        let host = self.history.losses.host;
        let Some(Backup(mut disk, facts)) = self.take_backup() else { return };
        self.kill_host(host);
        if !self.is(Mutant::OldIncarnation) {
            commit::forget_origin(&mut disk.tables);
        }
        self.replace_disk(host, disk, facts);
    }

    /// The backup, or none if it is made only now.
    fn take_backup(&mut self) -> Option<Backup> {
        let (host, found) = (self.history.losses.host, self.backup.take());
        if found.is_none() {
            self.backup = Some(Backup(self.disks[host].backup(), self.history.hosts[host].backup()));
        }
        found
    }

    pub(crate) fn replace_disk(&mut self, host: usize, new: Disk, facts: Facts) {
        let (before, kept) = (self.disks[host].vector(), new.vector());
        self.note(|| format!("host {host} is put back from {before:?} to {kept:?}"));
        self.damage = None;
        let old = std::mem::replace(&mut self.disks[host], new);
        let new = &mut self.disks[host];
        (new.full, new.slowness, new.read_slowness) = (old.full, old.slowness, old.read_slowness);
        let verdict = self.history.on_replaced(host, facts, self.clock);
        self.judge(verdict);
    }
}
