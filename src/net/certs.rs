//! The public keys of all processes, from the folder `certs`. Each is a file `ID.pub` with a line of 64 hexadecimal
//! digits.
//!
//! Each process writes its own file. Between machines, an operator copies them. A process never replaces a file that
//! has another key, because only an operator can know which one is right. An invalid file is ignored, so that one
//! mistake does not stop the processes whose files are correct.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use crate::identity::write_new;
use gaggle_base::convert::text::read_file;
use gaggle_base::id::{ProcessId, PublicKey};

/// Shortest time between two reads of a folder that has not just changed.
const REREAD_AFTER: Duration = Duration::from_millis(200);
/// A file that was changed more recently than this is read again, even if its modification time is the same.
const YOUNG: Duration = Duration::from_secs(2);
/// Longest file that is read.
const FILE_BYTES_MAX: usize = 4 << 10;
const EXTENSION: &str = "pub";

/// Why the public keys cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CertError {
    /// The folder or a file cannot be read or written.
    #[error("cannot use {path}: {source}")]
    File {
        /// The file or folder.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// A file has no key.
    #[error("{path} does not contain a public key of 64 hexadecimal digits; copy it again from the process's machine")]
    Content {
        /// The file or folder.
        path: PathBuf,
    },
    /// The file of this process has another key.
    #[error(
        "the key in {path} ({published}) does not match this process's key ({own}): to use the new key, delete {path} on \
         every machine and restart the process; otherwise restore its private key"
    )]
    Conflict {
        /// The file or folder.
        path: PathBuf,
        /// The key in the file.
        published: PublicKey,
        /// The key of this process.
        own: PublicKey,
    },
    /// Two files have the same key, so its owner is unknown.
    #[error("{first} and {second} have the same key; copy both again from their processes' machines")]
    Shared {
        /// One of them.
        first: PathBuf,
        /// The other.
        second: PathBuf,
    },
}

/// Writes the public key of a process into its file, unless it is there already.
pub fn publish(folder: &Path, id: ProcessId, key: &PublicKey) -> Result<(), CertError> {
    let path = folder.join(format!("{id}.{EXTENSION}"));
    // A later start writes nothing, because the disk may be full.
    if read_key(&path).is_ok_and(|published| published == *key) {
        return Ok(());
    }
    let text = format!(
        "# The public key of process {id}. It is not secret, and every machine of the cluster needs this file.\n{key}\n"
    );
    match write_new(&path, text.as_bytes(), 0o644, 0o755) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            let published = read_key(&path)?;
            if published == *key { Ok(()) } else { Err(CertError::Conflict { path, published, own: *key }) }
        }
        Err(source) => Err(CertError::File { path, source }),
    }
}

/// The public keys of a cluster's processes, read from a folder with one `ID.pub` file for each.
#[derive(Debug, Clone)]
pub struct Keyring {
    folder: PathBuf,
    keys: BTreeMap<ProcessId, PublicKey>,
    /// The files, and when each was changed, at the last read.
    files: Vec<(PathBuf, Option<SystemTime>)>,
    /// What is wrong with the files, as it was logged.
    faults: Vec<String>,
    read_at: Instant,
}

impl Keyring {
    /// The path of a process's private key, on its own machine.
    pub fn private_key(folder: &Path, id: ProcessId) -> PathBuf {
        folder.join("private").join(format!("{id}.key"))
    }

    /// Reads the keys in a folder. A missing folder counts as empty.
    #[expect(clippy::disallowed_methods, reason = "only limits how often the disk is read")]
    pub fn load(folder: &Path) -> Result<Self, CertError> {
        let mut keyring = Self {
            folder: folder.to_owned(),
            keys: BTreeMap::new(),
            files: Vec::new(),
            faults: Vec::new(),
            read_at: Instant::now(),
        };
        keyring.read()?;
        Ok(keyring)
    }

    /// The folder that it reads.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The key of a process.
    pub fn key(&self, id: ProcessId) -> Option<PublicKey> {
        self.keys.get(&id).copied()
    }

    /// The process that has this key.
    pub fn process(&self, key: &PublicKey) -> Option<ProcessId> {
        self.keys.iter().find(|(_, known)| *known == key).map(|(id, _)| *id)
    }

    /// All processes and their keys.
    pub fn iter(&self) -> impl Iterator<Item = (ProcessId, PublicKey)> {
        self.keys.iter().map(|(id, key)| (*id, *key))
    }

