//! Who may read what, as the manual says it. This shares no code with the product.

use std::collections::{BTreeMap, BTreeSet};

pub(super) type Name = &'static str;

/// Somebody who is not logged in.
pub(super) const VISITOR: Name = "visitor";
/// Accounts on two other servers.
pub(super) const REMOTE: [Name; 2] = ["cy", "eve"];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) enum Level {
    #[default]
    Public,
    Unlisted,
    Private,
    Direct,
}

#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Post {
    pub(super) author: Name,
    pub(super) level: Level,
    pub(super) mentions: BTreeSet<Name>,
    pub(super) is_for_members: bool,
    /// Whether it was imported, or derives from such a post, and has not been shared.
    pub(super) stays: bool,
    pub(super) is_deleted: bool,
}

#[derive(Debug, Default)]
pub(super) struct Model {
    pub(super) posts: Vec<Post>,
    /// The level of each boost in effect, by its account and its post.
    pub(super) boosts: BTreeMap<(Name, usize), Level>,
    /// Who follows whom.
    pub(super) follows: BTreeSet<(Name, Name)>,
    /// Who blocks whom.
    pub(super) blocks: BTreeSet<(Name, Name)>,
    pub(super) locked: BTreeSet<Name>,
    pub(super) defaults: BTreeMap<Name, Level>,
    /// The widest level that an account hides from visitors.
    pub(super) hidden: BTreeMap<Name, Level>,
}

impl Model {
    pub(super) fn may_read(&self, reader: Name, post: usize) -> bool {
        let post = &self.posts[post];
        let is_outside = match reader {
            VISITOR => post.is_for_members,
            _ => REMOTE.contains(&reader) && (post.is_for_members || post.stays),
        };
        let is_mentioned = post.mentions.contains(reader) && !self.blocks.contains(&(post.author, reader));
        !post.is_deleted && !is_outside && (is_mentioned || self.addresses(post.author, post.level, reader))
    }

    pub(super) fn may_see_boost(&self, reader: Name, by: Name, post: usize) -> bool {
        // An author's boost of a private post has that post's readers.
        let is_for = |level: &Level| self.posts[post].level >= Level::Private || self.addresses(by, *level, reader);
        self.boosts.get(&(by, post)).is_some_and(is_for) && self.may_read(reader, post)
    }

    fn addresses(&self, author: Name, level: Level, reader: Name) -> bool {
        if reader == VISITOR {
            return level < self.hidden.get(author).copied().unwrap_or(Level::Private);
        }
        let is_addressed = match level {
            Level::Public | Level::Unlisted => true,
            Level::Private => self.follows.contains(&(reader, author)),
            Level::Direct => false,
        };
        reader == author || (is_addressed && !self.blocks.contains(&(author, reader)))
    }

    pub(super) fn default_of(&self, author: Name) -> Level {
        self.defaults.get(author).copied().unwrap_or_default()
    }
}
