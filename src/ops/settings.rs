//! Changes the cluster's settings: validates a change, finds out what it would cost, stores it and waits for it.

use std::io;
use std::time::Duration;

use tempfile::NamedTempFile;

use crate::backups::{self, Destination, Encryption};
use crate::clock::now;
use crate::error::Error;
use crate::federation::{self, State};
use crate::topology_file::TopologyFile;
use gaggle_base::id::ProcessId;
use gaggle_base::limits::DISK_RESERVE;
use gaggle_base::topology::BackupConfig;
use gaggle_base::topology::shared::{Change, Key, Layers, Resolved, Setting, SettingError};
use gaggle_base::topology::{BackupTarget, BucketConfig};
use gaggle_client::v2::Client;
use gaggle_client::{ClusterHealth, Life};
use gaggle_net::tasks::spawn_blocking;
use gaggle_node::files::{Storage, disk};
use gaggle_node::runtime::{HostPlace, count_expiring, hosts_here, store_bytes};
use gaggle_node::settings::{Loss, REVISION_GAUGE, local, records};

/// How long a read waits for the cluster, before this machine's copy is shown.
const READ_WAIT: Duration = Duration::from_secs(2);
/// How long a change waits for the running processes to apply it.
const APPLY_WAIT: Duration = Duration::from_secs(30);
/// The pause between two attempts.
const POLL: Duration = Duration::from_millis(200);

impl From<SettingError> for Error {
    fn from(error: SettingError) -> Self {
        let hint = match error {
            SettingError::Unknown(_) => "`gaggle config get` lists the keys",
            SettingError::FileOnly(_) => "edit that file, or see `gaggle host --help`",
            SettingError::Form(..)
            | SettingError::TooLong(_)
            | SettingError::Repeated(_)
            | SettingError::Invalid(_) => "nothing was changed",
        };
        Self::invalid(error).hint(hint)
    }
}

/// This machine's file and copy, with whatever newer the cluster has, if it responds to this user.
pub async fn current(file: &TopologyFile) -> Result<Layers, Error> {
    let online = async {
        let client = Client::connect(file.operator_options()?.timeout(READ_WAIT)).await?;
        let layers = read(file, Some(&client)).await;
        client.close().await;
        layers
    };
    if let Ok(layers) = online.await { Ok(layers) } else { read(file, None).await }
}

/// This machine's file and copy, with whatever newer the client's cluster has.
pub async fn read(file: &TopologyFile, client: Option<&Client>) -> Result<Layers, Error> {
    let mut layers = Layers::read(&file.path).map_err(|error| Error::failed(format!("{}: {error}", file.shown())))?;
    if let Some(client) = client {
        layers.copy.merge(records::fetch(client).await?);
    }
    Ok(layers)
}

/// A valid change that is not stored yet.
pub struct Proposal<'a> {
    file: &'a TopologyFile,
    /// `None` changes only this machine's copy, which its host publishes when it runs.
    client: Option<&'a Client>,
    settings: Vec<Setting>,
    before: Resolved,
    after: Resolved,
    /// The layers with the change.
    pub layers: Layers,
}

impl<'a> Proposal<'a> {
    /// Validates changes against the current settings.
    pub async fn new(file: &'a TopologyFile, client: Option<&'a Client>, changes: &[Change]) -> Result<Self, Error> {
        let current = read(file, client).await?;
        let (layers, settings) = current.changed(changes, disk::now())?;
        if let Some(recipient) = settings.iter().find(|setting| setting.key == "backup.encrypt_to") {
            Encryption::new(recipient.value.as_deref())?;
        }
        let resolve = |layers: &Layers| layers.resolve("").map_err(SettingError::from);
        let before = resolve(&current)?;
        let after = resolve(&layers)?;
        let has_command = settings.iter().any(|setting| setting.key == "failover.command" && setting.value.is_some());
        if has_command && after.settings.floating_address.is_none() {
            return Err(Error::invalid("failover.command has no address to move")
                .hint("first add floating_address to [web] in each machine's topology file"));
        }
        Ok(Self { file, client, settings, before, after, layers })
    }

    /// What the change would delete or break. The operator must confirm each.
    pub async fn warnings(&self) -> Result<Vec<String>, Error> {
        let before = &self.before;
        let after = &self.after;
        let losses = Loss::of((&before.topology, &before.settings), (&after.topology, &after.settings), || {
            self.measure(store_bytes)
        });
        let mut found = Vec::new();
        for loss in losses {
            found.extend(match loss {
                Loss::OldPosts | Loss::SurplusPosts => Some(self.deleted_posts()),
                Loss::Backups => self.deleted_backups().await,
                Loss::Bucket => self.abandoned_media().await,
                Loss::ForeignFiles => Some(format!("this would {}", loss.effect())),
                Loss::Writes => Some(self.full_store()),
                Loss::Drill => Some(self.ended_drill().await?),
            });
        }
        found.dedup();
        found.extend(self.unencrypted_backups());
        found.extend(self.bucket_problem().await?);
        found.extend(self.abandoned_url().await?);
        found.extend(self.ignored_handle_domain().await?);
        Ok(found)
    }

