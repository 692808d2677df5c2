//! Messages between processes, on streams. The sender is the key that the connection proved, never a field (P10).

use serde::{Deserialize, Serialize};

use crate::replica::log::EntryBatch;
use crate::replica::log_digest::LogDigest;
use crate::replica::snapshot::Part;
use crate::wire::health::ProcessReport;
use crate::wire::heartbeat::{Duty, HostView};
use crate::wire::repair::RepairMessage;
use crate::wire::report::{HeardHost, HostReport};
use crate::wire::{Retired, VERSION_OLDEST, Versions};
use gaggle_base::id::{Epoch, HostId, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::tagged;

/// The first frame in each direction of a connection between processes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerHello {
    /// The wire versions that the sender understands.
    pub versions: Versions,
    /// The cluster's name. A process of another cluster is rejected.
    pub cluster: String,
    /// A random number that identifies this start of the sender.
    pub boot_id: u64,
}

/// Which of a link's two streams a message travels on, so that bulk never delays an election.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// The stream for small, urgent messages.
    Control,
    /// The stream for entries, snapshots and repairs.
    Bulk,
}

/// One message between processes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerMessage {
    /// Starts a bully election: the sender suspects the holder of a duty, and is a candidate for it.
    Election {
        /// The duty to be filled.
        duty: Duty,
    },
    /// The response to `Election`: the sender outranks the candidate, and takes over the election.
    Alive {
        /// The duty to be filled.
        duty: Duty,
    },
    /// Announces that the sender holds a duty.
    Coordinator {
        /// The duty that the sender holds.
        duty: Duty,
        /// The sender's epoch, if the duty is `Serve`.
        epoch: Epoch,
    },
    /// The sender gives up its duties and leaves; it is not to be restarted.
    Goodbye,
    /// The sender keeps running, but gives up its duties and takes none (`drain`).
    Drained,
    /// Asks the receiver to drain. A sibling forwards this command from an operator.
    Drain,
    /// The state of a host has changed. A relay sends its own host's state to other relays, and that of other hosts to
    /// its siblings.
    HostChanged(HostView),
    /// A primary notifies its relay of committed entries, which the relay then replicates.
    Committed {
        /// The version vector after the commit.
        vector: VersionVector,
        /// The newest entries, if this host has just created them. The relay reads all others from the log.
        made: Option<EntryBatch>,
    },
    /// A relay reports to its primary which entries another host holds durably.
    ReplicaProgress {
        /// The other host.
        host: HostId,
        /// That host's version vector.
        vector: VersionVector,
    },
    /// A message of a replication stream, from a relay to another host's primary.
    FromSender {
        /// The id of the stream, which the relay chooses at random.
        stream: u64,
        /// The message.
        message: SenderMessage,
    },
    /// A message of a replication stream, from a primary back to another host's relay.
    FromReceiver {
        /// The id of the stream, as in `FromSender`.
        stream: u64,
        /// The message.
        message: ReceiverMessage,
    },
    /// Requests the version vector of the receiver's host. The first primary after its whole host was down sends this
    /// to any process of another host.
    VectorRequest,
    /// The response to `VectorRequest`.
    VectorResponse {
        /// The entries that the sender's host holds durably.
        vector: VersionVector,
    },
    /// A host's report. Its primary sends it to the siblings, its relay to the other relays, and those to their
    /// siblings.
    Report(HostReport),
    /// A relay gives its primary the heartbeat loss and clock offset of each other host, for the host's report.
    Heard(Vec<HeardHost>),
    /// Reports about processes. Each process sends its own to its relay. A relay sends those of its host to other
    /// relays, and all that it knows to its siblings.
    ProcessReports(#[serde(with = "tagged::lenient")] Vec<ProcessReport>),
    /// A step of a repair between replicas.
    Repair(#[serde(with = "tagged::lenient")] RepairMessage),
}

/// A message from the sending end of a replication stream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SenderMessage {
    /// Opens the stream, and requests the receiver's version vector.
    Open,
    /// Entries for the receiver to commit.
    Batch {
        /// The sender's clock.
        hlc: Hlc,
        /// The entries, in causal order.
        batches: Vec<EntryBatch>,
    },
    /// Offers a snapshot, because the log no longer has the entries that the receiver lacks. With an empty `cut` it is
    /// a ping, to which the receiver responds with `Held`.
    SnapshotOffer {
        /// The position up to which each origin's log is truncated.
        cut: VersionVector,
    },
    /// A part of the tables; the next parts follow without a request.
    SnapshotPart(Part),
    /// Digests of blocks of the log that both hosts hold.
    Digests(Vec<LogDigest>),
    /// Unused.
    Retired(Retired),
}

/// A message from the receiving end of a replication stream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReceiverMessage {
    /// The entries that the receiver holds durably. It is sent in response to `Open`, at once after this relay's
    /// batches, and after `HELD_DELAY` for other changes.
    Held(VersionVector),
    /// The receiver is not the primary, or has lost its position in the stream. The sender must open a new stream.
    Closed,
    /// Requests a snapshot from this key on. An empty key means the beginning.
    SnapshotRequest(Vec<u8>),
    /// The oldest part of the snapshot that was not acknowledged is durable.
    SnapshotPartHeld,
}

impl PeerMessage {
    /// The wire version that a peer needs for this message. Version 18 adds none.
    pub fn since(&self) -> u16 {
        VERSION_OLDEST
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
