//! Derives the cluster's alarms. Each is one line that states a problem and what to do next.
//!
//! Alarms follow from the records and reports that all processes share, so it does not matter which one is asked. When
//! hosts disagree, for example about the time, the alarm names the one that differs from most others.

use std::collections::{BTreeMap, BTreeSet};

use crate::mesh::cluster::membership::ClusterView;
use crate::wire::client::{HostStatus, ProcessStatus};
use crate::wire::heartbeat::{Fitness, HostView, Life};
use crate::wire::report::{DiskSpace, HeardHost, HostHealth};
use gaggle_base::error::REPLACE_DATA;
use gaggle_base::id::{EntryId, HostId, ProcessId, Seq};
use gaggle_base::limits;
use gaggle_base::time::{DAY, Wall};
use gaggle_base::topology::{Role, Topology};
use gaggle_protocol::model::cluster::alert::{ActiveAlarm, AlarmKind};
use gaggle_protocol::model::cluster::calendar::CREDIBLE_SINCE;

/// All current alarms. `differences` lists the pairs of hosts whose replicas differ, and where.
pub(crate) fn alarms(
    cluster: &ClusterView,
    hosts: &[HostStatus],
    differences: impl IntoIterator<Item = (HostId, HostId, EntryId)>,
) -> Vec<ActiveAlarm> {
    let mut alarms = Vec::new();
    let files = topology_files(&cluster.hosts);
    let cut = cut_links(hosts, &files);

    // A host that only seems down because of a cut link gets the alarm about that link instead.
    let is_hidden = |host: &HostStatus| !host.up && cut.iter().any(|(one, other)| [*one, *other].contains(&host.name));
    for host in hosts.iter().filter(|host| !is_hidden(host)) {
        let view = cluster.hosts.iter().find(|view| view.record.host == host.name);
        host_alarms(host, view.map(|view| view.record.fitness), &mut alarms);
    }

    let next = "run `gaggle doctor` on both machines";
    alarms.extend(cut.iter().map(|(one, other)| {
        Outlier::Pair(*one, *other).alarm("link_cut", format!("{one} and {other} cannot reach each other: {next}"))
    }));

    // Masters or gateways may be running on a host that a cut link hides from this one.
    if !hosts.iter().any(is_hidden) {
        alarms.extend(masters_alarm(cluster.topology, hosts));
        alarms.extend(gateways_alarm(cluster.topology, hosts).map(|text| ActiveAlarm::new("no_gateway", text)));
    }

    topology_alarms(&files, &mut alarms);
    network_alarms(hosts, &files, &mut alarms);
    difference_alarms(hosts, differences, &mut alarms);
    alarms.extend(
        date_alarm(&cluster.hosts, hosts).map(|text| ActiveAlarm::new("dates", text).of_kind(AlarmKind::Clocks)),
    );
    alarms
}

/// The alarm code for a host that is down.
const HOST_DOWN: &str = "host_down";
/// The alarm code for a host that lacks entries.
const LAG: &str = "lag";
/// The advice for problems that usually pass: a dead process is restarted, and others take over meanwhile.
const IF_IT_LASTS: &str = "if this lasts more than a few seconds, run `gaggle doctor` on its machine";

/// The pairs of live hosts between which heartbeats fail in at least one direction.
///
/// A host that seems down from here counts as live if a third one receives from it. A host that has just returned has
/// not reported on its links yet, and is left out.
fn cut_links(hosts: &[HostStatus], files: &BTreeMap<HostId, u32>) -> Vec<(HostId, HostId)> {
    let mut cut = Vec::new();
    for (place, one) in hosts.iter().enumerate() {
        for other in &hosts[place + 1..] {
            if misses(one, other, hosts, files) || misses(other, one, hosts, files) {
                cut.push((one.name, other.name));
            }
        }
    }
    cut
}

/// Whether `one` gets no heartbeats from `other`, although that host is alive.
fn misses(one: &HostStatus, other: &HostStatus, hosts: &[HostStatus], files: &BTreeMap<HostId, u32>) -> bool {
    if receives(one, other) != Some(false) {
        return false;
    }
    if !other.up {
        return hosts.iter().any(|third| receives(third, other) == Some(true));
    }
    // With different topology files, the cause may be a wrong address, which has its own alarm.
    files.get(&one.name) == files.get(&other.name) && receives(other, one).is_some()
}

/// Whether a host gets the heartbeats of another; `None` if it is down, or has not reported on that link.
fn receives(by: &HostStatus, of: &HostStatus) -> Option<bool> {
    if !by.up {
        return None;
    }
    let link = by.report.as_ref()?.health.heard.iter().find(|heard| heard.host == of.name)?;
    Some(!link.is_silent())
}

