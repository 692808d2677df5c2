//! The web UI does not perform actions that the user has cancelled or triggered by accident.

use serde_json::{Value, json};

use super::{Driver, PASSWORD, Page, answer, in_browser};
use gaggle_testkit::processes::{Cluster, Ups};

/// A script that makes all requests fail and suspends all new timers. Its `pass()` fires those timers, and returns the
/// HTTP methods of the requests that were retried.
const CUT: &str = "
    const wait = setTimeout;
    const paused = [];
    window.asked = [];
    window.setTimeout = (run) => paused.push(run);
    window.fetch = async (path, { method }) => {
        asked.push(method);
        throw new TypeError('no connection');
    };
    window.pass = async () => {
        asked.length = 0;
        for (const run of paused.splice(0)) run();
        await new Promise((done) => wait(done));
        return asked;
    }";

/// Opens the menu of one of the user's own posts.
fn open_menu(ann: &Page, gateway: &str, post: &str) {
    ann.open(&format!("{gateway}/@ann/{post}"));
    ann.click("main article [aria-haspopup=menu]");
}

/// Presses a button while offline, cancels the action, and checks that its request is no longer retried.
fn check_cancelled(ann: &Page, button: &str, method: &str, cancel: impl FnOnce()) {
    let is_asked = |asked: &Value| asked.as_array().unwrap().contains(&json!(method));
    ann.wait_for(button);
    ann.ask(CUT);
    ann.click(button);
    ann.wait_until(&format!("asked.includes('{method}')"));
    assert!(is_asked(&ann.ask("return pass()")), "it is retried until it is cancelled");
    cancel();
    ann.wait_until("!document.querySelector('dialog')");
    assert!(!is_asked(&ann.ask("return pass()")), "{method} is sent after it was cancelled");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn closing_a_dialog_cancels_its_pending_request() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        ann.open(&format!("{gateway}/settings"));
        ann.click("[data-action=delete-account]");
        check_cancelled(&ann, "[data-action=confirm]", "DELETE", || ann.click("dialog .quiet-button"));
        ann.open(&format!("{gateway}/@ann"));
        ann.click("[data-action=edit-profile]");
        check_cancelled(&ann, "dialog [data-action=save]", "PATCH", || ann.click("dialog [aria-label=Close]"));
    })
    .await;
}

/// Every tab sends the shared outbox. Here another tab has sent the boost, and the user may have undone it there.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_boost_that_another_tab_sent_is_not_retried() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        let post = answer(&ann, "", "hello");
        ann.open(&format!("{gateway}/@ann/{post}"));
        check_cancelled(&ann, "main article [data-action=boost]", "POST", || {
            ann.ask(
                "const key = Object.keys(localStorage).find((key) => key.startsWith('outbox'));
                localStorage.removeItem(key);
                dispatchEvent(new StorageEvent('storage', { key, newValue: null }))",
            );
        });
    })
    .await;
}

/// If one tab is offline, another tab sends its queued actions.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_offline_tab_shows_the_result_of_an_action_that_another_tab_sent() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        Page::register(driver, gateway, "bob", "");
        let tab = ann.send("/window/new", &json!({"type": "tab"}));
        ann.send("/window", &json!({"handle": tab["handle"]}));
        ann.open(&format!("{gateway}/@bob"));
        ann.wait_for(".profile [aria-haspopup=menu]");
        ann.ask(CUT);
        ann.click(".profile [aria-haspopup=menu]");
        ann.click("[data-action=mute]");
        ann.wait_until("document.querySelector('.profile .tag')?.innerText === 'Muted'");
    })
    .await;
}

