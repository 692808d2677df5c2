//! The topology file of an enrolled machine: the operator's settings, then a marker line, then the members.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::host::{Machine, Member, PROCESSES};
use gaggle_base::id::{HostId, InvalidName, ProcessId, PublicKey};
use gaggle_base::topology::shared::Overrides;
use gaggle_base::topology::{Role, Topology, TopologyError, Web, is_dns_name};

/// Separates the operator's part of the file from the generated part.
pub const MARKER: &str = "# Gaggle rewrites everything below this line. Use `gaggle host` to change it.\n";

/// Each process's role, and the suffix of its id: in full, and for host names that leave no space for that.
const ROLES: [(Role, &str, &str); PROCESSES] = [
    (Role::Master, "master", "m"),
    (Role::Worker, "worker1", "w1"),
    (Role::Worker, "worker2", "w2"),
    (Role::Connector, "connector", "c"),
];
/// The gateway's port behind a proxy.
const PROXIED_PORT: u16 = 6080;
/// The longest address of a machine, which bounds the size of its record.
const ADDRESS_BYTES_MAX: usize = 253;

/// Why members and settings do not make a topology.
#[derive(Debug, thiserror::Error)]
pub enum LayoutError {
    #[error("the host name {0} is longer than 13 characters")]
    Name(HostId),
    #[error("{PROCESSES} ports cannot start at {0}")]
    Ports(u16),
    #[error("the address must be an IP address or a DNS name, without a port, not {0:?}")]
    Address(String),
    #[error("{}", reason(.0))]
    Topology(#[from] TopologyError),
}

/// The operator's part of a file, if it has the marker.
pub fn settings_of(text: &str) -> Option<&str> {
    text.split_once(MARKER).map(|(settings, _)| settings)
}

/// The valid topology file with these settings and members.
pub fn render(settings: &str, members: &[Member]) -> Result<String, LayoutError> {
    let text = format!("{settings}{MARKER}{}", Layout::new(settings, &Overrides::new())?.hosts(members)?);
    Topology::parse(&text, "")?;
    Ok(text)
}

/// The settings on which the generated part depends.
pub struct Layout {
    web: Web,
    floating: Option<IpAddr>,
    has_ipv6: bool,
}

impl Layout {
    /// Validates the operator's part of a file, together with the cluster's settings.
    pub fn new(settings: &str, overrides: &Overrides) -> Result<Self, LayoutError> {
        let probe = "[[host]]\nname = \"a\"\n[[host.process]]\nid = \"a\"\nrole = \"worker\"\naddr = \"127.0.0.1:1\"\n";
        let (topology, extra) = Topology::parse_overridden(&format!("{settings}{MARKER}{probe}"), "", overrides)?;
        Ok(Self { web: topology.web, floating: extra.floating_address, has_ipv6: extra.has_ipv6 })
    }

    /// The `[[host]]` tables of these members.
    pub fn hosts(&self, members: &[Member]) -> Result<String, LayoutError> {
        members.iter().map(|member| member.section(self)).collect()
    }
}

/// Checks that these members can form one cluster. It ignores this machine's settings, so that all machines agree.
pub fn check(members: &[Member]) -> Result<(), LayoutError> {
    render("cluster = \"c\"\n[web]\nurl = \"https://c.invalid\"\ncert = \"c\"\nkey = \"k\"\n", members).map(drop)
}

/// The parser's message without line numbers, which refer to a text that nobody sees.
fn reason(error: &TopologyError) -> String {
    let Some((before, after)) = error.reason().split_once(" on line ") else { return error.reason().to_owned() };
    format!("{before}{}", after.trim_start_matches(|digit: char| digit.is_ascii_digit()))
}

impl Member {
    /// The ids of the processes of a host with this name.
    pub fn process_ids(name: HostId) -> Result<Vec<ProcessId>, LayoutError> {
        let full: Result<_, InvalidName> = ROLES.iter().map(|(_, full, _)| format!("{name}-{full}").parse()).collect();
        full.or_else(|_| ROLES.iter().map(|(_, _, short)| format!("{name}-{short}").parse()).collect())
            .map_err(|_: InvalidName| LayoutError::Name(name))
    }

