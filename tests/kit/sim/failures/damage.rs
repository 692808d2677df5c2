//! Damaged stores: the simulator plays the runtime's part of the repair, with the engine's decisions.
//!
//! The damage crashes the host, and may make the newest entries of its log unreadable. Every readable entry must be on all
//! hosts in the end (P13). Like a lost disk, it hits only one host of a cluster ([`super::losses`]).
//!
//! A damaged store must serve nobody until it is refilled.
//!
//! A repair moves from [`Damage::Found`] to [`Damage::SetAside`] once the engine decides that peers can refill the
//! store. An empty store then catches up to a target, and finally commits the entries salvaged from the old one.

use gaggle_base::id::VersionVector;
use gaggle_engine::mesh::damage::{self, Condition, DamagedStore, Upkeep};
use gaggle_engine::mesh::io::Input;
use gaggle_engine::service;
use gaggle_engine::service::salvage::Salvage;
use gaggle_engine::wire::client::{Response, ServerFrame};
use gaggle_engine::wire::files::Replica;

use crate::sim::dice::SeededRng;
use crate::sim::faults::{Fault, Kind, Undo};
use crate::sim::history::{Guarantee, Verdict, Violation};
use crate::sim::world::{State, World};
use crate::sim::{Mutant, Options, Scenario};

/// The random stream that plans the damage.
const DAMAGE: u64 = 1 << 43;
/// The fault's index, for `--faults`.
const INDEX: usize = 13_000;
/// The pause between two steps of a repair, in microseconds.
const STEP: u64 = 50_000;

/// The state of a repair.
#[derive(Debug)]
pub(crate) enum Damage {
    /// The store is in place, and this many of its newest entries cannot be read.
    Found { unreadable: usize },
    /// It was set aside. `target` is what the new store must hold before it serves.
    SetAside { target: Option<VersionVector>, salvage: Salvage },
}

/// Draws the damage of a run. One in five has some.
pub(crate) fn draw(options: &Options) -> Option<Fault> {
    let mut dice = SeededRng::of(options.seed, DAMAGE);
    let at = dice.between(1_500_000, 7_000_000);
    let is_drawn = options
        .mutant
        .map_or_else(|| dice.chance(200), |mutant| matches!(mutant, Mutant::NoSalvage | Mutant::NoRefillGate));
    let is_wanted = options.faults.as_ref().is_none_or(|only| only.contains(&INDEX)) && at < options.faults_until;
    (is_drawn && is_wanted && options.scenario == Scenario::Drawn).then_some(Fault {
        index: INDEX,
        at,
        kind: Kind::Damage,
    })
}

impl World {
    pub(crate) fn damage_store(&mut self, dice: &mut SeededRng) {
        self.damage = Some(Damage::Found { unreadable: if dice.chance(300) { dice.index(5) } else { 0 } });
        self.kill_host(self.history.losses.host);
        self.continue_repair();
    }

    /// Takes one step of the repair, and schedules the next unless it is complete.
    pub(crate) fn continue_repair(&mut self) {
        let host = self.history.losses.host;
        let held = self.disks[host].vector();
        let peers = self.replicas_seen_by(host);
        let is_salvaging = self.is_salvaging(host);
        let upkeep = match &mut self.damage {
            None => return self.notify_host(host, &Upkeep::Refilled),
            Some(Damage::Found { unreadable }) => {
                let unreadable = *unreadable;
                self.try_set_aside(host, unreadable, &peers);
                None
            }
            Some(Damage::SetAside { target: target @ Some(_), .. }) => {
                target.take_if(|target| damage::is_refilled(&held, target, &peers)).map(|_| Upkeep::Salvaging)
            }
            Some(Damage::SetAside { .. }) if !is_salvaging => return self.notify_host(host, &Upkeep::Refilled),
            Some(Damage::SetAside { salvage, .. }) => Some(Upkeep::Salvaged(salvage.writes(&held))),
        };
        upkeep.iter().for_each(|upkeep| self.notify_host(host, upkeep));
        self.undo_after(STEP, Undo::Repair);
    }

