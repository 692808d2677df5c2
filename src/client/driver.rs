//! Runs a [`Session`] over QUIC. The session makes all decisions, and the driver performs its outputs. Each connection
//! and each feed's stream has a task that reads from it. One tracker owns all tasks, and one token cancels them.
//!
//! Every channel is bounded. The task of a feed's stream gets a permit for the feed's channel before it hands a frame to
//! the driver. So the driver never waits for a feed's reader, and a slow reader stalls only its own feed.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::backend::{MemoryBackend, Transport};
use crate::error::ClientError;
use crate::messages::{DriverMessage, Event, FeedBatch, FeedPermit, Shared};
use crate::multiplex::Inboxes;
use crate::options::{ClientOptions, ServerAddr};
use crate::session::{
    CallId, ConnId, FeedKey, Input, Login, Output, Outputs, Session, SessionConfig, StreamId, Trouble, TroubleKind,
};
use crate::streams::{self, Connection, Dialing};
use gaggle_base::id::ProcessId;
use gaggle_base::limits;
use gaggle_base::time::{Now, micros};
use gaggle_net::tasks::Tracker;
use gaggle_net::{ClientEndpoint, CloseCode, FrameSender, Identity, SendError};
use gaggle_protocol::wire::client::{ClientFrame, Response, ServerFrame};

/// The most events that are handled before the timer is checked again.
const EVENTS_AT_ONCE: usize = 256;
/// How long closing waits for the endpoint. The close frame is sent at once. Waiting for QUIC's whole draining period
/// would add 80 ms to every command, only to answer late packets. If the frame is lost, the server's idle timeout ends
/// the connection.
const CLOSE_WAIT: Duration = Duration::from_millis(10);
/// The standby connection is opened once the first connection has worked for this long, plus jitter.
const STANDBY_AFTER: Duration = Duration::from_millis(200);
/// The most jitter that is added to [`STANDBY_AFTER`]. A handshake costs both ends together 2 ms, so a host needs this
/// long for a thousand clients.
const STANDBY_JITTER: Duration = Duration::from_secs(1);

/// How often the topology file is reloaded while no process serves the session.
const READ_SERVERS_EVERY: Duration = Duration::from_secs(1);

/// Returns a random duration less than `below`, so that many clients do not all act at the same moment.
fn jitter(below: Duration) -> Duration {
    let (_, random) = Uuid::now_v7().as_u64_pair();
    Duration::from_millis(random % u64::try_from(below.as_millis()).unwrap_or(u64::MAX).max(1))
}

/// Starts the driver; cancelling `cancel` ends it.
pub(super) fn start(
    options: ClientOptions,
    shared: Arc<Shared>,
    cancel: CancellationToken,
) -> Result<(mpsc::Sender<DriverMessage>, Tracker), ClientError> {
    if options.servers.is_empty() {
        return Err(ClientError::Invalid("no server is configured".into()));
    }
    let (endpoint, owned) = match options.endpoint.clone() {
        Some(endpoint) => (endpoint, None),
        None => {
            let endpoint = ClientEndpoint::bind().map_err(|error| ClientError::Socket(error.to_string()))?;
            (endpoint.clone(), Some(endpoint))
        }
    };
    let session = Session::new(SessionConfig {
        servers: options.servers.iter().map(|server| (server.id, server.addr)).collect(),
        director: options.director,
        via: options.via,
        near: options.near,
        token: options.token,
        standby: options.standby,
        standby_after: STANDBY_AFTER + jitter(STANDBY_JITTER),
        login: if options.identity.is_some() { Login::User } else { Login::Anonymous },
    });
    let (commands, command_receiver) = mpsc::channel(limits::CLIENT_REQUESTS_MAX);
    let (events, event_receiver) = mpsc::channel(limits::INPUTS_WAITING_MAX);
    let tracker = Tracker::new();
    let driver = Driver {
        session,
        shared,
        start: Instant::now(),
        cancel,
        tracker: tracker.clone(),
        events,
        endpoint,
        backend: options.backend,
        identity: options.identity,
        servers: options.servers.into_iter().map(|server| (server.id, server)).collect(),
        topology: options.topology,
        conns: BTreeMap::new(),
        calls: BTreeMap::new(),
        feeds: BTreeMap::new(),
        outputs: Vec::new(),
    };
    tracker.spawn(driver.run(command_receiver, event_receiver, owned));
    tracker.close();
    Ok((commands, tracker))
}

