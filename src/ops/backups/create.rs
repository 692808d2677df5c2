//! Makes one backup of a host: the rows, the index, new media files, the inventory, and last the manifest.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use serde::Serialize;
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

use super::catalog::{Series, series_name};
use super::coverage::{self, Coverage};
use super::destination::{Destination, bucket_url, check_space, local_error};
use super::format::{self, Backup, BackupId, Checksum, Inventory, Manifest};
use super::format::{BACKUPS, FORMAT, INDEX, INVENTORY, MANIFEST, PRUNING, ROWS};
use super::keys::Encryption;
use super::{history, parallel, plan, prune};
use crate::clock::unix_time;
use crate::error::Error;
use crate::topology_file::TopologyFile;
use gaggle_base::convert::text::read_file;
use gaggle_base::id::{HostId, UserId};
use gaggle_base::limits;
use gaggle_base::topology::BackupTarget;
use gaggle_base::topology::shared::{KEYS, Layers, Scope};
use gaggle_engine::replica::position::Position;
use gaggle_engine::wire::events::{Event, EventKind};
use gaggle_node::files::{Content, EventFolder, disk};
use gaggle_node::runtime::{MediaSource, RowsBackup, RowsSource, measured_time};

/// The file in a host's data folder with the time of the newest backup that the host has made or seen.
const LAST: &str = "backup.last";
/// The file there with the `backup.keep` that the host's processes run with.
pub(super) const KEEP: &str = "backup.keep";
/// The file there that is locked during a backup.
const LOCK: &str = "backup.lock";
/// The folder there for temporary files.
const SCRATCH: &str = "backup.tmp";
/// How much larger than the store, which compresses them, the rows may be. It matters only beyond 5 GB in a bucket.
const EXPANSION_MAX: u64 = 8;

/// The backups of one host. Only one process of the host has a job at a time. All calls block.
pub struct Job {
    file: TopologyFile,
    host: HostId,
    destination: Destination,
    series: String,
    encryption: Encryption,
    keep: usize,
    scratch: TempDir,
    _lock: File,
}

/// A new backup.
#[derive(Debug)]
pub struct Created {
    pub backup: Backup,
    /// The media files that the destination did not have yet.
    pub new_media_files: usize,
    /// The old backups that were deleted.
    pub pruned: usize,
}

/// What a backup did about one media file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Saved {
    Reused,
    Uploaded,
    /// Neither the destination nor a reachable host has it.
    Missing,
}

impl Job {
    /// `founder` distinguishes clusters with the same name. Returns `None` while another process has the host's job.
    pub fn try_new(file: &TopologyFile, host: HostId, founder: UserId) -> Result<Option<Self>, Error> {
        let config = file.backup()?;
        let folder = file.place(host).folder();
        let failed = |error: io::Error| {
            Error::failed(format!("{}: {error}", folder.display()))
                .hint("run this command on the host's machine, as the user that runs its processes")
        };
        let lock = File::create(folder.join(LOCK)).map_err(failed)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
        // A killed backup leaves its files here.
        disk::found(fs::remove_dir_all(folder.join(SCRATCH))).map_err(failed)?;
        DirBuilder::new().mode(0o700).create(folder.join(SCRATCH)).map_err(failed)?;
        // The topology file may have a lower number that the operator has not confirmed.
        let applied = fs::read_to_string(folder.join(KEEP)).ok().and_then(|text| text.parse().ok());
        Ok(Some(Self {
            file: file.clone(),
            host,
            destination: Destination::open(&config.to, &file.base())?,
            series: series_name(&file.topology.cluster, founder),
            encryption: Encryption::new(config.encrypt_to.as_deref())?,
            keep: config.keep.max(applied.unwrap_or(0)),
            scratch: TempDir::new_in(folder.join(SCRATCH)).map_err(failed)?,
            _lock: lock,
        }))
    }

