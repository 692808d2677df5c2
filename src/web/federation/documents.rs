//! Local accounts and posts as ActivityPub documents.

use serde_json::Value as Json;

use super::consent;
use super::reply_limits;
use super::site::{ActorKey, Site};
use crate::entities::account::{Preferences, account, named};
use crate::entities::attachment::original_url;
use crate::entities::{emoji, status, tag};
use crate::error::ApiResult;
use crate::former::post_uri;
use gaggle_base::capability;
use gaggle_base::id::{Language, UserId};
use gaggle_base::limits;
use gaggle_client::v2::PostId;
use gaggle_client::v2::Profile;
use gaggle_client::v2::federation_model::{AccountState, Object};
use gaggle_client::v2::former::FormerAccount;
use gaggle_client::v2::{Attachment, MediaFiles, PollView, PostView, QuotePolicy, Visibility, reads};
use gaggle_federation::PUBLIC;
use gaggle_federation::discovery::published_name;
use gaggle_federation::outgoing::{
    self, ActorType, LocalActor, LocalAttachment, LocalEmoji, LocalNote, LocalPoll, LocalTag,
};

fn base_actor(site: &Site, key: ActorKey, id: String, inbox: String, outbox: String) -> LocalActor {
    let shared_inbox = format!("{}/inbox", site.base());
    let public_pem = key.key.public_pem();
    LocalActor { key_id: key.id, id, inbox, outbox, shared_inbox, public_pem, ..LocalActor::default() }
}

pub(super) fn server_actor(site: &Site) -> Json {
    let id = site.server_actor();
    let inbox = format!("{}/inbox", site.base());
    outgoing::actor(&LocalActor {
        kind: ActorType::Application,
        username: site.identity.actor.name.clone(),
        locked: true,
        ..base_actor(site, site.server_key(), id.clone(), inbox, format!("{id}/outbox"))
    })
}

/// The name in the handle of a local account.
pub(super) fn username(profile: &Profile) -> String {
    crate::former::spelling(profile.user, &profile.name).unwrap_or_else(|| published_name(&profile.name))
}

/// What is served at the id of a key that has a path of its own: the key, and nothing else of its account.
pub(super) async fn key_alone(site: &Site, account: &FormerAccount) -> ApiResult<Json> {
    let ActorKey { id, key } = site.key_of(&account.uri).await?;
    Ok(serde_json::json!({
        "id": account.uri,
        "type": "Person",
        "preferredUsername": account.name,
        "publicKey": {"id": id, "owner": account.uri, "publicKeyPem": key.public_pem()},
    }))
}

pub(super) async fn actor(
    site: &Site,
    AccountState { profile, migration, is_suspended, version, .. }: &AccountState,
) -> ApiResult<Json> {
    let user = profile.user;
    let id = site.account_uri(user);
    let key = site.key_of(&id).await?;
    let bare = LocalActor {
        username: username(profile),
        followers: Some(site.collection(user, "followers")),
        following: Some(site.collection(user, "following")),
        ..base_actor(site, key, id, site.collection(user, "inbox"), site.collection(user, "outbox"))
    };
    if *is_suspended {
        return Ok(outgoing::actor(&LocalActor { suspended: true, locked: true, ..bare }));
    }
    let preferences = Preferences::of(profile);
    let pictures = site.gateway.site().await;
    // The entity has the bio and the fields as HTML.
    let entity = account(profile, site.base(), &pictures);
    let text = |value: &Json| value.as_str().unwrap_or_default().to_owned();
    let each = |name: &str| entity[name].as_array().cloned().unwrap_or_default();
    let picture = |files: Option<&MediaFiles>| original_url(files?, user, site.base());
    Ok(outgoing::actor(&LocalActor {
        kind: if preferences.bot { ActorType::Service } else { ActorType::Person },
        name: profile.display_name.clone(),
        summary: text(&entity["note"]),
        url: Some(text(&entity["url"])),
        featured: Some(site.collection(user, "featured")),
        locked: profile.locked,
        discoverable: preferences.discoverable,
        indexable: profile.search_opt_out.is_none(),
        // A primary of the last release does not report that choice.
        hides_from_visitors: (*version >= Some(capability::ONE_AUDIENCE))
            .then(|| profile.web_visibility.unwrap_or_default().hides()),
        published: Some(profile.created_at().0),
        icon: picture(profile.avatar.as_deref()),
        image: picture(profile.header.as_deref()),
        fields: each("fields").iter().map(|field| (text(&field["name"]), text(&field["value"]))).collect(),
        emojis: emojis(&each("emojis")),
        attribution_domains: profile
            .extras
            .as_ref()
            .map(|extras| extras.attribution_domains.clone())
            .unwrap_or_default(),
        also_known_as: migration.aliases.clone(),
        moved_to: migration.moved_to.clone(),
        ..bare
    }))
}

