//! Sends the outbox to other servers. [`Deliveries`] decides what goes where and when.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderValue, StatusCode, header};
use futures_util::future::try_join_all;
use tokio::sync::OnceCell;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use url::Url;

use super::recipients::{self, Destination};
use super::site::{Site, unavailable};
use super::{envelopes, followers, forwarding};
use crate::error::{ApiError, ApiResult};
use crate::hosting::services::{Service, Watched};
use crate::outbound::OutboundError;
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_client::LocalStatus;
use gaggle_client::v2::delivery_model::DeliveryRetry;
use gaggle_client::v2::federation_model::{Activity, Outgoing, Page, ServerId, ServerStatus};
use gaggle_client::v2::reads;
use gaggle_engine::jobs::{Attempt, Deliveries, Progress, ServiceFailure};
use gaggle_federation::followers::{Digest, HEADER, Summary};
use gaggle_federation::{MEDIA_TYPE, PUBLIC};

/// The pause between two reads of the outbox.
const POLL_PAUSE: Duration = Duration::from_millis(200);
/// The pause between two reads of the delayed activities, of which a merge may bring more.
const RESCAN_PAUSE: Duration = Duration::from_secs(60);
/// How long the documents and the inboxes of an activity are reused. After that, a block or a delete applies to it.
const PREPARED_TTL: Duration = Duration::from_secs(5);
/// The pause between two reads of the admins' requests for a retry.
const RETRIES_PAUSE: Duration = Duration::from_secs(2);
/// How long after a change of the rules a queue may wait for the suspensions of an ended block to be lifted.
const UNBLOCK_WAIT: Duration = Duration::from_secs(1_800);
/// The new activities that one read of the outbox adds. Finished attempts wait meanwhile.
const ADDED_MAX: usize = 128;
/// The activities whose inboxes are looked up together, so that their queries share packets.
const LOOKUPS_AT_ONCE: usize = 8;
/// The writes of progress in one request. Each has up to two operations, one of them perhaps large.
const PROGRESS_MAX: usize = limits::COMMAND_ITEMS_MAX / 2;

/// An activity that is ready to be sent.
#[derive(Default)]
struct Prepared {
    bodies: Vec<Vec<u8>>,
    servers: BTreeMap<ServerId, Destination>,
    /// For a new followers-only post, the digest of its author's followers at each server.
    followers: Option<BTreeMap<ServerId, Digest>>,
}

/// One preparation of an activity, which serves one attempt at each server.
struct Shared {
    since: Instant,
    prepared: Arc<OnceCell<Prepared>>,
    servers: BTreeSet<ServerId>,
}

impl Shared {
    fn new() -> Self {
        Self { since: Instant::now(), prepared: Arc::default(), servers: BTreeSet::new() }
    }
}

/// What a request needs beside its document.
#[derive(Default)]
struct Terms {
    summary: Option<Summary>,
    importance: Importance,
}

/// What it means if a server does not get an activity.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Importance {
    /// It keeps something that is wrong.
    #[default]
    Correction,
    /// See [`Activity::is_news`].
    News,
    /// Many servers reject a forwarded activity, or fail while its origin is down. That must not hold up other forwards.
    Forwarded,
}

impl Importance {
    fn of(activity: &Activity) -> Self {
        if matches!(activity, Activity::Forward(..)) {
            Self::Forwarded
        } else if activity.is_news() {
            Self::News
        } else {
            Self::Correction
        }
    }
}

/// The server and the activity of an attempt, one of its inboxes if the attempt got that far, and the result.
type Ended = ((ServerId, UserId), Option<Url>, Attempt);

struct Sender {
    site: Site,
    deliveries: Deliveries,
    prepared: BTreeMap<UserId, Shared>,
    attempts: JoinSet<Ended>,
    next_rescan: Instant,
    /// The servers whose queues wait for the end of a block, each with an inbox.
    withheld: BTreeMap<ServerId, Url>,
    rules_changed: Instant,
    /// The id of each server's last request for a retry.
    retried: BTreeMap<ServerId, UserId>,
    next_retries: Instant,
    next_idle_check: Instant,
}

/// The worker. Dropping it also ends its requests.
#[derive(Default)]
pub(super) struct Delivery(Option<Sender>);

impl Worker for Delivery {
    const TASK: &str = "update the queue of deliveries";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        let mut sender = match self.0.take() {
            Some(sender) => sender,
            None => Sender::load(Site::required(gateway).await?).await?,
        };
        Site::of(gateway).into_iter().for_each(|site| sender.update(site));
        // A full disk stops the writes, but need not stop delivery.
        let updated = sender.read_retries().await.and(sender.read().await).and(sender.store_progress().await);
        if updated.is_ok() {
            sender.report_if_idle();
        }
        let next_poll = Instant::now() + POLL_PAUSE;
        while Instant::now() < next_poll {
            sender.start_attempts();
            tokio::select! {
                Some(ended) = sender.attempts.join_next() => sender.finish(ended.map_err(ApiError::internal)?),
                () = sleep_until(next_poll) => {}
            }
        }
        self.0 = Some(sender);
        Ok(updated.map(|()| Duration::ZERO)?)
    }

    fn retry_pause(&self) -> Duration {
        if self.0.is_some() { Duration::ZERO } else { POLL_PAUSE }
    }
}

