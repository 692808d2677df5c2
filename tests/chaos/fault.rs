//! The faults, and the cluster that they are injected into.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Mutex;
use std::time::Duration;

use clap::ValueEnum;
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::sleep;

use crate::delay::{self, Delay};
use crate::network::{CLIENTS, Drops, Network};
use crate::{network, sandbox};
use gaggle_testkit::processes::clock;
use gaggle_testkit::processes::status::Host;
use gaggle_testkit::processes::{Cluster, HOSTS, Status, Ups};

/// How long a process is stopped, and how long a disk stays full after `status` has said so.
const SHORT: Duration = Duration::from_secs(1);
/// How long a network is broken: writes have long gone on with fewer copies then, and hosts are taken for down.
const BROKEN: Duration = Duration::from_secs(2);
/// How long a clock is wrong after every process has read it: a host that was killed has started with it.
const WRONG: Duration = Duration::from_secs(2);
/// By how much clocks are wrong, in seconds.
const CLOCK_ERRORS: [i64; 6] = [2, -2, 60, -60, 3_600, -3_600];
/// How many of a hundred packets are lost.
const LOSSES: [u32; 2] = [5, 20];
/// How late packets are.
const DELAYS: [Delay; 2] = [Delay { from: 10, to: 30 }, Delay { from: 50, to: 150 }];
/// Memory that a host's small disk takes when it is full.
const DISK_SIZE: &str = "512m";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Fault {
    /// kill -9 of the primary of a host that has clients.
    Kill,
    /// kill -9 of the relay of a host.
    KillRelay,
    /// kill -9 of the director.
    KillDirector,
    /// SIGSTOP of the primary of a host that has clients, SIGCONT a second later.
    Stop,
    /// kill -9 of all processes of a host that has clients.
    Host,
    /// Hosts are cut from each other, or from the clients, too.
    Partition,
    /// Packets are lost.
    Loss,
    /// Packets are late, each by another time.
    Delay,
    /// A host's disk is full.
    Disk,
    /// A host's clock is wrong.
    Clock,
}

impl Fault {
    /// Why this machine does not allow it, if it does not.
    pub(crate) fn obstacle(self) -> Option<String> {
        let try_script = |script: &str| run_in_new_network(script).err();
        match self {
            Self::Kill | Self::KillRelay | Self::KillDirector | Self::Stop | Self::Host => None,
            _ if !sandbox::is_inside() => Some("it needs network and mount namespaces".to_owned()),
            Self::Partition | Self::Loss => try_script("nft add table bridge chaos"),
            Self::Delay => {
                let redirect = delay::redirect(&[delay::DEVICE.to_owned()]);
                try_script(&format!("ip tuntap add dev {} mode tap && nft '{redirect}'", delay::DEVICE))
            }
            Self::Disk => None,
            Self::Clock => clock::library().is_none().then(|| "libfaketime is missing: install faketime".to_owned()),
        }
    }

    /// Whether both can happen at the same time: two of one kind would undo each other.
    pub(crate) fn can_join(self, other: Self) -> bool {
        let kind = |fault: Self| match fault {
            Self::Kill | Self::KillRelay | Self::KillDirector | Self::Stop | Self::Host => 0,
            Self::Partition | Self::Loss => 1,
            Self::Delay => 2,
            Self::Disk => 3,
            Self::Clock => 4,
        };
        kind(self) != kind(other)
    }
}

fn run_in_new_network(script: &str) -> Result<(), String> {
    sandbox::run(Command::new("unshare").args(["--net", "sh", "-c", script]), "")
}

/// A cluster, and what of its surroundings can be broken.
#[derive(Debug)]
pub(crate) struct Laboratory {
    // In this order: processes end before their network goes.
    pub(crate) cluster: Cluster,
    network: Option<Network>,
    /// The hosts whose disks can be filled.
    disks: Vec<&'static str>,
    /// Processes that were killed: a status that still names one of them is from before.
    killed: Mutex<BTreeSet<i32>>,
}

