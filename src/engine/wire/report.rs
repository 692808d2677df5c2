//! What a host's primary tells of its host every second, beside the heartbeats, which have no room for more.
//!
//! A report reaches `gaggle status` as it is: a new column is a field here, and the place in [`crate::core`] that fills it. After the
//! first release, it needs a message of its own, too (`docs/reference/compatibility.md`).

use serde::{Deserialize, Serialize};

use gaggle_base::id::{EntryId, HostId, ProcessId};
use gaggle_base::time::Hlc;

/// Two hosts whose logs differ, though they should hold the same entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Difference {
    /// The last entry of the block whose digests differ.
    pub upto: EntryId,
    /// The host that holds other entries there than the reporting one. If it is the same, its data is damaged.
    pub with: HostId,
}

/// Whether a host's disk has room.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskSpace {
    /// It has.
    #[default]
    Enough,
    /// Not for long.
    Low,
    /// It has none, or had none a moment ago.
    Full,
}

/// How a host hears another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeardHost {
    /// The other one.
    pub host: HostId,
    /// Its clock less that of the host that hears it, in microseconds, as if packets took no time.
    pub clock_us: i64,
    /// Packets of a hundred that do not arrive from there. 0 if they are too few to matter, and 100 if nothing arrives.
    pub lost_percent: u8,
}

impl HeardHost {
    /// One of which nothing is heard. Nobody can tell from here whether it is down.
    pub(crate) fn silent(host: HostId) -> Self {
        Self { host, clock_us: 0, lost_percent: 100 }
    }

    /// Whether nothing is heard of it.
    #[doc(hidden)]
    pub fn is_silent(&self) -> bool {
        self.lost_percent == 100
    }
}

/// How a host is, by its own measure.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostHealth {
    /// Bytes that are free on its disk.
    pub disk_free: u64,
    /// Whether that is enough.
    pub disk: DiskSpace,
    /// What a commit takes, in microseconds: the median of the last ones. 0 if nothing was written lately.
    pub commit_us: u64,
    /// Whether that is too much.
    pub is_slow: bool,
    /// Entries that other hosts hold, and that it has not got for some seconds.
    pub missing: u64,
    /// Processes that take no duties because they were drained.
    pub drained: Vec<ProcessId>,
    /// How its relay hears the other hosts.
    pub heard: Vec<HeardHost>,
}

/// One host's report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostReport {
    /// Which host.
    pub host: HostId,
    /// A newer report of a host replaces an older one.
    pub at: Hlc,
    /// The newest wire version that every process of the host has said it understands.
    pub wire: u16,
    /// Posts of an earlier time are not kept.
    pub trimmed_before: Hlc,
    /// Where its log differs from others'.
    pub differing: Vec<Difference>,
    /// How it is.
    pub health: HostHealth,
}
