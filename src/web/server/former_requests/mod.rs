//! Translates a request that may have a former server's path or ids, before it is routed.

mod paths;
mod rehearsal;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};

use self::paths::Target;
use super::former::{Finished, State};
use crate::error::{ApiError, ApiResult};
use crate::params::{Input, Translation};
use crate::server::quotas::rate_limits::{Principal, address};
use crate::server::state::Gateway;
use gaggle_client::v2::former::split_at_actor;
use gaggle_federation::is_activity_type;

/// How long a request waits for a gateway's first read. The web UI must load while the cluster is unavailable.
const LOAD_WAIT: Duration = Duration::from_secs(1);

/// The target that a request had before it was translated. A signature covers that one.
#[derive(Clone)]
pub(crate) struct SentUri(pub(crate) Uri);

/// What becomes of a request.
pub(crate) enum Translated {
    Request(Request),
    Response(Response),
}

/// Whether a request can be routed as it is, as each can on a site that has taken no server over.
pub(crate) fn is_current(gateway: &Gateway, request: &Request) -> bool {
    match *gateway.former.state.borrow() {
        State::None => !may_lack_takeover(gateway, request),
        State::Unknown => needs_no_cluster(request.uri().path()),
        State::Unfinished(_) | State::Finished(_) => false,
    }
}

/// Whether a path is served at once while the cluster is unavailable. Load balancers time their probes.
fn needs_no_cluster(path: &str) -> bool {
    matches!(path, "/" | "/readyz" | "/health") || path.starts_with("/static/")
}

/// Whether a request has the token or the path of a former server, and this host may not have received the takeover yet.
fn may_lack_takeover(gateway: &Gateway, request: &Request) -> bool {
    let has_former_token = || {
        let header = request.headers().get(header::AUTHORIZATION).map(HeaderValue::as_bytes);
        header.is_some_and(|header| header.starts_with(b"Bearer ") && !header.contains(&b'.'))
    };
    gateway.federation.is_some()
        && !gateway.former.is_ruled_out()
        && (has_former_token() || split_at_actor(request.uri().path()).is_some())
}

pub(crate) async fn translate(gateway: &Arc<Gateway>, request: Request) -> Translated {
    let former = &gateway.former;
    let mut states = former.state.subscribe();
    let _ = tokio::time::timeout(LOAD_WAIT, states.wait_for(|state| !matches!(state, State::Unknown))).await;
    let is_doubtful = former.finished().is_none() && may_lack_takeover(gateway, &request);
    if is_doubtful || former.is_unfinished() {
        // It may have arrived or finished since the last read.
        let _ = tokio::time::timeout(LOAD_WAIT, former.reload(&gateway.client())).await;
    }

    match former.state() {
        State::Unknown | State::None if is_doubtful && !former.is_ruled_out() => Translated::Response(moving_in()),
        State::Unknown | State::None => Translated::Request(request),
        State::Unfinished(viewers) => match rehearsal::open_link(gateway, &viewers, &request) {
            Some(response) => Translated::Response(response),
            None if !rehearsal::is_of_viewer(gateway, &viewers, &request) => Translated::Response(moving_in()),
            None if request.method().is_safe() => Translated::Request(request),
            None => Translated::Response(rehearsal::read_only()),
        },
        State::Finished(site) => {
            of_site(gateway, site, request).await.unwrap_or_else(|error| Translated::Response(error.into_response()))
        }
    }
}

/// The response while a part of the data is missing. After any other error, apps would log out and servers give up.
fn moving_in() -> Response {
    let error = ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "This site is moving. Try again later");
    let mut response = error.into_response();
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("60"));
    response
}

async fn of_site(gateway: &Arc<Gateway>, site: Arc<Finished>, mut request: Request) -> ApiResult<Translated> {
    // The sender is not authenticated yet.
    let addr = address(request.extensions(), request.headers(), &gateway.topology.web);
    let alias = async |key| {
        let _lookup = gateway.rate_limits.in_flight(Principal::Address(addr))?;
        ApiResult::Ok(gateway.former.alias(&gateway.client(), key).await?)
    };

    let sent = request.uri().clone();
    let path = match paths::target(&site, sent.path()) {
        Some(Target::Path(path)) => Some(path),
        Some(Target::Alias(key)) => alias(key).await?,
        Some(Target::Page { document, .. }) if wants_document(&request) => Some(document),
        Some(Target::Page { page, .. }) => return Ok(Translated::Response(Redirect::to(&page).into_response())),
        None if sent.path().starts_with("/api/") => {
            let mut segments = Vec::from_iter(sent.path().split('/').map(str::to_owned));
            // No route has an id further on.
            for at in 1..segments.len().min(7) {
                if let Some(key) = paths::alias_of(&segments[at - 1], &segments[at])
                    && let Some(id) = alias(key).await?
                {
                    segments[at] = id;
                }
            }
            Some(segments.join("/"))
        }
        None => None,
    };

    if let Some(path) = path.filter(|path| path != sent.path()) {
        let query = sent.query().map(|query| format!("?{query}")).unwrap_or_default();
        *request.uri_mut() = format!("{path}{query}").parse().map_err(ApiError::bad_request)?;
        request.extensions_mut().insert(SentUri(sent));
    }
    let translation = of_parameters(Arc::clone(gateway), site, request.uri().path().to_owned());
    request.extensions_mut().insert(translation);
    Ok(Translated::Request(request))
}

fn wants_document(request: &Request) -> bool {
    request.headers().get(header::ACCEPT).and_then(|accept| accept.to_str().ok()).is_some_and(is_activity_type)
}

/// Replaces the former ids among the parameters of a request for a path, once its handler reads them.
fn of_parameters(gateway: Arc<Gateway>, site: Arc<Finished>, path: String) -> Translation {
    Translation(Arc::new(move |mut input: Input| {
        let mut replacements = Vec::new();
        for (name, values) in &input.0 {
            replacements.extend(values.iter().map(|value| paths::replacement(&site, &path, name, value)));
        }
        let gateway = Arc::clone(&gateway);
        Box::pin(async move {
            let keys = replacements.iter().filter_map(|replacement| replacement.alias).collect();
            let found = gateway.former.aliases(&gateway.client(), keys).await?;
            for (value, replacement) in input.0.values_mut().flatten().zip(replacements) {
                let text = replacement.alias.and_then(|key| found.get(&key).cloned());
                if let Some(text) = text.or(replacement.fallback) {
                    *value = text;
                }
            }
            Ok(input)
        })
    }))
}
