//! Tasks beside a command, and the signals that interrupt it.

use futures_util::FutureExt;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinHandle;

use crate::failure::Failure;
use gaggle_net::tasks::spawn_blocking;

/// Runs something beside the command.
#[expect(clippy::disallowed_methods, reason = "what a verb starts ends with its runtime, when the verb is done")]
pub(crate) fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(task.boxed())
}

/// Prints on another thread. This one must go on while a reader is slow: posts under way would run out of time, and no signal be heard.
pub(crate) async fn print_aside(print: impl FnOnce() -> Result<(), Failure> + Send + 'static) -> Result<(), Failure> {
    spawn_blocking(print).await.map_err(|error| Failure::failed(format!("cannot print the output: {error}")))?
}

/// Whether this process was started to outlive its terminal, as by `nohup`. A listener would undo that.
fn ignores_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    // The lowest bit is that of SIGHUP.
    ignored.is_some_and(|signals| signals & 1 == 1)
}

/// Waits for Ctrl-C, SIGTERM, or the end of the terminal. Listens from the call on.
pub(crate) fn interrupted() -> impl Future<Output = ()> {
    let hangup = (!ignores_hangup()).then(|| signal(SignalKind::hangup())).transpose();
    let listeners = (signal(SignalKind::interrupt()), signal(SignalKind::terminate()), hangup);
    async move {
        let (Ok(mut interrupt), Ok(mut terminate), Ok(hangup)) = listeners else {
            // Without handlers the signals end this process at once.
            return std::future::pending().await;
        };
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            Some(()) = async { hangup?.recv().await } => {}
        }
    }
}