fn masters_alarm(topology: &Topology, hosts: &[HostStatus]) -> Option<ActiveAlarm> {
    let is_master = |process: &ProcessStatus| process.role == Role::Master;
    let runs = hosts.iter().flat_map(|host| &host.processes).any(|one| is_master(one) && one.life == Life::Up);
    let text = "no master is running, so other processes route clients: start the masters with `gaggle up`";
    // If the masters' host is down, use that alarm's code, so that both count as one incident.
    let down = hosts.iter().find(|host| !host.up && host.processes.iter().any(is_master));
    (topology.has_masters() && !runs).then(|| match down {
        Some(host) => ActiveAlarm::of_host(HOST_DOWN, host.name, text.into()),
        None => ActiveAlarm::new("no_master", text),
    })
}

/// Browsers and apps need a gateway: a process with `http`.
fn gateways_alarm(topology: &Topology, hosts: &[HostStatus]) -> Option<String> {
    let gateways = topology.processes().filter(|process| process.http.is_some());
    let gateways: Vec<ProcessId> = gateways.map(|process| process.id).collect();
    let mut processes = hosts.iter().filter(|host| host.up).flat_map(|host| &host.processes);
    let is_open = processes.any(|process| process.life == Life::Up && gateways.contains(&process.id));
    (!gateways.is_empty() && !is_open).then(|| {
        "no gateway is running, so the web UI and the API are unavailable: start a process that has `http`, or add `http` on another host"
            .into()
    })
}

fn host_alarms(host: &HostStatus, fitness: Option<Fitness>, alarms: &mut Vec<ActiveAlarm>) {
    let name = host.name;
    if !host.up {
        let text = format!("{name} is down or unreachable: run `gaggle doctor` on its machine");
        return alarms.push(ActiveAlarm::of_host(HOST_DOWN, name, text).of_kind(AlarmKind::HostDown(name)));
    }

    let mut raise = |code: &str, text: String| {
        let kind = (code == LAG).then_some(AlarmKind::Lag(name));
        alarms.push(ActiveAlarm { kind, ..ActiveAlarm::of_host(code, name, text) });
    };

    let nothing = HostHealth::default();
    let health = host.report.as_ref().map_or(&nothing, |report| &report.health);
    if host.serving.is_none() {
        raise("process", format!("{name} has no primary, so it serves no clients: {IF_IT_LASTS}"));
    }
    if host.relaying.is_none() {
        raise("process", format!("{name} has no relay, so its writes do not reach other hosts: {IF_IT_LASTS}"));
    }
    for text in host.processes.iter().filter_map(|process| process_alarm(host, process, health)) {
        raise("process", text);
    }

    let missing = health.missing.max(if host.lag > limits::LAG_ALARM { host.lag } else { 0 });
    // A host that begins with an empty disk learns only after a moment that others have entries.
    let lacks_most = host.lacks_most();
    if missing > 0 {
        raise(
            LAG,
            format!(
                "{name} is missing {missing} of the entries that other hosts have: watch LAG in `gaggle status --watch`, or DISK if it is receiving a snapshot. If there is no progress, run `gaggle doctor` on the other machines"
            ),
        );
    } else if (lacks_most || fitness == Some(Fitness::CatchingUp)) && host.serving.is_some() {
        raise(LAG, format!("{name} is catching up: `gaggle status --watch` shows its progress"));
    }

    if health.disk == DiskSpace::Full || fitness == Some(Fitness::DiskFull) {
        raise(
            "disk_space",
            format!(
                "the disk of {name} is full or damaged, so the host rejects writes: check `df -h`, and free some space"
            ),
        );
    } else if health.disk == DiskSpace::Low {
        let free = health.disk_free >> 20;
        raise("disk_space", format!("the disk of {name} has only {free} MiB left: free some space (see `df -h`)"));
    }
    if health.is_slow {
        let ms = health.commit_us / 1_000;
        raise(
            "disk_slow",
            format!(
                "the disk of {name} is slow ({ms} ms per write): on its machine, check the load with `iostat -x 1` and look for errors in `dmesg`"
            ),
        );
    }
}

fn process_alarm(host: &HostStatus, process: &ProcessStatus, health: &HostHealth) -> Option<String> {
    let id = process.id;
    let name = host.name;
    Some(match process.life {
        Life::Up if health.drained.contains(&id) => {
            format!(
                "{id} of {name} is drained, and takes duties only as a last resort: run `gaggle restart` on its machine to undo this"
            )
        }
        Life::Up => return None,
        Life::Stopped => format!("{id} of {name} is stopped: resume it with `kill -CONT PID` on its machine"),
        Life::Dead => format!("{id} of {name} is dead: {IF_IT_LASTS}"),
        Life::Left => {
            format!(
                "{id} of {name} was shut down: start it with `systemctl start gaggle.target` or `gaggle up` on its machine"
            )
        }
    })
}

