//! Checks a local host's storage: free space, write latency, row checksums and file ownership.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use super::finding::{Finding, bad, good};
use crate::clock::now;
use crate::topology_file::{SYSTEM_HOME, TopologyFile};
use gaggle_base::limits;
use gaggle_base::topology::HostSpec;
use gaggle_node::runtime::disk_bytes;
use gaggle_node::store::LmdbStore;

/// How many test writes are timed. The median is reported.
const WRITES: usize = 15;
/// Network and cluster file systems, by the type that `statfs` returns.
const NETWORK_FILE_SYSTEMS: [(u32, &str); 11] = [
    (0x6969, "NFS"),
    (0x517b, "SMB"),
    (0xff53_4d42, "SMB"),
    (0xfe53_4d42, "SMB"),
    (0x00c3_6400, "Ceph"),
    (0x0102_1997, "9P"),
    (0x5346_414f, "AFS"),
    (0x6b41_4653, "AFS"),
    (0x0bd0_0bd0, "Lustre"),
    (0x0116_1970, "GFS2"),
    (0x7461_636f, "OCFS2"),
];
/// The type of all FUSE file systems, such as sshfs, GlusterFS and folders that a virtual machine shares.
const FUSE: u32 = 0x6573_5546;

/// Checks the data folder of a host on this machine, and the disk that holds it.
pub(super) fn check(file: &TopologyFile, host: &HostSpec) -> Vec<Finding> {
    let folder = file.place(host.id).folder();
    let existing = folder.ancestors().find(|folder| folder.exists()).unwrap_or(&folder);
    let mut findings = Vec::from(check_disk(&existing.canonicalize().unwrap_or_else(|_| existing.to_owned())));
    findings.extend(rustix::fs::statfs(existing).ok().and_then(|found| check_file_system(existing, found.f_type)));
    findings.extend(LmdbStore::exists(&folder).then(|| check_rows(file, host)));
    let key = file.private_key(host.processes[0].id);
    let certs = file.certs();
    // Root may own `certs`, or may have copied the keys there.
    let is_not_roots = |path: &&PathBuf| fs::metadata(path).is_ok_and(|found| found.uid() != 0);
    let reference = [&certs, &key, &folder].into_iter().find(is_not_roots).unwrap_or(&certs);
    let reference = if file.is_of_package() { Path::new(SYSTEM_HOME) } else { reference };
    findings.extend(check_owner(reference, &key, &folder));
    findings
}

/// Warns of a network file system, on which LMDB's locks and memory map are not reliable.
fn check_file_system(folder: &Path, kind: impl Into<i128>) -> Option<Finding> {
    // The type is signed on some platforms.
    let kind = u32::try_from(kind.into() & i128::from(u32::MAX)).ok()?;
    let known = NETWORK_FILE_SYSTEMS.iter().find(|(magic, _)| *magic == kind);
    let what = known.map(|(_, name)| format!("a network file system ({name})"));
    let what = what.or_else(|| (kind == FUSE).then(|| "a FUSE file system, which may be remote".to_owned()))?;
    let hint = "LMDB can corrupt its store there; stop the host, and move `data` to a local disk";
    Some(bad("disk", format!("{} is on {what}", folder.display()), hint))
}

/// Reads every row in a child process, because a damaged page can crash its reader.
fn check_rows(file: &TopologyFile, host: &HostSpec) -> Finding {
    let failed = |reason: &str| bad("data", format!("{}: {reason}", host.id), "then run `gaggle doctor` again");
    let arguments = ["node", &host.processes[0].id.to_string(), "--verify", "--json", "--topology"];
    let child =
        std::env::current_exe().and_then(|program| Command::new(program).args(arguments).arg(&file.path).output());
    let ended = match child {
        Ok(ended) => ended,
        Err(error) => return failed(&format!("cannot start a process to read its store: {error}")),
    };
    let result: serde_json::Value = serde_json::from_slice(&ended.stdout).unwrap_or_default();
    match (result["rows"].as_u64(), result["problem"].as_str()) {
        (Some(count), _) => good("data", format!("all {count} rows of {} are intact", host.id)),
        (None, Some(problem)) => failed(problem),
        (None, None) => {
            let errors = String::from_utf8_lossy(&ended.stderr);
            failed(&format!("reading its store ended with {}, so it may be damaged. {}", ended.status, errors.trim()))
        }
    }
}

