//! Sends and receives heartbeats, and the periodic reports that accompany them.
//!
//! Siblings exchange heartbeats, as do the masters of all hosts, to detect failures and to repeat their claims to
//! duties. Relays exchange heartbeats that carry their host's record. Both kinds slow down while the host is *quiet*,
//! which means that it has no client sessions.
//!
//! Heartbeats between relays are frequent and cross the network, but the record rarely changes. So a relay sends it
//! when it has changed, and again with each report in case it was lost. In between it sends a small [`Pulse`].

use std::time::Duration;

use super::Node;
use super::schedule::Schedule;
use crate::mesh::cluster::duties::Duties;
use crate::mesh::cluster::membership::{Changed, Ended, relay_order};
use crate::mesh::io::{Output, Outputs};
use crate::mesh::monitoring::status::all_entries;
use crate::wire::heartbeat::{
    Duty, Fitness, Heartbeat, HostRecord, HostView, Life, PrimaryStatus, ProcessRecord, Pulse,
};
use crate::wire::peer::PeerMessage;
use crate::wire::report::HeardHost;
use gaggle_base::id::{Digest, Epoch, HostId, ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Instant, Now};

impl Node {
    /// When the next heartbeat is due. The first session on a quiet host makes one due at once.
    pub(super) fn next_heartbeat(&self) -> Instant {
        let Schedule { processes, relays, were_quiet, .. } = self.heartbeats;
        if were_quiet && !self.is_quiet() {
            return self.polled_at;
        }
        if self.relay.is_active() { processes.min(relays) } else { processes }
    }

    /// Sends the heartbeats that are due.
    pub(super) fn send_heartbeats(&mut self, now: Now, out: &mut Outputs) {
        if now.mono < self.next_heartbeat() {
            return;
        }

        let primary = self.serving.primary();
        self.sessions
            .expire_idle_gateways(now.mono, |client| primary.is_some_and(|primary| primary.has_feeds_of(client)));
        // With the first session, failures become urgent, so the slow schedule ends at once.
        if self.heartbeats.were_quiet && !self.is_quiet() {
            self.heartbeats = Schedule { turn: self.heartbeats.turn, ..Schedule::new(now.mono) };
        }

        if now.mono >= self.heartbeats.processes {
            self.send_to_processes(now, out);
            self.send_reports(now, out);
            self.relay.keep_links(now.mono, out);
        }
        if self.relay.is_active() && now.mono >= self.heartbeats.relays {
            self.send_to_relays(now, out);
        }
    }

    /// Sends heartbeats to the siblings and the remote masters, and schedules the next ones.
    fn send_to_processes(&mut self, now: Now, out: &mut Outputs) {
        let is_quiet = self.is_quiet();
        let interval = if is_quiet { limits::QUIET_HEARTBEAT } else { limits::HEARTBEAT };
        self.heartbeats.were_quiet = is_quiet;
        self.heartbeats.processes = now.mono + now.until_beat(interval);
        self.heartbeats.round += 1;
        let heartbeat = self.heartbeat(now);

        // Other masters expect one only at the quiet interval, and only the director's silence starts an election.
        if is_quiet || self.duties.leads(Duty::Direct) || self.heartbeats.round % 2 == 1 {
            out.extend(
                self.remote_masters.iter().map(|to| Output::Heartbeat { to: *to, heartbeat: heartbeat.clone() }),
            );
        }

        // Siblings also get the primary's status, and from the relay its view of one other host.
        let view = if self.relay.is_active() { self.members.rotate_view().cloned() } else { None };
        let primary = self.serving.status(now.mono, self.sessions.count());
        let heartbeat = Heartbeat { primary, view, ..heartbeat };
        out.extend(self.members.living().map(|to| Output::Heartbeat { to, heartbeat: heartbeat.clone() }));
    }

    fn heartbeat(&self, now: Now) -> Heartbeat {
        Heartbeat {
            boot_id: self.config.boot_id,
            hlc: self.hlc.max(Hlc::at(self.clock_error.wall(now))),
            duties: self.held_duties(),
            epoch: self.duties.epoch(),
            incarnation_settled: self.serving.is_incarnation_settled(),
            primary: None,
            number: 0,
            view: None,
        }
    }

    /// If this process is the primary, sends a sibling its status at once. The next heartbeat may be half a second
    /// away, and other hosts cannot replicate to this one until its relay knows the primary.
    pub(super) fn introduce_primary(&self, now: Now, sibling: ProcessId, out: &mut Outputs) {
        if let Some(status) = self.serving.status(now.mono, self.sessions.count()) {
            let heartbeat = Heartbeat { primary: Some(status), ..self.heartbeat(now) };
            out.push(Output::Heartbeat { to: sibling, heartbeat });
        }
    }

