//! The calls with which gateways and operators' tools federate.

use super::handle::Client;
use crate::error::ClientError;
use gaggle_base::id::UserId;
use gaggle_protocol::model::federation::{AccountState, Object, Received};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::remote::remote_key;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::response::PostView;
use gaggle_protocol::reads;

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

    /// What a URI names, if that is stored.
    pub async fn lookup_uri(&self, uri: &str) -> Result<Option<Object>, ClientError> {
        let mut found = self.read(reads::federation::lookup(vec![uri.to_owned()])).await?;
        Ok(found.pop().flatten())
    }

    /// The URI of an account or a federated post.
    pub async fn uri_of(&self, object: Object) -> Result<Option<String>, ClientError> {
        let mut found = self.read(reads::federation::uris(vec![object])).await?;
        Ok(found.pop().flatten())
    }

    /// A local or remote account, even if it is suspended.
    pub async fn account_state(&self, user: UserId) -> Result<Option<AccountState>, ClientError> {
        self.read(reads::federation::account(user)).await
    }

    /// A federated post, if `reader` may read it.
    pub async fn federated_post(&self, reader: UserId, post: PostId) -> Result<Option<PostView>, ClientError> {
        self.read(reads::federation::post(reader, post)).await
    }
}