impl Laboratory {
    /// Starts a cluster that allows these faults.
    pub(crate) async fn start(faults: &[Fault]) -> Self {
        let needs_network = faults.iter().any(|fault| matches!(fault, Fault::Partition | Fault::Loss | Fault::Delay));
        let network = needs_network.then(Network::start);
        let addresses = [0, 1, 2].map(|place| if needs_network { network::addr(place) } else { Ipv4Addr::LOCALHOST });
        let mut cluster = Cluster::prepare_at(Ups::ForEachHost, addresses);
        let disks = match faults {
            [Fault::Disk] => HOSTS.to_vec(),
            // Syncs of a small disk, which is memory, cost nothing: the other hosts keep their real disks.
            _ if faults.contains(&Fault::Disk) => vec![HOSTS[2]],
            _ => Vec::new(),
        };
        for (place, host) in HOSTS.into_iter().enumerate() {
            if let Some(network) = &network {
                cluster.wrap(host, network.wrapper(place));
            }
            if disks.contains(&host) {
                cluster.give_small_disk(host, DISK_SIZE).await.unwrap();
            }
            if faults.contains(&Fault::Clock) {
                let file = cluster.path(&format!("clock-{host}"));
                clock::set(&file, 0);
                cluster.wrap(host, clock::wrapper(&file));
            }
        }
        cluster.start_again().await;
        if faults.contains(&Fault::Clock) {
            let status = cluster.status().await.unwrap();
            assert!(status.processes().all(|process| clock::is_read_by(process.pid)), "libfaketime has no effect");
        }
        Self { cluster, network, disks, killed: Mutex::new(BTreeSet::new()) }
    }

    /// Waits until nothing is wrong, and every process runs again.
    pub(crate) async fn wait_healthy(&self) -> Status {
        let runs = |pid: &i32| !self.killed.lock().unwrap().contains(pid);
        let is_healthy = |status: &Status| {
            status.is_healthy()
                && status.hosts.iter().all(|host| host.up && host.serving.is_some())
                && status.processes().all(|process| process.up && runs(&process.pid))
                && status.hosts.iter().any(|host| host.sessions > 0)
        };
        self.cluster.wait("healthy and busy", is_healthy).await
    }

    /// Injects one fault, or two at the same time. Returns when it is over, and tells what it was; the cluster may need
    /// some time to recover. The turn chooses whom it hits.
    pub(crate) async fn inject(&self, faults: &[Fault], turn: usize) -> String {
        let status = self.wait_healthy().await;
        let other = async {
            match faults.get(1) {
                Some(fault) => format!(", {fault:?} {}", self.inject_one(*fault, &status, turn).await),
                None => String::new(),
            }
        };
        let (one, other) = tokio::join!(self.inject_one(faults[0], &status, turn), other);
        format!("{:?} {one}{other}", faults[0])
    }

    async fn inject_one(&self, fault: Fault, status: &Status, turn: usize) -> String {
        let busy: Vec<&Host> = status.hosts.iter().filter(|host| host.sessions > 0).collect();
        let busy = busy[turn % busy.len()];
        let with_duty = |duty: &str| -> Vec<&str> {
            let has_duty = status.processes().filter(|process| process.duties.iter().any(|had| had == duty));
            has_duty.map(|process| process.id.as_str()).collect()
        };
        match fault {
            Fault::Kill => self.kill(status, &[busy.serving.as_deref().unwrap()]),
            Fault::KillRelay => {
                let relays = with_duty("relay");
                self.kill(status, &[relays[turn % relays.len()]])
            }
            Fault::KillDirector => self.kill(status, &with_duty("direct")),
            Fault::Stop => {
                let id = busy.serving.as_deref().unwrap();
                signal(status.process(id).pid, Signal::STOP);
                sleep(SHORT).await;
                signal(status.process(id).pid, Signal::CONT);
                id.to_owned()
            }
            Fault::Host => self.kill_host(status, &busy.name),
            Fault::Partition => {
                let busy = HOSTS.iter().position(|host| *host == busy.name).unwrap();
                self.drop_packets(Drops::Links(links_to_cut(turn, busy))).await
            }
            Fault::Loss => self.drop_packets(Drops::Percent(LOSSES[turn % LOSSES.len()])).await,
            Fault::Delay => {
                let delay = DELAYS[turn % DELAYS.len()];
                self.network.as_ref().unwrap().delay(delay, BROKEN).await;
                format!("{} to {} ms", delay.from, delay.to)
            }
            Fault::Disk => self.fill_disk(status, turn).await,
            Fault::Clock => self.change_clock(status, turn).await,
        }
    }

