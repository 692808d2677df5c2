//! Finds, fetches and stores remote posts.

use std::time::Duration;

use url::Url;

use super::accounts::{self, Remote, cut};
use super::fetch::Fetcher;
use super::site::{Site, unavailable};
use crate::error::{ApiError, ApiResult};
use gaggle_base::id::{Hashtag, PostText, UserId};
use gaggle_base::time::{Wall, micros};
use gaggle_base::{build, limits};
use gaggle_client::v2::federation_model::{FederationQuery, Object, Received, RemoteDraft};
use gaggle_client::v2::remote::{Body, RemoteContent, RemoteMedia, RemotePost, RemoteTally};
use gaggle_client::v2::{Poll, PostId, Presentation, Visibility};
use gaggle_federation::{AttachmentKind, Audience, Document, Note, authority, html};

/// The missing ancestors that are fetched for a post. A parent that is not stored first can never be linked.
const ANCESTORS_MAX: usize = 8;
/// A fetched post that is older than this is not news.
const NEWS_AGE: Duration = Duration::from_secs(3_600);
/// The characters of a content warning and of all hashtags, within the limits of the plain text.
const WARNING_CHARS_MAX: usize = 200;
const HASHTAG_BYTES_MAX: usize = 300;

/// How a post has reached the site.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Arrival {
    Delivered,
    Fetched,
}

/// What a post refers to, as far as that is stored.
pub(super) struct References {
    pub(super) parent: Option<PostId>,
    pub(super) quote: Option<PostId>,
    pub(super) accounts: Vec<UserId>,
}

pub(super) async fn references(site: &Site, note: &Note) -> ApiResult<References> {
    let mentioned = note.mentions.iter().map(|mention| &mention.href);
    let mut accounts: Vec<&Url> = mentioned.chain(&note.recipients).collect();
    // Beyond the limit, no local recipient must be dropped for a remote one.
    accounts.sort_by_key(|uri| (!site.is_local(uri), *uri));
    accounts.dedup();
    let posts = [&note.in_reply_to, &note.quote].map(|uri| uri.as_ref().map(Url::to_string).unwrap_or_default());
    let accounts = accounts.into_iter().take(limits::POST_RECIPIENTS_MAX).map(Url::to_string);
    let uris = posts.into_iter().chain(accounts.filter(|uri| uri.len() < 500)).collect();
    let mut found = site.client.federation::<Vec<Option<Object>>>(FederationQuery::Lookup(uris)).await?.into_iter();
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
    store(fetcher, &author, (note, references), Arrival::Fetched).await?;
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
    while let Some(uri) = next.take().filter(|_| missing.len() < ANCESTORS_MAX)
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
            let written = write(site, &author, (other, references(site, other).await?), Arrival::Fetched).await;
            super::site::unless_permanent(written)?;
        }
    }
    if !missing.is_empty() {
        known = references(site, note).await?;
    }
    write(site, author, (note, known), arrival).await
}

fn check_words(site: &Site, note: &Note) -> ApiResult<()> {
    let words = &site.federation.config.rejected_words;
    let texts = [&note.text].into_iter().chain(&note.warning).filter(|_| !words.is_empty());
    match texts.map(|text| text.to_lowercase()).any(|text| words.iter().any(|word| text.contains(word))) {
        true => Err(ApiError::unprocessable("This site rejects a word in the post")),
        false => Ok(()),
    }
}

async fn write(site: &Site, author: &Remote, (note, known): (&Note, References), arrival: Arrival) -> ApiResult<()> {
    let followers = author.actor.followers.as_deref().and_then(|url| url.parse().ok());
    let visibility = match note.audience(followers.as_ref()) {
        Audience::Public => Visibility::Public,
        Audience::Unlisted => Visibility::Unlisted,
        Audience::Followers => Visibility::Private,
        Audience::Direct => Visibility::Direct,
    };
    let warning = note.warning.as_deref().and_then(|text| cut(text, WARNING_CHARS_MAX, 3 * WARNING_CHARS_MAX));
    let is_old = |date: &Wall| arrival == Arrival::Fetched && date.0.saturating_add(micros(NEWS_AGE)) < site.now().0;
    let mut draft = RemoteDraft {
        post: RemotePost { key: UserId::NOBODY, updated: note.updated.map(Wall), body: Body::default() },
        text: plain_text(note, warning.as_ref().map_or("", PostText::as_str)).ok_or_else(|| unavailable("No text"))?,
        presentation: Presentation {
            sensitive: note.sensitive || warning.is_some(),
            warning,
            unlisted: visibility == Visibility::Unlisted,
            language: note.language.as_deref().and_then(|language| language.parse().ok()),
        },
        visibility,
        mentions: known.accounts,
        parent: known.parent,
        quote: known.quote,
        poll: poll(note, site.now()),
        backdated: note.published.map(Wall).filter(is_old),
    };
    let content = content(site, note, note.poll.as_ref().filter(|_| draft.poll.is_none()));
    let parts = draft.set_content(&content).ok_or_else(|| ApiError::unprocessable("The post is too large"))?;
    accounts::store_parts(&author.client, parts).await?;
    Ok(author.client.receive(Received::Post(Box::new(draft))).await?)
}