/// The host or hosts to which a disagreement is attributed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outlier {
    /// This host disagrees with most others.
    One(HostId),
    /// These two disagree, and no majority shows which is wrong.
    Pair(HostId, HostId),
}

impl Outlier {
    fn alarm(self, code: &str, text: String) -> ActiveAlarm {
        match self {
            Self::One(host) => ActiveAlarm::of_host(code, host, text),
            Self::Pair(one, other) => ActiveAlarm::new(format!("{code} {one} {other}"), text),
        }
    }
}

/// Attributes each disagreement between two hosts to an outlier, and keeps the largest difference for each. `differ`
/// returns the second host's value minus the first one's, or `None` if they agree.
fn outliers(hosts: &[HostId], differ: impl Fn(HostId, HostId) -> Option<i64>) -> BTreeMap<Outlier, i64> {
    let is_outlier = |host: HostId| {
        let differing = hosts.iter().filter(|other| **other != host && differ(**other, host).is_some());
        differing.count() * 2 > hosts.len() - 1
    };

    let mut found = BTreeMap::new();
    for (place, one) in hosts.iter().enumerate() {
        for other in &hosts[place + 1..] {
            let Some(more) = differ(*one, *other) else { continue };
            let (outlier, more) = match (is_outlier(*one), is_outlier(*other)) {
                (true, false) => (Outlier::One(*one), -more),
                (false, true) => (Outlier::One(*other), more),
                (true, true) | (false, false) => (Outlier::Pair(*one, *other), more),
            };

            let most = found.entry(outlier).or_insert(more);
            if more.abs() > most.abs() {
                *most = more;
            }
        }
    }
    found
}

/// A hash of the topology file of each host that is up.
fn topology_files(views: &[HostView]) -> BTreeMap<HostId, u32> {
    views.iter().filter(|view| view.up).map(|view| (view.record.host, view.record.topology)).collect()
}

fn topology_alarms(files: &BTreeMap<HostId, u32>, alarms: &mut Vec<ActiveAlarm>) {
    let hosts: Vec<HostId> = files.keys().copied().collect();
    let next = "if this lasts more than a few seconds, compare `gaggle config check` and `gaggle config get` on each machine. Use `gaggle config set` for a setting that differs, and correct hand-written hosts in the file. If they match, a process could not apply the new file; see its log";
    alarms.extend(outliers(&hosts, |one, other| (files[&one] != files[&other]).then_some(1)).keys().map(|outlier| {
        outlier.alarm(
            "topology",
            match outlier {
                Outlier::One(host) => format!("{host} uses a different topology file from the other hosts: {next}"),
                Outlier::Pair(one, other) => format!("{one} and {other} use different topology files: {next}"),
            },
        )
    }));
}

fn network_alarms(hosts: &[HostStatus], files: &BTreeMap<HostId, u32>, alarms: &mut Vec<ActiveAlarm>) {
    let mut heard: BTreeMap<(HostId, HostId), HeardHost> = BTreeMap::new();
    for host in hosts.iter().filter(|host| host.up) {
        let links = host.report.iter().flat_map(|report| &report.health.heard);
        heard.extend(links.filter(|other| !other.is_silent()).map(|other| ((host.name, other.host), *other)));
    }
    let up: Vec<HostId> = hosts.iter().filter(|host| host.up).map(|host| host.name).collect();

    let lost = |one, other| {
        // With different topology files, packets may go to a wrong address and only seem lost.
        if files.get(&one) != files.get(&other) {
            return None;
        }
        let both = [heard.get(&(one, other)), heard.get(&(other, one))];
        both.into_iter().flatten().map(|heard| i64::from(heard.lost_percent)).max().filter(|lost| *lost > 0)
    };
    let next = "locate the loss with `ip -s link` and `ping`";
    alarms.extend(outliers(&up, lost).into_iter().map(|(outlier, lost)| {
        outlier.alarm(
            "packet_loss",
            match (outlier, lost.abs()) {
                (Outlier::One(host), lost) => {
                    format!("the network of {host} loses {lost} % of all packets: {next}")
                }
                (Outlier::Pair(one, other), lost) => {
                    format!("{lost} % of the packets between {one} and {other} are lost: {next}")
                }
            },
        )
    }));

    let next = "check time synchronization with `timedatectl`";
    alarms.extend(outliers(&up, |one, other| skew(&heard, one, other)).into_iter().map(|(outlier, us)| {
        let by = jiff::SignedDuration::from_secs(us.saturating_abs().saturating_add(500_000) / 1_000_000);
        let way = if us > 0 { "ahead" } else { "behind" };
        let text = match outlier {
            Outlier::One(host) => format!("the clock of {host} is {by:#} {way}: {next}"),
            Outlier::Pair(one, other) => format!("the clocks of {one} and {other} differ by {by:#}: {next}"),
        };
        outlier.alarm("clock", text).of_kind(AlarmKind::Clocks)
    }));
}

