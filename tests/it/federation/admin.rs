//! What admins decide about other servers, and what a site says about its federation.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::{follow, handle, home, id_of, list, resolve, send, site, texts, until, user};
use gaggle_testkit::http::forms::with_scopes;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::single::Single;

/// Registers the first user of a site, who becomes its admin.
pub(crate) fn admin(site: &Single, name: &str) -> App {
    let admin = with_scopes(&user(site, name), "read+write+admin:read+admin:write");
    admin.call("POST", "/api/gaggle/admin/offer", "", &json!({}));
    until(true, || admin.get("/api/gaggle/admin/federation")["ready"].clone());
    admin
}

/// Creates a block or an allow, and returns its path.
pub(super) fn add_rule(admin: &App, kind: &str, rule: Value) -> String {
    format!("/api/v1/admin/domain_{kind}s/{}", text(&send(admin, &format!("admin/domain_{kind}s"), rule)["id"]))
}

fn post(user: &App, words: &str) -> Value {
    send(user, "statuses", json!({"status": words}))
}

fn public(user: &App) -> Vec<String> {
    texts(&list(user, "timelines/public"))
}

/// The state of delivery to the only other server.
fn delivery(admin: &App) -> Value {
    admin.get("/api/gaggle/admin/federation")["servers"][0].clone()
}

fn check_instance(ann: &App, bob: &App) {
    let anonymous = App::at(ann.gateways.clone(), "");
    let instance = anonymous.get("/api/v2/instance");
    let node = anonymous.get("/nodeinfo/2.0");
    assert_eq!([&instance["federation"]["enabled"], &instance["configuration"]["limited_federation"]], [true, false]);
    assert_eq!(instance["domain"], ann.gateways[0]);
    assert_eq!(node["protocols"], json!(["activitypub"]));
    assert_eq!(node["usage"], json!({"users": {"total": 2}, "localPosts": 1}));
    until(json!(bob.gateways), || anonymous.get("/api/v1/instance/peers"));
    until(true, || delivery(ann)["last_success"].is_string());
    assert_eq!(delivery(ann)["origin"], format!("http://{}", bob.gateways[0]));
}

/// Each site's user posts once. Each stream gets the posts of its origin.
fn check_streams(ann: &App, bob: &App) {
    let streams = ["public/local", "hashtag/local?tag=tea", "public/remote", "public"];
    let streams = streams.map(|name| ann.stream(&ann.gateways[0], name, &[]).unwrap().take(20));
    post(bob, "far #tea");
    until(["far #tea"], || public(ann));
    post(ann, "near #tea");
    let first = streams.map(|mut lines| {
        let line = lines.find_map(|line| line.unwrap().strip_prefix("data: ").map(str::to_owned)).unwrap();
        texts(&[serde_json::from_str(&line).unwrap()]).remove(0)
    });
    assert_eq!(first, ["near #tea", "near #tea", "far #tea", "far #tea"]);
}

fn check_reports(ann: &App, bob: &App) {
    let bob_here = id_of(ann, &handle(bob));
    for (comment, forward) in [("kept", false), ("forwarded", true)] {
        let report = json!({"account_id": bob_here, "comment": comment, "forward": forward});
        assert_eq!(send(ann, "reports", report)["forwarded"], forward);
    }
    until(["forwarded"], || Vec::from_iter(list(bob, "admin/reports").iter().map(|one| text(&one["comment"]))));
    assert_eq!(Vec::from_iter(list(ann, "admin/reports").iter().map(|one| one["forwarded"].clone())), [true, false]);
    assert_ne!(list(bob, "admin/reports")[0]["account"]["username"], "ann");
    let target = &list(ann, "admin/reports")[0]["target_account"];
    assert_eq!([text(&target["username"]), text(&target["domain"])], ["bob", &bob.gateways[0]]);
}

/// `eve` is at a third site.
fn check_block([ann, cat, bob, eve]: [&App; 4]) {
    let domain = &bob.gateways[0];
    let account = format!("/api/v1/accounts/{}", id_of(ann, &handle(bob)));
    let path = add_rule(ann, "block", json!({"domain": domain, "private_comment": "loud"}));
    until(["near #tea"], || public(cat));
    assert!(home(ann).contains(&"far #tea".to_owned()), "followers still read a silenced domain");

    let rule = ann.call("PUT", &path, "", &json!({"severity": "suspend"}));
    assert_eq!([&rule["severity"], &rule["private_comment"]], ["suspend", "loud"]);
    assert_eq!(list(ann, "admin/domain_blocks"), [rule]);
    until(404, || ann.ask("GET", &account, "").0);
    assert_eq!(home(ann), ["near #tea"]);
    assert_eq!(ann.get("/api/v1/instance/peers"), json!([]));
    follow(eve, &handle(ann));
    post(ann, "not delivered");
    until(true, || home(eve).contains(&"not delivered".to_owned()));

    ann.call("DELETE", &path, "", &Value::Null);
    assert_eq!(ann.ask("GET", &path, "").0, 404);
    until(["far #tea", "near #tea", "not delivered"], || public(cat));
    assert_eq!(ann.ask("GET", &account, "").0, 200);
    post(ann, "delivered");
    post(bob, "Cheap PILLS");
    post(bob, "accepted");
    until(true, || home(bob).contains(&"delivered".to_owned()) && home(ann).contains(&"accepted".to_owned()));
    assert!(!home(bob).contains(&"not delivered".to_owned()));
    assert!(!home(ann).contains(&"Cheap PILLS".to_owned()));
    let log = ann.get("/api/gaggle/admin/log?limit=3");
    assert_eq!(
        [0, 1, 2].map(|at| text(&log[at]["action"])),
        ["delete", "update", "create"].map(|verb| format!("{verb}_domain_block"))
    );
}

