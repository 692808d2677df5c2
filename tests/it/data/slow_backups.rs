//! A backup whose bucket does not move, on a small disk that takes writes meanwhile.

use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use futures_util::future::try_join_all;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use gaggle_client::v2::Client;
use gaggle_testkit::http::s3;
use gaggle_testkit::http::uploads::upload;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::{App, Cluster, PATIENCE, Status, User, skip};
use gaggle_testkit::samples::media;

/// The free space that each needs, in MiB.
const FOR_UPLOADS: u64 = 256;
const FOR_POSTS: u64 = 128;

async fn post_many(client: &Client, count: usize, text: fn(usize) -> String) {
    for first in (0..count).step_by(20) {
        try_join_all((first..first + 20).map(|number| async move { client.post(&text(number)).await })).await.unwrap();
    }
}

/// Hashtags that spread a post over many pages, as the writes of a larger site are spread.
fn scattered(number: usize) -> String {
    blake3::hash(&number.to_be_bytes()).as_bytes()[..16]
        .chunks(2)
        .map(|pair| format!("#t{}x{} ", pair[0], pair[1]))
        .collect()
}

/// Checks that the site keeps the space that it needs. Returns the events, once a backup has succeeded.
async fn back_up_slowly(free_mib: u64, needed_mib: u64) -> Option<String> {
    let mut cluster = Cluster::prepare_one_process();
    if let Err(why) = cluster.give_small_disk("lenss3", "400m").await {
        skip(&format!("no disk can be filled, because this machine does not let us mount one: {why}"));
        return None;
    }
    let stalled = CancellationToken::new();
    let resumed = CancellationToken::new();
    let signals = [stalled.clone(), resumed.clone()];
    let stall = from_fn(move |request: Request, next: Next| {
        let [stalled, resumed] = signals.clone();
        async move {
            if request.uri().path().ends_with(".rows") {
                stalled.cancel();
                resumed.cancelled().await;
            }
            next.run(request).await
        }
    });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/bucket", listener.local_addr().unwrap());
    let mut server = JoinSet::new();
    server.spawn(axum::serve(listener, s3::bucket(0).layer(stall)).into_future());

    cluster.start_host("lenss3");
    cluster.wait("healthy", Status::is_healthy).await;
    let ann = User::login_at(&cluster, "ann", "lenss3").await.client;
    // The rows must not fit into the first part of the upload, and the buffers before it.
    post_many(&ann, 1_500, |_| "🦆".repeat(1_000)).await;
    let ballast = cluster.fill_disk("lenss3", free_mib << 20);
    let key = cluster.path("key").display().to_string();
    std::fs::write(&key, "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=right").unwrap();
    let set = cluster.gaggle(&["config", "set", "backup.to", &url, "backup.s3_credentials", &key, "--yes"]).await;
    assert_eq!(set.status, Some(0), "{set:?}");
    tokio::time::timeout(PATIENCE, stalled.cancelled()).await.unwrap();

    post_many(&ann, 3_000, scattered).await;
    let disk = rustix::fs::statvfs(&ballast).unwrap();
    let left_mib = (disk.f_bavail * disk.f_frsize) >> 20;
    assert!(left_mib >= needed_mib, "{left_mib} MiB are left");
    if needed_mib == FOR_UPLOADS {
        upload(&App::register(cluster.gateways()[..1].to_vec(), "bob"), &media::photo());
    }
    resumed.cancel();
    let events = eventually("a backup", async || {
        let events = cluster.gaggle(&["events", "--json"]).await.out;
        if events.contains("saved and verified") { Ok(events) } else { Err(events) }
    });
    Some(events.await)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: takes over a minute, and needs to mount a file system"]
async fn a_slow_bucket_gets_its_backup_and_uploads_continue() {
    let Some(events) = back_up_slowly(290, FOR_UPLOADS).await else { return };
    assert!(!events.contains("ran short of space"), "{events}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs to mount a file system"]
async fn without_space_for_scratch_a_stalled_backup_ends_before_posts_would() {
    let Some(events) = back_up_slowly(170, FOR_POSTS).await else { return };
    assert!(events.contains("ran short of space"), "{events}");
}
