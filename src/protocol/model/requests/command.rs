//! Commands: compound requests, which a primary turns into operations and commits in one transaction.
//!
//! | command | the primary | returns |
//! |---|---|---|
//! | publish | resolves the parent, the quote and the uploads, stores the post and ends the uploads | the post |
//! | schedule | does the same for a scheduled post and its attachments | |
//! | edit | resolves the uploads, stores the revision and the policies, and ends the uploads | the post |
//! | vote, mark | resolves the post, and stores a vote, like, bookmark or pin | the post |
//! | update profile | stores texts and pictures, and the settings that differ | the profile |
//! | boost | decides the boost's visibility, and stores both | the boost |
//! | share | lets a post leave the site | the post |
//! | block | blocks, and ends the follows in both directions | |
//! | mark read | moves the read markers; that of notifications never moves back | that marker |
//! | moderate | checks the caller's role, and stores the audit events and the action | |
//! | update filter | merges the changed fields into a filter, and writes its rules | |
//! | checkpoint inbox | moves late notifications to the top, for a gateway only | the position to show |
//! | delete account | deletes up to 128 posts, or the account once it has none | their number |
//! | advance bulk action | applies or undoes it for 100 accounts, for operators only | whether more remain |
//! | take over | imports or erases a batch of requests of an unfinished takeover, for operators only | the rejections |
//! | sign up | stores the password and the registration, for a gateway only | |
//! | write | performs up to 32 operations, except logins | |

use minicbor::{Decode, Encode};

use super::operation::Operation;
use super::query::{PostsQuery, Query, Scope, Timeline};
use super::response::QueryResponse;
use super::takeover::FormerBatch;
use crate::model::collection::Collection;
use crate::model::federation::Received;
use crate::model::media::attachment::Attachment;
use crate::model::media::files::MediaId;
use crate::model::posts::post::{NewPost, PostId, Revision, Visibility};
use crate::model::posts::quote::QuotePolicy;
use crate::model::posts::reply_policy::ReplyPolicy;
use crate::model::record::Value;
use crate::model::users::admin::Event;
use crate::model::users::personal::FilterSettings;
use crate::model::users::preferences::Defaults;
use gaggle_base::error::Refusal;
use gaggle_base::time::{Hlc, Wall};

/// A request that the primary expands into [`Operation`]s, which take effect together or not at all.
///
/// Unlike an operation, a command can return the post or profile that it has changed. The type is opaque, so that new
/// commands can be added.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct Command(#[n(0)] pub Box<Action>);

