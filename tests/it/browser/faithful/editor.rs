//! Every way into the editor restores the whole draft, and every way out goes through the outbox.

use serde_json::{Value, json};

use super::{delete, member, publish, session};
use crate::browser::{Driver, PASSWORD, Page, in_browser};
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{Cluster, Ups};

const SCHEDULED: &str = "/api/v1/scheduled_statuses";
const SEND: &str = "dialog [data-action=send]";

/// Waits for the newest post of a user, other than one.
fn newest(user: &mut Browser, other: &str) -> Value {
    let path = format!("/api/v1/accounts/{}/statuses", text(&user.me().ok()["id"]));
    eventually("a new post", || user.get(&path).ok().get(0).filter(|post| post["id"] != other).cloned())
}

fn redraft(page: &Page) {
    page.click("main article [aria-haspopup=menu]");
    page.shows("[role=menuitem]", "redraft");
    page.ask(
        "[...document.querySelectorAll('[role=menuitem]')].find((one) => one.innerText.includes('redraft')).click()",
    );
    page.click("dialog [data-action=confirm]");
    page.wait_for("dialog textarea");
}

fn close_and_reopen(page: &Page) {
    page.click("dialog [aria-label=Close]");
    page.click(".refused .button");
    page.wait_for("dialog textarea");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_redraft_of_a_picture_stays_as_it_was_left_even_for_a_day() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let mut api = session(gateway, "ann");
        ann.attach_picture(".compose-here");
        ann.click("main [data-action=send]");
        let first = text(&newest(&mut api, "")["id"]);
        ann.open(&format!("{gateway}/@ann/{first}"));
        redraft(&ann);
        ann.set("dialog [name=visibility]", "private");
        ann.click("dialog [data-action=warn]");
        ann.write("dialog .about", "spiders");
        ann.click("dialog [data-action=markdown]");
        close_and_reopen(&ann);
        assert!(ann.has("dialog .visibility-select.private") && ann.has("dialog [data-action=markdown][aria-pressed=true]"));

        // After a day the server has forgotten the upload.
        let kept = "new Promise((done) => indexedDB.open('uploads').onsuccess = ({ target }) =>
            target.result.transaction('files').objectStore('files').getAll().onsuccess = ({ target }) => done(target.result))";
        ann.wait_until(&format!("(await {kept}).length === 1"));
        let upload = text(&ann.ask(&format!("return {kept}.then(([{{ upload }}]) => upload.id)")));
        api.send("DELETE", &format!("/api/v1/media/{upload}"), &Value::Null).ok();
        ann.ask("const now = Date.now; Date.now = () => now() + 25 * 3600e3");
        ann.click(SEND);
        let second = newest(&mut api, &first);
        // As in Mastodon, a warning without a text becomes the text, and covers the attachments.
        assert_eq!([&second["visibility"], &second["content"]], ["private", "<p>spiders</p>"]);
        assert_eq!(second["sensitive"], true);
        assert_eq!(second["media_attachments"].as_array().unwrap().len(), 1);
        ann.wait_until(&format!("location.pathname.endsWith('/{}')", text(&second["id"])));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_redraft_keeps_its_audience_and_shows_its_quote_while_that_exists() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let mut api = session(gateway, "ann");
        let (mut bob, _) = member(gateway, "bob");
        let quoted = publish(&mut bob, json!({"status": "- one\n  - two", "content_type": "text/markdown"}));
        let form = json!({"status": "see", "quoted_status_id": quoted, "visibility": "unlisted", "members_only": true});
        let first = publish(&mut api, form);
        ann.open(&format!("{gateway}/@ann/{first}"));
        ann.shows(".embed.quote", "one two");
        redraft(&ann);
        ann.shows("dialog blockquote", "two");
        delete(&mut bob, &quoted);
        close_and_reopen(&ann);
        ann.shows("dialog", "The quoted post is not available.");
        ann.click(SEND);
        let second = newest(&mut api, &first);
        assert_eq!((&second["visibility"], &second["members_only"]), (&json!("unlisted"), &json!(true)));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_warning_that_is_removed_stays_away_and_uncovers_nothing() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.write(".compose-here textarea", "look");
        ann.attach_picture(".compose-here");
        ann.click("[data-action=sensitive]");
        ann.click("main [data-action=warn]");
        ann.write(".compose-here .about", "spiders");
        ann.click("main [data-action=warn]");
        ann.open(gateway);
        ann.wait_for("[data-action=sensitive]:checked");
        assert!(!ann.has(".compose-here .about"));
        ann.click("main [data-action=warn]");
        ann.click("main [data-action=send]");

        ann.choose("main article", "edit");
        ann.click("dialog [data-action=warn]");
        ann.click(SEND);
        ann.wait_for("[data-action=versions]");
        let post = newest(&mut session(gateway, "ann"), "");
        assert_eq!((&post["spoiler_text"], &post["sensitive"]), (&json!(""), &json!(true)));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_editor_says_why_it_cannot_send() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.write(".compose-here textarea", "psst");
        ann.set(".compose-here [name=visibility]", "direct");
        ann.shows("[data-about=obstacle]", "Mention who");
        assert!(ann.has("main [data-action=send]:disabled"));
        ann.set(".compose-here textarea", "");
        ann.click("main [data-action=poll]");
        ann.shows("[data-about=obstacle]", "question");

        let own = publish(&mut session(gateway, "ann"), json!({"status": "ours", "visibility": "private"}));
        ann.open(gateway);
        ann.wait_for("main article [data-action=like]");
        ann.ask(&format!(
            "const from = document.querySelector(\"[href$='/posts.js']\").href;
            import(new URL('composer/open.js', from)).then(({{ quote }}) => quote({{ id: '{own}', visibility: 'private' }}))"
        ));
        ann.wait_for("dialog [name=visibility]");
        let offered = "return [...document.querySelector('dialog [name=visibility]').options].map((one) => one.value)";
        assert_eq!(ann.ask(offered), json!(["private", "direct"]));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_scheduled_post_is_stored_once_and_can_be_edited() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let mut api = session(gateway, "ann");
        // The first response is lost, and the user reloads.
        ann.ask(
            "const send = fetch;
            window.fetch = (url, options) => url.endsWith('/v1/statuses') ? send(url, options).then(() => new Promise(() => {})) : send(url, options)",
        );
        ann.write(".compose-here textarea", "**soon**");
        ann.attach_picture(".compose-here");
        ann.click("main [data-action=markdown]");
        ann.click("main [data-action=preview]");
        ann.shows(".draft-preview", "Preview");
        ann.click("main [data-action=schedule]");
        ann.check_narrow("the editor");
        ann.click("main [data-action=send]");
        eventually("a scheduled post", || api.get(SCHEDULED).ok().get(0).cloned());
        ann.open(&format!("{gateway}/scheduled"));
        ann.shows(".scheduled strong", "soon");
        ann.wait_until("!Object.keys(localStorage).some((key) => key.startsWith('outbox'))");
        ann.check_accessibility("scheduled-list");

        ann.click(".scheduled [data-action=edit]");
        ann.write("dialog textarea", " and later");
        ann.click("dialog [aria-label=Close]");
        ann.click(".scheduled [data-action=edit]");
        ann.wait_for("[data-action=discard-edit]");
        ann.click(SEND);
        ann.shows(".scheduled", "soon and later");
        let all = api.get(SCHEDULED).ok();
        assert_eq!([&all, &all[0]["media_attachments"]].map(|list| list.as_array().unwrap().len()), [1, 1]);

        let soon = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(3);
        api.send("PUT", &format!("{SCHEDULED}/{}", text(&all[0]["id"])), &json!({"scheduled_at": soon.to_string()})).ok();
        ann.open(&format!("{gateway}/scheduled"));
        ann.wait_for_text("No scheduled posts.");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_post_and_a_scheduled_one_are_each_stored_once_during_a_failover() {
    let Some(driver) = Driver::start() else { return };
    let mut cluster = Cluster::start(Ups::ForEachHost).await;
    let [gateway, ..] = cluster.gateways();
    let ann = tokio::task::block_in_place(|| Page::register(&driver, &gateway, "ann", PASSWORD));
    let status = cluster.wait("a session", |status| status.hosts.iter().any(|host| host.sessions > 0)).await;
    let busiest = status.hosts.iter().filter(|host| host.name != "lenss1").max_by_key(|host| host.sessions).unwrap();
    cluster.kill_host(&busiest.name).await;
    tokio::task::block_in_place(|| {
        ann.post("now");
        ann.write(".compose-here textarea", "later");
        ann.click("main [data-action=schedule]");
        ann.click("main [data-action=send]");
        ann.check(&["now".into()]);
        ann.wait_for_text("Scheduled for");
        assert_eq!(session(&gateway, "ann").get(SCHEDULED).ok().as_array().unwrap().len(), 1);
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_chat_keeps_the_first_line_and_shows_who_is_in_it() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let long = "b".repeat(64);
        let [(_, bob), (mut cat, cat_id)] = [long.as_str(), "cat"].map(|name| member(gateway, name));
        ann.open(&format!("{gateway}/conversations?with={bob},{cat_id}"));
        ann.write("main textarea", "@cat hello");
        ann.click("main [data-action=send]");
        ann.shows(".bubble", "@cat hello");
        ann.click("main [data-action=markdown]");
        ann.write("main textarea", "- one");
        ann.click("main [data-action=send]");
        ann.shows(".bubble li", "one");
        ann.check_narrow("a chat");
        ann.shows("main h1", "Group of 3");
        ann.check_accessibility("group-chat");
        ann.set_size(320, 640);
        ann.click("main .top [aria-haspopup=menu]");
        ann.check_narrow("the menu of a chat");

        publish(&mut cat, json!({"status": "@ann just us", "visibility": "direct"}));
        publish(&mut session(gateway, "ann"), json!({"status": "@cat yes", "visibility": "direct"}));
        cat.send("DELETE", "/api/gaggle/account", &json!({"current_password": PASSWORD})).ok();
        for at in [0, 1] {
            ann.open(&format!("{gateway}/conversations"));
            ann.wait_until("document.querySelectorAll('.conversation').length === 2");
            ann.ask(&format!("document.querySelectorAll('.conversation .excerpt')[{at}].click()"));
            ann.shows("[data-about=closed]", "deleted");
            ann.shows("main", "Deleted account");
            assert!(!ann.has("main textarea"));
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn the_edit_of_a_deleted_post_keeps_its_audience_as_a_new_one() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let mut api = session(gateway, "ann");
        let poll = json!({"options": ["a", "b"], "expires_in": 600});
        let first = publish(&mut api, json!({"status": "ours", "members_only": true, "poll": poll}));
        ann.choose("main article", "edit");
        ann.write("dialog textarea", " alone");
        delete(&mut api, &first);
        ann.click(SEND);
        ann.click(".refused .button");
        ann.shows("dialog", "no longer available");
        ann.click(SEND);
        let second = newest(&mut api, &first);
        assert!(second["members_only"] == true && second["poll"].is_object(), "{second}");
    })
    .await;
}
