//! Accidents that nothing announces to a host: it returns to an earlier state, is swapped with a clone, or loses rows.
//!
//! Some of them fork a log or falsify a version vector. The checks that rely on vectors end there, and P13 takes over:
//! all hosts converge, and keep every entry that one of their disks ever logged. In all other runs, a repair that finds
//! anything is a failure, because it would hide a bug of replication. P12 is still checked, against every subset of
//! the writes of which a vector no longer says whether a host has them.

use std::collections::BTreeSet;

use gaggle_base::id::{ProcessId, VersionVector};
use gaggle_client::v2::{Collection, Payload};
use gaggle_engine::mesh::io::Input;
use gaggle_engine::replica::digest::digest_of;
use gaggle_engine::replica::rows::{Rows, Table, Walk};
use gaggle_engine::service;
use gaggle_engine::service::faults;
use gaggle_engine::service::{Committed, WriteOutcome};
use gaggle_engine::wire::peer::PeerMessage;

use super::losses::Backup;
use crate::sim::dice::SeededRng;
use crate::sim::faults::{Fault, Kind};
use crate::sim::history::privacy::{AnyEntry, Falsified};
use crate::sim::history::{Guarantee, Verdict, Violation};
use crate::sim::world::{Event, World};
use crate::sim::{Mutant, Options, Scenario, shape};

/// The random stream that plans the accidents.
const ACCIDENTS: u64 = (1 << 38) + 120;
/// The fault index of the first accident.
const NUMBERED_FROM: usize = 12_000;
/// The time within which a killed host has a primary again, in microseconds.
const RESTART: u64 = 2_000_000;

/// What happens to the host. Where there is no image of its disk yet, one is made instead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Accident {
    /// It starts from the image.
    Rollback,
    /// It resumes from the image with its memory, so it does not ask its peers for its position.
    Revert,
    /// A clone that resumes from the image takes its address. The next accident may bring the original back.
    Clone,
    /// It loses requests that another host has.
    LostRows,
}

/// The accidents of a run so far.
#[derive(Debug, Default)]
pub(crate) struct Rollbacks {
    image: Option<Backup>,
    /// Until this time, the host continues its log without confirming its position with its peers.
    resumes_until: u64,
    /// Whether a version vector may no longer describe what a host holds.
    pub(crate) is_forked: bool,
}

impl Rollbacks {
    /// Whether the checker for a guarantee no longer applies.
    pub(crate) fn excuses(&self, guarantee: Guarantee) -> bool {
        self.is_forked && !matches!(guarantee, Guarantee::P6 | Guarantee::P7 | Guarantee::P12 | Guarantee::P13)
    }
}

/// Draws the accidents of a run. Repair needs a second host and the current version.
pub(crate) fn draw(options: &Options, hosts: usize) -> Vec<Fault> {
    let mut dice = SeededRng::of(options.seed, ACCIDENTS);
    let mut kinds =
        [Accident::Rollback, Accident::Revert, Accident::Clone, Accident::LostRows].map(Kind::Accident).to_vec();
    let has_any = dice.chance(300) || options.scenario == Scenario::Accidents;
    kinds.retain(|kind| options.mutant.map_or(has_any && dice.chance(500), |mutant| mutant.needs().contains(kind)));
    if hosts == 1
        || !matches!(options.scenario, Scenario::Drawn | Scenario::Accidents)
        || shape::first_version(options) < gaggle_engine::wire::VERSION
    {
        return Vec::new();
    }
    let mut at = 0;
    let plan = (NUMBERED_FROM..).map_while(|index| {
        at += dice.between(500_000, 3_500_000);
        dice.pick(&kinds).filter(|_| at < options.faults_until).map(|kind| Fault { index, at, kind })
    });
    plan.filter(|fault| options.faults.as_ref().is_none_or(|only| only.contains(&fault.index))).collect()
}

/// Whether an entry is a repair notice or a node of exclusions. The history's model has no such entries.
pub(crate) fn is_bookkeeping(entry: &AnyEntry) -> bool {
    matches!(&entry.payload, Payload::Record(record) if [Collection::RepairNotice, Collection::Exclusions].contains(&record.collection))
}

fn unhealed(what: String) -> Verdict {
    Err(Violation { promise: Guarantee::P13, what })
}

