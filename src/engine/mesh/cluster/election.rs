//! The bully election (Garcia-Molina 1982) for one [`Duty`]: accepting a host's writes (`Serve`), replicating its log
//! (`Relay`), or assigning clients to hosts (`Direct`).
//!
//! All candidates derive the same ranking from the topology. A candidate that finds the leader gone *campaigns*: it
//! sends `Election` to the live candidates that outrank it. They respond with `Alive`, and the candidate leaves the
//! duty to them. If there are none, or none responds in time, it wins and announces that with `Coordinator`.
//!
//! # States
//!
//! ```text
//! from       event                                           to
//! Listening  timeout, or Election from a lower rank          (campaign)
//! Following  the leader is gone or suspected                 (campaign)
//! Deferring  timeout                                         (campaign)
//! (campaign) a higher-ranked candidate is fit                Asking
//! (campaign) no higher-ranked candidate is fit               (win)
//! Asking     Alive                                           Deferring
//! Asking     timeout, or no higher rank is fit any more      (win)
//! (win)      the duty is Relay or Direct                     Leading
//! (win)      the duty is Serve                               Elected
//! Elected    the store grants the next epoch                 Leading
//! Elected    this process resigns                            Deferring
//! Leading    this process resigns or is fenced off           Deferring
//! any        another candidate's Coordinator is accepted     Following
//! ```
//!
//! # Differences from the published algorithm
//!
//! - A healthy leader keeps the duty when a higher-ranked process returns, which saves clients a second pause.
//! - So that rank still decides the first election, processes that start together listen longer for a higher-ranked sibling.
//! - The kernel reports which processes of a host are alive, so the next in rank usually wins without a round trip.
//! - Messages may be lost or late, so two processes may both believe that they lead. When one receives the other's
//!   claim, the newer epoch keeps `Serve`, and the higher rank keeps any other duty.
//! - A candidate campaigns against a leader that is merely suspected at most once per `DUTY_HOLD`, so that the duty
//!   does not bounce between slow processes.
//!
//! # Invariants
//!
//! - In `Leading`, `leader` is this process. The known epoch never decreases.
//! - A winner of `Serve` claims nothing until it has the epoch.
//!
//! Safety does not depend on there being one leader. The store rejects commits under an old epoch (guarantee P6), so a
//! false suspicion costs only a short pause. The caller supplies the health of the candidates, takes the epoch and
//! performs the duty.

use crate::mesh::io::{Output, Outputs};
use crate::wire::heartbeat::Duty;
use crate::wire::peer::PeerMessage;
use gaggle_base::id::{Epoch, ProcessId};
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// A candidate's availability, as this process sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Health {
    /// The candidate is alive and may hold the duty.
    Fit,
    /// The candidate is stopped or silent, and may recover.
    Suspect,
    /// The candidate is dead, has left, or is drained.
    Gone,
}

/// How a step of the election affects this process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// There is nothing to act on.
    Same,
    /// This process has won the duty.
    Won,
    /// This process has lost the duty to another.
    Lost,
    /// Another process has become the leader, or the same leader has taken a new epoch.
    Follow,
}

/// This candidate's state. The module documentation lists the transitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// The process has just started, and waits for an existing leader to announce itself.
    Listening { until: Instant },
    /// Another process leads, or this one is not fit to campaign.
    Following,
    /// The process has sent `Election` to higher-ranked candidates, and waits for `Alive`.
    Asking { until: Instant },
    /// The process has won `Serve` and is taking the epoch. It claims nothing yet, because it would have to reject the
    /// clients and drop the progress report that the relay sends to a new primary.
    Elected,
    /// The process expects another candidate to announce itself, and campaigns if none does.
    Deferring { until: Instant },
    /// This process has the duty.
    Leading,
}

/// One duty's election, as one candidate sees it.
#[derive(Debug)]
pub(crate) struct Election {
    duty: Duty,
    me: ProcessId,
    /// The candidates, highest rank first.
    order: Vec<ProcessId>,
    state: State,
    leader: Option<ProcessId>,
    epoch: Epoch,
    /// When this process last campaigned against a suspected leader, if that was within `DUTY_HOLD`.
    moved_at: Option<Instant>,
    /// The number of consecutive heartbeats in which the leader did not claim the duty.
    unclaimed: u32,
}

