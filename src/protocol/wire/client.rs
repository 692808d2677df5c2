//! Messages between clients and processes.
//!
//! A client opens one bidirectional stream for its requests: `ClientFrame`s one way, `ServerFrame`s the other. Any
//! number of requests may be in flight, and responses arrive in any order. A live feed has a stream of its own: one
//! `Subscribe` frame, then `FeedFrame`s back.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::model::requests::accepted::Accepted;
pub use crate::model::requests::act::{ActTerms, Attempt};
use crate::model::requests::command::Action;
pub use crate::model::requests::command::{Command, Outcome};
use crate::model::requests::operation::Operation;
use crate::model::requests::query::{Query, StreamKind};
use crate::model::requests::response::{QueryResponse, StreamEvent};
use crate::model::tagged;
use crate::wire::frame::{self, FrameError};
use crate::wire::health::ClusterHealth;
use crate::wire::heartbeat::{Duty, Life};
use crate::wire::previous_messages::{PreviousQuery, PreviousResponse, PreviousWrite};
use crate::wire::report::{HostHealth, HostReport};
use crate::wire::{Retired, VERSION_OLDEST, Versions};
use gaggle_base::capability;
use gaggle_base::error::Refusal;
use gaggle_base::id::{Digest, EntryId, Epoch, HostId, ProcessId, PublicKey, RequestId, SessionToken, VersionVector};
use gaggle_base::limits;
use gaggle_base::topology::{AckLevel, Role};

/// A subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamRequest {
    /// The key to act with, if not the connection's own (see [`Request::key`]).
    pub key: Option<PublicKey>,
    /// What the stream delivers.
    pub kind: StreamKind,
}

/// Client to process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientFrame {
    /// The first frame of the request stream.
    Hello {
        /// What the client understands.
        versions: Versions,
    },
    /// A request.
    Request(Request),
    /// Unused.
    Retired(Retired),
    /// The first and only frame of a stream.
    Subscribe {
        /// The key to act with, if not the connection's own (see [`Request::key`]).
        key: Option<PublicKey>,
        /// What the stream delivers.
        #[serde(with = "tagged::exact")]
        kind: StreamKind,
        /// What the client has seen; the stream waits until the host holds it.
        token: SessionToken,
        /// The stream begins after this cursor.
        since: VersionVector,
    },
    /// The first and only frame of a stream that then carries the events of the connection's later streams, each
    /// event once. Only for processes of the cluster.
    Multiplex,
    /// A write that a gateway sends for an app.
    Act(Request, #[serde(with = "tagged::lenient")] ActTerms),
}

impl ClientFrame {
    /// Decodes a frame. If it is a request whose body is unknown or invalid, the body becomes [`RequestBody::Unsupported`].
    /// That request then gets an error and the connection lives, which all users of a gateway share.
    pub fn decode(bytes: &[u8]) -> Result<Self, FrameError> {
        const REQUEST: u32 = 1;
        const ACT: u32 = 5;
        frame::decode_body(bytes).or_else(|error| match postcard::take_from_bytes(bytes) {
            Ok(((REQUEST | ACT, number, token, key), [_, ..])) => {
                Ok(Self::Request(Request { number, token, key, body: RequestBody::Unsupported }))
            }
            Ok(_) | Err(_) => Err(error),
        })
    }
}

/// A request. Its `Response` has the same number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// Chosen by the client, unique on its connection.
    pub number: u64,
    /// What the client has seen.
    pub token: SessionToken,
    /// The key to act with, if not the connection's own. Only a process of the cluster may set it, as a gateway that
    /// has authenticated the key.
    pub key: Option<PublicKey>,
    /// The request itself.
    pub body: RequestBody,
}

