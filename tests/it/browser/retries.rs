//! Writes have idempotency keys, are retried after a 503, and keep their order.

use serde_json::{Value, json};

use super::{PASSWORD, Page, answer, in_browser};
use gaggle_testkit::samples::media as samples;

/// Records each write in `writes`. Until `isDown` is cleared, writes and checks of the session get a 503.
const OUTAGE: &str = "
    const { fetch } = window;
    Object.assign(window, { writes: [], checks: 0, isDown: true });
    window.fetch = async (path, options = {}) => {
        const [isWrite, isCheck] = [(options.method ?? 'GET') !== 'GET', path.endsWith('verify_credentials')];
        if (isWrite) writes.push({ path, key: options.headers['Idempotency-Key'], body: options.body, isDown });
        if (isCheck) checks++;
        if (!isDown || !(isWrite || isCheck)) return fetch(path, options);
        return new Response('{}', { status: 503, headers: { 'Retry-After': '1' } });
    };
    const { open, setRequestHeader } = XMLHttpRequest.prototype;
    XMLHttpRequest.prototype.open = function (method, path) {
        this.write = { path, isDown };
        open.call(this, method, isDown ? 'unknown:' : path);
    };
    XMLHttpRequest.prototype.setRequestHeader = function (name, key) {
        if (name === 'Idempotency-Key') writes.push({ ...this.write, key });
        setRequestHeader.call(this, name, key);
    }";

/// Runs a script with the exports of one of the UI's modules, as `module`.
pub(super) fn with_module(page: &Page, name: &str, script: &str) -> Value {
    page.ask(&format!(
        "return import(document.querySelector(\"[href$='/{name}']\").href).then(async (module) => {{ {script} }})"
    ))
}

/// The attempts at paths with this ending.
fn attempts(ending: &str) -> String {
    format!("writes.filter(({{ path }}) => path.endsWith('{ending}'))")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_write_keeps_its_key_and_its_order_through_an_outage() {
    in_browser(|driver, gateway| {
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        let post = answer(&ann, "", "hello");
        ann.check(&["hello".into()]);
        let picture = tempfile::NamedTempFile::with_suffix(".jpg").unwrap();
        std::fs::write(&picture, samples::jpeg((32, 32), 1, None)).unwrap();
        ann.ask(&format!("window.start = Date.now(); {OUTAGE}"));
        ann.click("main [data-action=like][aria-pressed=false]");
        ann.click("main [data-action=like][aria-pressed=true]");
        ann.write(".compose-here [type=file]", picture.path().to_str().unwrap());
        let rename = "module.patch('/api/v1/accounts/update_credentials', { display_name: name })";
        with_module(&ann, "api.js", &format!("window.renames = ['First', 'Second'].map((name) => {rename})"));
        with_module(&ann, "me.js", "module.findMe()");
        for ending in ["/favourite", "/update_credentials", "/media"] {
            ann.wait_until(&format!("{}.length > 1 && checks > 1", attempts(ending)));
        }
        let overtaking = "return writes.filter(({ path, body }) => /unfavourite|Second/.test(path + body))";
        assert_eq!(ann.ask(overtaking), json!([]));

        ann.ask("isDown = false; return Promise.all(renames)");
        ann.wait_until("document.querySelector('[data-upload=done]')");
        ann.wait_until("!Object.keys(localStorage).some((name) => name.startsWith('outbox'))");
        let get = |path: &str| ann.ask(&format!("return fetch('/api/v1/{path}').then((response) => response.json())"));
        assert_eq!(get(&format!("statuses/{post}"))["favourited"], false);
        assert_eq!(get("accounts/verify_credentials")["display_name"], "Second");
        assert_eq!(ann.ask("return document.querySelector('.login')"), Value::Null, "a 503 logs nobody out");
        for (ending, acts) in [("/favourite", 1), ("/unfavourite", 1), ("/update_credentials", 2), ("/media", 1)] {
            let keys = format!("return new Set({}.map(({{ key }}) => key)).size", attempts(ending));
            assert_eq!(ann.ask(&keys), acts, "the keys of {ending}");
        }
        let malformed = "return writes.filter(({ key }) => {
            const time = parseInt(key.replace('-', '').slice(0, 12), 16);
            return !/^\\w{8}-\\w{4}-7\\w{3}-[89ab]\\w{3}-\\w{12}$/.test(key) || time < start || time > Date.now();
        })";
        assert_eq!(ann.ask(malformed), json!([]));
    })
    .await;
}
