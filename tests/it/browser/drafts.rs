//! Drafts are shared between editors and tabs, and are not lost.

use serde_json::{Value, json};

use super::{PASSWORD, Page, answer, in_browser};

/// A stale storage event from another tab does not overwrite a newer draft.
fn check_tabs(ann: &Page) {
    ann.write(".compose-here textarea", "hello, world");
    let stored = "return Object.entries(localStorage).find(([key]) => /^draft \\d+ of post$/.test(key))";
    let [key, _] = ann.ask(stored).as_array().unwrap().clone().try_into().unwrap();
    ann.ask(&format!("dispatchEvent(new StorageEvent('storage', {{ key: {key}, newValue: 'hel' }}))"));
    assert!(ann.ask(stored)[1].as_str().unwrap().contains("hello, world"));
    // Simulate another tab that has sent the draft.
    ann.ask(&format!("localStorage.removeItem({key}); dispatchEvent(new StorageEvent('storage', {{ key: {key} }}))"));
    ann.wait_until("document.querySelector('.compose-here textarea').value === ''");
}

/// A draft keeps its content warning when it moves to another editor.
fn check_warning(ann: &Page) {
    ann.click("[data-action=write]");
    ann.write("dialog textarea", "everybody dies");
    ann.click("dialog [data-action=warn]");
    ann.write("dialog .about", "the end of the film");
    ann.click("dialog [aria-label=Close]");
    ann.click("main [data-action=send]");
    ann.wait_until("document.querySelector('main article')");
    let shown = "return [document.querySelector('main article').innerText.includes('the end of the film'),
        document.querySelector('.compose-here .about')]";
    assert_eq!(ann.ask(shown), json!([true, Value::Null]));
    // Replies inherit the warning, because they could reveal what it hides.
    ann.click("main article [data-action=reply]");
    ann.wait_until("document.querySelector('dialog .about')?.value === 'the end of the film'");
    assert_eq!(ann.ask("return document.activeElement.tagName"), "TEXTAREA");
    ann.click("dialog [aria-label=Close]");
    ann.ask("location = document.querySelector('main article a[href^=\"/@ann/\"]').href");
    for count in [1, 2] {
        ann.write(".thread textarea", "so sad");
        ann.ask("document.querySelector('.thread form').requestSubmit()");
        let hidden =
            "[...document.querySelectorAll('.thread article')].filter((one) => one.innerText.includes('the end of'))";
        ann.wait_until(&format!("{hidden}.length === {count} + 1"));
    }
}

/// Editing loads the current text and warning, even if the page's copy of the post is stale.
fn check_edit(ann: &Page, gateway: &str) {
    let post = answer(ann, "", "hello");
    ann.open(&format!("{gateway}/@ann/{post}"));
    ann.wait_for("main article [aria-haspopup=menu]");
    let change = json!({"status": "hello, world", "spoiler_text": "greetings"});
    let headers = "{ 'Content-Type': 'application/json' }";
    ann.ask(&format!(
        "const change = {{ method: 'PUT', headers: {headers}, body: JSON.stringify({change}) }};
        return fetch('/api/v1/statuses/{post}', change).then(() => 0)"
    ));
    ann.wait_for("[data-action=versions]");
    ann.ask(&format!(
        "return import(document.querySelector(\"[href$='/posts.js']\").href).then(({{ signalOf }}) => {{
            const signal = signalOf('{post}');
            signal.set({{ ...signal.value, edited_at: null, spoiler_text: '' }});
        }})"
    ));
    ann.click("main article [aria-haspopup=menu]");
    ann.click("[data-action=edit]");
    ann.wait_for("dialog textarea");
    let shown = "return ['textarea', '.about'].map((one) => document.querySelector(`dialog ${one}`)?.value)";
    assert_eq!(ann.ask(shown), json!(["hello, world", "greetings"]));
}

/// The draft of a reply survives the deletion of its parent.
fn check_reply(ann: &Page, gateway: &str) {
    let post = answer(ann, "", "who comes?");
    ann.open(&format!("{gateway}/@ann/{post}"));
    ann.write(".thread textarea", "I do");
    ann.ask(&format!("return fetch('/api/v1/statuses/{post}', {{ method: 'DELETE' }}).then(() => true)"));
    ann.wait_until("document.querySelector('.thread .empty')");
    let kept = "document.querySelector('.thread textarea')?.value === 'I do'";
    assert_eq!(ann.ask(&format!("return {kept}")), true);
    // It also survives a reload, which phones perform without being asked.
    ann.open(&format!("{gateway}/@ann/{post}"));
    ann.wait_until(kept);
}

/// The profile form keeps its text when it closes, since Escape or any navigation closes it.
fn check_profile(ann: &Page, gateway: &str) {
    ann.open(&format!("{gateway}/@ann"));
    ann.click("[data-action=edit-profile]");
    ann.write("dialog textarea", "I watch birds");
    ann.click("dialog [aria-label=Close]");
    ann.click("[data-action=edit-profile]");
    ann.wait_until("document.querySelector('dialog textarea')?.value === 'I watch birds'");
}

/// Logging out deletes drafts, because the browser's next user could read its storage.
fn check_logout(ann: &Page, gateway: &str) {
    ann.open(gateway);
    ann.write(".compose-here textarea", "my draft");
    ann.ask(
        "const id = JSON.parse(localStorage.getItem('me')).id;
        import(document.querySelector(\"[href$='/me.js']\").href).then(({ logOut }) => logOut(id))",
    );
    ann.wait_until("!localStorage.getItem('me') && !document.querySelector('.compose-here')");
    assert_eq!(ann.ask("return JSON.stringify(localStorage).includes('my draft')"), false);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn editors_and_tabs_share_drafts() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        check_tabs(&ann);
        check_warning(&ann);
        check_reply(&ann, gateway);
        check_profile(&ann, gateway);
        check_logout(&ann, gateway);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn editing_starts_from_the_current_revision() {
    in_browser(|driver, gateway| check_edit(&Page::register(driver, gateway, "ann", ""), gateway)).await;
}
