//! Follows, their approval and their options.

use super::{check_approval, check_follow};
use crate::replica::keys::Timestamp;
use crate::social::declaration::prelude::*;
use crate::social::moderation::is_suspended;
use crate::social::records::checks::new_value;
use crate::social::tables::derived::classes::{self, Class, REQUESTING};
use crate::social::tables::follows::Follows;
use crate::social::tables::records;
use crate::social::tables::view::View;
use gaggle_base::id::Language;
use gaggle_protocol::model::users::personal::FollowOptions;

const DECIDES_FOLLOWS: &str = "it decides whether the follow of another account is only a request";

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Follow, Account, Toggle, Owner(limits::FOLLOWS_MAX), Public, WithOwner)
        .verb("follow", "followed")
        .flags(&[SetByActivities, CountedWhileActive])
        .admission(admit_follow)
        .repeats(follow_repeats)
        .topics(notify_followee)
        .counts(count_follow),
    declare(Collection::Locked, Own, Toggle, Owner(ANY), Public, Always(DECIDES_FOLLOWS))
        .verb("lock", "locked")
        .flags(&[KeepsHistory])
        .repeats(lock_repeats)
        .topics(list_lock),
    declare(Collection::FollowApproval, Account, Toggle, Owner(ANY), Private, Always(DECIDES_FOLLOWS))
        .verb("approve", "approved")
        .admission(admit_approval)
        .repeats(approval_repeats),
    declare(Collection::FollowOptions, Account, typed::<FollowOptions>(), Owner(FEW), Private, WithOwner)
        .verb("set options for", "set options for")
        .admission(admit_options)
        .flags(&[NoText]),
    declare(Collection::NotifyOfPosts, Account, Toggle, Owner(FEW), Private, WithOwner)
        .verb("subscribe to", "subscribed to"),
    declare(Collection::HiddenFollows, Own, Toggle, Owner(ANY), Public, WithOwner).verb("hide", "hidden"),
];

fn admit_follow(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (RecordKey::Account(followee), Value::On) = (&record.key, &record.value) else { return Ok(()) };
    check_follow(cx, *followee)
}

fn admit_approval(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let RecordKey::Account(follower) = &record.key else { return Ok(()) };
    check_approval(cx, *follower, &record.value)
}

fn admit_options(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let Some(FollowOptions { languages, .. }) = new_value(cx, record) else { return Ok(()) };
    let invalid = languages.iter().find_map(|code| code.parse::<Language>().err());
    invalid.map_or(Ok(()), |error| Err(bad_request(error.to_string())))
}

/// Clients other than apps get an error for a repeated follow, even in an import.
fn follow_repeats(_: Context<'_>, record: &Record) -> Option<bool> {
    (record.value == Value::On).then_some(false)
}

/// Each follow request needs its own approval.
fn approval_repeats(_: Context<'_>, record: &Record) -> Option<bool> {
    (record.value == Value::On).then_some(true)
}

/// Apps send "not locked" with every profile change, which must not undo a lock on the other side of a partition.
fn lock_repeats(cx: Context<'_>, record: &Record) -> Option<bool> {
    keeps_out(cx, record).or(Some(cx.is_import()))
}

fn notify_followee(owner: UserId, record: &Record) -> Vec<Topic> {
    let (RecordKey::Account(followee), Value::On) = (&record.key, &record.value) else { return Vec::new() };
    Vec::from_iter(Topic::notifying(*followee, owner))
}

fn list_lock(_: UserId, record: &Record) -> Vec<Topic> {
    Vec::from_iter((record.value == Value::On).then_some(Topic::Locks))
}

fn count_follow(keys: &mut Keys, write: LastWrite<'_>) {
    let (&RecordKey::Account(followee), Value::On) = (&write.record.key, &write.record.value) else { return };
    let rows = write.rows;
    let follower = write.owner;
    let requested = write.since();
    let outgoing = |since: Timestamp| {
        let listed = Index::Keys(follower, Collection::Follow).dated(since.hlc, followee);
        [Index::Account(follower).count(Count::Following), listed]
    };
    let incoming = |since: Timestamp| {
        let listed = Index::Owners(Collection::Follow, &RecordKey::Account(followee)).dated(since.hlc, follower);
        [Index::Account(followee).count(Count::Followers), listed]
    };
    let request = || {
        let listed = Index::FollowRequests(followee).dated(requested.hlc, follower);
        [Index::Account(followee).count(Count::FollowRequests), listed]
    };
    keys.usual.extend(outgoing(requested).into_iter().chain(incoming(requested)));
    if records::is_on(rows, followee, Collection::Block, &RecordKey::Account(follower)) {
        return;
    }
    let approved = Follows::new(View::of_all(rows)).approved_at(follower, followee, requested);
    keys.actual.extend(approved.filter(|_| !is_suspended(rows, followee)).into_iter().flat_map(outgoing));
    if !is_suspended(rows, follower) {
        keys.actual.extend(approved.map_or_else(request, incoming));
        let waiting = || Class(REQUESTING).key(Index::Received(followee), &classes::position(requested, follower));
        keys.actual.extend(approved.is_none().then(waiting));
    }
}
