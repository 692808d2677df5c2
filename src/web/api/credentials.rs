//! The user's own account: creating, reading and updating it.

use axum::extract::{DefaultBodyLimit, Request};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{delete, get, patch, post};
use serde::Deserialize;

use crate::client::text::graphemes;
use crate::client::v2::QuotePolicy;
use crate::client::v2::{Collection, Operation, Value, Visibility};
use crate::client::{ClientError, ErrorCode, Refusal};
use crate::convert;
use crate::media::Purpose;
use crate::web::api::common::writes::{text_op, toggle};
use crate::web::entities::account::{FIELD_CHARS_MAX, FIELDS_MAX, Preferences, default_visibility, own_account};
use crate::web::error::{ApiError, ApiResult};
use crate::web::media::{form, uploads};
use crate::web::oauth::apps::{App, find_app};
use crate::web::oauth::login::{Credentials, SignedUp, name_device, sign_up};
use crate::web::oauth::tokens::token_response;
use crate::web::params::{Params, Records, Verbatim, required};
use crate::web::response::json;
use crate::web::scopes::Scopes;
use crate::web::server::app_tokens::AppToken;
use crate::web::server::browser::{cookie, is_cross_origin, is_loopback, set_cookie};
use crate::web::server::caller::{Caller, User, Visitor};
use crate::web::server::state::Routes;
use crate::web::token::Token;

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/api/v1/accounts", post(register))
        .route("/api/v1/accounts/verify_credentials", get(verify))
        .route("/api/v1/accounts/update_credentials", patch(update).layer(DefaultBodyLimit::disable()))
        .route("/api/v1/profile/avatar", delete(|user: User| remove_picture(user, Collection::Avatar)))
        .route("/api/v1/profile/header", delete(|user: User| remove_picture(user, Collection::Header)))
}

/// Signs a user up from an app, and responds with the app's token for the new account.
async fn register(visitor: Visitor, Params(credentials): Params<Credentials>) -> ApiResult {
    if is_loopback(&visitor.base) && is_cross_origin(&visitor.headers, &visitor.base) {
        return Err(ApiError::new(
            StatusCode::FORBIDDEN,
            "Cross-origin sign-ups are not allowed on a loopback address",
        ));
    }
    required(credentials.password.as_ref(), "password")?;
    let (id, app) = match visitor.bearer.as_deref().and_then(AppToken::parse) {
        Some(token) => {
            token.authenticate(&visitor.gateway, visitor.addr).await?;
            (token.app, find_app(&visitor.gateway, token.app).await?)
        }
        None => ("", App { scopes: "read write follow push profile".to_owned(), ..App::default() }),
    };
    let token = Token::new(Scopes::of(&app.scopes), id)?;
    if sign_up(&visitor, &credentials, &token, &app.name).await? == SignedUp::Registered {
        name_device(&visitor.gateway, &token, &app.name).await?;
    }
    token_response(token.text(), token.scopes)
}

async fn verify(User(caller): User, headers: HeaderMap) -> ApiResult {
    let mut response = own(&caller).await?;
    // The web UI calls this on every load, so renew its cookie here. The cookie expires after a year, and a user without
    // a password has no other credential.
    if let Some(token) =
        caller.token.as_ref().filter(|token| cookie(&headers, &caller.base).as_deref() == Some(token.text()))
    {
        set_cookie(&mut response, &headers, &caller.base, Some(token));
    }
    Ok(response)
}

