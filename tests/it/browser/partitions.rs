//! What arrives after a partition has healed has old ids, or two of them. The page's `fetch` and socket play the partition.

use serde_json::{Value, json};

use super::{Driver, PASSWORD, Page, in_browser};
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::http::posts::users;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, Cluster, Status, Ups};

/// Hides the posts and notifications that contain one of the words in `hidden`.
/// `emit` delivers an event of the user's stream.
const PARTITION: &str = "
    window.hidden = ['late'];
    const isHidden = (item) => hidden.some((word) => (item.status ?? item).content?.includes(word));
    const { fetch, WebSocket: Socket } = window;
    window.fetch = async (path, options) => {
        const response = await fetch(path, options);
        if (!/timelines|v1.notifications[?]/.test(path)) return response;
        const items = (await response.json()).filter((item) => !isHidden(item));
        return new Response(JSON.stringify(items), response);
    };
    window.WebSocket = class extends Socket {
        set onmessage(take) {
            window.emit = (event, item) => {
                const payload = typeof item === 'string' ? item : JSON.stringify(item);
                take({ data: JSON.stringify({ stream: ['user'], event, payload }) });
            };
            super.onmessage = (message) => {
                const { stream, event, payload } = JSON.parse(message.data);
                if (event === 'open' && stream[0] === 'user') window.isOpen = true;
                if (!['update', 'notification'].includes(event) || !isHidden(JSON.parse(payload))) take(message);
            };
        }
    }";

const TEXTS: &str = "[...document.querySelectorAll('main article .text')].map((one) => one.textContent.trim())";

fn emit(page: &Page, event: &str, payload: &Value) {
    page.ask(&format!("emit('{event}', {payload})"));
}

fn show_new(page: &Page, first: &str) {
    page.wait_until(&format!("(document.querySelector('[data-action=show-new]')?.click(), {TEXTS}[0] === '{first}')"));
}

/// The reader has scrolled down, and both late posts belong below the first page.
fn check_old_ids(ann: &Page, streamed: &Value) {
    ann.wait_until(&format!("(scrollTo(0, document.body.scrollHeight), {TEXTS}.includes('oldest'))"));
    ann.ask("hidden = ['late, missed']");
    emit(ann, "update", streamed);
    ann.click("[data-action=show-new]");
    show_new(ann, "late, streamed");

    // The stream starts again without a cursor, as it does after a long sleep.
    ann.ask("scrollTo(0, 900); hidden = []; emit('open', '')");
    ann.wait_until("document.querySelector('[data-action=show-new]')?.innerText === '1 new post'");
    show_new(ann, "late, missed");
    ann.check(&["late, streamed".into(), "oldest".into()]);
}

fn with_lower_id(item: &Value) -> Value {
    let mut item = item.clone();
    item["id"] = json!((text(&item["id"]).parse::<u64>().unwrap() - 1).to_string());
    item
}

/// Another stream repeats the `delete`, and a slow response repeats the old id.
fn check_two_ids(ann: &Page, post: &Value) {
    let twin = with_lower_id(post);
    let shown = ann.ask(&format!(
        "emit('delete', {id}); emit('update', {twin}); emit('delete', {id}); emit('update', {post});
        return new Promise((done) => setTimeout(done)).then(() => [...document.querySelectorAll('main article')]
            .filter((one) => one.textContent.includes('post 24')).map((one) => one.dataset.post))",
        id = post["id"]
    ));
    assert_eq!(shown, json!([twin["id"]]));
}

/// The stream gives the notification a lower id than the list does.
fn check_notification(ann: &Page, bob: &App) {
    ann.ask("hidden = ['late']");
    bob.post("late for @ann");
    let listed = ann.ask("return new Promise((done) => {
        const request = Object.assign(new XMLHttpRequest(), { responseType: 'json', onload: () => done(request.response[0]) });
        request.open('GET', '/api/v1/notifications');
        request.send();
    })");
    emit(ann, "notification", &with_lower_id(&listed));
    ann.wait_until("document.querySelector('nav .badge')?.innerText === '1'");
    ann.ask("hidden = []");
    ann.follow_link("/notifications");
    ann.check(&["late for @ann".into()]);
    ann.ask("dispatchEvent(new Event('focus'))");
    let marker = "(await (await fetch('/api/v1/markers?timeline[]=notifications')).json()).notifications?.last_read_id";
    ann.wait_until(&format!("{marker} === {}", listed["id"]));
    ann.check(&["late for @ann".into()]);
    assert_eq!(ann.ask("return document.querySelector('nav .badge, [data-action=show-new]')"), Value::Null);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn late_posts_and_notifications_appear_once() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let [bob] = users(gateway, ["bob"]);
        ann.act("follow", "bob");
        let [_, streamed, _] = ["oldest", "late, streamed", "late, missed"].map(|text| bob.post(text));
        let posts: Vec<Value> = (0..25).map(|number| bob.post(&format!("post {number}"))).collect();
        let script =
            json!({"cmd": "Page.addScriptToEvaluateOnNewDocument", "params": {"source": format!("{{ {PARTITION} }}")}});
        ann.send("/goog/cdp/execute", &script);
        ann.open(gateway);
        ann.wait_until("window.isOpen");
        check_old_ids(&ann, &streamed);
        check_two_ids(&ann, &posts[24]);
        check_notification(&ann, &bob);
    })
    .await;
}

/// While a host is down, no gateway can tell a stale cookie from one that the missing host has issued.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_browser_with_an_unknown_cookie_can_log_in_while_a_host_is_down() {
    let Some(driver) = Driver::start() else { return };
    let mut cluster = Cluster::start_small(Ups::ForEachHost).await;
    let [_, gateway, _] = cluster.gateways();
    let ann = Page::register(&driver, &gateway, "ann", PASSWORD);
    cluster.wait("converged", Status::is_converged).await;
    cluster.kill_host("lenss4").await;
    let open_with = |token: &str, path: &str| {
        let cookie = json!({"name": "gaggle", "value": token, "url": format!("http://{gateway}"), "httpOnly": true});
        ann.send("/goog/cdp/execute", &json!({"cmd": "Network.setCookie", "params": cookie}));
        ann.open(&format!("{gateway}{path}"));
        ann.wait_until("document.querySelector('.login')?.innerText.includes('cannot be checked')");
        let (status, error) = App::at(vec![gateway.clone()], token).ask("GET", "/api/v1/timelines/home", "");
        assert_eq!((status, &error["reason"]), (503, &json!("unknown_token")));
    };
    // The browser remembers the account the first time, but not the second.
    open_with("p.stale", "/");
    open_with("p.stale", "/login");
    ann.write(".login [name=username]", "ann");
    ann.write(".login [name=password]", PASSWORD);
    ann.click("[data-action=log-in]");
    ann.post("back again");
    ann.check(&["back again".into()]);

    // A session resumes by itself once the host learns of it.
    open_with("p.late", "/");
    let login = json!({"username": "ann", "password": PASSWORD, "token": "p.late"});
    Browser::at(&gateway).post("/login", login).ok();
    ann.wait_for(".compose-here textarea");
    ann.check(&["back again".into()]);
}
