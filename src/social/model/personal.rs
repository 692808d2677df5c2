//! What an account decides about its own view of the site: lists, filters, options of follows and mutes, and the
//! notification policy.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use super::post::PostId;
use crate::id::UserId;
use crate::time::{Hlc, Wall};

/// Which replies of its members a list shows, besides those to the owner and to themselves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RepliesPolicy {
    /// Replies to accounts that the owner follows.
    #[n(0)]
    Followed,
    /// Replies to members of the list.
    #[default]
    #[n(1)]
    List,
    #[n(2)]
    None,
}

/// A list of followed accounts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub(crate) struct ListSettings {
    #[n(0)]
    pub(crate) title: String,
    #[n(1)]
    pub(crate) replies: RepliesPolicy,
    /// Whether the home timeline omits its members.
    #[n(2)]
    pub(crate) exclusive: bool,
}

impl ListSettings {
    /// A list with the default settings.
    pub(crate) fn titled(title: impl Into<String>) -> Self {
        Self { title: title.into(), ..Self::default() }
    }
}

/// A membership in a list. It ends with the follow during which it was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub(crate) struct ListMember {
    #[n(0)]
    pub(crate) account: UserId,
}

/// Where apps apply a filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FilterContext {
    #[n(0)]
    Home,
    #[n(1)]
    Notifications,
    #[n(2)]
    Public,
    #[n(3)]
    Thread,
    #[n(4)]
    Account,
}

/// What apps do with a post that matches a filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FilterAction {
    #[default]
    #[n(0)]
    Warn,
    #[n(1)]
    Hide,
    #[n(2)]
    Blur,
}

/// A filter without its rules.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub(crate) struct FilterSettings {
    #[n(0)]
    pub(crate) title: String,
    #[n(1)]
    pub(crate) contexts: Vec<FilterContext>,
    #[n(2)]
    pub(crate) action: FilterAction,
    #[n(3)]
    pub(crate) expires: Option<Wall>,
}

/// What a filter matches.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub(crate) enum FilterRule {
    /// A text in any case, and whether it must be a whole word.
    #[n(0)]
    Keyword(#[n(0)] String, #[n(1)] bool),
    /// One post, and its timestamp.
    #[n(1)]
    Post(#[n(0)] PostId, #[n(1)] Hlc),
}

/// A filter that matches a post.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub(crate) struct FilterMatch {
    #[n(0)]
    pub(crate) id: u64,
    #[n(1)]
    pub(crate) filter: FilterSettings,
    /// The first keywords that match.
    #[n(2)]
    pub(crate) keywords: Vec<String>,
    /// Whether the filter names the post itself.
    #[n(3)]
    pub(crate) names_post: bool,
}

/// What the viewer's settings say about a post.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub(crate) struct Annotations {
    /// Whether its thread is muted.
    #[n(0)]
    pub(crate) muted: bool,
    #[n(1)]
    pub(crate) filters: Vec<FilterMatch>,
}

impl Annotations {
    /// An upper bound of its size in a response.
    pub(crate) fn bytes(&self) -> usize {
        let bytes = |one: &FilterMatch| one.filter.title.len() + one.keywords.iter().map(String::len).sum::<usize>();
        self.filters.iter().map(|one| 64 + bytes(one)).sum()
    }
}

/// Which posts of a followed account the home timeline and lists show.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub(crate) struct FollowOptions {
    #[n(0)]
    pub(crate) hides_boosts: bool,
    /// Empty for all languages.
    #[n(1)]
    pub(crate) languages: Vec<String>,
}

/// The options of the mute that was written last before them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub(crate) struct MuteOptions {
    #[n(0)]
    pub(crate) keeps_notifications: bool,
    #[n(1)]
    pub(crate) expires: Option<Wall>,
}

/// A private note on an account.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub(crate) struct Note {
    #[n(0)]
    pub(crate) text: String,
}

/// The caller's settings for another account.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct AccountOptions {
    #[n(0)]
    pub(crate) follow: FollowOptions,
    #[n(1)]
    pub(crate) notifies: bool,
    #[n(2)]
    pub(crate) mute: MuteOptions,
    #[n(3)]
    pub(crate) note: Note,
    #[n(4)]
    pub(crate) featured: bool,
}

/// What happens to a notification. Of several verdicts, the greatest applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Verdict {
    #[default]
    #[n(0)]
    Accept,
    /// It waits among the notification requests.
    #[n(1)]
    Filter,
    #[n(2)]
    Drop,
}

/// The verdict for each kind of sender.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub(crate) struct NotificationPolicy {
    #[n(0)]
    pub(crate) not_following: Verdict,
    #[n(1)]
    pub(crate) not_followers: Verdict,
    #[n(2)]
    pub(crate) new_accounts: Verdict,
    #[n(3)]
    pub(crate) private_mentions: Verdict,
    /// No account is limited, so this verdict applies to none.
    #[n(4)]
    pub(crate) limited_accounts: Verdict,
}

/// The decision on a sender's notification request. A dismissal covers what came before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub(crate) struct RequestDecision {
    #[n(0)]
    pub(crate) accepted: bool,
}

/// A read of these settings that needs more than the caller's own records.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
#[non_exhaustive]
pub enum PersonalQuery {
    /// The names of the members of one of the caller's lists, as a value.
    #[n(0)]
    ListMembers(#[n(0)] u64),
    /// The ids of the caller's lists that have an account, as a value.
    #[n(1)]
    ListsWith(#[n(0)] UserId),
    /// The caller's settings for each of these accounts, as a value.
    #[n(2)]
    AccountOptions(#[n(0)] Vec<UserId>),
    /// The ids of a post and its ancestors, as a value.
    #[n(3)]
    Ancestors(#[n(0)] PostId),
    /// The hashtags that an account features, as a value.
    #[n(4)]
    FeaturedTags(#[n(0)] String),
    /// The newest notifications that the caller's policy has filtered.
    #[n(5)]
    FilteredNotifications,
}
