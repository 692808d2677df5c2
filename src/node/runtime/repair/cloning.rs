//! Replaces a store that began empty by a clone of another host's. [`gaggle_engine::mesh::cloning`] decides.
//!
//! The store's writer downloads the clone into `cloning/`, verifies it and exchanges the two. Every process then restarts in
//! place. A note beside the store counts the attempts, so that even one that kills the process ends in a snapshot.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::host::{Repair, held_by, is_writer};
use crate::files::clone::{Candidate, QUEUED_PARTS};
use crate::files::disk;
use crate::runtime::event::Event;
use crate::store::{DONORS, Draft, LmdbStore};
use gaggle_base::id::HostId;
use gaggle_engine::mesh::cloning::{self, Prospect};
use gaggle_engine::mesh::damage::Upkeep;
use gaggle_engine::mesh::io::Input;
use gaggle_engine::wire::events::{self, EventKind};
use gaggle_engine::wire::health::Alarm;
use gaggle_net::LocalStatus;
use gaggle_net::tasks::spawn_blocking;

/// The subfolder of the data folder that has the draft. The process that writes the draft locks it.
const FOLDER: &str = "cloning";
const DRAFT: &str = "cloning/draft";
/// The bounds of the pause between two checks. It grows with the time so far, and so adds little to a clone of any size.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Notes that a store is empty. Call it before the process can receive entries. Blocks.
pub(in crate::runtime) fn note_if_empty(repair: &Repair, store: &LmdbStore) {
    if repair.peer_count() > 0 && held_by(store).is_some_and(|held| held.is_empty()) {
        // Without the note, replication fills the host.
        let _ = File::create_new(repair.folder.note(DONORS));
    }
}

/// One process's part in cloning.
#[derive(Clone)]
pub(in crate::runtime) struct Cloner {
    pub(in crate::runtime) repair: Repair,
    pub(in crate::runtime) store: Arc<LmdbStore>,
    pub(in crate::runtime) node: mpsc::Sender<Event>,
}

impl Cloner {
    /// Runs until the store needs no clone, or has been replaced by one.
    pub(in crate::runtime) async fn run(self) {
        // A killed process leaves its draft behind, and a snapshot may need that space.
        let _ = self.blocking(Self::remove_draft).await;
        let begun = Instant::now();
        while let Ok(donors) = self.blocking(|this| fs::read_to_string(this.repair.folder.note(DONORS))).await {
            match self.step(donors).await {
                Ok(()) => sleep((begun.elapsed() / 32).clamp(PAUSE_MIN, PAUSE_MAX)).await,
                Err(_) => sleep(PAUSE_MAX).await,
            }
        }
        if self.blocking(|this| Ok(this.repair.has_clone())).await.unwrap_or(false) {
            self.send(Event::Abort).await;
        }
    }

    /// In the writer, clones the first suitable host, or ends the search. An error means that it must go on later.
    async fn step(&self, donors: String) -> io::Result<()> {
        let held = self.blocking(|this| Ok(held_by(&this.store).filter(|_| is_writer(&this.store))));
        let Some(held) = held.await? else { return Ok(()) };
        let mut asked = BTreeSet::new();
        let mut is_near = true;
        while let Some(candidate) = self.repair.files.next_candidate(asked.clone()).await {
            let host = candidate.host();
            let name = candidate.host().to_string();
            match cloning::prospect(&held, &candidate.replica, donors.lines().filter(|line| *line == name).count()) {
                Prospect::Donor => return self.attempt(candidate, format!("{donors}{name}\n")).await,
                Prospect::Unsuitable => is_near = false,
                Prospect::Near => {}
            }
            asked.insert(host);
        }
        // While all that respond are empty, an absent host may have the site's data.
        let is_decided = asked.len() == self.repair.peer_count() || !(asked.is_empty() || held.is_empty());
        if is_near && is_decided {
            return self.blocking(|this| fs::remove_file(this.repair.folder.note(DONORS))).await;
        }
        self.blocking(Self::remove_draft).await.and(Err(io::Error::other("no host can be cloned now")))
    }

