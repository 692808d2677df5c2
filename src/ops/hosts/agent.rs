//! Keeps an enrolled machine's files in step with the cluster's membership. It runs beside the machine's connector.

use std::time::Duration;

use tokio::sync::watch;

use super::address::roster_at;
use super::admin::short_id;
use super::files::Files;
use super::records;
use crate::error::Error;
use crate::topology_file::TopologyFile;
use gaggle_base::id::{HostId, ProcessId, PublicKey};
use gaggle_base::time::DAY;
use gaggle_base::topology::Role;
use gaggle_base::topology::shared::Layers;
use gaggle_client::v2::{Client, Operation};
use gaggle_client::{Alarm, ClientError, ClientOptions, Identity, LocalStatus};
use gaggle_engine::hosts::{Conflict, Roster};

/// The pause between two reads of the cluster's roster.
const POLL: Duration = Duration::from_millis(500);
/// The pause between two reads of another host's roster.
const PEER_POLL: Duration = Duration::from_secs(10);
/// How long one request may take.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The days for which the first user's invite is valid, from the cluster's first start.
const FIRST_INVITE_DAYS: u32 = 7;

/// Starts the agent on a thread of its own, if this process is the connector of an enrolled machine.
pub fn start(file: &TopologyFile, id: ProcessId) -> Result<(), Error> {
    let Some(process) = file.topology.process(id) else { return Ok(()) };
    if file.settings.this_host != Some(process.host) || process.role != Role::Connector {
        return Ok(());
    }
    // The process itself reports a key that cannot be used.
    let Ok(identity) = Identity::load(&file.private_key(id)) else { return Ok(()) };
    let files = Files::of(file);
    let processes = file.topology.processes().filter(|one| one.host == process.host).map(|one| one.id).collect();
    let agent = Agent { roster: files.roster(), files, host: process.host, processes, identity, applied: None };
    let failed = |error| Error::failed(format!("cannot start the membership agent: {error}"));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)?;
    let thread = std::thread::Builder::new().name("membership".to_owned());
    let file = file.clone();
    let (sender, of_peers) = watch::channel(Roster::default());
    let work = async move { tokio::join!(agent.run(of_peers), read_peers(&file, sender)) };
    thread.spawn(move || runtime.block_on(work)).map(drop).map_err(failed)
}

/// Reads the other hosts' rosters in turn. If this host was moved while it was down, they replicate to its new address,
/// so its own store never learns of that.
async fn read_peers(file: &TopologyFile, found: watch::Sender<Roster>) {
    let peers = file.topology.hosts.iter().map(|host| host.id).filter(|host| Some(*host) != file.settings.this_host);
    for peer in peers.collect::<Vec<_>>().into_iter().cycle() {
        if let Ok(roster) = roster_at(file, peer).await {
            found.send_replace(roster);
        }
        tokio::time::sleep(PEER_POLL).await;
    }
}

/// Where the roster is read. After a failure, the agent tries the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    Cluster,
    /// This host's own store. A removed host can read its removal only there, because the other hosts neither respond
    /// to it nor route clients to it.
    OwnHost,
}

struct Agent {
    files: Files,
    host: HostId,
    /// The processes of that host.
    processes: Vec<ProcessId>,
    identity: Identity,
    /// Everything that this machine has ever learnt. A lagging or emptied store therefore never shrinks the topology.
    roster: Roster,
    /// The roster and the topology when the files were last found or made current.
    applied: Option<(Roster, Layers)>,
}

impl Agent {
    async fn run(mut self, of_peers: watch::Receiver<Roster>) {
        let mut client = None;
        let mut source = Source::Cluster;
        loop {
            if client.is_none() {
                client =
                    self.connect(source).await.inspect_err(|error| tracing::debug!(%error, "cannot read members")).ok();
            }
            let cluster = match &client {
                Some(client) => records::fetch(client).await.ok(),
                None => None,
            };
            if cluster.is_none() {
                client = None;
                source = if source == Source::Cluster { Source::OwnHost } else { Source::Cluster };
            }
            cluster.iter().for_each(|cluster| self.roster.merge(cluster));
            self.roster.merge(&of_peers.borrow());
            if let Err(error) = self.apply(self.identity.public_key()) {
                self.applied = None;
                let next_step = error.hint.clone().unwrap_or_default();
                let problem = format!("{} does not follow changes of membership: {error}", self.host);
                LocalStatus::get().set_alarms("membership", vec![Alarm::new("membership_stale", problem, next_step)]);
            }
            if let Some((client, cluster)) = client.as_ref().zip(cluster)
                && let Err(error) = self.publish(client, &cluster).await
            {
                tracing::debug!(%error, "cannot publish members");
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn connect(&self, source: Source) -> Result<Client, ClientError> {
        let mut options = ClientOptions::from_topology(&self.files.topology)?;
        if source == Source::OwnHost {
            let own = options.servers().iter().filter(|server| self.processes.contains(&server.id));
            options = ClientOptions::new(own.copied().collect::<Vec<_>>());
        }
        Client::connect(options.identity(self.identity.clone()).near(self.host).timeout(TIMEOUT)).await
    }

    /// Rewrites the files, if they or the roster have changed.
    fn apply(&mut self, key: PublicKey) -> Result<(), Error> {
        if self.applied.as_ref().is_some_and(|(roster, layers)| *roster == self.roster && layers.is_current()) {
            return Ok(());
        }
        // Merge the local file too, because `gaggle host set-address` writes to it.
        self.roster.merge(&self.files.roster());
        let Some(own) = self.roster.owner_of(&key) else { return Ok(()) };
        let previous = self.applied.as_ref().map_or("", |(_, layers)| layers.text());
        let (membership, layers) = self.files.follow(&self.roster, own, previous)?;
        LocalStatus::get().set_alarms("membership", membership.conflicts.iter().map(alarm).collect());
        self.applied = Some((self.roster.clone(), layers));
        Ok(())
    }

    /// Writes the records that only this machine has, and the invite that `init` printed.
    async fn publish(&self, client: &Client, cluster: &Roster) -> Result<(), Error> {
        let path = self.files.first_invite();
        if let Ok(code) = std::fs::read_to_string(&path) {
            let invite = Operation::invite(&code, client.time_in(DAY * FIRST_INVITE_DAYS)).map_err(Error::failed)?;
            client.write(invite).await?;
            std::fs::remove_file(&path).map_err(Error::failed)?;
        }
        Ok(records::publish(client, &self.roster, cluster).await?)
    }
}

fn alarm(Conflict { excluded, twin, reason }: &Conflict) -> Alarm {
    let name = excluded.name;
    let address = &excluded.machine.address;
    let id = short_id(excluded);
    match twin {
        Some(member) => Alarm::new(
            "token_used_twice",
            format!(
                "the token for {name} was used twice, by {} (now a member) and by {address}",
                member.machine.address
            ),
            format!(
                "if both are yours, run `gaggle host remove {id}`; otherwise run `gaggle host add --replace {name}` and treat \
                 it as a leaked key"
            ),
        ),
        None => Alarm::new(
            "host_conflict",
            format!("the machine at {address} enrolled as {name} but is not a member, because {reason}"),
            format!("run `gaggle host remove {id}`, then add it again"),
        ),
    }
}
