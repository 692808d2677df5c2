//! A model of one host, which shows that the store's fence makes a wrong election harmless (P6).
//!
//! The bully election (`src/engine/mesh/cluster/election.rs`) is left out on purpose, because safety must not depend on
//! it. Instead, any process may believe at any time that it has won, which covers every outcome of the real election.
//!
//! A winner locks the store and increments its epoch, which acts as a fencing token (`Standby`, `WaitingForLock`,
//! `TakingEpoch`, `Serving`). For each write it locks the store again, compares epochs, commits and acknowledges
//! (`Opened`, `Checked`, `Committed`, `Serving`). If it finds a newer epoch, it returns to `Standby`.
//!
//! The checked invariants are that each epoch has one writer, that a deposed primary commits nothing, that no
//! acknowledged write is overwritten, and that running processes are never stuck without a primary.
//!
//! Each action of the model corresponds to a step of the implementation:
//!
//! | action | code |
//! |---|---|
//! | `Win` | `Election::evaluate` returns `Won`, and `Serving::take_epoch` emits `Output::TakeEpoch` |
//! | `Lock` | the writer thread (`src/node/runtime/writer.rs`) gets the store's write lock, without a timeout |
//! | `TakeEpoch` | `commit::take_epoch` in that transaction, and its commit; `Node::on_epoch_taken` |
//! | `Check`, `Commit` | `commit::commit`: the fence inside the transaction, then the batch with its sync |
//! | `Acknowledge` | `Primary::on_admission` and `Primary::acknowledge` |
//! | `StepDown` | `Node::on_deposed`, by a `Coordinator` or a heartbeat of the newer epoch |
//! | `KillHolder` | `Serving::handle_timeout` kills a stopped sibling while it waits for the lock |
//! | `Die`, `Stop`, `Continue`, `Restart` | SIGKILL, SIGSTOP, SIGCONT, the supervisor |
//!
//! In the model, a primary reads its next sequence number only when it takes the epoch. The real one reads it in every
//! transaction. The model omits that protection to show that the fence alone is enough. Killing a lock holder that runs
//! but hangs is modelled as `Die`.

use stateright::{Model, Property};

use crate::{breaks, holds};

const ONE_WRITER: &str = "one writer for each epoch";
const DEPOSED: &str = "a deposed primary commits nothing";
const KEPT: &str = "no acknowledged write is lost";
const SERVED: &str = "a running host is never stuck without a primary";

/// The real protocol, or a deliberate bug that the checker must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Variant {
    Real,
    /// A commit does not check the epoch.
    NoFence,
    /// The epoch is checked before the lock is acquired.
    FenceOutside,
    /// The epoch is read, raised and written without the lock.
    LooseEpoch,
    /// A stopped process that holds the lock is not killed.
    HolderSpared,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Life {
    Up,
    Stopped,
    Dead,
}

/// What a primary keeps in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct PrimaryState {
    epoch: u8,
    /// The sequence number of its next write.
    seq: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Step {
    Standby,
    /// Waits for the lock to take an epoch.
    WaitingForLock,
    /// Has read this epoch without the lock (`LooseEpoch` only).
    ReadUnlocked(u8),
    /// Holds the lock, to take an epoch.
    TakingEpoch,
    Serving(PrimaryState),
    /// Has checked the epoch without the lock (`FenceOutside` only).
    CheckedUnlocked(PrimaryState),
    /// Holds the lock, to commit.
    Opened(PrimaryState),
    /// Holds the lock, and the epoch is still its own.
    Checked(PrimaryState),
    /// Has committed the batch at this index of `State::commits`, but has not acknowledged it.
    Committed(PrimaryState, u8),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Process {
    life: Life,
    step: Step,
}

/// A batch that reached the disk. `epoch` is its writer's epoch, and `store_epoch` is the store's at that moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Commit {
    seq: u8,
    writer: u8,
    epoch: u8,
    store_epoch: u8,
}

