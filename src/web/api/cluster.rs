//! The status of the cluster, for the web UI.

use axum::routing::get;
use serde_json::{Value, json};

use crate::error::ApiResult;
use crate::response::json;
use crate::server::caller::User;
use crate::server::state::Routes;
use gaggle_client::{HostStatus, ProcessStatus};

pub(super) fn routes() -> Routes {
    Routes::new().route("/api/gaggle/status", get(status))
}

/// The alarms, and each host's duties and replication lag.
async fn status(User(caller): User) -> ApiResult {
    let status = caller.client.status().await?;
    json(&json!({
        "alarms": status.alarms,
        "hosts": status.hosts.iter().map(host).collect::<Vec<_>>(),
    }))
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
