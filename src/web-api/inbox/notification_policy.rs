//! The notification policy, and the requests in which it collects each sender's filtered notifications.

use std::collections::BTreeMap;

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::common::inbox;
use crate::common::paging::{PageParams, PageSize, with_links};
use crate::common::users::{self, user_ref};
use gaggle_base::limits;
use gaggle_client::v2::personal::{NotificationPolicy, RequestDecision, Verdict};
use gaggle_client::v2::{Collection, Notification, Operation, RecordKey, Value, Visibility};
use gaggle_web::entities::account::named;
use gaggle_web::entities::dates::wall_time;
use gaggle_web::entities::notification::names;
use gaggle_web::entities::status::original;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::{Params, Verbatim, is_true};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

const ACCEPT: RequestDecision = RequestDecision { accepted: true };
const DISMISS: RequestDecision = RequestDecision { accepted: false };

pub(crate) fn routes() -> ApiRoutes {
    let one = |decision: RequestDecision| move |user, Path(id): Path<String>| decide(user, vec![id], decision);
    let many = |decision: RequestDecision| move |user, Params(ids): Params<Ids>| decide(user, ids.id, decision);
    ApiRoutes::new()
        .get("/api/v1/notifications/policy", Scope("read:notifications"), read_policy)
        .put("/api/v1/notifications/policy", Scope("write:notifications"), update_policy)
        .patch("/api/v1/notifications/policy", Scope("write:notifications"), update_policy)
        .get("/api/v2/notifications/policy", Scope("read:notifications"), read_policy)
        .put("/api/v2/notifications/policy", Scope("write:notifications"), update_policy)
        .patch("/api/v2/notifications/policy", Scope("write:notifications"), update_policy)
        .get("/api/v1/notifications/requests", Scope("read:notifications"), list)
        .post("/api/v1/notifications/requests/accept", Scope("write:notifications"), many(ACCEPT))
        .post("/api/v1/notifications/requests/dismiss", Scope("write:notifications"), many(DISMISS))
        // Accepted notifications appear at once.
        .get("/api/v1/notifications/requests/merged", Scope("read:notifications"), async |_: User| {
            json(&json!({"merged": true}))
        })
        .get("/api/v1/notifications/requests/{id}", Scope("read:notifications"), read)
        .post("/api/v1/notifications/requests/{id}/accept", Scope("write:notifications"), one(ACCEPT))
        .post("/api/v1/notifications/requests/{id}/dismiss", Scope("write:notifications"), one(DISMISS))
}

