//! A suspension, from the reason to the appeal and the deletion of the account.

use serde_json::json;

use crate::browser::{Page, in_browser};
use gaggle_testkit::http::browser::{Browser, PASSWORD};
use gaggle_testkit::processes::app::text;

/// Lets the check of the session end before the page's first effects run, as on a slow device.
const LATE_EFFECTS: &str = "{
    const [frame, timer, ask] = [requestAnimationFrame, setTimeout, fetch];
    let isChecked = false, finish;
    const checked = new Promise((done) => (finish = done)).then(() => (isChecked = true));
    window.requestAnimationFrame = (run) => (isChecked ? frame(run) : void checked.then(run));
    window.setTimeout = (run, ms) => (isChecked || ms !== 100 ? timer(run, ms) : 0);
    window.fetch = (url, options) => {
        if (`${url}`.endsWith('/gaggle/standing')) finish();
        return `${url}`.endsWith('/verify_credentials') ? ask(url, options) : checked.then(() => ask(url, options));
    };
}";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_suspended_user_appeals_and_leaves() {
    in_browser(|driver, gateway| {
        let ann = Page::sign_up(driver, gateway, "ann", PASSWORD);
        let [mut admin, mut member] = [(); 2].map(|()| Browser::at(gateway));
        admin.log_in("ann", PASSWORD, "").ok();
        admin.post("/api/gaggle/admin/offer", json!({})).ok();
        member.sign_up("eve", json!({})).ok();
        member.post(&format!("/api/v1/accounts/{}/follow", text(&admin.me().ok()["id"])), json!({})).ok();
        let action = format!("/api/v1/admin/accounts/{}/action", text(&member.me().ok()["id"]));
        ann.open(&format!("{gateway}/admin/accounts"));
        ann.choose("[data-account=eve]", "block");
        ann.write("dialog [name=reason]", "Advertising in replies");
        ann.write("dialog [name=note]", "reported by fay");
        ann.click("dialog [name=lock]");
        ann.check_accessibility("suspend");
        ann.click("[data-action=confirm]");
        ann.wait_for_text("Suspended and locked");
        assert_eq!(member.get("/api/gaggle/standing").status, 403);
        ann.choose("[data-account=eve]", "block");
        ann.click("[data-action=confirm]");
        // The message of the suspension may still be shown, so it does not prove that the lock has ended.
        ann.wait_until("!document.body.innerText.includes('Suspended and locked')");
        ann.wait_for_text("@eve is suspended.");
        admin.get("/api/gaggle/admin/log").is(200, "reported by fay");
        assert!(!member.get("/api/gaggle/standing").ok().to_string().contains("by fay"));

        let eve = Page::new(driver, "eve");
        eve.open(gateway);
        eve.write(".login [name=username]", "eve");
        eve.write(".login [name=password]", PASSWORD);
        eve.click("[data-action=log-in]");
        eve.wait_for_text("Advertising in replies");
        eve.check_accessibility("suspended");
        assert_eq!(eve.ask("return fetch(document.querySelector('a[download]').href).then((got) => got.status)"), 200);
        eve.click("[data-action=appeal]");
        eve.write("dialog textarea", "I was asked for the link.");
        eve.click("[data-action=confirm]");
        eve.wait_for_text("Appeal sent");

        ann.open(&format!("{gateway}/@ann/followers"));
        ann.follow_link("/settings/severed");
        ann.wait_for_text("@eve");
        ann.wait_for("[data-action=remove_from_followers]");
        ann.check_accessibility("severed");
        ann.click("[data-action=remove_from_followers]");
        ann.wait_for_text("No block or suspension");
        ann.open(&format!("{gateway}/admin/appeals"));
        ann.wait_for_text("I was asked for the link.");
        ann.check_accessibility("appeals");
        ann.click("[data-action=approve]");
        ann.wait_for_text("There are no appeals here.");
        eve.open(&format!("{gateway}/settings/standing"));
        eve.wait_for_text("Appeal approved");
        eve.check_accessibility("standing");

        // An open page would notice the suspension, and forget the account.
        eve.open(&format!("{gateway}/robots.txt"));
        admin.post(&action, json!({"type": "suspend"})).ok();
        let command = |cmd: &str, params| eve.send("/goog/cdp/execute", &json!({"cmd": cmd, "params": params}));
        let script = command("Page.addScriptToEvaluateOnNewDocument", json!({"source": LATE_EFFECTS}));
        eve.open(gateway);
        command("Page.removeScriptToEvaluateOnNewDocument", script);
        eve.click("[data-action=delete-account]");
        eve.write("dialog [name=current_password]", PASSWORD);
        eve.click("[data-action=confirm]");
        eve.wait_across_reloads("document.querySelector('.login [name=username]')");
        member.me().is(403, "deleted");
    })
    .await;
}
