//! Pages are full and counts are exact, however many other items lie in front of the wanted ones.

use serde_json::{Value as Json, json};

use crate::site::{OPEN, Site};
use gaggle_client::token_key;
use gaggle_client::v2::{Client, Collection, NewPost, Operation, PostId, Timeline, Value};
use gaggle_testkit::http::forms::send;
use gaggle_testkit::http::uploads::upload;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

const LINK: &str = "https://lake.example/geese";

/// The client library, acting for the user of an app.
async fn client_of(site: &Site, user: &App) -> Client {
    site.operator().await.on_behalf_of(token_key(&user.token))
}

fn plain(words: &str) -> NewPost {
    NewPost::new(words.parse().unwrap())
}

async fn repeat(client: &Client, post: NewPost, times: usize) {
    client.write_in_batches(vec![Operation::Post(post); times]).await.unwrap();
}

async fn own_posts(client: &Client, name: &str, limit: u32) -> Vec<PostId> {
    let page = client.timeline().posts(Timeline::By(name.to_owned())).limit(limit).await.unwrap();
    page.posts.iter().map(|post| post.post_id()).collect()
}

fn ids(list: &Json) -> Vec<&Json> {
    list.as_array().unwrap().iter().map(|item| &item["id"]).collect()
}

fn path_of(user: &App) -> String {
    format!("/api/v1/accounts/{}", user.id)
}

#[tokio::test]
async fn a_page_is_full_although_its_posts_are_far_apart() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let picture = |user: &App| {
        let media = upload(user, &samples::photo());
        let new = json!({"status": format!("#birds #geese {LINK}"), "media_ids": [media["id"]]});
        user.call("POST", "/api/v1/statuses", "", &new)
    };
    bob.post(LINK);
    let older = picture(&ann);
    repeat(&client_of(&site, &ann).await, plain("#birds"), 1_600).await;
    let newer = picture(&ann);

    let account = path_of(&ann);
    let lists = [
        format!("{account}/statuses?only_media=true"),
        format!("{account}/statuses?tagged=geese"),
        "/api/v1/timelines/public?only_media=true".to_owned(),
        "/api/v1/timelines/tag/birds?all[]=geese".to_owned(),
        format!("/api/v1/timelines/link?url={LINK}"),
    ];
    let is_short = |list: &&String| ids(&bob.get(&format!("{list}&limit=2"))) != [&newer["id"], &older["id"]];
    assert_eq!(Vec::from_iter(lists.iter().filter(is_short)), [""; 0]);
}

#[tokio::test]
async fn a_feed_has_the_posts_behind_many_replies() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    ann.post("The geese are back");
    bob.post("hello");
    let client = client_of(&site, &ann).await;
    let reply_to = own_posts(&client, "bob", 1).await.pop();
    repeat(&client, NewPost { reply_to, ..plain("indeed") }, 120).await;

    let (_, feed) = site.anonymous().send(&site.gateway(), "GET", "/@ann.rss", "", "").unwrap();
    assert_eq!((feed.matches("<item>").count(), feed.contains("The geese are back")), (1, true), "{feed}");
}

#[tokio::test]
async fn a_featured_hashtag_counts_all_posts_that_the_reader_may_see() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let client = client_of(&site, &ann).await;
    repeat(&client, plain("#geese"), 3).await;
    repeat(&client, NewPost { members_only: Some(true), ..plain("#Geese") }, 2).await;
    repeat(&client, plain("#ducks"), 520).await;
    for name in ["geese", "ducks"] {
        ann.call("POST", "/api/v1/featured_tags", "", &json!({"name": name}));
    }

    for (reader, geese) in [(&bob, "5"), (&site.anonymous(), "3")] {
        let tags = reader.get(&format!("{}/featured_tags", path_of(&ann)));
        let tags = tags.as_array().unwrap();
        assert_eq!(Vec::from_iter(tags.iter().map(|tag| text(&tag["statuses_count"]))), ["520", geese]);
        assert!(tags.iter().all(|tag| tag["last_status_at"].is_string()));
    }
}

