//! From an application to the first post, the admins' blocks, and the automatic deletion of old posts.

use serde_json::json;

use crate::access::start;
use crate::browser::{Driver, Page};
use gaggle_testkit::http::browser::{Browser, PASSWORD, parameter};
use gaggle_testkit::http::smtp::Mailbox;
use gaggle_testkit::processes::app::text;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_applicant_waits_confirms_an_address_and_later_blocks_sign_ups() {
    let Some(driver) = Driver::start() else { return };
    let mail = Mailbox::start();
    let single = start(&format!("[people]\nconfirm_email = true\n{}", mail.settings())).await;
    let gateway = single.gateway();
    let mut ann = Browser::at(&single.gateway());
    ann.sign_up("ann", json!({"email": "ann@example.org"})).ok();
    single.gaggle(&["admin", "grant", "ann", "--json"], b"").await.json();
    ann.send("PUT", "/api/gaggle/admin/approval", &json!({"required": true})).ok();

    let bob = Page::new(&driver, "bob");
    bob.open(&format!("{gateway}/signup"));
    bob.write("[name=email][required]", "bob@example.org");
    bob.write("[name=username]", "bob");
    bob.write("[name=password]", PASSWORD);
    bob.click("[data-action=register]");
    bob.wait_for_text("awaiting approval");
    bob.check_accessibility("entrance-waiting");
    let id = text(&ann.get("/api/v2/admin/accounts?status=pending").ok()[0]["id"]);
    ann.post(&format!("/api/v1/admin/accounts/{id}/approve"), json!({})).ok();
    bob.wait_for_text("Before you can post");
    bob.check_accessibility("entrance-unconfirmed");
    bob.ask("document.querySelector('[data-about=unconfirmed] a').click()");
    bob.wait_for("dialog [name=email]");
    bob.open(&format!(
        "{gateway}/settings?confirm={}",
        parameter(&mail.take("bob@example.org", "confirm="), "confirm")
    ));
    bob.wait_for_text("Password resets go to bob@example.org");

    bob.click("[data-action=auto-delete]");
    bob.wait_for_text("Posts that this would delete today: 0.");
    bob.check_accessibility("entrance-auto-delete");
    bob.click("dialog [data-action=confirm]");
    bob.wait_for_text("Age in days: 14");
    bob.wait_for_text("Nothing is deleted before");

    single.gaggle(&["admin", "grant", "bob", "--json"], b"").await.json();
    bob.open(&format!("{gateway}/admin/sign-up-blocks"));
    bob.wait_for_texts("main .settings .empty", &["Nothing is blocked."; 2]);
    for (kind, field, value) in [("email_domain_blocks", "domain", "junk.example"), ("ip_blocks", "ip", "192.0.2.0/24")]
    {
        bob.write(&format!("[name={field}]"), value);
        bob.click(&format!("[data-about={kind}] [data-action=add-block]"));
        bob.wait_for(&format!("[data-about={kind}] [data-action=remove-block]"));
        assert_eq!(ann.get(&format!("/api/v1/admin/{kind}")).ok()[0][field], value);
    }
    bob.check_accessibility("entrance-blocks");
}
