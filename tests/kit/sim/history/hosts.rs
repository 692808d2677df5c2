//! Checks what hosts commit, acknowledge and lose.
//!
//! - P1: an acknowledgement counts only durable copies.
//! - P3: users see no entry that has a single copy, unless the primary was entitled to stop waiting for a second.
//! - P4: a host that holds a reply holds its parent.
//! - P5: equal version vectors imply equal digests, and no entry id is used twice.
//! - P6: each epoch has one writer, which never commits after a newer epoch was taken.

use std::collections::{BTreeMap, BTreeSet};

use gaggle_base::id::{Digest, EntryId, Epoch, HostId, Origin, RequestId, Seq, VersionVector};
use gaggle_base::topology::AckLevel;
use gaggle_client::v2;
use gaggle_engine::replica::digest::digests_are_comparable;
use gaggle_engine::replica::meta::StoreState;
use gaggle_engine::replica::trim::Trim;
use gaggle_engine::social::tables::schema::Entry;
use gaggle_engine::wire::client::{Response, ServerFrame};
use gaggle_protocol::model::payload::Payload;

use super::privacy::AnyEntry;
use super::{Guarantee, History, Session, Verdict, never};

/// How long after a snapshot chunk a host's version vector may not describe its rows, in microseconds.
const FUZZY: u64 = 3_000_000;

/// The grace period after recovery, in microseconds. Writes that began to wait for copies earlier complete within it.
const SOUND_AFTER: u64 = 1_000_000;

/// How long a primary waits for copies, in microseconds.
fn ack_wait() -> u64 {
    u64::try_from(gaggle_base::limits::ACK_WAIT.as_micros()).unwrap_or(u64::MAX)
}

/// A process's index and life. A restarted process is a different writer.
pub(crate) type Writer = (usize, u32);

/// Rows of a snapshot in a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SnapshotRows {
    /// An intermediate chunk, whose rows the version vector does not cover yet.
    Some,
    /// The last chunk, which also advances the version vector.
    Last,
}

/// What is known of one host's disk.
#[derive(Debug, Default, Clone)]
pub(crate) struct Facts {
    store_state: Option<StoreState>,
    /// The writer that took each epoch.
    takers: BTreeMap<Epoch, Writer>,
    /// Until this time, the host may have snapshot rows beyond its vector: two relays can send snapshots at once.
    fuzzy_until: u64,
    /// Whether the host has received snapshot rows, so that its log does not contain all that it holds.
    adopted: bool,
    held_posts: BTreeSet<RequestId>,
    /// When the primary took over, and the entries of that moment that no other host has confirmed to it yet.
    inherited: Option<(u64, VersionVector)>,
    /// The last time at which a primary had waited in vain for that confirmation, and so waited for no copies.
    unconfirmed_at: Option<u64>,
}

impl Facts {
    /// The facts that stay true of a backup, which has no writer.
    pub(crate) fn backup(&self) -> Self {
        Self { takers: BTreeMap::new(), inherited: None, unconfirmed_at: None, ..self.clone() }
    }

    /// The last time, up to now, at which the primary waited for no copies because its inherited entries were overdue.
    fn last_unconfirmed(&self, clock: u64) -> Option<u64> {
        let is_overdue = |(since, left): &(u64, VersionVector)| !left.is_empty() && clock - since >= ack_wait();
        self.inherited.as_ref().is_some_and(is_overdue).then_some(clock).or(self.unconfirmed_at)
    }

    fn vector(&self) -> VersionVector {
        self.store_state.as_ref().map(|store_state| store_state.vector.clone()).unwrap_or_default()
    }

    pub(super) fn holds(&self, entry: EntryId) -> bool {
        self.store_state.as_ref().is_some_and(|store_state| store_state.vector.holds(entry))
    }
}

/// What was lost so far.
#[derive(Debug, Default)]
pub(crate) struct Losses {
    /// The only host that loses anything.
    pub(crate) host: usize,
    /// What the lost disks held.
    held: VersionVector,
    /// The entries that no disk held after a loss.
    pub(crate) gone: BTreeSet<EntryId>,
    /// When each entry was first durable.
    made_at: BTreeMap<EntryId, u64>,
    /// Origins of which an entry was acknowledged with one copy.
    under_replicated: BTreeSet<Origin>,
}

