//! The way to the provider and back. It ends in a session, a linked identity, or a confirmation in place of a password.

use std::time::Duration;

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use maud::html;
use serde::Deserialize;
use url::Url;

use super::cookie::{Newcomer, Purpose, State, Step};
use super::members::{self, Found};
use super::provider::{Failure, Person, Prompt, Provider, client_key};
use crate::error::{ApiError, ApiResult};
use crate::hosting::services::{Service, ServiceError, Watched};
use crate::oauth::login::session_user;
use crate::oauth::{account_switch, mail, pages, session};
use crate::params::Params;
use crate::response::json;
use crate::server::caller::{Caller, Visitor};
use crate::server::routing::get;
use crate::server::state::{Gateway, Routes};
use crate::token::{Token, secret};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_base::topology::Sso;
use gaggle_base::{capability, convert, limits};
use gaggle_client::v2::sso::{Member, PROOF, Standing};
use gaggle_client::v2::{Client, Operation};

/// How long a login at the provider stands for a password.
const CONFIRMED_FOR: Duration = Duration::from_mins(10);
/// The longest path at which a login may end. With the rest of the state, it must fit in a cookie.
const NEXT_BYTES_MAX: usize = 2_000;
/// Where a link or a confirmation ends.
const SETTINGS: &str = "/settings";
/// Where a newcomer chooses a name.
pub(super) const NAMING_PATH: &str = "/auth/username";

pub(super) fn routes() -> Routes {
    Routes::new().route("/auth/sso", get(start)).route("/auth/callback", get(callback))
}

fn forbidden(message: &str) -> ApiError {
    ApiError::new(StatusCode::FORBIDDEN, message)
}

pub(super) fn expired() -> ApiError {
    ApiError::bad_request("This login has expired, or was begun in another browser or tab")
}

pub(super) async fn config(gateway: &Gateway) -> ApiResult<&Sso> {
    let config = gateway.settings.sso.as_ref();
    let config = config.ok_or_else(|| ApiError::new(StatusCode::NOT_FOUND, "This site has no single sign-on"))?;
    gateway.client().require(capability::SINGLE_SIGN_ON).await?;
    Ok(config)
}

/// Counts a failure towards the provider's alarm, and words it for the user.
fn provider_failed(gateway: &Gateway, error: &ServiceError) -> ApiError {
    tracing::warn!(%error, "the provider for single sign-on has failed");
    Watched::new(gateway, Service::SingleSignOn).report(Err(error));
    ApiError::new(StatusCode::BAD_GATEWAY, format!("The login provider has failed: {error}"))
}

/// Shows an error as a page, with a link that begins again.
pub(super) fn error_page(visitor: &Visitor, error: &ApiError, again: &str) -> Response {
    let locale = visitor.locale();
    let body = html! {
        p role="alert" { (locale.translate(error.message())) }
        @if !error.is_not_found() { p { a href=(again) { (locale.text("Try again")) } } }
        p { a href="/" { (locale.text("Back to the login page")) } }
    };
    (error.clone().into_response().status(), pages::page(locale, "Single sign-on has failed", &body)).into_response()
}

#[derive(Deserialize)]
struct StartParams {
    /// The path at which the login ends.
    next: Option<String>,
    /// Makes the provider ask for credentials, so that the user can choose another identity.
    force_login: Option<bool>,
    /// Confirms the present session instead of starting another.
    confirm: Option<bool>,
}

/// A path of this site. Browsers read `//host` and `/\host` as another one, also with a tab in between.
fn local_path(typed: Option<&str>) -> ApiResult<String> {
    let path = typed.unwrap_or("/");
    let is_plain = path.bytes().all(|byte| byte.is_ascii_graphic() && !matches!(byte, b'\\' | b'"'));
    if path.starts_with('/') && !path.starts_with("//") && is_plain && path.len() <= NEXT_BYTES_MAX {
        return Ok(path.to_owned());
    }
    Err(ApiError::bad_request(format!("next must be a path of this site, of at most {NEXT_BYTES_MAX} bytes")))
}