    /// What other servers will see, if the change turns federation on.
    pub async fn disclosure(&self) -> Result<Option<String>, Error> {
        let (None, Some(after)) = (&self.before.settings.federation, &self.after.settings.federation) else {
            return Ok(None);
        };
        Ok(Some(federation::disclosure(self.pinned_url().await?.as_ref().unwrap_or(&after.url))))
    }

    /// The URL by which other servers know the site. Without the cluster's record, it is that of the present settings.
    async fn pinned_url(&self) -> Result<Option<String>, Error> {
        match self.client {
            Some(client) => federation::pinned_url(client).await,
            None => Ok(self.before.settings.federation.as_ref().map(|federation| federation.url.clone())),
        }
    }

    /// Backups have all direct messages and keys, so a bucket must not get them in the clear unless the operator says so.
    fn unencrypted_backups(&self) -> Option<String> {
        let exposed = |resolved: &Resolved| match resolved.settings.backup.as_ref()? {
            BackupConfig { to: BackupTarget::Bucket(bucket), encrypt_to: None, .. } => Some(bucket.name.clone()),
            BackupConfig { .. } => None,
        };
        let name = exposed(&self.after).filter(|name| exposed(&self.before).as_ref() != Some(name))?;
        Some(format!(
            "without backup.encrypt_to, the bucket {name} gets unencrypted backups, with all direct messages, two-factor \
             secrets and keys"
        ))
    }

    async fn abandoned_url(&self) -> Result<Option<String>, Error> {
        let url = &self.after.topology.web.url;
        if *url == self.before.topology.web.url {
            return Ok(None);
        }
        Ok(self.pinned_url().await?.filter(|pinned| Some(pinned) != url.as_ref()).map(|pinned| {
            format!("other servers know this site as {pinned} for good, and it does not federate at another web.url")
        }))
    }

    async fn ignored_handle_domain(&self) -> Result<Option<String>, Error> {
        let (Some(after), Some(client)) = (&self.after.settings.federation, self.client) else { return Ok(None) };
        let before = self.before.settings.federation.as_ref().and_then(|config| config.handle_domain.as_ref());
        if after.handle_domain.as_ref() == before {
            return Ok(None);
        }
        let wanted = federation::handle_domain(&after.url, after.handle_domain.as_deref());
        Ok(federation::pinned_handle_domain(client).await?.filter(|pinned| *pinned != wanted).map(|pinned| {
            format!(
                "other servers know this site's handles at {pinned} for good, so federation.handle_domain has no effect"
            )
        }))
    }

    /// What the end of a practice restore sets off, including the activities that its tests have queued.
    async fn ended_drill(&self) -> Result<String, Error> {
        let effect = format!("this would {}, which must not run any more", Loss::Drill.effect());
        let Some(client) = self.client else {
            return Ok(format!("{effect}; the activities queued for other servers cannot be counted offline"));
        };
        let status = federation::Status::read(&self.layers, client).await?;
        let Some(pinned) = status.pinned_url else { return Ok(effect) };
        let when = match status.state {
            State::Ready | State::Starting => "at once".to_owned(),
            State::Off | State::Drill | State::OtherUrl => format!("once this cluster federates at {pinned}"),
        };
        let queued = status.outbox + status.delayed;
        Ok(format!(
            "{effect}; {queued} activities are queued for other servers, including any posts and deletions of the practice restore, \
             and are sent {when}"
        ))
    }

    /// Measures the first readable store on this machine.
    fn measure<T>(&self, measure: impl Fn(&HostPlace) -> io::Result<T>) -> Option<T> {
        let hosts = hosts_here(&self.file.topology, &self.file.base());
        hosts.iter().find_map(|host| measure(&self.file.place(*host)).ok())
    }

    fn deleted_posts(&self) -> String {
        let counted = self.measure(|place| count_expiring(place, self.after.topology.posts));
        let amount =
            counted.map_or("an unknown number of".to_owned(), |found| format!("{} of {}", found.removed, found.total));
        format!("this permanently deletes {amount} posts, and later every post that passes the limit")
    }

    fn full_store(&self) -> String {
        let needed = self.measure(store_bytes).map(|bytes| (bytes + 2 * DISK_RESERVE).div_ceil(1_000_000));
        needed.map_or_else(
            || {
                "this machine has no store to measure, and hosts reject new posts if theirs exceeds the limit"
                    .to_owned()
            },
            |needed| format!("the store needs {needed} MB with its reserve, so hosts may reject new posts"),
        )
    }

