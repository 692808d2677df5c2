//! Version 1 queries, responses and stream events.

use serde::{Deserialize, Serialize};

use super::setting::Setting;
use super::write::Exported;
use crate::replica::keys::Timestamp;
use crate::social::model::account::Device;
use crate::social::model::export::ExportCursor;
use crate::social::model::post::{PostId, Presentation};
use crate::social::model::query::{ListPart, ReadOnes};
use gaggle_base::error::Refusal;
use gaggle_base::id::{PostText, PublicKey, RequestId, Seq, UserId, UserName, VersionVector};
use gaggle_base::time::Hlc;

/// A query, and who sends it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Query {
    /// The hash of the caller's key.
    pub user: UserId,
    /// The query.
    pub question: Question,
}

/// A list of public and unlisted posts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PostList {
    /// The caller's posts, and the posts and boosts of followed accounts since each was followed.
    Home,
    /// The posts of an account.
    By(String),
    /// All public posts.
    Everybody,
    /// The public posts with a hashtag.
    Hashtag(String),
    /// The posts that the caller has liked, bookmarked or pinned. With [`Setting::Remove`], the caller's removed posts.
    Marked(Setting),
    /// The whole thread of this post.
    Thread(PostId),
    /// The posts that contain all these words.
    Search(String),
    /// The post or boost with this timestamp.
    At(Hlc),
    /// The posts and boosts of an account.
    Profile(String),
    /// The posts that an account has pinned.
    PinnedBy(String),
    /// Every version of a post, the oldest first.
    Versions(PostId),
}

/// What a stream delivers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LiveList {
    /// The home timeline and the notifications.
    Home,
    /// Only the notifications.
    Notifications,
    /// All public posts.
    Everybody,
    /// The posts of an account.
    By(String),
    /// The public posts with a hashtag.
    Hashtag(String),
    /// The posts that the caller likes, bookmarks or pins.
    Marked(Setting),
}

impl LiveList {
    /// The same posts, to be read in pages; none for notifications.
    pub fn posts(&self) -> Option<PostList> {
        Some(match self {
            Self::Notifications => return None,
            Self::Home => PostList::Home,
            Self::Everybody => PostList::Everybody,
            Self::By(name) => PostList::By(name.clone()),
            Self::Hashtag(tag) => PostList::Hashtag(tag.clone()),
            Self::Marked(setting) => PostList::Marked(*setting),
        })
    }
}

/// The posts of an account, or the home timeline.
impl From<Option<String>> for PostList {
    fn from(person: Option<String>) -> Self {
        person.map_or(Self::Home, Self::By)
    }
}

/// A read request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// The caller's name and first key.
    WhoAmI,
    /// LIST, one part at a time, in pages.
    List {
        /// Which part.
        part: ListPart,
        /// Names after this one (folded); empty at first.
        after: String,
    },
    /// A timeline: the newest `limit` posts, or the first `limit` after a cursor.
    Timeline {
        /// Which posts.
        of: PostList,
        /// At most so many (the response may hold fewer, and says so).
        limit: u32,
        /// Only what came after this cursor.
        since: Option<VersionVector>,
        /// Only posts before this timestamp, to page back through a long list.
        before: Option<Timestamp>,
        /// The first posts after this timestamp, instead of the newest.
        after: Option<Hlc>,
    },
    /// The profile of this account, or the caller's.
    Profile(Option<String>),
    /// The caller's devices.
    Devices,
    /// The accounts whose name or display name contains a text.
    People {
        /// The text.
        text: String,
        /// Names after this one; empty at first.
        after: String,
    },
    /// The caller's notifications, the newest first.
    Notifications {
        /// Whether those count that were read.
        read: ReadOnes,
        /// Only earlier ones.
        before: Option<Timestamp>,
        /// At most so many.
        limit: u32,
    },
    /// The profiles of these accounts. Unknown names are omitted.
    Profiles(Vec<String>),
    /// Profiles, by descending id.
    Related {
        /// Which accounts.
        people: Related,
        /// Only those with a lower id.
        before: Option<UserId>,
        /// At most so many.
        limit: u32,
    },
    /// The caller's relationships with these accounts.
    Relations(Vec<String>),
    /// The text of one of the caller's records. Only gateways and operators may read the password's hash.
    Own(Setting),
    /// The registration of an OAuth app.
    App(UserId),
    /// The hashtags that start with a text, sorted.
    Hashtags(String),
    /// The hashtags that the caller follows.
    FollowedTags,
    /// The numbers of accounts and posts.
    Totals,
    /// Everything that came after a cursor. For operators.
    Export(ExportCursor),
}

