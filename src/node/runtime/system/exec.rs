//! Runs this process's command line again, in a child or in its own place.

#![expect(unsafe_code, reason = "ignoring a signal has no safe wrapper")]

use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// This process's command line.
pub(crate) fn own_command(program: &Path) -> Command {
    let mut command = Command::new(program);
    command.args(std::env::args_os().skip(1));
    command
}

/// Replaces this process. Returns only if `exec` fails, and the process must then end.
///
/// `exec` removes the handler of SIGUSR1, so a request to restart would kill the successor until that has installed its
/// own. An ignored signal stays ignored, and a process that is starting needs no restart.
pub(crate) fn replace_with(command: &mut Command) -> io::Error {
    // SAFETY: The signal is valid, and ignoring it runs no code.
    unsafe { libc::signal(libc::SIGUSR1, libc::SIG_IGN) };
    command.exec()
}
