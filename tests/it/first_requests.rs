//! A new cluster has every feature once it says that it is ready, and a gateway that is not ready says so.

use std::net::Ipv4Addr;

use serde_json::json;
use tokio::task::block_in_place;

use gaggle_testkit::processes::https::get;
use gaggle_testkit::processes::site::{NAME, Site, eventually};
use gaggle_testkit::processes::{App, Cluster, Ups};

const SETTINGS: &str = "behind_proxy = true\n[people]\nregistration = \"open\"";

/// The status of the response to a post that needs a recent cluster version.
fn post_poll(gateway: String, name: &str) -> u16 {
    let poll = json!({"status": "tea?", "poll": {"options": ["yes", "no"], "expires_in": 600}});
    block_in_place(|| App::register(vec![gateway], name).ask("POST", "/api/v1/statuses", &poll.to_string()).0)
}

async fn wait_ready(site: &Site, id: &str) {
    let probe = || get(site.gateway(id), NAME, "/readyz").ok().filter(|reply| reply.status == 200);
    eventually("readiness", async || probe().ok_or(id)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_gateway_takes_a_poll_when_up_is_ready() {
    let mut cluster = Cluster::prepare(Ups::One);
    cluster.start_what_can();
    for (gateway, name) in cluster.gateways().into_iter().zip(["ann", "bob", "cat"]) {
        assert_eq!(post_poll(gateway, name), 200, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readyz_waits_for_the_version_but_not_for_a_host_that_is_down() {
    let mut site = Site::new(&["A1", "B1"].map(|id| (id, Some(Ipv4Addr::LOCALHOST))), SETTINGS);
    site.start(&["A1"]).await;
    wait_ready(&site, "A1").await;
    assert_eq!(post_poll(site.gateway("A1").to_string(), "ann"), 422, "b may run an older release");
    site.start(&["B1"]).await;
    wait_ready(&site, "B1").await;
    assert_eq!(post_poll(site.gateway("B1").to_string(), "bob"), 200);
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
