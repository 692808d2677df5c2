//! The web UI in headless Chromium.
//!
//! The browser is driven by chromedriver (Debian's `chromium-driver`), which speaks WebDriver: JSON over HTTP.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::thread;

use serde_json::{Value, json};
use tokio::time::Instant;
use ureq::Agent;

use self::driver::Driver;
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::{Cluster, LOOK, PATIENCE, Ups};

mod audiences;
mod axe;
mod demo;
mod drafts;
mod driver;
mod everyday;
mod failover;
mod faithful;
mod federation;
mod first_day;
mod formats;
mod languages;
mod late;
mod length;
mod mistakes;
mod organisation;
mod partitions;
mod phone;
mod pictures;
mod polls;
mod privacy;
mod reach;
mod readers;
mod reading;
mod retries;
mod second_thoughts;
mod staff;

const PASSWORD: &str = "correct horse";

/// Whether the browser can reach the gateways.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Network {
    Cut,
    Whole,
}

/// One user's browser.
struct Page {
    agent: Agent,
    session: String,
    name: &'static str,
    /// The origins that it has opened.
    origins: Mutex<BTreeSet<String>>,
}

impl Page {
    /// Signs up through the API as an ordinary user, even if it is the first, and closes the welcome.
    fn register(driver: &Driver, gateway: &str, name: &'static str, password: &str) -> Self {
        let page = Self::new(driver, name);
        let mut user = Browser::at(gateway);
        user.post("/signup", json!({"username": name, "password": password})).ok();
        // Only the first user is offered the admin role, so this fails for the others.
        user.send("DELETE", "/api/gaggle/admin/offer", &Value::Null);
        let (key, value) = user.cookie.split_once('=').unwrap();
        let cookie = json!({"name": key, "value": value, "url": user.base, "httpOnly": true, "sameSite": "Lax"});
        page.send("/goog/cdp/execute", &json!({"cmd": "Network.setCookie", "params": cookie}));
        page.open(gateway);
        page.wait_for(".compose-here textarea");
        page.click("[data-action=close-welcome]");
        page
    }

    /// Takes a browser without any data.
    fn new(driver: &Driver, name: &'static str) -> Self {
        let agent = Agent::config_builder().http_status_as_error(false).timeout_global(Some(PATIENCE)).build().into();
        Self { session: driver.take_browser(&agent), agent, name, origins: Mutex::default() }
    }

    /// Signs up with the form of the web UI.
    fn sign_up(driver: &Driver, gateway: &str, name: &'static str, password: &str) -> Self {
        let page = Self::new(driver, name);
        page.open(&format!("{gateway}/signup"));
        page.write("[name=username]", name);
        page.write("[name=password]", password);
        page.click("[data-action=register]");
        page.wait_for(".compose-here textarea");
        page
    }

    fn send(&self, command: &str, body: &Value) -> Value {
        let url = format!("{}{command}", self.session);
        let mut answer = self.agent.post(&url).content_type("application/json").send(body.to_string()).unwrap();
        let mut answer: Value = serde_json::from_str(&answer.body_mut().read_to_string().unwrap()).unwrap();
        assert!(answer["value"]["error"].is_null(), "{}: {command}: {answer}", self.name);
        answer["value"].take()
    }

    fn open(&self, place: &str) {
        self.origins.lock().unwrap().insert(format!("http://{}", place.split('/').next().unwrap()));
        self.send("/url", &json!({"url": format!("http://{place}")}));
    }

    /// Runs a script in the page, and returns its result.
    fn ask(&self, script: &str) -> Value {
        self.send("/execute/sync", &json!({"script": script, "args": []}))
    }

