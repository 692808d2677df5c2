//! What a pass remembers of a row, so that a later one need not plan it again.
//!
//! A plan follows from its row and from what the writer knows of the accounts and posts that the row names. A memo has a hash of
//! each, so it holds exactly while planning again would give the same writes. It is only a cache: a row without one is planned.

use minicbor::{Decode, Encode};

use crate::items::OldId;
use crate::writer::state::Effect;
use gaggle_base::id::UserId;

#[derive(Encode, Decode)]
pub(crate) struct Memo {
    #[n(0)]
    pub(crate) checksum: i64,
    /// The accounts that the row names, and the hashes of the ids of the posts.
    #[n(1)]
    pub(crate) accounts: Vec<OldId>,
    #[n(2)]
    pub(crate) posts: Vec<UserId>,
    /// The hash of what the writer knew of those.
    #[n(3)]
    pub(crate) context: i64,
    #[n(4)]
    pub(crate) effects: Vec<Effect>,
    /// The numbers of its writes in the journal.
    #[n(5)]
    pub(crate) writes: Vec<usize>,
    /// What the row lacks in the cluster, and who is told of that.
    #[n(6)]
    pub(crate) narrowings: Vec<String>,
    #[n(7)]
    pub(crate) owner: Option<OldId>,
}

/// The key of a memo. Those of one table are in the order of their ids.
#[derive(Clone, Encode, Decode)]
#[cbor(transparent)]
pub(crate) struct Key(#[cbor(with = "minicbor::bytes")] pub(crate) Vec<u8>);

/// What begins the keys of one table. It differs if anything else could change its plans, such as the release.
#[derive(Clone, Copy)]
pub(crate) struct Prefix(pub(crate) i64);

impl Prefix {
    pub(crate) fn key(self, id: &str) -> Key {
        Key([&self.0.to_be_bytes()[..6], &[u8::try_from(id.len()).unwrap_or(u8::MAX)], id.as_bytes()].concat())
    }
}