/// How many more events of each kind may happen. These bounds keep the state space finite.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Budget {
    deaths: u8,
    stops: u8,
    restarts: u8,
    /// Elections that are won although another running process leads.
    wrong_elections: u8,
    writes: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    processes: Vec<Process>,
    /// The epoch that is recorded in the store.
    epoch: u8,
    lock: Option<u8>,
    /// All batches in commit order. A batch overwrites any earlier one with the same sequence number.
    commits: Vec<Commit>,
    /// The indexes of the commits that were acknowledged to a client.
    acknowledged: Vec<u8>,
    left: Budget,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Die(u8),
    Stop(u8),
    Continue(u8),
    Restart(u8),
    Win(u8),
    Read(u8),
    Lock(u8),
    TakeEpoch(u8),
    CheckUnlocked(u8),
    Check(u8),
    Commit(u8),
    Acknowledge(u8),
    StepDown(u8),
    KillHolder(u8),
}

#[derive(Clone, Debug)]
struct Host {
    processes: usize,
    variant: Variant,
    budget: Budget,
}

impl State {
    fn up(&self, process: u8) -> bool {
        self.processes[usize::from(process)].life == Life::Up
    }

    fn step(&self, process: u8) -> Step {
        self.processes[usize::from(process)].step
    }

    fn set(&mut self, process: u8, step: Step) {
        self.processes[usize::from(process)].step = step;
    }

    /// Resets a process to `Standby`, rolling back its transaction and releasing its lock.
    fn end(&mut self, process: u8, life: Life) {
        self.processes[usize::from(process)] = Process { life, step: Step::Standby };
        if self.lock == Some(process) {
            self.lock = None;
        }
    }

    /// Whether a running process holds the current epoch or is about to take a new one.
    fn is_led(&self) -> bool {
        self.processes.iter().any(|process| {
            process.life == Life::Up
                && match process.step {
                    Step::Standby => false,
                    Step::WaitingForLock | Step::ReadUnlocked(_) | Step::TakingEpoch => true,
                    Step::Serving(primary)
                    | Step::CheckedUnlocked(primary)
                    | Step::Opened(primary)
                    | Step::Checked(primary)
                    | Step::Committed(primary, _) => primary.epoch == self.epoch,
                }
        })
    }

    fn has_primary(&self) -> bool {
        let serves = |step| matches!(step, Step::Serving(primary) if primary.epoch == self.epoch);
        self.processes.iter().any(|process| process.life == Life::Up && serves(process.step))
    }
}

impl Host {
    fn new(variant: Variant, processes: usize, budget: Budget) -> Self {
        Self { processes, variant, budget }
    }

    /// Adds the steps that a process can take by following the protocol, without faults or wrong elections.
    fn own_actions(&self, state: &State, process: u8, actions: &mut Vec<Action>) {
        let free = state.lock.is_none();
        match state.step(process) {
            Step::Standby if !state.is_led() => actions.push(Action::Win(process)),
            Step::Standby => {}
            Step::WaitingForLock if self.variant == Variant::LooseEpoch => actions.push(Action::Read(process)),
            Step::WaitingForLock if free => actions.push(Action::Lock(process)),
            Step::WaitingForLock => {
                let stopped = state.lock.filter(|holder| !state.up(*holder));
                let spared = self.variant == Variant::HolderSpared;
                actions.extend(stopped.filter(|_| !spared).map(Action::KillHolder));
            }
            Step::ReadUnlocked(_) | Step::TakingEpoch => actions.push(Action::TakeEpoch(process)),
            Step::Serving(primary) => {
                if primary.epoch < state.epoch {
                    actions.push(Action::StepDown(process));
                }
                if state.left.writes > 0 {
                    match self.variant {
                        Variant::FenceOutside => actions.push(Action::CheckUnlocked(process)),
                        Variant::Real | Variant::NoFence | Variant::LooseEpoch | Variant::HolderSpared if free => {
                            actions.push(Action::Lock(process));
                        }
                        Variant::Real | Variant::NoFence | Variant::LooseEpoch | Variant::HolderSpared => {}
                    }
                }
            }
            Step::CheckedUnlocked(_) if free => actions.push(Action::Lock(process)),
            Step::CheckedUnlocked(_) => {}
            Step::Opened(_) => actions.push(Action::Check(process)),
            Step::Checked(_) => actions.push(Action::Commit(process)),
            Step::Committed(..) => actions.push(Action::Acknowledge(process)),
        }
    }

