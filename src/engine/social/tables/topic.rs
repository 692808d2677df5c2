//! Topics: lists of effects by timestamp, such as an account's posts, the replies to a post, or a hashtag.

use serde::{Deserialize, Serialize};

use crate::replica::digest::Digested;
use crate::replica::keys;
use crate::replica::payload::{Carriers, Effect};
use crate::replica::rows::{self, RowsMut, Table};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::{ConversationId, PostId};

/// The first byte of the keys of all [`Topic::By`].
pub(super) const BY: u8 = 0;
/// The first byte of the keys of all [`Topic::Imported`].
pub(crate) const IMPORTED: u8 = 90;
/// The first byte of the keys of all [`Topic::MembersOnly`].
pub(crate) const MEMBERS_ONLY: u8 = 60;

/// Identifies a list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// An account's posts and boosts.
    By(UserId),
    /// An account's posts that have kept their time in an import.
    Imported(UserId),
    /// An account's posts for members only.
    MembersOnly(UserId),
    /// An account's toggles about posts in one collection, such as its bookmarks.
    Marked(UserId, Collection),
    /// What notifies an account, except mentions in the first version of an unrestricted post.
    Inbox(UserId),
    /// The replies to a post.
    RepliesTo(PostId),
    /// The unrestricted posts with one lowercase spelling of a hashtag.
    Hashtag(String),
    /// The unrestricted posts that mention a lowercase name. A merge may give the name another owner.
    Mention(String),
    /// The posts that quote a post.
    QuotesOf(PostId),
    /// All boosts.
    Boosts,
    /// All edits, deletes, removals and undone boosts, for streams that resume before the start of the log.
    Revisions,
    /// The direct messages that an account sent or received.
    Direct(UserId),
    /// The messages of a conversation.
    Conversation(ConversationId),
    /// Each time an account was locked. While it is empty, no follow needs a lookup of the lock.
    Locks,
    /// The deletes of replies to a post.
    DeletedReplies(PostId),
    /// All remote posts.
    Remote,
    /// The remote post whose URI has this hash.
    Uri(UserId),
    /// The remote replies that wait for the post whose URI has this hash.
    Orphans(UserId),
    /// Each time a remote post was hidden because its server did not find it.
    Missing,
}

impl Topic {
    /// The list that notifies a user of what `by` did. Users are not notified of their own writes.
    pub(crate) fn notifying(user: UserId, by: UserId) -> Option<Self> {
        (user != by).then_some(Self::Inbox(user))
    }

    /// The prefix of its rows' keys. No topic's prefix starts with another's. Those from 0x80 on index files.
    pub fn key(&self) -> Vec<u8> {
        match self {
            Self::By(user) => keys::join([&[BY], &user.0]),
            Self::Imported(user) => keys::join([&[IMPORTED], &user.0]),
            Self::MembersOnly(user) => keys::join([&[MEMBERS_ONLY], &user.0]),
            Self::Marked(user, collection) => keys::join([&[1], &user.0, &[*collection as u8]]),
            Self::Inbox(user) => keys::join([&[2], &user.0]),
            Self::RepliesTo(post) => keys::join([&[3], &post.key()]),
            Self::Hashtag(tag) => keys::join([&[4], tag.as_bytes(), &[0]]),
            Self::Mention(name) => keys::join([&[5], name.as_bytes(), &[0]]),
            Self::QuotesOf(post) => keys::join([&[50], &post.key()]),
            Self::Boosts => vec![6],
            Self::Revisions => vec![7],
            Self::Direct(user) => keys::join([&[8], &user.0]),
            Self::Conversation(id) => keys::join([&[9], &id.0.0]),
            Self::Locks => vec![10],
            Self::DeletedReplies(post) => keys::join([&[11], &post.key()]),
            Self::Remote => vec![100],
            Self::Uri(hash) => keys::join([&[101], &hash.0]),
            Self::Orphans(hash) => keys::join([&[108], &hash.0]),
            Self::Missing => vec![109],
        }
    }
}

/// A row of Topics. With its key, it identifies an effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TopicRow {
    pub(crate) entries: Carriers,
    pub(crate) kind: Kind,
    pub(crate) subject: Vec<u8>,
}

/// Adds an effect to these lists.
pub(super) fn add(rows: &mut Digested<'_>, effect: &Effect<'_, Kind>, entries: &Carriers, topics: &[Topic]) {
    if topics.is_empty() {
        return;
    }
    let row = rows::encode(&TopicRow { entries: entries.clone(), kind: effect.kind, subject: effect.subject.to_vec() });
    for topic in topics {
        rows.put(Table::Topics, &keys::listed(&topic.key(), effect.at, effect.user), &row);
    }
}

/// Removes an effect from these lists.
pub(super) fn remove(rows: &mut Digested<'_>, effect: &Effect<'_, Kind>, topics: &[Topic]) {
    for topic in topics {
        rows.delete(Table::Topics, &keys::listed(&topic.key(), effect.at, effect.user));
    }
}
