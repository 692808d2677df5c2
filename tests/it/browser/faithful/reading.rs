//! What is hidden or gone is said to be so, badges are right, and a reload keeps the place.

use serde_json::json;

use super::{delete, member, publish, session};
use crate::browser::{PASSWORD, Page, in_browser};
use gaggle_testkit::processes::app::text;

const PROFILE: &str = "/api/v1/accounts/update_credentials";

fn wait_for_badge(page: &Page, place: &str, count: &str) {
    page.wait_until(&format!(
        "(document.querySelector('nav [data-place=\"{place}\"] .badge')?.innerText ?? '0') === '{count}'"
    ));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_visitor_is_told_what_is_hidden_and_returns_to_it_after_a_login() {
    in_browser(|driver, gateway| {
        let (mut ann, id) = member(gateway, "ann");
        ann.post("/api/gaggle/admin/offer", json!({})).ok();
        ann.send("PATCH", "/api/gaggle/admin/site", &json!({"hide_timelines": "true"})).ok();
        ann.send("PATCH", PROFILE, &json!({"web_visibility": "none", "hide_collections": true})).ok();
        let post = publish(&mut ann, json!({"status": "for us"}));
        member(gateway, "bob").0.post(&format!("/api/v1/accounts/{id}/follow"), json!({})).ok();

        let bob = Page::new(driver, "bob");
        for (place, said) in [
            ("/", "Members may see more"),
            ("/@ann", "that visitors can see"),
            ("/@ann/followers", "does not show this list"),
        ] {
            bob.open(&format!("{gateway}{place}"));
            bob.wait_for_text(said);
            assert!(!bob.has("main [role=alert]"), "{}", bob.text());
        }
        bob.open(&format!("{gateway}/@ann/{post}"));
        bob.click("[data-action=offer-login]");
        bob.write("dialog [name=username]", "bob");
        bob.write("dialog [name=password]", PASSWORD);
        bob.click("dialog [data-action=log-in]");
        bob.shows(".post.main", "for us");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_deleted_reply_keeps_its_place_for_its_own_replies() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let (mut bob, _) = member(gateway, "bob");
        let root = publish(&mut bob, json!({"status": "root"}));
        let middle = publish(&mut bob, json!({"status": "middle", "in_reply_to_id": root}));
        publish(&mut bob, json!({"status": "leaf", "in_reply_to_id": middle}));
        publish(&mut bob, json!({"status": "last", "in_reply_to_id": root}));
        delete(&mut bob, &middle);
        ann.open(&format!("{gateway}/@bob/{root}"));
        ann.shows(".thread .item", "last");
        let rows = "return [...document.querySelectorAll('.thread .item')].map((one) =>
            `${one.classList[1]} ${(one.querySelector('.text') ?? one).innerText.trim()}`)";
        assert_eq!(ann.ask(rows), json!(["depth-0 This post is not available.", "depth-1 leaf", "depth-0 last"]));
        ann.check_accessibility("thread-with-gap");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_follow_request_has_its_badge_and_buttons_each_time_and_only_while_it_stands() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let id = text(&session(gateway, "ann").send("PATCH", PROFILE, &json!({"locked": true})).ok()["id"]);
        let (mut bob, _) = member(gateway, "bob");
        let mut act = |action: &str| bob.post(&format!("/api/v1/accounts/{id}/{action}"), json!({})).ok();
        ann.follow_link("/notifications");
        act("follow");
        ann.click(".notification [data-action=reject]");
        ann.wait_for_text("Not following you");
        act("follow");
        ann.click(".notification [data-action=reject]");
        ann.wait_until("!document.querySelector('[data-action=reject]')");

        ann.follow_link("/everybody");
        // The first recount finds nothing unread.
        std::thread::sleep(std::time::Duration::from_secs(15));
        act("follow");
        wait_for_badge(&ann, "/notifications", "1");
        act("unfollow");
        wait_for_badge(&ann, "/notifications", "0");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_badge_stays_for_what_was_not_seen_and_goes_with_a_muted_sender() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let (mut bob, _) = member(gateway, "bob");
        let post = publish(&mut session(gateway, "ann"), json!({"status": "hello"}));
        ann.follow_link("/notifications");
        ann.click("main .tabs button:last-child");
        bob.post(&format!("/api/v1/statuses/{post}/favourite"), json!({})).ok();
        publish(&mut bob, json!({"status": "@ann hi"}));
        ann.shows("main article", "hi");
        publish(&mut bob, json!({"status": "@ann psst", "visibility": "direct"}));
        wait_for_badge(&ann, "/conversations", "1");
        wait_for_badge(&ann, "/notifications", "2");

        ann.open(&format!("{gateway}/@bob"));
        wait_for_badge(&ann, "/conversations", "1");
        ann.choose(".profile", "mute");
        wait_for_badge(&ann, "/conversations", "0");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_reload_keeps_the_tab_and_the_pages_of_a_search() {
    in_browser(|driver, gateway| {
        let (mut bob, _) = member(gateway, "bob");
        bob.send("PATCH", PROFILE, &json!({"locked": true, "display_name": "Bob the Builder"})).ok();
        for number in 0..35 {
            publish(&mut bob, json!({"status": format!("goose {number}")}));
        }
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.shows("aside .person", "Request to follow");
        assert_eq!(ann.ask("return document.querySelector('aside .person .name').clientWidth > 90"), true);
        let reload = || ann.send("/refresh", &json!({}));
        ann.open(&format!("{gateway}/explore"));
        ann.click("main .tabs button:nth-child(2)");
        reload();
        ann.wait_for("main .tabs button:nth-child(2)[aria-pressed=true]");

        let has_all = "document.querySelectorAll('main .item').length === 35";
        ann.open(&format!("{gateway}/search?q=goose"));
        ann.click("[data-action=more]");
        ann.wait_until(has_all);
        reload();
        ann.wait_until(has_all);
    })
    .await;
}
