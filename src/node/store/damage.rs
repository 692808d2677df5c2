//! The files that record damage and the progress of its repair. All processes of a host share them.
//!
//! | path in the data folder | means |
//! |---|---|
//! | `store/damaged` | what was found first |
//! | `store/crashed` | reading the store has crashed a process |
//! | `store/note-*` | what the host knows about this store, which is lost and rolled back together with it |
//! | `damaged-N/` | a store that was set aside; only an operator deletes it |
//! | `damaged-N/refill` | the new store may serve once it holds these entries |
//! | `damaged-N/salvage` | the entries that only this folder has are not committed yet |
//!
//! The last two are written before the folder is renamed, so one atomic step starts the repair, and it survives crashes.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use gaggle_base::convert;
use gaggle_base::error::REPLACE_DATA;
use gaggle_base::id::VersionVector;

/// The store's folder below the data folder.
pub(crate) const SUBFOLDER: &str = "store";
const DAMAGED: &str = "damaged";
const CRASHED: &str = "crashed";
const SET_ASIDE: &str = "damaged-";
const REFILL: &str = "refill";
const SALVAGE: &str = "salvage";
const NOTE: &str = "note-";
/// The note of a store that began empty and may still be replaced by a clone. It names the donor of each attempt.
pub(crate) const DONORS: &str = "donors";
/// The note of a clone, with the id of the store that it has replaced.
const REPLACED: &str = "replaced";

/// Damage to a store, which a repair replaces. It holds the finding, and its message adds advice.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{0}: {REPLACE_DATA}")]
pub(crate) struct Damage(pub(crate) String);

impl Damage {
    pub(crate) fn new(finding: impl Display) -> Self {
        Self(finding.to_string())
    }

    /// The damage that an I/O error wraps, if any.
    pub(super) fn in_io(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().cloned()
    }

    /// Prefixes the finding with where or when it was made.
    pub(crate) fn context(self, context: impl Display) -> Self {
        Self(format!("{context}: {}", self.0))
    }
}

/// Records the first damage that is found in a store's folder.
pub(super) fn note(store: &Path, damage: &Damage) {
    let path = store.join(DAMAGED);
    if !path.exists() {
        tracing::error!("{damage}");
        if let Err(error) = fs::write(path, damage.to_string()) {
            tracing::warn!(%error, "cannot record the damage, so it is neither reported nor repaired");
        }
    }
}

/// Identifies a store's folder across its renaming.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct StoreId(u64);

fn id_of(folder: &Path) -> Option<StoreId> {
    folder.metadata().ok().map(|found| StoreId(found.ino()))
}

/// A host's data folder. All calls block.
#[derive(Debug, Clone)]
pub(crate) struct DataFolder(pub(crate) PathBuf);

impl DataFolder {
    /// The folder of the current store.
    pub(crate) fn store(&self) -> PathBuf {
        self.0.join(SUBFOLDER)
    }

    /// The path of a note about the current store.
    pub(crate) fn note(&self, name: &str) -> PathBuf {
        self.store().join(format!("{NOTE}{name}"))
    }

    /// Replaces a note atomically, unless it has this content. A store that was moved away does not reappear.
    pub(crate) fn write_note(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        if fs::read(self.note(name)).is_ok_and(|present| present == bytes) {
            return Ok(());
        }
        // With ordinary permissions, because root may be making a backup. The data folder is private.
        let mut file = tempfile::Builder::new().make_in(self.store(), |path| File::create_new(path))?;
        file.write_all(bytes)?;
        file.as_file().sync_all()?;
        file.persist(self.note(name))?;
        File::open(self.store())?.sync_all()
    }

    /// Copies the notes to a store with the same rows.
    pub(crate) fn copy_notes(&self, to: &Self) -> io::Result<()> {
        for file in fs::read_dir(self.store())? {
            if let Some(name) = file?.file_name().to_string_lossy().strip_prefix(NOTE) {
                to.write_note(name, &fs::read(self.note(name))?)?;
            }
        }
        Ok(())
    }

    /// Gives the notes to the clone that is about to replace the store.
    pub(crate) fn pass_notes_to_clone(&self, clone: &Self) -> io::Result<()> {
        self.copy_notes(clone)?;
        // This fails if a sibling has found meanwhile that the store is filled.
        fs::remove_file(clone.note(DONORS))?;
        clone.write_note(REPLACED, &self.store().metadata()?.ino().to_be_bytes())
    }

    /// Whether the current store began as a clone.
    pub(crate) fn is_clone(&self) -> bool {
        self.note(REPLACED).exists()
    }

