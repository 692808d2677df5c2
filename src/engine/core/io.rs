//! What goes into a node and what comes out of it: the whole border between decisions and effects.

use std::net::IpAddr;

use crate::core::damage::Upkeep;
use crate::core::share::Share;
use crate::service::answer::QueryRequest;
use crate::service::commit::{Committed, Fenced, LogRead, StoreState, Write, WriteId};
use crate::service::feed::{FeedStep, LiveRead, StreamStep, StreamSubscription, Subscription};
use crate::service::log_digest::{Compared, LogDigest};
use crate::service::query::{Query, QueryResult};
use crate::service::repair::{Finding, RepairRequest};
use crate::service::snapshot::Chunk;
use crate::wire::client::{ActTerms, FeedFrame, Followed, Request, ServerFrame};
use crate::wire::events::Event;
use crate::wire::health::ProcessReport;
use crate::wire::heartbeat::{Heartbeat, Life, Pulse};
use crate::wire::peer::{PeerHello, PeerMessage};
use gaggle_base::error::Refusal;
use gaggle_base::id::{
    ClientId, Epoch, FeedId, HostId, Origin, ProcessId, PublicKey, Seq, SessionToken, VersionVector,
};
use gaggle_base::time::ClockBounds;
use gaggle_base::topology::Readers;
use gaggle_protocol::model::requests::query::StreamKind;
use gaggle_protocol::model::requests::response::QueryResponse;

/// A read under way, numbered by the node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReadId(pub u64);

/// How long a read may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Length {
    /// Some milliseconds.
    Short,
    /// It may look at all that is stored, or is one of many.
    Long,
}

/// Numbers a primary's writes, and hands them to the store under its epoch.
#[derive(Debug)]
pub(crate) struct WriteSequencer {
    epoch: Epoch,
    last: u64,
}

impl WriteSequencer {
    /// Nothing written yet. No epoch is taken twice, so a late answer is never taken for one of another epoch.
    pub(crate) fn new(epoch: Epoch) -> Self {
        Self { epoch, last: epoch.0 << 32 }
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.epoch
    }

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
    /// A newer epoch was taken.
    Fenced(Fenced),
    /// No room, or a damaged row; nothing was stored.
    Full,
    /// The store cannot be believed any more.
    Failed(String),
}

/// What a client's key may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rank {
    /// Nothing but what everybody may.
    Person,
    /// It is the key of one of the cluster's processes, so whoever proves it runs one of the cluster's machines.
    Operator,
}

/// What happens to a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// Our connection to this process is proven and its `Hello` was read: `Send` reaches it from now on.
    PeerUp {
        /// Who.
        peer: ProcessId,
        /// What it said.
        hello: PeerHello,
    },
    /// Our connection to this process broke; messages sent since the last answer may be lost.
    PeerDown {
        /// Who.
        peer: ProcessId,
    },
    /// A message on a stream; each lane of each sender is in order.
    Peer {
        /// Who sent it: the proven key.
        from: ProcessId,
        /// What.
        message: PeerMessage,
    },
    /// A datagram.
    Heartbeat {
        /// Who sent it: the proven key.
        from: ProcessId,
        /// What.
        heartbeat: Heartbeat,
    },
    /// The kernel tells of a process of this host. Every sibling that is found or not found at start is told once
    /// before anything else, then every change.
    Sibling {
        /// Who.
        process: ProcessId,
        /// How it is now.
        life: Life,
        /// Its operating system's number, 0 if it has none.
        pid: u32,
    },
    /// A client's connection is open; its key, if it showed one, is proven.
    ClientOpened {
        /// Which.
        client: ClientId,
        /// Who.
        key: Option<PublicKey>,
        /// What that key may do.
        rank: Rank,
        /// Where it comes from. IPv6 addresses of one network count as one.
        addr: IpAddr,
    },
    /// Whom a client's key speaks for, as the store has it. This is told before its requests, and only decides for whom they count.
    ClientIdentified {
        /// Which.
        client: ClientId,
        /// That person; the address if the key has no name, or speaks for nobody now.
        share: Share,
    },
    /// A request of a client.
    Client {
        /// Which.
        client: ClientId,
        /// What.
        request: Request,
    },
    /// A client opened a feed.
    FeedOpened {
        /// Whose.
        client: ClientId,
        /// Numbered by the shell.
        feed: FeedId,
        /// What it tells.
        list: Followed,
        /// What the client has seen.
        token: SessionToken,
        /// Where the feed begins.
        since: VersionVector,
    },
    /// The feed's last frame was handed to the network: it can take another.
    FeedWritten {
        /// Which.
        feed: FeedId,
    },
    /// The client closed the feed, or its stream broke.
    FeedClosed {
        /// Which.
        feed: FeedId,
    },
    /// A client's connection is gone, and its feeds with it.
    ClientClosed {
        /// Which.
        client: ClientId,
    },
    /// The answer to `TakeEpoch`.
    EpochTaken(Result<StoreState, CommitError>),
    /// The answer to one or more `Persist`, in order.
    Persisted {
        /// Which.
        writes: Vec<WriteId>,
        /// What became of them, all together.
        result: Result<Committed, CommitError>,
    },
    /// The answer to `ReadLog`.
    LogRead {
        /// Which.
        read: ReadId,
        /// What was found.
        chunk: LogRead,
    },
    /// The answer to `ReadStoreState`.
    StoreStateRead {
        /// Who wants to know.
        asker: ProcessId,
        /// What was found.
        store_state: StoreState,
    },
    /// The answer to `ReadSnapshot`.
    SnapshotRead {
        /// Which.
        read: ReadId,
        /// What was found.
        chunk: Chunk,
        /// The state in the same transaction.
        store_state: StoreState,
    },
    /// The answer to `ReadLog` or `ReadSnapshot` if a row is damaged.
    ReadFailed {
        /// Which.
        read: ReadId,
    },
    /// The answer to `ReadDigests`.
    DigestsRead {
        /// Which.
        read: ReadId,
        /// What was found.
        digests: Vec<LogDigest>,
    },
    /// The answer to `CompareDigests`.
    DigestsCompared {
        /// Who told them.
        with: HostId,
        /// What was found.
        compared: Compared,
    },
    /// The answer to `Query`.
    QueryDone {
        /// Whose.
        client: ClientId,
        /// The request's number.
        number: u64,
        /// The epoch in the transaction that answered.
        epoch: Epoch,
        /// The answer.
        result: QueryResult,
    },
    /// The answer to `ReadFeeds`.
    FeedsRead {
        /// Which.
        read: ReadId,
        /// The epoch in the transaction that answered.
        epoch: Epoch,
        /// What each feed is told, and the cursor reached; or why all of them end.
        result: Result<(Vec<FeedStep>, VersionVector), Refusal>,
    },
    /// The disk was looked at.
    DiskSpace {
        /// Bytes that are free.
        free: u64,
        /// All its bytes.
        size: u64,
    },
    /// The data of this host is damaged. This is told again and again.
    Damaged,
    /// SIGTERM: hand the duties over and leave.
    Terminate,
    /// This process's report has changed.
    Reported(ProcessReport),
    /// A client opened a version 2 stream.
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
        /// The sender: the proven key.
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
    /// News from the upkeep of the store.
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
}

