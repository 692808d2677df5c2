//! Tests in which one host or the whole cluster fails, and returns with or without its data.

use gaggle_base::id::VersionVector;
use gaggle_client::v2::{PostView, StreamKind};
use rustix::process::Signal;
use tokio::time::Instant;

use gaggle_testkit::processes::cluster::signal;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::{Cluster, Load, Status, Ups, User, new_request_id, skip};

const PEOPLE: usize = 16;

/// Kills a host under load and starts it again. `meanwhile` happens while it is down.
async fn lose(host: &'static str, meanwhile: impl AsyncFn(&Cluster)) {
    let mut cluster = Cluster::start(Ups::ForEachHost).await;
    let load = Load::start(&cluster, PEOPLE).await;
    load.wait_for_posts(10 * PEOPLE).await;
    let killed = Instant::now();
    cluster.kill_host(host).await;
    cluster.wait("seen as down", |status| !status.host(host).up).await;
    let seen = Instant::now();
    // New users connect to another host.
    let new = User::login(&cluster, "newcomer").await;
    assert_ne!(new.host().as_deref(), Some(host));
    meanwhile(&cluster).await;
    cluster.start_host(host);
    cluster.wait("back", |status| status.is_healthy()).await;
    let (history, people) = load.finish(&cluster).await;
    let pause = history.longest_pause(killed, seen);
    println!("{host} lost, {} clients, {} posts: longest pause {pause:.1?}", people.len(), history.0.len());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_serving_host_is_lost_and_comes_back() {
    lose("lenss3", async |_| {}).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_go_on_with_one_process_of_ten() {
    let mut cluster = Cluster::start(Ups::ForEachHost).await;
    let load = Load::start(&cluster, PEOPLE).await;
    let status = cluster.wait("healthy", |status| status.is_healthy()).await;
    for host in ["lenss1", "lenss4"] {
        cluster.kill_host(host).await;
    }
    cluster.signal_up("lenss3", Signal::STOP);
    for worker in ["W5", "W6"] {
        signal(status.process(worker).pid, Signal::KILL);
    }
    cluster.wait("served by a connector", |status| status.host("lenss3").serving.as_deref() == Some("W7")).await;
    load.wait_for_posts(10 * PEOPLE).await;
    cluster.signal_up("lenss3", Signal::CONT);
    cluster.start_host("lenss1");
    cluster.start_host("lenss4");
    cluster.wait("back", |status| status.is_healthy()).await;
    load.finish(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn the_host_of_all_masters_is_lost_and_comes_back() {
    lose("lenss1", async |_| {}).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_host_whose_data_was_emptied_fetches_it_from_the_others() {
    lose("lenss4", async |cluster| std::fs::remove_dir_all(cluster.path("data/lenss4")).unwrap()).await;
}

/// Without pid files, the next process to start would consider its siblings dead, and serve beside them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn processes_find_each_other_after_their_pid_files_were_taken_away() {
    let cluster = Cluster::start(Ups::One).await;
    let pid = cluster.wait("healthy", Status::is_healthy).await.process("W5").pid;
    std::fs::rename(cluster.path("data/lenss3/run"), cluster.path("old")).unwrap();
    signal(pid, Signal::KILL);
    let have_files = || ["W5", "W6", "W7"].iter().all(|id| cluster.path("data/lenss3/run").join(id).exists());
    cluster.wait("found", |status| have_files() && status.process("W5").pid != pid && status.is_healthy()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn a_host_of_one_up_that_dies_as_a_whole_is_started_again_by_itself() {
    let mut cluster = Cluster::start(Ups::One).await;
    let load = Load::start(&cluster, PEOPLE).await;
    let before = cluster.pids_of("lenss3").await;
    cluster.kill_host("lenss3").await;
    cluster
        .wait("back", |status| {
            let renewed =
                |process: &gaggle_testkit::processes::status::Process| !before.contains(&process.pid) && process.up;
            status.is_healthy() && status.host("lenss3").processes.iter().all(renewed)
        })
        .await;
    load.finish(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn everything_is_stopped_and_started_again() {
    let mut cluster = Cluster::start(Ups::One).await;
    let load = Load::start(&cluster, PEOPLE).await;
    load.wait_for_posts(10 * PEOPLE).await;
    let (history, people) = load.finish(&cluster).await;
    let before = cluster.wait_converged(&history.vector()).await;
    drop(people);
    cluster.stop();
    cluster.start_again().await;
    let after = cluster.wait_converged(&history.vector()).await;
    assert_eq!(before.hosts[0].digest, after.hosts[0].digest);
    assert_eq!(before.hosts[0].vector, after.hosts[0].vector);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn entries_lost_by_all_hosts_are_reported_once() {
    let mut cluster = Cluster::start_small(Ups::One).await;
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.stop();
    let data = cluster.path("data");
    let old = cluster.path("old");
    let copied = std::process::Command::new("cp").arg("-a").args([&data, &old]).status().unwrap();
    assert!(copied.success());
    cluster.start_again().await;
    cluster.gaggle(&["post", "lost", "--json"]).await.json();
    cluster.stop();
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&old, &data).unwrap();
    cluster.start_again().await;
    for times in [1, 0, 0] {
        let ended = cluster.gaggle(&["timeline", "--json"]).await;
        assert_eq!(ended.err.matches(r#""notice":"missing""#).count(), times, "{ended:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_up_that_follows_a_killed_one_at_once_starts() {
    let mut cluster = Cluster::start_small(Ups::One).await;
    cluster.kill_ups_and_start_again().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_process_outlives_an_up_that_is_killed() {
    let mut cluster = Cluster::start(Ups::One).await;
    let pids: Vec<i32> = cluster.status().await.unwrap().processes().map(|process| process.pid).collect();
    // A stopped process must end too.
    signal(pids[0], Signal::STOP);
    cluster.kill_ups_only();
    // Their new parent may not have reaped them yet.
    let lives = |pid: &&i32| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        stat.rsplit_once(") ").is_some_and(|(_, rest)| !rest.starts_with('Z'))
    };
    // A dying process closes its sockets first.
    eventually("the end of all processes", async || pids.iter().find(lives).map_or(Ok(()), Err)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn everything_is_killed_while_people_post_and_nothing_acknowledged_is_lost() {
    let mut cluster = Cluster::start(Ups::One).await;
    let load = Load::start(&cluster, PEOPLE).await;
    load.wait_for_posts(10 * PEOPLE).await;
    let killed = Instant::now();
    cluster.kill_all();
    cluster.start_again().await;
    let back = Instant::now();
    // The same clients continue, and retry the requests that had no response.
    load.wait_for_posts(10 * PEOPLE).await;
    let (history, _people) = load.finish(&cluster).await;
    println!("all killed: longest pause {:.1?}", history.longest_pause(killed, back));
}

/// Only a disk that loses unsynced writes shows that the sync precedes the response, because the kernel keeps what a
/// killed process has written.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs to mount a file system"]
async fn the_power_fails_everywhere_while_people_post_and_nothing_acknowledged_is_lost() {
    let mut cluster = Cluster::prepare(Ups::One);
    if let Err(why) = cluster.give_disk().await {
        skip(&format!("this machine gives no disk of its own: {why}"));
        return;
    }
    cluster.start_again().await;
    let load = Load::start(&cluster, PEOPLE).await;
    for _ in 0..3 {
        load.wait_for_posts(10 * PEOPLE).await;
        cluster.cut_power().await;
        cluster.start_again().await;
    }
    load.wait_for_posts(10 * PEOPLE).await;
    load.finish(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn readers_resume_after_a_host_restarts_with_an_empty_disk() {
    let mut cluster = Cluster::start(Ups::ForEachHost).await;
    let ann = User::login_at(&cluster, "ann", "lenss3").await;
    let bob = User::login_at(&cluster, "bob", "lenss4").await;
    bob.join("ann").await;
    let carl = User::login(&cluster, "carl").await;
    let former = ann.post(new_request_id(), "one").await.unwrap().accepted.entry.origin;
    ann.post(new_request_id(), "two").await.unwrap();
    let texts = |posts: Vec<PostView>| posts.into_iter().map(|post| post.text).collect::<Vec<_>>();
    let first = bob.timeline().await.remove(0).cursor;

    // Its epochs restart too, while clients remember a later epoch with another primary.
    let status = cluster.wait("served", |status| status.host("lenss3").serving.is_some()).await;
    let primary = &status.host("lenss3").serving;
    signal(status.process(primary.as_ref().unwrap()).pid, Signal::KILL);
    let is_another = |status: &Status| status.host("lenss3").serving != *primary;
    cluster.wait("served by another", |status| is_another(status) && status.is_healthy()).await;
    cluster.kill_host("lenss3").await;
    std::fs::remove_dir_all(cluster.path("data/lenss3")).unwrap();
    cluster.start_host("lenss3");
    cluster.wait("back", |status| status.is_healthy()).await;
    let later = ann.post(new_request_id(), "three").await.unwrap().accepted.entry.origin;
    assert_ne!(later, former, "a sequence number is never given twice");
    cluster.wait("the same everywhere", |status| status.is_healthy() && status.is_converged()).await;

    let page = bob.timeline().await;
    let cursors: Vec<VersionVector> = page.iter().map(|post| post.cursor.clone()).collect();
    let all = texts(page);
    assert_eq!(all, ["one", "two", "three"]);
    for (since, after) in [(first, 1)].into_iter().chain(cursors.into_iter().zip(1..)) {
        assert_eq!(texts(bob.since(since).await), all[after..]);
    }
    let mut feed = bob.client.subscribe(StreamKind::Home, bob.timeline().await.pop().unwrap().cursor).await;
    ann.post(new_request_id(), "four").await.unwrap();
    assert_eq!(feed.next().await.unwrap().unwrap().into_post().unwrap().text, "four");

    cluster.kill_host("lenss1").await;
    cluster.kill_host("lenss4").await;
    carl.post(new_request_id(), "is anybody there?").await.unwrap();
}

/// A command about the last post must not take an older one for it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long series of faults"]
async fn the_last_post_is_not_an_older_one_while_its_host_is_down() {
    let mut cluster = Cluster::start(Ups::ForEachHost).await;
    cluster.gaggle(&["login", "ann", "--json", "--via", "lenss3"]).await.json();
    let first = cluster.gaggle(&["post", "dear", "--json", "--via", "lenss3", "--ack", "all"]).await.json();
    cluster.kill_all();
    cluster.start_host("lenss3");
    cluster.wait("up", |_| true).await;
    let second = cluster.gaggle(&["post", "a typo", "--json", "--via", "lenss3", "--ack", "host"]).await.json();
    cluster.kill_all();
    ["lenss1", "lenss4"].iter().for_each(|host| cluster.start_host(host));
    cluster.wait("up", |_| true).await;
    let refused = cluster.gaggle(&["delete", "last", "--json", "--via", "lenss4"]).await;
    assert!(refused.status != Some(0) && refused.err.contains("on a host that is down"), "{refused:?}");
    cluster.start_host("lenss3");
    cluster.wait("back", |status| status.is_healthy()).await;
    let deleted = |ended: gaggle_testkit::processes::cli::Ended| ended.json()["id"].clone();
    assert_eq!(deleted(cluster.gaggle(&["delete", "last", "--json"]).await), second["id"]);
    assert_eq!(deleted(cluster.gaggle(&["delete", "last", "--json"]).await), first["id"]);
}
