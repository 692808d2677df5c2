//! Polls, quotes and the Explore view.

use super::{Page, in_browser};
use crate::polls::users;

fn shows(page: &Page, selector: &str, text: &str) {
    page.wait_until(&format!("document.querySelector({selector:?})?.innerText.includes({text:?})"));
}

/// Follows a link without reloading the page.
fn follow(page: &Page, link: &str) {
    page.wait_until(&format!("document.querySelector({link:?})"));
    page.ask(&format!("document.querySelector({link:?}).click()"));
}

fn choose(page: &Page, action: &str) {
    page.click("main .post [aria-haspopup=menu]");
    page.click(&format!("[role=menuitem][data-action={action}]"));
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
    look(ann, "poll-composer");
    ann.click("main [data-action=send]");
    shows(ann, "main .poll", "0 people");
    bob.open(&format!("{gateway}/everybody"));
    bob.click(".poll label:nth-child(2) input");
    look(bob, "poll-voting");
    bob.click("[data-action=vote]");
    shows(bob, ".poll li:nth-child(2)", "100%");
    shows(bob, ".poll li:nth-child(2)", "<b>Coffee");
    choose(ann, "edit");
    ann.write("dialog textarea", " today");
    ann.click("dialog [data-action=send]");
    shows(ann, "main .post .text", "today");
    shows(ann, "main .poll", "1 person");
}

fn check_quote(ann: &Page, bob: &Page, gateway: &str) {
    bob.click("main .post [data-action=like]");
    choose(bob, "quote");
    bob.write("dialog textarea", "Please vote #drinks");
    bob.click("dialog [data-action=send]");
    shows(bob, "main .post .quote", "What shall we drink?");
    assert_eq!(bob.ask("return document.querySelector('main').innerText.includes('RE:')"), false);
    look(bob, "quote-and-results");
    ann.open(&format!("{gateway}/notifications"));
    choose(ann, "close");
    ann.click("dialog [data-action=confirm]");
    shows(ann, "main .embed", "removed their post");
}

fn check_explore(bob: &Page) {
    follow(bob, "a[href='/explore']");
    shows(bob, "main h1", "Explore");
    shows(bob, "main .post", "What shall we drink?");
    bob.click(".tabs button:nth-child(2)");
    shows(bob, "main .trend", "#drinks");
    look(bob, "explore-hashtags");
    bob.click(".tabs button:nth-child(4)");
    bob.wait_until("document.querySelectorAll('main .person').length === 2");
    look(bob, "explore-people");
    bob.click("main [data-action=dismiss]");
    bob.wait_until("document.querySelectorAll('main .person').length === 1");
}

/// Checks that nothing overflows on a phone. With `GAGGLE_SCREENSHOTS=FOLDER` it saves screenshots.
fn look(page: &Page, name: &str) {
    for (width, height) in [(360, 640), (1280, 800)] {
        page.set_size(width, height);
        page.wait_until("document.documentElement.scrollWidth <= innerWidth");
        if let Ok(folder) = std::env::var("GAGGLE_SCREENSHOTS") {
            let shot =
                page.send("/goog/cdp/execute", &serde_json::json!({"cmd": "Page.captureScreenshot", "params": {}}));
            let png = data_encoding::BASE64.decode(shot["data"].as_str().unwrap().as_bytes()).unwrap();
            std::fs::write(format!("{folder}/{name}-{width}.png"), png).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_vote_quote_and_explore() {
    in_browser(|driver, gateway| {
        users(gateway, ["cat"]);
        let [ann, bob] = ["ann", "bob"].map(|name| Page::register(driver, gateway, name, "correct horse"));
        check_poll(&ann, &bob, gateway);
        check_quote(&ann, &bob, gateway);
        check_explore(&bob);
    })
    .await;
}
