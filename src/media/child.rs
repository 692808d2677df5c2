//! The child process that decodes one file. It limits itself before it reads a byte of the file.

use std::ffi::OsString;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::OnceLock;

use rustix::process::{Resource, Rlimit, Signal};
use serde::{Deserialize, Serialize};

use super::detect::{Container, detect};
use super::model::{INPUT, Limits, MediaError, Processed, Purpose};
use super::{mp3, picture, video};

/// The first argument of the child. It is not a command: only the same binary may rely on it.
pub(super) const ARGUMENT: &str = "--internal-process-media";
/// The memory that the child gets besides what the limits on its input call for.
const BASE_MEMORY_BYTES: u64 = 512 << 20;
/// A picture with 16-bit samples takes 8 bytes per pixel, and its 8-bit copy 4 more.
const MEMORY_BYTES_PER_PIXEL: u64 = 12;
/// The child yields the CPU to the processes that serve requests.
const NICENESS: i32 = 10;

/// A program that runs as the child when it is given [`ARGUMENT`].
static PROGRAM: OnceLock<PathBuf> = OnceLock::new();

/// The child's second argument.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Task {
    pub(super) purpose: Purpose,
    pub(super) limits: Limits,
    pub(super) cpu_seconds: u64,
}

/// The program to start as the child: this one, even if an upgrade has replaced its file. A program that only links the
/// library does not know [`ARGUMENT`], and needs `gaggle` on its path.
pub(super) fn program() -> PathBuf {
    PROGRAM.get().cloned().unwrap_or_else(|| "gaggle".into())
}

/// Names the `gaggle` binary that decodes files. Only the first call counts.
pub fn set_program(path: &str) {
    PROGRAM.get_or_init(|| path.into());
}

/// Runs as the child if the arguments say so. It processes the input in the current folder, and prints the result.
pub fn run_if_child(arguments: &[OsString]) -> Option<ExitCode> {
    set_program("/proc/self/exe");
    let [_, first, task] = arguments else { return None };
    let task: Task = serde_json::from_str(task.to_str().filter(|_| first == ARGUMENT)?).ok()?;
    let result = restrict(&task).map_err(MediaError::from).and_then(|()| process(&task, Path::new(".")));
    let printed = serde_json::to_vec(&result).is_ok_and(|json| std::io::stdout().write_all(&json).is_ok());
    Some(if printed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn restrict(Task { limits, cpu_seconds, .. }: &Task) -> std::io::Result<()> {
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
    rustix::thread::set_no_new_privs(true)?;
    // It fails if the process is nicer already.
    let _ = rustix::process::setpriority_process(None, NICENESS);
    // If memory runs out, the kernel should end one upload, and not the gateway. A sandbox may forbid this.
    let _ = fs::write("/proc/self/oom_score_adj", "1000");
    let file_bytes = limits.picture_bytes.max(limits.video_bytes);
    let memory = limits.picture_pixels.saturating_mul(MEMORY_BYTES_PER_PIXEL).saturating_add(file_bytes);
    for (resource, limit) in [
        (Resource::Data, memory.saturating_add(BASE_MEMORY_BYTES)),
        (Resource::Cpu, *cpu_seconds),
        // A decoded frame may be larger than the input.
        (Resource::Fsize, file_bytes.saturating_add(4 * video::VIDEO_PIXELS_MAX)),
        (Resource::Core, 0),
    ] {
        let limit = Some(limit.min(rustix::process::getrlimit(resource).current.unwrap_or(u64::MAX)));
        rustix::process::setrlimit(resource, Rlimit { current: limit, maximum: limit })?;
    }
    Ok(())
}

/// Processes the input in `folder`.
pub(super) fn process(Task { purpose, limits, .. }: &Task, folder: &Path) -> Result<Processed, MediaError> {
    let mut bytes = fs::read(folder.join(INPUT))?;
    let tag = mp3::tag_bytes(&bytes);
    if tag > 0 && matches!(detect(bytes.get(tag..).unwrap_or_default(), *purpose), Ok(Container::Foreign(_))) {
        bytes.drain(..tag);
        fs::write(folder.join(INPUT), &bytes)?;
    }

    match detect(&bytes, *purpose)? {
        Container::Picture(format) => picture::process(&bytes, format, *purpose, limits.picture_pixels, folder),
        container @ (Container::Mp4 | Container::WebM | Container::Mp3 | Container::Foreign(_)) => {
            video::process(bytes, container, limits, folder)
        }
    }
}