    /// Clones a host, and records the result. `donors` includes this attempt.
    async fn attempt(&self, donor: Candidate, donors: String) -> io::Result<()> {
        let begin = self.blocking(move |this| {
            fs::create_dir_all(this.repair.folder.0.join(FOLDER))?;
            let lock = this.lock()?;
            // A sibling may just have installed its clone, which must not get the note.
            this.repair.folder.note(DONORS).metadata()?;
            this.repair.folder.write_note(DONORS, donors.as_bytes()).map(|()| lock)
        });
        let _lock = begin.await?;
        let name = donor.host();
        let begun = Instant::now();
        self.send(Event::Input(Input::Upkeep(Upkeep::Cloning))).await;
        let draft = self.download(donor).await;
        // One blocking step, because the process may begin to restart as soon as the clone is installed.
        let install = self.blocking(move |Self { repair, store, .. }| {
            let result = draft.and_then(|draft| draft.install_clone(store).map_err(io::Error::other));
            let done = match &result {
                Ok(()) => format!("cloned and verified the store of {name} in {:.1} s", begun.elapsed().as_secs_f64()),
                Err(error) => {
                    format!("could not clone the store of {name} ({error}), so it tries again or takes a snapshot")
                }
            };
            let found = format!("{} was empty", repair.place.host);
            tracing::info!("{found}: {done}");
            repair.files.events().record(&events::Event::new(EventKind::Repair, found, done), Some(repair.me));
            result
        });
        if install.await.is_err() {
            LocalStatus::get().set_alarms(FOLDER, Vec::new());
            self.send(Event::Input(Input::Upkeep(Upkeep::CloningFailed))).await;
        }
        Ok(())
    }

    async fn download(&self, donor: Candidate) -> io::Result<Draft> {
        let name = donor.host();
        let download = donor.download().await?;
        let head = download.head.clone();
        let (queue, mut parts) = mpsc::channel(QUEUED_PARTS);
        let megabytes = head.bytes.div_ceil(1_000_000);
        let mut shown = None;
        let write = self.blocking(move |Self { repair: Repair { folder, place, .. }, .. }| {
            let draft = Draft::create(folder, folder.0.join(DRAFT), &place.identity(), &head);
            let mut draft = draft.map_err(io::Error::other)?;
            while let Some(part) = parts.blocking_recv() {
                draft.append(part).map_err(io::Error::other)?;
            }
            Ok(draft)
        });
        let receive = download.pass_on(queue, |percent| {
            if shown.is_none_or(|(at, last): (Instant, u64)| percent > last && at.elapsed() >= PAUSE_MAX) {
                shown = Some((Instant::now(), percent));
                self.show(name, &format!("{percent} % of {megabytes} MB"));
            }
        });
        let (draft, received) = tokio::join!(write, receive);
        // Dropping an incomplete draft deletes it, which blocks.
        let draft = self.blocking(|_| received.and(draft)).await?;
        self.show(name, &format!("verifying {megabytes} MB"));
        Ok(draft)
    }

    fn show(&self, donor: HostId, progress: &str) {
        let text = format!("{} is cloning the store of {donor} ({progress})", self.repair.place.host);
        tracing::info!("{text}");
        LocalStatus::get().set_alarms(FOLDER, vec![Alarm::new("cloning", text, "it serves when that is finished")]);
    }

    /// Fails while a sibling is cloning. Blocks.
    fn lock(&self) -> io::Result<File> {
        let folder = File::open(self.repair.folder.0.join(FOLDER))?;
        Ok(folder.try_lock().map(|()| folder)?)
    }

    /// The folder itself stays, or two processes could lock different ones. Blocks.
    fn remove_draft(&self) -> io::Result<()> {
        let _lock = self.lock()?;
        disk::found(fs::remove_dir_all(self.repair.folder.0.join(DRAFT))).map(drop)
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let this = self.clone();
        spawn_blocking(move || work(&this)).await?
    }

    async fn send(&self, event: Event) {
        // An error means that the process is ending.
        let _ = self.node.send(event).await;
    }
}
