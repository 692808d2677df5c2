//! Finds, fetches and stores remote posts.

use std::time::Duration;

use futures_util::future::join_all;
use url::Url;

use super::accounts::{self, Remote};
use super::drafts::{self, References};
use super::fetch::Fetcher;
use super::policies;
use super::site::{Site, unless_permanent};
use crate::error::{ApiError, ApiResult};
use gaggle_base::limits;
use gaggle_client::v2::PostId;
use gaggle_client::v2::federation_model::{Arrival, Object, Received};
use gaggle_client::v2::reads;
use gaggle_client::v2::remote::remote_id;
use gaggle_federation::{Document, Note};
use gaggle_protocol::model::text::{FilteredText, Keyword};

/// How long a post waits for the accounts that it mentions. Without one, a reply would drop that account.
const MENTIONS_WAIT: Duration = Duration::from_secs(4);
/// The unknown accounts that are fetched for one post.
const MENTIONS_MAX: usize = 10;

pub(super) async fn references(site: &Site, note: &Note) -> ApiResult<References> {
    let mentioned = note.mentions.iter().map(|mention| &mention.href);
    let mut accounts: Vec<&Url> = mentioned.chain(&note.recipients).collect();
    // Beyond the limit, no local recipient must be dropped for a remote one.
    accounts.sort_by_key(|uri| (!site.is_local(uri), *uri));
    accounts.dedup();
    let posts = [&note.in_reply_to, &note.quote].map(|uri| uri.as_ref().map(Url::to_string).unwrap_or_default());
    let accounts = accounts.into_iter().take(limits::POST_RECIPIENTS_MAX).map(Url::to_string);
    let uris = posts.into_iter().chain(accounts.filter(|uri| uri.len() < 500)).collect();
    let mut found = site.client.read(reads::federation::lookup(uris)).await?.into_iter();
    let [parent, quote] = [found.next(), found.next()].map(|one| one.flatten().and_then(Object::into_post));
    Ok(References { parent, quote, accounts: found.flatten().filter_map(Object::into_account).collect() })
}

/// The post with this URI or URL, which is fetched unless it is stored.
pub(super) async fn find(fetcher: &mut Fetcher<'_>, uri: &Url) -> ApiResult<PostId> {
    if let Some(post) = stored(fetcher.site, uri).await? {
        return Ok(post);
    }
    if fetcher.site.is_local(uri) {
        return Err(ApiError::not_found());
    }
    let note = fetch(fetcher, uri).await?;
    store_fetched(fetcher, &note).await
}

pub(super) async fn stored(site: &Site, uri: &Url) -> ApiResult<Option<PostId>> {
    Ok(site.client.lookup_uri(uri.as_str()).await?.and_then(Object::into_post))
}

#[expect(clippy::wildcard_enum_match_arm, reason = "any other document is not what is needed")]
pub(super) async fn fetch(fetcher: &mut Fetcher<'_>, uri: &Url) -> ApiResult<Note> {
    match fetcher.document(uri).await? {
        Document::Object(note) if note.vote().is_none() => Ok(*note),
        Document::Tombstone(_) => Err(ApiError::not_found()),
        _ => Err(ApiError::unprocessable(format!("{uri} is not a post"))),
    }
}

/// Stores an authentic post that was not delivered.
pub(super) async fn store_fetched(fetcher: &mut Fetcher<'_>, note: &Note) -> ApiResult<PostId> {
    let author = accounts::find(fetcher, &note.author).await?;
    let references = references(fetcher.site, note).await?;
    Box::pin(store(fetcher, &author, (note, references), Arrival::Fetch)).await?;
    stored(fetcher.site, &note.id).await?.ok_or_else(ApiError::not_found)
}

/// Stores an authentic post after what it replies to and quotes, as far as that can be fetched.
pub(super) async fn store(
    fetcher: &mut Fetcher<'_>,
    author: &Remote,
    (note, mut known): (&Note, References),
    arrival: Arrival,
) -> ApiResult<()> {
    let (site, mut missing) = (fetcher.site, Vec::new());
    check_words(site, note)?;
    let mut next = note.in_reply_to.clone().filter(|_| known.parent.is_none());
    while let Some(uri) = next.take().filter(|_| missing.len() < fetcher.bounds.ancestors)
        && stored(site, &uri).await?.is_none()
        && let Ok(parent) = fetch(fetcher, &uri).await
    {
        next = parent.in_reply_to.clone();
        missing.push(parent);
    }
    missing.reverse();
    if let Some(uri) = note.quote.as_ref().filter(|_| known.quote.is_none()) {
        missing.extend(fetch(fetcher, uri).await);
    }
    for other in missing.iter().filter(|other| other.id != note.id && check_words(site, other).is_ok()) {
        if let Ok(author) = accounts::find(fetcher, &other.author).await {
            let written = write(fetcher, &author, (other, references(site, other).await?), Arrival::Fetch).await;
            unless_permanent(written)?;
        }
    }
    if fetch_mentioned(fetcher, note, &known).await || !missing.is_empty() {
        known = references(site, note).await?;
    }
    write(fetcher, author, (note, known), arrival).await
}

fn check_words(site: &Site, note: &Note) -> ApiResult<()> {
    let words = &site.federation.config.rejected_words;
    let options = note.poll.iter().flat_map(|poll| &poll.options).map(|(option, _)| option);
    let texts = note
        .attachments
        .iter()
        .flat_map(|file| &file.description)
        .chain(options)
        .chain(&note.warning)
        .chain([&note.text]);
    let text = FilteredText::new(texts.filter(|_| !words.is_empty()).map(String::as_str));
    match words.iter().any(|word| text.contains(&Keyword::new(word))) {
        true => Err(ApiError::unprocessable("This site rejects a word in the post")),
        false => Ok(()),
    }
}

/// Returns whether it has stored any account.
async fn fetch_mentioned(fetcher: &Fetcher<'_>, note: &Note, known: &References) -> bool {
    let mut fetches = Vec::new();
    for uri in note.mentions.iter().map(|mention| &mention.href) {
        if fetches.len() < MENTIONS_MAX
            && !fetcher.site.is_local(uri)
            && !known.accounts.contains(&remote_id(uri.as_str()))
        {
            let mut fetcher = fetcher.hurried(MENTIONS_WAIT);
            fetches.push(async move { accounts::find(&mut fetcher, uri).await.is_ok() });
        }
    }
    join_all(fetches).await.contains(&true)
}

async fn write(
    fetcher: &mut Fetcher<'_>,
    author: &Remote,
    (note, known): (&Note, References),
    arrival: Arrival,
) -> ApiResult<()> {
    if let Some(quoted) = known.quote.as_ref().filter(|_| author.has_full_federation()) {
        Box::pin(policies::verify_stamp(fetcher, author, note, quoted)).await?;
    }
    let (draft, parts) = drafts::of(fetcher.site, author, (note, known), arrival)?;
    accounts::store_parts(&author.client, parts).await?;
    Ok(author.client.receive(Received::Post(Box::new(draft))).await?)
}
