//! Accounts and posts of other servers, as they are stored and shown.
//!
//! A remote account is an ordinary account whose key derives from its URI, and whose registration claims no name. So
//! follows, likes, blocks, audiences and notifications need no rules of their own. Only a gateway can act for it.

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use super::consent::InteractionRule;
use super::key::key_of;
use super::tagged;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};

/// The version that introduced remote accounts and posts.
pub const FEDERATED_SINCE: u16 = 11;

/// The first half of every [`remote_key`].
const REMOTE_KEY_MARK: [u8; 16] = *b"gaggle remote\0\0\0";

/// The key with which a gateway acts for the actor with this URI. Nobody can prove it.
pub fn remote_key(uri: &str) -> PublicKey {
    let mut key = blake3::derive_key("gaggle remote actors", uri.as_bytes());
    key[..REMOTE_KEY_MARK.len()].copy_from_slice(&REMOTE_KEY_MARK);
    PublicKey(key)
}

/// The id of the account of the actor with this URI.
pub fn remote_id(uri: &str) -> UserId {
    UserId::of(&remote_key(uri))
}

/// Whether this is a [`remote_key`].
pub fn is_remote_key(key: &PublicKey) -> bool {
    key.0.starts_with(&REMOTE_KEY_MARK)
}

/// Whether a document that is fetched now may be older than something that this site has learnt at an earlier time.
///
/// Mastodon caches an actor or a post for three minutes, and an edit does not clear that cache. So Bob's `Update` can
/// bring a new bio, and a fetch a minute later the old one. Within that time, a fetch replaces only what it shows to be
/// older: a post by its date, a poll by its votes, and a key by a signature.
pub fn fetch_may_predate(learnt: Wall, now: Wall) -> bool {
    learnt.0.abs_diff(now.0) < micros(limits::REMOTE_CACHE_AGE)
}

/// An encoded value that may be too large for one entry. The rest is in `RemotePart` records of the same account.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode)]
#[cbor(map)]
pub struct Body {
    /// The first bytes.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub head: Vec<u8>,
    /// The keys of the further parts, in order.
    #[n(1)]
    pub parts: Vec<UserId>,
}

/// The key and the value of a `RemotePart` record.
pub type BodyPart = (UserId, ByteVec);

impl Body {
    /// Splits a value that belongs to the object with this URI. `None` if it is too large.
    pub fn split<T: Encode<()>>(uri: &str, value: &T, head_max: usize) -> Option<(Self, Vec<BodyPart>)> {
        let mut head = tagged::encode(value);
        let rest = head.split_off(head_max.min(head.len()));
        // Equal text in two posts must not share a record, or deleting one post would cut the other.
        let part = |bytes: &[u8]| (key_of([uri.as_bytes(), &[0], bytes].concat()), ByteVec::from(bytes.to_vec()));
        let parts: Vec<BodyPart> = rest.chunks(limits::REMOTE_PART_BYTES).map(part).collect();
        let body = Self { head, parts: parts.iter().map(|(key, _)| *key).collect() };
        (parts.len() <= limits::REMOTE_PARTS_MAX).then_some((body, parts))
    }
}

/// What a post that other servers know has besides its text. A local post without it never leaves the site.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode)]
#[cbor(map)]
pub struct Federated {
    /// The accounts that it mentions by id, sorted: all of them in a remote post, and the remote ones in a local post.
    #[n(0)]
    pub mentions: Vec<UserId>,
    /// Set if another server wrote it.
    #[n(1)]
    pub remote: Option<RemotePost>,
    /// When a remote post was stored, if it is listed at an earlier date. Its retention counts from then.
    #[n(2)]
    pub fetched: Option<Wall>,
}

impl Federated {
    /// The key of the parent that a remote reply lacked when this version arrived.
    pub fn missing_parent(&self) -> Option<UserId> {
        self.remote.as_ref()?.missing_parent
    }

