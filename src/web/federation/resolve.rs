//! Fetches the accounts and posts that a user searches for or mentions.
//!
//! One function resolves every handle: in any case, in Unicode or ASCII, and through any address that WebFinger leads
//! to the account. A mention of such an address is rewritten to the account's own handle.
//!
//! The public futures are boxed, so that the crate of their callers does not compile them again.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use url::Url;

use super::fetch::{Bounds, Fetcher};
use super::site::{Site, is_transient};
use super::{accounts, posts};
use crate::error::{ApiError, ApiResult};
use crate::server::state::Gateway;
use gaggle_base::limits;
use gaggle_client::text::Format;
use gaggle_client::text::remote_mentions;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::{Profile, Query};
use gaggle_federation::discovery::Handle;
use gaggle_federation::{Document, http_url};

/// How long a new post waits for the accounts that it mentions.
const MENTIONS_WAIT: Duration = Duration::from_secs(8);
/// How long a search waits for the account that its result has moved to.
const SUCCESSOR_WAIT: Duration = Duration::from_secs(3);

/// The account with a handle, or the account or post at a URL. Fails with 404 if the text is neither.
#[expect(clippy::wildcard_enum_match_arm, reason = "any other document is not what is needed")]
pub fn any<'a>(site: &'a Site, text: &'a str) -> BoxFuture<'a, ApiResult<Object>> {
    Box::pin(async move {
        let Some(url) = http_url(text) else {
            return account(site, &Handle::parse(text).ok_or_else(ApiError::not_found)?)
                .await
                .map(|profile| Object::Account(profile.user));
        };
        let fetcher = &mut Fetcher::within(site, Bounds::SEARCH);
        match site.client.lookup_uri(url.as_str()).await? {
            Some(Object::Account(_)) => {
                return at_uri(fetcher, &url).await.map(|profile| Object::Account(profile.user));
            }
            Some(Object::Post(post)) if !posts::is_missing(site, &post).await? => return Ok(Object::Post(post)),
            Some(Object::Post(_)) | None => {}
        }
        let mut document = fetcher.document(&url).await;
        if document.as_ref().is_err_and(|error| !is_transient(error))
            && fetcher.local_target.is_none()
            && let Some(alternate) = fetcher.alternate(&url).await
        {
            document = fetcher.document(&alternate).await;
        }
        // Misskey redirects from its copy of a post or an account to the original.
        if let Some(local) = &fetcher.local_target {
            return site.client.lookup_uri(local.as_str()).await?.ok_or_else(ApiError::not_found);
        }
        match document? {
            Document::Actor(actor) => {
                Ok(Object::Account(accounts::store(fetcher, &actor, accounts::Source::Fetch).await?.user))
            }
            Document::Object(note) if note.vote().is_none() => {
                posts::store_fetched(fetcher, &note).await.map(Object::Post)
            }
            _ => Err(ApiError::not_found()),
        }
    })
}

/// The account with a handle, in any of its spellings, or with any other address that WebFinger leads to it.
async fn account(site: &Site, handle: &Handle) -> ApiResult<Profile> {
    if let Some(profile) = site.client.profiles(Query::Profiles(vec![handle.to_string()])).await?.pop() {
        return Ok(profile);
    }
    let fetcher = &mut Fetcher::new(site);
    let uri = fetcher.webfinger(handle).await?.actor.ok_or_else(ApiError::not_found)?;
    at_uri(fetcher, &uri).await
}

/// The active account with a URI. One that its server has deleted or suspended is fetched again.
async fn at_uri(fetcher: &mut Fetcher<'_>, uri: &Url) -> ApiResult<Profile> {
    let site = fetcher.site;
    let known = match site.client.lookup_uri(uri.as_str()).await?.and_then(Object::into_account) {
        Some(user) => site.client.account_state(user).await?,
        None => None,
    };
    let state = match known.filter(|state| !state.is_deleted && !accounts::is_suspended_at_origin(state)) {
        Some(state) => state,
        None => accounts::refresh(fetcher, uri).await?.state,
    };
    if let Some(successor) = state.migration.moved_to.as_deref().and_then(http_url) {
        // The account is found even if its successor is not.
        let _ = accounts::find(&mut fetcher.hurried(SUCCESSOR_WAIT), &successor).await;
    }
    if state.is_suspended { Err(ApiError::not_found()) } else { Ok(state.profile) }
}

/// A text whose remote mentions are resolved.
pub struct Mentions {
    /// The text with each account under the handle by which the cluster knows it, so that admission finds it.
    pub text: String,
    /// The first handle that was not found.
    pub unknown: Option<String>,
}

/// Stores the remote accounts that a text mentions.
pub fn mentions<'a>(gateway: &'a Arc<Gateway>, text: &'a str, format: Format) -> BoxFuture<'a, Mentions> {
    Box::pin(async move {
        let mut result = Mentions { text: text.to_owned(), unknown: None };
        let Some(site) = &Site::when_ready(gateway).await else { return result };
        let handles = format
            .remote_mentions(text)
            .into_iter()
            .take(limits::POST_TOPICS_MAX)
            .filter_map(|range| Some((Handle::parse(&text[range.clone()])?, range)));
        let lookups = handles.map(|(handle, range)| async move {
            (tokio::time::timeout(MENTIONS_WAIT, account(site, &handle)).await, handle.to_string(), range)
        });
        for (found, handle, range) in join_all(Vec::from_iter(lookups)).await.into_iter().rev() {
            match found {
                Ok(Ok(profile)) if profile.name == handle => {}
                Ok(Ok(profile)) if is_mentionable(&profile) => {
                    result.text.replace_range(range, &format!("@{}", profile.name))
                }
                Ok(_) | Err(_) => result.unknown = Some(handle),
            }
        }
        result
    })
}

/// Whether the rules for mentions read all of an account's name.
fn is_mentionable(profile: &Profile) -> bool {
    let mention = format!("@{}", profile.name);
    profile.remote.is_none() || remote_mentions(&mention).first() == Some(&(0..mention.len()))
}
