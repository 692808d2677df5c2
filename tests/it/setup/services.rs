//! Outside services that fail: the channels for alerts, and a bucket for backups.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::body::Bytes;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use tokio::task::JoinSet;

use super::{Machine, assert_fails};
use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::site::eventually;

/// Serves a mock until the tasks are dropped, and returns its URL.
async fn serve(router: axum::Router) -> (String, JoinSet<std::io::Result<()>>) {
    let (listener, mut tasks) = (tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap(), JoinSet::new());
    let url = format!("http://{}", listener.local_addr().unwrap());
    tasks.spawn(axum::serve(listener, router).into_future());
    (url, tasks)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn a_failing_alert_channel_is_an_alarm_until_a_message_arrives() {
    let received = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&received);
    let hook = move |uri: Uri, body: String| {
        log.lock().unwrap().push(format!("{uri} {body}"));
        std::future::ready(if uri == "/good" { StatusCode::OK } else { StatusCode::GONE })
    };
    let (url, _server) = serve(axum::Router::new().fallback(hook)).await;
    let arrives = async |parts: [&str; 2]| {
        let is_it = |message: &String| parts.iter().all(|part| message.contains(part));
        eventually(parts[1], async || received.lock().unwrap().iter().any(is_it).then_some(()).ok_or(())).await;
    };
    let (ports, a) = (Ports::reserve(), Machine::new(1));
    a.found(&ports).await;
    let _up = a.up();
    assert_fails(&a.gaggle("alerts test").await, 1, "no channel");
    a.gaggle(&format!("config set alerts.after 1s alerts.webhook {url}/secret alerts.ping {url}/secret")).await;
    a.wait_for("status", "the ping for alerts fails").await;
    a.wait_for("status", "the webhook for alerts fails: the server responded with 410").await;
    assert_fails(&a.gaggle("alerts test").await, 1, "2 of 2 channels failed");

    a.gaggle(&format!("config set alerts.webhook {url}/good alerts.ping {url}/good")).await;
    assert_eq!(a.gaggle("alerts test").await.status, Some(0));
    arrives(["/good", "Test: alerts arrive here"]).await;
    a.wait_healthy(&["a"]).await;
    arrives(["Resolved", "you may have missed the alert"]).await;
    let events = a.gaggle("events").await.out;
    assert!(events.contains("the webhook for alerts works again") && !events.contains("secret"), "{events}");
    assert!(a.gaggle("status").await.out.contains(env!("GAGGLE_VERSION")));
}

/// A bucket with object lock, whose first uploads fail.
#[derive(Default)]
struct Bucket {
    objects: BTreeMap<String, Bytes>,
    uploads: usize,
}

impl Bucket {
    fn respond(&mut self, method: &Method, uri: &Uri, headers: &HeaderMap, body: Bytes) -> Response {
        let key = uri.path().trim_start_matches("/bucket/").to_owned();
        let meta = [("etag", "\"1\""), ("last-modified", "Thu, 01 Jan 2026 00:00:00 GMT")];
        if !headers["authorization"].to_str().unwrap().contains("Credential=right/") {
            return StatusCode::FORBIDDEN.into_response();
        }
        self.uploads += usize::from(method == Method::PUT);
        let prefix = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).find(|pair| pair.0 == "prefix");
        match (method.as_str(), prefix) {
            ("PUT", _) if !headers.contains_key("content-md5") => StatusCode::BAD_REQUEST.into_response(),
            ("PUT", _) if self.uploads <= 4 => StatusCode::SERVICE_UNAVAILABLE.into_response(),
            ("PUT", _) => {
                self.objects.insert(key, body);
                meta.into_response()
            }
            ("DELETE", _) => self.objects.remove(&key).map(drop).ok_or(StatusCode::NOT_FOUND).into_response(),
            (_, None) => (meta, self.objects.get(&key).cloned().ok_or(StatusCode::NOT_FOUND)).into_response(),
            (_, Some((_, prefix))) => {
                let time = "<LastModified>2026-01-01T00:00:00Z</LastModified>";
                let found = self.objects.iter().filter(|(key, _)| key.starts_with(&*prefix));
                let rows = found.map(|(key, body)| {
                    format!("<Contents><Key>{key}</Key><Size>{}</Size>{time}</Contents>", body.len())
                });
                format!("<ListBucketResult>{}</ListBucketResult>", String::from_iter(rows)).into_response()
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn backup_credentials_are_tried_and_their_correction_starts_a_backup() {
    let bucket = Arc::new(Mutex::new(Bucket::default()));
    let respond = move |method: Method, uri: Uri, headers: HeaderMap, body: Bytes| {
        std::future::ready(bucket.lock().unwrap().respond(&method, &uri, &headers, body))
    };
    let (url, server) = serve(axum::Router::new().fallback(respond)).await;
    let (ports, a) = (Ports::reserve(), Machine::new(1));
    a.found(&ports).await;
    let _up = a.up();
    for key in ["wrong", "right"] {
        std::fs::write(a.home.path().join(key), format!("AWS_ACCESS_KEY_ID={key}\nAWS_SECRET_ACCESS_KEY=s")).unwrap();
    }
    let set = a.gaggle(&format!("config set backup.to {url}/bucket backup.s3_credentials wrong")).await;
    assert!(set.status == Some(0) && set.err.contains("backups would fail"), "{set:?}");
    a.wait_for("status", "its credentials").await;
    let set = a.gaggle("config set backup.s3_credentials right").await;
    assert!(set.status == Some(0) && !set.err.contains("would fail"), "{set:?}");
    a.wait_healthy(&["a"]).await;
    a.wait_for("backup list", "club").await;
    drop(server);
    assert_fails(&a.gaggle("backup list").await, 1, "this machine's network");
}
