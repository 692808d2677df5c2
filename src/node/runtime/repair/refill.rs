//! Finishes a repair after the damaged store has been set aside. It has three phases:
//!
//! 1. **Refill.** Replication fills the new store as it would an empty disk. The store serves no client meanwhile.
//! 2. **Log salvage.** The primary commits the log entries that only the damaged files have.
//! 3. **Row salvage.** The primary merges the requests that the new store still lacks from the damaged files' rows.
//!
//! Whether the refill and the salvage are finished is recorded on disk, so another process can continue after a crash.
//!
//! A host that has found no data at all goes through the first phase too.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;

use super::host::{Repair, held_by, is_writer, salvage};
use crate::files::suspicion::Sign;
use crate::runtime::event::Event;
use crate::store::{LmdbStore, SetAside, Store, carve_requests};
use gaggle_base::id::VersionVector;
use gaggle_base::limits;
use gaggle_engine::mesh::damage::{self, Upkeep};
use gaggle_engine::mesh::io::Input;
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::service::Write;
use gaggle_engine::service::salvage::{Carved, Wanted};
use gaggle_engine::wire::events::{self, EventKind};
use gaggle_engine::wire::health::UNFILLED;
use gaggle_net::LocalStatus;
use gaggle_net::tasks::spawn_blocking;

/// The pause between two steps.
const STEP: Duration = Duration::from_millis(500);

/// One process's part in the refill. Only the store's writer acts; the others watch the progress on disk.
pub(in crate::runtime) struct Refiller {
    pub(in crate::runtime) repair: Repair,
    pub(in crate::runtime) store: Arc<LmdbStore>,
    pub(in crate::runtime) node: mpsc::Sender<Event>,
}

impl Refiller {
    /// Runs until all repairs are finished. Later damage restarts the process, which runs this again.
    pub(in crate::runtime) async fn run(self) {
        while let Err(error) = self.finish_all().await {
            tracing::warn!(%error, "cannot finish the repair: retrying");
            tokio::time::sleep(STEP * 10).await;
        }
    }

    async fn finish_all(&self) -> io::Result<()> {
        self.wait_for_data().await?;
        let folder = self.repair.folder.clone();
        let all = spawn_blocking(move || folder.set_aside_stores()).await?;
        for aside in &all {
            self.refill(aside).await?;
        }
        LocalStatus::get().remove_gauge(UNFILLED);
        if self.repair.folder.is_salvaging() {
            self.send(Upkeep::Salvaging).await;
        }
        // Salvage all stores concurrently, because the entries of one may depend on those of another.
        futures_util::future::try_join_all(all.iter().map(|aside| self.salvage(aside))).await?;
        self.send(Upkeep::Refilled).await;
        Ok(())
    }

    /// Waits until an empty store has what a filled peer had, or is accepted. Raises the alarm while no such peer responds.
    async fn wait_for_data(&self) -> io::Result<()> {
        let suspicion = self.repair.place.suspicion();
        let mut target = None;
        let set_alarm = |alarm| LocalStatus::get().set_alarms("no data", Vec::from_iter(alarm));
        loop {
            let reader = suspicion.clone();
            let folder = self.repair.folder.clone();
            // A clone has all that a filled peer had.
            let finding = spawn_blocking(move || reader.open(Sign::NoData).filter(|_| !folder.is_clone()));
            let Some(finding) = finding.await? else { break };
            let Some(held) = self.next_step().await? else { continue };
            let peers = self.repair.files.peer_replicas().await;
            let source = damage::first_source(&peers);
            let found = || format!("{}, and it serves nobody while no other host supplies the data", finding.text);
            set_alarm(source.is_none().then(|| suspicion.alarm(&found())));
            // The first vector is the target, because a busy peer is always a little ahead. It outlasts that peer.
            target =
                source.filter(|source| target.as_ref().is_none_or(|first| !source.covers(first))).cloned().or(target);
            if target.as_ref().is_some_and(|target| held.covers(target)) {
                break;
            }
        }
        set_alarm(None);
        // Also after an acceptance: a wrong clock or a lost event must not close the site again.
        spawn_blocking(move || suspicion.set(Sign::NoData, None)).await?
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
        let Some(entries) = self.salvage_log(aside).await? else { return Ok(()) };
        let Some(requests) = self.salvage_rows(aside).await? else { return Ok(()) };
        self.conclude(aside, entries + requests).await
    }

