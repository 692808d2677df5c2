//! Spam waves and rejected trends. The engine's tests cover which posts make a wave.

use serde_json::{Value, json};

use crate::site::{OPEN, Site};
use gaggle_testkit::http::actions::each;
use gaggle_testkit::http::browser::{self, Browser};
use gaggle_testkit::http::forms::with_scopes;
use gaggle_testkit::http::posts::{eventually, post};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

const WAVES: &str = "/api/gaggle/admin/waves";
const SPAM: &str = "claim your free tokens today before the giveaway ends";

async fn moderator(site: &Site) -> App {
    let [moe] = site.users(["moe"]);
    site.gaggle(&["admin", "grant", "moe", "--moderator", "--json"]).await.json();
    with_scopes(&moe, "read+write+admin:read+admin:write")
}

fn act(user: &App, path: &str) -> Value {
    user.call("POST", path, "", &json!({}))
}

fn count(user: &App, path: &str) -> usize {
    user.get(&format!("/api/v1/{path}")).as_array().unwrap().len()
}

fn inbox(user: &App) -> [usize; 3] {
    ["notifications?types[]=mention", "conversations", "notifications/requests"].map(|path| count(user, path))
}

fn spam(sender: &App, visibility: &str) -> Value {
    post(sender, &json!({"status": format!("@ann {SPAM} https://{}.example/", sender.name), "visibility": visibility}))
}

