//! Which mutes are in effect.
//!
//! A mute expires by the time of a query. Streams have no clock, and go by the newest entry, which each event has.

use crate::replica::log;
use crate::social::blocks;
use crate::social::dates;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::users::personal::MuteOptions;

/// The options of an owner's current mute of an account.
pub(crate) fn options(view: View<'_>, owner: UserId, account: UserId) -> MuteOptions {
    let key = RecordKey::Account(account);
    let current = || {
        let (at, row) = view.record(owner, Collection::MuteOptions, &key)?;
        let (muted, _) = view.record(owner, Collection::Mute, &key)?;
        row.record.value.get().filter(|_| at > muted)
    };
    current().unwrap_or_default()
}

/// Whether a time is before that of the query, or before the newest entry.
pub(crate) fn is_past(view: View<'_>, time: Wall) -> bool {
    view.now > time
        || view
            .upto
            .iter()
            .filter_map(|(origin, _)| log::last_hlc(view.rows, origin))
            .any(|last| last.wall() >= time && dates::of(view.rows, last) >= time)
}

/// Whether a mute that is on has expired.
pub(crate) fn has_expired(view: View<'_>, owner: UserId, account: UserId) -> bool {
    options(view, owner, account).expires.is_some_and(|end| is_past(view, end))
}

/// Whether an owner hides an account's posts, by a block or a mute.
pub(crate) fn hides_posts(view: View<'_>, owner: UserId, account: UserId) -> bool {
    blocks::is_blocking(view, owner, account)
        || (view.is_on(owner, Collection::Mute, &RecordKey::Account(account)) && !has_expired(view, owner, account))
}

/// Whether an owner who hides an account's posts still gets its notifications.
pub(crate) fn keeps_notifications(view: View<'_>, owner: UserId, account: UserId) -> bool {
    options(view, owner, account).keeps_notifications && !blocks::is_blocking(view, owner, account)
}
