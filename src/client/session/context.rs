//! The state that all parts of a session share: the time, the connections, the view of the cluster and the outputs.

use crate::session::cluster::Cluster;
use crate::session::connections::{Connection, Connections, Purpose};
use crate::session::io::{Ask, ConnId, Output, Outputs};
use gaggle_base::id::{HostId, ProcessId, SessionToken};
use gaggle_base::time::Instant;
use gaggle_protocol::wire::client::RequestBody;
use gaggle_protocol::wire::previous;

#[derive(Debug)]
pub(super) struct Context {
    /// The time of the present input.
    pub(super) at: Instant,
    pub(super) connections: Connections,
    pub(super) cluster: Cluster,
    /// The outputs of the current input so far.
    pub(super) out: Outputs,
}

impl Context {
    pub(super) fn new(cluster: Cluster) -> Self {
        Self { at: Instant::default(), connections: Connections::default(), cluster, out: Outputs::new() }
    }

    /// Returns a connection to this process, and dials one if necessary. Returns `None` if its address is unknown.
    pub(super) fn connect(&mut self, process: ProcessId) -> Option<ConnId> {
        if let Some(id) = self.connections.to(process) {
            return Some(id);
        }
        let addr = self.cluster.addr(process)?;
        Some(self.connections.dial(self.at, process, addr, &mut self.out))
    }

    pub(super) fn close(&mut self, id: ConnId) {
        if self.connections.remove(id).is_some() {
            self.out.push(Output::Close { conn: id });
        }
    }

    pub(super) fn send(&mut self, id: ConnId, purpose: Purpose, token: SessionToken, ask: impl Into<Ask>) {
        self.connections.send(self.at, id, purpose, token, ask.into(), &mut self.out);
    }

    pub(super) fn probe(&mut self, id: ConnId) {
        let probe = if self.is_previous(id) { previous::PROBE } else { RequestBody::PROBE };
        self.send(id, Purpose::Probe, SessionToken::default(), probe);
    }

    /// Whether a connection's process runs the previous release, or has not said which yet.
    pub(super) fn is_previous(&self, id: ConnId) -> bool {
        !self.connections.knows(id, previous::VERSION + 1)
    }

    /// Requests an assignment, which also subscribes the connection to later changes.
    pub(super) fn ask_assignment(&mut self, id: ConnId) {
        self.send(id, Purpose::Assign, SessionToken::default(), RequestBody::Assign);
    }

    pub(super) fn process(&self, id: ConnId) -> Option<ProcessId> {
        self.connections.get(id).map(Connection::process)
    }

    pub(super) fn host(&self, id: ConnId) -> Option<HostId> {
        self.connections.get(id)?.host()
    }

    /// Whether a connection is fit to be the server: open, not suspect or avoided, and to a usable host's primary.
    pub(super) fn is_good_server(&self, id: ConnId) -> bool {
        let Some(conn) = self.connections.get(id) else { return false };
        let Some(host) = conn.host() else { return false };
        conn.is_trusted()
            && self.cluster.may_serve(host, conn.process())
            && !self.cluster.is_avoided(conn.process())
            && self.is_ready_enough(host, conn)
    }

    /// Whether this host is ready, or the session has no better choice.
    ///
    /// A director that knows no primary on the host may just be cut off from it, so a responsive connection overrules
    /// the director. Leaving would mean moving to the director's side of the partition, which may lack what the session
    /// has seen. If the connection is silent too, the director is believed.
    fn is_ready_enough(&self, host: HostId, conn: &Connection) -> bool {
        let Some(assignment) = self.cluster.assignment() else { return true };
        let is_ready = |ready: bool, serving: Option<ProcessId>| ready || serving.is_none() && conn.is_responsive();
        self.cluster.via().is_some()
            || assignment.hosts.iter().any(|one| one.host == host && is_ready(one.ready, one.serving))
            || self.cluster.primary_elsewhere(None).is_none()
    }
}
