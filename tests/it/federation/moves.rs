//! Moving an account to another site: its followers, and its lists.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::{fetch_status, follow, handle, id_of, list, relationship, send, site, texts, until, user};
use gaggle_testkit::http::archives::{check_counts, download, import};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

fn handles(user: &App, path: &str) -> Vec<String> {
    let mut all = Vec::from_iter(list(user, path).iter().map(|account| text(&account["acct"])));
    all.sort();
    all
}

/// `old` exports its lists, and `new` imports them at the other site, where `cat` has a namesake.
fn check_lists([old, new, cat, bob]: [&App; 4]) {
    send(old, &format!("accounts/{}/follow", cat.id), json!({}));
    follow(old, &handle(bob));
    let follows = download(old, "following_accounts.csv");
    check_counts(&import(new, "name=following_accounts.csv", &follows), [2, 0, 0]);
    until(["bob".to_owned(), handle(cat)], || handles(new, &format!("accounts/{}/following", new.id)));
    let unknown = format!("no.body@{}\n{}\n", old.gateways[0], handle(cat));
    check_counts(&import(new, "list=mutes", unknown.as_bytes()), [1, 0, 1]);
    assert_eq!(handles(new, "mutes"), [handle(cat)]);

    let post = send(old, "statuses", json!({"status": "worth keeping"}));
    send(old, &format!("statuses/{}/bookmark", text(&post["id"])), json!({}));
    let bookmarks = download(old, "bookmarks.csv");
    check_counts(&import(new, "name=bookmarks.csv", &bookmarks), [1, 0, 0]);
    assert_eq!(texts(&list(new, "bookmarks")), ["worth keeping"]);
    assert_eq!(download(new, "bookmarks.csv"), bookmarks);
}

fn check_scheduled(user: &App) {
    let at = jiff::Timestamp::now() + std::time::Duration::from_secs(3);
    let post = json!({"status": "later, here", "local_only": true, "scheduled_at": at.to_string()});
    assert_eq!(send(user, "statuses", post)["params"]["local_only"], true);
    let own = || list(user, &format!("accounts/{}/statuses", user.id));
    until(["later, here"], || texts(&own()));
    assert_eq!(fetch_status(user, &own()[0]["uri"]), 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_moves_with_its_followers_and_lists() {
    let (here, there) = tokio::join!(site(""), site(""));
    block_in_place(|| {
        let [old, cat] = ["ann", "cat"].map(|name| user(&here, name));
        let [new, bob, _] = ["anna", "bob", "cat"].map(|name| user(&there, name));
        let old_there = follow(&bob, &handle(&old));
        send(&cat, &format!("accounts/{}/follow", old.id), json!({}));
        check_lists([&old, &new, &cat, &bob]);

        let move_to = |target: &App, password: &str| {
            let request = json!({"moved_to_uri": handle(target), "password": password});
            old.ask("POST", "/api/v1/accounts/move", &request.to_string())
        };
        for (target, reason) in [(&new, "as an alias"), (&cat, "as an alias"), (&old, "is this account")] {
            let (status, error) = move_to(target, "correct horse");
            assert!(status == 422 && text(&error["error"]).contains(reason), "{status}: {error}");
        }
        let aliases = send(&new, "accounts/alias", json!({"also_known_as_uris": [handle(&old)]}))["aliases"].clone();
        assert_eq!(aliases, json!([old.get(&format!("/api/v1/accounts/{}", old.id))["uri"]]));
        assert_eq!(new.get("/api/gaggle/migration"), json!({"aliases": aliases, "moved_to": null}));
        assert!(text(&move_to(&new, "wrong").1["error"]).contains("password is wrong"));
        assert_eq!(move_to(&new, "correct horse").0, 200);

        until(["bob".to_owned(), handle(&cat)], || handles(&new, &format!("accounts/{}/followers", new.id)));
        until(false, || relationship(&bob, &old_there)["following"].clone());
        assert_eq!(relationship(&cat, &old.id)["following"], false);
        let moved = |reader: &App, id: &str| reader.get(&format!("/api/v1/accounts/{id}"))["moved"]["id"].clone();
        assert_eq!([moved(&cat, &old.id), moved(&bob, &old_there)], [id_of(&cat, &handle(&new)), new.id.clone()]);
        old.call("DELETE", "/api/gaggle/migration", "", &Value::Null);
        assert_eq!(moved(&cat, &old.id), Value::Null);
        check_scheduled(&cat);
    });
}
