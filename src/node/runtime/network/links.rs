//! Outgoing connections to other processes.
//!
//! A process sends only on connections that it has opened itself, so two processes never have to agree on which of two
//! connections to use. A link has two streams, or lanes, so that bulk data never delays an election.
//!
//! Each link has a task, which cycles through these states:
//!
//! 1. **Idle**, until the node has something to send.
//! 2. **Connecting**, until the peer's `Hello` arrives. A failure leads back to idle after an exponential backoff,
//!    which ends early if the peer restarts and connects to this process.
//! 3. **Up**, until the connection breaks, a send queue overflows, or the peer dies or restarts.
//!
//! The node gets `PeerUp` when a link comes up, and one `PeerDown` when it ends. Messages for a link that is not up are
//! dropped, so the node must be able to resend them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

use super::shared::Shared;
use crate::runtime::event::Event;
use crate::runtime::lanes::Lanes;
use gaggle_base::convert;
use gaggle_base::id::{ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_engine::mesh::io::Input;
use gaggle_engine::wire::frame;
use gaggle_engine::wire::heartbeat::{Heartbeat, Pulse};
use gaggle_engine::wire::peer::{Lane, PeerHello, PeerMessage};
use gaggle_net::{CloseCode, CloseReason, DialError, FrameReader, FrameWriter, Link, SendError};

/// The first and the longest pause between two attempts to connect.
const PAUSE: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// How long the last frames have to arrive before the connection is closed.
const LINGER: Duration = Duration::from_millis(100);

/// The first byte of a stream between processes.
pub(crate) const fn lane_byte(lane: Lane) -> u8 {
    match lane {
        Lane::Control => 0,
        Lane::Bulk => 1,
    }
}

/// What the driver knows of one peer.
#[derive(Debug)]
struct Peer {
    /// Wakes the link's task when the node has something to send.
    wanted: Arc<Notify>,
    /// Makes the task retry at once, because the peer has just connected to this process.
    retry: Arc<Notify>,
    lanes: Option<Lanes>,
    /// The last two boot ids with which it connected to us. Those of a clone and its original alternate.
    boot_ids: [Option<u64>; 2],
}

/// All links of a process. The driver owns them.
pub(crate) struct Links {
    shared: Arc<Shared>,
    peers: BTreeMap<ProcessId, Peer>,
    /// Whether the warning about oversized heartbeats has been logged. It is logged only once.
    shortened_logged: bool,
}

impl Links {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, peers: BTreeMap::new(), shortened_logged: false }
    }

    /// Sends a message if the link is up, and opens it if not. A message that is too new for the peer is dropped.
    /// A full queue closes the link.
    pub(crate) fn send(&mut self, to: ProcessId, message: &PeerMessage) -> Option<Input> {
        let peer = self.want(to)?;
        let lanes = peer.lanes.as_ref()?;
        if message.since() > lanes.version {
            return None;
        }
        let lane = match message.lane() {
            Lane::Control => &lanes.control,
            Lane::Bulk => &lanes.bulk,
        };
        match lane.try_send(message) {
            // The task of the link reports its end.
            Ok(()) | Err(SendError::Closed) => None,
            Err(SendError::Full) => {
                tracing::warn!(peer = %to, "the send queue for a peer is full: reconnecting");
                self.close(to, CloseCode::TooSlow)
            }
            Err(SendError::Frame(error)) => {
                tracing::error!(peer = %to, %error, "cannot send a message");
                None
            }
        }
    }

    /// Sends a heartbeat if the link is up, and opens it if not.
    pub(crate) fn send_heartbeat(&mut self, to: ProcessId, heartbeat: Heartbeat) {
        let Some(link) = self.want(to).and_then(|peer| peer.lanes.as_ref()).map(|lanes| lanes.link.clone()) else {
            return;
        };
        let (bytes, shortened) = encode_heartbeat(heartbeat);
        if shortened && !self.shortened_logged {
            self.shortened_logged = true;
            tracing::warn!("heartbeats exceed the datagram size: omitting part of the status");
        }
        if let Err(error) = link.send_datagram(bytes) {
            tracing::debug!(peer = %to, %error, "cannot send a heartbeat");
        }
    }

    /// Sends a pulse if the link is up, and opens it if not.
    pub(crate) fn send_pulse(&mut self, to: ProcessId, pulse: Pulse) {
        if let Some(lanes) = self.want(to).and_then(|peer| peer.lanes.as_ref())
            && let Err(error) = lanes.pulses.send(pulse)
        {
            tracing::debug!(peer = %to, %error, "cannot send a pulse");
        }
    }

    /// Stores the lanes of a new link, and returns the input that announces it to the node.
    pub(crate) fn on_up(&mut self, id: ProcessId, hello: PeerHello, lanes: Lanes) -> Option<Input> {
        let peer = self.peers.get_mut(&id)?;
        peer.lanes = Some(lanes);
        Some(Input::PeerUp { peer: id, hello })
    }

    /// Handles the end of a link. Returns `PeerDown`, unless the node has already had it for this link.
    pub(crate) fn on_down(&mut self, id: ProcessId, serial: u64) -> Option<Input> {
        let peer = self.peers.get_mut(&id)?;
        peer.lanes.take_if(|lanes| lanes.serial == serial)?;
        Some(Input::PeerDown { peer: id })
    }

    /// A peer has connected to us. If it was restarted, our link leads to its former process.
    pub(crate) fn on_arrived(&mut self, id: ProcessId, boot_id: u64) -> Option<Input> {
        let peer = self.peers.get_mut(&id)?;
        // Once for each boot id: two processes that start together must not keep interrupting each other's attempts.
        let is_new = !peer.boot_ids.contains(&Some(boot_id));
        if is_new {
            peer.boot_ids = [Some(boot_id), peer.boot_ids[0]];
        }
        if !is_new || peer.lanes.as_ref().is_some_and(|lanes| lanes.boot_id == boot_id) {
            return None;
        }
        peer.wanted.notify_one();
        peer.retry.notify_one();
        self.close(id, CloseCode::Replaced)
    }

    /// Closes the link to a sibling whose death the kernel has reported.
    pub(crate) fn close_dead(&mut self, id: ProcessId) -> Option<Input> {
        self.close(id, CloseCode::Goodbye)
    }

    fn close(&mut self, id: ProcessId, code: CloseCode) -> Option<Input> {
        let lanes = self.peers.get_mut(&id)?.lanes.take()?;
        lanes.link.close(code, "");
        Some(Input::PeerDown { peer: id })
    }

    /// Returns a peer's state. Starts its task on first use, and asks the task to connect if the link is down.
    fn want(&mut self, id: ProcessId) -> Option<&Peer> {
        if !self.peers.contains_key(&id) {
            let addr = self.shared.topology.process(id)?.addr;
            let wanted = Arc::new(Notify::new());
            let retry = Arc::new(Notify::new());
            let connector = Connector {
                shared: Arc::clone(&self.shared),
                id,
                addr,
                wanted: Arc::clone(&wanted),
                retry: Arc::clone(&retry),
                last_error: String::new(),
                distrusted: false,
            };
            self.shared.tasks.spawn(connector.run());
            self.peers.insert(id, Peer { wanted, retry, lanes: None, boot_ids: [None; 2] });
        }
        let peer = self.peers.get(&id)?;
        if peer.lanes.is_none() {
            peer.wanted.notify_one();
        }
        Some(peer)
    }
}

