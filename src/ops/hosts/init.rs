//! Sets this machine up: as the first host of a new cluster, or as a further host with a token.
//!
//! The topology file is written last. Until it exists, the same command can be repeated.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::address::check_own;
use super::configuration::{ACME_CA, Configuration, NewCluster};
use super::files::{Files, file_error, write_file};
use super::records;
use super::token::Token;
use crate::clock::now;
use crate::error::Error;
use crate::keepalived;
use crate::topology_file::TopologyFile;
use gaggle_base::id::{HostId, PublicKey, UserId};
use gaggle_base::topology::shared::{Layers, Setting};
use gaggle_client::v2::Client;
use gaggle_client::{ClientError, ClientOptions, ErrorCode, Identity, Keyring, Refusal};
use gaggle_engine::hosts::{MARKER, Machine, Member, Membership, PROCESSES, Rewrite, Roster, render};
use gaggle_node::runtime::parse_topology;
use gaggle_node::settings::{self, local};
use gaggle_node::veto::JOINING;

/// The pause between attempts to read the cluster's records, until the issuing host trusts this machine's keys.
const TRUST_PAUSE: Duration = Duration::from_millis(200);

/// A machine that has no topology file yet.
#[derive(Debug)]
pub struct NewMachine {
    /// Where the topology file goes. Keys and data go beside it.
    pub path: PathBuf,
    pub machine: Machine,
}

/// The validated settings of a new cluster.
#[derive(Debug)]
pub struct Plan {
    host: HostId,
    pub(super) configuration: Configuration,
}

impl NewMachine {
    /// Rejects a machine that is already set up, and addresses that cannot work.
    pub fn check(&self) -> Result<(), Error> {
        if self.path.exists() {
            return Err(Error::invalid(format!("this machine is already set up: {} exists", self.path.display()))
                .hint("to start over, stop Gaggle and move that file aside, with the folders certs and data"));
        }
        check_own(&self.machine)
    }

    /// Validates a new cluster with this machine as `host`, and writes nothing.
    pub fn plan(&self, cluster: &NewCluster, host: HostId) -> Result<Plan, Error> {
        self.plan_with(Configuration::new(cluster)?, host)
    }

    pub(super) fn plan_with(&self, configuration: Configuration, host: HostId) -> Result<Plan, Error> {
        let text = render(&configuration.settings_for(host), &[self.draft(host)]).map_err(Error::invalid)?;
        let (topology, settings) = parse_topology(&text, "").map_err(Error::invalid)?;
        if settings.floating_address.is_some() {
            keepalived::check(&topology, &settings, host).map_err(Error::invalid)?;
        }
        Ok(Plan { host, configuration })
    }

    /// Creates the keys and files of a cluster's first host. `invite` becomes valid when the cluster first starts.
    pub fn found(&self, Plan { host, configuration }: &Plan, invite: &str) -> Result<TopologyFile, Error> {
        let (_, keys) = self.make_keys(*host)?;
        let own = Member { keys, founder: UserId::of(&keys[0]), ..self.draft(*host) };
        write_file(&self.files().first_invite(), invite.as_bytes())?;
        self.install(configuration, &Roster::new([own.clone()], []), &own)
    }

    /// Creates this machine's keys, enrols them, and writes the cluster's configuration. Waits up to `timeout` for each step.
    pub async fn join(&self, token: &Token, timeout: Duration) -> Result<TopologyFile, Error> {
        let grant = &token.grant;
        let servers = token.servers()?;
        let mut alone = Membership::default();
        alone.admit(self.draft(grant.name));
        if let Some(conflict) = alone.conflicts.pop() {
            return Err(Error::invalid(conflict.reason));
        }
        let (identity, keys) = self.make_keys(grant.name)?;
        let own = Member {
            keys,
            founder: grant.founder,
            token: Some(token.id()?),
            issued: grant.issued,
            ..self.draft(grant.name)
        };
        let options = ClientOptions::new(servers).via(token.issuer).timeout(timeout);
        let explain = |error| explain(error, token);

        let client = Client::connect(options.clone().identity(token.identity()?)).await.map_err(explain)?;
        let enrolled = client.put_record(own.id(), &own).await;
        client.close().await;
        enrolled.map_err(explain)?;

        let again = |error: Error| error.hint("this machine is enrolled: run the same command again to finish");
        let client = Client::connect(options.identity(identity)).await.map_err(|error| again(error.into()))?;
        let fetched = fetch_when_trusted(&client, token, timeout).await;
        client.close().await;
        let (configuration, mut roster, shared) = fetched.map_err(again)?;
        let layers = Layers::with_text(&self.path, configuration.settings_for(own.name));
        local::merge(layers.location(), shared).map_err(|error| file_error(&layers.location().certs, &error))?;
        roster.add(own.clone());
        let file = self.install(&configuration, &roster, &own)?;
        if file.settings.failover.is_some() {
            write_file(&file.certs().join(JOINING), b"")?;
        }
        Ok(file)
    }

