//! Lists, filters and the notification policy.

use crate::browser::{PASSWORD, Page, in_browser};

fn shows(page: &Page, text: &str) {
    page.wait_until(&format!(
        "(document.querySelector('[data-action=show-new]')?.click(), document.querySelector('main').innerText.includes({text:?}))"
    ));
}

fn save(page: &Page) {
    page.click("dialog [data-action=save]");
    page.wait_until("!document.querySelector('dialog[open]')");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_uses_lists_filters_and_notification_requests() {
    in_browser(|driver, gateway| {
        let [ann, bob] = ["ann", "bob"].map(|name| Page::register(driver, gateway, name, PASSWORD));
        ann.act("follow", "bob");
        // This is rejected until the cluster version has risen.
        ann.wait_until("(await fetch('/api/v2/notifications/policy?for_not_followers=filter', {method: 'PATCH'})).ok");
        ann.open(&format!("{gateway}/filters"));
        ann.click("[data-action=new-filter]");
        ann.write("dialog [name=title]", "Spoilers");
        ann.write("dialog [name=keywords]", "butler");
        save(&ann);
        shows(&ann, "butler");

        ann.open(&format!("{gateway}/lists"));
        ann.click("[data-action=new-list]");
        ann.write("dialog [name=title]", "Friends");
        save(&ann);
        ann.ask("document.querySelector('a.entry').click()");
        ann.click("[data-action=members]");
        ann.click("dialog [name=member]");
        save(&ann);
        bob.post("@ann the butler did it");
        shows(&ann, "Filtered: Spoilers");
        assert!(!ann.text().as_str().unwrap().contains("butler"));
        ann.click("[data-action=unfold]");
        shows(&ann, "butler did it");

        ann.open(&format!("{gateway}/notifications/requests"));
        ann.click("[data-action=accept]");
        shows(&ann, "No notifications are waiting");
        ann.open(&format!("{gateway}/@bob"));
        ann.click(".profile .menu button");
        ann.click("[role=menuitem][data-action=bookmark]");
        ann.write("dialog [name=comment]", "reads crime novels");
        save(&ann);
        shows(&ann, "reads crime novels");

        ann.open(&format!("{gateway}/notifications"));
        shows(&ann, "Filtered: Spoilers");
        ann.click("main .post [aria-haspopup=menu]");
        ann.click("[role=menuitem][data-action=close]");
        ann.wait_until("!document.querySelector('main .post')");
    })
    .await;
}
