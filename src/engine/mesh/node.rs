//! The node: all decisions of one process. It routes each input to the state machines that it concerns.
//!
//! | state machine | responsibility |
//! |---|---|
//! | [`Membership`] | which processes and hosts are up |
//! | [`Duties`] | the elections |
//! | [`Serving`] | as the primary: client requests and incoming replication |
//! | [`Relay`] | as the relay: outgoing replication |
//! | [`Director`], [`Sessions`] | which host a client should use; who is connected |
//! | [`Reports`], [`StoppedReaders`] | what hosts report about themselves; which siblings block the store |
//! | [`Monitor`], [`LinkQuality`] | the health of this host and of its links |
//!
//! Call [`Node::handle_input`] for each event, and [`Node::handle_timeout`] at the time that [`Node::poll_timeout`]
//! returns, which may change with every call. Both append outputs, which the caller must perform in order. The node
//! reads no clock and takes all randomness from its seed, so the simulator can replay any run.
//!
//! A failover shows how the parts work together. `Input::Sibling` reports the primary's death to [`Membership`].
//! `decide` then evaluates the elections, and in the winner `on_verdict` emits `TakeEpoch`. When the store has granted
//! the epoch, `on_epoch_taken` announces the new primary and starts serving.
//!
//! # Invariants
//!
//! - The node serves only while it leads the `Serve` election, and relays exactly while it leads the `Relay` election.
//! - A message to itself is handled like one from a peer, so it does not matter whether one process has both duties.
//! - After emitting `Exit`, the node ignores all input (see [`leaving`] for the phases of a shutdown).

use self::leaving::Phase;
use crate::mesh::clocks::clock_correction::{self, CorrectionChecks};
use crate::mesh::clocks::clock_error::ClockError;
use crate::mesh::cluster::blockers::StoppedReaders;
use crate::mesh::cluster::duties::Duties;
use crate::mesh::cluster::election::Verdict;
use crate::mesh::cluster::membership::{Ended, Membership};
use crate::mesh::io::{CommitError, Input, Output, Outputs};
use crate::mesh::monitoring::clones::Clones;
use crate::mesh::monitoring::health::Monitor;
use crate::mesh::monitoring::link_quality::LinkQuality;
use crate::mesh::monitoring::process_reports::ProcessReports;
use crate::mesh::monitoring::reports::Reports;
use crate::mesh::monitoring::transitions::Transitions;
use crate::mesh::replication::relay::Relay;
use crate::mesh::requests::director::Director;
use crate::mesh::requests::feeds::NewFeed;
use crate::mesh::requests::sessions::Sessions;
use crate::mesh::serving::Serving;
use crate::replica::log::EntryBatch;
use crate::replica::meta::StoreState;
use crate::service::{Committed, WriteId};
use crate::wire::Versions;
use crate::wire::client::{ServerFrame, StreamRequest};
use crate::wire::heartbeat::Duty;
use crate::wire::peer::PeerMessage;
use gaggle_base::id::{Epoch, HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::steady::SteadyClock;
use gaggle_base::time::{Hlc, Instant, Now};
use gaggle_base::topology::{Role, Topology};

mod clients;
mod clocks;
mod expiry;
mod health;
mod heartbeats;
mod leaving;
mod peers;
mod repairs;
mod schedule;
mod upkeep;
mod versions;

/// The configuration with which a node starts.
#[derive(Debug, Clone)]
pub struct NodeConfig {
    /// The cluster's hosts, processes and settings.
    pub topology: Topology,
    /// A hash of the topology file.
    pub topology_hash: u32,
    /// Which process this is.
    pub me: ProcessId,
    /// A random number drawn for this start, by which peers recognise a restart.
    pub boot_id: u64,
    /// The process id in the operating system.
    pub pid: u32,
    /// The seed for all of the node's random choices.
    pub seed: u64,
    /// The format versions that this process supports. It neither writes nor expects newer ones.
    pub versions: Versions,
    /// The number of log entries that one digest covers. All processes and stores must use the same value.
    pub block: u64,
    /// The timestamp of the newest entry in the store.
    pub newest: Hlc,
}

/// Plain data about a node, for tests and logs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeStatus {
    /// The node's process.
    pub me: ProcessId,
    /// Its host.
    pub host: HostId,
    /// The duties that it holds.
    pub duties: Vec<Duty>,
    /// Its epoch if it serves, else the newest that it knows.
    pub epoch: Epoch,
}

