//! What queries return and what streams deliver.

use minicbor::{Decode, Encode};

use super::accounts::Accounts;
use super::export::{ExportCursor, ExportItem};
use super::trend::{Activity, Trend};
use crate::model::cluster::calendar::PostDates;
use crate::model::collection::Collection;
use crate::model::media::attachment::Attachment;
use crate::model::posts::app::PostApp;
use crate::model::posts::poll::PollView;
use crate::model::posts::post::{Audience, ConversationId, Extent, PostId, Presentation, Restriction, Visibility};
use crate::model::posts::preview::LinkPreview;
use crate::model::posts::quote::{QuotePolicy, QuoteState};
use crate::model::posts::reply_policy::{ReplyBarrier, ReplyPolicy};
use crate::model::record::{RecordKey, Value};
use crate::model::remote::{FederatedView, RemoteContent};
use crate::model::text::{Format, Markup, NO_TEXT, Part, Syntax, Written};
use crate::model::users::account::{Device, Profile, Relationship};
use crate::model::users::admin::Warning;
use crate::model::users::inbox::InboxState;
pub use crate::model::users::notification_kind::NotificationKind;
use crate::model::users::personal::Annotations;
use crate::model::users::site_notice::NoticeView;
use crate::order::Timestamp;
use gaggle_base::id::{PostText, PublicKey, RequestId, Seq, UserId, UserName, VersionVector};
use gaggle_base::time::{Hlc, Wall};

/// A post, or a boost of one, as a viewer gets it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct PostView {
    /// The idempotency key of the request that created the post.
    #[n(0)]
    pub id: RequestId,
    /// The author's name, with a suffix if another account claimed it first.
    #[n(1)]
    pub author: String,
    /// Its position in the timeline.
    #[n(2)]
    pub timestamp: Timestamp,
    /// Its position in the log of its origin.
    #[n(3)]
    pub seq: Seq,
    /// The text. It is empty if the post has only attachments.
    #[n(4)]
    pub text: String,
    /// Continues the timeline after this post.
    #[n(5)]
    pub cursor: VersionVector,
    /// The post's metadata.
    #[n(6)]
    pub details: PostDetails,
}

/// The metadata of a post.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct PostDetails {
    /// The author.
    #[n(0)]
    pub user: UserId,
    /// When the post was created. If several hosts accepted it, this is the timestamp that its author was given.
    #[n(1)]
    pub created: Hlc,
    /// When it was last edited.
    #[n(2)]
    pub edited: Option<Hlc>,
    /// The post that it replies to, unless the viewer is outside that post's audience.
    #[n(3)]
    pub reply_to: Option<PostId>,
    /// When that post was created, if it still exists.
    #[n(4)]
    pub reply_to_created: Option<Hlc>,
    /// The name of the account that boosted it. The view's `timestamp` and `seq` are then those of the boost.
    #[n(5)]
    pub boosted_by: Option<String>,
    /// The visibility that the boost was given, if it differs from the post's.
    #[n(30)]
    pub boost_visibility: Option<Visibility>,
    /// The number of likes.
    #[n(6)]
    pub likes: u32,
    /// The number of boosts.
    #[n(7)]
    pub boosts: u32,
    /// The number of public and unlisted replies.
    #[n(8)]
    pub replies: u32,
    /// The viewer's toggles that are on for it: like, boost, bookmark, pin.
    #[n(9)]
    pub marks: Vec<Collection>,
    /// The viewer's filters that match it, and whether its thread is muted.
    #[n(80)]
    pub annotations: Option<Box<Annotations>>,
    /// Its display options.
    #[n(10)]
    pub presentation: Option<Box<Presentation>>,
    /// Its readers, if it is followers-only or direct.
    #[n(11)]
    pub restriction: Option<Restriction>,
    /// The names of the audience's recipients, in the same order.
    #[n(12)]
    pub recipient_names: Vec<String>,
    /// Its pictures, or its video or audio file.
    #[n(13)]
    pub attachments: Option<Vec<Attachment>>,
    /// The rules by which its text is parsed, unless those of the first release apply.
    #[n(20)]
    pub syntax: Option<Syntax>,
    /// In a thread from which the post's parent is missing (deleted or hidden): the nearest ancestor in the thread.
    #[n(21)]
    pub nearest_ancestor: Option<PostId>,
    /// Its poll.
    #[n(50)]
    pub poll: Option<Box<PollView>>,
    /// The post that it quotes.
    #[n(51)]
    pub quote: Option<Quote>,
    /// Who may quote it; `None` if the cluster has no quotes yet.
    #[n(52)]
    pub quote_policy: Option<QuotePolicy>,
    /// Whether the viewer may quote it; `None` if the cluster has no quotes yet.
    #[n(53)]
    pub may_quote: Option<bool>,
    /// The number of public and unlisted posts that quote it, if there are any.
    #[n(54)]
    pub quotes: Option<u32>,
    /// The preview of its first link.
    #[n(55)]
    pub preview: Option<Box<LinkPreview>>,
    /// Who may reply, unless all its readers may.
    #[n(56)]
    pub reply_policy: Option<ReplyPolicy>,
    /// Set unless the viewer can simply reply.
    #[n(57)]
    pub reply_barrier: Option<ReplyBarrier>,
    /// Its dates, where they differ from the times in its timestamps.
    #[n(150)]
    pub dates: Option<Box<PostDates>>,
    /// Set if other servers may know it.
    #[n(240)]
    pub federated: Option<Box<FederatedView>>,
    /// The app that wrote it, if the viewer is its author.
    #[n(60)]
    pub app: Option<Box<PostApp>>,
    /// Set if it was written in Markdown.
    #[n(22)]
    pub markup: Option<Box<Markup>>,
    /// `Some(true)` if only the site's accounts may read it.
    #[n(242)]
    pub members_only: Option<bool>,
    /// `Some(true)` if the site federates, but other servers do not get this post.
    #[n(243)]
    pub stays_on_site: Option<bool>,
}

