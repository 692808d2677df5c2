//! Uploads and downloads of media.

use std::thread;

use serde_json::Value;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};
use ureq::http::{Request, Response};
use url::Url;

use crate::processes::app::text;
use crate::processes::{App, Cluster, LOOK, PATIENCE};

/// Sends a multipart form to the app's first gateway. The files have a misleading name and type.
pub fn send_form(app: &App, method: &str, path: &str, files: &[(&str, &[u8])], texts: &[(&str, &str)]) -> (u16, Value) {
    let mut body = Vec::new();
    let file = "; filename=\"a.html\"\r\ncontent-type: text/html";
    let texts = texts.iter().map(|(name, value)| (*name, "", value.as_bytes()));
    for (name, more, bytes) in files.iter().map(|(name, bytes)| (*name, file, *bytes)).chain(texts) {
        body.extend(format!("--part\r\ncontent-disposition: form-data; name=\"{name}\"{more}\r\n\r\n").bytes());
        body.extend([bytes, b"\r\n"].concat());
    }
    body.extend(b"--part--\r\n");
    let request = Request::builder().method(method).uri(format!("http://{}{path}", app.gateways[0]));
    let request = request.header("authorization", format!("Bearer {}", app.token));
    let request = request.header("content-type", "multipart/form-data; boundary=part").body(body).unwrap();
    let mut response = app.agent.run(request).unwrap();
    (response.status().as_u16(), serde_json::from_str(&response.body_mut().read_to_string().unwrap()).unwrap())
}

/// Uploads a file, and waits until it is processed.
pub fn upload(app: &App, file: &[u8]) -> Value {
    let (status, mut media) = send_form(app, "POST", "/api/v2/media", &[("file", file)], &[]);
    assert_eq!(status, if media["type"] == "image" { 200 } else { 202 }, "{media}");
    assert_eq!(media["url"].is_null(), status == 202, "{media}");
    let path = format!("/api/v1/media/{}", text(&media["id"]));
    let deadline = Instant::now() + PATIENCE;
    while media["url"].is_null() {
        thread::sleep(LOOK);
        let (status, now) = app.ask("GET", &path, "");
        assert!(status == 200 || status == 206 && Instant::now() < deadline, "{status}: {now}");
        media = now;
    }
    media
}

/// A URL under the public name of a `Site`, at the app's first gateway.
pub fn at_gateway(app: &App, url: &Value) -> Value {
    format!("http://{}/media/{}", app.gateways[0], text(url).split_once("/media/").unwrap().1).into()
}

/// Requests a URL without credentials.
pub fn fetch(url: &Value, headers: &[(&str, &str)]) -> Response<Vec<u8>> {
    let request = App::at(Vec::new(), "").agent.get(text(url));
    let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    request.call().unwrap().map(|mut body| body.read_to_vec().unwrap())
}

pub fn download(url: &Value) -> Vec<u8> {
    let response = fetch(url, &[]);
    if let Some(target) = response.headers().get("location") {
        return download(&Url::parse(&text(url)).unwrap().join(target.to_str().unwrap()).unwrap().as_str().into());
    }
    assert_eq!(response.status(), 200, "{url}");
    response.into_body()
}

/// Adds an emoji, and returns its URL.
pub async fn add_emoji(cluster: &Cluster, app: &App, name: &str, file: &[u8]) -> Value {
    std::fs::write(cluster.path("emoji"), file).unwrap();
    let added = cluster.gaggle(&["emoji", "add", name, "emoji", "--json"]).await.json();
    format!("http://{}{}", app.gateways[0], text(&added["path"])).into()
}

/// Polls a resource until the gateway's cache has caught up.
pub async fn get_when(app: &App, path: &str, is_current: impl Fn(&Value) -> bool) -> Value {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let value = block_in_place(|| app.get(path));
        if is_current(&value) {
            return value;
        }
        assert!(Instant::now() < deadline, "{value}");
        sleep(LOOK).await;
    }
}
