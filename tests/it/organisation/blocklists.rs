//! Subscriptions to lists of blocked domains.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::http::StatusCode;
use serde_json::{Value, json};

use super::{Server, wait_for_alarm};
use crate::federation::peer::Peer;
use crate::federation::{list, site, until, user};
use gaggle_testkit::http::actions::each;
use gaggle_testkit::http::browser::{Browser, PASSWORD};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::single::Single;

const LISTS: &str = "/api/gaggle/admin/blocklists";
const BLOCKS: &str = "/api/v1/admin/domain_blocks";

/// A file on a web server.
struct Published {
    server: Server,
    response: Arc<Mutex<(StatusCode, String)>>,
}

impl Published {
    async fn start(text: &str) -> Self {
        let response = Arc::new(Mutex::new((StatusCode::OK, text.to_owned())));
        let shared = Arc::clone(&response);
        let serve = move || std::future::ready(shared.lock().unwrap().clone());
        Self { server: Server::start(Router::new().fallback(serve)).await, response }
    }

    fn set(&self, status: u16, text: &str) {
        *self.response.lock().unwrap() = (StatusCode::from_u16(status).unwrap(), text.to_owned());
    }
}

async fn admin(site: &Single) -> Browser {
    user(site, "ann");
    site.gaggle(&["admin", "grant", "ann", "--json"], b"").await.json();
    let mut ann = Browser::at(&site.gateway());
    ann.log_in("ann", PASSWORD, "").ok();
    ann
}

/// The blocks in effect, each as its domain and severity.
fn blocks(admin: &mut Browser) -> Vec<String> {
    let all = admin.get(BLOCKS).ok();
    let both = each(&all, "/domain").into_iter().zip(each(&all, "/severity"));
    let mut lines = Vec::from_iter(both.map(|(domain, severity)| format!("{domain} {severity}")));
    lines.sort();
    lines
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_own_rule_wins_and_only_a_good_fetch_lifts_a_block() {
    let site = site("").await;
    let mut ann = admin(&site).await;
    let one = Published::start("#domain,#severity\na.example,suspend\nb.example,suspend\nc.example,silence\n").await;
    let other = Published::start("a.example\nd.example\n").await;
    ann.post(BLOCKS, json!({"domain": "b.example", "severity": "silence"})).ok();
    ann.post("/api/v1/admin/domain_allows", json!({"domain": "d.example"})).ok();
    let id = text(&ann.post(LISTS, json!({"url": one.server.url})).ok()["id"]);
    site.gaggle(&["federation", "subscribe", &other.server.url, "--json"], b"").await.json();
    let all = ["a.example suspend", "b.example silence", "c.example silence"];
    assert_eq!(blocks(&mut ann), all);

    let oversized = "x.example\n".repeat(1 << 20);
    for (status, body, cause) in [
        (200, "", "empty"),
        (200, "#domain,#severity\n", "empty"),
        (200, "<html>Not found</html>", "web page"),
        (200, "Unauthorized.", "empty"),
        (500, "x.example", "500"),
        (200, oversized.as_str(), "larger than"),
    ] {
        one.set(status, body);
        ann.post(&format!("{LISTS}/refresh"), json!({})).is(200, cause);
        assert_eq!(blocks(&mut ann), all, "{cause}");
    }
    wait_for_alarm(&site, Some("cannot be fetched")).await;

    let readable = "a.example,suspend\nb.example,suspend";
    for damaged in ["\nC.example,silenced", "\n*.example,silence", ",,,\"open quote\n*.c.example,silence"] {
        one.set(200, &format!("{readable}{damaged}\n"));
        assert_eq!(site.gaggle(&["federation", "refresh"], b"").await.status, Some(0));
        assert_eq!(blocks(&mut ann), all, "{damaged}");
    }

    one.set(200, "e.example\n");
    assert_eq!(site.gaggle(&["federation", "refresh"], b"").await.status, Some(0));
    assert_eq!(blocks(&mut ann), ["a.example suspend", "b.example silence", "e.example suspend"]);
    wait_for_alarm(&site, None).await;
    ann.send("DELETE", &format!("{LISTS}/{id}"), &Value::Null).ok();
    site.gaggle(&["federation", "unsubscribe", &other.server.url, "--json"], b"").await.json();
    assert_eq!(blocks(&mut ann), ["b.example silence"]);

    ann.post(LISTS, json!({"url": "blocks.csv"})).is(422, "HTTPS URL");
    one.set(404, "");
    ann.post(LISTS, json!({"url": one.server.url})).is(422, "404");
    assert_eq!(ann.get(LISTS).ok(), json!([]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_that_would_cut_follows_waits_for_an_admin() {
    let site = site("").await;
    let mut ann = admin(&site).await;
    let bob = user(&site, "bob");
    let friend = Peer::start(site.gateway()).await;
    let stranger = Peer::start(site.gateway()).await;
    friend.actor("bo", json!({}));
    stranger.actor("di", json!({}));
    friend.followed_by("bo", &bob);
    let published = Published::start(&format!("{}\n{}\n", friend.domain, stranger.domain)).await;
    let subscription = ann.post(LISTS, json!({"url": published.server.url})).ok();
    assert_eq!(subscription["held"], json!([{"domain": friend.domain, "follows": 1}]));
    wait_for_alarm(&site, Some("would cut follows")).await;

    // A milder rule of the admin's own hides the hold only while it lasts.
    let own = text(&ann.post(BLOCKS, json!({"domain": friend.domain, "severity": "silence"})).ok()["id"]);
    assert_eq!(ann.post(&format!("{LISTS}/refresh"), json!({})).ok()[0]["held"], json!([]));
    ann.send("DELETE", &format!("{BLOCKS}/{own}"), &Value::Null).ok();
    assert_eq!(ann.get(LISTS).ok()[0]["held"], subscription["held"]);

    friend.create("bo", "still here", json!({}));
    let create = json!({"type": "Create", "object": stranger.note("di", "spam", json!({}))});
    stranger.deliver_expecting(403, "di", create, None);
    until(1, || list(&bob, "timelines/home").len());

    ann.post(BLOCKS, json!({"domain": friend.domain, "severity": "suspend"})).ok();
    assert_eq!(ann.get(LISTS).ok()[0]["held"], json!([]));
    until(0, || list(&bob, "timelines/home").len());
    wait_for_alarm(&site, None).await;
}
