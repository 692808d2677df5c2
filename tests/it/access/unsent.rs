//! E-mail that is not sent, or not yet, and who learns of that.

use std::time::Duration;

use gaggle_client::v2::Client;
use gaggle_client::{ClientOptions, Identity};
use gaggle_engine::jobs::{Job, Task};
use serde_json::{Value, json};

use super::team::{Team, notified};
use gaggle_testkit::http::browser::{PASSWORD, parameter};
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site;

const INVITES: &str = "/api/gaggle/admin/invites";
const NO_MAILBOX: [&str; 2] = ["RCPT", "550 5.1.1 unknown"];

async fn operator(team: &Team) -> Client {
    let options = ClientOptions::from_topology(team.single.path("topology.toml")).unwrap();
    let key = std::fs::read_dir(team.single.path("certs/private")).unwrap().next().unwrap().unwrap().path();
    Client::connect(options.identity(Identity::load(&key).unwrap())).await.unwrap()
}

/// Waits until `gaggle status` has an alarm with a text, or none.
async fn wait_for_alarm(team: &Team, text: Option<&str>) {
    site::eventually("the alarms", async || {
        let status = team.single.gaggle(&["status"], b"").await;
        if text.map_or(status.status == Some(0), |text| status.out.contains(text)) { Ok(()) } else { Err(status) }
    })
    .await;
}

/// Waits for a stored job, and returns how long it still waits.
async fn wait_of(operator: &Client, is_it: impl Fn(&Job) -> bool) -> Duration {
    let find = async || operator.values::<Job>().await.unwrap().into_iter().find(&is_it).ok_or("none");
    Duration::from_micros(site::eventually("a job", find).await.due.0.saturating_sub(operator.cluster_time().0))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invite_is_logged_as_sent_only_if_it_was() {
    let mut team = Team::start().await;
    team.mail.refuse(Some(NO_MAILBOX));
    team.ann.post(INVITES, json!({"email": "typo@example.org"})).ok();
    eventually("the refusal", || team.mail.has_refused().then_some(()));
    assert_eq!(team.logged("send_invite").len(), 0);
    assert_eq!(notified(&mut team.ann, "email.failed")["invitee"], "typo@example.org");

    team.mail.refuse(None);
    team.ann.post(INVITES, json!({"email": "bob@example.org"})).ok();
    team.mail.take("bob@example.org", "invite=");
    assert_eq!(eventually("the entry", || team.logged("send_invite").pop())["by"], "ann");
    assert_eq!(team.logged("send_invite").len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_learns_that_no_confirmation_was_sent() {
    let mut team = Team::start().await;
    team.mail.refuse(Some(NO_MAILBOX));
    let (mut bob, _) = team.member("bob", json!({"email": "bob@example.org"}));
    notified(&mut bob, "email.failed");
    assert_eq!(bob.get("/api/gaggle/access").ok()["email_failed"], true);

    team.mail.refuse(None);
    bob.send("PUT", "/api/gaggle/email", &json!({"email": "bob@example.org", "current_password": PASSWORD})).ok();
    team.mail.take("bob@example.org", "confirm=");
    assert_eq!(bob.get("/api/gaggle/access").ok()["email_failed"], false);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_test_e_mail_ends_the_alarm_and_the_wait() {
    let mut team = Team::start().await;
    let operator = operator(&team).await;
    team.mail.refuse(Some(["MAIL", "535 5.7.8 wrong password"]));
    for name in ["bob", "cat", "dan"] {
        team.ann.post(INVITES, json!({"email": format!("{name}@example.org")})).ok();
    }
    wait_for_alarm(&team, Some("535")).await;
    // As after hours of failures.
    let job = operator.values::<Job>().await.unwrap().pop().unwrap();
    let late = Job { due: operator.time_in(Duration::from_hours(1)), attempts: 20, ..job };
    operator.put_record(late.task.key(), &late).await.unwrap();

    team.mail.refuse(None);
    team.ann.post("/api/gaggle/admin/config/test_email", json!({"to": "ann@example.org"})).ok();
    let waits = operator.values::<Job>().await.unwrap().into_iter().map(|job| job.due);
    assert!(waits.max() <= Some(operator.time_in(Duration::from_secs(70))));
    wait_for_alarm(&team, None).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_e_mail_about_a_rejection_in_bulk_waits_for_an_undo() {
    let mut team = Team::start().await;
    team.ann.send("PUT", "/api/gaggle/admin/approval", &json!({"required": true})).ok();
    team.browser().sign_up("bob", json!({"email": "bob@example.org"})).ok();
    let id = text(&team.ann.get("/api/v2/admin/accounts?status=pending").ok()[0]["id"]);
    let form = json!({"type": "reject", "status": "pending", "account_ids": [id]});
    let action = team.ann.post("/api/gaggle/admin/bulk_actions", form).ok();
    let wait = wait_of(&operator(&team).await, |job| matches!(job.task, Task::Letter(..))).await;
    assert!(wait > Duration::from_mins(8) && team.mail.unread().is_empty(), "{wait:?}");
    assert_eq!(action["outcome"]["changed"], json!(["bob"]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_e_mailed_invite_ends_with_the_role_of_its_sender() {
    let mut team = Team::start().await;
    team.ann.send("PUT", "/api/gaggle/admin/approval", &json!({"required": true})).ok();
    let (mut mia, id) = team.moderator("mia");
    mia.post(INVITES, json!({"email": "bob@example.org"})).ok();
    let code = parameter(&team.mail.take("bob@example.org", "invite="), "invite");
    team.ann.send("DELETE", &format!("/api/gaggle/admin/roles/{id}"), &Value::Null).ok();
    team.browser().sign_up("bob", json!({"invite_code": code})).is(422, "invite");
}
