//! Delivery and the inbox while hosts and servers fail (P14).

use std::net::Ipv4Addr;

use tokio::task::block_in_place;

use super::{FEDERATING, follow, handle, home, site, until, user, user_at};
use gaggle_testkit::processes::site::{NAME, Site, states};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn every_post_arrives_once_and_in_order_after_the_peer_and_the_delivering_host_die() {
    let ids = ["A1", "B1", "C1"];
    let mut here = Site::new(&ids.map(|id| (id, Some(Ipv4Addr::LOCALHOST))), FEDERATING);
    // The first gateway delivers, and the last one has the site's address.
    let address = here.gateway("C1").to_string();
    for file in ["a", "b", "c"].map(|host| here.path(&format!("{host}/site.toml"))) {
        let topology =
            std::fs::read_to_string(&file).unwrap().replace(&format!("https://{NAME}"), &format!("http://{address}"));
        std::fs::write(file, topology + "[people]\nregistration = \"open\"\n").unwrap();
    }
    let ((), mut there) = tokio::join!(here.start(&ids), site(""));
    here.wait("C1", "three gateways", |status| states(status) == ["ready"; 3]).await;
    let posts = Vec::from_iter((0..30).map(|number| format!("post {number}")));
    let (ann, bob) = block_in_place(|| {
        let (ann, bob) = (user_at(address, "ann"), user(&there, "bob"));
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
