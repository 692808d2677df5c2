//! The web UI abandons connections that have gone silent, as they do when a machine dies.

use std::sync::Arc;

use tokio::io::{copy, copy_bidirectional, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::task::{JoinSet, block_in_place};

use crate::browser::{Driver, PASSWORD, Page, answer};
use gaggle_testkit::processes::{Cluster, Ups};

/// Forwards connections to the gateway. After `silence`, those that were open still deliver requests but no responses, and
/// TCP never reports an error.
async fn proxy(listener: TcpListener, gateway: String, silence: Arc<Notify>) {
    let mut connections = JoinSet::new();
    while let Ok((mut browser, _)) = listener.accept().await {
        let mut gateway = TcpStream::connect(&gateway).await.unwrap();
        let silence = silence.clone();
        connections.spawn(async move {
            tokio::select! {
                biased;
                () = silence.notified() => {}
                _ = copy_bidirectional(&mut browser, &mut gateway) => return,
            }
            let (mut responses, mut requests) = gateway.split();
            let mut lost = sink();
            let _ = tokio::join!(copy(&mut browser, &mut requests), copy(&mut responses, &mut lost));
        });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_post_without_a_response_is_posted_once_and_the_stream_resumes() {
    let Some(driver) = Driver::start() else { return };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let front = listener.local_addr().unwrap().to_string();
    let mut cluster = Cluster::prepare(Ups::One);
    std::fs::write(cluster.topology(), format!("{}\n[web]\nurl = \"http://{front}\"\n", cluster.lenss())).unwrap();
    cluster.start_again().await;
    let [gateway, other, _] = cluster.gateways();
    let silence = Arc::new(Notify::new());
    let mut tasks = JoinSet::new();
    tasks.spawn(proxy(listener, gateway, silence.clone()));
    block_in_place(|| {
        let ann = Page::register(&driver, &front, "ann", PASSWORD);
        let bob = Page::register(&driver, &other, "bob", PASSWORD);
        ann.act("follow", "bob");
        answer(&bob, "", "before");
        ann.check(&["before".into()]);

        silence.notify_waiters();
        ann.post("unanswered");
        answer(&bob, "", "missed");
        ann.wait_until("!Object.keys(localStorage).some((name) => name.startsWith('outbox'))");
        let posts = ["before", "unanswered", "missed"].map(String::from);
        ann.check(&posts);
        ann.open(&front);
        ann.check(&posts);
    });
}
