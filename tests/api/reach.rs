//! Who reaches a member: through notifications, conversations, streams, counts and push.

use std::time::Duration;

use serde_json::{Value, json};

use crate::site::{OPEN, Site};
use gaggle_base::time::Wall;
use gaggle_client::v2::federation_model::{ActorDraft, Received, Toggle};
use gaggle_client::v2::remote::{Body, RemoteActor, RemoteProfile};
use gaggle_client::v2::tagged;
use gaggle_testkit::http::actions::{account, act, each, events, relationship, status};
use gaggle_testkit::http::forms::with_scopes;
use gaggle_testkit::http::posts::post;
use gaggle_testkit::http::push::{PushService, push_token, subscribe, wait};
use gaggle_testkit::processes::App;

const NOBODY: [&str; 0] = [];

/// Makes the site's first account its admin, and returns a token with the admin scopes.
pub(super) fn appoint(first: &App) -> App {
    let admin = with_scopes(first, "read+write+admin:read+admin:write");
    act(&admin, "/api/gaggle/admin/offer");
    admin
}

fn message(from: &App, text: &str) -> Value {
    post(from, &json!({"status": text, "visibility": "direct"}))
}

fn set_policy(user: &App, name: &str, verdict: &str) {
    user.call("PATCH", "/api/v2/notifications/policy", "", &json!({name: verdict}));
}

fn accounts(user: &App, list: &str) -> Vec<String> {
    each(&user.get(&format!("/api/v1/{list}")), "/account/acct")
}

fn conversations(user: &App) -> Vec<String> {
    each(&user.get("/api/v1/conversations"), "/accounts/0/acct")
}

/// The unread notifications in both versions of the API, and the unread conversations.
fn unread(user: &App) -> [Value; 3] {
    ["v1/notifications", "v2/notifications", "gaggle/conversations"]
        .map(|of| user.get(&format!("/api/{of}/unread_count"))["count"].take())
}

#[test]
fn a_held_message_is_no_conversation_until_it_is_accepted_and_staff_get_through() {
    let site = Site::start();
    let [ada, ann, eve, ivy, joe] = site.users(["ada", "ann", "eve", "ivy", "joe"]);
    appoint(&ada);
    let mut stream = events(&ann, &[]);
    let direct = ann.stream(&site.gateway(), "direct", &[("accept", "text/event-stream")]).unwrap();
    set_policy(&ann, "for_private_mentions", "drop");
    message(&ivy, "@ann dropped");
    set_policy(&ann, "for_private_mentions", "filter");
    message(&joe, "@ann dismissed");
    let held = message(&eve, "@ann held");
    eve.call("PUT", &status(&held, ""), "", &json!({"status": "@ann held and edited"}));
    assert_eq!(conversations(&ann), NOBODY);
    assert_eq!(unread(&ann), [0; 3]);
    assert_eq!(accounts(&ann, "notifications/requests"), ["eve", "joe"]);
    assert_eq!(conversations(&eve), ["ann"], "the sender cannot tell");

    message(&ada, "@ann from the staff");
    assert_eq!(accounts(&ann, "notifications"), ["ada"]);
    let first = direct.map(Result::unwrap).take(8).find(|line| line.starts_with("data:")).unwrap();
    for event in [&first, &stream.next().unwrap()[1]] {
        assert!(event.contains("from the staff"), "{event}");
    }
    act(&ann, &format!("/api/v1/notifications/requests/{}/accept", eve.id));
    act(&ann, &format!("/api/v1/notifications/requests/{}/dismiss", joe.id));
    assert_eq!(conversations(&ann), ["ada", "eve"]);
    assert_eq!(unread(&ann), [2; 3]);
    assert_eq!(accounts(&ann, "notifications/requests"), NOBODY);
}

