//! Lets a client's endpoint empty its socket before the other tasks run.
//!
//! quinn reads for 50 µs and then yields to every runnable task. With thousands of sessions, that is one batch of
//! datagrams per round of the scheduler. The socket then fills, and every response in it is late. So sessions time out
//! and dial again, which makes the rounds longer still. Reading first ends those timeouts, and with them the extra work.

use std::future::poll_fn;
use std::io;
use std::net::UdpSocket;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Instant;

use quinn::{AsyncTimer, AsyncUdpSocket, Runtime, TokioRuntime};

/// Polls of the endpoint's driver in one turn. Each reads at least a batch of 32 datagrams, and a flood must not stop
/// the other tasks.
const POLLS_MAX: usize = 128;

type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// tokio's runtime for one endpoint. The first task that quinn spawns is the endpoint's driver, which reads the socket.
#[derive(Debug, Default)]
pub(crate) struct ReceiveFirst {
    has_driver: AtomicBool,
}

impl Runtime for ReceiveFirst {
    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        TokioRuntime.new_timer(at)
    }

    fn spawn(&self, task: Task) {
        let is_driver = !self.has_driver.swap(true, Ordering::Relaxed);
        TokioRuntime.spawn(if is_driver { Box::pin(without_yielding(task)) } else { task });
    }

    fn wrap_udp_socket(&self, socket: UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        TokioRuntime.wrap_udp_socket(socket)
    }

    fn now(&self) -> Instant {
        TokioRuntime.now()
    }
}

/// Wakes a task, and records that.
struct Wakeups {
    task: Waker,
    is_woken: AtomicBool,
}

impl Wake for Wakeups {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Relaxed);
        self.task.wake_by_ref();
    }
}

/// Polls a task again at once if it was woken while it ran.
async fn without_yielding(mut task: Task) {
    let own = poll_fn(|cx| Poll::Ready(cx.waker().clone())).await;
    let wakeups = Arc::new(Wakeups { task: own, is_woken: AtomicBool::new(false) });
    let waker = Waker::from(Arc::clone(&wakeups));
    let turn = |_: &mut Context<'_>| {
        for _ in 0..POLLS_MAX {
            wakeups.is_woken.store(false, Ordering::Relaxed);
            let result = task.as_mut().poll(&mut Context::from_waker(&waker));
            if result.is_ready() || !wakeups.is_woken.load(Ordering::Relaxed) {
                return result;
            }
        }
        Poll::Pending
    };
    poll_fn(turn).await;
}

#[cfg(test)]
mod tests {
    use std::io::IoSliceMut;
    use std::net::SocketAddr;
    use std::sync::atomic::AtomicUsize;
    use std::time::Duration;

    use quinn::UdpPoller;
    use quinn::udp::{RecvMeta, Transmit};

    use super::*;
    use crate::ClientEndpoint;

    /// A socket that is never empty. Each read takes longer than quinn allows for one poll.
    #[derive(Debug, Default)]
    struct Backlog {
        reads: AtomicUsize,
    }

    impl AsyncUdpSocket for Backlog {
        fn poll_recv(
            &self,
            _: &mut Context<'_>,
            _: &mut [IoSliceMut<'_>],
            _: &mut [RecvMeta],
        ) -> Poll<io::Result<usize>> {
            self.reads.fetch_add(1, Ordering::Relaxed);
            std::thread::sleep(Duration::from_micros(100));
            Poll::Ready(Ok(0))
        }

        fn try_send(&self, _: &Transmit<'_>) -> io::Result<()> {
            Ok(())
        }

        fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
            unreachable!("it has no connection")
        }

        fn local_addr(&self) -> io::Result<SocketAddr> {
            Ok(([127, 0, 0, 1], 1).into())
        }
    }

    #[tokio::test]
    async fn a_backlog_is_read_in_long_but_bounded_turns() {
        let socket = Arc::new(Backlog::default());
        let _endpoint = ClientEndpoint::over(Arc::clone(&socket) as Arc<dyn AsyncUdpSocket>).unwrap();
        let mut others = tokio::task::JoinSet::new();
        others.spawn(async move { socket.reads.load(Ordering::Relaxed) });
        assert!(others.join_all().await[0] >= POLLS_MAX);
    }
}
