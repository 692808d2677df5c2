//! Invites with several uses, and the approval of sign-ups.

use serde_json::json;

use super::admin;
use crate::site::Site;
use gaggle_client::v2::Collection;
use gaggle_engine::replica::rows::{Table, Walk};
use gaggle_node::store::Store;
use gaggle_testkit::http::browser::{Browser, PASSWORD, parameter};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

const INVITES: &str = "/api/gaggle/admin/invites";
const PENDING: &str = "/api/v2/admin/accounts?status=pending";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invite_admits_as_many_users_as_it_says_until_it_is_revoked() {
    let site = Site::with("[people]\nregistration = \"invite\"\n");
    let mut ann = admin(&site).await;
    let new = || Browser::at(&site.gateway());
    for form in [
        json!({"days": 0}),
        json!({"days": "soon"}),
        json!({"days": 366}),
        json!({"max_uses": 1_001}),
        json!({"email": "a@example.org"}),
    ] {
        assert_eq!(ann.post(INVITES, form.clone()).status, 422, "{form}");
    }
    let form = json!({"invite_code": ann.post(INVITES, json!({"max_uses": 2, "note": "choir"})).ok()["code"]});
    new()
        .post("/signup", json!({"username": "bob", "invite_code": form["invite_code"]}))
        .is(422, "Password is too short");
    let mut bob = new();
    bob.sign_up("bob", form.clone()).ok();
    let listed = ann.get(INVITES).ok()["invites"].clone();
    assert_eq!(
        (listed.as_array().unwrap().len(), &listed[0]["note"], &listed[0]["uses"]),
        (1, &json!("choir"), &json!(1))
    );
    assert_eq!([bob.get(INVITES).status, bob.post(INVITES, json!({})).status], [403, 403]);
    new().sign_up("cat", form.clone()).ok();
    new().sign_up("dan", form).is(422, "was used");
    assert_eq!(ann.get(INVITES).ok()["invites"], json!([]));

    let form = json!({"invite_code": site.gaggle(&["invite", "--uses", "5", "--json"]).await.json()["invite"]});
    new().sign_up("dan", form.clone()).ok();
    let id = text(&ann.get(INVITES).ok()["invites"][0]["id"]);
    ann.send("DELETE", &format!("{INVITES}/{id}"), &json!({})).ok();
    new().sign_up("eve", form).is(422, "expired");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_up_becomes_an_account_only_when_it_is_approved() {
    let site = Site::with("");
    let mut ann = admin(&site).await;
    let new = || Browser::at(&site.gateway());
    ann.send("PUT", "/api/gaggle/admin/approval", &json!({"required": true})).ok();
    assert_eq!(new().get("/api/v2/instance").ok()["registrations"]["approval_required"], true);
    let ended = site.gaggle(&["login", "dan"]).await;
    assert!(ended.status != Some(0) && ended.err.contains("invite"), "{ended:?}");

    let form =
        json!({"username": "bob", "password": PASSWORD, "agreement": true, "reason": "tea", "email": "b@example.org"});
    let bob = App::at(vec![site.gateway()], &text(&new().post("/api/v1/accounts", form).ok()["access_token"]));
    let mut cat = new();
    cat.sign_up("cat", json!({})).ok();
    cat.me().is(403, "awaiting approval");
    assert_eq!(bob.ask("POST", "/api/v1/statuses", r#"{"status": "early"}"#).0, 403);
    assert_eq!(
        [new().log_in("bob", PASSWORD, "").status, new().get("/api/v1/accounts/lookup?acct=bob").status],
        [400, 404]
    );
    for name in ["Bob", "ann", "admin"] {
        new().sign_up(name, json!({})).is(422, "not available");
    }
    new().sign_up("dan", json!({"reason": "x".repeat(421)})).is(422, "too long");
    new().sign_up("dan", json!({"email": "no address"})).is(422, "invalid");

    let pending = ann.get(PENDING).ok();
    let find = |name| pending.as_array().unwrap().iter().find(|one| one["username"] == name).unwrap();
    let first = find("bob");
    let second = find("cat");
    assert_eq!(
        json!([first["invite_request"], first["email"], first["approved"]]),
        json!(["tea", "b@example.org", false])
    );
    let [first, second] = [first, second].map(|one| format!("/api/v1/admin/accounts/{}", text(&one["id"])));
    assert_eq!(ann.get(&first).ok()["invite_request"], "tea");
    assert_eq!(cat.post(&format!("{second}/approve"), json!({})).status, 403);
    assert_eq!(ann.post(&format!("{first}/approve"), json!({})).ok()["approved"], true);
    assert!(first.ends_with(&text(&bob.post("hello")["account"]["id"])));
    new().log_in("bob", PASSWORD, "").ok();
    ann.post(&format!("{second}/reject"), json!({})).ok();
    assert_eq!([cat.me().status, ann.post(&format!("{second}/approve"), json!({})).status], [401, 404]);
    let logged = ann.get("/api/gaggle/admin/log").ok()[1].take();
    assert_eq!([&logged["action"], &logged["account"]], ["approve_account", "bob"]);
    let later = ann.get(&format!("/api/v2/admin/accounts?since_id={}", text(&logged["id"]))).ok();
    assert_eq!(later[0]["username"], "bob", "the decision is logged before the account exists");
    assert_eq!(ann.get(PENDING).ok(), json!([]));

    // An invite needs no approval.
    cat.sign_up("cat", json!({"invite_code": ann.post(INVITES, json!({})).ok()["code"]})).ok();
    cat.me().ok();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invites_and_reset_links_end_with_the_role_of_their_creator() {
    let site = Site::with("[people]\nregistration = \"invite\"\n");
    let mut ann = admin(&site).await;
    let new = || Browser::at(&site.gateway());
    let run = async |line: &str| site.gaggle(&Vec::from_iter(line.split(' ').chain(["--json"]))).await.json();
    let invite = |staff: &mut Browser| json!({"invite_code": staff.post(INVITES, json!({"max_uses": 9})).ok()["code"]});
    let anns = invite(&mut ann);
    let mut bob = new();
    let mut cat = new();
    bob.sign_up("bob", anns.clone()).ok();
    run("admin grant bob --moderator").await;
    let bobs = invite(&mut bob);
    run("admin grant bob").await;
    cat.sign_up("cat", bobs.clone()).ok();
    let link = bob.post(&format!("/api/gaggle/admin/accounts/{}/reset_link", text(&cat.me().ok()["id"])), json!({}));
    let login = json!({"username": "cat", "code": parameter(&link.body, "code")});

    for change in ["admin revoke bob", "admin grant bob --moderator"] {
        run(change).await;
        new().sign_up("dan", bobs.clone()).is(422, "expired");
        new().post("/login", login.clone()).is(400, "invalid_grant");
        assert_eq!(ann.get(INVITES).ok()["invites"].as_array().unwrap().len(), 1);
    }
    let bobs = invite(&mut bob);
    new().sign_up("dan", bobs.clone()).ok();
    run("suspend bob").await;
    new().sign_up("eve", bobs).is(422, "expired");
    new().sign_up("eve", anns).ok();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_credentials_login_and_sign_up_reveal_neither_names_nor_suspensions() {
    let site = Site::with("[people]\nregistration = \"invite\"\n");
    let _ann = admin(&site).await;
    let new = || Browser::at(&site.gateway());
    site.gaggle(&["suspend", "ann", "--json"]).await.json();
    let [known, unknown] = ["ann", "zoe"].map(|name| {
        let by_code = new().post("/login", json!({"username": name, "code": "abcd-efgh-ijkl-mnop"}));
        [new().log_in(name, "wrong", ""), by_code, new().sign_up(name, json!({"invite_code": "abcd-efgh-ijkl-mnop"}))]
    });
    assert_eq!(known, unknown);
    new().log_in("ann", PASSWORD, "").is(403, "suspended");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rejected_sign_up_leaves_no_password() {
    let site = Site::with("[people]\nregistration = \"invite\"\n");
    let mut ann = admin(&site).await;
    let new = || Browser::at(&site.gateway());
    let password_writes = || {
        let mut count = 0;
        let mut visit = |key: &[u8], _: &[u8]| {
            count += usize::from(key[16] == Collection::Password as u8);
            Walk::On
        };
        site.store.read(&mut |rows| rows.ascend(Table::Settings, &[], &[], &mut visit)).unwrap();
        count
    };
    new().sign_up("ann", json!({"invite_code": ann.post(INVITES, json!({})).ok()["code"]})).is(422, "taken");
    new().sign_up("bob", json!({"invite_code": "abcd-efgh-ijkl-mnop"})).is(422, "invite");
    assert_eq!(password_writes(), 1);

    ann.send("PUT", "/api/gaggle/admin/approval", &json!({"required": true})).ok();
    new().sign_up("cat", json!({})).ok();
    let id = text(&ann.get(PENDING).ok()[0]["id"]);
    ann.post(&format!("/api/v1/admin/accounts/{id}/reject"), json!({})).ok();
    assert_eq!(password_writes(), 3, "the applicant's password has a tombstone");
}
