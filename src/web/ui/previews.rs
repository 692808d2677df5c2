//! What other sites and feed readers get from a public site: OpenGraph tags, RSS feeds and oEmbed.
//!
//! Everything is read as an anonymous client, even for a logged-in user. A private site, a restricted post and a
//! missing one therefore get the same response. A remote profile or post only gets a link to its original.

use std::time::Duration;

use axum::http::{HeaderMap, Method, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use jiff::fmt::rfc2822::DateTimePrinter;
use maud::{Markup, PreEscaped, html};
use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::entities::account::{account, field_links, handle, is_unindexed};
use crate::entities::status;
use crate::error::{ApiError, ApiResult};
use crate::ids;
use crate::params::Params;
use crate::response::json;
use crate::server::api_routes::{ApiRoutes, NO_USER};
use crate::server::browser::has_cookie;
use crate::server::caller::{Caller, Visitor};
use crate::server::state::Routes;
use crate::ui::assets;
use gaggle_client::PageOf;
use gaggle_client::v2::Preferences;
use gaggle_client::v2::{Omitted, PostRef, PostSelection, PostView, Profile, TimeRange, Timeline, Visibility};

/// How long a page waits for its tags. The web UI must load while the cluster is unavailable.
const WAIT: Duration = Duration::from_secs(2);
const SUMMARY_CHARS_MAX: usize = 200;
/// The most items in a feed.
const FEED_ITEMS_MAX: u32 = 20;

pub(super) fn routes() -> Routes {
    let paths = ["/@{name}", "/@{name}/", "/@{name}/{*rest}", "/%40{name}", "/%40{name}/", "/%40{name}/{*rest}"];
    paths.into_iter().fold(Routes::new(), |routes, path| routes.route(path, any(show)))
}

/// The route that belongs to the API.
pub fn api_routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/oembed", NO_USER, oembed)
}

/// The name in a path such as `/@ann/123/embed`, and the next segment.
fn parts(path: &str) -> Option<(String, Option<&str>)> {
    let mut segments = path.strip_prefix("/@").or_else(|| path.strip_prefix("/%40"))?.split('/');
    let name = percent_decode_str(segments.next()?).decode_utf8().ok()?;
    Some((name.into_owned(), segments.next().filter(|segment| !segment.is_empty())))
}

/// Serves a feed, or the web UI with the tags of the profile or post.
async fn show(visitor: ApiResult<Visitor>, method: Method, uri: Uri, headers: HeaderMap) -> Response {
    let parts = parts(uri.path()).filter(|_| matches!(method, Method::GET | Method::HEAD));
    let Some(((name, id), visitor)) = parts.zip(visitor.ok()) else {
        return assets::page_with(&method, &uri, &headers, "");
    };
    if let (Some(name), None) = (name.strip_suffix(".rss"), id) {
        return feed(&visitor, name).await.into_response();
    }
    // A logged-in browser has no use for the tags.
    let tags = if has_cookie(&headers) { Ok(Markup::default()) } else { timeout(WAIT, head(&visitor, name, id)).await };
    let tags = tags.unwrap_or_else(|_| no_index());
    // The service worker caches every asset path that it finds in the page, and a post may contain one.
    let tags = tags.into_string().replace("/static/", "/static&#47;");
    assets::page_with(&method, &uri, &headers, &tags)
}

fn text<'a>(entity: &'a Value, key: &str) -> &'a str {
    entity[key].as_str().unwrap_or_default()
}

fn list<'a>(entity: &'a Value, key: &str) -> &'a [Value] {
    entity[key].as_array().map_or(&[], Vec::as_slice)
}

fn title(account: &Value) -> String {
    match (text(account, "display_name"), text(account, "acct")) {
        ("", name) => format!("@{name}"),
        (display_name, name) => format!("{display_name} (@{name})"),
    }
}

