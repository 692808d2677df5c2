//! A small cluster for tests of gateways. Each host has its own folder and topology file, and nothing restarts a process.

use std::collections::BTreeMap;
use std::fmt::{Debug, Write as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use gaggle_client::v2::Client;
use gaggle_client::{ClientOptions, Identity};
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use super::cli::{self, Ended, binary};
use super::keeper::Up;
use super::ports::Ports;
use super::{LOOK, PATIENCE};

/// The name in the site's URL.
pub const NAME: &str = "gaggle.test";

/// A process: its id, whose first letter is its host, and the IP address of its gateway if it has one.
pub type Process = (&'static str, Option<Ipv4Addr>);

/// Dropping it ends every process.
#[derive(Debug)]
pub struct Site {
    pub running: BTreeMap<&'static str, Up>,
    processes: Vec<Process>,
    folder: TempDir,
    ports: Ports,
}

/// Retries until it succeeds.
pub async fn eventually<T, E: Debug>(what: &str, attempt: impl AsyncFn() -> Result<T, E>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match attempt().await {
            Ok(value) => return value,
            Err(error) => assert!(Instant::now() < deadline, "timed out waiting for {what}: {error:?}"),
        }
        sleep(4 * LOOK).await;
    }
}

fn host_of(id: &str) -> String {
    id[..1].to_lowercase()
}

impl Site {
    /// Prepares up to seven processes. `more` continues the `[web]` table of the topology.
    pub fn new(processes: &[Process], more: &str) -> Self {
        let folder = TempDir::with_prefix("gaggle-site-").unwrap();
        let ports = Ports::reserve();
        let site = Self { running: BTreeMap::new(), processes: processes.to_vec(), folder, ports };
        site.configure(more);
        site
    }

    /// Writes the topology files.
    pub fn configure(&self, more: &str) {
        let mut text = format!(
            "cluster = \"site\"\ncerts = \"../certs\"\ndata = \"../data\"\n[web]\nurl = \"https://{NAME}\"\n{more}\n"
        );
        for of_host in self.processes.chunk_by(|one, other| host_of(one.0) == host_of(other.0)) {
            writeln!(text, "[[host]]\nname = \"{}\"", host_of(of_host[0].0)).unwrap();
            for (id, http) in of_host {
                let port = self.ports.get(self.number(id));
                writeln!(text, "[[host.process]]\nid = \"{id}\"\nrole = \"worker\"\naddr = \"127.0.0.1:{port}\"")
                    .unwrap();
                if http.is_some() {
                    writeln!(text, "http = \"{}\"", self.gateway(id)).unwrap();
                }
            }
        }
        for (id, _) in &self.processes {
            std::fs::create_dir_all(self.path(&host_of(id))).unwrap();
            std::fs::write(self.topology(id), &text).unwrap();
        }
    }

    fn number(&self, id: &str) -> u16 {
        (1..).zip(&self.processes).find(|(_, process)| process.0 == id).unwrap().0
    }

    /// The UDP address of a process.
    pub fn address(&self, id: &str) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.ports.get(self.number(id))).into()
    }

    /// The address of a process's gateway.
    pub fn gateway(&self, id: &str) -> SocketAddr {
        let ip = self.processes.iter().find(|process| process.0 == id).unwrap().1.unwrap();
        (ip, self.ports.get(7 + self.number(id))).into()
    }

    pub fn path(&self, inner: &str) -> PathBuf {
        self.folder.path().join(inner)
    }

    fn topology(&self, id: &str) -> PathBuf {
        self.path(&host_of(id)).join("site.toml")
    }

    /// Starts processes, and waits until they have created their keys.
    pub async fn start(&mut self, ids: &[&'static str]) {
        self.start_with(&[binary().to_owned()], ids).await;
    }

    /// [`Self::start`] with another command line for the binary.
    pub async fn start_with(&mut self, program: &[String], ids: &[&'static str]) {
        for id in ids {
            let up = Up::node(program, &self.topology(id), id, self.path(&format!("{id}.log")));
            self.running.insert(id, up);
        }
        for id in ids {
            eventually("a key", async || self.path(&format!("certs/{id}.pub")).metadata()).await;
        }
    }

    /// Kills a process.
    pub fn kill(&mut self, id: &str) {
        drop(self.running.remove(id).unwrap());
    }

    /// Runs a command as an operator on the machine of a process, and sends it to that host.
    pub async fn gaggle(&self, id: &str, arguments: &[&str]) -> Ended {
        let mut command = Command::new(binary());
        command.args(arguments).args(["--via", &host_of(id)]).env_remove("GAGGLE_AS");
        cli::run(command.env("GAGGLE_TOPOLOGY", self.topology(id)).env("GAGGLE_HOME", self.path("nobody")), "").await
    }

    /// Waits until `gaggle status --json` on the machine of a process meets a condition.
    pub async fn wait(&self, id: &str, what: &str, is_met: impl Fn(&Value) -> bool) -> Value {
        eventually(what, async || {
            let ended = self.gaggle(id, &["status", "--json", "--timeout", "3"]).await;
            serde_json::from_str(&ended.out).ok().filter(&is_met).ok_or(ended)
        })
        .await
    }

    /// Connects with a key.
    pub async fn client(&self, identity: Identity) -> Client {
        let options = ClientOptions::from_topology(self.topology(self.processes[0].0)).unwrap();
        Client::connect(options.identity(identity)).await.unwrap()
    }

    /// The key of a process.
    pub fn identity(&self, id: &str) -> Identity {
        Identity::load(&self.path(&format!("certs/private/{id}.key"))).unwrap()
    }
}

/// The state of each gateway in a status: `ready`, or the code of its problem.
pub fn states(status: &Value) -> Vec<&str> {
    let gateways = status["gateways"].as_array().into_iter().flatten();
    gateways.map(|gateway| gateway["problem"]["code"].as_str().unwrap_or("ready")).collect()
}

impl Drop for Site {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for (id, up) in &self.running {
                eprintln!("--- the last lines of {id}\n{}", up.log_tail());
            }
        }
        self.running.clear();
        self.ports.wait_until_free();
    }
}
