//! Applies the verified activities of remote accounts.

use url::Url;

use super::{account_updates, follows, moves, reports};
use crate::error::{ApiError, ApiResult};
use crate::federation::accounts::{self, Remote, Source};
use crate::federation::drafts::Via;
use crate::federation::fetch::Fetcher;
use crate::federation::reply_limits;
use crate::federation::site::{Site, unless_permanent};
use crate::federation::{consent, posts};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_client::v2::federation_model::{Object, Received, Toggle};
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::{Collection, Operation, PageOf, PostId, PostView, Timeline, Value, key_of};
use gaggle_federation::{Activity, Document, Kind, Note, Reference, same_origin};

/// How much this host has of the other hosts' writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Knowledge {
    /// It has not compared them. Only then does a reply wait for its local parent.
    Unchecked,
    /// A host is down or lags.
    Partial,
    Complete,
}

/// The result of an activity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Applied {
    /// It is stored, or ignored for good.
    Done,
    /// It needs an account, a post or a follow that this host does not know, so further writes could change the result.
    Unknown,
}

/// Applies an activity that its actor has signed.
#[expect(clippy::wildcard_enum_match_arm, reason = "any other document is not what is needed")]
pub(crate) async fn apply(
    fetcher: &mut Fetcher<'_>,
    sender: &Remote,
    activity: &Activity,
    knowledge: Knowledge,
) -> ApiResult<Applied> {
    let site = fetcher.site;
    let received = match &activity.kind {
        Kind::Create(object) | Kind::Update(object) => {
            let document = match (activity.trusted(object), object.id()) {
                (Some(document), _) => document.clone(),
                (None, Some(id)) if same_origin(id, &activity.actor) => fetcher.document(id).await?,
                (None, _) => return Ok(Applied::Done),
            };
            return match document {
                Document::Actor(actor) if activity.is_trusted(object) => {
                    Box::pin(account_updates::apply(fetcher, activity, &actor)).await.map(|()| Applied::Done)
                }
                Document::Actor(actor) if actor.id == activity.actor => {
                    accounts::store(fetcher, &actor, Source::Fetch).await.map(|_| Applied::Done)
                }
                Document::Object(note) if note.author == activity.actor => {
                    Box::pin(post(fetcher, sender, &note, via(activity), knowledge)).await
                }
                _ => Ok(Applied::Done),
            };
        }
        Kind::Delete(object) if *object == activity.actor => {
            return Ok(sender.client.finish_deletion().await.map(|_| Applied::Done)?);
        }
        Kind::Delete(object) => same_origin(object, &activity.actor).then(|| Received::Delete(object.to_string())),
        Kind::Announce(_) if !activity.is_public => Box::pin(private_boost(fetcher, sender, activity)).await?,
        Kind::Follow(_) | Kind::Block(_) | Kind::Like(_) | Kind::Announce(_) => {
            let toggle = toggle_with_fetch(fetcher, sender, activity).await?;
            toggle.map(|toggle| match toggle {
                Toggle::Boost(post) if activity.is_unlisted => Received::UnlistedBoost(id_of(site, activity), post),
                toggle => Received::Toggle(id_of(site, activity), toggle),
            })
        }
        Kind::Undo(object) => undo(site, activity, object).await?,
        Kind::Accept(object) | Kind::Reject(object) if follower(site, object).await?.is_none() => {
            return consent::apply_response(site, sender, activity, object).await.map(|()| Applied::Done);
        }
        Kind::Accept(follow) => return Box::pin(accept(site, sender, follow, knowledge)).await.map(|()| Applied::Done),
        Kind::Reject(follow) => follower(site, follow).await?.map(Received::Reject),
        Kind::Flag { objects, comment } => {
            let report = reports::of(site, sender, objects, comment).await?;
            report.map(|report| Received::Report(id_of(site, activity), report))
        }
        Kind::Add { object, target } | Kind::Remove { object, target } => {
            return pin(fetcher, sender, &activity.kind, object, target).await.map(|()| Applied::Done);
        }
        Kind::Move { object, target } if *object == activity.actor => {
            return move_followers(fetcher, object, target).await.map(|()| Applied::Done);
        }
        Kind::QuoteRequest { object, instrument } => {
            return Box::pin(consent::decide(fetcher, sender, activity, object, instrument))
                .await
                .map(|()| Applied::Done);
        }
        Kind::ReplyRequest { object, instrument } => {
            let decided = Box::pin(reply_limits::decide(fetcher, sender, activity, object, instrument)).await;
            return decided.map(|()| Applied::Done);
        }
        Kind::Move { .. } | Kind::Unsupported(_) => None,
    };
    let Some(received) = received else { return Ok(Applied::Done) };
    let needs_follower = undoes_boost_for_followers(activity, &received);
    Box::pin(follows::receive(site, sender, received)).await?;
    Ok(if needs_follower && !sender.state.is_followed { Applied::Unknown } else { Applied::Done })
}