    /// The cluster version since which every process understands it.
    pub(super) fn since(&self) -> u16 {
        let has_update = self.remote.as_ref().is_some_and(|remote| remote.update.is_some());
        if has_update || self.missing_parent().is_some() { 14 } else { FEDERATED_SINCE }
    }

    /// Whether both are versions of a remote post, and this one does not replace the other although it has arrived later.
    pub(super) fn is_outdated_by(&self, other: &Self) -> bool {
        self.remote.as_ref().zip(other.remote.as_ref()).is_some_and(|(own, other)| {
            own.updated < other.updated || (own.updated == other.updated && own.update.is_none())
        })
    }
}

/// What only a remote post has.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct RemotePost {
    /// The [`key_of`] its URI.
    #[n(0)]
    pub key: UserId,
    /// When it was last edited, by its server's clock. An edit with an earlier date is ignored.
    #[n(1)]
    pub updated: Option<Wall>,
    /// Its [`RemoteContent`].
    #[n(2)]
    pub body: Body,
    /// The [`key_of`] the URI that it replies to, if that post was not stored then.
    #[n(3)]
    pub missing_parent: Option<UserId>,
    /// In an edit, the [`key_of`] the id of the `Update` that brought it. Only such an edit replaces a version with the same
    /// date.
    #[n(4)]
    pub update: Option<UserId>,
}

/// A remote post as apps show it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct RemoteContent {
    #[n(0)]
    pub uri: String,
    /// Its page, if that differs from its URI.
    #[n(1)]
    pub url: Option<String>,
    /// Sanitised HTML.
    #[n(2)]
    pub html: String,
    #[n(3)]
    pub published: Option<Wall>,
    #[n(4)]
    pub media: Vec<RemoteMedia>,
    #[n(5)]
    pub emojis: Vec<RemoteEmoji>,
    /// The collection of its replies.
    #[n(6)]
    pub replies: Option<String>,
    /// The whole content warning, if the entry has only its start.
    #[n(7)]
    pub warning: Option<String>,
    /// The page that gets a preview.
    #[n(8)]
    pub link: Option<String>,
    /// The options of its poll as a vote must name them, if they are shown otherwise.
    #[n(9)]
    pub option_names: Option<Vec<String>>,
    /// `Some(true)` if it replies to another account's post, even if that could not be fetched.
    #[n(10)]
    pub replies_to_other: Option<bool>,
    /// `Some(true)` if its server asks for consent to its quote. `None` if it was stored before stamps were checked.
    #[n(11)]
    pub asks_consent: Option<bool>,
    /// The URI of the post that it replies to.
    #[n(12)]
    pub parent: Option<String>,
}

impl RemoteContent {
    /// All that a reader sees of it, for filters and search: its text, its warning and its alt texts.
    pub fn texts(&self) -> impl Iterator<Item = String> {
        let descriptions = self.media.iter().flat_map(|media| &media.description);
        std::iter::once(without_markup(&self.html)).chain(self.warning.iter().chain(descriptions).cloned())
    }
}

/// The text of sanitised HTML. That has only four entities, and no `<` or `>` outside its tags.
pub fn without_markup(html: &str) -> String {
    let mut text = String::with_capacity(html.len());
    for (tag, words) in html.split('<').map(|piece| piece.split_once('>').unwrap_or(("", piece))) {
        let name = tag.trim_start_matches('/').split(' ').next().unwrap_or_default();
        text.extend(matches!(name, "p" | "br" | "li" | "pre" | "blockquote" | "sup" | "rt").then_some('\n'));
        text += words;
    }
    text.replace("&lt;", "<").replace("&gt;", ">").replace("&nbsp;", " ").replace("&amp;", "&")
}

/// What can change about a remote post without an edit.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct RemoteState {
    /// Its likes. A record omits those that the site knew at the time, so that later ones add to the count.
    #[n(0)]
    pub likes: Option<u32>,
    /// The same for its boosts.
    #[n(1)]
    pub boosts: Option<u32>,
    /// All its replies.
    #[n(2)]
    pub replies: Option<u32>,
    #[n(3)]
    pub rules: Vec<InteractionRule>,
}