#[tokio::test]
async fn mentions_are_counted_and_listed_behind_many_likes() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let mentions = ["one", "two", "three"].map(|word| bob.post(&format!("{word} for @ann")));
    let client = client_of(&site, &ann).await;
    repeat(&client, plain("hello"), 1_000).await;
    let like = |post| Operation::set_post(Collection::Like, post, Value::On);
    let likes = own_posts(&client, "ann", 1_000).await.into_iter().map(like).collect();
    client_of(&site, &bob).await.write_in_batches(likes).await.unwrap();

    for version in ["v1", "v2"] {
        let unread = ann.get(&format!("/api/{version}/notifications/unread_count?types[]=mention"));
        assert_eq!(unread["count"], 3, "{version}");
    }
    let statuses = |query: &str| {
        let page = send(&ann, "GET", &format!("/api/v1/notifications?limit=2&{query}"), &[], "").json;
        Vec::from_iter(page.as_array().unwrap().iter().map(|one| text(&one["status"]["id"])))
    };
    let [first, second, third] = mentions.map(|post| text(&post["id"]));
    assert_eq!(statuses("exclude_types[]=favourite"), [third, second.clone()]);
    assert_eq!(statuses("min_id=1"), [second, first]);
}

#[tokio::test]
async fn a_large_group_of_likes_takes_one_place_on_a_page() {
    const FANS: usize = 30;
    let site = Site::with(&format!("{OPEN}[web]\nurl = 'https://geese.example'\nbehind_proxy = true\n"));
    let [ann, bob] = site.users(["ann", "bob"]);
    bob.post("hello @ann");
    ann.post("The geese are back");
    let operator = site.operator().await;
    let post = own_posts(&operator, "ann", 1).await.remove(0);
    for number in 0..FANS {
        let fan = operator.on_behalf_of(token_key(&format!("fan {number}")));
        fan.write(Operation::register(format!("fan{number}").parse().unwrap())).await.unwrap();
        fan.write(Operation::set_post(Collection::Like, post.clone(), Value::On)).await.unwrap();
    }
    let muted = ann.get("/api/v1/accounts/lookup?acct=fan12");
    ann.call("POST", &format!("/api/v1/accounts/{}/mute", text(&muted["id"])), "", &json!({}));

    let types = "types[]=favourite&types[]=mention";
    let sizes = |page: &Json| {
        let groups = page["notification_groups"].as_array().unwrap().iter();
        Vec::from_iter(groups.map(|group| group["notifications_count"].as_u64().unwrap()))
    };
    let [down, up] =
        ["limit=2", "limit=2&min_id=1"].map(|query| ann.get(&format!("/api/v2/notifications?{types}&{query}")));
    assert_eq!(sizes(&down), [FANS as u64 - 1, 1]);
    assert_eq!(down, up);
    let first = send(&ann, "GET", &format!("/api/v2/notifications?{types}&limit=1"), &[], "");
    assert_eq!(sizes(&ann.get(&first.link("next").unwrap())), [1], "the next page starts below the whole group");
    assert_eq!(ann.get(&format!("/api/v2/notifications/unread_count?{types}"))["count"], 2);

    ann.call("POST", "/api/v1/notifications/clear", "", &json!({}));
    client_of(&site, &bob).await.write(Operation::set_post(Collection::Like, post, Value::On)).await.unwrap();
    assert_eq!(sizes(&ann.get("/api/v2/notifications")), [1], "cleared members do not count");
}

#[tokio::test]
async fn a_visitors_counts_reveal_no_post_for_members() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    let post = ann.post("The geese are back");
    let client = client_of(&site, &ann).await;
    let reply_to = own_posts(&client, "ann", 1).await.pop();
    repeat(&client, NewPost { reply_to, members_only: Some(true), ..plain("more") }, 2_020).await;

    for (reader, hidden) in [(&site.anonymous(), 0), (&ann, 2_020)] {
        assert_eq!(reader.get(&path_of(&ann))["statuses_count"], 1 + hidden);
        assert_eq!(reader.get(&format!("/api/v1/statuses/{}", text(&post["id"])))["replies_count"], hidden);
    }
}
