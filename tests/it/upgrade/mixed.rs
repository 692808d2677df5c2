//! The program of a release beside this one: as a client, and as one host. `tests/release/mixed` runs these tests.

use std::collections::BTreeMap;
use std::process::Stdio;

use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{ChildStdout, Command};
use tokio::task::block_in_place;
use tokio::time::timeout;

use super::{PROCESSES, check_restricted_posts_are_rejected};
use crate::data::released::{self, columns, once_upgraded, read};
use crate::faults::cloning;
use gaggle_base::capability;
use gaggle_testkit::processes::cli::{self, Ended, binary};
use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::{Cluster, HOSTS, PATIENCE, Status, Ups};

const LENSS3: [&str; 3] = ["W5", "W6", "W7"];

fn release() -> String {
    std::env::var("GAGGLE_IT_OLD").expect("GAGGLE_IT_OLD names the program of a release: run tests/release/mixed")
}

/// A command of the release, with arguments separated by spaces. Both programs use the same profiles.
fn old_command(cluster: &Cluster, arguments: &str) -> Command {
    let mut command = Command::new(release());
    command.args(arguments.split(' ')).arg("--json").env_remove("GAGGLE_AS").current_dir(cluster.path(""));
    command.env("GAGGLE_TOPOLOGY", cluster.topology()).env("GAGGLE_HOME", cluster.path("home"));
    command
}

async fn old_run(cluster: &Cluster, arguments: &str) -> Ended {
    cli::run(&mut old_command(cluster, arguments), "").await
}

/// As [`read`], with the program of the release.
async fn old_read(cluster: &Cluster, arguments: &str, keys: &[&str]) -> Value {
    columns(&old_run(cluster, arguments).await, keys)
}

