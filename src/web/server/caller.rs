//! Extractors that authenticate a request, apply its rate limits, and give it a client that acts as its sender.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, StatusCode};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::one_call::OneCall;
use crate::entities::account::Accounts;
use crate::entities::status;
use crate::error::{ApiError, ApiResult};
use crate::ids;
use crate::locale::Locale;
use crate::server::app_request::Exchange;
use crate::server::app_tokens::AppToken;
use crate::server::bearer::explicit_token;
use crate::server::browser::{cookie, is_cross_origin, is_loopback, is_same_origin};
use crate::server::caches::status_cache::StatusJson;
use crate::server::quotas::rate_limits::{LoginMark, Principal, address, exact_address};
use crate::server::state::Gateway;
use crate::token::Token;
use gaggle_base::id::UserId;
use gaggle_base::topology::Readers;
use gaggle_client::attached::Attached;
use gaggle_client::v2::SitePictures;
use gaggle_client::v2::admin_model::HIDE_TIMELINES;
use gaggle_client::v2::strike::StrikeView;
use gaggle_client::v2::{Client, PostView, Profile, reads};
use gaggle_client::{Place, random_bytes, token_key};

/// The header in which the web UI names the account that it is showing: an account id, or [`NOBODY`].
const ACCOUNT: &str = "x-account";
const NOBODY: &str = "nobody";

/// What a route requires of a user's token. A route without this extension needs `read`, or `write` for an unsafe method.
#[derive(Debug, Clone, Copy)]
pub enum Access {
    /// One of these scopes, which are separated by spaces.
    Scope(&'static str),
    /// Nothing, but a token without this scope reads as an anonymous client.
    Public(&'static str),
}

/// The sender of a request: a user if it has an access token, otherwise an anonymous client.
#[derive(Clone)]
pub struct Caller {
    pub gateway: Arc<Gateway>,
    /// The base URL of the request, such as `https://social.example`.
    pub base: Arc<str>,
    /// Acts as the sender, so the cluster decides what the sender may see and do.
    pub client: Client,
    pub token: Option<Token>,
    /// Whose rate limits the request counts against.
    pub principal: Principal,
    me: Option<Arc<Profile>>,
    /// The accounts that have come with the responses to its client.
    attached: Option<Arc<Attached>>,
    _permits: Option<Arc<Permits>>,
}

/// A [`Caller`] who is logged in. Anonymous clients get 401.
pub struct User(pub Caller);

/// A [`Caller`], or the browser of a suspended user, whose client reads only that user's own data and cannot write.
pub struct Member {
    pub caller: Caller,
    pub is_suspended: bool,
}

/// What a request holds until its response is ready.
struct Permits {
    _in_flight: Place<Principal>,
    _read: Option<OwnedSemaphorePermit>,
}

/// The sender of a request that needs no authentication, such as a login. It is rate limited by address.
pub struct Visitor {
    pub gateway: Arc<Gateway>,
    pub base: Arc<str>,
    /// The address for rate limits, which for IPv6 is a network.
    pub addr: IpAddr,
    /// The exact address.
    pub ip: IpAddr,
    pub method: Method,
    pub headers: HeaderMap,
    /// The access token that the client sent, which has not been checked. A cookie does not count.
    pub bearer: Option<String>,
    _in_flight: Place<Principal>,
}

impl Visitor {
    /// The language of its pages.
    pub fn locale(&self) -> Locale {
        super::browser::locale(&self.headers)
    }
}

impl FromRequestParts<Arc<Gateway>> for Visitor {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, gateway: &Arc<Gateway>) -> ApiResult<Self> {
        let base = gateway.base(&parts.headers)?;
        let addr = address(&parts.extensions, &parts.headers, &gateway.topology.web);
        let _in_flight = gateway.rate_limits.begin(Principal::Address(addr))?;
        let method = parts.method.clone();
        let headers = parts.headers.clone();
        let bearer = gateway.present_token(explicit_token(parts).filter(|token| !token.is_empty()), addr).await?;
        let ip = exact_address(&parts.extensions, &parts.headers, &gateway.topology.web);
        Ok(Self { gateway: Arc::clone(gateway), base, addr, ip, method, headers, bearer, _in_flight })
    }
}

impl FromRequestParts<Arc<Gateway>> for User {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, gateway: &Arc<Gateway>) -> ApiResult<Self> {
        let caller = Caller::from_request_parts(parts, gateway).await?;
        caller.user()?;
        Ok(Self(caller))
    }
}

