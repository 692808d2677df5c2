//! How many bytes of the log or of the tables go into one message.
//!
//! Only whole messages are acknowledged, and what was sent cannot be taken back. Over a thin line, large ones would look like silence, and
//! each new attempt would wait behind the last. So a stream begins with small ones. They grow by a step while acknowledgements are quick,
//! and are halved when one is slow, as the window of TCP is.

use std::time::Duration;

use gaggle_base::limits;

/// An acknowledgement is quick if it is at most this much slower than the quickest, and slow after twice as long.
const QUICK: Duration = Duration::from_millis(500);

/// The size of a stream's next message.
#[derive(Debug)]
pub(super) struct Pace {
    bytes: usize,
    /// The way there and back: a far line need not be thin.
    quickest: Duration,
}

impl Pace {
    pub(super) fn new() -> Self {
        Self { bytes: limits::BATCH_BYTES_MIN, quickest: Duration::MAX }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// A message was acknowledged so long after it was sent, and others had to wait for that.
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

    /// The size after a thousand messages over a line with so many bytes a second, and the longest wait for an acknowledgement.
    fn over(rate: u32) -> (usize, Duration) {
        let (mut pace, mut in_flight) = (Pace::new(), VecDeque::new());
        let (mut now, mut longest) = (Duration::ZERO, Duration::ZERO);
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
    fn messages_are_as_large_as_the_line_allows() {
        assert_eq!(over(100_000_000).0, limits::BATCH_BYTES_MAX);
        let mut far = Pace::new();
        (0..100).for_each(|_| far.on_acknowledged(QUICK * 3));
        assert_eq!(far.bytes(), limits::BATCH_BYTES_MAX);
        for rate in [125_000, 500_000, 2_000_000] {
            assert!(over(rate).1 < limits::SNAPSHOT_ACK_SILENCE, "{rate}: {:?}", over(rate));
        }
    }
}
