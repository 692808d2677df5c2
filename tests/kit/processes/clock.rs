//! Wrong clocks: the processes of a host read the wall clock through libfaketime, which adds what the host's file says.
//! The monotonic clock is left alone.

use std::path::{Path, PathBuf};
use std::time::Duration;

/// How long a process may go on with what it has read before.
const CACHE_SECONDS: u64 = 1;
/// After this, every process reads the new time.
pub const READ_AFTER: Duration = Duration::from_millis(1_000 * CACHE_SECONDS + 100);

/// libfaketime, where distributions put it.
pub fn library() -> Option<PathBuf> {
    let folders = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten().map(|entry| entry.path());
    let mut places = folders.chain(["/usr/lib", "/usr/lib64", "/usr/local/lib"].map(PathBuf::from));
    places.find_map(|folder| Some(folder.join("faketime/libfaketimeMT.so.1")).filter(|file| file.is_file()))
}

/// Makes the clock that this file stands for wrong by so many seconds.
pub fn set(file: &Path, seconds: i64) {
    // Replaced as a whole: half a line would be another time.
    let new = file.with_extension("new");
    std::fs::write(&new, format!("{seconds:+}\n")).and_then(|()| std::fs::rename(&new, file)).unwrap();
}

/// Words before a command that is to read this clock.
pub fn wrapper(file: &Path) -> Vec<String> {
    let library = library().unwrap();
    vec![
        "env".to_owned(),
        format!("LD_PRELOAD={}", library.display()),
        format!("FAKETIME_TIMESTAMP_FILE={}", file.display()),
        format!("FAKETIME_CACHE_DURATION={CACHE_SECONDS}"),
        "FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned(),
        "NO_FAKE_STAT=1".to_owned(),
    ]
}

/// Whether a process reads its clock so. If not, a wrong clock would break nothing, and the test prove nothing.
pub fn is_read_by(pid: i32) -> bool {
    std::fs::read_to_string(format!("/proc/{pid}/maps")).unwrap_or_default().contains("libfaketime")
}
