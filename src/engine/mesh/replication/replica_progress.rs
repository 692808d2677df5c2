//! Tracks which entries each host holds, and derives when a write is acknowledged and when readers see it.
//!
//! Readers see, and session tokens name, only entries up to the *high watermark*: those that are durable on as many
//! hosts as the cluster's acknowledgement level requires. Otherwise the loss of one host could leave clients that have
//! seen entries which no surviving host has.
//!
//! A host becomes *late* when a write times out waiting for it, and stays late until it acknowledges that entry. No
//! write needs more copies than there are hosts that are not late, so a host that is cut off keeps serving. This
//! resembles Kafka's high watermark and in-sync replicas, with a version vector in place of one offset.
//!
//! # Invariants
//!
//! - The high watermark never decreases, and never exceeds what this host holds.
//! - Another host counts as holding only what it has reported, or what its own entries prove.
//! - A host's vector includes the dependencies of all its entries. The same is then true of the entries that enough
//!   hosts hold, so readers never see a reply before its parent (guarantee P4).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::mesh::replication::retention::Retention;
use gaggle_base::convert::to_usize;
use gaggle_base::id::{EntryId, HostId, Origin, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::topology::AckLevel;

/// What each host holds, as far as this primary knows.
#[derive(Debug)]
pub(crate) struct ReplicaProgress {
    me: HostId,
    /// All hosts of the topology, including this one.
    hosts: Vec<HostId>,
    level: AckLevel,
    own: VersionVector,
    /// The logs that have grown since this process became the primary.
    growing: BTreeSet<Origin>,
    others: BTreeMap<HostId, VersionVector>,
    high_watermark: VersionVector,
    /// The late hosts, each with the entry that it must acknowledge before writes wait for it again.
    late: BTreeMap<HostId, EntryId>,
}

/// Where to find entries that a client has seen, but that are not yet visible on this host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Availability {
    /// This host holds them and will show them.
    Here,
    /// Other hosts that are up hold what this one lacks.
    Elsewhere,
    /// Some of the entries are on no host that is up.
    Nowhere,
}

impl ReplicaProgress {
    /// Starts with no knowledge of the other hosts. `own` is the vector of this host's store.
    pub(crate) fn new(me: HostId, hosts: Vec<HostId>, level: AckLevel, own: VersionVector) -> Self {
        let mut progress = Self {
            me,
            hosts,
            level,
            own,
            growing: BTreeSet::new(),
            others: BTreeMap::new(),
            high_watermark: VersionVector::new(),
            late: BTreeMap::new(),
        };
        progress.advance();
        progress
    }

    pub(super) fn host_count(&self) -> u32 {
        u32::try_from(self.hosts.len()).unwrap_or(u32::MAX)
    }

    /// The number of hosts that are known to hold an entry durably.
    pub(crate) fn count(&self, entry: EntryId) -> u32 {
        let others = self.others.values().filter(|vector| vector.holds(entry)).count();
        u32::from(self.own.holds(entry)) + u32::try_from(others).unwrap_or(u32::MAX)
    }

    /// Whether an entry has enough copies for its write to be acknowledged at `level`.
    pub(crate) fn is_acknowledged(&self, entry: EntryId, level: AckLevel) -> bool {
        self.count(entry) >= self.copies_needed(level)
    }

    /// The number of copies that `level` requires, including the local one, capped by the number of hosts that are not
    /// late.
    fn copies_needed(&self, level: AckLevel) -> u32 {
        let in_time = self.host_count().saturating_sub(u32::try_from(self.late.len()).unwrap_or(u32::MAX));
        level.copies(self.host_count()).min(in_time.max(1))
    }

    /// The entries that readers may see.
    pub(crate) fn high_watermark(&self) -> &VersionVector {
        &self.high_watermark
    }

    /// What another host is known to hold.
    pub(crate) fn of(&self, host: HostId) -> Option<&VersionVector> {
        self.others.get(&host)
    }

    /// What this host holds.
    pub(crate) fn own(&self) -> &VersionVector {
        &self.own
    }