/// Holds Enter on a button that opens a confirmation. The key's auto-repeat must not confirm it, even if the browser
/// fills in the password. `focused` is the text of the element that should have the focus afterwards.
fn check_held(ann: &Page, button: &str, focused: &str) {
    ann.wait_for(button);
    ann.ask(CUT);
    ann.ask(&format!("document.querySelector({button:?}).focus()"));
    let press = |kind: &str, is_repeat: bool| {
        let key =
            json!({"type": kind, "key": "Enter", "text": "\r", "windowsVirtualKeyCode": 13, "autoRepeat": is_repeat});
        ann.send("/goog/cdp/execute", &json!({"cmd": "Input.dispatchKeyEvent", "params": key}));
    };
    press("keyDown", false);
    ann.wait_for("dialog [data-action=confirm]");
    ann.ask(
        "for (const field of document.querySelectorAll('dialog [name=current_password]')) field.value = 'filled in'",
    );
    press("keyDown", true);
    press("keyDown", true);
    press("keyUp", false);
    let seen = "return [asked.includes('DELETE'), document.activeElement.innerText]";
    assert_eq!(ann.ask(seen), json!([false, focused]), "{button}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_key_that_is_held_too_long_deletes_nothing() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        let post = answer(&ann, "", "hello");
        open_menu(&ann, gateway, &post);
        check_held(&ann, "[data-action=trash]", "Cancel");
        ann.open(&format!("{gateway}/settings"));
        check_held(&ann, "[data-action=delete-account]", "Cancel");
        let bob = Page::register(driver, gateway, "bob", PASSWORD);
        bob.open(&format!("{gateway}/settings"));
        check_held(&bob, "[data-action=delete-account]", "");
    })
    .await;
}

/// Dictated words, or words typed outside a text field, trigger shortcuts unless those are turned off.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn single_key_shortcuts_can_be_turned_off() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        let post = answer(&ann, "", "hello");
        ann.open(&format!("{gateway}/settings"));
        ann.click("[name=single-keys]");
        ann.open(&format!("{gateway}/@ann/{post}"));
        ann.wait_for("main article [data-action=like]");
        ann.press("job well done");
        let seen = "return [document.activeElement.tagName, document.querySelector('dialog')]";
        assert_eq!(ann.ask(seen), json!(["BODY", null]));
        // The user turns the shortcuts on in another tab.
        ann.ask("dispatchEvent(new StorageEvent('storage', { key: 'single-keys', newValue: 'on' }))");
        ann.press("n");
        ann.wait_for("dialog textarea");
    })
    .await;
}

/// A script that returns the open dialog's label and text.
const WRITTEN: &str = "const dialog = document.querySelector('dialog');
    return dialog && [dialog.ariaLabel, dialog.querySelector('textarea').value]";

/// The response to the first of two quick clicks does not reflect the second.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_response_does_not_reset_another_button_that_is_pending() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        let post = answer(&ann, "", "hello");
        ann.open(&format!("{gateway}/@ann/{post}"));
        ann.wait_for(".post.main [data-action=like]");
        ann.ask(
            "const { fetch } = window;
            window.fetch = (path, ...rest) =>
                path.endsWith('/bookmark') ? new Promise(() => (window.isAsked = true)) : fetch(path, ...rest)",
        );
        ann.ask("for (const name of ['like', 'bookmark']) document.querySelector(`[data-action=${name}]`).click()");
        ann.wait_until("window.isAsked");
        let pressed = "return [...document.querySelectorAll('[aria-pressed=true]')].map((one) => one.dataset.action)";
        assert_eq!(ann.ask(pressed), json!(["like", "bookmark"]));
    })
    .await;
}

