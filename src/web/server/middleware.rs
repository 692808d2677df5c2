//! The middleware around every route: path normalization, compression, security headers and limits on bodies.

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, HttpBody, to_bytes};
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use futures_util::{FutureExt, StreamExt, stream};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout_at};
use tower::Service;
use tower_http::CompressionLevel;
use tower_http::compression::CompressionLayer;
use tower_http::compression::predicate::{Predicate, SizeAbove};

use crate::error::{ApiError, ApiResult};
use crate::locale::Locale;
use crate::server::app_request::Exchange;
use crate::server::former_requests::{self, Translated};
use crate::server::quotas::rate_headers;
use crate::server::quotas::rate_limits::{LoginMark, Principal, RESPONSE_PART_BYTES, exact_address};
use crate::server::state::{Gateway, Routes};
use crate::server::{bearer, browser, local_gateways};
use gaggle_base::convert::{network, to_usize};
use gaggle_client::Place;
use gaggle_net::tasks::Tracker;

/// The most bytes in a request body without long texts.
const BODY_MAX: usize = 64 << 10;
/// The same for a post or a profile. A form needs three bytes for each byte outside ASCII.
pub(crate) const LONG_BODY_MAX: usize = 3 * gaggle_base::limits::LARGE_BODY_BYTES_MAX;
/// The most bytes of response headers, some of which echo the request. A connection keeps its header buffer until it closes.
const RESPONSE_HEADERS_MAX: usize = 16 << 10;
/// About so many headers are added to every response of the API.
const ADDED_HEADERS: usize = 16;
/// How much of an oversized body is read and discarded before the error is sent: about one picture.
const DROPPED_MAX: usize = 16 << 20;
/// How long a body may take to arrive.
const BODY_WAIT: Duration = Duration::from_secs(120);
/// How long an upload may take, and how long it may stall.
const UPLOAD_WAIT: Duration = Duration::from_secs(3_600);
const UPLOAD_STALL: Duration = Duration::from_secs(60);
/// How much of a rejected upload is read and discarded, so that the app gets as far as reading the error.
const UPLOAD_DROPPED_MAX: usize = 256 << 20;
/// The starts of the paths whose handlers read multipart bodies themselves.
const UPLOAD_PATHS: &[&str] = &[
    "/api/gaggle/admin/pictures/",
    "/api/v1/media",
    "/api/v2/media",
    "/api/v1/accounts/update_credentials",
    "/api/v1/profile",
];
/// The path whose body is a file.
const IMPORT_PATH: &str = "/api/gaggle/import";

/// The response headers that a web app at another origin may read.
const EXPOSED_HEADERS: &str =
    "Link, Retry-After, WWW-Authenticate, X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset";
/// The content security policy.
pub(crate) const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data: blob:; \
    media-src 'self'; connect-src 'self'; manifest-src 'self'; base-uri 'none'; frame-ancestors 'none'";

/// Wraps the routes in all middleware.
pub(crate) fn wrap(routes: Routes, gateway: Arc<Gateway>) -> Router {
    // The outermost comes first. Each call of `layer` would box the stack again, and every request clones those boxes.
    let layers = (
        CompressionLayer::new().quality(CompressionLevel::Fastest).compress_when(is_compressed()),
        middleware::from_fn_with_state(Arc::clone(&gateway), around_handler),
    );
    let routes = routes.layer(layers).with_state(Arc::clone(&gateway));
    // A router's layers run after routing, so the path is rewritten between two routers.
    Router::new().fallback_service(tower::service_fn(move |request| {
        let request = normalize_path(request);
        match former_requests::is_current(&gateway, &request) {
            true => routes.clone().call(request).left_future(),
            false => Box::pin(with_former_ids(Arc::clone(&gateway), routes.clone(), request)).right_future(),
        }
    }))
}

/// Routes a request that may have the path or the ids of a former server.
async fn with_former_ids(gateway: Arc<Gateway>, mut routes: Router, request: Request) -> Result<Response, Infallible> {
    let path = request.uri().path().to_owned();
    match former_requests::translate(&gateway, request).await {
        Translated::Request(request) => routes.call(request).await,
        Translated::Response(response) => Ok(with_security_headers(&path, response)),
    }
}

