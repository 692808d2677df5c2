//! Remote posts pass through timelines, filters, search, previews and polls like local ones.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::peer::{Peer, Served, copy, path, uri, with};
use super::{home, id_of, list, notifications, resolve, send, site, texts, until, user};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

fn picture(peer: &Peer, description: &str) -> Value {
    json!({"attachment": {"type": "Image", "url": peer.url("a.png"), "name": description, "focalPoint": [0.25, -1]}})
}

fn check_home(peer: &Peer, ann: &App, cat: &App) {
    let mention = |href: Value| json!({"type": "Mention", "href": href});
    let greeting = peer.create("bo", "greeting", json!({"tag": mention(peer.actor("foe", json!({}))["id"].clone())}));
    assert_eq!(copy(ann, &greeting)["mentions"][0]["acct"], peer.handle("foe"));
    send(ann, &format!("accounts/{}/block", id_of(ann, &peer.handle("foe"))), json!({}));
    peer.create("bo", "aside", json!({"inReplyTo": peer.url("foe/private")}));
    peer.create("bo", "for ann", json!({"inReplyTo": peer.url("foe/private"), "tag": mention(uri(ann))}));
    peer.create("bo", "FREE&nbsp;ｃｏｉｎｓ", json!({}));
    peer.create("bo", "advert", picture(peer, "free  coins"));
    assert_eq!(home(ann), ["for ann"]);

    let old = peer.note("bo", "old", json!({"published": "2019-05-01T00:00:00Z"}));
    peer.act("bo", "Announce", &old["id"]);
    let post = cat.post("quietly boosted");
    peer.deliver("bo", json!({"type": "Announce", "object": post["uri"], "to": peer.url("bo/followers")}));
    assert_eq!(home(ann), ["old", "for ann", "old", "quietly boosted"]);
    let profile = format!("accounts/{}/statuses", id_of(ann, &peer.handle("bo")));
    for (reader, count) in [(ann, 1), (cat, 0)] {
        assert_eq!(list(reader, &profile).iter().filter(|status| status["reblog"]["id"] == post["id"]).count(), count);
        assert_eq!(reader.get(&path(&post, "/reblogged_by")).as_array().unwrap().len(), count);
        assert_eq!(reader.get(&path(&post, ""))["reblogs_count"], 0);
    }
}

fn check_words(peer: &Peer, ann: &App) {
    peer.create("bo", "Heute fahren keine Busse", json!({}));
    assert!(list(ann, "timelines/home")[0]["content"].to_string().contains("Busse"), "only Buße is rejected");
    let filter = json!({"title": "wasps", "context": ["home"], "keywords_attributes": [{"keyword": "wasp"}]});
    ann.call("POST", "/api/v2/filters", "", &filter);
    let long = "hum ".repeat(2_000) + "angry wasp";
    let warning = "buzz ".repeat(98) + "angry wasp";
    for (words, more) in
        [(long.as_str(), json!({})), ("see", picture(peer, "an angry wasp")), ("hidden", json!({"summary": warning}))]
    {
        let status = copy(ann, &peer.create("bo", words, more));
        assert_eq!(status["filtered"][0]["keyword_matches"], json!(["wasp"]));
        assert_eq!(resolve(ann, "statuses", "«angry wasp»").unwrap()["id"], status["id"]);
    }
    assert_eq!(list(ann, "timelines/home")[0]["spoiler_text"], warning);
    assert_eq!(
        resolve(ann, "statuses", "has:image").unwrap()["media_attachments"][0]["meta"]["focus"],
        json!({"x": 0.25, "y": -1.0})
    );
}

fn check_previews(peer: &Peer, ann: &App) {
    let url = peer.url("news");
    peer.serve(&url, Served::Page("<title>Thaw</title>".into()));
    let linked = peer.create("bo", &format!("<a href='{url}'>read</a>"), json!({}));
    let attached = peer.create("bo", "see", json!({"attachment": {"type": "Link", "href": url}}));
    until(["Thaw"; 2], || [&linked, &attached].map(|note| copy(ann, note)["card"]["title"].clone()));
    assert_eq!(copy(ann, &attached)["content"], "<p>see</p>");
    let found = ann.get(&format!("/api/v2/search?q={url}"));
    assert_eq!([0, 1].map(|index| &found["statuses"][index]["uri"]), [&attached["id"], &linked["id"]]);
}

fn check_edits(peer: &Peer, ann: &App) {
    let note = peer.create("bo", "draft", json!({"likes": {"totalItems": 70}, "shares": {"totalItems": 9}}));
    ann.call("POST", &path(&copy(ann, &note), "/reblog"), "", &json!({}));
    assert_eq!(["favourites_count", "reblogs_count"].map(|key| copy(ann, &note)[key].clone()), [70, 10]);
    for html in ["<p>first</p>", "<p>second</p>", "<p>first</p>"] {
        peer.act("bo", "Update", &with(note.clone(), json!({"content": html, "updated": "2024-01-01T00:00:00Z"})));
    }
    assert_eq!(texts(&[copy(ann, &note)]), ["second"]);
    assert_eq!(notifications(ann), ["mention bo", "update bo"]);
}

fn check_poll(peer: &Peer, ann: &App) {
    let name = |index: u32| format!("{index}{} ", "雁".repeat(49));
    let option = |index, votes| json!({"name": name(index), "replies": {"totalItems": votes}});
    let options = |votes: u32| json!({"oneOf": Vec::from_iter((0..10).map(|index| option(index, votes)))});
    let emoji = json!({"type": "Emoji", "name": ":egg:", "icon": {"url": peer.url("egg.png")}});
    let note = peer.create("bo", &"鴨".repeat(900), with(options(4), json!({"type": "Question", "tag": emoji})));
    let poll = copy(ann, &note)["poll"].clone();
    assert_eq!(
        json!([poll["expires_at"], poll["expired"], poll["emojis"][0]["shortcode"]]),
        json!([null, false, "egg"])
    );
    let path = format!("polls/{}", text(&poll["id"]));
    assert_eq!(send(ann, &format!("{path}/votes"), json!({"choices": [9]}))["options"][9]["votes_count"], 5);
    assert_eq!(peer.take("Create")["object"]["name"], name(9));
    peer.put(with(note, options(7)));
    until(70, || ann.get(&format!("/api/v1/{path}"))["votes_count"].clone());
}

#[tokio::test(flavor = "multi_thread")]
async fn remote_posts_take_the_path_of_local_ones() {
    let here = site("reject_words = \"free coins, Buße\"\n").await;
    let peer = Peer::start(here.gateway()).await;
    block_in_place(|| {
        let [ann, cat] = ["ann", "cat"].map(|name| user(&here, name));
        peer.actor("bo", json!({}));
        peer.followed_by("bo", &ann);
        check_home(&peer, &ann, &cat);
        check_words(&peer, &ann);
        check_previews(&peer, &ann);
        check_edits(&peer, &ann);
        check_poll(&peer, &ann);
    });
}