/// Whether an activity undoes a boost that only followers want. If that was deferred, the `Undo` must wait behind it,
/// because an early `Undo` counts for only eight days.
fn undoes_boost_for_followers(activity: &Activity, received: &Received) -> bool {
    let (Kind::Undo(object), Received::Undo(_, toggle)) = (&activity.kind, received) else { return false };
    let Some(Document::Activity(undone)) = object.embedded() else { return false };
    boosted(undone).is_some() && (toggle.is_none() || !undone.is_public)
}

async fn undo(site: &Site, activity: &Activity, object: &Reference) -> ApiResult<Option<Received>> {
    Ok(match (activity.trusted(object), object.id()) {
        (Some(Document::Activity(undone)), _) if matches!(undone.kind, Kind::Accept(_)) => {
            let Kind::Accept(follow) = &undone.kind else { return Ok(None) };
            follower(site, follow).await?.map(Received::Reject)
        }
        // The id suffices if the copy is incomplete, or names a post that is not stored yet.
        (Some(Document::Activity(undone)), _) => Some(Received::Undo(id_of(site, undone), toggle(site, undone).await?)),
        (_, id) => id.map(|id| Received::Undo(id.to_string(), None)),
    })
}

/// Converts a followers-only boost. A boost that is addressed only to individual accounts is ignored.
async fn private_boost(fetcher: &mut Fetcher<'_>, sender: &Remote, activity: &Activity) -> ApiResult<Option<Received>> {
    let is_for_followers =
        activity.recipients.iter().any(|uri| sender.actor.followers.as_deref() == Some(uri.as_str()));
    let Some(object) = boosted(activity).filter(|_| is_for_followers) else {
        return Ok(None);
    };
    check_followed(sender)?;
    Ok(Some(Received::PrivateBoost(id_of(fetcher.site, activity), find_boosted(fetcher, activity, object).await?)))
}

/// The post with this URI that an activity boosts. Mastodon embeds an author's own followers-only post, which it would not
/// serve to this site.
async fn find_boosted(fetcher: &mut Fetcher<'_>, activity: &Activity, uri: &Url) -> ApiResult<PostId> {
    if let Kind::Announce(object) = &activity.kind
        && let Some(Document::Object(note)) = activity.trusted(object)
        && posts::stored(fetcher.site, uri).await?.is_none()
    {
        return posts::store_fetched(fetcher, note).await;
    }
    posts::find(fetcher, uri).await
}

/// The URI of an activity. An activity without one gets a new id, so its redelivery is not recognised.
fn id_of(site: &Site, activity: &Activity) -> String {
    activity.id.as_ref().map_or_else(|| site.client.new_request_id().into(), Url::to_string)
}

pub(crate) fn via(activity: &Activity) -> Via {
    let key = || key_of(activity.id.as_ref().map_or("", Url::as_str));
    if matches!(activity.kind, Kind::Update(_)) { Via::Update(key()) } else { Via::Create }
}

