//! A model of log replication between two or three hosts that lose power, disks and processes. It checks P1, P3 and P5
//! of `docs/design/guarantees.md`, the high watermark and incarnations. [`promises`] lists the invariants.
//!
//! A host is down, starting (it collects its peers' vectors to decide on its incarnation), or serving.
//!
//! | action | code |
//! |---|---|
//! | `Write` | `Primary::write` emits `Output::Persist`; the store's transaction is open, not synced |
//! | `Sync` | the transaction's sync; `Primary::on_persisted` and `ReplicationReceiver::on_persisted` |
//! | `Refuse` | the disk is full: `Primary::on_full`, nothing was stored |
//! | `Send` | `ReplicationSender` sends a `Batch` of committed entries, of any origin, that the receiver lacks |
//! | `Deliver` | the receiver takes the `Batch`, and the store commits it |
//! | `Held` | `Held` reaches the relay, and `ReplicaProgress` its primary: `Primary::on_held` |
//! | `Miss` | `ACK_WAIT` is over: `Primary::on_copies_missed` |
//! | `Answered` | a peer responds to `VectorRequest`: `Serving::on_vector` |
//! | `Settle` | `Serving::settle_incarnation`, with the responses that have arrived |
//! | `TakeOver` | the primary's process dies and a sibling takes the next epoch (`Serving::lead`) |
//! | `Crash`, `Start` | all processes of the host die; the first of them serves again |
//! | `Lose` | the disk is empty |
//! | `Restore` | an operator restores a backup with the restore command, which forces a new incarnation |
//! | `RollBack` | a disk silently returns to an older state, by a manual copy or a virtual machine's snapshot |
//!
//! A rolled-back host settles only after all peers have responded. If a response is missing, the real code begins a new
//! incarnation; the simulator covers that case.
//!
//! A `Batch` stays in flight until the receiving process ends, so the runs include loss, delay, reordering and
//! duplicates. A response (`Held`, `Answered`) arrives in one step, because a stale one only reports fewer entries.
//! Each host is a single process here, since the election model covers the fence. As in the real code, a write is
//! acknowledged in the step that finds that it has enough copies.

mod promises;

use std::collections::{BTreeMap, BTreeSet};

use stateright::{Model, Property};

/// The real protocol, or a deliberate bug that the checker must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Variant {
    Real,
    /// A write counts as durable before it is synced.
    AcknowledgeEarly,
    /// A receiver reports entries that it has not synced.
    HeldEarly,
    /// A relay sends what its host has not synced.
    ServeEarly,
    /// Readers see an entry as soon as it is committed locally.
    ShowEarly,
    /// A host never begins a new incarnation.
    OneIncarnation,
    /// A cold start ignores the peers' vectors.
    PeersIgnored,
    /// A restored backup does not force a new incarnation.
    SilentRestore,
    /// A host's processes consider a new incarnation settled when it is requested, before it is stored.
    SettledEarly,
    /// A new incarnation is not retried after a full disk has rejected it.
    BeginForgotten,
}

type HostNo = u8;
/// A host and its incarnation: `host * 8 + incarnation`.
type Origin = u8;
type EntryId = (Origin, u8);
type VersionVector = BTreeMap<Origin, u8>;

fn host_of(origin: Origin) -> HostNo {
    origin / 8
}

fn held(vector: &VersionVector, origin: Origin) -> u8 {
    vector.get(&origin).copied().unwrap_or(0)
}

fn entry_ids(vector: &VersionVector) -> impl Iterator<Item = EntryId> {
    vector.iter().flat_map(|(origin, last)| (1..=*last).map(|seq| (*origin, seq)))
}

