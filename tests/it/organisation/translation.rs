//! Translation through a server that responds as `LibreTranslate` does.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::{get, post};
use serde_json::{Value, json};

use super::{Server, wait_for_alarm};
use crate::access::start;
use gaggle_testkit::http::forms;
use gaggle_testkit::http::posts::{self, path};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

const CODES: [&str; 3] = ["en", "de", "zh-Hans"];

#[derive(Default)]
struct Log {
    requests: Vec<Value>,
    /// It replaces the next responses.
    response: Option<String>,
}

/// Translates the word "Gans". Like the real server, it needs its key, and rejects a language that it does not list.
pub(crate) struct Translator {
    server: Server,
    log: Arc<Mutex<Log>>,
}

fn translate(log: &mut Log, request: Value) -> (StatusCode, String) {
    log.requests.push(request.clone());
    let is_known = |name: &str| CODES.iter().any(|code| request[name] == *code);
    if request["api_key"] != "key" {
        return (StatusCode::FORBIDDEN, json!({"error": "Invalid API key"}).to_string());
    }
    if !is_known("target") || !(is_known("source") || request["source"] == "auto") || request["format"] != "html" {
        return (StatusCode::BAD_REQUEST, json!({"error": "not supported"}).to_string());
    }
    let texts = Vec::from_iter(request["q"].as_array().unwrap().iter().map(|one| text(one).replace("Gans", "goose")));
    let mut response = json!({"translatedText": texts});
    if request["source"] == "auto" {
        response["detectedLanguage"] = json!(vec![json!({"confidence": 90, "language": "de"}); texts.len()]);
    }
    (StatusCode::OK, log.response.clone().unwrap_or_else(|| response.to_string()))
}

impl Translator {
    pub(crate) async fn start() -> Self {
        let log = Arc::<Mutex<Log>>::default();
        let languages =
            async || json!(CODES.map(|code| json!({"code": code, "name": code, "targets": CODES}))).to_string();
        let respond = async |State(log): State<Arc<Mutex<Log>>>, body: String| {
            translate(&mut log.lock().unwrap(), serde_json::from_str(&body).unwrap())
        };
        let routes = Router::new().route("/languages", get(languages)).route("/translate", post(respond));
        Self { server: Server::start(routes.with_state(Arc::clone(&log))).await, log }
    }

    pub(crate) fn settings(&self) -> String {
        format!("[translation]\nurl = '{}'\napi_key = 'key'\n", self.server.url)
    }

    fn respond_with(&self, response: Option<String>) {
        self.log.lock().unwrap().response = response;
    }

    fn requests(&self) -> usize {
        self.log.lock().unwrap().requests.len()
    }
}

fn ask(reader: &App, status: &Value, params: &Value) -> (u16, Value) {
    reader.ask("POST", &path(status, "/translate"), &params.to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_text_of_a_post_is_translated_once() {
    let translator = Translator::start().await;
    let site = start(&translator.settings()).await;
    let [ann, bob] = posts::users(&site.gateway(), ["ann", "bob"]);
    assert_eq!(bob.get("/api/v2/instance")["configuration"]["translation"]["enabled"], true);
    assert_eq!(bob.get("/api/v1/instance/translation_languages")["de"], json!(["en", "zh"]));

    let poll = json!({"options": ["Gans", "a < b"], "expires_in": 600});
    let status =
        posts::post(&ann, &json!({"status": "Gans <b>", "spoiler_text": "Gans!", "language": "de", "poll": poll}));
    let expected = json!({
        "content": "<p>goose <span>&lt;</span>b&gt;</p>", "spoiler_text": "goose!", "media_attachments": [],
        "poll": {"id": status["poll"]["id"], "options": [{"title": "goose"}, {"title": "a < b"}]},
        "detected_source_language": "de", "language": "en", "provider": "LibreTranslate",
    });
    for reader in [&ann, &bob] {
        assert_eq!(ask(reader, &status, &json!({"lang": "en"})), (200, expected.clone()));
    }
    assert_eq!(translator.requests(), 1);

    assert_eq!(ask(&bob, &status, &json!({"lang": "zh-CN"})).0, 200);
    assert_eq!(ask(&bob, &status, &json!({"lang": "tlh"})).0, 403);
    ann.call("PUT", &path(&status, ""), "", &json!({"status": "zwei Gans", "language": "en"}));
    let (_, detected) = ask(&bob, &status, &json!({"lang": "en", "source": "auto"}));
    assert_eq!([&detected["content"], &detected["detected_source_language"]], ["<p>zwei goose</p>", "de"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_public_and_unlisted_posts_leave_the_site() {
    let translator = Translator::start().await;
    let site = start(&translator.settings()).await;
    let [ann, bob, cat] = posts::users(&site.gateway(), ["ann", "bob", "cat"]);
    let visitor = App::at(ann.gateways.clone(), "");
    let english = json!({"lang": "en"});
    let write =
        |name: &str, value: Value| posts::post(&ann, &json!({"status": "Gans @bob", "language": "de", name: value}));
    for (name, value, for_stranger) in
        [("visibility", json!("private"), 404), ("visibility", json!("direct"), 404), ("local_only", json!(true), 403)]
    {
        let status = write(name, value);
        let statuses = [&ann, &bob, &cat, &visitor].map(|reader| ask(reader, &status, &english).0);
        assert_eq!(statuses, [403, 403, for_stranger, 401], "{name}");
    }
    assert_eq!(translator.requests(), 0);

    // The cache has this translation, which a blocked reader must not get.
    let unlisted = write("visibility", json!("unlisted"));
    assert_eq!(ask(&cat, &unlisted, &english).0, 200);
    ann.call("POST", &format!("/api/v1/accounts/{}/block", cat.id), "", &json!({}));
    assert_eq!(ask(&cat, &unlisted, &english).0, cat.ask("GET", &path(&unlisted, ""), "").0);
    ann.call("DELETE", &path(&unlisted, ""), "", &Value::Null);
    assert_eq!(ask(&bob, &unlisted, &english).0, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_response_stays_text_and_a_bad_one_is_an_error() {
    let translator = Translator::start().await;
    let site = start(&translator.settings()).await;
    let [ann] = posts::users(&site.gateway(), ["ann"]);
    let translate = |words: &str| {
        let status = posts::post(&ann, &json!({"status": words, "language": "de"}));
        forms::send(&ann, "POST", &path(&status, "/translate"), &[], "lang=en")
    };
    let markup = "<p onclick=\"x()\">hi<script>x()</script><img src=x> <a href=\"https://far.example\">there</a></p>";
    translator.respond_with(Some(json!({"translatedText": [markup]}).to_string()));
    let content = text(&translate("eins").json["content"]);
    assert!(content.contains("hi") && content.contains("there"), "{content}");
    assert!(["onclick", "<script", "<img", "far.example"].iter().all(|part| !content.contains(part)), "{content}");

    let oversized = json!({"translatedText": ["x".repeat(1 << 20)]}).to_string();
    for response in ["<html>".to_owned(), json!({"translatedText": []}).to_string(), oversized] {
        translator.respond_with(Some(response));
        let reply = translate("zwei");
        // With that header, the web UI would ask again for as long as the server fails.
        assert_eq!((reply.status, reply.headers.contains_key("retry-after")), (503, false));
    }
    wait_for_alarm(&site, Some("translation")).await;
    translator.respond_with(None);
    assert_eq!(translate("zwei").status, 200);
    wait_for_alarm(&site, None).await;
}
