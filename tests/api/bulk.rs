//! The admins' list of accounts, the actions on a selection, and the measures of a server.

use std::time::Duration;

use serde_json::{Value, json};

use crate::domain_blocks::add_follower;
use crate::site::Site;
use gaggle_client::v2::bulk_model::{BulkOrder, Measure};
use gaggle_client::v2::federation_model::Received;
use gaggle_client::v2::key_of;
use gaggle_testkit::http::actions::{act, each};
use gaggle_testkit::http::browser::{Browser, PASSWORD};
use gaggle_testkit::http::forms::with_scopes;
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

const ACTIONS: &str = "/api/gaggle/admin/bulk_actions";
const SCOPES: &str = "read+write+admin:read+admin:write";

/// The admin Ann, who has four remote followers, and the user Eve.
async fn start() -> (Site, App, App) {
    let site = Site::start();
    let [ann, eve] = site.users(["ann", "eve"]);
    let operator = site.operator().await;
    let ann = with_scopes(&ann, SCOPES);
    act(&ann, "/api/gaggle/admin/offer");
    let followee = operator.profile(Some("ann".into())).await.unwrap().user;
    for (number, domain) in (0..).zip(["far.example", "far.example", "sub.far.example", "afar.example"]) {
        add_follower(&operator, domain, number, followee).await;
    }
    (site, ann, eve)
}

fn names(ann: &App, filter: &str) -> String {
    each(&ann.get(&format!("/api/v2/admin/accounts?{filter}")), "/username").join(" ")
}

fn id(ann: &App, name: &str) -> String {
    text(&ann.get(&format!("/api/v2/admin/accounts?username={name}"))[0]["id"])
}

fn report(by: &App, account: &str) -> Value {
    by.call("POST", "/api/v1/reports", "", &json!({"account_id": account}))["id"].take()
}

fn open_reports(ann: &App) -> String {
    each(&ann.get("/api/v1/admin/reports"), "/target_account/username").join(" ")
}

/// Waits for the end of an action or its undo, and returns its path.
fn finished(ann: &App, action: &Value) -> String {
    let path = format!("{ACTIONS}/{}", text(&action["id"]));
    eventually("the job", || (ann.get(&path)["finished"] == true).then_some(()));
    path
}