impl Sender {
    async fn load(site: Site) -> ApiResult<Self> {
        let stored = site.client.records::<ServerStatus>().await?;
        for failing in stored.iter().filter(|stored| stored.value.failing_since.is_some()) {
            Watched::new(&site.gateway, Service::Deliveries).watch().on_earlier_trouble(failing.key);
        }
        let statuses = stored.into_iter().map(|stored| stored.value);
        let deliveries = Deliveries::new(site.now(), statuses);
        let now = Instant::now();
        Ok(Self {
            site,
            deliveries,
            prepared: BTreeMap::new(),
            attempts: JoinSet::new(),
            next_rescan: now,
            withheld: BTreeMap::new(),
            rules_changed: now,
            retried: BTreeMap::new(),
            next_retries: now,
            next_idle_check: now,
        })
    }

    async fn read(&mut self) -> ApiResult<()> {
        self.prepared.retain(|_, shared| shared.since.elapsed() < PREPARED_TTL);
        let mut after = None;
        while Instant::now() >= self.next_rescan {
            let Page { items, next } = self.site.client.read(reads::federation::delayed(after)).await?;
            items.into_iter().for_each(|(key, outgoing)| self.deliveries.add_delayed(key, outgoing));
            after = next;
            if after.is_none() {
                self.next_rescan = Instant::now() + RESCAN_PAUSE;
            }
        }
        let mut added = 0;
        let mut settled = BTreeMap::new();
        loop {
            let Page { items, next } = self.site.client.read(reads::federation::outbox(after)).await?;
            let mut lookups = Vec::new();
            for (index, (key, outgoing)) in items.iter().enumerate() {
                let is_known = self.deliveries.get(*key).is_some();
                if !is_known
                    && (!outgoing.is_due(self.site.now()) || !self.is_settled(outgoing.actor, &mut settled).await?)
                {
                    continue;
                }
                // One change of a profile writes several records, and each update has the whole profile.
                let is_same = |(_, later): &(UserId, Outgoing)| {
                    (later.actor, &later.activity) == (outgoing.actor, &outgoing.activity)
                };
                let is_obsolete =
                    outgoing.activity == Activity::UpdateProfile && items[index + 1..].iter().any(is_same);
                lookups.push((*key, outgoing, !is_known && !is_obsolete));
                added += usize::from(!is_known);
            }
            for batch in lookups.chunks(LOOKUPS_AT_ONCE) {
                let site = &self.site;
                let found = try_join_all(batch.iter().map(|&(_, outgoing, is_new)| async move {
                    if is_new { queues(site, outgoing).await } else { Ok(BTreeSet::new()) }
                }));
                for (&(key, outgoing, _), servers) in batch.iter().zip(found.await?) {
                    self.deliveries.add_new(site.now(), key, outgoing.clone(), servers);
                }
            }
            after = next;
            if after.is_none() || added >= ADDED_MAX {
                return Ok(());
            }
        }
    }

    /// Whether other servers may learn of an account. Until then, its activities stay in the outbox.
    async fn is_settled(&self, user: UserId, known: &mut BTreeMap<UserId, bool>) -> ApiResult<bool> {
        if let Some(is_settled) = known.get(&user) {
            return Ok(*is_settled);
        }
        let state = self.site.client.account_state(user).await?.ok_or_else(|| unavailable("Unknown account"));
        let is_settled = match state {
            Ok(state) => self.site.check_settled(&state).await.is_ok(),
            Err(_) => false,
        };
        Ok(*known.entry(user).or_insert(is_settled))
    }

    async fn store_progress(&mut self) -> ApiResult<()> {
        loop {
            let mut progress = self.deliveries.progress(self.site.now(), PROGRESS_MAX);
            let is_last = progress.len() < PROGRESS_MAX;
            let mut space = limits::CLIENT_BODY_BYTES_MAX / 2;
            let fitting =
                progress.iter().take_while(|one| space.checked_sub(one.bytes()).map(|left| space = left).is_some());
            let all = progress.len();
            let count = fitting.count().max(1);
            progress.truncate(count);
            if !progress.is_empty() {
                self.site.client.write_all(progress.iter().flat_map(Progress::operations).collect()).await?;
            }
            let mut removals = Vec::new();
            for one in progress {
                if let Progress::Finished(key) = one {
                    removals.extend(self.deliveries.get(key).into_iter().flat_map(forwarding::removals));
                }
                self.deliveries.stored(self.site.now(), one);
            }
            self.site.client.write_in_batches(removals).await?;
            if is_last && count >= all {
                return Ok(());
            }
        }
    }

