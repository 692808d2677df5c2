//! Runs this process's elections, one for each duty.
//!
//! - `Serve` makes a process the primary, and `Relay` makes it send the log to other hosts. Each host elects both among
//!   its own processes.
//! - `Direct` makes a process assign clients to primaries. The masters of all hosts compete for it. If the cluster has
//!   no masters, each host elects its own director.
//!
//! [`Election`] is the algorithm. This module adds the rules that depend on [`Membership`]: a drained process takes a
//! duty only as a last resort, and claims from processes that count as gone are ignored.

use crate::mesh::cluster::election::{Claims, Election, Health, Verdict};
use crate::mesh::cluster::membership::{self, Membership};
use crate::mesh::io::Outputs;
use crate::wire::heartbeat::{Duty, Heartbeat};
use gaggle_base::id::{Epoch, HostId, ProcessId};
use gaggle_base::time::Instant;
use gaggle_base::topology::Topology;

/// This process's part in the elections of all duties.
#[derive(Debug)]
pub(crate) struct Duties {
    me: ProcessId,
    serve: Election,
    relay: Election,
    /// `None` if this process is not a candidate for director.
    direct: Option<Election>,
}

impl Duties {
    /// All duties, in the order in which they are decided.
    pub(crate) const ALL: [Duty; 3] = [Duty::Serve, Duty::Relay, Duty::Direct];

    pub(crate) fn new(topology: &Topology, me: ProcessId, host: HostId, now: Instant) -> Self {
        let direct = membership::direct_order(topology, host);
        Self {
            me,
            serve: Election::new(Duty::Serve, me, membership::serve_order(topology, host), now),
            relay: Election::new(Duty::Relay, me, membership::relay_order(topology, host), now),
            direct: direct.contains(&me).then(|| Election::new(Duty::Direct, me, direct, now)),
        }
    }

    fn election(&self, duty: Duty) -> Option<&Election> {
        match duty {
            Duty::Serve => Some(&self.serve),
            Duty::Relay => Some(&self.relay),
            Duty::Direct => self.direct.as_ref(),
        }
    }

    fn election_mut(&mut self, duty: Duty) -> Option<&mut Election> {
        match duty {
            Duty::Serve => Some(&mut self.serve),
            Duty::Relay => Some(&mut self.relay),
            Duty::Direct => self.direct.as_mut(),
        }
    }

    fn elections(&self) -> impl Iterator<Item = &Election> {
        [&self.serve, &self.relay].into_iter().chain(&self.direct)
    }

    /// The process that holds a duty, as far as this one knows.
    pub(crate) fn leader(&self, duty: Duty) -> Option<ProcessId> {
        self.election(duty).and_then(Election::leader)
    }

    /// Whether this process holds a duty, or has won `Serve` and is still taking the epoch.
    pub(crate) fn leads(&self, duty: Duty) -> bool {
        self.election(duty).is_some_and(Election::leads)
    }

    /// The newest known epoch of this host.
    pub(crate) fn epoch(&self) -> Epoch {
        self.serve.epoch()
    }

    /// Until a deadline, leaves each duty that has had no leader yet to the siblings that outrank this process.
    pub(crate) fn await_siblings(&mut self, until: Instant, members: &Membership) {
        for election in [&mut self.serve, &mut self.relay].into_iter().chain(&mut self.direct) {
            let mut higher_ranked = election.order().iter().take_while(|process| **process != self.me);
            if higher_ranked.any(|process| members.is_sibling(*process)) {
                election.listen_until(until);
            }
        }
    }

    /// Checks the health of a duty's leader, and campaigns if the duty is vacant.
    pub(crate) fn evaluate(&mut self, now: Instant, duty: Duty, members: &Membership, out: &mut Outputs) -> Verdict {
        let last_resort = self.is_last_resort(now, duty, members);
        let drained = members.is_drained(self.me) && !last_resort;
        let Some(election) = self.election_mut(duty) else { return Verdict::Same };

        // A drained process resigns at once, except as the primary. That serves until its successor has taken the
        // epoch, so that clients pause for only one commit.
        if drained && duty != Duty::Serve && election.leads() {
            election.resign(now, Epoch::ZERO);
            return Verdict::Lost;
        }

        let health = |process| if last_resort { members.liveness(now, process) } else { members.health(now, process) };
        election.evaluate(now, &health, out)
    }

    /// Whether this process is drained, but no other candidate is available. It then competes anyway, because a drained
    /// leader is better than none.
    ///
    /// A live master on another host always counts as available, because its drain cannot be tracked across its
    /// restarts. If that leaves no director, clients can still ask any process.
    fn is_last_resort(&self, now: Instant, duty: Duty, members: &Membership) -> bool {
        if !members.is_drained(self.me) || members.is_leaving() {
            return false;
        }
        match (duty, &self.direct) {
            (Duty::Direct, Some(direct)) => {
                let mut others = direct.order().iter().filter(|process| **process != self.me);
                !others.any(|process| members.health(now, *process) == Health::Fit)
            }
            (Duty::Direct, None) | (Duty::Serve | Duty::Relay, _) => !members.has_successor(now),
        }
    }