    pub(crate) fn was_replaced_by_clone(&self, store: StoreId) -> bool {
        self.store_id() != Some(store) && fs::read(self.note(REPLACED)).is_ok_and(|id| id == store.0.to_be_bytes())
    }

    pub(crate) fn store_id(&self) -> Option<StoreId> {
        id_of(&self.store())
    }

    /// The size of the current store's files.
    pub(crate) fn store_bytes(&self) -> u64 {
        let files = fs::read_dir(self.store()).into_iter().flatten().flatten();
        files.filter_map(|file| file.metadata().ok()).map(|found| found.len()).sum()
    }

    /// The damage that was found in the current store.
    pub(crate) fn finding(&self) -> Option<String> {
        let path = self.store().join(DAMAGED);
        let text = path.exists().then(|| fs::read_to_string(path).unwrap_or_default())?;
        // The file's existence marks the damage. Its text is only displayed, without the advice.
        Some(text.strip_suffix(REPLACE_DATA).map_or(&*text, |finding| finding.trim_end_matches([':', ' '])).to_owned())
    }

    /// Records that reading the current store has crashed a process.
    pub(crate) fn note_crash(&self, damage: &Damage) -> io::Result<()> {
        note(&self.store(), damage);
        File::create(self.store().join(CRASHED)).map(drop)
    }

    pub(crate) fn has_crashed(&self) -> bool {
        self.store().join(CRASHED).exists()
    }

    /// The stores that were set aside.
    pub(crate) fn set_aside_stores(&self) -> Vec<SetAside> {
        let all = fs::read_dir(&self.0).into_iter().flatten().flatten();
        let ours = all.filter(|found| found.file_name().to_string_lossy().starts_with(SET_ASIDE));
        ours.map(|found| SetAside(found.path())).collect()
    }

    pub(crate) fn was_set_aside(&self, store: StoreId) -> bool {
        self.set_aside_stores().iter().any(|aside| id_of(&aside.0) == Some(store))
    }

    /// Whether the current store must not serve yet.
    pub(crate) fn is_refilling(&self) -> bool {
        self.set_aside_stores().iter().any(|aside| aside.refill_target().is_some())
    }

    /// Whether a damaged store may have entries that the current one lacks.
    pub(crate) fn is_salvaging(&self) -> bool {
        self.set_aside_stores().iter().any(SetAside::is_salvage_due)
    }

    /// Sets a store aside, unless another process has done so. Its writer acknowledges nothing afterwards, because each
    /// commit checks the paths of its files.
    pub(crate) fn set_aside(&self, store: StoreId, target: &VersionVector) -> io::Result<Option<SetAside>> {
        // Processes hold a shared lock on the folder while they open the store.
        let folder = File::open(&self.0)?;
        folder.lock()?;
        if self.store_id() != Some(store) {
            return Ok(None);
        }
        for (name, bytes) in [(REFILL, convert::encode(target)), (SALVAGE, Vec::new())] {
            let mut file = File::create(self.store().join(name))?;
            file.write_all(&bytes)?;
            file.sync_all()?;
        }
        File::open(self.store())?.sync_all()?;
        let mut names = (1..u32::MAX).map(|number| self.0.join(format!("{SET_ASIDE}{number}")));
        let path = names.find(|path| !path.exists()).ok_or(io::ErrorKind::AlreadyExists)?;
        fs::rename(self.store(), &path)?;
        folder.sync_all()?;
        Ok(Some(SetAside(path)))
    }

    /// Abandons all repairs, so that a restore returns to its backup and nothing else.
    pub(crate) fn abandon_repairs(&self) -> io::Result<()> {
        self.set_aside_stores().iter().try_for_each(|aside| aside.end_refill().and_then(|()| aside.end_salvage()))
    }
}

/// The folder of a store that was set aside.
#[derive(Debug, Clone)]
pub(crate) struct SetAside(pub(crate) PathBuf);

impl SetAside {
    /// Its name in the data folder.
    pub(crate) fn name(&self) -> impl Display {
        self.0.file_name().unwrap_or_default().display()
    }

    /// What its replacement must hold, while that is being refilled.
    pub(crate) fn refill_target(&self) -> Option<VersionVector> {
        convert::decode(&fs::read(self.0.join(REFILL)).ok()?).ok()
    }

    pub(crate) fn is_salvage_due(&self) -> bool {
        self.0.join(SALVAGE).exists()
    }

    pub(crate) fn end_refill(&self) -> io::Result<()> {
        self.remove(REFILL)
    }

    pub(crate) fn end_salvage(&self) -> io::Result<()> {
        self.remove(SALVAGE)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        match fs::remove_file(self.0.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| File::open(&self.0)?.sync_all()),
        }
    }
}