    fn try_set_aside(&mut self, host: usize, unreadable: usize, peers: &[Replica]) {
        let condition = Condition::Unreadable;
        let held = self.disks[host].vector();
        let store = DamagedStore { condition, held, bytes: 0, free_bytes: u64::MAX, earlier: 0 };
        let decision = damage::decide(&store, peers, |held| self.salvage(host, held, unreadable));
        // The checker assumes a healthy cluster after the faults, so the store is not replaced then.
        let Some(refill) = decision.ok().filter(|_| self.faults.active) else { return };
        // Killing the host may make a commit in progress durable, so the salvage is read again afterwards.
        self.kill_host(host);
        let salvage = self.salvage(host, &refill.target, unreadable);
        self.note(|| format!("host {host} sets its store aside: {refill:?}, salvaged {:?}", salvage.vector()));
        self.lose_disk();
        self.damage = Some(Damage::SetAside { target: Some(refill.target), salvage });
    }

    /// The readable entries of a host beyond a vector; none if its log no longer reaches back that far.
    fn salvage(&self, host: usize, held: &VersionVector, unreadable: usize) -> Salvage {
        let after: Vec<_> = self.disks[host].vector().iter().map(|(origin, _)| (origin, held.get(origin))).collect();
        let read = service::read_log(&self.disks[host].tables, &after, usize::MAX);
        let mut salvage = Salvage::beyond(held);
        let entries = read.batches.iter().filter(|_| read.cut.is_empty()).flat_map(|batch| &batch.entries);
        entries.rev().skip(unreadable).for_each(|entry| salvage.add(entry));
        salvage
    }

    fn replicas_seen_by(&self, host: usize) -> Vec<Replica> {
        let responds = |other: &usize| {
            let is_cut = self.faults.cut.contains(&(host, *other)) || self.faults.cut.contains(&(*other, host));
            *other != host
                && !is_cut
                && self.procs.iter().any(|proc| proc.host == *other && proc.state == State::Running)
        };
        let states = (0..self.disks.len()).filter(responds).filter_map(|other| self.disks[other].store_state.as_ref());
        states
            .map(|state| Replica { held: state.vector.clone(), is_intact: state.snapshot.is_none(), is_unfilled: None })
            .collect()
    }

    fn notify_host(&mut self, host: usize, upkeep: &Upkeep) {
        for proc in 0..self.procs.len() {
            if self.procs[proc].host == host {
                self.reach(proc, self.procs[proc].life, Input::Upkeep(upkeep.clone()));
            }
        }
    }

    /// A process that starts finds out whether its store is being refilled.
    pub(crate) fn announce_refill(&mut self, proc: usize) {
        if self.is_refilling(proc) && !self.is(Mutant::NoRefillGate) {
            self.reach(proc, self.procs[proc].life, Input::Upkeep(Upkeep::Refilling));
        } else if self.is_salvaging(self.procs[proc].host) {
            self.reach(proc, self.procs[proc].life, Input::Upkeep(Upkeep::Salvaging));
        }
    }

    fn is_salvaging(&self, host: usize) -> bool {
        let Some(Damage::SetAside { salvage, .. }) = &self.damage else { return false };
        host == self.history.losses.host
            && !self.disks[host].vector().covers(&salvage.vector())
            && !self.is(Mutant::NoSalvage)
    }

    fn is_refilling(&self, proc: usize) -> bool {
        matches!(self.damage, Some(Damage::SetAside { target: Some(_), .. }))
            && self.procs[proc].host == self.history.losses.host
    }

    /// P13: a store that is being refilled serves nobody.
    pub(crate) fn check_refill_gate(&self, proc: usize, frame: &ServerFrame) -> Verdict {
        let serves =
            matches!(frame, ServerFrame::Response { result: Ok(Response::Written(_) | Response::Queried(_)), .. });
        if serves && self.is_refilling(proc) {
            let what = format!("{} responds before its store is refilled: {frame:?}", self.procs[proc].id);
            return Err(Violation { promise: Guarantee::P13, what });
        }
        Ok(())
    }

    /// P13: every host holds what could be read from the damaged store.
    pub(crate) fn check_salvage(&self) -> Verdict {
        let Some(Damage::SetAside { salvage, .. }) = &self.damage else { return Ok(()) };
        let readable = salvage.vector();
        match self.disks.iter().position(|disk| !disk.vector().covers(&readable)) {
            Some(host) => {
                let what = format!("host {host} lacks {readable:?}, which a damaged store still had");
                Err(Violation { promise: Guarantee::P13, what })
            }
            None => Ok(()),
        }
    }
}
