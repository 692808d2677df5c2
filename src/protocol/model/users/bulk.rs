//! Bulk actions: one decision of staff about many accounts.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use crate::model::key::key_of;
use gaggle_base::id::{RequestId, UserId};

/// The accounts of one action. Its list is stored before the request returns, so this bounds that wait.
pub const ACCOUNTS_MAX: usize = 100_000;
/// The accounts in one record, and in one transaction. All other writes of the host wait for that.
pub const PART_ACCOUNTS: u32 = 100;

/// What a bulk action does to each account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum Measure {
    #[n(0)]
    Suspend,
    #[n(1)]
    Silence,
    #[n(2)]
    Unsuspend,
    #[n(3)]
    Unsilence,
    /// Discards sign-ups that await approval.
    #[n(4)]
    Reject,
    /// Bars the logins of local accounts. Since cluster version 18.
    #[n(5)]
    Disable,
}

impl Measure {
    /// The audit log's name for this action on one account.
    pub fn event(self) -> &'static str {
        match self {
            Self::Suspend => "suspend_account",
            Self::Silence => "silence_account",
            Self::Unsuspend => "unsuspend_account",
            Self::Unsilence => "unsilence_account",
            Self::Reject => "reject_account",
            Self::Disable => "disable_account",
        }
    }
}

/// What staff have decided.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct BulkOrder {
    #[n(0)]
    pub measure: Measure,
    /// The moderator or admin; `None` for an operator's command.
    #[n(1)]
    pub by: Option<UserId>,
    /// The reason, which sanctioned users can read.
    #[n(2)]
    pub text: String,
    /// The case that it decides, such as a wave.
    #[n(3)]
    pub subject: Option<UserId>,
}

/// The record of an action. It follows the parts of its list of accounts, and never changes.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct BulkAction {
    #[n(0)]
    pub order: BulkOrder,
    /// The number of accounts.
    #[n(1)]
    pub total: u32,
}

/// The decision to undo the action that has the same key.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct BulkUndo {
    /// The moderator or admin; `None` for an operator's command.
    #[n(0)]
    pub by: Option<UserId>,
}

/// An action and its progress.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "all four combinations occur")]
pub struct BulkView {
    #[n(0)]
    pub id: UserId,
    #[n(1)]
    pub order: BulkOrder,
    #[n(2)]
    pub total: u32,
    /// The accounts that the action has passed, or its undo if it has one.
    #[n(3)]
    pub done: u32,
    #[n(4)]
    pub is_undone: bool,
    /// Whether no work remains, of the action or of its undo.
    #[n(5)]
    pub is_finished: bool,
    /// The number of staff accounts that its undo has not restored, if there are any. A higher role can undo it again.
    #[n(6)]
    pub kept: Option<u32>,
    /// The number of accounts that it has passed without a change, if there are any.
    #[n(7)]
    pub skipped: Option<u32>,
    /// Its first accounts by their outcome. A list of actions omits this.
    #[n(8)]
    pub outcome: Option<BulkOutcome>,
}

/// Why an action has left an account as it was.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum Skip {
    /// Its role is not lower than that of the action's author.
    #[n(0)]
    Role,
    #[n(1)]
    Deleted,
    /// A thief may still have its password.
    #[n(2)]
    Locked,
    /// Staff have decided about it since the action was ordered.
    #[n(3)]
    Overruled,
    /// It has no sanction that staff could lift.
    #[n(4)]
    Unsanctioned,
    /// It has no login to bar: it is disabled already, or at another server.
    #[n(5)]
    NoLogin,
}

impl Skip {
    pub const ALL: [Self; 6] =
        [Self::Role, Self::Deleted, Self::Locked, Self::Overruled, Self::Unsanctioned, Self::NoLogin];

    /// The key of the accounts that were skipped for this reason in the part that starts at a position.
    pub fn key(self, action: UserId, start: u32) -> UserId {
        key_of(format!("{action} {start} skipped {}", self as u8))
    }

    /// The key of an action's number of skipped accounts.
    pub fn count_key(action: UserId) -> UserId {
        key_of(format!("{action} skipped"))
    }
}

/// The names of the first accounts that an action has changed, and of the first that it has skipped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct BulkOutcome {
    #[n(0)]
    pub changed: Vec<String>,
    #[n(1)]
    pub skipped: Vec<(String, Skip)>,
}

/// The key of the part of an action's list that starts at this position.
pub fn part_key(action: UserId, start: u32) -> UserId {
    key_of(format!("{action} {start}"))
}

/// One of the two passes over an action's accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pass {
    Apply,
    Undo,
}

impl Pass {
    fn prefix(self) -> &'static str {
        match self {
            Self::Apply => "bulk-",
            Self::Undo => "undo-",
        }
    }

    /// The id of one of its writes. It is the same on every host, so repeated writes merge into the earliest.
    #[expect(clippy::expect_used, reason = "a short word and hexadecimal digits are a valid id")]
    pub fn request_id(self, action: UserId, label: &[u8]) -> RequestId {
        format!("{}{action}-{:.24}", self.prefix(), key_of(label).to_string()).parse().expect("a derived id is valid")
    }

    /// The action whose pass has made the write with this id.
    pub fn action_of(self, id: &RequestId) -> Option<UserId> {
        id.as_str().strip_prefix(self.prefix())?.split_once('-')?.0.parse().ok()
    }

    /// The id of the write that a write of an undo takes back.
    pub(super) fn undone_write(id: &RequestId) -> Option<String> {
        Self::Undo.action_of(id).map(|_| id.as_str().replacen(Self::Undo.prefix(), Self::Apply.prefix(), 1))
    }

    /// The key of its position. Each position is written under an id of its own, so the last write is the highest.
    pub fn progress_key(self, action: UserId) -> UserId {
        key_of(format!("{}{action}", self.prefix()))
    }
}