    /// Waits for an enabled element that matches `selector`, and returns its WebDriver path.
    fn wait_for(&self, selector: &str) -> String {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let found = self.ask(&format!("return document.querySelector({:?})", format!("{selector}:enabled")));
            if let Some(id) = found.as_object().and_then(|found| found.values().next()) {
                return format!("/element/{}", id.as_str().unwrap());
            }
            assert!(Instant::now() < deadline, "{} does not see {selector}: {}", self.name, self.text());
            thread::sleep(LOOK);
        }
    }

    fn click(&self, selector: &str) {
        let element = self.wait_for(selector);
        self.uncover(selector);
        self.send(&format!("{element}/click"), &json!({}));
    }

    fn write(&self, selector: &str, text: &str) {
        self.send(&format!("{}/value", self.wait_for(selector)), &json!({"text": text}));
    }

    fn post(&self, text: &str) {
        self.write(".compose-here textarea", text);
        self.click("main [data-action=send]");
    }

    /// Waits until a condition in JavaScript holds.
    fn wait_until(&self, condition: &str) {
        let deadline = Instant::now() + PATIENCE;
        while self.ask(&format!("return (async () => Boolean({condition}))()")) != true {
            assert!(Instant::now() < deadline, "{} waits for {condition}: {}", self.name, self.text());
            thread::sleep(LOOK);
        }
    }

    /// Performs an action such as `follow` or `mute` on another account, through the API.
    fn act(&self, action: &str, other: &str) {
        let act = format!(
            "return fetch('/api/v1/accounts/lookup?acct={other}').then((found) => found.json())
                .then(({{ id }}) => fetch(`/api/v1/accounts/${{id}}/{action}`, {{ method: 'POST' }})).then(({{ ok }}) => ok)"
        );
        assert_eq!(self.ask(&act), true);
    }

    fn set_network(&self, network: Network) {
        let is_offline = network == Network::Cut;
        let conditions =
            json!({"offline": is_offline, "latency": 0, "download_throughput": -1, "upload_throughput": -1});
        self.send("/chromium/network_conditions", &json!({"network_conditions": conditions}));
    }

    fn text(&self) -> Value {
        self.ask("return document.body.innerText")
    }

    /// Waits until the page shows all these posts, and checks that it shows each once, and no error.
    fn check(&self, posts: &[String]) {
        const SHOWN: &str = "document.querySelector('[data-action=show-new]')?.click();
            return [...document.querySelectorAll('main article[data-post] .text')].map((text) => text.innerText.trim())";
        let deadline = Instant::now() + PATIENCE;
        loop {
            let mut shown = BTreeMap::<String, usize>::new();
            for text in self.ask(SHOWN).as_array().unwrap() {
                *shown.entry(text.as_str().unwrap().to_owned()).or_default() += 1;
            }
            let alerts = self.ask("return [...document.querySelectorAll('[role=alert]')].map((one) => one.innerText)");
            assert_eq!(alerts, json!([]), "{} sees an error", self.name);
            assert!(shown.values().all(|count| *count == 1), "{} sees a post twice: {shown:?}", self.name);
            if posts.iter().all(|post| shown.contains_key(post)) {
                return;
            }
            assert!(Instant::now() < deadline, "{} sees only {shown:?} of {posts:?}", self.name);
            thread::sleep(LOOK);
        }
    }
}

impl Drop for Page {
    fn drop(&mut self) {
        driver::release_browser(&self.agent, &self.session, self.origins.get_mut().unwrap());
    }
}

