//! How apps and browsers are let in (OAuth 2).
//!
//! A door keeps nothing between the steps, so they may be taken at different doors. An app registers as somebody without a name: its
//! id is made of its secret, which proves it. The code that a person grants is a device code (see `gaggle device add`): it can be
//! exchanged only together with all that it was granted for, because that is part of it.

pub(super) mod browser;

use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{Html, IntoResponse, Redirect, Response};
use data_encoding::BASE64URL_NOPAD;
use ring::digest;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::client::{
    Answer, ClientError, ErrorCode, GRANT, Question, Refusal, Setting, Value, WriteOp, read_code, stretch_password,
    token_key,
};
use crate::convert::is_unseen;
use crate::id::{PostText, UserId, UserName};
use crate::web::access;
use crate::web::budgets::Payer;
use crate::web::caller::{self, Caller, Visitor, cookie, is_from_elsewhere, is_loopback, is_same_origin};
use crate::web::door::Door;
use crate::web::entities::{escape, failed, handle};
use crate::web::error::{ApiError, ApiResult};
use crate::web::params::Params;
use crate::web::tokens::{Scopes, Token, WORDS, granted, secret};
use crate::web::{ids, instance};

/// How long a granted code is valid.
const CODE: Duration = Duration::from_secs(600);
/// The redirection of apps that have none: the person copies the code.
const BY_HAND: &str = "urn:ietf:wg:oauth:2.0:oob";
/// How an app's own token begins.
const APP: &str = "app";

/// What an app said of itself.
#[derive(Debug, Default, Serialize, Deserialize)]
struct App {
    name: String,
    website: Option<String>,
    redirect_uris: Vec<String>,
    scopes: String,
}

impl App {
    /// What the app gets that it asks for. It may not ask for more than it has registered.
    fn scope(&self, params: &Params) -> ApiResult<String> {
        let registered = granted(&self.scopes).unwrap_or_default();
        let is_registered = |asked: &String| asked.split(' ').all(|word| registered.split(' ').any(|one| one == word));
        let asked = granted(params.filled("scope").unwrap_or("read")).filter(is_registered);
        asked.ok_or_else(|| refused("invalid_scope", "the app has not registered this scope"))
    }
}

fn refused(code: &'static str, message: &str) -> ApiError {
    let status = if code == "invalid_client" { StatusCode::UNAUTHORIZED } else { StatusCode::BAD_REQUEST };
    ApiError::oauth(status, code, message)
}

/// The app that has this secret.
fn app_of_secret(secret: &str) -> UserId {
    UserId::of(&token_key(secret))
}

/// The app whose own token this is.
pub(super) fn app_of_token(token: &str) -> Option<UserId> {
    let (id, secret) = token.strip_prefix(APP)?.strip_prefix('.')?.split_once('.')?;
    Some(app_of_secret(secret)).filter(|app| app.to_string() == id)
}

async fn find_app(door: &Door, id: &str) -> ApiResult<App> {
    let unknown = || refused("invalid_client", "no app is registered with this client_id");
    let app: UserId = id.parse().map_err(|_| unknown())?;
    let take = |answer| if let Answer::Text(text) = answer { Some(text) } else { None };
    let text = door.client().ask(Question::App(app), take).await;
    if let Err(ClientError::Refused(Refusal { code: ErrorCode::UnknownUser, .. })) = text {
        return Err(unknown());
    }
    serde_json::from_str(&text?).map_err(|_| unknown())
}

