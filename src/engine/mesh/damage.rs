//! Decides when a host replaces its damaged store, and when the replacement may serve.
//!
//! 1. The damaged store stays in place while [`decide`] finds an [`Obstacle`]. One that still opens gets 20 seconds to
//!    replicate what only it holds, and stays if more than 64 entries would be lost.
//! 2. The store is *set aside*, never deleted, and an empty one is *refilled* from a peer that has no known damage and
//!    is not being filled itself. The host serves no client until [`is_refilled`].
//! 3. Entries that only the damaged files have are *salvaged* into the new store.
//!
//! These are functions rather than a part of the node, because a store that does not open has no node. The runtime and
//! the simulator call them until the replacement is done.

use std::time::Duration;

use crate::service::Write;
use crate::service::salvage::Salvage;
use crate::wire::files::Replica;
use crate::wire::repair::Handover;
use gaggle_base::id::{ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Wall;

/// What the runtime's upkeep of the store reports to the node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Upkeep {
    /// The probe of the disk is overdue, or has failed.
    ProbeLate,
    /// The probe has succeeded.
    ProbeDone,
    /// The store replaces a damaged or missing one, and must not serve clients yet.
    Refilling,
    /// The store may serve, and nothing can be salvaged now.
    Refilled,
    /// The primary should commit these writes. They are repeated until their entries are held.
    Salvaged(Vec<Write>),
    /// A machine that replication does not reach has sent these writes.
    Handover(Handover),
    /// A second machine with the key of this process has sent a heartbeat with this boot id.
    CloneHeard(ProcessId, u64),
    /// The store is refilled, and the salvage is not finished.
    Salvaging,
    /// The steady clock continues from this time, which the host saved before.
    Measured(Wall),
    /// This process is [cloning](super::cloning) another host's store, so replication into the present one pauses.
    Cloning,
    /// Replication resumes.
    CloningFailed,
    /// The probe, which syncs a few bytes, has taken so long.
    Probed(Duration),
}

/// The stage of the replacement of a damaged store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replacement {
    /// The host serves no clients.
    Refilling,
    /// The host serves only clients that find no better one.
    Salvaging,
    Done,
}

/// How usable a damaged store is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// It serves and replicates what it can, and an intact peer has been reachable for this long.
    Readable(Duration),
    /// It does not open.
    Unreadable,
}

/// What is known about a damaged store.
#[derive(Debug, Clone)]
pub struct DamagedStore {
    /// How usable it is.
    pub condition: Condition,
    /// The entries that it was last known to hold.
    pub held: VersionVector,
    /// The size of its files.
    pub bytes: u64,
    /// The free space on its disk.
    pub free_bytes: u64,
    /// The stores that its host has set aside before, and still has.
    pub earlier: usize,
}

/// The decision to set a store aside.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refill {
    /// What the best peer holds.
    pub target: VersionVector,
    /// The number of entries that neither this peer nor the readable part of the log has.
    pub missing: u64,
}

/// Why a damaged store stays in place for now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// No peer could refill it.
    #[error("no reachable host has an intact replica")]
    NoPeer,
    /// Replication may still deliver what only this host holds.
    #[error("the other hosts are still fetching its entries")]
    PeerLags,
    /// Too much would be lost.
    #[error("{0} of its entries are neither readable nor on a reachable host")]
    WouldLose(u64),
    /// A second store does not fit, and the damaged files are never deleted.
    #[error("its disk has no space for a second store")]
    NoSpace,
    /// The disk is probably failing.
    #[error("it already has {0} damaged-* folders, so its disk may be failing")]
    TooOften(usize),
}

pub(super) fn entries(vector: &VersionVector) -> u64 {
    vector.iter().fold(0, |sum, (_, seq)| sum.saturating_add(seq.0))
}

fn sources(peers: &[Replica]) -> impl Iterator<Item = &VersionVector> {
    peers.iter().filter(|peer| peer.is_intact && !peer.held.is_empty()).map(|peer| &peer.held)
}

