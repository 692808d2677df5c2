//! What gateways and primaries exchange for federation: received activities, the outbox, and the site's own records.
//!
//! The engine knows no ActivityPub document. A gateway checks and translates each, in both directions.

use minicbor::{Decode, Encode};

use super::activity_id::Purpose;
use super::consent::{Decision, Interaction};
use super::former::{self, Takeover};
use super::key::key_of;
use super::posts::poll::Poll;
use super::posts::post::{PostId, Presentation, Visibility};
use super::remote::{Body, BodyPart, Migration, RemoteActor, RemoteContent, RemotePost, RemoteState, RemoteTally};
use super::users::account::Profile;
use super::users::admin::Report;
use gaggle_base::id::{EntryId, PostText, UserId};
use gaggle_base::limits;
use gaggle_base::positional;
use gaggle_base::time::{Hlc, Wall, micros};

/// The key of the only [`FederationSite`] record.
pub const SITE_KEY: UserId = UserId::NOBODY;

/// The site's identity towards other servers. Only a takeover replaces it. It has no `Debug`, because it holds a private key.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct FederationSite {
    /// The base of all its URIs, such as `https://social.example`.
    #[n(0)]
    pub url: String,
    /// The RSA key with which all its accounts sign, as PKCS #8.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub key: Vec<u8>,
    /// The domain in its handles, if that is not the host of its URL.
    #[n(2)]
    pub handle_domain: Option<String>,
    /// Set if the site has taken another server over.
    #[n(3)]
    pub takeover: Option<Takeover>,
}

impl FederationSite {
    /// The actor that signs the site's fetches. No account can have its name.
    pub fn actor(&self) -> former::FormerAccount {
        if let Some(takeover) = &self.takeover {
            return takeover.actor.clone();
        }
        let uri = format!("{}/actor", self.url);
        former::FormerAccount {
            key_id: format!("{uri}#main-key"),
            uri,
            name: "gaggle.site".to_owned(),
            id: String::new(),
        }
    }
}

/// The URI of a local account. It has no name, which a merge could change.
pub fn account_uri(base: &str, user: UserId) -> String {
    format!("{base}/@~{user}")
}

/// Whether a URI has the form of an [`account_uri`], or starts with one. Such a server never reuses the id of an activity.
pub fn is_of_gaggle(uri: &str) -> bool {
    uri.split('/').nth(3).and_then(|first| first.strip_prefix("@~")).is_some_and(|id| id.parse::<UserId>().is_ok())
}

/// The URI of a local post.
pub fn post_uri(base: &str, post: &PostId) -> String {
    format!("{}/{}", account_uri(base, post.author), post.slug())
}

/// The id that a remote post gets when it is first stored.
pub fn remote_post_id(author: UserId, uri: &str) -> PostId {
    PostId { author, request: Purpose::Activity.id(key_of(uri)) }
}

