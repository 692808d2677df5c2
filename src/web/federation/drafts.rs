//! Turns a remote post into what the engine stores.

use std::time::Duration;

use url::Url;

use super::accounts::{self, Remote, cut};
use super::policies;
use super::site::{Site, unavailable};
use crate::error::{ApiError, ApiResult};
use gaggle_base::id::{Hashtag, PostText, UserId};
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_client::v2::federation_model::{Arrival, RemoteDraft, is_of_gaggle};
use gaggle_client::v2::remote::{
    Body, BodyPart, RemoteActor, RemoteContent, RemoteMedia, RemotePost, RemoteState, RemoteTally,
};
use gaggle_client::v2::{Poll, PostId, Presentation, Visibility, key_of};
use gaggle_client::{Part, parts};
use gaggle_federation::{AttachmentKind, Audience, Document, Note, Reference, authority, html};
use gaggle_protocol::model::posts::preview::first_link;

/// A fetched post that is older than this is not news.
const NEWS_AGE: Duration = Duration::from_secs(3_600);
/// The same for an unknown post that arrives as an edit. That may have overtaken the retries of its `Create`.
const EDITED_NEWS_AGE: Duration = Duration::from_hours(24);
/// The shares of a content warning and of all hashtags in an entry. A longer warning is in the content too.
const WARNING_CHARS_MAX: usize = 200;
const HASHTAG_BYTES_MAX: usize = 300;

const _: () = assert!(
    limits::REMOTE_POLL_BYTES_MAX + 3 * WARNING_CHARS_MAX + 2 * HASHTAG_BYTES_MAX
        < limits::REMOTE_TEXT_AND_POLL_BYTES_MAX
);

/// What a post refers to, as far as that is stored.
pub struct References {
    pub parent: Option<PostId>,
    pub quote: Option<PostId>,
    pub accounts: Vec<UserId>,
}

impl References {
    pub(super) fn add_accounts(&mut self, accounts: impl IntoIterator<Item = UserId>) {
        self.accounts.extend(accounts);
        self.accounts.sort_unstable();
        self.accounts.dedup();
    }
}

/// How a post has reached the site.
#[derive(Debug, Clone, Copy)]
pub enum Via {
    Create,
    /// A request to approve it as a quote.
    QuoteRequest,
    /// An `Update`, with the hash of its id.
    Update(UserId),
    Fetch,
}

/// What a draft depends on besides its post.
pub struct Reception<'a> {
    /// The base of the site's URIs.
    pub base: &'a str,
    pub now: Wall,
    pub author: &'a RemoteActor,
    /// Whether the site shows the media of the author's server.
    pub has_media: bool,
}

impl<'a> Reception<'a> {
    pub(super) fn at(site: &'a Site, author: &'a Remote, note: &Note) -> Self {
        let has_media = site.rules.of(authority(&note.id)).is_none_or(|rule| !rule.rejects_media);
        Self { base: site.base(), now: site.now(), author: &author.actor, has_media }
    }

    fn is_local(&self, url: &Url) -> bool {
        self.base.parse().is_ok_and(|base| gaggle_federation::same_origin(url, &base))
    }
}

/// The draft of a post, and the parts that must be stored before it.
pub fn of(site: &Reception<'_>, note: &Note, known: References, via: Via) -> ApiResult<(RemoteDraft, Vec<BodyPart>)> {
    let (arrival, update) = match via {
        Via::Create | Via::QuoteRequest => (Arrival::Create, None),
        Via::Update(key) => (Arrival::Update, Some(key)),
        Via::Fetch => (Arrival::Fetch, None),
    };
    let followers = site.author.followers.as_deref().and_then(|url| url.parse().ok());
    let visibility = match note.audience(followers.as_ref()) {
        Audience::Public => Visibility::Public,
        Audience::Unlisted => Visibility::Unlisted,
        Audience::Followers => Visibility::Private,
        Audience::Direct => Visibility::Direct,
    };
    let warning = note.warning.as_deref().and_then(|text| cut(text, WARNING_CHARS_MAX, 3 * WARNING_CHARS_MAX));
    let poll = poll(note, site.now);
    let space = limits::REMOTE_TEXT_AND_POLL_BYTES_MAX - poll.as_ref().map_or(0, |(poll, ..)| poll.content_bytes());
    let missing_parent = note.in_reply_to.as_ref().filter(|_| known.parent.is_none());
    let missing_parent = missing_parent.map(|uri| key_of(uri.as_str()));
    // Mastodon sends the post before its request. An earlier release of Gaggle sends no request at all.
    let asks = matches!(via, Via::QuoteRequest) || (note.asks_consent && !is_of_gaggle(&site.author.uri));
    let has_approver =
        asks && visibility == Visibility::Private && note.quote.as_ref().is_some_and(|quoted| site.is_local(quoted));
    let mut draft = RemoteDraft {
        approver: known.quote.as_ref().filter(|_| has_approver).map(|quoted| quoted.author),
        state: Some((state(site, note), arrival)),
        post: RemotePost {
            key: UserId::NOBODY,
            updated: note.updated.map(Wall),
            body: Body::default(),
            missing_parent,
            update,
        },
        text: plain_text(note, warning.as_ref().map_or("", PostText::as_str), space)
            .ok_or_else(|| unavailable("No text"))?,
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
        poll,
        backdated: backdated(site.now, note, via),
    };
    let content = content(site, note, &draft);
    let parts = draft.set_content(&content).ok_or_else(|| ApiError::unprocessable("The post is too large"))?;
    Ok((draft, parts))
}

