//! Settings lose nothing, and ask before they reveal something.

use serde_json::json;

use super::{member, session};
use crate::browser::{PASSWORD, Page, in_browser};
use gaggle_testkit::http::browser::turn_on;
use gaggle_testkit::processes::app::text;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_lock_survives_a_link_and_ends_only_after_a_question() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let mut api = session(gateway, "ann");
        ann.open(&format!("{gateway}/settings"));
        ann.click("[name=locked]");
        ann.follow_link("/follow_requests");
        ann.wait_until("!document.querySelector('[name=locked]')");
        ann.ask("history.back()");
        ann.wait_for("[name=locked]:checked");
        ann.click("[data-action=save-privacy]");
        ann.wait_for_text("Privacy settings saved.");

        let follow = format!("/api/v1/accounts/{}/follow", text(&api.me().ok()["id"]));
        for name in ["bob", "cat"] {
            member(gateway, name).0.post(&follow, json!({})).ok();
        }
        ann.click("[name=locked]");
        ann.click("[data-action=save-privacy]");
        ann.shows("dialog", "2 pending requests");
        assert_eq!(api.me().ok()["locked"], true);
        ann.click("[data-action=confirm]");
        ann.wait_until("(await (await fetch('/api/v1/accounts/verify_credentials')).json()).followers_count === 2");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_profile_form_saves_a_cropped_avatar_and_ten_fields() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.open(&format!("{gateway}/@ann"));
        ann.click("[data-action=edit-profile]");
        ann.attach_picture("dialog [data-picture=avatar]");
        ann.wait_for("[data-action=crop]");
        for _ in 4..10 {
            ann.click("[data-action=add-field]");
        }
        assert!(!ann.has("[data-action=add-field]"));
        ann.write("[name='name 9']", "Last");
        ann.click("dialog [data-action=save]");
        ann.wait_until("!document.querySelector('dialog')");
        let me = session(gateway, "ann").me().ok();
        assert!(text(&me["avatar"]).contains("/media/") && me["fields"][0]["name"] == "Last", "{me}");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn recovery_codes_stay_until_they_are_saved() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        turn_on(&mut session(gateway, "ann"));
        ann.open(&format!("{gateway}/settings"));
        ann.click("[data-action=new-codes]");
        ann.write("dialog [name=current_password]", PASSWORD);
        ann.click("dialog [data-action=confirm]");
        ann.wait_for("[name=recovery_codes]");
        ann.ask(
            "document.querySelector('dialog').dispatchEvent(new MouseEvent('mousedown', { clientX: 1, clientY: 1 }))",
        );
        ann.check_accessibility("recovery-codes");
        ann.click("[data-action=done]");
    })
    .await;
}
