//! The parts of a topology file that [`Topology`] does not hold.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::acme::Acme;
use super::address::{LOCALHOST, unresolved};
use super::alerts::Alerts;
use super::backup::BackupConfig;
use super::bucket::BucketConfig;
use super::dns::Dns;
use super::email::Email;
use super::failover::Failover;
use super::federation::FederationConfig;
use super::media::MediaConfig;
use super::model::{ProcessSpec, Topology};
use super::sso::Sso;
use super::translation::Translation;
use crate::id::{HostId, ProcessId};

/// The settings of a topology file beyond its [`Topology`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Settings {
    /// This machine's host, in a file that `gaggle init` wrote. `gaggle up` maintains the hosts of such a file.
    pub this_host: Option<HostId>,
    /// Automatic certificates.
    pub acme: Option<Acme>,
    /// The cluster's own DNS service.
    pub dns: Option<Dns>,
    /// The SMTP server for invites and password resets.
    pub email: Option<Email>,
    /// Whether a new account must confirm an e-mail address before it posts. It has no effect without `email`.
    pub confirms_email: bool,
    /// The provider for single sign-on.
    pub sso: Option<Sso>,
    /// The server that translates posts.
    pub translation: Option<Translation>,
    /// When and where alarms are sent.
    pub alerts: Alerts,
    /// Set if the site federates.
    pub federation: Option<FederationConfig>,
    /// Automatic backups.
    pub backup: Option<BackupConfig>,
    /// Whether the cluster is a practice restore, which must not act in the original's name. It has no e-mail, alert URLs
    /// or backups, whatever the other keys say. Everything else that sends on the site's behalf must check this.
    pub is_drill: bool,
    /// The address that moves to a machine whose gateway is ready.
    pub floating_address: Option<IpAddr>,
    /// The command that moves the floating address. Without one, keepalived does.
    pub failover: Option<Failover>,
    /// Whether gateways serve IPv6 clients too, even if the hosts use IPv4 among themselves.
    pub has_ipv6: bool,
    /// A hash of the backup bucket's credentials, so that a change of them counts as a change of the settings.
    pub backup_credentials_hash: Option<[u8; 32]>,
    /// The limits and the maintenance of media files.
    pub media: MediaConfig,
    /// The most bytes of a host's store, if not the default.
    pub store_limit: Option<u64>,
    /// The bucket for media files, if they are not kept on the hosts' disks.
    pub bucket: Option<BucketConfig>,
    /// Whether requests to URLs that users choose may reach private and loopback addresses.
    pub allows_private_outbound: bool,
    /// Whether gateways fetch the pages that posts link to.
    pub has_link_previews: bool,
    /// Whether the posts of a spam wave are filtered until staff decide.
    pub holds_waves: bool,
    /// What admission and queries need.
    pub engine: EngineSettings,
    /// The stamp of the bucket's credentials, if they are the cluster's. Their path stays the same when they change.
    pub(super) credentials_stamp: u64,
    /// The `public` address of each host that has one.
    pub(super) public: BTreeMap<HostId, IpAddr>,
    /// The `listen` address of each process that has one.
    pub(super) listen: BTreeMap<ProcessId, SocketAddr>,
    /// The DNS name in the `addr` of each process that has one.
    pub(super) names: BTreeMap<ProcessId, String>,
}

/// The settings that the engine takes as one input, at the start and after each change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EngineSettings {
    /// The most characters of a new post, if not the default.
    pub post_chars: Option<usize>,
    /// The most attachments of a new post, if not the default.
    pub attachments: Option<usize>,
    /// Whether members must join and log in through the provider for single sign-on.
    pub is_sso_only: bool,
}

impl Settings {
    /// Whether gateways terminate TLS themselves, with certificate files or by ACME.
    pub fn is_https(&self, topology: &Topology) -> bool {
        topology.web.tls.is_some() || self.acme.is_some()
    }

