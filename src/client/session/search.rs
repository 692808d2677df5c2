//! The timing of a search for a director.
//!
//! Processes are asked in order, with a short delay between attempts, while earlier attempts keep running. A failure
//! starts the next attempt at once. These are the staggered attempts of Happy Eyeballs (RFC 8305), applied to processes
//! instead of addresses.
//!
//! A round goes from `Fresh` to `Asking`, and to `Waiting` when its queue is empty. After a timeout that grows with
//! each round, its attempts are abandoned and it is `Fresh` again. The owner drops the search once it has an
//! assignment.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use crate::session::io::ConnId;
use gaggle_base::id::ProcessId;
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// The most concurrent attempts. One at a dead process lasts until its timeout, and all processes of a host may be
/// dead.
const ASKED_MAX: usize = limits::HOST_PROCESSES_MAX;
/// The base of the wait for responses at the end of a round. It is doubled for each round, including the first.
const FIRST_PATIENCE: Duration = Duration::from_millis(250);
/// The base of the pause after a round in which all attempts failed. It is doubled in the same way.
const ROUND_PAUSE: Duration = Duration::from_millis(100);
/// The most doublings, which limits the pause to 1.6 s.
const ROUND_DOUBLINGS_MAX: u32 = 4;

/// Which processes a search asks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// All servers, in rounds, until one has answered.
    Everybody,
    /// The processes of the hosts that the director reports as down, once each.
    Down,
    /// All processes but the director, once each, in case one of them reaches more hosts.
    Wider,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// A round is to begin.
    Fresh,
    Asking,
    /// All processes of the round have been asked.
    Waiting,
}

/// What the owner of a search must do next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Call [`Search::begin`] with the processes to ask.
    Begin,
    Ask(ProcessId),
    /// Abandon this round's attempts, and poll again.
    Renew,
    /// Wait until [`Search::next_at`].
    Wait,
}

/// A search for a process that returns an assignment.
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
    /// A search among all servers that starts at once. It takes over the attempts in `asked` from an earlier search.
    pub(super) fn everybody(asked: BTreeSet<ConnId>) -> Self {
        let stage = Stage::Fresh;
        let queue = VecDeque::new();
        Self { scope: Scope::Everybody, stage, queue, asked, next_at: Instant::default(), rounds: 0 }
    }

    /// A search that asks each process in `queue` once.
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

    /// Returns the next step that is due.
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
            // A slot becomes free when an attempt fails, at the latest at its timeout.
            self.next_at = at + limits::CONNECT_TIMEOUT;
            return Step::Wait;
        }
        if let Some(process) = self.queue.pop_front() {
            return Step::Ask(process);
        }
        self.stage = Stage::Waiting;
        // Short early rounds find a starting cluster soon. Longer later rounds allow for a slow network.
        let patience = limits::CONNECT_TIMEOUT.min(FIRST_PATIENCE * self.factor());
        self.next_at = at + if self.asked.is_empty() { self.pause() } else { patience };
        Step::Wait
    }

    /// Records a failed attempt, so that the next one starts without waiting.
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