/// A quoted post, as a viewer gets it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Quote {
    /// Whether the post is included, or why it is not.
    #[n(0)]
    pub state: QuoteState,
    /// When the quoted post was created, if the viewer may read it.
    #[n(1)]
    pub created: Option<Hlc>,
    /// The post, if the viewer may read it. A quote inside a quoted post has only `created`.
    #[n(2)]
    pub post: Option<Box<PostView>>,
}

/// A stored text as readers get it.
pub fn shown_text(text: &str, attachments: Option<&[Attachment]>) -> String {
    if attachments.is_some() && text == NO_TEXT { String::new() } else { text.to_owned() }
}

impl PostDetails {
    /// Who may read the post.
    pub fn visibility(&self) -> Visibility {
        Visibility::of(self.restriction.as_ref(), self.presentation.as_deref())
    }

    /// The audience of the post.
    pub fn audience(&self) -> Audience {
        Audience { visibility: self.visibility(), extent: Extent::of(self.members_only, self.federated.as_ref()) }
    }

    /// What apps call local-only: the post is for members, or stays on a site that federates.
    pub fn is_local_only(&self) -> bool {
        self.members_only.or(self.stays_on_site).is_some()
    }

    /// What it has if another server wrote it.
    pub fn remote(&self) -> Option<&RemoteContent> {
        self.federated.as_ref()?.remote.as_ref()
    }

    /// The accounts that a restricted post is addressed to.
    pub fn recipients(&self) -> &[UserId] {
        self.restriction.as_ref().map_or(&[], |restriction| &restriction.recipients)
    }

    /// Whether it is a remote reply to another account's post that could not be fetched.
    pub fn has_unknown_parent(&self) -> bool {
        self.reply_to.is_none() && self.remote().is_some_and(|content| content.replies_to_other.is_some())
    }

    /// The accounts that a remote post mentions, or the remote ones that a local post does.
    pub fn mentioned_ids(&self) -> impl Iterator<Item = UserId> {
        self.federated.iter().flat_map(|federated| &federated.mentions).map(|(user, _)| *user)
    }
}

impl PostView {
    /// When the post was written. Unlike the time in its timestamp, this is correct even if a host's clock was ahead.
    pub fn created_at(&self) -> Wall {
        self.details.dates.as_ref().and_then(|dates| dates.created).unwrap_or(self.details.created.wall())
    }

    /// When it was last edited.
    pub fn edited_at(&self) -> Option<Wall> {
        let stated = self.details.federated.as_ref().and_then(|federated| federated.stated_edit());
        let corrected = self.details.dates.as_ref().and_then(|dates| dates.edited);
        let stored = corrected.or(self.details.edited.map(Hlc::wall));
        // Another server's clock may be a little ahead, but it may also state any date.
        let fetched = self.details.federated.as_ref().and_then(|federated| federated.fetched);
        let arrived = stored.max(fetched).unwrap_or(self.created_at());
        stated.map(|stated| if stated.0.saturating_sub(arrived.0) > 60_000_000 { arrived } else { stated }).or(stored)
    }

