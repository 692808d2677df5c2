//! Blocks of e-mail domains and IP ranges. A declared proxy's header stands in for the addresses of visitors.

use std::time::Duration;

use serde_json::{Value, json};

use super::start;
use crate::site::{OPEN, Site};
use gaggle_testkit::http::browser::{Browser, PASSWORD};
use gaggle_testkit::http::forms::{send, wait_for_current_version, with_scopes};
use gaggle_testkit::processes::app::text;

const IP: &str = "/api/v1/admin/ip_blocks";
const DOMAINS: &str = "/api/v1/admin/email_domain_blocks";
const ADDRESSES: &str = "/api/v1/admin/canonical_email_blocks";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_covers_subdomains_and_every_spelling_of_an_address() {
    let (site, _mail, mut ann) = start("").await;
    let mut eve = Browser::at(&site.gateway());
    ann.post(DOMAINS, json!({"domain": "https://junk.example/"})).is(422, "must be a name");
    let blocks = ["Junk.example", "müll.example"].map(|domain| ann.post(DOMAINS, json!({"domain": domain})).ok());
    let single = ann.post(ADDRESSES, json!({"email": "eve@example.org"})).ok();
    assert_eq!(ann.post(&format!("{ADDRESSES}/test"), json!({"email": "E.ve@example.org"})).ok(), json!([single]));
    assert_eq!(ann.get(&format!("{DOMAINS}?max_id={}", text(&blocks[1]["id"]))).ok(), json!([blocks[0]]));
    for email in ["a@junk.example", "a@mx.JUNK.example", "a@xn--mll-hoa.example", "E.v.e+7@example.org"] {
        eve.sign_up("eve", json!({"email": email})).is(422, "blocked");
    }
    eve.sign_up("eve", json!({"email": "a@notjunk.example"})).ok();
    assert_eq!([DOMAINS, ADDRESSES, IP].map(|path| eve.get(path).status), [403; 3]);

    let change = json!({"email": "a@junk.example", "current_password": PASSWORD});
    eve.send("PUT", "/api/gaggle/email", &change).is(422, "blocked");
    let path = format!("{DOMAINS}/{}", text(&blocks[0]["id"]));
    assert_eq!(ann.get(&path).ok()["domain"], "junk.example");
    ann.send("DELETE", &path, &Value::Null).ok();
    assert_eq!(ann.get(&path).status, 404);
    eve.send("PUT", "/api/gaggle/email", &change).ok();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_block_of_a_range_has_its_severity_until_it_expires() {
    let site = Site::behind_proxy(OPEN);
    let [ann] = site.users(["ann"]);
    let anonymous = site.anonymous();
    wait_for_current_version(&anonymous);
    site.gaggle(&["admin", "grant", "ann", "--json"]).await.json();
    let ann = with_scopes(&ann, "admin:read+admin:write");
    let admin =
        |method: &str, path: &str, form: &str| send(&ann, method, path, &[("x-forwarded-for", "203.0.113.1")], form);
    let read = |ip: &str| send(&anonymous, "GET", "/api/v2/instance", &[("x-forwarded-for", ip)], "").status;
    let sign_up = |name: &str, ip: &str| {
        let form = format!("username={name}&password=correct+horse&agreement=true");
        send(&anonymous, "POST", "/api/v1/accounts", &[("x-forwarded-for", ip)], form).status
    };
    let range = admin("POST", IP, "ip=192.0.2.9/24&severity=sign_up_requires_approval&comment=school").json;
    assert_eq!(json!([range["ip"], range["expires_at"]]), json!(["192.0.2.0/24", null]));
    admin("POST", IP, "ip=2001:db8::7&severity=sign_up_block&expires_in=3600");
    for ip in ["192.0.2.0/24", "192.0.2.0/33", "203.0.113.0/24", ""] {
        assert_eq!(admin("POST", IP, &format!("ip={ip}&severity=no_access")).status, 422, "{ip}");
    }
    assert_eq!([sign_up("bob", "2001:db8::7"), read("2001:db8::7"), sign_up("bob", "2001:db8::8")], [403, 200, 200]);
    assert_eq!(sign_up("cat", "192.0.2.200"), 200);
    let pending = || ann.get("/api/v2/admin/accounts?status=pending")[0].take();
    assert_eq!([&pending()["username"], &pending()["ip"]], ["cat", "192.0.2.200"]);

    let path = format!("{IP}/{}", text(&range["id"]));
    assert_eq!(admin("PUT", &path, "severity=no_access").json["comment"], "school");
    assert_eq!(["192.0.2.1", "::ffff:192.0.2.1", "198.51.100.1"].map(read), [403, 403, 200]);
    assert_eq!(["192.0.2.5:51234", "[::ffff:192.0.2.1]:80", "[::ffff:192.0.2.1]"].map(read), [403; 3]);
    assert!(admin("PATCH", &path, "expires_in=60").json["expires_at"].is_string());
    assert!(ann.call("PUT", &path, "", &json!({"expires_in": null}))["expires_at"].is_null());
    assert_eq!(ann.call("PUT", &path, "", &json!({"comment": null}))["comment"], "school");
    admin("DELETE", &path, "");
    assert_eq!(read("192.0.2.1"), 200);

    site.advance(Duration::from_hours(30 * 24 - 1));
    assert_eq!((ann.get(IP), sign_up("dan", "2001:db8::7")), (json!([]), 200));
    assert_eq!(pending()["ip"], "192.0.2.200");
    site.advance(Duration::from_hours(2));
    assert_eq!(pending()["ip"], Value::Null);
}
