//! Wakes the siblings of a process as soon as it begins to die.
//!
//! A pidfd becomes readable only after the kernel has unmapped the process, which takes tens of milliseconds for the
//! primary of a large site. But the kernel releases a thread's robust mutexes before that. So each process holds one for
//! as long as it lives, its *lifeline*, and its siblings wait for it.
//!
//! A released lifeline proves nothing, because `exec` releases it too. It only makes a sibling look at `/proc` at once.
//! A process without a lifeline, such as one of an earlier release, is noticed through its pidfd.
//!
//! The mutex is in a file in memory, which siblings open through `/proc/PID/fd`. Unlike a file in the data folder, that
//! cannot outlive its process, be damaged, or wait for a disk.

#![expect(unsafe_code, reason = "robust mutexes and shared mappings have no safe wrapper")]

use std::fs::{self, File};
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::AsRawFd;
use std::path::Path;

use libc::pthread_mutex_t;
use rustix::fs::{MemfdFlags, SealFlags, fcntl_add_seals, fcntl_get_seals, memfd_create};

/// The file's name, and how `/proc` shows it.
const NAME: &str = "gaggle-lifeline";
const LINK: &str = "/memfd:gaggle-lifeline (deleted)";
/// A process creates its lifeline before most other files, so its descriptor is below this number.
const DESCRIPTORS_SEARCHED: u32 = 32;
const BYTES: usize = size_of::<pthread_mutex_t>();
/// The seals are added once the mutex is held. They also guarantee that the mapped page keeps existing.
const SEALS: SealFlags = SealFlags::SHRINK.union(SealFlags::GROW);

/// Creates this process's lifeline. The calling thread holds it until it ends, so that must be the main thread.
pub(crate) fn hold() -> io::Result<()> {
    let file = File::from(memfd_create(NAME, MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING)?);
    file.set_len(BYTES as u64)?;
    // The mapping is never removed, because the kernel follows this thread's list of mutexes into it.
    let mutex = std::mem::ManuallyDrop::new(Mapping::of(&file)?).0;

    let mut attributes = MaybeUninit::uninit();
    // SAFETY: The attributes are initialised before their use. The mapping has the size of a mutex and the alignment of
    // a page, and no sibling uses it before it is sealed.
    unsafe {
        check(libc::pthread_mutexattr_init(attributes.as_mut_ptr()))?;
        check(libc::pthread_mutexattr_setpshared(attributes.as_mut_ptr(), libc::PTHREAD_PROCESS_SHARED))?;
        check(libc::pthread_mutexattr_setrobust(attributes.as_mut_ptr(), libc::PTHREAD_MUTEX_ROBUST))?;
        check(libc::pthread_mutex_init(mutex, attributes.as_ptr()))?;
        check(libc::pthread_mutex_lock(mutex))?;
    }

    fcntl_add_seals(&file, SEALS)?;
    // Siblings find the file through this descriptor.
    std::mem::forget(file);
    Ok(())
}

/// Blocks until a process's lifeline is released. Fails at once if it has none.
pub(crate) fn wait_for_release(pid: u32) -> io::Result<()> {
    wait_on(&find(pid)?)
}

fn wait_on(file: &File) -> io::Result<()> {
    let mapping = Mapping::of(file)?;
    // SAFETY: The seals show that `hold` has initialised the mutex. It is unlocked before the mapping is dropped.
    unsafe {
        match libc::pthread_mutex_lock(mapping.0) {
            libc::EOWNERDEAD => _ = libc::pthread_mutex_consistent(mapping.0),
            code => check(code)?,
        }
        // The kernel wakes only one sibling. This wakes the next.
        check(libc::pthread_mutex_unlock(mapping.0))
    }
}

/// Opens the file of a process's lifeline.
fn find(pid: u32) -> io::Result<File> {
    let mut paths = (0..DESCRIPTORS_SEARCHED).map(|number| format!("/proc/{pid}/fd/{number}"));
    let path = paths.find(|path| fs::read_link(path).is_ok_and(|link| link == Path::new(LINK)));
    let file = File::options().read(true).write(true).open(path.ok_or(io::ErrorKind::NotFound)?)?;
    if !fcntl_get_seals(&file)?.contains(SEALS) {
        return Err(io::ErrorKind::NotFound.into());
    }
    Ok(file)
}