/// What a node wants done, in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Send a message, if there is a connection; start one if not (this message is then lost).
    Send {
        /// To whom.
        to: ProcessId,
        /// What.
        message: PeerMessage,
    },
    /// Send a datagram, if there is a connection; start one if not.
    Heartbeat {
        /// To whom.
        to: ProcessId,
        /// What.
        heartbeat: Heartbeat,
    },
    /// Send a frame on a client's request stream.
    Reply {
        /// To whom.
        client: ClientId,
        /// What.
        frame: ServerFrame,
    },
    /// Send a frame on a feed's stream; `FeedWritten` tells when it can take another.
    Feed {
        /// To whom.
        feed: FeedId,
        /// What.
        frame: FeedFrame,
    },
    /// Take the store's next epoch (it may wait for the lock without a limit); answered by `EpochTaken`.
    TakeEpoch,
    /// Commit under this epoch; what waits together is committed together. Answered by `Persisted`.
    Persist {
        /// Which.
        id: WriteId,
        /// The fence.
        epoch: Epoch,
        /// What.
        write: Write,
    },
    /// Date what is committed from now on by the machine's clock within these bounds.
    BoundClock(ClockBounds),
    /// Read entries after these places; answered by `LogRead`.
    ReadLog {
        /// Which.
        read: ReadId,
        /// After which places, in order.
        after: Vec<(Origin, Seq)>,
        /// At most so many bytes.
        bytes_max: usize,
    },
    /// Read how the store stands; answered by `StoreStateRead`.
    ReadStoreState {
        /// Who wants to know.
        asker: ProcessId,
    },
    /// Read a chunk of the tables; answered by `SnapshotRead`.
    ReadSnapshot {
        /// Which.
        read: ReadId,
        /// Where it begins.
        at: Vec<u8>,
        /// It ends after so many bytes.
        bytes_max: usize,
    },
    /// Read the digests of the log after these places; answered by `DigestsRead`.
    ReadDigests {
        /// Which.
        read: ReadId,
        /// After which places.
        after: Vec<(Origin, Seq)>,
    },
    /// Compare digests of the log with those that are here; answered by `DigestsCompared`.
    CompareDigests {
        /// Who told them.
        with: HostId,
        /// The digests.
        told: Vec<LogDigest>,
    },
    /// Answer a query; answered by `QueryDone`.
    Query {
        /// Whose.
        client: ClientId,
        /// The request's number.
        number: u64,
        /// Up to where it is answered.
        high_watermark: VersionVector,
        /// Who may read.
        readers: Readers,
        /// What is asked.
        query: Query,
        /// With which others it waits.
        length: Length,
    },
    /// Advance version 1 streams; followed by `FeedsRead`. A node emits `ReadStreams` instead.
    ReadFeeds {
        /// Which.
        read: ReadId,
        /// From where.
        from: VersionVector,
        /// How far.
        high_watermark: VersionVector,
        /// For whom.
        feeds: Vec<Subscription>,
    },
    /// End a stopped or hung process of this host that holds the store's lock.
    Kill {
        /// Which.
        process: ProcessId,
    },
    /// End this process: all is handed over, or it cannot go on.
    Exit {
        /// Why, if something is wrong.
        failure: Option<String>,
    },
    /// Evaluate a version 2 query; followed by `Evaluated`.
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
    /// Advance streams of either protocol; followed by `StreamsRead`.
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
    /// Advance the streams that keep up, with the process's [`StreamIndex`](crate::service::feed::StreamIndex); followed by
    /// `StreamsRead`.
    ReadLiveStreams {
        /// The read.
        read: ReadId,
        /// What to pass to the index.
        step: LiveRead,
    },
}

/// The ordered list of what a node wants done.
pub type Outputs = Vec<Output>;
