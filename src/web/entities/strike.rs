//! A strike with its appeal. It has the keys of Mastodon's `AccountWarning` where that has them.

use serde_json::{Value, json};

use crate::entities::account::handle;
use crate::entities::dates::wall_time;
use crate::ids;
use gaggle_client::v2::sanction::CauseView;
use gaggle_client::v2::strike::StrikeView;

pub fn strike(view: &StrikeView) -> Value {
    let state = match view.is_approved {
        Some(true) => "approved",
        Some(false) => "rejected",
        None => "pending",
    };
    let appeal =
        view.appeal.as_ref().map(|(at, text)| json!({"text": text, "state": state, "created_at": wall_time(*at)}));
    json!({
        "id": view.key.to_string(),
        "action": view.strike.measure.name(),
        "text": view.strike.text,
        "created_at": wall_time(view.date),
        "account_id": ids::of_user(view.strike.account),
        "acct": handle(&view.name),
        "in_force": view.is_in_force,
        "status_text": view.post_text,
        "appeal": appeal,
    })
}

/// A cause of a sanction, for staff.
pub fn cause(cause: &CauseView) -> Value {
    json!({
        "type": cause.type_name(),
        "action": cause.measure.name(),
        "created_at": wall_time(cause.date),
        "by": cause.by,
        "text": cause.reason,
        "strike_id": cause.strike.map(|key| key.to_string()),
    })
}
