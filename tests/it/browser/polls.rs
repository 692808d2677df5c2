//! Polls, quotes, scheduling them, and the Explore view.

use super::{Page, in_browser};
use gaggle_testkit::http::posts::users;

fn shows(page: &Page, selector: &str, text: &str) {
    page.wait_until(&format!("document.querySelector({selector:?})?.innerText.includes({text:?})"));
}

fn check_poll(ann: &Page, bob: &Page, gateway: &str) {
    ann.write(".compose-here textarea", "What shall we drink? #drinks");
    ann.click("main [data-action=poll]");
    ann.click("[data-action=add-option]");
    for (number, option) in (1..).zip(["Tea", "<b>Coffee", "Water"]) {
        ann.write(&format!("[aria-label='Option {number}']"), option);
    }
    ann.open(gateway);
    ann.wait_for(".poll-fields input");
    ann.check_accessibility("poll-composer");
    ann.click("main [data-action=send]");
    shows(ann, "main .poll", "0 people");
    bob.open(&format!("{gateway}/everybody"));
    bob.click(".poll label:nth-child(2) input");
    bob.check_accessibility("poll-voting");
    bob.click("[data-action=vote]");
    shows(bob, ".poll li:nth-child(2)", "100%");
    shows(bob, ".poll li:nth-child(2)", "<b>Coffee");
    ann.choose("main .post", "edit");
    ann.write("dialog textarea", " today");
    ann.click("dialog [data-action=send]");
    shows(ann, "main .post .text", "today");
    shows(ann, "main .poll", "1 person");
}

fn check_quote(ann: &Page, bob: &Page, gateway: &str) {
    bob.click("main .post [data-action=like]");
    bob.click("main .post [data-action=quote]");
    bob.write("dialog textarea", "Please vote #drinks");
    bob.click("dialog [data-action=send]");
    shows(bob, "main .post .quote", "What shall we drink?");
    assert_eq!(bob.ask("return document.querySelector('main').innerText.includes('RE:')"), false);
    bob.check_accessibility("quote-and-results");
    check_scheduled(bob);
    ann.open(&format!("{gateway}/notifications"));
    ann.choose("main .post", "undo");
    ann.click("dialog [data-action=confirm]");
    shows(ann, "main .embed", "removed their post");
}

fn check_explore(bob: &Page) {
    bob.follow_link("/explore");
    shows(bob, "main h1", "Explore");
    shows(bob, "main .post", "What shall we drink?");
    bob.click(".tabs button:nth-child(2)");
    shows(bob, "main .trend", "#drinks");
    bob.check_accessibility("explore-hashtags");
    bob.click(".tabs button:nth-child(4)");
    bob.wait_until("document.querySelectorAll('main .person').length === 2");
    bob.check_accessibility("explore-people");
    bob.click("main [data-action=dismiss]");
    bob.wait_until("document.querySelectorAll('main .person').length === 1");
}

/// A scheduled post keeps its poll, or what it quotes.
fn check_scheduled(bob: &Page) {
    let schedule = |text: &str| {
        bob.write("dialog textarea", text);
        bob.click("dialog [data-action=schedule]");
        bob.check_accessibility("schedule");
        // The button moves when the notice of the previous post disappears.
        bob.wait_until("!document.querySelector('.notice p')");
        bob.click("dialog [data-action=send]");
        bob.wait_until("!document.querySelector('dialog')");
    };
    bob.click("main [data-author=ann] [data-action=quote]");
    schedule("Last call");
    bob.click("[data-action=write]");
    bob.click("dialog [data-action=poll]");
    bob.write("dialog [aria-label='Option 1']", "Scones");
    bob.write("dialog [aria-label='Option 2']", "Toast");
    schedule("And to eat?");
    bob.follow_link("/@bob");
    bob.choose(".profile", "clock");
    shows(bob, "[data-scheduled] .quote", "What shall we drink?");
    bob.wait_for_text("Scones");
    bob.check_accessibility("scheduled");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn members_vote_quote_and_explore() {
    in_browser(|driver, gateway| {
        users(gateway, ["cat"]);
        let [ann, bob] = ["ann", "bob"].map(|name| Page::register(driver, gateway, name, "correct horse"));
        bob.set_size(360, 640);
        check_poll(&ann, &bob, gateway);
        check_quote(&ann, &bob, gateway);
        check_explore(&bob);
    })
    .await;
}