/// Converts the result of a pthread function.
fn check(code: libc::c_int) -> io::Result<()> {
    if code == 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(code)) }
}

/// A shared mapping of a lifeline's file.
struct Mapping(*mut pthread_mutex_t);

impl Mapping {
    fn of(file: &File) -> io::Result<Self> {
        let access = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: The kernel chooses the address, so the mapping replaces nothing.
        let address = unsafe { libc::mmap(std::ptr::null_mut(), BYTES, access, libc::MAP_SHARED, file.as_raw_fd(), 0) };
        if address == libc::MAP_FAILED { Err(io::Error::last_os_error()) } else { Ok(Self(address.cast())) }
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: This is the range that `of` has mapped, and no thread of this process holds its mutex.
        unsafe { libc::munmap(self.0.cast(), BYTES) };
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::os::unix::process::CommandExt;
    use std::process::{Child, Command, Stdio};
    use std::sync::mpsc::{Receiver, channel};
    use std::time::Duration;

    use rustix::process::Signal;

    use super::super::pids::{OsProcess, ProcessHandle, ProcessState};
    use super::*;

    const HOLDER: &str = "GAGGLE_TEST_HOLDER";
    const LONG: Duration = Duration::from_secs(20);

    /// The harness runs no test on the main thread, so the holder does its work before `main`.
    #[used]
    #[unsafe(link_section = ".init_array")]
    static BEFORE_MAIN: extern "C" fn() = act_as_holder;

    /// In a child, this holds a lifeline, and restarts in place after a line of input.
    extern "C" fn act_as_holder() {
        if std::env::var_os(HOLDER).is_some() {
            hold().unwrap();
            eprintln!("held");
            std::io::stdin().read_line(&mut String::new()).unwrap();
            panic!("{}", Command::new("cat").exec());
        }
    }

    fn start_holder() -> (Child, ProcessHandle) {
        let mut child = Command::new(std::env::current_exe().unwrap())
            .env(HOLDER, "1")
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        assert_eq!(BufReader::new(child.stderr.as_mut().unwrap()).lines().next().unwrap().unwrap(), "held");
        let handle = ProcessHandle::open(OsProcess::with_pid(child.id()).unwrap()).unwrap().unwrap();
        (child, handle)
    }

    /// Starts three siblings. Each sends the holder's state when it wakes.
    fn start_siblings(holder: &ProcessHandle) -> Receiver<ProcessState> {
        let (sender, states) = channel();
        for sender in vec![sender; 3] {
            let holder = ProcessHandle::open(holder.process()).unwrap().unwrap();
            let file = find(holder.process().pid).unwrap();
            let wait = move || {
                let state = wait_on(&file).map(|()| holder.state());
                // While it is open, the file looks like a lifeline of this process.
                drop(file);
                state.map(|state| sender.send(state))
            };
            std::thread::Builder::new().spawn(wait).unwrap();
        }
        states
    }

    #[test]
    fn only_a_killed_process_is_seen_as_dead_when_its_lifeline_is_released() {
        let (mut child, holder) = start_holder();
        let states = start_siblings(&holder);
        for signal in [Signal::STOP, Signal::CONT] {
            holder.signal(signal).unwrap();
            assert!(states.recv_timeout(Duration::from_millis(200)).is_err(), "released by {signal:?}");
        }
        holder.signal(Signal::KILL).unwrap();
        for _ in 0..3 {
            assert!(matches!(states.recv_timeout(LONG), Ok(ProcessState::Exiting | ProcessState::Gone)));
        }
        child.wait().unwrap();

        let (mut child, holder) = start_holder();
        let states = start_siblings(&holder);
        child.stdin.as_mut().unwrap().write_all(b"restart\n").unwrap();
        for _ in 0..3 {
            assert_eq!(states.recv_timeout(LONG), Ok(ProcessState::Running));
        }
        child.wait().unwrap();

        assert!(wait_for_release(std::process::id()).is_err(), "this process has no lifeline");
    }
}
