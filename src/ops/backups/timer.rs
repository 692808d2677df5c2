//! Raises an alarm while the last run of the package's `gaggle-backup.service` has failed.
//!
//! The unit records that itself, so a backup that was killed or could not start counts too.

use std::path::PathBuf;
use std::time::Duration;

use crate::topology_file::{SYSTEM_HOME, TopologyFile};
use gaggle_base::id::ProcessId;
use gaggle_client::{Alarm, LocalStatus};

/// The symbolic link that the unit leaves after a failure. Its target is systemd's name for the result.
const RESULT: &str = "backup-timer.failed";
/// The code and the source of the alarm.
const FAILED: &str = "backup_timer_failed";
/// The pause between two reads of the link.
const POLL: Duration = Duration::from_secs(3);

/// Reports the unit's result until the future is dropped. Returns at once unless `id` is its host's first process.
pub(super) async fn watch(file: TopologyFile, id: ProcessId) {
    let mut firsts = file.topology.hosts.iter().filter_map(|host| host.processes.first());
    let Some(host) = firsts.find(|first| first.id == id).map(|first| first.host) else { return };
    let path = if file.is_of_package() { PathBuf::from(SYSTEM_HOME) } else { file.base() }.join(RESULT);
    let next_step = format!(
        "see `journalctl -u gaggle-backup` there, then run `systemctl start gaggle-backup` or delete {}",
        path.display()
    );
    loop {
        let problem =
            path.read_link().map(|result| format!("gaggle-backup.service failed on {host} ({})", result.display()));
        LocalStatus::get().set_alarms(FAILED, Vec::from_iter(problem.map(|text| Alarm::new(FAILED, text, &next_step))));
        tokio::time::sleep(POLL).await;
    }
}
