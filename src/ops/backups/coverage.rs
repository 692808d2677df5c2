//! Finds out whether a host has the writes of the other hosts, before it is backed up.
//!
//! Under load every host lags a little, and no fixed threshold distinguishes that from a host that is still empty. So
//! the host must receive everything that the others had at the first status. Later writes belong to the next backup.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::error::Error;
use gaggle_base::id::{HostId, VersionVector};
use gaggle_client::v2::Client;
use gaggle_client::{ClusterStatus, HostStatus};
use gaggle_node::runtime::HostPlace;

/// How long a host has to receive what the others have.
const CATCH_UP_WAIT: Duration = Duration::from_secs(5);
/// The pause between two reads of the status.
const POLL: Duration = Duration::from_millis(100);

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
    /// Waits briefly until `host` has the writes that `status` shows on the running hosts.
    pub async fn wait(client: &Client, status: &ClusterStatus, host: HostId) -> Self {
        let Some(own) = status.hosts.iter().find(|one| one.name == host && one.up) else { return Self::default() };
        // A host that has just started reports no entries until it has a primary.
        let known = || status.hosts.iter().filter(|one| one.up && (one.serving.is_some() || one.entries > 0));
        let is_ahead =
            |other: &HostStatus, own: &HostStatus| !has_all((&own.vector, own.entries), (&other.vector, other.entries));
        let mut ahead: Vec<&HostStatus> = known().filter(|other| is_ahead(other, own)).collect();
        let catch_up = async {
            while !ahead.is_empty() {
                sleep(POLL).await;
                let hosts = client.status().await.map(|status| status.hosts).unwrap_or_default();
                if let Some(own) = hosts.iter().find(|one| one.name == host) {
                    ahead.retain(|other| is_ahead(other, own));
                }
            }
        };
        // What is left in `ahead` is the result.
        let _ = timeout(CATCH_UP_WAIT, catch_up).await;
        let ahead: BTreeSet<HostId> = ahead.iter().map(|other| other.name).collect();
        let reached = known().map(|one| one.name).filter(|name| !ahead.contains(name)).chain([host]).collect();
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

/// Whether one host has all entries of another, given each one's vector and count of entries. A heartbeat leaves origins
/// out of a long vector, and then only the count covers those.
fn has_all((own, own_count): (&VersionVector, u64), (other, other_count): (&VersionVector, u64)) -> bool {
    let is_shortened = own.iter().fold(0_u64, |sum, (_, seq)| sum.saturating_add(seq.0)) < own_count;
    own_count >= other_count
        && other.iter().all(|(origin, seq)| own.get(origin) >= seq || (is_shortened && own.get(origin).0 == 0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::{Origin, Seq};

    #[test]
    fn one_missing_write_counts_however_many_others_a_host_has() {
        let vector = |seqs: [u64; 2]| -> VersionVector {
            let origin = |incarnation| Origin { host: "a".parse().unwrap(), incarnation };
            (1..).zip(seqs).filter(|(_, seq)| *seq > 0).map(|(number, seq)| (origin(number), Seq(seq))).collect()
        };
        let covers = |own, count| has_all((&vector(own), count), (&vector([5, 3]), 8));
        assert!(covers([5, 3], 8) && covers([6, 9], 15));
        assert!(!covers([0, 0], 0) && !covers([4, 9], 13) && !covers([0, 9], 9));
        assert!(covers([0, 3], 8) && !covers([0, 3], 7), "a shortened vector");
    }
}
