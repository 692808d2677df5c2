//! What other servers get after an outage or a block, and who hears of a post beside its followers.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::admin::{add_rule, admin};
use super::peer::{Peer, Served, path, uri};
use super::{id_of, send, site, until};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::single::Single;

const RETRY: &str = "/api/gaggle/admin/federation/retry";

/// A site whose admin is Ann, and Bob's server.
pub(super) async fn start() -> (Single, App, Peer) {
    let here = site("").await;
    let peer = Peer::start(here.gateway()).await;
    let ann = block_in_place(|| admin(&here, "ann"));
    peer.actor("bob", json!({}));
    (here, ann, peer)
}

pub(super) fn post(user: &App, visibility: &str, words: &str) -> Value {
    send(user, "statuses", json!({"status": words, "visibility": visibility}))
}

fn edit(user: &App, status: &Value, words: &str) {
    user.call("PUT", &path(status, ""), "", &json!({"status": words}));
}

fn delete(user: &App, status: &Value) {
    user.call("DELETE", &path(status, ""), "", &Value::Null);
}

/// Waits until the queue of the only other server fails, or until it works.
fn until_failing_is(expected: Value, admin: &App) {
    until(expected, || json!(admin.get("/api/gaggle/admin/federation")["servers"][0]["failing_since"].is_string()));
}