/// `GET /auth/sso`. It is a link and no form, because a browser may hold a form's redirects to the page's own rules.
async fn start(visitor: Visitor, Params(params): Params<StartParams>) -> Response {
    let started = async {
        let next = local_path(params.next.as_deref())?;
        let purpose = match params.confirm {
            Some(true) => Purpose::Confirm(present_user(&visitor).await?.user()?),
            Some(false) | None => Purpose::LogIn,
        };
        let asks_again = purpose != Purpose::LogIn || params.force_login == Some(true);
        let prompt = if asks_again { Prompt::Always } else { Prompt::IfNeeded };
        let redirect = |url: &Url| Ok(Redirect::to(url.as_str()).into_response());
        begin(&visitor.gateway, &visitor.base, purpose, next, prompt, redirect).await
    };
    started.await.unwrap_or_else(|error| error_page(&visitor, &error, "/auth/sso"))
}

/// Begins to link an identity to the caller's account. The response has the provider's `url`.
pub async fn begin_link(caller: &Caller) -> ApiResult {
    let purpose = Purpose::Link(caller.user()?);
    let respond = |url: &Url| json(&serde_json::json!({"url": url.as_str()}));
    // Somebody else may still be logged in at the provider.
    begin(&caller.gateway, &caller.base, purpose, SETTINGS.to_owned(), Prompt::Always, respond).await
}

async fn begin(
    gateway: &Gateway,
    base: &str,
    purpose: Purpose,
    next: String,
    prompt: Prompt,
    respond: impl FnOnce(&Url) -> ApiResult,
) -> ApiResult {
    let provider =
        Provider::discover(config(gateway).await?).await.map_err(|error| provider_failed(gateway, &error))?;
    let redirect_uri = format!("{base}/auth/callback").parse().map_err(ApiError::internal)?;
    let (url, secrets) = provider.login_url(redirect_uri, prompt);

    let mut response = respond(&url)?;
    response.headers_mut().insert(header::CACHE_CONTROL, header::HeaderValue::from_static("no-store"));
    State::set(gateway, base, Step::AtProvider { secrets, purpose }, next, &mut response).await?;
    Ok(response)
}

/// The user of this browser, who may be suspended.
async fn present_user(visitor: &Visitor) -> ApiResult<Caller> {
    match session_user(visitor).await {
        Some(caller) => Ok(caller),
        None => {
            session::suspended_user(visitor).await?.ok_or_else(|| forbidden("Log in to the web UI again to do this"))
        }
    }
}

#[derive(Deserialize)]
struct CallbackParams {
    code: Option<String>,
    state: Option<String>,
    error: Option<String>,
}

/// `GET /auth/callback`
async fn callback(visitor: Visitor, Params(params): Params<CallbackParams>) -> Response {
    let state = match config(&visitor.gateway).await {
        Ok(_) => State::of(&visitor).await,
        Err(error) => Err(error),
    };
    let again = match &state {
        Ok(Some(State { step: Step::AtProvider { purpose: Purpose::LogIn, .. }, next, .. })) => {
            pages::sso_link(next, None)
        }
        Ok(Some(State { step: Step::AtProvider { .. }, next, .. })) => next.clone(),
        Ok(_) | Err(_) => "/auth/sso".to_owned(),
    };
    let finished = async { Box::pin(finish(&visitor, params, state?.ok_or_else(expired)?)).await };
    finished.await.unwrap_or_else(|error| error_page(&visitor, &error, &again))
}

