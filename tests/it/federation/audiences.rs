//! Who learns of a post, a quote or a follow, by Mastodon's rules.

use serde_json::{Value, json};

use super::neighbours::{Neighbours, edited};
use super::peer::{copy, path, uri, with};
use super::{fetch_status, id_of, list, send, until};
use gaggle_federation::PUBLIC;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

fn newest_notification(user: &App) -> Value {
    list(user, "notifications").remove(0)
}

fn a_report_has_what_its_server_may_read(Neighbours { ann, dot, near, far }: &Neighbours) {
    let write = |to: String, visibility| {
        send(dot, "statuses", json!({"status": format!("@{to} hi"), "visibility": visibility}))["uri"].clone()
    };
    let [own, other] = [near.handle("bob"), far.handle("cy")].map(|to| write(to, "direct"));
    let private = write("ann".to_owned(), "private");
    near.actor("actor", json!({"type": "Application"}));
    let reported = || {
        near.act("actor", "Flag", &json!([uri(dot), own, other, private]));
        let report = list(ann, "admin/reports").remove(0);
        [&own, &other, &private].map(|uri| report["statuses"].as_array().unwrap().iter().any(|one| one["uri"] == *uri))
    };
    assert_eq!(reported(), [true, false, false]);
    near.act("bob", "Follow", &uri(dot));
    assert_eq!(reported(), [true, false, true]);
}

fn hidden_follows_stay_hidden(Neighbours { ann, dot, near, .. }: &Neighbours) {
    let visitor = App::at(ann.gateways.clone(), "");
    for (name, first, count) in [("shy", Value::Null, 0), ("open", json!(near.url("page")), 1)] {
        let actor = near.actor(name, json!({}));
        near.put(json!({"id": actor["followers"], "type": "OrderedCollection", "totalItems": 5, "first": first}));
        let id = near.followed_by(name, dot);
        let followers = |reader| list(reader, &format!("accounts/{id}/followers")).len();
        assert!(followers(&visitor) <= count);
        until([count; 2], || [ann, &visitor].map(followers));
        assert_eq!(ann.get(&format!("/api/v1/accounts/{id}"))["hide_collections"], count == 0);
    }
}

fn edits_change_who_is_mentioned(Neighbours { ann, dot, near, .. }: &Neighbours) {
    let to = |users: &[&App]| {
        let tags = Vec::from_iter(users.iter().map(|user| json!({"type": "Mention", "href": uri(user)})));
        json!({"to": Vec::from_iter(users.iter().map(|user| uri(user))), "tag": tags})
    };
    let note = near.create("bob", "for one", to(&[ann]));
    let status = newest_notification(ann)["status"].clone();
    assert_eq!(dot.ask("GET", &path(&status, ""), "").0, 404);
    near.act("bob", "Update", &with(edited(&note, 1, "for both"), to(&[ann, dot])));
    let told = Vec::from_iter(list(dot, "notifications").into_iter().filter(|one| one["status"]["id"] == status["id"]));
    assert_eq!(
        json!([told.len(), told[0]["type"], told[0]["status"]["content"]]),
        json!([1, "mention", "<p>for both</p>"])
    );
    assert_eq!(list(ann, "conversations")[0]["last_status"]["id"], status["id"]);

    near.act("bob", "Update", &with(edited(&note, 2, "for the other"), to(&[dot])));
    let mentioned =
        |status: Value| Vec::from_iter(status["mentions"].as_array().unwrap().iter().map(|one| text(&one["username"])));
    assert_eq!(mentioned(ann.get(&path(&status, ""))), ["dot"]);
    let reply = send(dot, "statuses", json!({"status": "ok", "in_reply_to_id": status["id"]}));
    assert_eq!(dot.get(&path(&reply, "/context"))["ancestors"].as_array().unwrap().last().unwrap()["id"], status["id"]);
    assert_eq!(mentioned(reply), ["bob"]);
}

fn boosts_keep_their_visibility(Neighbours { ann, dot, near, .. }: &Neighbours) {
    let bob = near.followed_by("bob", ann);
    let followers = near.url("bob/followers");
    let unserved = json!({"id": near.url("bob/old"), "type": "Note", "attributedTo": near.url("bob"), "to": followers, "content": "old"});
    let public = dot.post("public");
    for (object, cc, visibility) in [(&unserved, Value::Null, "private"), (&public["uri"], json!(PUBLIC), "unlisted")] {
        near.deliver("bob", json!({"type": "Announce", "object": object, "to": followers, "cc": cc}));
        let boost = list(ann, &format!("accounts/{bob}/statuses")).remove(0);
        assert_eq!(
            json!([boost["visibility"], boost["reblog"]["uri"]]),
            json!([visibility, object.get("id").unwrap_or(object)])
        );
    }
    assert_eq!(dot.get(&path(&public, ""))["reblogs_count"], 1);
}

