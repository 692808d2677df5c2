//! The actor documents of local accounts and of the server.

use serde_json::{Value, json};

use super::common::{LocalEmoji, emoji, image, object, timestamp};
use crate::model::HIDES_FROM_VISITORS;

/// What kind of actor a document describes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ActorType {
    /// A user.
    #[default]
    Person,
    /// A bot.
    Service,
    /// The server itself.
    Application,
}

/// The input of [`actor`].
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the protocol's flags are independent")]
pub struct LocalActor {
    /// The actor's URI.
    pub id: String,
    /// Its type.
    pub kind: ActorType,
    /// The local part of its handle.
    pub username: String,
    /// The display name as plain text.
    pub name: String,
    /// The biography as HTML.
    pub summary: String,
    /// The profile page.
    pub url: Option<String>,
    /// Its inbox.
    pub inbox: String,
    /// The server's shared inbox.
    pub shared_inbox: String,
    /// Its outbox.
    pub outbox: String,
    /// The collection of its followers.
    pub followers: Option<String>,
    /// The collection of the accounts that it follows.
    pub following: Option<String>,
    /// The collection of its pinned posts.
    pub featured: Option<String>,
    /// The id of its key.
    pub key_id: String,
    /// Its public key in PEM format.
    pub public_pem: String,
    /// Whether it approves followers manually.
    pub locked: bool,
    /// Whether it may appear in directories.
    pub discoverable: bool,
    /// Whether its public posts may be searched.
    pub indexable: bool,
    /// Whether it hides its public posts from visitors, and its unlisted ones.
    pub hides_from_visitors: Option<[bool; 2]>,
    /// When it was created.
    pub published: Option<u64>,
    /// The avatar.
    pub icon: Option<String>,
    /// The header image.
    pub image: Option<String>,
    /// Each profile field's plain name and HTML value.
    pub fields: Vec<(String, String)>,
    /// The custom emoji in its profile.
    pub emojis: Vec<LocalEmoji>,
    /// The sites whose pages may name it as their author.
    pub attribution_domains: Vec<String>,
    /// The actors that may move to this one.
    pub also_known_as: Vec<String>,
    /// The actor that it has moved to.
    pub moved_to: Option<String>,
    /// Whether moderators have suspended it.
    pub suspended: bool,
}

/// An actor document.
pub fn actor(actor: &LocalActor) -> Value {
    let kind = match actor.kind {
        ActorType::Person => "Person",
        ActorType::Service => "Service",
        ActorType::Application => "Application",
    };
    let field = |(name, value): &(String, String)| json!({ "type": "PropertyValue", "name": name, "value": value });
    object(json!({
        "id": actor.id,
        "type": kind,
        "preferredUsername": actor.username,
        "name": actor.name,
        "summary": actor.summary,
        "url": actor.url,
        "inbox": actor.inbox,
        "endpoints": { "sharedInbox": actor.shared_inbox },
        "outbox": actor.outbox,
        "followers": actor.followers,
        "following": actor.following,
        "featured": actor.featured,
        "publicKey": { "id": actor.key_id, "owner": actor.id, "publicKeyPem": actor.public_pem },
        "manuallyApprovesFollowers": actor.locked,
        "discoverable": actor.discoverable,
        "indexable": actor.indexable,
        HIDES_FROM_VISITORS[0]: actor.hides_from_visitors.map(|[public, _]| public),
        HIDES_FROM_VISITORS[1]: actor.hides_from_visitors.map(|[_, unlisted]| unlisted),
        "attributionDomains": Some(&actor.attribution_domains).filter(|all| !all.is_empty()),
        "published": actor.published.map(timestamp),
        "icon": actor.icon.as_deref().map(image),
        "image": actor.image.as_deref().map(image),
        "attachment": actor.fields.iter().map(field).collect::<Value>(),
        "tag": actor.emojis.iter().map(emoji).collect::<Value>(),
        "alsoKnownAs": actor.also_known_as,
        "movedTo": actor.moved_to,
        "suspended": actor.suspended.then_some(true),
    }))
}
