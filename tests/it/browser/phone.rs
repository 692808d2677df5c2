//! The web UI on phones, which have small screens and slow connections, and which suspend and reload pages.

use serde_json::json;

use super::{PASSWORD, Page, answer, in_browser};

impl Page {
    /// Sets the size of the viewport.
    pub(super) fn set_size(&self, width: u32, height: u32) {
        let size = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.send("/goog/cdp/execute", &json!({"cmd": "Emulation.setDeviceMetricsOverride", "params": size}));
    }

    /// Scrolls an element out from under a phone's navigation bar, where chromedriver would consider it visible.
    pub(super) fn uncover(&self, selector: &str) {
        self.ask(&format!(
            "const element = document.querySelector({selector:?});
            const bar = document.querySelector('.main-nav')?.getBoundingClientRect();
            if (bar?.top > 0 && element?.closest('main') && element.getBoundingClientRect().bottom > bar.top)
                element.scrollIntoView({{ block: 'nearest' }})"
        ));
    }

    fn reload(&self) {
        self.send("/refresh", &json!({}));
    }
}

/// A script that fetches a response whose headers arrive at once, and whose body arrives one byte every four seconds of
/// a fake clock. It returns the body and the number of attempts.
const SLOW_RESPONSE: &str = r#"
    const { get } = await import(document.querySelector("[href$='/api.js']").href);
    const timers = [];
    let [now, asked] = [0, 0];
    window.setTimeout = (run, after) => timers.push({ run, at: now + after });
    window.clearTimeout = (id) => delete timers[id - 1];
    const pass = (time) => {
        now += time;
        timers.forEach(({ run, at }, index) => at <= now && (delete timers[index], run()));
    };
    window.fetch = async (path, { signal }) => {
        asked++;
        const parts = [..."[1,2,3,4,5,6,7]"];
        const pull = (body) => {
            pass(4_000);
            if (signal.aborted) body.error(signal.reason);
            else if (parts.length > 0) body.enqueue(new TextEncoder().encode(parts.shift()));
            else body.close();
        };
        return new Response(new ReadableStream({ pull }, { highWaterMark: 0 }));
    };
    return [await get("/slow"), asked];"#;

fn check_slow_connection(ann: &Page) {
    assert_eq!(ann.ask(&format!("return (async () => {{ {SLOW_RESPONSE} }})()")), json!([[1, 2, 3, 4, 5, 6, 7], 1]));
}

/// Follow suggestions appear in one place: in the sidebar on a wide screen, and in the main column on a narrow one.
fn check_suggestions(ann: &Page) {
    ann.set_size(360, 640);
    ann.reload();
    ann.wait_until("document.querySelector('main .panel') && !document.querySelector('aside .panel')");
    ann.set_size(1280, 800);
    ann.wait_until("document.querySelector('aside .panel') && !document.querySelector('main .panel')");
}

/// The text of the first post on the screen.
const FIRST: &str = "[...document.querySelectorAll('main article')]
    .find((post) => post.getBoundingClientRect().bottom > 0)?.querySelector('.text').innerText.trim()";

/// More than a page of posts arrives while the stream is disconnected. A user who has scrolled down keeps that
/// position.
fn check_absence(ann: &Page, bob: &Page) {
    for number in 0..25 {
        answer(bob, "", &format!("old {number}"));
    }
    ann.reload();
    ann.wait_until("document.querySelectorAll('main article').length >= 20");
    ann.ask(
        r#"scrollTo(0, 900);
        return import(document.querySelector("[href$='/lists.js']").href).then(({ listAt }) => {
            const home = listAt("/api/v1/timelines/home");
            const { take } = home;
            home.take = () => {};
            window.wake = () => take.call(home, "open");
        })"#,
    );
    let first = ann.ask(&format!("return {FIRST}"));
    for number in 0..25 {
        answer(bob, "", &format!("new {number}"));
    }
    ann.ask("wake()");
    ann.wait_until("document.querySelector('[data-action=show-new]')?.innerText === '20+ new posts'");
    assert_eq!(ann.ask(&format!("return {FIRST}")), first);
    // A busy browser reports several changes of visibility at once, the oldest first.
    ann.ask(
        "window.IntersectionObserver = class extends IntersectionObserver {
            constructor(report, options) { super((entries) => report([{ isIntersecting: false }, ...entries]), options); }
        }",
    );
    ann.click("[data-action=show-new]");
    ann.wait_until(&format!("{FIRST} === 'new 24'"));
    ann.ask("scrollTo(0, document.body.scrollHeight)");
    // Nothing is missing in between.
    ann.wait_until("document.querySelector('main').innerText.includes('new 0')");
}

