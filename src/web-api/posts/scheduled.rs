//! Scheduled statuses. `POST /api/v1/statuses` creates them, and a background job publishes them.

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::common::commands::perform_as;
use crate::common::paging::{PageParams, PageSize, with_links};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::text::Format;
use gaggle_client::v2::Extent;
use gaggle_client::v2::{
    Action, Collection, Operation, PostView, RecordKey, Timeline, Value, Visibility, key_of, reads,
};
use gaggle_client::{ClientError, ErrorCode, PageOf};
use gaggle_engine::jobs::ScheduledPost;
use gaggle_web::entities::account::default_visibility;
use gaggle_web::entities::attachment::attachment;
use gaggle_web::entities::dates::wall_time;
use gaggle_web::entities::interaction_policy;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/scheduled_statuses", Scope("read:statuses"), list)
        .get("/api/v1/scheduled_statuses/{id}", Scope("read:statuses"), read)
        .put("/api/v1/scheduled_statuses/{id}", Scope("write:statuses"), update)
        .delete("/api/v1/scheduled_statuses/{id}", Scope("write:statuses"), destroy)
}

/// When to publish a post.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ScheduleParams {
    scheduled_at: Option<String>,
}

impl ScheduleParams {
    /// The requested time, if there is one. Without an offset it is in UTC.
    pub(crate) fn time(&self, caller: &Caller) -> ApiResult<Option<Wall>> {
        let Some(text) = self.scheduled_at.as_deref().map(str::trim) else { return Ok(None) };
        let parsed = text.parse::<jiff::Timestamp>().or_else(|_| format!("{text}Z").parse());
        // Clients compare this message with Mastodon's.
        let parsed = parsed.map_err(|_| ApiError::unprocessable("Record invalid"))?;
        let at = u64::try_from(parsed.as_microsecond()).ok().filter(|at| *at >= caller.client.cluster_time().0);
        at.map(|at| Some(Wall(at))).ok_or_else(|| ApiError::invalid("scheduled_at must be in the future"))
    }
}

/// One of the caller's scheduled posts.
struct Stored {
    key: UserId,
    /// Its id: the timestamp of its first write.
    created: Hlc,
    value: ScheduledPost,
}

async fn all(caller: &Caller) -> ApiResult<Vec<Stored>> {
    let decode = |(key, written, value): (RecordKey, Hlc, Value)| {
        let (RecordKey::Id(key), value) = (key, value.get::<ScheduledPost>()?) else { return None };
        Some(Stored { key, created: value.created.unwrap_or(written), value })
    };
    Ok(caller.client.own_records(Collection::ScheduledPost).await?.into_iter().filter_map(decode).collect())
}

async fn find(caller: &Caller, id: &str) -> ApiResult<Stored> {
    all(caller).await?.into_iter().find(|one| ids::of_timestamp(one.created) == id).ok_or_else(ApiError::not_found)
}

/// The `ScheduledStatus` entity. `error` is Gaggle's own.
async fn entity(caller: &Caller, Stored { created, value, .. }: &Stored) -> ApiResult<Json> {
    let post = &value.post;
    let mut attachments = Vec::new();
    for id in &value.media {
        let found = caller.client.read(reads::posts::scheduled_media(*id)).await?;
        let owner = caller.me()?.user;
        attachments.extend(found.map(|found| attachment(&found, owner, &caller.base)));
    }
    let parent = match post.reply_to.clone() {
        Some(parent) => caller.client.page(Timeline::One(parent), PageOf::Newest { before: None }, 1).await?.pop(),
        None => None,
    };
    let quoted = match post.quote.clone() {
        Some(quoted) => caller.client.page(Timeline::One(quoted), PageOf::Newest { before: None }, 1).await?.pop(),
        None => None,
    };
    let is_for_members = post.extent() == Extent::Members;
    let is_local_only = is_for_members || parent.iter().chain(&quoted).any(|source| source.details.is_local_only());

    // Only a reply to a restricted post leaves its visibility open, and its parent may be gone.
    let narrowest_default = if post.reply_to.is_some() { Visibility::Direct } else { default_visibility(caller.me()?) };
    let visibility = post.visibility.or(parent.as_ref().map(PostView::visibility)).unwrap_or(narrowest_default);

    let options = post.presentation.as_deref().cloned().unwrap_or_default();
    let is_only_media = !value.media.is_empty() && post.text.as_str().trim().is_empty();
    Ok(json!({
        "id": ids::of_timestamp(*created),
        "scheduled_at": wall_time(value.at),
        "params": {
            "text": if is_only_media { "" } else { post.text.as_str() },
            "poll": post.poll.as_ref().map(|poll| json!({
                "options": poll.options,
                "expires_in": poll.seconds,
                "multiple": poll.multiple,
                "hide_totals": poll.hide_totals,
            })),
            "media_ids": Some(value.media.iter().map(ToString::to_string).collect::<Vec<_>>()).filter(|ids| !ids.is_empty()),
            "sensitive": options.sensitive,
            "spoiler_text": options.warning,
            "visibility": visibility,
            "in_reply_to_id": parent.map(|parent| ids::of_timestamp(parent.details.created)),
            "quoted_status_id": quoted.map(|quoted| ids::of_timestamp(quoted.details.created)),
            "quote_approval_policy": post.quote_policy,
            "interaction_policy": post.reply_policy.map(|policy| interaction_policy::of_new(policy, visibility)),
            "language": options.language,
            "local_only": is_local_only.then_some(true),
            "members_only": is_for_members.then_some(true),
            "content_type": Format::of(post.is_markdown).media_type(),
            "application_id": 0,
            "scheduled_at": null,
            "idempotency": null,
            "with_rate_limit": false,
        },
        "media_attachments": attachments,
        "error": value.failure,
    }))
}