    /// The errors found in the key files. The affected processes keep their previous keys.
    pub fn faults(&self) -> &[String] {
        &self.faults
    }

    /// Reads the folder again, unless it was read in the last 200 ms, so that clients with unknown keys cannot keep the
    /// disk busy. A folder that has just changed is always read, because a new process connects right after it has
    /// published its key. Returns whether the keys changed.
    #[expect(clippy::disallowed_methods, reason = "only limits how often the disk is read")]
    pub fn refresh(&mut self) -> bool {
        self.refresh_at(Instant::now())
    }

    pub(super) fn refresh_at(&mut self, now: Instant) -> bool {
        let age = || fs::metadata(&self.folder).ok()?.modified().ok()?.elapsed().ok();
        if now.saturating_duration_since(self.read_at) < REREAD_AFTER && age().is_none_or(|age| age >= YOUNG) {
            return false;
        }
        self.read_at = now;
        self.read().unwrap_or_else(|error| {
            self.note_faults(vec![error.to_string()]);
            false
        })
    }

    /// Reads the folder. Returns whether the keys changed.
    fn read(&mut self) -> Result<bool, CertError> {
        let files = files(&self.folder)?;
        let changed = |(_, path): &(ProcessId, PathBuf)| {
            let changed = fs::metadata(path).and_then(|file| file.modified());
            (path.clone(), changed.ok())
        };
        let seen: Vec<_> = files.iter().map(changed).collect();
        // Two changes within a moment may look like one.
        let is_young = |changed: &Option<SystemTime>| {
            changed.is_none_or(|changed| changed.elapsed().map_or(true, |age| age < YOUNG))
        };
        // A file that could not be read may be readable now, though its time is the same.
        if seen == self.files && self.faults.is_empty() && !seen.iter().any(|(_, changed)| is_young(changed)) {
            return Ok(false);
        }
        self.files = seen;
        let mut read = BTreeMap::new();
        let mut faults = Vec::new();
        for (id, path) in files {
            match read_key(&path) {
                Ok(key) => drop(read.insert(id, key)),
                // A file that is gone by now is no fault.
                Err(CertError::File { source, .. }) if source.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    faults.push(error.to_string());
                    read.extend(self.key(id).map(|key| (id, key)));
                }
            }
        }
        let file = |id: &ProcessId| self.folder.join(format!("{id}.{EXTENSION}"));
        let mut keys = BTreeMap::new();
        for (id, key) in &read {
            match read.iter().find(|(other, known)| *other != id && *known == key) {
                None => keys.extend([(*id, *key)]),
                Some((other, _)) => {
                    faults.extend(
                        (id < other).then(|| CertError::Shared { first: file(id), second: file(other) }.to_string()),
                    );
                    keys.extend(self.key(*id).map(|key| (*id, key)));
                }
            }
        }
        self.note_faults(faults);
        let is_changed = keys != self.keys;
        self.keys = keys;
        Ok(is_changed)
    }

    /// Logs what is wrong, once.
    fn note_faults(&mut self, faults: Vec<String>) {
        for fault in faults.iter().filter(|fault| !self.faults.contains(fault)) {
            tracing::warn!("ignoring a public key: {fault}");
        }
        self.faults = faults;
    }
}

/// The files that are named after a process.
fn files(folder: &Path) -> Result<Vec<(ProcessId, PathBuf)>, CertError> {
    let failed = |source| CertError::File { path: folder.to_owned(), source };
    let entries = match fs::read_dir(folder) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(failed(error)),
    };
    let mut files = Vec::new();
    for entry in entries {
        let path = entry.map_err(failed)?.path();
        let is_key = path.extension().is_some_and(|extension| extension == EXTENSION);
        let id = path.file_stem().and_then(|stem| stem.to_str()).and_then(|stem| stem.parse().ok());
        files.extend(id.filter(|_| is_key).map(|id| (id, path)));
    }
    Ok(files)
}

fn read_key(path: &Path) -> Result<PublicKey, CertError> {
    let failed = |source| CertError::File { path: path.to_owned(), source };
    let content = || CertError::Content { path: path.to_owned() };
    let is_content =
        |error: &io::Error| matches!(error.kind(), io::ErrorKind::FileTooLarge | io::ErrorKind::InvalidData);
    let text =
        read_file(path, FILE_BYTES_MAX).map_err(|error| if is_content(&error) { content() } else { failed(error) })?;
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let (Some(line), None) = (lines.next(), lines.next()) else { return Err(content()) };
    line.to_ascii_lowercase().parse().map_err(|_| content())
}
