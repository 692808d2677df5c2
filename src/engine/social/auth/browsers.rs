//! A changed password logs the account's other browsers out, whichever client changes it. Apps and machines keep their access.

use super::devices;
use crate::social::context::Context;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::users::browser;

/// The most browsers that one transaction logs out, the newest first.
const LOGOUTS_MAX: usize = 1_024;

/// The revocations that a write of the password implies. A first password implies none: a browser that came by a login
/// link stays logged in after `gaggle password`.
pub(crate) fn logouts(cx: Context<'_>, new: &Value) -> Vec<Record> {
    let is_changed = matches!((devices::password(cx.rows, cx.user), new), (Some(old), Value::Text(new)) if old != *new);
    if !is_changed || cx.is_import() {
        return Vec::new();
    }
    let others = devices::list(cx.rows, cx.user).into_iter().rev().filter(|device| device.key != UserId::of(&cx.key));
    let browsers = others.filter(|device| browser::is_name(&device.name)).take(LOGOUTS_MAX);
    browsers.map(|device| Record::from_parts(Collection::Device, RecordKey::Id(device.key), Value::Off)).collect()
}