/// The duration of a remote poll without an end.
pub const ENDLESS_POLL_SECONDS: u32 = u32::MAX;

/// The URL of a page in a profile field that links back with `rel="me"`, and since when it does.
pub type VerifiedLink = (String, Wall);

/// What only further requests reveal about a remote account.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct RemoteDetails {
    #[n(0)]
    pub followers: Option<u32>,
    #[n(1)]
    pub following: Option<u32>,
    #[n(2)]
    pub posts: Option<u32>,
    #[n(3)]
    pub verified_links: Vec<VerifiedLink>,
    /// Whether its server hides who follows it and whom it follows, if that is known.
    #[n(4)]
    pub hides_follows: Option<bool>,
}

/// A file on another server.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct RemoteMedia {
    #[n(0)]
    pub url: String,
    /// `image`, `video`, `audio` or `unknown`. A rendered post has `gifv` for a video that is an animation.
    #[n(1)]
    pub kind: String,
    #[n(2)]
    pub description: Option<String>,
    #[n(3)]
    pub blurhash: Option<String>,
    #[n(4)]
    pub size: Option<(u32, u32)>,
    /// The point to keep when cropping, in hundredths.
    #[n(5)]
    pub focus: Option<(i8, i8)>,
}

/// A custom emoji of another server.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct RemoteEmoji {
    /// Without colons.
    #[n(0)]
    pub shortcode: String,
    #[n(1)]
    pub url: String,
}

/// The results of a remote poll, as its server last reported them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct RemoteTally {
    #[n(0)]
    pub counts: Vec<u32>,
    #[n(1)]
    pub voters: u32,
    /// When it ends, if its server has closed it earlier than the post says. Since cluster version 18.
    #[n(2)]
    pub ends: Option<Wall>,
}

/// What delivery and the check of signatures need to know of a remote account.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct RemoteActor {
    #[n(0)]
    pub uri: String,
    /// `name@domain` in lowercase, as WebFinger has confirmed it.
    #[n(1)]
    pub handle: String,
    /// Its server's shared inbox, or else its own.
    #[n(2)]
    pub inbox: String,
    /// The collection that addresses its followers.
    #[n(3)]
    pub followers: Option<String>,
    /// The id and the PEM of each of its public keys.
    #[n(4)]
    pub keys: Vec<(String, String)>,
    /// Its [`RemoteProfile`].
    #[n(5)]
    pub profile: Body,
}

impl RemoteActor {
    /// The name in its registration, which only the search for accounts uses. Other servers allow more characters than we do.
    pub fn registered_name(&self) -> Option<gaggle_base::id::UserName> {
        let (name, _) = self.handle.split_once('@').filter(|_| self.handle.len() <= limits::HANDLE_BYTES_MAX)?;
        let plain = name.chars().map(|char| if char.is_ascii_alphanumeric() { char } else { '_' });
        plain.take(32).collect::<String>().parse().ok()
    }
}