/// Starts these processes: those of lenss3 with the program of the release.
fn start_nodes(cluster: &Cluster, ids: &[&'static str]) -> BTreeMap<&'static str, Up> {
    let node = |id: &&'static str| {
        let program = if LENSS3.contains(id) { release() } else { binary().to_owned() };
        (*id, Up::node(&[program], &cluster.topology(), id, cluster.path(&format!("{id}.log"))))
    };
    ids.iter().map(node).collect()
}

fn stop_nodes(nodes: BTreeMap<&str, Up>) {
    nodes.values().for_each(|node| node.signal(Signal::TERM));
    for (id, node) in nodes {
        assert_eq!(block_in_place(|| node.wait(PATIENCE)), Some(0), "{id}");
    }
}

/// ann uses the release at lenss3, and bob this version at lenss4. Then both programs show the same at every host.
async fn converse(cluster: &Cluster) {
    let ann = async |command: &str| old_read(cluster, &format!("{command} --as ann --via lenss3"), &[]).await;
    let bob = async |command: &str| read(cluster, &format!("{command} --as bob --via lenss4"), &[]).await;
    old_read(cluster, "login ann --via lenss3", &[]).await;
    read(cluster, "login bob --via lenss4", &[]).await;
    ann("join bob").await;
    bob("join ann").await;
    bob("post question --id b1 --ack all").await;
    ann("reply bob/b1 anser --id a1").await;
    for command in ["edit ann/a1 answer", "like bob/b1", "boost bob/b1", "bookmark bob/b1", "profile --about geese"] {
        ann(command).await;
    }
    ann("post regretted --id a2").await;
    ann("delete ann/a2").await;
    ann("post last --id a3 --ack all").await;
    for command in ["like ann/a1", "post mistaken --id b2", "delete bob/b2", "edit bob/b1 #question"] {
        bob(command).await;
    }
    bob("post end --id b3 --ack all").await;

    let keys = ["id", "text", "reply_to", "likes", "boosts", "replies"];
    let posts = json!([
        ["b1", "#question", null, 1, 1, 1],
        ["a1", "answer", "b1", 1, 0, 0],
        ["a3", "last", null, 0, 0, 0],
        ["b3", "end", null, 0, 0, 0],
    ]);
    let notifications = json!([["join", "ann"], ["reply", "ann"], ["like", "ann"], ["boost", "ann"]]);
    let expected: [(&str, &[&str], Value); 6] = [
        ("timeline --as ann", &keys, posts),
        ("thread bob/b1 --as bob", &["id"], json!([["b1"], ["a1"]])),
        ("search #question --as ann", &["id"], json!([["b1"]])),
        ("timeline --bookmarks --as ann", &["id"], json!([["b1"]])),
        ("profile ann --as bob", &["about", "posts", "joined", "joined_by"], json!([["geese", 2, 1, 1]])),
        ("notifications --all --as bob", &["kind", "by"], notifications),
    ];
    for host in HOSTS {
        for (command, keys, expected) in &expected {
            let command = format!("{command} --via {host}");
            assert_eq!(old_read(cluster, &command, keys).await, *expected, "the release: {command}");
            assert_eq!(read(cluster, &command, keys).await, *expected, "this version: {command}");
        }
    }
    cluster.wait("converged", |status| status.is_healthy() && status.is_converged()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of the release: run tests/release/mixed"]
async fn the_release_works_as_a_client() {
    let cluster = Cluster::start(Ups::One).await;
    converse(&cluster).await;
    assert_eq!(old_read(&cluster, "status", &["degraded"]).await, json!([[false]]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of the release: run tests/release/mixed"]
async fn the_release_works_as_one_host() {
    let cluster = Cluster::prepare(Ups::One);
    let nodes = start_nodes(&cluster, &PROCESSES);
    cluster.wait("healthy", Status::is_healthy).await;
    converse(&cluster).await;
    check_restricted_posts_are_rejected(&cluster, "bob").await;
    stop_nodes(nodes);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of the release: run tests/release/mixed"]
async fn an_empty_host_is_filled_by_the_release() {
    // Earlier releases can only send a snapshot.
    let can_clone = std::env::var("GAGGLE_IT_RELEASE")
        .is_ok_and(|release| ["83fa67d8", "8beed278", "0217f2c2"].contains(&release.as_str()));
    // At a lower version, the attempts to clone would race with the cluster, which raises its version at the start.
    let version = if can_clone { capability::CLONING } else { 2 };
    let cluster = Cluster::prepare(Ups::One);
    cloning::fill_donor(&cluster, "lenss3", 2_000, version);
    let nodes = start_nodes(&cluster, &PROCESSES);
    cloning::wait_until_filled(&cluster, &[]).await;
    let events = cluster.gaggle(&["events"]).await.out;
    assert_eq!(events.contains(": cloned"), can_clone, "{events}");
    stop_nodes(nodes);
}

/// The release would show them as public, so it gets none even when its user is in their audience.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of the release: run tests/release/mixed"]
async fn the_first_release_never_receives_a_restricted_post() {
    let cluster = Cluster::start(Ups::One).await;
    for command in ["login ann", "login bob", "join bob --as ann", "post first,@ann --ack all"] {
        read(&cluster, command, &[]).await;
    }
    let mut streams = Vec::new();
    for command in ["timeline", "timeline --all", "timeline --user bob", "notifications", "export"] {
        let mut command = old_command(&cluster, &format!("{command} --follow --as ann"));
        let mut child = command.kill_on_drop(true).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        read_until(&mut lines, "first").await;
        streams.push((child, lines));
    }
    for visibility in ["followers", "direct"] {
        let id = format!("secret-{visibility}");
        once_upgraded(&cluster, &["post", "#secret for @ann", "--visibility", visibility, "--id", &id]).await;
        for command in [format!("edit bob/{id} #secret,@ann"), format!("bookmark bob/{id}")] {
            read(&cluster, &command, &[]).await;
        }
    }
    for command in ["boost bob/secret-followers", "pin bob/secret-followers", "post last,@ann --ack all"] {
        read(&cluster, command, &[]).await;
    }
    let texts = json!([["first,@ann"], ["#secret,@ann"], ["#secret,@ann"], ["last,@ann"]]);
    assert_eq!(read(&cluster, "timeline --as ann", &["text"]).await, texts, "this version shows them");

    for (_child, mut lines) in streams {
        read_until(&mut lines, "last").await;
    }
    for name in ["ann", "bob"] {
        for command in ["timeline", "timeline --all", "timeline --user bob", "search ann"] {
            let mut texts = old_read(&cluster, &format!("{command} --as {name}"), &["text"]).await;
            texts.as_array_mut().unwrap().sort_by_key(Value::to_string);
            assert_eq!(texts, json!([["first,@ann"], ["last,@ann"]]), "{command} as {name}");
        }
        for command in ["timeline --bookmarks", "search #secret", "notifications --all", "export"] {
            let ended = old_run(&cluster, &format!("{command} --as {name}")).await;
            assert!(ended.status == Some(0) && !ended.out.contains("secret"), "{command} as {name}: {ended:?}");
        }
        for command in ["thread bob/secret-followers", "thread bob/secret-direct"] {
            let ended = old_run(&cluster, &format!("{command} --as {name}")).await;
            assert_eq!((ended.status, ended.out.as_str()), (Some(3), ""), "{command} as {name}: {ended:?}");
        }
    }
}

/// Reads a stream up to the line with this word. No line may reveal a restricted post.
async fn read_until(lines: &mut Lines<BufReader<ChildStdout>>, word: &str) {
    loop {
        let line = timeout(PATIENCE, lines.next_line()).await.expect("a line in time").unwrap().expect("a line");
        assert!(!line.contains("secret"), "{line}");
        if line.contains(&format!("\"{word},@ann\"")) {
            return;
        }
    }
}

/// Importing a restricted post would publish it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of the release: run tests/release/mixed"]
async fn the_first_release_imports_no_restricted_post() {
    let cluster = released::unpack_into(Cluster::prepare(Ups::One), "host-version-4.txt");
    std::fs::remove_dir_all(cluster.path("data")).unwrap();
    let nodes = start_nodes(&cluster, &PROCESSES);
    cluster.wait("healthy", Status::is_healthy).await;
    for command in ["import export.jsonl", "backup verify backup"] {
        let ended = old_run(&cluster, command).await;
        assert_ne!(ended.status, Some(0), "{ended:?}");
    }
    let stored = old_run(&cluster, "export").await;
    assert!(stored.status == Some(0) && !stored.out.contains("for fol") && !stored.out.contains("@eve"), "{stored:?}");
    stop_nodes(nodes);
}

/// The release opens a store of the early layout without migrating it, shows none of its posts, and adds rows to it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of the release: run tests/release/mixed"]
async fn an_early_store_that_the_first_release_has_written_to_is_migrated() {
    let mut cluster = released::unpack_into(Cluster::prepare(Ups::One), "host-262ff237.txt");
    let nodes = start_nodes(&cluster, &LENSS3);
    cluster.wait("serving", |status| status.host("lenss3").serving.is_some()).await;
    old_read(&cluster, "login cat --via lenss3", &[]).await;
    old_read(&cluster, "post later --via lenss3", &[]).await;
    assert_eq!(old_read(&cluster, "timeline --all", &["text"]).await, json!([["later"]]));
    stop_nodes(nodes);
    released::start(&mut cluster).await;
    assert_eq!(read(&cluster, "timeline --as cat", &["text"]).await, json!([["later"]]));
    released::check_early(&cluster, &released::early_posts()).await;
}
