//! The simulated network between processes. It models what QUIC provides, without packets or cryptography.
//!
//! Each ordered pair of processes has a [`Link`]:
//!
//! - `Down` becomes `Connecting` when the process tries to send. What it sends before the link is up is dropped.
//! - `Connecting` becomes `Up` once the peer runs and packets pass both ways, and the node gets `PeerUp`. It returns to
//!   `Down` at the connect timeout.
//! - `Up` becomes `Down` at the idle timeout, or when a restarted peer resets the connection. The node gets `PeerDown`.
//!
//! Stream messages arrive in order within their lane, and are lost only with their connection. A partition holds them
//! back until it heals. Datagrams may be lost, duplicated or reordered.

use gaggle_base::id::ProcessId;
use gaggle_engine::mesh::io::Input;
use gaggle_engine::wire::heartbeat::{Heartbeat, Pulse};
use gaggle_engine::wire::peer::{Lane, PeerHello, PeerMessage};

use super::load::Streams;
use super::world::{Event, State, World, micros};

/// The bounds of the retransmission delay on a stream, in microseconds.
const RETRANSMIT: (u64, u64) = (20_000, 250_000);
/// The first version that knows pulses.
const PULSES_SINCE: u16 = 8;

/// The state of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum LinkState {
    #[default]
    Down,
    Connecting,
    Up,
}

/// The connection on which one process sends to another.
#[derive(Debug, Default)]
pub(crate) struct Link {
    state: LinkState,
    /// Rises with each attempt and each break. Events of an earlier generation are dropped.
    generation: u64,
    /// The life of the receiver that accepted this connection.
    life: u32,
    /// When the last message of each lane arrives.
    arrival: [u64; 2],
    /// The messages that a partition holds back, in order.
    held: Vec<PeerMessage>,
}

/// An unreliable message for failure detection.
#[derive(Debug, Clone)]
pub(crate) enum Datagram {
    Heartbeat(Box<Heartbeat>),
    /// A pulse with its sender's boot id, which a real receiver knows from the connection.
    Pulse(u64, Pulse),
}

impl World {
    /// Whether packets get from one process's host to the other's.
    fn open(&self, from: usize, to: usize) -> bool {
        !self.faults.cut.contains(&(self.procs[from].host, self.procs[to].host))
    }

    fn open_both_ways(&self, from: usize, to: usize) -> bool {
        self.open(from, to) && self.open(to, from)
    }

    fn delay(&mut self, from: usize, to: usize) -> u64 {
        if self.procs[from].host == self.procs[to].host {
            self.dice.between(30, 200)
        } else {
            let (low, high) = self.faults.delay;
            self.faults.distance + self.dice.between(low, high)
        }
    }

    fn link(&mut self, from: usize, to: usize) -> &mut Link {
        &mut self.links[from][to]
    }

    /// Every link, with the processes at its ends.
    fn all_links(&self) -> impl Iterator<Item = (usize, usize, &Link)> {
        let by_process = self.links.iter().enumerate();
        by_process.flat_map(|(from, links)| links.iter().enumerate().map(move |(to, link)| (from, to, link)))
    }

    /// Returns the link's generation if it is up. If it is down, starts connecting.
    fn ensure_connected(&mut self, from: usize, to: usize) -> Option<u64> {
        let link = self.link(from, to);
        match link.state {
            LinkState::Up => Some(link.generation),
            LinkState::Connecting => None,
            LinkState::Down => {
                link.state = LinkState::Connecting;
                link.generation += 1;
                let generation = link.generation;
                let deadline = self.clock + micros(gaggle_base::limits::CONNECT_TIMEOUT);
                let after = self.dice.between(1_000, 3_000);
                self.after(after, Event::Connect { from, to, generation, deadline });
                None
            }
        }
    }

