//! Outside services that fail: the channels for alerts, and a bucket for backups.

use std::sync::{Arc, Mutex};

use axum::http::{StatusCode, Uri};
use tokio::task::JoinSet;

use super::{Machine, assert_fails};
use gaggle_testkit::http::s3;
use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::site::eventually;

/// Serves a mock until the tasks are dropped, and returns its URL.
async fn serve(router: axum::Router) -> (String, JoinSet<std::io::Result<()>>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut tasks = JoinSet::new();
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
    let ports = Ports::reserve();
    let a = Machine::new(1);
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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn backup_credentials_are_tried_and_their_correction_starts_a_backup() {
    let (url, server) = serve(s3::bucket(4)).await;
    let ports = Ports::reserve();
    let a = Machine::new(1);
    a.found(&ports).await;
    let _up = a.up();
    for key in ["wrong", "right"] {
        std::fs::write(a.home.path().join(key), format!("AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY={key}")).unwrap();
    }
    let command = format!("config set backup.to {url}/bucket backup.s3_credentials wrong");
    assert_fails(&a.gaggle(&command).await, 2, "unencrypted");
    let set = a.gaggle(&format!("{command} --yes")).await;
    assert!(set.status == Some(0) && set.err.contains("backups would fail"), "{set:?}");
    a.wait_for("status", "its credentials").await;
    let set = a.gaggle("config set backup.s3_credentials right").await;
    assert!(set.status == Some(0) && !set.err.contains("would fail"), "{set:?}");
    a.wait_healthy(&["a"]).await;
    a.wait_for("backup list", "club").await;
    drop(server);
    assert_fails(&a.gaggle("backup list").await, 1, "this machine's network");
}
