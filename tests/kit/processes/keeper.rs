//! Runs `gaggle up` or one `gaggle node` under a shell that kills it when the test program ends for any reason.
//!
//! The shell waits at the other end of a pipe that this program holds: when the pipe is closed, by us or by the kernel,
//! it kills `up`, which takes its children along. (A parent-death signal would need unsafe code here.)

use std::cell::RefCell;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use super::descendants::Descendants;

/// `$!` is `up`. Its standard output is not the shell's, so that its end is seen there.
const SCRIPT: &str = r#"trap '' INT TERM HUP
"$@" & echo $!; exec >&-
read -r _; kill -9 $! 2>&-; wait $!"#;

/// A running `gaggle up`, or `gaggle node`. Dropping it kills it and every process below it, and waits for them.
#[derive(Debug)]
pub struct Up {
    keeper: Child,
    pid: Pid,
    descendants: RefCell<Descendants>,
    lines: Receiver<String>,
    log: PathBuf,
}

impl Up {
    /// Starts it, as the last arguments of `wrapper`, which must become it; standard error goes to `log`.
    pub fn start(wrapper: &[String], topology: &Path, hosts: &[&str], log: PathBuf) -> Self {
        let mut words: Vec<&str> = wrapper.iter().map(String::as_str).collect();
        words.extend([super::cli::binary(), "up", "--json"]);
        words.extend(hosts.iter().flat_map(|host| ["--host", host]));
        Self::keep(&words, topology, log)
    }

    /// Starts one process of the topology, as these words say before its name.
    pub fn node(program: &[String], topology: &Path, id: &str, log: PathBuf) -> Self {
        let words: Vec<&str> = program.iter().map(String::as_str).chain(["node", id]).collect();
        Self::keep(&words, topology, log)
    }

    /// Starts `gaggle up` with no topology file, in this home folder.
    pub fn unconfigured(home: &Path, log: PathBuf) -> Self {
        let mut command = Command::new("sh");
        command.args(["-c", SCRIPT, "sh", super::cli::binary(), "up", "--json"]).current_dir(home);
        Self::spawn(command, home, log)
    }

    /// Starts another server, which also ends with the test.
    pub fn other(words: &[&str], folder: &Path) -> Self {
        let mut command = Command::new("sh");
        command.args(["-c", SCRIPT, "sh"]).args(words).current_dir(folder);
        Self::spawn(command, folder, folder.join("errors.log"))
    }

    fn keep(words: &[&str], topology: &Path, log: PathBuf) -> Self {
        let mut command = Command::new("sh");
        command.args(["-c", SCRIPT, "sh"]).args(words).arg("--topology").arg(topology);
        Self::spawn(command, &topology.with_file_name("nobody"), log)
    }

    fn spawn(mut command: Command, home: &Path, log: PathBuf) -> Self {
        let errors = File::options().create(true).append(true).open(&log).unwrap();
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(errors);
        command.env_remove("GAGGLE_TOPOLOGY").env("GAGGLE_HOME", home);
        let mut keeper = command.spawn().unwrap();
        let mut out = BufReader::new(keeper.stdout.take().unwrap());
        let mut pid = String::new();
        out.read_line(&mut pid).unwrap();
        let pid = Pid::from_raw(pid.trim().parse().unwrap()).unwrap();
        let (sender, lines) = channel();
        std::thread::Builder::new()
            .name("up".into())
            .spawn(move || {
                for line in out.lines().map_while(Result::ok) {
                    if sender.send(line).is_err() {
                        return;
                    }
                }
            })
            .unwrap();
        Self { keeper, pid, descendants: RefCell::default(), lines, log }
    }

    /// Waits for the line `ready`.
    pub fn wait_ready(&self, patience: Duration) {
        match self.lines.recv_timeout(patience) {
            Ok(line) => assert!(line.contains(r#""ready":true"#), "{line}"),
            Err(RecvTimeoutError::Timeout) => panic!("up did not get ready in {patience:?}\n{}", self.log_tail()),
            Err(RecvTimeoutError::Disconnected) => panic!("up ended\n{}", self.log_tail()),
        }
    }

    /// The next line of its standard output.
    pub fn line(&self, patience: Duration) -> String {
        self.lines.recv_timeout(patience).unwrap_or_else(|error| panic!("{error}\n{}", self.log_tail()))
    }

    /// The pid of `up`.
    pub fn pid(&self) -> i32 {
        self.pid.as_raw_nonzero().get()
    }

    /// Sends `up` a signal.
    pub fn signal(&self, signal: Signal) {
        self.note_descendants();
        kill_process(self.pid, signal).unwrap();
    }

    /// Waits until `up` and its children have ended by themselves, and returns its exit status.
    pub fn wait(mut self, patience: Duration) -> Option<i32> {
        self.note_descendants();
        loop {
            match self.lines.recv_timeout(patience) {
                Err(RecvTimeoutError::Disconnected) => break,
                Ok(line) if line.contains(r#""url":"#) => {}
                other => panic!("up did not end: {other:?}\n{}", self.log_tail()),
            }
        }
        let status = self.end();
        self.descendants.get_mut().wait();
        status
    }

    fn note_descendants(&self) {
        // After `end`, the shell's pid may belong to another process.
        if self.keeper.stdin.is_some() {
            self.descendants.borrow_mut().add_below(Pid::from_child(&self.keeper));
        }
    }

    fn end(&mut self) -> Option<i32> {
        drop(self.keeper.stdin.take());
        self.keeper.wait().unwrap().code()
    }

    /// The last lines that it and its processes logged.
    pub fn log_tail(&self) -> String {
        log_tail(&self.log)
    }
}

/// The last lines of a log.
pub fn log_tail(log: &Path) -> String {
    let log = std::fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(100)..].join("\n")
}

impl Drop for Up {
    fn drop(&mut self) {
        self.note_descendants();
        let status = self.end();
        self.descendants.get_mut().kill();
        self.descendants.get_mut().wait();
        // A failover or a restart hides such a death from most tests.
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        let was_killed = status == Some(128 + Signal::SYS.as_raw()) || log.contains("SIGSYS");
        assert!(!was_killed || std::thread::panicking(), "a forbidden system call\n{}", self.log_tail());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::processes::PATIENCE;

    #[test]
    fn no_child_holds_a_file_after_a_drop() {
        for earlier in [None, Some(Signal::KILL)] {
            let folder = tempfile::tempdir().unwrap();
            let up = Up::other(&["sh", "-c", "(sleep 60 & echo $! >pid; wait) & wait"], folder.path());
            let deadline = tokio::time::Instant::now() + PATIENCE;
            let pid = || std::fs::read_to_string(folder.path().join("pid")).unwrap_or_default();
            while pid().is_empty() && tokio::time::Instant::now() < deadline {
                std::thread::sleep(Duration::from_millis(5));
            }
            let file = PathBuf::from(format!("/proc/{}/fd/2", pid().trim()));
            assert!(file.exists());
            earlier.into_iter().for_each(|signal| up.signal(signal));
            drop(up);
            assert!(!file.exists());
        }
    }
}
