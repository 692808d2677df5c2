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

/// Replaces the text of a field at once, as pasting does.
pub(super) fn paste(page: &Page, selector: &str, text: &str) {
    page.wait_for(selector);
    let script = "const field = document.querySelector(arguments[0]); field.focus(); field.value = arguments[1];
        field.dispatchEvent(new Event('input', { bubbles: true }))";
    page.send("/execute/sync", &json!({"script": script, "args": [selector, text]}));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_admin_raises_the_limit_and_writes_reads_and_edits_a_long_post_on_a_phone() {
    let Some(driver) = super::Driver::start() else { return };
    let site = crate::access::start("").await;
    tokio::task::block_in_place(|| {
        let ann = Page::sign_up(&driver, &site.gateway(), "ann", PASSWORD);
        ann.click("[data-action=accept-offer]");
        paste(&ann, "[name='posts.max_characters']", "10000");
        ann.click("[data-action=save-posts]");
        let visitor = App::at(vec![site.gateway()], "");
        crate::federation::until(10_000, || visitor.get("/api/gaggle/site")["post_limit"]["chars"].clone());
        ann.set_size(390, 800);
        ann.open(&format!("{}/share", site.gateway()));
        let long = "雁が空を渡っていく。".repeat(1_000);
        paste(&ann, "dialog textarea", &format!("{long}!"));
        ann.wait_until("document.querySelector('dialog .count').dataset.count === '-1'");
        paste(&ann, "dialog textarea", &long);
        ann.check_accessibility("long-draft");
        ann.click("dialog [data-action=send]");
        ann.wait_for("[data-post] [data-action=show-all]");
        ann.check_accessibility("long-folded");
        ann.click("[data-post] [data-action=show-all]");
        ann.wait_until("document.querySelector('[data-post] .text:not(.folded)')?.textContent.length === 10000");
        ann.uncover("[data-post] [aria-haspopup=menu]");
        ann.click("[data-post] [aria-haspopup=menu]");
        ann.click("[data-action=edit]");
        paste(&ann, "dialog textarea", &long.replace('空', "海"));
        ann.click("dialog [data-action=send]");
        ann.wait_until("document.querySelector('[data-post] .text')?.textContent.split('海').length === 1001");
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn back_closes_a_dialog_and_replies_and_excerpts_follow_their_post() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.post("@ben صباح الخير!");
        let ben = App::register(vec![gateway.to_owned()], "ben");
        crate::federation::until(1, || ben.get("/api/v1/timelines/public").as_array().unwrap().len());
        let greeting = text(&ben.get("/api/v1/timelines/public")[0]["id"]);
        ben.call("POST", &format!("/api/v1/statuses/{greeting}/favourite"), "", &json!({}));
        ann.follow_link("/notifications");
        ann.wait_until("document.querySelector('main .excerpt')?.matches(':dir(rtl)')");

        ben.call("POST", "/api/v1/statuses", "", &json!({"status": "look", "quoted_status_id": greeting}));
        ann.follow_link("/@ben");
        ann.wait_until("document.querySelector('main .quote .lines')?.matches(':dir(rtl)')");
        ann.follow_link("/notifications");

        let picture =
            gaggle_testkit::http::uploads::upload(&ben, &gaggle_testkit::samples::media::jpeg((40, 30), 1, None));
        ben.call(
            "POST",
            "/api/v1/statuses",
            "",
            &json!({"status": "Gans", "language": "de", "media_ids": [picture["id"]]}),
        );
        ann.follow_link("/@ben");
        ann.click("[data-action=view]");
        ann.wait_until("!!document.querySelector('dialog')");
        ann.ask("history.back()");
        ann.wait_until("!document.querySelector('dialog') && location.pathname === '/@ben'");
        ann.click("[data-action=reply]");
        ann.wait_until("document.querySelector('dialog [name=language]')?.value === 'de'");
        // A dialog that was closed by its button costs no further Back.
        ann.click("dialog > header button");
        ann.wait_until("!document.querySelector('dialog')");
        ann.ask("history.back()");
        ann.wait_until("location.pathname === '/notifications'");
    })
    .await;
}
