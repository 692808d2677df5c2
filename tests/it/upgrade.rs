//! A rolling upgrade: every process is replaced in turn by one of another version, while users post.
//!
//! `GAGGLE_IT_OLD` names the program of the last release (`tests/release/mixed` sets it). Without it, the old program is
//! this one, limited to that release's wire version. Apps post and read through the gateways, and halfway a primary is killed.

mod mixed;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rustix::process::Signal;
use serde_json::Value;
use tokio::task::{JoinHandle, block_in_place, spawn_blocking};
use tokio::time::sleep;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::data::released::{once_upgraded, read};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::cli::binary;
use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::load::Posting;
use gaggle_testkit::processes::{App, Cluster, HOSTS, History, LOOK, PATIENCE, Status, Ups, User};

const PEOPLE: usize = 8;

/// The version that every host must report within a few seconds of the upgrade.
const NEWEST: u16 = gaggle_engine::wire::VERSION;
const PROCESSES: [&str; 10] = ["M1", "M2", "M3", "M4", "W5", "W6", "W7", "W8", "W9", "W10"];
/// A command that needs the newest version.
const NEW_SETTING: [&str; 5] = ["config", "set", "alerts.after", "1h 30m", "--json"];

/// The command that runs the old program: a release, or this build limited to the oldest wire version.
fn old_program() -> Vec<String> {
    let arguments = ["env".into(), format!("GAGGLE_WIRE={}", gaggle_engine::wire::VERSION_OLDEST), binary().into()];
    std::env::var("GAGGLE_IT_OLD").map_or_else(|_| arguments.to_vec(), |old| vec![old])
}

