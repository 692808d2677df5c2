//! Limits on who may reply, among local users and with another server.

use serde_json::{Value, json};

use crate::access::start;
use crate::federation::peer::{Peer, copy, uri};
use crate::federation::{fetch_status, site, texts, user};
use gaggle_testkit::http::actions::{account, act};
use gaggle_testkit::http::archives::{download, import};
use gaggle_testkit::http::forms;
use gaggle_testkit::http::posts::{STATUSES, path, post, users};
use gaggle_testkit::processes::App;

const DEFAULTS: &str = "/api/v1/interaction_policies/defaults";

fn policy(groups: &[&str]) -> Value {
    json!({"can_reply": {"automatic_approval": groups}})
}

fn groups(status: &Value) -> &Value {
    &status["interaction_policy"]["can_reply"]["automatic_approval"]
}

fn reply(user: &App, parent: &Value) -> (u16, Value) {
    user.ask(
        "POST",
        STATUSES,
        &json!({"status": format!("by {}", user.name), "in_reply_to_id": parent["id"]}).to_string(),
    )
}

fn thread(user: &App, root: &Value) -> Vec<String> {
    let mut all = texts(user.get(&path(root, "/context"))["descendants"].as_array().unwrap());
    all.sort();
    all
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_limit_admits_exactly_its_groups() {
    let site = start("").await;
    let [ann, fan, idol, named, stranger] = users(&site.gateway(), ["ann", "fan", "idol", "named", "stranger"]);
    act(&fan, &account(&ann, "follow"));
    act(&ann, &account(&idol, "follow"));
    for (allowed, expected) in [
        (&["public"][..], [true, true, true, true, true]),
        (&["followers"], [true, true, false, true, false]),
        (&["following"], [true, false, true, true, false]),
        (&["followers", "following"], [true, true, true, true, false]),
        (&["author"], [true, false, false, true, false]),
    ] {
        let status = post(&ann, &json!({"status": "hi @named", "interaction_policy": policy(allowed)}));
        for (reader, may) in [&ann, &fan, &idol, &named, &stranger].into_iter().zip(expected) {
            let is_offered = groups(&reader.get(&path(&status, ""))).as_array().unwrap().contains(&json!("me"));
            let expected = (may, if may { 200 } else { 403 });
            assert_eq!((is_offered, reply(reader, &status).0), expected, "{} for {allowed:?}", reader.name);
        }
    }

    for wrong in [
        policy(&["friends"]),
        json!({"can_reply": {"automatic_approval": ["author"], "manual_approval": ["public"]}}),
        json!({"can_favourite": {"automatic_approval": ["author"]}}),
    ] {
        let body = json!({"status": "hi", "interaction_policy": wrong}).to_string();
        assert_eq!(ann.ask("POST", STATUSES, &body).0, 422, "{body}");
    }
    for name in ["automatic_approval][0", "automatic_approval][", "always][0"] {
        let form = format!("status=form&interaction_policy[can_reply][{name}]=followers");
        let status = forms::send(&ann, "POST", STATUSES, &[], form).json;
        assert_eq!([&fan, &stranger].map(|reader| reply(reader, &status).0), [200, 403], "{name}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_limit_has_a_default_outlasts_an_edit_and_survives_an_export() {
    let site = start("").await;
    let [ann, bob, heir] = users(&site.gateway(), ["ann", "bob", "heir"]);
    let earlier = ann.post("earlier");
    ann.call("PATCH", DEFAULTS, "", &json!({"public": policy(&["followers"])}));
    let usual = ann.post("usual");
    let open = post(&ann, &json!({"status": "open", "interaction_policy": policy(&["public"])}));
    ann.call("PUT", &path(&usual, ""), "", &json!({"status": "edited"}));
    assert_eq!([&earlier, &usual, &open].map(|status| reply(&bob, status).0), [200, 403, 200]);

    ann.call("PUT", &path(&earlier, "/interaction_policy"), "", &json!({"interaction_policy": policy(&["author"])}));
    assert_eq!((reply(&bob, &earlier).0, thread(&ann, &earlier)), (403, vec!["by bob".to_owned()]));

    let stricter = json!({"enable_rss": false, "source": {"members_only": true}});
    ann.call("PATCH", "/api/v1/accounts/update_credentials", "", &stricter);
    import(&heir, "", &download(&ann, "archive.zip"));
    let source = &heir.get("/api/v1/accounts/verify_credentials")["source"];
    assert_eq!([&source["enable_rss"], &source["members_only"]], [false, true]);
    let of = |user: &App| {
        let statuses = user.get(&format!("/api/v1/accounts/{}/statuses", user.id));
        (Vec::from_iter(statuses.as_array().unwrap().iter().map(groups).cloned()), user.get(DEFAULTS))
    };
    assert_eq!(of(&heir), of(&ann));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_replies_of_a_blocked_account_leave_the_blockers_threads() {
    let site = start("").await;
    let [ann, bob, cat, dan] = users(&site.gateway(), ["ann", "bob", "cat", "dan"]);
    let root = ann.post("root");
    reply(&bob, &root);
    let (_, of_cat) = reply(&cat, &root);
    post(&bob, &json!({"status": "@cat aside", "visibility": "direct", "in_reply_to_id": of_cat["id"]}));
    act(&ann, &account(&bob, "block"));
    assert_eq!(thread(&dan, &root), ["by cat"]);
    assert_eq!([&bob, &cat].map(|party| thread(party, &of_cat)), [["@cat aside"]; 2]);
    act(&ann, &account(&bob, "unblock"));
    assert_eq!(thread(&dan, &root), ["by bob", "by cat"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_leaves_the_ancestors_of_a_private_conversation() {
    let site = start("").await;
    let [ann, bob, cat] = users(&site.gateway(), ["ann", "bob", "cat"]);
    let root = ann.post("root");
    let aside = post(&bob, &json!({"status": "@cat aside", "visibility": "private", "in_reply_to_id": root["id"]}));
    let (_, last) = reply(&cat, &aside);
    act(&ann, &account(&bob, "block"));
    assert_eq!(texts(cat.get(&path(&last, "/context"))["ancestors"].as_array().unwrap()), ["@cat aside", "root"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_members_block_of_an_account_removes_replies_for_others() {
    let site = site("").await;
    let [ann, bob] = ["ann", "bob"].map(|name| user(&site, name));
    let peer = Peer::start(site.gateway()).await;
    peer.actor("far", json!({}));
    let root = ann.post("root");
    let note = peer.create("far", "from afar", json!({"inReplyTo": root["uri"]}));
    let remote = copy(&bob, &note);
    reply(&bob, &remote);

    peer.act("far", "Block", &uri(&bob));
    let domain = remote["account"]["acct"].as_str().unwrap().split_once('@').unwrap().1;
    assert_eq!(thread(&ann, &root), ["by bob", "from afar"]);
    assert_eq!(ann.ask("POST", "/api/v1/domain_blocks", &json!({"domain": domain}).to_string()).0, 200);
    assert_eq!(thread(&user(&site, "cat"), &root), ["by bob", "from afar"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_remote_reply_gets_a_stamp_or_a_rejection() {
    let site = site("").await;
    let ann = user(&site, "ann");
    let peer = Peer::start(site.gateway()).await;
    for name in ["fan", "stranger"] {
        peer.actor(name, json!({}));
    }
    peer.act("fan", "Follow", &uri(&ann));
    peer.take("Accept");
    let root = post(&ann, &json!({"status": "root", "interaction_policy": policy(&["followers"])}));
    let published = &peer.take("Create")["object"]["interactionPolicy"]["canReply"]["automaticApproval"];
    assert_eq!(published, &json!([peer.fetch(&uri(&ann))["followers"], uri(&ann)]));

    let below = json!({"inReplyTo": root["uri"]});
    let request = |name: &str| {
        let note = peer.note(name, &format!("{name} asks"), below.clone());
        peer.deliver(name, json!({"type": "ReplyRequest", "object": root["uri"], "instrument": note}));
        note
    };
    let asked = request("fan");
    let stamp = peer.fetch(&peer.take("Accept")["result"]);
    assert_eq!([&stamp["interactingObject"], &stamp["interactionTarget"]], [&asked["id"], &root["uri"]]);
    peer.create("fan", "fan writes", below.clone());
    peer.take("Accept");

    request("stranger");
    peer.take("Reject");
    let rejected = peer.create("stranger", "stranger writes", below.clone());
    peer.take("Reject");
    peer.create("fan", "below the stranger", json!({"inReplyTo": rejected["id"]}));
    assert_eq!(thread(&ann, &root), ["fan asks", "fan writes"]);

    peer.act("fan", "Delete", &asked["id"]);
    assert_eq!(fetch_status(&ann, &stamp["id"]), 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_limit_of_a_remote_post_is_shown_and_obeyed() {
    let site = site("").await;
    let ann = user(&site, "ann");
    let peer = Peer::start(site.gateway()).await;
    peer.actor("bo", json!({}));
    let rule = json!({"interactionPolicy": {"canReply": {"automaticApproval": [peer.url("bo/followers")]}}});
    let status = copy(&ann, &peer.note("bo", "for followers", rule));
    assert!(!groups(&status).as_array().unwrap().contains(&json!("me")));
    assert_eq!(reply(&ann, &status).0, 403);
    peer.followed_by("bo", &ann);
    assert_eq!(reply(&ann, &status).0, 200);
}
