//! Moves a host to another address. It keeps its keys and its data.
//!
//! The machine may have lost its old address already, and so may all others. Nothing here needs its processes to run.

use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::join_all;

use super::files::Files;
use super::records;
use crate::clock::unix_time;
use crate::error::Error;
use crate::topology_file::TopologyFile;
use gaggle_base::id::HostId;
use gaggle_base::time::micros;
use gaggle_base::topology::dns_name;
use gaggle_client::v2::Client;
use gaggle_client::{ClientError, ClientOptions};
use gaggle_engine::hosts::{Machine, Member, Relocation, Roster};
use gaggle_net::nat::is_foreign;
use gaggle_node::runtime::lookup;

/// How long another host may take to respond.
const PEER_WAIT: Duration = Duration::from_secs(3);

/// A host's new addresses.
#[derive(Debug)]
pub struct NewAddress {
    /// The host.
    pub host: HostId,
    /// The IP address or DNS name at which the other machines reach it.
    pub address: String,
    /// The IP address that it binds, if that changes too.
    pub listen: Option<IpAddr>,
    /// The IP address at which apps reach it, if that changes too.
    pub public: Option<IpAddr>,
}

/// Who knows of a new address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Saved {
    /// Every reachable host.
    InCluster,
    /// Only this machine, because no host responded. It publishes the address when it runs.
    Locally,
}

/// An address as it is stored: without brackets, and in lowercase or punycode.
pub fn normalized(typed: &str) -> String {
    let address = typed.trim().trim_start_matches('[').trim_end_matches(']');
    dns_name(address).unwrap_or_else(|| address.to_ascii_lowercase())
}

/// Rejects addresses with which this machine cannot run.
pub(super) fn check_own(machine: &Machine) -> Result<(), Error> {
    let Machine { address, listen, .. } = machine;
    if let Some(ip) = listen.or(machine.ip()).filter(|ip| is_foreign(*ip)) {
        return Err(Error::invalid(format!("{ip} is not an address of this machine"))
            .hint("check `ip address`; behind NAT or in a container, add --listen 0.0.0.0"));
    }
    // Hosts tell clients the addresses that they resolve themselves.
    if machine.ip().is_none() && address != "localhost" && lookup(address).iter().any(|ip| ip.is_loopback()) {
        return Err(Error::invalid(format!("{address} resolves to loopback on this machine"))
            .hint("remove it from /etc/hosts, or pass the machine's IP address"));
    }
    Ok(())
}

impl NewAddress {
    /// Validates the address, and saves it in the cluster and in this machine's files.
    pub async fn save(&self, file: &TopologyFile, timeout: Duration) -> Result<Saved, Error> {
        let files = Files::of(file);
        let options = file.operator_options()?.timeout(timeout);
        let mut roster = files.roster();
        let cluster = match fetch(options).await {
            Err(ClientError::Unreachable { .. }) => None,
            fetched => Some(fetched?),
        };
        cluster.iter().for_each(|(_, known)| roster.merge(known));
        let own = own_member(file, &roster)?;
        self.add_to(&mut roster, &own)?;
        if let Some((client, known)) = &cluster {
            records::publish(client, &roster, known).await?;
        }
        files.follow(&roster, &own, "")?;
        Ok(if cluster.is_some() { Saved::InCluster } else { Saved::Locally })
    }

    /// Adds the relocation to a roster, unless it would cost any host its membership.
    fn add_to(&self, roster: &mut Roster, own: &Member) -> Result<(), Error> {
        let members = roster.membership(own.founder).members;
        let member = members.iter().find(|member| member.name == self.host).ok_or_else(|| {
            Error::invalid(format!("the cluster has no host {}", self.host)).hint("see `gaggle host list`")
        })?;
        let moved = member.machine.moved_to(&normalized(&self.address));
        let machine = Machine { listen: self.listen.or(moved.listen), public: self.public.or(moved.public), ..moved };
        if machine == member.machine {
            return Ok(());
        }
        let after_known = roster.relocations.iter().map(|known| known.stamp.saturating_add(1));
        let stamp = after_known.fold(micros(unix_time()), u64::max);
        roster.relocations.insert(Relocation { id: member.id(), stamp, machine: machine.clone() });
        let was_member = |excluded: &Member| members.iter().any(|member| member.id() == excluded.id());
        if let Some(conflict) = roster.membership(own.founder).conflicts.iter().find(|one| was_member(&one.excluded)) {
            return Err(Error::invalid(&conflict.reason).hint("nothing was changed; see `gaggle host list`"));
        }
        if machine.ip().is_none() && lookup(&machine.address).is_empty() {
            return Err(
                Error::invalid(format!("{} does not resolve", machine.address)).hint("create its DNS record first")
            );
        }
        if member.id() == own.id() { check_own(&machine) } else { Ok(()) }
    }
}

/// If this machine has lost the address of its host, asks the other hosts for the new one. Returns the current file.
pub async fn catch_up(file: TopologyFile) -> Result<TopologyFile, Error> {
    let is_own = |host| Some(host) == file.settings.this_host;
    if !file.topology.processes().any(|process| is_own(process.host) && file.is_elsewhere(process)) {
        return Ok(file);
    }
    let files = Files::of(&file);
    let peers = file.topology.hosts.iter().filter(|host| !is_own(host.id));
    let mut roster = files.roster();
    join_all(peers.map(|peer| roster_at(&file, peer.id))).await.iter().flatten().for_each(|found| roster.merge(found));
    files.follow(&roster, &own_member(&file, &roster)?, "")?;
    TopologyFile::read(&file.path)
}

/// The roster as another host has it. This machine's processes are not asked, because they may take that host for down.
pub(super) async fn roster_at(file: &TopologyFile, host: HostId) -> Result<Roster, Error> {
    let is_there = |id| file.topology.process(id).is_some_and(|process| process.host == host);
    let mut servers = ClientOptions::from_topology(&file.path)?.servers().to_vec();
    servers.retain(|server| is_there(server.id));
    let (client, roster) =
        fetch(ClientOptions::new(servers).identity(file.operator()?).via(host).timeout(PEER_WAIT)).await?;
    client.close().await;
    Ok(roster)
}

async fn fetch(options: ClientOptions) -> Result<(Client, Roster), ClientError> {
    let client = Client::connect(options).await?;
    let roster = records::fetch(&client).await?;
    Ok((client, roster))
}

fn own_member(file: &TopologyFile, roster: &Roster) -> Result<Member, Error> {
    roster.owner_of(&file.operator()?.public_key()).cloned().ok_or_else(|| {
        Error::failed("this machine is not a member of the cluster").hint("run the command on another host")
    })
}
