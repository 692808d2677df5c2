//! Lists of followed accounts, and their timelines.

use std::cmp::Reverse;

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;
use serde_json::json;

use crate::common::paging::{Links, PageParams, PageSize, with_links};
use crate::common::posts::timeline_response;
use crate::common::users::{self, accounts_response, user_ref};
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::{capability, limits};
use gaggle_client::v2::personal::{ListSettings, RepliesPolicy, key};
use gaggle_client::v2::{Collection, PostSelection, Profile, TimeRange, Timeline, Value, Visibility, reads};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::{Params, Verbatim};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    let set = |value: Value| move |user, id, params| set_members(user, id, params, value);
    ApiRoutes::new()
        .get("/api/v1/lists", Scope("read:lists"), all)
        .post("/api/v1/lists", Scope("write:lists"), create)
        .get("/api/v1/lists/{id}", Scope("read:lists"), read)
        .put("/api/v1/lists/{id}", Scope("write:lists"), update)
        .delete("/api/v1/lists/{id}", Scope("write:lists"), destroy)
        .get("/api/v1/lists/{id}/accounts", Scope("read:lists"), members)
        .post("/api/v1/lists/{id}/accounts", Scope("write:lists"), set(Value::On))
        .delete("/api/v1/lists/{id}/accounts", Scope("write:lists"), set(Value::Off))
        .get("/api/v1/accounts/{id}/lists", Scope("read:lists"), with_account)
        .get("/api/v1/timelines/list/{id}", Scope("read:lists"), timeline)
}

fn entity((id, list): &(u64, ListSettings)) -> serde_json::Value {
    json!({"id": id.to_string(), "title": list.title, "replies_policy": list.replies, "exclusive": list.exclusive})
}

/// The caller's list with this id. Anyone else's is a 404.
pub(crate) async fn find(caller: &Caller, id: &str) -> ApiResult<(u64, ListSettings)> {
    let lists = caller.client.lists().await?;
    lists.into_iter().find(|(known, _)| id.parse() == Ok(*known)).ok_or_else(ApiError::not_found)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Changes {
    title: Verbatim,
    replies_policy: Option<RepliesPolicy>,
    exclusive: Option<bool>,
}

impl Changes {
    fn apply(self, list: ListSettings) -> ListSettings {
        ListSettings {
            title: self.title.0.unwrap_or(list.title),
            replies: self.replies_policy.unwrap_or(list.replies),
            exclusive: self.exclusive.unwrap_or(list.exclusive),
        }
    }
}

async fn all(User(caller): User) -> ApiResult {
    json(&caller.client.lists().await?.iter().map(entity).collect::<Vec<_>>())
}

async fn read(User(caller): User, Path(id): Path<String>) -> ApiResult {
    json(&entity(&find(&caller, &id).await?))
}

async fn create(User(caller): User, Params(changes): Params<Changes>) -> ApiResult {
    let list = changes.apply(ListSettings::default());
    let id = caller.client.create_list(&list).await?;
    json(&entity(&(id, list)))
}

async fn update(User(caller): User, Path(id): Path<String>, Params(changes): Params<Changes>) -> ApiResult {
    let (id, list) = find(&caller, &id).await?;
    let list = changes.apply(list);
    caller.client.put(Collection::List, key(id, 0), Value::of(&list)).await?;
    json(&entity(&(id, list)))
}

async fn destroy(User(caller): User, Path(id): Path<String>) -> ApiResult {
    caller.client.delete_list(find(&caller, &id).await?.0).await?;
    Ok(empty_object())
}

#[derive(Deserialize)]
struct Limit {
    limit: Option<String>,
}

/// The members, by descending account id. `limit=0` asks for all of them.
async fn members(
    User(caller): User,
    Path(id): Path<String>,
    uri: Uri,
    Params((page, Limit { limit })): Params<(PageParams, Limit)>,
) -> ApiResult {
    let (list, _) = find(&caller, &id).await?;
    let is_all = limit.as_deref() == Some("0");
    let after = page.min_id.0.or(page.since_id.0);
    let first_user = |id: u64| ids::first_user(&id.to_string());
    let range = TimeRange {
        before_account: page.max_id.0.and_then(first_user),
        after_account: after.and_then(first_user).map(ids::last_user),
        from_oldest: page.min_id.0.is_some(),
        // One more shows whether there is a next page.
        limit: page.limit(PageSize::ACCOUNTS) + 1,
        ..TimeRange::ALL
    };
    let is_paged = !is_all && caller.client.supports(capability::SELECTIONS).await?;
    let names =
        if is_paged { reads::accounts::list_members_in(list, range) } else { reads::accounts::list_members(list) };
    let mut found = caller.client.profiles_of(&caller.client.read(names).await?).await?;
    let number = |profile: &Profile| ids::short(profile.user).parse::<u64>().ok();
    found.sort_by_key(|profile| Reverse(profile.user));
    if is_all {
        return accounts_response(&caller, &found).await;
    }
    let limit = to_usize(page.limit(PageSize::ACCOUNTS));
    found.retain(|one| number(one) > after && page.max_id.0.is_none_or(|max| number(one) < Some(max)));
    let has_more = found.len() > limit;
    if page.min_id.0.is_some() {
        found.drain(..found.len().saturating_sub(limit));
    }
    found.truncate(limit);
    let id = |profile: &Profile| ids::short(profile.user);
    let links =
        Links { newest: found.first().map(id), oldest: found.last().filter(|_| has_more).map(id), arrived: None };
    Ok(with_links(accounts_response(&caller, &found).await?, &caller, &uri, links))
}

#[derive(Deserialize)]
struct AccountIds {
    #[serde(default)]
    account_ids: Vec<String>,
}

impl AccountIds {
    /// The accounts. An unknown one is a 404.
    async fn resolve(&self, caller: &Caller) -> ApiResult<Vec<UserId>> {
        let max = limits::ANSWER_PEOPLE_MAX;
        if !(1..=max).contains(&self.account_ids.len()) {
            return Err(ApiError::unprocessable(format!("account_ids must have 1 to {max} ids")));
        }
        let names = self.account_ids.iter().map(|id| user_ref(id)).collect::<ApiResult<Vec<_>>>()?;
        let found = caller.client.relationships(names).await?;
        if found.len() < self.account_ids.len() {
            return Err(ApiError::not_found());
        }
        Ok(found.into_iter().map(|one| one.user).collect())
    }
}

async fn set_members(
    User(caller): User,
    Path(id): Path<String>,
    Params(accounts): Params<AccountIds>,
    value: Value,
) -> ApiResult {
    let (list, _) = find(&caller, &id).await?;
    caller.client.set_members(list, &accounts.resolve(&caller).await?, value).await?;
    Ok(empty_object())
}

async fn with_account(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let account = users::find(&caller, &id).await?.user;
    let ids = caller.client.read(reads::accounts::lists_with(account)).await?;
    json(&caller.client.lists().await?.iter().filter(|(id, _)| ids.contains(id)).map(entity).collect::<Vec<_>>())
}

async fn timeline(User(caller): User, Path(id): Path<String>, uri: Uri, Params(page): Params<PageParams>) -> ApiResult {
    let (list, _) = find(&caller, &id).await?;
    // The scope of this route alone does not give access to followers-only posts.
    let narrowest = caller.check_scope("read:statuses").is_err().then_some(Visibility::Unlisted);
    let selection = PostSelection { narrowest, ..PostSelection::ALL };
    timeline_response(&caller, &uri, &page, &[Timeline::List(list)], &selection).await
}
