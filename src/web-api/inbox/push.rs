//! Web Push subscriptions. Each access token has at most one.

use std::collections::BTreeMap;

use axum::extract::Path;
use data_encoding::BASE64URL_NOPAD;
use serde::Deserialize;
use serde_json::{Map, json};
use url::Url;

use gaggle_base::id::UserId;
use gaggle_client::ErrorCode;
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, reads};
use gaggle_engine::jobs::{PushPolicy, PushSubscription};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::push::{self, Keys, is_valid_subscriber};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, NO_USER, Scope};
use gaggle_web::server::caller::{Caller, User, Visitor};
use gaggle_web::token::Token;

/// The types of notification that a subscription can ask for.
const ALERTS: [&str; 14] = [
    "mention",
    "quote",
    "status",
    "reblog",
    "follow",
    "follow_request",
    "favourite",
    "poll",
    "update",
    "quoted_update",
    "admin.sign_up",
    "admin.report",
    "moderation_warning",
    "severed_relationships",
];
const ENDPOINT_BYTES_MAX: usize = 2_048;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/push/subscription", Scope("push"), read)
        .post("/api/v1/push/subscription", Scope("push"), create)
        .put("/api/v1/push/subscription", Scope("push"), update)
        .delete("/api/v1/push/subscription", Scope("push"), destroy)
        .delete("/api/web/push_subscriptions/{token}", NO_USER, unsubscribe)
}

#[derive(Deserialize)]
struct CreateParams {
    subscription: Subscriber,
}

#[derive(Deserialize)]
struct Subscriber {
    endpoint: String,
    keys: SubscriberKeys,
    standard: Option<bool>,
}

#[derive(Deserialize)]
struct SubscriberKeys {
    p256dh: String,
    auth: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct DataParams {
    data: Data,
    /// Mastodon documents the policy of an update here, and reads it in `data`.
    policy: Option<PushPolicy>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Data {
    alerts: BTreeMap<String, Option<bool>>,
    policy: Option<PushPolicy>,
}

impl DataParams {
    fn alerts(&self) -> Vec<String> {
        ALERTS.into_iter().filter(|name| self.data.alerts.get(*name) == Some(&Some(true))).map(str::to_owned).collect()
    }

    fn policy(&self) -> PushPolicy {
        self.data.policy.or(self.policy).unwrap_or_default()
    }
}

fn token(caller: &Caller) -> ApiResult<&Token> {
    caller.token.as_ref().ok_or_else(ApiError::unauthenticated)
}

fn device(caller: &Caller) -> ApiResult<UserId> {
    Ok(UserId::of(&token(caller)?.key()))
}

fn set(caller: &Caller, value: Value) -> ApiResult<Operation> {
    Ok(Operation::set(Collection::PushSubscription, RecordKey::Id(device(caller)?), value))
}

/// Decodes Base64 in either alphabet, with or without padding.
fn decode(text: &str) -> Vec<u8> {
    let text = text.trim().trim_end_matches('=').replace('+', "-").replace('/', "_");
    BASE64URL_NOPAD.decode(text.as_bytes()).unwrap_or_default()
}

fn check_endpoint(caller: &Caller, endpoint: &str) -> ApiResult<()> {
    let outbound = &caller.gateway.outbound;
    let url = Url::parse(endpoint).ok().filter(|url| url.scheme() == "https" || outbound.allows_private());
    let url = url.filter(|_| endpoint.len() <= ENDPOINT_BYTES_MAX).ok_or_else(|| {
        ApiError::invalid(format!("The endpoint must be an HTTPS URL of at most {ENDPOINT_BYTES_MAX} bytes"))
    })?;
    outbound.check(&url).map_err(|error| ApiError::invalid(format!("The endpoint is not allowed: {error}")))
}

/// The caller's subscription. One that was made for another key of the cluster is gone, so that the app subscribes again.
async fn find(caller: &Caller) -> ApiResult<(PushSubscription, Keys)> {
    let read = reads::notifications::subscription(device(caller)?);
    let found = caller.client.read(read).await?.ok_or_else(ApiError::not_found)?;
    let keys = Keys::load(&caller.gateway.client()).await?;
    keys.unseal(&found.sealed_token).ok_or_else(ApiError::not_found)?;
    Ok((found, keys))
}

/// The `WebPushSubscription` entity.
fn respond(caller: &Caller, subscription: &PushSubscription, keys: &Keys) -> ApiResult {
    let is_on = |name: &str| subscription.alerts.iter().any(|alert| alert == name);
    let alerts: Map<_, _> = ALERTS.into_iter().map(|name| (name.to_owned(), json!(is_on(name)))).collect();
    let [a, b, c, d, ..] = device(caller)?.0;
    json(&json!({
        // Android apps read this number as a signed 32-bit integer. No request refers to it.
        "id": (u32::from_be_bytes([a, b, c, d]) >> 1).max(1),
        "endpoint": subscription.endpoint,
        "standard": subscription.is_standard,
        "alerts": alerts,
        "policy": subscription.policy,
        "server_key": keys.public(),
    }))
}

async fn create(User(caller): User, Params((params, data)): Params<(CreateParams, DataParams)>) -> ApiResult {
    let Subscriber { endpoint, keys, standard } = params.subscription;
    check_endpoint(&caller, &endpoint)?;
    let public_key = decode(&keys.p256dh);
    let auth = decode(&keys.auth);
    if !is_valid_subscriber(&public_key, &auth) {
        return Err(ApiError::invalid("p256dh must be an uncompressed P-256 key and auth 16 bytes, both in Base64"));
    }
    let keys = Keys::load(&caller.gateway.client()).await?;
    let subscription = PushSubscription {
        endpoint,
        public_key,
        auth,
        is_standard: standard.unwrap_or_default(),
        alerts: data.alerts(),
        policy: data.policy(),
        sealed_token: keys.seal(token(&caller)?.text()).map_err(ApiError::internal)?,
        base: caller.base.to_string(),
    };
    caller.client.write(set(&caller, Value::of(&subscription))?).await?;
    respond(&caller, &subscription, &keys)
}

async fn read(User(caller): User) -> ApiResult {
    let (subscription, keys) = find(&caller).await?;
    respond(&caller, &subscription, &keys)
}

async fn update(User(caller): User, Params(data): Params<DataParams>) -> ApiResult {
    let (before, keys) = find(&caller).await?;
    let subscription = PushSubscription { alerts: data.alerts(), policy: data.policy(), ..before };
    caller.client.write(set(&caller, Value::of(&subscription))?).await?;
    respond(&caller, &subscription, &keys)
}

async fn destroy(User(caller): User) -> ApiResult {
    caller.client.write_unless(ErrorCode::NotJoined, set(&caller, Value::Off)?).await?;
    Ok(empty_object())
}

/// Ends the subscription whose messages have named this URL. A relay expects 200, also for one that has ended.
async fn unsubscribe(visitor: Visitor, Path(token): Path<String>) -> ApiResult {
    let client = visitor.gateway.client();
    if let Some(subscriber) = push::Subscriber::parse(&Keys::load(&client).await?, &token) {
        subscriber.unsubscribe(&client).await?;
    }
    Ok(empty_object())
}
