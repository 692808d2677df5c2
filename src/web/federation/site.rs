//! A gateway that is ready to federate: its key, its rules and the URIs of its site.
//!
//! Bob's server fetches Ann's profile, and reaches any gateway, perhaps under another host name. The handler takes a [`Site`],
//! which exists only once the pinned URL, the key and the rules for domains are loaded, and builds every URI from that URL. If
//! this host does not know Ann and is cut off from most others, it responds with 503, because after a 404 Bob's server may
//! delete her.
//!
//! The invariant is that all gateways are one server to the outside: no URI follows a request's `Host`, and a host that knows
//! that it may lack something asks for a retry instead of denying it.

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use url::Url;

use crate::error::{ApiError, ApiResult};
use crate::former;
use crate::server::federation::{Federation, Identity, Loaded, Rules};
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_client::v2::federation_model::{AccountState, Object, Registration};
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::relay::Relay;
use gaggle_client::v2::{Client, PostId};
use gaggle_client::{Barrier, LocalStatus};
use gaggle_engine::jobs::Reach;
use gaggle_federation::signature::SigningKey;

/// How long a request waits for a site that has just turned federation on.
const READY_WAIT: Duration = Duration::from_secs(10);
/// A new account is published once every host knows it, or after this time, because a host may stay down for days.
const NAME_SETTLES: Duration = Duration::from_secs(3_600);

/// The state that one request or one round of a background task uses.
#[derive(Clone)]
pub struct Site {
    pub gateway: Arc<Gateway>,
    pub federation: Arc<Federation>,
    pub identity: Arc<Identity>,
    pub rules: Arc<Rules>,
    pub(super) relays: Arc<[Relay]>,
    /// Acts as the operators.
    pub client: Client,
}

/// The error after which other servers try again. They take most others as final.
pub(crate) fn unavailable(message: impl Into<String>) -> ApiError {
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, message)
}

/// The code of [`known_elsewhere`].
pub(super) const KNOWN_ELSEWHERE: &str = "known_elsewhere";

/// The 500 for one activity that must be sent again. After a 503, its server would hold back all its activities.
pub(super) fn known_elsewhere(what: &str) -> ApiError {
    let message = format!("This host does not know that {what}, but another one may. Try again later");
    ApiError::oauth(StatusCode::INTERNAL_SERVER_ERROR, KNOWN_ELSEWHERE, message)
}

/// Whether the same request may succeed later.
pub(crate) fn is_transient(error: &ApiError) -> bool {
    !error.is_client_error() || error.is_rate_limited()
}

/// Turns an error that a retry would get too into `None`.
pub fn unless_permanent<T>(result: ApiResult<T>) -> ApiResult<Option<T>> {
    match result {
        Err(error) if !is_transient(&error) => {
            tracing::debug!(error = error.message(), "something of another server is ignored");
            Ok(None)
        }
        result => result.map(Some),
    }
}

impl Site {
    /// `None` if federation is off or not ready yet.
    pub fn of(gateway: &Arc<Gateway>) -> Option<Self> {
        let federation = Arc::clone(gateway.federation.as_ref()?);
        let Loaded { identity, rules, relays } = federation.loaded()?;
        Some(Self { gateway: Arc::clone(gateway), federation, identity, rules, relays, client: gateway.client() })
    }

    /// [`Self::of`], after a short wait if federation has only just been turned on.
    pub async fn when_ready(gateway: &Arc<Gateway>) -> Option<Self> {
        if gateway.former.is_unfinished() {
            return None;
        }
        let _ = tokio::time::timeout(READY_WAIT, gateway.federation.as_ref()?.wait_until_loaded()).await;
        Self::of(gateway)
    }

    /// For requests of other servers. A gateway without the setting may only have missed it so far.
    pub async fn required(gateway: &Arc<Gateway>) -> ApiResult<Self> {
        Self::when_ready(gateway).await.ok_or_else(|| unavailable("This site does not federate at the moment"))
    }

    pub fn base(&self) -> &str {
        &self.identity.base
    }

    pub fn now(&self) -> Wall {
        self.client.cluster_time()
    }

    /// When other servers' caches have expired. The time is round, so that many causes lead to one job.
    pub(super) fn caches_expire(&self) -> Wall {
        Wall((self.now().0 + micros(limits::REMOTE_CACHE_AGE)).next_multiple_of(60_000_000))
    }

    pub fn is_local(&self, url: &Url) -> bool {
        gaggle_federation::same_origin(url, &self.identity.url)
    }

    /// Rejects a URL of a server that the site does not talk to.
    pub fn check(&self, url: &Url) -> ApiResult<()> {
        let message = || format!("This site does not federate with {}", url.origin().ascii_serialization());
        let is_allowed = !self.is_local(url) && self.federation.allows(&self.rules, url);
        if is_allowed { Ok(()) } else { Err(ApiError::new(StatusCode::FORBIDDEN, message())) }
    }

