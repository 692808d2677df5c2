//! Calls for administration. Only operators and processes of the cluster may use them.

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::admin::Event;

impl Client {
    /// Performs writes together with their entries in the audit log, and waits for every reachable host. Returns whether
    /// they changed anything.
    pub async fn moderate(&self, events: Vec<Event>, ops: Vec<Operation>) -> Result<bool, ClientError> {
        match self.perform_as(self.new_request_id(), Action::Moderate(events, ops), Some(AckLevel::All)).await {
            Err(ClientError::Refused(error)) if error.code.is_no_change() => Ok(false),
            result => result.map(|_| true),
        }
    }
}
