//! The documents that other servers read: actors, posts, collections and WebFinger.
//!
//! A signed request reads as its signer, so a private post reaches only its audience (P12). A site that anonymous clients
//! may not read requires a signature, except for what is needed to check one. So does one with `federation.signed_fetches`.

use std::sync::Arc;

use axum::extract::{Path, Request, State};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde_json::{Value as Json, json};

use super::fetch::Fetcher;
use super::reply_limits;
use super::site::Site;
use super::{consent, documents, fetchers, followers, signer};
use crate::error::{ApiError, ApiResult};
use crate::former::post_uri;
use crate::ids;
use crate::server::quotas::rate_limits::{Principal, address};
use crate::server::routing::get;
use crate::server::state::{Gateway, Routes};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_base::topology::Readers;
use gaggle_client::token_key;
use gaggle_client::v2::federation_model::{AccountState, Object};
use gaggle_client::v2::{Client, Collection, PageOf, PostId, PostView, Query, RecordKey, Timeline, Value, Visibility};
use gaggle_client::v2::{PostOrigin, PostSelection, TimeRange};
use gaggle_federation::discovery::{Handle, local_name};
use gaggle_federation::{MEDIA_TYPE, is_activity_type, outgoing};

/// The posts on a page of an outbox, and on one of replies.
const PAGE_POSTS: u32 = 20;
/// The bytes of the posts in a page of an outbox. A document repeats each text, and other servers fetch only so much.
const PAGE_BYTES: usize = gaggle_federation::limits::DOCUMENT_BYTES_MAX / 3;
const PAGE_REPLIES: usize = 100;

pub(super) fn routes() -> Routes {
    let of_server = async |State(gateway): State<Arc<Gateway>>, render: fn(&Site) -> Json| {
        gateway.federation.as_ref().ok_or_else(ApiError::not_found)?;
        Site::required(&gateway).await.map(|site| respond(render(&site)))
    };
    let outbox = |site: &Site| outgoing::inline_collection(&format!("{}/outbox", site.server_actor()), Vec::new());
    Routes::new()
        .route("/actor", get(move |gateway| of_server(gateway, documents::server_actor)))
        .route("/actor/outbox", get(move |gateway| of_server(gateway, outbox)))
        .route("/ap/{user}/main-key", get(key))
        .route("/ap/{user}/{name}", get(collection))
        .route("/ap/{user}/replies/{post}", get(replies))
        .route("/ap/{user}/quotes/{post}", get(stamp))
        .route("/ap/{user}/approvals/{post}", get(reply_stamp))
}

fn respond(document: Json) -> Response {
    let headers = [(header::CONTENT_TYPE, MEDIA_TYPE), (header::CACHE_CONTROL, "no-store"), (header::VARY, "Accept")];
    (headers, outgoing::with_context(document).to_string()).into_response()
}

/// A middleware for the web UI: responds to a request for the document of an account or a post.
pub(crate) async fn negotiate(State(gateway): State<Arc<Gateway>>, request: Request, next: Next) -> Response {
    let accept = request.headers().get(header::ACCEPT).and_then(|accept| accept.to_str().ok()).unwrap_or_default();
    let is_wanted =
        request.method() == Method::GET && request.uri().path().starts_with("/@") && is_activity_type(accept);
    if !is_wanted || gateway.federation.is_none() {
        return next.run(request).await;
    }
    Box::pin(object(&gateway, &request.into_parts().0)).await.into_response()
}

/// The sender of a request.
struct Reader {
    site: Site,
    user: UserId,
    client: Client,
}

impl Reader {
    async fn of(gateway: &Arc<Gateway>, parts: &Parts) -> ApiResult<Self> {
        let site = Site::required(gateway).await?;
        let addr = address(&parts.extensions, &parts.headers, &gateway.topology.web);
        gateway.rate_limits.request(Principal::Address(addr))?;
        let config = &site.federation.config;
        let is_public =
            gateway.topology.readers == Readers::Everybody && !config.is_allow_list && !config.requires_signatures;
        let signer = async {
            let signature = signer::parse(&site, parts, &[])?;
            match signer::among_stored(&site, &signature, None).await? {
                Some(account) => Ok(account),
                // A server that is unknown here is in no audience, and may be waiting for this response to check our own request.
                None if is_public => Err(ApiError::not_found()),
                None => signer::fetch(&mut Fetcher::new(&site), parts, &signature).await,
            }
        };
        match signer.await {
            Ok(account) if !account.state.is_suspended => Ok(Self { user: account.user, client: account.client, site }),
            Ok(_) => Err(ApiError::new(StatusCode::FORBIDDEN, "This site has suspended your account")),
            Err(error) if is_public && (error.is_not_found() || error.is_unauthorized()) => Ok(Self {
                user: UserId::NOBODY,
                client: site.client.on_behalf_of(token_key(&format!("nobody at {addr}"))),
                site,
            }),
            Err(error) => Err(error),
        }
    }

