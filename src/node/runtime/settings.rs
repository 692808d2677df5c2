//! Keeps a machine's copy of the cluster's settings in step with its store. The host's primary does that.
//!
//! Processes notice a changed copy as they notice a changed topology file. They apply it, or restart one at a time.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::place::HostPlace;
use super::repair::host::is_writer;
use super::system::clock::{Clock, sleep_until_beat};
use crate::settings::{Loss, local, records};
use crate::store::{DataFolder, LmdbStore, Store};
use gaggle_base::topology::PostsKept;
use gaggle_base::topology::shared::{KEYS, Layers, LocalCopy, Location, Scope, Setting};
use gaggle_client::v2::Client;
use gaggle_client::{ClientError, ClientOptions};
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::social::compaction::expiry::{self, Expiry};
use gaggle_engine::social::records::cluster;
use gaggle_engine::wire::events::{Event, EventKind};
use gaggle_engine::wire::health::Alarm;
use gaggle_net::tasks::spawn_blocking;
use gaggle_net::{Identity, LocalStatus};

/// The pause between two comparisons of the copy and the store.
const INTERVAL: Duration = Duration::from_secs(1);
/// How long one request may take.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The task that synchronises the settings. Every process runs it, but only the store's writer acts.
pub(super) struct SettingsSync {
    pub(super) place: HostPlace,
    /// The topology file.
    pub(super) file: PathBuf,
    pub(super) identity: Identity,
    pub(super) store: Arc<LmdbStore>,
    /// The layers that this process runs with. Only their edits are adopted, so a rejected file never spreads.
    pub(super) layers: watch::Receiver<Option<Layers>>,
}

impl SettingsSync {
    /// Runs until it is dropped.
    pub(super) async fn run(self) {
        let sync = Arc::new(self);
        loop {
            sleep_until_beat(INTERVAL).await;
            let shared = Arc::clone(&sync);
            let Ok(round) = spawn_blocking(move || shared.round()).await else { return };
            let alarm = round.as_ref().err().map(|error| {
                let problem = format!("{} cannot save the cluster's settings ({error})", sync.place.host);
                Alarm::new("settings_stale", problem, "check the owner and the free space of its `certs` folder")
            });
            LocalStatus::get().set_alarms("settings", alarm.into_iter().collect());
            if let Some(due) = round.ok().filter(|due| !due.is_empty())
                && let Err(error) = Box::pin(sync.publish(&due)).await
            {
                tracing::debug!(%error, "cannot publish settings");
            }
        }
    }

    /// Updates the copy, and returns the settings to publish. Blocks.
    fn round(&self) -> io::Result<Vec<Setting>> {
        // A damaged store has its own alarm, and reading it again could crash.
        if DataFolder(self.place.folder()).finding().is_some() || !is_writer(&self.store) {
            return Ok(Vec::new());
        }
        let Ok(stored) = read(&self.store, cluster::stored::<Setting>) else { return Ok(Vec::new()) };
        let location = Location::of(&self.place.topology, &self.place.base);
        let before = local::read_unredacted(&location);
        if before.fallback.is_some() {
            local::drop_unused_fallback(&self.file)?;
        }
        let applied = self.layers.borrow().clone();
        if let Some(layers) = applied.filter(|layers| layers.adopt(Clock::start().now().wall) != layers.copy) {
            local::adopt(&layers)?;
        }
        let mut merged = before.clone();
        merged.merge(stored.iter().map(|record| record.value.clone()));
        if merged != before {
            local::merge(&location, merged.settings.into_values().collect())?;
        }
        let after = local::read_unredacted(&location);
        record_changes(&before, &after);
        Ok(records::unpublished(after, &stored))
    }

