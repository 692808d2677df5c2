//! The calls with which gateways and operators' tools federate.

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::delivery::DeliveryRetry;
use gaggle_protocol::model::federation::{AccountState, Object, Outgoing, Received, ServerId, ServerStatus};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value, key_of};
use gaggle_protocol::model::remote::remote_key;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::response::PostView;
use gaggle_protocol::reads;

impl Client {
    /// The same session, acting for the remote account with this URI. Only for gateways.
    pub fn as_remote(&self, uri: &str) -> Self {
        self.on_behalf_of(remote_key(uri))
    }

    /// Stores an activity of the remote account that this client acts for.
    pub async fn receive(&self, received: Received) -> Result<(), ClientError> {
        self.perform(Action::Receive(received)).await.map(drop)
    }

    /// Queues an activity that corrects another server, although nothing has changed here.
    pub async fn queue_repair(&self, outgoing: &Outgoing) -> Result<(), ClientError> {
        let key = RecordKey::Id(outgoing.repair_key());
        self.write_all(vec![Operation::set(Collection::Outbox, key, Value::of(outgoing))]).await
    }

    /// Ends the pauses of the queues of these servers.
    pub async fn retry_deliveries(&self, servers: &[ServerId]) -> Result<(), ClientError> {
        let id = key_of(self.new_request_id().as_str());
        let write = |&server: &ServerId| {
            Operation::set(
                Collection::DeliveryRetry,
                RecordKey::Id(server.key()),
                Value::of(&DeliveryRetry { server, id }),
            )
        };
        self.write_in_batches(servers.iter().map(write).collect()).await
    }

    /// Retries the known server with this origin or domain, or else all that fail. Returns their origins.
    pub async fn retry_servers(&self, name: Option<&str>) -> Result<Vec<String>, ClientError> {
        let name = name.map(|name| name.trim().trim_end_matches('/').to_ascii_lowercase());
        let is_wanted = |status: &ServerStatus| match &name {
            Some(name) => {
                status.origin == *name || status.origin.split_once("://").is_some_and(|(_, domain)| domain == name)
            }
            None => status.failing_since.is_some() || status.queued > 0,
        };
        let all = self.values::<ServerStatus>().await?;
        let mut origins = Vec::from_iter(all.into_iter().filter(is_wanted).map(|status| status.origin));
        origins.sort();
        let servers = Vec::from_iter(origins.iter().map(|origin| ServerId::of(origin)));
        self.retry_deliveries(&servers).await.map(|()| origins)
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
