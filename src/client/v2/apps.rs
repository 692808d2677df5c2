//! The calls with which a gateway extends the guarantees to apps. Before cluster version 13 they find nothing.

use super::handle::Client;
use super::{Timestamp, if_upgraded};
use crate::error::ClientError;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::query::{Query, ReadOnes};
use gaggle_protocol::model::requests::response::{Notification, PostView, QueryResponse};
use gaggle_protocol::model::users::inbox::InboxState;
use gaggle_protocol::model::users::personal::PersonalQuery;
use gaggle_protocol::reads;

/// The most commands that move late items before one page. Any further ones move before the next.
const CHECKPOINTS_MAX: usize = 16;

impl Client {
    /// Whether an earlier attempt of this HTTP request has stored its first write.
    #[doc(hidden)]
    pub async fn is_retry(&self) -> Result<bool, ClientError> {
        match self.act().and_then(|act| act.first_id()) {
            Some(id) => self.read(reads::records::has_request(id)).await,
            None => Ok(false),
        }
    }

    /// The post that an earlier attempt of this HTTP request has deleted.
    #[doc(hidden)]
    pub async fn deleted_by_earlier_attempt(&self) -> Result<Option<PostView>, ClientError> {
        let Some(id) = self.act().and_then(|act| act.first_id()) else { return Ok(None) };
        self.read(reads::posts::deleted_by(id)).await
    }

    /// Prepares the caller's notifications and conversations for an app, which may poll from any position that it is shown:
    /// moves late items to the top, and stores a checkpoint if more may arrive. Pages must end at the state's `newest`.
    #[doc(hidden)]
    pub async fn open_inbox(&self) -> Result<Option<InboxState>, ClientError> {
        let state = self.read(reads::notifications::inbox()).await?;
        let Some(mut state) = state.filter(|state| state.needs_checkpoint) else { return Ok(state) };
        let client = self.clone().acting(None);
        for _ in 0..CHECKPOINTS_MAX {
            match client.perform(Action::CheckpointInbox(state.stable)).await.map(|outcome| outcome.next) {
                Ok(Some(upto)) => {
                    state.newest = upto;
                    break;
                }
                Ok(None) => {}
                // A host with a full disk still serves reads.
                Err(ClientError::Refused(error)) => {
                    tracing::debug!(%error, "cannot store the checkpoint of an inbox");
                    break;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Some(state))
    }

    /// [`Self::open_inbox`] and the first [`Self::inbox_page`] in one query. `None` if that is not enough, as when the inbox
    /// needs a checkpoint first.
    #[doc(hidden)]
    pub async fn inbox_top(&self, limit: u32) -> Result<Option<(InboxState, Vec<Notification>)>, ClientError> {
        let page = if_upgraded(self.query(Query::Personal(PersonalQuery::InboxPage(None, limit)), Some).await)?;
        let Some(QueryResponse::Notifications { found, next: None, inbox, .. }) = page else { return Ok(None) };
        Ok(inbox.filter(|state| !state.needs_checkpoint).map(|state| (state, found)))
    }

    /// At least `limit` notifications, or all, after [`Self::open_inbox`]. Late items that have arrived since are left out.
    #[doc(hidden)]
    pub async fn inbox_page(&self, before: Option<Timestamp>, limit: u32) -> Result<Vec<Notification>, ClientError> {
        let query = |before: Option<Timestamp>, limit| {
            Query::Personal(PersonalQuery::InboxPage(before.map(|before| before.hlc), limit))
        };
        match if_upgraded(self.scan_notifications(before, limit, query).await)? {
            Some((found, _)) => Ok(found),
            None => Ok(self.notifications(ReadOnes::Included, before).await?.0),
        }
    }
}
