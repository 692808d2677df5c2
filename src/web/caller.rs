//! Who asks, and how the cluster is asked for him.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use serde_json::Value;
use tokio::sync::OwnedSemaphorePermit;

use crate::client::{Client, Place, Profile, ShownPost, token_key};
use crate::topology::Readers;
use crate::web::budgets::{Payer, address};
use crate::web::door::Door;
use crate::web::entities;
use crate::web::error::{ApiError, ApiResult};
use crate::web::ids;
use crate::web::oauth::app_of_token;
use crate::web::people::Found;
use crate::web::tokens::Token;

/// The cookie of the browser's session: an access token.
const COOKIE: &str = "gaggle";
/// Whom the page shows: the id of the account in whose name it asks, or nobody.
const ACCOUNT: &str = "x-account";
const NOBODY: &str = "nobody";

/// A request's sender: a person if it has an access token, else anybody.
#[derive(Clone)]
pub(super) struct Caller {
    pub(super) door: Arc<Door>,
    /// How the service was called: `https://social.example`.
    pub(super) base: Arc<str>,
    /// Asks in the person's name.
    pub(super) client: Client,
    pub(super) token: Option<Token>,
    /// Whose budget the request is taken from.
    pub(super) payer: Payer,
    me: Option<Arc<Profile>>,
    _share: Option<Arc<Share>>,
}

/// What a request holds until it is answered.
struct Share {
    _place: Place<Payer>,
    _turn: Option<OwnedSemaphorePermit>,
}

/// Somebody who is not let in yet.
pub(super) struct Visitor {
    pub(super) door: Arc<Door>,
    pub(super) base: Arc<str>,
    pub(super) addr: IpAddr,
    pub(super) method: Method,
    pub(super) headers: HeaderMap,
    _place: Place<Payer>,
}

impl FromRequestParts<Arc<Door>> for Visitor {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, door: &Arc<Door>) -> ApiResult<Self> {
        let base = door.base(&parts.headers)?;
        let addr = address(&parts.extensions, &parts.headers, &door.topology.web);
        let _place = door.budgets.begin(Payer::Address(addr))?;
        let (method, headers) = (parts.method.clone(), parts.headers.clone());
        Ok(Self { door: Arc::clone(door), base, addr, method, headers, _place })
    }
}

impl FromRequestParts<Arc<Door>> for Caller {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, door: &Arc<Door>) -> ApiResult<Self> {
        let base = door.base(&parts.headers)?;
        let addr = address(&parts.extensions, &parts.headers, &door.topology.web);
        let stranger = Payer::Address(addr);
        let token = match find_token(parts, &base) {
            None => None,
            // An app's own token: nobody has logged in with it.
            Some(text) if app_of_token(&text).is_some() => None,
            Some(text) => Some(Token::parse(&text).ok_or_else(|| door.refuse_token(addr))?),
        };
        let Some(token) = token else {
            let place = door.budgets.begin(stranger)?;
            if is_loopback(&base) && is_from_elsewhere(&parts.headers, &base) {
                let message = "pages of other services need a token to read what is on this machine";
                return Err(ApiError::new(StatusCode::UNAUTHORIZED, message));
            }
            if door.topology.readers == Readers::People {
                return Err(ApiError::new(StatusCode::UNAUTHORIZED, "This method requires an authenticated user"));
            }
            // The door's own name is that of operators. Each address is somebody, with feeds and searches of its own.
            let nobody = token_key(&format!("nobody at {addr}"));
            let client = door.client().on_behalf_of(nobody);
            let caller =
                Self { door: Arc::clone(door), base, client, token: None, payer: stranger, me: None, _share: None };
            return Ok(caller.in_turn(place, &parts.method).await);
        };
        let is_allowed = match parts.uri.path() {
            // An app may always ask whose token it has.
            "/api/v1/accounts/verify_credentials" => true,
            _ if parts.method.is_safe() => token.scopes.read,
            _ => token.scopes.write,
        };
        if !is_allowed {
            return Err(ApiError::new(StatusCode::FORBIDDEN, "This action is outside the authorized scopes"));
        }
        // Nobody knows yet whose request it is, and the cluster is asked.
        let looking = door.budgets.place(stranger)?;
        let caller = Self::of_shown_token(Arc::clone(door), base, token, addr).await;
        drop(looking);
        let caller = caller?;
        let place = door.budgets.begin(caller.payer)?;
        // The tabs of a browser share its cookie, and one may still show who was logged in before.
        let shown = parts.headers.get(ACCOUNT).and_then(|id| id.to_str().ok()).filter(|id| !id.is_empty());
        if shown.is_some_and(|id| caller.me.as_ref().is_none_or(|me| ids::of_person(me.user) != id)) {
            return Err(ApiError::new(StatusCode::CONFLICT, "somebody else has logged in here"));
        }
        Ok(caller.in_turn(place, &parts.method).await)
    }
}

impl Caller {
    /// The same when the request may be worked on. Writes take no turns: they mostly wait, for their copies.
    async fn in_turn(self, _place: Place<Payer>, method: &Method) -> Self {
        let _turn = if method.is_safe() { self.door.budgets.turn(self.payer).await } else { None };
        Self { _share: Some(Arc::new(Share { _place, _turn })), ..self }
    }

    /// The same once the request was answered: what goes on, such as a stream, has places of its own.
    pub(super) fn answered(self) -> Self {
        Self { _share: None, ..self }
    }