async fn finish(visitor: &Visitor, params: CallbackParams, State { step, next, .. }: State) -> ApiResult {
    let gateway = &*visitor.gateway;
    let config = config(gateway).await?;
    let Step::AtProvider { secrets, purpose } = step else { return Err(expired()) };
    if params.state.as_ref() != Some(&secrets.state) {
        return Err(expired());
    }
    let Some(code) = params.code else {
        let reason = String::from_iter(convert::plain(&params.error.unwrap_or_default()).chars().take(50));
        return Err(forbidden(&format!("The login provider has not let you in ({reason})")));
    };

    let identified = async { Provider::discover(config).await?.identify(code, secrets).await };
    let person = identified.await.map_err(|failure| match failure {
        Failure::InvalidGrant => expired(),
        Failure::Service(error) => provider_failed(gateway, &error),
    })?;
    Watched::new(gateway, Service::SingleSignOn).report(Ok(()));

    let login = Login { visitor, operator: gateway.client(), config, person };
    let found = members::find(&login.operator, config, login.person.identity).await?;
    login.check_groups(&found).await?;
    match (purpose, found) {
        (Purpose::LogIn, Found::Vacant(key)) => return login.ask_for_name(key, next).await,
        (Purpose::LogIn, Found::Account(user)) => {
            login.record(user, |member| member).await?;
            return enter(visitor, user, &next).await.map(|(_, response)| response);
        }
        (Purpose::Link(user), found) => login.link(user, &found).await?,
        (Purpose::Confirm(user), found) => login.confirm(user, &found).await?,
    }
    Ok(State::clear(&visitor.base, Redirect::to(&next).into_response()))
}

/// Starts a session of a member whom the provider has identified. Returns a client that acts with it.
pub(super) async fn enter(visitor: &Visitor, user: UserId, next: &str) -> ApiResult<(Client, Response)> {
    let token = Token::of_browser()?;
    let proof = format!("{PROOF}{}", secret()?).parse().map_err(ApiError::internal)?;
    let client = visitor.gateway.client().on_behalf_of(token.key());
    let added = client.write(Operation::add_device(format!("~{user}"), proof)).await;
    added.map_err(|error| visitor.gateway.with_contact(error))?;

    // An app may have asked for another account than the one in use.
    let mut response = Redirect::to(next).into_response();
    let response = match account_switch::set_aside(visitor, user, &mut response).await? {
        true => session::adopt(visitor, &token, response).await,
        false => session::start(visitor, &token, response).await,
    };
    Ok((client, State::clear(&visitor.base, response)))
}

/// A user whom the provider has just identified.
struct Login<'a> {
    visitor: &'a Visitor,
    operator: Client,
    config: &'a Sso,
    person: Person,
}

