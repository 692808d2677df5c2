//! The page's files, compiled into the program: there is nothing to build, to install or to lose.
//!
//! The page's modules have an address with the version of all files together. So browsers keep them for good, and never mix
//! those of two versions; only the page itself is asked for each time. The page's own places (`/@ann`, `/tags/tea`) are answered with
//! the page, which then opens there.

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::LazyLock;

use axum::extract::Path;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use flate2::Compression;
use flate2::write::GzEncoder;

use crate::web::caller::cookie;
use crate::web::error::ApiError;

macro_rules! files {
    ($($name:literal),* $(,)?) => { &[$(($name, include_bytes!(concat!("static/", $name)))),*] };
}

/// All files under `static/`, by their names there.
const FILES: &[(&str, &[u8])] = files![
    "access.js",
    "account.js",
    "api.js",
    "completion.js",
    "compose.js",
    "content.js",
    "dialog.js",
    "header.png",
    "icon.png",
    "icon.svg",
    "icons.js",
    "index.html",
    "keys.js",
    "lists.js",
    "live.js",
    "login.js",
    "main.js",
    "manifest.webmanifest",
    "me.js",
    "mesh.js",
    "needs.js",
    "notifications.js",
    "outbox.js",
    "page.css",
    "people.js",
    "post.js",
    "posts.js",
    "profile.js",
    "router.js",
    "save.js",
    "search.js",
    "service.js",
    "signal.js",
    "tag.js",
    "thread.js",
    "time.js",
    "top.js",
    "vendor/preact-htm.js",
];

/// The places of the page that have no name of a person or a hashtag in them.
const PLACES: &[&str] =
    &["/", "/bookmarks", "/everybody", "/favourites", "/mesh", "/notifications", "/search", "/settings", "/signup"];

/// What the page's text has where the version belongs.
const VERSION_MARK: &str = "{version}";
/// And where it is told whether the browser has a session, so that it need not ask.
const SESSION_MARK: &str = "{session}";
/// And where it names all modules: a browser that learns of one only from another waits once more.
const MODULES_MARK: &str = "{modules}";

/// Names the content of all files.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    let mut hasher = blake3::Hasher::new();
    for (name, bytes) in FILES {
        hasher.update(name.as_bytes()).update(&bytes.len().to_le_bytes()).update(bytes);
    }
    hasher.finalize().to_hex()[..12].to_owned()
});

/// The text of the page, with all filled in that is the same for everybody.
static PAGE: LazyLock<String> = LazyLock::new(|| {
    let text = String::from_utf8_lossy(find("index.html").unwrap_or_default());
    let modules = FILES.iter().filter(|(name, _)| name.ends_with(".js") && !["main.js", "service.js"].contains(name));
    let modules =
        modules.map(|(name, _)| format!("<link rel=\"modulepreload\" href=\"/static/{VERSION_MARK}/{name}\">"));
    text.replace(MODULES_MARK, &modules.collect::<String>()).replace(VERSION_MARK, &VERSION)
});

/// The files that are text, compressed. They count against no budget, so a request for one must cost no more than a refusal.
static GZIPPED: LazyLock<BTreeMap<&str, Vec<u8>>> = LazyLock::new(|| {
    let gzip = |bytes: &[u8]| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(bytes).and_then(|()| encoder.finish()).ok()
    };
    let texts = FILES.iter().filter(|(name, _)| !name.ends_with(".png"));
    texts.filter_map(|(name, bytes)| Some((*name, gzip(bytes)?))).collect()
});

/// How long a browser may keep a file without asking.
enum Keep {
    /// Its address changes with its content.
    ForGood,
    /// For a day: pictures at addresses that never change.
    ForADay,
    /// Not at all: it asks, and is told when nothing is new.
    Asking,
    /// A tab that is restored would take it without asking.
    Never,
}

fn kind(name: &str) -> &'static str {
    match name.rsplit('.').next().unwrap_or_default() {
        "css" => "text/css; charset=utf-8",
        "html" => "text/html; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "png" => "image/png",
        "svg" => "image/svg+xml",
        "webmanifest" => "application/manifest+json",
        _ => "application/octet-stream",
    }
}

fn find(name: &str) -> Option<&'static [u8]> {
    FILES.iter().find(|(known, _)| *known == name).map(|(_, bytes)| *bytes)
}