fn wave_of(moe: &App, accounts: u32) -> Value {
    eventually("the wave", || Some(moe.get(WAVES)[0].clone()).filter(|wave| wave["accounts"] == accounts))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wave_of_messages_is_held_unread_by_staff_until_it_is_dismissed() {
    let site = Site::with(&format!("{OPEN}[moderation]\nhold_waves = true"));
    let moe = moderator(&site).await;
    let [ann, late, senders @ ..] = site.users(["ann", "late", "s1", "s2", "s3", "s4", "s5"]);
    let sent = senders.each_ref().map(|sender| spam(sender, "direct"));
    assert_eq!(wave_of(&moe, 5)["text"], Value::Null);
    assert_eq!(inbox(&ann), [0, 0, 5]);
    spam(&late, "direct");
    late.post("@ann this one is about something else entirely");
    assert_eq!(inbox(&ann), [1, 0, 6], "a later post is held as it arrives");
    let id = text(&wave_of(&moe, 6)["id"]);
    assert_eq!([&moe, &ann].map(|user| count(user, "notifications?types[]=admin.wave")), [1, 0]);
    assert_eq!(moe.get("/api/v1/notifications?types[]=admin.wave")[0]["wave"]["id"], id);
    assert_eq!(with_scopes(&ann, "read+admin:read").ask("GET", WAVES, "").0, 403);

    ann.call("POST", "/api/v1/reports", "", &json!({"account_id": senders[1].id, "status_ids": [sent[1]["id"]]}));
    assert!(text(&wave_of(&moe, 6)["text"]).ends_with("https://s2.example/"));
    assert_eq!(act(&moe, &format!("{WAVES}/{id}/dismiss"))["state"], "dismissed");
    assert_eq!((inbox(&ann), moe.get(WAVES)), ([7, 6, 0], json!([])));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_sender_reopens_a_suspended_wave_and_one_undo_restores_all() {
    let site = Site::start();
    let moe = moderator(&site).await;
    let [ann, late, senders @ ..] = site.users(["ann", "late", "s1", "s2", "s3", "s4", "s5"]);
    senders.iter().for_each(|sender| drop(spam(sender, "public")));
    let id = text(&wave_of(&moe, 5)["id"]);
    assert_eq!(inbox(&ann), [5, 0, 0], "nothing is held by default");
    let listed = site.gaggle(&["wave", "list", "--json"]).await.json();
    assert_eq!(json!([listed["id"], listed["accounts"], listed["posts"]]), json!([id, 5, 5]));
    assert_eq!(site.gaggle(&["wave", "suspend", &id, "--json"]).await.json()["state"], "suspended");
    assert_eq!((inbox(&ann), moe.get(WAVES)), ([0; 3], json!([])));
    assert!(site.gaggle(&["wave", "dismiss", &id]).await.err.contains("undo that first"));
    assert!(site.gaggle(&["wave", "suspend", "7"]).await.err.contains("there is no wave 7"));

    spam(&late, "public");
    assert_eq!(wave_of(&moe, 6)["id"], id);
    assert_eq!(act(&moe, &format!("{WAVES}/{id}/suspend"))["state"], "suspended");
    eventually("the second suspension", || (inbox(&ann) == [0; 3]).then_some(()));
    assert_eq!(site.gaggle(&["wave", "suspend", &id, "--undo", "--json"]).await.json()["state"], "open");
    assert_eq!(inbox(&ann), [6, 0, 0]);
    assert_eq!(site.gaggle(&["wave", "dismiss", &id, "--json"]).await.json()["state"], "dismissed");
}

#[tokio::test(flavor = "multi_thread")]
async fn staff_remove_and_restore_each_kind_of_trend() {
    let site = Site::start();
    let moe = moderator(&site).await;
    let [ann] = site.users(["ann"]);
    let [liked, _] = [&ann, &moe].map(|user| user.post("#Tea https://tea.example/"));
    act(&moe, &format!("/api/v1/statuses/{}/favourite", text(&liked["id"])));
    for kind in ["tags", "links", "statuses"] {
        let list = format!("/api/v1/admin/trends/{kind}");
        let id = text(&moe.get(&list)[0]["id"]);
        for (action, shown) in [("reject", 0), ("reject", 0), ("approve", 1)] {
            assert_eq!(act(&moe, &format!("{list}/{id}/{action}"))["trendable"], shown == 1);
            assert_eq!(count(&ann, &format!("trends/{kind}")), shown, "{action} {kind}");
            assert_eq!(moe.get(&list)[0]["trendable"], shown == 1);
        }
        assert_eq!(moe.ask("POST", &format!("{list}/-/reject"), "{}").0, 404);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sender_who_is_left_out_or_has_won_an_appeal_is_spared() {
    let site = Site::with(&format!("{OPEN}[moderation]\nhold_waves = true"));
    let moe = moderator(&site).await;
    let [ann, late, senders @ ..] = site.users(["ann", "late", "s1", "s2", "s3", "s4"]);
    let mut eve = Browser::at(&site.gateway());
    eve.sign_up("eve", json!({})).ok();
    browser::post(&mut eve, json!({"status": format!("@ann {SPAM} https://eve.example/")}));
    senders.iter().for_each(|sender| drop(spam(sender, "public")));
    let id = text(&wave_of(&moe, 5)["id"]);
    moe.call("PUT", &format!("{WAVES}/{id}/left_out/{}", senders[3].id), "", &json!({}));
    let listed = moe.get(&format!("{WAVES}/{id}/senders"));
    assert_eq!(each(&listed, "/acct"), ["s4", "s3", "s2", "s1", "eve"]);
    assert!(listed[0]["left_out"] == true && text(&listed[0]["text"]).ends_with("https://s4.example/"));
    assert_eq!(inbox(&ann), [1, 0, 4]);

    site.gaggle(&["wave", "suspend", &id, "--json"]).await.json();
    let strike = text(&eve.get("/api/gaggle/standing").ok()["strikes"][0]["id"]);
    eve.post(&format!("/api/gaggle/strikes/{strike}/appeal"), json!({"text": "I only asked"})).ok();
    act(&moe, &format!("/api/gaggle/admin/appeals/{strike}/approve"));
    spam(&late, "public");
    wave_of(&moe, 5);
    site.gaggle(&["wave", "suspend", &id, "--json"]).await.json();
    assert_eq!(each(&moe.get("/api/v2/admin/accounts?status=suspended"), "/username"), ["s3", "s2", "s1", "late"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wave_stays_open_while_it_holds_the_posts_of_a_spared_sender() {
    let site = Site::with(&format!("{OPEN}[moderation]\nhold_waves = true"));
    let moe = moderator(&site).await;
    let [ann, senders @ ..] = site.users(["ann", "s1", "s2", "s3", "s4", "s5"]);
    senders.iter().for_each(|sender| drop(spam(sender, "public")));
    let id = text(&wave_of(&moe, 5)["id"]);
    act(&moe, &format!("/api/v1/accounts/{}/follow", senders[0].id));

    assert_eq!(site.gaggle(&["wave", "suspend", &id, "--json"]).await.json()["state"], "open");
    assert_eq!(inbox(&ann), [0, 0, 1]);
    moe.call("PUT", &format!("{WAVES}/{id}/left_out/{}", senders[0].id), "", &json!({}));
    assert_eq!((inbox(&ann), moe.get(WAVES)), ([1, 0, 0], json!([])));
}

#[test]
fn a_dismissed_request_stays_away_when_a_later_one_is_accepted() {
    let site = Site::start();
    let [ann, eve] = site.users(["ann", "eve"]);
    ann.call("PATCH", "/api/v2/notifications/policy", "", &json!({"for_not_following": "filter"}));
    let [_, apology] = [("@ann you fool", "dismiss"), ("@ann sorry", "accept")].map(|(words, decision)| {
        let sent = eve.post(words);
        let request = text(&ann.get("/api/v1/notifications/requests")[0]["id"]);
        act(&ann, &format!("/api/v1/notifications/requests/{request}/{decision}"));
        text(&sent["id"])
    });
    assert_eq!(each(&ann.get("/api/v1/notifications"), "/status/id"), [apology]);
}