impl Losses {
    /// The host whose disk has been replaced, if any.
    pub(crate) fn replaced_host(&self) -> Option<usize> {
        (!self.held.is_empty()).then_some(self.host)
    }
}

impl History {
    /// P6: records that a writer has durably taken an epoch, which no other writer may have taken.
    pub(crate) fn on_taken(&mut self, host: usize, writer: Writer, epoch: Epoch) -> Verdict {
        let taker = *self.hosts[host].takers.entry(epoch).or_insert(writer);
        never(taker != writer, Guarantee::P6, || {
            format!("host {host}: {writer:?} takes {epoch:?}, which {taker:?} had taken")
        })
    }

    /// A new primary starts with what its host holds, and does not know what other hosts hold.
    pub(crate) fn on_promoted(&mut self, host: usize, clock: u64) {
        let facts = &mut self.hosts[host];
        facts.unconfirmed_at = facts.last_unconfirmed(clock);
        facts.inherited = Some((clock, facts.vector()));
    }

    /// The primary learns what another host holds.
    pub(crate) fn on_confirmed(&mut self, host: usize, held: &VersionVector, clock: u64) {
        let facts = &mut self.hosts[host];
        facts.unconfirmed_at = facts.last_unconfirmed(clock);
        if let Some((_, left)) = &mut facts.inherited {
            *left = left.iter().filter(|(origin, seq)| held.get(*origin) < *seq).collect();
        }
    }

    /// P6: only the writer that took an epoch commits under it, and only while that epoch is the newest.
    pub(crate) fn on_commit(&mut self, host: usize, writer: Writer, epoch: Epoch) -> Verdict {
        let takers = &self.hosts[host].takers;
        let taker = takers.get(&epoch).copied();
        never(taker != Some(writer), Guarantee::P6, || {
            format!("host {host}: {writer:?} commits under {epoch:?}, which {taker:?} took")
        })?;
        let newest = takers.last_key_value().map(|(newest, _)| *newest);
        never(newest != Some(epoch), Guarantee::P6, || {
            format!("host {host}: {writer:?} commits under {epoch:?}, deposed by {newest:?}")
        })
    }

    /// Records a durable commit, and checks that the store has not moved back. [`Self::on_entries`] is called next.
    pub(crate) fn on_durable(
        &mut self,
        host: usize,
        store_state: &StoreState,
        rows: Option<SnapshotRows>,
        clock: u64,
    ) -> Verdict {
        let facts = &mut self.hosts[host];
        if rows.is_some() {
            facts.fuzzy_until = clock + FUZZY;
            facts.adopted = true;
        }
        if let Some(before) = facts.store_state.replace(store_state.clone()) {
            let falls = store_state.epoch < before.epoch
                || store_state.hlc < before.hlc
                || store_state.entries < before.entries;
            never(falls || !store_state.vector.covers(&before.vector), Guarantee::Rules, || {
                format!("host {host}: the state falls from {before:?} to {store_state:?}")
            })?;
        }
        self.compare_digests(host, store_state, clock)
    }

    /// P5: hosts with equal version vectors have equal digests. A host that is receiving a snapshot is exempt, because
    /// it has rows that its vector does not cover yet.
    fn compare_digests(&self, host: usize, store_state: &StoreState, clock: u64) -> Verdict {
        if self.hosts[host].fuzzy_until > clock || !store_state.unheld.is_empty() {
            return Ok(());
        }
        let others = self.hosts.iter().enumerate();
        let others = others.filter(|(other, facts)| *other != host && facts.fuzzy_until <= clock);
        let differing: Option<(usize, Digest)> = others
            .filter_map(|(other, facts)| facts.store_state.as_ref().map(|store_state| (other, store_state)))
            .filter(|(_, other)| other.unheld.is_empty())
            .filter(|(_, other)| digests_are_comparable(other.digest, store_state.digest))
            .find(|(_, other)| other.vector == store_state.vector && other.digest != store_state.digest)
            .map(|(other, found)| (other, found.digest));
        let Some((other, digest)) = differing else { return Ok(()) };
        never(true, Guarantee::P5, || {
            let StoreState { vector, digest: ours, .. } = store_state;
            format!("hosts {host} and {other} hold {vector:?}, with digests {ours:?} and {digest:?}")
        })
    }