fn accounts_show_what_mastodon_shows(Neighbours { ann, dot, near, .. }: &Neighbours) {
    let local = send(ann, "statuses", json!({"status": "here", "federated": false}));
    assert_eq!(fetch_status(ann, &local["uri"]), 404);
    ann.call("PATCH", "/api/v1/profile", "", &json!({"attribution_domains": ["blog.example"]}));
    assert_eq!(near.fetch(&uri(ann))["attributionDomains"], json!(["blog.example"]));
    for hides in [true, false] {
        ann.call("PATCH", "/api/v1/profile", "", &json!({"hide_collections": hides}));
        assert_eq!(near.fetch(&near.fetch(&uri(ann))["followers"])["discoverable"], !hides);
    }
    near.actor("gus", json!({"name": "Gus"}));
    let id = id_of(dot, &near.handle("gus"));
    near.act("gus", "Update", &near.actor("gus", json!({"name": "Gus", "suspended": true})));
    let shown = dot.get(&format!("/api/v1/accounts/{id}"));
    assert_eq!(
        json!([shown["suspended"], shown["display_name"], shown["acct"]]),
        json!([true, "", near.handle("gus")])
    );
    assert!(list(dot, &format!("accounts/{id}/statuses")).is_empty());
}

fn a_search_offers_followed_accounts_first(Neighbours { ann, near, .. }: &Neighbours) {
    for name in (0..8).map(|number| format!("jeremy{number}")) {
        near.actor(&name, json!({}));
        id_of(ann, &near.handle(&name));
    }
    near.actor("jerry", json!({}));
    near.followed_by("jerry", ann);
    let found = |query: &str| {
        Vec::from_iter(list(ann, &format!("accounts/search?q={query}")).iter().map(|one| text(&one["username"])))
    };
    assert_eq!(found("jer&limit=2"), ["jerry", "jeremy0"]);
    assert_eq!(found("jer&offset=7"), ["jeremy6", "jeremy7"]);
    for start in ["jerry@", "@Jerry@12", "jerry@127.0."] {
        assert_eq!(found(start), ["jerry"], "{start}");
    }
    assert_eq!(found("jeremy3@127."), ["jeremy3"]);
    assert!(found("jerry@other").is_empty());
}

fn an_outbox_of_long_posts_has_pages_that_others_fetch(Neighbours { dot, near, .. }: &Neighbours) {
    for _ in 0..12 {
        send(dot, "statuses", json!({"status": "👩‍👩‍👧‍👦".repeat(1_000)}));
    }
    let outbox = near.fetch(&near.fetch(&uri(dot))["outbox"]);
    let page = near.fetch_as("bob", &text(&outbox["first"]));
    assert!(page["orderedItems"][1].is_object() && page["next"].is_string());
    assert!(page.to_string().len() <= gaggle_federation::limits::DOCUMENT_BYTES_MAX);
}

#[tokio::test(flavor = "multi_thread")]
async fn posts_and_follows_have_the_audience_that_mastodon_gives_them() {
    Neighbours::run(&[
        a_report_has_what_its_server_may_read,
        hidden_follows_stay_hidden,
        edits_change_who_is_mentioned,
        boosts_keep_their_visibility,
        accounts_show_what_mastodon_shows,
        a_search_offers_followed_accounts_first,
        an_outbox_of_long_posts_has_pages_that_others_fetch,
    ])
    .await;
}