#[test]
fn a_message_without_a_notification_becomes_a_request_when_its_sender_is_silenced() {
    let site = Site::start();
    let [ada, pat, eve, ivy] = site.users(["ada", "pat", "eve", "ivy"]);
    let admin = appoint(&ada);
    message(&eve, "@pat dismissed");
    act(&pat, &format!("/api/v1/notifications/{}/dismiss", each(&pat.get("/api/v1/notifications"), "/id")[0]));
    act(&pat, &status(&message(&ivy, "@pat muted"), "/mute"));
    for sender in [&eve, &ivy] {
        act(&admin, &format!("/api/v1/admin/accounts/{}/action?type=silence", sender.id));
        assert_eq!(accounts(&pat, "notifications/requests"), [&*sender.name]);
        act(&pat, &format!("/api/v1/notifications/requests/{}/accept", sender.id));
    }
    assert_eq!(conversations(&pat), ["ivy", "eve"]);
    assert_eq!(accounts(&pat, "notifications"), NOBODY);
}

#[test]
fn the_answer_to_ones_own_message_is_not_held() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    set_policy(&ann, "for_not_following", "drop");
    message(&ann, "@bob Is it still for sale?");
    message(&bob, "@ann Yes");
    bob.post("@ann And in public");
    assert_eq!(unread(&ann), [1; 3]);
}

#[test]
fn a_message_that_was_read_outlasts_an_unfollow() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    set_policy(&ann, "for_private_mentions", "drop");
    act(&ann, &account(&bob, "follow"));
    let read = message(&bob, "@ann The code is 1234");
    let id = each(&ann.get("/api/v1/conversations"), "/id").remove(0);
    act(&ann, &format!("/api/v1/conversations/{id}/read"));
    act(&ann, &account(&bob, "unfollow"));
    message(&bob, "@ann Why?");
    assert_eq!(ann.get("/api/v1/conversations")[0]["last_status"]["id"], read["id"]);
    for _ in 0..2 {
        assert_eq!(act(&ann, &format!("/api/v1/conversations/{id}/unread"))["unread"], true);
        assert_eq!(ann.get("/api/v1/conversations")[0]["last_status"]["id"], read["id"]);
    }
    let history = ann.get(&format!("/api/gaggle/conversations/{id}/statuses"));
    assert_eq!(each(&history, "/account/acct"), ["bob", "bob"], "the history also has the ignored message");
}

