//! The link between this process's node and the work that runs beside it on other threads, such as the gateway.
//!
//! It is in memory, so it works when nothing else does: a gateway can report that it reaches no primary.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::{LazyLock, OnceLock};
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, timeout};

use gaggle_base::id::ProcessId;
use gaggle_base::steady::SteadyTime;
use gaggle_protocol::wire::events::Event;
use gaggle_protocol::wire::health::{Alarm, ClusterHealth, GatewayReport, Gauge, ProcessReport};

/// A gateway that has not confirmed its state for this long has stopped working.
const GATEWAY_SILENCE: Duration = Duration::from_secs(5);
/// How long the node may take to respond.
const NODE_WAIT: Duration = Duration::from_secs(1);
/// How long after a start a store may be suspect because its bucket or its backups have not been checked.
const CHECK_WAIT: Duration = Duration::from_secs(600);
/// The queries that may wait for the node.
const QUERIES_MAX: usize = 16;
/// The events that may wait to be stored. More are only logged.
const EVENTS_MAX: usize = 256;

/// A query for the cluster's health, as the channel for its response.
type HealthQuery = oneshot::Sender<ClusterHealth>;

thread_local! {
    /// Set on the threads of a node that shares its program with other nodes.
    static OF_THREAD: Cell<Option<&'static LocalStatus>> = const { Cell::new(None) };
}

/// What this operating system process reports, and a way to ask its node what the others report.
#[derive(Debug, Default)]
pub struct LocalStatus {
    parts: watch::Sender<Parts>,
    node: OnceLock<mpsc::Sender<HealthQuery>>,
    history: OnceLock<mpsc::Sender<Event>>,
}

/// The parts of the report, each set by its owner.
#[derive(Debug, Default)]
pub struct Parts {
    gateway: Option<(Instant, GatewayReport)>,
    alarms: BTreeMap<&'static str, Vec<Alarm>>,
    gauges: BTreeMap<&'static str, u64>,
    floating_clients: Vec<SocketAddr>,
    ipv6: Option<Ipv6Addr>,
}

impl LocalStatus {
    /// The status of the node that this thread works for. By default a process has only one.
    pub fn get() -> &'static Self {
        static STATUS: LazyLock<LocalStatus> = LazyLock::new(LocalStatus::default);
        OF_THREAD.get().unwrap_or(&STATUS)
    }

    /// Makes this the status of the calling thread, so that one program can run several nodes and gateways.
    pub fn attach_thread(&'static self) {
        OF_THREAD.set(Some(self));
    }

    /// Sets or confirms the gateway's state. The gateway must do so at least once a second.
    pub fn set_gateway(&self, report: GatewayReport) {
        self.parts.send_if_modified(|parts| {
            parts.gateway.replace((Instant::now(), report.clone())).is_none_or(|(_, old)| old != report)
        });
    }

    /// Replaces the alarms from one source. They appear in every host's status.
    pub fn set_alarms(&self, source: &'static str, alarms: Vec<Alarm>) {
        self.parts.send_if_modified(|parts| parts.alarms.insert(source, alarms.clone()).unwrap_or_default() != alarms);
    }

    /// Sets a measurement. It appears in every host's status and metrics.
    pub fn set_gauge(&self, name: &'static str, value: u64) {
        self.parts.send_if_modified(|parts| parts.gauges.insert(name, value) != Some(value));
    }

    /// Adds one to a measurement.
    pub fn count(&self, name: &'static str) {
        self.parts.send_modify(|parts| *parts.gauges.entry(name).or_default() += 1);
    }

    /// Withdraws a measurement.
    pub fn remove_gauge(&self, name: &str) {
        self.parts.send_if_modified(|parts| parts.gauges.remove(name).is_some());
    }

    /// Replaces the peers of the gateway's connections to the floating address.
    pub fn set_floating_clients(&self, clients: &[SocketAddr]) {
        self.parts
            .send_if_modified(|parts| std::mem::replace(&mut parts.floating_clients, clients.to_vec()) != clients);
    }

    /// Sets the IPv6 address at which apps reach the gateway.
    pub fn set_ipv6(&self, address: Option<Ipv6Addr>) {
        self.parts.send_if_modified(|parts| std::mem::replace(&mut parts.ipv6, address) != address);
    }

    /// What this process's node knows about all processes; `None` if it is not running or does not respond.
    pub async fn cluster(&self) -> Option<ClusterHealth> {
        let (query, response) = oneshot::channel();
        let ask = async {
            self.node.get()?.send(query).await.ok()?;
            response.await.ok()
        };
        timeout(NODE_WAIT, ask).await.ok()?
    }

    /// The time by which data expires. Nothing does while the store is suspect, or the node does not respond.
    pub async fn expiry_time(&self) -> SteadyTime {
        self.cluster().await.filter(|health| !health.is_suspect()).unwrap_or_default().steady
    }

    /// Whether the store is suspect, or its node cannot deny that because it is too busy or has just started. A gateway
    /// without a node has no such store.
    pub async fn may_be_suspect(&self) -> bool {
        self.node.get().is_some()
            && self.cluster().await.is_none_or(|health| !health.is_confirmed_or_waited(CHECK_WAIT))
    }

    /// See [`ClusterHealth::is_confirmed`].
    pub async fn is_store_confirmed(&self) -> bool {
        self.cluster().await.is_some_and(|health| health.is_confirmed())
    }

    /// Adds an event to the cluster's history. Never blocks.
    pub fn record(&self, event: Event) {
        if let Some(Err(error)) = self.history.get().map(|history| history.try_send(event)) {
            tracing::warn!(event = ?error.into_inner(), "cannot record an event");
        }
    }

    /// Connects the task that stores events.
    pub fn attach_history(&self) -> mpsc::Receiver<Event> {
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        self.history.get_or_init(|| sender);
        events
    }

    /// Connects the node, which receives the changes and the queries.
    pub fn attach(&self) -> (watch::Receiver<Parts>, mpsc::Receiver<HealthQuery>) {
        let (sender, queries) = mpsc::channel(QUERIES_MAX);
        self.node.get_or_init(|| sender);
        (self.parts.subscribe(), queries)
    }
}

