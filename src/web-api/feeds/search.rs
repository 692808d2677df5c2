//! Search for accounts, posts and hashtags, and the directory of accounts.

use serde::Deserialize;
use serde_json::{Value, json};

use crate::common::paging::{PageParams, PageSize};
use crate::common::posts;
use crate::common::users::{self, account_name, accounts_response, local_name, refreshed};
use gaggle_base::convert::folded_handle;
use gaggle_base::convert::to_usize;
use gaggle_base::id::Hashtag;
use gaggle_base::limits;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::{DirectoryOrder, FollowState, PostSelection, PostView, Profile, Timeline, reads};
use gaggle_web::entities::account::account;
use gaggle_web::entities::status::{names, statuses};
use gaggle_web::entities::tag::tag;
use gaggle_web::error::ApiResult;
use gaggle_web::federation;
use gaggle_web::federation::site::{Site, unless_permanent};
use gaggle_web::params::{Number, Params};
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Public, Scope};
use gaggle_web::server::caller::Caller;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v2/search", Scope("read:search"), search)
        .get("/api/v1/accounts/search", Scope("read:accounts"), search_accounts)
        .get("/api/v1/directory", Public("read:accounts"), directory)
}

#[derive(Deserialize)]
struct SearchParams {
    q: String,
    /// `accounts`, `statuses` or `hashtags`. The default is all three.
    r#type: Option<String>,
    resolve: Option<bool>,
    /// Only accounts that the user follows.
    following: Option<bool>,
    /// Only posts by this account.
    account_id: Option<String>,
}

#[derive(Deserialize)]
struct Offset {
    #[serde(default)]
    offset: Number,
}

/// The results to return: `limit` of them, after the first `skip`.
#[derive(Clone, Copy)]
struct Window {
    skip: usize,
    limit: usize,
}

impl Window {
    fn new(Offset { offset }: Offset, page: &PageParams, size: PageSize) -> Self {
        let skip = u32::try_from(offset.0.unwrap_or(0)).unwrap_or(u32::MAX);
        Self { skip: to_usize(skip), limit: to_usize(page.limit(size)) }
    }
}

async fn search(
    caller: Caller,
    Params((query, offset, page)): Params<(SearchParams, Offset, PageParams)>,
) -> ApiResult {
    let text = query.q.trim();
    let window = Window::new(offset, &page, PageSize::POSTS);
    let is_wanted = |kind| query.r#type.as_ref().is_none_or(|wanted| wanted == kind);
    // Apps resolve links that look like those of profiles and posts, and would open any post that merely contains one.
    let is_opening_link =
        query.resolve == Some(true) && text.contains("://") && ["/@", "/users/"].iter().any(|path| text.contains(path));
    let mut users = Vec::new();
    let mut found = Vec::new();
    let mut hashtags = Vec::new();
    let resolved = if query.resolve == Some(true) { resolve(&caller, text).await } else { Ok(None) };
    // A post may link to a page whose server is down.
    let resolved = match resolved {
        Err(_)
            if !is_opening_link
                && text.contains("://")
                && !find_posts(&caller, &query, &page, window).await?.is_empty() =>
        {
            None
        }
        resolved => resolved?,
    };
    if let Some((name, id)) = local_url(&caller, text).or(resolved) {
        let lookup = match id {
            Some(id) => posts::find(&caller.client, &id).await.map(|post| found.push(post)),
            None => refreshed(&caller, name).await.map(|user| users.push(user)),
        };
        // An outage must not look like an empty result.
        lookup
            .or_else(|error| if error.is_client_error() && !error.is_rate_limited() { Ok(()) } else { Err(error) })?;
        // The one result is on the first page.
        found.retain(|_| is_wanted("statuses") && window.skip == 0);
        users.retain(|_| is_wanted("accounts") && window.skip == 0);
        users = keep_followed(&caller, query.following, users).await?;
    } else if !is_opening_link {
        if is_wanted("accounts") && !text.starts_with(gaggle_base::id::spelling::SIGNS) {
            users = find_users(&caller, &query, window).await?;
        }
        if is_wanted("statuses") && (!text.starts_with('@') || text.contains(char::is_whitespace)) {
            found = find_posts(&caller, &query, &page, window).await?;
        }
        if is_wanted("hashtags") && !text.starts_with('@') {
            hashtags = find_tags(&caller, text, window).await?;
        }
    }
    let known = caller.accounts(names(&found)).await?;
    let site = caller.gateway.site().await;
    let accounts: Vec<Value> = users.iter().map(|profile| account(profile, &caller.base, &site)).collect();
    json(&json!({"accounts": accounts, "statuses": statuses(&found, &known, &caller.base), "hashtags": hashtags}))
}

