//! Collects the cluster's state for the checks that follow the faults ([`super::history::end`]).

use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::query::Timeline;
use std::collections::BTreeSet;

use gaggle_base::id::{EntryId, HostId, ProcessId, Seq, UserId};
use gaggle_base::topology::{Readers, Role};
use gaggle_engine::mesh::node::Node;
use gaggle_engine::replica::log_digest;
use gaggle_engine::social::counts;
use gaggle_engine::wire::heartbeat::Duty;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;

use super::Mutant;
use super::history::end::{ClusterState, Shown};
use super::history::{Guarantee, Verdict, Violation};
use super::world::{Proc, State, World};

impl World {
    /// Captures the current processes, duties, pending calls and replicas.
    pub(crate) fn moment(&self) -> ClusterState {
        let down = self.procs.iter().filter(|proc| proc.state != State::Running);
        let waiting = self.people.iter().enumerate();
        let store_states = self.disks.iter().map(|disk| disk.store_state.as_ref());
        let held = store_states
            .map(|store_state| store_state.map(|store_state| (store_state.vector.clone(), store_state.digest)));
        ClusterState {
            down: down.map(|proc| (proc.id, format!("{:?}", proc.state))).collect(),
            unwilling: self.unwilling(),
            duties: self.duties(),
            waiting: waiting
                .filter_map(|(index, person)| {
                    let call = person.call.as_ref()?;
                    Some((index, call.asked.id.clone(), format!("{call:?}, at {:?}", person.conn)))
                })
                .collect(),
            held: held.collect(),
        }
    }

    /// Lists each duty that needs exactly one holder, with its actual holders. Every host needs a primary and a relay.
    /// One master directs for the cluster; without masters, one process directs on each host.
    fn duties(&self) -> Vec<(String, Duty, Vec<ProcessId>)> {
        let mut duties = Vec::new();
        let masters = self.topology.has_masters();
        for host in 0..self.disks.len() {
            let directs = [Duty::Direct].into_iter().filter(|_| !masters);
            for duty in [Duty::Serve, Duty::Relay].into_iter().chain(directs) {
                duties.push((format!("host {host}"), duty, self.holders(duty, |at| at == host)));
            }
        }
        if masters {
            let holders = self.holders(Duty::Direct, |_| true);
            // A master does not know that those on other hosts are drained. If all are, there may be no director.
            let mut willing = self.masters().filter(|proc| !proc.drained).peekable();
            let hosts: BTreeSet<usize> = self.masters().map(|proc| proc.host).collect();
            if willing.peek().is_some() || hosts.len() == 1 || holders.len() > 1 {
                duties.push(("the cluster".to_owned(), Duty::Direct, holders));
            }
        }
        duties
    }

    fn masters(&self) -> impl Iterator<Item = &Proc> {
        let is_master = |id| self.topology.process(id).is_some_and(|spec| spec.role == Role::Master);
        self.procs.iter().filter(move |proc| is_master(proc.id))
    }

    /// The drained processes that hold a duty although an undrained process could take it.
    fn unwilling(&self) -> Vec<(ProcessId, Duty)> {
        let masters = self.topology.has_masters();
        let mut unwilling = Vec::new();
        for (host, duty) in
            (0..self.disks.len()).flat_map(|host| [Duty::Serve, Duty::Relay, Duty::Direct].map(|duty| (host, duty)))
        {
            let willing = |proc: &Proc| proc.state == State::Running && !proc.drained;
            let others = if masters && duty == Duty::Direct {
                self.masters().any(willing)
            } else {
                self.procs.iter().any(|proc| proc.host == host && willing(proc))
            };
            let drained = |id: &ProcessId| self.procs.iter().any(|proc| proc.id == *id && proc.drained);
            let holders = self.holders(duty, |at| at == host).into_iter();
            unwilling.extend(holders.filter(|id| others && drained(id)).map(|id| (id, duty)));
        }
        unwilling
    }

    fn holders(&self, duty: Duty, at: impl Fn(usize) -> bool) -> Vec<ProcessId> {
        let holds = |node: &Node| node.snapshot().duties.contains(&duty);
        let procs = self.procs.iter().filter(|proc| at(proc.host) && proc.node.as_ref().is_some_and(holds));
        procs.map(|proc| proc.id).collect()
    }

    /// P5: any difference that a comparison finds between two hosts' logs is a violation.
    pub(crate) fn check_no_differences(&self, host: usize, with: HostId, differing: &[EntryId]) -> Verdict {
        // This mutant alters entries in transit. It must be detected by the loss of causal order, not by their bytes.
        if differing.is_empty() || self.is(Mutant::NoCausalGate) {
            return Ok(());
        }
        let what = format!("the logs of host {host} and of {with} differ in the blocks up to {differing:?}");
        Err(Violation { promise: Guarantee::P5, what })
    }

    /// Compares the logs of all pairs of hosts, including blocks whose digests the nodes never exchanged.
    pub(crate) fn compare_logs(&self) -> Verdict {
        for host in 0..self.disks.len() {
            let rows = self.seen_rows(host);
            let after: Vec<_> = self.disks[host].vector().iter().map(|(origin, _)| (origin, Seq::ZERO)).collect();
            let digests = log_digest::digests(&rows, &after);
            for other in host + 1..self.disks.len() {
                let compared = log_digest::compare(&self.seen_rows(other), &digests);
                self.check_no_differences(other, self.topology.hosts[host].id, &compared.differing)?;
            }
        }
        Ok(())
    }

    /// P5: every host's stored counts and indexes equal a recount and a rebuild.
    pub(crate) fn recount(&self) -> Verdict {
        for host in 0..self.disks.len() {
            if let Some(difference) = counts::verify(&self.seen_rows(host)).unwrap_or_default().first() {
                let what = format!("the derived rows of host {host} are wrong: {difference}");
                return Err(Violation { promise: Guarantee::P5, what });
            }
        }
        Ok(())
    }

    /// Runs the final checks on every host's log, query results and derived rows.
    pub(crate) fn check_end(&mut self) {
        let shown: Vec<Shown> = (0..self.disks.len()).map(|host| self.shown(host)).collect();
        let verdict = self.compare_logs().and_then(|()| self.history.on_end(&shown)).and_then(|()| self.recount());
        self.judge(verdict);
    }

    /// Queries a host's store for each user's name and timeline.
    fn shown(&self, host: usize) -> Shown {
        let mut shown = Shown { host, ..Shown::default() };
        let rows = self.seen_rows(host);
        let held = self.disks[host].vector();
        for (index, person) in self.history.people.iter().enumerate() {
            let user = UserId::of(&person.key);
            let limit = gaggle_base::limits::ANSWER_POSTS_MAX;
            let ask = |query| {
                gaggle_engine::dispatch::query::QueryRequest::new(user, query, Readers::Everybody, held.clone())
                    .evaluate(&rows)
            };
            if let Ok(QueryResponse::WhoAmI { name, registered, .. }) = ask(Query::WhoAmI) {
                shown.names.insert(index, (name, registered.folded()));
            }
            // The audit checks the posts of members.
            if self.people[index].member.is_some() {
                continue;
            }
            let question = Query::Posts(PostsQuery::newest(Timeline::Home, limit));
            let timeline = ask(question).map(|answer| {
                let QueryResponse::Posts { posts, .. } = answer else { return Vec::new() };
                shown.posts.extend(posts.iter().map(|post| (post.post_id(), (post.text.clone(), post.details.likes))));
                posts.into_iter().map(|post| post.id).collect()
            });
            shown.timelines.insert(index, timeline);
        }
        shown
    }
}