impl Parts {
    /// The report as of now.
    pub fn report(&self, process: ProcessId) -> ProcessReport {
        let stuck = || GatewayReport::closed(Alarm::new("stuck", "it has stopped responding", "restart its process"));
        let current = |(at, report): &(Instant, GatewayReport)| {
            if at.elapsed() < GATEWAY_SILENCE { report.clone() } else { stuck() }
        };
        ProcessReport {
            gateway: self.gateway.as_ref().map(current),
            alarms: self.alarms.values().flatten().cloned().collect(),
            gauges: self.gauges.iter().map(|(name, value)| Gauge { name: (*name).to_owned(), value: *value }).collect(),
            floating_clients: self.floating_clients.clone(),
            version: Some(crate::version::get().to_owned()),
            ipv6: self.ipv6,
            ..ProcessReport::from_parts(process)
        }
    }

    /// When the report changes by itself, unless the gateway confirms its state before.
    pub fn expiry(&self) -> Option<Instant> {
        self.gateway.as_ref().map(|(at, _)| *at + GATEWAY_SILENCE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_protocol::wire::health::BACKUPS_UNCHECKED;

    #[tokio::test]
    async fn a_store_may_be_suspect_unless_its_node_denies_that_in_time() {
        let status = LocalStatus::default();
        assert!(!status.may_be_suspect().await);

        let (_parts, mut queries) = status.attach();
        let respond = async { queries.recv().await.unwrap().send(ClusterHealth::default()).unwrap() };
        assert!(!tokio::join!(status.may_be_suspect(), respond).0);
        // The node receives this query too, but never responds.
        assert!(status.may_be_suspect().await);
    }

    #[tokio::test]
    async fn an_unchecked_store_may_be_suspect_for_a_while_after_its_start() {
        let status = LocalStatus::default();
        let (parts, mut queries) = status.attach();
        status.set_gauge(BACKUPS_UNCHECKED, 1);
        for (uptime, expected) in [(599, true), (600, false)] {
            let mut health = ClusterHealth::default();
            health.processes.push(parts.borrow().report("W1".parse().unwrap()));
            health.steady.steady_for = Duration::from_secs(uptime);
            let respond = async { queries.recv().await.unwrap().send(health).unwrap() };
            assert_eq!(tokio::join!(status.may_be_suspect(), respond).0, expected, "after {uptime} s");
        }
    }
}