impl Election {
    /// Creates a candidate in the `Listening` state. `order` lists all candidates, highest rank first.
    pub(crate) fn new(duty: Duty, me: ProcessId, order: Vec<ProcessId>, now: Instant) -> Self {
        let state = State::Listening { until: now + limits::ELECTION_WAIT };
        Self { duty, me, order, state, leader: None, epoch: Epoch::ZERO, moved_at: None, unclaimed: 0 }
    }

    /// Moves the end of the `Listening` state, unless that is over.
    pub(crate) fn listen_until(&mut self, end: Instant) {
        if let State::Listening { until } = &mut self.state {
            *until = end;
        }
    }

    /// The process that holds the duty, if one is known.
    pub(crate) fn leader(&self) -> Option<ProcessId> {
        debug_assert!(self.state != State::Leading || self.leader == Some(self.me), "a leader names another one");
        debug_assert!(
            self.state != State::Elected || self.leader != Some(self.me),
            "a winner claims without the epoch"
        );
        self.leader
    }

    /// Whether this process holds the duty, or has won it and is taking the epoch.
    pub(crate) fn leads(&self) -> bool {
        matches!(self.state, State::Elected | State::Leading)
    }

    /// The newest known epoch. Only `Serve` has epochs.
    pub(crate) fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The candidates, highest rank first.
    pub(crate) fn order(&self) -> &[ProcessId] {
        &self.order
    }

    /// A process's position in the ranking: 0 is the highest rank, and `usize::MAX` means that it is no candidate.
    fn place(&self, process: ProcessId) -> usize {
        self.order.iter().position(|candidate| *candidate == process).unwrap_or(usize::MAX)
    }

