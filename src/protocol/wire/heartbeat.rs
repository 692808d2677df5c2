//! Heartbeats (datagrams of at most 1,000 bytes) and the status of a host that they spread.

use serde::{Deserialize, Serialize};

use gaggle_base::id::{Digest, Epoch, HostId, ProcessId, VersionVector};
use gaggle_base::time::{Hlc, Wall};

/// A task for which a process can be elected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Duty {
    /// The director assigns clients to hosts.
    Direct,
    /// The primary accepts its host's writes.
    Serve,
    /// The relay replicates its host's log to other hosts.
    Relay,
}

/// The last known state of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Life {
    /// It is running.
    Up,
    /// It was suspended (SIGSTOP), and may resume.
    Stopped,
    /// It has died.
    Dead,
    /// It announced its shutdown, and must not be restarted.
    Left,
}

/// One process in its host's status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessRecord {
    /// The process's id in the topology.
    pub id: ProcessId,
    /// Its state.
    pub life: Life,
    /// Its pid; 0 if unknown.
    pub pid: u32,
}

/// Whether a primary can serve clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Fitness {
    /// It can serve all requests.
    Ready,
    /// It is fetching entries that other hosts have.
    CatchingUp,
    /// It accepts no posts, because its disk is full.
    DiskFull,
}

/// The status of a host, as its relay composes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostRecord {
    /// The host.
    pub host: HostId,
    /// The record's timestamp. A newer record of a host replaces an older one.
    pub version: Hlc,
    /// The author's wall clock, to compare clocks.
    pub wall: Wall,
    /// The primary.
    pub serving: Option<ProcessId>,
    /// The relay.
    pub relaying: Option<ProcessId>,
    /// The director, if it runs on this host.
    pub directing: Option<ProcessId>,
    /// The primary's epoch.
    pub epoch: Epoch,
    /// Whether clients may be sent to the primary.
    pub fitness: Fitness,
    /// The number of logged-in clients.
    pub sessions: u32,
    /// What the host holds durably.
    pub vector: VersionVector,
    /// The digest at that vector.
    pub digest: Digest,
    /// The number of entries that it has ever applied.
    pub entries: u64,
    /// The size of its store, in bytes.
    pub disk_bytes: u64,
    /// A hash of the topology file that the author has read.
    pub topology: u32,
    /// Its processes.
    pub processes: Vec<ProcessRecord>,
}

/// The status that a primary reports to the other processes of its host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrimaryStatus {
    /// Its epoch.
    pub epoch: Epoch,
    /// Whether clients may be sent to it.
    pub fitness: Fitness,
    /// The number of logged-in clients.
    pub sessions: u32,
    /// What it holds durably.
    pub vector: VersionVector,
    /// The digest at that vector.
    pub digest: Digest,
    /// The number of entries that its host has ever applied.
    pub entries: u64,
    /// The size of its store, in bytes.
    pub disk_bytes: u64,
}

/// What a host's relay knows of a host, its own or another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostView {
    /// The newest record.
    pub record: HostRecord,
    /// Whether heartbeats arrive from its relay.
    pub up: bool,
}

impl HostView {
    /// Its primary, unless the host is down.
    pub fn serving(&self) -> Option<ProcessId> {
        self.record.serving.filter(|_| self.up)
    }

    /// Whether clients may be sent to its primary.
    pub fn is_ready(&self) -> bool {
        self.serving().is_some() && self.record.fitness == Fitness::Ready
    }
}

/// One heartbeat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// Chosen at random when the sender started, so that a restart is detected.
    pub boot_id: u64,
    /// The sender's clock.
    pub hlc: Hlc,
    /// The duties that the sender holds.
    pub duties: Vec<Duty>,
    /// The sender's epoch, if it serves; the newest that it knows, otherwise.
    pub epoch: Epoch,
    /// Whether the sender knows that its host has been up ever since the incarnation to continue was decided.
    pub incarnation_settled: bool,
    /// The primary's status. Only the primary sends it, and only within its host.
    pub primary: Option<PrimaryStatus>,
    /// The sequence number of a heartbeat to another host's relay, which reveals losses; 0 in other heartbeats.
    pub number: u64,
    /// Set by a relay. Other relays get its own host's record, and its siblings get its view of each host in turn.
    pub view: Option<HostView>,
}

/// Takes the place of a heartbeat between relays while the sender's record is unchanged.
///
/// Its fields have no tags, because it must fit into 11 bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pulse {
    /// As [`Heartbeat::number`], in the same sequence.
    pub number: u64,
    /// Whether the sender's host has no sessions, so that the next one comes later.
    pub is_quiet: bool,
}
