//! Invites, sign-ups that await approval, and the protection of accounts.

use minicbor::Decode;

use super::handle::Client;
use crate::error::ClientError;
use gaggle_base::id::UserId;
use gaggle_protocol::model::access::{Mailbox, OpenInvite, Security, SignUp};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::query::Query;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::response::QueryResponse;

impl Client {
    /// The value that a query of version 7 returns. An older server has none.
    async fn access_value(&self, query: Query) -> Result<Value, ClientError> {
        let take = |response| if let QueryResponse::Value(value) = response { Some(value) } else { None };
        match self.query(query, take).await {
            Err(ClientError::Refused(error)) if error.code.may_need_upgrade() => Ok(Value::Off),
            value => value,
        }
    }

    async fn access<T: Default + for<'a> Decode<'a, ()>>(&self, query: Query) -> Result<T, ClientError> {
        Ok(self.access_value(query).await?.get().unwrap_or_default())
    }

    /// What protects the caller's account besides its password.
    #[doc(hidden)]
    pub async fn security(&self) -> Result<Security, ClientError> {
        self.access(Query::Security).await
    }

    /// The invites that can still be used, the newest first. Only for operators.
    #[doc(hidden)]
    pub async fn open_invites(&self) -> Result<Vec<OpenInvite>, ClientError> {
        self.access(Query::Invites(self.cluster_time())).await
    }

    /// The accounts with a confirmed e-mail address that have this name or address. Only for operators.
    #[doc(hidden)]
    pub async fn mailboxes(&self, name_or_address: String) -> Result<Vec<Mailbox>, ClientError> {
        self.access(Query::Mailboxes(name_or_address)).await
    }

    /// Whether sign-ups without an invite await approval. Only for operators.
    #[doc(hidden)]
    pub async fn is_approval_required(&self) -> Result<bool, ClientError> {
        Ok(self.access_value(Query::Record(Collection::SignUpApproval, RecordKey::Own)).await? == Value::On)
    }

    /// The sign-up that would become this account. Only for operators.
    #[doc(hidden)]
    pub async fn pending_sign_up(&self, user: UserId) -> Result<Option<SignUp>, ClientError> {
        Ok(self.access_value(Query::Record(Collection::SignUp, RecordKey::Id(user))).await?.get())
    }
}
