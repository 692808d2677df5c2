//! Latency histograms, for `bench` and `drill`.

use std::time::Duration;

use hdrhistogram::Histogram;

use crate::error::Error;

/// Longer latencies are recorded as this many microseconds.
const MICROS_MAX: u64 = 120_000_000;

/// A histogram of latencies, with three significant digits.
#[derive(Debug, Clone)]
pub struct Latencies(Histogram<u64>);

impl Latencies {
    pub(crate) fn new() -> Result<Self, Error> {
        let histogram = Histogram::new_with_bounds(1, MICROS_MAX, 3);
        histogram.map(Self).map_err(|error| Error::failed(format!("cannot create a histogram: {error}")))
    }

    pub fn record(&mut self, time: Duration) {
        self.0.saturating_record(u64::try_from(time.as_micros()).unwrap_or(MICROS_MAX).max(1));
    }

    pub(super) fn merge(&mut self, other: &Self) {
        // This cannot fail, because both have the same bounds.
        let _ = self.0.add(&other.0);
    }

    pub fn count(&self) -> u64 {
        self.0.len()
    }

    /// The latency at a quantile between 0 and 1, in microseconds.
    pub fn micros(&self, quantile: f64) -> u64 {
        self.0.value_at_quantile(quantile)
    }

    /// The latency at a quantile between 0 and 1, in milliseconds with one decimal.
    pub fn millis(&self, quantile: f64) -> f64 {
        let time = Duration::from_micros(self.micros(quantile));
        (time.as_secs_f64() * 10_000.0).round() / 10.0
    }
}