    /// Locates the `wanted` entries among the hosts that are `up`. It is enough if they hold the entries between them,
    /// because replication will soon bring all entries to each.
    pub(crate) fn availability(&self, wanted: &VersionVector, up: impl Fn(HostId) -> bool) -> Availability {
        let live = || self.others.iter().filter(|(host, _)| up(**host)).map(|(_, vector)| vector);
        let mut lacking = wanted.iter().filter(|(origin, seq)| self.own.get(*origin) < *seq).peekable();
        if lacking.peek().is_none() {
            Availability::Here
        } else if lacking.all(|(origin, seq)| live().any(|vector| vector.get(origin) >= seq)) {
            Availability::Elsewhere
        } else {
            Availability::Nowhere
        }
    }

    /// Whether some of these entries were lost with a disk: every host has reported, and none can continue a log of
    /// which this host lacks entries.
    pub(crate) fn is_lost(&self, entries: &VersionVector) -> bool {
        let all_known = self.others.len() + 1 >= self.hosts.len();
        let lost = |origin: Origin| self.others.values().all(|vector| vector.get(origin) <= self.own.get(origin));
        all_known && entries.iter().any(|(origin, seq)| seq > self.own.get(origin) && lost(origin))
    }

    /// The entries that at least one host holds.
    pub(crate) fn held_by_any(&self) -> VersionVector {
        let mut all = self.own.clone();
        self.others.values().for_each(|vector| all.merge(vector));
        all
    }

    /// How many entries other hosts hold, and this one does not.
    pub(crate) fn lacking(&self) -> u64 {
        self.held_by_any().iter().map(|(origin, seq)| seq.0 - self.own.get(origin).0).fold(0, u64::saturating_add)
    }

    /// Whether every other host holds these entries.
    pub(crate) fn is_held_by_all(&self, entries: &VersionVector) -> bool {
        let holds = |host: &HostId| self.others.get(host).is_some_and(|vector| vector.covers(entries));
        entries.is_empty() || self.hosts.iter().all(|host| *host == self.me || holds(host))
    }

    /// How far to truncate the log next. `cut` is how far it is truncated, and `age` is how long this primary has
    /// served.
    pub(crate) fn next_cut(&self, retention: Retention, cut: &VersionVector, age: Duration) -> Option<VersionVector> {
        let is_unread = |origin: Origin| age >= limits::RETIRED_LOG_KEPT || !self.hosts.contains(&origin.host);
        retention.next_cut(&self.own, cut, &self.others, self.host_count(), |origin| {
            self.has_ended(origin) && is_unread(origin)
        })
    }

    /// Whether a log gets no more entries: its host is gone, or writes under another origin.
    fn has_ended(&self, origin: Origin) -> bool {
        let is_next = |next: &Origin| next.host == origin.host && *next != origin;
        !self.hosts.contains(&origin.host) || (self.growing.iter().any(is_next) && !self.growing.contains(&origin))
    }

    /// Records this host's vector after a commit.
    pub(crate) fn on_committed(&mut self, own: &VersionVector) {
        self.growing.extend(own.iter().filter(|(origin, seq)| self.own.get(*origin) < *seq).map(|(origin, _)| origin));
        self.own.merge(own);
        self.advance();
    }

    /// Records what received entries prove: their creator holds them and their dependencies, because nothing leaves a
    /// host before it is durable there. Call this before [`Self::on_committed`], which moves the high watermark.
    ///
    /// An entry lists only the dependencies that are new since the previous entry of its log. The proof is therefore
    /// ignored unless the creator is known to hold the earlier entries too, which it may not after losing its disk.
    pub(crate) fn on_proved(&mut self, proved: &BTreeMap<Origin, VersionVector>) {
        for (origin, vector) in proved {
            if origin.host == self.me || !self.hosts.contains(&origin.host) {
                continue;
            }
            let known = self.others.entry(origin.host).or_default();
            if known.get(*origin) >= self.own.get(*origin) {
                known.merge(vector);
            }
        }
    }

