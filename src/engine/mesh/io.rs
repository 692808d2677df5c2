//! The inputs and outputs of a node. They are the only interface between its decisions and their effects.
//!
//! The shell (the runtime or the simulator) turns events into [`Input`]s and performs [`Output`]s in order. The node
//! never blocks: an output that has a result, such as a read or a commit, names the input that later delivers it.

use std::net::IpAddr;

use crate::dispatch::query::QueryRequest;
use crate::mesh::damage::Upkeep;
use crate::mesh::share::Share;
use crate::replica::commit::Fenced;
use crate::replica::log::LogRead;
use crate::replica::log_digest::{Compared, LogDigest};
use crate::replica::meta::StoreState;
use crate::replica::repair::{Finding, RepairRequest};
use crate::replica::snapshot::Chunk;
use crate::service::{Committed, Write, WriteId};
use crate::social::timelines::streams::{LiveRead, StreamStep, StreamSubscription};
use crate::wire::client::{ActTerms, FeedFrame, Request, ServerFrame};
use crate::wire::events::Event;
use crate::wire::health::ProcessReport;
use crate::wire::heartbeat::{Heartbeat, Life, Pulse};
use crate::wire::peer::{PeerHello, PeerMessage};
use gaggle_base::error::Refusal;
use gaggle_base::id::{
    ClientId, Epoch, FeedId, HostId, Origin, ProcessId, PublicKey, Seq, SessionToken, VersionVector,
};
use gaggle_base::time::ClockBounds;
use gaggle_protocol::model::requests::query::StreamKind;
use gaggle_protocol::model::requests::response::QueryResponse;

/// Identifies a read of the store, so that the node can match the result to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReadId(pub u64);

/// The expected duration of a read. Long reads have their own queue, so that they do not delay short ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Length {
    /// The read takes a few milliseconds.
    Short,
    /// The read may scan the whole store, or is one of many.
    Long,
}

/// Numbers a primary's writes, and hands them to the store under its epoch.
#[derive(Debug)]
pub(crate) struct WriteSequencer {
    epoch: Epoch,
    last: u64,
}

impl WriteSequencer {
    /// Starts numbering the writes of an epoch. The epoch is in the upper half of each id, so a late result from an
    /// earlier epoch never matches one of these writes.
    pub(crate) fn new(epoch: Epoch) -> Self {
        Self { epoch, last: epoch.0 << 32 }
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Emits a write, and returns the id under which the store will report its outcome.
    pub(crate) fn persist(&mut self, write: Write, out: &mut Outputs) -> WriteId {
        self.last += 1;
        let id = WriteId(self.last);
        out.push(Output::Persist { id, epoch: self.epoch, write });
        id
    }
}

/// Why the store did not commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommitError {
    /// The store has a newer epoch, so the writer has been deposed.
    Fenced(Fenced),
    /// The disk is full, or a row is damaged. Nothing was stored.
    Full,
    /// The state of the store is unknown, so the process must exit.
    Failed(String),
}

/// The privileges of a client's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rank {
    /// An ordinary client.
    User,
    /// The key belongs to a process of the cluster, so the client has access to one of the cluster's machines.
    Operator,
}

