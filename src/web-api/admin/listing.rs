//! What the admin resources share: pages, and lookups that include suspended accounts.

use std::sync::Arc;

use axum::http::Uri;
use serde::Serialize;

use crate::common::paging::{Links, PageParams, PageSize, with_links};
use crate::common::users::user_ref;
use gaggle_base::time::Hlc;
use gaggle_client::v2::admin_model::{AccountView, Listing};
use gaggle_client::v2::{PostView, TimeRange, reads};
use gaggle_web::entities::account::{Account, Accounts, named};
use gaggle_web::entities::{dates, status};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::response::json;
use gaggle_web::server::staff::Staff;

const PAGE: PageSize = PageSize { default: 100, max: 200 };

/// The requested page.
pub(super) fn range(params: &PageParams) -> TimeRange {
    params.page(PAGE).range()
}

/// Responds with the entities of a page, and the links to its neighbours.
pub(super) fn respond<T>(
    staff: &Staff,
    uri: &Uri,
    range: TimeRange,
    listing: &Listing<T>,
    entities: &[impl Serialize],
) -> ApiResult {
    let at = |(at, _): &(Hlc, T)| *at;
    let has_older = listing.is_full || range.after.is_some();
    let links = Links::of_timestamps(listing.found.first().map(at), listing.found.last().filter(|_| has_older).map(at));
    Ok(with_links(json(&entities)?, &staff.caller, uri, links))
}

/// The timestamp that is the id of a report, a post or an announcement. A malformed id is a 404.
pub(super) fn timestamp(id: &str) -> ApiResult<Hlc> {
    id.parse().map(Hlc).map_err(|_| ApiError::not_found())
}

/// The cluster's time.
pub(super) fn now() -> Hlc {
    Hlc::at(dates::now())
}

/// The account with this account id.
pub(super) async fn find_account(staff: &Staff, id: &str) -> ApiResult<AccountView> {
    staff.read(reads::admin::account(user_ref(id)?)).await
}

/// The accounts that the statuses of these posts refer to, including suspended authors.
pub(super) async fn accounts_of(staff: &Staff, posts: &[&PostView]) -> ApiResult<Accounts> {
    let caller = &staff.caller;
    let names = status::names(posts.iter().copied());
    let mut accounts = caller.accounts(names).await?;
    let site = caller.gateway.site().await;
    for post in posts {
        if named(&accounts, &post.author).is_some() {
            continue;
        }
        let author = staff.read(reads::admin::account(post.author.clone())).await;
        match author {
            Ok(author) => {
                let author = Account::new(author.profile, &caller.base, Arc::clone(&site))?;
                accounts.insert(post.author.to_lowercase(), Some(Arc::new(author)));
            }
            Err(error) if error.is_not_found() => {}
            Err(error) => return Err(error),
        }
    }
    Ok(accounts)
}

/// Responds with one page of entities that are all in memory, by the timestamps of their records.
pub(super) fn respond_from(
    staff: &Staff,
    uri: &Uri,
    mut params: PageParams,
    all: &[(Hlc, serde_json::Value)],
) -> ApiResult {
    let dated = all.iter().map(|(at, entity)| (*at, entity));
    // The links hold timestamps, but scripts also page by the ids of entities.
    for cursor in [&mut params.max_id, &mut params.since_id, &mut params.min_id] {
        let Some(id) = cursor.0.map(|id| id.to_string()) else { continue };
        if let Some((at, _)) = all.iter().find(|(_, entity)| entity["id"] == id) {
            cursor.0 = Some(at.0);
        }
    }
    let page = params.page(PAGE);
    let found = page.range().select(dated.collect(), Some);
    let entities: Vec<_> = found.iter().map(|(_, entity)| entity).collect();
    Ok(with_links(json(&entities)?, &staff.caller, uri, page.links(&found)))
}