/// The task of one link. It waits until the link is wanted, connects, writes until the link ends, and begins again.
/// After a failure it pauses.
struct Connector {
    shared: Arc<Shared>,
    id: ProcessId,
    addr: SocketAddr,
    wanted: Arc<Notify>,
    retry: Arc<Notify>,
    /// The last error in the log, so that it is not repeated.
    last_error: String,
    /// Whether a failure of authentication has been logged since the last successful connection.
    distrusted: bool,
}

/// Why there is no link.
#[derive(Debug, thiserror::Error)]
enum OpenError {
    /// One side rejects the other's key, cluster or version. An operator must fix that.
    #[error("{0}")]
    Distrust(String),
    /// Any other failure, which may be temporary.
    #[error("{0}")]
    Network(String),
}

/// A new link, with the writers of its lanes.
struct Opened {
    hello: PeerHello,
    lanes: Lanes,
    control: FrameWriter<quinn::SendStream>,
    bulk: FrameWriter<quinn::SendStream>,
}

impl Connector {
    async fn run(mut self) {
        let shared = Arc::clone(&self.shared);
        tokio::select! {
            () = shared.cancel.cancelled() => {}
            () = self.connect_forever() => {}
        }
    }

    async fn connect_forever(&mut self) {
        let retry = Arc::clone(&self.retry);
        let mut pause = PAUSE;
        for serial in 1_u64.. {
            self.wanted.notified().await;
            let opened = tokio::select! {
                biased;
                () = retry.notified() => {
                    pause = PAUSE;
                    self.wanted.notify_one();
                    continue;
                }
                opened = timeout(limits::CONNECT_TIMEOUT, self.open(serial)) => opened,
            };
            match opened {
                Ok(Ok(opened)) => {
                    pause = PAUSE;
                    self.last_error.clear();
                    if std::mem::take(&mut self.distrusted) {
                        tracing::info!(peer = %self.id, "peer authentication succeeded again");
                    }
                    if self.write(opened).await.is_err() {
                        return;
                    }
                    continue;
                }
                Ok(Err(error)) => self.log(error, pause),
                Err(_) => self.log(OpenError::Network(format!("{} does not answer", self.addr)), pause),
            }
            tokio::select! {
                () = tokio::time::sleep(pause) => pause = (pause * 2).min(PAUSE_MAX),
                () = retry.notified() => {
                    pause = PAUSE;
                    self.wanted.notify_one();
                }
            }
        }
    }

