//! Runs the `gaggle` binary as users and scripts do.

use std::path::PathBuf;
use std::process::Stdio;
use std::sync::LazyLock;

use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

use super::cluster::Cluster;
use super::{PATIENCE, sandbox};

/// The path that starts the program under test in the [`sandbox`].
pub fn binary() -> &'static str {
    // Cargo builds it into the parent of the folder that holds the test programs.
    static PATH: LazyLock<PathBuf> = LazyLock::new(|| {
        sandbox::launcher(&std::env::current_exe().unwrap().parent().unwrap().with_file_name("gaggle"))
    });
    PATH.to_str().unwrap()
}

/// The exit status and output of a finished command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ended {
    pub status: Option<i32>,
    pub out: String,
    pub err: String,
}

impl Ended {
    /// Asserts that the command succeeded, and parses its output as one JSON value.
    pub fn json(&self) -> Value {
        assert_eq!(self.status, Some(0), "{self:?}");
        serde_json::from_str(&self.out).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }
}

/// Runs a command to its end.
pub async fn run(command: &mut Command, input: &str) -> Ended {
    run_with_bytes(command, input.as_bytes()).await
}

/// Runs a command to its end, with input in any encoding.
pub async fn run_with_bytes(command: &mut Command, input: &[u8]) -> Ended {
    command.kill_on_drop(true).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    // The write fails if the command has already exited with an error.
    let _ = child.stdin.take().unwrap().write_all(input).await;
    let output = timeout(PATIENCE, child.wait_with_output()).await.expect("a command that ends").unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Ended { status: output.status.code(), out: text(output.stdout), err: text(output.stderr) }
}

/// A running `gaggle chat --json`, with pipes instead of a terminal.
#[derive(Debug)]
pub struct Chat {
    child: Child,
    input: ChildStdin,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Chat {
    /// Starts a chat as the profile `name`, connected to `host`.
    pub fn start(cluster: &Cluster, name: &str, host: &str) -> Self {
        let mut command = cluster.command(&["chat", "--json", "--as", name, "--via", host]);
        command.kill_on_drop(true).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let input = child.stdin.take().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Self { child, input, lines }
    }

    /// Types a line.
    pub async fn say(&mut self, line: &str) {
        self.input.write_all(format!("{line}\n").as_bytes()).await.unwrap();
    }

    /// The next line that is shown.
    pub async fn line(&mut self) -> Value {
        let line = timeout(PATIENCE, self.lines.next_line()).await.expect("a post").unwrap().expect("a line");
        serde_json::from_str(&line).unwrap()
    }

    /// The next post that is shown, as `author: text`.
    pub async fn next(&mut self) -> String {
        let post = self.line().await;
        format!("{}: {}", post["author"].as_str().unwrap(), post["text"].as_str().unwrap())
    }

    /// The next `count` posts that are shown.
    pub async fn take(&mut self, count: usize) -> Vec<String> {
        let mut posts = Vec::new();
        while posts.len() < count {
            posts.push(self.next().await);
        }
        posts
    }

    /// Closes the input, and returns the remaining lines of output and the exit status.
    pub async fn end(mut self) -> (Vec<String>, Option<i32>) {
        drop(self.input);
        let mut rest = Vec::new();
        while let Some(line) = timeout(PATIENCE, self.lines.next_line()).await.expect("an end").unwrap() {
            rest.push(line);
        }
        (rest, self.child.wait().await.unwrap().code())
    }
}

/// Runs a command that must fail with this exit status, error code and part of its message.
pub async fn refused(cluster: &Cluster, arguments: &[&str], status: i32, code: &str, part: &str) {
    let ended = cluster.gaggle(&[arguments, &["--json"]].concat()).await;
    assert_eq!((ended.status, ended.out.as_str()), (Some(status), ""), "{arguments:?}: {ended:?}");
    let line = ended.err.lines().find(|line| line.contains(r#""error":"#));
    let error: Value = serde_json::from_str(line.unwrap_or_else(|| panic!("{arguments:?}: {ended:?}"))).unwrap();
    assert_eq!(error["error"], code, "{arguments:?}: {ended:?}");
    assert!(error["message"].as_str().unwrap().contains(part), "{arguments:?}: {ended:?}");

    let plain = cluster.gaggle(arguments).await;
    assert_eq!((plain.status, plain.out.as_str()), (Some(status), ""), "{arguments:?}: {plain:?}");
    assert!(plain.err.contains(part), "{arguments:?}: {plain:?}");
}
