//! Lists, filters, the options of follows and mutes, featured items and the notification policy.

use serde_json::{Value, json};
use tokio::task::block_in_place;
use tokio::time::Instant;

use super::start;
use crate::site::Site;
use gaggle_testkit::http::forms::{act, send};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, PATIENCE};

fn call(app: &App, method: &str, path: &str, form: &str) -> Value {
    let reply = send(app, method, &format!("/api/{path}"), &[], form);
    assert_eq!(reply.status, 200, "{method} {path}: {reply:?}");
    reply.json
}

fn status(app: &App, method: &str, path: &str, form: &str) -> u16 {
    send(app, method, &format!("/api/{path}"), &[], form).status
}

/// One field of each item of a list.
fn each(app: &App, path: &str, field: &str) -> Vec<String> {
    call(app, "GET", path, "").as_array().unwrap().iter().map(|item| text(&item[field])).collect()
}

fn home_has(app: &App, id: &String) -> bool {
    each(app, "v1/timelines/home", "id").contains(id)
}

fn relate(app: &App, other: &App, action: &str, form: &str) -> Value {
    call(app, "POST", &format!("v1/accounts/{}/{action}", other.id), form)
}

/// The payloads of a stream that is open from now on.
fn payloads(app: &App, name: &str) -> impl Iterator<Item = Value> + use<> {
    let lines = app.stream(&app.gateways[0], name, &[]).unwrap().map(Result::unwrap);
    let deadline = Instant::now() + PATIENCE;
    let lines = lines.take_while(move |_| Instant::now() < deadline);
    lines.filter_map(|line| serde_json::from_str(line.strip_prefix("data: ")?).ok())
}

fn check_lists(ann: &App, bob: &App, cat: &App) {
    let list = act(ann, "lists", "title=Friends&exclusive=true");
    let [own, members, timeline] =
        [format!("v1/lists/{list}"), format!("v1/lists/{list}/accounts"), format!("v1/timelines/list/{list}")];
    let add_bob = format!("account_ids[]={}", bob.id);
    assert_eq!(status(ann, "POST", &members, &add_bob), 422, "bob is not followed");
    relate(ann, bob, "follow", "");
    relate(ann, cat, "follow", "");
    call(ann, "POST", &members, &add_bob);
    assert_eq!(each(ann, &members, "acct"), ["bob"]);
    assert_eq!(each(ann, &format!("v1/accounts/{}/lists", bob.id), "title"), ["Friends"]);
    for path in [&own, &members, &timeline, &format!("v1/streaming/list?list={list}")] {
        assert_eq!(status(bob, "GET", path, ""), 404, "{path}");
    }

    let mut listed = payloads(ann, &format!("list?list={list}"));
    let mut home = payloads(ann, "user");
    let first = act(cat, "statuses", "status=first");
    let reply = act(bob, "statuses", &format!("status=reply&in_reply_to_id={first}"));
    let private = act(bob, "statuses", "status=private&visibility=private");
    let last = act(cat, "statuses", "status=last");
    assert_eq!(listed.next().unwrap()["id"], private);
    assert_eq!([(); 2].map(|()| text(&home.next().unwrap()["id"])), [first.as_str(), last.as_str()]);
    assert_eq!(each(ann, &timeline, "id"), [private.as_str()]);
    assert!(!home_has(ann, &private) && home_has(ann, &last));

    assert_eq!(call(ann, "PUT", &own, "replies_policy=followed&exclusive=false")["title"], "Friends");
    assert_eq!(each(ann, &timeline, "id"), [private.as_str(), reply.as_str()]);
    assert!(home_has(ann, &private));
    relate(ann, bob, "unfollow", "");
    relate(ann, bob, "follow", "");
    assert!(each(ann, &timeline, "id").is_empty(), "a membership ends with its follow");
    call(ann, "DELETE", &own, "");
    assert_eq!(status(ann, "GET", &own, ""), 404);
}

