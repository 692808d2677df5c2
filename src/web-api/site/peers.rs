//! The servers that the site delivers to: their domains for everybody, and the state of delivery for admins.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::json;

use gaggle_base::topology::Readers;
use gaggle_client::v2::federation_model::ServerStatus;
use gaggle_federation::{authority, http_url};
use gaggle_web::entities::dates::wall_time;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::federation::site::Site;
use gaggle_web::params::Params;
use gaggle_web::response::{empty_list, json};
use gaggle_web::server::api_routes::{ApiRoutes, NO_USER, Scope};
use gaggle_web::server::caller::Visitor;
use gaggle_web::server::staff::Admin;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .post("/api/gaggle/admin/federation/retry", Scope("admin:write"), retry)
        .get("/api/v1/instance/peers", NO_USER, peers)
        .get("/api/gaggle/admin/federation", Scope("admin:read"), status)
}

/// A site that anonymous clients may not read does not say whom its users talk to.
async fn peers(Visitor { gateway, .. }: Visitor) -> ApiResult {
    let Some(site) = Site::of(&gateway).filter(|_| gateway.topology.readers == Readers::Everybody) else {
        return Ok(empty_list());
    };
    let servers = site.client.records::<ServerStatus>().await?;
    let urls = servers.iter().filter_map(|server| http_url(&server.value.origin)).filter(|url| site.check(url).is_ok());
    json(&urls.map(|url| authority(&url).to_owned()).collect::<BTreeSet<_>>())
}

#[derive(Deserialize)]
struct RetryParams {
    origin: Option<String>,
}

/// Retries the queue of one server, or of all that fail.
async fn retry(Admin(staff): Admin, Params(RetryParams { origin }): Params<RetryParams>) -> ApiResult {
    let servers = staff.operator().retry_servers(origin.as_deref()).await?;
    match origin.filter(|_| servers.is_empty()) {
        Some(_) => Err(ApiError::invalid("Nothing was sent to the server with this origin")),
        None => json(&json!({"servers": servers})),
    }
}

async fn status(Admin(staff): Admin) -> ApiResult {
    let gateway = &staff.caller.gateway;
    let config = gateway.federation.as_ref().map(|federation| &federation.config);
    let site = Site::of(gateway);
    let mut servers: Vec<ServerStatus> = match &site {
        Some(site) => site.client.values().await?,
        None => Vec::new(),
    };
    servers.sort_by(|a, b| a.origin.cmp(&b.origin));
    let server = |server: &ServerStatus| {
        json!({
            "origin": server.origin,
            "queued": server.queued,
            "last_success": server.last_success.map(wall_time),
            "last_error": server.last_error.as_ref().map(|(_, error)| error),
            "last_error_at": server.last_error.as_ref().map(|(at, _)| wall_time(*at)),
            "failing_since": server.failing_since.map(wall_time),
        })
    };
    json(&json!({
        "enabled": config.is_some(),
        "ready": site.is_some(),
        "url": site.as_ref().map(Site::base).or(config.map(|config| config.url.as_str())),
        "allow_list": config.is_some_and(|config| config.is_allow_list),
        "servers": servers.iter().map(server).collect::<Vec<_>>(),
    }))
}
