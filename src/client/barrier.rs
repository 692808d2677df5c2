//! Waits for the writes of the other hosts, before a decision that rests on the absence of something.
//!
//! Under load every host lags a little, so the goal is fixed: what each host holds when the barrier first sees it. The
//! barrier does not wait for a host that has long been silent, since that may last for weeks. Its result names the hosts
//! whose writes are missing, so the timeout decides only when the caller acts, and never what it may conclude.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::id::{HostId, VersionVector};
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::wire::client::HostStatus;

/// The longest wait, including the delay. Other servers give a request ten seconds.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// A host that has sent no report for so long is not in a failover or a short outage.
const LONG_SILENCE: Duration = Duration::from_secs(10);
/// The pause between two checks.
const PAUSE: Duration = Duration::from_millis(100);

/// Who must have the writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Target {
    Session,
    Host(HostId),
    AllHosts,
}

/// What to wait for.
#[derive(Debug, Clone, Copy)]
pub struct Barrier {
    target: Target,
    delay: Duration,
}

/// How far a barrier has come.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reached {
    /// The hosts whose writes have arrived.
    pub hosts: BTreeSet<HostId>,
    /// The running hosts with writes that have not arrived in time.
    pub ahead: BTreeSet<HostId>,
    /// The hosts that are down, or have not said what they hold.
    pub absent: BTreeSet<HostId>,
}

impl Reached {
    /// The hosts that may know more.
    pub fn missing(&self) -> impl Iterator<Item = HostId> {
        self.ahead.union(&self.absent).copied()
    }

    /// Whether no host can know more.
    pub fn is_complete(&self) -> bool {
        self.missing().next().is_none()
    }

    /// Whether more can arrive: a host is ahead, or one that is expected has not said what it holds.
    fn awaits(&self, hosts: &[HostStatus], is_expected: impl Fn(&HostStatus) -> bool) -> bool {
        !self.ahead.is_empty() || hosts.iter().any(|host| self.absent.contains(&host.name) && is_expected(host))
    }
}

impl Barrier {
    /// Until the client's reads show the writes, whichever host serves them.
    pub const HERE: Self = Self { target: Target::Session, delay: Duration::ZERO };
    /// [`Self::HERE`], including the writes of the last moment. A host that still counts as up after the delay has
    /// reported those.
    pub const CURRENT: Self = Self::HERE.after(Duration::from_secs(2));
    /// Until every running host holds them.
    pub const EVERYWHERE: Self = Self { target: Target::AllHosts, ..Self::HERE };

    /// Until one host holds them.
    pub const fn at(host: HostId) -> Self {
        Self { target: Target::Host(host), ..Self::HERE }
    }

    /// The same barrier, which sets its goal only after a delay.
    #[must_use]
    pub const fn after(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    /// Compares the target with the goals. `seen` is the session's vector.
    fn judge(&self, goals: &BTreeMap<HostId, HostStatus>, hosts: &[HostStatus], seen: &VersionVector) -> Reached {
        let mut reached = Reached::default();
        for host in hosts {
            let has_arrived = goals.get(&host.name).map(|goal| {
                let holds = |own: &HostStatus| has_all(&own.vector, own.entries, &goal.vector, goal.entries);
                match self.target {
                    Target::Session => seen.covers(&goal.vector),
                    Target::Host(name) => hosts.iter().any(|one| one.name == name && holds(one)),
                    Target::AllHosts => hosts.iter().filter(|one| goals.contains_key(&one.name)).all(holds),
                }
            });
            match has_arrived {
                Some(true) => reached.hosts.insert(host.name),
                Some(false) => reached.ahead.insert(host.name),
                None => reached.absent.insert(host.name),
            };
        }
        reached
    }
}

impl Client {
    /// Waits at a barrier, and returns whose writes have arrived.
    pub async fn wait_at(&self, barrier: Barrier) -> Result<Reached, ClientError> {
        let process = self.as_process();
        let deadline = Instant::now() + WAIT_MAX;
        let mut hosts = process.status().await?.hosts;
        if let [only] = &hosts[..] {
            return Ok(Reached { hosts: [only.name].into(), ..Reached::default() });
        }

        if !barrier.delay.is_zero() && hosts.iter().filter(|host| host.up).count() > 1 {
            sleep(barrier.delay).await;
            hosts = process.status().await?.hosts;
        }

        let since = self.time_before(LONG_SILENCE);
        let mut goals = BTreeMap::new();
        loop {
            // A host reports no entries until it has a primary.
            for host in hosts.iter().filter(|host| host.up && host.serving.is_some()) {
                goals.entry(host.name).or_insert_with(|| host.clone());
            }
            if barrier.target == Target::Session {
                process.advance_session().await?;
            }

            let reached = barrier.judge(&goals, &hosts, &self.token().vector);
            let is_expected = |host: &HostStatus| host.up && has_reported(host, since);
            if !reached.awaits(&hosts, is_expected) || Instant::now() >= deadline {
                return Ok(reached);
            }
            sleep(PAUSE).await;
            hosts = process.status().await?.hosts;
        }
    }

