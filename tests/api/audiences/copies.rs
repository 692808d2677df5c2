//! An export and its import have the audiences and the follows that the site shows.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::site::Site;
use crate::visibility::{act, path_of, update};
use gaggle_testkit::http::forms::with_scopes;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

/// A new site with all that this one exports.
async fn copy_of(site: &Site, options: &[&str]) -> Site {
    let export = site.gaggle(&[&["export"], options].concat()).await.out;
    let copy = Site::start();
    copy.gaggle_with(&["import", "-", "--json"], export.as_bytes()).await.json();
    copy
}

/// The lines of an export that write this kind of record.
async fn lines(site: &Site, options: &[&str], setting: &str) -> Vec<Value> {
    let export = site.gaggle(&[&["export"], options].concat()).await.out;
    let lines = export.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.filter(|line| line["setting"] == setting).collect()
}

fn followers(site: &Site, user: &App) -> Vec<String> {
    let all = block_in_place(|| site.anonymous().get(&format!("/api/v1/accounts/{}/followers", user.id)));
    all.as_array().unwrap().iter().map(|account| text(&account["acct"])).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_import_keeps_every_visibility_of_a_boost() {
    let site = Site::start();
    let bob = block_in_place(|| {
        let [ann, bob] = site.users(["ann", "bob"]);
        update(&bob, &json!({"web_visibility": "public"}));
        let path = path_of(&ann.post("worth a boost"));
        bob.call("POST", &format!("{path}/reblog"), "", &json!({"visibility": "unlisted"}));
        bob
    });

    for options in [&[][..], &["--no-private-posts"]] {
        let copy = copy_of(&site, options).await;
        block_in_place(|| {
            let [member] = copy.users(["member"]);
            let posts = format!("/api/v1/accounts/{}/statuses", bob.id);
            assert_eq!(copy.anonymous().get(&posts), json!([]));
            assert_eq!(member.get(&posts)[0]["visibility"], "unlisted");
        });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_public_export_has_no_trace_of_an_undone_boost_for_followers() {
    let site = Site::start();
    block_in_place(|| {
        let [ann, bob] = site.users(["ann", "bob"]);
        let path = path_of(&ann.post("worth a boost"));
        for (action, visibility) in [("reblog", "private"), ("unreblog", "private"), ("reblog", "public")] {
            bob.call("POST", &format!("{path}/{action}"), "", &json!({"visibility": visibility}));
        }
    });

    let boosts = lines(&site, &["--no-private-posts"], "boost").await;
    assert_eq!(Vec::from_iter(boosts.iter().map(|line| line["value"].clone())), [true]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_request_of_a_silenced_account_stays_a_request_until_it_is_accepted() {
    let site = Site::start();
    let [ann, bob] = block_in_place(|| {
        let [ann, bob] = site.users(["ann", "bob"]);
        let admin = with_scopes(&ann, "read+write+admin:read+admin:write");
        admin.call("POST", "/api/gaggle/admin/offer", "", &json!({}));
        admin.call("POST", &format!("/api/v1/admin/accounts/{}/action", bob.id), "", &json!({"type": "silence"}));
        act(&bob, &format!("accounts/{}/follow", ann.id));
        admin.call("POST", &format!("/api/v1/admin/accounts/{}/unsilence", bob.id), "", &json!({}));
        [ann, bob]
    });
    assert_eq!(followers(&copy_of(&site, &[]).await, &ann), [""; 0]);

    block_in_place(|| act(&ann, &format!("follow_requests/{}/authorize", bob.id)));
    assert_eq!(followers(&copy_of(&site, &[]).await, &ann), ["bob"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_repeats_a_follow_when_it_takes_effect() {
    let site = Site::start();
    block_in_place(|| {
        let [ann, bob, cat] = site.users(["ann", "bob", "cat"]);
        update(&ann, &json!({"locked": true}));
        for user in [&bob, &cat] {
            act(user, &format!("accounts/{}/follow", ann.id));
        }
        act(&ann, &format!("follow_requests/{}/authorize", bob.id));
        update(&ann, &json!({"locked": false}));
    });

    let follows = lines(&site, &["--no-private-posts"], "join").await;
    assert_eq!(
        Value::from_iter(follows.iter().map(|line| json!([line["by"]["name"], line["pending"], line["v"]]))),
        json!([["bob", true, 6], ["cat", true, 6], ["bob", null, 1], ["cat", null, 1]])
    );
}

/// In the fixture, Bob and Cat ask to follow Ann, who accepts Bob.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_export_of_version_6_keeps_its_follow_request() {
    let site = Site::start();
    let recorded = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/formats/export-6.txt");
    site.gaggle(&["import", recorded, "--json"]).await.json();

    let follows = lines(&site, &[], "join").await;
    let last = |name: &str| follows.iter().rfind(|line| line["by"]["name"] == name).unwrap()["pending"].clone();
    assert_eq!(["bob", "cat"].map(last), [Value::Null, json!(true)]);
}
