//! The folder of one host.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::files::disk::{Disk, Draft};
use crate::files::{Content, FileError};

fn content(bytes: &[u8]) -> Content {
    Content { hash: blake3::hash(bytes).into(), bytes: bytes.len() as u64 }
}

/// Stores a file, and returns its path.
fn add(folder: &Path, bytes: &[u8]) -> PathBuf {
    let disk = Disk::new(folder);
    let hash = content(bytes).hash;
    let mut draft = Draft::new(&disk.temporary(0).unwrap()).unwrap();
    draft.append(bytes).unwrap();
    disk.install(draft.finish(hash).unwrap().path(), hash).unwrap();
    folder.join("media").join(&hash.to_string()[..2]).join(hash.to_string())
}

fn make_old(path: &Path) {
    File::open(path).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
}

#[test]
fn wrong_bytes_never_get_a_name() {
    let folder = tempfile::tempdir().unwrap();
    let mut draft = Draft::new(folder.path()).unwrap();
    draft.append(b"other").unwrap();
    assert_eq!(draft.finish(content(b"one").hash).unwrap_err().kind(), ErrorKind::InvalidData);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[test]
fn a_file_is_removed_only_after_its_grace_period_and_outside_a_backup() {
    let folder = tempfile::tempdir().unwrap();
    let disk = Disk::new(folder.path());
    let path = add(folder.path(), b"one");
    let hash = content(b"one").hash;
    assert!(!disk.remove(hash).unwrap());
    make_old(&path);
    add(folder.path(), b"one");
    assert!(!disk.remove(hash).unwrap(), "storing it again begins a new grace period");
    make_old(&path);
    let backup = disk.prevent_removal().unwrap().unwrap();
    assert!(!disk.remove(hash).unwrap() && path.exists() && disk.is_removal_prevented().unwrap());
    // Closing would not do: a child that another test is starting may share the descriptor.
    backup.unlock().unwrap();
    assert!(disk.remove(hash).unwrap() && !path.exists());
}

#[test]
fn a_damaged_file_is_set_aside_until_a_good_copy_arrives() {
    let folder = tempfile::tempdir().unwrap();
    let disk = Disk::new(folder.path());
    let path = add(folder.path(), b"one");
    let one = content(b"one");
    disk.scrub(one.hash).unwrap();
    assert!(disk.open(one).unwrap().is_some());
    fs::write(&path, b"onE").unwrap();
    disk.scrub(one.hash).unwrap();
    assert!(disk.open(one).unwrap().is_none() && disk.list(one.hash.0[0]).unwrap()[&one.hash].is_damaged);
    add(folder.path(), b"one");
    assert_eq!(fs::read(&path).unwrap(), b"one");
    assert_eq!(fs::read_dir(path.parent().unwrap()).unwrap().count(), 1);
}

#[test]
fn uploads_leave_the_reserve_and_crashes_leave_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let disk = Disk::new(folder.path());
    assert!(matches!(disk.scratch(u64::MAX).map_err(FileError::from), Err(FileError::DiskFull)));
    let left = disk.scratch(0).unwrap();
    let in_use = disk.scratch(0).unwrap();
    fs::write(left.path().join("upload"), b"one").unwrap();
    make_old(left.path());
    disk.remove_leftovers().unwrap();
    assert!(!left.path().exists() && in_use.path().exists());
}

#[test]
fn a_good_file_that_was_set_aside_comes_back() {
    let folder = tempfile::tempdir().unwrap();
    let disk = Disk::new(folder.path());
    let path = add(folder.path(), b"one");
    let one = content(b"one");
    fs::rename(&path, path.with_extension("damaged")).unwrap();
    disk.scrub(one.hash).unwrap();
    assert!(disk.open(one).unwrap().is_some() && !path.with_extension("damaged").exists());
}
