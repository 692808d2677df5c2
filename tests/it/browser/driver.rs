//! Runs chromedriver.

use std::io::{BufRead, BufReader};
use std::num::NonZero;
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;

use gaggle_testkit::processes::skip;
use tokio::runtime::Builder;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::block_in_place;

/// One browser test per core. Unlike the other tests they keep a core busy, and a starved page times its requests out.
static CORES: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(std::thread::available_parallelism().map_or(1, NonZero::get)));

/// A running chromedriver. Dropping it ends it; each browser ends with its `Page`.
pub(super) struct Driver {
    child: Child,
    pub(super) address: String,
    /// For the files that browsers leave behind.
    _folder: tempfile::TempDir,
    _core: SemaphorePermit<'static>,
}

impl Driver {
    /// Waits for a free core. Returns `None` if chromedriver is not installed: then the test is skipped.
    pub(super) fn start() -> Option<Self> {
        // Not every test has a runtime.
        let core = block_in_place(|| Builder::new_current_thread().build().unwrap().block_on(CORES.acquire())).unwrap();
        let (mut command, folder) = (Command::new("chromedriver"), tempfile::tempdir().unwrap());
        command.env("TMPDIR", folder.path());
        let Ok(mut child) = command.arg("--port=0").stdout(Stdio::piped()).stderr(Stdio::null()).spawn() else {
            skip("chromedriver is not installed");
            return None;
        };
        let lines = BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok);
        let port = lines.filter_map(|line| {
            let (_, port) = line.split_once("started successfully on port ")?;
            port.trim_end_matches('.').parse::<u16>().ok()
        });
        let port = port.take(1).next().expect("a chromedriver that starts");
        Some(Self { child, address: format!("http://127.0.0.1:{port}/session"), _folder: folder, _core: core })
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
