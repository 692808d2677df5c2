//! A member's chats, and the conveniences around reading and writing. The other accounts act through the API.

use serde_json::{Value, json};

use super::{PASSWORD, Page, in_browser};
use crate::polls::users;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

impl Page {
    /// Waits until the matching elements have exactly these texts.
    pub(super) fn wait_for_texts(&self, selector: &str, texts: &[&str]) {
        let shown = format!("[...document.querySelectorAll({selector:?})].map((one) => one.textContent.trim())");
        self.wait_until(&format!("{shown}.join('|') === {}", json!(texts.join("|"))));
    }
}

fn inbox(app: &App) -> Vec<Value> {
    app.get("/api/v1/conversations").as_array().unwrap().clone()
}

/// Naming somebody in a chat sends nothing to that account without a confirmation.
fn check_outsiders(ann: &Page, dora: &App, gateway: &str) {
    ann.open(&format!("{gateway}/@bob"));
    ann.click(".profile [data-action=message]");
    ann.write("main textarea", "Do not tell @dora.\n");
    ann.wait_until("document.activeElement.matches('.outsiders')");
    ann.check_accessibility("outsiders");
    ann.click("[data-action=keep-writing]");
    ann.write("main textarea", "\n");
    ann.click("[data-action=omit-recipients]");
    ann.wait_for_texts(".message .text", &["Do not tell dora."]);
    assert_eq!(inbox(dora), Vec::<Value>::new());

    ann.write("main textarea", "Welcome, @dora!\n");
    ann.click("[data-action=add-recipients]");
    ann.wait_for_texts(".message .text", &["Welcome, @dora!"]);
    assert!(text(&inbox(dora)[0]["last_status"]["content"]).contains("Welcome"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_chats_reads_and_writes() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let [_bob, dora] = users(gateway, ["bob", "dora"]);
        check_outsiders(&ann, &dora, gateway);
    })
    .await;
}