/// What a URI names.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Object {
    #[n(0)]
    Account(#[n(0)] UserId),
    #[n(1)]
    Post(#[n(0)] PostId),
}

impl Object {
    pub fn into_account(self) -> Option<UserId> {
        if let Self::Account(user) = self { Some(user) } else { None }
    }

    pub fn into_post(self) -> Option<PostId> {
        if let Self::Post(post) = self { Some(post) } else { None }
    }

    /// The inverse of [`account_uri`] and [`post_uri`]. It also reads the URIs of a [`former`] server.
    pub fn of_local_uri(base: &str, uri: &str) -> Option<Self> {
        let path = uri.strip_prefix(base)?;
        if let Some((actor, rest)) = former::split_at_actor(path) {
            let user = former::former_user(&format!("{base}{actor}"));
            if rest.is_empty() {
                return Some(Self::Account(user));
            }
            let (post, rest) = former::split_at_post(user, rest)?;
            return rest.is_empty().then_some(Self::Post(post));
        }

        let path = path.strip_prefix("/@~")?;
        match path.split_once('/') {
            None => path.parse().ok().map(Self::Account),
            Some((user, slug)) => {
                PostId::from_slug(slug).filter(|post| Ok(post.author) == user.parse()).map(Self::Post)
            }
        }
    }
}

/// What admins have decided about a domain and its subdomains. The key of its record is the [`key_of`] the domain.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "as the API has them")]
pub struct DomainRule {
    /// In lowercase ASCII, perhaps with a port.
    #[n(0)]
    pub domain: String,
    #[n(1)]
    pub severity: Severity,
    #[n(2)]
    pub rejects_media: bool,
    #[n(3)]
    pub rejects_reports: bool,
    #[n(4)]
    pub public_comment: String,
    #[n(5)]
    pub private_comment: String,
    /// `Some(true)` if the published list shows only a part of the domain. Since cluster version 18.
    #[n(6)]
    pub is_obfuscated: Option<bool>,
}

impl DomainRule {
    /// A rule with no further measures and no comments.
    pub fn new(domain: String, severity: Severity) -> Self {
        Self {
            domain,
            severity,
            rejects_media: false,
            rejects_reports: false,
            public_comment: String::new(),
            private_comment: String::new(),
            is_obfuscated: None,
        }
    }

    /// The names whose rules cover `host` or `host:port`, the nearest first.
    pub fn covering(domain: &str) -> impl Iterator<Item = &str> {
        let host = domain.rsplit_once(':').filter(|_| !domain.ends_with(']')).map_or(domain, |(host, _)| host);
        let parents = std::iter::successors(Some(host.trim_end_matches('.')), |name| Some(name.split_once('.')?.1));
        std::iter::once(domain).chain(parents)
    }

    /// Whether it lets anything through that another rule stops.
    pub fn is_milder_than(&self, other: &Self) -> bool {
        let accepts_more =
            (other.rejects_media && !self.rejects_media) || (other.rejects_reports && !self.rejects_reports);
        self.severity < other.severity || (self.severity != Severity::Suspend && accepts_more)
    }

    /// What an import stores for this row of a block list, given the rule that applies to its domain. A list never
    /// weakens a rule, so a row below a parent gets that parent's measures, and is not stored unless it adds one.
    pub fn imported_over(self, applied: Option<&Self>) -> Option<Self> {
        match applied {
            Some(own) if own.domain == self.domain => Some(Self {
                severity: self.severity.max(own.severity),
                rejects_media: self.rejects_media || own.rejects_media,
                rejects_reports: self.rejects_reports || own.rejects_reports,
                public_comment: if self.public_comment.is_empty() {
                    own.public_comment.clone()
                } else {
                    self.public_comment
                },
                is_obfuscated: self.is_obfuscated.or(own.is_obfuscated),
                ..own.clone()
            }),
            Some(parent) if self.is_milder_than(parent) && !parent.is_milder_than(&self) => None,
            Some(parent) => Some(Self {
                severity: self.severity.max(parent.severity),
                rejects_media: self.rejects_media || parent.rejects_media,
                rejects_reports: self.rejects_reports || parent.rejects_reports,
                is_obfuscated: self.is_obfuscated.or(parent.is_obfuscated),
                ..self
            }),
            None => Some(self),
        }
    }

    /// The domain as visitors may read it. An obfuscated one keeps its dots, and a quarter of its letters at each end.
    pub fn published_domain(&self) -> String {
        let length = self.domain.len();
        let hidden = length / 4..length - length / 4;
        let is_hidden = |at, char| self.is_obfuscated.is_some() && char != '.' && hidden.contains(&at);
        self.domain.char_indices().map(|(at, char)| if is_hidden(at, char) { '*' } else { char }).collect()
    }
}

/// How far the site federates with a domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum Severity {
    /// Fully, also in allow-list mode or below a blocked domain.
    #[n(0)]
    Allow,
    /// As without a rule, apart from its media and reports.
    #[n(1)]
    Noop,
    /// Its accounts are silenced.
    #[n(2)]
    Silence,
    /// Not at all. Its accounts are suspended.
    #[n(3)]
    Suspend,
}

