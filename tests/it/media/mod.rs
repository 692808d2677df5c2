//! Uploads through the API and the command line: what is stored, what is rejected, and who can fetch it.

mod bucket;
mod calls;
mod converted;
mod deleted;
mod durability;
mod formats;
mod nginx;
mod posts;
pub(crate) mod samples;
mod site;

use std::thread;

use serde_json::Value;
use tokio::time::Instant;
use ureq::http::{Request, Response};

use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, Cluster, LOOK, PATIENCE, Ups};

/// Sends a multipart form to the app's first gateway. The files have a misleading name and type.
pub(crate) fn send_form(
    app: &App,
    method: &str,
    path: &str,
    files: &[(&str, &[u8])],
    texts: &[(&str, &str)],
) -> (u16, Value) {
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
pub(crate) fn upload(app: &App, file: &[u8]) -> Value {
    let (status, mut media) = send_form(app, "POST", "/api/v2/media", &[("file", file)], &[]);
    assert_eq!(status, if media["type"] == "image" { 200 } else { 202 }, "{media}");
    assert_eq!(media["url"].is_null(), status == 202, "{media}");
    let (path, deadline) = (format!("/api/v1/media/{}", text(&media["id"])), Instant::now() + PATIENCE);
    while media["url"].is_null() {
        thread::sleep(LOOK);
        let (status, now) = app.ask("GET", &path, "");
        assert!(status == 200 || status == 206 && Instant::now() < deadline, "{status}: {now}");
        media = now;
    }
    media
}

/// A URL under the public name of a `Site`, at the app's first gateway.
fn at_gateway(app: &App, url: &Value) -> Value {
    format!("http://{}/media/{}", app.gateways[0], text(url).split_once("/media/").unwrap().1).into()
}

/// Requests a URL without credentials.
pub(crate) fn fetch(url: &Value, headers: &[(&str, &str)]) -> Response<Vec<u8>> {
    let request = App::at(Vec::new(), "").agent.get(text(url));
    let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    request.call().unwrap().map(|mut body| body.read_to_vec().unwrap())
}

pub(crate) fn download(url: &Value) -> Vec<u8> {
    let response = fetch(url, &[]);
    assert_eq!(response.status(), 200, "{url}");
    response.into_body()
}

/// Posts and changes the avatar with the command line.
async fn check_commands(cluster: &Cluster, reader: &App) {
    std::fs::write(cluster.path("a.jpg"), samples::photo()).unwrap();
    std::fs::write(cluster.path("b.jpg"), "not a picture").unwrap();
    cluster.gaggle(&["login", "cli", "--json"]).await.json();
    // The second run is a retry.
    for _ in 0..2 {
        cluster.gaggle(&["post", "--attach", "a.jpg", "--alt", "a flag", "--id", "once", "--json"]).await.json();
    }
    let post = cluster.gaggle(&["timeline", "--user", "cli", "--json"]).await.json();
    assert_eq!([&post["text"], &post["attachments"][0]["alt"]], ["", "a flag"]);
    assert!(cluster.gaggle(&["timeline", "--user", "cli"]).await.out.contains("cli: [image: a flag]"));
    let rejected = cluster.gaggle(&["post", "text", "--attach", "b.jpg"]).await;
    assert!(rejected.status != Some(0) && rejected.err.contains("b.jpg: This type of file"), "{rejected:?}");
    cluster.gaggle(&["profile", "--avatar", "a.jpg", "--json"]).await.json();
    assert_eq!(cluster.gaggle(&["device", "list", "--json"]).await.json()["this"], true, "no other device is left");
    tokio::task::block_in_place(|| {
        download(&format!("http://{}{}", reader.gateways[0], text(&post["attachments"][0]["path"])).into());
        assert!(text(&reader.get("/api/v1/accounts/lookup?acct=cli")["avatar"]).contains("/media/"));
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn uploads_are_cleaned_attached_served_and_removed() {
    let cluster = Cluster::start(Ups::One).await;
    let gateways = cluster.gateways().to_vec();
    let bob = tokio::task::block_in_place(|| {
        let [ann, bob] = ["ann", "bob"].map(|name| App::register(gateways.clone(), name));
        // Uploads need cluster version 6, which follows the start by a moment.
        let deadline = Instant::now() + PATIENCE;
        while let (422, error) = send_form(&ann, "POST", "/api/v1/media", &[("file", &samples::photo())], &[]) {
            assert!(Instant::now() < deadline, "{error}");
            thread::sleep(LOOK);
        }
        formats::check_all(&ann, &cluster.path(""));
        posts::check_all(&ann, &bob);
        bob
    });
    check_commands(&cluster, &bob).await;
    site::check_all(&cluster, &bob).await;
}
