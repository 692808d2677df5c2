//! Which address is answered by what.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, HttpBody, to_bytes};
use axum::extract::{Request, State};
use axum::http::{Extensions, HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, post};
use futures_util::StreamExt;
use tokio::time::{Instant, timeout_at};
use tokio_util::task::TaskTracker;
use tower_http::CompressionLevel;
use tower_http::compression::CompressionLayer;
use tower_http::compression::predicate::{Predicate, SizeAbove};

use crate::convert::to_usize;
use crate::web::budgets::{ANSWER_PART_BYTES, Payer, address};
use crate::web::door::Door;
use crate::web::error::{self, ApiError, ApiResult, FILES};
use crate::web::{
    access, accounts, avatars, caller, entities, files, grouped, instance, mesh, notifications, oauth, search,
    statuses, streams, tags, timelines,
};

/// Bytes of a request's body: a post, and some room.
const BODY_MAX: usize = 64 << 10;
/// Bytes of an answer's headers, some of which repeat what was asked. A connection keeps their room for as long as it lives.
const ANSWER_HEADERS_MAX: usize = 16 << 10;
/// Bytes of a longer body that are read and dropped: a picture.
const DROPPED_MAX: usize = 16 << 20;
/// How long a body may take to arrive.
const BODY_WAIT: Duration = Duration::from_secs(120);

/// What a policy of notifications would hold back.
const POLICY: &str = "policies for notifications";

/// All addresses.
pub(super) fn all(door: Arc<Door>) -> Router {
    Router::new()
        .merge(letting_in())
        .merge(reading())
        .merge(writing())
        .merge(lacking())
        .merge(showing())
        .fallback(files::page)
        .layer(middleware::from_fn_with_state(door.tasks.clone(), to_its_end))
        .layer(middleware::from_fn_with_state(Arc::clone(&door), read_whole))
        .layer(middleware::from_fn_with_state(Arc::clone(&door), count_large))
        .layer(middleware::from_fn(error::in_json))
        .layer(middleware::from_fn(with_headers))
        .layer(CompressionLayer::new().quality(CompressionLevel::Fastest).compress_when(is_compressed()))
        .with_state(door)
}

/// Phones are often on thin links. Only JSON: files are compressed already, and forms have tokens beside what a link says, of which their
/// lengths would tell. What fits into one packet gains nothing, and a refusal must be cheap.
fn is_compressed() -> impl Predicate {
    let is_json = |_, _, headers: &HeaderMap, _: &Extensions| {
        headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"))
    };
    SizeAbove::new(1_000).and(is_json)
}

fn letting_in() -> Router<Arc<Door>> {
    Router::new()
        .route("/api/v1/apps", post(oauth::register_app))
        .route("/api/v1/apps/verify_credentials", get(oauth::verify_app))
        .route("/api/v1/accounts", post(oauth::register).get(accounts::read_several))
        .route("/oauth/authorize", get(oauth::ask).post(oauth::grant))
        .route("/oauth/token", post(oauth::token))
        .route("/oauth/revoke", post(oauth::revoke))
        .route("/login", post(oauth::browser::enter).get(oauth::browser::enter_by_link))
        .route("/signup", post(oauth::browser::enter).get(files::page))
        .route("/logout", post(oauth::browser::leave))
}

fn reading() -> Router<Arc<Door>> {
    Router::new()
        .route("/api/v1/instance", get(instance::first))
        .route("/api/v2/instance", get(instance::second))
        .route("/api/v1/instance/extended_description", get(instance::description))
        .route("/api/v1/instance/privacy_policy", get(instance::privacy_policy))
        .route("/api/v1/instance/translation_languages", get(async || caller::empty()))
        .route("/.well-known/oauth-authorization-server", get(instance::authorization))
        .route("/.well-known/host-meta", get(instance::host_meta))
        .route("/.well-known/webfinger", get(instance::webfinger))
        .route("/.well-known/nodeinfo", get(instance::node_info_links))
        .route("/nodeinfo/2.0", get(instance::node_info))
        .route("/api/v1/accounts/verify_credentials", get(accounts::verify))
        .route("/api/v1/accounts/lookup", get(accounts::lookup))
        .route("/api/v1/accounts/search", get(search::accounts))
        .route("/api/v1/directory", get(search::directory))
        .route("/api/v1/accounts/relationships", get(accounts::relationships))
        .route("/api/v1/accounts/{id}", get(accounts::read))
        .route("/api/v1/accounts/{id}/statuses", get(accounts::statuses))
        .route("/api/v1/accounts/{id}/followers", get(accounts::followers))
        .route("/api/v1/accounts/{id}/following", get(accounts::following))
        .route("/api/v1/mutes", get(accounts::mutes))
        .route("/api/v1/blocks", get(accounts::blocks))
        .route("/api/v1/timelines/home", get(timelines::home))
        .route("/api/v1/timelines/public", get(timelines::public))
        .route("/api/v1/timelines/tag/{tag}", get(timelines::tag))
        .route("/api/v1/bookmarks", get(timelines::bookmarks))
        .route("/api/v1/favourites", get(timelines::favourites))
        .route("/api/v1/statuses/{id}/context", get(statuses::context))
        .route("/api/v1/statuses/{id}/source", get(statuses::source))
        .route("/api/v1/statuses/{id}/favourited_by", get(statuses::favourited_by))
        .route("/api/v1/statuses/{id}/reblogged_by", get(statuses::reblogged_by))
        .route("/api/v1/notifications", get(notifications::list))
        .route("/api/v1/notifications/unread_count", get(notifications::unread))
        .route("/api/v1/notifications/{id}", get(notifications::read_one))
        .route("/api/v1/notifications/policy", get(notifications::policy).put(ApiError::lacking(POLICY)))
        .route("/api/v2/notifications", get(grouped::list))
        .route("/api/v2/notifications/policy", get(notifications::policy).patch(ApiError::lacking(POLICY)))
        .route("/api/v2/notifications/unread_count", get(grouped::unread))
        .route("/api/v2/notifications/{group}", get(grouped::read))
        .route("/api/v2/notifications/{group}/accounts", get(grouped::accounts))
        .route("/api/v1/preferences", get(notifications::preferences))
        .route("/api/v2/search", get(search::all))
        .route("/api/v1/streaming", get(streams::socket))
        .route("/api/v1/streaming/health", get(async || "OK"))
        .route("/health", get(async || "OK"))
        .route("/api/v1/streaming/{*stream}", get(streams::events))
        .route("/api/v1/followed_tags", get(tags::list))
        .route("/api/v1/tags/{name}", get(tags::read))
}

