//! Markdown and the narrow audiences in the web UI, on a phone.

use serde_json::json;

use super::length::paste;
use super::{PASSWORD, Page, in_browser};
use crate::federation::until;
use gaggle_testkit::processes::App;

/// Chooses an option, as the phone's own picker does.
pub(super) fn choose(page: &Page, selector: &str, value: &str) {
    page.wait_for(selector);
    let script = "const field = document.querySelector(arguments[0]); field.value = arguments[1];
        field.dispatchEvent(new Event('change', { bubbles: true }))";
    page.send("/execute/sync", &json!({"script": script, "args": [selector, value]}));
}

pub(super) fn in_menu(page: &Page, action: &str) {
    page.uncover("[data-post] [aria-haspopup=menu]");
    page.click("[data-post] [aria-haspopup=menu]");
    page.click(&format!("[role=menu] [data-action={action}]"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_member_writes_previews_and_edits_markdown_and_chooses_audiences_on_a_phone() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let visitor = App::at(vec![gateway.to_owned()], "");
        ann.set_size(390, 800);
        ann.open(&format!("{gateway}/share"));
        let source = "# Minutes\n**Bold** and `@nobody`\n- [the plan](https://x.example/)\n- [bank.example](https://x.example/)\n\n> quoted";
        paste(&ann, "dialog textarea", source);
        ann.click("dialog [data-action=markdown]");
        ann.click("dialog [data-action=preview]");
        ann.wait_until("document.querySelector('dialog .draft-preview li:last-child')?.textContent.trim() === 'bank.example [x.example]'");
        ann.click("dialog [data-action=members-only]");
        ann.wait_until("document.querySelector('dialog').textContent.includes('logged in to this site')");
        ann.check_accessibility("markdown-draft");
        ann.click("dialog [data-action=send]");
        ann.wait_until("document.querySelector('[data-post]:has(.visibility-mark.members) code')?.textContent === '@nobody'");
        ann.check_accessibility("markdown-post");
        assert_eq!(visitor.get("/api/v1/timelines/public"), json!([]));

        in_menu(&ann, "edit");
        ann.wait_until("document.querySelector('dialog textarea')?.value.startsWith('# Minutes')");
        paste(&ann, "dialog textarea", "~~old~~ new");
        ann.click("dialog [data-action=send]");
        ann.wait_until("document.querySelector('[data-post]:has(.visibility-mark.members) del')?.textContent === 'old'");

        in_menu(&ann, "boost");
        ann.click("dialog [data-action=confirm]");
        ann.wait_for("[data-post] .action[data-action=boost][aria-pressed=true]");
        let newest = "const read = (path) => fetch(`/api/v1/accounts/${path}`).then((response) => response.json());
            return read('lookup?acct=ann').then(({ id }) => read(`${id}/statuses`)).then((all) => all[0].visibility)";
        until("private", || ann.ask(newest));

        ann.open(&format!("{gateway}/settings"));
        choose(&ann, "[name=web_visibility]", "none");
        ann.uncover("[name=noindex]");
        ann.click("[name=noindex]");
        ann.check_accessibility("visitors");
        ann.uncover("[data-action=save-privacy]");
        ann.click("[data-action=save-privacy]");
        until(true, || visitor.get("/api/v1/accounts/lookup?acct=ann")["noindex"].clone());
    })
    .await;
}
