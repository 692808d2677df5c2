//! Decides which gateway runs `[failover] command`. Nothing here does I/O.
//!
//! The provider routes the address to whoever asked last, so two machines never hold it, and a wrong decision only costs a
//! move. Gateways publish a [`Bid`]. The highest claim wins, and its owner repeats the command whenever a rival may have
//! run it. A host without a majority may be the last survivor, so it claims too, but later and with the lowest number.
//! A new host is no survivor: the others ignore it until they have restarted, so their silence means nothing to it.
//!
//! `tests/outage/provider.py` runs this against a mock provider.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use gaggle_base::id::ProcessId;
use gaggle_base::time::Instant;

/// How long a new process waits for the others' bids.
const START_WAIT: Duration = Duration::from_secs(3);
/// How long a new host takes nothing once it reaches another. That outlasts the restarts that its joining causes.
const JOIN_WAIT: Duration = Duration::from_secs(30);
/// How long the address must lack a holder before a majority takes it. That outlasts the election of a relay.
const VACANCY_WAIT: Duration = Duration::from_millis(700);
/// The same for a minority, and for taking it from a holder that is less fit.
const DOUBT_WAIT: Duration = Duration::from_secs(3);
/// How long the address is left to a holder that restarts. Its socket stays open, while a move resets connections.
const RESTART_WAIT: Duration = Duration::from_secs(10);
/// How often the holder repeats the command, and how soon after it has met a rival.
const CONFIRM_PAUSE: Duration = Duration::from_secs(60);
const RIVAL_PAUSE: Duration = Duration::from_secs(2);
/// Without a majority it repeats it rarely, because the sides of a partition then take turns. But the other side may have
/// taken the address and died.
const MINORITY_CONFIRM_PAUSE: Duration = Duration::from_secs(300);
/// The pause after a failure, in which another gateway may try. It doubles up to [`CONFIRM_PAUSE`].
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// The claim of a host that reaches no majority.
const MINORITY_CLAIM: u64 = 1;

/// What a gateway publishes. Zero means none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Bid {
    /// How fit it is to hold the address.
    pub(super) priority: u64,
    /// The number under which it holds or takes the address.
    pub(super) claim: u64,
    /// The highest claim that it receives from other gateways, repeated for those that are cut off from the holder.
    pub(super) seen: u64,
}

/// What a gateway knows in one round.
#[derive(Debug, Default)]
pub(super) struct View {
    /// Its own fitness.
    pub(super) priority: u64,
    /// The hosts that it reaches, including its own.
    pub(super) hosts_up: usize,
    pub(super) has_majority: bool,
    /// The other gateways whose bids it receives.
    pub(super) peers: BTreeMap<ProcessId, Bid>,
    /// Those that are about to restart.
    pub(super) restarting: Vec<ProcessId>,
}

/// One gateway's part in the decision.
#[derive(Debug)]
pub(super) struct Claims {
    me: ProcessId,
    bid: Bid,
    /// The highest claim ever heard of.
    highest: u64,
    /// Whether the command has succeeded under the current claim.
    is_holder: bool,
    /// Since when the address has needed another holder.
    needed_since: Option<Instant>,
    /// It takes nothing before these times: after its start or a failure, and while the holder restarts.
    paused_until: Instant,
    reserved_until: Instant,
    /// While its host is new, the last time at which it reached no other.
    joining: Option<Instant>,
    /// When the command must run again.
    due: Option<Instant>,
    last_run: Instant,
    retry_pause: Duration,
    peer_count: usize,
}

impl Claims {
    pub(super) fn new(me: ProcessId, now: Instant) -> Self {
        Self {
            me,
            bid: Bid::default(),
            highest: MINORITY_CLAIM,
            is_holder: false,
            needed_since: None,
            paused_until: now + START_WAIT,
            reserved_until: now,
            joining: None,
            due: None,
            last_run: now,
            retry_pause: RETRY_PAUSE,
            peer_count: 0,
        }
    }

    /// Makes it the gateway of a new host, which takes nothing until it knows whether the address has a holder.
    pub(super) fn joining(self) -> Self {
        Self { joining: Some(self.last_run), ..self }
    }

    pub(super) fn is_joining(&self) -> bool {
        self.joining.is_some()
    }

    pub(super) fn bid(&self) -> Bid {
        self.bid
    }

    pub(super) fn is_holder(&self) -> bool {
        self.is_holder
    }

