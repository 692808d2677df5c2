//! A client's TCP connection, which the requests on it can inspect while the HTTP server reads and writes it.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use nix::sys::socket::getsockopt;
use nix::{getsockopt_impl, libc, sockopt_impl};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until};

// The start of Linux's `struct tcp_info`, which only grows at its end.
sockopt_impl!(
    /// The kernel's state of a connection.
    TcpInfo,
    GetOnly,
    libc::IPPROTO_TCP,
    libc::TCP_INFO,
    [u32; 38]
);
/// The words with `tcpi_state` in its first byte, `tcpi_last_data_recv` and `tcpi_min_rtt`.
const STATE: usize = 0;
const LAST_DATA_RECEIVED_MS: usize = 13;
const ROUND_TRIP_MIN_US: usize = 37;
const ESTABLISHED: u8 = 1;
/// TCP retransmits after this time at the earliest.
const RETRANSMISSION_MIN: Duration = Duration::from_millis(200);
/// What the wait for a close adds to the round trip, and its upper limit.
const CLOSE_MARGIN: Duration = Duration::from_millis(10);
const CLOSE_WAIT_MAX: Duration = Duration::from_millis(300);
/// A reading of the kernel's state that takes longer is repeated, up to so many times in all.
const READING_TIME_MAX: Duration = Duration::from_millis(1);
const READINGS_MAX: u32 = 5;

/// The stream that the HTTP server owns. The mutex is uncontended, and held only for a system call.
#[derive(Debug)]
pub(crate) struct SharedStream(Arc<Mutex<TcpStream>>);

/// What is known about a connection. It does not keep the socket open.
#[derive(Debug)]
pub(crate) struct Connection {
    /// `None` if the caller is in this process.
    stream: Option<Weak<Mutex<TcpStream>>>,
    /// When the connection was accepted, or its last response began. The next request was sent after that.
    idle_since: Mutex<Instant>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Connection {
    pub(crate) fn new(stream: TcpStream) -> (Self, SharedStream) {
        let stream = Arc::new(Mutex::new(stream));
        (Self { stream: Some(Arc::downgrade(&stream)), ..Self::direct() }, SharedStream(stream))
    }

    /// For one request that calls the router directly. Its caller always waits for the response.
    pub(crate) fn direct() -> Self {
        Self { stream: None, idle_since: Mutex::new(Instant::now()) }
    }

    /// The time after which the current request was sent.
    pub(crate) fn idle_since(&self) -> Instant {
        *lock(&self.idle_since)
    }

    /// Notes that a response begins.
    pub(crate) fn on_response(&self) {
        *lock(&self.idle_since) = Instant::now();
    }

    fn socket(&self) -> Option<Arc<Mutex<TcpStream>>> {
        self.stream.as_ref()?.upgrade()
    }

    fn info(&self) -> Option<[u32; 38]> {
        getsockopt(&*lock(&*self.socket()?), TcpInfo).ok()
    }

    /// Whether neither side has closed it.
    pub(crate) fn is_open(&self) -> bool {
        self.stream.is_none() || self.info().is_some_and(|info| info[STATE].to_ne_bytes()[0] == ESTABLISHED)
    }

    /// Whether the app had closed the connection before a request arrived.
    ///
    /// After an outage, the app's kernel retransmits the request alone, and sends the close once that is acknowledged. So if
    /// the connection was idle for long enough, this waits a round trip.
    pub(crate) async fn was_closed_at(&self, arrived: Instant) -> bool {
        if arrived >= self.idle_since() + RETRANSMISSION_MIN
            && let Some(info) = self.info()
        {
            // If this fails, the acknowledgement is only sent later.
            self.socket().into_iter().for_each(|stream| drop(SockRef::from(&*lock(&stream)).set_tcp_quickack(true)));
            let round_trip = Duration::from_micros(info[ROUND_TRIP_MIN_US].into());
            sleep_until(arrived + (round_trip * 3 / 2 + CLOSE_MARGIN).min(CLOSE_WAIT_MAX)).await;
        }
        !self.is_open()
    }

    /// How long ago the kernel received its last byte, and the time at which that was so. A stopped process reads that
    /// much later.
    pub(crate) fn received_ago(&self) -> (Option<Duration>, Instant) {
        read_with_time(|| self.info().map(|info| Duration::from_millis(info[LAST_DATA_RECEIVED_MS].into())))
    }
}

/// A reading and its time. A process that resumes is often preempted, which would date a request later than it arrived.
fn read_with_time<T>(mut read: impl FnMut() -> T) -> (T, Instant) {
    let mut attempts = 1;
    loop {
        let before = Instant::now();
        let reading = read();
        let after = Instant::now();
        if after - before <= READING_TIME_MAX || attempts == READINGS_MAX {
            return (reading, after);
        }
        attempts += 1;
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
    async fn a_reading_that_was_preempted_is_repeated() {
        let mut pauses = [Duration::from_millis(30)].into_iter();
        let (was_preempted, _) = read_with_time(|| pauses.next().map(std::thread::sleep).is_some());
        assert!(!was_preempted);
    }

    #[tokio::test]
    async fn the_kernel_reports_waiting_bytes_and_a_closed_peer() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        client.write_all(b"x").await.unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
        let (connection, mut stream) = Connection::new(listener.accept().await.unwrap().0);
        assert!(connection.received_ago().0 >= Some(Duration::from_millis(50)), "they waited before the accept");
        assert!(connection.is_open());
        drop(client);
        assert_eq!(stream.read_to_end(&mut Vec::new()).await.unwrap(), 1);
        assert!(!connection.is_open());
    }
}
