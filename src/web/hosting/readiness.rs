//! Checks whether this gateway can serve requests, and reports the result at `/readyz` and in `gaggle status`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use axum::extract::{Query, State};
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::hosting::reachability::is_unreachable;
use crate::server::connections::tls::{CurrentCertificate, unix_now};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_client::v2::Client;
use gaggle_client::{Alarm, ClusterHealth, GatewayReport, GatewayStatus, LocalStatus};
use gaggle_engine::wire::health::UNFILLED;

/// The pause between checks while the gateway is ready, and while it is not.
const PAUSE: Duration = Duration::from_millis(500);
const PAUSE_UNREADY: Duration = Duration::from_millis(100);
/// A gateway stays ready for this long without a primary, because requests wait through a failover.
const FAILOVER_GRACE: Duration = Duration::from_secs(1);

/// The result of the last check of a listening gateway.
#[derive(Debug, Clone)]
pub(crate) struct Readiness {
    problem: watch::Sender<Option<Alarm>>,
    host: Option<HostId>,
    /// Whether the gateway is handing the floating address over to another host.
    is_leaving: Arc<AtomicBool>,
}

/// The problem of a gateway without a connection to a primary.
pub(crate) fn no_primary() -> Alarm {
    Alarm::new("no_primary", "it cannot reach a primary", "if this lasts, run `gaggle doctor` on its machine")
}

fn starting() -> Alarm {
    Alarm::new("starting", "the cluster is enabling its features", "wait a few seconds")
}

/// The problem of a gateway whose primary waits for its data, and therefore rejects every request.
fn no_data(client: &Client, health: &ClusterHealth) -> Option<Alarm> {
    let (host, primary) = client.served_by()?;
    // At the start, only this process's own report is known.
    let is_there =
        |process| process == primary || health.gateways.iter().any(|one| (one.host, one.process) == (host, process));
    let mut gauges = health.processes.iter().filter(|one| is_there(one.process)).flat_map(|report| &report.gauges);
    let alarm = || Alarm::new(UNFILLED, format_args!("{host} is waiting for its data"), "see `gaggle status`");
    gauges.any(|gauge| gauge.name == UNFILLED).then(alarm)
}

impl Readiness {
    pub(crate) fn new(host: Option<HostId>) -> Self {
        Self { problem: watch::Sender::new(Some(no_primary())), host, is_leaving: Arc::default() }
    }

    /// Fails `/readyz` from now on, so that keepalived moves the floating address. The status does not report this as a
    /// problem.
    pub(crate) fn leave(&self) {
        self.is_leaving.store(true, Ordering::Relaxed);
    }

    /// Checks the gateway periodically. `certificate` is `None` for plain HTTP.
    pub(crate) async fn monitor(
        &self,
        client: Client,
        certificate: Option<Arc<CurrentCertificate>>,
        connections: impl Fn() -> usize,
    ) {
        let mut had_primary = None;
        let mut is_starting = true;
        loop {
            if client.served_by().is_some() {
                had_primary = Some(Instant::now());
            }
            let is_cut_off = had_primary.is_none_or(|at| at.elapsed() > FAILOVER_GRACE);
            let problem = is_cut_off.then(no_primary).or_else(|| certificate.as_ref()?.problem(unix_now()));
            let health = LocalStatus::get().cluster().await.unwrap_or_default();
            is_starting &= is_cut_off || health.is_starting();
            let problem = problem.or_else(|| no_data(&client, &health)).or_else(|| is_starting.then(starting));
            let validity = certificate.as_ref().and_then(|certificate| certificate.get()?.validity);
            let pause = if problem.is_none() { PAUSE } else { PAUSE_UNREADY };
            // Update `/readyz` first, so that it already succeeds when the status shows `ready`.
            self.problem.send_replace(problem.clone());
            LocalStatus::get().set_gateway(GatewayReport {
                problem,
                is_listening: true,
                connections: u32::try_from(connections()).unwrap_or(u32::MAX),
                certificate_expires: validity.map(|validity| validity.until),
            });
            tokio::time::sleep(pause).await;
        }
    }

    /// The route for health checks. It takes any host name and has no rate limit.
    pub(crate) fn routes(&self) -> Router {
        Router::new().route("/readyz", get(readyz)).with_state(self.clone())
    }
}

/// `GET /readyz`: 200, or 503 with the problem's code. With `?peers`, another host must be reachable too, and the
/// other hosts must not find this gateway's port blocked.
async fn readyz(
    State(readiness): State<Readiness>,
    Query(query): Query<BTreeMap<String, String>>,
) -> impl IntoResponse {
    let mut code = readiness.problem.borrow().as_ref().map(|problem| problem.code.clone());
    if code.is_none() && query.contains_key("peers") {
        let health = LocalStatus::get().cluster().await.unwrap_or_default();
        if health.hosts_up.len() <= 1 {
            code = Some("no_peers".to_owned());
        } else if readiness.host.is_some_and(|host| is_unreachable(host, &health)) {
            code = Some("gateway_blocked".to_owned());
        }
    } else if code.is_none() && readiness.is_leaving.load(Ordering::Relaxed) {
        // keepalived's check with `?peers` takes five seconds to recover, and the address may have to return sooner.
        code = Some("restarting".to_owned());
    }
    let status = if code.is_none() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, [(header::CACHE_CONTROL, "no-store")], format!("{}\n", code.as_deref().unwrap_or("ok")))
}

/// The first gateway that can write. A gateway without a valid certificate qualifies, because that problem must be
/// reported too.
pub(crate) fn leader(health: &ClusterHealth) -> Option<ProcessId> {
    let can_write = |gateway: &&GatewayStatus| gateway.is_listening && gateway.problem != Some(no_primary());
    health.gateways.iter().find(can_write).map(|gateway| gateway.process)
}