/// Everything before and after a handler. It is one layer, because each costs a request several allocations and copies.
async fn around_handler(State(gateway): State<Arc<Gateway>>, mut request: Request, next: Next) -> Response {
    let uri = request.uri().clone();
    let page = gateway.local_gateways.adopt(request.headers_mut());
    let origins =
        if uri.path().starts_with("/api/") { Vec::new() } else { gateway.local_gateways.origins(request.headers()) };
    // Only the web UI sends this header. Apps may compare the English messages.
    let locale = browser::locale_of_errors(request.headers());
    let secured = |response| {
        let mut response = with_security_headers(uri.path(), translated(response, locale));
        local_gateways::extend_policy(&origins, response.headers_mut());
        if let Some(origin) = page {
            local_gateways::share_with(origin, response.headers_mut());
        }
        response
    };
    if request.method() == Method::OPTIONS {
        return secured(StatusCode::NO_CONTENT.into_response());
    }
    let ip = exact_address(request.extensions(), request.headers(), &gateway.topology.web);
    if let Err(error) = gateway.ip_blocks.check_access(ip) {
        return secured(error.into_response());
    }
    let addr = network(ip);
    let login = LoginMark::default();
    let (mut parts, body) = request.into_parts();
    parts.extensions.insert(login.clone());
    let exchange = Exchange::begin(&parts);
    exchange.iter().for_each(|exchange| drop(parts.extensions.insert(Arc::clone(exchange))));
    let mut response = buffer_body(&gateway, addr, parts, body, next).await.into_response();
    if let Some(exchange) = exchange {
        response = exchange.end(response).await;
    }
    let mut response = error_as_json(limit_response(&gateway, addr, login, response).await.into_response());
    response.headers_mut().reserve(ADDED_HEADERS);
    if ["/api/", "/oauth/"].iter().any(|start| uri.path().starts_with(start)) {
        rate_headers::add(&mut response, || gateway.rate_limits.anonymous_allowance(addr));
    }
    secured(response)
}

/// Translates the message of an error.
fn translated(mut response: Response, locale: Locale) -> Response {
    if let Some(error) = response.extensions_mut().remove::<ApiError>().filter(|_| locale != Locale::default()) {
        response.headers_mut().remove(header::CONTENT_LENGTH);
        *response.body_mut() = error.body(&locale.translate(error.message())).into();
    }
    response
}

/// Removes repeated and trailing slashes, which apps send when the server's URL was entered with a slash at its end.
fn normalize_path(mut request: Request) -> Request {
    let path = request.uri().path();
    if path.len() > 1 && (path.ends_with('/') || path.contains("//")) {
        let parts = path.split('/').filter(|part| !part.is_empty());
        let path = format!("/{}", parts.collect::<Vec<_>>().join("/"));
        let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
        if let Ok(uri) = format!("{path}{query}").parse() {
            *request.uri_mut() = uri;
        }
    }
    request
}

/// Marks a page that holds no secret, and may therefore be compressed.
#[derive(Clone, Copy)]
pub(crate) struct Compressible;

/// Compresses only JSON and [`Compressible`] pages of over 4 kB: for less, clearing a compressor costs more than it saves.
/// Assets are precompressed. HTML forms hold tokens next to
/// text from the URL, so their compressed length would leak the token.
fn is_compressed() -> impl Predicate {
    let is_safe = |_, _, headers: &HeaderMap, extensions: &Extensions| {
        extensions.get::<Compressible>().is_some()
            || headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"))
    };
    SizeAbove::new(4_000).and(is_safe)
}

