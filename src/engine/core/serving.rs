//! Serving a host: taking the epoch, settling the incarnation, and then the [`Primary`].
//!
//! The epoch is taken in the store, after the election and before anything is served (P6). Waiting for the store's lock has
//! no timeout there, so it is watched from here: a stopped sibling that may hold the lock is killed at once, the last
//! primary after `LOCK_HOLDER_TIMEOUT`.
//!
//! A disk may have been rolled back, and then the next entries would reuse sequence numbers. So the first primary after
//! its whole host was down asks the other hosts what they hold of its log. It continues that log only if all of them
//! respond in time and none holds more. Otherwise it writes under another incarnation (see [`origins`]), as does an empty
//! disk, a restored backup and a host that finds another in its lane (`Origin::lane`).

mod origins;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use self::origins::Confirmation;
use crate::core::cluster::blockers;
use crate::core::cluster::membership::Membership;
use crate::core::damage::Replacement;
use crate::core::io::{Output, Outputs};
use crate::core::monitoring::health::Monitor;
use crate::core::primary::{Primary, PrimarySettings};
use crate::service::commit::{Committed, StoreState, WriteId};
use crate::wire::events::{Event, EventKind};
use crate::wire::heartbeat::{Fitness, HostView, PrimaryStatus};
use crate::wire::peer::PeerMessage;
use crate::wire::repair::RepairMessage;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{Digest, Epoch, HostId, ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Instant, Now};
use gaggle_base::topology::Topology;

/// One process's part in serving its host.
#[derive(Debug)]
pub(crate) struct Serving {
    me: ProcessId,
    settings: PrimarySettings,
    /// The processes of each other host.
    others: BTreeMap<HostId, Vec<ProcessId>>,
    /// Processes of other hosts whose links are up.
    linked: BTreeSet<ProcessId>,
    incarnations: ChaCha8Rng,
    state: State,
    /// Whether this process knows that its host has not been down since it was settled which incarnation goes on.
    incarnation: Incarnation,
    pub(crate) replacement: Replacement,
}

#[derive(Debug)]
enum State {
    /// Another process serves, or none.
    Idle,
    /// Waits for the store's lock.
    TakingEpoch { since: Instant, next_look: Instant },
    /// Has the epoch.
    Leading(Box<Leadership>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Incarnation {
    Unsettled,
    Settled,
}

/// What a process knows while it is primary, besides what a [`Primary`] does.
#[derive(Debug)]
struct Leadership {
    primary: Primary,
    /// While the other hosts are asked what they hold.
    comparison: Option<Comparison>,
    /// Until the first entry after the start of the host.
    confirmation: Option<Confirmation>,
    disk: Disk,
    /// Clients are sent here once this is held.
    wanted: VersionVector,
    /// Until then at most.
    ready_by: Instant,
    /// Another host that serves holds much more.
    is_nearly_empty: bool,
    /// Hosts that claim more of this host's log than this process knows of, with their vectors. A commit may just not be reported yet, so
    /// an empty write goes to the store. If they still hold more when it returns, this machine was put back.
    doubt: Option<(WriteId, BTreeMap<HostId, VersionVector>)>,
    /// What the store held when the host started, until a rollback is noticed. Origins written since have no end here.
    held_at_start: Option<VersionVector>,
}

/// Whether the store finishes what it is asked to write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Disk {
    Works,
    /// It has no room.
    IsFull,
    /// It has finished nothing for too long, and no other host is ready for the clients.
    Hangs,
    /// The same, but they go to other hosts.
    IsReplaced,
}

/// Asks other hosts what they hold of this host's log.
#[derive(Debug)]
struct Comparison {
    since: Instant,
    ask_again: Instant,
    answered: BTreeSet<HostId>,
}

/// Other hosts are asked again after this, as their connections may not be up yet.
const ASK_AGAIN: Duration = Duration::from_millis(50);
/// The lock is waited for this long before a stopped sibling is suspected of holding it.
const LOCK_LOOK: Duration = Duration::from_millis(20);
/// A host that could not catch up in this time takes clients all the same, unless it lacks most of all: tokens keep them safe.
const CATCH_UP_MAX: Duration = Duration::from_secs(30);

impl Leadership {
    /// Has clients sent elsewhere until all is here that can come: what the other hosts hold that are up.
    fn catch_up(&mut self, now: Instant, members: &Membership) {
        members.views().filter(|view| view.up).for_each(|view| self.wanted.merge(&view.record.vector));
        self.ready_by = now + CATCH_UP_MAX;
    }

