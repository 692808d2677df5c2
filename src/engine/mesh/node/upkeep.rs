//! The node's part in the upkeep of its store: free space, the probe of the disk, and the refill after damage.

use super::Node;
use crate::mesh::damage::{Replacement, Upkeep};
use crate::mesh::io::Outputs;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::steady::SteadyClock;
use gaggle_base::time::{Instant, Now};

impl Node {
    pub(super) fn on_disk_space(&mut self, free: u64, size: u64, out: &mut Outputs) {
        self.monitor.on_disk(free, size);
        if let Some(primary) = self.serving.primary_mut() {
            primary.on_disk(free, out);
        }
    }

    pub(super) fn on_upkeep(&mut self, now: Now, upkeep: Upkeep, out: &mut Outputs) {
        match upkeep {
            Upkeep::ProbeLate => self.monitor.on_probe_late(now.mono),
            Upkeep::ProbeDone => self.monitor.on_probe_done(),
            Upkeep::Probed(took) => self.monitor.on_probed(took),
            Upkeep::Measured(time) => self.steady_clock = SteadyClock::new(now, time),
            Upkeep::Refilling => self.on_replacement(now.mono, Replacement::Refilling),
            Upkeep::Salvaging => self.on_replacement(now.mono, Replacement::Salvaging),
            Upkeep::Refilled => self.on_replacement(now.mono, Replacement::Done),
            Upkeep::Cloning => self.serving.is_cloning = true,
            Upkeep::CloningFailed => self.serving.is_cloning = false,
            Upkeep::Handover(handover) => self.forward_handover(handover, out),
            Upkeep::CloneHeard(from, boot_id) => {
                if let Some(host) = self.host_of(from).filter(|host| *host != self.host && self.relay.is_active()) {
                    self.clones.on_heard(now.mono, from, host, boot_id, out);
                }
            }
            Upkeep::Salvaged(writes) => {
                if let Some(primary) = self.serving.open_primary() {
                    primary.commit_salvage(writes, out);
                }
            }
        }
    }

    fn on_replacement(&mut self, now: Instant, replacement: Replacement) {
        self.serving.replacement = replacement;
        self.serving.compare_with_others(now, &self.members);
    }

    /// Rejects clients while another host has data that this one lacks. A store that is being refilled does so even if no
    /// other host is up: taken names would seem free, and blocks would be unknown.
    pub(super) fn check_has_data(&self, now: Instant) -> Result<(), Refusal> {
        if self.serving.replacement != Replacement::Refilling && !self.serving.has_better_host(now, &self.members) {
            return Ok(());
        }
        Err(Refusal::new(ErrorCode::Behind, format!("{} is waiting for its data: try another host", self.host)))
    }
}