    /// Verifies a signer that is unknown here, if it would otherwise miss what an author hides from anonymous clients.
    async fn identify_for(&mut self, author: UserId, parts: &Parts) -> ApiResult<()> {
        let site = &self.site;
        let Some(signature) = signer::parse(site, parts, &[]).ok().filter(|_| self.user == UserId::NOBODY) else {
            return Ok(());
        };
        if site.client.account_record(author, Collection::WebVisibility, RecordKey::Own).await? == Value::Off {
            return Ok(());
        }
        // A signer that cannot be verified gets what an anonymous client gets.
        let account = signer::fetch(&mut Fetcher::new(site), parts, &signature).await;
        if let Some(account) = account.ok().filter(|account| !account.state.is_suspended) {
            self.user = account.user;
            self.client = account.client;
        }
        Ok(())
    }

    /// A local account that other servers may know. A suspended one has a blank actor, with the key that signs that news.
    async fn account(&self, user: UserId) -> ApiResult<AccountState> {
        let Some(state) = self.site.client.account_state(user).await?.filter(|state| state.profile.remote.is_none())
        else {
            return Err(self.site.no_document().await);
        };
        if state.is_deleted {
            return Err(ApiError::new(StatusCode::GONE, "This account was deleted"));
        }
        self.site.check_settled(&state).await.map(|()| state)
    }

    /// The newest posts of a timeline before a timestamp, the newest first.
    async fn page(&self, of: Timeline, before: Option<Hlc>, limit: u32) -> ApiResult<Vec<PostView>> {
        let mut posts = self.client.page(of, PageOf::Newest { before }, limit).await?;
        posts.sort_by_key(|post| std::cmp::Reverse(post.timestamp));
        Ok(posts)
    }

    /// What a URL of the web UI names.
    async fn named(&mut self, path: &str, parts: &Parts) -> ApiResult<Object> {
        let base = self.site.base();
        if let Some(object) = Object::of_local_uri(base, &format!("{base}{}", path.trim_end_matches("/activity"))) {
            if let Object::Post(post) = &object {
                self.identify_for(post.author, parts).await?;
            }
            return Ok(object);
        }
        let path = path.trim_start_matches("/@");
        let Some((name, id)) = path.split_once('/') else {
            return Ok(Object::Account(self.client.profile(Some(path.to_owned())).await?.user));
        };
        if let Some(author) = self.site.client.profiles(Query::Profiles(vec![name.to_owned()])).await?.pop() {
            self.identify_for(author.user, parts).await?;
        }
        let post = self.page(ids::post(id).ok_or_else(ApiError::not_found)?.timeline(), None, 1).await?.pop();
        post.map(|post| Object::Post(post.post_id())).ok_or_else(ApiError::not_found)
    }
}

async fn object(gateway: &Arc<Gateway>, parts: &Parts) -> ApiResult {
    let mut reader = Reader::of(gateway, parts).await?;
    let path = parts.uri.path().replace("%7E", "~").replace("%7e", "~");
    let named = reader.named(&path, parts).await;
    let site = &reader.site;
    let post = match named {
        Ok(Object::Account(user)) => return Ok(respond(documents::actor(site, &reader.account(user).await?).await?)),
        Ok(Object::Post(post)) => site.client.federated_post(reader.user, post).await?,
        Err(error) if error.is_not_found() => None,
        Err(error) => return Err(error),
    };
    let Some(post) = post.filter(|post| post.details.remote().is_none()) else { return Err(site.no_document().await) };
    let note = note_in_thread(site, &post).await?;
    fetchers::note(site, parts, vec![post]);
    Ok(respond(if path.ends_with("/activity") { documents::create(&note) } else { outgoing::note(&note) }))
}

/// The document of a post. Like its `Create`, it names a followers-only parent by the same author, because a server that
/// holds that parent may fetch the reply as an actor that cannot read it.
async fn note_in_thread(site: &Site, post: &PostView) -> ApiResult<outgoing::LocalNote> {
    let mut note = documents::note(site, post).await?;
    let author = post.details.user;
    if note.in_reply_to.is_none() {
        let parent = site.client.federated_post(author, post.post_id()).await?.and_then(|own| own.details.reply_to);
        if let Some(parent) = parent.filter(|parent| parent.author == author) {
            let uri = post_uri(site.base(), &parent);
            let view = site.client.federated_post(author, parent).await?;
            note.in_reply_to = view.is_some_and(|view| view.visibility() == Visibility::Private).then_some(uri);
        }
    }
    Ok(note)
}