    /// Whether requests and entries are taken.
    fn is_open(&self) -> bool {
        self.comparison.is_none() && self.disk != Disk::IsReplaced
    }

    /// Whether somebody with this vector has more of this host's log.
    fn holds_more(&self, vector: &VersionVector) -> bool {
        let own = self.primary.store_state();
        own.origin.is_some_and(|origin| vector.get(origin) > own.vector.get(origin))
    }

    /// Whether clients should be sent here.
    fn fitness(&self, now: Instant) -> Fitness {
        let state = self.primary.store_state();
        let caught_up = state.snapshot.is_none() && state.vector.covers(&self.wanted);
        // Stricter than `is_open`: while its disk is full or hangs, a host attracts no clients.
        let is_sound = self.comparison.is_none() && self.disk == Disk::Works;
        if !self.primary.is_writable() {
            Fitness::DiskFull
        } else if is_sound && !self.is_nearly_empty && (caught_up || now >= self.ready_by) {
            Fitness::Ready
        } else {
            Fitness::CatchingUp
        }
    }
}

impl Serving {
    pub(crate) fn new(topology: &Topology, me: ProcessId, host: HostId, seed: u64) -> Self {
        let others = topology.hosts.iter().filter(|spec| spec.id != host);
        Self {
            me,
            settings: PrimarySettings::new(topology, host),
            others: others.map(|spec| (spec.id, spec.processes.iter().map(|p| p.id).collect())).collect(),
            linked: BTreeSet::new(),
            incarnations: ChaCha8Rng::seed_from_u64(seed),
            state: State::Idle,
            incarnation: Incarnation::Unsettled,
            replacement: Replacement::Done,
        }
    }

    fn leadership(&self) -> Option<&Leadership> {
        match &self.state {
            State::Leading(leadership) => Some(leadership),
            State::Idle | State::TakingEpoch { .. } => None,
        }
    }

    fn leadership_mut(&mut self) -> Option<&mut Leadership> {
        match &mut self.state {
            State::Leading(leadership) => Some(leadership),
            State::Idle | State::TakingEpoch { .. } => None,
        }
    }

    /// The primary, if it is this process.
    pub(crate) fn primary(&self) -> Option<&Primary> {
        self.leadership().map(|leadership| &leadership.primary)
    }

    /// The primary, if it is this process.
    pub(crate) fn primary_mut(&mut self) -> Option<&mut Primary> {
        self.leadership_mut().map(|leadership| &mut leadership.primary)
    }

    /// The primary, if it is this process and takes requests and entries.
    pub(crate) fn open_primary(&mut self) -> Option<&mut Primary> {
        self.leadership_mut().filter(|leadership| leadership.is_open()).map(|one| &mut one.primary)
    }

    /// The primary, if it is this process and it is known whose log goes on.
    pub(crate) fn settled_primary(&mut self) -> Option<&mut Primary> {
        self.leadership_mut().filter(|leadership| leadership.comparison.is_none()).map(|one| &mut one.primary)
    }

    /// The epoch under which this process takes requests, if it does.
    pub(crate) fn open_epoch(&self) -> Option<Epoch> {
        self.leadership().filter(|leadership| leadership.is_open()).map(|one| one.primary.epoch())
    }

    /// Whether this process neither serves nor waits for the epoch.
    pub(crate) fn is_idle(&self) -> bool {
        matches!(self.state, State::Idle)
    }

    /// Whether clients should be sent to the primary, if it is this process.
    pub(crate) fn fitness(&self, now: Instant) -> Option<Fitness> {
        self.leadership().map(|leadership| leadership.fitness(now))
    }

    /// What the primary tells its siblings of itself.
    pub(crate) fn status(&self, now: Instant, sessions: u32) -> Option<PrimaryStatus> {
        let leadership = self.leadership()?;
        let state = leadership.primary.store_state();
        Some(PrimaryStatus {
            epoch: leadership.primary.epoch(),
            fitness: leadership.fitness(now),
            sessions,
            vector: state.vector.clone(),
            // A snapshot may have brought rows of entries that are not held yet.
            digest: if state.unheld.is_empty() { state.digest } else { Digest::default() },
            entries: state.entries,
            disk_bytes: state.disk.used,
        })
    }