/// Responds with the user's account, bypassing the cache.
async fn own(caller: &Caller) -> ApiResult {
    json(&own_account(&caller.client.profile(None).await?, &caller.base, &*caller.gateway.site().await))
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct UpdateParams {
    display_name: Verbatim,
    note: Verbatim,
    locked: Option<bool>,
    bot: Option<bool>,
    discoverable: Option<bool>,
    fields_attributes: Records<FieldParams>,
    source: SourceParams,
}

/// Profile fields. A form may repeat `fields_attributes[][name]`, so one record can hold several.
#[derive(Default, Deserialize)]
#[serde(default)]
struct FieldParams {
    name: Vec<String>,
    value: Vec<String>,
}

/// The defaults for new posts.
#[derive(Default, Deserialize)]
struct SourceParams {
    privacy: Option<Visibility>,
    quote_policy: Option<QuotePolicy>,
    sensitive: Option<bool>,
    language: Option<String>,
}

async fn update(User(caller): User, request: Request) -> ApiResult {
    let names = [("avatar", Purpose::Avatar), ("header", Purpose::Header)];
    let (params, [avatar, header]) = form::read::<UpdateParams, 2>(&caller, request, names).await?;
    // The cached profile may be stale, and only what differs is written.
    let me = caller.client.profile(None).await?;
    let before = Preferences::of(&me);
    let mut now = preferences(&params, before.clone())?;
    // Validate everything before the first write. Only the cluster validates a display name, so that is written first.
    let mut ops = Vec::new();
    for (Verbatim(text), collection) in
        [(&params.display_name, Collection::DisplayName), (&params.note, Collection::About)]
    {
        ops.extend(text.as_ref().map(|text| text_op(collection, &convert::plain(text))).transpose()?);
    }
    // Apps send every setting with each update. Unchanged ones are skipped, so that this works during an upgrade too.
    let lock = params.locked.filter(|locked| *locked != me.locked);
    ops.extend(lock.map(|locked| Operation::set_own(Collection::Locked, if locked { Value::On } else { Value::Off })));
    preferences_op(&now)?;
    let mut pictures = Vec::new();
    for (file, collection) in [(avatar, Collection::Avatar), (header, Collection::Header)] {
        if let Some(file) = file {
            pictures.push((collection, file.process(&caller).await?));
        }
    }
    for op in ops {
        toggle(&caller.client, op).await?;
    }
    for (collection, picture) in pictures {
        let picture = picture.store(&caller, uploads::new_id()?).await?;
        uploads::save(&caller, &picture).await?;
        let written = toggle(&caller.client, Operation::set_own(collection, Value::of(&picture))).await;
        uploads::release(&caller, vec![picture.files.id]).await;
        written?;
    }
    if let Some(visibility) = params.source.privacy.filter(|wanted| *wanted != default_visibility(&me)) {
        set_default_visibility(&caller, visibility, &mut now).await?;
    }
    if now != before {
        toggle(&caller.client, preferences_op(&now)?).await?;
    }
    caller.gateway.forget(&me.name);
    own(&caller).await
}

/// Restores the generated avatar, or the default header.
async fn remove_picture(User(caller): User, collection: Collection) -> ApiResult {
    toggle(&caller.client, Operation::set_own(collection, Value::Off)).await?;
    caller.gateway.forget(&caller.me()?.name);
    own(&caller).await
}

/// Stores the default visibility in the cluster. While older processes remain, it goes into `preferences` instead.
async fn set_default_visibility(
    caller: &Caller,
    visibility: Visibility,
    preferences: &mut Preferences,
) -> ApiResult<()> {
    match caller.client.write(Operation::set_default_visibility(visibility)).await {
        Err(ClientError::Refused(Refusal { code: ErrorCode::NeedsUpgrade, .. })) if !visibility.is_restricted() => {
            visibility.name().clone_into(&mut preferences.privacy);
        }
        written => drop(written?),
    }
    Ok(())
}

/// Checks that the preferences fit into their record, and returns the write that stores them.
fn preferences_op(preferences: &Preferences) -> ApiResult<Operation> {
    text_op(Collection::Preferences, &serde_json::to_string(preferences).map_err(ApiError::internal)?)
}

/// The preferences after an update.
fn preferences(params: &UpdateParams, before: Preferences) -> ApiResult<Preferences> {
    Ok(Preferences {
        bot: params.bot.unwrap_or(before.bot),
        discoverable: params.discoverable.unwrap_or(before.discoverable),
        privacy: before.privacy,
        quote_policy: params.source.quote_policy.or(before.quote_policy),
        sensitive: params.source.sensitive.unwrap_or(before.sensitive),
        language: params.source.language.clone().or(before.language),
        fields: params.fields_attributes.0.as_deref().map_or(Ok(before.fields), fields)?,
    })
}

/// Validates profile fields, and drops the empty ones.
fn fields(records: &[FieldParams]) -> ApiResult<Vec<(String, String)>> {
    let pairs = records.iter().flat_map(|FieldParams { name, value }| {
        let part = |parts: &[String], at: usize| parts.get(at).map_or("", |part| part.trim()).to_owned();
        (0..name.len().max(value.len())).map(move |at| (part(name, at), part(value, at)))
    });
    let fields: Vec<_> = pairs.filter(|(name, value)| !name.is_empty() || !value.is_empty()).collect();
    if fields.len() > FIELDS_MAX {
        return Err(ApiError::invalid(format!("A profile can have at most {FIELDS_MAX} fields")));
    }
    if fields.iter().any(|(name, _)| name.is_empty()) {
        return Err(ApiError::invalid("Each profile field needs a label"));
    }
    if fields.iter().any(|(name, value)| [name, value].iter().any(|part| graphemes(part) > FIELD_CHARS_MAX)) {
        return Err(ApiError::invalid(format!("A profile field can have at most {FIELD_CHARS_MAX} characters")));
    }
    Ok(fields)
}