impl Login<'_> {
    fn groups(&self) -> Option<&[String]> {
        self.person.groups.as_deref()
    }

    /// Rejects somebody outside the allowed groups. A member who has left them is paused at once.
    async fn check_groups(&self, found: &Found) -> ApiResult<()> {
        match members::standing(self.config, self.groups()) {
            Standing::Paused => {
                if let Found::Account(user) = found {
                    self.record(*user, |member| member).await?;
                }
                Err(forbidden("You are in no group that may use this site"))
            }
            Standing::GroupsUnknown if !self.config.allowed_groups.is_empty() => {
                Err(forbidden("The login provider has not said which groups you are in. Tell an administrator"))
            }
            Standing::GroupsUnknown | Standing::Belongs => Ok(()),
        }
    }

    /// What is stored of the member after this login, given what was stored before.
    fn member(&self, before: Option<Member>) -> Member {
        let client = client_key(self.config);
        let before = before.filter(|before| before.identity == self.person.identity);
        let earlier_token = before.as_ref().filter(|one| one.client == client && one.standing != Standing::Paused);
        Member {
            identity: self.person.identity,
            client,
            linked: before.as_ref().and_then(|before| before.linked),
            refresh_token: self.person.refresh_token.clone().or_else(|| earlier_token?.refresh_token.clone()),
            checked: self.operator.cluster_time(),
            standing: members::standing(self.config, self.groups()),
            confirmed: before.and_then(|before| before.confirmed),
        }
    }

    /// Stores this login with an existing account, and applies its groups.
    async fn record(&self, user: UserId, change: impl FnOnce(Member) -> Member) -> ApiResult<()> {
        let member = change(self.member(members::member(&self.operator, user).await?));
        members::store(&self.operator, user, &member).await?;
        members::apply_role(&self.operator, self.config, user, self.groups()).await?;
        self.visitor.gateway.forget_tokens_of(user);
        Ok(())
    }

    async fn ask_for_name(&self, key: gaggle_base::id::PublicKey, next: String) -> ApiResult {
        let Visitor { gateway, base, .. } = self.visitor;
        let Person { username, name, email, .. } = &self.person;
        members::store(&self.operator, UserId::of(&key), &self.member(None)).await?;

        let short = |name: &String| convert::plain(name).chars().take(limits::DISPLAY_NAME_CHARS_MAX).collect();
        let newcomer = Newcomer {
            key,
            suggested_name: suggested_name(username.as_deref().or(email.as_deref()).unwrap_or_default()),
            display_name: name.as_ref().map(short),
            email: email.as_deref().and_then(|email| mail::read_address(email).ok()),
            role: self.groups().and_then(|groups| members::role(self.config, groups, None)),
        };
        let mut response = Redirect::to(NAMING_PATH).into_response();
        State::set(gateway, base, Step::Naming(newcomer), next, &mut response).await?;
        Ok(response)
    }

    /// The session that has begun a link or a confirmation.
    async fn same_session(&self, user: UserId) -> ApiResult<Caller> {
        Some(present_user(self.visitor).await?)
            .filter(|caller| caller.user().is_ok_and(|own| own == user))
            .ok_or_else(expired)
    }

    async fn link(&self, user: UserId, found: &Found) -> ApiResult<()> {
        self.same_session(user).await?;
        match found {
            Found::Account(owner) if *owner == user => return self.record(user, |member| member).await,
            Found::Account(_) => return Err(forbidden("This login belongs to another account of this site")),
            Found::Vacant(_) => {}
        }
        // Otherwise a leaver could keep the account through a colleague's login. A link from a takeover has no client yet.
        let before = members::member(&self.operator, user).await?;
        if before.is_some_and(|before| [client_key(self.config), UserId::NOBODY].contains(&before.client)) {
            return Err(forbidden("Your account is linked to another login already"));
        }

        let linked = Some(Hlc::at(self.operator.cluster_time()));
        members::store_logged(&self.operator, user, &Member { linked, ..self.member(None) }, "link_identity").await?;
        self.record(user, |member| member).await
    }

    async fn confirm(&self, user: UserId, found: &Found) -> ApiResult<()> {
        let session = self.same_session(user).await?;
        if !matches!(found, Found::Account(owner) if *owner == user) {
            return Err(forbidden("This login belongs to another account of this site"));
        }
        // Whoever holds the browser can take the demand for a new login out of the provider's URL.
        let now = self.operator.cluster_time().0 / 1_000_000;
        let is_recent = |at: i64| u64::try_from(at).is_ok_and(|at| now.saturating_sub(at) <= CONFIRMED_FOR.as_secs());
        if !self.person.authenticated.is_some_and(is_recent) {
            return Err(forbidden("The login provider has not confirmed that you have just logged in"));
        }

        let confirmed = session.token.map(|token| (UserId::of(&token.key()), self.operator.time_in(CONFIRMED_FOR)));
        self.record(user, |member| Member { confirmed, ..member }).await
    }
}

/// A name at the provider, such as `maria.garcia@example.org`, as one that is valid here.
fn suggested_name(name: &str) -> String {
    let local = name.split('@').next().unwrap_or_default();
    let words = local.split(|char: char| !char.is_ascii_alphanumeric() && char != '_').filter(|word| !word.is_empty());
    Vec::from_iter(words).join("_").chars().take(limits::SHORT_NAME_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_ends_only_on_this_site() {
        assert_eq!(local_path(Some("/oauth/authorize?a=b%20c")).unwrap(), "/oauth/authorize?a=b%20c");
        for other in ["//far.test", "/\\far.test", "/\t/far.test", "https://far.test", "far.test"] {
            assert!(local_path(Some(other)).is_err(), "{other}");
        }
    }

    #[test]
    fn a_name_at_the_provider_becomes_a_valid_one() {
        assert_eq!(["maria.garcia@example.org", "-ann b.", "李"].map(suggested_name), ["maria_garcia", "ann_b", ""]);
    }
}
