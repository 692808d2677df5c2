//! No late, repeated or refused message of another server is final, and neither is a failed fetch.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::admin::{add_rule, admin};
use super::peer::{Peer, Served, copy, path, uri, with};
use super::{home, id_of, list, relationship, resolve, send, site, texts, until};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

/// Runs checks on one site, because generating its key takes longer than they do. Each has its own server with Bob.
async fn run(checks: &[fn(&Peer, &App)]) {
    let site = site("").await;
    let ann = block_in_place(|| admin(&site, "ann"));
    for check in checks {
        let peer = Peer::start(site.gateway()).await;
        peer.actor("bob", json!({}));
        block_in_place(|| check(&peer, &ann));
    }
}

fn is_shown(user: &App, status: &Value) -> bool {
    user.ask("GET", &path(status, ""), "").0 == 200
}

/// The texts of the ancestors or the descendants of a post, the last first.
fn open(user: &App, status: &Value, part: &str) -> Vec<String> {
    user.ask("GET", &path(status, "/context"), "").1[part].as_array().map_or(Vec::new(), |all| texts(all))
}

fn a_follow_counts_again_under_the_same_id(peer: &Peer, ann: &App) {
    let follow = peer.act("bob", "Follow", &uri(ann));
    let bob = id_of(ann, &peer.handle("bob"));
    peer.take("Accept");
    peer.act("bob", "Undo", &follow);
    peer.deliver("bob", follow.clone());
    assert_eq!(relationship(ann, &bob)["followed_by"], true);
    assert_eq!(peer.take("Accept")["object"]["id"], follow["id"]);

    let overtaken = with(follow.clone(), json!({"id": peer.url("overtaken")}));
    peer.act("bob", "Undo", &follow);
    peer.act("bob", "Undo", &overtaken);
    peer.deliver("bob", overtaken);
    assert_eq!(relationship(ann, &bob)["followed_by"], false);
}

fn a_server_that_believes_in_a_follow_is_corrected(peer: &Peer, ann: &App) {
    let bob = id_of(ann, &peer.handle("bob"));
    let [_, undo] = [("follow", "Follow"), ("unfollow", "Undo")].map(|(verb, kind)| {
        send(ann, &format!("accounts/{bob}/{verb}"), json!({}));
        peer.take(kind)
    });
    peer.act("bob", "Accept", &undo["object"]);
    assert_eq!(peer.take("Undo")["object"]["id"], undo["object"]["id"]);
    send(ann, &format!("accounts/{bob}/block"), json!({}));
    peer.take("Block");
    peer.act("bob", "Follow", &uri(ann));
    assert_eq!(peer.take("Reject")["object"]["actor"], peer.url("bob"));
}

fn a_blocked_server_takes_things_back(peer: &Peer, ann: &App) {
    let bob = peer.followed_by("bob", ann);
    let post = ann.post("liked");
    let toggles = [peer.act("bob", "Follow", &uri(ann)), peer.act("bob", "Like", &post["uri"])];
    let leaver = peer.actor("lee", json!({}));
    let notes = ["bob", "bob", "lee"].map(|name| peer.note(name, "before the block", json!({})));
    let [kept, deleted, of_leaver] = notes.each_ref().map(|note| copy(ann, note));
    let rule = add_rule(ann, "block", json!({"domain": peer.domain, "severity": "suspend"}));
    until([false; 2], || [is_shown(ann, &kept), is_shown(ann, &of_leaver)]);
    toggles.iter().for_each(|toggle| drop(peer.act("bob", "Undo", toggle)));
    peer.act("bob", "Delete", &notes[1]["id"]);
    peer.act("bob", "Reject", &json!({"type": "Follow", "actor": uri(ann), "object": peer.url("bob")}));
    peer.act("lee", "Delete", &leaver["id"]);
    ann.call("DELETE", &rule, "", &Value::Null);
    until(true, || is_shown(ann, &kept));
    let ties = relationship(ann, &bob);
    assert_eq!([&ties["followed_by"], &ties["following"]], [false; 2]);
    assert_eq!([is_shown(ann, &deleted), is_shown(ann, &of_leaver)], [false; 2]);
    assert_eq!(ann.get(&path(&post, ""))["favourites_count"], 0);

    // Deliveries keep their order, so the followers-only post would arrive before the message.
    let [_, message] = [("private", "secret".to_owned()), ("direct", format!("@{} hello", peer.handle("bob")))]
        .map(|(visibility, words)| send(ann, "statuses", json!({"status": words, "visibility": visibility})));
    let mut created = std::iter::repeat_with(|| peer.take("Create")["object"]["id"].clone());
    assert_eq!(created.find(|id| *id != post["uri"]).unwrap(), message["uri"]);
}

