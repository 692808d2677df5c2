//! People begin something and leave it, or take it back.

use serde_json::json;

use super::{Page, answer, in_browser};

/// An edit that was left does not pass for the post.
fn check_edit(ann: &Page, gateway: &str) {
    answer(ann, "", "hello");
    ann.open(gateway);
    for typed in [" oops", ""] {
        ann.click("main article [aria-haspopup=menu]");
        ann.click("[data-action=edit]");
        ann.write("dialog textarea", typed);
        let is_told = ann.ask("return Boolean(document.querySelector('[data-action=discard-edit]'))");
        assert_eq!(is_told, typed.is_empty());
        ann.click(if typed.is_empty() { "[data-action=discard-edit]" } else { "dialog [aria-label=Close]" });
    }
    ann.wait_until("document.querySelector('dialog textarea').value === 'hello'");
}

/// A hashtag may be a new one, so Enter behind it begins a line.
fn check_hashtag(ann: &Page, gateway: &str) {
    answer(ann, "", "#teapot");
    ann.open(gateway);
    ann.write(".compose-here textarea", "#tea");
    ann.wait_until("document.querySelector('.options')");
    ann.write(".compose-here textarea", "\u{e007}");
    assert_eq!(ann.ask("return document.querySelector('.compose-here textarea').value"), "#tea\n");
}

/// All buttons about one person say the same, and posts that were muted come back, also those below the first page.
fn check_mute(ann: &Page, bob: &Page, gateway: &str) {
    ann.open(&format!("{gateway}/@bob"));
    ann.wait_for(".profile [data-action=follow]");
    ann.click(".panel [data-action=follow]");
    ann.wait_until("document.querySelector('.profile [data-action=follow]').ariaPressed === 'true'");
    ann.wait_until("/\\b1\\s+follower/i.test(document.querySelector('.profile').innerText)");
    answer(bob, "", "early");
    (0..25).for_each(|number| drop(answer(ann, "", &number.to_string())));
    let read_home = || {
        ann.wait_until("(scrollTo(0, 1e6), document.querySelector('main .feed')?.innerText.includes('hello'))");
        ann.ask("return document.querySelector('main .feed').innerText.includes('early')")
    };
    ann.open(gateway);
    assert_eq!(read_home(), json!(true));
    ann.click("main [data-author=bob] [aria-haspopup=menu]");
    ann.click("[data-action=mute]");
    ann.wait_until("document.querySelector('.notice').innerText.includes('@bob is muted')");
    ann.ask("document.querySelector('nav [href=\"/settings\"]').click()");
    ann.click("[aria-label='Unmute bob']");
    ann.wait_until("!document.querySelector(\"[aria-label='Unmute bob']\")");
    ann.ask("document.querySelector('nav [href=\"/\"]').click()");
    assert_eq!(read_home(), json!(true));
}

/// Enter looks again for the same words.
fn check_search(ann: &Page, gateway: &str) {
    ann.open(&format!("{gateway}/search?q=kettle"));
    ann.wait_until("document.querySelector('main').innerText.includes('No results for')");
    answer(ann, "", "kettle");
    ann.write("main [name=q]", "\u{e007}");
    ann.wait_until("document.querySelector('main article')");
}

/// The second click of two does not act on what has taken the place of the first one's button.
fn check_double_click(ann: &Page) {
    ann.click("[data-action=write]");
    ann.click("dialog [aria-label=Close]");
    let second = "const click = new MouseEvent('click', { detail: 2, bubbles: true, cancelable: true });
        document.querySelector('main article .text').dispatchEvent(click);
        return click.defaultPrevented";
    assert_eq!(ann.ask(second), json!(true));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn what_is_left_or_taken_back_leaves_no_trace() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        let bob = Page::register(driver, gateway, "bob", "");
        check_edit(&ann, gateway);
        check_hashtag(&ann, gateway);
        check_double_click(&ann);
        check_mute(&ann, &bob, gateway);
        check_search(&ann, gateway);
    })
    .await;
}
