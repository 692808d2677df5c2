//! The push messages that only moderators and admins get.

use serde_json::{Value, json};

use crate::error::ApiResult;
use crate::hosting::alerts::delivery;
use crate::server::caller::Caller;
use gaggle_base::time::Hlc;
use gaggle_client::v2::Role;
use gaggle_engine::jobs::{PushPolicy, PushSubscription, StaffTopic};

/// The content for the entry with the timestamp `at`, if the subscriber still has the role and wants it.
pub(super) async fn content(
    caller: &Caller,
    to: &PushSubscription,
    topic: &StaffTopic,
    at: Hlc,
) -> ApiResult<Option<Value>> {
    let (kind, title, body, path) = match topic {
        StaffTopic::Report => ("admin.report", "New report", "A report awaits a decision".to_owned(), "/admin/reports"),
        StaffTopic::Applicant(name) => {
            ("admin.sign_up", "New sign-up", format!("{name} awaits approval"), "/admin/invites")
        }
        StaffTopic::Account(name) => ("admin.sign_up", "New sign-up", format!("{name} signed up"), "/admin/accounts"),
        StaffTopic::Incident(key) => {
            let Some(incident) = delivery::current(&caller.gateway, *key, at).await? else { return Ok(None) };
            // The text may name files and addresses.
            let may_read = caller.check_scope("admin:read").is_ok();
            let body = if may_read { delivery::problem(&incident) } else { incident.key.replace('_', " ") };
            ("admin.alert", delivery::label(incident.stage), body, "/mesh")
        }
    };
    let role = caller.client.profile(None).await?.role;
    // No app has a switch for incidents.
    let is_wanted = if matches!(topic, StaffTopic::Incident(_)) {
        role == Some(Role::Admin)
    } else {
        role.is_some() && to.alerts.iter().any(|alert| alert == kind)
    };
    Ok((is_wanted && to.policy != PushPolicy::Nobody).then(|| {
        json!({
            "notification_id": at.0,
            "notification_type": kind,
            "icon": format!("{}/icon.png", to.base),
            "title": title,
            "body": body,
            "path": path,
        })
    }))
}
