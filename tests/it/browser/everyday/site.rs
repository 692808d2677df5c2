//! Moderation, About, emoji, languages and themes.

use serde_json::json;

use super::Scene;
use crate::browser::first_day::check_size;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

pub(super) fn check_all(scene: &Scene) {
    let id = text(&scene.get("/api/v1/accounts/verify_credentials")["id"]);
    check_languages(scene);
    let warning = json!({"type": "none", "warn": true, "text": "Less <b>honking</b>"});
    scene.bob.call("POST", &format!("/api/v1/admin/accounts/{id}/action"), "", &warning);
    scene.open("/notifications");
    scene.wait_for_texts(".warned [dir]", &["Less <b>honking</b>"]);
    scene.bob.call("PUT", &format!("/api/gaggle/admin/roles/{id}"), "", &json!({"role": "admin"}));
    check_moderation(scene);
    check_about(scene);
    check_emoji(scene, &id);
}

/// A new member's Home stays within the limit in Arabic, which has the largest catalogue.
pub(super) fn check_first_load(scene: &Scene) {
    let ann = &scene.ann;
    let devtools = |cmd: &str, params| ann.send("/goog/cdp/execute", &json!({"cmd": cmd, "params": params}));
    // Files from the service worker report their uncompressed size.
    devtools("Network.enable", json!({}));
    devtools("Network.setBypassServiceWorker", json!({"bypass": true}));
    ann.ask("localStorage.setItem('language', 'ar')");
    scene.open("/");
    scene.wait_for("html[dir=rtl] main .post");
    check_size(ann, "Home in Arabic");
    ann.ask("localStorage.removeItem('language')");
    devtools("Network.setBypassServiceWorker", json!({"bypass": false}));
    devtools("Network.disable", json!({}));
}

/// The browser chooses the language until the user does.
fn check_languages(scene: &Scene) {
    let ann = &scene.ann;
    let devtools = |cmd: &str, params| ann.send("/goog/cdp/execute", &json!({"cmd": cmd, "params": params}));
    let browser = json!({"userAgent": ann.ask("return navigator.userAgent"), "acceptLanguage": "it,de-DE,en"});
    devtools("Emulation.setUserAgentOverride", browser);
    scene.open("/@bob");
    let month = "new Date((await (await fetch('/api/v1/accounts/lookup?acct=bob')).json()).created_at)
        .toLocaleDateString('de', { month: 'long' })";
    ann.wait_until(&format!("document.body.innerText.includes('Dabei seit ' + {month})"));
    let choose = |code: &str, title: &str| {
        ann.follow_link("/settings");
        ann.click(&format!("[name=ui-language] [value={code}]"));
        ann.click("[data-action=save-language]");
        scene.wait_for_texts(&format!("html[lang={code}] main h1"), &[title]);
    };
    choose("ar", "الإعدادات");
    scene.open("/");
    scene.wait_for("html[dir=rtl] main .post");
    scene.audit("arabic");
    let liked = text(&scene.cat.get("/api/v1/favourites")[0]["id"]);
    scene.open(&format!("/@bob/{liked}"));
    scene.wait_for_texts("[data-list=like]", &["إعجابان"]);
    choose("en", "Settings");

    let scheme = "return getComputedStyle(document.documentElement).colorScheme";
    ann.click("[data-theme-choice=dark]");
    scene.open("/settings");
    ann.wait_for("[data-theme-choice=dark][aria-pressed=true]");
    assert_eq!(ann.ask(scheme), "dark");
    ann.click("[data-theme-choice='']");
    assert_eq!(ann.ask(scheme), "light");
}

fn check_moderation(scene: &Scene) {
    let Scene { ann, bob, cat, .. } = scene;
    let confirm = |notice: &str| {
        ann.click("dialog [data-action=confirm]");
        ann.wait_for_text(notice);
    };
    scene.open("/admin/accounts?q=cat");
    ann.choose("[data-account=cat]", "warning");
    ann.write("dialog [name=reason]", "Be kind");
    scene.audit("warn");
    confirm("@cat has been warned");
    assert_eq!(cat.get("/api/v1/notifications")[0]["moderation_warning"]["text"], "Be kind");
    ann.choose("[data-account=cat]", "mute");
    confirm("@cat is silenced");
    scene.wait_for_texts("[data-account=cat] .tag", &["Silenced"]);
    ann.choose("[data-account=cat]", "undo");
    scene.wait_for_texts("[data-account=cat] .tag", &[]);
    ann.choose("[data-account=cat]", "block");
    confirm("@cat is suspended");
    ann.choose("[data-account=cat]", "trash");
    confirm("@cat is deleted");
    assert_eq!(bob.get("/api/gaggle/admin/log")[0]["action"], "delete_account");
}

fn check_about(scene: &Scene) {
    let about = "# Pond\n\n- **Geese**\n- [Rules](/about)\n\n<img src=x> [bad](javascript:alert(1))";
    scene.bob.call("PATCH", "/api/gaggle/admin/site", "", &json!({"about": about}));
    scene.open("/about");
    scene.wait_for_texts(".prose li :is(strong, a)", &["Geese", "Rules"]);
    assert_eq!(scene.ann.ask("return document.querySelector('.prose :is(img, [href^=javascript])')"), json!(null));
    scene.audit("about-markdown");
}

fn check_emoji(scene: &Scene, id: &str) {
    let ann = &scene.ann;
    let picture = tempfile::NamedTempFile::with_suffix(".jpg").unwrap();
    std::fs::write(&picture, samples::jpeg((32, 32), 1, None)).unwrap();
    scene.open("/admin/site");
    ann.write("[name=shortcode]", "goose");
    ann.write("[name=file]", picture.path().to_str().unwrap());
    ann.click("[data-action=add-emoji]");
    ann.wait_for("[data-action=remove-emoji]");
    scene.open("/@ann");
    scene.wait_for("main h1 img[alt=':goose:']");

    ann.click("[data-action=write]");
    for (typed, first) in [("Salut :goo", ":goose:"), (":tad", ":tada:")] {
        ann.write("dialog textarea", typed);
        scene.wait_for_texts(".options [aria-selected=true] .acct", &[first]);
        ann.write("dialog textarea", "\n");
    }
    ann.click("dialog [data-action=emoji]");
    ann.wait_for(".emoji-grid button:has(img)");
    ann.write(".emoji-picker input", "oo");
    scene.audit("emoji-picker");
    ann.click(".emoji-grid [title=':cookie:']");
    ann.click("dialog [name=language] [value=fr]");
    ann.click("dialog [data-action=send]");
    scene.wait_for("main .text[lang=fr] .emoji");
    assert_eq!(scene.get(&format!("/api/v1/accounts/{id}/statuses"))[0]["content"], "<p>Salut :goose: 🎉 🍪</p>");
}
