//! The calls with which a gateway extends the guarantees to apps.

use std::sync::Arc;

use tokio::time::{sleep, timeout};

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::id::RequestId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::requests::act::KeyPeriods;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::{Notification, PostView, QueryResponse};
use gaggle_protocol::model::users::inbox::InboxState;
use gaggle_protocol::model::users::inbox_selection::InboxSelection;
use gaggle_protocol::model::users::personal::PersonalQuery;
use gaggle_protocol::reads;

/// The most commands that move late items before one page. Any further ones move before the next.
const CHECKPOINTS_MAX: usize = 16;

impl Client {
    /// Whether an earlier attempt of this HTTP request has stored its first write.
    pub async fn is_retry(&self) -> Result<bool, ClientError> {
        match self.act().and_then(|act| act.first_id()) {
            Some(id) => self.read(reads::records::has_request(id)).await,
            None => Ok(false),
        }
    }

    /// Makes an HTTP request whose key has expired create new things, such as a list with another id. Call it before the
    /// request writes. The primary renews the ids of all other writes by itself.
    pub async fn renew_expired_key(&self) -> Result<(), ClientError> {
        // The ids of a UUIDv7 expire by their own time.
        let Some(act) = self.act().filter(|act| act.first_id().is_some_and(|id| id.uuid().is_none())) else {
            return Ok(());
        };
        let id_in = |period: Option<u64>| period.map_or_else(|| act.first_id(), |period| act.first_id_in(period));
        self.key_period(id_in).await?.into_iter().for_each(|period| act.set_period(period));
        Ok(())
    }

    /// The [period](KeyPeriods) of this HTTP request, or `None` unless its key's first use has expired. `id_in` gives the
    /// request's id for each such result.
    pub async fn key_period(
        &self,
        id_in: impl Fn(Option<u64>) -> Option<RequestId>,
    ) -> Result<Option<u64>, ClientError> {
        let Some((lifetime, first)) = self.act().and_then(|act| act.key_lifetime()).zip(id_in(None)) else {
            return Ok(None);
        };
        let first_use = self.read(reads::records::request_date(first)).await?;
        let periods = KeyPeriods { now: self.cluster_time(), lifetime };
        match first_use.filter(|at| periods.has_expired(*at)).and_then(|_| id_in(Some(periods.previous()))) {
            Some(previous) => Ok(Some(periods.choose(self.read(reads::records::request_date(previous)).await?))),
            None => Ok(None),
        }
    }

    /// The post that an earlier attempt of this HTTP request has deleted.
    pub async fn deleted_by_earlier_attempt(&self) -> Result<Option<PostView>, ClientError> {
        let Some(id) = self.act().and_then(|act| act.first_id()) else { return Ok(None) };
        self.read(reads::posts::deleted_by(id)).await
    }

    /// Prepares the caller's notifications and conversations for an app, which may poll from any position that it is shown:
    /// moves late items to the top, and stores a checkpoint if more may arrive. Pages must end at the state's `newest`.
    pub async fn open_inbox(&self) -> Result<InboxState, ClientError> {
        let mut state = self.read(reads::notifications::inbox()).await?;
        if !state.needs_checkpoint {
            return Ok(state);
        }

        let client = self.clone().acting(None);
        let stable = state.stable;
        let checkpoint = async {
            let permit = Arc::clone(&self.session.checkpoints).acquire_owned().await;
            // The task continues when the read stops waiting.
            let task = self.session.tasks.spawn(async move {
                let _permit = permit;
                client.store_checkpoint(stable).await
            });
            task.await.map_err(|_| ClientError::Closed)?
        };
        tokio::select! {
            upto = checkpoint => state.newest = upto?.unwrap_or(state.newest),
            _ = timeout(limits::INBOX_CHECKPOINT_WAIT, Box::pin(self.until_alone())) => {}
        }
        Ok(state)
    }

    /// Returns once no other host is up. No late item can then reach the store before a checkpoint that is queued already, so
    /// a page need not wait for that.
    async fn until_alone(&self) {
        loop {
            sleep(limits::ACK_WAIT).await;
            let status = self.as_process().status().await;
            if status.is_ok_and(|status| status.hosts.iter().filter(|host| host.up).count() <= 1) {
                return;
            }
        }
    }

    /// Moves the late items of the caller's inbox, and returns the position up to which it may be shown.
    async fn store_checkpoint(&self, stable: Hlc) -> Result<Option<Hlc>, ClientError> {
        for _ in 0..CHECKPOINTS_MAX {
            match self.perform(Action::CheckpointInbox(stable)).await.map(|outcome| outcome.next) {
                Ok(None) => {}
                // A host with a full disk still serves reads.
                Err(ClientError::Refused(error)) => {
                    tracing::debug!(%error, "cannot store the checkpoint of an inbox");
                    break;
                }
                result => return result,
            }
        }
        Ok(None)
    }

    /// One response with the selected notifications before a position. Late items are left out until
    /// [`Self::open_inbox`] has moved them. Any selection but the default needs cluster version 18.
    pub async fn inbox_page(
        &self,
        before: Option<Hlc>,
        limit: u32,
        selection: &InboxSelection,
    ) -> Result<InboxPage, ClientError> {
        let sent = (*selection != InboxSelection::default()).then(|| Box::new(selection.clone()));
        let take = |response| {
            let QueryResponse::Notifications { found, next, inbox, .. } = response else { return None };
            Some(InboxPage { found: unfolded(found, selection), next, state: inbox })
        };
        self.query(Query::Personal(PersonalQuery::InboxPage(before, limit, sent)), take).await
    }
}

/// A page in which the sampled members of each group stand at their own positions, with the group's post.
fn unfolded(mut found: Vec<Notification>, selection: &InboxSelection) -> Vec<Notification> {
    let mut members = Vec::new();
    for first in &mut found {
        let further = first.further.take().into_iter().flatten();
        members.extend(further.map(|member| Notification { post: first.post.clone(), ..member }));
    }
    if !members.is_empty() {
        found.append(&mut members);
        let order = |at: Hlc| if selection.from_oldest { at.0 } else { u64::MAX - at.0 };
        found.sort_by_cached_key(|one| order(one.timestamp.hlc));
    }
    found
}

/// What [`Client::inbox_page`] returns.
#[derive(Debug)]
pub struct InboxPage {
    /// The notifications, in the order of the selection.
    pub found: Vec<Notification>,
    /// The position beyond which to continue, if the response has ended before the limit was reached.
    pub next: Option<Hlc>,
    /// The state of the inbox, if the page has no upper bound. Unless that needs a checkpoint, the inbox need not be opened.
    pub state: Option<InboxState>,
}