/// What a client asks for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestBody {
    /// Requests a host assignment. Every process responds, and sends later changes as `ServerFrame::Assigned`.
    Assign,
    /// Requests the cluster's status.
    Status,
    /// Move a process's duties and clients away.
    Drain {
        /// The process, which must be on the same host as the one that receives the request.
        process: ProcessId,
    },
    /// A write that only the last release sends. It is translated before a node sees it.
    PreviousWrite(PreviousWrite),
    /// The same for a query.
    PreviousQuery(PreviousQuery),
    /// Unused.
    Retired(Retired),
    /// A write.
    Execute {
        /// The idempotency key.
        id: RequestId,
        /// The write.
        #[serde(with = "tagged::exact")]
        op: Operation,
        /// How many replicas to wait for; the cluster's level if none.
        ack: Option<AckLevel>,
    },
    /// A read.
    Query(#[serde(with = "tagged::exact")] Query),
    /// A write that another cluster exported. For operators.
    Replay {
        /// The idempotency key that it had there.
        id: RequestId,
        /// The write.
        #[serde(with = "tagged::exact")]
        op: Operation,
    },
    /// [`Self::Status`] with what the processes report.
    Health,
    /// Stands for a request that the process cannot read, or that is newer than the connection's version. It is never sent.
    #[serde(skip_serializing)]
    Unsupported,
    /// A compound write.
    Perform {
        /// The idempotency key.
        id: RequestId,
        /// The write.
        #[serde(with = "tagged::exact")]
        command: Command,
        /// How many replicas to wait for; the cluster's level if none.
        ack: Option<AckLevel>,
    },
}

impl RequestBody {
    /// The shortest query, which clients send to check that a server responds.
    pub const PROBE: Self = Self::Query(Query::WhoAmI);

    /// The wire version that a primary needs to serve it as this build does. Clients of the last release send blocks too.
    pub fn since(&self) -> u16 {
        match self.action() {
            Some(Action::Boost(..) | Action::Share(..) | Action::Block(_)) => capability::ONE_AUDIENCE,
            _ => VERSION_OLDEST,
        }
    }

    /// Whether a process accepts its size, in a cluster with so many origins. A larger request would close the connection.
    pub fn fits(&self, origins: impl FnOnce() -> usize) -> bool {
        let bytes = gaggle_base::convert::encode(self).len();
        bytes <= limits::CLIENT_BODY_BYTES_MAX
            || (bytes <= limits::WIDE_BODY_BYTES_MAX && self.write_id().is_some())
            || (bytes <= limits::LONG_BODY_BYTES_MAX && origins() > limits::TOKEN_ORIGINS_MAX)
    }

    /// What it requests, if it is a command.
    pub fn action(&self) -> Option<&Action> {
        if let Self::Perform { command, .. } = self { Some(&command.0) } else { None }
    }

    /// Whether it is an imported write.
    pub fn is_import(&self) -> bool {
        matches!(self, Self::Replay { .. })
    }

    /// The idempotency key, if it is a write.
    pub fn write_id(&self) -> Option<&RequestId> {
        let (Self::Execute { id, .. } | Self::Replay { id, .. } | Self::Perform { id, .. }) = self else { return None };
        Some(id)
    }

    /// The write, unless it is a command.
    pub fn operation(&self) -> Option<&Operation> {
        if let Self::Execute { op, .. } | Self::Replay { op, .. } = self { Some(op) } else { None }
    }

    /// The read.
    pub fn query(&self) -> Option<&Query> {
        if let Self::Query(query) = self { Some(query) } else { None }
    }
}

/// Process to client, on the request stream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServerFrame {
    /// The first frame of the request stream.
    Hello {
        /// What the process understands.
        versions: Versions,
        /// The responding process.
        process: ProcessId,
        /// Its host.
        host: HostId,
    },
    /// The response to the request with this number.
    Response {
        /// As in the request.
        number: u64,
        /// The entries that this response reflects; merge them into the client's token.
        token: SessionToken,
        /// The response, or the error.
        result: Result<Response, Refusal>,
    },
    /// A new assignment, for a connection that has sent `Assign`.
    Assigned(Assignment),
    /// Sent to every connection when this process starts or stops being the primary.
    Serving {
        /// Whether this process is its host's primary.
        serving: bool,
        /// The newest epoch that it knows.
        epoch: Epoch,
    },
}

