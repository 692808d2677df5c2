//! Sends writes and commands, and records what the next invocation must know about them.

use std::sync::atomic::Ordering;

use super::{Acknowledged, Session};
use crate::failure::{Failure, Kind, Retry};
use gaggle_base::id::RequestId;
use gaggle_base::topology::AckLevel;
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::{Action, Operation, Outcome};
use gaggle_client::{ClientError, Written};

impl Session {
    /// Sends a command. It has no acknowledgement if it changed nothing.
    pub(crate) async fn perform(
        &self,
        retry: Retry,
        id: RequestId,
        action: Action,
        ack: Option<AckLevel>,
    ) -> Result<(Option<Acknowledged>, Outcome), Failure> {
        if !matches!(action, Action::MarkRead { .. }) {
            self.name_account();
        }
        let (written, outcome) = self.track(retry, &id, self.0.client.perform_as(id.clone(), action, ack)).await?;
        Ok((written.map(|written| self.acknowledged(written)), outcome))
    }

    /// Sends a command, and fails if its first operation changes nothing.
    pub(crate) async fn change(
        &self,
        retry: Retry,
        id: RequestId,
        action: Action,
        ack: Option<AckLevel>,
    ) -> Result<Acknowledged, Failure> {
        match self.perform(retry, id, action, ack).await? {
            (_, Outcome { unchanged: Some(error), .. }) => Err(error.into()),
            (written, _) => written.ok_or_else(|| Failure::failed("nothing was changed")),
        }
    }

    /// Performs an operator's writes with their entry in the audit log, and waits for every reachable host.
    pub(crate) async fn moderate(
        &self,
        retry: Retry,
        id: RequestId,
        event: Event,
        ops: Vec<Operation>,
    ) -> Result<Acknowledged, Failure> {
        self.change(retry, id, Action::Moderate(vec![event], ops), Some(AckLevel::All)).await
    }

    /// Prints the account and the cluster once, if [`Self::tell_source_at_write`] requested that.
    pub(super) fn name_account(&self) {
        if let Some(profile) = &self.0.profile
            && self.0.tells_source.swap(false, Ordering::Relaxed)
        {
            self.0.output.aside(&format!("{} at {}", profile.file.name, self.0.cluster));
        }
    }

    /// Awaits a write and tracks it as pending, so that an interruption or an unknown outcome can print how to retry
    /// it.
    pub(super) async fn track<T>(
        &self,
        retry: Retry,
        id: &RequestId,
        call: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, Failure> {
        self.pending(|pending| pending.insert(id.clone(), retry));
        let result = call.await.map_err(Failure::from);
        self.pending(|pending| pending.remove(id));
        result.map_err(
            |failure| if failure.kind == Kind::OutcomeUnknown { failure.retry_hint(retry, id) } else { failure },
        )
    }

    /// Saves the session token, before the acknowledgement is printed.
    pub(super) fn acknowledged(&self, written: Written) -> Acknowledged {
        let token = self.0.client.token();
        self.0.warn_if_unsaved(self.0.save_token());
        Acknowledged { date: written.accepted.hlc.wall(), written, token, hosts: self.0.hosts }
    }
}
