//! The location of a host's data on this machine.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use crate::files::last_copy::{self, LastCopy};
use crate::files::suspicion::Suspicion;
use crate::files::{Peers, Storage};
use crate::store::{LmdbStore, OpenError, OpenFailure, StoreIdentity};
use gaggle_base::id::HostId;
use gaggle_base::topology::{BucketConfig, Topology};
use gaggle_net::Keyring;
use gaggle_protocol::model::media::files::FileHash;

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

    /// The signs that the host's store is not the site's newest.
    pub fn suspicion(&self) -> Suspicion {
        Suspicion::new(&self.folder(), self.host)
    }

    /// Where the host keeps its media files.
    pub fn storage(&self, bucket: Option<&BucketConfig>) -> Storage {
        Storage::new(&self.topology, &self.base, self.host, bucket)
    }

    /// The media files on the host's disk that its store's history knows. Blocks.
    pub fn known_files(&self) -> io::Result<BTreeSet<FileHash>> {
        self.storage(None).known_on_disk(&self.open_existing().map_err(io::Error::other)?)
    }

    /// Whether another host has the last copy of a media file that this host's store needs.
    pub async fn last_copy_at(&self, other: HostId, bucket: Option<&BucketConfig>) -> io::Result<LastCopy> {
        let peers = self.peers().ok_or_else(|| io::Error::other("no private key of this host is readable"))?;
        last_copy::find(self.open_existing().map_err(io::Error::other)?, self.storage(bucket), peers, other).await
    }

    /// The other hosts, if this machine has a key for them.
    pub(super) fn peers(&self) -> Option<Peers> {
        let certs = self.base.join(&self.topology.certs);
        let own = self.topology.processes().filter(|process| process.host == self.host);
        let key = own.map(|process| Keyring::private_key(&certs, process.id)).find(|key| key.exists())?;
        let others = self.topology.hosts.iter().filter(|host| host.id != self.host).cloned().collect();
        Some(Peers::new(others, certs, key))
    }

    pub(super) fn has_store(&self) -> bool {
        LmdbStore::exists(&self.folder())
    }

    /// Opens the host's store, and creates it if it is missing.
    pub(super) fn open(&self) -> Result<LmdbStore, OpenFailure> {
        LmdbStore::open_or_diagnose(&self.folder(), &self.identity())
    }

    /// Opens the host's store to read it, even while its processes run.
    pub(super) fn open_existing(&self) -> Result<LmdbStore, OpenError> {
        LmdbStore::open_existing(&self.folder(), &self.identity())
    }

    /// The cluster and host names that this host's store must carry.
    pub(super) fn identity(&self) -> StoreIdentity {
        StoreIdentity { cluster: self.topology.cluster.clone(), host: self.host }
    }
}

/// The hosts of the topology that have a store on this machine.
pub fn hosts_here(topology: &Topology, base: &Path) -> Vec<HostId> {
    let place = |host| HostPlace { topology: topology.clone(), base: base.to_owned(), host };
    topology.hosts.iter().map(|host| host.id).filter(|host| place(*host).has_store()).collect()
}

/// Fails if this machine's only stores of the cluster belong to hosts that are not in the topology. Such a host was
/// probably renamed, and would start empty beside its data. The check passes if a host of the topology has a store
/// here, because no data is left behind then.
pub fn check_no_host_is_renamed(topology: &Topology, base: &Path) -> Result<(), String> {
    if !hosts_here(topology, base).is_empty() {
        return Ok(());
    }
    let folders = std::fs::read_dir(base.join(&topology.data)).into_iter().flatten().flatten();
    let hosts = folders.filter_map(|folder| folder.file_name().to_str()?.parse().ok());
    let place = |host| HostPlace { topology: topology.clone(), base: base.to_owned(), host };
    let others = hosts.filter(|host| topology.host(*host).is_none()).map(place);
    let found: Vec<String> = others
        .filter(|other| other.open_existing().is_ok())
        .map(|other| other.folder().display().to_string())
        .collect();
    if found.is_empty() {
        return Ok(());
    }
    Err(format!(
        "the topology has no host for the data in {}: restore the host's old name, or move the folder aside to start without data",
        found.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_engine::mesh::testing::TWO_HOSTS;

    #[test]
    fn a_renamed_host_does_not_begin_empty_beside_its_data() {
        let base = tempfile::tempdir().unwrap();
        let place = |text: &str, host: &str| {
            let topology = Topology::parse(text, "t.toml").unwrap();
            HostPlace { topology, base: base.path().to_owned(), host: host.parse().unwrap() }
        };
        let old = place(TWO_HOSTS, "a");
        let renamed = TWO_HOSTS.replace("\"a\"", "\"z\"");
        old.open().unwrap();
        let check = |text: &str| check_no_host_is_renamed(&Topology::parse(text, "t.toml").unwrap(), base.path());
        assert!(check(&renamed).unwrap_err().contains(&old.folder().display().to_string()));
        assert_eq!(check(TWO_HOSTS), Ok(()));
        assert_eq!(check(&renamed.replace("\"test\"", "\"other\"")), Ok(()), "it is another cluster's");
        place(&renamed, "b").open().unwrap();
        assert_eq!(check(&renamed), Ok(()), "b has the data, and a may have been removed");
    }
}
