//! Administration says what it has done, and lets staff take each step back.

use serde_json::json;

use super::{member, publish, session};
use crate::browser::{Driver, PASSWORD, Page, in_browser};
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media;

fn admin(driver: &Driver, gateway: &str) -> (Page, Browser) {
    let page = Page::sign_up(driver, gateway, "ann", PASSWORD);
    let mut api = session(gateway, "ann");
    api.post("/api/gaggle/admin/offer", json!({})).ok();
    (page, api)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn administration_opens_on_what_waits_and_a_removal_has_its_reason() {
    in_browser(|driver, gateway| {
        let (ann, mut api) = admin(driver, gateway);
        let (mut eve, id) = member(gateway, "eve");
        let post = publish(&mut eve, json!({"status": "buy now"}));
        api.post("/api/v1/reports", json!({"account_id": id, "status_ids": [post]})).ok();
        ann.open(&format!("{gateway}/admin"));
        ann.shows("[data-about=waiting]", "1 open report");
        ann.shows("[data-about=alarms]", "Cluster status");
        ann.wait_for_texts("[data-chart] b", &["2", "1", "1"]);
        ann.check_accessibility("overview");
        ann.check_narrow("the overview");

        ann.follow_link("/admin/reports");
        ann.click("[data-action=remove]");
        ann.write("dialog [name=reason]", "Advertising");
        ann.click("[data-action=confirm]");
        ann.wait_for("[data-action=restore]");
        assert_eq!(eve.get("/api/gaggle/standing").ok()["strikes"][0]["text"], "Advertising");
        ann.follow_link("/admin/log");
        ann.wait_for_text("removed a post");
        assert!(!text(&ann.text()).contains(&post));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn each_sanction_of_a_suspended_account_can_be_lifted_and_the_message_says_what_remains() {
    in_browser(|driver, gateway| {
        let (ann, mut api) = admin(driver, gateway);
        let eve = Page::register(driver, gateway, "eve", PASSWORD);
        let mut eves = session(gateway, "eve");
        let action = format!("/api/v1/admin/accounts/{}/action", text(&eves.me().ok()["id"]));
        api.post(&action, json!({"type": "none", "warn": true, "text": "Be kind"})).ok();
        let warning = text(&eves.get("/api/gaggle/standing").ok()["strikes"][0]["id"]);
        api.post(&action, json!({"type": "silence"})).ok();
        let silence = text(&eves.get("/api/gaggle/standing").ok()["strikes"][0]["id"]);
        assert_ne!(warning, silence);
        eves.post(&format!("/api/gaggle/strikes/{silence}/appeal"), json!({"text": "Why?"})).ok();
        for kind in ["disable", "suspend"] {
            api.post(&action, json!({"type": kind})).ok();
        }

        ann.open(&format!("{gateway}/admin/accounts"));
        let row = "[data-account=eve]";
        for (icon, said) in [
            ("undo", "@eve is suspended. @eve is silenced."),
            ("check", "@eve is silenced."),
            ("undo", "@eve is active again."),
        ] {
            let before =
                ann.ask(&format!("return document.querySelector('{row}')?.querySelectorAll('.tag').length ?? 3"));
            ann.choose(row, icon);
            ann.wait_until(&format!("document.querySelector('.notice').innerText.trim() === '{said}'"));
            ann.wait_until(&format!("document.querySelectorAll('{row} .tag').length === {before} - 1"));
        }
        ann.choose(row, "flag");
        ann.click("[data-action=withdraw]");
        ann.shows("dialog .tag", "Lifted");
        ann.check_accessibility("warnings");
        eve.open(&format!("{gateway}/settings/standing"));
        eve.wait_for_text("the appeal is closed");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn a_selection_asks_first_and_a_filter_survives_a_reload() {
    in_browser(|driver, gateway| {
        let (ann, mut api) = admin(driver, gateway);
        for name in ["eve1", "eve2"] {
            member(gateway, name);
        }
        ann.open(&format!("{gateway}/admin/accounts"));
        ann.write("[name=account]", "eve");
        ann.wait_until("location.search === '?q=eve'");
        ann.send("/refresh", &json!({}));
        ann.click("[data-action=select-all]");
        ann.click("[data-action=bulk-silence]");
        ann.shows("dialog", "Selected: 2");
        ann.click("[data-action=confirm]");
        ann.click("[data-bulk=finished] [data-action=outcome]");
        ann.shows("dialog", "@eve1, @eve2");
        ann.check_accessibility("bulk-outcome");
        ann.click("dialog [aria-label=Close]");
        ann.check_narrow("the accounts");

        api.send("PUT", "/api/gaggle/admin/approval", &json!({"required": true})).ok();
        Browser::at(gateway).sign_up("bob", json!({})).ok();
        ann.open(&format!("{gateway}/admin/invites"));
        ann.wait_for("[data-action=approve]");
        ann.ask("const button = document.querySelector('[data-action=approve]'); button.click(); button.click()");
        ann.wait_for_text("No sign-ups await approval.");
        ann.shows(".notice", "Sign-up approved.");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_upload_names_each_file_that_it_left_out() {
    in_browser(|driver, gateway| {
        let (ann, _) = admin(driver, gateway);
        ann.open(&format!("{gateway}/admin/site"));
        let picture = media::jpeg((40, 30), 1, None);
        ann.give_files("[name=file]", &[("x.jpg", &picture), ("broken.jpg", b"no picture"), ("goose.jpg", &picture)]);
        ann.click("[data-action=add-emoji]");
        ann.shows("[role=alert]", "x.jpg: ");
        ann.shows("[role=alert]", "broken.jpg: This must be a picture");
        ann.shows(".devices", ":goose:");
    })
    .await;
}