    pub(super) fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new(""))
    }

    pub(super) fn files(&self) -> Files {
        Files { topology: self.path.clone(), certs: self.folder().join("certs") }
    }

    /// This machine as a first member, with placeholders for its keys.
    pub(super) fn draft(&self, name: HostId) -> Member {
        let keys = [0, 1, 2, 3].map(|process| PublicKey([process; 32]));
        Member { issued: 0, keys, founder: UserId::of(&keys[0]), token: None, name, machine: self.machine.clone() }
    }

    /// Creates or loads the private keys of a host's processes. Returns one of them, and all public keys.
    pub(super) fn make_keys(&self, host: HostId) -> Result<(Identity, [PublicKey; PROCESSES]), Error> {
        let make = |id| Identity::load_or_make(&Keyring::private_key(&self.files().certs, id)).map_err(Error::failed);
        let ids = Member::process_ids(host).map_err(Error::invalid)?;
        let identities = ids.into_iter().map(make).collect::<Result<Vec<_>, _>>()?;
        Ok((identities[0].clone(), std::array::from_fn(|process| identities[process].public_key())))
    }

    pub(super) fn install(
        &self,
        configuration: &Configuration,
        roster: &Roster,
        own: &Member,
    ) -> Result<TopologyFile, Error> {
        let files = self.files();
        let settings = configuration.settings_for(own.name);
        if let Some(roots) = &configuration.acme_ca {
            write_file(&self.folder().join(ACME_CA), roots.as_bytes())?;
        }
        let layers = Layers::with_text(&self.path, settings + MARKER);
        let certs = layers.location().certs.clone();
        if certs != files.certs {
            let made = files.certs.display();
            let wanted = certs.display();
            return Err(Error::invalid(format!(
                "the cluster keeps keys in {wanted}, but this machine's are in {made}"
            ))
            .hint("remove `certs` from the settings of the issuing host, and replace this host"));
        }
        let membership = files.save_keys(roster, own)?;
        let rewrite = Rewrite {
            host: own.name,
            members: &membership.members,
            overrides: &layers.overrides(),
            roster,
            previous: "",
        };
        write_file(&self.path, rewrite.apply(layers.text()).map_err(Error::invalid)?.as_bytes())?;
        // What changes in the file from now on is an edit.
        local::adopt(&files.layers()?).map_err(|error| file_error(&certs, &error))?;
        TopologyFile::read(&self.path)
    }
}

/// The issuing host does not trust this machine's keys until it has written them to its files.
async fn fetch_when_trusted(
    client: &Client,
    token: &Token,
    timeout: Duration,
) -> Result<(Configuration, Roster, Vec<Setting>), Error> {
    let deadline = now() + timeout;
    loop {
        match records::fetch(client).await {
            Err(ClientError::Refused(error)) if error.code == ErrorCode::NotOperator && now() < deadline => {
                tokio::time::sleep(TRUST_PAUSE).await;
            }
            roster => {
                let roster = roster?;
                let shared = settings::records::fetch(client).await?;
                return Ok((Configuration::fetch(client, token.grant.configuration).await?, roster, shared));
            }
        }
    }
}

/// Adds the next step to a failed enrolment.
fn explain(error: ClientError, token: &Token) -> Error {
    let issuer = token.issuer;
    let Machine { address, port, .. } = &token.machine;
    let new_token = "create a new token on a running host: gaggle host add";
    match error {
        ClientError::Refused(refusal) if refusal.code == ErrorCode::NotOperator => {
            let unknown = Refusal::new(ErrorCode::NotInvited, "the cluster does not know this token");
            Error::from(ClientError::Refused(unknown)).hint(new_token)
        }
        ClientError::Refused(ref refusal) if refusal.code == ErrorCode::NotInvited => Error::from(error).hint(new_token),
        ClientError::Refused(refusal) if refusal.code == ErrorCode::BadRequest => Error::invalid(refusal),
        ClientError::Unreachable { .. } | ClientError::OutcomeUnknown { .. } => Error::from(error).hint(format!(
            "check that the host {issuer} is running and that {PROCESSES} UDP ports from {port} are open on {address}, then \
             run the same command again"
        )),
        ClientError::Identity { .. } => {
            Error::from(error).hint(format!("the machine at {address} is not the one that issued this token; {new_token}"))
        }
        ClientError::Refused(_)
        | ClientError::Invalid(_)
        | ClientError::Protocol(_)
        | ClientError::Socket(_)
        | ClientError::Closed => error.into(),
    }
}