/// A reload restores the post that the user was reading, although a new post has shifted the timeline.
fn check_reload(ann: &Page, bob: &Page) {
    ann.wait_until("document.querySelectorAll('main article').length >= 40");
    ann.ask("scrollTo(0, document.querySelectorAll('main article')[35].offsetTop + 30)");
    let first = ann.ask(&format!("return {FIRST}"));
    answer(bob, "", "newest");
    ann.reload();
    ann.wait_until(&format!("{FIRST} === {first}"));
}

/// The back arrow returns to the web UI's previous view, even after a reload, and finally to the home timeline.
fn check_back(ann: &Page, gateway: &str, post: &str) {
    ann.open(&format!("{gateway}/everybody"));
    ann.open(&format!("{gateway}/@bob/{post}"));
    ann.wait_until("document.querySelector('.post.main')");
    ann.ask("document.querySelector('.post.main .name').click()");
    ann.wait_until("document.querySelector('.profile')");
    ann.reload();
    ann.click("[aria-label=Back]");
    ann.wait_until("document.querySelector('.post.main')");
    ann.click("[aria-label=Back]");
    ann.wait_until("document.querySelector('main').dataset.place === '/'");
}

/// Notifications that arrive in a hidden tab stay unread until the tab is shown.
fn check_unseen(ann: &Page, bob: &Page, gateway: &str) {
    ann.open(&format!("{gateway}/notifications"));
    ann.wait_until("document.querySelector('main .empty')");
    ann.ask("Object.defineProperty(document, 'hidden', { value: true, configurable: true })");
    answer(bob, "", "hello @ann");
    ann.wait_until("document.querySelector('main article')");
    answer(bob, "", "are you there, @ann?");
    ann.wait_until("document.querySelector('nav .badge')?.innerText === '2'");
    let is_beside = "const [badge, label] = ['.badge', '[data-place=\"/notifications\"] .label']
            .map((one) => document.querySelector(`nav ${one}`).getBoundingClientRect());
        return badge.left >= label.right";
    assert_eq!(ann.ask(is_beside), true);
    ann.ask("delete document.hidden; document.dispatchEvent(new Event('visibilitychange'))");
    ann.wait_until("!document.querySelector('nav .badge')");
}

/// The send button of a long reply stays visible when the keyboard covers half of the screen.
fn check_keyboard(ann: &Page, gateway: &str, post: &str) {
    ann.set_size(360, 370);
    ann.open(&format!("{gateway}/@bob/{post}"));
    ann.click(".post.main [data-action=reply]");
    ann.write("dialog textarea", &"as I said ".repeat(50));
    let seen = "const button = document.querySelector('dialog [data-action=send]');
        const { left, bottom } = button.getBoundingClientRect();
        return document.elementFromPoint(left + 20, bottom - 2) === button";
    assert_eq!(ann.ask(seen), true);
}

/// On a narrow screen, the search shortcut opens the search page and focuses its field.
fn check_search(ann: &Page) {
    ann.click("dialog [aria-label=Close]");
    ann.press("/");
    ann.wait_until("document.activeElement.matches('main [type=search]')");
}

