//! Libraries that replace calls of the C library in a process. They need only the C compiler that builds LMDB.

use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

/// A compiled library, in a folder of its own that lasts as long as this value.
#[derive(Debug)]
pub struct Preload(TempDir);

impl Preload {
    /// Compiles C source.
    pub fn build(source: &str) -> Self {
        // The temporary folder may be mounted `noexec`.
        let program = std::env::current_exe().unwrap();
        let folder = TempDir::with_prefix_in("preload-", program.parent().unwrap()).unwrap();
        compile(folder.path(), source, &["-shared", "-fPIC"]);
        Self(folder)
    }

    pub fn folder(&self) -> &Path {
        self.0.path()
    }

    /// The value for `LD_PRELOAD`.
    pub fn library(&self) -> PathBuf {
        self.folder().join("compiled")
    }
}

/// Compiles C source in a folder, and returns the path of the result.
pub(super) fn compile(folder: &Path, source: &str, flags: &[&str]) -> PathBuf {
    std::fs::write(folder.join("source.c"), source).unwrap();
    let status = Command::new("cc").args(flags).args(["-o", "compiled", "source.c"]).current_dir(folder).status();
    assert!(status.unwrap().success());
    folder.join("compiled")
}
