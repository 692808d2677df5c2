//! What a process does when reading its store crashes it.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use crate::runtime::place::HostPlace;
use crate::runtime::system::exec::{own_command, replace_with};
use crate::store::{Damage, DataFolder, StoreId, on_crash};

/// The store that this process has opened last. A crash in it says nothing about a store that has replaced it since.
#[derive(Debug, Clone, Default)]
pub(in crate::runtime) struct OpenedStore(Arc<Mutex<Option<StoreId>>>);

impl OpenedStore {
    pub(super) fn set(&self, id: Option<StoreId>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = id;
    }

    pub(super) fn get(&self) -> Option<StoreId> {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn damage(signal: &str) -> Damage {
    Damage(format!("reading data.mdb raised {signal}"))
}

fn note(folder: &DataFolder, opened: Option<StoreId>, signal: &str) -> io::Result<()> {
    if folder.store_id() == opened { folder.note_crash(&damage(signal)) } else { Ok(()) }
}

/// After a crash in the store, records the damage and restarts in place, so that the repair needs no supervisor.
pub(super) fn restart_on_crash(folder: DataFolder, opened: OpenedStore, program: PathBuf) -> io::Result<()> {
    on_crash(move |signal| {
        // Without the record, the next start would crash at once.
        let error =
            note(&folder, opened.get(), signal).err().unwrap_or_else(|| replace_with(&mut own_command(&program)));
        tracing::error!(%error, "cannot restart after a crash in the store");
    })
}

/// For commands: after a crash in a host's store, records the damage, passes a message to `report` and exits with status 1.
pub fn exit_on_crash(place: &HostPlace, report: impl FnOnce(String) + Send + 'static) -> io::Result<()> {
    let folder = DataFolder(place.folder());
    let opened = folder.store_id();
    on_crash(move |signal| {
        // The report matters more, and the host's own processes will find the damage too.
        let _ = note(&folder, opened, signal);
        report(damage(signal).to_string());
    })
}

/// Like [`exit_on_crash`], for any store below `data`, such as that of a renamed host. It records nothing.
pub fn exit_on_crash_below(data: PathBuf, report: impl FnOnce(String) + Send + 'static) -> io::Result<()> {
    on_crash(move |signal| report(format!("a store in {} is damaged: {}", data.display(), damage(signal))))
}
