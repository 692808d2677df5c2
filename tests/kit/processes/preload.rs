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
        std::fs::write(folder.path().join("preload.c"), source).unwrap();
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-o", "preload.so", "preload.c"]).current_dir(folder.path());
        assert!(compiler.status().unwrap().success());
        Self(folder)
    }

    pub fn folder(&self) -> &Path {
        self.0.path()
    }

    /// The value for `LD_PRELOAD`.
    pub fn library(&self) -> PathBuf {
        self.folder().join("preload.so")
    }
}
