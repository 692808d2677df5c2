//! A private tmux server, whose terminals a test types into and reads.

use std::path::PathBuf;
use std::process::{Child, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::cli::{binary, run};
use gaggle_testkit::processes::{Cluster, LOOK, PATIENCE};

/// A script that kills the server when its input closes, which happens however this program exits.
const KEEPER: &str = r#"trap '' INT TERM HUP; read -r _; tmux -S "$0" kill-server 2>&-"#;
/// The rows of scrollback per terminal.
const HISTORY: &str = "200000";

/// The change of width in each step of a drag, in columns.
const DRAG_STEP: u16 = 5;

/// How much of a terminal is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    Recent,
    Whole,
}

/// The server. Dropping it closes all its terminals.
pub(crate) struct Tmux<'a> {
    cluster: &'a Cluster,
    keeper: Child,
}

impl<'a> Tmux<'a> {
    pub(crate) fn start(cluster: &'a Cluster) -> Self {
        let mut keeper = std::process::Command::new("sh");
        let keeper = keeper.args(["-c", KEEPER]).arg(socket(cluster)).stdin(Stdio::piped()).spawn().unwrap();
        Self { cluster, keeper }
    }

    /// Starts CHAT for a user, in a tmux session with the user's name. The terminal stays open after CHAT exits.
    pub(crate) async fn open(&self, name: &str, columns: u16) {
        let columns = columns.to_string();
        let settings = ["set", "-g", "history-limit", HISTORY, ";", "set", "-g", "remain-on-exit", "on", ";"];
        let session =
            ["new-session", "-d", "-s", name, "-x", &columns, "-y", "24", "--", binary(), "chat", "--as", name];
        self.tmux(&[&["start-server", ";"], &settings[..], &session].concat()).await;
    }

    /// Presses a key, given by its tmux name.
    pub(crate) async fn press(&self, name: &str, key: &str) {
        self.tmux(&["send-keys", "-t", name, key]).await;
    }

    /// Types a text, with Alt-Enter between its lines, and sends it.
    pub(crate) async fn say(&self, name: &str, text: &str) {
        self.write(name, text).await;
        self.press(name, "Enter").await;
    }

    pub(crate) async fn write(&self, name: &str, text: &str) {
        for (number, line) in text.lines().enumerate() {
            if number > 0 {
                self.press(name, "M-Enter").await;
            }
            self.tmux(&["send-keys", "-t", name, "-l", "--", line]).await;
        }
    }

    pub(crate) async fn resize(&self, name: &str, columns: u16) {
        self.tmux(&["resize-window", "-t", name, "-x", &columns.to_string()]).await;
    }

    /// Resizes a terminal in steps, like a user who drags its border, and waits until CHAT has redrawn at the new
    /// width.
    pub(crate) async fn drag(&self, name: &str, columns: u16) {
        let mut now: u16 = self.ask(name, "window_width").await.parse().unwrap();
        while now != columns {
            let step = now.abs_diff(columns).min(DRAG_STEP);
            now = if now < columns { now + step } else { now - step };
            self.resize(name, now).await;
        }
        // After the redraw, the status line spans the whole width.
        let is_drawn = |rows: String| {
            let last = rows.trim_end().lines().last().unwrap_or_default();
            last.starts_with("active: ") && last.chars().count() == usize::from(columns)
        };
        let deadline = Instant::now() + PATIENCE;
        while !is_drawn(self.tmux(&["capture-pane", "-p", "-t", name]).await) {
            assert!(Instant::now() < deadline, "not drawn:\n{}", self.rows(name, Reach::Recent).await);
            sleep(LOOK).await;
        }
    }

    /// Reads a tmux variable of a terminal, such as `pane_pid`.
    pub(crate) async fn ask(&self, name: &str, what: &str) -> String {
        self.tmux(&["display-message", "-p", "-t", name, &format!("#{{{what}}}")]).await.trim().to_owned()
    }

    /// The status with which the process of a terminal has ended.
    pub(crate) async fn exit_status(&self, name: &str) -> String {
        let server = Pid::from_raw(self.ask(name, "pid").await.parse().unwrap()).unwrap();
        let deadline = Instant::now() + PATIENCE;
        loop {
            // tmux sometimes misses a child's exit until it receives another SIGCHLD.
            kill_process(server, Signal::CHILD).unwrap();
            let status = self.ask(name, "pane_dead_status").await;
            if !status.is_empty() {
                return status;
            }
            assert!(Instant::now() < deadline, "no exit status of {name}:\n{}", self.rows(name, Reach::Recent).await);
            sleep(LOOK).await;
        }
    }

    /// The rows of a terminal.
    pub(crate) async fn rows(&self, name: &str, reach: Reach) -> String {
        let from = if reach == Reach::Whole { "-" } else { "-200" };
        self.tmux(&["capture-pane", "-p", "-J", "-S", from, "-t", name]).await
    }

    /// The lines above the live area, with wrapped rows joined and whitespace collapsed.
    pub(crate) async fn printed(&self, name: &str, reach: Reach) -> Vec<String> {
        let rows = self.rows(name, reach).await;
        let (printed, _) = rows.rsplit_once("\n>").unwrap_or_default();
        let mut lines: Vec<String> = Vec::new();
        for row in printed.lines() {
            let words = row.split_whitespace().collect::<Vec<_>>().join(" ");
            match lines.last_mut() {
                Some(line) if row.starts_with("    ") => *line = format!("{line} {words}"),
                _ => lines.push(words),
            }
        }
        lines
    }

    /// Waits until a terminal shows this.
    pub(crate) async fn wait(&self, name: &str, text: &str) {
        let deadline = Instant::now() + PATIENCE;
        while !self.rows(name, Reach::Recent).await.contains(text) {
            assert!(
                Instant::now() < deadline,
                "{name} does not see {text:?}:\n{}",
                self.rows(name, Reach::Recent).await
            );
            sleep(LOOK).await;
        }
    }

    async fn tmux(&self, words: &[&str]) -> String {
        let mut command = Command::new("tmux");
        command.args(["-u", "-f", "/dev/null", "-S"]).arg(socket(self.cluster)).args(words);
        for (name, value) in self.cluster.command(&[]).as_std().get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        let ended = run(command.env_remove("NO_COLOR"), "").await;
        assert_eq!(ended.status, Some(0), "tmux {words:?}: {ended:?}");
        ended.out
    }
}

impl Drop for Tmux<'_> {
    fn drop(&mut self) {
        drop(self.keeper.stdin.take());
        let _ = self.keeper.wait();
    }
}

fn socket(cluster: &Cluster) -> PathBuf {
    cluster.path("tmux")
}