    /// Adopts the gateway's latest rules, and resumes the queues of the servers that are no longer blocked.
    fn update(&mut self, site: Site) {
        if !Arc::ptr_eq(&site.rules, &self.site.rules) && site.rules != self.site.rules {
            self.rules_changed = Instant::now();
            self.prepared.clear();
        }
        self.site = site;
        self.withheld.retain(|server, url| {
            let is_blocked = recipients::is_blocked(&self.site, url);
            if !is_blocked {
                self.deliveries.retry(self.site.now(), *server);
            }
            is_blocked
        });
    }

    /// Reads the steady clock and the admins' requests for a retry, if that is due.
    async fn read_retries(&mut self) -> ApiResult<()> {
        if Instant::now() >= self.next_retries {
            self.next_retries = Instant::now() + RETRIES_PAUSE;
            self.deliveries.measured = LocalStatus::get().expiry_time().await.measured;
            for DeliveryRetry { server, id } in self.site.client.values::<DeliveryRetry>().await? {
                if self.retried.insert(server, id) != Some(id) {
                    self.deliveries.retry(self.site.now(), server);
                    self.next_rescan = Instant::now();
                }
            }
        }
        Ok(())
    }

    fn start_attempts(&mut self) {
        while let Some(sent @ (server, key)) = self.deliveries.poll_send(self.site.now()) {
            let site = self.site.clone();
            let outgoing = self.deliveries.get(key).cloned();
            let shared = self.prepared.entry(key).or_insert_with(Shared::new);
            // A further attempt at the same server reads the state again.
            if shared.servers.contains(&server) {
                *shared = Shared::new();
            }
            shared.servers.insert(server);
            let prepared = Arc::clone(&shared.prepared);
            let may_wait = self.rules_changed.elapsed() < UNBLOCK_WAIT;
            self.attempts.spawn(async move {
                let Some(outgoing) = outgoing else { return (sent, None, Attempt::Skipped) };
                let Ok(prepared) = prepared.get_or_try_init(|| prepare(&site, key, &outgoing)).await else {
                    return (sent, None, Attempt::Postponed);
                };
                let Some(to) = prepared.servers.get(&server) else { return (sent, None, Attempt::Skipped) };
                let result = match site.check(&to.url) {
                    Err(_) if recipients::is_blocked(&site, &to.url) => Attempt::Withheld,
                    Err(_) => Attempt::Skipped,
                    Ok(()) if to.has_suspended && may_wait => Attempt::Postponed,
                    Ok(()) => attempt(&site, &outgoing, prepared, server).await,
                };
                (sent, Some(to.url.clone()), result)
            });
        }
    }

    fn finish(&mut self, (sent @ (server, _), url, attempt): Ended) {
        self.report(server, &attempt);
        let origin = url.as_ref().map(|url| url.origin().ascii_serialization());
        self.withheld.extend(url.filter(|_| attempt == Attempt::Withheld).map(|url| (server, url)));
        self.deliveries.finish(self.site.now(), sent, origin, &attempt);
    }

    /// Ends the alarm if each server that fails is blocked or given up.
    fn report_if_idle(&mut self) {
        if Instant::now() < self.next_idle_check {
            return;
        }
        self.next_idle_check = Instant::now() + RETRIES_PAUSE;
        let is_blocked = |origin: &str| origin.parse().is_ok_and(|url| recipients::is_blocked(&self.site, &url));
        if self.deliveries.failing_origins().all(is_blocked) {
            Watched::new(&self.site.gateway, Service::Deliveries).watch().on_idle(self.site.now());
        }
    }

    /// Reports the attempts that tell whether this site can deliver at all.
    fn report(&self, server: ServerId, attempt: &Attempt) {
        let service = Watched::new(&self.site.gateway, Service::Deliveries);
        if let Attempt::Failed(answer, _) | Attempt::Rejected(answer) = attempt
            && self.deliveries.has_reached(server)
        {
            // Even a 401 often passes, once the server has fetched our key.
            let recipient = Some(server.key());
            service.has_failed(ServiceFailure {
                answer: answer.clone(),
                is_refusal: false,
                recipient,
                tried_for: None,
            });
        } else if *attempt == Attempt::Delivered {
            service.has_worked(server.key());
        }
    }
}

/// The servers in whose queues a new activity belongs. A blocked one never gets the news of its time.
async fn queues(site: &Site, outgoing: &Outgoing) -> ApiResult<BTreeSet<ServerId>> {
    let mut all = recipients::of(site, outgoing).await?;
    all.retain(|_, to| !outgoing.activity.is_news() || !recipients::is_blocked(site, &to.url));
    Ok(all.into_keys().collect())
}

