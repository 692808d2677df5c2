//! Applies each [deferred] activity once the writes of a host that it waits for have arrived.
//!
//! The queue is read only after something has changed, and otherwise hourly, for the activities that have waited too long.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::activities::{Applied, Knowledge};
use super::deferred::{self, Deferred};
use super::inbox;
use super::unknown;
use crate::error::{ApiError, ApiResult};
use crate::federation::accounts;
use crate::federation::fetch::Fetcher;
use crate::federation::site::{Site, unless_permanent};
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::id::{HostId, UserId};
use gaggle_base::limits;
use gaggle_base::steady::SteadyTime;
use gaggle_client::v2::delivery_model::DeferredActivity;
use gaggle_client::{Barrier, LocalStatus, Reached};
use gaggle_federation::{Activity, Document, Kind};
use gaggle_protocol::wire::health::DEFERRED_WAITING;

/// The pause between two checks for a change.
const PAUSE: Duration = Duration::from_secs(2);
/// The longest pause between two passes.
const PAUSE_MAX: Duration = Duration::from_hours(1);

/// The hosts that were missing at the last attempt of each activity that still waits, by the keys of its parts.
type Attempts = BTreeMap<Vec<UserId>, BTreeSet<HostId>>;

/// The hosts that are up, and how many activities each gateway has added.
async fn changes() -> (Vec<HostId>, Vec<u64>) {
    let health = LocalStatus::get().cluster().await.unwrap_or_default();
    (health.hosts_up.clone(), health.gauge(deferred::ADDED).collect())
}

/// The worker.
#[derive(Default)]
pub(crate) struct Replay {
    attempts: Attempts,
    /// The [`changes`] before the last pass.
    seen: (Vec<HostId>, Vec<u64>),
    /// When an addition may cause the next pass, and when that is due regardless.
    next: Option<(Instant, Instant)>,
    /// The last pause after a pass that left work. It doubles.
    retry: Duration,
}

impl Worker for Replay {
    const TASK: &str = "apply deferred activities";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        let (hosts, added) = changes().await;
        let now = Instant::now();
        if hosts != self.seen.0 {
            self.retry = PAUSE;
        } else if self.next.is_some_and(|(soonest, due)| now < due && (added == self.seen.1 || now < soonest)) {
            return Ok(PAUSE);
        }
        let site = Site::required(gateway).await?;
        // The first barrier brings the additions. The second brings what any host wrote before they arrived.
        let first = site.client.wait_at(Barrier::CURRENT).await?;
        let waiting = deferred::all(&site).await?;
        let reached = site.client.wait_at(Barrier::HERE).await?;
        let lifetime = deferred::usage(&waiting).lifetime();
        let is_settled = first == reached && hosts.iter().all(|host| reached.hosts.contains(host));
        let pass = Pass { site, reached, time: LocalStatus::get().expiry_time().await };
        let is_done = Box::pin(pass.run(waiting, &mut self.attempts)).await? && is_settled;
        self.retry = if is_done { PAUSE } else { (self.retry * 2).clamp(PAUSE, PAUSE_MAX) };
        let ended = Instant::now();
        self.next = Some((ended + lifetime, ended + if is_done { PAUSE_MAX } else { self.retry }));
        self.seen = (hosts, added);
        Ok(PAUSE)
    }
}

/// One pass over the queue.
struct Pass {
    site: Site,
    reached: Reached,
    time: SteadyTime,
}

impl Pass {
    /// Returns whether no activity has failed. One that fails stays in the queue, and holds back no other.
    async fn run(&self, waiting: Vec<Deferred>, attempts: &mut Attempts) -> ApiResult<bool> {
        let mut left = waiting.len() as u64;
        let mut finished = Vec::new();
        let mut is_done = true;
        for one in waiting {
            match self.is_finished(&one, attempts).await {
                Ok(true) => {
                    attempts.remove(&one.keys);
                    finished.extend(one.keys);
                    left -= 1;
                }
                Ok(false) => {}
                Err(error) => {
                    tracing::debug!(error = error.message(), "a deferred activity has failed");
                    is_done = false;
                }
            }
            if finished.len() >= limits::COMMAND_ITEMS_MAX {
                deferred::remove(&self.site, std::mem::take(&mut finished)).await?;
                LocalStatus::get().set_gauge(DEFERRED_WAITING, left);
            }
        }
        deferred::remove(&self.site, finished).await?;
        LocalStatus::get().set_gauge(DEFERRED_WAITING, left);
        Ok(is_done)
    }

    /// Tries an activity if it is due, and returns whether it can leave the queue.
    async fn is_finished(&self, one: &Deferred, attempts: &mut Attempts) -> ApiResult<bool> {
        let is_older_than = |age| one.arrived.wall() < self.time.cutoff(age);
        let Some(content) = &one.content else { return Ok(is_older_than(limits::DAY)) };
        let is_awaited = |host: &HostId| content.hosts.is_empty() || content.hosts.contains(&host.to_string());
        let missing = BTreeSet::from_iter(self.reached.missing().filter(is_awaited));
        let has_news = match attempts.get(&one.keys) {
            Some(before) => !before.is_subset(&missing),
            None => content.hosts.is_empty() || missing.len() < content.hosts.len(),
        };
        if !has_news || is_older_than(limits::DEFERRED_WAIT) {
            return Ok(is_older_than(limits::DEFERRED_WAIT));
        }
        let Ok(Document::Activity(activity)) = gaggle_federation::parse(&content.document) else { return Ok(true) };
        // The record of its `Delete` may have expired, as the post itself would have.
        let is_post = matches!(activity.kind, Kind::Create(_) | Kind::Update(_));
        if is_post && is_older_than(self.site.federation.config.post_max_age) {
            return Ok(true);
        }
        let knowledge = if missing.is_empty() { Knowledge::Complete } else { Knowledge::Partial };
        let applied = unless_permanent(self.apply(content, &activity, knowledge).await)?;
        attempts.insert(one.keys.clone(), missing);
        Ok(applied != Some(Applied::Unknown) || knowledge == Knowledge::Complete)
    }

    /// Blocks and suspensions count as they are now.
    async fn apply(&self, content: &DeferredActivity, activity: &Activity, knowledge: Knowledge) -> ApiResult<Applied> {
        let site = &self.site;
        let signer = &content.signer;
        if !inbox::is_retraction(activity) || signer != activity.actor.as_str() {
            site.check(&signer.parse().map_err(ApiError::invalid)?)?;
        }
        let Some(signer) = accounts::stored(site, signer).await? else { return Ok(Applied::Done) };
        if inbox::is_ignored(site, &signer, activity).await? {
            return Ok(Applied::Done);
        }
        unknown::attempt(&mut Fetcher::new(site), &signer, activity, &content.document, knowledge).await
    }
}