impl FromRequestParts<Arc<Gateway>> for Member {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, gateway: &Arc<Gateway>) -> ApiResult<Self> {
        let error = match Caller::from_request_parts(parts, gateway).await {
            Ok(caller) => return Ok(Self { caller, is_suspended: false }),
            Err(error) => error,
        };
        let base = gateway.base(&parts.headers)?;
        let token = find_token(parts, &base).and_then(|text| Token::parse(&text));
        let Some(token) = token.filter(|_| error.is_forbidden()) else { return Err(error) };
        let caller = Caller::of_suspended(gateway, base, token).await?.ok_or(error)?;
        caller.check_shown(&parts.headers)?;
        let place = gateway.rate_limits.begin(caller.principal)?;
        Ok(Self { caller: caller.with_permits(place, &parts.method).await, is_suspended: true })
    }
}

impl FromRequestParts<Arc<Gateway>> for Caller {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, gateway: &Arc<Gateway>) -> ApiResult<Self> {
        let base = gateway.base(&parts.headers)?;
        let addr = address(&parts.extensions, &parts.headers, &gateway.topology.web);
        let anonymous = Principal::Address(addr);
        let token = match gateway.present_token(find_token(parts, &base), addr).await? {
            None => None,
            Some(text) => match AppToken::parse(&text) {
                // An app's own token belongs to no user.
                Some(token) => Box::pin(token.authenticate(gateway, addr)).await.map(|()| None)?,
                None => Some(Token::parse(&text).ok_or_else(|| gateway.reject_token(addr))?),
            },
        };
        let no_anonymous = why_not_anonymous(gateway, &parts.headers, &base);
        let by_method = Access::Scope(if parts.method.is_safe() { "read" } else { "write" });
        let token = match (token, parts.extensions.get::<Access>().copied().unwrap_or(by_method)) {
            (Some(token), Access::Public(scope)) if !token.scopes.allows(scope) && no_anonymous.is_none() => None,
            (Some(token), Access::Public(scopes) | Access::Scope(scopes)) => {
                check_scope(&token, scopes)?;
                Some(token)
            }
            (None, _) => None,
        };
        let one_call = parts.extensions.get::<Arc<OneCall>>();
        let Some(token) = token else {
            let place = gateway.rate_limits.begin(anonymous)?;
            if let Some(message) = no_anonymous {
                return Err(ApiError::new(StatusCode::UNAUTHORIZED, message));
            }
            let caller = Self::nobody(gateway, base, addr).collecting(one_call);
            return Ok(caller.with_permits(place, &parts.method).await);
        };
        // Until the cluster has identified the user, the lookup counts against the address.
        let lookup = gateway.rate_limits.in_flight(anonymous)?;
        let exchange = parts.extensions.get::<Arc<Exchange>>();
        exchange.iter().for_each(|exchange| exchange.join_queue(gateway, &token));
        let key = token.key();
        let caller = match one_call.and_then(|call| call.presume(gateway, &token, &key)) {
            Some(user) => Ok(Self::of_user(Arc::clone(gateway), base, gateway.client().on_behalf_of(key), token, user)),
            None => Box::pin(Self::authenticate(Arc::clone(gateway), base, token, addr)).await,
        };
        drop(lookup);
        let mut caller = caller?;
        let place = gateway.rate_limits.begin(caller.principal)?;
        if let Some(login) = parts.extensions.get::<LoginMark>() {
            login.set();
        }
        caller.check_shown(&parts.headers)?;
        if let Some((exchange, token)) = exchange.zip(caller.token.as_ref()) {
            caller.client = exchange.client_for(caller.user()?, token, caller.client.clone()).await?;
        }
        Ok(caller.collecting(one_call).with_permits(place, &parts.method).await)
    }
}

impl Caller {
    fn of_user(gateway: Arc<Gateway>, base: Arc<str>, client: Client, token: Token, user: UserId) -> Self {
        let principal = if token.is_session() { Principal::Browsers(user) } else { Principal::Apps(user) };
        Self { gateway, base, client, token: Some(token), principal, me: None, attached: None, _permits: None }
    }

    fn collecting(self, one_call: Option<&Arc<OneCall>>) -> Self {
        let attached = one_call.and_then(|call| call.collector(&self.gateway));
        Self { client: self.client.collecting(attached.clone()), attached, ..self }
    }

    fn nobody(gateway: &Arc<Gateway>, base: Arc<str>, addr: IpAddr) -> Self {
        // The gateway's own identity is an operator, so anonymous clients get an unregistered key instead. One key per
        // address gives each its own limits on streams and searches.
        let client = gateway.client().on_behalf_of(token_key(&format!("nobody at {addr}")));
        let gateway = Arc::clone(gateway);
        let principal = Principal::Address(addr);
        Self { gateway, base, client, token: None, principal, me: None, attached: None, _permits: None }
    }