/// The key of a former account, whose id may be a path of its own. Another server needs it to check a signature, so no
/// site requires one for it.
async fn key(State(gateway): State<Arc<Gateway>>, Path(user): Path<String>, parts: Parts) -> ApiResult {
    let site = Site::required(&gateway).await?;
    gateway.rate_limits.request(Principal::Address(address(
        &parts.extensions,
        &parts.headers,
        &gateway.topology.web,
    )))?;
    let account = user.parse().ok().and_then(crate::former::account).filter(|account| !account.key_id.contains('#'));
    Ok(respond(documents::key_alone(&site, &*account.ok_or_else(ApiError::not_found)?).await?))
}

/// Whether a post may be listed for everybody.
fn listed() -> PostSelection {
    PostSelection { origin: Some(PostOrigin::Shared), ..PostSelection::within(Visibility::Unlisted) }
}

async fn collection(
    State(gateway): State<Arc<Gateway>>,
    Path((user, name)): Path<(String, String)>,
    parts: Parts,
) -> ApiResult {
    let mut reader = Reader::of(&gateway, &parts).await?;
    let user = user.parse().map_err(|_| ApiError::not_found())?;
    if name == "outbox" || name == "featured" {
        reader.identify_for(user, &parts).await?;
    }
    let site = &reader.site;
    let AccountState { profile, is_suspended, .. } = reader.account(user).await?;
    if is_suspended {
        return Err(ApiError::new(StatusCode::FORBIDDEN, "This account is suspended"));
    }
    let id = site.collection(user, &name);
    let by = format!("~{user}");
    let before = parts.uri.query().and_then(|query| query.strip_prefix("before=")).map(|id| id.parse().ok().map(Hlc));
    // These collections have only a count. Another Gaggle may show the follows that it knows, unless the user hides them.
    let follows = |count: u32| {
        let mut collection = outgoing::ordered_collection(&id, count.into(), None);
        collection["discoverable"] = profile.hides_follows.is_none().into();
        respond(collection)
    };
    let (timeline, before) = match (name.as_str(), before) {
        ("followers", _) => return Ok(follows(profile.followers)),
        (followers::PARTIAL, _) => {
            let signer = fetchers::identify(site, &parts, &signer::parse(site, &parts, &[])?).await?;
            return followers::partial(site, user, &signer).await.map(respond);
        }
        ("following", _) => return Ok(follows(profile.following)),
        ("outbox", None) => {
            // The author may hide posts from an anonymous reader.
            let is_anonymous = reader.user == UserId::NOBODY;
            let count = if is_anonymous { reader.client.profile(Some(by)).await?.posts } else { profile.posts };
            return Ok(respond(outgoing::ordered_collection(&id, count.into(), Some(&format!("{id}?before=now")))));
        }
        ("outbox", Some(before)) => (Timeline::By(by), before),
        ("featured", _) => (Timeline::PinnedBy(by), None),
        (_, _) => return Err(ApiError::not_found()),
    };
    let range = TimeRange { before, limit: PAGE_POSTS, ..TimeRange::ALL };
    let mut posts = reader.client.select(timeline.clone(), &listed(), range).await?;
    while name == "outbox" && posts.len() > 1 && posts.iter().map(PostView::content_bytes).sum::<usize>() > PAGE_BYTES {
        posts.pop();
    }
    // One read as the author shows which of them have no parent at all, and so need no query of their own.
    let own = site.client.as_account(user).select(timeline, &listed(), range).await.unwrap_or_default();
    let is_first = |post: &PostView| own.iter().any(|own| own.id == post.id && own.details.reply_to.is_none());
    let mut notes = Vec::new();
    for post in &posts {
        notes.push(if is_first(post) {
            documents::note(site, post).await?
        } else {
            note_in_thread(site, post).await?
        });
    }
    fetchers::note(site, &parts, posts.clone());
    if name == "featured" {
        return Ok(respond(outgoing::inline_collection(&id, notes.iter().map(outgoing::note).collect())));
    }
    let this = format!("{id}?{}", parts.uri.query().unwrap_or_default());
    let next = posts.last().map(|last| format!("{id}?before={}", last.timestamp.hlc.0));
    Ok(respond(outgoing::page(&this, &id, notes.iter().map(documents::create).collect(), next.as_deref())))
}

