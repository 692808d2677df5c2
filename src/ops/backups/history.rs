//! Compares backups with a host's store. One with writes that the cluster lacks makes the store suspect. All calls block.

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

/// Fails if a new backup must not replace the file `old`, because the store is suspect. The newer files beside it are
/// compared too: by their turn, a rolled-back store may have reused their sequence numbers.
pub fn check_replaceable(place: &HostPlace, old: &Path, coverage: &Coverage) -> Result<(), Error> {
    let (suspicion, files) = (place.suspicion(), files_since(place, old));
    let positions = Vec::from_iter(files.iter().map(|(_, head)| Position::from(&head.vector)));
    let (earlier, mut found) = (suspicion.recorded(Sign::BackupFiles).unwrap_or_default(), Finding::default());
    for ((path, head), relation) in files.iter().zip(relations(place, &positions).map_err(store_error)?) {
        if relation.is_unknown(|| earlier.items.contains(&head.digest.to_string())) {
            found.items.insert(head.digest.to_string());
            found.text = format!("this store lacks writes that are in backup files such as {}", path.display());
        }
    }
    let kept =
        |reason: &str| Error::failed(format!("{} stays, because {reason}", old.display())).hint("see `gaggle status`");
    // A file may be dated in the future, where no acceptance would reach it.
    let is_new = !found.items.is_subset(&earlier.items);
    found.newest = if is_new { disk::now() } else { earlier.newest };
    if is_new && !coverage.unreached(place).is_empty() {
        return Err(kept(&found.text));
    }
    suspicion.set(Sign::BackupFiles, (!found.items.is_empty()).then_some(&found)).map_err(store_error)?;
    suspicion.all_open().first().filter(|_| old.exists()).map_or(Ok(()), |(_, finding)| Err(kept(&finding.text)))
}

/// The host's backups with the folder and extension of `old` that are not older than it.
fn files_since(place: &HostPlace, old: &Path) -> Vec<(PathBuf, BackupHead)> {
    let since = read_head(old).map_or(Wall(0), |head| head.made);
    let paths = fs::read_dir(old.with_file_name(".")).into_iter().flatten().flatten();
    let paths = paths.map(|file| old.with_file_name(file.file_name()));
    let heads = paths.filter(|path| path.extension() == old.extension() && path.is_file());
    let heads = heads.filter_map(|path| read_head(&path).ok().map(|head| (path, head)));
    heads
        .filter(|(_, head)| head.made >= since && head.host == place.host && head.cluster == place.topology.cluster)
        .collect()
}
