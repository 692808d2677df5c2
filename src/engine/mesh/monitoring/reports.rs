//! Spreads each host's report: its health, the version that it supports, and where its replica differs from others.
//!
//! A primary sends its [`HostReport`] to its siblings. The relay forwards it to the other hosts' relays, and those to
//! their siblings. All reports are repeated at intervals, which makes up for losses, and one with a version that is new
//! to its recipient is sent at once.
//!
//! Each process states its wire versions in its `Hello`, and a report has the newest that all of the host's processes
//! support. An unknown or expired version is [`UNKNOWN`], so missing information never raises the cluster
//! version.

use std::collections::{BTreeMap, BTreeSet};

use crate::mesh::cluster::membership::Membership;
use crate::mesh::io::{Output, Outputs};
use crate::replica::digest::digests_are_comparable;
use crate::replica::log_digest::Compared;
use crate::wire::Versions;
use crate::wire::heartbeat::HostRecord;
use crate::wire::peer::PeerMessage;
use crate::wire::report::{Difference, HostHealth, HostReport};
use gaggle_base::id::{Digest, EntryId, Epoch, HostId, Origin, ProcessId, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Instant};

/// The version of a process or host that has not stated one lately. It is below every real one.
pub(crate) const UNKNOWN: u16 = 0;

/// The peers' versions, the hosts' reports and the known differences between replicas.
#[derive(Debug)]
pub(crate) struct Reports {
    host: HostId,
    ours: Versions,
    /// The newest version in common with each peer, from its last `Hello`. A restarted peer sends a new `Hello` before
    /// anything is sent to it.
    versions: BTreeMap<ProcessId, u16>,
    /// The newest report of each host, and when it arrived.
    known: BTreeMap<HostId, (Instant, HostReport)>,
    /// Where this host's log differs from others', as its primary found.
    differing: BTreeSet<Difference>,
    /// The differing blocks that the other host's record has shown it to hold.
    seen_held: BTreeSet<Difference>,
    /// Hosts whose state differs from this host's.
    state_differs: BTreeMap<HostId, StateDiffers>,
    /// The version of each host that each peer was sent last, on its current link.
    announced: BTreeMap<(ProcessId, HostId), u16>,
    /// The common version that the primary of an epoch has acted on.
    agreed: (Epoch, u16),
    started: Instant,
    due: Instant,
}

/// Another host held the same entries, and had a different state.
#[derive(Debug)]
struct StateDiffers {
    /// When that was last seen.
    at: Instant,
    /// The other host's epoch at that time.
    epoch: Epoch,
    vector: VersionVector,
}

impl Reports {
    /// Starts with no reports and no known peer versions.
    pub(crate) fn new(host: HostId, ours: Versions, now: Instant) -> Self {
        Self {
            host,
            ours,
            versions: BTreeMap::new(),
            known: BTreeMap::new(),
            differing: BTreeSet::new(),
            seen_held: BTreeSet::new(),
            state_differs: BTreeMap::new(),
            announced: BTreeMap::new(),
            agreed: (Epoch::ZERO, UNKNOWN),
            started: now,
            due: now,
        }
    }

    /// Records the versions of a peer that has connected.
    pub(crate) fn on_hello(&mut self, peer: ProcessId, theirs: Versions) {
        self.versions.insert(peer, self.ours.common(theirs).unwrap_or(UNKNOWN));
        self.announced.retain(|(to, _), _| *to != peer);
    }

    /// The newest version that a peer understands, as far as it has said so.
    fn version_of(&self, peer: ProcessId) -> u16 {
        self.versions.get(&peer).copied().unwrap_or(UNKNOWN)
    }

    /// Records a comparison of log digests with another host. A difference is kept until the block matches or is
    /// repaired. The report carries it to the siblings, so that it survives a failover.
    pub(crate) fn on_compared(&mut self, with: HostId, compared: Compared) {
        for upto in compared.same {
            self.differing.remove(&Difference { upto, with });
        }
        for upto in compared.differing {
            let has_room = self.differing.len() < limits::LOG_DIFFERENCES_MAX;
            if has_room && self.differing.insert(Difference { upto, with }) {
                tracing::error!(?upto, %with, "another host's log differs from ours in the block that ends at this entry");
            }
        }
    }

    /// Where this host is known to differ from another.
    pub(crate) fn mismatches(&self, with: HostId) -> Vec<EntryId> {
        self.differing.iter().filter(|one| one.with == with).map(|one| one.upto).collect()
    }