/// A letter in a reply must not act as the shortcut for a new post, whose editor would receive the remaining text.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_reply_never_becomes_a_new_post() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        let post = answer(&ann, "", "hello");
        ann.open(&format!("{gateway}/@ann/{post}"));
        ann.wait_for(".post.main [data-action=like]");
        ann.write("[aria-label=Back]", "rnice to see you");
        assert_eq!(ann.ask(WRITTEN), json!(["Reply", "nice to see you"]));
        ann.click("dialog [aria-label=Close]");
        ann.press("Thanks, see you on Monday");
        assert_eq!(ann.ask(WRITTEN), Value::Null);
        // In a timeline with no selected post, the reply shortcut has no target.
        ann.open(&format!("{gateway}/everybody"));
        ann.wait_for("main article [data-action=reply]");
        ann.press("rnice to see you");
        assert_eq!(ann.ask(WRITTEN), Value::Null);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn typing_outside_a_text_field_likes_and_boosts_nothing() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        let post = answer(&ann, "", "hello");
        ann.open(&format!("{gateway}/@ann/{post}"));
        ann.wait_for(".post.main [data-action=like]");
        // Fake the clock, so that a whole word takes longer than the page's timeout between two letters.
        ann.ask(
            "window.now = 10_000; performance.now = () => now; addEventListener('keydown', () => (now += 300), true)",
        );
        let pressed = "return document.querySelectorAll('.post.main [aria-pressed=true]').length";
        for text in ["beautiful", "thank you, that is a beautiful place", "klasse", "just so", "lol"] {
            ann.press(text);
            assert_eq!(ann.ask(pressed), 0, "{text}");
            ann.ask("now += 2_000");
        }
        ann.click(".post.main [data-action=like]");
        ann.press("beautiful");
        assert_eq!(ann.ask(pressed), 1);
        ann.ask("now += 2_000");
        ann.write("[aria-label=Back]", "jb");
        assert_eq!(ann.ask(pressed), 2);
        // After a key that is no shortcut, `j` selects the post again, although it is the only one.
        ann.press("q");
        ann.ask("now += 2_000");
        ann.press("js");
        assert_eq!(ann.ask(pressed), 3);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_open_dialog_says_what_went_wrong() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        ann.click("[data-action=write]");
        ann.give_files("dialog [type=file]", &[("a.jpg", &b"a"[..]); 5]);
        ann.wait_until("document.querySelector('dialog .notice')?.innerText.includes('up to 4 pictures')");
        let takes_taps = "return getComputedStyle(document.querySelector('dialog .notice')).pointerEvents !== 'none'";
        assert_eq!(ann.ask(takes_taps), false, "the notice may cover the dialog's buttons");
        ann.click("dialog [aria-label=Close]");
        ann.open(&format!("{gateway}/@ann"));
        ann.click("[data-action=edit-profile]");
        ann.wait_for("dialog textarea");
        ann.ask(
            "window.checks = 0;
            window.fetch = async (path) => {
                if (!path.endsWith('verify_credentials')) throw new TypeError('no connection');
                checks += 1;
                return new Promise(() => {});
            }",
        );
        ann.click("dialog [data-action=save]");
        ann.wait_until("document.querySelector('dialog .connection')?.innerText.includes('Reconnecting')");
        ann.click("dialog [aria-label=Close]");
        ann.wait_until("document.querySelector('#app > .connection')?.innerText.includes('Reconnecting')");
        assert_eq!(ann.ask("return checks"), 1, "the browser asks once who it is, whatever is opened and closed");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_user_whose_token_was_revoked_reads_anonymously() {
    in_browser(|driver, gateway| {
        let bob = Page::register(driver, gateway, "bob", "");
        answer(&bob, "", "hello");
        let ann = Page::register(driver, gateway, "ann", "");
        // Invalidate the token without the web UI noticing.
        let headers = "{ 'Content-Type': 'application/json' }";
        let end =
            format!("return fetch('/api/gaggle/account', {{ method: 'DELETE', headers: {headers}, body: '{{}}' }})");
        ann.ask(&format!("{end}.then(() => 0)"));
        ann.open(&format!("{gateway}/everybody"));
        ann.check(&["hello".into()]);
        answer(&bob, "", "and now?");
        ann.check(&["and now?".into()]);
    })
    .await;
}

