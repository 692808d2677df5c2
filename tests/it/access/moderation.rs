//! The limits of a moderator's rights, and operators' commands in the audit log.

use serde_json::{Value, json};

use super::{Browser, admin, start};
use crate::api_routes::wait_for_current_version;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, Cluster, Status, skip};

const REPORTS: &str = "/api/v1/admin/reports";

fn post(user: &mut Browser, form: Value) -> Value {
    user.post("/api/v1/statuses", form).ok()
}

/// Returns the id of the report.
fn report(user: &mut Browser, post: &Value) -> String {
    let form = json!({"account_id": post["account"]["id"], "status_ids": [post["id"]]});
    text(&user.post("/api/v1/reports", form).ok()["id"])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_moderator_reads_only_what_was_reported_and_decides_no_case_of_their_own() {
    let single = start("").await;
    let (mut ann, mut moe, mut bob) = (admin(&single).await, Browser::at(&single), Browser::at(&single));
    moe.sign_up("moe", json!({})).ok();
    bob.sign_up("bob", json!({})).ok();
    single.gaggle(&["admin", "grant", "moe", "--moderator", "--json"], b"").await.json();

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
        single.gaggle(&[command, &["--json"]].concat(), b"").await.json();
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
    let single = start("[people]\nmegabytes_per_day = 1\n").await;
    let (mut ann, mut bob) = (admin(&single).await, Browser::at(&single));
    bob.sign_up("bob", json!({})).ok();
    let spam = post(&mut bob, json!({"status": "spam"}));
    let mut cat = Browser::at(&single);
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn on_a_full_disk_a_suspension_takes_effect_and_its_report_stays_open() {
    let mut cluster = Cluster::prepare_one_process();
    let [gateway, ..] = cluster.gateways();
    if let Err(why) = cluster.give_small_disk("lenss3", "256m").await {
        return skip(&format!("no disk can be filled, because this machine does not let us mount one: {why}"));
    }
    cluster.start_host("lenss3");
    cluster.wait("healthy", Status::is_healthy).await;
    let anonymous = App::at(vec![gateway.clone()], "");
    tokio::task::block_in_place(|| wait_for_current_version(&anonymous));
    let [mut ann, mut bob] = ["ann", "bob"].map(|name| {
        let mut user = Browser { base: format!("http://{gateway}"), cookie: String::new() };
        user.sign_up(name, json!({})).ok();
        user
    });
    cluster.gaggle(&["admin", "grant", "ann", "--json"]).await.json();
    let spam = post(&mut bob, json!({"status": "spam"}));
    let filed = report(&mut ann, &spam);

    cluster.fill_disk("lenss3", 48 << 20);
    cluster.wait("a full disk", |status| status.alarms.iter().any(|alarm| alarm.contains("lenss3 is full"))).await;
    let action = format!("/api/v1/admin/accounts/{}/action", text(&spam["account"]["id"]));
    ann.post(&action, json!({"type": "suspend", "report_id": filed})).is(507, "full");
    assert!(!bob.is_logged_in());
    assert_eq!(ann.get(&format!("{REPORTS}/{filed}")).ok()["action_taken"], false);
}