    /// Records the vector that another host reports. It replaces the previous one, because a host that has lost its
    /// disk holds less than before.
    pub(crate) fn on_held(&mut self, host: HostId, vector: &VersionVector) {
        // The host is acknowledging again, even if its entries have already proved this vector.
        self.late.retain(|late, entry| *late != host || !vector.holds(*entry));

        // A relay that has not restarted since a host was removed may still report that host.
        if host == self.me || !self.hosts.contains(&host) || self.others.get(&host) == Some(vector) {
            return;
        }
        self.others.insert(host, vector.clone());
        self.advance();
    }

    /// Handles the timeout of an entry that has too few copies: marks the hosts that lack it as late.
    pub(crate) fn on_missed(&mut self, entry: EntryId, level: AckLevel) {
        if self.is_acknowledged(entry, level) {
            return;
        }
        let others = self.hosts.iter().filter(|host| **host != self.me);
        let lacking = others.filter(|host| !self.others.get(host).is_some_and(|vector| vector.holds(entry)));
        for host in lacking {
            self.late.entry(*host).or_insert(entry);
        }
        self.advance();
    }

    /// Raises the high watermark over all entries that have enough copies.
    fn advance(&mut self) {
        let need = to_usize(self.copies_needed(self.level));
        for (origin, own) in self.own.iter() {
            if own > self.high_watermark.get(origin) {
                self.high_watermark.raise(origin, self.held_by(need, origin, own));
            }
        }
        debug_assert!(self.own.covers(&self.high_watermark), "readers see more than this host holds");
    }

