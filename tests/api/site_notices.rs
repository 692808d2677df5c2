//! Notifications from the site.

use serde_json::{Value, json};

use crate::reach::appoint;
use crate::site::Site;
use gaggle_client::v2::key_of;
use gaggle_client::v2::site_notice::{Addressee, SiteNotice, Subject};
use gaggle_testkit::http::actions::{act, each, events};
use gaggle_testkit::http::forms::send;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

const LIST: &str = "/api/v1/notifications";

fn types(user: &App) -> Vec<String> {
    each(&user.get(LIST), "/type")
}

#[test]
fn staff_hear_of_reports_for_as_long_as_they_have_their_role() {
    let site = Site::start();
    let [ada, moe, ann, eve] = site.users(["ada", "moe", "ann", "eve"]);
    let admin = appoint(&ada);
    let role = format!("/api/gaggle/admin/roles/{}", moe.id);
    admin.call("PUT", &role, "", &json!({"role": "moderator"}));
    let mut stream = events(&moe, &[]);
    let report =
        |about: &App| ann.call("POST", "/api/v1/reports", "", &json!({"account_id": about.id, "comment": "ads"}));
    report(&moe);
    let filed = report(&eve);
    assert_eq!([&ada, &moe, &ann, &eve].map(|user| types(user).len()), [2, 1, 0, 0]);
    let streamed: Value = serde_json::from_str(&stream.next().unwrap()[1]).unwrap();
    for one in [&streamed, &moe.get(LIST)[0], &moe.get("/api/v2/notifications")["notification_groups"][0]] {
        assert_eq!([&one["type"], &one["report"]["target_account"]["acct"]], ["admin.report", "eve"]);
        assert_eq!(one["report"]["id"], filed["id"]);
    }
    act(&ada, &format!("{LIST}/{}/dismiss", text(&streamed["id"])));
    assert_eq!([&ada, &moe].map(|user| types(user).len()), [1, 1]);
    admin.call("DELETE", &role, "", &json!({}));
    assert_eq!(moe.get(LIST), json!([]));
}

#[test]
fn staff_hear_of_an_applicant_once() {
    let site = Site::start();
    let admin = appoint(&site.users(["ada"])[0]);
    admin.call("PUT", "/api/gaggle/admin/approval", "", &json!({"required": true}));
    for name in ["ann", "eve"] {
        let form = format!("username={name}&password=correct+horse&agreement=true&reason=hello");
        assert_eq!(send(&site.anonymous(), "POST", "/api/v1/accounts", &[], form).status, 200);
    }
    let found = admin.get(LIST);
    assert_eq!(each(&found, "/account/acct"), ["eve", "ann"]);
    assert_eq!(types(&admin), ["admin.sign_up"; 2]);
    for (id, decision) in each(&found, "/account/id").iter().zip(["reject", "approve"]) {
        act(&admin, &format!("/api/v1/admin/accounts/{id}/{decision}"));
    }
    assert_eq!(each(&admin.get(LIST), "/id"), [text(&found[1]["id"])]);
}

#[tokio::test(flavor = "multi_thread")]
async fn fifty_sign_ups_bury_nothing() {
    let site = Site::start();
    let [ada, ann] = site.users(["ada", "ann"]);
    let operator = site.operator().await;
    appoint(&ada);
    ann.post("@ada hello");
    for number in 0..50 {
        let junk = operator.on_behalf_of(gaggle_base::id::PublicKey([number + 1; 32]));
        junk.write(gaggle_client::v2::Operation::register_with(format!("junk{number}").parse().unwrap(), None))
            .await
            .unwrap();
    }
    // The sign-ups may fall into two spans.
    let found = types(&ada);
    assert!((6..=11).contains(&found.len()) && found.last().unwrap() == "mention", "{found:?}");
    let groups = ada.get("/api/v2/notifications?types[]=admin.sign_up")["notification_groups"].take();
    assert_eq!(
        groups.as_array().unwrap().iter().filter_map(|one| one["notifications_count"].as_u64()).sum::<u64>(),
        50
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notice_is_listed_once_and_only_for_its_addressee() {
    let site = Site::start();
    let [ada, ann] = site.users(["ada", "ann"]);
    let operator = site.operator().await;
    appoint(&ada);
    let to = Addressee::Account(operator.profile(Some("ann".into())).await.unwrap().user);
    for followers in [1, 2] {
        let subject =
            Subject::Severed { cause: "domain_block".into(), target: "far.example".into(), followers, following: 0 };
        operator.write(SiteNotice { to, subject }.operation(key_of("cut"))).await.unwrap();
    }
    assert_eq!(types(&ann), ["severed_relationships"]);
    assert_eq!(ann.get(LIST)[0]["event"]["followers_count"], 2);
    assert_eq!(ada.get(LIST), json!([]));
}
