//! The `Report`, `Admin::Report` and `Admin::Account` entities, and the entries of the audit log.

use serde_json::{Value, json};

use crate::entities::account::{self, Accounts, handle};
use crate::entities::attachment::attachment;
use crate::entities::dates::{time, wall_time};
use crate::entities::{role, site, status};
use crate::ids;
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::admin_model::{AccountView, EventView, ModeratedPost, Report, ReportView, Rule, SiteInfo};
use gaggle_client::v2::{Calendar, Profile, SitePictures, operator_id};

/// The `Admin::Account` entity. The list of accounts adds their addresses.
#[expect(clippy::fn_params_excessive_bools, reason = "it is the value of one key")]
pub fn account(profile: &Profile, is_suspended: bool, base: &str, site: &SitePictures) -> Value {
    let mut public = account::account(profile, base, site);
    public["suspended"] = is_suspended.into();
    json!({
        "id": ids::of_user(profile.user),
        "username": account::username(profile),
        "domain": profile.name.split_once('@').map(|(_, domain)| domain),
        "created_at": wall_time(profile.created_at()),
        "email": "",
        "ip": null,
        "ips": [],
        "locale": "en",
        "invite_request": null,
        "role": role::role(profile.role),
        "confirmed": true,
        "approved": true,
        "disabled": profile.disabled.is_some(),
        "silenced": profile.silenced.is_some(),
        "sensitized": false,
        "suspended": is_suspended,
        "account": public,
    })
}

/// The `Report` entity, which the reporter gets.
pub fn own_report(id: Hlc, date: Wall, report: &Report, posts: &[Hlc], target: &Value) -> Value {
    let rules: Vec<String> = report.classification.rules.iter().map(u32::to_string).collect();
    json!({
        "id": ids::of_timestamp(id),
        "action_taken": false,
        "action_taken_at": null,
        "category": report.classification.category,
        "comment": report.comment,
        "forwarded": false,
        "created_at": wall_time(date),
        "status_ids": posts.iter().copied().map(ids::of_timestamp).collect::<Vec<_>>(),
        "collection_ids": [],
        "rule_ids": (!rules.is_empty()).then_some(rules),
        "target_account": target,
    })
}

/// What reports are rendered with.
pub struct Lookups<'a> {
    pub base: &'a str,
    pub pictures: &'a SitePictures,
    pub calendar: &'a Calendar,
    pub info: &'a SiteInfo,
    /// The accounts that the reported posts refer to.
    pub accounts: &'a Accounts,
}

/// The `Admin::Report` entity. It has the further key `evidence_expires_at`, and each status `removed` and `since_report`.
pub fn report(id: Hlc, view: &ReportView, with: &Lookups<'_>) -> Value {
    let entity = |view: &AccountView| account(&view.profile, view.is_suspended, with.base, with.pictures);
    let status = |found: &ModeratedPost| {
        let mut status = serde_json::to_value(status::status(&found.post, with.accounts, with.base)?).ok()?;
        status["removed"] = found.is_removed.into();
        status["since_report"] = json!(found.since_report);
        if found.since_report.is_some() {
            let attachments = found.post.attachments().iter();
            status["media_attachments"] = attachments.map(|one| attachment(one, operator_id(), with.base)).collect();
        }
        Some(status)
    };
    let classification = view.triage.classification.as_ref().unwrap_or(&view.report.classification);
    let rules = classification.rules.iter().enumerate().filter_map(|(at, &id)| {
        let as_reported = || Some(Rule { id, text: classification.wordings.as_ref()?.get(at)? });
        with.info.rules().find(|rule| rule.id == id).or_else(as_reported)
    });
    json!({
        "id": ids::of_timestamp(id),
        "action_taken": view.triage.resolved.is_some(),
        "action_taken_at": view.triage.resolved.map(|(_, at)| time(at)),
        "category": classification.category,
        "comment": view.report.comment,
        "forwarded": view.is_forwarded.is_some(),
        "created_at": wall_time(with.calendar.date(id)),
        "updated_at": time(view.updated),
        "account": entity(&view.reporter),
        "target_account": entity(&view.target),
        "assigned_account": view.assigned.as_ref().map(entity),
        "action_taken_by_account": view.resolved_by.as_ref().map(entity),
        "evidence_expires_at": view.evidence_expiry.map(time),
        "statuses": view.posts.iter().filter_map(status).collect::<Vec<_>>(),
        "rules": rules.map(site::rule).collect::<Vec<_>>(),
    })
}

/// An entry of the audit log.
pub fn event(at: Hlc, date: Wall, view: &EventView) -> Value {
    json!({
        "id": ids::of_timestamp(at),
        "created_at": wall_time(date),
        "by": view.by.as_deref().map(handle),
        "action": view.event.action,
        "account": view.account.as_deref().map(handle),
        "detail": view.event.detail,
    })
}
