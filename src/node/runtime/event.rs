//! The events that tasks and threads send to the driver: inputs for the node, and the channels for its outputs.

use std::net::IpAddr;
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::lanes::Lanes;
use super::multiplex::FeedSink;
use gaggle_base::id::{ClientId, FeedId, ProcessId, PublicKey};
use gaggle_engine::mesh::io::{Input, Rank};
use gaggle_engine::wire::client::ActTerms;
use gaggle_engine::wire::client::{ClusterStatus, Request};
use gaggle_engine::wire::health::ClusterHealth;
use gaggle_engine::wire::peer::PeerHello;
use gaggle_net::{FrameSender, Usage};

/// An event for the driver. Each task uses one channel, so its events arrive in order.
#[derive(Debug)]
pub(super) enum Event {
    /// An input for the node.
    Input(Input),
    /// Our connection to a peer is ready to send.
    LinkUp {
        /// The peer.
        peer: ProcessId,
        /// The peer's `Hello`, with its versions and boot id.
        hello: PeerHello,
        /// Where messages to it go.
        lanes: Lanes,
    },
    /// Our connection to a peer broke.
    LinkDown {
        /// The peer.
        peer: ProcessId,
        /// The connection's serial number, so that a late event cannot close a newer connection.
        serial: u64,
    },
    /// A peer has connected to us. If it was restarted, our connection to it is dead.
    PeerArrived {
        /// The peer.
        peer: ProcessId,
        /// Its boot id.
        boot_id: u64,
    },
    /// The kernel has finished a sibling's exit. Its death is usually reported earlier, while it still holds its locks.
    SiblingEnded,
    /// A client has connected and said `Hello`.
    ClientOpened {
        /// The client.
        client: ClientId,
        /// The key that it has proved.
        key: Option<PublicKey>,
        /// Whether the key is an operator's or a user's.
        rank: Rank,
        /// The client's network address.
        addr: IpAddr,
        /// The wire version of its connection.
        version: u16,
        /// Where its replies go. Dropping this ends the connection.
        frames: FrameSender,
        /// The memory that it is charged for.
        usage: Arc<Usage>,
    },
    /// A client's request.
    Request {
        /// The client.
        client: ClientId,
        /// The request.
        request: Request,
        /// Set if it is an app's act.
        terms: Option<ActTerms>,
        /// The request's slot in the queue. Each connection has only a few, so that it cannot crowd out others. The
        /// driver frees the slot by dropping it.
        permit: OwnedSemaphorePermit,
    },
    /// A client has opened a live feed.
    FeedOpened {
        /// The client.
        client: ClientId,
        /// The feed.
        feed: FeedId,
        /// The input that opens it.
        opened: Input,
        /// Where its frames go. Dropping this ends the stream.
        frames: FeedSink,
    },
    /// One frame of each of these streams was written to a gateway.
    FeedsWritten(Vec<FeedId>),
    /// A request for this process's view of the cluster.
    Status(oneshot::Sender<(ClusterStatus, ClusterHealth)>),
    /// The store has failed.
    Failed(String),
    /// A row that the process itself needs is damaged.
    Damaged(String),
    /// End at once, because of a second signal.
    Abort,
}
