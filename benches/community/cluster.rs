//! Three equal hosts on free ports of loopback, each with a gateway and a copy of a seeded store.

use std::fmt::Write as _;
use std::fs;
use std::io::{BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use gaggle_engine::replica::rows::Table;
use gaggle_node::store::{LmdbStore, Store};
use rustix::fs::{Advice, fadvise};
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use crate::http::{Connection, Request};
use crate::limits::{Limits, number_after};
use crate::seed::{self, Accounts, Seeder};
use crate::{Options, Result};

pub(crate) const HOSTS: [&str; 3] = ["a", "b", "c"];
/// The processes of each host, as in `topology/spread.toml`.
const ROLES: [&str; 4] = ["master", "worker", "worker", "connector"];
const START_MAX: Duration = Duration::from_secs(120);
/// The share of a core that an idle cluster stays below.
const IDLE_SHARE: f64 = 0.12;

/// The `gaggle up` of one host. Dropping it kills that, and the kernel then kills its children.
struct Host(Child);

impl Drop for Host {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

impl Host {
    fn pids(&self) -> Vec<String> {
        let tasks = fs::read_dir(format!("/proc/{}/task", self.0.id())).into_iter().flatten().flatten();
        let children: String = tasks.filter_map(|task| fs::read_to_string(task.path().join("children")).ok()).collect();
        format!("{children} {}", self.0.id()).split_whitespace().map(str::to_owned).collect()
    }

    /// The contents of a file in the `/proc` folder of each of its processes.
    fn read_all(&self, file: &str) -> Vec<String> {
        self.pids().iter().filter_map(|pid| fs::read_to_string(format!("/proc/{pid}/{file}")).ok()).collect()
    }
}

pub(crate) struct Cluster {
    hosts: Vec<Host>,
    /// After the hosts, which must be dropped first.
    limits: Vec<Limits>,
    pub(crate) gateways: Vec<SocketAddr>,
    gaggle: PathBuf,
    log: PathBuf,
    pub(crate) folder: TempDir,
}

impl Cluster {
    /// Seeds a store (see [`seed::store`]), starts the hosts and waits until every gateway is ready.
    pub(crate) async fn start(
        options: &Options,
        store: (&str, Accounts),
        fill: impl FnOnce(&mut Seeder) -> Result<()>,
    ) -> Result<Self> {
        let folder = TempDir::with_prefix("gaggle-community-")?;
        let limits = HOSTS.iter().map(|host| Limits::new(options, host, folder.path())).collect::<Result<_>>()?;
        let seeded = seed::store(options, folder.path(), store, fill)?;
        eprintln!("starting three hosts");
        for host in HOSTS {
            let data = folder.path().join("data").join(host);
            copy(&seeded, &data)?;
            LmdbStore::open(&data, &seed::identity()?)?.reassign(host.parse()?)?;
            if options.memory_mb.is_some() {
                // A page counts for the cgroup that has read it first.
                fadvise(fs::File::open(data.join("store/data.mdb"))?, 0, None, Advice::DontNeed)?;
            }
        }
        let log = options.log.clone().unwrap_or_else(|| folder.path().join("up.log"));
        let gateways = write_topology(&folder.path().join("topology.toml"), options)?;
        let gaggle = fs::canonicalize(&options.gaggle)?;
        let mut cluster = Self { hosts: Vec::new(), limits, gateways, gaggle, log, folder };
        HOSTS.iter().try_for_each(|_| cluster.start_a_host())?;
        let started = Instant::now();
        for gateway in &cluster.gateways {
            let probe = async || Connection::open(*gateway).await?.call(&Request::get(0, "/readyz")).await;
            while !matches!(probe().await, Ok(200)) {
                if started.elapsed() > START_MAX
                    || cluster.hosts.iter_mut().any(|up| !matches!(up.0.try_wait(), Ok(None)))
                {
                    return Err(format!("the cluster did not start:\n{}", fs::read_to_string(&cluster.log)?).into());
                }
                sleep(Duration::from_millis(100)).await;
            }
        }
        println!("ready after {:.1} s", started.elapsed().as_secs_f64());
        Ok(cluster)
    }

    /// Waits for the end of background work, such as the indexes that another build of the server makes anew.
    pub(crate) async fn wait_until_idle(&self) {
        let started = Instant::now();
        loop {
            let before = self.cpu_seconds();
            sleep(Duration::from_secs(1)).await;
            if self.cpu_seconds() - before < IDLE_SHARE {
                return println!("idle after {:.0} s", started.elapsed().as_secs_f64());
            }
        }
    }

    /// A command for this cluster, within the limits of a host if one is given.
    pub(crate) fn command(&self, host: Option<usize>) -> Command {
        let mut command =
            host.map_or_else(|| Command::new(&self.gaggle), |host| self.limits[host].command(&self.gaggle));
        command.env("GAGGLE_HOME", self.folder.path().join("home"));
        command.arg("--topology").arg(self.folder.path().join("topology.toml"));
        command
    }

    /// Starts the first host that is not running.
    pub(crate) fn start_a_host(&mut self) -> Result<()> {
        let host = self.hosts.len();
        let log = fs::File::options().create(true).append(true).open(&self.log)?;
        let mut up = self.command(Some(host));
        up.args(["up", "--host", HOSTS[host]]).stdout(log.try_clone()?).stderr(log);
        self.hosts.push(Host(up.spawn()?));
        Ok(())
    }

    /// Kills the last host that is running.
    pub(crate) fn kill_a_host(&mut self) {
        self.hosts.pop();
    }

    /// The hosts in the output of `gaggle status --json`.
    pub(crate) async fn status(&self) -> Result<serde_json::Value> {
        let mut command = self.command(None);
        let output = tokio::task::spawn_blocking(move || command.args(["status", "--json"]).output()).await??;
        let status = serde_json::from_slice::<serde_json::Value>(&output.stdout);
        Ok(status.map_err(|_| format!("no status: {}", String::from_utf8_lossy(&output.stderr)))?["hosts"].take())
    }

    /// The CPU time that all processes have used, in seconds.
    pub(crate) fn cpu_seconds(&self) -> f64 {
        let ticks = |stat: String| -> f64 {
            let fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
            fields.skip(11).take(2).filter_map(|ticks| ticks.parse::<f64>().ok()).sum()
        };
        let all: f64 = self.hosts.iter().flat_map(|host| host.read_all("stat")).map(ticks).sum();
        all / rustix::param::clock_ticks_per_second() as f64
    }

    /// The same to the nanosecond, but without the threads that have ended.
    pub(crate) fn exact_cpu_seconds(&self) -> f64 {
        let tasks = |pid: String| fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
        let stats = self.hosts.iter().flat_map(Host::pids).flat_map(tasks);
        let stats = stats.filter_map(|task| fs::read_to_string(task.path().join("schedstat")).ok());
        stats.filter_map(|stat| stat.split(' ').next()?.parse::<f64>().ok()).sum::<f64>() / 1e9
    }

    /// The pages of 4 KiB that all processes have read from the disk.
    pub(crate) fn pages_read(&self) -> f64 {
        let files = self.hosts.iter().flat_map(|host| host.read_all("io"));
        files.filter_map(|text| number_after(&text, "read_bytes:")).sum::<u64>() as f64 / 4_096.0
    }

    /// Fails if a process was killed for lack of memory. Its counters are then missing too.
    pub(crate) fn check_memory(&self) -> Result<()> {
        match self.limits.iter().map(Limits::kills).sum::<u64>() {
            0 => Ok(()),
            kills => Err(format!("{kills} processes were killed for lack of memory").into()),
        }
    }

    /// The anonymous memory of the host that has most, in MB.
    pub(crate) fn anonymous_megabytes(&self) -> u64 {
        let kibibytes = |status: String| number_after(&status, "RssAnon:");
        let of_host = |host: &Host| host.read_all("status").into_iter().filter_map(kibibytes).sum::<u64>();
        self.hosts.iter().map(of_host).max().unwrap_or(0) * 1_024 / 1_000_000
    }

    /// The writes of records that the first host stores.
    pub(crate) fn record_rows(&self) -> Result<u64> {
        let store = LmdbStore::open_existing(&self.folder.path().join("data/a"), &seed::identity()?)?;
        let mut count = 0;
        store.read(&mut |rows| count = rows.count(Table::Settings))?;
        Ok(count)
    }
}

/// Copies a file or a folder.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<()> {
    if from.is_file() {
        return copy_file(from, to);
    }
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        copy(&from.join(&name), &to.join(&name))?;
    }
    Ok(())
}

