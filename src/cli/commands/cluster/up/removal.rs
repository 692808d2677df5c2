//! Ends `up` on a machine whose host was removed from the cluster.

use std::time::Duration;

use crate::context::TopologyFile;
use crate::failure::Failure;
use gaggle_base::topology::Topology;

/// The pause between two reads of the topology file.
const POLL: Duration = Duration::from_secs(1);

/// Rejects a file that no longer has this machine's host. The exit status, 2, tells systemd not to retry.
pub(super) fn check_member(file: &TopologyFile) -> Result<(), Failure> {
    check(file, &file.topology)
}

/// Returns when this machine's host has left the topology file.
pub(super) async fn removed(file: &TopologyFile) -> Failure {
    while file.settings.this_host.is_some() {
        tokio::time::sleep(POLL).await;
        let current = gaggle_base::topology::load(&file.path);
        if let Some(Err(failure)) = current.map(|(topology, _)| check(file, &topology)) {
            return failure;
        }
    }
    std::future::pending().await
}

fn check(file: &TopologyFile, topology: &Topology) -> Result<(), Failure> {
    let Some(host) = file.settings.this_host.filter(|host| topology.host(*host).is_none()) else { return Ok(()) };
    Err(Failure::usage(format!("this machine is no longer the host {host} of {}", topology.cluster)).hint(format!(
        "to add it again, move {} aside, with the folders certs and data, and run `gaggle host add` on another host",
        file.shown()
    )))
}