    /// The election is won: now the store decides.
    pub(crate) fn take_epoch(&mut self, now: Instant, out: &mut Outputs) {
        if self.is_idle() {
            self.state = State::TakingEpoch { since: now, next_look: now + LOCK_LOOK };
            out.push(Output::TakeEpoch);
        }
    }

    /// The store has given the epoch.
    pub(crate) fn lead(&mut self, now: Now, store_state: StoreState, members: &Membership, out: &mut Outputs) {
        // An epoch asked for before this process lost the duty for a moment may come after another one. Hand back what was
        // taken on under the older one, or nobody would ever answer it.
        self.step_down(out);
        tracing::info!(epoch = ?store_state.epoch, "serving");
        tracing::debug!(vector = ?store_state.vector, "held");
        let comparison = (self.incarnation == Incarnation::Unsettled).then(|| Comparison {
            since: now.mono,
            ask_again: now.mono + ASK_AGAIN,
            answered: BTreeSet::new(),
        });
        let mut leadership = Leadership {
            held_at_start: comparison.as_ref().and(store_state.origin).map(|_| store_state.vector.clone()),
            confirmation: comparison.as_ref().map(|_| Confirmation::new(&store_state)),
            primary: Primary::new(now, self.settings.clone(), store_state),
            comparison,
            disk: Disk::Works,
            wanted: VersionVector::new(),
            ready_by: now.mono + CATCH_UP_MAX,
            is_nearly_empty: false,
            doubt: None,
        };
        // The one before it may have lacked much, and the store is the same.
        if members.primary().is_some_and(|(_, last)| last.fitness != Fitness::Ready) {
            leadership.catch_up(now.mono, members);
        }
        self.state = State::Leading(Box::new(leadership));
        self.compare_with_others(members);
        self.request_vectors(members, out);
        self.settle_incarnation(now.mono, out);
    }

    /// Asks the hosts that have not answered what they hold.
    fn request_vectors(&self, members: &Membership, out: &mut Outputs) {
        let Some(comparison) = self.leadership().and_then(|leadership| leadership.comparison.as_ref()) else { return };
        for (host, processes) in self.others.iter().filter(|(host, _)| !comparison.answered.contains(host)) {
            let serving = members.view(*host).and_then(HostView::serving);
            let asked = processes.iter().filter(|id| serving.is_none_or(|serving| serving == **id));
            out.extend(asked.map(|to| Output::Send { to: *to, message: PeerMessage::VectorRequest }));
        }
    }

    /// The link to a process is new.
    pub(crate) fn on_link_up(&mut self, peer: ProcessId, out: &mut Outputs) {
        let is_remote = self.others.values().flatten().any(|process| *process == peer);
        if is_remote {
            self.linked.insert(peer);
        }
        let Some(leadership) = self.leadership_mut() else { return };
        if leadership.comparison.is_some() && is_remote {
            out.push(Output::Send { to: peer, message: PeerMessage::VectorRequest });
        }
        leadership.primary.on_link_up(peer, out);
    }

    /// The link to a process broke.
    pub(crate) fn on_link_down(&mut self, now: Instant, peer: ProcessId, out: &mut Outputs) {
        self.linked.remove(&peer);
        if let Some(primary) = self.primary_mut() {
            primary.on_link_down(now, peer, out);
        }
    }

    /// Another host says what it holds.
    pub(crate) fn on_held(&mut self, host: HostId, vector: &VersionVector, out: &mut Outputs) {
        let Some(leadership) = self.leadership_mut() else { return };
        if let Some(confirmation) = &mut leadership.confirmation {
            confirmation.on_held(host, vector);
        }
        let is_settled = leadership.comparison.is_none() && leadership.primary.has_begun();
        if is_settled && leadership.holds_more(vector) {
            // They do not count as copies yet: they may be other entries with the same ids.
            let doubt = leadership.doubt.get_or_insert_with(|| (leadership.primary.ask_store(out), BTreeMap::new()));
            doubt.1.insert(host, vector.clone());
        } else {
            if leadership.comparison.is_some() {
                // Also what the relay passes on: nobody may answer this process in time.
                leadership.wanted.merge(vector);
            }
            leadership.primary.on_held(host, vector, out);
            self.resume_retired_origin(out);
        }
    }

