//! A private cluster of real processes for one test, with its own folder, ports and topology. One `gaggle up`
//! supervises it, or one per host.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::net::Ipv4Addr;
use std::path::PathBuf;

use gaggle_base::id::VersionVector;
use gaggle_client::ClientOptions;
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use super::cli::{self, Ended, binary};
use super::keeper::Up;
use super::ports::Ports;
use super::status::{Process, Status};
use super::{LOOK, PATIENCE};

/// The reference topology, whose ports are replaced.
const LENSS: &str = include_str!("../../../topology/lenss.toml");
/// The size of a disk whose power can be cut.
const DISK_BYTES: u64 = 256 << 20;
pub const HOSTS: [&str; 3] = ["lenss1", "lenss3", "lenss4"];

/// How many `gaggle up` supervisors run the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ups {
    /// One for all hosts, as on one machine.
    One,
    /// One for each host, as on three machines: a host can stay down.
    ForEachHost,
}

impl Ups {
    fn groups(self) -> Vec<&'static [&'static str]> {
        match self {
            Self::One => vec![&HOSTS],
            Self::ForEachHost => HOSTS.chunks(1).collect(),
        }
    }
}

/// The reference topology on ports of its own. Dropping it ends every process.
#[derive(Debug)]
pub struct Cluster {
    // Fields are dropped in order: the processes end, then their folder is removed, then the ports are released.
    ups: BTreeMap<&'static str, Up>,
    folder: TempDir,
    ports: Ports,
    how: Ups,
    /// Whether each host has only its first process.
    is_small: bool,
    /// The addresses of the hosts.
    addresses: [Ipv4Addr; 3],
    /// The command prefix of each `up`, by the name of its first host.
    wrappers: BTreeMap<&'static str, Vec<String>>,
}

impl Cluster {
    /// Starts a cluster, and waits until its status is healthy.
    pub async fn start(how: Ups) -> Self {
        let mut cluster = Self::prepare(how);
        cluster.start_again().await;
        cluster
    }

    /// As [`Self::start`], with only M1, W5 and W8. Use it unless a test needs several processes on one host.
    pub async fn start_small(how: Ups) -> Self {
        let mut cluster = Self::prepare_small(how);
        cluster.start_again().await;
        cluster
    }

    /// As [`Self::prepare`], with only M1, W5 and W8. Each has a gateway.
    pub fn prepare_small(how: Ups) -> Self {
        let mut cluster = Self::prepare(how);
        cluster.is_small = true;
        std::fs::write(cluster.topology(), cluster.lenss()).unwrap();
        cluster
    }

    /// Creates the folder and the topology, but starts no process.
    pub fn prepare(how: Ups) -> Self {
        Self::prepare_at(how, [Ipv4Addr::LOCALHOST; 3])
    }

    /// As `prepare`, with an address for each host.
    pub fn prepare_at(how: Ups, addresses: [Ipv4Addr; 3]) -> Self {
        let ports = Ports::reserve();
        let folder = TempDir::with_prefix("gaggle-it-").unwrap();
        let cluster =
            Self { ups: BTreeMap::new(), folder, ports, how, is_small: false, addresses, wrappers: BTreeMap::new() };
        std::fs::write(cluster.topology(), cluster.lenss()).unwrap();
        cluster
    }

    /// As `prepare`, with only W5 on lenss3. It runs the first of [`Self::gateways`].
    pub fn prepare_one_process() -> Self {
        let cluster = Self::prepare(Ups::ForEachHost);
        let [gateway, ..] = cluster.gateways();
        let process = format!("{{ id = 'W5', role = 'worker', addr = '{}', http = '{gateway}' }}", cluster.addr(5));
        let topology = format!("cluster = 'lenss'\nhost = [{{ name = 'lenss3', process = [{process}] }}]");
        std::fs::write(cluster.topology(), topology).unwrap();
        cluster
    }

    /// Adds a prefix to the command that starts a host. The prefix must `exec` the command, so that the pid stays the
    /// same.
    pub fn wrap(&mut self, host: &str, words: Vec<String>) {
        self.wrappers.entry(self.group_of(host)[0]).or_default().extend(words);
    }

