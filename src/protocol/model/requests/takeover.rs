//! The batches in which a takeover writes, and the ids that let a later pass replace them.

use minicbor::{Decode, Encode};

use super::credentials::derived_id;
use super::operation::Operation;
use crate::model::former::ID_PREFIX;
use gaggle_base::id::{PublicKey, RequestId, UserId, VersionVector};

/// What a pass of an unfinished takeover commits in one transaction.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum FormerBatch {
    /// Imports requests in their order. Each is accepted or rejected on its own.
    #[n(0)]
    Import(#[n(0)] Vec<FormerRequest>),
    /// Removes requests of earlier batches without a trace, so that their ids can be used again. A request that has an entry
    /// beyond the vector stays, so a batch that arrives twice cannot remove what has replaced it.
    #[n(1)]
    Erase(#[n(0)] Vec<(UserId, RequestId)>, #[n(1)] VersionVector),
}

/// One imported request.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct FormerRequest {
    /// The first key of its account, or the key of an app or of the operators.
    #[n(0)]
    pub key: PublicKey,
    #[n(1)]
    pub id: RequestId,
    #[n(2)]
    pub op: Operation,
}

/// A request id that a later pass can erase.
pub fn replaceable_id(hash: UserId) -> RequestId {
    derived_id(ID_PREFIX.trim_end_matches('-'), hash)
}

/// Whether this is a [`replaceable_id`], or the id of a [former post](crate::model::former::former_post).
pub fn is_replaceable(id: &RequestId) -> bool {
    id.as_str().starts_with(ID_PREFIX)
}
