//! The automatic deletion of a user's old posts.

use std::time::Duration;

use serde_json::{Value, json};

use crate::site::Site;
use gaggle_base::limits::COMMAND_ITEMS_MAX;
use gaggle_testkit::http::browser::{Browser, PASSWORD};
use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::http::posts::{eventually, post};
use gaggle_testkit::http::uploads::upload;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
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
    let ([ann, bob, cat], mut browser) = (site.users(["ann", "bob", "cat"]), Browser::at(&site.gateway()));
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
    let (mut policy, now) = (browser.get(POLICY).ok(), jiff::Timestamp::now().as_second());
    let mut save = |changes: Value| {
        policy.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        browser.send("PUT", POLICY, &policy)
    };
    save(json!({"now": now})).is(422, "disagree about the date");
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
