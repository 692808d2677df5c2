//! A late response must not overwrite anything that arrived while it was in flight.

use serde_json::json;

use super::{PASSWORD, Page, answer, in_browser};

/// Holds back the responses to later requests whose path contains `part`, until [`release`].
fn hold(ann: &Page, part: &str) {
    ann.ask(&format!(
        "const {{ fetch }} = window;
        window.late = [];
        window.fetch = async (path, ...rest) => {{
            const answer = await fetch(path, ...rest);
            if (!path.includes('{part}')) return answer;
            const told = await answer.text();
            await new Promise((go) => window.late.push(go));
            return new Response(told, answer);
        }}"
    ));
}

fn release(ann: &Page) {
    ann.ask("window.late.forEach((go) => go()); return new Promise((done) => setTimeout(done))");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_stale_timeline_response_does_not_hide_a_new_post() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.ask("document.querySelector('[data-place=\"/everybody\"]').click()");
        ann.wait_until("document.querySelector('main[data-place=\"/everybody\"]')");
        hold(&ann, "timelines/home");
        ann.ask("document.querySelector('[data-place=\"/\"]').click()");
        ann.wait_until("window.late.length > 0");
        ann.post("hello");
        ann.check(&["hello".into()]);
        release(&ann);
        ann.check(&["hello".into()]);
    })
    .await;
}

/// After a long time offline, the user's own post may succeed before the stream has caught up.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_users_own_post_does_not_hide_earlier_missed_posts() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        answer(&ann, "", "old");
        let lists = "import(document.querySelector(\"[href$='/lists.js']\").href)";
        let list = "window.list = new List('/api/v1/timelines/home?limit=2')";
        ann.ask(&format!("return {lists}.then(({{ List }}) => ({list}).refresh())"));
        let [_, missed, own] = ["first", "missed", "own"].map(|text| answer(&ann, "", text));
        ann.ask(&format!("list.add('{own}', {{ isOwn: true }}); return list.refresh()"));
        assert_eq!(ann.ask("list.reveal(); return list.state.value.ids"), json!([own, missed]));

        let [streamed, own] = ["told late", "own again"].map(|text| answer(&ann, "", text));
        let add =
            format!("list.isShown = true; list.add('{own}', {{ isOwn: true }}); list.add('{streamed}'); list.reveal()");
        assert_eq!(ann.ask(&format!("{add}; return list.state.value.ids.slice(0, 2)")), json!([own, streamed]));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn deleted_posts_are_removed_from_counts() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let delete =
            |id| ann.ask(&format!("return fetch('/api/v1/statuses/{id}', {{ method: 'DELETE' }}).then(() => true)"));
        let post = answer(&ann, "", "who comes?");
        let reply = answer(&ann, &post, "I do");
        ann.open(&format!("{gateway}/@ann/{post}"));
        ann.wait_until("document.querySelector('.thread')?.innerText.includes('I do')");
        ann.wait_for(".post.main [aria-label='Reply, 1']");
        delete(reply);
        ann.wait_until("!document.querySelector(\".post.main [aria-label='Reply, 1']\")");

        ann.open(&format!("{gateway}/everybody"));
        ann.wait_for("main article [data-action=reply]");
        ann.ask("document.body.style.minHeight = '9000px'; scrollTo(0, 900)");
        let new = answer(&ann, "", "oops");
        ann.wait_for("[data-action=show-new]");
        delete(new);
        ann.wait_until("!document.querySelector('[data-action=show-new]')");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_stale_thread_response_does_not_hide_a_new_reply() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let post = answer(&ann, "", "who comes?");
        answer(&ann, &post, "I do");
        ann.wait_until(&format!("document.querySelector('main a[href$=\"/{post}\"]')"));
        hold(&ann, "/context");
        ann.ask(&format!("document.querySelector('main a[href$=\"/{post}\"]').click()"));
        // The thread is read a second time when its stream opens.
        ann.wait_until("window.late.length === 2");
        answer(&ann, &post, "I come, too");
        let is_shown = |text: &str| format!("document.querySelector('.thread')?.innerText.includes('{text}')");
        ann.wait_until(&is_shown("I come, too"));
        release(&ann);
        ann.wait_until(&is_shown("I do"));
        assert_eq!(ann.ask(&format!("return {}", is_shown("I come, too"))), true);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_late_response_for_an_edit_does_not_replace_a_new_draft() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.post("old");
        ann.wait_for("main article [aria-haspopup=menu]");
        hold(&ann, "/source");
        ann.click("main article [aria-haspopup=menu]");
        ann.click("[data-action=edit]");
        ann.wait_until("window.late.length > 0");
        // A space would press a button that has the focus.
        assert_eq!(ann.ask("return document.activeElement.tagName"), "H2");
        ann.click("dialog [aria-label=Close]");
        ann.click("[data-action=write]");
        ann.write("dialog textarea", "new");
        release(&ann);
        ann.write("dialog textarea", "est");
        let seen =
            "return [document.querySelector('dialog').ariaLabel, document.querySelector('dialog textarea').value]";
        assert_eq!(ann.ask(seen), json!(["New post", "newest"]));
    })
    .await;
}