/// Decides whether to set a store aside, given the peers that respond. `salvage` reads the entries beyond a vector from
/// the damaged files, and is called only if the decision depends on them.
pub fn decide(
    store: &DamagedStore,
    peers: &[Replica],
    salvage: impl FnOnce(&VersionVector) -> Salvage,
) -> Result<Refill, Obstacle> {
    let best = sources(peers).max_by_key(|held| (entries(&held.common(&store.held)), entries(held)));
    let target = best.ok_or(Obstacle::NoPeer)?.clone();
    if store.earlier >= limits::SET_ASIDE_STORES_MAX {
        return Err(Obstacle::TooOften(store.earlier));
    }
    if store.free_bytes < store.bytes.saturating_add(2 * limits::DISK_RESERVE) {
        return Err(Obstacle::NoSpace);
    }

    // Nothing is lost if the peer has everything.
    if !store.held.is_empty() && target.covers(&store.held) {
        return Ok(Refill { target, missing: 0 });
    }

    // Otherwise a store that still opens gets time to replicate the rest, and then may lose only a little.
    let loss_max = match store.condition {
        Condition::Readable(waited) if waited < limits::SET_ASIDE_PATIENCE => return Err(Obstacle::PeerLags),
        Condition::Readable(_) => limits::SET_ASIDE_LOSS_MAX,
        Condition::Unreadable => u64::MAX,
    };

    let salvage = salvage(&target);
    let mut held = salvage.vector();
    held.merge(&store.held);
    let kept = entries(&held.common(&target)) + salvage.count();
    let missing = entries(&held).saturating_sub(kept);

    // A peer that lacks most of the data is a new or emptied host, not a replica.
    if missing > loss_max.min(kept) { Err(Obstacle::WouldLose(missing)) } else { Ok(Refill { target, missing }) }
}

/// Whether a replacement store may serve. If the source of `target` is gone, another peer with most of it will do.
pub fn is_refilled(held: &VersionVector, target: &VersionVector, peers: &[Replica]) -> bool {
    let best = sources(peers).map(|peer| peer.common(target)).max_by_key(entries);
    held.covers(target) || best.is_some_and(|best| held.covers(&best) && entries(&best) > entries(target) / 2)
}

/// What a host without any data must hold before it serves. A damaged peer will do, because it may be the last replica. One
/// that is being filled itself will not: two halves of a site would confirm each other.
pub fn first_source(peers: &[Replica]) -> Option<&VersionVector> {
    let filled = peers.iter().filter(|peer| peer.is_unfilled != Some(true) && !peer.held.is_empty());
    filled.max_by_key(|peer| (peer.is_intact, entries(&peer.held))).map(|peer| &peer.held)
}

/// Whether all `count` other hosts confirm that they have no entry of `wanted` beyond `held`. Until then, salvage must
/// not skip an unreadable entry.
pub fn is_nowhere_else(held: &VersionVector, wanted: &VersionVector, peers: &[Replica], count: usize) -> bool {
    peers.len() == count && peers.iter().all(|peer| peer.is_intact && held.covers(&peer.held.common(wanted)))
}

/// Whether this damaged store is the only source from which other hosts can be filled. All `count` peers must have
/// responded, because an absent one may be intact.
pub fn is_last_replica(obstacle: Obstacle, peers: &[Replica], count: usize) -> bool {
    peers.len() == count && matches!(obstacle, Obstacle::NoPeer | Obstacle::WouldLose(_))
}

