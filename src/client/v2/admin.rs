//! Calls for administration. Only operators and processes of the cluster may use them.

use minicbor::Decode;

use super::handle::Client;
use crate::client::error::ClientError;
use crate::error::ErrorCode;
use crate::id::{RequestId, UserId};
use crate::social::model::admin::{Event, Role};
use crate::social::model::collection::Collection;
use crate::social::model::operation::Operation;
use crate::social::model::query::{AdminQuery, Query};
use crate::social::model::record::{RecordKey, Value, key_of};
use crate::social::model::response::{PostView, QueryResponse};
use crate::topology::AckLevel;

impl Client {
    /// Sends a query. `T` is the type of its response.
    pub(crate) async fn admin_query<T: for<'a> Decode<'a, ()>>(&self, query: AdminQuery) -> Result<T, ClientError> {
        let take = |response| if let QueryResponse::Value(value) = response { value.get() } else { None };
        self.query(Query::Admin(query), take).await
    }

    /// Adds an entry to the audit log, and returns its key. A request has one entry, however often it is repeated.
    pub(crate) async fn log_event(&self, request: &RequestId, event: &Event) -> Result<RecordKey<String>, ClientError> {
        let key = RecordKey::Id(key_of(request.as_str()));
        self.write(Operation::set(Collection::AuditLog, key.clone(), Value::of(event))).await?;
        Ok(key)
    }

    /// Performs a write with an entry in the audit log, and waits for every reachable host. Returns whether it changed
    /// anything.
    ///
    /// The entry comes first, and is withdrawn if the write is rejected. A crash in between can leave an entry without its
    /// action, but never an action without its entry.
    pub(crate) async fn write_logged(&self, event: &Event, op: Operation) -> Result<bool, ClientError> {
        let key = self.log_event(&self.new_request_id(), event).await?;
        let error = match self.write(op).ack(AckLevel::All).await {
            Err(ClientError::Refused(error)) => error,
            result => return result.map(|_| true),
        };
        self.write(Operation::set(Collection::AuditLog, key, Value::Off)).await?;
        let is_done = matches!(error.code, ErrorCode::AlreadyJoined | ErrorCode::NotJoined);
        if is_done { Ok(false) } else { Err(ClientError::Refused(error)) }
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

impl Role {
    /// The entry of the audit log and the write that give an account a role, or revoke its role.
    pub(crate) fn change(user: UserId, role: Option<Self>) -> (Event, Operation) {
        let (event, value) = match role {
            Some(role) => (Event::new("grant_role").detail(role.name()), Value::of(&role)),
            None => (Event::new("revoke_role"), Value::Off),
        };
        (event.account(user), Operation::set_account(Collection::Role, format!("~{user}"), value))
    }
}
