//! The admin API that lists and shows accounts.

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;

use crate::admin::listing::{self, find_account};
use crate::auth::invites;
use crate::common::paging::PageParams;
use gaggle_base::build;
use gaggle_client::v2::Role;
use gaggle_client::v2::admin_model::{AccountFilter, AccountView};
use gaggle_client::v2::reads;
use gaggle_web::compat;
use gaggle_web::entities::{admin, role};
use gaggle_web::error::ApiResult;
use gaggle_web::ids;
use gaggle_web::params::Params;
use gaggle_web::params::rules::{Only, Rule};
use gaggle_web::response::{empty_list, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Moderator, Staff};

const ADMIN_ACCOUNTS: &[Rule] = &[
    Rule("email", Only::Empty, "finding accounts by email address"),
    Rule("ip", Only::Empty, "finding accounts by IP address"),
    Rule("invited_by", Only::Empty, "finding accounts by who invited them"),
];

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/admin/accounts", Scope("admin:read:accounts"), list)
        .with_rules(ADMIN_ACCOUNTS)
        .get("/api/v2/admin/accounts", Scope("admin:read:accounts"), list)
        .with_rules(ADMIN_ACCOUNTS)
        .get("/api/v1/admin/accounts/{id}", Scope("admin:read:accounts"), show)
        // No account is ever in the states that these end.
        .post("/api/v1/admin/accounts/{id}/enable", Scope("admin:write:accounts"), show)
        .post("/api/v1/admin/accounts/{id}/unsensitive", Scope("admin:write:accounts"), show)
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    Active,
    Pending,
    Disabled,
    Silenced,
    Suspended,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Origin {
    Local,
    Remote,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Permissions {
    Staff,
}

/// The filters of both versions of the list.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    status: Option<Status>,
    active: Option<bool>,
    pending: Option<bool>,
    disabled: Option<bool>,
    silenced: Option<bool>,
    suspended: Option<bool>,
    sensitized: Option<bool>,
    origin: Option<Origin>,
    remote: Option<bool>,
    by_domain: Option<String>,
    permissions: Option<Permissions>,
    staff: Option<bool>,
    role_ids: Vec<String>,
    username: Option<String>,
    display_name: Option<String>,
}

impl Filter {
    /// Whether it asks for a status, by the parameter of version 2 or by the flag of version 1.
    fn has(&self, status: Status, flag: Option<bool>) -> bool {
        self.status == Some(status) || flag == Some(true)
    }

    fn is_pending(&self) -> bool {
        self.has(Status::Pending, self.pending)
    }

    /// Whether it asks for a kind of account that the list never has. It has only local accounts.
    fn is_empty(&self) -> bool {
        self.origin == Some(Origin::Remote)
            || self.by_domain.is_some()
            || [self.remote, self.sensitized].contains(&Some(true))
            || self.has(Status::Disabled, self.disabled)
            || (self.has(Status::Active, self.active) && self.has(Status::Suspended, self.suspended))
    }

    fn into_query(self) -> AccountFilter {
        let is_suspended = self.has(Status::Suspended, self.suspended);
        let is_staff = self.permissions.is_some() || self.staff == Some(true);
        let roles = match self.role_ids.is_empty() {
            true => is_staff.then(|| vec![Role::Moderator, Role::Admin]),
            false => Some(self.role_ids.iter().filter_map(|id| role::with_id(id)).collect()),
        };
        // No name is that long, and the cluster's keys have a limit.
        let shorten = |text: &str| text.trim().chars().take(100).collect::<String>();
        build!(AccountFilter {
            is_suspended: (is_suspended || self.has(Status::Active, self.active)).then_some(is_suspended),
            is_silenced: self.has(Status::Silenced, self.silenced).then_some(true),
            roles,
            name: self.username.map(|name| shorten(name.trim().trim_start_matches('@'))),
            display_name: self.display_name.as_deref().map(shorten),
            ..AccountFilter::default()
        })
    }
}

async fn list(
    Moderator(staff): Moderator,
    uri: Uri,
    Params((mut params, filter)): Params<(PageParams, Filter)>,
) -> ApiResult {
    if filter.is_empty()
        || (filter.has(Status::Silenced, filter.silenced) && !compat::has_sanctions(&staff.operator()).await?)
    {
        return Ok(empty_list());
    }
    if filter.is_pending() {
        return invites::pending(&staff, filter.username.as_deref()).await;
    }
    // The links hold times of registration, but apps also page by the ids of accounts.
    for cursor in [&mut params.max_id, &mut params.since_id, &mut params.min_id] {
        if let Some(id) = cursor.0.map(|id| id.to_string()).filter(|id| id != "0" && ids::user_ref(id).is_some()) {
            cursor.0 = Some(find_account(&staff, &id).await?.profile.since.0);
        }
    }
    let range = listing::range(&params);
    let page = staff.read(reads::admin::accounts(filter.into_query(), range)).await?;
    let (base, site) = (&staff.caller.base, staff.caller.gateway.site().await);
    let accounts: Vec<_> =
        page.found.iter().map(|(_, view)| admin::account(&view.profile, view.is_suspended, base, &site)).collect();
    listing::respond(&staff, &uri, (range, &page), &accounts)
}

async fn show(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    match find_account(&staff, &id).await {
        Err(error) if error.is_not_found() => invites::one_pending(&staff, &id).await,
        found => respond(&staff, &found?).await,
    }
}

/// Responds with an account.
pub(super) async fn respond(staff: &Staff, view: &AccountView) -> ApiResult {
    let site = staff.caller.gateway.site().await;
    json(&admin::account(&view.profile, view.is_suspended, &staff.caller.base, &site))
}
