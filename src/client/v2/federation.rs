//! The calls with which gateways and operators' tools federate.

use minicbor::Decode;

use super::handle::Client;
use crate::error::ClientError;
use gaggle_base::id::UserId;
use gaggle_protocol::model::command::Action;
use gaggle_protocol::model::federation::{AccountState, FederationQuery, Object, Received};
use gaggle_protocol::model::post::PostId;
use gaggle_protocol::model::query::Query;
use gaggle_protocol::model::remote::remote_key;
use gaggle_protocol::model::response::{PostView, QueryResponse};

#[doc(hidden)]
impl Client {
    /// The same session, acting for the remote account with this URI. Only for gateways.
    pub fn as_remote(&self, uri: &str) -> Self {
        self.on_behalf_of(remote_key(uri))
    }

    /// Stores an activity of the remote account that this client acts for.
    pub async fn receive(&self, received: Received) -> Result<(), ClientError> {
        self.perform(Action::Receive(received)).await.map(drop)
    }

    /// Sends a query whose response is a value of type `T`.
    pub async fn federation<T: for<'a> Decode<'a, ()>>(&self, query: FederationQuery) -> Result<T, ClientError> {
        let take = |response| if let QueryResponse::Value(value) = response { value.get() } else { None };
        self.query(Query::Federation(query), take).await
    }

    /// What a URI names, if that is stored.
    pub async fn lookup_uri(&self, uri: &str) -> Result<Option<Object>, ClientError> {
        let mut found: Vec<Option<Object>> = self.federation(FederationQuery::Lookup(vec![uri.to_owned()])).await?;
        Ok(found.pop().flatten())
    }

    /// The URI of an account or a federated post.
    pub async fn uri_of(&self, object: Object) -> Result<Option<String>, ClientError> {
        let mut found: Vec<Option<String>> = self.federation(FederationQuery::Uris(vec![object])).await?;
        Ok(found.pop().flatten())
    }

    /// A local or remote account, even if it is suspended.
    pub async fn account_state(&self, user: UserId) -> Result<Option<AccountState>, ClientError> {
        self.federation(FederationQuery::Account(user)).await
    }

    /// A federated post, if `reader` may read it.
    pub async fn federated_post(&self, reader: UserId, post: PostId) -> Result<Option<PostView>, ClientError> {
        let take = |response| if let QueryResponse::Posts { posts, .. } = response { Some(posts) } else { None };
        Ok(self.query(Query::Federation(FederationQuery::Post(reader, post)), take).await?.pop())
    }
}
