//! Runs each seed in a process of its own, in which a preloaded library fixes the date and the kernel's random bytes.
//!
//! Keys, ids, QUIC and the order of `select!` all draw on those. So a seed replays exactly, and the product needs no
//! hook through which its randomness could be weakened.

use std::process::Command;

use gaggle_federation::signature::SigningKey;
use gaggle_testkit::processes::preload::Preload;

/// Set in a child process, to its seed.
const CHILD: &str = "GAGGLE_SITES_CHILD";
/// The file with the key of every site. The parent generates one for all children, because that takes longer than a run.
/// No choice depends on its bytes.
const KEY: &str = "GAGGLE_SITES_KEY";

/// The key that this child's sites use.
pub(super) fn site_key() -> Vec<u8> {
    std::fs::read(std::env::var(KEY).unwrap()).unwrap()
}

/// The seed that this process must simulate, if it is a child.
pub(super) fn own_seed() -> Option<u64> {
    Some(std::env::var(CHILD).ok()?.parse().unwrap())
}

/// How a child has ended.
pub(super) struct Run {
    pub(super) has_passed: bool,
    /// What it wrote to standard error.
    pub(super) report: String,
}

pub(super) struct Replay(Preload);

impl Replay {
    pub(super) fn build() -> Self {
        let preload = Preload::build(include_str!("replay.c"));
        std::fs::write(preload.folder().join(KEY), SigningKey::generate().unwrap()).unwrap();
        Self(preload)
    }

    /// Runs the test with this name as a child.
    pub(super) fn run(&self, test: &str, seed: u64) -> Run {
        let mut child = Command::new(std::env::current_exe().unwrap());
        child.args([test, "--exact", "--nocapture"]).env("LD_PRELOAD", self.0.library()).env(CHILD, seed.to_string());
        let output = child.env(KEY, self.0.folder().join(KEY)).output().unwrap();
        let report = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!report.is_empty(), "there is no test {test}");
        Run { has_passed: output.status.success(), report }
    }
}
