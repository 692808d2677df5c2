//! A member's chats, and the conveniences around reading and writing. The other accounts act through the API.

use serde_json::{Value, json};

use crate::browser::{PASSWORD, Page, in_browser};
use gaggle_testkit::http::posts::{eventually, post, users};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

impl Page {
    pub(crate) fn devtools(&self, command: &str, params: &Value) -> Value {
        self.send("/goog/cdp/execute", &json!({"cmd": command, "params": params}))
    }

    /// Clicks a link, which must be visible.
    fn tap(&self, selector: &str) {
        self.wait_until(&format!("document.querySelector({selector:?})"));
        let found = self.ask(&format!("return document.querySelector({selector:?})"));
        let id = text(found.as_object().unwrap().values().next().unwrap());
        self.send(&format!("/element/{id}/click"), &json!({}));
    }

    /// Waits until a condition holds. A check that a reload interrupts is repeated.
    pub(crate) fn wait_across_reloads(&self, condition: &str) {
        let script = json!({"script": format!("return Boolean({condition})"), "args": []}).to_string();
        eventually(condition, || {
            let request = self.agent.post(format!("{}/execute/sync", self.session)).content_type("application/json");
            let response = request.send(&script).unwrap().body_mut().read_to_string().unwrap();
            (response.parse::<Value>().unwrap()["value"] == true).then_some(())
        });
    }

    /// Waits until the matching elements have exactly these texts.
    pub(crate) fn wait_for_texts(&self, selector: &str, texts: &[&str]) {
        let shown = format!("[...document.querySelectorAll({selector:?})].map((one) => one.textContent.trim())");
        self.wait_until(&format!("{shown}.join('|') === {}", json!(texts.join("|"))));
    }
}

/// The page reloads itself until its code arrives.
fn check_failed_load(ann: &Page, gateway: &str) {
    ann.devtools("Network.enable", &json!({}));
    ann.devtools("Network.setBypassServiceWorker", &json!({"bypass": true}));
    ann.devtools("Network.setBlockedURLs", &json!({"urls": ["*/main.js"]}));
    ann.open(gateway);
    ann.devtools("Network.setBlockedURLs", &json!({"urls": []}));
    ann.wait_across_reloads("document.querySelector('.compose-here textarea')");
    ann.devtools("Network.setBypassServiceWorker", &json!({"bypass": false}));
    ann.devtools("Network.disable", &json!({}));
}

fn inbox(app: &App) -> Vec<Value> {
    app.get("/api/v1/conversations").as_array().unwrap().clone()
}

/// Mentioning an account that is not part of a chat sends it nothing until the user confirms.
fn check_outsiders(ann: &Page, dora: &App, gateway: &str) {
    ann.open(&format!("{gateway}/@bob"));
    ann.click(".profile [data-action=message]");
    ann.write("main textarea", "Do not tell @dora.\n");
    ann.wait_until("document.activeElement.matches('.outsiders')");
    ann.check_accessibility("outsiders");
    ann.click("[data-action=keep-writing]");
    ann.write("main textarea", "\n");
    ann.click("[data-action=omit-recipients]");
    ann.wait_for_texts(".message .text", &["Do not tell dora."]);
    assert_eq!(inbox(dora), Vec::<Value>::new());

    ann.write("main textarea", "Welcome, @dora!\n");
    ann.click("[data-action=add-recipients]");
    ann.wait_for_texts(".message .text", &["Welcome, @dora!"]);
    assert!(text(&inbox(dora)[0]["last_status"]["content"]).contains("Welcome"));
}

/// Direct messages appear neither as notifications nor on a profile, even if they would fill a page of notifications.
fn check_messages_stay(ann: &Page, bob: &App, gateway: &str) {
    const BADGE: &str = "[href='/notifications'] .badge";
    ann.open(gateway);
    ann.post("For everybody");
    bob.post("Hello @ann");
    ann.wait_for_texts(BADGE, &["1"]);
    for number in 0..31 {
        post(bob, &json!({"status": format!("@ann {number}"), "visibility": "direct"}));
    }
    bob.post("Goodbye @ann");
    ann.wait_for_texts(BADGE, &["2"]);
    ann.check(&["For everybody".into()]);
    ann.open(&format!("{gateway}/@ann/with_replies"));
    ann.wait_for_texts("main article .text", &["For everybody"]);
    ann.wait_for_texts(BADGE, &["2"]);
    ann.follow_link("/notifications");
    ann.wait_for_texts("main article .text", &["Goodbye @ann", "Hello @ann"]);
}

fn check_emoji(ann: &Page, gateway: &str) {
    ann.open(gateway);
    ann.click("[data-action=write]");
    for name in ["chess", "flag japan", "thumbs up"] {
        ann.click("dialog [data-action=emoji]");
        ann.wait_for(".emoji-grid button");
        ann.write(".emoji-picker input", name);
        ann.click(".emoji-picker [name=tone] [value='5']");
        if name == "flag japan" {
            ann.check_accessibility("emoji-flags");
        }
        ann.click(".emoji-grid button");
    }
    ann.click("dialog [data-action=send]");
    ann.check(&["♟\u{fe0f}🇯🇵👍🏿".into()]);
}

fn check_hover_card(ann: &Page, bob: &App, gateway: &str) {
    bob.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"note": "Keeps <b>geese</b>"}));
    ann.open(&format!("{gateway}/everybody"));
    let name = "document.querySelector('[data-author=bob] .name')";
    ann.wait_until(name);
    let [x, y]: [f64; 2] =
        serde_json::from_value(ann.ask(&format!("const {{ x, y }} = {name}.getBoundingClientRect(); return [x, y]")))
            .unwrap();
    ann.devtools("Input.dispatchMouseEvent", &json!({"type": "mouseMoved", "x": x + 5.0, "y": y + 5.0}));
    ann.wait_for_texts(".hover-card .excerpt", &["Keeps <b>geese</b>"]);
    ann.click(".hover-card [aria-label='Follow bob']");
    ann.wait_until("(await (await fetch('/api/v1/accounts/verify_credentials')).json()).following_count === 1");
    ann.check_accessibility("hover-card");
    ann.press(" ");
    ann.wait_until("!document.querySelector('.hover-card')");
}