/// The second host's clock minus the first one's, in microseconds, if that exceeds the limit. Combining the
/// measurements of both directions cancels the network delay.
fn skew(heard: &BTreeMap<(HostId, HostId), HeardHost>, one: HostId, other: HostId) -> Option<i64> {
    let clock = |one, other| heard.get(&(one, other)).map(|heard| heard.clock_us);
    let skew = match (clock(one, other), clock(other, one)) {
        (Some(there), Some(back)) => there / 2 - back / 2,
        (Some(there), None) => there,
        (None, Some(back)) => back.saturating_neg(),
        (None, None) => return None,
    };
    let max = i64::try_from(limits::CLOCK_SKEW_MAX.as_micros()).unwrap_or(i64::MAX);
    (skew.saturating_abs() > max).then_some(skew)
}

/// The error in the dates of new posts, in days, that raises an alarm. A smaller one passes by itself.
const DATE_OFF_DAYS: i64 = 2;

/// Dates that are ahead and cannot be corrected, or that are behind because an isolated host ignores its clock.
fn date_alarm(hosts: &[HostView], statuses: &[HostStatus]) -> Option<String> {
    let micros = |wall: Wall| i64::try_from(wall.0).unwrap_or(i64::MAX);
    let up = hosts.iter().filter(|view| view.up).map(|view| &view.record);
    let mut ahead: Vec<i64> = up.map(|record| micros(record.version.wall()) - micros(record.wall)).collect();
    ahead.sort_unstable();

    // Use the median that is nearer to zero, so that there is no alarm if half of the clocks agree with the dates.
    let low = ahead.get(ahead.len().checked_sub(1)? / 2)?;
    let high = ahead.get(ahead.len() / 2)?;
    let days = 0.clamp(*low, *high) / i64::try_from(DAY.as_micros()).unwrap_or(i64::MAX);

    let by = days.abs();
    let next = "check each machine's clock with `timedatectl`";
    let credible = hosts.iter().filter(|view| view.up && view.record.wall >= CREDIBLE_SINCE).count();

    if days >= DATE_OFF_DAYS && credible * 2 <= statuses.len().max(hosts.len()) {
        Some(format!(
            "new posts may be dated {by} days ahead of most clocks: {next}. If all are correct, one was wrong earlier. Dates are corrected once most hosts are reachable"
        ))
    } else if days <= -DATE_OFF_DAYS {
        Some(format!(
            "new posts are dated {by} days behind most clocks: {next}. A correct clock is accepted as soon as another host is reachable"
        ))
    } else {
        None
    }
}

/// Adds alarms for replicas that differ. A host that differs from itself is damaged, and sequence number 0 means the
/// whole state instead of a block of the log.
fn difference_alarms(
    hosts: &[HostStatus],
    differences: impl IntoIterator<Item = (HostId, HostId, EntryId)>,
    alarms: &mut Vec<ActiveAlarm>,
) {
    let hosts: Vec<HostId> = hosts.iter().map(|host| host.name).collect();
    let mut states = BTreeSet::new();
    for (one, other, EntryId { origin, seq }) in differences {
        if one == other {
            alarms.push(ActiveAlarm::of_host("damaged", one, format!("the data of {one} is damaged: {REPLACE_DATA}")));
        } else if seq == Seq::ZERO {
            states.insert((one, other));
        } else {
            let block = format!("in the block that ends at {}", seq.0);
            let text = format!("{one} and {other} hold different entries of {origin} {block}: {REPAIRING}");
            alarms.push(Outlier::Pair(one, other).alarm("diverged", text));
        }
    }

    let differ = |one: HostId, other: HostId| states.contains(&(one.min(other), one.max(other))).then_some(1);
    alarms.extend(outliers(&hosts, differ).into_keys().map(|outlier| {
        outlier.alarm(
            "diverged",
            match outlier {
                Outlier::One(host) => {
                    format!("{host} has diverged from the other hosts, although it holds the same entries: {REPAIRING}")
                }
                Outlier::Pair(one, other) => {
                    format!("{one} and {other} hold the same entries but different state: {REPAIRING}")
                }
            },
        )
    }));
}

/// What to do about replicas that differ.
const REPAIRING: &str = "the hosts repair this once all run the current release (see `gaggle events`). If it lasts, run `gaggle doctor` on their machines";

#[cfg(test)]
mod tests;