fn emojis(entities: &[Json]) -> Vec<LocalEmoji> {
    let emoji = |one: &Json| {
        Some(LocalEmoji { shortcode: one["shortcode"].as_str()?.into(), url: one["url"].as_str()?.into() })
    };
    entities.iter().filter_map(emoji).collect()
}

/// The `to` and `cc` of something with this visibility.
pub(super) fn addressing(site: &Site, author: UserId, visibility: Visibility, others: Vec<String>) -> [Vec<String>; 2] {
    let public = vec![PUBLIC.to_owned()];
    let followers = vec![site.collection(author, "followers")];
    match visibility {
        Visibility::Public => [public, [followers, others].concat()],
        Visibility::Unlisted => [followers, [public, others].concat()],
        Visibility::Private => [followers, others],
        Visibility::Direct => [others, Vec::new()],
    }
}

/// A federated post.
pub(super) async fn note(site: &Site, post: &PostView) -> ApiResult<LocalNote> {
    let base = site.base();
    let details = &post.details;
    let how = post.details.presentation.as_deref();
    let mut names = status::names([post]);
    // Other servers notify only those whom a post mentions.
    let parent_author = details.reply_to.as_ref().map(|parent| parent.author).filter(|author| *author != details.user);
    let parent_author = match parent_author.filter(|_| !post.visibility().is_restricted()) {
        Some(user) => site.client.account_state(user).await?.map(|state| state.profile.name.to_lowercase()),
        None => None,
    };
    names.extend(parent_author.clone());
    let accounts = site.gateway.accounts_named(&site.identity.base, names).await?;
    let mention = |name: String| {
        let profile = &named(&accounts, &name)?.profile;
        Some(match &profile.remote {
            Some(remote) => LocalTag { href: remote.uri.clone(), name: profile.name.clone() },
            None => {
                let name = format!("{}@{}", username(profile), site.identity.domain);
                LocalTag { href: site.account_uri(profile.user), name }
            }
        })
    };
    let mut mentioned = status::mentioned(post);
    mentioned.extend(parent_author);
    let mentions: Vec<LocalTag> = mentioned.into_iter().filter_map(mention).collect();
    let [to, cc] =
        addressing(site, details.user, post.visibility(), mentions.iter().map(|one| one.href.clone()).collect());
    let parent = details.reply_to.iter().cloned().map(Object::Post).collect();
    let parent = site.client.read(reads::federation::uris(parent)).await?;
    let hashtags = tag::of_post(post).into_iter().take(limits::POST_TOPICS_MAX);
    let pictures = site.gateway.site().await;
    let id = post.post_id();
    let options = details.poll.iter().flat_map(|view| &view.poll.options).map(String::as_str);
    let used = emoji::used_in(status::texts_with_emoji(post).chain(options), &pictures, base);
    let note = LocalNote {
        likes: details.likes,
        shares: details.boosts,
        id: post_uri(base, &id),
        url: Some(status::url(post, base)),
        author: site.account_uri(details.user),
        to,
        cc,
        in_reply_to: parent.into_iter().flatten().next(),
        html: status::text_as_html(post, &accounts, base),
        language: how.and_then(|how| how.language.as_ref()).map(Language::to_string),
        warning: post.warning().map(str::to_owned),
        sensitive: how.is_some_and(|how| how.sensitive),
        published: post.created_at().0,
        updated: post.edited_at().map(|at| at.0),
        mentions,
        hashtags: hashtags.map(|name| LocalTag { href: format!("{base}/tags/{name}"), name }).collect(),
        emojis: emojis(&used),
        attachments: post.attachments().iter().filter_map(|one| attachment(one, details.user, base)).collect(),
        poll: details.poll.as_deref().map(|view| poll(site, view)),

        replies: Some(site.collection(details.user, &format!("replies/{}", id.slug()))),
        ..LocalNote::default()
    };
    with_consent(site, post, &id, note).await
}