    /// Logs a failed attempt. Authentication failures become a warning only at the longest backoff, because keys are
    /// briefly missing when a cluster first starts.
    fn log(&mut self, error: OpenError, pause: Duration) {
        let is_distrust = matches!(error, OpenError::Distrust(_));
        let reason = error.to_string();
        if is_distrust && pause >= PAUSE_MAX && !self.distrusted {
            self.distrusted = true;
            tracing::warn!(peer = %self.id, reason, "cannot connect: peer authentication failed");
        } else if reason != self.last_error {
            tracing::debug!(peer = %self.id, reason, "not connected");
        }
        self.last_error = reason;
    }

    /// Connects, and exchanges `Hello`.
    async fn open(&self, serial: u64) -> Result<Opened, OpenError> {
        let file = format!("certs/{}.pub", self.id);
        let missing = || OpenError::Distrust(format!("{file} is missing or cannot be read: copy it from its machine"));
        let key = self.shared.key_of(self.id).ok_or_else(missing)?;
        let link = self.shared.endpoint.dial_peer(self.addr, key).await.map_err(|error| {
            if let DialError::WrongIdentity { addr, .. } = error {
                OpenError::Distrust(format!("the key of {addr} does not match {file}: copy that file from its machine"))
            } else {
                network(error)
            }
        })?;
        let first = frame::encode(&self.shared.hello).map_err(network)?;
        let opened = open_lane(&link, Lane::Control, &first).await;
        let control = opened.map_err(|error| link.close_reason().map_or(error, refused))?;
        let answer = link.accept_uni().await.map_err(refused)?;
        let hello: PeerHello = FrameReader::new(answer).read_within(limits::CONNECT_TIMEOUT).await.map_err(network)?;
        let version = check_hello(&hello, &self.shared.hello).map_err(|(code, reason)| {
            link.close(code, &reason);
            OpenError::Distrust(format!("{} is incompatible ({reason})", self.addr))
        })?;
        let bulk = open_lane(&link, Lane::Bulk, &[]).await?;
        let (control, control_writer) = FrameWriter::new(control, limits::PEER_FRAMES_WAITING_MAX);
        // QUIC's flow control opens in steps of 156 KB, which are many seconds apart on a slow link. The long write
        // timeout is safe, because the idle timeout detects a dead peer.
        let (bulk, bulk_writer) =
            FrameWriter::with_wait(bulk, limits::PEER_FRAMES_WAITING_MAX, limits::REPLICATION_STALL_MAX);
        let pulses =
            self.shared.endpoint.pulse_sender(&link).ok_or_else(|| network("TLS exported no key for pulses"))?;
        let lanes = Lanes { control, bulk, link, pulses, version, boot_id: hello.boot_id, serial };
        Ok(Opened { hello, lanes, control: control_writer, bulk: bulk_writer })
    }

