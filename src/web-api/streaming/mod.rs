//! The streaming API, over WebSocket and server-sent events.
//!
//! Each stream has its own feed, which survives any failover behind this gateway. Every event carries a cursor, and a stream
//! that resumes from it misses nothing, at any gateway. Browsers send it as `Last-Event-ID`, other clients as `since`.

mod announcements;
mod cursor;
mod socket;
mod sse;
mod subscription;

use gaggle_web::server::routing::get;
use gaggle_web::server::state::Routes;

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/api/v1/streaming", get(socket::upgrade))
        .route("/api/v1/streaming/health", get(async || "OK"))
        .route("/api/v1/streaming/{*stream}", get(sse::events))
}
