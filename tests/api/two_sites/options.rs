//! What a run consists of, its random numbers and its trace.

use std::fmt::{Debug, Display, Write as _};
use std::str::FromStr;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};

/// The value of `GAGGLE_SITES_NAME`.
pub(super) fn variable<T: FromStr<Err: Debug>>(name: &str, default: T) -> T {
    std::env::var(format!("GAGGLE_SITES_{name}")).map_or(default, |text| text.parse().expect(name))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    /// A request takes seconds.
    Delay,
    /// A delivery arrives again later, or its response is lost.
    Repeat,
    /// A delivery gets an error from a proxy.
    Refuse,
    /// A fetch gets 404 or 503.
    Fetch,
    /// An actor or a public post is served as it was first fetched within three minutes, as by Mastodon.
    Cache,
    /// A host is cut off from the others of its site.
    Partition,
    /// A site blocks the other's domain.
    Block,
}

#[derive(Debug)]
pub(super) struct Options {
    pub(super) steps: usize,
    /// The longest pause between two acts.
    pub(super) pause_ms: usize,
    /// How long the sites may take to agree.
    pub(super) settle_ms: usize,
    /// How long each host runs before the next one does.
    pub(super) tick_ms: usize,
    /// Whether users only follow, block, lock and like, after the first post.
    pub(super) only_toggles: bool,
    pub(super) hosts: [usize; 2],
    pub(super) faults: Vec<Fault>,
}

impl Options {
    /// By default half of the seeds have partitions, half of those on both sites. Half have a domain block, which excuses
    /// the loss of posts. In half, users only change toggles, so that many acts on one thing meet.
    pub(super) fn of(seed: u64) -> Self {
        use Fault::{Block, Cache, Delay, Fetch, Partition, Refuse, Repeat};
        let more = ["", ",partition", ",block", ",partition,block"][usize::try_from(seed % 4).unwrap()];
        let parse = |name: &str| {
            let mut all = [Delay, Repeat, Refuse, Fetch, Cache, Partition, Block].into_iter();
            all.find(|fault| format!("{fault:?}").eq_ignore_ascii_case(name)).expect("an unknown kind of fault")
        };
        let names = variable("FAULTS", format!("delay,repeat,refuse,fetch,cache{more}"));
        let faults = Vec::from_iter(names.split_terminator(',').map(parse));
        let is_split = faults.contains(&Partition);
        let bit = |bit: u64| seed & bit != 0;
        let hosts = [("HOSTS_A", 2 + usize::from(bit(32) && bit(64))), ("HOSTS_B", 1 + usize::from(bit(4) != bit(2)))]
            .map(|(name, count)| variable(name, if is_split { count } else { 1 }));
        Self {
            steps: variable("STEPS", 30),
            pause_ms: variable("PAUSE_MS", 500),
            settle_ms: variable("SETTLE_MS", 90_000),
            tick_ms: variable("TICK_MS", 20),
            only_toggles: variable("ONLY_TOGGLES", bit(8) != bit(2)),
            hosts,
            faults,
        }
    }
}

pub(super) struct Dice(ChaCha8Rng);

impl Dice {
    pub(super) fn new(seed: u64) -> Self {
        Self(ChaCha8Rng::seed_from_u64(seed))
    }

    pub(super) fn below(&mut self, limit: usize) -> usize {
        usize::try_from(self.0.next_u32()).unwrap() % limit.max(1)
    }

    pub(super) fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }
}

/// The virtual time, and what has happened so far.
#[derive(Default)]
pub(super) struct Trace {
    pub(super) now_ms: usize,
    lines: String,
    /// URIs with their short names. One may start with an earlier one.
    pub(super) names: Vec<(String, String)>,
}

impl Trace {
    pub(super) fn note(&mut self, line: impl Display) {
        writeln!(self.lines, "{:>6} {line}", self.now_ms).unwrap();
    }

    pub(super) fn text(&self) -> String {
        self.names.iter().rev().fold(self.lines.clone(), |text, (uri, name)| text.replace(uri, name))
    }
}
