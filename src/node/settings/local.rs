//! Writes a machine's copy of the cluster's settings.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::Path;

use crate::files::disk;
use gaggle_base::topology::shared::{KEYS, Key, Layers, LocalCopy, Location, Setting};
use gaggle_protocol::model::tagged::encode;

/// The modes of files with and without secrets.
const PRIVATE: u32 = 0o600;
const PUBLIC: u32 = 0o644;

/// Adds settings to the copy.
pub fn merge(location: &Location, settings: Vec<Setting>) -> io::Result<()> {
    update(location, |copy| copy.merge(settings))
}

/// Adds the values of a managed topology file to the copy, unless either has changed since it was read.
pub fn adopt(layers: &Layers) -> io::Result<()> {
    update(layers.location(), |copy| {
        if layers.is_current() && layers.copy == *copy {
            *copy = layers.adopt(disk::now());
        }
    })
}

/// Drops the copy's fallback, if the topology file does not need it.
pub(crate) fn drop_unused_fallback(file: &Path) -> io::Result<()> {
    let Some(layers) = Layers::read(file).ok().filter(Layers::has_unused_fallback) else { return Ok(()) };
    update(layers.location(), |copy| {
        if layers.copy.settings == copy.settings {
            copy.fallback = None;
        }
    })
}

/// Sets keys in the copy as an operator's command would. `None` unsets one. The host publishes them when it runs.
pub fn set(location: &Location, values: &[(&str, Option<&str>)]) -> io::Result<()> {
    update(location, |copy| {
        let stamp = copy.next_stamp(disk::now());
        copy.merge(values.iter().map(|(key, value)| Setting {
            key: (*key).to_owned(),
            stamp,
            file_of: None,
            value: value.map(str::to_owned),
            admin: None,
        }));
    })
}

/// Changes the copy under a lock, because hosts and commands may share it. Blocks.
pub(crate) fn update(location: &Location, change: impl FnOnce(&mut LocalCopy)) -> io::Result<()> {
    fs::create_dir_all(&location.certs)?;
    let lock = File::open(&location.certs)?;
    lock.lock()?;
    let before = read_unredacted(location);
    let mut copy = before.clone();
    change(&mut copy);
    copy.keep_fallback(&before);
    if copy == LocalCopy::default() {
        return Ok(());
    }
    // Secrets come first, so that no process starts with a path to a missing file.
    for key in KEYS.iter().filter(|key| key.is_file()) {
        let value = copy.settings.get(key.name).and_then(|setting| setting.value.as_deref());
        write_private(&location.secret(key.name), value.map(str::as_bytes))?;
    }
    let redacted = copy.redacted();
    replace_file(&location.public(), &encode(&redacted), PUBLIC)?;
    write_private(&location.private(), (redacted != copy).then(|| encode(&copy)).as_deref())
}

/// The copy without the placeholders that remain if its private file is lost. They must not pass for values or edits.
pub(crate) fn read_unredacted(location: &Location) -> LocalCopy {
    let mut copy = location.read();
    let is_placeholder = |name: &str, value: &str| value.is_empty() && Key::named(name).is_none_or(Key::is_secret);
    copy.settings.retain(|name, setting| !setting.value.as_ref().is_some_and(|value| is_placeholder(name, value)));
    copy.adopted.take_if(|adopted| adopted.iter().any(|(name, value)| is_placeholder(name, value)));
    copy
}

/// Writes or removes a file beside the private keys.
fn write_private(path: &Path, bytes: Option<&[u8]>) -> io::Result<()> {
    let Some(bytes) = bytes else { return if path.exists() { fs::remove_file(path) } else { Ok(()) } };
    path.parent().map_or(Ok(()), |folder| DirBuilder::new().recursive(true).mode(0o700).create(folder))?;
    replace_file(path, bytes, PRIVATE)
}

/// Replaces a file atomically and durably, unless it has this content.
pub fn replace_file(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    if fs::read(path).is_ok_and(|present| present == bytes) {
        return Ok(());
    }
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::create_dir_all(folder)?;
    let mut file = tempfile::NamedTempFile::new_in(folder)?;
    file.as_file().set_permissions(Permissions::from_mode(mode))?;
    file.write_all(bytes)?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    File::open(folder)?.sync_all()
}
