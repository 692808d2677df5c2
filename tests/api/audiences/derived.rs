//! What derives from a post or a boost never has a wider audience.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::{Federating, fetch, send};
use crate::site::Site;
use crate::visibility::{act, path_of, update};
use gaggle_testkit::http::archives::import;
use gaggle_testkit::http::federation::until;
use gaggle_testkit::http::peer::{Peer, uri};
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::archives::{PUBLIC, create, zip};

const NOTHING: [Value; 0] = [];

fn post(user: &App, params: &Value) -> Value {
    send(user, json!({"status": "secret words"}), params)
}

fn boost(user: &App, post: &Value, params: &Value) -> Value {
    user.call("POST", &format!("{}/reblog", path_of(post)), "", params)
}

fn share(user: &App, post: &Value) -> (u16, Value) {
    user.ask("POST", &format!("/api/gaggle/statuses/{}/share", text(&post["id"])), "{}")
}

/// Imports a public post, which visitors can read but other servers do not get.
fn imported(user: &App) -> Value {
    let outbox = json!({"orderedItems": [create(1, PUBLIC, "old words", &Value::Null)]});
    import(user, "", &zip(&vec![("outbox.json", outbox.to_string().into())]));
    let posts = user.get(&format!("/api/v1/accounts/{}/statuses", user.id));
    posts.as_array().unwrap().last().unwrap().clone()
}

#[test]
fn every_name_of_members_only_keeps_visitors_out() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    let names = [
        json!({"local_only": true}),
        json!({"federated": false}),
        json!({"members_only": true}),
        json!({"members_only": false, "local_only": true}),
        json!({"local_only": false, "federated": false}),
    ];
    for params in names {
        let status = post(&ann, &params);
        assert_eq!([&status["local_only"], &status["members_only"]], [true, true], "{params}");
        for path in [path_of(&status), "/api/v1/timelines/public".to_owned(), "/@ann.rss".to_owned()] {
            assert!(!fetch(&site.anonymous(), &path).1.contains("secret"), "{params} {path}");
        }
    }
    let open = post(&ann, &json!({}));
    assert_eq!(open["local_only"], Value::Null, "an app would repeat it");
    assert_eq!(ann.ask("PUT", &path_of(&open), r#"{"status": "for us", "local_only": true}"#).0, 422);
}

#[test]
fn a_redraft_that_repeats_the_status_keeps_visitors_out() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    for visibility in ["public", "unlisted", "private"] {
        let first = post(&ann, &json!({"members_only": true, "visibility": visibility}));
        let deleted = ann.call("DELETE", &path_of(&first), "", &Value::Null);
        let second = post(&ann, &json!({"visibility": deleted["visibility"], "local_only": deleted["local_only"]}));

        assert_eq!(json!([second["visibility"], second["local_only"]]), json!([visibility, true]));
        assert_eq!(fetch(&site.anonymous(), &path_of(&second)).0, 404);
    }
}

#[test]
fn an_edit_never_lists_an_unlisted_post() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    update(&ann, &json!({"web_visibility": "public"}));
    let path = path_of(&post(&ann, &json!({})));
    for visibility in ["unlisted", "public"] {
        let edited = ann.call("PUT", &path, "", &json!({"status": visibility, "visibility": visibility}));
        assert_eq!(edited["visibility"], "unlisted");
        assert_eq!(fetch(&site.anonymous(), &path).0, 404);
    }
}

#[test]
fn a_quote_without_a_visibility_has_that_of_its_post() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    for visibility in ["public", "unlisted", "private"] {
        let quoted = post(&ann, &json!({"visibility": visibility}));
        assert_eq!(post(&ann, &json!({"quoted_status_id": quoted["id"]}))["visibility"], visibility);
    }
}

