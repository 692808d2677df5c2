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

/// How the frames of a video store their colours.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Colours {
    /// 8-bit 4:2:0, which every device decodes; or unknown.
    Common,
    /// Another depth or subsampling.
    Uncommon,
    /// HLG or PQ, which looks faded without tone mapping.
    Hdr,
}

/// Asks `ffprobe`, which comes with `ffmpeg`, about the first video track. Many containers leave this to the coded frames.
pub(super) fn colours(folder: &Path, demuxer: &str, input: &str) -> Colours {
    let mut command = Command::new("ffprobe");
    command.args("-v quiet -threads 1 -protocol_whitelist file -select_streams V:0 -of default=nw=1".split(' '));
    command.args(["-show_entries", "stream=pix_fmt,color_transfer", "-f", demuxer, input]);
    let output = command.current_dir(folder).output().map(|output| output.stdout).unwrap_or_default();
    let output = String::from_utf8_lossy(&output);
    let value = |key: &str| output.lines().find_map(|line| line.strip_prefix(key));
    match (value("pix_fmt="), value("color_transfer=")) {
        (_, Some("arib-std-b67" | "smpte2084")) => Colours::Hdr,
        (None | Some("yuv420p" | "yuvj420p" | "unknown"), _) => Colours::Common,
        (Some(_), _) => Colours::Uncommon,
    }
}