async fn search_accounts(
    caller: Caller,
    Params((query, offset, page)): Params<(SearchParams, Offset, PageParams)>,
) -> ApiResult {
    let window = Window::new(offset, &page, PageSize::ACCOUNTS);
    if query.resolve == Some(true)
        && let Some((name, None)) = resolve(&caller, query.q.trim()).await?
    {
        return accounts_response(&caller, &find_users(&caller, &SearchParams { q: name, ..query }, window).await?)
            .await;
    }
    accounts_response(&caller, &find_users(&caller, &query, window).await?).await
}

#[derive(Deserialize)]
struct DirectoryParams {
    #[serde(default, deserialize_with = "gaggle_web::params::if_known")]
    order: Option<DirectoryOrder>,
}

/// All discoverable accounts.
async fn directory(caller: Caller, Params(params): Params<(DirectoryParams, Offset, PageParams)>) -> ApiResult {
    let (DirectoryParams { order }, offset, page) = params;
    let window = Window::new(offset, &page, PageSize::ACCOUNTS);
    let offset = u32::try_from(window.skip).unwrap_or(u32::MAX);
    let limit = page.limit(PageSize::ACCOUNTS);
    let read = reads::accounts::directory(order.unwrap_or_default(), offset, limit);
    let found = caller.client.read(read).await?;
    accounts_response(&caller, &found).await
}

/// The users that a search with this `following` parameter returns.
async fn keep_followed(caller: &Caller, following: Option<bool>, mut users: Vec<Profile>) -> ApiResult<Vec<Profile>> {
    if following == Some(true) {
        caller.me()?;
        let mut followed = Vec::new();
        for users in users.chunks(limits::ANSWER_PEOPLE_MAX) {
            followed.extend(caller.client.relationships(users.iter().map(|user| user.name.clone()).collect()).await?);
        }
        users.retain(|user| followed.iter().any(|one| one.user == user.user && one.outgoing == FollowState::Following));
    }
    Ok(users)
}

/// The name, and the status id if there is one, in a URL of this server.
fn local_url(caller: &Caller, text: &str) -> Option<(String, Option<String>)> {
    let path = text.strip_prefix(&*caller.base)?.strip_prefix("/@")?;
    let (name, id) = path.split_once('/').map_or((path, None), |(name, id)| (name, Some(id.to_owned())));
    Some((name.to_owned(), id))
}

/// [`local_url`] for a handle or a URL of another server, which is fetched if necessary. Only users may cause that.
async fn resolve(caller: &Caller, text: &str) -> ApiResult<Option<(String, Option<String>)>> {
    let is_remote = local_url(caller, text).is_none() && (text.contains("://") || local_name(caller, text).is_none());
    let Some(site) = Site::when_ready(&caller.gateway).await.filter(|_| is_remote && caller.me().is_ok()) else {
        return Ok(None);
    };
    Ok(unless_permanent(Box::pin(federation::resolve::any(&site, text)).await)?.map(|found| match found {
        Object::Account(user) => (format!("~{user}"), None),
        Object::Post(post) => (format!("~{}", post.author), Some(post.slug())),
    }))
}

/// The wanted users who match a text, ordered by name. Only names are indexed, so `bob@fa` searches for `bob`, and reads that
/// list only up to the last Bob.
async fn scan_users(
    caller: &Caller,
    text: &str,
    following: Option<bool>,
    Window { mut skip, limit }: Window,
    is_wanted: impl Fn(&Profile) -> bool,
) -> ApiResult<Vec<Profile>> {
    let mut found = Vec::new();
    let (words, start) = words_and_start(text);
    let mut after = String::new();
    loop {
        let (users, next) = caller.client.search_accounts(words.to_owned(), after).await?;
        let mut users = keep_followed(caller, following, users).await?;
        users.retain(&is_wanted);
        let skipped = skip.min(users.len());
        skip -= skipped;
        found.extend(users.into_iter().skip(skipped));
        let Some(next) = next.filter(|next| found.len() < limit && (start.is_empty() || *next < words.to_lowercase()))
        else {
            break;
        };
        after = next;
        // Each further query counts as a request.
        caller.gateway.rate_limits.request(caller.principal)?;
    }
    found.truncate(limit);
    Ok(found)
}

/// The words of a search and, if it has an `@`, the lowercase start of the handles that it means.
fn words_and_start(text: &str) -> (&str, String) {
    text.split_once('@').map_or((text, String::new()), |(words, _)| (words, text.to_lowercase()))
}