    fn kill(&self, status: &Status, ids: &[&str]) -> String {
        let pids: Vec<i32> = ids.iter().map(|id| status.process(id).pid).collect();
        self.killed.lock().unwrap().extend(&pids);
        // As a power cut: stopped first, none of them sees another one die.
        pids.iter().for_each(|pid| signal(*pid, Signal::STOP));
        pids.iter().for_each(|pid| signal(*pid, Signal::KILL));
        ids.join(" ")
    }

    fn kill_host(&self, status: &Status, host: &str) -> String {
        let ids: Vec<&str> = status.host(host).processes.iter().map(|process| process.id.as_str()).collect();
        self.kill(status, &ids)
    }

    async fn drop_packets(&self, drops: Drops) -> String {
        let network = self.network.as_ref().unwrap();
        network.drop_only(&drops);
        sleep(BROKEN).await;
        network.drop_only(&Drops::Nothing);
        let name = |place: usize| if place == CLIENTS { "clients" } else { HOSTS[place] };
        match drops {
            Drops::Links(links) => {
                let links = links.iter().map(|(from, to)| format!("{}>{}", name(*from), name(*to)));
                links.collect::<Vec<_>>().join(" ")
            }
            Drops::Percent(percent) => format!("{percent} %"),
            Drops::Nothing => String::new(),
        }
    }

    /// In every second round, the host's processes start on a full disk.
    async fn fill_disk(&self, status: &Status, turn: usize) -> String {
        let host = self.disks[turn % self.disks.len()];
        let restarts = !(turn / self.disks.len()).is_multiple_of(2);
        let ballast: PathBuf = self.cluster.fill_disk(host, 0);
        if restarts {
            self.kill_host(status, host);
        }
        let is_full = |status: &Status| status.alarms.iter().any(|alarm| alarm.contains(&format!("{host} is full")));
        self.cluster.wait("saying that the disk is full", is_full).await;
        sleep(SHORT).await;
        std::fs::remove_file(ballast).unwrap();
        format!("{host}{}", if restarts { ", restarted" } else { "" })
    }

    /// In the first round of all errors, and every second one after it, the host's processes start with the wrong clock:
    /// those that run already go on from the time that they have reached.
    async fn change_clock(&self, status: &Status, turn: usize) -> String {
        let (host, seconds) = (HOSTS[turn % HOSTS.len()], CLOCK_ERRORS[turn % CLOCK_ERRORS.len()]);
        let restarts = (turn / CLOCK_ERRORS.len()).is_multiple_of(2);
        let file = self.cluster.path(&format!("clock-{host}"));
        clock::set(&file, seconds);
        sleep(clock::READ_AFTER).await;
        if restarts {
            self.kill_host(status, host);
        }
        sleep(WRONG).await;
        clock::set(&file, 0);
        format!("{host} {seconds:+} s{}", if restarts { ", restarted" } else { "" })
    }
}

/// Of two faults at once, one may have killed this process already.
fn signal(pid: i32, signal: Signal) {
    let _ = kill_process(Pid::from_raw(pid).unwrap(), signal);
}

/// What is cut the nth time: a host from the others; the way from one host to another, but not back; a busy host from
/// everything, clients included; the other hosts from each other.
fn links_to_cut(turn: usize, busy: usize) -> Vec<(usize, usize)> {
    let both = |one: usize, other: usize| [(one, other), (other, one)];
    let host = if turn % 4 == 2 { busy } else { (turn + turn / 4) % 3 };
    let (one, other) = ((host + 1) % 3, (host + 2) % 3);
    match turn % 4 {
        0 => [both(host, one), both(host, other)].concat(),
        1 => vec![(host, one)],
        2 => [both(host, one), both(host, other), both(host, CLIENTS)].concat(),
        _ => both(one, other).to_vec(),
    }
}
