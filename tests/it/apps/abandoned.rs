//! Requests that an app has given up, and that reach their gateway much later. The guard against them spares other requests.

use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, sleep_until};

use super::connection::{Connection, LOCAL};
use super::{at, cluster, converged};
use gaggle_base::limits::LATE_ACT_WAIT;
use gaggle_testkit::http::actions::{account, act, relationship, status};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site::{Site, eventually};
use gaggle_testkit::processes::{App, skip};

const ALL: [&str; 3] = ["A", "B", "C"];
/// The shortest lengths of the outages. Each also lasts until the user has acted at another host.
const OUTAGES_MS: [u64; 5] = [300, 1_000, 2_500, 5_000, 10_000];
/// Set in the network namespace of a test.
const INSIDE: &str = "GAGGLE_IT_NAMESPACE";
/// An address of that namespace, from which an app connects.
const PHONE: &str = "192.0.2.9";
const CHAIN: &str = "add chain inet plug cut { type filter hook input priority 0; }";

/// A cluster in which Ann has blocked her follower Bob.
async fn with_block() -> (Site, [App; 2]) {
    let (site, [ann, bob]) = cluster(&ALL, ["ann", "bob"]).await;
    act(&bob, &account(&ann, "follow"));
    act(&ann, &account(&bob, "block"));
    (site, [ann, bob])
}

/// Repeats the unblock at B, blocks again, and returns a new post for followers.
fn block_again_elsewhere(site: &Site, [ann, bob]: &[App; 2]) -> Value {
    let elsewhere = at(site, "B", ann);
    act(&elsewhere, &account(bob, "unblock"));
    act(&elsewhere, &account(bob, "block"));
    elsewhere.call("POST", "/api/v1/statuses", "", &json!({"status": "secret", "visibility": "private"}))
}

/// Sends an unblock and a note, and closes their connections. The note conflicts with nothing and queues behind the unblock,
/// so its effect shows that the gateway has decided that.
async fn abandon(connections: [Connection; 2], [ann, bob]: &[App; 2], outage: u64) {
    for (mut connection, action) in connections.into_iter().zip(["unblock", &format!("note?comment={outage}")]) {
        connection.post(&account(bob, action)).await;
        connection.close_once_read().await;
    }
    let note = outage.to_string();
    let has_note = async || (relationship(ann, bob)["note"] == note).then_some(()).ok_or(outage);
    eventually("the abandoned request without a conflict", has_note).await;
}

async fn check_block_holds(site: &Site, [ann, bob]: &[App; 2], post: &Value, outage: u64) {
    converged(site).await;
    for id in ALL {
        assert_eq!(relationship(&at(site, id, ann), bob)["blocking"], true, "at {id} after {outage} ms");
        assert_eq!(at(site, id, bob).ask("GET", &status(post, ""), "").0, 404, "at {id} after {outage} ms");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn a_request_that_waited_at_a_frozen_machine_does_not_overtake_later_acts() {
    let (site, users) = with_block().await;
    let [ann, bob] = &users;
    for outage in OUTAGES_MS {
        let mut old = Connection::kept_alive(LOCAL, ann).await;
        site.running["A"].signal(Signal::STOP);
        let connect = || Connection::open(LOCAL, ann);
        // The signal takes a moment to stop every thread.
        sleep(Duration::from_millis(50)).await;
        let mut new = connect().await;
        for connection in [&mut old, &mut new] {
            connection.post(&account(bob, "unblock")).await;
        }
        let end = Instant::now() + Duration::from_millis(outage);
        connect().await.post(&account(bob, "unblock")).await;
        // The kernel dates an arrival only to a few ticks, and no user acts again within those.
        sleep(Duration::from_millis(200)).await;
        let post = block_again_elsewhere(&site, &users);
        sleep_until(end).await;
        let resumed = Instant::now();
        site.running["A"].signal(Signal::CONT);
        for status in [old.status().await, new.status().await] {
            // A host that is slow to find the others stops waiting. The unblock then succeeds there, and loses the merge.
            let may_succeed = resumed.elapsed() >= LATE_ACT_WAIT.min(Duration::from_millis(outage)) / 2;
            assert!(status == 503 || (status == 200 && may_succeed), "{status} after {outage} ms");
        }
        check_block_holds(&site, &users, &post, outage).await;
    }
}

fn shell(command: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("PATH=$PATH:/usr/sbin:/sbin; {command}")]);
    shell
}

fn nft(commands: &str) {
    assert!(shell(&format!("nft '{commands}'")).status().unwrap().success());
}

/// The packets between A and the other hosts. A's gateway still reaches its own process, from a port that no other has.
fn between_hosts(site: &Site) -> [String; 2] {
    let [a, b, c] = ALL.map(|id| site.address(id).port());
    [format!("udp sport {a} udp dport {{ {b}, {c} }}"), format!("udp sport {{ {b}, {c} }} udp dport {a}")]
}

