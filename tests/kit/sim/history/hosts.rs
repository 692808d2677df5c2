//! What hosts commit, hold, acknowledge and lose.

use std::collections::{BTreeMap, BTreeSet};

use gaggle_base::id::{Digest, EntryId, Epoch, HostId, Origin, RequestId, Seq, VersionVector};
use gaggle_base::topology::AckLevel;
use gaggle_client::v2;
use gaggle_engine::service::commit::StoreState;
use gaggle_engine::service::digests_are_comparable;
use gaggle_engine::service::entry::Entry;
use gaggle_engine::service::kind::Payload;
use gaggle_engine::service::trim::Trim;
use gaggle_engine::wire::client::{Response, ServerFrame};

use super::privacy::AnyEntry;
use super::{Guarantee, History, Session, Verdict, never};

/// So long after a chunk of a snapshot a host's vector does not tell what it holds, in microseconds.
const FUZZY: u64 = 3_000_000;

/// So long after all was well a write that had waited for its copies until then has been answered, in microseconds.
const SOUND_AFTER: u64 = 1_000_000;

/// How long a primary waits for copies, in microseconds.
fn ack_wait() -> u64 {
    u64::try_from(gaggle_base::limits::ACK_WAIT.as_micros()).unwrap_or(u64::MAX)
}

/// A process in one of its lives.
pub(crate) type Writer = (usize, u32);

/// Rows of a snapshot in a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SnapshotRows {
    /// Some of them, without the vector that tells of them.
    Some,
    /// The last, with the vector.
    Last,
}

/// What is known of one host's disk.
#[derive(Debug, Default, Clone)]
pub(crate) struct Facts {
    store_state: Option<StoreState>,
    /// Who took each epoch.
    takers: BTreeMap<Epoch, Writer>,
    /// Until then rows of a snapshot may be in whose vector is not: two relays may send one at a time.
    fuzzy_until: u64,
    /// A snapshot was adopted: the log does not hold all that is held.
    adopted: bool,
    held_posts: BTreeSet<RequestId>,
    /// When the primary took over, and the entries of that moment that no other host has confirmed to it yet.
    inherited: Option<(u64, VersionVector)>,
    /// The last time at which a primary had waited in vain for that confirmation, and so waited for no copies.
    unconfirmed_at: Option<u64>,
}

impl Facts {
    /// What a backup of it holds.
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
    /// Held by no disk after a loss.
    pub(crate) gone: BTreeSet<EntryId>,
    /// When each entry was first durable.
    made_at: BTreeMap<EntryId, u64>,
    /// Origins of which an entry was acknowledged with one copy.
    thin: BTreeSet<Origin>,
}

impl Losses {
    /// The host whose disk has been replaced, if any.
    pub(crate) fn replaced_host(&self) -> Option<usize> {
        (!self.held.is_empty()).then_some(self.host)
    }
}

impl History {
    /// An epoch was taken, durably.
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

    /// P6: under an epoch commits only who took it, and nobody once a newer one was taken.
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

