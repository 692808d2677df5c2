//! What users learn of moderation, and what they keep under it.

mod appeals;
mod suspension;
mod ties;

use serde_json::{Value, json};

use crate::site::Site;
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::processes::app::text;

const STANDING: &str = "/api/gaggle/standing";

/// Browsers with these accounts, of which the first is an admin.
fn members<const N: usize>(site: &Site, names: [&str; N]) -> [Browser; N] {
    let mut all = names.map(|name| {
        let mut user = Browser::at(&site.gateway());
        user.sign_up(name, json!({})).ok();
        user
    });
    all[0].post("/api/gaggle/admin/offer", json!({})).ok();
    all
}

fn id(user: &mut Browser) -> String {
    text(&user.me().ok()["id"])
}

fn sanction(staff: &mut Browser, account: &str, kind: &str, reason: &str) {
    let form = json!({"type": kind, "text": reason, "send_email_notification": true});
    staff.post(&format!("/api/v1/admin/accounts/{account}/action"), form).ok();
}

fn unsuspend(staff: &mut Browser, account: &str) {
    staff.post(&format!("/api/v1/admin/accounts/{account}/unsuspend"), json!({})).ok();
}

fn notifications(user: &mut Browser, kind: &str) -> Vec<Value> {
    user.get(&format!("/api/v1/notifications?types[]={kind}")).ok().as_array().unwrap().clone()
}

#[test]
fn only_a_public_site_offers_its_api_to_crawlers() {
    for (settings, features) in [("", json!(["mastodon_api"])), ("[people]\npublic = false\n", json!([]))] {
        let site = Site::with(settings);
        let mut crawler = Browser::at(&site.gateway());
        assert_eq!(crawler.get("/nodeinfo/2.0").ok()["metadata"]["features"], features);
        let robots = crawler.get("/robots.txt");
        robots.is(200, "User-agent: *");
        assert_eq!(robots.body.contains("Disallow: /\n"), !settings.is_empty());
    }
}