    fn others(&self) -> impl Iterator<Item = ProcessId> + '_ {
        self.order.iter().copied().filter(|candidate| *candidate != self.me)
    }

    /// Checks the leader's health, and campaigns if the duty is vacant. Call this after every change and timeout.
    pub(crate) fn evaluate(
        &mut self,
        now: Instant,
        health: &dyn Fn(ProcessId) -> Health,
        out: &mut Outputs,
    ) -> Verdict {
        self.moved_at.take_if(|at| now >= *at + limits::DUTY_HOLD);

        // Keep a leader that is fit, or whose suspicion comes too soon after the last one.
        let mut cause = Cause::Vacancy;
        if let Some(leader) = self.leader.filter(|leader| *leader != self.me) {
            match health(leader) {
                Health::Fit => return Verdict::Same,
                Health::Suspect if self.moved_at.is_some() => return Verdict::Same,
                Health::Suspect => cause = Cause::Suspicion,
                Health::Gone => {}
            }
            self.leader = None;
            self.state = State::Following;
        }

        if self.leads() {
            return Verdict::Same;
        }
        if health(self.me) != Health::Fit {
            self.state = State::Following;
            return Verdict::Same;
        }

        // The duty is vacant, and this process could take it.
        match self.state {
            State::Listening { until } if now < until && !self.alone(health) => Verdict::Same,
            State::Asking { until } if now >= until => self.win(),
            State::Deferring { until } if now < until => Verdict::Same,
            State::Asking { .. } if !self.higher_ranked(health).is_empty() => Verdict::Same,
            State::Listening { .. }
            | State::Following
            | State::Asking { .. }
            | State::Deferring { .. }
            | State::Elected
            | State::Leading => self.campaign(now, health, cause, out),
        }
    }

    /// Whether this process ranks first and all other candidates are gone. It then need not listen for a leader.
    fn alone(&self, health: &dyn Fn(ProcessId) -> Health) -> bool {
        self.place(self.me) == 0 && self.others().all(|other| health(other) == Health::Gone)
    }

    /// The fit candidates that outrank this process.
    fn higher_ranked(&self, health: &dyn Fn(ProcessId) -> Health) -> Vec<ProcessId> {
        let place = self.place(self.me);
        self.order[..place.min(self.order.len())]
            .iter()
            .copied()
            .filter(|candidate| health(*candidate) == Health::Fit)
            .collect()
    }

    /// Sends `Election` to the fit candidates that outrank this process, or wins at once if there are none.
    fn campaign(
        &mut self,
        now: Instant,
        health: &dyn Fn(ProcessId) -> Health,
        cause: Cause,
        out: &mut Outputs,
    ) -> Verdict {
        if cause == Cause::Suspicion {
            self.moved_at = Some(now);
        }

        let higher_ranked = self.higher_ranked(health);
        if higher_ranked.is_empty() {
            return self.win();
        }

        let message = PeerMessage::Election { duty: self.duty };
        out.extend(higher_ranked.into_iter().map(|to| Output::Send { to, message: message.clone() }));
        self.state = State::Asking { until: now + limits::ELECTION_WAIT };
        Verdict::Same
    }

    fn win(&mut self) -> Verdict {
        (self.state, self.leader) = match self.duty {
            Duty::Serve => (State::Elected, None),
            Duty::Direct | Duty::Relay => (State::Leading, Some(self.me)),
        };
        Verdict::Won
    }

    /// Sends `Coordinator` to every other candidate.
    pub(crate) fn announce(&mut self, epoch: Epoch, out: &mut Outputs) {
        self.epoch = self.epoch.max(epoch);
        let message = self.claim();
        out.extend(self.others().map(|to| Output::Send { to, message: message.clone() }));
    }

    fn claim(&self) -> PeerMessage {
        PeerMessage::Coordinator { duty: self.duty, epoch: self.epoch }
    }

    /// If this process leads, repeats its claim to a candidate that has just connected.
    pub(crate) fn greet(&self, peer: ProcessId, out: &mut Outputs) {
        if self.state == State::Leading && self.order.contains(&peer) {
            out.push(Output::Send { to: peer, message: self.claim() });
        }
    }

    /// Handles `Election`. A leader repeats its claim. A fit candidate that outranks the sender responds with `Alive`
    /// and stops listening, so that it campaigns itself if it knows no leader.
    pub(crate) fn on_election(&mut self, now: Instant, from: ProcessId, own_health: Health, out: &mut Outputs) {
        if self.state == State::Leading {
            out.push(Output::Send { to: from, message: self.claim() });
        } else if own_health == Health::Fit && self.place(self.me) < self.place(from) {
            out.push(Output::Send { to: from, message: PeerMessage::Alive { duty: self.duty } });
            if matches!(self.state, State::Listening { .. }) {
                self.state = State::Listening { until: now };
            }
        }
    }

    /// Handles `Alive`: gives the higher-ranked sender time to take the duty.
    pub(crate) fn on_alive(&mut self, now: Instant, from: ProcessId) {
        if matches!(self.state, State::Asking { .. }) && self.place(from) < self.place(self.me) {
            self.state = State::Deferring { until: now + limits::ELECTION_WAIT };
        }
    }

    /// Handles `Coordinator`: follows the sender, unless its epoch is stale or this process has the stronger claim.
    pub(crate) fn on_coordinator(&mut self, from: ProcessId, epoch: Epoch, out: &mut Outputs) -> Verdict {
        if from == self.me || self.place(from) == usize::MAX {
            return Verdict::Same;
        }

        // Two processes claim the duty. If this one keeps it, the other must learn that.
        if self.leads() && !self.yields_to(from, epoch) {
            if self.state == State::Leading {
                out.push(Output::Send { to: from, message: self.claim() });
            }
            return Verdict::Same;
        }
        if self.duty == Duty::Serve && epoch < self.epoch {
            return Verdict::Same;
        }

        // The claim is accepted.
        let verdict = match (self.leads(), self.leader == Some(from)) {
            (true, _) => Verdict::Lost,
            // A primary keeps no state between epochs, so the same process counts as a new leader.
            (false, true) if self.duty == Duty::Serve && epoch > self.epoch => Verdict::Follow,
            (false, true) => Verdict::Same,
            (false, false) => Verdict::Follow,
        };
        self.epoch = self.epoch.max(epoch);
        self.leader = Some(from);
        self.state = State::Following;
        self.unclaimed = 0;
        verdict
    }

    /// Resolves a conflict between two leaders: the newer epoch keeps `Serve`, and the higher rank keeps other duties.
    fn yields_to(&self, from: ProcessId, epoch: Epoch) -> bool {
        match self.duty {
            Duty::Serve => epoch > self.epoch,
            Duty::Direct | Duty::Relay => self.place(from) < self.place(self.me),
        }
    }

    /// Handles another candidate's heartbeat. Heartbeats repeat claims, which makes up for lost announcements and
    /// reveals a leader that has resigned.
    pub(crate) fn on_heartbeat(&mut self, from: ProcessId, claims: Claims, epoch: Epoch, out: &mut Outputs) -> Verdict {
        match claims {
            Claims::Yes => self.on_coordinator(from, epoch, out),
            Claims::No if self.leader == Some(from) => {
                // A single heartbeat may be older than the announcement that overtook it, so wait for three in a row.
                self.unclaimed += 1;
                if self.unclaimed >= 3 {
                    self.leader = None;
                    self.unclaimed = 0;
                }
                Verdict::Same
            }
            Claims::No => Verdict::Same,
        }
    }

    /// Vacates the duty if `process`, which has died, restarted or been drained, was the leader.
    pub(crate) fn on_gone(&mut self, process: ProcessId) {
        if self.leader == Some(process) && process != self.me {
            self.leader = None;
            self.state = State::Following;
        }
    }

    /// Gives up the duty, for example after a drain or because the epoch `newest` has fenced off this process.
    pub(crate) fn resign(&mut self, now: Instant, newest: Epoch) {
        self.epoch = self.epoch.max(newest);
        if self.leads() {
            // Give the successor time to announce itself, and campaign again only if none does.
            self.leader = None;
            self.state = State::Deferring { until: now + limits::ELECTION_WAIT };
        }
    }

    /// Forgets a leader that is not yet known to be alive, and waits for it to repeat its claim before campaigning.
    pub(crate) fn defer(&mut self, now: Instant) {
        self.leader = None;
        self.state = State::Deferring { until: now + limits::ELECTION_WAIT };
    }

    /// Becomes the leader after taking the store's epoch, which overrides any claim received meanwhile.
    pub(crate) fn seize(&mut self) {
        self.state = State::Leading;
        self.leader = Some(self.me);
    }

    /// When `evaluate` is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        match self.state {
            State::Listening { until } | State::Asking { until } | State::Deferring { until } => Some(until),
            State::Following if self.leader.is_some() => self.moved_at.map(|at| at + limits::DUTY_HOLD),
            State::Following | State::Elected | State::Leading => None,
        }
    }
}