/// The verdicts of a policy by their names in the API.
fn verdicts(policy: &mut NotificationPolicy) -> [(&'static str, &mut Verdict); 5] {
    [
        ("not_following", &mut policy.not_following),
        ("not_followers", &mut policy.not_followers),
        ("new_accounts", &mut policy.new_accounts),
        ("private_mentions", &mut policy.private_mentions),
        ("limited_accounts", &mut policy.limited_accounts),
    ]
}

async fn stored_policy(caller: &Caller) -> ApiResult<NotificationPolicy> {
    let records = caller.client.own_records(Collection::NotificationPolicy).await?;
    Ok(records.first().and_then(|(.., value)| value.get()).unwrap_or_else(NotificationPolicy::initial))
}

/// Responds with a policy, under the names of both versions of the API.
async fn policy_response(caller: &Caller, mut policy: NotificationPolicy) -> ApiResult {
    let requests = requests(caller).await?;
    let count: usize = requests.iter().map(Vec::len).sum();
    let mut body = json!({"summary": {"pending_requests_count": requests.len(), "pending_notifications_count": count}});
    let is_message = |one: &&Notification| {
        one.post.as_ref().is_some_and(|post| post.visibility() == Visibility::Direct && post.author == one.by)
    };
    body["pending_messages_count"] = requests.iter().flatten().filter(is_message).count().into();
    for (name, verdict) in verdicts(&mut policy) {
        body[format!("for_{name}")] = json!(verdict);
        body[format!("filter_{name}")] = json!(*verdict != Verdict::Accept);
    }
    json(&body)
}

async fn read_policy(User(caller): User) -> ApiResult {
    policy_response(&caller, stored_policy(&caller).await?).await
}

async fn update_policy(User(caller): User, Params(params): Params<BTreeMap<String, Verbatim>>) -> ApiResult {
    let mut policy = stored_policy(&caller).await?;
    for (name, verdict) in verdicts(&mut policy) {
        let sent = |prefix: &str| params.get(&format!("{prefix}_{name}")).and_then(|value| value.0.as_deref());
        if let Some(word) = sent("for") {
            let invalid = |_| ApiError::unprocessable(format!("for_{name} must be one of: accept, filter, drop"));
            *verdict = serde_json::from_value(json!(word)).map_err(invalid)?;
        } else if let Some(flag) = sent("filter") {
            *verdict = if is_true(flag) { Verdict::Filter } else { Verdict::Accept };
        }
    }
    caller.client.put(Collection::NotificationPolicy, RecordKey::Own, Value::of(&policy)).await?;
    policy_response(&caller, policy).await
}

/// The filtered notifications of each sender. Both levels are newest first.
async fn requests(caller: &Caller) -> ApiResult<Vec<Vec<Notification>>> {
    let mut requests: Vec<Vec<Notification>> = Vec::new();
    for one in inbox::filtered(caller).await? {
        match requests.iter_mut().find(|request| request[0].by == one.by) {
            Some(request) => request.push(one),
            None => requests.push(vec![one]),
        }
    }
    Ok(requests)
}

/// The `NotificationRequest` entities. The id of a request is that of its sender.
async fn entities(caller: &Caller, requests: &[Vec<Notification>]) -> ApiResult<Vec<Json>> {
    let accounts = caller.accounts(names(requests.iter().flatten())).await?;
    let entity = |request: &Vec<Notification>| {
        let (newest, oldest) = request.first().zip(request.last())?;
        let sender = named(&accounts, &newest.by)?;
        let post = request.iter().find_map(|one| one.post.as_ref());
        Some(json!({
            "id": sender.id(),
            "created_at": wall_time(oldest.created_at()),
            "updated_at": wall_time(newest.created_at()),
            "account": sender.json,
            "notifications_count": request.len().to_string(),
            "last_status": post.and_then(|post| original(post, &accounts, &caller.base)),
        }))
    };
    Ok(requests.iter().filter_map(entity).collect())
}

async fn list(User(caller): User, uri: Uri, Params(params): Params<PageParams>) -> ApiResult {
    let page = params.page(PageSize::NOTIFICATIONS);
    let dated = requests(&caller).await?.into_iter().map(|request| (request[0].timestamp.hlc, request)).collect();
    let found = page.range().select(dated, Some);
    let links = page.links(&found);
    let found: Vec<Vec<Notification>> = found.into_iter().map(|(_, request)| request).collect();
    Ok(with_links(json(&entities(&caller, &found).await?)?, &caller, &uri, links))
}

async fn read(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let sender = users::find(&caller, &id).await?.name;
    let mut found = requests(&caller).await?;
    found.retain(|request| request[0].by == sender);
    json(&entities(&caller, &found).await?.pop().ok_or_else(ApiError::not_found)?)
}

#[derive(Deserialize)]
struct Ids {
    #[serde(default)]
    id: Vec<String>,
}

async fn decide(User(caller): User, ids: Vec<String>, decision: RequestDecision) -> ApiResult {
    if ids.len() > limits::ANSWER_PEOPLE_MAX {
        return Err(ApiError::unprocessable(format!("id can have at most {} values", limits::ANSWER_PEOPLE_MAX)));
    }
    let set = |sender| Operation::set_account(Collection::NotificationRequest, sender, Value::of(&decision));
    let ops = ids.iter().map(|id| user_ref(id).map(set)).collect::<ApiResult<_>>()?;
    caller.client.write_in_batches(ops).await?;
    Ok(empty_object())
}
