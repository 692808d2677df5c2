//! An admin's everyday work with accounts and emoji, and several accounts in one browser.

use serde_json::{Value, json};

use super::team::Team;
use crate::organisation::visitor::Visitor;
use gaggle_testkit::http::actions::each;
use gaggle_testkit::http::browser::{PASSWORD, parameter};
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::processes::app::text;

const ACCOUNTS: &str = "/api/gaggle/admin/accounts";
const INVITES: &str = "/api/gaggle/admin/invites";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_admin_creates_an_account_whose_link_works_once() {
    let mut team = Team::start().await;
    let created = team.ann.post(ACCOUNTS, json!({"username": "maria", "email": "maria@example.org"})).ok();
    team.mail.take("maria@example.org", "maria");
    let login = json!({"username": "maria", "code": parameter(&text(&created["url"]), "code")});
    let mut maria = team.browser();
    maria.post("/login", login.clone()).ok();
    assert_ne!(team.browser().post("/login", login).status, 200);
    let access = maria.get("/api/gaggle/access").ok();
    assert_eq!((&access["email"]["confirmed"], access["devices"].as_array().unwrap().len()), (&json!(true), 1));

    for wrong in [json!({"username": "Maria"}), json!({"username": "a b"}), json!({"username": "bo", "email": "bo"})] {
        assert_eq!(team.ann.post(ACCOUNTS, wrong.clone()).status, 422, "{wrong}");
    }
    assert_eq!(team.moderator("mo").0.post(ACCOUNTS, json!({"username": "bo"})).status, 403);
    assert_eq!(team.logged("create_account").len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_list_of_addresses_is_invited_whole_or_not_at_all() {
    let mut team = Team::start().await;
    team.ann.post(INVITES, json!({"email": "a@example.org\nb.example.org"})).is(422, "b.example.org");
    assert_eq!(team.logged("queue_invite").len(), 0);
    let queued = team.ann.post(INVITES, json!({"email": "a@example.org\nb@example.org\nA@example.org"})).ok();
    assert_eq!(queued, json!({"queued": 2}));
    std::fs::write(team.single.path("staff.csv"), "Name;Address\r\nC;c@example.org\r\n").unwrap();
    team.single.gaggle(&["invite", "--email-from", "staff.csv", "--json"], b"").await.json();
    for name in ["aa", "bb", "cc"] {
        let code = parameter(&team.mail.take(&format!("{}@example.org", &name[1..]), "invite="), "invite");
        team.browser().sign_up(name, json!({"invite_code": code})).ok();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn logins_are_disabled_in_bulk_until_that_is_undone() {
    let mut team = Team::start().await;
    let (mut members, ids): (Vec<_>, Vec<_>) =
        ["bob", "cat", "dan"].map(|name| team.member(name, json!({}))).into_iter().unzip();
    let mut wait_for = |expected: [u16; 3]| {
        eventually("the logins", || members.iter_mut().map(|one| one.me().status).eq(expected).then_some(()));
    };
    let action =
        team.ann.post("/api/gaggle/admin/bulk_actions", json!({"type": "disable", "account_ids": ids[..2]})).ok();
    wait_for([403, 403, 200]);
    team.ann.post(&format!("/api/gaggle/admin/bulk_actions/{}/undo", text(&action["id"])), json!({})).ok();
    wait_for([200; 3]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn emoji_have_categories() {
    let mut team = Team::start().await;
    for name in ["duck.png", "wild-goose.png"] {
        image::RgbImage::new(8, 8).save(team.single.path(name)).unwrap();
    }
    let import = ["emoji", "import", "--category", "Birds", "duck.png", "wild-goose.png", "--json"];
    assert_eq!(team.single.gaggle(&import, b"").await.status, Some(0));
    let mut sort = |body: Value| team.ann.send("PUT", "/api/gaggle/admin/emoji_categories", &body).status;
    assert_ne!(sort(json!({"shortcodes": ["swan"], "category": "Birds"})), 200);
    assert_eq!(sort(json!({"shortcodes": ["duck"], "category": "x".repeat(41)})), 422);
    assert_eq!(sort(json!({"shortcodes": ["duck"]})), 200);
    let all = team.ann.get("/api/v1/custom_emojis").ok();
    assert_eq!(each(&all, "/shortcode"), ["duck", "wild_goose"]);
    assert_eq!([&all[0]["category"], &all[1]["category"]], [&Value::Null, &json!("Birds")]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_browser_acts_only_for_the_account_in_use() {
    let mut team = Team::start().await;
    let [bob, cat, dan] = ["bob", "cat", "dan"].map(|name| team.member(name, json!({})).1);
    let mut browser = Visitor::at(&team.single.gateway());
    for name in ["bob", "cat"] {
        browser.call("POST", "/login/switch", &json!({})).ok();
        assert_eq!(browser.me().status, 401);
        browser.call("POST", "/login", &json!({"username": name, "password": PASSWORD})).ok();
    }
    let accounts = |browser: &mut Visitor| each(&browser.get("/login/accounts").ok(), "/acct");
    assert_eq!(accounts(&mut browser), ["cat", "bob"]);
    assert_eq!(browser.call("POST", "/login/switch", &json!({"account": dan})).status, 422);
    browser.call("POST", "/login/switch", &json!({"account": bob})).ok();
    assert_eq!(browser.me().ok()["acct"], "bob");

    // An app's page that was shown for another account grants nothing.
    let app = json!({"client_name": "app", "redirect_uris": "app://back", "scopes": "read"});
    let app = text(&browser.call("POST", "/api/v1/apps", &app).ok()["client_id"]);
    let mut allow = |name: &str| {
        let form = format!("response_type=code&client_id={app}&redirect_uri=app://back&shown_as={name}");
        browser.submit("/oauth/authorize", &form);
        browser.location.contains("code=")
    };
    assert_eq!(["cat", "bob"].map(&mut allow), [false, true]);

    // No second session of an account outlasts its logout.
    browser.call("POST", "/login/switch", &json!({})).ok();
    browser.call("POST", "/login", &json!({"username": "bob", "password": PASSWORD})).ok();
    browser.call("POST", "/logout", &json!({})).ok();
    assert_eq!((browser.me().status, accounts(&mut browser)), (401, vec!["cat".to_owned()]));
    assert_eq!(browser.call("POST", "/login/switch", &json!({"account": bob})).status, 422);
    browser.call("POST", "/login/switch", &json!({"account": cat})).ok();
    assert_eq!(browser.me().ok()["acct"], "cat");
}
