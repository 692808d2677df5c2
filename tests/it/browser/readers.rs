//! Keyboard navigation, and what screen readers announce.

use serde_json::json;

use super::{PASSWORD, Page, answer, in_browser};

impl Page {
    /// Presses keys one after the other, wherever the focus is.
    pub(super) fn press(&self, keys: &str) {
        self.ask(&format!(
            "for (const key of {keys:?})
                document.activeElement.dispatchEvent(new KeyboardEvent('keydown', {{ key, bubbles: true }}))"
        ));
    }
}

/// The shortcut that selects the next post also works in a list of accounts.
fn check_people(ann: &Page, gateway: &str) {
    ann.open(&format!("{gateway}/search"));
    ann.wait_until("document.querySelectorAll('main .person').length === 2");
    ann.open(&format!("{gateway}/search?q=bob"));
    ann.wait_until("document.querySelector('main .person')");
    ann.press("j");
    assert_eq!(ann.ask("return document.activeElement.ariaLabel"), json!("bob @bob"));
}

/// A post's label includes its author's handle, since display names are not unique, and its description says whom it
/// replies to.
fn check_post(ann: &Page, bob: &Page, gateway: &str) {
    answer(ann, &answer(bob, "", "who comes?"), "I do");
    ann.open(gateway);
    ann.wait_until("document.querySelector('main .reply-to')?.innerText.includes('bob')");
    let announced = "const post = document.querySelector('main .post[data-author=ann]');
        const parts = post.getAttribute('aria-describedby').split(' ').map((id) => document.getElementById(id));
        return [post.ariaLabel.split(',')[0], ...parts.filter(Boolean).map((part) => part.innerText.trim())]";
    assert_eq!(ann.ask(announced), json!(["ann @ann", "Replying to @bob", "I do"]));
}

/// Live regions announce each new post, but announce the remaining characters only at thresholds.
fn check_news(ann: &Page, bob: &Page, gateway: &str) {
    ann.open(&format!("{gateway}/everybody"));
    ann.wait_until("document.querySelector('main article')");
    answer(bob, "", "news");
    ann.wait_until("document.querySelector('.waiting[role=status]').innerText.trim() === '1 new post'");
    // The announcement is cleared once the new posts are shown.
    ann.press("j");
    answer(bob, "", "more news");
    ann.click("[data-action=show-new]");
    ann.wait_until("document.querySelector('.waiting').innerText.trim() === ''");
    ann.click("[data-action=write]");
    ann.click("dialog [data-action=warn]");
    for (field, length, announced) in [
        ("textarea", 905, "Fewer than 100 characters left"),
        ("textarea", 3, "Fewer than 100 characters left"),
        // The content warning counts towards the limit.
        (".about", 93, "Too long"),
    ] {
        ann.write(&format!("dialog {field}"), &"a".repeat(length));
        assert_eq!(ann.ask("return document.querySelector('dialog .count [role=status]').innerText"), json!(announced));
    }
}

/// The authorization form keeps the username after a wrong password. The resulting code has the focus and is fully
/// visible.
fn check_app(ann: &Page, gateway: &str) {
    let app = json!({"client_name": "tea", "redirect_uris": "urn:ietf:wg:oauth:2.0:oob"});
    let headers = "{ 'Content-Type': 'application/json' }";
    let register =
        format!("fetch('/api/v1/apps', {{ method: 'POST', headers: {headers}, body: JSON.stringify({app}) }})");
    let query = ann.ask(&format!(
        "return {register}.then((found) => found.json()).then(({{ client_id, redirect_uri }}) =>
            String(new URLSearchParams({{ client_id, redirect_uri, response_type: 'code', force_login: true }})))"
    ));
    ann.open(&format!("{gateway}/oauth/authorize?{}", query.as_str().unwrap()));
    ann.write("[name=username]", "ann");
    ann.write("[name=password]", "wrong");
    ann.click("form button");
    ann.wait_until("document.querySelector('[role=alert]')");
    ann.write("[name=password]", PASSWORD);
    ann.click("form button");
    ann.wait_until("document.activeElement.matches('[readonly]') && document.activeElement.value");
    let is_whole = "const { scrollWidth, clientWidth, scrollHeight, clientHeight } = document.activeElement;
        return scrollWidth <= clientWidth && scrollHeight <= clientHeight";
    assert_eq!(ann.ask(is_whole), true);
    // An app may have registered with an earlier server at the same address.
    ann.open(&format!("{gateway}/oauth/authorize?client_id=1"));
    ann.wait_until("document.querySelector('h1')?.innerText === 'Unknown app'");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_web_ui_works_with_a_keyboard_and_a_screen_reader() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let bob = Page::register(driver, gateway, "bob", "");
        check_people(&ann, gateway);
        check_post(&ann, &bob, gateway);
        check_news(&ann, &bob, gateway);
        check_app(&ann, gateway);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_author_finds_out_who_likes_a_post() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let post = answer(&ann, "", "hello");
        for name in ["bob", "carl"] {
            let like = format!("return fetch('/api/v1/statuses/{post}/favourite', {{ method: 'POST' }}).then(() => 0)");
            Page::register(driver, gateway, name, PASSWORD).ask(&like);
        }
        ann.open(&format!("{gateway}/notifications"));
        ann.click("[data-action=others]");
        ann.wait_until("document.querySelector('dialog')?.innerText.includes('@bob')");
    })
    .await;
}
