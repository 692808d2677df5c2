//! The reads that a client can request: queries and streams.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use super::export::ExportCursor;
use super::post_selection::PostSelection;
use super::trend::TrendKind;
use crate::model::collection::Collection;
use crate::model::federation::FederationQuery;
use crate::model::media::files::MediaId;
use crate::model::posts::post::{ConversationId, PostId};
use crate::model::record::RecordKey;
use crate::model::requests::standing_query::StandingQuery;
use crate::model::tagged::positional;
pub use crate::model::time_range::TimeRange;
use crate::model::users::admin::{AccountFilter, ReportFilter};
use crate::model::users::auto_delete::AutoDeleteQuery;
use crate::model::users::metrics::Metric;
use crate::model::users::personal::PersonalQuery;
use crate::model::users::selection::Selection;
use crate::model::users::sign_up_guards::EntranceQuery;
use crate::model::users::wave::WaveQuery;
use crate::order::Timestamp;
use gaggle_base::id::{Hashtag, UserId, VersionVector, spelling};
use gaggle_base::time::{Hlc, Wall};

/// Which posts a client can handle. Private and direct posts are called *restricted*, and the scope decides whether the
/// client gets them. It never gives a reader access to more posts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub enum Scope {
    /// The narrower scope: only public and unlisted posts, as for an anonymous reader or the mirror.
    #[n(0)]
    Public,
    /// The wider scope: every post that the reader may read, including restricted ones.
    #[n(1)]
    All,
}