fn check_lists(ann: &App, cat: &App) {
    let blocks = "/api/v1/admin/domain_blocks";
    let csv = "/api/gaggle/admin/domain_blocks.csv";
    add_rule(ann, "allow", json!({"domain": "Friend.example"}));
    let status = |user: &App, rule: Value| user.ask("POST", blocks, &rule.to_string()).0;
    for domain in [&ann.gateways[0], "https://a.example/", "friend.example"] {
        assert_eq!(status(ann, json!({"domain": domain})), 422, "{domain}");
    }
    assert_eq!(status(ann, json!({"domain": "a.example", "severity": "ban"})), 422);
    assert_eq!(status(&with_scopes(cat, "admin:write"), json!({"domain": "a.example"})), 403);

    let rows: String = (0..40).map(|number| format!("{number}.example,suspend,,,{}\n", "x".repeat(900))).collect();
    let import = |rows: &str| ann.call("POST", csv, "", &json!({"csv": rows}));
    assert_eq!(import(&rows), json!({"added": 40, "changed": 0, "skipped": 0}));
    let rows =
        format!("#domain,#severity\n0.example,silence\nnew.example\nfriend.example\nb*d.example\n{}", ann.gateways[0]);
    let mut report = import(&rows);
    let mut reasons = gaggle_testkit::http::actions::each(&report["skipped_rows"].take(), "/reason");
    reasons.sort();
    assert_eq!(reasons, ["allowed", "obfuscated", "own_domain"]);
    assert_eq!(report, json!({"added": 1, "changed": 0, "skipped": 3, "skipped_rows": null, "kept": ["0.example"]}));
    let covered = json!([{"domain": "a.0.example", "reason": "covered"}]);
    let report = json!({"added": 0, "changed": 0, "skipped": 1, "skipped_rows": covered, "kept": ["a.0.example"]});
    assert_eq!(import("a.0.example,silence"), report);
    assert_eq!([list(ann, "admin/domain_blocks").len(), list(ann, "admin/domain_allows").len()], [41, 1]);
    let request = ann.agent.get(format!("http://{}{csv}", ann.gateways[0]));
    let mut response = request.header("authorization", format!("Bearer {}", ann.token)).call().unwrap();
    let exported = response.body_mut().read_to_string().unwrap();
    assert_eq!(exported.lines().nth(1), Some(&*format!("0.example,suspend,false,false,{},false", "x".repeat(900))));
    assert_eq!(import(&exported), json!({"added": 0, "changed": 0, "skipped": 0}));
}

#[tokio::test(flavor = "multi_thread")]
async fn admins_silence_block_and_unblock_a_domain() {
    let (here, there, third) = tokio::join!(site("reject_words = \"cheap pills\"\n"), site(""), site(""));
    block_in_place(|| {
        let ann = admin(&here, "ann");
        let bob = admin(&there, "bob");
        let cat = user(&here, "cat");
        follow(&ann, &handle(&bob));
        follow(&bob, &handle(&ann));
        check_streams(&ann, &bob);
        check_instance(&ann, &bob);
        check_reports(&ann, &bob);
        check_block([&ann, &cat, &bob, &user(&third, "eve")]);
        check_lists(&ann, &cat);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_enforces_its_allow_list_rate_limit_and_remote_retention() {
    let (here, there) =
        tokio::join!(site("allow_list = true\npost_max_age = \"4s\"\nactivities_per_minute = 8\n"), site(""));
    block_in_place(|| {
        let ann = admin(&here, "ann");
        let bob = admin(&there, "bob");
        assert_eq!(resolve(&ann, "accounts", &format!("@{}", handle(&bob))), None);
        let rule = json!({"domain": bob.gateways[0], "severity": "suspend"});
        let allow = add_rule(&ann, "allow", rule.clone());
        id_of(&bob, &handle(&ann));
        ann.call("DELETE", &allow, "", &Value::Null);
        let block = add_rule(&ann, "block", rule.clone());
        post(&bob, &format!("@{} hello", handle(&ann)));
        until(true, || delivery(&bob)["last_error"].as_str().is_some_and(|error| error.contains("403")));
        ann.call("DELETE", &block, "", &Value::Null);
        add_rule(&ann, "allow", rule);
        assert_eq!(list(&ann, "notifications").len(), 0);
        follow(&ann, &handle(&bob));

        post(&bob, "bookmarked");
        until(["bookmarked"], || home(&ann));
        send(&ann, &format!("statuses/{}/bookmark", text(&list(&ann, "timelines/home")[0]["id"])), json!({}));
        post(&bob, "untouched");
        until(["bookmarked", "untouched"], || home(&ann));
        until(["bookmarked"], || home(&ann));

        for number in 0..16 {
            post(&bob, &format!("wave {number}"));
        }
        until(true, || delivery(&bob)["last_error"].as_str().is_some_and(|error| error.contains("429")));
        assert!(!home(&ann).contains(&"wave 15".to_owned()));
    });
}
