//! Retention by count, on real processes. Every host removes the oldest posts, but only while all hosts are up.

use std::collections::BTreeSet;

use gaggle_base::id::RequestId;
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::{Cluster, HOSTS, LOOK, PATIENCE, Status, Ups, User, Watcher, new_request_id};

/// How many posts are kept.
const KEPT: usize = 10;

/// Waits until the user's timeline has exactly the expected posts.
async fn wait_shown(person: &User, expected: &[RequestId]) {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let shown: Vec<RequestId> = person.timeline().await.into_iter().map(|post| post.id).collect();
        if shown == expected {
            return;
        }
        assert!(Instant::now() < deadline, "{} is shown {shown:?}, not {expected:?}", person.name);
        sleep(LOOK).await;
    }
}

async fn post(person: &User, ids: &mut Vec<RequestId>, count: usize) {
    for _ in 0..count {
        let id = new_request_id();
        person.post(id.clone(), "hello").await.unwrap();
        ids.push(id);
    }
}

fn kept(ids: &[RequestId]) -> &[RequestId] {
    &ids[ids.len() - KEPT..]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn excess_posts_are_removed_at_every_host_and_a_retry_does_not_restore_them() {
    let mut cluster = Cluster::prepare_small(Ups::ForEachHost);
    let limits = format!("\n[log]\nkept = 5\nmax = 10\n[posts]\nmax_count = {KEPT}\n");
    std::fs::write(cluster.topology(), cluster.lenss() + &limits).unwrap();
    cluster.start_again().await;
    let ann = User::login_at(&cluster, "ann", "lenss3").await;
    let bob = User::login_at(&cluster, "bob", "lenss4").await;
    let mut watcher = Watcher::start(bob, &["ann".to_owned()]).await;
    let mut ids = Vec::new();
    post(&ann, &mut ids, 40).await;
    // A feed may skip posts that were removed before it reached them, but it continues without an error.
    watcher.take(&BTreeSet::from([ids[39].clone()])).await;
    for host in HOSTS {
        wait_shown(&ann.again_at(&cluster, host).await, kept(&ids)).await;
    }
    wait_shown(&watcher.person, kept(&ids)).await;
    let again = ann.post(ids[0].clone(), "hello").await.unwrap();
    assert!(again.accepted.hlc < ann.timeline().await[0].timestamp.hlc, "the first attempt's answer");

    cluster.kill_host("lenss4").await;
    for host in ["lenss1", "lenss3"] {
        // A host may still remove posts until it notices that lenss4 is down.
        let deadline = Instant::now() + PATIENCE;
        while !cluster.gaggle(&["status", "--via", host]).await.out.contains("lenss4 is down") {
            assert!(Instant::now() < deadline, "{host} does not miss lenss4");
            sleep(LOOK).await;
        }
    }
    post(&ann, &mut ids, 25).await;
    // Wait for several retention passes, which must remove nothing while a host is down.
    sleep(3 * gaggle_base::limits::TRIM_INTERVAL_COUNT).await;
    wait_shown(&ann, &ids[ids.len() - KEPT - 25..]).await;
    cluster.start_host("lenss4");
    cluster.wait("the same state everywhere", |status: &Status| status.is_healthy() && status.is_converged()).await;
    let trims = |status: &Status| status.hosts.iter().map(|host| host.trimmed_before.clone()).collect::<BTreeSet<_>>();
    let one = |status: &Status| trims(status).len() == 1 && !trims(status).contains(&None);
    cluster.wait("every host reports the same cutoff", one).await;
    for host in HOSTS {
        wait_shown(&ann.again_at(&cluster, host).await, kept(&ids)).await;
    }
    wait_shown(&watcher.person, kept(&ids)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lower_limit_raises_an_alarm_until_it_is_reverted() {
    let cluster = Cluster::start_small(Ups::One).await;
    std::fs::write(cluster.topology(), cluster.lenss() + "\n[posts]\nmax_count = 1\n").unwrap();
    cluster
        .wait("an alarm", |status| status.alarms.iter().any(|alarm| alarm.contains("would delete posts permanently")))
        .await;
    std::fs::write(cluster.topology(), cluster.lenss()).unwrap();
    cluster.wait("healthy", Status::is_healthy).await;
}
