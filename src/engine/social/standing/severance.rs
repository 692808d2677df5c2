//! The follows that a block of a server or a suspension has cut.
//!
//! A suspension keeps the follows, and so does the site's block, which suspends the server's accounts. A user's own block ends
//! them, so the primary notes each in the transaction that does.

use std::collections::BTreeSet;

use crate::social::context::Context;
use crate::social::counts::Counter;
use crate::social::moderation;
use crate::social::moderation::causes::History;
use crate::social::personal::domain_blocks;
use crate::social::tables::scan::Ids;
use crate::social::tables::view::View;
use crate::social::tables::{names, records};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::Page;
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::users::sanction::{FollowCounts, Source};
use gaggle_protocol::model::users::site_notice::{Addressee, SiteNotice, Subject};
use gaggle_protocol::model::users::standing::{Cause, Severance, SeveredTie, Tie};

/// The accounts on one page.
const PAGE_ACCOUNTS: usize = 1_000;
/// The notices in one response. Each costs a pass over one user's follows.
const NOTICES_MAX: usize = 20;

/// The follows and follow requests that are stored now.
fn current(view: View<'_>, user: UserId, other: UserId) -> Tie {
    let follows = |from, to| view.is_on(from, Collection::Follow, &RecordKey::Account(to));
    let is_blocked = || view.is_on(user, Collection::Block, &RecordKey::Account(other));
    Tie { following: follows(user, other), follower: follows(other, user) && !is_blocked() }
}

/// The follows that the user's own block has ended.
fn ended(view: View<'_>, user: UserId, other: UserId) -> Tie {
    view.value(user, Collection::SeveredTie, &RecordKey::Account(other)).get().unwrap_or_default()
}

/// The accounts that an account has ever followed, and its followers.
fn related(view: View<'_>, user: UserId) -> [Ids<'_>; 2] {
    let followers = Ids::owners_of(view.rows, Collection::Follow, &RecordKey::Account(user));
    [Ids::keys_of(view.rows, user, Collection::Follow), followers]
}

/// The caller's note of a follow that the caller ends while blocking the other account's server.
pub(super) fn ended_tie(cx: Context<'_>, follower: UserId, record: &Record) -> Option<Record> {
    let (Collection::Follow, &RecordKey::Account(followee), Value::Off) =
        (record.collection, &record.key, &record.value)
    else {
        return None;
    };
    let view = cx.view();
    let other = if follower == cx.user { followee } else { follower };
    let block = view.value(cx.user, Collection::DomainBlock, &domain_blocks::key_for(cx.rows, other)?);
    if block == Value::Off || !view.is_on(follower, Collection::Follow, &record.key) {
        return None;
    }
    let tie = ended(view, cx.user, other);
    let tie = if follower == cx.user { Tie { following: true, ..tie } } else { Tie { follower: true, ..tie } };
    Some(Record { collection: Collection::SeveredTie, key: RecordKey::Account(other), value: Value::of(&tie) })
}

/// One page of a user's severed ties, by descending account id.
pub(super) fn list(view: View<'_>, user: UserId, after: Option<UserId>) -> Page<SeveredTie> {
    let rows = view.rows;
    let mut all =
        BTreeSet::from_iter(Ids::keys_of(rows, user, Collection::SeveredTie).descending(after).take(PAGE_ACCOUNTS));
    for ids in related(view, user) {
        all.extend(ids.joined(Ids::keys_of(rows, operator_id(), Collection::Suspend), after).take(PAGE_ACCOUNTS));
    }
    let accounts = Vec::from_iter(all.into_iter().rev().take(PAGE_ACCOUNTS));
    let mut items = Vec::new();
    for &account in accounts.iter().filter(|account| moderation::check_not_deleted(rows, **account).is_ok()) {
        let now = current(view, user, account);
        let before = ended(view, user, account);
        let lost = Tie { following: before.following && !now.following, follower: before.follower && !now.follower };
        let paused =
            records::is_on(rows, operator_id(), Collection::Suspend, &RecordKey::Account(account)).then(|| {
                let source = History::load(rows, Collection::Suspend, account).by_server().map(|cause| cause.source);
                (if source == Some(Source::Block) { Cause::SiteBlock } else { Cause::Suspension }, now)
            });
        let ties = paused.into_iter().chain([(Cause::OwnBlock, lost)]).filter(|(_, tie)| *tie != Tie::default());
        items.extend(ties.map(|(cause, tie)| SeveredTie {
            account,
            name: names::shown_or_id(rows, account),
            tie,
            cause,
        }));
    }
    Page { items, next: accounts.get(PAGE_ACCOUNTS - 1).copied() }
}

/// The accounts that follow an account, or that it follows. One may appear twice.
pub(crate) fn tied_to(view: View<'_>, account: UserId) -> impl Iterator<Item = UserId> {
    let all = related(view, account).into_iter().flat_map(|ids| ids.descending(None));
    all.filter(move |user| current(view, *user, account) != Tie::default())
}

/// The follows that a suspension of these accounts would cut.
pub(super) fn count(view: View<'_>, accounts: &[UserId]) -> FollowCounts {
    let counts = Counter::new(view.rows);
    let mut sum = FollowCounts::default();
    for user in accounts.iter().filter(|user| !moderation::is_suspended(view.rows, **user)) {
        let of = counts.account(*user);
        sum.followers += u64::from(of.followers);
        sum.following += u64::from(of.following);
        sum.remote_following += if names::is_remote(view.rows, *user) { of.following.into() } else { 0 };
    }
    sum
}

/// Some of the notices of a block that are not stored yet, with their keys.
pub(super) fn missing_notices(view: View<'_>, block: &Severance) -> Vec<(UserId, SiteNotice)> {
    let users: BTreeSet<UserId> =
        if block.cause == Cause::OwnBlock { [block.account].into() } else { tied_to(view, block.account).collect() };
    let missing = |user| {
        let key = key_of(tagged::encode(&Severance { account: user, ..block.clone() }));
        let is_stored = view.record(operator_id(), Collection::SiteNotice, &RecordKey::Id(key)).is_some();
        if is_stored || names::is_remote(view.rows, user) { None } else { Some((key, notice(view, user, block)?)) }
    };
    users.into_iter().filter_map(missing).take(NOTICES_MAX).collect()
}

/// Counts a user's follows with the whole server, so that the result does not depend on how far the block has come.
fn notice(view: View<'_>, user: UserId, block: &Severance) -> Option<SiteNotice> {
    let lists = related(view, user).into_iter().chain([Ids::keys_of(view.rows, user, Collection::SeveredTie)]);
    let domain = Some(RecordKey::Id(key_of(&block.domain)));
    let mut followers = 0;
    let mut following = 0;
    let others = lists.flat_map(|ids| ids.descending(None));
    for other in BTreeSet::from_iter(others.filter(|other| domain_blocks::key_for(view.rows, *other) == domain)) {
        let noted = view.record(user, Collection::SeveredTie, &RecordKey::Account(other));
        let noted = noted.filter(|(at, _)| block.cause == Cause::OwnBlock && at.hlc > block.at);
        let cut: Tie = noted.and_then(|(_, row)| row.record.value.get()).unwrap_or_default();
        if moderation::check_not_deleted(view.rows, other).is_ok() {
            let now = current(view, user, other);
            followers += u32::from(now.follower || cut.follower);
            following += u32::from(now.following || cut.following);
        }
    }
    let cause = block.cause.name().to_owned();
    let target = block.domain.clone();
    let subject = Subject::Severed { cause, target, followers, following };
    (followers + following > 0).then_some(SiteNotice { to: Addressee::Account(user), subject })
}
