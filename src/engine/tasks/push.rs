//! Which push subscriptions an entry may concern. The job sends nothing unless the subscriber's list has the notification.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::social::auth::devices;
use crate::social::dates;
use crate::social::notifications::site;
use crate::social::tables::schema;
use crate::social::tables::schema::Entry;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{self, names};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::RecordKey;

/// One job for each subscription of each account that the entry may notify.
pub(super) fn jobs(view: View<'_>, entry: &Entry) -> Vec<Job> {
    if !tables::jobs::is_in_use(view.rows, Collection::PushSubscription) {
        return Vec::new();
    }
    let of_user = |user: UserId| {
        let keys = subscriptions(view, user, entry.hlc).into_iter();
        keys.map(move |key| Job::new(Task::Push(user, key, entry.hlc), dates::of(view.rows, entry.hlc)))
    };
    notified(view, entry).into_iter().flat_map(of_user).collect()
}

/// The accounts that an entry may notify.
fn notified(view: View<'_>, entry: &Entry) -> BTreeSet<UserId> {
    let mut users = BTreeSet::new();
    for topic in schema::topics(&entry.payload, entry.user) {
        if let Topic::Inbox(user) = topic {
            users.extend(site::readers(view, user));
        } else if let Topic::Mention(name) = &topic {
            users.extend(names::resolve_name(view.rows, name));
        } else if let (Topic::By(author), Payload::Post(_)) = (topic, &entry.payload) {
            users.extend(tables::records::owners(view.rows, &[Collection::NotifyOfPosts], &RecordKey::Account(author)));
        }
    }
    if let Payload::Revision(revision) = &entry.payload {
        users.extend(revision.change.notifies.iter().flatten());
    }
    users
}

/// The keys of an account's newest subscriptions that existed at a time, and whose tokens are valid.
pub(super) fn subscriptions(view: View<'_>, user: UserId, at: Hlc) -> Vec<UserId> {
    let collection = Collection::PushSubscription;
    let written = |key: UserId| {
        let (written, _) = view.record(user, collection, &RecordKey::Id(key))?;
        (written.hlc < at && devices::authenticate(view.rows, key).ok() == Some(user)).then_some((written, key))
    };
    let mut found: Vec<_> =
        tables::jobs::live_keys(view.rows, user, collection).into_iter().filter_map(written).collect();
    found.sort_unstable_by_key(|(written, _)| Reverse(*written));
    found.into_iter().take(limits::PUSH_SUBSCRIPTIONS_MAX).map(|(_, key)| key).collect()
}
