//! An admin's first day, without a shell. It begins on a desktop and continues on a phone.

use serde_json::json;

use crate::browser::{Driver, PASSWORD, Page};
use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::samples::media as samples;

impl Page {
    pub(crate) fn wait_for_text(&self, text: &str) {
        self.wait_until(&format!("document.body.innerText.includes({text:?})"));
    }

    /// Opens the first menu inside an element, and chooses the item with this icon.
    pub(crate) fn choose(&self, within: &str, icon: &str) {
        self.click(&format!("{within} [aria-haspopup=menu]"));
        self.click(&format!("[role=menuitem][data-action={icon}]"));
    }

    /// A page of Administration is reached through the first of its group, unless the open page links to it.
    pub(crate) fn follow_link(&self, path: &str) {
        let link = format!("document.querySelector('a[href=\"{path}\"]')");
        let group = match path {
            "/admin/waves" | "/admin/trends" | "/admin/removed" => Some("/admin/reports"),
            "/admin/invites" => Some("/admin/accounts"),
            "/admin/config" | "/admin/federation" | "/admin/announcements" => Some("/admin/site"),
            _ => None,
        };
        if let Some(first) = group {
            self.wait_until(&format!("{link} || document.querySelector('.admin-groups')"));
            if self.ask(&format!("return !{link}")) == true {
                self.follow_link(first);
            }
        }
        self.wait_until(&link);
        self.ask(&format!("{link}.click()"));
    }
}

fn set_the_site_up(ann: &Page) {
    ann.wait_for("[data-action=accept-offer]");
    let loaded =
        "return performance.getEntriesByType('resource').filter(({ name }) => /\\/admin\\//.test(name)).length";
    assert_eq!(ann.ask(loaded), 0, "the admin views load on demand");
    ann.check_accessibility("admin-offer");
    ann.click("[data-action=accept-offer]");
    ann.write("[name=name]", "Pond <Club>");
    ann.write("[name=description]", "For friends of geese");
    ann.write("[name=rules]", "Be kind\nNo spam");
    ann.write("[name=contact_account]", "nobody");
    ann.click("[data-action=save-site]");
    ann.wait_for_text("There is no account nobody");
    ann.ask("document.querySelector('[name=contact_account]').value = '@ann'");
    ann.click("[data-action=save-site]");
    ann.wait_until("document.title === 'Administration · Pond <Club>'");

    let picture = tempfile::NamedTempFile::with_suffix(".jpg").unwrap();
    std::fs::write(&picture, samples::photo()).unwrap();
    ann.write(".admin-icon [type=file]", picture.path().to_str().unwrap());
    ann.wait_until("document.querySelector('.brand img[src^=\"/media/\"]')?.naturalWidth === 512");
    ann.write("[name=shortcode]", "goose");
    ann.write("[name=file]", picture.path().to_str().unwrap());
    ann.click("[data-action=add-emoji]");
    ann.wait_for_text(":goose:");
    ann.ask("scrollTo(0, 0)");
    ann.check_accessibility("admin-site");
}

fn announce(ann: &Page, bob: &Page) {
    ann.follow_link("/admin/announcements");
    ann.write("main [name=text]", "Picnic on Sunday");
    ann.click("[data-action=publish]");
    ann.wait_for(".admin-list [data-action=edit]");
    ann.check_accessibility("admin-announcements");
    bob.click(".announcement [data-reaction]");
    bob.wait_for(".announcement [aria-pressed=true]");
    bob.check_accessibility("announcement");
    bob.click("[data-action=dismiss]");
    bob.wait_until("!document.querySelector('.announcement')");
    bob.follow_link("/about");
    for text in ["For friends of geese", "No spam", "@ann", "Picnic on Sunday", "end-to-end"] {
        bob.wait_for_text(text);
    }
    bob.check_accessibility("about");
}

fn report(bob: &Page, gateway: &str) {
    let cat = App::register(vec![gateway.to_owned()], "cat");
    let post = cat.post("Buy my feathers");
    bob.open(&format!("{gateway}/@cat"));
    bob.choose("main article", "flag");
    bob.click("dialog [value=violation]");
    bob.click("dialog label:last-child [name=rule]");
    bob.write("dialog [name=comment]", "Every <b>day</b>");
    bob.check_accessibility("report");
    bob.click("[data-action=send-report]");
    bob.wait_for_text("The moderators have your report");
    cat.call("PUT", &format!("/api/v1/statuses/{}", post["id"].as_str().unwrap()), "", &json!({"status": "Hello"}));
}

fn moderate(ann: &Page) {
    ann.follow_link("/");
    ann.wait_for_text("1 open report");
    ann.follow_link("/admin/reports");
    ann.wait_for("[data-action=remove]");
    for text in ["Rule: No spam", "Every <b>day</b>", "Buy my feathers", "Edited since the report", "shown as reported"]
    {
        ann.wait_for_text(text);
    }
    ann.check_accessibility("admin-reports");
    ann.click("[data-action=remove]");
    ann.click("[data-action=confirm]");
    ann.wait_for("[data-action=restore]");
    ann.click("main [data-action=warn]");
    ann.write("dialog [name=reason]", "No advertising");
    ann.wait_for("dialog [name=resolve]:not(:checked)");
    ann.check_accessibility("admin-warn");
    ann.click("[data-action=confirm]");
    ann.wait_for_text("@cat has been warned");
    assert_eq!(ann.ask("return fetch('/api/v1/admin/reports').then((open) => open.json())")[0]["action_taken"], false);
    ann.click("[data-action=suspend]");
    ann.write("dialog [name=reason]", "advertising");
    ann.click("[data-action=confirm]");
    ann.wait_for_text("There are no open reports");

    ann.follow_link("/admin/removed");
    ann.wait_for("[data-action=restore]");
    ann.check_accessibility("admin-removed");
    ann.click("[data-action=restore]");
    ann.wait_for_text("No posts are removed");

    ann.follow_link("/admin/accounts");
    ann.choose("[data-account=bob]", "shield");
    ann.click("dialog [value=moderator]");
    ann.click("[data-action=confirm]");
    ann.wait_until("document.querySelector('[data-account=bob] .tag')");
    ann.check_accessibility("admin-accounts");
    ann.choose("[data-account=cat]", "check");
    ann.wait_for_text("@cat is active again");

    ann.follow_link("/admin/log");
    ann.wait_for_text("@ann suspended @cat: advertising");
    ann.check_accessibility("admin-log");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_first_user_sets_the_site_up_and_handles_a_report() {
    let Some(driver) = Driver::start() else { return };
    let mut single = Single::prepare();
    single.start().await;
    let gateway = &single.gateway();
    tokio::task::block_in_place(|| {
        wait_for_current_version(&App::at(vec![gateway.clone()], ""));
        let [ann, bob] = ["ann", "bob"].map(|name| Page::sign_up(&driver, gateway, name, PASSWORD));
        assert_eq!(bob.ask("return document.querySelector('[data-action=accept-offer]')"), json!(null));
        set_the_site_up(&ann);
        for page in [&ann, &bob] {
            page.set_size(390, 844);
        }
        announce(&ann, &bob);
        report(&bob, gateway);
        moderate(&ann);
        bob.open(&format!("{gateway}/admin/reports"));
        bob.wait_for_text("There are no open reports");
        assert_eq!(bob.ask("return document.querySelector('a[href=\"/admin/site\"]')"), json!(null));
    });
}
