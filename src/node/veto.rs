//! The files that keep a machine from taking the floating address. Operators' tools write them, and the gateway reads them.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use gaggle_base::id::HostId;

/// The file in the folder `certs` of a machine that has joined a cluster, until its gateway knows who holds the address.
pub const JOINING: &str = "joining";

/// The guard of keepalived renews its veto every second. An older one was left behind.
const VETO_AGE_MAX: Duration = Duration::from_secs(5);

/// The file that holds 1 while keepalived must not take the floating address, because VRRP does not arrive. Installed
/// configurations of keepalived contain this path.
pub fn veto_file(host: HostId, floating: IpAddr) -> PathBuf {
    format!("/run/gaggle-{host}-{floating}.veto").into()
}

/// Whether the file holds a current veto.
pub fn is_vetoed(file: &Path) -> bool {
    let age = file.metadata().and_then(|found| found.modified()).map(|at| at.elapsed().unwrap_or_default());
    age.is_ok_and(|age| age < VETO_AGE_MAX) && std::fs::read(file).is_ok_and(|text| text.starts_with(b"1"))
}
