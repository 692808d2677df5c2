//! Invites, approval, two-factor authentication, moderators' rights, and what anonymous clients see.

mod invites;
mod moderation;
mod previews;
mod totp;

use serde_json::json;

use crate::site::Site;
use gaggle_testkit::http::browser::Browser;

/// Registers `ann` as an admin.
async fn admin(site: &Site) -> Browser {
    let invite = site.gaggle(&["invite", "--json"]).await.json();
    let mut ann = Browser::at(&site.gateway());
    ann.sign_up("ann", json!({"invite_code": invite["invite"]})).ok();
    site.gaggle(&["admin", "grant", "ann", "--json"]).await.json();
    ann
}
