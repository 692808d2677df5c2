//! Runs `ffmpeg`, which is optional. It inherits the limits of the child process.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::process::{Command, Stdio};

/// How a run ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Done,
    Failed,
    NotInstalled,
}

/// Processes a file in `folder`. The `arguments` are separated by spaces, and name the output.
pub(super) fn run(folder: &Path, demuxer: &str, input: &str, arguments: &str) -> io::Result<Outcome> {
    let mut command = Command::new("ffmpeg");
    // With a fixed demuxer and protocol, the file cannot be a playlist that names other files or URLs.
    command.args("-nostdin -y -v quiet -threads 2 -filter_threads 1 -protocol_whitelist file".split(' '));
    command.args(["-f", demuxer, "-i", input]).args(arguments.split_whitespace());
    match command.current_dir(folder).stdout(Stdio::null()).status() {
        Ok(status) => Ok(if status.success() { Outcome::Done } else { Outcome::Failed }),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Outcome::NotInstalled),
        Err(error) => Err(error),
    }
}
