//! What a host does during a partition, and how the cluster recovers without an operator. The cases are a wrong clock,
//! a cancelled scheduled post, and a name that is registered on both sides. The partition is simulated by running the
//! sides one after the other.

use std::net::Ipv4Addr;
use std::process::Stdio;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};

use gaggle_testkit::http::posts::{eventually, path, post};
use gaggle_testkit::http::uploads::upload;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::cli::binary;
use gaggle_testkit::processes::site::{self, Site};
use gaggle_testkit::processes::{App, Postgres, clock, skip};
use gaggle_testkit::samples::media as samples;

const ALL: [&str; 3] = ["A", "B", "C"];
const SCHEDULED: &str = "/api/v1/scheduled_statuses";
const PUBLIC: &str = "/api/v1/timelines/public";

/// Three hosts at the newest cluster version, and a user at A. `None` if their clocks cannot be set.
async fn cluster() -> Option<(Site, App)> {
    if clock::library().is_none() {
        skip("no clock can be wrong, because libfaketime is not installed");
        return None;
    }
    let mut site = Site::new(&ALL.map(|id| (id, Some(Ipv4Addr::LOCALHOST))), "[people]\nregistration = \"open\"");
    start(&mut site, &ALL, 0).await;
    healed(&site).await;
    let client = site.client(site.identity("A")).await;
    site::eventually("version 10", async || client.require(10).await).await;
    let ann = App::register(vec![site.gateway("A").to_string()], "ann");
    healed(&site).await;
    Some((site, ann))
}

fn set_clock(site: &Site, id: &str, seconds: i64) {
    clock::set(&site.path(&format!("clock-{id}")), seconds);
}

