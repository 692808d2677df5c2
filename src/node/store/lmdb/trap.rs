//! Catches the crashes that damaged pages cause inside LMDB.
//!
//! LMDB trusts its memory map. A truncated file or an unreadable sector raises SIGBUS, and a page of garbage SIGSEGV or
//! an assertion. The thread cannot continue, so the handler parks it and wakes another one, which runs ordinary code to
//! end or replace the process. A crash outside the store, a panic, a failed allocation and a signal from `kill` keep
//! their usual effect.

#![expect(unsafe_code, reason = "no safe wrapper handles the signals of faults")]

use std::cell::Cell;
use std::ffi::{c_int, c_void};
use std::io::{self, PipeWriter, Read as _};
use std::marker::PhantomData;
use std::sync::{Mutex, OnceLock, PoisonError};

const SIGNALS: [(c_int, &str); 4] =
    [(libc::SIGBUS, "SIGBUS"), (libc::SIGSEGV, "SIGSEGV"), (libc::SIGABRT, "SIGABRT"), (libc::SIGFPE, "SIGFPE")];

thread_local! {
    /// The number of this thread's [`InStore`] guards. It needs no initialisation, so a signal handler may read it.
    static DEPTH: Cell<u32> = const { Cell::new(0) };
}

/// Wakes the waiting thread with the index of a signal.
static WAKER: OnceLock<PipeWriter> = OnceLock::new();

/// What the waiting thread does. The handler never takes this lock.
static REACTION: Mutex<Option<Reaction>> = Mutex::new(None);

type Reaction = Box<dyn FnOnce(&str) + Send>;

/// Marks a thread as using the memory map, until it is dropped. It cannot move to another thread.
pub(super) struct InStore(PhantomData<*const ()>);

impl InStore {
    pub(super) fn enter() -> Self {
        DEPTH.set(DEPTH.get() + 1);
        Self(PhantomData)
    }
}

impl Drop for InStore {
    fn drop(&mut self) {
        DEPTH.set(DEPTH.get() - 1);
    }
}

/// Calls `react` with the name of the signal when a thread crashes in the store, and then exits with status 1. A later
/// call replaces `react`.
pub(crate) fn on_crash(react: impl FnOnce(&str) + Send + 'static) -> io::Result<()> {
    let reaction = || REACTION.lock().unwrap_or_else(PoisonError::into_inner);
    *reaction() = Some(Box::new(react));
    let (mut reader, writer) = io::pipe()?;
    if WAKER.set(writer).is_err() {
        return Ok(());
    }
    std::thread::Builder::new().name("crash".into()).spawn(move || {
        let mut index = [0];
        if reader.read_exact(&mut index).is_ok()
            && let Some(react) = reaction().take()
        {
            react(SIGNALS[usize::from(index[0])].1);
            std::process::exit(1);
        }
    })?;
    for (signal, _) in SIGNALS {
        // SAFETY: Zeros are a valid `sigaction` with an empty mask, and `handle` has the signature that SA_SIGINFO requires.
        let result = unsafe {
            let mut action: libc::sigaction = std::mem::zeroed();
            action.sa_sigaction = handle as *const () as usize;
            // Without SA_ONSTACK, a stack overflow cannot run the handler, and so is not mistaken for damage.
            action.sa_flags = libc::SA_SIGINFO;
            libc::sigaction(signal, &raw const action, std::ptr::null_mut())
        };
        if result != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

extern "C" fn handle(signal: c_int, info: *mut libc::siginfo_t, _context: *mut c_void) {
    // SAFETY: The kernel passes a valid pointer to a handler with SA_SIGINFO.
    let code = unsafe { (*info).si_code };
    // Faults have positive codes. `abort` signals its own thread, also after an allocation has failed and set `errno`.
    let is_assertion = code == libc::SI_TKILL && io::Error::last_os_error().raw_os_error() != Some(libc::ENOMEM);
    let is_damage = (code > 0 || is_assertion) && DEPTH.get() > 0 && !std::thread::panicking();
    let index = (0_u8..).zip(SIGNALS).find(|(_, (known, _))| *known == signal);
    if let Some((waker, (index, _))) = WAKER.get().zip(index).filter(|_| is_damage)
        && rustix::io::write(waker, &[index]).is_ok()
    {
        loop {
            rustix::event::pause();
        }
    }
    // SAFETY: Both calls are async-signal-safe. The signal is delivered with its default action when this handler returns.
    unsafe {
        libc::signal(signal, libc::SIG_DFL);
        libc::raise(signal);
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt as _;
    use std::process::Command;

    use rustix::process::{DumpableBehavior, set_dumpable_behavior};

    use super::*;

    /// Runs itself in child processes, which crash in the way that this variable names.
    #[test]
    fn a_failed_allocation_is_not_damage() {
        const CRASH: &str = "GAGGLE_TEST_CRASH";
        if let Ok(kind) = std::env::var(CRASH) {
            set_dumpable_behavior(DumpableBehavior::NotDumpable).unwrap();
            on_crash(|_| ()).unwrap();
            let _in_store = InStore::enter();
            if kind == "allocation" {
                std::hint::black_box(Vec::<u8>::with_capacity(1 << 60));
            }
            std::process::abort();
        }
        let crash = |kind| {
            let mut child = Command::new(std::env::current_exe().unwrap());
            child.arg("a_failed_allocation_is_not_damage").env(CRASH, kind).env("RUST_BACKTRACE", "0");
            child.output().unwrap().status
        };
        assert_eq!(crash("assertion").code(), Some(1));
        assert_eq!(crash("allocation").signal(), Some(libc::SIGABRT));
    }
}