async fn replies(
    State(gateway): State<Arc<Gateway>>,
    Path((_, slug)): Path<(String, String)>,
    parts: Parts,
) -> ApiResult {
    let mut reader = Reader::of(&gateway, &parts).await?;
    let post = PostId::from_slug(&slug).ok_or_else(ApiError::not_found)?;
    reader.identify_for(post.author, &parts).await?;
    if reader.site.client.federated_post(reader.user, post.clone()).await?.is_none() {
        return Err(reader.site.no_document().await);
    }
    let thread = reader.page(Timeline::Thread(post.clone()), None, limits::ANSWER_POSTS_MAX).await?.into_iter();
    let replies =
        thread.filter(|reply| reply.details.reply_to.as_ref() == Some(&post) && !reply.visibility().is_restricted());
    let mut replies = Vec::from_iter(replies.rev());
    replies.sort_by_key(|reply| reply.details.user != post.author);
    let uris: Vec<Json> = replies.into_iter().filter_map(|reply| Some(reply.details.federated?.uri.into())).collect();
    let id = reader.site.collection(post.author, &format!("replies/{slug}"));
    let Some(number) = parts.uri.query().and_then(|query| query.strip_prefix("page=")?.parse::<usize>().ok()) else {
        return Ok(respond(outgoing::inline_collection(&id, uris)));
    };
    // Page 0 is the empty one that a post embeds.
    let items = number.checked_sub(1).and_then(|index| uris.chunks(PAGE_REPLIES).nth(index)).unwrap_or_default();
    Ok(respond(outgoing::replies_page(&id, number, items, uris.len().div_ceil(PAGE_REPLIES))))
}

/// Servers verify a stamp with their own actor, which is in no audience. Its URL cannot be guessed without the quote's.
async fn stamp(
    State(gateway): State<Arc<Gateway>>,
    Path((user, slug)): Path<(String, String)>,
    parts: Parts,
) -> ApiResult {
    let Reader { site, .. } = Reader::of(&gateway, &parts).await?;
    let quote = PostId::from_slug(&slug).ok_or_else(ApiError::not_found)?;
    let found = consent::approved_quote(&site, &quote)
        .await?
        .filter(|(_, post)| post.author.to_string() == user && post.author != quote.author);
    let Some(([quoting, quoted], PostId { author, .. })) = found else { return Err(site.no_document().await) };
    Ok(respond(outgoing::authorization(
        "QuoteAuthorization",
        &site.stamp_uri(author, &quote).await?,
        &site.account_uri(author),
        &quoting,
        &quoted,
    )))
}

/// The same for a reply.
async fn reply_stamp(
    State(gateway): State<Arc<Gateway>>,
    Path((user, slug)): Path<(String, String)>,
    parts: Parts,
) -> ApiResult {
    let Reader { site, .. } = Reader::of(&gateway, &parts).await?;
    let reply = PostId::from_slug(&slug).ok_or_else(ApiError::not_found)?;
    let found = reply_limits::approved(&site, &reply).await?;
    let found = found.filter(|(_, parent)| parent.author.to_string() == user && parent.author != reply.author);
    let Some(([post, target], PostId { author, .. })) = found else { return Err(site.no_document().await) };
    let id = reply_limits::stamp_uri(&site, author, &reply);
    Ok(respond(outgoing::authorization("ReplyAuthorization", &id, &site.account_uri(author), &post, &target)))
}

/// The WebFinger response for a handle or an actor's URI. It needs no signature on any site.
pub async fn webfinger(site: &Site, resource: &str) -> ApiResult<Json> {
    let domain = &site.identity.domain;
    let is_ours = |handle: &Handle| site.gateway.is_own_domain(&handle.domain);
    let server = &site.identity.actor;
    let name = match Object::of_local_uri(site.base(), resource).and_then(Object::into_account) {
        _ if resource == server.uri => server.name.clone(),
        Some(user) => format!("~{user}"),
        None => Handle::parse(resource).filter(is_ours).ok_or_else(ApiError::not_found)?.username,
    };
    let is_server = name.eq_ignore_ascii_case(&server.name);
    let (name, uri, page) = if is_server {
        (server.name.clone(), site.server_actor(), site.base().to_owned())
    } else {
        let found = site.client.profiles(Query::Profiles(vec![local_name(&name)])).await?.pop();
        let Some(profile) = found else { return Err(site.no_document().await) };
        Reader { site: site.clone(), user: UserId::NOBODY, client: site.client.clone() }.account(profile.user).await?;
        let page = format!("{}/@{}", site.base(), profile.name.to_ascii_lowercase());
        (documents::username(&profile), site.account_uri(profile.user), page)
    };
    let template = format!("{}/authorize_interaction?uri={{uri}}", site.base());
    Ok(json!({
        "subject": format!("acct:{name}@{domain}"),
        "aliases": [page, uri],
        "links": [
            {"rel": "http://webfinger.net/rel/profile-page", "type": "text/html", "href": page},
            {"rel": "self", "type": MEDIA_TYPE, "href": uri},
            {"rel": "http://ostatus.org/schema/1.0/subscribe", "template": template},
        ],
    }))
}
