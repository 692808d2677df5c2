//! The parameters that select accounts, for their list and for bulk actions.

use serde::Deserialize;

use crate::admin::listing::find_account;
use crate::common::paging::PageParams;
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::access::SignUp;
use gaggle_client::v2::admin_model::{AccountFilter, AccountOrigin, Selection};
use gaggle_client::v2::{Role, Stored, TimeRange, reads};
use gaggle_federation::discovery::parse_domain;
use gaggle_web::entities::role;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::oauth::sign_ups;
use gaggle_web::server::staff::Staff;

/// The accounts whose addresses one query returns.
const ADDRESSES_AT_ONCE: usize = 200;

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    Active,
    Pending,
    Disabled,
    Silenced,
    Suspended,
    Sensitized,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Permissions {
    Staff,
}

/// The filters of both versions of the list.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Filter {
    status: Option<Status>,
    active: Option<bool>,
    pending: Option<bool>,
    disabled: Option<bool>,
    silenced: Option<bool>,
    suspended: Option<bool>,
    sensitized: Option<bool>,
    origin: Option<AccountOrigin>,
    local: Option<bool>,
    remote: Option<bool>,
    by_domain: Option<String>,
    permissions: Option<Permissions>,
    staff: Option<bool>,
    role_ids: Vec<String>,
    username: Option<String>,
    display_name: Option<String>,
    email: Option<String>,
    ip: Option<String>,
    invited_by: Option<String>,
    invite_id: Option<String>,
    /// The most seconds since the site first stored the account.
    max_age: Option<u64>,
}

impl Filter {
    /// Version 1 lists local accounts unless it is asked for others.
    pub(super) fn of_version_1(self) -> Self {
        Self { local: self.local.or(Some(self.by_domain.is_none())), ..self }
    }

    /// Whether it asks for a status, by the parameter of version 2 or by the flag of version 1.
    fn has(&self, status: Status, flag: Option<bool>) -> bool {
        self.status == Some(status) || flag == Some(true)
    }

    pub(super) fn is_pending(&self) -> bool {
        self.has(Status::Pending, self.pending)
    }

    /// Whether it asks for a state that no account has.
    pub(super) fn is_empty(&self) -> bool {
        let is_contradictory = self.has(Status::Active, self.active) && self.has(Status::Suspended, self.suspended);
        is_contradictory || self.has(Status::Sensitized, self.sensitized)
    }

    pub(super) fn selection(&self, staff: &Staff) -> ApiResult<Selection> {
        let is_suspended = self.has(Status::Suspended, self.suspended);
        let is_staff = self.permissions.is_some() || self.staff == Some(true);
        let roles = match self.role_ids.is_empty() {
            true => is_staff.then(|| vec![Role::Moderator, Role::Admin]),
            false => Some(self.role_ids.iter().filter_map(|id| role::with_id(id)).collect()),
        };
        // The cluster's keys have a limit.
        let shorten = |text: &str| text.trim().chars().take(100).collect::<String>().to_lowercase();
        let flags = [(self.remote, AccountOrigin::Remote), (self.local, AccountOrigin::Local)];
        let invite = self.invite_id.as_deref().map(str::parse).transpose();
        Ok(Selection {
            filter: AccountFilter {
                is_suspended: (is_suspended || self.has(Status::Active, self.active)).then_some(is_suspended),
                is_silenced: self.has(Status::Silenced, self.silenced).then_some(true),
                is_disabled: self.has(Status::Disabled, self.disabled).then_some(true),
                roles,
                name: self.username.as_deref().map(|name| shorten(name.trim().trim_start_matches('@'))),
                display_name: self.display_name.as_deref().map(shorten),
            },
            origin: self.origin.or(flags.into_iter().find_map(|(flag, origin)| flag?.then_some(origin))),
            domain: self.by_domain.as_deref().map(domain_pattern),
            invite: invite.map_err(|_| ApiError::invalid("invite_id must be the id of an invite"))?,
            // The empty name matches no account.
            invited_by: self.invited_by.as_deref().map(|id| ids::user_ref(id).unwrap_or_default()),
            // Mastodon's admins write a domain as `%@example.org`.
            email: self.email.as_deref().map(|email| shorten(email.trim_start_matches('%'))),
            ip: self
                .ip
                .as_deref()
                .map(|ip| ip.trim().parse())
                .transpose()
                .map_err(|error: String| ApiError::invalid(error))?,
            among: None,
            now: staff.operator().cluster_time(),
        })
    }

    /// The requested page, within the requested age.
    pub(super) async fn range(&self, staff: &Staff, mut params: PageParams) -> ApiResult<TimeRange> {
        // The links hold times of registration, but apps also page by the ids of accounts.
        for cursor in [&mut params.max_id, &mut params.since_id, &mut params.min_id] {
            if let Some(id) = cursor.0.map(|id| id.to_string()).filter(|id| id != "0" && ids::user_ref(id).is_some()) {
                cursor.0 = Some(self.position(staff, &id).await?.0);
            }
        }
        let mut range = crate::admin::listing::range(&params);
        let operator = staff.operator();
        if let Some(seconds) = self.max_age {
            let oldest = Wall(operator.cluster_time().0.saturating_sub(seconds.saturating_mul(1_000_000)));
            range.after = range.after.max(Some(operator.calendar().await?.timestamp(oldest)));
        }
        Ok(range)
    }

    async fn position(&self, staff: &Staff, id: &str) -> ApiResult<Hlc> {
        if !self.is_pending() {
            return Ok(find_account(staff, id).await?.profile.since);
        }
        match staff.read(reads::admin::applicant(ids::first_user(id).unwrap_or_default())).await? {
            Some((at, user)) if ids::of_user(user) == id => Ok(at),
            Some(_) | None => Ok(sign_ups::find(&staff.caller.gateway, id).await?.written),
        }
    }
}

/// A domain as handles have it, perhaps after `*.`. What is no domain matches nothing.
fn domain_pattern(text: &str) -> String {
    let (wildcard, domain) = text.trim().strip_prefix("*.").map_or(("", text.trim()), |parent| ("*.", parent));
    parse_domain(domain).map(|domain| format!("{wildcard}{domain}")).unwrap_or_default()
}

/// One page of the selected sign-ups that await approval, the newest first.
pub(super) async fn applicants(
    staff: &Staff,
    selection: &Selection,
    range: TimeRange,
) -> ApiResult<Vec<(Hlc, Stored<SignUp>)>> {
    let Selection { filter, origin, domain, among, .. } = selection;
    let needs_account = selection.needs_invite() || filter.roles.is_some() || filter.display_name.is_some();
    if needs_account || domain.is_some() || *origin == Some(AccountOrigin::Remote) {
        return Ok(Vec::new());
    }
    let mut all = sign_ups::list(&staff.caller.gateway).await?;
    all.retain(|one| {
        let name = ids::user_ref(&ids::of_user(one.key)).unwrap_or_default();
        one.value.name.folded().starts_with(filter.name.as_deref().unwrap_or_default())
            && among.as_ref().is_none_or(|among| among.contains(&name))
    });
    if selection.needs_addresses() {
        let mut addresses = Vec::new();
        for part in all.chunks(ADDRESSES_AT_ONCE) {
            let read = reads::sign_up_guards::addresses(part.iter().map(|one| one.key).collect(), selection.now);
            addresses.extend(staff.operator().read(read).await?);
        }
        all =
            all.into_iter().zip(addresses).filter(|(_, of)| selection.has_addresses(of)).map(|(one, _)| one).collect();
    }
    Ok(range.select(all.into_iter().map(|one| (one.written, one)).collect(), Some))
}
