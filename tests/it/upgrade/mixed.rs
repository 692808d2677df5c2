//! The program of the last release beside this one: as a client, and as one host. `tests/release/mixed` runs these tests.

use std::collections::BTreeMap;

use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::task::block_in_place;

use super::{PROCESSES, check_new_setting_is_rejected};
use crate::data::released::{columns, read};
use crate::faults::cloning;
use gaggle_base::capability;
use gaggle_testkit::http::browser::{Browser, PASSWORD};
use gaggle_testkit::http::direct;
use gaggle_testkit::http::posts::{eventually, path, users};
use gaggle_testkit::processes::cli::{self, Ended, binary};
use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::{App, Cluster, HOSTS, PATIENCE, Status, Ups};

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
    start_with(cluster, ids, |id| LENSS3.contains(&id))
}

fn start_with(cluster: &Cluster, ids: &[&'static str], is_old: fn(&str) -> bool) -> BTreeMap<&'static str, Up> {
    let node = |id: &&'static str| {
        let program = if is_old(id) { release() } else { binary().to_owned() };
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
    cross_over(cluster).await;
    cluster.wait("converged", |status| status.is_healthy() && status.is_converged()).await;
}

/// Each program boosts and blocks at the other one's host. These commands differ between the versions.
async fn cross_over(cluster: &Cluster) {
    read(cluster, "boost ann/a3 --as bob --via lenss3", &[]).await;
    read(cluster, "block ann --as bob --via lenss3", &[]).await;
    assert_eq!(read(cluster, "list --as bob --via lenss3", &["joined", "joined_by"]).await, json!([[[], []]]));
    old_read(cluster, "boost ann/a3 --as ann --via lenss4", &[]).await;
    old_read(cluster, "block bob --as ann --via lenss4", &[]).await;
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
    check_new_setting_is_rejected(&cluster).await;
    stop_nodes(nodes);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of the release: run tests/release/mixed"]
async fn an_empty_host_is_filled_by_the_release() {
    let cluster = Cluster::prepare(Ups::One);
    cloning::fill_donor(&cluster, "lenss3", 2_000, capability::VERSION_OLDEST);
    let nodes = start_nodes(&cluster, &PROCESSES);
    cloning::wait_until_filled(&cluster, &[]).await;
    let events = cluster.gaggle(&["events"]).await.out;
    assert!(events.contains(": cloned"), "{events}");
    stop_nodes(nodes);
}

/// A primary of the release rejects a query with a field that it does not know.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of the release: run tests/release/mixed"]
async fn a_new_gateway_selects_from_the_primaries_of_the_release() {
    let cluster = Cluster::prepare(Ups::One);
    let nodes = start_with(&cluster, &PROCESSES, |id| id.starts_with('W'));
    cluster.wait("healthy", Status::is_healthy).await;
    block_in_place(|| {
        let [ann, bob] = ["ann", "bob"].map(|name| App::register(vec![cluster.gateways()[0].clone()], name));
        let act = |app: &App, path: &str, body| app.call("POST", &format!("/api/v1/{path}"), "", &body)["id"].clone();
        let post = ann.post("The #geese are back");
        ann.post("So are the ducks");
        act(&ann, "featured_tags", json!({"name": "geese"}));
        act(&ann, &format!("accounts/{}/follow", bob.id), json!({}));
        let list = act(&ann, "lists", json!({"title": "friends"}));
        let members = format!("lists/{}/accounts", list.as_str().unwrap());
        act(&ann, &members, json!({"account_ids": [bob.id]}));
        act(&bob, &format!("statuses/{}/favourite", post["id"].as_str().unwrap()), json!({}));
        act(&bob, "statuses", json!({"status": "@ann hello", "visibility": "direct"}));

        let expected = [
            ("timelines/public".to_owned(), 2),
            ("timelines/public?only_media=true".to_owned(), 0),
            (format!("accounts/{}/statuses?tagged=geese", ann.id), 1),
            (format!("accounts/{}/featured_tags", ann.id), 1),
            ("notifications?types[]=favourite&limit=1".to_owned(), 1),
            ("notifications?min_id=1".to_owned(), 2),
            ("conversations?min_id=1".to_owned(), 1),
            (members, 1),
        ];
        for (path, count) in expected {
            assert_eq!(ann.get(&format!("/api/v1/{path}")).as_array().unwrap().len(), count, "{path}");
        }
        assert_eq!(ann.get("/api/v2/notifications/unread_count")["count"], 2);
        check_further_queries_count(&ann, &cluster.gateways()[0]);
        check_password_retry(&cluster.gateways()[0]);
    });
    stop_nodes(nodes);
}

/// The gateway must skip the posts itself, so each further query counts against the rate limit of 1,000.
fn check_further_queries_count(ann: &App, gateway: &str) {
    for number in 0..100 {
        ann.post(&format!("no picture {number}"));
    }
    let agent: ureq::Agent = direct::agent().build().into();
    eventually("a request that counts several times", || {
        let url = format!("http://{gateway}/api/v1/timelines/public?only_media=true&limit=1");
        let response = agent.get(url).call().unwrap();
        let remaining: u32 = response.headers()["x-ratelimit-remaining"].to_str().unwrap().parse().unwrap();
        (response.status() == 200 && remaining < 997).then_some(())
    });
}

/// The key is a UUIDv7, as in the web UI. With any other, a primary of the release stores a secret under a new id.
fn check_password_retry(gateway: &str) {
    let key = uuid::Uuid::now_v7().to_string();
    let mut cat = Browser::at(gateway);
    cat.sign_up("cat", json!({})).ok();
    let agent: ureq::Agent = direct::agent().build().into();
    let change = json!({"current_password": PASSWORD, "password": "better horse"}).to_string();
    for attempt in 0..2 {
        let request = agent.post(format!("http://{gateway}/api/gaggle/password")).header("cookie", &cat.cookie);
        let request = request.header("sec-fetch-site", "same-origin").content_type("application/json");
        let response = request.header("idempotency-key", &key).send(&change).unwrap();
        assert_eq!(response.status(), 200, "attempt {attempt}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of the release: run tests/release/mixed"]
async fn the_release_reads_a_list_with_the_notice_of_a_failure() {
    let cluster = Cluster::start(Ups::One).await;
    let [ann] = block_in_place(|| users(&cluster.gateways()[0], ["ann"]));
    block_in_place(|| {
        let parent = ann.post("soon gone");
        let due = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(8);
        let reply = json!({"status": "late", "in_reply_to_id": parent["id"], "scheduled_at": due.to_string()});
        ann.call("POST", "/api/v1/statuses", "", &reply);
        ann.call("DELETE", &path(&parent, ""), "", &Value::Null);
        eventually("the notice", || ann.get("/api/v1/notifications").get(0).cloned());
    });
    let back = cluster.invite_back("ann").await;
    old_run(&cluster, &format!("login ann --code {}", back["code"].as_str().unwrap())).await.json();
    let listed = old_run(&cluster, "notifications --all --as ann").await;
    assert!(listed.out.contains("A scheduled post was not published"), "{listed:?}");
}
