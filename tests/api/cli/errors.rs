//! Bad input to commands, with the exit status and the message of each error.

use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;

use gaggle_base::error::ErrorCode;
use gaggle_client::ClientError;
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::AsyncReadExt;
use tokio::time::timeout;

use crate::site::{OPEN, Site};
use gaggle_testkit::processes::cli::refused;
use gaggle_testkit::processes::{Cluster, PATIENCE, Ups, User, cli};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_arguments_are_rejected_and_change_nothing() {
    let cluster = Site::start();
    for name in ["bob", "ann"] {
        cluster.gaggle(&["login", name, "--json"]).await.json();
    }
    cluster.gaggle(&["join", "bob", "--json"]).await.json();

    refused(&cluster, &["join", "nobody-here"], 3, "unknown-user", "nobody-here").await;
    refused(&cluster, &["leave", "nobody-here"], 3, "unknown-user", "nobody-here").await;
    refused(&cluster, &["timeline", "--user", "nobody-here"], 3, "unknown-user", "nobody-here").await;
    refused(&cluster, &["join", "BOB"], 4, "already-joined", "bob").await;
    refused(&cluster, &["join", "ann"], 2, "oneself", "").await;
    refused(&cluster, &["leave", "ann"], 4, "not-joined", "ann").await;
    refused(&cluster, &["leave", "ann", "--as", "bob"], 4, "not-joined", "ann").await;

    refused(&cluster, &["login", &"a".repeat(65)], 2, "usage", "64").await;
    refused(&cluster, &["login", ""], 2, "usage", "").await;
    refused(&cluster, &["login", "two words"], 2, "usage", "").await;
    refused(&cluster, &["login", "bell\u{7}"], 2, "usage", "").await;
    refused(&cluster, &["login", "ann~3f2a"], 2, "usage", "").await;
    refused(&cluster, &["post", &"x".repeat(1_001)], 2, "usage", "1001").await;
    refused(&cluster, &["post", ""], 2, "usage", "empty").await;
    refused(&cluster, &["post", "a\u{1b}[31mred"], 2, "usage", "control character").await;
    refused(&cluster, &["post", "two\u{7}lines"], 2, "usage", "control character").await;
    refused(&cluster, &["post", "x", "--id", "with space"], 2, "usage", "").await;
    refused(&cluster, &["post", "x", "--id", &"i".repeat(65)], 2, "usage", "64").await;
    refused(&cluster, &["post", "x", "--ack", "most"], 2, "usage", "most").await;
    refused(&cluster, &["timeline", "-n", "100001"], 2, "usage", "100").await;
    refused(&cluster, &["list", "--as", "carla"], 2, "usage", "carla").await;
    refused(&cluster, &["list", "--via", "lenss9"], 2, "usage", "lenss9").await;
    refused(&cluster, &["drain", "W99"], 2, "usage", "W99").await;

    // Values exactly at a limit are accepted.
    cluster.gaggle(&["login", &"z".repeat(32), "--json"]).await.json();
    cluster.gaggle(&["post", &"é".repeat(1_000), "--as", "ann", "--json"]).await.json();
    let list = cluster.gaggle(&["list", "--json", "--as", "ann"]).await.json();
    assert_eq!(list["joined"], serde_json::json!(["bob"]));
    let timeline = cluster.gaggle(&["timeline", "--json", "--as", "ann"]).await;
    assert_eq!(timeline.out.lines().count(), 1, "{timeline:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_damaged_or_exposed_key_is_rejected() {
    let cluster = Site::start();
    cluster.gaggle(&["login", "ann", "--json"]).await.json();

    // Another machine has no key for the name, in any letter case.
    for name in ["ann", "ANN"] {
        let mut command = cluster.command(&["login", name, "--json"]);
        let ended = cli::run(command.env("GAGGLE_HOME", cluster.path("elsewhere")), "").await;
        assert_eq!(ended.status, Some(5), "{ended:?}");
        assert!(ended.err.contains(r#""error":"name-taken""#), "{ended:?}");
    }

    let key = cluster.path("home/profiles/ann/key");
    let good = std::fs::read(&key).unwrap();
    std::fs::write(&key, "no key").unwrap();
    refused(&cluster, &["list"], 5, "identity", "profiles/ann/key").await;
    std::fs::remove_file(&key).unwrap();
    refused(&cluster, &["list"], 5, "identity", "profiles/ann/key").await;
    std::fs::create_dir(&key).unwrap();
    refused(&cluster, &["list"], 5, "identity", "profiles/ann/key").await;
    std::fs::remove_dir(&key).unwrap();
    std::fs::write(&key, good).unwrap();
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o644)).unwrap();
    refused(&cluster, &["list"], 5, "identity", "profiles/ann/key").await;
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o600)).unwrap();
    cluster.gaggle(&["list", "--json"]).await.json();
}

