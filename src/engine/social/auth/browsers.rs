//! A changed password logs the account's other browsers out, whichever client changes it. Apps and machines keep their access.
//!
//! Earlier releases stored an app that is called `Firefox` exactly like that browser. Such a device counts as an app if one of
//! that name was registered at the time.

use std::cell::LazyCell;
use std::time::Duration;

use super::devices;
use crate::replica::rows::Rows;
use crate::social::context::Context;
use crate::social::tables::records;
use crate::social::tables::scan::Ids;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::users::account::Device;
use gaggle_protocol::model::users::browser;

/// The most browsers that one transaction logs out, the newest first.
const LOGOUTS_MAX: usize = 1_024;
/// Apps have no index, and a transaction searches so many owners of records for them.
const OWNERS_SEARCHED_MAX: usize = 4_096;
/// A sign-up stores its app just after it has named the device.
const REGISTRATION_LAG: Duration = Duration::from_secs(60);

/// The revocations that a write of the password implies. A first password implies none: a browser that came by a login
/// link stays logged in after `gaggle password`.
pub(crate) fn logouts(cx: Context<'_>, new: &Value) -> Vec<Record> {
    let is_changed = matches!((devices::password(cx.rows, cx.user), new), (Some(old), Value::Text(new)) if old != *new);
    if !is_changed || cx.is_import() {
        return Vec::new();
    }
    let others = devices::list(cx.rows, cx.user).into_iter().rev().filter(|device| device.key != UserId::of(&cx.key));
    let apps = LazyCell::new(|| registered_apps(cx.rows));
    let is_session = |device: &Device| {
        records::last(cx.rows, cx.user, Collection::DeviceName, &RecordKey::Id(device.key)).is_some_and(|(at, row)| {
            row.cause.request.as_str().starts_with(browser::SESSION) || !is_app(&device.name, at.hlc, apps.as_deref())
        })
    };
    let browsers = others.filter(|device| browser::is_name(&device.name) && is_session(device)).take(LOGOUTS_MAX);
    browsers
        .map(|device| Record { collection: Collection::Device, key: RecordKey::Id(device.key), value: Value::Off })
        .collect()
}

/// The time and the JSON of each app's registration, or `None` if the site is too large to search.
fn registered_apps(rows: &dyn Rows) -> Option<Vec<(Hlc, String)>> {
    let owners = Vec::from_iter(Ids::record_owners(rows).descending(None).take(OWNERS_SEARCHED_MAX + 1));
    let app = |owner: &UserId| {
        let (at, row) = records::last(rows, *owner, Collection::App, &RecordKey::Own)?;
        Some((at.hlc, row.record.value.into_text()?.into()))
    };
    (owners.len() <= OWNERS_SEARCHED_MAX).then(|| owners.iter().filter_map(app).collect())
}

/// Whether a device with a browser's name is an app. Without the registrations, the name decides: nearly every real browser
/// also names its system.
fn is_app(name: &str, named: Hlc, apps: Option<&[(Hlc, String)]>) -> bool {
    let Some(apps) = apps else { return !name.contains(" on ") };
    let field = format!(r#""name":"{name}""#);
    let latest = named.wall().0 + micros(REGISTRATION_LAG);
    apps.iter().any(|(at, json)| at.wall().0 <= latest && json.contains(&field))
}

#[cfg(test)]
mod tests {
    use gaggle_base::time::Wall;

    use super::*;

    #[test]
    fn only_an_app_that_existed_at_the_time_explains_a_name() {
        let at = |seconds: u64| Hlc::at(Wall(seconds * 1_000_000));
        let apps = [(at(100), r#"{"name":"Edge on Mac","website":null}"#.to_owned())];
        assert_eq!([39, 40, 500].map(|named| is_app("Edge on Mac", at(named), Some(&apps))), [false, true, true]);
        assert!(!is_app("Edge", at(500), Some(&apps)));
        assert_eq!(["Edge", "Edge on Mac"].map(|name| is_app(name, at(500), None)), [true, false]);
    }
}
