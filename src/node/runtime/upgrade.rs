//! Keeps this program from joining a running host that is too old for a rolling upgrade.
//!
//! Its peers would reject it, so it would elect itself, fence the old primary, and raise the store beyond that one's reach.
//! A host that was stopped has no such peer, and any store is then raised with the first epoch.

use crate::store::Store;
use gaggle_base::capability::VERSION_OLDEST;
use gaggle_engine::replica::meta::{self, WriterMark};

/// Fails if the host runs, and its cluster has not reached the version from which this program rolls.
pub(super) fn check_can_roll(running: &[u32], store: &dyn Store) -> Result<(), String> {
    let (version, _) = read(store)?;
    if version < VERSION_OLDEST && !running.is_empty() {
        return Err(too_old(version));
    }
    Ok(())
}

/// Fails if the host's primary still runs a release that this program cannot talk to.
pub(super) fn check_no_old_primary(running: &[u32], store: &dyn Store) -> Result<(), String> {
    let (version, writer) = read(store)?;
    let Some(writer) = writer.filter(|writer| writer.version < VERSION_OLDEST) else { return Ok(()) };

    // A restart in place keeps the pid.
    if writer.pid != std::process::id() && running.contains(&writer.pid) {
        return Err(too_old(version));
    }
    Ok(())
}

/// The store's cluster version, and the process that took its newest epoch.
fn read(store: &dyn Store) -> Result<(u16, Option<WriterMark>), String> {
    let mut found = (0, None);
    let result = store.read(&mut |rows| found = (meta::version(rows), meta::writer(rows)));
    result.map(|()| found).map_err(|error| error.to_string())
}

fn too_old(version: u16) -> String {
    format!(
        "this host runs at cluster version {version}, and a rolling upgrade needs {VERSION_OLDEST}: upgrade to \
         0.1.{VERSION_OLDEST} first and wait until `gaggle status --json` shows that `cluster_version`, or stop all hosts and \
         upgrade them together"
    )
}
