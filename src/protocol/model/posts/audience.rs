//! Who may read a post or a boost: its [`Audience`], which the [planner](crate::planner::audience) decides.
//!
//! The stored formats spread an audience over several fields. [`Post::audience`](super::post::Post::audience) reads them.

use std::fmt;
use std::str::FromStr;

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use super::conversation::ConversationId;
use gaggle_base::id::UserId;
use gaggle_base::limits;

/// Who may read a post or a boost. A reader must be within both of its parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Audience {
    /// Whom the author addresses.
    pub visibility: Visibility,
    /// Where those readers may be.
    pub extent: Extent,
}

/// Where the readers of a post may be, from the widest extent to the narrowest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Extent {
    /// On this site and on other servers.
    #[default]
    Everywhere,
    /// On this site, visitors included. The post was imported, or written while the site did not federate.
    Site,
    /// Only among the accounts of this site.
    Members,
}

impl Audience {
    /// The widest audience that is within both.
    #[must_use]
    pub fn within(self, other: Self) -> Self {
        Self { visibility: self.visibility.max(other.visibility), extent: self.extent.max(other.extent) }
    }
}

impl Extent {
    /// The extent of a post with this mark for members, and with this data for other servers.
    pub(crate) fn of<T>(members_only: Option<bool>, federated: Option<&T>) -> Self {
        match (members_only, federated) {
            (Some(_), _) => Self::Members,
            (None, None) => Self::Site,
            (None, Some(_)) => Self::Everywhere,
        }
    }
}

/// Whom the author of a post addresses, from the widest visibility to the narrowest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum Visibility {
    /// Everybody who may read the site.
    #[default]
    #[n(0)]
    Public,
    /// The same readers, but the post is not in public timelines or searches.
    #[n(1)]
    Unlisted,
    /// The author's followers, and the recipients.
    #[n(2)]
    Private,
    /// Only the recipients.
    #[n(3)]
    Direct,
}

impl Visibility {
    /// The name in Mastodon's API and in JSON output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Public => "public",
            Self::Unlisted => "unlisted",
            Self::Private => "private",
            Self::Direct => "direct",
        }
    }

    /// Whether only some accounts may read the post.
    pub fn is_restricted(self) -> bool {
        self >= Self::Private
    }
}

impl fmt::Display for Visibility {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Visibility {
    type Err = String;

    /// Accepts each [name](Self::name), and `followers` for [`Self::Private`].
    fn from_str(text: &str) -> Result<Self, String> {
        match text.to_ascii_lowercase().as_str() {
            "public" => Ok(Self::Public),
            "unlisted" => Ok(Self::Unlisted),
            "private" | "followers" => Ok(Self::Private),
            "direct" => Ok(Self::Direct),
            _ => Err("the visibility must be public, unlisted, private (or followers) or direct".to_owned()),
        }
    }
}

/// The readers of a restricted post. It is fixed when the post is written.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct Restriction {
    /// [`Visibility::Private`] or [`Visibility::Direct`].
    #[n(0)]
    pub visibility: Visibility,
    /// The accounts that may read it whether or not they follow the author. Sorted, and without the author.
    #[n(1)]
    pub recipients: Vec<UserId>,
    /// The root of the author's exclusions when the text was written. No client gets it.
    #[n(210)]
    pub exclusions: Option<UserId>,
    /// The accounts that edits of a remote post have added as readers, sorted. They do not join its conversation. No entry
    /// has this field.
    #[n(211)]
    pub guests: Option<Vec<UserId>>,
}

impl Restriction {
    /// The restriction that is assumed when the real one is unknown: only the author.
    pub const NOBODY: Self =
        Self { visibility: Visibility::Direct, recipients: Vec::new(), exclusions: None, guests: None };

    /// The accounts that may read the post without following its author.
    pub fn named(&self) -> impl Iterator<Item = UserId> {
        self.recipients.iter().chain(self.guests.iter().flatten()).copied()
    }

    /// Adds the accounts that an edit notifies.
    pub fn invite(&mut self, notified: &[UserId]) {
        for user in notified {
            let guests = self.guests.get_or_insert_default();
            if let Err(place) = guests.binary_search(user) {
                guests.insert(place, *user);
            }
        }
    }

    /// The conversation of a direct message with this restriction: the hash of the set of participants.
    pub fn conversation(&self, author: UserId) -> Option<ConversationId> {
        let participants = self.recipients.iter().copied().chain([author]);
        (self.visibility == Visibility::Direct).then(|| ConversationId::of(participants))
    }

    /// Rejects a restriction that admission never creates.
    pub fn check(&self, author: UserId) -> Result<(), &'static str> {
        let is_valid = self.visibility.is_restricted()
            && self.recipients.len() <= limits::POST_RECIPIENTS_MAX
            && self.recipients.is_sorted_by(|one, next| one < next)
            && !self.recipients.contains(&author);
        if is_valid { Ok(()) } else { Err("an invalid audience") }
    }
}
