//! Clocks that are wrong by minutes or days for a while, and the check that dates recover (P13).

use crate::sim::history::{Guarantee, Violation};
use gaggle_base::limits;
use gaggle_base::time::micros;
use gaggle_base::topology::PostsKept;
use gaggle_engine::service::{Write, WriteId, store_state};
use gaggle_engine::social::tables::schema::Entry;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;

use crate::sim::dice::SeededRng;
use crate::sim::faults::Undo;
use crate::sim::world::World;
use crate::sim::{LOOK_EVERY, Mutant};
use gaggle_engine::social::tables::calendar;

/// The sizes of leaps, in minutes. After a week, hosts would rightly reject the users' request ids.
const LEAPS: [i64; 5] = [-3 * 1_440, -60, 10, 600, 5 * 1_440];
/// How long a correction may take once all clocks are right, in microseconds.
const CORRECTED_WITHIN: u64 = 30_000_000;
/// Clocks that count as right are still off by seconds.
const SKEW: u64 = 10_000_000;

impl World {
    /// Sets the clock of a host wrong, and often those of others too, because a majority ignores a single one.
    pub(crate) fn leap(&mut self, first: usize, dice: &mut SeededRng) {
        let minutes = LEAPS[dice.index(LEAPS.len())];
        for host in 0..self.disks.len() {
            if host == first || dice.chance(400) {
                self.clocks[host].jump(minutes * 60_000_000);
                self.note(|| format!("host {host}'s clocks are set {minutes} minutes ahead"));
                self.undo_after(dice.between(300_000, 3_000_000), Undo::SetClock { host });
            }
        }
    }

    /// Under [`Mutant::NoClockCorrection`], replaces each clock correction with a write that does nothing.
    pub(crate) fn with_clock_mutant(&self, mut writes: Vec<(WriteId, Write)>) -> Vec<(WriteId, Write)> {
        for (_, write) in &mut writes {
            if self.is(Mutant::NoClockCorrection) && matches!(write, Write::CorrectClock(_)) {
                *write = Write::Truncate(Default::default());
            }
        }
        writes
    }

    /// Notes an entry by which retention deletes a misdated post, which no trim can reach.
    pub(crate) fn note_expiry(&mut self, entry: &Entry) {
        if self.topology.posts != PostsKept::default()
            && let Entry { request, payload: Payload::Revision(revision), .. } = entry
            && request.as_str() == "expired-by-retention"
        {
            self.history.deleted.insert(revision.post.request.clone());
        }
    }

    /// Runs until no host would date a new post in the future.
    pub(crate) fn check_dates(&mut self) {
        let deadline = self.clock + CORRECTED_WITHIN;
        while let Some(host) = (0..self.disks.len()).find(|host| self.failure.is_none() && self.is_misdated(*host)) {
            if self.clock >= deadline {
                let what = format!("host {host} still dates new posts in the future");
                return self.judge(Err(Violation { promise: Guarantee::P13, what }));
            }
            let until = self.clock + LOOK_EVERY;
            while self.step(until) {}
        }
    }

    fn is_misdated(&self, host: usize) -> bool {
        let rows = &self.disks[host].tables;
        let state = store_state(rows);
        let now = crate::sim::clock::Clocks::default().wall(self.clock);
        state.version >= 10 && calendar::load(rows).date(state.hlc).0 > now.0 + micros(limits::DATE_LEAD_MAX) + SKEW
    }
}

/// Whether an entry corrects dates. The history's model has no such entries.
pub(crate) fn is_correction(entry: &Entry) -> bool {
    matches!(&entry.payload, Payload::Record(record) if record.collection == Collection::ClockCorrection)
}
