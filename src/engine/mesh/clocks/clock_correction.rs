//! Decides when a primary asks the store to check for dates in the future (see `social::dates`).
//!
//! The primary sees only that the newest timestamp is ahead of the clock, and that stays so after a correction. So it
//! repeats the check at an interval, and at once if timestamps jump.

use std::time::Duration;

use crate::mesh::io::{Output, Outputs};
use crate::replica::meta::StoreState;
use crate::service::{WriteId, WriteOutcome};
use crate::wire::events::{Event, EventKind};
use gaggle_base::limits;
use gaggle_base::time::{Instant, Wall, micros};

const INTERVAL: Duration = Duration::from_secs(5);
/// Corrected timestamps take a minute to advance so far.
const JUMP: Duration = Duration::from_millis(250);

/// When the last check ran, and the wall time of the newest timestamp at that moment.
#[derive(Debug, Default)]
pub(crate) struct CorrectionChecks(Option<(Instant, Wall)>);

impl CorrectionChecks {
    /// Whether to check now. Most hosts must agree on `time`.
    pub(crate) fn take_due(&mut self, now: Instant, time: Wall, store: &StoreState) -> bool {
        let newest = store.hlc.wall();
        let is_ahead = newest.0.saturating_sub(time.0) > micros(limits::DATE_LEAD_MAX);
        let is_stale =
            self.0.is_none_or(|(at, checked)| now.since(at) >= INTERVAL || newest.0.abs_diff(checked.0) > micros(JUMP));
        let is_due = is_ahead && is_stale;
        if is_due {
            self.0 = Some((now, newest));
        }
        is_due
    }
}

/// Records an event for each correction of a commit.
pub(crate) fn record_events(outcomes: &[(WriteId, WriteOutcome)], out: &mut Outputs) {
    for (_, outcome) in outcomes {
        if let WriteOutcome::ClockCorrected(lead) = outcome {
            let lead = jiff::SignedDuration::from_secs(i64::try_from(lead.as_secs()).unwrap_or(i64::MAX));
            let found = format!("the newest write is dated {lead:#} ahead of most clocks");
            out.push(Output::Record(Event::new(EventKind::Clock, found, "dates follow those clocks again")));
        }
    }
}
