//! Sends the outbox to other servers. [`Deliveries`] decides what goes where and when.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderValue, StatusCode, header};
use futures_util::future::try_join_all;
use tokio::sync::OnceCell;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use url::Url;

use super::envelopes;
use super::site::{Site, unavailable};
use crate::error::{ApiError, ApiResult};
use crate::outbound::OutboundError;
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_client::v2::federation_model::{Activity, Outgoing, Page, ServerId, ServerStatus};
use gaggle_client::v2::reads;
use gaggle_engine::jobs::{Attempt, Deliveries, Progress};
use gaggle_federation::MEDIA_TYPE;

/// The pause between two reads of the outbox.
const POLL_PAUSE: Duration = Duration::from_millis(200);
/// The pause between two reads of the delayed activities, of which a merge may bring more.
const RESCAN_PAUSE: Duration = Duration::from_secs(60);
/// How long the documents and the inboxes of an activity are reused. After that, a block or a delete applies to it.
const PREPARED_TTL: Duration = Duration::from_secs(5);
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
    inboxes: BTreeMap<ServerId, Vec<Url>>,
}

type SharedPrepared = Arc<OnceCell<Prepared>>;

struct Sender {
    site: Site,
    deliveries: Deliveries,
    prepared: BTreeMap<UserId, (Instant, SharedPrepared)>,
    attempts: JoinSet<(ServerId, Option<String>, Attempt)>,
    next_rescan: Instant,
}

/// Delivers until it is dropped, which also ends its requests.
pub(super) async fn run(gateway: &Arc<Gateway>) -> ApiResult<()> {
    let site = Site::required(gateway).await?;
    let statuses = site.client.records::<ServerStatus>().await?.into_iter().map(|stored| stored.value);
    let (deliveries, mut next_poll) = (Deliveries::new(site.now(), statuses), Instant::now());
    let mut sender =
        Sender { site, deliveries, prepared: BTreeMap::new(), attempts: JoinSet::new(), next_rescan: next_poll };
    loop {
        if Instant::now() >= next_poll {
            sender.site = Site::of(gateway).unwrap_or(sender.site);
            // A full disk stops the writes, but need not stop delivery.
            for result in [sender.read().await, sender.store_progress().await] {
                result.unwrap_or_else(|error| tracing::debug!(error = error.message(), "cannot update the outbox"));
            }
            next_poll = Instant::now() + POLL_PAUSE;
        }
        sender.start_attempts();
        tokio::select! {
            Some(ended) = sender.attempts.join_next() => {
                let (server, origin, attempt) = ended.map_err(ApiError::internal)?;
                sender.deliveries.finish(sender.site.now(), server, origin, attempt);
            }
            () = sleep_until(next_poll) => {}
        }
    }
}

impl Sender {
    async fn read(&mut self) -> ApiResult<()> {
        self.prepared.retain(|_, (at, _)| at.elapsed() < PREPARED_TTL);
        let mut after = None;
        while Instant::now() >= self.next_rescan {
            let Page { items, next } = self.site.client.read(reads::federation::delayed(after)).await?;
            items.into_iter().for_each(|(key, outgoing)| self.deliveries.add_delayed(key, outgoing));
            after = next;
            if after.is_none() {
                self.next_rescan = Instant::now() + RESCAN_PAUSE;
            }
        }
        let (mut added, mut settled) = (0, BTreeMap::new());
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
                    if is_new { inboxes(site, outgoing).await } else { Ok(BTreeMap::new()) }
                }));
                for (&(key, outgoing, _), inboxes) in batch.iter().zip(found.await?) {
                    self.deliveries.add_new(site.now(), key, outgoing.clone(), inboxes.into_keys().collect());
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
            let (all, count) = (progress.len(), fitting.count().max(1));
            progress.truncate(count);
            if !progress.is_empty() {
                self.site.client.write_all(progress.iter().flat_map(Progress::operations).collect()).await?;
            }
            progress.into_iter().for_each(|one| self.deliveries.stored(self.site.now(), one));
            if is_last && count >= all {
                return Ok(());
            }
        }
    }

    fn start_attempts(&mut self) {
        while let Some((server, key)) = self.deliveries.poll_send(self.site.now()) {
            let (site, outgoing) = (self.site.clone(), self.deliveries.get(key).cloned());
            let (_, prepared) = self.prepared.entry(key).or_insert_with(|| (Instant::now(), SharedPrepared::default()));
            let prepared = Arc::clone(prepared);
            self.attempts.spawn(async move {
                let Some(outgoing) = outgoing else { return (server, None, Attempt::Skipped) };
                let Ok(prepared) = prepared.get_or_try_init(|| prepare(&site, key, &outgoing)).await else {
                    return (server, None, Attempt::Postponed);
                };
                let inboxes = prepared.inboxes.get(&server).map_or(&[][..], Vec::as_slice);
                let origin = inboxes.first().map(|inbox| inbox.origin().ascii_serialization());
                (server, origin, attempt(&site, &envelopes::actor(&site, &outgoing), inboxes, &prepared.bodies).await)
            });
        }
    }
}

