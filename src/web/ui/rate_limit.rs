//! The rate limit on the web UI's files. It is separate from the API's, because a first visit loads dozens of them.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use tokio::time::{Instant, sleep};

use crate::error::{ApiError, ApiResult};
use crate::server::quotas::rate_limits::address;
use gaggle_base::rate_limit::RateLimit;
use gaggle_base::topology::Web;

/// Requests per address: a burst for a classroom behind one router, and then 200 a second.
const BURST: u64 = 6_000;
const PERIOD: Duration = Duration::from_secs(30);
/// An error costs nearly as much as a file, so only a delay slows a client that ignores it.
const REJECTION_DELAY: Duration = Duration::from_secs(1);

struct Limit {
    web: Web,
    start: Instant,
    requests: Mutex<RateLimit<IpAddr>>,
}

/// Applies the limit to these routes and their fallback.
pub(super) fn wrap<S: Clone + Send + Sync + 'static>(routes: Router<S>, web: Web) -> Router<S> {
    let limit = Limit { web, start: Instant::now(), requests: Mutex::new(RateLimit::new(BURST, PERIOD)) };
    routes.layer(from_fn_with_state(Arc::new(limit), count))
}

async fn count(State(limit): State<Arc<Limit>>, request: Request, next: Next) -> ApiResult {
    let addr = address(request.extensions(), request.headers(), &limit.web);
    let now = gaggle_base::time::Instant::default() + limit.start.elapsed();
    let taken = limit.requests.lock().unwrap_or_else(PoisonError::into_inner).take(now, addr, 1);
    if taken.is_err() {
        sleep(REJECTION_DELAY).await;
        return Err(ApiError::rate_limited(1));
    }
    Ok(next.run(request).await)
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use tower::ServiceExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_address_cannot_load_files_without_end() {
        let routes = wrap(Router::new().fallback(async || "file"), Web { behind_proxy: true, ..Web::default() });
        let status = async |addr: &str| {
            let request = Request::get("/").header("x-forwarded-for", addr).body(Body::empty()).unwrap();
            routes.clone().oneshot(request).await.unwrap().status().as_u16()
        };
        for _ in 0..BURST {
            assert_eq!(status("192.0.2.1").await, 200);
        }
        assert_eq!([status("192.0.2.2").await, status("192.0.2.1").await], [200, 429]);
    }
}