fn check_filters(ann: &App, bob: &App) {
    assert_eq!(status(ann, "POST", "v2/filters", "title=x"), 422);
    assert_eq!(status(ann, "POST", "v2/filters", "title=x&context[]=attic"), 422);
    let keywords = "keywords_attributes[][keyword]=Tea&keywords_attributes[][keyword]=cake";
    let filter = call(ann, "POST", "v2/filters", &format!("title=Food&context[]=home&expires_in=9999&{keywords}"));
    let path = format!("v2/filters/{}", text(&filter["id"]));
    assert!(filter["expires_at"].is_string());
    let mut home = payloads(ann, "user");
    let [word, part] = ["status=TEA+time", "status=steam"].map(|form| act(bob, "statuses", form));
    let filtered = |app: &App, id: &str| call(app, "GET", &format!("v1/statuses/{id}"), "")["filtered"].clone();
    assert_eq!(home.next().unwrap()["filtered"][0]["filter"]["title"], "Food");
    assert_eq!(call(ann, "GET", "v1/timelines/home", "")[1]["filtered"][0]["keyword_matches"], json!(["tea"]));
    assert_eq!([filtered(ann, &part), filtered(bob, &word)], [json!([]), json!([])]);

    let tea = text(&filter["keywords"][0]["id"]);
    call(ann, "PUT", &format!("v2/filters/keywords/{tea}"), "whole_word=false");
    assert_eq!(filtered(ann, &part)[0]["filter"]["id"], filter["id"]);
    let form = format!("expires_in=&keywords_attributes[0][id]={tea}&keywords_attributes[0][_destroy]=true");
    assert!(call(ann, "PUT", &path, &form)["expires_at"].is_null());
    assert_eq!(each(ann, "v1/filters", "phrase"), ["cake"]);
    call(ann, "POST", &format!("{path}/statuses"), &format!("status_id={part}"));
    assert_eq!(filtered(ann, &part)[0]["status_matches"], json!([part]));
    call(ann, "DELETE", &path, "");

    let old = act(ann, "filters", "phrase=time&context[]=thread&irreversible=true");
    assert_eq!(filtered(ann, &word)[0]["filter"]["filter_action"], "hide");
    call(ann, "DELETE", &format!("v1/filters/{old}"), "");
    assert_eq!(call(ann, "GET", "v2/filters", ""), json!([]));
}

fn newest(app: &App) -> Value {
    call(app, "GET", "v1/notifications", "")[0].clone()
}

fn check_follows_and_mutes(site: &Site, ann: &App, bob: &App, cat: &App) {
    relate(ann, bob, "follow", "reblogs=false&notify=true&languages[]=de");
    let mut notified = payloads(ann, "user/notification");
    let [english, german] = ["en", "de"].map(|code| act(bob, "statuses", &format!("status=hm&language={code}")));
    let boost = act(bob, &format!("statuses/{}/reblog", act(ann, "statuses", "status=mine")), "");
    assert_eq!([&english, &german].map(|id| home_has(ann, id)), [false, true]);
    assert!(!home_has(ann, &boost));
    assert_eq!(notified.next().unwrap()["status"]["id"], german);
    assert_eq!(each(ann, "v1/notifications", "type"), ["reblog", "status"]);
    relate(ann, bob, "unfollow", "");
    assert_eq!(relate(ann, bob, "follow", "")["notifying"], false);

    relate(ann, cat, "mute", "notifications=false");
    let mention = act(cat, "statuses", "status=@ann+hello");
    assert!(!home_has(ann, &mention) && newest(ann)["status"]["id"] == mention);
    assert_eq!(relate(ann, cat, "mute", "")["muting_notifications"], true);
    assert_ne!(newest(ann)["status"]["id"], mention);
    let end = relate(ann, cat, "mute", "duration=9999")["muting_expires_at"].clone();
    assert!(end.is_string() && ann.get("/api/v1/mutes")[0]["mute_expires_at"] == end, "{end}");
    relate(ann, cat, "mute", "duration=600");
    assert!(!home_has(ann, &act(cat, "statuses", "status=muted")));
    site.advance(std::time::Duration::from_secs(601));
    assert!(home_has(ann, &act(cat, "statuses", "status=back")), "the mute expires");
    assert!(each(ann, "v1/mutes", "id").is_empty());

    let root = act(ann, "statuses", "status=root");
    let reply = act(bob, "statuses", &format!("status=reply&in_reply_to_id={root}"));
    assert_eq!(call(ann, "POST", &format!("v1/statuses/{reply}/mute"), "")["muted"], true);
    let other = act(cat, "statuses", &format!("status=other&in_reply_to_id={root}"));
    assert_eq!(newest(ann)["status"]["id"], mention);
    assert_eq!(call(ann, "POST", &format!("v1/statuses/{other}/unmute"), "")["muted"], false);
    assert_eq!(newest(ann)["status"]["id"], other);
}