#[test]
fn a_post_keeps_the_quote_policy_of_its_time() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let may_quote = |post: &Value| {
        let quote = json!({"status": "look", "quoted_status_id": post["id"]});
        bob.ask("POST", "/api/v1/statuses", &quote.to_string()).0 == 200
    };
    let mut posts = vec![ann.post("before any choice")];
    for policy in ["nobody", "public", "followers", "public"] {
        update(&ann, &json!({"source": {"quote_policy": policy}}));
        posts.push(post(&ann, &json!({})));
    }
    assert_eq!(Vec::from_iter(posts.iter().map(may_quote)), [true, false, true, false, true]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_boost_has_the_default_audience_for_every_client() {
    let site = Site::start();
    let [ann, bob] = block_in_place(|| site.users(["ann", "bob"]));
    let posts = block_in_place(|| ["one", "two", "three", "four"].map(|words| bob.post(words)));
    block_in_place(|| {
        update(&ann, &json!({"source": {"privacy": "private"}}));
        assert_eq!(boost(&ann, &posts[0], &json!({}))["visibility"], "private");
        assert_eq!(boost(&ann, &posts[1], &json!({"visibility": "public"}))["visibility"], "public");
    });

    site.gaggle_with(&["login", "ann", "--password", "--json"], b"correct horse").await.json();
    site.gaggle(&["boost", &text(&posts[2]["url"]), "--json"]).await.json();
    site.gaggle(&["boost", &text(&posts[3]["url"]), "--visibility", "unlisted", "--json"]).await.json();

    let boosts = block_in_place(|| ann.get(&format!("/api/v1/accounts/{}/statuses", ann.id)));
    let visibilities = Vec::from_iter(boosts.as_array().unwrap().iter().map(|one| text(&one["visibility"])));
    assert_eq!(visibilities, ["unlisted", "private", "public", "private"]);
}

#[test]
fn a_repeated_boost_can_only_be_narrower() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let post = ann.post("worth a boost");
    let boosters = || site.anonymous().get(&format!("{}/reblogged_by", path_of(&post))).as_array().unwrap().len();
    // His own profile then omits his boost.
    act(&bob, &format!("accounts/{}/mute", ann.id));

    let steps = [("unlisted", "unlisted"), ("public", "unlisted"), ("private", "private"), ("private", "private")];
    for (requested, stored) in steps.into_iter().chain([("public", "private")]) {
        assert_eq!(boost(&bob, &post, &json!({"visibility": requested}))["visibility"], stored);
        assert_eq!(boosters(), usize::from(stored != "private"));
    }
}

