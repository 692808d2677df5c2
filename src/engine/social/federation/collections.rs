//! The site's identity, its outbox, and what it stores of other servers.

use crate::replica::rows::Rows;
use crate::social::dates;
use crate::social::declaration::prelude::*;
use crate::social::tables::records;
use gaggle_base::error::ErrorCode;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::blocklist::{Blocklist, ListedBlock};
use gaggle_protocol::model::consent::Stamps;
use gaggle_protocol::model::delivery::{DeferredPart, DeliveryRetry};
use gaggle_protocol::model::federation::{DomainRule, FederationSite, Outgoing, ServerStatus};
use gaggle_protocol::model::relay::Relay;
use gaggle_protocol::model::remote::{Migration, RemoteActor, RemoteState, RemoteTally, VerifiedLink};
use minicbor::bytes::ByteVec;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::FederationSite, Id, typed::<FederationSite>(), Operators, Cluster, WithSite)
        .flags(&[ConfiguresHosts])
        .admission(only_once),
    declare(Collection::Federating, Own, Toggle, Operators, Local, WithSite)
        .verb("federate", "federated")
        .flags(&[ConfiguresHosts]),
    declare(Collection::DomainRule, Id, typed::<DomainRule>(), Operators, Cluster, WithSite),
    declare(Collection::Blocklist, Id, typed::<Blocklist>(), Operators, Cluster, WithSite),
    declare(Collection::ListedBlock, Id, typed::<ListedBlock>(), Operators, Cluster, WithSite),
    declare(Collection::Outbox, Id, large::<Outgoing>(), Operators, Cluster, WithSite).flags(&[
        Listed,
        ConfiguresHosts,
        NoText,
    ]),
    declare(Collection::Delayed, Id, large::<Outgoing>(), Operators, Cluster, WithSite).flags(&[
        Listed,
        ConfiguresHosts,
        NoText,
    ]),
    declare(Collection::ServerStatus, Id, typed::<ServerStatus>(), Operators, Cluster, WithSite).flags(&[NoText]),
    declare(Collection::Migration, Own, typed::<Migration>(), Owner(ANY), Local, WithOwner).verb("move", "moved"),
    declare(Collection::RemoteActor, Own, large::<RemoteActor>(), Owner(ANY), Local, WithOwner)
        .verb("describe", "described")
        .admission(only_remote),
    declare(Collection::RemoteHandle, Id, Toggle, Owner(ANY), Local, WithOwner)
        .verb("claim", "claimed")
        .admission(only_remote),
    declare(Collection::RemotePart, Id, large::<ByteVec>(), Owner(FEW), Local, Until(part_end))
        .flags(&[KeepsHistory, PrecedesAccount])
        .admission(only_remote),
    declare(Collection::RemoteTally, OwnPost, typed::<RemoteTally>(), Owner(ANY), Local, WithOwner)
        .verb("count", "counted")
        .flags(&[KeepsHistory, NoText])
        .admission(admit_tally),
    declare(Collection::FollowActivity, Account, typed::<String>(), Owner(ANY), Local, WithOwner)
        .verb("follow", "followed")
        .admission(only_remote)
        .repeats(marker_repeats)
        .flags(&[NoText]),
    declare(Collection::FormerFollower, Account, typed::<Wall>(), Owner(ANY), Local, WithOwner)
        .admission(only_primary)
        .flags(&[NoText]),
    declare(Collection::RemoteState, OwnPost, typed::<RemoteState>(), Owner(ANY), Local, WithOwner)
        .admission(only_remote)
        .flags(&[NoText]),
    declare(Collection::Stamps, Post, large::<Stamps>(), Owner(ANY), Local, WithOwner)
        .admission(only_remote)
        .flags(&[NoText]),
    // Its owner is locked, like every remote account, so follows are checked for approval.
    declare(Collection::ScreenedFollow, Account, Toggle, Owner(ANY), Local, WithOwner).admission(only_remote),
    declare(Collection::VerifiedLinks, Account, large::<Vec<VerifiedLink>>(), Operators, Local, WithKey),
    declare(Collection::Relay, Id, large::<Relay>(), Operators, Cluster, WithSite),
    declare(Collection::DeliveryRetry, Id, typed::<DeliveryRetry>(), Operators, Cluster, WithSite).flags(&[NoText]),
    declare(Collection::Deferred, Id, large::<DeferredPart>(), Operators, Cluster, WithSite).flags(&[ConfiguresHosts]),
    declare(Collection::Forwarded, Id, large::<ByteVec>(), Operators, Cluster, WithSite)
        .flags(&[Transient, ConfiguresHosts]),
    declare(Collection::KnownSuspension, Account, typed::<Hlc>(), Operators, Local, Always(MODERATION))
        .flags(&[NoText]),
    declare(Collection::Fetched, Post, Toggle, Owner(ANY), Local, WithOwner)
        .verb("fetch", "fetched")
        .flags(&[Incidental])
        .topics(|_, _| Vec::new())
        .admission(check_fetcher),
];

fn check_fetcher(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if records::owners(cx.rows, &[record.collection], &record.key).len() >= limits::POST_FETCHERS_MAX {
        return Err(bad_request(format!("only {} fetchers of a post are remembered", limits::POST_FETCHERS_MAX)));
    }
    only_remote(cx, record)
}

fn only_once(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if let Some(takeover) = record.value.get().and_then(|site: FederationSite| site.takeover).filter(|_| cx.is_import())
    {
        return crate::social::former::check_progress(cx.rows, &takeover);
    }
    if records::last(cx.rows, cx.user, record.collection, &record.key).is_some() {
        return Err(Refusal::new(ErrorCode::AlreadyJoined, "the site's URL and key for federation cannot change"));
    }
    Ok(())
}

fn only_remote(cx: Context<'_>, _: &Record) -> Result<(), Refusal> {
    if cx.is_remote() { Ok(()) } else { Err(bad_request("only other servers write these records")) }
}

/// A takeover keeps the result of an ended local poll so, because some of its votes may be gone.
fn admit_tally(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if cx.is_import() { Ok(()) } else { only_remote(cx, record) }
}

/// The marker of an activity is a tombstone, and each one is stored.
fn marker_repeats(_: Context<'_>, record: &Record) -> Option<bool> {
    (record.value == Value::Off).then_some(true)
}

/// A part ends with its tombstone, which the delete of its post or the change of its profile writes.
fn part_end(rows: &dyn Rows, _: UserId, last: &Record, written: Hlc) -> Option<Wall> {
    (last.value == Value::Off).then(|| dates::of(rows, written))
}