/// The draft outlasts its dialog and a reload, and keeps its attachment.
fn check_redraft(ann: &Page, picture: &str, gateway: &str) {
    ann.open(gateway);
    ann.write(".compose-here [type=file]", picture);
    ann.write(".uploads textarea", "A flag");
    ann.wait_until("document.querySelector('.thumbnail img')?.offsetWidth > 300");
    ann.wait_until("document.querySelector('[data-upload=done]')");
    ann.check_accessibility("alt-text");
    ann.post("First try");
    ann.wait_until("(document.querySelector('[data-action=show-new]')?.click(), document.querySelector('.gallery'))");
    ann.choose("main article:has(.gallery)", "undo");
    ann.click("[data-action=confirm]");
    ann.wait_until("document.querySelector('dialog .thumbnail img')?.naturalWidth");
    ann.click("dialog [aria-label=Close]");
    ann.open(gateway);
    ann.wait_for(".refused .button");
    ann.check_accessibility("redraft");
    ann.click(".refused .button");
    ann.write("dialog textarea", ", corrected");
    ann.click("dialog [data-action=send]");
    ann.wait_for_texts("main article:has(.gallery img[alt='A flag']) .text", &["First try, corrected"]);
    assert_eq!(ann.ask("return document.querySelector('.refused:not(.on-its-way)')"), Value::Null);
}

/// At the highest zoom, the square has a quarter of the picture's height.
fn check_crop(ann: &Page, picture: &str, gateway: &str) {
    const END: &str = "\u{e010}";
    ann.open(&format!("{gateway}/@ann"));
    ann.click("[data-action=edit-profile]");
    ann.write("[data-picture=avatar] [type=file]", picture);
    ann.wait_for("[data-action=crop]");
    ann.check_accessibility("crop");
    let pixels = "return document.querySelector('.crop canvas').toDataURL()";
    ann.write("[data-crop=zoom]", END);
    ann.wait_until("document.querySelector('.crop canvas').width === 75");
    let centre = ann.ask(pixels);
    ann.write("[data-crop=x]", END);
    ann.wait_until(&format!("(() => {{ {pixels} }})() !== {centre}"));
    ann.click("[data-action=crop]");
    let avatar = "document.querySelector('[data-picture=avatar] img')";
    ann.wait_until(&format!("{avatar}.naturalWidth === 75 && {avatar}.naturalHeight === 75"));
}

fn check_keys(ann: &Page, gateway: &str) {
    ann.open(&format!("{gateway}/everybody"));
    ann.wait_for("main article [data-action=like]");
    for (keys, title) in [("gn", "Notifications"), ("gh", "Home")] {
        ann.press(keys);
        ann.wait_for_texts("main h1", &[title]);
    }
    ann.press("?");
    ann.wait_until("document.querySelector('dialog .keys')");
    ann.check_accessibility("keys");
    ann.click("dialog [aria-label=Close]");
}

fn check_phone(ann: &Page) {
    ann.set_size(390, 844);
    for (path, title) in [("/lists", "Lists"), ("/bookmarks", "Bookmarks"), ("/settings", "Settings")] {
        ann.tap(&format!(".top [href='{path}']"));
        ann.wait_for_texts("main h1", &[title]);
        ann.tap("nav [data-place='/']");
    }
    ann.check_accessibility("phone-shortcuts");
}

/// Two right-to-left names keep their order in a left-to-right list.
fn check_names(ann: &Page, others: [&App; 2], gateway: &str) {
    for (app, name) in others.into_iter().zip(["بدر", "درة"]) {
        app.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"display_name": name}));
    }
    let names = "[...document.querySelectorAll('.conversation .name:has(bdi + bdi) bdi')]";
    ann.open(&format!("{gateway}/conversations"));
    ann.wait_until(&format!("{names}.filter((one) => /د/.test(one.innerText)).length === 2"));
    assert_eq!(ann.ask(&format!("const [first, second] = {names}; return first.offsetLeft < second.offsetLeft")), true);
    ann.check_accessibility("names");
}

fn check_events(ann: &Page, gateway: &str) {
    ann.ask("localStorage.setItem('language', 'de')");
    ann.open(&format!("{gateway}/mesh"));
    ann.wait_until(
        r"/ein Primary wurde gebraucht: \S+ wurde gewählt/.test(document.querySelector('.events')?.innerText)",
    );
    ann.check_accessibility("events-german");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: takes over a minute, and needs Chromium"]
async fn a_member_chats_reads_and_writes() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let [bob, dora] = users(gateway, ["bob", "dora"]);
        let picture = tempfile::NamedTempFile::with_suffix(".jpg").unwrap();
        std::fs::write(&picture, samples::jpeg((600, 300), 1, None)).unwrap();
        let picture = picture.path().to_str().unwrap();
        check_failed_load(&ann, gateway);
        check_outsiders(&ann, &dora, gateway);
        check_messages_stay(&ann, &bob, gateway);
        check_emoji(&ann, gateway);
        check_hover_card(&ann, &bob, gateway);
        check_redraft(&ann, picture, gateway);
        check_crop(&ann, picture, gateway);
        check_keys(&ann, gateway);
        check_phone(&ann);
        check_names(&ann, [&bob, &dora], gateway);
        check_events(&ann, gateway);
    })
    .await;
}
