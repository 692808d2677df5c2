//! What each process reports about the work that it does outside the core, such as its gateway.
//!
//! The fields are tagged, and alarms and gauges are data, so a new one needs no new message.

use std::fmt;
use std::net::{Ipv6Addr, SocketAddr};
use std::time::Duration;

use minicbor::{Decode, Encode};

use crate::model::cluster::alert::{ActiveAlarm, AlarmKind};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::steady::SteadyTime;

/// The characters of each text of an alarm, which may quote a CA's whole error. The rest is cut off.
const ALARM_CHARS_MAX: usize = 4_000;
/// The gauge that is one while a process claims the cluster's turn to restart. A change of it spreads at once.
pub const RESTART_GAUGE: &str = "restarting";
/// The gauges by which gateways agree on who runs `[failover] command`. A change of them spreads at once.
pub const FAILOVER_GAUGES: [&str; 3] = ["failover_priority", "failover_claim", "failover_claim_seen"];
/// The code of the alarm that the store may be empty, rolled back or a copy.
pub const SUSPECT_ALARM: &str = "store_suspect";
/// The gauge that exists while a process serves nobody for lack of data, and the problem of a gateway that depends on it.
pub const UNFILLED: &str = "no_data";
/// The gauge of the received activities that wait for a host.
pub const DEFERRED_WAITING: &str = "deferred_activities";
/// The gauge in which a primary reports the cluster version of its store.
pub const VERSION_GAUGE: &str = "cluster_version";
/// The gauge of the activities for which a gateway has found no space in that queue, since it started.
pub const DEFERRED_OVERFLOW: &str = "deferred_overflow";
/// The gauge that exists from a process's start until its store has been compared with the media bucket.
pub const BUCKET_UNCHECKED: &str = "bucket_unchecked";
/// The gauge that exists from a process's start until its store has been compared with the automatic backups.
pub const BACKUPS_UNCHECKED: &str = "backups_unchecked";

/// A problem that needs an operator.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct Alarm {
    /// A stable name for programs, in snake case.
    #[n(0)]
    pub code: String,
    /// What is wrong.
    #[n(1)]
    pub problem: String,
    /// What to do about it.
    #[n(2)]
    pub next_step: String,
    /// What it is about, if another process acts on it.
    #[n(3)]
    pub kind: Option<AlarmKind>,
}

impl Alarm {
    /// An alarm without a kind. Its texts are cut to their limit.
    pub fn new(code: &str, problem: impl fmt::Display, next_step: impl fmt::Display) -> Self {
        let cut = |text: String| text.chars().take(ALARM_CHARS_MAX).collect();
        Self {
            code: code.to_owned(),
            problem: cut(problem.to_string()),
            next_step: cut(next_step.to_string()),
            kind: None,
        }
    }
}

impl fmt::Display for Alarm {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}: {}", self.problem, self.next_step)
    }
}

/// A measurement by one process.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Gauge {
    /// A stable name in snake case, which ends with the unit.
    #[n(0)]
    pub name: String,
    /// The current value.
    #[n(1)]
    pub value: u64,
}

/// A gateway's own account of whether it serves.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct GatewayReport {
    /// Why it does not serve; `None` if it does.
    #[n(0)]
    pub problem: Option<Alarm>,
    /// Whether it accepts connections. One without a certificate still answers ACME challenges.
    #[n(1)]
    pub is_listening: bool,
    /// Its load: the open connections, including streams.
    #[n(2)]
    pub connections: u32,
    /// When its certificate expires, in seconds since 1970.
    #[n(3)]
    pub certificate_expires: Option<u64>,
}

impl GatewayReport {
    /// A gateway that accepts no connections.
    pub fn closed(problem: Alarm) -> Self {
        Self { problem: Some(problem), ..Self::default() }
    }
}