/// Responds with the scheduled post that the user created with this request.
pub(crate) async fn created_by(caller: &Caller, request: &RequestId) -> ApiResult {
    let found = all(caller).await?.into_iter().find(|one| one.key == key_of(request.as_str()));
    let gone = "The post with this Idempotency-Key was already published or cancelled. Use a new key";
    json(&entity(caller, &found.ok_or_else(|| ApiError::unprocessable(gone))?).await?)
}

/// Schedules a post in place of another. The other is cancelled last, so that a failure loses neither.
pub(crate) async fn replace(caller: &Caller, id: &str, request: &RequestId, schedule: Action) -> ApiResult {
    let gone = || ApiError::unprocessable("This post is no longer scheduled. It may have been published");
    let key = key_of(request.as_str());
    let before = all(caller).await?;
    let is_retry = before.iter().any(|one| one.key == key);
    let Some(old) = before.into_iter().find(|one| ids::of_timestamp(one.created) == id && one.key != key) else {
        return if is_retry { created_by(caller, request).await } else { Err(gone()) };
    };

    perform_as(caller, request, schedule).await?;
    match caller.client.cancel_scheduled(old.key, old.value).await {
        Err(ClientError::Refused(error)) if error.code == ErrorCode::UnknownPost => {
            if let Some(new) = all(caller).await?.into_iter().find(|one| one.key == key) {
                caller.client.cancel_scheduled(new.key, new.value).await?;
            }
            return Err(gone());
        }
        cancelled => cancelled?,
    }
    created_by(caller, request).await
}

async fn list(User(caller): User, uri: Uri, Params(params): Params<PageParams>) -> ApiResult {
    let page = params.page(PageSize::POSTS);
    let found = page.range().select(all(&caller).await?.into_iter().map(|one| (one.created, one)).collect(), Some);
    let mut entities = Vec::new();
    for (_, one) in &found {
        entities.push(entity(&caller, one).await?);
    }
    Ok(with_links(json(&entities)?, &caller, &uri, page.links(&found)))
}

async fn read(User(caller): User, Path(id): Path<String>) -> ApiResult {
    json(&entity(&caller, &find(&caller, &id).await?).await?)
}

async fn update(User(caller): User, Path(id): Path<String>, Params(params): Params<ScheduleParams>) -> ApiResult {
    let mut stored = find(&caller, &id).await?;
    // The response has the text.
    if stored.value.post.visibility.is_none_or(|visibility| visibility.is_restricted()) {
        caller.check_scope("read:statuses")?;
    }
    if let Some(at) = params.time(&caller)? {
        stored.value = ScheduledPost { at, created: Some(stored.created), failure: None, ..stored.value };
        let op = Operation::set(Collection::ScheduledPost, RecordKey::Id(stored.key), Value::of(&stored.value));
        caller.client.write(op).await?;
    }
    json(&entity(&caller, &stored).await?)
}

async fn destroy(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let stored = find(&caller, &id).await?;
    caller.client.cancel_scheduled(stored.key, stored.value).await?;
    Ok(empty_object())
}
