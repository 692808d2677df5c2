//! The part of the topology that a primary needs.

use crate::mesh::replication::retention::Retention;
use crate::social::context::AdmissionRules;
use crate::social::context::SiteRules;
use gaggle_base::id::HostId;
use gaggle_base::topology::{AckLevel, PostsKept, Readers, Topology};

/// The settings of a primary.
#[derive(Debug, Clone)]
pub(crate) struct PrimarySettings {
    pub(crate) host: HostId,
    /// Hosts of the topology, this one included.
    pub(crate) hosts: Vec<HostId>,
    pub(crate) level: AckLevel,
    pub(crate) retention: Retention,
    pub(crate) posts: PostsKept,
    pub(crate) bytes_per_day: u64,
    pub(crate) admission: AdmissionRules,
    pub(crate) site: SiteRules,
    pub(crate) readers: Readers,
}

impl PrimarySettings {
    /// This host's index among all hosts, sorted by name.
    pub(crate) fn place(&self) -> u32 {
        self.hosts.iter().map(|host| u32::from(*host < self.host)).sum()
    }

    pub(crate) fn new(topology: &Topology, host: HostId) -> Self {
        Self {
            host,
            hosts: topology.hosts.iter().map(|host| host.id).collect(),
            level: topology.ack,
            retention: Retention { kept: topology.log_entries_kept, max: topology.log_entries_max },
            posts: topology.posts,
            bytes_per_day: topology.budgets.bytes_per_day,
            admission: AdmissionRules {
                registration: topology.registration,
                cluster: topology.cluster.as_str().into(),
                ..AdmissionRules::default()
            },
            site: SiteRules { hosts: topology.hosts.len(), ..SiteRules::default() },
            readers: topology.readers,
        }
    }
}
