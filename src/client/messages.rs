//! What the handle, the driver and its tasks tell each other.

use std::sync::{Mutex, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, broadcast, mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::backend::Transport;
use crate::error::ClientError;
use crate::options::ServerAddr;
use crate::session::{Ask, CallId, ConnId, FeedKey, Input, Notice};
use gaggle_base::id::{HostId, ProcessId, SessionToken, VersionVector};
use gaggle_base::time::Wall;
use gaggle_net::FrameSender;
use gaggle_protocol::model::requests::response::StreamEvent;
use gaggle_protocol::wire::client::{Response, StreamRequest};

/// Notices kept for a slow reader; older ones are dropped.
const NOTICES_MAX: usize = 64;

/// From a handle to the driver.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly every command is the large one")]
pub(super) enum DriverMessage {
    Call {
        call: CallId,
        ask: Ask,
        deadline: Instant,
        reply: oneshot::Sender<Result<Response, ClientError>>,
        /// Held until there is an answer, also if the caller has gone: the request is still asked.
        permit: OwnedSemaphorePermit,
    },
    Follow {
        feed: FeedKey,
        list: StreamRequest,
        since: VersionVector,
        batches: mpsc::Sender<FeedBatch>,
        stop: CancellationToken,
    },
    Servers(Vec<ServerAddr>),
}

/// From the driver to a feed's reader.
#[derive(Debug)]
pub(super) enum FeedBatch {
    Items { items: Vec<StreamEvent>, cursor: VersionVector },
    Refused(ClientError),
}

/// Room for one batch in a feed's channel.
pub(super) type FeedPermit = mpsc::OwnedPermit<FeedBatch>;

/// From the driver's tasks to the driver.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly every event is the large one")]
pub(super) enum Event {
    /// The request stream is open.
    Connected { conn: ConnId, link: Transport, frames: FrameSender },
    /// For the session. A frame of a feed brings the permit for its items.
    Input { input: Input, permit: Option<FeedPermit> },
}

/// What a handle can read without asking the driver.
#[derive(Debug, Clone, Default)]
pub(super) struct Snapshot {
    pub(super) token: SessionToken,
    pub(super) director: Option<ProcessId>,
    pub(super) served_by: Option<(HostId, ProcessId)>,
    /// The wire version of the connection to that primary.
    pub(super) wire_version: Option<u16>,
    /// By how much the clock of the host that answered last is ahead of this machine's, in microseconds; negative if it is behind.
    pub(super) host_ahead_us: i64,
}

fn machine_time() -> Wall {
    Wall(u64::try_from(jiff::Timestamp::now().as_microsecond()).unwrap_or_default())
}

/// What the handle and the driver share. A plain mutex: it is held for a copy, never across an await.
#[derive(Debug)]
pub(super) struct Shared {
    snapshot: Mutex<Snapshot>,
    pub(super) notices: broadcast::Sender<Notice>,
}

impl Shared {
    pub(super) fn new(token: SessionToken) -> Self {
        let snapshot = Snapshot { token, ..Snapshot::default() };
        Self { snapshot: Mutex::new(snapshot), notices: broadcast::channel(NOTICES_MAX).0 }
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&Snapshot) -> T) -> T {
        read(&self.snapshot.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The machine's time, or that of the host that answered last if the machine's is behind it.
    pub(super) fn now(&self) -> Wall {
        machine_time().max(self.host_time())
    }

    /// The time of the host that answered last.
    pub(super) fn host_time(&self) -> Wall {
        Wall(machine_time().0.saturating_add_signed(self.read(|snapshot| snapshot.host_ahead_us)))
    }

    /// A host answers, and says what time it has; 0 is none.
    pub(super) fn compare_clocks(&self, host: Wall) {
        if host == Wall(0) {
            return;
        }
        let host_ahead_us = host.0.wrapping_sub(machine_time().0).cast_signed();
        self.update(|snapshot| snapshot.host_ahead_us = host_ahead_us);
    }

    pub(super) fn update(&self, change: impl FnOnce(&mut Snapshot)) {
        change(&mut self.snapshot.lock().unwrap_or_else(PoisonError::into_inner));
    }
}
