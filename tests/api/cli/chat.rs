//! Chat, and other commands that stream.

use std::process::Stdio;

use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::timeout;

use crate::site::{OPEN, Site};
use gaggle_testkit::processes::cluster::signal;
use gaggle_testkit::processes::{Chat, PATIENCE, cli};

fn names(list: &Value, part: &str) -> Vec<String> {
    list[part].as_array().unwrap().iter().map(|name| name.as_str().unwrap().to_owned()).collect()
}

fn numbered(author: &str, numbers: std::ops::RangeInclusive<u32>) -> Vec<String> {
    numbers.map(|number| format!("{author}: {number}")).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_under_nohup_outlives_its_terminal() {
    let cluster = Site::start();
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    let mut nohup = Command::new("nohup");
    nohup.args([cli::binary(), "timeline", "--follow"]).env("GAGGLE_HOME", cluster.path("home"));
    nohup.arg("--topology").arg(cluster.topology()).stdin(Stdio::null()).stdout(Stdio::piped());
    let mut reader = nohup.stderr(Stdio::null()).kill_on_drop(true).spawn().unwrap();
    let mut lines = BufReader::new(reader.stdout.take().unwrap()).lines();
    for text in ["before", "after"] {
        cluster.gaggle(&["post", text, "--json"]).await.json();
        let line = timeout(PATIENCE, lines.next_line()).await.unwrap().unwrap();
        assert!(line.is_some_and(|line| line.ends_with(text)), "{text}");
        signal(reader.id().unwrap().try_into().unwrap(), Signal::HUP);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_on_different_hosts_chat_live() {
    let cluster = Site::replicated(OPEN);
    let ann = cluster.gaggle(&["login", "ann", "--json", "--via", "lenss3"]).await.json();
    let bob = cluster.gaggle(&["login", "bob", "--json", "--via", "lenss4"]).await.json();
    assert_eq!((&ann["name"], &ann["host"]), (&json!("ann"), &json!("lenss3")));
    assert_eq!((&bob["name"], &bob["host"]), (&json!("bob"), &json!("lenss4")));
    cluster.gaggle(&["join", "bob", "--json", "--as", "ann"]).await.json();
    cluster.gaggle(&["join", "Ann", "--json", "--as", "bob"]).await.json();

    let mut ann = Chat::start(&cluster, "ann", "lenss3");
    let mut bob = Chat::start(&cluster, "bob", "lenss4");
    ann.say("hello, bob").await;
    assert_eq!(ann.next().await, "ann: hello, bob");
    assert_eq!(bob.next().await, "ann: hello, bob");
    bob.say("hello, ann").await;
    assert_eq!(bob.next().await, "bob: hello, ann");
    assert_eq!(ann.next().await, "bob: hello, ann");

    let list = cluster.gaggle(&["list", "--json", "--as", "ann"]).await.json();
    assert_eq!(list, json!({"v": 1, "users": ["ann", "bob"], "joined": ["bob"], "joined_by": ["bob"]}));

    // After an unfollow, ann's stream and timeline have only her own posts.
    cluster.gaggle(&["leave", "bob", "--json", "--as", "ann"]).await.json();
    bob.say("still there?").await;
    assert_eq!(bob.next().await, "bob: still there?");
    ann.say("alone").await;
    assert_eq!(ann.next().await, "ann: alone");
    let list = cluster.gaggle(&["list", "--json", "--as", "bob"]).await.json();
    assert_eq!((names(&list, "joined"), names(&list, "joined_by")), (vec!["ann".to_owned()], vec![]));
    let timeline = cluster.gaggle(&["timeline", "--as", "ann", "--json"]).await;
    assert!(!timeline.out.contains("still there?") && !timeline.out.contains("hello, ann"), "{timeline:?}");
    assert_eq!(ann.end().await, (vec![], Some(0)));
    assert_eq!(bob.next().await, "ann: alone");
    assert_eq!(bob.end().await, (vec![], Some(0)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_follower_sees_only_later_posts_and_chat_starts_with_the_last_20() {
    let cluster = Site::replicated(OPEN);
    cluster.gaggle(&["login", "ann", "--via", "lenss3"]).await;
    cluster.gaggle(&["login", "bob", "--via", "lenss4"]).await;
    let post = |numbers: std::ops::RangeInclusive<u32>| {
        let lines = numbers.map(|number| format!("{number}\n")).collect::<String>();
        let mut command = cluster.command(&["post", "-", "--as", "ann", "--via", "lenss3", "--ack", "all"]);
        async move { assert_eq!(cli::run(&mut command, &lines).await.status, Some(0)) }
    };
    // All hosts have the tenth post before the follow, so that it is ordered first.
    post(1..=10).await;
    cluster.gaggle(&["join", "ann", "--as", "bob", "--json"]).await.json();
    post(11..=40).await;
    let whole = cluster.gaggle(&["timeline", "--as", "bob", "--via", "lenss4", "--json", "-n", "100"]).await.out;
    let first: Value = serde_json::from_str(whole.lines().next().unwrap()).unwrap();
    assert_eq!((whole.lines().count(), &first["text"]), (30, &json!("11")));

    let mut bob = Chat::start(&cluster, "bob", "lenss4");
    assert_eq!(bob.take(20).await, numbered("ann", 21..=40));
    post(41..=41).await;
    assert_eq!(bob.next().await, "ann: 41");
    // The profile keeps only the last posts.
    std::fs::remove_file(cluster.path("home/profiles/bob/posts")).unwrap();
    let deleted = cluster.gaggle(&["delete", "last", "--as", "ann", "--json"]).await.json();
    assert_eq!(bob.line().await, json!({"v": 1, "deleted": deleted["id"], "author": "ann"}));
    // Authors choose their ids, so a line must say whose post is gone.
    for name in ["ann", "bob"] {
        cluster.gaggle(&["post", "mine", "--id", "same", "--as", name, "--json"]).await.json();
        assert_eq!(bob.next().await, format!("{name}: mine"));
    }
    cluster.gaggle(&["delete", "last", "--as", "ann", "--json"]).await.json();
    assert_eq!(bob.line().await, json!({"v": 1, "deleted": "same", "author": "ann"}));
    bob.say(" ").await;
    assert_eq!(bob.end().await, (vec![], Some(0)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_without_quota_can_still_stream_notifications() {
    let cluster = Site::with("[people]\nmegabytes_per_day = 1");
    for name in ["ann", "bob"] {
        cluster.gaggle(&["login", name, "--json"]).await.json();
    }
    let mut too_much = cluster.command(&["post", "-", "--as", "ann", "--via", "lenss3"]);
    let refused = cli::run(&mut too_much, &format!("{}\n", "🪿".repeat(1_000)).repeat(600)).await;
    // On a loaded machine some posts are sent twice, and their rejection is then reported as an unknown outcome.
    assert!(matches!(refused.status, Some(1 | 7)), "{refused:?}");
    assert_eq!(cluster.gaggle(&["post", &"🪿".repeat(1_000), "--as", "ann"]).await.status, Some(1));

    let mut command = cluster.command(&["notifications", "--follow", "--as", "ann", "--via", "lenss3"]);
    let mut child = command.kill_on_drop(true).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut shown = BufReader::new(child.stdout.take().unwrap()).lines();
    let mut told = BufReader::new(child.stderr.take().unwrap()).lines();
    for text in ["@ann one", "@ann two"] {
        cluster.gaggle(&["post", text, "--as", "bob", "--json"]).await.json();
        assert!(timeout(PATIENCE, shown.next_line()).await.unwrap().unwrap().unwrap().contains(text));
        while !timeout(PATIENCE, told.next_line()).await.unwrap().unwrap().unwrap().contains("not marked as read") {}
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn posts_and_replies_may_have_a_warning() {
    let cluster = Site::start();
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    for verb in [&["post"][..], &["reply", "last"]] {
        cluster.gaggle(&[verb, &["--warning", "the film", "he dies", "--json"]].concat()).await.json();
        let shown = cluster.gaggle(&["timeline", "-n", "1", "--json"]).await.json();
        assert_eq!((&shown["warning"], shown["reply_to"].is_null()), (&json!("the film"), verb == ["post"]));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn login_and_logout_name_the_active_profile_and_how_to_log_in_again() {
    let cluster = Site::start();
    cluster.gaggle(&["login", "bob", "--json"]).await.json();
    for (verb, name, is_told) in
        [(&["login", "ann"][..], "bob", true), (&["login", "ann"], "ann", false), (&["logout"], "ann", true)]
    {
        let ended = cli::run(cluster.command(verb).env("GAGGLE_AS", name), "").await;
        assert!(ended.status == Some(0) && ended.err.contains("GAGGLE_AS") == is_told, "{ended:?}");
    }
    cluster.gaggle(&["login", "bob", "--json"]).await.json();
    assert!(cluster.gaggle(&["logout"]).await.out.contains("gaggle login bob --topology "));
    std::fs::remove_file(cluster.path("home/profiles/ann/key")).unwrap();
    let lost = cluster.gaggle(&["list", "--as", "ann"]).await;
    assert!(lost.status == Some(5) && lost.err.contains("gaggle login ann --password"), "{lost:?}");
}