/// The task of a connection.
#[derive(Debug)]
struct ConnTask {
    process: ProcessId,
    /// Cancels the task, whether it is dialing or reading.
    stop: CancellationToken,
    open: Option<(Transport, FrameSender)>,
    inboxes: Inboxes,
    /// Whether the server supports multiplexing, and has not been asked for it yet.
    may_multiplex: bool,
}

/// A feed and the task of its stream.
#[derive(Debug)]
struct FeedTask {
    batches: mpsc::Sender<FeedBatch>,
    /// Cancelled when the application drops the feed.
    stop: CancellationToken,
    /// The current stream, and the token that cancels its task.
    stream: Option<(StreamId, CancellationToken)>,
}

#[derive(Debug)]
struct Driver {
    session: Session,
    shared: Arc<Shared>,
    start: Instant,
    cancel: CancellationToken,
    tracker: Tracker,
    events: mpsc::Sender<Event>,
    endpoint: ClientEndpoint,
    backend: Option<MemoryBackend>,
    identity: Option<Identity>,
    servers: BTreeMap<ProcessId, ServerAddr>,
    /// The topology file from which `servers` is reloaded.
    topology: Option<PathBuf>,
    conns: BTreeMap<ConnId, ConnTask>,
    calls: BTreeMap<CallId, (oneshot::Sender<Result<Response, ClientError>>, OwnedSemaphorePermit)>,
    feeds: BTreeMap<FeedKey, FeedTask>,
    outputs: Outputs,
}

impl Driver {
    async fn run(
        mut self,
        mut command_receiver: mpsc::Receiver<DriverMessage>,
        mut event_receiver: mpsc::Receiver<Event>,
        owned: Option<ClientEndpoint>,
    ) {
        let cancel = self.cancel.clone();
        let timer = tokio::time::sleep_until(self.start);
        tokio::pin!(timer);
        let mut reads = tokio::time::interval_at(self.start + READ_SERVERS_EVERY, READ_SERVERS_EVERY);
        reads.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut commands = Vec::new();
        let mut events = Vec::new();
        self.input(Input::Start, None);
        loop {
            self.publish_state();
            self.perform();
            // An early wake-up is harmless, so a running timer is not reset when the deadline moves later.
            let due = self.session.poll_timeout().map(|at| self.start + Duration::from_micros(at.as_micros()));
            if let Some(due) = due.filter(|due| *due < timer.deadline() || timer.is_elapsed()) {
                timer.as_mut().reset(due);
            }
            tokio::select! {
                () = cancel.cancelled() => break,
                _ = event_receiver.recv_many(&mut events, EVENTS_AT_ONCE) => {}
                count = command_receiver.recv_many(&mut commands, EVENTS_AT_ONCE) => if count == 0 { break },
                () = &mut timer, if due.is_some() => {
                    let now = self.now();
                    self.session.handle_timeout(now, &mut self.outputs);
                }
                _ = reads.tick(), if self.topology.is_some() && self.session.served_by().is_none() => self.read_servers(),
            }
            for event in events.drain(..) {
                self.on_event(event);
            }
            for command in commands.drain(..) {
                self.on_command(command);
            }
        }
        self.end(owned).await;
    }

    /// Closes all connections. Callers that still wait for a response see their channels close.
    async fn end(mut self, owned: Option<ClientEndpoint>) {
        self.cancel.cancel();
        self.calls.clear();
        self.feeds.clear();
        for conn in std::mem::take(&mut self.conns).into_values() {
            if let Some((link, _)) = conn.open {
                link.close(CloseCode::Goodbye, "");
            }
            conn.stop.cancel();
        }
        if let Some(endpoint) = owned {
            endpoint.close(CloseCode::Goodbye, "");
            endpoint.wait_closed(CLOSE_WAIT).await;
        }
    }

    fn now(&self) -> Now {
        let micros = micros(self.start.elapsed());
        // The session reads no wall clock: its timestamps come from the servers.
        Now { mono: gaggle_base::time::Instant::from_micros(micros), ..Now::default() }
    }

    fn instant(&self, at: Instant) -> gaggle_base::time::Instant {
        let since = at.saturating_duration_since(self.start);
        gaggle_base::time::Instant::from_micros(micros(since))
    }

