//! Finds, fetches and stores remote accounts.

use url::Url;

use super::fetch::Fetcher;
use super::sanctions;
use super::site::{Site, unavailable};
use crate::error::{ApiError, ApiResult};
use gaggle_base::convert::{self, is_unseen};
use gaggle_base::id::{PostText, UserId};
use gaggle_base::time::Wall;
use gaggle_base::{capability, limits};
use gaggle_client::v2::WebVisibility;
use gaggle_client::v2::federation_model::{AccountState, ActorDraft, Received};
use gaggle_client::v2::remote::{
    Body, BodyPart, Migration, RemoteActor, RemoteDetails, RemoteEmoji, RemoteProfile, fetch_may_predate, remote_id,
};
use gaggle_client::v2::{Action, Client, Collection, Operation, RecordKey, Value, tagged};
use gaggle_federation::discovery::Handle;
use gaggle_federation::{Actor, Document, Emoji, authority};

/// A stored remote account.
pub(super) struct Remote {
    pub(super) user: UserId,
    pub(super) actor: RemoteActor,
    pub(super) state: AccountState,
    /// Acts as the account.
    pub(super) client: Client,
}

/// How current an actor document is known to be.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// It may come from a [cache](fetch_may_predate).
    Fetch,
    /// It was fetched because a new activity contradicts what is stored, such as one that is signed with another key.
    Confirmation,
    /// It came in an `Update`, with this date if that is known.
    Update(Option<Wall>),
}

impl Remote {
    pub(super) fn profile(&self) -> RemoteProfile {
        self.state.profile.remote.as_deref().cloned().unwrap_or_default()
    }

    /// Whether a fetch may return a [cached](fetch_may_predate) document that is older than the stored one.
    pub(super) fn is_newer_than_caches(&self, now: Wall) -> bool {
        let delivered = self.state.profile.remote.as_ref().and_then(|profile| profile.delivered);
        !self.state.is_deleted && delivered.is_some_and(|at| fetch_may_predate(at, now))
    }

    /// Changes a part of the stored profile.
    pub(super) async fn amend(&self, change: impl FnOnce(&mut RemoteProfile)) -> ApiResult<()> {
        let mut profile = self.profile();
        change(&mut profile);
        let shown = &self.state.profile;
        let draft = ActorDraft {
            actor: self.actor.clone(),
            display_name: shown.display_name.parse().ok(),
            about: shown.about.parse().ok(),
            indexable: shown.search_opt_out.is_none(),
            web_visibility: None,
        };
        write(&self.client, draft, &profile).await
    }
}

/// The account with this URI, if it is stored.
pub(super) async fn stored(site: &Site, uri: &str) -> ApiResult<Option<Remote>> {
    let user = remote_id(uri);
    let Some(mut state) = site.client.account_state(user).await? else { return Ok(None) };
    Ok(state.actor.take().map(|actor| Remote { user, actor, state, client: site.client.as_remote(uri) }))
}

/// The account with this URI, which is fetched unless it is stored.
pub(super) async fn find(fetcher: &mut Fetcher<'_>, uri: &Url) -> ApiResult<Remote> {
    fetcher.site.check(uri)?;
    match stored(fetcher.site, uri.as_str()).await? {
        Some(account) => Ok(account),
        None => refresh(fetcher, uri).await,
    }
}

/// Fetches and stores the account with exactly this URI.
pub(super) async fn refresh(fetcher: &mut Fetcher<'_>, uri: &Url) -> ApiResult<Remote> {
    let actor = fetch(fetcher, uri).await?;
    store(fetcher, &actor, Source::Fetch).await
}

/// Fetches an actor. If its server says that it is gone, the stored account is deleted.
pub(super) async fn fetch(fetcher: &mut Fetcher<'_>, uri: &Url) -> ApiResult<Box<Actor>> {
    match fetcher.document(uri).await {
        Ok(Document::Actor(actor)) if actor.id == *uri => Ok(actor),
        Err(error) if !error.is_gone() => Err(error),
        Ok(Document::Tombstone(_)) | Err(_) => {
            if let Some(account) = stored(fetcher.site, uri.as_str()).await? {
                account.client.finish_deletion().await?;
            }
            Err(ApiError::gone())
        }
        Ok(_) => Err(ApiError::unprocessable(format!("{uri} is not the URI of an account"))),
    }
}

/// Whether a remote account's own server has suspended it.
pub(super) fn is_suspended_at_origin(state: &AccountState) -> bool {
    state.profile.remote.as_ref().is_some_and(|profile| profile.suspended.is_some())
}

