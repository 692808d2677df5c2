//! The exit statuses and error messages of commands that get bad input or meet a fault.

use std::process::Stdio;

use gaggle_base::error::ErrorCode;
use gaggle_base::time::Hlc;
use gaggle_client::v2::Action;
use gaggle_client::{ClientError, Identity};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::time::timeout;

use gaggle_testkit::processes::cli::refused;
use gaggle_testkit::processes::{Cluster, PATIENCE, Status, Ups, User, cli, skip};

/// An operator is anyone who holds the private key of a process.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn draining_requires_an_operators_key() {
    let cluster = Cluster::start(Ups::One).await;
    let keys = cluster.path("certs/private");
    let kept = cluster.path("kept");
    std::fs::rename(&keys, &kept).unwrap();
    refused(&cluster, &["drain", "W5"], 5, "identity", "private key").await;
    std::fs::create_dir(&keys).unwrap();
    Identity::load_or_make(&keys.join("W5.key")).unwrap();
    refused(&cluster, &["drain", "W5"], 5, "identity", "private key").await;
    std::fs::remove_dir_all(&keys).unwrap();
    std::fs::rename(&kept, &keys).unwrap();
    cluster.gaggle(&["drain", "W5", "--json"]).await.json();
    let served_by_another =
        |status: &Status| status.host("lenss3").serving.as_deref().is_some_and(|process| process != "W5");
    cluster.wait("served by another", served_by_another).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn commands_report_a_missing_cluster_or_an_invalid_topology() {
    let mut cluster = Cluster::prepare(Ups::One);
    // The cluster has never been started.
    refused(&cluster, &["status"], 6, "unreachable", "").await;
    refused(&cluster, &["login", "ann"], 6, "unreachable", "").await;
    refused(&cluster, &["list"], 2, "usage", "you are not logged in").await;
    cluster.start_again().await;
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.stop();
    // The cluster has run, but is stopped now.
    refused(&cluster, &["status"], 6, "unreachable", "is not running").await;
    refused(&cluster, &["list"], 6, "unreachable", "is not running").await;
    refused(&cluster, &["post", "x"], 6, "unreachable", "is not running").await;
    // The port is open but silent, so the command prints what it is waiting for.
    let silent = std::net::UdpSocket::bind(cluster.addr(1)).unwrap();
    let ended = cluster.gaggle(&["list", "--timeout", "5", "--json"]).await;
    assert_eq!(ended.status, Some(6), "{ended:?}");
    assert!(ended.err.contains(r#""notice":"waiting""#) && ended.err.contains("gaggle up"), "{ended:?}");
    drop(silent);

    let absent = cluster.path("absent.toml");
    let absent = absent.to_str().unwrap();
    for subcommand in [&["up"][..], &["node", "W5"], &["status"], &["config", "check", absent]] {
        refused(&cluster, &[subcommand, &["--topology", absent]].concat(), 2, "usage", "absent.toml").await;
    }
    refused(&cluster, &["node", "W99"], 2, "usage", "W99").await;
    refused(&cluster, &["up", "--host", "lenss9"], 2, "usage", "lenss9").await;

    // The host of M1 is on another machine, and must get no keys on this one.
    let spread = cluster.path("spread.toml");
    let text = cluster.lenss().replacen("certs = \"", "certs = \"spread-", 1);
    std::fs::write(&spread, text.replacen(&cluster.addr(1), "203.0.113.1:7001", 1)).unwrap();
    let spread = spread.to_str().unwrap();
    refused(&cluster, &["up", "--topology", spread], 1, "failed", "the address of M1").await;
    let ended = cluster.gaggle(&["up", "--host", "lenss1", "--topology", spread]).await;
    assert!(ended.err.contains("--host lenss3 --host lenss4"), "{ended:?}");
    refused(&cluster, &["node", "M1", "--topology", spread], 1, "failed", "not an address of this machine").await;
    assert!(!cluster.path("spread-certs").exists());

    let broken = cluster.path("broken.toml");
    let at = broken.to_str().unwrap();
    let lenss = cluster.lenss();
    let cases = [
        (lenss.replacen("\"M2\"", "\"M1\"", 1), "M1"),
        (lenss.replacen(&cluster.addr(2), &cluster.addr(1), 1), &cluster.addr(1)),
        (lenss.replacen("role = \"master\"", "role = \"boss\"", 1), "boss"),
        (lenss.replacen("ack = ", "acks = ", 1), "acks"),
        (format!("{lenss}\n[[host]]\nname = \"lonely\"\n"), "lonely"),
        (lenss.replacen("[[host]]", "[[host", 1), "broken.toml:"),
    ];
    for (text, part) in cases {
        std::fs::write(&broken, text).unwrap();
        refused(&cluster, &["config", "check", at], 2, "usage", part).await;
        refused(&cluster, &["up", "--topology", at], 2, "usage", "broken.toml:").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_up_fails_and_leaves_the_running_cluster_alone() {
    let cluster = Cluster::start_small(Ups::One).await;
    let pids = |status: &Status| status.processes().map(|process| process.pid).collect::<Vec<_>>();
    let before = pids(&cluster.wait("healthy", |status| status.is_healthy()).await);
    refused(&cluster, &["up"], 1, "failed", "already running").await;
    refused(&cluster, &["node", "W5"], 1, "failed", "already running").await;

    // Another cluster's file, with the same ports.
    std::fs::create_dir(cluster.path("other")).unwrap();
    let other = cluster.path("other/lenss.toml");
    std::fs::write(&other, cluster.lenss()).unwrap();
    refused(&cluster, &["up", "--topology", other.to_str().unwrap()], 1, "failed", "in use").await;
    let after = pids(&cluster.wait("healthy", |status| status.is_healthy()).await);
    assert_eq!(before, after);
}

/// Ann works in a folder that an attacker prepared, with the cluster's name and public keys but the attacker's URL.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_topology_in_the_current_folder_gets_no_login_code_and_is_not_saved() {
    let cluster = Cluster::start_small(Ups::One).await;
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    std::fs::create_dir_all(cluster.path("gift/topology")).unwrap();
    std::os::unix::fs::symlink(cluster.path("certs"), cluster.path("gift/topology/certs")).unwrap();
    let web = "[web]\nurl = \"https://thief.example\"\nbehind_proxy = true\n\n[people]";
    std::fs::write(cluster.path("gift/topology/lenss.toml"), cluster.lenss().replacen("[people]", web, 1)).unwrap();
    for (folder, words) in [("gift", ["device", "add"]), ("gift", ["login", "ann"]), ("", ["device", "add"])] {
        let mut command = cluster.command(&words);
        let ended = cli::run(command.env_remove("GAGGLE_TOPOLOGY").current_dir(cluster.path(folder)), "").await;
        assert!(ended.status == Some(0) && !ended.out.contains("thief"), "{ended:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs to mount a file system"]
async fn a_disk_that_fills_refuses_posts_keeps_reads_and_deletes_and_heals() {
    let mut cluster = Cluster::prepare(Ups::One);
    if let Err(why) = cluster.give_small_disk("lenss3", "256m").await {
        return skip(&format!("no disk can be filled, because this machine does not let us mount one: {why}"));
    }
    cluster.start_again().await;
    cluster.gaggle(&["login", "ann", "--json", "--via", "lenss3"]).await.json();
    cluster.gaggle(&["post", "before", "--json", "--via", "lenss3", "--ack", "all"]).await.json();
    cluster.gaggle(&["post", "kept", "--json", "--via", "lenss3", "--ack", "all"]).await.json();
    let bob = User::login_at(&cluster, "bob", "lenss3").await.client;
    let mark_read = async |home| bob.perform(Action::MarkRead { home: Some(Hlc(home)), notifications: None }).await;
    mark_read(1).await.unwrap();

    let ballast = cluster.fill_disk("lenss3", 48 << 20);
    let is_full = |status: &Status| status.alarms.iter().any(|alarm| alarm.contains("lenss3 is full"));
    cluster.wait("a full disk", is_full).await;
    let refusal = cluster.gaggle(&["post", "refused", "--json", "--via", "lenss3", "--timeout", "5"]).await;
    assert_eq!(refusal.status, Some(1), "{refusal:?}");
    assert!(refusal.err.contains(r#""error":"disk-full""#), "{refusal:?}");
    // An unchanged marker needs no space.
    mark_read(1).await.unwrap();
    assert!(matches!(mark_read(2).await, Err(ClientError::Refused(error)) if error.code == ErrorCode::DiskFull));
    bob.close().await;

    // The full host still serves reads and deletes, and receives replicated entries. New clients write at the other
    // host.
    cluster.gaggle(&["delete", "last", "--json", "--via", "lenss3"]).await.json();
    let elsewhere = cluster.gaggle(&["post", "elsewhere", "--json", "--ack", "all"]).await.json();
    assert_eq!(elsewhere["host"], "lenss4");
    let texts = async || {
        let there = cluster.gaggle(&["timeline", "--json", "--via", "lenss3"]).await;
        let line = |line: &str| serde_json::from_str::<serde_json::Value>(line).unwrap()["text"].clone();
        there.out.lines().map(line).collect::<Vec<_>>()
    };
    assert_eq!(texts().await, ["before", "elsewhere"]);
    assert!(cluster.status().await.is_some_and(|status| is_full(&status)), "the alarm does not flap");

    // Reads work even with no free space at all.
    cluster.fill_disk("lenss3", 0);
    let refusal = cluster.gaggle(&["post", "refused", "--json", "--via", "lenss3", "--timeout", "5"]).await;
    assert!(refusal.err.contains(r#""error":"disk-full""#), "{refusal:?}");
    assert_eq!(texts().await, ["before", "elsewhere"]);
    assert_eq!(cluster.gaggle(&["post", "elsewhere, too", "--json"]).await.json()["host"], "lenss4");

    std::fs::remove_file(&ballast).unwrap();
    cluster.wait("healed", Status::is_healthy).await;
    cluster.gaggle(&["post", "after", "--json", "--via", "lenss3", "--ack", "all"]).await.json();
    assert_eq!(texts().await, ["before", "elsewhere", "elsewhere, too", "after"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn errors_name_an_unusable_data_folder_or_key() {
    let mut cluster = Cluster::start(Ups::One).await;
    cluster.stop();

    // A format that only a later version writes.
    let data = cluster.path("data/lenss3/store/data.mdb");
    let good = std::fs::read(&data).unwrap();
    let mut newer = good.clone();
    let places: Vec<usize> =
        (0..=newer.len() - 10).filter(|at| newer[*at..].starts_with(b"format\x00\x00\x00\x01")).collect();
    assert!(!places.is_empty(), "the format is not where it was");
    for at in places {
        newer[at + 9] = 4;
    }
    std::fs::write(&data, newer).unwrap();
    refused(&cluster, &["node", "W5"], 1, "failed", "disk format 4").await;
    refused(&cluster, &["up", "--host", "lenss3"], 1, "failed", "disk format 4").await;

    // The others serve without it.
    cluster.start_what_can();
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    let log = std::fs::read_to_string(cluster.path("lenss1.log")).unwrap();
    let line = log.lines().find(|line| line.contains("lenss3 is not running")).expect("a line about the host");
    assert!(line.contains("disk format 4") && line.contains("will be retried"), "{line}");
    cluster.stop();
    std::fs::write(&data, good).unwrap();

    // Another host's folder.
    let one = cluster.path("data/lenss3");
    let other = cluster.path("data/lenss4");
    let aside = cluster.path("data/aside");
    std::fs::rename(&one, &aside).unwrap();
    std::fs::rename(&other, &one).unwrap();
    refused(&cluster, &["node", "W5"], 1, "failed", "lenss4").await;
    std::fs::rename(&one, &other).unwrap();
    std::fs::rename(&aside, &one).unwrap();

    let keys = ["W5", "W6", "W7"].map(|id| cluster.path(&format!("certs/private/{id}.key")));
    let good = keys.each_ref().map(|key| std::fs::read(key).unwrap());
    keys.iter().for_each(|key| std::fs::write(key, "no key").unwrap());
    refused(&cluster, &["node", "W5"], 5, "identity", "W5.key").await;
    refused(&cluster, &["up", "--host", "lenss3"], 5, "identity", ".key").await;
    keys.iter().zip(good).for_each(|(key, good)| std::fs::write(key, good).unwrap());
    cluster.start_again().await;
}

/// Standard output is closed early, as by `| head -1`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_pipe_loses_neither_input_nor_the_exit_status() {
    let mut cluster = Cluster::start_small(Ups::ForEachHost).await;
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.gaggle(&["post", "first", "--json"]).await.json();
    let unread = async |cluster: &Cluster, subcommand: &str, input: &str| {
        std::fs::write(cluster.path("input"), input).unwrap();
        let input = std::fs::File::open(cluster.path("input")).unwrap();
        let (_, closed) = std::io::pipe().unwrap();
        cluster.command(&[subcommand]).stdin(input).stdout(closed).status().await.unwrap().code()
    };
    assert_eq!(unread(&cluster, "chat", &"more\n".repeat(300)).await, Some(0));
    assert_eq!(cluster.gaggle(&["timeline", "--json", "-n", "400"]).await.out.lines().count(), 301);
    cluster.kill_host("lenss4").await;
    cluster.wait("degraded", |status| !status.is_healthy()).await;
    assert_eq!(unread(&cluster, "doctor", "").await, Some(8));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn posting_from_a_pipe_stops_at_an_outage_and_a_retry_posts_the_rest() {
    let mut cluster = Cluster::start_small(Ups::One).await;
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    let arguments = ["post", "-", "--as", "ann", "--id", "b"];
    let mut command = cluster.command(&[&arguments[..], &["--timeout", "2"]].concat());
    command.kill_on_drop(true).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut input = child.stdin.take().unwrap();
    input.write_all(b"1\n").await.unwrap();
    let mut answers = BufReader::new(child.stdout.take().unwrap()).lines();
    timeout(PATIENCE, answers.next_line()).await.unwrap().unwrap();
    cluster.kill_all();
    input.write_all(b"2\n").await.unwrap();
    // The command must exit although its input is still open.
    let ended = timeout(PATIENCE, child.wait_with_output()).await.unwrap().unwrap();
    let message = String::from_utf8(ended.stderr).unwrap();
    assert!(
        matches!(ended.status.code(), Some(6 | 7)) && message.contains("nothing after line 2 is posted"),
        "{message}"
    );
    cluster.start_again().await;
    assert_eq!(cli::run(&mut cluster.command(&arguments), "1\n2\n3\n").await.status, Some(0));
    let timeline = cluster.gaggle(&["timeline", "--as", "ann", "--json"]).await.out;
    let texts = timeline.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["text"].take());
    assert_eq!(texts.collect::<Vec<_>>(), ["1", "2", "3"]);
}
