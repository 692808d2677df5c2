//! Calls for administration. Only operators and processes of the cluster may use them.

use minicbor::Decode;

use super::handle::Client;
use crate::client::error::ClientError;
use crate::social::model::admin::Event;
use crate::social::model::command::Action;
use crate::social::model::operation::Operation;
use crate::social::model::query::{AdminQuery, Query};
use crate::social::model::record::Value;
use crate::social::model::response::{PostView, QueryResponse};
use crate::topology::AckLevel;

impl Client {
    /// Sends a query. `T` is the type of its response.
    pub(crate) async fn admin_query<T: for<'a> Decode<'a, ()>>(&self, query: AdminQuery) -> Result<T, ClientError> {
        let take = |response| if let QueryResponse::Value(value) = response { value.get() } else { None };
        self.query(Query::Admin(query), take).await
    }

    /// Performs writes together with their entries in the audit log, and waits for every reachable host. Returns whether
    /// they changed anything.
    pub(crate) async fn moderate(&self, events: Vec<Event>, ops: Vec<Operation>) -> Result<bool, ClientError> {
        match self.perform_as(self.new_request_id(), Action::Moderate(events, ops), Some(AckLevel::All)).await {
            Err(ClientError::Refused(error)) if error.code.is_no_change() => Ok(false),
            result => result.map(|_| true),
        }
    }
}

impl Event {
    /// The entry for writing a value to a post's removal. Every moderator reads the log, so it names no restricted post.
    pub(crate) fn of_removal(value: &Value, post: Option<&PostView>) -> Self {
        let event = Self::new(if *value == Value::Off { "restore_post" } else { "remove_post" });
        match post.filter(|post| !post.visibility().is_restricted()) {
            Some(post) => event.account(post.details.user).detail(post.details.created.0.to_string()),
            None => event,
        }
    }
}
