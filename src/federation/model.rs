//! Remote documents after parsing, and the rules for believing them.
//!
//! Every URL is HTTP or HTTPS, all HTML is sanitised, and no text has a control character other than a newline. Times
//! are microseconds since 1970, as the sender claims them.

use url::Url;

use crate::origin::same_origin;

/// A parsed ActivityPub document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Document {
    /// An account or a server's own actor.
    Actor(Box<Actor>),
    /// Anything that can be shown as a post, or a poll vote.
    Object(Box<Note>),
    /// An action of an actor.
    Activity(Box<Activity>),
    /// A collection or one of its pages.
    Collection(Collection),
    /// A key on its own, or from a stub actor without an inbox. Its owner must list it before it is believed.
    Key(PublicKey),
    /// An author's consent to a quote (FEP-044f).
    Stamp(Box<Stamp>),
    /// The id of a deleted object.
    Tombstone(Url),
    /// The name of a type that Gaggle ignores.
    Unsupported(String),
}

impl Document {
    /// The document's id, if it has one.
    pub fn id(&self) -> Option<&Url> {
        match self {
            Self::Actor(actor) => Some(&actor.id),
            Self::Object(note) => Some(&note.id),
            Self::Activity(activity) => activity.id.as_ref(),
            Self::Collection(collection) => collection.id.as_ref(),
            Self::Key(key) => Some(&key.id),
            Self::Stamp(stamp) => Some(&stamp.id),
            Self::Tombstone(id) => Some(id),
            Self::Unsupported(_) => None,
        }
    }

    /// Whether the document's id has the origin of `source`, the URL that served it after any redirects.
    pub fn is_from(&self, source: &Url) -> bool {
        self.id().is_some_and(|id| same_origin(id, source))
    }
}

/// A property that links to a document or embeds it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reference {
    /// Only the id. An embedded document that is incomplete or inconsistent also becomes a link.
    Link(Url),
    /// The sender's copy of the document.
    Embedded(Box<Document>),
}

impl Reference {
    /// The id of the document, if it has one.
    pub fn id(&self) -> Option<&Url> {
        match self {
            Self::Link(id) => Some(id),
            Self::Embedded(document) => document.id(),
        }
    }

    /// The embedded document, whether or not it can be believed.
    pub fn embedded(&self) -> Option<&Document> {
        match self {
            Self::Link(_) => None,
            Self::Embedded(document) => Some(document),
        }
    }

    /// The embedded document, if `source`, the URL that served the enclosing document, has its origin.
    pub fn served_by(&self, source: &Url) -> Option<&Document> {
        self.embedded().filter(|document| document.is_from(source))
    }
}

/// GoToSocial's properties by which an actor hides its public posts from visitors, and its unlisted ones.
pub(crate) const HIDES_FROM_VISITORS: [&str; 2] = ["hidesToPublicFromUnauthedWeb", "hidesCcPublicFromUnauthedWeb"];

/// A remote account.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the protocol's flags are independent")]
pub struct Actor {
    /// The actor's URI.
    pub id: Url,
    /// The claimed local part of the handle, which WebFinger must confirm.
    pub username: String,
    /// The display name as plain text; may be empty.
    pub name: String,
    /// The biography as HTML.
    pub summary: String,
    /// The biography as plain text.
    pub summary_text: String,
    /// The profile page.
    pub url: Option<Url>,
    /// Where activities for this actor go.
    pub inbox: Url,
    /// Where activities for several actors of its server go.
    pub shared_inbox: Option<Url>,
    /// The collection of its activities.
    pub outbox: Option<Url>,
    /// The collection of its followers.
    pub followers: Option<Url>,
    /// The collection of the accounts that it follows.
    pub following: Option<Url>,
    /// The collection of its pinned posts.
    pub featured: Option<Url>,
    /// The keys that name this actor as their owner and have its origin.
    pub keys: Vec<PublicKey>,
    /// Whether it approves followers manually.
    pub locked: bool,
    /// Whether it is a `Service` or an `Application`.
    pub bot: bool,
    /// Whether its server has suspended it.
    pub suspended: bool,
    /// Whether it is a `Group`.
    pub group: bool,
    /// Whether it agrees to appear in directories.
    pub discoverable: bool,
    /// Whether it agrees to full-text search of its public posts.
    pub indexable: bool,
    /// Whether it hides its public posts from visitors, and its unlisted ones, if it says either.
    pub hides_from_visitors: Option<[bool; 2]>,
    /// The avatar.
    pub icon: Option<Url>,
    /// The header image.
    pub image: Option<Url>,
    /// The profile fields.
    pub fields: Vec<Field>,
    /// The custom emoji in its profile.
    pub emojis: Vec<Emoji>,
    /// The actors that may move to this one.
    pub also_known_as: Vec<Url>,
    /// The actor that it has moved to.
    pub moved_to: Option<Url>,
    /// When it was created.
    pub published: Option<u64>,
    /// When it was last changed.
    pub updated: Option<u64>,
}

