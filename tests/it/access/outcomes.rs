//! Responses and the audit log state what has happened.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::team::{Team, notified};
use gaggle_testkit::http::browser::{PASSWORD, code_at, post, turn_on};
use gaggle_testkit::processes::app::text;

const BULK: &str = "/api/gaggle/admin/bulk_actions";
const SCHEDULED: &str = "/api/v1/scheduled_statuses";

fn in_seconds(seconds: i64) -> String {
    (Timestamp::now() + SignedDuration::from_secs(seconds)).to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bulk_action_names_whom_it_changed_and_whom_it_skipped() {
    let mut team = Team::start().await;
    let (mut mia, _) = team.moderator("mia");
    let [eve, fay] = ["eve", "fay"].map(|name| team.member(name, json!({})).1);
    let ann = team.ann.me().ok()["id"].take();
    let done = mia.post(BULK, json!({"type": "suspend", "account_ids": [ann, eve, fay]})).ok();
    assert_eq!(done["outcome"], json!({"changed": ["eve", "fay"], "skipped": [{"acct": "ann", "reason": "role"}]}));

    team.act(&fay, "action", json!({"type": "suspend", "lock": true})).ok();
    let done = mia.post(BULK, json!({"type": "unsuspend", "account_ids": [eve, fay]})).ok();
    assert_eq!(done["outcome"], json!({"changed": ["eve"], "skipped": [{"acct": "fay", "reason": "locked"}]}));
    assert_eq!(mia.get(BULK).ok()[0]["skipped"], 1);
    assert_eq!(Vec::from_iter(team.logged("skip_accounts").iter().map(|event| text(&event["detail"]))), ["1", "1"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_approval_that_fails_is_not_logged() {
    let mut team = Team::start().await;
    team.ann.send("PUT", "/api/gaggle/admin/approval", &json!({"required": true})).ok();
    team.browser().sign_up("bob", json!({})).ok();
    let id = text(&team.ann.get("/api/v2/admin/accounts?status=pending").ok()[0]["id"]);
    team.single.stop();
    let closed = team.single.topology() + "[people]\nregistration = 'closed'\n";
    std::fs::write(team.single.path("topology.toml"), closed).unwrap();
    team.single.start().await;
    let reply = team.act(&id, "approve", json!({}));
    assert_eq!(team.logged("approve_account").len(), 0);
    reply.is(422, "Administration, Settings");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_password_is_changed_only_to_another_and_with_the_current_one() {
    let mut team = Team::start().await;
    let mut change =
        |current| team.ann.post("/api/gaggle/password", json!({"current_password": current, "password": PASSWORD}));
    change("a wrong one").is(422, "password is wrong");
    change(PASSWORD).is(422, "the same as the current");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recovery_codes_are_replaced_while_the_app_keeps_working() {
    let mut team = Team::start().await;
    let (secret, old) = turn_on(&mut team.ann);
    let mut replace =
        |password| team.ann.post("/api/gaggle/totp/recovery_codes", json!({"current_password": password}));
    replace("a wrong one").is(422, "password is wrong");
    let new = replace(PASSWORD).ok()["recovery_codes"].take();

    let log_in = |code: &str| team.browser().log_in("ann", PASSWORD, code);
    assert!(!log_in("").body.contains("wrong"));
    assert!(log_in(&old[0]).body.contains("This code is wrong"));
    log_in(&text(&new[0])).ok();
    log_in(&code_at(&secret, 1)).ok();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_report_keeps_the_wording_of_its_rule() {
    let mut team = Team::start().await;
    let (mut bob, _) = team.member("bob", json!({}));
    let (_, eve) = team.member("eve", json!({}));
    team.ann.send("PATCH", "/api/gaggle/admin/site", &json!({"rules": "No ads"})).ok();
    let rule = bob.get("/api/v1/instance/rules").ok()[0]["id"].take();
    bob.post("/api/v1/reports", json!({"account_id": eve, "rule_ids": [rule]})).ok();
    team.ann.send("PATCH", "/api/gaggle/admin/site", &json!({"rules": "No advertising"})).ok();
    assert_eq!(team.ann.get("/api/v1/admin/reports").ok()[0]["rules"][0]["text"], "No ads");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_author_of_a_scheduled_post_that_fails_is_told_and_can_rescue_it() {
    let mut team = Team::start().await;
    let (mut bob, _) = team.member("bob", json!({}));
    let parent = post(&mut team.ann, json!({"status": "@bob psst", "visibility": "direct"}))["id"].take();
    let id = text(
        &post(&mut bob, json!({"status": "secret", "in_reply_to_id": parent, "scheduled_at": in_seconds(4)}))["id"],
    );
    team.ann.send("DELETE", &format!("/api/v1/statuses/{}", text(&parent)), &Value::Null).ok();
    notified(&mut bob, "scheduled_status.failed");
    let failed = gaggle_testkit::http::posts::eventually("the failure", || {
        Some(bob.get(SCHEDULED).ok()[0].take()).filter(|one| !one["error"].is_null())
    });
    assert_eq!(failed["error"], "the post that it replies to or quotes is no longer available");
    assert_eq!((&failed["params"]["text"], &failed["params"]["visibility"]), (&json!("secret"), &json!("direct")));

    let replace = format!("/api/gaggle/scheduled_statuses/{id}/replace");
    bob.post(&replace, json!({"status": "rescued"})).is(422, "future");
    bob.post(&replace, json!({"status": "", "scheduled_at": in_seconds(600)})).is(422, "blank");
    bob.post(&replace, json!({"status": "rescued", "scheduled_at": in_seconds(600)})).ok();
    bob.post(&replace, json!({"status": "twice", "scheduled_at": in_seconds(600)})).is(422, "no longer scheduled");
    let all = bob.get(SCHEDULED).ok();
    assert_eq!((all.as_array().unwrap().len(), &all[0]["params"]["text"]), (1, &json!("rescued")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_name_their_field() {
    let mut team = Team::start().await;
    let form = json!({"note": "x".repeat(5_001)});
    team.ann.send("PATCH", "/api/v1/accounts/update_credentials", &form).is(422, "The bio can have at most");
    team.ann.send("POST", "/api/gaggle/import", &Value::Null).is(422, "The file is empty");
}
