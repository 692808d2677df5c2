//! What `status` and the metrics show of a host's files. The host's maintainer reports it.

use std::io;

use super::error::FileError;
use super::plan::Survey;
use crate::id::HostId;
use crate::net::LocalStatus;
use crate::wire::health::Alarm;

/// The source of the alarms.
const SOURCE: &str = "files";

/// Reports what is on the disk.
pub(super) fn usage(survey: &Survey) {
    let status = LocalStatus::get();
    status.set_gauge("media_files", survey.files);
    status.set_gauge("media_bytes", survey.bytes);
}

/// Reports the missing files. `cause` is why their repair failed, or `None` while it runs.
pub(super) fn missing(host: HostId, count: usize, cause: Option<&FileError>) {
    let next_step = match cause {
        None => "it is fetching them; do not remove data from another host until it has finished".to_owned(),
        Some(FileError::Unavailable) => {
            "no reachable host has them; start all hosts, or delete the posts that use them".to_owned()
        }
        Some(FileError::DiskFull) => "free space on its disk".to_owned(),
        Some(FileError::Io(error)) => format!("check its disk ({error})"),
    };
    let problem = format!("{host} lacks {count} media {}", if count == 1 { "file" } else { "files" });
    let status = LocalStatus::get();
    status.set_gauge("media_missing_files", count as u64);
    status
        .set_alarms(SOURCE, (count > 0).then(|| Alarm::new("media_missing", problem, next_step)).into_iter().collect());
}

/// Reports that the files could not be checked.
pub(super) fn failure(host: HostId, error: &io::Error) {
    let problem = format!("{host} cannot check its media files ({error})");
    LocalStatus::get().set_alarms(SOURCE, vec![Alarm::new("media_failed", problem, "check its disk and data folder")]);
}
