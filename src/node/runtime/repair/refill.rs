//! Finishes a repair. Replication fills the new store as it would an empty disk. This module says when the store may
//! serve, and then has the primary commit the entries that only the damaged files had.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

use super::host::{Repair, held_by, is_writer, salvage};
use crate::runtime::event::Event;
use crate::store::{LmdbStore, SetAside};
use gaggle_base::id::VersionVector;
use gaggle_engine::core::damage::{self, Upkeep};
use gaggle_engine::core::io::Input;
use gaggle_engine::wire::events::{self, EventKind};

/// The pause between two steps.
const STEP: Duration = Duration::from_millis(500);

/// One process's part in the refill. Only the writer acts; the others follow the files.
pub(in crate::runtime) struct Refiller {
    pub(in crate::runtime) repair: Repair,
    pub(in crate::runtime) store: Arc<LmdbStore>,
    pub(in crate::runtime) node: mpsc::Sender<Event>,
}

impl Refiller {
    /// Runs until no repair is unfinished. A later one restarts the process.
    pub(in crate::runtime) async fn run(self) {
        while let Err(error) = self.finish_all().await {
            tracing::warn!(%error, "cannot finish the repair: retrying");
            tokio::time::sleep(STEP * 10).await;
        }
    }

    async fn finish_all(&self) -> io::Result<()> {
        let folder = self.repair.folder.clone();
        let all = spawn_blocking(move || folder.set_aside_stores()).await?;
        for aside in &all {
            self.refill(aside).await?;
        }
        self.send(Upkeep::Refilled).await;
        // Together, because the entries of one may depend on those of another.
        futures_util::future::try_join_all(all.iter().map(|aside| self.salvage(aside))).await.map(drop)
    }

    async fn refill(&self, aside: &SetAside) -> io::Result<()> {
        while let Some(target) = on_disk(aside, SetAside::refill_target).await? {
            let Some(held) = self.next_step().await? else { continue };
            if held.covers(&target) || damage::is_refilled(&held, &target, &self.repair.files.peer_replicas().await) {
                on_disk(aside, SetAside::end_refill).await??;
            }
        }
        Ok(())
    }

    async fn salvage(&self, aside: &SetAside) -> io::Result<()> {
        let (mut pending, mut count) = (None, 0);
        while on_disk(aside, SetAside::is_salvage_due).await? {
            let Some(held) = self.next_step().await? else { continue };
            let Some(entries) = &pending else {
                pending = Some(on_disk(aside, move |aside| salvage(&aside.0, &held)).await?);
                continue;
            };
            if held.covers(&entries.vector()) {
                count += entries.count();
                if entries.is_complete() {
                    return self.conclude(aside, count).await;
                }
                pending = None;
                continue;
            }
            let mut writes = entries.writes(&held, None);
            if writes.is_empty() {
                let peers = self.repair.files.peer_replicas().await;
                let elsewhere = damage::held_elsewhere(&peers, self.repair.place.topology.hosts.len() - 1);
                writes = entries.writes(&held, elsewhere.as_ref());
            }
            self.send(Upkeep::Salvaged(writes)).await;
        }
        Ok(())
    }

    async fn conclude(&self, aside: &SetAside, salvaged: u64) -> io::Result<()> {
        let found = format!("{} had set its damaged store aside", self.repair.place.host);
        let done = format!("refilled it, and salvaged {salvaged} entries from {}", aside.name());
        tracing::info!("{found}: {done}");
        gaggle_net::LocalStatus::get().record(events::Event::new(EventKind::Repair, found, done));
        on_disk(aside, SetAside::end_salvage).await?
    }

    /// Pauses, and returns what the store holds if this process is its writer.
    async fn next_step(&self) -> io::Result<Option<VersionVector>> {
        tokio::time::sleep(STEP).await;
        let store = Arc::clone(&self.store);
        Ok(spawn_blocking(move || held_by(&store).filter(|_| is_writer(&store))).await?)
    }

    async fn send(&self, upkeep: Upkeep) {
        // An error means that the process is ending.
        let _ = self.node.send(Event::Input(Input::Upkeep(upkeep))).await;
    }
}

async fn on_disk<T: Send + 'static>(
    aside: &SetAside,
    work: impl FnOnce(&SetAside) -> T + Send + 'static,
) -> io::Result<T> {
    let aside = aside.clone();
    Ok(spawn_blocking(move || work(&aside)).await?)
}
