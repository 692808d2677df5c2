//! Runs the [`WaveDetector`] in the first gateway that is up.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use crate::hosting::readiness::leader;
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::id::ProcessId;
use gaggle_client::v2::{Collection, Operation, Value, reads};
use gaggle_client::{ClientError, ErrorCode, LocalStatus};
use gaggle_engine::jobs::WaveDetector;

/// The pause between two scans while newcomers post, otherwise, and after an error.
const PAUSE_BUSY: Duration = Duration::from_millis(250);
const PAUSE_IDLE: Duration = Duration::from_secs(1);
const PAUSE_FAILED: Duration = Duration::from_secs(2);

#[derive(Default)]
struct Watch {
    detector: WaveDetector,
    /// The transactions of the last scan that are not stored yet.
    unstored: VecDeque<Vec<Operation>>,
}

/// The worker of a gateway.
pub(crate) fn worker(me: ProcessId) -> impl Worker {
    Detection { me, watch: Watch::default() }
}

struct Detection {
    me: ProcessId,
    watch: Watch,
}

impl Worker for Detection {
    const TASK: &str = "look for spam waves";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        match LocalStatus::get().cluster().await.and_then(|health| leader(&health)) {
            Some(first) if first == self.me => return Ok(self.watch.step(gateway).await?),
            Some(_) => self.watch = Watch::default(),
            None => {}
        }
        Ok(PAUSE_IDLE)
    }

    fn retry_pause(&self) -> Duration {
        PAUSE_FAILED
    }
}

impl Watch {
    /// Stores what was found, or else scans. Returns the pause before the next step.
    async fn step(&mut self, gateway: &Gateway) -> Result<Duration, ClientError> {
        let client = gateway.client();
        if let Some(ops) = self.unstored.front() {
            match client.write_all(ops.clone()).await {
                Err(ClientError::Refused(error)) if error.code == ErrorCode::BadRequest => {
                    tracing::warn!(%error, "cannot store a spam wave")
                }
                result => result?,
            }
            self.unstored.pop_front();
            return Ok(if self.unstored.is_empty() { PAUSE_BUSY } else { Duration::ZERO });
        }
        let scan = client.read(reads::waves::scan(self.detector.cursor(), client.cluster_time())).await?;
        if scan.is_holding != gateway.holds_waves {
            let value = if gateway.holds_waves { Value::On } else { Value::Off };
            self.unstored.push_back(vec![Operation::set_own(Collection::HoldingWaves, value)]);
        }
        let has_more = scan.has_more;
        let pause = if scan.contacts.as_ref().is_none_or(Vec::is_empty) { PAUSE_IDLE } else { PAUSE_BUSY };
        self.unstored.extend(self.detector.handle_scan(scan));
        Ok(if has_more || !self.unstored.is_empty() { Duration::ZERO } else { pause })
    }
}