    /// The store has done these writes. If another host still holds more of this host's log, the whole machine was put back to an earlier
    /// moment while it ran: the next entries must not have the names of those that it wrote then.
    pub(crate) fn on_persisted(&mut self, now: Now, committed: Committed, out: &mut Outputs) {
        let refusal = self.no_longer();
        let State::Leading(leadership) = &mut self.state else { return };
        // After a full disk a later write answers.
        let doubt = leadership.doubt.take_if(|(asked, _)| committed.outcomes.iter().any(|(id, _)| *id >= *asked));
        leadership.primary.on_persisted(now, committed, out);
        leadership.notice_rollback(self.settings.host, out);
        let heard = doubt.map(|(_, heard)| heard).unwrap_or_default();
        let is_put_back = heard.values().any(|vector| leadership.holds_more(vector));
        if is_put_back {
            Leadership::record_rollback(self.settings.host, out);
            leadership.confirmation = None;
            // It may have reused sequence numbers already.
            let hints = heard.keys().map(|host| PeerMessage::Repair(RepairMessage::Hint(*host)));
            out.extend(hints.map(|message| Output::Send { to: self.me, message }));
            heard.values().for_each(|vector| leadership.wanted.merge(vector));
        } else {
            heard.iter().for_each(|(host, vector)| leadership.primary.on_held(*host, vector, out));
        }
        if is_put_back || self.has_wrong_lane() {
            self.primary_mut().into_iter().for_each(|primary| primary.hand_back(&refusal, out));
            self.begin_incarnation(out);
        }
        self.resume_retired_origin(out);
        self.note_incarnation();
    }

    /// Another host answers what it holds.
    pub(crate) fn on_vector(&mut self, now: Instant, host: HostId, vector: VersionVector, out: &mut Outputs) {
        self.on_held(host, &vector, out);
        let Some(leadership) = self.leadership_mut() else { return };
        if let Some(comparison) = &mut leadership.comparison {
            comparison.answered.insert(host);
            self.settle_incarnation(now, out);
        }
    }

    /// Whether a host that has not answered what it holds may still do so in time.
    fn is_answer_awaited(&self, now: Instant, comparison: &Comparison) -> bool {
        let wait = |processes: &Vec<ProcessId>| {
            let is_linked = processes.iter().any(|process| self.linked.contains(process));
            if is_linked { limits::RECOVERY_WAIT } else { limits::RECOVERY_CONNECT_WAIT }
        };
        let mut silent = self.others.iter().filter(|(host, _)| !comparison.answered.contains(host));
        silent.any(|(_, processes)| now < comparison.since + wait(processes))
    }

    /// Takes requests once it is known whose seqs come next.
    fn settle_incarnation(&mut self, now: Instant, out: &mut Outputs) {
        let comparison = self.leadership().and_then(|leadership| leadership.comparison.as_ref());
        if comparison.is_some_and(|comparison| self.is_answer_awaited(now, comparison)) {
            return;
        }
        let State::Leading(leadership) = &mut self.state else { return };
        let is_new = leadership.primary.store_state().origin.is_none();
        let is_unconfirmed = leadership.comparison.take().is_some_and(|asked| asked.answered.len() < self.others.len());
        if is_new || is_unconfirmed || leadership.holds_more(&leadership.wanted) {
            self.begin_incarnation(out);
        }
        self.note_incarnation();
    }

    /// Notes that the incarnation is settled, once the store has begun it.
    pub(crate) fn note_incarnation(&mut self) {
        // Not before the store has begun it: a sibling that knew of it and took over would go on with the old origin
        // (tests/models finds it).
        if self.open_epoch().is_some() && self.primary().is_some_and(Primary::has_begun) {
            self.incarnation = Incarnation::Settled;
        }
    }

    /// A sibling knows that the host has not been down since its incarnation was settled.
    pub(crate) fn on_incarnation_settled(&mut self) {
        self.incarnation = Incarnation::Settled;
    }

    /// Whether this host's next primaries need not ask other hosts.
    pub(crate) fn is_incarnation_settled(&self) -> bool {
        self.incarnation == Incarnation::Settled
    }

