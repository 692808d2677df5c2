//! Attachments in posts, edits, timelines and profiles.

use serde_json::{Value, json};

use gaggle_testkit::http::uploads::{download, fetch, send_form, upload};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

pub(super) fn check_all(ann: &App, bob: &App) {
    check_post_and_edits(ann, bob);
    check_ownership(ann, bob);
    check_profile(ann);
}

fn ids(status: &Value) -> Vec<&Value> {
    status["media_attachments"].as_array().unwrap().iter().map(|media| &media["id"]).collect()
}

fn check_post_and_edits(ann: &App, bob: &App) {
    let [one, two, three] = [(); 3].map(|()| upload(ann, &samples::photo()));
    assert_ne!(one["url"], two["url"], "a URL does not reveal the content");
    let details = json!({"description": "a flag", "focus": "-0.5,0.25"});
    ann.call("PUT", &format!("/api/v1/media/{}", text(&one["id"])), "", &details);
    let mut stream = bob.stream(&bob.gateways[0], "public?only_media=true", &[]).unwrap().map(Result::unwrap);
    ann.post("only text");

    let elsewhere = App { gateways: ann.gateways[1..].to_vec(), ..ann.clone() };
    let new = json!({"media_ids": [one["id"], two["id"]], "sensitive": true});
    let post = elsewhere.call("POST", "/api/v1/statuses", "pictures", &new);
    assert_eq!(ann.call("POST", "/api/v1/statuses", "pictures", &new)["id"], post["id"], "a retry");
    assert_eq!(
        (ids(&post), &post["content"], &post["sensitive"]),
        (vec![&one["id"], &two["id"]], &json!(""), &json!(true))
    );
    let first = &post["media_attachments"][0];
    assert_eq!([&first["description"], &first["meta"]["focus"]], [&json!("a flag"), &json!({"x": -0.5, "y": 0.25})]);
    assert_eq!(download(&first["url"]), download(&one["url"]));
    assert!(stream.find(|line| line.starts_with("data:")).unwrap().contains(&text(&one["id"])));
    for list in ["/api/v1/timelines/public".to_owned(), format!("/api/v1/accounts/{}/statuses", ann.id)] {
        let found = bob.get(&format!("{list}?only_media=true"));
        assert!(found.as_array().unwrap().len() == 1 && found[0]["id"] == post["id"], "{found}");
    }

    let path = format!("/api/v1/statuses/{}", text(&post["id"]));
    let attributes = json!([{"id": one["id"], "description": "a banner"}]);
    let change = json!({"status": "now", "media_ids": [three["id"], one["id"]], "media_attributes": attributes});
    let edited = ann.call("PUT", &path, "", &change);
    assert_eq!(ids(&edited), [&three["id"], &one["id"]]);
    assert_eq!(edited["media_attachments"][1]["description"], "a banner");
    assert_eq!(ann.ask("PUT", &path, "{}").0, 422, "neither text nor attachments");
    assert!(ids(&ann.call("PUT", &path, "", &json!({"status": "none"}))).is_empty());
    let history = bob.get(&format!("{path}/history"));
    assert_eq!((ids(&history[0]), ids(&history[1])), (ids(&post), ids(&edited)));
    download(&two["url"]);

    ann.call("DELETE", &path, "", &Value::Null);
    for media in [one, two, three] {
        assert_eq!(fetch(&media["url"], &[]).status(), 404);
    }
}

fn check_ownership(ann: &App, bob: &App) {
    let media = upload(ann, &samples::photo());
    let path = format!("/api/v1/media/{}", text(&media["id"]));
    let post = json!({"media_ids": [media["id"]]}).to_string();
    assert_eq!(bob.ask("POST", "/api/v1/statuses", &post).0, 422);
    for method in ["GET", "PUT", "DELETE"] {
        assert_eq!(bob.ask(method, &path, "{}").0, 404, "{method}");
    }
    let five = json!({"media_ids": vec![&media["id"]; 5]}).to_string();
    assert!(text(&ann.ask("POST", "/api/v1/statuses", &five).1["error"]).contains("at most 4"));
    assert_eq!(ann.ask("DELETE", &path, "").0, 200);
    assert_eq!(fetch(&media["url"], &[]).status(), 404);
    assert_eq!(ann.ask("POST", "/api/v1/statuses", &post).0, 422);
}

fn check_profile(ann: &App) {
    const PATH: &str = "/api/v1/accounts/update_credentials";
    let photo = samples::photo();
    let before = ann.get("/api/v1/accounts/verify_credentials");
    let (status, me) = send_form(ann, "PATCH", PATH, &[("avatar", &photo), ("header", &photo)], &[("note", "new")]);
    assert_eq!((status, &me["source"]["note"]), (200, &json!("new")), "{me}");
    let width = |url| image::load_from_memory(&download(url)).unwrap().width();
    assert_eq!([width(&me["avatar"]), width(&me["header"])], [32, 64], "the avatar is square");
    assert_eq!(send_form(ann, "PATCH", PATH, &[("avatar", &samples::mp3())], &[]).0, 422);
    let after = ann.call("DELETE", "/api/v1/profile/avatar", "", &Value::Null);
    assert_eq!([&after["avatar"], &after["header"]], [&before["avatar"], &me["header"]]);
    assert_eq!(fetch(&me["avatar"], &[]).status(), 404);
}
