//! Compares backups with a host's store. One with writes that the cluster lacks makes the store suspect. All calls block.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::catalog::{Series, series_name};
use super::coverage::Coverage;
use super::destination::Destination;
use super::format::Backup;
use super::plan::{self, Comparison};
use crate::error::Error;
use crate::topology_file::TopologyFile;
use gaggle_base::id::{HostId, UserId};
use gaggle_base::time::Wall;
use gaggle_engine::replica::position::Position;
use gaggle_node::files::disk;
use gaggle_node::files::suspicion::{Finding, Sign};
use gaggle_node::runtime::{BackupHead, HostPlace, read_head, relations};

fn store_error(error: std::io::Error) -> Error {
    Error::failed(format!("cannot compare the backups with the store: {error}")).hint("run `gaggle doctor`")
}

/// Compares the cluster's automatic backups with a host's store. Returns false if another host is needed to decide.
pub fn compare_series(file: &TopologyFile, host: HostId, founder: UserId, coverage: &Coverage) -> Result<bool, Error> {
    let destination = &Destination::open(&file.backup()?.to, &file.base())?;
    let backups = Series { destination, name: &series_name(&file.topology.cluster, founder) }.backups()?;
    Ok(compare(&file.place(host), &backups, coverage)?.undecided.is_empty())
}

/// Compares backups with a host's store, and records the result.
pub(super) fn compare(place: &HostPlace, backups: &[Backup], coverage: &Coverage) -> Result<Comparison, Error> {
    let positions = Vec::from_iter(backups.iter().map(|one| one.manifest.clone().unwrap_or_default().position));
    let related = Vec::from_iter(backups.iter().zip(relations(place, &positions).map_err(store_error)?));
    let earlier = place.suspicion().recorded(Sign::Backups).unwrap_or_default().items;
    let found = plan::compare(&related, &earlier, &coverage.unreached(place));
    let finding = (!found.unknown.is_empty()).then(|| Finding {
        text: format!("this store lacks writes that are in {} of the site's backups", found.unknown.len()),
        newest: Wall(found.newest.saturating_mul(1_000_000)),
        items: found.unknown.clone(),
    });
    place.suspicion().set(Sign::Backups, finding.as_ref()).map_err(store_error)?;
    Ok(found)
}

/// Whether a new backup may replace an older file.
#[derive(Debug)]
pub enum Succession {
    /// It may. These files, which were saved beside the old one, are replaced with it.
    Replace(Vec<PathBuf>),
    /// The old file stays for this reason, and the new backup goes to this path.
    Beside(String, PathBuf),
}

/// Decides what becomes of the file `old` when the next backup is made.
///
/// An operator restores Thursday's file, and the timer runs on Saturday. Friday's file has writes that the store lacks, so
/// `Sat.backup` stays, and the new writes go to `Sat.suspect-1.backup`. Next Saturday replaces that one, unless the store has
/// been rolled back again and lacks its writes too.
pub fn succession(place: &HostPlace, old: &Path, coverage: &Coverage) -> Result<Succession, Error> {
    let (reason, unknown) = compare_files(place, old, coverage)?;
    let extension = old.extension().map(|extension| format!(".{}", extension.display())).unwrap_or_default();
    let mut beside = (1..u32::MAX).map(|number| old.with_extension(format!("suspect-{number}{extension}")));
    let own_head = |path: &Path| read_head(path).ok().filter(|head| is_of(place, head));
    let Some(reason) = reason else {
        // A suspect store gets here if `old` does not exist.
        let is_trusted = place.suspicion().all_open().is_empty();
        return Ok(Succession::Replace(beside.take_while(|path| is_trusted && own_head(path).is_some()).collect()));
    };
    let is_free = |path: &PathBuf| {
        !path.exists() || own_head(path).is_some_and(|head| !unknown.contains(&head.digest.to_string()))
    };
    let reason = format!("{} stays, because {reason}", old.display());
    match beside.find(is_free).filter(|_| place.suspicion().open(Sign::NoData).is_none()) {
        Some(path) => Ok(Succession::Beside(reason, path)),
        None => Err(Error::failed(reason).hint("see `gaggle status`")),
    }
}

/// Why `old` must stay, if it must, and the digests of the files with writes that the store lacks. The newer files beside it are
/// compared too: by their turn, a rolled-back store may have reused their sequence numbers.
fn compare_files(
    place: &HostPlace,
    old: &Path,
    coverage: &Coverage,
) -> Result<(Option<String>, BTreeSet<String>), Error> {
    let suspicion = place.suspicion();
    let files = files_since(place, old);
    let positions = Vec::from_iter(files.iter().map(|(_, head)| Position::from(&head.vector)));
    let earlier = suspicion.recorded(Sign::BackupFiles).unwrap_or_default();
    let mut found = Finding::default();
    for ((path, head), relation) in files.iter().zip(relations(place, &positions).map_err(store_error)?) {
        if relation.is_unknown(|| earlier.items.contains(&head.digest.to_string())) {
            found.items.insert(head.digest.to_string());
            found.text = format!("this store lacks writes that are in backup files such as {}", path.display());
        }
    }
    // A file may be dated in the future, where no acceptance would reach it.
    let is_new = !found.items.is_subset(&earlier.items);
    found.newest = if is_new { disk::now() } else { earlier.newest };
    if is_new && !coverage.unreached(place).is_empty() {
        return Ok((Some(found.text), found.items));
    }
    suspicion.set(Sign::BackupFiles, (!found.items.is_empty()).then_some(&found)).map_err(store_error)?;
    let open = suspicion.all_open().into_iter().next().filter(|_| old.exists());
    Ok((open.map(|(_, finding)| finding.text), found.items))
}

fn is_of(place: &HostPlace, head: &BackupHead) -> bool {
    head.host == place.host && head.cluster == place.topology.cluster
}

/// The host's backups with the folder and extension of `old` that are not older than it.
fn files_since(place: &HostPlace, old: &Path) -> Vec<(PathBuf, BackupHead)> {
    let since = read_head(old).map_or(Wall(0), |head| head.made);
    let paths = fs::read_dir(old.with_file_name(".")).into_iter().flatten().flatten();
    let paths = paths.map(|file| old.with_file_name(file.file_name()));
    let heads = paths.filter(|path| path.extension() == old.extension() && path.is_file());
    let heads = heads.filter_map(|path| read_head(&path).ok().map(|head| (path, head)));
    heads.filter(|(_, head)| head.made >= since && is_of(place, head)).collect()
}
