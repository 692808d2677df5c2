//! Confirming and changing an address, logging in with it, and changing the password.

use std::time::Duration;

use serde_json::{Value, json};

use super::{ANN, confirm, start};
use crate::site::Site;
use gaggle_client::Identity;
use gaggle_client::v2::{Collection, Operation, Value as Stored};
use gaggle_testkit::http::browser::{Browser, PASSWORD, Reply};
use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

fn change(user: &mut Browser, address: &str) -> Reply {
    user.send("PUT", "/api/gaggle/email", &json!({"email": address, "current_password": PASSWORD}))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn six_sign_ups_with_one_address_make_one_account_which_posts_once_it_has_confirmed() {
    let (site, mail, mut ann) = start("confirm_email = true").await;
    let new = || Browser::at(&site.gateway());
    let form = || json!({"email": "eve@example.org"});
    new().sign_up("eve", json!({})).is(422, "required");
    let mut eve = new();
    eve.sign_up("eve", form()).ok();
    (1..6).for_each(|number| new().sign_up(&format!("eve{number}"), form()).is(422, "already in use"));
    eve.post("/api/v1/statuses", json!({"status": "early"})).is(403, "Confirm your e-mail address");
    assert_eq!(eve.me().ok()["must_confirm_email"], true);
    confirm(&mut eve, &mail, "eve@example.org");
    let post = eve.post("/api/v1/statuses", json!({"status": "hello"})).ok();
    assert!(mail.unread().is_empty());
    let shown = ann.get(&format!("/api/v1/admin/accounts/{}", text(&post["account"]["id"]))).ok();
    assert_eq!(json!([shown["email"], shown["confirmed"], shown["ip"]]), json!(["eve@example.org", true, "127.0.0.1"]));
    change(&mut eve, ANN).is(422, "already in use");

    // An app corrects a typo.
    let form = json!({"username": "bob", "password": PASSWORD, "agreement": true, "email": "bbo@example.org"});
    let bob = App::at(vec![site.gateway()], &text(&new().post("/api/v1/accounts", form).ok()["access_token"]));
    assert_eq!(bob.get("/api/v1/emails/check_confirmation"), false);
    bob.call("POST", "/api/v1/emails/confirmations", "", &json!({"email": "bob@example.org"}));
    mail.take("bob@example.org", "confirm=");

    // An unconfirmed address is reserved for a day.
    for (hours, status) in [(23, 422), (2, 200)] {
        site.advance(Duration::from_hours(hours));
        assert_eq!(new().sign_up("robert", json!({"email": "BOB@example.org"})).status, status);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn confirmation_binds_every_client_but_only_accounts_that_are_newer_than_the_setting() {
    let (site, _mail, _) = start("confirm_email = true").await;
    let operator = site.operator().await;
    let post = || Operation::post("hello".parse().unwrap());
    for (name, setting) in [("old", Stored::Off), ("new", Stored::On)] {
        let client = site.client(Identity::generate().unwrap()).await;
        operator.write_all(vec![Operation::set_own(Collection::ConfirmEmail, setting)]).await.unwrap();
        client.login(name).await.unwrap();
        operator.write_all(vec![Operation::set_own(Collection::ConfirmEmail, Stored::On)]).await.unwrap();
        let error = client.write(post()).await.err().map(|error| error.to_string());
        assert_eq!(error.is_some_and(|error| error.contains("Confirm your")), name == "new");
        operator.write(Operation::set_own(Collection::ConfirmEmail, Stored::Off)).await.unwrap();
        client.write(post()).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_confirmed_address_logs_in_and_gets_resets_until_its_successor_is_confirmed() {
    let (site, mail, mut ann) = start("").await;
    let new = || Browser::at(&site.gateway());
    let wrong = new().log_in(ANN, "a wrong password", "");
    change(&mut ann, "typo@example.org").ok();
    assert_eq!(ann.get("/api/gaggle/access").ok()["new_email"], "typo@example.org");
    new().post("/forgot", json!({"account": "ann"})).is(200, "on its way");
    mail.take(ANN, "/reset?");
    assert_eq!(new().log_in("typo@example.org", PASSWORD, ""), wrong);
    assert_eq!(new().log_in("ann@any.example", PASSWORD, ""), wrong);
    for typed in [&ANN.to_uppercase(), &format!("ann@{}", site.gateway())] {
        new().log_in(typed, PASSWORD, "").ok();
    }
    change(&mut ann, ANN).ok();
    assert_eq!(ann.get("/api/gaggle/access").ok()["new_email"], Value::Null);

    change(&mut ann, "new@example.org").ok();
    confirm(&mut ann, &mail, "new@example.org");
    mail.take(ANN, "no longer the e-mail address of @ann");
    assert_eq!(new().log_in(ANN, PASSWORD, ""), wrong);
    new().log_in("new@example.org", PASSWORD, "").ok();

    // Without the setting, accounts share an address and post at once, as in earlier releases.
    let mut kid = new();
    kid.sign_up("kid", json!({"email": "new@example.org"})).ok();
    kid.post("/api/v1/statuses", json!({"status": "hello"})).ok();
    ann.send("DELETE", "/api/gaggle/email", &json!({"current_password": PASSWORD})).ok();
    mail.take("new@example.org", "no longer the e-mail address of @ann");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_changed_password_logs_other_browsers_out_and_leaves_apps_and_machines() {
    let site = Site::start();
    wait_for_current_version(&site.anonymous());
    let [mut first, mut borrowed, mut home] = [(); 3].map(|()| Browser::at(&site.gateway()));
    first.sign_up("ann", json!({})).ok();
    borrowed.log_in("ann", PASSWORD, "").ok();
    home.log_in("ann", PASSWORD, "").ok();
    site.gaggle_with(&["login", "ann", "--password", "--json"], PASSWORD.as_bytes()).await.json();
    let app = home.post("/api/v1/apps", json!({"client_name": "Firefox", "redirect_uris": "urn:x"})).ok();
    let grant = json!({"grant_type": "password", "username": "ann", "password": PASSWORD,
        "client_id": app["client_id"], "client_secret": app["client_secret"]});
    let app = App::at(vec![site.gateway()], &text(&home.post("/oauth/token", grant).ok()["access_token"]));

    borrowed.get("/api/v1/conversations").ok();
    home.post("/api/gaggle/password", json!({"current_password": PASSWORD, "password": "battery staple"})).ok();
    assert_eq!(borrowed.get("/api/v1/conversations").status, 401);
    assert_eq!([first.is_logged_in(), home.is_logged_in()], [false, true]);
    for (password, stays) in [("battery staple", true), ("a third password", false)] {
        site.gaggle_with(&["password", "--json"], password.as_bytes()).await.json();
        // The gateway remembers a token's owner for a second, but the cluster has already revoked it.
        assert_eq!(home.post("/api/v1/statuses", json!({"status": password})).status == 200, stays, "{password}");
    }
    assert_eq!(app.get("/api/v1/conversations"), json!([]));
}