fn writing() -> Router<Arc<Door>> {
    Router::new()
        .route("/api/v1/statuses", post(statuses::create).get(statuses::read_several))
        .route("/api/v1/statuses/{id}", get(statuses::read).put(statuses::edit).delete(statuses::delete))
        .route("/api/v1/statuses/{id}/{action}", post(statuses::act).get(statuses::about))
        .route("/api/v1/accounts/{id}/{action}", post(accounts::act).get(accounts::about))
        .route("/api/v1/accounts/update_credentials", axum::routing::patch(accounts::update))
        .route("/api/v1/tags/{name}/{action}", post(tags::act))
        .route("/api/v1/notifications/clear", post(notifications::clear))
        .route("/api/v1/markers", get(notifications::markers).post(notifications::set_markers))
}

/// The page, and what only it asks for.
fn showing() -> Router<Arc<Door>> {
    let mut router = Router::new()
        .route("/static/{version}/{*file}", get(files::versioned))
        .route("/avatars/{file}", get(avatars::read))
        .route("/api/gaggle/access", get(access::read))
        .route("/api/gaggle/access/{id}", delete(access::revoke))
        .route("/api/gaggle/account", delete(access::delete_account))
        .route("/api/gaggle/password", post(access::set_password))
        .route("/api/gaggle/status", get(mesh::status));
    for path in
        ["/favicon.ico", "/header.png", "/icon.png", "/icon.svg", "/manifest.webmanifest", "/page.css", "/service.js"]
    {
        router = router.route(path, get(files::named));
    }
    router
}

/// What other services have: empty lists where apps ask for them unasked, and clear refusals where a person wants something.
fn lacking() -> Router<Arc<Door>> {
    let mut router = Router::new();
    for path in ["announcements", "custom_emojis", "trends", "trends/links", "trends/statuses", "trends/tags"] {
        router = router.route(&format!("/api/v1/{path}"), get(instance::nothing));
    }
    for path in ["activity", "domain_blocks", "languages", "peers", "rules"] {
        router = router.route(&format!("/api/v1/instance/{path}"), get(instance::nothing));
    }
    for path in [
        "v1/accounts/familiar_followers",
        "v1/endorsements",
        "v1/featured_tags/suggestions",
        "v1/follow_requests",
        "v1/suggestions",
        "v2/suggestions",
    ] {
        router = router.route(&format!("/api/{path}"), get(instance::nothing_of_mine));
    }
    for (path, what) in [
        ("v1/conversations", "private messages"),
        ("v1/domain_blocks", "other services to block"),
        ("v1/featured_tags", "featured hashtags"),
        ("v1/filters", "filters"),
        ("v1/lists", "lists"),
        ("v1/notifications/requests", "requests for notifications"),
        ("v1/scheduled_statuses", "posts at a later time"),
        ("v2/filters", "filters"),
    ] {
        router = router.route(&format!("/api/{path}"), get(instance::nothing_of_mine).post(ApiError::lacking(what)));
    }
    for (path, what) in [
        ("v1/media", FILES),
        ("v1/media/{id}", FILES),
        ("v1/notifications/{id}/dismiss", "dismissing of single notifications: clear all of them"),
        ("v1/push/subscription", "push messages"),
        ("v1/reports", "reports: tell those who run it"),
        ("v1/statuses/{id}/interaction_policy", "quotes"),
        ("v2/media", FILES),
        ("v2/notifications/{group}/dismiss", "dismissing of single notifications: clear all of them"),
    ] {
        let (none, refusal) = (ApiError::not_found(), ApiError::lacking(what));
        let methods = get(none.clone()).delete(none).post(refusal.clone()).put(refusal);
        router = router.route(&format!("/api/{path}"), methods);
    }
    router
}

