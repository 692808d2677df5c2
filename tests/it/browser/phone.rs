//! What phones need: a small screen, a slow line, and a page that sleeps and is loaded anew.

use serde_json::json;

use super::{PASSWORD, Page, answer, in_browser};

impl Page {
    /// Gives the page the size of another screen.
    pub(super) fn set_size(&self, width: u32, height: u32) {
        let size = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.send("/goog/cdp/execute", &json!({"cmd": "Emulation.setDeviceMetricsOverride", "params": size}));
    }

    /// Scrolls an element out from under a phone's navigation bar, where chromedriver would take it for visible.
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

/// A response whose headers come at once and whose parts come every four seconds, by a clock of its own.
const SLOW_ANSWER: &str = r#"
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

fn check_slow_line(ann: &Page) {
    assert_eq!(ann.ask(&format!("return (async () => {{ {SLOW_ANSWER} }})()")), json!([[1, 2, 3, 4, 5, 6, 7], 1]));
}

/// People to follow are looked for once: beside the list where there is room, else in it.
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

/// More is new than a page of the list holds, after a time in which nothing was heard. Whoever reads further down keeps the place.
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

/// A post that was read further down is there again after a reload, though another one has come before it.
fn check_reload(ann: &Page, bob: &Page) {
    ann.wait_until("document.querySelectorAll('main article').length >= 40");
    ann.ask("scrollTo(0, document.querySelectorAll('main article')[35].offsetTop + 30)");
    let first = ann.ask(&format!("return {FIRST}"));
    answer(bob, "", "newest");
    ann.reload();
    ann.wait_until(&format!("{FIRST} === {first}"));
}

/// The arrow leads back to where one came from in the page, also after a reload, and then home.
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

/// What comes while other tabs are in front is unread until somebody sees it.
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

/// The keyboard leaves half of the screen. What sends a long text is in it.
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

/// Where the search has a page of its own, its key leads into the field there.
fn check_search(ann: &Page) {
    ann.click("dialog [aria-label=Close]");
    ann.press("/");
    ann.wait_until("document.activeElement.matches('main [type=search]')");
}

/// A long word leaves room for the button that shows what is behind a warning.
fn check_warning(ann: &Page) {
    ann.set_size(320, 640);
    ann.write(".compose-here textarea", "some ");
    ann.click("main [data-action=warn]");
    // Enter leads to the text.
    ann.write("main .about", &format!("{}\n", "long".repeat(20)));
    ann.wait_until(
        "document.activeElement.matches('.compose-here textarea') && document.activeElement.value === 'some '",
    );
    ann.post("word");
    ann.click("main [data-action=unfold]");
    ann.wait_for("main [data-action=unfold][aria-expanded=true]");
    // So does the title of a dialog, for the button that closes it.
    ann.click("[data-action=write]");
    ann.wait_for("dialog textarea");
    let is_whole = "const dialog = document.querySelector('dialog');
        dialog.querySelector('h2').textContent = 'long'.repeat(20);
        return dialog.scrollWidth <= dialog.clientWidth";
    assert_eq!(ann.ask(is_whole), true);
    ann.click("dialog [aria-label=Close]");
    // A menu stays inside, also if its button is at the left. Here, a scroll bar takes 15 pixels.
    ann.set_size(335, 640);
    ann.ask("document.querySelector('nav [href=\"/@ann\"]').click()");
    ann.wait_for(".profile [aria-haspopup=menu]");
    ann.click(".profile [aria-haspopup=menu]");
    ann.wait_until("document.querySelector('[role=menu]')?.getBoundingClientRect().left >= 0");
    ann.ask("history.back()");
    ann.wait_for(".compose-here textarea");
    ann.set_size(1280, 800);
}

/// A name that is one long word is broken where it has room. Beside a long handle, it stays whole.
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

/// More is new than a page of the list holds. What somebody did who is muted does not count.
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

/// The browser gets a file with all that one wrote.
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
async fn a_phone_keeps_the_place_and_asks_for_no_more_than_it_shows() {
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
        check_slow_line(&ann);
        check_names(&ann, &bob, gateway);
        check_count(&ann, &bob, gateway);
    })
    .await;
}
