//! Turns the winner of the `Serve` election into the host's [`Primary`], and decides whether it should get clients.
//!
//! ```text
//! Idle --election won--> TakingEpoch --epoch granted--> Leading --deposed or leaving--> Idle
//! ```
//!
//! # Taking the epoch
//!
//! The epoch is a fencing token. The winner increments it in the store, which from then on rejects the previous
//! primary's commits. That needs the store's write lock, which has no timeout. So `TakingEpoch` kills the siblings that
//! may hold it: stopped ones almost at once, and the previous primary after `LOCK_HOLDER_TIMEOUT`. The kernel then
//! frees the lock, and the unfinished commit has no effect. [`take_epoch`](crate::replica::meta::take_epoch) is the
//! store's part.
//!
//! After a host's start, its first primary also [settles the incarnation](incarnation). An ordinary failover does not.
//!
//! # Invariants
//!
//! - No request is served before the epoch is taken (guarantee P6) and the incarnation is chosen.
//! - Siblings learn that an incarnation is settled only after the store has committed it.
//! - A primary that steps down rejects its open requests, so that their clients retry elsewhere.

mod catch_up;
mod incarnation;
mod origins;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use self::catch_up::CatchUp;
use self::incarnation::{ASK_AGAIN, Comparison, RollbackCheck};
use self::origins::Confirmation;
use crate::mesh::cluster::blockers;
use crate::mesh::cluster::membership::Membership;
use crate::mesh::damage::Replacement;
use crate::mesh::io::{Output, Outputs};
use crate::mesh::monitoring::health::Monitor;
use crate::mesh::primary::{Primary, PrimarySettings};
use crate::replica::meta::StoreState;
use crate::wire::events::{Event, EventKind};
use crate::wire::heartbeat::{Fitness, HostView, PrimaryStatus};
use crate::wire::peer::PeerMessage;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{Digest, Epoch, HostId, ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Instant, Now};
use gaggle_base::topology::{EngineSettings, Topology};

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
    /// Whether the host is known to have been running ever since a primary chose its incarnation.
    incarnation: Incarnation,
    pub(crate) replacement: Replacement,
    /// Whether this process is cloning another host's store, which makes it useless to fill the present one.
    pub(crate) is_cloning: bool,
}

#[derive(Debug)]
enum State {
    /// This process is not the primary.
    Idle,
    /// This process has won the election, and waits for the store's write lock.
    TakingEpoch { since: Instant, next_check: Instant },
    /// This process has the epoch.
    Leading(Box<Leadership>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Incarnation {
    Unsettled,
    Settled,
}

/// A [`Primary`], with the state that decides whether it may serve and under which origin.
#[derive(Debug)]
struct Leadership {
    primary: Primary,
    /// Set while the other hosts are being asked what they hold.
    comparison: Option<Comparison>,
    /// Set from the host's start until its first entry, while it may still return to a retired origin.
    confirmation: Option<Confirmation>,
    disk: Disk,
    catch_up: CatchUp,
    rollback_check: Option<RollbackCheck>,
    /// What the store held when the host started, until a rollback is noticed. Origins written since then are set to
    /// the maximum, so that their growth is not mistaken for one.
    held_at_start: Option<VersionVector>,
}

/// Whether the store completes its writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Disk {
    Works,
    /// The disk has too little free space.
    IsFull,
    /// The disk does not respond. The host keeps its clients, because no other host is ready.
    Hangs,
    /// The disk does not respond, and clients are sent to other hosts.
    FailedOver,
}

/// How long to wait for the lock before suspecting a stopped sibling of holding it.
const LOCK_GRACE: Duration = Duration::from_millis(20);

impl Leadership {
    /// Whether the primary accepts client requests and replicated entries.
    fn is_open(&self) -> bool {
        self.comparison.is_none() && self.disk != Disk::FailedOver
    }

    /// Whether `vector` has more of this host's current log than the local store.
    fn holds_more(&self, vector: &VersionVector) -> bool {
        let own = self.primary.store_state();
        own.origin.is_some_and(|origin| vector.get(origin) > own.vector.get(origin))
    }