fn answer(name: &str, bytes: impl IntoResponse, keep: &Keep) -> Response {
    let keep = match keep {
        Keep::ForGood => "public, max-age=31536000, immutable",
        Keep::ForADay => "public, max-age=86400",
        Keep::Asking => "no-cache",
        Keep::Never => "no-store",
    };
    ([(header::CONTENT_TYPE, kind(name)), (header::CACHE_CONTROL, keep)], bytes).into_response()
}

/// A file as it is, or compressed for whoever takes that.
fn file(name: &str, headers: &HeaderMap, keep: &Keep) -> Response {
    let Some(bytes) = find(name) else { return ApiError::not_found().into_response() };
    let accepted = headers.get(header::ACCEPT_ENCODING).and_then(|codings| codings.to_str().ok()).unwrap_or_default();
    let takes_gzip = accepted.split(',').any(|coding| coding.trim() == "gzip");
    match GZIPPED.get(name).filter(|_| takes_gzip) {
        Some(gzipped) => {
            let coding = [(header::CONTENT_ENCODING, "gzip"), (header::VARY, "accept-encoding")];
            answer(name, (coding, gzipped.as_slice()), keep)
        }
        None => answer(name, bytes, keep),
    }
}

/// `GET /static/:version/*file`
pub(super) async fn versioned(Path((version, name)): Path<(String, String)>, headers: HeaderMap) -> Response {
    // During an update, a page may get its files from a door that has others: they must not be kept under this address.
    let keep = if version == *VERSION { Keep::ForGood } else { Keep::Asking };
    file(&name, &headers, &keep)
}

/// `GET /icon.png` and its like: files whose address is known elsewhere.
pub(super) async fn named(uri: Uri, headers: HeaderMap) -> Response {
    let name = match uri.path().trim_start_matches('/') {
        // Browsers ask for it where a page names no icon.
        "favicon.ico" => "icon.png",
        name => name,
    };
    let keep = if kind(name).starts_with("image/") { Keep::ForADay } else { Keep::Asking };
    unless_known(&headers, || file(name, &headers, &keep))
}

/// The page, at each of its places; a refusal at any other address, which the page tells to whoever looks at it.
pub(super) async fn page(method: Method, uri: Uri, headers: HeaderMap) -> Response {
    let accepted = headers.get(header::ACCEPT).and_then(|kinds| kinds.to_str().ok()).unwrap_or_default();
    let is_read = accepted.contains("text/html") && !uri.path().starts_with("/api/");
    if !matches!(method, Method::GET | Method::HEAD) || !is_place(uri.path()) && !is_read {
        return ApiError::not_found().into_response();
    }
    let session = if cookie(&headers).is_some() { "yes" } else { "no" };
    let text = PAGE.replace(SESSION_MARK, session);
    let status = if is_place(uri.path()) { StatusCode::OK } else { StatusCode::NOT_FOUND };
    (status, answer("index.html", text, &Keep::Never)).into_response()
}

fn is_place(path: &str) -> bool {
    // Readers of feeds look for one at these addresses.
    let is_list = ["/@", "/%40", "/tags/"].iter().any(|start| path.starts_with(start)) && !path.ends_with(".rss");
    PLACES.contains(&path) || is_list
}

