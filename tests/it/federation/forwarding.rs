//! A remote author's replies, edits and deletes reach those who have got the post through this site.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::admin::add_rule;
use super::neighbours::{Neighbours, edited};
use super::outages::three_hosts;
use super::peer::{Peer, copy, path, uri, with};
use super::{id_of, send, until, user_at};
use gaggle_base::limits;
use gaggle_testkit::processes::app::text;

const NOTHING: [&str; 0] = [];

fn boosted(Neighbours { ann, near, far, .. }: &Neighbours, words: &str) -> Value {
    let note = near.note("bob", words, json!({}));
    ann.call("POST", &path(&copy(ann, &note), "/reblog"), "", &json!({}));
    far.take("Announce");
    note
}

/// What makes a note the reply to a new post of Ann.
fn below_post(Neighbours { ann, far, .. }: &Neighbours) -> Value {
    let post = send(ann, "statuses", json!({"status": "Tea?"}));
    far.take("Create");
    json!({"inReplyTo": post["uri"]})
}

/// The types of all that Cy's server has got or is about to get. A forwarded reply marks the end of that queue.
fn forwarded(all @ Neighbours { ann, near, far, .. }: &Neighbours) -> Vec<String> {
    let post = send(ann, "statuses", json!({"status": "last"}));
    let reply = near.note("bob", "last", json!({"inReplyTo": post["uri"]}));
    let marker = all.signed("bob", "Create", &reply);
    let mut arrived = far.take_until(&marker["id"]);
    arrived.retain(|activity| activity["object"]["id"] != post["uri"]);
    arrived.iter().map(|activity| text(&activity["type"])).collect()
}

fn changes_follow_a_boost(all: &Neighbours) {
    let note = boosted(all, "first");
    for (kind, object) in [("Update", edited(&note, 1, &"long ".repeat(8_000))), ("Delete", note["id"].clone())] {
        let sent = all.signed("bob", kind, &object);
        all.far.take(kind);
        assert!(all.far.has_unchanged(&sent));
    }
}

fn a_reply_is_forwarded_once(all @ Neighbours { ann, near, far, .. }: &Neighbours) {
    near.act("bob", "Follow", &uri(ann));
    let reply = near.note("bob", "yes", below_post(all));
    let sent = all.signed("bob", "Create", &reply);
    near.deliver("bob", sent.clone());
    far.deliver("cy", sent.clone());
    assert_eq!(forwarded(all), ["Create"]);
    assert!(far.has_unchanged(&sent) && !near.has_unchanged(&sent));
    all.signed("bob", "Delete", &reply["id"]);
    assert_eq!(forwarded(all), ["Delete"]);
}

fn nothing_else_is_forwarded(all @ Neighbours { ann, near, far, .. }: &Neighbours) {
    let below = below_post(all);
    let unsigned = near.create("bob", "unsigned", below.clone());
    all.signed("bob", "Create", &with(unsigned, json!({"content": "another text"})));
    all.signed("bob", "Create", &near.note("bob", &"x".repeat(limits::FORWARDED_BYTES_MAX), below.clone()));
    let second_hand = near.note("bob", "second hand", below.clone());
    far.deliver(
        "cy",
        json!({"type": "Create", "actor": near.url("bob"), "object": second_hand, "signature": {"type": "x"}}),
    );
    for to in [json!([uri(ann)]), json!([near.url("bob/followers"), uri(ann)])] {
        let restricted = near.note("bob", "hush", with(below.clone(), json!({"to": to})));
        all.signed("bob", "Create", &restricted);
        all.signed("bob", "Delete", &restricted["id"]);
    }
    for (name, route) in [("blocked", "accounts/ID/block"), ("held", "admin/accounts/ID/action")] {
        near.actor(name, json!({}));
        send(ann, &route.replace("ID", &id_of(ann, &near.handle(name))), json!({"type": "silence"}));
        all.signed(name, "Create", &near.note(name, "rude", below.clone()));
    }
    assert_eq!(forwarded(all), NOTHING);
}

fn one_sender_has_a_budget(all @ Neighbours { near, .. }: &Neighbours) {
    let below = below_post(all);
    let most = usize::try_from(limits::ACCOUNT_FORWARDS_MAX).unwrap();
    near.actor("busy", json!({}));
    for _ in 0..most + 10 {
        all.signed("busy", "Create", &near.note("busy", "again", below.clone()));
    }
    // The budget grows by one each minute.
    assert!((most..most + 10).contains(&forwarded(all).len()));
}

fn a_delete_follows_a_reply_after_a_block_or_a_suspension(all @ Neighbours { ann, near, far, .. }: &Neighbours) {
    let below = below_post(all);
    for (name, route) in [("rude", "accounts/ID/block"), ("worse", "admin/accounts/ID/action")] {
        near.actor(name, json!({}));
        let reply = near.note(name, "regretted", below.clone());
        all.signed(name, "Create", &reply);
        far.take("Create");
        send(ann, &route.replace("ID", &id_of(ann, &near.handle(name))), json!({"type": "suspend"}));
        all.signed(name, "Update", &edited(&reply, 1, "worse"));
        all.signed(name, "Delete", &reply["id"]);
        assert_eq!(forwarded(all), ["Delete"], "{name}");
    }
}

/// This check comes last, because it leaves Bob's server blocked.
fn a_blocked_server_still_deletes(all @ Neighbours { ann, near, far, .. }: &Neighbours) {
    let note = boosted(all, "before the block");
    let status = copy(ann, &note);
    let is_shown = || ann.ask("GET", &path(&status, ""), "").0 == 200;
    add_rule(ann, "block", json!({"domain": near.domain, "severity": "suspend"}));
    until(false, is_shown);
    all.signed("bob", "Delete", &note["id"]);
    assert_eq!(far.take("Delete")["object"], note["id"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn signed_public_activities_are_forwarded() {
    Neighbours::run(&[
        changes_follow_a_boost,
        a_reply_is_forwarded_once,
        nothing_else_is_forwarded,
        one_sender_has_a_budget,
        a_delete_follows_a_reply_after_a_block_or_a_suspension,
        a_blocked_server_still_deletes,
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_delete_outlives_the_delivering_host() {
    let (mut here, address) = three_hosts().await;
    let near = Peer::start(address.clone()).await;
    let far = Peer::start(address.clone()).await;
    block_in_place(|| {
        let all = Neighbours::introduce(user_at(address.clone(), "ann"), user_at(address, "dot"), near, far);
        let note = boosted(&all, "regretted");
        all.far.unavailable_during(|| {
            all.signed("bob", "Delete", &note["id"]);
            here.kill("A1");
        });
        let delete = all.far.take("Delete");
        assert_eq!([&delete["object"], &delete["actor"]], [&note["id"], &note["attributedTo"]]);
        all.far.deliver("cy", delete);
        assert!(!forwarded(&all).into_iter().chain(all.near.received()).any(|kind| kind == "Delete"));
    });
}