    /// When it entered the timeline: the date of the post, or of its boost or bookmark.
    pub fn listed_at(&self) -> Wall {
        self.details.dates.as_ref().and_then(|dates| dates.listed).unwrap_or(self.timestamp.hlc.wall())
    }

    /// The permanent id of the post.
    pub fn post_id(&self) -> PostId {
        PostId { author: self.details.user, request: self.id.clone() }
    }

    /// Who may read it.
    pub fn visibility(&self) -> Visibility {
        self.details.visibility()
    }

    /// The conversation that it belongs to, if it is a direct message.
    pub fn conversation(&self) -> Option<ConversationId> {
        self.details.restriction.as_ref()?.conversation(self.details.user)
    }

    /// Its pictures, or its video or audio file.
    pub fn attachments(&self) -> &[Attachment] {
        self.details.attachments.as_deref().unwrap_or_default()
    }

    /// The parts of its text, by the rules under which it was written. A hashtag starts with `#` or the full-width `＃`.
    pub fn parts(&self) -> Vec<Part<'_>> {
        self.written().parts()
    }

    /// Its text, with the rules by which that is parsed.
    pub fn written(&self) -> Written<'_> {
        // Clients of 0.1.17 cannot decode the rules for long names, so a response names the rules before those.
        let syntax = self.details.syntax.unwrap_or_default();
        let syntax = if syntax == Syntax::SecondWithHyphens { Syntax::LongNames } else { syntax };
        Written { text: &self.text, syntax, markup: self.details.markup.as_deref() }
    }

    /// Its text as its author has written it, which is what an edit starts from.
    pub fn source(&self) -> &str {
        self.details.markup.as_ref().map_or(&self.text, |markup| markup.source.as_str())
    }

    /// The format of its [source](Self::source).
    pub fn format(&self) -> Format {
        Format::of(Some(self.is_markdown()))
    }

    /// Whether it was written in Markdown. Its `text` is then what a reader sees, without the formatting.
    pub fn is_markdown(&self) -> bool {
        self.details.markup.is_some()
    }

    /// The names that it mentions, without `@`. A name in the text of a remote post is one of that server, and does not count.
    pub fn mentions(&self) -> impl Iterator<Item = &str> {
        let written = self.details.remote().is_none().then(|| self.written());
        let by_id = self.details.federated.iter().flat_map(|federated| &federated.mentions);
        written.into_iter().flat_map(Written::mentions).chain(by_id.map(|(_, name)| name.as_str()))
    }

    /// The post that it quotes, if the viewer may read that.
    pub fn quoted(&self) -> Option<&Self> {
        self.details.quote.as_ref()?.post.as_deref()
    }

    /// Its content warning.
    pub fn warning(&self) -> Option<&str> {
        let whole = self.details.remote().and_then(|content| content.warning.as_deref());
        whole.or(self.details.presentation.as_ref()?.warning.as_ref().map(PostText::as_str))
    }

    /// What may be shown before the reader expands it: the content warning, or else the text.
    pub fn headline(&self) -> &str {
        self.warning().unwrap_or(&self.text)
    }

    /// The most bytes that it adds to a post that quotes it.
    pub fn embedded_bytes(&self) -> usize {
        self.content_bytes() + 512
    }

    /// The bytes of its parts whose size a user controls.
    pub fn content_bytes(&self) -> usize {
        let recipients = self.details.recipient_names.iter().map(|name| name.len() + 2 * size_of::<UserId>());
        let annotations = self.details.annotations.as_deref().map(Annotations::bytes);
        let attachments = self.attachments().iter().map(Attachment::content_bytes).chain(annotations);
        let added = self.details.poll.as_ref().map_or(0, |view| 2 * view.poll.content_bytes())
            + self.details.preview.as_deref().map_or(0, LinkPreview::content_bytes)
            + self.details.federated.as_deref().map_or(0, FederatedView::content_bytes)
            + self.details.markup.as_deref().map_or(0, Markup::content_bytes)
            + self.details.app.as_deref().map_or(0, PostApp::content_bytes)
            + self.quoted().map_or(0, Self::embedded_bytes);
        added + self.text.len() + self.warning().map_or(0, str::len) + recipients.chain(attachments).sum::<usize>()
    }
}

