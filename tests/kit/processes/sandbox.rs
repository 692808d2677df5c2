//! Runs a program under the system call filter of the released systemd units, which kills it at a forbidden call.
//!
//! An upgrade only reloads the service, so each new binary starts under the filter of an older release.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::preload::compile;

const SOURCE: &str = include_str!("sandbox.c");
const ALLOWED: &str = include_str!("sandbox.txt");

/// An executable beside `program` that installs the filter and then becomes `program`. It is compiled on first use.
pub(super) fn launcher(program: &Path) -> PathBuf {
    let mut hasher = DefaultHasher::new();
    (SOURCE, ALLOWED, program).hash(&mut hasher);
    let launcher = program.with_file_name(format!("sandbox-{:x}", hasher.finish()));
    if launcher.exists() {
        return launcher;
    }
    // Each architecture has only some of the calls.
    let rule = |call| format!("#ifdef __NR_{call}\nALLOW(__NR_{call})\n#endif\n");
    let calls = ALLOWED.lines().filter(|line| !line.starts_with('#')).flat_map(str::split_whitespace);
    let path: String = program.as_os_str().as_bytes().iter().map(|byte| format!("{byte},")).collect();
    let folder = TempDir::new_in(program.parent().unwrap()).unwrap();
    std::fs::write(folder.path().join("allowed.h"), calls.map(rule).collect::<String>()).unwrap();
    // Another test program may do the same meanwhile, so the file appears whole.
    std::fs::rename(compile(folder.path(), SOURCE, &[&format!("-DPROGRAM={path}")]), &launcher).unwrap();
    launcher
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::Command;

    use super::*;

    #[test]
    fn only_a_forbidden_call_kills() {
        let source = "#include <sys/mman.h>\nint main(int count, char **_) { return count > 1 && mincore(0, 0, 0); }";
        let folder = TempDir::new_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap();
        let mut command = Command::new(launcher(&compile(folder.path(), source, &[])));
        assert!(command.current_dir(&folder).status().unwrap().success());
        assert_eq!(command.arg("mincore").status().unwrap().signal(), Some(rustix::process::Signal::SYS.as_raw()));
    }
}