/// The inboxes that may get an activity now, by server.
async fn inboxes(site: &Site, outgoing: &Outgoing) -> ApiResult<BTreeMap<ServerId, Vec<Url>>> {
    let (mut all, mut after) = (BTreeMap::<ServerId, Vec<Url>>::new(), None);
    loop {
        let page = site.client.read(reads::federation::inboxes(Box::new(outgoing.clone()), after)).await?;
        for inbox in page.items.iter().filter_map(|url| url.parse::<Url>().ok()).filter(|url| site.check(url).is_ok()) {
            let of_server = all.entry(ServerId::of(&inbox.origin().ascii_serialization())).or_default();
            if !of_server.contains(&inbox) {
                of_server.push(inbox);
            }
        }
        after = page.next;
        if after.is_none() {
            return Ok(all);
        }
    }
}

async fn prepare(site: &Site, key: UserId, outgoing: &Outgoing) -> ApiResult<Prepared> {
    let documents = Box::pin(envelopes::render(site, key, outgoing)).await?;
    if documents.is_empty() {
        return Ok(Prepared::default());
    }
    let bodies = documents.iter().map(|document| document.to_string().into_bytes()).collect();
    Ok(Prepared { bodies, inboxes: inboxes(site, outgoing).await? })
}

/// Sends each document to each inbox of one server. An inbox that refuses it does not keep it from the others.
async fn attempt(site: &Site, actor: &str, inboxes: &[Url], bodies: &[Vec<u8>]) -> Attempt {
    let mut result = Attempt::Skipped;
    for inbox in inboxes {
        for body in bodies {
            let sent = send(site, actor, inbox, body).await;
            if matches!(sent, Attempt::Failed(..) | Attempt::Postponed) {
                return sent;
            }
            result = if matches!(result, Attempt::Rejected(_)) { result } else { sent };
        }
    }
    result
}

pub(super) async fn send(site: &Site, actor: &str, inbox: &Url, body: &[u8]) -> Attempt {
    let Ok(mut headers) = site.sign(actor, "POST", inbox, Some(body)) else { return Attempt::Postponed };
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
    let response = match site.gateway.outbound.post(inbox, headers, body.to_vec()).await {
        Ok(response) if response.status.is_success() => return Attempt::Delivered,
        Ok(response) => response,
        // A name may resolve to a forbidden address only for a while.
        Err(OutboundError::Forbidden(reason) | OutboundError::Failed(reason)) => return Attempt::Failed(reason, None),
    };
    let error = format!("it responds with {}", response.status);
    match response.status {
        // A server responds with 401 while it cannot fetch our key.
        StatusCode::UNAUTHORIZED | StatusCode::INTERNAL_SERVER_ERROR => Attempt::Rejected(error),
        StatusCode::NOT_IMPLEMENTED => Attempt::Refused(error),
        _ if response.is_transient() => Attempt::Failed(error, response.retry_after(site.now().0 / 1_000_000)),
        _ => Attempt::Refused(error),
    }
}