/// Stores a vote, or a post whose author is followed here or that refers to a local account or a stored post.
pub(crate) async fn post(
    fetcher: &mut Fetcher<'_>,
    author: &Remote,
    note: &Note,
    via: Via,
    knowledge: Knowledge,
) -> ApiResult<Applied> {
    let site = fetcher.site;
    let mut known = posts::references(fetcher.site, note).await?;
    if let Some(option) = note.vote() {
        let poll = known.parent.filter(|_| note.in_reply_to.as_ref().is_some_and(|uri| site.is_local(uri)));
        let Some(poll) = poll else { return Ok(Applied::Unknown) };
        author.client.receive(Received::Vote(note.id.to_string(), poll, option.to_owned())).await?;
        return Ok(Applied::Done);
    }
    let named = note.recipients.iter().chain(note.mentions.iter().map(|mention| &mention.href));
    let is_wanted = author.state.is_followed
        || known.parent.is_some()
        || known.quote.is_some()
        || (!known.accounts.is_empty() && named.clone().any(|uri| site.is_local(uri)))
        || posts::stored(site, &note.id).await?.is_some();
    let lacks_parent = known.parent.is_none() && note.in_reply_to.as_ref().is_some_and(|uri| site.is_local(uri));
    if !is_wanted || (lacks_parent && knowledge == Knowledge::Unchecked) {
        return Ok(Applied::Unknown);
    }
    if knowledge == Knowledge::Partial {
        // Only the absent host may know some of these, and a post cannot gain recipients later.
        let local = named.filter_map(|uri| Object::of_local_uri(site.base(), uri.as_str())?.into_account());
        known.add_accounts(local.take(limits::POST_RECIPIENTS_MAX));
    }
    let parent = known.parent.clone().filter(|_| matches!(via, Via::Create));
    let stored = posts::store(fetcher, author, note, known, via).await;
    if let Some(parent) = parent {
        Box::pin(reply_limits::respond_to_create(site, author, note, &parent, &stored)).await?;
    }
    stored.map(|()| Applied::Done)
}

/// The post that an activity boosts. A group announces the activities of its members.
pub(crate) fn boosted(activity: &Activity) -> Option<&Url> {
    let Kind::Announce(object) = &activity.kind else { return None };
    match object.embedded() {
        Some(Document::Activity(inner)) => {
            if let Kind::Create(post) = &inner.kind {
                post.id()
            } else {
                None
            }
        }
        _ => object.id(),
    }
}

/// The toggle that an activity turns on. Follows, blocks and likes of remote objects are left to their own servers.
async fn toggle(site: &Site, activity: &Activity) -> ApiResult<Option<Toggle>> {
    let uri = if let Kind::Follow(object) | Kind::Block(object) | Kind::Like(object) = &activity.kind {
        Some(object).filter(|uri| site.is_local(uri))
    } else {
        boosted(activity)
    };
    let Some(uri) = uri else { return Ok(None) };
    Ok(match (&activity.kind, site.client.lookup_uri(uri.as_str()).await?) {
        (_, None) if site.is_local(uri) => return Err(ApiError::not_found()),
        (Kind::Follow(_), Some(Object::Account(user))) => Some(Toggle::Follow(user)),
        (Kind::Block(_), Some(Object::Account(user))) => Some(Toggle::Block(user)),
        (Kind::Like(_), Some(Object::Post(post))) => Some(Toggle::Like(post)),
        (Kind::Announce(_), Some(Object::Post(post))) => Some(Toggle::Boost(post)),
        (_, _) => None,
    })
}

/// Like [`toggle`], but fetches an unknown post that a followed account boosts. Pixelfed identifies that post by the URL
/// of its web page.
async fn toggle_with_fetch(
    fetcher: &mut Fetcher<'_>,
    sender: &Remote,
    activity: &Activity,
) -> ApiResult<Option<Toggle>> {
    let known = toggle(fetcher.site, activity).await?;
    if let Some(object) = boosted(activity).filter(|_| known.is_none()) {
        check_followed(sender)?;
        return Ok(unless_permanent(find_boosted(fetcher, activity, object).await)?.map(Toggle::Boost));
    }
    Ok(known)
}