/// Finds files that the processes cannot use, as left by a command run as root. The owner of `reference` runs the processes.
fn check_owner(reference: &Path, key: &Path, folder: &Path) -> Option<Finding> {
    let owner = |path: &Path| fs::metadata(path).ok().map(|found| found.uid());
    let user = owner(reference)?;
    let inner = [folder.join("run"), folder.join("store")];
    let files = inner.iter().filter_map(|inner| fs::read_dir(inner).ok()).flatten().flatten().map(|file| file.path());
    let data = folder.parent().unwrap_or(folder);
    if !folder.exists() && owner(data).is_some_and(|owner| owner != user) {
        let message = format!("{} is missing, and another user owns its parent folder", folder.display());
        return Some(bad("data", message, format!("run `install -d -o {user} {}`", folder.display())));
    }
    let mut all = [key, folder].map(Path::to_owned).into_iter().chain(inner.iter().cloned()).chain(files);
    let other = all.find(|path| owner(path).is_some_and(|owner| owner != user))?;
    let message = format!("{} and {} have different owners", other.display(), reference.display());
    let tree = if other == key { key.parent().unwrap_or(key) } else { folder };
    Some(bad("data", message, format!("run `chown -R --reference={} {}`", reference.display(), tree.display())))
}

/// Checks free space and write latency.
fn check_disk(folder: &Path) -> [Finding; 2] {
    let check = "disk";
    let shown = folder.display();
    let space = match disk_bytes(folder) {
        Ok((free, size)) => {
            let message = format!("{} MiB free in {shown}", free >> 20);
            let is_low = free < limits::disk_low_bytes(size);
            if is_low { bad(check, message, "free some space (see `df -h`)") } else { good(check, message) }
        }
        Err(error) => bad(check, format!("{shown}: {error}"), "fix `data` in the topology file"),
    };
    let speed = match sync_time(folder) {
        Ok(took) => {
            let message = format!("a write to {shown} takes {:.1} ms", took.as_secs_f64() * 1e3);
            // A commit waits for two syncs.
            let is_slow = took * 2 > limits::COMMIT_SLOW;
            if is_slow { bad(check, message, "check the disk's load with `iostat -x 1`") } else { good(check, message) }
        }
        Err(error) => {
            let is = |kind| error.kind() == kind;
            let hint = if is(ErrorKind::StorageFull) {
                "free some space (see `df -h`) or inodes (see `df -i`)"
            } else if is(ErrorKind::PermissionDenied) {
                "run this command as the user that runs the processes"
            } else {
                "check `dmesg` for disk errors"
            };
            bad(check, format!("cannot write to {shown}: {error}"), hint)
        }
    };
    [space, speed]
}

/// The median time to write and sync one page.
fn sync_time(folder: &Path) -> std::io::Result<Duration> {
    let path = folder.join(format!("doctor-{}", std::process::id()));
    let measure = |mut file: File| {
        let write = |_| {
            let started = now();
            file.write_all(&[0; 4_096])?;
            file.sync_data()?;
            Ok(started.elapsed())
        };
        (0..WRITES).map(write).collect::<std::io::Result<Vec<_>>>()
    };
    let times = File::create_new(&path).and_then(measure);
    let _ = fs::remove_file(&path);
    let mut times = times?;
    times.sort_unstable();
    Ok(times[WRITES / 2])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_another_user_are_named() {
        let folder = tempfile::tempdir().unwrap();
        let key = folder.path().join("A1.key");
        let data = folder.path().join("a");
        fs::create_dir_all(data.join("run")).unwrap();
        fs::write(data.join("run/A1"), "").unwrap();
        fs::write(&key, "").unwrap();
        assert_eq!(check_owner(&key, &key, &data), None);
        // Only root can give files away.
        if std::os::unix::fs::chown(&key, Some(1), None).is_ok() {
            let found = check_owner(&key, &key, &data).unwrap();
            assert!(
                found.message.contains("have different owners") && found.hint.unwrap().starts_with("run `chown -R")
            );
        }
    }

    #[test]
    fn a_network_file_system_is_a_problem() {
        let message = |kind: i64| check_file_system(Path::new("/d"), kind).map(|finding| finding.message);
        assert_eq!(message(rustix::fs::NFS_SUPER_MAGIC).unwrap(), "/d is on a network file system (NFS)");
        assert!(message(0xff53_4d42_u32.cast_signed().into()).unwrap().ends_with("(SMB)"));
        assert_eq!(message(0xef53), None, "ext4");
    }

    #[test]
    fn a_disk_is_measured_and_left_as_it_was() {
        let folder = tempfile::tempdir().unwrap();
        let found = check_disk(folder.path());
        assert!(found.iter().all(|finding| finding.check == "disk") && found[1].message.starts_with("a write to"));
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
        let missing = check_disk(&folder.path().join("missing"));
        assert!(missing.iter().all(|finding| finding.hint.is_some()), "{missing:?}");
    }
}
