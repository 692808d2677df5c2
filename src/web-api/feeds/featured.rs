//! The hashtags and accounts that a profile features.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::common::paging::{PageParams, PageSize, with_links};
use crate::common::users::{self, accounts_response, related};
use gaggle_base::id::Hashtag;
use gaggle_base::{capability, limits};
use gaggle_client::PageOf;
use gaggle_client::v2::personal::TagUse;
use gaggle_client::v2::{Collection, PostView, RecordKey, Related, Timeline, Value, reads};
use gaggle_web::entities::account::handle;
use gaggle_web::entities::dates::day;
use gaggle_web::entities::tag;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Public, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/featured_tags", Scope("read:accounts"), own_tags)
        .post("/api/v1/featured_tags", Scope("write:accounts"), add_tag)
        .get("/api/v1/featured_tags/suggestions", Scope("read:accounts"), suggestions)
        .delete("/api/v1/featured_tags/{id}", Scope("write:accounts"), remove_tag)
        .get("/api/v1/accounts/{id}/featured_tags", Public("read:accounts"), tags_of)
        .get("/api/v1/accounts/{id}/endorsements", Public("read:accounts"), accounts_of)
        .get("/api/v1/endorsements", Scope("read:accounts"), own_accounts)
}

/// The hashtags that an account features.
pub(crate) async fn tag_names(caller: &Caller, name: &str) -> ApiResult<Vec<String>> {
    Ok(caller.client.read(reads::tags::featured(name.to_owned())).await?)
}

/// Features a hashtag, or stops featuring it, in whichever spelling it is stored.
pub(crate) async fn set_tag(caller: &Caller, name: &str, value: Value) -> ApiResult<String> {
    let name = name.trim().trim_start_matches('#');
    let stored = tag_names(caller, &caller.me()?.name).await?.into_iter().find(|known| tag::is_same(known, name));
    let name = stored.unwrap_or_else(|| Hashtag::fold(name));
    let key = RecordKey::Tag(name.parse().map_err(ApiError::invalid)?);
    caller.client.put(Collection::FeaturedTag, key, value).await?;
    Ok(name)
}

/// The public and unlisted ones among an account's newest posts, the oldest first.
async fn recent_posts(caller: &Caller, name: &str) -> ApiResult<Vec<PostView>> {
    let newest = PageOf::Newest { before: None };
    let mut posts = caller.client.page(Timeline::By(name.to_owned()), newest, limits::ANSWER_POSTS_MAX).await?;
    posts.retain(|post| !post.visibility().is_restricted());
    Ok(posts)
}

/// The `FeaturedTag` entity. Its id is its name.
fn entity(caller: &Caller, owner: &str, TagUse { name, posts, last }: &TagUse) -> Json {
    json!({
        "id": name,
        "name": name,
        "url": format!("{}/@{}/tagged/{name}", caller.base, handle(owner)),
        "statuses_count": posts.to_string(),
        "last_status_at": last.map(day),
    })
}

/// How an account has used the hashtags that it features.
async fn uses(caller: &Caller, owner: &str) -> ApiResult<Vec<TagUse>> {
    if caller.client.supports(capability::SELECTIONS).await? {
        return Ok(caller.client.read(reads::tags::featured_uses(owner.to_owned())).await?);
    }
    let names = tag_names(caller, owner).await?;
    let posts = if names.is_empty() { Vec::new() } else { recent_posts(caller, owner).await? };
    let among_recent = |name: String| {
        let tagged = posts.iter().filter(|post| tag::has(post, &name));
        let (posts, last) = tagged.fold((0, None), |(count, _), post| (count + 1, Some(post.created_at())));
        TagUse { name, posts, last }
    };
    Ok(names.into_iter().map(among_recent).collect())
}

async fn tags_response(caller: &Caller, owner: &str) -> ApiResult {
    json(&tags(caller, owner).await?)
}

/// The entities of the hashtags that an account features.
pub(crate) async fn tags(caller: &Caller, owner: &str) -> ApiResult<Vec<Json>> {
    Ok(uses(caller, owner).await?.iter().map(|one| entity(caller, owner, one)).collect())
}

async fn own_tags(User(caller): User) -> ApiResult {
    tags_response(&caller, &caller.me()?.name).await
}

async fn tags_of(caller: Caller, Path(id): Path<String>) -> ApiResult {
    tags_response(&caller, &users::find(&caller, &id).await?.name).await
}

#[derive(Deserialize)]
struct Name {
    name: String,
}

async fn add_tag(User(caller): User, Params(Name { name }): Params<Name>) -> ApiResult {
    let name = set_tag(&caller, &name, Value::On).await?;
    let me = &caller.me()?.name;
    let added = uses(&caller, me).await?.into_iter().find(|one| one.name == name);
    json(&entity(&caller, me, &added.ok_or_else(ApiError::not_found)?))
}

async fn remove_tag(User(caller): User, Path(id): Path<String>) -> ApiResult {
    if !tag_names(&caller, &caller.me()?.name).await?.contains(&id) {
        return Err(ApiError::not_found());
    }
    set_tag(&caller, &id, Value::Off).await.map(|_| empty_object())
}

/// The hashtags that the user has recently used most, and does not feature.
async fn suggestions(User(caller): User) -> ApiResult {
    let me = &caller.me()?.name;
    let featured = tag_names(&caller, me).await?;
    let followed = caller.client.followed_tags().await?;
    let mut uses = BTreeMap::<String, usize>::new();
    for name in recent_posts(&caller, me).await?.iter().flat_map(tag::of_post) {
        *uses.entry(name).or_default() += 1;
    }
    let mut uses = Vec::from_iter(uses);
    uses.retain(|(name, _)| !featured.iter().any(|known| tag::is_same(known, name)));
    uses.sort_by_key(|(_, count)| Reverse(*count));
    let most = uses.iter().take(limits::FEATURED_TAGS_MAX);
    json(&most.map(|(name, _)| tag::tag(name, &caller.base, &followed)).collect::<Vec<_>>())
}

async fn accounts_page(caller: &Caller, uri: &Uri, params: &PageParams, owner: Option<String>) -> ApiResult {
    let page = params.page(PageSize::ACCOUNTS);
    let featured = Related::Of(owner, Collection::FeaturedAccount);
    let found = related(caller, &featured, &page, None).await?;
    let links = page.links(&found);
    let profiles: Vec<_> = found.into_iter().map(|(_, profile)| profile).collect();
    Ok(with_links(accounts_response(caller, &profiles).await?, caller, uri, links))
}

async fn own_accounts(User(caller): User, uri: Uri, Params(page): Params<PageParams>) -> ApiResult {
    accounts_page(&caller, &uri, &page, None).await
}

async fn accounts_of(caller: Caller, Path(id): Path<String>, uri: Uri, Params(page): Params<PageParams>) -> ApiResult {
    accounts_page(&caller, &uri, &page, Some(users::find(&caller, &id).await?.name)).await
}