    /// Records when an entry of any version was first durable. Returns whether [`Self::on_entries`] must get it: what members
    /// write, except their registrations, is left to the checker for P12.
    pub(crate) fn on_any_entry(&mut self, entry: &AnyEntry, clock: u64) -> bool {
        self.losses.made_at.entry(entry.id).or_insert(clock);
        !self.privacy.is_member(entry.user) || matches!(entry.payload, v2::Payload::Register(_))
    }

    /// Records and checks the entries that a commit appended to a host's log.
    pub(crate) fn on_entries(&mut self, host: usize, entries: &[Entry], clock: u64) -> Verdict {
        let mut posts = Vec::new();
        for entry in entries {
            // An id always identifies the same entry: a sequence number is not reused even after data loss.
            let known = self.archive.entry(entry.id).or_insert_with(|| entry.clone());
            self.losses.made_at.entry(entry.id).or_insert(clock);
            let same = (&known.request, &known.payload, known.hlc) == (&entry.request, &entry.payload, entry.hlc);
            never(!same, Guarantee::P5, || format!("two entries have one id: {known:?} and {entry:?}"))?;
            if let Payload::Trim(Trim { before }) = entry.payload {
                self.trim = self.trim.max(before);
            }
            if !matches!(entry.payload, Payload::Post(_)) {
                continue;
            }
            posts.push(entry);
            self.hosts[host].held_posts.insert(entry.request.clone());
            let Some(facts) = self.posts.get_mut(&entry.request) else {
                return never(true, Guarantee::Rules, || format!("host {host}: a post that nobody made: {entry:?}"));
            };
            facts.entries.insert(entry.id, entry.timestamp());
        }
        if self.hosts[host].adopted {
            return Ok(());
        }
        posts.into_iter().try_for_each(|entry| self.check_causes(host, entry))
    }

    /// Checks that a host with a post also holds its parent (P4) and its author's previous post (P3).
    fn check_causes(&self, host: usize, entry: &Entry) -> Verdict {
        let Some(facts) = self.posts.get(&entry.request).filter(|facts| !facts.orphaned) else { return Ok(()) };
        let lacks = |cause: &Option<RequestId>| {
            cause.as_ref().filter(|cause| !self.hosts[host].held_posts.contains(*cause)).cloned()
        };
        if let Some(parent) = lacks(&facts.parent) {
            never(true, Guarantee::P4, || format!("host {host} holds {entry:?}, and not {parent:?}, its parent"))?;
        }
        if let Some(previous) = lacks(&facts.previous) {
            let what = || format!("host {host} holds {entry:?}, and not {previous:?}, which its author posted before");
            never(true, Guarantee::P3(Session::MonotonicWrites), what)?;
        }
        Ok(())
    }

    /// P1: checks an acknowledgement as it leaves its host. Every copy that it counts must be durable, and in a healthy
    /// cluster it must count as many as its level requires.
    pub(crate) fn on_reply(&mut self, frame: &ServerFrame, clock: u64) -> Verdict {
        let ServerFrame::Response {
            result: Ok(Response::Written(written) | Response::Performed(Some(written), _)),
            ..
        } = frame
        else {
            return Ok(());
        };
        let copies = self.copies(written.accepted.entry);
        if written.copies < 2 {
            self.losses.under_replicated.insert(written.accepted.entry.origin);
        }
        let too_few = written.copies == 0 || copies < usize::try_from(written.copies).unwrap_or(usize::MAX);
        never(too_few, Guarantee::P1, || format!("{written:?} is acknowledged while {copies} hosts hold it durably"))?;
        let hosts = u32::try_from(self.hosts.len()).unwrap_or(u32::MAX);
        let level = match written.ack {
            AckLevel::Host => 1,
            AckLevel::Peer => hosts.min(2),
            AckLevel::All => hosts,
        };
        never(written.copies < level && self.is_sound(clock), Guarantee::P1, || {
            format!("{written:?} is acknowledged with too few copies while every host is available")
        })
    }