    /// Whether clients should be sent here.
    fn fitness(&self, now: Instant, replacement: Replacement) -> Fitness {
        // Stricter than `is_open`: while its disk is full or hangs, a host attracts no clients.
        let is_sound = self.comparison.is_none() && self.disk == Disk::Works;
        if !self.primary.is_writable() {
            Fitness::DiskFull
        } else if is_sound
            && replacement == Replacement::Done
            && self.catch_up.is_ready(now, self.primary.store_state())
        {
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
            is_cloning: false,
        }
    }

    /// Applies the site's settings, also to a primary that is running.
    pub(crate) fn on_settings(&mut self, settings: EngineSettings) {
        self.settings.site.settings = settings;
        if let Some(leadership) = self.leadership_mut() {
            leadership.primary.on_settings(settings);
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

    /// The primary, if it is this process and accepts requests and entries.
    pub(crate) fn open_primary(&mut self) -> Option<&mut Primary> {
        self.leadership_mut().filter(|leadership| leadership.is_open()).map(|one| &mut one.primary)
    }

    /// The primary, if it is this process and has chosen its incarnation.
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
        self.leadership().map(|leadership| leadership.fitness(now, self.replacement))
    }

    /// The status that the primary sends to its siblings in heartbeats.
    pub(crate) fn status(&self, now: Instant, sessions: u32) -> Option<PrimaryStatus> {
        let leadership = self.leadership()?;
        let state = leadership.primary.store_state();
        Some(PrimaryStatus {
            epoch: leadership.primary.epoch(),
            fitness: leadership.fitness(now, self.replacement),
            sessions,
            vector: state.vector.clone(),
            // The digest is not comparable while the tables have snapshot rows of entries beyond the vector.
            digest: if state.unheld.is_empty() { state.digest } else { Digest::default() },
            entries: state.entries,
            disk_bytes: state.disk.used,
        })
    }

    /// Asks the store for the next epoch, after this process has won the election.
    pub(crate) fn take_epoch(&mut self, now: Instant, out: &mut Outputs) {
        if self.is_idle() {
            self.state = State::TakingEpoch { since: now, next_check: now + LOCK_GRACE };
            out.push(Output::TakeEpoch);
        }
    }

    /// Becomes the primary under the epoch that the store has granted.
    pub(crate) fn lead(&mut self, now: Now, store_state: StoreState, members: &Membership, out: &mut Outputs) {
        // If this process lost and regained the duty quickly, it is granted two epochs in a row. Reject the requests of
        // the first, or they would never get a response.
        self.step_down(out);
        tracing::info!(epoch = ?store_state.epoch, "serving");
        tracing::debug!(vector = ?store_state.vector, "held");

        // Only the first primary after the host's start asks the other hosts.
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
            catch_up: CatchUp::new(now.mono),
            rollback_check: None,
        };

        // The store is shared, so if the previous primary had to catch up, this one must too.
        if members.primary().is_some_and(|(_, last)| last.fitness != Fitness::Ready) {
            leadership.catch_up.begin(now.mono, members);
        }

        // In a failover, the previous primary has followed the hosts that are up.
        if leadership.comparison.is_none() {
            for view in members.views().filter(|view| view.up) {
                leadership.catch_up.on_seen(now.mono, view.record.host);
            }
        }

        self.state = State::Leading(Box::new(leadership));
        self.compare_with_others(now.mono, members);
        self.request_vectors(members, out);
        self.settle_incarnation(now.mono, out);
    }

    /// Records a new link, and requests the peer's vector if the comparison is still running.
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

    /// Records a broken link.
    pub(crate) fn on_link_down(&mut self, now: Instant, peer: ProcessId, out: &mut Outputs) {
        self.linked.remove(&peer);
        if let Some(primary) = self.primary_mut() {
            primary.on_link_down(now, peer, out);
        }
    }

    /// Stops serving, and rejects all open requests so that their clients retry at the next primary.
    pub(crate) fn step_down(&mut self, out: &mut Outputs) {
        if let State::Leading(mut leadership) = std::mem::replace(&mut self.state, State::Idle) {
            leadership.primary.reject_open_requests(&self.not_serving(), out);
        }
    }