/// What one process reports.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ProcessReport {
    /// The process.
    #[n(0)]
    pub process: ProcessId,
    /// The state of its gateway, if it runs one.
    #[n(1)]
    pub gateway: Option<GatewayReport>,
    /// Its other problems.
    #[n(2)]
    pub alarms: Vec<Alarm>,
    /// Its measurements.
    #[n(3)]
    pub gauges: Vec<Gauge>,
    /// The peers of its gateway's connections to the floating address. Only other processes learn them.
    #[n(4)]
    pub floating_clients: Vec<SocketAddr>,
    /// The version of its program, with the build.
    #[n(5)]
    pub version: Option<String>,
    /// The IPv6 address at which apps reach its gateway, for the cluster's DNS.
    #[n(6)]
    pub ipv6: Option<Ipv6Addr>,
}

/// The state of one gateway, as any process knows it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct GatewayStatus {
    /// The process that runs it.
    #[n(0)]
    pub process: ProcessId,
    /// That process's host.
    #[n(1)]
    pub host: HostId,
    /// Why it does not serve, which includes that its process or host is down; `None` if it serves.
    #[n(2)]
    pub problem: Option<Alarm>,
    /// Whether it accepts connections.
    #[n(3)]
    pub is_listening: bool,
    /// Its open connections.
    #[n(4)]
    pub connections: u32,
    /// When its certificate expires, in seconds since 1970.
    #[n(5)]
    pub certificate_expires: Option<u64>,
}

impl GatewayStatus {
    /// Whether apps can be sent there.
    pub fn is_ready(&self) -> bool {
        self.problem.is_none()
    }
}

/// The reports of all processes, as one process knows them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ClusterHealth {
    /// Every gateway of the topology.
    #[n(0)]
    pub gateways: Vec<GatewayStatus>,
    /// The current reports of running processes.
    #[n(1)]
    pub processes: Vec<ProcessReport>,
    /// The hosts that are reachable, including the responding one.
    #[n(2)]
    pub hosts_up: Vec<HostId>,
    /// See [`Self::is_starting`].
    #[n(3)]
    pub starting: Option<bool>,
    /// All alarms of the status, with their keys and kinds. The last release sends none.
    #[n(4)]
    #[cbor(default, skip_if = "Vec::is_empty")]
    pub alarms: Vec<ActiveAlarm>,
    /// The steady clock, for work in the same process. It is not sent.
    #[cbor(skip)]
    pub steady: SteadyTime,
}

impl ClusterHealth {
    /// Whether a host has found a sign that the store is empty, rolled back or a copy.
    pub fn is_suspect(&self) -> bool {
        self.processes.iter().flat_map(|report| &report.alarms).any(|alarm| alarm.code == SUSPECT_ALARM)
    }

    /// Whether the hosts have looked for such signs since they started, and found none. Only then does the absence of a
    /// pin or a follow mean anything. A destination that stays unreachable has its own alarm, and delays this by a day.
    pub fn is_confirmed(&self) -> bool {
        self.is_confirmed_or_waited(limits::DAY)
    }

    /// [`Self::is_confirmed`] with another limit on the delay.
    pub fn is_confirmed_or_waited(&self, delay: Duration) -> bool {
        let mut gauges = self.processes.iter().flat_map(|report| &report.gauges);
        let is_checking = |gauge: &Gauge| [BUCKET_UNCHECKED, BACKUPS_UNCHECKED].contains(&gauge.name.as_str());
        !self.is_suspect() && (self.steady.steady_for >= delay || !gauges.any(is_checking))
    }

    /// The values of a gauge, from the processes that have it.
    pub fn gauge(&self, name: &str) -> impl Iterator<Item = u64> {
        let all = self.processes.iter().flat_map(|report| &report.gauges);
        all.filter(move |gauge| gauge.name == name).map(|gauge| gauge.value)
    }

    /// Whether the cluster has just started, and is about to enable the features of the current version.
    pub fn is_starting(&self) -> bool {
        self.starting == Some(true)
    }

    /// The gateways of these hosts that do not serve.
    pub fn unready<'a>(&'a self, hosts: &'a [HostId]) -> impl Iterator<Item = &'a GatewayStatus> {
        self.gateways.iter().filter(|gateway| hosts.contains(&gateway.host) && !gateway.is_ready())
    }
}
