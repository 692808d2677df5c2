//! Limits the handshakes that the sessions of one endpoint run at a time.
//!
//! A session that gets no response dials more processes. If a thousand do so at once, their handshakes share the CPU
//! until all time out, and then all start again. An attempt that waits here costs nothing, and neither does cancelling
//! it.
//!
//! Each address has its own queue, so a dead process delays no other. The newest attempt goes first, because in a long
//! queue the oldest is about to time out.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::oneshot;

/// The most concurrent handshakes per address. At 2 ms each, those with ten processes finish before a session times
/// out.
const RUNNING_MAX: usize = 8;

/// The queues of one endpoint. Clones share them. The mutex is never held across an await.
#[derive(Debug, Clone, Default)]
pub(crate) struct DialQueues(Arc<Mutex<BTreeMap<SocketAddr, Queue>>>);

#[derive(Debug, Default)]
struct Queue {
    running: usize,
    /// The waiting attempts, oldest first. The callers' timeouts bound the queue's length.
    waiting: VecDeque<oneshot::Sender<DialPermit>>,
}

/// Allows one handshake. Dropping it starts the next.
#[derive(Debug)]
pub(crate) struct DialPermit {
    queues: DialQueues,
    addr: SocketAddr,
}

impl DialQueues {
    /// Queues an attempt. Dropping the receiver cancels it.
    pub(crate) fn enqueue(&self, addr: SocketAddr) -> oneshot::Receiver<DialPermit> {
        let (sender, receiver) = oneshot::channel();
        self.update(addr, |queue| queue.waiting.push_back(sender));
        receiver
    }

    /// Changes a queue, and starts an attempt if that is possible now.
    fn update(&self, addr: SocketAddr, change: impl FnOnce(&mut Queue)) {
        let mut queues = self.lock();
        let queue = queues.entry(addr).or_default();
        change(queue);
        // Remove cancelled attempts only at the ends. A full scan would make a reconnection storm take quadratic time.
        while queue.waiting.pop_front_if(|attempt| attempt.is_closed()).is_some() {}
        while queue.waiting.pop_back_if(|attempt| attempt.is_closed()).is_some() {}
        let next = if queue.running < RUNNING_MAX { queue.waiting.pop_back() } else { None };
        queue.running += usize::from(next.is_some());
        if queue.running == 0 {
            queues.remove(&addr);
        }
        drop(queues);
        if let Some(next) = next {
            // The lock must be released by now: if the attempt was just cancelled, dropping its permit locks again.
            let _ = next.send(DialPermit { queues: self.clone(), addr });
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, Queue>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for DialPermit {
    fn drop(&mut self) {
        self.queues.update(self.addr, |queue| queue.running -= 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_attempt_that_still_waits_goes_next() {
        let queues = DialQueues::default();
        let [busy, other] = [1, 2].map(|port| ([127, 0, 0, 1], port).into());
        let start = |addr| queues.enqueue(addr).try_recv().unwrap();
        let mut running: Vec<_> = (0..RUNNING_MAX).map(|_| start(busy)).collect();
        let [mut oldest, mut newer, given_up] = [(); 3].map(|()| queues.enqueue(busy));
        drop((given_up, start(other)));
        assert!(newer.try_recv().is_err());

        running.pop();
        assert!(oldest.try_recv().is_err());
        // This attempt has received a permit, but is cancelled before it uses it.
        drop(newer);
        drop((oldest.try_recv().unwrap(), running));
        assert!(queues.lock().is_empty());
    }
}