    fn faults(state: &State, process: u8, actions: &mut Vec<Action>) {
        let left = &state.left;
        match state.processes[usize::from(process)].life {
            Life::Up => {
                if left.deaths > 0 {
                    actions.push(Action::Die(process));
                }
                if left.stops > 0 {
                    actions.push(Action::Stop(process));
                }
                if left.wrong_elections > 0 && state.step(process) == Step::Standby && state.is_led() {
                    actions.push(Action::Win(process));
                }
            }
            Life::Stopped => actions.push(Action::Continue(process)),
            Life::Dead if left.restarts > 0 => actions.push(Action::Restart(process)),
            Life::Dead => {}
        }
    }

    /// Moves the process to `next` if its epoch is current. Otherwise it releases the lock and steps down.
    fn check_fence(&self, state: &mut State, process: u8, primary: PrimaryState, next: Step) {
        let fenced = primary.epoch != state.epoch && self.variant != Variant::NoFence;
        if fenced && state.lock == Some(process) {
            state.lock = None;
        }
        state.set(process, if fenced { Step::Standby } else { next });
    }

    fn perform(&self, state: &mut State, action: Action) {
        match action {
            Action::Die(process) => {
                state.left.deaths -= 1;
                state.end(process, Life::Dead);
            }
            Action::Stop(process) => {
                state.left.stops -= 1;
                state.processes[usize::from(process)].life = Life::Stopped;
            }
            Action::Continue(process) => state.processes[usize::from(process)].life = Life::Up,
            Action::Restart(process) => {
                state.left.restarts -= 1;
                state.end(process, Life::Up);
            }
            Action::Win(process) => {
                if state.is_led() {
                    state.left.wrong_elections -= 1;
                }
                state.set(process, Step::WaitingForLock);
            }
            Action::KillHolder(holder) => state.end(holder, Life::Dead),
            Action::StepDown(process) => state.set(process, Step::Standby),
            Action::Read(process) => state.set(process, Step::ReadUnlocked(state.epoch)),
            Action::Lock(process) => Self::lock(state, process),
            Action::TakeEpoch(process) => Self::take_epoch(state, process),
            Action::CheckUnlocked(process) => {
                let Step::Serving(primary) = state.step(process) else { return };
                self.check_fence(state, process, primary, Step::CheckedUnlocked(primary));
            }
            Action::Check(process) => {
                let Step::Opened(primary) = state.step(process) else { return };
                self.check_fence(state, process, primary, Step::Checked(primary));
            }
            Action::Commit(process) => {
                let Step::Checked(PrimaryState { epoch, seq }) = state.step(process) else { return };
                state.left.writes = state.left.writes.saturating_sub(1);
                state.commits.push(Commit { seq, writer: process, epoch, store_epoch: state.epoch });
                state.lock = None;
                let index = u8::try_from(state.commits.len() - 1).unwrap();
                state.set(process, Step::Committed(PrimaryState { epoch, seq: seq + 1 }, index));
            }
            Action::Acknowledge(process) => {
                let Step::Committed(primary, index) = state.step(process) else { return };
                state.acknowledged.push(index);
                state.acknowledged.sort_unstable();
                state.set(process, Step::Serving(primary));
            }
        }
    }

    fn lock(state: &mut State, process: u8) {
        state.lock = Some(process);
        let step = match state.step(process) {
            Step::Serving(primary) => Step::Opened(primary),
            // This variant does not check the epoch again under the lock.
            Step::CheckedUnlocked(primary) => Step::Checked(primary),
            Step::WaitingForLock => Step::TakingEpoch,
            // No other step requests the lock.
            other @ (Step::Standby
            | Step::ReadUnlocked(_)
            | Step::TakingEpoch
            | Step::Opened(_)
            | Step::Checked(_)
            | Step::Committed(..)) => other,
        };
        state.set(process, step);
    }

    fn take_epoch(state: &mut State, process: u8) {
        let before = if let Step::ReadUnlocked(epoch) = state.step(process) { epoch } else { state.epoch };
        state.epoch = before + 1;
        if state.lock == Some(process) {
            state.lock = None;
        }
        let seq = state.commits.iter().map(|commit| commit.seq + 1).max().unwrap_or(0);
        state.set(process, Step::Serving(PrimaryState { epoch: state.epoch, seq }));
    }
}

