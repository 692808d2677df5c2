//! The plain HTTP port: it answers HTTP-01 challenges, and redirects everything else to HTTPS.
//!
//! The response to a challenge is its token and the account's thumbprint. So a gateway needs no state about the order,
//! and can answer for whichever gateway placed it. Only the holder of the account's key can use such a response.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::exposure;
use crate::server::connections::listener::{Port, bind, bind_problem, limited};
use gaggle_base::id::{ProcessId, UserId};
use gaggle_base::topology::{ProcessSpec, Topology};
use gaggle_client::v2::Client;
use gaggle_client::{Alarm, LocalStatus};

/// How long the thumbprint is cached, so that anonymous requests cause few reads.
pub(super) const THUMBPRINT_TTL: Duration = Duration::from_secs(1);
/// The pause between attempts to bind the port.
const BIND_PAUSE: Duration = Duration::from_secs(1);
/// The most characters in a token. Servers use 43.
const TOKEN_CHARS_MAX: usize = 256;

struct Responder {
    client: Client,
    /// The record key of the account.
    account: UserId,
    /// When the thumbprint was last read, and its last known value.
    cached: Mutex<(Option<Instant>, Option<String>)>,
}

/// The routes of the plain port. `url` is the site's base URL.
pub(super) fn routes(client: Client, account: UserId, url: String) -> Router {
    let responder = Arc::new(Responder { client, account, cached: Mutex::default() });
    Router::new()
        .route("/.well-known/acme-challenge/{token}", get(respond))
        .fallback(move |uri: Uri| std::future::ready(redirect(&url, &uri)))
        .with_state(responder)
}

/// Serves the routes at `addr`. While it cannot, there is an alarm, and HTTPS continues with the current certificate.
pub(super) async fn serve(routes: Router, addr: SocketAddr, topology: Topology, me: ProcessId) {
    // The gateways of one machine differ only in their HTTPS ports.
    let host = topology.process(me).map(|process| process.host);
    let is_here = |other: &&ProcessSpec| other.id != me && (Some(other.host) == host || addr.ip().is_loopback());
    let is_shared =
        topology.processes().filter(is_here).any(|other| other.http.is_some_and(|http| http.ip() == addr.ip()));
    loop {
        let served = async {
            let server = axum_server::from_tcp(bind(addr, if is_shared { Port::Shared } else { Port::Exclusive })?)?;
            LocalStatus::get().set_alarms("acme_port", Vec::new());
            limited(server, &topology.web).serve(routes.clone().into_make_service()).await
        };
        if let Err(error) = served.await {
            let Alarm { code, problem, next_step, .. } = bind_problem(addr, &error);
            let problem = format!("the gateway {me} cannot answer ACME challenges, because {problem}");
            LocalStatus::get().set_alarms("acme_port", vec![Alarm::new(&code, problem, next_step)]);
        }
        tokio::time::sleep(BIND_PAUSE).await;
    }
}

async fn respond(State(responder): State<Arc<Responder>>, Path(token): Path<String>) -> Response {
    let is_base64url = token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    let thumbprint = if is_base64url && token.len() <= TOKEN_CHARS_MAX { responder.thumbprint().await } else { None };
    match thumbprint {
        Some(thumbprint) => {
            ([(header::X_CONTENT_TYPE_OPTIONS, "nosniff")], format!("{token}.{thumbprint}")).into_response()
        }
        None => StatusCode::NOT_FOUND.into_response(),
    }
}

impl Responder {
    async fn thumbprint(&self) -> Option<String> {
        // Held during the read, so that concurrent requests share it.
        let mut cached = self.cached.lock().await;
        if cached.0.is_none_or(|at| at.elapsed() >= THUMBPRINT_TTL) {
            if let Ok(account) = exposure::account(&self.client, self.account).await {
                cached.1 = account.filter(|(_, is_exposed)| !is_exposed).map(|(account, _)| account.thumbprint);
            }
            cached.0 = Some(Instant::now());
        }
        cached.1.clone()
    }
}

/// Redirects to the same path at the configured URL, whatever host the request names.
fn redirect(url: &str, uri: &Uri) -> Redirect {
    let path = uri.path_and_query().map(|path| path.as_str()).filter(|path| path.starts_with('/'));
    Redirect::permanent(&format!("{}{}", url.trim_end_matches('/'), path.unwrap_or("/")))
}
