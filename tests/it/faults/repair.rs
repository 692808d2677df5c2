//! Rollbacks, clones and diverged replicas heal with no operator action, and a deliberate restore is not healed away.

use std::collections::BTreeSet;
use std::path::Path;

use gaggle_base::id::{Origin, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_protocol::model::requests::operation::Operation;
use tokio::time::{Instant, sleep};

use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::store::{fill, fill_log, origin};
use gaggle_testkit::processes::{Cluster, HOSTS, LOOK, PATIENCE, Status, Ups, User, new_request_id};

/// The host that has the accidents.
const HOST: &str = "lenss4";

/// Copies the data folder of a stopped host.
fn copy(from: &Path, to: &Path) {
    assert!(std::process::Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

/// Posts these texts. Returns a vector with the last of them.
async fn post(user: &User, texts: &[&str]) -> VersionVector {
    let mut written = VersionVector::new();
    for text in texts {
        let entry = user.post(new_request_id(), text).await.unwrap().accepted.entry;
        written.raise(entry.origin, entry.seq);
    }
    written
}

/// Checks that every host shows exactly these posts of ann.
async fn assert_everywhere(cluster: &Cluster, reader: &User, expected: &[&str]) {
    for host in HOSTS {
        let posts = reader.again_at(cluster, host).await.newest_of("ann", 100).await;
        let texts: BTreeSet<&str> = posts.iter().map(|post| post.text.as_str()).collect();
        assert_eq!(texts, expected.iter().copied().collect(), "at {host}");
    }
}

async fn wait_for_event(cluster: &Cluster, text: &str) {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let events = cluster.gaggle(&["events", "--json"]).await;
        if events.out.contains(text) {
            return;
        }
        assert!(Instant::now() < deadline, "no event says {text:?}: {events:?}");
        sleep(LOOK).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_rolled_back_host_loses_no_post_and_a_restore_of_all_hosts_returns_to_the_backup() {
    let mut cluster = Cluster::start(Ups::ForEachHost).await;
    let data = cluster.path(&format!("data/{HOST}"));
    let image = cluster.path("yesterday");
    let ann = User::login_at(&cluster, "ann", HOST).await;
    cluster.wait_converged(&post(&ann, &["regretted", "kept"]).await).await;
    let regretted = ann.newest_of("ann", 2).await[0].post_id();
    cluster.gaggle(&["backup", "create", "backup", "--host", HOST, "--json"]).await.json();
    cluster.stop();
    copy(&data, &image);
    cluster.start_again().await;
    let ann = ann.again_at(&cluster, HOST).await;
    ann.client.write(Operation::delete(regretted)).await.unwrap();
    cluster.wait_converged(&post(&ann, &["before"]).await).await;

    cluster.stop();
    std::fs::remove_dir_all(&data).unwrap();
    copy(&image, &data);
    cluster.start_host(HOST);
    cluster.wait("serving alone", |status| status.host(HOST).serving.is_some()).await;
    let alone = post(&ann.again_at(&cluster, HOST).await, &["alone 1", "alone 2", "alone 3"]).await;
    HOSTS.into_iter().for_each(|host| cluster.start_host(host));
    cluster.wait_converged(&alone).await;
    assert_everywhere(&cluster, &ann, &["kept", "before", "alone 1", "alone 2", "alone 3"]).await;
    wait_for_event(&cluster, "lenss4 lacked entries that it had made").await;

    cluster.kill_all();
    std::fs::remove_dir_all(cluster.path("data")).unwrap();
    cluster.gaggle(&["backup", "restore", "backup", "--host", HOST, "--json"]).await.json();
    cluster.start_again().await;
    cluster.wait("refilled", |status| status.is_converged() && status.hosts[0].entries > 0).await;
    assert_everywhere(&cluster, &ann, &["regretted", "kept"]).await;
}

/// The stores are of cluster version 1, as if an older release had left them diverged.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn replicas_that_have_diverged_converge_and_keep_both_branches() {
    let mut cluster = Cluster::prepare_small(Ups::ForEachHost);
    let end = limits::LOG_BLOCK_ENTRIES;
    for host in HOSTS {
        let branch = if host == HOST { "ours" } else { "theirs" };
        fill(&cluster, host, end, |seq| if seq == end - 5 { branch } else { "same" }.to_owned(), None);
    }
    cluster.start_what_can();
    wait_for_event(&cluster, "copied 1 write from lenss4").await;
    wait_for_event(&cluster, &format!("different entries of {} in the block that ends at {end}", origin())).await;
    cluster.wait_converged(&VersionVector::new()).await;
    assert_everywhere(&cluster, &User::login(&cluster, "bob").await, &["same", "ours", "theirs"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn a_second_machine_with_the_keys_of_a_host_is_named_as_a_clone_and_hands_over_its_writes() {
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    let ports = Ports::reserve();
    // As after a copy with the memory, the clone has reused one sequence number, and gone beyond the original.
    let own = Origin::new(HOST.parse().unwrap(), 2, 0);
    let texts = |all: &'static [&str]| move |seq| all[usize::try_from(seq).unwrap() - 1].to_owned();
    fill_log(&cluster, (HOST, own), 4, texts(&["", "same", "forked", "beyond"]), None);
    std::fs::rename(cluster.path("data"), cluster.path("cloned")).unwrap();
    for host in HOSTS {
        fill_log(&cluster, (host, own), 3, texts(&["", "same", "original"]), None);
    }
    cluster.start_what_can();
    cluster.wait_converged(&VersionVector::new()).await;
    let mut topology = cluster.lenss().replace("\"data\"", "\"cloned\"");
    for (number, addr) in (1..).zip([8, 9, 10].map(|number| cluster.addr(number)).into_iter().chain(cluster.gateways()))
    {
        topology = topology.replace(&addr, &format!("127.0.0.1:{}", ports.get(number)));
    }
    std::fs::write(cluster.path("clone.toml"), topology).unwrap();
    let clone = Up::start(&[], &cluster.path("clone.toml"), &[HOST], cluster.path("clone.log"));
    let says = |status: &Status, text: &str| status.alarms.iter().any(|alarm| alarm.contains(text));
    cluster.wait("named", |status| says(status, "lenss4 was cloned") && !says(status, "packets")).await;
    wait_for_event(&cluster, "handed all of them over").await;
    drop(clone);
    wait_for_event(&cluster, "lenss4 was cloned").await;
    cluster.wait_converged(&VersionVector::from(vec![(own, Seq(4))])).await;
    assert_everywhere(&cluster, &User::login(&cluster, "bob").await, &["same", "original", "forked", "beyond"]).await;
}
