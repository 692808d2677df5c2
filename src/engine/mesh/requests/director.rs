//! Assigns clients to hosts, and notifies them of failovers.
//!
//! An assignment lists all hosts, the fittest first and then the least loaded. A host's load is the number of sessions
//! in its record, plus the recent assignments that the record cannot show yet. Without those, a burst of clients would
//! all go to the same host. Any process responds to `Assign`, but clients try the elected director first, because it
//! has the most complete count.
//!
//! A client that has asked becomes a *watcher*, and gets a new assignment whenever a host's primary, epoch or fitness
//! changes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use crate::mesh::cluster::membership::{ClusterView, serve_order};
use crate::mesh::io::{Output, Outputs};
use crate::mesh::requests::sessions::Sessions;
use crate::wire::client::{AssignedHost, AssignedProcess, Assignment, ServerFrame};
use crate::wire::heartbeat::{Fitness, HostView};
use gaggle_base::id::{ClientId, Epoch, HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::time::Instant;
use gaggle_base::topology::HostSpec;

/// How suitable a host is for new clients, best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// The host is ready and has workers, or the cluster has no workers at all.
    Good,
    /// The host is ready but has no workers, so it is only a fallback.
    Copy,
    /// The host is catching up.
    Behind,
    /// The host's disk is full, so it rejects posts.
    Full,
    /// The host is down or has no primary.
    Down,
}

/// The facts about a host whose change is sent to the watchers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Route {
    host: HostId,
    serving: Option<ProcessId>,
    epoch: Epoch,
    fit: Fit,
}

/// The assignments that this process has made, and the clients that watch for changes.
#[derive(Debug, Default)]
pub(crate) struct Director {
    /// The connected clients that have requested an assignment.
    watchers: BTreeSet<ClientId>,
    routes: Vec<Route>,
    /// The hosts that are up without a primary, each with the end of its grace period, or `None` once that is over.
    vacant: BTreeMap<HostId, Option<Instant>>,
    /// The last known director.
    director: Option<ProcessId>,
    /// Assignments that the hosts' records may not show yet.
    assigned: VecDeque<(Instant, HostId)>,
}

/// The time within which a new session appears in its host's record.
const REPORTED_AFTER: Duration = Duration::from_secs(1);

impl Director {
    /// Returns an assignment for a client, and makes the client a watcher.
    pub(crate) fn assign(&mut self, now: Instant, client: ClientId, cluster: &ClusterView) -> Assignment {
        if self.watchers.is_empty() {
            self.routes = self.current_routes(now, cluster);
        }
        let first_time = self.watchers.insert(client);
        let assignment = self.assignment(now, cluster);
        // Count each client once, or repeated requests could grow this list without limit.
        if first_time && let Some(first) = assignment.hosts.first() {
            self.assigned.push_back((now, first.host));
        }
        assignment
    }

    /// Ranks all hosts by fitness, then by load.
    fn assignment(&mut self, now: Instant, cluster: &ClusterView) -> Assignment {
        while self.assigned.pop_front_if(|(at, _)| now >= *at + REPORTED_AFTER).is_some() {}

        let mut ranked: Vec<(Fit, u32, AssignedHost)> = Vec::new();
        for view in &cluster.hosts {
            let record = &view.record;
            let fit = fit(cluster, view);
            let load = record.sessions.saturating_add(self.unreported(record.host));
            let host = AssignedHost {
                serving: view.serving(),
                epoch: record.epoch,
                ready: fit <= Fit::Copy,
                ..without_primary(cluster, record.host)
            };
            ranked.push((fit, load, host));
        }

        // List hosts without a record too. A client tries even hosts that are down before it gives up entries that it
        // has seen.
        for host in &cluster.topology.hosts {
            if cluster.hosts.iter().all(|view| view.record.host != host.id) {
                ranked.push((Fit::Down, 0, without_primary(cluster, host.id)));
            }
        }

        ranked.sort_by_key(|(fit, load, host)| (*fit, *load, host.host));
        Assignment { director: cluster.director, hosts: ranked.into_iter().map(|(_, _, host)| host).collect() }
    }

    /// The number of clients assigned to a host in the last second.
    fn unreported(&self, host: HostId) -> u32 {
        let count = self.assigned.iter().filter(|(_, assigned)| *assigned == host).count();
        u32::try_from(count).unwrap_or(u32::MAX)
    }

    /// The routes that watchers should know. A host without a primary keeps its old route for a grace period: it
    /// usually elects a successor within milliseconds, so its clients would connect to another host for nothing.
    fn current_routes(&mut self, now: Instant, cluster: &ClusterView) -> Vec<Route> {
        let mut routes = Vec::new();
        for view in &cluster.hosts {
            let HostView { record, up } = view;
            if !*up || record.serving.is_some() {
                self.vacant.remove(&record.host);
            } else {
                let until = self.vacant.entry(record.host).or_insert(Some(now + limits::FAILOVER_GRACE));
                until.take_if(|until| *until <= now);
                let known = self.routes.iter().find(|route| route.host == record.host);
                if let (Some(_), Some(before)) = (until, known) {
                    routes.push(*before);
                    continue;
                }
            }

            routes.push(Route {
                host: record.host,
                serving: view.serving(),
                epoch: record.epoch,
                fit: fit(cluster, view),
            });
        }
        routes
    }