    fn input(&mut self, input: Input, permit: Option<FeedPermit>) {
        let now = self.now();
        let first = self.outputs.len();
        self.session.handle_input(now, input, &mut self.outputs);
        let Some(permit) = permit else { return };
        // The permit reserves a slot for this frame's items. A frame yields at most one batch.
        let items = self.outputs[first..].iter().position(|output| matches!(output, Output::FeedItems { .. }));
        if let Some(index) = items
            && let Output::FeedItems { items, cursor, .. } = self.outputs.remove(first + index)
        {
            self.publish_state();
            permit.send(FeedBatch::Items { items, cursor });
        }
    }

    fn on_event(&mut self, event: Event) {
        match event {
            Event::Connected { conn, link, frames } => {
                if let Some(task) = self.conns.get_mut(&conn) {
                    task.open = Some((link, frames));
                    self.input(Input::Connected { conn }, None);
                }
            }
            Event::Input { input, permit } => {
                if let Input::Frame { frame: ServerFrame::Response { token, .. }, .. } = &input {
                    self.shared.compare_clocks(token.hlc.wall());
                }
                if let Input::ConnectFailed { conn, .. } | Input::Disconnected { conn, .. } = &input {
                    self.conns.remove(conn);
                }
                if let Input::FeedDropped { feed } = &input {
                    self.feeds.remove(feed);
                }
                self.input(input, permit);
            }
        }
    }

    fn on_command(&mut self, command: DriverMessage) {
        match command {
            DriverMessage::Call { call, ask, deadline, reply, permit } => {
                self.calls.insert(call, (reply, permit));
                let deadline = self.instant(deadline);
                self.input(Input::Call { call, ask, deadline }, None);
            }
            DriverMessage::Follow { feed, list, since, batches, stop } => {
                self.feeds.insert(feed, FeedTask { batches, stop, stream: None });
                self.input(Input::FeedWant { feed, list, since }, None);
            }
            DriverMessage::Servers(servers) => self.on_servers(servers),
        }
    }

    /// Reloads the servers' addresses and keys. Servers that the files no longer list are kept.
    fn read_servers(&mut self) {
        let Some(Ok(read)) = self.topology.as_ref().map(ClientOptions::from_topology) else { return };
        let is_new = |server: &ServerAddr| self.servers.get(&server.id) != Some(server);
        if read.servers.iter().any(is_new) {
            let is_named = |server: &&ServerAddr| read.servers.iter().any(|named| named.id == server.id);
            let others = self.servers.values().filter(|server| !is_named(server));
            let servers = read.servers.iter().chain(others).copied().collect();
            self.on_servers(servers);
        }
    }

    /// Replaces the list of servers, and closes each connection whose server's key is no longer trusted.
    fn on_servers(&mut self, servers: Vec<ServerAddr>) {
        let addrs = servers.iter().map(|server| (server.id, server.addr)).collect();
        let before = std::mem::replace(&mut self.servers, servers.into_iter().map(|one| (one.id, one)).collect());
        self.input(Input::Servers { servers: addrs }, None);
        let has_stale_key = |task: &ConnTask| {
            let [then, now] =
                [&before, &self.servers].map(|servers| servers.get(&task.process).map(|server| server.key));
            then != now
        };
        let stale: Vec<_> = self.conns.iter().filter(|(_, task)| has_stale_key(task)).map(|(conn, _)| *conn).collect();
        for conn in stale {
            self.disconnect(conn, CloseCode::Goodbye, TroubleKind::Identity, "its key is no longer trusted".into());
        }
    }

    /// Publishes the session's state to the client handles. This runs before responses are delivered, so that a
    /// caller's session token always covers what the caller has seen.
    fn publish_state(&self) {
        let session = &self.session;
        self.shared.update(|snapshot| {
            if snapshot.token != *session.token() {
                snapshot.token.clone_from(session.token());
            }
            snapshot.director = session.director();
            snapshot.served_by = session.served_by();
            snapshot.wire_version = session.wire_version();
        });
    }

    fn perform(&mut self) {
        // An output can cause more outputs: a send to a full queue disconnects, and the session reacts to that.
        while !self.outputs.is_empty() {
            for output in std::mem::take(&mut self.outputs) {
                self.perform_one(output);
            }
        }
    }

