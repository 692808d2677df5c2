//! The `X-RateLimit-*` headers. Of the limits that a request counted against, they describe the one with the fewest requests
//! left.

use std::cell::Cell;
use std::time::Duration;

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;

/// The state of one rate limit for one client.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Allowance {
    pub(crate) limit: u64,
    pub(crate) remaining: u64,
    /// The time until `remaining` is back at `limit`.
    pub(crate) refill: Duration,
}

tokio::task_local! {
    static TIGHTEST: Cell<Option<Allowance>>;
}

/// Notes a limit that the current request has counted against. It does nothing outside [`track`].
pub(crate) fn note(allowance: Allowance) {
    let _ = TIGHTEST.try_with(|tightest| {
        if tightest.get().is_none_or(|known| allowance.remaining <= known.remaining) {
            tightest.set(Some(allowance));
        }
    });
}

/// Runs a handler, and attaches the tightest limit that it noted to its response.
pub(crate) async fn track(handler: impl Future<Output = Response>) -> Response {
    let tracked = async {
        let mut response = handler.await;
        if let Some(allowance) = TIGHTEST.with(Cell::get) {
            response.extensions_mut().insert(allowance);
        }
        response
    };
    TIGHTEST.scope(Cell::new(None), tracked).await
}

/// Adds the headers. `uncounted` applies if the request counted against nothing. After a 429, client libraries sleep until
/// the reset, so that is then the time of `Retry-After`.
pub(crate) fn add(response: &mut Response, uncounted: impl FnOnce() -> Allowance) {
    let mut allowance = response.extensions_mut().remove::<Allowance>().unwrap_or_else(uncounted);
    if response.status() == StatusCode::TOO_MANY_REQUESTS {
        let seconds = response.headers().get(header::RETRY_AFTER).and_then(|wait| wait.to_str().ok()?.parse().ok());
        (allowance.remaining, allowance.refill) = (0, seconds.map_or(allowance.refill, Duration::from_secs));
    }
    let reset = jiff::Timestamp::now().checked_add(allowance.refill).unwrap_or(jiff::Timestamp::MAX);
    // Rounded up, because clients compare it with the `Date` header, which has whole seconds.
    let reset = jiff::Timestamp::from_second(reset.as_second() + 1).unwrap_or(reset);
    let headers = response.headers_mut();
    headers.insert(const { header::HeaderName::from_static("x-ratelimit-limit") }, allowance.limit.into());
    headers.insert(const { header::HeaderName::from_static("x-ratelimit-remaining") }, allowance.remaining.into());
    if let Ok(reset) = HeaderValue::from_str(&format!("{reset:.3}")) {
        headers.insert(const { header::HeaderName::from_static("x-ratelimit-reset") }, reset);
    }
}
