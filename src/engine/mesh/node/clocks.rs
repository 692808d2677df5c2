//! The node's part in correcting dates.

use super::Node;
use crate::mesh::io::Outputs;
use gaggle_base::time::Now;

impl Node {
    /// As the primary, asks the store to correct dates that may lie in the future. This needs a time on which most
    /// hosts agree, because one host cannot know that its own clock is right.
    pub(super) fn correct_dates(&mut self, now: Now, out: &mut Outputs) {
        if let Some(primary) = self.serving.settled_primary()
            && let Some(time) = self.clock_error.agreed_time(now)
            && self.correction_checks.take_due(now.mono, time, primary.store_state())
        {
            primary.correct_clock(time, out);
        }
    }
}
