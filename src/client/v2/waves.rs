//! Decides on spam waves. Only operators and processes of the cluster may do that; `by` is the moderator, if there is one.

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, Value, key_of};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::admin::Event;
use gaggle_protocol::model::users::bulk::{BulkOrder, Measure};
use gaggle_protocol::model::users::wave::{Case, State, exception, subject};
use gaggle_protocol::reads;

/// The reason that suspended users read.
const REASON: &str = "Spam: this account took part in a wave of unsolicited posts.";

impl Client {
    /// Orders the suspension of a case's senders, unless that was done. Returns the bulk actions that have work to do.
    pub async fn suspend_wave(&self, case: &Case, by: Option<UserId>) -> Result<Vec<UserId>, ClientError> {
        if case.state == State::Suspended {
            return Ok(case.suspensions.clone());
        }
        let id = key_of(self.new_request_id().as_str());
        let senders = self.read(reads::waves::senders(case.id)).await?;
        let order =
            BulkOrder { measure: Measure::Suspend, by, text: REASON.to_owned(), subject: Some(subject(case.id)) };
        self.start_bulk(id, order, &senders).await?;
        Ok(vec![id])
    }

    /// Orders the undo of all its suspensions, and returns them.
    pub async fn restore_wave(&self, case: &Case, by: Option<UserId>) -> Result<Vec<UserId>, ClientError> {
        for id in &case.suspensions {
            self.undo_bulk(*id, by).await?;
        }
        Ok(case.suspensions.clone())
    }

    /// Leaves a sender out of a case, or with [`Value::Off`] includes it again. That lifts no suspension.
    pub async fn leave_out(
        &self,
        case: &Case,
        sender: UserId,
        value: Value,
        by: Option<UserId>,
    ) -> Result<(), ClientError> {
        let name = if value == Value::On { "exclude_from_wave" } else { "include_in_wave" };
        let event = Event { by, ..Event::new(name).account(sender).detail(case.id.0.to_string()) };
        let op = Operation::set(Collection::WaveDismissal, RecordKey::Id(exception(case.id, sender)), value);
        self.moderate(vec![event], vec![op]).await.map(drop)
    }

    /// Records that a case is not spam. A moderator's own client may do this too.
    pub async fn dismiss_wave(&self, case: &Case, by: Option<UserId>) -> Result<(), ClientError> {
        if !case.suspensions.is_empty() {
            let message = "senders of this wave are suspended: undo that first";
            return Err(Refusal::new(ErrorCode::BadRequest, message).into());
        }
        let event = Event { by, ..Event::new("dismiss_wave").detail(case.id.0.to_string()) };
        let op = Operation::set(Collection::WaveDismissal, RecordKey::Id(subject(case.id)), Value::On);
        self.moderate(vec![event], vec![op]).await.map(drop)
    }
}
