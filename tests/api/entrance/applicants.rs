//! Applicants see that they are waiting, and learn the decision.

use std::time::Duration;

use serde_json::json;

use super::start;
use gaggle_client::v2::access::SignUp;
use gaggle_testkit::http::browser::{Browser, PASSWORD};
use gaggle_web::ids;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_applicant_learns_the_decision_at_a_login_and_by_e_mail() {
    let (site, mail, mut ann) = start("").await;
    let new = || Browser::at(&site.gateway());
    let operator = site.operator().await;
    ann.send("PUT", "/api/gaggle/admin/approval", &json!({"required": true})).ok();
    let [mut bob, mut cat, mut dan, mut eve] = ["bob", "cat", "dan", "eve"].map(|name| {
        let mut browser = new();
        browser.sign_up(name, json!({"email": format!("to-{name}@example.org")})).ok();
        browser
    });
    for typed in ["Bob", "to-bob@example.org"] {
        new().log_in(typed, PASSWORD, "").is(400, "awaiting approval");
        new().log_in(typed, "a wrong password", "").is(400, "is wrong");
    }
    let queue = operator.records::<SignUp>().await.unwrap();
    let find = |name: &str| queue.iter().find(|one| one.value.name.as_str() == name).unwrap();

    let [undone, _] = ["eve", "dan"].map(|name| {
        let form = json!({"type": "reject", "status": "pending", "account_ids": [ids::of_user(find(name).key)]});
        ann.post("/api/gaggle/admin/bulk_actions", form).ok()
    });
    ann.post(&format!("/api/gaggle/admin/bulk_actions/{}/undo", undone["id"].as_str().unwrap()), json!({})).ok();
    for (name, verb) in [("bob", "approve"), ("cat", "reject")] {
        ann.post(&format!("/api/v1/admin/accounts/{}/{verb}", ids::of_user(find(name).key)), json!({})).ok();
    }
    bob.me().ok();
    eve.me().is(403, "sign_up_pending");
    for (name, browser) in [("cat", &mut cat), ("dan", &mut dan)] {
        browser.me().is(401, "sign_up_declined");
        new().log_in(name, PASSWORD, "").is(400, "declined");
        new().log_in(name, "a wrong password", "").is(400, "is wrong");
    }
    mail.take("to-bob@example.org", "@bob was approved");
    mail.take("to-bob@example.org", "confirm=");
    mail.take("to-cat@example.org", "@cat was declined");
    assert!(!mail.unread().iter().any(|to| to.starts_with("to-dan")), "it can still be undone");
    site.advance(Duration::from_mins(11));
    mail.take("to-dan@example.org", "@dan was declined");
    assert!(!mail.unread().iter().any(|to| to.starts_with("to-eve")));
}
