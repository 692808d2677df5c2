//! The cluster's figures of the last day as this gateway saw them, for the plots of the status page.
//!
//! A file carries them over restarts. It is only a cache: if it cannot be read, the plots start again.

use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use gaggle_base::time::DAY;
use gaggle_client::v2::Client;
use gaggle_client::{ClusterHealth, ClusterStatus, HostHealth};
use gaggle_engine::wire::report::DiskSpace;

/// The pause between two measurements.
const PAUSE: Duration = Duration::from_secs(10);
/// Measurements older than so many seconds are merged into periods of that length. A day then has at most 320 samples.
const PERIOD: u64 = 300;

/// One measurement, or the worst values of several.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// In seconds since 1970.
    time: u64,
    hosts_up: usize,
    /// All entries up to that time.
    entries: u64,
    lag: u64,
    commit_us: u64,
    connections: u64,
    disk_free: u64,
}

impl Sample {
    /// `None` until a host has measured its disk.
    fn of(time: u64, status: &ClusterStatus, health: &ClusterHealth) -> Option<Self> {
        let up = || status.hosts.iter().filter(|host| host.up);
        let disks = || up().flat_map(|host| &host.report).map(|report| &report.health);
        Some(Self {
            time,
            hosts_up: up().count(),
            entries: status.hosts.iter().map(|host| host.entries).max()?,
            lag: status.hosts.iter().map(|host| host.lag).max()?,
            commit_us: disks().map(|disk| disk.commit_us).max()?,
            connections: health.gateways.iter().map(|gateway| u64::from(gateway.connections)).sum(),
            disk_free: disks().filter_map(disk_free).min()?,
        })
    }

    fn absorb(&mut self, later: Self) {
        *self = Self {
            hosts_up: self.hosts_up.min(later.hosts_up),
            lag: self.lag.max(later.lag),
            commit_us: self.commit_us.max(later.commit_us),
            connections: self.connections.max(later.connections),
            disk_free: self.disk_free.min(later.disk_free),
            ..later
        };
    }
}

/// A host's free bytes, if it has measured them.
pub fn disk_free(health: &HostHealth) -> Option<u64> {
    (health.disk_free > 0 || health.disk == DiskSpace::Full).then_some(health.disk_free)
}

/// The samples, the oldest first. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct Samples(watch::Sender<Vec<Sample>>);

impl Samples {
    pub fn get(&self) -> Vec<Sample> {
        self.0.borrow().clone()
    }

    /// Measures until the process ends, and saves the samples once in each period.
    pub async fn collect(self, client: Client, file: PathBuf) {
        self.0.send_replace(
            serde_json::from_slice(&tokio::fs::read(&file).await.unwrap_or_default()).unwrap_or_default(),
        );
        loop {
            for _ in 0..PERIOD / PAUSE.as_secs() {
                tokio::time::sleep(PAUSE).await;
                if let Ok((status, health)) = client.health().await
                    && let Some(sample) = Sample::of(client.cluster_time().0 / 1_000_000, &status, &health)
                {
                    self.0.send_modify(|samples| add(samples, sample));
                }
            }
            if let Err(error) = tokio::fs::write(&file, serde_json::json!(self.get()).to_string()).await {
                tracing::warn!(%error, "cannot save the samples");
            }
        }
    }
}

fn add(samples: &mut Vec<Sample>, new: Sample) {
    samples.retain(|old| old.time < new.time && new.time - old.time <= DAY.as_secs());
    samples.dedup_by(|later, earlier| {
        let is_merged = new.time - later.time > PERIOD && later.time / PERIOD == earlier.time / PERIOD;
        if is_merged {
            earlier.absorb(*later);
        }
        is_merged
    });
    samples.push(new);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_is_bounded_and_keeps_a_short_outage() {
        let mut samples = Vec::new();
        for time in (0..100_000).step_by(10) {
            add(&mut samples, Sample { time, hosts_up: if time % 60_000 == 50 { 2 } else { 3 }, ..Sample::default() });
        }
        assert!((288..=320).contains(&samples.len()), "{}", samples.len());
        assert_eq!(Vec::from_iter(samples.iter().filter(|one| one.hosts_up == 2).map(|one| one.time)), [60_290]);
    }
}
