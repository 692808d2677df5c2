//! Reads the collections of a remote account: their sizes, its pinned posts, and its outbox page by page.

use std::sync::PoisonError;
use std::time::Duration;

use url::Url;

use super::fetch::{Bounds, Fetcher};
use super::site::{Site, is_transient};
use super::{accounts, posts, verified_links};
use crate::entities::account::link_in_html;
use crate::error::{ApiError, ApiResult};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_client::v2::federation_model::{Received, remote_post_id};
use gaggle_client::v2::remote::{RemoteDetails, remote_id};
use gaggle_client::v2::{PostId, Profile};
use gaggle_federation::{Collection, Document, Kind, Note, Reference, same_origin};

/// The posts that one request wants, which is the API's largest page, and the pages that it reads for them.
const POSTS_WANTED: usize = 40;
const PAGES_MAX: usize = 20;
/// The posts that it stores on its way there.
const MISSING_MAX: usize = 200;
/// The outboxes whose next page a gateway remembers. Any other is read from its start.
const CURSORS_MAX: usize = 1_000;
/// How long the size of a collection may take.
const COUNT_WAIT: Duration = Duration::from_secs(5);

/// Stores an account again, with its counts, its verified links and its successor.
pub(super) async fn refresh(site: &Site, uri: &Url, profile: &Profile) -> ApiResult<()> {
    let fetcher = &mut Fetcher::within(site, Bounds::SINGLE);
    let actor = accounts::fetch(fetcher, uri).await?;
    let before = profile.remote.as_ref().and_then(|remote| remote.details.clone()).unwrap_or_default();
    let open = |collection: &Option<Url>| {
        let mut fetcher = fetcher.hurried(COUNT_WAIT);
        let collection = collection.clone();
        async move { fetcher.page(&Reference::Link(collection.ok_or_else(ApiError::not_found)?), uri).await }
    };

    let pages = actor.fields.iter().filter_map(|field| link_in_html(&field.value)).collect();
    // An actor can name any page as its own, and with it that page's links.
    let own = Vec::from_iter(actor.url.iter().chain([uri]).filter(|page| same_origin(page, uri)).map(Url::to_string));
    let verified = verified_links::verified(site, pages, &own, &before.verified_links);
    let (followers, following, posts, verified_links) =
        tokio::join!(open(&actor.followers), open(&actor.following), open(&actor.outbox), verified);
    let size = |collection: &ApiResult<Collection>| u32::try_from(collection.as_ref().ok()?.total?).ok();
    let details = RemoteDetails {
        followers: size(&followers).or(before.followers),
        following: size(&following).or(before.following),
        posts: size(&posts).or(before.posts),
        hides_follows: is_hidden(&followers).max(is_hidden(&following)).or(before.hides_follows),
        verified_links,
    };
    accounts::store_with(fetcher, &actor, accounts::Source::Fetch, Some(details)).await?;
    site.gateway.forget(&profile.name);
    let Some(successor) = &actor.moved_to else { return Ok(()) };
    accounts::find(fetcher, successor).await.map(drop)
}

/// Whether a server withholds the members of a collection, if its response shows that. Mastodon gives only their number,
/// and Misskey responds with 403.
fn is_hidden(collection: &ApiResult<Collection>) -> Option<bool> {
    match collection {
        Ok(collection) => {
            Some(!collection.is_discoverable && collection.first.is_none() && collection.items.is_empty())
        }
        Err(error) => (!is_transient(error) && !error.is_not_found()).then_some(true),
    }
}

/// Stores an account's newest and pinned posts, or the next ones before a date.
pub(super) async fn store_posts(site: &Site, uri: &Url, before: Option<Wall>) -> ApiResult<()> {
    let fetcher = &mut Fetcher::within(site, Bounds::PROFILE);
    let account = accounts::find(fetcher, uri).await?;
    let remote = account.state.profile.remote.unwrap_or_default();
    let own = |url: &Option<String>| url.as_ref()?.parse::<Url>().ok().filter(|url| url.origin() == uri.origin());
    let cursors = || site.federation.outbox_cursors.lock().unwrap_or_else(PoisonError::into_inner);
    let resumed = before.and_then(|_| cursors().get(&account.user).cloned());
    if let Some(start) = resumed.unwrap_or_else(|| own(&remote.outbox))
        && let Ok((_, next)) = store_pages(fetcher, start, before, POSTS_WANTED).await
    {
        let mut cursors = cursors();
        if cursors.len() >= CURSORS_MAX {
            cursors.pop_first();
        }
        cursors.insert(account.user, next);
    }
    let Some(featured) = own(&remote.featured).filter(|_| before.is_none()) else { return Ok(()) };
    let (pinned, _) = store_pages(fetcher, featured, None, limits::PINNED_MAX).await?;
    Ok(account.client.receive(Received::Pins(pinned)).await?)
}

/// Stores posts of a collection until it has enough from before a date. Returns those, and the page at which to continue.
async fn store_pages(
    fetcher: &mut Fetcher<'_>,
    start: Url,
    before: Option<Wall>,
    wanted: usize,
) -> ApiResult<(Vec<PostId>, Option<Url>)> {
    let mut next = Some(Reference::Link(start.clone()));
    let mut found = Vec::new();
    let mut missing = Vec::new();
    for _ in 0..PAGES_MAX {
        let Some(page) = next.as_ref().filter(|_| found.len() < wanted) else { break };
        let page = match fetcher.page(page, &start).await {
            Err(_) if !found.is_empty() => break,
            page => page?,
        };
        let mut items = page.items.iter();
        while found.len() < wanted
            && missing.len() < MISSING_MAX
            && let Some(item) = items.next()
        {
            let Some((post, date, note)) = read_item(fetcher, item, &start).await? else { continue };
            found.extend(before.is_none_or(|before| date < Some(before)).then_some(post));
            missing.extend(note);
        }
        if items.len() > 0 {
            break;
        }
        next = page.first.or(page.next.map(Reference::Link));
    }
    // An outbox has the newest first, and a thread must be stored from its start.
    for note in missing.iter().rev() {
        if let Err(error) = posts::store_fetched(fetcher, note).await {
            tracing::debug!(error = error.message(), "a post of a profile is skipped");
        }
    }
    found.reverse();
    Ok((found, next.map(|page| page.id().cloned().unwrap_or(start))))
}

/// The id and the date of the post in an item, and its document unless it is stored.
async fn read_item(
    fetcher: &mut Fetcher<'_>,
    item: &Reference,
    origin: &Url,
) -> ApiResult<Option<(PostId, Option<Wall>, Option<Box<Note>>)>> {
    let post = match item.embedded() {
        Some(Document::Activity(activity)) if let Kind::Create(post) = &activity.kind => post,
        Some(Document::Activity(_)) => return Ok(None),
        _ => item,
    };
    if let Some(uri) = post.id()
        && let Some(known) = posts::stored(fetcher.site, uri).await?
    {
        let view = fetcher.site.client.federated_post(UserId::NOBODY, known.clone()).await?;
        return Ok(Some((known, view.map(|view| view.created_at()), None)));
    }
    let Ok(Document::Object(note)) = fetcher.follow(post, origin).await else { return Ok(None) };
    Ok(Some((remote_post_id(remote_id(note.author.as_str()), note.id.as_str()), note.published.map(Wall), Some(note))))
}