/// A like, boost, follow or block.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Toggle {
    #[n(0)]
    Follow(#[n(0)] UserId),
    #[n(1)]
    Block(#[n(0)] UserId),
    #[n(2)]
    Like(#[n(0)] PostId),
    #[n(3)]
    Boost(#[n(0)] PostId),
}

/// An activity of a remote account, which a gateway has verified. Activities and posts are named by their URIs.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Received {
    /// Creates or updates the account.
    #[n(0)]
    Actor(#[n(0)] Box<ActorDraft>),
    /// Creates a post, or edits it if this version is newer.
    #[n(1)]
    Post(#[n(0)] Box<RemoteDraft>),
    /// Deletes a post, even one that has not arrived yet.
    #[n(2)]
    Delete(#[n(0)] String),
    #[n(3)]
    Toggle(#[n(0)] String, #[n(1)] Toggle),
    /// Undoes a toggle. The activity need not say what that was.
    #[n(4)]
    Undo(#[n(0)] String, #[n(1)] Option<Toggle>),
    /// Accepts the follow request of a local account.
    #[n(5)]
    Accept(#[n(0)] UserId),
    /// Rejects the request or ends the follow of a local account.
    #[n(6)]
    Reject(#[n(0)] UserId),
    /// Chooses the option with this text.
    #[n(7)]
    Vote(#[n(0)] String, #[n(1)] PostId, #[n(2)] String),
    #[n(8)]
    Report(#[n(0)] String, #[n(1)] Report),
    /// Makes these the account's pinned posts.
    #[n(9)]
    Pins(#[n(0)] Vec<PostId>),
    /// Restores a deleted account, which its server has served again.
    #[n(10)]
    Return(#[n(0)] Box<RemoteActor>),
    /// A boost that only the account's followers may see.
    #[n(11)]
    PrivateBoost(#[n(0)] String, #[n(1)] PostId),
    /// Approves a quote of, or a reply to, one of the account's posts with this stamp.
    #[n(12)]
    Approve(#[n(0)] PostId, #[n(1)] Interaction, #[n(2)] String),
    /// Rejects a quote of one of the account's posts.
    #[n(13)]
    RejectQuote(#[n(0)] PostId),
    /// Hides a post or withdraws a stamp that its server does not find, until it is served again.
    #[n(20)]
    Missing(#[n(0)] String),
    /// A boost that public timelines omit.
    #[n(21)]
    UnlistedBoost(#[n(0)] String, #[n(1)] PostId),
}

impl Received {
    /// Whether it only takes something back. That counts even if its account is suspended.
    pub fn is_retraction(&self) -> bool {
        matches!(self, Self::Delete(_) | Self::Undo(..) | Self::Reject(_) | Self::RejectQuote(_) | Self::Missing(_))
            || matches!(self, Self::Toggle(_, Toggle::Block(_)))
    }
}

/// A remote account as its server describes it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ActorDraft {
    #[n(0)]
    pub actor: RemoteActor,
    #[n(1)]
    pub display_name: Option<PostText>,
    /// The start of the bio, as plain text.
    #[n(2)]
    pub about: Option<PostText>,
    /// Whether its posts may be found by search.
    #[n(3)]
    pub indexable: bool,
    /// What it shows to visitors; `None` keeps that. Since version 18.
    #[n(4)]
    pub web_visibility: Option<super::users::preferences::WebVisibility>,
}

/// A remote post as its server describes it. The parts of its body are stored before.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct RemoteDraft {
    #[n(0)]
    pub post: RemotePost,
    /// The start of its text, with all its hashtags.
    #[n(1)]
    pub text: PostText,
    #[n(2)]
    pub presentation: Presentation,
    #[n(3)]
    pub visibility: Visibility,
    /// The known accounts that it mentions or addresses.
    #[n(4)]
    pub mentions: Vec<UserId>,
    #[n(5)]
    pub parent: Option<PostId>,
    #[n(6)]
    pub quote: Option<PostId>,
    /// Its poll, when that ends, and its results. The poll's own duration is ignored.
    #[n(7)]
    pub poll: Option<(Poll, Option<Wall>, RemoteTally)>,
    /// Set if it was fetched long after this date. It is then listed there, and is not news.
    #[n(8)]
    pub backdated: Option<Wall>,
    /// Its counts and policy, and how it has arrived.
    #[n(9)]
    pub state: Option<(RemoteState, Arrival)>,
    /// The local author who is asked to approve this followers-only quote, and so may read it.
    #[n(10)]
    pub approver: Option<UserId>,
}

/// How a post has reached the site.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Arrival {
    #[n(0)]
    Create,
    #[n(1)]
    Update,
    #[n(2)]
    Fetch,
}

impl RemoteDraft {
    /// Puts as much of the content into the draft as its entry has space for, and returns the rest.
    pub fn set_content(&mut self, content: &RemoteContent) -> Option<Vec<BodyPart>> {
        let texts = self.text.as_str().len() + self.presentation.warning.as_ref().map_or(0, |text| text.as_str().len());
        // Mentions are also recipients, or notified by an edit. The constant covers the parent, the quote and the tags.
        let ids = (2 * self.mentions.len() + limits::REMOTE_PARTS_MAX) * (size_of::<UserId>() + 2) + 256;
        let poll = self.poll.as_ref().map_or(0, |(poll, ..)| poll.content_bytes());
        let (body, parts) =
            Body::split(&content.uri, content, limits::POST_BYTES_MAX.saturating_sub(texts + ids + poll))?;
        self.post.key = key_of(&content.uri);
        self.post.body = body;
        Some(parts)
    }
}

/// An activity of a local account that other servers must get. It holds no text: that is read when it is sent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Outgoing {
    #[n(0)]
    pub actor: UserId,
    #[n(1)]
    pub activity: Activity,
    /// The remote accounts that it addresses.
    #[n(2)]
    pub to: Vec<UserId>,
    /// Whether it also goes to the actor's followers.
    #[n(3)]
    pub to_followers: bool,
    /// When it was written. For the counts of a poll, when they are due.
    #[n(4)]
    pub written: Wall,
    /// In a `Delayed` record, the servers that still lack it.
    #[n(5)]
    pub servers: Option<Vec<ServerId>>,
    /// In a delete, the visibility that the post had.
    #[n(6)]
    pub visibility: Option<Visibility>,
}

impl Outgoing {
    /// An activity for these accounts alone.
    pub fn new(actor: UserId, activity: Activity, to: Vec<UserId>, written: Wall) -> Self {
        Self { actor, activity, to, to_followers: false, written, servers: None, visibility: None }
    }

    /// The key of its record, if that follows from no entry. Keys start with a timestamp, which orders the outbox.
    pub fn own_key(&self) -> Option<UserId> {
        matches!(self.activity, Activity::PollCounts(_) | Activity::Decision(_)).then(|| {
            let mut key = key_of(super::tagged::encode(&self.activity));
            key.0[..8].copy_from_slice(&Hlc::at(self.written).0.to_be_bytes());
            key
        })
    }

    /// Whether it may be sent. A time that is more than a period away comes from a wrong clock.
    pub fn is_due(&self, now: Wall) -> bool {
        let wait = self.written.0.saturating_sub(now.0);
        !matches!(self.activity, Activity::PollCounts(_)) || wait == 0 || wait > 2 * micros(limits::POLL_UPDATE_PERIOD)
    }
}

/// What an [`Outgoing`] activity does. The id of a toggle is the [`key_of`] the request that turned it on.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Activity {
    #[n(0)]
    Create(#[n(0)] PostId),
    /// An edit, or the end of its poll.
    #[n(1)]
    Update(#[n(0)] PostId),
    #[n(2)]
    Delete(#[n(0)] PostId),
    #[n(3)]
    Toggle(#[n(0)] UserId, #[n(1)] Toggle),
    #[n(4)]
    Undo(#[n(0)] UserId, #[n(1)] Toggle),
    /// Accepts the follow of the account that it addresses.
    #[n(5)]
    Accept,
    /// Rejects or ends that follow.
    #[n(6)]
    Reject,
    #[n(7)]
    Vote(#[n(0)] PostId),
    #[n(8)]
    Pin(#[n(0)] PostId),
    #[n(9)]
    Unpin(#[n(0)] PostId),
    #[n(10)]
    UpdateProfile,
    #[n(11)]
    Move,
    #[n(12)]
    DeleteAccount,
    /// Forwards the report with this key. The site signs it, so that the reporter stays unknown.
    #[n(13)]
    Report(#[n(0)] UserId),
    /// The current counts of a poll.
    #[n(14)]
    PollCounts(#[n(0)] PostId),
    /// Asks the quoted author to approve this quote.
    #[n(15)]
    QuoteRequest(#[n(0)] PostId),
    #[n(16)]
    Decision(#[n(0)] Box<Decision>),
    /// Deletes the stamp of this quote.
    #[n(17)]
    RevokeQuote(#[n(0)] PostId),
    /// Passes on a remote author's activity, whose bytes are in the `Forwarded` records with these keys.
    #[n(18)]
    Forward(#[n(0)] Forward, #[n(1)] Vec<UserId>),
}

/// What a forwarded activity does to a remote post.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Forward {
    #[n(0)]
    pub post: PostId,
    #[n(1)]
    pub is_delete: bool,
    /// The date of the version that it holds, if that is an edit.
    #[n(2)]
    pub updated: Option<Wall>,
}

impl Forward {
    /// The key of the `Forwarded` record which says that it has been queued.
    pub fn marker(&self) -> UserId {
        key_of(super::tagged::encode(self))
    }
}

/// The hash of a server's scheme, host and port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(transparent)]
pub struct ServerId(#[n(0)] pub u64);

impl ServerId {
    pub fn of(origin: &str) -> Self {
        let UserId([a, b, c, d, e, f, g, h, ..]) = key_of(origin);
        Self(u64::from_be_bytes([a, b, c, d, e, f, g, h]))
    }

    /// The key of its [`ServerStatus`] record.
    pub fn key(self) -> UserId {
        key_of(self.0.to_be_bytes())
    }
}

/// How delivery to a server goes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct ServerStatus {
    /// Its scheme, host and port.
    #[n(0)]
    pub origin: String,
    /// The activities that wait for it.
    #[n(1)]
    pub queued: u32,
    #[n(2)]
    pub last_success: Option<Wall>,
    #[n(3)]
    pub last_error: Option<(Wall, String)>,
    /// Since when every attempt has failed.
    #[n(4)]
    pub failing_since: Option<Wall>,
}

/// A read for federation. Only gateways and operators may send one. Each variant names the type of its response's value.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum FederationQuery {
    /// What each of up to 100 URIs names, if it is stored: `Vec<Option<Object>>`.
    #[n(0)]
    Lookup(#[n(0)] Vec<String>),
    /// `Option<AccountState>`.
    #[n(1)]
    Account(#[n(0)] UserId),
    /// The remote accounts after an id: `Page<RemoteAccount>`.
    #[n(2)]
    RemoteAccounts(#[n(0)] Option<UserId>),
    /// The new activities after a key, the oldest first: `Page<(UserId, Outgoing)>`.
    #[n(3)]
    Outbox(#[n(0)] Option<UserId>),
    /// The same for those that some servers did not take at once.
    #[n(4)]
    Delayed(#[n(0)] Option<UserId>),
    /// The URI of each of up to 100 accounts and federated posts: `Vec<Option<String>>`.
    #[n(6)]
    Uris(#[n(0)] Vec<Object>),
    /// A federated post as this account sees it. The response is a page of at most one post.
    #[n(7)]
    Post(#[n(0)] UserId, #[n(1)] PostId),
    /// The URL of a file of a remote post or profile, by the [`key_of`] that URL: `Option<String>`.
    #[n(8)]
    Media(#[n(0)] Object, #[n(1)] UserId),
    /// The writes that carry users' choices about the first account over to the second, for the users after an id:
    /// `Page<(UserId, Vec<Operation>)>`.
    #[n(9)]
    Move(#[n(0)] UserId, #[n(1)] UserId, #[n(2)] Option<UserId>),
    /// The write that ends an account's like or boost of an author's post, by the id of its activity: `Option<Operation>`.
    #[n(10)]
    Retraction {
        #[n(0)]
        user: UserId,
        #[n(1)]
        author: UserId,
        #[n(2)]
        id: UserId,
    },
    /// The quote that an account has approved with this stamp: `Option<PostId>`.
    #[n(11)]
    Stamped(#[n(0)] UserId, #[n(1)] String),
    /// `Option<RemoteAccount>`.
    #[n(12)]
    RemoteAccount(#[n(0)] UserId),
    /// The missing remote posts whose next fetch is due between two times: `Vec<PostId>`.
    #[n(13)]
    MissingPosts(#[n(0)] Wall, #[n(1)] Wall),
    /// Whether this host has a federated or deleted post, and this account may know of it: `bool`.
    #[n(14)]
    KnowsPost(#[n(0)] UserId, #[n(1)] PostId),
    /// The inboxes that get an activity now or after a block, for the followers after an id: `Page<Recipient>`.
    #[n(20)]
    Recipients(#[n(0)] Box<Outgoing>, #[n(1)] Option<UserId>),
    /// What must be sent now in place of a queued activity: `Vec<Activity>`.
    #[n(21)]
    Current(#[n(0)] Box<Outgoing>),
    /// An account's followers on other servers than its own, after an id: `Page<Follower>`.
    #[n(22)]
    Followers(#[n(0)] UserId, #[n(1)] Option<UserId>),
    /// The local account that must forward an activity, unless that is queued already: `Option<UserId>`.
    #[n(23)]
    Forwarder(#[n(0)] Forward),
    /// An account on the server of this one that may read a restricted post: `Option<UserId>`.
    #[n(24)]
    ReaderAtServer(#[n(0)] UserId, #[n(1)] PostId),
    /// The text of each of up to 100 [aliases](former::Alias), by their keys: `Vec<Option<String>>`.
    #[n(25)]
    Aliases(#[n(0)] Vec<UserId>),
}

/// Part of a list.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Page<T> {
    #[n(0)]
    pub items: Vec<T>,
    /// Where the next page starts, if there may be one.
    #[n(1)]
    pub next: Option<UserId>,
}

/// An account, local or remote, even if it is suspended or deleted.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct AccountState {
    /// As an anonymous reader would see it.
    #[n(0)]
    pub profile: Profile,
    #[n(1)]
    pub registration: Registration,
    /// Set for a remote account.
    #[n(2)]
    pub actor: Option<RemoteActor>,
    /// Whether it is suspended or deleted.
    #[n(3)]
    pub is_suspended: bool,
    #[n(4)]
    pub is_deleted: bool,
    /// Whether any account follows it, or has asked to.
    #[n(5)]
    pub is_followed: bool,
    #[n(6)]
    pub migration: Migration,
    /// The cluster version.
    #[n(7)]
    pub version: Option<u16>,
}

/// The entry that registered an account, and its timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Registration(pub EntryId, pub Hlc);

positional!(Registration);

/// A remote account, and what the rules for its domain have done to it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct RemoteAccount {
    #[n(0)]
    pub user: UserId,
    #[n(1)]
    pub uri: String,
    #[n(2)]
    pub handle: String,
    #[n(3)]
    pub suspension: SanctionState,
    #[n(4)]
    pub silence: SanctionState,
    /// `Some(true)` if its own server has suspended it.
    #[n(5)]
    pub suspended_at_origin: Option<bool>,
    /// The timestamp of its suspension by a block, until a `KnownSuspension` record confirms that.
    #[n(6)]
    pub unconfirmed: Option<Hlc>,
    /// The sanctions that have its server among their causes.
    #[n(7)]
    pub by_server: Option<Vec<super::collection::Collection>>,
}

/// Whether a sanction holds, and whether staff have caused it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum SanctionState {
    #[n(0)]
    Off,
    #[n(1)]
    ByDomain,
    #[n(2)]
    ByModerator,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_imported_row_adds_its_measures_to_those_of_its_parent() {
        let rule = |domain: &str, severity, rejects_media| DomainRule {
            domain: domain.to_owned(),
            severity,
            rejects_media,
            rejects_reports: false,
            public_comment: String::new(),
            private_comment: String::new(),
            is_obfuscated: None,
        };
        let row = rule("spam.far.test", Severity::Silence, false);
        let over = |severity| row.clone().imported_over(Some(&rule("far.test", severity, true)));
        assert_eq!(over(Severity::Noop), Some(rule("spam.far.test", Severity::Silence, true)));
        assert_eq!([Severity::Silence, Severity::Suspend].map(over), [None, None]);
    }
}