/// A list of accounts, by their relation to an account or a post.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Related {
    /// The accounts about which this account, or the caller, has a toggle on.
    Of(Option<String>, Setting),
    /// The accounts that have a toggle on about this account.
    To(String, Setting),
    /// The accounts that have a toggle on about this post.
    ToPost(PostId, Setting),
}

/// The relationship between the caller and another account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they have nothing to do with each other")]
pub struct Relation {
    /// The other account.
    pub user: UserId,
    /// The caller follows it.
    pub joined: bool,
    /// It follows the caller.
    pub joined_by: bool,
    /// The caller has muted it.
    pub muted: bool,
    /// The caller has blocked it.
    pub blocked: bool,
}

/// A post as it is shown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShownPost {
    /// The idempotency key it was made with.
    pub id: RequestId,
    /// Who made it, as the name is shown (with a suffix if it is contested).
    pub author: String,
    /// Its place in the total order; its time.
    pub timestamp: Timestamp,
    /// Its place in its origin's log.
    pub seq: Seq,
    /// What it says.
    pub text: String,
    /// `--since` this cursor gives what came after this post.
    pub cursor: VersionVector,
    /// What else is known about it.
    pub details: PostDetails,
}

/// What belongs to a post besides its text.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PostDetails {
    /// Who made it.
    pub user: UserId,
    /// When it was made.
    pub made: Hlc,
    /// When its author last changed the text; none if it is as written.
    pub edited: Option<Hlc>,
    /// The post that it replies to.
    pub reply_to: Option<PostId>,
    /// When that was made, if it is still there.
    pub reply_to_made: Option<Hlc>,
    /// Who boosted it. `timestamp` and `seq` are then those of the boost.
    pub boosted_by: Option<String>,
    /// How many accounts like it.
    pub likes: u32,
    /// How many accounts boosted it.
    pub boosts: u32,
    /// How many posts reply to it.
    pub replies: u32,
    /// What the reader has done with it.
    pub mine: Vec<Setting>,
    /// Its display options.
    pub presentation: Option<Box<Presentation>>,
}

impl ShownPost {
    /// The permanent id, by which to reply to it, like it or delete it.
    pub fn post_id(&self) -> PostId {
        PostId { author: self.details.user, request: self.id.clone() }
    }

    /// Its content warning.
    pub fn warning(&self) -> Option<&str> {
        self.details.presentation.as_ref()?.warning.as_ref().map(PostText::as_str)
    }

    /// What everybody may be shown of it at once: the warning, or else the text.
    pub fn headline(&self) -> &str {
        self.warning().unwrap_or(&self.text)
    }
}

/// Something that another account did and that concerns the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notification {
    /// What happened.
    pub kind: NotificationKind,
    /// Who did it.
    pub by: String,
    /// When.
    pub timestamp: Timestamp,
    /// The post that does it, or that it is about.
    pub post: Option<ShownPost>,
}

/// The kind of a notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NotificationKind {
    /// A post mentions the caller.
    Mention,
    /// A post replies to one of the caller's.
    Reply,
    /// An account follows the caller.
    Join,
    /// Somebody likes a post of the caller.
    Like,
    /// Somebody boosted a post of the caller.
    Boost,
}