    /// Takes one round's view. If the claim is gone afterwards, a running command must be stopped.
    pub(super) fn handle_view(&mut self, now: Instant, view: &View) {
        let rivals = view.peers.iter().filter(|(_, bid)| bid.claim > 0);
        let rival = rivals.map(|(id, bid)| (*id, *bid)).max_by_key(|(id, bid)| (bid.claim, Reverse(*id)));
        let hearsay = view.peers.values().map(|bid| bid.seen).max().unwrap_or(0);
        self.bid.seen = rival.map_or(0, |(_, bid)| bid.claim);
        self.highest = self.highest.max(self.bid.seen).max(hearsay);
        if let Some((id, _)) = rival {
            self.reserved_until = if view.restarting.contains(&id) { now + RESTART_WAIT } else { now };
        }
        let is_outbid = rival.is_some_and(|(id, bid)| (bid.claim, Reverse(id)) > (self.bid.claim, Reverse(self.me)));
        if is_outbid || hearsay > self.bid.claim {
            self.release();
        }
        let alone_at = self.joining.map(|before| if view.hosts_up > 1 { before } else { now });
        self.joining = alone_at.filter(|at| now.since(*at) < JOIN_WAIT);
        if let Some(at) = self.joining.take_if(|_| rival.is_some() || hearsay > 0) {
            // The holder's restart may be still to come, and a host that had no peers does not announce it.
            self.paused_until = at + JOIN_WAIT;
        }
        let is_paused = self.bid.claim == 0 && (self.is_joining() || now < self.paused_until.max(self.reserved_until));
        self.bid.priority = if is_paused { 0 } else { view.priority };
        // A gateway that returns may have taken the address, and dropped its claim before that was seen.
        let has_new_peer = std::mem::replace(&mut self.peer_count, view.peers.len()) < view.peers.len();
        let confirm_pause = if view.has_majority { CONFIRM_PAUSE } else { MINORITY_CONFIRM_PAUSE };
        if self.bid.claim == 0 {
            self.consider(now, view, rival.map(|(_, bid)| bid), hearsay);
        } else if rival.is_some() || has_new_peer {
            self.due.get_or_insert(now + RIVAL_PAUSE);
        } else if view.has_majority && self.bid.claim == MINORITY_CLAIM {
            self.claim(now, view);
        } else if self.is_holder && now.since(self.last_run) >= confirm_pause {
            self.due.get_or_insert(now);
        }
    }

    /// Claims the address if it has needed a holder for long enough, and no fitter gateway offers to take it.
    fn consider(&mut self, now: Instant, view: &View, holder: Option<Bid>, hearsay: u64) {
        let is_needed = holder.map_or(hearsay == 0, |holder| view.has_majority && holder.priority < view.priority);
        self.needed_since = self.needed_since.or(Some(now)).filter(|_| is_needed);
        let wait = if holder.is_none() && view.has_majority { VACANCY_WAIT } else { DOUBT_WAIT };
        let own = (self.bid.priority, Reverse(self.me));
        let is_best = own.0 > 0 && view.peers.iter().all(|(id, bid)| (bid.priority, Reverse(*id)) < own);
        if is_best && self.needed_since.is_some_and(|since| now.since(since) >= wait) {
            self.claim(now, view);
        }
    }

    fn claim(&mut self, now: Instant, view: &View) {
        self.bid.claim = if view.has_majority { self.highest.saturating_add(1) } else { MINORITY_CLAIM };
        self.highest = self.highest.max(self.bid.claim);
        self.due = Some(now);
        self.needed_since = None;
    }

    fn release(&mut self) {
        self.bid.claim = 0;
        self.is_holder = false;
        self.due = None;
    }

    /// Whether to start the command now. Call it only while none runs.
    pub(super) fn poll_run(&mut self, now: Instant) -> bool {
        let is_due = self.due.take_if(|due| now >= *due).is_some();
        if is_due {
            self.last_run = now;
        }
        is_due
    }

    pub(super) fn handle_success(&mut self) {
        self.is_holder = true;
        self.retry_pause = RETRY_PAUSE;
    }

