//! Machines that `gaggle init` and `gaggle host` set up. Each has its own home folder and loopback address.

mod backups;
mod mishaps;
mod package;
mod restarts;
mod services;
mod settings;

use std::fs;
use std::net::{TcpListener, UdpSocket};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use gaggle_client::v2::{Client, Operation};
use gaggle_client::{ClientOptions, Identity};
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::cli::{Ended, binary, run};
use gaggle_testkit::processes::keeper::{Up, log_tail};
use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::{App, LOOK, PATIENCE, skip};

/// A machine at 127.0.0.`number`. No command names a topology file: each finds the one that `init` wrote.
struct Machine {
    home: TempDir,
    address: String,
}

impl Machine {
    fn new(number: u8) -> Self {
        Self { home: tempfile::tempdir().unwrap(), address: format!("127.0.0.{number}") }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join("cluster").join(name)
    }

    async fn gaggle(&self, words: &str) -> Ended {
        self.gaggle_under(&[], words).await
    }

    async fn gaggle_under(&self, wrapper: &[String], words: &str) -> Ended {
        let mut program = wrapper.iter().map(String::as_str).chain([binary()]);
        let mut command = Command::new(program.next().unwrap());
        command.args(program).args(words.split(' ')).arg("--json").current_dir(self.home.path());
        run(command.env("GAGGLE_HOME", self.home.path()).env_remove("GAGGLE_TOPOLOGY").env_remove("GAGGLE_AS"), "")
            .await
    }

    /// Creates a cluster whose gateways use the port 8 of the block.
    async fn found(&self, ports: &Ports) -> Value {
        let address = &self.address;
        let port = ports.get(1);
        let http = ports.get(8);
        self.gaggle(&format!("init club --url http://localhost:{http} --address {address} --port {port}")).await.json()
    }

    async fn token(&self, flags: &str) -> String {
        text(&self.gaggle(format!("host add {flags}").trim()).await.json()["token"])
    }

    async fn join(&self, token: &str) -> Ended {
        self.gaggle(&format!("init --token {token} --address {}", self.address)).await
    }

    fn launch(&self, wrapper: &[String]) -> Up {
        Up::start(wrapper, &self.path("topology.toml"), &[], self.home.path().join("up.log"))
    }

    fn up(&self) -> Up {
        let up = self.launch(&[]);
        up.wait_ready(PATIENCE);
        up
    }

    /// Waits until this machine sees a healthy cluster of exactly these hosts.
    async fn wait_healthy(&self, hosts: &[&str]) {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let status = self.gaggle("status").await;
            if status.status == Some(0) && names(&status.json()["hosts"]) == hosts {
                return;
            }
            assert!(Instant::now() < deadline, "{status:?}");
            sleep(LOOK * 4).await;
        }
    }

    /// The names of the files in a folder of the cluster that end like this.
    fn files(&self, folder: &str, ending: &str) -> Vec<String> {
        let entries = fs::read_dir(self.path(folder)).unwrap();
        let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.retain(|name| name.ends_with(ending));
        names.sort();
        names
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- the last lines of {}\n{}", self.address, log_tail(&self.home.path().join("up.log")));
        }
    }
}

fn names(hosts: &Value) -> Vec<String> {
    hosts.as_array().unwrap().iter().map(|host| text(&host["name"])).collect()
}

#[track_caller]
fn assert_fails(ended: &Ended, status: i32, reason: &str) {
    assert!(ended.status == Some(status) && format!("{}{}", ended.out, ended.err).contains(reason), "{ended:?}");
}

/// Posts numbers until it is stopped, and returns how many. Any error fails the test.
async fn keep_posting(client: Client, stop: Arc<AtomicBool>) -> usize {
    let mut count = 0;
    while !stop.load(Ordering::Relaxed) {
        client.post(&count.to_string()).await.unwrap();
        count += 1;
        sleep(LOOK * 4).await;
    }
    count
}

/// Sends requests on new connections until it is stopped, and never retries. Any error fails the test.
fn keep_requesting(gateway: &str, stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        assert_eq!(App::at(vec![gateway.to_owned()], "").ask("GET", "/api/v2/instance", "").0, 200);
        std::thread::sleep(LOOK);
    }
}

/// Stops the load, also if the test fails.
struct Stop(Arc<AtomicBool>);