/// The start of a text, on one line.
fn summary(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    line.char_indices().nth(SUMMARY_CHARS_MAX).map_or_else(|| line.clone(), |(end, _)| format!("{}…", &line[..end]))
}

/// A post with its `Status` entity.
struct Shown {
    post: PostView,
    status: Value,
}

impl Shown {
    async fn all(caller: &Caller, posts: Vec<PostView>) -> ApiResult<Vec<Self>> {
        let accounts = caller.accounts(status::names(&posts)).await?;
        let show = |post: PostView| {
            let status = serde_json::to_value(status::original(&post, &accounts, &caller.base)?).ok()?;
            Some(Self { post, status })
        };
        Ok(posts.into_iter().filter_map(show).collect())
    }

    async fn find(caller: &Caller, id: &str) -> ApiResult<Self> {
        let list = match ids::post(id).ok_or_else(ApiError::not_found)? {
            PostRef::Timestamp(timestamp) => Timeline::At(timestamp),
            PostRef::Permanent(post) => Timeline::One(post),
        };
        let posts = caller.client.page(list, PageOf::Newest { before: None }, 1).await?;
        Self::all(caller, posts).await?.pop().ok_or_else(ApiError::not_found)
    }

    fn is_remote(&self) -> bool {
        self.post.details.remote().is_some()
    }

    fn warning(&self) -> Option<String> {
        Some(text(&self.status, "spoiler_text"))
            .filter(|text| !text.is_empty())
            .map(|text| format!("Content warning: {text}"))
    }

    /// A preview cannot be folded, so it shows only the content warning if there is one.
    fn summary(&self) -> String {
        summary(&self.warning().unwrap_or_else(|| self.post.text.clone()))
    }

    /// The attachments that may be shown without a click.
    fn media(&self) -> &[Value] {
        if self.is_sensitive() { &[] } else { list(&self.status, "media_attachments") }
    }

    fn is_sensitive(&self) -> bool {
        self.status["sensitive"] == true || self.warning().is_some()
    }
}

async fn site_name(caller: &Caller) -> String {
    let info = caller.gateway.info().await;
    caller.gateway.site_name(&info).to_owned()
}

async fn profile(caller: &Caller, name: String) -> ApiResult<(Profile, Value)> {
    let profile = caller.client.profile(Some(name)).await?;
    let entity = account(&profile, &caller.base, &*caller.gateway.site().await);
    Ok((profile, entity))
}

fn no_index() -> Markup {
    PreEscaped(assets::NO_INDEX.to_owned())
}

/// The tags of a page below an account's name. One that cannot be read now may be one that must not be indexed.
async fn head(visitor: &Visitor, name: String, id: Option<&str>) -> Markup {
    let Ok(caller) = Caller::anonymous(visitor) else { return Markup::default() };
    let shown = match id {
        Some(id) => Shown::find(&caller, id).await.ok(),
        None => None,
    };

    // The name in a post's path is not checked, so the post may be another account's.
    let involved = shown.iter().flat_map(|Shown { post, .. }| post.details.boosted_by.iter().chain([&post.author]));
    let accounts = caller.accounts(involved.cloned().chain([name.clone()]).collect()).await;
    let is_hidden = accounts.map_or(true, |all| all.values().flatten().any(|one| is_unindexed(&one.profile)));

    let tags = if shown.is_some() == id.is_some() { tags(&caller, name, shown).await.ok() } else { None };
    html! { @if is_hidden { (no_index()) } (tags.unwrap_or_default()) }
}

