//! keepalived's configuration for a floating address: one IP address that moves to a machine whose gateway is ready.
//!
//! Every machine gets the same base priority and lists no peers (VRRP uses multicast), so the file stays valid when hosts
//! are added. Three checks raise the priority, and a machine takes the address only from one with a lower priority.
//! A failed check never withdraws the address, because ACME must reach some machine before any gateway is ready.
//! Only the guard does, when VRRP is blocked and another machine has the address: see [`veto`].
//!
//! `tests/outage` runs this configuration with keepalived.

mod guard;
mod link;
mod packets;
mod veto;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use if_addrs::IfAddr;

use crate::topology_file::{SYSTEM_TOPOLOGY, TopologyFile};
use gaggle_base::id::HostId;
use gaggle_base::topology::{Settings, Topology};
use gaggle_node::veto::veto_file;
pub use guard::guard;

/// Seconds between advertisements. A takeover needs three missed ones and a skew, about 0.5 s. That is before TCP's second
/// retransmission (0.6 s) and its first repeated SYN (1 s).
const ADVERT_SECONDS: &str = "0.15";
/// The configuration of keepalived's own service. The package runs another instance, and never writes this file.
const OPERATORS_FILE: &str = "/etc/keepalived/keepalived.conf";

/// An address of one of this machine's network interfaces.
#[derive(Debug)]
struct Interface {
    name: String,
    address: IpAddr,
    prefix: u8,
}

/// The addresses of a host that can serve at the floating address.
struct Addresses {
    floating: IpAddr,
    own: IpAddr,
    gateway: SocketAddr,
}

fn addresses(topology: &Topology, settings: &Settings, host: HostId) -> io::Result<Addresses> {
    let floating = settings.floating_address.ok_or_else(|| io::Error::other("no floating address is configured"))?;
    let mut processes = topology.processes().filter(|process| process.host == host);
    let Some((process, gateway)) = processes.find_map(|process| Some((process, process.http?))) else {
        return Err(io::Error::other(format!("{host} has no gateway. Give one of its processes an `http` address")));
    };
    if topology.processes().any(|other| other.addr.ip() == floating) {
        return Err(io::Error::other(format!(
            "{floating} is the address of a host. Choose an unused floating address"
        )));
    }
    // The IPv6 wildcard accepts both families.
    if !gateway.ip().is_unspecified() || (gateway.is_ipv4() && floating.is_ipv6()) {
        return Err(io::Error::other(format!(
            "a gateway at {gateway} would not accept connections to {floating}. It must listen on 0.0.0.0, or for IPv6 on [::]"
        )));
    }
    Ok(Addresses { floating, own: process.addr.ip(), gateway })
}

/// Checks that `host`, which must be this machine, can hold the floating address.
pub(crate) fn check(topology: &Topology, settings: &Settings, host: HostId) -> io::Result<()> {
    let Addresses { floating, own, .. } = addresses(topology, settings, host)?;
    let interfaces = interfaces()?;
    // The command may be set later.
    if settings.failover.is_some() || interfaces.iter().any(|one| one.address == own && one.is_routed()) {
        return Ok(());
    }
    choose(&interfaces, own, floating).map(drop).map_err(io::Error::other)
}

/// The text of `keepalived.conf` for `host`, which must be this machine.
pub fn configuration(topology: &Topology, settings: &Settings, host: HostId) -> io::Result<String> {
    if settings.failover.is_some() {
        return Err(io::Error::other("failover.command moves the floating address, so keepalived is not needed"));
    }
    let Addresses { floating, own, gateway } = addresses(topology, settings, host)?;
    let interfaces = interfaces()?;
    let interface = choose(&interfaces, own, floating).map_err(io::Error::other)?;
    // Port 80 answers before there is a certificate, and costs no TLS handshake.
    let (scheme, port) = match &settings.acme {
        Some(acme) => ("http", acme.http),
        None if settings.is_https(topology) => ("https", gateway.port()),
        None => ("http", gateway.port()),
    };
    let url = format!("{scheme}://127.0.0.1:{port}/readyz");
    Ok(render(host, floating, interface, &url, &std::env::current_exe()?))
}

