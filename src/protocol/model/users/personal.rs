//! What an account decides about its own view of the site: lists, filters, options of follows and mutes, and the
//! notification policy.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use crate::model::posts::post::PostId;
use crate::model::posts::post::Visibility;
use crate::model::time_range::TimeRange;
use crate::model::users::inbox_selection::InboxSelection;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::{Hlc, Wall};

/// Which replies of its members a list shows, besides those to the owner and to themselves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum RepliesPolicy {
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
pub struct ListSettings {
    #[n(0)]
    pub title: String,
    #[n(1)]
    pub replies: RepliesPolicy,
    /// Whether the home timeline omits its members.
    #[n(2)]
    pub exclusive: bool,
}

impl ListSettings {
    /// A list with the default settings.
    pub fn titled(title: impl Into<String>) -> Self {
        Self { title: title.into(), ..Self::default() }
    }
}

/// A membership in a list. It ends with the follow during which it was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ListMember {
    #[n(0)]
    pub account: UserId,
}

/// Where apps apply a filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum FilterContext {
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
pub enum FilterAction {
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
pub struct FilterSettings {
    #[n(0)]
    pub title: String,
    #[n(1)]
    pub contexts: Vec<FilterContext>,
    #[n(2)]
    pub action: FilterAction,
    #[n(3)]
    pub expires: Option<Wall>,
}

/// What a filter matches.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum FilterRule {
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
pub struct FilterMatch {
    #[n(0)]
    pub id: u64,
    #[n(1)]
    pub filter: FilterSettings,
    /// The first keywords that match.
    #[n(2)]
    pub keywords: Vec<String>,
    /// Whether the filter names the post itself.
    #[n(3)]
    pub names_post: bool,
}

/// What the viewer's settings say about a post.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Annotations {
    /// Whether its thread is muted.
    #[n(0)]
    pub muted: bool,
    #[n(1)]
    pub filters: Vec<FilterMatch>,
}

impl Annotations {
    /// An upper bound of its size in a response.
    pub fn bytes(&self) -> usize {
        let bytes = |one: &FilterMatch| one.filter.title.len() + one.keywords.iter().map(String::len).sum::<usize>();
        self.filters.iter().map(|one| 64 + bytes(one)).sum()
    }
}

/// Which posts of a followed account the home timeline and lists show.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct FollowOptions {
    #[n(0)]
    pub hides_boosts: bool,
    /// Empty for all languages.
    #[n(1)]
    pub languages: Vec<String>,
}

/// The options of the mute that was written last before them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct MuteOptions {
    #[n(0)]
    pub keeps_notifications: bool,
    #[n(1)]
    pub expires: Option<Wall>,
}

/// A private note on an account.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Note {
    #[n(0)]
    pub text: String,
}

/// The caller's settings for another account.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct AccountOptions {
    #[n(0)]
    pub follow: FollowOptions,
    #[n(1)]
    pub notifies: bool,
    #[n(2)]
    pub mute: MuteOptions,
    #[n(3)]
    pub note: Note,
    #[n(4)]
    pub featured: bool,
    /// Set if the caller blocks the account's server.
    #[n(20)]
    pub domain_blocked: Option<bool>,
}

/// What happens to a notification. Of several verdicts, the greatest applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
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
pub struct NotificationPolicy {
    #[n(0)]
    pub not_following: Verdict,
    #[n(1)]
    pub not_followers: Verdict,
    #[n(2)]
    pub new_accounts: Verdict,
    #[n(3)]
    pub private_mentions: Verdict,
    /// For silenced accounts that the owner does not follow.
    #[n(4)]
    pub limited_accounts: Verdict,
}

impl NotificationPolicy {
    /// The policy of an account that has not set one.
    pub fn initial() -> Self {
        Self { limited_accounts: Verdict::Filter, ..Self::default() }
    }
}

/// The decision on a sender's notification request. A dismissal covers what came before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct RequestDecision {
    #[n(0)]
    pub accepted: bool,
}

/// A read of personal settings, such as lists, that needs more than the caller's own records.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum PersonalQuery {
    /// The names of the members of one of the caller's lists, as a value. Since version 18, a range selects a page
    /// of them by their ids.
    #[n(0)]
    ListMembers(#[n(0)] u64, #[n(1)] Option<TimeRange>),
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
    /// The name of the account whose invite the caller registered with, if any, as a value.
    #[n(230)]
    Inviter,
    /// The state of the caller's inbox, as a value. The primary ignores the timestamp. This query and the next
    /// four are only for gateways.
    #[n(250)]
    Inbox(#[n(0)] Hlc),
    /// Whether a request with this id is stored for the caller or the operators, as a value.
    #[n(251)]
    HasRequest(#[n(0)] RequestId),
    /// The caller's post that this request has deleted, as a page of at most one.
    #[n(252)]
    DeletedBy(#[n(0)] RequestId),
    /// Whether the device with this id is known to be revoked, as a value.
    #[n(253)]
    IsRevoked(#[n(0)] UserId),
    /// Up to so many of the caller's notifications before a position, without the late ones that have yet to move.
    /// The first page also has the state. A selection needs version 18.
    #[n(254)]
    InboxPage(#[n(0)] Option<Hlc>, #[n(1)] u32, #[n(2)] Option<Box<InboxSelection>>),
    /// When the request with this id was stored for the caller or the operators, as a value. Only for gateways.
    #[n(255)]
    RequestDate(#[n(0)] RequestId),
    /// How long a new post may be.
    #[n(6)]
    PostLimit,
    /// The accounts that the caller follows and that match a search.
    #[n(7)]
    FollowedMatches(#[n(0)] String),
    /// How an account has used each hashtag that it features, as a value. Since version 18.
    #[n(8)]
    FeaturedTagUses(#[n(0)] String),
}

/// An account's public and unlisted posts with a hashtag, as far as the reader may see them.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct TagUse {
    /// The hashtag.
    #[n(0)]
    pub name: String,
    /// The number of those posts.
    #[n(1)]
    pub posts: u32,
    /// When the last one was written.
    #[n(2)]
    pub last: Option<Wall>,
}

impl PersonalQuery {
    /// Whether it serves the guarantees for apps. Only gateways send those.
    pub fn is_for_apps(&self) -> bool {
        use PersonalQuery::{DeletedBy, HasRequest, Inbox, InboxPage, IsRevoked, RequestDate};
        matches!(self, Inbox(_) | HasRequest(_) | DeletedBy(_) | IsRevoked(_) | InboxPage(..) | RequestDate(_))
    }
}

/// The value of a record in `PostingDefaults`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct PostingDefaults {
    /// The visibility of posts that name none.
    #[n(0)]
    pub visibility: Option<Visibility>,
}

/// A position in a list, as the value of a record.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Marker {
    /// The timestamp of the last item that the marker covers.
    #[n(0)]
    pub upto: Hlc,
}

/// How apps show posts to an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct ReadingPreferences {
    #[n(0)]
    pub media: MediaDisplay,
    /// Whether posts with a content warning start open.
    #[n(1)]
    pub expands_warnings: bool,
}

/// Which attachments are covered until the reader asks for them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum MediaDisplay {
    /// The sensitive ones.
    #[default]
    #[n(0)]
    Default,
    #[n(1)]
    ShowAll,
    #[n(2)]
    HideAll,
}
