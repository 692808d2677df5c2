//! The properties of the replication model, and the tests that check the real protocol and each deliberate bug.

use stateright::Property;

use super::{Budget, Cluster, Host, State, Variant, entry_ids, host_of};
use crate::{breaks, holds};

const UNIQUE_IDS: &str = "no two entries have the same id";
const SAME_STATE: &str = "hosts with the same vector hold the same entries";
const COPIES: &str = "an acknowledged entry is on as many disks as it says, less those lost";
const SHOWN: &str = "what is shown is durable on as many hosts as the level asks";
const TOKENS: &str = "no token names what no disk held";

pub(super) fn invariants() -> Vec<Property<Cluster>> {
    vec![
        Property::always(UNIQUE_IDS, |_, state: &State| state.history.clash.is_none()),
        Property::always(SAME_STATE, |_, state: &State| {
            let pairs = state.hosts.iter().flat_map(|a| state.hosts.iter().map(move |b| (&a.disk, &b.disk)));
            pairs.into_iter().all(|(a, b)| {
                entry_ids(&a.vector()).all(|id| b.value(id).is_none_or(|value| Some(value) == a.value(id)))
            })
        }),
        Property::always(COPIES, |_, state: &State| {
            let copies = state.history.acknowledged.iter();
            copies
                .into_iter()
                .all(|(id, count)| usize::from(*count) <= state.disks_with(*id) + usize::from(state.disks_lost))
        }),
        Property::always(SHOWN, |model: &Cluster, state: &State| {
            let leaderships = state.hosts.iter().filter_map(|host| Some((host, host.leadership.as_ref()?)));
            leaderships
                .into_iter()
                .flat_map(|(host, leadership)| entry_ids(&leadership.high_watermark).map(move |id| (host, id)))
                .all(|(host, id)| {
                    let enough = state.disks_with(id) + usize::from(state.disks_lost) >= model.need;
                    host.disk.value(id).is_some() && (enough || state.history.missed.contains(&id))
                })
        }),
        Property::always(TOKENS, |_, state: &State| {
            let shown = state.hosts.iter().filter_map(|host| host.leadership.as_ref());
            let mut named = shown
                .flat_map(|leadership| entry_ids(&leadership.high_watermark))
                .chain(state.history.acknowledged.keys().copied());
            named.all(|id| state.history.entries.contains_key(&id))
        }),
    ]
}

pub(super) fn possibilities() -> Vec<Property<Cluster>> {
    vec![
        Property::sometimes("two copies", |_, state: &State| {
            state.history.acknowledged.values().any(|count| *count == 2)
        }),
        Property::sometimes("what a lost disk held comes back under its old origin", |_, state: &State| {
            let back = |host: &Host| {
                host.disk
                    .logs
                    .keys()
                    .any(|origin| host.disk.origin.is_some_and(|now| now > *origin && host_of(now) == host_of(*origin)))
            };
            state.disks_lost > 0 && state.hosts.iter().any(back)
        }),
    ]
}

/// Two hosts, of which only the first accepts client writes.
fn pair(variant: Variant) -> Cluster {
    let budget = Budget { writes: 2, faults: 2, disks: 1, misses: 1 };
    Cluster { hosts: 2, writers: 1, variant, need: 2, budget }
}

#[test]
fn invariants_hold_with_two_hosts() {
    holds("replication, 2 hosts", pair(Variant::Real));
}

#[test]
fn invariants_hold_with_two_writing_hosts() {
    let budget = Budget { writes: 2, faults: 1, disks: 1, misses: 1 };
    holds("replication, 2 hosts that write", Cluster { writers: 2, budget, ..pair(Variant::Real) });
}

#[test]
fn invariants_hold_with_three_hosts() {
    let budget = Budget { writes: 1, faults: 1, disks: 1, misses: 0 };
    holds("replication, 3 hosts", Cluster { hosts: 3, budget, ..pair(Variant::Real) });
}

#[test]
fn acknowledging_before_the_sync_overcounts_copies() {
    let alone = Cluster { need: 1, ..pair(Variant::AcknowledgeEarly) };
    breaks("acknowledged before the sync", alone, COPIES, 1);
}

#[test]
fn reporting_a_batch_before_the_sync_overcounts_copies() {
    breaks("held before the sync", pair(Variant::HeldEarly), COPIES, 5);
}

#[test]
fn relaying_before_the_sync_shows_an_entry_with_too_few_copies() {
    breaks("served before the sync", pair(Variant::ServeEarly), SHOWN, 4);
}

#[test]
fn relaying_before_the_sync_reuses_an_entry_id() {
    breaks("served before the sync", pair(Variant::ServeEarly), UNIQUE_IDS, 7);
}

#[test]
fn without_a_watermark_unreplicated_entries_are_shown() {
    breaks("shown before the watermark", pair(Variant::ShowEarly), SHOWN, 2);
}

#[test]
fn without_incarnations_an_entry_id_is_reused() {
    breaks("one incarnation for ever", pair(Variant::OneIncarnation), UNIQUE_IDS, 8);
}

#[test]
fn without_incarnations_hosts_diverge() {
    breaks("one incarnation for ever", pair(Variant::OneIncarnation), SAME_STATE, 11);
}

#[test]
fn ignoring_peers_at_a_cold_start_reuses_an_entry_id() {
    breaks("peers ignored at a cold start", pair(Variant::PeersIgnored), UNIQUE_IDS, 12);
}

#[test]
fn a_silent_restore_reuses_an_entry_id() {
    breaks("silent restore", pair(Variant::SilentRestore), UNIQUE_IDS, 8);
}

#[test]
fn settling_before_the_incarnation_is_stored_reuses_an_entry_id() {
    breaks("settled before the incarnation is stored", pair(Variant::SettledEarly), UNIQUE_IDS, 13);
}

#[test]
fn forgetting_an_incarnation_on_a_full_disk_reuses_an_entry_id() {
    breaks("an incarnation forgotten on a full disk", pair(Variant::BeginForgotten), UNIQUE_IDS, 13);
}
