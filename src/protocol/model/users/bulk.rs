//! Bulk actions: one decision of staff about many accounts.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use crate::model::key::key_of;
use gaggle_base::id::UserId;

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
}

/// The key of the part of an action's list that starts at this position.
pub fn part_key(action: UserId, start: u32) -> UserId {
    key_of(format!("{action} {start}"))
}
