//! What is wrong with the files of this machine: the topology, the public keys, the certificate for browsers.

use std::os::unix::fs::MetadataExt;

use crate::cli::context::{TopologyFile, shown};
use crate::cli::when;
use crate::client::{ClusterStatus, HostStatus};
use crate::id::HostId;
use crate::runtime::LocalNode;
use crate::topology::{HostSpec, ProcessSpec};
use crate::web::Certificate;

/// What to do about a certificate that browsers refuse.
pub(crate) const RENEW: &str = "put a valid certificate and its key there, for the user of the processes";

/// The processes look at their file twice a second, and twice before they judge it.
const REFUSED_WITHIN_SECONDS: u64 = 3;

impl TopologyFile {
    /// The alarms that the running cluster does not know of.
    pub(crate) fn alarms(&self, status: &ClusterStatus) -> Vec<String> {
        self.look(status).0
    }

    /// The same, and the file as it is now, if the processes have taken it over.
    pub(crate) fn look(&self, status: &ClusterStatus) -> (Vec<String>, Option<Self>) {
        // `up` and `status --watch` outlive changes of the file.
        let file = match Self::read(&self.path) {
            Ok(file) => file,
            Err(failure) => {
                return (vec![format!("{}: no process could start again, so correct it", failure.message)], None);
            }
        };
        let certificate = file.certificate_trouble().map(|trouble| format!("{trouble}: {RENEW}"));
        let difference = file.difference(status);
        let is_taken_over = difference.is_none() && !file.is_new();
        (file.missing_keys().into_iter().chain(certificate).chain(difference).collect(), is_taken_over.then_some(file))
    }

    /// Whether it was changed so lately that the processes may yet refuse it.
    fn is_new(&self) -> bool {
        let changed = self.path.metadata().ok().and_then(|found| u64::try_from(found.ctime()).ok());
        changed.is_some_and(|changed| (when::now().0 / 1_000_000).abs_diff(changed) < REFUSED_WITHIN_SECONDS)
    }

    /// An alarm if a process of this machine refuses the file: then no other change of it counts, either.
    fn outdated(&self) -> Option<String> {
        let nodes = LocalNode::all(&self.topology, &self.base()).ok()?;
        nodes
            .iter()
            .find_map(|node| Some(format!("{} has not taken over {}: {}", node.id, self.shown(), node.outdated()?)))
    }

    /// An alarm if the file names a cluster or a host that does not run, or is refused.
    pub(crate) fn difference(&self, status: &ClusterStatus) -> Option<String> {
        let runs = |host: HostId| status.hosts.iter().any(|known| known.name == host);
        let is_renamed = |host: &&HostStatus| {
            host.processes.iter().any(|one| self.topology.renames(host.name, (one.id, one.addr), runs))
        };
        let (file, host) = (self.shown(), status.hosts.iter().find(is_renamed).map(|host| host.name.to_string()));
        if let Some(name) = host.or((self.topology.cluster != status.cluster).then(|| status.cluster.clone())) {
            return Some(format!(
                "{file} has another name for {name}: its processes could not start again, so change it back"
            ));
        }
        let Some(unknown) = self.topology.hosts.iter().map(|host| host.id).find(|host| !runs(*host)) else {
            return self.outdated();
        };
        let next = "if that lasts for more than some seconds, compare the files";
        Some(format!("{file} has the host {unknown}, and the host that answers does not: {next}"))
    }

    /// What `[posts]` takes away.
    pub(crate) fn removals(&self) -> Vec<String> {
        let kept = self.topology.posts;
        let age = kept.max_age.map(|age| match age.as_secs() / 3_600 {
            1 => "older than an hour".to_owned(),
            hours if hours > 24 && hours % 24 == 0 => format!("older than {} days", hours / 24),
            hours => format!("older than {hours} hours"),
        });
        let count = kept.max_count.map(|count| format!("beyond the newest {count}"));
        age.into_iter().chain(count).map(|which| format!("posts {which} are removed for good")).collect()
    }

    /// What is wrong with the certificate for browsers, if this machine has a door.
    pub(crate) fn certificate_trouble(&self) -> Option<String> {
        let certificate = Certificate::of(&self.topology.web, &self.base())?;
        let mut doors = self.topology.processes().filter(|process| process.http.is_some());
        let user = doors.find_map(|process| self.private_key(process.id).metadata().ok())?.uid();
        certificate.trouble(user, when::now().0 / 1_000_000)
    }

    /// An alarm for each host some of whose public keys are not here: to this machine, it seems to be down.
    fn missing_keys(&self) -> Vec<String> {
        let known = self.known_processes().unwrap_or_default();
        let is_known = |process: &ProcessSpec| known.iter().any(|row| row.id == process.id);
        let certs = shown(&self.certs());
        let alarm = |host: &HostSpec| {
            let lacking = host.processes.iter().filter(|process| !is_known(process));
            let files: Vec<String> = lacking.map(|process| format!("{}.pub", process.id)).collect();
            let files = files.join(", ");
            (!files.is_empty())
                .then(|| format!("{certs} lacks {files}: copy what is missing from the machine of {}", host.id))
        };
        self.topology.hosts.iter().filter_map(alarm).collect()
    }
}
