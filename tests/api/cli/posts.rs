//! Commands for posts, profiles, devices, mutes and blocks.

use std::fs::File;
use std::process::Stdio;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::site::{OPEN, Site};
use gaggle_testkit::processes::cli::Ended;
use gaggle_testkit::processes::{Cluster, LOOK, PATIENCE, cli};

/// The users and their hosts.
const USERS: [(&str, &str); 2] = [("ann", "lenss3"), ("bob", "lenss4")];

/// Runs a command at the user's host with the other user's session token, so that it sees that user's writes.
async fn run(cluster: &Cluster, name: &str, arguments: &[&str]) -> Ended {
    let [(_, host), (other, _)] = if name == USERS[0].0 { USERS } else { [USERS[1], USERS[0]] };
    let token = |name: &str| cluster.path(&format!("home/profiles/{name}/token"));
    std::fs::copy(token(other), token(name)).unwrap();
    cluster.gaggle(&[arguments, &["--json", "--as", name, "--via", host]].concat()).await
}

/// The lines that a command prints.
async fn lines(cluster: &Cluster, name: &str, arguments: &[&str]) -> Vec<Value> {
    let ended = run(cluster, name, arguments).await;
    assert_eq!(ended.status, Some(0), "{arguments:?}: {ended:?}");
    ended.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

async fn id_of(cluster: &Cluster, name: &str, arguments: &[&str]) -> String {
    lines(cluster, name, arguments).await[0]["id"].as_str().unwrap().to_owned()
}

fn fields(lines: &[Value], names: [&str; 2]) -> Vec<Value> {
    lines.iter().map(|line| json!([line[names[0]], line[names[1]]])).collect()
}

/// A site where bob follows ann.
async fn ann_and_bob() -> Site {
    let cluster = Site::replicated(OPEN);
    for (name, host) in USERS {
        cluster.gaggle(&["login", name, "--json", "--via", host]).await.json();
    }
    lines(&cluster, "bob", &["join", "ann"]).await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_reply_like_edit_and_search() {
    let cluster = ann_and_bob().await;
    let hello = id_of(&cluster, "ann", &["post", "Helo, #geese"]).await;
    let shown = lines(&cluster, "bob", &["timeline"]).await;
    assert_eq!(fields(&shown, ["id", "text"]), [json!([hello, "Helo, #geese"])]);

    // A suffix of an id works whether or not the user has seen the post.
    let short = &hello[hello.len() - 6..];
    let answer = id_of(&cluster, "bob", &["reply", short, "Hello, @ann"]).await;
    assert_eq!(id_of(&cluster, "bob", &["like", short]).await, hello);
    assert_eq!(run(&cluster, "bob", &["like", short]).await.status, Some(4), "liked already");
    assert!(run(&cluster, "bob", &["pin", short]).await.err.contains("only your own posts"));
    lines(&cluster, "bob", &["boost", short]).await;
    lines(&cluster, "bob", &["bookmark", short]).await;
    assert_eq!(id_of(&cluster, "ann", &["pin", short]).await, hello);
    assert_eq!(id_of(&cluster, "ann", &["edit", "last", "Hello, #geese"]).await, hello);

    let thread = lines(&cluster, "ann", &["thread", &answer]).await;
    assert_eq!(fields(&thread, ["text", "reply_to"]), [json!(["Hello, #geese", null]), json!(["Hello, @ann", hello])]);
    assert_eq!(fields(&thread[..1], ["likes", "boosts"]), [json!([1, 1])]);
    assert_eq!(thread[0]["replies"], 1);
    let news = lines(&cluster, "ann", &["notifications"]).await;
    let kinds = ["join", "reply", "like", "boost"].map(|kind| json!([kind, "bob"]));
    assert_eq!(fields(&news, ["kind", "by"]), kinds);
    assert!(lines(&cluster, "ann", &["notifications"]).await.is_empty(), "they were read");
    assert_eq!(lines(&cluster, "ann", &["notifications", "--all"]).await.len(), 4);

    let texts = async |name, arguments: &[&str]| fields(&lines(&cluster, name, arguments).await, ["author", "text"]);
    let first = json!(["ann", "Hello, #geese"]);
    let second = json!(["bob", "Hello, @ann"]);
    assert_eq!(texts("bob", &["search", "hello"]).await, [second.clone(), first.clone()], "newest first");
    assert_eq!(texts("bob", &["search", "#geese"]).await, std::slice::from_ref(&first));
    assert_eq!(texts("bob", &["timeline", "--bookmarks"]).await, std::slice::from_ref(&first));
    assert_eq!(texts("ann", &["timeline", "--all"]).await, [first.clone(), second.clone()]);
    assert_eq!(texts("ann", &["timeline", "--all", "--since", "1h", "-n", "1"]).await, std::slice::from_ref(&second));
    assert!(texts("ann", &["timeline", "--all", "--until", "1h"]).await.is_empty());
    let start = shown[0]["at"].as_str().unwrap();
    assert!(texts("ann", &["timeline", "--all", "--until", start]).await.is_empty());
    assert_eq!(texts("ann", &["timeline", "--all", "--since", start]).await, [first.clone(), second.clone()]);
    let cursor = lines(&cluster, "ann", &["timeline", "--all"]).await[0]["cursor"].as_str().unwrap().to_owned();
    assert_eq!(texts("ann", &["timeline", "--all", "--since", &cursor]).await, std::slice::from_ref(&second));
    assert_eq!(texts("ann", &["timeline", "--all", "--until", &cursor]).await, std::slice::from_ref(&first));

    assert_eq!(run(&cluster, "bob", &["delete", &hello]).await.status, Some(5), "it is ann's");
    assert_eq!(id_of(&cluster, "ann", &["delete", short]).await, hello);
    assert!(texts("bob", &["search", "#geese"]).await.is_empty());
    assert_eq!(texts("bob", &["timeline", "--all"]).await, [second]);
    assert_eq!(run(&cluster, "bob", &["like", "no-such-post"]).await.status, Some(3));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ambiguous_id_is_rejected_and_a_retry_keeps_its_target() {
    let cluster = ann_and_bob().await;
    for name in ["ann", "bob"] {
        assert_eq!(id_of(&cluster, name, &["post", "hello", "--id", "hello"]).await, "hello");
    }
    lines(&cluster, "bob", &["timeline", "--all"]).await;
    let unclear = run(&cluster, "bob", &["like", "hello"]).await;
    assert!(unclear.err.contains("ann/hello") && unclear.err.contains("bob/hello"), "{unclear:?}");
    assert_eq!(id_of(&cluster, "bob", &["like", "ann/hello"]).await, "hello");

    // A retry replies to the post that was `last` at the first attempt.
    let reply = ["reply", "last", "One more thing", "--id", "more"];
    let first = lines(&cluster, "ann", &reply).await;
    let again = lines(&cluster, "ann", &reply).await;
    assert_eq!(fields(&first, ["seq", "origin"]), fields(&again, ["seq", "origin"]));
    let delete = ["delete", "last", "--id", "gone"];
    assert_eq!(id_of(&cluster, "ann", &delete).await, "more");
    assert_eq!(id_of(&cluster, "ann", &delete).await, "more");
}

/// Completes these words until the expected candidates appear. Completion times out on a busy cluster.
async fn offered(cluster: &Cluster, words: &[&str], expected: &[&str]) {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let mut command = cluster.command(&[&["--", "gaggle"], words].concat());
        command.env("GAGGLE_COMPLETE", "bash").env("_CLAP_IFS", "\n");
        command.env("_CLAP_COMPLETE_INDEX", words.len().to_string());
        let ended = cli::run(&mut command, "").await;
        let found: Vec<&str> = ended.out.lines().filter(|line| !line.starts_with('-')).collect();
        if found == expected {
            return;
        }
        assert!(Instant::now() < deadline, "{words:?}: {ended:?}");
        sleep(LOOK).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shell_completes_profiles_posts_and_commands() {
    let cluster = ann_and_bob().await;
    let hello = id_of(&cluster, "ann", &["post", "hello"]).await;
    lines(&cluster, "bob", &["timeline"]).await;
    offered(&cluster, &["post", "--as", ""], &["ann", "bob"]).await;
    offered(&cluster, &["reply", "--as", "bob", ""], &["last", &hello[hello.len() - 6..]]).await;
    offered(&cluster, &["man", "timel"], &["timeline"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_edit_profiles_mute_block_and_manage_devices() {
    let cluster = ann_and_bob().await;
    let about = ["profile", "--display-name", "Ann B.", "--about", "I like geese"];
    lines(&cluster, "ann", &about).await;
    let profile = &lines(&cluster, "bob", &["profile", "ann"]).await[0];
    assert_eq!(fields(std::slice::from_ref(profile), ["display_name", "about"]), [json!(["Ann B.", "I like geese"])]);
    assert_eq!((&profile["posts"], &profile["joined_by"]), (&json!(0), &json!(1)));
    assert_eq!(fields(&lines(&cluster, "bob", &["search", "@AN"]).await, ["name", "joined"]), [json!(["ann", 0])]);
    assert_eq!(lines(&cluster, "ann", &about).await[0]["about"], "I like geese", "the same again is no failure");
    let longest = "x".repeat(5_000);
    assert_eq!(lines(&cluster, "bob", &["profile", "--about", &longest]).await[0]["about"], longest);

    lines(&cluster, "ann", &["join", "#geese"]).await;
    lines(&cluster, "bob", &["post", "Look: #Geese"]).await;
    assert_eq!(lines(&cluster, "ann", &["timeline"]).await.len(), 1, "posts with a hashtag that one joined");
    lines(&cluster, "ann", &["leave", "#Geese"]).await;
    assert!(lines(&cluster, "ann", &["timeline"]).await.is_empty());
    lines(&cluster, "bob", &["delete", "last"]).await;

    lines(&cluster, "bob", &["mute", "ann"]).await;
    assert_eq!(lines(&cluster, "bob", &["list"]).await[0]["muted"], json!(["ann"]));
    lines(&cluster, "ann", &["post", "Who hears me?"]).await;
    assert!(lines(&cluster, "bob", &["timeline"]).await.is_empty());
    lines(&cluster, "bob", &["mute", "ann", "--undo"]).await;
    assert_eq!(lines(&cluster, "bob", &["timeline"]).await.len(), 1);
    lines(&cluster, "bob", &["block", "ann"]).await;
    assert_eq!(run(&cluster, "ann", &["join", "bob"]).await.status, Some(5));
    lines(&cluster, "bob", &["unblock", "ann"]).await;
    run(&cluster, "ann", &["join", "bob"]).await;
    lines(&cluster, "bob", &["block", "ann"]).await;
    lines(&cluster, "bob", &["unblock", "ann"]).await;
    assert!(lines(&cluster, "bob", &["followers"]).await.is_empty());
    lines(&cluster, "bob", &["block", "ann"]).await;

    // Another machine is another folder of profiles.
    let code = lines(&cluster, "ann", &["device", "add"]).await[0]["code"].as_str().unwrap().to_owned();
    let other = |arguments: &[&str]| {
        let mut command = cluster.command(&[arguments, &["--json", "--via", "lenss3"]].concat());
        command.env("GAGGLE_HOME", cluster.path("laptop"));
        async move { cli::run(&mut command, "").await }
    };
    assert_eq!(other(&["login", "ann", "--code", "wrong"]).await.status, Some(5));
    assert_eq!(other(&["login", "ann", "--code", &code]).await.json()["name"], "ann");
    other(&["post", "From my laptop"]).await.json();
    let devices = lines(&cluster, "ann", &["device", "list"]).await;
    assert_eq!(devices.iter().map(|device| &device["this"]).collect::<Vec<_>>(), [true, false]);
    let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap();
    assert!(devices.iter().all(|device| device["name"] == format!("gaggle on {}", machine.trim())), "{devices:?}");
    lines(&cluster, "ann", &["device", "revoke", &devices[1]["id"].as_str().unwrap()[..8]]).await;
    assert_eq!(other(&["post", "Still here?"]).await.status, Some(5));
    let code = lines(&cluster, "ann", &["device", "add"]).await[0]["code"].as_str().unwrap().to_owned();
    assert_eq!(other(&["login", "ann", "--code", &code]).await.json()["name"], "ann", "with a new key");
    other(&["post", "Back again"]).await.json();
    let again = other(&["login", "ann", "--code", "aaaa-bbbb-cccc"]).await;
    assert!(again.status == Some(0) && again.err.contains("was not checked"), "{again:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_un_command_undoes_its_counterpart() {
    let cluster = ann_and_bob().await;
    let post = id_of(&cluster, "bob", &["post", "hello"]).await;
    let of_post = ["like", "boost", "bookmark", "pin"].map(|command| (command, post.as_str()));
    for (command, subject) in of_post.into_iter().chain([("mute", "ann"), ("block", "ann")]) {
        let undo = format!("un{command}");
        lines(&cluster, "bob", &[command, subject]).await;
        lines(&cluster, "bob", &[&undo, subject]).await;
        for again in [&[undo.as_str(), subject][..], &[command, subject, "--undo"]] {
            assert_eq!(run(&cluster, "bob", again).await.status, Some(4), "{again:?}: nothing is left to undo");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rejected_or_repeated_block_does_not_unfollow() {
    let cluster = ann_and_bob().await;
    let joined = async || lines(&cluster, "bob", &["list"]).await[0]["joined"].clone();
    lines(&cluster, "bob", &["post", "hi", "--id", "used"]).await;
    assert_eq!(run(&cluster, "bob", &["block", "ann", "--id", "used"]).await.status, Some(2));
    assert_eq!(joined().await, json!(["ann"]), "it was refused");

    lines(&cluster, "bob", &["block", "ann", "--id", "first"]).await;
    lines(&cluster, "bob", &["block", "ann", "--undo"]).await;
    assert_eq!(joined().await, json!([]));
    lines(&cluster, "bob", &["join", "ann"]).await;
    lines(&cluster, "bob", &["block", "ann", "--id", "first"]).await;
    assert_eq!(joined().await, json!(["ann"]), "it was a repeat");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_and_mistyped_commands_change_nothing() {
    let cluster = ann_and_bob().await;
    let [one, other] = [id_of(&cluster, "ann", &["post", "one"]).await, id_of(&cluster, "ann", &["post", "two"]).await];
    for _ in 0..2 {
        assert_eq!(id_of(&cluster, "ann", &["delete", &one, "--id", "once"]).await, one);
    }
    let long = "x".repeat(5_001);
    for refused in [
        &["post", "--jsno"][..],
        &["post", "-j"],
        &["edit", "last", "--dry-run"],
        &["profile", "--display-name", "Ann", "--about", &long],
    ] {
        assert_eq!(run(&cluster, "ann", refused).await.status, Some(2), "{refused:?}");
    }
    assert_eq!(lines(&cluster, "ann", &["profile"]).await[0]["display_name"], "");
    cluster.gaggle(&["post", "--as", "ann", "--json", "--", "--meant"]).await.json();
    let texts: Vec<_> = lines(&cluster, "ann", &["timeline"]).await.iter().map(|post| post["text"].clone()).collect();
    assert_eq!(texts, ["two", "--meant"]);
    assert_eq!(id_of(&cluster, "ann", &["delete", &other, "--id", "once"]).await, other, "this is no retry");
}

/// As with `| less`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_reader_of_the_output_does_not_time_posts_out() {
    let cluster = Site::start();
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    std::fs::write(cluster.path("lines"), "a line\n".repeat(1_000)).unwrap();
    let mut post = cluster.command(&["post", "-", "--json", "--timeout", "5"]);
    post.stdin(File::open(cluster.path("lines")).unwrap()).stdout(Stdio::piped()).kill_on_drop(true);
    let post = post.spawn().unwrap();
    // The pause is what is tested: the pipe fills, and the timeout passes.
    sleep(Duration::from_secs(7)).await;
    let ended = post.wait_with_output().await.unwrap();
    assert_eq!((ended.status.code(), String::from_utf8_lossy(&ended.stdout).lines().count()), (Some(0), 1_000));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scripts_get_only_data_and_whole_lines() {
    let cluster = Site::start();
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.gaggle(&["post", "one\u{2028}line", "--json"]).await.json();
    cluster.wait("converged", |status| status.is_converged()).await;
    let nothing = cluster.gaggle(&["notifications"]).await;
    assert!(nothing.out.is_empty() && nothing.err.contains("nothing new"), "{nothing:?}");
    let exported = cluster.gaggle(&["export"]).await;
    assert!(exported.out.contains(r"one\u2028line"), "{exported:?}");
}