    pub(crate) fn on_connect(&mut self, from: usize, to: usize, generation: u64, deadline: u64) {
        let link = self.link(from, to);
        if link.generation != generation || link.state != LinkState::Connecting {
            return;
        }
        if self.procs[to].state == State::Running && self.open_both_ways(from, to) {
            let life = self.procs[to].life;
            let link = self.link(from, to);
            *link = Link { state: LinkState::Up, generation, life, arrival: [0; 2], held: Vec::new() };
            let hello = PeerHello {
                versions: self.procs[to].versions,
                cluster: self.topology.cluster.clone(),
                boot_id: self.procs[to].boot_id,
            };
            let peer = self.procs[to].id;
            self.reach(from, self.procs[from].life, Input::PeerUp { peer, hello });
        } else if self.clock < deadline {
            let after = self.dice.between(50_000, 150_000);
            self.after(after, Event::Connect { from, to, generation, deadline });
        } else {
            self.link(from, to).state = LinkState::Down;
        }
    }

    /// Sends a message on a stream, and checks that the receiver's version supports it.
    pub(crate) fn send(&mut self, from: usize, to: ProcessId, message: PeerMessage) {
        let Some(to) = self.index_of(to).filter(|to| *to != from) else {
            self.fail(format!("{} sends to {to}, which is not another process", self.procs[from].id));
            return;
        };
        let Some(generation) = self.ensure_connected(from, to) else { return };
        let life = self.link(from, to).life;
        if self.lives(to, life) && !self.procs[to].versions.knows(message.since()) {
            self.fail(format!("{} is sent what it does not know: {message:?}", self.procs[to].id));
        }
        if self.reset_if_stale(from, to, generation) {
            return;
        }
        let lane = match message.lane() {
            Lane::Control => 0,
            Lane::Bulk => 1,
        };
        let at = self.clock + self.delay(from, to) + self.stall(from, to);
        let link = self.link(from, to);
        let at = at.max(link.arrival[lane] + 1);
        link.arrival[lane] = at;
        self.at(at, Event::Deliver { from, to, generation, message: Box::new(message) });
    }

    /// Draws the extra delay that packet loss causes for a message on a stream.
    fn stall(&mut self, from: usize, to: usize) -> u64 {
        let stalls = self.load.streams == Streams::Stalling && self.procs[from].host != self.procs[to].host;
        if stalls && self.dice.chance(self.faults.lost) { self.dice.between(RETRANSMIT.0, RETRANSMIT.1) } else { 0 }
    }

    /// Returns whether the receiver has died since it accepted the link. If it has restarted and is reachable, it
    /// resets the connection after a round trip.
    fn reset_if_stale(&mut self, from: usize, to: usize, generation: u64) -> bool {
        let life = self.link(from, to).life;
        if self.lives(to, life) {
            return false;
        }
        if self.procs[to].state == State::Running && self.open_both_ways(from, to) {
            let after = self.delay(from, to) + self.delay(to, from);
            self.after(after, Event::Silence { from, to, generation });
        }
        true
    }

    pub(crate) fn on_deliver(&mut self, from: usize, to: usize, generation: u64, message: PeerMessage) {
        let open = self.open(from, to);
        let link = self.link(from, to);
        if link.generation != generation {
            return;
        }
        if !open || !link.held.is_empty() {
            link.held.push(message);
            return;
        }
        let life = link.life;
        let from = self.procs[from].id;
        self.reach(to, life, Input::Peer { from, message });
    }

    pub(crate) fn on_redeliver(&mut self, from: usize, to: usize, generation: u64) {
        let open = self.open(from, to);
        let link = self.link(from, to);
        if link.generation != generation || !open {
            return;
        }
        let life = link.life;
        let held = std::mem::take(&mut link.held);
        let from = self.procs[from].id;
        for message in held {
            self.reach(to, life, Input::Peer { from, message });
        }
    }