/// What a [`Command`] requests.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Action {
    /// Performs operations in order, and ends the uploads that they use. One that changes nothing is skipped.
    #[n(0)]
    Operations(#[n(0)] Vec<Operation>),
    /// Publishes a post, and returns it.
    #[n(1)]
    Publish(#[n(0)] Draft),
    /// Schedules a post for a time.
    #[n(2)]
    Schedule(#[n(0)] Draft, #[n(1)] Wall),
    /// Edits a post, replaces its attachments and perhaps its policies for quotes and replies, and returns it.
    #[n(3)]
    Edit(#[n(0)] Revision, #[n(1)] Vec<MediaChoice>, #[n(2)] Option<QuotePolicy>, #[n(3)] Option<ReplyPolicy>),
    /// Votes for options of a poll, and returns its post, which must be in the scope.
    #[n(4)]
    Vote(#[n(0)] PostRef, #[n(1)] Scope, #[n(2)] Vec<u32>),
    /// Writes a record about a post, such as a like, and returns the post, which must be in the scope.
    #[n(5)]
    Mark(#[n(0)] PostRef, #[n(1)] Scope, #[n(2)] Collection, #[n(3)] Value),
    /// Blocks an account, and ends the follows in both directions.
    #[n(6)]
    Block(#[n(0)] String),
    /// Moves the read markers, and returns that of the notifications.
    #[n(7)]
    MarkRead {
        #[n(0)]
        home: Option<Hlc>,
        #[n(1)]
        notifications: Option<Hlc>,
    },
    /// Adds events to the audit log, and performs operations as the operators. The caller is an operator, or a gateway
    /// that acts for a user whose role allows them.
    #[n(8)]
    Moderate(#[n(0)] Vec<Event>, #[n(1)] Vec<Operation>),
    /// Deletes the caller's account, or a batch of its posts if it has many.
    #[n(9)]
    DeleteAccount,
    /// Changes the caller's profile, and returns it.
    #[n(10)]
    UpdateProfile(#[n(0)] ProfileUpdate),
    /// Stores an activity of the remote account that a gateway acts for.
    #[n(240)]
    Receive(#[n(0)] Received),
    /// Erases some of the remote posts before the second timestamp that no local user has touched. Only for operators.
    /// The first timestamp is the last outcome's `next`. It is ignored, because a primary stores its position.
    #[n(241)]
    ExpireRemote(#[n(0)] Hlc, #[n(1)] Hlc),
    /// Moves the late items of the caller's inbox to its top, and records how far it is shown. It has the stable timestamp of
    /// the inbox's state. Only for gateways.
    #[n(250)]
    CheckpointInbox(#[n(0)] Hlc),
    /// Changes a filter, and then writes its rules.
    #[n(11)]
    UpdateFilter(#[n(0)] FilterUpdate, #[n(1)] Vec<Operation>),
    /// Applies or undoes the next part of a bulk action. Only for operators.
    #[n(144)]
    AdvanceBulk(#[n(0)] gaggle_base::id::UserId),
    /// Ends some follows of a remote account, if a suspension of this time still holds. Only for operators.
    #[n(184)]
    EndFollows(#[n(0)] gaggle_base::id::UserId, #[n(1)] Hlc),
    /// Commits a batch of the takeover's pass with this id. Only for operators.
    #[n(185)]
    TakeOver(#[n(0)] gaggle_base::id::UserId, #[n(1)] FormerBatch),
    /// Boosts a post, which must be in the scope, and returns the boost. Without a visibility, it has the caller's default.
    /// Since version 18.
    #[n(12)]
    Boost(#[n(0)] PostRef, #[n(1)] Scope, #[n(2)] Option<Visibility>),
    /// Lets other servers have a post of the caller that has stayed on the site, and returns it. Since version 18.
    #[n(13)]
    Share(#[n(0)] PostRef, #[n(1)] Scope),
}

/// A change of a filter's settings. Only the fields that differ are stored, so it undoes no concurrent change of another.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct FilterUpdate {
    #[n(0)]
    pub id: u64,
    /// The settings that the caller has read.
    #[n(1)]
    pub before: FilterSettings,
    #[n(2)]
    pub after: FilterSettings,
}

/// The changes of a profile. Apps send every setting with each update, so only those that differ are stored.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct ProfileUpdate {
    /// The writes of its texts and pictures.
    #[n(0)]
    pub ops: Vec<Operation>,
    #[n(1)]
    pub locked: Option<bool>,
    /// The default visibility of posts.
    #[n(2)]
    pub visibility: Option<Visibility>,
    /// JSON objects, each with preferences to replace.
    #[n(3)]
    pub preferences: Vec<String>,
}

/// A post as a user names it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum PostRef {
    /// The timestamp of a post or of a boost of it.
    #[n(0)]
    Timestamp(#[n(0)] Hlc),
    /// The permanent id of a post.
    #[n(1)]
    Permanent(#[n(0)] PostId),
}

impl PostRef {
    /// The timeline that holds only this post.
    pub fn timeline(&self) -> Timeline {
        match self {
            Self::Timestamp(at) => Timeline::At(*at),
            Self::Permanent(post) => Timeline::One(post.clone()),
        }
    }

    pub fn query(&self) -> Query {
        Query::Posts(PostsQuery::newest(self.timeline(), 1))
    }
}

/// A new post whose references are not resolved yet.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Draft {
    #[n(0)]
    pub post: NewPost,
    #[n(1)]
    pub parent: Option<PostRef>,
    #[n(2)]
    pub quote: Option<PostRef>,
    #[n(3)]
    pub media: Vec<MediaChoice>,
    /// Set if the author's preferences still have to be applied.
    #[n(4)]
    pub defaults: Option<Defaults>,
}

/// An upload to attach, or an attachment to keep.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct MediaChoice {
    #[n(0)]
    pub id: MediaId,
    /// A new alt text. An empty one clears it.
    #[n(1)]
    pub description: Option<String>,
    #[n(2)]
    pub focus: Option<Focus>,
}

/// A new focus of an attachment, in hundredths.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Focus(#[n(0)] pub Option<(i8, i8)>);

impl MediaChoice {
    pub fn apply(&self, attachment: &mut Attachment) {
        if let Some(text) = &self.description {
            attachment.description = Some(text.clone()).filter(|text| !text.is_empty());
        }
        attachment.focus = self.focus.map_or(attachment.focus, |Focus(focus)| focus);
    }
}

/// The result of a [`Command`], besides the acknowledgement of its entries.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Outcome {
    /// Why the first operation was skipped, if it would have changed nothing.
    #[n(0)]
    pub unchanged: Option<Refusal>,
    /// The query for what the command returns.
    #[n(1)]
    pub query: Option<Query>,
    /// Its response. If the primary could not evaluate it at once, the client sends the query itself.
    #[n(2)]
    pub rendered: Option<QueryResponse>,
    /// The permanent ids of the posts that the command named by timestamp.
    #[n(3)]
    pub resolved: Vec<(Hlc, PostId)>,
    /// The number of posts that were deleted with an account.
    #[n(4)]
    pub deleted: u32,
    /// Whether that account has more, or a bulk action has further parts.
    #[n(5)]
    pub has_more: bool,
    /// Where the expiry of remote posts continues, or up to where an inbox may be shown.
    #[n(240)]
    pub next: Option<Hlc>,
    /// The requests of a takeover's batch that were rejected, by their indexes.
    #[n(6)]
    pub rejected: Option<Vec<(usize, Refusal)>>,
}

impl Command {
    /// Performs up to 32 operations in order. One that would change nothing is skipped. Logins are not allowed.
    pub fn write(ops: Vec<Operation>) -> Self {
        Action::Operations(ops).into()
    }

    /// Publishes a post, and returns it as its author sees it.
    pub fn publish(mut post: NewPost) -> Self {
        let parent = post.reply_to.take().map(PostRef::Permanent);
        let quote = post.quote.take().map(PostRef::Permanent);
        Action::Publish(Draft { post, parent, quote, media: Vec::new(), defaults: None }).into()
    }
}

impl From<Action> for Command {
    fn from(action: Action) -> Self {
        Self(Box::new(action))
    }
}

impl Action {
    /// The posts that it names.
    pub fn posts_mut(&mut self) -> Vec<&mut PostRef> {
        match self {
            Self::Publish(draft) | Self::Schedule(draft, _) => {
                draft.parent.iter_mut().chain(&mut draft.quote).collect()
            }
            Self::Vote(post, ..) | Self::Mark(post, ..) | Self::Boost(post, ..) | Self::Share(post, _) => vec![post],
            Self::Operations(_) | Self::Edit(..) | Self::Block(_) | Self::UpdateProfile(_) => Vec::new(),
            Self::MarkRead { .. } | Self::Moderate(..) | Self::DeleteAccount | Self::UpdateFilter(..) => Vec::new(),
            Self::Receive(_) | Self::AdvanceBulk(_) | Self::ExpireRemote(..) => Vec::new(),
            Self::CheckpointInbox(_) | Self::EndFollows(..) | Self::TakeOver(..) => Vec::new(),
        }
    }

    /// Names its posts by their permanent ids. A post that is lost with its host and sent again gets another timestamp.
    pub fn pin(&mut self, outcome: &Outcome) {
        for post in self.posts_mut() {
            if let Some((_, id)) = outcome.resolved.iter().find(|(at, _)| *post == PostRef::Timestamp(*at)) {
                *post = PostRef::Permanent(id.clone());
            }
        }
    }

    /// Whether it sets a password and then registers, which is the only command of a key without an account.
    pub fn is_sign_up(&self) -> bool {
        let Self::Operations(ops) = self else { return false };
        matches!(&ops[..], [Operation::Record(first), Operation::Register(_)]
            if first.collection == Collection::Password && !first.presents_code())
    }

    /// See [`Operation::tolerates_lag`].
    pub fn tolerates_lag(&self) -> bool {
        matches!(self, Self::Publish(Draft { post, quote: None, media, .. }) if media.is_empty() && post.tolerates_lag())
    }

    /// Whether it counts against no quota. A deletion is bounded by what the account has written, and checkpoints by what it
    /// receives.
    pub fn is_exempt_from_quota(&self) -> bool {
        matches!(self, Self::DeleteAccount | Self::AdvanceBulk(_) | Self::ExpireRemote(..) | Self::CheckpointInbox(_))
            || matches!(self, Self::EndFollows(..) | Self::TakeOver(..))
            || matches!(self, Self::Operations(ops) if !ops.is_empty() && ops.iter().all(Operation::records_delivery))
            || matches!(self, Self::Moderate(_, ops) if ops.iter().all(Operation::is_exempt_from_quota))
    }

    /// See [`Operation::frees_space`].
    pub fn frees_space(&self) -> bool {
        if let Self::UpdateProfile(ProfileUpdate { ops, locked: None, visibility: None, preferences }) = self {
            return preferences.is_empty() && ops.iter().all(Operation::frees_space);
        }
        matches!(self, Self::Operations(ops) | Self::Moderate(_, ops) if ops.iter().all(Operation::frees_space))
            || matches!(self, Self::DeleteAccount | Self::AdvanceBulk(_) | Self::Mark(.., Value::Off))
            || matches!(self, Self::ExpireRemote(..) | Self::Receive(Received::Delete(_) | Received::Undo(..)))
    }
}
