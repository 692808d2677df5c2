//! Runs background jobs in a gateway. [`gaggle_engine::jobs`] decides which, and [`tasks`] does the work.

mod animations;
pub(crate) mod auto_delete;
pub mod bulk;
pub mod domain_block;
mod id_collisions;
mod page_summary;
mod poll_end;
pub mod preview;
mod preview_image;
mod publish;
mod push;
mod push_queues;
mod severance;
mod slot;
mod staff_push;
mod tasks;
pub(crate) mod waves;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

use crate::hosting::services::{Service, Watched};
use crate::oauth::mail;
use crate::retry::Retry;
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::id::ProcessId;
use gaggle_client::v2::{Collection, Operation, RecordKey, Value};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_engine::jobs::ServiceFailure;
use gaggle_engine::jobs::{Batch, Job, RUN_MAX, Reach, Scheduler, Task, Turns, begin, fail};
use push::Pusher;
use slot::Slot;

/// The jobs that a gateway runs at once.
const RUNNING_MAX: usize = 128;
/// A job from the log that takes longer than this is stored, so that a slow server does not hold the checkpoint back.
const QUICK: Duration = Duration::from_secs(2);
/// The pause after the cluster could not be read, and after it could not store a job.
const READ_PAUSE: Duration = Duration::from_secs(5);
const WRITE_PAUSE: Duration = Duration::from_secs(30);

#[derive(Clone)]
struct Runner {
    gateway: Arc<Gateway>,
    me: ProcessId,
    slots: Arc<Semaphore>,
    pusher: Arc<Pusher>,
}

/// The worker that runs jobs.
pub(super) fn worker(gateway: &Arc<Gateway>, me: ProcessId) -> impl Worker {
    let slots = Arc::new(Semaphore::new(RUNNING_MAX));
    let pusher = Arc::new(Pusher::new());
    let runner = Runner { gateway: Arc::clone(gateway), me, slots, pusher };
    Jobs { runner, scheduler: Scheduler::new(Turns::new(&gateway.topology, me)), retry_pause: READ_PAUSE }
}

struct Jobs {
    runner: Runner,
    scheduler: Scheduler,
    retry_pause: Duration,
}

impl Worker for Jobs {
    const TASK: &str = "run background jobs";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        let Self { runner, scheduler, retry_pause } = self;
        let client = gateway.client();
        *retry_pause = READ_PAUSE;
        let page = client.jobs(scheduler.scanned().clone()).await?;
        if page.due.iter().chain(&page.caused).any(|job| job.task.is_irreversible()) {
            let hosts = client.status().await.map(|status| status.hosts).unwrap_or_default();
            let reach = Reach::of(hosts.iter().filter(|host| host.up).count(), hosts.len());
            if scheduler.on_reach(client.cluster_time(), reach) {
                tracing::info!("most hosts are unreachable, so irreversible jobs wait");
            }
        }
        let plan = scheduler.plan(client.cluster_time(), page, runner.slots.available_permits());
        for job in plan.stored {
            let slot = runner.slot().await;
            runner.gateway.tasks.spawn(runner.clone().run_stored(job, slot));
        }
        if let Some(batch) = plan.batch {
            *retry_pause = WRITE_PAUSE;
            runner.run_batch(&batch, scheduler).await?;
        }
        Ok(plan.pause)
    }

    fn retry_pause(&self) -> Duration {
        self.retry_pause
    }
}

impl Runner {
    async fn slot(&self) -> Slot {
        Slot::new(Arc::clone(&self.slots).acquire_owned().await.ok())
    }

    async fn attempt(&self, task: &Task, slot: &mut Slot) -> Result<(), Retry> {
        let result = timeout(RUN_MAX, tasks::perform(&self.gateway, &self.pusher, task, slot))
            .await
            .map_err(Retry::of)
            .flatten();
        result.inspect_err(
            |Retry { error, .. }| tracing::info!(job = %task.key(), error, "a job failed, and will be retried"),
        )
    }

