//! Chooses a backup, then downloads, decrypts and verifies it. It never writes to the destination.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use age::x25519::Identity;
use tempfile::NamedTempFile;
use tokio_util::sync::CancellationToken;

use super::catalog::{self, Series};
use super::destination::{Destination, local_error};
use super::format::{self, Backup, BackupId, Checksum, INVENTORY, Inventory, ROWS};
use super::keys::{Identities, unseal};
use super::{parallel, plan};
use crate::error::Error;
use gaggle_node::files::{Content, disk};
use gaggle_node::runtime::{BackupHead, verify};

const CHOOSE: &str = "choose one with --backup ID; `gaggle backup list FROM` shows all";

/// Which backup to read, and how.
pub struct Source {
    pub destination: Destination,
    pub identities: Identities,
    /// Only backups of a cluster with this name count.
    pub cluster: Option<String>,
    /// The backup, if not the newest.
    pub id: Option<BackupId>,
    pub on_damaged_media: OnDamagedMedia,
}

/// What to do about media files of which the destination has no good copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnDamagedMedia {
    Fail,
    Skip,
}

/// A backup whose rows and settings are verified and on this machine.
pub struct Fetched<'a> {
    pub backup: Backup,
    /// The header of its rows.
    pub(crate) head: BackupHead,
    /// The rows, as a backup file.
    pub(crate) rows: PathBuf,
    pub(crate) inventory: Inventory,
    reader: Reader<'a>,
}

/// Reads the files of one backup into a temporary folder.
struct Reader<'a> {
    source: &'a Source,
    key: Option<&'a Identity>,
    scratch: &'a Path,
}

impl Source {
    /// Reads everything but the media files into the folder `scratch`. Blocks.
    pub fn fetch<'a>(&'a self, scratch: &'a Path, cancel: &CancellationToken) -> Result<Fetched<'a>, Error> {
        let backup = self.choose()?;
        let id = backup.id;
        let series = &backup.series;
        let damaged = |problem: &str| {
            Error::failed(format!("the backup {id} is damaged: {problem}"))
                .hint(format!("use another backup: {CHOOSE}"))
        };
        let manifest = backup.manifest.as_ref();
        let manifest = manifest.ok_or_else(|| damaged("its manifest is invalid, unless a newer version wrote it"))?;
        let key = manifest.encrypted_to.as_deref().map(|label| self.identities.find(label)).transpose()?;
        let reader = Reader { source: self, key, scratch };
        let read = |extension: &str, checksum: &Checksum| {
            let file = reader.read(&id.key(series, extension), checksum)?;
            file.ok_or_else(|| damaged(&format!("its {extension} file is missing or does not match its checksum")))
        };
        let inventory = fs::read(read(INVENTORY, &manifest.inventory)?.path()).map_err(local_error)?;
        let inventory = format::decode(&inventory).ok_or_else(|| damaged("its inventory is invalid"))?;
        let name = PathBuf::from(format!("{id}.{ROWS}"));
        let rows = scratch.join(&name);
        read(ROWS, &manifest.rows)?.persist(&rows).map_err(local_error)?;
        let head = verify(&rows, &name, cancel)?.summary.head;
        Ok(Fetched { backup, head, rows, inventory, reader })
    }

    fn choose(&self) -> Result<Backup, Error> {
        let mut all = catalog::list(&self.destination)?;
        let has_name = |one: &Backup| {
            self.cluster.as_ref().zip(one.manifest.as_ref()).is_none_or(|(name, one)| one.cluster == *name)
        };
        all.retain(|one| has_name(one) && self.id.is_none_or(|id| id == one.id));
        match plan::candidates(&all).as_slice() {
            [] => {
                let id = self.id.map(|id| format!(" {id}")).unwrap_or_default();
                let of = self.cluster.as_ref().map(|name| format!(" of {name}")).unwrap_or_default();
                Err(Error::invalid(format!("{} has no backup{id}{of}", self.destination))
                    .hint("pass the value of backup.to; `gaggle backup list FROM` shows what is there"))
            }
            [newest, others @ ..] if others.is_empty() || newest.manifest.is_none() => Ok((*newest).clone()),
            several => {
                let names: Vec<_> = several.iter().map(|one| format!("{} of {}", one.id, one.series)).collect();
                Err(Error::invalid(format!("these backups have different data, newest first: {}", names.join(", ")))
                    .hint(CHOOSE))
            }
        }
    }
}

impl Reader<'_> {
    /// The decrypted content of a stored file; `None` if it is missing or damaged.
    fn read(&self, key: &str, checksum: &Checksum) -> Result<Option<NamedTempFile>, Error> {
        let mut stored = NamedTempFile::new_in(self.scratch).map_err(local_error)?;
        if !self.source.destination.verify(key, checksum, &mut stored)? {
            return Ok(None);
        }
        let Some(identity) = self.key else { return Ok(Some(stored)) };
        let plain = NamedTempFile::new_in(self.scratch).map_err(local_error)?;
        match unseal(identity, stored.as_file(), plain.as_file()) {
            Ok(()) => Ok(Some(plain)),
            Err(error) if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof) => Ok(None),
            Err(error) => Err(local_error(error)),
        }
    }
}

impl Fetched<'_> {
    /// Passes each verified media file to `keep`, and returns how many were skipped as damaged. Blocks.
    pub fn media(
        &self,
        cancel: &CancellationToken,
        keep: &(dyn Fn(&Path, Content) -> Result<(), Error> + Sync),
    ) -> Result<usize, Error> {
        let source = self.reader.source;
        let series = &self.backup.series;
        let stored = Series { destination: &source.destination, name: series }.media()?;
        let intact = parallel::map(self.inventory.media.iter(), cancel, |(name, (hash, _))| {
            for copy in stored.get(name).into_iter().flatten() {
                let Some(file) = self.reader.read(&format::media_key(series, name, copy), copy)? else { continue };
                let content = disk::content_of(file.as_file()).map_err(local_error)?;
                if content.hash.to_string() == *hash {
                    return keep(file.path(), content).map(|()| true);
                }
            }
            Ok(false)
        })?;
        let id = self.backup.id;
        let all = intact.len();
        let damaged = intact.iter().filter(|is_intact| !**is_intact).count();
        if damaged > 0 && source.on_damaged_media == OnDamagedMedia::Fail {
            let problem =
                format!("the backup {id} is damaged: {damaged} of its {all} media files are missing or corrupt");
            return Err(Error::failed(problem).hint("to continue without them, add --skip-damaged-media"));
        }
        Ok(damaged)
    }
}
