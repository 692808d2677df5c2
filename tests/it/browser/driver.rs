//! Runs chromedriver.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use gaggle_testkit::processes::skip;

/// A running chromedriver. Dropping it ends it; each browser ends with its `Page`.
pub(super) struct Driver {
    child: Child,
    pub(super) address: String,
    /// For the files that browsers leave behind.
    _folder: tempfile::TempDir,
}

impl Driver {
    /// None if it is not installed: then the test is skipped.
    pub(super) fn start() -> Option<Self> {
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
        Some(Self { child, address: format!("http://127.0.0.1:{port}/session"), _folder: folder })
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
