//! A redraft keeps its audience, and search engines quote nobody who keeps them out.

use serde_json::{Value, json};

use super::formats::choose;
use super::{PASSWORD, Page, in_browser};
use crate::federation::until;
use gaggle_testkit::http::posts::{post, users};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

/// Some fields of Ann's newest post.
fn newest(ann: &Page, keys: &[&str]) -> Value {
    let script = "const read = (path) => fetch(`/api/v1/accounts/${path}`).then((response) => response.json());
        return read('lookup?acct=ann').then(({ id }) => read(`${id}/statuses`)).then((all) => all[0] ?? null)";
    let status = ann.ask(script);
    keys.iter().map(|key| status[key].clone()).collect()
}

fn redraft(ann: &Page, article: &str) {
    ann.wait_until(&format!(
        "(document.querySelector('[data-action=show-new]')?.click(), document.querySelector({article:?}))"
    ));
    ann.choose(article, "undo");
    ann.click("[data-action=confirm]");
    ann.wait_for("dialog [data-action=send]");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_redraft_of_a_picture_without_text_stays_as_it_was_left() {
    let folder = tempfile::tempdir().unwrap();
    let picture = folder.path().join("flag.jpg");
    std::fs::write(&picture, samples::jpeg((64, 48), 1, None)).unwrap();
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.write(".compose-here [type=file]", picture.to_str().unwrap());
        ann.wait_until("document.querySelector('[data-upload=done]')");
        ann.click("main [data-action=send]");

        redraft(&ann, "main article:has(.gallery)");
        choose(&ann, "dialog [name=visibility]", "private");
        ann.click("dialog [data-action=warn]");
        ann.write("dialog .about", "a flag");
        ann.click("dialog [aria-label=Close]");
        ann.click(".refused .button");
        ann.click("dialog [data-action=send]");

        ann.wait_until("!document.querySelector('.refused')");
        until(json!(["private", true]), || newest(&ann, &["visibility", "sensitive"]));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_redraft_of_an_unlisted_post_for_members_stays_both() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.ask(
            "const body = new URLSearchParams({ status: 'for us', visibility: 'unlisted', members_only: true });
            return fetch('/api/v1/statuses', { method: 'POST', body }).then(({ ok }) => ok)",
        );

        redraft(&ann, "main article");
        ann.write("dialog textarea", " all");
        ann.click("dialog [data-action=send]");

        until(json!(["<p>for us all</p>"]), || newest(&ann, &["content"]));
        assert_eq!(newest(&ann, &["visibility", "members_only"]), json!(["unlisted", true]));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_reply_stays_for_members_if_its_post_is_deleted_meanwhile() {
    in_browser(|driver, gateway| {
        let [bob] = users(gateway, ["bob"]);
        let root = text(&post(&bob, &json!({"status": "for us", "members_only": true}))["id"]);
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.open(&format!("{gateway}/@bob/{root}"));
        ann.write("main textarea", "agreed");
        ann.wait_until("document.querySelector('main [data-action=members-only][aria-pressed=true]:disabled')");

        bob.call("DELETE", &format!("/api/v1/statuses/{root}"), "", &json!({}));
        ann.wait_for("main [data-action=members-only][aria-pressed=true]");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn other_pages_mark_what_search_engines_must_not_quote() {
    in_browser(|driver, gateway| {
        let [ann, bob] = users(gateway, ["ann", "bob"]);
        ann.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"noindex": true}));
        let root = bob.post("open words");
        let reply = post(&ann, &json!({"status": "shy words", "in_reply_to_id": root["id"]}));
        post(&bob, &json!({"status": "look", "in_reply_to_id": root["id"], "quoted_status_id": reply["id"]}));

        let reader = Page::register(driver, gateway, "cat", PASSWORD);
        reader.open(&format!("{gateway}/@bob/{}", text(&root["id"])));
        reader.wait_until("document.querySelector('main').innerText.split('shy words').length === 3");
        // Search engines honour the attribute only on these elements.
        let quotable = text(&reader.ask(
            "const main = document.querySelector('main').cloneNode(true);
            main.querySelectorAll(':is(div, span, section)[data-nosnippet]').forEach((marked) => marked.remove());
            return main.textContent",
        ));
        assert!(quotable.contains("open words") && !quotable.contains("shy words"), "{quotable}");
    })
    .await;
}
