//! An empty host clones the store of another, between real processes. Whatever fails, it ends with the same data.

use std::fs;
use std::os::unix::fs::FileExt;
use std::process::Command;
use std::time::Duration;

use gaggle_base::id::{Origin, Seq};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_engine::replica::memory_tables::Tables;
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::replica::snapshot::Part;
use gaggle_engine::service::read_chunk;
use gaggle_engine::service::{Write, WriteId};
use gaggle_engine::wire::VERSION;
use gaggle_node::store::{LmdbStore, Store, StoreIdentity};
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::slow_disk::SlowDisk;
use gaggle_testkit::processes::store::{fill, open, origin};
use gaggle_testkit::processes::{Cluster, Status, Ups, skip};

const DONORS: [&str; 2] = ["lenss1", "lenss3"];
const EMPTY: &str = "lenss4";
/// They take more space than all buffers between the two stores.
const MANY_POSTS: u64 = 3_000;
/// Enough that a snapshot does not finish before a clone has begun, if each sync takes this long.
const POSTS: u64 = 2_000;
const SYNC: Duration = Duration::from_millis(100);
const CLONED: &str = "cloned and verified";

fn text(seq: u64) -> String {
    format!("post {seq}.{}", "—".repeat(900))
}

/// Gives a host some posts, and counts enough entries of a former host for a clone. Only a snapshot can replace that.
pub(crate) fn fill_donor(cluster: &Cluster, host: &str, posts: u64, version: u16) {
    fill(cluster, host, posts, text, Some(Write::RaiseVersion(version)));
    let former = Origin { host: "former".parse().unwrap(), ..origin() };
    let bytes = read_chunk(&Tables::default(), &[], 1).bytes;
    let vector = [(former, Seq(limits::CLONE_ENTRIES_MIN))];
    let part = Part { at: Vec::new(), bytes, next: None, vector: vector.into_iter().collect() };
    let store = open(cluster, host);
    let mark = WriterMark { process: "W0".parse().unwrap(), pid: 1, version };
    store.commit(store.take_epoch(&mark).unwrap().epoch, Wall(0), vec![(WriteId(1), Write::Snapshot(part))]).unwrap();
}

async fn start_donors(posts: u64) -> Cluster {
    let mut cluster = Cluster::prepare(Ups::ForEachHost);
    fill_donor(&cluster, "lenss1", posts, VERSION);
    let [first, second] = DONORS.map(|host| cluster.path(&format!("data/{host}")));
    assert!(Command::new("cp").arg("-a").args([&first, &second]).status().unwrap().success());
    let identity = StoreIdentity { cluster: "lenss".to_owned(), host: "lenss1".parse().unwrap() };
    LmdbStore::open(&second, &identity).unwrap().reassign("lenss3".parse().unwrap()).unwrap();
    DONORS.iter().for_each(|host| cluster.start_host(host));
    cluster.wait("two hosts", |status| status.hosts.iter().filter(|host| host.serving.is_some()).count() == 2).await;
    cluster
}

/// Starts the empty host, and stalls its disk at the start of a clone. Returns the donor too.
async fn stalled_clone() -> (Cluster, SlowDisk, &'static str) {
    let mut cluster = start_donors(MANY_POSTS).await;
    let disk = SlowDisk::build();
    disk.set_delay(Duration::from_millis(400));
    cluster.wrap(EMPTY, disk.wrapper());
    // A killed restore makes the host serve nobody until it is filled, as `gaggle init` does.
    fs::create_dir_all(cluster.path("data/lenss4/.restore-killed")).unwrap();
    cluster.start_host(EMPTY);
    eventually("a draft", async || cluster.path("data/lenss4/cloning/draft").metadata()).await;
    disk.stall();
    let donors = fs::read_to_string(cluster.path("data/lenss4/store/note-donors")).unwrap();
    let donor = DONORS.into_iter().find(|host| donors.lines().last() == Some(host)).unwrap();
    let progress = format!("lenss4 is cloning the store of {donor} (");
    cluster.wait("progress", |status| status.alarms.iter().any(|alarm| alarm.contains(&progress))).await;
    (cluster, disk, donor)
}

