//! The limits of a moderator's rights, and operators' commands in the audit log.

use serde_json::{Value, json};

use super::admin;
use crate::site::Site;
use gaggle_testkit::http::browser::{Browser, post, report};
use gaggle_testkit::processes::app::text;

const REPORTS: &str = "/api/v1/admin/reports";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_moderator_reads_only_what_was_reported_and_decides_no_case_of_their_own() {
    let site = Site::with("");
    let mut ann = admin(&site).await;
    let mut moe = Browser::at(&site.gateway());
    let mut bob = Browser::at(&site.gateway());
    moe.sign_up("moe", json!({})).ok();
    bob.sign_up("bob", json!({})).ok();
    site.gaggle(&["admin", "grant", "moe", "--moderator", "--json"]).await.json();

    let quoted = post(&mut bob, json!({"status": "for followers", "visibility": "private"}));
    let message =
        post(&mut bob, json!({"status": "@moe look", "visibility": "direct", "quoted_status_id": quoted["id"]}));
    report(&mut moe, &message);
    let queue = moe.get(REPORTS);
    queue.is(200, "look");
    assert!(!queue.body.contains("for followers") && !queue.body.contains(&text(&quoted["id"])), "{queue:?}");

    let rude = post(&mut moe, json!({"status": "rude"}));
    let about_moe = format!("{REPORTS}/{}", report(&mut bob, &rude));
    assert_eq!([&mut moe, &mut ann].map(|user| user.get(REPORTS).ok().as_array().unwrap().len()), [1, 2]);
    assert_eq!([moe.get(&about_moe).status, moe.post(&format!("{about_moe}/resolve"), json!({})).status], [404, 404]);
    let removed = format!("/api/gaggle/admin/removed/{}", text(&rude["id"]));
    ann.send("PUT", &removed, &json!({})).ok();
    moe.send("DELETE", &removed, &json!({})).is(403, "your own post");
    ann.send("DELETE", &removed, &json!({})).ok();

    let url = text(&rude["url"]);
    let commands: [&[&str]; 7] = [
        &["remove", &url],
        &["remove", &url, "--undo"],
        &["suspend", "bob", "--id", "once"],
        &["suspend", "bob", "--id", "once"],
        &["invite", "--back", "bob"],
        &["suspend", "bob", "--undo"],
        &["invite"],
    ];
    for command in commands {
        site.gaggle(&[command, &["--json"]].concat()).await.json();
    }
    let log = ann.get("/api/gaggle/admin/log?limit=6").ok();
    let entries =
        log.as_array().unwrap().iter().rev().map(|entry| json!([entry["by"], entry["action"], entry["account"]]));
    let expected = json!([
        [null, "remove_post", "moe"],
        [null, "restore_post", "moe"],
        [null, "suspend_account", "bob"],
        [null, "create_reset_link", "bob"],
        [null, "unsuspend_account", "bob"],
        [null, "create_invite", null],
    ]);
    assert_eq!(entries.collect::<Value>(), expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn moderation_works_when_the_quota_of_the_operators_is_used_up() {
    let site = Site::with("[people]\nmegabytes_per_day = 1\n");
    let mut ann = admin(&site).await;
    let mut bob = Browser::at(&site.gateway());
    bob.sign_up("bob", json!({})).ok();
    let spam = post(&mut bob, json!({"status": "spam"}));
    let mut cat = Browser::at(&site.gateway());
    cat.sign_up("cat", json!({})).ok();
    let rude = post(&mut cat, json!({"status": "rude"}));
    let filed = report(&mut ann, &rude);
    let fill = |round: u32| {
        let long = format!("{round} {}", "a".repeat(3_990));
        let form = json!({"about": long, "rules": long, "privacy_policy": long, "terms_of_service": long});
        ann.send("PATCH", "/api/gaggle/admin/site", &form).status
    };
    assert!((0..100).map(fill).any(|status| status == 429));
    ann.send("PUT", &format!("/api/gaggle/admin/removed/{}", text(&spam["id"])), &json!({})).ok();
    let action = |post: &Value| format!("/api/v1/admin/accounts/{}/action", text(&post["account"]["id"]));
    ann.post(&action(&spam), json!({"type": "suspend"})).ok();
    assert!(!bob.is_logged_in());
    // Resolving a report needs quota, but must not keep the sanction from taking effect.
    ann.post(&action(&rude), json!({"type": "suspend", "report_id": filed}));
    assert!(!cat.is_logged_in());
}
