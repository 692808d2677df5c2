//! The search for a seed in which the checker detects a *mutant*, a known bug that is reintroduced on purpose.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::{Failure, Mutant, Options, run};

impl Mutant {
    /// The first of these seeds in which the checker reports a failure. A run that panics detects nothing: the panic may be
    /// a bug of the simulator.
    pub fn hunt(self, seeds: impl Iterator<Item = u64>) -> Option<(u64, Failure)> {
        first_failure(seeds, |seed| run(Options { mutant: Some(self), ..Options::new(seed) }).failure)
    }
}

fn first_failure<T>(mut seeds: impl Iterator<Item = u64>, run: impl Fn(u64) -> Option<T>) -> Option<(u64, T)> {
    seeds.find_map(|seed| Some((seed, catch_unwind(AssertUnwindSafe(|| run(seed))).ok()??)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_detects_no_mutant() {
        let run = |seed| if seed == 0 { panic!("a bug of the simulator") } else { (seed == 2).then_some("failure") };
        assert_eq!(first_failure(0..2, run), None);
        assert_eq!(first_failure(0..3, run), Some((2, "failure")));
    }
}