impl Drop for Stop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: a long series of faults"]
async fn one_machine_grows_to_three_under_load_then_loses_and_replaces_hosts() {
    let ports = Ports::reserve();
    let [a, b, c, new_b] = [1, 2, 3, 2].map(Machine::new);
    let invite = text(&a.found(&ports).await["invite"]);
    let _up_a = a.up();
    let added = a.gaggle("host add --count 2").await;
    let tokens: Vec<_> =
        added.out.lines().map(|line| text(&serde_json::from_str::<Value>(line).unwrap()["token"])).collect();
    let options = ClientOptions::from_topology(a.path("topology.toml")).unwrap().timeout(PATIENCE);
    let ann = Client::connect(options.identity(Identity::generate().unwrap())).await.unwrap();
    ann.write(Operation::register_with("ann".parse().unwrap(), Some(invite.parse().unwrap()))).await.unwrap();

    let stop = Arc::new(AtomicBool::new(false));
    let gateway = format!("127.0.0.1:{}", ports.get(8));
    let stopped = Arc::clone(&stop);
    let requests = tokio::task::spawn_blocking(move || keep_requesting(&gateway, &stopped));
    let grow = async {
        let _stop = Stop(Arc::clone(&stop));
        assert_eq!(b.join(&tokens[0]).await.json()["host"], "b");
        assert_eq!(c.join(&tokens[1]).await.json()["host"], "c");
        let ups = tokio::task::block_in_place(|| (b.up(), c.up()));
        b.wait_healthy(&["a", "b", "c"]).await;
        ups
    };
    let (posts, (up_b, up_c)) = tokio::join!(keep_posting(ann, Arc::clone(&stop)), grow);
    requests.await.unwrap();
    assert_eq!(b.files("certs", ".pub").len(), 12);
    assert_eq!(b.files("certs/private", ""), ["b-connector.key", "b-master.key", "b-worker1.key", "b-worker2.key"]);

    // A running host is removed by another than the first, and stops by itself.
    assert_fails(&b.gaggle("host remove b").await, 2, "is this machine");
    b.gaggle("host remove c").await.json();
    assert_eq!(up_c.wait(PATIENCE), Some(2));
    assert_fails(&c.gaggle("up").await, 2, "no longer the host c");
    a.wait_healthy(&["a", "b"]).await;
    assert_eq!(a.files("certs", ".pub").len(), 8);

    // A machine is lost with its disk.
    drop(up_b);
    let old_key = fs::read(a.path("certs/b-master.pub")).unwrap();
    assert_eq!(new_b.join(&a.token("--replace b").await).await.json()["host"], "b");
    let _up_b = new_b.up();
    new_b.wait_healthy(&["a", "b"]).await;
    assert_ne!(fs::read(a.path("certs/b-master.pub")).unwrap(), old_key);
    let invite = text(&new_b.gaggle("invite").await.json()["invite"]);
    new_b.gaggle(&format!("login bob --invite {invite} --via b")).await.json();
    assert_eq!(new_b.gaggle("profile ann --via b").await.json()["posts"], posts);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn a_token_enrols_one_machine_at_its_own_cluster_until_it_expires() {
    let ports = Ports::reserve();
    let [a, b, c, other] = [1, 2, 3, 1].map(Machine::new);
    a.found(&ports).await;
    let up = a.up();
    let short = a.token("x --expires 1s").await;
    let revoked = a.token("y").await;
    let token = a.token("").await;
    a.gaggle("host remove y").await.json();
    assert_fails(&c.join(&revoked).await, 5, "was revoked");
    assert_fails(&c.join(&token[..token.len() - 8]).await, 2, "incomplete");
    assert_fails(&other.join(&token).await, 2, "is already used");
    while a.gaggle("host list").await.out.contains(r#""host":"x""#) {
        sleep(LOOK).await;
    }
    assert_fails(&c.join(&short).await, 5, "has expired");

    b.join(&token).await.json();
    assert_fails(&c.join(&token).await, 5, "already used");
    assert_fails(&b.join(&token).await, 2, "already set up");
    // The only host with data stays, whatever a machine that has never started asks for.
    assert_fails(&b.gaggle("host remove a").await, 1, "b is not serving");
    let list = a.gaggle("host list").await.out;
    assert_eq!((list.lines().count(), list.matches(r#""state":"member""#).count()), (2, 2), "{list}");

    // Another cluster now answers at the same address.
    let token = a.token("").await;
    let other = Machine::new(1);
    drop(up);
    ports.wait_until_free();
    other.found(&ports).await;
    let _up = other.up();
    assert_fails(&c.join(&token).await, 5, "is not the one that issued this token");
}

/// A copy of the first machine stands for the other side of a partition, and its roster for what arrives when that heals.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn a_token_that_was_used_on_both_sides_raises_an_alarm_until_the_host_is_replaced() {
    let ports = Ports::reserve();
    let [a, other_side, left, right] = [1, 1, 2, 3].map(Machine::new);
    a.found(&ports).await;
    let token = {
        let _up = a.up();
        a.token("").await
    };
    ports.wait_until_free();
    assert!(Command::new("cp").arg("-a").arg(a.path("")).arg(other_side.path("")).status().await.unwrap().success());
    for (side, new) in [(&other_side, &left), (&a, &right)] {
        let up = side.up();
        new.join(&token).await.json();
        drop(up);
        ports.wait_until_free();
    }
    fs::copy(left.path("certs/roster"), a.path("certs/roster")).unwrap();
    let _up = a.up();
    let deadline = Instant::now() + PATIENCE;
    while !a.gaggle("status").await.out.contains("the token for b was used twice") {
        assert!(Instant::now() < deadline, "no alarm");
        sleep(LOOK * 4).await;
    }
    assert_eq!(a.gaggle("host list").await.out.matches(r#""state":"conflict""#).count(), 1);
    a.token("--replace b").await;
    a.wait_healthy(&["a"]).await;
    assert_eq!(a.files("certs", ".pub").len(), 4);
}

#[tokio::test]
async fn init_rejects_settings_that_cannot_work_and_writes_nothing() {
    let machine = Machine::new(1);
    for (flags, reason) in [
        ("club --url http://social.example --address 127.0.0.1", "unencrypted"),
        ("club --url https://127.0.0.1 --address 127.0.0.1", "need a public DNS name"),
        ("club --url social.example --address 127.0.0.1", "url must be a scheme and a host"),
        ("club --url http://localhost --address 203.0.113.1", "--listen"),
        ("club --url http://localhost --address 0.0.0.0", "cannot connect"),
        ("club --url http://localhost --address 127.0.0.1 --port 65534", "cannot start at"),
        ("club --url http://localhost --address 127.0.0.1 --host fourteen-chars", "longer than 13"),
        ("a/b --url http://localhost --address 127.0.0.1", "a cluster name must be"),
        ("--token x --dns --address 127.0.0.1", "cannot be used with"),
    ] {
        assert_fails(&machine.gaggle(&format!("init {flags}")).await, 2, reason);
        assert!(!machine.path("").exists(), "{flags}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_may_have_a_dns_name_and_listen_elsewhere() {
    let ports = Ports::reserve();
    let machine = Machine::new(1);
    let port = ports.get(1);
    let http = ports.get(8);
    let init = format!("init club --url http://localhost:{http} --address localhost --listen 127.0.0.1 --port {port}");
    let mut command = Command::new(binary());
    let path = machine.path("topology.toml");
    let printed = run(command.args(init.split(' ')).arg("--topology").arg(&path).current_dir("/"), "").await;
    assert!(printed.out.contains(&format!("gaggle up --topology {}", path.display())), "{printed:?}");
    let _up = machine.up();
    machine.wait_healthy(&["a"]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the default ports"]
async fn without_configuration_up_runs_the_reference_cluster_and_commands_find_it() {
    // Its ports are fixed, and a cluster of this machine's operator would be found first.
    let is_configured =
        ["/etc/gaggle/topology.toml", "/var/lib/gaggle/topology.toml"].iter().any(|path| fs::exists(path).unwrap());
    let is_taken = (6080..=6084).any(|port| TcpListener::bind(("127.0.0.1", port)).is_err());
    if is_configured || is_taken || (6001..=6010).any(|port| UdpSocket::bind(("127.0.0.1", port)).is_err()) {
        return skip("this machine runs a cluster");
    }
    let machine = Machine::new(1);
    let log = machine.home.path().join("up.log");
    let up = Up::unconfigured(machine.home.path(), log.clone());
    up.wait_ready(PATIENCE);
    machine.gaggle("login ann").await.json();
    machine.gaggle("post hello").await.json();
    let folder = machine.home.path().join("reference");
    assert!(folder.join("data/lenss3").is_dir());
    assert!(fs::read_to_string(log).unwrap().contains(&format!("keeps its data and keys in {}", folder.display())));
    assert_fails(&machine.gaggle("host add").await, 2, "was not created by `gaggle init`");
}