/// A remote account as apps show it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "as the API has them")]
pub struct RemoteProfile {
    #[n(0)]
    pub uri: String,
    /// Its page, if that differs from its URI.
    #[n(1)]
    pub url: Option<String>,
    /// The bio, as sanitised HTML.
    #[n(2)]
    pub note: String,
    /// Each field's name, and its value as sanitised HTML.
    #[n(3)]
    pub fields: Vec<(String, String)>,
    #[n(4)]
    pub avatar: Option<String>,
    #[n(5)]
    pub header: Option<String>,
    #[n(6)]
    pub emojis: Vec<RemoteEmoji>,
    #[n(7)]
    pub published: Option<Wall>,
    /// Whether its user approves each follower. Its server must accept a follow in any case.
    #[n(8)]
    pub locked: bool,
    #[n(9)]
    pub bot: bool,
    #[n(10)]
    pub group: bool,
    #[n(11)]
    pub discoverable: bool,
    #[n(12)]
    pub outbox: Option<String>,
    /// The collection of its pinned posts.
    #[n(13)]
    pub featured: Option<String>,
    #[n(14)]
    pub migration: Migration,
    /// The name in its handle, if that has capitals.
    #[n(15)]
    pub username: Option<String>,
    #[n(16)]
    pub details: Option<RemoteDetails>,
    /// `Some(true)` if its own server has suspended it.
    #[n(17)]
    pub suspended: Option<bool>,
    /// When an activity has last changed it. See [`fetch_may_predate`].
    #[n(18)]
    pub delivered: Option<Wall>,
    /// The date of this version by its server's clock, if that is known.
    #[n(19)]
    pub updated: Option<Wall>,
}

impl RemoteProfile {
    /// See [`RemoteDetails::hides_follows`].
    pub fn hides_follows(&self) -> Option<bool> {
        self.details.as_ref()?.hides_follows
    }
}

/// The other accounts of an account's user, by their URIs.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Migration {
    /// The accounts that may move their followers to this one.
    #[n(0)]
    pub aliases: Vec<String>,
    #[n(1)]
    pub moved_to: Option<String>,
}

/// What a viewer gets of [`Federated`].
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct FederatedView {
    /// The post's ActivityPub id.
    #[n(0)]
    pub uri: String,
    /// The id and the name of each account in [`Federated::mentions`].
    #[n(1)]
    pub mentions: Vec<(UserId, String)>,
    /// Set if another server wrote it.
    #[n(2)]
    pub remote: Option<RemoteContent>,
    /// The URI of the post that it quotes, while that waits for its author's approval.
    #[n(3)]
    pub pending_quote: Option<String>,
    /// The URI of the remote post that it has quoted, if that post's author has rejected or revoked the quote.
    #[n(4)]
    pub revoked_quote: Option<String>,
    /// The URI of the remote post that it quotes, if that post's author may not read it and so was not asked.
    #[n(5)]
    pub unasked_quote: Option<String>,
    /// See [`RemotePost::updated`].
    #[n(6)]
    pub updated: Option<Wall>,
    /// See [`Federated::fetched`].
    #[n(7)]
    pub fetched: Option<Wall>,
}

impl FederatedView {
    /// When another server says that it was last edited. Some servers state the date of publication for an unedited post,
    /// and this site adds microseconds to order edits without a date.
    pub(crate) fn stated_edit(&self) -> Option<Wall> {
        let published = self.remote.as_ref()?.published.unwrap_or_default();
        self.updated.filter(|updated| updated.0.saturating_sub(published.0) >= 1_000_000)
    }

    /// An upper bound of its encoded size, without encoding it.
    pub(super) fn content_bytes(&self) -> usize {
        let of_media = |media: &RemoteMedia| 256 + media.url.len() + media.description.as_ref().map_or(0, String::len);
        let of_content = |content: &RemoteContent| {
            let links =
                content.url.iter().chain(&content.replies).chain(&content.parent).chain([&content.uri, &content.html]);
            let links = links.chain(&content.warning).chain(&content.link).chain(content.option_names.iter().flatten());
            let emojis = content.emojis.iter().map(|emoji| 8 + emoji.shortcode.len() + emoji.url.len());
            links.map(String::len).chain(content.media.iter().map(of_media)).chain(emojis).sum::<usize>()
        };
        let mentions = self.mentions.iter().map(|(_, name)| name.len() + 2 * size_of::<UserId>());
        let quotes = [&self.pending_quote, &self.revoked_quote, &self.unasked_quote].into_iter().flatten();
        quotes.map(String::len).sum::<usize>()
            + self.uri.len()
            + mentions.sum::<usize>()
            + self.remote.as_ref().map_or(0, of_content)
    }
}
