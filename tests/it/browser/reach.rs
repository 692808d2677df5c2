//! Message requests, notifications from the site, and the preferences for reading.

use serde_json::json;

use super::{PASSWORD, Page, in_browser};
use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::http::posts::{post, users};
use gaggle_testkit::processes::App;
use gaggle_testkit::samples::media as samples;

fn check_requests(ann: &Page, eve: &App, gateway: &str) {
    ann.open(&format!("{gateway}/notifications/requests"));
    ann.wait_for_text("No notifications are waiting.");
    ann.click("[name=for_private_mentions] [value=filter]");
    ann.click("[data-action=save]");
    ann.wait_until("(await (await fetch('/api/v2/notifications/policy')).json()).filter_private_mentions");
    post(eve, &json!({"status": "@ann Would you like to buy a watch?", "visibility": "direct"}));
    ann.open(&format!("{gateway}/conversations"));
    ann.wait_for_texts("main .view-link", &["Message requests: 1"]);
    ann.wait_until("document.querySelector('main .empty') && !document.querySelector('.conversation')");
    ann.ask("document.querySelector('main .view-link').click()");
    ann.wait_for("[data-action=accept]");
    ann.check_accessibility("message-requests");
    ann.click("[data-action=accept]");
    ann.wait_for_texts("[href='/conversations'] .badge", &["1"]);
    ann.open(&format!("{gateway}/conversations?with={}", eve.id));
    ann.wait_for_texts(".message .text", &["Would you like to buy a watch?"]);
    ann.check_accessibility("chat-options");
    ann.choose("main .top", "flag");
    ann.click("[data-action=send-report]");
    ann.wait_until("(await (await fetch('/api/v1/admin/reports')).json())[0]?.statuses.length === 1");
    ann.wait_until("!document.querySelector('dialog[open]')");
    ann.choose("main .top", "block");
    ann.click("[data-action=confirm]");
    ann.wait_until(
        "!location.search && document.querySelector('main .empty') && !document.querySelector('.conversation')",
    );
}

fn check_text_redraft(ann: &Page, gateway: &str) {
    ann.open(gateway);
    ann.post("First try");
    ann.wait_until("document.querySelector('main article[data-post]')");
    ann.choose("main article[data-post]", "undo");
    ann.click("[data-action=confirm]");
    ann.write("dialog textarea", ", corrected");
    ann.click("dialog [data-action=send]");
    ann.wait_for_texts("main article[data-post] .text", &["First try, corrected"]);
    ann.wait_until("!document.querySelector('.refused')");
}

fn check_preferences(ann: &Page, bob: &App, gateway: &str) {
    let picture = tempfile::NamedTempFile::with_suffix(".jpg").unwrap();
    std::fs::write(&picture, samples::jpeg((60, 30), 1, None)).unwrap();
    ann.write(".compose-here [type=file]", picture.path().to_str().unwrap());
    ann.post("A flag");
    ann.wait_until("document.querySelector('article[data-post] .gallery img')");
    post(bob, &json!({"status": "The butler did it", "spoiler_text": "Ending"}));
    ann.open(&format!("{gateway}/settings"));
    ann.click("[name=media-display] [value=hide_all]");
    // Sections that are still loading move these controls.
    ann.ask("document.querySelector('[name=expand-warnings]').click()");
    ann.ask("document.querySelector('[data-section=reading] [data-action=save]').click()");
    ann.wait_until("localStorage.getItem('reading-warnings')");
    ann.check_accessibility("reading-preferences");
    // Another browser has no copy.
    ann.ask("localStorage.removeItem('reading-warnings'); localStorage.removeItem('reading-media')");
    ann.open(&format!("{gateway}/everybody"));
    ann.wait_for_texts("article[data-author=bob] .text", &["The butler did it"]);
    ann.wait_until("document.querySelector('[data-action=reveal]') && !document.querySelector('.gallery img')");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_member_decides_what_gets_through() {
    in_browser(|driver, gateway| {
        wait_for_current_version(&App::at(vec![gateway.to_owned()], ""));
        let ann = Page::sign_up(driver, gateway, "ann", PASSWORD);
        ann.click("[data-action=accept-offer]");
        ann.wait_until("location.pathname === '/admin/site'");
        let [bob, eve] = users(gateway, ["bob", "eve"]);
        bob.call("POST", "/api/v1/reports", "", &json!({"account_id": eve.id, "comment": "She sells watches"}));
        ann.open(&format!("{gateway}/notifications"));
        ann.wait_for_texts("[data-type='admin.report'] b", &["@bob reported @eve"]);
        ann.wait_until(r#"document.querySelector("[data-type='admin.sign_up']")?.innerText.includes('@eve')"#);
        ann.check_accessibility("site-notices");
        check_requests(&ann, &eve, gateway);
        check_text_redraft(&ann, gateway);
        check_preferences(&ann, &bob, gateway);
    })
    .await;
}
