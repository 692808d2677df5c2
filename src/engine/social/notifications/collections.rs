//! What users have read, dismissed and filtered, and their push subscriptions.

use crate::social::declaration::prelude::*;
use gaggle_protocol::model::job::{PushKey, PushSubscription};
use gaggle_protocol::model::users::inbox::InboxCheckpoint;
use gaggle_protocol::model::users::personal::{NotificationPolicy, RequestDecision};
use gaggle_protocol::model::users::site_notice::{Addressee, SiteNotice};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::NotificationsRead, Own, Text(20), Owner(ANY), Local, WithOwner)
        .verb("read", "read")
        .flags(&[NoText]),
    declare(Collection::NotificationsCleared, Own, Text(20), Owner(ANY), Local, WithOwner)
        .verb("clear", "cleared")
        .flags(&[NoText]),
    declare(Collection::MutedThread, Post, Toggle, Owner(ANY), Private, WithOwner).verb("mute", "muted"),
    declare(Collection::DismissedNotification, Id, Toggle, Owner(ANY), Local, WithOwner).verb("dismiss", "dismissed"),
    declare(Collection::NotificationPolicy, Own, typed::<NotificationPolicy>(), Owner(ANY), Private, WithOwner)
        .verb("set a policy for", "set a policy for")
        .flags(&[KeepsHistory, NoText]),
    declare(Collection::NotificationRequest, Account, typed::<RequestDecision>(), Owner(ANY), Private, WithOwner)
        .verb("decide on", "decided on")
        .flags(&[KeepsHistory, NoText]),
    declare(Collection::InboxCheckpoint, Id, large::<InboxCheckpoint>(), Owner(ANY), Local, WithOwner)
        .admission(only_primary)
        .flags(&[NoText]),
    declare(Collection::LateNotification, Id, Toggle, Owner(ANY), Local, WithOwner)
        .admission(only_primary)
        .topics(move_to_top),
    declare(Collection::EditNotification, Post, Toggle, Owner(ANY), Local, WithOwner)
        .admission(only_primary)
        .topics(move_to_top),
    declare(Collection::PushKey, Id, typed::<PushKey>(), Operators, Cluster, WithSite),
    declare(Collection::PushSubscription, Id, typed::<PushSubscription>(), Owner(FEW), Secret, WithOwner)
        .verb("subscribe", "subscribed"),
    declare(Collection::SiteNotice, Id, large::<SiteNotice>(), Operators, Local, Always(MODERATION))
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
