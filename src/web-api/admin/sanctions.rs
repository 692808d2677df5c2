//! What staff do to accounts: warn, silence, disable, suspend and delete them.

use axum::extract::Path;
use serde::Deserialize;

use crate::admin::accounts::respond;
use crate::admin::listing::{self, find_account};
use crate::admin::reports;
use crate::common::deletion;
use gaggle_base::convert;
use gaggle_client::v2::admin_model::{AccountView, Sanction, Warning};
use gaggle_client::v2::sanction::Source;
use gaggle_client::v2::strike::{Measure, Strike};
use gaggle_client::v2::{Collection, Operation, Profile, RecordKey, Value, key_of, reads};
use gaggle_engine::jobs::Task;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::params::rules::{Only, Rule};
use gaggle_web::response::empty_object;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Admin, Event, Moderator, Staff};

const ADMIN_ACTION: &[Rule] = &[Rule("warning_preset_id", Only::Empty, "warning presets")];

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .delete("/api/v1/admin/accounts/{id}", Scope("admin:write:accounts"), delete_account)
        .post("/api/v1/admin/accounts/{id}/action", Scope("admin:write:accounts"), act)
        .with_rules(ADMIN_ACTION)
        .post("/api/v1/admin/accounts/{id}/enable", Scope("admin:write:accounts"), enable)
        .post("/api/v1/admin/accounts/{id}/unsilence", Scope("admin:write:accounts"), unsilence)
        .post("/api/v1/admin/accounts/{id}/unsuspend", Scope("admin:write:accounts"), unsuspend)
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    None,
    Sensitive,
    Disable,
    Silence,
    Suspend,
}

#[derive(Deserialize)]
struct ActionParams {
    r#type: Action,
    report_id: Option<String>,
    /// The reason. It goes into the audit log, and to a user who is warned or silenced.
    text: Option<String>,
    /// A remark that only the audit log gets.
    note: Option<String>,
    /// Makes the action `none` a warning, and shows the text to a suspended user.
    warn: Option<bool>,
    /// Also sends an e-mail, if the user has a confirmed address. That shows the text to a suspended user too.
    send_email_notification: Option<bool>,
    /// Locks or unlocks the account that it suspends. Without it, a locked account stays locked.
    lock: Option<bool>,
}

/// Acts against an account, and resolves the report that led to it.
async fn act(Moderator(staff): Moderator, Path(id): Path<String>, Params(params): Params<ActionParams>) -> ApiResult {
    let account = find_account(&staff, &id).await?;
    let profile = account.profile.clone();
    let report = match &params.report_id {
        Some(id) => Some(reports::find(&staff, id).await?),
        None => None,
    };
    if report.as_ref().is_some_and(|(_, report)| report.report.account != profile.user) {
        return Err(ApiError::invalid("The report is about another account"));
    }
    let [reason, note] = [&params.text, &params.note].map(|text| convert::plain(text.as_deref().unwrap_or_default()));
    let reason = reason.trim();
    let note = note.trim();
    let mail = (params.send_email_notification == Some(true)).then(|| staff.caller.public_base());
    let inform = |measure| notice(&staff, &profile, Strike::new(profile.user, measure, reason).mailed(mail));
    if params.lock == Some(true) && !matches!(params.r#type, Action::Suspend) {
        return Err(ApiError::invalid("Only a suspension can lock an account"));
    }
    let (action, ops) = match params.r#type {
        Action::None if params.warn == Some(true) => ("warn_account", inform(Measure::Warn)?),
        Action::None => ("review_account", Vec::new()),
        Action::Silence => {
            staff.check_outranks(&profile)?;
            (
                "silence_account",
                [vec![set(Collection::Silence, &profile, Value::On)], inform(Measure::Silence)?].concat(),
            )
        }
        Action::Suspend => {
            staff.check_outranks(&profile)?;
            // The web UI of release 2a59f548 sends a private note as the text.
            let shown = if params.warn == Some(true) || mail.is_some() { reason } else { "" };
            let strike = Strike::new(profile.user, Measure::Suspend, shown).mailed(mail);
            suspension(&staff, &account, strike, params.lock).await?
        }
        Action::Disable => ("disable_account", vec![disabling(&staff, &profile)?]),
        Action::Sensitive => {
            return Err(ApiError::unsupported("this type of action. Use none, disable, silence or suspend"));
        }
    };
    let detail = Vec::from_iter([note, reason].into_iter().filter(|text| !text.is_empty())).join(" / ");
    let event = Event::new(action).account(profile.user).detail(&detail);
    let mut resolution = report.and_then(|(id, report)| reports::resolution(&staff, id, &report));
    if let Some((resolved, triage)) = resolution.clone() {
        match staff.act_all(vec![event.clone(), resolved], [&ops[..], &[triage]].concat()).await {
            Ok(true) => resolution = None,
            Err(error) if !error.is_out_of_space() => return Err(error),
            // The account has the sanction already, or only the sanction is exempt from the quota or may use the disk reserve.
            Ok(false) | Err(_) => impose(&staff, event, ops).await?,
        }
    } else {
        impose(&staff, event, ops).await?;
    }
    staff.caller.gateway.forget(&profile.name);
    staff.caller.gateway.forget_site().await;
    reports::decide(&staff, resolution).await?;
    // An earlier e-mail may have asked the user to log in.
    if let Some(base) = mail.filter(|_| action == "disable_account" && profile.disabled.is_none()) {
        let subject = "The moderators have disabled your login";
        let body = Strike::letter_without_login(subject, base);
        staff.operator().enqueue(Task::letter(profile.user, listing::now(), subject, &body)).await?;
    }
    if action == "suspend_account" {
        reports::resolve_after_suspension(&staff, profile.user).await?;
    }
    Ok(empty_object())
}