    fn series(&self) -> Series<'_> {
        Series { destination: &self.destination, name: &self.series }
    }

    /// Whether the destination lacks a backup from the last day, with the writes of the hosts that this one reaches.
    ///
    /// It fails if this process could not write the next one. The current one proves nothing about that, because an operator
    /// may have made it outside the service's sandbox.
    pub fn is_due(&self, coverage: &Coverage) -> Result<bool, Error> {
        let place = self.file.place(self.host);
        let mut backups = self.series().backups()?;
        let unknown = history::compare(&place, &backups, coverage)?.unknown;
        let last = last_seconds(&place.folder());
        // A backup in this host's name that it has not made is that of a copy, and may lack the last days.
        backups.retain(|Backup { id, .. }| {
            !unknown.contains(&id.to_string()) && (id.host != self.host || id.seconds <= last)
        });
        let current =
            plan::current(&backups, self.encryption.label().as_deref(), &coverage.reached, unix_time().as_secs());
        let newest = backups.iter().rfind(|backup| backup.manifest.is_some()).map(|backup| backup.id);
        self.note_last(current.or(newest).map_or(0, |id| id.seconds))?;
        if current.is_some() {
            self.destination.check_writable(&format!("{BACKUPS}/{}", self.series))?;
        }
        Ok(current.is_none())
    }

    fn note_last(&self, seconds: u64) -> Result<(), Error> {
        let draft = self.scratch.path().join(LAST);
        let path = self.file.place(self.host).folder().join(LAST);
        fs::write(&draft, seconds.to_string()).and_then(|()| fs::rename(&draft, path)).map_err(local_error)
    }

    /// Makes a backup, and then prunes.
    pub fn run(self, coverage: &Coverage, cancel: &CancellationToken) -> Result<Created, Error> {
        let number = self.series().files()?.keys().next_back().map_or(1, |id| id.number.saturating_add(1));
        let place = self.file.place(self.host);
        let made = disk::now();
        let mut inventory = settings_of(&self.file)?;
        let id = BackupId { number, seconds: made.0 / 1_000_000, host: self.host };
        let open = || RowsSource::open(&place, self.file.settings.bucket.as_ref(), self.scratch.path());
        // The comparison with earlier backups opens the store too, which a process can do only once at a time.
        let position = open()?.position(None)?;
        let head = self.describe(position, coverage)?;
        let host = open()?;
        if !self.is_suspect() {
            prune::abandoned(self.series(), id)?;
        }
        let key = id.key(&self.series, ROWS);
        let bytes_max = host.store_bytes() * EXPANSION_MAX;
        let (rows, RowsBackup { summary, position, needed, source }) =
            self.destination.write(&key, bytes_max, |out| {
                let sealed = self.encryption.seal_into(out, |out| host.write(made, out, cancel));
                Ok(sealed.map_err(|error| self.destination.error(error))??)
            })?;

        let mut media: BTreeMap<_, _> = needed.iter().map(|one| (self.encryption.media_name(one.hash), *one)).collect();
        self.put(id, INDEX, &self.encode(&media.keys().collect::<Vec<_>>())?)?;
        std::thread::sleep(prune::stop_others(self.series(), id)?);
        let saved = self.save_media(id, &media, source, cancel)?;
        media.retain(|name, _| saved.get(name) != Some(&Saved::Missing));
        inventory.media = media.iter().map(|(name, one)| (name.clone(), (one.hash.to_string(), one.bytes))).collect();

        let manifest = Manifest {
            rows,
            position,
            inventory: self.put(id, INVENTORY, &self.seal(self.encode(&inventory)?)?)?,
            media_files: media.len() as u64,
            media_bytes: media.values().map(|one| one.bytes).sum(),
            missing_media_files: (needed.len() - media.len()) as u64,
            ..head
        };
        self.check_whole(id, &media)?;
        self.put(id, MANIFEST, &self.encode(&manifest)?)?;
        self.note_last(id.seconds)?;

        let new_media_files = saved.values().filter(|saved| **saved == Saved::Uploaded).count();
        let found = format!(
            "{} rows and {} media files, of which {new_media_files} were new and {} unavailable",
            summary.rows,
            needed.len(),
            manifest.missing_media_files
        );
        let mut done = format!("saved and verified the backup {id} in {}", self.destination);
        if !manifest.unreached_hosts.is_empty() {
            done = format!("{done}; it may lack writes of {}", coverage::list(&manifest.unreached_hosts));
        }
        EventFolder::new(&place.folder(), self.host).record(&Event::new(EventKind::Backup, found, done), None);
        let backup = Backup { series: self.series.clone(), id, manifest: Some(manifest) };
        let pruned = self.prune(&backup, coverage, cancel).map_err(|error| Error {
            message: format!("the backup {id} is complete, but old ones were not deleted: {}", error.message),
            ..error
        })?;
        Ok(Created { backup, new_media_files, pruned })
    }

    /// The part of the manifest that says which writes the rows have. Fails if they must not become the newest backup.
    fn describe(&self, position: Position, coverage: &Coverage) -> Result<Manifest, Error> {
        let place = self.file.place(self.host);
        let backups = self.series().backups()?;
        let manifest = Manifest {
            format: FORMAT,
            cluster: self.file.topology.cluster.clone(),
            encrypted_to: self.encryption.label(),
            position,
            unknown: history::compare(&place, &backups, coverage)?.unknown,
            unreached_hosts: coverage.unreached(&place),
            ..Manifest::default()
        };
        let Some(better) = plan::much_better(&backups, &manifest) else { return Ok(manifest) };
        let host = self.host;
        let unreached = coverage::list(&manifest.unreached_hosts);
        Err(Error::failed(format!("{host} lacks most writes of the backup {better}, and cannot reach {unreached}"))
            .hint("start the other hosts; if their data is lost, restore that backup"))
    }

    /// Uploads the files of which the destination has no good copy.
    fn save_media(
        &self,
        id: BackupId,
        media: &BTreeMap<String, Content>,
        source: MediaSource,
        cancel: &CancellationToken,
    ) -> Result<BTreeMap<String, Saved>, Error> {
        let stored = self.series().media()?;
        let source = Mutex::new(source);
        let bytes = media.values().map(|content| content.bytes).sum();
        let save = |name: &String, content: Content| -> Result<Saved, Error> {
            let key = |copy: &Checksum| format::media_key(&self.series, name, copy);
            for copy in stored.get(name).into_iter().flatten() {
                if !plan::is_scrubbed(&content.hash.0, id.number, bytes)
                    || self.destination.verify(&key(copy), copy, &mut io::sink())?
                {
                    return Ok(Saved::Reused);
                }
                // Otherwise the next backup would trust it, if this one fails.
                self.destination.delete(&key(copy))?;
            }
            let opened = source.lock().unwrap_or_else(PoisonError::into_inner).open(content);
            let unreadable =
                |error| Error::failed(format!("cannot read a media file: {error}")).hint("run `gaggle doctor`");
            let Some(file) = opened.map_err(unreadable)? else { return Ok(Saved::Missing) };
            self.destination.put(&self.seal(file)?, key).map(|_| Saved::Uploaded)
        };
        let saved = parallel::map(media.iter(), cancel, |(name, content)| Ok((name.clone(), save(name, *content)?)))?;
        Ok(saved.into_iter().collect())
    }

    /// A host with a wrong clock may have taken this backup for an abandoned one.
    fn check_whole(&self, id: BackupId, media: &BTreeMap<String, Content>) -> Result<(), Error> {
        let stored = self.series().media()?;
        let files = self.series().files()?.remove(&id).unwrap_or_default();
        let is_whole = media.keys().all(|name| stored.contains_key(name))
            && [INDEX, ROWS, INVENTORY].iter().all(|extension| files.contains(*extension));
        if is_whole {
            Ok(())
        } else {
            Err(self.destination.error("files of the backup disappeared while it was written"))
        }
    }

    fn is_suspect(&self) -> bool {
        !self.file.place(self.host).suspicion().all_open().is_empty()
    }

    /// Deletes the backups beyond `keep` and their media files, unless the store is suspect. Returns their number.
    fn prune(&self, new: &Backup, coverage: &Coverage, cancel: &CancellationToken) -> Result<usize, Error> {
        let series = self.series();
        let place = self.file.place(self.host);
        let id = new.id;
        let mut backups = series.backups()?;
        let marker = id.key(&self.series, PRUNING);
        let undecided = history::compare(&place, &backups, coverage)?.undecided;
        if self.is_suspect() {
            return Ok(0);
        }
        backups.retain(|backup| !undecided.contains(&backup.id));
        let now = measured_time(&place).map_or(0, |time| id.seconds.min(time.0 / 1_000_000));
        let expired = plan::expired(&backups, new, self.keep, now);
        prune::backups(series, &expired)?;
        // A marker delays other hosts, so it is written only if there is work.
        if !prune::unused_media(series)?.is_empty() {
            self.put(id, PRUNING, &self.encode(&())?)?;
            prune::media(series, &marker, &prune::unused_media(series)?, cancel)?;
            self.destination.delete(&marker)?;
        }
        Ok(expired.len())
    }

    fn put(&self, id: BackupId, extension: &str, file: &File) -> Result<Checksum, Error> {
        self.destination.put(file, |_| id.key(&self.series, extension))
    }

    fn encode(&self, value: &impl Serialize) -> Result<File, Error> {
        let mut file = tempfile::tempfile_in(&self.scratch).map_err(local_error)?;
        file.write_all(format::encode(value).map_err(Error::failed)?.as_bytes()).map_err(local_error)?;
        Ok(file)
    }

    fn seal(&self, file: File) -> Result<File, Error> {
        let folder = self.scratch.path();
        let bytes = file.metadata().map_err(local_error)?.len();
        let temporary = || check_space(folder, bytes).and_then(|()| tempfile::tempfile_in(folder));
        self.encryption.seal(file, temporary).map_err(local_error)
    }
}

