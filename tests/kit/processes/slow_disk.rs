//! A slow disk: a preloaded library delays `fsync` and `fdatasync`.

use std::time::Duration;

use super::preload::Preload;

/// The disk of every process that is started with [`Self::variables`]. It starts with no delay.
#[derive(Debug)]
pub struct SlowDisk {
    preload: Preload,
}

impl SlowDisk {
    /// Compiles the library.
    pub fn build() -> Self {
        Self { preload: Preload::build(include_str!("slow_disk.c")) }
    }

    /// The environment of a process that uses this disk, each as `NAME=VALUE`.
    pub fn variables(&self) -> Vec<String> {
        let library = self.preload.library();
        let folder = self.preload.folder().display();
        vec![
            format!("LD_PRELOAD={}", library.display()),
            format!("SLOW_DISK_FILE={folder}/delay"),
            format!("SLOW_DISK_COUNT={folder}/count"),
        ]
    }

    /// The words to put before a command, as for [`super::Cluster::wrap`].
    pub fn wrapper(&self) -> Vec<String> {
        [vec!["env".to_owned()], self.variables()].concat()
    }

    /// Sets the duration of every sync, including those that are already waiting.
    pub fn set_delay(&self, delay: Duration) {
        let new = self.preload.folder().join("delay.new");
        std::fs::write(&new, delay.as_millis().to_string()).unwrap();
        std::fs::rename(&new, self.preload.folder().join("delay")).unwrap();
    }

    /// The number of syncs so far.
    pub fn syncs(&self) -> u64 {
        self.preload.folder().join("count").metadata().map_or(0, |file| file.len())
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
