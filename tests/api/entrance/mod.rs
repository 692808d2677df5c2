//! Sign-ups and their defences, e-mail addresses and passwords.

mod addresses;
mod applicants;
mod blocks;
mod languages;

use serde_json::json;

use crate::site::{OPEN, Site};
use gaggle_testkit::http::browser::{Browser, parameter};
use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::http::smtp::Mailbox;

/// A site that sends e-mail, with more keys under `[people]`, and its admin, who has confirmed `a.b+c@example.org`.
async fn start(people: &str) -> (Site, Mailbox, Browser) {
    let mail = Mailbox::start();
    let site = Site::with(&format!("{OPEN}{people}\n{}", mail.settings()));
    wait_for_current_version(&site.anonymous());
    let mut ann = Browser::at(&site.gateway());
    ann.sign_up("ann", json!({"email": ANN})).ok();
    site.gaggle(&["admin", "grant", "ann", "--json"]).await.json();
    confirm(&mut ann, &mail, ANN);
    (site, mail, ann)
}

/// Its first part is no valid username.
const ANN: &str = "a.b+c@example.org";

fn confirm(user: &mut Browser, mail: &Mailbox, address: &str) {
    let code = parameter(&mail.take(address, "confirm="), "confirm");
    user.post("/api/gaggle/email/confirm", json!({"code": code})).ok();
}
