//! The orderly shutdown of a process, and the drain that an operator requests.
//!
//! ```text
//! Running --SIGTERM--> Draining --writes finished--> Leaving --handed over, or no successor--> Gone
//! ```
//!
//! Both waits have a timeout. While `Draining`, a primary finishes the writes that it has begun, and holds new ones
//! back. An unfinished write could be retried at a host that lacks its entry, and a post would get a second id. The
//! process sends `Goodbye` only afterwards, so until then it can take over from a relay that is stopping too.
//!
//! An operator's drain is separate from these phases: the process gives up its duties and stays `Running`.

use std::time::Duration;

use super::Node;
use crate::mesh::io::{Output, Outputs};
use crate::mesh::primary::Primary;
use crate::wire::peer::PeerMessage;
use gaggle_base::limits;
use gaggle_base::time::{Instant, Now};

/// How long a stopping primary waits for its writes: for a commit, and then for the copies.
const DRAIN_WAIT: Duration = limits::ACK_WAIT.saturating_mul(2);
/// How long a leaving process waits for its successors.
const HANDOVER_WAIT: Duration = Duration::from_millis(400);

/// The stage of the process's shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Running,
    /// The process waits for its writes to be acknowledged.
    Draining {
        until: Instant,
    },
    /// The process has sent `Goodbye`, and waits for its successors.
    Leaving {
        until: Instant,
    },
    /// The node has emitted `Exit`.
    Gone,
}

impl Node {
    /// SIGTERM: finishes the writes in progress, hands the duties over and exits.
    pub(super) fn on_terminate(&mut self, now: Now) {
        if self.phase == Phase::Running {
            self.phase = Phase::Draining { until: now.mono + DRAIN_WAIT };
            if let Some(primary) = self.serving.primary_mut() {
                primary.hold_writes();
            }
        }
    }

    /// Starts the handover once no write is in progress.
    pub(super) fn leave_if_drained(&mut self, now: Now, out: &mut Outputs) {
        let Phase::Draining { until } = self.phase else { return };
        if now.mono >= until || !self.serving.primary().is_some_and(Primary::has_writes_in_progress) {
            self.phase = Phase::Leaving { until: now.mono + HANDOVER_WAIT };
            self.members.leave(self.config.me);
            self.send_to_candidates(&PeerMessage::Goodbye, out);
            self.decide(now, out);
        }
    }

    /// Handles an operator's drain: asks the other candidates to take over this process's duties.
    pub(super) fn on_drain(&mut self, out: &mut Outputs) {
        if !self.members.is_drained(self.config.me) {
            self.members.drain(self.config.me);
            self.send_to_candidates(&PeerMessage::Drained, out);
        }
    }

    /// Sends a message to every process that may take this one's duties. That includes siblings that are not known to
    /// run, because one that starts may have its link before the kernel has reported it.
    fn send_to_candidates(&self, message: &PeerMessage, out: &mut Outputs) {
        let siblings = self.members.siblings().map(|(process, _)| process);
        let all = siblings.chain(self.remote_masters.iter().copied());
        out.extend(all.map(|to| Output::Send { to, message: message.clone() }));
    }

    /// Exits once the successors have taken over, or none can.
    pub(super) fn leave_if_done(&mut self, now: Now, out: &mut Outputs) {
        let Phase::Leaving { until } = self.phase else { return };
        if now.mono >= until || self.serving.is_idle() || !self.members.has_successor(now.mono) {
            self.serving.step_down(out);
            self.phase = Phase::Gone;
            out.push(Output::Exit { failure: None });
        }
    }
}
