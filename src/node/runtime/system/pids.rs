//! Pid files, and safe ways to check and signal the processes that they name.
//!
//! A pid alone does not identify a process, because the system reuses pids. So a pid file also has the start time, and
//! a signal goes through a pidfd that was opened before the start time was compared.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{DirBuilderExt, FileExt};
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

use gaggle_base::id::{HostId, ProcessId};

/// The content of the pid file of a process that was shut down.
const LEFT: &str = "left";
/// The kernel's identifier of the current boot.
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
/// The extension of the file beside a pid file that records the boot id.
const BOOT: &str = "boot";
/// Bytes of `/proc/PID/stat` that are read: up to field 22, after a command of at most 64 bytes.
const STAT_BYTES: usize = 1_024;
/// The kernel's flag `PF_EXITING`: the thread has begun to exit, and will never run its program again.
const EXITING: u32 = 0x4;

/// Identifies a process of the operating system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OsProcess {
    pub(crate) pid: u32,
    /// When it started, in ticks since boot.
    pub(crate) start: u64,
}

impl OsProcess {
    /// This process.
    pub(crate) fn current() -> io::Result<Self> {
        Self::with_pid(std::process::id())
    }

    /// The process that has this pid now: only safe for ourselves, and for a child that was not waited for.
    pub(crate) fn with_pid(pid: u32) -> io::Result<Self> {
        let stat = fs::read(format!("/proc/{pid}/stat"))?;
        let Stat { start, .. } = parse_stat(&stat).ok_or_else(|| io::Error::other("/proc/PID/stat is unreadable"))?;
        Ok(Self { pid, start })
    }
}

/// What a pid file says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PidFile {
    /// There is none, or it was written only in part, or before the machine crashed.
    Missing,
    /// The process that wrote it. It may have died since.
    Process(OsProcess),
    /// The process was shut down.
    Left,
}

/// The folder of a host's pid files.
pub(crate) fn pid_folder(data: &Path, host: HostId) -> PathBuf {
    data.join(host.to_string()).join("run")
}

/// The file by which a host's processes take turns to restart.
pub(crate) fn turn_path(data: &Path, host: HostId) -> PathBuf {
    pid_folder(data, host).join("turn")
}

/// The pid file of a process.
pub(crate) fn pid_path(data: &Path, host: HostId, id: ProcessId) -> PathBuf {
    pid_folder(data, host).join(id.to_string())
}

/// Reads a pid file.
pub(crate) fn read_pid_file(path: &Path) -> io::Result<PidFile> {
    let text = match fs::read_to_string(path) {
        Ok(text) => text,
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidData) => {
            return Ok(PidFile::Missing);
        }
        Err(error) => return Err(error),
    };
    let text = text.trim();
    if text == LEFT {
        return Ok(PidFile::Left);
    }
    let process = text.split_once(' ').and_then(|(pid, start)| {
        let (Ok(pid), Ok(start)) = (pid.parse(), start.parse()) else { return None };
        Some(OsProcess { pid, start })
    });
    Ok(process.filter(|_| !is_of_earlier_boot(path, text)).map_or(PidFile::Missing, PidFile::Process))
}

/// Whether a pid file was written before the current boot. Small machines boot so predictably that another process may
/// have the same pid and start time. The `.boot` file holds the pid file's text, and the boot id on a second line.
fn is_of_earlier_boot(path: &Path, text: &str) -> bool {
    let (Ok(noted), Ok(now)) = (fs::read_to_string(path.with_extension(BOOT)), fs::read_to_string(BOOT_ID)) else {
        return false;
    };
    noted.split_once('\n').is_some_and(|(process, boot)| process == text && boot.len() == now.len() && boot != now)
}

/// Writes a process into its pid file.
pub(crate) fn write_pid_file(path: &Path, process: OsProcess) -> io::Result<()> {
    let text = format!("{} {}\n", process.pid, process.start);
    // If this fails, as on a full disk, readers trust the pid file without checking the boot.
    let _ = fs::read_to_string(BOOT_ID).and_then(|boot| fs::write(path.with_extension(BOOT), text.clone() + &boot));
    replace(path, &text)
}

/// Writes the pid file of this process, and its folder.
pub(crate) fn write_own(path: &Path) -> io::Result<OsProcess> {
    let me = OsProcess::current()?;
    // The folder is private, because any user who can open its files can hold their locks.
    path.parent().map_or(Ok(()), |folder| DirBuilder::new().recursive(true).mode(0o700).create(folder))?;
    write_pid_file(path, me).map(|()| me)
}

/// Rewrites this process's pid file if it was removed. A sibling that starts later would otherwise consider it dead.
pub(crate) fn write_again_if_gone(path: &Path) -> io::Result<()> {
    if path.try_exists()? { Ok(()) } else { write_own(path).map(drop) }
}

/// Records in the pid file that the process was shut down deliberately and did not crash.
pub(crate) fn write_left(path: &Path) -> io::Result<()> {
    replace(path, &format!("{LEFT}\n"))
}

fn replace(path: &Path, text: &str) -> io::Result<()> {
    // No sync is needed, because all pids are meaningless after the machine crashes.
    let new = path.with_extension("new");
    let replaced = fs::write(&new, text).and_then(|()| fs::rename(&new, path));
    let is_full = |error: &io::Error| matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded);
    if replaced.as_ref().is_err_and(is_full) {
        // A full disk must not keep a process from starting: write over the old file, which has its block.
        let _ = fs::remove_file(&new);
        return overwrite(path, text);
    }
    replaced
}

