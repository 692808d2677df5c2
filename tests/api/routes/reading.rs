//! What a reader gets: every message of a conversation, filters on real text, and whole posts in feeds.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::jobs::upload;
use super::start;
use gaggle_testkit::http::posts::{path, post};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

fn ancestors(reader: &App, status: &Value) -> Vec<Value> {
    let context = reader.get(&path(status, "/context"));
    context["ancestors"].as_array().unwrap().iter().map(|one| one["id"].clone()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_direct_message_is_in_the_context_of_the_last_one() {
    let (_site, anonymous) = start();
    block_in_place(|| {
        let [ann, ben, cat] = ["ann", "ben", "cat"].map(|name| App::register(anonymous.gateways.clone(), name));
        let direct = |from: &App, text: &str, parent: &Value| {
            post(from, &json!({"status": text, "visibility": "direct", "in_reply_to_id": parent}))["id"].take()
        };
        let last = |reader: &App, index: usize| reader.get("/api/v1/conversations")[index]["last_status"].take();
        let [first, second] = ["@ann one", "@ann two"].map(|text| direct(&ben, text, &Value::Null));
        assert_eq!(json!(ancestors(&ann, &last(&ann, 0))), json!([first]));

        // Two branches of one thread, and a reply that adds a participant.
        let [branch, _] = ["@ben three", "@ben four"].map(|text| direct(&ann, text, &first));
        direct(&ben, "@ann @cat five", &second);
        assert_eq!(json!(ancestors(&ben, &last(&ben, 1))), json!([first, second, branch]));
        assert_eq!(ancestors(&ann, &last(&ann, 0)), [second]);
        assert!(ancestors(&cat, &last(&cat, 0)).is_empty(), "cat sees nothing of the others' conversation");
    });
}

/// A whole-word keyword, a text that it matches, and one that it does not.
const KEYWORDS: [(&str, &str, &str); 14] = [
    ("new year's", "New\u{a0}Year’s party", "new years"),
    ("o’clock", "five o'clock", "a clock"),
    ("\u{2764}\u{fe0f}", "I \u{2764} it", "I \u{2600}\u{fe0f} it"),
    ("選挙", "明日は選挙です", "選手"),
    ("선거", "선거는 내일", "선수"),
    ("AI", "生成ＡＩの話", "ce que j'ai vu"),
    ("IA", "l’IA arrive", "via"),
    ("avion", "l'avion", "avions"),
    ("#chess", "#go/#Chess", "https://example.org/a?b=#chess https://example.org/#chess example.org/#chess"),
    ("example.net", "https://example.net/a", "myexample.net"),
    ("mayor", "the mayor's hat", "mayoral"),
    ("won", "we 'won'", "we won't"),
    ("año", "an\u{303}o", "ano"),
    ("ha ha", "aha ha ha", "aha ha"),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keywords_match_words_as_people_write_them() {
    let (_site, anonymous) = start();
    block_in_place(|| {
        let [ann, ben] = ["ann", "ben"].map(|name| App::register(anonymous.gateways.clone(), name));
        let keywords = KEYWORDS.map(|(keyword, ..)| json!({"keyword": keyword, "whole_word": true}));
        let filter = json!({"title": "all", "context": ["thread"], "keywords_attributes": keywords});
        ann.call("POST", "/api/v2/filters", "", &filter);
        let matches = |status: &str| {
            let seen = ann.get(&path(&post(&ben, &json!({"status": status})), ""));
            seen["filtered"][0]["keyword_matches"].as_array().into_iter().flatten().map(text).collect::<Vec<_>>()
        };
        for (keyword, with, without) in KEYWORDS {
            assert_eq!([matches(with), matches(without)], [vec![keyword.to_lowercase()], vec![]], "{keyword}");
        }
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_feed_item_has_all_parts_of_its_post() {
    let (_site, anonymous) = start();
    let ann = block_in_place(|| App::register(anonymous.gateways.clone(), "ann"));
    let photo = upload(&ann);
    let url = text(&ann.call("PUT", &format!("/api/v1/media/{photo}"), "", &json!({"description": "a & b"}))["url"]);
    post(&ann, &json!({"status": "#tea", "media_ids": [photo, upload(&ann)]}));
    post(&ann, &json!({"status": "look", "sensitive": true, "media_ids": [upload(&ann)]}));
    post(&ann, &json!({"status": "tea?", "poll": {"options": ["green", "black"], "expires_in": 600}}));
    let mut response = ann.agent.get(format!("http://{}/@ann.rss", ann.gateways[0])).call().unwrap();
    let feed = response.body_mut().read_to_string().unwrap();
    let [head, poll, sensitive, photos] = feed.split("<item>").collect::<Vec<_>>()[..] else { panic!("{feed}") };
    let counts =
        |item: &str| ["<media:content ", "<enclosure ", "&lt;img ", ">adult<"].map(|part| item.matches(part).count());
    assert_eq!([photos, sensitive].map(counts), [[2, 1, 2, 0], [1, 0, 0, 1]], "{feed}");
    for (item, part) in [
        (head, "xmlns:media="),
        (poll, "&lt;li&gt;black"),
        (photos, &format!("<media:content url=\"{url}\" type=\"image/jpeg\"")),
        (photos, ">a &amp; b</media:description>"),
        (photos, "<category>tea</category>"),
    ] {
        assert!(item.contains(part), "{part} is not in {item}");
    }
}
