//! A user's own blocks of servers. The engine's tests cover what they hide.

use serde_json::{Value, json};

use crate::site::Site;
use gaggle_base::id::UserId;
use gaggle_client::v2::Client;
use gaggle_client::v2::federation_model::{ActorDraft, Received, Toggle};
use gaggle_client::v2::remote::RemoteActor;
use gaggle_testkit::http::actions::{account, each};
use gaggle_testkit::http::archives::{check_counts, download, import};
use gaggle_testkit::http::forms::send;
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::processes::app::text;

const BLOCKS: &str = "/api/v1/domain_blocks";

/// Stores the remote account `uNUMBER`, which follows a local one.
pub(crate) async fn add_follower(operator: &Client, domain: &str, number: u32, followee: UserId) {
    let uri = format!("https://{domain}/{number}");
    let handle = format!("u{number}@{domain}");
    let remote = operator.as_remote(&uri);
    let follow = format!("{uri}/follow");
    let actor = RemoteActor { inbox: format!("{uri}/inbox"), uri, handle, ..RemoteActor::default() };
    let draft = ActorDraft { actor, display_name: None, about: None, indexable: true, web_visibility: None };
    remote.receive(Received::Actor(Box::new(draft))).await.unwrap();
    remote.receive(Received::Toggle(follow, Toggle::Follow(followee))).await.unwrap();
}

#[test]
fn blocks_are_normalised_listed_in_pages_and_private() {
    let site = Site::start();
    let [ann, bob] = site.users(["ann", "bob"]);
    let change = |method, domain: &str| ann.ask(method, BLOCKS, &json!({"domain": domain}).to_string()).0;
    for domain in ["a.example", "A.example", " Bücher.example ", "c.example."] {
        assert_eq!(change("POST", domain), 200, "{domain}");
    }
    for domain in ["", "two words", "a.example/path"] {
        assert_eq!(change("POST", domain), 422, "{domain}");
    }
    let first = format!("{BLOCKS}?limit=2");
    assert_eq!(ann.get(&first), json!(["c.example", "xn--bcher-kva.example"]));
    assert_eq!(ann.get(&send(&ann, "GET", &first, &[], "").link("next").unwrap()), json!(["a.example"]));
    assert_eq!(bob.get(BLOCKS), json!([]));
    assert_eq!([change("DELETE", "bücher.example"), change("DELETE", "never.example")], [200, 200]);
    assert_eq!(ann.get(BLOCKS), json!(["c.example", "a.example"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_removes_every_follower_at_that_server() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    let operator = site.operator().await;
    let followee = operator.profile(Some("ann".into())).await.unwrap().user;
    // More than one page of followers.
    for (number, domain) in (0..120).map(|number| (number, "spam.example")).chain([(0, "notspam.example")]) {
        add_follower(&operator, domain, number, followee).await;
    }
    let id = |acct: &str| text(&ann.get(&format!("/api/v1/accounts/lookup?acct={acct}"))["id"]);
    let spammer = id("u0@spam.example");
    ann.call("POST", &format!("/api/v1/accounts/{spammer}/follow"), "", &Value::Null);

    let preview = ann.get(&format!("{BLOCKS}/preview?domain=Spam.example"));
    assert_eq!(preview, json!({"following_count": 1, "followers_count": 120}));
    ann.call("POST", BLOCKS, "", &json!({"domain": "spam.example"}));
    let followers = ann.get(&format!("/api/v1/accounts/{}/followers", id("ann")));
    assert_eq!(Vec::from_iter(followers.as_array().unwrap().iter().map(|one| &one["acct"])), ["u0@notspam.example"]);
    let relation = &ann.get(&format!("/api/v1/accounts/relationships?id[]={spammer}"))[0];
    assert_eq!(["following", "requested", "followed_by"].map(|field| &relation[field]), [false; 3]);
    assert_eq!(relation["domain_blocking"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_imported_list_blocks_its_domains_and_a_job_ends_their_follows() {
    let site = Site::start();
    let [ann] = site.users(["ann"]);
    let operator = site.operator().await;
    let followee = operator.profile(Some("ann".into())).await.unwrap().user;
    for domain in ["spam.example", "loud.example"] {
        add_follower(&operator, domain, 0, followee).await;
    }
    let file = b"Spam.example\r\nnot a domain\r\nloud.example,silence\r\nspam.example\r\n";
    check_counts(&import(&ann, "name=blocked_domains.csv", file), [1, 1, 2]);
    assert_eq!(ann.get(BLOCKS), json!(["spam.example"]));
    let followers = || each(&ann.get(&account(&ann, "followers")), "/acct");
    eventually("the job", || (followers() == ["u0@loud.example"]).then_some(()));
    assert_eq!(download(&ann, "blocked_domains.csv"), b"spam.example\n");
    ann.call("DELETE", BLOCKS, "", &json!({"domain": "spam.example"}));
    assert_eq!(followers(), ["u0@loud.example"], "the follow has ended, and was not just hidden");
}