/// Waits until the empty host has the data of all that are up, and the events have each of these texts.
pub(crate) async fn wait_until_filled(cluster: &Cluster, texts: &[&str]) {
    let is_filled = |Status { hosts, .. }: &Status| {
        let mut up = hosts.iter().filter(|host| host.up || host.name == EMPTY);
        up.all(|host| host.up && host.entries > limits::CLONE_ENTRIES_MIN && host.digest == hosts[2].digest)
    };
    cluster.wait("equal digests", is_filled).await;
    eventually("the events", async || {
        let events = cluster.gaggle(&["events", "--json"]).await.out;
        if texts.iter().all(|text| events.contains(text)) { Ok(()) } else { Err(events) }
    })
    .await;
    eventually("no draft", async || cluster.path("data/lenss4/cloning/draft").metadata().err().ok_or(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_host_clones_another_and_then_serves_alone() {
    let mut cluster = start_donors(POSTS).await;
    let disk = SlowDisk::build();
    disk.set_delay(SYNC);
    cluster.wrap(EMPTY, disk.wrapper());
    cluster.gaggle(&["login", "bob", "--json"]).await.json();
    cluster.start_host(EMPTY);
    cluster.gaggle(&["join", "ann", "--via", EMPTY, "--json"]).await.json();
    wait_until_filled(&cluster, &[CLONED]).await;
    DONORS.iter().for_each(|host| cluster.stop_host(host));
    cluster.gaggle(&["post", "alone", "--json"]).await.json();
    assert!(cluster.gaggle(&["timeline"]).await.out.contains("alone"));
    DONORS.iter().for_each(|host| cluster.start_host(host));
    let agrees = |status: &Status| status.hosts.iter().all(|host| host.up && host.digest == status.hosts[2].digest);
    cluster.wait("its post everywhere", agrees).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: fills large stores"]
async fn a_clone_survives_a_killed_donor() {
    let (mut cluster, disk, donor) = stalled_clone().await;
    cluster.kill_host(donor).await;
    disk.set_delay(SYNC);
    wait_until_filled(&cluster, &[&format!("could not clone the store of {donor}"), CLONED]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: fills large stores"]
async fn a_clone_survives_a_killed_receiver_and_serves_without_its_donors() {
    let (mut cluster, disk, _) = stalled_clone().await;
    cluster.kill_host(EMPTY).await;
    disk.set_delay(4 * SYNC);
    cluster.start_host(EMPTY);
    eventually("the clone", async || cluster.path("data/lenss4/store/note-replaced").metadata()).await;
    cluster.kill_all();
    disk.resume();
    cluster.start_host(EMPTY);
    cluster.wait("its primary", |status| status.hosts[2].serving.is_some()).await;
    cluster.gaggle(&["login", "bob", "--json"]).await.json();
    cluster.gaggle(&["join", "ann", "--json"]).await.json();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: fills large stores"]
async fn a_clone_of_a_damaged_donor_is_not_installed() {
    let (cluster, disk, donor) = stalled_clone().await;
    let path = cluster.path(&format!("data/{donor}/store/data.mdb"));
    let last = format!("post {MANY_POSTS}.");
    let bytes = fs::read(&path).unwrap();
    let file = fs::File::options().write(true).open(&path).unwrap();
    for (at, _) in (0..).zip(bytes.windows(last.len())).filter(|(_, found)| *found == last.as_bytes()) {
        file.write_all_at(b"lost", at).unwrap();
    }
    disk.set_delay(SYNC);
    wait_until_filled(&cluster, &[&format!("could not clone the store of {donor}")]).await;
    open(&cluster, EMPTY).verify().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs user namespaces"]
async fn a_disk_that_is_too_full_for_a_clone_gets_a_snapshot() {
    let mut cluster = start_donors(POSTS).await;
    if let Err(reason) = cluster.give_small_disk(EMPTY, "130m").await {
        return skip(&reason);
    }
    cluster.start_host(EMPTY);
    wait_until_filled(&cluster, &["MB for the copy"]).await;
}
