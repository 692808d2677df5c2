//! Waits for the writes of the other hosts, before a decision that rests on the absence of something.
//!
//! Under load every host lags a little, so the goal is fixed: what each host holds when the barrier first sees it. The
//! barrier does not wait for a host that has long been silent, since that may last for weeks. Its result names the hosts
//! whose writes are missing, so the timeout decides only when the caller acts, and never what it may conclude.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::id::{HostId, VersionVector};
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::wire::client::{HostStatus, RequestBody};
use gaggle_protocol::wire::v1::read::Question;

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
    /// The age of the request, if the barrier waits for hosts that have gone down since about then.
    age: Option<Duration>,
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
}

impl Barrier {
    /// Until the client's reads show the writes, whichever host serves them.
    pub const HERE: Self = Self { target: Target::Session, delay: Duration::ZERO, age: None };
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

    /// The same barrier for a request that an outage may have delayed. It also waits for the hosts that were up when the
    /// request was made, and the caller limits the time.
    pub(crate) const fn for_request_of(self, age: Duration) -> Self {
        Self { age: Some(age), ..self }
    }

    /// Whether a host can be expected to say soon what it holds, given whether it is up and when it last reported.
    fn expects(&self, host: Option<(bool, Wall)>, now: Wall) -> bool {
        let since = now.0.saturating_sub(micros(LONG_SILENCE + self.age.unwrap_or_default()));
        host.is_some_and(|(is_up, reported)| (is_up || self.age.is_some()) && reported.0 >= since)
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
    #[doc(hidden)]
    pub async fn wait_at(&self, barrier: Barrier) -> Result<Reached, ClientError> {
        let process = self.as_itself();
        let deadline = Instant::now() + WAIT_MAX;
        let mut goals = BTreeMap::new();
        let mut hosts = process.status().await?.hosts;
        if let [only] = &hosts[..] {
            return Ok(Reached { hosts: [only.name].into(), ..Reached::default() });
        }
        let now = self.time_in(Duration::ZERO);
        let is_expected =
            |host: &HostStatus| barrier.expects(host.report.as_ref().map(|one| (host.up, one.at.wall())), now);
        if !barrier.delay.is_zero() && hosts.iter().filter(|host| host.up || is_expected(host)).count() > 1 {
            sleep(barrier.delay).await;
            hosts = process.status().await?.hosts;
        }
        loop {
            // A host reports no entries until it has a primary.
            for host in hosts.iter().filter(|host| host.up && host.serving.is_some()) {
                goals.entry(host.name).or_insert_with(|| host.clone());
            }
            if barrier.target == Target::Session {
                // Any response advances the session to what its host shows.
                process.call(RequestBody::Ask(Question::Profiles(Vec::new())), self.deadline(), Some).await?;
            }
            let reached = barrier.judge(&goals, &hosts, &self.token().vector);
            let is_awaited = |host: &HostStatus| reached.absent.contains(&host.name) && is_expected(host);
            let is_over = reached.ahead.is_empty() && !hosts.iter().any(is_awaited);
            if is_over || (barrier.age.is_none() && Instant::now() >= deadline) {
                return Ok(reached);
            }
            sleep(PAUSE).await;
            hosts = process.status().await?.hosts;
        }
    }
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

    #[test]
    fn only_a_host_that_has_reported_lately_is_waited_for() {
        let now = Wall(1 << 50);
        let expects = |barrier: Barrier, up, silent_seconds: u64| {
            barrier.expects(Some((up, Wall(now.0 - silent_seconds * 1_000_000))), now)
        };
        assert_eq!([9, 11].map(|seconds| expects(Barrier::HERE, true, seconds)), [true, false]);
        assert!(!expects(Barrier::HERE, false, 1));
        let late = Barrier::HERE.for_request_of(Duration::from_secs(60));
        assert_eq!([1, 69, 71].map(|seconds| expects(late, false, seconds)), [true, true, false]);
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