/// What a stream delivers. Each has the cursor from which a feed of the same list goes on after it, at any host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FeedItem {
    /// A post that is new in the list: just made, or boosted.
    Post(ShownPost),
    /// A post of the list whose text was changed.
    Edited(ShownPost),
    /// A post that the feed may have delivered was deleted.
    Deleted {
        /// The post.
        post: PostId,
        /// When it was made.
        made: Hlc,
        /// The cursor after this.
        cursor: VersionVector,
    },
    /// What the feed may have delivered with this timestamp is gone: a boost that was undone, or the second entry of a post that was deleted.
    Gone {
        /// The timestamp.
        made: Hlc,
        /// The cursor after this.
        cursor: VersionVector,
    },
    /// Something new that concerns the feed's reader.
    Notification {
        /// The notification.
        notification: Notification,
        /// The cursor after this.
        cursor: VersionVector,
    },
}

impl FeedItem {
    /// The feed goes on after this item from here.
    pub fn cursor(&self) -> &VersionVector {
        match self {
            Self::Post(post) | Self::Edited(post) => &post.cursor,
            Self::Deleted { cursor, .. } | Self::Gone { cursor, .. } | Self::Notification { cursor, .. } => cursor,
        }
    }

    /// The post, if it is new in the list.
    pub fn into_post(self) -> Option<ShownPost> {
        match self {
            Self::Post(post) => Some(post),
            Self::Edited(_) | Self::Deleted { .. } | Self::Gone { .. } | Self::Notification { .. } => None,
        }
    }
}

/// The response to a query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The caller's account.
    WhoAmI {
        /// The name as it is shown.
        name: String,
        /// The name as it was registered.
        registered: UserName,
        /// The key.
        key: PublicKey,
    },
    /// One page of one part of LIST, sorted without case.
    Names {
        /// The names as they are shown.
        names: Vec<String>,
        /// Ask again with this `after` for more; none when this is all.
        next: Option<String>,
    },
    /// Posts, oldest first.
    Posts {
        /// The posts.
        posts: Vec<ShownPost>,
        /// Whether a limit of the response cut it short: page back with `before` the first post's timestamp, or, with
        /// `since`, on with the last post's cursor.
        more: bool,
        /// The entries that the response reflects; a feed continues from here.
        cursor: VersionVector,
    },
    /// Profiles.
    People {
        /// In the order of their names.
        people: Vec<Profile>,
        /// Ask again with this `after` for more; none if this is all.
        next: Option<String>,
    },
    /// Notifications.
    Notifications {
        /// Newest first.
        found: Vec<Notification>,
        /// The entries that the response reflects; a feed continues from here.
        cursor: VersionVector,
    },
    /// The caller's devices.
    Devices(Vec<Device>),
    /// To `Relations`.
    Relations(Vec<Relation>),
    /// A text; empty if there is none.
    Text(String),
    /// To `Totals`.
    Totals {
        /// Names.
        people: u64,
        /// Posts.
        posts: u64,
    },
    /// To `Export`.
    Exported {
        /// Each once, with what it needs before it.
        lines: Vec<Exported>,
        /// Ask again from here.
        cursor: ExportCursor,
        /// Whether there is more by now.
        more: bool,
    },
    /// To `Timeline`: the reader is shown none of the posts that were looked at. Ask again with this as `before`, or `after`.
    OnlyHidden {
        /// The timestamp of the last one.
        upto: Hlc,
    },
    /// As `Notifications`, of what was looked at. There may be earlier ones.
    FirstNotifications {
        /// Newest first.
        found: Vec<Notification>,
        /// The entries that the response reflects; a feed continues from here.
        cursor: VersionVector,
        /// Ask again with this as `before`.
        upto: Hlc,
    },
}

/// What became of a query.
pub type QueryResult = Result<Answer, Refusal>;

/// An account's profile, with counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// Who it is.
    pub user: UserId,
    /// The name as it is shown.
    pub name: String,
    /// The display name; empty if there is none.
    pub display_name: String,
    /// The bio; empty if there is none.
    pub about: String,
    /// The preferences that apps have stored, as JSON. Only gateways receive them.
    pub preferences: String,
    /// When the account last posted or boosted.
    pub last_post: Option<Hlc>,
    /// The number of its posts.
    pub posts: u32,
    /// The number of accounts that it follows.
    pub joined: u32,
    /// The number of its followers.
    pub joined_by: u32,
    /// When the name was registered.
    pub since: Hlc,
}
