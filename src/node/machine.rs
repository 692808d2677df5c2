//! The memory that caches and decoders are sized for, and the share of the cores that background work gets.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

/// The environment variable that lowers it.
const MEMORY: &str = "GAGGLE_MEMORY_MB";

/// A busy core gives such a thread a tenth of the time that it gives another.
const BACKGROUND_NICENESS: i32 = 10;

/// Lets users' requests go ahead of this thread, and of the threads that it starts. That cannot be undone.
pub fn run_in_background() {
    // It fails if the thread is nicer already.
    let _ = rustix::process::setpriority_process(None, BACKGROUND_NICENESS);
}

/// The bytes of memory that this process shares with the others of its host, within the limits of its cgroups.
pub fn memory_bytes() -> u64 {
    static BYTES: LazyLock<u64> = LazyLock::new(|| {
        let given = std::env::var(MEMORY).ok().and_then(|text| {
            let invalid = |_: &_| tracing::warn!("ignoring {MEMORY}={text}: it must be a number of megabytes");
            Some(text.trim().parse::<u64>().inspect_err(invalid).ok()?.saturating_mul(1_000_000))
        });
        let info = rustix::system::sysinfo();
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let limits = given.into_iter().chain(cgroup_limit(Path::new("/sys/fs/cgroup"), &groups));
        limits.fold(info.totalram.saturating_mul(info.mem_unit.into()), u64::min)
    });
    *BYTES
}

/// The lowest limit of the listed cgroups and their ancestors. A container may see its own cgroup as the root.
fn cgroup_limit(root: &Path, groups: &str) -> Option<u64> {
    let limit = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let file = if controllers.is_empty() { "memory.max" } else { "memory.limit_in_bytes" };
        let read = |group: &Path| fs::read_to_string(root.join(controllers).join(group).join(file)).ok();
        Path::new(group).ancestors().filter_map(|group| read(group)?.trim().parse::<u64>().ok()).min()
    };
    groups.lines().filter_map(limit).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_above_a_process_counts_in_both_versions_of_cgroups() {
        let root = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("slice/memory.max", "900\n"),
            ("slice/free/memory.max", "max\n"),
            ("slice/small/memory.max", "800\n"),
            ("memory/memory.limit_in_bytes", "700\n"),
        ] {
            fs::create_dir_all(root.path().join(file).parent().unwrap()).unwrap();
            fs::write(root.path().join(file), text).unwrap();
        }
        let groups = ["0::/slice/free", "0::/slice/small", "5:cpu:/\n4:memory:/hidden\n0::/", "0::/other", ""];
        assert_eq!(
            groups.map(|groups| cgroup_limit(root.path(), groups)),
            [Some(900), Some(800), Some(700), None, None]
        );
    }
}
