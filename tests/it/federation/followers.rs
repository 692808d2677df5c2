//! The synchronisation of followers (FEP-8fcf).

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::peer::{Peer, uri, with};
use super::sending::{post, start};
use super::{fetch_status, relationship, send, until, user};
use gaggle_federation::followers::{Digest, HEADER, Summary};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

#[tokio::test(flavor = "multi_thread")]
async fn a_server_learns_only_its_own_approved_followers() {
    let (here, ann, peer) = start().await;
    let other = Peer::start(here.gateway()).await;
    block_in_place(|| {
        let follow = |server: &Peer, name: &str| {
            server.actor(name, json!({}));
            server.act(name, "Follow", &uri(&ann));
        };
        follow(&peer, "bob");
        follow(&other, "eve");
        ann.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"locked": true}));
        follow(&peer, "pending");
        post(&ann, "unlisted", "hello");
        post(&ann, "private", "psst");
        for (server, name) in [(&peer, "bob"), (&other, "eve")] {
            assert_eq!(server.header(&server.take("Create"), HEADER), None);
            let create = server.take("Create");
            let summary = Summary::parse(&server.header(&create, HEADER).unwrap()).unwrap();
            assert!(server.header(&create, "signature").unwrap().contains(HEADER));
            assert_eq!((summary.collection, summary.digest), (text(&create["to"][0]), Digest::of([server.url(name)])));
            server.actor("site", json!({"type": "Application"}));
            assert_eq!(server.fetch_as("site", summary.url.as_str())["orderedItems"], json!([server.url(name)]));
            assert_eq!(fetch_status(&ann, &summary.url.as_str().into()), 401);
        }
    });
}

/// Delivers a post of an account whose header has the digest of these followers, and this URL of their list.
pub(crate) fn claim(peer: &Peer, name: &str, followers: &[&App], list: &Value) {
    let digest = Digest::of(followers.iter().map(|user| text(&uri(user))));
    let summary =
        Summary { collection: peer.url(&format!("{name}/followers")), url: text(&list["id"]).parse().unwrap(), digest };
    let create = json!({"type": "Create", "object": peer.note(name, "psst", json!({"to": summary.collection}))});
    peer.deliver_with(name, create, Some((HEADER, summary.to_string())));
}

pub(crate) fn page(peer: &Peer, at: &str, followers: &[&App], more: Value) -> Value {
    let items = Vec::from_iter(followers.iter().map(|user| uri(user)));
    peer.put(with(json!({"id": peer.url(at), "type": "OrderedCollectionPage", "orderedItems": items}), more))
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_whole_list_of_the_senders_server_ends_follows() {
    let (here, ann, peer) = start().await;
    let other = Peer::start(here.gateway()).await;
    block_in_place(|| {
        let cat = user(&here, "cat");
        let dan = user(&here, "dan");
        let follows = |user: &App, id: &str| relationship(user, id)["following"].clone();
        let bob = peer.followed_by("bob", &ann);
        claim(&peer, "bob", &[], &page(&other, "foreign", &[], json!({})));
        claim(&peer, "bob", &[], &json!({"id": peer.url("missing")}));
        claim(&peer, "bob", &[], &page(&peer, "broken", &[], json!({"next": peer.url("missing")})));
        // This list omits Ann, unlike the digest. Dan never followed, or a restore has forgotten that.
        claim(&peer, "bob", &[&ann, &dan], &page(&peer, "short", &[&dan], json!({})));
        assert_eq!(peer.take("Undo")["actor"], uri(&dan));

        peer.actor("eve", json!({"manuallyApprovesFollowers": true}));
        let eve = super::id_of(&ann, &peer.handle("eve"));
        let [of_ann, _, of_dan] = [&ann, &cat, &dan].map(|user| {
            send(user, &format!("accounts/{eve}/follow"), json!({}));
            peer.take("Follow")
        });
        [of_ann, of_dan].iter().for_each(|request| drop(peer.act("eve", "Accept", request)));
        assert_eq!([&ann, &cat, &dan].map(|user| follows(user, &eve)), [true, false, true]);
        let second = page(&peer, "second", &[&dan], json!({}));
        claim(&peer, "eve", &[&cat, &dan], &page(&peer, "first", &[&cat], json!({"next": second["id"]})));
        until([false, true, true], || [&ann, &cat, &dan].map(|user| follows(user, &eve)));
        assert_eq!(peer.take("Undo")["actor"], uri(&ann));
        assert_eq!(follows(&ann, &bob), true);
    });
}
