//! The writes that a client can request.

use minicbor::{Decode, Encode};

use super::dated::{Dated, DatedWrite};
use crate::model::collection::Collection;
use crate::model::media::files::MediaId;
use crate::model::posts::poll::{Poll, Vote};
use crate::model::posts::post::{Change, ConversationId, NewPost, PostId, Revision, Visibility};
use crate::model::record::{Record, RecordKey, Value};
use crate::model::users::account::Login;
use crate::model::users::personal::{Marker, PostingDefaults};
use gaggle_base::id::{PostText, UserName};
use gaggle_base::time::Hlc;
use gaggle_base::topology::AckLevel;

/// One change that a client requests, such as a post or a like. Admission checks it and turns it into a log entry.
///
/// A client sends an operation on its own, or sends a [`Command`](super::command::Command) from which the primary
/// derives several. Names may carry the suffix of a contested name (`ann~3f2a`), or be `~` and an account id.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Operation {
    /// Registers a name, or confirms it.
    #[n(0)]
    Register(#[n(0)] Login),
    /// Publishes a post.
    #[n(1)]
    Post(#[n(0)] NewPost),
    /// Writes one of the caller's records.
    #[n(2)]
    Record(#[n(0)] Record<String>),
    /// Edits or deletes one of the caller's posts.
    #[n(3)]
    Revision(#[n(0)] Revision),
    /// Removes a follower of the caller, or rejects a follow request.
    #[n(4)]
    RemoveFollower(#[n(0)] String),
    /// Another write with its original time. Only an import may send it.
    #[n(20)]
    Dated(#[n(0)] Box<Dated>),
}

impl Operation {
    /// Logs in under this name.
    pub fn register(name: UserName) -> Self {
        Self::register_with(name, None)
    }

    /// Logs in under this name, with an invite code.
    pub fn register_with(name: UserName, invite: Option<PostText>) -> Self {
        Self::Register(Login { name, invite })
    }

    /// Publishes a post with the account's default visibility.
    pub fn post(text: PostText) -> Self {
        Self::Post(NewPost::new(text))
    }

    /// Replies to a post, with the account's default visibility or the parent's, whichever is narrower.
    pub fn reply(to: PostId, text: PostText) -> Self {
        Self::Post(NewPost { reply_to: Some(to), ..NewPost::new(text) })
    }

    /// Sends a direct message to these accounts, and to those that the text mentions.
    pub fn direct(to: Vec<String>, text: PostText) -> Self {
        Self::Post(NewPost { visibility: Some(Visibility::Direct), to, ..NewPost::new(text) })
    }

    /// Replaces the text of a post.
    pub fn edit(post: PostId, text: PostText) -> Self {
        Self::Revision(Revision { post, change: Change { text: Some(text), ..Change::default() } })
    }

    /// Deletes a post.
    pub fn delete(post: PostId) -> Self {
        Self::Revision(Revision { post, change: Change::default() })
    }

    /// Deletes a post, and keeps its attachments as uploads. Their new ids derive from `seed`, which must be random.
    pub fn redraft(post: PostId, seed: MediaId) -> Self {
        Self::Revision(Revision { post, change: Change { redraft: Some(seed), ..Change::default() } })
    }

    /// Votes for the options with these indexes in the poll of a post. It is rejected if an edit has changed the options.
    pub fn vote(post: PostId, poll: &Poll, choices: impl IntoIterator<Item = u32>) -> Self {
        let choices = std::collections::BTreeSet::from_iter(choices).into_iter().collect();
        Self::set_post(Collection::Vote, post, Value::of(&Vote { poll: poll.fingerprint(), choices }))
    }

    /// Writes any record.
    pub fn set(collection: Collection, key: RecordKey<String>, value: Value) -> Self {
        Self::Record(Record { collection, key, value })
    }

    /// Writes the record about another account, such as a mute.
    pub fn set_account(collection: Collection, name: impl Into<String>, value: Value) -> Self {
        Self::set(collection, RecordKey::Account(name.into()), value)
    }

    /// Writes the record about a post, such as a like.
    pub fn set_post(collection: Collection, post: PostId, value: Value) -> Self {
        Self::set(collection, RecordKey::Post(post), value)
    }

    /// Writes the caller's only record of a collection, such as the display name or the lock.
    pub fn set_own(collection: Collection, value: Value) -> Self {
        Self::set(collection, RecordKey::Own, value)
    }

    /// Follows an account. If it is locked, this is a follow request.
    pub fn follow(name: impl Into<String>) -> Self {
        Self::set_account(Collection::Follow, name, Value::On)
    }

    /// Unfollows an account, or withdraws a follow request.
    pub fn unfollow(name: impl Into<String>) -> Self {
        Self::set_account(Collection::Follow, name, Value::Off)
    }

    /// Blocks and unfollows an account. The block itself ends the follow by that account.
    pub fn block(name: impl Into<String>) -> [Self; 2] {
        let name = name.into();
        [Self::set_account(Collection::Block, name.clone(), Value::On), Self::unfollow(name)]
    }

    /// Accepts a follow request.
    pub fn approve_follower(name: impl Into<String>) -> Self {
        Self::set_account(Collection::FollowApproval, name, Value::On)
    }

    /// Sets the default visibility of the caller's new posts.
    pub fn set_default_visibility(visibility: Visibility) -> Self {
        Self::set_own(Collection::PostingDefaults, Value::of(&PostingDefaults { visibility: Some(visibility) }))
    }

    /// Marks a conversation as read, up to the message with this timestamp.
    pub fn read_conversation(conversation: ConversationId, upto: Hlc) -> Self {
        Self::set(Collection::ConversationRead, RecordKey::Id(conversation.0), Value::of(&Marker { upto }))
    }

    /// Removes a conversation from the caller's list until it has a message after this timestamp.
    pub fn remove_conversation(conversation: ConversationId, upto: Hlc) -> Self {
        Self::set(Collection::ConversationRemoved, RecordKey::Id(conversation.0), Value::of(&Marker { upto }))
    }

    /// The post that it boosts.
    pub fn boosted(&self) -> Option<&PostId> {
        let Self::Record(Record { collection: Collection::Boost, key: RecordKey::Post(post), value: Value::On }) = self
        else {
            return None;
        };
        Some(post)
    }

    /// The acknowledgement level that applies to this write if the client or the topology requests `requested`.
    ///
    /// A registration waits for every reachable host, so that only a partition can give a name to two accounts.
    pub fn ack_level(&self, requested: AckLevel) -> AckLevel {
        if let Self::Dated(dated) = self {
            return dated.undated().ack_level(requested);
        }
        if matches!(self, Self::Register(_)) { AckLevel::All } else { requested }
    }

    /// Whether a host that is catching up may take it: a post that is public on request does not depend on what the host lacks.
    pub fn tolerates_lag(&self) -> bool {
        matches!(self, Self::Post(post) if post.tolerates_lag())
    }

    /// Whether it counts against no quota. Users can use up the operators' quota through link previews and sign-ups, and that must
    /// stop neither jobs nor moderation.
    pub fn is_exempt_from_quota(&self) -> bool {
        use Collection::{AuditLog, Job, JobCheckpoint, Remove, Silence, Suspend, Warning};
        let Self::Record(record) = self else { return false };
        record.collection == Collection::SiteNotice
            || record.collection == Collection::AutoDeleteClock
            || matches!(record.collection, Collection::IpBlock | Collection::EmailBlock | Collection::ConfirmEmail)
            || matches!(record.collection, Job | JobCheckpoint | Suspend | Silence | Warning | Remove | AuditLog)
            || self.orders_bulk_action()
            || matches!(record.collection, Collection::Strike | Collection::Appeal | Collection::AppealDecision)
            || record.collection == Collection::DeletionOrder
    }

    /// Whether it is a part of the order to apply or undo a bulk action.
    pub fn orders_bulk_action(&self) -> bool {
        use Collection::{BulkAction, BulkPart, BulkUndo};
        matches!(self, Self::Record(Record { collection: BulkAction | BulkPart | BulkUndo, .. }))
    }

    /// Whether it records the progress of a delivery in either direction, which only operators can, and which no quota must stop.
    pub(crate) fn records_delivery(&self) -> bool {
        let Self::Record(Record { collection, .. }) = self else { return false };
        collection.is_outbox()
            || matches!(collection, Collection::ServerStatus | Collection::Deferred | Collection::Forwarded)
    }

    /// Whether it is accepted on a nearly full disk: it removes content, or stops an account from adding more.
    pub fn frees_space(&self) -> bool {
        match self {
            Self::Revision(revision) => revision.change.is_delete(),
            Self::Record(record) => {
                // A moderator's removal or suspension is logged first.
                record.value == Value::Off
                    || matches!(record.collection, Collection::Remove | Collection::Suspend | Collection::AuditLog)
                    || self.orders_bulk_action()
                    || matches!(record.collection, Collection::Strike | Collection::SuspensionLock)
                    // A setting can raise the store's limit, or lower retention.
                    || record.collection == Collection::ClusterSetting
            }
            Self::RemoveFollower(_) => true,
            Self::Dated(dated) => dated.undated().frees_space(),
            Self::Register(_) | Self::Post(_) => false,
        }
    }
}

impl Dated {
    /// The same write without its time.
    pub fn undated(&self) -> Operation {
        match self.write.clone() {
            DatedWrite::Register(login) => Operation::Register(login),
            DatedWrite::Record(record) => Operation::Record(record),
            DatedWrite::Revision(revision) | DatedWrite::Tombstone(revision) => Operation::Revision(revision),
        }
    }
}

impl NewPost {
    /// See [`Operation::tolerates_lag`].
    pub(crate) fn tolerates_lag(&self) -> bool {
        matches!(self, Self { visibility: Some(visibility), attachments: None, quote: None, .. } if !visibility.is_restricted())
    }
}