/// Leaves a file as a running host would have it: synced, and cached page by page. After `fs::copy`, the first commit
/// would sync all of it, and later ones whole folios.
fn copy_file(from: &Path, to: &Path) -> Result<()> {
    let mut from = BufReader::with_capacity(1 << 20, fs::File::open(from)?);
    let mut to = fs::File::create(to)?;
    let mut page = vec![0; rustix::param::page_size()];
    while let length @ 1.. = from.read(&mut page)? {
        to.write_all(&page[..length])?;
    }
    Ok(to.sync_all()?)
}

/// Returns the addresses of the gateways.
fn write_topology(path: &Path, options: &Options) -> Result<Vec<SocketAddr>> {
    let mut text = format!("cluster = '{}'\ndata = 'data'\ncerts = 'certs'\n", seed::identity()?.cluster);
    text += "[web]\nbehind_proxy = true\nurl = 'https://bench.example'\n";
    if options.routes {
        text += "[people]\npublic = true\nregistration = 'open'\n[federation]\nenabled = true\n";
    }
    // All stay bound until the end, so that no port is chosen twice.
    let mut sockets = Vec::new();
    let mut listeners = Vec::new();
    for host in HOSTS {
        writeln!(text, "[[host]]\nname = '{host}'")?;
        for (number, role) in ROLES.into_iter().enumerate() {
            let socket = UdpSocket::bind("127.0.0.1:0")?;
            writeln!(
                text,
                "[[host.process]]\nid = '{host}{number}'\nrole = '{role}'\naddr = '{}'",
                socket.local_addr()?
            )?;
            sockets.push(socket);
            if role == "master" {
                let listener = TcpListener::bind("127.0.0.1:0")?;
                writeln!(text, "http = '{}'", listener.local_addr()?)?;
                listeners.push(listener);
            }
        }
    }
    fs::write(path, text)?;
    listeners.iter().map(|listener| Ok(listener.local_addr()?)).collect()
}
