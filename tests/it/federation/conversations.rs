//! What nobody has delivered: whole threads, earlier posts of profiles, and the posts of relays.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::peer::{Peer, Served, copy, path, with};
use super::{id_of, list, send, site, texts, until, user};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::single::Single;

/// Serves a collection with ten items on each page.
fn collection(peer: &Peer, id: &str, items: &[Value]) {
    let page = |number: usize| (number * 10 < items.len()).then(|| format!("{id}?page={number}"));
    peer.put(json!({"id": id, "type": "Collection", "totalItems": items.len(), "first": page(0)}));
    for (number, items) in items.chunks(10).enumerate() {
        peer.put(json!({"id": page(number), "type": "CollectionPage", "items": items, "next": page(number + 1)}));
    }
}

fn check_thread(peer: &Peer, ann: &App) {
    let note = |name: &str, words: &str, parent: &Value| {
        let note = peer.note(name, words, json!({"inReplyTo": parent["id"]}));
        peer.put(with(note.clone(), json!({"replies": text(&note["id"]) + "/replies"})))
    };
    let link = |parent: &Value, replies: &[Value]| {
        collection(peer, &text(&parent["replies"]), &Vec::from_iter(replies.iter().map(|one| one["id"].clone())))
    };
    let own = Vec::from_iter(
        std::iter::successors(Some(note("bo", "root", &Value::Null)), |last| Some(note("bo", "own", last))).take(4),
    );
    let others = Vec::from_iter((0..25).map(|number| {
        let name = format!("guest{number}");
        peer.actor(&name, json!({}));
        note(&name, "other", &own[0])
    }));
    link(&own[0], &[&others[..], &own[1..2]].concat());
    (1..3).for_each(|at| link(&own[at], &own[at + 1..=at + 1]));
    link(&others[0], &[note("bo", "nested", &others[0]), own[0].clone()]);
    peer.serve(&text(&others[24]["id"]), Served::Later);

    let context = path(&copy(ann, &own[0]), "/context");
    let replies = || texts(ann.get(&context)["descendants"].as_array().unwrap());
    until(true, || replies().len() >= 20);
    assert!(replies().ends_with(&["other", "own", "own", "own"].map(String::from)), "{:?}", replies());
    peer.put(others[24].clone());
    until(29, || replies().len());

    let gone = copy(ann, &others[1]);
    peer.serve(&text(&others[1]["id"]), Served::Missing);
    until(404, || ann.ask("GET", &path(&gone, "/context"), "").0);
}

fn check_profile(peer: &Peer, ann: &App) {
    peer.actor("di", json!({}));
    peer.put(json!({"id": peer.url("di/followers"), "type": "Collection", "totalItems": 731}));
    let posts = (0..55)
        .rev()
        .map(|minute| peer.note("di", "old", json!({"published": format!("2021-03-04T05:{minute:02}:00Z")})));
    collection(peer, &peer.url("di/outbox"), &Vec::from_iter(posts));
    let account = format!("accounts/{}", id_of(ann, &peer.handle("di")));
    until([731, 55], || {
        ["followers_count", "statuses_count"].map(|key| ann.get(&format!("/api/v1/{account}"))[key].clone())
    });
    let page = |query: &str| list(ann, &format!("{account}/statuses?limit=40{query}"));
    until(40, || page("").len());
    until(15, || page(&format!("&max_id={}", text(&page("")[39]["id"]))).len());
}

fn check_own_thread(peer: &Peer, ann: &App) {
    let root = ann.post("root");
    let reply = |visibility| {
        send(ann, "statuses", json!({"status": "more", "in_reply_to_id": root["id"], "visibility": visibility}))
    };
    let [public, _] = ["public", "private"].map(reply);
    let page = peer.fetch(&peer.fetch(&root["uri"])["replies"]["first"]["next"]);
    assert_eq!([&page["items"], &page["next"]], [&json!([public["uri"]]), &Value::Null]);
}

async fn check_relay(here: &Single, peer: &Peer, ann: &App) {
    let relay = async |arguments: &[&str]| {
        let ended = here.gaggle(&[&["federation", "relay"], arguments, &["--json"]].concat(), b"").await;
        serde_json::from_str::<Value>(&ended.out).unwrap_or_else(|_| panic!("{ended:?}"))
    };
    let announce =
        |words: &str| peer.act("relay", "Announce", &peer.note("bo", &format!("{words} #pond"), json!({}))["id"]);
    peer.actor("relay", json!({"type": "Application"}));
    assert_eq!(relay(&["add", &peer.url("inbox")]).await["state"], "pending");
    block_in_place(|| {
        announce("early");
        peer.act("relay", "Accept", &peer.take("Follow"));
        announce("announced");
        let forged = with(peer.note("di", "forwarded #pond", json!({})), json!({"content": "forged #pond"}));
        peer.deliver("relay", json!({"type": "Create", "actor": peer.url("di"), "object": forged}));
    });
    assert_eq!(relay(&["list"]).await["relays"][0]["state"], "accepted");
    relay(&["remove", &peer.url("inbox")]).await;
    block_in_place(|| {
        assert_eq!(peer.take("Undo")["object"]["type"], "Follow");
        announce("late");
        let posts = list(ann, "timelines/tag/pond");
        assert_eq!(texts(&posts), ["announced #pond", "forwarded #pond"]);
        assert_eq!(posts[1]["reblogs_count"], 0);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn threads_profiles_and_relays_fill_in_what_was_not_delivered() {
    let here = site("").await;
    let peer = Peer::start(here.gateway()).await;
    let ann = block_in_place(|| {
        let ann = user(&here, "ann");
        peer.actor("bo", json!({}));
        check_thread(&peer, &ann);
        check_profile(&peer, &ann);
        check_own_thread(&peer, &ann);
        ann
    });
    check_relay(&here, &peer, &ann).await;
}
