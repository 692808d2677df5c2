//! The load of a run: how fast users call, how long commits take, how packet loss affects streams, and whether calls
//! continue after the faults.
//!
//! An idle cluster can hide bugs, because it reopens any replication stream that stays silent. Some runs therefore
//! check recovery while users keep calling. The load has its own random stream, so it does not change a seed's other
//! choices.

use super::dice::SeededRng;
use super::world::World;
use super::{LOOK_EVERY, Options, Scenario, WHOLE_WITHIN, seconds};

/// How fast users call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    Calm,
    /// During this burst, users hardly pause between calls, and most calls are posts.
    Busy {
        from: u64,
        until: u64,
    },
}

/// What loss between hosts does to a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Streams {
    Smooth,
    /// A lost packet is retransmitted later, and delays all that follows it (head-of-line blocking).
    Stalling,
}

/// The load of one run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Load {
    pub(crate) pace: Pace,
    pub(crate) streams: Streams,
    /// Bounds of the time that a commit takes, in microseconds.
    pub(crate) commit: (u64, u64),
    /// The minimum time for which users keep calling after the faults, in microseconds; 0 skips that phase.
    pub(crate) after_faults: u64,
    /// The most posts of all users together. The checker looks for each of them, so they must fit in one response.
    pub(crate) posts_max: usize,
}

/// The random stream that chooses the load.
const LOAD: u64 = 1 << 33;

/// The bounds of a user's pause between calls after the faults, in microseconds. No host is then silent for a second.
const THINK_TIME: (u64, u64) = (30_000, 150_000);

/// The time within which an entry must reach all hosts once each duty has one holder. It is well below
/// [`gaggle_base::limits::REPLICATION_STALL`], after which a sender reopens its stream, so reopening cannot hide a bug.
const SPREADS_WITHIN: u64 = 4_000_000;

impl Load {
    /// The baseline: no burst, fast disks, loss that affects only datagrams, and no extra calls after the faults.
    const CALM: Self =
        Self { pace: Pace::Calm, streams: Streams::Smooth, commit: (200, 1_000), after_faults: 0, posts_max: 400 };

    pub(crate) fn draw(options: &Options) -> Self {
        let mut dice = SeededRng::of(options.seed, LOAD);
        if options.scenario == Scenario::Week {
            return Self::CALM;
        }
        let from = dice.between(500_000, options.faults_until);
        let until = from + dice.between(300_000, 1_500_000);
        let pace = if dice.chance(80) { Pace::Busy { from, until } } else { Pace::Calm };
        let streams = if dice.chance(300) { Streams::Stalling } else { Streams::Smooth };
        let slowest = dice.between(2_000, 40_000);
        let commit = if dice.chance(250) { (slowest / 4, slowest) } else { Self::CALM.commit };
        let longest = dice.between(500_000, 4_000_000);
        let after_faults = if dice.chance(400) { longest } else { 0 };
        Self { pace, streams, commit, after_faults, ..Self::CALM }
    }

    pub(crate) fn is_busy(&self, clock: u64) -> bool {
        matches!(self.pace, Pace::Busy { from, until } if (from..until).contains(&clock))
    }
}

impl World {
    /// Checks liveness under load after the faults. It repeatedly marks the pending calls and the entries that any host
    /// holds. Within a bound, those calls must complete and those entries must reach every host.
    pub(crate) fn check_progress_under_load(&mut self) {
        // No bound holds between continents, where a log may be truncated faster than it is sent.
        if self.load.after_faults == 0 || self.faults.distance > 0 || self.failure.is_some() {
            return;
        }
        for person in &mut self.people {
            person.think_micros = person.dice.between(THINK_TIME.0, THINK_TIME.1);
        }
        self.note(|| "people go on".to_owned());
        self.calls_until = u64::MAX;
        let begun = self.clock;
        let mut sound_at = None;
        let mut mark = self.moment().mark();
        let mut marked_at = begun;
        loop {
            let until = self.clock + LOOK_EVERY;
            while self.step(until) {}
            if self.failure.is_some() {
                return;
            }
            let moment = self.moment();
            let (verdict, since, within) = match moment.check_duties() {
                Err(breach) => {
                    sound_at = None;
                    self.history.sound_since = None;
                    (Err(breach), begun, WHOLE_WITHIN)
                }
                Ok(()) => {
                    let sound_at: u64 = *sound_at.get_or_insert(self.clock);
                    (moment.fulfils(&mark), sound_at.max(marked_at), SPREADS_WITHIN)
                }
            };
            match verdict {
                Ok(()) if self.clock >= begun + self.load.after_faults => break,
                Ok(()) => {
                    (mark, marked_at) = (moment.mark(), self.clock);
                    self.history.sound_since.get_or_insert(self.clock);
                }
                Err(mut breach) if self.clock >= since + within || self.clock >= begun + 2 * WHOLE_WITHIN => {
                    breach.what = format!("{} under load: {}", seconds(within), breach.what);
                    return self.judge(Err(breach));
                }
                Err(_) => {}
            }
        }
        self.calls_until = self.clock;
    }
}