    /// Whether the cluster has been healthy for at least the grace period.
    pub(super) fn is_sound(&self, clock: u64) -> bool {
        self.sound_since.is_some_and(|since| clock >= since + SOUND_AFTER)
    }

    /// When all processes of a host die, checks that no user has prematurely seen an entry that only this host holds.
    pub(crate) fn on_dark(&self, host: usize, clock: u64) -> Verdict {
        let held = self.hosts[host].vector();
        let mut alone = self.beyond(&held, |origin| self.held_elsewhere(host, origin));
        // The second copy may have been on a disk that was just lost. Two simultaneous failures are excused.
        alone.retain(|entry| !self.losses.held.holds(*entry));
        self.check_unseen(&alone, self.hosts[host].last_unconfirmed(clock), clock, "host is down")
    }

    /// The entries of `held` after the sequence number that `left` gives for their origin.
    fn beyond(&self, held: &VersionVector, left: impl Fn(Origin) -> Seq) -> Vec<EntryId> {
        let of = |(origin, seq): (Origin, Seq)| {
            (left(origin).0 + 1..=seq.0).map(move |seq| EntryId { origin, seq: Seq(seq) })
        };
        held.iter().flat_map(of).collect()
    }

    /// The highest sequence number of an origin that any other host holds.
    fn held_elsewhere(&self, host: usize, origin: Origin) -> Seq {
        let others = self.hosts.iter().enumerate().filter(|(other, _)| *other != host);
        others.map(|(_, facts)| facts.vector().get(origin)).max().unwrap_or(Seq::ZERO)
    }

    /// Records that a host's disk was emptied or restored, and which entries lost their only copy.
    pub(crate) fn on_replaced(&mut self, host: usize, new: Facts, clock: u64) -> Verdict {
        let unconfirmed = self.hosts[host].last_unconfirmed(clock);
        let before = std::mem::replace(&mut self.hosts[host], new).vector();
        let left = |origin| self.hosts[host].vector().get(origin).max(self.held_elsewhere(host, origin));
        let gone = self.beyond(&before, left);
        let verdict = self.check_unseen(&gone, unconfirmed, clock, "disk is lost");
        self.losses.gone.extend(gone);
        self.losses.held.merge(&before);
        verdict
    }

    /// Checks that no user has seen the entries in `alone`, which have one copy. Entries created up to the time
    /// `unconfirmed` are exempt, as are origins with an entry that was acknowledged with one copy.
    fn check_unseen(&self, alone: &[EntryId], unconfirmed: Option<u64>, clock: u64, whose: &str) -> Verdict {
        // Once a write has waited this long, it is acknowledged and shown with fewer copies, and may be lost. Later
        // writes then do not wait for the hosts that lack it.
        let waited = |entry: &EntryId| self.losses.made_at.get(entry).is_none_or(|at| clock - at >= ack_wait());
        if alone.iter().any(waited) {
            return Ok(());
        }
        let seen = |entry: EntryId| self.people.iter().position(|person| person.token.vector.holds(entry));
        let blamed = alone.iter().filter(|entry| !self.losses.under_replicated.contains(&entry.origin));
        let blamed = blamed.filter(|entry| self.losses.made_at.get(entry).copied() > unconfirmed);
        match blamed.copied().find_map(|entry| Some(entry).zip(seen(entry))) {
            Some((entry, person)) => never(true, Guarantee::P3(Session::MonotonicReads), || {
                format!("person{person} has seen {entry:?}, and the {whose} that had the only copy")
            }),
            None => Ok(()),
        }
    }

    /// Whether an entry's only copy was lost with a disk, which excuses its absence.
    pub(super) fn is_gone(&self, entry: EntryId) -> bool {
        self.losses.gone.contains(&entry)
    }

    /// Whether any entry that this host created has been lost from all disks.
    pub(crate) fn has_gone_of(&self, host: HostId) -> bool {
        self.losses.gone.iter().any(|entry| entry.origin.host == host)
    }

    /// How many hosts hold an entry durably, or did before their disks were lost.
    pub(super) fn copies(&self, entry: EntryId) -> usize {
        let lost = self.losses.held.holds(entry) && !self.hosts[self.losses.host].holds(entry);
        self.hosts.iter().filter(|facts| facts.holds(entry)).count() + usize::from(lost)
    }
}
