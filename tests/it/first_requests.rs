//! A new cluster has every feature once it says that it is ready, and a gateway that is not ready says so.

use std::net::Ipv4Addr;

use serde_json::json;
use tokio::task::block_in_place;

use gaggle_testkit::processes::https::get;
use gaggle_testkit::processes::preload::Preload;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::{NAME, Site, eventually};
use gaggle_testkit::processes::{App, Cluster, Status, Ups};

const SETTINGS: &str = "behind_proxy = true\n[people]\nregistration = \"open\"";

/// Whether a followers-only post can be marked as being for members, which needs the newest cluster version.
fn is_upgraded(gateway: String, name: &str) -> bool {
    let post = json!({"status": "tea?", "visibility": "private", "members_only": true});
    block_in_place(|| App::register(vec![gateway], name).call("POST", "/api/v1/statuses", "", &post))["members_only"]
        == true
}

async fn wait_ready(site: &Site, id: &str) {
    let probe = || get(site.gateway(id), NAME, "/readyz").ok().filter(|reply| reply.status == 200);
    eventually("readiness", async || probe().ok_or(id)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_gateway_has_every_feature_when_up_is_ready() {
    let mut cluster = Cluster::prepare(Ups::One);
    cluster.start_what_can();
    for (gateway, name) in cluster.gateways().into_iter().zip(["ann", "bob", "cat"]) {
        assert!(is_upgraded(gateway, name), "{name}");
    }
}

/// Delays the start of one favourite on each host by much more than an election takes.
const LATE_START: &str = r#"
#include <string.h>
#include <unistd.h>
__attribute__((constructor)) static void delay(int count, char **words) {
    if (count > 2 && strstr("M1 W5 W10", words[2])) sleep(1);
}"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_duties_follow_the_ranks_whichever_process_starts_first() {
    let late = Preload::build(LATE_START);
    let mut cluster = Cluster::prepare(Ups::One);
    cluster.wrap("lenss1", vec!["env".into(), format!("LD_PRELOAD={}", late.library().display())]);
    cluster.start_what_can();
    let status = cluster.wait("healthy", Status::is_healthy).await;
    let duties = ["M1", "M4", "W5", "W7", "W8", "W10"].map(|id| status.duties(id));
    assert_eq!(duties, ["direct", "serve and relay", "serve", "relay", "serve", "relay"]);
}

/// Delays each new socket of the supervisor, so that every connection takes longer than its first timeout.
const SLOW_UP: &str = r#"
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
static int delay_us;
__attribute__((constructor)) static void begin(int count, char **words) {
    if (count > 1 && !strcmp(words[1], "up")) delay_us = 700000;
}
int bind(int socket, void *address, int length) {
    if (delay_us) usleep(delay_us);
    return syscall(SYS_bind, socket, address, length);
}"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_supervisor_notices_that_its_cluster_is_ready() {
    let slow = Preload::build(SLOW_UP);
    let mut site = Single::prepare();
    site.start_with(&[format!("LD_PRELOAD={}", slow.library().display())]).await;
    assert!(is_upgraded(site.gateway(), "ann"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readyz_waits_for_the_version_but_not_for_a_host_that_is_down() {
    let mut site = Site::new(&["A1", "B1"].map(|id| (id, Some(Ipv4Addr::LOCALHOST))), SETTINGS);
    site.start(&["A1"]).await;
    wait_ready(&site, "A1").await;
    assert!(!is_upgraded(site.gateway("A1").to_string(), "ann"), "b may run an older release");
    site.start(&["B1"]).await;
    wait_ready(&site, "B1").await;
    assert!(is_upgraded(site.gateway("B1").to_string(), "bob"));
}

/// A 401 would make an app discard its credentials.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_gateway_whose_key_the_primary_lacks_is_unavailable() {
    let mut site = Site::new(&[("A1", None), ("A2", Some(Ipv4Addr::LOCALHOST))], SETTINGS);
    site.start(&["A1"]).await;
    site.start(&["A2"]).await;
    wait_ready(&site, "A2").await;
    let next_status = async |before: u16| {
        let status = || Some(get(site.gateway("A2"), NAME, "/api/v2/instance").ok()?.status);
        eventually("another status", async || status().filter(|status| *status != before).ok_or(before)).await
    };
    std::fs::rename(site.path("certs/A2.pub"), site.path("A2.pub")).unwrap();
    assert_eq!(next_status(200).await, 503);
    std::fs::rename(site.path("A2.pub"), site.path("certs/A2.pub")).unwrap();
    assert_eq!(next_status(503).await, 200);
}
