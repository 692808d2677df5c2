//! The keys of the *class lists*, which divide a long list by what requests select and by who may see its items.
//!
//! A key has the list, one byte for the class, and the [`position`] of an item. A read merges only the classes that it
//! wants, so it skips nothing. The lists may hold too much, because every item is still checked when it is read.

use std::collections::BTreeSet;

use super::index::{Index, NameHash};
use crate::replica::keys::{self, Timestamp};
use crate::social::tables::posts::PostRow;
use gaggle_base::id::{UserId, spelling};
use gaggle_base::limits;
use gaggle_protocol::model::posts::post::{Extent, Visibility};
use gaggle_protocol::model::record::key_of;
use gaggle_protocol::model::remote::RemoteContent;
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::text::{Part, tag_key};

/// The length of a [`position`].
pub(crate) const POSITION: usize = 13;
/// The start of an account's id, which is enough to skip nearly all items of other accounts.
pub(crate) type ShortId = [u8; 4];

/// In an inbox, the class of a record is its collection. This is that of mentions, replies and messages.
pub(crate) const ADDRESSING: u8 = u8::MAX;
/// The class of quotes in an inbox.
pub(crate) const QUOTING: u8 = u8::MAX - 1;
/// The class of the follows that wait for approval. They are in that of all follows too.
pub(crate) const REQUESTING: u8 = u8::MAX - 2;

pub(crate) fn short_id(user: UserId) -> ShortId {
    std::array::from_fn(|at| user.0[at])
}

/// An item's place in a class list: its clock value, the start of its account's id, and a hash of its origin. That is
/// a third of its key in a whole list.
pub(crate) fn position(at: Timestamp, user: UserId) -> Vec<u8> {
    let [origin, ..] = crc32fast::hash(&keys::origin(at.origin)).to_be_bytes();
    keys::join([&keys::timestamp_of(at.hlc), &short_id(user), &[origin]])
}

pub(crate) fn link_hash(link: &str) -> NameHash {
    let hash = key_of(link).0;
    std::array::from_fn(|at| hash[at])
}

/// The hash that all spellings of a hashtag share.
pub(crate) fn tag_hash(tag: &str) -> NameHash {
    link_hash(&tag_key(tag))
}

/// How an item relates to other posts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// It starts a thread, or continues its author's own.
    Post,
    /// It replies to another account.
    Reply,
    /// It replies to another account's post that some readers may not know of, so to them it is no reply.
    GuardedReply,
    Boost,
}

/// Where a post comes from, and how far it goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Range {
    Remote,
    Shared,
    Site,
    Members,
}

/// The class of a post or a boost: two bits each for its form, its visibility and its range, and two flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Class(pub(crate) u8);

impl Class {
    const MEDIA: u8 = 1 << 1;
    const VEILED: u8 = 1;

    fn new(form: Form, visibility: Visibility, range: Range) -> Self {
        Self((form as u8) << 6 | (visibility as u8) << 4 | (range as u8) << 2)
    }

    /// A boost has its own visibility, and its class says nothing about the post.
    pub(super) fn of_boost(visibility: Visibility) -> Self {
        Self::new(Form::Boost, visibility, Range::Site)
    }

    fn two_bits(self, shift: u8) -> usize {
        usize::from(self.0 >> shift & 0b11)
    }

    pub(crate) fn form(self) -> Form {
        [Form::Post, Form::Reply, Form::GuardedReply, Form::Boost][self.two_bits(6)]
    }

    pub(crate) fn visibility(self) -> Visibility {
        [Visibility::Public, Visibility::Unlisted, Visibility::Private, Visibility::Direct][self.two_bits(4)]
    }

    pub(crate) fn range(self) -> Range {
        [Range::Remote, Range::Shared, Range::Site, Range::Members][self.two_bits(2)]
    }

    pub(crate) fn may_have_media(self) -> bool {
        self.0 & Self::MEDIA != 0
    }

    /// Whether the author hides the post from visitors. Only the lists of public posts have this.
    pub(crate) fn is_veiled(self) -> bool {
        self.0 & Self::VEILED != 0
    }

    pub(super) fn veiled(self) -> Self {
        Self(self.0 | Self::VEILED)
    }

    /// The class of a reply whose parent's author hides posts from visitors.
    pub(super) fn guarded(self) -> Self {
        Self(self.0 & !(0b11 << 6) | (Form::GuardedReply as u8) << 6)
    }

