//! Tests of which backups and restores are rejected, and that a failure leaves nothing behind.

use std::io::Write as _;
use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt;

use super::*;
use crate::runtime::system::pids;
use crate::store::Store;
use gaggle_base::time::Wall;
use gaggle_base::topology::Topology;
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::service::{Write, WriteId};

/// A host with a store, and a port that is free.
fn place(base: &Path) -> HostPlace {
    let port = UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let text = format!(
        "cluster = \"c\"\n[[host]]\nname = \"a\"\n[[host.process]]\nid = \"A1\"\nrole = \"worker\"\naddr = \"127.0.0.1:{port}\"\n"
    );
    let topology = Topology::parse(&text, "t.toml").unwrap();
    let place = HostPlace { topology, base: base.to_owned(), host: "a".parse().unwrap() };
    let store = LmdbStore::open(&place.folder(), &place.identity()).unwrap();
    let mark = WriterMark { process: "A1".parse().unwrap(), pid: 1, version: 1 };
    let epoch = store.take_epoch(&mark).unwrap().epoch;
    store.commit(epoch, Wall(5), Vec::new()).unwrap();
    place
}

fn never() -> CancellationToken {
    CancellationToken::new()
}

fn names(folder: &Path) -> Vec<String> {
    let names = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = names.collect();
    names.sort();
    names
}

fn refusal(outcome: Result<BackupSummary, BackupError>) -> (Blame, String) {
    let error = outcome.unwrap_err();
    assert!(!error.hint.is_empty());
    (error.blame, error.message)
}

#[test]
fn a_host_is_restored_only_on_its_machine() {
    let base = tempfile::tempdir().unwrap();
    let mut place = place(base.path());
    let file = base.path().join("a.backup");
    create_backup(&place, &file, &never()).unwrap();
    fs::remove_dir_all(place.folder()).unwrap();
    place.topology.hosts[0].processes[0].addr = "192.0.2.1:6001".parse().unwrap();
    assert!(refusal(restore_backup(&place, &file, &never())).1.ends_with("is not an address of this machine"));
    assert!(!place.folder().exists());
}

#[test]
fn a_backup_is_private_and_never_overwritten() {
    let base = tempfile::tempdir().unwrap();
    let place = place(base.path());
    let file = base.path().join("a.backup");
    let made = create_backup(&place, &file, &never()).unwrap();
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(fs::metadata(&file).unwrap().len(), made.bytes);
    assert_eq!(verify_backup(&file, &never()).unwrap(), made);
    let (blame, message) = refusal(create_backup(&place, &file, &never()));
    assert!(blame == Blame::Machine && message.contains("already exists"), "{message}");
    assert_eq!(names(base.path()), ["a.backup", "data"]);
}

#[test]
fn a_backup_leaves_free_space_on_the_data_disk() {
    let base = tempfile::tempdir().unwrap();
    let place = place(base.path());
    let file = tempfile::tempfile_in(base.path()).unwrap();
    let mut out = SparingFile::new(&file, base.path().to_owned(), &place.folder()).unwrap();
    assert!(out.spared > 0);
    out.write_all(b"a row").unwrap();
    out.spared = u64::MAX;
    assert_eq!(out.write_all(b"one more").unwrap_err().kind(), ErrorKind::StorageFull);
}

/// This program could not start with the store that such a backup restores.
#[test]
fn a_backup_that_only_a_newer_program_understands_is_refused() {
    let base = tempfile::tempdir().unwrap();
    let place = place(base.path());
    let store = LmdbStore::open(&place.folder(), &place.identity()).unwrap();
    let raise = vec![(WriteId(1), Write::RaiseVersion(VERSION + 1))];
    store.commit(gaggle_base::id::Epoch(1), Wall(5), raise).unwrap();
    drop(store);
    let (blame, message) = refusal(create_backup(&place, &base.path().join("a.backup"), &never()));
    assert!(blame == Blame::Request && message.contains("start a newer program"), "{message}");
}

#[test]
fn a_backup_of_a_missing_store_creates_nothing() {
    let base = tempfile::tempdir().unwrap();
    let place = place(base.path());
    fs::remove_dir_all(place.folder()).unwrap();
    let (blame, message) = refusal(create_backup(&place, &base.path().join("a.backup"), &never()));
    assert!(blame == Blame::Machine && message.contains("it has no store"), "{message}");
    assert_eq!(names(base.path()), ["data"]);
    assert_eq!(names(&base.path().join("data")), [""; 0]);
}

#[test]
fn an_interrupted_command_leaves_nothing_behind() {
    let base = tempfile::tempdir().unwrap();
    let place = place(base.path());
    let file = base.path().join("a.backup");
    let stopped = never();
    stopped.cancel();
    assert_eq!(refusal(create_backup(&place, &file, &stopped)).0, Blame::Interrupted);
    assert_eq!(names(base.path()), ["data"]);
    create_backup(&place, &file, &never()).unwrap();
    fs::rename(place.folder(), base.path().join("old")).unwrap();
    assert_eq!(refusal(restore_backup(&place, &file, &stopped)).0, Blame::Interrupted);
    assert_eq!(names(&base.path().join("data")), [""; 0]);
}

#[test]
fn a_restore_refuses_what_would_do_harm_and_then_succeeds() {
    let base = tempfile::tempdir().unwrap();
    let place = place(base.path());
    let file = base.path().join("a.backup");
    let made = create_backup(&place, &file, &never()).unwrap();
    let restore = || restore_backup(&place, &file, &never());
    let (_, message) = refusal(restore());
    assert!(message.ends_with("already has a store"), "{message}");
    fs::rename(place.folder(), base.path().join("old")).unwrap();

    // The data folder is a new one without pid files, but the port is in use.
    let addr = place.topology.hosts[0].processes[0].addr;
    let listener = UdpSocket::bind(addr).unwrap();
    let (_, message) = refusal(restore());
    assert_eq!(message, format!("{addr}, the address of A1 of a, is in use"));
    drop(listener);
    let run = pids::pid_path(&base.path().join("data"), place.host, "A1".parse().unwrap());
    fs::create_dir_all(run.parent().unwrap()).unwrap();
    pids::write_pid_file(&run, pids::OsProcess::current().unwrap()).unwrap();
    let (_, message) = refusal(restore());
    assert_eq!(message, format!("processes of a are running: A1 (pid {})", std::process::id()));
    pids::write_left(&run).unwrap();

    let mut other = place.clone();
    other.topology.cluster = "d".to_owned();
    let (blame, message) = refusal(restore_backup(&other, &file, &never()));
    assert!(blame == Blame::Request && message.ends_with("is a backup of c/a, not of d/a"), "{message}");
    let mut bytes = fs::read(&file).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    let damaged = base.path().join("damaged");
    fs::write(&damaged, bytes).unwrap();
    let (_, message) = refusal(restore_backup(&place, &damaged, &never()));
    assert!(message.contains("its checksum does not match"), "{message}");
    assert_eq!(names(&place.folder()), ["run"]);

    // An empty folder is no store.
    fs::create_dir(place.folder().join(SUBFOLDER)).unwrap();
    assert_eq!(restore().unwrap(), made);
    assert_eq!(names(&place.folder()), ["events", "run", "store"]);
    assert!(LmdbStore::open_existing(&place.folder(), &place.identity()).is_ok());
}
