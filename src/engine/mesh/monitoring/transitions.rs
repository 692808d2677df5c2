//! Turns changes of duties and of liveness into events for the cluster's history.
//!
//! A process reports its own duties. Only the relay reports other hosts and its siblings, so a host records each change
//! once.

use std::collections::{BTreeMap, BTreeSet};

use crate::mesh::cluster::membership::Membership;
use crate::mesh::io::{Output, Outputs};
use crate::wire::events::{Event, EventKind};
use crate::wire::heartbeat::{Duty, Life};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// The state at the last comparison.
#[derive(Debug)]
pub(crate) struct Transitions {
    /// Until then no host counts as down, because processes that start together on a busy machine miss heartbeats.
    settled_at: Instant,
    duties: Vec<Duty>,
    /// Whether each host is up. A host is added when it is first up, so that starting a cluster records no outage.
    hosts: BTreeMap<HostId, bool>,
    running: BTreeSet<ProcessId>,
}

impl Transitions {
    pub(crate) fn new(now: Instant) -> Self {
        let settled_at = now + limits::JOINT_START_WAIT;
        Self { settled_at, duties: Vec::new(), hosts: BTreeMap::new(), running: BTreeSet::new() }
    }

    /// Records what has changed. `duties` are those that this process holds now.
    pub(crate) fn record(
        &mut self,
        now: Instant,
        me: ProcessId,
        duties: Vec<Duty>,
        members: &Membership,
        out: &mut Outputs,
    ) {
        for duty in duties.iter().filter(|duty| !self.duties.contains(duty)) {
            let title = match duty {
                Duty::Serve => "primary",
                Duty::Relay => "relay",
                Duty::Direct => "director",
            };
            let event = Event::new(EventKind::Election, format!("a {title} was needed"), format!("{me} was elected"));
            out.push(Output::Record(event));
        }
        self.duties = duties;

        let mut outage = |found: String, done: &str| {
            if self.duties.contains(&Duty::Relay) {
                out.push(Output::Record(Event::new(EventKind::Outage, found, done)));
            }
        };
        for view in members.views() {
            let host = view.record.host;
            if !view.up && (now < self.settled_at || !self.hosts.contains_key(&host)) {
                continue;
            }
            match (self.hosts.insert(host, view.up), view.up) {
                (Some(true), false) => outage(format!("{host} is down or unreachable"), "continued without it"),
                (Some(false), true) => outage(format!("{host} is reachable again"), "resumed replication"),
                (_, _) => {}
            }
        }

        for (process, life) in members.siblings() {
            if matches!(life, Life::Up | Life::Stopped) {
                self.running.insert(process);
            } else if self.running.remove(&process) && life == Life::Dead {
                outage(format!("{process} died"), "continued without it");
            }
        }
    }
}