/// A list of posts. Each holds only posts that the viewer may read.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Timeline {
    /// The viewer's posts, and the posts and boosts of followed accounts and hashtags since each was followed.
    #[n(0)]
    Home,
    /// The posts of an account.
    #[n(1)]
    By(#[n(0)] String),
    /// All public posts.
    #[n(2)]
    Public,
    /// The public posts with a hashtag.
    #[n(3)]
    Hashtag(#[n(0)] String),
    /// The posts that the viewer has liked, bookmarked or pinned. With [`Collection::Remove`], the viewer's posts that
    /// operators have removed.
    #[n(4)]
    Marked(#[n(0)] Collection),
    /// The whole thread of a post.
    #[n(5)]
    Thread(#[n(0)] PostId),
    /// The posts that match all words and operators of a search, such as `geese from:ann -is:reply`: public ones, and
    /// those that the viewer wrote, received or marked.
    #[n(6)]
    Search(#[n(0)] String),
    /// The post or boost with this timestamp. If two hosts accepted a retried post, both timestamps resolve.
    #[n(7)]
    At(#[n(0)] Hlc),
    /// The posts and boosts of an account.
    #[n(8)]
    Profile(#[n(0)] String),
    /// The posts that an account has pinned.
    #[n(9)]
    PinnedBy(#[n(0)] String),
    /// Every version of a post, the oldest first.
    #[n(10)]
    Versions(#[n(0)] PostId),
    /// [`Self::Home`] with what the followed accounts posted before they were followed.
    #[n(11)]
    HomeWithHistory,
    /// The post with this permanent id.
    #[n(12)]
    One(#[n(0)] PostId),
    /// Every post that the viewer may read, of any visibility. For operators, every post.
    #[n(13)]
    Readable,
    /// The direct messages that the viewer sent or received.
    #[n(14)]
    Direct,
    /// The messages of one conversation.
    #[n(15)]
    Conversation(#[n(0)] ConversationId),
    /// The posts that quote a post, or did until its author revoked that.
    #[n(50)]
    Quotes(#[n(0)] PostId),
    /// The posts and boosts of the members of one of the viewer's lists.
    #[n(80)]
    List(#[n(0)] u64),
    /// The public posts of this site's accounts.
    #[n(240)]
    Local,
    /// The public posts of other servers' accounts.
    #[n(241)]
    Remote,
    /// The post with this timestamp, its ancestors, and the replies below it.
    #[n(242)]
    Context(#[n(0)] Hlc),
    /// The caller's boost of a post. Since version 18.
    #[n(243)]
    OwnBoost(#[n(0)] PostId),
}

impl Timeline {
    /// The list for a search text: a hashtag if the text is one, or else a search for its words.
    pub fn searched(text: &str) -> Self {
        match text.strip_prefix(spelling::SIGNS).filter(|tag| Hashtag::fold(tag).parse::<Hashtag>().is_ok()) {
            Some(tag) => Self::Hashtag(tag.to_owned()),
            None => Self::Search(text.to_owned()),
        }
    }
}

/// What a stream delivers.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum StreamKind {
    /// The home timeline and the notifications.
    #[n(0)]
    Home,
    /// Only the notifications.
    #[n(1)]
    Notifications,
    /// All public posts.
    #[n(2)]
    Public,
    /// The posts of an account.
    #[n(3)]
    By(#[n(0)] String),
    /// The public posts with a hashtag.
    #[n(4)]
    Hashtag(#[n(0)] String),
    /// The posts that the viewer likes, bookmarks or pins.
    #[n(5)]
    Marked(#[n(0)] Collection),
    /// The direct messages that the viewer sends or receives.
    #[n(6)]
    Direct,
    /// The posts and boosts of the members of one of the viewer's lists.
    #[n(80)]
    List(#[n(0)] u64),
}

impl StreamKind {
    /// The timeline with the same posts; `None` for notifications.
    pub fn posts(&self) -> Option<Timeline> {
        Some(match self {
            Self::Notifications => return None,
            Self::Home => Timeline::Home,
            Self::Public => Timeline::Public,
            Self::By(name) => Timeline::By(name.clone()),
            Self::Hashtag(tag) => Timeline::Hashtag(tag.clone()),
            Self::Marked(collection) => Timeline::Marked(*collection),
            Self::Direct => Timeline::Direct,
            Self::List(id) => Timeline::List(*id),
        })
    }
}

/// A query for one page of a timeline.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct PostsQuery {
    /// The timeline.
    #[n(0)]
    pub of: Timeline,
    /// The maximum number of posts to return.
    #[n(1)]
    pub limit: u32,
    /// Return the first posts after this cursor instead of the newest.
    #[n(2)]
    pub since: Option<VersionVector>,
    /// Return only posts before this timestamp.
    #[n(3)]
    pub before: Option<Timestamp>,
    /// Return the first posts after this timestamp instead of the newest.
    #[n(4)]
    pub after: Option<Hlc>,
    /// For callers that page by timestamp: the response may omit the posts before this one, and with `before` its cursors
    /// may be empty.
    #[n(5)]
    pub floor: Option<Hlc>,
    /// Return only the posts that meet this. Since version 18.
    #[n(6)]
    pub selection: Option<Box<PostSelection>>,
}

impl PostsQuery {
    /// The newest posts of a timeline.
    pub fn newest(of: Timeline, limit: u32) -> Self {
        Self { of, limit, since: None, before: None, after: None, floor: None, selection: None }
    }

    /// The conditions that its posts must meet.
    pub fn selection(&self) -> &PostSelection {
        static ALL: PostSelection = PostSelection::ALL;
        self.selection.as_deref().unwrap_or(&ALL)
    }
}

/// A list of accounts.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Related {
    /// The accounts about which this account (the viewer for `None`) has a record in the collection, such as a follow.
    #[n(0)]
    Of(#[n(0)] Option<String>, #[n(1)] Collection),
    /// The accounts that have a record in the collection about this account, such as its followers.
    #[n(1)]
    To(#[n(0)] String, #[n(1)] Collection),
    /// The accounts that have a record in the collection about this post, such as those that liked or boosted it.
    #[n(2)]
    ToPost(#[n(0)] PostId, #[n(1)] Collection),
    /// The accounts whose follow requests the viewer has not decided.
    #[n(3)]
    FollowRequests,
    /// The followers of this account whom the viewer follows.
    #[n(4)]
    FamiliarFollowers(#[n(0)] String),
}

/// The order of the directory of accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum DirectoryOrder {
    /// The account that posted last comes first.
    #[default]
    #[n(0)]
    Active,
    /// The account that registered last comes first.
    #[n(1)]
    New,
}

/// Whether a response includes notifications that were marked as read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadOnes {
    /// It includes them.
    Included,
    /// It omits them.
    LeftOut,
}

/// The three parts of the LIST command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ListPart {
    /// All users.
    Users,
    /// The accounts that the caller follows.
    Joined,
    /// The caller's followers.
    JoinedBy,
}

positional!(ReadOnes, ListPart);

/// A read for administration. A gateway sends it after it has checked the user's role.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum AdminQuery {
    /// The site's settings and announcements.
    #[n(0)]
    Site,
    /// The account with this name, even if it is suspended.
    #[n(1)]
    Account(#[n(0)] String),
    /// One page of accounts, by the time of their registration.
    #[n(2)]
    Accounts(#[n(0)] AccountFilter, #[n(1)] TimeRange),
    /// One page of the audit log.
    #[n(4)]
    Log(#[n(0)] TimeRange),
    /// One page of the removed posts that this moderator may see.
    #[n(5)]
    Removed(#[n(0)] UserId, #[n(1)] TimeRange),
    /// The post with this timestamp, removed or not, if this moderator may see it.
    #[n(6)]
    Post(#[n(0)] UserId, #[n(1)] Hlc),
    /// One page of reports, with the evidence that has not expired at this time.
    #[n(7)]
    ReportsAt(#[n(0)] ReportFilter, #[n(1)] TimeRange, #[n(2)] Wall),
    /// The bulk action with this id, if there is one.
    #[n(144)]
    BulkAction(#[n(0)] UserId),
    /// One page of bulk actions, or of those with this subject.
    #[n(145)]
    BulkActions(#[n(0)] Option<UserId>, #[n(1)] TimeRange),
    /// One page of local and remote accounts.
    #[n(146)]
    Selected(#[n(0)] Box<Selection>, #[n(1)] TimeRange),
    /// The same with only their ids.
    #[n(147)]
    SelectedIds(#[n(0)] Box<Selection>, #[n(1)] TimeRange),
    /// The invites that these accounts registered with.
    #[n(148)]
    Invitations(#[n(0)] Vec<UserId>),
    /// The first applicant after this id, and when it signed up, even if that is decided by now.
    #[n(149)]
    Applicant(#[n(0)] UserId),
    /// One page of what staff have done about an account.
    #[n(150)]
    History(#[n(0)] UserId, #[n(1)] TimeRange),
    /// Counts about a domain and its subdomains, or about the site, from one day since 1970 to another.
    #[n(151)]
    Metrics(#[n(0)] Vec<Metric>, #[n(1)] Option<String>, #[n(2)] (u64, u64)),
    /// The newest public and unlisted posts of a domain and its subdomains.
    #[n(1440)]
    ServerPosts(#[n(0)] String),
    /// Some of the writes that end an account's follows with a domain that it blocks. Only for operators.
    #[n(1441)]
    BlockedFollows(#[n(0)] UserId, #[n(1)] String),
    /// A query about spam waves.
    #[n(152)]
    Waves(#[n(0)] WaveQuery),
    /// The trends at a time, including rejected ones, from an offset and up to a limit.
    #[n(153)]
    Trends(#[n(0)] TrendKind, #[n(1)] Wall, #[n(2)] u32, #[n(3)] u32),
    /// Those of these trends that staff have rejected.
    #[n(154)]
    RejectedTrends(#[n(0)] Vec<UserId>),
    /// One page of the senders in the case of a wave, before a timestamp.
    #[n(155)]
    WaveSenders(#[n(0)] Hlc, #[n(1)] Option<Hlc>),
}

/// A read request. "As a value" means that the response is a `QueryResponse::Value`, which `Value::get` decodes.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Query {
    /// The caller's name and first key.
    #[n(0)]
    WhoAmI,
    /// One page of names.
    #[n(1)]
    Names {
        /// Which names.
        #[n(0)]
        part: ListPart,
        /// The page starts after this lowercase name; empty for the first page.
        #[n(1)]
        after: String,
    },
    /// One page of a timeline.
    #[n(2)]
    Posts(#[n(0)] PostsQuery),
    /// The profile of this account, or the caller's.
    #[n(3)]
    Profile(#[n(0)] Option<String>),
    /// The caller's devices.
    #[n(4)]
    Devices,
    /// One page of the accounts whose name or display name contains a text.
    #[n(5)]
    SearchAccounts {
        /// The text.
        #[n(0)]
        text: String,
        /// The page starts after this name; empty for the first page.
        #[n(1)]
        after: String,
    },
    /// The caller's notifications, the newest first.
    #[n(6)]
    Notifications {
        /// Whether to include those that were read.
        #[n(0)]
        read: ReadOnes,
        /// Return only earlier ones.
        #[n(1)]
        before: Option<Timestamp>,
        /// The maximum number to return.
        #[n(2)]
        limit: u32,
    },
    /// The profiles of these accounts, as an anonymous reader sees them. Unknown names are omitted.
    #[n(7)]
    Profiles(#[n(0)] Vec<String>),
    /// One page of profiles, by descending account id.
    #[n(8)]
    Related {
        /// Which accounts.
        #[n(0)]
        accounts: Related,
        /// Return only accounts with a lower id.
        #[n(1)]
        before: Option<UserId>,
        /// The maximum number to return.
        #[n(2)]
        limit: u32,
    },
    /// The caller's relationships with these accounts. Unknown names are omitted.
    #[n(9)]
    Relationships(#[n(0)] Vec<String>),
    /// The value of one of the caller's records.
    #[n(10)]
    Record(#[n(0)] Collection, #[n(1)] RecordKey<String>),
    /// The registration of an OAuth app.
    #[n(11)]
    App(#[n(0)] UserId),
    /// The hashtags of public posts that start with a text.
    #[n(12)]
    Hashtags(#[n(0)] String),
    /// The hashtags that the caller follows.
    #[n(13)]
    FollowedTags,
    /// The numbers of accounts and of unrestricted posts.
    #[n(14)]
    Totals,
    /// The entries after a cursor, with or without restricted posts and all that refers to them. Only for operators.
    #[n(15)]
    Export(#[n(0)] ExportCursor, #[n(1)] Scope),
    /// The caller's conversations, the one with the newest message first.
    #[n(16)]
    Conversations {
        /// Return only those whose last message is earlier.
        #[n(0)]
        before: Option<Hlc>,
        /// The maximum number to return.
        #[n(1)]
        limit: u32,
        /// Return the ones that directly follow this position, instead of the newest. Since version 18.
        #[n(2)]
        after: Option<Hlc>,
    },
    /// One of the caller's conversations.
    #[n(17)]
    Conversation(#[n(0)] ConversationId),
    /// One page of a collection of the cluster's own records, after a key. Only for operators.
    #[n(18)]
    ClusterRecords(#[n(0)] Collection, #[n(1)] Option<UserId>),
    /// The files that the URL of an account's upload serves at a time, as a value. Only for gateways.
    #[n(20)]
    MediaFiles(#[n(0)] UserId, #[n(1)] MediaId, #[n(2)] Wall),
    /// The bytes of media that the caller uses at a time, as a value.
    #[n(21)]
    MediaUsage(#[n(0)] Wall),
    /// One page of profiles, by the time at which each relation began. If an account is named, the page continues after
    /// it. Only for gateways.
    #[n(30)]
    RelatedByTime(#[n(0)] Related, #[n(1)] TimeRange, #[n(2)] Option<String>),
    /// One page of the hashtags that the caller follows, by the time of the follow.
    #[n(31)]
    FollowedTagsByTime(#[n(0)] TimeRange),
    /// A read of lists, options of follows and mutes, or other personal settings.
    #[n(80)]
    Personal(#[n(0)] PersonalQuery),
    /// One page of the discoverable accounts.
    #[n(32)]
    Directory {
        /// The order of the accounts.
        #[n(0)]
        order: DirectoryOrder,
        /// The number of accounts to skip.
        #[n(1)]
        offset: u32,
        /// The maximum number to return.
        #[n(2)]
        limit: u32,
    },
    /// One page of what is popular. Posts come as a page of posts, the most popular first.
    #[n(50)]
    Trends {
        /// What is ranked.
        #[n(0)]
        kind: TrendKind,
        /// The end of the week that counts.
        #[n(1)]
        now: Wall,
        /// The number of items to skip.
        #[n(2)]
        offset: u32,
        /// The maximum number to return.
        #[n(3)]
        limit: u32,
    },
    /// Up to this many accounts that the caller might want to follow.
    #[n(51)]
    Suggestions(#[n(0)] u32),
    /// The activity of the twelve weeks up to a time.
    #[n(52)]
    Activity(#[n(0)] Wall),
    /// The state of an app's own token, by the hash of its key, as a value. Only for gateways.
    #[n(33)]
    AppToken(#[n(0)] UserId),
    /// The background jobs that are due at a time, and those of the entries after a cursor, as a value. Only for gateways.
    #[n(40)]
    Jobs(#[n(0)] VersionVector, #[n(1)] Wall),
    /// A record of any account, as a page of at most one. Only for gateways.
    #[n(41)]
    AccountRecord(#[n(0)] UserId, #[n(1)] Collection, #[n(2)] RecordKey),
    /// The invites that can be used at a time, as a value. Only for gateways and operators.
    #[n(70)]
    Invites(#[n(0)] Wall),
    /// The accounts with a confirmed e-mail address that have this name or address, as a value. Only for gateways.
    #[n(71)]
    Mailboxes(#[n(0)] String),
    /// The state of the caller's two-factor authentication and e-mail address, as a value. Only for gateways.
    #[n(72)]
    Security,
    /// The site's icon and custom emoji, as a value. Only for gateways and operators.
    #[n(22)]
    SitePictures,
    /// A read for administration, as a value. Only for gateways and operators.
    #[n(60)]
    Admin(#[n(0)] AdminQuery),
    /// One page of the caller's records in a collection, after a key.
    #[n(34)]
    Records(#[n(0)] Collection, #[n(1)] Option<RecordKey>),
    /// The corrections of the cluster's dates, as a value.
    #[n(150)]
    Calendar,
    /// A read for federation. Only for gateways and operators.
    #[n(240)]
    Federation(#[n(0)] FederationQuery),
    /// A read about sign-ups and addresses. Only for gateways.
    #[n(160)]
    Entrance(#[n(0)] EntranceQuery),
    /// A read about the effects of moderation. Only for gateways and operators.
    #[n(172)]
    Standing(#[n(0)] StandingQuery),
    /// A read for the automatic deletion of posts. Only for gateways.
    #[n(161)]
    AutoDelete(#[n(0)] AutoDeleteQuery),
    /// The cluster version, as a value.
    #[n(185)]
    Version,
}

impl Query {
    /// The caller's newest notifications, read or not.
    pub fn notifications(limit: u32) -> Self {
        Self::Notifications { read: ReadOnes::Included, before: None, limit }
    }

    /// The caller's most recent conversations.
    pub fn conversations(limit: u32) -> Self {
        Self::Conversations { before: None, limit, after: None }
    }

    /// The first page of a list of accounts.
    pub fn related(accounts: Related, limit: u32) -> Self {
        Self::Related { accounts, before: None, limit }
    }
}
