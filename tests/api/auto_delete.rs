//! The automatic deletion of a user's old posts.

use std::time::Duration;

use serde_json::{Value, json};

use crate::site::Site;
use gaggle_base::limits::COMMAND_ITEMS_MAX;
use gaggle_testkit::http::archives::{check_counts, import};
use gaggle_testkit::http::browser::{Browser, PASSWORD, Reply, parameter};
use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::http::posts::{eventually, post};
use gaggle_testkit::http::uploads::upload;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::archives::{ACTOR, PUBLIC, create, zip};
use gaggle_testkit::samples::media as samples;

const POLICY: &str = "/api/gaggle/auto_delete";

fn path(status: &Value) -> String {
    format!("/api/v1/statuses/{}", text(&status["id"]))
}

fn mark(user: &App, action: &str, status: Value) -> Value {
    user.call("POST", &format!("{}/{action}", path(&status)), "", &json!({}));
    status
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_posts_are_deleted_unless_an_exception_keeps_them() {
    let site = Site::start();
    wait_for_current_version(&site.anonymous());
    let [ann, bob, cat] = site.users(["ann", "bob", "cat"]);
    let mut browser = Browser::at(&site.gateway());
    let kept = [
        mark(&ann, "pin", ann.post("pinned")),
        mark(&ann, "favourite", ann.post("liked")),
        mark(&ann, "bookmark", ann.post("bookmarked")),
        mark(&bob, "reblog", ann.post("boosted")),
        mark(&bob, "favourite", mark(&cat, "favourite", ann.post("popular"))),
        post(&ann, &json!({"status": "@bob psst", "visibility": "direct"})),
        post(&ann, &json!({"status": "poll", "poll": {"options": ["a", "b"], "expires_in": 300}})),
        post(&ann, &json!({"media_ids": [upload(&ann, &samples::photo())["id"]]})),
    ];
    // Her like still counts.
    site.gaggle(&["suspend", "cat", "--json"]).await.json();
    let other = mark(&ann, "reblog", bob.post("not hers"));
    let mut old = Vec::from_iter((0..COMMAND_ITEMS_MAX).map(|number| ann.post(&format!("old {number}"))));
    old.push(mark(&bob, "favourite", ann.post("one like")));
    old.push(post(&ann, &json!({"status": "for followers", "visibility": "private"})));
    site.advance(Duration::from_hours(2));
    let young = ann.post("young");
    site.advance(Duration::from_hours(14 * 24 - 1));
    let exists = |status: &Value| ann.ask("GET", &path(status), "").0 == 200;
    assert!(exists(&young));

    browser.log_in("ann", PASSWORD, "").ok();
    let mut policy = browser.get(POLICY).ok();
    let now = jiff::Timestamp::now().as_second();
    let mut save = |changes: Value| {
        policy.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        browser.send("PUT", POLICY, &policy)
    };
    save(json!({"now": now, "current_password": PASSWORD})).is(422, "disagree about the date");
    save(json!({"now": now + (14 * 24 + 1) * 3_600, "days": 0})).is(422, "between 1 and");
    save(json!({"days": 14, "keep_polls": true, "keep_media": true, "min_favs": 2, "min_reblogs": 1})).ok();
    eventually("the deletion", || (!exists(old.last().unwrap())).then_some(()));
    assert!(!old.iter().any(exists));
    assert_eq!(kept.each_ref().map(exists), [true; 8]);
    assert_eq!(ann.get(&path(&other))["reblogged"], false);

    save(json!({"keep_pinned": false, "keep_self_fav": false, "keep_self_bookmark": false, "keep_direct": false,
        "keep_polls": false, "keep_media": false, "min_favs": "", "min_reblogs": null}))
    .ok();
    // A clock that jumps before the job runs makes no post older.
    site.advance(Duration::from_hours(12));
    eventually("the deletion of the exceptions", || (!kept.iter().any(exists)).then_some(()));
    assert!(exists(&young));
    assert_eq!(browser.send("DELETE", POLICY, &Value::Null).ok()["enabled"], false);
}

/// Sends the stored policy back with some changes.
fn send(browser: &mut Browser, method: &str, path: &str, changes: Value) -> Reply {
    let mut policy = browser.get(POLICY).ok();
    policy["now"] = jiff::Timestamp::now().as_second().into();
    policy.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    browser.send(method, path, &policy)
}

fn log_in(site: &Site, name: &str) -> (App, Browser) {
    wait_for_current_version(&site.anonymous());
    let [user] = site.users([name]);
    let mut browser = Browser::at(&site.gateway());
    browser.log_in(name, PASSWORD, "").ok();
    (user, browser)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wider_policy_waits_for_a_day_unless_the_request_is_understood_and_has_the_password() {
    let site = Site::start();
    let (_, mut browser) = log_in(&site, "ann");
    let mut save = |changes| send(&mut browser, "PUT", POLICY, changes);
    // A device's slow clock does not shorten the day.
    let now = jiff::Timestamp::now().as_second();
    let first = save(json!({"now": now - 80_000, "min_favs": 5})).ok();
    let start: jiff::Timestamp = text(&first["starts_at"]).parse().unwrap();
    assert!(first["enabled"] == true && start.as_second() >= now + 86_399, "{first}");
    assert_eq!(save(json!({"days": 15})).ok()["starts_at"], first["starts_at"]);
    save(json!({"current_password": "a guess"})).is(422, "password is wrong");
    let typo = save(json!({"current_password": PASSWORD, "min_boosts": 1})).ok();
    assert_eq!((&typo["unknown_parameters"], &typo["starts_at"]), (&json!(["min_boosts"]), &first["starts_at"]));

    for wider in [json!({"days": 14}), json!({"keep_pinned": false}), json!({"min_favs": 6}), json!({"min_favs": ""})] {
        assert_eq!(save(json!({"current_password": PASSWORD})).ok()["starts_at"], Value::Null);
        assert_eq!(save(json!({"keep_media": true, "min_reblogs": 1})).ok()["starts_at"], Value::Null);
        assert!(save(wider.clone()).ok()["starts_at"].is_string(), "{wider}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_recovery_of_a_stolen_account_ends_its_policy() {
    let site = Site::start();
    let (ann, mut browser) = log_in(&site, "ann");
    let (_, mut admin) = log_in(&site, "bob");
    site.gaggle(&["admin", "grant", "bob", "--json"]).await.json();
    send(&mut browser, "PUT", POLICY, json!({})).ok();
    let link = admin.post(&format!("/api/gaggle/admin/accounts/{}/reset_link", ann.id), json!({})).ok();
    browser.post("/login", json!({"username": "ann", "code": parameter(&text(&link["url"]), "code")})).ok();
    assert_eq!(browser.get(POLICY).ok()["enabled"], false);
    // The account has no password now, so none can be proved.
    assert!(send(&mut browser, "PUT", POLICY, json!({"current_password": "any"})).ok()["starts_at"].is_string());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn exceptions_cover_what_an_imported_post_was_in_its_archive() {
    let site = Site::start();
    let (ann, mut browser) = log_in(&site, "ann");
    let poll = json!({"type": "Question", "oneOf": [{"name": "tea"}, {"name": "coffee"}]});
    let post =
        |number, word: &str, times, more: &Value| create(number, PUBLIC, &format!("{word} ").repeat(times), more);
    let items = [
        post(1, "poll", 300, &poll),
        post(2, "bookmarked", 1, &Value::Null),
        post(3, "liked", 1, &Value::Null),
        post(4, "pinned", 300, &Value::Null),
        post(5, "reply", 1, &json!({"inReplyTo": format!("{ACTOR}/statuses/4")})),
        post(6, "plain", 300, &Value::Null),
    ];
    let list = |items: Value| json!({"orderedItems": items}).to_string().into_bytes();
    let marks = |number| list(json!([format!("{ACTOR}/statuses/{number}"), "https://far.example/1"]));
    let archive =
        zip(&vec![("outbox.json", list(json!(items))), ("bookmarks.json", marks(2)), ("likes.json", marks(3))]);
    check_counts(&import(&ann, "", &archive), [6, 0, 0]);
    let posts = || ann.get(&format!("/api/v1/accounts/{}/statuses", ann.id)).as_array().unwrap().clone();
    let word = |post: &Value| text(&post["content"])[3..].split([' ', '<']).next().unwrap().to_owned();
    mark(&ann, "pin", posts().into_iter().rfind(|post| word(post) == "pinned").unwrap());

    let mut count = |changes| send(&mut browser, "GET", &format!("{POLICY}/preview"), changes).ok()["posts"].take();
    assert_eq!([count(json!({})), count(json!({"keep_polls": true}))], [5, 3]);
    send(&mut browser, "PUT", POLICY, json!({"keep_polls": true, "current_password": PASSWORD})).ok();
    let left = eventually("the deletion", || Some(posts()).filter(|posts| word(&posts[0]) == "pinned"));
    assert_eq!(
        Vec::from_iter(left.iter().map(word)),
        ["pinned", "pinned", "pinned", "liked", "bookmarked", "poll", "poll"]
    );

    mark(&ann, "unbookmark", left[4].clone());
    check_counts(&import(&ann, "", &archive), [0, 6, 0]);
    assert_eq!(ann.get("/api/v1/bookmarks"), json!([]));
}
