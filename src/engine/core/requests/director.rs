//! Directing clients: which host each should go to, and news of changes.
//!
//! Every process directs any client that asks. The elected director is asked first, because it knows best how many clients
//! were assigned that no host has reported yet.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use crate::core::cluster::membership::{ClusterView, serve_order};
use crate::core::io::{Output, Outputs};
use crate::core::requests::sessions::Sessions;
use crate::wire::client::{AssignedHost, AssignedProcess, Assignment, ServerFrame};
use crate::wire::heartbeat::{Fitness, HostView};
use gaggle_base::id::{ClientId, Epoch, HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::time::Instant;
use gaggle_base::topology::HostSpec;

/// How fit a host is for new clients; better comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// It serves and has workers.
    Good,
    /// It serves, but has no workers: only when no other host serves.
    Copy,
    /// It is up, and behind.
    Behind,
    /// It is up, and takes no posts.
    Full,
    /// It is down, or has no primary.
    Down,
}

/// What clients steer by, of one host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Route {
    host: HostId,
    serving: Option<ProcessId>,
    epoch: Epoch,
    fit: Fit,
}

/// What this process has told clients of where to go.
#[derive(Debug, Default)]
pub(crate) struct Director {
    /// Clients that asked where to go: they hear of changes.
    watchers: BTreeSet<ClientId>,
    routes: Vec<Route>,
    /// Hosts that are up and lack a primary, and until when clients are not told.
    vacant: BTreeMap<HostId, Option<Instant>>,
    /// Who directed when it was last known.
    director: Option<ProcessId>,
    /// Assignments that the hosts' records may not show yet.
    assigned: VecDeque<(Instant, HostId)>,
}

/// How long an assignment may be unreported: a record spreads within this.
const REPORTED_AFTER: Duration = Duration::from_secs(1);

impl Director {
    /// A client asks where to go.
    pub(crate) fn assign(&mut self, now: Instant, client: ClientId, cluster: &ClusterView) -> Assignment {
        if self.watchers.is_empty() {
            self.routes = self.current_routes(now, cluster);
        }
        let first_time = self.watchers.insert(client);
        let assignment = self.assignment(now, cluster);
        // Count each client once: one that asks again and again could make this list endless.
        if let Some(first) = assignment.hosts.first().filter(|_| first_time) {
            self.assigned.push_back((now, first.host));
        }
        assignment
    }

    /// Where a client is to go: the fittest and least loaded host first.
    fn assignment(&mut self, now: Instant, cluster: &ClusterView) -> Assignment {
        while self.assigned.pop_front_if(|(at, _)| now >= *at + REPORTED_AFTER).is_some() {}
        let mut ranked: Vec<(Fit, u32, AssignedHost)> = Vec::new();
        let down = |host| {
            let processes =
                serve_order(cluster.topology, host).into_iter().filter_map(|id| cluster.topology.process(id));
            let processes = processes.map(|p| AssignedProcess { id: p.id, addr: p.addr }).collect();
            AssignedHost { host, serving: None, epoch: Epoch::ZERO, ready: false, processes }
        };
        for view in &cluster.hosts {
            let (fit, HostView { record, up }) = (fit(cluster, view), view);
            let load = record.sessions.saturating_add(self.unreported(record.host));
            let (serving, ready) = (record.serving.filter(|_| *up), fit <= Fit::Copy);
            ranked.push((fit, load, AssignedHost { serving, epoch: record.epoch, ready, ..down(record.host) }));
        }
        // Those that were never heard, too: a client asks hosts that are called down before it gives up what it has seen there.
        let is_unheard = |host: &HostId| cluster.hosts.iter().all(|view| view.record.host != *host);
        let unheard = cluster.topology.hosts.iter().map(|host| host.id).filter(is_unheard);
        ranked.extend(unheard.map(|host| (Fit::Down, 0, down(host))));
        ranked.sort_by_key(|(fit, load, host)| (*fit, *load, host.host));
        Assignment { director: cluster.director, hosts: ranked.into_iter().map(|(_, _, host)| host).collect() }
    }

    /// Assignments to a host in the last second.
    fn unreported(&self, host: HostId) -> u32 {
        let count = self.assigned.iter().filter(|(_, assigned)| *assigned == host).count();
        u32::try_from(count).unwrap_or(u32::MAX)
    }

    /// A host that is up elects its next primary within milliseconds. Told of the vacancy, its clients would all dial another
    /// host for nothing. So clients are not told for a moment, and mostly hear of the successor alone.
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
            let serving = record.serving.filter(|_| *up);
            routes.push(Route { host: record.host, serving, epoch: record.epoch, fit: fit(cluster, view) });
        }
        routes
    }

    /// Whether there may be news for a client, now that this process directs.
    pub(crate) fn has_audience(&self, director: Option<ProcessId>) -> bool {
        !self.watchers.is_empty() || self.is_new(director)
    }

    fn is_new(&self, director: Option<ProcessId>) -> bool {
        director.is_some() && self.director != director
    }

    /// Tells the watchers when what they steer by has changed, and every client when another process directs: clients that
    /// asked the one before would hear of no change any more.
    pub(crate) fn update(&mut self, now: Instant, cluster: &ClusterView, sessions: &Sessions, out: &mut Outputs) {
        if self.is_new(cluster.director) {
            let before = std::mem::replace(&mut self.director, cluster.director);
            if before.is_some() {
                sessions.tell_all(&ServerFrame::Assigned(self.assignment(now, cluster)), out);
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

    /// A client is gone.
    pub(crate) fn on_client_closed(&mut self, client: ClientId) {
        self.watchers.remove(&client);
        if self.watchers.is_empty() {
            self.vacant.clear();
        }
    }

    /// When a vacancy has lasted long enough to be told.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.vacant.values().flatten().min().copied()
    }
}

fn fit(cluster: &ClusterView, view: &HostView) -> Fit {
    let record = &view.record;
    let has_workers = cluster.topology.host(record.host).is_some_and(HostSpec::has_workers);
    match (record.serving.filter(|_| view.up), record.fitness) {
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
    use crate::core::testing::{at, id, one_of_two, pair, record, two_hosts};
    use crate::wire::heartbeat::HostRecord;

    #[test]
    fn a_client_that_asks_again_and_again_is_counted_once() {
        let (topology, mut director) = (pair(), Director::default());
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

    /// It was started during a split. A client may reach the other host, and have its last post there.
    #[test]
    fn a_host_that_was_never_heard_is_called_down() {
        let topology = two_hosts();
        let hosts = vec![HostView { record: record("a".parse().unwrap(), Some(id("W1"))), up: true }];
        let cluster = ClusterView { topology: &topology, hosts, director: None };
        let told = Director::default().assign(at(5).mono, ClientId(9), &cluster).hosts;
        let told: Vec<_> = told.iter().map(|host| (host.serving, host.processes[0].id)).collect();
        assert_eq!(told, [(Some(id("W1")), id("W1")), (None, id("W2"))]);
    }

    #[test]
    fn who_is_behind_comes_before_who_takes_no_posts() {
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