fn a_quote_is_approved_and_revoked(Neighbours { ann, near, far, .. }: &Neighbours) {
    let note = near.note("bob", "quote me", json!({"interactionPolicy": {"canQuote": {"automaticApproval": PUBLIC}}}));
    let manual = near.note("bob", "ask me", json!({"interactionPolicy": {"canQuote": {"manualApproval": PUBLIC}}}));
    for (quoted, state) in [(&note, "accepted"), (&manual, "unauthorized")] {
        for visibility in ["private", "direct"] {
            let id = &copy(ann, quoted)["id"];
            let form = json!({"status": "@dot look", "visibility": visibility, "quoted_status_id": id});
            let unasked = send(ann, "statuses", form);
            assert_eq!(unasked["quote"]["state"], state);
            assert!(text(&unasked["content"]).contains(&text(&quoted["id"])), "{unasked}");
        }
        // Mastodon would show a quote without a stamp as pending.
        let sent = &far.take("Create")["object"];
        assert!(sent["quote"].is_null() && text(&sent["content"]).contains(&text(&quoted["id"])), "{sent}");
    }
    let form = json!({"status": "look", "visibility": "private", "quoted_status_id": copy(ann, &manual)["id"]});
    let unapproved = send(ann, "statuses", form);
    far.take("Create");
    let forbidding = json!({"interactionPolicy": {"canQuote": {"automaticApproval": manual["attributedTo"]}}});
    near.act("bob", "Update", &with(edited(&manual, 1, "do not quote me"), forbidding));
    assert_eq!(ann.get(&path(&unapproved, ""))["quote"]["state"], "unauthorized");

    // The first request that Bob gets is that of a post which he may read.
    let mention = format!("look, @{}", near.handle("bob"));
    for visibility in ["private", "public"] {
        let own = send(
            ann,
            "statuses",
            json!({"status": mention, "visibility": visibility, "quoted_status_id": copy(ann, &note)["id"]}),
        );
        let request = near.take("QuoteRequest");
        assert_eq!(request["instrument"]["id"], own["uri"]);
        let stamp = json!(near.url(visibility));
        near.deliver("bob", json!({"type": "Accept", "object": request["id"], "result": stamp}));
        assert_eq!(far.take("Update")["object"]["quoteAuthorization"], stamp);
        near.act("bob", "Delete", &stamp);
        let revoked = &far.take("Update")["object"];
        assert_eq!(
            json!([revoked["quote"], revoked["quoteAuthorization"], revoked["quoteUrl"]]),
            json!([note["id"], null, null])
        );
        ann.call("DELETE", &path(&own, ""), "", &Value::Null);
        assert_eq!(near.take("Delete")["object"]["id"], own["uri"]);
    }
}

fn the_quoted_author_reads_and_revokes(Neighbours { ann, dot, near, far }: &Neighbours) {
    for (to, status_for_others) in [(PUBLIC.to_owned(), 200), (near.url("bob/followers"), 404)] {
        let post = ann.post("quotable");
        let note = near.create("bob", "look", json!({"quote": post["uri"], "to": to}));
        near.deliver("bob", json!({"type": "QuoteRequest", "object": post["uri"], "instrument": note}));
        let stamp = near.take("Accept")["result"].clone();
        let told = newest_notification(ann);
        let quote = &told["status"];
        assert_eq!(json!([told["type"], quote["uri"], quote["mentions"]]), json!(["quote", note["id"], []]));
        assert_eq!(dot.ask("GET", &path(quote, ""), "").0, status_for_others);
        ann.call("POST", &path(&post, &format!("/quotes/{}/revoke", text(&quote["id"]))), "", &json!({}));
        assert_eq!([&near.take("Delete")["object"], &far.take("Delete")["object"]], [&stamp; 2]);
    }
}

/// Nobody on Cy's server follows Dot.
fn a_revocation_reaches_a_server_that_only_fetched_the_post(Neighbours { dot, near, far, .. }: &Neighbours) {
    let post = dot.post("quotable");
    far.fetch_as("cy", &text(&post["uri"]));
    // The fetch is recorded after its response. This edit arrives once it is.
    dot.call("PUT", &path(&post, ""), "", &json!({"status": "still quotable"}));
    far.take("Update");
    let note = near.create("bob", "look", json!({"quote": post["uri"]}));
    near.deliver("bob", json!({"type": "QuoteRequest", "object": post["uri"], "instrument": note}));
    let stamp = near.take("Accept")["result"].clone();
    dot.call("POST", &path(&post, &format!("/quotes/{}/revoke", text(&copy(dot, &note)["id"]))), "", &json!({}));
    assert_eq!(far.take("Delete")["object"], stamp);
}

#[tokio::test(flavor = "multi_thread")]
async fn consent_to_a_quote_reaches_all_its_readers() {
    Neighbours::run(&[
        a_quote_is_approved_and_revoked,
        the_quoted_author_reads_and_revokes,
        a_revocation_reaches_a_server_that_only_fetched_the_post,
    ])
    .await;
}
