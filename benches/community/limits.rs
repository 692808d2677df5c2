//! The cgroups that limit one host's memory, page cache included, and its reads from the disk.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::{Options, Result};

const ROOT: &str = "/sys/fs/cgroup";

/// The folders of a host's cgroups: one in version 2, and one per controller in version 1. Dropping it removes them.
pub(crate) struct Limits(Vec<PathBuf>);

impl Limits {
    /// `data` is a folder on the disk to limit.
    pub(crate) fn new(options: &Options, host: &str, data: &Path) -> Result<Self> {
        let mut limits = Self(Vec::new());
        let name = format!("gaggle-community-{}-{host}", std::process::id());
        if let Some(megabytes) = options.memory_mb {
            // On tmpfs, no page could be evicted.
            disk_of(data)?;
            let bytes = (megabytes * 1_000_000).to_string();
            match own_group("memory")? {
                Some(parent) => limits.set(parent.join(&name), "memory.limit_in_bytes", &bytes)?,
                None => limits.set(Path::new(ROOT).join(&name), "memory.max", &bytes)?,
            }
        }
        if let Some(reads) = options.disk_reads {
            let disk = disk_of(data)?;
            match own_group("blkio")? {
                Some(parent) => {
                    limits.set(parent.join(&name), "blkio.throttle.read_iops_device", &format!("{disk} {reads}"))?
                }
                None => limits.set(Path::new(ROOT).join(&name), "io.max", &format!("{disk} riops={reads}"))?,
            }
        }
        Ok(limits)
    }

    fn set(&mut self, group: PathBuf, file: &str, value: &str) -> Result<()> {
        let path = group.join(file);
        let context = |error| format!("cannot set {}, which needs root and its controller: {error}", path.display());
        if !self.0.contains(&group) {
            fs::create_dir(&group).map_err(context)?;
            self.0.push(group);
        }
        Ok(fs::write(&path, value).map_err(context)?)
    }

    /// A command that runs a program within the limits.
    pub(crate) fn command(&self, program: &Path) -> Command {
        let mut command = Command::new("env");
        for group in &self.0 {
            command.args(["sh", "-c", r#"echo $$ >"$0" && exec "$@""#]).arg(group.join("cgroup.procs"));
        }
        command.arg(program);
        command
    }

    /// The processes that the kernel has killed for lack of memory.
    pub(crate) fn kills(&self) -> u64 {
        let files =
            self.0.iter().flat_map(|group| ["memory.events", "memory.oom_control"].map(|file| group.join(file)));
        files.filter_map(|file| number_after(&fs::read_to_string(file).ok()?, "oom_kill ")).sum()
    }
}

impl Drop for Limits {
    fn drop(&mut self) {
        // A group stays busy until its killed processes have exited.
        for _ in 0..500 {
            self.0.retain(|group| fs::remove_dir(group).is_err());
            if self.0.is_empty() {
                return;
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        eprintln!("cannot remove {:?}", self.0);
    }
}

/// The value of a counter in one of the kernel's files.
pub(crate) fn number_after(text: &str, name: &str) -> Option<u64> {
    text.split_once(name)?.1.split_whitespace().next()?.parse().ok()
}

/// This process's cgroup of version 1. In version 2, only the root may have both processes and children with limits.
fn own_group(controller: &str) -> Result<Option<PathBuf>> {
    let groups = fs::read_to_string("/proc/self/cgroup")?;
    let own = groups.lines().find_map(|line| line.split_once(&format!(":{controller}:/")));
    Ok(own.map(|(_, group)| Path::new(ROOT).join(controller).join(group)))
}

/// The numbers of the whole disk that has a folder, as `major:minor`.
fn disk_of(folder: &Path) -> Result<String> {
    let id = folder.metadata()?.dev();
    let device = PathBuf::from(format!("/sys/dev/block/{}:{}", rustix::fs::major(id), rustix::fs::minor(id)));
    let numbers = fs::read_to_string(device.join(if device.join("partition").exists() { "../dev" } else { "dev" }));
    Ok(numbers.map_err(|_| format!("{} is not on a block device: set TMPDIR", folder.display()))?.trim().to_owned())
}
