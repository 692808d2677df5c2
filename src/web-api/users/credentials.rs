//! The user's own account: creating, reading and updating it.

use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode};
use serde::Deserialize;

use crate::common::formats;
use crate::common::writes::text_op;
use crate::users::profile_extras::ExtraParams;
use gaggle_base::capability;
use gaggle_base::convert;
use gaggle_client::text::graphemes;
use gaggle_client::v2::Action;
use gaggle_client::v2::QuotePolicy;
use gaggle_client::v2::{Collection, Operation, Profile, ProfileUpdate, Value, Visibility, reads};
use gaggle_media::Purpose;
use gaggle_web::entities::account::editable_profile;
use gaggle_web::entities::account::{FIELD_CHARS_MAX, FIELDS_MAX, Preferences, own_account};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::federation::verified_links;
use gaggle_web::media::{form, uploads};
use gaggle_web::oauth::apps::{App, find_app};
use gaggle_web::oauth::login::{Credentials, SignedUp, name_device, sign_up};
use gaggle_web::oauth::sign_up_guards::requires_confirmation;
use gaggle_web::oauth::tokens::token_response;
use gaggle_web::params::rules::{Only, Rule};
use gaggle_web::params::{Params, Records, Verbatim, required};
use gaggle_web::response::json;
use gaggle_web::scopes::Scopes;
use gaggle_web::server::api_routes::{ApiRoutes, NO_USER, Scope};
use gaggle_web::server::app_tokens::AppToken;
use gaggle_web::server::browser::{cookie, is_cross_origin, is_loopback, set_cookie};
use gaggle_web::server::caller::{Caller, User, Visitor};
use gaggle_web::token::Token;

const PROFILE: &[Rule] = &[
    Rule("avatar", Only::Empty, "pictures as text. Send the file as multipart/form-data"),
    Rule("header", Only::Empty, "pictures as text. Send the file as multipart/form-data"),
];

const SIGN_UP: &[Rule] = &[Rule("agreement", Only::True, "signing up without agreeing to its rules")];

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .post("/api/v1/accounts", NO_USER, register)
        .with_rules(SIGN_UP)
        .get("/api/v1/accounts/verify_credentials", Scope("read:accounts profile write:*"), verify)
        .patch("/api/v1/accounts/update_credentials", Scope("write:accounts"), update)
        .with_rules(PROFILE)
        .without_body_limit()
        .get("/api/v1/profile", Scope("read:accounts profile"), read_editable)
        .patch("/api/v1/profile", Scope("write:accounts"), update_editable)
        .with_rules(PROFILE)
        .without_body_limit()
        .delete("/api/v1/profile/avatar", Scope("write:accounts"), |user: User| {
            remove_picture(user, Collection::Avatar)
        })
        .delete("/api/v1/profile/header", Scope("write:accounts"), |user: User| {
            remove_picture(user, Collection::Header)
        })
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
    app.keep(&visitor.gateway).await?;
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
    respond(caller, &caller.client.profile(None).await?).await
}