/// The text for search, filters and the CLI. Hashtags are indexed from it, so those that it lacks are appended.
fn plain_text(note: &Note, warning: &str) -> Option<PostText> {
    let chars = limits::POST_CHARS_MAX - warning.chars().count();
    let bytes = limits::REMOTE_TEXT_BYTES_MAX - warning.len();
    let missing = |text: &str| {
        let (text, mut tags) = (text.to_lowercase(), String::new());
        let all = note.hashtags.iter().filter_map(|tag| Hashtag::fold(tag).parse::<Hashtag>().ok());
        for tag in all.map(|tag| format!("#{tag}")).filter(|tag| !text.contains(tag)) {
            if tags.len() + tag.len() < HASHTAG_BYTES_MAX {
                tags = tags + " " + &tag;
            }
        }
        tags
    };
    let whole = format!("{}{}", note.text, missing(&note.text));
    let link = format!(" {}", note.url.as_ref().unwrap_or(&note.id));
    if whole.len() <= bytes && whole.chars().count() <= chars {
        return cut(&whole, chars, bytes).or_else(|| cut(&link, chars, bytes));
    }
    let link = if link.len() < HASHTAG_BYTES_MAX { link } else { String::new() };
    let reserved = HASHTAG_BYTES_MAX + link.len();
    let start = cut(&note.text, chars - reserved, bytes - reserved).map(String::from).unwrap_or_default();
    cut(&format!("{start}{link}{}", missing(&start)), chars, bytes)
}

/// The poll, if an entry can hold it.
fn poll(note: &Note, now: Wall) -> Option<(Poll, Option<Wall>, RemoteTally)> {
    let remote = note.poll.as_ref()?;
    let (options, counts): (Vec<String>, Vec<u32>) = remote.options.iter().cloned().unzip();
    let poll = build!(Poll { options, multiple: remote.multiple, ..Poll::default() });
    let voters = remote.voters.unwrap_or_else(|| counts.iter().fold(0, |sum, count| count.saturating_add(sum)));
    let end = remote.ends.map(Wall).filter(|end| !remote.closed || *end < now).or(remote.closed.then_some(now));
    let fits = poll.check().is_ok() && poll.content_bytes() <= limits::REMOTE_POLL_BYTES_MAX;
    fits.then_some((poll, end, RemoteTally { counts, voters }))
}

/// A poll that no entry can hold is appended as a list.
fn content(site: &Site, note: &Note, as_text: Option<&gaggle_federation::Poll>) -> RemoteContent {
    let mut html = note.html.clone();
    if let Some(poll) = as_text {
        let items = poll.options.iter().map(|(option, votes)| format!("<li>{} ({votes})</li>", html::escape(option)));
        html += &format!("<ul>{}</ul>", items.collect::<String>());
    }
    let has_media = site.rules.of(authority(&note.id)).is_none_or(|rule| !rule.rejects_media);
    let media = note.attachments.iter().map(|file| RemoteMedia {
        url: file.url.to_string(),
        kind: match file.kind {
            AttachmentKind::Image if has_media => "image",
            AttachmentKind::Video if has_media => "video",
            AttachmentKind::Audio if has_media => "audio",
            AttachmentKind::Image | AttachmentKind::Video | AttachmentKind::Audio | AttachmentKind::Other => "unknown",
        }
        .to_owned(),
        description: file.description.clone(),
        blurhash: file.blurhash.clone(),
        size: file.size,
    });
    RemoteContent {
        uri: note.id.to_string(),
        url: note.url.as_ref().filter(|url| **url != note.id).map(Url::to_string),
        html,
        published: note.published.map(Wall).map(|date| date.min(site.now())),
        media: media.collect(),
        emojis: accounts::emojis(&note.emojis),
        replies: note.replies.as_ref().and_then(|replies| replies.id()).map(Url::to_string),
    }
}
