//! Adds, lists and removes hosts, on a machine of the running cluster.

use std::time::Duration;

use super::configuration::Configuration;
use super::files::Files;
use super::records;
use super::token::Token;
use crate::clock::now;
use crate::error::Error;
use crate::topology_file::TopologyFile;
use gaggle_base::id::{HostId, UserId};
use gaggle_base::limits::HOSTS_MAX;
use gaggle_base::time::Wall;
use gaggle_client::v2::Client;
use gaggle_client::{ClientError, ClientOptions, HostStatus};
use gaggle_engine::hosts::{Grant, Member, Membership, Removal, Roster};
use gaggle_node::files::last_copy::LastCopy;

/// How long a removal waits for the other hosts to serve and to catch up.
const CATCH_UP_WAIT: Duration = Duration::from_secs(10);
/// How long to wait for the leaving host to store its own removal.
const NOTIFY_WAIT: Duration = Duration::from_secs(5);
/// The pause between attempts, while the cluster catches up or agrees on its version.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// The characters of a member's id that are shown, and that identify it.
const SHORT_ID_CHARS: usize = 8;

/// Whether a removal first checks that the other hosts can do without the host.
#[derive(Debug, Clone, Copy)]
pub enum Caution {
    Check,
    Force,
}

/// The cluster's membership as an operator sees it.
#[derive(Debug)]
pub struct Hosts<'a> {
    client: &'a Client,
    file: &'a TopologyFile,
    roster: Roster,
    /// This machine.
    own: Member,
    /// The tokens that are not revoked, by id.
    grants: Vec<(UserId, Grant)>,
}

/// A prefix of a member's id, which distinguishes machines with the same name.
pub fn short_id(member: &Member) -> String {
    member.id().to_string().chars().take(SHORT_ID_CHARS).collect()
}

/// Rejects a topology file that `gaggle init` did not write.
pub fn check_managed(file: &TopologyFile) -> Result<HostId, Error> {
    file.settings.this_host.ok_or_else(|| {
        Error::invalid(format!("{} was not created by `gaggle init`", file.shown()))
            .hint("edit its [[host]] tables and copy it to every machine")
    })
}

impl<'a> Hosts<'a> {
    /// Reads the membership, and makes sure that the cluster has this machine's records.
    pub async fn read(client: &'a Client, file: &'a TopologyFile) -> Result<Self, Error> {
        let mut roster = Files::of(file).roster();
        let cluster = records::fetch(client).await?;
        roster.merge(&cluster);
        records::publish(client, &roster, &cluster).await?;
        let own = file
            .identities()
            .iter()
            .find_map(|(_, key)| roster.owner_of(&key.public_key()).map(|own| roster.relocated(own)));
        let own = own.filter(|own| !roster.is_removed(own)).ok_or_else(|| {
            Error::failed("this machine is not a member of the cluster").hint("run the command on another host")
        })?;
        let grants = client.records::<Grant>().await?.into_iter().map(|stored| (stored.key, stored.value));
        let grants =
            grants.filter(|(id, grant)| grant.founder == own.founder && !roster.removed.contains(id)).collect();
        Ok(Self { client, file, roster, own, grants })
    }

    /// The members, and the enrolments that conflict with them.
    pub fn membership(&self) -> Membership {
        self.roster.membership(self.own.founder)
    }

    /// The tokens that can still be used.
    pub fn open_grants(&self) -> Vec<&Grant> {
        let now = self.client.time_in(Duration::ZERO);
        let is_used = |id: UserId| self.roster.enrolled.values().any(|member| member.token == Some(id));
        let open = self.grants.iter().filter(|(id, grant)| !is_used(*id) && Wall(grant.expires) >= now);
        open.map(|(_, grant)| grant).collect()
    }

    /// Issues a token for a host with this name, or with the first letter that no host has had.
    pub async fn add(&mut self, name: Option<HostId>, lifetime: Duration) -> Result<Token, Error> {
        let members = self.membership().members.into_iter().map(|member| member.name);
        let taken: Vec<HostId> = members.chain(self.open_grants().into_iter().map(|grant| grant.name)).collect();
        if taken.len() >= HOSTS_MAX {
            return Err(Error::invalid(format!("a cluster has at most {HOSTS_MAX} hosts, including open tokens"))
                .hint("see `gaggle host list`"));
        }
        let was_used = |name: &HostId| self.roster.enrolled.values().any(|member| member.name == *name);
        let mut letters = ('a'..='z').filter_map(|letter| letter.to_string().parse().ok());
        let name = name.or_else(|| letters.find(|name| !taken.contains(name) && !was_used(name)));
        let name = name.ok_or_else(|| Error::invalid("every letter has named a host").hint("pass a name"))?;
        Member::process_ids(name).map_err(Error::invalid)?;
        if taken.contains(&name) {
            return Err(Error::invalid(format!("{name} is already a host, or has an open token"))
                .hint(format!("to give the name to another machine: gaggle host add --replace {name}")));
        }
        let grant = Grant {
            founder: self.own.founder,
            name,
            issued: self.client.time_in(Duration::ZERO).0,
            configuration: Configuration::of(self.file)?.store(self.client).await?,
            expires: self.client.time_in(lifetime).0,
        };
        let token = Token::new(grant.clone(), &self.own)?;
        self.client.put_record(token.id()?, &grant).await?;
        self.grants.push((token.id()?, grant));
        Ok(token)
    }