/// Runs a test of the web UI that needs no failover, with the address of a gateway.
async fn in_browser(test: impl FnOnce(&Driver, &str)) {
    let Some(driver) = Driver::start() else { return };
    let mut site = Single::prepare();
    site.start().await;
    tokio::task::block_in_place(|| test(&driver, &site.gateway()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_user_without_a_password_sets_one_to_log_out_and_can_delete_the_account() {
    in_browser(|driver, gateway| {
        let cat = Page::sign_up(driver, gateway, "cat", "");
        let log_in = || {
            cat.write(".login [name=username]", "cat");
            cat.write(".login [name=password]", PASSWORD);
            cat.click("[data-action=log-in]");
        };
        cat.open(&format!("{gateway}/@cat"));
        cat.click(".profile .menu button");
        cat.click("[data-action=logout]");
        cat.write("dialog [name=password]", PASSWORD);
        cat.click("[data-action=set-password]");
        log_in();
        cat.wait_for(".compose-here textarea");
        cat.open(&format!("{gateway}/settings"));
        cat.click("[data-action=leave]");
        log_in();
        cat.post("purr");
        cat.check(&["purr".into()]);
        cat.open(&format!("{gateway}/settings"));
        phone::check_saved(&cat);
        cat.click("[data-action=delete-account]");
        cat.write("dialog [name=current_password]", "wrong");
        cat.click("[data-action=confirm]");
        cat.wait_until("document.querySelector('dialog [role=alert]')?.innerText.includes('password is wrong')");
        cat.ask("document.querySelector('dialog [name=current_password]').value = ''");
        cat.write("dialog [name=current_password]", PASSWORD);
        cat.click("[data-action=confirm]");
        // A site without active users offers to create an account first.
        cat.wait_for(".login [name=username]");
        cat.wait_until(
            "[...document.querySelectorAll('.login button')].some((one) => one.innerText === 'Create account')",
        );
        cat.ask("[...document.querySelectorAll('.login button')].find((one) => one.innerText === 'Log in').click()");
        log_in();
        cat.wait_until("document.querySelector('.login [role=alert]')?.innerText.includes('deleted')");
        assert!(!cat.text().as_str().unwrap().contains("purr"), "{}", cat.text());
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_offline_like_survives_a_reload() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.post("hello");
        ann.wait_for("main article [data-action=like]");
        ann.set_network(Network::Cut);
        ann.click("main article [data-action=like]");
        ann.wait_for("main article [data-action=like][aria-pressed=true]");
        ann.post("later");
        ann.wait_until("document.querySelector('.on-its-way')?.innerText.includes('later')");
        ann.set_network(Network::Whole);
        ann.open(gateway);
        ann.check(&["hello".into(), "later".into()]);
        ann.wait_for("main article [data-action=like][aria-pressed=true]");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn unmuted_posts_return_in_chronological_order() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let bob = Page::register(driver, gateway, "bob", PASSWORD);
        ann.act("follow", "bob");
        answer(&bob, "", "first");
        ann.check(&["first".into()]);
        ann.act("mute", "bob");
        ann.open(gateway);
        ann.post("second");
        ann.check(&["second".into()]);
        ann.act("unmute", "bob");
        for place in ["/everybody", "/"] {
            ann.ask(&format!("document.querySelector('[data-place=\"{place}\"]').click()"));
            ann.wait_until(&format!("document.querySelector('main[data-place=\"{place}\"]')"));
        }
        let shown = "[...document.querySelectorAll('main article .text')].map((text) => text.innerText.trim()).join()";
        ann.wait_until(&format!("{shown} === 'second,first'"));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_offline_logout_completes_after_reconnecting() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.open(&format!("{gateway}/settings"));
        ann.wait_for("[data-action=leave]");
        ann.set_network(Network::Cut);
        ann.click("[data-action=leave]");
        ann.wait_until("document.querySelector('.connection')?.innerText.includes('You will be logged out')");
        ann.set_network(Network::Whole);
        ann.open(gateway);
        ann.wait_for(".login [name=username]");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_open_page_shows_changes_made_elsewhere() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.post("hello");
        ann.wait_for("main article [data-action=reply]");
        let bob = Page::register(driver, gateway, "bob", PASSWORD);
        bob.open(&format!("{gateway}/everybody"));
        bob.click("main article [data-action=reply]");
        bob.write("dialog textarea", "hi");
        bob.click("dialog [data-action=send]");
        ann.wait_for("main article [aria-label='Reply, 1']");
        // The public timeline omits replies to other users.
        bob.wait_for("main article [aria-label='Reply, 1']");
        assert_eq!(bob.ask("return document.querySelectorAll('main article').length"), 1);

        let count = |count: u32| format!("document.querySelector('nav .badge')?.innerText === '{count}'");
        let mention = answer(&bob, "", "hello @ann");
        ann.wait_until(&count(2));
        bob.ask(&format!("return fetch('/api/v1/statuses/{mention}', {{ method: 'DELETE' }}).then(() => true)"));
        ann.wait_until(&count(1));

        ann.click("main article [aria-haspopup=menu]");
        ann.click("[data-action=edit]");
        ann.write("dialog textarea", ", world");
        ann.click("dialog [data-action=send]");
        ann.click("main article [data-action=versions]");
        ann.wait_until("document.querySelector('dialog .versions')");
        assert_eq!(ann.ask("return document.activeElement.tagName"), "H2", "the keyboard scrolls them");
        let versions = "return [...document.querySelectorAll('dialog .text')].map((text) => text.innerText.trim())";
        assert_eq!(ann.ask(versions), json!(["hello, world", "hello"]));

        bob.wait_for("aside [aria-label='Follow ann']");
        bob.click("main [data-author=ann] [aria-haspopup=menu]");
        bob.click("[data-action=block]");
        bob.click("[data-action=confirm]");
        assert_eq!(bob.ask("return document.querySelector('aside [aria-label=\"Follow ann\"]')"), Value::Null);

        let leave = "return fetch('/api/gaggle/access').then((found) => found.json())
            .then(({ devices }) => fetch(`/api/gaggle/access/${devices[0].id}`, { method: 'DELETE' })).then(({ ok }) => ok)";
        assert_eq!(ann.ask(leave), true);
        ann.wait_for(".login [name=username]");
    })
    .await;
}

/// The browser caches the page for offline use, and a user may have logged in since it was cached.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_cached_page_waits_for_a_gateway_and_knows_who_is_logged_in() {
    let Some(driver) = Driver::start() else { return };
    let mut cluster = Cluster::start_small(Ups::One).await;
    let [gateway, ..] = cluster.gateways();
    let ann = tokio::task::block_in_place(|| {
        let ann = Page::register(&driver, &gateway, "ann", PASSWORD);
        ann.ask("return navigator.serviceWorker.ready.then(() => true)");
        ann.wait_until("await caches.match('/')");
        ann.open(&format!("{gateway}/settings"));
        ann.click("[data-action=leave]");
        ann.wait_for(".login [name=username]");
        ann.ask("return caches.keys().then((names) => Promise.all(names.map((name) => caches.delete(name))))");
        ann.open(&gateway);
        ann.wait_until("await caches.match('/')");
        ann.write(".login [name=username]", "ann");
        ann.write(".login [name=password]", PASSWORD);
        ann.click("[data-action=log-in]");
        ann.wait_for(".compose-here textarea");
        ann
    });
    cluster.stop();
    tokio::task::block_in_place(|| {
        ann.open(&gateway);
        ann.wait_for(".compose-here textarea");
        ann.ask("localStorage.clear()");
        ann.open(&gateway);
        ann.wait_until("document.querySelector('.connection')?.innerText.includes('Reconnecting')");
    });
    cluster.start_again().await;
    tokio::task::block_in_place(|| ann.wait_for(".compose-here textarea"));
}

/// Posts `text` through the API, as a reply unless `to` is empty, and returns its id.
fn answer(person: &Page, to: &str, text: &str) -> String {
    let body = json!({"status": text, "in_reply_to_id": to});
    let headers = "{ 'Content-Type': 'application/json' }";
    let send =
        format!("fetch('/api/v1/statuses', {{ method: 'POST', headers: {headers}, body: JSON.stringify({body}) }})");
    person
        .ask(&format!("return {send}.then((found) => found.json()).then(({{ id }}) => id)"))
        .as_str()
        .unwrap()
        .to_owned()
}

/// A rejected post reopens for editing with its content warning and parent, and leaves other drafts alone. The rejected
/// posts of another user of this browser are not shown.
fn check_refused(ann: &Page, gateway: &str, post: &str) {
    let me = ann.ask("return JSON.parse(localStorage.getItem('me')).id");
    let refused =
        |by| json!({"key": by, "by": by, "text": "hot tea", "warning": "a tea", "reply": post, "refusal": "no"});
    let late = json!({"key": "late", "by": me, "text": "me, too", "reply": "1", "refusal": "The post you replied to is no longer available."});
    let refused = json!([refused(&json!("somebody else")), refused(&me), late]);
    ann.ask(&format!("localStorage.setItem('outbox', JSON.stringify({refused}))"));
    for purpose in [&format!("reply {post}"), "post"] {
        ann.ask(&format!("localStorage.setItem('draft ' + {me} + ' {purpose}', 'begun')"));
    }
    ann.open(gateway);
    ann.wait_for(".refused button");
    assert_eq!(ann.ask("return document.querySelectorAll('.refused').length"), 2);
    ann.click(".refused .button");
    ann.wait_for("dialog textarea");
    let shown = "return ['textarea', '.about'].map((one) => document.querySelector(`dialog ${one}`)?.value)
        .concat(document.querySelector('dialog blockquote .text').innerText.trim())";
    assert_eq!(ann.ask(shown), json!(["hot tea", "a tea", "who comes?"]));
    // The character count includes the warning, and counts a tab as the spaces that the server expands it to.
    ann.ask(
        "const area = document.querySelector('dialog textarea');
        area.value = 'hot\\ttea';
        area.dispatchEvent(new Event('input'))",
    );
    ann.wait_until("document.querySelector('dialog .count').dataset.count === '985'");
    ann.click("dialog [data-action=send]");
    ann.wait_until("document.querySelectorAll('.refused:not(.on-its-way)').length === 1");
    ann.click(".refused .button");
    ann.wait_for("dialog textarea");
    let written = "return [...document.querySelectorAll('textarea')].map((area) => area.value)";
    assert_eq!(ann.ask(written), json!(["begun", "me, too"]));
    ann.click("dialog [data-action=send]");
    ann.wait_until("[...document.querySelectorAll('main article .text')].some((text) => text.innerText === 'me, too')");
    let answers = format!("return fetch('/api/v1/statuses/{post}/context').then((found) => found.json())");
    let is_answer = |answer: &Value| answer["spoiler_text"] == "a tea" && answer["in_reply_to_id"] == post;
    assert!(ann.ask(&answers)["descendants"].as_array().unwrap().iter().any(is_answer));
    // A post that is resent unchanged keeps its idempotency key, because an earlier attempt may have been stored.
    let again = json!([{"key": "first", "by": me, "text": "once", "warning": "", "refusal": "no room"}]);
    ann.ask(&format!("localStorage.setItem('outbox', JSON.stringify({again}))"));
    ann.open(gateway);
    ann.wait_for(".refused button");
    ann.ask("const ask = fetch; window.fetch = (to, how) => ((window.key ??= new Headers(how?.headers).get('Idempotency-Key')), ask(to, how))");
    ann.click(".refused .button");
    ann.wait_for("dialog textarea");
    ann.click("dialog [data-action=send]");
    ann.wait_until("!document.querySelector('.refused')");
    assert_eq!(ann.ask("return window.key"), "first");
    ann.ask("localStorage.clear()");
}

/// Navigating back closes an open dialog and restores the thread's scroll position.
fn check_places(ann: &Page, gateway: &str, post: &str) {
    for number in 0..12 {
        answer(ann, post, &format!("I do {number}"));
    }
    ann.open(&format!("{gateway}/@ann/{post}"));
    ann.wait_until("document.querySelectorAll('.thread .item').length >= 12");
    answer(ann, post, "I come, too");
    ann.wait_until("document.querySelector('.thread .item:last-child').innerText.includes('I come, too')");
    ann.ask("scrollTo(0, 700)");
    ann.ask("document.querySelector('.thread .item:last-child .name').click()");
    ann.wait_until("document.querySelector('.profile')");
    ann.click("main article [data-action=reply]");
    ann.wait_for("dialog textarea");
    ann.ask("history.back()");
    ann.wait_until("!document.querySelector('dialog') && document.querySelector('.profile')");
    ann.ask("history.back()");
    ann.wait_until("document.querySelector('.thread .item')");
    assert_eq!(ann.ask("return [scrollY, document.querySelector('dialog')]"), json!([700, null]));
}

/// The Enter key that confirms an input method's composition does not accept a suggestion.
fn check_composing(ann: &Page, gateway: &str) {
    ann.open(gateway);
    ann.write(".compose-here textarea", "hi @an");
    ann.wait_until("document.querySelector('.options')");
    let press = |is_composing: bool| {
        let event = format!("{{ key: 'Enter', isComposing: {is_composing}, bubbles: true }}");
        ann.ask(&format!(
            "const area = document.querySelector('.compose-here textarea');
            area.dispatchEvent(new KeyboardEvent('keydown', {event}));
            return area.value"
        ))
    };
    assert_eq!([press(true), press(false)], ["hi @an", "hi @ann "]);
}

/// Ctrl+Enter sends the typed text without accepting a suggestion. In a menu, letters select items and do not act as
/// shortcuts on the post.
fn check_keys(ann: &Page, gateway: &str) {
    ann.open(gateway);
    ann.write(".compose-here textarea", "hi @an");
    ann.wait_until("document.querySelector('.options')");
    ann.write(".compose-here textarea", "\u{e009}\u{e007}");
    ann.wait_until("document.querySelector('main article .text')?.innerText.trim().endsWith('hi @an')");
    ann.click("[data-action=write]");
    ann.write("dialog textarea", "by and by\u{e009}\u{e007}");
    ann.wait_until("document.querySelector('main article .text').innerText.trim() === 'by and by'");
    assert_eq!(ann.ask("return document.querySelector('dialog')"), Value::Null, "the key opens no other one");
    ann.click("main article [aria-haspopup=menu]");
    ann.write("main article [role=menuitem]", "ld");
    let chosen =
        "return [document.activeElement.dataset.action, document.querySelector('[data-action=like]').ariaPressed]";
    assert_eq!(ann.ask(chosen), json!(["trash", "false"]));
}

/// A login link for another account asks before it switches accounts.
fn check_link(ann: &Page, gateway: &str) {
    ann.open(&format!("{gateway}/login?username=Bob&code=used"));
    ann.wait_for("[data-action=confirm]");
    assert!(ann.text().as_str().unwrap().contains("You are logged in as @ann. Switch to @bob?"), "{}", ann.text());
    ann.click("[data-action=confirm]");
    ann.wait_until("document.querySelector('.card h1')?.innerText === 'Log in as @bob'");
    ann.click(".card button");
    ann.wait_until("document.querySelector('.login [role=alert]')?.innerText.includes('expired or was already used')");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_editor_and_navigation_preserve_unfinished_work() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let post = answer(&ann, "", "who comes?");
        check_refused(&ann, gateway, &post);
        check_places(&ann, gateway, &post);
        check_composing(&ann, gateway);
        check_keys(&ann, gateway);
        check_link(&ann, gateway);
    })
    .await;
}

/// The tabs of a browser share its cookie.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_post_is_not_sent_as_the_user_who_logged_in_from_another_tab() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let body = json!({"username": "bob", "agreement": true});
        let headers = "{ 'Content-Type': 'application/json' }";
        let enter = format!("fetch('/signup', {{ method: 'POST', headers: {headers}, body: JSON.stringify({body}) }})");
        ann.write(".compose-here textarea", "by ann");
        let send = "document.querySelector('main [data-action=send]')?.click()";
        ann.ask(&format!("return {enter}.then(() => {send})"));
        ann.open(gateway);
        ann.wait_until("document.querySelector('.account .acct')?.innerText === '@bob'");
        ann.post("by bob");
        ann.check(&["by bob".into()]);
        let everybody = "return fetch('/api/v1/timelines/public').then((found) => found.json())
            .then((posts) => posts.map((post) => post.content + post.account.acct))";
        assert_eq!(ann.ask(everybody), json!(["<p>by bob</p>bob"]));
    })
    .await;
}
