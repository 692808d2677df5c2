//! The admin API that lists and shows accounts.

use axum::extract::Path;
use axum::http::Uri;
use serde_json::{Value as Json, json};

use crate::admin::account_filter::{Filter, applicants};
use crate::admin::listing::{self, find_account};
use crate::auth::invites;
use crate::common::paging::PageParams;
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_client::v2::admin_model::{AccountView, Listing, Selection};
use gaggle_client::v2::{TimeRange, reads};
use gaggle_web::entities::admin;
use gaggle_web::error::ApiResult;
use gaggle_web::ids;
use gaggle_web::oauth::sign_ups;
use gaggle_web::params::Params;
use gaggle_web::response::{empty_list, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Moderator, Staff};

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/admin/accounts", Scope("admin:read:accounts"), list_v1)
        .get("/api/v2/admin/accounts", Scope("admin:read:accounts"), list)
        .get("/api/v1/admin/accounts/{id}", Scope("admin:read:accounts"), show)
        // No account is ever in the state that this ends.
        .post("/api/v1/admin/accounts/{id}/unsensitive", Scope("admin:write:accounts"), show)
}

async fn list_v1(moderator: Moderator, uri: Uri, Params((params, filter)): Params<(PageParams, Filter)>) -> ApiResult {
    list(moderator, uri, Params((params, filter.of_version_1()))).await
}

async fn list(
    Moderator(staff): Moderator,
    uri: Uri,
    Params((params, filter)): Params<(PageParams, Filter)>,
) -> ApiResult {
    if filter.is_empty() {
        return Ok(empty_list());
    }
    // Unlike a cursor, an age ends the list, so it adds no link.
    let linked = listing::range(&params);
    let selection = filter.selection(&staff)?;
    let range = filter.range(&staff, params).await?;
    if filter.is_pending() {
        let found = applicants(&staff, &selection, range).await?;
        let mut entities = Vec::new();
        for (_, sign_up) in &found {
            entities.push((sign_up.key, invites::applicant(&staff.caller, sign_up).await));
        }
        let page = Listing { is_full: found.len() == to_usize(range.limit), found };
        return listing::respond(&staff, &uri, linked, &page, &with_details(&staff, entities).await?);
    }
    let page = read(&staff, selection, range).await?;
    let accounts = entities(&staff, page.found.iter().map(|(_, view)| view).collect()).await?;
    listing::respond(&staff, &uri, linked, &page, &accounts)
}

async fn read(staff: &Staff, selection: Selection, range: TimeRange) -> ApiResult<Listing<AccountView>> {
    Ok(staff.operator().read(reads::admin::selected(selection, range)).await?)
}

async fn show(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    match find_account(&staff, &id).await {
        Err(error) if error.is_not_found() => {
            let sign_up = sign_ups::find(&staff.caller.gateway, &id).await?;
            let entity = invites::applicant(&staff.caller, &sign_up).await;
            json(&with_details(&staff, vec![(sign_up.key, entity)]).await?.pop())
        }
        found => respond(&staff, &found?).await,
    }
}

/// Responds with an account.
pub(super) async fn respond(staff: &Staff, view: &AccountView) -> ApiResult {
    json(&entities(staff, vec![view]).await?.pop())
}

async fn entities(staff: &Staff, views: Vec<&AccountView>) -> ApiResult<Vec<Json>> {
    let site = staff.caller.gateway.site().await;
    let mut entities = Vec::new();
    let suspended = views.iter().filter(|view| view.is_suspended && view.profile.remote.is_none());
    let read = reads::standing::locked(suspended.map(|view| view.profile.user).collect());
    let locked = staff.operator().read(read).await?;
    let read = reads::standing::causes(views.iter().map(|view| view.profile.user).collect());
    let mut causes = staff.operator().read(read).await?.into_iter();
    for view in views {
        let mut entity = admin::account(&view.profile, view.is_suspended, &staff.caller.base, &site);
        entity["locked_out"] = locked.contains(&view.profile.user).into();
        // A cause has the staff's note.
        let known = causes.next().filter(|_| staff.may_decide_about(view.profile.user));
        entity["causes"] = known.iter().flatten().map(gaggle_web::entities::strike::cause).collect();
        entities.push((view.profile.user, entity));
    }
    with_details(staff, entities).await
}

/// Adds to `Admin::Account` entities how their users have signed up.
async fn with_details(staff: &Staff, entities: Vec<(UserId, Json)>) -> ApiResult<Vec<Json>> {
    let (users, mut entities): (Vec<UserId>, Vec<Json>) = entities.into_iter().unzip();
    let operator = staff.operator();
    let addresses = operator.read(reads::sign_up_guards::addresses(users.clone(), operator.cluster_time())).await?;
    let invitations = operator.read(reads::admin::invitations(users)).await?;
    for ((entity, addresses), invitation) in entities.iter_mut().zip(addresses).zip(invitations) {
        entity["email"] = addresses.email.unwrap_or_default().into();
        entity["confirmed"] = addresses.is_confirmed.into();
        if let Some(ip) = addresses.ip.map(|ip| ip.to_string()) {
            entity["ips"] = json!([{"ip": ip, "used_at": entity["created_at"]}]);
            entity["ip"] = ip.into();
        }
        if let Some(invitation) = invitation {
            entity["invite_id"] = invitation.invite.to_string().into();
            entity["invited_by_account_id"] = invitation.by.map(ids::of_user).into();
        }
    }
    Ok(entities)
}