    /// Whether `update` may have something to send, given the current director.
    pub(crate) fn has_recipients(&self, director: Option<ProcessId>) -> bool {
        !self.watchers.is_empty() || self.is_new(director)
    }

    fn is_new(&self, director: Option<ProcessId>) -> bool {
        director.is_some() && self.director != director
    }

    /// Notifies the watchers if the routes have changed. A new director is announced to every client, because those
    /// that watched the old one would get no more updates.
    pub(crate) fn update(&mut self, now: Instant, cluster: &ClusterView, sessions: &Sessions, out: &mut Outputs) {
        if self.is_new(cluster.director) {
            let before = std::mem::replace(&mut self.director, cluster.director);
            if before.is_some() {
                sessions.broadcast(&ServerFrame::Assigned(self.assignment(now, cluster)), out);
            }
        }

        if self.watchers.is_empty() {
            return;
        }
        let routes = self.current_routes(now, cluster);
        if routes != self.routes {
            self.routes = routes;
            let frame = ServerFrame::Assigned(self.assignment(now, cluster));
            out.extend(self.watchers.iter().map(|client| Output::Reply { client: *client, frame: frame.clone() }));
        }
    }

    /// Removes a client that has disconnected.
    pub(crate) fn on_client_closed(&mut self, client: ClientId) {
        self.watchers.remove(&client);
        if self.watchers.is_empty() {
            self.vacant.clear();
        }
    }

    /// When the next grace period ends.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.vacant.values().flatten().min().copied()
    }
}

/// A host of which only the processes are known, in the order in which they would become its primary.
fn without_primary(cluster: &ClusterView, host: HostId) -> AssignedHost {
    let processes = serve_order(cluster.topology, host).into_iter().filter_map(|id| cluster.topology.process(id));
    let processes = processes.map(|process| AssignedProcess { id: process.id, addr: process.addr }).collect();
    AssignedHost { host, serving: None, epoch: Epoch::ZERO, ready: false, processes }
}

fn fit(cluster: &ClusterView, view: &HostView) -> Fit {
    let record = &view.record;
    let has_workers = cluster.topology.host(record.host).is_some_and(HostSpec::has_workers);
    match (view.serving(), record.fitness) {
        (None, _) => Fit::Down,
        (Some(_), Fitness::CatchingUp) => Fit::Behind,
        (Some(_), Fitness::DiskFull) => Fit::Full,
        (Some(_), Fitness::Ready) if has_workers || !cluster.topology.hosts.iter().any(HostSpec::has_workers) => {
            Fit::Good
        }
        (Some(_), Fitness::Ready) => Fit::Copy,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::testing::{at, id, one_of_two, pair, record, two_hosts};
    use crate::wire::heartbeat::HostRecord;

    #[test]
    fn repeated_requests_of_a_client_count_once() {
        let topology = pair();
        let mut director = Director::default();
        let own = one_of_two("W1").snapshot().host;
        let record = record(own, Some(id("W2")));
        let hosts = vec![HostView { record, up: true }];
        let cluster = ClusterView { topology: &topology, hosts, director: None };
        for (client, count) in [(9, 1), (9, 1), (10, 2), (10, 2)] {
            let assignment = director.assign(at(5).mono, ClientId(client), &cluster);
            assert_eq!(assignment.hosts[0].serving, Some(id("W2")), "it is answered each time");
            assert_eq!(director.unreported(own), count);
        }
    }

    /// The director may have started during a partition, while a client can reach the other host and has posted there.
    #[test]
    fn a_host_without_a_record_is_listed_as_down() {
        let topology = two_hosts();
        let hosts = vec![HostView { record: record("a".parse().unwrap(), Some(id("W1"))), up: true }];
        let cluster = ClusterView { topology: &topology, hosts, director: None };
        let assigned_hosts = Director::default().assign(at(5).mono, ClientId(9), &cluster).hosts;
        let assigned_hosts: Vec<_> = assigned_hosts.iter().map(|host| (host.serving, host.processes[0].id)).collect();
        assert_eq!(assigned_hosts, [(Some(id("W1")), id("W1")), (None, id("W2"))]);
    }

    #[test]
    fn a_lagging_host_ranks_above_a_full_one() {
        let topology = pair();
        let view = |name: &str, process, fitness| {
            let record = record(name.parse().unwrap(), Some(id(process)));
            HostView { record: HostRecord { fitness, ..record }, up: true }
        };
        let hosts = vec![view("a", "W1", Fitness::DiskFull), view("b", "W3", Fitness::CatchingUp)];
        let cluster = ClusterView { topology: &topology, hosts, director: None };
        let assignment = Director::default().assign(at(5).mono, ClientId(9), &cluster);
        assert_eq!(assignment.hosts[0].serving, Some(id("W3")));
    }
}