    /// Sends a heartbeat or a pulse to the relay of every other host. If that is unknown, tries the host's processes in
    /// turn.
    fn send_to_relays(&mut self, now: Now, out: &mut Outputs) {
        let record = self.own_record(now);
        self.heartbeats.turn = self.heartbeats.turn.wrapping_add(1);
        let pulse = Pulse { is_quiet: record.sessions == 0, ..Pulse::from_parts(self.heartbeats.turn as u64) };
        self.heartbeats.relays = now.mono + now.until_beat(relay_interval(pulse));

        let is_repeat = self.heartbeats.repeats(&record);
        let view = Some(HostView { record, up: true });
        let heartbeat = Heartbeat { number: pulse.number, view, ..self.heartbeat(now) };
        for host in self.config.topology.hosts.iter().map(|spec| spec.id).filter(|id| *id != self.host) {
            let known = self.members.view(host).filter(|view| view.up).and_then(|view| view.record.relaying);
            if is_repeat && let Some(to) = known {
                out.push(Output::Pulse { to, pulse });
                continue;
            }

            let order = relay_order(&self.config.topology, host);
            let to = known.or_else(|| order.get(self.heartbeats.turn / 4 % order.len().max(1)).copied());
            out.extend(to.map(|to| Output::Heartbeat { to, heartbeat: heartbeat.clone() }));
        }
    }

    /// Passes a heartbeat to the failure detectors, the elections and the view of its host.
    pub(super) fn on_heartbeat(&mut self, now: Now, from: ProcessId, heartbeat: Heartbeat, out: &mut Outputs) {
        self.hlc = self.hlc.max(heartbeat.hlc);

        let is_sibling = self.members.is_sibling(from);
        if is_sibling {
            if self.members.on_boot_id(from, heartbeat.boot_id) == Ended::Yes {
                self.duties.on_gone(from);
            }
            if heartbeat.incarnation_settled {
                self.serving.on_incarnation_settled();
            }
            if let Some(primary) = &heartbeat.primary {
                // This makes up for a lost `Committed` message.
                self.relay.on_committed(now.mono, &primary.vector, out);
            }
        }

        // Candidates for the same duties show that they are alive, and repeat their claims.
        if is_sibling || self.is_remote_master(from) {
            self.members.on_heartbeat(now.mono, from, &heartbeat);
            for duty in Duties::ALL {
                let verdict = self.duties.on_heartbeat(now.mono, from, duty, &heartbeat, &self.members, out);
                self.on_verdict(now, duty, verdict, out);
            }
        }

        // Only the heartbeats between relays are numbered.
        if heartbeat.number > 0
            && self.relay.is_active()
            && let Some(host) = self.host_of(from)
        {
            let record = heartbeat.view.as_ref().map(|view| &view.record);
            let is_quiet = record.is_some_and(|record| record.sessions == 0);
            self.link_quality.on_heartbeat(now, host, heartbeat.number, record.map(|record| record.wall));
            self.clones.on_heard(now.mono, from, host, heartbeat.boot_id, out);
            let pulse = Pulse { is_quiet, ..Pulse::from_parts(heartbeat.number) };
            self.on_relay_heard(now, host, heartbeat.boot_id, pulse);
        }

        if let Some(view) = heartbeat.view {
            self.on_view(now, from, view, out);
        }
        self.decide(now, out);
    }

    /// Handles a pulse. It marks its host as up only if the known record names the sender as the relay.
    pub(super) fn on_pulse(&mut self, now: Now, from: ProcessId, boot_id: u64, pulse: Pulse, out: &mut Outputs) {
        let Some(host) = self.host_of(from).filter(|host| *host != self.host && self.relay.is_active()) else { return };
        self.link_quality.on_heartbeat(now, host, pulse.number, None);
        self.clones.on_heard(now.mono, from, host, boot_id, out);
        self.on_relay_heard(now, host, boot_id, pulse);

        let is_relay = self.members.view(host).is_some_and(|view| view.record.relaying == Some(from));
        if is_relay && self.members.on_remote_relay(now.mono, host) == Changed::Yes {
            tracing::info!(%host, "host is reachable");
            self.on_host_changed(now, host, out);
            self.decide(now, out);
        }
    }

    /// As the relay: feeds the failure detector of another host.
    fn on_relay_heard(&mut self, now: Now, host: HostId, boot_id: u64, pulse: Pulse) {
        if !self.members.knows_relay(host, boot_id) {
            self.heartbeats.expedite_relay_heartbeat(now.mono);
        }
        self.members.on_relay_heartbeat(now.mono, host, boot_id, relay_interval(pulse));
    }

    /// Sends the periodic health reports if they are due. On the same schedule, the primary compares digests, starts
    /// repairs and raises the cluster version.
    fn send_reports(&mut self, now: Now, out: &mut Outputs) {
        if !self.reports.take_due(now.mono) {
            return;
        }

        self.process_reports.set_clones(self.clones.alarms(now.mono));
        if self.relay.is_active() {
            self.report_links(now.mono, out);
        }
        if self.serving.primary().is_some() {
            self.compare_and_report(now, out);
        }

        if self.relay.is_active() {
            self.reports.relay(now.mono, &self.members, out);
            // Sent together, the report and the record share a packet and its acknowledgement.
            self.heartbeats.expedite_relay_heartbeat(now.mono);
        }
        self.spread_reports(self.process_reports.to_repeat(now.mono), out);
    }

