//! Of a user's acts on one thing, the last acknowledged one wins, whichever side of a partition took it.

use serde_json::json;

use super::{at, cluster, converged, start, switch};
use gaggle_testkit::http::actions::{account, act, each, relationship, status};
use gaggle_testkit::processes::App;

const PROFILE: &str = "/api/v1/accounts/update_credentials";
const ME: &str = "/api/v1/accounts/verify_credentials";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_act_that_changes_nothing_on_its_side_of_a_partition_still_wins() {
    let (mut site, [ann, bob, cat]) = cluster(&["A", "B"], ["ann", "bob", "cat"]).await;
    let post = bob.post("hello");
    let other = bob.post("again");
    let set = |user: &App, prefix: &str| {
        act(user, &account(&bob, &format!("{prefix}follow")));
        act(user, &account(&cat, &format!("{prefix}block")));
        ["favourite", "bookmark", "reblog"].map(|mark| act(user, &status(&post, &format!("/{prefix}{mark}"))))
    };
    set(&ann, "");
    let boost = act(&ann, &status(&other, "/reblog"));
    ann.call("PATCH", PROFILE, "", &json!({"display_name": "Ann"}));
    converged(&site).await;

    site.kill("B");
    set(&ann, "un");
    ann.call("PATCH", PROFILE, "", &json!({"display_name": "Annie"}));
    switch(&mut site, &["A"], &["B"]).await;
    let ann_at_b = at(&site, "B", &ann);
    let bob_at_b = at(&site, "B", &bob);
    let notified = each(&bob_at_b.get("/api/v1/notifications"), "/id");
    set(&ann_at_b, "");
    assert_eq!(act(&ann_at_b, &status(&other, "/reblog"))["id"], boost["id"], "a repeated boost keeps its id");
    assert_eq!(each(&bob_at_b.get("/api/v1/notifications"), "/id"), notified, "a repeat does not notify");
    ann_at_b.call("PATCH", PROFILE, "", &json!({"display_name": "Ann", "note": "new"}));

    start(&mut site, &["A"]).await;
    converged(&site).await;
    for id in ["A", "B"] {
        let ann = at(&site, id, &ann);
        assert_eq!(
            [&relationship(&ann, &bob)["following"], &relationship(&ann, &cat)["blocking"]],
            [true; 2],
            "at {id}"
        );
        let shown = ann.get(&status(&post, ""));
        assert_eq!(["favourited", "bookmarked", "reblogged"].map(|mark| &shown[mark]), [true; 3], "at {id}");
        let me = ann.get(ME);
        assert_eq!([&me["display_name"], &me["source"]["note"]], ["Annie", "new"], "a repeated field is no act");
        let mut kinds = each(&at(&site, id, &bob).get("/api/v1/notifications"), "/type");
        kinds.sort();
        assert_eq!(kinds, ["favourite", "follow", "reblog", "reblog"], "at {id}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_that_only_an_unreachable_host_knows_is_neither_invalid_nor_revoked() {
    let (mut site, [old]) = cluster(&["A", "B", "C"], ["old"]).await;
    let revoke = |user: &App| user.ask("POST", "/oauth/revoke", &json!({"token": user.token}).to_string()).0;
    assert_eq!(revoke(&old), 200);
    converged(&site).await;
    ["B", "C"].into_iter().for_each(|id| site.kill(id));
    let ann = App::register(vec![site.gateway("A").to_string()], "ann");

    switch(&mut site, &["A"], &["B", "C"]).await;
    let ann = at(&site, "B", &ann);
    assert_eq!([ann.ask("GET", ME, "").0, revoke(&ann)], [503; 2]);
    assert_eq!(at(&site, "B", &old).ask("GET", ME, "").0, 401, "this side holds its revocation");

    start(&mut site, &["A"]).await;
    converged(&site).await;
    assert_eq!([ann.ask("GET", ME, "").0, revoke(&ann), ann.ask("GET", ME, "").0], [200, 200, 401]);
    let unknown = App { token: "a.unknown".to_owned(), ..ann };
    assert_eq!([unknown.ask("GET", ME, "").0, revoke(&unknown)], [401, 200], "no host knows it");
}
