//! A host whose files are damaged repairs itself, and the history says so. No supervisor runs, except where stated.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::process::Stdio;

use rustix::process::Signal;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

use gaggle_testkit::processes::cli::{self, binary};
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::{Site, eventually};
use gaggle_testkit::processes::{Cluster, PATIENCE, Status, Ups, store};

/// The processes of the host that is damaged.
const A: [&str; 2] = ["A1", "A2"];

/// Two hosts with an account, and more posts than the journal holds.
async fn site() -> Site {
    let people = "[people]\nregistration = \"open\"\npublic = true";
    let mut site = Site::new(&[("A1", None), ("A2", None), ("B1", None)], people);
    site.start(&["A1", "A2", "B1"]).await;
    wait_healthy(&site).await;
    site.gaggle("A1", &["login", "ann", "--json"]).await.json();
    post(&site, &format!("needle\n{}", hay())).await;
    wait_healthy(&site).await;
    site
}

/// Posts that fill the journal, each too large for a page of the tree.
fn hay() -> String {
    format!("{}\n", "🪿".repeat(600)).repeat(30)
}

fn command(site: &Site, arguments: &[&str]) -> Command {
    let mut command = Command::new(binary());
    command.args(arguments).env("GAGGLE_TOPOLOGY", site.path("a/site.toml")).env("GAGGLE_HOME", site.path("nobody"));
    command
}

async fn post(site: &Site, lines: &str) {
    let ended = cli::run(&mut command(site, &["post", "--via", "a"]), lines).await;
    assert_eq!(ended.status, Some(0), "{ended:?}");
}

/// The texts of all posts at a process's host, oldest first.
async fn texts(site: &Site, id: &str) -> Vec<String> {
    let ended = site.gaggle(id, &["timeline", "--user", "ann", "-n", "100", "--json"]).await;
    assert_eq!(ended.status, Some(0), "{ended:?}");
    let text = |line| serde_json::from_str::<Value>(line).unwrap()["text"].as_str().map(str::to_owned);
    ended.out.lines().filter_map(text).collect()
}

async fn wait_healthy(site: &Site) {
    let is_well = |status: Status| status.is_healthy() && status.is_converged();
    site.wait("B1", "health", |status| serde_json::from_value(status.clone()).is_ok_and(is_well)).await;
}

async fn wait_event(site: &Site, part: &str) {
    eventually(part, async || {
        let ended = site.gaggle("A1", &["events"]).await;
        if ended.out.contains(part) { Ok(()) } else { Err((ended, fs::read_to_string(site.path("A1.log")))) }
    })
    .await;
}

fn path(site: &Site, name: &str) -> PathBuf {
    site.path("data/a/store").join(name)
}

fn file(site: &Site, name: &str) -> File {
    File::options().write(true).open(path(site, name)).unwrap()
}

/// Overwrites a file with noise after its first 8 kB.
fn overwrite(path: PathBuf) {
    let file = File::options().write(true).open(path).unwrap();
    let noise = (8_192..file.metadata().unwrap().len()).map(|at| (at * at).wrapping_mul(0x9e37_79b9_7f4a_7c15));
    file.write_all_at(&noise.map(|number| number.to_be_bytes()[0]).collect::<Vec<_>>(), 8_192).unwrap();
}

/// Flips a bit wherever a file has this text.
fn flip(site: &Site, name: &str, text: &[u8]) {
    flip_where(site, "a", name, text, |_| true);
}

