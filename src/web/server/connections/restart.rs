//! Lets a gateway restart in place without refusing a connection or cutting a short request.
//!
//! The gateway first closes the connections that it has, and meanwhile serves new ones for one request each. So a slow
//! upload delays the restart, but no other client.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use axum_server::Handle;
use tokio::time::{sleep, timeout};

use super::tls::CurrentCertificate;
use gaggle_client::Handover;

/// How long new connections wait for a certificate that the gateway reads from the cluster.
const CERTIFICATE_WAIT: Duration = Duration::from_secs(2);
/// How long accepted connections have to send their first request. A graceful shutdown closes those that have not.
const FIRST_REQUEST_WAIT: Duration = Duration::from_secs(1);
/// How long requests in progress may delay a step of the restart. One may wait for a primary that has just restarted too.
const REQUEST_WAIT: Duration = Duration::from_secs(10);
/// The pause between two checks of a condition.
const POLL: Duration = Duration::from_millis(10);

/// The number of [`EndlessResponse`]s.
static ENDLESS: AtomicUsize = AtomicUsize::new(0);
/// Whether the process is about to restart.
static IS_DRAINING: AtomicBool = AtomicBool::new(false);

/// Marks a response that never ends. A restart cuts it instead of waiting, and its client resumes it.
#[derive(Debug)]
pub struct EndlessResponse(());

impl EndlessResponse {
    pub fn begin() -> Self {
        ENDLESS.fetch_add(1, Ordering::Relaxed);
        Self(())
    }
}

impl Drop for EndlessResponse {
    fn drop(&mut self) {
        ENDLESS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Closes a response's connection during a restart. Closing it later, while it is idle, could cut the next request.
pub(crate) fn close_if_draining(mut response: Response) -> Response {
    if IS_DRAINING.load(Ordering::Relaxed) && response.status() != StatusCode::SWITCHING_PROTOCOLS {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// The connections of a gateway.
#[derive(Default)]
pub(crate) struct Connections {
    /// Those that were accepted before the restart began.
    regular: Handle<SocketAddr>,
    /// Those that were accepted since. Each ends after one response.
    late: Handle<SocketAddr>,
    /// How many regular ones had a request that did not finish in time.
    overdue: AtomicUsize,
}

impl Connections {
    pub(crate) fn count(&self) -> usize {
        self.regular.connection_count() + self.late.connection_count()
    }

    /// Runs `server`, which accepts connections, until the process restarts. Returns only if the server fails.
    ///
    /// `hand_over` runs after the regular connections have ended, while late ones are still accepted.
    pub(crate) async fn serve_until_restart<F: Future<Output = io::Result<()>>>(
        &self,
        server: impl Fn(Handle<SocketAddr>) -> F,
        hand_over: impl Future<Output = ()>,
        certificate: Option<&CurrentCertificate>,
    ) -> io::Result<()> {
        let handover = Handover::get();
        handover.set_serving();
        let _ = timeout(CERTIFICATE_WAIT, until(|| certificate.is_none_or(|current| current.get().is_some()))).await;
        tokio::select! {
            biased;
            () = handover.restarting() => {}
            result = server(self.regular.clone()) => {
                handover.release();
                return result;
            }
        }
        IS_DRAINING.store(true, Ordering::Relaxed);
        // Accepted connections have tasks of their own, so they outlive their server.
        let drain = async {
            let busy = || self.regular.connection_count().saturating_sub(ENDLESS.load(Ordering::Relaxed));
            close(&self.regular, || busy() == 0).await;
            self.overdue.store(busy(), Ordering::Relaxed);
            hand_over.await;
        };
        let accept = async {
            if let Err(error) = server(self.late.clone()).await {
                tracing::warn!(%error, "new connections wait until the gateway has restarted");
            }
            std::future::pending().await
        };
        tokio::select! {
            () = drain => {}
            () = accept => {}
        }
        // New connections now wait in the socket's backlog for the successor.
        close(&self.late, || self.is_idle()).await;
        handover.set_drained();
        std::future::pending().await
    }

    /// Waits until no request is in progress, unless that takes too long.
    pub(crate) async fn drained(&self) {
        let _ = timeout(REQUEST_WAIT, until(|| self.is_idle())).await;
    }

    fn is_idle(&self) -> bool {
        self.count() <= ENDLESS.load(Ordering::Relaxed) + self.overdue.load(Ordering::Relaxed)
    }
}

/// Closes a server's connections once they have no request, and waits for that.
async fn close(handle: &Handle<SocketAddr>, is_idle: impl Fn() -> bool) {
    let _ = timeout(FIRST_REQUEST_WAIT, until(&is_idle)).await;
    handle.graceful_shutdown(None);
    let _ = timeout(REQUEST_WAIT, until(is_idle)).await;
}

async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        sleep(POLL).await;
    }
}