    /// A visitor as an anonymous reader, whatever credentials it has sent. Where those may not read, nothing is found.
    pub(crate) fn anonymous(Visitor { gateway, base, addr, headers, .. }: &Visitor) -> ApiResult<Self> {
        match why_not_anonymous(gateway, headers, base) {
            None => Ok(Self::nobody(gateway, Arc::clone(base), *addr)),
            Some(_) => Err(ApiError::not_found()),
        }
    }

    /// Waits until the request may run. Writes are not queued, because they spend most of their time waiting for replication.
    async fn with_permits(self, _in_flight: Place<Principal>, method: &Method) -> Self {
        let _read = if method.is_safe() { self.gateway.rate_limits.read_permit(self.principal).await } else { None };
        Self { _permits: Some(Arc::new(Permits { _in_flight, _read })), ..self }
    }

    /// Releases the request's permits and its act, for work that outlives the request and has its own limits, such as a
    /// stream or an import.
    pub fn detached(self) -> Self {
        Self { _permits: None, client: self.client.acting(None), ..self }
    }

    /// Random bytes for something that the request creates. A retry with the same `Idempotency-Key` gets the same.
    pub fn random(&self) -> ApiResult<[u8; 32]> {
        self.client.act().and_then(|act| act.draw()).map_or_else(|| random_bytes().map_err(ApiError::internal), Ok)
    }

    /// Authenticates a token that a client has sent. An unknown token counts against the address.
    pub async fn authenticate(gateway: Arc<Gateway>, base: Arc<str>, token: Token, addr: IpAddr) -> ApiResult<Self> {
        let lookup = || {
            let found = Self::of_token(Arc::clone(&gateway), Arc::clone(&base), token.clone());
            async { found.await.map(Some).or_else(|error| if error.is_unauthorized() { Ok(None) } else { Err(error) }) }
        };
        match lookup().await? {
            Some(caller) => Ok(caller),
            None => Box::pin(gateway.await_token(Some(token.key()), addr, lookup)).await,
        }
    }

    /// The owner of a token.
    pub(crate) async fn of_token(gateway: Arc<Gateway>, base: Arc<str>, token: Token) -> ApiResult<Self> {
        let client = gateway.client().on_behalf_of(token.key());
        let me = gateway.token_owner(&client, &token).await?;
        let caller = Self::of_user(gateway, base, client, token, me.user);
        Ok(Self { me: Some(me), ..caller })
    }

    /// The owner of a browser's token, if that account is suspended. No cache learns of it.
    pub(crate) async fn of_suspended(gateway: &Arc<Gateway>, base: Arc<str>, token: Token) -> ApiResult<Option<Self>> {
        if !token.is_session() {
            return Ok(None);
        }
        let client = gateway.client().on_behalf_of(token.key()).for_own_data();
        let strikes = match client.read(reads::standing::strikes()).await.map_err(ApiError::from) {
            Err(error) if error.rejects_token() => return Ok(None),
            strikes => strikes?,
        };
        if !strikes.iter().any(StrikeView::suspends) {
            return Ok(None);
        }
        let gateway = Arc::clone(gateway);
        let me = Arc::new(client.profile(None).await?);
        let caller = Self::of_user(gateway, base, client, token, me.user);
        Ok(Some(Self { me: Some(me), ..caller }))
    }

    /// Rejects a request that needs a higher cluster version than the present one.
    pub async fn require(&self, capability: u16) -> ApiResult<()> {
        if self.client.supports(capability).await? {
            return Ok(());
        }
        Err(ApiError::unprocessable("This site is being upgraded. Try again when that has finished"))
    }

    /// The tabs of a browser share one cookie, and a tab may still show the previous user.
    fn check_shown(&self, headers: &HeaderMap) -> ApiResult<()> {
        let shown = headers.get(ACCOUNT).and_then(|id| id.to_str().ok()).filter(|id| !id.is_empty());
        if shown.is_some_and(|id| !self.user().is_ok_and(|user| ids::of_user(user) == id)) {
            return Err(ApiError::new(StatusCode::CONFLICT, "Another user has logged in with this browser"));
        }
        Ok(())
    }

    /// The user's id. Fails with 401 for an anonymous client.
    pub fn user(&self) -> ApiResult<UserId> {
        let (Principal::Apps(user) | Principal::Browsers(user)) = self.principal else {
            return Err(ApiError::unauthenticated());
        };
        Ok(user)
    }

    /// Looks the token up, which a route that is served [in one call](super::one_call) may not have done.
    pub async fn with_profile(mut self) -> ApiResult<Self> {
        if let Some(token) = self.token.as_ref().filter(|_| self.me.is_none()) {
            self.me = Some(Box::pin(self.gateway.token_owner(&self.client, token)).await?);
        }
        Ok(self)
    }

