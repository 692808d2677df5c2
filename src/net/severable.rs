//! A socket whose network links can be cut without privileges, for `gaggle up --demo`.

use std::collections::BTreeSet;
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::sync::watch;

/// Wraps a socket, so that it silently drops what it sends to the addresses that are in `cut` at the time.
pub fn severable(
    socket: Arc<dyn AsyncUdpSocket>,
    cut: watch::Receiver<BTreeSet<SocketAddr>>,
) -> Arc<dyn AsyncUdpSocket> {
    Arc::new(Severable { socket, cut })
}

#[derive(Debug)]
struct Severable {
    socket: Arc<dyn AsyncUdpSocket>,
    cut: watch::Receiver<BTreeSet<SocketAddr>>,
}

impl AsyncUdpSocket for Severable {
    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        if self.cut.borrow().contains(&transmit.destination) { Ok(()) } else { self.socket.try_send(transmit) }
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        metas: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        self.socket.poll_recv(cx, buffers, metas)
    }

    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Arc::clone(&self.socket).create_io_poller()
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    fn max_receive_segments(&self) -> usize {
        self.socket.max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.socket.may_fragment()
    }
}
