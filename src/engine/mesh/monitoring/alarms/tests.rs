//! Tests that each problem raises one alarm, and that it names the right host.

use super::*;
use crate::mesh::testing::{id, record, two_hosts};
use crate::wire::heartbeat::HostRecord;
use crate::wire::report::HostReport;
use gaggle_base::id::{Digest, Epoch, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::{Role, Topology};

/// The texts of the alarms.
fn alarms(
    view: &ClusterView,
    hosts: &[HostStatus],
    differences: impl IntoIterator<Item = (HostId, HostId, EntryId)>,
) -> Vec<String> {
    super::alarms(view, hosts, differences).into_iter().map(|alarm| alarm.text).collect()
}

fn host(name: &str) -> HostId {
    name.parse().unwrap()
}

/// The status of a host that is up and reports this health.
fn status(name: &str, health: HostHealth) -> HostStatus {
    let worker = Some(id("W1"));
    let process =
        ProcessStatus { id: id("W1"), role: Role::Worker, addr: None, life: Life::Up, pid: 1, duties: vec![] };
    let at = Hlc(1);
    let trimmed_before = Hlc::ZERO;
    let differing = vec![];
    HostStatus {
        name: host(name),
        up: true,
        serving: worker,
        relaying: worker,
        directing: worker,
        epoch: Epoch(1),
        sessions: 0,
        vector: VersionVector::new(),
        digest: Digest::default(),
        entries: 0,
        lag: 0,
        disk_bytes: 0,
        report: Some(HostReport { host: host(name), at, wire: 1, trimmed_before, differing, health }),
        processes: vec![process],
    }
}

/// The alarms of hosts with these topology files.
fn alarms_of(hosts: &[HostStatus], files: &[u32]) -> Vec<String> {
    let topology: Topology = two_hosts();
    let view = |(status, file): (&HostStatus, &u32)| HostView {
        record: HostRecord { topology: *file, ..record(status.name, None) },
        up: true,
    };
    let views = hosts.iter().zip(files).map(view).collect();
    alarms(&ClusterView { topology: &topology, hosts: views, director: None }, hosts, [])
}

fn heard(of: &[(&str, i64, u8)]) -> HostHealth {
    let heard = |(name, clock_us, lost_percent): &(&str, i64, u8)| HeardHost {
        host: host(name),
        clock_us: *clock_us,
        lost_percent: *lost_percent,
    };
    HostHealth { heard: of.iter().map(heard).collect(), ..HostHealth::default() }
}

/// Asserts that there is exactly one alarm, that it has this prefix and that it names a command.
fn only(alarms: &[String], begins: &str) {
    assert!(alarms.len() == 1 && alarms[0].starts_with(begins) && alarms[0].contains('`'), "{alarms:?}");
}

#[test]
fn each_problem_of_a_host_has_an_alarm_that_names_a_command() {
    let of = |health| alarms_of(&[status("a", HostHealth::default()), status("b", health)], &[7, 7]);
    assert_eq!(of(HostHealth::default()), [""; 0]);
    let well = HostHealth::default;
    only(&of(HostHealth { disk: DiskSpace::Full, ..well() }), "the disk of b is full");
    only(&of(HostHealth { disk: DiskSpace::Low, disk_free: 5 << 20, ..well() }), "the disk of b has only 5 MiB left");
    only(&of(HostHealth { is_slow: true, commit_us: 200_000, ..well() }), "the disk of b is slow (200 ms per write)");
    only(&of(HostHealth { missing: 3, ..well() }), "b is missing 3 of the entries");
    let empty = |lag| alarms_of(&[status("a", well()), HostStatus { lag, ..status("b", well()) }], &[7, 7]);
    only(&empty(4_000), "b is catching up");
    assert_eq!(empty(3), [""; 0], "a new cluster");
    only(&of(HostHealth { drained: vec![id("W1")], ..well() }), "W1 of b is drained");
    let lives = |life| {
        let mut host = status("b", well());
        host.processes[0].life = life;
        alarms_of(&[host], &[7])
    };
    only(&lives(Life::Dead), "W1 of b is dead: if this lasts");
    only(&lives(Life::Left), "W1 of b was shut down");
}

#[test]
fn an_alarm_is_raised_when_no_gateway_runs() {
    let process = |host, id, http| {
        format!(
            "[[host]]\nname = \"{host}\"\n[[host.process]]\nid = \"{id}\"\nrole = \"worker\"\naddr = \"127.0.0.1:70{http}\"\n"
        )
    };
    let text =
        format!("cluster = \"c\"\n{}http = \"127.0.0.1:7080\"\n{}", process("a", "W1", 1), process("b", "W2", 2));
    let topology = Topology::parse(&text, "t.toml").unwrap();
    let view = ClusterView { topology: &topology, hosts: vec![], director: None };
    let [open, mut closed] = ["a", "a"].map(|name| status(name, HostHealth::default()));
    assert_eq!(alarms(&view, &[open], []), [""; 0]);
    closed.processes[0].life = Life::Stopped;
    let found = alarms(&view, &[closed], []);
    assert!(found.iter().any(|alarm| alarm.starts_with("no gateway is running")), "{found:?}");
}

#[test]
fn the_alarm_for_damaged_data_explains_the_recovery() {
    let topology: Topology = two_hosts();
    let upto = EntryId {
        origin: gaggle_base::id::Origin { host: host("b"), incarnation: 0 },
        seq: gaggle_base::id::Seq::ZERO,
    };
    let view = ClusterView { topology: &topology, hosts: vec![], director: None };
    let alarms = alarms(&view, &[status("b", HostHealth::default())], [(host("b"), host("b"), upto)]);
    only(&alarms, "the data of b is damaged: it is replaced automatically");
    assert!(alarms[0].contains("backup restore"), "without other hosts, an empty folder would lose everything");
}

#[test]
fn divergence_is_attributed_to_one_host_only_by_a_majority() {
    let topology = two_hosts();
    let hosts = ["a", "b", "c"].map(|name| status(name, HostHealth::default()));
    let view = ClusterView { topology: &topology, hosts: vec![], director: None };
    let state = EntryId { origin: gaggle_base::id::Origin { host: host("a"), incarnation: 0 }, seq: Seq::ZERO };
    let differing = |pairs: &[(&str, &str)]| {
        alarms(&view, &hosts, pairs.iter().map(|(one, other)| (host(one), host(other), state)))
    };
    only(&differing(&[("a", "c"), ("b", "c")]), "c has diverged from the other hosts");
    only(&differing(&[("a", "c")]), "a and c hold the same entries but different state");
}

#[test]
fn the_host_that_differs_from_most_others_is_named() {
    let well = || ["a", "b", "c"].map(|name| status(name, HostHealth::default()));
    only(&alarms_of(&well(), &[7, 8, 7]), "b uses a different topology file");
    only(&alarms_of(&well()[..2], &[7, 8]), "a and b use different topology files");
    let day = 86_400_000_000;
    // Packets need 2 s to c, and none to come back.
    let clocks = [
        status("a", heard(&[("b", 0, 0), ("c", day, 0)])),
        status("b", heard(&[("a", 0, 0), ("c", day, 0)])),
        status("c", heard(&[("a", -day - 2_000_000, 0), ("b", -day - 2_000_000, 0)])),
    ];
    only(&alarms_of(&clocks, &[7; 3]), "the clock of c is 24h 1s ahead");
    only(&alarms_of(&clocks[1..], &[7; 2]), "the clocks of b and c differ");
    let far = [status("a", heard(&[("b", -2_000_000, 0)])), status("b", heard(&[("a", -2_000_000, 0)]))];
    assert_eq!(alarms_of(&far, &[7; 2]), [""; 0], "latency is high, and the clocks are right");
}

#[test]
fn wrong_dates_raise_an_alarm_unless_half_of_the_clocks_agree_with_them() {
    const DAYS: u64 = 86_400_000_000;
    let of = |clocks: &[u64]| {
        let view = |(name, days): (&str, &u64)| {
            let version = Hlc::at(Wall(20_000 * DAYS));
            let wall = Wall(days * DAYS);
            HostView { record: HostRecord { version, wall, ..record(host(name), None) }, up: true }
        };
        let hosts = ["a", "b", "c"].into_iter().zip(clocks).map(view).collect();
        alarms(&ClusterView { topology: &two_hosts(), hosts, director: None }, &[], [])
    };
    let is_of_date = |alarms: &[String]| alarms.iter().any(|alarm| alarm.starts_with("new posts "));
    for right in [&[20_000][..], &[20_000, 5_000], &[35_000, 20_000], &[5_000, 20_000, 35_000], &[20_000, 20_000, 1]] {
        assert!(!is_of_date(&of(right)), "{right:?}");
    }
    let ahead = "new posts may be dated 15000 days ahead of most clocks: ";
    let behind = "new posts are dated 60 days behind most clocks: ";
    for (clocks, alarm) in
        [(&[5_000][..], ahead), (&[5_000, 4_000], ahead), (&[20_000, 5_000, 5_000], ahead), (&[20_060], behind)]
    {
        assert!(of(clocks).iter().any(|found| found.starts_with(alarm)), "{clocks:?}: {:?}", of(clocks));
    }
}

#[test]
fn a_lossy_host_is_distinguished_from_a_lossy_link() {
    let host_c = [status("a", heard(&[("c", 0, 28)])), status("b", heard(&[])), status("c", heard(&[("b", 0, 31)]))];
    only(&alarms_of(&host_c, &[7; 3]), "the network of c loses 31 %");
    let link = [status("a", heard(&[("c", 0, 28)])), status("b", heard(&[])), status("c", heard(&[]))];
    only(&alarms_of(&link, &[7; 3]), "28 % of the packets between a and c");
    only(&alarms_of(&link, &[8, 7, 7]), "a uses a different topology file");
}

#[test]
fn a_cut_link_is_distinguished_from_a_host_that_is_down() {
    let all = |of: [&[(&str, i64, u8)]; 3]| {
        let [a, b, c] = of.map(heard);
        [status("a", a), status("b", b), status("c", c)]
    };
    let cut = all([&[("b", 0, 0), ("c", 0, 100)], &[("a", 0, 0), ("c", 0, 0)], &[("a", 0, 100), ("b", 0, 0)]]);
    let down = |hosts: &[HostStatus; 3]| {
        let mut hosts = hosts.clone();
        hosts[2].up = false;
        hosts[2].report = None;
        hosts[2].processes[0].life = Life::Dead;
        alarms_of(&hosts, &[7; 3])
    };
    only(&alarms_of(&cut, &[7; 3]), "a and c cannot reach each other");
    assert_eq!(down(&cut), alarms_of(&cut, &[7; 3]), "a does not see c, and says the same");
    let dead = all([&[("b", 0, 0), ("c", 0, 100)], &[("a", 0, 0), ("c", 0, 100)], &[]]);
    only(&down(&dead), "c is down");
    assert_eq!(alarms_of(&dead, &[7; 3]), [""; 0], "it has just come back");
    let deaf = all([&[("b", 0, 0), ("c", 0, 0)], &[("a", 0, 0), ("c", 0, 0)], &[("a", 0, 100), ("b", 0, 0)]]);
    only(&alarms_of(&deaf, &[7; 3]), "a and c cannot reach each other");
}
