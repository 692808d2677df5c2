//! The report that a host's primary sends every second. It is separate from heartbeats, which have no free space.
//!
//! `gaggle status` receives reports unchanged: a new column needs a field here, and code in the engine's core that fills
//! it. Since the first release it also needs a new message (`docs/reference/compatibility.md`).

use serde::{Deserialize, Serialize};

use gaggle_base::id::{EntryId, HostId, ProcessId};
use gaggle_base::time::Hlc;

/// Two hosts whose logs differ, though they should hold the same entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Difference {
    /// The last entry of the block whose digests differ.
    pub upto: EntryId,
    /// The host whose entries differ from the reporting host's. If both are the same host, its data is damaged.
    pub with: HostId,
}

/// Whether a host's disk has free space.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskSpace {
    /// There is enough free space.
    #[default]
    Enough,
    /// The disk will be full soon.
    Low,
    /// The disk is full, or was a moment ago.
    Full,
}

/// What a host measures of the network link from another host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeardHost {
    /// The other host.
    pub host: HostId,
    /// Its clock minus that of the measuring host, in microseconds, as if packets had no delay.
    pub clock_us: i64,
    /// The percentage of its packets that are lost: 0 if the loss is negligible, and 100 if nothing arrives.
    pub lost_percent: u8,
}

impl HeardHost {
    /// A host from which nothing arrives. Either the host or the network link may be down.
    pub fn silent(host: HostId) -> Self {
        Self { host, clock_us: 0, lost_percent: 100 }
    }

    /// Whether nothing arrives from the host.
    pub fn is_silent(&self) -> bool {
        self.lost_percent == 100
    }
}

/// A host's health, as the host itself measures it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostHealth {
    /// The free space on its disk, in bytes.
    pub disk_free: u64,
    /// Whether the free space is enough.
    pub disk: DiskSpace,
    /// The median duration of recent commits, in microseconds; 0 if nothing was written recently.
    pub commit_us: u64,
    /// Whether commits are too slow.
    pub is_slow: bool,
    /// The number of entries that other hosts hold, and that this host has been missing for several seconds.
    pub missing: u64,
    /// Processes that take no duties because they were drained.
    pub drained: Vec<ProcessId>,
    /// The clock offset and packet loss that its relay measures for each other host.
    pub heard: Vec<HeardHost>,
}

/// What a host reports about itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostReport {
    /// The reporting host.
    pub host: HostId,
    /// The report's timestamp. A newer report of a host replaces an older one.
    pub at: Hlc,
    /// The newest wire version that every process of the host supports.
    pub wire: u16,
    /// The retention cutoff: earlier posts are not kept.
    pub trimmed_before: Hlc,
    /// Where its log differs from those of other hosts.
    pub differing: Vec<Difference>,
    /// Its health.
    pub health: HostHealth,
}