/// `POST /api/v1/apps`
pub(super) async fn register_app(visitor: Visitor, params: Params) -> ApiResult {
    let uris: Vec<String> =
        params.list("redirect_uris").iter().flat_map(|uris| uris.split_whitespace()).map(str::to_owned).collect();
    if uris.is_empty() || uris.iter().any(|uri| uri.contains('#') || uri.contains(char::is_control)) {
        let message = "Validation failed: Redirect URI can't be blank, or have a fragment or a control character";
        return Err(ApiError::unprocessable(message));
    }
    let app = App {
        name: params.required("client_name")?.to_owned(),
        website: params.filled("website").map(str::to_owned),
        redirect_uris: uris,
        scopes: params.filled("scopes").unwrap_or("read").to_owned(),
    };
    if granted(&app.scopes).is_none() {
        let message = format!("Validation failed: the scopes of this service are {}", WORDS.join(", "));
        return Err(ApiError::unprocessable(message));
    }
    let secret = secret()?;
    let text: PostText = serde_json::to_string(&app).map_err(failed)?.parse().map_err(|_| {
        ApiError::unprocessable("Validation failed: name, website and redirect URIs are too long together")
    })?;
    let key = token_key(&secret);
    visitor.door.budgets.app(visitor.addr)?;
    visitor.door.client().on_behalf_of(key).write(WriteOp::set_own(Setting::App, Value::Text(text))).await?;
    let id = UserId::of(&key).to_string();
    let mut answer = application(&id, &app);
    answer["client_id"] = id.into();
    answer["client_secret"] = secret.into();
    answer["client_secret_expires_at"] = 0.into();
    caller::json(&answer)
}

/// `GET /api/v1/apps/verify_credentials`
pub(super) async fn verify_app(visitor: Visitor) -> ApiResult {
    let Visitor { door, base, headers, addr, .. } = visitor;
    let token = bearer(&headers).ok_or_else(ApiError::unauthorized)?;
    let id = match (app_of_token(token), Token::parse(token)) {
        (Some(app), _) => app.to_string(),
        (None, Some(token)) => {
            let id = token.app().ok_or_else(ApiError::unauthorized)?.to_owned();
            Caller::of_shown_token(Arc::clone(&door), base, token, addr).await?;
            id
        }
        (None, None) => return Err(ApiError::unauthorized()),
    };
    caller::json(&application(&id, &find_app(&door, &id).await?))
}

fn bearer(headers: &HeaderMap) -> Option<&str> {
    headers.get(header::AUTHORIZATION)?.to_str().ok()?.strip_prefix("Bearer ")
}

/// An app, as everybody may know it.
fn application(id: &str, app: &App) -> Json {
    json!({
        "id": id,
        "name": app.name,
        "website": app.website,
        "scopes": app.scopes.split_whitespace().collect::<Vec<_>>(),
        "redirect_uri": app.redirect_uris.join("\n"),
        "redirect_uris": app.redirect_uris,
        "vapid_key": "",
    })
}

/// What a person grants, and to whom.
struct Request {
    client_id: String,
    redirect_uri: String,
    scope: String,
    state: Option<String>,
    /// The SHA-256 of what the app shows when it exchanges the code; empty if it does not do that.
    challenge: String,
    app: App,
}

impl Request {
    async fn read(door: &Door, params: &Params) -> ApiResult<Self> {
        if params.filled("response_type").is_some_and(|kind| kind != "code") {
            return Err(refused("unsupported_response_type", "response_type must be code"));
        }
        let client_id = params.required("client_id")?.to_owned();
        let app = find_app(door, &client_id).await?;
        let redirect_uri = params.filled("redirect_uri").unwrap_or(BY_HAND).to_owned();
        if !app.redirect_uris.contains(&redirect_uri) {
            return Err(refused("invalid_grant", "the app has not registered this redirect_uri"));
        }
        let challenge = params.filled("code_challenge").unwrap_or_default().to_owned();
        if !challenge.is_empty() && params.filled("code_challenge_method") != Some("S256") {
            return Err(refused("invalid_request", "code_challenge_method must be S256"));
        }
        let scope = app.scope(params)?;
        Ok(Self { client_id, redirect_uri, scope, state: params.filled("state").map(str::to_owned), challenge, app })
    }

    /// Where the browser goes with the answer: a `code`, or an `error`.
    fn target(&self, name: &str, value: &str) -> String {
        let query = form_urlencoded::Serializer::new(String::new())
            .append_pair(name, value)
            .extend_pairs(self.state.as_ref().map(|state| ("state", state)))
            .finish();
        let mark = if self.redirect_uri.contains('?') { '&' } else { '?' };
        format!("{}{mark}{query}", self.redirect_uri)
    }
}

/// The device code behind a granted code: made of all that it was granted for. The app can make it, too, but only a door can use it.
fn device_code(code: &str, client_id: &str, redirect_uri: &str, challenge: &str) -> String {
    let parts = [code, client_id, redirect_uri, challenge].join("\n");
    let code = data_encoding::HEXLOWER.encode(&blake3::derive_key("gaggle authorization code", parts.as_bytes()));
    format!("{GRANT}{code}")
}

