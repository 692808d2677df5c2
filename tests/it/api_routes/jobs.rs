//! Background jobs: scheduled posts and Web Push. `tests/clients/web_push.py` checks the content of push messages.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use axum::http::{HeaderMap, StatusCode, Uri};
use data_encoding::BASE64URL_NOPAD;
use gaggle_client::v2::{Collection, Query, QueryResponse, Value as Stored};
use ring::agreement::{ECDH_P256, EphemeralPrivateKey};
use serde_json::Value;
use tokio::task::{JoinSet, block_in_place};

use super::{Reply, act, register_app, send, start, with_token};
use crate::media::samples;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site::{Site, eventually};

const LATER: &str = "scheduled_at=2090-01-01T00:00:00Z";

/// Waits for a condition that takes blocking requests.
async fn wait(what: &str, is_met: impl Fn() -> bool) {
    eventually(what, async || block_in_place(&is_met).then_some(()).ok_or("not yet")).await;
}

/// Moves a scheduled post to a few seconds from now.
async fn hasten(app: &App, id: &str) {
    wait("a new time", || {
        let soon = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(3);
        send(app, "PUT", &format!("/api/v1/scheduled_statuses/{id}"), &[], format!("scheduled_at={soon}")).status == 200
    })
    .await;
}

fn list(app: &App, path: &str) -> Vec<Value> {
    app.get(&format!("/api/v1/{path}")).as_array().unwrap().clone()
}

pub(super) fn upload(app: &App) -> String {
    let part = b"--x\r\ncontent-disposition: form-data; name=file; filename=a.jpg\r\n\r\n";
    let form = [&part[..], &samples::photo()[..], &b"\r\n--x--\r\n"[..]].concat();
    text(&send(app, "POST", "/api/v1/media", &[("content-type", "multipart/form-data; boundary=x")], form).json["id"])
}