async fn prepare(site: &Site, key: UserId, outgoing: &Outgoing) -> ApiResult<Prepared> {
    if let Activity::Forward(_, keys) = &outgoing.activity {
        let bodies = Vec::from_iter(forwarding::load(site, keys).await?);
        return Ok(Prepared { bodies, servers: recipients::of(site, outgoing).await?, followers: None });
    }
    let documents = Box::pin(envelopes::render(site, key, outgoing)).await?;
    let Some(first) = documents.first() else { return Ok(Prepared::default()) };
    let is_for_followers = matches!(outgoing.activity, Activity::Create(_))
        && first["to"][0] == site.collection(outgoing.actor, "followers")
        && first["cc"][0] != PUBLIC;
    let followers = if is_for_followers { followers::digests(site, outgoing.actor).await? } else { None };
    let bodies = documents.iter().map(|document| document.to_string().into_bytes()).collect();
    Ok(Prepared { bodies, servers: recipients::of(site, outgoing).await?, followers })
}

/// Sends each document to each inbox of one server. An inbox that refuses it does not keep it from the others.
async fn attempt(site: &Site, outgoing: &Outgoing, prepared: &Prepared, server: ServerId) -> Attempt {
    let digest = prepared.followers.as_ref().map(|all| all.get(&server).copied().unwrap_or_default());
    let summary = digest.and_then(|digest| followers::summary(site, outgoing.actor, digest));
    let actor = envelopes::actor(site, outgoing);
    let mut result = Attempt::Skipped;
    let terms = Terms { summary, importance: Importance::of(&outgoing.activity) };
    let inboxes = prepared.servers.get(&server).map_or(&[][..], |to| to.inboxes.as_slice());
    let mut missing = None;
    for inbox in inboxes {
        for body in &prepared.bodies {
            match post(site, &actor, inbox, body, &terms).await {
                sent @ (Attempt::Failed(..) | Attempt::Postponed | Attempt::Withheld) => return sent,
                // One account's inbox may be gone. The others must not get the activity again for a week.
                sent @ Attempt::Declined(_) if inboxes.len() > 1 => missing = Some(sent),
                _ if matches!(result, Attempt::Rejected(_) | Attempt::Declined(_)) => {}
                sent @ (Attempt::Delivered
                | Attempt::Skipped
                | Attempt::Refused(_)
                | Attempt::Rejected(_)
                | Attempt::Declined(_)) => result = sent,
            }
        }
    }
    missing.filter(|_| result == Attempt::Skipped).unwrap_or(result)
}

/// Sends one document that is not in the outbox.
pub(super) async fn send(site: &Site, actor: &str, inbox: &Url, body: &[u8]) -> Attempt {
    post(site, actor, inbox, body, &Terms::default()).await
}

async fn post(site: &Site, actor: &str, inbox: &Url, body: &[u8], terms: &Terms) -> Attempt {
    let summary = terms.summary.as_ref().map(|summary| (HEADER, summary.to_string()));
    let signed = site.key_of(actor).await.and_then(|key| site.sign(&key, "POST", inbox, Some(body), summary));
    let Ok(mut headers) = signed else { return Attempt::Postponed };
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
    let is_forwarded = terms.importance == Importance::Forwarded;
    let response = match site.gateway.outbound.post(inbox, headers, body.to_vec()).await {
        Ok(response) if response.status.is_success() => return Attempt::Delivered,
        Ok(response) => response,
        Err(OutboundError::Failed(reason)) if is_forwarded => return Attempt::Declined(reason),
        // A name may resolve to a forbidden address only for a while.
        Err(OutboundError::Forbidden(reason) | OutboundError::Failed(reason)) => return Attempt::Failed(reason, None),
    };
    let error = format!("it responds with {}", response.status);
    match response.status {
        status if is_forwarded && (status.is_server_error() || status == StatusCode::UNAUTHORIZED) => {
            Attempt::Declined(error)
        }
        _ if is_forwarded && !response.is_transient() => Attempt::Skipped,
        // A server responds with 401 while it cannot fetch our key.
        StatusCode::UNAUTHORIZED | StatusCode::INTERNAL_SERVER_ERROR => Attempt::Rejected(error),
        // A server that has blocked this site does not want the posts of that time when the block ends.
        StatusCode::FORBIDDEN if terms.importance == Importance::News => Attempt::Refused(error),
        StatusCode::FORBIDDEN | StatusCode::NOT_FOUND => Attempt::Declined(error),
        StatusCode::NOT_IMPLEMENTED => Attempt::Refused(error),
        _ if response.is_transient() => Attempt::Failed(error, response.retry_after(site.now().0 / 1_000_000)),
        _ => Attempt::Refused(error),
    }
}
