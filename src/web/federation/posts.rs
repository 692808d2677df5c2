//! Finds, fetches and stores remote posts.

use std::time::Duration;

use futures_util::future::join_all;
use url::Url;

use super::accounts::{self, Remote};
use super::drafts::{self, References, Via};
use super::fetch::Fetcher;
use super::policies;
use super::site::{Site, unless_permanent};
use crate::error::{ApiError, ApiResult};
use gaggle_base::error::Reason;
use gaggle_base::limits;
use gaggle_client::v2::federation_model::{Object, Received};
use gaggle_client::v2::reads;
use gaggle_client::v2::remote::remote_id;
use gaggle_client::v2::{Collection, PostId, RecordKey, Value};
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
        Document::Tombstone(_) => Err(ApiError::gone()),
        _ => Err(ApiError::unprocessable(format!("{uri} is not a post"))),
    }
}

/// Stores an authentic post that was not delivered.
pub(super) async fn store_fetched(fetcher: &mut Fetcher<'_>, note: &Note) -> ApiResult<PostId> {
    let author = accounts::find(fetcher, &note.author).await?;
    let references = references(fetcher.site, note).await?;
    Box::pin(store(fetcher, &author, note, references, Via::Fetch)).await?;
    stored(fetcher.site, &note.id).await?.ok_or_else(ApiError::not_found)
}

/// Stores an authentic post after what it replies to and quotes, as far as that can be fetched.
pub(super) async fn store(
    fetcher: &mut Fetcher<'_>,
    author: &Remote,
    note: &Note,
    mut known: References,
    via: Via,
) -> ApiResult<()> {
    let site = fetcher.site;
    check_words(site, note)?;
    // Under retention, the ancestors of an old post would be listed as new. They are fetched when somebody opens the thread.
    let is_old_edit = matches!(via, Via::Update(_)) && drafts::backdated(site.now(), note, via).is_some();
    let parent = note.in_reply_to.clone().filter(|_| known.parent.is_none() && !is_old_edit);
    let mut missing = fetch_ancestors(fetcher, parent).await?;
    missing.retain(|other| other.id != note.id);
    write_fetched(fetcher, &missing).await?;
    if let Some(uri) = note.quote.as_ref().filter(|_| known.quote.is_none())
        && let Some(quoted) = fetch(fetcher, uri).await.ok().filter(|quoted| quoted.id != note.id)
    {
        unless_permanent(write_fetched(fetcher, std::slice::from_ref(&quoted)).await)?;
        missing.push(quoted);
    }
    if fetch_mentioned(fetcher, note, &known).await || !missing.is_empty() {
        let before = std::mem::replace(&mut known, references(site, note).await?);
        known.add_accounts(before.accounts);
    }
    write(fetcher, author, note, known, via).await
}

/// Stores the post at a gap in a thread, and as many of its ancestors as a thread can show.
pub(super) async fn store_upwards(fetcher: &mut Fetcher<'_>, uri: &Url) -> ApiResult<()> {
    let first = fetch(fetcher, uri).await?;
    let mut batch = fetch_ancestors(fetcher, first.in_reply_to.clone()).await?;
    batch.push(first);
    let mut count = 0;
    while count < limits::THREAD_POSTS_MAX / 2
        && let Some(next) = batch.first().map(|top| top.in_reply_to.clone())
    {
        write_fetched(fetcher, &batch).await?;
        count += batch.len();
        batch = fetch_ancestors(fetcher, next).await?;
    }
    Ok(())
}

/// Fetches a post and its nearest ancestors, up to one that is stored or fails. The oldest comes first.
async fn fetch_ancestors(fetcher: &mut Fetcher<'_>, mut next: Option<Url>) -> ApiResult<Vec<Note>> {
    let mut found = Vec::new();
    while let Some(uri) = next.take().filter(|_| found.len() < fetcher.bounds.ancestors)
        && stored(fetcher.site, &uri).await?.is_none()
        && let Ok(parent) = fetch(fetcher, &uri).await
    {
        next = parent.in_reply_to.clone();
        found.push(parent);
    }
    found.reverse();
    Ok(found)
}

/// Stores those of a chain of replies that the site accepts. It fails at one that its parent's limit rejects, so that nobody
/// gets around a limit by replying to that.
async fn write_fetched(fetcher: &mut Fetcher<'_>, notes: &[Note]) -> ApiResult<()> {
    let site = fetcher.site;
    for note in notes {
        if check_words(site, note).is_ok()
            && let Ok(author) = accounts::find(fetcher, &note.author).await
        {
            match write(fetcher, &author, note, references(site, note).await?, Via::Fetch).await {
                Err(error) if error.reason() == Some(Reason::RepliesLimited) => return Err(error),
                written => drop(unless_permanent(written)?),
            }
        }
    }
    Ok(())
}

/// Stores the current version of a public post. It is deleted if its server says so, and hidden if that does not find it.
pub(super) async fn refresh(fetcher: &mut Fetcher<'_>, uri: &Url, post: &PostId) -> ApiResult<Note> {
    let client = &fetcher.site.client;
    let error = match fetch(fetcher, uri).await {
        Ok(note) => return store_fetched(fetcher, &note).await.map(|_| note),
        Err(error) => error,
    };
    if error.is_not_found()
        && let Some(author) = client.uri_of(Object::Account(post.author)).await?
        && let Some(author) = accounts::stored(fetcher.site, &author).await?
    {
        let uri = uri.to_string();
        author.client.receive(if error.is_gone() { Received::Delete(uri) } else { Received::Missing(uri) }).await?;
    }
    Err(error)
}

/// Whether a post is hidden because its server did not find it.
pub(super) async fn is_missing(site: &Site, post: &PostId) -> ApiResult<bool> {
    Ok(site.client.account_record(post.author, Collection::Remove, RecordKey::Post(post.clone())).await? == Value::On)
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

async fn write(fetcher: &mut Fetcher<'_>, author: &Remote, note: &Note, known: References, via: Via) -> ApiResult<()> {
    if author.state.is_suspended {
        return Err(ApiError::unprocessable("The author of this post is suspended"));
    }
    if let Some(quoted) = &known.quote {
        Box::pin(policies::verify_stamp(fetcher, author, note, quoted)).await?;
    }
    let (draft, parts) = drafts::of(&drafts::Reception::at(fetcher.site, author, note), note, known, via)?;
    accounts::store_parts(&author.client, parts).await?;
    Ok(author.client.receive(Received::Post(Box::new(draft))).await?)
}
