//! Notices that files have changed, at one system call each.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use tokio::time::Instant;

/// How long a change counts. File times are coarse, so a second change may follow without a new time.
const UNSETTLED: Duration = Duration::from_secs(2);

/// What some files were like at the last check.
#[derive(Debug, Default)]
pub struct FileTimes {
    /// The inode of each, and when that last changed.
    seen: Vec<Option<(u64, i64, i64)>>,
    changed_at: Option<Instant>,
}

impl FileTimes {
    /// Whether the files must be read again.
    pub fn may_have_changed(&mut self, paths: impl IntoIterator<Item = impl AsRef<Path>>) -> bool {
        let state = |path| std::fs::metadata(path).ok().map(|file| (file.ino(), file.ctime(), file.ctime_nsec()));
        let now = Vec::from_iter(paths.into_iter().map(state));
        if now != self.seen {
            self.seen = now;
            self.changed_at = Some(Instant::now());
        }
        self.changed_at.take_if(|at| at.elapsed() > UNSETTLED).or(self.changed_at).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_file_is_read_until_its_change_has_settled() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let mut times = FileTimes::default();
        for _ in 0..2 {
            assert!(times.may_have_changed([&path]) && times.may_have_changed([&path]));
            tokio::time::advance(2 * UNSETTLED).await;
            assert!(times.may_have_changed([&path]) && !times.may_have_changed([&path]));
            std::fs::write(&path, "new").unwrap();
        }
    }
}
