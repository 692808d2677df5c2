//! Fetches the accounts and posts that a user searches for or mentions.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::fetch::Fetcher;
use super::site::Site;
use super::{accounts, posts};
use crate::error::{ApiError, ApiResult};
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_client::text::remote_mentions;
use gaggle_client::v2::Query;
use gaggle_client::v2::federation_model::Object;
use gaggle_federation::discovery::Handle;
use gaggle_federation::{Document, http_url};

/// How long a new post waits for the accounts that it mentions.
const MENTIONS_WAIT: Duration = Duration::from_secs(8);

/// The account with a handle, or the account or post at a URL. Fails with 404 if the text is neither.
#[expect(clippy::wildcard_enum_match_arm, reason = "any other document is not what is needed")]
pub async fn any(site: &Site, text: &str) -> ApiResult<Object> {
    let Some(url) = http_url(text) else {
        return account(site, &Handle::parse(text).ok_or_else(ApiError::not_found)?).await.map(Object::Account);
    };
    if let Some(object) = site.client.lookup_uri(url.as_str()).await? {
        return Ok(object);
    }
    let fetcher = &mut Fetcher::new(site);
    match fetcher.document(&url).await? {
        Document::Actor(actor) => Ok(Object::Account(accounts::store(fetcher, &actor).await?.user)),
        Document::Object(note) if note.vote().is_none() => posts::store_fetched(fetcher, &note).await.map(Object::Post),
        _ => Err(ApiError::not_found()),
    }
}

/// The account with a handle.
pub async fn account(site: &Site, handle: &Handle) -> ApiResult<UserId> {
    if let Some(profile) = site.client.profiles(Query::Profiles(vec![handle.to_string()])).await?.pop() {
        return Ok(profile.user);
    }
    let fetcher = &mut Fetcher::new(site);
    let uri = fetcher.webfinger(handle).await?.actor.ok_or_else(ApiError::not_found)?;
    Ok(accounts::find(fetcher, &uri).await?.user)
}

/// Stores the remote accounts that a text mentions, so that admission finds them. Returns the handles that failed.
pub async fn mentions(gateway: &Arc<Gateway>, text: &str) -> Vec<String> {
    let Some(site) = Site::when_ready(gateway).await else { return Vec::new() };
    let handles = remote_mentions(text).into_iter().take(limits::POST_TOPICS_MAX);
    let failed = handles.filter_map(|range| Handle::parse(&text[range])).map(async |handle| {
        let found = tokio::time::timeout(MENTIONS_WAIT, account(&site, &handle)).await;
        (!matches!(found, Ok(Ok(_)))).then(|| handle.to_string())
    });
    join_all(Vec::from_iter(failed)).await.into_iter().flatten().collect()
}
