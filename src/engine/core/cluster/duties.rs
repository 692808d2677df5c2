//! Who holds which duty: this process's elections, and when a claim of another process is heeded.

use crate::core::cluster::election::{Claims, Election, Health, Verdict};
use crate::core::cluster::membership::{self, Membership};
use crate::core::io::Outputs;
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
    /// None in a process that may not direct.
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

    /// Who has a duty, as far as its election tells.
    pub(crate) fn leader(&self, duty: Duty) -> Option<ProcessId> {
        self.election(duty).and_then(Election::leader)
    }

    /// Whether this process has a duty, or has won it and takes the epoch.
    pub(crate) fn leads(&self, duty: Duty) -> bool {
        self.election(duty).is_some_and(Election::leads)
    }

    /// The newest epoch heard of.
    pub(crate) fn epoch(&self) -> Epoch {
        self.serve.epoch()
    }

    /// Looks at who lives, and stands for a duty that is free.
    pub(crate) fn evaluate(&mut self, now: Instant, duty: Duty, members: &Membership, out: &mut Outputs) -> Verdict {
        let last_resort = self.is_last_resort(now, duty, members);
        let drained = members.is_drained(self.me) && !last_resort;
        let Some(election) = self.election_mut(duty) else { return Verdict::Same };
        // A drained primary serves until its successor has the epoch: its clients see a pause of one commit.
        if drained && duty != Duty::Serve && election.leads() {
            election.resign(now, Epoch::ZERO);
            return Verdict::Lost;
        }
        let health = |process| if last_resort { members.ability(now, process) } else { members.health(now, process) };
        election.evaluate(now, &health, out)
    }

    /// Whether this process was drained, and so was everybody else who could have the duty: then they take it again, which is
    /// better than nobody. A master of another host that lives counts as not drained, because its word could not be kept up
    /// to date over its starts. A client that finds nobody to direct it may ask any process.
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

    /// Whether to act on a claim. That of a sibling which is not known to live yet, or is drained, is ignored: else its follower would
    /// find it gone, claim the duty, and be answered with a claim, without end. It claims again once it is up. A primary always listens:
    /// there the newer epoch decides.
    fn heeds(&self, now: Instant, from: ProcessId, duty: Duty, members: &Membership) -> bool {
        let gone = members.is_down(from)
            || (from != self.me && members.is_drained(from) && !self.is_last_resort(now, duty, members));
        !gone || (duty == Duty::Serve && self.serve.leads())
    }

    /// Another process stands for a duty.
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

    /// A better placed process lives.
    pub(crate) fn on_alive(&mut self, now: Instant, from: ProcessId, duty: Duty) {
        if let Some(election) = self.election_mut(duty) {
            election.on_alive(now, from);
        }
    }

    /// Another process says that it has a duty.
    pub(crate) fn on_coordinator(
        &mut self,
        now: Instant,
        from: ProcessId,
        (duty, epoch): (Duty, Epoch),
        members: &Membership,
        out: &mut Outputs,
    ) -> Verdict {
        let heeds = self.heeds(now, from, duty, members);
        let election = self.election_mut(duty).filter(|_| heeds);
        let verdict = election.map_or(Verdict::Same, |election| election.on_coordinator(from, epoch, out));
        self.follow(now, duty, verdict, members)
    }

    /// A heartbeat names the duties that its sender has. This heals lost claims.
    pub(crate) fn on_heartbeat(
        &mut self,
        now: Instant,
        from: ProcessId,
        (duty, heartbeat): (Duty, &Heartbeat),
        members: &Membership,
        out: &mut Outputs,
    ) -> Verdict {
        let claims = if heartbeat.duties.contains(&duty) { Claims::Yes } else { Claims::No };
        let epoch = if duty == Duty::Serve { heartbeat.epoch } else { Epoch::ZERO };
        let heeds = self.heeds(now, from, duty, members);
        let election = self.election_mut(duty).filter(|_| heeds);
        let verdict = election.map_or(Verdict::Same, |election| election.on_heartbeat(from, claims, epoch, out));
        self.follow(now, duty, verdict, members)
    }

    /// A primary that is deposed by a process that the kernel does not show yet waits for that, instead of taking the duty
    /// back at once.
    fn follow(&mut self, now: Instant, duty: Duty, verdict: Verdict, members: &Membership) -> Verdict {
        let unseen = self.serve.leader().is_some_and(|leader| members.is_down(leader));
        if duty == Duty::Serve && matches!(verdict, Verdict::Lost | Verdict::Follow) && unseen {
            self.serve.defer(now);
        }
        verdict
    }

    /// This process has a duty now: tells the other candidates.
    pub(crate) fn announce(&mut self, duty: Duty, out: &mut Outputs) {
        if let Some(election) = self.election_mut(duty) {
            election.announce(Epoch::ZERO, out);
        }
    }

    /// This process holds the newest epoch, whoever announced itself meanwhile.
    pub(crate) fn on_epoch_taken(&mut self, epoch: Epoch, out: &mut Outputs) {
        self.serve.seize();
        self.serve.announce(epoch, out);
    }

    /// This process does not get, or loses, the epoch.
    pub(crate) fn on_epoch_lost(&mut self, now: Instant, newest: Epoch) {
        self.serve.resign(now, newest);
    }

    /// What this process says to one that has just connected.
    pub(crate) fn greet(&self, peer: ProcessId, out: &mut Outputs) {
        self.elections().for_each(|election| election.greet(peer, out));
    }

    /// A process ended or gives up its duties: they are free.
    pub(crate) fn on_gone(&mut self, process: ProcessId) {
        for duty in Self::ALL {
            if let Some(election) = self.election_mut(duty) {
                election.on_gone(process);
            }
        }
    }

    /// When something is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.elections().filter_map(Election::poll_timeout).min()
    }
}
