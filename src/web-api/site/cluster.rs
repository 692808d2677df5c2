//! The status of the cluster, for the web UI.

use serde_json::{Value, json};

use crate::site::demo;
use gaggle_base::time::{DAY, micros};
use gaggle_client::v2::Role;
use gaggle_client::{ClusterStatus, HostStatus, ProcessStatus};
use gaggle_engine::jobs::{Incident, Stage};
use gaggle_engine::wire::events::{EventKind, Recorded};
use gaggle_net::tasks::spawn_blocking;
use gaggle_web::entities::dates::wall_time;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::hosting::host_links::{links, reach};
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, NO_USER, Scope};
use gaggle_web::server::caller::{Caller, User, Visitor};
use gaggle_web::server::samples::disk_free;
use gaggle_web::server::staff::Admin;

/// The events in a status.
const EVENTS_MAX: usize = 60;
/// The events that are not only for admins. The others may name files and settings.
const FOR_ALL_USERS: [EventKind; 2] = [EventKind::Election, EventKind::Outage];

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/status", Scope("read"), status)
        .get("/api/gaggle/admin/alerts", Scope("admin:read"), alerts)
        .get("/api/gaggle/admin/cluster", Scope("admin:read"), figures)
        .get("/api/gaggle/gateways", NO_USER, gateways)
}

/// The alarms, the newest events, and each host's duties and replication lag.
async fn status(User(caller): User) -> ApiResult {
    let status = own_status(&caller).await?;
    let is_admin = caller.me()?.role == Some(Role::Admin) && caller.check_scope("admin:read").is_ok();
    let is_shown = move |kind: &str| is_admin || FOR_ALL_USERS.iter().any(|one| one.name() == kind);
    let folder = caller.gateway.files.events();
    let events = spawn_blocking(move || folder.latest(EVENTS_MAX, is_shown)).await.map_err(ApiError::internal)?;
    json(&json!({
        "alarms": status.alarms,
        "hosts": status.hosts.iter().map(|one| host(one, &status.hosts)).collect::<Vec<_>>(),
        "links": links(&status.hosts),
        "served_by": caller.gateway.files.host(),
        "events": events.iter().map(event).collect::<Vec<_>>(),
        "demo": demo::state(&caller.gateway).await,
    }))
}

/// The status as the gateway's own host sees it, because the page draws the mesh from there.
async fn own_status(caller: &Caller) -> ApiResult<ClusterStatus> {
    if let Some(process) = caller.gateway.process
        && let Ok(status) = caller.client.status_at(process).await
    {
        return Ok(status);
    }
    Ok(caller.client.status().await?)
}

/// The origins at which a page may continue if this gateway stops responding.
async fn gateways(visitor: Visitor) -> ApiResult {
    json(&visitor.gateway.local_gateways.origins(&visitor.headers))
}

/// Disks, versions, the certificate, the last backup and the samples of the last day. Times are in seconds since 1970.
async fn figures(Admin(staff): Admin) -> ApiResult {
    let (status, health) = staff.operator().health().await?;
    let gateway = &staff.caller.gateway;
    let gauge = |name: &str| {
        let all = health.processes.iter().flat_map(|report| &report.gauges);
        all.filter(|gauge| gauge.name == name && gauge.value > 0).map(|gauge| gauge.value).max()
    };
    let host = |host: &HostStatus| {
        let report = host.report.as_ref().filter(|_| host.up);
        json!({
            "name": host.name,
            "disk_bytes": host.disk_bytes,
            "disk_free": report.and_then(|report| disk_free(&report.health)),
            "wire_version": report.map(|report| report.wire),
        })
    };
    json(&json!({
        "hosts": status.hosts.iter().map(host).collect::<Vec<_>>(),
        "version": gaggle_net::version::get(),
        "cluster_version": gauge("cluster_version"),
        "last_backup": gauge("backup_last_seconds"),
        "certificate_expires": health.gateways.iter().filter_map(|gateway| gateway.certificate_expires).min(),
        "samples": gateway.samples.get(),
    }))
}

/// The open incidents, and a notice of the last day.
async fn alerts(Admin(staff): Admin) -> ApiResult {
    let incidents = staff.operator().incidents().await?;
    let now = staff.operator().cluster_time();
    let is_recent = |one: &Incident| one.stage == Stage::Notice && now.0.abs_diff(one.updated.0) < micros(DAY);
    let shown = incidents.iter().filter(|one| one.stage.is_open() || is_recent(one));
    let entity =
        |one: &Incident| json!({"key": one.key, "stage": one.stage, "text": one.text, "since": wall_time(one.since)});
    json(&json!({"incidents": shown.map(entity).collect::<Vec<_>>(), "demo": staff.caller.gateway.demo.is_some()}))
}

fn event(Recorded { time, host, kind, found, done, .. }: &Recorded) -> Value {
    json!({"time": wall_time(*time), "host": host, "kind": kind, "found": found, "done": done})
}

fn host(host: &HostStatus, all: &[HostStatus]) -> Value {
    let unheard = host.report.iter().flat_map(|report| &report.health.heard).filter(|other| other.is_silent());
    json!({
        "name": host.name,
        "up": host.up,
        "reach": reach(host, all),
        "serving": host.serving,
        "relaying": host.relaying,
        "directing": host.directing,
        "digest": host.digest.to_string(),
        "entries": host.entries,
        "lag": host.lag,
        "unheard": unheard.map(|other| other.host).collect::<Vec<_>>(),
        "processes": host.processes.iter().map(process).collect::<Vec<_>>(),
    })
}

fn process(process: &ProcessStatus) -> Value {
    json!({
        "id": process.id,
        "role": process.role,
        "life": process.life,
        "duties": process.duties,
    })
}
