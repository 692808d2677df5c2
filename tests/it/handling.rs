//! What members make and follow survives the ordinary ways in which apps and scripts handle it.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::access::start;
use gaggle_testkit::http::actions::{act, each};
use gaggle_testkit::http::push::{hasten, list, wait};
use gaggle_testkit::http::uploads::{download, send_form};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

fn schedule(user: &App, words: &str, media: &Value) -> (u16, Value) {
    let form = json!({"status": words, "media_ids": [media], "scheduled_at": "2090-01-01T00:00:00Z"});
    user.ask("POST", "/api/v1/statuses", &form.to_string())
}

/// When an app deletes a scheduled post: before or after it sends the one that replaces it.
#[derive(Clone, Copy, PartialEq)]
enum Deletes {
    First,
    Last,
}

/// Corrects a scheduled post twice.
fn corrected(user: &App, deletes: Deletes) -> Value {
    let photo = samples::photo();
    let (_, upload) = send_form(user, "POST", "/api/v1/media", &[("file", &photo)], &[("description", "a pier")]);
    let (_, mut scheduled) = schedule(user, "tpyo", &upload["id"]);
    for words in ["tyop", "typo"] {
        let path = format!("/api/v1/scheduled_statuses/{}", text(&scheduled["id"]));
        let delete = || user.call("DELETE", &path, "", &Value::Null);
        (deletes == Deletes::First).then(delete);
        let (status, new) = schedule(user, words, &scheduled["media_attachments"][0]["id"]);
        assert_eq!(status, 200, "{new}");
        (deletes == Deletes::Last).then(delete);
        scheduled = new;
    }
    scheduled
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scheduled_post_that_an_app_replaces_keeps_its_picture() {
    let site = start("").await;
    let [ann, bob] = ["ann", "bob"].map(|name| block_in_place(|| App::register(vec![site.gateway()], name)));
    let cases = block_in_place(|| {
        [(&ann, &bob, corrected(&ann, Deletes::First)), (&bob, &ann, corrected(&bob, Deletes::Last))]
    });
    for (user, other, scheduled) in &cases {
        assert_eq!(schedule(other, "mine", &scheduled["media_attachments"][0]["id"]).0, 422);
        hasten(user, &text(&scheduled["id"])).await;
    }

    for (user, _, scheduled) in &cases {
        wait("the publication", || list(user, "scheduled_statuses").is_empty()).await;
        let [post] = &list(user, &format!("accounts/{}/statuses", user.id))[..] else { panic!("not one post") };
        let picture = &post["media_attachments"][0];
        assert_eq!([&post["content"], &picture["description"]], ["<p>typo</p>", "a pier"]);
        assert!(!download(&picture["url"]).is_empty());
        assert_eq!(schedule(user, "again", &scheduled["media_attachments"][0]["id"]).0, 422, "a post has it now");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_followed_hashtag_brings_replies_to_unfollowed_accounts() {
    let site = start("").await;
    block_in_place(|| {
        let [ann, bob] = ["ann", "bob"].map(|name| App::register(vec![site.gateway()], name));
        act(&ann, "/api/v1/tags/heron/follow");
        let first = bob.post("1/3");
        let [tagged, _] = ["2/3 #Heron", "3/3 #egret"].map(|words| {
            bob.call("POST", "/api/v1/statuses", "", &json!({"status": words, "in_reply_to_id": first["id"]}))
        });
        assert_eq!(each(&ann.get("/api/v1/timelines/home"), "/id"), [text(&tagged["id"])]);
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_post_with_a_file_says_that_it_ignores_standard_input() {
    let site = start("").await;
    std::fs::write(site.path("pier.jpg"), samples::photo()).unwrap();
    site.gaggle(&["login", "ann", "--json"], b"").await.json();
    for input in ["the pier today\n", ""] {
        let ended = site.gaggle(&["post", "--attach", "pier.jpg"], input.as_bytes()).await;
        assert_eq!(ended.status, Some(0), "{ended:?}");
        assert_eq!(ended.err.contains("standard input was ignored"), !input.is_empty(), "{ended:?}");
    }
}
