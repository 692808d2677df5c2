//! Exclusions: the writes that have narrowed an author's audience, and the hash tree by which a post names them.
//!
//! See "Private posts" in `docs/design/repair.md`.

use minicbor::{Decode, Encode};

use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Hlc;

/// The children of an inner node.
pub const FANOUT: usize = 8;

/// What an exclusion does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub enum ExclusionKind {
    /// The account unfollowed the author, or was removed as a follower.
    #[n(0)]
    Unfollow,
    /// The author blocked the account.
    #[n(1)]
    Block,
    /// Follows after this timestamp need the author's approval.
    #[n(2)]
    Lock(#[n(0)] Hlc),
}

/// A write without which a host could show an author's restricted posts to the wrong account.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct Exclusion {
    /// The reader that it concerns. For a lock, this is the author.
    #[n(0)]
    pub account: UserId,
    #[n(1)]
    pub kind: ExclusionKind,
    /// The id of the write, or of the cutoff that has replaced it.
    #[n(2)]
    pub request: RequestId,
}

/// A node of an author's tree. It is the value of a record whose key is its hash, so it never changes.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ExclusionNode {
    #[n(0)]
    pub author: UserId,
    /// The content of a leaf, sorted.
    #[n(1)]
    pub exclusions: Vec<Exclusion>,
    /// The hashes of an inner node's children, at the positions that [`path`] gives.
    #[n(2)]
    pub children: Vec<Option<UserId>>,
}

/// The child that has an account's exclusions, at each depth.
pub fn path(account: UserId) -> [usize; size_of::<UserId>()] {
    account.0.map(|byte| usize::from(byte) % FANOUT)
}
