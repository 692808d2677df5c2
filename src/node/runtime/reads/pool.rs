//! A bounded queue with worker threads, each of which has its own state.
//!
//! A job goes to the worker that became idle last, whose caches are the warmest. Workers start only when all are
//! busy, and idle ones never wake up, so an unused pool costs nothing.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, Thread};

use gaggle_base::limits;

/// Work for a thread with the state `S`.
pub(crate) type Job<S> = Box<dyn FnOnce(&mut S) + Send>;

/// The pool's owner. Dropping it drops the waiting jobs, and ends each thread after its current one.
pub(crate) struct Pool<S> {
    name: &'static str,
    /// The threads that have been started.
    threads: usize,
    /// Whether a thread has failed to start. Only a pool without any tries again.
    is_exhausted: bool,
    /// A plain mutex: it is held for one push or pop, never during a job.
    queue: Arc<Mutex<Queue<S>>>,
}

struct Queue<S> {
    jobs: VecDeque<Job<S>>,
    idle: Vec<Thread>,
    is_closed: bool,
}

fn lock<S>(queue: &Mutex<Queue<S>>) -> MutexGuard<'_, Queue<S>> {
    queue.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<S: Default + 'static> Pool<S> {
    pub(crate) fn new(name: &'static str) -> Self {
        let queue = Arc::new(Mutex::new(Queue { jobs: VecDeque::new(), idle: Vec::new(), is_closed: false }));
        Self { name, threads: 0, is_exhausted: false, queue }
    }

    fn add_thread(&mut self) -> io::Result<()> {
        let queue = Arc::clone(&self.queue);
        thread::Builder::new().name(self.name.to_owned()).spawn(move || work(&queue))?;
        self.threads += 1;
        Ok(())
    }

    /// Queues a job, unless too many wait or no thread can start. Returns whether it did. No further thread is woken or
    /// started while `busy_max` are at work. If that is always 1, jobs run in order.
    pub(crate) fn try_push(&mut self, busy_max: usize, job: Job<S>) -> bool {
        let mut queue = lock(&self.queue);
        if queue.jobs.len() >= limits::READS_WAITING_MAX {
            return false;
        }
        queue.jobs.push_back(job);
        if self.threads - queue.idle.len() >= busy_max.max(1) {
            return true;
        }
        let idle = queue.idle.pop();
        drop(queue);
        if let Some(worker) = idle {
            worker.unpark();
        } else if (!self.is_exhausted || self.threads == 0)
            && let Err(error) = self.add_thread()
            && !std::mem::replace(&mut self.is_exhausted, true)
        {
            tracing::warn!(%error, "cannot start another {} thread", self.name);
        }
        self.threads > 0 || lock(&self.queue).jobs.pop_back().is_none()
    }
}

impl<S> Drop for Pool<S> {
    fn drop(&mut self) {
        let mut queue = lock(&self.queue);
        queue.is_closed = true;
        queue.jobs.clear();
        queue.idle.iter().for_each(Thread::unpark);
    }
}

fn work<S: Default>(queue: &Mutex<Queue<S>>) {
    let mut state = S::default();
    let me = thread::current();
    loop {
        let mut queue = lock(queue);
        // `park` may return for no reason.
        queue.idle.retain(|worker| worker.id() != me.id());
        if let Some(job) = queue.jobs.pop_front() {
            drop(queue);
            job(&mut state);
        } else if queue.is_closed {
            return;
        } else {
            queue.idle.push(me.clone());
            drop(queue);
            thread::park();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::sync::mpsc::sync_channel;

    use super::*;
    use crate::runtime::testing::PATIENCE;

    #[test]
    fn jobs_run_in_parallel_and_each_thread_keeps_its_state() {
        let mut pool = Pool::<usize>::new("test");
        let barrier = Arc::new(Barrier::new(3));
        let (done, results) = sync_channel(6);
        for _ in 0..6 {
            let barrier = Arc::clone(&barrier);
            let done = done.clone();
            assert!(pool.try_push(
                3,
                Box::new(move |jobs| {
                    barrier.wait();
                    *jobs += 1;
                    done.send(*jobs).unwrap();
                })
            ));
        }
        assert_eq!([(); 6].map(|()| results.recv_timeout(PATIENCE).unwrap()), [1, 1, 1, 2, 2, 2]);
    }

    #[test]
    fn a_higher_limit_lets_jobs_pass_a_blocked_thread() {
        let mut pool = Pool::<()>::new("test");
        let (proceed, blocked) = sync_channel(0);
        assert!(pool.try_push(1, Box::new(move |()| blocked.iter().for_each(|()| ()))));
        proceed.send(()).unwrap();
        let (done, results) = sync_channel(2);
        for busy_max in [1, 2] {
            let done = done.clone();
            assert!(pool.try_push(busy_max, Box::new(move |()| done.send(busy_max).unwrap())));
            assert_eq!(pool.threads, busy_max);
        }
        assert_eq!([(); 2].map(|()| results.recv_timeout(PATIENCE).unwrap()), [1, 2]);
    }

    #[test]
    fn a_full_queue_rejects_a_job() {
        let mut pool = Pool::<()>::new("test");
        let (proceed, blocked) = sync_channel(0);
        assert!(pool.try_push(1, Box::new(move |()| blocked.iter().for_each(|()| ()))));
        proceed.send(()).unwrap();
        let accepted = (0..=limits::READS_WAITING_MAX).filter(|_| pool.try_push(1, Box::new(|()| ())));
        assert_eq!(accepted.count(), limits::READS_WAITING_MAX);
    }
}