/// The state machine of one process. See the [module documentation](self) for how to drive it.
#[derive(Debug)]
pub struct Node {
    config: NodeConfig,
    host: HostId,
    /// The masters of other hosts, if this process is a master, too.
    remote_masters: Vec<ProcessId>,
    hlc: Hlc,
    phase: Phase,
    members: Membership,
    duties: Duties,
    serving: Serving,
    relay: Relay,
    sessions: Sessions,
    director: Director,
    reports: Reports,
    process_reports: ProcessReports,
    stopped_readers: StoppedReaders,
    monitor: Monitor,
    transitions: Transitions,
    link_quality: LinkQuality,
    clones: Clones,
    clock_error: ClockError,
    correction_checks: CorrectionChecks,
    steady_clock: SteadyClock,
    heartbeats: schedule::Schedule,
    /// When timeouts were last handled. Failure detectors that had expired by then need no further timeout.
    polled_at: Instant,
}

impl Node {
    /// Creates a node without duties or peers. Panics if the process is not in the topology.
    pub fn new(config: NodeConfig, now: Now) -> Self {
        let me = config.me;
        let topology = &config.topology;
        let at = now.mono;
        #[expect(clippy::panic, reason = "the caller must name a process of the topology")]
        let Some(process) = topology.process(me) else { panic!("{me} is not in the topology") };
        let host = process.host;
        let role = process.role;

        let mut remote_masters = Vec::new();
        if role == Role::Master {
            let masters = topology.processes().filter(|other| other.role == Role::Master && other.host != host);
            remote_masters.extend(masters.map(|master| master.id));
        }
        let others = topology.hosts.iter().map(|spec| spec.id).filter(|id| *id != host).collect();

        Self {
            host,
            remote_masters,
            hlc: config.newest,
            phase: Phase::Running,
            members: Membership::new(topology, me, host, at),
            duties: Duties::new(topology, me, host, at),
            serving: Serving::new(topology, me, host, config.seed),
            relay: Relay::new(host, others, config.boot_id, config.block),
            sessions: Sessions::new(topology.budgets),
            director: Director::default(),
            reports: Reports::new(host, config.versions, at),
            process_reports: ProcessReports::new(host),
            stopped_readers: StoppedReaders::default(),
            monitor: Monitor::new(at),
            transitions: Transitions::new(at),
            link_quality: LinkQuality::default(),
            clones: Clones::default(),
            clock_error: ClockError::new(now, config.newest, topology.hosts.len()),
            correction_checks: CorrectionChecks::default(),
            steady_clock: SteadyClock::from_newest_entry(now, config.newest),
            heartbeats: schedule::Schedule::new(at),
            polled_at: at,
            config,
        }
    }

    /// Handles an event, and appends its effects to `out`.
    pub fn handle_input(&mut self, now: Now, input: Input, out: &mut Outputs) {
        if self.phase == Phase::Gone {
            return;
        }
        let first = out.len();
        self.notice_own_pause(now);
        self.dispatch(now, input, out);
        self.leave_if_drained(now, out);
        self.finish(now, first, out);
    }

