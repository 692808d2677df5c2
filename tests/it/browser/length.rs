//! The composer counts as the server does, and a reply starts with the participants.

use gaggle_client::text::length;
use serde_json::json;

use super::{PASSWORD, Page, in_browser};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::text::seeded_texts;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_composer_counts_like_the_server_and_prefills_the_participants() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let texts = seeded_texts(5_000);
        let script = "return import('/static/any/lib/length.js').then(({ length }) => arguments[0].map(length))";
        let counted = ann.send("/execute/sync", &json!({"script": script, "args": [texts]}));
        for (at, text) in texts.iter().enumerate() {
            assert_eq!(counted[at], length(text), "{text:?}");
        }
        ann.write(".compose-here textarea", &format!("e\u{301} https://example.org/{}", "a".repeat(40)));
        ann.wait_until("document.querySelector('.compose-here .count').dataset.count === '975'");

        let [ben, _] = ["ben", "cat"].map(|name| App::register(vec![gateway.to_owned()], name));
        let post = ben.call("POST", "/api/v1/statuses", "", &json!({"status": "@ann and @cat, not @ben@far.example"}));
        ann.open(&format!("{gateway}/@ben/{}", text(&post["id"])));
        ann.wait_until("document.querySelector('.thread textarea')?.value === '@ben @cat '");
    })
    .await;
}
