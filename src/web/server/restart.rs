//! Lets a gateway restart in place without refusing a connection or cutting a short request.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use axum_server::Handle;
use tokio::time::{sleep, timeout};

use super::tls::CurrentCertificate;
use crate::client::Handover;

/// How long new connections wait for a certificate that the gateway reads from the cluster.
const CERTIFICATE_WAIT: Duration = Duration::from_secs(2);
/// How long accepted connections have to send their first request. A graceful shutdown closes those that have not.
const FIRST_REQUEST_WAIT: Duration = Duration::from_millis(250);
/// The pause between two checks of a condition.
const POLL: Duration = Duration::from_millis(10);

/// Runs `server`, which accepts connections, until the process restarts. Returns only if the server fails.
pub(crate) async fn serve_until_restart(
    server: impl Future<Output = io::Result<()>>,
    handle: &Handle<SocketAddr>,
    certificate: Option<&CurrentCertificate>,
) -> io::Result<()> {
    let handover = Handover::get();
    let _ = timeout(CERTIFICATE_WAIT, until(|| certificate.is_none_or(|current| current.get().is_some()))).await;
    tokio::select! {
        result = server => {
            handover.release();
            return result;
        }
        () = handover.restarting() => {}
    }
    // New connections now wait in the socket's backlog for the successor. Accepted ones have tasks of their own.
    sleep(FIRST_REQUEST_WAIT).await;
    handle.graceful_shutdown(None);
    until(|| handle.connection_count() == 0).await;
    handover.set_drained();
    std::future::pending().await
}

async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        sleep(POLL).await;
    }
}