    fn not_serving(&self) -> Refusal {
        Refusal::new(ErrorCode::NotServing, format!("{} is no longer the primary: try again", self.me))
    }

    /// Tracks the state of the disk. While it hangs, clients are sent away, provided that another host is ready.
    pub(crate) fn watch_disk(&mut self, now: Instant, monitor: &Monitor, members: &Membership, out: &mut Outputs) {
        let refusal = self.not_serving();
        let Some(leadership) = self.leadership_mut() else { return };
        if monitor.has_hung(now) {
            // The cause may be the lock instead: a deposed primary takes it once more, and may be stopped just then.
            blockers::kill_lock_holders(members, None, out);
        }

        let disk = match monitor.has_hung(now) {
            false if leadership.primary.is_writable() => Disk::Works,
            false => Disk::IsFull,
            true if members.views().any(HostView::is_ready) => Disk::FailedOver,
            true => Disk::Hangs,
        };
        let before = std::mem::replace(&mut leadership.disk, disk);
        if before == disk {
            return;
        }

        match disk {
            Disk::Works => {
                tracing::info!("the disk responds again");
                // The host has missed other hosts' writes meanwhile.
                leadership.catch_up.begin(now, members);
            }
            Disk::IsFull => {}
            Disk::Hangs => tracing::warn!("the disk does not respond, and no other host is ready"),
            Disk::FailedOver => {
                tracing::warn!("the disk does not respond, so other hosts serve the clients");
                let event = Event::new(EventKind::Storage, "the disk did not respond", "sent clients to other hosts");
                out.push(Output::Record(event));
                leadership.primary.reject_open_requests(&refusal, out);
            }
        }
    }

    /// Compares this host's entries with those of the other hosts.
    pub(crate) fn compare_with_others(&mut self, now: Instant, members: &Membership) {
        let State::Leading(leadership) = &mut self.state else { return };
        leadership.catch_up.compare(now, leadership.primary.store_state(), members);
        leadership.primary.on_hosts((self.replacement == Replacement::Done).then(|| members.views()));
    }

    /// Whether this host lacks data that its clients can get at another.
    pub(crate) fn has_better_host(&self, now: Instant, members: &Membership) -> bool {
        let Some(Leadership { catch_up, primary, .. }) = self.leadership() else { return false };
        // At the start, a host's vector arrives before the heartbeat that says whether it is ready.
        let is_undescribed = |(host, processes): (&HostId, &Vec<ProcessId>)| {
            members.view(*host).is_none() && processes.iter().any(|process| self.linked.contains(process))
        };
        members.views().any(|view| catch_up.yields_to(view, primary.store_state()))
            || (catch_up.is_pending(now, primary.store_state()) && self.others.iter().any(is_undescribed))
    }

    /// Whether a newer epoch exists than this process serves under.
    pub(crate) fn is_deposed_by(&self, epoch: Epoch) -> bool {
        self.primary().is_some_and(|primary| primary.epoch() < epoch)
    }

    /// Kills lock holders while taking the epoch. While leading, runs the timeouts of the primary and the comparison.
    pub(crate) fn handle_timeout(&mut self, now: Now, members: &Membership, out: &mut Outputs) {
        match &mut self.state {
            State::Idle => {}
            State::TakingEpoch { since, next_check } => {
                if now.mono >= *next_check {
                    *next_check = now.mono + limits::PROC_POLL_INTERVAL;
                    // A previous primary that still runs may only be finishing a commit, so it gets more time.
                    let is_overdue = now.mono >= *since + limits::LOCK_HOLDER_TIMEOUT;
                    let suspect = if is_overdue { members.primary().map(|(process, _)| *process) } else { None };
                    blockers::kill_lock_holders(members, suspect, out);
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

    /// When `handle_timeout` is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        match &self.state {
            State::Idle => None,
            State::TakingEpoch { next_check, .. } => Some(*next_check),
            State::Leading(leadership) => {
                let comparison = leadership.comparison.as_ref().map(|one| one.ask_again);
                leadership.primary.poll_timeout().into_iter().chain(comparison).min()
            }
        }
    }
}

#[cfg(test)]
mod tests;
