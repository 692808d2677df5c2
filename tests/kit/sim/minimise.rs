//! Shrinks a failing run by delta debugging over its faults, its users and its length.
//!
//! Each round removes whole kinds of fault, then single faults, then users, and finally shortens the run. Rounds repeat
//! until one removes nothing. A smaller run is accepted only if it fails with the same [`FailureKind`].
//!
//! Each fault and each user has its own random stream ([`super::dice`]), so those that remain keep their times and
//! random choices. The network and the disks draw their delays on demand, however. A smaller run is therefore a new
//! run, whose events are not a subset of the original's.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;

use super::faults::{Fault, Kind};
use super::history::Guarantee;
use super::world::World;
use super::{Options, run};

/// The part of a failure that must stay the same while a run shrinks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    Broke(Guarantee),
    /// The run panicked, for example on an assertion of the node. Only a build that unwinds can report this.
    Panicked,
}

/// Runs a simulation and returns how it failed, or `None` if it passed.
pub fn manner(options: &Options) -> Option<FailureKind> {
    match std::panic::catch_unwind(AssertUnwindSafe(|| run(options.clone()))) {
        Ok(outcome) => outcome.failure.map(|failure| FailureKind::Broke(failure.breach.promise)),
        Err(_) => Some(FailureKind::Panicked),
    }
}

/// The planned faults and the active users of a run, without running it.
pub fn plan(options: &Options) -> (Vec<Fault>, Vec<usize>) {
    let world = World::new(options.clone());
    let people = 0..world.people.len();
    let come = people.filter(|person| options.who.as_ref().is_none_or(|only| only.contains(person)));
    (world.faults.plan.iter().copied().collect(), come.collect())
}

/// A run that cannot be made smaller by one step.
#[derive(Debug)]
pub struct Minimised {
    pub options: Options,
    pub manner: FailureKind,
    /// How many runs it took.
    pub runs: usize,
}

/// Shrinks a run while it keeps failing in the same way. Returns `None` if the run passes.
pub fn minimise(options: Options) -> Option<Minimised> {
    let manner = manner(&options)?;
    let mut smaller = Minimised { options, manner, runs: 1 };
    loop {
        let before = smaller.size();
        smaller.drop_kinds();
        smaller.drop_faults();
        smaller.drop_people();
        smaller.shorten();
        if smaller.size() == before {
            return Some(smaller);
        }
    }
}

/// The granularity of a run's length, in microseconds.
const STEP: u64 = 500_000;

impl Minimised {
    fn size(&self) -> (usize, usize, u64) {
        let (faults, people) = plan(&self.options);
        (faults.len(), people.len(), self.options.calls_until)
    }

    /// Runs a candidate, and adopts it if it fails in the same way. Returns whether it did.
    fn try_candidate(&mut self, options: Options) -> bool {
        self.runs += 1;
        let same = manner(&options) == Some(self.manner);
        if same {
            self.options = options;
        }
        same
    }

    fn drop_kinds(&mut self) {
        let (faults, _) = plan(&self.options);
        let mut kinds: Vec<Kind> = Vec::new();
        for fault in &faults {
            if !kinds.contains(&fault.kind) {
                kinds.push(fault.kind);
            }
        }
        reduce(&kinds, |kept| {
            let faults = faults.iter().filter(|fault| kept.contains(&fault.kind)).map(|fault| fault.index);
            self.try_candidate(Options { faults: Some(faults.collect()), ..self.options.clone() })
        });
    }

    fn drop_faults(&mut self) {
        let faults: Vec<usize> = plan(&self.options).0.iter().map(|fault| fault.index).collect();
        reduce(&faults, |kept| {
            self.try_candidate(Options { faults: Some(kept.iter().copied().collect()), ..self.options.clone() })
        });
    }

    fn drop_people(&mut self) {
        let people = plan(&self.options).1;
        reduce(&people, |kept| {
            let who: BTreeSet<usize> = kept.iter().copied().collect();
            self.try_candidate(Options { who: Some(who), ..self.options.clone() })
        });
    }

    /// Bisects for the earliest end at which the run still fails.
    fn shorten(&mut self) {
        let mut fine = 0;
        let mut fails = self.options.calls_until.div_ceil(STEP);
        while fine + 1 < fails {
            let middle = fine.midpoint(fails);
            if self.try_candidate(self.options.clone().until(middle * STEP)) {
                fails = middle;
            } else {
                fine = middle;
            }
        }
    }
}

/// Removes ever smaller chunks of `items` while `fails` holds for the rest. This is the ddmin algorithm, testing only
/// complements. The result is 1-minimal: `fails` is false without any single one of its items.
fn reduce<T: Clone>(items: &[T], mut fails: impl FnMut(&[T]) -> bool) -> Vec<T> {
    let mut items = items.to_vec();
    let mut parts = 2;
    while !items.is_empty() {
        parts = parts.min(items.len());
        let size = items.len().div_ceil(parts);
        let without = |at: usize| [&items[..at], &items[(at + size).min(items.len())..]].concat();
        let smaller = (0..items.len()).step_by(size).map(without).find(|kept| fails(kept));
        match smaller {
            Some(kept) => {
                items = kept;
                parts = 2.max(parts - 1);
            }
            None if size == 1 => break,
            None => parts *= 2,
        }
    }
    items
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::Mutant;

    #[test]
    fn reduce_keeps_exactly_the_needed_items() {
        let items: Vec<u32> = (0..100).collect();
        for needed in [&[] as &[u32], &[0], &[99], &[3, 4, 50], &[0, 25, 50, 75, 99]] {
            let mut asked = 0;
            let kept = reduce(&items, |kept| {
                asked += 1;
                needed.iter().all(|item| kept.contains(item))
            });
            assert_eq!(kept, needed);
            assert!(asked < 150, "{needed:?} took {asked}");
        }
    }

    /// Any two of three items cause the failure, so the order of removal decides which two remain.
    #[test]
    fn reduce_leaves_no_removable_item() {
        let fails = |kept: &[u32]| kept.iter().filter(|item| [1, 5, 9].contains(item)).count() >= 2;
        let kept = reduce(&(0..10).collect::<Vec<u32>>(), fails);
        assert_eq!(kept.len(), 2);
        assert!(fails(&kept));
    }

    /// The exact number of remaining faults is not asserted, because every change of the node changes the runs.
    #[test]
    fn a_failing_seed_shrinks_to_fewer_faults_and_replays() {
        const FAULTS_DRAWN: usize = 8;
        for mutant in [Mutant::NoFence, Mutant::FenceOutside, Mutant::NoCausalGate] {
            let options = |seed: u64| Options { mutant: Some(mutant), ..Options::new(seed) };
            let drew_more = |options: &Options| plan(options).0.len() >= FAULTS_DRAWN;
            let failing = (0..200).map(options).find(|options| drew_more(options) && manner(options).is_some());
            let failing = failing.unwrap();
            let found = minimise(failing.clone()).unwrap();
            assert_eq!(manner(&failing), Some(found.manner), "{mutant:?}");
            assert_eq!(manner(&found.options), Some(found.manner), "{mutant:?}");
            let (faults, _) = plan(&found.options);
            let drawn = plan(&failing).0;
            println!("{mutant:?}: {} of {} faults", faults.len(), drawn.len());
            assert!(faults.len() < drawn.len(), "{mutant:?}: {faults:?}");
            let kept = drawn.into_iter().filter(|fault| faults.contains(fault)).count();
            assert_eq!(kept, faults.len(), "{mutant:?}: what is left is not as it was drawn");
            assert_eq!(run(found.options.clone()), run(found.options), "{mutant:?}");
        }
    }
}
