//! Decides when a host that began empty copies the whole store of another host, the *donor*.
//!
//! A snapshot is merged request by request, into indexes all over the store. Once those exceed the memory, every request
//! waits for the disk. A clone arrives in key order with its indexes, so it is only appended. But it replaces the store
//! instead of merging into it, and the host's processes must restart to open it.
//!
//! Cloning is only a shortcut: whenever no clone is under way, replication fills the host.

use super::damage::entries;
use crate::wire::files::Replica;
use gaggle_base::id::VersionVector;
use gaggle_base::limits;

/// The attempts with one donor. A second one outlasts a restart, and further ones would delay the snapshot.
const ATTEMPTS_MAX: usize = 2;

/// What a peer can do for a host that began empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Prospect {
    /// Its store should be cloned now.
    Donor,
    /// It has far more, but cannot be cloned at the moment.
    Unsuitable,
    /// Replication brings what it has soon enough.
    Near,
}

/// Judges a peer whose store this host has already tried to clone so many times.
pub fn prospect(held: &VersionVector, peer: &Replica, attempts: usize) -> Prospect {
    if entries(&peer.held) < limits::CLONE_ENTRIES_MIN.max(entries(held).saturating_mul(2)) {
        Prospect::Near
    } else if peer.is_intact
        && peer.is_unfilled != Some(true)
        && attempts < ATTEMPTS_MAX
        && may_replace(held, &peer.held)
    {
        Prospect::Donor
    } else {
        Prospect::Unsuitable
    }
}

/// Whether a clone may replace a store. It must have the host's own writes, and every entry of which the host has
/// acknowledged a copy. A store that has caught up meanwhile stays, because it may have salvaged rows.
pub fn may_replace(held: &VersionVector, clone: &VersionVector) -> bool {
    clone.covers(held) && entries(held) <= entries(clone) / 2
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::{Origin, Seq};

    const MANY: u64 = limits::CLONE_ENTRIES_MIN;

    fn vector(seqs: [u64; 2]) -> VersionVector {
        let origin = |incarnation| Origin { host: "a".parse().unwrap(), incarnation };
        (1..).zip(seqs).filter(|(_, seq)| *seq > 0).map(|(number, seq)| (origin(number), Seq(seq))).collect()
    }

    #[test]
    fn only_a_large_intact_store_with_all_of_this_hosts_entries_is_cloned() {
        let peer = |count| Replica { held: vector([count, 0]), is_intact: true, is_unfilled: Some(false) };
        for (held, peer, attempts, expected) in [
            ([0, 0], peer(MANY), 1, Prospect::Donor),
            ([0, 0], peer(MANY - 1), 0, Prospect::Near),
            ([MANY / 2, 0], peer(MANY), 0, Prospect::Donor),
            ([MANY / 2 + 1, 0], peer(MANY), 0, Prospect::Near),
            ([0, 1], peer(MANY), 0, Prospect::Unsuitable),
            ([0, 0], peer(MANY), 2, Prospect::Unsuitable),
            ([0, 0], Replica { is_intact: false, ..peer(MANY) }, 0, Prospect::Unsuitable),
            ([0, 0], Replica { is_unfilled: Some(true), ..peer(MANY) }, 0, Prospect::Unsuitable),
        ] {
            assert_eq!(prospect(&vector(held), &peer, attempts), expected, "{held:?} {peer:?} {attempts}");
        }
    }
}
