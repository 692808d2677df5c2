//! What the users of Mastodon's apps rely on, beyond the parameters of each route.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::start;
use gaggle_client::v2::Operation;
use gaggle_testkit::http::forms::{act, send, with_scopes};
use gaggle_testkit::processes::App;

#[tokio::test(flavor = "multi_thread")]
async fn a_block_ends_a_follow_for_good() {
    let (site, _) = block_in_place(start);
    let [ann, dot, eve] = block_in_place(|| site.users(["ann", "dot", "eve"]));
    let change = |user: &App, verb: &str, other: &App| act(user, &format!("accounts/{}/{verb}", other.id), "");
    let reads = |user: &App| {
        let post = act(&ann, "statuses", "status=hush&visibility=private");
        user.ask("GET", &format!("/api/v1/statuses/{post}"), "").0 == 200
    };
    block_in_place(|| {
        for user in [&dot, &eve] {
            change(user, "follow", &ann);
            change(&ann, "unblock", user);
            assert!(reads(user), "lifting no block changes nothing");
        }
        change(&ann, "block", &dot);
    });
    // The library's block only suspends a follow, as all did in earlier releases.
    let key = gaggle_web::token::Token::parse(&ann.token).unwrap().key();
    site.operator().await.on_behalf_of(key).write_all(Operation::block("eve").into()).await.unwrap();
    block_in_place(|| {
        for user in [&dot, &eve] {
            change(&ann, "unblock", user);
            assert!(!reads(user));
        }
    });
}

#[test]
fn a_blocked_follower_of_a_locked_account_must_ask_again() {
    let (site, _) = start();
    let [ann, dot, _] = site.users(["ann", "dot", "eve"]);
    ann.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"locked": true}));
    let follow = || dot.call("POST", &format!("/api/v1/accounts/{}/follow", ann.id), "", &json!({}));
    let reads = || {
        let post = act(&ann, "statuses", "status=hush&visibility=private");
        dot.ask("GET", &format!("/api/v1/statuses/{post}"), "").0 == 200
    };
    follow();
    act(&ann, &format!("follow_requests/{}/authorize", dot.id), "");
    assert!(reads());
    for verb in ["block", "unblock"] {
        act(&ann, &format!("accounts/{}/{verb}", dot.id), "");
    }
    assert!(!reads());
    assert_eq!(follow()["requested"], true);
    assert!(!reads(), "her earlier approval has ended too");
}

#[test]
fn an_authors_own_thread_comes_first() {
    let (site, _) = start();
    let [ann, dot, _] = site.users(["ann", "dot", "eve"]);
    let reply = |user, parent: &str| act(user, "statuses", &format!("status=so&in_reply_to_id={parent}"));
    let root = act(&ann, "statuses", "status=first");
    let comment = reply(&dot, &root);
    let answer = reply(&ann, &comment);
    let second = reply(&ann, &root);
    let aside = reply(&dot, &second);
    let third = reply(&ann, &second);
    let context = dot.get(&format!("/api/v1/statuses/{root}/context"));
    let ids = Value::from_iter(context["descendants"].as_array().unwrap().iter().map(|status| status["id"].clone()));
    assert_eq!(ids, json!([second, third, comment, answer, aside]));
}

#[test]
fn a_thread_longer_than_any_page_has_each_post_once() {
    let (site, _) = start();
    let [ann, dot, _] = site.users(["ann", "dot", "eve"]);
    let reply = |user, parent: &str| act(user, "statuses", &format!("status=so&in_reply_to_id={parent}"));
    let mut own = vec![act(&ann, "statuses", "status=first")];
    let mut comments = Vec::new();
    for last in 0..60 {
        comments.push(reply(&dot, &own[last]));
        own.push(reply(&ann, &own[last]));
    }
    // An app continues a thread by opening the last post that it has.
    for opened in [0, 25, 60] {
        let context = dot.get(&format!("/api/v1/statuses/{}/context", own[opened]));
        let ids = |part: &str| Value::from_iter(context[part].as_array().unwrap().iter().map(|one| one["id"].clone()));
        assert_eq!(ids("ancestors"), json!(own[..opened]));
        assert_eq!(ids("descendants"), json!([&own[opened + 1..], &comments[opened..]].concat()));
    }
}

#[test]
fn a_post_for_an_unexpected_account_is_rejected() {
    let (site, _) = start();
    let [ann, dot, eve] = site.users(["ann", "dot", "eve"]);
    let post =
        |form: String| send(&ann, "POST", "/api/v1/statuses", &[], format!("{form}&allowed_mentions[]={}", dot.id));
    let parent = act(&dot, "statuses", "status=@ann+@eve&visibility=direct");
    for form in
        ["status=@dot+ask+@Eve&visibility=direct".to_owned(), format!("status=@dot+yes&in_reply_to_id={parent}")]
    {
        let reply = post(form);
        let unexpected = &reply.json["unexpected_accounts"];
        assert_eq!(json!([reply.status, unexpected[0]["id"], unexpected[1]]), json!([422, eve.id, null]));
    }
    assert_eq!(eve.get("/api/v1/notifications").as_array().unwrap().len(), 1);
    assert_eq!(post("status=@dot+@nobody&visibility=direct".to_owned()).status, 200);
    assert_eq!(ann.ask("POST", "/api/v1/statuses", r#"{"status":"@dot","allowed_mentions":[]}"#).0, 422);
}

#[test]
fn only_its_author_sees_the_app_of_a_post() {
    let (site, _) = start();
    let [ann, dot, _] = site.users(["ann", "dot", "eve"]);
    let path = format!("/api/v1/statuses/{}", act(&with_scopes(&ann, "write"), "statuses", "status=hi"));
    assert_eq!(
        json!([ann.get(&path)["application"], dot.get(&path)["application"]]),
        json!([{"name": "it", "website": null}, null])
    );
}
