//! Decides when requests start: right after a client's previous response (closed loop), or at a fixed rate (open loop).
//!
//! At a fixed rate, latency is measured from the time when a request was due. This avoids coordinated omission: a pause of the
//! cluster counts for every request that was due during it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::Semaphore;

use crate::clock::now;
use crate::error::Error;
use gaggle_base::time::micros;

/// The start times of the requests of one run.
#[derive(Debug)]
pub(super) struct Schedule {
    start: Instant,
    end: Instant,
    rate: Option<Rate>,
}

#[derive(Debug)]
struct Rate {
    per_second: u32,
    /// A permit for each request that is due but not started.
    due: Semaphore,
    started: AtomicU64,
}

impl Schedule {
    /// Starts a run now.
    pub(super) fn start(length: Duration, per_second: Option<u32>) -> Result<Arc<Self>, Error> {
        let rate = per_second.map(|per_second| Rate { per_second, due: Semaphore::new(0), started: AtomicU64::new(0) });
        let start = now();
        let schedule = Arc::new(Self { start, end: start + length, rate });
        if schedule.rate.is_some() {
            let own = Arc::clone(&schedule);
            // The async runtime's timers fire up to a millisecond late, which is longer than some requests take.
            let pacer = std::thread::Builder::new().name("pacer".into()).spawn(move || own.pace());
            pacer.map_err(|error| Error::failed(format!("cannot start a thread: {error}")))?;
        }
        Ok(schedule)
    }

    /// The time since the start.
    pub(super) fn elapsed(&self) -> Duration {
        self.start.elapsed()
    }

    /// Waits until a request is due and returns its due time, or `None` when the run is over.
    pub(super) async fn next(&self) -> Option<Instant> {
        let Some(rate) = &self.rate else { return Some(now()).filter(|now| *now < self.end) };
        rate.due.acquire().await.ok()?.forget();
        Some(self.start + rate.time_of(rate.started.fetch_add(1, Ordering::Relaxed)))
    }

    fn pace(&self) {
        let Some(rate) = &self.rate else { return };
        let mut released = 0;
        while now() < self.end {
            let due = rate.due_after(self.start.elapsed());
            rate.due.add_permits(usize::try_from(due - released).unwrap_or(0));
            released = due;
            std::thread::sleep((self.start + rate.time_of(due)).saturating_duration_since(now()));
        }
        rate.due.close();
    }
}

impl Rate {
    /// When the nth request is due, after the start.
    fn time_of(&self, number: u64) -> Duration {
        Duration::from_micros(number * 1_000_000 / u64::from(self.per_second))
    }

    /// How many requests are due after this time.
    fn due_after(&self, time: Duration) -> u64 {
        micros(time) * u64::from(self.per_second) / 1_000_000 + 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_request_is_due_at_its_time() {
        let rate = Rate { per_second: 3_000, due: Semaphore::new(0), started: AtomicU64::new(0) };
        assert_eq!((rate.time_of(0), rate.time_of(3)), (Duration::ZERO, Duration::from_millis(1)));
        assert_eq!([0, 999, 1_000].map(|micros| rate.due_after(Duration::from_micros(micros))), [1, 3, 4]);
    }

    #[tokio::test]
    async fn times_count_from_when_requests_were_due() {
        let schedule = Schedule::start(Duration::from_secs(60), Some(1_000_000)).unwrap();
        let first = schedule.next().await.unwrap();
        assert_eq!(first, schedule.start);
        assert_eq!(schedule.next().await.unwrap(), schedule.start + Duration::from_micros(1));
    }
}
