//! Messages between processes, on streams. The sender is the key that the connection proved, never a field (P10).

use serde::{Deserialize, Serialize};

use crate::replica::log::EntryBatch;
use crate::replica::log_digest::LogDigest;
use crate::replica::snapshot::Part;
use crate::wire::health::ProcessReport;
use crate::wire::heartbeat::{Duty, HostView};
use crate::wire::repair::RepairMessage;
use crate::wire::report::{HeardHost, HostReport};
use crate::wire::{VERSION_OLDEST, Versions};
use gaggle_base::capability;
use gaggle_base::id::{Epoch, HostId, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::tagged;

/// The first frame in each direction of a connection between processes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerHello {
    /// What the sender understands.
    pub versions: Versions,
    /// The cluster's name; another cluster's process is refused.
    pub cluster: String,
    /// Drawn at random when the sender started.
    pub boot_id: u64,
}

/// Which of a link's two streams a message travels on, so that bulk never delays an election.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Small and urgent.
    Control,
    /// Entries and snapshots.
    Bulk,
}

/// One message between processes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerMessage {
    /// The sender suspects the leader and stands for the duty (bully).
    Election {
        /// Which duty.
        duty: Duty,
    },
    /// A better placed process lives and takes over.
    Alive {
        /// Which duty.
        duty: Duty,
    },
    /// The sender has the duty.
    Coordinator {
        /// Which duty.
        duty: Duty,
        /// Its epoch, for `Serve`.
        epoch: Epoch,
    },
    /// The sender gives up its duties and leaves; it is not to be restarted.
    Goodbye,
    /// The sender keeps running, but gives up its duties and takes none (`drain`).
    Drained,
    /// An operator's command, passed on inside the host: drain yourself.
    Drain,
    /// The state of a host has changed: from a relay to other relays of its own host, to its siblings of another one.
    HostChanged(HostView),
    /// Primary to its relay: this is committed; send it.
    Committed {
        /// What is committed.
        vector: VersionVector,
        /// The last entries of it, if the host has just made them. The relay reads all others in the log.
        made: Option<EntryBatch>,
    },
    /// Relay to its primary: this host holds this much, durably.
    ReplicaProgress {
        /// Which host.
        host: HostId,
        /// What it holds.
        vector: VersionVector,
    },
    /// Relay to another host's primary.
    FromSender {
        /// Drawn by the relay; all messages of the stream carry it.
        stream: u64,
        /// What it says.
        message: SenderMessage,
    },
    /// Primary to another host's relay.
    FromReceiver {
        /// As in `FromSender`.
        stream: u64,
        /// What it says.
        message: ReceiverMessage,
    },
    /// The first primary after its whole host was down, to any process of another host: what does your host hold?
    VectorRequest,
    /// The answer.
    VectorResponse {
        /// What the asked host holds durably.
        vector: VersionVector,
    },
    /// Primary to sibling, of their host; relay to another host's relay, of its host; relay to sibling, of another host.
    Report(HostReport),
    /// Relay to its primary, for the report: how it hears other hosts.
    Heard(Vec<HeardHost>),
    /// Process to its relay, about itself; relay to other relays, about its host; relay to siblings, about all processes.
    ProcessReports(#[serde(with = "tagged::lenient")] Vec<ProcessReport>),
    /// A step of a repair between replicas.
    Repair(#[serde(with = "tagged::lenient")] RepairMessage),
}

/// What the sending end of a replication stream says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SenderMessage {
    /// Where do you stand?
    Open,
    /// Entries.
    Batch {
        /// The sender's clock.
        hlc: Hlc,
        /// The entries, in causal order.
        batches: Vec<EntryBatch>,
    },
    /// The log no longer has what the receiver lacks; the tables can be had. With an empty `cut` it is a ping: the receiver answers `Held`.
    SnapshotOffer {
        /// The log holds each origin from after this place on.
        cut: VersionVector,
    },
    /// A part of the tables; the next parts follow without a request.
    SnapshotPart(Part),
    /// Digests of blocks of the log that both hosts hold.
    Digests(Vec<LogDigest>),
}

/// What the receiving end of a replication stream says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReceiverMessage {
    /// What is held durably: the answer to `Open`. Sent at once after this relay's batches, and after `HELD_DELAY` for other changes.
    Held(VersionVector),
    /// This process does not serve, or has lost its place in the stream: open a new one.
    Closed,
    /// Send the tables from this key on; an empty key is the first.
    SnapshotRequest(Vec<u8>),
    /// The oldest part of the snapshot that was not acknowledged is durable.
    SnapshotPartHeld,
}

impl PeerMessage {
    /// The first version that knows this form.
    pub fn since(&self) -> u16 {
        match self {
            Self::Election { .. }
            | Self::Alive { .. }
            | Self::Coordinator { .. }
            | Self::Goodbye
            | Self::Drained
            | Self::Drain
            | Self::HostChanged(_)
            | Self::Committed { .. }
            | Self::ReplicaProgress { .. }
            | Self::FromReceiver { .. }
            | Self::VectorRequest
            | Self::VectorResponse { .. } => VERSION_OLDEST,
            Self::FromSender { message, .. } => message.since(),
            Self::Report(_) | Self::Heard(_) => 1,
            Self::ProcessReports(_) => capability::PROCESS_REPORTS,
            Self::Repair(_) => capability::REPAIR,
        }
    }

    /// The lane that this message travels on.
    pub fn lane(&self) -> Lane {
        let bulk = matches!(
            self,
            Self::Committed { made: Some(_), .. }
                | Self::Repair(_)
                | Self::FromSender { message: SenderMessage::Batch { .. } | SenderMessage::SnapshotPart(_), .. }
        );
        if bulk { Lane::Bulk } else { Lane::Control }
    }
}

impl SenderMessage {
    fn since(&self) -> u16 {
        match self {
            Self::Open | Self::Batch { .. } | Self::SnapshotOffer { .. } | Self::SnapshotPart(_) => VERSION_OLDEST,
            Self::Digests(_) => 1,
        }
    }
}
