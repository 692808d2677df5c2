//! The caller's notifications.

use super::read::{Read, decoder};
use crate::model::collection::Collection;
use crate::model::job::PushSubscription;
use crate::model::record::RecordKey;
use crate::model::requests::query::{Query, ReadOnes};
use crate::model::requests::response::Notification;
use crate::model::users::inbox::InboxState;
use crate::model::users::personal::PersonalQuery;
use crate::order::Timestamp;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;

/// The newest notification before a position, unless the scan reaches its limit first.
pub fn last_before(before: Option<Timestamp>) -> Read<Option<Notification>> {
    Read::new(
        Query::Notifications { read: ReadOnes::Included, before, limit: 1 },
        decoder!(Notifications { found, .. } => found.into_iter().next()),
    )
}

/// The newest notifications that the caller's policy has filtered.
pub fn filtered() -> Read<Vec<Notification>> {
    Read::new(Query::Personal(PersonalQuery::FilteredNotifications), decoder!(Notifications { found, .. } => found))
}

/// What apps have been shown of the inbox.
pub fn inbox() -> Read<InboxState> {
    Read::tagged(Query::Personal(PersonalQuery::Inbox(Hlc::ZERO)))
}

/// The push subscription of a device.
pub fn subscription(device: UserId) -> Read<Option<PushSubscription>> {
    Read::new(Query::Record(Collection::PushSubscription, RecordKey::Id(device)), decoder!(Value(value) => value.get()))
}