/// An event that the shell passes to a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// Our connection to a peer is authenticated and its `Hello` has arrived. `Send` reaches it from now on.
    PeerUp {
        /// The process at the other end.
        peer: ProcessId,
        /// Its handshake message.
        hello: PeerHello,
    },
    /// Our connection to a peer broke. Messages that it has not responded to may be lost.
    PeerDown {
        /// The process at the other end.
        peer: ProcessId,
    },
    /// A peer sent a message on a stream. One sender's messages on one lane arrive in order.
    Peer {
        /// The sender, authenticated by its key.
        from: ProcessId,
        /// The message.
        message: PeerMessage,
    },
    /// A heartbeat arrived. Heartbeats are datagrams, so they may be lost or reordered.
    Heartbeat {
        /// The sender, authenticated by its key.
        from: ProcessId,
        /// The heartbeat.
        heartbeat: Heartbeat,
    },
    /// The kernel reports the state of another process of this host. The shell reports every sibling once before any
    /// other input, whether it is running or not, and then reports every change.
    Sibling {
        /// The sibling.
        process: ProcessId,
        /// Its current state.
        life: Life,
        /// Its process id in the operating system, or 0 if it has none.
        pid: u32,
    },
    /// A client has connected.
    ClientOpened {
        /// The new connection.
        client: ClientId,
        /// The key that the client authenticated with, if any.
        key: Option<PublicKey>,
        /// The privileges of that key.
        rank: Rank,
        /// The client's address. IPv6 addresses of one network count as one.
        addr: IpAddr,
    },
    /// The shell has looked up the account of a client's key. This precedes the client's requests, and only decides
    /// whose quota they count against.
    ClientIdentified {
        /// The client.
        client: ClientId,
        /// The account, or the client's address if the key currently belongs to no account.
        share: Share,
    },
    /// A client sent a request.
    Client {
        /// The client.
        client: ClientId,
        /// The request.
        request: Request,
    },
    /// A feed's last frame was handed to the network, so the node may send the next one.
    FeedWritten {
        /// The feed.
        feed: FeedId,
    },
    /// The client closed the feed, or its stream broke.
    FeedClosed {
        /// The feed.
        feed: FeedId,
    },
    /// A client's connection has closed, which also ends its feeds.
    ClientClosed {
        /// The client.
        client: ClientId,
    },
    /// The result of `TakeEpoch`.
    EpochTaken(Result<StoreState, CommitError>),
    /// The result of one or more `Persist` outputs.
    Persisted {
        /// The writes, in the order in which they were emitted.
        writes: Vec<WriteId>,
        /// The result of the transaction that contained them all.
        result: Result<Committed, CommitError>,
    },
    /// The result of `ReadLog`.
    LogRead {
        /// The read.
        read: ReadId,
        /// The entries that were read.
        chunk: LogRead,
    },
    /// The result of `ReadStoreState`.
    StoreStateRead {
        /// The process that requested the state.
        asker: ProcessId,
        /// The state of the store.
        store_state: StoreState,
    },
    /// The result of `ReadSnapshot`.
    SnapshotRead {
        /// The read.
        read: ReadId,
        /// The rows that were read.
        chunk: Chunk,
        /// The state of the store in the same transaction.
        store_state: StoreState,
    },
    /// `ReadLog` or `ReadSnapshot` failed on a damaged row.
    ReadFailed {
        /// The read.
        read: ReadId,
    },
    /// The result of `ReadDigests`.
    DigestsRead {
        /// The read.
        read: ReadId,
        /// The digests of the log's blocks.
        digests: Vec<LogDigest>,
    },
    /// The result of `CompareDigests`.
    DigestsCompared {
        /// The host that sent the digests.
        with: HostId,
        /// The result of the comparison.
        compared: Compared,
    },
    /// The shell has measured the disk.
    DiskSpace {
        /// The free space in bytes.
        free: u64,
        /// The capacity in bytes.
        size: u64,
    },
    /// This host's data is damaged. The shell reports this repeatedly.
    Damaged,
    /// The process received SIGTERM, and should hand over its duties and exit.
    Terminate,
    /// This process's report has changed.
    Reported(ProcessReport),
    /// A client opened a stream.
    StreamOpened {
        /// The client.
        client: ClientId,
        /// The stream, numbered by the shell.
        feed: FeedId,
        /// The key to act with, if not the connection's own.
        key: Option<PublicKey>,
        /// What the stream delivers.
        kind: StreamKind,
        /// What the client has seen.
        token: SessionToken,
        /// Where the stream begins.
        since: VersionVector,
    },
    /// The result of `Evaluate`.
    Evaluated {
        /// The client.
        client: ClientId,
        /// The request's number.
        number: u64,
        /// The epoch in the transaction that evaluated it.
        epoch: Epoch,
        /// The response.
        result: Result<QueryResponse, Refusal>,
    },
    /// The result of `ReadStreams` or `ReadLiveStreams`.
    StreamsRead {
        /// The read.
        read: ReadId,
        /// The epoch in the transaction that read them.
        epoch: Epoch,
        /// The step of each stream and the cursor reached, or why all of them end.
        result: Result<(Vec<StreamStep>, VersionVector), Refusal>,
    },
    /// Another host's relay sent a pulse.
    Pulse {
        /// The sender, authenticated by its key.
        from: ProcessId,
        /// The boot id in the `Hello` of its connection.
        boot_id: u64,
        /// The pulse.
        pulse: Pulse,
    },
    /// The result of `ReadRepair`.
    RepairRead {
        /// The process that sent the request.
        asker: ProcessId,
        /// The id of the request.
        id: u64,
        /// The result.
        finding: Finding,
    },
    /// The shell's maintenance of the store has something to report.
    Upkeep(Upkeep),
    /// A gateway sent a write of an app.
    Act {
        /// The gateway.
        client: ClientId,
        /// The write.
        request: Request,
        /// Its lease, and how it relates to earlier attempts.
        terms: ActTerms,
    },
    /// The supervisor has started all processes of this host together. It must be the first input.
    JointStart,
    /// One of those processes has exited.
    JointStartFailed,
    /// The settings of admission and queries, at the start and after each change.
    Settings(gaggle_base::topology::EngineSettings),
}