    /// Commits entries up to the first unreadable one, and counts them. Returns `None` if another process has finished.
    async fn salvage_log(&self, aside: &SetAside) -> io::Result<Option<u64>> {
        let mut pending = None;
        let mut count = 0;
        while let Some(held) = self.next_salvage_step(aside).await? {
            let beyond = held.clone();
            let entries = match pending.take() {
                Some(entries) => entries,
                None => on_disk(aside, move |aside| salvage(&aside.0, &beyond)).await?,
            };
            let writes = entries.writes(&held);
            let wanted = entries.vector();
            if held.covers(&wanted) && !entries.is_complete() {
                count += entries.count();
            } else if writes.is_empty() && self.has_all_available(&held, &wanted).await {
                return Ok(Some(count + entries.count_in(&held)));
            } else {
                self.send(Upkeep::Salvaged(writes)).await;
                pending = Some(entries);
            }
        }
        Ok(None)
    }

    /// Like [`Self::salvage_log`], for the requests that the store still lacks. Their entries count as held only after
    /// all are merged, so that readers never see a post without a block that preceded it.
    async fn salvage_rows(&self, aside: &SetAside) -> io::Result<Option<u64>> {
        let mut at = Vec::new();
        let mut range = None::<Arc<Carved>>;
        let mut count = 0;
        let mut counted = None;
        while let Some(held) = self.next_salvage_step(aside).await? {
            let folder = aside.0.clone();
            let from = at.clone();
            let known = range.filter(|range| range.covers(&at));
            let read = self.read(move |rows| {
                let carved = known.unwrap_or_else(|| Arc::new(carve_requests(&folder, &from, Wanted::LackedBy(rows))));
                (carved.chunk(&from, limits::BATCH_BYTES_MAX, Some(rows)), carved)
            });
            let (chunk, carved) = read.await?;
            range = Some(Arc::clone(&carved));
            if !self.has_all_available(&held, carved.vector()).await {
                continue;
            }
            if chunk.rows > 0 {
                // The primary may drop a write, so a chunk is read again until nothing in it is lacking.
                count += if counted.as_ref() == Some(&chunk.next) { 0 } else { chunk.rows };
                counted = Some(chunk.next);
                self.send(Upkeep::Salvaged(vec![Write::Repair(chunk.bytes)])).await;
            } else if let Some(next) = chunk.next {
                at = next;
            } else if held.covers(carved.vector()) {
                return Ok(Some(count));
            } else {
                self.send(Upkeep::Salvaged(vec![Write::Snapshot(carved.last_part())])).await;
            }
        }
        Ok(None)
    }

    /// Whether replication can bring no more of these entries.
    async fn has_all_available(&self, held: &VersionVector, wanted: &VersionVector) -> bool {
        if held.covers(wanted) {
            return true;
        }
        let peers = self.repair.files.peer_replicas().await;
        let count = self.repair.peer_count();
        // Another host may be away for days, and the site needs this one meanwhile.
        let is_waiting = peers.iter().filter(|peer| peer.is_intact).count() < count;
        self.send(if is_waiting { Upkeep::Refilled } else { Upkeep::Salvaging }).await;
        damage::is_nowhere_else(held, wanted, &peers, count)
    }

    /// Waits until this process is the writer, and returns what the store holds; `None` once the salvage is finished.
    async fn next_salvage_step(&self, aside: &SetAside) -> io::Result<Option<VersionVector>> {
        while on_disk(aside, SetAside::is_salvage_due).await? {
            if let Some(held) = self.next_step().await? {
                return Ok(Some(held));
            }
        }
        Ok(None)
    }

    async fn read<T: Send + 'static>(&self, reader: impl FnOnce(&dyn Rows) -> T + Send + 'static) -> io::Result<T> {
        let store = Arc::clone(&self.store);
        let work = spawn_blocking(move || {
            let mut reader = Some(reader);
            let mut result = None;
            store.read(&mut |rows| result = reader.take().map(|reader| reader(rows))).map_err(io::Error::other)?;
            result.ok_or_else(|| io::Error::other("the store has read nothing"))
        });
        work.await?
    }

    async fn conclude(&self, aside: &SetAside, salvaged: u64) -> io::Result<()> {
        let found = format!("{} had set its damaged store aside", self.repair.place.host);
        let done = format!("refilled it, and salvaged {salvaged} entries from {}", aside.name());
        tracing::info!("{found}: {done}");
        LocalStatus::get().record(events::Event::new(EventKind::Repair, found, done));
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
