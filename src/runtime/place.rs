//! Where the data of a host is on this machine.

use std::path::{Path, PathBuf};

use crate::id::HostId;
use crate::store::{LmdbStore, OpenError, StoreIdentity};
use crate::topology::Topology;

/// A host and its place on this machine.
#[derive(Debug, Clone)]
pub struct HostPlace {
    /// The cluster.
    pub topology: Topology,
    /// The folder of the topology file, to which its folders are relative.
    pub base: PathBuf,
    /// The host.
    pub host: HostId,
}

impl HostPlace {
    /// The host's data folder.
    pub fn folder(&self) -> PathBuf {
        self.base.join(&self.topology.data).join(self.host.to_string())
    }

    pub(super) fn has_store(&self) -> bool {
        LmdbStore::exists(&self.folder())
    }

    /// The folder of a host of this cluster that the topology does not have, if no other store is here: the host was probably renamed, and
    /// would begin empty.
    pub(super) fn abandoned(&self) -> Option<PathBuf> {
        if !hosts_here(&self.topology, &self.base).is_empty() {
            return None;
        }
        let folders = std::fs::read_dir(self.base.join(&self.topology.data)).ok()?.flatten();
        let hosts = folders.filter_map(|folder| folder.file_name().to_str()?.parse().ok());
        let mut others =
            hosts.filter(|host| self.topology.host(*host).is_none()).map(|host| Self { host, ..self.clone() });
        others.find(|other| other.open_existing().is_ok()).map(|other| other.folder())
    }

    /// Opens the host's store, and creates it if it is missing.
    pub(super) fn open(&self) -> Result<LmdbStore, OpenError> {
        LmdbStore::open(&self.folder(), &self.identity())
    }

    /// Opens the host's store to read it, even while its processes run.
    pub(super) fn open_existing(&self) -> Result<LmdbStore, OpenError> {
        LmdbStore::open_existing(&self.folder(), &self.identity())
    }

    /// What says that a store is this host's.
    pub(super) fn identity(&self) -> StoreIdentity {
        StoreIdentity { cluster: self.topology.cluster.clone(), host: self.host }
    }
}

/// The hosts of the topology that have a store on this machine.
pub fn hosts_here(topology: &Topology, base: &Path) -> Vec<HostId> {
    let place = |host| HostPlace { topology: topology.clone(), base: base.to_owned(), host };
    topology.hosts.iter().map(|host| host.id).filter(|host| place(*host).has_store()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::testing::TWO_HOSTS;

    #[test]
    fn a_renamed_host_does_not_begin_empty_beside_its_data() {
        let base = tempfile::tempdir().unwrap();
        let place = |text: &str, host: &str| {
            let topology = Topology::parse(text, "t.toml").unwrap();
            HostPlace { topology, base: base.path().to_owned(), host: host.parse().unwrap() }
        };
        let (old, renamed) = (place(TWO_HOSTS, "a"), TWO_HOSTS.replace("\"a\"", "\"z\""));
        old.open().unwrap();
        assert_eq!(place(&renamed, "z").abandoned(), Some(old.folder()));
        assert_eq!(place(TWO_HOSTS, "b").abandoned(), None);
        assert_eq!(place(&renamed.replace("\"test\"", "\"other\""), "z").abandoned(), None, "it is another cluster's");
        place(&renamed, "b").open().unwrap();
        assert_eq!(place(&renamed, "z").abandoned(), None, "b has the data, and a may have been removed");
    }
}
