//! How a browser logs in and out. Its token is a cookie.

use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};

use super::{end, log_in, name_device, of_cookie, page, sign_up};
use crate::id::UserName;
use crate::web::access;
use crate::web::caller::{self, Caller, Visitor, is_from_elsewhere, is_same_origin, set_cookie};
use crate::web::entities::{escape, handle};
use crate::web::error::{ApiError, ApiResult};
use crate::web::params::Params;
use crate::web::tokens::Token;

/// `POST /login`, `POST /signup`: lets a browser in.
pub(in crate::web) async fn enter(visitor: Visitor, uri: Uri, params: Params) -> ApiResult {
    if !is_same_origin(&visitor.method, &visitor.headers, &visitor.base) {
        return Err(ApiError::other_page(&visitor.base));
    }
    // The page and the form of a link bring their token: a second attempt is the same request again. Who signs up brings only a secret to make one
    // of: an app's token would set the password of the person who let the app in.
    let brought = |name| params.filled(name).filter(|_| uri.path() == "/login");
    let is_link = brought("link").is_some();
    let token = brought("link").or(brought("token")).and_then(Token::parse).filter(Token::is_for_login);
    let attempt = params.filled("attempt").filter(|_| uri.path() == "/signup");
    let made = attempt.map(|attempt| Token::of_sign_up(attempt, params.filled("password").unwrap_or_default()));
    let token = token.or(made).map_or_else(Token::of_browser, Ok)?;
    if is_link && of_cookie(&visitor).await.is_some() {
        // Somebody has logged in since the link was opened: asks again.
        let again = [("username", params.filled("username")), ("code", params.filled("code"))];
        let again = again.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(again).finish();
        return Ok(Redirect::to(&format!("/login?{query}")).into_response());
    }
    let entered = match uri.path() {
        "/signup" => sign_up(&visitor, &params, &token).await,
        _ => log_in(&visitor, &params, token.clone()).await.map(drop),
    };
    match entered {
        Err(error) if is_link && error.is_too_many() => {
            return Ok((StatusCode::TOO_MANY_REQUESTS, page("Not now", &escape(error.message()))).into_response());
        }
        // The page says that the link was used or is old.
        Err(error) if is_link && error.is_refusal() => return Ok(Redirect::to("/?old-link").into_response()),
        entered => entered?,
    }
    // Nobody has the token of whoever was here before any more.
    let is_another = |before: &Caller| before.token.as_ref().is_some_and(|before| before.text() != token.text());
    if let Some(before) = of_cookie(&visitor).await.filter(is_another)
        && let Err(error) = end(&before).await
    {
        tracing::debug!(?error, "a browser's old token stays");
    }
    let mut response = if is_link { Redirect::to("/?entered").into_response() } else { caller::empty() };
    keep_in_browser(&visitor, &token, &mut response).await;
    Ok(response)
}

/// `GET /login?username=...&code=...`: the link that `gaggle up` and others print. It only asks: whoever shows what is behind a link opens
/// it, too.
pub(in crate::web) async fn enter_by_link(visitor: Visitor, uri: Uri, params: Params) -> ApiResult {
    let is_name = |name: &&str| name.split('~').all(|part| part.parse::<UserName>().is_ok());
    let (Some(name), Some(code)) = (params.filled("username").filter(is_name), params.filled("code")) else {
        return Ok(Redirect::to("/").into_response());
    };
    if let Some(here) = of_cookie(&visitor).await {
        // The page asks whether somebody else is meant.
        let is_same = name.eq_ignore_ascii_case(&here.me()?.name);
        let target = if is_same { "/".to_owned() } else { format!("/?{}", uri.query().unwrap_or_default()) };
        return Ok(Redirect::to(&target).into_response());
    }
    let (name, code, token) = (escape(&handle(name)), escape(code), Token::of_browser()?);
    let token = token.text();
    let form = format!(
        "<form method=\"post\" action=\"/login\"><input type=\"hidden\" name=\"username\" value=\"{name}\">\
         <input type=\"hidden\" name=\"code\" value=\"{code}\"><input type=\"hidden\" name=\"link\" value=\"{token}\">\
         <button>Log in</button></form>"
    );
    Ok(page(&format!("You are @{name}"), &form))
}

/// `POST /logout`. A browser forgets a token that lets nobody in any more, too, such as that of an account that was just deleted.
pub(in crate::web) async fn leave(visitor: Visitor, caller: ApiResult<Caller>) -> ApiResult {
    if is_from_elsewhere(&visitor.headers, &visitor.base) {
        return Err(ApiError::other_page(&visitor.base));
    }
    let ended = match caller {
        Ok(caller) => end(&caller).await,
        Err(error) => Err(error),
    };
    if let Err(error) = ended
        && !error.lets_nobody_in()
    {
        // The page must go on asking: it takes a refusal for the end, and the browser would stay logged in.
        return Err(if error.is_disk_full() {
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, error.message())
        } else {
            error
        });
    }
    let mut response = caller::empty();
    set_cookie(&mut response, &visitor.base, None);
    Ok(response)
}

/// Gives a browser the token of the person who logged in there.
async fn keep_in_browser(visitor: &Visitor, token: &Token, response: &mut Response) {
    // A person without a password has nothing but this token, so it is given in any case.
    if let Err(error) = name_device(&visitor.door, token, &access::browser_name(&visitor.headers)).await {
        tracing::warn!(?error, "a browser has no name in the list of devices");
    }
    set_cookie(response, &visitor.base, Some(token));
}
