//! Runs the commands of `docs/tutorial/mesh.md` and of the README's transcript, and compares their output with the page.

use std::process::Stdio;

use rustix::process::Signal;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};

use gaggle_testkit::processes::cluster::signal;
use gaggle_testkit::processes::terminal::Terminal;
use gaggle_testkit::processes::{Cluster, HOSTS, LOOK, PATIENCE, Ups, cli};

/// A Bash that kills its jobs when its input closes, however the test ends.
struct Shell(Child);

impl Shell {
    /// Starts in a folder that looks like a built repository, but has the cluster's ports.
    async fn start(cluster: &Cluster) -> Self {
        for (file, name) in [(cli::binary().into(), "target/debug/gaggle"), (cluster.topology(), "topology/lenss.toml")]
        {
            std::fs::create_dir_all(cluster.path(name).parent().unwrap()).unwrap();
            std::os::unix::fs::symlink(file, cluster.path(name)).unwrap();
        }
        let mut bash = Command::new("bash");
        bash.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("GAGGLE_TOPOLOGY", "topology/lenss.toml");
        bash.env("TMPDIR", cluster.path("")).current_dir(cluster.path(""));
        let mut shell = Self(bash.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap());
        shell.run("exec 2>&1; trap 'kill -9 $(jobs -p) 2>&-' EXIT").await.unwrap();
        shell
    }

    /// Returns the command's output, as an error if the command fails.
    async fn run(&mut self, command: &str) -> Result<Vec<String>, Vec<String>> {
        let script = format!("{{ {command}\n}} </dev/null; echo \"exit status $?\"\n");
        self.0.stdin.as_mut().unwrap().write_all(script.as_bytes()).await.unwrap();
        let mut lines = BufReader::new(self.0.stdout.as_mut().unwrap()).lines();
        let mut output = Vec::new();
        loop {
            let line = timeout(PATIENCE, lines.next_line()).await.expect(command).unwrap().unwrap();
            match line.strip_prefix("exit status ") {
                Some("0") => return Ok(output),
                Some(_) => return Err(output),
                None => output.push(line),
            }
        }
    }
}

/// Compares a line of the page with a real one. Words with digits are ids, times or sizes and may differ, except hosts.
fn is_alike(shown: &str, real: &str) -> bool {
    let varies = |word: &str| word.contains(char::is_numeric) && !HOSTS.iter().any(|host| word.contains(host));
    let mut real = real.split_whitespace();
    shown.split_whitespace().all(|word| real.next().is_some_and(|found| found == word || varies(word)))
        && real.next().is_none()
}

#[tokio::test]
async fn the_mesh_tutorial_prints_what_it_shows() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/tutorial/mesh.md")).unwrap();
    let steps: Vec<&str> = page.split("\n$ ").skip(1).map(|step| step.split("\n```").next().unwrap()).collect();
    assert!(steps.iter().any(|step| step.contains("gaggle node")), "{steps:?}");
    let cluster = Cluster::prepare(Ups::One);
    let mut shell = Shell::start(&cluster).await;
    for step in steps {
        let (command, shown) = step.split_once('\n').unwrap_or((step, ""));
        let deadline = Instant::now() + PATIENCE;
        let has_all = |real: &Vec<String>| shown.lines().all(|line| real.iter().any(|real| is_alike(line, real)));
        // The test types faster than a reader, so it repeats a command until the cluster has caught up.
        loop {
            let result = shell.run(command).await;
            if result.as_ref().is_ok_and(has_all) {
                break;
            }
            assert!(!shown.is_empty() && Instant::now() < deadline, "$ {step}\nbut got {result:#?}");
            sleep(4 * LOOK).await;
        }
    }
}

/// Starts a command line of the README, in which quotes may enclose the last argument.
fn start(cluster: &Cluster, command: &str) -> Terminal {
    let (words, quoted) = command.split_once('"').unwrap_or((command, ""));
    let last = quoted.strip_suffix('"');
    Terminal::start(cluster, &Vec::from_iter(words.split_whitespace().skip(1).chain(last)))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_transcript_of_the_readme_prints_what_it_shows() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/README.md")).unwrap();
    let transcript = page.split("```").find(|block| block.contains("gaggle> CHAT")).unwrap();
    let mut lines = transcript.lines().skip(1).filter(|line| *line != "...");
    let cluster = Cluster::start(Ups::One).await;
    let mut terminal = start(&cluster, lines.next().unwrap().strip_prefix("$ ").unwrap());
    for line in lines {
        let (line, remark) = line.split_once(" # ").map_or((line, ""), |(line, remark)| (line.trim_end(), remark));
        if let Some(command) = line.strip_prefix("$ ") {
            assert_eq!(terminal.status().await, Some(0), "before {line}");
            terminal = start(&cluster, command);
            continue;
        }
        if let Some(typed) = line.strip_prefix("gaggle> ") {
            terminal.shows_in_any_colour("gaggle> ").await;
            terminal.types(&format!("{typed}\r"));
            continue;
        }

        // A post in the chat follows its time and its id.
        let shown = line.rsplit("  ").next().unwrap();
        if let Some(command) = remark.strip_prefix("in another terminal: ") {
            assert_eq!(start(&cluster, command).status().await, Some(0), "{command}");
        }
        if remark.contains("kill -9") {
            signal(cluster.status().await.unwrap().process("W5").pid, Signal::KILL);
            terminal.types(&format!("{}\r", shown.strip_prefix("bob: ").unwrap()));
        }
        terminal.shows_in_any_colour(shown).await;
        if remark.contains("/quit") {
            terminal.types("/quit\r");
        }
    }
}