/// The OpenGraph tags of a post, or else of a profile.
async fn tags(caller: &Caller, name: String, shown: Option<Shown>) -> ApiResult<Markup> {
    let site = site_name(caller).await;
    let site = html! { meta property="og:site_name" content=(site); };
    let Some(shown) = shown else {
        let (profile, account) = profile(caller, name).await?;
        if profile.remote.is_some() {
            return Ok(elsewhere(text(&account, "url")));
        }
        return Ok(html! {
            (site)
            (open_graph("profile", text(&account, "url"), &account, &summary(&profile.about), None))
            (feed_link(&profile, &account))
            @for url in field_links(&profile) { link rel="me" href=(url); }
        });
    };
    if shown.is_remote() {
        return Ok(elsewhere(text(&shown.status, "url")));
    }
    let (author, account) = profile(caller, text(&shown.status["account"], "acct").to_owned()).await?;
    let url = text(&shown.status, "url");
    let picture = shown.media().iter().find(|one| one["preview_url"].is_string());
    let query = form_urlencoded::Serializer::new(String::new()).append_pair("url", url).finish();
    Ok(html! {
        (site)
        (open_graph("article", url, &shown.status["account"], &shown.summary(), picture))
        (feed_link(&author, &account))
        meta property="article:published_time" content=(text(&shown.status, "created_at"));
        link rel="alternate" type="application/json+oembed" href={ (&*caller.base) "/api/oembed?" (query) };
    })
}

/// The tags of a remote profile or post, which point to its original.
fn elsewhere(url: &str) -> Markup {
    html! { (no_index()) link rel="canonical" href=(url); }
}

fn open_graph(kind: &str, url: &str, account: &Value, description: &str, picture: Option<&Value>) -> Markup {
    let image = picture.map_or(text(account, "avatar"), |picture| text(picture, "preview_url"));
    let alt = picture.map_or("", |picture| text(picture, "description"));
    let title = title(account);
    let properties = [
        ("type", kind),
        ("url", url),
        ("title", &title),
        ("description", description),
        ("image", image),
        ("image:alt", alt),
    ];
    html! {
        @for (name, content) in properties {
            @if !content.is_empty() { meta property={ "og:" (name) } content=(content); }
        }
        meta name="twitter:card" content=(if picture.is_some() { "summary_large_image" } else { "summary" });
    }
}

fn has_feed(profile: &Profile) -> bool {
    Preferences::of(profile).feed != Some(false)
}

fn feed_link(profile: &Profile, account: &Value) -> Markup {
    html! {
        @if has_feed(profile) {
            link rel="alternate" type="application/rss+xml" title=(title(account)) href={ (text(account, "url")) ".rss" };
        }
    }
}

/// `GET /@:name.rss`: the account's public posts, without boosts and replies to others.
async fn feed(visitor: &Visitor, name: &str) -> ApiResult {
    let caller = Caller::anonymous(visitor)?;
    let (profile, account) = profile(&caller, name.to_owned()).await?;
    if profile.remote.is_some() || !has_feed(&profile) {
        return Err(ApiError::not_found());
    }
    let selection = PostSelection::within(Visibility::Public).without([Omitted::Replies]);
    let newest = TimeRange { limit: FEED_ITEMS_MAX, ..TimeRange::ALL };
    let posts = caller.client.select(Timeline::By(profile.name.clone()), &selection, newest).await?;
    let items = Shown::all(&caller, posts).await?;
    let xml = html! {
        (PreEscaped("<?xml version=\"1.0\" encoding=\"UTF-8\"?>"))
        rss version="2.0" xmlns:media="http://search.yahoo.com/mrss/" {
            channel {
                title { (title(&account)) }
                link { (text(&account, "url")) }
                description { "Public posts by @" (handle(&profile.name)) }
                @for shown in &items { (item(shown)) }
            }
        }
    };
    // XML forbids these characters.
    let xml = xml.into_string().replace(['\u{fffe}', '\u{ffff}'], "");
    let headers = [(header::CONTENT_TYPE, "application/rss+xml; charset=utf-8"), (header::CACHE_CONTROL, "no-cache")];
    let robots = is_unindexed(&profile).then_some([("x-robots-tag", "noindex")]);
    Ok((headers, robots, xml).into_response())
}

