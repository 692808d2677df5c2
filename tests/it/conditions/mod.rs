//! One [workload] of ordinary apps, and the traffic of the [fediverse], under each of a list of lasting conditions. No
//! request may fail, and in the end every host must show what the users did.

mod fediverse;
mod network;
mod workload;

use std::net::Ipv4Addr;
use std::thread;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use crate::federation::FEDERATING;
use fediverse::{Fediverse, UNWANTED};
use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::processes::cli::binary;
use gaggle_testkit::processes::site::{Site, eventually};
use gaggle_testkit::processes::slow_disk::SlowDisk;
use gaggle_testkit::processes::{App, skip};
use network::{Links, Proxy};
use workload::Workload;

macro_rules! conditions {
    ($($name:ident { $($field:ident: $value:expr),* })*) => {$(
        #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        #[ignore = "slow: the condition lasts for seconds"]
        async fn $name() {
            run(Condition { $($field: $value,)* ..Condition::default() }).await;
        }
    )*};
}

conditions! {
    a_slow_disk { sync_ms: 800 }
    a_host_down { hosts_down: 1 }
    a_lone_host { hosts_down: 2 }
    distant_hosts { round_trip_ms: 150 }
    short_pauses { pauses_ms: &[2_500, 300, 1_000] }
    slow_clients { body_ms: 3_500 }
    slow_clients_of_a_lone_host { body_ms: 3_500, hosts_down: 2 }
    a_proxy { has_proxy: true }
}

const HOSTS: [&str; 3] = ["A", "B", "C"];
/// The time before each pause.
const UNPAUSED: Duration = Duration::from_millis(300);

/// How a day differs from a perfect one. The fields can be combined.
#[derive(Default)]
struct Condition {
    /// The duration of every fsync, on all hosts.
    sync_ms: u64,
    hosts_down: usize,
    round_trip_ms: u64,
    /// The hosts freeze in turn, for these durations.
    pauses_ms: &'static [u64],
    /// The time between the two halves of each request's body.
    body_ms: u64,
    /// Whether nginx is in front of the gateways.
    has_proxy: bool,
}

async fn run(condition: Condition) {
    let settings = format!("behind_proxy = {}\n[people]\nregistration = 'open'\n{FEDERATING}", condition.has_proxy);
    let mut site = Site::new(&HOSTS.map(|id| (id, Some(Ipv4Addr::LOCALHOST))), &settings);
    let links = (condition.round_trip_ms > 0).then(|| Links::insert(&site, &HOSTS));
    let disk = SlowDisk::build();
    let gateways = HOSTS.map(|id| site.gateway(id).to_string());
    site.start_with(&[disk.wrapper(), vec![binary().to_owned()]].concat(), &HOSTS).await;
    gateways.iter().for_each(|gateway| wait_for_current_version(&App::at(vec![gateway.clone()], "")));
    let proxy = if condition.has_proxy { Proxy::start(&site.path(""), &gateways).await } else { None };
    if condition.has_proxy && proxy.is_none() {
        return skip("nginx is not installed");
    }
    let (up, down) = HOSTS.split_at(HOSTS.len() - condition.hosts_down);
    let addresses = proxy.as_ref().map_or(&gateways[..], |proxy| &proxy.addresses);
    let workload = Workload::prepare(&addresses[..up.len()], &condition).await;
    let fediverse = Fediverse::prepare(&gateways[0]).await;
    wait_until_converged(&site).await;

    down.iter().for_each(|id| site.kill(id));
    wait_until_converged(&site).await;
    let set_delays = |Condition { sync_ms, round_trip_ms, .. }: &Condition| {
        disk.set_delay(Duration::from_millis(*sync_ms));
        links.iter().for_each(|links| links.set_round_trip(Duration::from_millis(*round_trip_ms)));
    };
    set_delays(&condition);
    let pause_hosts = || {
        for (pause, id) in condition.pauses_ms.iter().zip(up.iter().cycle()) {
            thread::sleep(UNPAUSED);
            site.running[id].signal(Signal::STOP);
            thread::sleep(Duration::from_millis(*pause));
            site.running[id].signal(Signal::CONT);
        }
    };
    let rounds = thread::scope(|scope| {
        scope.spawn(|| fediverse.send());
        workload.run_during(pause_hosts)
    });

    set_delays(&Condition::default());
    fediverse.check(&gateways[0]);
    wait_for_deferred(&site, (!down.is_empty()).then_some(UNWANTED)).await;
    site.start(down).await;
    wait_until_converged(&site).await;
    wait_for_deferred(&site, None).await;
    for gateway in &gateways {
        fediverse.check(gateway);
        eventually("the final state", async || workload.check(gateway, rounds)).await;
    }
}

/// Waits until `gaggle status` shows so many activities that wait for a host.
async fn wait_for_deferred(site: &Site, count: Option<u64>) {
    eventually("the deferred activities", async || {
        let status = site.gaggle(HOSTS[0], &["status"]).await.out;
        let shown = status.lines().find_map(|line| line.split_once("wait for a host: ")?.1.parse().ok());
        if shown == count { Ok(()) } else { Err(status) }
    })
    .await;
}

/// Waits until exactly the running hosts are up, and hold the same data.
async fn wait_until_converged(site: &Site) {
    let is_converged = |status: &Value| {
        let up = Vec::from_iter(status["hosts"].as_array().into_iter().flatten().filter(|host| host["up"] == true));
        up.len() == site.running.len() && up.iter().all(|host| host["digest"] == up[0]["digest"])
    };
    site.wait(HOSTS[0], "convergence", is_converged).await;
}
