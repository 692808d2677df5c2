//! A client's TCP connection, which the requests on it can inspect while the HTTP server reads and writes it.

use std::io::{self, IoSlice};
use std::net::Shutdown;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use nix::sys::socket::getsockopt;
use nix::{getsockopt_impl, libc, sockopt_impl};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Instant;

// The start of Linux's `struct tcp_info`, which only grows at its end.
sockopt_impl!(
    /// The kernel's state of a connection.
    TcpInfo,
    GetOnly,
    libc::IPPROTO_TCP,
    libc::TCP_INFO,
    [u32; 14]
);
/// The words with `tcpi_state` in its first byte, `tcpi_unacked` and `tcpi_last_data_recv`.
const STATE: usize = 0;
const UNACKED: usize = 6;
const LAST_DATA_RECEIVED_MS: usize = 13;
const ESTABLISHED: u8 = 1;

/// The stream that the HTTP server owns. The mutex is uncontended, and held only for a system call.
#[derive(Debug)]
pub(crate) struct SharedStream(Arc<Mutex<TcpStream>>);

/// What is known about a connection. It does not keep the socket open.
#[derive(Debug)]
pub(crate) struct Connection {
    /// `None` if the caller is in this process.
    stream: Option<Weak<Mutex<TcpStream>>>,
    /// Whether it crosses a network, and so may retransmit.
    pub(super) is_remote: bool,
    activity: Mutex<Activity>,
}

#[derive(Debug, Clone, Copy)]
struct Activity {
    /// When the connection was accepted, or its last response began. The next request was sent after that.
    last: Instant,
    /// Whether it waits for a further request.
    is_idle: bool,
}

/// What a connection does after a response has begun.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// It waits for a further request.
    Idle,
    /// It carries a stream, or its first request is still to come.
    Busy,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Connection {
    pub(super) fn new(stream: TcpStream) -> (Self, SharedStream) {
        let ends = stream.peer_addr().ok().zip(stream.local_addr().ok());
        let is_remote =
            ends.is_some_and(|(peer, own)| peer.ip() != own.ip() && !peer.ip().to_canonical().is_loopback());
        let (stream, activity) = (Arc::new(Mutex::new(stream)), Activity { last: Instant::now(), is_idle: false });
        (
            Self { stream: Some(Arc::downgrade(&stream)), is_remote, activity: Mutex::new(activity) },
            SharedStream(stream),
        )
    }

    /// For one request that calls the router directly. Its caller always waits for the response.
    pub(crate) fn direct() -> Self {
        Self { stream: None, is_remote: false, activity: Mutex::new(Activity { last: Instant::now(), is_idle: false }) }
    }

    /// A request has arrived. Returns the time after which it was sent.
    pub(super) fn begin_request(&self) -> Instant {
        let mut activity = lock(&self.activity);
        activity.is_idle = false;
        activity.last
    }

    /// Its response begins.
    pub(super) fn end_request(&self, then: Next) {
        *lock(&self.activity) = Activity { last: Instant::now(), is_idle: then == Next::Idle };
    }

    fn socket(&self) -> Option<Arc<Mutex<TcpStream>>> {
        self.stream.as_ref()?.upgrade()
    }

    fn info(&self) -> Option<[u32; 14]> {
        getsockopt(&*lock(&*self.socket()?), TcpInfo).ok()
    }

    /// Whether neither side has closed it.
    pub(super) fn is_open(&self) -> bool {
        self.stream.is_none() || self.info().is_some_and(|info| info[STATE].to_ne_bytes()[0] == ESTABLISHED)
    }

    /// How long ago the kernel received its last byte. A stopped process reads that much later.
    pub(super) fn received_ago(&self) -> Option<Duration> {
        self.info().map(|info| Duration::from_millis(info[LAST_DATA_RECEIVED_MS].into()))
    }

    /// Closes it if it has sent all of its last response, and has waited so long for the next request.
    pub(super) fn close_if_idle(&self, span: Duration) {
        let Activity { last, is_idle } = *lock(&self.activity);
        let is_quiet = || self.received_ago() >= Some(span) && self.info().is_some_and(|info| info[UNACKED] == 0);
        if let Some(stream) = self.socket().filter(|_| is_idle && last.elapsed() >= span && is_quiet()) {
            // It fails only if the connection has ended already.
            let _ = SockRef::from(&*lock(&stream)).shutdown(Shutdown::Both);
        }
    }
}

impl AsyncRead for SharedStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *lock(&self.0)).poll_read(cx, buffer)
    }
}

impl AsyncWrite for SharedStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut *lock(&self.0)).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *lock(&self.0)).poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *lock(&self.0)).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *lock(&self.0)).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn the_kernel_reports_waiting_bytes_and_a_closed_peer() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        client.write_all(b"x").await.unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
        let (connection, mut stream) = Connection::new(listener.accept().await.unwrap().0);
        assert!(connection.received_ago() >= Some(Duration::from_millis(50)), "they waited before the accept");
        connection.close_if_idle(Duration::ZERO);
        assert!(connection.is_open() && !connection.is_remote, "its first request is still to come");
        drop(client);
        assert_eq!(stream.read_to_end(&mut Vec::new()).await.unwrap(), 1);
        assert!(!connection.is_open());
    }

    #[tokio::test]
    async fn only_an_idle_connection_is_closed() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (connection, _stream) = Connection::new(listener.accept().await.unwrap().0);
        connection.end_request(Next::Busy);
        connection.close_if_idle(Duration::ZERO);
        assert!(connection.is_open(), "it carries a stream");
        connection.end_request(Next::Idle);
        connection.close_if_idle(Duration::ZERO);
        assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
    }
}