/// The date at which a post is listed, unless it is news.
pub(super) fn backdated(now: Wall, note: &Note, via: Via) -> Option<Wall> {
    let news_age = match via {
        Via::Create | Via::QuoteRequest => return None,
        Via::Update(_) => EDITED_NEWS_AGE,
        Via::Fetch => NEWS_AGE,
    };
    note.published.map(Wall).filter(|date| date.0.saturating_add(micros(news_age)) < now.0)
}

fn state(site: &Reception<'_>, note: &Note) -> RemoteState {
    let replies = if let Some(Document::Collection(all)) = note.replies.as_ref().and_then(Reference::embedded) {
        all.total
    } else {
        None
    };
    RemoteState {
        likes: note.likes,
        boosts: note.shares,
        replies: replies.and_then(|total| total.try_into().ok()),
        rules: policies::rules(site.base, site.author, &note.policy),
    }
}

/// The text for the CLI. Hashtags are indexed from it, so those that it lacks are appended.
fn plain_text(note: &Note, warning: &str, space: usize) -> Option<PostText> {
    let chars = limits::POST_CHARS_MAX - warning.chars().count();
    let bytes = space.min(limits::REMOTE_TEXT_BYTES_MAX) - warning.len();
    let missing = |text: &str| {
        let text = text.to_lowercase();
        let mut tags = String::new();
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
    let poll = Poll { options, multiple: remote.multiple, ..Poll::default() };
    let voters = remote.voters.unwrap_or_else(|| counts.iter().fold(0, |sum, count| count.saturating_add(sum)));
    let end = remote.ends.map(Wall).filter(|end| !remote.closed || *end < now).or(remote.closed.then_some(now));
    let fits = poll.check().is_ok() && poll.content_bytes() <= limits::REMOTE_POLL_BYTES_MAX;
    fits.then_some((poll, end, RemoteTally { counts, voters, ends: None }))
}

/// A poll that no entry can hold is appended as a list.
fn content(site: &Reception<'_>, note: &Note, draft: &RemoteDraft) -> RemoteContent {
    let mut html = note.html.clone();
    if let Some(poll) = note.poll.as_ref().filter(|_| draft.poll.is_none()) {
        let items = poll.options.iter().map(|(option, votes)| format!("<li>{} ({votes})</li>", html::escape(option)));
        html += &format!("<ul>{}</ul>", items.collect::<String>());
    }
    let has_media = site.has_media;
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
        focus: file.focus,
    });
    let is_own =
        |parent: &Url| parent.as_str().strip_prefix(note.author.as_str()).is_some_and(|rest| rest.starts_with('/'));
    RemoteContent {
        warning: note
            .warning
            .clone()
            .filter(|whole| draft.presentation.warning.as_ref().is_some_and(|start| start.as_str() != whole)),
        link: previewed(note).filter(|_| has_media),
        option_names: draft
            .poll
            .as_ref()
            .filter(|(poll, ..)| poll.options != note.option_names)
            .map(|_| note.option_names.clone()),
        replies_to_other: note.in_reply_to.as_ref().filter(|parent| !is_own(parent)).map(|_| true),
        parent: note.in_reply_to.as_ref().map(Url::to_string),
        asks_consent: (note.quote.is_some() && draft.state.is_some()).then_some(note.asks_consent),
        uri: note.id.to_string(),
        url: note.url.as_ref().filter(|url| **url != note.id).map(Url::to_string),
        html,
        published: note.published.map(Wall).map(|date| date.min(site.now)),
        media: media.collect(),
        emojis: accounts::emojis(&note.emojis),
        replies: note.replies.as_ref().and_then(|replies| replies.id()).map(Url::to_string),
    }
}

/// The link that gets a preview. The text of a quote links to the quoted post, which is shown in its place.
fn previewed(note: &Note) -> Option<String> {
    match &note.link {
        Some(link) => first_link(&[Part::Link(link.as_str())]),
        None if note.quote.is_some() => None,
        None => first_link(&parts(&note.text)),
    }
    .map(str::to_owned)
}
