//! Kills a stopped sibling that blocks the store's readers.
//!
//! Each read takes LMDB's reader lock for a moment. A process that is stopped just then blocks the drivers of all its
//! siblings, so their nodes cannot react as they do to a blocked write. This thread never uses LMDB.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use rustix::process::Signal;

use crate::runtime::system::pids::{PidFile, ProcessHandle, ProcessState, read_pid_file};
use crate::store::LmdbStore;

/// The pause between two checks. Reads count as blocked if none has begun in a whole pause.
const INTERVAL: Duration = Duration::from_secs(1);

/// Starts the thread, which ends with the store. `siblings` are the pid files of the host's other processes.
pub(in crate::runtime) fn start(store: &Arc<LmdbStore>, siblings: Vec<PathBuf>) -> io::Result<()> {
    let store = Arc::downgrade(store);
    std::thread::Builder::new().name("watchdog".into()).spawn(move || watch(&store, &siblings)).map(drop)
}

fn watch(store: &Weak<LmdbStore>, siblings: &[PathBuf]) {
    let mut before = None;
    while let Some(waiting) = store.upgrade().map(|store| store.waiting_read()) {
        if waiting.is_some() && waiting == before {
            for path in siblings {
                if let Ok(PidFile::Process(process)) = read_pid_file(path)
                    && let Ok(Some(handle)) = ProcessHandle::open(process)
                    && handle.state() == ProcessState::Stopped
                {
                    let result = handle.signal(Signal::KILL);
                    tracing::warn!(
                        pid = process.pid,
                        ?result,
                        "killing a stopped process that blocks the store's readers"
                    );
                }
            }
        }
        before = waiting;
        std::thread::sleep(INTERVAL);
    }
}
