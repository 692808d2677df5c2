//! Post visibility, direct messages and locked accounts.

mod personal;

use serde_json::{Value, json};

use super::{Network, Page, in_browser};

/// JavaScript for the post in the open view whose text ends with `text`.
fn shown(text: &str) -> String {
    format!(
        "[...document.querySelectorAll('main .post')].find((one) => one.querySelector('.text').innerText.trim().endsWith({text:?}))"
    )
}

/// Waits for a post, and returns its visibility mark and whether it has a boost button.
fn mark_and_boost(page: &Page, text: &str) -> Value {
    page.wait_until(&format!("(document.querySelector('[data-action=show-new]')?.click(), {})", shown(text)));
    page.ask(&format!(
        "const post = {};
        return [post.querySelector('.visibility-mark')?.innerText.trim(), Boolean(post.querySelector('[data-action=boost]'))]",
        shown(text)
    ))
}

/// Waits for a composer, and returns its text and visibility.
fn composer(page: &Page, within: &str) -> Value {
    page.wait_for(&format!("{within} textarea"));
    page.ask(&format!("return ['textarea', 'select'].map((one) => document.querySelector(`{within} ${{one}}`).value)"))
}

/// Follows a link without reloading the page.
fn navigate(page: &Page, path: &str) {
    let link = format!("document.querySelector('a[href=\"{path}\"]')");
    page.wait_until(&link);
    page.ask(&format!("{link}.click()"));
}

#[expect(clippy::fn_params_excessive_bools, reason = "it is the state of a checkbox")]
fn save_privacy(page: &Page, gateway: &str, visibility: &str, locked: bool) {
    page.open(&format!("{gateway}/settings"));
    page.click(&format!("[name=privacy] [value={visibility}]"));
    if page.ask("return document.querySelector('[name=locked]').checked") != locked {
        page.click("[name=locked]");
    }
    page.click("[data-action=save-privacy]");
    page.wait_until("document.querySelector('.notice').innerText.includes('saved')");
}

/// A followers-only draft survives a wider default, a reload, a retry from the outbox and an edit.
fn check_never_widens(ann: &Page, gateway: &str) {
    save_privacy(ann, gateway, "private", true);
    ann.open(gateway);
    ann.write(".compose-here textarea", "secret");
    save_privacy(ann, gateway, "public", true);
    ann.open(gateway);
    assert_eq!(composer(ann, ".compose-here"), json!(["secret", "private"]));
    ann.set_network(Network::Cut);
    ann.click("main [data-action=send]");
    ann.wait_until("document.querySelector('.on-its-way')?.innerText.includes('Followers only')");
    let old_tabs_see_it = "return Object.keys(localStorage).some((key) => key.startsWith('outbox '))";
    assert_eq!(ann.ask(old_tabs_see_it), false, "a tab of the previous release would send it as a public post");
    ann.set_network(Network::Whole);
    ann.open(gateway);
    assert_eq!(mark_and_boost(ann, "secret")[0], "Followers only");
    assert_eq!(composer(ann, ".compose-here"), json!(["", "public"]));
    ann.click("main .post [aria-haspopup=menu]");
    ann.click("[data-action=edit]");
    ann.write("dialog textarea", " plan");
    ann.click("dialog [data-action=send]");
    assert_eq!(mark_and_boost(ann, "secret plan")[0], "Followers only");
}

/// An accepted follower sees earlier followers-only posts, replies to them at the same visibility, and can be removed.
fn check_follow_request(ann: &Page, bob: &Page, gateway: &str) {
    bob.open(&format!("{gateway}/@ann"));
    bob.wait_until("document.querySelector('.profile .lock-mark') && document.querySelector('main .empty')");
    bob.click(".profile [aria-label='Request to follow ann']");
    bob.wait_for(".profile [aria-label='Cancel request ann']");
    navigate(ann, "/notifications");
    ann.wait_for(".notification [data-action=accept]");
    navigate(ann, "/follow_requests");
    ann.click(".person [data-action=accept]");
    ann.wait_until("document.querySelector('main .person .tag')?.innerText === 'Follows you'");
    navigate(bob, "/");
    assert_eq!(mark_and_boost(bob, "secret plan"), json!(["Followers only", false]));
    bob.click("main .post [data-action=reply]");
    assert_eq!(composer(bob, "dialog"), json!(["@ann ", "private"]));
    bob.click("dialog [aria-label=Close]");

    navigate(ann, "/@bob");
    ann.click(".profile [aria-haspopup=menu]");
    ann.click("[role=menuitem][data-action=user]");
    ann.click("[data-action=confirm]");
    ann.wait_until("!document.querySelector('.profile .tag')");
    bob.open(&format!("{gateway}/@ann"));
    bob.wait_for(".profile [aria-label='Request to follow ann']");
    bob.wait_until("document.querySelector('main .empty')?.innerText === 'No posts yet.'");
}

