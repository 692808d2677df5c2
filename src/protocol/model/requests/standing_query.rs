//! The queries about strikes, severed follows and other effects of moderation.

use minicbor::{Decode, Encode};

use crate::model::federation::Object;
use crate::model::record::Value;
use crate::model::time_range::TimeRange;
use crate::model::users::standing::Severance;
use gaggle_base::id::UserId;

/// A read about the effects of moderation. Only gateways and operators send it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum StandingQuery {
    /// A query for the caller's own data, evaluated as if no account were suspended. It is encoded, so that no message can
    /// nest queries without end.
    #[n(0)]
    OwnData(#[n(0)] Value),
    /// The caller's strikes, the newest first. The caller may be suspended.
    #[n(1)]
    Strikes,
    /// One page of the caller's severed ties, after an account. The caller may be suspended.
    #[n(2)]
    Severed(#[n(0)] Option<UserId>),
    /// One page of the appeals that are pending, or of the others, or of both. Only for staff.
    #[n(3)]
    Appeals(#[n(0)] Option<bool>, #[n(1)] TimeRange),
    /// Some of the notices that a block still needs, with their keys. This query and the rest act for no user.
    #[n(4)]
    MissingNotices(#[n(0)] Severance),
    /// The number of local accounts that are suspended or deleted.
    #[n(5)]
    InactiveAccounts,
    /// One page of removed posts, each as the URLs of its attachments on other servers.
    #[n(6)]
    RemovedMedia(#[n(0)] TimeRange),
    /// Whether each of these remote posts and profiles is visible, and has the file with that key.
    #[n(7)]
    ServedMedia(#[n(0)] Vec<(Object, UserId)>),
    /// Those of these accounts that are suspended and locked.
    #[n(8)]
    Locked(#[n(0)] Vec<UserId>),
    /// The newest causes of each account's sanctions.
    #[n(9)]
    Causes(#[n(0)] Vec<UserId>),
    /// The numbers of follows by and of these accounts.
    #[n(10)]
    FollowCounts(#[n(0)] Vec<UserId>),
    /// The warnings among an account's newest strikes. Since cluster version 18.
    #[n(11)]
    Warnings(#[n(0)] UserId),
}
