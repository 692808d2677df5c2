//! Conversations' histories, the inviter, and the CLI's quotes, reports and searches as apps see them.

use gaggle_client::Identity;
use gaggle_client::v2::Operation;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::start;
use crate::site::Site;
use gaggle_testkit::http::forms::{act, register_app, send, with_scopes, with_token};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

fn check_conversations([ann, bob, cat]: &[App; 3]) {
    let sent = [(ann, "bob"), (bob, "ann"), (ann, "bob")]
        .map(|(from, to)| act(from, "statuses", &format!("status=@{to}+hi&visibility=direct")));
    let id = text(&bob.get("/api/v1/conversations")[0]["id"]);
    act(cat, "statuses", "status=@bob+@ann+other&visibility=direct");
    let path = format!("/api/gaggle/conversations/{id}");
    let first = send(bob, "GET", &format!("{path}/statuses?limit=2"), &[], "");
    let rest = bob.get(&first.link("next").unwrap());
    assert_eq!(json!([rest[0]["id"], first.json[1]["id"], first.json[0]["id"]]), json!(sent));
    assert_eq!(bob.get(&path)["accounts"][0]["acct"], "ann");
    assert_eq!((cat.get(&format!("{path}/statuses")), send(cat, "GET", &path, &[], "").status), (json!([]), 404));
    assert_eq!(bob.get("/api/gaggle/conversations/unread_count")["count"], 2);
    act(bob, &format!("conversations/{id}/read"), "");
    assert_eq!(bob.get("/api/gaggle/conversations/unread_count")["count"], 1);
}

fn check_inviter(admin: &App, anonymous: &App) {
    let code = text(&send(admin, "POST", "/api/gaggle/admin/invites", &[], "").json["code"]);
    let token = |app: &App, path, form: String| {
        with_token(app, &text(&send(app, "POST", path, &[], form).json["access_token"]))
    };
    let app = register_app(anonymous, "urn:x", "read+write");
    let app = token(anonymous, "/oauth/token", format!("{app}&grant_type=client_credentials"));
    let form = format!("username=eve&password=correct+horse&agreement=true&invite_code={code}");
    assert_eq!(token(&app, "/api/v1/accounts", form).get("/api/gaggle/inviter")["account"]["id"], admin.id);
    assert_eq!(admin.get("/api/gaggle/inviter"), json!({"account": Value::Null}));
}

fn post_picture(app: &App) -> Value {
    let part = b"--x\r\ncontent-disposition: form-data; name=file; filename=a.jpg\r\n\r\n";
    let form = [&part[..], &samples::jpeg((64, 48), 1, None), b"\r\n--x--\r\n"].concat();
    let upload = send(app, "POST", "/api/v1/media", &[("content-type", "multipart/form-data; boundary=x")], form);
    send(app, "POST", "/api/v1/statuses", &[], format!("status=geese&media_ids[]={}", text(&upload.json["id"]))).json
}

async fn check_cli(site: &Site, admin: &App, bob: &App) {
    let run = async |words: &[&str]| site.gaggle(&[words, &["--json"]].concat()).await.json();
    let picture = block_in_place(|| post_picture(bob));
    let url = text(&picture["url"]);
    run(&["login", "dan"]).await;
    run(&["quote", &url, "Gänse", "--language", "de"]).await;
    assert_eq!(run(&["search", "from:bob has:media has:image -has:video"]).await["text"], "geese");
    let full = "@bob@gaggle.test";
    for words in [&["timeline", "--user", full][..], &["search", "from:bob@gaggle.test"]] {
        assert_eq!(run(words).await["text"], "geese", "{words:?}");
    }
    for verb in ["join", "profile", "block", "unblock"] {
        assert_eq!(run(&[verb, full]).await["name"], "bob", "{verb}");
    }
    run(&["dm", full, "hello"]).await;
    for _ in 0..2 {
        run(&["report", &url, "--category", "spam", "--comment", "Again", "--id", "once"]).await;
    }
    let long = site.gaggle(&["report", &url, "--comment", &"a".repeat(1_001)]).await;
    assert!(long.err.contains("the comment is too long"), "{long:?}");
    block_in_place(|| {
        let quote = &admin.get("/api/v2/search?q=from:dan@gaggle.test+language:de")["statuses"][0];
        assert_eq!(quote["quote"]["quoted_status"]["media_attachments"], picture["media_attachments"]);
        let reports = admin.get("/api/v1/admin/reports");
        let shown = json!([reports[0]["category"], reports[0]["comment"], reports[0]["statuses"][0]["id"], reports[1]]);
        assert_eq!(shown, json!(["spam", "Again", picture["id"], null]));
    });
}

/// Some apps page by a group's numeric id, which the notifications of one commit share.
async fn check_paging_by_number(site: &Site, cat: &App) {
    let bot = site.client(Identity::load_or_make(&site.path("bot.key")).unwrap()).await;
    bot.login("bot").await.unwrap();
    for count in [1, 3, 2] {
        bot.write_all((0..count).map(|n| Operation::post(format!("@cat {n}").parse().unwrap())).collect())
            .await
            .unwrap();
    }
    let mut sizes = Vec::new();
    let mut max_id = String::new();
    for _ in 0..4 {
        let page = block_in_place(|| cat.get(&format!("/api/v2/notifications?limit=1&max_id={max_id}")));
        let groups = page["notification_groups"].as_array().unwrap();
        max_id = groups.last().map_or(max_id, |last| last["most_recent_notification_id"].to_string());
        sizes.push(groups.len());
    }
    assert_eq!(sizes, [2, 3, 1, 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_message_quote_search_and_report() {
    let (site, anonymous) = start();
    let users = block_in_place(|| ["ann", "bob", "cat"].map(|name| App::register(anonymous.gateways.clone(), name)));
    site.gaggle(&["admin", "grant", "ann", "--json"]).await.json();
    let admin = block_in_place(|| with_scopes(&users[0], "read+write+admin:read+admin:write"));
    block_in_place(|| {
        check_conversations(&users);
        check_inviter(&admin, &anonymous);
    });
    check_cli(&site, &admin, &users[1]).await;
    check_paging_by_number(&site, &users[2]).await;
}