fn item(shown: &Shown) -> Markup {
    let created = text(&shown.status, "created_at").parse::<jiff::Timestamp>().unwrap_or_default();
    let body = html! {
        @if let Some(warning) = shown.warning() { p { strong { (warning) } } hr; }
        (PreEscaped(text(&shown.status, "content")))
        @if let Some(options) = shown.status["poll"]["options"].as_array() {
            ul { @for option in options { li { (text(option, "title")) } } }
        }
        @for one in list(&shown.status, "media_attachments") {
            p { a href=(text(one, "url")) {
                @if let Some(preview) = one["preview_url"].as_str().filter(|_| !shown.is_sensitive()) {
                    img src=(preview) alt=(text(one, "description"));
                } @else {
                    "Attachment (" (text(one, "type")) ")"
                }
            } }
        }
    };
    html! {
        item {
            guid isPermaLink="true" { (text(&shown.status, "uri")) }
            link { (text(&shown.status, "url")) }
            pubDate { (DateTimePrinter::new().timestamp_to_rfc9110_string(&created).unwrap_or_default()) }
            description { (body.into_string()) }
            (files(shown))
            @for tag in list(&shown.status, "tags") { category { (text(tag, "name")) } }
        }
    }
}

/// The attachments of a post in Media RSS. The first is also the item's one `enclosure`, unless it needs a rating.
fn files(shown: &Shown) -> Markup {
    let all = list(&shown.status, "media_attachments").iter().zip(shown.post.attachments());
    let all = all.filter_map(|(entity, one)| Some((entity, one.kind(), one.files.original.as_ref()?)));
    html! {
        @for (index, (entity, kind, file)) in all.enumerate() {
            @if index == 0 && !shown.is_sensitive() {
                enclosure url=(text(entity, "url")) length=(file.bytes) type=(file.content_type) {}
            }
            media:content url=(text(entity, "url")) type=(file.content_type) fileSize=(file.bytes) medium=(kind) {
                media:rating scheme="urn:simple" { @if shown.is_sensitive() { "adult" } @else { "nonadult" } }
                @if let Some(alt) = entity["description"].as_str() { media:description type="plain" { (alt) } }
                @if let Some(url) = entity["preview_url"].as_str().filter(|_| !shown.is_sensitive()) {
                    media:thumbnail url=(url) {}
                }
            }
        }
    }
}

#[derive(Deserialize)]
struct OembedParams {
    url: String,
    maxwidth: Option<u32>,
    maxheight: Option<u32>,
}

/// `GET /api/oembed`: a post as a quotation. The web UI may not be framed, so there is no `iframe`.
async fn oembed(visitor: Visitor, Params(params): Params<OembedParams>) -> ApiResult {
    let caller = Caller::anonymous(&visitor)?;
    let url = params.url.parse::<Uri>().map_err(|_| ApiError::not_found())?;
    let is_ours = url.authority().is_some_and(|host| caller.gateway.base_of_host(host.as_str()).is_some());
    let id = parts(url.path()).and_then(|(_, id)| id).filter(|_| is_ours).ok_or_else(ApiError::not_found)?;
    let shown = Shown::find(&caller, id).await?;
    if shown.is_remote() {
        return Err(ApiError::not_found());
    }
    let author = &shown.status["account"];
    let width = params.maxwidth.unwrap_or(400);
    let html = html! {
        blockquote style={ "max-width: " (width) "px" } {
            @if let Some(warning) = shown.warning() { p { (warning) } } @else { (PreEscaped(text(&shown.status, "content"))) }
            a href=(text(&shown.status, "url")) { (title(author)) }
        }
    };
    let site = site_name(&caller).await;
    json(&json!({
        "type": "rich",
        "version": "1.0",
        "title": shown.summary(),
        "author_name": title(author),
        "author_url": author["url"],
        "provider_name": site,
        "provider_url": format!("{}/", caller.base),
        "cache_age": 86_400,
        "html": html.into_string(),
        "width": width,
        "height": params.maxheight,
    }))
}
