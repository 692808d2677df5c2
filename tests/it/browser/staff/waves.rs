//! What it takes an admin to clear up a spam wave.

use serde_json::json;

use crate::browser::{Driver, PASSWORD, Page};
use crate::federation::waves::send_wave;
use crate::federation::{list, send, site, until, user};
use gaggle_client::v2::Client;
use gaggle_client::{ClientOptions, Identity};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

/// The clicks since the last call.
fn clicks(page: &Page) -> u64 {
    page.ask("return window.clicks.splice(0).length").as_u64().unwrap()
}

/// A member's unread mentions and conversations, and the junk accounts in the directory.
fn spam(bob: &App) -> [usize; 3] {
    let mentions = bob.get("/api/v1/notifications/unread_count?limit=1000&types[]=mention")["count"].as_u64().unwrap();
    let junk = list(bob, "directory?limit=80").iter().filter(|one| text(&one["acct"]).starts_with("junk")).count();
    [mentions.try_into().unwrap(), list(bob, "conversations?limit=40").len(), junk]
}

fn clear_up_and_restore(ann: &Page, bob: &App) {
    ann.ask("window.clicks = []; addEventListener('click', (event) => window.clicks.push(event), true)");
    ann.follow_link("/admin/waves");
    ann.wait_for_text("Accounts: 20, posts: 200");
    ann.check_accessibility("admin-waves");
    ann.click("[data-action=suspend-wave]");
    ann.wait_for("[data-action=undo-wave]");
    ann.follow_link("/admin/accounts");
    ann.click("[data-action=new-accounts]");
    ann.wait_until("/@junk49/.test(document.body.innerText) && !/@deals/.test(document.body.innerText)");
    ann.click("[data-action=select-all]");
    ann.wait_for("[data-action=bulk-suspend]");
    ann.wait_for_text("Follows by these accounts: 0.");
    // Bob has signed up today too.
    ann.click("main [type=checkbox][aria-label*='@bob']");
    ann.click("[data-action=bulk-suspend]");
    ann.click("[data-action=confirm]");
    until([0; 3], || spam(bob));
    assert!(clicks(ann) <= 10);

    ann.wait_until("document.querySelectorAll('[data-bulk=finished]').length === 2");
    ann.click("[data-action=undo-bulk]");
    ann.follow_link("/admin/waves");
    ann.click("[data-action=undo-wave]");
    until([200, 20, 50], || spam(bob));
    assert_eq!(clicks(ann), 4);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_wave_is_gone_within_ten_clicks_and_restored_in_four() {
    let Some(driver) = Driver::start() else { return };
    let site = site("").await;
    let ann = Page::sign_up(&driver, &site.gateway(), "ann", PASSWORD);
    ann.click("[data-action=accept-offer]");
    let junk = user(&site, "junk0");
    // These have keys instead of passwords, whose hashes would take most of the test's time.
    for name in (1..50).map(|number| format!("junk{number}")) {
        let identity = Identity::load_or_make(&site.path(&name)).unwrap();
        let options = ClientOptions::from_topology(site.path("topology.toml")).unwrap().identity(identity);
        Client::connect(options).await.unwrap().login(&name).await.unwrap();
    }
    let bob = user(&site, "bob");
    send_wave(&bob).await;
    until([200, 20, 50], || spam(&bob));
    until(json!([200]), || {
        ann.ask("return fetch('/api/gaggle/admin/waves').then((all) => all.json()).then((all) => all.map((one) => one.posts))")
    });
    ann.open(&site.gateway());
    clear_up_and_restore(&ann, &bob);

    ann.click("[data-action=hold-waves]");
    until([0, 0, 50], || spam(&bob));
    ann.ask("document.querySelector('.wave-senders summary').click()");
    ann.click("[data-action=leave-out]");
    until([10, 1, 50], || spam(&bob));
    ann.wait_for_text("Accounts: 19, posts: 190");
    ann.check_accessibility("admin-wave-senders");
    ann.click("[data-action=dismiss-wave]");
    until([200, 20, 50], || spam(&bob));

    send(&bob, &format!("statuses/{}/favourite", text(&junk.post("Cheap watches")["id"])), json!({}));
    ann.follow_link("/admin/trends");
    ann.click("[data-action=reject-trend]");
    ann.wait_for("[data-action=approve-trend]");
    assert!(list(&bob, "trends/statuses").is_empty());
    ann.check_accessibility("admin-trends");
}
