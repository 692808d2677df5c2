//! Snapshots between real processes: taken up where they broke, whoever was killed meanwhile.

use gaggle_base::id::Seq;
use gaggle_engine::service::commit::{self, Write, WriterMark};
use gaggle_engine::service::snapshot::Cursor;
use gaggle_node::store::{LmdbStore, Store};
use rustix::process::Signal;
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::cluster::signal;
use gaggle_testkit::processes::store::{fill, open, origin};
use gaggle_testkit::processes::{Cluster, LOOK, PATIENCE, Status, Ups};

/// As many as make a snapshot of some fifty parts.
const POSTS: u64 = 30_000;

/// How far a snapshot is merged into a store, and who writes there.
fn look(store: &LmdbStore) -> (Option<Cursor>, Option<WriterMark>) {
    let mut found = (None, None);
    store.read(&mut |rows| found = (commit::store_state(rows).snapshot, commit::writer(rows))).unwrap();
    found
}

/// Waits until a snapshot has come further than this; its new place, or none if it is done.
async fn wait_beyond(store: &LmdbStore, before: &[u8]) -> Option<Vec<u8>> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match look(store).0 {
            Some(Cursor { at, .. }) if at.as_slice() > before => return Some(at),
            Some(Cursor { at, .. }) => assert_eq!(at, before, "it began anew"),
            None if !before.is_empty() => return None,
            None => {}
        }
        assert!(Instant::now() < deadline, "no snapshot comes");
        sleep(LOOK / 20).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_snapshot_goes_on_where_it_broke_whoever_is_killed() {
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
    let primary = look(&store).1.expect("a writer");
    signal(primary.pid.try_into().unwrap(), Signal::KILL);
    let second = wait_beyond(&store, &first).await.expect("a snapshot that goes on");
    for pid in relay_pids(&status) {
        signal(pid, Signal::KILL);
    }
    let mut place = second;
    while let Some(next) = wait_beyond(&store, &place).await {
        place = next;
    }
    drop(store);
    cluster.wait_converged(&[(origin(), Seq(POSTS))].into_iter().collect()).await;
}