/// A key that verifies an actor's requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicKey {
    /// The id that signatures name.
    pub id: Url,
    /// The actor, which has the origin of `id`.
    pub owner: Url,
    /// The key in PEM format.
    pub pem: String,
}

/// A profile field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// The label as plain text.
    pub name: String,
    /// The value as HTML.
    pub value: String,
}

/// A custom emoji.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Emoji {
    /// Its name without colons: ASCII letters, digits, `_` and `-`.
    pub shortcode: String,
    /// Its image.
    pub url: Url,
}

/// A remote post or poll vote.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the protocol's flags are independent")]
pub struct Note {
    /// The post's URI.
    pub id: Url,
    /// Its web page.
    pub url: Option<Url>,
    /// Its author, which has the origin of `id`.
    pub author: Url,
    /// Where it addresses the public collection; see [`Note::audience`].
    pub public: PublicIn,
    /// The actors and collections in `to` and `cc`, without the public collection and without duplicates.
    pub recipients: Vec<Url>,
    /// The post that it replies to.
    pub in_reply_to: Option<Url>,
    /// The post that it quotes.
    pub quote: Option<Url>,
    /// When it was written.
    pub published: Option<u64>,
    /// When it was last edited.
    pub updated: Option<u64>,
    /// The body, including any title.
    pub html: String,
    /// `html` as plain text.
    pub text: String,
    /// The title, or the option that a vote chooses.
    pub name: Option<String>,
    /// The content warning as plain text.
    pub warning: Option<String>,
    /// Whether its media should be hidden at first.
    pub sensitive: bool,
    /// A BCP 47 language tag.
    pub language: Option<String>,
    /// The actors that it mentions.
    pub mentions: Vec<Mention>,
    /// Its hashtags, without `#`.
    pub hashtags: Vec<String>,
    /// The custom emoji that it uses.
    pub emojis: Vec<Emoji>,
    /// Its media.
    pub attachments: Vec<Attachment>,
    /// Its poll.
    pub poll: Option<Poll>,
    /// The collection of its replies.
    pub replies: Option<Reference>,
    /// The web page that it attaches for a preview.
    pub link: Option<Url>,
    /// The options of its poll exactly as a vote must name them.
    pub option_names: Vec<String>,
    /// The number of its likes.
    pub likes: Option<u32>,
    /// The number of its boosts.
    pub shares: Option<u32>,
    /// Who may interact with it.
    pub policy: Policy,
    /// Whether it names its quote as FEP-044f does, so that its server asks for consent.
    pub asks_consent: bool,
    /// The unverified [`Stamp`] of its quote.
    pub stamp: Option<Url>,
}

impl Note {
    /// Who may see the post, given its author's followers collection. Without that, a followers-only post is direct.
    pub fn audience(&self, followers: Option<&Url>) -> Audience {
        match self.public {
            PublicIn::To => Audience::Public,
            PublicIn::Cc => Audience::Unlisted,
            PublicIn::Neither if followers.is_some_and(|url| self.recipients.contains(url)) => Audience::Followers,
            PublicIn::Neither => Audience::Direct,
        }
    }

    /// The chosen option, if this is a vote in the poll at `in_reply_to`.
    pub fn vote(&self) -> Option<&str> {
        self.name.as_deref().filter(|_| self.in_reply_to.is_some() && self.html.is_empty())
    }
}

/// A post's `interactionPolicy`. An interaction without a rule is open to all readers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// Who may like it.
    pub like: Option<Rule>,
    /// Who may reply.
    pub reply: Option<Rule>,
    /// Who may boost it.
    pub boost: Option<Rule>,
    /// Who may quote it.
    pub quote: Option<Rule>,
}

/// The actors and collections that may interact in one way. The public collection has its full URI.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rule {
    /// Those who need no approval.
    pub automatic: Vec<Url>,
    /// Those whom the author approves one by one.
    pub manual: Vec<Url>,
}

/// A `QuoteAuthorization`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// Its URI.
    pub id: Url,
    /// The quoted author, who has the origin of `id`.
    pub author: Url,
    /// The post that quotes.
    pub quoting: Url,
    /// The post that is quoted.
    pub quoted: Url,
}

/// Which property of a post names the public collection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PublicIn {
    /// `to` does.
    To,
    /// Only `cc` does.
    Cc,
    /// The post is private.
    Neither,
}

/// Who may see a post.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// Everyone.
    Public,
    /// Everyone, but not in public timelines.
    Unlisted,
    /// The author's followers and the recipients.
    Followers,
    /// Only the recipients.
    Direct,
}

/// A mention of an actor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mention {
    /// The actor's URI.
    pub href: Url,
    /// The unverified handle as the sender wrote it; may be empty.
    pub name: String,
}