/// The lines that tell the operator how to use the configuration at `path`. Empty without a floating address.
pub fn next_steps(file: &TopologyFile, path: &Path) -> Vec<String> {
    let topology = &file.topology;
    let settings = &file.settings;
    let Some(floating) = settings.floating_address else { return Vec::new() };
    let mut lines = Vec::new();
    if !["/usr/sbin/keepalived", "/usr/bin/curl"].iter().all(|program| Path::new(program).exists()) {
        lines.push("Install keepalived, as root:\n  apt install keepalived curl".to_owned());
    }
    if !file.is_of_package() {
        let quoted = path.display().to_string().replace('\'', r"'\''");
        lines.push(if Path::new(OPERATORS_FILE).exists() {
            format!("Merge '{quoted}' into {OPERATORS_FILE}, and restart keepalived.")
        } else {
            format!("Start keepalived, as root:\n  install -m 644 '{quoted}' {OPERATORS_FILE} && systemctl restart keepalived")
        });
    } else if path.parent() != Path::new(SYSTEM_TOPOLOGY).parent() {
        lines.push("Configure keepalived, as root:\n  gaggle keepalived > /etc/gaggle/keepalived.conf".to_owned());
    }
    let is_roots = |path: &Path| path.metadata().is_ok_and(|found| found.uid() == 0);
    if std::env::current_exe().is_ok_and(|program| !program.ancestors().all(is_roots)) {
        lines.push(
            "keepalived runs Gaggle's guard against firewalls only if root owns the program. Install it in \
             /usr/local/bin, and use the configuration that `gaggle keepalived` then prints."
                .to_owned(),
        );
    }
    lines.push("A firewall must admit VRRP (IP protocol 112). `gaggle status` prints any missing rule.".to_owned());
    if let Some(name) = topology.web.host().filter(|_| settings.dns.is_none()) {
        lines.push(format!("Point {name} at {floating}."));
    }
    lines
}

fn interfaces() -> io::Result<Vec<Interface>> {
    let convert = |found: if_addrs::Interface| {
        let prefix = match &found.addr {
            IfAddr::V4(addr) => addr.prefixlen,
            IfAddr::V6(addr) => addr.prefixlen,
        };
        // The label of a secondary address is `eth0:1`.
        Interface { name: found.name.split(':').next().unwrap_or_default().to_owned(), address: found.ip(), prefix }
    };
    Ok(if_addrs::get_if_addrs()?.into_iter().map(convert).collect())
}

/// The name of an interface on the floating address's network. The one with the machine's `own` address is preferred, but
/// the cluster may use a private network while the floating address is on a public one.
fn choose(interfaces: &[Interface], own: IpAddr, floating: IpAddr) -> Result<&str, String> {
    let near = interfaces.iter().filter(|interface| interface.reaches(floating));
    let chosen = near.min_by_key(|interface| interface.address != own);
    chosen.map(|interface| interface.name.as_str()).ok_or_else(|| {
        format!(
            "the floating address {floating} is on none of this machine's networks. Choose an unused address of the \
             network that all machines share. If a provider routes it, set failover.command (`init --failover-command`). \
             For machines in different places, use --dns"
        )
    })
}

impl Interface {
    /// Whether the address has no neighbours, as at providers that route each address separately.
    fn is_routed(&self) -> bool {
        self.prefix == if self.address.is_ipv4() { 32 } else { 128 }
    }

