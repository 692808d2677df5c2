//! Nothing is done that somebody has taken back, or pressed by mistake.

use serde_json::{Value, json};

use super::{Driver, PASSWORD, Page, answer, in_browser};
use gaggle_testkit::processes::{Cluster, Ups};

/// No request is answered from now on. `pass` ends all pauses, and tells which methods are asked for again.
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

/// Opens the menu of a post of one's own.
fn open_menu(ann: &Page, gateway: &str, post: &str) {
    ann.open(&format!("{gateway}/@ann/{post}"));
    ann.click("main article [aria-haspopup=menu]");
}

/// Presses a button without a connection, then takes that back: nothing more is sent.
fn check_taken_back(ann: &Page, button: &str, method: &str, take_back: impl FnOnce()) {
    let is_asked = |asked: &Value| asked.as_array().unwrap().contains(&json!(method));
    ann.wait_for(button);
    ann.ask(CUT);
    ann.click(button);
    ann.wait_until(&format!("asked.includes('{method}')"));
    assert!(is_asked(&ann.ask("return pass()")), "it is repeated until then");
    take_back();
    ann.wait_until("!document.querySelector('dialog')");
    assert!(!is_asked(&ann.ask("return pass()")), "{method} is sent after that was taken back");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn whoever_closes_a_dialog_takes_back_what_it_has_not_done_yet() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        let post = answer(&ann, "", "hello");
        ann.open(&format!("{gateway}/settings"));
        ann.click("[data-action=delete-account]");
        check_taken_back(&ann, "[data-action=confirm]", "DELETE", || ann.click("dialog .quiet-button"));
        open_menu(&ann, gateway, &post);
        ann.click("[data-action=edit]");
        check_taken_back(&ann, "dialog [data-action=send]", "PUT", || ann.click("dialog [aria-label=Close]"));
    })
    .await;
}

/// Each tab sends what waits. The other one has sent it, and the person may have taken it back there.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_boost_that_was_taken_back_does_not_come_again() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        let post = answer(&ann, "", "hello");
        ann.open(&format!("{gateway}/@ann/{post}"));
        check_taken_back(&ann, "main article [data-action=boost]", "POST", || {
            ann.ask(
                "const key = Object.keys(localStorage).find((key) => key.startsWith('outbox'));
                localStorage.removeItem(key);
                dispatchEvent(new StorageEvent('storage', { key, newValue: null }))",
            );
        });
    })
    .await;
}

/// A tab without a connection leaves to another one what was done in it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_tab_hears_what_another_one_has_done_for_it() {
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

/// Holds Enter on a button that asks first: the key that opens the question does not answer it, also if the browser fills in the password.
/// `focused` is the text of what has the focus then.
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

/// Words that are dictated, or typed with the focus elsewhere, act on posts unless the keys are off.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn single_keys_can_be_turned_off() {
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
        // Somebody turns them on in another tab.
        ann.ask("dispatchEvent(new StorageEvent('storage', { key: 'single-keys', newValue: 'on' }))");
        ann.press("n");
        ann.wait_for("dialog textarea");
    })
    .await;
}

/// What the open dialog is for, and what is written in it.
const WRITTEN: &str = "const dialog = document.querySelector('dialog');
    return dialog && [dialog.ariaLabel, dialog.querySelector('textarea').value]";

/// The answer to the first of two quick presses does not know of the second yet.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_pressed_button_stays_pressed_while_another_is_answered() {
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

/// Letters of an answer must not open an editor, which would take the rest of them for a new post.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_answer_is_never_posted_as_something_else() {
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
        // In a list, nobody knows which post is meant.
        ann.open(&format!("{gateway}/everybody"));
        ann.wait_for("main article [data-action=reply]");
        ann.press("rnice to see you");
        assert_eq!(ann.ask(WRITTEN), Value::Null);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn whoever_types_beside_the_field_likes_and_boosts_nothing() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        let post = answer(&ann, "", "hello");
        ann.open(&format!("{gateway}/@ann/{post}"));
        ann.wait_for(".post.main [data-action=like]");
        // Each word takes longer than the page waits for its next letter.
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
        // After a wrong key, j leads to the post again, though it is the only one.
        ann.press("f");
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
        let post = answer(&ann, "", "hello");
        open_menu(&ann, gateway, &post);
        ann.click("[data-action=edit]");
        ann.wait_for("dialog textarea");
        ann.ask(&format!("return fetch('/api/v1/statuses/{post}', {{ method: 'DELETE' }}).then(() => true)"));
        ann.click("dialog [data-action=send]");
        ann.wait_until("document.querySelector('dialog .notice')?.innerText.includes('not found')");
        let takes_taps = "return getComputedStyle(document.querySelector('dialog .notice')).pointerEvents !== 'none'";
        assert_eq!(ann.ask(takes_taps), false, "the notice may cover the dialog's buttons");
        ann.ask(
            "window.checks = 0;
            window.fetch = async (path) => {
                if (!path.endsWith('verify_credentials')) throw new TypeError('no connection');
                checks += 1;
                return new Promise(() => {});
            }",
        );
        ann.click("dialog [data-action=send]");
        ann.wait_until("document.querySelector('dialog .connection')?.innerText.includes('Reconnecting')");
        ann.click("dialog [aria-label=Close]");
        ann.wait_until("document.querySelector('#app > .connection')?.innerText.includes('Reconnecting')");
        assert_eq!(ann.ask("return checks"), 1, "the browser asks once who it is, whatever is opened and closed");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn whoever_was_logged_out_from_elsewhere_reads_as_a_stranger() {
    in_browser(|driver, gateway| {
        let bob = Page::register(driver, gateway, "bob", "");
        answer(&bob, "", "hello");
        let ann = Page::register(driver, gateway, "ann", "");
        // Her token ends, and the browser does not know.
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

/// Somebody without a password has nothing but the browser's token.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn whoever_was_suspended_by_mistake_comes_back() {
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
async fn a_link_that_is_no_address_does_not_stop_an_older_browser() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", "");
        ann.ask("delete URL.parse");
        answer(&ann, "", "see http://localhost:PORT");
        ann.wait_until("document.querySelector('main article')?.innerText.includes('localhost:PORT')");
    })
    .await;
}

/// It may be on the other side of a split.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn whoever_deletes_a_post_that_the_host_lacks_is_told() {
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
async fn a_browser_that_forbids_site_data_is_told_what_to_allow() {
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

/// Some browsers say of whatever the worker sends that it comes from our page.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_worker_of_the_page_sends_no_form_on() {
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
async fn a_change_of_the_profile_that_was_given_up_can_be_discarded() {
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
