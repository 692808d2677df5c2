//! The admins' page for the cluster's settings.

use crate::access::start;
use crate::browser::{Driver, PASSWORD, Page};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_admin_changes_settings_and_sees_why_a_test_e_mail_fails() {
    let Some(driver) = Driver::start() else { return };
    let single = start("").await;
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    tokio::task::block_in_place(|| {
        let ann = Page::sign_up(&driver, &single.gateway(), "ann", PASSWORD);
        ann.click("[data-action=accept-offer]");
        ann.follow_link("/admin/config");
        ann.write("[name='email.from']", "club");
        ann.write("[name='email.smtp']", &format!("smtp://localhost:{}", server.local_addr().unwrap().port()));
        ann.write("[name='email.password']", "sesame");
        ann.click("[data-action=save-email]");
        ann.wait_for_text("must be an e-mail address");
        ann.write("[name='email.from']", "@example.org");
        ann.click("[data-action=save-email]");
        ann.wait_for_text("Still missing: SMTP user name");
        ann.wait_until("document.querySelector('[type=password]').value === ''");
        ann.write("[name=to]", "ann@example.org");
        ann.click("[data-action=test-email]");
        ann.wait_for_text("The e-mail was not sent");
        ann.wait_for_text("not a public address");
        ann.click("[data-action=test-alerts]");
        ann.wait_for_text("e-mail: not delivered");
        ann.check_accessibility("admin-config");
    });
    assert_eq!(
        single.gaggle(&["config", "get", "email.from", "--json"], b"").await.json()["value"],
        "club@example.org"
    );
}
