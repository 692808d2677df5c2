//! Rolling upgrades: an operator restarts one process after the other with the current release.
//!
//! Without one, a process is upgraded only by chance when it restarts, and few clusters that begin at the last release reach
//! the current version. Members can write some posts only then.

use super::dice::SeededRng;
use super::faults::{Fault, Kind};
use super::world::{State, World};
use super::{Options, shape};

/// The random stream that plans the upgrade.
const UPGRADE: u64 = 1 << 37;

/// Its restarts are numbered from here, after the other faults and the drains.
const NUMBERED_FROM: usize = 2_000;

/// Plans one restart for each of `procs` processes. Most runs with members that begin at an older version do so.
pub(crate) fn draw(options: &Options, procs: usize) -> Vec<Fault> {
    let mut dice = SeededRng::of(options.seed, UPGRADE);
    let is_old = shape::first_version(options) < gaggle_engine::wire::VERSION;
    if !is_old || shape::members(options) == 0 || dice.chance(250) {
        return Vec::new();
    }
    let mut at = dice.between(500_000, 2_500_000);
    let restarts = (0..procs).map(|proc| {
        at += dice.between(50_000, 300_000);
        Fault { index: NUMBERED_FROM + proc, at, kind: Kind::Upgrade(proc) }
    });
    let is_wanted = |fault: &Fault| options.faults.as_ref().is_none_or(|only| only.contains(&fault.index));
    restarts.filter(|fault| fault.at < options.faults_until && is_wanted(fault)).collect()
}

impl World {
    /// Installs the current release for a process, and restarts it.
    pub(crate) fn upgrade(&mut self, proc: usize, dice: &mut SeededRng) {
        self.procs[proc].is_upgraded = true;
        if self.procs[proc].state != State::Dead {
            self.leave(proc, dice.between(200_000, 600_000));
        }
    }
}