/// A sign-up waits for every host, so only a partition can give a name away twice.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_name_that_is_registered_at_one_host_is_taken_at_the_others() {
    let cluster = Site::replicated(OPEN);
    let mut known = 0;
    for number in 0..20 {
        let name = format!("person-{number}");
        let (first, second) = if number % 2 == 0 { ("lenss3", "lenss4") } else { ("lenss4", "lenss3") };
        let written = User::claim_at(&cluster, &name, first).await.unwrap();
        let again = User::claim_at(&cluster, &name, second).await;
        // On a busy machine that wait may time out. The response then reports fewer copies.
        if written.copies == 3 {
            known += 1;
            let Err(ClientError::Refused(refusal)) = again else { panic!("{name} was given twice: {again:?}") };
            assert_eq!(refusal.code, ErrorCode::NameTaken, "{refusal:?}");
        }
    }
    assert!(known > 0, "no login waited for all hosts");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stored_write_succeeds_even_if_the_profile_cannot_be_saved() {
    let cluster = Site::start();
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.gaggle(&["login", "bob", "--json"]).await.json();

    // The token cannot be saved. Reporting a failure would make users post again.
    let lock = cluster.path("home/profiles/bob/lock");
    std::fs::remove_file(&lock).unwrap();
    std::fs::create_dir(&lock).unwrap();
    let ended = cluster.gaggle(&["post", "stored", "--id", "one", "--json"]).await;
    assert_eq!(ended.status, Some(0), "{ended:?}");
    assert!(ended.out.contains(r#""id":"one""#), "{ended:?}");
    assert!(ended.err.contains(r#""notice":"not-kept""#), "{ended:?}");
    std::fs::remove_dir(&lock).unwrap();
    // The same holds if the result cannot be printed.
    for command in [["post", "stored, too"], ["post", "not for long"], ["delete", "last"]] {
        let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
        assert_eq!(cluster.command(&command).stdout(full).status().await.unwrap().code(), Some(0), "{command:?}");
    }

    for verb in ["edit", "reply"] {
        refused(&cluster, &[verb, "last", "-"], 2, "usage", "standard input").await;
    }

    // A damaged profile affects only commands that use it. A login repairs it, and keeps its key.
    std::fs::write(cluster.path("home/profiles/bob/profile.toml"), "").unwrap();
    refused(&cluster, &["list"], 2, "usage", "profile.toml").await;
    let status = cluster.gaggle(&["status", "--json"]).await;
    assert!(matches!(status.status, Some(0 | 8)), "{status:?}");
    cluster.gaggle(&["list", "--as", "ann", "--json"]).await.json();
    assert_eq!(cluster.gaggle(&["profiles", "--json"]).await.out.lines().count(), 2);
    cluster.gaggle(&["login", "bob", "--json"]).await.json();
    let timeline = cluster.gaggle(&["timeline", "--json"]).await;
    assert_eq!(timeline.out.lines().count(), 2, "{timeline:?}");
}

/// As with `| head`.
#[tokio::test]
async fn a_closed_output_pipe_is_not_an_error() {
    let cluster = Cluster::prepare(Ups::One);
    for format in [&[][..], &["--json"]] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut command = cluster.command(&[&["config", "check"], format].concat());
        let child = command.stdout(writer).stderr(Stdio::piped()).spawn().unwrap();
        let ended = child.wait_with_output().await.unwrap();
        assert!(ended.status.success() && ended.stderr.is_empty(), "{ended:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_signal_ends_a_command_whose_output_pipe_is_full() {
    let cluster = Site::start();
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.gaggle(&["login", "bob", "--json"]).await.json();
    cluster.gaggle(&["join", "bob", "--as", "ann", "--json"]).await.json();
    cluster.gaggle(&["post", "first, @ann", "--as", "bob", "--json"]).await.json();
    let chat = &["chat", "--as", "ann"][..];
    let timeline = &["timeline", "--follow", "--as", "ann"];
    for verb in [&["notifications", "--follow", "--as", "ann"][..], chat, timeline] {
        let mut command = cluster.command(verb);
        let mut reader = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let _input = reader.stdin.take();
        let mut unread = reader.stdout.take().unwrap();
        unread.read_u8().await.unwrap();
        let lines = format!("@ann {}\n", "long ".repeat(198)).repeat(200);
        assert_eq!(cli::run(&mut cluster.command(&["post", "-", "--as", "bob"]), &lines).await.status, Some(0));
        kill_process(Pid::from_raw(reader.id().unwrap().try_into().unwrap()).unwrap(), Signal::TERM).unwrap();
        assert_eq!(timeout(PATIENCE, reader.wait()).await.expect("an end").unwrap().code(), Some(130), "{verb:?}");
    }
}