/// The same at any host, where the bytes before the text are chosen.
fn flip_where(site: &Site, host: &str, name: &str, text: &[u8], is_chosen: impl Fn(&[u8]) -> bool) {
    let path = site.path(&format!("data/{host}/store/{name}"));
    let bytes = fs::read(&path).unwrap();
    let file = File::options().write(true).open(&path).unwrap();
    let places =
        Vec::from_iter((0..bytes.len()).filter(|at| bytes[*at..].starts_with(text) && is_chosen(&bytes[..*at])));
    assert!(!places.is_empty(), "{name} lacks the text");
    places.iter().for_each(|at| file.write_all_at(&[text[0] ^ 1], *at as u64).unwrap());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_hosts_with_different_damage_repair_each_other() {
    let mut site = site().await;
    post(&site, &format!("thimble\n{}", hay())).await;
    wait_healthy(&site).await;
    let expected = texts(&site, "B1").await;
    ["A1", "A2", "B1"].iter().for_each(|id| site.kill(id));
    flip_where(&site, "b", "data.mdb", b"needle", |_| true);
    flip(&site, "data.mdb", b"thimble");
    file(&site, "data.mdb").write_all_at(&[0; 8_192], 0).unwrap();
    site.start(&["A1", "A2", "B1"]).await;
    wait_event(&site, "a had set its damaged store aside: refilled it, and salvaged 1 entries").await;
    wait_event(&site, "b had set its damaged store aside").await;
    wait_healthy(&site).await;
    assert_eq!((texts(&site, "A1").await, texts(&site, "B1").await), (expected.clone(), expected));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_running_host_replaces_a_flipped_a_truncated_and_an_overwritten_store() {
    let site = site().await;
    let before = texts(&site, "B1").await;
    let accidents: [fn(&Site); 3] = [
        |site| flip(site, "data.mdb", b"needle"),
        |site| file(site, "data.mdb").set_len(8_192).unwrap(),
        |site| overwrite(path(site, "data.mdb")),
    ];
    for (number, accident) in (1..).zip(accidents) {
        accident(&site);
        wait_event(&site, &format!("salvaged 0 entries from damaged-{number}")).await;
        wait_healthy(&site).await;
        assert_eq!(texts(&site, "A1").await, before);
    }
    wait_event(&site, "raised SIGBUS").await;
    assert_eq!(site.path("data/a/damaged-2/data.mdb").metadata().unwrap().len(), 8_192, "the files are kept");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_damaged_host_waits_for_a_peer_and_salvages_what_only_it_had() {
    let mut site = site().await;
    site.kill("B1");
    site.gaggle("A1", &["post", "only a row", "--id", "kept", "--json"]).await.json();
    post(&site, &format!("in a page\nunreadable\n{}", hay())).await;
    post(&site, "in the journal\n").await;
    let mut expected = texts(&site, "A1").await;
    expected.retain(|text| text != "unreadable");
    A.iter().for_each(|id| site.kill(id));
    flip(&site, "data.mdb", b"unreadable");
    // Only the entries: in a row, the text follows the request id and a flag.
    flip_where(&site, "a", "data.mdb", b"only a row", |before| !before.ends_with(b"kept\x00\x0a"));
    file(&site, "data.mdb").write_all_at(&[0; 8_192], 0).unwrap();
    let damaged = fs::read(path(&site, "data.mdb")).unwrap();

    site.start(&A).await;
    wait_event(&site, "it stays in place, because no reachable host has an intact replica").await;
    assert!(fs::read(path(&site, "data.mdb")).unwrap() == damaged, "it did not start empty");

    site.start(&["B1"]).await;
    wait_event(&site, "salvaged 33 entries").await;
    wait_healthy(&site).await;
    assert_eq!((texts(&site, "A1").await, texts(&site, "B1").await), (expected.clone(), expected));
    assert!(fs::read(site.path("data/a/damaged-1/data.mdb")).unwrap() == damaged);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_damaged_journal_is_rewritten_from_memory_or_replaced_from_a_peer() {
    let mut site = site().await;
    // A sibling that cannot read the journal could have the whole store replaced first.
    site.kill("A2");
    // One of the two may empty the journal.
    post(&site, "first\n").await;
    post(&site, "first\n").await;
    flip(&site, "journal", b"first");
    wait_event(&site, "wrote its rows again from memory").await;
    site.start(&["A2"]).await;
    post(&site, "second\n").await;
    wait_healthy(&site).await;
    assert!(!site.path("data/a/damaged-1").exists());
    A.iter().for_each(|id| site.kill(id));
    flip(&site, "journal", b"second");
    site.start(&A).await;
    wait_event(&site, "salvaged 0 entries").await;
    wait_healthy(&site).await;
    assert_eq!(texts(&site, "A1").await.len(), 34);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn under_the_supervisor_a_host_that_starts_with_an_overwritten_store_is_refilled() {
    let mut cluster = Cluster::start(Ups::ForEachHost).await;
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    assert_eq!(cli::run(&mut cluster.command(&["post"]), &hay()).await.status, Some(0));
    let before = cluster.wait("converged", Status::is_converged).await.hosts[0].entries;
    cluster.kill_host("lenss3").await;
    cluster.wait("down", |status| !status.host("lenss3").up).await;
    overwrite(cluster.path("data/lenss3/store/data.mdb"));
    cluster.start_host("lenss3");
    let after = cluster.wait("repaired", |status| status.is_healthy() && status.is_converged()).await;
    assert!(after.host("lenss3").entries >= before && cluster.path("data/lenss3/damaged-1/data.mdb").exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_store_that_crashes_its_readers_gets_clear_errors_on_a_single_host() {
    let mut single = Single::prepare();
    single.start().await;
    assert!(single.gaggle(&["doctor"], b"").await.out.contains("rows of a are intact"));
    single.stop();
    File::options().write(true).open(single.path("data/a/store/data.mdb")).unwrap().set_len(8_192).unwrap();
    let doctor = single.gaggle(&["doctor"], b"").await;
    assert!(doctor.status == Some(8) && doctor.out.contains("a: reading data.mdb raised SIGBUS"), "{doctor:?}");
    let node = single.gaggle(&["node", "A1"], b"").await;
    assert!(node.status == Some(1) && node.err.contains("gaggle backup restore"), "{node:?}");
    assert!(!single.path("data/a/damaged-1").exists());
    let backup = single.gaggle(&["backup", "create", single.path("a.backup").to_str().unwrap()], b"").await;
    assert!(backup.status == Some(1) && backup.err.contains("back up another host"), "{backup:?}");
    fs::rename(single.path("data/a"), single.path("data/renamed")).unwrap();
    for command in [&["up"][..], &["node", "A1"]] {
        let ended = single.gaggle(command, b"").await;
        assert!(ended.status == Some(1) && ended.err.contains("raised SIGBUS"), "{ended:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn the_history_outlives_the_host_that_recorded_it() {
    let mut site = site().await;
    let mut follow = command(&site, &["events", "--follow", "--json"]);
    let mut follow = follow.stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let backup = site.path("a.backup");
    site.gaggle("A1", &["backup", "create", backup.to_str().unwrap(), "--host", "a", "--json"]).await.json();
    eventually("the event at the other host", async || {
        let mut files = fs::read_dir(site.path("data/b/events")).unwrap();
        files
            .find(|file| file.as_ref().unwrap().path().extension().is_some_and(|kind| kind == "backup"))
            .map(drop)
            .ok_or(())
    })
    .await;
    A.iter().for_each(|id| site.kill(id));
    fs::remove_dir_all(site.path("data/a")).unwrap();
    let mut lines = BufReader::new(follow.stdout.take().unwrap()).lines();
    let mut seen = Vec::<Value>::new();
    while !seen
        .iter()
        .skip_while(|event| event["kind"] != "backup")
        .any(|event| event["found"] == "a is down or unreachable")
    {
        let line = tokio::time::timeout(PATIENCE, lines.next_line()).await.unwrap().unwrap().unwrap();
        let event = serde_json::from_str(&line).unwrap();
        assert!(!seen.contains(&event), "{event} is repeated");
        seen.push(event);
    }
    site.kill("B1");
    let ended = site.gaggle("B1", &["events"]).await;
    for part in ["election  a  a primary was needed", "a.backup", "outage    b  a is down"] {
        assert!(ended.out.contains(part) && ended.err.contains("no host responds"), "{part}: {ended:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn the_probe_finds_a_hung_disk_while_nobody_writes() {
    let site = site().await;
    // Opening a pipe for writing blocks until it has a reader.
    let pipe = path(&site, "pipe");
    rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RWXU).unwrap();
    fs::rename(&pipe, path(&site, "scrub")).unwrap();
    wait_event(&site, "storage   a  the disk did not respond: sent clients to other hosts").await;
    fs::rename(path(&site, "scrub"), &pipe).unwrap();
    drop(File::options().read(true).write(true).open(&pipe).unwrap());
    wait_healthy(&site).await;
}

#[cfg(target_env = "gnu")]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn a_process_that_is_stopped_in_the_reader_lock_is_killed() {
    /// Where `lock.mdb` has the owner of the reader lock.
    const OWNER: u64 = 24;
    let mut site = site().await;
    let status = site.wait("A1", "a primary", |status| status["hosts"][0]["serving"].is_string()).await;
    let standby = site.running.remove(if status["hosts"][0]["serving"] == "A1" { "A2" } else { "A1" }).unwrap();
    standby.signal(Signal::STOP);
    eventually("the kill", async || {
        file(&site, "lock.mdb").write_all_at(&standby.pid().to_ne_bytes(), OWNER).unwrap();
        let state = fs::read_to_string(format!("/proc/{}/stat", standby.pid())).unwrap_or_default();
        if state.is_empty() || state.contains(") Z ") { Ok(()) } else { Err(state) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn a_store_warns_before_its_configured_limit() {
    let mut cluster = Cluster::prepare_small(Ups::ForEachHost);
    let configure = |cluster: &Cluster, size| {
        fs::write(cluster.topology(), format!("{}\n[store]\nmax_size = \"{size}\"\n", cluster.lenss())).unwrap();
    };
    configure(&cluster, "5 MB");
    assert!(cluster.gaggle(&["config", "check"]).await.err.contains("max_size must be at least 200 MB"));
    configure(&cluster, "200 MB");
    store::fill(&cluster, "lenss3", 2_200, |seq| store::incompressible(seq, 600), None);
    cluster.start_host("lenss3");
    eventually("the alarm", async || {
        let ended = cluster.gaggle(&["status", "--timeout", "3"]).await;
        if ended.out.contains("% of its limit of 200 MB") { Ok(()) } else { Err(ended) }
    })
    .await;
    cluster.gaggle(&["login", "bob", "--json"]).await.json();
}
