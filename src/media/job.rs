//! One file on its way through processing: it is written to a temporary folder, and decoded there by a child process.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal};
use tempfile::TempDir;
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter};
use tokio::process::Command;

use super::child::{self, Task};
use super::detect::{Container, HEAD_BYTES, detect};
use super::model::{INPUT, Limits, MediaError, OUTPUT, PREVIEW, Processed, Purpose};

/// The CPU time for a picture, and for a video, which may have to be converted.
const PICTURE_CPU: Duration = Duration::from_secs(30);
const VIDEO_CPU: Duration = Duration::from_secs(300);
/// The child runs at a low priority, so it may take this many times its CPU time.
const WALL_FACTOR: u32 = 4;
const BUFFER_BYTES: usize = 256 << 10;
/// The most bytes of the child's result that are read.
const RESULT_BYTES_MAX: u64 = 16 << 10;

/// A file that is being received. Dropping the job removes its folder.
#[derive(Debug)]
pub struct Job {
    /// It precedes the folder, so that it is closed first: closing a file that is unlinked already would free it.
    input: BufWriter<File>,
    folder: Folder,
    head: Vec<u8>,
    bytes: u64,
    purpose: Purpose,
    limits: Limits,
}

/// The files that a job produced. Dropping it removes them.
#[derive(Debug)]
pub struct Finished {
    folder: Folder,
    pub processed: Processed,
}

impl Finished {
    pub fn output(&self) -> PathBuf {
        self.folder.0.join(OUTPUT)
    }

    pub fn preview(&self) -> PathBuf {
        self.folder.0.join(PREVIEW)
    }
}

impl Job {
    /// Starts a job in an empty folder.
    pub async fn new(folder: TempDir, purpose: Purpose, limits: Limits) -> Result<Self, MediaError> {
        let input = BufWriter::with_capacity(BUFFER_BYTES, File::create(folder.path().join(INPUT)).await?);
        Ok(Self { folder: Folder(folder.keep()), input, head: Vec::new(), bytes: 0, purpose, limits })
    }

    /// Appends to the file. Fails as soon as its type is known to be unsupported, or it exceeds the limit of its type.
    pub async fn write(&mut self, chunk: &[u8]) -> Result<(), MediaError> {
        self.head.extend(chunk.iter().take(HEAD_BYTES - self.head.len()));
        self.bytes += chunk.len() as u64;
        if self.head.len() == HEAD_BYTES {
            detect(&self.head, self.purpose)?.check_bytes(self.bytes, &self.limits)?;
        }
        Ok(self.input.write_all(chunk).await?)
    }

    /// Whether the file is a picture, which is processed quickly.
    pub fn is_picture(&self) -> bool {
        matches!(detect(&self.head, self.purpose), Ok(Container::Picture(_)))
    }

    /// Processes the file in a child process.
    pub async fn run(mut self) -> Result<Finished, MediaError> {
        detect(&self.head, self.purpose)?;
        self.input.flush().await?;
        let cpu = if self.is_picture() { PICTURE_CPU } else { VIDEO_CPU };
        let task = Task { purpose: self.purpose, limits: self.limits, cpu_seconds: cpu.as_secs() };
        let mut command = Command::new(child::program());
        command.arg(child::ARGUMENT).arg(serde_json::to_string(&task).map_err(std::io::Error::other)?);
        // The environment may hold secrets. The allocator's default reservation would count against the memory limit.
        command
            .env_clear()
            .envs(std::env::var_os("PATH").map(|path| ("PATH", path)))
            .env("MIMALLOC_ARENA_RESERVE", "32M");
        command.current_dir(&self.folder.0).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.process_group(0).kill_on_drop(true).spawn()?;
        let group = ProcessGroup(child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)));
        let mut stdout = child.stdout.take().ok_or(std::io::Error::from(ErrorKind::BrokenPipe))?.take(RESULT_BYTES_MAX);
        let mut json = Vec::new();
        let _ = tokio::time::timeout(cpu * WALL_FACTOR, stdout.read_to_end(&mut json)).await;
        // The child is not reaped yet, so its id cannot have been reused.
        drop(group);
        child.wait().await?;
        let processed = serde_json::from_slice(&json).unwrap_or_else(|_| {
            Err(MediaError::invalid(
                "The file is damaged, or takes too much time or memory to decode. Try a smaller one",
            ))
        })?;
        drop(self.input);
        Ok(Finished { folder: self.folder, processed })
    }
}

/// A temporary folder. It is removed in the background, because unlinking a video takes tens of milliseconds.
#[derive(Debug)]
struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let path = std::mem::take(&mut self.0);
        // Maintenance removes what a failure leaves behind.
        let remove = move || drop(std::fs::remove_dir_all(path));
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) => drop(runtime.spawn_blocking(remove)),
            Err(_) => remove(),
        }
    }
}

/// Kills the child and any `ffmpeg` that it started when it is dropped.
struct ProcessGroup(Option<Pid>);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            // It fails if all of them have exited.
            let _ = rustix::process::kill_process_group(group, Signal::KILL);
        }
    }
}
