//! Faults that lose data: a disk is emptied, restored from a backup, or replaced by an older copy.
//!
//! Only one host of a cluster ever loses data, so an entry that two hosts held always survives. The checker records the
//! entries that only the lost disk held. A user may have seen such an entry only if no second copy could be made in
//! time.

use gaggle_base::id::VersionVector;
use gaggle_engine::service;

use crate::sim::Mutant;
use crate::sim::disk::Disk;
use crate::sim::faults::Undo;
use crate::sim::history::Facts;
use crate::sim::history::privacy::Falsified;
use crate::sim::world::{Proc, State, World};

/// How long faults are suspended after a rollback, so that the host can restart and query its peers, in microseconds.
const QUIET_AFTER_PUT_BACK: u64 = 4_000_000;

/// A copy of a disk, with the checker's facts about it at that time.
#[derive(Debug)]
pub(crate) struct Backup(pub(crate) Disk, pub(crate) Facts);

impl World {
    /// Kills the host's processes and empties its data folder.
    pub(crate) fn lose_disk(&mut self) {
        let host = self.history.losses.host;
        self.kill_host(host);
        self.replace_disk(host, Disk::default(), Facts::default());
    }

    /// Copies a host's folder by hand or, if a copy exists, rolls the folder back to it. The host can detect that only
    /// because its peers hold more of its log than it does. So the rollback is skipped unless they are reachable and
    /// hold all of that log.
    pub(crate) fn copy_or_put_back(&mut self) {
        let host = self.history.losses.host;
        let Some(Backup(disk, facts)) = self.take_backup() else { return };
        let is_known = self.peers_know_log_of(host);
        if is_known {
            self.kill_host(host);
        }
        // Check again, because killing the host may have made a commit in progress durable.
        if !is_known || !self.peers_know_log_of(host) {
            self.backup = Some(Backup(disk, facts));
            return;
        }
        self.replace_disk(host, disk, facts);
        self.faults.quiet_until = self.clock + QUIET_AFTER_PUT_BACK;
    }

    /// Like [`Self::copy_or_put_back`], but all other hosts are down during the rollback and return 2 s later.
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

    /// Whether all peers are reachable, running and not drained, and one of them holds every entry that this host
    /// created.
    fn peers_know_log_of(&self, host: usize) -> bool {
        let is_calm = self.faults.cut.is_empty() && self.faults.dark.is_empty();
        let runs = |proc: &Proc| proc.host == host || (proc.state == State::Running && !proc.drained);
        let me = self.topology.hosts[host].id;
        let held = self.disks[host].vector();
        let own: VersionVector = held.iter().filter(|(origin, _)| origin.host == me).collect();
        let others = self.disks.iter().enumerate().filter(|(other, _)| *other != host);
        let is_elsewhere = others.map(|(_, disk)| disk.vector()).any(|vector| vector.covers(&own));
        is_calm && self.procs.iter().all(runs) && is_elsewhere && !self.history.has_gone_of(me)
    }

    /// Makes a backup or, if one exists, restores it. A restored host starts a new incarnation of its log.
    pub(crate) fn back_up_or_restore(&mut self) {
        let host = self.history.losses.host;
        let Some(Backup(mut disk, facts)) = self.take_backup() else { return };
        self.kill_host(host);
        if !self.is(Mutant::OldIncarnation) {
            service::forget_origin(&mut disk.tables);
        }
        self.replace_disk(host, disk, facts);
    }

    /// Takes the existing backup. If there is none, makes one for the next call and returns `None`.
    fn take_backup(&mut self) -> Option<Backup> {
        let host = self.history.losses.host;
        let found = self.backup.take();
        if found.is_none() {
            self.backup = Some(Backup(self.disks[host].backup(), self.history.hosts[host].backup()));
        }
        found
    }

    /// Replaces a host's data, and reports the loss to the checker. A full or slow disk stays so.
    pub(crate) fn replace_disk(&mut self, host: usize, new: Disk, facts: Facts) {
        let before = self.disks[host].vector();
        let kept = new.vector();
        self.note(|| format!("host {host} is put back from {before:?} to {kept:?}"));
        self.damage = None;
        let old = std::mem::replace(&mut self.disks[host], new);
        let new = &mut self.disks[host];
        new.full = old.full;
        new.slowness = old.slowness;
        new.read_slowness = old.read_slowness;
        let verdict = self.history.on_replaced(host, facts, self.clock);
        self.judge(verdict);
    }
}