    /// Whether `other` is on this interface's network.
    fn reaches(&self, other: IpAddr) -> bool {
        let shared_bits = match (self.address, other) {
            (IpAddr::V4(own), IpAddr::V4(other)) => (own.to_bits() ^ other.to_bits()).leading_zeros(),
            (IpAddr::V6(own), IpAddr::V6(other)) => (own.to_bits() ^ other.to_bits()).leading_zeros(),
            (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => return false,
        };
        shared_bits >= u32::from(self.prefix)
    }
}

fn render(host: HostId, floating: IpAddr, interface: &str, readiness_url: &str, program: &Path) -> String {
    let veto = veto_file(host, floating);
    let program = program.display();
    let fifo = veto.with_extension("fifo");
    let veto = veto.display();
    let fifo = fifo.display();
    let router_id = packets::router_id(floating);
    let checks = render_checks(readiness_url);
    format!(
        r#"# Written by Gaggle. It stays valid when hosts are added or removed.
global_defs {{
    vrrp_version 3
    script_user nobody
    enable_script_security
    # A busy machine must not miss advertisements.
    vrrp_priority -20
    max_auto_priority
    # After a split, the loser makes the winner announce the address again.
    vrrp_higher_prio_send_advert true
    vrrp_garp_master_delay 1
    vrrp_garp_lower_prio_delay 1
    # If no advertisements arrive, the guard asks by ARP whether the holder lives, and vetoes a takeover if it does.
    vrrp_notify_fifo {fifo} root
    vrrp_notify_fifo_script "'{program}' keepalived guard {host} {interface} {floating}" root
    vrrp_notify_priority_changes true
    fifo_write_vrrp_states_on_reload
}}

track_file gaggle_veto {{
    file "{veto}"
    init_file 0 overwrite
}}

# The guard renews a veto every second. That of a killed guard must not keep the last survivor from the address.
vrrp_script gaggle_veto_expiry {{
    script "/usr/bin/find {veto} -size +0 -mmin +0.1 -exec /usr/bin/truncate -s 0 {veto} ;"
    interval 3
    weight -1
    user root
}}

{checks}
vrrp_instance gaggle {{
    state BACKUP
    interface {interface}
    virtual_router_id {router_id}
    priority 100
    advert_int {ADVERT_SECONDS}
    virtual_ipaddress {{
        {floating}
    }}
    track_file {{
        gaggle_veto weight 0
    }}
    track_script {{
        gaggle_listens
        gaggle_ready
        gaggle_connected
        gaggle_veto_expiry
    }}
}}
"#
    )
}

fn render_checks(readiness_url: &str) -> String {
    let curl = "/usr/bin/curl -q --silent --insecure --globoff --noproxy * --max-time 0.9";
    format!(
        r#"# The gateway runs, so it can answer ACME challenges. This check is slow to fail, because every move resets connections.
vrrp_script gaggle_listens {{
    script "{curl} {readiness_url}"
    interval 3
    fall 3
    weight 20
}}

# The gateway serves.
vrrp_script gaggle_ready {{
    script "{curl} --fail {readiness_url}"
    interval 1
    fall 2
    weight 80
}}

# The host hears another host, and its port is not blocked. A machine that was cut off
# believes that it holds the address, and must lose on its return.
vrrp_script gaggle_connected {{
    script "{curl} --fail {readiness_url}?peers"
    interval 1
    fall 3
    rise 5
    weight 40
}}
"#
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn the_interface_is_on_the_network_of_the_floating_address() {
        let found = [("wlan0", "10.0.0.9", 24), ("eth0", "10.0.0.1", 24), ("eth1", "2001:db8::1", 64)];
        let found = found.map(|(name, address, prefix)| Interface { name: name.into(), address: ip(address), prefix });
        let chosen = |floating| choose(&found, ip("10.0.0.1"), ip(floating));
        assert_eq!(chosen("10.0.0.200"), Ok("eth0"));
        assert_eq!(chosen("2001:db8::100"), Ok("eth1"));
        assert!(chosen("10.0.1.200").unwrap_err().contains("10.0.1.200 is on none of this machine's networks"));
        assert!(chosen("2001:db8:0:1::100").is_err());
    }

    #[test]
    fn the_router_id_is_valid_for_every_address() {
        let text = |floating| {
            render("a".parse().unwrap(), ip(floating), "eth0", "http://127.0.0.1:80/readyz", Path::new("/g"))
        };
        assert!(text("10.0.0.200").contains("virtual_router_id 200\n"));
        assert!(text("2001:db8::100").contains("virtual_router_id 1\n"));
    }
}