    async fn deleted_backups(&self) -> Option<String> {
        let (before, after) = self.before.settings.backup.as_ref().zip(self.after.settings.backup.as_ref())?;
        let to = before.to.clone();
        let base = self.file.base();
        let listed = spawn_blocking(move || backups::list(&Destination::open(&to, &base)?)).await;
        // A destination that cannot be listed may have as many as the old limit allows.
        let stored = listed.ok().and_then(Result::ok).map_or(before.keep, |all| all.len().min(before.keep));
        (stored > after.keep).then(|| format!("this permanently deletes up to {} backups", stored - after.keep))
    }

    async fn abandoned_media(&self) -> Option<String> {
        let name = &self.before.settings.bucket.as_ref()?.name;
        let health = self.health().await;
        let gauges = health.processes.iter().flat_map(|report| &report.gauges);
        let files = gauges.filter(|gauge| gauge.name == "media_bucket_files").map(|gauge| gauge.value).max();
        let amount = files.map_or("all".to_owned(), |files| format!("about {files}"));
        Some(format!("{amount} media files in the bucket {name} become unavailable, unless you have copied them"))
    }

    /// Points a bucket at a temporary file with the proposed credentials.
    fn draft_credentials(&self, key: &str, bucket: &mut BucketConfig) -> Result<NamedTempFile, Error> {
        let draft = NamedTempFile::new().map_err(Error::failed)?;
        if let Some(variables) = self.layers.value(Key::find(key)?) {
            std::fs::write(&draft, variables).map_err(Error::failed)?;
            bucket.credentials = Some(draft.path().to_owned());
        }
        Ok(draft)
    }

    /// Tries a new bucket or new credentials for backups. A folder is not tried, because this may be another user.
    pub async fn backup_problem(&self) -> Result<Option<String>, Error> {
        let is_changed = self.settings.iter().any(|one| matches!(&*one.key, "backup.to" | "backup.s3_credentials"));
        let target = self.after.settings.backup.clone().filter(|_| is_changed).map(|backup| backup.to);
        let Some(BackupTarget::Bucket(mut bucket)) = target else { return Ok(None) };
        let _draft = self.draft_credentials("backup.s3_credentials", &mut bucket)?;
        let base = self.file.base();
        let probed = spawn_blocking(move || Destination::open(&BackupTarget::Bucket(bucket), &base)?.probe()).await;
        let error = probed.map_err(Error::failed)?.err();
        Ok(error.map(|error| {
            format!("backups would fail with these backup.to and backup.s3_credentials: {}", error.message)
        }))
    }

    /// Tries a new bucket or new credentials.
    async fn bucket_problem(&self) -> Result<Option<String>, Error> {
        let is_changed = self.settings.iter().any(|setting| setting.key.starts_with("media.s3"));
        let Some(mut bucket) = self.after.settings.bucket.clone().filter(|_| is_changed) else { return Ok(None) };
        let _draft = self.draft_credentials("media.s3_credentials", &mut bucket)?;
        let topology = &self.after.topology;
        let checked =
            Storage::new(topology, &self.file.base(), topology.hosts[0].id, Some(&bucket)).check_bucket().await;
        Ok(checked
            .err()
            .map(std::io::Error::from)
            .map(|error| format!("uploads would fail with these media.s3 and media.s3_credentials: {error}")))
    }

    /// The processes' reports; none while the cluster does not respond.
    async fn health(&self) -> ClusterHealth {
        let Some(client) = self.client else { return ClusterHealth::default() };
        client.health().await.map(|(_, health)| health).unwrap_or_default()
    }

    /// Stores the change, and waits until it is in effect. Returns the running processes that have not applied it in time.
    pub async fn commit(&self) -> Result<Vec<ProcessId>, Error> {
        let Some(client) = self.client else {
            local::merge(self.layers.location(), self.settings.clone())
                .map_err(|error| Error::failed(format!("cannot write to {}: {error}", self.file.certs().display())))?;
            return Ok(Vec::new());
        };
        let processes = client.status().await?.hosts.into_iter().filter(|host| host.up).flat_map(|host| host.processes);
        let mut pending: Vec<ProcessId> = processes.filter(|one| one.life == Life::Up).map(|one| one.id).collect();
        let started = now();
        records::store(client, &self.settings, None).await?;
        let revision = self.layers.copy.revision();
        while !pending.is_empty() && started.elapsed() < APPLY_WAIT {
            tokio::time::sleep(POLL).await;
            for report in self.health().await.processes {
                if report.gauges.iter().any(|gauge| gauge.name == REVISION_GAUGE && gauge.value >= revision) {
                    pending.retain(|process| *process != report.process);
                }
            }
        }
        Ok(pending)
    }
}