/// Something that another account did and that concerns the viewer.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Notification {
    /// What happened.
    #[n(0)]
    pub kind: NotificationKind,
    /// The name of the account that did it.
    #[n(1)]
    pub by: String,
    /// When it happened.
    #[n(2)]
    pub timestamp: Timestamp,
    /// The mention or reply, or the post that was liked or boosted.
    #[n(3)]
    pub post: Option<PostView>,
    /// The message of a [`NotificationKind::Warning`].
    #[n(230)]
    pub warning: Option<Box<Warning>>,
    /// The content of a [`NotificationKind::Site`].
    #[n(136)]
    pub notice: Option<Box<NoticeView>>,
    /// Its date, if that differs from the time in its timestamp.
    #[n(150)]
    pub date: Option<Wall>,
    /// A sample of the further notifications in its group, without their post. It includes the newest and the oldest.
    #[n(5)]
    pub further: Option<Vec<Self>>,
    /// The number of those that the sample omits.
    #[n(4)]
    pub omitted: Option<u32>,
}

impl Notification {
    /// When it happened. Unlike the time in its timestamp, this is correct even if a host's clock was ahead.
    pub fn created_at(&self) -> Wall {
        self.date.unwrap_or(self.timestamp.hlc.wall())
    }
}

/// The direct messages among one set of accounts, as one of them sees it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Conversation {
    /// Its id.
    #[n(0)]
    pub id: ConversationId,
    /// The newest message. Its author and recipients are the participants.
    #[n(1)]
    pub last: PostView,
    /// Whether another account wrote the newest message, and the viewer has not marked it as read.
    #[n(2)]
    pub unread: bool,
    /// When it was moved to the top of the list, because a message had arrived late.
    #[n(3)]
    pub moved: Option<Hlc>,
}

impl Conversation {
    /// Its position in the list of conversations, by which pages are bounded.
    pub fn position(&self) -> Hlc {
        self.last.timestamp.hlc.max(self.moved.unwrap_or_default())
    }
}