async fn federation(here: &Single, arguments: &[&str]) -> Value {
    let ended = here.gaggle(&[&["federation"], arguments, &["--json"]].concat(), b"").await;
    serde_json::from_str(&ended.out).unwrap_or_else(|_| panic!("{ended:?}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_queue_that_is_retried_sends_only_what_still_holds() {
    let (here, ann, peer) = start().await;
    let servers = json!({"servers": [format!("http://{}", peer.domain)]});
    let bob = block_in_place(|| id_of(&ann, &peer.handle("bob")));
    let act = |verb: &str| send(&ann, &format!("accounts/{bob}/{verb}"), json!({}));
    let refused = |status, verb: &str| {
        until_failing_is(json!(false), &ann);
        peer.refusing_during(status, || {
            act(verb);
            until_failing_is(json!(true), &ann);
        });
    };
    block_in_place(|| {
        refused(429, "follow");
        act("unfollow");
        assert_eq!(ann.ask("POST", RETRY, r#"{"origin": "unknown.example"}"#).0, 422);
        assert_eq!(ann.call("POST", RETRY, "", &json!({})), servers);
        until(["Undo"], || peer.received());
        refused(429, "follow");
    });
    assert_eq!(federation(&here, &["retry", &peer.domain]).await["servers"], servers["servers"]);
    block_in_place(|| {
        until(["Undo", "Follow"], || peer.received());
        // Its own block of this site ends.
        refused(403, "unfollow");
        until(["Undo", "Follow", "Undo"], || peer.received());
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_taken_back_during_a_block_is_sent_when_it_ends_even_after_a_restart() {
    let (mut here, ann, peer) = start().await;
    let other = Peer::start(here.gateway()).await;
    let (rule, deleted) = block_in_place(|| {
        let bob = peer.followed_by("bob", &ann);
        peer.act("bob", "Follow", &uri(&ann));
        let [deleted, edited] = ["public", "private"].map(|visibility| post(&ann, visibility, "before"));
        (0..2).for_each(|_| drop(peer.take("Create")));
        let rule = add_rule(&ann, "block", json!({"domain": peer.domain, "severity": "suspend"}));
        until(404, || ann.ask("GET", &format!("/api/v1/accounts/{bob}"), "").0);

        delete(&ann, &deleted);
        edit(&ann, &edited, "corrected");
        send(&ann, &format!("accounts/{bob}/unfollow"), json!({}));
        post(&ann, "public", "never sent");
        delete(&ann, &post(&ann, "public", "never known"));
        // The outbox is read in order, so the gateway has then seen all of this.
        other.actor("eve", json!({}));
        other.followed_by("eve", &ann);
        other.act("eve", "Follow", &uri(&ann));
        other.take("Accept");
        (rule, deleted)
    });
    here.stop();
    here.start().await;
    block_in_place(|| {
        post(&ann, "direct", &format!("@{} back again", other.handle("eve")));
        other.take("Create");
        assert_eq!(peer.received(), [""; 0]);
        ann.call("DELETE", &rule, "", &Value::Null);
        post(&ann, "public", "later");
        until(["Delete", "Update", "Undo", "Create"], || peer.received());
        assert_eq!(peer.take("Delete")["object"]["id"], deleted["uri"]);
        assert_eq!(
            ["Update", "Create"].map(|kind| text(&peer.take(kind)["object"]["content"])),
            ["<p>corrected</p>", "<p>later</p>"]
        );
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_relay_gets_only_public_posts_and_only_with_publish() {
    let (here, ann, peer) = start().await;
    let url = text(&peer.actor("relay", json!({"type": "Application"}))["id"]);
    assert_eq!(federation(&here, &["relay", "add", &url]).await["publish"], false);
    block_in_place(|| {
        peer.act("relay", "Accept", &peer.take("Follow"));
        post(&ann, "public", "too early");
    });
    assert_eq!(federation(&here, &["relay", "add", &url, "--publish"]).await["publish"], true);
    block_in_place(|| {
        let others = ["unlisted", "private", "direct"].map(|visibility| post(&ann, visibility, "not for relays"));
        send(&ann, "statuses", json!({"status": "stays here", "local_only": true}));
        let public = post(&ann, "public", "hello");
        until(["Create"], || peer.received());
        assert_eq!(peer.take("Create")["object"]["id"], public["uri"]);
        others.iter().chain([&public]).for_each(|status| edit(&ann, status, "again"));
        assert_eq!(peer.take("Update")["object"]["id"], public["uri"]);
        others.iter().chain([&public]).for_each(|status| delete(&ann, status));
        assert_eq!(peer.take("Delete")["object"]["id"], public["uri"]);
    });
    assert_eq!(federation(&here, &["relay", "add", &url]).await["publish"], false);
    block_in_place(|| {
        post(&ann, "public", "too late");
        let last = post(&ann, "direct", &format!("@{} hello", peer.handle("relay")));
        assert_eq!(peer.take("Create")["object"]["id"], last["uri"]);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_has_fetched_a_post_hears_of_its_changes() {
    let (_here, ann, peer) = start().await;
    block_in_place(|| {
        let [early, unfetched, fetched] =
            ["unlisted", "public", "public"].map(|visibility| post(&ann, visibility, "hello"));
        // The response does not wait for the key, and the post is gone before that arrives.
        peer.serve("bob", Served::Later);
        assert_eq!(peer.fetch_as("bob", &text(&early["uri"]))["id"], early["uri"]);
        delete(&ann, &early);
        peer.actor("bob", json!({}));
        assert_eq!(peer.take("Delete")["object"]["id"], early["uri"]);

        peer.fetch_as("bob", &text(&fetched["uri"]));
        edit(&ann, &fetched, "again");
        assert_eq!(peer.take("Update")["object"]["content"], "<p>again</p>");
        [&unfetched, &fetched].into_iter().for_each(|status| delete(&ann, status));
        let mut deletes = std::iter::repeat_with(|| peer.take("Delete")["object"]["id"].clone());
        assert_eq!(deletes.find(|id| *id != early["uri"]).unwrap(), fetched["uri"]);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delete_is_addressed_as_its_post_was_unless_that_was_unlisted() {
    let (_here, ann, peer) = start().await;
    block_in_place(|| {
        id_of(&ann, &peer.handle("bob"));
        let audience =
            |document: &Value| ["to", "cc"].map(|name| document[name].as_array().cloned().unwrap_or_default());
        let mut public = None;
        for visibility in ["public", "unlisted", "private", "direct"] {
            let status = post(&ann, visibility, &format!("@{} hello", peer.handle("bob")));
            let created = audience(&peer.take("Create"));
            let public = public.get_or_insert(created.clone());
            let expected = if visibility == "unlisted" { public.clone() } else { created };
            delete(&ann, &status);
            let sent = peer.take("Delete");
            assert_eq!([&audience(&sent), &audience(&sent["object"])], [&expected; 2], "{visibility}");
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn the_follow_of_a_relay_has_no_recipient_and_a_message_reaches_any_name() {
    let (here, ann, peer) = start().await;
    federation(&here, &["relay", "add", &peer.url("inbox")]).await;
    block_in_place(|| {
        let follow = peer.take("Follow");
        assert_eq!(json!([follow["object"], follow["to"]]), json!([gaggle_federation::PUBLIC, null]));

        let bear = peer.actor("bear", json!({"preferredUsername": "bär"}));
        peer.finger(&peer.handle("b%C3%A4r"), &peer.handle("bär"), "bear");
        post(&ann, "direct", &format!("@{} hello", peer.handle("Bär")));
        assert_eq!(peer.take("Create")["to"], json!([bear["id"]]));
    });
}
