//! The table of a run's phases.

use crate::Result;
use crate::cluster::{Cluster, HOSTS};
use crate::load::{Load, Measured, Streams};

/// Prints a row for each phase as it ends.
pub(crate) struct Report {
    streams: Streams,
    /// The highest epoch seen of each host. A new primary raises it.
    epochs: [u64; HOSTS.len()],
    /// The failed requests of all phases.
    pub(crate) errors: u64,
}

impl Report {
    pub(crate) async fn begin(cluster: &Cluster, streams: Streams) -> Result<Self> {
        let mut report = Self { streams, epochs: Default::default(), errors: 0 };
        report.take_failovers(cluster).await?;
        println!(
            "PHASE         SECONDS  REQUESTS/S  P50 MS  P99 MS  WORST MS  ERRORS  FAILOVERS  STREAMS  EVENTS/S  \
             ANONYMOUS MB/HOST"
        );
        Ok(report)
    }

    /// Waits for the end of a load, and returns its requests per second.
    pub(crate) async fn phase(&mut self, name: &str, cluster: &Cluster, load: Load) -> Result<f64> {
        let Measured { micros, errors, seconds, megabytes } = load.finish(cluster).await?;
        let [p50, p99, worst] = [0.5, 0.99, 1.0].map(|quantile| micros.value_at_quantile(quantile) as f64 / 1e3);
        let [rate, events] = [micros.len(), self.streams.take_events()].map(|count| count as f64 / seconds);
        let open = self.streams.count();
        let failovers = self.take_failovers(cluster).await?;
        println!(
            "{name:<13} {seconds:>7.1} {rate:>11.0} {p50:>7.1} {p99:>7.1} {worst:>9.0} {errors:>7} {failovers:>10} \
             {open:>8} {events:>9.0} {megabytes:>18}"
        );
        self.errors += errors;
        Ok(rate)
    }

    async fn take_failovers(&mut self, cluster: &Cluster) -> Result<u64> {
        let hosts = cluster.status().await?;
        let before = self.epochs.iter().sum::<u64>();
        for (host, epoch) in self.epochs.iter_mut().enumerate() {
            *epoch = hosts[host]["epoch"].as_u64().unwrap_or(0).max(*epoch);
        }
        Ok(self.epochs.iter().sum::<u64>() - before)
    }
}
