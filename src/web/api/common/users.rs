//! Resolves users, and responds with lists of accounts.

use axum::http::Uri;

use crate::client::v2::{Profile, Query, Related, Relationship};
use crate::convert::to_usize;
use crate::limits;
use crate::web::api::common::paging::{Links, PageParams, PageSize, with_links};
use crate::web::entities::account::account;
use crate::web::error::{ApiError, ApiResult};
use crate::web::ids;
use crate::web::response::{empty_list, json};
use crate::web::server::caller::Caller;

/// The reference to the user with this account id. A malformed id is a 404.
pub(crate) fn user_ref(id: &str) -> ApiResult<String> {
    ids::user_ref(id).ok_or_else(ApiError::not_found)
}

/// The references for as many of these account ids as one query can hold. Malformed ids are skipped.
pub(crate) fn user_refs(ids: &[String]) -> Vec<String> {
    ids.iter().take(limits::ANSWER_PEOPLE_MAX).filter_map(|id| ids::user_ref(id)).collect()
}

/// The profile with this account id.
pub(crate) async fn find(caller: &Caller, id: &str) -> ApiResult<Profile> {
    Ok(caller.client.profile(Some(user_ref(id)?)).await?)
}

/// The name in `ann`, `@ann` or `ann@social.example`, unless the domain is another server's.
pub(crate) fn local_name(caller: &Caller, acct: &str) -> Option<String> {
    let acct = acct.trim_start_matches('@');
    let (name, host) = acct.split_once('@').unwrap_or((acct, ""));
    let here = caller.base.split_once("://").map_or("", |(_, host)| host);
    let is_here = host.is_empty() || host == here || Some(host) == here.split(':').next();
    (is_here && !name.is_empty()).then(|| name.to_owned())
}

/// The caller's relationship with a user.
pub(crate) async fn relationship_with(caller: &Caller, user: &str) -> ApiResult<Relationship> {
    caller.client.relationships(vec![user.to_owned()]).await?.pop().ok_or_else(ApiError::not_found)
}

/// Responds with a list of accounts.
pub(crate) fn accounts_response(caller: &Caller, profiles: &[Profile]) -> ApiResult {
    json(&profiles.iter().map(|profile| account(profile, &caller.base)).collect::<Vec<_>>())
}

/// Responds with one page of the users who are related to a user or a post.
pub(crate) async fn related_response(caller: &Caller, uri: &Uri, params: &PageParams, accounts: Related) -> ApiResult {
    // The list is ordered by account id, not by time, so nothing new appears before the first page.
    if params.since_id.is_some() || params.min_id.is_some() {
        return Ok(empty_list());
    }
    let limit = params.limit(PageSize::ACCOUNTS);
    let before = params.max_id.as_deref().and_then(ids::first_user);
    let found = caller.client.profiles(Query::Related { accounts, before, limit }).await?;
    let id = |profile: &Profile| ids::of_user(profile.user);
    // The `prev` link is always empty, but some libraries fail on a page without links.
    let links = Links {
        newest: found.first().map(id),
        oldest: found.last().filter(|_| found.len() >= to_usize(limit)).map(id),
    };
    Ok(with_links(accounts_response(caller, &found)?, caller, uri, links))
}
