//! Slow disks and short pauses delay an app's requests, but neither fail nor reorder them.

use std::time::Duration;

use jiff::Timestamp;
use rustix::process::Signal;
use tokio::time::sleep;

use super::connection::{Connection, LOCAL};
use super::{cluster, cluster_under};
use gaggle_testkit::http::actions::{account, each, relationship, status};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::slow_disk::SlowDisk;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_that_wait_for_a_stalled_disk_keep_their_order_and_are_sent_once() {
    let disk = SlowDisk::build();
    let (_site, [ann, bob]) = cluster_under(disk.wrapper(), &["A"], ["ann", "bob"]).await;
    let (post, mut waiting) = (bob.post("hello"), Vec::new());
    disk.stall();
    // The first write occupies the disk.
    let (boost, unboost) = (status(&post, "/reblog"), status(&post, "/unreblog"));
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
