//! Selections of accounts, a server's page, and a user's own block of a server.

use serde_json::json;

use crate::browser::{Driver, PASSWORD, Page};
use crate::federation::{follow, send, site, user};
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::processes::App;

fn reject_sign_ups(ann: &Page, gateway: &str) {
    ann.follow_link("/admin/invites");
    ann.click("[name=approval]");
    ann.wait_for_text("Saved.");
    for name in ["junk1", "junk2", "fay"] {
        Browser::at(gateway).sign_up(name, json!({"email": format!("{name}@mail.example"), "reason": "Hello"}));
    }
    ann.open(gateway);
    ann.follow_link("/admin/invites");
    ann.follow_link("/admin/accounts?status=pending");
    ann.click("[data-action=select-all]");
    ann.wait_for_text("Selected: 3");
    ann.click("[aria-label='Select @fay']");
    ann.check_accessibility("bulk-selection");
    ann.click("[data-action=bulk-reject]");
    ann.click("[data-action=confirm]");
    ann.wait_until("document.querySelectorAll('[data-account]').length === 1");
    ann.click("[data-action=undo-bulk]");
    ann.wait_until("document.querySelectorAll('[data-account]').length === 3");
}

fn inspect_server(ann: &Page, domain: &str) {
    ann.follow_link("/admin/accounts");
    ann.follow_link(&format!("/admin/accounts?server={}", domain.replace(':', "%3A")));
    ann.wait_for_text("cheap feathers");
    assert_eq!(ann.ask("return document.querySelector('main').innerText.includes('secret')"), false);
    for (key, total) in [("statuses", "1"), ("followers", "1"), ("follows", "0")] {
        assert_eq!(
            ann.ask(&format!("return document.querySelector('[data-measure=instance_{key}]').lastChild.innerText")),
            total
        );
    }
    ann.check_accessibility("bulk-server");
    ann.follow_link(&format!("/admin/accounts?by_domain=*.{}", domain.replace(':', "%3A")));
    ann.wait_until("document.querySelector('[data-bulk]')");
    ann.click("[data-action=select-all]");
    ann.write("[name=bulk-reason]", "ads");
    ann.click("[data-action=bulk-silence]");
    ann.click("[data-action=confirm]");
    ann.wait_until("document.querySelector('[data-account] .tag')");
    ann.check_accessibility("bulk-filters");
    ann.choose("[data-account^=bob]", "list");
    ann.wait_for_text(&format!("@ann silenced @bob@{domain}: ads"));
    ann.check_accessibility("bulk-history");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_admin_acts_on_selections_and_blocks_a_server_as_a_user() {
    let Some(driver) = Driver::start() else { return };
    let (near, far) = tokio::join!(site(""), site(""));
    let gateway = &near.gateway();
    let domain = &far.gateway();
    tokio::task::block_in_place(|| {
        wait_for_current_version(&App::at(vec![gateway.clone()], ""));
        let ann = Page::sign_up(&driver, gateway, "ann", PASSWORD);
        ann.click("[data-action=accept-offer]");
        let cat = user(&near, "cat");
        let bob = user(&far, "bob");
        follow(&bob, &format!("ann@{gateway}"));
        send(&bob, "statuses", json!({"status": format!("@cat@{gateway} secret"), "visibility": "direct"}));
        bob.post(&format!("@cat@{gateway} cheap feathers"));
        crate::federation::until(["mention bob"; 2], || crate::federation::notifications(&cat));
        reject_sign_ups(&ann, gateway);
        inspect_server(&ann, domain);

        ann.open(&format!("{gateway}/@bob@{domain}"));
        ann.wait_for_text("Follows you");
        ann.choose(".profile", "globe");
        ann.wait_for("dialog [name=domain]");
        ann.check_accessibility("bulk-own-block");
        ann.click("dialog [data-action=confirm]");
        ann.wait_until("!document.body.innerText.includes('Follows you')");
        ann.follow_link("/settings");
        // Sections that are still loading move the button.
        ann.wait_for("[data-action=unblock-domain]");
        ann.ask("document.querySelector('[data-action=unblock-domain]').click()");
        ann.wait_for_text("is no longer blocked");
    });
}