    /// Handles all timeouts that have expired, and appends their effects to `out`.
    pub fn handle_timeout(&mut self, now: Now, out: &mut Outputs) {
        if self.phase == Phase::Gone {
            return;
        }

        let first = out.len();
        self.notice_own_pause(now);
        self.polled_at = now.mono;

        self.send_heartbeats(now, out);

        // The primary's timers.
        self.serving.watch_disk(now.mono, &self.monitor, &self.members, out);
        self.serving.compare_with_others(now.mono, &self.members);
        self.serving.handle_timeout(now, &self.members, out);
        self.correct_dates(now, out);
        self.trim_posts(now, out);

        // The relay's timers.
        self.relay.handle_timeout(now.mono, out);
        for host in self.members.take_silent_hosts(now.mono) {
            tracing::info!(%host, "host is down: no heartbeats");
            self.on_host_changed(now, host, out);
        }

        // A timeout may have made a leader suspect, or ended a campaign.
        self.decide(now, out);
        self.leave_if_drained(now, out);
        self.finish(now, first, out);
    }

    /// Detects that this process was paused, so that it does not blame its peers for the silence. A running process
    /// handles a timeout at least every `QUIET_HEARTBEAT`.
    fn notice_own_pause(&mut self, now: Now) {
        if now.mono >= self.polled_at + limits::QUIET_HEARTBEAT * 2 {
            self.members.on_own_pause(now.mono);
            self.polled_at = now.mono;
        }
    }

    /// When [`Self::handle_timeout`] must be called next, or `None` after the node has emitted `Exit`.
    pub fn poll_timeout(&self) -> Option<Instant> {
        let leaving = match self.phase {
            Phase::Running => None,
            Phase::Draining { until } | Phase::Leaving { until } => Some(until),
            Phase::Gone => return None,
        };

        let parts = [
            leaving,
            Some(self.next_heartbeat()),
            self.members.poll_timeout(self.polled_at),
            self.duties.poll_timeout(),
            self.serving.poll_timeout(),
            self.relay.poll_timeout(),
            self.director.poll_timeout(),
        ];
        parts.into_iter().flatten().min()
    }

    /// The node's current duties and epoch.
    pub fn snapshot(&self) -> NodeStatus {
        let me = self.config.me;
        let host = self.host;
        let duties = self.held_duties();
        NodeStatus { me, host, duties, epoch: self.duties.epoch() }
    }

    fn held_duties(&self) -> Vec<Duty> {
        let serves = self.serving.primary().is_some();
        let held = |duty: &Duty| if *duty == Duty::Serve { serves } else { self.duties.leads(*duty) };
        [Duty::Direct, Duty::Serve, Duty::Relay].into_iter().filter(held).collect()
    }

    /// Panics if an invariant is violated. Tests and the simulator call this.
    pub fn check_invariants(&self) {
        if let Some(primary) = self.serving.primary() {
            primary.check_invariants();
            assert!(self.duties.leads(Duty::Serve), "serves without the duty");
        }
        assert_eq!(self.relay.is_active(), self.duties.leads(Duty::Relay), "relays without the duty, or the reverse");
    }

