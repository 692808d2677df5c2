//! Two-factor authentication on every way of logging in by password.

use gaggle_client::v2::Operation;
use gaggle_client::{Client, Identity, stretch_password};
use serde_json::json;

use super::admin;
use crate::site::Site;
use gaggle_testkit::http::browser::{Browser, PASSWORD, code_at, parameter, turn_on};
use gaggle_testkit::processes::app::text;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_login_by_password_gets_around_the_second_factor() {
    let site = Site::with("");
    let mut ann = admin(&site).await;
    let mut bob = Browser::at(&site.gateway());
    let new = || Browser::at(&site.gateway());
    bob.sign_up("bob", json!({})).ok();
    let (secret, recovery) = turn_on(&mut bob);

    new().log_in("bob", "a wrong password", "").is(400, "invalid_grant");
    new().log_in("bob", PASSWORD, "").is(400, "mfa_required");
    new().log_in("bob", PASSWORD, &code_at(&secret, 100)).is(400, "mfa_required");
    let code = code_at(&secret, 1);
    new().log_in("bob", "a wrong password", &code).is(400, "invalid_grant");
    new().log_in("bob", PASSWORD, &code).ok();
    new().log_in("bob", PASSWORD, &code).is(400, "mfa_required");

    let app = new().post("/api/v1/apps", json!({"client_name": "it", "redirect_uris": "urn:x"})).ok();
    let mut form =
        json!({"client_id": app["client_id"], "client_secret": app["client_secret"], "redirect_uri": "urn:x"});
    form["username"] = "bob".into();
    form["password"] = PASSWORD.into();
    form["grant_type"] = "password".into();
    new().post("/oauth/token", form.clone()).is(400, "mfa_required");
    new().post("/oauth/authorize", form.clone()).is(200, "name=\"otp_attempt\"");
    form["otp_attempt"] = recovery[0].to_uppercase().into();
    new().post("/oauth/token", form.clone()).is(200, "access_token");
    new().post("/oauth/authorize", form.clone()).is(200, "name=\"otp_attempt\"");
    form["otp_attempt"] = recovery[1].clone().into();
    assert_eq!(new().post("/oauth/authorize", form).status, 303);

    let ended = site.gaggle_with(&["login", "bob", "--password"], PASSWORD.as_bytes()).await;
    assert!(ended.status != Some(0) && ended.err.contains("--otp"), "{ended:?}");
    site.gaggle_with(&["login", "bob", "--password", "--otp", &recovery[2], "--json"], PASSWORD.as_bytes())
        .await
        .json();
    assert_eq!(bob.get("/api/gaggle/access").ok()["totp"], json!({"recovery_codes": 7}));

    // This is the request of a released client or gateway.
    let options = site.options();
    let client = Client::connect(options.identity(Identity::generate().unwrap())).await.unwrap();
    let proof = stretch_password("lenss", &"bob".parse().unwrap(), PASSWORD).unwrap();
    let error = client.write(Operation::add_device_by_password("bob", proof)).await.unwrap_err();
    assert!(error.to_string().contains("two-factor"), "{error}");

    assert!((0..40).any(|_| new().log_in("bob", PASSWORD, &code_at(&secret, 100)).status == 429));
    new().log_in("bob", PASSWORD, &recovery[3]).is(429, "too many two-factor codes");

    // A reset link from an admin is the way back for a user who has lost everything.
    let [of_ann, of_bob] = [&mut ann, &mut bob].map(|user| text(&user.me().ok()["id"]));
    let [for_ann, for_bob] = [&of_ann, &of_bob].map(|id| format!("/api/gaggle/admin/accounts/{id}/reset_link"));
    assert_eq!([bob.post(&for_ann, json!({})).status, ann.post(&for_ann, json!({})).status], [403, 403]);
    ann.post(&format!("/api/v1/admin/accounts/{of_bob}/action"), json!({"type": "suspend"})).ok();
    let form = json!({"username": "bob", "code": parameter(&text(&ann.post(&for_bob, json!({})).ok()["url"]), "code")});
    ann.post(&format!("/api/v1/admin/accounts/{of_bob}/unsuspend"), json!({})).ok();
    assert!(!bob.is_logged_in());
    bob.post("/login", form.clone()).ok();
    new().post("/login", form).is(400, "invalid_grant");
    bob.post("/api/gaggle/password", json!({"password": "battery staple"})).ok();
    new().log_in("bob", "battery staple", "").ok();

    turn_on(&mut ann);
    ann.send("DELETE", "/api/gaggle/totp", &json!({})).is(422, "password is wrong");
    ann.send("DELETE", "/api/gaggle/totp", &json!({"current_password": PASSWORD})).ok();
    new().log_in("ann", PASSWORD, "").ok();
}