#[test]
fn a_visitor_counts_only_the_boosts_that_are_listed() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let post = ann.post("worth a boost");
    boost(&bob, &post, &json!({}));
    update(&bob, &json!({"web_visibility": "none"}));

    assert_eq!([&site.anonymous(), &ann].map(|reader| reader.get(&path_of(&post))["reblogs_count"].take()), [0, 1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_ends_the_follow_for_every_client() {
    let site = Site::start();
    let [ann, bob] = block_in_place(|| site.users(["ann", "bob"]));
    block_in_place(|| {
        act(&bob, &format!("accounts/{}/follow", ann.id));
        update(&ann, &json!({"locked": true}));
    });
    site.gaggle_with(&["login", "ann", "--password", "--json"], b"correct horse").await.json();

    site.gaggle(&["block", "bob", "--json"]).await.json();
    let secret = block_in_place(|| post(&ann, &json!({"visibility": "private"})));
    site.gaggle(&["unblock", "bob", "--json"]).await.json();

    assert_eq!(block_in_place(|| fetch(&bob, &path_of(&secret)).0), 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_edit_sends_nothing_that_stayed_on_the_site() {
    Federating::run(|all @ Federating { ann, bob, far, .. }| {
        let for_members = post(ann, &json!({"local_only": true}));
        let reply = post(bob, &json!({"in_reply_to_id": for_members["id"], "visibility": "private"}));
        for (author, status) in [(ann, &for_members), (bob, &reply), (ann, &imported(ann))] {
            assert_eq!(status["local_only"], true, "{status}");
            let edited = author.call("PUT", &path_of(status), "", &json!({"status": "fixed", "local_only": false}));
            assert_eq!(edited["local_only"], true);
        }
        assert_eq!(all.received_by(far), NOTHING);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replies_and_quotes_stay_where_their_post_does() {
    Federating::run(|all @ Federating { ann, bob, far, .. }| {
        for source in [post(ann, &json!({"members_only": true})), imported(ann)] {
            for key in ["in_reply_to_id", "quoted_status_id"] {
                for visibility in ["public", "private"] {
                    let params = json!({key: source["id"], "visibility": visibility, "local_only": false});
                    let derived = post(bob, &params);
                    assert_eq!(derived["local_only"], true, "{params}");
                    assert_eq!(share(bob, &derived).0, 422, "{params}");

                    let scheduled = send(bob, json!({"status": "a", "scheduled_at": "2090-01-01T00:00:00Z"}), &params);
                    assert_eq!(scheduled["params"]["local_only"], true, "{params}");
                }
            }
        }
        assert_eq!(all.received_by(far), NOTHING);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_its_author_shares_an_imported_post() {
    Federating::run(|all @ Federating { ann, bob, far, .. }| {
        let old = imported(ann);
        assert_eq!(share(bob, &old).0, 403);
        for visibility in ["public", "private"] {
            assert_eq!(share(ann, &post(ann, &json!({"local_only": true, "visibility": visibility}))).0, 422);
        }
        assert_eq!(all.received_by(far), NOTHING);

        for _ in 0..2 {
            let (status, shared) = share(ann, &old);
            assert_eq!(json!([status, shared["local_only"], shared["content"]]), json!([200, false, old["content"]]));
        }
        let received = all.received_by(far);
        assert_eq!(Vec::from_iter(received.iter().map(|activity| text(&activity["type"]))), ["Create"]);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_undo_of_a_boost_goes_only_to_those_who_may_have_it() {
    let all = Federating::start().await;
    let near = Peer::start(all.site.gateway()).await;
    block_in_place(|| {
        let Federating { ann, bob, far, .. } = &all;
        near.actor("eve", json!({}));
        for user in [ann, bob] {
            near.act("eve", "Follow", &uri(user));
            near.take("Accept");
        }
        let remove = |name: &str| {
            let followers = bob.get(&format!("/api/v1/accounts/{}/followers", bob.id));
            let follower = followers.as_array().unwrap().iter().find(|one| one["username"] == name).unwrap();
            act(bob, &format!("accounts/{}/remove_from_followers", text(&follower["id"])));
        };

        let post = ann.post("worth a boost");
        remove("eve");
        boost(bob, &post, &json!({"visibility": "private"}));
        far.take("Announce");
        remove("cy");
        act(bob, &format!("statuses/{}/unreblog", text(&post["id"])));

        assert_eq!(far.take("Undo")["object"]["type"], "Announce");
        assert!(!json!(all.received_by(&near)).to_string().contains("Announce"));
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_card_of_a_local_post_is_only_for_its_readers() {
    Federating::run(|Federating { site, ann, bob, .. }| {
        let visitor = site.anonymous();
        let secret = post(ann, &json!({}));
        let links = ["url", "uri"].map(|key| bob.post(&text(&secret[key])));
        // A link trends once two accounts have posted it.
        ann.post(&text(&secret["url"]));
        let card = |reader: &App, link: &Value| reader.get(&path_of(link))["card"]["description"].take();
        let trends = || visitor.get("/api/v1/trends/links").to_string();
        for link in &links {
            eventually("a card", || Some(card(&visitor, link)).filter(|text| text == "secret words"));
        }

        update(ann, &json!({"web_visibility": "none"}));
        for link in &links {
            assert_eq!([card(&visitor, link), card(bob, link)], [Value::Null, json!("secret words")]);
        }
        update(ann, &json!({"web_visibility": "unlisted"}));
        until(true, || trends().contains("secret words"));

        ann.call("DELETE", &path_of(&secret), "", &Value::Null);
        for link in &links {
            assert_eq!([card(&visitor, link), card(bob, link)], [Value::Null, Value::Null]);
        }
        until(false, || trends().contains("secret words"));
    })
    .await;
}