    fn dispatch(&mut self, now: Now, input: Input, out: &mut Outputs) {
        match input {
            Input::PeerUp { peer, hello } => self.on_link_up(now, peer, &hello, out),
            Input::PeerDown { peer } => self.on_link_down(now, peer, out),
            Input::Peer { from, message } => self.on_message(now, from, message, out),
            Input::Heartbeat { from, heartbeat } => self.on_heartbeat(now, from, heartbeat, out),
            Input::Pulse { from, boot_id, pulse } => self.on_pulse(now, from, boot_id, pulse, out),
            Input::Sibling { process, life, pid } => {
                if self.members.on_life(now.mono, process, life, pid) == Ended::Yes {
                    self.duties.on_gone(process);
                }
                self.decide(now, out);
            }
            Input::ClientOpened { client, key, rank, addr } => self.sessions.open(client, key, rank, addr),
            Input::ClientIdentified { client, share } => self.sessions.on_identified(client, share),
            Input::Client { client, request } => self.on_request(now, client, request, None, out),
            Input::Act { client, request, terms } => self.on_request(now, client, request, Some(terms), out),
            Input::StreamOpened { client, feed, key, kind, token, since } => {
                let request = StreamRequest { key, kind };
                self.on_feed(now, NewFeed { id: feed, client, request, seen: token.vector, since }, out);
            }
            Input::FeedWritten { feed } => {
                if let Some(primary) = self.serving.primary_mut() {
                    primary.on_feed_written(feed, out);
                }
            }
            Input::FeedClosed { feed } => {
                if let Some(primary) = self.serving.primary_mut() {
                    primary.on_feed_closed(feed);
                }
            }
            Input::ClientClosed { client } => self.on_client_closed(client),
            Input::EpochTaken(result) => self.on_epoch_taken(now, result, out),
            Input::Persisted { writes, result } => self.on_persisted(now, &writes, result, out),
            Input::LogRead { read, chunk } => self.relay.on_log_read(now.mono, read, chunk, self.hlc, out),
            Input::SnapshotRead { read, chunk, store_state } => {
                self.relay.on_snapshot_read(now.mono, read, chunk, store_state, out);
            }
            Input::StoreStateRead { asker, store_state } => {
                let vector = store_state.vector;
                if asker == self.config.me {
                    self.relay.on_committed(now.mono, &vector, out);
                } else {
                    out.push(Output::Send { to: asker, message: PeerMessage::VectorResponse { vector } });
                }
            }
            Input::RepairRead { asker, id, finding } => Self::on_repair_read(asker, id, finding, out),
            Input::ReadFailed { read } => self.relay.on_read_failed(now.mono, read, out),
            Input::DigestsRead { read, digests } => self.relay.on_digests_read(read, &digests, out),
            Input::DigestsCompared { with, compared } => self.reports.on_compared(with, compared),
            Input::Evaluated { client, number, epoch, result } => {
                self.on_query_done(now, client, number, epoch, result, out);
            }
            Input::StreamsRead { read, epoch, result } => self.on_streams_read(now, read, epoch, result, out),
            Input::DiskSpace { free, size } => self.on_disk_space(free, size, out),
            Input::Upkeep(upkeep) => self.on_upkeep(now, upkeep, out),
            Input::Damaged => self.reports.on_damaged(),
            Input::Reported(report) => self.on_own_report(report, out),
            Input::JointStart => self.await_siblings(now.mono + limits::JOINT_START_WAIT),
            Input::JointStartFailed => self.await_siblings(now.mono + limits::ELECTION_WAIT),
            Input::Settings(settings) => self.serving.on_settings(settings),
            Input::Terminate => self.on_terminate(now),
        }
    }

    /// Until a time, takes no duty from a sibling that is only slow to start.
    fn await_siblings(&mut self, until: Instant) {
        self.members.trust_siblings_until(until);
        self.duties.await_siblings(until, &self.members);
    }

    /// Post-processes the outputs from index `first` on, as the last step of every call. It
    ///
    /// - turns "not found" errors into `Behind` if another host may have the data,
    /// - notifies clients if this process has started or stopped serving,
    /// - reports the last write to the disk monitor,
    /// - puts the host's time into each response's token.
    fn amend_outputs(&mut self, now: Now, first: usize, out: &mut Outputs) {
        self.redirect_not_found(now.mono, &mut out[first..]);
        self.sessions.on_serving(self.serving.open_epoch(), self.duties.epoch(), out);

        let written = |output: &Output| if let Output::Persist { id, .. } = output { Some(*id) } else { None };
        if let Some(last) = out[first..].iter().rev().find_map(written) {
            self.monitor.on_persist(now.mono, last);
        }

        let time = Hlc::at(self.clock_error.wall(now));
        for output in &mut out[first..] {
            if let Output::Reply { frame: ServerFrame::Response { token, .. }, .. } = output {
                token.hlc = time;
            }
        }
    }

    /// Handles this node's messages to itself until there are none, then amends the outputs.
    fn finish(&mut self, now: Now, first: usize, out: &mut Outputs) {
        let me = self.config.me;
        // One such message may cause another, but the longest chain is committed, read, progress, committed.
        for _ in 0..16 {
            let to_me = |output: &mut Output| matches!(output, Output::Send { to, .. } if *to == me);
            let mine: Vec<Output> = out.extract_if(first.., to_me).collect();
            if mine.is_empty() {
                return self.amend_outputs(now, first, out);
            }
            for output in mine {
                if let Output::Send { message, .. } = output {
                    self.on_message(now, me, message, out);
                }
            }
        }
        debug_assert!(false, "messages to oneself go round in circles");
    }

