//! Finds out whether a store lacks data that it should have, as after a killed restore or with a disk that is not mounted.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::place::HostPlace;
use super::repair::host::held_by;
use super::settings::read;
use crate::files::disk;
use crate::files::suspicion::{Finding, Sign};
use crate::store::{DataFolder, LmdbStore};
use gaggle_base::topology::Settings;
use gaggle_engine::replica::position::{Position, Relation};
use gaggle_protocol::model::payload::Payload;

/// The file in `certs` with the first user's invite. It exists from `gaggle init` until the new site has stored it.
pub const FIRST_INVITE: &str = "private/first-invite";
/// The start of the name of a restore's temporary folder.
const RESTORE_DRAFT: &str = ".restore-";

/// Notes that a store is empty although it should not be. Call it before the process can receive entries. Blocks.
///
/// With a hand-written topology, an empty folder is how a cluster begins, so only a killed restore counts there.
pub(super) fn check_for_data(place: &HostPlace, settings: &Settings, store: &LmdbStore) -> io::Result<()> {
    let host = place.host;
    let folder = place.folder();
    let suspicion = place.suspicion();
    // Before the store is read, because a sibling may be moving the invite into it.
    let is_new = place.base.join(&place.topology.certs).join(FIRST_INVITE).exists();
    let is_known = DataFolder(folder.clone()).is_refilling() || suspicion.was_found(Sign::NoData);
    if is_known || !held_by(store).is_some_and(|held| held.is_empty()) {
        return Ok(());
    }
    let text = if folder.ancestors().take(2).any(|folder| !restore_drafts(folder).is_empty()) {
        format!("a restore of {host} did not finish")
    } else if settings.this_host.is_some() && !is_new {
        format!("{host} found no data in {}", folder.display())
    } else {
        return Ok(());
    };
    tracing::warn!("{text}: it serves nobody until another host or an operator supplies the data");
    suspicion.set(Sign::NoData, Some(&Finding::new(text, disk::now())))
}

/// The temporary folders of restores in a folder. A killed restore leaves its own behind.
fn restore_drafts(folder: &Path) -> Vec<PathBuf> {
    let all = fs::read_dir(folder).into_iter().flatten().flatten();
    all.filter(|one| one.file_name().to_string_lossy().starts_with(RESTORE_DRAFT)).map(|one| one.path()).collect()
}

/// A private temporary folder for a restore. It replaces those of restores that were killed.
pub fn restore_draft(folder: &Path) -> io::Result<TempDir> {
    restore_drafts(folder).iter().try_for_each(fs::remove_dir_all)?;
    tempfile::Builder::new().prefix(RESTORE_DRAFT).permissions(Permissions::from_mode(0o700)).tempdir_in(folder)
}

/// What a host's store knows of each position. Its processes may run. Blocks.
pub fn relations(place: &HostPlace, positions: &[Position]) -> io::Result<Vec<Relation>> {
    let store = place.open_existing().map_err(io::Error::other)?;
    read(&store, |rows| positions.iter().map(|position| position.relation::<Payload>(rows)).collect())
}