/// Reads the whole body before the handler runs, because apps treat an early response as a broken connection.
async fn buffer_body(gateway: &Gateway, addr: IpAddr, mut parts: Parts, body: Body, next: Next) -> ApiResult {
    // Behind a proxy, nothing else stops one address from occupying every connection with endless bodies.
    let sender = Principal::Address(addr);
    let arriving = (!body.is_end_stream()).then(|| gateway.rate_limits.in_flight(sender)).transpose()?;
    let is_upload = is_multipart(&parts.headers) && UPLOAD_PATHS.iter().any(|path| parts.uri.path().starts_with(path));
    if is_upload || parts.uri.path() == IMPORT_PATH {
        Exchange::on_received(&parts, None).await;
        return Box::pin(stream_body(&gateway.tasks, Request::from_parts(parts, body), next, arriving)).await;
    }
    let max = body_max(parts.uri.path());
    let mut chunks = body.into_data_stream();
    let mut kept = Vec::new();
    let mut length = 0;
    let deadline = Instant::now() + BODY_WAIT;
    let late = |_| ApiError::new(StatusCode::REQUEST_TIMEOUT, "Timed out waiting for the request body");
    while let Some(chunk) = timeout_at(deadline, chunks.next()).await.map_err(late)? {
        let chunk = chunk.map_err(ApiError::bad_request)?;
        length += chunk.len();
        if length <= max {
            kept.extend_from_slice(&chunk);
        } else if length > DROPPED_MAX {
            break;
        }
    }
    drop(arriving);
    if length <= max {
        bearer::note_form_token(&mut parts, &kept);
        Exchange::on_received(&parts, Some(&kept)).await;
        return run_to_completion(&gateway.tasks, Request::from_parts(parts, Body::from(kept)), next).await;
    }
    Err(ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, format!("A request body can have at most {max} bytes")))
}

/// The most bytes in the body of a request for a path.
fn body_max(path: &str) -> usize {
    match path {
        "/api/gaggle/admin/site" => 3 * LONG_BODY_MAX,
        "/api/v1/accounts/update_credentials" | "/api/v1/profile" => LONG_BODY_MAX,
        "/api/gaggle/statuses/preview" => LONG_BODY_MAX,
        _ if path.starts_with("/api/v1/statuses") || path.starts_with("/api/v1/media/") => LONG_BODY_MAX,
        _ if path.ends_with("/inbox") => gaggle_federation::limits::DOCUMENT_BYTES_MAX,
        _ => BODY_MAX,
    }
}

/// Whether a request's body is a multipart form.
pub(crate) fn is_multipart(headers: &HeaderMap) -> bool {
    let kind = headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    kind.is_some_and(|kind| kind.to_ascii_lowercase().starts_with("multipart/form-data"))
}

/// Passes an upload to its handler as it arrives. What the handler leaves unread is discarded while the response is sent.
async fn stream_body(tasks: &Tracker, request: Request, next: Next, permit: Option<Place<Principal>>) -> ApiResult {
    let (parts, body) = request.into_parts();
    let chunks = Arc::new(Mutex::new(body.into_data_stream().fuse()));
    let deadline = Instant::now() + UPLOAD_WAIT;
    let body = Body::from_stream(
        stream::unfold(Arc::clone(&chunks), move |chunks| async move {
            let chunk = timeout_at(deadline.min(Instant::now() + UPLOAD_STALL), chunks.lock().await.next()).await;
            Some((chunk.unwrap_or_else(|late| Some(Err(axum::Error::new(late))))?, chunks))
        })
        .fuse(),
    );
    let response = run_to_completion(tasks, Request::from_parts(parts, body), next).await;
    tasks.spawn(timeout_at(Instant::now() + BODY_WAIT, async move {
        let _permit = permit;
        let mut chunks = chunks.lock().await;
        let mut dropped = 0;
        while dropped < UPLOAD_DROPPED_MAX
            && let Some(Ok(chunk)) = chunks.next().await
        {
            dropped += chunk.len();
        }
    }));
    response
}

/// Finishes a request even if the client disconnects. Its queries keep running in the cluster and must keep counting
/// against the limits, and an operation with several writes must not stop halfway.
async fn run_to_completion(tasks: &Tracker, request: Request, next: Next) -> ApiResult {
    let exchange = request.extensions().get::<Arc<Exchange>>().cloned();
    let handler =
        rate_headers::track(next.run(request)).inspect(move |_| exchange.iter().for_each(|one| one.leave_queue()));
    tasks.spawn(handler).await.map_err(ApiError::internal)
}