#[tokio::test(flavor = "multi_thread")]
async fn one_list_has_local_and_remote_accounts() {
    let (site, ann, _) = start().await;
    site.advance(Duration::from_hours(2));
    names(&ann, "");
    let code = act(&ann, "/api/gaggle/admin/invites")["code"].take();
    let invite = text(&ann.get("/api/gaggle/admin/invites")["invites"][0]["id"]);
    Browser::at(&site.gateway()).sign_up("new", json!({"invite_code": code})).ok();
    for (filter, expected) in [
        ("", "new u3 u2 u1 u0 eve ann"),
        ("origin=remote&by_domain=far.example", "u1 u0"),
        ("by_domain=*.Far.example", "u2 u1 u0"),
        ("by_domain=no+domain", ""),
        ("origin=local", "new eve ann"),
        ("username=@U1@far.example", "u1"),
        ("max_age=3600", "new"),
        (&format!("invite_id={invite}"), "new"),
        (&format!("invited_by={}", ann.id), "new"),
        ("ip=127.0.0.0/8&limit=1", "new"),
        ("ip=192.0.2.1", ""),
        (&format!("limit=2&max_id={}", id(&ann, "u1")), "u0 eve"),
    ] {
        assert_eq!(names(&ann, filter), expected, "{filter}");
    }
    let local = ann.get("/api/v1/admin/accounts");
    assert_eq!(each(&local, "/username"), ["new", "eve", "ann"]);
    assert_eq!(["ip", "invite_id"].map(|key| text(&local[0][key])), ["127.0.0.1", &invite]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_by_name_lists_members_first_on_every_page() {
    let (site, ann, _) = start().await;
    let operator = site.operator().await;
    site.users(["u8", "u9"]);
    add_follower(&operator, "far.example", 9, operator.profile(Some("ann".into())).await.unwrap().user).await;
    let list = |filter: &str, field| each(&ann.get(&format!("/api/v2/admin/accounts?username={filter}")), field);
    assert_eq!(list("u9", "/account/acct"), ["u9", "u9@far.example"]);
    assert_eq!(names(&ann, "username=u&max_age=3600"), "u9 u8 u9 u3 u2 u1 u0");
    for pair in list("u", "/id").windows(2) {
        assert_eq!(list(&format!("u&limit=1&max_id={}", pair[0]), "/id"), pair[1..]);
        assert_eq!(list(&format!("u&limit=1&min_id={}", pair[1]), "/id"), pair[..1]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sanction_leaves_the_reports_open_that_it_does_not_settle() {
    let (_site, ann, eve) = start().await;
    let account = id(&ann, "u0");
    let [spam, ..] = ["spam", "legal", "other"]
        .map(|category| act(&eve, &format!("/api/v1/reports?account_id={account}&category={category}")));
    for (kind, open) in [("silence", "other legal"), ("suspend", "legal")] {
        act(&ann, &format!("/api/v1/admin/accounts/{account}/action?type={kind}&report_id={}", text(&spam["id"])));
        act(&ann, &format!("/api/v1/admin/accounts/{account}/un{kind}"));
        assert_eq!(each(&ann.get("/api/v1/admin/reports"), "/category").join(" "), open);
    }
    finished(&ann, &ann.call("POST", ACTIONS, "", &json!({"type": "silence", "account_ids": [account]})));
    assert_eq!(open_reports(&ann), "u0");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_suspension_resolves_the_other_reports_about_its_account() {
    let (_site, ann, eve) = start().await;
    let [first, ..] = ["u0", "u0", "u1"].map(|name| report(&eve, &id(&ann, name)));
    let body = json!({"type": "suspend", "report_id": first, "send_email_notification": true});
    ann.call("POST", &format!("/api/v1/admin/accounts/{}/action", id(&ann, "u0")), "", &body);
    assert_eq!([names(&ann, "status=suspended"), open_reports(&ann)], ["u0", "u1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_selection_is_suspended_and_restored_with_its_reports() {
    let (site, ann, eve) = start().await;
    for name in ["u0", "u0", "u3"] {
        report(&eve, &id(&ann, name));
    }
    let selection = ann.get("/api/gaggle/admin/selection?status=active");
    let follows = json!({"following": 4, "remote_following": 4, "followers": 0});
    assert_eq!(json!([selection["count"], selection["accounts"], selection["follows"]]), json!([6, 5, follows]));
    site.users(["late"]);
    let body = json!({"type": "suspend", "text": "ads", "all": true, "status": "active",
        "max_id": selection["max_id"], "except_ids": [id(&ann, "u3")]});
    let path = finished(&ann, &ann.call("POST", ACTIONS, "once", &body));
    assert_eq!(finished(&ann, &ann.call("POST", ACTIONS, "once", &body)), path);
    assert_eq!([names(&ann, "status=suspended"), open_reports(&ann)], ["u2 u1 u0 eve", "u3"]);
    act(&ann, &format!("/api/v1/admin/accounts/{}/action?type=suspend", id(&ann, "u1")));
    for _ in 0..2 {
        finished(&ann, &act(&ann, &format!("{path}/undo")));
    }
    assert_eq!([names(&ann, "status=suspended"), open_reports(&ann)], ["u1", "u3 u0 u0"]);
    eventually("her followers", || {
        (ann.get("/api/v1/accounts/verify_credentials")["followers_count"] == 3).then_some(())
    });
    let history = ann.get(&format!("/api/gaggle/admin/log?account_id={}", eve.id));
    assert_eq!(each(&history, "/action"), ["unsuspend_account", "suspend_account"]);
    assert_eq!([&history[1]["by"], &history[1]["detail"]], ["ann", "ads"]);
    let log = each(&ann.get("/api/gaggle/admin/log?limit=3"), "/action");
    assert_eq!(log, ["undo_bulk_action", "suspend_account", "suspend_accounts"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_action_needs_a_role_and_an_explicit_selection() {
    let (_site, ann, eve) = start().await;
    let eve = with_scopes(&eve, SCOPES);
    let body = json!({"type": "silence", "account_ids": [ann.id, id(&ann, "u0")]});
    assert_eq!(eve.ask("POST", ACTIONS, &body.to_string()).0, 403);
    ann.call("PUT", &format!("/api/gaggle/admin/roles/{}", eve.id), "", &json!({"role": "moderator"}));
    finished(&eve, &eve.call("POST", ACTIONS, "", &body));
    assert_eq!(names(&ann, "status=silenced"), "u0", "a higher role is skipped");
    for wrong in [
        "account_ids[]=",
        "account_ids[]=x",
        "all=true",
        "all=true&domain=a.example",
        "all=true&username=zzz",
        "all=true&username=%40",
        "all=true&display_name=%20",
        "all=true&email=%25",
        "all=true&status=pending",
        "all=true&origin=local&email=",
        "all=true&status=active&role_ids[]=",
    ] {
        assert_eq!(ann.ask("POST", &format!("{ACTIONS}?type=suspend&{wrong}"), "").0, 422, "{wrong}");
    }
    for (origin, name, empty) in
        [("local", "ip", json!("")), ("remote", "by_domain", json!("")), ("local", "email", json!(null))]
    {
        let body = json!({"type": "suspend", "all": true, "origin": origin, name: empty});
        assert_eq!(ann.ask("POST", ACTIONS, &body.to_string()).0, 422, "{body}");
    }
    finished(&ann, &act(&ann, &format!("{ACTIONS}?type=suspend&all=true&email=&by_domain=afar.example")));
    assert_eq!(names(&ann, "status=suspended"), "u3", "a form may have empty fields beside its filter");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_runs_an_action_whose_client_has_gone() {
    let (site, ann, _) = start().await;
    let operator = site.operator().await;
    let id = key_of("action");
    let order = BulkOrder { measure: Measure::Suspend, by: None, text: String::new(), subject: None };
    let eve = operator.profile(Some("eve".into())).await.unwrap().user;
    // The list takes several requests. Unknown accounts are skipped.
    let accounts = Vec::from_iter((0..2_000_u32).map(|number| key_of(number.to_be_bytes())).chain([eve]));
    operator.start_bulk(id, order, &accounts).await.unwrap();
    finished(&ann, &json!({"id": id.to_string()}));
    assert_eq!(names(&ann, "status=suspended"), "eve");
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_sign_ups_have_pages_and_their_rejection_can_be_undone() {
    let (site, ann, _) = start().await;
    ann.call("PUT", "/api/gaggle/admin/approval", "", &json!({"required": true}));
    for (name, domain) in [("bob", "good"), ("cat", "junk"), ("dan", "junk")] {
        Browser::at(&site.gateway()).sign_up(name, json!({"email": format!("{name}@{domain}.example")}));
    }
    let ids = each(&ann.get("/api/v2/admin/accounts?status=pending"), "/id");
    let after = |index: usize| names(&ann, &format!("status=pending&max_id={}", ids[index]));
    assert_eq!([names(&ann, "status=pending&limit=2"), after(1), after(2)], ["dan cat", "bob", ""]);
    let misspelt = format!("{ACTIONS}?type=reject&all=true&status=pending&mail=@junk.example");
    assert_eq!(ann.ask("POST", &misspelt, "").0, 422);
    let path =
        finished(&ann, &act(&ann, &format!("{ACTIONS}?type=reject&all=true&status=pending&email=@junk.example")));
    assert_eq!([names(&ann, "status=pending"), after(1)], ["bob", "bob"]);
    finished(&ann, &act(&ann, &format!("{path}/undo")));
    assert_eq!(names(&ann, "status=pending"), "dan cat bob");
    act(&ann, &format!("/api/v1/admin/accounts/{}/approve", ids[0]));
    Browser::at(&site.gateway()).log_in("dan", PASSWORD, "").ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn measures_say_what_a_block_would_cut() {
    let (site, ann, eve) = start().await;
    let operator = site.operator().await;
    for (follower, domain, number) in [(&ann, "far", 0), (&eve, "sub.far", 2), (&eve, "afar", 3)] {
        act(follower, &format!("/api/v1/accounts/{}/follow", id(&ann, &format!("u{number}"))));
        let accept = Received::Accept(operator.profile(Some(follower.name.clone())).await.unwrap().user);
        operator.as_remote(&format!("https://{domain}.example/{number}")).receive(accept).await.unwrap();
    }
    report(&eve, &id(&ann, "u1"));
    eve.post("hello");
    ann.call("POST", "/api/v1/statuses", "", &json!({"status": "@eve psst", "visibility": "direct"}));
    let measure = |body| ann.call("POST", "/api/v1/admin/measures", "", &body);
    for (name, total) in [("follows", "2"), ("followers", "3"), ("accounts", "3"), ("reports", "1")] {
        let key = &*format!("instance_{name}");
        assert_eq!(measure(json!({"keys": [key], key: {"domain": "far.example"}}))[0]["total"], total, "{key}");
    }
    let since = ann.get(&format!("/api/v1/admin/accounts/{}", ann.id))["created_at"].take();
    let keys = ["new_users", "active_users", "opened_reports", "resolved_reports"];
    assert_eq!(each(&measure(json!({"keys": keys, "start_at": since})), "/total"), ["2", "1", "1", "0"]);
    let past = measure(json!({"keys": keys, "start_at": "2020-02-28", "end_at": "2020-03-01"}));
    assert_eq!(each(&past[0]["data"], "/value"), ["0"; 3]);
    let known = measure(json!({"keys": ["interactions", "new_users"]}));
    assert_eq!(json!([known[0]["key"], known[1]]), json!(["new_users", null]));
    assert_eq!(ann.get("/api/v2/admin/accounts?status=sensitized"), json!([]));
    assert_eq!(ann.ask("POST", "/api/v1/admin/measures?keys[]=new_users&start_at=soon", "").0, 422);
}
