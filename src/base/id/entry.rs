//! Positions in the replicated log: origins, sequence numbers, epochs and entry ids.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::name::HostId;
use crate::time::{Hlc, Wall};

/// A host's incarnation: where entries come from. Written `host.1a2b3c4d`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Origin {
    /// The host whose primaries commit under this origin.
    pub host: HostId,
    /// Drawn at random when the incarnation began, but for the lowest bits (see [`Self::lane`]).
    pub incarnation: u32,
}

const _: () = assert!(Origin::LANES as usize >= crate::limits::HOSTS_MAX);

impl Origin {
    /// Numbers for hosts: at least the most that a cluster has.
    pub const LANES: u32 = 16;

    /// A number that no other host of the cluster has.
    pub fn lane(self) -> u32 {
        self.incarnation % Self::LANES
    }

    /// An incarnation of the host that has this number.
    pub fn new(host: HostId, lane: u32, random: u32) -> Self {
        Self { host, incarnation: random - random % Self::LANES + lane % Self::LANES }
    }
}

impl Hlc {
    /// The timestamp of a new entry of this origin. Its lowest bits are the origin's [lane](Origin::lane), so no entry of
    /// another host has the same timestamp, and the timestamp alone identifies the entry.
    #[must_use]
    pub fn tick_at(self, wall: Wall, origin: Origin) -> Self {
        let lanes = u64::from(Origin::LANES);
        let next = self.tick(wall).0;
        let candidate = next & !(lanes - 1) | u64::from(origin.lane());
        Self(if candidate < next { candidate.saturating_add(lanes) } else { candidate })
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:08x}", self.host, self.incarnation)
    }
}

impl fmt::Debug for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A place in an origin's log; the first entry has 1, and 0 stands for "none".
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Seq(pub u64);

impl Seq {
    /// Before the first entry.
    pub const ZERO: Self = Self(0);

    /// The place after this one.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Debug for Seq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// Counts the primaries that a host has had; 0 before the first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Epoch(pub u64);

impl Epoch {
    /// Before the first primary.
    pub const ZERO: Self = Self(0);

    /// The epoch of the next primary.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Debug for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "e{}", self.0)
    }
}

/// The name of an entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EntryId {
    /// Where it was first committed.
    pub origin: Origin,
    /// Its place there.
    pub seq: Seq,
}

impl fmt::Debug for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{:?}", self.origin, self.seq)
    }
}
