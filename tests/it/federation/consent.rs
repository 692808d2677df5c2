//! Quotes by FEP-044f, and interaction policies.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::peer::{Peer, Served, copy, path, with};
use super::{fetch_status, send, site, user};
use gaggle_federation::PUBLIC;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

fn quote(user: &App, status: &Value) -> (u16, Value) {
    user.ask("POST", "/api/v1/statuses", &json!({"status": "look", "quoted_status_id": status["id"]}).to_string())
}

fn check_requests(peer: &Peer, ann: &App, cat: &App) {
    let ask = |post: &Value| {
        let note = peer.note("bo", "quoting", json!({"quote": post["uri"]}));
        (peer.deliver("bo", json!({"type": "QuoteRequest", "object": post["uri"], "instrument": note})), note)
    };
    let open = ann.post("open");
    let (request, note) = ask(&open);
    let accept = peer.take("Accept");
    let stamp = peer.fetch(&accept["result"]);
    assert_eq!(
        [&accept["object"]["id"], &stamp["interactingObject"], &stamp["interactionTarget"], &stamp["attributedTo"]],
        [&request["id"], &note["id"], &open["uri"], &open["account"]["uri"]]
    );
    ann.call("POST", &path(&open, &format!("/quotes/{}/revoke", text(&copy(ann, &note)["id"]))), "", &json!({}));
    assert_eq!((&peer.take("Delete")["object"], fetch_status(ann, &stamp["id"])), (&stamp["id"], 404));

    let (request, _) = ask(&send(ann, "statuses", json!({"status": "closed", "quote_approval_policy": "nobody"})));
    assert_eq!(peer.take("Reject")["object"]["id"], request["id"]);
    let local = peer.fetch(&quote(cat, &open).1["uri"]);
    assert_eq!(peer.fetch(&local["quoteAuthorization"])["interactingObject"], local["id"]);
}

fn check_own_quotes(peer: &Peer, ann: &App) {
    // A post without a policy gets no request, so the first one below is for the other post.
    assert_eq!(quote(ann, &copy(ann, &peer.note("bo", "no policy", json!({})))).1["quote"]["state"], "accepted");
    let careful =
        copy(ann, &peer.note("bo", "ask me", json!({"interactionPolicy": {"canQuote": {"manualApproval": PUBLIC}}})));
    let state = |status: &Value| ann.get(&path(status, ""))["quote"]["state"].clone();
    let (_, own) = quote(ann, &careful);
    let request = peer.take("QuoteRequest");
    let stamp = json!(peer.url("stamps/1"));
    assert_eq!([&request["object"], &request["instrument"]["id"]], [&careful["uri"], &own["uri"]]);
    let accept = json!({"type": "Accept", "object": request["id"], "result": stamp});
    peer.deliver("di", accept.clone());
    assert_eq!(state(&own), "pending");
    peer.deliver("bo", accept);
    assert_eq!((&peer.take("Update")["object"]["quoteAuthorization"], state(&own)), (&stamp, json!("accepted")));
    peer.act("bo", "Delete", &stamp);
    assert_eq!(state(&own), "revoked");

    let (_, second) = quote(ann, &careful);
    peer.act("bo", "Reject", &peer.take("QuoteRequest"));
    assert_eq!(state(&second), "revoked");
}

fn check_quotes_of_others(peer: &Peer, ann: &App) {
    let original = peer.note("di", "original", json!({}));
    let state = |note: &Value| copy(ann, note)["quote"]["state"].clone();
    let [legacy, note] = ["quoteUrl", "quote"].map(|name| peer.note("bo", "quoting", json!({name: original["id"]})));
    assert_eq!([state(&legacy), state(&note)], ["accepted", "pending"]);
    let id = peer.url("stamps/2");
    let stamp = json!({"id": id, "type": "QuoteAuthorization", "interactingObject": note["id"]});
    for (author, expected) in [("bo", "pending"), ("di", "accepted")] {
        peer.put(with(stamp.clone(), json!({"attributedTo": peer.url(author), "interactionTarget": original["id"]})));
        peer.act("bo", "Update", &with(note.clone(), json!({"quoteAuthorization": id})));
        assert_eq!(state(&note), expected);
    }
    for expected in ["accepted", "revoked"] {
        peer.deliver("bo", json!({"type": "Delete", "actor": peer.url("di"), "object": id}));
        assert_eq!(state(&note), expected);
        peer.serve(&id, Served::Missing);
    }
}

fn check_policies(peer: &Peer, ann: &App, cat: &App) {
    let rule = json!({"automaticApproval": [peer.url("bo"), peer.url("bo/followers")]});
    let policy = json!({"canLike": rule, "canReply": rule, "canAnnounce": rule, "canQuote": rule});
    let post = copy(ann, &peer.note("bo", "for friends", json!({"interactionPolicy": policy})));
    peer.followed_by("bo", ann);
    for (user, expected) in [(cat, [403, 422, 422, 422]), (ann, [200; 4])] {
        let reply =
            user.ask("POST", "/api/v1/statuses", &json!({"status": "hi", "in_reply_to_id": post["id"]}).to_string());
        let [like, boost] = ["/favourite", "/reblog"].map(|action| user.ask("POST", &path(&post, action), "{}").0);
        assert_eq!([reply.0, like, boost, quote(user, &post).0], expected);
    }
    let [reply, like, boost] = ["Create", "Like", "Announce"].map(|kind| peer.take(kind));
    for rejected in [&like, &boost["id"]] {
        peer.act("bo", "Reject", rejected);
    }
    assert_eq!(["favourited", "reblogged"].map(|key| ann.get(&path(&post, ""))[key].clone()), [false, false]);
    peer.deliver("bo", json!({"type": "Accept", "object": reply["object"]["id"], "result": peer.url("stamps/3")}));
    assert_eq!(peer.take("Update")["object"]["replyAuthorization"], peer.url("stamps/3"));
}

#[tokio::test(flavor = "multi_thread")]
async fn authors_decide_who_quotes_replies_likes_and_boosts() {
    let here = site("").await;
    let peer = Peer::start(here.gateway()).await;
    block_in_place(|| {
        let [ann, cat] = ["ann", "cat"].map(|name| user(&here, name));
        for name in ["bo", "di"] {
            peer.actor(name, json!({}));
        }
        check_requests(&peer, &ann, &cat);
        check_own_quotes(&peer, &ann);
        check_quotes_of_others(&peer, &ann);
        check_policies(&peer, &ann, &cat);
    });
}