/// `GET /oauth/authorize`: asks the person.
pub(super) async fn ask(visitor: Visitor, params: Params) -> ApiResult {
    let request = match Request::read(&visitor.door, &params).await {
        // The app has sent a person here, who can help it.
        Err(error) if error.is_unauthorized() => {
            let advice = "<p>Remove this server in the app, and add it again. Then the app registers here anew.</p>";
            return Ok((StatusCode::UNAUTHORIZED, page("This app is not known here", advice)).into_response());
        }
        request => request?,
    };
    // Apps ask so for a second account.
    let me = if params.flag("force_login") == Some(true) { None } else { of_cookie(&visitor).await };
    let me = me.and_then(|caller| Some(handle(&caller.me().ok()?.name)));
    Ok(authorize_page(&params, &request, me.as_deref(), ""))
}

async fn of_cookie(visitor: &Visitor) -> Option<Caller> {
    let Visitor { door, base, method, headers, .. } = visitor;
    // Somebody who follows an app's link to this page comes from elsewhere. He is only asked.
    let token = cookie(headers).filter(|_| method.is_safe() || is_same_origin(method, headers, base))?;
    // An app could show its own token as a cookie, and grant itself more.
    let token = Token::parse(&token).filter(|token| token.scopes.account)?;
    Caller::of_token(Arc::clone(door), Arc::clone(base), token).await.ok()
}

/// `POST /oauth/authorize`: the person agrees.
pub(super) async fn grant(visitor: Visitor, params: Params) -> ApiResult {
    if is_from_elsewhere(&visitor.headers, &visitor.base) {
        return Err(ApiError::other_page(&visitor.base));
    }
    let request = Request::read(&visitor.door, &params).await?;
    if params.flag("refused") == Some(true) {
        let target = match request.redirect_uri.as_str() {
            BY_HAND => "/".to_owned(),
            _ => request.target("error", "access_denied"),
        };
        return Ok(Redirect::to(&target).into_response());
    }
    let here = of_cookie(&visitor).await.filter(|_| params.filled("username").is_none());
    let caller = match here.clone() {
        Some(caller) => caller,
        None => match log_in(&visitor, &params, Token::of_browser()?).await {
            Ok(caller) => caller,
            Err(error) => return Ok(authorize_page(&params, &request, None, error.message())),
        },
    };
    // No scope has this sign, and no form gives it another meaning.
    let scope = request.scope.replace(' ', "-");
    let code = format!("{}.{scope}.{}", ids::of_person(caller.me()?.user), secret()?);
    let offered = device_code(&code, &request.client_id, &request.redirect_uri, &request.challenge);
    let op = WriteOp::offer_code(&offered, caller.client.time_in(CODE)).map_err(ApiError::unreadable)?;
    caller.client.write(op).await?;
    // The person has let an app in, and not this browser, which may be somebody else's.
    if let (None, Some(token)) = (here, &caller.token) {
        match caller.client.revoke_own(UserId::of(&token.key())).await {
            // The only device stays, as after `gaggle invite --back`. Nobody is given its token.
            Err(ClientError::Refused(refusal)) if refusal.code == ErrorCode::Oneself => {}
            ended => ended?,
        }
        caller.door.forget(&caller.me()?.name);
    }
    Ok(match request.redirect_uri.as_str() {
        // The keyboard can select all of a field, and in this one everybody sees all of it.
        BY_HAND => {
            let field = format!("<textarea rows=\"5\" readonly autofocus>{}</textarea>", escape(&code));
            page("The code", &format!("<p><label>Copy this into the app: {field}</label></p>"))
        }
        _ => Redirect::to(&request.target("code", &code)).into_response(),
    })
}