    /// The id and public key of each process.
    pub fn processes(&self) -> impl Iterator<Item = (ProcessId, PublicKey)> {
        Self::process_ids(self.name).unwrap_or_default().into_iter().zip(self.keys)
    }

    fn section(&self, layout: &Layout) -> Result<String, LayoutError> {
        let machine = &self.machine;
        let mut text = format!("\n[[host]]\nname = \"{}\"\n", self.name);
        text.extend(machine.public.map(|ip| format!("public = \"{ip}\"\n")));
        for ((id, (role, ..)), port) in Self::process_ids(self.name)?.into_iter().zip(ROLES).zip(machine.ports()?) {
            let addr = machine.addr(port)?;
            text.push_str(&format!("\n[[host.process]]\nid = \"{id}\"\nrole = \"{role}\"\naddr = \"{addr}\"\n"));
            text.extend(machine.listen.map(|ip| format!("listen = \"{}\"\n", SocketAddr::new(ip, port))));
            if role == Role::Master {
                let metrics = machine.metrics.unwrap_or(SocketAddr::new(machine.loopback(), port));
                text.push_str(&format!("http = \"{}\"\nmetrics = \"{metrics}\"\n", machine.gateway(layout)));
            }
        }
        Ok(text)
    }
}

impl Machine {
    /// Its address, unless that is a DNS name.
    pub fn ip(&self) -> Option<IpAddr> {
        self.address.parse().ok()
    }

    /// The machine at another address. What it bound or published at the old IP address moves along.
    pub fn moved_to(&self, address: &str) -> Self {
        let new = address.parse::<IpAddr>().ok();
        let ip = |old: IpAddr| new.filter(|_| Some(old) == self.ip()).unwrap_or(old);
        let socket = |old: SocketAddr| SocketAddr::new(ip(old.ip()), old.port());
        Self {
            address: address.to_owned(),
            port: self.port,
            listen: self.listen.map(ip),
            public: self.public.map(ip),
            http: self.http.map(socket),
            metrics: self.metrics.map(socket),
        }
    }

    /// The UDP ports of its processes.
    pub fn ports(&self) -> Result<Vec<u16>, LayoutError> {
        let ports: Vec<u16> = (self.port..=u16::MAX).take(PROCESSES).collect();
        let is_valid = self.port != 0 && ports.len() == PROCESSES;
        is_valid.then_some(ports).ok_or(LayoutError::Ports(self.port))
    }

    /// The `addr` of a process. The address comes from another machine, so it is checked before it enters a file.
    fn addr(&self, port: u16) -> Result<String, LayoutError> {
        match self.ip() {
            Some(ip) => Ok(SocketAddr::new(ip, port).to_string()),
            None if is_dns_name(&self.address) => Ok(format!("{}:{port}", self.address)),
            None => Err(LayoutError::Address(self.address.chars().take(ADDRESS_BYTES_MAX).collect())),
        }
    }

    /// Hosts that share a machine have loopback addresses of their own.
    fn loopback(&self) -> IpAddr {
        self.ip().filter(IpAddr::is_loopback).unwrap_or(Ipv4Addr::LOCALHOST.into())
    }

    /// A gateway that terminates TLS binds all addresses, which include a floating one. Any other stays on loopback.
    fn gateway(&self, Layout { web, floating, has_ipv6 }: &Layout) -> SocketAddr {
        let url = web.url.as_deref().unwrap_or_default();
        let port = url.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
        let default = if web.behind_proxy || url.is_empty() {
            (self.loopback(), PROXIED_PORT)
        } else if url.starts_with("http:") {
            (self.loopback(), port.unwrap_or(80))
        } else {
            let own = self.listen.or(self.ip());
            let has_v6 = *has_ipv6 || [own, self.public, *floating].iter().flatten().any(IpAddr::is_ipv6);
            let all = if has_v6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() };
            // Any single address would exclude the floating one.
            if let Some(http) = self.http.filter(|_| floating.is_some()) {
                return SocketAddr::new(all, http.port());
            }
            (own.filter(IpAddr::is_loopback).unwrap_or(all), port.unwrap_or(443))
        };
        self.http.unwrap_or(default.into())
    }
}