/// An effect that a node asks the shell to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Send a message to a peer. If there is no connection, drop the message and start connecting.
    Send {
        /// The recipient.
        to: ProcessId,
        /// The message.
        message: PeerMessage,
    },
    /// Send a heartbeat datagram. If there is no connection, start connecting instead.
    Heartbeat {
        /// The recipient.
        to: ProcessId,
        /// The heartbeat.
        heartbeat: Heartbeat,
    },
    /// Send a frame on a client's request stream.
    Reply {
        /// The client.
        client: ClientId,
        /// The frame.
        frame: ServerFrame,
    },
    /// Send a frame on a feed's stream; followed by `FeedWritten` when the feed can take another.
    Feed {
        /// The feed.
        feed: FeedId,
        /// The frame.
        frame: FeedFrame,
    },
    /// Increment the store's epoch, which fences off the previous primary; followed by `EpochTaken`. This may wait
    /// indefinitely for the store's write lock.
    TakeEpoch,
    /// Commit a write; followed by `Persisted`. Writes that are queued together share a transaction.
    Persist {
        /// The id under which the outcome is reported.
        id: WriteId,
        /// The writer's epoch. The store rejects the commit if it has a newer one.
        epoch: Epoch,
        /// The write.
        write: Write,
    },
    /// Clamp the machine's clock to these bounds when timestamping future commits.
    BoundClock(ClockBounds),
    /// Read entries from the log; followed by `LogRead`.
    ReadLog {
        /// The read.
        read: ReadId,
        /// The origins to read, in order, each with the sequence number after which to start.
        after: Vec<(Origin, Seq)>,
        /// The size limit of the result.
        bytes_max: usize,
    },
    /// Read the state of the store; followed by `StoreStateRead`.
    ReadStoreState {
        /// The process that requested the state.
        asker: ProcessId,
    },
    /// Read a chunk of the tables; followed by `SnapshotRead`.
    ReadSnapshot {
        /// The read.
        read: ReadId,
        /// The key at which the chunk begins.
        at: Vec<u8>,
        /// The size after which the chunk ends.
        bytes_max: usize,
    },
    /// Read the digests of the log's blocks; followed by `DigestsRead`.
    ReadDigests {
        /// The read.
        read: ReadId,
        /// The origins to read, each with the sequence number after which to start.
        after: Vec<(Origin, Seq)>,
    },
    /// Compare another host's log digests with the local ones; followed by `DigestsCompared`.
    CompareDigests {
        /// The host that sent the digests.
        with: HostId,
        /// Its digests.
        told: Vec<LogDigest>,
    },
    /// Kill a stopped or hung sibling that blocks the store.
    Kill {
        /// The sibling.
        process: ProcessId,
    },
    /// End this process, because it has handed over its duties or cannot continue.
    Exit {
        /// The error, or `None` for an orderly exit.
        failure: Option<String>,
    },
    /// Evaluate a query; followed by `Evaluated`.
    Evaluate {
        /// The client.
        client: ClientId,
        /// The request's number.
        number: u64,
        /// The query.
        request: QueryRequest,
        /// The queue that it waits in.
        length: Length,
    },
    /// Advance streams; followed by `StreamsRead`.
    ReadStreams {
        /// The read.
        read: ReadId,
        /// The cursor of all these streams.
        from: VersionVector,
        /// How far they may advance.
        high_watermark: VersionVector,
        /// The streams.
        streams: Vec<StreamSubscription>,
    },
    /// Send a pulse, if there is a connection; start one if not.
    Pulse {
        /// The relay of another host.
        to: ProcessId,
        /// The pulse.
        pulse: Pulse,
    },
    /// Add an event to the cluster's history.
    Record(Event),
    /// Evaluate a request of a repair, as a long read; followed by `RepairRead`. It may be dropped under load.
    ReadRepair {
        /// The process that sent it.
        asker: ProcessId,
        /// The request.
        request: RepairRequest,
    },
    /// Advance the streams that keep up, with the process's [`StreamIndex`](crate::social::timelines::streams::StreamIndex);
    /// followed by `StreamsRead`.
    ReadLiveStreams {
        /// The read.
        read: ReadId,
        /// What to pass to the index.
        step: LiveRead,
    },
    /// `ReadSnapshot` for a host that has data; followed by `SnapshotRead`.
    ReadMissed {
        /// The read.
        read: ReadId,
        /// The key at which the chunk begins.
        at: Vec<u8>,
        /// The size after which the chunk ends.
        bytes_max: usize,
        /// The entries that the host holds, and that the chunk may leave out.
        held: VersionVector,
    },
}

/// The effects that a node asks for, in the order in which the shell must perform them.
pub type Outputs = Vec<Output>;