#[test]
fn a_silenced_account_must_ask_to_follow_and_to_write() {
    let site = Site::start();
    let [ada, ann, bob, eve] = site.users(["ada", "ann", "bob", "eve"]);
    let admin = appoint(&ada);
    let path = format!("/api/v1/admin/accounts/{}", eve.id);
    act(&eve, &account(&ada, "follow"));
    admin.call("POST", &format!("{path}/action"), "", &json!({"type": "silence"}));
    assert_eq!(act(&eve, &account(&ada, "follow"))["following"], true, "an earlier follow stays");
    for user in [&ann, &bob] {
        assert_eq!(act(&eve, &account(user, "follow"))["requested"], true);
    }
    let private = post(&ann, &json!({"status": "for followers", "visibility": "private"}));
    assert_eq!(eve.ask("GET", &status(&private, ""), "").0, 404);
    assert_eq!(each(&ann.get("/api/v1/follow_requests"), "/acct"), ["eve"]);
    assert_eq!(ann.get("/api/v1/accounts/verify_credentials")["followers_count"], 0);
    message(&eve, "@ann hello");
    assert_eq!(conversations(&ann), NOBODY);
    assert_eq!(accounts(&ann, "notifications/requests"), ["eve"]);
    act(&ann, &format!("/api/v1/follow_requests/{}/authorize", eve.id));
    assert_eq!(relationship(&eve, &ann)["following"], true);

    act(&admin, &format!("{path}/unsilence"));
    assert_eq!(conversations(&ann), ["eve"]);
    act(&eve, &account(&bob, "unfollow"));
    assert_eq!(act(&eve, &account(&bob, "follow"))["following"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_remote_account_is_as_old_as_its_server_says() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    let operator = site.operator().await;
    let followee = operator.profile(Some("ann".into())).await.unwrap().user;
    set_policy(&ann, "for_new_accounts", "filter");
    let days_ago = |days: u64| Some(Wall(operator.cluster_time().0 - days * 86_400_000_000));
    for (name, published) in [("bob", days_ago(3_000)), ("old", days_ago(31)), ("new", days_ago(29)), ("none", None)] {
        let uri = format!("https://far.example/{name}");
        let handle = format!("{name}@far.example");
        let remote = operator.as_remote(&uri);
        let follow = format!("{uri}/follow");
        let head = tagged::encode(&RemoteProfile { uri: uri.clone(), published, ..RemoteProfile::default() });
        let profile = Body { head, parts: Vec::new() };
        let actor = RemoteActor { inbox: format!("{uri}/inbox"), uri, handle, profile, ..RemoteActor::default() };
        let draft = ActorDraft { actor, display_name: None, about: None, indexable: true, web_visibility: None };
        remote.receive(Received::Actor(Box::new(draft))).await.unwrap();
        remote.receive(Received::Toggle(follow, Toggle::Follow(followee))).await.unwrap();
    }
    assert_eq!(accounts(&ann, "notifications"), ["old@far.example", "bob@far.example"]);
    assert_eq!(accounts(&ann, "notifications/requests"), ["none@far.example", "new@far.example"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_filter_hides_is_neither_pushed_nor_unread() {
    let site = Site::behind_proxy(&format!("{OPEN}[outbound]\nallow_private = true"));
    let service = PushService::start().await;
    let [ann, bob, cat] = site.users(["ann", "bob", "cat"]);
    for user in [&ann, &cat] {
        assert_eq!(subscribe(&push_token(user), &format!("http://{}/{}", service.addr, user.name), "").status, 200);
    }
    let mut filter = json!({"title": "fear", "context": ["notifications"], "filter_action": "hide", "expires_in": 600});
    filter["keywords_attributes"] = json!([{"keyword": "spider"}]);
    ann.call("POST", "/api/v2/filters", "", &filter);
    message(&bob, "@ann @cat a spider");
    wait("the push to the user without a filter", || service.count("/cat") == 1).await;
    assert_eq!(unread(&ann), [0; 3]);
    message(&bob, "@ann @cat a most harmless butterfly");
    wait("the second push", || service.count("/cat") == 2 && service.count("/ann") > 0).await;
    assert_eq!(service.count("/ann"), 1);
    message(&bob, "@ann @cat another spider");
    assert_eq!(unread(&ann), [1; 3], "the message before it is still unread");
    site.advance(Duration::from_secs(700));
    assert_eq!(unread(&ann), [3, 3, 1], "the filter has expired");
}

#[test]
fn a_mute_expires_although_nobody_writes() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    bob.post("@ann hello");
    ann.call("POST", &account(&bob, "mute"), "", &json!({"duration": 600}));
    let lengths = || ["mutes", "notifications", "timelines/public"].map(|list| accounts(&ann, list).len());
    site.advance(Duration::from_secs(400));
    assert_eq!(lengths(), [1, 0, 0]);
    site.advance(Duration::from_secs(201));
    assert_eq!(lengths(), [0, 1, 1]);
    assert_eq!(relationship(&ann, &bob)["muting"], false);
}

#[test]
fn preferences_for_reading_are_stored_one_by_one() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let [media, warnings] = ["reading:expand:media", "reading:expand:spoilers"];
    let changes = [json!({media: "hide_all"}), json!({warnings: true}), json!({media: "some"})];
    assert_eq!(
        changes.map(|change| ann.ask("PATCH", "/api/gaggle/preferences", &change.to_string()).0),
        [200, 200, 422]
    );
    let read = |user: &App| json!([media, warnings].map(|name| user.get("/api/v1/preferences")[name].take()));
    assert_eq!([read(&ann), read(&bob)], [json!(["hide_all", true]), json!(["default", false])]);
}
