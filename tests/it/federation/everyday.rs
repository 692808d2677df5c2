//! What users of two sites do with each other.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::{
    fetch_status, follow, handle, home, id_of, list, notifications, relationship, resolve, send, site, texts, until,
    user,
};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

fn status(user: &App, id: &Value) -> Value {
    user.get(&format!("/api/v1/statuses/{}", text(id)))
}

fn act(user: &App, post: &Value, action: &str) {
    send(user, &format!("statuses/{}/{action}", text(&post["id"])), json!({}));
}

#[tokio::test(flavor = "multi_thread")]
async fn users_of_two_sites_follow_reply_like_edit_and_delete() {
    let (here, there) = tokio::join!(site(""), site(""));
    block_in_place(|| {
        let ann = user(&here, "ann");
        let bob = user(&there, "bob");
        let ann_there = follow(&bob, &handle(&ann));
        let post =
            send(&ann, "statuses", json!({"status": "Hello <b> #geese", "spoiler_text": "birds", "language": "en"}));
        until(["Hello &lt;b&gt; #geese"], || home(&bob));
        let copy = list(&bob, "timelines/tag/geese").remove(0);
        assert_eq!(
            [&copy["uri"], &copy["spoiler_text"], &copy["language"]],
            [&post["uri"], &json!("birds"), &json!("en")]
        );
        assert_eq!(copy["account"]["acct"], handle(&ann));
        assert_eq!(
            [list(&bob, "timelines/public?local=true").len(), list(&bob, "timelines/public?remote=true").len()],
            [0, 1]
        );

        act(&bob, &copy, "favourite");
        act(&bob, &copy, "reblog");
        send(&bob, "statuses", json!({"status": format!("@{} hi", handle(&ann)), "in_reply_to_id": copy["id"]}));
        until(["follow bob", "favourite bob", "reblog bob", "mention bob"], || notifications(&ann));
        let counts = || {
            ["favourites_count", "reblogs_count", "replies_count"].map(|name| status(&ann, &post["id"])[name].clone())
        };
        assert_eq!(counts(), [1, 1, 1]);
        act(&bob, &copy, "unfavourite");
        act(&bob, &copy, "unreblog");
        until([0, 0, 1], counts);

        let path = format!("/api/v1/statuses/{}", text(&post["id"]));
        ann.call("PUT", &path, "", &json!({"status": "Hello again"}));
        until(["Hello again"], || texts(&[status(&bob, &copy["id"])]));
        act(&ann, &post, "pin");
        until(1, || list(&bob, &format!("accounts/{ann_there}/statuses?pinned=true")).len());
        ann.call(
            "PATCH",
            "/api/v1/accounts/update_credentials",
            "",
            &json!({"display_name": "Ann Goose", "note": "honk"}),
        );
        until("<p>honk</p>", || bob.get(&format!("/api/v1/accounts/{ann_there}"))["note"].clone());
        ann.call("DELETE", &path, "", &Value::Null);
        until(404, || bob.ask("GET", &format!("/api/v1/statuses/{}", text(&copy["id"])), "").0);

        let poll = json!({"options": ["a", "b", "c"], "expires_in": 600, "multiple": true});
        let question = send(&ann, "statuses", json!({"status": "Which?", "poll": poll}));
        until(true, || home(&bob).contains(&"Which?".to_owned()));
        let poll = list(&bob, "timelines/home").remove(0)["poll"].clone();
        send(&bob, &format!("polls/{}/votes", text(&poll["id"])), json!({"choices": [0, 2]}));
        until([1, 0, 1], || {
            [0, 1, 2].map(|at| status(&ann, &question["id"])["poll"]["options"][at]["votes_count"].clone())
        });

        send(&bob, &format!("accounts/{ann_there}/unfollow"), json!({}));
        until(0, || list(&ann, &format!("accounts/{}/followers", ann.id)).len());
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn private_and_local_posts_reach_only_their_audience() {
    let (here, there) = tokio::join!(site(""), site(""));
    block_in_place(|| {
        let ann = user(&here, "ann");
        let bob = user(&there, "bob");
        let eve = user(&there, "eve");
        ann.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"locked": true}));
        let ann_there = id_of(&bob, &handle(&ann));
        for asker in [&bob, &eve] {
            assert_eq!(send(asker, &format!("accounts/{ann_there}/follow"), json!({}))["requested"], true);
        }
        until(2, || list(&ann, "follow_requests").len());
        let [bob_here, eve_here] = [&bob, &eve].map(|other| id_of(&ann, &handle(other)));
        send(&ann, &format!("follow_requests/{bob_here}/authorize"), json!({}));
        send(&ann, &format!("follow_requests/{eve_here}/reject"), json!({}));
        until(false, || relationship(&eve, &ann_there)["requested"].clone());
        until(true, || relationship(&bob, &ann_there)["following"].clone());

        let local = send(&ann, "statuses", json!({"status": "local", "local_only": true}));
        let reply = send(&ann, "statuses", json!({"status": "its reply", "in_reply_to_id": local["id"]}));
        let private = send(&ann, "statuses", json!({"status": "followers", "visibility": "private"}));
        let direct =
            send(&ann, "statuses", json!({"status": format!("@{} psst", handle(&eve)), "visibility": "direct"}));
        let public = send(&ann, "statuses", json!({"status": "public"}));
        until(["followers", "public"], || home(&bob));
        let profile = |reader| texts(&list(reader, &format!("accounts/{ann_there}/statuses")));
        assert_eq!(profile(&eve), ["@eve psst", "public"]);
        assert_eq!(notifications(&eve), ["mention ann"]);
        assert_eq!(
            [&local, &reply, &private, &direct, &public].map(|post| fetch_status(&ann, &post["uri"])),
            [404, 404, 404, 404, 200]
        );
        assert_eq!(resolve(&eve, "statuses", &text(&private["uri"])), None);

        let nobody = json!({"status": format!("@nobody@{} psst", there.gateway()), "visibility": "direct"});
        assert_eq!(ann.ask("POST", "/api/v1/statuses", &nobody.to_string()).0, 422);
        send(&ann, &format!("accounts/{bob_here}/block"), json!({}));
        until(false, || relationship(&bob, &ann_there)["following"].clone());
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn opening_a_profile_or_a_thread_fetches_what_was_never_delivered() {
    // This site serves documents only to signed requests.
    let (here, there) = tokio::join!(site("[people]\npublic = false\n"), site(""));
    block_in_place(|| {
        let ann = user(&here, "ann");
        let cat = user(&here, "cat");
        let bob = user(&there, "bob");
        let root = send(&ann, "statuses", json!({"status": "root"}));
        let answer = send(&cat, "statuses", json!({"status": "answer", "in_reply_to_id": root["id"]}));
        send(&cat, "statuses", json!({"status": "another", "in_reply_to_id": root["id"]}));
        send(&ann, "statuses", json!({"status": "later"}));
        assert_eq!(fetch_status(&ann, &root["uri"]), 401);

        let copy = resolve(&bob, "statuses", &text(&answer["url"])).unwrap();
        assert_eq!(copy["uri"], answer["uri"]);
        let context = format!("/api/v1/statuses/{}/context", text(&copy["in_reply_to_id"]));
        until(2, || bob.get(&context)["descendants"].as_array().unwrap().len());
        let ann_there = id_of(&bob, &handle(&ann));
        until(["root", "later"], || texts(&list(&bob, &format!("accounts/{ann_there}/statuses"))));
    });
}