    /// Asks each host's primary what it holds now, and waits until the client's reads show all of that.
    ///
    /// It is for a request of this age, which an outage may have delayed. So it also waits for the hosts that have gone down
    /// since about then, and the caller limits the time.
    pub(crate) async fn catch_up(&self, age: Duration) -> Result<Reached, ClientError> {
        let process = &self.as_process();
        let since = self.time_before(LONG_SILENCE + age);
        let mut goals = BTreeMap::new();
        let mut asked = BTreeSet::new();
        let mut responses = FuturesUnordered::new();
        loop {
            let hosts = process.status().await?.hosts;
            for host in hosts.iter().filter(|host| host.up && !goals.contains_key(&host.name)) {
                if let Some(primary) = host.serving
                    && asked.insert(primary)
                {
                    responses.push(async move { (primary, process.status_at(primary).await) });
                }
            }

            let next_check = Instant::now() + PAUSE;
            while let Ok(Some((primary, status))) = timeout_at(next_check, responses.next()).await {
                asked.remove(&primary);
                // Only a primary knows all that its host holds.
                let own = status.into_iter().flat_map(|status| status.hosts).find(|host| host.serving == Some(primary));
                goals.extend(own.map(|host| (host.name, host)));
            }
            process.advance_session().await?;

            let reached = Barrier::HERE.judge(&goals, &hosts, &self.token().vector);
            if !reached.awaits(&hosts, |host| has_reported(host, since)) {
                return Ok(reached);
            }
            sleep_until(next_check).await;
        }
    }

    /// Advances the session to what its host shows, as any response does.
    async fn advance_session(&self) -> Result<(), ClientError> {
        self.profiles(Query::Profiles(Vec::new())).await.map(drop)
    }

    fn time_before(&self, span: Duration) -> Wall {
        Wall(self.time_in(Duration::ZERO).0.saturating_sub(micros(span)))
    }
}

/// Whether a host has reported since a time, and so can be expected to say soon what it holds.
fn has_reported(host: &HostStatus, since: Wall) -> bool {
    host.report.as_ref().is_some_and(|report| report.at.wall() >= since)
}

/// Whether one host has all entries of another, given each one's vector and count of entries. A heartbeat leaves origins
/// out of a long vector, and then only the count covers those.
fn has_all(own: &VersionVector, own_count: u64, other: &VersionVector, other_count: u64) -> bool {
    let is_shortened = own.iter().fold(0_u64, |sum, (_, seq)| sum.saturating_add(seq.0)) < own_count;
    own_count >= other_count
        && other.iter().all(|(origin, seq)| own.get(origin) >= seq || (is_shortened && own.get(origin).0 == 0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::{Origin, Seq};
    use gaggle_base::time::Hlc;
    use gaggle_protocol::wire::report::HostReport;

    #[test]
    fn only_a_host_that_has_reported_lately_is_waited_for() {
        let name = "a".parse().unwrap();
        let awaits = |reported: Option<u64>| {
            let report = reported.map(|at| HostReport {
                host: name,
                at: Hlc::at(Wall(at)),
                wire: 0,
                trimmed_before: Hlc::ZERO,
                differing: Vec::new(),
                health: Default::default(),
            });
            let host = HostStatus {
                name,
                up: false,
                serving: None,
                relaying: None,
                directing: None,
                epoch: Default::default(),
                sessions: 0,
                vector: VersionVector::new(),
                digest: Default::default(),
                entries: 0,
                lag: 0,
                disk_bytes: 0,
                report,
                processes: Vec::new(),
            };
            let reached = Reached { absent: [name].into(), ..Reached::default() };
            reached.awaits(&[host], |host| has_reported(host, Wall(10_000_000)))
        };
        assert_eq!([Some(11_000_000), Some(9_000_000), None].map(awaits), [true, false, false]);
    }

    #[test]
    fn one_missing_write_counts_however_many_others_a_host_has() {
        let vector = |seqs: [u64; 2]| -> VersionVector {
            let origin = |incarnation| Origin { host: "a".parse().unwrap(), incarnation };
            (1..).zip(seqs).filter(|(_, seq)| *seq > 0).map(|(number, seq)| (origin(number), Seq(seq))).collect()
        };
        let covers = |own, count| has_all(&vector(own), count, &vector([5, 3]), 8);
        assert!(covers([5, 3], 8) && covers([6, 9], 15));
        assert!(!covers([0, 0], 0) && !covers([4, 9], 13) && !covers([0, 9], 9));
        assert!(covers([0, 3], 8) && !covers([0, 3], 7), "a shortened vector");
    }
}
