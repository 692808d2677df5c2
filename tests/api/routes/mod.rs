//! The API against its specifications: Mastodon's documentation of every route, paging, and the OAuth RFCs.
//!
//! Each test has one host behind a declared proxy, so that its base URL is HTTPS.

mod abuse;
mod admin;
mod cache;
mod decoding;
mod documented;
mod everyday;
mod expectations;
mod forms;
mod jobs;
mod oauth;
mod paging;
mod personal;
mod reading;
mod rights;

use crate::site::Site;
use gaggle_testkit::http::forms::{act, register_app, send, with_token};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

/// Starts a site, and returns it with an anonymous client.
pub(crate) fn start() -> (Site, App) {
    let site = Site::behind_proxy("[people]\nregistration = 'open'\npublic = true");
    let anonymous = site.anonymous();
    (site, anonymous)
}

/// What needs cluster version 6 falls back to the released behaviour in an older cluster.
pub(crate) fn check_fallbacks(ann: &App, bob: &App) {
    act(ann, &format!("accounts/{}/follow", bob.id), "");
    act(ann, "tags/older/follow", "");
    let partly = send(ann, "PATCH", "/api/v1/accounts/update_credentials", &[], "note=older&indexable=false");
    assert_eq!(partly.status, 422, "{partly:?}");
    assert_eq!(ann.get("/api/v1/accounts/verify_credentials")["source"]["note"], "older");
    act(ann, &format!("statuses/{}/reblog", act(bob, "statuses", "status=older")), "");
    assert_eq!(ann.get(&format!("/api/v1/accounts/{}/followers", bob.id))[0]["id"], ann.id);
    assert!(ann.get("/api/v1/followed_tags").to_string().contains("older"));
    assert_eq!(ann.get("/api/v1/directory")[0]["id"], ann.id);
    let anonymous = with_token(ann, "");
    let app = register_app(&anonymous, "urn:x", "read");
    let token = send(&anonymous, "POST", "/oauth/token", &[], format!("{app}&grant_type=client_credentials"));
    let token = text(&token.json["access_token"]);
    assert_eq!(with_token(ann, &token).get("/api/v1/apps/verify_credentials")["name"], "it");
    let revoked = send(&anonymous, "POST", "/oauth/revoke", &[], format!("{app}&token={token}"));
    assert_eq!(revoked.status, 503, "the app must not believe that it is revoked");
}