    /// The key of an item with this class in a list.
    pub(crate) fn key(self, list: Index<'_>, position: &[u8]) -> Vec<u8> {
        list.key(&keys::join([&[self.0], position]))
    }
}

/// What decides the class lists of a post. All of it follows from the post's own row.
pub(super) struct Classified {
    pub(super) class: Class,
    pub(super) position: Vec<u8>,
    pub(super) tags: BTreeSet<NameHash>,
    /// The hashtags in whose timelines it appears.
    listed_tags: BTreeSet<NameHash>,
    link: Option<NameHash>,
}

impl Classified {
    pub(super) fn of(author: UserId, at: Timestamp, post: &PostRow<'_>) -> Self {
        let written = post.extension.written(post.text);
        let parts = if post.text.contains(spelling::SIGNS) { written.parts() } else { Vec::new() };
        let is_named = |part: &&Part<'_>| {
            matches!(part, Part::Hashtag(_)) || (matches!(part, Part::Mention(_)) && !post.extension.is_remote())
        };
        let hash = |part: &Part<'_>| if let Part::Hashtag(tag) = part { Some(tag_hash(tag)) } else { None };
        let may_link = post.extension.markup.is_some() || post.text.contains("://");
        Self {
            class: class_of(author, post),
            position: position(at, author),
            tags: parts.iter().filter_map(hash).collect(),
            listed_tags: parts.iter().filter(is_named).take(limits::POST_TOPICS_MAX).filter_map(hash).collect(),
            link: may_link.then(|| written.first_link()).flatten().map(link_hash),
        }
    }

    /// Its keys in the lists of its author. That of a reply ends with whom it replies to, or zeros if that is unknown.
    pub(super) fn authored_keys(&self, class: Class, author: UserId, post: &PostRow<'_>) -> Vec<Vec<u8>> {
        let key = |list| class.key(list, &self.position);
        let mut own = key(Index::Authored(author));
        if self.class.form() != Form::Post {
            own.extend(post.reply_to.as_ref().map(|parent| short_id(parent.author)).unwrap_or_default());
        }

        let named = post.extension.restriction.iter().flat_map(|restriction| restriction.named());
        // A home timeline has a reply to an unknown post only if that mentions its reader.
        let is_unattached = self.class.form() == Form::Reply && post.reply_to.is_none();
        let mentioned = post.extension.federated.iter().filter(|_| is_unattached).flat_map(|one| one.mentions.clone());
        let addressed = BTreeSet::from_iter(named.chain(mentioned)).into_iter();
        let addressed = addressed.map(|user| key(Index::Addressed(author, user)));
        let tagged = self.tags.iter().map(|tag| key(Index::AuthoredTag(author, *tag)));
        std::iter::once(own).chain(addressed).chain(tagged).collect()
    }

    /// Its keys in the lists of public posts.
    pub(super) fn public_keys(&self, class: Class) -> Vec<Vec<u8>> {
        if class.visibility() != Visibility::Public {
            return Vec::new();
        }
        let lists = self.listed_tags.iter().copied().map(Index::Tagged).chain(self.link.map(Index::Linked));
        lists.chain([Index::Public]).map(|list| class.key(list, &self.position)).collect()
    }
}

fn class_of(author: UserId, post: &PostRow<'_>) -> Class {
    let extension = &post.extension;
    let body = extension.federated.as_ref().and_then(|federated| Some(&federated.remote.as_ref()?.body));
    // The parts of a long body are other rows. Such a post gets the class that most selections read.
    let content = body.filter(|body| body.parts.is_empty());
    let content = content.and_then(|body| tagged::decode::<RemoteContent>(&body.head).ok());
    let may_have_media = extension.attachments.is_some()
        || (body.is_some() && content.as_ref().is_none_or(|content| !content.media.is_empty()));

    let form = match &post.reply_to {
        Some(parent) if parent.author == author => Form::Post,
        Some(_) if extension.has_restricted_parent.is_some() => Form::GuardedReply,
        Some(_) => Form::Reply,
        None if content.is_some_and(|content| content.replies_to_other.is_some()) => Form::Reply,
        None => Form::Post,
    };
    let audience = post.audience();
    let range = match audience.extent {
        _ if body.is_some() => Range::Remote,
        Extent::Everywhere => Range::Shared,
        Extent::Site => Range::Site,
        Extent::Members => Range::Members,
    };
    Class(Class::new(form, audience.visibility, range).0 | if may_have_media { Class::MEDIA } else { 0 })
}
