//! Alarms about this machine's files, which the running cluster cannot raise: the topology file, the public keys and the TLS
//! certificate. Like the cluster's alarms, each reads "problem: what to do".

use std::os::unix::fs::MetadataExt;

use crate::clock::unix_time;
use crate::topology_file::{TopologyFile, shown};
use gaggle_base::id::HostId;
use gaggle_base::topology::HostSpec;
use gaggle_client::{ClusterStatus, HostStatus};
use gaggle_node::certificate::Certificate;
use gaggle_node::runtime::LocalNode;

/// What to do about an unusable TLS certificate.
pub(super) const RENEW: &str = "install a valid certificate and key, readable by the user that runs the processes";

/// Processes poll the file twice a second, and accept or reject it after two equal reads.
const REJECTED_WITHIN_SECONDS: u64 = 3;

impl TopologyFile {
    /// The alarms about this machine's files.
    pub fn alarms(&self, status: &ClusterStatus) -> Vec<String> {
        let runs = status.hosts.iter().any(|host| host.up && Some(host.name) == self.settings.this_host);
        self.recheck(status).0.into_iter().chain(self.start_failure().filter(|_| !runs)).collect()
    }

    /// Reads the file again, because `up` and `status --watch` outlive changes to it. Returns the alarms, and the current file
    /// if the processes have applied it.
    pub fn recheck(&self, status: &ClusterStatus) -> (Vec<String>, Option<Self>) {
        let file = match Self::read(&self.path) {
            Ok(file) => file,
            Err(error) => return (vec![format!("{error}: fix the file, or no process can restart")], None),
        };
        let certificate = file.certificate_problem().map(|problem| format!("{problem}: {RENEW}"));
        let mismatch = file.mismatch(status);
        let is_applied = mismatch.is_none() && !file.is_new();
        (file.missing_keys().into_iter().chain(certificate).chain(mismatch).collect(), is_applied.then_some(file))
    }

    /// Whether the file changed so recently that the processes may still reject it.
    fn is_new(&self) -> bool {
        let changed = self.path.metadata().ok().and_then(|found| u64::try_from(found.ctime()).ok());
        changed.is_some_and(|changed| unix_time().as_secs().abs_diff(changed) < REJECTED_WITHIN_SECONDS)
    }

    /// An alarm if a local process has rejected the file. None of its changes apply then.
    fn rejection(&self) -> Option<String> {
        let nodes = LocalNode::all(&self.topology, &self.base()).ok()?;
        nodes
            .iter()
            .find_map(|node| Some(format!("{} has not applied {}: {}", node.id, self.shown(), node.outdated()?)))
    }

    /// An alarm if the file does not describe the running cluster.
    pub(super) fn mismatch(&self, status: &ClusterStatus) -> Option<String> {
        let runs = |host: HostId| status.hosts.iter().any(|known| known.name == host);
        let is_renamed = |host: &&HostStatus| {
            host.processes.iter().any(|one| self.topology.renames(host.name, (one.id, one.addr), runs))
        };
        let file = self.shown();
        let host = status.hosts.iter().find(is_renamed).map(|host| host.name.to_string());
        if let Some(name) = host.or((self.topology.cluster != status.cluster).then(|| status.cluster.clone())) {
            return Some(format!("{file} renames {name}: restore the old name, or its processes cannot restart"));
        }
        let Some(unknown) = self.topology.hosts.iter().map(|host| host.id).find(|host| !runs(*host)) else {
            return self.rejection();
        };
        let next = "if this lasts more than a few seconds, compare the topology files";
        Some(format!("{file} lists the host {unknown}, which the responding host does not know: {next}"))
    }

    /// A warning for each retention limit in `[posts]`.
    pub fn retention_warnings(&self) -> Vec<String> {
        let kept = self.topology.posts;
        let age = kept.max_age.map(|age| match age.as_secs() / 3_600 {
            1 => "older than an hour".to_owned(),
            hours if hours > 24 && hours % 24 == 0 => format!("older than {} days", hours / 24),
            hours => format!("older than {hours} hours"),
        });
        let count = kept.max_count.map(|count| format!("beyond the newest {count}"));
        age.into_iter().chain(count).map(|which| format!("posts {which} are deleted permanently")).collect()
    }

    /// What is wrong with the TLS certificate, if this machine runs a gateway.
    pub(super) fn certificate_problem(&self) -> Option<String> {
        let certificate = Certificate::of(&self.topology.web, &self.base())?;
        let mut gateways = self.topology.processes().filter(|process| process.http.is_some());
        let user = gateways.find_map(|process| self.private_key(process.id).metadata().ok())?.uid();
        certificate.trouble(user, unix_time().as_secs())
    }

    /// An alarm for each host with a missing public key. Such a host appears to be down from this machine.
    fn missing_keys(&self) -> Vec<String> {
        let known = self.public_keys();
        let certs = shown(&self.certs());
        let alarm = |host: &HostSpec| {
            let missing = host.processes.iter().filter(|process| !known.contains_key(&process.id));
            let files = missing.map(|process| format!("{}.pub", process.id)).collect::<Vec<_>>().join(", ");
            (!files.is_empty())
                .then(|| format!("{certs} is missing {files}: copy the missing keys from the machine of {}", host.id))
        };
        self.topology.hosts.iter().filter_map(alarm).collect()
    }
}