    /// The person whom a token lets in that somebody shows.
    pub(super) async fn of_shown_token(door: Arc<Door>, base: Arc<str>, token: Token, addr: IpAddr) -> ApiResult<Self> {
        match Self::of_token(Arc::clone(&door), base, token).await {
            Err(error) if error.is_unauthorized() => Err(door.refuse_unknown_token(addr).await),
            caller => caller,
        }
    }

    /// The person whom a token lets in.
    pub(super) async fn of_token(door: Arc<Door>, base: Arc<str>, token: Token) -> ApiResult<Self> {
        let client = door.client().on_behalf_of(token.key());
        let me = door.person_of(&client, &token).await?;
        let payer = if token.scopes.account { Payer::Browsers(me.user) } else { Payer::Apps(me.user) };
        Ok(Self { door, base, client, token: Some(token), payer, me: Some(me), _share: None })
    }

    /// The person. Whoever has no token is asked for one.
    pub(super) fn me(&self) -> ApiResult<&Profile> {
        self.me.as_deref().ok_or_else(ApiError::unauthorized)
    }

    /// All of these people, by their names.
    pub(super) async fn people(&self, names: BTreeSet<String>) -> ApiResult<Found> {
        self.door.people.find(&self.client, &self.base, names).await
    }

    /// Posts as statuses, in this order.
    pub(super) async fn statuses(&self, posts: &[ShownPost]) -> ApiResult {
        let people = self.people(entities::names(posts)).await?;
        let statuses: Vec<_> = posts.iter().filter_map(|post| entities::status(post, &people, &self.base)).collect();
        json(&statuses)
    }

    /// A post as a status.
    pub(super) async fn status(&self, post: &ShownPost) -> ApiResult {
        let people = self.people(entities::names([post])).await?;
        json(&entities::status(post, &people, &self.base).ok_or_else(ApiError::not_found)?)
    }
}

/// An answer.
pub(super) fn json(body: &impl Serialize) -> ApiResult {
    let body = serde_json::to_vec(body).map_err(entities::failed)?;
    Ok(([(header::CONTENT_TYPE, "application/json; charset=utf-8")], body).into_response())
}

/// An answer that is nothing.
pub(super) fn empty() -> Response {
    ([(header::CONTENT_TYPE, "application/json; charset=utf-8")], Value::Object(Default::default()).to_string())
        .into_response()
}

fn find_token(parts: &Parts, base: &str) -> Option<String> {
    let header = |name| parts.headers.get(name).and_then(|value| value.to_str().ok());
    if let Some(value) = header(header::AUTHORIZATION) {
        return value
            .split_once(' ')
            .filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"))
            .map(|(_, t)| t.into());
    }
    // A browser cannot set headers on a stream.
    let query = parts.uri.query().unwrap_or_default().as_bytes();
    if let Some((_, token)) = form_urlencoded::parse(query).find(|(name, _)| name == "access_token") {
        return Some(token.into_owned()).filter(|token| !token.is_empty());
    }
    if let Some(protocol) = header(header::SEC_WEBSOCKET_PROTOCOL) {
        return Some(protocol.split(',').next()?.trim().to_owned());
    }
    // The browser may have the token of somebody who is suspended. The page shows nobody then, and reads as a stranger.
    let is_nobody = parts.headers.get(ACCOUNT).is_some_and(|id| id == NOBODY);
    cookie(&parts.headers).filter(|_| !is_nobody && is_same_origin(&parts.method, &parts.headers, base))
}

/// The token in the browser's cookie.
pub(super) fn cookie(headers: &HeaderMap) -> Option<String> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs = cookies.flat_map(|cookies| cookies.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == COOKIE).map(|(_, value)| value.to_owned())
}

/// Gives a browser a token, or takes it away.
pub(super) fn set_cookie(response: &mut Response, base: &str, token: Option<&Token>) {
    let secure = if base.starts_with("https") { "; Secure" } else { "" };
    let (text, age) = token.map_or(("", 0), |token| (token.text(), 365 * 24 * 3_600));
    let cookie = format!("{COOKIE}={text}; Path=/; Max-Age={age}; HttpOnly; SameSite=Lax{secure}");
    if let Ok(cookie) = HeaderValue::from_str(&cookie) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
}

/// Whether a browser sends this from a page of ours. None if it does not come from a page: programs do not say where they come from.
fn is_own_page(headers: &HeaderMap, base: &str) -> Option<bool> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    match (text("sec-fetch-site"), text("origin")) {
        // Safari forgets the site of a form that is sent again.
        (_, Some(origin)) if origin != base && text("sec-fetch-mode") == Some("navigate") => Some(false),
        (Some("none"), _) => None,
        (Some(site), _) => Some(site == "same-origin"),
        (None, origin) => origin.map(|origin| origin == base),
    }
}

/// Whether a browser sends this from a page of another service.
pub(super) fn is_from_elsewhere(headers: &HeaderMap, base: &str) -> bool {
    is_own_page(headers, base) == Some(false)
}

/// Whether a cookie counts: it goes along with requests that other pages cause.
pub(super) fn is_same_origin(method: &Method, headers: &HeaderMap, base: &str) -> bool {
    is_own_page(headers, base).unwrap_or(method.is_safe())
}

/// Whether the service was called by an address that only its own machine reaches.
pub(super) fn is_loopback(base: &str) -> bool {
    let host = base.split_once("://").map_or(base, |(_, host)| host);
    host.parse::<SocketAddr>().map_or(host.starts_with("localhost:"), |addr| addr.ip().is_loopback())
}