    /// The user's profile, up to a second old. Fails with 401 for an anonymous client, and before [`Self::with_profile`].
    pub fn me(&self) -> ApiResult<&Profile> {
        self.me.as_deref().ok_or_else(ApiError::unauthenticated)
    }

    /// Rejects an anonymous client of a site that keeps its public and hashtag timelines from those.
    pub async fn check_timelines(&self) -> ApiResult<()> {
        if self.token.is_none() && self.gateway.info().await.get(HIDE_TIMELINES).is_some() {
            return Err(ApiError::unauthenticated());
        }
        Ok(())
    }

    /// The base URL for the links in e-mails to other users.
    pub fn public_base(&self) -> &str {
        self.gateway.topology.web.url.as_deref().unwrap_or(&self.base)
    }

    /// Fails if the caller has a token without this scope.
    pub fn check_scope(&self, scope: &str) -> ApiResult<()> {
        self.token.as_ref().map_or(Ok(()), |token| check_scope(token, scope))
    }

    /// Requires `read:statuses` for a restricted post. A write whose response contains the post calls this first, because
    /// otherwise a token that may only write could read direct messages.
    pub fn check_read_scope(&self, post: &PostView) -> ApiResult<()> {
        if post.visibility().is_restricted() { self.check_scope("read:statuses") } else { Ok(()) }
    }

    /// Moves the accounts that have come with pages into the gateway's cache. Returns the site's pictures, which they show.
    async fn cache_attached(&self) -> ApiResult<Arc<SitePictures>> {
        let site = self.gateway.site().await;
        if let Some(attached) = &self.attached {
            self.gateway.accounts.renew(&self.base, &site, attached.take_profiles())?;
        }
        Ok(site)
    }

    /// Looks up accounts by name.
    pub async fn accounts(&self, names: BTreeSet<String>) -> ApiResult<Accounts> {
        self.gateway.accounts.find(&self.client, &self.base, &self.cache_attached().await?, names).await
    }

    /// The serialized statuses of posts that the cluster has returned to this caller, in order.
    pub async fn statuses(&self, posts: &[PostView]) -> ApiResult<Vec<StatusJson>> {
        Ok(self.statuses_with(posts, BTreeSet::new()).await?.0.into_iter().flatten().collect())
    }

    /// The status of each post, unless its author is unknown, and at least the accounts with these names.
    pub async fn statuses_with(
        &self,
        posts: &[PostView],
        mut names: BTreeSet<String>,
    ) -> ApiResult<(Vec<Option<StatusJson>>, Accounts)> {
        let gateway = &self.gateway;
        let site = self.cache_attached().await?;
        let now = Instant::now();
        let lookup = |post: &PostView| {
            gateway.statuses.get(post, |account| gateway.accounts.is_current(account, &self.base, &site, now))
        };
        let cached = Vec::from_iter(posts.iter().map(lookup));
        names.append(&mut status::names(
            posts.iter().zip(&cached).filter(|(_, json)| json.is_none()).map(|(post, _)| post),
        ));
        let accounts = gateway.accounts.find(&self.client, &self.base, &site, names).await?;
        // A status is valid again if its accounts had only expired, or if the page has its post twice.
        let status = |(post, json): (&PostView, Option<StatusJson>)| match json.or_else(|| lookup(post)) {
            None => gateway.statuses.render(post, &accounts, &self.base),
            json => Ok(json),
        };
        Ok((posts.iter().zip(cached).map(status).collect::<ApiResult<_>>()?, accounts))
    }
}

/// Fails unless a token has one of these scopes.
fn check_scope(token: &Token, scopes: &str) -> ApiResult<()> {
    let is_allowed = scopes.split(' ').any(|scope| token.scopes.allows(scope));
    is_allowed.then_some(()).ok_or_else(|| ApiError::outside_scopes(scopes))
}

/// The reason why this request is not served without a token, if it is not.
fn why_not_anonymous(gateway: &Gateway, headers: &HeaderMap, base: &str) -> Option<&'static str> {
    if is_loopback(base) && is_cross_origin(headers, base) {
        return Some("Cross-origin requests to a loopback address need an access token");
    }
    (gateway.topology.readers == Readers::People).then_some("This method requires an authenticated user")
}

fn find_token(parts: &Parts, base: &str) -> Option<String> {
    if let Some(token) = explicit_token(parts) {
        return Some(token).filter(|token| !token.is_empty());
    }
    // The cookie may belong to a suspended user. The web UI then reads as an anonymous client.
    let is_nobody = parts.headers.get(ACCOUNT).is_some_and(|id| id == NOBODY);
    cookie(&parts.headers, base).filter(|_| !is_nobody && is_same_origin(&parts.method, &parts.headers, base))
}