    /// Removes the host with this name and revokes its tokens, or removes only the machine with this short id.
    pub async fn remove(&mut self, name: HostId, caution: Caution) -> Result<(), Error> {
        let is_named = |member: &&Member| member.name == name || short_id(member) == name.to_string();
        if is_named(&&self.own) {
            return Err(Error::invalid(format!("{name} is this machine")).hint("run the command on another host"));
        }
        let current = self.roster.enrolled.values().filter(|member| !self.roster.is_removed(member));
        let members: Vec<&Member> =
            current.filter(|member| member.founder == self.own.founder).filter(is_named).collect();
        let mut ids: Vec<UserId> =
            self.grants.iter().filter(|(_, grant)| grant.name == name).map(|(id, _)| *id).collect();
        ids.extend(members.iter().filter(|member| member.name == name).filter_map(|member| member.token));
        ids.extend(members.iter().map(|member| member.id()));
        ids.dedup();
        if ids.is_empty() {
            return Err(Error::invalid(format!("the cluster has no host {name}")).hint("see `gaggle host list`"));
        }
        let (leaving, staying): (Vec<Member>, Vec<Member>) = self
            .membership()
            .members
            .into_iter()
            .partition(|member| members.iter().any(|named| named.id() == member.id()));
        let checked = leaving.first().filter(|_| matches!(caution, Caution::Check));
        if let Some(leaving) = checked {
            self.check_dispensable(leaving.name, &staying).await?;
        }
        for id in ids {
            // The tokens come first, because the leaving host may be the one that serves this client.
            if let Some(leaving) = checked.filter(|leaving| leaving.id() == id)
                && let Err(error) = self.notify_removal(leaving).await
            {
                tracing::debug!(%error, "cannot tell the host of its removal");
            }
            self.client.put_record(id, &Removal { id }).await?;
            self.roster.removed.insert(id);
            self.grants.retain(|(token, _)| *token != id);
        }
        Ok(())
    }

    /// Writes a member's removal at that member itself. The others revoke its keys as soon as they learn of it, so
    /// replication might never deliver it, and the host would keep serving alone.
    async fn notify_removal(&self, leaving: &Member) -> Result<(), ClientError> {
        let is_serving = |host: &HostStatus| host.name == leaving.name && host.up && host.serving.is_some();
        let Some((_, identity)) = self.file.identities().pop() else { return Ok(()) };
        if self.client.status().await?.hosts.iter().any(is_serving) {
            let options = ClientOptions::from_topology(&self.file.path)?.identity(identity);
            let client = Client::connect(options.via(leaving.name).timeout(NOTIFY_WAIT)).await?;
            client.put_record(leaving.id(), &Removal { id: leaving.id() }).await?;
        }
        Ok(())
    }

    /// Waits until every other member serves, and this one holds what the leaving host holds now. A member that is down might
    /// know no remaining host when it returns.
    async fn check_dispensable(&self, leaving: HostId, staying: &[Member]) -> Result<(), Error> {
        let deadline = now() + CATCH_UP_WAIT;
        let mut status = self.client.status().await?;
        let held = status.hosts.iter().find(|host| host.name == leaving && host.up).cloned();
        loop {
            let find = |member: &Member| {
                status.hosts.iter().find(|host| host.name == member.name && host.up && host.serving.is_some())
            };
            let has_all = |host: &HostStatus| {
                held.as_ref().is_none_or(|held| host.vector.covers(&held.vector) && host.entries >= held.entries)
            };
            let problem = match staying.iter().find(|member| find(member).is_none()) {
                Some(down) => format!("{} is not serving, and would miss the removal of {leaving}", down.name),
                None if find(&self.own).is_some_and(has_all) => return self.check_media(leaving).await,
                None => format!("{} does not have all the data of {leaving} yet", self.own.name),
            };
            if now() >= deadline {
                return Err(Error::failed(problem)
                    .hint("wait until `gaggle status` shows no lag on the other hosts, or pass --force"));
            }
            tokio::time::sleep(RETRY_PAUSE).await;
            status = self.client.status().await?;
        }
    }

    /// Fails if a media file could be lost with the leaving host. This host's rows say which files are needed.
    async fn check_media(&self, leaving: HostId) -> Result<(), Error> {
        match self.file.place(self.own.name).last_copy_at(leaving, self.file.settings.bucket.as_ref()).await {
            Ok(LastCopy::No) => Ok(()),
            Ok(LastCopy::Yes) => Err(Error::failed(format!("only {leaving} has some media files so far")).hint(
                "wait until `gaggle status` shows no missing media on the other hosts, or pass --force to lose them",
            )),
            Ok(LastCopy::Possibly) => {
                Err(Error::failed(format!("only {leaving} may have some media files, and it is down"))
                    .hint("start it, so that the other hosts copy them; if its disk is lost, pass --force"))
            }
            Err(error) => Err(Error::failed(format!("cannot check who has the media files of {leaving}: {error}"))
                .hint("see `gaggle status`, or pass --force")),
        }
    }
}
