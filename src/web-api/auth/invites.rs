//! How staff let people in: invites, new accounts, the approval of sign-ups, and reset links.

use std::time::Duration;

use axum::extract::Path;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::auth::access::session_token;
use crate::common::users;
use gaggle_base::convert::plain;
use gaggle_base::limits::{INVITE_DAYS_MAX, INVITE_USES_MAX};
use gaggle_base::time::Hlc;
use gaggle_base::topology::Registration;
use gaggle_client::v2::access::{InviteTerms, SignUp};
use gaggle_client::v2::admin_model::AccountView;
use gaggle_client::v2::{Collection, NewAccount, Operation, Profile, RecordKey, Stored, Value, reads};
use gaggle_web::entities::account::handle;
use gaggle_web::entities::admin;
use gaggle_web::entities::dates::time;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::oauth::{address_list, mail, sign_ups};
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::Caller;
use gaggle_web::server::staff::{Admin, Event, Moderator, Staff};
use gaggle_web::token::code_of;

const NOTE_CHARS_MAX: usize = 100;
/// The invites of a list that are queued at a time, so that they share their syncs.
const QUEUED_AT_ONCE: usize = 32;
const RESET_LINK_LIFETIME: Duration = Duration::from_hours(7 * 24);

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .post("/api/gaggle/admin/accounts", Scope("admin:write:accounts"), create_account)
        .post("/api/gaggle/admin/accounts/{id}/reset_link", Scope("admin:write:accounts"), reset_link)
        .put("/api/gaggle/admin/approval", Scope("admin:write:accounts"), set_approval)
        .get("/api/gaggle/admin/invites", Scope("admin:read:accounts"), list)
        .post("/api/gaggle/admin/invites", Scope("admin:write:accounts"), create)
        .delete("/api/gaggle/admin/invites/{id}", Scope("admin:write:accounts"), revoke)
        .post("/api/v1/admin/accounts/{id}/approve", Scope("admin:write:accounts"), approve)
        .post("/api/v1/admin/accounts/{id}/reject", Scope("admin:write:accounts"), reject)
}

/// The URL that others reach the site at.
fn site_url(caller: &Caller) -> &str {
    caller.gateway.topology.web.url.as_deref().unwrap_or(&caller.base)
}

fn check_not_closed(staff: &Staff) -> ApiResult<()> {
    if staff.caller.gateway.settings.engine.is_sso_only {
        return Err(ApiError::unprocessable("New members join this server with single sign-on."));
    }
    if staff.caller.gateway.topology.registration != Registration::Closed {
        return Ok(());
    }
    Err(ApiError::unprocessable("Registration is closed. An admin can open it under Administration, Settings"))
}

async fn list(Moderator(staff): Moderator) -> ApiResult {
    let invites =
        staff.operator().read(reads::auth::invites(staff.operator().cluster_time())).await?.into_iter().map(|invite| {
            json!({
                "id": invite.id.to_string(),
                "note": invite.terms.note,
                "uses": invite.uses,
                "max_uses": invite.terms.max_uses,
                "created_at": time(invite.created),
                "expires_at": time(Hlc::at(invite.until)),
            })
        });
    json(
        &json!({"invites": invites.collect::<Vec<_>>(), "can_send_email": staff.caller.gateway.settings.email.is_some()}),
    )
}

#[derive(Deserialize)]
struct InviteParams {
    days: Option<u64>,
    max_uses: Option<u32>,
    note: Option<String>,
    /// Send a link to each address of this list instead of returning one.
    email: Option<String>,
}

async fn create(Moderator(staff): Moderator, Params(params): Params<InviteParams>) -> ApiResult {
    check_not_closed(&staff)?;
    let days = params.days.unwrap_or(7);
    let max_uses = params.max_uses.unwrap_or(1);
    let note = plain(params.note.as_deref().unwrap_or_default().trim());
    let problems = [
        (!(1..=INVITE_DAYS_MAX).contains(&days), format!("Days must be between 1 and {INVITE_DAYS_MAX}")),
        (!(1..=INVITE_USES_MAX).contains(&max_uses), format!("Uses must be between 1 and {INVITE_USES_MAX}")),
        (note.chars().count() > NOTE_CHARS_MAX, format!("Note is too long (maximum is {NOTE_CHARS_MAX} characters)")),
        (
            params.email.is_some() && (max_uses > 1 || !note.is_empty()),
            "An invite by e-mail has one use and no note".to_owned(),
        ),
    ];
    if let Some((_, problem)) = problems.into_iter().find(|(is_so, _)| *is_so) {
        return Err(ApiError::invalid(problem));
    }
    let caller = &staff.caller;
    let operator = staff.operator();
    if let Some(list) = &params.email {
        let addresses = address_list::parse(list).map_err(ApiError::invalid)?;
        let queued = stream::iter(addresses).map(|address| mail::enqueue_invite(&staff, address, days));
        let count =
            queued.buffer_unordered(QUEUED_AT_ONCE).try_fold(0, |count, ()| std::future::ready(Ok(count + 1))).await?;
        return json(&json!({"queued": count}));
    }
    let code = code_of(caller.random()?)?;
    let until = operator.time_in(Duration::from_hours(24 * days));
    let event = Event::new("create_invite").detail(format!("uses: {max_uses}, days: {days}"));
    let terms = Operation::invite_terms(&code, &InviteTerms { max_uses, note });
    staff.act_all(vec![event], vec![terms, Operation::invite(&code, until).map_err(ApiError::internal)?]).await?;
    json(
        &json!({"code": code, "url": format!("{}/signup?invite={code}", site_url(caller)), "expires_at": time(Hlc::at(until))}),
    )
}

