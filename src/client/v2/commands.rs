//! Commands: compound requests that take one call and one transaction.

use super::planning;
use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::RequestId;
use gaggle_base::limits;
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::requests::command::{Action, Outcome};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::response::{PostView, QueryResponse};
use gaggle_protocol::reads;
use gaggle_protocol::wire::client::{RequestBody, Response, Written};

impl Client {
    /// Sends a command with a new id.
    pub async fn perform(&self, action: Action) -> Result<Outcome, ClientError> {
        Ok(self.perform_as(self.new_request_id(), action, None).await?.1)
    }

    /// Sends a command. It has no acknowledgement if it changed nothing.
    pub async fn perform_as(
        &self,
        id: RequestId,
        action: Action,
        ack: Option<AckLevel>,
    ) -> Result<(Option<Written>, Outcome), ClientError> {
        let body = RequestBody::Perform { id: id.clone(), command: action.clone().into(), ack };
        let take = |response| {
            if let Response::Performed(written, outcome) = response { Some((written, *outcome)) } else { None }
        };
        match self.call(body, self.deadline(), take).await {
            Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::OverBudget | ErrorCode::DiskFull) => {
                let unchanged = Box::pin(planning::outcome_if_unchanged(self, &id, &action)).await;
                Ok((None, unchanged.ok_or(error)?))
            }
            Err(ClientError::Refused(error))
                if error.code == ErrorCode::NeedsUpgrade && matches!(action, Action::Boost(..) | Action::Block(_)) =>
            {
                Box::pin(planning::perform_in_steps(self, id, &action, ack)).await
            }
            result => result,
        }
    }

    /// Performs operations in one transaction, and skips those that would change nothing.
    pub async fn write_all(&self, ops: Vec<Operation>) -> Result<(), ClientError> {
        self.perform(Action::Operations(ops)).await.map(drop)
    }

    /// Stores a password and a registration in one transaction, so that a rejected sign-up stores nothing.
    pub async fn sign_up(&self, password: Option<Operation>, registration: Operation) -> Result<(), ClientError> {
        let Some(password) = password else { return self.write(registration).await.map(drop) };
        let both = Action::Operations(vec![password, registration]);
        self.perform_as(self.new_request_id(), both, Some(AckLevel::All)).await.map(drop)
    }

    /// [`Self::write_all`] for any number of small operations: one transaction for each [`limits::COMMAND_ITEMS_MAX`].
    /// It stops at the first error, so the operations must be ordered such that any prefix is safe.
    pub async fn write_in_batches(&self, ops: Vec<Operation>) -> Result<(), ClientError> {
        for batch in ops.chunks(limits::COMMAND_ITEMS_MAX) {
            self.write_all(batch.to_vec()).await?;
        }
        Ok(())
    }

    /// The post that a command returns, unless the caller can no longer read it.
    pub async fn returned_post(&self, outcome: Outcome) -> Result<Option<PostView>, ClientError> {
        let take = |response| if let QueryResponse::Posts { posts, .. } = response { Some(posts) } else { None };
        Ok(self.result_of(outcome, take).await?.pop())
    }

    /// The result of a read after a command. If the command has returned that already, nothing is sent.
    pub async fn read_after<T>(&self, outcome: Outcome, read: reads::Read<T>) -> Result<T, ClientError> {
        match outcome.rendered.and_then(read.decode) {
            Some(result) => Ok(result),
            None => self.read(read).await,
        }
    }

    /// What a command returns. Usually its outcome has that already.
    async fn result_of<T>(
        &self,
        outcome: Outcome,
        take: impl FnOnce(QueryResponse) -> Option<T>,
    ) -> Result<T, ClientError> {
        match (outcome.rendered, outcome.query) {
            (None, Some(query)) => self.query(query, take).await,
            (rendered, _) => rendered.and_then(take).ok_or_else(|| ClientError::Protocol("it has no result".into())),
        }
    }

    /// Deletes the account permanently: first its profile, then its posts, and last it hides the name, which nobody can take
    /// again. Returns the number of posts. After a failure it can be repeated; if it has begun, a gateway also finishes it.
    pub async fn delete_account(&self) -> Result<usize, ClientError> {
        // This also rejects an account that is suspended or deleted already.
        self.profile(None).await?;
        self.finish_deletion().await
    }

    /// Deletes what is left of the account. Each batch waits for its replicas, so replication keeps up.
    pub async fn finish_deletion(&self) -> Result<usize, ClientError> {
        let mut count = 0;
        loop {
            match self.perform(Action::DeleteAccount).await {
                Ok(outcome) if outcome.has_more => count += gaggle_base::convert::to_usize(outcome.deleted),
                // A job has finished it, or the response to the last batch was lost.
                Err(ClientError::Refused(error)) if error.code == ErrorCode::Suspended => return Ok(count),
                result => return result.map(|_| count),
            }
        }
    }
}
