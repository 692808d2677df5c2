//! Roles, reports, moderation, the site's settings and announcements.

use gaggle_client::Identity;
use gaggle_client::v2::{Collection, Operation, RecordKey, Value as Stored};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::start;
use gaggle_testkit::http::forms::{Reply, act, send, with_scopes, with_token};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

const ADMIN_SCOPES: &str = "read+write+admin:read+admin:write";

/// Sends a form to a path under `/api`.
fn call(app: &App, method: &str, path: &str, form: &str) -> Reply {
    send(app, method, &format!("/api/{path}"), &[], form)
}

/// The response to a request that must succeed.
fn ok(app: &App, method: &str, path: &str, form: &str) -> Value {
    let reply = call(app, method, path, form);
    assert_eq!(reply.status, 200, "{method} {path}: {reply:?}");
    reply.json
}

/// One field of each item of a list.
fn column(app: &App, path: &str, pointer: &str) -> Value {
    ok(app, "GET", path, "").as_array().unwrap().iter().map(|item| item.pointer(pointer).unwrap().clone()).collect()
}

fn check_roles([ann, moe, bob, _]: &[App; 4]) {
    assert_eq!(call(ann, "GET", "v1/admin/reports", "").status, 403, "the offer is not the role");
    assert_eq!(call(bob, "POST", "gaggle/admin/offer", "").status, 404);
    ok(ann, "POST", "gaggle/admin/offer", "");
    let me = ann.get("/api/v1/accounts/verify_credentials");
    assert_eq!([&me["role"]["name"], &me["admin_offer"]], [&json!("Admin"), &Value::Null]);
    ok(ann, "PUT", &format!("gaggle/admin/roles/{}", moe.id), "role=moderator");
    assert_eq!(bob.get(&format!("/api/v1/accounts/{}", moe.id))["roles"][0]["name"], "Moderator");
    for (app, method, path, form, status) in [
        (bob, "GET", "v1/admin/accounts".to_owned(), "", 403),
        (&with_token(bob, ""), "GET", "gaggle/admin/log".to_owned(), "", 401),
        (moe, "PATCH", "gaggle/admin/site".to_owned(), "name=Mine", 403),
        (moe, "PUT", format!("gaggle/admin/roles/{}", bob.id), "role=admin", 403),
        (moe, "POST", format!("v1/admin/accounts/{}/action", ann.id), "type=suspend", 403),
        (moe, "POST", format!("v1/admin/accounts/{}/action", moe.id), "type=suspend", 403),
        (moe, "POST", format!("v1/admin/accounts/{}/action", ann.id), "type=silence", 403),
        (moe, "POST", format!("v1/admin/accounts/{}/action", ann.id), "type=disable", 403),
        (ann, "DELETE", format!("gaggle/admin/roles/{}", ann.id), "", 422),
    ] {
        assert_eq!(call(app, method, &path, form).status, status, "{method} {path}");
    }
    let next = call(moe, "GET", "v2/admin/accounts?limit=3", "").link("next").unwrap();
    assert_eq!(column(moe, &next["/api/".len()..], "/username"), json!(["ann"]));
}

fn check_site([ann, ..]: &[App; 4], anonymous: &App) {
    for form in
        ["name=a%0Ab", "name=Pond&contact_email=x", "contact_account=nobody", &format!("about={}", "a".repeat(102_401))]
    {
        assert_eq!(call(ann, "PATCH", "gaggle/admin/site", form).status, 422, "{form:.40}");
    }
    assert_eq!(anonymous.get("/api/v1/instance")["title"], "Gaggle", "a rejected request changes nothing");
    assert_eq!(call(anonymous, "GET", "v1/instance/terms_of_service", "").status, 404);
    let form = "name=Pond&about=<b>&rules=Be+kind%0D%0A%0D%0ANo+spam&contact_account=ann&terms_of_service=Honk";
    ok(ann, "PATCH", "gaggle/admin/site", form);
    let instance = anonymous.get("/api/v2/instance");
    assert_eq!([&instance["title"], &instance["contact"]["account"]["acct"]], ["Pond", "ann"]);
    assert_eq!(column(anonymous, "v1/instance/rules", "/text"), json!(["Be kind", "No spam"]));
    assert_eq!(anonymous.get("/api/v1/instance/extended_description")["content"], "<p>&lt;b&gt;</p>");
    let terms = anonymous.get("/api/v1/instance/terms_of_service");
    assert_eq!(anonymous.get(&format!("/api/v1/instance/terms_of_service/{}", text(&terms["effective_date"]))), terms);
    assert_eq!(anonymous.get("/manifest.webmanifest")["name"], "Pond");
}

