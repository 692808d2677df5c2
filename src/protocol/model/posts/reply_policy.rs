//! Who may reply to a post.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use super::audience::Visibility;
use crate::model::consent::Group;

/// Which of a post's readers may reply. Its author always may, and so may those whom it mentions or replies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
pub enum ReplyPolicy {
    /// All of them.
    #[default]
    #[n(0)]
    Everybody,
    /// The author's followers.
    #[n(1)]
    Followers,
    /// The accounts that the author follows.
    #[n(2)]
    Following,
    /// Both of these groups.
    #[n(3)]
    FollowersAndFollowing,
    /// Nobody else.
    #[n(4)]
    Mentioned,
}

impl ReplyPolicy {
    /// The widest policy that these groups cover.
    pub fn of(groups: &[Group]) -> Self {
        match [Group::Everybody, Group::Followers, Group::Followed].map(|group| groups.contains(&group)) {
            [true, ..] => Self::Everybody,
            [false, true, true] => Self::FollowersAndFollowing,
            [false, true, false] => Self::Followers,
            [false, false, true] => Self::Following,
            [false, false, false] => Self::Mentioned,
        }
    }

    /// The groups that may reply.
    pub fn groups(self) -> &'static [Group] {
        match self {
            Self::Everybody => &[Group::Everybody],
            Self::Followers => &[Group::Followers],
            Self::Following => &[Group::Followed],
            Self::FollowersAndFollowing => &[Group::Followers, Group::Followed],
            Self::Mentioned => &[],
        }
    }

    /// Parses GoToSocial's names of groups. `me` describes a reader, and apps may send it back.
    pub fn named<'a>(names: impl IntoIterator<Item = &'a str>) -> Result<Self, String> {
        let mut groups = Vec::new();
        for name in names {
            match name.trim().to_ascii_lowercase().as_str() {
                "public" => groups.push(Group::Everybody),
                "followers" => groups.push(Group::Followers),
                "following" => groups.push(Group::Followed),
                "mentioned" | "author" | "me" => {}
                _ => return Err("who may reply must be public, followers, following, mentioned or author".to_owned()),
            }
        }
        Ok(Self::of(&groups))
    }

    /// The names of the groups that may reply to a post with this visibility.
    pub fn names(self, visibility: Visibility) -> &'static [&'static str] {
        match (self, visibility) {
            (Self::Mentioned, _) | (_, Visibility::Direct) => &["author", "mentioned"],
            (Self::Followers, _) | (Self::Everybody, Visibility::Private) => &["author", "followers", "mentioned"],
            (Self::Following, _) => &["author", "following", "mentioned"],
            (Self::FollowersAndFollowing, _) => &["author", "followers", "following", "mentioned"],
            (Self::Everybody, Visibility::Public | Visibility::Unlisted) => &["public"],
        }
    }

    /// The names of the author's collections that a limit lets reply.
    pub fn collections(self) -> impl Iterator<Item = &'static str> {
        self.names(Visibility::Public).iter().copied().filter(|name| name.starts_with("follow"))
    }

    /// The policy, unless it limits nobody.
    pub fn limit(self) -> Option<Self> {
        (self != Self::Everybody).then_some(self)
    }
}

/// The policies of an account's new posts. All readers of a direct message may reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct ReplyDefaults {
    #[n(0)]
    pub public: ReplyPolicy,
    #[n(1)]
    pub unlisted: ReplyPolicy,
    #[n(2)]
    pub private: ReplyPolicy,
}

impl ReplyDefaults {
    pub fn of(self, visibility: Visibility) -> ReplyPolicy {
        match visibility {
            Visibility::Public => self.public,
            Visibility::Unlisted => self.unlisted,
            Visibility::Private => self.private,
            Visibility::Direct => ReplyPolicy::Everybody,
        }
    }
}

/// What keeps a reader from simply replying.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum ReplyBarrier {
    /// The reader has no account here, or the policy excludes it.
    #[n(0)]
    Denied,
    /// The author, who is at another server, approves the reply by hand.
    #[n(1)]
    Approval,
}
