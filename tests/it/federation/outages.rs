//! Delivery and the inbox while hosts and servers fail (P14).

use std::net::Ipv4Addr;

use serde_json::json;
use tokio::task::block_in_place;

use super::peer::{Peer, uri};
use super::{FEDERATING, follow, handle, home, site, until, user, user_at};
use gaggle_testkit::processes::site::{NAME, Site, states};

/// Starts three hosts, and returns the site's address, which is that of C1. A1 delivers.
pub(super) async fn three_hosts() -> (Site, String) {
    let ids = ["A1", "B1", "C1"];
    let mut here = Site::new(&ids.map(|id| (id, Some(Ipv4Addr::LOCALHOST))), FEDERATING);
    let address = here.gateway("C1").to_string();
    for file in ["a", "b", "c"].map(|host| here.path(&format!("{host}/site.toml"))) {
        let topology =
            std::fs::read_to_string(&file).unwrap().replace(&format!("https://{NAME}"), &format!("http://{address}"));
        std::fs::write(file, topology + "[people]\nregistration = \"open\"\n").unwrap();
    }
    here.start(&ids).await;
    here.wait("C1", "three gateways", |status| states(status) == ["ready"; 3]).await;
    (here, address)
}

#[tokio::test(flavor = "multi_thread")]
async fn queued_and_accepted_activities_outlive_their_hosts() {
    let (mut here, address) = three_hosts().await;
    let peer = Peer::start(address.clone()).await;
    block_in_place(|| {
        let mut ann = user_at(address, "ann");
        peer.actor("bob", json!({}));
        peer.followed_by("bob", &ann);
        peer.act("bob", "Follow", &uri(&ann));
        peer.take("Accept");
        peer.unavailable_during(|| {
            ann.post("outgoing");
            here.kill("A1");
        });
        assert_eq!(peer.take("Create")["object"]["content"], "<p>outgoing</p>");

        let create = peer.act("bob", "Create", &peer.note("bob", "incoming", json!({})));
        peer.deliver("bob", create);
        // A busy host may acknowledge a single copy, and HTTP does not report that. So wait for the second.
        ann.gateways = vec![here.gateway("B1").to_string()];
        until(["outgoing", "incoming"], || home(&ann));
        here.kill("C1");
        assert_eq!(home(&ann), ["outgoing", "incoming"]);
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn every_post_arrives_once_and_in_order_after_the_peer_and_the_delivering_host_die() {
    let ((mut here, address), mut there) = tokio::join!(three_hosts(), site(""));
    let posts = Vec::from_iter((0..30).map(|number| format!("post {number}")));
    let (ann, bob) = block_in_place(|| {
        let ann = user_at(address, "ann");
        let bob = user(&there, "bob");
        follow(&bob, &handle(&ann));
        follow(&ann, &handle(&bob));
        posts[..10].iter().for_each(|post| drop(ann.post(post)));
        (ann, bob)
    });
    there.stop();
    block_in_place(|| posts[10..20].iter().for_each(|post| drop(ann.post(post))));
    here.kill("A1");
    block_in_place(|| posts[20..].iter().for_each(|post| drop(ann.post(post))));
    there.start().await;
    block_in_place(|| {
        until(posts.clone(), || home(&bob));
        bob.post("back again");
        until(Some("back again".to_owned()), || home(&ann).pop());
    });
}
