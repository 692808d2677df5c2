//! Retries with an `Idempotency-Key`, and resumed streams.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::site::Site;
use gaggle_testkit::http::actions::{account, act, each, events, relationship, status};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

/// Sends a request twice with one key. Both must succeed with the same response.
fn twice(user: &App, key: &str, method: &str, path: &str, body: &Value) -> Value {
    let first = user.call(method, path, key, body);
    assert_eq!(user.call(method, path, key, body), first, "{method} {path}");
    first
}

/// `key` makes the keys of one kind.
fn check_retries([ann, bob]: &[App; 2], key: impl Fn() -> String) {
    let poll = json!({"status": key(), "poll": {"options": ["yes", "no"], "expires_in": 600}});
    let post = ann.call("POST", "/api/v1/statuses", "", &poll);
    let votes = format!("/api/v1/polls/{}/votes", text(&post["poll"]["id"]));
    let choice = json!({"choices": [0]});
    assert_eq!(twice(bob, &key(), "POST", &votes, &choice)["votes_count"], 1);
    assert_eq!(bob.ask("POST", &votes, &choice.to_string()).0, 422, "without the key it is a second vote");

    for (on, off, field) in [("/favourite", "/unfavourite", "favourited"), ("/reblog", "/unreblog", "reblogged")] {
        let first = key();
        twice(bob, &first, "POST", &status(&post, on), &json!({}));
        act(bob, &status(&post, off));
        bob.call("POST", &status(&post, on), &first, &json!({}));
        assert_eq!(bob.get(&status(&post, ""))[field], false, "a late retry does not undo a later act");
    }
    let reused = key();
    bob.call("POST", &account(ann, "mute"), &reused, &json!({"duration": 600}));
    bob.call("POST", &account(ann, "unmute"), &reused, &json!({}));
    bob.call("POST", &account(ann, "mute"), &reused, &json!({"duration": 600}));
    assert_eq!(relationship(bob, ann)["muting"], false, "another request with the key has its own effect, once");

    let edited = ann.post(&key());
    twice(ann, &key(), "PUT", &status(&edited, ""), &json!({"status": "edited"}));
    let delete = key();
    let path = status(&edited, "");
    let [first, retry] = [(); 2].map(|()| ann.call("DELETE", &path, &delete, &json!({})));
    for field in ["id", "uri", "text", "content", "created_at", "edited_at", "visibility"] {
        assert_eq!(retry[field], first[field], "{field}");
    }
    assert_eq!((&retry["text"], ann.ask("DELETE", &path, "").0), (&json!("edited"), 404));

    let later =
        json!({"status": "later", "scheduled_at": (Timestamp::now() + SignedDuration::from_hours(1)).to_string()});
    let filter =
        json!({"title": "t", "context": ["home"], "keywords_attributes": [{"keyword": "a"}, {"keyword": "b"}]});
    for (create, list, body) in [
        ("/api/v1/statuses", "/api/v1/scheduled_statuses", later),
        ("/api/v1/lists", "/api/v1/lists", json!({"title": "friends"})),
        ("/api/v2/filters", "/api/v2/filters", filter),
    ] {
        let created = twice(ann, &key(), "POST", create, &body);
        assert_eq!(ann.get(list), json!([created]));
        let path = format!("{list}/{}", text(&created["id"]));
        twice(ann, &key(), "DELETE", &path, &json!({}));
        assert_eq!((ann.get(list), ann.ask("DELETE", &path, "").0), (json!([]), 404));
    }
    act(bob, &status(&post, "/favourite"));
    let newest = text(&ann.get("/api/v1/notifications")[0]["id"]);
    twice(ann, &key(), "POST", &format!("/api/v1/notifications/{newest}/dismiss"), &json!({}));
}

#[test]
fn a_retry_with_its_key_gets_the_first_response_and_has_no_second_effect() {
    let site = Site::start();
    let users = ["ann", "bob"].map(|name| App::register(vec![site.gateway()], name));
    check_retries(&users, || uuid::Uuid::now_v7().to_string());
    check_retries(&users, || format!("key {}", uuid::Uuid::now_v7()));
}

#[test]
fn a_key_counts_for_an_hour_a_uuid_for_a_week_and_that_of_a_new_post_for_ever() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let hash = "9e107d9d372b46829d81d3542a419d6a";
    let uuid = "9e107d9d-372b-4682-9d81-d3542a419d6a";
    for (key, lifetime) in [(hash, Duration::from_hours(1)), (uuid, Duration::from_hours(7 * 24))] {
        let post = ann.post(key);
        let margin = Duration::from_secs(120);
        // Returns whether the edit and the like took effect, and the ids of what was created.
        let repeat = || {
            ann.call("PUT", &status(&post, ""), "", &json!({"status": "closed"}));
            act(&ann, &status(&post, "/unfavourite"));
            let edited = ann.call("PUT", &status(&post, ""), key, &json!({"status": "open"}));
            let liked = ann.call("POST", &status(&post, "/favourite"), key, &json!({}));
            let list = ann.call("POST", "/api/v1/lists", key, &json!({"title": "friends"}));
            let report = ann.call("POST", "/api/v1/reports", key, &json!({"account_id": bob.id}));
            let effects = [text(&edited["content"]).contains("open"), liked["favourited"] == true];
            (effects, [list, report].map(|one| text(&one["id"])))
        };
        let mut created = Vec::new();
        for _ in 0..3 {
            let (effects, ids) = repeat();
            assert!(effects == [true; 2] && ids.iter().all(|id| !created.contains(id)), "{key}: {effects:?} {ids:?}");
            created.extend(ids.clone());
            site.advance(lifetime - margin);
            assert_eq!(repeat(), ([false; 2], ids), "{key}");
            site.advance(2 * margin);
        }
        assert_eq!(ann.post(key)["id"], post["id"]);
    }
}

#[test]
fn a_multipart_form_is_a_retry_only_if_its_content_is_the_same() {
    let site = Site::start();
    let ann = App::register(vec![site.gateway()], "ann");
    let rename = |name: &str, boundary: &str| {
        let part = "content-disposition: form-data; name=\"display_name\"";
        ureq::patch(format!("http://{}/api/v1/accounts/update_credentials", site.gateway()))
            .header("authorization", format!("Bearer {}", ann.token))
            .header("content-type", format!("multipart/form-data; boundary={boundary}"))
            .header("idempotency-key", "reused")
            .send(format!("--{boundary}\r\n{part}\r\n\r\n{name}\r\n--{boundary}--\r\n"))
            .unwrap();
        text(&ann.get("/api/v1/accounts/verify_credentials")["display_name"])
    };
    assert_eq!([rename("First", "a"), rename("Second", "b"), rename("First", "c")], ["First", "Second", "Second"]);
}

#[test]
fn a_stream_that_is_resumed_from_a_post_continues_with_its_notification() {
    let site = Site::start();
    let [ann, bob] = ["ann", "bob"].map(|name| App::register(vec![site.gateway()], name));
    act(&ann, &account(&bob, "follow"));
    let mut stream = events(&ann, &[]);
    bob.post("hello @ann");
    bob.post("last");
    let mut kinds = Vec::new();
    for _ in 0..3 {
        let [kind, _, cursor] = stream.next().unwrap();
        kinds.push(kind);
        stream = events(&ann, &[("last-event-id", &cursor)]);
    }
    assert_eq!(kinds, ["update", "notification", "update"]);
    assert_eq!(each(&ann.get("/api/v1/notifications"), "/type"), ["mention"]);
}
