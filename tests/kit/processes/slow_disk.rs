//! A slow disk: a preloaded library delays `fsync` and `fdatasync`. It needs only the C compiler that builds LMDB.

use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;

/// The disk of every process that is started with [`Self::variables`]. It starts with no delay.
#[derive(Debug)]
pub struct SlowDisk {
    folder: TempDir,
}

impl SlowDisk {
    /// Compiles the library.
    pub fn build() -> Self {
        // The temporary folder may be mounted `noexec`.
        let program = std::env::current_exe().unwrap();
        let folder = TempDir::with_prefix_in("slow-disk-", program.parent().unwrap()).unwrap();
        std::fs::write(folder.path().join("slow_disk.c"), include_str!("slow_disk.c")).unwrap();
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-o", "slow_disk.so", "slow_disk.c"]).current_dir(folder.path());
        assert!(compiler.status().unwrap().success());
        Self { folder }
    }

    /// The environment of a process that uses this disk, each as `NAME=VALUE`.
    pub fn variables(&self) -> Vec<String> {
        let folder = self.folder.path().display();
        vec![format!("LD_PRELOAD={folder}/slow_disk.so"), format!("SLOW_DISK_FILE={folder}/delay")]
    }

    /// The words to put before a command, as for [`super::Cluster::wrap`].
    pub fn wrapper(&self) -> Vec<String> {
        [vec!["env".to_owned()], self.variables()].concat()
    }

    /// Sets the duration of every sync, including those that are already waiting.
    pub fn set_delay(&self, delay: Duration) {
        let new = self.folder.path().join("delay.new");
        std::fs::write(&new, delay.as_millis().to_string()).unwrap();
        std::fs::rename(&new, self.folder.path().join("delay")).unwrap();
    }

    /// Blocks every sync until [`Self::resume`].
    pub fn stall(&self) {
        self.set_delay(Duration::from_secs(3_600));
    }

    /// Removes the delay.
    pub fn resume(&self) {
        self.set_delay(Duration::ZERO);
    }
}