    /// Clears the mismatches that were known when a finished repair began.
    pub(crate) fn on_repaired(&mut self, with: HostId, mismatches: &[EntryId]) {
        for set in [&mut self.differing, &mut self.seen_held] {
            set.retain(|one| one.with != with || !mismatches.contains(&one.upto));
        }
        if mismatches.contains(&self.state_difference(with).upto) {
            self.state_differs.remove(&with);
        }
    }

    /// Records that this host's data is damaged. Reports encode that as a difference from the host itself.
    pub(crate) fn on_damaged(&mut self) {
        self.differing.insert(self.state_difference(self.host));
    }

    /// Checks that hosts with the same entries have the same digest (guarantee P5).
    ///
    /// Busy hosts only rarely hold the same entries. So a difference is remembered until the digests match, the other
    /// host's store is replaced, or `STATE_DIFFERENCE_MEMORY` has passed.
    pub(crate) fn compare_states<'a>(
        &mut self,
        now: Instant,
        own: &HostRecord,
        others: impl Iterator<Item = &'a HostRecord>,
    ) {
        for other in others {
            self.forget_lost(other);
            self.compare_state(now, own, other);
        }
        self.state_differs.retain(|_, seen| now.since(seen.at) < limits::STATE_DIFFERENCE_MEMORY);

        // Reports list these differences beside those of the log.
        self.differing.retain(|one| one.upto.seq != Seq::ZERO || one.with == self.host);
        let states: Vec<Difference> = self.state_differs.keys().map(|with| self.state_difference(*with)).collect();
        self.differing.extend(states);
    }

    /// Notes or clears a difference from the state of one host.
    fn compare_state(&mut self, now: Instant, own: &HostRecord, other: &HostRecord) {
        if other.vector.is_empty() {
            // There is nothing to compare, for example because the host has just started.
            return;
        }

        let are_known = own.digest != Digest::default() && other.digest != Digest::default();
        let is_comparable = other.vector == own.vector && are_known && digests_are_comparable(own.digest, other.digest);
        if is_comparable && other.digest != own.digest {
            let seen = StateDiffers { at: now, epoch: other.epoch, vector: other.vector.clone() };
            if self.state_differs.insert(other.host, seen).is_none() {
                tracing::error!(with = %other.host, "another host has the same entries but different state");
            }
            return;
        }

        let Some(seen) = self.state_differs.get(&other.host) else { return };
        let is_replaced = other.epoch < seen.epoch || !other.vector.covers(&seen.vector);
        if is_comparable || is_replaced {
            self.state_differs.remove(&other.host);
        }
    }

    /// Drops differences in blocks that the other host once held and has since lost with its disk.
    ///
    /// A record that merely lacks the block proves nothing: it may be older than the difference, or omit its vector.
    fn forget_lost(&mut self, other: &HostRecord) {
        if other.serving.is_none() || (other.vector.is_empty() && other.entries > 0) {
            return;
        }
        let of_log = self.differing.iter().filter(|one| one.with == other.host && one.upto.seq != Seq::ZERO);
        let (held, lacking): (Vec<_>, Vec<_>) = of_log.copied().partition(|one| other.vector.holds(one.upto));
        self.seen_held.extend(held);
        for one in lacking {
            if self.seen_held.remove(&one) {
                self.differing.remove(&one);
            }
        }
    }

    /// The marker for a difference in the whole state instead of a block of the log. Both hosts derive the same entry
    /// id.
    fn state_difference(&self, with: HostId) -> Difference {
        let origin = Origin { host: self.host.min(with), incarnation: 0 };
        Difference { upto: EntryId { origin, seq: Seq::ZERO }, with }
    }

    /// All pairs of hosts whose logs are known to differ, and where. A host whose data is damaged differs from itself.
    pub(crate) fn differences(&self) -> BTreeSet<(HostId, HostId, EntryId)> {
        let others = self.known.values().filter(|(_, report)| report.host != self.host);
        let others = others.flat_map(|(_, report)| report.differing.iter().map(|one| (report.host, one)));
        let all = self.differing.iter().map(|one| (self.host, one)).chain(others);
        all.map(|(host, Difference { upto, with })| (host.min(*with), host.max(*with), *upto)).collect()
    }

    /// Creates this host's report, adding its version and its differences. Only the primary calls this.
    pub(crate) fn report_own(
        &mut self,
        now: Instant,
        at: Hlc,
        trimmed_before: Hlc,
        health: HostHealth,
        members: &Membership,
    ) {
        let wire = self.own_version(members);
        let differing = self.differing.iter().copied().collect();
        self.store(now, HostReport { host: self.host, at, wire, trimmed_before, differing, health });
    }

    /// Stores a report whose sender the caller has checked.
    pub(crate) fn on_report(&mut self, now: Instant, mut report: HostReport) {
        report.differing.truncate(limits::LOG_DIFFERENCES_MAX);
        report.health.heard.truncate(limits::HOSTS_MAX);
        report.health.drained.truncate(limits::HOST_PROCESSES_MAX);
        if report.host == self.host {
            self.differing = report.differing.iter().copied().collect();
        }
        self.store(now, report);
    }

    /// Stores a report if it is newer than the known one.
    fn store(&mut self, now: Instant, report: HostReport) {
        if self.known.get(&report.host).is_none_or(|(_, known)| report.at > known.at) {
            self.known.insert(report.host, (now, report));
        }
    }

    /// The last report of a host. If it has expired, its health is cleared and its version is unknown.
    pub(crate) fn last(&self, now: Instant, host: HostId) -> Option<HostReport> {
        let (at, report) = self.known.get(&host)?;
        let report = report.clone();
        let old = || HostReport { wire: UNKNOWN, health: HostHealth::default(), ..report.clone() };
        Some(if is_fresh(now, *at) { report } else { old() })
    }

    /// The newest version that every process of these hosts has said it understands. A host that is silent counts as
    /// old.
    pub(crate) fn common_version(&self, now: Instant, hosts: impl Iterator<Item = HostId>) -> u16 {
        hosts.map(|host| self.reported_version(now, host)).min().unwrap_or(UNKNOWN)
    }

    /// The version in a host's report, if that is current.
    pub(crate) fn reported_version(&self, now: Instant, host: HostId) -> u16 {
        self.known.get(&host).filter(|(at, _)| is_fresh(now, *at)).map_or(UNKNOWN, |(_, report)| report.wire)
    }

    /// The newest version that every process of this host has said it understands.
    pub(crate) fn own_version(&self, members: &Membership) -> u16 {
        members.siblings().map(|(process, _)| self.version_of(process)).fold(self.ours.newest, u16::min)
    }

    /// Whether some process is known to run an older release than this one.
    pub(crate) fn knows_older(&self) -> bool {
        let reported = self.known.values().map(|(_, report)| report.wire).filter(|wire| *wire > UNKNOWN);
        self.versions.values().copied().chain(reported).any(|version| version < self.ours.newest)
    }

    /// When this process started.
    pub(crate) fn started(&self) -> Instant {
        self.started
    }

    /// Notes the common version. Returns whether it is new to the primary of this epoch.
    pub(crate) fn agree(&mut self, epoch: Epoch, version: u16) -> bool {
        std::mem::replace(&mut self.agreed, (epoch, version)) != (epoch, version)
    }

    /// Sends a host's report to those of the peers that have not been sent its version.
    pub(crate) fn announce(
        &mut self,
        now: Instant,
        host: HostId,
        peers: impl Iterator<Item = ProcessId>,
        out: &mut Outputs,
    ) {
        let version = self.reported_version(now, host);
        if version > UNKNOWN
            && let Some((_, report)) = self.known.get(&host)
        {
            send(report, peers.filter(|peer| self.announced.insert((*peer, host), version) != Some(version)), out);
        }
    }

    /// Returns whether the periodic reports are due, and if so schedules the next ones.
    pub(crate) fn take_due(&mut self, now: Instant) -> bool {
        let is_due = now >= self.due;
        if is_due {
            self.due = now + limits::REPORT_INTERVAL;
        }
        is_due
    }

    /// As the primary, sends this host's report to the siblings.
    pub(crate) fn send_own(&self, members: &Membership, out: &mut Outputs) {
        if let Some((_, own)) = self.known.get(&self.host) {
            send(own, members.living(), out);
        }
    }

    /// As the relay, forwards this host's report to the other relays, and the other hosts' reports to the siblings.
    pub(crate) fn relay(&self, now: Instant, members: &Membership, out: &mut Outputs) {
        for (_, report) in self.known.values().filter(|(at, _)| is_fresh(now, *at)) {
            if report.host == self.host {
                send(report, members.remote_relays(), out);
            } else {
                send(report, members.living(), out);
            }
        }
    }
}

fn is_fresh(now: Instant, at: Instant) -> bool {
    now.since(at) <= limits::REPORT_MEMORY
}

fn send(report: &HostReport, to: impl Iterator<Item = ProcessId>, out: &mut Outputs) {
    out.extend(to.map(|to| Output::Send { to, message: PeerMessage::Report(report.clone()) }));
}

#[cfg(test)]
mod tests;
