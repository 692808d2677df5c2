//! Sanctions in combination, and what their subjects can read of them.

use serde_json::{Value, json};

use super::team::{Team, notifications};
use gaggle_testkit::http::browser::{post, report};
use gaggle_testkit::processes::app::text;

/// Each sanction in the order in which it is imposed: its name, its parameters, and the words of its e-mail.
const SANCTIONS: [(&str, &str, &str); 5] = [
    ("disable", r#"{"type": "disable"}"#, "disabled your login"),
    ("warn", r#"{"type": "none", "warn": true, "text": "Be kind"}"#, "warned you"),
    ("silence", r#"{"type": "silence"}"#, "silenced your account"),
    ("suspend", r#"{"type": "suspend"}"#, "suspended your account"),
    ("lock", r#"{"type": "suspend", "lock": true}"#, ""),
];

/// Imposes sanctions, and returns the e-mails that they cause.
fn impose(team: &mut Team, id: &str, has: &impl Fn(&str) -> bool) -> Vec<String> {
    let mut letters = Vec::new();
    for (_, form, words) in SANCTIONS.iter().filter(|(name, ..)| has(name)) {
        let mut form: Value = serde_json::from_str(form).unwrap();
        form["send_email_notification"] = true.into();
        team.act(id, "action", form).ok();
        letters.extend((!words.is_empty()).then(|| team.mail.take("eve@example.org", words)));
    }
    letters
}

/// Lifts one sanction after the other, and checks that each takes only itself away.
fn lift(team: &mut Team, id: &str, has: &impl Fn(&str) -> bool) {
    let warnings = format!("/api/gaggle/admin/accounts/{id}/warnings");
    for warning in team.ann.get(&warnings).ok().as_array().unwrap() {
        team.ann.send("DELETE", &format!("{warnings}/{}", text(&warning["id"])), &Value::Null).ok();
    }
    assert!(team.ann.get(&warnings).ok().as_array().unwrap().iter().all(|one| one["in_force"] == false));

    let mut left = [has("disable"), has("silence"), has("lock"), has("suspend") || has("lock")];
    for (at, action) in ["enable", "unsilence", "action", "unsuspend"].into_iter().enumerate() {
        if std::mem::take(&mut left[at]) {
            team.act(id, action, json!({"type": "suspend", "lock": false})).ok();
        }
        let now = team.ann.get(&format!("/api/v1/admin/accounts/{id}")).ok();
        assert_eq!(["disabled", "silenced", "locked_out", "suspended"].map(|key| now[key] == true), left, "{action}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn under_any_sanctions_a_member_can_do_what_the_e_mail_says_and_staff_can_undo_each() {
    let mut team = Team::start().await;
    let (mut eve, id) = team.confirmed("eve");
    for combination in 1..1 << SANCTIONS.len() {
        let has = |name: &str| combination >> SANCTIONS.iter().position(|one| one.0 == name).unwrap() & 1 == 1;
        let letters = impose(&mut team, &id, &has);
        for letter in &letters {
            assert_eq!(letter.contains("Log in to appeal"), !has("disable"), "{combination:05b}: {letter}");
            assert_eq!(letter.contains("contact the staff"), has("disable"), "{combination:05b}: {letter}");
        }

        // A lock comes without an e-mail, because the address may be a thief's.
        let standing = eve.get("/api/gaggle/standing");
        assert_eq!(standing.status == 200, !has("disable") && !has("lock"), "{combination:05b}: {standing:?}");
        if standing.status == 200 {
            let strikes = standing.json()["strikes"].take();
            let in_force = Vec::from_iter(strikes.as_array().unwrap().iter().filter(|one| one["in_force"] == true));
            assert_eq!(in_force.len(), letters.len(), "{combination:05b}");
            eve.post(&format!("/api/gaggle/strikes/{}/appeal", text(&in_force[0]["id"])), json!({"text": "No"})).ok();
        }
        lift(&mut team, &id, &has);
        eve.me().ok();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restricted_member_gets_no_reset_link_that_cannot_work() {
    let mut team = Team::start().await;
    let (_, id) = team.confirmed("eve");
    team.act(&id, "action", json!({"type": "disable"})).ok();
    let page = team.browser().post("/forgot", json!({"account": "eve"}));
    let letter = team.mail.take("eve@example.org", "Reset your password");
    assert!(letter.contains("cannot be reset") && !letter.contains("code="), "{letter}");
    page.is(200, "A suspended account gets no link");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_moderator_reads_nothing_of_her_own_case() {
    let mut team = Team::start().await;
    let (mut mia, id) = team.moderator("mia");
    let (mut bob, _) = team.member("bob", json!({}));
    let filed = report(&mut bob, &post(&mut mia, json!({"status": "rude"})));
    team.act(&id, "action", json!({"type": "silence", "text": "Be kind", "note": "secret", "report_id": filed})).ok();

    let history = format!("/api/gaggle/admin/log?account_id={id}");
    for path in ["/api/gaggle/admin/log", &history, &format!("/api/v1/admin/accounts/{id}"), "/api/v2/admin/accounts"] {
        team.ann.get(path).is(200, "secret");
        let seen = mia.get(path).ok().to_string();
        assert!(!seen.contains("secret") && !seen.contains(&filed), "{path}: {seen}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_withdrawn_warning_and_an_undone_bulk_action_take_their_notifications_back() {
    let mut team = Team::start().await;
    let (mut eve, id) = team.member("eve", json!({}));
    for kind in ["silence", "suspend"] {
        let action = team.ann.post("/api/gaggle/admin/bulk_actions", json!({"type": kind, "account_ids": [id]})).ok();
        team.ann.post(&format!("/api/gaggle/admin/bulk_actions/{}/undo", text(&action["id"])), json!({})).ok();
        assert_eq!(notifications(&mut eve, "moderation_warning").len(), 0, "{kind}");
    }

    team.act(&id, "action", json!({"type": "none", "warn": true, "text": "Be kind"})).ok();
    assert_eq!(notifications(&mut eve, "moderation_warning").len(), 1);
    let warnings = format!("/api/gaggle/admin/accounts/{id}/warnings");
    let warning = text(&team.ann.get(&warnings).ok()[0]["id"]);
    eve.send("DELETE", &format!("{warnings}/{warning}"), &Value::Null).is(403, "role");
    team.ann.send("DELETE", &format!("{warnings}/{warning}"), &Value::Null).ok();
    assert_eq!(notifications(&mut eve, "moderation_warning").len(), 0);
    assert_eq!(eve.get("/api/gaggle/standing").ok()["strikes"][0]["in_force"], false);
    assert_eq!(team.logged("withdraw_warning").len(), 1);
}