/// Fails with 404 unless a local account follows the sender.
fn check_followed(sender: &Remote) -> ApiResult<()> {
    sender.state.is_followed.then_some(()).ok_or_else(ApiError::not_found)
}

/// The local account whose follow an `Accept` or a `Reject` names. The id of a follow starts with that account's URI, unless
/// a former server has sent it.
async fn follower(site: &Site, follow: &Reference) -> ApiResult<Option<UserId>> {
    let account = |uri: &str| Object::of_local_uri(site.base(), uri)?.into_account();
    if let Some(Document::Activity(inner)) = follow.embedded() {
        return Ok(account(inner.actor.as_str()).filter(|_| matches!(inner.kind, Kind::Follow(_))));
    }

    let Some(id) = follow.id().filter(|id| site.is_local(id)).map(Url::as_str) else { return Ok(None) };
    match id.split_once("/follows/").and_then(|(actor, _)| account(actor)) {
        Some(user) => Ok(Some(user)),
        None => Ok(site.alias(Alias::Follower.key(id)).await?.and_then(|user| user.parse().ok())),
    }
}

async fn accept(site: &Site, sender: &Remote, follow: &Reference, knowledge: Knowledge) -> ApiResult<()> {
    let Some(follower) = follower(site, follow).await? else { return Ok(()) };
    match follows::accept(site, sender, follower, follow).await {
        Err(error) if error.is_not_found() && knowledge == Knowledge::Complete => {
            follows::disown(site, sender, follower, follow).await
        }
        result => result,
    }
}

async fn pin(fetcher: &mut Fetcher<'_>, sender: &Remote, kind: &Kind, object: &Url, target: &Url) -> ApiResult<()> {
    if sender.state.profile.remote.as_ref().and_then(|remote| remote.featured.as_deref()) != Some(target.as_str()) {
        return Ok(());
    }
    // The pins of a suspended account cannot be read.
    if sender.state.is_suspended && matches!(kind, Kind::Remove { .. }) {
        let Some(post) = posts::stored(fetcher.site, object).await? else { return Ok(()) };
        return Ok(sender.client.write(Operation::set_post(Collection::Pin, post, Value::Off)).await.map(drop)?);
    }
    let list = Timeline::PinnedBy(format!("~{}", sender.user));
    let pinned = sender.client.page(list, PageOf::Newest { before: None }, limits::ANSWER_POSTS_MAX).await?;
    let mut pinned: Vec<_> = pinned.iter().map(PostView::post_id).collect();
    let known = posts::stored(fetcher.site, object).await?;
    pinned.retain(|post| Some(post) != known.as_ref());
    if matches!(kind, Kind::Add { .. }) {
        pinned.insert(0, posts::find(fetcher, object).await?);
    }
    Ok(sender.client.receive(Received::Pins(pinned)).await?)
}

/// Makes an account's local followers follow its successor, if the successor lists it as an alias. A retry continues an
/// interrupted move.
async fn move_followers(fetcher: &mut Fetcher<'_>, from: &Url, to: &Url) -> ApiResult<()> {
    let site = fetcher.site;
    let old = accounts::refresh(fetcher, from).await?;
    let new = match site.client.lookup_uri(to.as_str()).await?.and_then(Object::into_account) {
        Some(user) if site.is_local(to) => site.client.account_state(user).await?.ok_or_else(ApiError::not_found)?,
        Some(_) | None => moves::with_aliases(fetcher, to).await?,
    };
    if from == to || !new.migration.aliases.contains(&old.actor.uri) {
        return Ok(());
    }
    let old = accounts::stored(site, from.as_str()).await?.unwrap_or(old);
    old.amend(|profile| {
        profile.migration.moved_to = Some(to.to_string());
        profile.delivered = Some(site.now());
    })
    .await?;
    site.gateway.forget(&old.state.profile.name);
    moves::carry_over(site, old.user, new.profile.user).await
}