/// A long word in a content warning leaves space for the button that expands the post.
fn check_warning(ann: &Page) {
    ann.set_size(320, 640);
    ann.write(".compose-here textarea", "some ");
    ann.click("main [data-action=warn]");
    // Enter moves the focus from the warning to the text.
    ann.write("main .about", &format!("{}\n", "long".repeat(20)));
    ann.wait_until(
        "document.activeElement.matches('.compose-here textarea') && document.activeElement.value === 'some '",
    );
    ann.post("word");
    ann.click("main [data-action=unfold]");
    ann.wait_for("main [data-action=unfold][aria-expanded=true]");
    // A dialog's long title leaves space for its close button.
    ann.click("[data-action=write]");
    ann.wait_for("dialog textarea");
    let is_whole = "const dialog = document.querySelector('dialog');
        dialog.querySelector('h2').textContent = 'long'.repeat(20);
        return dialog.scrollWidth <= dialog.clientWidth";
    assert_eq!(ann.ask(is_whole), true);
    ann.click("dialog [aria-label=Close]");
    // A menu stays within the viewport even if its button is at the left edge. The scroll bar takes 15 pixels here.
    ann.set_size(335, 640);
    ann.ask("document.querySelector('nav [href=\"/@ann\"]').click()");
    ann.wait_for(".profile [aria-haspopup=menu]");
    ann.click(".profile [aria-haspopup=menu]");
    ann.wait_until("document.querySelector('[role=menu]')?.getBoundingClientRect().left >= 0");
    ann.ask("history.back()");
    ann.wait_for(".compose-here textarea");
    ann.set_size(1280, 800);
}

/// A very long display name wraps instead of widening the page. A short one is not truncated beside a long handle.
fn check_names(ann: &Page, bob: &Page, gateway: &str) {
    let change = json!({"display_name": "W".repeat(50)});
    let headers = "{ 'Content-Type': 'application/json' }";
    bob.ask(&format!(
        "const change = {{ method: 'PATCH', headers: {headers}, body: JSON.stringify({change}) }};
        return fetch('/api/v1/accounts/update_credentials', change).then(() => 0)"
    ));
    ann.set_size(390, 800);
    ann.open(&format!("{gateway}/@bob"));
    ann.wait_until(
        "document.querySelector('main article') && document.querySelector('.profile h2').innerText[0] === 'W'",
    );
    let is_whole = "const [name, acct] = document.querySelectorAll('main article header > *');
        [name.textContent, acct.textContent] = ['Konstantin', '@konstantin_von_hohenstein'];
        return [document.documentElement, name].every((one) => one.scrollWidth <= one.clientWidth)";
    assert_eq!(ann.ask(is_whole), true);
    ann.set_size(1280, 800);
}

/// The badge counts more than one page of notifications, and excludes those from muted accounts.
fn check_count(ann: &Page, bob: &Page, gateway: &str) {
    for number in 0..32 {
        answer(bob, "", &format!("@ann {number}"));
    }
    ann.open(&format!("{gateway}/@bob"));
    ann.wait_until("document.querySelector('nav .badge')?.innerText === '32'");
    ann.click(".profile [aria-haspopup=menu]");
    ann.click("[data-action=mute]");
    ann.wait_until("!document.querySelector('nav .badge')");
}

/// The user can download a file with their posts.
pub(super) fn check_saved(cat: &Page) {
    cat.ask(
        "URL.createObjectURL = (file) => (file.text().then((text) => (window.saved = JSON.parse(text))), 'data:,');
        HTMLAnchorElement.prototype.click = () => {}",
    );
    cat.click("[data-action=save-posts]");
    cat.wait_until("window.saved");
    let saved = cat.ask("return [saved.name, saved.posts.map((post) => post.content)]");
    assert_eq!(saved, json!(["cat", ["<p>purr</p>"]]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_web_ui_fits_a_phone_and_keeps_the_reading_position() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let bob = Page::register(driver, gateway, "bob", PASSWORD);
        let post = answer(&bob, "", "first");
        check_unseen(&ann, &bob, gateway);
        check_keyboard(&ann, gateway, &post);
        check_search(&ann);
        check_back(&ann, gateway, &post);
        check_suggestions(&ann);
        check_warning(&ann);
        ann.act("follow", "bob");
        check_absence(&ann, &bob);
        check_reload(&ann, &bob);
        check_slow_connection(&ann);
        check_names(&ann, &bob, gateway);
        check_count(&ann, &bob, gateway);
    })
    .await;
}
