//! The streaming API, over WebSocket and server-sent events.
//!
//! Each stream has its own feed, which survives any failover behind this gateway. Every event carries a cursor, and a stream
//! that resumes from it misses nothing, at any gateway. Browsers send it as `Last-Event-ID`, other clients as `since`.

mod announcements;
mod cursor;
mod socket;
mod sse;
mod subscription;

use gaggle_web::server::api_routes::{ApiRoutes, NO_USER, Scope};

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/streaming", Scope("read:statuses read:notifications"), socket::upgrade)
        .get("/api/v1/streaming/health", NO_USER, async || "OK")
        .get("/api/v1/streaming/{*stream}", Scope("read:statuses read:notifications"), sse::events)
}
