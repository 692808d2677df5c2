//! Deletes old backups, and the media files that no backup needs.
//!
//! Another host may be relying on a file at that moment, and S3 has no portable lock. So each side writes before it
//! reads. A backup writes its index, then looks for markers. A pruner writes its marker, then reads the indexes. At least
//! one sees the other: either the pruner spares the files, or the backup deletes the marker, which stops the pruner.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::catalog::Series;
use super::format::{self, BackupId, INDEX, Index, MANIFEST, PRUNING};
use super::{parallel, plan};
use crate::error::Error;
use gaggle_base::limits;

/// Stops other hosts' pruning. Call it after writing the index of `new`, and wait for the returned time before listing
/// media files, because a delete may be on its way.
pub(super) fn stop_others(series: Series<'_>, new: BackupId) -> Result<Duration, Error> {
    let mut wait = Duration::ZERO;
    for (id, _) in series.files()?.iter().filter(|(_, files)| files.contains(PRUNING)) {
        series.destination.delete(&id.key(series.name, PRUNING))?;
        if id.host != new.host {
            wait = limits::BUCKET_WAIT * 2;
        }
    }
    Ok(wait)
}

/// Deletes what failed backups have left, except their media files, which `new` reuses.
pub(super) fn abandoned(series: Series<'_>, new: BackupId) -> Result<(), Error> {
    let all = series.files()?;
    let mut found = all.iter().filter(|(id, files)| !files.contains(MANIFEST) && plan::is_abandoned(**id, new));
    found.try_for_each(|(id, files)| delete(series, *id, files))
}

/// Deletes finished backups.
pub(super) fn backups(series: Series<'_>, expired: &[BackupId]) -> Result<(), Error> {
    for (id, files) in series.files()?.iter().filter(|(id, _)| expired.contains(id)) {
        // First, so that no part of a backup is ever listed as a whole one.
        series.destination.delete(&id.key(series.name, MANIFEST))?;
        delete(series, *id, files)?;
    }
    Ok(())
}

/// Leaves a marker to [`stop_others`], which also waits.
fn delete(series: Series<'_>, id: BackupId, files: &BTreeSet<String>) -> Result<(), Error> {
    let mut parts = files.iter().filter(|extension| *extension != PRUNING);
    parts.try_for_each(|extension| series.destination.delete(&id.key(series.name, extension)))
}

/// The keys of the media files that no backup needs, finished or not. There are none while an index is damaged.
pub(super) fn unused_media(series: Series<'_>) -> Result<Vec<String>, Error> {
    let folder = format::media_folder(series.name);
    let stored = series.destination.list(&folder)?;
    let mut needed = Index::new();
    for (id, _) in series.files()?.iter().filter(|(_, files)| files.contains(INDEX) || files.contains(MANIFEST)) {
        let bytes = series.destination.read(&id.key(series.name, INDEX), limits::BACKUP_INDEX_BYTES_MAX)?;
        let Some(index) = bytes.and_then(|bytes| format::decode::<Index>(&bytes)) else { return Ok(Vec::new()) };
        needed.extend(index);
    }
    let is_unused = |file: &&String| {
        file.split('.').next().and_then(format::parse_media_key).is_some_and(|(name, _)| !needed.contains(name))
    };
    Ok(stored.keys().filter(is_unused).map(|file| format!("{folder}/{file}")).collect())
}

/// Deletes files for as long as `marker` exists. It must have been written before they were found to be unused.
pub(super) fn media(
    series: Series<'_>,
    marker: &str,
    unused: &[String],
    cancel: &CancellationToken,
) -> Result<(), Error> {
    let delete = |key: &String| match series.destination.read(marker, limits::BACKUP_TEXT_BYTES_MAX)? {
        Some(_) => series.destination.delete(key),
        None => Ok(()),
    };
    parallel::map(unused.iter(), cancel, delete).map(drop)
}