fn drop_all(packets: &[String]) -> String {
    Vec::from_iter(packets.iter().map(|rule| format!("add rule inet plug cut {rule} drop"))).join("; ")
}

/// Drops what any gateway sends to the other hosts.
fn keep_gateways_at_a(site: &Site) {
    let others = format!("{{ {}, {} }}", site.address("B").port(), site.address("C").port());
    nft(&drop_all(&[format!("udp sport != {others} udp dport {others}")]));
}

/// A kept-alive connection whose round trips have taken 200 ms, because only its data has carried acknowledgements.
async fn distant_connection(user: &App) -> Connection {
    nft(&format!("{CHAIN}; add rule inet plug cut ip saddr {PHONE} tcp flags == ack drop"));
    let mut connection = Connection::open(PHONE, user).await;
    let round_trip = Duration::from_millis(200);
    sleep(round_trip).await;
    connection.send_head("GET", "/api/v1/lists", 0).await;
    assert_eq!(connection.status().await, 200);
    sleep(round_trip).await;
    connection.send("\r\n").await;
    nft("flush table inet plug");
    connection
}

/// Whether this is the test's own network namespace. Otherwise it runs the test in one, if this machine allows that.
fn enter_namespace() -> bool {
    if std::env::var_os(INSIDE).is_some() {
        return true;
    }
    let user = if rustix::process::geteuid().is_root() { "" } else { "--user --map-root-user" };
    let prepare = format!("ip link set lo up && ip address add {PHONE}/32 dev lo && nft add table inet plug");
    let inside = |command: &str| shell(&format!("exec unshare {user} --net sh -c '{prepare} && {command}' \"$@\""));
    if !inside("true").output().unwrap().status.success() {
        skip("it needs unshare, ip and nft");
        return false;
    }
    let mut test = inside("exec \"$0\" \"$@\"");
    test.arg("sh").arg(std::env::current_exe().unwrap()).args([
        "--ignored",
        "--exact",
        std::thread::current().name().unwrap(),
    ]);
    let output = test.env(INSIDE, "1").output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && printed.contains(" 1 passed"), "{printed}");
    false
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs nft and a network namespace"]
async fn a_request_that_is_retransmitted_to_an_unplugged_machine_does_not_overtake_later_acts() {
    if !enter_namespace() {
        return;
    }
    let (site, users) = with_block().await;
    let [ann, bob] = &users;
    let rules = drop_all(&[between_hosts(&site), [format!("ip saddr {PHONE}"), format!("ip daddr {PHONE}")]].concat());
    for outage in OUTAGES_MS {
        let distant = [distant_connection(ann).await, distant_connection(ann).await];
        let mut near = Connection::kept_alive(PHONE, ann).await;
        nft(&format!("{CHAIN}; {rules}"));
        let end = Instant::now() + Duration::from_millis(outage);
        near.post(&account(bob, "unblock")).await;
        drop(near);
        let post = block_again_elsewhere(&site, &users);
        // This advances A's log, so that an early timestamp cannot save the block.
        bob.post(&format!("during {outage} ms"));
        sleep_until(end).await;
        nft("flush table inet plug");
        // Loopback delivers a retransmission together with its close. From afar, the close follows a round trip later.
        abandon(distant, &users, outage).await;
        check_block_holds(&site, &users, &post, outage).await;
    }
}