/// Replaces the content of a file without allocating disk space. A concurrent reader may see a mixture, which names no
/// living process, and reads again soon.
fn overwrite(path: &Path, text: &str) -> io::Result<()> {
    let file = File::options().write(true).open(path)?;
    file.write_all_at(text.as_bytes(), 0)?;
    file.set_len(text.len() as u64)
}

/// Fields 3, 9 and 22 of `/proc/PID/stat`. The first two describe the main thread.
#[derive(Debug, PartialEq, Eq)]
struct Stat {
    state: u8,
    flags: u32,
    start: u64,
}

/// The command in field 2 may contain spaces and parentheses.
fn parse_stat(stat: &[u8]) -> Option<Stat> {
    let end = stat.iter().rposition(|byte| *byte == b')')?;
    let rest = std::str::from_utf8(&stat[end + 1..]).ok()?;
    let mut fields = rest.split_ascii_whitespace();
    let state = *fields.next()?.as_bytes().first()?;
    let flags = fields.nth(5)?.parse().ok()?;
    let start = fields.nth(12)?.parse().ok()?;
    Some(Stat { state, flags, start })
}

/// The state of a process, as `/proc` shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProcessState {
    /// It runs or sleeps.
    Running,
    /// SIGSTOP, or a debugger.
    Stopped,
    /// It runs no more, but the kernel has yet to free its memory, its ports and its locks.
    Exiting,
    /// It has ended, even if its parent has not reaped it yet.
    Gone,
}

/// A pidfd of a living process. A signal reaches this process or none.
#[derive(Debug)]
pub(crate) struct ProcessHandle {
    process: OsProcess,
    pidfd: OwnedFd,
    stat: File,
}

impl ProcessHandle {
    /// Opens a process, or returns `None` if it has ended. An error says nothing about whether it lives.
    pub(crate) fn open(process: OsProcess) -> io::Result<Option<Self>> {
        let Some(pid) = i32::try_from(process.pid).ok().and_then(Pid::from_raw) else { return Ok(None) };
        let pidfd = match pidfd_open(pid, PidfdFlags::empty()) {
            // No process has this pid, although a thread may.
            Err(Errno::SRCH | Errno::INVAL | Errno::NOENT) => return Ok(None),
            opened => opened?,
        };
        let stat = match File::open(format!("/proc/{}/stat", process.pid)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        let handle = Self { process, pidfd, stat };
        Ok((handle.state() != ProcessState::Gone).then_some(handle))
    }

    /// Which process it is.
    pub(crate) fn process(&self) -> OsProcess {
        self.process
    }

    /// Its state now: one short read of a file that stays open.
    pub(crate) fn state(&self) -> ProcessState {
        let mut bytes = [0; STAT_BYTES];
        let count = match self.stat.read_at(&mut bytes, 0) {
            Ok(count) => count,
            Err(error) if error.raw_os_error() == Some(Errno::SRCH.raw_os_error()) => return ProcessState::Gone,
            // An error such as a lack of memory does not mean that it is dead. The pidfd reports a death anyway.
            Err(_) => return ProcessState::Running,
        };
        match parse_stat(&bytes[..count]) {
            Some(Stat { start, .. }) if start != self.process.start => ProcessState::Gone,
            Some(Stat { state: b'T' | b't', .. }) => ProcessState::Stopped,
            Some(Stat { state: b'Z' | b'X' | b'x', .. }) | None => ProcessState::Gone,
            Some(Stat { flags, .. }) if flags & EXITING != 0 => ProcessState::Exiting,
            Some(_) => ProcessState::Running,
        }
    }

    /// Sends it a signal.
    pub(crate) fn signal(&self, signal: Signal) -> io::Result<()> {
        pidfd_send_signal(&self.pidfd, signal).map_err(Into::into)
    }

    /// A second pidfd, which becomes readable when the process ends.
    pub(crate) fn clone_pidfd(&self) -> io::Result<OwnedFd> {
        self.pidfd.try_clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_with_parentheses_does_not_shift_the_fields() {
        let stat = b"7 (a) b (c)) T 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 4242 20";
        assert_eq!(parse_stat(stat), Some(Stat { state: b'T', flags: 6, start: 4242 }));
        assert_eq!(parse_stat(b"7 (a"), None);
    }

    #[test]
    fn a_pid_file_names_a_process_or_says_that_it_left() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("W5");
        let read = || read_pid_file(&path).unwrap();
        assert_eq!(read(), PidFile::Missing);
        let me = OsProcess::current().unwrap();
        write_pid_file(&path, me).unwrap();
        assert_eq!(read(), PidFile::Process(me));
        assert_eq!(ProcessHandle::open(me).unwrap().unwrap().state(), ProcessState::Running);
        let other = OsProcess { start: me.start + 1, ..me };
        assert!(ProcessHandle::open(other).unwrap().is_none(), "another process with the same pid");
        let booted = |pid| fs::write(path.with_extension(BOOT), format!("{pid} {}\n{:036}\n", me.start, 0)).unwrap();
        booted(me.pid + 1);
        assert_eq!(read(), PidFile::Process(me), "of another process");
        booted(me.pid);
        assert_eq!(read(), PidFile::Missing, "the power has failed");
        write_pid_file(&path, me).unwrap();
        write_left(&path).unwrap();
        assert_eq!(read(), PidFile::Left);
        overwrite(&path, &format!("{} {}\n", me.pid, me.start)).unwrap();
        assert_eq!(read(), PidFile::Process(me), "as on a full disk");
        overwrite(&path, "left\n").unwrap();
        assert_eq!(read(), PidFile::Left);
        fs::write(&path, "12").unwrap();
        assert_eq!(read(), PidFile::Missing);
        fs::remove_file(&path).unwrap();
        fs::create_dir(&path).unwrap();
        assert!(read_pid_file(&path).is_err());
    }
}
