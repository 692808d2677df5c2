//! Accounts: their profiles, posts and followers.

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;
use serde_json::json;

use crate::common::paging::{PageParams, PageSize};
use crate::common::posts::timeline_response;
use crate::common::users::{self, account_name, accounts_response, related_response, user_ref, user_refs};
use gaggle_base::time::Hlc;
use gaggle_client::v2::Profile;
use gaggle_client::v2::remote::RemoteProfile;
use gaggle_client::v2::{Collection, Query, Related, Timeline};
use gaggle_client::v2::{Omitted, PostSelection};
use gaggle_web::entities::account::account;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::federation::backfill;
use gaggle_web::federation::site::Site;
use gaggle_web::ids;
use gaggle_web::params::Params;
use gaggle_web::response::empty_list;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Public, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/accounts", Public("read:accounts"), read_several)
        .get("/api/v1/accounts/familiar_followers", Scope("read:follows"), familiar_followers)
        .get("/api/v1/accounts/lookup", Scope("read:accounts"), lookup)
        .get("/api/v1/accounts/{id}", Public("read:accounts"), read)
        .get("/api/v1/accounts/{id}/statuses", Scope("read:statuses"), statuses)
        .get("/api/v1/accounts/{id}/followers", Public("read:accounts"), followers)
        .get("/api/v1/accounts/{id}/following", Public("read:accounts"), following)
}

async fn read(caller: Caller, Path(id): Path<String>) -> ApiResult {
    account_response(&caller, user_ref(&id)?).await
}

async fn account_response(caller: &Caller, name: String) -> ApiResult {
    let profile = match users::refreshed(caller, name.clone()).await {
        Err(error) if error.is_not_found() => suspended_remote(caller, name).await?.ok_or(error)?,
        found => found?,
    };
    json(&account(&profile, &caller.base, &*caller.gateway.site().await))
}

/// A suspended remote account, with nothing but its handle.
async fn suspended_remote(caller: &Caller, name: String) -> ApiResult<Option<Profile>> {
    let Some(site) = Site::of(&caller.gateway) else { return Ok(None) };
    let Some(other) = site.client.relationships(vec![name]).await?.pop() else { return Ok(None) };
    let state = site.client.account_state(other.user).await?.filter(|state| state.is_suspended && !state.is_deleted);
    let Some(Profile { user, name, since, remote: Some(remote), .. }) = state.map(|state| state.profile) else {
        return Ok(None);
    };
    // An unpublished block of a server must not show.
    if remote.uri.parse().is_ok_and(|uri| site.check(&uri).is_err()) {
        return Ok(None);
    }
    let remote = Some(Box::new(RemoteProfile { uri: remote.uri, ..RemoteProfile::default() }));
    Ok(Some(Profile { user, name, since, remote, suspended: Some(true), ..Profile::default() }))
}

/// The account with this id, or `None` if it is a suspended remote one, whose lists are empty.
async fn with_lists(caller: &Caller, id: &str) -> ApiResult<Option<Profile>> {
    match users::find(caller, id).await {
        Err(error) if error.is_not_found() => suspended_remote(caller, user_ref(id)?).await?.map(|_| None).ok_or(error),
        found => found.map(Some),
    }
}

/// Whether to show no follows of a remote account. Only a user's request finds out whether its server hides them, so
/// visitors see none until then.
async fn withholds_follows(caller: &Caller, id: &str) -> ApiResult<bool> {
    if caller.gateway.federation.is_none() {
        return Ok(false);
    }
    let Some(profile) = with_lists(caller, id).await? else { return Ok(true) };
    backfill::account(caller, &profile).await;
    Ok(caller.user().is_err() && profile.remote.is_some_and(|remote| remote.hides_follows().is_none()))
}

#[derive(Deserialize)]
struct Ids {
    #[serde(default)]
    id: Vec<String>,
}

async fn read_several(caller: Caller, Params(Ids { id }): Params<Ids>) -> ApiResult {
    let mut profiles = Vec::new();
    for names in user_refs(&caller, &id)? {
        profiles.extend(caller.client.profiles(Query::Profiles(names)).await?);
    }
    accounts_response(&caller, &profiles).await
}

/// For each of these accounts, its newest followers among the accounts that the user follows.
async fn familiar_followers(User(caller): User, Params(Ids { id }): Params<Ids>) -> ApiResult {
    let page = PageParams::default().page(PageSize::ACCOUNTS);
    let mut found = Vec::new();
    let site = caller.gateway.site().await;
    for names in user_refs(&caller, &id)? {
        for profile in caller.client.profiles(Query::Profiles(names)).await? {
            caller.gateway.rate_limits.request(caller.principal)?;
            let list = Related::FamiliarFollowers(profile.name);
            let followers = users::related(&caller, &list, &page, None).await?;
            let accounts: Vec<_> =
                followers.iter().map(|(_, follower)| account(follower, &caller.base, &site)).collect();
            found.push(json!({"id": ids::of_user(profile.user), "accounts": accounts}));
        }
    }
    json(&found)
}

#[derive(Deserialize)]
struct Lookup {
    acct: String,
}

async fn lookup(caller: Caller, Params(Lookup { acct }): Params<Lookup>) -> ApiResult {
    let name = account_name(&caller, &acct).ok_or_else(ApiError::not_found)?;
    account_response(&caller, name).await
}

async fn followers(caller: Caller, Path(id): Path<String>, uri: Uri, Params(page): Params<PageParams>) -> ApiResult {
    if withholds_follows(&caller, &id).await? {
        return Ok(empty_list());
    }
    related_response(&caller, &uri, &page, Related::To(user_ref(&id)?, Collection::Follow)).await
}

async fn following(caller: Caller, Path(id): Path<String>, uri: Uri, Params(page): Params<PageParams>) -> ApiResult {
    if withholds_follows(&caller, &id).await? {
        return Ok(empty_list());
    }
    related_response(&caller, &uri, &page, Related::Of(Some(user_ref(&id)?), Collection::Follow)).await
}

#[derive(Deserialize)]
struct StatusFilter {
    pinned: Option<bool>,
    only_media: Option<bool>,
    exclude_replies: Option<bool>,
    exclude_reblogs: Option<bool>,
    tagged: Option<String>,
}

async fn statuses(
    caller: Caller,
    Path(id): Path<String>,
    uri: Uri,
    Params((page, filter)): Params<(PageParams, StatusFilter)>,
) -> ApiResult {
    let name = user_ref(&id)?;
    if caller.gateway.federation.is_some() {
        let Some(profile) = with_lists(&caller, &id).await? else { return Ok(empty_list()) };
        let before = page.max_id.0.map(|id| Hlc(id).wall());
        backfill::profile(&caller, &profile, before).await;
    }
    let list = if filter.pinned == Some(true) { Timeline::PinnedBy(name) } else { Timeline::Profile(name) };
    let omitted = [
        (filter.exclude_replies, Omitted::Replies),
        (filter.exclude_reblogs, Omitted::Boosts),
        (filter.only_media, Omitted::WithoutMedia),
    ];
    let omitted = omitted.into_iter().filter(|(is_set, _)| *is_set == Some(true)).map(|(_, what)| what).collect();
    let selection = PostSelection { omitted, all_tags: Vec::from_iter(filter.tagged), ..PostSelection::ALL };
    timeline_response(&caller, &uri, &page, &[list], &selection).await
}