/// Reads a request to its end before it is answered: apps take an answer that comes earlier for a broken connection.
async fn read_whole(State(door): State<Arc<Door>>, request: Request, next: Next) -> ApiResult {
    let (parts, body) = request.into_parts();
    // Behind a proxy, nothing else keeps one address from holding all connections with bodies that never end.
    let sender = Payer::Address(address(&parts.extensions, &parts.headers, &door.topology.web));
    let arriving = (!body.is_end_stream()).then(|| door.budgets.place(sender)).transpose()?;
    let (mut chunks, mut kept, mut length) = (body.into_data_stream(), Vec::new(), 0);
    let deadline = Instant::now() + BODY_WAIT;
    let late = |_| ApiError::new(StatusCode::REQUEST_TIMEOUT, "the request has not ended in time");
    while let Some(chunk) = timeout_at(deadline, chunks.next()).await.map_err(late)? {
        let chunk = chunk.map_err(ApiError::unreadable)?;
        length += chunk.len();
        if length <= BODY_MAX {
            kept.extend_from_slice(&chunk);
        } else if length > DROPPED_MAX {
            break;
        }
    }
    drop(arriving);
    if length <= BODY_MAX {
        return Ok(next.run(Request::from_parts(parts, Body::from(kept))).await);
    }
    let kind = parts.headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    if kind.starts_with("multipart/") {
        return Err(ApiError::lacking(FILES));
    }
    Err(ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, format!("a request has at most {BODY_MAX} bytes")))
}

/// Works on a request also if its sender hangs up. What it has asked the cluster goes on anyway, and must count until it is done. And
/// nothing that takes several writes is left half done.
async fn to_its_end(State(tasks): State<TaskTracker>, request: Request, next: Next) -> ApiResult {
    tasks.spawn(next.run(request)).await.map_err(entities::failed)
}

/// Nobody may have a door keep many large answers, by not reading them.
async fn count_large(State(door): State<Arc<Door>>, request: Request, next: Next) -> ApiResult {
    let addr = address(request.extensions(), request.headers(), &door.topology.web);
    let response = next.run(request).await;
    if response.headers().values().map(HeaderValue::len).sum::<usize>() > ANSWER_HEADERS_MAX {
        return Err(ApiError::unprocessable("this is too long to be sent back in a link"));
    }
    // A stream has no length.
    if response.body().size_hint().exact().is_none_or(|bytes| to_usize(bytes) < ANSWER_PART_BYTES) {
        return Ok(response);
    }
    let (parts, body) = response.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.map_err(entities::failed)?;
    Ok(Response::from_parts(parts, door.budgets.answer(addr, bytes)?.into()))
}

/// Any page may ask with a token (CORS); what a browser shows of ours runs no foreign code.
pub(super) async fn with_headers(request: Request, next: Next) -> Response {
    let (is_question, path) = (request.method() == Method::OPTIONS, request.uri().path().to_owned());
    let mut response = if is_question { StatusCode::NO_CONTENT.into_response() } else { next.run(request).await };
    let headers = response.headers_mut();
    let for_apps = ["/.well-known/", "/api/", "/nodeinfo/", "/oauth/revoke", "/oauth/token"];
    if for_apps.iter().any(|start| path.starts_with(start)) {
        for (name, value) in [
            (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
            (header::ACCESS_CONTROL_ALLOW_METHODS, "GET, POST, PUT, PATCH, DELETE, OPTIONS"),
            (header::ACCESS_CONTROL_ALLOW_HEADERS, "Authorization, Content-Type, Idempotency-Key"),
            (header::ACCESS_CONTROL_EXPOSE_HEADERS, "Link, Retry-After"),
            // For two hours browsers need not ask before each request.
            (header::ACCESS_CONTROL_MAX_AGE, "7200"),
            // Else the back button would show what somebody read who was logged in before.
            (header::CACHE_CONTROL, "no-store"),
        ] {
            headers.insert(name, HeaderValue::from_static(value));
        }
    } else if path.starts_with("/avatars/") || path == "/header.png" {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    }
    let policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; \
                  manifest-src 'self'; base-uri 'none'; frame-ancestors 'none'";
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use tokio::sync::Notify;
    use tower::ServiceExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_request_goes_on_when_its_sender_has_hung_up() {
        let done = Arc::new(Notify::new());
        let slow = async |State(done): State<Arc<Notify>>| {
            tokio::time::sleep(Duration::from_secs(1)).await;
            done.notify_one();
        };
        let layer = middleware::from_fn_with_state(TaskTracker::new(), to_its_end);
        let router = Router::new().route("/", get(slow)).layer(layer).with_state(Arc::clone(&done));
        assert!(router.oneshot(Request::new(Body::empty())).now_or_never().is_none());
        tokio::time::timeout(Duration::from_secs(2), done.notified()).await.expect("its end");
    }
}
