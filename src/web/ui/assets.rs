//! The web UI's files, embedded in the binary.
//!
//! Asset URLs contain a hash of all files together, so browsers cache them forever and never mix two versions. Only the
//! HTML page is fetched every time. It is served at each of the UI's own paths, such as `/@ann` and `/tags/tea`.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::sync::LazyLock;

use axum::extract::Path;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use brotli::CompressorReader;
use flate2::Compression;
use flate2::read::GzEncoder;
use maud::html;

use super::emoji;
use crate::error::ApiError;
use crate::server::browser::has_cookie;
use crate::server::middleware::{Compressible, POLICY};

macro_rules! embed {
    ($($name:literal),*) => {
        &[$(($name, include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/static/", $name)))),*]
    };
}

/// The name and content of every asset under `src/web/static`. The list comes from `build.rs`.
const SOURCES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

/// The assets as they are served. Comments would be a sixth of the first page load, so our scripts and styles lose them.
static FILES: LazyLock<Vec<(&str, Vec<u8>)>> = LazyLock::new(|| {
    let served = |&(name, bytes): &(&'static str, &[u8])| match std::str::from_utf8(bytes) {
        Ok(code) if is_own_code(name) => (name, without_comments(code).into_bytes()),
        Ok(_) | Err(_) => (name, bytes.to_vec()),
    };
    SOURCES.iter().map(served).chain([(emoji::NAME, emoji::catalogue())]).collect()
});

fn is_own_code(name: &str) -> bool {
    matches!(name.rsplit('.').next(), Some("css" | "js")) && !name.starts_with("vendor/")
}

/// Removes indentation and the comments that begin a line, and keeps the line numbers. It does not parse, so no line
/// inside a template literal may begin with `//` or `/*`.
fn without_comments(code: &str) -> String {
    let mut kept = String::new();
    let mut is_in_block = false;
    for line in code.lines() {
        let start = line.trim_start();
        if is_in_block || start.starts_with("/*") {
            let rest = start.split_once("*/").map(|(_, rest)| rest);
            is_in_block = rest.is_none();
            kept.push_str(rest.unwrap_or_default());
        } else if !start.starts_with("//") {
            kept.push_str(start);
        }
        kept.push('\n');
    }
    kept
}

/// The paths that the web UI routes itself, apart from profiles, posts and hashtags.
const UI_PATHS: &[&str] = &[
    "/",
    "/about",
    "/admin",
    "/authorize_interaction",
    "/blocks",
    "/bookmarks",
    "/conversations",
    "/everybody",
    "/explore",
    "/favourites",
    "/filters",
    "/follow_requests",
    "/lists",
    "/mesh",
    "/mutes",
    "/notifications",
    "/notifications/requests",
    "/privacy-policy",
    "/scheduled",
    "/search",
    "/settings",
    "/settings/severed",
    "/settings/standing",
    "/share",
    "/signup",
    "/terms-of-service",
];

/// Files that also have a fixed URL, because browsers and apps refer to them by it.
const FIXED_PATHS: &[&str] = &["/header.png", "/page.css", "/service.js"];

/// The placeholder in `index.html` for the hash of the assets.
const VERSION_MARK: &str = "{version}";
/// The placeholder for whether the browser has a session cookie, which saves the UI a request.
const SESSION_MARK: &str = "{session}";
/// The placeholder for preload links to the modules of the first view, which save a round trip for each level of imports.
const MODULES_MARK: &str = "{modules}";
/// The placeholder for [`BOOT`].
const BOOT_MARK: &str = "{boot}";
/// The script that recovers from a failed request for the others. It is inlined, because its own request could fail too.
const BOOT: &str = "lib/boot.js";

/// Keeps a page out of search engines.
pub(super) const NO_INDEX: &str = r#"<meta name="robots" content="noindex">"#;

/// The hash of all assets.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    let mut hasher = blake3::Hasher::new();
    for (name, bytes) in FILES.iter() {
        hasher.update(name.as_bytes()).update(&bytes.len().to_le_bytes()).update(bytes);
    }
    hasher.finalize().to_hex()[..12].to_owned()
});

/// `index.html`, with the placeholders filled in that are the same for every request.
static PAGE: LazyLock<String> = LazyLock::new(|| {
    let text = String::from_utf8_lossy(find("index.html").unwrap_or_default());
    let first = static_imports("main.js");
    let is_on_demand = |name: &&str| {
        let is_first = first.contains(*name) || [BOOT, "main.js", "page.css", "service.js"].contains(name);
        (is_own_code(name) || *name == emoji::NAME) && !is_first && !name.starts_with("locales/")
    };
    let links = html! {
        @for name in &first { link rel="modulepreload" href={ "/static/" (VERSION_MARK) "/" (name) }; }
        // The page does not load these. The service worker caches them afterwards, so that every view opens offline.
        template {
            @for name in FILES.iter().map(|(name, _)| *name).filter(is_on_demand) {
                link rel="prefetch" href={ "/static/" (VERSION_MARK) "/" (name) };
            }
        }
    };
    let boot = String::from_utf8_lossy(find(BOOT).unwrap_or_default());
    text.replace(MODULES_MARK, &links.into_string()).replace(VERSION_MARK, &VERSION).replace(BOOT_MARK, &boot)
});

/// The page's content security policy, which also allows [`BOOT`].
static PAGE_POLICY: LazyLock<String> = LazyLock::new(|| {
    let hash = ring::digest::digest(&ring::digest::SHA256, find(BOOT).unwrap_or_default());
    let sources = format!("script-src 'self' 'sha256-{}'", data_encoding::BASE64.encode(hash.as_ref()));
    POLICY.replace("script-src 'self'", &sources)
});

/// The modules that a module imports, directly or not. Those that it loads on demand with `import()` are not among them.
fn static_imports(module: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let mut unread = vec![module.to_owned()];
    while let Some(module) = unread.pop() {
        unread.extend(direct_imports(&module).into_iter().filter(|name| found.insert(name.clone())));
    }
    found
}

/// The assets that a module's `import` statements name.
fn direct_imports(module: &str) -> Vec<String> {
    let text = find(module).and_then(|bytes| std::str::from_utf8(bytes).ok()).unwrap_or_default();
    let imports = ["from \"", "import \""].into_iter().flat_map(|start| text.split(start).skip(1));
    let paths = imports.filter_map(|rest| rest.split('"').next()).filter(|path| path.starts_with('.'));
    paths.map(|path| resolve(module, path)).collect()
}

/// The name of the asset at `path`, which is relative to `module`.
fn resolve(module: &str, path: &str) -> String {
    let mut parts: Vec<&str> = module.split('/').collect();
    parts.pop();
    for part in path.split('/') {
        match part {
            "." => {}
            ".." => parts.truncate(parts.len().saturating_sub(1)),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

type Compressed = LazyLock<BTreeMap<&'static str, Vec<u8>>>;

/// The text assets, compressed once with each coding. Assets are not rate limited, so serving one must be as cheap as rejecting
/// a request. The better coding comes first; browsers accept it only from a secure origin.
static CODINGS: [(&str, Compressed); 2] = [
    ("br", LazyLock::new(|| compress(|bytes| CompressorReader::new(bytes, 4096, BROTLI_QUALITY, BROTLI_WINDOW_BITS)))),
    ("gzip", LazyLock::new(|| compress(|bytes| GzEncoder::new(bytes, Compression::default())))),
];
/// It is as fast as gzip. The next quality that saves much takes ten times as long, and the first visitor would wait for it.
const BROTLI_QUALITY: u32 = 5;
const BROTLI_WINDOW_BITS: u32 = 18;

fn compress<R: Read>(encoder: fn(&'static [u8]) -> R) -> BTreeMap<&'static str, Vec<u8>> {
    let texts = FILES.iter().filter(|(name, _)| !name.ends_with(".png"));
    let compressed = texts.filter_map(|(name, bytes)| {
        let mut packed = Vec::new();
        encoder(bytes).read_to_end(&mut packed).ok()?;
        Some((*name, packed))
    });
    compressed.collect()
}

/// How long a browser may cache a file.
enum Cache {
    /// The URL changes with the content.
    Forever,
    /// For images at fixed URLs. An operator may replace the icon.
    Briefly,
    /// The browser must revalidate its copy before each use.
    Revalidate,
    /// Nothing is stored, because a restored tab would skip revalidation.
    Never,
}

pub(super) fn routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let fixed = FIXED_PATHS.iter().fold(Router::new(), |routes, path| routes.route(path, get(named)));
    // `/signup` has a POST route, so the fallback does not reach it.
    fixed.route("/static/{version}/{*file}", get(versioned)).route("/signup", get(page)).fallback(page)
}

fn content_type(name: &str) -> &'static str {
    match name.rsplit('.').next().unwrap_or_default() {
        "css" => "text/css; charset=utf-8",
        "html" => "text/html; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "json" => "application/json",
        "png" => "image/png",
        "svg" => "image/svg+xml",
        "webmanifest" => "application/manifest+json",
        _ => "application/octet-stream",
    }
}

fn find(name: &str) -> Option<&'static [u8]> {
    FILES.iter().find(|(known, _)| *known == name).map(|(_, bytes)| bytes.as_slice())
}

fn respond(name: &str, bytes: impl IntoResponse, cache: &Cache) -> Response {
    let cache = match cache {
        Cache::Forever => "public, max-age=31536000, immutable",
        Cache::Briefly => "public, max-age=600",
        Cache::Revalidate => "no-cache",
        Cache::Never => "no-store",
    };
    ([(header::CONTENT_TYPE, content_type(name)), (header::CACHE_CONTROL, cache)], bytes).into_response()
}

/// Serves a file, compressed if the client accepts that.
fn file(name: &str, headers: &HeaderMap, cache: &Cache) -> Response {
    let Some(bytes) = find(name) else { return ApiError::not_found().into_response() };
    let accepted = headers.get(header::ACCEPT_ENCODING).and_then(|codings| codings.to_str().ok()).unwrap_or_default();
    let chosen = CODINGS.iter().find(|(coding, _)| accepted.split(',').any(|one| one.trim() == *coding));
    match chosen.and_then(|(coding, files)| Some((*coding, files.get(name)?))) {
        Some((coding, compressed)) => {
            let coding = [(header::CONTENT_ENCODING, coding), (header::VARY, "accept-encoding")];
            respond(name, (coding, compressed.as_slice()), cache)
        }
        None => respond(name, bytes, cache),
    }
}

/// `GET /static/:version/*file`
async fn versioned(Path((version, name)): Path<(String, String)>, headers: HeaderMap) -> Response {
    // During an upgrade, a page may load assets from a gateway with another version. Those must not be cached at this URL.
    let cache = if version == *VERSION { Cache::Forever } else { Cache::Revalidate };
    file(&name, &headers, &cache)
}

/// Serves a file at its fixed URL.
pub(super) async fn named(uri: Uri, headers: HeaderMap) -> Response {
    let name = match uri.path().trim_start_matches('/') {
        // Browsers request it for pages that declare no icon.
        "favicon.ico" => "icon.png",
        name => name,
    };
    let cache = if content_type(name).starts_with("image/") { Cache::Briefly } else { Cache::Revalidate };
    with_etag(&headers, || file(name, &headers, &cache))
}

/// Serves the UI at its own paths. Any other path is a 404: as the UI's error page for browsers, otherwise as JSON.
async fn page(method: Method, uri: Uri, headers: HeaderMap) -> Response {
    page_with(&method, &uri, &headers, "")
}

/// [`page`] with more markup in its head.
pub(super) fn page_with(method: &Method, uri: &Uri, headers: &HeaderMap, head: &str) -> Response {
    let accepted = headers.get(header::ACCEPT).and_then(|kinds| kinds.to_str().ok()).unwrap_or_default();
    let wants_html = accepted.contains("text/html") && !uri.path().starts_with("/api/");
    if !matches!(*method, Method::GET | Method::HEAD) || !is_ui_path(uri.path()) && !wants_html {
        return ApiError::not_found().into_response();
    }
    let session = if has_cookie(headers) { "yes" } else { "no" };
    let robots = if is_remote_path(uri.path()) { NO_INDEX } else { "" };
    let text = PAGE.replace(SESSION_MARK, session).replacen("</head>", &format!("{robots}{head}</head>"), 1);
    let status = if is_ui_path(uri.path()) { StatusCode::OK } else { StatusCode::NOT_FOUND };
    let policy = [(header::CONTENT_SECURITY_POLICY, PAGE_POLICY.as_str())];
    (status, policy, Extension(Compressible), respond("index.html", text, &Cache::Never)).into_response()
}

/// Whether a path is below a handle with a domain, such as `/@bob@example.org/media`.
fn is_remote_path(path: &str) -> bool {
    let first = path.split('/').nth(1).unwrap_or_default().replace("%40", "@");
    first.strip_prefix('@').is_some_and(|handle| handle.contains('@'))
}

fn is_ui_path(path: &str) -> bool {
    // Feed readers probe these paths with `.rss` appended.
    let is_list =
        ["/@", "/%40", "/admin/", "/tags/"].iter().any(|start| path.starts_with(start)) && !path.ends_with(".rss");
    UI_PATHS.contains(&path) || is_list
}

/// Returns 304 to a browser that already has this version.
fn with_etag(headers: &HeaderMap, make: impl FnOnce() -> Response) -> Response {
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
    use axum::body::{Body, to_bytes};
    use axum::extract::Request;
    use tower::util::ServiceExt;

    use super::*;

    async fn ask(path: &str, known: &str) -> (StatusCode, HeaderMap, String) {
        let secured = async |uri: axum::http::Uri, response: axum::response::Response| {
            crate::server::middleware::with_security_headers(uri.path(), response)
        };
        let router = routes().layer(axum::middleware::map_response(secured));
        let request = Request::get(path).header(header::IF_NONE_MATCH, known).body(Body::empty()).unwrap();
        let response = router.oneshot(request).await.unwrap();
        let (parts, body) = response.into_parts();
        let body = to_bytes(body, 1 << 20).await.unwrap();
        (parts.status, parts.headers, String::from_utf8_lossy(&body).into_owned())
    }

    #[tokio::test]
    async fn the_ui_is_served_at_each_of_its_paths() {
        for path in ["/", "/everybody", "/@ann", "/@ann/123", "/tags/tea"] {
            let (status, headers, body) = ask(path, "").await;
            assert_eq!(
                (status, &headers[header::CONTENT_TYPE]),
                (StatusCode::OK, &content_type("index.html").parse().unwrap())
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
        // The page says whether a user is logged in, and a restored tab would not revalidate it.
        assert_eq!(cache(&ask("/", "").await.1), "no-store");
        let (_, headers, _) = ask("/header.png", "").await;
        let (status, _, body) = ask("/header.png", headers[header::ETAG].to_str().unwrap()).await;
        assert_eq!((status, body.as_str()), (StatusCode::NOT_MODIFIED, ""));
        // The back button must not show the previous user's data.
        assert_eq!(cache(&ask("/api/v1/bookmarks", "").await.1), "no-store");
    }

    #[tokio::test]
    async fn a_file_is_compressed_with_the_best_coding_that_the_client_accepts() {
        for (accepted, coding) in [("deflate, gzip, br", "br"), ("deflate, gzip", "gzip")] {
            let headers = HeaderMap::from_iter([(header::ACCEPT_ENCODING, HeaderValue::from_static(accepted))]);
            let (parts, body) = file("page.css", &headers, &Cache::Revalidate).into_parts();
            let body = to_bytes(body, 1 << 20).await.unwrap();
            let text = match coding {
                "br" => std::io::read_to_string(brotli::Decompressor::new(&body[..], 4096)),
                _ => std::io::read_to_string(flate2::read::GzDecoder::new(&body[..])),
            };
            assert_eq!(parts.headers[header::CONTENT_ENCODING], coding);
            assert_eq!(parts.headers[header::CONTENT_TYPE], content_type("page.css"));
            assert_eq!(text.unwrap(), ask("/static/old/page.css", "").await.2);
        }
    }

    #[test]
    fn only_comments_that_begin_a_line_are_removed() {
        let code = "// a\n/**\n * b\n */\n  /** c */ (d).e();\nf('https://g', 'image/*');\n* {}\n";
        assert_eq!(without_comments(code), "\n\n\n\n (d).e();\nf('https://g', 'image/*');\n* {}\n");
    }

    #[test]
    fn the_ui_has_the_same_post_length_limit() {
        let counter = String::from_utf8_lossy(find("lib/length.js").unwrap());
        for (name, limit) in
            [("CHARS_MAX", gaggle_base::limits::POST_CHARS_MAX), ("BYTES_MAX", gaggle_base::limits::TEXT_BYTES_MAX)]
        {
            assert!(counter.contains(&format!("const {name} = {limit};")), "{name}");
        }
    }

    /// Otherwise a missing file would only be noticed in a browser.
    #[test]
    fn every_imported_file_is_embedded() {
        for (file, bytes) in FILES.iter().filter(|(name, _)| !name.starts_with("vendor/")) {
            let text = String::from_utf8_lossy(bytes);
            for name in direct_imports(file) {
                assert!(find(&name).is_some(), "{file} imports {name}");
            }
            for name in text.split("{version}/").skip(1).map(|rest| rest.split('"').next().unwrap_or_default()) {
                assert!(find(name).is_some(), "{file} names {name}");
            }
        }
    }
}
