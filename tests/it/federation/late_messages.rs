//! An older message of another server never undoes a newer one.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::neighbours::Neighbours;
use super::peer::{copy, path, with};
use super::{id_of, notifications, send, until};
use gaggle_testkit::http::archives::download;
use gaggle_testkit::processes::app::text;

fn minutes_ago(minutes: i64) -> String {
    (Timestamp::now() - SignedDuration::from_mins(minutes)).strftime("%FT%TZ").to_string()
}

fn a_retried_update_changes_no_account(Neighbours { ann, near, .. }: &Neighbours) {
    // Each account's newer and older `Update` are so many minutes old, if they have dates.
    let ages = [("una", Some(0), Some(10)), ("vic", Some(0), Some(1)), ("wes", None, None), ("xia", None, Some(1))];
    for (name, new_age, old_age) in ages {
        let old = near.actor(name, json!({"name": "Old"}));
        let account = format!("/api/v1/admin/accounts/{}", id_of(ann, &near.handle(name)));
        let new = near.actor(name, json!({"name": "New", "suspended": true}));
        for (actor, age) in [(new, new_age), (old, old_age)] {
            near.deliver(name, json!({"type": "Update", "object": actor, "published": age.map(minutes_ago)}));
            let shown = ann.get(&account);
            assert_eq!(shown["suspended"], true, "{name}");
            assert_ne!(shown["account"]["display_name"], "Old", "{name}");
        }
    }
}

fn a_poll_that_has_closed_early_stays_closed(Neighbours { ann, dot, near, .. }: &Neighbours) {
    let options = ["yes", "no"].map(|name| json!({"name": name}));
    let open = near.create("bob", "Tea?", json!({"type": "Question", "oneOf": options, "endTime": minutes_ago(-600)}));
    let poll = format!("polls/{}", text(&copy(ann, &open)["poll"]["id"]));
    send(dot, &format!("{poll}/votes"), json!({"choices": [0]}));

    let end = minutes_ago(0);
    for note in [near.put(with(open.clone(), json!({"closed": end, "endTime": end}))), open] {
        near.act("bob", "Update", &note);
        assert_eq!(ann.get(&format!("/api/v1/{poll}"))["expired"], true);
        assert_eq!(ann.ask("POST", &format!("/api/v1/{poll}/votes"), r#"{"choices": [0]}"#).0, 422);
    }
    until(["poll bob"], || notifications(dot));
}

fn a_post_that_is_looked_up_has_the_date_of_its_edit(Neighbours { ann, near, .. }: &Neighbours) {
    let updated = minutes_ago(60);
    let note = near.note("bob", "edited", json!({"published": minutes_ago(120), "updated": updated}));
    assert_eq!(ann.get(&path(&copy(ann, &note), ""))["edited_at"], updated.replace('Z', ".000Z"));
}

fn an_export_keeps_the_capitals_of_a_handle(Neighbours { dot, near, .. }: &Neighbours) {
    near.actor("acme_news", json!({"preferredUsername": "Acme_News"}));
    send(dot, &format!("accounts/{}/follow", id_of(dot, &near.handle("acme_news"))), json!({}));
    near.act("acme_news", "Accept", &near.take("Follow"));
    let follows = String::from_utf8(download(dot, "following_accounts.csv")).unwrap();
    assert!(follows.contains(&near.handle("Acme_News")), "{follows}");
}

#[tokio::test(flavor = "multi_thread")]
async fn late_and_repeated_messages_leave_the_newest_state() {
    Neighbours::run(&[
        a_retried_update_changes_no_account,
        a_poll_that_has_closed_early_stays_closed,
        a_post_that_is_looked_up_has_the_date_of_its_edit,
        an_export_keeps_the_capitals_of_a_handle,
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn an_update_that_a_cache_contradicts_arrives_when_that_has_expired() {
    Neighbours::run(&[|Neighbours { ann, near, .. }| {
        near.restart_cache();
        near.actor("eve", json!({"name": "Old"}));
        let account = format!("/api/v1/admin/accounts/{}", id_of(ann, &near.handle("eve")));
        let name = || -> Value { ann.get(&account)["account"]["display_name"].take() };
        near.act("eve", "Update", &near.actor("eve", json!({"name": "New"})));
        assert_eq!(name(), "Old");
        std::thread::sleep(std::time::Duration::from_secs(230));
        until("New", name);
    }])
    .await;
}
