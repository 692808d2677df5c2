//! Resolves users, and responds with lists of accounts.

use axum::http::Uri;

use crate::common::paging::{Page, PageParams, PageSize, with_links};
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_client::v2::personal::AccountOptions;
use gaggle_client::v2::{Collection, Profile, Related, Relationship, reads};
use gaggle_federation::discovery::Handle;
use gaggle_web::entities::account::account;
use gaggle_web::entities::dates::expiry;
use gaggle_web::entities::relationship::relationship;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::federation::backfill;
use gaggle_web::ids;
use gaggle_web::response::json;
use gaggle_web::server::caller::Caller;

/// The reference to the user with this account id. A malformed id is a 404.
pub(crate) fn user_ref(id: &str) -> ApiResult<String> {
    ids::user_ref(id).ok_or_else(ApiError::not_found)
}

/// The references for these account ids, in batches that one query can hold. Malformed ids are skipped. Each further batch
/// counts as a request.
pub(crate) fn user_refs(caller: &Caller, ids: &[String]) -> ApiResult<Vec<Vec<String>>> {
    let batches = ids.chunks(limits::ANSWER_PEOPLE_MAX);
    batches.clone().skip(1).try_for_each(|_| caller.gateway.rate_limits.request(caller.principal))?;
    Ok(batches.map(|batch| batch.iter().filter_map(|id| ids::user_ref(id)).collect()).collect())
}

/// The profile with this account id.
pub(crate) async fn find(caller: &Caller, id: &str) -> ApiResult<Profile> {
    Ok(caller.client.profile(Some(user_ref(id)?)).await?)
}

/// The profile with this name. A remote one is fetched again first, unless that was done recently.
pub(crate) async fn refreshed(caller: &Caller, name: String) -> ApiResult<Profile> {
    let profile = caller.client.profile(Some(name)).await?;
    if !backfill::account(caller, &profile).await {
        return Ok(profile);
    }
    Ok(caller.client.profile(Some(format!("~{}", profile.user))).await?)
}

/// The name in `ann`, `@ann` or `ann@social.example`, unless the domain is another server's.
pub(crate) fn local_name(caller: &Caller, acct: &str) -> Option<String> {
    let acct = acct.trim_start_matches('@');
    let (name, host) = acct.split_once('@').unwrap_or((acct, ""));
    let here = caller.base.split_once("://").map_or("", |(_, host)| host);
    let is_here = host.is_empty()
        || caller.gateway.is_own_domain(host)
        || [here, here.split(':').next().unwrap_or(here)].iter().any(|own| own.eq_ignore_ascii_case(host));
    (is_here && !name.is_empty()).then(|| name.to_owned())
}

/// The name under which the cluster knows an account: [`local_name`], or else the handle of a remote account.
pub(crate) fn account_name(caller: &Caller, acct: &str) -> Option<String> {
    local_name(caller, acct).or_else(|| Handle::parse(acct).map(|handle| handle.to_string()))
}

/// The caller's relationship with a user.
pub(crate) async fn relationship_with(caller: &Caller, user: &str) -> ApiResult<Relationship> {
    caller.client.relationships(vec![user.to_owned()]).await?.pop().ok_or_else(ApiError::not_found)
}

/// The caller's settings for each of these accounts.
pub(crate) async fn account_options(caller: &Caller, found: &[Relationship]) -> ApiResult<Vec<AccountOptions>> {
    let query = reads::accounts::options(found.iter().map(|one| one.user).collect());
    let mut options = caller.client.read(query).await?;
    options.resize(found.len(), AccountOptions::default());
    Ok(options)
}

/// Responds with the caller's relationship with a user.
pub(crate) async fn relationship_response(caller: &Caller, user: &str) -> ApiResult {
    let found = relationship_with(caller, user).await?;
    json(&relationship(&found, &account_options(caller, &[found]).await?[0]))
}

/// Responds with a list of accounts.
pub(crate) async fn accounts_response(caller: &Caller, profiles: &[Profile]) -> ApiResult {
    let site = caller.gateway.site().await;
    json(&profiles.iter().map(|profile| account(profile, &caller.base, &site)).collect::<Vec<_>>())
}

/// One page of related users, the newest relation first.
pub(crate) async fn related(
    caller: &Caller,
    accounts: &Related,
    page: &Page,
    last: Option<String>,
) -> ApiResult<Vec<(Hlc, Profile)>> {
    Ok(caller.client.read(reads::accounts::related(accounts.clone(), page.range(), last)).await?)
}

/// Responds with one page of the users who are related to a user or a post.
pub(crate) async fn related_response(caller: &Caller, uri: &Uri, params: &PageParams, accounts: Related) -> ApiResult {
    let page = params.page(PageSize::ACCOUNTS);
    // Some programs pass the id of the last account that they got, instead of following the `Link` header.
    let last = params.max_id.1.map(ids::of_user).or(params.max_id.0.map(|id| id.to_string()));
    let last = last.and_then(|id| ids::user_ref(&id));
    let is_after_account = last.is_some() && params.max_id.1.is_none();
    // One more shows whether the page ends among accounts with the same timestamp.
    let mut longer = page;
    longer.limit += 1;
    let mut found = related(caller, &accounts, &longer, last).await?;
    if let Some(longer) = longer.wait_for_late_items(&caller.client, found.first().map(|(at, _)| *at)).await {
        found = related(caller, &accounts, &longer, None).await?;
    }
    let beyond =
        (found.len() > to_usize(page.limit)).then(|| found.remove(if page.is_upwards() { 0 } else { found.len() - 1 }));
    let cursors = [params.max_id, params.since_id, params.min_id];
    let is_shared = |at: Hlc| {
        beyond.as_ref().is_some_and(|(other, _)| *other == at)
            || cursors.iter().any(|cursor| cursor.0 == Some(at.0))
            || is_after_account
    };
    let mut links = page.links(&found);
    for (link, edge) in [(&mut links.newest, found.first()), (&mut links.oldest, found.last())] {
        if let Some((link, (at, profile))) = link.as_mut().zip(edge).filter(|(_, (at, _))| is_shared(*at)) {
            *link = ids::of_position(*at, profile.user);
        }
    }
    let profiles: Vec<Profile> = found.into_iter().map(|(_, profile)| profile).collect();
    let response = match matches!(accounts, Related::Of(None, Collection::Mute)) {
        true => muted_response(caller, &profiles).await?,
        false => accounts_response(caller, &profiles).await?,
    };
    Ok(with_links(response, caller, uri, links))
}

/// Responds with `MutedAccount` entities, which say when each mute ends.
async fn muted_response(caller: &Caller, profiles: &[Profile]) -> ApiResult {
    let query = reads::accounts::options(profiles.iter().map(|profile| profile.user).collect());
    let options = caller.client.read(query).await?;
    let site = caller.gateway.site().await;
    let entity = |(index, profile): (usize, &Profile)| {
        let mut entity = account(profile, &caller.base, &site);
        entity["mute_expires_at"] = serde_json::json!(expiry(options.get(index).and_then(|one| one.mute.expires)));
        entity
    };
    json(&profiles.iter().enumerate().map(entity).collect::<Vec<_>>())
}
