//! One client of a benchmark. It sends one request at a time, each on behalf of one of its users.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::RngCore;

use super::measurements::Measurements;
use super::schedule::Schedule;
use super::users::{User, below, pick_popular};
use super::workload::Workload;
use crate::error::Error;
use gaggle_client::{ClientError, Written};

/// The delay after an error. Without it, immediate rejections would make the client flood the server.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

/// A client and its users.
pub(super) struct Sender {
    pub(super) workload: Workload,
    pub(super) users: Vec<User>,
    pub(super) random: ChaCha8Rng,
    /// The number of responses that all clients have received.
    pub(super) responses: Arc<AtomicU64>,
}

impl Sender {
    pub(super) async fn run(mut self, schedule: Arc<Schedule>) -> Result<Measurements, Error> {
        let mut measurements = Measurements::default();
        while let Some(due) = schedule.next().await {
            let (op, result) = self.request().await;
            let latency = due.elapsed();
            let failed = result.is_err();
            measurements.record(op, latency, result)?;
            self.responses.fetch_add(1, Ordering::Relaxed);
            if failed {
                tokio::time::sleep(ERROR_PAUSE).await;
            }
        }
        Ok(measurements)
    }

    async fn request(&mut self) -> (&'static str, Result<Option<Written>, ClientError>) {
        let random = &mut self.random;
        let index = if self.workload == Workload::Famous {
            pick_popular(&self.users, random)
        } else {
            below(random, self.users.len())
        };
        let user = &mut self.users[index];
        let chance = match self.workload {
            Workload::Retwis | Workload::Famous => below(random, 100),
            Workload::Post => 20,
            Workload::Timeline | Workload::Idle => 50,
            Workload::Live => return ("live", user.post_live(random.next_u64()).await.map(Some)),
            Workload::Login => return ("login", user.connect_and_register_user(random).await.map(|()| None)),
        };
        match chance {
            0..5 => ("login", user.register_user(random).await.map(|()| None)),
            5..20 => {
                let (op, result) = user.follow_or_unfollow(random).await;
                (op, result.map(Some))
            }
            20..50 => ("post", user.post(random.next_u64()).await.map(Some)),
            _ => ("timeline", user.timeline().await.map(|()| None)),
        }
    }
}