/// A stale suggestion for a word's first letters does not replace a word that no longer matches it.
fn check_word(ann: &Page, gateway: &str) {
    answer(ann, "", "#teatime");
    ann.open(gateway);
    ann.write(".compose-here textarea", "#tea");
    ann.wait_until("document.querySelector('.options')");
    hold(ann, "/search");
    ann.write(".compose-here textarea", "ms\u{e007}");
    assert_eq!(ann.ask("return document.querySelector('.compose-here textarea').value"), "#teams\n");
}

/// The selected suggestion stays selected while further typing filters the first response.
fn check_mark(ann: &Page, gateway: &str) {
    answer(ann, "", "#caa #cab #coa #cob");
    ann.open(gateway);
    ann.write(".compose-here textarea", "#c");
    ann.wait_until("document.querySelector('.options')?.children.length === 4");
    hold(ann, "/search");
    ann.write(".compose-here textarea", "\u{e013}");
    let marked = ann.ask("return document.querySelector('.options [aria-selected=true]').innerText");
    let marked = marked.as_str().unwrap().trim();
    ann.write(".compose-here textarea", &format!("{}\u{e007}", &marked[2..3]));
    let written = ann.ask("return document.querySelector('.compose-here textarea').value");
    assert!(written.as_str().unwrap().ends_with(&format!("{marked} ")), "{written} lacks {marked}");
}

/// The late response to a follow does not affect the profile that the user has opened since.
fn check_profile(ann: &Page, gateway: &str) {
    ann.open(&format!("{gateway}/@bob"));
    ann.wait_for(".profile [data-action=follow]");
    hold(ann, "/follow");
    ann.click(".profile [data-action=follow]");
    ann.wait_until("window.late.length > 0");
    ann.ask("document.querySelector('nav [href=\"/@ann\"]').click()");
    let is_shown = "document.querySelector('.profile h2')?.innerText === 'ann'";
    ann.wait_until(is_shown);
    release(ann);
    ann.wait_until("!Object.keys(localStorage).some((key) => key.startsWith('outbox'))");
    assert_eq!(ann.ask(&format!("return {is_shown}")), true);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_late_response_is_not_applied_to_another_profile_or_word() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        Page::register(driver, gateway, "bob", PASSWORD);
        check_profile(&ann, gateway);
        check_word(&ann, gateway);
        check_mark(&ann, gateway);
    })
    .await;
}

/// The socket breaks, and the next one never opens. The laptop slept for an hour, and a post was deleted meanwhile.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn after_sleep_a_page_replaces_a_stuck_socket_and_catches_up() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let old = answer(&ann, "", "oldest");
        (0..20).for_each(|number| drop(answer(&ann, "", &format!("post {number}"))));
        ann.check(&["oldest".into(), "post 19".into()]);
        ann.ask(
            "const Real = WebSocket, { send } = Real.prototype, { now } = Date;
            Real.prototype.send = function () {
                Real.prototype.send = send;
                Date.now = () => now() + 3_600_000;
                window.WebSocket = function () {
                    window.WebSocket = Real;
                    return (window.silent = { readyState: Real.CONNECTING, close() {} });
                };
                Object.assign(WebSocket, { CONNECTING: Real.CONNECTING, OPEN: Real.OPEN });
                this.close();
            };
            dispatchEvent(new Event('online'))",
        );
        ann.wait_until("window.silent");
        ann.ask(&format!("return fetch('/api/v1/statuses/{old}', {{ method: 'DELETE' }}).then(() => true)"));
        ann.wait_until("!document.querySelector('main').innerText.includes('oldest')");
    })
    .await;
}
