//! Adapts the size of replication messages to the bandwidth of the link.
//!
//! Only whole messages are acknowledged, and a message cannot be recalled. On a slow link, a large one would look like
//! silence, and each retry would queue after it. So a stream starts with small messages, and uses additive increase and
//! multiplicative decrease, like TCP's congestion window. The signal is queueing delay instead of loss.

use std::time::Duration;

use gaggle_base::limits;

/// Messages grow while the queueing delay is below this, and are halved when it is more than twice this.
const QUICK: Duration = Duration::from_millis(500);

/// The size of a stream's next message.
#[derive(Debug)]
pub(super) struct Pace {
    bytes: usize,
    /// The shortest round trip so far. It is subtracted, so that high latency is not mistaken for low bandwidth.
    quickest: Duration,
}

impl Pace {
    pub(super) fn new() -> Self {
        Self { bytes: limits::BATCH_BYTES_MIN, quickest: Duration::MAX }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adjusts the size after an acknowledgement that the sender had to wait for. `took` is its round-trip time.
    pub(super) fn on_acknowledged(&mut self, took: Duration) {
        self.quickest = self.quickest.min(took);
        let queued = took - self.quickest;
        if queued < QUICK {
            self.bytes = (self.bytes + limits::BATCH_BYTES_MIN).min(limits::BATCH_BYTES_MAX);
        } else if queued > QUICK * 2 {
            self.bytes = (self.bytes / 2).max(limits::BATCH_BYTES_MIN);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Sends 1,000 messages at `rate` bytes per second. Returns the final size and the longest round trip.
    fn over(rate: u32) -> (usize, Duration) {
        let mut pace = Pace::new();
        let mut in_flight = VecDeque::new();
        let mut now = Duration::ZERO;
        let mut longest = Duration::ZERO;
        for _ in 0..1_000 {
            in_flight.resize(limits::BATCHES_IN_FLIGHT_MAX, (now, pace.bytes()));
            let (sent_at, bytes) = in_flight.pop_front().unwrap();
            now += Duration::from_secs(u64::try_from(bytes).unwrap()) / rate;
            longest = longest.max(now - sent_at);
            pace.on_acknowledged(now - sent_at);
        }
        (pace.bytes(), longest)
    }

    #[test]
    fn messages_are_as_large_as_the_bandwidth_allows() {
        assert_eq!(over(100_000_000).0, limits::BATCH_BYTES_MAX);
        let mut far = Pace::new();
        (0..100).for_each(|_| far.on_acknowledged(QUICK * 3));
        assert_eq!(far.bytes(), limits::BATCH_BYTES_MAX);
        for rate in [125_000, 500_000, 2_000_000] {
            assert!(over(rate).1 < limits::SNAPSHOT_ACK_SILENCE, "{rate}: {:?}", over(rate));
        }
    }
}
