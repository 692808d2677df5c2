//! An import never widens an audience or cuts a text, and its report names what it changed.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::{column, start, statuses};
use gaggle_testkit::http::archives::{check_counts, download, import};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::archives::{ACTOR, Files, zip};
use gaggle_testkit::samples::media::jpeg;

fn script(items: &Value) -> Vec<u8> {
    format!("window.YTD.items.part0 = {items:#}").into()
}

fn tweet(id: u32, words: &str, mut more: Value) -> Value {
    more["id_str"] = id.to_string().into();
    more["full_text"] = words.into();
    more["created_at"] = format!("Mon Mar 06 10:0{id}:00 +0000 2023").into();
    json!({"tweet": more})
}

fn note(minute: u32, words: &str) -> Value {
    let urls = [json!({"shortUrl": "https://t.co/a", "expandedUrl": "https://x.example/a"})];
    json!({"noteTweet": {"createdAt": format!("2023-03-06T10:0{minute}:01.000Z"), "core": {"text": words, "urls": urls}}})
}

#[track_caller]
fn check_notes(report: &Value, reasons: &[&str]) {
    for reason in reasons {
        assert!(column(&report["notes"], "reason").to_string().contains(reason), "{reason}: {report}");
    }
}

/// The texts of an account's posts, the oldest first.
fn texts(app: &App) -> Vec<String> {
    let source = |post: &Value| text(&app.get(&format!("/api/v1/statuses/{}/source", text(&post["id"])))["text"]);
    statuses(app, app).as_array().unwrap().iter().rev().map(source).collect()
}

fn audiences_and_edits(ann: &App, reader: &App) {
    let ids = json!({"editTweetIds": ["1", "2", "3"]});
    let circle = tweet(4, "circle", json!({}));
    let edit = json!({"edit_info": {"edit": {"editControlInitial": ids}}});
    let first = tweet(1, "at 5", json!({"edit_info": {"initial": ids}}));
    let reply = tweet(5, "more", json!({"in_reply_to_status_id_str": "4"}));
    let month =
        json!([{"id_str": "9", "text": "May", "created_at": "2016-05-02 09:00:00 +0000", "user": {"protected": true}}]);
    let profile = json!({"description": {"bio": "with @ben"}, "headerMediaUrl": "https://pbs.example/7/15"});
    let files: Files = vec![
        (
            "data/tweets.js",
            script(&json!([first, tweet(2, "at 6", edit.clone()), tweet(3, "at 7", edit), circle, reply])),
        ),
        ("data/twitter-circle-tweet.js", script(&json!([circle]))),
        ("data/community-tweet.js", script(&json!([tweet(6, "members", json!({}))]))),
        ("data/js/tweets/2016_05.js", script(&month)),
        ("data/like.js", script(&json!([{"like": {}}]))),
        ("data/block.js", script(&json!([]))),
        ("data/account.js", script(&json!([{"account": {"accountId": "7", "accountDisplayName": "Ann B."}}]))),
        ("data/profile.js", script(&json!([{"profile": profile}]))),
        ("data/profile_media/7-15.jpg", jpeg((40, 30), 1, None)),
    ];
    let report = import(ann, "", &zip(&files));
    check_counts(&report, [5, 0, 2]);
    check_notes(&report, &["Circle", "earlier version", "likes are not", "anybody can follow"]);
    assert!(!report.to_string().contains("blocks"), "{report}");
    assert_eq!(texts(ann), ["May", "at 7", "circle", "more", "members"]);
    assert_eq!(column(&statuses(reader, ann), "content"), json!(["<p>at 7</p>"]));
    let me = ann.get("/api/v1/accounts/verify_credentials");
    assert_eq!([&me["display_name"], &me["source"]["note"]], ["Ann B.", "with @ben@twitter.com"]);
    assert!(text(&me["header"]).contains("original"), "{me}");
    check_notes(&import(ann, "visibility=direct", &zip(&files)), &["wider audience"]);
}

fn long_tweets(ben: &App) {
    let words = "tea & cake ".repeat(200);
    let unspaced = "選挙".repeat(600);
    let cut = tweet(1, &format!("@cat {}…", words[..274].replace('&', "&amp;")), json!({}));
    check_notes(&import(ben, "", &zip(&vec![("tweets.js", script(&json!([cut])))])), &["cut short"]);
    let tweets = json!([cut, tweet(2, &format!("{}… https://t.co/b", &unspaced[..390]), json!({}))]);
    let notes = json!([note(1, "another"), note(1, &format!("{words}https://t.co/a")), note(2, &unspaced)]);
    let archive = zip(&vec![("tweets.js", script(&tweets)), ("note-tweet.js", script(&notes))]);
    let report = import(ben, "", &archive);
    check_counts(&report, [2, 0, 0]);
    check_notes(&report, &["became a thread", "without a tweet"]);
    check_counts(&import(ben, "", &archive), [0, 2, 0]);
    let parts = texts(ben);
    let posts = statuses(ben, ben);
    assert_eq!(parts[..3].join(" "), format!("@cat@twitter.com {words}https://x.example/a"));
    assert_eq!(parts[3..].concat(), unspaced);
    assert_eq!(column(&posts, "in_reply_to_id"), json!([posts[1]["id"], null, posts[3]["id"], posts[4]["id"], null]));
}