    /// Writes until either side ends the link. Fails if the driver has ended.
    async fn write(&self, opened: Opened) -> Result<(), ()> {
        let Opened { hello, lanes, control, bulk } = opened;
        let peer = self.id;
        let serial = lanes.serial;
        let link = lanes.link.clone();
        self.shared.events.send(Event::LinkUp { peer, hello, lanes }).await.map_err(|_| ())?;
        tokio::select! {
            () = self.shared.close_with_key(&link) => {}
            written = async { tokio::try_join!(control.run(), bulk.run()) } => match written {
                // The driver has closed the link. Wait until the last frames have arrived.
                Ok(_) => { let _ = timeout(LINGER, link.closed()).await; }
                Err(error) => tracing::debug!(%peer, %error, "cannot write to a peer"),
            },
            end = link.closed() => tracing::debug!(%peer, %end, "connection to a peer closed"),
        }
        link.close(CloseCode::Goodbye, "");
        self.shared.events.send(Event::LinkDown { peer, serial }).await.map_err(|_| ())
    }
}

/// The version to speak, if the other side belongs to this cluster.
pub(crate) fn check_hello(hello: &PeerHello, ours: &PeerHello) -> Result<u16, (CloseCode, String)> {
    if hello.cluster != ours.cluster {
        return Err((CloseCode::WrongCluster, "wrong cluster".to_owned()));
    }
    ours.versions.common(hello.versions).ok_or_else(|| (CloseCode::Version, ours.versions.mismatch(hello.versions)))
}

/// Encodes a heartbeat, and returns whether parts of its status had to be omitted. The parts that show which hosts are
/// alive and serving always fit into a datagram.
fn encode_heartbeat(heartbeat: Heartbeat) -> (Vec<u8>, bool) {
    let processes: fn(&mut Heartbeat) = |beat| beat.view.iter_mut().for_each(|view| view.record.processes.clear());
    let vector: fn(&mut Heartbeat) =
        |beat| beat.view.iter_mut().for_each(|view| view.record.vector = VersionVector::new());
    let own: fn(&mut Heartbeat) = |beat| beat.primary.iter_mut().for_each(|one| one.vector = VersionVector::new());
    // A vector that does not fit anyway must not displace the list of processes, which shows the dead ones.
    let omissions: [&[_]; 5] =
        [&[processes], &[vector], &[processes, vector], &[vector, own], &[processes, vector, own]];
    let mut bytes = convert::encode(&heartbeat);
    let mut shortened = false;
    for parts in omissions {
        if bytes.len() <= limits::HEARTBEAT_BYTES_MAX {
            break;
        }
        let mut shorter = heartbeat.clone();
        parts.iter().for_each(|omit| omit(&mut shorter));
        bytes = convert::encode(&shorter);
        shortened = true;
    }
    (bytes, shortened)
}

/// Opens a stream and writes its first bytes: the other side does not see a stream before it has data.
async fn open_lane(link: &Link, lane: Lane, first: &[u8]) -> Result<quinn::SendStream, OpenError> {
    let mut stream = link.open_uni().await.map_err(network)?;
    let priority = match lane {
        Lane::Control => 1,
        Lane::Bulk => 0,
    };
    stream.set_priority(priority).map_err(network)?;
    stream.write_all(&[lane_byte(lane)]).await.map_err(network)?;
    stream.write_all(first).await.map_err(network)?;
    Ok(stream)
}

/// Classifies the reason for which a connection was closed during its setup.
fn refused(end: CloseReason) -> OpenError {
    let distrusts = [CloseCode::WrongCluster, CloseCode::WrongIdentity, CloseCode::Version];
    let reason = end.to_string();
    if let CloseReason::Peer { code: Some(code), .. } = end
        && distrusts.contains(&code)
    {
        OpenError::Distrust(reason)
    } else {
        OpenError::Network(reason)
    }
}

fn network(error: impl std::fmt::Display) -> OpenError {
    OpenError::Network(error.to_string())
}

#[cfg(test)]
mod tests;
