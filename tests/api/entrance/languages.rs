//! Members who do not write English: their errors, pages, e-mails and addresses.

use serde_json::json;

use super::{confirm, start};
use gaggle_testkit::http::browser::{Browser, PASSWORD};
use gaggle_testkit::http::federation::until;
use gaggle_testkit::http::forms::send;
use gaggle_testkit::processes::app::text;

fn assert_translated(message: &str) {
    let is_english = [" the ", " is ", " must ", " your ", " you ", " this "].iter().any(|word| message.contains(word));
    assert!(!message.is_ascii() && !is_english, "{message}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_web_ui_gets_translated_errors() {
    let (site, _mail, mut ann) = start("").await;
    ann.post("/api/v1/admin/email_domain_blocks", json!({"domain": "junk.example"})).ok();
    let headers = [("accept-language", "ja-JP,en;q=0.5"), ("x-account", "nobody")];
    for form in ["username=a+b", "username=ann", "username=admin", "username=eve&email=eve@junk.example"] {
        let error = |headers| {
            let reply = send(
                &site.anonymous(),
                "POST",
                "/api/v1/accounts",
                headers,
                format!("{form}&agreement=true&password=correct+horse"),
            );
            reply.error().1.to_owned()
        };
        assert_translated(&error(&headers[..]));
        assert!(error(&headers[..1]).is_ascii());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_letter_is_in_the_language_of_its_recipient() {
    let (site, mail, mut ann) = start("").await;
    let mut ken = Browser::at(&site.gateway());
    let to = "ken@example.org";
    ann.send("PUT", "/api/gaggle/admin/approval", &json!({"required": true})).ok();
    ken.sign_up("ken", json!({"email": to, "locale": "ja"})).ok();
    let path =
        format!("/api/v1/admin/accounts/{}", text(&ann.get("/api/v2/admin/accounts?status=pending").ok()[0]["id"]));
    ann.post(&format!("{path}/approve"), json!({})).ok();
    confirm(&mut ken, &mail, to);
    assert_translated(&mail.take(to, "@ken"));
    assert_eq!(ken.send("PATCH", "/api/gaggle/languages", &json!({"locale": "ar"})).ok()["locale"], "ar");
    for kind in ["none", "silence", "suspend"] {
        ann.post(
            &format!("{path}/action"),
            json!({"type": kind, "text": "Rule 3", "warn": true, "send_email_notification": true}),
        )
        .ok();
        let letter = mail.take(to, "Rule 3");
        assert!(letter.contains('ا') && !letter.contains("moderators") && !letter.contains("reason"), "{letter}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn both_spellings_of_an_international_domain_are_one_address() {
    let (site, mail, _) = start("confirm_email = true").await;
    let new = || Browser::at(&site.gateway());
    let ascii = "bob@xn--mller-kva.example";
    let mut bob = new();
    bob.sign_up("bob", json!({"email": "bob@müller.example"})).ok();
    confirm(&mut bob, &mail, ascii);
    new().sign_up("eve", json!({"email": ascii})).is(422, "already in use");
    new().log_in(ascii, PASSWORD, "").ok();
    new().post("/forgot", json!({"account": "bob@MÜLLER.example"})).is(200, "on its way");
    mail.take(ascii, "/reset?");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_language_of_the_interface_is_the_default_for_posts_and_that_of_an_admin_is_the_sites() {
    let (site, _mail, mut ann) = start("").await;
    ann.send("PATCH", "/api/gaggle/languages", &json!({"locale": "es"})).ok();
    assert_eq!(ann.post("/api/v1/statuses", json!({"status": "hola"})).ok()["language"], "es");
    ann.send("PATCH", "/api/v1/accounts/update_credentials", &json!({"source": {"language": "ca"}})).ok();
    assert_eq!(ann.post("/api/v1/statuses", json!({"status": "bon dia"})).ok()["language"], "ca");
    for version in ["v1", "v2"] {
        until(json!(["es"]), || site.anonymous().get(&format!("/api/{version}/instance"))["languages"].take());
    }
}