/// Messages arrive live, count as unread until opened, and their replies stay direct.
fn check_messages(ann: &Page, bob: &Page) {
    const BADGE: &str = "document.querySelector('nav [href=\"/conversations\"] .badge')";
    bob.click(".profile [data-action=message]");
    bob.write("main textarea", "why?");
    bob.click("main [data-action=send]");
    ann.wait_until(&format!("{BADGE}?.innerText === '1'"));
    for page in [ann, bob] {
        navigate(page, "/conversations");
        page.wait_until("document.querySelector('.conversation .excerpt')?.innerText.includes('why?')");
    }
    ann.ask("document.querySelector('.conversation.unread .excerpt').click()");
    ann.choose(".message", "reply");
    assert_eq!(mark_and_boost(ann, "why?"), json!(["Direct", false]));
    ann.wait_until(&format!("!{BADGE} && !(await (await fetch('/api/v1/conversations')).json())[0].unread"));
    assert_eq!(composer(ann, ".thread"), json!(["@bob ", "direct"]));
    ann.write(".thread textarea", "just a test");
    ann.click(".thread [data-action=send]");
    assert_eq!(mark_and_boost(ann, "just a test"), json!(["Direct", false]));

    bob.wait_until("document.querySelector('.conversation.unread')?.innerText.includes('just a test')");
    bob.click(".conversation [aria-haspopup=menu]");
    bob.click("[data-action=trash]");
    bob.click("[data-action=confirm]");
    bob.wait_until("(await (await fetch('/api/v1/conversations')).json()).length === 0");
    bob.wait_until(&format!("!{BADGE} && !document.querySelector('.conversation')"));
}

/// Following an account adds its earlier posts to the open home timeline, below the posts that are there already.
fn check_home_after_follow(ann: &Page, bob: &Page, gateway: &str) {
    super::answer(bob, "", "earlier");
    super::answer(ann, "", "later");
    ann.open(gateway);
    ann.check(&["later".into()]);
    ann.click("aside [aria-label='Follow bob']");
    assert_eq!(mark_and_boost(ann, "earlier"), json!([null, true]));
}

/// "Copy link" gives a post's `url`, and its permanent `uri` opens its thread.
fn check_permanent_link(ann: &Page) {
    ann.ask("navigator.clipboard.writeText = async (text) => (window.copied = text)");
    ann.click("main [data-author=bob] [aria-haspopup=menu]");
    ann.click("[data-action=link]");
    let link = ann.ask("return window.copied");
    let id = ann.ask("return document.querySelector('main [data-author=bob]').dataset.post");
    let status = ann.ask(&format!("return fetch('/api/v1/statuses/' + {id}).then((found) => found.json())"));
    assert_eq!(link, status["url"]);
    ann.send("/url", &json!({"url": status["uri"]}));
    ann.wait_until(&format!("document.querySelector('.post.main')?.dataset.post === {id}"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn private_posts_follow_requests_and_messages_work_end_to_end() {
    in_browser(|driver, gateway| {
        let [ann, bob] = ["ann", "bob"].map(|name| Page::register(driver, gateway, name, ""));
        check_never_widens(&ann, gateway);
        check_follow_request(&ann, &bob, gateway);
        check_messages(&ann, &bob);
        check_home_after_follow(&ann, &bob, gateway);
        check_permanent_link(&ann);
    })
    .await;
}
