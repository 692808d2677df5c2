//! The documents under `/.well-known`, and `robots.txt`.

use axum::http::header;
use axum::response::{IntoResponse, Response};
use maud::Render;
use serde::Deserialize;
use serde_json::json;

use crate::common::users::local_name;
use gaggle_base::topology::Readers;
use gaggle_web::entities::account::handle;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::federation::{self, site::Site};
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::scopes;
use gaggle_web::server::api_routes::{ApiRoutes, NO_USER, Public};
use gaggle_web::server::caller::{Caller, Visitor};

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/.well-known/host-meta", NO_USER, host_meta)
        .get("/.well-known/nodeinfo", NO_USER, node_info_links)
        .get("/.well-known/oauth-authorization-server", NO_USER, authorization_server)
        .get("/.well-known/webfinger", Public("read:accounts"), webfinger)
        .get("/robots.txt", NO_USER, robots)
}

/// A public site leaves its API open, because the programs that complete threads obey this file. Users opt out of search
/// engines on their own pages, which crawlers must be able to fetch in order to see that.
async fn robots(visitor: Visitor) -> &'static str {
    match visitor.gateway.topology.readers {
        Readers::Everybody => {
            "User-agent: *\nDisallow: /remote-media/\nDisallow: /oauth/\nDisallow: /authorize_interaction\n"
        }
        Readers::People => "User-agent: *\nDisallow: /\n",
    }
}

/// The OAuth server metadata. The standard requires HTTPS, and some apps fail on any other URL in it, so plain HTTP gets a
/// 404 and apps fall back to the default endpoints.
async fn authorization_server(visitor: Visitor) -> ApiResult {
    let base = &*visitor.base;
    if !base.starts_with("https:") {
        return Err(ApiError::not_found());
    }
    json(&json!({
        "issuer": format!("{base}/"),
        "service_documentation": "https://docs.joinmastodon.org/",
        "authorization_endpoint": format!("{base}/oauth/authorize"),
        "token_endpoint": format!("{base}/oauth/token"),
        "app_registration_endpoint": format!("{base}/api/v1/apps"),
        "revocation_endpoint": format!("{base}/oauth/revoke"),
        "scopes_supported": scopes::NAMES.as_slice(),
        "response_types_supported": ["code"],
        "response_modes_supported": ["query"],
        "code_challenge_methods_supported": ["S256"],
        "grant_types_supported": ["authorization_code", "client_credentials", "password"],
        "token_endpoint_auth_methods_supported": ["client_secret_basic", "client_secret_post", "none"],
    }))
}

/// Apps take the server's domain from this link.
async fn host_meta(visitor: Visitor) -> Response {
    let link = format!("{}/.well-known/webfinger?resource={{uri}}", visitor.base).render().into_string();
    let body = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
         <XRD xmlns=\"http://docs.oasis-open.org/ns/xri/xrd-1.0\">\n  <Link rel=\"lrdd\" template=\"{link}\"/>\n</XRD>\n"
    );
    ([(header::CONTENT_TYPE, "application/xrd+xml; charset=utf-8")], body).into_response()
}

#[derive(Deserialize)]
struct WebfingerParams {
    resource: String,
}

/// A federating site serves WebFinger without a login. Any other site requires read access, and returns only the URL of
/// the profile.
async fn webfinger(
    visitor: Visitor,
    caller: ApiResult<Caller>,
    Params(WebfingerParams { resource }): Params<WebfingerParams>,
) -> ApiResult {
    let body = match visitor.gateway.federation {
        Some(_) => federation::serve::webfinger(&Site::required(&visitor.gateway).await?, &resource).await?,
        None => profile_link(&caller?, &resource).await?,
    };
    Ok(([(header::CONTENT_TYPE, "application/jrd+json; charset=utf-8")], body.to_string()).into_response())
}

async fn profile_link(caller: &Caller, resource: &str) -> ApiResult<serde_json::Value> {
    let name = resource.strip_prefix("acct:").and_then(|acct| local_name(caller, acct));
    let name = handle(&caller.client.profile(Some(name.ok_or_else(ApiError::not_found)?)).await?.name);
    let profile = format!("{}/@{name}", caller.base);
    let host = caller.base.split_once("://").map_or(&*caller.base, |(_, host)| host);
    Ok(json!({
        "subject": format!("acct:{name}@{host}"),
        "aliases": [profile],
        "links": [{"rel": "http://webfinger.net/rel/profile-page", "type": "text/html", "href": profile}],
    }))
}

async fn node_info_links(visitor: Visitor) -> ApiResult {
    let href = format!("{}/nodeinfo/2.0", visitor.base);
    json(&json!({"links": [{"rel": "http://nodeinfo.diaspora.software/ns/schema/2.0", "href": href}]}))
}