fn an_undated_edit_counts_once_and_can_be_reverted(peer: &Peer, ann: &App) {
    let note = peer.note("bob", "first", json!({}));
    let status = copy(ann, &note);
    let shown = || texts(&[ann.get(&path(&status, ""))]);
    let edit = peer.act("bob", "Update", &with(note.clone(), json!({"content": "<p>second</p>"})));
    assert_eq!(shown(), ["second"]);
    peer.act("bob", "Update", &note);
    peer.deliver("bob", edit);
    assert_eq!(shown(), ["first"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_inbox_accepts_what_is_true_now() {
    run(&[
        a_follow_counts_again_under_the_same_id,
        a_server_that_believes_in_a_follow_is_corrected,
        a_blocked_server_takes_things_back,
        an_undated_edit_counts_once_and_can_be_reverted,
    ])
    .await;
}

fn a_post_returns_after_404_but_not_after_410_or_a_tombstone(peer: &Peer, ann: &App) {
    for (error, cause) in [(404, "search"), (404, "edit"), (410, "search"), (410, "edit"), (200, "edit")] {
        let note = peer.note("bob", "fragile", json!({}));
        let status = copy(ann, &note);
        let tombstone = Served::Document(json!({"id": note["id"], "type": "Tombstone"}));
        peer.serve(&text(&note["id"]), if error == 200 { tombstone } else { Served::Error(error) });
        open(ann, &status, "ancestors");
        until(false, || is_shown(ann, &status));
        peer.put(note.clone());
        match cause {
            "search" => drop(resolve(ann, "statuses", &text(&note["id"]))),
            _ => drop(peer.act("bob", "Update", &with(note, json!({"updated": "2026-01-01T00:00:00Z"})))),
        }
        assert_eq!(is_shown(ann, &status), error == 404, "{error}, and then his {cause}");
    }
}

fn a_forwarded_delete_is_final_only_with_410(peer: &Peer, ann: &App) {
    peer.actor("relay", json!({}));
    for error in [404, 410] {
        let note = peer.note("bob", "disputed", json!({}));
        let status = copy(ann, &note);
        peer.serve(&text(&note["id"]), Served::Error(error));
        peer.deliver("relay", json!({"type": "Delete", "actor": peer.url("bob"), "object": note["id"]}));
        until(false, || is_shown(ann, &status));
        peer.put(note.clone());
        peer.act("bob", "Update", &with(note, json!({"updated": "2026-01-01T00:00:00Z"})));
        assert_eq!(is_shown(ann, &status), error == 404, "{error}");
    }
}

fn a_thread_is_whole_when_it_is_opened(peer: &Peer, ann: &App) {
    peer.actor("cy", json!({}));
    let bob = peer.followed_by("bob", ann);
    let parent = peer.note("cy", "parent", json!({}));
    peer.serve(&text(&parent["id"]), Served::Error(503));
    let reply = copy(ann, &peer.create("bob", "orphan", json!({"inReplyTo": parent["id"]})));
    assert!(!home(ann).contains(&"orphan".to_owned()), "it is a reply to somebody else");
    assert!(list(ann, &format!("accounts/{bob}/statuses?exclude_replies=true")).is_empty());
    peer.put(parent.clone());
    until(["parent"], || open(ann, &reply, "ancestors"));
    assert_eq!(open(ann, &copy(ann, &parent), "descendants"), ["orphan"]);
    assert_eq!(ann.get(&path(&reply, ""))["edited_at"], Value::Null);

    let root = peer.note("bob", "root", json!({}));
    let last = (0..30).fold(root.clone(), |parent, _| peer.note("bob", "deep", json!({"inReplyTo": parent["id"]})));
    peer.act("bob", "Create", &last);
    until(30, || open(ann, &copy(ann, &last), "ancestors").len());
    assert_eq!(open(ann, &copy(ann, &root), "descendants").len(), 30);
}

fn a_private_reply_joins_a_parent_that_arrives_later(peer: &Peer, ann: &App) {
    peer.followed_by("bob", ann);
    let private = json!({"to": peer.url("bob/followers")});
    let parent = peer.note("bob", "first", private.clone());
    peer.serve(&text(&parent["id"]), Served::Missing);
    let reply = peer.create("bob", "second", with(private, json!({"inReplyTo": parent["id"]})));
    peer.act("bob", "Create", &parent);
    assert_eq!(copy(ann, &reply)["in_reply_to_id"], copy(ann, &parent)["id"]);
}

fn a_search_follows_a_page_to_its_alternate(peer: &Peer, ann: &App) {
    let id = peer.note("bob", "a review", json!({}))["id"].clone();
    let feed = "<link rel=alternate type=application/rss+xml href=/feed>";
    peer.serve("review", Served::Page(format!("{feed}<link rel=alternate type=application/activity+json href={id}>")));
    peer.serve("plain", Served::Page(feed.to_owned()));
    assert_eq!(resolve(ann, "statuses", &peer.url("review")).unwrap()["uri"], id);
    assert_eq!(resolve(ann, "statuses", &peer.url("plain")), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_failed_fetch_is_final() {
    run(&[
        a_post_returns_after_404_but_not_after_410_or_a_tombstone,
        a_thread_is_whole_when_it_is_opened,
        a_private_reply_joins_a_parent_that_arrives_later,
        a_search_follows_a_page_to_its_alternate,
        a_forwarded_delete_is_final_only_with_410,
    ])
    .await;
}

fn an_account_is_hidden_while_its_server_suspends_it(peer: &Peer, ann: &App) {
    let bob = peer.followed_by("bob", ann);
    let status = copy(ann, &peer.create("bob", "spam", json!({})));
    peer.act("bob", "Update", &peer.actor("bob", json!({"suspended": true})));
    peer.create("bob", "more spam", json!({}));
    assert!(!is_shown(ann, &status));
    // His server's cache may still have this document from before the suspension.
    let actor = peer.actor("bob", json!({}));
    ann.ask("GET", &format!("/api/v2/search?resolve=true&q={}", peer.handle("bob")), "");
    let create = json!({"type": "Create", "object": peer.note("bob", "back", json!({}))});
    let create = peer.deliver_expecting(503, "bob", create, None);
    assert!(!is_shown(ann, &status), "neither a search nor a queued post lifts the suspension");
    peer.act("bob", "Update", &actor);
    peer.deliver("bob", create);
    assert_eq!(home(ann), ["spam", "back"]);
    ann.call("POST", &format!("/api/v1/admin/accounts/{bob}/action"), "", &json!({"type": "suspend"}));
    for suspended in [true, false] {
        peer.act("bob", "Update", &peer.actor("bob", json!({"suspended": suspended})));
    }
    assert!(!is_shown(ann, &status), "his server cannot lift a moderator's suspension");
}

/// The post was queued, and signed with the key that Kim had before. His server's cache still has that key.
fn a_fetch_of_a_key_lifts_no_suspension(peer: &Peer, ann: &App) {
    let before = peer.actor("kim", json!({}));
    let status = copy(ann, &peer.create("kim", "spam", json!({})));
    let key = with(before["publicKey"].clone(), json!({"id": peer.url("kim#new")}));
    peer.act("kim", "Update", &peer.actor("kim", json!({"suspended": true, "publicKey": key})));
    peer.put(before);
    let create = json!({"type": "Create", "object": peer.note("kim", "more spam", json!({}))});
    peer.deliver_expecting(503, "kim", create, None);
    assert!(!is_shown(ann, &status));
}

/// No `Update` has brought this suspension, so the next document cannot be older.
fn a_post_lifts_a_suspension_that_has_ended(peer: &Peer, ann: &App) {
    peer.actor("sue", json!({"suspended": true}));
    let to_ann = json!({"tag": [{"type": "Mention", "href": uri(ann)}]});
    peer.create("sue", "spam", to_ann.clone());
    peer.actor("sue", json!({}));
    peer.create("sue", "back", to_ann);
    let id = id_of(ann, &peer.handle("sue"));
    assert_eq!(texts(&list(ann, &format!("accounts/{id}/statuses"))), ["back"]);
}

fn an_account_is_deleted_if_its_server_confirms_that(peer: &Peer, ann: &App) {
    peer.actor("relay", json!({}));
    for name in ["forwarded", "announced"] {
        let actor = peer.actor(name, json!({}));
        let status = copy(ann, &peer.note(name, "farewell", json!({})));
        let delete = json!({"id": peer.url("delete"), "type": "Delete", "actor": actor["id"], "object": actor["id"]});
        let relayed = if name == "forwarded" { delete } else { json!({"type": "Announce", "object": delete}) };
        for (served, stays) in [(Served::Document(actor), true), (Served::Missing, true), (Served::Error(410), false)] {
            peer.serve(name, served);
            peer.deliver("relay", relayed.clone());
            assert_eq!(is_shown(ann, &status), stays, "{name}");
        }
    }
    let status = copy(ann, &peer.note("bob", "farewell", json!({})));
    peer.serve("bob", Served::Error(410));
    ann.ask("GET", &format!("/api/v1/accounts/{}", text(&status["account"]["id"])), "");
    until(false, || is_shown(ann, &status));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_is_as_its_server_says() {
    run(&[
        an_account_is_hidden_while_its_server_suspends_it,
        a_fetch_of_a_key_lifts_no_suspension,
        a_post_lifts_a_suspension_that_has_ended,
        an_account_is_deleted_if_its_server_confirms_that,
    ])
    .await;
}