fn check_announcements([ann, _, bob, cat]: &[App; 4]) {
    let mut lines = bob.stream(&bob.gateways[0], "user", &[]).unwrap().map(Result::unwrap).take(40);
    let mut event = |kind: &str| {
        lines.find(|line| *line == format!("event: {kind}")).unwrap();
        lines.next().unwrap()
    };
    let [id, again] = [(); 2].map(|()| text(&ok(ann, "POST", "gaggle/admin/announcements", "text=Picnic")["id"]));
    assert_eq!(id, again);
    assert!(event("announcement").contains("<p>Picnic</p>"));
    let party = format!("v1/announcements/{id}/reactions/%F0%9F%8E%89");
    for (app, method) in [(bob, "PUT"), (bob, "PUT"), (cat, "PUT"), (ann, "PUT"), (ann, "DELETE")] {
        ok(app, method, &party, "");
    }
    assert!(event("announcement.reaction").contains(&id));
    assert_eq!(call(bob, "PUT", &format!("v1/announcements/{id}/reactions/words"), "").status, 422);
    act(bob, &format!("announcements/{id}/dismiss"), "");
    for (app, is_own) in [(bob, true), (ann, false)] {
        let found = &app.get("/api/v1/announcements")[0];
        assert_eq!(found["reactions"], json!([{"name": "🎉", "count": 2, "me": is_own}]));
        assert_eq!(found["read"], is_own);
    }
    assert_eq!(with_token(bob, "").get("/api/v1/announcements"), json!([]));
    ok(ann, "DELETE", &format!("gaggle/admin/announcements/{id}"), "");
    assert_eq!(event("announcement.delete"), format!("data: {id}"));
}

/// Returns the id of a report about a direct message.
fn check_filing([_, moe, bob, cat]: &[App; 4], message: &str) -> String {
    let form = format!("account_id={}&status_ids[]={message}", cat.id);
    assert_eq!(call(moe, "POST", "v1/reports", &form).status, 404, "only its readers can report a post");
    assert_eq!(call(moe, "PUT", &format!("gaggle/admin/removed/{message}"), "").status, 404);
    let other = format!("account_id={}&status_ids[]={message}", moe.id);
    for form in [other, format!("account_id={}", bob.id), format!("{form}&comment={}", "a".repeat(1_001))] {
        assert_eq!(call(bob, "POST", "v1/reports", &form).status, 422, "{form:.60}");
    }
    let form = format!("{form}&comment=confidential&rule_ids[]={}", text(&bob.get("/api/v1/instance/rules")[0]["id"]));
    let [filed, again] =
        [(); 2].map(|()| send(bob, "POST", "/api/v1/reports", &[("idempotency-key", "1")], &form).json);
    assert_eq!((&filed["category"], &filed["status_ids"]), (&json!("violation"), &json!([message])));
    assert_eq!(filed["id"], again["id"]);
    assert_eq!(column(moe, "v1/admin/reports", "/id"), json!([filed["id"]]));
    text(&filed["id"])
}

fn check_moderation(users: &[App; 4]) {
    let [_, moe, bob, cat] = users;
    let parent = act(cat, "statuses", "status=@bob+unreported&visibility=direct");
    let message = act(cat, "statuses", &format!("status=@bob+rude&visibility=direct&in_reply_to_id={parent}"));
    let id = check_filing(users, &message);
    let path = format!("v1/admin/reports/{id}");
    let status = format!("v1/statuses/{message}");
    let report = ok(moe, "GET", &path, "");
    assert!(text(&report["statuses"][0]["content"]).contains("rude") && !report.to_string().contains(&parent));
    assert_eq!(report["rules"][0]["text"], "Be kind");
    assert_eq!(call(moe, "GET", &status, "").status, 404, "only the report shows it");
    assert_eq!(ok(moe, "POST", &format!("{path}/assign_to_self"), "")["assigned_account"]["username"], "moe");
    assert_eq!(ok(moe, "PUT", &path, "category=spam")["rules"], json!([]));

    let removed = format!("gaggle/admin/removed/{message}");
    for _ in 0..2 {
        ok(moe, "PUT", &removed, "");
    }
    assert_eq!(call(bob, "GET", &status, "").status, 404);
    ok(moe, "POST", &format!("v1/admin/accounts/{}/action", cat.id), &format!("type=suspend&report_id={id}&text=rude"));
    assert_eq!(call(cat, "POST", "v1/statuses", "status=again").status, 403);
    assert_eq!(column(moe, "gaggle/admin/removed", "/id"), json!([message]));
    assert_eq!(column(moe, "v1/admin/reports", "/id"), json!([]));
    let resolved =
        |filter: &str| column(moe, &format!("v1/admin/reports?resolved=true&{filter}"), "/statuses/0/removed");
    assert_eq!(resolved(&format!("account_id={}&target_account_id={}", bob.id, cat.id)), json!([true]));
    for filter in [format!("account_id={}", cat.id), format!("max_id={id}"), format!("min_id={id}")] {
        assert_eq!(resolved(&filter), json!([]), "{filter}");
    }

    ok(moe, "POST", &format!("v1/admin/accounts/{}/unsuspend", cat.id), "");
    ok(moe, "DELETE", &removed, "");
    ok(bob, "GET", &status, "");
    assert_eq!(ok(moe, "POST", &format!("{path}/reopen"), "")["action_taken"], false);
    // The second removal is logged too: it would overrule a restoration that another host took in between.
    let expected = "reopen_report restore_post unsuspend_account resolve_report suspend_account \
        remove_post remove_post classify_report";
    assert_eq!(column(moe, "gaggle/admin/log?limit=8", "/action"), json!(expected.split(' ').collect::<Vec<_>>()));
    assert!(!ok(moe, "GET", "gaggle/admin/log", "").to_string().contains(&message));
}