impl Model for Host {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let process = Process { life: Life::Up, step: Step::Standby };
        vec![State {
            processes: vec![process; self.processes],
            epoch: 0,
            lock: None,
            commits: Vec::new(),
            acknowledged: Vec::new(),
            left: self.budget,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for process in (0..).take(self.processes) {
            if state.up(process) {
                self.own_actions(state, process, actions);
            }
            Self::faults(state, process, actions);
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        self.perform(&mut next, action);
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(ONE_WRITER, |_, state: &State| {
                let pairs = state.commits.iter().flat_map(|a| state.commits.iter().map(move |b| (a, b)));
                pairs.into_iter().all(|(a, b)| a.epoch != b.epoch || a.writer == b.writer)
            }),
            Property::always(DEPOSED, |_, state: &State| {
                state.commits.iter().all(|commit| commit.epoch == commit.store_epoch)
            }),
            Property::always(KEPT, |_, state: &State| {
                state.acknowledged.iter().all(|index| {
                    let after = &state.commits[usize::from(*index)..];
                    after[1..].iter().all(|later| later.seq != after[0].seq)
                })
            }),
            // This checks liveness as an invariant. The budget rules out endless runs, so a host that is never stuck
            // without a primary eventually has one.
            Property::always(SERVED, |model: &Host, state: &State| {
                let mut own = Vec::new();
                for process in (0..).take(model.processes).filter(|process| state.up(*process)) {
                    model.own_actions(state, process, &mut own);
                }
                let any_running = (0..).take(model.processes).any(|process| state.up(process));
                !own.is_empty() || !any_running || state.has_primary()
            }),
            Property::sometimes("a successor acknowledges a write", |_, state: &State| {
                let writer = |index: &u8| state.commits[usize::from(*index)].writer;
                state.acknowledged.iter().any(|index| writer(index) != writer(&state.acknowledged[0]))
            }),
            Property::sometimes("a primary wakes up fenced", |_, state: &State| {
                let opened = |step| matches!(step, Step::Opened(primary) if primary.epoch < state.epoch);
                state.processes.iter().any(|process| process.life == Life::Up && opened(process.step))
            }),
        ]
    }
}

const BUDGET: Budget = Budget { deaths: 1, stops: 2, restarts: 1, wrong_elections: 2, writes: 3 };

#[test]
fn two_processes_keep_the_fence() {
    holds("election, 2 processes", Host::new(Variant::Real, 2, Budget { deaths: 2, ..BUDGET }));
}

#[test]
fn three_processes_keep_the_fence() {
    holds("election, 3 processes", Host::new(Variant::Real, 3, Budget { wrong_elections: 1, writes: 2, ..BUDGET }));
}

#[test]
fn without_a_fence_a_deposed_primary_commits() {
    breaks("no fence", Host::new(Variant::NoFence, 2, BUDGET), DEPOSED, 9);
}

#[test]
fn without_a_fence_an_acknowledged_write_is_lost() {
    breaks("no fence", Host::new(Variant::NoFence, 2, BUDGET), KEPT, 13);
}

#[test]
fn a_fence_outside_the_transaction_lets_a_deposed_primary_commit() {
    breaks("fence outside the transaction", Host::new(Variant::FenceOutside, 2, BUDGET), DEPOSED, 9);
}

#[test]
fn a_fence_outside_the_transaction_loses_an_acknowledged_write() {
    breaks("fence outside the transaction", Host::new(Variant::FenceOutside, 2, BUDGET), KEPT, 13);
}

#[test]
fn an_epoch_taken_without_a_transaction_has_two_writers() {
    breaks("epoch taken without a transaction", Host::new(Variant::LooseEpoch, 2, BUDGET), ONE_WRITER, 12);
}

#[test]
fn sparing_a_stopped_lock_holder_leaves_no_primary() {
    breaks("stopped holder spared", Host::new(Variant::HolderSpared, 2, BUDGET), SERVED, 4);
}