    /// A commit is durable. Its new entries are told next ([`Self::on_entries`]).
    pub(crate) fn on_durable(
        &mut self,
        host: usize,
        store_state: &StoreState,
        rows: Option<SnapshotRows>,
        clock: u64,
    ) -> Verdict {
        let facts = &mut self.hosts[host];
        if rows.is_some() {
            (facts.fuzzy_until, facts.adopted) = (clock + FUZZY, true);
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

    /// P5: hosts that hold the same entries hold the same state. Who has a part of a snapshot has rows of more than it holds, until it has
    /// the rest.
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

    /// What a commit brought to a host's log.
    pub(crate) fn on_entries(&mut self, host: usize, entries: &[Entry], clock: u64) -> Verdict {
        let mut posts = Vec::new();
        for entry in entries {
            // One name, one entry: whatever was lost, no seq is taken twice.
            let known = self.archive.entry(entry.id).or_insert_with(|| entry.clone());
            self.losses.made_at.entry(entry.id).or_insert(clock);
            let same = (&known.request, &known.payload, known.hlc) == (&entry.request, &entry.payload, entry.hlc);
            never(!same, Guarantee::P5, || format!("two entries have one name: {known:?} and {entry:?}"))?;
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

    /// A host that holds a post holds what it answers, and what its author posted before.
    fn check_causes(&self, host: usize, entry: &Entry) -> Verdict {
        let Some(facts) = self.posts.get(&entry.request).filter(|facts| !facts.orphaned) else { return Ok(()) };
        let lacks = |cause: &Option<RequestId>| {
            cause.as_ref().filter(|cause| !self.hosts[host].held_posts.contains(*cause)).cloned()
        };
        if let Some(parent) = lacks(&facts.parent) {
            never(true, Guarantee::P4, || {
                format!("host {host} holds {entry:?}, and not {parent:?}, which it answers")
            })?;
        }
        if let Some(previous) = lacks(&facts.previous) {
            let what = || format!("host {host} holds {entry:?}, and not {previous:?}, which its author posted before");
            never(true, Guarantee::P3(Session::MonotonicWrites), what)?;
        }
        Ok(())
    }

    /// P1: an acknowledgement counts no copy that is not durable, at the moment when it leaves its host; and it waits for
    /// those of its level, as long as they can be had.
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
            self.losses.thin.insert(written.accepted.entry.origin);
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
            format!("{written:?} is acknowledged with too few copies while every host can be had")
        })
    }

    /// Whether there was no fault for a while, and every host held what any did before.
    pub(super) fn is_sound(&self, clock: u64) -> bool {
        self.sound_since.is_some_and(|since| clock >= since + SOUND_AFTER)
    }

    /// All processes of a host die: nobody has seen what had to have two copies and had one.
    pub(crate) fn on_dark(&self, host: usize, clock: u64) -> Verdict {
        let held = self.hosts[host].vector();
        let mut alone = self.beyond(&held, |origin| self.held_elsewhere(host, origin));
        // The other copy may have been lost a moment ago: two failures at once.
        alone.retain(|entry| !self.losses.held.holds(*entry));
        self.check_unseen(&alone, self.hosts[host].last_unconfirmed(clock), clock, "host is down")
    }

    /// The entries of a vector after what is left of each origin.
    fn beyond(&self, held: &VersionVector, left: impl Fn(Origin) -> Seq) -> Vec<EntryId> {
        let of = |(origin, seq): (Origin, Seq)| {
            (left(origin).0 + 1..=seq.0).map(move |seq| EntryId { origin, seq: Seq(seq) })
        };
        held.iter().flat_map(of).collect()
    }

    /// How far any other host holds an origin.
    fn held_elsewhere(&self, host: usize, origin: Origin) -> Seq {
        let others = self.hosts.iter().enumerate().filter(|(other, _)| *other != host);
        others.map(|(_, facts)| facts.vector().get(origin)).max().unwrap_or(Seq::ZERO)
    }

    /// A host's disk is emptied, or put back to a backup.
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

    /// Nobody has seen what had to have two copies and had one. Entries up to `unconfirmed` did not have to.
    fn check_unseen(&self, alone: &[EntryId], unconfirmed: Option<u64>, clock: u64, whose: &str) -> Verdict {
        // A write of which fewer copies could be had is answered after this, shown, and lost if it must be; and nothing waits
        // then for hosts that lack it.
        let waited = |entry: &EntryId| self.losses.made_at.get(entry).is_none_or(|at| clock - at >= ack_wait());
        if alone.iter().any(waited) {
            return Ok(());
        }
        let seen = |entry: EntryId| self.people.iter().position(|person| person.token.vector.holds(entry));
        let blamed = alone.iter().filter(|entry| !self.losses.thin.contains(&entry.origin));
        let blamed = blamed.filter(|entry| self.losses.made_at.get(entry).copied() > unconfirmed);
        match blamed.copied().find_map(|entry| Some(entry).zip(seen(entry))) {
            Some((entry, person)) => never(true, Guarantee::P3(Session::MonotonicReads), || {
                format!("person{person} has seen {entry:?}, and the {whose} that had the only copy")
            }),
            None => Ok(()),
        }
    }

    /// Whether nobody can be blamed for the lack of this entry.
    pub(super) fn is_gone(&self, entry: EntryId) -> bool {
        self.losses.gone.contains(&entry)
    }

    /// Whether entries of this host's own are on no disk any more.
    pub(crate) fn has_gone_of(&self, host: HostId) -> bool {
        self.losses.gone.iter().any(|entry| entry.origin.host == host)
    }

    /// How many hosts hold an entry durably, or did before their disks were lost.
    pub(super) fn copies(&self, entry: EntryId) -> usize {
        let lost = self.losses.held.holds(entry) && !self.hosts[self.losses.host].holds(entry);
        self.hosts.iter().filter(|facts| facts.holds(entry)).count() + usize::from(lost)
    }
}