fn check_sanctions([ann, moe, bob, _]: &[App; 4]) {
    let eve = App::register(ann.gateways.clone(), "eve");
    let account = format!("v1/admin/accounts/{}", eve.id);
    let action = |form| ok(moe, "POST", &format!("{account}/action"), form);
    let spam = act(&eve, "statuses", "status=@bob+cheap+pills");
    for form in ["type=none&text=Staff+only", "type=none&warn=true&text=No+ads", "type=silence"] {
        action(form);
    }
    assert_eq!(column(&eve, "v1/notifications", "/moderation_warning/action"), json!(["silence", "none"]));
    let groups = eve.get("/api/v2/notifications?types[]=moderation_warning");
    assert_eq!(groups["notification_groups"][1]["moderation_warning"]["text"], "No ads");
    assert!(!groups.to_string().contains(&moe.id), "a warning does not name the moderator");
    assert!(!groups.to_string().contains("Staff only"), "a note stays in the log");
    assert_eq!(column(moe, "v2/admin/accounts?status=silenced", "/account/limited"), json!([true]));
    assert_eq!(column(bob, "v1/timelines/public", "/id"), json!([]));
    assert_eq!(column(bob, "v1/notifications/requests", "/account/acct"), json!(["eve"]));
    assert_eq!(ok(moe, "POST", &format!("{account}/unsilence"), "")["silenced"], false);
    assert_eq!(column(bob, "v1/timelines/public", "/id"), json!([spam]));

    assert_eq!(call(ann, "DELETE", &account, "").status, 403, "it is not suspended");
    action("type=suspend");
    assert_eq!(call(moe, "DELETE", &account, "").status, 403, "only admins delete accounts");
    assert_eq!(ok(ann, "DELETE", &account, "")["username"], "eve");
    assert_eq!(call(ann, "POST", &format!("{account}/unsuspend"), "").status, 404);
    let expected =
        ["delete", "suspend", "unsilence", "silence", "warn", "review"].map(|verb| format!("{verb}_account"));
    assert_eq!(column(moe, "gaggle/admin/log?limit=6", "/action"), json!(expected));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn admins_and_moderators_run_a_site() {
    let (site, anonymous) = start();
    let users = block_in_place(|| {
        let register = |name| with_scopes(&App::register(anonymous.gateways.clone(), name), ADMIN_SCOPES);
        let users = ["ann", "moe", "bob", "cat"].map(register);
        check_roles(&users);
        check_site(&users, &anonymous);
        check_announcements(&users);
        check_moderation(&users);
        check_sanctions(&users);
        users
    });
    assert_eq!(site.gaggle(&["admin", "list"]).await.out, "moe (moderator)\nann (admin)\n");
    site.gaggle(&["admin", "revoke", "moe", "--json"]).await.json();
    assert_eq!(block_in_place(|| call(&users[1], "GET", "v1/admin/reports", "")).status, 403);
    let public = site.gaggle(&["export", "--no-private-posts"]).await;
    let whole = site.gaggle(&["export"]).await;
    assert!(!whole.out.contains("cheap pills"), "the posts of a deleted account are gone");
    for collection in ["\"report\"", "\"audit_log\"", "\"setting\":\"warning\""] {
        assert!(whole.out.contains(collection) && public.status == Some(0) && !public.out.contains(collection));
    }
}

/// An upgraded or imported site is like this one: its first account exists, and no gateway has seen it sign up.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_site_that_has_accounts_offers_the_admin_role_to_nobody() {
    let (site, anonymous) = start();
    let old = site.client(Identity::load_or_make(&site.path("old.key")).unwrap()).await;
    old.login("old").await.unwrap();
    let offer = Operation::set(Collection::AdminOffer, RecordKey::Account("old".to_owned()), Stored::On);
    assert!(old.write(offer).await.unwrap_err().to_string().contains("only operators"));
    block_in_place(|| {
        let ann = with_scopes(&App::register(anonymous.gateways.clone(), "ann"), ADMIN_SCOPES);
        assert_eq!(call(&ann, "POST", "gaggle/admin/offer", "").status, 404);
    });
    assert_eq!(site.gaggle(&["admin", "list"]).await.out, "");
}
