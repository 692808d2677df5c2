//! The life cycle of simulated processes, as an operating system and a supervisor would drive it.
//!
//! A start takes a process from `Dead` to `Running` with a new node, so only its host's disk survives a restart.
//! SIGSTOP and SIGCONT move it to `Stopped` and back, and a kill or an exit makes it `Dead`. Its siblings (the other
//! processes of its host) are notified of each change after a delay.

use gaggle_base::time::ClockBounds;
use gaggle_base::topology::EngineSettings;
use gaggle_engine::mesh::io::Input;
use gaggle_engine::mesh::node::{Node, NodeConfig};
use gaggle_engine::service;
use gaggle_engine::wire::Versions;
use gaggle_engine::wire::heartbeat::Life;

use super::disk::{LOG_BLOCK, SYNC_FAILED};
use super::world::{Event, State, World, micros};

impl World {
    /// Starts a dead process, unless it awaits an operator or its host has no power.
    pub(crate) fn start(&mut self, proc: usize) {
        let host = self.procs[proc].host;
        if self.procs[proc].state != State::Dead || self.procs[proc].left || self.faults.dark.contains(&host) {
            return;
        }
        let pid = u32::try_from(self.fresh_id()).unwrap_or(u32::MAX);
        let mono_offset = self.dice.between(0, 1_000_000_000);
        let boot_id = self.dice.number();
        let seed = self.dice.number();
        let process = &mut self.procs[proc];
        process.state = State::Running;
        process.life += 1;
        // The timers of its previous life no longer fire.
        process.timer_at = None;
        process.boot_id = boot_id;
        process.pid = pid;
        process.mono_offset = mono_offset;
        process.backlog.clear();
        process.jobs.clear();
        process.writing = false;
        process.drained = false;
        process.clock_bounds = ClockBounds::default();
        let me = process.id;
        let drawn = super::shape::versions(&self.options, proc, process.life);
        let versions = if process.is_upgraded { Versions::OURS } else { drawn };
        process.versions = versions;
        let topology = self.topology.clone();
        let topology_hash = self.topology.hash();
        process.topology = topology_hash;
        let newest = service::store_state(&self.seen_rows(host)).hlc;
        let config = NodeConfig { topology, topology_hash, me, boot_id, pid, seed, versions, block: LOG_BLOCK, newest };
        let now = self.now(proc);
        let mut node = Node::new(config, now);
        let settings = EngineSettings { post_chars: Some(10_000), ..EngineSettings::default() };
        node.handle_input(now, Input::Settings(settings), &mut Default::default());
        self.procs[proc].node = Some(node);
        self.note(|| format!("{me} starts"));
        let life = self.procs[proc].life;
        for sibling in self.siblings(proc) {
            self.on_notice(proc, life, sibling);
        }
        self.announce_refill(proc);
        self.notify_siblings(proc, (100, 50_000));
        self.rearm(proc);
    }

    pub(crate) fn siblings(&self, proc: usize) -> Vec<usize> {
        let host = self.procs[proc].host;
        (0..self.procs.len()).filter(|other| *other != proc && self.procs[*other].host == host).collect()
    }

    /// Reports a sibling's current state to a process, as the kernel would.
    pub(crate) fn on_notice(&mut self, proc: usize, life: u32, sibling: usize) {
        let found = &self.procs[sibling];
        let (life_now, pid) = match found.state {
            State::Dead => (Life::Dead, 0),
            State::Running => (Life::Up, found.pid),
            State::Stopped => (Life::Stopped, found.pid),
        };
        let process = found.id;
        self.reach(proc, life, Input::Sibling { process, life: life_now, pid });
    }

    fn notify_siblings(&mut self, proc: usize, within: (u64, u64)) {
        for sibling in self.siblings(proc) {
            let life = self.procs[sibling].life;
            let after = self.dice.between(within.0, within.1);
            self.after(after, Event::Notice { proc: sibling, life, sibling: proc });
        }
    }

    /// Ends a process at once.
    pub(crate) fn kill(&mut self, proc: usize) {
        if self.procs[proc].state == State::Dead {
            return;
        }
        let id = self.procs[proc].id;
        let host = self.procs[proc].host;
        self.note(|| format!("{id} dies"));
        // The end of an earlier fault may kill a process after the healing, and briefly enough to go unnoticed.
        self.history.sound_since = None;
        let process = &mut self.procs[proc];
        process.state = State::Dead;
        process.node = None;
        process.backlog.clear();
        process.jobs.clear();
        self.abandon(host, proc);
        self.forget_links(proc);
        self.notify_siblings(proc, (150, 400));
        let idle = micros(gaggle_base::limits::PEER_IDLE_TIMEOUT);
        self.watch(|_, _, to| to == proc, (idle, idle + 100_000));
        // The supervisor restarts it.
        let after = self.dice.between(1_000, 1_200_000);
        self.after(after, Event::Start { proc });
    }

    /// A process exits by itself. Any error other than an injected sync failure fails the run.
    pub(crate) fn exit(&mut self, proc: usize, failure: Option<String>) {
        let id = self.procs[proc].id;
        match failure {
            Some(failure) if failure == SYNC_FAILED => self.kill(proc),
            Some(failure) => self.fail(format!("{id} ends itself: {failure}")),
            None => {
                self.procs[proc].left = true;
                self.watch(|_, _, to| to == proc, (1_000, 3_000));
                self.kill(proc);
            }
        }
    }

    /// Pauses a process, like SIGSTOP. Its connections time out if the pause is long.
    pub(crate) fn stop(&mut self, proc: usize) {
        if self.procs[proc].state != State::Running {
            return;
        }
        let id = self.procs[proc].id;
        self.note(|| format!("{id} is stopped"));
        self.procs[proc].state = State::Stopped;
        self.procs[proc].stopped_at = self.clock;
        self.notify_siblings(proc, (1_000, 50_000));
        let idle = micros(gaggle_base::limits::PEER_IDLE_TIMEOUT);
        self.watch(|_, from, to| from == proc || to == proc, (idle, idle + 100_000));
    }

    /// Resumes a process, like SIGCONT. It usually handles its queued inputs first, but sometimes an overdue timer.
    pub(crate) fn resume(&mut self, proc: usize) {
        if self.procs[proc].state != State::Stopped {
            return;
        }
        let id = self.procs[proc].id;
        let host = self.procs[proc].host;
        let life = self.procs[proc].life;
        self.note(|| format!("{id} goes on"));
        self.procs[proc].state = State::Running;
        self.notify_siblings(proc, (1_000, 50_000));
        let timers_first = self.dice.chance(300);
        if timers_first {
            let token = self.procs[proc].timer_token;
            self.on_timer_if_due(proc, life, token);
        }
        while self.lives(proc, life) && self.procs[proc].state == State::Running {
            let Some(input) = self.procs[proc].backlog.pop_front() else { break };
            self.reach(proc, life, input);
        }
        self.finish_if_synced(host, proc);
        if self.lives(proc, life) {
            self.rearm(proc);
        }
    }

    fn on_timer_if_due(&mut self, proc: usize, life: u32, token: u64) {
        let due = self.procs[proc].node.as_ref().and_then(Node::poll_timeout);
        if due.is_some_and(|due| due <= self.now(proc).mono) {
            self.on_timer(proc, life, token);
        }
    }
}