fn with_profile() -> Vec<u8> {
    let post = json!({
        "id": format!("{ACTOR}/statuses/1"), "published": "2023-03-06T10:01:00Z", "to": "as:Public", "content": "look",
        "quote": "https://far.example/1", "attachment": [{"url": "/a.jpg", "focalPoint": [-0.5, 0.75]}],
    });
    let actor = json!({
        "id": ACTOR, "name": "Old", "summary": "<p>geese</p>", "manuallyApprovesFollowers": true, "discoverable": false,
        "attachment": [{"type": "PropertyValue", "name": "Town", "value": "Ely"},
            {"type": "PropertyValue", "name": "Long", "value": "x".repeat(256)}],
        "icon": {"url": "a.jpg"}, "indexable": false,
    });
    let outbox = json!({"orderedItems": [{"type": "Create", "object": post}]}).to_string();
    zip(&vec![
        ("outbox.json", outbox.into()),
        ("actor.json", actor.to_string().into()),
        ("a.jpg", jpeg((40, 30), 1, None)),
    ])
}

fn check_profile(reader: &App, name: &str, display_name: &str) {
    let account = reader.get(&format!("/api/v1/accounts/lookup?acct={name}"));
    let found = json!([account["display_name"], account["note"], account["locked"], account["discoverable"]]);
    assert_eq!(found, json!([display_name, "<p>geese</p>", true, false]));
    assert_eq!(account["indexable"], false);
    assert_eq!(column(&account["fields"], "value"), json!(["Ely"]));
    assert!(text(&account["avatar"]).contains("original"), "{account}");
    let post = &reader.get(&format!("/api/v1/accounts/{}/statuses?only_media=true", text(&account["id"])))[0];
    assert_eq!(post["media_attachments"][0]["meta"]["focus"], json!({"x": -0.5, "y": 0.75}));
    assert!(text(&post["content"]).contains("https://far.example/1"), "{post}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn archives_keep_audiences_texts_and_profiles() {
    let (site, [ann, ben]) = start();
    block_in_place(|| {
        audiences_and_edits(&ann, &ben);
        long_tweets(&ben);
        ben.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"display_name": "Ben"}));
        check_notes(&import(&ben, "", &with_profile()), &["not replaced", "your approval", "a quote", "too long"]);
        check_profile(&ann, "ben", "Ben");
        std::fs::write(site.path("a.zip"), download(&ben, "archive.zip")).unwrap();
    });
    site.gaggle(&["login", "cat", "--json"]).await.json();
    check_counts(&site.gaggle(&["import", "a.zip", "--json"]).await.json(), [6, 0, 0]);
    block_in_place(|| check_profile(&ann, "cat", "Ben"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rejected_list_or_a_skipped_row_changes_nothing() {
    let (site, [ann, _]) = start();
    site.gaggle(&["login", "cat", "--json"]).await.json();
    std::fs::write(site.path("people.txt"), "ben@old.example\n").unwrap();
    let ended = site.gaggle(&["import", "people.txt"]).await;
    assert!(ended.status == Some(2) && ended.err.contains("--list"), "{ended:?}");
    block_in_place(|| {
        let row = |languages: &str| format!("ben@old.example,false,\"{languages}\"\n");
        let follows = |rows: String| format!("Account address,Show boosts,Languages\n{rows}").into_bytes();
        let saved = |name: &str| String::from_utf8(download(&ann, name)).unwrap();
        assert!(text(&import(&ann, "list=blocks", &follows(row("")))["error"]).contains("follows, not blocks"));
        check_counts(&import(&ann, "", &follows(row("en, ?"))), [0, 0, 1]);
        check_counts(&import(&ann, "list=lists", b"ben@old.example\n"), [0, 0, 1]);
        assert!(!(saved("following_accounts.csv") + &saved("blocked_accounts.csv")).contains("ben"));
        check_counts(&import(&ann, "", &follows(row("en,\u{a0}fr") + "cat,true,\n" + &row("de"))), [2, 1, 0]);
        assert!(saved("following_accounts.csv").contains(",false,false,\"en, fr\""));
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_import_keeps_formatting() {
    let (_site, [ann, ben]) = start();
    block_in_place(|| {
        let source = "We meet on ~~Monday~~ **Friday**, 2 * 3 [times](https://club.test/a_b)";
        let post =
            ann.call("POST", "/api/v1/statuses", "", &json!({"status": source, "content_type": "text/markdown"}));
        check_counts(&import(&ben, "", &download(&ann, "archive.zip")), [1, 0, 0]);
        assert_eq!(column(&statuses(&ben, &ben), "content"), json!([post["content"]]));
    });
}
