//! Background jobs at a failover.

use std::net::Ipv4Addr;

use tokio::task::block_in_place;

use gaggle_testkit::http::forms::{act, send};
use gaggle_testkit::http::push::{LATER, PushService, hasten, list, push_token, subscribe, wait};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::site::Site;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn jobs_are_retried_and_taken_over_when_their_host_dies() {
    let settings = "behind_proxy = true\n[people]\nregistration = \"open\"\n[outbound]\nallow_private = true";
    // Without a third host, the survivor would count as isolated, and the scheduled post would wait.
    let gateway = Some(Ipv4Addr::LOCALHOST);
    let mut site = Site::new(&[("A1", gateway), ("B1", gateway), ("C1", None)], settings);
    site.start(&["A1", "B1", "C1"]).await;
    // Until a host has read the key of the other's gateway, it takes that for an anonymous client.
    site.wait("A1", "health", |status| status["degraded"] == false).await;
    let service = PushService::start().await;
    let gateways = vec![site.gateway("B1").to_string()];
    let vapid =
        |id| App::at(vec![site.gateway(id).to_string()], "").get("/api/v2/instance")["configuration"]["vapid"].take();
    wait("one key at both hosts", || vapid("B1")["public_key"] != "" && vapid("A1") == vapid("B1")).await;
    let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| block_in_place(|| App::register(gateways.clone(), name)));
    let subscriber = |path: &str, more: &str| {
        let app = push_token(&ann);
        let reply = subscribe(&app, &format!("http://{}{path}", service.addr), more);
        assert_eq!(reply.json["server_key"], vapid("B1")["public_key"], "{reply:?}");
        app
    };
    let [_, _, gone] = ["/all", "/flaky", "/gone"].map(|path| subscriber(path, ""));
    subscriber("/followed", "data[policy]=followed");
    subscriber("/likes", "data[alerts][mention]=false&data[alerts][favourite]=true");
    assert_eq!(subscribe(&gone, &format!("http://{}/", service.addr), "subscription[keys][p256dh]=BAAA").status, 422);

    act(&ann, &format!("accounts/{}/mute", cat.id), "");
    act(&cat, "statuses", "status=@ann+muted");
    act(&bob, "statuses", "status=@ann+first");
    wait("the first pushes", || service.count("/all") > 0 && service.count("/flaky") > 0).await;
    wait("the end of a subscription", || send(&gone, "GET", "/api/v1/push/subscription", &[], "").status == 404).await;

    let scheduled = act(&bob, "statuses", &format!("status=@ann+second&{LATER}"));
    site.kill("A1");
    hasten(&bob, &scheduled).await;
    wait("the scheduled post", || list(&bob, "scheduled_statuses").is_empty()).await;
    let is_retried = || {
        let lengths = service.headers("/flaky", "content-length");
        lengths[1..].contains(&lengths[0])
    };
    wait("its push, and the retry", || service.count("/all") > 1 && is_retried()).await;
    assert_eq!(list(&bob, &format!("accounts/{}/statuses", bob.id)).len(), 2);
    assert_eq!(["/all", "/gone", "/followed", "/likes"].map(|path| service.count(path)), [2, 1, 0, 0]);
}
