//! The order and pace in which processes are asked where to go: one after the other, as RFC 8305 does.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use crate::session::io::ConnId;
use gaggle_base::id::ProcessId;
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// Processes asked at once. The dead ones among them are waited for, and all of a host's may be dead.
const ASKED_MAX: usize = limits::HOST_PROCESSES_MAX;
/// Half of how long answers are waited for in the first round; it doubles.
const FIRST_PATIENCE: Duration = Duration::from_millis(250);
/// The pause after a round in which everybody failed; it doubles.
const ROUND_PAUSE: Duration = Duration::from_millis(100);
/// So often at most: one second and a half.
const ROUND_DOUBLINGS_MAX: u32 = 4;

/// Who is asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// All servers, in rounds, until one has answered.
    Everybody,
    /// Processes of hosts that the director calls down, once each.
    Down,
    /// Everybody else, once each: somebody may reach more hosts than the director does.
    Wider,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// A round is to begin.
    Fresh,
    Asking,
    /// Everybody has been asked.
    Waiting,
}

/// What a search wants done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Begin a round, with everybody in order.
    Begin,
    Ask(ProcessId),
    /// Give up on those asked in this round, and look again what is due.
    Renew,
    /// Nothing yet.
    Wait,
}

/// A search for a process that says where to go.
#[derive(Debug)]
pub(super) struct Search {
    scope: Scope,
    stage: Stage,
    queue: VecDeque<ProcessId>,
    asked: BTreeSet<ConnId>,
    next_at: Instant,
    rounds: u32,
}

impl Search {
    /// A search that begins at once. Attempts of an earlier one may still answer.
    pub(super) fn everybody(asked: BTreeSet<ConnId>) -> Self {
        let (stage, queue) = (Stage::Fresh, VecDeque::new());
        Self { scope: Scope::Everybody, stage, queue, asked, next_at: Instant::default(), rounds: 0 }
    }

    /// A search among these, once each.
    pub(super) fn once(scope: Scope, at: Instant, queue: VecDeque<ProcessId>) -> Self {
        Self { scope, stage: Stage::Asking, queue, asked: BTreeSet::new(), next_at: at, rounds: 0 }
    }

    pub(super) fn scope(&self) -> Scope {
        self.scope
    }

    pub(super) fn next_at(&self) -> Instant {
        self.next_at
    }

    pub(super) fn asks(&self, id: ConnId) -> bool {
        self.asked.contains(&id)
    }

    pub(super) fn into_asked(self) -> BTreeSet<ConnId> {
        self.asked
    }

    /// What is due.
    pub(super) fn step(&mut self, at: Instant) -> Step {
        if self.next_at > at {
            return Step::Wait;
        }
        match self.stage {
            Stage::Fresh => Step::Begin,
            Stage::Asking => self.next(at),
            Stage::Waiting => {
                self.asked.clear();
                self.stage = Stage::Fresh;
                Step::Renew
            }
        }
    }

    /// Begins a round.
    pub(super) fn begin(&mut self, at: Instant, queue: VecDeque<ProcessId>) {
        self.queue = queue;
        self.stage = Stage::Asking;
        self.rounds += 1;
        self.next_at = at;
    }

    /// Notes that a connection is asked, and when the next one is due. Returns whether it had not been asked yet.
    pub(super) fn note_asked(&mut self, id: ConnId, next_at: Instant) -> bool {
        self.next_at = next_at;
        self.asked.insert(id)
    }

    fn next(&mut self, at: Instant) -> Step {
        self.next_at = at + limits::DIRECTOR_STAGGER;
        if self.asked.len() >= ASKED_MAX && !self.queue.is_empty() {
            // A place is free once an attempt has failed, at the latest when its time is up.
            self.next_at = at + limits::CONNECT_TIMEOUT;
            return Step::Wait;
        }
        if let Some(process) = self.queue.pop_front() {
            return Step::Ask(process);
        }
        self.stage = Stage::Waiting;
        // A cluster that starts now is found soon; one behind a slow path gets its time in a later round.
        let patience = limits::CONNECT_TIMEOUT.min(FIRST_PATIENCE * self.factor());
        self.next_at = at + if self.asked.is_empty() { self.pause() } else { patience };
        Step::Wait
    }

    /// One of those asked is gone, or does not know: the next one need not wait.
    pub(super) fn on_failed(&mut self, at: Instant, id: ConnId) {
        if !self.asked.remove(&id) {
            return;
        }
        match self.stage {
            Stage::Fresh => {}
            Stage::Asking => self.next_at = at,
            Stage::Waiting if self.asked.is_empty() => self.next_at = self.next_at.min(at + self.pause()),
            Stage::Waiting => {}
        }
    }

    fn pause(&self) -> Duration {
        ROUND_PAUSE * self.factor()
    }

    fn factor(&self) -> u32 {
        1 << self.rounds.min(ROUND_DOUBLINGS_MAX)
    }
}
