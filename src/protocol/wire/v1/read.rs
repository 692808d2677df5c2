//! Version 1 queries, responses and stream events.

use serde::{Deserialize, Serialize};

use super::setting::Setting;
use super::write::Exported;
use crate::model::posts::post::{PostId, Presentation};
use crate::model::requests::export::ExportCursor;
use crate::model::requests::query::{ListPart, ReadOnes};
use crate::model::users::account::Device;
use crate::order::Timestamp;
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
    /// One page of names: one part of the LIST command.
    List {
        /// Which names.
        part: ListPart,
        /// The page starts after this lowercase name; empty for the first page.
        after: String,
    },
    /// A timeline: the newest `limit` posts, or the first `limit` after a cursor.
    Timeline {
        /// The timeline.
        of: PostList,
        /// The maximum number of posts. A response that is cut short sets `more`.
        limit: u32,
        /// Return only posts after this cursor.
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
        /// The page starts after this name; empty for the first page.
        after: String,
    },
    /// The caller's notifications, the newest first.
    Notifications {
        /// Whether to include those that were marked as read.
        read: ReadOnes,
        /// Return only those before this timestamp.
        before: Option<Timestamp>,
        /// The maximum number to return.
        limit: u32,
    },
    /// The profiles of these accounts. Unknown names are omitted.
    Profiles(Vec<String>),
    /// Profiles, by descending id.
    Related {
        /// Which accounts.
        people: Related,
        /// Return only accounts with a lower id.
        before: Option<UserId>,
        /// The maximum number to return.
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
    /// The entries after a cursor. Only for operators.
    Export(ExportCursor),
}

/// A list of accounts, by their relation to an account or a post.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Related {
    /// The accounts about which this account (the caller for `None`) has this kind of record, such as a follow.
    Of(Option<String>, Setting),
    /// The accounts that have this kind of record about the named account, such as its followers.
    To(String, Setting),
    /// The accounts that have this kind of record about a post, such as those that liked or boosted it.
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

/// A post, or a boost of one, as the caller sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShownPost {
    /// The idempotency key of the request that created the post.
    pub id: RequestId,
    /// The author's name, with a suffix if another account claimed it first.
    pub author: String,
    /// Its time, and its position in the total order of entries.
    pub timestamp: Timestamp,
    /// Its position in the log of its origin.
    pub seq: Seq,
    /// The text.
    pub text: String,
    /// The cursor after this post. Pass it as `since` to read what came later.
    pub cursor: VersionVector,
    /// The post's metadata.
    pub details: PostDetails,
}

/// The metadata of a post.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PostDetails {
    /// The author's account id.
    pub user: UserId,
    /// When the post was created.
    pub made: Hlc,
    /// When its text was last edited; `None` if it never was.
    pub edited: Option<Hlc>,
    /// The post that it replies to.
    pub reply_to: Option<PostId>,
    /// When that post was created, if it still exists.
    pub reply_to_made: Option<Hlc>,
    /// The name of the account that boosted it. The post's `timestamp` and `seq` are then those of the boost.
    pub boosted_by: Option<String>,
    /// How many accounts like it.
    pub likes: u32,
    /// How many accounts boosted it.
    pub boosts: u32,
    /// How many posts reply to it.
    pub replies: u32,
    /// The caller's toggles that are on for this post, such as a like or a boost.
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

    /// What may be shown before the reader expands the post: the content warning, or else the text.
    pub fn headline(&self) -> &str {
        self.warning().unwrap_or(&self.text)
    }
}

/// Something that another account did and that concerns the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notification {
    /// What happened.
    pub kind: NotificationKind,
    /// The name of the account that did it.
    pub by: String,
    /// When it happened.
    pub timestamp: Timestamp,
    /// The mention or reply, or the post that was liked or boosted.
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
    /// An account liked one of the caller's posts.
    Like,
    /// An account boosted one of the caller's posts.
    Boost,
}

