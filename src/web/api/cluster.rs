//! The status of the cluster, for the web UI.

use axum::routing::get;
use serde_json::{Value, json};

use crate::entities::dates::wall_time;
use crate::error::ApiResult;
use crate::response::json;
use crate::server::caller::User;
use crate::server::staff::Admin;
use crate::server::state::Routes;
use gaggle_base::time::{DAY, micros};
use gaggle_client::{HostStatus, ProcessStatus};
use gaggle_engine::jobs::{Incident, Stage};

pub(super) fn routes() -> Routes {
    Routes::new().route("/api/gaggle/status", get(status)).route("/api/gaggle/admin/alerts", get(alerts))
}

/// The alarms, and each host's duties and replication lag.
async fn status(User(caller): User) -> ApiResult {
    let status = caller.client.status().await?;
    json(&json!({
        "alarms": status.alarms,
        "hosts": status.hosts.iter().map(host).collect::<Vec<_>>(),
    }))
}

/// The open incidents, and a notice of the last day.
async fn alerts(Admin(staff): Admin) -> ApiResult {
    let (incidents, now) = (staff.operator().incidents().await?, staff.operator().cluster_time());
    let is_recent = |one: &Incident| one.stage == Stage::Notice && now.0.abs_diff(one.updated.0) < micros(DAY);
    let shown = incidents.iter().filter(|one| one.stage.is_open() || is_recent(one));
    let entity =
        |one: &Incident| json!({"key": one.key, "stage": one.stage, "text": one.text, "since": wall_time(one.since)});
    json(&json!({"incidents": shown.map(entity).collect::<Vec<_>>()}))
}

fn host(host: &HostStatus) -> Value {
    json!({
        "name": host.name,
        "up": host.up,
        "serving": host.serving,
        "relaying": host.relaying,
        "directing": host.directing,
        "digest": host.digest.to_string(),
        "entries": host.entries,
        "lag": host.lag,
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
