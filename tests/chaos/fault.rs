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

/// How long a process stays stopped, and how long a disk stays full after `status` has reported it.
const STALL_DURATION: Duration = Duration::from_secs(1);
/// How long a network fault lasts: long enough that writes continue with fewer copies and hosts are considered down.
const NETWORK_FAULT_DURATION: Duration = Duration::from_secs(2);
/// How long a clock stays wrong after every process has read it: long enough for a killed host to restart with it.
const CLOCK_FAULT_DURATION: Duration = Duration::from_secs(2);
/// The offsets of wrong clocks, in seconds.
const CLOCK_ERRORS: [i64; 6] = [2, -2, 60, -60, 3_600, -3_600];
/// The rates of packet loss, in percent.
const LOSSES: [u32; 2] = [5, 20];
/// The ranges of packet delay, in milliseconds.
const DELAYS: [Delay; 2] = [Delay { from: 10, to: 30 }, Delay { from: 50, to: 150 }];
/// The size of a disk that can be filled. It is held in memory.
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
    /// Returns the reason why this machine cannot inject the fault, if there is one.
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

    /// Whether the two faults can be injected together. Two faults of the same kind would undo each other.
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

/// A cluster, with the network and the disks that faults can break.
#[derive(Debug)]
pub(crate) struct Laboratory {
    // Fields are dropped in order, so the processes end before their network is removed.
    pub(crate) cluster: Cluster,
    network: Option<Network>,
    /// The hosts whose disks can be filled.
    disks: Vec<&'static str>,
    /// The pids of killed processes. A status that still lists one of them is stale.
    killed: Mutex<BTreeSet<i32>>,
}

impl Laboratory {
    /// Starts a cluster with the network, disks and clocks that these faults need.
    pub(crate) async fn start(faults: &[Fault]) -> Self {
        let needs_network = faults.iter().any(|fault| matches!(fault, Fault::Partition | Fault::Loss | Fault::Delay));
        let network = needs_network.then(Network::start);
        let addresses = [0, 1, 2].map(|index| if needs_network { network::addr(index) } else { Ipv4Addr::LOCALHOST });
        let mut cluster = Cluster::prepare_at(Ups::ForEachHost, addresses);
        let disks = match faults {
            [Fault::Disk] => HOSTS.to_vec(),
            // A small disk is in memory, where syncs cost nothing, so the other hosts keep their real disks.
            _ if faults.contains(&Fault::Disk) => vec![HOSTS[2]],
            _ => Vec::new(),
        };
        for (index, host) in HOSTS.into_iter().enumerate() {
            if let Some(network) = &network {
                cluster.wrap(host, network.wrapper(index));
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

    /// Injects one fault, or two at the same time, and returns a description once they have ended. The cluster may
    /// still be recovering then. `turn` selects the victim.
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
                sleep(STALL_DURATION).await;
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
                self.network.as_ref().unwrap().delay(delay, NETWORK_FAULT_DURATION).await;
                format!("{} to {} ms", delay.from, delay.to)
            }
            Fault::Disk => self.fill_disk(status, turn).await,
            Fault::Clock => self.change_clock(status, turn).await,
        }
    }

    fn kill(&self, status: &Status, ids: &[&str]) -> String {
        let pids: Vec<i32> = ids.iter().map(|id| status.process(id).pid).collect();
        self.killed.lock().unwrap().extend(&pids);
        // Stop all processes first, so that none sees another one die, as in a power cut.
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
        sleep(NETWORK_FAULT_DURATION).await;
        network.drop_only(&Drops::Nothing);
        let name = |index: usize| if index == CLIENTS { "clients" } else { HOSTS[index] };
        match drops {
            Drops::Links(links) => {
                let links = links.iter().map(|(from, to)| format!("{}>{}", name(*from), name(*to)));
                links.collect::<Vec<_>>().join(" ")
            }
            Drops::Percent(percent) => format!("{percent} %"),
            Drops::Nothing => String::new(),
        }
    }

    /// Fills a host's disk until an alarm reports it. In every second pass over the disks, the host also restarts while
    /// its disk is full.
    async fn fill_disk(&self, status: &Status, turn: usize) -> String {
        let host = self.disks[turn % self.disks.len()];
        let restarts = !(turn / self.disks.len()).is_multiple_of(2);
        let ballast: PathBuf = self.cluster.fill_disk(host, 0);
        if restarts {
            self.kill_host(status, host);
        }
        let is_full = |status: &Status| status.alarms.iter().any(|alarm| alarm.contains(&format!("{host} is full")));
        self.cluster.wait("saying that the disk is full", is_full).await;
        sleep(STALL_DURATION).await;
        std::fs::remove_file(ballast).unwrap();
        format!("{host}{}", if restarts { ", restarted" } else { "" })
    }

    /// Shifts a host's clock for a while. Running processes continue from the time that they have reached, so in every
    /// second pass over [`CLOCK_ERRORS`], starting with the first, the host also restarts with the wrong clock.
    async fn change_clock(&self, status: &Status, turn: usize) -> String {
        let host = HOSTS[turn % HOSTS.len()];
        let seconds = CLOCK_ERRORS[turn % CLOCK_ERRORS.len()];
        let restarts = (turn / CLOCK_ERRORS.len()).is_multiple_of(2);
        let file = self.cluster.path(&format!("clock-{host}"));
        clock::set(&file, seconds);
        sleep(clock::READ_AFTER).await;
        if restarts {
            self.kill_host(status, host);
        }
        sleep(CLOCK_FAULT_DURATION).await;
        clock::set(&file, 0);
        format!("{host} {seconds:+} s{}", if restarts { ", restarted" } else { "" })
    }
}

/// Sends a signal and ignores errors, because a simultaneous fault may have killed the process already.
fn signal(pid: i32, signal: Signal) {
    let _ = kill_process(Pid::from_raw(pid).unwrap(), signal);
}

/// The directed links to cut in this turn. Four kinds of partition alternate:
///
/// 1. One host is cut off from the other hosts.
/// 2. One link between hosts is cut in one direction only.
/// 3. The `busy` host is cut off from the other hosts and from the clients.
/// 4. Two hosts are cut off from each other, but both reach the third.
fn links_to_cut(turn: usize, busy: usize) -> Vec<(usize, usize)> {
    let both = |one: usize, other: usize| [(one, other), (other, one)];
    let host = if turn % 4 == 2 { busy } else { (turn + turn / 4) % 3 };
    let one = (host + 1) % 3;
    let other = (host + 2) % 3;
    match turn % 4 {
        0 => [both(host, one), both(host, other)].concat(),
        1 => vec![(host, one)],
        2 => [both(host, one), both(host, other), both(host, CLIENTS)].concat(),
        _ => both(one, other).to_vec(),
    }
}
