//! What users have read, dismissed and filtered, and their push subscriptions.

use crate::social::declaration::prelude::*;
use gaggle_protocol::model::job::{PushKey, PushSubscription};
use gaggle_protocol::model::users::inbox::InboxCheckpoint;
use gaggle_protocol::model::users::personal::{NotificationPolicy, RequestDecision};
use gaggle_protocol::model::users::site_notice::{Addressee, SiteNotice};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::NotificationsRead, Own, Text(20), Owner(ANY), Local).verb("read", "read"),
    declare(Collection::NotificationsCleared, Own, Text(20), Owner(ANY), Local).verb("clear", "cleared"),
    declare(Collection::MutedThread, Post, Toggle, Owner(ANY), Private).verb("mute", "muted"),
    declare(Collection::DismissedNotification, Id, Toggle, Owner(ANY), Local).verb("dismiss", "dismissed"),
    declare(Collection::NotificationPolicy, Own, typed::<NotificationPolicy>(), Owner(ANY), Private)
        .verb("set a policy for", "set a policy for")
        .flags(&[KeepsHistory]),
    declare(Collection::NotificationRequest, Account, typed::<RequestDecision>(), Owner(ANY), Private)
        .verb("decide on", "decided on")
        .flags(&[KeepsHistory]),
    declare(Collection::InboxCheckpoint, Id, large::<InboxCheckpoint>(), Owner(ANY), Local).admission(only_primary),
    declare(Collection::LateNotification, Id, Toggle, Owner(ANY), Local).admission(only_primary).topics(move_to_top),
    declare(Collection::EditNotification, Post, Toggle, Owner(ANY), Local).admission(only_primary).topics(move_to_top),
    declare(Collection::PushKey, Id, typed::<PushKey>(), Operators, Cluster),
    declare(Collection::PushSubscription, Id, typed::<PushSubscription>(), Owner(FEW), Secret)
        .verb("subscribe", "subscribed"),
    declare(Collection::SiteNotice, Id, large::<SiteNotice>(), Operators, Local)
        .verb("notify", "notified")
        .flags(&[Confidential, ForModerators])
        .topics(address),
];

fn move_to_top(owner: UserId, record: &Record) -> Vec<Topic> {
    Vec::from_iter((record.value == Value::On).then_some(Topic::Inbox(owner)))
}

/// The staff share the inbox of the operators, who own every notice.
fn address(operators: UserId, record: &Record) -> Vec<Topic> {
    Vec::from_iter(record.value.get().map(|notice: SiteNotice| match notice.to {
        Addressee::Account(user) => Topic::Inbox(user),
        Addressee::Staff(_) => Topic::Inbox(operators),
    }))
}