    /// Hands everything back that clients wait for.
    pub(crate) fn step_down(&mut self, out: &mut Outputs) {
        if let State::Leading(mut leadership) = std::mem::replace(&mut self.state, State::Idle) {
            leadership.primary.hand_back(&self.no_longer(), out);
        }
    }

    fn no_longer(&self) -> Refusal {
        Refusal::new(ErrorCode::NotServing, format!("{} is no longer the primary: try again", self.me))
    }

    /// Sends everybody elsewhere while the disk hangs, as long as another host is ready for them.
    pub(crate) fn watch_disk(&mut self, now: Instant, monitor: &Monitor, members: &Membership, out: &mut Outputs) {
        let refusal = self.no_longer();
        let Some(leadership) = self.leadership_mut() else { return };
        if monitor.has_hung(now) {
            // It may not be the disk: a deposed primary takes the lock once more, and may be stopped with it.
            blockers::kill_lock_holders(members, None, out);
        }
        let disk = match monitor.has_hung(now) {
            false if leadership.primary.is_writable() => Disk::Works,
            false => Disk::IsFull,
            true if members.views().any(HostView::is_ready) => Disk::IsReplaced,
            true => Disk::Hangs,
        };
        let before = std::mem::replace(&mut leadership.disk, disk);
        if before == disk {
            return;
        }
        match disk {
            Disk::Works => {
                tracing::info!("the disk responds again");
                // Meanwhile, nothing was stored here of what others did.
                leadership.catch_up(now, members);
            }
            Disk::IsFull => {}
            Disk::Hangs => tracing::warn!("the disk does not respond, and no other host is ready"),
            Disk::IsReplaced => {
                tracing::warn!("the disk does not respond, so other hosts serve the clients");
                let event = Event::new(EventKind::Storage, "the disk did not respond", "sent clients to other hosts");
                out.push(Output::Record(event));
                leadership.primary.hand_back(&refusal, out);
            }
        }
    }

    /// Sends nobody to a host that is nearly empty, however long it takes to fill: nobody would be known there, and names would be free.
    pub(crate) fn compare_with_others(&mut self, members: &Membership) {
        let State::Leading(leadership) = &mut self.state else { return };
        let held = leadership.primary.store_state().entries;
        // A host that answers lags behind by a second's worth under load.
        let most = (held.max(limits::FEW_ENTRIES) * 2).min(held + held / 8 + limits::LAG_ALARM);
        let has_most = |view: &HostView| view.serving().is_some() && view.record.entries > most;
        let is_whole = self.replacement == Replacement::Done;
        leadership.is_nearly_empty = !is_whole || members.views().any(has_most);
        leadership.primary.on_hosts(is_whole.then(|| members.views()));
    }

    /// Whether a newer epoch exists than this process serves under.
    pub(crate) fn is_deposed_by(&self, epoch: Epoch) -> bool {
        self.primary().is_some_and(|primary| primary.epoch() < epoch)
    }

    /// Does what is due.
    pub(crate) fn handle_timeout(&mut self, now: Now, members: &Membership, out: &mut Outputs) {
        match &mut self.state {
            State::Idle => {}
            State::TakingEpoch { since, next_look } => {
                if now.mono >= *next_look {
                    *next_look = now.mono + limits::PROC_POLL_INTERVAL;
                    let last = members.primary().map(|(process, _)| *process);
                    let is_long = now.mono >= *since + limits::LOCK_HOLDER_TIMEOUT;
                    blockers::kill_lock_holders(members, last.filter(|_| is_long), out);
                }
            }
            State::Leading(leadership) => {
                leadership.primary.handle_timeout(now, |host| members.is_up(host), out);
                let Some(comparison) = &mut leadership.comparison else { return };
                if now.mono >= comparison.ask_again {
                    comparison.ask_again = now.mono + ASK_AGAIN;
                    self.request_vectors(members, out);
                }
                self.settle_incarnation(now.mono, out);
            }
        }
    }

    /// When something is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        match &self.state {
            State::Idle => None,
            State::TakingEpoch { next_look, .. } => Some(*next_look),
            State::Leading(leadership) => {
                let comparison = leadership.comparison.as_ref().map(|one| one.ask_again);
                leadership.primary.poll_timeout().into_iter().chain(comparison).min()
            }
        }
    }
}

#[cfg(test)]
mod tests;
