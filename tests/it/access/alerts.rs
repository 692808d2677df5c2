//! What reaches a site's staff: incidents on every channel, and push messages for reports and sign-ups.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use axum::body::Bytes;
use axum::http::{StatusCode, Uri};
use data_encoding::BASE64URL_NOPAD;
use ring::agreement::{ECDH_P256, EphemeralPrivateKey};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::mail::Smtp;
use gaggle_testkit::http::browser::{Browser, parameter};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site::{NAME, Site, eventually, states};
use gaggle_testkit::processes::skip;

/// The webhook, the monitor and the push service.
struct Receiver {
    addr: SocketAddr,
    received: Arc<Mutex<Vec<(Uri, Bytes)>>>,
    _task: JoinSet<std::io::Result<()>>,
}

impl Receiver {
    async fn start() -> Self {
        let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let addr = listener.local_addr().unwrap();
        let received = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&received);
        let mut task = JoinSet::new();
        let receive = move |uri: Uri, body: Bytes| {
            log.lock().unwrap().push((uri, body));
            std::future::ready(StatusCode::CREATED)
        };
        task.spawn(axum::serve(listener, axum::Router::new().fallback(receive)).into_future());
        Self { addr, received, _task: task }
    }

    fn at(&self, path: &str) -> Vec<Bytes> {
        self.received.lock().unwrap().iter().filter(|(uri, _)| uri.path() == path).map(|one| one.1.clone()).collect()
    }

    async fn wait(&self, path: &str) {
        eventually(path, async || self.at(path).pop().ok_or("nothing")).await;
    }

    /// Waits until the webhook has exactly these messages about the host `a`. Delivery is at least once, under one id.
    async fn wait_for_stages(&self, stages: &[&str]) -> Value {
        eventually("the webhook", async || {
            let all = self.at("/hook").into_iter().map(|body| serde_json::from_slice::<Value>(&body).unwrap());
            let mut found: Vec<_> = all.filter(|message| message["key"] == "host_down a").collect();
            found.dedup();
            if found.iter().map(|one| &one["stage"]).eq(stages) { Ok(found.pop().unwrap()) } else { Err(found) }
        })
        .await
    }

    fn subscribe(&self, user: &mut Browser, path: &str, kind: &str) {
        let key = EphemeralPrivateKey::generate(&ECDH_P256, &ring::rand::SystemRandom::new()).unwrap();
        let [key, auth] = [key.compute_public_key().unwrap().as_ref(), &[7; 16]].map(|key| BASE64URL_NOPAD.encode(key));
        let to = json!({"endpoint": format!("http://{}{path}", self.addr), "keys": {"p256dh": key, "auth": auth}});
        user.post("/api/v1/push/subscription", json!({"subscription": to, "data": {"alerts": {kind: true}}})).ok();
    }
}

async fn start(receiver: SocketAddr, smtp: &str) -> Site {
    let settings = format!(
        r#"behind_proxy = true
        [people]
        registration = "open"
        [outbound]
        allow_private = true
        [alerts]
        after = "5s"
        webhook = "http://club:secret@{receiver}/hook"
        ping = "http://{receiver}/ping"
        [email]
        from = "club@example.org"
        smtp = "smtp://127.0.0.1:{smtp}"
        username = "club"
        password_file = "../smtp""#
    );
    let ids = ["A", "B", "C"];
    let mut site = Site::new(&ids.map(|id| (id, Some(Ipv4Addr::LOCALHOST))), &settings);
    std::fs::write(site.path("smtp"), "sesame").unwrap();
    site.start(&ids).await;
    site.wait("B", "the gateways", |status| states(status) == ["ready"; 3]).await;
    let client = site.client(site.identity("B")).await;
    eventually("version 10", async || client.require(10).await).await;
    site
}

/// Waits for an e-mail to the admin with this text. A busy machine may cause other alerts.
async fn mail(smtp: &mut Smtp, part: &str) -> String {
    loop {
        let body = smtp.next_from(NAME, "ann@example.org").await;
        if body.contains(part) {
            return body;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs aiosmtpd"]
async fn staff_hear_of_sign_ups_and_reports_and_once_of_the_death_of_the_host_that_sent_alerts() {
    let Some((mut smtp, port)) = Smtp::start().await else { return skip("python3-aiosmtpd is not installed") };
    let receiver = Receiver::start().await;
    let mut site = start(receiver.addr, &port).await;
    let join = |name: &str, more| {
        let mut user = Browser { base: format!("http://{}", site.gateway("B")), cookie: String::new() };
        user.sign_up(name, more).ok();
        user
    };
    let mut ann = join("ann", json!({"email": "ann@example.org"}));
    let code = parameter(&mail(&mut smtp, "confirm=").await, "confirm");
    ann.post("/api/gaggle/email/confirm", json!({"code": code})).ok();
    site.gaggle("B", &["admin", "grant", "ann", "--json"]).await.json();
    let [mut moe, mut mia, mut bob] = ["moe", "mia", "bob"].map(|name| join(name, json!({})));
    for moderator in [&mut moe, &mut mia] {
        let path = format!("/api/gaggle/admin/roles/{}", text(&moderator.me().ok()["id"]));
        ann.send("PUT", &path, &json!({"role": "moderator"})).ok();
    }
    receiver.subscribe(&mut ann, "/ann", "mention");
    receiver.subscribe(&mut moe, "/moe", "admin.sign_up");
    receiver.subscribe(&mut mia, "/mia", "admin.report");
    receiver.subscribe(&mut bob, "/bob", "admin.sign_up");
    let mut eve = join("eve", json!({}));
    receiver.wait("/moe").await;
    assert!(receiver.at("/mia").is_empty());
    eve.post("/api/v1/reports", json!({"account_id": bob.me().ok()["id"]})).ok();
    receiver.wait("/mia").await;
    receiver.wait("/ping").await;
    receiver.subscribe(&mut moe, "/moderator", "mention");

    site.kill("A");
    let opened = receiver.wait_for_stages(&["opened"]).await;
    assert!(text(&opened["text"]).starts_with("[site] Alert: a is down or unreachable: run"), "{opened}");
    mail(&mut smtp, "Alert: a is down").await;
    receiver.wait("/ann").await;
    ann.get("/api/gaggle/admin/alerts").is(200, "a is down");
    moe.get("/api/gaggle/admin/alerts").is(403, "admin role");
    moe.get("/api/gaggle/admin/cluster").is(403, "admin role");
    bob.get("/api/gaggle/status").is(200, "continued without it");
    assert_eq!(ann.post("/api/gaggle/demo", json!({"id": 1, "action": "kill", "target": "C"})).status, 404);

    site.start(&["A"]).await;
    assert_eq!(receiver.wait_for_stages(&["opened", "resolved"]).await["since"], opened["since"]);
    mail(&mut smtp, "Resolved: a is down").await;
    assert!(receiver.at("/bob").is_empty() && receiver.at("/moderator").is_empty());
    let events = site.gaggle("B", &["events"]).await.out;
    assert!(["A was elected", "a is down", "a is reachable again"].iter().all(|one| events.contains(one)), "{events}");
}