    /// Whether to act on another process's claim to a duty.
    ///
    /// Claims from a sibling that is drained, or that the kernel has not reported yet, are ignored. Otherwise this
    /// process would follow it, find it gone, claim the duty and receive its claim again, in an endless loop. The
    /// sibling's heartbeats repeat the claim, so it is accepted later. A primary considers every claim to `Serve`,
    /// because the epochs decide between them.
    fn accepts_claim(&self, now: Instant, from: ProcessId, duty: Duty, members: &Membership) -> bool {
        let gone = members.is_down(from)
            || (from != self.me && members.is_drained(from) && !self.is_last_resort(now, duty, members));
        !gone || (duty == Duty::Serve && self.serve.leads())
    }

    /// Handles `Election`: another process is campaigning for a duty.
    pub(crate) fn on_election(
        &mut self,
        now: Instant,
        from: ProcessId,
        duty: Duty,
        members: &Membership,
        out: &mut Outputs,
    ) {
        let health = members.health(now, self.me);
        if let Some(election) = self.election_mut(duty) {
            election.on_election(now, from, health, out);
        }
    }

    /// Handles `Alive`: a higher-ranked candidate has responded to this process's campaign.
    pub(crate) fn on_alive(&mut self, now: Instant, from: ProcessId, duty: Duty) {
        if let Some(election) = self.election_mut(duty) {
            election.on_alive(now, from);
        }
    }

    /// Handles `Coordinator`: another process claims a duty.
    pub(crate) fn on_coordinator(
        &mut self,
        now: Instant,
        from: ProcessId,
        duty: Duty,
        epoch: Epoch,
        members: &Membership,
        out: &mut Outputs,
    ) -> Verdict {
        if !self.accepts_claim(now, from, duty, members) {
            return Verdict::Same;
        }
        let Some(election) = self.election_mut(duty) else { return Verdict::Same };

        let verdict = election.on_coordinator(from, epoch, out);
        self.await_unseen_primary(now, duty, verdict, members)
    }

    /// Handles the duties that a heartbeat lists, which makes up for lost `Coordinator` messages.
    pub(crate) fn on_heartbeat(
        &mut self,
        now: Instant,
        from: ProcessId,
        duty: Duty,
        heartbeat: &Heartbeat,
        members: &Membership,
        out: &mut Outputs,
    ) -> Verdict {
        if !self.accepts_claim(now, from, duty, members) {
            return Verdict::Same;
        }
        let Some(election) = self.election_mut(duty) else { return Verdict::Same };

        let claims = if heartbeat.duties.contains(&duty) { Claims::Yes } else { Claims::No };
        let epoch = if duty == Duty::Serve { heartbeat.epoch } else { Epoch::ZERO };
        let verdict = election.on_heartbeat(from, claims, epoch, out);
        self.await_unseen_primary(now, duty, verdict, members)
    }

    /// If the kernel has not reported the new primary yet, waits for that instead of taking the duty back at once.
    /// Returns `verdict` unchanged.
    fn await_unseen_primary(&mut self, now: Instant, duty: Duty, verdict: Verdict, members: &Membership) -> Verdict {
        let unseen = self.serve.leader().is_some_and(|leader| members.is_down(leader));
        if duty == Duty::Serve && matches!(verdict, Verdict::Lost | Verdict::Follow) && unseen {
            self.serve.defer(now);
        }
        verdict
    }

    /// Announces to the other candidates that this process has won `Relay` or `Direct`.
    pub(crate) fn announce(&mut self, duty: Duty, out: &mut Outputs) {
        if let Some(election) = self.election_mut(duty) {
            election.announce(Epoch::ZERO, out);
        }
    }

    /// Announces this process as the primary. The epoch that it has just taken overrides claims received meanwhile.
    pub(crate) fn on_epoch_taken(&mut self, epoch: Epoch, out: &mut Outputs) {
        self.serve.seize();
        self.serve.announce(epoch, out);
    }

    /// Gives up `Serve`, because this process could not take the epoch or has been fenced off.
    pub(crate) fn on_epoch_lost(&mut self, now: Instant, newest: Epoch) {
        self.serve.resign(now, newest);
    }

    /// Repeats this process's claims to a peer that has just connected.
    pub(crate) fn greet(&self, peer: ProcessId, out: &mut Outputs) {
        self.elections().for_each(|election| election.greet(peer, out));
    }

    /// Vacates the duties of a process that has ended or is giving them up.
    pub(crate) fn on_gone(&mut self, process: ProcessId) {
        for duty in Self::ALL {
            if let Some(election) = self.election_mut(duty) {
                election.on_gone(process);
            }
        }
    }

    /// The earliest timeout of any election.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.elections().filter_map(Election::poll_timeout).min()
    }
}
