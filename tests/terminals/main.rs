//! Five people chat on real terminals, by tmux, while processes and whole hosts are killed. Each must see everything
//! exactly once, and nothing else: no error, no notice.
//!
//! `cargo test` runs a short form. A developer says more:
//!
//! ```text
//! cargo test --release --test terminals -- --minutes 60
//! ```

#![expect(clippy::unwrap_used, reason = "test code: what fails here fails the test")]
#![expect(clippy::panic, reason = "test code: what fails here fails the test")]

mod people;
mod tmux;

use std::time::Duration;

use clap::Parser;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::{Instant, sleep, sleep_until};

use gaggle_testkit::processes::{Cluster, LOOK, PATIENCE, Status, Ups};
use people::{PEOPLE, People};
use tmux::Tmux;

/// Between two kills; in a short run, less.
const KILL_EVERY: Duration = Duration::from_secs(30);
const KILLS_MIN: u32 = 3;

#[expect(clippy::struct_excessive_bools, reason = "flags that cargo gives to every test program")]
#[derive(Debug, Parser)]
#[command(about = "Lets five people chat on real terminals while hosts are killed")]
struct Arguments {
    /// The name of a test, as cargo gives it to every test program
    filter: Option<String>,
    #[arg(long, default_value_t = 0.4)]
    minutes: f64,
    /// Draws the same texts and kills again
    #[arg(long, default_value_t = 1)]
    seed: u64,
    #[arg(long, hide = true)]
    exact: bool,
    #[arg(long, hide = true)]
    nocapture: bool,
    #[arg(long, hide = true)]
    list: bool,
    #[arg(long, hide = true)]
    ignored: bool,
}

/// Draws numbers below a limit.
struct Draw(ChaCha8Rng);

impl Draw {
    fn below(&mut self, limit: usize) -> usize {
        usize::try_from(self.0.next_u32()).unwrap() % limit
    }
}

fn main() {
    let arguments = Arguments::parse();
    if arguments.list {
        // cargo-nextest asks for the tests, and then for those that are ignored.
        if !arguments.ignored {
            println!("people: test");
        }
    } else if arguments.filter.is_some_and(|filter| !"people".contains(&filter)) {
        println!("0 tests");
    } else if std::process::Command::new("tmux").arg("-V").output().is_err() {
        println!("SKIPPED: tmux is not installed");
    } else {
        let length = Duration::from_secs_f64(arguments.minutes * 60.0);
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
        runtime.block_on(run(length, arguments.seed));
    }
}

async fn run(length: Duration, seed: u64) {
    let cluster = Cluster::start(Ups::One).await;
    for (name, _) in PEOPLE {
        cluster.gaggle(&["login", name, "--json"]).await.json();
    }
    for (name, _) in PEOPLE {
        for (other, _) in PEOPLE.iter().filter(|(other, _)| *other != name) {
            cluster.gaggle(&["join", other, "--as", name, "--json"]).await.json();
        }
    }
    let tmux = Tmux::start(&cluster);
    let mut people = People::start(&tmux, Draw(ChaCha8Rng::seed_from_u64(seed))).await;
    let start = Instant::now();
    let kills = kill_until(&cluster, start, length, Draw(ChaCha8Rng::seed_from_u64(seed + 1)));
    let ((), [processes, hosts]) = tokio::join!(people.talk_until(start + length), kills);
    people.drag().await;
    people.check().await;
    println!("{:>8} {:>6} {:>16} {:>12}", "MINUTES", "POSTS", "KILLED PROCESSES", "KILLED HOSTS");
    println!("{:>8.1} {:>6} {processes:>16} {hosts:>12}", length.as_secs_f64() / 60.0, people.waits.len());
    people.waits.sort_unstable();
    let percent = |percent: usize| people.waits[(people.waits.len() * percent).div_ceil(100) - 1].as_millis();
    println!(
        "Until the last of the five saw a post, in ms: P50 {}, P99 {}, worst {}",
        percent(50),
        percent(99),
        percent(100)
    );
    end(tmux).await;
}

/// Kills two processes, then all of a host, and so on. Counts both.
async fn kill_until(cluster: &Cluster, start: Instant, length: Duration, mut draw: Draw) -> [usize; 2] {
    let every = KILL_EVERY.min(length / (KILLS_MIN + 1));
    let mut processes = 0;
    let mut hosts = 0;
    for number in 1.. {
        let at = start + every * number;
        if at >= start + length {
            break;
        }
        sleep_until(at).await;
        let is_whole = |status: &Status| status.is_healthy() && status.processes().all(|process| process.up);
        let status = cluster.wait("healthy", is_whole).await;
        let host = &status.hosts[draw.below(status.hosts.len())];
        let busy: Vec<_> = host.processes.iter().filter(|process| !process.duties.is_empty()).collect();
        let killed = if number % 3 == 0 || busy.is_empty() {
            hosts += 1;
            println!("{:>5.0} s: killed {}", start.elapsed().as_secs_f64(), host.name);
            host.processes.iter().collect()
        } else {
            processes += 1;
            let process = busy[draw.below(busy.len())];
            println!(
                "{:>5.0} s: killed {}, which was {}",
                start.elapsed().as_secs_f64(),
                process.id,
                status.duties(&process.id)
            );
            vec![process]
        };
        // All are stopped first, so that none sees the others die.
        for signal in [Signal::STOP, Signal::KILL] {
            killed.iter().for_each(|process| kill_process(Pid::from_raw(process.pid).unwrap(), signal).unwrap());
        }
    }
    cluster.wait("healthy", Status::is_healthy).await;
    [processes, hosts]
}

/// Leaves CHAT in each way: by a command, by a signal, and with the terminal.
async fn end(tmux: Tmux<'_>) {
    let mut pids = Vec::new();
    for (name, _) in PEOPLE {
        pids.push(tmux.ask(name, "pane_pid").await);
    }
    tmux.say(PEOPLE[0].0, "/quit").await;
    kill_process(Pid::from_raw(pids[1].parse().unwrap()).unwrap(), Signal::TERM).unwrap();
    for (number, status) in ["0", "130"].iter().enumerate() {
        wait_for_end(&pids[number]).await;
        assert_eq!(tmux.exit_status(PEOPLE[number].0).await, *status);
    }
    // Some terminals are closed while CHAT is drawn for another width.
    for (name, _) in &PEOPLE[2..] {
        tmux.resize(name, 50).await;
    }
    drop(tmux);
    for pid in &pids {
        wait_for_end(pid).await;
    }
}

/// Waits until a process runs no more.
async fn wait_for_end(pid: &str) {
    let deadline = Instant::now() + PATIENCE;
    // It is empty when the process has ended and its parent does not know yet.
    while std::fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|words| !words.is_empty()) {
        assert!(Instant::now() < deadline, "chat goes on without a terminal, as process {pid}");
        sleep(LOOK).await;
    }
}