/// Adds a post's quote, its stamps and its own policy.
async fn with_consent(site: &Site, post: &PostView, id: &PostId, mut note: LocalNote) -> ApiResult<LocalNote> {
    let details = &post.details;
    note.quote = details.federated.as_ref().and_then(|federated| federated.pending_quote.clone());
    note.revoked_quote = details.federated.as_ref().and_then(|federated| federated.revoked_quote.clone());
    if let Some(link) = details.federated.as_ref().and_then(|federated| federated.unasked_quote.as_ref()) {
        // No stamp will come, and Mastodon would show the quote as pending for ever.
        note.html += &status::quote_link(link);
    } else if let Some(quoted) = post.quoted()
        && let Some(federated) = &quoted.details.federated
    {
        note.quote = Some(federated.uri.clone());
        note.quote_authorization = match federated.remote {
            Some(_) => consent::stamps(site, &quoted.post_id(), id).await?.quote,
            None if quoted.details.user == details.user => None,
            None => Some(site.stamp_uri(quoted.details.user, id).await?),
        };
    }
    if let Some(parent) = &details.reply_to {
        note.reply_authorization = consent::stamps(site, parent, id).await?.reply;
        if note.in_reply_to.is_some() && parent.author != id.author && reply_limits::is_limited(site, parent).await? {
            note.reply_authorization = Some(reply_limits::stamp_uri(site, parent.author, id));
        }
    }
    note.can_reply = reply_limits::published(site, post, &note);
    note.can_quote = match details.quote_policy {
        Some(QuotePolicy::Public) => vec![PUBLIC.to_owned()],
        Some(QuotePolicy::Followers) => vec![site.collection(details.user, "followers")],
        Some(QuotePolicy::Nobody) | None => Vec::new(),
    };
    Ok(note)
}

fn attachment(attachment: &Attachment, owner: UserId, base: &str) -> Option<LocalAttachment> {
    Some(LocalAttachment {
        url: original_url(&attachment.files, owner, base)?,
        media_type: attachment.files.original.as_ref()?.content_type.clone(),
        description: attachment.description.clone(),
        blurhash: attachment.blurhash.clone(),
        size: attachment.size,
        focal_point: attachment.focus.map(|(x, y)| (f64::from(x) / 100.0, f64::from(y) / 100.0)),
    })
}

fn poll(site: &Site, view: &PollView) -> LocalPoll {
    let counts = view.counts.iter().flatten().copied().chain(std::iter::repeat(0));
    LocalPoll {
        options: view.poll.options.iter().cloned().zip(counts).collect(),
        multiple: view.poll.multiple,
        ends: Some(view.ends.0),
        closed: view.has_ended(site.now()).then_some(view.ends.0),
        voters: view.voters,
    }
}

/// The `Create` or `Update` of a post.
pub(super) fn activity_of(kind: &str, id: &str, note: &LocalNote) -> Json {
    let mut activity = outgoing::activity(kind, id, &note.author, outgoing::note(note), &note.to, &note.cc);
    activity["published"] = outgoing::timestamp(note.updated.unwrap_or(note.published)).into();
    activity
}

pub(super) fn create(note: &LocalNote) -> Json {
    activity_of("Create", &format!("{}/activity", note.id), note)
}