/// An event of a version 1 stream. Each has a cursor, from which a stream of the same list can resume at any host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FeedItem {
    /// A new post or boost in the timeline.
    Post(ShownPost),
    /// A post in the timeline was edited.
    Edited(ShownPost),
    /// A post that the stream may have delivered was deleted.
    Deleted {
        /// The post.
        post: PostId,
        /// When it was created.
        made: Hlc,
        /// The cursor after this event.
        cursor: VersionVector,
    },
    /// Remove the item with this timestamp, if the stream delivered it: a boost was undone, or a deleted post had a
    /// second entry.
    Gone {
        /// The timestamp.
        made: Hlc,
        /// The cursor after this event.
        cursor: VersionVector,
    },
    /// The caller has a new notification.
    Notification {
        /// The notification.
        notification: Notification,
        /// The cursor after this event.
        cursor: VersionVector,
    },
}

impl FeedItem {
    /// The cursor from which a stream resumes after this event.
    pub fn cursor(&self) -> &VersionVector {
        match self {
            Self::Post(post) | Self::Edited(post) => &post.cursor,
            Self::Deleted { cursor, .. } | Self::Gone { cursor, .. } | Self::Notification { cursor, .. } => cursor,
        }
    }

    /// The post, if it is new in the timeline.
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
        /// The name, with a suffix if another account claimed it first.
        name: String,
        /// The name as it was registered.
        registered: UserName,
        /// The account's first key.
        key: PublicKey,
    },
    /// One page of names, sorted case-insensitively.
    Names {
        /// The names, each with its suffix if it has one.
        names: Vec<String>,
        /// The `after` of the next page; `None` on the last page.
        next: Option<String>,
    },
    /// Posts, oldest first.
    Posts {
        /// The posts.
        posts: Vec<ShownPost>,
        /// Whether a response limit cut the page short. To continue, pass the first post's timestamp as `before` or, if
        /// the query had `since`, the last post's cursor as `since`.
        more: bool,
        /// The entries that the response reflects. A stream continues from here.
        cursor: VersionVector,
    },
    /// Profiles.
    People {
        /// The profiles, sorted by name.
        people: Vec<Profile>,
        /// The `after` of the next page; `None` on the last page.
        next: Option<String>,
    },
    /// Notifications.
    Notifications {
        /// Newest first.
        found: Vec<Notification>,
        /// The entries that the response reflects. A stream continues from here.
        cursor: VersionVector,
    },
    /// The caller's devices.
    Devices(Vec<Device>),
    /// The response to [`Question::Relations`].
    Relations(Vec<Relation>),
    /// A text; empty if there is none.
    Text(String),
    /// The response to [`Question::Totals`].
    Totals {
        /// The number of accounts.
        people: u64,
        /// The number of public and unlisted posts.
        posts: u64,
    },
    /// The response to [`Question::Export`].
    Exported {
        /// The entries. Each appears once, after those that it depends on.
        lines: Vec<Exported>,
        /// The cursor from which the export continues.
        cursor: ExportCursor,
        /// Whether more entries exist already.
        more: bool,
    },
    /// The scan of a timeline reached its limit before it found a post that the caller may see. Repeat the query with
    /// `upto` as its `before` or `after`.
    OnlyHidden {
        /// The timestamp of the last post that was scanned.
        upto: Hlc,
    },
    /// Like [`Self::Notifications`], but the scan reached its limit, so there may be earlier ones.
    FirstNotifications {
        /// Newest first.
        found: Vec<Notification>,
        /// The entries that the response reflects. A stream continues from here.
        cursor: VersionVector,
        /// The `before` with which to continue.
        upto: Hlc,
    },
}

/// The response to a query, or its error.
pub type QueryResult = Result<Answer, Refusal>;

/// An account's profile, with counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// The account's id.
    pub user: UserId,
    /// The name, with a suffix if another account claimed it first.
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
