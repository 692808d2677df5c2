//! A long read ends before it has made the store grow too much, whether its reader cooperates or not.

use std::io::{BufRead, BufReader};
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, Stdio};

use super::*;
use gaggle_base::limits;

/// The environment variable that makes a test the reader of the store in a folder.
const READER: &str = "GAGGLE_TEST_READER";

/// A store whose size limit leaves readers 4 MiB.
fn nearly_full(folder: &Path) -> LmdbStore {
    LmdbStore::open(folder, &identity()).unwrap().with_limit(Some(2 * limits::DISK_RESERVE + (8 << 20)))
}

/// Replaces a row of 256 KiB so many times.
fn churn(store: &LmdbStore, times: u8) {
    (0..times).for_each(|round| store.put(Table::Users, &[(b"row", &vec![round; 256 << 10])]).unwrap());
}

#[test]
fn a_lease_is_revoked_only_when_its_reader_has_cost_too_much() {
    let folder = tempfile::tempdir().unwrap();
    let store = nearly_full(folder.path());
    let lease = store.lease();
    let _transaction = store.original().unwrap();
    churn(&store, 10);
    assert!(lease.check().is_ok());
    churn(&store, 10);
    assert!(lease.check().is_err());
}

#[test]
fn a_process_that_ignores_the_revocation_is_killed() {
    if let Some(folder) = std::env::var_os(READER) {
        let store = LmdbStore::open_existing(Path::new(&folder), &identity()).unwrap();
        let _lease = store.lease();
        let _transaction = store.original().unwrap();
        println!("reading");
        return std::thread::sleep(std::time::Duration::from_secs(60));
    }
    let folder = tempfile::tempdir().unwrap();
    let store = nearly_full(folder.path());
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["a_process_that_ignores_the_revocation_is_killed", "--nocapture"]).env(READER, folder.path());
    let mut reader = command.stdout(Stdio::piped()).spawn().unwrap();
    assert!(BufReader::new(reader.stdout.as_mut().unwrap()).lines().any(|line| line.unwrap().ends_with("reading")));
    churn(&store, 20);
    assert_eq!(reader.wait().unwrap().signal(), Some(libc::SIGKILL));
}

#[test]
fn a_read_ends_although_its_destination_hangs_and_loses_no_byte() {
    let folder = tempfile::tempdir().unwrap();
    let chunks = Vec::from_iter((0..100).map(|byte| vec![byte; 10_000]));
    let (running, ended) = std::sync::mpsc::channel::<()>();
    let read = |out: &mut dyn std::io::Write| {
        let _running = running;
        chunks.iter().try_for_each(|chunk| out.write_all(chunk))
    };
    let mut delivered = Vec::new();
    let deliver = |chunk: &[u8]| {
        ended.recv().unwrap_err();
        delivered.push(chunk.to_vec());
        Ok(())
    };
    spool::run(nearly_full(folder.path()).lease(), read, deliver).unwrap();
    assert!(delivered == chunks);
}