/// Set `GAGGLE_IT_TRIES` to repeat it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs nft and a network namespace"]
async fn a_late_request_at_a_host_that_is_slow_to_find_its_peers_loses_to_later_acts() {
    if !enter_namespace() {
        return;
    }
    let (site, users) = with_block().await;
    let [ann, bob] = &users;
    let neighbour = App::register(vec![site.gateway("A").to_string()], "cy");
    for number in 0..std::env::var("GAGGLE_IT_TRIES").map_or(1, |tries| tries.parse().unwrap()) {
        let own = ann.post(&format!("first {number}"));
        let liked = neighbour.post(&format!("likeable {number}"));
        converged(&site).await;
        let mut connections = Vec::new();
        for _ in 0..3 {
            connections.push(Connection::kept_alive(LOCAL, ann).await);
        }

        site.running["A"].signal(Signal::STOP);
        nft(&format!("{CHAIN}; {}", drop_all(&between_hosts(&site))));
        sleep(Duration::from_millis(50)).await;
        connections[0].post(&account(bob, "unblock")).await;
        connections[1].send_head("PUT", &status(&own, "?status=late"), 0).await;
        connections[2].post(&status(&liked, "/favourite")).await;
        sleep(Duration::from_secs(2)).await;
        let post = block_again_elsewhere(&site, &users);
        at(&site, "B", ann).call("PUT", &status(&own, ""), "", &json!({"status": "last"}));

        // A resumes without its peers, also for its gateway, and its log advances while the requests wait for them.
        keep_gateways_at_a(&site);
        site.running["A"].signal(Signal::CONT);
        act(&at(&site, "A", bob), &status(&liked, "/favourite"));
        let seen = neighbour.get("/api/v1/notifications");
        let mut statuses = Vec::new();
        for connection in &mut connections {
            statuses.push(connection.status().await);
        }
        assert_eq!(statuses[2], 200, "the like conflicts with nothing");
        nft("flush table inet plug");

        check_block_holds(&site, &users, &post, number).await;
        assert_eq!(ann.get(&status(&own, ""))["content"], "<p>last</p>");
        let news = neighbour.get(&format!("/api/v1/notifications?since_id={}", text(&seen[0]["id"])));
        let polled = [&seen, &news].into_iter().flat_map(|page| page.as_array().unwrap());
        let is_late_like = |one: &&Value| one["account"]["id"] == ann.id && one["status"]["id"] == liked["id"];
        assert_eq!(polled.filter(is_late_like).count(), 1, "{seen} {news}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs nft and a network namespace"]
async fn a_follow_that_is_abandoned_on_an_old_connection_does_not_precede_a_lock() {
    if !enter_namespace() {
        return;
    }
    let (site, [ann, bob]) = cluster(&ALL, ["ann", "bob"]).await;
    let mut old = distant_connection(&bob).await;
    nft(&format!("{CHAIN}; {}", drop_all(&between_hosts(&site))));
    let elsewhere = at(&site, "B", &ann);
    elsewhere.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"locked": true}));
    let post = elsewhere.call("POST", "/api/v1/statuses", "", &json!({"status": "secret", "visibility": "private"}));

    keep_gateways_at_a(&site);
    old.post(&account(&ann, "follow")).await;
    old.close_once_read().await;
    let follows = async || (relationship(&at(&site, "A", &bob), &ann)["following"] == true).then_some(()).ok_or("no");
    eventually("the follow at the host that lacks the lock", follows).await;
    nft("flush table inet plug");
    converged(&site).await;
    assert_eq!(relationship(&bob, &ann)["requested"], true);
    assert_eq!(bob.ask("GET", &status(&post, ""), "").0, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn a_late_boost_at_a_host_that_has_caught_up_is_the_newest_item() {
    let (site, [ann, bob]) = cluster(&ALL, ["ann", "bob"]).await;
    let reader = at(&site, "B", &ann);
    let cy = App::register(vec![site.gateway("B").to_string()], "cy");
    act(&reader, &account(&bob, "follow"));
    // One outage is shorter than the interval of the hosts' records, and one is longer.
    for outage in [300, 3_000] {
        let boosted = cy.post(&format!("boost me after {outage} ms"));
        converged(&site).await;
        let mut connection = Connection::kept_alive(LOCAL, &bob).await;

        site.running["A"].signal(Signal::STOP);
        sleep(Duration::from_millis(50)).await;
        connection.post(&status(&boosted, "/reblog")).await;
        sleep(Duration::from_millis(outage)).await;
        let top = reader.post(&format!("during {outage} ms"));
        site.running["A"].signal(Signal::CONT);
        assert_eq!(connection.status().await, 200);

        converged(&site).await;
        let newer = reader.get(&format!("/api/v1/timelines/home?min_id={}", text(&top["id"])));
        assert_eq!(newer[0]["reblog"]["id"], boosted["id"], "after {outage} ms");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs nft and a network namespace"]
async fn old_connections_and_slow_bodies_succeed_after_a_pause_and_at_a_lone_host() {
    if !enter_namespace() {
        return;
    }
    let (mut site, [ann, bob]) = cluster(&["A", "B"], ["ann", "bob"]).await;
    let mut old = Connection::kept_alive(PHONE, &ann).await;
    let mut idle = Connection::kept_alive(PHONE, &ann).await;
    site.running["A"].signal(Signal::STOP);
    sleep(Duration::from_millis(2_500)).await;
    site.running["A"].signal(Signal::CONT);
    converged(&site).await;
    old.post("/api/v1/statuses?status=paused").await;
    assert_eq!(old.status().await, 200);

    site.kill("B");
    old.send_head("POST", "/api/v1/statuses", "status=slow".len()).await;
    sleep(Duration::from_millis(3_500)).await;
    old.send("status=slow").await;
    assert_eq!(old.status().await, 200);
    // The user has acted on the same thing since this connection's last response, but it is still open.
    act(&ann, &account(&bob, "block"));
    idle.post(&account(&bob, "unblock")).await;
    assert_eq!((idle.status().await, &relationship(&ann, &bob)["blocking"]), (200, &json!(false)));
}
