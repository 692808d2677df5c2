//! Drains: an operator moves a process's duties and clients to other processes.
//!
//! A drained process keeps running, and stays drained until it restarts ([`gaggle_engine::mesh::node`]). So the fault
//! includes one of three sequels: SIGTERM and a manual start, as during maintenance; a crash and a restart by the
//! supervisor; or nothing, so that the process may still be drained at the final checks.
//!
//! Drains have their own random stream and fault indexes, so they do not change the other faults that a seed plans.

use std::net::Ipv4Addr;

use gaggle_base::id::{ClientId, SessionToken};
use gaggle_engine::mesh::io::{Input, Rank};
use gaggle_engine::wire::client::{Request, RequestBody};
use gaggle_engine::wire::heartbeat::Duty;

use crate::sim::Options;
use crate::sim::dice::SeededRng;
use crate::sim::faults::{Fault, Kind, Undo};
use crate::sim::world::{Event, State, World};

const KINDS: &[Kind] = &[
    Kind::Drain,
    Kind::DrainHolder(Duty::Serve),
    Kind::DrainHolder(Duty::Relay),
    Kind::DrainHolder(Duty::Direct),
    Kind::DrainTwo,
];

/// The random stream that plans the drains.
const DRAINS: u64 = 1 << 34;

/// The index of the first drain. The number of ordinary faults depends on the run's length, but stays below this.
const NUMBERED_FROM: usize = 1_000;

/// What becomes of a drained process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    /// It gets SIGTERM, and an operator starts it again after this many microseconds.
    Leaves { returns_after: u64 },
    /// It crashes, and its supervisor restarts it.
    Dies,
}

/// Draws the drains of a run, and their kinds.
pub(crate) fn draw(options: &Options) -> (Vec<Kind>, Vec<Fault>) {
    let mut dice = SeededRng::of(options.seed, DRAINS);
    let needed = options.mutant.is_some_and(|mutant| mutant.needs().iter().any(|kind| KINDS.contains(kind)));
    // A run with a mutant has drains only if the mutant needs them.
    let share = match options.mutant {
        None => 300,
        Some(_) if needed => 1_000,
        Some(_) => 0,
    };
    if !dice.chance(share) {
        return (Vec::new(), Vec::new());
    }
    let share = dice.between(300, 1_000);
    let mut kinds: Vec<Kind> = KINDS.iter().filter(|_| dice.chance(share)).copied().collect();
    if kinds.is_empty() {
        kinds.push(Kind::Drain);
    }
    let mean = dice.between(300_000, 3_000_000);
    let mut at = dice.between(0, 3_000_000);
    let mut plan = Vec::new();
    for index in NUMBERED_FROM.. {
        let Some(kind) = dice.pick(&kinds).filter(|_| at < options.faults_until) else { break };
        if options.faults.as_ref().is_none_or(|only| only.contains(&index)) {
            plan.push(Fault { index, at, kind });
        }
        at += dice.between(mean / 10, mean * 2);
    }
    (kinds, plan)
}

impl World {
    /// Drains a process after a while, and plans its end.
    pub(crate) fn drain(&mut self, proc: usize, after: u64, dice: &mut SeededRng) {
        let life = self.procs[proc].life;
        self.after(after, Event::Drain { proc, life });
        let longest = if dice.chance(300) { 200_000 } else { 5_000_000 };
        let ends_after = after + dice.between(1_000, longest);
        let returns_after = dice.between(100_000, 4_000_000);
        let end = match dice.between(0, 10) {
            0..5 => End::Leaves { returns_after },
            5..8 => End::Dies,
            _ => return,
        };
        self.undo_after(ends_after, Undo::Drained { proc, life, end });
    }

    /// Drains two processes of one host. The second drain comes during or after the handover of the first one's duties.
    pub(crate) fn drain_two(&mut self, host: usize, dice: &mut SeededRng) {
        let running = |proc: &usize| self.procs[*proc].host == host && self.procs[*proc].state == State::Running;
        let mut running: Vec<usize> = (0..self.procs.len()).filter(running).collect();
        let soon = if dice.chance(500) { 5_000 } else { 1_500_000 };
        for after in [0, dice.between(0, soon)] {
            if running.is_empty() {
                return;
            }
            let proc = running.swap_remove(dice.index(running.len()));
            self.drain(proc, after, dice);
        }
    }

    /// An operator's command reaches a process.
    pub(crate) fn on_drain(&mut self, proc: usize, life: u32) {
        if !self.lives(proc, life) {
            return;
        }
        let process = self.procs[proc].id;
        self.note(|| format!("{process} is drained"));
        self.procs[proc].drained = true;
        let client = ClientId(self.fresh_id());
        let number = self.fresh_id();
        let request =
            Request { number, token: SessionToken::default(), key: None, body: RequestBody::Drain { process } };
        let opened = Input::ClientOpened { client, key: None, rank: Rank::Operator, addr: Ipv4Addr::LOCALHOST.into() };
        for input in [opened, Input::Client { client, request }, Input::ClientClosed { client }] {
            self.reach(proc, life, input);
        }
    }

    /// Ends a drained process, unless it has died since the drain.
    pub(crate) fn end_drained(&mut self, proc: usize, life: u32, end: End) {
        if !self.lives(proc, life) {
            return;
        }
        match end {
            End::Leaves { returns_after } => self.leave(proc, returns_after),
            End::Dies => self.kill(proc),
        }
    }
}
