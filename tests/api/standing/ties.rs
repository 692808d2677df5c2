//! Follows that a suspension or the user's own block has cut. `tests/it/federation` covers the site's blocks.

use serde_json::{Value, json};

use super::{id, members, notifications, sanction, unsuspend};
use crate::site::Site;
use gaggle_client::v2::federation_model::{ActorDraft, Received, Toggle};
use gaggle_client::v2::remote::RemoteActor;
use gaggle_testkit::http::actions::each;
use gaggle_testkit::http::browser::{Browser, post};
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::processes::app::text;

const SEVERED: &str = "/api/gaggle/severed";

#[test]
fn a_user_sees_and_removes_a_suspended_follower() {
    let site = Site::start();
    let [mut moe, mut ann, mut eve, mut bob] = members(&site, ["moe", "ann", "eve", "bob"]);
    let account = format!("/api/v1/accounts/{}", id(&mut ann));
    let eve_id = id(&mut eve);
    eve.send("PATCH", "/api/v1/accounts/update_credentials", &json!({"note": "an insult"})).ok();
    for follower in [&mut moe, &mut eve, &mut bob] {
        follower.post(&format!("{account}/follow"), json!({})).ok();
    }
    sanction(&mut moe, &eve_id, "suspend", "");
    ann.send("PATCH", "/api/v1/accounts/update_credentials", &json!({"locked": true})).ok();

    let followers = |user: &mut Browser, query: &str| user.get(&format!("{account}/followers?{query}")).ok();
    assert_eq!(each(&followers(&mut bob, ""), "/acct"), ["bob", "moe"]);
    let own = followers(&mut ann, "limit=2");
    assert_eq!(each(&own, "/acct"), ["bob", "eve"]);
    assert_eq!(json!([own[1]["suspended"], own[1]["note"]]), json!([true, ""]));
    assert_eq!(each(&followers(&mut ann, &format!("max_id={eve_id}")), "/acct"), ["moe"]);
    assert_eq!(each(&ann.get(SEVERED).ok(), "/type"), ["account_suspension"]);

    ann.post(&format!("/api/v1/accounts/{eve_id}/remove_from_followers"), json!({})).ok();
    assert_eq!(ann.get(SEVERED).ok(), json!([]));
    let secret = post(&mut ann, json!({"status": "for followers", "visibility": "private"}));
    unsuspend(&mut moe, &eve_id);
    assert_eq!(eve.get(&format!("/api/v1/statuses/{}", text(&secret["id"]))).status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_restores_the_follows_that_their_own_block_has_ended() {
    let site = Site::start();
    let [mut ann] = members(&site, ["ann"]);
    let operator = site.operator().await;
    let mut ids = Vec::new();
    let followee = operator.profile(Some("ann".into())).await.unwrap().user;
    // More than one transaction restores.
    for number in 0..20 {
        let uri = format!("https://far.example/{number}");
        let handle = format!("u{number}@far.example");
        let remote = operator.as_remote(&uri);
        let follow = format!("{uri}/follow");
        let actor = RemoteActor { inbox: format!("{uri}/inbox"), uri, handle, ..RemoteActor::default() };
        let draft = ActorDraft { actor, display_name: None, about: None, indexable: true, web_visibility: None };
        remote.receive(Received::Actor(Box::new(draft))).await.unwrap();
        if number == 0 {
            remote.receive(Received::Toggle(follow, Toggle::Follow(followee))).await.unwrap();
        }
        ids.push(text(&ann.get(&format!("/api/v1/accounts/lookup?acct=u{number}@far.example")).ok()["id"]));
        ann.post(&format!("/api/v1/accounts/{}/follow", ids[number]), json!({})).ok();
    }
    let domain = json!({"domain": "far.example"});
    let restore = format!("{SEVERED}/restore");
    ann.post("/api/v1/domain_blocks", domain.clone()).ok();
    let event = &eventually("a notification", || notifications(&mut ann, "severed_relationships").pop())["event"];
    let shown = ["type", "target_name", "followers_count", "following_count"].map(|key| &event[key]);
    assert_eq!(json!(shown), json!(["user_domain_block", "far.example", 1, 20]));
    let is_cut =
        |all: &Value| each(all, "/acct").len() == 20 && all[0]["following"] == true && all[0]["followed_by"] == true;
    eventually("the end of the follows", || Some(ann.get(SEVERED).ok()).filter(is_cut));

    ann.post(&restore, domain.clone()).is(422, "Unblock far.example first");
    ann.send("DELETE", "/api/v1/domain_blocks", &domain).ok();
    sanction(&mut ann, &ids[1], "suspend", "");
    assert_eq!(ann.post(&restore, domain.clone()).ok(), json!({"restored": 19, "skipped": 1}));
    assert_eq!(ann.get(&format!("/api/v1/accounts/relationships?id[]={}", ids[0])).ok()[0]["requested"], true);
    assert_eq!(each(&ann.get(SEVERED).ok(), "/acct"), ["u0@far.example", "u1@far.example"]);
    ann.send("DELETE", SEVERED, &domain).ok();
    assert_eq!(ann.get(SEVERED).ok(), json!([]));
}
