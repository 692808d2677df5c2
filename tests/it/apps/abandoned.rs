//! Requests that an app has given up, and that reach their gateway much later.

use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{sleep, timeout};

use super::{at, cluster, converged};
use gaggle_testkit::http::actions::{account, act, relationship, status};
use gaggle_testkit::processes::site::Site;
use gaggle_testkit::processes::{App, PATIENCE, skip};

const ALL: [&str; 3] = ["A", "B", "C"];
/// Longer than any app waits, as far as a gateway is concerned.
const OUTAGE: Duration = Duration::from_secs(5);
/// Set in the network namespace of a test.
const INSIDE: &str = "GAGGLE_IT_NAMESPACE";
/// An address of that namespace from which a connection counts as crossing a network.
const PHONE: &str = "192.0.2.9";

async fn send(connection: &mut TcpStream, user: &App, method: &str, path: &str) {
    let (host, token) = (&user.gateways[0], &user.token);
    let request = format!(
        "{method} {path} HTTP/1.1\r\nhost: {host}\r\nauthorization: Bearer {token}\r\ncontent-length: 0\r\n\r\n"
    );
    connection.write_all(request.as_bytes()).await.unwrap();
}

/// The start of the next response; empty if the connection has ended.
async fn response(connection: &mut TcpStream) -> String {
    let mut bytes = vec![0; 1 << 16];
    let length = timeout(PATIENCE, connection.read(&mut bytes)).await.unwrap().unwrap_or(0);
    String::from_utf8_lossy(&bytes[..length.min(12)]).into_owned()
}

/// A connection that has had a request already.
async fn kept_alive(from: &str, user: &App) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(SocketAddr::new(from.parse().unwrap(), 0)).unwrap();
    let mut connection = socket.connect(user.gateways[0].parse().unwrap()).await.unwrap();
    send(&mut connection, user, "GET", "/api/v1/lists").await;
    assert_eq!(response(&mut connection).await, "HTTP/1.1 200");
    connection
}

/// Repeats the unblock at B, blocks again and posts to followers. Once `returns` has brought A back, the block must hold.
async fn check_later_block_wins(site: &Site, [ann, bob]: &[App; 2], returns: impl AsyncFnOnce()) {
    let elsewhere = at(site, "B", ann);
    act(&elsewhere, &account(bob, "unblock"));
    act(&elsewhere, &account(bob, "block"));
    let post = elsewhere.call("POST", "/api/v1/statuses", "", &json!({"status": "secret", "visibility": "private"}));
    sleep(OUTAGE).await;
    returns().await;
    converged(site).await;
    for id in ALL {
        assert_eq!(relationship(&at(site, id, ann), bob)["blocking"], true, "at {id}");
        assert_eq!(at(site, id, bob).ask("GET", &status(&post, ""), "").0, 404, "at {id}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn a_request_that_waited_at_a_frozen_machine_does_not_overtake_later_acts() {
    let (site, users) = cluster(&ALL, ["ann", "bob"]).await;
    let [ann, bob] = &users;
    act(bob, &account(ann, "follow"));
    act(ann, &account(bob, "block"));
    let mut old = kept_alive("127.0.0.1", ann).await;
    site.running["A"].signal(Signal::STOP);
    let connect = async || TcpStream::connect(site.gateway("A")).await.unwrap();
    let (mut new, mut closed) = (connect().await, connect().await);
    for connection in [&mut old, &mut new, &mut closed] {
        send(connection, ann, "POST", &account(bob, "unblock")).await;
    }
    drop(closed);
    check_later_block_wins(&site, &users, async || {
        site.running["A"].signal(Signal::CONT);
        assert_eq!([response(&mut old).await, response(&mut new).await], ["HTTP/1.1 503"; 2]);
    })
    .await;
}

fn shell(command: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("PATH=$PATH:/usr/sbin:/sbin; {command}")]);
    shell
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
    let (site, users) = cluster(&ALL, ["ann", "bob"]).await;
    let [ann, bob] = &users;
    act(bob, &account(ann, "follow"));
    act(ann, &account(bob, "block"));
    let mut phone = kept_alive(PHONE, ann).await;
    // A's gateway still reaches its own process, from a port that no other process has.
    let [a, b, c] = ALL.map(|id| site.address(id).port());
    let rules = [
        format!("udp sport {a} udp dport {{ {b}, {c} }}"),
        format!("udp sport {{ {b}, {c} }} udp dport {a}"),
        format!("ip saddr {PHONE}"),
        format!("ip daddr {PHONE}"),
    ];
    let rules = rules.map(|rule| format!("add rule inet plug cut {rule} drop")).join("; ");
    let nft = |commands: &str| assert!(shell(&format!("nft '{commands}'")).status().unwrap().success());
    nft(&format!("add chain inet plug cut {{ type filter hook input priority 0; }}; {rules}"));
    send(&mut phone, ann, "POST", &account(bob, "unblock")).await;
    site.wait("A", "its isolation", |status| (1..3).all(|host| status["hosts"][host]["up"] == false)).await;
    check_later_block_wins(&site, &users, async || {
        nft("flush table inet plug");
        let response = response(&mut phone).await;
        assert!(["", "HTTP/1.1 503"].contains(&response.as_str()), "{response}");
    })
    .await;
}