/// A date that another server has stated, unless it is so far ahead that it would outrank later changes.
pub(super) fn plausible(date: Option<u64>, now: Wall) -> Option<Wall> {
    date.map(Wall).filter(|date| *date <= now || fetch_may_predate(*date, now))
}

/// Stores an authentic actor document. If the account was deleted, it returns.
pub(super) async fn store(fetcher: &mut Fetcher<'_>, actor: &Actor, source: Source) -> ApiResult<Remote> {
    Box::pin(store_with(fetcher, actor, source, None)).await
}

/// [`store`], perhaps with new details.
pub(super) async fn store_with(
    fetcher: &mut Fetcher<'_>,
    actor: &Actor,
    source: Source,
    details: Option<RemoteDetails>,
) -> ApiResult<Remote> {
    let site = fetcher.site;
    let uri = actor.id.as_str();
    site.check(&actor.id)?;
    let earlier_handle = stored(site, uri).await?.map(|before| before.actor.handle);
    let handle = handle(fetcher, actor, earlier_handle.as_deref()).await?;
    // An `Update` may have arrived during that request.
    let before = stored(site, uri).await?;
    let known = before.as_ref().map(Remote::profile).unwrap_or_default();
    let reread = async || stored(site, uri).await?.ok_or_else(|| unavailable("The account is not stored yet"));
    if let Some(before) = &before
        && before.is_newer_than_caches(site.now())
    {
        match source {
            Source::Fetch => {
                if details.is_some() {
                    before.amend(|profile| profile.details = details).await?;
                }
                return reread().await;
            }
            // The document may be as old as the activity. A retry will find either the suspension or its end.
            Source::Confirmation if is_suspended_at_origin(&before.state) && !actor.suspended => {
                return Err(unavailable("Your server has just suspended this account. Try again later"));
            }
            Source::Confirmation | Source::Update(_) => {}
        }
    }
    let updated = match source {
        Source::Update(Some(date)) if Some(date) < known.updated => return reread().await,
        Source::Update(date) => date,
        Source::Fetch | Source::Confirmation => plausible(actor.updated, site.now()),
    };
    let mut profile = RemoteProfile {
        delivered: known.delivered,
        updated: updated.or(known.updated),
        ..profile(actor, details.or(known.details))
    };
    if matches!(source, Source::Update(_)) {
        profile.delivered = Some(site.now());
        // The update may be due to this setting, which only the collections show.
        profile
            .details
            .iter_mut()
            .for_each(|details| details.hides_follows = details.hides_follows.filter(|hides| *hides));
    }
    let mut draft = draft(actor, handle.clone());
    if let Some(hides) = actor.hides_from_visitors
        && site.client.supports(capability::ONE_AUDIENCE).await?
    {
        draft.web_visibility = Some(WebVisibility::hiding(hides));
    }
    let client = site.client.as_remote(uri);
    if before.as_ref().is_some_and(|before| before.state.is_deleted) {
        while client.perform(Action::Receive(Received::Return(Box::new(draft.actor.clone())))).await?.has_more {}
    }
    draft.actor.profile = before.as_ref().map(|before| before.actor.profile.clone()).unwrap_or_default();
    write(&client, draft, &profile).await?;
    match before {
        None => sanctions::apply_to_new(site, actor, handle).await?,
        Some(before) if actor.suspended || is_suspended_at_origin(&before.state) => {
            sanctions::apply_to_stored(site, before.user).await?;
        }
        Some(_) => {}
    }
    reread().await
}

/// What is stored of an actor, without its profile.
pub fn draft(actor: &Actor, handle: String) -> ActorDraft {
    ActorDraft {
        actor: RemoteActor {
            uri: actor.id.to_string(),
            handle,
            inbox: actor.shared_inbox.as_ref().unwrap_or(&actor.inbox).to_string(),
            followers: actor.followers.as_ref().map(Url::to_string),
            keys: actor.keys.iter().map(|key| (key.id.to_string(), key.pem.clone())).collect(),
            profile: Body::default(),
        },
        display_name: cut(&actor.name.replace(is_unseen, ""), limits::DISPLAY_NAME_CHARS_MAX, usize::MAX),
        about: cut(&actor.summary_text, limits::ABOUT_CHARS_MAX, limits::REMOTE_TEXT_BYTES_MAX),
        indexable: actor.indexable,
        web_visibility: None,
    }
}