/// The status with which the first attachment is served.
fn media_status(app: &App, post: &Value) -> u16 {
    let url = text(&post["media_attachments"][0]["url"]);
    send(app, "GET", &url[url.find("/media/").unwrap()..], &[], "").status
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scheduled_post_is_private_until_it_is_published_cancelled_or_rejected() {
    let (site, anonymous) = start().await;
    let [ann, bob] = ["ann", "bob"].map(|name| block_in_place(|| App::register(anonymous.gateways.clone(), name)));
    let form = format!("status=@bob+surprise&visibility=direct&media_ids[]={}&{LATER}", upload(&ann));
    let schedule = || send(&ann, "POST", "/api/v1/statuses", &[("idempotency-key", "once")], &form).json;
    let scheduled = schedule();
    assert_eq!((&schedule(), media_status(&ann, &scheduled)), (&scheduled, 200), "a retry changes nothing");
    let (id, posts) = (text(&scheduled["id"]), format!("accounts/{}/statuses", ann.id));
    assert_eq!(send(&bob, "GET", &format!("/api/v1/scheduled_statuses/{id}"), &[], "").status, 404);
    assert!(list(&bob, "scheduled_statuses").is_empty() && list(&ann, &posts).is_empty());

    let form = format!("status=never&media_ids[]={}&{LATER}", upload(&ann));
    let cancelled = send(&ann, "POST", "/api/v1/statuses", &[], form).json;
    let cancel = || send(&ann, "DELETE", &format!("/api/v1/scheduled_statuses/{}", text(&cancelled["id"])), &[], "");
    assert_eq!([cancel().status, cancel().status, media_status(&ann, &cancelled)], [200, 404, 404]);

    let parent = act(&bob, "statuses", "status=soon+gone");
    let orphan = act(&ann, "statuses", &format!("status=too+late&in_reply_to_id={parent}&{LATER}"));
    assert_eq!(send(&bob, "DELETE", &format!("/api/v1/statuses/{parent}"), &[], "").status, 200);
    let export = site.gaggle("A1", &["export"]).await.out;
    assert_eq!(export.matches("\"scheduled_post\"").count(), 3, "two posts and a tombstone: {export}");
    let public = site.gaggle("A1", &["export", "--no-private-posts"]).await.out;
    assert!(public.contains("bob") && !public.contains("scheduled_"), "{public}");

    hasten(&ann, &id).await;
    hasten(&ann, &orphan).await;
    wait("both jobs", || matches!(&list(&ann, "scheduled_statuses")[..], [left] if left["error"].is_string())).await;
    assert_eq!(list(&ann, "scheduled_statuses")[0]["id"], orphan.as_str());
    let [post] = &list(&ann, &posts)[..] else { panic!("there must be one post") };
    assert_eq!((post["visibility"].as_str(), media_status(&bob, post)), (Some("direct"), 200));
    assert_eq!(list(&bob, "notifications")[0]["status"]["id"], post["id"]);
    assert_eq!(send(&ann, "DELETE", &format!("/api/v1/statuses/{}", text(&post["id"])), &[], "").status, 200);
    assert_eq!(media_status(&bob, post), 404, "nothing else holds the file");
}

/// A push service. `/gone` responds with 410, `/limited` asks for a pause of an hour, and `/flaky` responds with 503 the first time.
struct PushService {
    addr: SocketAddr,
    received: Arc<Mutex<Vec<(String, HeaderMap)>>>,
    _task: JoinSet<std::io::Result<()>>,
}

impl PushService {
    async fn start() -> Self {
        let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let (addr, received) = (listener.local_addr().unwrap(), Arc::new(Mutex::new(Vec::new())));
        let log = Arc::clone(&received);
        let receive = move |uri: Uri, headers: HeaderMap, _: axum::body::Bytes| {
            let mut log = log.lock().unwrap();
            let is_first = log.iter().all(|(path, _): &(String, HeaderMap)| path != uri.path());
            log.push((uri.path().to_owned(), headers));
            let pause = (uri.path() == "/limited").then_some([("retry-after", "3600")]);
            let status = match uri.path() {
                "/limited" => StatusCode::TOO_MANY_REQUESTS,
                "/gone" => StatusCode::GONE,
                "/flaky" if is_first => StatusCode::SERVICE_UNAVAILABLE,
                _ => StatusCode::CREATED,
            };
            std::future::ready((status, pause, ()))
        };
        let mut task = JoinSet::new();
        task.spawn(axum::serve(listener, axum::Router::new().fallback(receive)).into_future());
        Self { addr, received, _task: task }
    }

    /// A header of the messages at a path, in order and with repeats.
    fn headers(&self, path: &str, name: &str) -> Vec<String> {
        let received = self.received.lock().unwrap();
        let found = received.iter().filter(|(at, _)| at == path);
        found.filter_map(|(_, headers)| Some(headers.get(name)?.to_str().unwrap().to_owned())).collect()
    }

    /// The number of different messages at a path. The test's messages differ in length.
    fn count(&self, path: &str) -> usize {
        std::collections::BTreeSet::from_iter(self.headers(path, "content-length")).len()
    }
}

/// A new token of the user, with the scope `push`.
fn push_token(user: &App) -> App {
    let anonymous = with_token(user, "");
    let app = register_app(&anonymous, "urn:x", "read+push");
    let form = format!("{app}&grant_type=password&username={}&password=correct+horse&scope=read+push", user.name);
    with_token(user, &text(&send(&anonymous, "POST", "/oauth/token", &[], form).json["access_token"]))
}

/// Subscribes to mentions. `more` may override that.
fn subscribe(app: &App, endpoint: &str, more: &str) -> Reply {
    let key = EphemeralPrivateKey::generate(&ECDH_P256, &ring::rand::SystemRandom::new()).unwrap();
    let [key, auth] = [key.compute_public_key().unwrap().as_ref(), &[7; 16]].map(|bytes| BASE64URL_NOPAD.encode(bytes));
    let keys = format!("subscription[keys][p256dh]={key}&subscription[keys][auth]={auth}");
    let form = format!("subscription[endpoint]={endpoint}&{keys}&data[alerts][mention]=true&{more}");
    let reply = send(app, "POST", "/api/v1/push/subscription", &[], form);
    if reply.status == 200 {
        super::decoding::assert_decodes("Subscription", &reply.json);
    }
    reply
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_push_endpoint_on_loopback_is_rejected_by_default() {
    let ((_site, anonymous), service) = (start().await, PushService::start().await);
    let ann = block_in_place(|| push_token(&App::register(anonymous.gateways.clone(), "ann")));
    for (scheme, reason) in [("http", "must be an HTTPS URL"), ("https", "not a public address")] {
        let reply = subscribe(&ann, &format!("{scheme}://{}/", service.addr), "");
        assert!(reply.status == 422 && reply.error().1.contains(reason), "{reply:?}");
    }
    assert_eq!(send(&ann, "GET", "/api/v1/push/subscription", &[], "").status, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_are_retried_and_taken_over_when_their_host_dies() {
    let settings = "behind_proxy = true\n[people]\nregistration = \"open\"\n[outbound]\nallow_private = true";
    // Without a third host, the survivor would count as isolated, and the scheduled post would wait.
    let gateway = Some(Ipv4Addr::LOCALHOST);
    let mut site = Site::new(&[("A1", gateway), ("B1", gateway), ("C1", None)], settings);
    site.start(&["A1", "B1", "C1"]).await;
    // Until a host has read the key of the other's gateway, it takes that for an anonymous client.
    site.wait("A1", "health", |status| status["degraded"] == false).await;
    let (service, gateways) = (PushService::start().await, vec![site.gateway("B1").to_string()]);
    let vapid =
        |id| App::at(vec![site.gateway(id).to_string()], "").get("/api/v2/instance")["configuration"]["vapid"].take();
    wait("one key at both hosts", || vapid("B1")["public_key"] != "" && vapid("A1") == vapid("B1")).await;
    let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| block_in_place(|| App::register(gateways.clone(), name)));
    let subscriber = |path: &str, more: &str| {
        let app = push_token(&ann);
        let reply = subscribe(&app, &format!("http://{}{path}", service.addr), more);
        assert_eq!(reply.json["server_key"], vapid("B1")["public_key"], "{reply:?}");
        app
    };
    let [_, _, gone] = ["/all", "/flaky", "/gone"].map(|path| subscriber(path, ""));
    subscriber("/followed", "data[policy]=followed");
    subscriber("/likes", "data[alerts][mention]=false&data[alerts][favourite]=true");
    assert_eq!(subscribe(&gone, &format!("http://{}/", service.addr), "subscription[keys][p256dh]=BAAA").status, 422);

    act(&ann, &format!("accounts/{}/mute", cat.id), "");
    act(&cat, "statuses", "status=@ann+muted");
    act(&bob, "statuses", "status=@ann+first");
    wait("the first pushes", || service.count("/all") > 0 && service.count("/flaky") > 0).await;
    wait("the end of a subscription", || send(&gone, "GET", "/api/v1/push/subscription", &[], "").status == 404).await;

    let scheduled = act(&bob, "statuses", &format!("status=@ann+second&{LATER}"));
    site.kill("A1");
    hasten(&bob, &scheduled).await;
    wait("the scheduled post", || list(&bob, "scheduled_statuses").is_empty()).await;
    let is_retried = || {
        let lengths = service.headers("/flaky", "content-length");
        lengths[1..].contains(&lengths[0])
    };
    wait("its push, and the retry", || service.count("/all") > 1 && is_retried()).await;
    assert_eq!(list(&bob, &format!("accounts/{}/statuses", bob.id)).len(), 2);
    assert_eq!(["/all", "/gone", "/followed", "/likes"].map(|path| service.count(path)), [2, 1, 0, 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pushes_share_a_token_never_collapse_and_pause_when_asked() {
    let settings = "behind_proxy = true\n[people]\nregistration = \"open\"\n[outbound]\nallow_private = true";
    let mut site = Site::new(&[("A1", Some(Ipv4Addr::LOCALHOST))], settings);
    site.start(&["A1"]).await;
    let (service, gateways) = (PushService::start().await, vec![site.gateway("A1").to_string()]);
    let [ann, bob] = ["ann", "bob"].map(|name| block_in_place(|| App::register(gateways.clone(), name)));
    for path in ["/all", "/limited"] {
        assert_eq!(subscribe(&push_token(&ann), &format!("http://{}{path}", service.addr), "").status, 200);
    }
    let operator = site.client(site.identity("A1")).await;
    let in_an_hour = u64::try_from(jiff::Timestamp::now().as_microsecond()).unwrap() + 3_590_000_000;
    for (count, status) in [(1, "status=@ann+first"), (2, "status=@ann+second")] {
        act(&bob, "statuses", status);
        eventually("a push, and one that waits for an hour", async || {
            let jobs = operator.query(Query::ClusterRecords(Collection::Job, None), Some).await.unwrap();
            let QueryResponse::ClusterRecords { found, .. } = jobs else { panic!("{jobs:?}") };
            let waiting = found.iter().filter(|(.., job)| due_time(job) > in_an_hour).count();
            (waiting == count && service.count("/all") == count).then_some(()).ok_or(found)
        })
        .await;
    }
    assert_eq!(service.headers("/limited", "ttl").len(), 1);
    let tokens = service.headers("/all", "authorization");
    assert_eq!((&tokens[0], service.headers("/all", "topic")), (&tokens[1], vec![]));
}

/// When a stored job is due, in microseconds since 1970.
fn due_time(job: &Stored) -> u64 {
    #[derive(minicbor::Decode)]
    #[cbor(map)]
    struct Job(#[n(1)] gaggle_base::time::Wall);
    let Stored::Typed(bytes) = job else { return 0 };
    minicbor::decode::<Job>(bytes).unwrap().0.0
}