    /// As the relay: tells the primary how well the other hosts' heartbeats arrive.
    fn report_links(&mut self, now: Instant, out: &mut Outputs) {
        let Some(to) = self.duties.leader(Duty::Serve) else { return };
        let mut heard = self.link_quality.report(now);
        // A machine and its clone displace each other's connection, which must not count as packet loss.
        if self.process_reports.has_clone(now) {
            heard.iter_mut().for_each(|heard| heard.lost_percent = 0);
        }
        heard.extend(self.members.silent_hosts(now).map(HeardHost::silent));
        out.push(Output::Send { to, message: PeerMessage::Heard(heard) });
    }

    /// As the primary: compares this host with the others, and reports on it.
    fn compare_and_report(&mut self, now: Now, out: &mut Outputs) {
        self.conclude_repairs(out);
        let own = self.own_record(now);
        self.compare_states(now.mono, &own);
        let others = self.members.views().filter(|view| view.up).map(|view| &view.record);
        self.monitor.on_entries(now.mono, (&own.vector, own.entries), all_entries(others.chain([&own])));
        self.start_repairs(now.mono, out);

        self.report_own(now);
        self.reports.send_own(&self.members, out);

        let hosts = self.config.topology.hosts.iter().map(|spec| spec.id);
        let version = self.reports.common_version(now.mono, hosts);
        if let Some(primary) = self.serving.open_primary() {
            primary.raise_version(version, out);
        }
    }

    /// As the primary: brings the report on this host up to date.
    pub(super) fn report_own(&mut self, now: Now) {
        if let Some(primary) = self.serving.primary() {
            self.hlc = self.hlc.tick(self.clock_error.wall(now));
            let health = self.monitor.report(now.mono, self.members.drained());
            self.reports.report_own(now.mono, self.hlc, primary.store_state().trim, health, &self.members);
        }
    }

    /// Whether this host has no client sessions, as far as this process knows. Failures are then less urgent to detect.
    pub fn is_quiet(&self) -> bool {
        match self.serving.primary() {
            Some(_) => self.sessions.count() == 0,
            None => self.members.primary().is_some_and(|(_, status)| status.sessions == 0),
        }
    }

    /// The host's record as this process sees it.
    pub(super) fn own_record(&mut self, now: Now) -> HostRecord {
        self.hlc = self.hlc.tick(self.clock_error.wall(now));

        let is_own = |id: &ProcessId| *id == self.config.me || self.members.is_sibling(*id);
        let me = ProcessRecord { id: self.config.me, life: Life::Up, pid: self.config.pid };
        let mut processes: Vec<ProcessRecord> = self.members.sibling_records().chain([me]).collect();
        processes.sort_by_key(|record| record.id);

        // Until a primary has sent its status, the record names none, and attracts no clients.
        let status = self.serving.status(now.mono, self.sessions.count()).or_else(|| self.last_primary_status());
        let serving = if status.is_some() { self.duties.leader(Duty::Serve) } else { None };
        let status = status.unwrap_or_else(|| PrimaryStatus {
            epoch: Epoch::ZERO,
            fitness: Fitness::CatchingUp,
            sessions: 0,
            vector: VersionVector::new(),
            digest: Digest::default(),
            entries: 0,
            disk_bytes: 0,
        });

        HostRecord {
            host: self.host,
            version: self.hlc,
            wall: now.wall,
            serving,
            relaying: self.duties.leader(Duty::Relay),
            directing: self.current_director(now).filter(is_own),
            epoch: self.duties.epoch(),
            fitness: status.fitness,
            sessions: status.sessions,
            vector: status.vector,
            digest: status.digest,
            entries: status.entries,
            disk_bytes: status.disk_bytes,
            topology: self.config.topology_hash,
            processes,
        }
    }

    /// The last status from a sibling as the primary. A predecessor's status still applies, except for its sessions,
    /// because the store is the same.
    fn last_primary_status(&self) -> Option<PrimaryStatus> {
        let (from, status) = self.members.primary()?;
        match self.duties.leader(Duty::Serve) {
            Some(serving) if serving != *from => Some(PrimaryStatus { sessions: 0, ..status.clone() }),
            Some(_) => Some(status.clone()),
            None => None,
        }
    }

    /// The director, wherever it is.
    pub(super) fn current_director(&self, now: Now) -> Option<ProcessId> {
        self.duties.leader(Duty::Direct).or_else(|| self.members.director(now.mono))
    }
}

/// The interval of heartbeats between relays. It stays fairly short on a quiet host, because replication depends on
/// them, even for the first post after hours of silence.
fn relay_interval(pulse: Pulse) -> Duration {
    if pulse.is_quiet { limits::HEARTBEAT } else { limits::RELAY_HEARTBEAT }
}
