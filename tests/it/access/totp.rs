//! Two-factor authentication on every way of logging in by password.

use data_encoding::BASE32_NOPAD;
use gaggle_client::{Client, ClientOptions, Identity, WriteOp, stretch_password};
use ring::hmac;
use serde_json::json;

use super::{Browser, PASSWORD, admin, parameter, start};
use gaggle_testkit::processes::app::text;

/// What an authenticator app shows so many steps of 30 seconds from now.
pub(crate) fn code_at(secret: &str, steps: i64) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &BASE32_NOPAD.decode(secret.as_bytes()).unwrap());
    let tag = hmac::sign(&key, &(jiff::Timestamp::now().as_second() / 30 + steps).to_be_bytes());
    let bytes = &tag.as_ref()[usize::from(tag.as_ref()[19] % 16)..][..4];
    format!("{:06}", u32::from_be_bytes(bytes.try_into().unwrap()) % (1 << 31) % 1_000_000)
}

/// Returns the secret and the recovery codes.
pub(super) fn turn_on(user: &mut Browser) -> (String, Vec<String>) {
    let secret = text(&user.post("/api/gaggle/totp/secret", json!({})).ok()["secret"]);
    let mut send = |password, steps| {
        let form = json!({"secret": secret, "otp_attempt": code_at(&secret, steps), "current_password": password});
        user.post("/api/gaggle/totp", form)
    };
    send("a wrong password", 0).is(422, "password is wrong");
    send(PASSWORD, 100).is(422, "code is wrong");
    let codes = send(PASSWORD, 0).ok()["recovery_codes"].as_array().unwrap().iter().map(text).collect();
    (secret, codes)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_login_by_password_gets_around_the_second_factor() {
    let single = start("").await;
    let (mut ann, mut bob, new) = (admin(&single).await, Browser::at(&single), || Browser::at(&single));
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
    (form["username"], form["password"], form["grant_type"]) = ("bob".into(), PASSWORD.into(), "password".into());
    new().post("/oauth/token", form.clone()).is(400, "mfa_required");
    new().post("/oauth/authorize", form.clone()).is(200, "name=\"otp_attempt\"");
    form["otp_attempt"] = recovery[0].to_uppercase().into();
    new().post("/oauth/token", form.clone()).is(200, "access_token");
    new().post("/oauth/authorize", form.clone()).is(200, "name=\"otp_attempt\"");
    form["otp_attempt"] = recovery[1].clone().into();
    assert_eq!(new().post("/oauth/authorize", form).status, 303);

    let ended = single.gaggle(&["login", "bob", "--password"], PASSWORD.as_bytes()).await;
    assert!(ended.status != Some(0) && ended.err.contains("--otp"), "{ended:?}");
    single.gaggle(&["login", "bob", "--password", "--otp", &recovery[2], "--json"], PASSWORD.as_bytes()).await.json();
    assert_eq!(bob.get("/api/gaggle/access").ok()["totp"], json!({"recovery_codes": 7}));

    // This is the request of a released client or gateway.
    let options = ClientOptions::from_topology(single.path("topology.toml")).unwrap();
    let client = Client::connect(options.identity(Identity::generate().unwrap())).await.unwrap();
    let proof = stretch_password("c", &"bob".parse().unwrap(), PASSWORD).unwrap();
    let error = client.write(WriteOp::add_device_by_password("bob", proof)).await.unwrap_err();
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