    async fn publish(&self, settings: &[Setting]) -> Result<(), ClientError> {
        let options = ClientOptions::from_topology(&self.file)?.identity(self.identity.clone());
        let client = Client::connect(options.timeout(TIMEOUT)).await?;
        let writes = settings.iter().map(|setting| client.put_record(records::published_key(setting), setting));
        let written = futures_util::future::join_all(writes.collect::<Vec<_>>()).await;
        client.close().await;
        written.into_iter().try_for_each(|result| result.map(drop))
    }
}

fn record_changes(before: &LocalCopy, after: &LocalCopy) {
    let changed = after.settings.iter().filter(|(key, setting)| before.settings.get(*key) != Some(*setting));
    let keys = changed.map(|(key, _)| key.as_str()).collect::<Vec<_>>().join(", ");
    if !keys.is_empty() {
        tracing::info!(keys, "settings have changed");
        LocalStatus::get().record(Event::new(EventKind::Settings, format!("{keys} changed"), "saved the change"));
    }
}

pub(super) fn read<T: Default>(store: &LmdbStore, take: impl Fn(&dyn Rows) -> T) -> io::Result<T> {
    let mut found = T::default();
    store.read(&mut |rows| found = take(rows)).map_err(io::Error::other)?;
    Ok(found)
}

/// Whether the cluster of a restored store has media in a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BucketUse {
    /// The topology file names one, or may.
    Possible,
    /// Only if the store's settings name one.
    AsStored,
}

/// Turns `media.s3_delete` off before the restored store in the folder `draft` is installed.
///
/// The original cluster may still be running, and its newer files would look unused to the restored one. Gaggle cannot
/// tell whether a restore copies a cluster or replaces it, so only an operator can allow deletions again.
pub(super) fn protect_bucket(place: &HostPlace, draft: &Path, usage: BucketUse) -> io::Result<()> {
    let store = LmdbStore::open_existing(draft, &place.identity()).map_err(io::Error::other)?;
    let mut stored = LocalCopy::default();
    stored.merge(read(&store, cluster::stored::<Setting>)?.into_iter().map(|record| record.value));
    if usage == BucketUse::AsStored && stored.settings.get("media.s3").is_none_or(|bucket| bucket.value.is_none()) {
        return Ok(());
    }
    let location = Location::of(&place.topology, &place.base);
    // The store's value comes first, so that the new one gets a higher stamp.
    local::merge(&location, stored.settings.remove(Loss::ForeignFiles.key()).into_iter().collect())?;
    local::set(&location, &[(Loss::ForeignFiles.key(), Some("false"))])
}

/// Copies the settings of a restored store, so that the host never starts without them. A new machine may be on another
/// network, so there its own file decides the URL, the certificates and DNS.
pub(super) fn recover(place: &HostPlace) -> io::Result<()> {
    let stored = read(&place.open_existing().map_err(io::Error::other)?, cluster::stored::<Setting>)?;
    if stored.is_empty() {
        return Ok(());
    }
    local::update(&Location::of(&place.topology, &place.base), |copy| {
        let is_new = |name: &&str| !copy.settings.contains_key(*name);
        let network: Vec<_> =
            KEYS.iter().filter(|key| key.scope == Scope::Network).map(|key| key.name).filter(is_new).collect();
        copy.merge(stored.into_iter().map(|record| record.value));
        let stamp = copy.next_stamp(Clock::start().now().wall);
        for setting in copy.settings.values_mut().filter(|setting| network.contains(&setting.key.as_str())) {
            setting.stamp = stamp;
            setting.value = None;
        }
    })
}

/// How many of a host's posts these limits would remove. Its processes may run. Blocks.
pub fn count_expiring(place: &HostPlace, kept: PostsKept) -> io::Result<Expiry> {
    let now = Clock::start().now().wall;
    read(&place.open_existing().map_err(io::Error::other)?, |rows| expiry::count(rows, kept, now))
}

/// The bytes that a host's rows take. Its processes may run. Blocks.
pub fn store_bytes(place: &HostPlace) -> io::Result<u64> {
    place.open_existing().map_err(io::Error::other)?.taken().map_err(io::Error::other)
}
