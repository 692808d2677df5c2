//! A mesh of real processes in a temporary folder.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

/// The reference topology, whose ports are replaced.
const LENSS: &str = include_str!("../../topology/lenss.toml");

/// Writes the reference topology into a folder: without gateways, with the ten ports after this one, and with further settings.
pub(crate) fn lay_topology(folder: &Path, port: u16, settings: &str) -> PathBuf {
    let mut text = LENSS.replace("\"../", "\"");
    for number in 1..=10_u16 {
        text = text.replace(&format!(":{}\"", 6_000 + number), &format!(":{}\"", port + number));
    }
    let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with("http")).chain([settings]).collect();
    let path = folder.join("lenss.toml");
    fs::write(&path, lines.join("\n")).unwrap();
    path
}

/// A running `gaggle up`; dropped, its processes end.
pub(crate) struct Up(Child);

impl Up {
    /// Starts these hosts, or all.
    pub(crate) fn start(topology: &Path, hosts: &[&str]) -> Self {
        let log = fs::File::options().create(true).append(true).open(topology.with_file_name("up.log")).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_gaggle"));
        command.args(["up", "--json", "--topology"]).arg(topology).stdout(Stdio::piped()).stderr(log);
        for host in hosts {
            command.args(["--host", host]);
        }
        Self(command.spawn().unwrap())
    }

    pub(crate) fn wait_ready(&mut self) {
        let mut ready = String::new();
        BufReader::new(self.0.stdout.take().unwrap()).read_line(&mut ready).unwrap();
        assert!(!ready.is_empty(), "the mesh did not get ready");
    }
}

impl Drop for Up {
    fn drop(&mut self) {
        let _ = kill_process(Pid::from_child(&self.0), Signal::TERM);
        let _ = self.0.wait();
    }
}
