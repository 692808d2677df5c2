//! What people ask, and how they are answered.

use serde::{Deserialize, Serialize};

use crate::error::Refusal;
use crate::id::{Hashtag, PostText, PublicKey, RequestId, Seq, UserId, UserName, VersionVector};
use crate::limits;
use crate::service::device::Device;
use crate::service::entry::Timestamp;
use crate::service::export::{ExportCursor, Exported};
use crate::service::post::{PostId, Presentation};
use crate::service::set::Setting;
use crate::time::Hlc;

/// A question, and who asks it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Query {
    /// Who asks.
    pub user: UserId,
    /// What.
    pub question: Question,
}

/// Which posts somebody asks for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PostList {
    /// One's own, and what those posted and boosted whom one has joined, since then.
    Home,
    /// Those that this person made.
    By(String),
    /// All posts.
    Everybody,
    /// Those with this hashtag.
    Hashtag(String),
    /// Those that one has liked, bookmarked or pinned. With [`Setting::Remove`], one's own that operators have removed.
    Marked(Setting),
    /// The whole thread of this post.
    Thread(PostId),
    /// Those that hold all these words.
    Search(String),
    /// The post or boost of this clock, which no other has.
    At(Hlc),
    /// Those that this person made or boosted.
    Profile(String),
    /// Those that this person has pinned.
    PinnedBy(String),
    /// All that this post has said, the first version first.
    Versions(PostId),
}

impl PostList {
    /// What somebody means who searches for this: a hashtag, or else words.
    pub fn searched(text: &str) -> Self {
        match text.strip_prefix('#').filter(|tag| Hashtag::fold(tag).parse::<Hashtag>().is_ok()) {
            Some(tag) => Self::Hashtag(tag.to_owned()),
            None => Self::Search(text.to_owned()),
        }
    }
}

/// What can be followed live.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LiveList {
    /// One's own timeline and notifications.
    Home,
    /// One's notifications alone.
    Notifications,
    /// All posts.
    Everybody,
    /// Those that this person made.
    By(String),
    /// Those with this hashtag.
    Hashtag(String),
    /// Those that one has liked, bookmarked or pinned.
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

/// The posts of a person, or one's own timeline.
impl From<Option<String>> for PostList {
    fn from(person: Option<String>) -> Self {
        person.map_or(Self::Home, Self::By)
    }
}

/// A read that a person asks for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// Who am I?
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
        /// At most so many (the answer may hold fewer and says so).
        limit: u32,
        /// Only what came after this cursor.
        since: Option<VersionVector>,
        /// Only posts before this timestamp, to page back through a long answer.
        before: Option<Timestamp>,
        /// The first posts after this clock, instead of the newest.
        after: Option<Hlc>,
    },
    /// The profile of this person; none: one's own.
    Profile(Option<String>),
    /// The keys that speak for oneself.
    Devices,
    /// People whose name or display name holds this text.
    People {
        /// The text.
        text: String,
        /// Names after this one; empty at first.
        after: String,
    },
    /// What has happened that concerns oneself, newest first.
    Notifications {
        /// Whether those count that were read.
        read: ReadOnes,
        /// Only earlier ones.
        before: Option<Timestamp>,
        /// At most so many.
        limit: u32,
    },
    /// The profiles of these people; who is not known is left out.
    Profiles(Vec<String>),
    /// Profiles, by descending id.
    Related {
        /// Whose.
        people: Related,
        /// Only those with a lower id.
        before: Option<UserId>,
        /// At most so many.
        limit: u32,
    },
    /// What there is between oneself and these people.
    Relations(Vec<String>),
    /// The text of a setting of one's own. That of the password is told only to operators, such as doors.
    Own(Setting),
    /// What an app said of itself.
    App(UserId),
    /// Hashtags that begin so, in their order.
    Hashtags(String),
    /// The hashtags that one follows.
    FollowedTags,
    /// How many people and posts there are.
    Totals,
    /// Everything that came after a cursor. For operators.
    Export(ExportCursor),
}

impl Question {
    /// Whether it asks for a page of one's own timeline, as short as apps and the page ask for: what people do most.
    pub fn is_page(&self) -> bool {
        let is_short = |limit| limit <= limits::TIMELINE_POSTS * 2;
        matches!(self, Self::Timeline { of: PostList::Home, since: None, after: None, limit, .. } if is_short(*limit))
    }

    /// Whether it may look through all posts or all people, which takes a tenth of a second.
    pub fn is_long(&self) -> bool {
        match self {
            Self::Timeline { of, since, .. } => since.is_some() || matches!(of, PostList::Search(_)),
            Self::People { .. } | Self::Related { .. } | Self::Export(_) => true,
            // Each follower takes some looks.
            Self::List { part, .. } => *part == ListPart::JoinedBy,
            // Somebody may have made thousands of them.
            Self::Notifications { before, .. } => before.is_some(),
            Self::Devices => true,
            Self::WhoAmI | Self::Profile(_) => false,
            Self::Profiles(_) | Self::Relations(_) | Self::Own(_) | Self::App(_) => false,
            Self::Hashtags(_) | Self::FollowedTags | Self::Totals => false,
        }
    }
}