/// The peers as [`decide`] should see them. If all `count` are damaged, they are still better than a store that does
/// not open.
pub fn candidates(condition: Condition, peers: &[Replica], count: usize) -> Vec<Replica> {
    let takes_any = condition == Condition::Unreadable && peers.len() == count && sources(peers).next().is_none();
    peers.iter().map(|peer| Replica { is_intact: peer.is_intact || takes_any, ..peer.clone() }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::{Origin, Seq};

    fn upto(seq: u64) -> VersionVector {
        [(Origin { host: "a".parse().unwrap(), incarnation: 1 }, Seq(seq))].into_iter().collect()
    }

    fn peer(seq: u64) -> Replica {
        Replica { held: upto(seq), is_intact: true, is_unfilled: None }
    }

    fn store(condition: Condition) -> DamagedStore {
        DamagedStore { condition, held: upto(1_000), bytes: 1 << 30, free_bytes: 2 << 30, earlier: 0 }
    }

    fn missing(store: &DamagedStore, peers: &[Replica]) -> Result<u64, Obstacle> {
        decide(store, peers, Salvage::beyond).map(|refill| refill.missing)
    }

    #[test]
    fn a_store_stays_unless_a_peer_has_its_data() {
        let store = store(Condition::Unreadable);
        assert_eq!(missing(&store, &[]), Err(Obstacle::NoPeer));
        assert_eq!(missing(&store, &[peer(0), Replica { is_intact: false, ..peer(1_000) }]), Err(Obstacle::NoPeer));
        assert_eq!(missing(&store, &[peer(3)]), Err(Obstacle::WouldLose(997)));
        assert_eq!(missing(&store, &[peer(900), peer(3)]), Ok(100));
    }

    #[test]
    fn a_readable_store_first_replicates_what_it_can() {
        let [early, late] = [Duration::ZERO, limits::SET_ASIDE_PATIENCE].map(Condition::Readable).map(store);
        assert_eq!(missing(&early, &[peer(1_000)]), Ok(0));
        assert_eq!(missing(&early, &[peer(999)]), Err(Obstacle::PeerLags));
        assert_eq!(missing(&late, &[peer(999)]), Ok(1));
        assert_eq!(missing(&late, &[peer(900)]), Err(Obstacle::WouldLose(100)));
    }

    #[test]
    fn a_damaged_peer_is_a_source_only_if_no_host_can_be_intact() {
        let damaged = [Replica { is_intact: false, ..peer(1_000) }];
        let decision = |condition, count| missing(&store(condition), &candidates(condition, &damaged, count));
        assert_eq!(decision(Condition::Unreadable, 1), Ok(0));
        assert_eq!(decision(Condition::Unreadable, 2), Err(Obstacle::NoPeer));
        assert_eq!(decision(Condition::Readable(Duration::MAX), 1), Err(Obstacle::NoPeer));
        assert_eq!([1, 2].map(|count| is_last_replica(Obstacle::NoPeer, &damaged, count)), [true, false]);
    }

    #[test]
    fn an_entry_is_skipped_only_if_every_host_lacks_it() {
        let skips = |peers: &[Replica]| is_nowhere_else(&upto(5), &upto(9), peers, 2);
        assert!(skips(&[peer(5), peer(4)]) && !skips(&[peer(5)]) && !skips(&[peer(5), peer(6)]));
    }

    #[test]
    fn damaged_stores_do_not_fill_the_disk() {
        let store = store(Condition::Unreadable);
        let peers = [peer(1_000)];
        assert_eq!(missing(&DamagedStore { free_bytes: 1 << 30, ..store.clone() }, &peers), Err(Obstacle::NoSpace));
        assert_eq!(missing(&DamagedStore { earlier: 3, ..store }, &peers), Err(Obstacle::TooOften(3)));
    }

    #[test]
    fn a_replacement_serves_once_it_has_what_is_available() {
        let is_done = |held, peers: &[Replica]| is_refilled(&upto(held), &upto(1_000), peers);
        assert!(is_done(1_000, &[]) && is_done(990, &[peer(990)]));
        assert!(!is_done(990, &[]) && !is_done(990, &[peer(990), peer(1_000)]) && !is_done(3, &[peer(3)]));
    }
}