fn raise(vector: &mut VersionVector, (origin, seq): EntryId) {
    if held(vector, origin) < seq {
        vector.insert(origin, seq);
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Disk {
    origin: Option<Origin>,
    /// The log of each origin. An entry's content is a number that is unique to its write.
    logs: BTreeMap<Origin, Vec<u8>>,
}

impl Disk {
    fn vector(&self) -> VersionVector {
        self.logs.iter().map(|(origin, log)| (*origin, u8::try_from(log.len()).unwrap())).collect()
    }

    fn held(&self, origin: Origin) -> u8 {
        self.logs.get(&origin).map_or(0, |log| u8::try_from(log.len()).unwrap())
    }

    fn value(&self, (origin, seq): EntryId) -> Option<u8> {
        self.logs.get(&origin)?.get(usize::from(seq) - 1).copied()
    }

    /// Models `commit::commit` for one write. Returns the id of the appended entry, if there is one.
    fn commit(&mut self, write: Write) -> Option<EntryId> {
        let (origin, value) = match write {
            Write::Begin(origin) => {
                self.origin = Some(origin);
                return None;
            }
            Write::Request(value) => (self.origin?, value),
            Write::Batch((origin, seq), value) if self.held(origin) + 1 == seq => (origin, value),
            Write::Batch(..) => return None,
        };
        self.logs.entry(origin).or_default().push(value);
        Some((origin, self.held(origin)))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum Write {
    Request(u8),
    Batch(EntryId, u8),
    Begin(Origin),
}

/// What a primary keeps in memory (`mesh::primary`, `mesh::replica_progress`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Leadership {
    /// The vectors that peers have reported since a cold start. `None` once the incarnation is decided.
    answers: Option<BTreeMap<HostNo, VersionVector>>,
    others: BTreeMap<HostNo, VersionVector>,
    forced: VersionVector,
    high_watermark: VersionVector,
    missed: Option<EntryId>,
    pending: BTreeSet<EntryId>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Host {
    disk: Disk,
    /// The disk as it was before the last client write.
    backup: Disk,
    /// The write in the open transaction.
    unsynced: Option<Write>,
    /// None while the host is down.
    leadership: Option<Leadership>,
    /// Whether its processes know that the incarnation is settled.
    incarnation: Incarnation,
    /// Whether the disk was rolled back without the host's knowledge.
    rolled_back: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Incarnation {
    #[default]
    Unsettled,
    Settled,
}

/// How many more events of each kind may happen. These bounds keep the state space finite.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Budget {
    writes: u8,
    /// Crashes, takeovers, and writes that a full disk rejects.
    faults: u8,
    /// Disks lost, restored or rolled back.
    disks: u8,
    misses: u8,
}

/// Facts that are recorded only to check the invariants.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct History {
    /// Every entry that a disk ever held.
    entries: BTreeMap<EntryId, u8>,
    /// An id that two different entries have had.
    clash: Option<EntryId>,
    /// The highest number of copies that each write was acknowledged with.
    acknowledged: BTreeMap<EntryId, u8>,
    /// Entries that a primary held while it could not reach its ack level. They may be shown with fewer copies.
    missed: BTreeSet<EntryId>,
    incarnations: BTreeMap<HostNo, u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    hosts: Vec<Host>,
    /// The batches in the network. Each has its receiver, and the id and content of one entry.
    in_flight: BTreeSet<(HostNo, EntryId, u8)>,
    history: History,
    left: Budget,
    disks_lost: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Write(HostNo),
    Sync(HostNo),
    Refuse(HostNo),
    Send { from: HostNo, to: HostNo, id: EntryId },
    Deliver { to: HostNo, id: EntryId, value: u8 },
    Held { from: HostNo, to: HostNo },
    Miss(HostNo),
    Answered { from: HostNo, to: HostNo },
    Settle(HostNo),
    TakeOver(HostNo),
    Crash(HostNo),
    Start(HostNo),
    Lose(HostNo),
    Restore(HostNo),
    RollBack(HostNo),
}

#[derive(Clone, Debug)]
struct Cluster {
    hosts: u8,
    /// Clients write only at the first `writers` hosts.
    writers: u8,
    variant: Variant,
    /// The number of copies that the ack level requires.
    need: usize,
    budget: Budget,
}

impl Leadership {
    /// Counts the hosts that are known to hold an entry, like `ReplicaProgress::count`.
    fn count(&self, me: HostNo, own: &VersionVector, (origin, seq): EntryId) -> usize {
        let holds = |vector: &VersionVector| held(vector, origin) >= seq;
        let others = self.others.values().filter(|vector| holds(vector)).count();
        let origin_holds = host_of(origin) == me || self.others.get(&host_of(origin)).is_some_and(holds);
        usize::from(holds(own)) + others + usize::from(!origin_holds)
    }

    /// Raises the high watermark over the entries that have enough copies, like `ReplicaProgress::advance`.
    fn advance(&mut self, me: HostNo, own: &VersionVector, need: usize) {
        for (origin, last) in own {
            let enough = |seq: &u8| self.missed.is_some() || self.count(me, own, (*origin, *seq)) >= need;
            let seq = (1..=*last).rev().find(enough).unwrap_or(0);
            let forced = held(&self.forced, *origin);
            raise(&mut self.high_watermark, (*origin, seq.max(forced).min(*last)));
        }
    }
}

impl State {
    fn host(&mut self, host: HostNo) -> &mut Host {
        &mut self.hosts[usize::from(host)]
    }

    /// Ends a host's primary. Its open transaction is rolled back, and the batches in flight to it are lost.
    fn end(&mut self, host: HostNo) {
        self.in_flight.retain(|(to, ..)| *to != host);
        let host = self.host(host);
        host.unsynced = None;
        host.leadership = None;
    }

    /// Starts a new primary on a host, like `Serving::lead`.
    fn begin_leadership(&mut self, host: HostNo, need: usize) {
        let Host { disk, leadership, incarnation, .. } = self.host(host);
        let mut fresh = Leadership {
            answers: (*incarnation == Incarnation::Unsettled).then(BTreeMap::new),
            ..Leadership::default()
        };
        fresh.advance(host, &disk.vector(), need);
        *leadership = Some(fresh);
    }

    fn note(&mut self, id: EntryId, value: u8) {
        if *self.history.entries.entry(id).or_insert(value) != value {
            self.history.clash = Some(id);
        }
    }

    fn disks_with(&self, id: EntryId) -> usize {
        let value = self.history.entries.get(&id);
        self.hosts.iter().filter(|host| value.is_some() && host.disk.value(id).as_ref() == value).count()
    }
}

impl Cluster {
    /// The entries that a primary considers durable on its host. `AcknowledgeEarly` includes the unsynced write.
    fn own(&self, host: &Host) -> VersionVector {
        let mut disk = host.disk.clone();
        if self.variant == Variant::AcknowledgeEarly {
            host.unsynced.and_then(|write| disk.commit(write));
        }
        disk.vector()
    }

    /// Acknowledges the writes that have enough copies, and raises the high watermark. Runs whenever a vector changes.
    fn on_copies(&self, state: &mut State, me: HostNo) {
        let own = self.own(&state.hosts[usize::from(me)]);
        let need = self.need;
        let Some(leadership) = &mut state.hosts[usize::from(me)].leadership else { return };
        leadership.missed = leadership.missed.filter(|id| leadership.count(me, &own, *id) < need);
        leadership.advance(me, &own, if self.variant == Variant::ShowEarly { 1 } else { need });
        if leadership.missed.is_some() {
            state.history.missed.extend(entry_ids(&own));
        }
        for id in std::mem::take(&mut leadership.pending) {
            let count = leadership.count(me, &own, id);
            if count < need && leadership.missed.is_none() {
                leadership.pending.insert(id);
                continue;
            }
            raise(&mut leadership.forced, id);
            raise(&mut leadership.high_watermark, id);
            let most = state.history.acknowledged.entry(id).or_default();
            *most = (*most).max(u8::try_from(count).unwrap());
        }
    }

    fn sync(&self, state: &mut State, me: HostNo) {
        let host = state.host(me);
        let Some(write) = host.unsynced.take() else { return };
        if let Write::Request(_) = write {
            host.backup = host.disk.clone();
        }
        let new = host.disk.commit(write);
        match write {
            Write::Begin(_) => (host.incarnation, host.rolled_back) = (Incarnation::Settled, false),
            Write::Request(value) | Write::Batch(_, value) => {
                if let (Some(id), Some(leadership)) = (new, &mut host.leadership) {
                    if matches!(write, Write::Request(_)) && self.variant != Variant::AcknowledgeEarly {
                        leadership.pending.insert(id);
                    }
                    state.note(id, value);
                }
            }
        }
        self.on_copies(state, me);
    }

    /// Models a full disk. The open write fails, but a new incarnation stays pending and is retried.
    fn refuse(&self, state: &mut State, me: HostNo) {
        state.left.faults -= 1;
        let host = state.host(me);
        let write = host.unsynced.take();
        if let (Some(Write::Begin(_)), Variant::BeginForgotten) = (write, self.variant) {
            host.incarnation = Incarnation::Settled;
        } else {
            host.unsynced = write.filter(|write| matches!(write, Write::Begin(_)));
        }
    }

    fn write(&self, state: &mut State, me: HostNo) {
        let value = self.budget.writes - state.left.writes + 1;
        state.left.writes -= 1;
        let host = state.host(me);
        host.unsynced = Some(Write::Request(value));
        if self.variant == Variant::AcknowledgeEarly {
            let id = host.disk.clone().commit(Write::Request(value));
            if let (Some(leadership), Some(id)) = (&mut host.leadership, id) {
                leadership.pending.insert(id);
            }
            self.on_copies(state, me);
        }
    }

    fn miss(&self, state: &mut State, me: HostNo) {
        state.left.misses -= 1;
        let own = self.own(state.host(me));
        let Host { disk, leadership, .. } = state.host(me);
        let (Some(origin), Some(leadership)) = (disk.origin, leadership) else { return };
        let newest = (origin, held(&own, origin));
        leadership.missed = Some(newest);
        raise(&mut leadership.forced, newest);
        raise(&mut leadership.high_watermark, newest);
        self.on_copies(state, me);
    }

    fn settle(&self, state: &mut State, me: HostNo) {
        let incarnation = state.history.incarnations.entry(me).or_default();
        let fresh = me * 8 + if self.variant == Variant::OneIncarnation { 0 } else { *incarnation };
        let host = &mut state.hosts[usize::from(me)];
        let Some(leadership) = &mut host.leadership else { return };
        let answers = leadership.answers.take();
        let begin = match (host.disk.origin, answers) {
            (None, _) => true,
            (Some(_), None) => false,
            (Some(_), Some(_)) if matches!(self.variant, Variant::PeersIgnored | Variant::OneIncarnation) => false,
            (Some(origin), Some(answers)) => {
                let more = |answer: &VersionVector| held(answer, origin) > host.disk.held(origin);
                answers.values().any(more)
            }
        };
        if begin {
            *incarnation += 1;
            host.unsynced = Some(Write::Begin(fresh));
        }
        host.rolled_back &= begin;
        if !begin || self.variant == Variant::SettledEarly {
            host.incarnation = Incarnation::Settled;
        }
    }

    fn replace_disk(state: &mut State, me: HostNo, disk: Disk) {
        state.left.disks -= 1;
        state.disks_lost += 1;
        let host = state.host(me);
        host.backup = disk.clone();
        host.disk = disk;
    }

    /// The disk after the restore command. It has no origin, so the next primary begins a new incarnation.
    fn restored(&self, host: &Host) -> Disk {
        match self.variant {
            Variant::SilentRestore | Variant::OneIncarnation => host.backup.clone(),
            Variant::Real
            | Variant::AcknowledgeEarly
            | Variant::HeldEarly
            | Variant::ServeEarly
            | Variant::ShowEarly
            | Variant::PeersIgnored
            | Variant::SettledEarly
            | Variant::BeginForgotten => Disk { origin: None, ..host.backup.clone() },
        }
    }

    /// Whether every entry that a rollback would lose is also on another disk.
    fn is_elsewhere(state: &State, me: HostNo) -> bool {
        let host = &state.hosts[usize::from(me)];
        let lacked = entry_ids(&host.disk.vector()).filter(|id| host.backup.value(*id).is_none()).collect::<Vec<_>>();
        lacked.into_iter().all(|id| state.disks_with(id) > 1)
    }

    fn down_actions(state: &State, me: HostNo, actions: &mut Vec<Action>) {
        actions.push(Action::Start(me));
        let host = &state.hosts[usize::from(me)];
        if state.left.disks > 0 && host.disk != Disk::default() {
            actions.extend([Action::Lose(me), Action::Restore(me)]);
            if Self::is_elsewhere(state, me) {
                actions.push(Action::RollBack(me));
            }
        }
    }

    fn up_actions(&self, state: &State, me: HostNo, leadership: &Leadership, actions: &mut Vec<Action>) {
        let host = &state.hosts[usize::from(me)];
        let settled = leadership.answers.is_none();
        let answers = leadership.answers.as_ref().map_or(0, BTreeMap::len);
        let all_answered = answers + 1 == usize::from(self.hosts);
        match host.unsynced {
            Some(_) => actions.push(Action::Sync(me)),
            None if !settled && (!host.rolled_back || all_answered) => actions.push(Action::Settle(me)),
            None if !settled => {}
            None if host.disk.origin.is_none() => actions.push(Action::Settle(me)),
            None if state.left.writes > 0 && me < self.writers => actions.push(Action::Write(me)),
            None => {}
        }
        if state.left.faults > 0 {
            actions.extend([Action::TakeOver(me), Action::Crash(me)]);
            actions.extend(host.unsynced.map(|_| Action::Refuse(me)));
        }
        let newest = host.disk.origin.map(|origin| (origin, host.disk.held(origin)));
        let unshown = newest.is_some_and(|(origin, seq)| seq > held(&leadership.high_watermark, origin));
        if state.left.misses > 0 && (unshown || !leadership.pending.is_empty()) {
            actions.push(Action::Miss(me));
        }
        for (to, id, value) in state.in_flight.iter().filter(|(to, ..)| *to == me) {
            let next = host.disk.held(id.0) + 1 == id.1;
            if settled && next && host.unsynced.is_none() {
                actions.push(Action::Deliver { to: *to, id: *id, value: *value });
            }
        }
    }

    fn pair_actions(&self, state: &State, from: HostNo, to: HostNo, actions: &mut Vec<Action>) {
        let sender = &state.hosts[usize::from(from)];
        let receiver = &state.hosts[usize::from(to)];
        let (Some(_), Some(leadership)) = (&sender.leadership, &receiver.leadership) else { return };
        let vector = self.reported(sender);
        if leadership.answers.as_ref().is_some_and(|answers| answers.get(&from) != Some(&vector)) {
            actions.push(Action::Answered { from, to });
        }
        let settled = sender.leadership.as_ref().is_some_and(|leadership| leadership.answers.is_none());
        if settled && leadership.answers.is_none() && leadership.others.get(&from) != Some(&vector) {
            actions.push(Action::Held { from, to });
        }
        let readable = self.readable(sender);
        for id in entry_ids(&readable.vector()).filter(|(origin, seq)| *seq > receiver.disk.held(*origin)) {
            let batch = (to, id, readable.value(id).unwrap());
            if !state.in_flight.contains(&batch) {
                actions.push(Action::Send { from, to, id });
            }
        }
    }

    /// The vector that a host reports to its peers. `HeldEarly` includes the unsynced write.
    fn reported(&self, host: &Host) -> VersionVector {
        let mut disk = host.disk.clone();
        if self.variant == Variant::HeldEarly {
            host.unsynced.and_then(|write| disk.commit(write));
        }
        disk.vector()
    }

    /// The disk as the relay reads it. `ServeEarly` includes the unsynced write.
    fn readable(&self, host: &Host) -> Disk {
        let mut disk = host.disk.clone();
        if self.variant == Variant::ServeEarly {
            host.unsynced.and_then(|write| disk.commit(write));
        }
        disk
    }
}

impl Model for Cluster {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        // The hosts have begun their first incarnations and serve.
        let mut hosts = Vec::new();
        for host in 0..self.hosts {
            let disk = Disk { origin: Some(host * 8), ..Disk::default() };
            let leadership = Some(Leadership::default());
            hosts.push(Host {
                backup: disk.clone(),
                disk,
                unsynced: None,
                leadership,
                incarnation: Incarnation::Settled,
                rolled_back: false,
            });
        }
        let incarnations = (0..self.hosts).map(|host| (host, 1)).collect();
        let history = History { incarnations, ..History::default() };
        vec![State { hosts, in_flight: BTreeSet::new(), history, left: self.budget, disks_lost: 0 }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for me in 0..self.hosts {
            match &state.hosts[usize::from(me)].leadership {
                None => Self::down_actions(state, me, actions),
                Some(leadership) => self.up_actions(state, me, leadership, actions),
            }
            for other in (0..self.hosts).filter(|other| *other != me) {
                self.pair_actions(state, me, other, actions);
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::Write(me) => self.write(&mut next, me),
            Action::Sync(me) => self.sync(&mut next, me),
            Action::Refuse(me) => self.refuse(&mut next, me),
            Action::Send { from, to, id } => {
                let value = self.readable(&state.hosts[usize::from(from)]).value(id)?;
                next.in_flight.insert((to, id, value));
            }
            Action::Deliver { to, id, value } => next.host(to).unsynced = Some(Write::Batch(id, value)),
            Action::Held { from, to } => {
                let vector = self.reported(next.host(from));
                next.host(to).leadership.as_mut()?.others.insert(from, vector);
                self.on_copies(&mut next, to);
            }
            Action::Miss(me) => self.miss(&mut next, me),
            Action::Answered { from, to } => {
                let vector = self.reported(next.host(from));
                let leadership = next.host(to).leadership.as_mut()?;
                leadership.others.insert(from, vector.clone());
                leadership.answers.as_mut()?.insert(from, vector);
                self.on_copies(&mut next, to);
            }
            Action::Settle(me) => self.settle(&mut next, me),
            Action::TakeOver(me) => {
                next.left.faults -= 1;
                next.end(me);
                next.begin_leadership(me, self.need);
            }
            Action::Crash(me) => {
                next.left.faults -= 1;
                next.end(me);
                next.host(me).incarnation = Incarnation::Unsettled;
            }
            Action::Start(me) => next.begin_leadership(me, self.need),
            Action::Lose(me) => Self::replace_disk(&mut next, me, Disk::default()),
            Action::Restore(me) => Self::replace_disk(&mut next, me, self.restored(&state.hosts[usize::from(me)])),
            Action::RollBack(me) => {
                Self::replace_disk(&mut next, me, state.hosts[usize::from(me)].backup.clone());
                next.host(me).rolled_back = true;
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties = promises::invariants();
        properties.extend(promises::possibilities());
        properties
    }
}
