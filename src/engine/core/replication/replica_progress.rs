//! What each host holds: how many copies an entry has, and the high watermark up to which readers are shown entries.
//!
//! Readers are shown, and tokens name, only entries that as many hosts hold durably as the cluster's level asks, or as many
//! as can be had while others are late. Without this rule, killing a host leaves clients that have seen what no living host
//! has. Pure bookkeeping; the primary feeds it.
//!
//! A host holds what it says, or what its entries prove, and nothing else. What it says is closed under causal order, so
//! what enough hosts hold is too, and so is the high watermark (P4).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::core::replication::retention::Retention;
use gaggle_base::convert::to_usize;
use gaggle_base::id::{EntryId, HostId, Origin, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::topology::AckLevel;

/// What each host holds, as far as this primary knows.
#[derive(Debug)]
pub(crate) struct ReplicaProgress {
    me: HostId,
    /// Hosts of the topology, this one included.
    hosts: Vec<HostId>,
    level: AckLevel,
    own: VersionVector,
    /// Logs that have grown since this process is primary.
    growing: BTreeSet<Origin>,
    others: BTreeMap<HostId, VersionVector>,
    high_watermark: VersionVector,
    /// Hosts that did not have an entry in time, each with that entry: nothing waits for them until they acknowledge it.
    late: BTreeMap<HostId, EntryId>,
}

/// Where entries can be had that a client has seen and that are not shown here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Availability {
    /// This host holds them and will show them.
    Here,
    /// Other hosts that are up hold what this one lacks.
    Elsewhere,
    /// No host that is up holds some of them.
    Nowhere,
}

impl ReplicaProgress {
    /// A primary that knows only what its own store holds.
    pub(crate) fn new(me: HostId, hosts: Vec<HostId>, level: AckLevel, own: VersionVector) -> Self {
        let (growing, others, high_watermark, late) = Default::default();
        let mut progress = Self { me, hosts, level, own, growing, others, high_watermark, late };
        progress.advance();
        progress
    }

    pub(super) fn host_count(&self) -> u32 {
        u32::try_from(self.hosts.len()).unwrap_or(u32::MAX)
    }

    /// Hosts known to hold an entry durably.
    pub(crate) fn count(&self, entry: EntryId) -> u32 {
        let others = self.others.values().filter(|vector| vector.holds(entry)).count();
        u32::from(self.own.holds(entry)) + u32::try_from(others).unwrap_or(u32::MAX)
    }

    /// Whether a write may be answered now: it has its copies, or as many as can be had without the hosts that are late.
    pub(crate) fn is_acknowledged(&self, entry: EntryId, level: AckLevel) -> bool {
        self.count(entry) >= self.copies_needed(level)
    }

    /// The copies that a level asks for, this host's included. Nobody waits for hosts that are late.
    fn copies_needed(&self, level: AckLevel) -> u32 {
        let in_time = self.host_count().saturating_sub(u32::try_from(self.late.len()).unwrap_or(u32::MAX));
        level.copies(self.host_count()).min(in_time.max(1))
    }

    /// Up to where readers are shown entries.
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

    /// Where entries can be had that are not shown here, while these other hosts are up. If each host has a part of them, all
    /// will soon have all.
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

    /// Whether some of these entries were lost with a host's disk: all hosts are known, and none holds more than this one.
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

    /// Whether every host holds these entries.
    pub(crate) fn is_held_by_all(&self, entries: &VersionVector) -> bool {
        let holds = |host: &HostId| self.others.get(host).is_some_and(|vector| vector.covers(entries));
        entries.is_empty() || self.hosts.iter().all(|host| *host == self.me || holds(host))
    }

    /// How far the log may be cut by a primary of this age.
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

    /// This host committed.
    pub(crate) fn on_committed(&mut self, own: &VersionVector) {
        self.growing.extend(own.iter().filter(|(origin, seq)| self.own.get(*origin) < *seq).map(|(origin, _)| origin));
        self.own.merge(own);
        self.advance();
    }