/// Answers that nothing is new to a browser that has this version.
fn unless_known(headers: &HeaderMap, make: impl FnOnce() -> Response) -> Response {
    let tag = format!("\"{}\"", *VERSION);
    let known = headers.get(header::IF_NONE_MATCH).and_then(|tags| tags.to_str().ok()).unwrap_or_default();
    let mut response = if known.contains(&tag) { StatusCode::NOT_MODIFIED.into_response() } else { make() };
    if let Ok(tag) = HeaderValue::from_str(&tag) {
        response.headers_mut().insert(header::ETAG, tag);
    }
    response
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::body::{Body, to_bytes};
    use axum::extract::Request;
    use axum::routing::get;
    use tower::util::ServiceExt;

    use super::*;

    async fn ask(path: &str, known: &str) -> (StatusCode, HeaderMap, String) {
        let router = Router::new()
            .route("/static/{version}/{*file}", get(versioned))
            .route("/icon.png", get(named))
            .fallback(page)
            .layer(axum::middleware::from_fn(crate::web::routes::with_headers));
        let request = Request::get(path).header(header::IF_NONE_MATCH, known).body(Body::empty()).unwrap();
        let response = router.oneshot(request).await.unwrap();
        let (parts, body) = response.into_parts();
        let body = to_bytes(body, 1 << 20).await.unwrap();
        (parts.status, parts.headers, String::from_utf8_lossy(&body).into_owned())
    }

    #[tokio::test]
    async fn the_page_opens_at_each_of_its_places() {
        for path in ["/", "/everybody", "/@ann", "/@ann/123", "/tags/tea"] {
            let (status, headers, body) = ask(path, "").await;
            assert_eq!(
                (status, &headers[header::CONTENT_TYPE]),
                (StatusCode::OK, &kind("index.html").parse().unwrap())
            );
            assert!(
                headers[header::CONTENT_SECURITY_POLICY].to_str().unwrap().contains("default-src 'none'"),
                "{path}"
            );
            assert!(body.contains(&format!("/static/{}/api.js\"", *VERSION)) && !body.contains(VERSION_MARK), "{path}");
        }
        for path in ["/wp-login.php", "/api/@ann", "/static/1/nothing.js"] {
            let (status, _, body) = ask(path, "").await;
            assert_eq!((status, body.starts_with('{')), (StatusCode::NOT_FOUND, true), "{path}");
        }
    }

    #[tokio::test]
    async fn browsers_keep_what_cannot_change() {
        let cache = |headers: &HeaderMap| headers[header::CACHE_CONTROL].to_str().unwrap().to_owned();
        let (_, headers, body) = ask(&format!("/static/{}/main.js", *VERSION), "").await;
        assert!(cache(&headers).contains("immutable") && !body.is_empty());
        assert_eq!(cache(&ask("/static/old/main.js", "").await.1), "no-cache");
        // It says whether somebody is logged in, and a tab that is restored would not ask.
        assert_eq!(cache(&ask("/", "").await.1), "no-store");
        let (_, headers, _) = ask("/icon.png", "").await;
        let (status, _, body) = ask("/icon.png", headers[header::ETAG].to_str().unwrap()).await;
        assert_eq!((status, body.as_str()), (StatusCode::NOT_MODIFIED, ""));
        // Whoever goes back after somebody else has logged in must not find it.
        assert_eq!(cache(&ask("/api/v1/bookmarks", "").await.1), "no-store");
    }

    #[tokio::test]
    async fn a_file_is_compressed_for_whoever_takes_that() {
        let headers = HeaderMap::from_iter([(header::ACCEPT_ENCODING, HeaderValue::from_static("deflate, gzip, br"))]);
        let (parts, body) = file("page.css", &headers, &Keep::Asking).into_parts();
        let body = to_bytes(body, 1 << 20).await.unwrap();
        let text = std::io::read_to_string(flate2::read::GzDecoder::new(&body[..])).unwrap();
        assert_eq!(parts.headers[header::CONTENT_ENCODING], "gzip");
        assert_eq!(parts.headers[header::CONTENT_TYPE], kind("page.css"));
        assert_eq!(text, ask("/static/old/page.css", "").await.2);
    }

    #[test]
    fn the_page_counts_as_many_characters_as_a_post_may_have() {
        let (_, editor) = FILES.iter().find(|(name, _)| *name == "compose.js").unwrap();
        let line = format!("const CHARS_MAX = {};", crate::limits::POST_CHARS_MAX);
        assert!(String::from_utf8_lossy(editor).contains(&line), "compose.js lacks `{line}`");
    }

    /// A file that the page names but nobody serves would only be missed in a browser.
    #[test]
    fn every_file_that_the_page_names_is_there() {
        for (file, bytes) in FILES.iter().filter(|(name, _)| !name.starts_with("vendor/")) {
            let text = String::from_utf8_lossy(bytes);
            for name in text.split("from \"./").skip(1).map(|rest| rest.split('"').next().unwrap_or_default()) {
                assert!(find(name).is_some(), "{file} imports {name}");
            }
            for name in text.split("{version}/").skip(1).map(|rest| rest.split('"').next().unwrap_or_default()) {
                assert!(find(name).is_some(), "{file} names {name}");
            }
        }
    }
}
