//! Deletes the old posts of accounts that have asked for it, and advances the clocks of their policies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::retry::Retry;
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::id::UserId;
use gaggle_base::steady::advance;
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::auto_delete::Expired;
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value, reads};
use gaggle_client::{Barrier, ClientError, LocalStatus};
use gaggle_engine::jobs::{RUN_MAX, Task};

/// How often clocks advance. A restart or a new policy loses at most this, which the clock then catches up.
const TICK: Duration = Duration::from_hours(1);
/// The pause after a failure to advance them.
const RETRY_PAUSE: Duration = Duration::from_secs(30);
/// The pause after advancing a clock. That may cause a job, and those must not take the slots of all others.
const TICK_PAUSE: Duration = Duration::from_millis(100);
/// The pause after each batch of deletes, so that a long history does not flood other servers.
const PAUSE: Duration = Duration::from_secs(2);

/// The time of each account's clock, and since when this gateway knows that value.
type Readings = BTreeMap<UserId, (Wall, Instant)>;

/// Runs one job. It leaves the rest of a long history to another.
pub(super) async fn run(client: &Client, user: UserId, cause: Hlc, mut from: Hlc) -> Result<(), Retry> {
    let started = Instant::now();
    while started.elapsed() < RUN_MAX / 2 {
        if !LocalStatus::get().is_store_confirmed().await {
            return Err(Retry::of("the store may be an old one, which lacks the user's newer pins"));
        }
        let Expired { posts, boosts, next } = next_batch(client, user, from).await?;
        let undos = boosts.into_iter().map(|post| Operation::set_post(Collection::Boost, post, Value::Off));
        let ops: Vec<Operation> = posts.into_iter().map(Operation::delete).chain(undos).collect();
        let pause = if ops.is_empty() { Duration::ZERO } else { PAUSE };
        client.as_account(user).write_in_batches(ops).await?;
        let Some(next) = next else { return Ok(()) };
        from = next;
        sleep(pause).await;
    }
    Ok(client.enqueue(Task::AutoDelete(user, cause, from)).await?)
}

/// Selects a batch once this host holds what all others do. At another, the user may have pinned a post or ended the policy.
/// While one is away the batch is empty, and the next day's job continues.
async fn next_batch(client: &Client, user: UserId, from: Hlc) -> Result<Expired, Retry> {
    let reached = client.wait_at(Barrier::HERE).await?;
    if !reached.absent.is_empty() {
        return Ok(Expired::default());
    }
    if !reached.is_complete() {
        return Err(Retry::of("this host has not received the writes of all others"));
    }
    Ok(client.read(reads::auto_delete::expired(user, from, client.cluster_time())).await?)
}

/// Advances the clocks. A gateway skips those that another has advanced since its last reading, so no time counts twice, and
/// any gateway takes over from a dead one.
#[derive(Default)]
pub(crate) struct Clocks(Readings);

impl Worker for Clocks {
    const TASK: &str = "advance the clocks of automatic deletion";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        self.0 = tick(&gateway.client(), &self.0).await?;
        Ok(TICK)
    }

    fn retry_pause(&self) -> Duration {
        RETRY_PAUSE
    }
}

async fn tick(client: &Client, before: &Readings) -> Result<Readings, ClientError> {
    let mut readings = Readings::new();
    loop {
        let page = client.read(reads::auto_delete::clocks(readings.keys().next_back().copied())).await?;
        if page.is_empty() {
            return Ok(readings);
        }
        let now = Instant::now();
        let wall = client.cluster_time();
        let mut ops = Vec::new();
        for (user, time) in page {
            let unchanged = before.get(&user).filter(|(known, _)| *known == time);
            let new = unchanged.map_or(time, |(_, since)| advance(time, now - *since, wall));
            if new != time {
                ops.push(Operation::set(Collection::AutoDeleteClock, RecordKey::Id(user), Value::of(&new)));
            }
            readings.insert(user, (new, now));
        }
        for op in ops {
            client.write(op).await?;
            sleep(TICK_PAUSE).await;
        }
    }
}