    /// A holder keeps its claim, because an outage of the provider's API does not move the address.
    pub(super) fn handle_failure(&mut self, now: Instant) {
        self.paused_until = now + self.retry_pause;
        self.retry_pause = (self.retry_pause * 2).min(CONFIRM_PAUSE);
        if self.is_holder {
            self.due = Some(self.paused_until);
        } else {
            self.release();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three gateways and a provider. The first holds the address.
    #[derive(Default)]
    struct World {
        now: Instant,
        all: Vec<Claims>,
        cut: Vec<[usize; 2]>,
        failing: Vec<usize>,
        unready: Vec<usize>,
        restarting: Vec<ProcessId>,
        routed_to: Option<usize>,
    }

    impl World {
        fn new() -> Self {
            let start = |(id, second): (&str, u64)| {
                Claims::new(id.parse().unwrap(), Instant::default() + Duration::from_secs(second))
            };
            let all = [("A", 0), ("B", 1), ("C", 1)].map(start).into();
            let mut world = Self { all, ..Self::default() };
            assert_eq!(world.run(10), [0]);
            world
        }

        /// Returns each move of the address.
        fn run(&mut self, seconds: usize) -> Vec<usize> {
            let mut moves = Vec::new();
            for me in (0..3).cycle().take(seconds * 10) {
                self.now = self.now + Duration::from_millis(100);
                let heard =
                    (0..3).filter(|other| *other != me && !self.cut.contains(&[me.min(*other), me.max(*other)]));
                let peers: BTreeMap<_, _> = heard.map(|other| (self.all[other].me, self.all[other].bid)).collect();
                let priority = 2 - u64::from(self.unready.contains(&me));
                let own = &mut self.all[me];
                let view = View {
                    priority,
                    hosts_up: peers.len() + 1,
                    has_majority: !peers.is_empty(),
                    peers,
                    restarting: self.restarting.clone(),
                };
                own.handle_view(self.now, &view);
                match (own.poll_run(self.now), self.failing.contains(&me)) {
                    (false, _) => {}
                    (true, true) => own.handle_failure(self.now),
                    (true, false) => {
                        own.handle_success();
                        moves.extend((self.routed_to.replace(me) != Some(me)).then_some(me));
                    }
                }
            }
            moves
        }

        fn assert_settled(&mut self) {
            (self.cut, self.failing) = Default::default();
            assert!(self.run(200).is_empty());
            assert!((0..3).filter(|one| self.all[*one].is_holder()).eq(self.routed_to));
        }
    }

    #[test]
    fn the_address_moves_to_each_survivor_and_not_back() {
        let mut world = World::new();
        world.cut = vec![[0, 1], [0, 2]];
        world.failing = vec![0];
        assert_eq!(world.run(2), [1]);
        world.assert_settled();
        world.cut = vec![[0, 1], [0, 2], [1, 2]];
        world.failing = vec![0, 1];
        assert_eq!(world.run(200), [2]);
    }

    #[test]
    fn neither_a_cut_link_nor_a_lost_standby_nor_an_outage_of_the_api_moves_it() {
        for (cut, failing) in [(vec![[0, 1]], vec![]), (vec![[0, 1], [1, 2]], vec![1]), (vec![], vec![0, 1, 2])] {
            let mut world = World { cut, failing, ..World::new() };
            assert!(world.run(200).is_empty());
            world.assert_settled();
        }
    }

    #[test]
    fn the_majority_takes_it_back_from_an_isolated_host() {
        let mut world = World { cut: vec![[0, 2], [1, 2]], ..World::new() };
        assert_eq!(world.run(290), [2, 0]);
        world.assert_settled();
        let mut world = World { cut: vec![[0, 2], [1, 2]], ..World::new() };
        assert_eq!(world.run(5), [2]);
        world.cut.clear();
        assert_eq!(world.run(3), [0]);
    }

    #[test]
    fn a_lone_holder_takes_it_back_from_a_host_that_has_died_unseen() {
        let mut world = World { cut: vec![[0, 1], [0, 2], [1, 2]], failing: vec![2], ..World::new() };
        assert_eq!(world.run(10), [1]);
        world.failing.push(1);
        assert_eq!(world.run(300), [0]);
    }

    #[test]
    fn a_new_host_leaves_it_to_a_holder_that_is_silent_or_restarts() {
        let mut world = World { cut: vec![[0, 1], [1, 2]], failing: vec![2], ..World::new() };
        world.all[1] = Claims::new(world.all[1].me, world.now).joining();
        assert!(world.run(100).is_empty());
        world.cut.clear();
        assert!(world.run(1).is_empty());
        // The other gateways restart to admit it.
        for old in [0, 2] {
            world.all[old] = Claims::new(world.all[old].me, world.now);
        }
        assert!(world.run(30).is_empty());
        world.cut = vec![[0, 1], [0, 2]];
        world.failing = vec![0];
        assert_eq!(world.run(2), [1], "from then on it is an ordinary standby");
    }

    #[test]
    fn a_new_host_takes_it_if_the_hosts_that_it_reaches_have_no_holder() {
        let mut claims = Claims::new("B".parse().unwrap(), Instant::default()).joining();
        let view = View { priority: 2, hosts_up: 2, has_majority: true, ..View::default() };
        let runs = [0, 29, 30].map(|second| {
            let now = Instant::default() + Duration::from_secs(second);
            claims.handle_view(now, &view);
            claims.poll_run(now)
        });
        assert_eq!(runs, [false, false, true]);
    }

    #[test]
    fn a_gateway_whose_command_fails_makes_way() {
        let mut world = World { unready: vec![0], failing: vec![1], ..World::new() };
        assert_eq!(world.run(200), [2]);
        world.assert_settled();
    }

    #[test]
    fn a_holder_keeps_it_through_a_restart() {
        let mut world = World { unready: vec![0, 1], ..World::new() };
        assert_eq!(world.run(10), [2]);
        (world.unready, world.restarting) = (Vec::new(), vec![world.all[2].me]);
        world.run(1);
        world.all[2] = Claims::new(world.all[2].me, world.now);
        world.restarting = Vec::new();
        world.assert_settled();
    }
}