async fn respond(caller: &Caller, profile: &Profile) -> ApiResult {
    let gateway = &caller.gateway;
    let mut account = own_account(profile, &caller.base, &*gateway.site().await);
    if requires_confirmation(gateway)
        && gateway.client().read(reads::sign_up_guards::must_confirm(profile.user)).await?
    {
        account["must_confirm_email"] = true.into();
    }
    json(&account)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct UpdateParams {
    display_name: Verbatim,
    note: Verbatim,
    locked: Option<bool>,
    bot: Option<bool>,
    discoverable: Option<bool>,
    enable_rss: Option<bool>,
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
    #[serde(default, deserialize_with = "crate::posts::quotes::policy_or_narrowest")]
    quote_policy: Option<QuotePolicy>,
    sensitive: Option<bool>,
    language: Option<String>,
    status_content_type: Option<String>,
    members_only: Option<bool>,
}

async fn read_editable(User(caller): User) -> ApiResult {
    respond_editable(&caller, &caller.client.profile(None).await?).await
}

async fn update_editable(User(caller): User, request: Request) -> ApiResult {
    respond_editable(&caller, &change(&caller, request).await?).await
}

async fn respond_editable(caller: &Caller, profile: &Profile) -> ApiResult {
    let mut entity = editable_profile(profile, &caller.base, &*caller.gateway.site().await);
    entity["featured_tags"] = crate::feeds::featured::tags(caller, &profile.name).await?.into();
    json(&entity)
}

async fn update(User(caller): User, request: Request) -> ApiResult {
    respond(&caller, &change(&caller, request).await?).await
}

/// Applies the form of an update.
async fn change(caller: &Caller, request: Request) -> ApiResult<Profile> {
    let names = [("avatar", Purpose::Avatar), ("header", Purpose::Header)];
    let ((params, extra), [avatar, header]) =
        form::read::<(UpdateParams, ExtraParams), 2>(caller, request, names).await?;
    let mut fields = params.fields_attributes.0.as_deref().map(fields).transpose()?;
    let more_fields = fields.as_mut().map(Preferences::split_off_fields);
    let extra_ops = extra.writes(caller, more_fields).await?;
    if params.enable_rss == Some(false) || params.source.members_only == Some(true) {
        caller.require(capability::NARROW_DEFAULTS).await?;
    }
    let markdown = formats::flag(params.source.status_content_type.as_deref());
    let preferences = vec![preferences(&params, fields.as_deref(), markdown)];
    let mut ops = Vec::new();
    for (Verbatim(text), collection) in
        [(&params.display_name, Collection::DisplayName), (&params.note, Collection::About)]
    {
        ops.extend(text.as_ref().map(|text| text_op(collection, &convert::plain(text))).transpose()?);
    }
    let mut pictures = Vec::new();
    for (file, collection) in [(avatar, Collection::Avatar), (header, Collection::Header)] {
        if let Some(file) = file {
            pictures.push((collection, file.process(caller).await?));
        }
    }
    for (collection, picture) in pictures {
        let picture = picture.store(caller, uploads::id_for(caller)?).await?;
        ops.push(Operation::set(Collection::Upload, picture.files.id.key(), Value::of(&picture)));
        ops.push(Operation::set_own(collection, Value::of(&picture)));
    }
    let ops = [extra_ops, ops].concat();
    apply(caller, ProfileUpdate { ops, locked: params.locked, visibility: params.source.privacy, preferences }).await
}

/// Restores the generated avatar, or the default header.
async fn remove_picture(User(caller): User, collection: Collection) -> ApiResult {
    let update = ProfileUpdate { ops: vec![Operation::set_own(collection, Value::Off)], ..ProfileUpdate::default() };
    respond(&caller, &apply(&caller, update).await?).await
}

/// Updates the profile, and returns it.
async fn apply(caller: &Caller, update: ProfileUpdate) -> ApiResult<Profile> {
    let outcome = caller.client.perform(Action::UpdateProfile(update)).await;
    caller.gateway.forget(&caller.me()?.name);
    let profile = caller.client.read_after(outcome?, reads::accounts::profile(None)).await?;
    verified_links::verify_local(&caller.gateway, profile.clone());
    Ok(profile)
}

/// The preferences that an update replaces, as JSON.
fn preferences(params: &UpdateParams, fields: Option<&[(String, String)]>, markdown: Option<bool>) -> String {
    let patch = serde_json::json!({
        "bot": params.bot,
        "discoverable": params.discoverable,
        "quote_policy": params.source.quote_policy,
        "sensitive": params.source.sensitive,
        "language": params.source.language,
        "markdown": markdown,
        "members_only": params.source.members_only,
        "feed": params.enable_rss,
        "fields": fields,
    });
    patch.to_string()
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