async fn revoke(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    let open = staff.operator().read(reads::auth::invites(staff.operator().cluster_time())).await?;
    let invite = open.iter().find(|invite| invite.id.to_string() == id).ok_or_else(ApiError::not_found)?;
    staff
        .act(Event::new("revoke_invite"), Operation::set(Collection::Invite, RecordKey::Id(invite.id), Value::Off))
        .await?;
    Ok(empty_object())
}

#[derive(Deserialize)]
struct ApprovalParams {
    required: bool,
}

async fn set_approval(Admin(staff): Admin, Params(ApprovalParams { required }): Params<ApprovalParams>) -> ApiResult {
    check_not_closed(&staff)?;
    let (value, action) = if required { (Value::On, "require_approval") } else { (Value::Off, "end_approval") };
    staff.act(Event::new(action), Operation::set_own(Collection::SignUpApproval, value)).await?;
    json(&json!({"required": required}))
}

/// The `Admin::Account` entity of a sign-up that awaits approval.
pub(crate) async fn applicant(caller: &Caller, sign_up: &Stored<SignUp>) -> Json {
    let SignUp { name, reason, email, .. } = &sign_up.value;
    let date = Some(caller.client.recent_date(sign_up.written).await);
    let profile =
        Profile { user: sign_up.key, date, name: name.to_string(), since: sign_up.written, ..Profile::default() };
    let mut entity = admin::account(&profile, false, &caller.base, &*caller.gateway.site().await);
    entity["approved"] = false.into();
    entity["email"] = email.clone().unwrap_or_default().into();
    entity["invite_request"] = Some(reason.as_str()).filter(|reason| !reason.is_empty()).into();
    entity
}

async fn approve(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    let sign_up = sign_ups::find(&staff.caller.gateway, &id).await?;
    check_not_closed(&staff)?;
    sign_ups::approve(&staff, &sign_up).await?;
    let mut entity = applicant(&staff.caller, &sign_up).await;
    entity["approved"] = true.into();
    json(&entity)
}

async fn reject(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    let sign_up = sign_ups::find(&staff.caller.gateway, &id).await?;
    sign_ups::reject(&staff, &sign_up).await?;
    json(&applicant(&staff.caller, &sign_up).await)
}

#[derive(Deserialize)]
struct AccountParams {
    username: String,
    email: Option<String>,
    bot: Option<bool>,
}

/// Creates an account and returns its login link, as `gaggle admin create` does.
async fn create_account(Admin(staff): Admin, Params(params): Params<AccountParams>) -> ApiResult {
    let caller = &staff.caller;
    let operator = staff.operator();
    session_token(caller)?;
    let account = NewAccount {
        name: params.username.trim().trim_start_matches('@').parse().map_err(ApiError::invalid)?,
        email: params.email.as_deref().map(mail::read_address).transpose()?,
        is_bot: params.bot == Some(true),
        by: Some(staff.user),
        code: code_of(caller.random()?)?,
        until: operator.time_in(RESET_LINK_LIFETIME),
    };
    let user = operator.create_account(&account).await?;

    let NewAccount { name, code, until, .. } = &account;
    let is_mailed = account.gets_welcome(&caller.gateway.settings);
    if is_mailed {
        operator.enqueue(mail::welcome(user, name.as_str(), site_url(caller), operator.time())).await?;
    }
    caller.gateway.forget(name.as_str());
    json(&json!({
        "id": gaggle_web::ids::of_user(user),
        "username": name,
        "url": format!("{}/login?username={name}&code={code}", site_url(caller)),
        "expires_at": time(Hlc::at(*until)),
        "mailed": is_mailed,
    }))
}

/// Revokes all credentials of an account and returns a login link, as `gaggle invite --back` does.
async fn reset_link(Admin(staff): Admin, Path(id): Path<String>) -> ApiResult {
    let caller = &staff.caller;
    let operator = staff.operator();
    session_token(caller)?;
    // A stolen account is suspended first.
    let AccountView { profile, .. } = operator.read(reads::admin::account(users::user_ref(&id)?)).await?;
    staff.check_outranks(&profile)?;
    let code = code_of(caller.random()?)?;
    let until = operator.time_in(RESET_LINK_LIFETIME);
    let lockout = Operation::lockout(profile.user).map_err(ApiError::internal)?;
    let invite = Operation::invite_back(profile.user, &code, until).map_err(ApiError::internal)?;
    staff.act_all(vec![Event::new("create_reset_link").account(profile.user)], vec![lockout, invite]).await?;
    caller.gateway.forget(&profile.name);
    let url = format!("{}/login?username={}&code={code}", site_url(caller), handle(&profile.name));
    json(&json!({"url": url, "expires_at": time(Hlc::at(until))}))
}