/// While any process is old, the cluster rejects a setting that this process could not read.
async fn check_new_setting_is_rejected(cluster: &Cluster) {
    let ended = cluster.gaggle(&NEW_SETTING).await;
    assert!(ended.status != Some(0) && ended.err.contains(r#""error":"needs-upgrade""#), "{ended:?}");
}

/// An app that posts and reads its home timeline in turns. Any response but 200 fails the test. Like a load balancer, it
/// tries the next gateway when a connection fails.
struct AppLoad {
    app: App,
    posted: Arc<AtomicUsize>,
    stop: DropGuard,
    task: JoinHandle<()>,
}

/// Does and undoes what a new gateway must send to an old primary in steps.
fn boost_and_block(app: &App, status: &Value) {
    let other = app.get("/api/v1/accounts/lookup?acct=writer");
    for (path, action) in [("statuses", &status["id"], "reblog"), ("accounts", &other["id"], "block")]
        .map(|(kind, id, action)| (format!("/api/v1/{kind}/{}", text(id)), action))
    {
        app.call("POST", &format!("{path}/{action}"), "", &Value::Null);
        app.call("POST", &format!("{path}/un{action}"), "", &Value::Null);
    }
}

impl AppLoad {
    /// Registers an account at the gateway with this index, and starts posting there.
    fn start(cluster: &Cluster, gateway: usize) -> Self {
        let mut gateways = cluster.gateways().to_vec();
        gateways.rotate_left(gateway);
        let app = block_in_place(|| App::register(gateways, &format!("app-{gateway}")));
        let posted = Arc::new(AtomicUsize::new(0));
        let stop = CancellationToken::new();
        let poster = app.clone();
        let count = Arc::clone(&posted);
        let stopped = stop.clone();
        let task = spawn_blocking(move || {
            while !stopped.is_cancelled() {
                let status = poster.post(&format!("number {}", count.load(Ordering::Relaxed)));
                assert_eq!(poster.get("/api/v1/timelines/home?limit=1")[0]["id"], status["id"]);
                boost_and_block(&poster, &status);
                count.fetch_add(1, Ordering::Relaxed);
                std::thread::sleep(LOOK);
            }
        });
        Self { app, posted, stop: stop.drop_guard(), task }
    }

    async fn wait_for_posts(&self, more: usize) {
        let wanted = self.posted.load(Ordering::Relaxed) + more;
        while self.posted.load(Ordering::Relaxed) < wanted {
            assert!(!self.task.is_finished(), "{} got an error", self.app.name);
            sleep(LOOK).await;
        }
    }

    /// Stops posting, and checks that the account has every post exactly once, in order.
    async fn finish(self) {
        drop(self.stop);
        self.task.await.unwrap();
        let mut found = Vec::new();
        let mut before = String::new();
        loop {
            let page =
                block_in_place(|| self.app.get(&format!("/api/v1/accounts/{}/statuses?limit=40{before}", self.app.id)));
            let page = page.as_array().unwrap();
            let Some(last) = page.last() else { break };
            before = format!("&max_id={}", text(&last["id"]));
            found.extend(page.iter().map(|status| text(&status["content"])));
        }
        let posted = (0..self.posted.load(Ordering::Relaxed)).rev();
        assert_eq!(found, posted.map(|number| format!("<p>number {number}</p>")).collect::<Vec<_>>());
        println!("{}: {} posts and timelines over HTTP, no error", self.app.name, found.len());
    }
}

/// Replaces all processes one at a time. The test supervises them itself, without `gaggle up`.
async fn replace_all_in(order: impl Iterator<Item = &'static str>) {
    let cluster = Cluster::prepare(Ups::One);
    let node = |program: &[String], id| Up::node(program, &cluster.topology(), id, cluster.path(&format!("{id}.log")));
    let old = old_program();
    let mut nodes: BTreeMap<&str, Up> = PROCESSES.into_iter().map(|id| (id, node(&old, id))).collect();
    cluster.wait("healthy", |status| status.is_healthy()).await;
    let mut people = Vec::new();
    for number in 0..PEOPLE {
        people.push(User::login(&cluster, &format!("poster-{number}")).await);
    }
    read(&cluster, "login writer", &[]).await;
    read(&cluster, "post hello --ack all", &[]).await;
    let posting = Posting::start(people);
    let apps: Vec<AppLoad> = (0..3).map(|gateway| AppLoad::start(&cluster, gateway)).collect();
    let mut programs: BTreeMap<&str, Vec<String>> = PROCESSES.into_iter().map(|id| (id, old.clone())).collect();
    for (step, id) in order.enumerate() {
        posting.wait_for_posts(2 * PEOPLE).await;
        for app in &apps {
            app.wait_for_posts(2).await;
        }
        check_new_setting_is_rejected(&cluster).await;
        if step == PROCESSES.len() / 2 {
            for host in ["lenss3", "lenss4"] {
                let victim = kill_primary(&cluster, &mut nodes, host).await;
                nodes.insert(victim, node(&programs[victim], victim));
                cluster.wait("healthy after the kill", Status::is_healthy).await;
            }
        }
        let leaving = nodes.remove(id).unwrap();
        let pid = leaving.pid();
        leaving.signal(Signal::TERM);
        assert_eq!(block_in_place(|| leaving.wait(PATIENCE)), Some(0), "{id}");
        programs.insert(id, vec![binary().to_owned()]);
        nodes.insert(id, node(&programs[id], id));
        let replaced = |status: &Status| {
            let process = status.process(id);
            status.is_healthy() && process.up && process.pid != pid
        };
        cluster.wait(&format!("replaced: {id}"), replaced).await;
    }
    let all = |status: &Status| status.hosts.iter().all(|host| host.wire == Some(NEWEST));
    cluster.wait("every host speaks the newest version", all).await;
    posting.wait_for_posts(2 * PEOPLE).await;
    assert_eq!(read(&cluster, "timeline", &["text"]).await, serde_json::json!([["hello"]]));
    for app in apps {
        app.wait_for_posts(2).await;
        app.finish().await;
    }
    let (history, people) = posting.stop().await;
    check_own_timelines(&cluster, &history, &people).await;
    once_upgraded(&cluster, &NEW_SETTING[..4]).await;
    refuse_the_old(&cluster, nodes, &old).await;
}

/// Kills the primary of a host, and returns its id once another process serves.
async fn kill_primary(cluster: &Cluster, nodes: &mut BTreeMap<&str, Up>, host: &str) -> &'static str {
    let status = cluster.wait("healthy", Status::is_healthy).await;
    let serving = &status.host(host).serving;
    let victim = PROCESSES.into_iter().find(|id| serving.as_deref() == Some(id)).unwrap();
    let node = nodes.remove(victim).unwrap();
    node.signal(Signal::KILL);
    block_in_place(|| node.wait(PATIENCE));
    let has_successor = |status: &Status| status.host(host).serving.as_deref().is_some_and(|id| id != victim);
    cluster.wait("a successor", has_successor).await;
    victim
}

/// Checks that every host shows each user all of that user's own posts.
async fn check_own_timelines(cluster: &Cluster, history: &History, people: &[User]) {
    cluster.wait_converged(&history.vector()).await;
    for person in people {
        let own = History(history.0.iter().filter(|record| record.author == person.name).cloned().collect());
        for host in HOSTS {
            let shown = person.again_at(cluster, host).await.timeline().await;
            own.check(&shown).unwrap_or_else(|error| panic!("{host}: {error}"));
        }
    }
}

/// An older program no longer starts on a host that was upgraded.
async fn refuse_the_old(cluster: &Cluster, mut nodes: BTreeMap<&str, Up>, old: &[String]) {
    let leaving = nodes.remove("W6").unwrap();
    leaving.signal(Signal::TERM);
    assert_eq!(block_in_place(|| leaving.wait(PATIENCE)), Some(0));
    let (program, arguments) = old.split_first().unwrap();
    let mut trial = std::process::Command::new(program);
    trial.args(arguments).args(["node", "W6", "--check", "--topology"]).arg(cluster.topology());
    assert!(!trial.output().unwrap().status.success());
    let log = cluster.path("W6-old.log");
    let started = Up::node(old, &cluster.topology(), "W6", log.clone());
    assert_eq!(block_in_place(|| started.wait(PATIENCE)), Some(1));
    let log = std::fs::read_to_string(log).unwrap();
    // A release reports the disk format first, if the test wrote enough for packed rows.
    assert!(log.contains("start a newer program") || log.contains("has disk format 3"), "{log}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn every_process_is_replaced_masters_first_and_nobody_sees_an_error() {
    replace_all_in(PROCESSES.into_iter()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn every_process_is_replaced_masters_last_and_nobody_sees_an_error() {
    replace_all_in(PROCESSES.into_iter().rev()).await;
}