/// The name in the audit log and the writes of a suspension. A repeated one can lock or unlock the account.
async fn suspension(
    staff: &Staff,
    AccountView { profile, is_suspended }: &AccountView,
    strike: Strike,
    lock: Option<bool>,
) -> ApiResult<(&'static str, Vec<Operation>)> {
    let operator = staff.operator();
    let was_locked = !operator.read(reads::standing::locked(vec![profile.user])).await?.is_empty();
    let set_lock = |value| Some(set(Collection::SuspensionLock, profile, value));
    let (change, lock, strike) = match (lock, was_locked) {
        // The e-mail would invite the user to log in, and its address may be a thief's.
        (Some(true), _) => (Some("lock_account"), set_lock(Value::On), (!is_suspended).then(|| strike.mailed(None))),
        (Some(false), true) => {
            // A second strike would need a second appeal. But that of a bulk action ends with its undo.
            let causes = staff.operator().read(reads::standing::causes(vec![profile.user])).await?.concat();
            let has_strike = causes
                .iter()
                .any(|one| (one.measure, one.source) == (Measure::Suspend, Source::Decision) && one.strike.is_some());
            (
                Some("unlock_account"),
                set_lock(Value::Off),
                Some(strike).filter(|one| !has_strike || !one.text.is_empty()),
            )
        }
        // A strike would open an account that is locked because it has none.
        (None, true) => (None, None, None),
        (Some(false) | None, false) => (None, None, Some(strike)),
    };
    let cause = (change != Some("unlock_account")).then(|| set(Collection::Suspend, profile, Value::On));
    let mut ops = Vec::from_iter(cause.into_iter().chain(lock));
    if let Some(strike) = strike {
        ops.extend(notice(staff, profile, strike)?);
    }
    Ok((change.filter(|_| *is_suspended).unwrap_or("suspend_account"), ops))
}

/// Stores a sanction and the writes that follow it. If a repeated sanction is not stored, those still are.
async fn impose(staff: &Staff, event: Event, ops: Vec<Operation>) -> ApiResult<()> {
    let rest = Vec::from_iter(ops.iter().skip(1).cloned());
    if !staff.act_all(vec![event.clone()], ops).await? && !rest.is_empty() {
        staff.act_all(vec![event], rest).await?;
    }
    Ok(())
}

/// The write that bars a login. The user gets no notification, because they could not read one.
fn disabling(staff: &Staff, profile: &Profile) -> ApiResult<Operation> {
    if profile.remote.is_some() {
        return Err(ApiError::invalid("An account of another server does not log in here. Silence or suspend it"));
    }
    staff.check_outranks(profile)?;
    Ok(set(Collection::Disabled, profile, Value::On))
}

async fn enable(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    let profile = &find_account(&staff, &id).await?.profile;
    // Another host may know that the login is disabled.
    let may_be_disabled = staff.check_outranks(profile).is_ok();
    if profile.disabled.is_some() || may_be_disabled {
        let event = Event::new("enable_account").account(profile.user);
        staff.act(event, set(Collection::Disabled, profile, Value::Off)).await?;
        gaggle_web::sso::resume(&staff.operator(), profile.user).await?;
    }
    respond(&staff, &find_account(&staff, &id).await?).await
}

async fn unsilence(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    let profile = &find_account(&staff, &id).await?.profile;
    let event = Event::new("unsilence_account").account(profile.user);
    staff.act(event, set(Collection::Silence, profile, Value::Off)).await?;
    staff.caller.gateway.forget(&profile.name);
    respond(&staff, &find_account(&staff, &id).await?).await
}

async fn unsuspend(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    let profile = find_account(&staff, &id).await?.profile;
    staff.check_outranks(&profile)?;
    let event = Event::new("unsuspend_account").account(profile.user);
    staff.act(event, set(Collection::Suspend, &profile, Value::Off)).await?;
    staff.caller.gateway.forget_site().await;
    // A block of its server still holds.
    respond(&staff, &find_account(&staff, &id).await?).await
}

/// Deletes a suspended account as its user would. If this request is interrupted, the job finishes it.
async fn delete_account(Admin(staff): Admin, Path(id): Path<String>) -> ApiResult {
    let account = find_account(&staff, &id).await?;
    let operator = staff.operator();
    let user = account.profile.user;
    staff.check_outranks(&account.profile)?;
    let ops = deletion::order(&operator, user);
    staff.act_all(vec![Event::new("delete_account").account(user)], ops).await?;
    operator.as_account(user).finish_deletion().await?;
    respond(&staff, &account).await
}

fn set(collection: Collection, profile: &Profile, value: Value) -> Operation {
    Operation::set_account(collection, format!("~{}", profile.user), value)
}

/// The writes that inform a local user. For a remote account, they only record a warning or a silence.
fn notice(staff: &Staff, profile: &Profile, strike: Strike) -> ApiResult<Vec<Operation>> {
    let seed = staff.caller.random()?;
    if profile.remote.is_none() {
        return Ok(vec![strike.write(seed)]);
    }
    let sanction = match strike.measure {
        Measure::Warn => Sanction::None,
        Measure::Silence => Sanction::Silence,
        Measure::Suspend | Measure::RemovePost => return Ok(Vec::new()),
    };
    let warning = Warning { account: profile.user, sanction, text: strike.text };
    Ok(vec![Operation::set(Collection::Warning, RecordKey::Id(key_of(seed)), Value::of(&warning))])
}
