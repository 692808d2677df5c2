//! Members who do not read English, and those who know Mastodon, on a phone.

use serde_json::json;

use super::{Driver, Page};
use crate::access::start;
use gaggle_testkit::http::browser::{Browser, PASSWORD, parameter};
use gaggle_testkit::http::smtp::Mailbox;
use gaggle_testkit::processes::app::text;

impl Page {
    /// Waits until an element has a text without two English words in a row.
    fn wait_for_translation(&self, selector: &str) {
        let text = format!("document.querySelector({selector:?})?.innerText");
        self.wait_until(&format!("/[^\\0-\\xff]/.test({text}) && !/[a-z] [a-z]/.test({text})"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn sign_up_a_reply_and_a_reset_are_in_japanese_and_arabic() {
    let Some(driver) = Driver::start() else { return };
    let mail = Mailbox::start();
    let single = start(&format!("[people]\nconfirm_email = true\n{}", mail.settings())).await;
    let gateway = single.gateway();
    let mut ann = Browser::at(&single.gateway());
    ann.sign_up("ann", json!({"email": "ann@example.org"})).ok();
    let code = parameter(&mail.take("ann@example.org", "confirm="), "confirm");
    ann.post("/api/gaggle/email/confirm", json!({"code": code})).ok();
    let post = text(&ann.post("/api/v1/statuses", json!({"status": "Linux"})).ok()["id"]);
    for (code, direction, reply) in [("ja", "ltr", "ありがとう"), ("ar", "rtl", "شكرا لك، هل جربت Linux من قبل؟")]
    {
        let page = Page::new(&driver, code);
        let address = format!("{code}@example.org");
        let open_link = |part: &str| {
            let letter = mail.take(&address, part);
            assert!(!letter.is_ascii() && !letter.contains(" ignore "), "{letter}");
            page.open(letter.lines().find_map(|line| line.strip_prefix("http://")).unwrap());
        };
        page.set_size(390, 780);
        page.open(&gateway);
        page.ask(&format!("localStorage.language = '{code}'"));
        page.open(&format!("{gateway}/auth/sign_up"));
        for (field, value) in [("email", address.as_str()), ("username", "admin"), ("password", PASSWORD)] {
            page.write(&format!("[name={field}]"), value);
        }
        page.click("[data-action=register]");
        page.wait_for_translation("form [role=alert]");
        page.check_accessibility(&format!("{code}-sign-up"));
        page.write("[name=username]", code);
        page.click("[data-action=register]");
        page.wait_until("document.querySelector('[data-about=unconfirmed]')");
        page.ask(
            "const { post } = await import(document.querySelector(`[href$='/api.js']`).href);
            await post('/api/v1/statuses', { status: 'early' }).catch((error) => (document.title = error.message))",
        );
        page.wait_for_translation("title");
        open_link("confirm=");
        page.wait_until("(await (await fetch('/api/v1/emails/check_confirmation')).json())");

        page.open(&format!("{gateway}/@ann/{post}"));
        page.click(".post.main [data-action=reply]");
        page.write("dialog textarea", reply);
        page.wait_for(&format!("dialog textarea:dir({direction})"));
        page.check_accessibility(&format!("{code}-reply"));
        page.click("dialog [data-action=send]");
        page.wait_until(&format!(
            "[...document.querySelectorAll('[data-post]')].some((one) => one.textContent.includes('{reply}'))"
        ));

        page.open(&format!("{gateway}/forgot"));
        page.wait_for_translation(&format!("html[lang={code}] main:dir({direction})"));
        page.write("[name=account]", &address);
        page.click("button");
        open_link("/reset?");
        page.wait_for_translation("main");
        page.check_accessibility(&format!("{code}-reset"));
        page.write("[name=password]", "another password");
        page.click("button");
        page.wait_for_translation("main:not(:has(form))");
        Browser::at(&gateway).log_in(&address, "another password", "").ok();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_keys_paths_and_lists_of_mastodon_work() {
    let Some(driver) = Driver::start() else { return };
    let single = start("").await;
    let gateway = single.gateway();
    let mut api = Browser::at(&single.gateway());
    let ann = Page::register(&driver, &gateway, "ann", PASSWORD);
    single.gaggle(&["admin", "grant", "ann", "--json"], b"").await.json();
    api.log_in("ann", PASSWORD, "").ok();
    api.post("/api/v1/statuses", json!({"status": "the butler", "spoiler_text": "who"})).ok();
    let open = |path: &str| ann.open(&format!("{gateway}{path}"));
    for (path, title) in [
        ("/home", "Home"),
        ("/blocks", "Blocked users"),
        ("/mutes", "Muted users"),
        ("/public/local", "Public timeline"),
    ] {
        open(path);
        ann.wait_until(&format!("document.querySelector('main h1')?.textContent === '{title}'"));
    }
    ann.wait_for("[data-action=unfold]");
    ann.press("jxf");
    ann.wait_for_text("the butler");
    ann.wait_for("[data-action=like][aria-pressed=true]");

    let target = api.get("/manifest.webmanifest").ok()["share_target"].take();
    open(&format!("{}?{}=shared", text(&target["action"]), text(&target["params"]["url"])));
    ann.wait_until("document.querySelector('dialog textarea')?.value === 'shared'");

    open("/settings");
    ann.wait_for("[name=chosen][value=de]");
    for part in ["summary", "[value=de]", "[data-action=save]"] {
        ann.ask(&format!("document.querySelector('[data-section=languages] {part}').click()"));
    }
    ann.wait_for_text("Preferences saved.");
    assert_eq!(api.get("/api/gaggle/languages").ok()["chosen_languages"], json!(["de"]));

    api.send("PUT", "/api/gaggle/admin/approval", &json!({"required": true})).ok();
    ["bob", "cat", "eve"].iter().for_each(|name| drop(Browser::at(&gateway).sign_up(name, json!({})).ok()));
    ann.set_size(375, 667);
    open("/admin/accounts?status=pending");
    ann.wait_until("document.querySelector('.admin-selectable li')?.getBoundingClientRect().bottom < 600");
    ann.check_accessibility("applicants");
    ann.click("[data-action=select-all]");
    ann.click("[aria-label='Select @eve']:checked");
    ann.click("[data-action=bulk-approve]");
    ann.click("[data-action=confirm]");
    ann.wait_until("document.querySelectorAll('.admin-selectable > li').length === 1");
    assert_eq!(
        ["bob", "cat", "eve"].map(|name| Browser::at(&gateway).log_in(name, PASSWORD, "").status),
        [200, 200, 400]
    );

    for code in ["zh", "pt"] {
        ann.ask(&format!("localStorage.language = '{code}'"));
        open("/");
        ann.wait_until(&format!(
            "(document.querySelector('html[lang={code}] main h1')?.textContent ?? 'Home') !== 'Home'"
        ));
        ann.check_accessibility(code);
        ann.wait_until(&format!("(await (await fetch('/api/gaggle/languages')).json()).locale === '{code}'"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_reason_of_a_wave_is_translated_and_a_list_keeps_its_numbers() {
    let Some(driver) = Driver::start() else { return };
    let single = start("").await;
    let gateway = single.gateway();
    let mut ann = Browser::at(&single.gateway());
    ann.sign_up("ann", json!({})).ok();
    single.gaggle(&["admin", "grant", "ann", "--json"], b"").await.json();
    let ken = Page::register(&driver, &gateway, "ken", PASSWORD);
    let list = r#"<ol reversed=""><li>b</li><li value="9">a</li></ol>"#;
    let shown = ken.ask(&format!(
        "const load = (name) => import(document.querySelector(`[href$='/${{name}}.js']`).href);
        const place = document.createElement('div');
        (await load('preact-htm')).render((await load('content')).content('{list}', [], {{ mentions: [], tags: [] }}), place);
        return place.innerHTML"
    ));
    assert_eq!(shown, list);

    ken.ask("localStorage.language = 'ja'");
    let id = text(&ann.get("/api/v1/accounts/lookup?acct=ken").ok()["id"]);
    let reason = "Spam: this account took part in a wave of unsolicited posts.";
    ann.post(&format!("/api/v1/admin/accounts/{id}/action"), json!({"type": "suspend", "warn": true, "text": reason}))
        .ok();
    ken.open(&gateway);
    ken.wait_for_translation("[data-about=reason]");
    ken.wait_for_text("スパム");
}