/// Puts as much of a profile into an account as its record has space for, and returns the rest.
pub fn set_profile(actor: &mut RemoteActor, profile: &RemoteProfile) -> ApiResult<Vec<BodyPart>> {
    actor.profile = Body::default();
    let uri = &actor.uri;
    let list_bytes = limits::REMOTE_PARTS_MAX * (size_of::<UserId>() + 2) + 16;
    let space = limits::LARGE_RECORD_BYTES_MAX.checked_sub(tagged::encode(actor).len() + list_bytes);
    let split = space.and_then(|space| Body::split(uri, profile, space));
    let (body, parts) = split.ok_or_else(|| ApiError::unprocessable(format!("The account {uri} is too large")))?;
    actor.profile = body;
    Ok(parts)
}

/// Stores an account with a new profile. The draft has the body of the stored one.
async fn write(client: &Client, mut draft: ActorDraft, profile: &RemoteProfile) -> ApiResult<()> {
    let before = draft.actor.profile.clone();
    let parts = set_profile(&mut draft.actor, profile)?;
    if draft.actor.profile != before {
        store_parts(client, parts).await?;
    }
    Ok(client.receive(Received::Actor(Box::new(draft))).await?)
}

/// The handle of an actor. A server may name its accounts under its own domain, and under another only if that agrees.
async fn handle(fetcher: &mut Fetcher<'_>, actor: &Actor, before: Option<&str>) -> ApiResult<String> {
    let own = Handle::parse(&format!("{}@{}", actor.username, authority(&actor.id)));
    let own = own.ok_or_else(|| ApiError::unprocessable(format!("The account {} has no valid name", actor.id)))?;
    let kept = before.and_then(Handle::parse).filter(|before| before.username == own.username);
    let Ok(response) = fetcher.webfinger(&own).await else { return Ok(kept.unwrap_or(own).to_string()) };
    let other = response.subject.filter(|subject| *subject != own && response.actor.as_ref() == Some(&actor.id));
    let Some(other) = other else { return Ok(own.to_string()) };
    Ok(match fetcher.webfinger(&other).await {
        Ok(response) if response.actor.as_ref() == Some(&actor.id) => other,
        Ok(_) => own,
        Err(_) => kept.unwrap_or(own),
    }
    .to_string())
}

/// The profile of an actor.
pub fn profile(actor: &Actor, details: Option<RemoteDetails>) -> RemoteProfile {
    let text = |url: &Option<Url>| url.as_ref().map(Url::to_string);
    RemoteProfile {
        uri: actor.id.to_string(),
        url: text(&actor.url),
        note: actor.summary.clone(),
        fields: actor.fields.iter().map(|field| (field.name.clone(), field.value.clone())).collect(),
        avatar: text(&actor.icon),
        header: text(&actor.image),
        emojis: emojis(&actor.emojis),
        published: actor.published.map(Wall),
        locked: actor.locked,
        bot: actor.bot,
        group: actor.group,
        discoverable: actor.discoverable,
        outbox: text(&actor.outbox),
        details,
        delivered: None,
        updated: None,
        suspended: actor.suspended.then_some(true),
        username: Some(actor.username.clone()).filter(|name| name.contains(char::is_uppercase)),
        featured: text(&actor.featured),
        migration: Migration {
            aliases: actor.also_known_as.iter().map(Url::to_string).collect(),
            moved_to: text(&actor.moved_to),
        },
    }
}

pub(super) fn emojis(all: &[Emoji]) -> Vec<RemoteEmoji> {
    all.iter().map(|emoji| RemoteEmoji { shortcode: emoji.shortcode.clone(), url: emoji.url.to_string() }).collect()
}

/// Stores the parts of a body before the entry that names them. A request has space for only a few.
pub(super) async fn store_parts(client: &Client, parts: Vec<BodyPart>) -> ApiResult<()> {
    for (key, bytes) in parts {
        client.write(Operation::set(Collection::RemotePart, RecordKey::Id(key), Value::of(&bytes))).await?;
    }
    Ok(())
}

/// A text within both limits, ending in an ellipsis if it was longer. `None` if it is blank.
pub(super) fn cut(text: &str, chars_max: usize, bytes_max: usize) -> Option<PostText> {
    let text = convert::plain(text);
    let text = text.trim();
    if text.len() <= bytes_max && text.chars().count() <= chars_max {
        return text.parse().ok();
    }
    let start = &text[..text.floor_char_boundary(bytes_max.saturating_sub('…'.len_utf8()))];
    start.chars().take(chars_max.saturating_sub(1)).chain(['…']).collect::<String>().parse().ok()
}
