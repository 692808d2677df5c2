//! Several accounts in one browser. The session cookie holds the one in use, and another cookie the tokens of the others.
//!
//! No request but those here is authenticated by the others, so a tab never acts for an account that it does not show.

use std::sync::Arc;

use axum::http::{HeaderValue, header};
use axum::response::Response;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::entities::account::account;
use crate::error::{ApiError, ApiResult};
use crate::ids;
use crate::oauth::login::{check_origin, log_out, session_user};
use crate::params::Params;
use crate::response::{empty_object, json};
use crate::server::browser::{SESSION_LIFETIME, cookie, own_cookie, set_cookie, set_own_cookie};
use crate::server::caller::{Caller, Visitor};
use crate::server::routing::{get, post};
use crate::server::state::Routes;
use crate::token::Token;
use gaggle_base::id::UserId;

const OTHERS: &str = "gaggle-others";
/// The most accounts in one browser.
const ACCOUNTS_MAX: usize = 6;

pub(super) fn routes() -> Routes {
    Routes::new().route("/login/accounts", get(list)).route("/login/switch", post(switch))
}

/// A session of this browser. It has no caller while its account is barred, which may end.
struct Session {
    token: Token,
    caller: Option<Caller>,
}

impl Session {
    /// `None` if the token is not valid any more.
    async fn of(Visitor { gateway, base, addr, .. }: &Visitor, text: &str) -> ApiResult<Option<Self>> {
        let Some(token) = Token::parse(text).filter(Token::is_session) else { return Ok(None) };
        let caller = match Caller::authenticate(Arc::clone(gateway), Arc::clone(base), token.clone(), *addr).await {
            Ok(caller) => Some(caller),
            Err(error) if error.is_unauthorized() => return Ok(None),
            Err(error) if error.is_forbidden() => {
                Caller::of_suspended(gateway, Arc::clone(base), token.clone()).await?
            }
            Err(error) => return Err(error),
        };
        Ok(Some(Self { token, caller }))
    }

    fn account_id(&self) -> Option<String> {
        self.caller.as_ref()?.user().ok().map(ids::of_user)
    }
}

/// The session in use, if there is one, and then the others.
async fn sessions(visitor: &Visitor) -> ApiResult<Vec<Session>> {
    let Visitor { headers, base, .. } = visitor;
    let others = form_urlencoded::parse(own_cookie(headers, base, OTHERS).unwrap_or_default().as_bytes());
    let others = Vec::from_iter(others.map(|(token, _)| token.into_owned()).take(ACCOUNTS_MAX));
    let mut found = Vec::<Session>::new();
    for text in cookie(headers, base).into_iter().chain(others) {
        if found.iter().all(|known| known.token.text() != text) {
            found.extend(Session::of(visitor, &text).await?);
        }
    }
    Ok(found)
}

/// `GET /login/accounts`: the accounts of this browser.
async fn list(visitor: Visitor) -> ApiResult {
    check_origin(&visitor)?;
    let site = visitor.gateway.site().await;
    let mut accounts = Vec::<Value>::new();
    for caller in sessions(&visitor).await?.into_iter().filter_map(|session| session.caller) {
        let entity = account(caller.me()?, &visitor.base, &site);
        if accounts.iter().all(|known| known["id"] != entity["id"]) {
            accounts.push(entity);
        }
    }
    let mut response = json(&json!(accounts))?;
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}

#[derive(Deserialize)]
struct SwitchParams {
    /// The id of the account to use. Without one, the browser uses none, so that another can log in.
    account: Option<String>,
}

/// `POST /login/switch`
async fn switch(visitor: Visitor, Params(SwitchParams { account }): Params<SwitchParams>) -> ApiResult {
    check_origin(&visitor)?;
    let mut others = Vec::<Session>::new();
    for session in sessions(&visitor).await? {
        // A second session of an account would outlast its logout.
        match session.caller.as_ref().filter(|_| others.iter().any(|known| known.account_id() == session.account_id()))
        {
            Some(caller) => drop(log_out(caller).await),
            None => others.push(session),
        }
    }

    let chosen = match account {
        Some(id) => {
            let at = others.iter().position(|session| session.account_id().as_ref() == Some(&id));
            Some(others.remove(at.ok_or_else(|| ApiError::unprocessable("That account is no longer logged in here"))?))
        }
        None if others.len() >= ACCOUNTS_MAX => {
            return Err(ApiError::unprocessable(format!("A browser can hold at most {ACCOUNTS_MAX} accounts")));
        }
        None => None,
    };

    let mut response = empty_object();
    set_others(&mut response, &visitor, &others);
    set_cookie(&mut response, &visitor.headers, &visitor.base, chosen.as_ref().map(|session| &session.token));
    Ok(response)
}

fn set_others(response: &mut Response, visitor: &Visitor, others: &[Session]) {
    let mut tokens = form_urlencoded::Serializer::new(String::new());
    let tokens = tokens.extend_keys_only::<_, &str>(others.iter().map(|session| session.token.text())).finish();
    set_own_cookie(response, &visitor.base, OTHERS, (!others.is_empty()).then_some((&tokens, SESSION_LIFETIME)));
}

/// Ends the sessions that an account has among the others, so that none outlasts its logout.
pub(super) async fn end_others_of(visitor: &Visitor, account: &Caller) -> ApiResult<()> {
    if own_cookie(&visitor.headers, &visitor.base, OTHERS).is_none() {
        return Ok(());
    }
    let is_further = |caller: &Caller| {
        caller.user().ok() == account.user().ok()
            && caller.token.as_ref().map(Token::text) != account.token.as_ref().map(Token::text)
    };
    for caller in sessions(visitor).await?.into_iter().filter_map(|session| session.caller).filter(is_further) {
        log_out(&caller).await?;
    }
    Ok(())
}

/// Keeps the session in use among the others, if a user of another account is about to log in and there is space. Returns
/// whether it has.
pub(crate) async fn set_aside(visitor: &Visitor, user: UserId, response: &mut Response) -> ApiResult<bool> {
    if session_user(visitor).await.is_none_or(|caller| caller.user().is_ok_and(|own| own == user)) {
        return Ok(false);
    }
    let others = sessions(visitor).await?;
    let has_space = others.len() < ACCOUNTS_MAX;
    if has_space {
        set_others(response, visitor, &others);
    }
    Ok(has_space)
}
