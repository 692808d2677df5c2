//! What outlives a deleted post: its attachments for a redraft, and the evidence in a report.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::routes::start;
use gaggle_testkit::http::forms::with_scopes;
use gaggle_testkit::http::uploads::{at_gateway, download, fetch, upload};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

/// Posts a picture. Returns the status and its path.
fn post_picture(app: &App, status: &str) -> (Value, String) {
    let id = &upload(app, &samples::photo())["id"];
    let new = json!({
        "status": status,
        "spoiler_text": "warning",
        "visibility": "direct",
        "media_ids": [id],
        "media_attributes": [{"id": id, "description": "a flag"}],
    });
    let post = app.call("POST", "/api/v1/statuses", "", &new);
    let path = format!("/api/v1/statuses/{}", text(&post["id"]));
    (post, path)
}

fn picture(status: &Value) -> &Value {
    &status["media_attachments"][0]
}

fn check_redraft(ann: &App, bob: &App) {
    let redraft = |app: &App, of: &Value| {
        app.ask("POST", "/api/v1/statuses", &json!({"media_ids": [picture(of)["id"]]}).to_string())
    };
    for query in ["", "?delete_media=false"] {
        let (post, path) = post_picture(ann, "@bob a tpyo");
        let bytes = download(&at_gateway(ann, &picture(&post)["url"]));
        assert_ne!(bob.ask("DELETE", &format!("{path}{query}"), "").0, 200);
        let deleted = ann.call("DELETE", &format!("{path}{query}"), "", &Value::Null);
        assert_eq!(fetch(&at_gateway(ann, &picture(&post)["url"]), &[]).status(), 404);
        assert_eq!(download(&at_gateway(ann, &picture(&deleted)["url"])), bytes, "the app's editor shows it");
        // An app takes the ids from the status that it had, or from the response.
        let source = if query.is_empty() { &post } else { &deleted };
        ann.call("PUT", &format!("/api/v1/media/{}", text(&picture(source)["id"])), "", &json!({"focus": "1,0"}));
        assert_eq!(redraft(bob, source).0, 422);
        let (status, again) = redraft(ann, source);
        assert_eq!((status, &picture(&again)["description"]), (200, &json!("a flag")), "{again}");
        assert_eq!(picture(&again)["meta"]["focus"]["x"], 1.0);
        assert_eq!(download(&at_gateway(ann, &picture(&again)["url"])), bytes);
        assert_eq!(fetch(&at_gateway(ann, &picture(&post)["url"]), &[]).status(), 404);
        assert_eq!(redraft(ann, source).0, 422, "it is used");

        ann.call("DELETE", &format!("/api/v1/statuses/{}?delete_media=true", text(&again["id"])), "", &Value::Null);
        assert_eq!(fetch(&at_gateway(ann, &picture(&again)["url"]), &[]).status(), 404);
        assert_eq!(redraft(ann, &again).0, 422);
    }
}

fn check_evidence(admin: &App, ann: &App, bob: &App) {
    let (post, path) = post_picture(ann, &format!("@bob rude {}", "🪿".repeat(900)));
    let bytes = download(&at_gateway(ann, &picture(&post)["url"]));
    let filed = bob.call("POST", "/api/v1/reports", "", &json!({"account_id": ann.id, "status_ids": [post["id"]]}));
    let report = format!("/api/v1/admin/reports/{}", text(&filed["id"]));
    let check = |report: &Value, state: &str| {
        let shown = &report["statuses"][0];
        for key in ["id", "content", "spoiler_text", "visibility", "created_at", "edited_at"] {
            assert_eq!(shown[key], post[key], "{key} when {state}");
        }
        assert_eq!([&shown["since_report"], &picture(shown)["description"]], [state, "a flag"]);
        assert_eq!(download(&at_gateway(ann, &picture(shown)["url"])), bytes);
        assert_eq!(report["evidence_expires_at"].is_string(), report["action_taken"] == true);
    };
    check(&admin.get(&report), "unchanged");
    ann.call("PUT", &path, "", &json!({"status": "@bob kind"}));
    check(&admin.get(&report), "edited");
    ann.call("DELETE", &format!("{path}?delete_media=true"), "", &Value::Null);
    check(&admin.get("/api/v1/admin/reports")[0], "deleted");
    assert_eq!(fetch(&at_gateway(ann, &picture(&post)["url"]), &[]).status(), 404);
    check(&admin.call("POST", &format!("{report}/resolve"), "", &Value::Null), "deleted");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_post_can_be_redrafted_and_stays_in_its_report() {
    let (_site, anonymous) = start();
    block_in_place(|| {
        let [admin, ann, bob] = ["moe", "ann", "bob"].map(|name| App::register(anonymous.gateways.clone(), name));
        let admin = with_scopes(&admin, "read+write+admin:read+admin:write");
        admin.call("POST", "/api/gaggle/admin/offer", "", &Value::Null);
        check_redraft(&ann, &bob);
        check_evidence(&admin, &ann, &bob);
    });
}