    /// The hosts that share an `up` with `host`, including itself.
    fn group_of(&self, host: &str) -> &'static [&'static str] {
        self.how.groups().into_iter().find(|group| group.contains(&host)).unwrap()
    }

    /// The reference topology with this cluster's ports and folders.
    pub fn lenss(&self) -> String {
        let mut text = LENSS.replace("\"../", "\"");
        // Lift the write quota, which tests would exceed. Also open registration and reading, because a cluster that
        // other machines can reach requires an invite and a login by default.
        let people = "[people]\nmegabytes_per_day = 1_000_000\nregistration = \"open\"\npublic = true\n\n[[host]]";
        text = text.replacen("[[host]]", people, 1);
        if self.is_small {
            text.truncate(text.find("[[host]]").unwrap());
            let processes = [("M1", "master", 1), ("W5", "worker", 5), ("W8", "worker", 8)];
            for ((host, http), (id, role, number)) in HOSTS.iter().zip(self.gateways()).zip(processes) {
                text += &format!("[[host]]\nname = \"{host}\"\n\n[[host.process]]\nid = \"{id}\"\nrole = \"{role}\"\n");
                text += &format!("addr = \"{}\"\nhttp = \"{http}\"\n\n", self.addr(number));
            }
            return text;
        }
        for number in 1..=10 {
            text = text.replace(&format!("\"127.0.0.1:{}\"", 6_000 + number), &format!("\"{}\"", self.addr(number)));
        }
        // Tests count the clients of the hosts with workers, so these have no gateway. The demo's test has them all.
        for port in [6_083, 6_084] {
            text = text.replace(&format!("http = \"127.0.0.1:{port}\"\n"), "");
        }
        for (number, gateway) in self.gateways().iter().enumerate() {
            text = text.replace(&format!("127.0.0.1:{}", 6_080 + number), gateway);
        }
        text
    }

    /// The gateways' HTTP addresses. They are on loopback, whatever addresses the hosts have.
    pub fn gateways(&self) -> [String; 3] {
        [11, 12, 13].map(|number| format!("{}:{}", Ipv4Addr::LOCALHOST, self.ports.get(number)))
    }

    /// The address of the process with this number (W5 has 5).
    pub fn addr(&self, number: u16) -> String {
        let host = match number {
            1..=4 => 0,
            5..=7 => 1,
            _ => 2,
        };
        format!("{}:{}", self.addresses[host], self.ports.get(number))
    }

    pub fn path(&self, inner: &str) -> PathBuf {
        self.folder.path().join(inner)
    }

    pub fn topology(&self) -> PathBuf {
        self.path("lenss.toml")
    }

    /// Starts every `up` that is not running, and waits until the cluster is healthy.
    pub async fn start_again(&mut self) {
        self.start_what_can();
        self.wait("healthy", Status::is_healthy).await;
    }

    /// Like `start_again`, but does not wait for health, so a host may fail to start.
    pub fn start_what_can(&mut self) {
        for hosts in self.how.groups() {
            self.begin(hosts, self.topology());
        }
        for up in self.ups.values() {
            tokio::task::block_in_place(|| up.wait_ready(PATIENCE));
        }
    }

    /// Starts one host's processes, which were ended before, without waiting for them.
    pub fn start_host(&mut self, host: &'static str) {
        self.start_host_with(host, self.topology());
    }

    /// As `start_host`, with a topology file of its own, as each machine has one.
    pub fn start_host_with(&mut self, host: &'static str, topology: PathBuf) {
        assert_eq!(self.how, Ups::ForEachHost);
        self.begin(self.group_of(host), topology);
    }

    fn begin(&mut self, hosts: &'static [&'static str], topology: PathBuf) {
        let log = self.path(&format!("{}.log", hosts[0]));
        let wrapper = self.wrappers.get(hosts[0]).map(Vec::as_slice).unwrap_or_default();
        self.ups.entry(hosts[0]).or_insert_with(|| Up::start(wrapper, &topology, hosts, log));
    }

    /// Shuts the cluster down cleanly, with SIGTERM to every `up`.
    pub fn stop(&mut self) {
        let ups = std::mem::take(&mut self.ups);
        for up in ups.values() {
            up.signal(Signal::TERM);
        }
        for up in ups.into_values() {
            assert_eq!(tokio::task::block_in_place(|| up.wait(PATIENCE)), Some(0));
        }
        self.ports.wait_until_free();
    }

    /// Sends SIGTERM to the `up` of a host that `start_host` has started, and waits for it to exit.
    pub fn stop_host(&mut self, host: &str) {
        let up = self.ups.remove(host).unwrap();
        tokio::task::block_in_place(|| up.wait_ready(PATIENCE));
        up.signal(Signal::TERM);
        assert_eq!(tokio::task::block_in_place(|| up.wait(PATIENCE)), Some(0));
    }

    /// Kills only the supervisors, and waits for their children to exit on their own.
    pub fn kill_ups_only(&mut self) {
        let ups = std::mem::take(&mut self.ups);
        ups.values().for_each(|up| up.signal(Signal::KILL));
        for up in ups.into_values() {
            tokio::task::block_in_place(|| up.wait(PATIENCE));
        }
        self.ports.wait_until_free();
    }

    /// Kills the supervisors, and restarts them while their children may still be exiting.
    pub async fn kill_ups_and_start_again(&mut self) {
        let ups = std::mem::take(&mut self.ups);
        ups.values().for_each(|up| up.signal(Signal::KILL));
        self.start_again().await;
        drop(ups);
    }

    /// Puts a host's data on a small tmpfs, in a mount namespace that ends with its processes. Returns the reason if
    /// this machine does not allow that.
    pub async fn give_small_disk(&mut self, host: &str, size: &str) -> Result<(), String> {
        let namespace = ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c"];
        let mount = r#"mount -t tmpfs -o "size=$0" none "$1" && shift && exec "$@""#;
        self.mount(host, &namespace, &[mount, size, &format!("data/{host}")]).await
    }

    /// Puts the data of all hosts on a disk image, for [`Self::cut_power`]. Returns the reason if this machine does not
    /// allow that.
    pub async fn give_disk(&mut self) -> Result<(), String> {
        let disk = self.disk();
        File::create(&disk).unwrap().set_len(DISK_BYTES).unwrap();
        // `mkfs.ext4` may be missing, and its folder is often not in an ordinary user's `PATH`.
        let make = r#"PATH=$PATH:/usr/sbin:/sbin; exec mkfs.ext4 -q "$0""#;
        let made = cli::run(Command::new("sh").args(["-c", make, &disk]), "").await;
        if made.status != Some(0) {
            return Err(made.err);
        }
        let mount = r#"mount -o loop "$0" "$1" && shift && exec "$@""#;
        self.mount(HOSTS[0], &["unshare", "--mount", "sh", "-c"], &[mount, &disk, "data"]).await
    }

    /// The path of the disk image.
    fn disk(&self) -> String {
        self.path("disk").to_str().unwrap().to_owned()
    }

    /// Makes a host start in a mount namespace, after checking that the mount works. The last of `words` is the mount
    /// point.
    async fn mount(&mut self, host: &str, namespace: &[&str], words: &[&str]) -> Result<(), String> {
        let (folder, words) = words.split_last().unwrap();
        let folder = self.path(folder);
        std::fs::create_dir_all(&folder).unwrap();
        let words = [namespace, words, &[folder.to_str().unwrap()]].concat();
        let wrapper: Vec<String> = words.into_iter().map(str::to_owned).collect();
        let mut trial = Command::new(&wrapper[0]);
        let trial = cli::run(trial.args(&wrapper[1..]).arg("true"), "").await;
        if trial.status != Some(0) {
            return Err(trial.err);
        }
        self.wrap(host, wrapper);
        Ok(())
    }

    /// Fills a host's small disk until about `left` bytes are free. Returns the filler file, whose removal frees the
    /// space.
    pub fn fill_disk(&self, host: &str, left: u64) -> PathBuf {
        let up = &self.ups[self.group_of(host)[0]];
        let ballast = self.path(&format!("data/{host}/ballast"));
        // Reach the file through the processes' mount namespace.
        let ballast = PathBuf::from(format!("/proc/{}/root{}", up.pid(), ballast.display()));
        let mut file = std::fs::File::options().create(true).append(true).open(&ballast).unwrap();
        let disk = rustix::fs::fstatvfs(&file).unwrap();
        assert!(disk.f_blocks * disk.f_frsize <= 4 << 30, "the small disk is not mounted yet: wait for the host first");
        for block in [1_u64 << 20, 4_096] {
            let has_room = |file: &std::fs::File| {
                let found = rustix::fs::fstatvfs(file).unwrap();
                found.f_bavail * found.f_frsize >= left + block
            };
            while has_room(&file) && file.write_all(&vec![0; usize::try_from(block).unwrap()]).is_ok() {}
        }
        ballast
    }

    /// Simulates a power cut of the disk and all processes. Unsynced writes are lost, unless the kernel had already
    /// written them back.
    pub async fn cut_power(&mut self) {
        let status = self.wait("known pids", |status| status.processes().all(runs)).await;
        status.processes().for_each(|process| signal(process.pid, Signal::STOP));
        let after = self.path("disk-after");
        std::fs::copy(self.disk(), &after).unwrap();
        self.kill_all();
        std::fs::rename(after, self.disk()).unwrap();
    }

    /// Kills all processes at once, including the supervisors.
    pub fn kill_all(&mut self) {
        let ups = std::mem::take(&mut self.ups);
        for up in ups.values() {
            up.signal(Signal::KILL);
        }
        drop(ups);
        self.ports.wait_until_free();
    }

    /// Kills a host as a power cut would. All its processes are stopped first, so that none sees the others die.
    pub async fn kill_host(&mut self, host: &str) {
        let pids = self.pids_of(host).await;
        for pid in &pids {
            signal(*pid, Signal::STOP);
        }
        if self.how == Ups::ForEachHost {
            let up = self.ups.remove(host).unwrap();
            up.signal(Signal::KILL);
        }
        for pid in pids {
            // The process may already have died with its `up`.
            let _ = kill_process(Pid::from_raw(pid).unwrap(), Signal::KILL);
        }
    }

    /// Signals the `up` of a host. A stopped `up` restarts no processes.
    pub fn signal_up(&self, host: &str, signal: Signal) {
        self.ups[host].signal(signal);
    }

    pub async fn pids_of(&self, host: &str) -> Vec<i32> {
        let status = self.wait("known pids", |status| status.host(host).processes.iter().all(runs)).await;
        status.host(host).processes.iter().map(|process| process.pid).collect()
    }

    /// A command with this cluster, and its profiles, in its environment.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(binary());
        command.args(arguments).env("GAGGLE_TOPOLOGY", self.topology()).env("GAGGLE_HOME", self.path("home"));
        command.env_remove("GAGGLE_AS").current_dir(self.folder.path());
        command
    }

    /// Runs a command to its end.
    pub async fn gaggle(&self, arguments: &[&str]) -> Ended {
        cli::run(&mut self.command(arguments), "").await
    }

    /// Creates a recovery code for an account, retrying until the cluster version supports that.
    pub async fn invite_back(&self, name: &str) -> Value {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let ended = self.gaggle(&["invite", "--back", name, "--json"]).await;
            if !ended.err.contains("needs-upgrade") {
                return ended.json();
            }
            assert!(Instant::now() < deadline, "{ended:?}");
            sleep(LOOK).await;
        }
    }

    /// The output of `gaggle status --json`, or `None` if no process responds.
    pub async fn status(&self) -> Option<Status> {
        let mut command = self.command(&["status", "--json", "--timeout", "3"]);
        let ended = cli::run(command.env("GAGGLE_HOME", self.path("nobody")), "").await;
        match ended.status {
            Some(0 | 8) => Some(serde_json::from_str(&ended.out).unwrap()),
            Some(6 | 7) => None,
            _ => panic!("{ended:?}"),
        }
    }

    /// Waits for a status that satisfies `condition`, and returns it. `what` describes it in the panic after a timeout.
    pub async fn wait(&self, what: &str, condition: impl Fn(&Status) -> bool) -> Status {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let status = self.status().await;
            if let Some(status) = status.as_ref().filter(|status| condition(status)) {
                return status.clone();
            }
            assert!(Instant::now() < deadline, "not {what} in time: {status:#?}");
            // Each attempt starts a process, which would otherwise take much of a core from the cluster.
            sleep(4 * LOOK).await;
        }
    }

    /// Waits until the cluster is healthy and all hosts hold the same entries. They must cover `vector`, because a
    /// status may be a second old and show an earlier convergence.
    pub async fn wait_converged(&self, vector: &VersionVector) -> Status {
        let held = |status: &Status| status.hosts[0].holds(vector);
        self.wait("converged", |status| status.is_healthy() && status.is_converged() && held(status)).await
    }

    /// What a client needs to connect.
    pub fn options(&self) -> ClientOptions {
        ClientOptions::from_topology(self.topology()).unwrap()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for (name, up) in &self.ups {
                eprintln!("--- the last lines of {name} and others\n{}", up.log_tail());
            }
            if std::env::var_os("GAGGLE_IT_KEEP").is_some() {
                self.folder.disable_cleanup(true);
                eprintln!("kept: {}", self.folder.path().display());
            }
        }
        self.ups.clear();
        self.ports.wait_until_free();
    }
}

/// Whether the pid in a status is still alive. The process may have died and restarted since.
fn runs(process: &Process) -> bool {
    process.up && Pid::from_raw(process.pid).is_some_and(|pid| test_kill_process(pid).is_ok())
}

/// Sends a signal to a process of the cluster.
pub fn signal(pid: i32, signal: Signal) {
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
}