/// Limits the memory that clients can hold by not reading large responses.
async fn limit_response(gateway: &Gateway, addr: IpAddr, login: LoginMark, response: Response) -> ApiResult {
    if response.headers().values().map(HeaderValue::len).sum::<usize>() > RESPONSE_HEADERS_MAX {
        return Err(ApiError::unprocessable("The request is too long to be repeated in a link"));
    }
    // A stream has no length.
    if response.body().size_hint().exact().is_none_or(|bytes| to_usize(bytes) < RESPONSE_PART_BYTES) {
        return Ok(response);
    }
    let (parts, body) = response.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.map_err(ApiError::internal)?;
    Ok(Response::from_parts(parts, gateway.rate_limits.response(addr, &login, bytes)?.into()))
}

/// Converts axum's own errors, which are empty or plain text, to JSON. Most apps can parse nothing else.
fn error_as_json(response: Response) -> Response {
    let status = response.status();
    if !(status.is_client_error() || status.is_server_error()) || is_readable(&response) {
        return response;
    }
    let mut error = ApiError::new(status, status.canonical_reason().unwrap_or("Error")).into_response();
    error.headers_mut().extend(response.headers().get(header::ALLOW).map(|allowed| (header::ALLOW, allowed.clone())));
    error
}

fn is_readable(response: &Response) -> bool {
    let kind = response.headers().get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    kind.is_some_and(|kind| !kind.starts_with("text/plain"))
}

/// Allows cross-origin API requests with a token (CORS), and forbids foreign code on our own pages (CSP).
pub(crate) fn with_security_headers(path: &str, mut response: Response) -> Response {
    let headers = response.headers_mut();
    let for_apps = ["/.well-known/", "/api/", "/nodeinfo/", "/oauth/revoke", "/oauth/token"];
    if for_apps.iter().any(|start| path.starts_with(start)) {
        for (name, value) in [
            (header::ACCESS_CONTROL_ALLOW_ORIGIN, const { HeaderValue::from_static("*") }),
            (
                header::ACCESS_CONTROL_ALLOW_METHODS,
                const { HeaderValue::from_static("GET, POST, PUT, PATCH, DELETE, OPTIONS") },
            ),
            (
                header::ACCESS_CONTROL_ALLOW_HEADERS,
                const { HeaderValue::from_static("Authorization, Content-Type, Idempotency-Key") },
            ),
            (header::ACCESS_CONTROL_EXPOSE_HEADERS, const { HeaderValue::from_static(EXPOSED_HEADERS) }),
            // Browsers may cache the preflight response for two hours.
            (header::ACCESS_CONTROL_MAX_AGE, const { HeaderValue::from_static("7200") }),
            // Otherwise the back button could show what the previous user read.
            (header::CACHE_CONTROL, const { HeaderValue::from_static("no-store") }),
        ] {
            headers.insert(name, value);
        }
    } else if path.starts_with("/avatars/") || path == "/header.png" {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    }
    // Uploads have a stricter policy of their own.
    headers.entry(header::CONTENT_SECURITY_POLICY).or_insert(const { HeaderValue::from_static(POLICY) });
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use tokio::sync::Notify;
    use tower::ServiceExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_request_completes_after_the_client_disconnects() {
        let done = Arc::new(Notify::new());
        let slow = async |State(done): State<Arc<Notify>>| {
            tokio::time::sleep(Duration::from_secs(1)).await;
            done.notify_one();
        };
        let layer = middleware::from_fn(async |request: Request, next: Next| {
            run_to_completion(&Tracker::new(), request, next).await
        });
        let router = Router::new().route("/", get(slow)).layer(layer).with_state(Arc::clone(&done));
        assert!(router.oneshot(Request::new(Body::empty())).now_or_never().is_none());
        tokio::time::timeout(Duration::from_secs(2), done.notified()).await.expect("its end");
    }

    #[test]
    fn extra_slashes_are_ignored() {
        for uri in ["/api/v1/apps?x=1", "//api/v1/apps/?x=1"] {
            let request = normalize_path(Request::get(uri).body(Body::empty()).unwrap());
            assert_eq!(request.uri(), "/api/v1/apps?x=1");
        }
    }
}