    /// If this process is the primary, sends the relay its vector and the entries that it has just created.
    fn notify_relay(&self, made: Option<EntryBatch>, out: &mut Outputs) {
        if let (Some(primary), Some(to)) = (self.serving.primary(), self.duties.leader(Duty::Relay)) {
            let vector = primary.store_state().vector.clone();
            out.push(Output::Send { to, message: PeerMessage::Committed { vector, made } });
        }
    }

    /// Evaluates all elections, acts on their results and publishes any changes.
    fn decide(&mut self, now: Now, out: &mut Outputs) {
        for duty in Duties::ALL {
            let verdict = self.duties.evaluate(now.mono, duty, &self.members, out);
            self.on_verdict(now, duty, verdict, out);
        }

        self.spread_changes(now, out);
        self.spread_versions(now, out);
        self.transitions.record(now.mono, self.config.me, self.held_duties(), &self.members, out);
        self.leave_if_done(now, out);
    }

    /// Sends changes in routing to the other hosts' relays and to the clients.
    fn spread_changes(&mut self, now: Now, out: &mut Outputs) {
        let director = self.current_director(now);
        let has_recipients = self.director.has_recipients(director);
        if self.relay.is_active() || has_recipients {
            let own = self.own_record(now);
            self.relay.announce(&own, &self.members, out);
            if has_recipients {
                let cluster = self.members.cluster(&self.config.topology, own, director);
                self.director.update(now.mono, &cluster, &self.sessions, out);
            }
        }
    }

    /// Starts or stops a duty after a step of its election, or brings a new leader up to date.
    fn on_verdict(&mut self, now: Now, duty: Duty, verdict: Verdict, out: &mut Outputs) {
        match verdict {
            // A new primary logs its win once it has the epoch.
            Verdict::Won if duty != Duty::Serve => tracing::info!(?duty, "won the election"),
            Verdict::Lost => tracing::info!(?duty, "stepped down"),
            Verdict::Won | Verdict::Follow | Verdict::Same => {}
        }

        match (duty, verdict) {
            (_, Verdict::Same) => {}
            (Duty::Serve, Verdict::Won) => self.serving.take_epoch(now.mono, out),
            (Duty::Serve, Verdict::Lost | Verdict::Follow) => {
                self.serving.step_down(out);
                self.relay.report_progress(self.duties.leader(Duty::Serve), out);
            }
            (Duty::Relay, Verdict::Won) => {
                self.duties.announce(Duty::Relay, out);
                let others = self.config.topology.hosts.iter().map(|spec| spec.id).filter(|id| *id != self.host);
                self.members.on_relay_begins(now.mono, others);
                self.relay.begin(now.mono, self.config.me, &self.members, out);
            }
            (Duty::Relay, Verdict::Lost) => {
                self.relay.end();
                self.members.on_relay_ends();
            }
            (Duty::Relay, Verdict::Follow) => {
                self.notify_relay(None, out);
                self.spread_reports(self.process_reports.to_repeat(now.mono), out);
            }
            (Duty::Direct, Verdict::Won) => self.duties.announce(Duty::Direct, out),
            (Duty::Direct, Verdict::Lost | Verdict::Follow) => {}
        }
    }