/// Lets a person in who shows the password, or a code from another device.
async fn log_in(visitor: &Visitor, params: &Params, token: Token) -> ApiResult<Caller> {
    let Visitor { door, addr, .. } = visitor;
    door.budgets.login(*addr)?;
    // Apps ask for an address of e-mail where we have names.
    let name = params.required("username")?.trim().trim_start_matches('@');
    let name = name.split_once('@').map_or(name, |(name, _)| name);
    let password = params.filled("password").unwrap_or_default();
    let op = match params.filled("code") {
        // An app's code is none of these: it has a space.
        Some(code) => WriteOp::add_device(name, read_code(code)?),
        None => {
            let proof = stretch(door, Payer::Address(*addr), name, password).await?;
            WriteOp::add_device_by_password(name, proof)
        }
    };
    add_device(visitor, token, op, "this name, password or code is wrong").await
}

/// Makes a token a device of a person, if the cluster accepts what was shown.
async fn add_device(visitor: &Visitor, token: Token, op: WriteOp, wrong: &str) -> ApiResult<Caller> {
    let Visitor { door, base, .. } = visitor;
    door.client().on_behalf_of(token.key()).write(op).await.map_err(|error| {
        let is = |code| matches!(&error, ClientError::Refused(refusal) if refusal.code == code);
        let is_right = is(ErrorCode::Suspended) || is(ErrorCode::OverBudget);
        let error = ApiError::from(door.with_contact(error));
        if error.is_refusal() && !is_right { refused("invalid_grant", wrong) } else { error }
    })?;
    Caller::of_token(Arc::clone(door), Arc::clone(base), token).await
}

/// What proves a password.
pub(super) async fn stretch(door: &Door, payer: Payer, name: &str, password: &str) -> ApiResult<PostText> {
    let name = UserName::of_shown(name).map_err(ApiError::unreadable)?;
    let (cluster, password) = (door.topology.cluster.clone(), password.to_owned());
    let _place = door.passwords_waiting.take(payer).ok_or_else(|| ApiError::too_many(5))?;
    let turn = Arc::clone(&door.passwords).acquire_owned().await.map_err(ApiError::unreadable)?;
    let stretched = tokio::task::spawn_blocking(move || {
        // It goes on, and keeps its turn, though whoever asked may be gone.
        let _turn = turn;
        stretch_password(&cluster, &name, &password)
    });
    Ok(stretched.await.map_err(ApiError::unreadable)??)
}

/// `POST /oauth/token`
pub(super) async fn token(visitor: Visitor, params: Params) -> ApiResult {
    let (id, secret) = client(&visitor.headers, &params)?;
    let is_proved = secret.as_ref().is_some_and(|secret| app_of_secret(secret).to_string() == id);
    let verifier = params.filled("code_verifier");
    let kind = params.filled("grant_type").ok_or_else(|| refused("invalid_request", "grant_type is missing"))?;
    if !is_proved && (secret.is_some() || verifier.is_none() || kind != "authorization_code") {
        return Err(refused("invalid_client", "the client_secret is wrong"));
    }
    if kind == "authorization_code" {
        return exchange(&visitor, &params, &id, verifier).await;
    }
    let app = find_app(&visitor.door, &id).await?;
    let scope = app.scope(&params)?;
    let token = match kind {
        "client_credentials" => format!("{APP}.{id}.{}", secret.unwrap_or_default()),
        // They could guess at it in the browser of a member. Theirs is the way by `/oauth/authorize`.
        "password" if is_from_elsewhere(&visitor.headers, &visitor.base) => {
            return Err(refused("unauthorized_client", "pages of other services may not ask for a password"));
        }
        "password" => {
            let caller = log_in(&visitor, &params, Token::new(Scopes::of_words(&scope), Some(&id))?).await?;
            let token = caller.token.ok_or_else(ApiError::unauthorized)?;
            name_device(&visitor.door, &token, &app.name).await?;
            token.text().to_owned()
        }
        _ => return Err(refused("unsupported_grant_type", "this service does not have this grant_type")),
    };
    token_json(&token, &scope)
}

/// The app's id and secret, from the form or the header.
fn client(headers: &HeaderMap, params: &Params) -> ApiResult<(String, Option<String>)> {
    let basic = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.strip_prefix("Basic "));
    let basic = basic.and_then(|text| data_encoding::BASE64.decode(text.as_bytes()).ok());
    let basic = basic.and_then(|text| String::from_utf8(text).ok());
    if let Some((id, secret)) = basic.as_ref().and_then(|text| text.split_once(':')) {
        return Ok((id.to_owned(), Some(secret.to_owned())));
    }
    let id = params.filled("client_id").ok_or_else(|| refused("invalid_client", "client_id is missing"))?;
    Ok((id.to_owned(), params.filled("client_secret").map(str::to_owned)))
}