async fn start(site: &mut Site, ids: &[&'static str], seconds_ahead: i64) {
    for id in ids {
        set_clock(site, id, seconds_ahead);
        let program = [clock::wrapper(&site.path(&format!("clock-{id}"))), vec![binary().to_owned()]].concat();
        site.start_with(&program, &[id]).await;
    }
}

/// Stops B and C, and starts A.
async fn switch_to_a(site: &mut Site, seconds_ahead: i64) {
    ["B", "C"].into_iter().for_each(|id| site.kill(id));
    start(site, &["A"], seconds_ahead).await;
}

async fn healed(site: &Site) {
    // Other tests may keep the disk busy.
    let is_of_load = |alarm: &Value| text(alarm).contains("is slow");
    for id in ALL {
        let agree = |hosts: &Value| (1..3).all(|host| hosts[host]["digest"] == hosts[0]["digest"]);
        site.wait(id, "health", |status| {
            status["alarms"].as_array().is_some_and(|all| all.iter().all(is_of_load)) && agree(&status["hosts"])
        })
        .await;
    }
}

fn at(site: &Site, id: &str, user: &App) -> App {
    App { gateways: vec![site.gateway(id).to_string()], ..user.clone() }
}

fn in_seconds(seconds: u64) -> Timestamp {
    Timestamp::now() + Duration::from_secs(seconds)
}

fn date(value: &Value) -> Timestamp {
    text(value).parse().unwrap()
}

/// The id, time and picture of each scheduled post. URLs differ between gateways.
fn pending(list: &Value) -> Vec<Value> {
    let summary = |one: &Value| json!([one["id"], one["scheduled_at"], one["media_attachments"][0]["id"]]);
    list.as_array().unwrap().iter().map(summary).collect()
}

fn contents(list: &Value) -> Vec<String> {
    list.as_array().unwrap().iter().map(|status| text(&status["content"])).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn dates_follow_the_corrected_clock_of_a_host_that_booted_ten_days_ahead() {
    let begun = Timestamp::now();
    let Some((mut site, ann)) = cluster().await else { return };
    site.kill("A");
    switch_to_a(&mut site, 864_000).await;
    let wrong = ann.post("ahead");
    assert!(date(&wrong["created_at"]) > in_seconds(800_000), "{wrong}");
    set_clock(&site, "A", 0);
    // Until A reads its new clock, it would use its peers' time, which lags by the delay of a heartbeat.
    tokio::time::sleep(clock::READ_AFTER).await;
    start(&mut site, &["B", "C"], 0).await;
    healed(&site).await;

    let events = async || Some(site.gaggle("B", &["events", "--json"]).await.out);
    site::eventually("the event", async || events().await.filter(|out| out.contains("ahead of most clocks")).ok_or(()))
        .await;
    let is_right = |value: &Value| (begun..in_seconds(1)).contains(&date(value));
    let mut last = wrong.clone();
    for id in ALL {
        let ann = at(&site, id, &ann);
        eventually("the post's new date", || is_right(&ann.get(&path(&wrong, ""))["created_at"]).then_some(()));
        let before = Timestamp::now().as_millisecond();
        let new = ann.post(id);
        assert!(is_right(&new["created_at"]) && date(&new["created_at"]).as_millisecond() >= before, "{new}");
        assert!(text(&new["id"]) > text(&last["id"]));
        last = new;
    }
    let bob = App::register(ann.gateways.clone(), "bob");
    let poll = post(&bob, &json!({"status": "@ann which?", "poll": {"options": ["a", "b"], "expires_in": 2}}));
    assert!(date(&poll["poll"]["expires_at"]) < in_seconds(3) && date(&poll["account"]["created_at"]) < in_seconds(0));
    let ended = eventually("the end of the poll", || bob.get("/api/v1/notifications").get(0).cloned());
    let edited = ann.call("PUT", &path(&last, ""), "", &json!({"status": "edited"}));
    let boost = bob.call("POST", &path(&last, "/reblog"), "", &Value::Null);
    site.gaggle("B", &["login", "cat", "--json"]).await.json();
    let posted = site.gaggle("B", &["post", "by the CLI", "--json"]).await.json();
    let listed = site.gaggle("B", &["timeline", "--until", &in_seconds(60).to_string(), "--json"]).await.json();
    let export = site.gaggle("C", &["export"]).await.out;
    let lines: Vec<Value> = export.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(lines.len() >= 9, "{export}");
    let shown = [&ended["created_at"], &edited["edited_at"], &boost["created_at"], &posted["at"], &listed["at"]];
    for (number, value) in shown.into_iter().chain(lines.iter().map(|line| &line["at"])).enumerate() {
        assert!(is_right(value), "{number}: {value}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn an_isolated_host_waits_and_then_loses_to_a_cancellation_and_a_postponement() {
    let Some((mut site, ann)) = cluster().await else { return };
    let [cancelled, postponed, _] = ["cancelled", "postponed", "kept"].map(|words| {
        let picture = upload(&ann, &samples::jpeg((32, 32), 1, None));
        let due = in_seconds(1_000).to_string();
        let stored = post(&ann, &json!({"status": words, "media_ids": [picture["id"]], "scheduled_at": due}));
        format!("{SCHEDULED}/{}", text(&stored["id"]))
    });
    healed(&site).await;
    site.kill("A");
    at(&site, "B", &ann).call("DELETE", &cancelled, "", &Value::Null);
    let moved =
        at(&site, "B", &ann).call("PUT", &postponed, "", &json!({"scheduled_at": in_seconds(5_000).to_string()}));

    switch_to_a(&mut site, 1_000).await;
    let log = || std::fs::read_to_string(site.path("A.log")).unwrap();
    eventually("the jobs to wait", || log().contains("irreversible jobs wait").then_some(()));
    assert_eq!(ann.get(PUBLIC), json!([]));
    set_clock(&site, "A", 1_400);
    eventually("the end of the wait", || (ann.get(SCHEDULED) == json!([])).then_some(()));
    assert_eq!(contents(&ann.get(PUBLIC)).len(), 3);

    start(&mut site, &["B", "C"], 1_400).await;
    healed(&site).await;
    for ann in ALL.map(|id| at(&site, id, &ann)) {
        let state = || (contents(&ann.get(PUBLIC)), pending(&ann.get(SCHEDULED)));
        eventually("the merge", || (state() == (vec!["<p>kept</p>".into()], pending(&json!([moved])))).then_some(()));
    }
    ALL.into_iter().for_each(|id| set_clock(&site, id, 5_000));
    eventually("the new time", || (ann.get(SCHEDULED) == json!([])).then_some(()));
    assert_eq!(contents(&ann.get(PUBLIC)), ["<p>postponed</p>", "<p>kept</p>"]);
    assert_eq!(ann.get(PUBLIC)[0]["media_attachments"][0]["id"], moved["media_attachments"][0]["id"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn the_second_zoe_learns_her_name_logs_in_with_the_old_one_and_gets_her_replies() {
    let Some((mut site, ann)) = cluster().await else { return };
    site.kill("A");
    site.gaggle("B", &["login", "zoe", "--json"]).await.json();
    switch_to_a(&mut site, 0).await;
    let zoe = App::register(ann.gateways.clone(), "zoe");
    let hello = zoe.post("hello");
    start(&mut site, &["B", "C"], 0).await;
    healed(&site).await;

    let notice = eventually("the notice", || zoe.get("/api/v1/announcements").get(0).cloned());
    let name = text(&zoe.get("/api/v1/accounts/verify_credentials")["username"]);
    assert!(name.starts_with("zoe~") && text(&notice["content"]).contains(&name), "{notice}");
    zoe.call("POST", &format!("/api/v1/announcements/{}/dismiss", text(&notice["id"])), "", &Value::Null);
    assert_eq!(
        (&zoe.get("/api/v1/announcements")[0]["read"], ann.get("/api/v1/announcements")),
        (&json!(true), json!([]))
    );

    let reply = post(&ann, &json!({"status": "@zoe psst", "visibility": "direct", "in_reply_to_id": hello["id"]}));
    assert!(reply["mentions"][0]["id"] == zoe.id && text(&reply["content"]).contains(&name), "{reply}");
    assert_eq!(zoe.get("/api/v1/notifications")[0]["status"]["id"], reply["id"]);
    let others = site.gaggle("A", &["timeline", "--direct", "--json"]).await;
    assert!(others.status == Some(0) && !others.out.contains("psst"), "{others:?}");

    let mut login = tokio::process::Command::new(binary());
    login.args(["login", "zoe", "--password", "--json"]).env_remove("GAGGLE_AS");
    login.env("GAGGLE_TOPOLOGY", site.path("b/site.toml")).env("GAGGLE_HOME", site.path("laptop"));
    let ended = gaggle_testkit::processes::cli::run(&mut login, "correct horse\n").await;
    assert!(ended.json()["name"] == name && ended.err.contains("your name is now"), "{ended:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn a_gateway_with_a_wrong_clock_uses_the_clusters_time_for_expiry() {
    let Some((site, ann)) = cluster().await else { return };
    let bob = App::register(ann.gateways.clone(), "bob");
    let poll = post(&bob, &json!({"status": "which?", "poll": {"options": ["a", "b"], "expires_in": 3_600}}));
    ann.call("POST", &format!("/api/v1/accounts/{}/mute", bob.id), "", &json!({"duration": 3_600}));
    set_clock(&site, "A", 86_400);
    site.wait("B", "the alarm", |status| status["alarms"].to_string().contains("clock")).await;
    eventually("an open poll", || (bob.get(&path(&poll, ""))["poll"]["expired"] == false).then_some(()));
    assert_eq!(ann.get(&format!("/api/v1/accounts/relationships?id[]={}", bob.id))[0]["muting"], true);
    let filter =
        ann.call("POST", "/api/v2/filters", "", &json!({"title": "t", "context": ["home"], "expires_in": 600}));
    assert!((in_seconds(300)..in_seconds(900)).contains(&date(&filter["expires_at"])), "{filter}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn the_mirror_corrects_the_dates_that_it_has_copied() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    let Some((mut site, ann)) = cluster().await else { return };
    site.kill("A");
    switch_to_a(&mut site, 864_000).await;
    ann.post("ahead");
    let mut mirror = tokio::process::Command::new(binary());
    mirror.env("GAGGLE_TOPOLOGY", site.path("a/site.toml")).env("GAGGLE_HOME", site.path("mirror"));
    let _running =
        mirror.args(["mirror", &postgres.address()]).stderr(Stdio::null()).kill_on_drop(true).spawn().unwrap();
    let database = postgres.client().await;
    let find =
        async |when: &str| database.query_one(&format!("SELECT FROM gaggle_posts WHERE written_at {when}"), &[]).await;
    site::eventually("the wrong date", async || find("> now() + '9 days'").await).await;
    set_clock(&site, "A", 0);
    start(&mut site, &["B", "C"], 0).await;
    site::eventually("the right date", async || find("BETWEEN now() - interval '1 hour' AND now()").await).await;
}