    /// Entries came in that prove what their makers held: nothing leaves a host before it is durable there. To be
    /// called before [`Self::on_committed`], which moves the high watermark. Each entry names only what was new to its maker since its last one. So it proves nothing if this
    /// host holds more of that log than its maker is known to, as after a loss of the maker's disk.
    pub(crate) fn on_proved(&mut self, proved: &BTreeMap<Origin, VersionVector>) {
        for (origin, vector) in
            proved.iter().filter(|(origin, _)| origin.host != self.me && self.hosts.contains(&origin.host))
        {
            let known = self.others.entry(origin.host).or_default();
            if known.get(*origin) >= self.own.get(*origin) {
                known.merge(vector);
            }
        }
    }

    /// Another host says what it holds. After a loss of its disk that may be less than before: the newest word counts.
    pub(crate) fn on_held(&mut self, host: HostId, vector: &VersionVector) {
        // It answers again, also if its entries have proved all of this before.
        self.late.retain(|late, entry| *late != host || !vector.holds(*entry));
        // A relay that has not started again yet may tell of a host that was removed.
        if host == self.me || !self.hosts.contains(&host) || self.others.get(&host) == Some(vector) {
            return;
        }
        self.others.insert(host, vector.clone());
        self.advance();
    }

    /// An entry has not got the copies of its level in time: nothing waits any more for the hosts that lack it.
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

    /// Moves the high watermark to what has its copies. It never falls.
    fn advance(&mut self) {
        let need = to_usize(self.copies_needed(self.level));
        for (origin, own) in self.own.iter() {
            if own > self.high_watermark.get(origin) {
                self.high_watermark.raise(origin, self.held_by(need, origin, own));
            }
        }
    }

    /// The highest seq of an origin that this host and enough others hold.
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

    /// It would count as a copy, and no log would be cut beyond what it held.
    #[test]
    fn a_host_that_was_removed_holds_nothing() {
        let (mut progress, own) = (three(), entry("a", 1));
        progress.on_committed(&vector(&[own]));
        progress.on_held(host("gone"), &vector(&[own]));
        assert_eq!(progress.count(own), 1);
    }

    #[test]
    fn an_answer_proves_that_its_maker_holds_the_question() {
        let (question, answer) = (entry("a", 1).origin, entry("b", 1).origin);
        let mut progress = ReplicaProgress::new(
            host("a"),
            vec![host("a"), host("b"), host("c")],
            AckLevel::Peer,
            VersionVector::new(),
        );
        let asked: VersionVector = [(question, Seq(1))].into_iter().collect();
        progress.on_committed(&asked);
        assert_eq!(progress.high_watermark(), &VersionVector::new());
        let both: VersionVector = [(question, Seq(1)), (answer, Seq(1))].into_iter().collect();
        progress.on_proved(&[(answer, both.clone())].into_iter().collect());
        progress.on_committed(&both);
        assert_eq!(progress.high_watermark(), &both);
        // Of a host that has begun anew, an older log proves nothing.
        let mut renewed = ReplicaProgress::new(host("a"), vec![host("a"), host("b")], AckLevel::Peer, both.clone());
        renewed.on_held(host("b"), &[(Origin { incarnation: 2, ..answer }, Seq(1))].into_iter().collect());
        renewed.on_proved(&[(answer, both)].into_iter().collect());
        assert_eq!(renewed.count(EntryId { origin: question, seq: Seq(1) }), 1);
    }