/// A media file of a post.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attachment {
    /// The file.
    pub url: Url,
    /// What the sender says that it is.
    pub kind: AttachmentKind,
    /// The alt text.
    pub description: Option<String>,
    /// The placeholder.
    pub blurhash: Option<String>,
    /// Width and height in pixels, neither of them zero.
    pub size: Option<(u32, u32)>,
    /// The point to keep when cropping, in hundredths from the centre.
    pub focus: Option<(i8, i8)>,
}

/// The kind of a media file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttachmentKind {
    /// A picture.
    Image,
    /// A video.
    Video,
    /// A sound recording.
    Audio,
    /// Any other file, or one of unknown kind.
    Other,
}

/// A poll and its counts.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the protocol's flags are independent")]
pub struct Poll {
    /// Each option and its votes.
    pub options: Vec<(String, u32)>,
    /// Whether a voter may choose several options.
    pub multiple: bool,
    /// When it ends or ended.
    pub ends: Option<u64>,
    /// Whether it is closed regardless of `ends`. A time in `closed` sets only `ends`, because Pleroma sends future ones.
    pub closed: bool,
    /// The number of voters.
    pub voters: Option<u32>,
}

/// An action of a remote actor.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Activity {
    /// The activity's URI. One outside the actor's origin is dropped, so that no server can claim another's ids.
    pub id: Option<Url>,
    /// Who acts.
    pub actor: Url,
    /// Whether `to` or `cc` names the public collection.
    pub is_public: bool,
    /// Whether only `cc` does.
    pub is_unlisted: bool,
    /// Whether it embeds a signature, by which another server could verify a forwarded copy. That is not checked here.
    pub is_signed: bool,
    /// The other actors and collections in `to` and `cc`.
    pub recipients: Vec<Url>,
    /// When the actor acted.
    pub published: Option<u64>,
    /// The authorization that comes with an accepted quote request.
    pub result: Option<Url>,
    /// The action and its object.
    pub kind: Kind,
}

impl Activity {
    /// Whether `reference` embeds a document that belongs to the actor. Otherwise it must be fetched from its origin.
    pub fn is_trusted(&self, reference: &Reference) -> bool {
        self.trusted(reference).is_some()
    }

    /// The embedded document, if it belongs to the actor and so is as authentic as this activity.
    pub fn trusted<'a>(&self, reference: &'a Reference) -> Option<&'a Document> {
        reference.embedded().filter(|document| match document {
            Document::Actor(actor) => actor.id == self.actor,
            Document::Object(note) => note.author == self.actor && same_origin(&note.id, &self.actor),
            Document::Activity(activity) => activity.actor == self.actor,
            Document::Key(key) => key.owner == self.actor,
            Document::Stamp(stamp) => stamp.author == self.actor,
            // These name no owner.
            Document::Collection(_) | Document::Tombstone(_) | Document::Unsupported(_) => false,
        })
    }
}

/// What an activity does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Publishes a post or votes.
    Create(Reference),
    /// Edits a post or a profile, or updates a poll's counts.
    Update(Reference),
    /// Deletes a post or the actor.
    Delete(Url),
    /// Asks to follow an actor.
    Follow(Url),
    /// Accepts a follow or a quote request.
    Accept(Reference),
    /// Rejects a follow or a quote request, or removes a follower.
    Reject(Reference),
    /// Reverts an earlier activity.
    Undo(Reference),
    /// Likes a post, or reacts to it with an emoji.
    Like(Url),
    /// Boosts a post. Groups also announce their members' activities.
    Announce(Reference),
    /// Blocks an actor.
    Block(Url),
    /// Reports accounts and posts.
    Flag {
        /// The accounts and posts.
        objects: Vec<Url>,
        /// The reason as plain text.
        comment: String,
    },
    /// Adds to a collection, for example to pin a post.
    Add {
        /// What is added.
        object: Url,
        /// The collection.
        target: Url,
    },
    /// Removes from a collection.
    Remove {
        /// What is removed.
        object: Url,
        /// The collection.
        target: Url,
    },
    /// Moves an account.
    Move {
        /// The old actor.
        object: Url,
        /// The new actor.
        target: Url,
    },
    /// Asks for permission to quote a post (FEP-044f).
    QuoteRequest {
        /// The quoted post.
        object: Url,
        /// The quoting post.
        instrument: Reference,
    },
    /// Asks for permission to reply to a post, as GoToSocial does.
    ReplyRequest {
        /// The parent.
        object: Url,
        /// The reply.
        instrument: Reference,
    },
    /// The name of a type that Gaggle ignores.
    Unsupported(String),
}

/// A collection or one of its pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Collection {
    /// Its URI, which embedded pages often lack.
    pub id: Option<Url>,
    /// The first page.
    pub first: Option<Reference>,
    /// The next page.
    pub next: Option<Url>,
    /// The usable items of this page.
    pub items: Vec<Reference>,
    /// The claimed size of the whole collection.
    pub total: Option<u64>,
    /// Whether its owner lets others see its members, although it lists none. Only Gaggle says so.
    pub is_discoverable: bool,
}