/// What a stream delivers. Each event has the cursor from which the stream continues after it, at any host.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum StreamEvent {
    /// A post or boost is new in the timeline.
    #[n(0)]
    Post(#[n(0)] PostView),
    /// A post of the timeline was edited.
    #[n(1)]
    Edited(#[n(0)] PostView),
    /// A post that the stream may have delivered was deleted.
    #[n(2)]
    Deleted {
        /// The post.
        #[n(0)]
        post: PostId,
        /// When it was created.
        #[n(1)]
        created: Hlc,
        /// The cursor after this event.
        #[n(2)]
        cursor: VersionVector,
    },
    /// The item with this timestamp is gone: a boost was undone, a deleted post had a second entry, or, only in a
    /// gateway's stream, a post is known by another of its timestamps.
    #[n(3)]
    Gone {
        /// The timestamp.
        #[n(0)]
        created: Hlc,
        /// The cursor after this event.
        #[n(1)]
        cursor: VersionVector,
    },
    /// The viewer has a new notification.
    #[n(4)]
    Notification {
        /// The notification.
        #[n(0)]
        notification: Notification,
        /// The cursor after this event.
        #[n(1)]
        cursor: VersionVector,
    },
}

impl StreamEvent {
    /// The cursor after this event.
    pub fn cursor(&self) -> &VersionVector {
        match self {
            Self::Post(post) | Self::Edited(post) => &post.cursor,
            Self::Deleted { cursor, .. } | Self::Gone { cursor, .. } | Self::Notification { cursor, .. } => cursor,
        }
    }

    pub fn cursor_mut(&mut self) -> &mut VersionVector {
        match self {
            Self::Post(post) | Self::Edited(post) => &mut post.cursor,
            Self::Deleted { cursor, .. } | Self::Gone { cursor, .. } | Self::Notification { cursor, .. } => cursor,
        }
    }

    /// The post, if it is new in the timeline.
    pub fn into_post(self) -> Option<PostView> {
        if let Self::Post(post) = self { Some(post) } else { None }
    }
}

/// The response to a query.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum QueryResponse {
    /// The caller's account.
    #[n(0)]
    WhoAmI {
        /// The name, with a suffix if another account claimed it first.
        #[n(0)]
        name: String,
        /// The name as it was registered.
        #[n(1)]
        registered: UserName,
        /// The account's first key.
        #[n(2)]
        key: PublicKey,
    },
    /// A page of account names or hashtags.
    #[n(1)]
    Names {
        /// The names, sorted case-insensitively.
        #[n(0)]
        names: Vec<String>,
        /// The `after` of the next page, if there is one.
        #[n(1)]
        next: Option<String>,
    },
    /// A page of a timeline.
    #[n(2)]
    Posts {
        /// The posts, the oldest first.
        #[n(0)]
        #[cbor(decode_with = "crate::model::tagged::decode_page")]
        posts: Vec<PostView>,
        /// Whether a response limit cut the page short. Continue before the first post, or after the last cursor.
        #[n(1)]
        more: bool,
        /// The entries that the response reflects. A stream continues from here.
        #[n(2)]
        cursor: VersionVector,
        /// Its accounts, if a gateway has asked for them.
        #[n(9)]
        accounts: Option<Box<Accounts>>,
    },
    /// Profiles.
    #[n(3)]
    Profiles {
        /// The profiles.
        #[n(0)]
        profiles: Vec<Profile>,
        /// The `after` of the next page, if there is one.
        #[n(1)]
        next: Option<String>,
    },
    /// Notifications.
    #[n(4)]
    Notifications {
        /// The notifications, the newest first unless a selection asks for the oldest.
        #[n(0)]
        found: Vec<Notification>,
        /// The entries that the response reflects. A stream continues from here.
        #[n(1)]
        cursor: VersionVector,
        /// If the scan or the response reached its limit, the position beyond which to continue.
        #[n(2)]
        next: Option<Hlc>,
        /// The state of the inbox, with the first page for an app.
        #[n(3)]
        inbox: Option<InboxState>,
        /// Its accounts, if a gateway has asked for them.
        #[n(9)]
        accounts: Option<Box<Accounts>>,
    },
    /// The caller's devices.
    #[n(5)]
    Devices(#[n(0)] Vec<Device>),
    /// The caller's relationships.
    #[n(6)]
    Relationships(#[n(0)] Vec<Relationship>),
    /// The value of a record; [`Value::Off`] if it has none.
    #[n(7)]
    Value(#[n(0)] Value),
    /// The size of the site.
    #[n(8)]
    Totals {
        /// The number of accounts.
        #[n(0)]
        accounts: u64,
        /// The number of public and unlisted posts.
        #[n(1)]
        posts: u64,
    },
    /// A page of an export.
    #[n(9)]
    Exported {
        /// The items, each after those that it depends on.
        #[n(0)]
        items: Vec<ExportItem>,
        /// Continues the export.
        #[n(1)]
        cursor: ExportCursor,
        /// Whether more items exist already.
        #[n(2)]
        more: bool,
    },
    /// The scan of a timeline reached its limit before it found a post for the viewer.
    #[n(10)]
    OnlyHidden {
        /// The `before`, or the `after`, with which to continue.
        #[n(0)]
        upto: Hlc,
    },
    /// Conversations.
    #[n(11)]
    Conversations {
        /// The conversations, the one with the newest message first.
        #[n(0)]
        found: Vec<Conversation>,
        /// If the scan reached its limit, the `before` with which to continue.
        #[n(1)]
        next: Option<Hlc>,
    },
    /// A page of the cluster's own records.
    #[n(12)]
    ClusterRecords {
        /// The key, timestamp and value of each record that is not deleted, by ascending key.
        #[n(0)]
        found: Vec<(UserId, Hlc, Value)>,
        /// The key after which the next page starts, if there may be one.
        #[n(1)]
        next: Option<UserId>,
    },
    /// Profiles with their positions in a list, the newest first.
    #[n(30)]
    DatedProfiles(#[n(0)] Vec<(Hlc, Profile)>),
    /// Hashtags or links, the most popular first.
    #[n(50)]
    Trends(#[n(0)] Vec<Trend>),
    /// Accounts to follow, the best first, each with the number of accounts that the viewer follows and that follow it.
    #[n(51)]
    Suggestions(#[n(0)] Vec<(u32, Profile)>),
    /// The activity of recent weeks, the current one first.
    #[n(52)]
    Activity(#[n(0)] Vec<Activity>),
    /// Hashtags with their positions in a list, the newest first.
    #[n(31)]
    DatedTags(#[n(0)] Vec<(Hlc, String)>),
    /// A page of an owner's records in one collection.
    #[n(34)]
    Records {
        /// The key, timestamp and value of each record that is not deleted, by ascending key.
        #[n(0)]
        found: Vec<(RecordKey, Hlc, Value)>,
        /// The key after which the next page starts, if there may be one.
        #[n(1)]
        next: Option<RecordKey>,
    },
}

impl QueryResponse {
    /// The place for its accounts, if it is of a kind that has them.
    pub fn accounts_mut(&mut self) -> Option<&mut Option<Box<Accounts>>> {
        if let Self::Posts { accounts, .. } | Self::Notifications { accounts, .. } = self {
            Some(accounts)
        } else {
            None
        }
    }
}