/// Why a candidate campaigns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// The duty is vacant.
    Vacancy,
    /// The leader is stopped or silent, and may recover.
    Suspicion,
}

/// Whether a heartbeat claims a duty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Claims {
    /// The heartbeat lists the duty.
    Yes,
    /// The heartbeat does not list the duty.
    No,
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn id(name: &str) -> ProcessId {
        name.parse().unwrap()
    }

    fn at(ms: u64) -> Instant {
        Instant::from_micros(ms * 1_000)
    }

    /// Builds a health function under which all unlisted candidates are fit.
    fn healths(known: &[(&str, Health)]) -> impl Fn(ProcessId) -> Health {
        let known: BTreeMap<ProcessId, Health> = known.iter().map(|(name, health)| (id(name), *health)).collect();
        move |process| known.get(&process).copied().unwrap_or(Health::Fit)
    }

    fn candidate(name: &str) -> Election {
        Election::new(Duty::Serve, id(name), vec![id("W5"), id("W6"), id("W7")], at(0))
    }

    /// Wins and takes the epoch.
    fn serve(election: &mut Election, epoch: u64, out: &mut Outputs) {
        assert_eq!(election.evaluate(at(10), &healths(&[("W5", Health::Gone)]), out), Verdict::Won);
        election.seize();
        election.announce(Epoch(epoch), out);
    }

    fn following(name: &str, leader: &str, epoch: u64) -> Election {
        let mut election = candidate(name);
        assert_eq!(election.on_coordinator(id(leader), Epoch(epoch), &mut Vec::new()), Verdict::Follow);
        election
    }

    #[test]
    fn the_highest_rank_wins_at_once_when_all_others_are_gone() {
        let mut out = Vec::new();
        let alone = healths(&[("W6", Health::Gone), ("W7", Health::Gone)]);
        assert_eq!(candidate("W5").evaluate(at(1), &alone, &mut out), Verdict::Won);
        assert_eq!(out, vec![]);
    }

    #[test]
    fn a_new_candidate_listens_before_it_campaigns() {
        let mut out = Vec::new();
        let mut election = candidate("W6");
        assert_eq!(election.evaluate(at(1), &healths(&[]), &mut out), Verdict::Same);
        assert_eq!(out, vec![]);
        assert_eq!(election.evaluate(at(300), &healths(&[]), &mut out), Verdict::Same);
        let message = PeerMessage::Election { duty: Duty::Serve };
        assert_eq!(out, vec![Output::Send { to: id("W5"), message }]);
    }

    #[test]
    fn the_next_in_rank_replaces_a_dead_leader_without_a_message() {
        let mut out = Vec::new();
        let mut election = following("W6", "W5", 4);
        assert_eq!(election.evaluate(at(10), &healths(&[("W5", Health::Gone)]), &mut out), Verdict::Won);
        assert_eq!(out, vec![]);
        let mut last = following("W7", "W5", 4);
        assert_eq!(last.evaluate(at(10), &healths(&[("W5", Health::Gone)]), &mut out), Verdict::Same);
        assert_eq!(out.len(), 1, "it asks W6, which is alive: {out:?}");
    }

    #[test]
    fn a_higher_rank_does_not_depose_a_healthy_leader() {
        let mut out = Vec::new();
        let mut election = following("W5", "W6", 2);
        for ms in [10, 500, 5_000] {
            assert_eq!(election.evaluate(at(ms), &healths(&[]), &mut out), Verdict::Same);
        }
        assert_eq!((out, election.leader()), (vec![], Some(id("W6"))));
    }

    #[test]
    fn suspicion_moves_the_duty_at_most_once_per_hold_period() {
        let mut out = Vec::new();
        let suspect = healths(&[("W5", Health::Suspect)]);
        let mut election = following("W6", "W5", 1);
        assert_eq!(election.evaluate(at(10), &suspect, &mut out), Verdict::Won);
        election.seize();
        election.announce(Epoch(2), &mut out);
        assert_eq!(election.on_coordinator(id("W5"), Epoch(3), &mut out), Verdict::Lost);
        assert_eq!(election.evaluate(at(1_000), &suspect, &mut out), Verdict::Same, "held");
        assert_eq!(election.poll_timeout(), Some(at(2_010)));
        assert_eq!(election.evaluate(at(2_010), &suspect, &mut out), Verdict::Won);
    }

    #[test]
    fn the_newer_epoch_keeps_the_duty_and_repeats_its_claim() {
        let mut out = Vec::new();
        let mut election = following("W6", "W5", 4);
        serve(&mut election, 5, &mut out);
        out.clear();
        assert_eq!(election.on_coordinator(id("W5"), Epoch(4), &mut out), Verdict::Same);
        let message = PeerMessage::Coordinator { duty: Duty::Serve, epoch: Epoch(5) };
        assert_eq!(out, vec![Output::Send { to: id("W5"), message }]);
        assert_eq!(election.on_coordinator(id("W7"), Epoch(6), &mut out), Verdict::Lost);
    }

    #[test]
    fn a_winner_claims_nothing_before_it_has_the_epoch() {
        let mut out = Vec::new();
        let mut election = following("W6", "W5", 4);
        let dead = healths(&[("W5", Health::Gone)]);
        assert_eq!(election.evaluate(at(10), &dead, &mut out), Verdict::Won);
        election.greet(id("W7"), &mut out);
        assert_eq!((election.leader(), &out), (None, &vec![]));
        election.on_election(at(11), id("W7"), Health::Fit, &mut out);
        assert_eq!(out, vec![Output::Send { to: id("W7"), message: PeerMessage::Alive { duty: Duty::Serve } }]);
        assert_eq!(
            election.on_coordinator(id("W5"), Epoch(4), &mut out),
            Verdict::Same,
            "a stale claim does not delay the winner"
        );
        assert_eq!(election.evaluate(at(12), &dead, &mut out), Verdict::Same);
        election.seize();
        assert_eq!((election.leader(), out.len()), (Some(id("W6")), 1));
    }

    #[test]
    fn a_new_epoch_of_the_same_process_counts_as_a_new_leader() {
        let mut election = following("W7", "W5", 1);
        let mut receive = |epoch| election.on_coordinator(id("W5"), Epoch(epoch), &mut Vec::new());
        assert_eq!([receive(1), receive(2), receive(2)], [Verdict::Same, Verdict::Follow, Verdict::Same]);
    }

    #[test]
    fn a_candidate_defers_to_a_higher_rank_until_that_falls_silent() {
        let mut out = Vec::new();
        let mut election = following("W7", "W5", 1);
        let dead = healths(&[("W5", Health::Gone)]);
        election.evaluate(at(10), &dead, &mut out);
        election.on_alive(at(20), id("W6"));
        assert_eq!(election.evaluate(at(319), &dead, &mut out), Verdict::Same);
        assert_eq!(election.evaluate(at(320), &dead, &mut out), Verdict::Same, "asks once more");
        assert_eq!(election.evaluate(at(620), &dead, &mut out), Verdict::Won, "and then takes over");
    }

    #[test]
    fn a_leader_is_forgotten_after_three_heartbeats_without_its_claim() {
        let mut out = Vec::new();
        let mut election = following("W6", "W5", 1);
        for _ in 0..3 {
            assert_eq!(election.leader(), Some(id("W5")));
            election.on_heartbeat(id("W5"), Claims::No, Epoch(1), &mut out);
        }
        assert_eq!(election.leader(), None);
    }
}
