//! Slow disks and short pauses delay an app's requests, but neither fail nor reorder them.

use std::time::Duration;

use jiff::Timestamp;
use rustix::process::Signal;
use tokio::time::sleep;

use super::connection::{Connection, LOCAL};
use super::{at, await_gateways, cluster, cluster_under, converged};
use gaggle_testkit::http::actions::{account, act, each, relationship, status};
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::slow_disk::SlowDisk;
use gaggle_testkit::processes::{App, cli, clock, site, skip};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_that_wait_for_a_stalled_disk_keep_their_order_and_are_sent_once() {
    let disk = SlowDisk::build();
    let (_site, [ann, bob]) = cluster_under(disk.wrapper(), &["A"], ["ann", "bob"]).await;
    let post = bob.post("hello");
    let mut waiting = Vec::new();
    disk.stall();
    // The first write occupies the disk.
    let boost = status(&post, "/reblog");
    let unboost = status(&post, "/unreblog");
    let paths = [&account(&bob, "follow"), "/api/v1/statuses?status=queued", &boost, &unboost];
    for (path, pause) in paths.into_iter().zip([300, 500, 700, 200]) {
        let mut connection = Connection::open(LOCAL, &ann).await;
        connection.post(path).await;
        waiting.push(connection);
        sleep(Duration::from_millis(pause)).await;
    }
    let resumed = Timestamp::now();
    disk.resume();
    for connection in &mut waiting {
        assert_eq!(connection.status().await, 200);
    }
    assert_eq!(ann.get(&status(&post, ""))["reblogged"], false);
    let created: Timestamp = text(&ann.get(&account(&ann, "statuses"))[0]["created_at"]).parse().unwrap();
    assert!(created < resumed, "the post was sent again, which costs further syncs");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn notifications_are_read_while_the_disk_of_the_last_host_stalls() {
    let disk = SlowDisk::build();
    let (mut site, [ann, bob]) = cluster_under(disk.wrapper(), &["A", "B"], ["ann", "bob"]).await;
    site.kill("B");
    let mention = bob.post("@ann hello");
    disk.stall();
    // The later reads come after the primary has found that its disk hangs.
    for _ in 0..7 {
        assert_eq!(each(&ann.get("/api/v1/notifications"), "/status/id"), [text(&mention["id"])]);
    }
    disk.resume();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_that_arrive_during_a_pause_succeed_in_their_order() {
    let (site, [ann, bob]) = cluster(&["A", "B"], ["ann", "bob"]).await;
    for pause in [50, 400].map(Duration::from_millis) {
        let mut second = Connection::kept_alive(LOCAL, &ann).await;
        site.running["A"].signal(Signal::STOP);
        // The gateway must accept this connection first, so it reads the other one earlier.
        let mut first = Connection::open(LOCAL, &ann).await;
        for (connection, action) in [(&mut first, "unmute"), (&mut second, "mute")] {
            connection.post(&account(&bob, action)).await;
            sleep(pause).await;
        }
        site.running["A"].signal(Signal::CONT);
        assert_eq!([first.status().await, second.status().await], [200; 2]);
        assert_eq!(relationship(&ann, &bob)["muting"], true);
    }
}

/// Sends requests one after the other while the disk stalls. Returns their statuses, and the syncs that they take.
async fn queue_up(disk: &SlowDisk, user: &App, paths: impl Iterator<Item = String>) -> (Vec<u16>, u64) {
    let before = disk.syncs();
    let mut waiting = Vec::new();
    let mut statuses = Vec::new();
    disk.stall();
    for path in paths {
        let mut connection = Connection::open(LOCAL, user).await;
        connection.post(&path).await;
        waiting.push(connection);
        sleep(Duration::from_millis(50)).await;
    }
    disk.set_delay(Duration::from_millis(200));
    for connection in &mut waiting {
        statuses.push(connection.status().await);
    }
    (statuses, disk.syncs() - before)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn queued_writes_share_their_commits() {
    let disk = SlowDisk::build();
    let (_site, [ann]) = cluster_under(disk.wrapper(), &["A"], ["ann"]).await;
    let markers = (1..=20).rev().map(|id| match id {
        10 => "/api/v1/markers?home[last_read_id]=none".to_owned(),
        5 | 6 => format!("/api/v1/markers?notifications[last_read_id]={id}"),
        _ => format!("/api/v1/markers?home[last_read_id]={id}"),
    });
    let (mut statuses, syncs) = queue_up(&disk, &ann, markers).await;
    assert!(statuses.remove(10) == 422 && statuses == [200; 19] && syncs < 15, "{statuses:?}, {syncs} syncs");
    let saved = ann.get("/api/v1/markers?timeline[]=home&timeline[]=notifications");
    assert_eq!(["home", "notifications"].map(|of| text(&saved[of]["last_read_id"]).parse()), [Ok(1), Ok(6)]);

    let blocks = (0..20).map(|number| format!("/api/v1/domain_blocks?domain=d{number}.example"));
    let (statuses, syncs) = queue_up(&disk, &ann, blocks).await;
    assert!(statuses == [200; 20] && syncs < 15, "{statuses:?}, {syncs} syncs");
    assert_eq!(ann.get("/api/v1/domain_blocks").as_array().unwrap().len(), 20);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs faketime"]
async fn a_fast_clock_does_not_make_a_late_request_conflict_with_the_act_before_it() {
    if clock::library().is_none() {
        return skip("libfaketime is not installed");
    }
    let (mut site, [ann, bob]) = cluster(&["A", "B"], ["ann", "bob"]).await;
    site.kill("B");
    clock::set(&site.path("clock"), 2);
    site.start_with(&[clock::wrapper(&site.path("clock")), vec![cli::binary().to_owned()]].concat(), &["B"]).await;
    await_gateways(&site, &["B"]).await;
    converged(&site).await;
    for _ in 0..3 {
        // This post carries the fast clock into the other host's timestamps, once the gateway uses its own host again.
        let post = site::eventually("a post from the future", async || {
            sleep(Duration::from_millis(500)).await;
            let post = at(&site, "B", &bob).post(&Timestamp::now().to_string());
            let created: Timestamp = text(&post["created_at"]).parse().unwrap();
            (created > Timestamp::now() + Duration::from_secs(1)).then_some(post).ok_or(created)
        })
        .await;
        eventually("the post", || (ann.ask("GET", &status(&post, ""), "").0 == 200).then_some(()));
        act(&ann, &status(&post, "/favourite"));
        let mut connection = Connection::kept_alive(LOCAL, &ann).await;
        site.running["A"].signal(Signal::STOP);
        connection.post(&status(&post, "/unfavourite")).await;
        sleep(Duration::from_millis(400)).await;
        site.running["A"].signal(Signal::CONT);
        assert_eq!(connection.status().await, 200);
        assert_eq!(ann.get(&status(&post, ""))["favourited"], false);
    }
}