    /// Starts serving if the store has granted the epoch.
    fn on_epoch_taken(&mut self, now: Now, result: Result<StoreState, CommitError>, out: &mut Outputs) {
        match result {
            Err(CommitError::Failed(reason)) => return self.fail(reason, out),
            Ok(state) if state.version > self.config.versions.newest => {
                return self.fail(too_old(state.version, self.config.versions.newest), out);
            }
            Err(CommitError::Full | CommitError::Fenced(_)) => self.on_deposed(now, Epoch::ZERO, out),
            // This process was drained meanwhile. Step down at once, so that the successor need not wait.
            Ok(state) if self.members.is_drained(self.config.me) && self.members.has_successor(now.mono) => {
                self.on_deposed(now, state.epoch, out);
            }
            Ok(state) => {
                self.hlc = self.hlc.max(state.hlc);
                self.clock_error.on_epoch_taken(now, state.hlc, out);

                // The claim comes only now, so whoever learns of it finds a primary that can serve.
                self.duties.on_epoch_taken(state.epoch, out);
                self.stopped_readers = StoppedReaders::default();
                self.serving.lead(now, state, &self.members, out);

                // A new primary knows nothing of the other hosts, and the relay may have missed the last commit.
                self.relay.report_progress(Some(self.config.me), out);
                self.notify_relay(None, out);
            }
        }

        self.decide(now, out);
    }

    /// Handles the result of a commit. Only from here on may its entries reach clients or other hosts.
    fn on_persisted(
        &mut self,
        now: Now,
        writes: &[WriteId],
        result: Result<Committed, CommitError>,
        out: &mut Outputs,
    ) {
        let sync = result.as_ref().ok().map(|committed| committed.store_state.disk.sync);
        self.monitor.on_persisted(now.mono, writes, sync);

        match result {
            Ok(committed) => self.on_committed(now, committed, out),
            Err(CommitError::Fenced(fenced)) => {
                // Nothing was stored. If this process has taken that newer epoch itself, the result is merely late.
                if self.serving.is_deposed_by(fenced.newest) {
                    tracing::info!(newest = ?fenced.newest, "fenced");
                    self.on_deposed(now, fenced.newest, out);
                }
            }
            Err(CommitError::Full) => {
                self.monitor.on_full(now.mono);
                if let Some(primary) = self.serving.primary_mut() {
                    primary.on_full(now, writes, out);
                    self.decide(now, out);
                }
            }
            Err(CommitError::Failed(reason)) => self.fail(reason, out),
        }
    }

    /// Passes a successful commit to the primary, and its new entries to the relay.
    fn on_committed(&mut self, now: Now, mut committed: Committed, out: &mut Outputs) {
        // If this process has stepped down, its clients have their responses, and its successor has the commit.
        let Some(primary) = self.serving.primary() else { return };
        let was_full = !primary.is_writable();
        let store_bytes = committed.store_state.disk.used;
        let made = committed.made.take();

        self.hlc = self.hlc.max(committed.store_state.hlc);
        clock_correction::record_events(&committed.outcomes, out);
        self.serving.on_persisted(now, committed, out);

        self.correct_dates(now, out);
        self.report_store_version(out);
        self.stopped_readers.kill(store_bytes, &self.members, out);

        // The relay rarely forwards other hosts' entries, so it can learn of them from the next heartbeat. The
        // exception is a host without a primary, whose last entries a client may be waiting for.
        let all_serve = self.members.views().all(|view| view.serving().is_some());
        if made.is_some() || !all_serve || self.relay.is_active() {
            self.notify_relay(made.filter(|made| made.bytes() <= limits::MADE_BYTES_MAX), out);
        }

        // The host may be fit for clients again.
        if was_full {
            self.decide(now, out);
        }
    }

    /// Steps down, because this process could not take the epoch or another one has taken a newer one.
    fn on_deposed(&mut self, now: Now, newest: Epoch, out: &mut Outputs) {
        self.serving.step_down(out);
        self.duties.on_epoch_lost(now.mono, newest);
    }

    /// Exits because the store cannot be used. The restart then recovers as it would after a crash.
    fn fail(&mut self, reason: String, out: &mut Outputs) {
        self.phase = Phase::Gone;
        out.push(Output::Exit { failure: Some(reason) });
    }
}

/// The error message of a program that is older than its store's cluster version.
pub fn too_old(store: u16, program: u16) -> String {
    format!(
        "the cluster was upgraded to version {store}, and this program understands version {program} at most: start a \
         newer program"
    )
}

#[cfg(test)]
mod tests;