    /// The highest sequence number of `origin` that `need` hosts hold, of which this host must be one.
    fn held_by(&self, need: usize, origin: Origin, own: Seq) -> Seq {
        let others = self.others.values().map(|vector| vector.get(origin).min(own));
        let mut held: Vec<Seq> = others.chain([own]).collect();
        held.sort_unstable_by(|a, b| b.cmp(a));
        held.get(need.saturating_sub(1)).copied().unwrap_or(Seq::ZERO)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(name: &str) -> HostId {
        name.parse().unwrap()
    }

    fn entry(name: &str, seq: u64) -> EntryId {
        EntryId { origin: Origin { host: host(name), incarnation: 1 }, seq: Seq(seq) }
    }

    fn vector(entries: &[EntryId]) -> VersionVector {
        entries.iter().map(|entry| (entry.origin, entry.seq)).collect()
    }

    fn three() -> ReplicaProgress {
        ReplicaProgress::new(host("a"), ["a", "b", "c"].map(host).to_vec(), AckLevel::Peer, VersionVector::new())
    }

    /// Otherwise it would count as a copy, and would hold back the truncation of the log.
    #[test]
    fn a_host_that_was_removed_holds_nothing() {
        let mut progress = three();
        let own = entry("a", 1);
        progress.on_committed(&vector(&[own]));
        progress.on_held(host("gone"), &vector(&[own]));
        assert_eq!(progress.count(own), 1);
    }

    #[test]
    fn a_reply_proves_that_its_host_holds_the_parent() {
        let parent = entry("a", 1).origin;
        let reply = entry("b", 1).origin;
        let mut progress = ReplicaProgress::new(
            host("a"),
            vec![host("a"), host("b"), host("c")],
            AckLevel::Peer,
            VersionVector::new(),
        );
        let posted: VersionVector = [(parent, Seq(1))].into_iter().collect();
        progress.on_committed(&posted);
        assert_eq!(progress.high_watermark(), &VersionVector::new());
        let both: VersionVector = [(parent, Seq(1)), (reply, Seq(1))].into_iter().collect();
        progress.on_proved(&[(reply, both.clone())].into_iter().collect());
        progress.on_committed(&both);
        assert_eq!(progress.high_watermark(), &both);
        // Once a host has a new incarnation, its old log proves nothing.
        let mut renewed = ReplicaProgress::new(host("a"), vec![host("a"), host("b")], AckLevel::Peer, both.clone());
        renewed.on_held(host("b"), &[(Origin { incarnation: 2, ..reply }, Seq(1))].into_iter().collect());
        renewed.on_proved(&[(reply, both)].into_iter().collect());
        assert_eq!(renewed.count(EntryId { origin: parent, seq: Seq(1) }), 1);
    }

    /// A log that gets no more entries would keep deleted texts for ever.
    #[test]
    fn a_log_has_ended_once_its_host_is_gone_or_writes_another_one() {
        let old = entry("b", 5);
        let own = entry("a", 5);
        let gone = entry("gone", 5);
        let next = Origin { incarnation: 2, ..old.origin };
        let hosts = ["a", "b", "c"].map(host).to_vec();
        let mut progress = ReplicaProgress::new(host("a"), hosts, AckLevel::Peer, vector(&[old, own, gone]));
        let ended = |progress: &ReplicaProgress| {
            [old.origin, next, own.origin, gone.origin].map(|origin| progress.has_ended(origin))
        };
        assert_eq!(ended(&progress), [false, false, false, true]);
        progress.on_committed(&[(next, Seq(1))].into_iter().collect());
        assert_eq!(ended(&progress), [true, false, false, true]);
    }

    #[test]
    fn a_local_entry_is_visible_once_a_peer_holds_it() {
        let mut progress = three();
        progress.on_committed(&vector(&[entry("a", 5)]));
        assert_eq!(progress.count(entry("a", 5)), 1);
        assert!(progress.high_watermark().is_empty());
        progress.on_held(host("b"), &vector(&[entry("a", 3)]));
        assert_eq!(progress.high_watermark(), &vector(&[entry("a", 3)]));
        assert!(progress.is_acknowledged(entry("a", 3), AckLevel::Peer));
        assert!(!progress.is_acknowledged(entry("a", 3), AckLevel::All));
    }

    /// Receives and commits a batch that ends with `last`.
    fn receive(progress: &mut ReplicaProgress, last: EntryId) {
        progress.on_proved(&[(last.origin, vector(&[last]))].into_iter().collect());
        let mut own = progress.own().clone();
        own.raise(last.origin, last.seq);
        progress.on_committed(&own);
    }

    #[test]
    fn a_received_entry_has_two_copies_at_once() {
        let mut progress = three();
        receive(&mut progress, entry("b", 2));
        assert_eq!(progress.high_watermark(), &vector(&[entry("b", 2)]));
        assert_eq!(progress.count(entry("b", 2)), 2);
    }

    #[test]
    fn a_host_that_lost_its_disk_holds_only_what_it_reports() {
        let mut progress = three();
        receive(&mut progress, entry("b", 2));
        for report in [VersionVector::new(), vector(&[entry("c", 1)])] {
            progress.on_held(host("b"), &report);
            assert_eq!(progress.count(entry("b", 2)), 1);
        }
        receive(&mut progress, entry("b", 3));
        assert_eq!(progress.count(entry("b", 3)), 1, "another host has sent it");
        assert_eq!(progress.high_watermark(), &vector(&[entry("b", 2)]));
    }

    #[test]
    fn a_new_primary_shows_no_reply_before_its_parent() {
        let both = vector(&[entry("a", 1), entry("b", 1)]);
        let hosts = ["a", "b", "c"].map(host).to_vec();
        let mut progress = ReplicaProgress::new(host("a"), hosts, AckLevel::Peer, both.clone());
        assert!(progress.high_watermark().is_empty(), "what the reply's host holds is not known yet");
        // A later entry does not prove the dependencies of the earlier ones.
        receive(&mut progress, entry("b", 2));
        assert!(progress.high_watermark().is_empty());
        progress.on_held(host("b"), &both);
        assert_eq!(progress.high_watermark(), &both);
    }

    #[test]
    fn entries_are_lost_once_all_hosts_have_reported_and_none_holds_them() {
        let mut progress = three();
        let wanted = vector(&[entry("a", 1), entry("b", 2)]);
        progress.on_committed(&vector(&[entry("a", 1), entry("b", 1)]));
        progress.on_held(host("b"), &vector(&[entry("a", 1)]));
        assert!(!progress.is_lost(&wanted), "c may have it");
        progress.on_held(host("c"), &vector(&[entry("b", 2)]));
        assert!(!progress.is_lost(&wanted));
        progress.on_held(host("c"), &vector(&[entry("b", 1), entry("c", 7)]));
        assert!(progress.is_lost(&wanted));
        assert!(!progress.is_lost(&vector(&[entry("a", 1), entry("b", 1), entry("c", 7)])), "c has it");
    }

    #[test]
    fn entries_held_only_by_a_host_that_is_down_are_unavailable() {
        let mut progress = three();
        let seen = vector(&[entry("b", 2)]);
        progress.on_held(host("b"), &seen);
        assert_eq!(progress.availability(&seen, |_| true), Availability::Elsewhere);
        assert_eq!(progress.availability(&seen, |up| up != host("b")), Availability::Nowhere);
        receive(&mut progress, entry("b", 2));
        assert_eq!(progress.availability(&seen, |_| false), Availability::Here);
    }

    #[test]
    fn entries_spread_over_several_hosts_are_available() {
        let mut progress = three();
        let seen = vector(&[entry("a", 1), entry("b", 1), entry("c", 1)]);
        progress.on_committed(&vector(&[entry("a", 1)]));
        progress.on_held(host("b"), &vector(&[entry("b", 1)]));
        assert_eq!(progress.availability(&seen, |_| true), Availability::Nowhere);
        progress.on_held(host("c"), &vector(&[entry("c", 1)]));
        assert_eq!(progress.availability(&seen, |_| true), Availability::Elsewhere);
        assert_eq!(progress.availability(&seen, |up| up != host("c")), Availability::Nowhere);
    }

    #[test]
    fn after_a_miss_writes_do_not_wait_until_a_peer_acknowledges_it() {
        let mut progress = three();
        progress.on_committed(&vector(&[entry("a", 1)]));
        progress.on_missed(entry("a", 1), AckLevel::Peer);
        assert_eq!(progress.high_watermark(), &vector(&[entry("a", 1)]));
        progress.on_committed(&vector(&[entry("a", 2)]));
        assert!(progress.is_acknowledged(entry("a", 2), AckLevel::Peer));
        progress.on_held(host("b"), &vector(&[entry("a", 1)]));
        assert!(!progress.is_acknowledged(entry("a", 2), AckLevel::Peer));
        assert!(progress.high_watermark().holds(entry("a", 2)), "what was shown stays shown");
    }

    /// The peer's entries arrive before its acknowledgement.
    #[test]
    fn a_redundant_acknowledgement_ends_a_peers_lateness() {
        let mut progress = three();
        progress.on_committed(&vector(&[entry("a", 1)]));
        progress.on_missed(entry("a", 1), AckLevel::All);
        let held = vector(&[entry("a", 1), entry("b", 1)]);
        progress.on_proved(&[(entry("b", 1).origin, held.clone())].into_iter().collect());
        progress.on_committed(&held);
        progress.on_committed(&vector(&[entry("a", 2)]));
        assert!(progress.is_acknowledged(entry("a", 2), AckLevel::Peer), "its acknowledgements may not arrive");
        progress.on_held(host("b"), &held);
        assert!(!progress.is_acknowledged(entry("a", 2), AckLevel::Peer));
    }

    #[test]
    fn level_all_waits_for_every_host_that_is_not_late() {
        let mut progress = three();
        progress.on_committed(&vector(&[entry("a", 1)]));
        progress.on_held(host("b"), &vector(&[entry("a", 1)]));
        assert!(!progress.is_acknowledged(entry("a", 1), AckLevel::All), "c may hold it soon");
        progress.on_missed(entry("a", 1), AckLevel::All);
        progress.on_committed(&vector(&[entry("a", 2)]));
        assert!(!progress.is_acknowledged(entry("a", 2), AckLevel::All), "b is not late");
        progress.on_held(host("b"), &vector(&[entry("a", 2)]));
        assert!(progress.is_acknowledged(entry("a", 2), AckLevel::All));
        progress.on_held(host("c"), &vector(&[entry("a", 1)]));
        assert!(!progress.is_acknowledged(entry("a", 2), AckLevel::All), "c is back");
    }
}
