//! Spawns boxed tasks, to reduce the amount of generated code.
//!
//! tokio's task machinery is compiled separately for each type of future or closure. Boxed tasks share one copy per
//! result type, at the cost of one more allocation per task.

use std::pin::Pin;

use tokio::task::JoinHandle;
use tokio_util::task::TaskTracker;

/// Runs work on a thread where it may block.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    tokio::task::spawn_blocking(Box::new(work) as Box<dyn FnOnce() -> T + Send>)
}

/// A set of tasks whose owner can wait for them to finish. Clones share the set.
#[derive(Debug, Clone, Default)]
pub struct Tracker(TaskTracker);

impl Tracker {
    /// Creates an empty tracker.
    pub fn new() -> Self {
        Self::default()
    }

    /// Starts a task on the current runtime.
    pub fn spawn<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.0.spawn(Box::pin(task) as Pin<Box<dyn Future<Output = T> + Send>>)
    }

    /// Like [`spawn_blocking`], for work that [`Self::wait`] waits for.
    pub fn spawn_blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
        self.0.spawn_blocking(Box::new(work) as Box<dyn FnOnce() -> T + Send>)
    }

    /// Lets [`Self::wait`] return. Tasks can still be started.
    pub fn close(&self) {
        self.0.close();
    }

    /// Waits until the tracker is closed and all tasks have ended.
    pub async fn wait(&self) {
        self.0.wait().await;
    }
}