/// The users who match a query: an exact match, then those whom the caller follows, then the others.
async fn find_users(caller: &Caller, query: &SearchParams, window: Window) -> ApiResult<Vec<Profile>> {
    let typed = query.q.trim();
    // The start of a domain must stay as it is typed: as a whole one, `42` would be an IP address.
    let name = local_name(caller, typed).unwrap_or_else(|| folded_handle(typed.trim_start_matches('@')));
    let (words, start) = words_and_start(&name);
    let has_start = |profile: &Profile| profile.name.to_lowercase().starts_with(&start);
    if words.is_empty() && !start.is_empty() {
        return Ok(Vec::new());
    }
    let exact = Vec::from_iter(caller.client.profile(account_name(caller, typed).or(Some(name.clone()))).await);
    let mut first = keep_followed(caller, query.following, exact).await?;
    if caller.me().is_ok() {
        let exact = first.first().map(|profile| profile.user);
        let followed = caller.client.read(reads::accounts::search_followed(words.to_owned())).await?;
        first.extend(followed.into_iter().filter(|profile| Some(profile.user) != exact && has_start(profile)));
    }
    let is_other = |profile: &Profile| has_start(profile) && first.iter().all(|known| known.user != profile.user);
    let skip = window.skip.saturating_sub(first.len());
    let others = scan_users(caller, &name, query.following, Window { skip, ..window }, is_other).await?;
    Ok(first.into_iter().skip(window.skip).chain(others).take(window.limit).collect())
}

/// The posts that match a query.
async fn find_posts(
    caller: &Caller,
    query: &SearchParams,
    page: &PageParams,
    window: Window,
) -> ApiResult<Vec<PostView>> {
    // Skipped posts are read too, so the offset is limited.
    if window.skip >= to_usize(limits::ANSWER_POSTS_MAX) {
        return Ok(Vec::new());
    }
    let page = page.page(PageSize::POSTS);
    let author = match &query.account_id {
        Some(id) => match users::find(caller, id).await {
            Err(error) if error.is_not_found() => return Ok(Vec::new()),
            found => Some(found?.user),
        },
        None => None,
    };
    let text = &with_local_authors(caller, query.q.trim());
    let mut lists = vec![Timeline::searched(text)];
    let hashtag = matches!(lists[..], [Timeline::Hashtag(_)]).then(|| Hashtag::fold(text));
    // A hashtag's timeline has only public posts. The text search adds the others that the user wrote, received or marked.
    lists.extend((hashtag.is_some() && caller.me().is_ok()).then(|| Timeline::Search(text.to_owned())));
    let selection = PostSelection { author, all_tags: Vec::from_iter(hashtag), ..PostSelection::ALL };
    let count = window.skip + window.limit;
    if !page.is_upwards() {
        let page = page.downwards(None, u32::try_from(count).unwrap_or(u32::MAX));
        let found = posts::page(caller, &page, &lists, &selection).await?;
        return Ok(found.into_iter().skip(window.skip).take(window.limit).collect());
    }
    // A search returns the newest posts first, so read down to `min_id` and keep the oldest.
    let mut found: Vec<PostView> = Vec::new();
    loop {
        let rest = page.downwards(found.last().map(|post| post.timestamp.hlc), limits::ANSWER_POSTS_MAX);
        let older = posts::page(caller, &rest, &lists, &selection).await?;
        if older.is_empty() {
            found.truncate(found.len().saturating_sub(window.skip));
            return Ok(found);
        }
        found.extend(older);
        found.drain(..found.len().saturating_sub(count));
        caller.gateway.rate_limits.request(caller.principal)?;
    }
}

/// A search in which `from:ann@this.site` has become `from:@ann`.
fn with_local_authors(caller: &Caller, text: &str) -> String {
    let shortened = |word: &str| {
        let (operator, acct) = word.split_once(':')?;
        let is_author = operator.trim_start_matches('-').eq_ignore_ascii_case("from") && acct.contains('@');
        local_name(caller, acct).filter(|_| is_author).map(|name| format!("{operator}:@{name}"))
    };
    Vec::from_iter(text.split(' ').map(|word| shortened(word).unwrap_or_else(|| word.to_owned()))).join(" ")
}

async fn find_tags(caller: &Caller, text: &str, window: Window) -> ApiResult<Vec<Value>> {
    let names = caller.client.read(reads::tags::starting_with(text.to_owned())).await?;
    let followed = if caller.me().is_ok() { caller.client.followed_tags().await? } else { Vec::new() };
    let names = names.iter().skip(window.skip).take(window.limit);
    Ok(names.map(|name| tag(name, &caller.base, &followed)).collect())
}
