//! Reads the cluster's history of events, from this machine's data folders and from every host that responds.

use std::collections::{BTreeMap, BTreeSet};

use crate::topology_file::TopologyFile;
use gaggle_node::files::{EventFolder, Peers, Recorded, parse_event};

/// Returns each event once.
pub struct EventReader {
    folders: Vec<EventFolder>,
    peers: Peers,
    /// The events that were returned, and that a source may still have.
    seen: BTreeSet<String>,
}

/// The result of one read.
#[derive(Debug)]
pub struct NewEvents {
    /// The events, oldest first.
    pub events: Vec<Recorded>,
    /// The number of hosts that responded.
    pub hosts: usize,
}

/// Names that a reader remembers: several histories' worth, and far less than a frame.
const SEEN_MAX: usize = 10_000;

impl EventReader {
    /// `None` if no private key of a process can be read on this machine.
    pub fn new(file: &TopologyFile) -> Option<Self> {
        let (_, identity) = file.identities().into_iter().next()?;
        let (process, _) = file.public_keys().into_iter().find(|(_, key)| *key == identity.public_key())?;
        let hosts = &file.topology.hosts;
        Some(Self {
            folders: hosts.iter().map(|host| EventFolder::new(&file.place(host.id).folder(), host.id)).collect(),
            peers: Peers::new(hosts.clone(), file.certs(), file.private_key(process)),
            seen: BTreeSet::new(),
        })
    }

    /// The events that no earlier call has returned.
    pub async fn read(&mut self) -> NewEvents {
        let remote = self.peers.events(&self.seen).await;
        let hosts = remote.len();
        let all: Vec<_> =
            self.folders.iter().map(|folder| folder.beyond(&self.seen)).chain(remote.into_values()).collect();
        let new: BTreeMap<_, _> =
            all.iter().flat_map(|one| &one.events).filter_map(|bytes| parse_event(bytes)).collect();
        self.seen.extend(new.keys().cloned());
        if self.seen.len() > SEEN_MAX {
            self.seen.retain(|name| all.iter().any(|one| one.names.contains(name)));
        }
        NewEvents { events: new.into_values().collect(), hosts }
    }
}
