//! [`Client`]: a session, and the protocol in which it sends requests.

use std::ops::Deref;
use std::sync::Arc;

use tokio::time::Instant;

use crate::act::AppRequest;
use crate::attached::Attached;
use crate::error::ClientError;
use crate::handle;
use crate::options::ClientOptions;
use gaggle_base::id::PublicKey;
use gaggle_protocol::model::requests::query::Scope;
use gaggle_protocol::wire::client::{RequestBody, Response};

/// A session with the cluster, in the version 2 protocol. Clones share the session.
///
/// It dereferences to the [version 1 client](crate::Client) for everything that is the same in both: the session
/// token, notices, devices, lists of names and the cluster's status.
#[derive(Debug, Clone)]
pub struct Client {
    base: handle::Client,
    /// [`Scope::Unrestricted`] makes it send version 1 requests. That is how the version 1 client shares this code.
    pub(super) scope: Scope,
    /// Whether its queries ignore suspensions.
    pub(super) reads_own_data: bool,
}

impl From<handle::Client> for Client {
    fn from(base: handle::Client) -> Self {
        Self { base, scope: Scope::All, reads_own_data: false }
    }
}

impl Deref for Client {
    type Target = handle::Client;

    fn deref(&self) -> &handle::Client {
        &self.base
    }
}

impl handle::Client {
    /// This session with the model's types, but in the version 1 protocol.
    pub(crate) fn unrestricted(&self) -> Client {
        Client { base: self.clone(), scope: Scope::Unrestricted, reads_own_data: false }
    }

    /// Sends a version 2 request, or its version 1 form for [`Scope::Unrestricted`].
    pub(super) async fn call_in<T>(
        &self,
        scope: Scope,
        body: RequestBody,
        deadline: Instant,
        take: impl FnOnce(Response) -> Option<T>,
    ) -> Result<T, ClientError> {
        let body = if scope == Scope::All { Some(body) } else { body.into_v1() };
        self.call(
            body.ok_or_else(|| ClientError::Invalid("this needs the version 2 client".to_owned()))?,
            deadline,
            take,
        )
        .await
    }
}

impl Client {
    /// Connects to the cluster, and returns once it has assigned a server. It needs a tokio runtime.
    pub async fn connect(options: ClientOptions) -> Result<Self, ClientError> {
        handle::Client::connect(options).await.map(Self::from)
    }

    /// The same session, acting for another key that this program has authenticated. Only for processes of the cluster.
    #[must_use]
    pub fn on_behalf_of(&self, key: PublicKey) -> Self {
        Self { base: self.base.on_behalf_of(key), scope: self.scope, reads_own_data: false }
    }

    /// The same client, whose writes belong to this HTTP request, or to none.
    #[doc(hidden)]
    #[must_use]
    pub fn acting(mut self, act: Option<Arc<AppRequest>>) -> Self {
        self.base.act = act;
        self
    }

    /// The same client, which asks for the accounts of each page, and collects them there.
    #[doc(hidden)]
    #[must_use]
    pub fn collecting(mut self, attached: Option<Arc<Attached>>) -> Self {
        self.base.attached = attached;
        self
    }

    /// The same session with its own key, outside any HTTP request.
    #[doc(hidden)]
    #[must_use]
    pub fn as_process(&self) -> Self {
        Self { base: self.base.as_itself(), scope: self.scope, reads_own_data: false }.acting(None)
    }

    /// The same client, which reads only the user's own data, and reads it as if no account were suspended. Only for
    /// gateways, which must not share its results among users.
    #[doc(hidden)]
    #[must_use]
    pub fn for_own_data(self) -> Self {
        Self { reads_own_data: true, ..self }
    }

    /// The HTTP request that its writes belong to.
    #[doc(hidden)]
    pub fn act(&self) -> Option<&Arc<AppRequest>> {
        self.base.act.as_ref()
    }

    /// Ends the session. Reads in progress fail with [`ClientError::Closed`], and writes with [`ClientError::OutcomeUnknown`].
    pub async fn close(self) {
        self.base.close().await;
    }
}
