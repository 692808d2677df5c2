//! The gateway's own outages, after which it cannot tell how old a request is.
//!
//! An app whose request hangs repeats it at another gateway, and goes on to later acts. The first request may still arrive:
//! it waits in a buffer of a frozen machine, or TCP retransmits it to an unplugged one. It must not run then, because its
//! timestamp would overtake those acts. So the gateway notes when it did not run, and when it heard nothing from the
//! network, neither from another host nor from a client.
//!
//! An expired lease is renewed, with a longer one, only if the app's connection is open and there has been no outage
//! since the kernel received the request. A gateway that hears nothing also closes its idle connections, so that TCP
//! cannot retransmit an old request on one of them. Clients that do reach it reconnect.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use tokio::time::Instant;

use super::connection::{Connection, Next};
use gaggle_base::limits::GATEWAY_OUTAGE_MIN;
use gaggle_client::{LocalStatus, Presence, Sender};

/// The pause between two signs of life.
const TICK: Duration = Duration::from_millis(500);
/// A wait that matters within an outage, and the silence after which idle connections are closed.
const HALF_OUTAGE: Duration = Duration::from_secs(1);
const _: () = assert!(HALF_OUTAGE.as_millis() + TICK.as_millis() < GATEWAY_OUTAGE_MIN.as_millis());

/// Something that happens often, unless there is an outage.
#[derive(Debug)]
struct Signal {
    last: Instant,
    outage_ended: Option<Instant>,
}

impl Signal {
    fn new() -> Self {
        Self { last: Instant::now(), outage_ended: None }
    }

    /// It happens now. Returns the end of the last outage.
    fn note(&mut self) -> Option<Instant> {
        let now = Instant::now();
        if now - std::mem::replace(&mut self.last, now) >= GATEWAY_OUTAGE_MIN {
            self.outage_ended = Some(now);
        }
        self.outage_ended
    }
}

#[derive(Debug)]
struct State {
    running: Signal,
    network: Signal,
    /// The connections that cross a network.
    remote: Vec<Weak<Connection>>,
}

/// The outages of one gateway.
#[derive(Debug, Clone)]
pub(crate) struct Outages(Arc<Mutex<State>>);

impl Outages {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Mutex::new(State { running: Signal::new(), network: Signal::new(), remote: Vec::new() })))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Watches the process and its network, in a cluster of so many hosts.
    pub(crate) async fn watch(self, hosts: usize) {
        loop {
            tokio::time::sleep(TICK).await;
            let has_clients = {
                let mut state = self.state();
                state.running.note();
                state.remote.retain(|connection| connection.strong_count() > 0);
                !state.remote.is_empty()
            };
            let is_alone = async || LocalStatus::get().cluster().await.is_some_and(|health| health.hosts_up.len() <= 1);
            if hosts > 1 && has_clients && is_alone().await {
                self.on_silence();
            } else {
                self.state().network.note();
            }
        }
    }

    /// Closes idle connections before the silence counts as an outage. Clients that can reach this machine reconnect without
    /// an error, and a retransmission is reset.
    fn on_silence(&self) {
        let state = self.state();
        let idle = if state.network.last.elapsed() >= HALF_OUTAGE { state.remote.clone() } else { Vec::new() };
        drop(state);
        idle.iter().filter_map(Weak::upgrade).for_each(|connection| connection.close_if_idle(HALF_OUTAGE));
    }

    /// A handshake has completed, which proves that the network works.
    pub(super) fn on_accepted(&self, connection: &Arc<Connection>) {
        if connection.is_remote {
            let mut state = self.state();
            state.network.note();
            // The outage that this ends precedes the connection.
            connection.end_request(Next::Busy);
            state.remote.push(Arc::downgrade(connection));
        }
    }

    /// A request that was sent after a time has been read. Returns whether it may have waited through a silence.
    pub(super) fn on_request(&self, connection: &Connection, sent_after: Instant) -> bool {
        let mut state = self.state();
        state.running.note();
        connection.is_remote && state.network.note() >= Some(sent_after + GATEWAY_OUTAGE_MIN)
    }
}

/// The sender of a request on a connection.
#[derive(Debug)]
pub(super) struct Requester {
    pub(super) connection: Arc<Connection>,
    pub(super) outages: Outages,
    pub(super) arrived: Instant,
}

impl Sender for Requester {
    fn presence(&self) -> Presence {
        if self.outages.state().running.note() > Some(self.arrived + HALF_OUTAGE) {
            Presence::Unknown
        } else if self.connection.is_open() {
            Presence::Waiting
        } else {
            Presence::Gone
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_long_gap_is_an_outage() {
        let mut signal = Signal::new();
        for _ in 0..10 {
            tokio::time::sleep(HALF_OUTAGE).await;
            assert_eq!(signal.note(), None);
        }
        tokio::time::sleep(GATEWAY_OUTAGE_MIN).await;
        let ended = Instant::now();
        assert_eq!(signal.note(), Some(ended));
        tokio::time::sleep(TICK).await;
        assert_eq!(signal.note(), Some(ended));
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_that_follows_a_slow_one_has_not_waited() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = tokio::net::TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (outages, (mut connection, _stream)) = (Outages::new(), Connection::new(stream));
        connection.is_remote = true;
        tokio::time::sleep(GATEWAY_OUTAGE_MIN).await;
        let responded = Instant::now();
        tokio::time::sleep(TICK).await;
        assert!(!outages.on_request(&connection, responded));
        tokio::time::sleep(GATEWAY_OUTAGE_MIN).await;
        assert!(outages.on_request(&connection, responded));
    }
}
