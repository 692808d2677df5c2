//! What a notification from the site has besides the usual keys.

use std::sync::Arc;

use serde_json::{Map, Value, json};

use crate::entities::account::{Account, Accounts, named};
use crate::entities::admin::own_report;
use crate::entities::dates::wall_time;
use crate::error::ApiResult;
use crate::ids;
use gaggle_client::v2::site_notice::{NoticeView, Subject};
use gaggle_client::v2::{Notification, Profile};

/// The keys for a notification's type, in both versions of the API. `None` if an account is missing.
pub fn details(one: &Notification, accounts: &Accounts) -> Option<Map<String, Value>> {
    let created_at = || wall_time(one.created_at());
    let warning = |id: String, action: Value, text: &str, posts: Option<Vec<String>>| {
        let entity = json!({
            "id": id,
            "action": action,
            "text": text,
            "status_ids": posts,
            "target_account": named(accounts, &one.by)?.json,
            "appeal": null,
            "created_at": created_at(),
        });
        Some(Map::from_iter([("moderation_warning".to_owned(), entity)]))
    };
    if let Some(found) = &one.warning {
        return warning(ids::of_timestamp(one.timestamp.hlc), json!(found.sanction), &found.text, None);
    }
    let Some(notice) = one.notice.as_deref() else { return Some(Map::new()) };
    let id = notice.key.to_string();
    let (key, entity) = match &notice.subject {
        Subject::Warning { action, text, posts } => {
            return warning(id, json!(action), text, Some(posts.iter().copied().map(ids::of_timestamp).collect()));
        }
        Subject::Report { .. } => {
            let (filed, report, posts) = notice.report.as_ref()?;
            let target = named(accounts, &notice.about)?;
            let mut entity = own_report(*filed, one.created_at(), report, posts, &json!(target.json));
            entity["action_taken"] = (!notice.is_open).into();
            ("report", entity)
        }
        Subject::Severed { cause, target, followers, following } => {
            let event = json!({
                "id": id,
                "type": cause,
                "purged": false,
                "target_name": target,
                "followers_count": followers,
                "following_count": following,
                "created_at": created_at(),
            });
            ("event", event)
        }
        Subject::SignUp { count, .. } => ("sign_up", json!({"pending": notice.is_open, "count": count})),
        Subject::Wave { accounts } => {
            ("wave", json!({"id": if notice.about.is_empty() { &id } else { &notice.about }, "accounts": accounts}))
        }
        Subject::Appeal { .. } => ("appeal", json!({"id": id, "acct": notice.about})),
        Subject::Unpublished => return Some(Map::new()),
        Subject::Unsent { invitee } => ("invitee", json!(invitee)),
        Subject::Narrowed { text } => ("changes", json!(text)),
    };
    Some(Map::from_iter([(key.to_owned(), entity)]))
}

/// The number of sign-ups that a notification stands for, with the earlier ones of its group.
pub fn sign_ups(one: &Notification) -> Option<u32> {
    if let Subject::SignUp { count, .. } = one.notice.as_ref()?.subject { Some(count) } else { None }
}

/// A profile for the applicant that a notification comes from, who has no account yet.
pub(super) fn applicant(one: &Notification) -> Option<Profile> {
    let NoticeView { subject: Subject::SignUp { account, .. }, is_open: true, .. } = one.notice.as_deref()? else {
        return None;
    };
    Some(Profile {
        user: *account,
        name: one.by.clone(),
        since: one.timestamp.hlc,
        date: one.date,
        ..Profile::default()
    })
}

/// The accounts, with one for each applicant among these notifications.
pub fn with_applicants<'a>(
    mut accounts: Accounts,
    found: impl IntoIterator<Item = &'a Notification>,
    base: &str,
) -> ApiResult<Accounts> {
    for profile in found.into_iter().filter_map(applicant) {
        let entry = accounts.entry(profile.name.to_lowercase());
        entry.or_insert(Some(Arc::new(Account::new(profile, base, Arc::default())?)));
    }
    Ok(accounts)
}