/// The response to a request that was not rejected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    /// To `Assign`.
    Assigned(Assignment),
    /// To `Status`.
    Status(Box<ClusterStatus>),
    /// To `Drain`: the drain has started.
    Draining,
    /// To `Execute` and `Replay`.
    Written(Written),
    /// To `PreviousQuery`.
    Previous(PreviousResponse),
    /// The token names entries that no reachable host holds. The client removes them from its token, repeats the
    /// request, and resends its own lost writes.
    Missing {
        /// What is missing: origin, and the first and last seq.
        gaps: Vec<(EntryId, EntryId)>,
    },
    /// To `Query`.
    Queried(#[serde(with = "tagged::lenient")] QueryResponse),
    /// To `Health`.
    Health(Box<ClusterStatus>, #[serde(with = "tagged::lenient")] ClusterHealth),
    /// To `Perform`. It has no acknowledgement if the command changed nothing.
    Performed(Option<Written>, #[serde(with = "tagged::lenient")] Box<Outcome>),
}

impl Response {
    /// The acknowledgement, if it has one.
    pub fn written(&self) -> Option<&Written> {
        if let Self::Written(written) | Self::Performed(Some(written), _) = self { Some(written) } else { None }
    }
}

/// The acknowledgement of a write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// The stored entry: its id, its timestamp and its account.
    pub accepted: Accepted,
    /// The number of hosts that are known to hold it durably.
    pub copies: u32,
    /// The requested acknowledgement level.
    pub ack: AckLevel,
    /// The host that responded.
    pub host: HostId,
}

impl Written {
    /// Whether fewer hosts hold the write than were requested, in a cluster of `hosts` hosts.
    pub fn lacks_copies(&self, hosts: u32) -> bool {
        self.copies < self.ack.copies(hosts)
    }
}

/// The hosts that a client should connect to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    /// The director, which the client should contact first next time.
    pub director: Option<ProcessId>,
    /// The hosts in the order in which to try them, starting with the least loaded one that has a primary.
    pub hosts: Vec<AssignedHost>,
}

/// One host of an assignment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssignedHost {
    /// The host.
    pub host: HostId,
    /// Its primary, if one is known.
    pub serving: Option<ProcessId>,
    /// The primary's epoch. Information with a newer epoch takes precedence.
    pub epoch: Epoch,
    /// Whether it is up and ready for clients.
    pub ready: bool,
    /// Its processes in the order in which they would take over.
    pub processes: Vec<AssignedProcess>,
}

/// One process of an assignment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssignedProcess {
    /// The process's id.
    pub id: ProcessId,
    /// Its address.
    pub addr: SocketAddr,
}

/// On a feed's stream, process to client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FeedFrame {
    /// Unused.
    Retired(Retired),
    /// The feed ends; resume elsewhere.
    Ended(Refusal),
    /// What is new in a stream, in the order of arrival.
    Events {
        /// May be empty, when only the cursor moves.
        #[serde(with = "tagged::lenient")]
        events: Vec<StreamEvent>,
        /// Resume from here.
        cursor: VersionVector,
        /// The entries that this frame reflects.
        token: SessionToken,
    },
}

/// The status of the whole cluster, as one process knows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// The cluster's name.
    pub cluster: String,
    /// A one-line description of each current problem; empty if there is none.
    pub alarms: Vec<String>,
    /// Every host of the topology.
    pub hosts: Vec<HostStatus>,
}

/// One host's status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostStatus {
    /// The host's name.
    pub name: HostId,
    /// Whether heartbeats arrive from it.
    pub up: bool,
    /// Its primary.
    pub serving: Option<ProcessId>,
    /// Its relay.
    pub relaying: Option<ProcessId>,
    /// The director, if it runs on this host.
    pub directing: Option<ProcessId>,
    /// The primary's epoch.
    pub epoch: Epoch,
    /// The number of logged-in clients.
    pub sessions: u32,
    /// The entries that it holds.
    pub vector: VersionVector,
    /// The digest of its data at `vector`. Hosts with the same entries have the same digest.
    pub digest: Digest,
    /// The number of entries that it has ever applied.
    pub entries: u64,
    /// The number of entries that other hosts hold and it does not.
    pub lag: u64,
    /// The size of its store, in bytes.
    pub disk_bytes: u64,
    /// Its latest report; `None` before the first one.
    pub report: Option<HostReport>,
    /// Its processes.
    pub processes: Vec<ProcessStatus>,
}

impl HostStatus {
    /// The host's health; `None` if it has not reported recently, because an old report's health is empty.
    pub fn health(&self) -> Option<&HostHealth> {
        self.report.as_ref().map(|report| &report.health).filter(|health| **health != HostHealth::default())
    }

    /// Whether it is missing more entries than it holds, as after the loss of its disk. A small lag never counts.
    pub fn lacks_most(&self) -> bool {
        self.lag > self.entries.max(limits::FEW_ENTRIES)
    }
}

/// One process's status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessStatus {
    /// The process's id in the topology.
    pub id: ProcessId,
    /// Its role in the topology.
    pub role: Role,
    /// Its UDP address. Only operators receive it.
    pub addr: Option<SocketAddr>,
    /// Its state.
    pub life: Life,
    /// Its pid; 0 if unknown. Only operators receive it.
    pub pid: u32,
    /// The duties that it holds.
    pub duties: Vec<Duty>,
}
