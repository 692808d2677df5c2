//! Scheduled posts and push notifications in the web UI.

use std::thread;
use std::time::Duration;

use serde_json::json;
use tokio::time::Instant;

use crate::browser::{PASSWORD, Page, in_browser};
use gaggle_testkit::processes::PATIENCE;

/// Replaces the browser's push service, which is on the internet. Nothing is sent to the endpoint.
const FAKE_PUSH_SERVICE: &str = "
    PushManager.prototype.getSubscription = async () => {
        const stored = JSON.parse(localStorage.getItem('subscription'));
        return stored && {...stored, toJSON: () => stored, unsubscribe: async () => localStorage.removeItem('subscription')};
    };
    PushManager.prototype.subscribe = async function () {
        const pair = await crypto.subtle.generateKey({name: 'ECDH', namedCurve: 'P-256'}, true, ['deriveBits']);
        const p256dh = btoa(String.fromCharCode(...new Uint8Array(await crypto.subtle.exportKey('raw', pair.publicKey))));
        const endpoint = `https://localhost:${location.port}/push/${Math.random()}`;
        localStorage.setItem('subscription', JSON.stringify({endpoint, keys: {p256dh, auth: btoa('sixteen bytes ok')}}));
        return this.getSubscription();
    };";
/// Reads the site's subscription into `stored`.
const STORED: &str =
    "(fetch('/api/v1/push/subscription').then((got) => got.json()).then((got) => window.stored = got), window.stored)";
/// Replaces the browser's subscription.
const RENEW: &str = "await (await navigator.serviceWorker.ready).pushManager.subscribe();";
/// Runs the service worker's handler of a renewal in the page, because no command makes Chromium send that event.
const SEND_CHANGE: &str = concat!(
    "const handlers = {}, registration = await navigator.serviceWorker.ready;
    const addEventListener = (type, handler) => handlers[type] = handler;",
    include_str!("../../../../src/web/static/service.js"),
    "await new Promise((waitUntil) => handlers.pushsubscriptionchange({waitUntil}));"
);

/// The subscription is repaired with its choices, whether or not the site still has the old one.
fn check_renewal(ann: &Page, gateway: &str) {
    let delete = "await fetch('/api/v1/push/subscription', {method: 'DELETE'});";
    let lose = "localStorage.removeItem('subscription');";
    for (script, reloads) in
        [([RENEW, ""], true), ([RENEW, delete], true), ([lose, delete], true), ([lose, SEND_CHANGE], false)]
    {
        ann.ask(&format!("window.stored = null; return (async () => {{ {} }})()", script.concat()));
        if reloads {
            ann.open(gateway);
        }
        let local = "JSON.parse(localStorage.getItem('subscription'))?.endpoint";
        ann.wait_until(&format!("{STORED}?.endpoint && stored.endpoint === {local}"));
        assert_eq!(ann.ask("return [stored.alerts.mention, stored.alerts.favourite]"), json!([true, false]));
    }
}

fn check_scheduling(ann: &Page, gateway: &str) {
    ann.write(".compose-here textarea", "good morning");
    ann.click(".compose-here [data-action=schedule]");
    ann.open(gateway);
    ann.wait_until("document.querySelector('main [data-action=send]')?.innerText === 'Schedule'");
    ann.click("main [data-action=send]");
    ann.wait_until("document.querySelector('.notice').innerText.includes('Scheduled for')");
    ann.wait_until(
        "!document.querySelector('.compose-here textarea').value && !document.querySelector('[name=scheduled_at]')",
    );
    ann.open(&format!("{gateway}/scheduled"));
    ann.wait_until("document.querySelector('[data-scheduled] .text')?.innerText === 'good morning'");
    ann.click("[data-action=move]");
    ann.wait_for("dialog [name=scheduled_at]");
    ann.ask("document.querySelector('dialog [name=scheduled_at]').value = '2090-06-15T12:00'");
    ann.click("[data-action=save-time]");
    ann.wait_until("document.querySelector('[data-scheduled] time').dateTime.startsWith('2090-06')");
    ann.click("[data-action=discard]");
    ann.click("dialog [data-action=confirm]");
    ann.wait_until("document.querySelector('main .empty')");
}

fn check_push(ann: &Page, gateway: &str) {
    let devtools = |cmd: &str, params| ann.send("/goog/cdp/execute", &json!({"cmd": cmd, "params": params}));
    let origin = format!("http://{gateway}");
    devtools("Browser.grantPermissions", json!({"origin": origin, "permissions": ["notifications"]}));
    devtools("Page.addScriptToEvaluateOnNewDocument", json!({"source": FAKE_PUSH_SERVICE}));
    ann.open(&format!("{gateway}/settings"));
    ann.click("[name=push]:enabled");
    ann.click("[data-about=push] [name=favourite]");
    ann.wait_until(&format!("{STORED}?.standard && stored.alerts.mention && !stored.alerts.favourite"));

    ann.check_accessibility("push");

    devtools("ServiceWorker.enable", json!({}));
    let data = json!({"title": "bob mentioned you", "body": "hello", "notification_id": 7}).to_string();
    let shown = "return navigator.serviceWorker.ready.then((worker) => worker.getNotifications()).then((all) => all.map((one) => one.title))";
    // Chromium drops a notification if they are listed before it is on the screen, so the message is repeated.
    let deadline = Instant::now() + PATIENCE;
    while ann.ask(shown) != json!(["bob mentioned you"]) {
        assert!(Instant::now() < deadline, "no notification is shown");
        devtools("ServiceWorker.deliverPushMessage", json!({"origin": origin, "registrationId": "0", "data": data}));
        thread::sleep(Duration::from_secs(1));
    }

    check_renewal(ann, gateway);
    ann.open(&format!("{gateway}/settings"));
    ann.click("[name=push]:enabled:checked");
    ann.wait_until(&format!("{STORED}?.error"));
    ann.open(&format!("{gateway}/settings"));
    ann.wait_for("[name=push]:enabled:not(:checked)");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_member_schedules_a_post_and_turns_push_notifications_on() {
    in_browser(|driver, gateway| {
        // Only in a new profile is the service worker's registration number known.
        driver.reuses_browsers.set(false);
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        // The key exists from cluster version 7 on.
        let read = "fetch('/api/v2/instance').then((got) => got.json()).then((got) => window.site = got)";
        ann.wait_until(&format!("({read}, window.site?.configuration.vapid.public_key)"));
        check_scheduling(&ann, gateway);
        check_push(&ann, gateway);
    })
    .await;
}
