//! A cluster of one process with a home folder of its own, for tests of the command line's input.

use std::path::PathBuf;

use tempfile::TempDir;
use tokio::process::Command;

use super::PATIENCE;
use super::cli::{Ended, binary, run_with_bytes};
use super::keeper::Up;
use super::ports::Ports;
use super::site::eventually;

/// Dropping it ends the process.
#[derive(Debug)]
pub struct Single {
    up: Option<Up>,
    folder: TempDir,
    /// The cluster uses the ports 1 and 2.
    pub ports: Ports,
}

impl Single {
    /// Writes the topology file, and starts nothing.
    pub fn prepare() -> Self {
        let single =
            Self { up: None, folder: TempDir::with_prefix("gaggle-single-").unwrap(), ports: Ports::reserve() };
        std::fs::create_dir(single.path("home")).unwrap();
        std::fs::write(single.path("topology.toml"), single.topology()).unwrap();
        single
    }

    /// The text that [`Self::prepare`] writes.
    pub fn topology(&self) -> String {
        let process = format!("id = \"A1\"\nrole = \"worker\"\naddr = \"127.0.0.1:{}\"", self.ports.get(1));
        format!("cluster = \"c\"\n[[host]]\nname = \"a\"\n[[host.process]]\n{process}\nhttp = \"{}\"\n", self.gateway())
    }

    /// The address of its gateway.
    pub fn gateway(&self) -> String {
        format!("127.0.0.1:{}", self.ports.get(2))
    }

    pub fn path(&self, inner: &str) -> PathBuf {
        self.folder.path().join(inner)
    }

    /// Kills the process.
    pub fn stop(&mut self) {
        self.up = None;
        self.ports.wait_until_free();
    }

    /// Starts it, and waits until it is healthy, or only waits for the last pass of a takeover.
    pub async fn start(&mut self) {
        self.start_with(&[]).await;
    }

    /// [`Self::start`] with more environment variables, each as `NAME=VALUE`.
    pub async fn start_with(&mut self, variables: &[String]) {
        let home = [&["env".to_owned(), format!("HOME={}", self.path("home").display())], variables].concat();
        let up = Up::start(&home, &self.path("topology.toml"), &[], self.path("up.log"));
        up.wait_ready(PATIENCE);
        self.up = Some(up);
        eventually("a healthy cluster", async || {
            let status = self.gaggle(&["status"], b"").await;
            let is_ready = status.status == Some(0) || status.out.contains("a takeover has not finished");
            if is_ready { Ok(()) } else { Err(status) }
        })
        .await;
    }

    /// A program in its folder, with no environment but its home folder and topology.
    pub fn program(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        let mut command = Command::new(program);
        command.env_clear().env("HOME", self.path("home")).env("GAGGLE_TOPOLOGY", self.path("topology.toml"));
        command.current_dir(self.folder.path()).kill_on_drop(true);
        command
    }

    /// Runs a command to its end.
    pub async fn gaggle(&self, arguments: &[&str], input: &[u8]) -> Ended {
        run_with_bytes(self.program(binary()).args(arguments), input).await
    }
}
