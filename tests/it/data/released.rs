//! Data folders, backups and exports that earlier versions wrote, opened by a running cluster of this version.
//!
//! `tests/release/record` made the fixtures, and lists what happened in each. The expected values are what the program
//! that wrote a fixture shows for it.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};

use data_encoding::{BASE64, HEXLOWER};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::data::import_times::events;
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::http::uploads::download;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, Cluster, HOSTS, LOOK, PATIENCE, Status, Ups, cli};

const PASSWORD: &str = "correct horse battery";

/// A cluster that is not started yet, with the files of a fixture in its folder.
fn unpack(fixture: &str) -> Cluster {
    unpack_into(Cluster::prepare_small(Ups::One), fixture)
}

pub(crate) fn unpack_into(cluster: Cluster, fixture: &str) -> Cluster {
    let recorded = fs::read_to_string(format!("{}/tests/formats/{fixture}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let mut lines = recorded.lines().filter(|line| !line.starts_with('#')).peekable();
    while let Some(header) = lines.next() {
        let words: Vec<&str> = header.split(' ').collect();
        let path = cluster.path(words[1]);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let mut file = fs::File::create(path).unwrap();
        let content = std::iter::from_fn(|| lines.next_if(|line| line.starts_with(' '))).map(str::trim_start);
        if words[0] == "text" {
            content.for_each(|line| writeln!(file, "{line}").unwrap());
            continue;
        }
        file.set_len(words[2].parse().unwrap()).unwrap();
        for (offset, hex) in content.map(|line| line.split_once(' ').unwrap()) {
            file.write_all_at(&HEXLOWER.decode(hex.as_bytes()).unwrap(), offset.parse().unwrap()).unwrap();
        }
    }
    cluster
}

/// Removes the fixture's data folder, so that its backup or export is the only source.
fn without_store(cluster: Cluster) -> Cluster {
    fs::remove_dir_all(cluster.path("data")).unwrap();
    cluster
}

async fn restore(cluster: &Cluster) {
    cluster.gaggle(&["backup", "restore", "backup", "--host", "lenss4", "--json"]).await.json();
}

/// Starts the cluster, and waits until all hosts have the same data.
pub(crate) async fn start(cluster: &mut Cluster) {
    cluster.start_again().await;
    cluster.wait("converged", |status: &Status| status.is_healthy() && status.is_converged()).await;
}

/// Runs a command with the profiles in `home`.
async fn run_at(cluster: &Cluster, home: &str, arguments: &[&str], input: &str) -> cli::Ended {
    cli::run(cluster.command(arguments).arg("--json").env("GAGGLE_HOME", cluster.path(home)), input).await
}

/// Logs in with the key that the recorder derived from `seed`.
async fn login_with(cluster: &Cluster, home: &str, name: &str, seed: &str) -> cli::Ended {
    let folder = cluster.path(&format!("{home}/profiles/{name}"));
    DirBuilder::new().recursive(true).mode(0o700).create(&folder).unwrap();
    let pkcs8 = [HEXLOWER.decode(b"302e020100300506032b657004220420").unwrap(), format!("{seed:32}").into()].concat();
    let mut key = OpenOptions::new().write(true).create_new(true).mode(0o600).open(folder.join("key")).unwrap();
    writeln!(key, "-----BEGIN PRIVATE KEY-----\n{}\n-----END PRIVATE KEY-----", BASE64.encode(&pkcs8)).unwrap();
    run_at(cluster, home, &["login", name], "").await
}

pub(crate) async fn login(cluster: &Cluster, names: &[&str]) {
    for name in names {
        assert_eq!(login_with(cluster, "home", name, name).await.json()["name"], *name);
    }
}

/// The JSON lines of a command that succeeded, each reduced to the values of some keys.
pub(crate) fn columns(ended: &cli::Ended, keys: &[&str]) -> Value {
    assert_eq!(ended.status, Some(0), "{ended:?}");
    let lines = ended.out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.map(|line| keys.iter().map(|key| line[key].clone()).collect::<Value>()).collect()
}

/// Runs a command whose arguments are separated by spaces, and returns [`columns`] of its output.
pub(crate) async fn read(cluster: &Cluster, command: &str, keys: &[&str]) -> Value {
    columns(&run_at(cluster, "home", &command.split(' ').collect::<Vec<_>>(), "").await, keys)
}

/// Repeats a command until the cluster has raised its version, after which the command must succeed.
pub(crate) async fn once_upgraded(cluster: &Cluster, arguments: &[&str]) {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let ended = run_at(cluster, "home", arguments, "").await;
        if ended.status == Some(0) {
            return;
        }
        assert!(ended.err.contains("needs-upgrade") && Instant::now() < deadline, "{ended:?}");
        sleep(LOOK).await;
    }
}

/// The posts of `host-262ff237.txt`, in ann's timeline.
pub(crate) fn early_posts() -> [Value; 3] {
    [
        json!(["b1", "bob", "2026-12-27T09:46:31.745499Z", "first, from bob: é #geese"]),
        json!(["a1", "ann", "2026-12-27T09:46:31.859216Z", "second, from ann"]),
        json!(["b2", "bob", "2026-12-27T09:46:31.979268Z", "third, after the backup"]),
    ]
}

/// Both users still have their keys, every host shows these posts, and new posts reach every host.
pub(crate) async fn check_early(cluster: &Cluster, posts: &[Value]) {
    login(cluster, &["ann", "bob"]).await;
    for host in HOSTS {
        let timeline = read(cluster, &format!("timeline --as ann --via {host}"), &["id", "author", "at", "text"]).await;
        assert_eq!(timeline, json!(posts), "{host}");
    }
    assert_eq!(read(cluster, "list --as bob", &["joined", "joined_by"]).await, json!([[[], ["ann"]]]));
    assert_eq!(read(cluster, "search #geese", &["id"]).await, json!([["b1"]]));
    read(cluster, "post new --as bob --via lenss4 --ack all", &[]).await;
    read(cluster, "like bob/b1 --as ann --via lenss3", &[]).await;
    assert_eq!(read(cluster, "timeline -n 1 --as ann --via lenss3", &["text"]).await, json!([["new"]]));
    cluster.wait("converged", |status| status.is_healthy() && status.is_converged()).await;
}

/// Three processes of lenss3 find its early store at once. The backup of lenss4 lags, and lenss1 is empty.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_early_cluster_is_migrated_and_converges() {
    let mut cluster = unpack_into(Cluster::prepare(Ups::One), "host-262ff237.txt");
    restore(&cluster).await;
    start(&mut cluster).await;
    check_early(&cluster, &early_posts()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_early_backup_is_migrated() {
    let mut cluster = without_store(unpack("host-262ff237.txt"));
    restore(&cluster).await;
    start(&mut cluster).await;
    check_early(&cluster, &early_posts()[..2]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_early_store_that_the_first_release_has_written_to_is_migrated() {
    let mut cluster = unpack("host-262ff237-continued.txt");
    start(&mut cluster).await;
    login(&cluster, &["cat"]).await;
    assert_eq!(read(&cluster, "timeline --as cat", &["text"]).await, json!([["later"]]));
    check_early(&cluster, &early_posts()).await;
}

/// Each host raises its store by many versions without waiting for the others, and has posts that they lack.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hosts_that_were_stopped_with_unreplicated_writes_are_upgraded_together() {
    let mut cluster = unpack("hosts-version-9-apart.txt");
    start(&mut cluster).await;
    login(&cluster, &["ann", "eve"]).await;

    let public = HOSTS.map(|host| [format!("{host}-public")]);
    let all = HOSTS.map(|host| ["public", "followers"].map(|audience| [format!("{host}-{audience}")])).concat();
    let all = json!([vec![["common".to_owned()]], all].concat());
    for host in HOSTS {
        let ids = async |command: &str| read(&cluster, &format!("{command} --via {host}"), &["id"]).await;
        assert_eq!(ids("timeline --as ann").await, all, "{host}");
        assert_eq!(ids("timeline --user bob --as eve").await, json!(public), "{host}");
        assert_eq!(ids("search #apart --as eve").await.as_array().unwrap().len(), public.len(), "{host}");
    }
    read(&cluster, "post new --as ann --ack all", &[]).await;
}

/// Checks what the scenario `version-3` wrote, as far as an export contains it.
async fn check_content(cluster: &Cluster) {
    login(cluster, &["eve", "bob", "ann"]).await;
    let keys = ["id", "author", "text", "reply_to", "likes", "boosts", "replies", "warning"];
    let home = json!([
        ["b1", "bob", "hello #geese", null, 1, 1, 1, null],
        ["a1", "ann", "hello, @bob", "b1", 0, 0, 0, null],
        ["b2", "bob", "a typo", null, 0, 0, 0, "spelling"],
    ]);
    assert_eq!(read(cluster, "timeline", &keys).await, home);
    assert_eq!(read(cluster, "thread bob/b1", &["id"]).await, json!([["b1"], ["a1"]]));
    assert_eq!(read(cluster, "timeline --bookmarks", &["id"]).await, json!([["b1"]]));
    let lists = read(cluster, "list", &["users", "joined", "joined_by", "blocked"]).await;
    assert_eq!(lists, json!([[["ann", "bob", "dan", "eve"], ["bob"], ["bob"], ["eve"]]]));
    assert_eq!(read(cluster, "profile", &["display_name", "about"]).await, json!([["Ann B.", "I like geese"]]));
    let notifications = read(cluster, "notifications --all --as bob", &["kind", "by"]).await;
    let expected = json!([["join", "ann"], ["reply", "ann"], ["like", "ann"], ["boost", "ann"]]);
    assert_eq!(notifications, expected);
    assert_eq!(read(cluster, "suspend", &["name"]).await, json!([["sam"]]));
    assert!(login_with(cluster, "home", "sam", "sam").await.err.contains(r#""error":"suspended""#));
    assert!(run_at(cluster, "home", &["join", "ann", "--as", "eve"], "").await.err.contains(r#""error":"blocked""#));

    let app = App::at(cluster.gateways().into(), "");
    let statuses = |name: &str, query: &str| {
        let id = text(&app.get(&format!("/api/v1/accounts/lookup?acct={name}"))["id"]);
        app.get(&format!("/api/v1/accounts/{id}/statuses{query}"))
    };
    let unlisted = &statuses("dan", "")[0];
    assert_eq!((&unlisted["content"], &unlisted["visibility"]), (&json!("<p>not listed</p>"), &json!("unlisted")));
    assert!(text(&statuses("bob", "?pinned=true")[0]["content"]).contains("geese"));
    let history = app.get(&format!("/api/v1/statuses/{}/history", text(&statuses("bob", "")[0]["id"])));
    assert_eq!((&history[0]["content"], &history[1]["content"]), (&json!("<p>a tpyo</p>"), &json!("<p>a typo</p>")));
}

/// Checks what only stores and backups contain: credentials, and the ids of requests that were already done.
async fn check_credentials(cluster: &Cluster) {
    assert_eq!(read(cluster, "device list", &["this"]).await, json!([[true], [false]]));
    assert_eq!(login_with(cluster, "phone", "ann", "ann-phone").await.json()["name"], "ann");
    for name in ["ann", "dan"] {
        let ended = run_at(cluster, "laptop", &["login", name, "--password"], PASSWORD).await;
        assert_eq!(ended.json()["name"], name);
    }
    cluster.gaggle(&["post", "hello #geese", "--id", "b1", "--as", "bob", "--json"]).await.json();
    assert_eq!(read(cluster, "search #geese", &["id"]).await, json!([["b1"]]), "a retry has no second effect");
}

/// The times of two posts of `host-2f6f3f83.txt`.
async fn check_release_times(cluster: &Cluster) {
    let times =
        json!([["2026-12-27T09:46:36.184399Z", null], ["2026-12-27T09:46:36.525092Z", "2026-12-27T09:46:36.646582Z"]]);
    assert_eq!(read(cluster, "timeline --user bob", &["at", "edited"]).await, times);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_the_release_opens_whole() {
    let mut cluster = unpack("host-2f6f3f83.txt");
    start(&mut cluster).await;
    check_content(&cluster).await;
    check_release_times(&cluster).await;
    check_credentials(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_of_the_release_is_restored_whole() {
    let mut cluster = without_store(unpack("host-2f6f3f83.txt"));
    restore(&cluster).await;
    start(&mut cluster).await;
    check_content(&cluster).await;
    check_release_times(&cluster).await;
    check_credentials(&cluster).await;
}

/// Imports a fixture's export, and checks that a new export has the same events at the same times.
async fn import_whole(fixture: &str) -> Cluster {
    let mut cluster = without_store(unpack(fixture));
    start(&mut cluster).await;
    read(&cluster, "import export.jsonl", &[]).await;
    cluster.wait("converged", Status::is_converged).await;
    let recorded = fs::read_to_string(cluster.path("export.jsonl")).unwrap();
    let mut recorded = events(&recorded);
    let mut exported = events(&cluster.gaggle(&["export"]).await.out);
    // A poll that has ended since the recording is announced at some moment after the import.
    exported.retain(|event| recorded.contains(event) || !event.contains(r#""poll_end""#));
    // A follow is repeated when a block ends its effect.
    exported.sort();
    exported.dedup();
    recorded.sort();
    recorded.dedup();
    assert_eq!(exported, recorded);
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_of_the_release_is_imported_whole() {
    let cluster = import_whole("host-2f6f3f83.txt").await;
    check_content(&cluster).await;
    check_release_times(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_of_the_second_release_is_imported_whole() {
    check_content(&import_whole("host-c640e3dc.txt").await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_the_second_release_opens_whole() {
    let mut cluster = unpack("host-c640e3dc.txt");
    start(&mut cluster).await;
    check_content(&cluster).await;
    check_credentials(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_of_the_second_release_is_restored_whole() {
    let mut cluster = without_store(unpack("host-c640e3dc.txt"));
    restore(&cluster).await;
    start(&mut cluster).await;
    check_content(&cluster).await;
    check_credentials(&cluster).await;
}

/// Checks what the scenarios `version-4` and `version-5` wrote: every post has the audience that it had.
async fn check_restricted(cluster: &Cluster) {
    login(cluster, &["ann", "bob", "eve"]).await;
    let posts = [json!(["for everybody", 0]), json!(["for followers", 1]), json!(["for @eve", 0])];
    let [public, followers, direct] = &posts;
    for (name, expected) in
        [("ann", json!(posts)), ("bob", json!([public, followers])), ("eve", json!([public, direct]))]
    {
        assert_eq!(
            read(cluster, &format!("timeline --user ann --as {name}"), &["text", "likes"]).await,
            expected,
            "{name}"
        );
    }
    assert_eq!(read(cluster, "requests --as ann", &["name"]).await, json!([["eve"]]));
    let app = App::at(cluster.gateways().into(), "");
    let ann = app.get("/api/v1/accounts/lookup?acct=ann");
    assert_eq!((&ann["locked"], &ann["followers_count"]), (&json!(true), &json!(1)));
    let anonymous = app.get(&format!("/api/v1/accounts/{}/statuses", text(&ann["id"])));
    let contents: Vec<&Value> = anonymous.as_array().unwrap().iter().map(|status| &status["content"]).collect();
    assert_eq!(contents, ["<p>for everybody</p>"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_version_4_keeps_every_audience() {
    let mut cluster = unpack("host-version-4.txt");
    start(&mut cluster).await;
    check_restricted(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_of_version_4_keeps_every_audience() {
    let mut cluster = without_store(unpack("host-version-4.txt"));
    restore(&cluster).await;
    start(&mut cluster).await;
    check_restricted(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_of_version_4_keeps_every_audience() {
    let mut cluster = without_store(unpack("host-version-4.txt"));
    start(&mut cluster).await;
    once_upgraded(&cluster, &["import", "export.jsonl"]).await;
    cluster.wait("converged", Status::is_converged).await;
    check_restricted(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_version_5_keeps_every_audience() {
    let mut cluster = unpack("host-version-5.txt");
    start(&mut cluster).await;
    check_restricted(&cluster).await;
}

/// Checks what the scenario `version-6` wrote: every host serves the files, and texts are read by the same rules.
async fn check_pictures(cluster: &Cluster) {
    login(cluster, &["ann", "bob"]).await;
    let texts = json!([["look :goose: #col·lecció"], ["ask @bob.sky.example"], ["x".repeat(999) + "❤️"]]);
    assert_eq!(read(cluster, "timeline --user ann --as bob", &["text"]).await, texts);
    assert_eq!(read(cluster, "search #col·leccio --as bob", &["id"]).await, json!([["a1"]]));
    assert_eq!(read(cluster, "notifications --as bob", &[]).await, json!([]));
    for gateway in cluster.gateways() {
        let app = App::at(vec![gateway], "");
        let ann = app.get("/api/v1/accounts/lookup?acct=ann");
        let post = &app.get(&format!("/api/v1/accounts/{}/statuses?only_media=true", text(&ann["id"])))[0];
        let picture = &post["media_attachments"][0];
        let emoji = &post["emojis"][0];
        assert_eq!((&picture["description"], &emoji["shortcode"]), (&json!("a night"), &json!("goose")));
        for (url, width) in [(&picture["url"], 6), (&ann["avatar"], 4), (&emoji["url"], 2)] {
            assert_eq!(image::load_from_memory(&download(url)).unwrap().width(), width, "{url}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_version_6_keeps_its_pictures_and_texts() {
    let mut cluster = unpack("host-version-6.txt");
    start(&mut cluster).await;
    check_pictures(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_of_version_6_keeps_its_pictures_and_texts() {
    let mut cluster = without_store(unpack("host-version-6.txt"));
    restore(&cluster).await;
    start(&mut cluster).await;
    check_pictures(&cluster).await;
}

/// Checks what the scenario `version-7` wrote.
async fn check_club(cluster: &Cluster) {
    login(cluster, &["ann", "bob"]).await;
    assert_eq!(read(cluster, "admin list", &["name", "role"]).await, json!([["ann", "admin"]]));
    assert_eq!(read(cluster, "timeline --list Friends --as bob", &["text"]).await, json!([["when?"]]));
    let app = App::at(cluster.gateways().into(), "");
    let newest = |name: &str| {
        let id = text(&app.get(&format!("/api/v1/accounts/lookup?acct={name}"))["id"]);
        app.get(&format!("/api/v1/accounts/{id}/statuses"))[0].take()
    };
    let options = json!([{"title": "Monday", "votes_count": 0}, {"title": "Friday", "votes_count": 1}]);
    assert_eq!(newest("ann")["poll"]["options"], options);
    assert_eq!(newest("dan")["quote"]["quoted_status"]["content"], "<p>first</p>");
    let records = read(cluster, "export", &["setting"]).await;
    for collection in ["scheduled_post", "filter"] {
        assert!(records.as_array().unwrap().contains(&json!([collection])), "{collection}: {records}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_version_7_keeps_its_polls_and_lists() {
    let mut cluster = unpack("host-version-7.txt");
    start(&mut cluster).await;
    check_club(&cluster).await;
}

/// A store with packed rows is too large for a fixture of this kind: `disk-2.txt` has its format.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_version_8_opens() {
    let mut cluster = unpack("host-version-8.txt");
    start(&mut cluster).await;
    check_club(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_of_version_7_keeps_its_polls_and_lists() {
    let mut cluster = without_store(unpack("host-version-7.txt"));
    start(&mut cluster).await;
    once_upgraded(&cluster, &["import", "export.jsonl"]).await;
    cluster.wait("converged", Status::is_converged).await;
    check_club(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_version_9_keeps_its_privacy_settings() {
    let mut cluster = unpack("host-version-9.txt");
    start(&mut cluster).await;
    check_club(&cluster).await;
    let eve = App::at(cluster.gateways().into(), "").get("/api/v1/accounts/lookup?acct=eve");
    let found = json!([eve["indexable"], eve["hide_collections"], eve["avatar_description"]]);
    assert_eq!(found, json!([false, true, "a goose"]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_version_10_opens_with_its_derived_rows() {
    let mut cluster = unpack("host-version-10.txt");
    start(&mut cluster).await;
    check_club(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_folders_of_versions_11_and_12_open_whole() {
    for fixture in ["host-version-11.txt", "host-version-12.txt"] {
        let mut cluster = unpack(fixture);
        start(&mut cluster).await;
        check_club(&cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_folders_of_versions_13_and_14_count_a_repeated_like_once() {
    for fixture in ["host-version-13.txt", "host-version-14.txt"] {
        let mut cluster = unpack(fixture);
        start(&mut cluster).await;
        check_club(&cluster).await;
        let app = App::at(cluster.gateways().into(), "");
        let gil = text(&app.get("/api/v1/accounts/lookup?acct=gil")["id"]);
        assert_eq!(app.get(&format!("/api/v1/accounts/{gil}/statuses"))[0]["favourites_count"], 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_version_15_keeps_its_lock() {
    let mut cluster = unpack("host-version-15.txt");
    start(&mut cluster).await;
    check_club(&cluster).await;
    for (name, is_locked) in [("sam", true), ("sue", false)] {
        let mut browser = Browser::at(&cluster.gateways()[0]);
        browser.log_in(name, PASSWORD, "").is(403, "suspended");
        assert_eq!(browser.cookie.is_empty(), is_locked, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_of_version_15_keeps_its_lock() {
    let cluster = import_whole("host-version-15.txt").await;
    assert!(cluster.gaggle(&["export"]).await.out.contains("suspension_lock"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_and_an_export_of_version_16_keep_their_long_post() {
    let mut opened = unpack("host-version-16.txt");
    start(&mut opened).await;
    check_club(&opened).await;
    for cluster in [opened, import_whole("host-version-16.txt").await] {
        assert!(cluster.gaggle(&["export"]).await.out.contains(&"👩‍👩‍👧‍👦".repeat(1_000)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_and_an_export_of_version_17_keep_their_late_edit() {
    let mut opened = unpack("host-version-17.txt");
    start(&mut opened).await;
    check_club(&opened).await;
    for cluster in [opened, import_whole("host-version-17.txt").await] {
        assert!(cluster.gaggle(&["export"]).await.out.contains("late edit"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_posts_of_release_17_keep_their_readers() {
    let mut cluster = unpack_into(Cluster::prepare(Ups::One), "host-0217f2c2-audiences.txt");
    start(&mut cluster).await;
    login(&cluster, &["ann", "hal"]).await;

    let posts = read(&cluster, "timeline --user ida --as ann", &["text", "members_only"]).await;
    assert_eq!(posts, json!([["local only", null], ["members only", true]]));
    let id = text(&read(&cluster, "timeline --user ida --as ann", &["id"]).await[0][0]);
    let quote = run_at(&cluster, "home", &["quote", &format!("ida/{id}"), "look", "--as", "ann"], "").await;
    assert!(quote.err.contains("allow"), "{quote:?}");

    // That release has only suspended the follow.
    read(&cluster, "unblock ann --as hal", &[]).await;
    assert_eq!(read(&cluster, "followers --as hal", &["name"]).await, json!([]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_version_18_keeps_its_audiences() {
    let mut cluster = unpack_into(Cluster::prepare(Ups::One), "host-version-18.txt");
    start(&mut cluster).await;
    login(&cluster, &["ann", "hal"]).await;
    let posts = read(&cluster, "timeline --user ida --as ann", &["text", "members_only"]).await;
    assert_eq!(posts, json!([["local only", true], ["members only", true]]));
    let export = cluster.gaggle(&["export"]).await.out;
    let reply = export.lines().find(|line| line.contains("a reply for followers")).unwrap();
    assert!(reply.contains(r#""members_only":true"#), "{reply}");
}

const FEDERATING: [&str; 6] = [
    "host-4bb57866.txt",
    "host-2a59f548.txt",
    "host-822c9c7a.txt",
    "host-83fa67d8.txt",
    "host-8beed278.txt",
    "host-0217f2c2.txt",
];

/// Checks what the scenarios with federation wrote. This cluster does not federate, so the outbox stays.
async fn check_federation(cluster: &Cluster) {
    check_club(cluster).await;
    let home = read(cluster, "timeline --as bob", &["text"]).await;
    assert_eq!(home, json!([["from afar"], ["undelivered"]]));
    assert_eq!(read(cluster, "profile --as bob", &["joined", "joined_by"]).await, json!([[2, 1]]));
    let status = cluster.gaggle(&["federation", "status", "--json"]).await.json();
    assert_eq!(json!([status["delayed"], status["rules"][0]["domain"]]), json!([1, "spam.example"]));
    assert!(text(&status["url"]).starts_with("http://127.0.0.1:"), "{status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_of_a_federating_release_keeps_its_federation_data() {
    for fixture in FEDERATING {
        let mut cluster = unpack_into(Cluster::prepare(Ups::One), fixture);
        cluster.gaggle(&["backup", "verify", "backup", "--json"]).await.json();
        start(&mut cluster).await;
        check_federation(&cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_automatic_backup_of_a_federating_release_keeps_its_federation_data() {
    for fixture in FEDERATING {
        let mut cluster = without_store(unpack(fixture));
        let checked = cluster.gaggle(&["backup", "check", "destination", "--json"]).await.json();
        let rows = format!("destination/backups/{}/{}.rows", text(&checked["series"]), text(&checked["id"]));
        cluster.gaggle(&["backup", "restore", &rows, "--host", "lenss4", "--json"]).await.json();
        start(&mut cluster).await;
        check_federation(&cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_of_a_federating_release_keeps_its_polls_and_lists() {
    for fixture in FEDERATING {
        let mut cluster = without_store(unpack(fixture));
        start(&mut cluster).await;
        once_upgraded(&cluster, &["import", "export.jsonl"]).await;
        cluster.wait("converged", Status::is_converged).await;
        check_club(&cluster).await;
    }
}