/// The browser must keep its token, because a user without a password has no other way to log in.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_user_is_still_logged_in_after_a_suspension_is_lifted() {
    let Some(driver) = Driver::start() else { return };
    let cluster = Cluster::start_small(Ups::One).await;
    let [gateway, ..] = cluster.gateways();
    let ann = tokio::task::block_in_place(|| Page::register(&driver, &gateway, "ann", ""));
    cluster.gaggle(&["suspend", "ann", "--json"]).await.json();
    tokio::task::block_in_place(|| {
        ann.open(&gateway);
        ann.wait_until("document.querySelector('.login [role=alert]')?.innerText.includes('suspended')");
    });
    cluster.gaggle(&["suspend", "ann", "--undo", "--json"]).await.json();
    tokio::task::block_in_place(|| {
        ann.open(&gateway);
        ann.wait_for(".compose-here textarea");
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_invalid_url_does_not_break_an_older_browser() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        ann.ask("delete URL.parse");
        answer(&ann, "", "see http://localhost:PORT");
        ann.wait_until("document.querySelector('main article')?.innerText.includes('localhost:PORT')");
    })
    .await;
}

/// The post may still exist on the other side of a partition.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn deleting_a_post_that_the_host_lacks_shows_a_notice() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        open_menu(&ann, gateway, &answer(&ann, "", "hello"));
        ann.click("[data-action=trash]");
        ann.ask(r#"const send = fetch; window.fetch = (path, how) => send(how?.method === "DELETE" ? "/api/v1/statuses/1" : path, how)"#);
        ann.click("[data-action=confirm]");
        ann.wait_until("document.querySelector('.notice').innerText.includes('delete it again')");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn blocked_site_data_shows_what_to_allow() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        let source =
            "Object.defineProperty(window, 'localStorage', { get() { throw new DOMException('', 'SecurityError'); } })";
        let command = json!({"cmd": "Page.addScriptToEvaluateOnNewDocument", "params": {"source": source}});
        ann.send("/goog/cdp/execute", &command);
        ann.send("/refresh", &json!({}));
        ann.wait_until("document.body.innerText.includes('needs cookies')");
    })
    .await;
}

/// Some browsers mark every request from a service worker as same-origin, so a forwarded form would bypass that check.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_service_worker_does_not_forward_form_posts() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let worker = ann.ask(
            "return navigator.serviceWorker.ready.then(({ active }) => fetch(active.scriptURL)).then((one) => one.text())",
        );
        let taken = ann.ask(&format!(
            "const on = {{}}, taken = [];
            ((addEventListener, fetch) => {{ {} }})((type, then) => (on[type] = then), () => new Promise(() => {{}}));
            for (const method of ['GET', 'POST']) for (const path of ['/oauth/authorize', '/signup', '/static/x']) {{
                const request = {{ method, mode: 'navigate', url: location.origin + path }};
                on.fetch({{ request, respondWith: (answer) => taken.push(method) && answer.catch(() => {{}}) }});
            }}
            return taken",
            worker.as_str().unwrap()
        ));
        assert_eq!(taken, json!(["GET", "GET", "GET"]));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_abandoned_profile_edit_can_be_discarded() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.open(&format!("{gateway}/@ann"));
        let edit = || {
            ann.wait_until("!document.querySelector('dialog textarea')");
            ann.click("[data-action=edit-profile]");
            ann.wait_for("dialog textarea");
        };
        edit();
        ann.write("dialog textarea", "rude");
        ann.click("dialog [aria-label=Close]");
        edit();
        ann.click("[data-action=discard-edit]");
        ann.wait_until("document.querySelector('dialog textarea').value === ''");
        ann.click("dialog [aria-label=Close]");
        edit();
        assert_eq!(ann.ask("return document.querySelector('dialog textarea').value"), "");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_view_whose_code_failed_to_load_appears_without_a_reload() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        ann.devtools("Network.enable", &json!({}));
        ann.devtools("Network.setBypassServiceWorker", &json!({"bypass": true}));
        ann.devtools("Network.setBlockedURLs", &json!({"urls": ["*/access.js"]}));
        ann.open(&format!("{gateway}/settings"));
        ann.wait_for_text("This could not be loaded.");

        ann.devtools("Network.setBlockedURLs", &json!({"urls": []}));
        ann.wait_for("[data-action=delete-account]");
    })
    .await;
}
