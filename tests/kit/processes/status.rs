//! `gaggle status --json`, read as a script would read it.

use std::collections::BTreeMap;

use gaggle_base::id::{HostId, Origin, Seq, VersionVector};
use serde::Deserialize;

#[derive(Debug, Clone, Deserialize)]
pub struct Status {
    pub degraded: bool,
    pub alarms: Vec<String>,
    pub hosts: Vec<Host>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Host {
    pub name: String,
    pub up: bool,
    pub serving: Option<String>,
    pub epoch: u64,
    pub sessions: u32,
    pub digest: String,
    /// None while it has not said.
    pub wire: Option<u16>,
    pub trimmed_before: Option<String>,
    pub vector: BTreeMap<String, u64>,
    pub entries: u64,
    pub processes: Vec<Process>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Process {
    pub id: String,
    pub up: bool,
    pub pid: i32,
    pub duties: Vec<String>,
}

impl Host {
    /// How far it holds an origin's log.
    pub fn seq(&self, origin: Origin) -> u64 {
        self.vector.get(&origin.to_string()).copied().unwrap_or(0)
    }

    /// Whether it holds all of this. An origin of a former incarnation is named no more once every host has it; what it
    /// held counts still.
    pub fn holds(&self, vector: &VersionVector) -> bool {
        let renewed = |host: HostId| self.vector.keys().any(|named| named.starts_with(&format!("{host}.")));
        let held = |(origin, seq): (Origin, Seq)| match self.seq(origin) {
            0 => renewed(origin.host),
            found => found >= seq.0,
        };
        self.entries >= vector.iter().map(|(_, seq)| seq.0).sum() && vector.iter().all(held)
    }
}

impl Status {
    pub fn host(&self, name: &str) -> &Host {
        self.hosts.iter().find(|host| host.name == name).unwrap()
    }

    pub fn process(&self, id: &str) -> &Process {
        self.processes().find(|process| process.id == id).unwrap()
    }

    pub fn processes(&self) -> impl Iterator<Item = &Process> {
        self.hosts.iter().flat_map(|host| &host.processes)
    }

    /// What a process does, in words.
    pub fn duties(&self, id: &str) -> String {
        let duties = &self.process(id).duties;
        if duties.is_empty() { "stands by".to_owned() } else { duties.join(" and ") }
    }

    /// Whether nothing is wrong.
    pub fn is_healthy(&self) -> bool {
        !self.degraded && self.alarms.is_empty()
    }

    /// Whether all hosts hold the same entries and the same state.
    pub fn is_converged(&self) -> bool {
        let first = &self.hosts[0];
        self.hosts.iter().all(|host| host.vector == first.vector && host.digest == first.digest)
    }
}
