//! Watches the cluster's alarms, and stores those that last as incidents. Storing an incident creates the jobs that
//! send its alert.
//!
//! [`IncidentTracker`] makes the decisions. `tests/it/access/alerts.rs` tests the whole path.

mod channels;
pub(crate) mod delivery;
mod webhook;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::hosting::readiness::leader;
use crate::hosting::services::{self, Record};
use crate::server::connections::tls::{CurrentCertificate, unix_now};
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
pub use channels::{ChannelTest, Channels};
use gaggle_base::id::ProcessId;
use gaggle_client::v2::key_of;
use gaggle_client::{ClientError, ClusterHealth, GatewayStatus, LocalStatus};
use gaggle_engine::jobs::{ActiveAlarm, Incident, IncidentTracker, NOTICE_EVENTS_MAX, Observation};
use gaggle_engine::wire::events::EventKind;
use gaggle_net::tasks::spawn_blocking;
use gaggle_node::certificate::shown_time;

/// The bounds of the pause between two observations.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// The longest pause between two calls of `[alerts] ping`.
const PING_PAUSE_MAX: Duration = Duration::from_secs(60);
/// The kinds of events that are reported to admins.
const FAULTS: [EventKind; 3] = [EventKind::Repair, EventKind::Damage, EventKind::Clock];

struct Monitor {
    gateway: Arc<Gateway>,
    certificate: Option<Arc<CurrentCertificate>>,
    tracker: IncidentTracker,
    me: ProcessId,
    started: Instant,
    next_ping: Instant,
    /// Incidents that were sent although the cluster could not store them.
    unstored: BTreeMap<String, Incident>,
}

/// Monitors the cluster until the future is dropped. Every gateway observes, but only the leader reports.
pub(crate) async fn run(gateway: Arc<Gateway>, me: ProcessId, certificate: Option<Arc<CurrentCertificate>>) {
    let Some(host) = gateway.topology.process(me).map(|process| process.host) else { return };
    let after = gateway.settings.alerts.after;
    let started = Instant::now();
    let tracker = IncidentTracker::new(host, after);
    let unstored = BTreeMap::new();
    let monitor =
        Monitor { gateway: Arc::clone(&gateway), certificate, tracker, me, started, next_ping: started, unstored };
    sleep(monitor.retry_pause()).await;
    monitor.run(&gateway).await;
}

impl Worker for Monitor {
    const TASK: &str = "update the incidents";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        let mut record = Record::load(gateway.files.events()).await;
        LocalStatus::get().set_alarms("services", services::alarms(gateway, &mut record).await);
        if let Ok(Ok(alarms)) = timeout(PAUSE_MIN, Channels::of(gateway).alarms(&record)).await {
            LocalStatus::get().set_alarms("alert channels", alarms);
        }
        let Some(health) = LocalStatus::get().cluster().await else { return Ok(self.retry_pause()) };
        self.observe(&health).await;
        if leader(&health) == Some(self.me) {
            if Instant::now() >= self.next_ping && health.gateways.iter().any(GatewayStatus::is_ready) {
                self.next_ping = Instant::now() + gateway.settings.alerts.after.clamp(PAUSE_MAX, PING_PAUSE_MAX);
                let shared = Arc::clone(gateway);
                gateway.tasks.spawn(async move { Channels::of(&shared).ping().await });
            }
            self.report().await?;
        }
        Ok(self.retry_pause())
    }

    fn retry_pause(&self) -> Duration {
        (self.gateway.settings.alerts.after / 5).clamp(PAUSE_MIN, PAUSE_MAX)
    }
}

impl Monitor {
    async fn observe(&mut self, health: &ClusterHealth) {
        let folder = self.gateway.files.events();
        let is_fault = |kind: &str| FAULTS.iter().any(|one| one.name() == kind);
        let events = spawn_blocking(move || folder.latest(NOTICE_EVENTS_MAX, is_fault)).await.unwrap_or_default();
        let events = events.iter().rev().map(|one| (one.time, format!("{}: {} ({})", one.found, one.done, one.host)));
        let hosts = self.gateway.topology.hosts.iter().map(|host| host.id);
        self.tracker.observe(Observation {
            now: gaggle_base::time::Instant::default() + self.started.elapsed(),
            wall: self.gateway.client().cluster_time(),
            alarms: health.alarms.iter().cloned().chain(self.expiry(health)).collect(),
            hosts_down: hosts.filter(|host| !health.hosts_up.contains(host)).collect(),
            events: events.collect(),
        });
    }

    /// An alarm if a certificate that operators install is about to expire. ACME raises its own.
    fn expiry(&self, health: &ClusterHealth) -> Option<ActiveAlarm> {
        let own = self.certificate.as_ref().filter(|_| self.gateway.settings.acme.is_none())?.get()?.validity?;
        let (end, host) = health.gateways.iter().filter_map(|one| Some((one.certificate_expires?, one.host))).min()?;
        let text = format!("the certificate of {host} is valid only until {}: install a new one", shown_time(end));
        let is_near = end < unix_now() + own.warning_period();
        is_near.then(|| ActiveAlarm { key: "certificate".to_owned(), host: Some(host), text, kind: None })
    }

    async fn report(&mut self) -> Result<(), ClientError> {
        let client = self.gateway.client();
        let mut known: BTreeMap<_, _> =
            client.incidents().await?.into_iter().map(|one| (one.key.clone(), one)).collect();
        self.unstored.retain(|key, own| known.get(key).is_none_or(|stored| stored.updated < own.updated));
        known.extend(self.unstored.clone());
        for incident in self.tracker.decide(&known) {
            match client.put_record(key_of(&incident.key), &incident).await {
                // A full disk or an unfinished upgrade must not silence the alert about it.
                Err(ClientError::Refused(error)) => {
                    tracing::warn!(%error, "cannot store an incident, so it is sent without retries");
                    delivery::send_now(&self.gateway, &incident).await;
                    self.unstored.insert(incident.key.clone(), incident);
                }
                written => drop(written?),
            }
        }
        Ok(())
    }
}