    /// Sends a heartbeat or a pulse, and sometimes duplicates it.
    pub(crate) fn send_datagram(&mut self, from: usize, to: ProcessId, datagram: Datagram) {
        let Some(to) = self.index_of(to).filter(|to| *to != from) else {
            self.fail(format!("{} beats to {to}, which is not another process", self.procs[from].id));
            return;
        };
        let Some(generation) = self.ensure_connected(from, to) else { return };
        if self.reset_if_stale(from, to, generation) {
            return;
        }
        if matches!(datagram, Datagram::Pulse(..)) && !self.procs[to].versions.knows(PULSES_SINCE) {
            self.fail(format!("{} is sent a pulse, which it does not know", self.procs[to].id));
        }
        if self.dice.chance(self.faults.duplicated) {
            self.transmit(from, to, generation, datagram.clone());
        }
        self.transmit(from, to, generation, datagram);
    }

    /// Drops a datagram or schedules its arrival. Occasional jitter lets later ones overtake it.
    fn transmit(&mut self, from: usize, to: usize, generation: u64, datagram: Datagram) {
        if self.procs[from].host != self.procs[to].host && self.dice.chance(self.faults.lost) {
            return;
        }
        let jitter = if self.dice.chance(20) { self.dice.between(0, 30_000) } else { 0 };
        let after = self.delay(from, to) + jitter;
        self.after(after, Event::Datagram { from, to, generation, datagram });
    }

    pub(crate) fn on_datagram(&mut self, from: usize, to: usize, generation: u64, datagram: Datagram) {
        let open = self.open(from, to);
        let link = self.link(from, to);
        if link.generation != generation || !open {
            return;
        }
        let life = link.life;
        let seeming = self.apparent_sender(from, to);
        let from = self.procs[seeming].id;
        let input = match datagram {
            Datagram::Heartbeat(heartbeat) => Input::Heartbeat { from, heartbeat: *heartbeat },
            Datagram::Pulse(boot_id, pulse) => Input::Pulse { from, boot_id, pulse },
        };
        self.reach(to, life, input);
    }

    /// Breaks a connection whose other end has been silent for too long.
    pub(crate) fn on_silence(&mut self, from: usize, to: usize, generation: u64) {
        let link = self.link(from, to);
        if link.generation != generation || link.state != LinkState::Up {
            return;
        }
        let life = link.life;
        let fine = self.lives(to, life)
            && self.open_both_ways(from, to)
            && !self.stopped_for_long(to)
            && !self.stopped_for_long(from);
        if fine {
            return;
        }
        let link = self.link(from, to);
        link.state = LinkState::Down;
        link.generation += 1;
        link.held.clear();
        let peer = self.procs[to].id;
        self.reach(from, self.procs[from].life, Input::PeerDown { peer });
    }

    fn stopped_for_long(&self, proc: usize) -> bool {
        let proc = &self.procs[proc];
        let idle = micros(gaggle_base::limits::PEER_IDLE_TIMEOUT);
        proc.state == State::Stopped && self.clock.saturating_sub(proc.stopped_at) >= idle
    }

    /// Schedules an idle check for each established link that `concerns` selects, after a delay within the bounds.
    pub(crate) fn watch(&mut self, concerns: impl Fn(&Self, usize, usize) -> bool, after: (u64, u64)) {
        let links: Vec<(usize, usize, u64)> = self
            .all_links()
            .filter(|(from, to, link)| link.state == LinkState::Up && concerns(self, *from, *to))
            .map(|(from, to, link)| (from, to, link.generation))
            .collect();
        for (from, to, generation) in links {
            let micros = self.dice.between(after.0, after.1);
            self.after(micros, Event::Silence { from, to, generation });
        }
    }

    /// Closes the outgoing links of a process that died. Its messages in flight are lost.
    pub(crate) fn forget_links(&mut self, proc: usize) {
        for link in &mut self.links[proc] {
            link.state = LinkState::Down;
            link.generation += 1;
            link.held.clear();
        }
    }

    /// Schedules the delivery of the messages that a partition held back, now that it has ended.
    pub(crate) fn release_held(&mut self) {
        let links: Vec<(usize, usize, u64)> = self
            .all_links()
            .filter(|(.., link)| !link.held.is_empty())
            .map(|(from, to, link)| (from, to, link.generation))
            .collect();
        for (from, to, generation) in links {
            let after = self.dice.between(5_000, 200_000);
            self.after(after, Event::Redeliver { from, to, generation });
        }
    }
}
