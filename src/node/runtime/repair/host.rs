//! Sets a damaged store aside once a peer can replace it. Any process of the host may be the one that does.
//!
//! There are two paths. At startup, [`Repair::open`] retries until the store opens or has been set aside. While the
//! process serves, [`Repair::watch`] waits for a recorded finding of damage. Both ask the peers what they hold, and
//! leave the decision to the engine. [`super::refill`] continues with the new, empty store.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::crash::{OpenedStore, restart_on_crash};
use super::last_replica::LastReplica;
use crate::files::Files;
use crate::runtime::outcome::Outcome;
use crate::runtime::place::HostPlace;
use crate::runtime::restart::{is_successor, try_program};
use crate::runtime::system::clock::sleep_until_beat;
use crate::runtime::system::pids::turn_path;
use crate::store::{Damage, DataFolder, LmdbStore, OpenError, OpenFailure, Scrub, Store, carve, disk_bytes};
use gaggle_base::id::{ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_engine::mesh::damage::{self, Condition, DamagedStore, Obstacle, Refill};
use gaggle_engine::replica::meta;
use gaggle_engine::replica::rows::Table;
use gaggle_engine::service;
use gaggle_engine::service::salvage::Salvage;
use gaggle_engine::wire::events::{Event, EventKind};
use gaggle_net::LocalStatus;
use gaggle_net::tasks::spawn_blocking;

/// The pause between two attempts, which also paces a process that crashes again and again.
const RETRY: Duration = Duration::from_secs(1);
/// After an attempt that has read the damaged files in vain, the pause is this many times as long as the attempt.
const SALVAGE_BACKOFF: u32 = 10;

/// Why a store was not set aside.
#[derive(Debug, thiserror::Error)]
enum Kept {
    #[error(transparent)]
    Obstacle(#[from] Obstacle),
    #[error("its folder cannot be renamed ({0})")]
    Io(#[from] io::Error),
}

/// Why a process has no store.
#[derive(Debug, thiserror::Error)]
pub(in crate::runtime) enum Unopened {
    #[error(transparent)]
    Damaged(#[from] Damage),
    #[error(transparent)]
    Other(OpenError),
}

impl From<OpenFailure> for Unopened {
    fn from(failure: OpenFailure) -> Self {
        match failure {
            OpenFailure::Damaged { path, damage } => Self::Damaged(damage.context(path)),
            OpenFailure::Other(error) => Self::Other(error),
        }
    }
}

/// The entries beyond a vector in the files of a damaged store. Blocks.
pub(super) fn salvage(store: &Path, held: &VersionVector) -> Salvage {
    let mut salvage = Salvage::beyond(held);
    carve(store, &[Table::Log], &mut |_, _, entry| salvage.add(entry));
    salvage
}

/// What a store holds, if that can be read. Blocks.
pub(in crate::runtime) fn held_by(store: &LmdbStore) -> Option<VersionVector> {
    let mut held = None;
    store.read(&mut |rows| held = Some(service::store_state(rows).vector)).ok().and(held)
}

/// Whether this process has taken the store's newest epoch. It then does the work that one process does for its host. Blocks.
pub(in crate::runtime) fn is_writer(store: &LmdbStore) -> bool {
    let mut writer = None;
    store.read(&mut |rows| writer = meta::writer(rows)).is_ok()
        && writer.is_some_and(|writer| writer.pid == std::process::id())
}

/// What one process needs to repair its host's store.
#[derive(Clone)]
pub(in crate::runtime) struct Repair {
    pub(super) me: ProcessId,
    pub(in crate::runtime) place: Arc<HostPlace>,
    pub(in crate::runtime) folder: DataFolder,
    pub(in crate::runtime) files: Files,
    pub(super) program: PathBuf,
    pub(in crate::runtime) last_replica: Arc<LastReplica>,
    opened: OpenedStore,
}

impl Repair {
    /// Also installs a handler that restarts this process after a crash in the store.
    pub(in crate::runtime) fn new(me: ProcessId, place: HostPlace, files: Files, program: PathBuf) -> io::Result<Self> {
        let folder = DataFolder(place.folder());
        let opened = OpenedStore::default();
        restart_on_crash(folder.clone(), opened.clone(), program.clone())?;
        let last_replica = Arc::new(LastReplica::new(folder.clone()));
        Ok(Self { me, place: Arc::new(place), folder, files, program, last_replica, opened })
    }

    /// The number of other hosts.
    pub(super) fn peer_count(&self) -> usize {
        self.place.topology.hosts.len() - 1
    }

    /// Opens the store. If it is too damaged for that, waits until it can be replaced. A cluster of one host has nothing to
    /// wait for, and fails.
    pub(in crate::runtime) async fn open(&self) -> Result<LmdbStore, Unopened> {
        let mut reported = String::new();
        loop {
            self.opened.set(self.folder.store_id());
            let finding = match self.folder.finding().filter(|_| self.folder.has_crashed()) {
                // A child process finds out whether opening it crashes too.
                Some(finding) if try_program(&self.program, None).await.is_err() => finding,
                // The store opens, but may crash the process again before `watch` can act, so try a repair first.
                Some(finding)
                    if self
                        .attempt(&finding, Condition::Readable(Duration::MAX), None, &mut reported)
                        .await
                        .is_ok() =>
                {
                    continue;
                }
                Some(_) | None => match self.open_once() {
                    Err(Unopened::Damaged(Damage(finding))) => finding,
                    opened => return opened,
                },
            };
            if self.peer_count() == 0 {
                return Err(Damage(finding).into());
            }
            // Either way, the next round opens whatever is there.
            let _ = self.attempt(&finding, Condition::Unreadable, None, &mut reported).await;
        }
    }

    /// Opens the store, and checks that no damage hides its state.
    fn open_once(&self) -> Result<LmdbStore, Unopened> {
        // Skip shrinking in a rolling restart, where the next host waits only a few seconds for this one.
        if !is_successor(&turn_path(&self.place.base.join(&self.place.topology.data), self.place.host), self.me) {
            LmdbStore::shrink(&self.folder.0, &self.place.identity(), limits::SHRINK_BYTES_MIN);
            self.opened.set(self.folder.store_id());
        }
        let store = self.place.open()?;
        // The caller reads the state too, and reports any other error.
        let read = store.read(&mut |rows| drop(service::store_state(rows)));
        if let Some(damage) = read.err().and_then(|error| store.damage_behind(&error)) {
            return Err(damage.into());
        }
        // If a sibling has just replaced it, the earlier id is the right one.
        let id = self.folder.store_id();
        self.opened.set(if store.check().is_ok() { id } else { self.opened.get() });
        Ok(store)
    }

    /// Whether a clone has replaced the store that this process has open. Blocks.
    pub(super) fn has_clone(&self) -> bool {
        self.opened.get().is_some_and(|id| self.folder.was_replaced_by_clone(id))
    }

    /// The pause after which a process starts again in place, if it must repair or reopen its store.
    pub(in crate::runtime) fn restart_pause(&self, outcome: &Outcome) -> Option<Duration> {
        match outcome {
            Outcome::Failed(_) | Outcome::Aborted if self.has_clone() => Some(Duration::ZERO),
            Outcome::Damaged(_) => Some(RETRY),
            Outcome::Failed(_) => self.opened.get().filter(|id| self.folder.was_set_aside(*id)).map(|_| RETRY),
            Outcome::ShutDown | Outcome::Aborted => None,
        }
    }

    /// Waits until the open store is found damaged and is set aside. Each process then notices that its files are gone.
    pub(in crate::runtime) async fn watch(self, store: Arc<LmdbStore>) {
        let mut reported = String::new();
        let mut peer_since = None::<Instant>;
        loop {
            sleep_until_beat(limits::DISK_LOOK_INTERVAL).await;
            let folder = self.folder.clone();
            let store = Arc::clone(&store);
            let look = spawn_blocking(move || folder.finding().map(|finding| (finding, held_by(&store))));
            let Ok(Some((finding, held))) = look.await else {
                self.last_replica.set(None);
                continue;
            };
            let condition = Condition::Readable(peer_since.map_or(Duration::ZERO, |since| since.elapsed()));
            peer_since = match self.attempt(&finding, condition, held, &mut reported).await {
                Ok(()) => return,
                Err(Kept::Obstacle(Obstacle::NoPeer)) => None,
                Err(_) => peer_since.or_else(|| Some(Instant::now())),
            };
        }
    }

    /// Tries to set the store aside. Otherwise reports why not, unless that was `reported` last, and pauses.
    async fn attempt(
        &self,
        finding: &str,
        condition: Condition,
        held: Option<VersionVector>,
        reported: &mut String,
    ) -> Result<(), Kept> {
        let host = self.place.host;
        let peers = self.files.peer_replicas().await;
        let found = format!("the store of {host} is damaged ({finding})");
        let this = self.clone();
        let what = found.clone();
        let begun = Instant::now();
        let work = spawn_blocking(move || {
            let store = this.describe(condition, held)?;
            let candidates = damage::candidates(condition, &peers, this.peer_count());
            let decision = damage::decide(&store, &candidates, |held| salvage(&this.folder.store(), held));
            let is_last = decision.as_ref().is_err_and(|why| damage::is_last_replica(*why, &peers, this.peer_count()));
            this.last_replica.set(is_last.then_some(store.held));
            Ok(this.set_aside(what, &decision?)?)
        });
        let Err(kept) = work.await.unwrap_or_else(|error| Err(Kept::Io(error.into()))) else { return Ok(()) };
        let done = format!("it stays in place, because {kept}");
        if *reported != done && !matches!(kept, Kept::Obstacle(Obstacle::PeerLags)) {
            tracing::error!("{found}: {done}");
            LocalStatus::get().record(Event::new(EventKind::Damage, found, &done));
            *reported = done;
        }
        sleep(RETRY.max(begun.elapsed() * SALVAGE_BACKOFF)).await;
        Err(kept)
    }

    fn describe(&self, condition: Condition, held: Option<VersionVector>) -> io::Result<DamagedStore> {
        Ok(DamagedStore {
            condition,
            held: held.unwrap_or_else(|| Scrub::load(&self.folder.store()).held),
            bytes: self.folder.store_bytes(),
            free_bytes: disk_bytes(&self.folder.0)?.0,
            earlier: self.folder.set_aside_stores().len(),
        })
    }

    fn set_aside(&self, found: String, Refill { target, missing }: &Refill) -> io::Result<()> {
        let Some(id) = self.opened.get() else { return Ok(()) };
        let Some(aside) = self.folder.set_aside(id, target)? else { return Ok(()) };
        let mut done = format!("moved it to {}, and began to refill from the other hosts", aside.name());
        if *missing > 0 {
            done += &format!("; {missing} entries of its log are neither readable nor on a reachable host");
        }
        tracing::warn!("{found}: {done}");
        // Write the event directly, because this process may restart before its queue is flushed.
        self.files.events().record(&Event::new(EventKind::Damage, found, done), Some(self.me));
        Ok(())
    }
}