fn check_profile(ann: &App, bob: &App) {
    assert_eq!(relate(ann, bob, "note", "comment=bakes")["note"], "bakes");
    assert_eq!(call(bob, "GET", &format!("v1/accounts/relationships?id[]={}", ann.id), "")[0]["note"], "");
    assert_eq!(relate(ann, bob, "endorse", "")["endorsed"], true);
    assert_eq!(each(bob, &format!("v1/accounts/{}/endorsements", ann.id), "acct"), ["bob"]);
    act(ann, "statuses", "status=%23tea+%23cake");
    act(ann, "statuses", "status=%23tea&visibility=private");
    assert_eq!(call(ann, "POST", "v1/featured_tags", "name=Tea")["statuses_count"], "1");
    assert_eq!(each(bob, &format!("v1/accounts/{}/featured_tags", ann.id), "name"), ["tea"]);
    assert_eq!(each(ann, "v1/featured_tags/suggestions", "name"), ["cake"]);
    assert_eq!(call(ann, "POST", "v1/tags/tea/unfeature", "")["featuring"], false);

    act(ann, "statuses", "status=@bob+hi&visibility=direct");
    let conversation = each(ann, "v1/conversations", "id").remove(0);
    for (action, unread) in [("unread", true), ("read", false)] {
        act(ann, &format!("conversations/{conversation}/{action}"), "");
        assert_eq!(call(ann, "GET", "v1/conversations", "")[0]["unread"], unread);
    }
}

fn check_policy(ann: &App, bob: &App, cat: &App) {
    let policy = call(bob, "PATCH", "v2/notifications/policy", "for_not_following=filter");
    assert_eq!(policy["for_not_following"], "filter");
    let before = newest(bob)["id"].clone();
    let [first, _] = [ann, cat].map(|sender| act(sender, "statuses", "status=@bob+buy+this"));
    assert_eq!(newest(bob)["id"], before);
    assert_eq!(each(bob, "v1/notifications/requests", "id"), [cat.id.as_str(), ann.id.as_str()]);
    let from_ann = format!("v1/notifications?include_filtered=true&account_id={}", ann.id);
    assert_eq!(call(bob, "GET", &from_ann, "")[0]["status"]["id"], first);
    act(bob, &format!("notifications/requests/{}/dismiss", cat.id), "");
    act(bob, "notifications/requests/accept", &format!("id[]={}", ann.id));
    assert!(each(bob, "v1/notifications/requests", "id").is_empty());
    assert_eq!(newest(bob)["status"]["id"], first);

    act(bob, &format!("notifications/{}/dismiss", text(&newest(bob)["id"])), "");
    assert_eq!(newest(bob)["id"], before);
    call(bob, "POST", &format!("v2/notifications/{}/dismiss", text(&newest(bob)["group_key"])), "");
    assert_ne!(newest(bob)["id"], before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn personal_settings_shape_timelines_streams_and_notifications() {
    let (site, anonymous) = start();
    block_in_place(|| {
        let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| App::register(anonymous.gateways.clone(), name));
        check_lists(&ann, &bob, &cat);
        check_filters(&ann, &bob);
        check_follows_and_mutes(&site, &ann, &bob, &cat);
        check_profile(&ann, &bob);
        check_policy(&ann, &bob, &cat);
    });
}