/// People, by what there is between them and somebody or something.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Related {
    /// About whom this person (none: oneself) has the setting on.
    Of(Option<String>, Setting),
    /// Who has the setting on about this person.
    To(String, Setting),
    /// Who has the setting on about this post.
    ToPost(PostId, Setting),
}

/// What there is between somebody who asks and another person.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they have nothing to do with each other")]
pub struct Relation {
    /// The other one.
    pub user: UserId,
    /// One has joined the other.
    pub joined: bool,
    /// The other has joined one.
    pub joined_by: bool,
    /// One has muted the other.
    pub muted: bool,
    /// One has blocked the other.
    pub blocked: bool,
}

/// Whether an answer holds notifications that were read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadOnes {
    /// It does.
    Included,
    /// It does not.
    LeftOut,
}

/// The three parts of LIST.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ListPart {
    /// All users.
    Users,
    /// Whom I joined.
    Joined,
    /// Who joined me.
    JoinedBy,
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
    /// The post that it answers.
    pub reply_to: Option<PostId>,
    /// When that was made, if it is still there.
    pub reply_to_made: Option<Hlc>,
    /// Who shows it, if that is not its author. `timestamp` and `seq` are then those of the boost.
    pub boosted_by: Option<String>,
    /// How many people like it.
    pub likes: u32,
    /// How many people boosted it.
    pub boosts: u32,
    /// How many posts answer it.
    pub replies: u32,
    /// What the reader has done with it.
    pub mine: Vec<Setting>,
    /// How it asks to be shown.
    pub presentation: Option<Box<Presentation>>,
}

impl ShownPost {
    /// The name by which it can be answered, liked or deleted.
    pub fn post_id(&self) -> PostId {
        PostId { author: self.details.user, request: self.id.clone() }
    }

    /// What its author has put before the text, which readers see when they ask for it.
    pub fn warning(&self) -> Option<&str> {
        self.details.presentation.as_ref()?.warning.as_ref().map(PostText::as_str)
    }

    /// What everybody may be shown of it at once: the warning, or else the text.
    pub fn headline(&self) -> &str {
        self.warning().unwrap_or(&self.text)
    }
}

/// Something that concerns a person.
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

/// What a notification tells.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NotificationKind {
    /// A post names the person.
    Mention,
    /// A post answers one of the person's.
    Reply,
    /// Somebody joined the person.
    Join,
    /// Somebody likes a post of the person.
    Like,
    /// Somebody boosted a post of the person.
    Boost,
}

/// What a live feed tells. Each has the cursor from which a feed of the same list goes on after it, at any host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FeedItem {
    /// A post that is new in the list: just made, or boosted.
    Post(ShownPost),
    /// A post of the list whose text was changed.
    Edited(ShownPost),
    /// A post that the feed may have told was deleted.
    Deleted {
        /// Which.
        post: PostId,
        /// When it was made.
        made: Hlc,
        /// The cursor after this.
        cursor: VersionVector,
    },
    /// What the feed may have told under this clock is gone: a boost that was undone, or the second entry of a post that was deleted.
    Gone {
        /// The clock.
        made: Hlc,
        /// The cursor after this.
        cursor: VersionVector,
    },
    /// Something new that concerns the feed's reader.
    Notification {
        /// What.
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

    /// To set it.
    pub(super) fn cursor_mut(&mut self) -> &mut VersionVector {
        match self {
            Self::Post(post) | Self::Edited(post) => &mut post.cursor,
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

/// The answer to a query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Who the person is.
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
        /// Whether a limit of the answer cut it short: page back with `before` the first post's timestamp, or, with
        /// `since`, on with the last post's cursor.
        more: bool,
        /// What this answer took into account; a feed continues from here.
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
        /// What this answer took into account; a feed continues from here.
        cursor: VersionVector,
    },
    /// The keys that speak for a person.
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
        /// The clock of the last one.
        upto: Hlc,
    },
    /// As `Notifications`, of what was looked at. There may be earlier ones.
    FirstNotifications {
        /// Newest first.
        found: Vec<Notification>,
        /// What this answer took into account; a feed continues from here.
        cursor: VersionVector,
        /// Ask again with this as `before`.
        upto: Hlc,
    },
}

/// What became of a query.
pub type QueryResult = Result<Answer, Refusal>;

/// What a person shows of oneself, with counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// Who it is.
    pub user: UserId,
    /// The name as it is shown.
    pub name: String,
    /// The name that the person chose besides; empty if none.
    pub display_name: String,
    /// What the person says about oneself; empty if nothing.
    pub about: String,
    /// How apps are to post and to show the person, as they wrote it. Only front doors are told, and show what everybody may see.
    pub preferences: String,
    /// When the person last posted or boosted.
    pub last_post: Option<Hlc>,
    /// How many posts the person made.
    pub posts: u32,
    /// How many people the person has joined.
    pub joined: u32,
    /// How many people have joined the person.
    pub joined_by: u32,
    /// When the name was registered.
    pub since: Hlc,
}