/// Characters of an app's name that people are shown who let it in.
const APP_NAME_SHOWN: usize = 50;

const WRONG: &str = "this code is wrong, too old, used, or was granted to another app";

async fn exchange(visitor: &Visitor, params: &Params, client_id: &str, verifier: Option<&str>) -> ApiResult {
    let code = params.required("code")?;
    let redirect_uri = params.filled("redirect_uri").unwrap_or(BY_HAND);
    let mut parts = code.split('.');
    let (person, scope) =
        parts.next().and_then(ids::person).zip(parts.next()).ok_or_else(|| refused("invalid_grant", WRONG))?;
    let scope = scope.replace('-', " ");
    let hash = |verifier: &str| BASE64URL_NOPAD.encode(digest::digest(&digest::SHA256, verifier.as_bytes()).as_ref());
    let offered = device_code(code, client_id, redirect_uri, &verifier.map(hash).unwrap_or_default());
    let token = Token::new(Scopes::of_words(&scope), Some(client_id))?;
    let op = WriteOp::add_device(person, offered.parse().map_err(ApiError::unreadable)?);
    add_device(visitor, token.clone(), op, WRONG).await?;
    name_device(&visitor.door, &token, &find_app(&visitor.door, client_id).await?.name).await?;
    token_json(token.text(), &scope)
}

/// The person sees in the list of devices what has access.
async fn name_device(door: &Door, token: &Token, name: &str) -> ApiResult<()> {
    let name: String = name.chars().filter(|char| !is_unseen(*char)).take(100).collect();
    if let Ok(name) = name.parse() {
        let key = token.key();
        door.client().on_behalf_of(key).write(WriteOp::name_device(UserId::of(&key), name)).await?;
    }
    Ok(())
}

fn token_json(token: &str, scope: &str) -> ApiResult {
    let now = jiff::Timestamp::now().as_second();
    caller::json(&json!({"access_token": token, "token_type": "Bearer", "scope": scope, "created_at": now}))
}

/// `POST /oauth/revoke`
pub(super) async fn revoke(visitor: Visitor, params: Params) -> ApiResult {
    let Visitor { door, base, addr, .. } = visitor;
    let token = params.filled("token").ok_or_else(|| {
        ApiError::oauth(StatusCode::FORBIDDEN, "unauthorized_client", "You are not authorized to revoke this token")
    })?;
    let Some(token) = Token::parse(token) else { return Ok(caller::empty()) };
    match Caller::of_shown_token(door, base, token, addr).await {
        Ok(caller) => end(&caller).await?,
        // It has ended already. After any other error it still holds, and the app must know.
        Err(error) if error.is_unauthorized() => {}
        Err(error) => return Err(error),
    }
    Ok(caller::empty())
}

/// Ends the token with which somebody asks.
async fn end(caller: &Caller) -> ApiResult<()> {
    if let Some(token) = &caller.token {
        caller.client.revoke_own(UserId::of(&token.key())).await?;
        caller.door.forget(&caller.me()?.name);
    }
    Ok(())
}

/// `POST /api/v1/accounts`: registers somebody.
pub(super) async fn register(visitor: Visitor, params: Params) -> ApiResult {
    if is_loopback(&visitor.base) && is_from_elsewhere(&visitor.headers, &visitor.base) {
        return Err(ApiError::new(
            StatusCode::FORBIDDEN,
            "pages of other services may register nobody on this machine",
        ));
    }
    params.required("password")?;
    let id = bearer(&visitor.headers).and_then(app_of_token).map(|app| app.to_string());
    let app = match &id {
        Some(id) => find_app(&visitor.door, id).await?,
        None => App { scopes: WORDS.join(" "), ..App::default() },
    };
    let scope = granted(&app.scopes).unwrap_or_default();
    let token = Token::new(Scopes::of_words(&scope), id.as_deref())?;
    sign_up(&visitor, &params, &token).await?;
    name_device(&visitor.door, &token, &app.name).await?;
    token_json(token.text(), &scope)
}

