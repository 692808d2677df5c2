//! Resolves the DNS names of a topology with the system's resolver. These calls block.

use std::net::{IpAddr, ToSocketAddrs};

use crate::topology::{Settings, Topology, TopologyError};

/// Parses the text of a topology file and resolves its DNS names. `file_name` appears in the error only.
pub(crate) fn parse_topology(text: &str, file_name: &str) -> Result<(Topology, Settings), TopologyError> {
    let (topology, settings) = Topology::parse_with_settings(text, file_name)?;
    Ok((settings.resolved(&topology, lookup), settings))
}

/// The addresses of a DNS name; none if it does not resolve.
pub(crate) fn lookup(name: &str) -> Vec<IpAddr> {
    (name, 0).to_socket_addrs().into_iter().flatten().map(|addr| addr.ip()).collect()
}
