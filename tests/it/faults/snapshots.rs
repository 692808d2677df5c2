//! A snapshot transfer between real processes resumes where it stopped if its sender or its receiver is killed.

use gaggle_base::id::Seq;
use gaggle_engine::replica::meta;
use gaggle_engine::replica::meta::Cursor;
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::service;
use gaggle_engine::service::Write;
use gaggle_node::store::{LmdbStore, Store};
use rustix::process::Signal;
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::cluster::signal;
use gaggle_testkit::processes::store::{fill, open, origin};
use gaggle_testkit::processes::{Cluster, LOOK, PATIENCE, Status, Ups};

/// Enough posts for a snapshot of about fifty parts.
const POSTS: u64 = 30_000;

/// The position of the snapshot that a store is receiving, and the store's writer.
fn progress(store: &LmdbStore) -> (Option<Cursor>, Option<WriterMark>) {
    let mut found = (None, None);
    store.read(&mut |rows| found = (service::store_state(rows).snapshot, meta::writer(rows))).unwrap();
    found
}

/// Waits until the snapshot has advanced past `before`. Returns its new position, or `None` if it is complete.
async fn wait_beyond(store: &LmdbStore, before: &[u8]) -> Option<Vec<u8>> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match progress(store).0 {
            Some(Cursor { at, .. }) if at.as_slice() > before => return Some(at),
            Some(Cursor { at, .. }) => assert_eq!(at, before, "the snapshot restarted"),
            None if !before.is_empty() => return None,
            None => {}
        }
        assert!(Instant::now() < deadline, "no snapshot comes");
        sleep(LOOK / 20).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_snapshot_resumes_after_its_receiver_or_sender_is_killed() {
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    std::fs::write(cluster.topology(), cluster.lenss() + "\n[log]\nkept = 10\nmax = 1_000_000\n").unwrap();
    for host in ["lenss1", "lenss3"] {
        let text = |seq| format!("{seq} {}", "is a number, ".repeat(8)).trim().to_owned();
        let cut = Write::Truncate([(origin(), Seq(POSTS - 10))].into_iter().collect());
        fill(&cluster, host, POSTS, text, Some(cut));
        cluster.start_host(host);
    }
    let relay_pids = |status: &Status| -> Vec<i32> {
        let relays = status.processes().filter(|process| process.duties.iter().any(|duty| duty == "relay"));
        relays.map(|process| process.pid).collect()
    };
    let status = cluster.wait("two relays", |status| relay_pids(status).len() == 2).await;
    cluster.start_host("lenss4");
    let store = open(&cluster, "lenss4");

    let first = wait_beyond(&store, &[]).await.expect("a snapshot under way");
    let primary = progress(&store).1.expect("a writer");
    signal(primary.pid.try_into().unwrap(), Signal::KILL);
    let second = wait_beyond(&store, &first).await.expect("a resumed snapshot");
    for pid in relay_pids(&status) {
        signal(pid, Signal::KILL);
    }
    let mut position = second;
    while let Some(next) = wait_beyond(&store, &position).await {
        position = next;
    }
    drop(store);
    cluster.wait_converged(&[(origin(), Seq(POSTS))].into_iter().collect()).await;
}