    /// Replaces the record of a stored job, or with `None` removes it. If that fails, the job runs again.
    async fn store(&self, task: &Task, job: Option<&Job>) -> bool {
        let op = Operation::set(Collection::Job, RecordKey::Id(task.key()), job.map_or(Value::Off, Value::of));
        let written = self.gateway.client().write_unless(ErrorCode::NotJoined, op).await;
        written.inspect_err(|error| tracing::warn!(%error, "cannot store the state of a job")).is_ok()
    }

    /// The record that replaces `begun` after an attempt, unless that has succeeded.
    fn next_attempt(&self, begun: &Job, result: Result<(), Retry>) -> Option<Job> {
        let retry = result.err()?;
        if let Some(failure) = retry.of_mail {
            let tried_for = Some(gaggle_engine::jobs::tried_for(begun));
            Watched::new(&self.gateway, Service::Mail).has_failed(ServiceFailure { tried_for, ..*failure });
        }
        let failed = fail(self.gateway.client().cluster_time(), begun);
        Some(Job { due: failed.due.max(retry.not_before), ..failed })
    }

    async fn finish(&self, begun: &Job, result: Result<(), Retry>) {
        let failed = self.next_attempt(begun, result);
        self.store(&begun.task, failed.as_ref()).await;
    }

    async fn run_stored(self, job: Job, mut slot: Slot) {
        if job.task.has_own_record() {
            // After a failure, the record is still due.
            let _ = self.attempt(&job.task, &mut slot).await;
            return;
        }
        let Some(begun) = begin(self.gateway.client().cluster_time(), &job, self.me) else {
            tracing::warn!(job = %job.task.key(), attempts = job.attempts, "a job is given up");
            if let Task::Mail(_, message) = &job.task
                && let Err(error) = mail::give_up(&self.gateway.client(), &job.task, message).await
            {
                tracing::warn!(%error, "cannot tell the sender of an e-mail that it is given up");
            }
            self.store(&job.task, None).await;
            return;
        };
        if self.store(&job.task, Some(&begun)).await {
            self.finish(&begun, self.attempt(&job.task, &mut slot).await).await;
        }
    }

    async fn run_batch(&self, batch: &Batch, scheduler: &mut Scheduler) -> Result<(), ClientError> {
        let results = join_all(batch.jobs.iter().map(|job| self.run_caused(job))).await;
        results.into_iter().collect::<Result<(), _>>()?;
        scheduler.handled(batch);
        for (key, checkpoint) in batch.checkpoints() {
            let op = Operation::set(Collection::JobCheckpoint, RecordKey::Id(key), Value::of(&checkpoint));
            self.gateway.client().write(op).await?;
        }
        Ok(())
    }

    /// Returns once a job from the log is done or stored.
    async fn run_caused(&self, job: &Job) -> Result<(), ClientError> {
        let client = self.gateway.client();
        let mut slot = self.slot().await;
        // A perishable job does not wait for its cause's timestamp, which may be slightly ahead of this clock.
        let early = Duration::from_micros(job.due.0.saturating_sub(client.cluster_time().0));
        let is_due = early.is_zero() || (early < QUICK && job.task.is_perishable());
        let Some(begun) = begin(client.cluster_time(), job, self.me).filter(|_| is_due) else {
            return client.enqueue_job(job).await;
        };
        let (sender, mut ended) = oneshot::channel();
        let runner = self.clone();
        let task = job.task.clone();
        let slow = timeout(QUICK, slot.marked_slow());
        self.gateway.tasks.spawn(async move {
            let _ = sender.send(runner.attempt(&task, &mut slot).await);
        });
        let result = tokio::select! {
            result = &mut ended => Some(result.map_err(Retry::of).flatten()),
            _ = slow => None,
        };
        if let Some(result) = result {
            let Some(next) = self.next_attempt(&begun, result) else { return Ok(()) };
            return client.enqueue_job(&next).await;
        }
        client.enqueue_job(&begun).await?;
        let runner = self.clone();
        self.gateway.tasks.spawn(async move { runner.finish(&begun, ended.await.map_err(Retry::of).flatten()).await });
        Ok(())
    }
}