    /// The address at which apps reach a gateway: its host's `public`, else the IP address of its `http` or `addr`.
    pub fn public_ip(&self, process: &ProcessSpec) -> IpAddr {
        let http = process.http.map(|http| http.ip()).filter(|ip| !ip.is_unspecified());
        self.public.get(&process.host).copied().or(http).unwrap_or(process.addr.ip())
    }

    /// The UDP address that a process binds. A process with a DNS name binds all addresses by default, because a machine's
    /// own name often resolves to loopback on that machine. `localhost` binds loopback.
    pub fn listen(&self, process: &ProcessSpec) -> SocketAddr {
        let default = match (self.names.get(&process.id).map(String::as_str), process.addr) {
            (None, addr) => addr,
            (Some(LOCALHOST), SocketAddr::V4(addr)) => (Ipv4Addr::LOCALHOST, addr.port()).into(),
            (Some(LOCALHOST), SocketAddr::V6(addr)) => (Ipv6Addr::LOCALHOST, addr.port()).into(),
            (Some(_), SocketAddr::V4(addr)) => (Ipv4Addr::UNSPECIFIED, addr.port()).into(),
            (Some(_), SocketAddr::V6(addr)) => (Ipv6Addr::UNSPECIFIED, addr.port()).into(),
        };
        self.listen.get(&process.id).copied().unwrap_or(default)
    }

    /// Whether a process is addressed by a loopback address or as `localhost`.
    pub(super) fn is_on_loopback(&self, process: &ProcessSpec) -> bool {
        process.addr.ip().is_loopback() || self.names.get(&process.id).is_some_and(|name| name == LOCALHOST)
    }

    /// Whether any process is addressed by a DNS name.
    pub fn has_names(&self) -> bool {
        !self.names.is_empty()
    }

    /// The topology with each process at the address that it binds, for checks of this machine's ports.
    pub fn bound(&self, topology: &Topology) -> Topology {
        readdressed(topology, |process| self.listen(process))
    }

    /// The topology as it was parsed, before its DNS names were resolved. Names may resolve differently on each machine, so
    /// hosts compare the hash of this.
    pub fn unresolved(&self, topology: &Topology) -> Topology {
        let is_named = |process: &ProcessSpec| self.names.contains_key(&process.id);
        readdressed(topology, |process| if is_named(process) { unresolved(process.addr.port()) } else { process.addr })
    }

    /// The topology with its DNS names resolved by `lookup`, which is called once for each name. A process keeps its address if
    /// its name does not resolve: the name of a stopped container disappears, and that must not stop the other hosts.
    pub fn resolved(&self, topology: &Topology, lookup: impl Fn(&str) -> Vec<IpAddr>) -> Topology {
        let mut found: BTreeMap<&str, Vec<IpAddr>> = BTreeMap::new();
        for name in self.names.values() {
            found.entry(name).or_insert_with(|| lookup(name));
        }
        // All processes must use one address family: that of the literal addresses, else IPv4 if any name has it.
        let literal = topology.processes().find(|process| !self.names.contains_key(&process.id));
        let is_v4 = literal.map_or_else(
            || found.values().flatten().any(IpAddr::is_ipv4),
            |process| process.addr.ip().to_canonical().is_ipv4(),
        );
        readdressed(topology, |process| {
            let ips = self.names.get(&process.id).and_then(|name| found.get(name.as_str()));
            let usable = ips.into_iter().flatten().copied().filter(|ip| ip.is_ipv4() == is_v4);
            // Resolvers rotate their responses. The current address stays while it is among them.
            let ip = usable.min_by_key(|ip| (*ip != process.addr.ip(), *ip));
            ip.map_or(process.addr, |ip| SocketAddr::new(ip, process.addr.port()))
        })
    }
}

fn readdressed(topology: &Topology, addr: impl Fn(&ProcessSpec) -> SocketAddr) -> Topology {
    let mut topology = topology.clone();
    for process in topology.hosts.iter_mut().flat_map(|host| &mut host.processes) {
        process.addr = addr(process);
    }
    topology
}
