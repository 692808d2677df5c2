//! An automatic deletion reaches other servers like any other.

use serde_json::json;
use tokio::task::block_in_place;

use super::peer::{Peer, uri};
use super::{FEDERATING, until, user};
use gaggle_testkit::http::browser::{Browser, PASSWORD};
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::{clock, skip};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs faketime"]
async fn a_follower_elsewhere_gets_the_delete_of_an_old_post() {
    const LATER: i64 = 3 * 86_400;
    if clock::library().is_none() {
        return skip("libfaketime is missing");
    }
    let mut here = Single::prepare();
    let file = here.path("clock");
    clock::set(&file, 0);
    std::fs::write(here.path("topology.toml"), here.topology() + FEDERATING).unwrap();
    here.start_with(&clock::wrapper(&file)[1..]).await;
    let peer = Peer::start(here.gateway()).await;
    block_in_place(|| {
        let ann = user(&here, "ann");
        let mut browser = Browser::at(&here.gateway());
        peer.actor("bob", json!({}));
        peer.act("bob", "Follow", &uri(&ann));
        until(1, || ann.get("/api/v1/accounts/verify_credentials")["followers_count"].take());
        let post = ann.post("for a day");
        peer.take("Create");
        browser.log_in("ann", PASSWORD, "").ok();
        let mut policy = browser.get("/api/gaggle/auto_delete").ok();
        policy["days"] = json!(1);
        policy["now"] = json!(jiff::Timestamp::now().as_second() + LATER);
        policy["current_password"] = PASSWORD.into();
        clock::set(&file, LATER);
        eventually("the new date", || {
            (browser.send("PUT", "/api/gaggle/auto_delete", &policy).status == 200).then_some(())
        });
        assert_eq!(peer.take("Delete")["object"]["id"], post["uri"]);
    });
}