    fn perform_one(&mut self, output: Output) {
        match output {
            Output::Dial { conn, process, addr } => self.dial(conn, process, addr),
            Output::Close { conn } => {
                if let Some(task) = self.conns.remove(&conn) {
                    if let Some((link, _)) = task.open {
                        link.close(CloseCode::Goodbye, "");
                    }
                    task.stop.cancel();
                }
            }
            Output::Send { conn, frame } => self.send(conn, &frame),
            Output::OpenFeed { conn, feed, stream, frame } => self.open_feed(conn, feed, stream, frame),
            Output::CloseFeed { feed, stream } => {
                if let Some(task) = self.feeds.get_mut(&feed)
                    && let Some((present, stop)) = task.stream.take_if(|(present, _)| *present == stream)
                {
                    tracing::trace!(stream = present.0, "stream closed");
                    stop.cancel();
                }
            }
            // `input` has already delivered all items, using the permit of their frame.
            Output::FeedItems { .. } => {}
            Output::FeedRefused { feed, error } => {
                if let Some(task) = self.feeds.remove(&feed) {
                    // If the channel is full, the reader misses the error but still sees the channel close.
                    let _ = task.batches.try_send(FeedBatch::Refused(error));
                }
            }
            Output::Answer { call, result } => {
                if let Some((reply, _permit)) = self.calls.remove(&call) {
                    // The caller may have stopped waiting.
                    let _ = reply.send(result);
                }
            }
            Output::Notice(notice) => {
                // Sending fails only if there are no subscribers.
                let _ = self.shared.notices.send(notice);
            }
        }
    }

    fn dial(&mut self, conn: ConnId, process: ProcessId, addr: std::net::SocketAddr) {
        let Some(server) = self.servers.get(&process) else { return };
        let stop = self.cancel.child_token();
        self.conns.insert(
            conn,
            ConnTask { process, stop: stop.clone(), open: None, inboxes: Inboxes::default(), may_multiplex: true },
        );
        let dialing = Dialing {
            conn,
            addr,
            key: server.key,
            identity: self.identity.clone(),
            endpoint: self.endpoint.clone(),
            backend: self.backend.clone().filter(|backend| backend.process == process),
            events: self.events.clone(),
        };
        let tracker = self.tracker.clone();
        self.tracker.spawn(async move {
            // Cancelling drops the future, and with it the task's handles to the connection.
            stop.run_until_cancelled(Connection::run(dialing, tracker)).await;
        });
    }

    fn send(&mut self, conn: ConnId, frame: &ClientFrame) {
        let Some((_, frames)) = self.conns.get(&conn).and_then(|task| task.open.as_ref()) else { return };
        let why = match frames.try_send(frame) {
            Ok(()) => return,
            // The connection's task will report the disconnect and its reason.
            Err(SendError::Closed) => return,
            Err(error @ (SendError::Full | SendError::Frame(_))) => error.to_string(),
        };
        self.disconnect(conn, CloseCode::TooSlow, TroubleKind::Network, why);
    }

    /// Closes a connection that the session considers healthy, and reports the disconnect to the session.
    fn disconnect(&mut self, conn: ConnId, code: CloseCode, kind: TroubleKind, why: String) {
        let Some(task) = self.conns.remove(&conn) else { return };
        if let Some((link, _)) = task.open {
            link.close(code, &why);
        }
        task.stop.cancel();
        self.input(Input::Disconnected { conn, trouble: Trouble { kind, why } }, None);
    }

    fn open_feed(&mut self, conn: ConnId, feed: FeedKey, stream: StreamId, frame: ClientFrame) {
        let Some(ConnTask { open: Some((link, _)), inboxes, may_multiplex, stop, .. }) = self.conns.get_mut(&conn)
        else {
            return self.input(Input::FeedBroken { feed, stream }, None);
        };
        let link = link.clone();
        let inboxes = inboxes.clone();
        // Only a gateway subscribes on behalf of others.
        if matches!(frame, ClientFrame::Subscribe { key: Some(_), .. })
            && let Transport::Quic(link) = &link
            && std::mem::take(may_multiplex)
        {
            let filling = inboxes.clone().fill(link.clone(), self.events.clone());
            self.tracker.spawn(stop.clone().run_until_cancelled_owned(filling));
        }
        let Some(task) = self.feeds.get_mut(&feed) else { return };
        let stop = self.cancel.child_token();
        if let Some((_, before)) = task.stream.replace((stream, stop.clone())) {
            before.cancel();
        }
        let follow = streams::Following {
            feed,
            stream,
            link,
            inboxes,
            batches: task.batches.clone(),
            dropped: task.stop.clone(),
            events: self.events.clone(),
        };
        self.tracker.spawn(async move {
            stop.run_until_cancelled(follow.run(frame)).await;
        });
    }
}