/// The time of the newest backup that the host with this data folder knows, or zero.
pub(super) fn last_seconds(folder: &Path) -> u64 {
    fs::read_to_string(folder.join(LAST)).ok().and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// The settings that the store may lack: the topology file, and the files that it names.
fn settings_of(file: &TopologyFile) -> Result<Inventory, Error> {
    let settings = &file.settings;
    let tls = file.topology.web.tls.as_ref();
    let bucket = if let BackupTarget::Bucket(bucket) = &file.backup()?.to { Some(bucket) } else { None };
    let named: [(&str, Option<&PathBuf>); 6] = [
        ("web.cert", tls.map(|(cert, _)| cert)),
        ("web.key", tls.map(|(_, key)| key)),
        ("acme.ca", settings.acme.as_ref().and_then(|acme| acme.ca.as_ref())),
        ("email.password_file", settings.email.as_ref().and_then(|email| email.login.as_ref()).map(|(_, path)| path)),
        ("media.s3_credentials", settings.bucket.as_ref().and_then(|bucket| bucket.credentials.as_ref())),
        ("backup.s3_credentials", bucket.and_then(|bucket| bucket.credentials.as_ref())),
    ];
    // A host without a gateway lacks some of them. That must not stop its backups.
    let read = |path: &Path| read_file(&file.base().join(path), limits::BACKUP_TEXT_BYTES_MAX).ok();
    let layers = Layers::read(&file.path).map_err(|error| Error::failed(format!("{}: {error}", file.shown())))?;
    let overrides = layers.overrides();
    let network = KEYS.iter().filter(|key| key.scope == Scope::Network || key.name == "failover.command");
    Ok(Inventory {
        topology: layers.text().to_owned(),
        network: network
            .filter_map(|key| Some(format!("{} = {}\n", key.name, overrides.get(key.name)?.as_ref()?)))
            .collect(),
        files: named.into_iter().filter_map(|(key, path)| Some((key.to_owned(), read(path?)?))).collect(),
        media_bucket: settings.bucket.as_ref().map(bucket_url),
        media: BTreeMap::new(),
    })
}
