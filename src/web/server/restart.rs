//! Lets a gateway restart in place without refusing a connection or cutting a short request.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum_server::Handle;
use tokio::time::{sleep, timeout};

use super::tls::CurrentCertificate;
use gaggle_client::Handover;

/// How long new connections wait for a certificate that the gateway reads from the cluster.
const CERTIFICATE_WAIT: Duration = Duration::from_secs(2);
/// How long accepted connections have to send their first request. A graceful shutdown closes those that have not.
const FIRST_REQUEST_WAIT: Duration = Duration::from_secs(1);
/// The pause between two checks of a condition.
const POLL: Duration = Duration::from_millis(10);

/// The number of [`EndlessResponse`]s.
static ENDLESS: AtomicUsize = AtomicUsize::new(0);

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

/// Runs `server`, which accepts connections, until the process restarts. Returns only if the server fails.
pub(crate) async fn serve_until_restart(
    server: impl Future<Output = io::Result<()>>,
    handle: &Handle<SocketAddr>,
    certificate: Option<&CurrentCertificate>,
) -> io::Result<()> {
    let handover = Handover::get();
    handover.set_serving();
    let _ = timeout(CERTIFICATE_WAIT, until(|| certificate.is_none_or(|current| current.get().is_some()))).await;
    tokio::select! {
        biased;
        () = handover.restarting() => {}
        result = server => {
            handover.release();
            return result;
        }
    }
    // New connections now wait in the socket's backlog for the successor. Accepted ones have tasks of their own.
    let is_idle = || handle.connection_count() <= ENDLESS.load(Ordering::Relaxed);
    let _ = timeout(FIRST_REQUEST_WAIT, until(is_idle)).await;
    handle.graceful_shutdown(None);
    until(is_idle).await;
    handover.set_drained();
    std::future::pending().await
}

async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        sleep(POLL).await;
    }
}
