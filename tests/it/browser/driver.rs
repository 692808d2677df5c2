//! Runs chromedriver.

use std::io::{BufRead, BufReader};
use std::num::NonZero;
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;

use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::skip;
use tokio::runtime::Builder;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::block_in_place;

/// One browser test per core. Unlike the other tests they keep a core busy, and a starved page times its requests out.
static CORES: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(std::thread::available_parallelism().map_or(1, NonZero::get)));

/// The command line of each browser.
pub(super) const BROWSER_ARGUMENTS: &[&str] = &[
    "--headless=new",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--window-size=1280,800",
    // A moving element could escape a click.
    "--force-prefers-reduced-motion",
    // Without a pipe, a browser whose test fails to close it outlives its driver.
    "--remote-debugging-pipe",
    // The rest saves CPU time: fewer processes, no background services, and no WebUI in the browser's own window.
    "--in-process-gpu",
    "--enable-features=NetworkServiceInProcess2",
    "--disable-field-trial-config",
    "--disable-extensions",
    "--disable-component-update",
    "--disable-component-extensions-with-background-pages",
    "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup,InitialWebUI,WebUIReloadButton,\
     PreloadTopChromeWebUI,SpareRendererForSitePerProcess",
];

/// A folder for browsers' profiles and shared memory. It is in RAM if there is room, which containers often lack.
fn browser_folder() -> tempfile::TempDir {
    const RAM: &str = "/dev/shm";
    let has_room = rustix::fs::statvfs(RAM).is_ok_and(|disk| disk.f_bavail * disk.f_frsize >= 4 << 30);
    has_room.then(|| tempfile::tempdir_in(RAM).ok()).flatten().unwrap_or_else(|| tempfile::tempdir().unwrap())
}

/// A running chromedriver. Dropping it ends it; each browser ends with its `Page`.
pub(super) struct Driver {
    child: Child,
    pub(super) address: String,
    /// For the files that browsers leave behind.
    _folder: tempfile::TempDir,
    _ports: Ports,
    _core: SemaphorePermit<'static>,
}

impl Driver {
    /// Waits for a free core. Returns `None` if chromedriver is not installed: then the test is skipped.
    pub(super) fn start() -> Option<Self> {
        // Not every test has a runtime.
        let core = block_in_place(|| Builder::new_current_thread().build().unwrap().block_on(CORES.acquire())).unwrap();
        let (mut command, folder) = (Command::new("chromedriver"), browser_folder());
        command.env("TMPDIR", folder.path());
        // With `--port=0` it picks a port that is free for IPv6, and exits if that port is taken for IPv4.
        let ports = Ports::reserve();
        command.arg(format!("--port={}", ports.get(1)));
        let Ok(mut child) = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn() else {
            skip("chromedriver is not installed");
            return None;
        };
        let (output, mut printed) = (BufReader::new(child.stdout.take().unwrap()), Vec::new());
        let address = format!("http://127.0.0.1:{}/session", ports.get(1));
        let driver = Self { child, address, _folder: folder, _ports: ports, _core: core };
        let mut lines = output.lines().map_while(Result::ok).inspect(|line| printed.push(line.clone()));
        assert!(lines.any(|line| line.contains("started successfully")), "chromedriver has ended: {printed:#?}");
        Some(driver)
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
