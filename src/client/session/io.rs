//! What goes into a session and what comes out of it.

use std::net::SocketAddr;
use std::time::Duration;

use crate::error::ClientError;
use crate::options::Standby;
use gaggle_base::id::{EntryId, HostId, ProcessId, PublicKey, SessionToken, VersionVector};
use gaggle_base::time::Instant;
use gaggle_protocol::model::requests::response::StreamEvent;
use gaggle_protocol::wire::client::{
    ActTerms, ClientFrame, FeedFrame, RequestBody, Response, ServerFrame, StreamRequest,
};

/// A connection, numbered by the session. No number is used again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ConnId(pub u64);
/// A caller's request, numbered by the caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CallId(pub u64);
/// A caller's feed, numbered by the caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FeedKey(pub u64);
/// One of the streams that a feed has had, numbered by the session. No number is used again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StreamId(pub u64);

/// A change of the connection, for a log or a status line. None needs an action from the program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// The server has stopped responding, and the client is looking for another.
    Reconnecting,
    /// Another process serves the client now.
    Moved {
        /// The host of the new server.
        host: HostId,
        /// The new server.
        process: ProcessId,
    },
    /// The session has seen writes that no reachable host holds. It continues without them.
    Missing {
        /// The first and the last entry of each gap.
        gaps: Vec<(EntryId, EntryId)>,
    },
    /// A stream is waiting, because the client or the server is at its limit of open streams.
    FeedWaits {
        /// A description of the limit.
        why: String,
    },
}

/// What a caller asks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Ask {
    /// Who asks, if not the session's own key.
    pub(crate) key: Option<PublicKey>,
    pub(crate) body: RequestBody,
    /// Set if it is an app's act.
    pub(crate) terms: Option<ActTerms>,
}

impl From<RequestBody> for Ask {
    fn from(body: RequestBody) -> Self {
        Self { key: None, body, terms: None }
    }
}

/// Whether the connections prove a person's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Login {
    /// No: only assignments, status and drain can be asked, and no server is chosen.
    Anonymous,
    Person,
}

#[derive(Debug, Clone)]
pub(crate) struct SessionConfig {
    /// The processes that may be connected to, in the order in which they are asked where to go.
    pub(crate) servers: Vec<(ProcessId, SocketAddr)>,
    /// Asked before them.
    pub(crate) director: Option<ProcessId>,
    /// Use this host only.
    pub(crate) via: Option<HostId>,
    /// Begin with this host, if it is ready.
    pub(crate) near: Option<HostId>,
    /// What has been seen in earlier sessions.
    pub(crate) token: SessionToken,
    pub(crate) standby: Standby,
    /// How long a server must have been good before a standby is connected: not for a single question, nor by a whole
    /// crowd in the moment after it has moved.
    pub(crate) standby_after: Duration,
    pub(crate) login: Login,
}

/// Why a connection ended or did not come to be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Trouble {
    pub(crate) kind: TroubleKind,
    pub(crate) why: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TroubleKind {
    /// Silence, a reset, no room: it may be otherwise soon.
    Network,
    /// The process does not prove its key, or does not accept ours.
    Identity,
    /// Bytes or versions that are not understood.
    Protocol,
}

/// What happens to a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Input {
    /// The first input.
    Start,
    /// A `Dial` succeeded, and the request stream is open.
    Connected { conn: ConnId },
    /// A `Dial` failed. The connection is gone.
    ConnectFailed { conn: ConnId, trouble: Trouble },
    /// A connection is gone.
    Disconnected { conn: ConnId, trouble: Trouble },
    /// A frame came on the request stream.
    Frame { conn: ConnId, frame: ServerFrame },
    /// A part of one came. Over a thin line the whole may take seconds, and the answer to a probe waits behind it.
    Receiving { conn: ConnId },
    /// These processes may be connected to from now on, and no others.
    Servers { servers: Vec<(ProcessId, SocketAddr)> },
    /// A caller asks, and gives up at the deadline.
    Call { call: CallId, ask: Ask, deadline: Instant },
    /// A caller wants a feed that begins after this cursor.
    FeedWant { feed: FeedKey, list: StreamRequest, since: VersionVector },
    /// A frame came on a feed's stream.
    FeedFrame { feed: FeedKey, stream: StreamId, frame: FeedFrame },
    /// A feed's stream broke or could not be opened.
    FeedBroken { feed: FeedKey, stream: StreamId },
    /// Nobody reads this feed any more.
    FeedDropped { feed: FeedKey },
}

/// What a session wants done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Output {
    /// Connect to one of the configured servers; answered by `Connected` or `ConnectFailed`.
    Dial { conn: ConnId, process: ProcessId, addr: SocketAddr },
    /// End a connection, or the attempt at one. The session wants to hear nothing more of it.
    Close { conn: ConnId },
    /// Send a frame on the request stream.
    Send { conn: ConnId, frame: ClientFrame },
    /// Open a stream for a feed, send this frame, and read.
    OpenFeed { conn: ConnId, feed: FeedKey, stream: StreamId, frame: ClientFrame },
    /// Close a feed's stream. What it still brings is ignored.
    CloseFeed { feed: FeedKey, stream: StreamId },
    /// Give the feed's reader these items, which may be none; at most once for each `FeedFrame`.
    FeedItems { feed: FeedKey, items: Vec<StreamEvent>, cursor: VersionVector },
    /// End the feed with this error.
    FeedRefused { feed: FeedKey, error: ClientError },
    /// Answer a call.
    Answer { call: CallId, result: Result<Response, ClientError> },
    /// Tell whoever listens.
    Notice(Notice),
}

/// What a session wants done, in order.
pub(crate) type Outputs = Vec<Output>;