impl World {
    pub(crate) fn inflict_accident(&mut self, accident: Accident, dice: &mut SeededRng) {
        let host = self.history.losses.host;
        if accident == Accident::LostRows {
            return self.lose_rows(host, dice);
        }
        let image = |world: &Self| Backup(world.disks[host].backup(), world.history.hosts[host].backup());
        let Some(Backup(disk, facts)) = self.rollbacks.image.take() else {
            self.rollbacks.image = Some(image(self));
            return;
        };
        self.kill_host(host);
        self.rollbacks.image = (accident == Accident::Clone).then(|| image(self));
        self.replace_disk(host, disk, facts);
        if accident != Accident::Rollback {
            self.rollbacks.resumes_until = self.clock + RESTART;
        }
        // Peers cannot know of entries that only the lost state had, so their sequence numbers may be used again.
        let name = self.topology.hosts[host].id;
        if accident != Accident::Rollback || self.history.has_gone_of(name) {
            self.falsify_vectors(Falsified::OriginsOf(name));
        }
        if dice.chance(700) {
            let others = (0..self.disks.len()).filter(|other| *other != host);
            self.cut(
                others.flat_map(|other| [(host, other), (other, host)]).collect(),
                dice.between(RESTART, 2 * RESTART),
            );
        }
    }

    /// Records that version vectors have become unreliable, which suspends the checks that depend on them.
    pub(crate) fn falsify_vectors(&mut self, part: Falsified) {
        self.rollbacks.is_forked = true;
        self.history.privacy.falsified = self.history.privacy.falsified.max(Some(part));
    }

    fn lose_rows(&mut self, host: usize, dice: &mut SeededRng) {
        self.kill_host(host);
        let other = &self.disks[(host + 1) % self.disks.len()].tables;
        let mut lost = Vec::new();
        self.disks[host].tables.ascend(Table::Requests, &[], &[], &mut |key, value| {
            if dice.chance(100) && other.get(Table::Requests, key).as_deref() == Some(value) {
                lost.push(key.to_vec());
            }
            Walk::On
        });
        for key in lost {
            let disk = &mut self.disks[host];
            faults::lose_request(&mut disk.tables, &key);
            disk.journal.reset();
            disk.store_state = Some(service::store_state(&disk.tables));
            self.falsify_vectors(Falsified::All);
        }
    }

    /// Whether a process continues its host's log without asking its peers how much of it they hold.
    pub(crate) fn skips_confirmation(&self, proc: usize) -> bool {
        let is_mutant = self.is(Mutant::TrustsItsDisk) || self.is(Mutant::OldIncarnation);
        self.procs[proc].host == self.history.losses.host && (is_mutant || self.clock < self.rollbacks.resumes_until)
    }

    /// Responds in a peer's name that it holds nothing.
    pub(crate) fn confirm_blindly(&mut self, proc: usize, from: ProcessId) {
        let input =
            Box::new(Input::Peer { from, message: PeerMessage::VectorResponse { vector: VersionVector::new() } });
        self.after(1, Event::Input { proc, life: self.procs[proc].life, input });
    }

    /// P5: only an accident leaves anything to repair.
    pub(crate) fn check_repairs(&mut self, host: usize, committed: &Committed) {
        for (_, outcome) in &committed.outcomes {
            if let WriteOutcome::Repaired(gained @ 1..) = outcome {
                self.counts.repaired += gained;
                let what = format!("host {host} lacked {gained} requests whose entries it held");
                self.judge(Err(Violation { promise: Guarantee::P5, what }));
            }
        }
    }

    /// Whether the cluster has recovered from all faults.
    pub(crate) fn is_whole(&self) -> Verdict {
        match self.history.on_moment(&self.moment()) {
            Err(Violation { promise: Guarantee::P5, what }) if self.rollbacks.is_forked => unhealed(what),
            Err(breach) if self.rollbacks.excuses(breach.promise) => Ok(()),
            verdict => verdict,
        }
    }

    /// P13: digests and counts are those of the rows, and no write that still had a copy is lost.
    pub(crate) fn check_survivors(&mut self) {
        if !self.rollbacks.is_forked {
            return;
        }
        if let Some(host) =
            self.disks.iter().position(|disk| digest_of(&disk.tables) != service::store_state(&disk.tables).digest)
        {
            self.judge(unhealed(format!("the digest of host {host} is not that of its rows")));
        }
        self.judge(self.recount().or_else(|breach| unhealed(breach.what)));
        let logged: BTreeSet<_> = self.disks.iter().flat_map(|disk| &disk.logged).collect();
        if let Some(entry) = faults::first_unmerged(self.disks[0].tables.clone(), logged) {
            self.judge(unhealed(format!("all hosts have lost {entry}")));
        }
    }
}
