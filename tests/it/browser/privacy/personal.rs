//! Lists, filters, the notification policy, and the options for another account. The member uses a phone.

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

/// Waits for a condition on `relation`, the user's relationship with Bob.
fn wait_for_relation(page: &Page, condition: &str) {
    page.wait_until(&format!(
        "await fetch('/api/v1/accounts/lookup?acct=bob').then((found) => found.json())
            .then(({{ id }}) => fetch(`/api/v1/accounts/relationships?id[]=${{id}}`)).then((found) => found.json())
            .then(([relation]) => {condition})"
    ));
}

fn check_account_options(ann: &Page, gateway: &str) {
    ann.open(&format!("{gateway}/@bob"));
    ann.choose(".profile", "note");
    ann.write("dialog [name=comment]", "reads crime novels");
    save(ann);
    shows(ann, "reads crime novels");
    ann.choose(".profile", "bell");
    ann.click("dialog [name=reblogs]");
    ann.click("dialog [name=notify]");
    ann.check_accessibility("follow-options");
    save(ann);
    ann.choose(".profile", "pin");
    wait_for_relation(ann, "relation.notifying && !relation.showing_reblogs && relation.endorsed");
    ann.choose("main .post", "bell");
    ann.wait_for_text("You will not be notified about this conversation");
    ann.click(".profile [aria-haspopup=menu]");
    ann.check_accessibility("profile-menu");
    ann.click("[role=menuitem][data-action=moon]");
    ann.click("dialog [name=notifications]");
    save(ann);
    wait_for_relation(ann, "relation.muting && !relation.muting_notifications");

    ann.open(&format!("{gateway}/tags/crime"));
    ann.choose(".top", "pin");
    ann.wait_until("(await (await fetch('/api/v1/featured_tags')).json()).length === 1");
    ann.open(&format!("{gateway}/@ann"));
    ann.wait_until("document.querySelector('.featured')?.textContent === 'Featured#crime@bob'");
    ann.follow_link("/@ann/tagged/crime");
    ann.wait_until("document.querySelector('.tabs [aria-current]')?.innerText === '#crime'");
    ann.check_accessibility("featured");
}

fn check_notifications(ann: &Page, bob: &Page, gateway: &str) {
    ann.open(&format!("{gateway}/notifications"));
    shows(ann, "1 filtered notification");
    ann.follow_link("/notifications/requests");
    ann.wait_for("[data-action=accept]");
    ann.check_accessibility("notification-policy");
    ann.click("[data-action=accept]");
    shows(ann, "No notifications are waiting");
    bob.act("follow", "ann");
    ann.open(&format!("{gateway}/notifications"));
    shows(ann, "Filtered: Spoilers");
    shows(ann, "followed you");
    ann.check_accessibility("notifications");
    ann.choose("main .post", "close");
    ann.wait_until("!document.querySelector('main .post')");
    ann.choose(".top", "trash");
    ann.click("dialog [data-action=confirm]");
    shows(ann, "No notifications yet");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_member_uses_lists_filters_and_notification_requests() {
    in_browser(|driver, gateway| {
        let [ann, bob] = ["ann", "bob"].map(|name| Page::register(driver, gateway, name, PASSWORD));
        ann.set_size(390, 844);
        ann.act("follow", "bob");
        // This is rejected until the cluster version has risen.
        ann.wait_until("(await fetch('/api/v2/notifications/policy?for_not_followers=filter', {method: 'PATCH'})).ok");
        ann.open(&format!("{gateway}/filters"));
        ann.click("[data-action=new-filter]");
        ann.write("dialog [name=title]", "Spoilers");
        ann.write("dialog [name=keywords]", "butler");
        ann.check_accessibility("filter");
        save(&ann);
        shows(&ann, "butler");

        ann.open(&format!("{gateway}/lists"));
        ann.click("[data-action=new-list]");
        ann.write("dialog [name=title]", "Friends");
        save(&ann);
        ann.wait_until("document.querySelector('a.entry')");
        ann.ask("document.querySelector('a.entry').click()");
        ann.click("[data-action=members]");
        ann.click("dialog [name=member]");
        save(&ann);
        bob.post("@ann the butler did it");
        shows(&ann, "Filtered: Spoilers");
        assert!(!ann.text().as_str().unwrap().contains("butler"));
        ann.click("[data-action=unfold]");
        shows(&ann, "butler did it");
        ann.check_accessibility("list");
        check_notifications(&ann, &bob, gateway);
        check_account_options(&ann, gateway);
    })
    .await;
}
