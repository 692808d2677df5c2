//! Finds out whether a host has the writes of the other hosts, before it is backed up.

use std::collections::BTreeSet;

use crate::error::Error;
use gaggle_base::id::HostId;
use gaggle_client::v2::Client;
use gaggle_client::{Barrier, ClusterStatus, Reached};
use gaggle_node::runtime::HostPlace;

/// What is known about the writes in a host's store. The default is that of a stopped host, of which nothing is known.
#[derive(Debug, Clone, Default)]
pub struct Coverage {
    /// Whether the cluster reports the host as running.
    pub is_running: bool,
    /// The hosts whose writes it has, including itself.
    pub(super) reached: BTreeSet<HostId>,
    /// The running hosts with writes that it has not received in time.
    ahead: BTreeSet<HostId>,
}

impl Coverage {
    /// Waits briefly until `host` has the writes of the running hosts. Later writes belong to the next backup.
    pub async fn wait(client: &Client, status: &ClusterStatus, host: HostId) -> Self {
        if !status.hosts.iter().any(|one| one.name == host && one.up) {
            return Self::default();
        }
        let Reached { hosts: mut reached, ahead, .. } = client.wait_at(Barrier::at(host)).await.unwrap_or_default();
        reached.insert(host);
        Self { is_running: true, reached, ahead }
    }

    /// The other hosts whose writes a host may lack.
    pub(super) fn unreached(&self, place: &HostPlace) -> BTreeSet<String> {
        let others = place.topology.hosts.iter().map(|host| host.id).filter(|host| *host != place.host);
        others.filter(|host| !self.reached.contains(host)).map(|host| host.to_string()).collect()
    }

    /// Fails if the host lacks writes that a running host has.
    pub fn check(&self, host: HostId) -> Result<(), Error> {
        if self.ahead.is_empty() {
            return Ok(());
        }
        Err(Error::failed(format!("{host} has not received all writes of {} yet", list(&self.ahead)))
            .hint("wait until `gaggle status` shows no lag, or use another host"))
    }
}

/// The names of hosts, separated by commas.
pub(super) fn list<T: ToString>(hosts: &BTreeSet<T>) -> String {
    hosts.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
