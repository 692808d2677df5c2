//! The inputs, outputs and configuration of a session.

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

/// A caller's request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Ask {
    /// The key on whose behalf the request is made, if it is not the session's own.
    pub(crate) key: Option<PublicKey>,
    pub(crate) body: RequestBody,
    /// Set if it is an app's act.
    pub(crate) terms: Option<ActTerms>,
    /// The process that must respond, if the caller has chosen one.
    pub(crate) process: Option<ProcessId>,
}

impl From<RequestBody> for Ask {
    fn from(body: RequestBody) -> Self {
        Self { key: None, body, terms: None, process: None }
    }
}

/// Whether the session's connections authenticate with a user's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Login {
    /// They do not. The session chooses no server, and can request only assignments, status, health and drains.
    Anonymous,
    User,
}

#[derive(Debug, Clone)]
pub(crate) struct SessionConfig {
    /// The processes that the session may connect to, in the order in which it asks them for an assignment.
    pub(crate) servers: Vec<(ProcessId, SocketAddr)>,
    /// A process to ask before those in `servers`.
    pub(crate) director: Option<ProcessId>,
    /// Use this host only.
    pub(crate) via: Option<HostId>,
    /// Prefer this host whenever it is ready.
    pub(crate) near: Option<HostId>,
    /// The token of an earlier session to continue from.
    pub(crate) token: SessionToken,
    pub(crate) standby: Standby,
    /// How long the session waits after choosing a server before it connects to a standby. The delay spares one-shot
    /// commands a handshake, and avoids a second wave of handshakes just after many clients have failed over.
    pub(crate) standby_after: Duration,
    pub(crate) login: Login,
}

/// Why a connection ended or could not be established.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Trouble {
    pub(crate) kind: TroubleKind,
    pub(crate) why: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TroubleKind {
    /// A failure that may be temporary, such as a timeout, a reset or a full server.
    Network,
    /// The process does not prove its key, or does not accept ours.
    Identity,
    /// The process sent malformed data, or has no version in common with the client.
    Protocol,
}

/// An event that the driver passes to a session.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "inputs are handled at once, and a box would cost each call an allocation"
)]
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
    /// Part of a frame arrived. On a slow link, a frame may take seconds and delay the response to a probe.
    Receiving { conn: ConnId },
    /// Replaces the processes that the session may connect to.
    Servers { servers: Vec<(ProcessId, SocketAddr)> },
    /// A caller makes a request, which fails at the deadline.
    Call { call: CallId, ask: Ask, deadline: Instant },
    /// A caller wants a feed that begins after this cursor.
    FeedWant { feed: FeedKey, list: StreamRequest, since: VersionVector },
    /// A frame came on a feed's stream.
    FeedFrame { feed: FeedKey, stream: StreamId, frame: FeedFrame },
    /// A feed's stream broke or could not be opened.
    FeedBroken { feed: FeedKey, stream: StreamId },
    /// The caller has dropped this feed.
    FeedDropped { feed: FeedKey },
}

/// An action that the driver must perform for a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Output {
    /// Connect to one of the configured servers; answered by `Connected` or `ConnectFailed`.
    Dial { conn: ConnId, process: ProcessId, addr: SocketAddr },
    /// Close a connection or cancel its attempt. The session needs no further input about it.
    Close { conn: ConnId },
    /// Send a frame on the request stream.
    Send { conn: ConnId, frame: ClientFrame },
    /// Open a stream for a feed, send this frame, and read.
    OpenFeed { conn: ConnId, feed: FeedKey, stream: StreamId, frame: ClientFrame },
    /// Close a feed's stream. Any further frames from it are ignored.
    CloseFeed { feed: FeedKey, stream: StreamId },
    /// Give the feed's reader these items, which may be none; at most once for each `FeedFrame`.
    FeedItems { feed: FeedKey, items: Vec<StreamEvent>, cursor: VersionVector },
    /// End the feed with this error.
    FeedRefused { feed: FeedKey, error: ClientError },
    /// Complete a call with this result.
    Answer { call: CallId, result: Result<Response, ClientError> },
    /// Pass a notice to the application.
    Notice(Notice),
}

/// The actions to perform, in order.
pub(crate) type Outputs = Vec<Output>;
