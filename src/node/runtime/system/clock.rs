//! The only place where the runtime reads the clocks.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use tokio::time::Instant as TokioInstant;

use gaggle_base::time::{Instant, Now, Wall, micros};

/// Converts the machine's clocks for the core. The monotonic one is tokio's, which a test may control, and starts at
/// zero.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Clock {
    start: TokioInstant,
    /// The microseconds that a test has let pass, as if the machine had been suspended.
    pub(crate) skipped_us: Option<&'static AtomicU64>,
    /// In virtual time, the date of the start. All clocks then follow tokio's.
    pub(crate) virtual_start: Option<Wall>,
}

/// Sleeps until the next shared tick of this interval, so that the periodic tasks of a host wake up together.
pub(crate) async fn sleep_until_beat(interval: Duration) {
    tokio::time::sleep(Clock::start().now().until_beat(interval)).await;
}

impl Clock {
    /// A clock that starts now.
    pub(crate) fn start() -> Self {
        Self { start: TokioInstant::now(), skipped_us: None, virtual_start: None }
    }

    /// Reads the monotonic, boot-time and wall clocks.
    #[expect(clippy::disallowed_methods, reason = "the only reading of the wall clock")]
    pub(crate) fn now(&self) -> Now {
        let mono = Instant::from_micros(micros(self.start.elapsed()));
        // A wall clock before 1970 is broken. Entries then follow the hybrid clock alone.
        let wall = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(Wall(0), |age| Wall(micros(age)));
        let boot = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
        let boot = Duration::try_from(boot).map_or(0, micros);
        let (boot, wall) =
            self.virtual_start.map_or((boot, wall), |start| (mono.as_micros(), Wall(start.0 + mono.as_micros())));
        let skipped = self.skipped_us.map_or(0, |skipped| skipped.load(Ordering::Relaxed));
        Now { mono, boot: Instant::from_micros(boot + skipped), wall: Wall(wall.0 + skipped) }
    }

    /// The monotonic clock, for tokio.
    pub(crate) fn tokio_now(&self) -> TokioInstant {
        self.tokio(self.now().mono)
    }

    /// Converts a time for tokio.
    pub(crate) fn tokio(&self, at: Instant) -> TokioInstant {
        self.start + Duration::from_micros(at.as_micros())
    }
}