    /// Starts work that another server's request has caused but does not wait for. It is dropped if too much is running.
    pub(super) fn follow_up(&self, problem: &'static str, work: impl Future<Output = ApiResult<()>> + Send + 'static) {
        let Ok(slot) = Arc::clone(&self.federation.follow_ups).try_acquire_owned() else {
            return tracing::debug!(error = "too much is running", "{problem}");
        };
        let work = Box::pin(work);
        self.gateway.tasks.spawn(async move {
            work.await.unwrap_or_else(|error| tracing::debug!(error = error.message(), "{problem}"));
            drop(slot);
        });
    }

    pub(super) fn account_uri(&self, user: UserId) -> String {
        former::account_uri(self.base(), user)
    }

    /// The URL of an account's inbox, or of one of its collections.
    pub(super) fn collection(&self, user: UserId, name: &str) -> String {
        former::collection(user, name).unwrap_or_else(|| format!("{}/ap/{user}/{name}", self.base()))
    }

    /// The URI of the stamp with which a local account approves a quote.
    pub(super) async fn stamp_uri(&self, quoted_author: UserId, quote: &PostId) -> ApiResult<String> {
        let former = self.alias(Alias::Stamp.key(&quote.slug())).await?;
        Ok(former.unwrap_or_else(|| self.collection(quoted_author, &format!("quotes/{}", quote.slug()))))
    }

    /// The text of an alias of a former server.
    pub(super) async fn alias(&self, key: UserId) -> ApiResult<Option<String>> {
        Ok(self.gateway.former.alias(&self.client, key).await?)
    }

    /// The actor that signs the site's fetches.
    pub(super) fn server_actor(&self) -> String {
        self.identity.actor.uri.clone()
    }

    /// The key of that actor.
    pub(super) fn server_key(&self) -> ActorKey {
        ActorKey { id: self.identity.actor.key_id.clone(), key: Arc::clone(&self.identity.key) }
    }

    /// The key of the local actor with this URI.
    pub(super) async fn key_of(&self, actor: &str) -> ApiResult<ActorKey> {
        let user = Object::of_local_uri(self.base(), actor).and_then(Object::into_account);
        let Some(user) = user.filter(|_| actor != self.identity.actor.uri) else { return Ok(self.server_key()) };

        let id = former::account(user).map_or_else(|| format!("{actor}#main-key"), |account| account.key_id.clone());
        let own = self.gateway.former.key(&self.client, user).await?;
        Ok(ActorKey { id, key: own.unwrap_or_else(|| Arc::clone(&self.identity.key)) })
    }

    /// The headers that sign a request, perhaps with a further header.
    pub(super) fn sign(
        &self,
        ActorKey { id, key }: &ActorKey,
        method: &str,
        url: &Url,
        body: Option<&[u8]>,
        further: Option<(&'static str, String)>,
    ) -> ApiResult<axum::http::HeaderMap> {
        let now = self.now().0 / 1_000_000;
        let headers = gaggle_federation::signature::sign_with(key, id, method, url, body, now, further);
        let header = |(name, value): (&str, String)| {
            Ok((name.parse().map_err(ApiError::internal)?, value.parse().map_err(ApiError::internal)?))
        };
        headers.into_iter().map(header).collect()
    }

    /// The error for something that this host does not know: 404, unless it is cut off from most hosts, which may.
    pub(super) async fn not_found(&self) -> ApiError {
        let hosts = self.client.status().await.map(|status| status.hosts).unwrap_or_default();
        match Reach::of(hosts.iter().filter(|host| host.up).count(), hosts.len()) {
            Reach::Majority => ApiError::not_found(),
            Reach::Isolated => unavailable("This host cannot reach most other hosts. Try again later"),
        }
    }

    /// [`Self::not_found`] for a document that another server has requested. After a 404 it may drop its copy and its
    /// follows, so a suspect store responds with 503.
    pub(super) async fn no_document(&self) -> ApiError {
        match LocalStatus::get().may_be_suspect().await {
            true => unavailable("This site may lack some of its data. Try again later"),
            false => self.not_found().await,
        }
    }

    /// Waits at a barrier. Returns `false` if a host is down or lags.
    pub(super) async fn passes(&self, barrier: Barrier) -> ApiResult<bool> {
        Ok(self.client.wait_at(barrier).await?.is_complete())
    }

    /// Rejects a new account whose name a merge may still change. Other servers keep a handle for days.
    pub(super) async fn check_settled(&self, account: &AccountState) -> ApiResult<()> {
        let Registration(entry, at) = account.registration;
        let is_old = self.now().0.abs_diff(at.wall().0) > micros(NAME_SETTLES);
        if is_old || self.client.status().await?.hosts.iter().all(|host| host.vector.holds(entry)) {
            return Ok(());
        }
        Err(unavailable("This account is new, and not all hosts know it yet. Try again later"))
    }
}

/// The key with which a local actor signs.
pub(super) struct ActorKey {
    pub(super) id: String,
    pub(super) key: Arc<SigningKey>,
}
