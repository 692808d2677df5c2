//! Which settings restart processes, and how hosts take turns at that.

use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};

use gaggle_testkit::processes::App;
use gaggle_testkit::processes::site::{Site, eventually, states};

const IDS: [&str; 3] = ["A1", "B1", "C1"];

/// The times at which a process has logged a message.
fn logged(site: &Site, id: &str, message: &str) -> Vec<String> {
    let log = fs::read_to_string(site.path(&format!("{id}.log"))).unwrap();
    let lines = log.lines().filter(|line| line.contains(&format!(" {message} id={id}")));
    lines.map(|line| line.split(' ').next().unwrap().to_owned()).collect()
}

async fn set(site: &Site, pairs: &[&str]) {
    let ended = site.gaggle("A1", &[&["config", "set"], pairs].concat()).await;
    assert_eq!(ended.status, Some(0), "{ended:?}");
}

async fn start() -> Site {
    let mut site = Site::new(&IDS.map(|id| (id, Some(Ipv4Addr::LOCALHOST))), "behind_proxy = true");
    site.start(&IDS).await;
    site.wait("A1", "three gateways", |status| states(status) == ["ready"; 3]).await;
    site
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_of_gateways_and_backups_apply_without_a_restart() {
    let site = start().await;
    let mut open = TcpStream::connect(site.gateway("B1")).unwrap();
    open.write_all(b"GET /readyz HTTP/1.1\r\nhost: gaggle.test\r\n\r\n").unwrap();
    set(&site, &["web.contact", "ann@example.org", "backup.to", site.path("to").to_str().unwrap()]).await;
    for id in IDS {
        let instance = App::at(vec![site.gateway(id).to_string()], "").get("/api/v2/instance");
        assert_eq!(instance["contact"]["email"], "ann@example.org");
    }
    open.write_all(b"GET /api/v2/instance HTTP/1.1\r\nhost: gaggle.test\r\nconnection: close\r\n\r\n").unwrap();
    let mut responses = String::new();
    open.read_to_string(&mut responses).unwrap();
    assert!(responses.contains("ann@example.org"), "an open connection sees the change: {responses}");
    eventually("a backup", async || {
        site.gaggle("A1", &["backup", "list", "--json"]).await.out.find("series").ok_or(())
    })
    .await;
    assert_eq!(IDS.map(|id| logged(&site, id, "up").len()), [1; 3]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: a long series of faults"]
async fn hosts_restart_one_after_another() {
    let site = start().await;
    set(&site, &["people.registration", "open"]).await;
    let outage = |id| Some((logged(&site, id, "stopped").pop()?, logged(&site, id, "up").get(1)?.clone()));
    let mut outages =
        eventually("three restarts", async || IDS.map(outage).into_iter().collect::<Option<Vec<_>>>().ok_or(())).await;
    outages.sort();
    assert!(outages.is_sorted_by(|(_, back), (next_stop, _)| back < next_stop), "{outages:?}");
}