    /// A log that gets no more entries would keep deleted texts for ever.
    #[test]
    fn a_log_has_ended_once_its_host_is_gone_or_writes_another_one() {
        let (old, own, gone) = (entry("b", 5), entry("a", 5), entry("gone", 5));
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
    fn an_own_entry_is_shown_when_a_peer_holds_it() {
        let mut progress = three();
        progress.on_committed(&vector(&[entry("a", 5)]));
        assert_eq!(progress.count(entry("a", 5)), 1);
        assert!(progress.high_watermark().is_empty());
        progress.on_held(host("b"), &vector(&[entry("a", 3)]));
        assert_eq!(progress.high_watermark(), &vector(&[entry("a", 3)]));
        assert!(progress.is_acknowledged(entry("a", 3), AckLevel::Peer));
        assert!(!progress.is_acknowledged(entry("a", 3), AckLevel::All));
    }

    /// Entries of one batch come in.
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
    fn who_lost_its_disk_holds_no_more_of_its_old_log_than_it_says() {
        let mut progress = three();
        receive(&mut progress, entry("b", 2));
        for word in [VersionVector::new(), vector(&[entry("c", 1)])] {
            progress.on_held(host("b"), &word);
            assert_eq!(progress.count(entry("b", 2)), 1);
        }
        receive(&mut progress, entry("b", 3));
        assert_eq!(progress.count(entry("b", 3)), 1, "another host has sent it");
        assert_eq!(progress.high_watermark(), &vector(&[entry("b", 2)]));
    }

    #[test]
    fn a_new_primary_shows_an_answer_no_sooner_than_its_question() {
        let both = vector(&[entry("a", 1), entry("b", 1)]);
        let hosts = ["a", "b", "c"].map(host).to_vec();
        let mut progress = ReplicaProgress::new(host("a"), hosts, AckLevel::Peer, both.clone());
        assert!(progress.high_watermark().is_empty(), "what the maker of the answer holds is not known yet");
        // What came between is not known either.
        receive(&mut progress, entry("b", 2));
        assert!(progress.high_watermark().is_empty());
        progress.on_held(host("b"), &both);
        assert_eq!(progress.high_watermark(), &both);
    }

    #[test]
    fn what_was_told_is_lost_when_all_are_known_and_none_holds_more() {
        let mut progress = three();
        let told = vector(&[entry("a", 1), entry("b", 2)]);
        progress.on_committed(&vector(&[entry("a", 1), entry("b", 1)]));
        progress.on_held(host("b"), &vector(&[entry("a", 1)]));
        assert!(!progress.is_lost(&told), "c may have it");
        progress.on_held(host("c"), &vector(&[entry("b", 2)]));
        assert!(!progress.is_lost(&told));
        progress.on_held(host("c"), &vector(&[entry("b", 1), entry("c", 7)]));
        assert!(progress.is_lost(&told));
        assert!(!progress.is_lost(&vector(&[entry("a", 1), entry("b", 1), entry("c", 7)])), "c has it");
    }

    #[test]
    fn what_only_a_host_that_is_down_holds_cannot_be_had_elsewhere() {
        let mut progress = three();
        let seen = vector(&[entry("b", 2)]);
        progress.on_held(host("b"), &seen);
        assert_eq!(progress.availability(&seen, |_| true), Availability::Elsewhere);
        assert_eq!(progress.availability(&seen, |up| up != host("b")), Availability::Nowhere);
        receive(&mut progress, entry("b", 2));
        assert_eq!(progress.availability(&seen, |_| false), Availability::Here);
    }

    #[test]
    fn what_several_hosts_hold_together_is_not_lost() {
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

    /// Its entries came before its word.
    #[test]
    fn a_late_peer_is_waited_for_again_though_what_it_says_was_known() {
        let mut progress = three();
        progress.on_committed(&vector(&[entry("a", 1)]));
        progress.on_missed(entry("a", 1), AckLevel::All);
        let held = vector(&[entry("a", 1), entry("b", 1)]);
        progress.on_proved(&[(entry("b", 1).origin, held.clone())].into_iter().collect());
        progress.on_committed(&held);
        progress.on_committed(&vector(&[entry("a", 2)]));
        assert!(progress.is_acknowledged(entry("a", 2), AckLevel::Peer), "its word may not come through");
        progress.on_held(host("b"), &held);
        assert!(!progress.is_acknowledged(entry("a", 2), AckLevel::Peer));
    }

    #[test]
    fn who_is_late_for_all_is_not_waited_for_and_the_others_are() {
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
