//! Lists what a destination holds. Files with names that Gaggle would not write are ignored.

use std::collections::{BTreeMap, BTreeSet};

use super::destination::Destination;
use super::format::{self, BACKUPS, Backup, BackupId, Checksum, FORMAT, MANIFEST, Manifest};
use crate::error::Error;
use gaggle_base::id::UserId;
use gaggle_base::limits;

/// The backups and media files of one cluster.
#[derive(Clone, Copy)]
pub(super) struct Series<'a> {
    pub(super) destination: &'a Destination,
    pub(super) name: &'a str,
}

/// The name of a cluster's series. `founder` distinguishes clusters with the same name.
pub(super) fn series_name(cluster: &str, founder: UserId) -> String {
    let name = cluster.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    format!("{name:.64}-{:.12}", format::sum(&format!("{cluster} {founder}")))
}

/// The finished backups of all clusters, by series and oldest first.
pub fn list(destination: &Destination) -> Result<Vec<Backup>, Error> {
    let keys = destination.list(BACKUPS)?;
    let names: BTreeSet<&str> = keys.keys().filter_map(|key| Some(key.split_once('/')?.0)).collect();
    let all = names.into_iter().map(|name| Series { destination, name }.backups());
    Ok(all.collect::<Result<Vec<_>, _>>()?.concat())
}

impl Series<'_> {
    /// The extensions of the files of each backup, finished or not.
    pub(super) fn files(self) -> Result<BTreeMap<BackupId, BTreeSet<String>>, Error> {
        let mut found: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for file in self.destination.list(&format!("{BACKUPS}/{}", self.name))?.keys() {
            if let Some((id, extension)) = file.split_once('.')
                && let Ok(id) = id.parse()
            {
                found.entry(id).or_default().insert(extension.to_owned());
            }
        }
        Ok(found)
    }

    /// The finished backups, oldest first.
    pub(super) fn backups(self) -> Result<Vec<Backup>, Error> {
        let read = |id: BackupId| {
            let bytes = self.destination.read(&id.key(self.name, MANIFEST), limits::BACKUP_TEXT_BYTES_MAX)?;
            let manifest = bytes.and_then(|bytes| format::decode::<Manifest>(&bytes));
            Ok(Backup { series: self.name.to_owned(), id, manifest: manifest.filter(|one| one.format == FORMAT) })
        };
        self.files()?.into_iter().filter(|(_, files)| files.contains(MANIFEST)).map(|(id, _)| read(id)).collect()
    }

    /// The copies of each media file that have the right size.
    pub(super) fn media(self) -> Result<BTreeMap<String, Vec<Checksum>>, Error> {
        let mut found: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (file, bytes) in self.destination.list(&format::media_folder(self.name))? {
            if let Some((name, copy)) = format::parse_media_key(&file).filter(|(_, copy)| copy.bytes == bytes) {
                found.entry(name.to_owned()).or_default().push(copy);
            }
        }
        Ok(found)
    }
}
