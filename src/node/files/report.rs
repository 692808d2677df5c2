//! What `status` and the metrics show of a host's files. The host's maintainer reports it.

use std::io;

use super::error::FileError;
use super::plan::Survey;
use gaggle_base::id::HostId;
use gaggle_engine::wire::health::Alarm;
use gaggle_net::LocalStatus;

/// The sources of the alarms, which begin and end independently.
const MISSING_SOURCE: &str = "missing files";
const DISK_SOURCE: &str = "media folder";
const BUCKET_SOURCE: &str = "bucket";
const UNDELETED_SOURCE: &str = "undeleted files";

/// Reports what is on the disk.
pub(super) fn usage(survey: &Survey) {
    let status = LocalStatus::get();
    status.set_gauge("media_files", survey.files);
    status.set_gauge("media_bytes", survey.bytes);
}

/// Reports what is in the bucket.
pub(super) fn bucket_usage(survey: &Survey) {
    let status = LocalStatus::get();
    status.set_gauge("media_bucket_files", survey.files);
    status.set_gauge("media_bucket_bytes", survey.bytes);
}

/// Reports the size of the cache.
pub(super) fn cache_usage(bytes: u64) {
    LocalStatus::get().set_gauge("media_cache_bytes", bytes);
}

/// Reports whether the bucket works.
pub(super) fn bucket(host: HostId, failure: Option<FileError>) {
    let next_step = "uploads and uncached files fail; check the store, and `s3` and the credentials under [media]";
    let alarm =
        failure.map(|error| Alarm::new("media_bucket", format!("{host} {}", io::Error::from(error)), next_step));
    LocalStatus::get().set_alarms(BUCKET_SOURCE, alarm.into_iter().collect());
}

/// Reports the unused files that stay in the bucket because `media.s3_delete` is off.
pub(super) fn undeleted(count: usize) {
    let problem = "the media bucket keeps files that this cluster does not use, as it does after a restore";
    let next_step = "once no other cluster uses the bucket, run `gaggle config unset media.s3_delete`";
    let alarm = (count > 0).then(|| Alarm::new("media_undeleted", problem, next_step));
    LocalStatus::get().set_alarms(UNDELETED_SOURCE, alarm.into_iter().collect());
}

/// Reports the files that a host or the bucket lacks. `cause` is why their repair failed, or `None` while it runs.
pub(super) fn missing(holder: &str, count: usize, cause: Option<&FileError>) {
    let next_step = match cause {
        None => "they are being copied; do not remove data from any host until that has finished".to_owned(),
        Some(FileError::Unavailable) => {
            "no reachable host has them; start all hosts, or delete the posts that use them".to_owned()
        }
        Some(FileError::DiskFull) => "free space on the host's disk".to_owned(),
        Some(FileError::Bucket(reason)) => format!("check the bucket ({reason})"),
        Some(FileError::Io(error)) => format!("check the host's disk ({error})"),
    };
    let problem = format!("{holder} lacks {count} media {}", if count == 1 { "file" } else { "files" });
    let status = LocalStatus::get();
    status.set_gauge("media_missing_files", count as u64);
    status.set_alarms(
        MISSING_SOURCE,
        (count > 0).then(|| Alarm::new("media_missing", problem, next_step)).into_iter().collect(),
    );
}

/// Reports whether the disk could be checked.
pub(super) fn failure(host: HostId, error: Option<&io::Error>) {
    let problem = error.map(|error| format!("{host} cannot check its media files ({error})"));
    let alarm = problem.map(|problem| Alarm::new("media_failed", problem, "check its disk and data folder"));
    LocalStatus::get().set_alarms(DISK_SOURCE, alarm.into_iter().collect());
}
