//! Runs the gateway's periodic work. A [`Worker`] makes one step, and this module does the waiting and reports the failures.
//!
//! Suppose that the cache of remote media becomes read-only, so that every purge fails. The first failure is logged, and after
//! a minute of them `gaggle status` shows an alarm. It ends with the next success, or with the worker. If the cache is on
//! a mount that hangs, the step never returns, and that becomes an alarm too.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout};

use crate::retry::Retry;
use crate::server::state::Gateway;
use gaggle_client::{Alarm, LocalStatus};

/// The usual pause after a failure.
const PAUSE: Duration = Duration::from_millis(500);
/// How long all steps must fail before that is an alarm. Failovers and restarts take less.
const ALARM_AFTER: Duration = Duration::from_secs(60);
/// How long one step may take before that is an alarm. Some visit every remote account, or wait for many slow servers.
const HANGS_AFTER: Duration = Duration::from_secs(1_800);

/// The pause before the next step, or why this one has failed.
pub(crate) type Step = Result<Duration, Retry>;

/// Work that a gateway repeats.
pub(crate) trait Worker: Send + Sized + 'static {
    /// What it does, in words that follow "cannot".
    const TASK: &str;

    fn step(&mut self, gateway: &Arc<Gateway>) -> impl Future<Output = Step> + Send;

    /// The pause after a failure.
    fn retry_pause(&self) -> Duration {
        PAUSE
    }

    /// Makes steps until it is dropped.
    fn run(mut self, gateway: &Arc<Gateway>) -> BoxFuture<'static, ()> {
        let gateway = Arc::clone(gateway);
        Box::pin(async move {
            let mut failures = None;
            loop {
                let step = watched(Self::TASK, Box::pin(self.step(&gateway)), &mut failures).await;
                match &step {
                    // A gateway without a primary has an alarm of its own.
                    Err(Retry { error, .. }) if gateway.client().served_by().is_some() => {
                        failures.get_or_insert_with(|| Failures::begin(Self::TASK, error)).add(error);
                    }
                    Err(_) | Ok(_) => failures = None,
                }
                match step.unwrap_or_else(|_| self.retry_pause()) {
                    Duration::ZERO => tokio::task::yield_now().await,
                    pause => sleep(pause).await,
                }
            }
        })
    }
}

/// Runs a step, with an alarm while it is overdue. It is not cancelled, because it may only be slow.
async fn watched(task: &'static str, mut step: BoxFuture<'_, Step>, failures: &mut Option<Failures>) -> Step {
    if let Ok(result) = timeout(HANGS_AFTER, &mut step).await {
        return result;
    }
    let error = "a step has not finished in half an hour";
    failures.get_or_insert_with(|| Failures::begin(task, error)).report(error);
    step.await
}

/// An unbroken series of failures. Dropping it ends its alarm.
struct Failures {
    task: &'static str,
    since: Instant,
    /// The status that has its alarm.
    reported: Option<&'static LocalStatus>,
}

impl Failures {
    fn begin(task: &'static str, error: &str) -> Self {
        tracing::info!(error, "cannot {task}");
        Self { task, since: Instant::now(), reported: None }
    }

    fn add(&mut self, error: &str) {
        if self.since.elapsed() >= ALARM_AFTER {
            self.report(error);
        }
    }

    fn report(&mut self, error: &str) {
        if self.reported.is_none() {
            let problem = format!("the gateway keeps failing to {}", self.task);
            tracing::warn!(error, "{problem}");
            let alarm = Alarm::new("worker_failing", problem, "see the error in its log");
            self.reported.insert(LocalStatus::get()).set_alarms(self.task, vec![alarm]);
        }
    }
}

impl Drop for Failures {
    fn drop(&mut self) {
        self.reported.inspect(|status| status.set_alarms(self.task, Vec::new()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_minute_of_failures_or_a_step_that_hangs_is_an_alarm() {
        let status: &LocalStatus = Box::leak(Box::default());
        status.attach_thread();
        let (parts, _queries) = status.attach();
        let alarms = || parts.borrow().report("W1".parse().unwrap()).alarms.len();
        let mut failures = Failures::begin("work", "no");
        for (seconds, expected) in [(59, 0), (1, 1), (60, 1)] {
            sleep(Duration::from_secs(seconds)).await;
            failures.add("no");
            assert_eq!(alarms(), expected);
        }
        drop(failures);
        assert_eq!(alarms(), 0);

        for (seconds, expected) in [(1_799, 0), (1_801, 1)] {
            let step = async {
                sleep(Duration::from_secs(seconds)).await;
                assert_eq!(alarms(), expected);
                Ok(PAUSE)
            };
            assert!(watched("work", Box::pin(step), &mut None).await.is_ok());
        }
    }
}