async fn sign_up(visitor: &Visitor, params: &Params, token: &Token) -> ApiResult<()> {
    let Visitor { door, addr, .. } = visitor;
    let name: UserName = params
        .required("username")?
        .trim()
        .parse()
        .map_err(|error| ApiError::unprocessable(format!("Validation failed: {error}")))?;
    let password = params.filled("password");
    // On one's own machine a name is enough: the browser keeps the token.
    if password.is_some() || !is_loopback(&visitor.base) {
        access::check_length(password.unwrap_or_default())?;
    }
    let invite = params.filled("invite_code").map(read_code).transpose()?;
    // The cluster's refusal of who has none names a command.
    if let Some(reason) = instance::no_registration(door.topology.registration).filter(|_| invite.is_none()) {
        return Err(ApiError::unprocessable(reason));
    }
    door.budgets.registration(*addr)?;
    let client = door.client().on_behalf_of(token.key());
    // First the password: whatever fails after that, whoever has got the name can come back.
    if let Some(password) = password {
        let proof = stretch(door, Payer::Address(*addr), name.as_str(), password).await?;
        client.write(WriteOp::set_password(proof.as_str()).map_err(ApiError::unreadable)?).await?;
    }
    client.write(WriteOp::register_with(name, invite)).await?;
    Ok(())
}

fn page(title: &str, body: &str) -> Response {
    // A link's form has a token.
    let keep = [(header::CACHE_CONTROL, "no-store")];
    // With `no-referrer`, which proxies add, a form would not name its origin.
    let page = Html(format!(
        "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">\
         <meta name=\"referrer\" content=\"same-origin\"><title>{title}</title><link rel=\"stylesheet\" href=\"/page.css\"><main class=\"card\"><h1>{title}</h1>{body}</main>"
    ));
    (keep, page).into_response()
}

fn authorize_page(params: &Params, request: &Request, me: Option<&str>, error: &str) -> Response {
    let kept =
        ["response_type", "client_id", "redirect_uri", "scope", "state", "code_challenge", "code_challenge_method"];
    let kept = || kept.iter().filter_map(|name| Some((name, params.filled(name)?)));
    let hidden: String = kept()
        .map(|(name, value)| format!("<input type=\"hidden\" name=\"{name}\" value=\"{}\">", escape(value)))
        .collect();
    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(kept()).finish();
    let may = Scopes::of_words(&request.scope).in_words();
    let who = match me {
        Some(name) => format!(
            "<p>You are <b>{}</b>. <a href=\"/oauth/authorize?{}&amp;force_login=true\">Be somebody else</a></p>",
            escape(name),
            escape(&query)
        ),
        None => format!(
            "<label>Name <input name=\"username\" value=\"{}\" autocomplete=\"username\" autocapitalize=\"none\" spellcheck=\"false\" \
             required autofocus></label>\
             <label>Password <input name=\"password\" type=\"password\" autocomplete=\"current-password\"></label>\
             <details><summary>Without a password</summary><label>Code from <code>gaggle device add</code> \
             <input name=\"code\" autocomplete=\"one-time-code\"></label></details>",
            escape(params.filled("username").unwrap_or_default())
        ),
    };
    let error = if error.is_empty() { String::new() } else { format!("<p role=\"alert\">{}</p>", escape(error)) };
    // An app may call itself anything. Where the browser goes with the answer is true.
    let app = escape(&request.app.name.replace(is_unseen, "").chars().take(APP_NAME_SHOWN).collect::<String>());
    let host =
        request.redirect_uri.parse::<Uri>().ok().filter(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
    let host = host.and_then(|uri| Some(uri.host()?.to_owned()));
    // Anything else may lead anywhere, and is shown whole.
    let target = host.as_ref().unwrap_or(&request.redirect_uri);
    let target = if target == BY_HAND { String::new() } else { format!(" at <b>{}</b>", escape(target)) };
    page(
        &format!("Let “{app}” in?"),
        &format!(
            "<p>The app “{app}”{target} wants to {may}.</p>{error}<form method=\"post\" action=\"/oauth/authorize\">{hidden}{who}\
             <button>Allow</button><button name=\"refused\" value=\"true\" formnovalidate>Cancel</button></form>"
        ),
    )
}
